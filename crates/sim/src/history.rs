//! The history of a run, from which the invariants are checked: what clients observed, in the order
//! in which they observed it, and the replicas of every log after the end of the run.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use crate::job_history::{CaptureHistory, FunctionHistory, JobHistory};
use crate::link_history::LinkHistory;
use crate::queue_history::QueueEvent;
use crate::recovery_history::RecoveryHistory;
use crate::tiering_history::TieringHistory;

/// The name of a partition's directory: `topic-partition`.
pub type PartitionName = String;

/// A record's value, unique within a run. The upper half is the number of its writer.
pub type RecordValue = u64;

pub type ClientNumber = u32;

pub fn writer_of_value(value: RecordValue) -> ClientNumber {
    ClientNumber::try_from(value >> 32).expect("half of it")
}

pub fn first_value_of(writer: ClientNumber) -> RecordValue {
    RecordValue::from(writer) << 32
}

/// An end of a log, as ListOffsets requests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bound {
    /// The log start offset.
    Start,
    /// The high watermark.
    End,
}

/// Something that a client did or observed. Operations whose result matters have one event when the
/// request is sent and one when the response arrives.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HistoryEvent {
    ProduceStarted {
        /// `None` if the partitioner chooses by key.
        partition: Option<PartitionName>,
        value: RecordValue,
    },
    /// A produce request was acknowledged.
    Acknowledged {
        partition: PartitionName,
        value: RecordValue,
        /// `None` if the response had no offset.
        offset: Option<i64>,
    },
    Read {
        reader: ClientNumber,
        partition: PartitionName,
        offset: i64,
        value: RecordValue,
    },
    /// A fetch response with the high watermark.
    HighWatermark {
        reader: ClientNumber,
        partition: PartitionName,
        offset: i64,
    },
    /// A ListOffsets request is about to be sent.
    ListOffsetsStarted {
        partition: PartitionName,
        bound: Bound,
        question: u64,
    },
    /// A ListOffsets response arrived.
    ListOffsetsCompleted {
        partition: PartitionName,
        bound: Bound,
        question: u64,
        offset: i64,
    },
    /// A DeleteRecords request is about to be sent: for the records below `offset`.
    DeleteRecordsStarted {
        partition: PartitionName,
        offset: i64,
    },
    /// A DeleteRecords response arrived.
    DeleteRecordsCompleted {
        partition: PartitionName,
        /// The log start offset in the response.
        offset: i64,
    },
    /// A group is about to commit an offset.
    OffsetCommitStarted {
        partition: PartitionName,
        offset: i64,
    },
    /// The offset commit succeeded.
    OffsetCommitCompleted {
        partition: PartitionName,
        offset: i64,
    },
    /// A client is about to fetch a group's committed offset.
    OffsetFetchStarted {
        partition: PartitionName,
        question: u64,
    },
    /// The committed offset was returned.
    OffsetFetchCompleted {
        partition: PartitionName,
        question: u64,
        /// `None` if the group has committed none.
        offset: Option<i64>,
    },
    JoinGroupStarted {
        member: ClientNumber,
        question: u64,
    },
    /// The member has joined and received its assignment.
    JoinGroupCompleted {
        member: ClientNumber,
        question: u64,
        generation: i32,
        partitions: Vec<i32>,
    },
    /// A member is about to commit an offset.
    MemberCommitStarted {
        question: u64,
        /// The generation in which the member owns the partition.
        generation: i32,
    },
    /// The member's offset commit succeeded.
    MemberCommitCompleted {
        question: u64,
    },
    /// A transaction is about to write.
    TransactionStarted {
        /// The value of its records, which identifies it.
        transaction: RecordValue,
    },
    /// The transaction has ended, according to the response to its producer.
    TransactionEnded {
        transaction: RecordValue,
        commits: bool,
    },
    /// A record of a transaction was read with isolation level read_committed.
    TransactionRead {
        partition: PartitionName,
        transaction: RecordValue,
    },
    /// A record with a key is about to be written to the compacted topic: a value or a tombstone.
    KeyWriteStarted {
        key: u64,
        /// Unique within a run; also the record's value, unless it is a tombstone.
        version: RecordValue,
        /// Whether the record is a tombstone.
        deletes: bool,
    },
    /// The record of the compacted topic was acknowledged.
    KeyWriteAcknowledged {
        version: RecordValue,
    },
    /// The read_committed reader has read everything to the end.
    TransactionReadsCompleted,
    /// Reading failed with an error that a retry does not fix.
    ReadFailed {
        reason: String,
    },
}

