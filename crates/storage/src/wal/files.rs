//! The two files of the WAL in a log directory: creating, reusing, reading and removing them.
//!
//! The files count only while `meta.properties` says that the directory has a WAL. That is recorded after they are
//! complete, and is withdrawn before they are removed.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::disk::{Disk, DiskFile, OpenMode};
use ottla_platform::seed::secret_bytes;

use super::format::{FileContent, FileHeader, HEADER_POSITIONS, PAGE, WalContent};
use super::overlap::WAL_ROUNDS_MAX;
use super::window::FileWindow;
use crate::dir::DirShared;

const FILES: [&str; 2] = ["wal.0", "wal.1"];
/// Zeros are synced in steps of this size, so that other syncs do not wait long.
const FILL_STEP_BYTES: u64 = 1 << 20;

/// One file, opened once for each thread that syncs it.
#[derive(Clone)]
pub(super) struct WalHandles {
    /// For the checkpoint thread, which writes only while the file takes no rounds.
    pub(super) own: Arc<dyn DiskFile>,
    pub(super) for_rounds: Vec<Arc<dyn DiskFile>>,
}

impl WalHandles {
    fn create(disk: &dyn Disk, path: &Path) -> io::Result<WalHandles> {
        let own = disk.open(path, OpenMode::Truncate)?;
        let for_rounds = (0..WAL_ROUNDS_MAX).map(|_| disk.open(path, OpenMode::Direct));
        Ok(WalHandles {
            own,
            for_rounds: for_rounds.collect::<io::Result<_>>()?,
        })
    }
}

/// Files that are being filled with zeros, after which a write changes none of their metadata.
pub(super) struct NewFiles {
    files: [WalHandles; 2],
    file_bytes: u64,
    filled_bytes: u64,
}

impl NewFiles {
    pub(super) fn create(dir: &DirShared, file_bytes: u64) -> io::Result<NewFiles> {
        let open = |name| WalHandles::create(&*dir.disk, &dir.path.join(name));
        let files = [open(FILES[0])?, open(FILES[1])?];
        files
            .iter()
            .try_for_each(|it| it.own.allocate(0, file_bytes))?;
        Ok(NewFiles {
            files,
            file_bytes,
            filled_bytes: 0,
        })
    }

    /// Writes some more zeros. Returns whether the files are full.
    pub(super) fn fill(&mut self) -> io::Result<bool> {
        let mut end = self.filled_bytes;
        for file in &self.files {
            end = write_some_zeros(&*file.own, self.filled_bytes..self.file_bytes)?;
        }
        self.filled_bytes = end;
        Ok(end == self.file_bytes)
    }

    /// Makes the full files the directory's WAL, durably.
    pub(super) fn finish(self, dir: &DirShared) -> io::Result<[(WalHandles, FileHeader); 2]> {
        let [first, second] = self.files;
        let first_header = begin_generation(&*first.own, 1, self.file_bytes)?;
        let second_header = begin_generation(&*second.own, 2, self.file_bytes)?;
        dir.disk.sync_dir(&dir.path)?;
        dir.record_wal(true)?;
        Ok([(first, first_header), (second, second_header)])
    }
}

/// Overwrites the first pages of a range with zeros, durably. Returns where it has stopped.
pub(super) fn write_some_zeros(file: &dyn DiskFile, range: Range<u64>) -> io::Result<u64> {
    let end = range.end.min(range.start + FILL_STEP_BYTES);
    // After larger writes the kernel would cache groups of pages, and a round would make a whole group dirty.
    for position in (range.start..end).step_by(PAGE as usize) {
        file.write_all_at(&[0; PAGE as usize], position)?;
    }
    file.sync_data()?;
    Ok(end)
}

/// Gives a file a new header, which makes all its rounds invalid. Durable on return.
pub(super) fn begin_generation(
    file: &dyn DiskFile,
    generation: u64,
    file_bytes: u64,
) -> io::Result<FileHeader> {
    let header = FileHeader {
        generation,
        salt: u64::from_be_bytes(secret_bytes()),
        file_bytes,
    };
    let page = header.encode();
    // One after the other, so that a power cut leaves a valid one.
    for position in HEADER_POSITIONS {
        file.write_all_at(&page, position)?;
        file.sync_data()?;
    }
    Ok(header)
}

/// Reads the WAL of a directory that has one. A missing file counts as damaged.
pub(super) fn read(disk: &dyn Disk, directory: &Path) -> io::Result<WalContent> {
    let read_file = |name: &str| match disk.open(&directory.join(name), OpenMode::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(FileContent::damaged()),
        file => FileContent::read(&mut FileWindow::new(file?)?),
    };
    Ok(WalContent::of([read_file(FILES[0])?, read_file(FILES[1])?]))
}

/// Whether a file of a WAL may be there, whatever `meta.properties` says.
pub(crate) fn may_exist(disk: &dyn Disk, directory: &Path) -> bool {
    let is_absent = |name| matches!(disk.exists(&directory.join(name)), Ok(false));
    !FILES.into_iter().all(is_absent)
}

/// Removes the WAL, or what exists of it. All its frames must be durable in their segments.
pub(super) fn remove(dir: &DirShared) -> io::Result<()> {
    dir.record_wal(false)?;
    for name in FILES {
        let path = dir.path.join(name);
        if dir.disk.exists(&path)? {
            dir.disk.remove_file(&path)?;
        }
    }
    Ok(())
}
