//! Future logs: the copies of logs that are being moved to this directory.
//!
//! When the log is closed and all of its copy is durable, the copy is marked as complete; then the original is deleted,
//! and the copy takes its name. So after a crash the original counts if it exists, and otherwise the complete copy.

use std::io;
use std::path::PathBuf;

use super::folders::{FUTURE_DIRECTORY, partition_of_future};
use super::shared::DirShared;
use super::strays::identity_in;
use super::trash::remove_directory;
use super::{LogDir, PartitionDirectory};
use crate::{LogIndex, PartitionIdentity, small_file};

/// The file that marks a copy as complete. It has the name that the directory is to get.
const COMPLETE_FILE: &str = "complete";

/// The future logs of a directory.
pub(super) fn list(dir: &DirShared) -> io::Result<Vec<PartitionDirectory>> {
    let mut futures = Vec::new();
    for entry in dir.disk.read_dir(&dir.path)? {
        if let Some(partition) = partition_of_future(&entry.name).filter(|_| entry.is_dir) {
            let identity = identity_in(&*dir.disk, &dir.path.join(&entry.name), partition)?;
            futures.push(PartitionDirectory {
                name: entry.name,
                identity,
            });
        }
    }
    Ok(futures)
}

/// The directory of a future log.
pub(crate) struct FutureDirectory {
    pub(crate) dir: LogDir,
    pub(super) directory: PartitionDirectory,
}

impl FutureDirectory {
    /// Creates it empty, durably, for the log that has this name.
    pub(crate) fn create(
        dir: LogDir,
        name: &str,
        identity: PartitionIdentity,
    ) -> io::Result<FutureDirectory> {
        // A replay must not write the records of an earlier log with this identity to the new one.
        dir.shared.release_from_wal(identity, LogIndex::MAX)?;
        let topic = name.rsplit_once('-').map_or(name, |(topic, _)| topic);
        let directory = PartitionDirectory {
            name: identity.name_with_group(topic, FUTURE_DIRECTORY),
            identity: Some(identity),
        };
        let future = FutureDirectory { dir, directory };
        future.discard()?;
        let disk = &future.dir.shared.disk;
        disk.create_dir_all(&future.path())?;
        disk.sync_dir(future.dir.path())?;
        Ok(future)
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.dir.path().join(&self.directory.name)
    }

    pub(crate) fn mark_complete(&self, name: &str) -> io::Result<()> {
        let (disk, path) = (&*self.dir.shared.disk, self.path());
        small_file::replace(disk, &path.join(COMPLETE_FILE), name.as_bytes())?;
        disk.sync_dir(&path)
    }

    /// The log's name, if the copy is complete.
    pub(super) fn complete_name(&self) -> io::Result<Option<String>> {
        let name = small_file::read(&*self.dir.shared.disk, &self.path().join(COMPLETE_FILE))?;
        Ok(name.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// Makes the complete copy a log of the directory, durably.
    pub(crate) fn promote(&self, name: &str) -> io::Result<()> {
        let (disk, directory) = (&self.dir.shared.disk, self.dir.path().join(name));
        disk.rename(&self.path(), &directory)?;
        disk.sync_dir(self.dir.path())?;
        disk.remove_file(&directory.join(COMPLETE_FILE))
    }

    /// Removes the copy and its state in the journal, durably.
    pub(crate) fn discard(&self) -> io::Result<()> {
        let (dir, path) = (&self.dir.shared, self.path());
        if !dir.disk.exists(&path)? {
            return Ok(());
        }
        // first, because what remains of an interrupted removal is not complete
        if self.complete_name()?.is_some() {
            dir.disk.remove_file(&path.join(COMPLETE_FILE))?;
            dir.disk.sync_dir(&path)?;
        }
        let logs = self.dir.partition_directories()?;
        let is_elsewhere =
            |identity: &PartitionIdentity| logs.iter().all(|it| it.identity != Some(*identity));
        if let Some(identity) = self.directory.identity.filter(is_elsewhere) {
            dir.journal.lock().remove(identity);
            dir.sync_journal_if_room()?;
        }
        remove_directory(&*dir.disk, &path)?;
        dir.disk.sync_dir(&dir.path)
    }

    /// Whether a file of a log's directory is the mark, which a crash may have left there.
    pub(crate) fn is_mark(name: &str) -> bool {
        name == COMPLETE_FILE
    }
}
