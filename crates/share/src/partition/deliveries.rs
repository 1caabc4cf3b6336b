//! The share partition: how its records fail and finish, and what has to be saved of that.
//!
//! | a record that is | and | becomes |
//! |---|---|---|
//! | acquired | accepted | finished |
//! | acquired | released, or loses its lock | available after its backoff; given up at the delivery limit |
//! | acquired | rejected | given up |
//! | given up | its dead letter is written, or the group has none | finished |
//! | not acquired | no longer in the log | finished |

use std::ops::Range;
use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_statemachine::Timestamp;

use super::breaker::Breaker;
use super::failure::{FailedDelivery, reason};
use super::key_order::KeyOrder;
use super::runs::{RecordRun, RecordRuns, RunStatus};
use super::{BreakerState, LockHolder, ShareSettings};
use crate::batches::{DeliveryState, FailureKind, LastFailure, StateBatch, StateBatches};
use crate::state::ShareProgress;

/// Rises with each change that has to be saved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct StateVersion(u64);

impl StateVersion {
    /// Of a share partition that was just loaded.
    pub const FIRST: Self = Self(1);
}

#[derive(Debug)]
pub struct SharePartition {
    pub(super) settings: ShareSettings,
    pub(super) runs: RecordRuns,
    /// No record from here on was looked at. Those below that are in no run are finished.
    pub(super) end: Offset,
    pub(super) order: Option<KeyOrder>,
    pub(super) breaker: Breaker,
    pub(super) counts: DeliveryCounts,
    unsaved: StateBatches,
    version: StateVersion,
    saved: StateVersion,
}

/// Numbers of records, since the share partition was loaded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeliveryCounts {
    pub accepted: i64,
    /// In the order of [`FailureKind::ALL`].
    pub failed: [i64; 5],
    /// Rejected, or at the delivery limit.
    pub given_up: i64,
}

impl std::ops::AddAssign for DeliveryCounts {
    fn add_assign(&mut self, more: Self) {
        self.accepted += more.accepted;
        self.failed = std::array::from_fn(|kind| self.failed[kind] + more.failed[kind]);
        self.given_up += more.given_up;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareStatistics {
    pub acquired: i64,
    /// For a consumer, their backoff or their key.
    pub waiting: i64,
    /// For their dead letters.
    pub archiving: i64,
    pub breaker: BreakerState,
    pub counts: DeliveryCounts,
}

/// Records whose dead letters are due.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadRecords {
    pub offsets: Range<Offset>,
    pub delivery_count: i16,
    pub cause: FailureKind,
    pub reason: String,
}

impl SharePartition {
    /// From the saved state. It starts with a change, which saves its start offset.
    pub fn load(
        start_offset: Offset,
        batches: &[StateBatch],
        settings: ShareSettings,
        now: Timestamp,
    ) -> Self {
        let mut partition = Self {
            settings,
            runs: RecordRuns::default(),
            end: start_offset,
            order: settings.is_ordered_by_key.then(KeyOrder::default),
            breaker: Breaker::default(),
            counts: DeliveryCounts::default(),
            unsaved: StateBatches::default(),
            version: StateVersion::FIRST,
            saved: StateVersion(0),
        };
        let mut batches: StateBatches = batches.iter().copied().collect();
        batches.start_at(start_offset);
        batches.iter().for_each(|it| partition.load_batch(it, now));
        partition
    }

    fn load_batch(&mut self, batch: &StateBatch, now: Timestamp) {
        // These were acquired when the last leader saved.
        if self.end < batch.first {
            self.runs.insert(RecordRun::new(self.end..batch.first));
        }
        self.end = batch.end;
        let failure = batch.failure.map(|last| FailedDelivery {
            last,
            holder: None,
            earlier: None,
        });
        let run = RecordRun {
            delivery_count: batch.delivery_count,
            failure: failure.map(Arc::new),
            ..RecordRun::new(batch.first..batch.end)
        };
        match batch.state {
            DeliveryState::Available => self.queue(run, now),
            DeliveryState::Archiving => {
                let status = RunStatus::Archiving(self.saved);
                self.runs.insert(RecordRun { status, ..run });
            }
            DeliveryState::Acknowledged | DeliveryState::Archived => {}
        }
    }

    /// Locks and pauses that have begun keep their ends.
    pub fn set_settings(&mut self, settings: ShareSettings) {
        self.settings = settings;
        if settings.breaker_percent == 0 {
            self.breaker = Breaker::default();
        }
    }

    /// All records below are finished.
    pub fn start_offset(&self) -> Offset {
        self.runs.first_from(Offset::ZERO).unwrap_or(self.end)
    }

