//! Quotas: how much clients may use, with Kafka's names and precedence.
//!
//! - [`entity`]: whom a quota is for;
//! - [`key`]: what it limits, and its value;
//! - [`table`]: all quotas, and which one applies to a client.

mod entity;
mod key;
mod table;
#[cfg(test)]
mod tests;

pub use entity::{EntityName, EntityType, QuotaEntity};
pub use key::{QuotaKey, QuotaRate};
pub use table::{AppliedQuota, QuotaTable, Quotas};
