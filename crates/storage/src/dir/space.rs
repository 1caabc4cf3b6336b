//! The free space of a log directory: who may use how much of it, and what is given up when it runs out.
//!
//! Freeing space needs space, because a deletion is recorded before it is carried out. So writes stop at different
//! points of the directory's reserve:
//!
//! | write | stops when the free space is below |
//! |---|---|
//! | copies of replicas and of logs | the reserve and a [margin](VolumeSpace::room_bytes) for producers |
//! | records from clients, and preallocation | the reserve |
//! | records from a leader, which has accepted them already | half of the reserve |
//! | records of internal topics, transaction markers, and new logs | an eighth of the reserve |
//! | segments that compaction or a repair rewrites | a sixteenth of the reserve |
//! | metadata, votes and frames without records | nothing |
//!
//! Other programs can still take the last byte. For that case the directory has two empty files with preallocated
//! space. A running broker removes one of them, and a starting broker removes the other. They return with the free space.
//!
//! A file system can also run out of inodes. The last ones count as a reserve that is used up in the same steps, and each
//! spare file has a directory of empty files beside it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use ottla_platform::disk::{Disk, OpenMode, is_resource_exhausted};
use ottla_platform::planted::PlantedBug;

use super::folders::DirectoryKind;
use super::journal::StateJournal;
use super::trash::remove_directory;
use super::{DELETED_FILE, DirShared, VolumeSpace};
use crate::segment::{SegmentFileKind, parse_file_name};

const SPARE_WHILE_RUNNING: &str = ".spare.run";
const SPARE_AT_START: &str = ".spare.start";
/// Each of those files has this many sixteenths of the reserve. That is one more than internal topics leave free, so that
/// groups can join and commit after one was removed.
const SPARE_SIXTEENTHS: u64 = 3;
const SPARE_INODES: u64 = RESERVE_INODES / 16 * SPARE_SIXTEENTHS;
/// A directory is full when its file system has fewer free inodes than this.
const RESERVE_INODES: u64 = 256;

/// Copies leave producers this fraction of a volume, but at least one reserve, and at most so many.
const MARGIN_DIVISOR: u64 = 20;
const MARGIN_RESERVES_MAX: u64 = 16;

/// A segment is not closed early before it has this size, or this much for each segment that its log has.
const EARLY_SEGMENT_BYTES_MIN: u64 = 1 << 20;
const EARLY_BYTES_PER_SEGMENT: u64 = 256 << 10;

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
    Rewritten,
}

impl SpaceUse {
    fn kept_bytes(self, reserve_bytes: u64) -> u64 {
        match self {
            SpaceUse::Produced => reserve_bytes,
            SpaceUse::Replicated => reserve_bytes / 2,
            SpaceUse::Internal => reserve_bytes / 8,
            SpaceUse::Rewritten => reserve_bytes / 16,
        }
    }
}

/// The free space of a file system. Its last inodes count as the same fraction of the reserve.
#[derive(Debug, PartialEq, Eq)]
struct FreeSpace {
    bytes: u64,
    lacks_inodes: bool,
}

impl FreeSpace {
    fn read(disk: &dyn Disk, directory: &Path, reserve_bytes: u64) -> io::Result<FreeSpace> {
        let (bytes, inodes) = (disk.free_bytes(directory)?, disk.free_inodes(directory)?);
        Ok(FreeSpace::new(bytes, inodes, reserve_bytes))
    }

    fn new(bytes: u64, inodes: Option<u64>, reserve_bytes: u64) -> FreeSpace {
        let last_inodes = inodes.filter(|it| *it < RESERVE_INODES);
        let for_inodes = last_inodes.map_or(u64::MAX, |it| reserve_bytes / RESERVE_INODES * it);
        FreeSpace {
            bytes: bytes.min(for_inodes),
            lacks_inodes: for_inodes < bytes,
        }
    }
}

