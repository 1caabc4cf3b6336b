//! The files of one segment. They are opened when first needed and closed when idle; the log is
//! memory-mapped while it is being read.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use ottla_platform::disk::{Disk, DiskFile, Mapping, OpenMode};
use ottla_protocol::Offset;
use parking_lot::Mutex;

use super::index_entries::{FixedSizeEntry, IndexFileReader};
use super::open_files::{FileHandles, OpenFileCache};
use super::{LogBytes, SEGMENT_HEADER_LEN, copy_readable, file_name};
use crate::SegmentSnapshot;
use crate::small_file::{self, temporary_path};

/// Type of a segment file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SegmentFileKind {
    Log,
    /// Positions by Kafka offset.
    OffsetIndex,
    TimeIndex,
    /// Aborted transactions; the file exists only if there are any.
    TransactionIndex,
    /// Positions by Raft index, and the segment's header.
    RaftIndex,
    /// Snapshot of the log's state at the segment's start; the first segment of a partition has
    /// none.
    SegmentSnapshot,
}

impl SegmentFileKind {
    /// All types; the log first, because the others are useless without it.
    pub(crate) const ALL: [SegmentFileKind; 6] = [
        SegmentFileKind::Log,
        SegmentFileKind::OffsetIndex,
        SegmentFileKind::TimeIndex,
        SegmentFileKind::TransactionIndex,
        SegmentFileKind::RaftIndex,
        SegmentFileKind::SegmentSnapshot,
    ];

    pub(crate) fn suffix(self) -> &'static str {
        match self {
            SegmentFileKind::Log => "log",
            SegmentFileKind::OffsetIndex => "index",
            SegmentFileKind::TimeIndex => "timeindex",
            SegmentFileKind::TransactionIndex => "txnindex",
            SegmentFileKind::RaftIndex => "raftindex",
            SegmentFileKind::SegmentSnapshot => "boundary",
        }
    }
}

/// Smallest length of a mapping, so that a growing log is not remapped all the time.
const MAPPED_BYTES_MIN: u64 = 1 << 20;

/// The files of one segment.
#[derive(Debug)]
pub(crate) struct SegmentFiles {
    disk: Arc<dyn Disk>,
    directory: Arc<Path>,
    pub(crate) base_offset: Offset,
    open_files: Arc<OpenFileCache>,
    handles: Arc<FileHandles>,
    mapped: Mutex<Option<Mapped>>,
    /// Read since the mapping cache or log maintenance last checked.
    used: AtomicBool,
    /// End of the space allocated for the log.
    pub(crate) allocated: AtomicU64,
}

#[derive(Debug, Clone)]
struct Mapped {
    mapping: Arc<dyn Mapping>,
    len: u64,
    _reservation: Arc<AddressSpaceReservation>,
}

