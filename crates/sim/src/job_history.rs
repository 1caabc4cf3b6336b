//! What a run with delayed records, retries and expected offsets has observed. Times are those of the clients' clock.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::RecordValue;

/// A record that a waiting topic has acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct ScheduledRecord {
    /// It is not due before this time.
    pub due_ms: i64,
    /// When a newer record of its key was acknowledged.
    pub replaced_ms: Option<i64>,
}

#[derive(Debug, Clone, Copy)]
pub struct Arrival {
    pub value: RecordValue,
    pub at_ms: i64,
}

#[derive(Debug, Clone, Default)]
pub struct JobHistory {
    /// If clocks have jumped, the brokers and the clients may disagree about what is due.
    pub has_clock_jumps: bool,
    pub scheduled: BTreeMap<RecordValue, ScheduledRecord>,
    /// What a consumer of the target has received, by the name of its isolation level.
    pub arrivals: BTreeMap<&'static str, Vec<Arrival>>,
    /// For each record that always fails, the topics from which it has come back, each with its number of failures.
    pub retried: BTreeMap<RecordValue, Vec<(&'static str, i64)>>,
    /// What it should be for each of them.
    pub expected_retries: Vec<(&'static str, i64)>,
    /// The conditional writes that were acknowledged, and those that were rejected.
    pub accepted: BTreeSet<RecordValue>,
    pub rejected: BTreeSet<RecordValue>,
    /// The log of these writes at the end. Each has its key and the count that its writer has computed from what it read.
    pub counts: Vec<(RecordValue, u64, u64)>,
}
