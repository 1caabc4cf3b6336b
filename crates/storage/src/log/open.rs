//! Opening a log: checking which partition its directory belongs to, and recovery.

use std::io;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Weak};

use ottla_platform::disk::{OpenMode, is_out_of_descriptors};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::{LeaderEpoch, Offset};
use parking_lot::{Condvar, Mutex};

use super::handle::Log;
use super::partition_file;
use super::recovery::{LogRecovery, RecoveredLog};
use super::remote::{self, RemoteState};
use super::reset;
use super::shared::{LogInner, LogShared};
use super::swap::finish_swap;
use super::types::{LogOpenError, OnCorruption, RecoveryReport};
use crate::config::LogConfig;
use crate::derived_state::DerivedState;
use crate::dir::{DirShared, JournaledState, LogDir, LogSlot, SpaceUse};
use crate::recent_writes::RecentWrites;
use crate::segment::{Segment, SegmentHeader};
use crate::tail::Tail;
use crate::write_path::{WriteProgress, create_segment};
use crate::{LogIndex, PartitionIdentity, SegmentSnapshot};

/// Header of a partition's first segment.
pub(super) fn first_segment_header(now_ms: i64) -> SegmentHeader {
    SegmentHeader {
        base_offset: Offset::ZERO,
        first_index: LogIndex::ZERO,
        previous_term: LeaderEpoch::UNKNOWN,
        previous_len: 0,
        created_ms: now_ms,
        rewritten_len: None,
    }
}

impl Log {
    /// Opens the log in the directory `name` of the directory, or creates it, and repairs what a crash
    /// may have left. Everything that is kept is durable on return. Blocks.
    ///
    /// # Errors
    /// See [`LogOpenError`].
    pub fn open(
        dir: &LogDir,
        name: &str,
        identity: PartitionIdentity,
        config: LogConfig,
        on_damage: OnCorruption,
    ) -> Result<(Log, RecoveryReport), LogOpenError> {
        match Log::try_open(dir, name, identity, &config, on_damage) {
            Err(LogOpenError::Io(error)) if is_out_of_descriptors(&error) => {
                let _one_at_a_time = dir.shared.descriptor_shortage_lock.lock();
                dir.shared.close_files();
                Log::try_open(dir, name, identity, &config, on_damage)
            }
            opened => opened,
        }
    }

    fn try_open(
        dir: &LogDir,
        name: &str,
        identity: PartitionIdentity,
        config: &LogConfig,
        on_damage: OnCorruption,
    ) -> Result<(Log, RecoveryReport), LogOpenError> {
        let shared = &dir.shared;
        shared.check()?;
        let slot = OpenSlot::reserve(shared, identity)?;
        let saved = shared
            .journal
            .lock()
            .get(&identity)
            .cloned()
            .unwrap_or_default();
        let directory: Arc<Path> = shared.path.join(name).into();
        let recovered_log = match read_identity(shared, &directory, identity, &saved)? {
            None => create(shared, &directory, identity, &saved)?,
            Some(found) if found != identity => {
                return Err(LogOpenError::WrongIdentity {
                    expected: identity,
                    found,
                });
            }
            Some(_) => {
                reset::finish_reset(shared, &directory)?;
                finish_swap(shared, &directory)?;
                let recovery = LogRecovery {
                    dir: shared,
                    identity,
                    directory: Arc::clone(&directory),
                    saved: &saved,
                    interval_bytes: config.index_interval_bytes,
                    trust_clean_shutdown: slot.trust_end,
                    synced: slot.first_use && shared.synced_at_start,
                    on_damage,
                };
                recovery.run()?
            }
        };
        let recovered = recovered_log.recovered.clone();
        let next_index = recovered_log.history.next_index();
        if let Some(committed) = saved.committed.filter(|it| it.index >= next_index) {
            tracing::warn!(
                partition = name,
                log_end_offset = recovered_log.history.next_offset.0,
                missing_entries = committed.index.next() - next_index,
                "The log ends before its last committed entry. The missing entries are copied from another replica. If \
                 the partition has no other replica, they are lost; check the disk, unless ottla.flush is async"
            );
        }
        let remote = remote::read_file(&*shared.disk, &directory)?;
        let log = Arc::new(LogShared {
            dir: Arc::clone(shared),
            identity,
            directory,
            inner: Mutex::new(LogInner::new(
                recovered_log,
                saved,
                remote,
                config.clone(),
                identity,
                Tail::new(&shared.memory),
            )),
            progress: Condvar::new(),
            write_lock: Mutex::new(()),
            rewrite_lock: Mutex::new(()),
            remote_file_lock: Mutex::new(()),
            rewrite_in_progress: AtomicBool::new(false),
            is_repair_waiting: AtomicBool::new(false),
            is_awake: AtomicBool::new(false),
            run_sets: Default::default(),
            key_heads_lock: Mutex::new(()),
            job_aborts: Default::default(),
        });
        slot.fill(&log);
        log.wake();
        let log = Log {
            shared: log,
            _dir: dir.clone(),
        };
        Ok((log, recovered))
    }
}