impl SegmentFiles {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        open_files: Arc<OpenFileCache>,
        directory: Arc<Path>,
        base_offset: Offset,
    ) -> SegmentFiles {
        SegmentFiles {
            disk,
            directory,
            base_offset,
            open_files,
            handles: Arc::default(),
            mapped: Mutex::default(),
            used: AtomicBool::new(false),
            allocated: AtomicU64::new(0),
        }
    }

    pub(crate) fn path(&self, kind: SegmentFileKind) -> PathBuf {
        self.directory.join(file_name(self.base_offset, kind))
    }

    /// The open file; creates it if it does not exist.
    pub(crate) fn open(&self, kind: SegmentFileKind) -> io::Result<Arc<dyn DiskFile>> {
        let mut handles = self.handles.lock();
        if let Some(file) = &handles[kind as usize] {
            return Ok(Arc::clone(file));
        }
        if self.handles.is_retired() {
            return Err(io::ErrorKind::NotFound.into());
        }
        let file = self.disk.open(&self.path(kind), OpenMode::Create)?;
        handles[kind as usize] = Some(Arc::clone(&file));
        drop(handles);
        self.open_files.admit(&self.handles, kind);
        Ok(file)
    }

    /// Like [`SegmentFiles::open`], for a file of a segment that was closed. If a clone shares it, it is replaced by a
    /// copy first, durably.
    pub(crate) fn open_to_change(&self, kind: SegmentFileKind) -> io::Result<Arc<dyn DiskFile>> {
        if self.open(kind)?.is_linked()? {
            let path = self.path(kind);
            copy_readable(&*self.disk, &path, &temporary_path(&path))?;
            self.disk.rename(&temporary_path(&path), &path)?;
            self.handles.lock()[kind as usize] = None;
            self.disk.sync_dir(&self.directory)?;
        }
        self.open(kind)
    }

    /// The index files, to be synced.
    pub(crate) fn index_files(&self, with_aborted: bool) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let always = [
            SegmentFileKind::OffsetIndex,
            SegmentFileKind::TimeIndex,
            SegmentFileKind::RaftIndex,
        ]
        .into_iter();
        let aborted = with_aborted.then_some(SegmentFileKind::TransactionIndex);
        always.chain(aborted).map(|kind| self.open(kind)).collect()
    }

    /// Reads a small file; `None` if it does not exist.
    ///
    /// # Errors
    /// The disk fails, or cannot read all of the file (`InvalidData`).
    pub(crate) fn read(&self, kind: SegmentFileKind) -> io::Result<Option<Vec<u8>>> {
        let path = self.path(kind);
        let file = small_file::read_available(&*self.disk, &path)?;
        if self.handles.is_retired() {
            // the file may be another segment's, or missing because this segment was removed
            return Err(io::ErrorKind::NotFound.into());
        }
        match file {
            Some(file) if file.lost_bytes > 0 => {
                let text = format!("disk read error in part of {}", path.display());
                Err(io::Error::new(io::ErrorKind::InvalidData, text))
            }
            file => Ok(file.map(|file| file.bytes)),
        }
    }

    /// The snapshot at the segment's start, if its file exists and is valid.
    pub(crate) fn snapshot(&self) -> io::Result<Option<SegmentSnapshot>> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let read = self.read(SegmentFileKind::SegmentSnapshot);
        let decode = |bytes: Vec<u8>| SegmentSnapshot::decode(&bytes).map_err(invalid);
        match read.and_then(|bytes| bytes.map(decode).transpose()) {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                let path = self.path(SegmentFileKind::SegmentSnapshot);
                tracing::warn!(path = %path.display(), %error,
                    "A segment snapshot is corrupt and will be ignored (the file holds producer state and \
                     leader epochs, not records); check the disk if this recurs");
                Ok(None)
            }
            read => read,
        }
    }

    /// Replaces a file other than the log. The content is synced, the name is not.
    pub(crate) fn replace(&self, kind: SegmentFileKind, bytes: &[u8]) -> io::Result<()> {
        let mut handles = self.handles.lock();
        handles[kind as usize] = None;
        small_file::replace(&*self.disk, &self.path(kind), bytes)
    }

    /// Replaces the log by one with these bytes; open views keep the old one. The content is
    /// synced, the name is not. Only for files that were not opened yet.
    pub(crate) fn replace_log(&self, bytes: &[u8]) -> io::Result<()> {
        small_file::replace(&*self.disk, &self.path(SegmentFileKind::Log), bytes)
    }

    /// Replaces a log that is partly unreadable by a copy, with zeros in place of the unreadable
    /// bytes. The copy is corrupt at these positions, but can be written to and repaired. Nobody
    /// may write to the log meanwhile. Content and name are synced. Blocks.
    pub(crate) fn salvage_log(&self) -> io::Result<()> {
        let path = self.path(SegmentFileKind::Log);
        let copy = temporary_path(&path);
        let lost_bytes = copy_readable(&*self.disk, &path, &copy)?;
        let mut handles = self.handles.lock();
        if self.handles.is_retired() {
            self.disk.remove_file(&copy)?;
            return Err(io::ErrorKind::NotFound.into());
        }
        self.disk.rename(&copy, &path)?;
        handles[SegmentFileKind::Log as usize] = None;
        self.mapped.lock().take();
        drop(handles);
        let log = path.display();
        tracing::warn!(%log, lost_bytes, "Part of a segment cannot be read, so the file was replaced with a \
            copy of its readable data. The lost data can be repaired from another replica. Check the disk");
        self.disk.sync_dir(&self.directory)
    }

    /// Removes the files; open views stay readable.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.retire();
        for kind in SegmentFileKind::ALL {
            match self.disk.remove_file(&self.path(kind)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
        }
        Ok(())
    }

    /// Renames the files, the log first. Returns the new names.
    pub(crate) fn rename(&self, ending: &str) -> io::Result<Vec<PathBuf>> {
        self.retire();
        let mut renamed = Vec::new();
        for kind in SegmentFileKind::ALL {
            let from = self.path(kind);
            let mut to = from.clone().into_os_string();
            to.push(ending);
            match self.disk.rename(&from, to.as_ref()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => {
                    result?;
                    renamed.push(to.into());
                }
            }
        }
        Ok(renamed)
    }

    /// Prevents files from being opened. On return none is being opened; open files stay open.
    pub(crate) fn retire(&self) {
        self.handles.retire();
    }

    /// Closes files and mapping unless they were read recently; they are reopened when needed. Returns whether
    /// they are closed.
    pub(crate) fn close_if_idle(&self) -> bool {
        let is_idle = !self.used.swap(false, Ordering::Relaxed);
        if is_idle {
            self.close();
            self.mapped.lock().take();
        }
        is_idle
    }

    /// Closes the files; they are reopened when needed. Callers that have to sync files hold them
    /// open.
    pub(crate) fn close(&self) {
        *self.handles.lock() = Default::default();
    }

    /// The entries of an index file; `count` as in [`IndexFileReader::new`].
    pub(crate) fn entries<E: FixedSizeEntry>(
        &self,
        kind: SegmentFileKind,
        count: Option<u32>,
    ) -> io::Result<IndexFileReader<E>> {
        let start = if kind == SegmentFileKind::RaftIndex {
            SEGMENT_HEADER_LEN
        } else {
            0
        };
        IndexFileReader::new(self.open(kind)?, start, count)
    }

    /// The log's bytes up to `end`, memory-mapped if the limits allow. `full_len` is the length
    /// that the log may reach. The mapped length doubles each time, so that a short log takes
    /// little address space.
    pub(crate) fn bytes(
        self: &Arc<Self>,
        maps: &MappingCache,
        end: u64,
        full_len: u64,
    ) -> io::Result<LogBytes> {
        self.used.store(true, Ordering::Relaxed);
        if let Some(mapped) = &*self.mapped.lock()
            && mapped.len >= end
        {
            return Ok(LogBytes::Mapped(Arc::clone(&mapped.mapping)));
        }
        let file = self.open(SegmentFileKind::Log)?;
        let len = end.next_power_of_two().min(full_len.max(end));
        let len = len.max(MAPPED_BYTES_MIN);
        // without address space or mappings left, the log can still be read
        let Some(reservation) = maps.reserve(len) else {
            return Ok(LogBytes::File(file));
        };
        let Ok(mapping) = file.map(len) else {
            return Ok(LogBytes::File(file));
        };
        let mapped = Mapped {
            mapping,
            len,
            _reservation: Arc::new(reservation),
        };
        let handles = self.handles.lock();
        let is_same = |now: &Arc<dyn DiskFile>| Arc::ptr_eq(now, &file);
        if !handles[SegmentFileKind::Log as usize]
            .as_ref()
            .is_some_and(is_same)
        {
            // the file was closed or replaced by a copy meanwhile
            return Ok(LogBytes::Mapped(mapped.mapping));
        }
        if self.mapped.lock().replace(mapped.clone()).is_none() {
            maps.admit(self);
        }
        Ok(LogBytes::Mapped(mapped.mapping))
    }
}

