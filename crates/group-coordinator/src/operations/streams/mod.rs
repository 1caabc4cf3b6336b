//! The streams protocol (KIP-1071).
//!
//! - `request`: what a heartbeat says, and which are valid;
//! - `heartbeat`: how members join, stay and leave;
//! - `tasks`: from the topology to the target assignment;
//! - `endpoints`: who answers interactive queries for which partitions;
//! - `describe`.

mod describe;
mod endpoints;
mod heartbeat;
mod request;
mod tasks;

pub use describe::{DescribeStreamsGroup, DescribedStreamsGroup};
pub use endpoints::EndpointPartitions;
pub use heartbeat::{StreamsHeartbeatReply, StreamsStatus};
pub use request::{StreamsHeartbeat, TaskList};

use super::modern::ModernContext;
use crate::record::StreamsProtocol;

pub(crate) type StreamsContext<'a> = ModernContext<'a, StreamsProtocol>;
