//! The state of a directory's WAL: the records that wait for the next round, and what each of the two files is used for.
//!
//! A file is *spare*, then *current* while it takes rounds, then *sealed* until its checkpoint is complete. Queued records
//! belong to the current file, so it is sealed only while there are none, and it always has space for a whole round.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use ottla_platform::disk::{DiskFile, is_resource_exhausted};
use ottla_platform::work::Notifier;
use parking_lot::{Condvar, Mutex};

use super::checkpoint::Checkpointer;
use super::format::{
    END_MARK_POSITION, FIRST_ROUND_POSITION, FileHeader, PAGE, RECORD_HEADER_LEN, ROUND_HEADER_LEN,
    ROUNDS_PER_FILE_MIN, RecordHeader, complete_round, encode_end_mark, position_after,
};
use crate::log::LogShared;
use crate::tail::UnwrittenFrame;
use crate::{LogIndex, PartitionIdentity};

const FILE_BYTES_MIN: u64 = 4 * PAGE;
/// A file is sealed this long after its first record, which limits how long frames stay in memory.
const FILE_AGE_MAX: Duration = Duration::from_secs(10);
/// The end mark covers a round this long after its sync.
const END_MARK_DELAY: Duration = Duration::from_millis(500);
/// A larger buffer is not kept for the next round.
const BUFFER_BYTES_KEPT: usize = 256 << 10;

/// The size of a directory's write-ahead log, and when it is created. The default is to have none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WalOptions {
    /// The size of both files together. 0 disables the WAL.
    pub bytes: u64,
    /// The WAL is created after this many syncs that it would have saved, and never before the first.
    pub start_after_syncs: u64,
}

impl WalOptions {
    /// At least one: a starting broker writes `meta.properties` before it opens its logs, and so does the WAL's creation.
    pub(super) fn syncs_before_start(&self) -> u64 {
        self.start_after_syncs.max(1)
    }

    pub(super) fn file_bytes(&self) -> u64 {
        (self.bytes / 2 / PAGE * PAGE).max(FILE_BYTES_MIN)
    }
}

/// The state of a write-ahead log, and its counters since the directory was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WalStats {
    /// The size of the files; 0 before they are created.
    pub size_bytes: u64,
    /// The part of the files that waits for a checkpoint.
    pub used_bytes: u64,
    pub written_bytes: u64,
    pub checkpoints: u64,
    /// Small appends that synced their own segment because the WAL was full.
    pub overflows: u64,
}

impl WalStats {
    pub(crate) fn plus(self, other: WalStats) -> WalStats {
        WalStats {
            size_bytes: self.size_bytes + other.size_bytes,
            used_bytes: self.used_bytes + other.used_bytes,
            written_bytes: self.written_bytes + other.written_bytes,
            checkpoints: self.checkpoints + other.checkpoints,
            overflows: self.overflows + other.overflows,
        }
    }
}

pub(crate) struct Wal {
    pub(super) options: WalOptions,
    /// Whether appends may use the WAL. It is set after the files have been created, and cleared at a shutdown.
    is_active: AtomicBool,
    /// Syncs that the WAL would have saved.
    pub(super) small_syncs: AtomicU64,
    pub(super) state: Mutex<WalState>,
    /// Notified when a checkpoint is complete, or cannot continue.
    pub(super) checkpoint_ended: Condvar,
    /// Held during a step of the checkpoint thread. Taken before the lock of a log.
    pub(super) checkpointer: Mutex<Checkpointer>,
    /// Wakes the checkpoint thread.
    pub(crate) notifier: Arc<Notifier>,
}

