//! The real disk: std and, where std lacks a call, rustix.

use std::fs::{self, File};
use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rustix::fs::FlockOperation;
use rustix::io::retry_on_intr;

use super::mapped::MappedFile;
use super::{
    DirEntry, DirLock, Disk, DiskFile, FileSystemSync, Mapping, OpenMode, direct,
    is_out_of_descriptors, is_resource_exhausted, page_cache,
};

/// The operating system's file systems.
#[derive(Debug, Default, Clone, Copy)]
pub struct RealDisk;

/// The disk of a broker.
#[cfg(not(feature = "faults"))]
pub fn system() -> Arc<dyn Disk> {
    Arc::new(RealDisk)
}

/// The disk of a broker, with fault injection.
#[cfg(feature = "faults")]
pub fn system() -> Arc<dyn Disk> {
    let faults = crate::faults::Faults::of_process();
    Arc::new(super::faulty::FaultyDisk { faults })
}

static HAS_FAILED_WRITE: AtomicBool = AtomicBool::new(false);

/// Whether a write or a sync of this process has failed, other than for lack of space. The page cache may then
/// hold data that is not on the disk, which another process would take for written.
pub fn has_failed_write() -> bool {
    HAS_FAILED_WRITE.load(Ordering::Relaxed)
}

fn note_write_error(error: io::Error) -> io::Error {
    if !is_resource_exhausted(&error) {
        HAS_FAILED_WRITE.store(true, Ordering::Relaxed);
    }
    error
}

/// Slices per system call that every Unix accepts.
const SLICES_PER_CALL: usize = 1024;
/// How often to retry while no file descriptor is available.
const DESCRIPTOR_REST: Duration = Duration::from_millis(10);

impl Disk for RealDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = File::options();
        options.read(true).write(mode != OpenMode::Read);
        options.create(matches!(mode, OpenMode::Create | OpenMode::Truncate));
        options.truncate(mode == OpenMode::Truncate);
        let opened = options.open(path);
        let file = opened.map_err(|it| with_path(path, it))?;
        Ok(Arc::new(RealFile {
            is_direct: mode == OpenMode::Direct && direct::enable(&file),
            file: Arc::new(file),
            has_lost_writes: Mutex::new(false),
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        // The logs hold records, the users' keys and the cluster's secret.
        let mut builder = fs::DirBuilder::new();
        let created = builder.recursive(true).mode(0o750).create(path);
        created.map_err(|error| with_path(path, error))
    }

    fn close_to_others(&self, path: &Path) -> io::Result<()> {
        const OTHERS: u32 = 0o007;
        const STICKY: u32 = 0o1000;
        let metadata = fs::symlink_metadata(path)?;
        let mode = metadata.permissions().mode();
        if mode & OTHERS == 0 || mode & STICKY != 0 || metadata.is_symlink() {
            return Ok(());
        }
        fs::set_permissions(path, fs::Permissions::from_mode(mode & !OTHERS))
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path).map_err(|error| with_path(path, error))? {
            let entry = entry?;
            entries.push(DirEntry {
                name: entry.file_name().to_string_lossy().into_owned(),
                is_dir: entry.file_type()?.is_dir(),
            });
        }
        entries.sort();
        Ok(entries)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        match fs::remove_dir_all(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let directory = open_to_sync(path)?;
        directory
            .sync_all()
            .map_err(|error| data_loss_error(&error))
    }

    fn sync_parent_entry(&self, path: &Path) -> io::Result<()> {
        let above = match path.parent() {
            Some(above) if above != Path::new("") => above,
            _ => Path::new("."),
        };
        match self.sync_dir(above) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let directory = open_to_sync(path)?;
                sync_file_system(&directory)
            }
            result => result,
        }
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let stat = retry_on_intr(|| rustix::fs::statvfs(path))?;
        Ok(match stat.f_blocks {
            0 => u64::MAX,
            _ => stat.f_bavail.saturating_mul(stat.f_frsize),
        })
    }

    fn free_inodes(&self, path: &Path) -> io::Result<Option<u64>> {
        let stat = retry_on_intr(|| rustix::fs::statvfs(path))?;
        Ok((stat.f_files > 0).then_some(stat.f_favail))
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        let stat = retry_on_intr(|| rustix::fs::statvfs(path))?;
        Ok(match stat.f_blocks {
            0 => u64::MAX,
            blocks => blocks.saturating_mul(stat.f_frsize),
        })
    }

    fn file_system_sync(&self, path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>> {
        file_system_sync_of(path)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn DirLock>> {
        let mut options = File::options();
        let file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)
            .map_err(|error| with_path(path, error))?;
        retry_on_intr(|| rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive))?;
        Ok(Box::new(FileLock { _file: file }))
    }

    fn boot_id(&self) -> Option<String> {
        let id = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
        Some(id.trim().to_owned())
    }
}