impl HistoryEvent {
    /// Whether the event is evidence of what a partition contains. A machine that loses power
    /// before it has synced may invalidate it.
    pub fn is_evidence_of_log(&self) -> bool {
        match self {
            HistoryEvent::Acknowledged { .. }
            | HistoryEvent::Read { .. }
            | HistoryEvent::HighWatermark { .. }
            | HistoryEvent::ListOffsetsStarted { .. }
            | HistoryEvent::ListOffsetsCompleted { .. }
            | HistoryEvent::DeleteRecordsCompleted { .. } => true,
            HistoryEvent::ProduceStarted { .. }
            | HistoryEvent::DeleteRecordsStarted { .. }
            | HistoryEvent::OffsetCommitStarted { .. }
            | HistoryEvent::OffsetCommitCompleted { .. }
            | HistoryEvent::OffsetFetchStarted { .. }
            | HistoryEvent::OffsetFetchCompleted { .. }
            | HistoryEvent::JoinGroupStarted { .. }
            | HistoryEvent::JoinGroupCompleted { .. }
            | HistoryEvent::MemberCommitStarted { .. }
            | HistoryEvent::MemberCommitCompleted { .. }
            | HistoryEvent::TransactionStarted { .. }
            | HistoryEvent::TransactionEnded { .. }
            | HistoryEvent::TransactionRead { .. }
            | HistoryEvent::KeyWriteStarted { .. }
            | HistoryEvent::KeyWriteAcknowledged { .. }
            | HistoryEvent::TransactionReadsCompleted
            | HistoryEvent::ReadFailed { .. } => false,
        }
    }
}

/// Something that a member of the consumer or streams group did or observed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupEvent {
    /// All that a member works on from now on.
    Holds {
        member: ClientNumber,
        /// Members of a streams group may share one.
        process: ClientNumber,
        holdings: Vec<Holding>,
    },
    CommitStarted {
        member: ClientNumber,
        partitions: Vec<PartitionName>,
        /// Unique within a run.
        offset: i64,
    },
    /// The commit of this offset succeeded.
    CommitCompleted {
        offset: i64,
    },
    FetchStarted {
        question: u64,
    },
    /// All committed offsets of the group were returned.
    FetchCompleted {
        question: u64,
        offsets: BTreeMap<PartitionName, i64>,
    },
    /// Another broker than before has answered a member, which has kept its membership.
    CoordinatorChanged,
    /// A classic member has found that the group has changed its type.
    Migrated,
}

/// A partition that a member works on, or the task that reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holding {
    pub partition: PartitionName,
    pub is_standby: bool,
    /// The earliest time at which the coordinator may remove the member, and give this to another.
    pub until: Duration,
}

/// Whether a log is compacted, which each replica does independently.
pub fn is_compacted(partition: &str) -> bool {
    let topics = ["__consumer_offsets-", "__transaction_state-", "totals-"];
    topics.iter().any(|topic| partition.starts_with(topic))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaEntry {
    /// The Raft term, which is the leader epoch.
    pub term: i32,
    /// The number of Raft indexes that the entry covers: more than one where compaction has left a
    /// gap.
    pub indexes: u64,
    /// The offsets that the entry covers; empty for an entry of Raft's own.
    pub offsets: Range<i64>,
    /// Its encoded bytes on disk.
    pub bytes: Vec<u8>,
    pub records: Vec<(i64, RecordValue)>,
}

/// A replica of a log, as it was on disk at the end of the run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplicaSnapshot {
    pub broker: i32,
    /// The entries that were not purged, by Raft index.
    pub entries: BTreeMap<u64, ReplicaEntry>,
    /// Where the log begins and ends if all entries were purged.
    pub log_end_offset: i64,
}

