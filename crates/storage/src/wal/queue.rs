//! The state of a directory's WAL: the records that wait for the next round, and what each of the two files is used for.
//!
//! A file is *spare*, then *current* while it takes rounds, then *sealed* until its checkpoint is complete. Queued records
//! belong to the current file, so it is sealed only while there are none, and it always has space for a whole round.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use ottla_platform::work::Notifier;
use parking_lot::{Condvar, Mutex};

use super::checkpoint::Checkpointer;
use super::files::WalHandles;
use super::format::{
    FIRST_ROUND_POSITION, FileHeader, PAGE, RECORD_HEADER_LEN, ROUND_HEADER_LEN,
    ROUNDS_PER_FILE_MIN, RecordHeader, note_overlap, position_after,
};
use super::overlap::{RoundOrder, WAL_ROUNDS_MAX};
use super::rounds::{Round, RoundThreads};
use crate::log::LogShared;
use crate::tail::UnwrittenFrame;
use crate::write_path::notify_with_others;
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
    /// A copy of the state's number, for readers that hold a log's lock.
    synced_rounds: AtomicU64,
    pub(crate) round_notifiers: [Arc<Notifier>; WAL_ROUNDS_MAX],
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
    /// The logs with records in it, and when it began, on the monotonic clock.
    queued_logs: Vec<Arc<LogShared>>,
    queued_at: Duration,
    /// The buffer of the last round.
    unused_buffer: Vec<u8>,
    order: RoundOrder<RoundWaiters>,
    pub(super) threads: RoundThreads,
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
    pub(super) handles: WalHandles,
    pub(super) header: FileHeader,
    /// The sequence number after that of its last round.
    pub(super) rounds_end: u64,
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

/// Where a log's last record is. The default is for a log without records.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct WalPlace {
    /// The generation of the file.
    generation: u64,
    /// The record is durable when this many rounds are synced.
    pub(crate) rounds: u64,
}

/// What waits for a round.
struct RoundWaiters {
    logs: Vec<Arc<LogShared>>,
    /// The salt of the file that then needs an end mark.
    unmarked_salt: Option<u64>,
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
            synced_rounds: AtomicU64::new(0),
            round_notifiers: Default::default(),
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

