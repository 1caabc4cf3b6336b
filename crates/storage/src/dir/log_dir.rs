//! Opening, maintaining and closing a log directory.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::disk::{DirLock, Disk, OpenMode};
use ottla_platform::memory::MemoryBudget;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::{Notifier, Worker, WorkerAction};
use parking_lot::Mutex;

use super::folders::DirectoryKind;
use super::journal::StateJournal;
use super::shared::{DirShared, LogSlot};
use super::space::make_room_to_start;
use super::strays;
use super::trash::Trash;
use super::{DirectoryMeta, IoDriver, LogDirError, LogDirOptions, LogDirStats};
use crate::PartitionIdentity;
use crate::log::Log;
use crate::wal::{checkpoint, replay, rounds};
use crate::write_path::{flusher, syncers, writer};

/// Locked while the directory is open.
pub(super) const LOCK_FILE: &str = ".lock";
/// Exists only while the directory is closed after a clean shutdown.
const CLEAN_FILE: &str = ".clean_shutdown";

/// An open log directory. Cheap to clone; its threads end with the last clone, if not before.
#[derive(Clone)]
pub struct LogDir {
    pub(crate) shared: Arc<DirShared>,
    owner: Arc<Owner>,
}

/// Disk space of a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VolumeSpace {
    pub total_bytes: u64,
    /// Space available to this process.
    pub usable_bytes: u64,
}

/// Resources that are released with the directory.
struct Owner {
    shared: Arc<DirShared>,
    workers: Mutex<Workers>,
    lock: Mutex<Option<Box<dyn DirLock>>>,
}

#[derive(Default)]
struct Workers {
    writers: Vec<Worker>,
    flusher: Option<Worker>,
    syncers: Vec<Worker>,
    wal_writers: Vec<Worker>,
    checkpointer: Option<Worker>,
}

