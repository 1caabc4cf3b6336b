//! What the first log directory knows about its place in the cluster. It is stored as JSON in the file `generation`, so
//! the names of the fields must not change.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use ottla_platform::disk::Disk;
use ottla_platform::work::blocking;
use ottla_protocol::generation::GenerationHistory;
use ottla_storage::{read_generation_file, write_generation_file};
use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DirectoryState {
    /// The directory that the rest is about.
    directory: Uuid,
    pub generations: GenerationHistory,
    /// The log directories of other brokers that an operator has declared lost. A broker saves them here before the
    /// metadata can have them.
    pub revoked: BTreeSet<Uuid>,
    /// The cluster ID that the directory had before `ottla recover copy`, until the broker has registered.
    pub copied_from: Option<String>,
    /// When this broker founded its cluster alone, in milliseconds since the epoch.
    pub founded_ms: Option<i64>,
    /// Why no broker may start on this directory.
    pub retirement: Option<Retirement>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retirement {
    /// An operator has declared the directory lost.
    Revoked,
    /// The broker has founded a cluster at the address of a member of this other cluster.
    FoundedByMistake { calling_cluster: String },
}

impl DirectoryState {
    /// The state of a directory without the file.
    pub fn new(directory: Uuid) -> DirectoryState {
        DirectoryState {
            directory,
            ..DirectoryState::default()
        }
    }

    /// Blocks.
    ///
    /// # Errors
    /// The disk fails, or the file is corrupt.
    pub fn read(disk: &dyn Disk, path: &Path, directory: Uuid) -> io::Result<DirectoryState> {
        let body = read_generation_file(disk, path)?;
        let found = body.map(|body| serde_json::from_slice::<DirectoryState>(&body));
        // The file may have stayed behind when the directory was emptied.
        let found = found.transpose()?.filter(|it| it.directory == directory);
        Ok(found.unwrap_or_else(|| DirectoryState::new(directory)))
    }

    /// The state is durable on return. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn write(&self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        write_generation_file(disk, path, &serde_json::to_vec(self)?)
    }
}

impl fmt::Display for Retirement {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Retirement::Revoked => formatter.write_str(
                "this broker's log directory was declared lost with `ottla recover majority`, and the cluster \
                 has continued without it. Start the broker with an empty directory",
            )?,
            Retirement::FoundedByMistake { calling_cluster } => write!(
                formatter,
                "this broker has founded a new cluster, but cluster {} expects a broker with the same node.id \
                 at its address. To rejoin that cluster, set ottla.peer.seeds to its other brokers, and start \
                 this broker with an empty directory",
                calling_cluster.escape_debug()
            )?,
        }
        formatter
            .write_str(". To read the records in the present directory, run `ottla recover copy`")
    }
}

/// The state of a running broker's directory. What it returns is on the disk.
pub struct SavedDirectoryState {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// Held while the file is written. Lock order: before `current`.
    writing: Mutex<()>,
    current: RwLock<DirectoryState>,
}

impl SavedDirectoryState {
    /// `saved` is what the directory at `path` has.
    pub fn new(disk: Arc<dyn Disk>, path: PathBuf, saved: DirectoryState) -> Arc<Self> {
        Arc::new(SavedDirectoryState {
            disk,
            path,
            writing: Mutex::default(),
            current: RwLock::new(saved),
        })
    }

    pub fn get(&self) -> DirectoryState {
        self.current.read().clone()
    }

    /// Changes the state durably, and returns it. The change is completed even if the future is dropped.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub async fn update(
        self: &Arc<Self>,
        change: impl FnOnce(&mut DirectoryState) + Send + 'static,
    ) -> io::Result<DirectoryState> {
        let saved = Arc::clone(self);
        let updating = blocking(move || {
            let _writing = saved.writing.lock();
            let mut next = saved.get();
            change(&mut next);
            if next != *saved.current.read() {
                next.write(&*saved.disk, &saved.path)?;
                *saved.current.write() = next.clone();
            }
            Ok(next)
        });
        updating.await?
    }
}