    pub fn statistics(&self) -> ShareStatistics {
        let runs = &self.runs;
        ShareStatistics {
            acquired: runs.acquired_count,
            waiting: runs.count - runs.acquired_count - runs.archiving_count,
            archiving: runs.archiving_count,
            breaker: self.breaker.state,
            counts: self.counts,
        }
    }

    /// When [`expire`](Self::expire) has to be called next.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        let deadlines = [self.runs.next_deadline(), self.breaker.deadline()];
        deadlines.into_iter().flatten().min()
    }

    /// Ends the locks and pauses that are due.
    pub fn expire(&mut self, now: Timestamp) {
        if self.breaker.deadline().is_some_and(|until| until <= now) {
            self.breaker.state = BreakerState::HalfOpen;
        }
        let mut expired = Vec::new();
        while let Some(run) = self.runs.take_due(now) {
            match run.holder() {
                Some(_) => expired.push(run),
                None => self.runs.insert(RecordRun {
                    status: RunStatus::Available,
                    ..run
                }),
            }
        }
        self.fail(expired, FailureKind::LockExpired, now);
    }

    pub fn is_held_by(&self, holder: &LockHolder) -> bool {
        let runs = self.runs.within(Offset::ZERO..Offset::MAX);
        runs.filter_map(RecordRun::holder).any(|it| it.is(holder))
    }

    /// The session of a consumer has ended.
    pub fn release_all(&mut self, holder: &LockHolder, kind: FailureKind, now: Timestamp) {
        let is_own = |run: &RecordRun| run.holder().is_some_and(|it| it.is(holder));
        let held = self.runs.take(Offset::ZERO..Offset::MAX, is_own);
        self.fail(held, kind, now);
    }

    /// The session of a consumer has ended for a reason that has nothing to do with its records, so their deliveries do
    /// not count.
    pub fn give_back_all(&mut self, holder: &LockHolder) {
        let is_own = |run: &RecordRun| run.holder().is_some_and(|it| it.is(holder));
        for run in self.runs.take(Offset::ZERO..Offset::MAX, is_own) {
            self.give_back(run);
        }
    }

    fn give_back(&mut self, mut run: RecordRun) {
        run.delivery_count -= 1;
        run.status = RunStatus::Available;
        self.runs.insert(run);
    }

    /// Ends deliveries that were not accepted. The breaker counts a consumer that hangs or dies once,
    /// however much it held, and one that leaves not at all: neither says much about the others.
    pub(super) fn fail(&mut self, runs: Vec<RecordRun>, kind: FailureKind, now: Timestamp) {
        let records: i64 = runs.iter().map(RecordRun::count).sum();
        self.counts.failed[kind as usize] += records;
        let was_closed = self.breaker.is_closed();
        let failures = match kind {
            FailureKind::Released | FailureKind::Rejected => records,
            FailureKind::LockExpired | FailureKind::Disconnected => records.min(1),
            FailureKind::Closed => 0,
        };
        if failures > 0 {
            self.breaker.failed(failures, &self.settings, now);
        }
        for mut run in runs {
            let is_last = run.delivery_count >= self.settings.delivery_limit;
            let is_rejected = kind == FailureKind::Rejected;
            // An outage does not count against a record.
            if !is_rejected && (!was_closed || is_last && !self.breaker.is_closed()) {
                self.give_back(run);
                continue;
            }
            run.failure = Some(Arc::new(FailedDelivery {
                last: LastFailure { at_ms: now.0, kind },
                holder: run.holder().cloned(),
                earlier: run.failure.take(),
            }));
            if is_rejected || is_last {
                self.give_up(run);
            } else {
                self.record(&run, DeliveryState::Available);
                self.queue(run, now);
            }
        }
    }

    fn give_up(&mut self, run: RecordRun) {
        self.counts.given_up += run.count();
        if !self.settings.has_dead_letters {
            return self.finish(&run, DeliveryState::Archived);
        }
        self.record(&run, DeliveryState::Archiving);
        let status = RunStatus::Archiving(self.version);
        self.runs.insert(RecordRun { status, ..run });
    }

    /// Makes records available, when the backoff of their last failure is over.
    fn queue(&mut self, run: RecordRun, now: Timestamp) {
        let until = run.failure.as_ref().map_or(now, |failure| {
            let at_ms = failure.last.at_ms;
            // The clock of the last leader may have been ahead.
            let pause_ms = self.settings.backoff_ms(run.delivery_count, at_ms);
            Timestamp(at_ms).min(now).plus_ms(pause_ms)
        });
        let status = if until > now {
            RunStatus::BackingOff { until }
        } else {
            RunStatus::Available
        };
        self.runs.insert(RecordRun { status, ..run });
    }