/// Adds the path, and for missing permissions the user and the directory, since the operating system
/// reports neither. Other errors are distinguished by their codes and stay as they are.
fn with_path(path: &Path, error: io::Error) -> io::Error {
    let text = match error.kind() {
        io::ErrorKind::PermissionDenied => {
            let user = rustix::process::geteuid().as_raw();
            let seen = path.ancestors().find(|it| it.try_exists().unwrap_or(false));
            match seen {
                Some(seen) if seen != path && seen != Path::new("") => {
                    format!(
                        "permission denied: user {user} cannot access or write to {}",
                        seen.display()
                    )
                }
                _ => format!("permission denied: user {user} cannot read or write this path"),
            }
        }
        io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::NotADirectory => error.to_string(),
        _ => return error,
    };
    io::Error::new(error.kind(), format!("{}: {text}", path.display()))
}

/// Opens a directory to sync it. Written data must not be given up because all file descriptors are in use:
/// it waits until one is available.
fn open_to_sync(path: &Path) -> io::Result<File> {
    let mut is_logged = false;
    loop {
        match File::open(path) {
            Err(error) if is_out_of_descriptors(&error) => {
                if !std::mem::replace(&mut is_logged, true) {
                    let directory = path.display();
                    tracing::warn!(
                        %directory, %error,
                        "Waiting for a file descriptor, which delays syncing writes to disk; raise the \
                         limit on open files (ulimit -n)"
                    );
                }
                std::thread::sleep(DESCRIPTOR_REST);
            }
            opened => return opened,
        }
    }
}

/// The error of a sync. It must not look like exhaustion of a resource: the written data is lost.
fn data_loss_error(error: &io::Error) -> io::Error {
    note_write_error(io::Error::other(format!(
        "syncing to disk failed, so written data may be lost: {error}"
    )))
}

fn earlier_loss_error() -> io::Error {
    io::Error::other("an earlier sync has failed, so written data may be lost")
}

/// Held as long as the descriptor is open.
#[derive(Debug)]
struct FileLock {
    _file: File,
}

impl DirLock for FileLock {}

#[derive(Debug)]
struct RealFile {
    file: Arc<File>,
    is_direct: bool,
    /// Locked during a sync.
    has_lost_writes: Mutex<bool>,
}

impl DiskFile for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        loop {
            match self.file.read_at(buffer, offset) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                result => return result,
            }
        }
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let written = if self.is_direct {
            direct::write_all_at(&self.file, bytes, offset)
        } else {
            self.file.write_all_at(bytes, offset)
        };
        written.map_err(note_write_error)
    }

    fn write_vectored_at(&self, slices: &mut [IoSlice<'_>], mut offset: u64) -> io::Result<()> {
        let mut left = slices;
        while !left.is_empty() {
            let now = left.len().min(SLICES_PER_CALL);
            match rustix::io::pwritev(&self.file, &left[..now], offset) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    offset += written as u64;
                    IoSlice::advance_slices(&mut left, written);
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(note_write_error(error.into())),
            }
        }
        Ok(())
    }

    fn allocate(&self, offset: u64, len: u64) -> io::Result<()> {
        allocate(&self.file, offset, len).map_err(note_write_error)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut has_lost_writes = self.has_lost_writes.lock();
        if *has_lost_writes {
            return Err(earlier_loss_error());
        }
        self.file.sync_data().map_err(|error| {
            *has_lost_writes = true;
            data_loss_error(&error)
        })
    }

    fn is_linked(&self) -> io::Result<bool> {
        Ok(std::os::unix::fs::MetadataExt::nlink(&self.file.metadata()?) > 1)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn descriptor(&self) -> Option<Weak<dyn AsFd + Send + Sync>> {
        Some(Arc::<File>::downgrade(&self.file))
    }

    fn is_cached(&self, offset: u64, len: usize) -> bool {
        page_cache::holds(&self.file, offset, len)
    }

    fn load(&self, offset: u64, len: usize) {
        page_cache::load(&self.file, offset, len);
    }

    fn evict(&self, offset: u64, len: usize) {
        page_cache::evict(&self.file, offset, len);
    }

    fn start_writeback(&self, offset: u64, len: u64) {
        page_cache::start_writeback(&self.file, offset, len);
    }

    fn map(&self, len: u64) -> io::Result<Arc<dyn Mapping>> {
        Ok(Arc::new(MappedFile::new(&self.file, len)?))
    }
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, offset: u64, len: u64) -> io::Result<()> {
    use rustix::fs::FallocateFlags;
    use rustix::io::Errno;
    match retry_on_intr(|| rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, offset, len)) {
        // The file system does not support this call: writes allocate as they go.
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => Ok(()),
        result => Ok(result?),
    }
}

