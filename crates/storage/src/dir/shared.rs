//! State shared by the logs and threads of a directory.
//!
//! Lock order: a log's state, then one of the locks here. While one of the latter is held, no other
//! lock is taken and no disk operation is waited for, except under the journal's and `meta_file`'s
//! locks.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, Once, OnceLock, Weak};
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_platform::disk::{Disk, DiskFile, FileSystemSync, is_resource_exhausted};
use ottla_platform::memory::MemoryBudget;
use ottla_platform::process::address_space_bytes;
use ottla_platform::work;
use ottla_protocol::Offset;
use parking_lot::Mutex;

use super::DirectoryMeta;
use super::activity::LogActivity;
use super::background_pace::BackgroundPace;
use super::condition::SlowFlushes;
use super::group_sync::GroupSync;
use super::journal::{JournalStamps, StateJournal};
use super::offline::LogsAtStart;
use super::options::{IoDriver, LogDirCounters, LogDirOptions, OnFailure};
use super::sync_strategy::{SyncMethod, SyncStrategy};
use super::trash::Trash;
use crate::PartitionIdentity;
use crate::log::LogShared;
use crate::segment::{MappingCache, OpenFileCache, SegmentFiles};
use crate::wal::{Wal, checkpoint, rounds};
use crate::write_path::{
    Gathering, InlineWriteBackoff, Syncers, WorkQueue, WriterQueues, flusher, sync_written,
    syncers, writer,
};

/// Files and directories that were written to and not yet synced.
#[derive(Default)]
pub(crate) struct UnsyncedFiles {
    pub(crate) files: Vec<Arc<dyn DiskFile>>,
    pub(crate) directories: Vec<Arc<Path>>,
}

/// State of a log in this process.
#[derive(Clone)]
pub(crate) enum LogSlot {
    Opening,
    /// The reference is dead if the log was dropped without being closed.
    Open(Weak<LogShared>),
    Closed,
}

pub(crate) struct DirShared {
    /// The result of the last search for saved copies of logs, unless one has been made since.
    pub(crate) saved_copies: Mutex<Option<Vec<PathBuf>>>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) path: PathBuf,
    pub(crate) meta: DirectoryMeta,
    /// Held while `meta.properties` is rewritten.
    pub(crate) meta_file: Mutex<()>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) io_driver: IoDriver,
    pub(crate) reserve_bytes: u64,
    pub(crate) memory: MemoryBudget,
    pub(crate) was_clean_shutdown: bool,
    /// Everything that existed at the start is durable.
    pub(crate) synced_at_start: bool,
    /// The state saved by a clean shutdown of a log is valid only in the same generation.
    pub(crate) generation: u64,
    pub(crate) journal: Mutex<StateJournal>,
    pub(crate) journal_stamps: JournalStamps,
    pub(crate) wal: Wal,
    pub(crate) filesystem_sync: Option<Arc<dyn FileSystemSync>>,
    pub(super) lost_write_warning: Once,
    pub(crate) sync_choice: SyncStrategy,
    pub(crate) logs: Mutex<BTreeMap<PartitionIdentity, LogSlot>>,
    pub(crate) activity: LogActivity,
    /// Held while a log is opened after a lack of file descriptors; taken before all other locks.
    pub(crate) descriptor_shortage_lock: Mutex<()>,
    /// Held while a caller writes and flushes in place of the threads.
    pub(crate) manual_run_lock: Mutex<()>,
    pub(crate) inline_writes: InlineWriteBackoff,
    pub(crate) writers: WriterQueues,
    pub(crate) flusher: WorkQueue,
    pub(crate) syncers: Syncers,
    /// The bytes of all submissions that have not been called back.
    pub(crate) backlog_bytes: AtomicU64,
    pub(crate) gathering: Mutex<Gathering>,
    /// Logs to be flushed at a time of the monotonic clock.
    pub(crate) timers: Mutex<Vec<(Duration, Weak<LogShared>)>>,
    pub(crate) group_sync: GroupSync,
    pub(crate) open_files: Arc<OpenFileCache>,
    pub(crate) mappings: MappingCache,
    pub(crate) trash: Mutex<Trash>,
    /// Files of closed logs that no caller waits for.
    pub(crate) unsynced: Mutex<UnsyncedFiles>,
    pub(crate) counters: LogDirCounters,
    pub(crate) background_pace: Mutex<BackgroundPace>,
    /// The number of recent keys that the logs keep for lookups.
    pub(crate) recent_keys: Arc<std::sync::atomic::AtomicUsize>,
    /// As of the last maintenance.
    pub(crate) volume: Mutex<Option<super::VolumeSpace>>,
    /// As of the last check, which follows each allocation.
    pub(super) free_bytes: AtomicU64,
    pub(crate) full: AtomicBool,
    pub(super) lacks_inodes: AtomicBool,
    /// The length of `logs` at the last check, for appends that must not wait for its lock.
    pub(super) log_count: AtomicUsize,
    pub(super) has_spare_files: AtomicBool,
    pub(crate) failure: OnceLock<String>,
    pub(crate) on_failure: OnFailure,
    pub(crate) slow_flushes: Mutex<SlowFlushes>,
    /// Not set if they are unknown, nor for a broker's first directory.
    pub(crate) logs_at_start: OnceLock<LogsAtStart>,
}

