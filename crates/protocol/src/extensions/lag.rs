//! The lag of groups beyond what offsets tell.
//!
//! A DescribeCluster request with a JSON list of [`UnreadOffset`] in the tagged field [`LAG_AGE_TAG`] gets a list of their ages
//! in the same field of the response: in seconds by the brokers' clocks, or null. Kafka ignores the field.

use serde::{Deserialize, Serialize};

use crate::Offset;

pub const LAG_AGE_TAG: i32 = 10_003;
pub const AGES_PER_REQUEST_MAX: usize = 2_000;

/// The committed offset of a group in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnreadOffset {
    pub topic: String,
    pub partition: i32,
    pub offset: Offset,
}

/// The records that were deleted before a group committed them. A single offset does not count, because a group that has read
/// everything can still be behind a transaction marker.
pub fn expired_records(committed: Offset, log_start: Offset) -> i64 {
    match log_start.saturating_sub(committed) {
        ..=1 => 0,
        records => records,
    }
}