impl LogInner {
    fn new(
        recovered_log: RecoveredLog,
        saved: JournaledState,
        remote: SegmentSnapshot,
        config: LogConfig,
        identity: PartitionIdentity,
        tail: Tail,
    ) -> LogInner {
        let RecoveredLog {
            segments,
            mut history,
            saved_end,
            ..
        } = recovered_log;
        let first = segments.first().expect("a log always has a segment").header;
        let log_start_offset = if PlantedBug::LogStartGoesBack.is_active() {
            first.base_offset
        } else {
            saved
                .log_start_offset
                .max(remote.log_start_offset)
                .max(remote.remote.first_offset(first.base_offset))
        };
        let log_start_offset = log_start_offset.min(history.next_offset);
        history
            .epochs
            .trim_start(identity.epochs_kept_from(log_start_offset));
        let last = history.last;
        let writes = WriteProgress::durable_to(history.next_index());
        LogInner {
            config,
            segments,
            tail,
            points: Default::default(),
            recent_writes: RecentWrites::default(),
            derived: history,
            remote: RemoteState::saved(remote.remote),
            log_start_offset,
            purged: first.previous_id(),
            // under asynchronous flush committed frames may have been lost
            committed: match (saved.committed, last) {
                (Some(committed), Some(last)) if committed.index <= last.index => Some(committed),
                (Some(_), last) => last,
                (None, _) => None,
            },
            vote: saved.vote,
            vote_may_be_stale: saved.vote_may_be_stale,
            compacted_to: None,
            truncating_to: None,
            writes,
            delivered: None,
            held_from: Offset::MAX,
            held_at_ms: i64::MAX,
            key_heads: None,
            saved_end,
            closed: false,
        }
    }
}

/// The partition that a directory belongs to; `None` if it does not exist or was not created
/// completely.
fn read_identity(
    dir: &DirShared,
    directory: &Path,
    expected: PartitionIdentity,
    saved: &JournaledState,
) -> io::Result<Option<PartitionIdentity>> {
    match partition_file::read(&*dir.disk, directory, expected.partition) {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            let used = saved.durable_index > LogIndex::ZERO || has_frames(dir, directory)?;
            if used { Err(error) } else { Ok(None) }
        }
        result => result,
    }
}

fn has_frames(dir: &DirShared, directory: &Path) -> io::Result<bool> {
    if !dir.disk.exists(directory)? {
        return Ok(false);
    }
    for entry in dir.disk.read_dir(directory)? {
        let is_log = entry.name.ends_with(".log");
        if is_log
            && !dir
                .disk
                .open(&directory.join(entry.name), OpenMode::Read)?
                .is_empty()?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Creates the directory of a new partition, or completes one that was created in part.
fn create(
    dir: &DirShared,
    directory: &Arc<Path>,
    identity: PartitionIdentity,
    saved: &JournaledState,
) -> Result<RecoveredLog, LogOpenError> {
    if has_frames(dir, directory)? {
        let text = format!(
            "{} contains log data, but its partition.metadata file is missing",
            directory.display()
        );
        return Err(io::Error::new(io::ErrorKind::InvalidData, text).into());
    }
    if saved.durable_index > LogIndex::ZERO {
        let text = format!(
            "the partition directory {} is missing, although this broker had stored acknowledged data in it",
            directory.display()
        );
        return Err(io::Error::new(io::ErrorKind::NotFound, text).into());
    }
    dir.check_space()?;
    if !identity.is_metadata() && !dir.has_room(SpaceUse::Internal) {
        return Err(io::Error::from(io::ErrorKind::StorageFull).into());
    }
    let disk = &dir.disk;
    disk.create_dir_all(directory)?;
    let files = Arc::new(dir.segment_files(Arc::clone(directory), Offset::ZERO));
    let head = first_segment_header(dir.clock.now_ms());
    let mut unsynced = create_segment(&files, &head, None)?;
    unsynced.push(partition_file::write(&**disk, directory, &identity)?);
    dir.sync_together(&unsynced, &[directory, &dir.path])?;
    Ok(RecoveredLog {
        segments: vec![Segment::new(head, files)],
        history: DerivedState::default(),
        saved_end: None,
        recovered: RecoveryReport {
            created: true,
            ..RecoveryReport::default()
        },
    })
}

/// Reserves the log's slot among the directory's open logs; the previous state is restored if
/// opening fails.
pub(super) struct OpenSlot<'a> {
    dir: &'a DirShared,
    identity: PartitionIdentity,
    previous: Option<LogSlot>,
    first_use: bool,
    trust_end: bool,
    is_filled: bool,
}

impl OpenSlot<'_> {
    pub(super) fn reserve(
        dir: &DirShared,
        identity: PartitionIdentity,
    ) -> Result<OpenSlot<'_>, LogOpenError> {
        // The log's previous handle may have left frames that only the WAL has.
        dir.release_from_wal(identity, LogIndex::MAX)?;
        let mut logs = dir.logs.lock();
        let previous = logs.get(&identity).cloned();
        let trust_end = match &previous {
            Some(LogSlot::Opening) => return Err(LogOpenError::InUse),
            Some(LogSlot::Open(log)) if log.strong_count() > 0 => return Err(LogOpenError::InUse),
            // dropped without being closed
            Some(LogSlot::Open(_)) => false,
            Some(LogSlot::Closed) | None => true,
        };
        logs.insert(identity, LogSlot::Opening);
        Ok(OpenSlot {
            dir,
            identity,
            first_use: previous.is_none(),
            previous,
            trust_end,
            is_filled: false,
        })
    }

    fn fill(mut self, log: &Arc<LogShared>) {
        self.is_filled = true;
        let slot = LogSlot::Open(Arc::downgrade(log));
        self.dir.logs.lock().insert(self.identity, slot);
    }
}

impl Drop for OpenSlot<'_> {
    fn drop(&mut self) {
        if !self.is_filled {
            let mut logs = self.dir.logs.lock();
            match self.previous.take() {
                Some(slot) => logs.insert(self.identity, slot),
                // the failed attempt may have begun to repair: the state of a clean shutdown is no
                // longer valid
                None => logs.insert(self.identity, LogSlot::Open(Weak::new())),
            };
        }
    }
}
