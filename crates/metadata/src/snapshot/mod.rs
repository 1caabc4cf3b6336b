//! Snapshots of the metadata, which are stored in the metadata log itself.
//!
//! A snapshot is a begin record, parts, and an end record. The parts hold the records that recreate the image at the
//! offset of the begin record. Other records may come between them, so the controller keeps working while it writes a
//! snapshot. A snapshot that has no end before the next one begins was abandoned, and means nothing.
//!
//! A replica that has the image ignores the parts. Any other replica reads the newest complete snapshot, and then
//! replays the log from its begin record. The log start offset is only ever raised to the begin of a complete snapshot.
//!
//! - `parts`: turns an image into the records of a snapshot, and back;
//! - `schedule`: when a snapshot is taken, and when the log before it is deleted.

mod parts;
mod schedule;

pub use parts::{IncorrectSnapshot, SnapshotProgress, SnapshotReader, snapshot_records};
pub use schedule::{LogGrowth, RetainedSnapshot, SnapshotSettings};
