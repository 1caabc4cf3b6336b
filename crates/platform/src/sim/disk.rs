//! The simulated disk and its faults.
//!
//! Every call that changes something is an operation, counted from 1. At a chosen one the power fails: that
//! operation may or may not have happened, and all later calls fail until [`SimDisk::power_on`], which
//! shows what was durable. Handles from before stay invalid.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::io::Errno;

use super::file::SimFile;
use super::inode::{Inode, Survival};
use super::tree::{InodeId, Tree};
use crate::disk::{DirEntry, DirLock, Disk, DiskFile, FileSystemSync, OpenMode};
use crate::seed::Random;

/// A file system in memory. Cheap to clone; clones share it.
#[derive(Debug, Clone)]
pub struct SimDisk {
    pub(super) state: Arc<Mutex<SimDiskState>>,
}

/// The faults to inject. None by default.
#[derive(Debug, Clone, Default)]
pub struct SimFaults {
    /// The power fails at the operation with this number.
    pub power_cut_at: Option<u64>,
    /// Syncs fail (and lose the data) once this many have succeeded.
    pub sync_fails_after: Option<u64>,
    /// The next sync fails and loses the data, and later ones succeed.
    pub sync_fails_once: bool,
    /// Writes fail with an I/O error once this many have succeeded.
    pub write_fails_after: Option<u64>,
    /// Total size of all files.
    pub capacity_bytes: Option<u64>,
    /// Total number of files and directories.
    pub inodes_max: Option<u64>,
    /// Support `whole_sync`.
    pub file_system_sync: bool,
    /// Another process's writes to the file system are lost, which `whole_sync` reports each time.
    pub foreign_writes_fail: bool,
    /// Files that may be open at once.
    pub open_files_max: Option<usize>,
}

#[derive(Debug, Clone)]
pub(super) struct SimDiskState {
    pub(super) tree: Tree,
    random: Random,
    faults: SimFaults,
    operations: u64,
    is_off: bool,
    /// How often the power came back: handles from before are invalid.
    boots: u64,
    locks: BTreeSet<PathBuf>,
    /// Cloned by each open file, to count them.
    open: Arc<()>,
}

impl SimDisk {
    /// An empty disk whose random behaviour follows from `seed`.
    pub fn new(seed: u64) -> SimDisk {
        SimDisk {
            state: Arc::new(Mutex::new(SimDiskState {
                tree: Tree::new(),
                random: Random::new(seed),
                faults: SimFaults::default(),
                operations: 0,
                is_off: false,
                boots: 0,
                locks: BTreeSet::new(),
                open: Arc::default(),
            })),
        }
    }

    /// Changes the faults to inject.
    pub fn set_faults(&self, change: impl FnOnce(&mut SimFaults)) {
        change(&mut self.state.lock().faults);
    }

    /// Makes the power fail after this many further operations.
    pub fn cut_power_in(&self, operations: u64) {
        let mut state = self.state.lock();
        state.faults.power_cut_at = Some(state.operations + operations);
    }

    /// Cuts the power now, until [`SimDisk::power_on`] or [`SimDisk::restart_process`].
    pub fn cut_power(&self) {
        self.state.lock().is_off = true;
    }

    /// An independent copy of the disk as it is now, as the next process would find it.
    pub fn copy(&self) -> SimDisk {
        let mut state = self.state.lock().clone();
        state.reboot();
        SimDisk {
            state: Arc::new(Mutex::new(state)),
        }
    }

    /// Total size of all files.
    pub fn used_bytes(&self) -> u64 {
        self.state.lock().tree.space()
    }

    pub fn operations(&self) -> u64 {
        self.state.lock().operations
    }

    /// Whether the power is off.
    pub fn is_off(&self) -> bool {
        self.state.lock().is_off
    }

    /// Cuts the power now (if it has not failed before) and switches it on again, with what was durable and
    /// without faults.
    pub fn power_on(&self) {
        let mut state = self.state.lock();
        let SimDiskState { tree, random, .. } = &mut *state;
        let survival = match random.below(6) {
            0 => Survival::Nothing,
            1 => Survival::Everything,
            2 => Survival::Prefix,
            _ => Survival::Some,
        };
        tree.lose_power(survival, random);
        state.reboot();
    }

    /// Restarts the process without a power failure (kill -9): nothing is lost, handles become invalid, and
    /// faults are removed.
    pub fn restart_process(&self) {
        self.state.lock().reboot();
    }

