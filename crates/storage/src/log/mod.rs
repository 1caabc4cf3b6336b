//! One partition's log.
//!
//! In reading order: the types of its API; the handle, with appends; whether there is room for them; the state under the lock;
//! entries for Raft; reads for clients, and how their batches are located; lookups by
//! timestamp; segment snapshots, retention and holds; truncation, purge and reset; compaction, and how a
//! rewritten segment replaces the old ones; opening, crash recovery and recovery points; how corrupt frames and
//! indexes are detected and repaired; whether a learner has caught up; closing and deletion;
//! moving to another directory; the remote list; the first files of a clone or a restored log; reading
//! committed records inside the broker, deleting those that a job has delivered, and expected offsets;
//! the segments of the metadata log.

mod catch_up;
mod cleaning;
mod cleaning_need;
mod close;
mod committed;
mod compacted_file;
mod copy;
mod delivered;
mod entries;
mod expected_frame;
mod expected_offsets;
mod foundation;
mod handle;
mod hold;
mod index_check;
mod job_aborts;
mod locate;
mod metadata_segments;
mod open;
pub(crate) mod partition_file;
mod read;
mod recovery;
mod recovery_point;
mod remote;
mod repair_frames;
mod reset;
mod retention;
mod rewrite_segment;
mod room;
mod saved_copy;
mod scan;
mod scan_start;
mod segment_check;
mod segment_rewriter;
mod shared;
mod snapshots;
mod swap;
mod timestamps;
mod truncate;
mod types;

pub(crate) use catch_up::mark_lost_in_wal;
pub use cleaning::{CleaningOptions, CleaningPass, CleaningStats};
pub use copy::LogCopy;
pub use delivered::DeliveredRecords;
pub use foundation::LogFoundation;
pub use handle::Log;
pub use hold::{HeldSize, HoldWait, OverdueRecords};
pub use metadata_segments::SegmentExtent;
pub use rewrite_segment::{CompactionPause, SegmentRepair};
pub use segment_check::SegmentCheck;
pub(crate) use shared::{LogInner, LogShared};
pub use types::{
    CheckProgress, CompletionCallback, Corruption, LogOpenError, LogState, OnCorruption, ReadError,
    ReadSlices, RecoveryReport, TimestampOffset, is_corruption,
};
