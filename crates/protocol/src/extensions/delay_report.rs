//! How slow a broker finds the other brokers and its own machine. A DescribeLogDirs request with the tagged field
//! [`DELAY_REPORT_TAG`] gets it as JSON in the same field of the response. Kafka ignores the field.

use serde::{Deserialize, Serialize};

pub const DELAY_REPORT_TAG: i32 = 10_003;

/// The longest delays of the last 30 to 60 seconds. A broker without peers reports none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelayReport {
    /// The ID of the broker that took longest to respond to a heartbeat.
    pub slowest_peer: i32,
    pub response_ms: u64,
    /// The time for which this broker was not scheduled.
    pub stall_ms: u64,
}
