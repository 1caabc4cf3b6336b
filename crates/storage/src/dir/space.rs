//! The free space of a log directory: who may use how much of it, and what is given up when it runs out.
//!
//! Freeing space needs space, because a deletion is recorded before it is carried out. So writes stop at different
//! points of the directory's reserve:
//!
//! | write | stops when the free space is below |
//! |---|---|
//! | records from clients, and preallocation | the reserve |
//! | records from a leader, which has accepted them already | half of the reserve |
//! | records of internal topics, and new logs | an eighth of the reserve |
//! | metadata, votes and frames without records | nothing |
//!
//! Other programs can still take the last byte. For that case the directory has two empty files with preallocated
//! space. A running broker removes one of them, and a starting broker removes the other. They return with the free space.

use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use ottla_platform::disk::{Disk, OpenMode, is_resource_exhausted};
use ottla_platform::planted::PlantedBug;

use super::folders::DirectoryKind;
use super::journal::StateJournal;
use super::{DELETED_FILE, DirShared};
use crate::segment::{SegmentFileKind, parse_file_name};

const SPARE_WHILE_RUNNING: &str = ".spare.run";
const SPARE_AT_START: &str = ".spare.start";
/// Each of those files has this fraction of the reserve.
const SPARE_DIVISOR: u64 = 16;

/// Space is preallocated in steps as large as what the file has so far, within these limits.
const STEP_BYTES_MIN: u64 = 64 << 10;
const STEP_BYTES_MAX: u64 = 16 << 20;
/// If every log took one step now, they would together take this fraction of the space above the reserve.
const STEPS_DIVISOR: u64 = 8;
const BLOCK_BYTES: u64 = 4096;

/// Which records a log directory has space for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskSpace {
    #[default]
    Enough,
    /// Records from clients are rejected.
    Full,
    /// Records from leaders are rejected too.
    Exhausted,
}

/// A kind of write that has its own limit. See the table above.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SpaceUse {
    Produced,
    Replicated,
    Internal,
}

impl SpaceUse {
    fn kept_bytes(self, reserve_bytes: u64) -> u64 {
        match self {
            SpaceUse::Produced => reserve_bytes,
            SpaceUse::Replicated => reserve_bytes / 2,
            SpaceUse::Internal => reserve_bytes / 8,
        }
    }
}

impl DirShared {
    /// Whether the directory accepts such a write, after all that waits to be written.
    pub(crate) fn has_room(&self, write: SpaceUse) -> bool {
        let fits = || {
            let waiting = self.memory.unwritten.used_bytes() + self.memory.replication.used_bytes();
            let needed = write.kept_bytes(self.reserve_bytes) + waiting as u64;
            self.free_bytes.load(Ordering::Relaxed) >= needed
        };
        // Log maintenance notices new space too, but only every few seconds, and not before the broker has started.
        fits() && !self.full.load(Ordering::Relaxed)
            || self.check_space().is_ok() && fits() && !self.lacks_space()
    }

    /// As of the last check.
    pub(crate) fn space(&self) -> DiskSpace {
        let kept_bytes = SpaceUse::Replicated.kept_bytes(self.reserve_bytes);
        if !self.full.load(Ordering::Relaxed) {
            DiskSpace::Enough
        } else if self.free_bytes.load(Ordering::Relaxed) < kept_bytes || self.lacks_space() {
            DiskSpace::Exhausted
        } else {
            DiskSpace::Full
        }
    }

    /// Whether a write has failed for lack of space, and waits.
    fn lacks_space(&self) -> bool {
        self.writer.lacks_space() || self.flusher.lacks_space()
    }

    /// Reads the free space, and logs when the directory becomes full or has space again. Returns the free space.
    pub(crate) fn check_space(&self) -> io::Result<u64> {
        let free = self.disk.free_bytes(&self.path)?;
        self.free_bytes.store(free, Ordering::Relaxed);
        let full = free < self.reserve_bytes || self.lacks_space();
        if self.full.swap(full, Ordering::Relaxed) != full {
            let directory = self.path.display();
            if full {
                tracing::warn!(
                    %directory, free,
                    "The log directory is full and is rejecting writes; delete data or lower retention"
                );
            } else {
                tracing::info!(
                    %directory, free,
                    "The log directory has free space again and is accepting writes"
                );
            }
        }
        Ok(free)
    }

    /// How much to preallocate for a file that has `allocated_bytes` so far.
    pub(crate) fn preallocation_step(&self, allocated_bytes: u64) -> u64 {
        let usual = allocated_bytes.clamp(STEP_BYTES_MIN, STEP_BYTES_MAX);
        usual.min(self.preallocation_max())
    }

    /// How much one log may preallocate.
    pub(crate) fn preallocation_max(&self) -> u64 {
        let free = self.free_bytes.load(Ordering::Relaxed);
        preallocation_max(free, self.reserve_bytes, self.logs.lock().len())
    }

