//! What the consumer, streams and share protocols do alike.
//!
//! - `context`: a group while one step changes it;
//! - `membership`: who sends a heartbeat, and how members join and leave;
//! - `target`: when a new target assignment is due, and how it is written;
//! - `reconcile`: how a member gets from what it has to its target;
//! - `sessions`: members' deadlines, also after a change of coordinator.

mod context;
mod membership;
mod reconcile;
mod sessions;
mod target;
#[cfg(test)]
mod tests;

pub(crate) use context::{GroupStep, ModernContext};
pub use membership::{HeartbeatSender, JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH};
pub(crate) use reconcile::Reconciled;
pub(crate) use sessions::{expire_member, start_sessions};