#[derive(Default)]
pub(super) struct WalState {
    /// The next round: empty, or space for its header followed by records.
    queued: Vec<u8>,
    /// The buffer of the last round.
    unused_buffer: Vec<u8>,
    /// A round for which a file system that copies on write had no space.
    unwritten: Option<Round>,
    next_sequence: u64,
    /// Set if the end mark is behind the synced rounds.
    unmarked: Option<UnmarkedRounds>,
    current: Option<WalFile>,
    spare: Option<WalFile>,
    /// Oldest first.
    pub(super) sealed: VecDeque<WalFile>,
    /// The current file is to be sealed after the next round.
    is_seal_requested: bool,
    /// A caller waits for the next checkpoint to end.
    pub(super) is_checkpoint_awaited: bool,
    /// The checkpoint waits for disk space or file descriptors.
    pub(super) lacks_space: bool,
    pub(super) is_stopped: bool,
    /// The threads have ended while the files had records, so the files must stay for a replay.
    pub(super) needs_replay: bool,
    stats: WalStats,
}

/// A file in one generation.
pub(super) struct WalFile {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) header: FileHeader,
    /// Where the next round begins.
    pub(super) position: u64,
    /// Records of earlier generations may remain between `position` and this one.
    pub(super) stale_end: u64,
    /// When the first record was queued, on the monotonic clock.
    begun_at: Option<Duration>,
    /// The logs that have records here, each with the index of its first frame. A log is kept alive, because it may have
    /// acknowledged frames that are not in its segments yet.
    pub(super) logs: BTreeMap<PartitionIdentity, (Arc<LogShared>, LogIndex)>,
}

/// Bytes for the flusher to write and sync.
struct Round {
    file: Arc<dyn DiskFile>,
    position: u64,
    bytes: Vec<u8>,
    salt: u64,
    sequence: u64,
}

#[derive(Clone, Copy)]
struct UnmarkedRounds {
    /// The salt and the sequence number of the last one.
    salt: u64,
    sequence: u64,
    /// On the monotonic clock.
    due_at: Duration,
}

impl Wal {
    pub(crate) fn new(options: WalOptions) -> Wal {
        Wal {
            options,
            is_active: AtomicBool::new(false),
            small_syncs: AtomicU64::new(0),
            state: Mutex::default(),
            checkpoint_ended: Condvar::new(),
            checkpointer: Mutex::default(),
            notifier: Arc::default(),
        }
    }

    pub(crate) fn is_enabled(&self) -> bool {
        self.options.bytes > 0
    }

