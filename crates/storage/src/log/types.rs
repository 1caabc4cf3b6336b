//! Parameters and results of the log's API.

use std::io;
use std::path::PathBuf;

use ottla_protocol::frame_part::FramePart;
use ottla_protocol::{LeaderEpoch, Offset};

use crate::{LogId, LogIndex, PartitionIdentity};

/// Called when everything submitted before is done, with an error if the directory failed. Runs on
/// a thread of the directory, or inside the call if the directory has failed already: must not
/// block.
pub type CompletionCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// Start and end of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogState {
    /// The last frame purged; `None` if none ever was.
    pub purged: Option<LogId>,
    /// The last frame, or `purged` if there is none after it.
    pub last: Option<LogId>,
    /// Raft index of the next frame.
    pub next_index: LogIndex,
    /// Log start offset: records below are deleted.
    pub log_start_offset: Offset,
    /// Offset of the next record.
    pub log_end_offset: Offset,
}

/// What to do if acknowledged data is corrupt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OnCorruption {
    /// Change nothing and fail with [`LogOpenError::Corrupt`].
    #[default]
    Reject,
    /// Truncate the log before the corruption. The replica has lost acknowledged frames: it must
    /// not vote until it has caught up with a leader.
    Truncate,
}

/// Result of recovery when a log is opened.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecoveryReport {
    /// The log did not exist.
    pub created: bool,
    /// The log was shut down cleanly; nothing was checked.
    pub clean_shutdown: bool,
    /// Bytes read and checked.
    pub scanned_bytes: u64,
    /// Bytes truncated after the last valid frame: incomplete writes that were never acknowledged.
    pub torn_bytes: u64,
    /// Corruption below the durable index, under [`OnCorruption::Truncate`].
    pub corruption: Option<Corruption>,
}

/// Acknowledged data that is corrupt or unreadable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} is corrupt at byte {position}: the entry at index {index} (offset {offset}) cannot be read",
    file.display()
)]
pub struct Corruption {
    pub file: PathBuf,
    /// Position of the first invalid frame.
    pub position: u64,
    /// End of the segment's frames; `u64::MAX` for the last segment.
    pub segment_end: u64,
    pub index: LogIndex,
    pub offset: Offset,
    /// The frame before it.
    pub previous: Option<LogId>,
}

/// Result of a step of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckProgress {
    /// No corruption so far; the check is not complete.
    InProgress,
    /// The check is complete.
    Complete,
    /// The check stopped here; later frames were not read.
    Corrupt(Corruption),
}

/// Why a log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum LogOpenError {
    /// The directory belongs to another topic, partition or group.
    #[error("the partition directory belongs to {found}, not to {expected}")]
    WrongIdentity {
        expected: PartitionIdentity,
        found: PartitionIdentity,
    },
    /// Acknowledged data is corrupt; nothing was changed.
    #[error(transparent)]
    Corrupt(#[from] Corruption),
    /// The log is open already.
    #[error("the log is already open")]
    InUse,
    #[error("the log cannot be read: {0}")]
    Io(#[from] io::Error),
}

/// Result of a read: whole batches in offset order, without raft-only frames.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ReadSlices {
    /// Adjacent batches share a slice.
    pub slices: Vec<FramePart>,
    /// Base offset of the first batch, at or below the requested offset.
    pub first_offset: Offset,
    /// Where to continue reading; equal to the requested offset if the result is empty.
    pub next_offset: Offset,
    pub size_bytes: usize,
}

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The offset is below the log start offset or above the log end offset.
    #[error("the offset is out of range ({log_start_offset} to {log_end_offset})")]
    OffsetOutOfRange {
        log_start_offset: Offset,
        log_end_offset: Offset,
    },
    /// The offset is only in the object store.
    #[error("the records are no longer on the local disk and must be read from tiered storage")]
    Remote,
    #[error("the log cannot be read: {0}")]
    Io(#[from] io::Error),
}

impl ReadError {
    pub fn is_corruption(&self) -> bool {
        matches!(self, ReadError::Io(error) if is_corruption(error))
    }
}

/// Whether an error means that the log contains corrupt data, which may be repaired from another
/// replica.
pub fn is_corruption(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::InvalidData
}

/// A record found by its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampOffset {
    pub timestamp: i64,
    pub offset: Offset,
    /// Leader epoch of its batch.
    pub leader_epoch: LeaderEpoch,
}
