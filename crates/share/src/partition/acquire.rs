//! Acquisition: a fetch locks records.
//!
//! The caller asks where to read, reads the log, and offers batch after batch. Nothing is reserved while it
//! reads: of two fetches that read the same, each gets what is available when it offers it.

use std::ops::Range;
use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_statemachine::Timestamp;

use super::runs::{RecordRun, RunStatus};
use super::{BreakerState, KeyHash, LockHolder, SharePartition};

/// This many records that repeat the key of the record before them count as one that waits. They take no memory, but a new
/// leader has to read their keys.
const REPEATS_PER_WAITING: i64 = 100;

/// KIP-1206.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    /// A batch that is begun is taken whole, as far as there are locks.
    BatchOptimized,
    RecordLimit,
}

/// What one fetch has acquired of one share partition.
#[derive(Debug)]
pub struct Acquisition {
    holder: Arc<LockHolder>,
    mode: AcquireMode,
    /// How many more records the fetch wants.
    pub wanted: i64,
    /// They ascend.
    pub ranges: Vec<AcquiredRange>,
    /// The end of the last batch that has one of them.
    taken_to: Offset,
    /// The log has no record between this and the next batch that is offered.
    cursor: Offset,
    /// It has records that are to be delivered alone.
    is_complete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcquiredRange {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
}

/// A batch of the log.
#[derive(Clone, Debug)]
pub struct LogBatch {
    pub offsets: Range<Offset>,
    /// It has nothing to deliver: it is a marker, aborted, or empty.
    pub is_skipped: bool,
    /// Its records, if it ends after [`SharePartition::keys_needed_from`].
    pub keys: Vec<(Offset, Option<KeyHash>)>,
}

/// What a fetch could get. Those that wait have to be woken when there is more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Openings {
    redelivers: bool,
    admits: bool,
}

impl Openings {
    pub fn exceed(self, before: Openings) -> bool {
        self.redelivers && !before.redelivers || self.admits && !before.admits
    }
}

impl Acquisition {
    pub fn new(holder: Arc<LockHolder>, mode: AcquireMode) -> Self {
        Self {
            holder,
            mode,
            wanted: 0,
            ranges: Vec::new(),
            taken_to: Offset::ZERO,
            cursor: Offset::ZERO,
            is_complete: false,
        }
    }

    /// Begins to look for this many more records, also where there were none before.
    pub fn begin_pass(&mut self, wanted: i64) {
        (self.wanted, self.cursor) = (wanted, self.taken_to);
    }

    /// Whether waiting for more is of no use.
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }
}

impl SharePartition {
    pub fn openings(&self) -> Openings {
        let delivers = self.free_locks() > 0;
        Openings {
            redelivers: delivers && self.runs.available_from(Offset::ZERO).is_some(),
            admits: delivers && self.has_room_to_wait(),
        }
    }

    /// Whether the group orders by key, and so many records wait that it delivers no new ones.
    pub fn is_blocked_by_keys(&self) -> bool {
        self.order.is_some() && !self.has_room_to_wait()
    }

    /// For a group that orders by key.
    pub fn keys_needed_from(&self) -> Option<Offset> {
        self.order.as_ref().map(|order| order.known_to)
    }

    /// Where the log has to be read next, if anywhere. It can be read below `log_end`.
    pub fn next_read(&self, acquisition: &mut Acquisition, log_end: Offset) -> Option<Offset> {
        if acquisition.wanted <= 0 || acquisition.is_complete || self.free_locks() <= 0 {
            return None;
        }
        let cursor = acquisition.cursor;
        let available = |from: Offset| Some(self.runs.available_from(from)?.first.max(from));
        let is_readable = |offset: &Offset| (cursor..log_end).contains(offset);
        let new = Some(self.end).filter(|it| self.has_room_to_wait() && is_readable(it));
        let next = match self.breaker.state {
            // A new record is the likeliest to succeed.
            BreakerState::HalfOpen => new
                .or_else(|| available(cursor.max(self.breaker.next_trial)))
                .or_else(|| available(cursor)),
            _ => available(cursor).or(new),
        };
        let next = next.into_iter().chain(self.first_unknown_key()).min();
        acquisition.cursor = next.filter(is_readable)?;
        Some(acquisition.cursor)
    }

    /// Acquires what it can of the next batch of a read. Returns whether that was anything, or `None`
    /// if the batch and those after it are of no use.
    pub fn offer(
        &mut self,
        acquisition: &mut Acquisition,
        batch: &LogBatch,
        now: Timestamp,
    ) -> Option<bool> {
        let cursor = acquisition.cursor;
        if acquisition.wanted <= 0
            || acquisition.is_complete
            || self.free_locks() <= 0
            || cursor > self.end
            || self.first_unknown_key().is_some_and(|it| it < cursor)
        {
            return None;
        }
        let offsets = cursor.max(batch.offsets.start)..cursor.max(batch.offsets.end);
        let wanted = acquisition.wanted;
        if batch.is_skipped {
            self.skip(cursor..offsets.end)
        } else if cursor < offsets.start {
            self.skip(cursor..offsets.start)
        }
        self.learn_keys(batch);
        self.redeliver(acquisition, offsets.clone(), now);
        match self.order {
            Some(_) => self.admit_by_key(acquisition, batch, now),
            None => self.admit(acquisition, offsets.end, now),
        }
        acquisition.cursor = offsets.end;
        let has_acquired = acquisition.wanted < wanted;
        if has_acquired {
            acquisition.taken_to = offsets.end;
        }
        Some(has_acquired)
    }