    /// Replaces the disk by an empty one. Handles become invalid.
    pub fn replace(&self) {
        let mut state = self.state.lock();
        state.tree = Tree::new();
        state.reboot();
    }

    /// Flips a stored bit.
    ///
    /// # Errors
    /// There is no such file.
    pub fn flip_bit(&self, path: &Path, byte: u64, bit: u32) -> io::Result<()> {
        let mut state = self.state.lock();
        let id = state.tree.file(path)?;
        let inode = state
            .tree
            .files
            .get_mut(&id)
            .ok_or(io::ErrorKind::NotFound)?;
        inode.flip_bit(byte as usize, bit);
        Ok(())
    }

    /// Makes reads of the sector that contains this byte fail until it is completely overwritten.
    ///
    /// # Errors
    /// There is no such file.
    pub fn lose_sector(&self, path: &Path, byte: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        let id = state.tree.file(path)?;
        state.inode(id).lose_sector(byte as usize);
        Ok(())
    }

    /// The contents of a file, as reads return them.
    ///
    /// # Errors
    /// There is no such file.
    pub fn contents(&self, path: &Path) -> io::Result<Vec<u8>> {
        let state = self.state.lock();
        let id = state.tree.file(path)?;
        Ok(state.tree.files[&id].bytes.clone())
    }
}

fn power_failed() -> io::Error {
    io::Error::other("simulated power cut")
}

impl SimDiskState {
    fn free_inodes(&self) -> Option<u64> {
        Some(self.faults.inodes_max?.saturating_sub(self.tree.inodes()))
    }

    fn check_inodes(&self) -> io::Result<()> {
        match self.free_inodes() {
            Some(0) => Err(io::ErrorKind::StorageFull.into()),
            _ => Ok(()),
        }
    }

    fn reboot(&mut self) {
        self.is_off = false;
        self.boots += 1;
        self.locks.clear();
        self.faults = SimFaults {
            file_system_sync: self.faults.file_system_sync,
            capacity_bytes: self.faults.capacity_bytes,
            inodes_max: self.faults.inodes_max,
            ..SimFaults::default()
        };
    }

    pub(super) fn check_alive(&self, life: u64) -> io::Result<()> {
        if self.is_off || life != self.boots {
            return Err(power_failed());
        }
        Ok(())
    }

    /// Counts an operation and executes it. If the power fails at it, it is executed only sometimes.
    pub(super) fn operate<T>(
        &mut self,
        operation: impl FnOnce(&mut SimDiskState) -> io::Result<T>,
    ) -> io::Result<T> {
        self.check_alive(self.boots)?;
        self.operations += 1;
        if self.faults.power_cut_at != Some(self.operations) {
            return operation(self);
        }
        if self.random.chance(1, 2) {
            let _ = operation(self);
        }
        self.is_off = true;
        Err(power_failed())
    }

    /// Like [`SimDiskState::operate`] for syncs, which either happened and returned, or did not happen.
    pub(super) fn sync(
        &mut self,
        lost: impl FnOnce(&mut Tree),
        kept: impl FnOnce(&mut Tree),
    ) -> io::Result<()> {
        self.check_alive(self.boots)?;
        self.operations += 1;
        if self.faults.power_cut_at == Some(self.operations) {
            self.is_off = true;
            return Err(power_failed());
        }
        let fails_once = std::mem::take(&mut self.faults.sync_fails_once);
        if fails_once || self.faults.sync_fails_after == Some(0) {
            lost(&mut self.tree);
            return Err(io::Error::other("simulated sync error"));
        }
        if let Some(left) = &mut self.faults.sync_fails_after {
            *left -= 1;
        }
        kept(&mut self.tree);
        Ok(())
    }

    pub(super) fn write(&mut self, inode: InodeId, bytes: &[u8], offset: u64) -> io::Result<()> {
        match &mut self.faults.write_fails_after {
            Some(0) => return Err(io::Error::other("simulated write error")),
            Some(left) => *left -= 1,
            None => {}
        }
        let end = offset as usize + bytes.len();
        if !self.inode(inode).is_writable(offset as usize..end) {
            return Err(Errno::IO.into());
        }
        self.reserve(inode, offset + bytes.len() as u64)?;
        self.inode(inode).write(bytes, offset as usize);
        Ok(())
    }

