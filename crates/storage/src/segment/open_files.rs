//! Limits the number of segment and index files that a log directory keeps open.
//!
//! A broker may have more partitions than file descriptors, and its connections need some too. So when another file is
//! opened, the one that was opened first is closed. It is reopened when it is needed.

use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use ottla_platform::disk::DiskFile;
use parking_lot::{Mutex, MutexGuard};

use super::SegmentFileKind;

/// One opening examines at most this many older files. The limit is exceeded while all of them are in use.
const EXAMINED_MAX: usize = 8;

type Files = [Option<Arc<dyn DiskFile>>; SegmentFileKind::ALL.len()];

/// The open files of one segment.
#[derive(Debug, Default)]
pub(super) struct FileHandles {
    files: Mutex<Files>,
    /// The segment was removed or replaced: no file is opened any more, because another segment may have its name.
    is_retired: AtomicBool,
}

impl FileHandles {
    pub(super) fn lock(&self) -> MutexGuard<'_, Files> {
        self.files.lock()
    }

    pub(super) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Acquire)
    }

    pub(super) fn retire(&self) {
        let _no_file_is_being_opened = self.lock();
        self.is_retired.store(true, Ordering::Release);
    }

    /// Returns false if the file is in use. A retired segment keeps its files for its last readers.
    fn try_close(&self, kind: SegmentFileKind, closed: &AtomicU64) -> bool {
        let Some(mut files) = self.files.try_lock() else {
            return false;
        };
        let file = &mut files[kind as usize];
        // A file that waits for a sync would stay open, and the next write would open it a second time.
        if file.as_ref().is_some_and(|it| Arc::strong_count(it) > 1) {
            return false;
        }
        if file.take_if(|_| !self.is_retired()).is_some() {
            closed.fetch_add(1, Ordering::Relaxed);
        }
        true
    }
}

#[derive(Debug)]
pub(crate) struct OpenFileCache {
    files_max: usize,
    /// In the order of opening, including files that have been closed since the last maintenance. Nothing else is locked while it is held.
    queue: Mutex<VecDeque<(Weak<FileHandles>, SegmentFileKind)>>,
    evicted: AtomicU64,
}

impl OpenFileCache {
    pub(crate) fn new(files_max: usize) -> OpenFileCache {
        OpenFileCache {
            files_max,
            queue: Mutex::default(),
            evicted: AtomicU64::new(0),
        }
    }

    /// How many files have been closed to make room for others.
    pub(crate) fn evicted(&self) -> u64 {
        self.evicted.load(Ordering::Relaxed)
    }

    /// Counts a file that has just been opened, and closes others if there are too many.
    pub(super) fn admit(&self, handles: &Arc<FileHandles>, kind: SegmentFileKind) {
        self.queue.lock().push_back((Arc::downgrade(handles), kind));
        for _ in 0..EXAMINED_MAX {
            let Some((oldest, kind)) = self.take_surplus() else {
                return;
            };
            if oldest
                .upgrade()
                .is_some_and(|it| !it.try_close(kind, &self.evicted))
            {
                self.queue.lock().push_back((oldest, kind));
            }
        }
    }

    /// Drops the entries of files that have been closed, and all but one of a file that was reopened.
    pub(crate) fn forget_closed(&self) {
        let mut older = std::mem::take(&mut *self.queue.lock());
        let mut seen = BTreeSet::new();
        older.retain(|(handles, kind)| {
            // A file that is being opened holds the lock while it waits for the disk.
            let is_open = |it: Arc<FileHandles>| {
                let files = it.files.try_lock();
                files.is_none_or(|files| files[*kind as usize].is_some())
            };
            handles.upgrade().is_some_and(is_open)
                && seen.insert((handles.as_ptr(), *kind as usize))
        });
        older.shrink_to_fit();
        let mut queue = self.queue.lock();
        older.append(&mut queue);
        *queue = older;
    }

    fn take_surplus(&self) -> Option<(Weak<FileHandles>, SegmentFileKind)> {
        let mut queue = self.queue.lock();
        let has_surplus = queue.len() > self.files_max;
        queue.pop_front_if(|_| has_surplus)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ottla_platform::disk::Disk;
    use ottla_platform::sim::SimDisk;
    use ottla_protocol::Offset;

    use super::*;
    use crate::segment::SegmentFiles;

    /// Opens the logs of six segments with a limit of three files, and returns which are open afterwards.
    fn open_after(prepare: impl Fn(&SegmentFiles) -> Option<Arc<dyn DiskFile>>) -> Vec<usize> {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(0));
        let cache = Arc::new(OpenFileCache::new(3));
        let new = |base| {
            let (disk, cache) = (Arc::clone(&disk), Arc::clone(&cache));
            SegmentFiles::new(disk, cache, Path::new("").into(), Offset(base))
        };
        let segments: Vec<_> = (0..6).map(new).collect();
        let open = |it: &SegmentFiles| Arc::downgrade(&it.open(SegmentFileKind::Log).unwrap());
        let mut files = vec![open(&segments[0])];
        let _held = prepare(&segments[0]);
        files.extend(segments[1..].iter().map(open));
        let open = Vec::from_iter((0..6).filter(|at| files[*at].strong_count() > 0));
        assert_eq!(cache.evicted(), 6 - open.len() as u64);
        open
    }

    #[test]
    fn the_oldest_files_are_closed() {
        assert_eq!(open_after(|_| None), [3, 4, 5]);
    }

    #[test]
    fn a_file_that_is_in_use_stays_open_and_counts() {
        assert_eq!(
            open_after(|it| it.open(SegmentFileKind::Log).ok()),
            [0, 4, 5]
        );
    }

    #[test]
    fn a_retired_segment_keeps_its_files() {
        let retire = |it: &SegmentFiles| {
            it.retire();
            None
        };
        assert_eq!(open_after(retire), [0, 3, 4, 5]);
    }
}
