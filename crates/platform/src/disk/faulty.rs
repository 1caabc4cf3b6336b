//! The real disk with fault injection ([`crate::faults`]): writes and syncs can be slow or fail; reading,
//! and everything that frees space, always works.

use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::{Arc, Weak};

use super::{DirEntry, DirLock, Disk, DiskFile, FileSystemSync, Mapping, OpenMode, RealDisk};
use crate::faults::Faults;

#[derive(Debug)]
pub(super) struct FaultyDisk {
    pub(super) faults: Arc<Faults>,
}

impl Disk for FaultyDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = RealDisk.open(path, mode)?;
        let faults = Arc::clone(&self.faults);
        Ok(Arc::new(FaultyFile { file, faults }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.faults.before_write()?;
        RealDisk.create_dir_all(path)
    }

    fn close_to_others(&self, path: &Path) -> io::Result<()> {
        RealDisk.close_to_others(path)
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        RealDisk.read_dir(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.before_write()?;
        RealDisk.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.before_write()?;
        RealDisk.link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        RealDisk.remove_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.faults.before_sync()?;
        RealDisk.sync_dir(path)
    }

    fn sync_parent_entry(&self, path: &Path) -> io::Result<()> {
        self.faults.before_sync()?;
        RealDisk.sync_parent_entry(path)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        RealDisk.exists(path)
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        RealDisk.free_bytes(path)
    }

    fn free_inodes(&self, path: &Path) -> io::Result<Option<u64>> {
        RealDisk.free_inodes(path)
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        RealDisk.total_bytes(path)
    }

    fn file_system_sync(&self, path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>> {
        let whole = RealDisk.file_system_sync(path)?;
        let behind = |whole| -> Arc<dyn FileSystemSync> {
            let faults = Arc::clone(&self.faults);
            Arc::new(FaultySync { whole, faults })
        };
        Ok(whole.map(behind))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        RealDisk.lock(path)
    }

    fn boot_id(&self) -> Option<String> {
        RealDisk.boot_id()
    }
}

#[derive(Debug)]
struct FaultySync {
    whole: Arc<dyn FileSystemSync>,
    faults: Arc<Faults>,
}

impl FileSystemSync for FaultySync {
    fn sync(&self) -> io::Result<()> {
        self.faults.before_sync()?;
        self.whole.sync()
    }
}

#[derive(Debug)]
struct FaultyFile {
    file: Arc<dyn DiskFile>,
    faults: Arc<Faults>,
}

impl DiskFile for FaultyFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.faults.before_write()?;
        self.file.write_all_at(bytes, offset)
    }

    fn write_vectored_at(&self, slices: &mut [IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.faults.before_write()?;
        self.file.write_vectored_at(slices, offset)
    }

    fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        self.faults.before_write()?;
        self.file.allocate(offset, len)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.faults.before_sync()?;
        self.file.sync_data()
    }

    fn is_linked(&self) -> io::Result<bool> {
        self.file.is_linked()
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }

    fn descriptor(&self) -> Option<Weak<dyn AsFd + Send + Sync>> {
        self.file.descriptor()
    }

    fn is_cached(&self, offset: u64, len: usize) -> bool {
        self.file.is_cached(offset, len)
    }

    fn load(&self, offset: u64, len: usize) {
        self.file.load(offset, len);
    }

    fn evict(&self, offset: u64, len: usize) {
        self.file.evict(offset, len);
    }

    fn start_writeback(&self, offset: u64, len: u64) {
        self.file.start_writeback(offset, len);
    }

    fn map(&self, len: u64) -> io::Result<Arc<dyn Mapping>> {
        self.file.map(len)
    }
}