    pub(crate) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Relaxed)
    }

    pub(super) fn set_active(&self, is_active: bool) {
        let _state = self.state.lock();
        self.is_active.store(is_active, Ordering::Relaxed);
    }

    /// Counts syncs that the WAL would have saved.
    pub(crate) fn count_small_syncs(&self, count: u64) {
        let before = self.small_syncs.fetch_add(count, Ordering::Relaxed);
        if (before + 1..=before + count).contains(&self.options.syncs_before_start()) {
            self.notifier.notify();
        }
    }

    fn round_bytes_max(&self) -> u64 {
        self.options.file_bytes() / ROUNDS_PER_FILE_MIN
    }

    /// Queues a log's frames from `first_index` on for the next round. `generation` is that of the file with the log's
    /// previous record. Returns the generation of this one, or `None` if there is no space.
    pub(crate) fn add<'a>(
        &self,
        (log, generation): (&Arc<LogShared>, u64),
        first_index: LogIndex,
        record: RecordHeader,
        frames: impl Iterator<Item = &'a UnwrittenFrame>,
    ) -> Option<u64> {
        let state = &mut *self.state.lock();
        let start = state.queued.len().max(ROUND_HEADER_LEN);
        let end = start + RECORD_HEADER_LEN + record.len as usize;
        let fits = end as u64 <= self.round_bytes_max() && self.is_active();
        let Some(current) = state.current.as_mut().filter(|_| fits) else {
            state.stats.overflows += 1;
            return None;
        };
        if current.header.generation != generation {
            let entry = current.logs.entry(log.identity);
            entry.or_insert_with(|| (Arc::clone(log), first_index));
        }
        if current.begun_at.is_none() {
            current.begun_at = Some(log.dir.clock.monotonic());
            self.notifier.notify();
        }
        state.queued.resize(start, 0);
        record.encode_to(&mut state.queued);
        for frame in frames {
            let header = frame.header_with_crc().encode();
            state.queued.extend_from_slice(&header);
            state.queued.extend_from_slice(&frame.frame.payload);
        }
        assert_eq!(state.queued.len(), end, "the record has its stated length");
        Some(current.header.generation)
    }

    /// Writes and syncs all queued records. Returns whether there were any. Only the flusher calls this.
    ///
    /// # Errors
    /// The disk fails or is full. In the latter case, the next call tries again.
    pub(crate) fn flush(&self, now: Duration) -> io::Result<bool> {
        let unwritten = self.state.lock().unwritten.take();
        let retried = unwritten.map(|round| self.write(round, now)).transpose()?;
        let marked = self.write_end_mark(now)?;
        let written = self.take_round().map(|round| self.write(round, now));
        let written = written.transpose()?;
        if let Some(file) = marked.filter(|_| written.is_none()) {
            file.sync_data()?;
        }
        Ok(written.or(retried).is_some())
    }

    /// When the flusher has to write the end mark, on the monotonic clock.
    pub(crate) fn end_mark_due_at(&self) -> Option<Duration> {
        Some(self.state.lock().unmarked?.due_at)
    }

    /// Writes the end mark if it is due, and returns its file. A sealed file needs none, because the first round of the
    /// other file shows where it ends.
    fn write_end_mark(&self, now: Duration) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let mut state = self.state.lock();
        let Some(rounds) = state.unmarked.take_if(|it| it.due_at <= now) else {
            return Ok(None);
        };
        let Some(current) = state
            .current
            .as_ref()
            .filter(|it| it.header.salt == rounds.salt)
        else {
            return Ok(None);
        };
        let file = Arc::clone(&current.file);
        drop(state);
        match file.write_all_at(
            &encode_end_mark(rounds.salt, rounds.sequence),
            END_MARK_POSITION,
        ) {
            Err(error) if is_resource_exhausted(&error) => Ok(None),
            result => result.map(|()| Some(file)),
        }
    }

    fn take_round(&self) -> Option<Round> {
        let mut state = self.state.lock();
        if state.queued.is_empty() {
            return None;
        }
        let next = std::mem::take(&mut state.unused_buffer);
        let mut bytes = std::mem::replace(&mut state.queued, next);
        let sequence = state.next_sequence;
        state.next_sequence += 1;
        let current = state.current.as_mut();
        let current = current.expect("records are queued only for a current file");
        let (file, salt) = (Arc::clone(&current.file), current.header.salt);
        let position = current.position;
        current.position = position_after(position, bytes.len());
        let is_full = current.position + self.round_bytes_max() > current.header.file_bytes;
        if is_full || state.is_seal_requested {
            state.seal();
            self.notifier.notify();
        }
        drop(state);
        complete_round(&mut bytes, salt, sequence, position);
        Some(Round {
            file,
            position,
            bytes,
            salt,
            sequence,
        })
    }

    fn write(&self, mut round: Round, now: Duration) -> io::Result<()> {
        if let Err(error) = round.file.write_all_at(&round.bytes, round.position) {
            self.state.lock().unwritten = Some(round);
            return Err(error);
        }
        round.file.sync_data()?;
        let mut state = self.state.lock();
        state.unmarked = Some(UnmarkedRounds {
            salt: round.salt,
            sequence: round.sequence,
            due_at: state.unmarked.map_or(now + END_MARK_DELAY, |it| it.due_at),
        });
        state.stats.written_bytes += round.bytes.len() as u64;
        if round.bytes.capacity() <= BUFFER_BYTES_KEPT {
            round.bytes.clear();
            state.unused_buffer = round.bytes;
        }
        Ok(())
    }

    pub(crate) fn stats(&self) -> WalStats {
        let state = self.state.lock();
        let used = |file: &WalFile| file.position - FIRST_ROUND_POSITION;
        let files = state.used_files().chain(&state.spare);
        WalStats {
            size_bytes: files.map(|file| file.header.file_bytes).sum(),
            used_bytes: state.used_files().map(used).sum(),
            ..state.stats
        }
    }

    /// Ends the checkpoint thread. The files stay as they are.
    pub(crate) fn stop(&self) {
        self.set_active(false);
        self.state.lock().is_stopped = true;
        self.checkpoint_ended.notify_all();
        self.notifier.notify();
    }

    /// Drops the logs and files after the threads have ended. The logs refer to the directory, which would never be freed.
    pub(crate) fn clear(&self) {
        let mut state = self.state.lock();
        let stopped = WalState {
            is_stopped: true,
            needs_replay: state.needs_replay || state.used_files().any(|it| !it.logs.is_empty()),
            ..WalState::default()
        };
        let _files_and_logs = std::mem::replace(&mut *state, stopped);
        drop(state);
        // The checkpoint thread holds this lock if it has dropped the last handle of the directory itself.
        if let Some(mut checkpointer) = self.checkpointer.try_lock() {
            *checkpointer = Checkpointer::default();
        }
    }
}