    /// Queues a log's frames from `first_index` on for the next round. `previous` is the place of the log's previous
    /// record. Returns the place of this one, or `None` if there is no space.
    pub(crate) fn add<'a>(
        &self,
        (log, previous): (&Arc<LogShared>, WalPlace),
        first_index: LogIndex,
        record: RecordHeader,
        frames: impl Iterator<Item = &'a UnwrittenFrame>,
    ) -> Option<WalPlace> {
        let state = &mut *self.state.lock();
        let start = state.queued.len().max(ROUND_HEADER_LEN);
        let end = start + RECORD_HEADER_LEN + record.len as usize;
        // The record of an overlap may follow.
        let fits = (end + RECORD_HEADER_LEN) as u64 <= self.round_bytes_max() && self.is_active();
        let Some(current) = state.current.as_mut().filter(|_| fits) else {
            state.stats.overflows += 1;
            return None;
        };
        let place = WalPlace {
            generation: current.header.generation,
            rounds: state.order.next_sequence() + 1,
        };
        if place.generation != previous.generation {
            let entry = current.logs.entry(log.identity);
            entry.or_insert_with(|| (Arc::clone(log), first_index));
        }
        if place != previous {
            state.queued_logs.push(Arc::clone(log));
        }
        if current.begun_at.is_none() {
            current.begun_at = Some(log.dir.clock.monotonic());
            self.notifier.notify();
        }
        if state.queued.is_empty() {
            state.queued_at = log.dir.clock.monotonic();
            self.wake_for_round(state);
        }
        state.queued.resize(start, 0);
        record.encode_to(&mut state.queued);
        for frame in frames {
            let header = frame.header_with_crc().encode();
            state.queued.extend_from_slice(&header);
            state.queued.extend_from_slice(&frame.frame.payload);
        }
        assert_eq!(state.queued.len(), end, "the record has its stated length");
        Some(place)
    }

    /// Wakes a thread for the queued round, unless that has to wait for a busy one.
    pub(super) fn wake_for_round(&self, state: &WalState) {
        let may_begin = state.order.may_begin(state.threads.busy());
        if let Some(number) = state.threads.first_idle().filter(|_| may_begin) {
            notify_with_others(&self.round_notifiers[number]);
        }
    }

    /// Takes the queued records for an idle thread, if a round may begin. An end mark that is due gets a round even
    /// without records.
    pub(super) fn begin_round(
        &self,
        state: &mut WalState,
        thread: usize,
        now: Duration,
    ) -> Option<Round> {
        if !state.order.may_begin(state.threads.busy()) {
            return None;
        }
        let (due, current) = (
            state.unmarked.take_if(|it| it.due_at <= now),
            state.current.as_mut()?,
        );
        // A sealed file needs no end mark, because the rounds of the other file show where it ends.
        let due = due.filter(|it| it.salt == current.header.salt);
        let has_queued = !state.queued.is_empty();
        if !has_queued && due.is_none() {
            return None;
        }
        let next = std::mem::take(&mut state.unused_buffer);
        let mut bytes = std::mem::replace(&mut state.queued, next);
        bytes.resize(bytes.len().max(ROUND_HEADER_LEN), 0);
        let sequence = state.order.next_sequence();
        if sequence > state.order.synced() {
            note_overlap(&mut bytes, sequence - state.order.synced());
        }
        let (header, position) = (current.header, current.position);
        state.order.begin(RoundWaiters {
            logs: std::mem::take(&mut state.queued_logs),
            unmarked_salt: has_queued.then_some(header.salt),
        });
        (current.position, current.rounds_end) =
            (position_after(position, bytes.len()), sequence + 1);
        let file = Arc::clone(&current.handles.for_rounds[thread]);
        if current.position + self.round_bytes_max() > header.file_bytes || state.is_seal_requested
        {
            state.seal();
            self.notifier.notify();
        }
        Some(Round {
            file,
            position,
            bytes,
            end_mark: due.map(|it| header.encode_with_end_mark(it.sequence)),
            salt: header.salt,
            sequence,
            begun_at: now,
        })
    }

    /// The sync of a round has succeeded. Returns the logs whose records are durable from now on.
    pub(super) fn end_round(
        &self,
        mut round: Round,
        now: Duration,
    ) -> impl Iterator<Item = Arc<LogShared>> + use<> {
        let state = &mut *self.state.lock();
        let (first, took) = (state.order.synced(), now.saturating_sub(round.begun_at));
        let synced = state.order.end(round.sequence, took);
        self.synced_rounds
            .fetch_max(state.order.synced(), Ordering::Release);
        for (waiters, sequence) in synced.iter().zip(first..) {
            if let Some(salt) = waiters.unmarked_salt {
                let due_at = state.end_mark_due_at().unwrap_or(now + END_MARK_DELAY);
                state.unmarked = Some(UnmarkedRounds {
                    salt,
                    sequence,
                    due_at,
                });
            }
        }
        state.stats.written_bytes += round.bytes.len() as u64;
        if round.bytes.capacity() <= BUFFER_BYTES_KEPT {
            round.bytes.clear();
            state.unused_buffer = round.bytes;
        }
        synced.into_iter().flat_map(|it| it.logs)
    }

    /// The rounds below this sequence number are synced.
    pub(crate) fn synced_rounds(&self) -> u64 {
        self.synced_rounds.load(Ordering::Acquire)
    }

    /// Whether a round has failed for lack of space, and waits.
    pub(crate) fn lacks_space(&self) -> bool {
        self.state.lock().threads.lack_space()
    }

    /// Since when the rounds have made no progress; `None` if there are none.
    pub(crate) fn waiting_since(&self) -> Option<Duration> {
        let state = self.state.lock();
        let queued_at = (!state.queued.is_empty()).then_some(state.queued_at);
        state.threads.waiting_since().or(queued_at)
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

    /// Ends the threads, after the queued round. The files stay as they are.
    pub(crate) fn stop(&self) {
        self.set_active(false);
        self.state.lock().is_stopped = true;
        self.checkpoint_ended.notify_all();
        self.notifier.notify();
        self.round_notifiers.iter().for_each(|it| it.notify());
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
    pub(super) fn add_empty(&mut self, handles: WalHandles, header: FileHeader, stale_end: u64) {
        let place = match self.current {
            Some(_) => &mut self.spare,
            None => &mut self.current,
        };
        *place = Some(WalFile {
            handles,
            header,
            rounds_end: 0,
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
            self.add_empty(sealed.handles, header, stale_end);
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
        self.queued_at = now;
        true
    }

    /// When a round has to write the end mark, on the monotonic clock.
    pub(super) fn end_mark_due_at(&self) -> Option<Duration> {
        Some(self.unmarked?.due_at)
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

    /// Seals the current file, which has records. Returns false if a round is queued, which seals it when it begins.
    pub(super) fn seal_soon(&mut self) -> bool {
        self.is_seal_requested = true;
        if self.queued.is_empty() {
            self.seal();
        }
        !self.is_seal_requested
    }
}
