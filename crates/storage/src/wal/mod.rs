//! The write-ahead log (WAL), which all logs of a directory share.
//!
//! A sync costs a data block and an inode for each file. So a small append is copied to the WAL, and is acknowledged when
//! that copy is synced: one write and one sync serve all logs. The segment is written later, with the frames that have
//! gathered meanwhile, and is synced by a *checkpoint*. Reads never use the WAL. Only the start after a crash does.
//!
//! A record names bytes and their place in a segment file. Written bytes of a segment never change, so a replay may
//! repeat a write at any time, unless the file has been truncated or replaced. Whoever does that first waits until
//! checkpoints have removed the affected records ([`DirShared::release_from_wal`](crate::dir::DirShared::release_from_wal)).
//!
//! The WAL has two files of a fixed size. One takes the rounds while the other is checkpointed. If both are busy, or
//! the disk is nearly full, appends sync their own segments, as they do before the WAL has been created.
//!
//! In reading order: the [`format`] of the files, the [`files`] in the directory, the [`queue`] of records for the next round,
//! the threads that write the [`rounds`] and how those [`overlap`], the [`checkpoint`] thread, and the [`replay`].
//! `write_path/backlog.rs` decides which appends use the WAL.

pub(crate) mod checkpoint;
pub(crate) mod files;
mod format;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod overlap;
mod queue;
pub(crate) mod replay;
pub(crate) mod rounds;
mod window;

pub(crate) use format::RecordHeader;
pub use overlap::WAL_ROUNDS_MAX;
pub(crate) use queue::{Wal, WalPlace};
pub use queue::{WalOptions, WalStats};