    /// Frees what the directory holds without needing it if space is short, and replaces the spare files if it is not.
    /// Blocks.
    pub(super) fn maintain_space(&self) -> io::Result<()> {
        if self.check_space()? < self.reserve_bytes || self.lacks_space() {
            let all = self.trash.lock().take_due(i64::MAX);
            all.remove(&*self.disk)?;
            for log in self.open_logs() {
                log.release_preallocation()?;
            }
        }
        let (free, spare_bytes) = (self.check_space()?, self.reserve_bytes / SPARE_DIVISOR);
        if free < spare_bytes / 2 && remove_spare(&*self.disk, &self.path, SPARE_WHILE_RUNNING)? {
            self.has_spare_files.store(false, Ordering::Relaxed);
            self.writer.notify();
            self.flusher.notify();
        }
        self.create_spare_files()
    }

    /// Creates the spare files if they may be missing and there is space for them. Blocks.
    pub(super) fn create_spare_files(&self) -> io::Result<()> {
        let spare_bytes = self.reserve_bytes / SPARE_DIVISOR;
        let needed = SpaceUse::Replicated.kept_bytes(self.reserve_bytes) + 2 * spare_bytes;
        let is_missing = spare_bytes > 0 && !self.has_spare_files.load(Ordering::Relaxed);
        if !is_missing || self.check_space()? < needed {
            return Ok(());
        }
        // A copy of the directory has the files without their space, so existing ones are allocated too.
        let create = |name: &str| {
            let file = self.disk.open(&self.path.join(name), OpenMode::Create)?;
            file.allocate(0, spare_bytes)
        };
        match create(SPARE_AT_START).and_then(|()| create(SPARE_WHILE_RUNNING)) {
            Ok(()) => self.has_spare_files.store(true, Ordering::Relaxed),
            Err(error) if is_resource_exhausted(&error) => {}
            Err(error) => return Err(error),
        }
        self.check_space().map(drop)
    }
}

fn preallocation_max(free_bytes: u64, reserve_bytes: u64, logs: usize) -> u64 {
    let share = free_bytes.saturating_sub(reserve_bytes) / STEPS_DIVISOR / logs.max(1) as u64;
    share / BLOCK_BYTES * BLOCK_BYTES
}

/// Frees space in a directory that is not open yet, because opening it needs some. This only removes and shortens files.
/// Blocks.
pub(super) fn make_room_to_start(
    disk: &dyn Disk,
    directory: &Path,
    reserve_bytes: u64,
) -> io::Result<()> {
    if disk.free_bytes(directory)? >= reserve_bytes || PlantedBug::StartNeedsSpace.is_active() {
        return Ok(());
    }
    for entry in disk.read_dir(directory)? {
        let path = directory.join(&entry.name);
        match DirectoryKind::from_entry(&entry) {
            Some(DirectoryKind::Deleted) => disk.remove_dir_all(&path)?,
            Some(DirectoryKind::Partition(_)) => make_room_in_log(disk, &path)?,
            _ if entry.name == StateJournal::FILE => release_preallocation(disk, &path)?,
            _ => {}
        }
    }
    for name in [SPARE_WHILE_RUNNING, SPARE_AT_START] {
        if disk.free_bytes(directory)? < reserve_bytes / SPARE_DIVISOR / 2 {
            remove_spare(disk, directory, name)?;
        }
    }
    Ok(())
}

fn make_room_in_log(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    let mut active = None;
    for entry in disk.read_dir(directory)? {
        if entry.name.ends_with(DELETED_FILE) {
            disk.remove_file(&directory.join(entry.name))?;
        } else if parse_file_name(&entry.name).is_some_and(|it| it.1 == SegmentFileKind::Log) {
            // The names are sorted.
            active = Some(entry.name);
        }
    }
    active.map_or(Ok(()), |it| {
        release_preallocation(disk, &directory.join(it))
    })
}

fn release_preallocation(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Write)?;
    match file.set_len(file.len()?) {
        // A file system that copies on write may need space for this.
        Err(error) if is_resource_exhausted(&error) => Ok(()),
        result => result,
    }
}

/// Returns whether the file existed.
fn remove_spare(disk: &dyn Disk, directory: &Path, name: &str) -> io::Result<bool> {
    let path = directory.join(name);
    if !disk.exists(&path)? {
        return Ok(false);
    }
    // XFS frees the blocks of a removed file only some time later, but those of an emptied file at once.
    release_preallocation(disk, &path)?;
    disk.remove_file(&path)?;
    tracing::warn!(
        directory = %directory.display(),
        "The disk has no free space left, so the broker has released space that it had set aside for deleting data; \
         check whether another program fills the disk"
    );
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn preallocation_shrinks_with_the_free_space_and_leaves_the_reserve_alone() {
        assert_eq!(preallocation_max(864 * MIB, 64 * MIB, 100), MIB);
        assert_eq!(preallocation_max(68 * MIB, 64 * MIB, 100), BLOCK_BYTES);
        assert_eq!(preallocation_max(65 * MIB, 64 * MIB, 100), 0);
        assert_eq!(preallocation_max(10 * MIB, 64 * MIB, 0), 0);
    }
}
