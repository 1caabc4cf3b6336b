//! The consumer protocol (KIP-848).
//!
//! - `heartbeat`: the one request with which members join, stay and leave;
//! - `members`: what follows from a change of members: epochs, target, reconciliation;
//! - `patterns`: subscriptions by regular expression;
//! - `describe`;
//! - `upgrade`, `classic_members`, `downgrade`: from a classic group to a consumer group and back,
//!   while its members go on consuming.

mod classic_members;
mod describe;
mod downgrade;
mod heartbeat;
mod members;
mod patterns;
mod upgrade;

pub use describe::{DescribeConsumerGroup, DescribedConsumerGroup};
pub use heartbeat::{ConsumerHeartbeat, ConsumerHeartbeatReply};
pub use patterns::{PatternJob, PatternsResolved};

use super::modern::ModernContext;
use crate::record::ConsumerProtocol;

pub(crate) type ConsumerContext<'a> = ModernContext<'a, ConsumerProtocol>;
