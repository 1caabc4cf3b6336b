//! The interface to a disk, and what each call guarantees in case of a power failure.
//!
//! | call | after it returns, a power failure … |
//! |---|---|
//! | `write_*` | may undo it, sector by sector, in any subset |
//! | `sync_data` | keeps what was written to this file before it, and its length |
//! | create, `link`, `rename`, `remove_*` | may undo it; per directory they survive in order |
//! | `sync_dir` | keeps the names in this directory |
//! | `WholeSync::sync` | keeps everything written on that file system before it |
//!
//! An error of a sync call means that data may be lost for good: the kernel marks the pages clean, so a
//! second sync that succeeds proves nothing. Callers stop using the directory. So such an error is never
//! reported as [exhaustion](is_resource_exhausted), whatever the kernel called it.
//!
//! Linux reports a lost write only once for each open file. So the syncs of one handle run one at a time, and all of them
//! fail after the first failure. To overlap the syncs of a file, open it several times before it is written.

use std::fmt::Debug;
use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use rustix::io::Errno;

/// Unit in which the rest is read if a read fails: disks and caches return or lose that much together.
const BLOCK: usize = 4096;

/// Whether a call failed for lack of a resource that may be available again later: space, quota, memory or
/// file descriptors. The disk is fine then.
pub fn is_resource_exhausted(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::OutOfMemory
    ) || is_out_of_descriptors(error)
}

/// Whether a call failed because this process, or the system, has reached its limit of open files.
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    let descriptors = [Errno::MFILE, Errno::NFILE].map(Errno::raw_os_error);
    error
        .raw_os_error()
        .is_some_and(|code| descriptors.contains(&code))
}

/// Whether a call failed because the disk cannot read the data. Other data may be fine, and the lost data
/// may be available on other replicas.
pub fn is_unreadable(error: &io::Error) -> bool {
    error.raw_os_error() == Some(Errno::IO.raw_os_error())
}

/// Reads what can be read of these bytes, and replaces the rest by zeros. Returns the number of unreadable
/// bytes.
///
/// # Errors
/// The call fails for another reason, or the file is shorter.
pub fn read_zeroing_unreadable(
    file: &dyn DiskFile,
    bytes: &mut [u8],
    position: u64,
) -> io::Result<u64> {
    match file.read_exact_at(bytes, position) {
        Err(error) if is_unreadable(&error) => {}
        read => return read.map(|()| 0),
    }
    let mut lost_bytes = 0;
    for (block, at) in bytes.chunks_mut(BLOCK).zip((position..).step_by(BLOCK)) {
        match file.read_exact_at(block, at) {
            Err(error) if is_unreadable(&error) => {
                block.fill(0);
                lost_bytes += block.len() as u64;
            }
            read => read?,
        }
    }
    Ok(lost_bytes)
}

/// How [`Disk::open`] treats existing and missing files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// For reading; must exist.
    Read,
    /// For reading and writing; must exist.
    Write,
    /// For `write_all_at` of whole blocks of 4 KiB, which bypass the page cache where that is possible; must exist.
    Direct,
    /// For reading and writing; created if missing.
    Create,
    /// For reading and writing; created, or emptied.
    Truncate,
}

/// An entry of a directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirEntry {
    pub name: String,
    pub is_dir: bool,
}

/// An exclusive lock on a directory; released when dropped.
pub trait DirLock: Send + Sync + Debug {}

/// A file system. All calls block.
pub trait Disk: Send + Sync + Debug {
    /// Opens a file. The handle works until it is dropped, also after a rename or removal.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Creates a directory and its parents; not an error if it exists.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Takes all permissions for a file or directory from the users who are neither its owner nor in its group. That also
    /// closes all that is below a directory. A symbolic link stays as it is, and so does a directory that is meant for
    /// all users, such as `/tmp`.
    fn close_to_others(&self, path: &Path) -> io::Result<()>;

    /// The entries of a directory, sorted.
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>>;

    /// Renames within one file system; replaces a file at `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Gives a file a second name in the same file system (a hard link).
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles and mappings of it stay readable.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory with its contents; not an error if it does not exist.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;

    /// Makes the entries of a directory durable. If no file descriptor is available to open the directory,
    /// it waits for one.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Makes the entry of a directory in its parent durable, even if the parent may not be read.
    fn sync_parent_entry(&self, path: &Path) -> io::Result<()>;

    /// Whether a file or directory exists at this path.
    fn exists(&self, path: &Path) -> io::Result<bool>;

    /// Bytes that an unprivileged process may still allocate on the file system of `path`; [`u64::MAX`] if
    /// it does not report its size (a ramfs, a tmpfs of size 0), until a write fails.
    fn free_bytes(&self, path: &Path) -> io::Result<u64>;

