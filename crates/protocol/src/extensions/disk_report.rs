//! What is wrong with the disk of a log directory, for which Kafka's protocol has only an error code. A DescribeLogDirs
//! request with the tagged field [`DISK_REPORT_TAG`] gets it as JSON in the same field of each result whose disk has a
//! problem. Kafka ignores the field.

use serde::{Deserialize, Serialize};

pub const DISK_REPORT_TAG: i32 = 10_001;
/// Free disk space below which produce requests are rejected, so that retention and deletion still work.
pub const DISK_RESERVE_BYTES: u64 = 64 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "condition", rename_all = "lowercase")]
pub enum DiskReport {
    Slow {
        /// The duration of the last flush round.
        flush_ms: u64,
    },
    Stalled {
        waited_ms: u64,
    },
    /// Writes are rejected, because the file system has too few free inodes.
    Inodes,
    Failed {
        error: String,
        /// How to get the directory back.
        advice: String,
    },
}
