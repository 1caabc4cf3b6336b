//! `ottla recover copy`: gives the log directories of a stopped broker a new cluster ID.
//!
//! The broker then cannot connect to the original cluster. The first controller of the copies commits the new ID. The
//! first directory's identity is written last, so an interrupted change is recognized and can be repeated.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_platform::disk::{DirLock, Disk};
use ottla_storage::{DirectoryMeta, lock_log_directory};

use super::DirectoryState;

#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error("{} is not a log directory, because it has no meta.properties: check log.dirs", .0.display())]
    NotFormatted(PathBuf),
    #[error("{} is in use by a running broker: stop that broker, or name a copy of its directory", .0.display())]
    InUse(PathBuf),
    #[error(
        "the log directory already has the metadata of cluster {0}: to make it a separate cluster, choose another --cluster-id"
    )]
    SameId(String),
    #[error("{}: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
}

/// The log directories of a stopped broker. No broker can start on them while this exists. All calls block.
pub struct CopiedDirectory {
    disk: Arc<dyn Disk>,
    /// Each directory with its identity, the first one last.
    directories: Vec<(PathBuf, DirectoryMeta)>,
    state: DirectoryState,
    _locks: Vec<Box<dyn DirLock>>,
}

impl CopiedDirectory {
    /// Locks the directories, and changes nothing. A further directory may be missing.
    ///
    /// # Errors
    /// See [`CopyError`].
    pub fn open(disk: Arc<dyn Disk>, first: &Path, others: &[PathBuf]) -> Result<Self, CopyError> {
        let (mut directories, mut locks) = (Vec::new(), Vec::new());
        for path in others.iter().map(PathBuf::as_path).chain([first]) {
            let Some(meta) = DirectoryMeta::read(&*disk, path).map_err(failed(path))? else {
                if path == first {
                    return Err(CopyError::NotFormatted(path.to_owned()));
                }
                continue;
            };
            match lock_log_directory(&*disk, path) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    return Err(CopyError::InUse(path.to_owned()));
                }
                lock => locks.push(lock.map_err(failed(path))?),
            }
            directories.push((path.to_owned(), meta));
        }
        let (_, meta) = directories.last().expect("the first directory was found");
        let state =
            DirectoryState::read(&*disk, first, meta.directory_id).map_err(failed(first))?;
        Ok(CopiedDirectory {
            disk,
            directories,
            state,
            _locks: locks,
        })
    }

    /// The identity of the first directory.
    pub fn meta(&self) -> &DirectoryMeta {
        &self.directories.last().expect("there is a first one").1
    }

    /// The ID of the cluster whose metadata the directories have.
    pub fn original_cluster_id(&self) -> &str {
        let copied_from = self.state.copied_from.as_deref();
        copied_from.unwrap_or(&self.meta().cluster_id)
    }

    /// Whether the directories have been given a new ID, and no broker has registered with it yet.
    pub fn is_copy(&self) -> bool {
        self.original_cluster_id() != self.meta().cluster_id
    }

    /// Checks that the copy can have this cluster ID.
    ///
    /// # Errors
    /// It is the ID of the original.
    pub fn check_id(&self, cluster_id: &str) -> Result<(), CopyError> {
        if cluster_id == self.original_cluster_id() {
            return Err(CopyError::SameId(cluster_id.to_owned()));
        }
        Ok(())
    }

    /// Gives the directories their new cluster ID, durably.
    ///
    /// # Errors
    /// See [`CopyError`].
    pub fn separate(&self, cluster_id: &str) -> Result<(), CopyError> {
        self.check_id(cluster_id)?;
        let mut state = self.state.clone();
        state.copied_from = Some(self.original_cluster_id().to_owned());
        (state.founded_ms, state.retirement) = (None, None);
        let (first, _) = self.directories.last().expect("there is a first one");
        state.write(&*self.disk, first).map_err(failed(first))?;
        for (path, meta) in &self.directories {
            let renamed = DirectoryMeta {
                cluster_id: cluster_id.to_owned(),
                ..meta.clone()
            };
            renamed.write(&*self.disk, path).map_err(failed(path))?;
        }
        Ok(())
    }
}

fn failed(path: &Path) -> impl Fn(io::Error) -> CopyError {
    move |source| CopyError::Disk {
        path: path.to_owned(),
        source,
    }
}