/// Limits the number of mapped segments and the address space that they take, because the operating
/// system limits both. When another segment is mapped, those not read recently are unmapped; views
/// of them stay valid.
#[derive(Debug)]
pub(crate) struct MappingCache {
    files_max: usize,
    bytes_max: u64,
    /// Address space taken by all mappings.
    bytes: Arc<AtomicU64>,
    /// In order of mapping; a segment that was used since then gets a second chance at the back.
    queue: Mutex<VecDeque<Weak<SegmentFiles>>>,
}

/// Address space taken by a mapping, released when dropped.
#[derive(Debug)]
struct AddressSpaceReservation {
    len: u64,
    bytes: Arc<AtomicU64>,
}

impl Drop for AddressSpaceReservation {
    fn drop(&mut self) {
        self.bytes.fetch_sub(self.len, Ordering::Relaxed);
    }
}

impl MappingCache {
    /// At most `files_max` mappings of `bytes_max` in total; 0: never map.
    pub(crate) fn new(files_max: usize, bytes_max: u64) -> MappingCache {
        MappingCache {
            files_max,
            bytes_max,
            bytes: Arc::default(),
            queue: Mutex::default(),
        }
    }

    /// Reserves address space for a mapping of this length, unless the limits never allow it.
    fn reserve(&self, len: u64) -> Option<AddressSpaceReservation> {
        if self.files_max == 0 || len > self.bytes_max {
            return None;
        }
        self.bytes.fetch_add(len, Ordering::Relaxed);
        let reservation = AddressSpaceReservation {
            len,
            bytes: Arc::clone(&self.bytes),
        };
        self.evict(&mut self.queue.lock());
        Some(reservation)
    }