    /// How many more files the file system of `path` can hold; `None` if it has no such limit.
    fn free_inodes(&self, path: &Path) -> io::Result<Option<u64>>;

    /// Total size of the file system of `path` in bytes; [`u64::MAX`] if it does not report it.
    fn total_bytes(&self, path: &Path) -> io::Result<u64>;

    /// A handle that syncs the whole file system of `path`, or `None` where that call cannot be trusted to
    /// report lost writes. Create it before the first write and keep it: only then does it report every
    /// failure since.
    fn file_system_sync(&self, path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>>;

    /// Takes the lock file at `path` for this process.
    ///
    /// # Errors
    /// `WouldBlock` if another process (or handle) holds it.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>>;

    /// A text that changes when the machine reboots, which empties the page cache; `None` if it is not known.
    fn boot_id(&self) -> Option<String> {
        None
    }
}

/// Syncs a whole file system at once: cheaper than many files one by one.
pub trait FileSystemSync: Send + Sync + Debug {
    /// Makes every write so far durable.
    fn sync(&self) -> io::Result<()>;
}

/// An open file. All calls block; offsets are from the start of the file.
pub trait DiskFile: Send + Sync + Debug {
    /// Reads up to `buffer.len()` bytes; 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Fills `buffer`.
    ///
    /// # Errors
    /// `UnexpectedEof` if the file is shorter.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buffer.len() {
            match self.read_at(&mut buffer[done..], offset + done as u64)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => done += read,
            }
        }
        Ok(())
    }

    /// Writes all of `bytes`.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes all of `slices`, one after the other, in as few system calls as possible. The slices
    /// themselves are modified.
    fn write_vectored_at(&self, slices: &mut [IoSlice<'_>], offset: u64) -> io::Result<()>;

    /// Reserves space for `len` bytes from `offset` without changing the file's length. Does nothing if the
    /// file system does not support it.
    ///
    /// # Errors
    /// `StorageFull` if there is not enough space.
    fn allocate(&self, offset: u64, len: u64) -> io::Result<()>;

    /// Truncates or extends (with zeros) the file, and frees space reserved beyond `len`. A mapping must
    /// not be read beyond it afterwards.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Makes the file's data and length durable (not its name: see `sync_dir`).
    fn sync_data(&self) -> io::Result<()>;

    fn len(&self) -> io::Result<u64>;

    /// Whether the file has several names.
    fn is_linked(&self) -> io::Result<bool>;

    fn is_empty(&self) -> io::Result<bool> {
        self.len().map(|len| len == 0)
    }

    /// The descriptor from which the kernel can send the file while it is open; a simulated file has none.
    fn descriptor(&self) -> Option<Weak<dyn AsFd + Send + Sync>>;

    /// Whether these bytes are in the page cache. Does not block, and does not load them.
    fn is_cached(&self, offset: u64, len: usize) -> bool;

    /// Starts to load these bytes into the page cache, without readahead. Only a hint.
    fn load(&self, offset: u64, len: usize);

    /// Hints that the page cache need not keep these bytes.
    fn evict(&self, offset: u64, len: usize);

    /// Hints that these bytes should be written to the disk now. Does not wait for that, and makes nothing durable.
    fn start_writeback(&self, offset: u64, len: u64);

    /// Maps the first `len` bytes for reading; `len` may be beyond the end of the file, and bytes appended
    /// later become visible. The mapping stays valid after the file is closed or removed.
    fn map(&self, len: u64) -> io::Result<Arc<dyn Mapping>>;
}

/// A mapped file. The caller guarantees that it only requests bytes that have been written, and that these
/// bytes are neither overwritten nor truncated while the mapping or a slice exists.
pub trait Mapping: Send + Sync + Debug {
    /// A view of `len` bytes from `offset`; not copied on a real disk (a simulated one copies).
    ///
    /// # Errors
    /// `UnexpectedEof` if the range is outside the mapping.
    fn slice(&self, offset: u64, len: usize) -> io::Result<Bytes>;

    /// Whether views are not copied, so that a caller may request more than it reads.
    fn is_zero_copy(&self) -> bool;

    /// Loads these bytes into memory and waits for them, in one request instead of separate page faults
    /// with the kernel's own readahead.
    ///
    /// # Errors
    /// [`is_unreadable`]: accessing the bytes would end the process. Where [`Mapping::slice`] copies, that
    /// call fails instead, and this one does nothing.
    fn prefetch(&self, _offset: u64, _len: usize) -> io::Result<()> {
        Ok(())
    }
}