impl WalState {
    /// The sealed files and the current one, oldest first.
    pub(super) fn used_files(&self) -> impl DoubleEndedIterator<Item = &WalFile> {
        self.sealed.iter().chain(&self.current)
    }

    /// Takes a file without rounds into use.
    pub(super) fn add_empty(
        &mut self,
        file: Arc<dyn DiskFile>,
        header: FileHeader,
        stale_end: u64,
    ) {
        let place = match self.current {
            Some(_) => &mut self.spare,
            None => &mut self.current,
        };
        *place = Some(WalFile {
            file,
            header,
            position: FIRST_ROUND_POSITION,
            stale_end,
            begun_at: None,
            logs: BTreeMap::new(),
        });
    }

    /// Reuses the oldest sealed file, which has a new header.
    pub(super) fn complete_checkpoint(&mut self, header: FileHeader) {
        if let Some(sealed) = self.sealed.pop_front() {
            let stale_end = if sealed.logs.is_empty() {
                0
            } else {
                sealed.position
            };
            self.add_empty(sealed.file, header, stale_end);
            self.stats.checkpoints += 1;
            self.is_checkpoint_awaited = false;
        }
    }

    /// Queues a round without records if the current file has none, while a file still holds records. So the files keep
    /// taking turns until checkpoints have erased all records. Returns whether it did.
    pub(super) fn begin_with_empty_round(&mut self, now: Duration) -> bool {
        let holds_records = |it: &WalFile| it.stale_end > 0 || !it.logs.is_empty();
        let is_needed = self.used_files().chain(&self.spare).any(holds_records);
        let Some(current) = self
            .current
            .as_mut()
            .filter(|it| is_needed && it.begun_at.is_none())
        else {
            return false;
        };
        current.begun_at = Some(now);
        self.queued.resize(ROUND_HEADER_LEN, 0);
        true
    }

    /// Whether somebody waits for the checkpoint, or its file will soon be needed.
    pub(super) fn is_checkpoint_urgent(&self) -> bool {
        let is_half_full = |it: &WalFile| it.position > it.header.file_bytes / 2;
        self.is_checkpoint_awaited || self.current.as_ref().is_none_or(is_half_full)
    }

    fn seal(&mut self) {
        self.is_seal_requested = false;
        self.sealed.extend(self.current.take());
        self.current = self.spare.take();
    }

    /// When the current file is to be sealed because of its age; `None` while it has no records.
    pub(super) fn seal_due_at(&self) -> Option<Duration> {
        Some(self.current.as_ref()?.begun_at? + FILE_AGE_MAX)
    }

    /// Seals the current file, which has records. Returns false if the flusher has to write a round first, and will seal it then.
    pub(super) fn seal_soon(&mut self) -> bool {
        self.is_seal_requested = true;
        if self.queued.is_empty() {
            self.seal();
        }
        !self.is_seal_requested
    }
}
