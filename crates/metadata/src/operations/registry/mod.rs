//! Changes of the schema registry. The broker that was asked reads and compares schemas; ids, versions, modes and
//! references are decided here, so that they hold whichever brokers are asked at once.
//!
//! - [`change`]: the input, and what all changes share;
//! - [`register`], [`delete`], [`settings`], [`import`]: the changes.

mod change;
mod delete;
mod import;
mod register;
mod settings;
#[cfg(test)]
mod tests;

pub use change::{AlterRegistry, RegistryChange, RegistryOutcome};
pub use delete::DeleteVersions;
pub use import::{ImportSchemas, ImportedVersion};
pub use register::RegisterSchema;
pub use settings::AlterRegistrySettings;