impl ReplicaSnapshot {
    pub fn records(&self) -> BTreeMap<i64, RecordValue> {
        let entries = self.entries.values();
        entries.flat_map(|entry| entry.records.clone()).collect()
    }

    /// The offset of the first record that was not purged.
    pub fn start_offset(&self) -> i64 {
        let first = self.entries.values().next();
        first.map_or(self.log_end_offset, |entry| entry.offsets.start)
    }

    pub fn end_offset(&self) -> i64 {
        let entries = self.entries.values();
        let last = entries.map(|entry| entry.offsets.end).max();
        last.unwrap_or(self.log_end_offset)
    }
}

/// A replica of the compacted topic, as it was on disk at the end of the run, reduced to the latest
/// value of each key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CompactedReplica {
    pub broker: i32,
    /// The latest value of each key that is not deleted.
    pub latest_values: BTreeMap<u64, RecordValue>,
    pub end_offset: i64,
    /// The number of records in the log.
    pub record_count: usize,
}

/// The history of a run.
#[derive(Debug, Clone, Default)]
pub struct RunHistory {
    pub tiering: TieringHistory,
    pub backups: crate::backup_history::BackupHistory,
    pub lookups: crate::lookup_history::LookupHistory,
    pub jobs: JobHistory,
    pub functions: FunctionHistory,
    pub capture: CaptureHistory,
    pub growth: crate::growth_history::GrowthHistory,
    pub everything: crate::everything_history::EverythingHistory,
    pub links: LinkHistory,
    pub recovery: RecoveryHistory,
    /// What clients observed, in order.
    pub events: Vec<HistoryEvent>,
    /// What the members of the consumer or streams group observed, in order and with the time.
    pub group_events: Vec<(Duration, GroupEvent)>,
    /// The same for the share group.
    pub queue_events: Vec<(Duration, QueueEvent)>,
    /// The highest offset of each partition up to which clients know that records are committed.
    pub committed: BTreeMap<PartitionName, i64>,
    /// Writers whose records may be in the log more than once, because they are not idempotent.
    pub non_idempotent_writers: BTreeSet<ClientNumber>,
    /// Records that may be duplicated or out of order, because the log may have lost the producer
    /// state that would have prevented it.
    pub possibly_reordered: BTreeSet<RecordValue>,
    /// The offset up to which each reader has read each partition at the end.
    pub read_to: BTreeMap<(ClientNumber, PartitionName), i64>,
    /// The replicas of each log that clients write to.
    pub replicas: BTreeMap<PartitionName, Vec<ReplicaSnapshot>>,
    /// The replicas of the internal logs, which only brokers write to.
    pub internal_replicas: BTreeMap<PartitionName, Vec<ReplicaSnapshot>>,
    /// The replicas of the compacted topic.
    pub compacted_replicas: Vec<CompactedReplica>,
    /// The end of the compacted topic: all records below are committed, and there are none above.
    pub compacted_end: i64,
    /// Log lines that report corrupt committed data on a disk whose bits the run did not flip.
    pub corruption_reports: Vec<String>,
    /// Partitions where a last stable offset does not advance although all transactions have ended.
    pub stuck_transactions: Vec<String>,
    /// What made no progress within the time limit after all faults were healed, in words.
    pub stuck: Vec<String>,
}

impl RunHistory {
    /// The offset below which a partition's records may be gone, because a client has deleted them
    /// or tried to.
    pub fn deleted_below(&self, partition: &str) -> i64 {
        let offsets = self.events.iter().map(|event| match event {
            HistoryEvent::DeleteRecordsStarted {
                partition: of,
                offset,
            } if of == partition => *offset,
            _ => 0,
        });
        offsets.max().unwrap_or(0)
    }
}

/// An invariant that a run violated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvariantViolation {
    pub invariant: &'static str,
    pub observation: String,
}

impl fmt::Display for InvariantViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.observation)
    }
}
