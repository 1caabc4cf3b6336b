//! What a run with a tiered topic has observed. Every topic has one partition.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::history::RecordValue;

/// All that `read_committed` has returned of some offsets.
#[derive(Debug, Clone, Default)]
pub struct RecordsRead {
    pub offsets: Range<i64>,
    pub values: BTreeMap<i64, RecordValue>,
}

#[derive(Debug, Clone, Default)]
pub struct TopicHistory {
    /// For a clone: below this offset it has the records of the first topic.
    pub cloned_at: Option<i64>,
    /// Records below may have been deleted.
    pub deleted_below: i64,
    pub acknowledged: BTreeMap<i64, RecordValue>,
    pub reads: Vec<RecordsRead>,
    /// The whole topic, after all faults were healed.
    pub whole: Option<RecordsRead>,
    pub replicas: Vec<TieredReplica>,
    /// The end of what was in the store, and the whole topic after the restore.
    pub restored: Option<(i64, RecordsRead)>,
}

/// What a disk has of a log.
#[derive(Debug, Clone, Default)]
pub struct TieredReplica {
    pub broker: i32,
    pub log_start_offset: i64,
    pub first_local_offset: i64,
    /// Its remote list: the offsets of each object, and whether that is in the store and intact.
    pub objects: Vec<(Range<i64>, bool)>,
}

#[derive(Debug, Clone, Default)]
pub struct TieringHistory {
    pub topics: BTreeMap<String, TopicHistory>,
    pub aborted: BTreeSet<RecordValue>,
    /// Objects that no list names, and that no clone may share.
    pub surplus_objects: Vec<String>,
    /// Objects that were deleted while their newest manifest named them.
    pub deleted_too_early: Vec<String>,
    /// Objects that were deleted although no deletion of their topic or records was recorded.
    pub deleted_without_record: Vec<String>,
    /// What a group's offset has to be after the restore, and what it is.
    pub restored_commit: Option<(i64, Option<i64>)>,
}