    pub(super) fn finish(&mut self, run: &RecordRun, state: DeliveryState) {
        self.record(run, state);
        if let Some(order) = &mut self.order {
            order.finish(run.first..run.end, self.version);
        }
    }

    /// Finishes offsets that have nothing to deliver. They must begin at or below the end.
    pub(super) fn skip(&mut self, offsets: Range<Offset>) {
        assert!(
            offsets.start <= self.end.max(Offset::ZERO),
            "records that were never read are not skipped"
        );
        let mut skipped = self.runs.take(offsets.clone(), RecordRun::is_queued);
        if self.end < offsets.end {
            skipped.push(RecordRun::new(self.end..offsets.end));
            self.end = offsets.end;
        }
        for run in &skipped {
            self.finish(run, DeliveryState::Archived);
        }
    }

    /// The records below were deleted. Those that are acquired follow when they come back. Returns how many offsets were
    /// not finished.
    pub fn pass_log_start(&mut self, log_start: Offset) -> i64 {
        let (unread, waiting) = (log_start.saturating_sub(self.end).max(0), self.runs.count);
        self.skip(Offset::ZERO..log_start);
        if let Some(order) = &mut self.order {
            order.known_to = order.known_to.max(log_start);
        }
        unread + waiting - self.runs.count
    }

    fn record(&mut self, run: &RecordRun, state: DeliveryState) {
        let failure = run.failure.as_ref().filter(|_| !state.is_finished());
        self.unsaved.merge(StateBatch {
            first: run.first,
            end: run.end,
            state,
            delivery_count: run.delivery_count,
            failure: failure.map(|it| it.last),
        });
        self.version.0 += 1;
    }

    /// The version that has all changes so far.
    pub fn version(&self) -> StateVersion {
        self.version
    }

    /// Calls for a write although nothing has changed: it fails if the saved state is another by now.
    pub fn touch(&mut self) {
        self.version.0 += 1;
    }

    pub fn is_saved(&self) -> bool {
        self.saved == self.version
    }

    /// What has changed since the last call. The caller has to save it before it calls again.
    pub fn take_changes(&mut self) -> (StateVersion, ShareProgress) {
        let start_offset = self.start_offset();
        let mut batches = std::mem::take(&mut self.unsaved);
        batches.start_at(start_offset);
        let finished = self.end - start_offset - self.runs.count;
        let progress = ShareProgress {
            start_offset,
            finished_count: i32::try_from(finished).unwrap_or(i32::MAX),
            batches: batches.iter().copied().collect(),
        };
        (self.version, progress)
    }

    pub fn confirm_saved(&mut self, version: StateVersion, now: Timestamp) {
        assert!(
            (self.saved..=self.version).contains(&version),
            "versions are saved in the order in which they were taken"
        );
        self.saved = version;
        let next = self.order.as_mut().map(|order| order.saved(version));
        for offset in next.into_iter().flatten() {
            let is_behind = |run: &RecordRun| run.status == RunStatus::Behind;
            for run in self.runs.take(offset..offset.next(), is_behind) {
                self.queue(run, now);
            }
        }
    }

    /// The first records that are given up, if that is saved; at most this many.
    pub fn dead_records(&self, records_max: i64, now: Timestamp) -> Vec<DeadRecords> {
        let mut left = records_max;
        let is_saved = |run: &&RecordRun| matches!(run.status, RunStatus::Archiving(version) if version <= self.saved);
        let runs = self.runs.archiving().filter(is_saved).map_while(|run| {
            let count = run.count().min(left);
            left -= count;
            let failure = run.failure.as_deref();
            // Kafka does not store the cause.
            let guess = if run.delivery_count < self.settings.delivery_limit {
                FailureKind::Rejected
            } else {
                FailureKind::Released
            };
            (count > 0).then(|| DeadRecords {
                offsets: run.first..run.first + count,
                delivery_count: run.delivery_count,
                cause: failure.map_or(guess, |it| it.last.kind),
                reason: reason(failure, run.delivery_count, now),
            })
        });
        runs.collect()
    }

    /// The dead letters of these records are written.
    pub fn archive(&mut self, offsets: Range<Offset>) {
        let is_archiving = |run: &RecordRun| matches!(run.status, RunStatus::Archiving(_));
        for run in self.runs.take(offsets, is_archiving) {
            self.finish(&run, DeliveryState::Archived);
        }
    }
}
