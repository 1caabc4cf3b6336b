//! The parts of a broker's memory budget that are short. A DescribeLogDirs request with the tagged field
//! [`MEMORY_REPORT_TAG`] gets them as a JSON list in the same field of the first result, if there are any. Kafka ignores
//! the field.

use serde::{Deserialize, Serialize};

pub const MEMORY_REPORT_TAG: i32 = 10_004;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryShortage {
    /// The name of the part, as in the metrics.
    pub part: String,
    pub limit_bytes: u64,
    /// What the shortage means for clients.
    pub effect: String,
    pub advice: String,
}