impl LogDir {
    /// Opens a formatted directory, takes its lock, replays its write-ahead log and starts its threads. Blocks.
    ///
    /// # Errors
    /// See [`LogDirError`].
    pub fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
        options: LogDirOptions,
    ) -> Result<LogDir, LogDirError> {
        let meta = DirectoryMeta::read(&*disk, directory)?.ok_or(LogDirError::NotFormatted)?;
        let lock = match disk.lock(&directory.join(LOCK_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                return Err(LogDirError::Locked);
            }
            result => result?,
        };
        // open it before the first write, so that it reports every write that is lost later
        let whole = disk.file_system_sync(directory)?;
        make_room_to_start(&*disk, directory, options.reserve_bytes)?;
        let was_clean = take_clean_mark(&*disk, directory)?;
        // data written by earlier processes may be only in the page cache
        let synced_at_start = match &whole {
            None => false,
            Some(_) if PlantedBug::RecoveryWithoutFsync.is_active() => true,
            // the error may concern files of other programs: then each log is synced when it is
            // opened
            Some(whole) => whole.sync().is_ok(),
        };
        // a timestamp is larger than any generation counted so far, so it was never used
        let unknown = options.clock.now_ms().unsigned_abs();
        let partitions = || {
            let directories = strays::partition_directories(&*disk, directory)?.into_iter();
            Ok(directories.filter_map(|folder| folder.identity).collect())
        };
        let (journal, has_lost_votes) =
            StateJournal::open(Arc::clone(&disk), directory, was_clean, unknown, partitions)?;
        if has_lost_votes {
            tracing::error!(
                directory = %directory.display(),
                "state.journal is missing or corrupt, so this broker may not know how it voted in \
                 partition leader elections. To avoid voting twice, each of its replicas neither votes nor \
                 acknowledges records until the partition's other voters have responded; check the disk"
            );
        }
        let shared = DirShared {
            was_clean_shutdown: was_clean,
            synced_at_start,
            filesystem_sync: whole,
            ..DirShared::new(disk, directory, meta, options, journal)
        };
        replay::run(&shared)?;
        shared.check_space()?;
        shared.create_spare_files()?;
        gather_trash(&shared)?;
        strays::forget_removed(&shared)?;
        let dir = LogDir::from_shared(shared, Some(lock));
        if dir.shared.io_driver == IoDriver::Workers {
            dir.start_workers()?;
        }
        Ok(dir)
    }

    pub(super) fn from_shared(shared: DirShared, lock: Option<Box<dyn DirLock>>) -> LogDir {
        let shared = Arc::new(shared);
        LogDir {
            owner: Arc::new(Owner {
                shared: Arc::clone(&shared),
                workers: Mutex::default(),
                lock: Mutex::new(lock),
            }),
            shared,
        }
    }

    fn start_workers(&self) -> io::Result<()> {
        let start = |name, notifier: &Arc<Notifier>, round: fn(&DirShared) -> WorkerAction| {
            let shared = Arc::clone(&self.shared);
            Worker::start(name, Arc::clone(notifier), move || round(&shared)).map(Some)
        };
        let (shared, mut workers) = (&self.shared, self.owner.workers.lock());
        let start_all =
            |name, notifiers: &[Arc<Notifier>], round: fn(&DirShared, usize) -> WorkerAction| {
                let start = |(number, notifier)| {
                    let shared = Arc::clone(shared);
                    Worker::start(name, Arc::clone(notifier), move || round(&shared, number))
                };
                notifiers
                    .iter()
                    .enumerate()
                    .map(start)
                    .collect::<io::Result<_>>()
            };
        workers.writers = start_all(
            "log-writer",
            &shared.writers.notifiers(),
            writer::run_worker,
        )?;
        workers.flusher = start("log-flusher", &shared.flusher.notifier, flusher::run_worker)?;
        shared.syncers.start();
        workers.syncers = start_all("log-syncer", &shared.syncers.notifiers, syncers::run_worker)?;
        if shared.wal.is_enabled() {
            workers.wal_writers =
                start_all("log-wal", &shared.wal.round_notifiers, rounds::run_worker)?;
            workers.checkpointer = start(
                "log-checkpoint",
                &shared.wal.notifier,
                checkpoint::run_worker,
            )?;
        }
        Ok(())
    }

    /// Identity of the directory.
    pub fn meta(&self) -> &DirectoryMeta {
        &self.shared.meta
    }

    /// Whether the directory was shut down cleanly the last time.
    pub fn was_clean_shutdown(&self) -> bool {
        self.shared.was_clean_shutdown
    }

    /// Names of the directories with logs, sorted: those of partitions and stray ones, without deleted
    /// ones. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn log_names(&self) -> io::Result<Vec<String>> {
        let entries = self.shared.disk.read_dir(&self.shared.path)?.into_iter();
        let directories = entries.filter(|entry| {
            matches!(
                DirectoryKind::from_entry(entry),
                Some(DirectoryKind::Partition(_) | DirectoryKind::Stray)
            )
        });
        Ok(directories.map(|entry| entry.name).collect())
    }

    /// Whether a log directory has been opened here before, even if its identity is gone.
    ///
    /// # Errors
    /// The disk fails.
    pub fn was_used(disk: &dyn Disk, directory: &Path) -> io::Result<bool> {
        match disk.read_dir(directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            entries => Ok(entries?
                .iter()
                .any(|entry| entry.name == StateJournal::FILE)),
        }
    }

    pub fn path(&self) -> &Path {
        &self.shared.path
    }

    /// Disk space of the directory's volume. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn volume(&self) -> io::Result<VolumeSpace> {
        self.shared.check()?;
        let DirShared { disk, path, .. } = &*self.shared;
        Ok(VolumeSpace {
            total_bytes: disk.total_bytes(path)?,
            usable_bytes: disk.free_bytes(path)?,
        })
    }

    /// The space that copies may take. See [`VolumeSpace::room_bytes`]. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn room_to_copy(&self) -> io::Result<i64> {
        self.shared.check()?;
        self.shared.room_to_copy()
    }

    /// [`LogDir::volume`] as of the last [`LogDir::maintain`]; does not block.
    pub fn last_volume(&self) -> Option<VolumeSpace> {
        self.shared.volume.lock().filter(|_| !self.has_failed())
    }

    /// The first fatal error; all calls fail afterwards.
    pub fn failure(&self) -> Option<String> {
        self.shared.failure.get().cloned()
    }

    pub fn has_failed(&self) -> bool {
        self.shared.failure.get().is_some()
    }

    /// The memory that the directory's logs may use.
    pub fn memory(&self) -> &MemoryBudget {
        &self.shared.memory
    }

    /// The free space below which proposals are rejected.
    pub fn reserve_bytes(&self) -> u64 {
        self.shared.reserve_bytes
    }

    /// Whether proposals are rejected for lack of space.
    pub fn is_full(&self) -> bool {
        self.shared.full.load(Ordering::Relaxed) && !self.has_failed()
    }

    /// Whether the directory is full because its file system has too few free inodes.
    pub fn lacks_inodes(&self) -> bool {
        self.is_full() && self.shared.lacks_inodes.load(Ordering::Relaxed)
    }

    /// Under [`IoDriver::Manual`]: writes what is queued, then runs one flush round. Returns whether
    /// there was anything to do. Must not be called from a callback.
    pub fn run_pending(&self) -> bool {
        self.shared.run_pending()
    }

    /// Maintenance, to be called every few seconds: removes deleted files whose delay is over,
    /// closes files of idle logs and shrinks their memory, checks the free space, and saves the
    /// logs' progress and recovery points. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn maintain(&self) -> io::Result<()> {
        let shared = &self.shared;
        shared.check()?;
        let now_ms = shared.clock.now_ms();
        let due = shared.trash.lock().take_due(now_ms);
        due.remove(&*shared.disk)?;
        shared.maintain_space()?;
        let volume = self.volume().ok();
        *shared.volume.lock() = volume;
        shared.sync_closed()?;
        let logs = shared.logs_to_maintain();
        for log in &logs {
            if let Some(saved) = log.maintain() {
                shared.journal.lock().update(saved);
            }
        }
        shared.open_files.forget_closed();
        shared.mappings.forget_dropped();
        shared.sync_journal_if_room()?;
        shared.save_recovery_points(&logs)
    }

    /// The part of [`LogDir::maintain`] that frees space if the directory is full. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn free_space(&self) -> io::Result<()> {
        self.shared.check()?;
        self.shared.maintain_space()
    }

    /// Gives the directory the newest format, which the previous release does not open. Returns whether it had an older one. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn raise_format(&self) -> io::Result<bool> {
        let _rewriting = self.shared.meta_file.lock();
        DirectoryMeta::raise_format(&*self.shared.disk, self.path())
    }

    /// Closes the files of all logs, so that others can be opened; they are reopened when needed.
    /// Blocks.
    pub fn close_files(&self) {
        self.shared.close_files();
    }

    /// Maintenance, to be called every few minutes: expires idle producers.
    ///
    /// A producer counts as idle by the timestamp of its newest batch. That may be years old while
    /// the producer is active, if it copies old records. If this were called often, such a producer
    /// would lose its protection against duplicates.
    pub fn expire_producers(&self) {
        let now_ms = self.shared.clock.now_ms();
        for log in self.shared.open_logs() {
            log.expire_producers(now_ms);
        }
    }

    /// Identities of the open logs.
    pub fn open_logs(&self) -> Vec<PartitionIdentity> {
        let logs = self.shared.open_logs();
        logs.iter().map(|log| log.identity).collect()
    }

    /// An open log. Its owner cannot reopen it while this handle exists.
    pub fn log(&self, identity: PartitionIdentity) -> Option<Log> {
        Some(Log {
            shared: self.shared.open_log(identity)?,
            _dir: self.clone(),
        })
    }

    pub fn stats(&self) -> LogDirStats {
        let producers = self.shared.producer_counts();
        let most_producers = producers.keys().copied().max().unwrap_or_default();
        let delay = self.shared.background_pace.lock().total_delay();
        let (evicted, wal) = (self.shared.open_files.evicted(), self.shared.wal.stats());
        self.shared.counters.read(
            producers.values().sum(),
            most_producers,
            evicted,
            delay,
            wal,
        )
    }

    /// Ends the threads, and removes the write-ahead log after a last checkpoint. If every log was closed, marks the directory as cleanly shut down, which
    /// makes the next start fast. Blocks.
    ///
    /// # Errors
    /// The disk fails; the next start will check the logs.
    pub fn close(&self) -> io::Result<()> {
        let shared = &self.shared;
        let drained = shared.drain_wal();
        self.owner.stop();
        let result = shared.check().and(drained).and_then(|()| {
            shared.remove_wal()?;
            shared.sync_journal()?;
            shared.sync_closed()?;
            let logs = shared.logs.lock();
            let all_closed = logs.values().all(|slot| matches!(slot, LogSlot::Closed));
            drop(logs);
            if !all_closed {
                tracing::warn!(
                    "The log directory was closed while some logs were still open; the next startup will \
                     take longer because it must check them"
                );
                return Ok(());
            }
            let path = shared.path.join(CLEAN_FILE);
            let file = shared.disk.open(&path, OpenMode::Create)?;
            shared.sync(&[file], &[&shared.path])
        });
        self.owner.lock.lock().take();
        result
    }
}