impl VolumeSpace {
    /// The space that copies may take. It is negative if the volume is short of space: less than the margin is left above
    /// the reserve.
    pub fn room_bytes(self, reserve_bytes: u64) -> i64 {
        let margin_max = reserve_bytes.saturating_mul(MARGIN_RESERVES_MAX);
        let margin = (self.total_bytes / MARGIN_DIVISOR).clamp(reserve_bytes, margin_max);
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        signed(self.usable_bytes) - signed(reserve_bytes.saturating_add(margin))
    }
}

impl DirShared {
    /// The space that copies may take now. See [`VolumeSpace::room_bytes`].
    pub(crate) fn room_to_copy(&self) -> io::Result<i64> {
        let volume = VolumeSpace {
            total_bytes: self.disk.total_bytes(&self.path)?,
            usable_bytes: self.check_space()?,
        };
        Ok(volume.room_bytes(self.reserve_bytes))
    }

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
        self.writers.lacks_space() || self.flusher.lacks_space() || self.wal.lacks_space()
    }

    /// Reads the free space, and logs when the directory becomes full or has space again. Returns the free space.
    pub(crate) fn check_space(&self) -> io::Result<u64> {
        let FreeSpace {
            bytes: free,
            lacks_inodes,
        } = FreeSpace::read(&*self.disk, &self.path, self.reserve_bytes)?;
        self.free_bytes.store(free, Ordering::Relaxed);
        self.lacks_inodes.store(lacks_inodes, Ordering::Relaxed);
        self.log_count
            .store(self.logs.lock().len(), Ordering::Relaxed);
        let full = free < self.reserve_bytes || self.lacks_space();
        if self.full.swap(full, Ordering::Relaxed) != full {
            let directory = self.path.display();
            if full && lacks_inodes {
                tracing::warn!(
                    %directory,
                    "The log directory is full and is rejecting writes, because its file system has almost no free \
                     inodes; delete topics or unrelated files"
                );
            } else if full {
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

    /// The free space above the reserve, as of the last check.
    pub(crate) fn room_bytes(&self) -> u64 {
        let free = self.free_bytes.load(Ordering::Relaxed);
        free.saturating_sub(self.reserve_bytes)
    }

    /// The size at which a log with this many segments closes one, even if `segment.bytes` is larger.
    ///
    /// Deletion frees only whole segments, and compaction needs space to rewrite one. So a segment may take only its
    /// log's share of the free space, and segments become smaller as the disk fills.
    pub(crate) fn segment_bytes_max(&self, segments: usize) -> u64 {
        let logs = self.log_count.load(Ordering::Relaxed);
        segment_bytes_max(self.room_bytes(), logs, segments)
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
        let is_full = self.check_space()? < self.reserve_bytes || self.lacks_space();
        if is_full || self.room_to_copy()? < 0 {
            let all = self.trash.lock().take_due(i64::MAX);
            all.remove(&*self.disk)?;
        }
        if is_full {
            for log in self.open_logs() {
                log.release_preallocation()?;
                log.close_segment_to_compact();
            }
        }
        let is_needed = self.check_space()? < SpaceUse::Internal.kept_bytes(self.reserve_bytes);
        if is_needed && remove_spare(&*self.disk, &self.path, SPARE_WHILE_RUNNING)? {
            self.has_spare_files.store(false, Ordering::Relaxed);
            self.writers.notify();
            self.flusher.notify();
        }
        self.create_spare_files()
    }

    /// Creates the spare files if they may be missing and there is space for them. Blocks.
    pub(super) fn create_spare_files(&self) -> io::Result<()> {
        let spare_bytes = self.reserve_bytes / 16 * SPARE_SIXTEENTHS;
        let needed = SpaceUse::Replicated.kept_bytes(self.reserve_bytes) + 2 * spare_bytes;
        let is_missing = spare_bytes > 0 && !self.has_spare_files.load(Ordering::Relaxed);
        if !is_missing || self.check_space()? < needed {
            return Ok(());
        }
        // A copy of the directory has the files without their space, so existing ones are allocated too.
        let create = |name: &str| {
            let file = self.disk.open(&self.path.join(name), OpenMode::Create)?;
            file.allocate(0, spare_bytes)?;
            if self.disk.free_inodes(&self.path)?.is_none() {
                return Ok(());
            }
            let inodes = spare_inodes(&self.path, name);
            self.disk.create_dir_all(&inodes)?;
            let create = |n: u64| {
                self.disk
                    .open(&inodes.join(n.to_string()), OpenMode::Create)
            };
            (0..SPARE_INODES).try_for_each(|n| create(n).map(drop))
        };
        match create(SPARE_AT_START).and_then(|()| create(SPARE_WHILE_RUNNING)) {
            Ok(()) => self.has_spare_files.store(true, Ordering::Relaxed),
            Err(error) if is_resource_exhausted(&error) => {}
            Err(error) => return Err(error),
        }
        self.check_space().map(drop)
    }
}

/// The lower limit keeps the number of segments moderate on a disk that stays almost full.
fn segment_bytes_max(room_bytes: u64, logs: usize, segments: usize) -> u64 {
    let bytes_min = EARLY_SEGMENT_BYTES_MIN.max(segments as u64 * EARLY_BYTES_PER_SEGMENT);
    (room_bytes / logs.max(1) as u64).max(bytes_min)
}

fn spare_inodes(directory: &Path, name: &str) -> PathBuf {
    directory.join(format!("{name}.inodes"))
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
    let free_bytes = || FreeSpace::read(disk, directory, reserve_bytes).map(|it| it.bytes);
    if free_bytes()? >= reserve_bytes || PlantedBug::StartNeedsSpace.is_active() {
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
    // The broker's own writes never leave so little that the last file is needed.
    for (name, needed_below) in [
        (
            SPARE_WHILE_RUNNING,
            SpaceUse::Internal.kept_bytes(reserve_bytes),
        ),
        (
            SPARE_AT_START,
            SpaceUse::Rewritten.kept_bytes(reserve_bytes) / 2,
        ),
    ] {
        if free_bytes()? < needed_below {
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
    remove_directory(disk, &spare_inodes(directory, name))?;
    disk.remove_file(&path)?;
    tracing::warn!(
        directory = %directory.display(),
        "The disk has no free space or no free inodes left, so the broker has released space that it had set aside for deleting data; \
         check whether another program fills the disk"
    );
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn the_last_inodes_count_as_a_part_of_the_reserve() {
        let free = |mib, inodes| {
            let free = FreeSpace::new(mib * MIB, inodes, 64 * MIB);
            (free.bytes / MIB, free.lacks_inodes)
        };
        assert_eq!(free(900, None), (900, false));
        assert_eq!(free(900, Some(256)), (900, false));
        assert_eq!(free(900, Some(128)), (32, true));
        assert_eq!(free(10, Some(128)), (10, false));
    }

    #[test]
    fn copies_leave_producers_a_margin_that_grows_with_the_volume() {
        let room = |total, usable| {
            let volume = VolumeSpace {
                total_bytes: total * MIB,
                usable_bytes: usable * MIB,
            };
            volume.room_bytes(64 * MIB) >> 20
        };
        assert_eq!([room(250, 200), room(250, 100)], [72, -28]);
        assert_eq!([room(10_000, 1_000), room(1_000_000, 2_000)], [436, 912]);
    }

    #[test]
    fn a_segment_takes_at_most_its_logs_share_of_the_free_space() {
        assert_eq!(segment_bytes_max(800 * MIB, 100, 1), 8 * MIB);
        assert_eq!(segment_bytes_max(0, 100, 1), MIB);
        assert_eq!(segment_bytes_max(0, 100, 400), 100 * MIB);
    }

    #[test]
    fn preallocation_shrinks_with_the_free_space_and_leaves_the_reserve_alone() {
        assert_eq!(preallocation_max(864 * MIB, 64 * MIB, 100), MIB);
        assert_eq!(preallocation_max(68 * MIB, 64 * MIB, 100), BLOCK_BYTES);
        assert_eq!(preallocation_max(65 * MIB, 64 * MIB, 100), 0);
        assert_eq!(preallocation_max(10 * MIB, 64 * MIB, 0), 0);
    }
}
