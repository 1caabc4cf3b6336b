//! Values as people write and read them, alike on the command line and in the console.

pub mod durations;
pub mod escape;
pub mod quantities;
pub mod tenant_limits;
pub mod timestamps;
