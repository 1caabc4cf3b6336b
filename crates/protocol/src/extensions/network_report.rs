//! Which connections between a broker and the others do not work. A DescribeLogDirs request with the tagged field
//! [`NETWORK_REPORT_TAG`] gets it as JSON in the same field of the response. Kafka ignores the field.

use serde::{Deserialize, Serialize};

use crate::NodeId;

pub const NETWORK_REPORT_TAG: i32 = 10_005;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkReport {
    pub has_controller: bool,
    /// The other brokers that this one hears in at least one direction, which are therefore running.
    pub heard: Vec<NodeId>,
    /// This includes the connections to brokers that are not running.
    pub broken: Vec<BrokenConnection>,
}

/// One broker cannot connect to another one directly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BrokenConnection {
    pub from: NodeId,
    pub to: NodeId,
    /// The broker through which it connects instead.
    pub relay: Option<NodeId>,
}