    /// Drops the entries of segments that no longer exist.
    pub(crate) fn forget_dropped(&self) {
        self.queue.lock().retain(|it| it.strong_count() > 0);
    }

    fn admit(&self, files: &Arc<SegmentFiles>) {
        let mut queue = self.queue.lock();
        queue.push_back(Arc::downgrade(files));
        self.evict(&mut queue);
    }

    fn evict(&self, queue: &mut VecDeque<Weak<SegmentFiles>>) {
        let mut second_chances = queue.len();
        while queue.len() > self.files_max || self.bytes.load(Ordering::Relaxed) > self.bytes_max {
            let Some(oldest) = queue.pop_front() else {
                return;
            };
            let Some(segment) = oldest.upgrade() else {
                continue;
            };
            if second_chances > 0 && segment.used.swap(false, Ordering::Relaxed) {
                second_chances -= 1;
                queue.push_back(oldest);
            } else {
                segment.mapped.lock().take();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::sim::SimDisk;

    use super::*;

    fn segments(count: i64) -> Vec<Arc<SegmentFiles>> {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(0));
        let directory: Arc<Path> = Path::new("").into();
        let cache = Arc::new(OpenFileCache::new(100));
        let new = |base| {
            let (disk, cache) = (Arc::clone(&disk), Arc::clone(&cache));
            SegmentFiles::new(disk, cache, Arc::clone(&directory), base)
        };
        (0..count).map(|base| Arc::new(new(Offset(base)))).collect()
    }

    fn mapped(segments: &[Arc<SegmentFiles>]) -> Vec<i64> {
        let mapped = segments.iter().filter(|s| s.mapped.lock().is_some());
        mapped.map(|s| s.base_offset.0).collect()
    }

    #[test]
    fn the_segment_that_is_not_read_is_unmapped() {
        let segments = segments(4);
        let maps = MappingCache::new(3, u64::MAX);
        for segment in &segments[..3] {
            segment.bytes(&maps, 0, 0).unwrap();
            segment.used.store(false, Ordering::Relaxed);
        }
        segments[0].bytes(&maps, 0, 0).unwrap();
        segments[3].bytes(&maps, 0, 0).unwrap();
        assert_eq!(mapped(&segments), [0, 2, 3]);
    }

    #[test]
    fn mappings_do_not_exceed_the_address_space_limit() {
        let segments = segments(3);
        let maps = MappingCache::new(10, 2 * MAPPED_BYTES_MIN);
        for segment in &segments {
            segment.bytes(&maps, 1, 1 << 30).unwrap();
            segment.used.store(false, Ordering::Relaxed);
        }
        assert_eq!(mapped(&segments), [1, 2]);
        // longer than the limit: read instead
        let bytes = segments[0].bytes(&maps, 3 * MAPPED_BYTES_MIN, 0).unwrap();
        assert!(matches!(bytes, LogBytes::File(_)));
        assert_eq!(mapped(&segments), [1, 2]);
        drop((bytes, segments));
        assert_eq!(maps.bytes.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn a_segment_that_outgrew_its_mapping_is_remapped_and_counted_once() {
        let segments = segments(1);
        let maps = MappingCache::new(3, u64::MAX);
        for end in [
            1,
            MAPPED_BYTES_MIN,
            MAPPED_BYTES_MIN + 1,
            5 * MAPPED_BYTES_MIN,
        ] {
            segments[0].bytes(&maps, end, 0).unwrap();
            assert!(segments[0].mapped.lock().as_ref().unwrap().len >= end);
        }
        assert_eq!(maps.queue.lock().len(), 1);
    }

    #[test]
    fn nothing_is_mapped_if_the_limit_is_zero() {
        let segments = segments(1);
        let maps = MappingCache::new(0, u64::MAX);
        let bytes = segments[0].bytes(&maps, 0, 0).unwrap();
        assert!(matches!(bytes, LogBytes::File(_)));
    }
}
