//! An open simulated file, and its mapping.

use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use rustix::io::Errno;

use super::SimDisk;
use super::disk::SimDiskState;
use super::inode::Inode;
use super::tree::InodeId;
use crate::disk::{DiskFile, Mapping};

#[derive(Debug, Clone)]
pub(super) struct SimFile {
    pub(super) disk: SimDisk,
    pub(super) inode: InodeId,
    /// `State::life` when the file was opened.
    pub(super) boots: u64,
    /// `Inode::failed_syncs` when the file was opened.
    pub(super) failed_syncs: u64,
    /// Counts as an open file while it exists; `None` for a mapping, which does not count.
    pub(super) _open: Option<Arc<()>>,
}

impl SimFile {
    fn change<T>(
        &self,
        operation: impl FnOnce(&mut SimDiskState) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut state = self.disk.state.lock();
        state.check_alive(self.boots)?;
        state.operate(operation)
    }

    fn read<T>(&self, look: impl FnOnce(&Inode) -> T) -> io::Result<T> {
        let state = self.disk.state.lock();
        state.check_alive(self.boots)?;
        Ok(look(&state.tree.files[&self.inode]))
    }
}

impl DiskFile for SimFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.read(|inode| {
            let bytes = &inode.bytes;
            let start = usize::try_from(offset).map_or(bytes.len(), |o| o.min(bytes.len()));
            let read = buffer.len().min(bytes.len() - start);
            if !inode.is_readable(start..start + read) {
                return Err(Errno::IO.into());
            }
            buffer[..read].copy_from_slice(&bytes[start..start + read]);
            Ok(read)
        })?
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.change(|state| state.write(self.inode, bytes, offset))
    }

    fn write_vectored_at(&self, slices: &mut [IoSlice<'_>], offset: u64) -> io::Result<()> {
        let bytes = slices.iter().flat_map(|slice| slice.iter().copied());
        self.write_all_at(&bytes.collect::<Vec<u8>>(), offset)
    }

    fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        self.change(|state| state.reserve(self.inode, offset + len))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(|state| {
            let inode = state.inode(self.inode);
            inode.resize(len as usize);
            inode.reserved = len;
            Ok(())
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.state.lock();
        state.check_alive(self.boots)?;
        let id = self.inode;
        if state.inode(id).failed_syncs > self.failed_syncs {
            return Err(io::Error::other("simulated error of an earlier sync"));
        }
        let known = "inodes are never dropped";
        state.sync(
            |tree| tree.files.get_mut(&id).expect(known).forget_dirty(),
            |tree| tree.files.get_mut(&id).expect(known).sync(),
        )
    }

    fn is_linked(&self) -> io::Result<bool> {
        Ok(self.disk.state.lock().tree.is_linked(self.inode))
    }

    fn len(&self) -> io::Result<u64> {
        self.read(|inode| inode.bytes.len() as u64)
    }

    fn descriptor(&self) -> Option<Weak<dyn AsFd + Send + Sync>> {
        None
    }

    fn is_cached(&self, offset: u64, len: usize) -> bool {
        let range = offset as usize..offset as usize + len;
        self.read(|inode| inode.is_readable(range)).unwrap_or(false)
    }

    fn load(&self, _offset: u64, _len: usize) {}

    fn evict(&self, _offset: u64, _len: usize) {}

    fn start_writeback(&self, _offset: u64, _len: u64) {}

    fn map(&self, len: u64) -> io::Result<Arc<dyn Mapping>> {
        self.read(|_| ())?;
        Ok(Arc::new(SimMapping {
            file: SimFile {
                _open: None,
                ..self.clone()
            },
            len,
        }))
    }
}

/// Copies from the file at each call, so that appended bytes are visible as in a real mapping.
#[derive(Debug)]
struct SimMapping {
    file: SimFile,
    len: u64,
}

impl Mapping for SimMapping {
    fn slice(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let outside = || io::Error::from(io::ErrorKind::UnexpectedEof);
        let end = offset.checked_add(len as u64).ok_or_else(outside)?;
        if end > self.len {
            return Err(outside());
        }
        self.file.read(|inode| {
            let range = offset as usize..end as usize;
            if !inode.is_readable(range.clone()) {
                return Err(Errno::IO.into());
            }
            let part = inode.bytes.get(range);
            let part = part.expect("a view beyond the file's end would be SIGBUS");
            Ok(Bytes::copy_from_slice(part))
        })?
    }

    fn is_zero_copy(&self) -> bool {
        false
    }
}
