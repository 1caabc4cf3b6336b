//! The audit log: who signed in, what was rejected, and who changed what (`ottla.audit`).
//!
//! - [`log`]: the log, one JSON object a line;
//! - [`event`]: its events, in the form of OCSF (Open Cybersecurity Schema Framework);
//! - [`repeats`]: events that come again and again are summed up.

mod event;
mod log;
mod repeats;
mod resource;

pub use event::Activity;
pub use log::AuditLog;
pub(crate) use log::Rejection;
pub use resource::{AuditedResource, ResourceOutcome};