impl DirShared {
    /// The state of a directory without logs, of which nothing is known to be synced.
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        path: &Path,
        meta: DirectoryMeta,
        options: LogDirOptions,
        journal: StateJournal,
    ) -> DirShared {
        DirShared {
            saved_copies: Mutex::default(),
            disk,
            path: path.to_owned(),
            meta_file: Mutex::default(),
            meta,
            clock: options.clock,
            io_driver: options.io_driver,
            reserve_bytes: options.reserve_bytes,
            memory: options.memory,
            was_clean_shutdown: false,
            synced_at_start: false,
            generation: journal.generation(),
            journal_stamps: journal.stamps.clone(),
            journal: Mutex::new(journal),
            wal: Wal::new(options.wal),
            filesystem_sync: None,
            lost_write_warning: Once::new(),
            sync_choice: SyncStrategy::default(),
            logs: Mutex::default(),
            activity: LogActivity::default(),
            descriptor_shortage_lock: Mutex::default(),
            manual_run_lock: Mutex::default(),
            inline_writes: InlineWriteBackoff::default(),
            writers: WriterQueues::new(options.writers),
            flusher: WorkQueue::default(),
            syncers: Syncers::default(),
            backlog_bytes: AtomicU64::new(0),
            gathering: Mutex::default(),
            timers: Mutex::default(),
            group_sync: GroupSync::default(),
            open_files: Arc::new(OpenFileCache::new(options.open_files_max)),
            mappings: MappingCache::new(options.mapped_files_max, address_space_bytes() / 4),
            trash: Mutex::default(),
            unsynced: Mutex::default(),
            counters: LogDirCounters::default(),
            background_pace: Mutex::default(),
            recent_keys: Arc::default(),
            volume: Mutex::default(),
            free_bytes: AtomicU64::new(0),
            full: AtomicBool::new(false),
            lacks_inodes: AtomicBool::new(false),
            log_count: AtomicUsize::new(0),
            has_spare_files: AtomicBool::new(false),
            failure: OnceLock::new(),
            on_failure: options.on_failure,
            slow_flushes: Mutex::default(),
            logs_at_start: OnceLock::new(),
        }
    }

    /// Marks the directory as unusable: all pending and future calls fail.
    pub(crate) fn fail(&self, operation: &str, error: &io::Error) {
        let text = format!("{operation}: {error}");
        if self.failure.set(text.clone()).is_err() {
            return;
        }
        tracing::error!(directory = %self.path.display(), "The log directory failed and is no longer used: {text}");
        (self.on_failure)(&text);
        self.open_logs()
            .iter()
            .for_each(|log| log.fail_submissions());
    }

    /// Records durably whether the directory has a WAL.
    pub(crate) fn record_wal(&self, has_wal: bool) -> io::Result<()> {
        let _rewriting = self.meta_file.lock();
        DirectoryMeta::set_has_wal(&*self.disk, &self.path, has_wal)
    }

    /// The files of a segment in one of this directory's partition directories. None is opened yet.
    pub(crate) fn segment_files(&self, directory: Arc<Path>, base_offset: Offset) -> SegmentFiles {
        let (disk, open_files) = (Arc::clone(&self.disk), Arc::clone(&self.open_files));
        SegmentFiles::new(disk, open_files, directory, base_offset)
    }

    pub(crate) fn open_log(&self, identity: PartitionIdentity) -> Option<Arc<LogShared>> {
        match self.logs.lock().get(&identity)? {
            LogSlot::Open(log) => log.upgrade(),
            LogSlot::Opening | LogSlot::Closed => None,
        }
    }

    pub(crate) fn open_logs(&self) -> Vec<Arc<LogShared>> {
        let logs = self.logs.lock();
        let open = logs.values().filter_map(|slot| match slot {
            LogSlot::Open(log) => log.upgrade(),
            LogSlot::Opening | LogSlot::Closed => None,
        });
        open.collect()
    }

    /// Closes the files of all logs, so that others can be opened; they are reopened when needed.
    pub(crate) fn close_files(&self) {
        let logs = self.open_logs();
        // Files that wait for a checkpoint are held open. An error fails the directory.
        let _ = sync_written(self, logs.iter());
        logs.iter().for_each(|log| log.close_files());
    }

    /// Syncs the files of closed logs.
    pub(crate) fn sync_closed(&self) -> io::Result<()> {
        let UnsyncedFiles { files, directories } = std::mem::take(&mut *self.unsynced.lock());
        let directories: Vec<&Path> = directories.iter().map(|directory| &**directory).collect();
        self.sync(&files, &directories)
    }

    /// Returns an error if the directory has failed.
    pub(crate) fn check(&self) -> io::Result<()> {
        match self.failure.get() {
            None => Ok(()),
            Some(text) => Err(io::Error::other(format!(
                "the log directory failed: {text}"
            ))),
        }
    }

    /// Syncs files and then the names in directories. The first failure is final for the directory.
    pub(crate) fn sync(
        &self,
        files: &[Arc<dyn DiskFile>],
        directories: &[&Path],
    ) -> io::Result<()> {
        self.check()?;
        let result = self.try_sync(files, directories);
        if let Err(error) = &result {
            self.fail("sync", error);
        }
        result
    }

    fn try_sync(&self, files: &[Arc<dyn DiskFile>], directories: &[&Path]) -> io::Result<()> {
        let count = files.len() + directories.len();
        if count == 0 {
            return Ok(());
        }
        let Some(whole) = &self.filesystem_sync else {
            return self.sync_one_by_one(files, directories);
        };
        let mut started = self.clock.monotonic();
        let mut synced = 0;
        if self.sync_choice.choose(count) == SyncMethod::PerFile {
            let mut took = Duration::ZERO;
            while synced < count && !self.sync_choice.should_switch(synced, count - synced, took) {
                match files.get(synced) {
                    Some(file) => self.sync_one_by_one(std::slice::from_ref(file), &[])?,
                    None => self.sync_one_by_one(&[], &[directories[synced - files.len()]])?,
                }
                synced += 1;
                took = self.clock.monotonic().saturating_sub(started);
            }
            self.sync_choice.record(SyncMethod::PerFile, synced, took);
            started += took;
        }
        if synced < count {
            if let Err(error) = whole.sync() {
                self.sync_after(&error, files, directories)?;
            }
            let took = self.clock.monotonic().saturating_sub(started);
            self.sync_choice
                .record(SyncMethod::WholeFileSystem, count - synced, took);
        }
        Ok(())
    }

    /// Like [`DirShared::sync`], but with one sync of the whole file system if that is reliable,
    /// which calls on several threads share.
    pub(crate) fn sync_together(
        &self,
        files: &[Arc<dyn DiskFile>],
        directories: &[&Path],
    ) -> io::Result<()> {
        let Some(whole) = &self.filesystem_sync else {
            return self.sync(files, directories);
        };
        self.check()?;
        let result = self
            .group_sync
            .run(|| whole.sync())
            .or_else(|error| self.sync_after(&error, files, directories));
        if let Err(error) = &result {
            self.fail("sync", error);
        }
        result
    }

    /// Syncs the files one by one after a sync of the whole file system has failed, because the
    /// error may concern files of other programs. Each file reports its own lost writes, even if
    /// the file system has reported them before.
    fn sync_after(
        &self,
        error: &io::Error,
        files: &[Arc<dyn DiskFile>],
        directories: &[&Path],
    ) -> io::Result<()> {
        self.sync_one_by_one(files, directories)?;
        self.lost_write_warning.call_once(|| {
            tracing::warn!(
                directory = %self.path.display(), %error,
                "The file system reported a lost write, but Ottla's files are not affected; check the disk"
            );
        });
        Ok(())
    }

    fn sync_one_by_one(
        &self,
        files: &[Arc<dyn DiskFile>],
        directories: &[&Path],
    ) -> io::Result<()> {
        // A flush round with many slow syncs is not a stall.
        let progress = |()| self.flusher.record_progress_if_busy(self.clock.monotonic());
        files
            .iter()
            .try_for_each(|file| file.sync_data().map(progress))?;
        directories
            .iter()
            .try_for_each(|directory| self.sync_directory(directory).map(progress))
    }

    fn sync_directory(&self, directory: &Path) -> io::Result<()> {
        match self.disk.sync_dir(directory) {
            // a directory that was deleted meanwhile needs no sync
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    /// Writes and syncs the journal. A full disk is an error, but does not fail the directory: the
    /// journal is written later.
    pub(crate) fn sync_journal(&self) -> io::Result<()> {
        self.check()?;
        let result = self.journal.lock().sync();
        match &result {
            Err(error) if !is_resource_exhausted(error) => {
                self.fail("cannot sync the file state.journal to disk", error);
            }
            _ => {}
        }
        result
    }

    /// Like [`DirShared::sync_journal`], but ignores a full disk.
    pub(crate) fn sync_journal_if_room(&self) -> io::Result<()> {
        match self.sync_journal() {
            Err(error) if is_resource_exhausted(&error) => Ok(()),
            result => result,
        }
    }

    /// Whether the directory's threads write and flush, so that callers can wait for them.
    pub(crate) fn has_threads(&self) -> bool {
        self.io_driver == IoDriver::Workers && work::HAS_THREADS
    }

    /// Writes what is queued, and runs a flush round and a step of a checkpoint on this thread. Returns whether there was
    /// anything to do. Does nothing if the directory has its own threads.
    pub(crate) fn run_pending(&self) -> bool {
        if self.has_threads() {
            return false;
        }
        let _one_at_a_time = self.manual_run_lock.lock();
        let wrote = writer::write_pending(self);
        let logged = rounds::run_pending(self);
        let flushed = flusher::flush_pending(self);
        let synced = syncers::run_pending(self);
        let checkpointed = checkpoint::run_pending(self);
        wrote || logged || flushed || synced || checkpointed
    }
}
