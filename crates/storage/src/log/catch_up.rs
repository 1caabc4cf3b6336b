//! Records that a learner has caught up: a log which began empty, although its group was older,
//! contains everything that was committed before. If the file does not exist, no leader has
//! confirmed that.
//!
//! | bytes | field |
//! |---|---|
//! | 10 | envelope: `OTWH`, version 1, checksum |
//! | 8 | the log must contain all frames below this Raft index |
//!
//! The file `truncated` records that a log has lost acknowledged frames, until it has caught up. It is empty, or has the
//! text `wal` if the log only may have lost some, with a damaged write-ahead log.

use std::io;
use std::path::Path;

use bytes::Buf;
use ottla_platform::disk::{Disk, OpenMode};

use super::handle::Log;
use crate::codec::{MalformedData, decode_envelope, encode_envelope};
use crate::{LogIndex, small_file};

const FILE: &str = "whole";
const TRUNCATED_FILE: &str = "truncated";
const LOST_IN_WAL: &[u8] = b"wal";
const MAGIC: [u8; 4] = *b"OTWH";
const VERSION: u16 = 1;

impl Log {
    /// Records durably that the log contains everything committed before it began, provided that it
    /// contains all frames below `next_index`. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn mark_caught_up(&self, next_index: LogIndex) -> io::Result<()> {
        let disk = &*self.shared.dir.disk;
        write_file(disk, &self.shared.directory, next_index)?;
        if self.has_lost_frames()? {
            disk.remove_file(&self.shared.directory.join(TRUNCATED_FILE))?;
        }
        disk.sync_dir(&self.shared.directory)
    }

    /// Whether acknowledged frames were truncated because they were corrupt, and the log has not caught up since. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn has_lost_frames(&self) -> io::Result<bool> {
        self.shared
            .dir
            .disk
            .exists(&self.shared.directory.join(TRUNCATED_FILE))
    }

    /// Whether a damaged write-ahead log is the only reason for [`Log::has_lost_frames`]. The log has not lost a
    /// membership then. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn has_lost_frames_only_in_wal(&self) -> io::Result<bool> {
        let path = self.shared.directory.join(TRUNCATED_FILE);
        Ok(small_file::read(&*self.shared.dir.disk, &path)?.as_deref() == Some(LOST_IN_WAL))
    }

    /// The length with which the log has caught up, if that was recorded. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn caught_up_index(&self) -> io::Result<Option<LogIndex>> {
        let disk = &*self.shared.dir.disk;
        let bytes = small_file::read(disk, &self.shared.directory.join(FILE))?;
        Ok(bytes.and_then(|bytes| decode(&bytes).ok()))
    }
}

/// Makes [`Log::has_lost_frames`] true, durably, before the frames go.
pub(super) fn mark_lost_frames(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    disk.open(&directory.join(TRUNCATED_FILE), OpenMode::Truncate)?
        .sync_data()?;
    disk.sync_dir(directory)
}

/// Makes [`Log::has_lost_frames`] true, durably, for a log whose records in the write-ahead log may be lost.
pub(crate) fn mark_lost_in_wal(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    let path = directory.join(TRUNCATED_FILE);
    if !disk.exists(&path)? {
        small_file::replace(disk, &path, LOST_IN_WAL)?;
    }
    disk.sync_dir(directory)
}

pub(super) fn write_file(
    disk: &dyn Disk,
    directory: &Path,
    next_index: LogIndex,
) -> io::Result<()> {
    small_file::replace(
        disk,
        &directory.join(FILE),
        &encode_envelope(MAGIC, VERSION, &next_index.0.to_be_bytes()),
    )
}

fn decode(bytes: &[u8]) -> Result<LogIndex, MalformedData> {
    Ok(LogIndex(
        decode_envelope(MAGIC, VERSION, bytes)?.try_get_u64()?,
    ))
}