impl Owner {
    fn stop(&self) {
        let workers = std::mem::take(&mut *self.workers.lock());
        // A callback may drop the last handle on one of these threads, which then cannot be joined.
        let join = |worker: Option<Worker>| {
            if !worker.is_none_or(Worker::join) {
                tracing::error!(
                    "An I/O thread of the log directory panicked; this is a bug, so please report it with \
                     the broker's log"
                );
            }
        };
        // The checkpoint thread gives work to the writer, and the writer and the syncers to the flusher, so they end in that order.
        self.shared.wal.stop();
        join(workers.checkpointer);
        workers.wal_writers.into_iter().map(Some).for_each(join);
        self.shared.writers.stop();
        workers.writers.into_iter().map(Some).for_each(join);
        self.shared.syncers.stop();
        workers.syncers.into_iter().map(Some).for_each(join);
        self.shared.flusher.stop();
        join(workers.flusher);
        self.shared.wal.clear();
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Returns whether the mark of a clean shutdown existed. It is removed durably before anything is
/// written.
fn take_clean_mark(disk: &dyn Disk, directory: &Path) -> io::Result<bool> {
    match disk.remove_file(&directory.join(CLEAN_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        result => {
            result?;
            disk.sync_dir(directory)?;
            Ok(true)
        }
    }
}

/// Collects directories whose deletion an earlier process began.
fn gather_trash(shared: &DirShared) -> io::Result<()> {
    let mut trash = Trash::default();
    for entry in shared.disk.read_dir(&shared.path)? {
        if DirectoryKind::from_entry(&entry) == Some(DirectoryKind::Deleted) {
            trash.add_directory(shared.path.join(entry.name), i64::MIN);
        }
    }
    *shared.trash.lock() = trash;
    Ok(())
}