#[cfg(not(target_os = "linux"))]
fn allocate(_file: &File, _offset: u64, _len: u64) -> io::Result<()> {
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn file_system_sync_of(_path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>> {
    Ok(None)
}

#[cfg(target_os = "linux")]
fn sync_file_system(directory: &File) -> io::Result<()> {
    retry_on_intr(|| rustix::fs::syncfs(directory)).map_err(|error| data_loss_error(&error.into()))
}

#[cfg(not(target_os = "linux"))]
fn sync_file_system(_directory: &File) -> io::Result<()> {
    rustix::fs::sync();
    Ok(())
}

/// `syncfs` reports lost writes since Linux 5.8, and is known to do so on these file systems.
#[cfg(target_os = "linux")]
fn file_system_sync_of(path: &Path) -> io::Result<Option<Arc<dyn FileSystemSync>>> {
    const EXT: u64 = 0xef53;
    const XFS: u64 = 0x5846_5342;
    const BTRFS: u64 = 0x9123_683e;
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let directory = File::open(path)?;
    let kind = rustix::fs::fstatfs(&directory)?.f_type;
    let trusted = u64::try_from(kind).is_ok_and(|kind| matches!(kind, EXT | XFS | BTRFS));
    if !trusted || kernel_version(&release) < (5, 8) {
        return Ok(None);
    }
    let open = || File::open(path).map(Mutex::new);
    Ok(Some(Arc::new(RealFileSystemSync {
        descriptors: [Mutex::new(directory), open()?, open()?],
        has_lost_writes: AtomicBool::new(false),
    })))
}

/// Major and minor version of a release like `6.1.0-13-amd64`; (0, 0) if it cannot be parsed.
#[cfg(target_os = "linux")]
fn kernel_version(release: &str) -> (u32, u32) {
    let mut numbers = release
        .split(|c: char| !c.is_ascii_digit())
        .map(|part| part.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

#[cfg(target_os = "linux")]
#[derive(Debug)]
struct RealFileSystemSync {
    /// Each sync in progress has one for itself.
    descriptors: [Mutex<File>; 3],
    /// The caller that gets an error checks only its own files, so all later callers have to get one too.
    has_lost_writes: AtomicBool,
}

#[cfg(target_os = "linux")]
impl FileSystemSync for RealFileSystemSync {
    fn sync(&self) -> io::Result<()> {
        let free = self.descriptors.iter().find_map(Mutex::try_lock);
        let descriptor = free.unwrap_or_else(|| self.descriptors[0].lock());
        if self.has_lost_writes.load(Ordering::Relaxed) {
            return Err(earlier_loss_error());
        }
        sync_file_system(&descriptor)
            .inspect_err(|_| self.has_lost_writes.store(true, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    fn scratch() -> tempfile::TempDir {
        tempfile::tempdir().unwrap()
    }

    #[test]
    fn a_mapping_shows_what_is_appended_after_it_was_made() {
        let dir = scratch();
        let file = RealDisk
            .open(&dir.path().join("f"), OpenMode::Create)
            .unwrap();
        file.write_all_at(b"hello", 0).unwrap();
        let mapping = file.map(1 << 20).unwrap();
        let mut slices = [IoSlice::new(b", "), IoSlice::new(b"world")];
        file.write_vectored_at(&mut slices, 5).unwrap();
        let view = mapping.slice(0, 12).unwrap();
        drop((file, mapping));
        fs::remove_file(dir.path().join("f")).unwrap();
        assert_eq!(&view[..], b"hello, world");
    }

    #[test]
    fn a_direct_write_is_seen_through_the_page_cache() {
        let dir = scratch();
        let path = dir.path().join("f");
        fs::write(&path, [1; 3 * 4096]).unwrap();
        let file = RealDisk.open(&path, OpenMode::Direct).unwrap();
        file.write_all_at(&[2; 4096], 4096).unwrap();
        // The disk rejects this alignment, as one with larger blocks would reject the first.
        file.write_all_at(&[3], 0).unwrap();
        file.sync_data().unwrap();
        let bytes = fs::read(path).unwrap();
        assert_eq!(
            [0, 1, 4096, 8191, 8192].map(|at| bytes[at]),
            [3, 1, 2, 2, 1]
        );
    }

    #[test]
    fn a_view_outside_of_the_mapping_is_an_error() {
        let dir = scratch();
        let file = RealDisk
            .open(&dir.path().join("f"), OpenMode::Create)
            .unwrap();
        file.write_all_at(&[1; 100], 0).unwrap();
        let mapping = file.map(100).unwrap();
        assert_eq!(mapping.slice(100, 0).unwrap(), Bytes::new());
        for (offset, len) in [(99, 2), (101, 0), (u64::MAX, 1)] {
            let error = mapping.slice(offset, len).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }

    #[test]
    fn more_slices_than_one_call_accepts_are_written_in_order() {
        let dir = scratch();
        let file = RealDisk
            .open(&dir.path().join("f"), OpenMode::Create)
            .unwrap();
        let bytes: Vec<u8> = (0..3_000u32).map(|i| (i % 251) as u8).collect();
        let mut slices: Vec<IoSlice<'_>> = bytes.chunks(1).map(IoSlice::new).collect();
        file.write_vectored_at(&mut slices, 7).unwrap();
        let mut read = vec![0; bytes.len()];
        file.read_exact_at(&mut read, 7).unwrap();
        assert_eq!(read, bytes);
    }

    #[test]
    fn allocating_keeps_the_length_and_truncating_frees_the_space() {
        let dir = scratch();
        let path = dir.path().join("f");
        let file = RealDisk.open(&path, OpenMode::Create).unwrap();
        file.write_all_at(b"x", 0).unwrap();
        file.allocate(0, 1 << 20).unwrap();
        assert_eq!(file.len().unwrap(), 1);
        file.set_len(1).unwrap();
        let blocks = std::os::unix::fs::MetadataExt::blocks(&fs::metadata(&path).unwrap());
        assert!(blocks <= 64, "{blocks} blocks left");
    }

    #[test]
    fn exhaustion_is_distinguished_from_failure() {
        let of = |errno: rustix::io::Errno| super::super::is_resource_exhausted(&errno.into());
        use rustix::io::Errno;
        assert!(of(Errno::NOSPC) && of(Errno::DQUOT) && of(Errno::NOMEM));
        assert!(of(Errno::MFILE) && of(Errno::NFILE));
        assert!(!of(Errno::IO) && !of(Errno::NOENT));
        // A sync that fails for lack of space has lost the written data.
        assert!(!super::super::is_resource_exhausted(&data_loss_error(
            &Errno::NOSPC.into()
        )));
    }

    #[test]
    fn a_second_lock_would_block() {
        let dir = scratch();
        let path = dir.path().join("lock");
        let first = RealDisk.lock(&path).unwrap();
        let error = RealDisk.lock(&path).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
        drop(first);
        RealDisk.lock(&path).unwrap();
    }

    #[test]
    fn a_whole_file_system_can_be_synced_where_it_is_trusted() {
        let dir = scratch();
        if let Some(whole) = RealDisk.file_system_sync(dir.path()).unwrap() {
            whole.sync().unwrap();
        }
        let free_bytes = RealDisk.free_bytes(dir.path()).unwrap();
        assert!(0 < free_bytes && free_bytes <= RealDisk.total_bytes(dir.path()).unwrap());
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn kernel_versions_are_read_from_releases() {
        assert_eq!(kernel_version("6.1.0-13-amd64\n"), (6, 1));
        assert_eq!(kernel_version("5.10.16.3-microsoft"), (5, 10));
        assert_eq!(kernel_version(""), (0, 0));
    }
}
