//! What a run with jobs or expected offsets has observed. Times are those of the clients' clock.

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

pub const FUNCTION_TARGETS: [&str; 2] = ["cooked", "side"];
pub const FUNCTION_DEAD_LETTERS: &str = "dlq.function";

/// A function and a push subscription read the same records.
#[derive(Debug, Clone, Default)]
pub struct FunctionHistory {
    /// The records that their topic has acknowledged.
    pub inputs: BTreeSet<RecordValue>,
    /// By the name of an isolation level and by record, the topics from which a result or a dead letter has arrived.
    pub outputs: BTreeMap<&'static str, BTreeMap<RecordValue, Vec<String>>>,
    /// The records that the endpoint has accepted, and the dead letters of the push subscription.
    pub pushed: BTreeSet<RecordValue>,
    pub push_dead_letters: BTreeSet<RecordValue>,
    /// For a stateful function, by key: the values of the source and the results that have arrived, each in their order.
    pub applied: BTreeMap<u64, Vec<RecordValue>>,
    pub states: BTreeMap<u64, Vec<Option<u64>>>,
}

/// What the simulated stateful program makes of a record: no result, a tombstone, or a number that depends on the order of
/// all records of the key.
pub fn next_state(previous: Option<u64>, value: RecordValue) -> Option<Option<u64>> {
    match value % 17 {
        0 | 1 => None,
        2 => Some(None),
        _ => Some(Some((previous.unwrap_or(0) * 31 + value) % 1_000_000_007)),
    }
}

/// What the simulated program does with a record.
#[derive(Debug, Clone, Copy, Eq, PartialEq)]
pub enum ProgramAction {
    Write(&'static [&'static str]),
    /// Its second result is for a topic that is not a target.
    Misroute,
    Fail,
    Crash,
}

impl ProgramAction {
    pub fn of(value: RecordValue) -> ProgramAction {
        match value % 7 {
            _ if value % 53 == 52 => ProgramAction::Crash,
            0 => ProgramAction::Fail,
            1 => ProgramAction::Misroute,
            2 => ProgramAction::Write(&[]),
            3 => ProgramAction::Write(&["cooked", "cooked", "side"]),
            _ => ProgramAction::Write(&["cooked"]),
        }
    }

    /// The topics that get a record, in alphabetical order.
    pub fn topics(self) -> &'static [&'static str] {
        match self {
            ProgramAction::Write(topics) => topics,
            _ => &[FUNCTION_DEAD_LETTERS],
        }
    }
}

#[derive(Debug, Clone, Default)]
pub struct CaptureHistory {
    /// The records that their topic has acknowledged.
    pub inputs: BTreeSet<RecordValue>,
    /// The values of the table's rows when it was last read.
    pub rows: Vec<RecordValue>,
    /// The files that a snapshot has named at any time, although they did not exist.
    pub missing_files: BTreeSet<String>,
}
