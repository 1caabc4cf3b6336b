//! Stores the log of a partition on disk, in Kafka's segment format with Raft indexes in addition to Kafka offsets.
//!
//! This crate handles files, frames and offsets. It does not handle Raft's rules, topics, requests or tasks. Read
//! the modules in this order: the contents of a log, the state that is derived from them, a single log, and a
//! directory of logs.

mod append_outcome;
mod base64;
pub mod codec;
mod compaction;
mod config;
mod derived_state;
mod dir;
mod entry;
mod epochs;
mod frame;
mod ids;
pub mod inspect;
mod key_heads;
mod log;
mod lookup;
mod mirror;
mod producer_states;
mod recent_writes;
mod remote_list;
mod runs;
mod segment;
mod segment_snapshot;
mod small_file;
mod tail;
#[cfg(test)]
mod testing;
mod transactions;
mod wal;
mod write_path;

pub use append_outcome::{
    AppendCondition, AppendInfo, AppendOutcome, FollowerAppendError, NoRoom, Rejection,
};
pub use compaction::CompactionNeed;
pub use config::{FlushPolicy, LogConfig, Retention, TieringConfig};
pub use dir::{
    DirectoryMeta, DiskCondition, DiskProbe, DiskSpace, IoDriver, LogDir, LogDirError,
    LogDirOptions, LogDirSet, LogDirSetError, LogDirStats, OnFailure, PartitionDirectory,
    VolumeSpace, is_part_of_log_directory, lock_log_directory, read_generation_file,
    write_generation_file,
};
pub use entry::{EntryKind, EntryMeta};
pub use epochs::{EpochEnd, EpochStart};
pub use frame::{CheckedFrame, Frame, RaftOnly, RaftOnlyError};
pub use ids::{LogId, LogIndex, PartitionIdentity};
pub use key_heads::{Expectation, ExpectedOffsets, KeyHash};
pub use log::{
    CheckProgress, CleaningOptions, CleaningPass, CleaningStats, CompactionPause,
    CompletionCallback, Corruption, DeliveredRecords, HeldSize, HoldWait, Log, LogCopy,
    LogFoundation, LogOpenError, LogState, OnCorruption, OverdueRecords, ReadError, ReadSlices,
    RecoveryReport, SegmentCheck, SegmentExtent, SegmentRepair, TimestampOffset, is_corruption,
};
pub use lookup::{KeyAnswer, KeyPage, KeyQuery, KeySearchError, UnstableKey};
pub use mirror::{MirrorChange, MirrorLog, MirrorMark, MirrorPhase};
pub use producer_states::{BATCHES_KEPT, BatchMetadata, ProducerStateEntry};
pub use remote_list::{
    ObjectId, REMOTE_SEGMENTS_MAX, RemoteChange, RemoteEdit, RemoteList, RemoteSegment,
};
pub use runs::{DRAFT_BYTES_MAX, DueCursor, RunDraft};
pub use segment_snapshot::{InvalidSegmentSnapshot, SegmentSnapshot};
pub use transactions::CompletedTransaction;
#[cfg(feature = "fuzzing")]
pub use wal::fuzzing;
pub use wal::{WAL_ROUNDS_MAX, WalOptions, WalStats};
pub use write_path::submit_together;

/// Largest vote, encoded, that [`Log::save_vote`] takes.
pub const VOTE_BYTES_MAX: usize = 256;
