//! What the benchmarks share.

pub mod durable_floor;
pub mod memory;
pub mod minimal_broker;
pub mod network;
pub mod replicated_floor;
pub mod served_floor;
pub mod volume;
