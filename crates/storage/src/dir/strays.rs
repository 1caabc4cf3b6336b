//! Stray partition directories: logs that should not be on this broker, because a crash interrupted
//! their deletion or somebody copied them here. They are renamed to free their names, and never
//! removed.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use ottla_platform::disk::Disk;

use super::folders::{
    DELETED_DIRECTORY, DirectoryKind, STRAY_DIRECTORY, id_in_name, marked_directory_name,
};
use super::shared::DirShared;
use super::trash::remove_directory;
use super::{LogDir, futures};
use crate::log::partition_file;
use crate::{LogIndex, PartitionIdentity};

/// A partition directory and the identity stored in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionDirectory {
    pub name: String,
    /// The log in the directory; `None` if its identity is missing or corrupt.
    pub identity: Option<PartitionIdentity>,
}

impl LogDir {
    /// The partition directories, sorted by name, without deleted and stray ones. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn partition_directories(&self) -> io::Result<Vec<PartitionDirectory>> {
        partition_directories(&*self.shared.disk, &self.shared.path)
    }

    /// Renames the directory of a log that is not open to a stray one, so that its name is free, and
    /// removes the log from the journal. Returns the new name, or `None` if the directory does not
    /// exist. Durable on return. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn mark_stray(&self, directory: &PartitionDirectory) -> io::Result<Option<String>> {
        self.set_aside(directory, STRAY_DIRECTORY)
    }

    fn set_aside(
        &self,
        directory: &PartitionDirectory,
        suffix: &str,
    ) -> io::Result<Option<String>> {
        let shared = &self.shared;
        if let Some(identity) = directory.identity {
            shared.release_from_wal(identity, LogIndex::MAX)?;
        }
        let now = shared.clock.now_ms().unsigned_abs();
        let id = match &directory.identity {
            Some(identity) => identity.fingerprint(),
            None => u128::from(now),
        };
        let stray = marked_directory_name(&directory.name, id, suffix);
        let (from, to) = (shared.path.join(&directory.name), shared.path.join(&stray));
        if suffix == DELETED_DIRECTORY {
            // An earlier copy of the same replica may still wait for its removal.
            remove_directory(&*shared.disk, &to)?;
        }
        match shared.disk.rename(&from, &to) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            result => result?,
        }
        shared.disk.sync_dir(&shared.path)?;
        if let Some(identity) = directory.identity {
            shared.journal.lock().remove(identity);
            shared.sync_journal_if_room()?;
        }
        Ok(Some(stray))
    }

    /// Like [`LogDir::mark_stray`], and removes the directory. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn delete_stray(&self, directory: &PartitionDirectory) -> io::Result<()> {
        let stray = self
            .set_aside(directory, DELETED_DIRECTORY)?
            .map(|name| self.shared.path.join(name));
        stray.map_or(Ok(()), |path| self.shared.disk.remove_dir_all(&path))
    }
}

/// Removes logs from the journal whose directories were renamed to deleted or stray ones, because a
/// crash may have interrupted that. Otherwise a new log of the same identity would seem to lack
/// acknowledged frames.
pub(super) fn forget_removed(shared: &DirShared) -> io::Result<()> {
    let mut removed = BTreeSet::new();
    for entry in shared.disk.read_dir(&shared.path)? {
        let mut suffixes = [DELETED_DIRECTORY, STRAY_DIRECTORY].into_iter();
        removed.extend(suffixes.find_map(|suffix| id_in_name(&entry.name, suffix)));
    }
    // a log that is moving back here may have left such a directory
    for future in futures::list(shared)? {
        removed.remove(&future.identity.map_or(0, |it| it.fingerprint()));
    }
    let known = shared.journal.lock().identities();
    let mut removable: Vec<PartitionIdentity> = known
        .filter(|identity| removed.contains(&identity.fingerprint()))
        .collect();
    if removable.is_empty() {
        return Ok(());
    }
    let directories = partition_directories(&*shared.disk, &shared.path)?;
    // a directory without a readable identity may belong to any log, so that nothing is removed
    removable.retain(|identity| {
        let mut others = directories.iter();
        others.all(|directory| directory.identity.is_some_and(|it| it != *identity))
    });
    let mut journal = shared.journal.lock();
    removable
        .iter()
        .for_each(|identity| journal.remove(*identity));
    drop(journal);
    shared.sync_journal_if_room()
}

/// The partition directories of a log directory.
pub(crate) fn partition_directories(
    disk: &dyn Disk,
    directory: &Path,
) -> io::Result<Vec<PartitionDirectory>> {
    let mut directories = Vec::new();
    for entry in disk.read_dir(directory)? {
        if let Some(DirectoryKind::Partition(partition)) = DirectoryKind::from_entry(&entry) {
            let identity = identity_in(disk, &directory.join(&entry.name), partition)?;
            let name = entry.name;
            directories.push(PartitionDirectory { name, identity });
        }
    }
    Ok(directories)
}

pub(super) fn identity_in(
    disk: &dyn Disk,
    directory: &Path,
    partition: i32,
) -> io::Result<Option<PartitionIdentity>> {
    match partition_file::read(disk, directory, partition) {
        // it may belong to another program
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(None),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(None),
        result => result,
    }
}
