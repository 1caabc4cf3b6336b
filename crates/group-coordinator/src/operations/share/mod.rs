//! The membership of share groups (KIP-932). Their records are the matter of `ottla-share`.
//!
//! - `heartbeat`: the one request with which members join, stay and leave;
//! - `initialize`: a partition gets a state before it is assigned, or a new start offset;
//! - `forget`: a topic's state is deleted;
//! - `describe`.
//!
//! The state is stored by the share coordinators. This coordinator writes down what it is about to have done
//! there, hands that out as a task with its reply, and is told the result. Each task has a group epoch of
//! its own, which becomes the state epoch: so one that comes late changes nothing.

mod describe;
mod forget;
mod heartbeat;
mod initialize;
#[cfg(test)]
mod tests;

pub use describe::DescribeShareGroup;
pub use forget::{ForgetShareTopics, ShareDeletion, ShareTopicsDeleted};
pub use heartbeat::{ShareHeartbeat, ShareHeartbeatReply};
pub use initialize::{AlterShareOffsets, ShareInitialization, ShareInitialized};

use super::modern::ModernContext;
use crate::record::ShareProtocol;

pub(crate) type ShareContext<'a> = ModernContext<'a, ShareProtocol>;
