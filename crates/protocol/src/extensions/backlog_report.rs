//! What is behind on a broker: the new replicas of the partitions that it leads, and the groups that it coordinates. A
//! DescribeLogDirs request with the tagged field [`BACKLOG_REPORT_TAG`] gets this as JSON in the same field of the response.
//! Kafka ignores the field.

use serde::{Deserialize, Serialize};

pub const BACKLOG_REPORT_TAG: i32 = 10_006;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct BacklogReport {
    pub copies: Vec<CopyProgress>,
    /// The groups whose records were deleted before they had committed them, each with a topic and the number of records.
    pub expired: Vec<(String, String, i64)>,
}

/// How far the slowest new replica of a partition is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CopyProgress {
    pub topic: String,
    pub partition: i32,
    pub remaining_bytes: u64,
    pub bytes_per_second: u64,
    /// It allows for the records that are produced meanwhile. `None` if the copy does not gain on the leader.
    pub seconds_left: Option<f64>,
    /// Whether the copy has not gained for a while.
    pub is_stalled: bool,
}
