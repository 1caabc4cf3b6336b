//! The traffic of one broker by partition and by client. A DescribeCluster request with the tagged field
//! [`TRAFFIC_REPORT_TAG`] gets this as JSON in the same field of the response. Kafka ignores the field.
//!
//! All figures are counters. One starts again at 0 when its replica is opened again, or when its client was forgotten.

use serde::{Deserialize, Serialize};

pub const TRAFFIC_REPORT_TAG: i32 = 10_002;
/// A report has at most so many partitions and so many clients. Those with the most traffic are kept.
pub const REPORTED_ROWS_MAX: usize = 10_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficReport {
    /// Each with its topic and number. Those without any traffic are left out.
    pub partitions: Vec<((String, i32), TrafficCounts)>,
    /// Each with its user and client ID.
    pub clients: Vec<((String, String), TrafficCounts)>,
    /// The number of partitions and clients beyond the limit.
    pub omitted: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficCounts {
    pub produced_bytes: u64,
    pub fetched_bytes: u64,
    /// Only partitions count this.
    pub produced_records: u64,
    /// Only clients count this.
    pub throttled_ms: u64,
}

impl TrafficCounts {
    pub fn bytes(&self) -> u64 {
        self.produced_bytes.saturating_add(self.fetched_bytes)
    }
}
