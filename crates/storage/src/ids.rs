//! Identifiers of a log and of positions in it.

use std::fmt;
use std::ops::{Add, AddAssign, Sub};

use ottla_protocol::{LeaderEpoch, Offset};
use uuid::Uuid;

/// A position in the Raft log, which counts entries; a Kafka offset counts records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogIndex(pub u64);

impl LogIndex {
    /// The first entry of a log.
    pub const ZERO: LogIndex = LogIndex(0);
    /// Above all entries.
    pub const MAX: LogIndex = LogIndex(u64::MAX);

    /// The entry after this one; saturates.
    pub fn next(self) -> LogIndex {
        LogIndex(self.0.saturating_add(1))
    }

    /// The entry before this one.
    pub fn previous(self) -> Option<LogIndex> {
        self.0.checked_sub(1).map(LogIndex)
    }
}

impl Add<u64> for LogIndex {
    type Output = LogIndex;

    fn add(self, entries: u64) -> LogIndex {
        LogIndex(self.0 + entries)
    }
}

impl AddAssign<u64> for LogIndex {
    fn add_assign(&mut self, entries: u64) {
        self.0 += entries;
    }
}

impl Sub<u64> for LogIndex {
    type Output = LogIndex;

    fn sub(self, entries: u64) -> LogIndex {
        LogIndex(self.0 - entries)
    }
}

impl Sub for LogIndex {
    type Output = u64;

    fn sub(self, earlier: LogIndex) -> u64 {
        self.0 - earlier.0
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// An entry of the Raft log. Ordered by term, then index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogId {
    /// Raft term; Kafka's leader epoch.
    pub term: LeaderEpoch,
    /// Raft index; the first frame of a partition has 0.
    pub index: LogIndex,
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.index, self.term)
    }
}

/// The partition that a log belongs to. A directory that belongs to another partition is not opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionIdentity {
    /// Topic id; a topic that is deleted and created again under the same name gets another.
    pub topic_id: Uuid,
    pub partition: i32,
    /// Raft group id, issued once and never reused.
    pub group_id: u64,
}

impl PartitionIdentity {
    /// Set in the group id of a witness's log, so that a broker can have it beside a replica of the same partition.
    pub const WITNESS_BIT: u64 = 1 << 63;

    /// Whether this is the log of a witness, which has no records.
    pub fn is_witness(&self) -> bool {
        self.group_id & PartitionIdentity::WITNESS_BIT != 0
    }

    /// Whether this is the log of the cluster's metadata.
    pub fn is_metadata(&self) -> bool {
        self.group_id == 0
    }

    /// The offset from which the log keeps its leader epochs. A witness also keeps that of the record before its start,
    /// which is usually its last one: a recovery needs it to prove that a replica lacks no record.
    pub(crate) fn epochs_kept_from(&self, log_start_offset: Offset) -> Offset {
        Offset((log_start_offset.0 - i64::from(self.is_witness())).max(0))
    }

    /// A number that is unique to this log, with overwhelming probability.
    pub(crate) fn fingerprint(&self) -> u128 {
        self.topic_id.as_u128() ^ u128::from(self.group_id)
    }
}

impl fmt::Display for PartitionIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "topic {} partition {} group {}",
            self.topic_id, self.partition, self.group_id
        )
    }
}