    fn free_locks(&self) -> i64 {
        let free = self.settings.locks_max - self.runs.acquired_count;
        match self.breaker.state {
            BreakerState::Closed => free,
            BreakerState::HalfOpen => free.min(1),
            BreakerState::Open { .. } => 0,
        }
    }

    fn has_room_to_wait(&self) -> bool {
        let repeats = self.order.as_ref().map_or(0, |it| it.repeats);
        let waiting = self.runs.count - self.runs.acquired_count;
        waiting - repeats + repeats / REPEATS_PER_WAITING < self.settings.waiting_max
    }

    /// How many more records of the present batch can be acquired.
    fn room(&self, acquisition: &Acquisition) -> i64 {
        match acquisition.mode {
            _ if acquisition.is_complete => 0,
            AcquireMode::BatchOptimized => self.free_locks(),
            AcquireMode::RecordLimit => self.free_locks().min(acquisition.wanted),
        }
    }

    fn redeliver(&mut self, acquisition: &mut Acquisition, offsets: Range<Offset>, now: Timestamp) {
        while let Some(run) = self.runs.available_from(offsets.start) {
            let first = run.first.max(offsets.start);
            let mut count = (run.end.min(offsets.end) - first).min(self.room(acquisition));
            if count <= 0 {
                return;
            }
            if let Some(portion) = self.settings.portion(run.delivery_count, run.count()) {
                acquisition.is_complete = true;
                if !acquisition.ranges.is_empty() {
                    return;
                }
                count = count.min(portion);
            }
            for run in self.runs.take(first..first + count, |_| true) {
                self.lock(acquisition, run, now);
            }
        }
    }

    /// Acquires new records, below an offset.
    fn admit(&mut self, acquisition: &mut Acquisition, below: Offset, now: Timestamp) {
        let count = (below - self.end).min(self.room(acquisition));
        if count > 0 && self.has_room_to_wait() {
            let run = RecordRun::new(self.end..self.end + count);
            self.end = run.end;
            self.lock(acquisition, run, now);
        }
    }

    fn lock(&mut self, acquisition: &mut Acquisition, mut run: RecordRun, now: Timestamp) {
        run.delivery_count = run.delivery_count.saturating_add(1);
        run.status = RunStatus::Acquired {
            holder: Arc::clone(&acquisition.holder),
            until: now.plus_ms(self.settings.lock_ms),
        };
        acquisition.wanted -= run.count();
        match acquisition.ranges.last_mut() {
            Some(last)
                if (last.offsets.end, last.delivery_count) == (run.first, run.delivery_count) =>
            {
                last.offsets.end = run.end;
            }
            _ => acquisition.ranges.push(AcquiredRange {
                offsets: run.first..run.end,
                delivery_count: run.delivery_count,
            }),
        }
        if self.breaker.state == BreakerState::HalfOpen {
            self.breaker.next_trial = run.end;
            self.breaker.open(&self.settings, now);
            acquisition.is_complete = true;
        }
        self.runs.insert(run);
    }

    /// The first record of the last leader's whose key has not been read yet.
    fn first_unknown_key(&self) -> Option<Offset> {
        self.runs.first_from(self.keys_needed_from()?)
    }

    fn learn_keys(&mut self, batch: &LogBatch) {
        let Some(order) = &mut self.order else {
            return;
        };
        let unknown = order.known_to..self.end.min(batch.offsets.end);
        for (offset, key) in batch.keys.iter().filter(|(it, _)| unknown.contains(it)) {
            let record = *offset..offset.next();
            let is_unfinished = self.runs.within(record.clone()).next().is_some();
            if key.is_some_and(|key| is_unfinished && !order.add(*offset, key)) {
                for run in self.runs.take(record, RecordRun::is_queued) {
                    let status = RunStatus::Behind;
                    self.runs.insert(RecordRun { status, ..run });
                }
            }
        }
        order.known_to = order.known_to.max(unknown.end);
    }

    /// Acquires the new records that are the first of their keys; the others wait.
    fn admit_by_key(&mut self, acquisition: &mut Acquisition, batch: &LogBatch, now: Timestamp) {
        let end = self.end;
        for &(offset, key) in batch.keys.iter().filter(|(offset, _)| *offset >= end) {
            if self.room(acquisition) <= 0 || !self.has_room_to_wait() {
                return;
            }
            if self.end < offset {
                self.skip(self.end..offset);
            }
            self.end = offset.next();
            let order = self.order.as_mut().expect("the caller has checked it");
            order.known_to = self.end;
            let run = RecordRun::new(offset..self.end);
            if key.is_none_or(|key| order.add(offset, key)) {
                self.lock(acquisition, run, now);
            } else {
                let status = RunStatus::Behind;
                self.runs.insert(RecordRun { status, ..run });
            }
        }
        // Compaction has removed its last records.
        if self.end < batch.offsets.end {
            self.skip(self.end..batch.offsets.end);
        }
    }
}
