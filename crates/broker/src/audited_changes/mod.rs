//! What the audit log says about Kafka requests.
//!
//! - [`change`] knows which requests change something, and what.
//! - [`outcomes`] finds the result for each resource in the response.

mod change;
mod outcomes;

pub(crate) use change::AuditedChange;