    pub(super) fn reserve(&mut self, inode: InodeId, end: u64) -> io::Result<()> {
        let more = end.saturating_sub(self.inode(inode).space());
        if let Some(capacity) = self.faults.capacity_bytes
            && more > 0
            && self.tree.space() + more > capacity
        {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let inode = self.inode(inode);
        inode.reserved = inode.reserved.max(end);
        Ok(())
    }

    pub(super) fn inode(&mut self, id: InodeId) -> &mut Inode {
        self.tree
            .files
            .get_mut(&id)
            .expect("inodes are never dropped")
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state.lock();
        let life = state.boots;
        state.check_alive(life)?;
        let open = Arc::strong_count(&state.open) - 1;
        if state.faults.open_files_max.is_some_and(|most| open >= most) {
            return Err(Errno::MFILE.into());
        }
        let inode = match (state.tree.file(path), mode) {
            (Ok(id), OpenMode::Truncate) => state.operate(|state| {
                state.inode(id).resize(0);
                Ok(id)
            })?,
            (Ok(id), _) => id,
            (Err(error), OpenMode::Create | OpenMode::Truncate)
                if error.kind() == io::ErrorKind::NotFound =>
            {
                state.check_inodes()?;
                state.operate(|state| state.tree.create_file(path))?
            }
            (Err(error), _) => return Err(error),
        };
        Ok(Arc::new(SimFile {
            disk: self.clone(),
            inode,
            boots: life,
            failed_syncs: state.inode(inode).failed_syncs,
            _open: Some(Arc::clone(&state.open)),
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        if state.tree.find(path).is_none() {
            state.check_inodes()?;
        }
        state.operate(|state| state.tree.create_dir_all(path))
    }

    /// The simulated machine has no other users.
    fn close_to_others(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        let names = state.tree.list(path)?.into_iter();
        Ok(names
            .map(|(name, is_dir)| DirEntry { name, is_dir })
            .collect())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.state
            .lock()
            .operate(|state| state.tree.rename(from, to))
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.state.lock().operate(|state| state.tree.link(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.state.lock().operate(|state| state.tree.remove(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.state
            .lock()
            .operate(|state| match state.tree.find(path) {
                None => Ok(()),
                Some(_) => state.tree.remove(path),
            })
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        let mut result = Ok(());
        state.sync(|_| {}, |tree| result = tree.sync_dir(path))?;
        result
    }

    fn sync_parent_entry(&self, path: &Path) -> io::Result<()> {
        self.sync_dir(path.parent().unwrap_or(Path::new("")))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        Ok(state.tree.find(path).is_some())
    }

    fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        let capacity = state.faults.capacity_bytes.unwrap_or(u64::MAX);
        Ok(capacity.saturating_sub(state.tree.space()))
    }

    fn free_inodes(&self, _path: &Path) -> io::Result<Option<u64>> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        Ok(state.free_inodes())
    }

    fn total_bytes(&self, _path: &Path) -> io::Result<u64> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        Ok(state.faults.capacity_bytes.unwrap_or(u64::MAX))
    }

    fn file_system_sync(&self, _path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>> {
        let state = self.state.lock();
        state.check_alive(state.boots)?;
        if !state.faults.file_system_sync {
            return Ok(None);
        }
        Ok(Some(Arc::new(SimFileSystemSync {
            disk: self.clone(),
            boots: state.boots,
        })))
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        let mut state = self.state.lock();
        state.check_alive(state.boots)?;
        if !state.locks.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(SimLock {
            disk: self.clone(),
            path: path.to_owned(),
            boots: state.boots,
        }))
    }
}

#[derive(Debug)]
struct SimLock {
    disk: SimDisk,
    path: PathBuf,
    boots: u64,
}

impl DirLock for SimLock {}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut state = self.disk.state.lock();
        if state.boots == self.boots {
            state.locks.remove(&self.path);
        }
    }
}

#[derive(Debug)]
struct SimFileSystemSync {
    disk: SimDisk,
    boots: u64,
}

impl FileSystemSync for SimFileSystemSync {
    fn sync(&self) -> io::Result<()> {
        let mut state = self.disk.state.lock();
        state.check_alive(self.boots)?;
        let lose_all = |tree: &mut Tree| tree.files.values_mut().for_each(|i| i.forget_dirty());
        if state.faults.foreign_writes_fail {
            return Err(io::Error::other(
                "simulated loss of another process's writes",
            ));
        }
        state.sync(lose_all, Tree::sync_everything)
    }
}
