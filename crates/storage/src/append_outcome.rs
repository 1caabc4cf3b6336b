//! Results of an append by the leader.

use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};

use crate::{ExpectedOffsets, LogIndex, MirrorPhase};

/// Where a batch was appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendInfo {
    pub base_offset: Offset,
    /// Kafka offset after its last record: the batch is committed once the high watermark is at
    /// least this.
    pub next_offset: Offset,
    /// The log append time if the batch was stamped with one, else −1. For a duplicate, as in
    /// Kafka, the largest timestamp of the original, whichever clock set it.
    pub log_append_time_ms: i64,
}

/// Result of the leader's append. In every case one frame was appended at the given index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOutcome {
    /// The batch was appended.
    Appended(AppendInfo),
    /// The batch is already in the log, at this position; a rejected entry was appended. The
    /// request succeeds when that entry is committed.
    Duplicate(AppendInfo),
    /// The batch was rejected; a rejected entry was appended.
    Rejected(Rejection),
}

/// Why a batch is rejected at append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// The producer was fenced by one with a newer epoch.
    #[error("producer {producer_id} sent epoch {found}, but its current epoch is {current}")]
    StaleProducerEpoch {
        producer_id: i64,
        current: ProducerEpoch,
        found: ProducerEpoch,
    },
    /// A sequence number is out of order, and the batch is not one of the last five.
    #[error("producer {producer_id} sent sequence {found}, expected {expected}")]
    OutOfOrderSequence {
        producer_id: i64,
        /// Sequence that would follow the last batch.
        expected: i32,
        found: i32,
    },
    /// The batch may be new although it looks like a duplicate, so it must not be acknowledged as one.
    #[error(
        "producer {producer_id} sent sequence {found}, which it has used in a transaction that has \
         ended: abort the transaction, and try again with a new producer epoch"
    )]
    SequenceOfEndedTransaction { producer_id: i64, found: i32 },
    /// Non-transactional records from a producer with an open transaction.
    #[error(
        "producer {producer_id} sent non-transactional records during an open transaction that began at \
         offset {first_offset}"
    )]
    TransactionOpen {
        producer_id: i64,
        first_offset: Offset,
    },
    /// A marker from a transaction coordinator that was fenced.
    #[error(
        "the transaction marker is from a fenced coordinator: its epoch {found} is older than the \
         current epoch {current}"
    )]
    StaleCoordinatorEpoch {
        current: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// The proposal's [`AppendCondition`] does not hold.
    #[error(
        "the records were not written, because a leader election or another write changed the \
         partition first"
    )]
    ConditionFailed,
    /// Only a link appends to this log.
    #[error("the partition is a read-only mirror")]
    Mirror,
    /// A record's [expected offset](crate::ExpectedOffsets) is outdated, or beyond the end of the log.
    #[error("the expected offset is {expected}, but {}", found.map_or("the partition has no such offset yet".to_owned(), |it| format!("there is a newer record at offset {it}")))]
    UnexpectedOffset {
        batch_index: i32,
        expected: Offset,
        found: Option<Offset>,
    },
}

/// What must hold when a proposal is appended; otherwise it fails with
/// [`Rejection::ConditionFailed`]. If a client pipelines proposals with the offsets that it
/// expects, all proposals after the first failed one fail too, because they expect offsets that are
/// never reached.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AppendCondition {
    pub term: Option<LeaderEpoch>,
    /// Base offset that the batch must get. A caller that sets it has the complete state of the log
    /// and has checked the producer itself.
    pub base_offset: Option<Offset>,
    /// The batch's producer uses a new epoch for each transaction (KIP-890): its first sequence is
    /// 0, and a marker's epoch is newer than the epoch of the transaction that it ends.
    pub epoch_per_transaction: bool,
    /// Checked after the producer's sequence, and fails with [`Rejection::UnexpectedOffset`].
    pub expected: Option<Box<ExpectedOffsets>>,
    /// The generation and phase that the log of a mirror must have. The batch is then appended as it is.
    pub mirror: Option<(i32, MirrorPhase)>,
    /// The batch comes from a backup, so `LogAppendTime` does not give it a new timestamp.
    pub keeps_timestamps: bool,
}

/// Why a frame from the leader is not appended. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FollowerAppendError {
    #[error(
        "this follower rejected a log entry from the leader: its index is {found}, but {expected} was \
         expected"
    )]
    WrongIndex { expected: LogIndex, found: LogIndex },
    /// The term goes back, or a new term begins without a blank frame.
    #[error(
        "this follower rejected a log entry from the leader: its leader epoch {found} was not expected \
         after epoch {expected}"
    )]
    WrongTerm {
        /// The last one in the log; −1 if the log is empty.
        expected: LeaderEpoch,
        found: LeaderEpoch,
    },
    /// The base offset is not the log end offset.
    #[error(
        "this follower rejected a log entry from the leader: its base offset is {found}, but \
         {expected} was expected"
    )]
    WrongOffset { expected: Offset, found: Offset },
    /// Checksum, length or private bytes are wrong.
    #[error("this follower rejected a corrupt log entry from the leader")]
    Corrupt,
}

/// Why a log accepts no records at present.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoRoom {
    #[error("the log directory is full")]
    DiskFull,
    #[error(
        "the topic's pending delayed records or open dead letters would fill the disk or the tenant's storage: \
         deliver, redrive or discard them, or add space"
    )]
    Held,
    /// The memory for unwritten records is used up.
    #[error("too many records are waiting to be written to the disk: try again later")]
    Backlog,
}
