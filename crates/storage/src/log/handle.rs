//! A log's handle: appends, votes, and the log's current state.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::records::{
    Batch, BatchHeader, CheckedBatch, EndTransactionMarker, TimestampType,
};
use ottla_protocol::{LeaderEpoch, Offset};

use super::shared::{LogInner, LogShared};
use super::types::{CompletionCallback, LogState};
use crate::append_outcome::{
    AppendCondition, AppendInfo, AppendOutcome, FollowerAppendError, Rejection,
};
use crate::config::LogConfig;
use crate::dir::{JournalUpdate, LogDir};
use crate::epochs::EpochEnd;
use crate::frame::{CheckedFrame, Frame, RaftOnly};
use crate::producer_states::{ProducerStateEntry, SequenceCheck};
use crate::tail::UnwrittenFrame;
use crate::{LogId, MirrorPhase, PartitionIdentity, VOTE_BYTES_MAX};

/// One partition's log. Cheap to clone; all calls take `&self`. Unless a call is documented to
/// block, it does not wait for the disk (reads may page-fault). Appends, truncation, purge and
/// reset must come from one caller, one at a time; all other calls may come from any thread.
#[derive(Clone)]
pub struct Log {
    pub(crate) shared: Arc<LogShared>,
    /// Keeps the directory's threads running as long as there is a log.
    pub(crate) _dir: LogDir,
}

impl Log {
    /// The position of a batch that is already in the log, if it is one of its producer's last
    /// five.
    pub fn find_duplicate(&self, header: &BatchHeader) -> Option<AppendInfo> {
        if !header.has_producer()
            || header.attributes.is_control()
            || PlantedBug::ExpectedBeforeDuplicate.is_active()
        {
            return None;
        }
        let inner = self.shared.inner.lock();
        match inner.derived.producers.check_batch(header, false) {
            SequenceCheck::Duplicate(original) => Some(original.append_info()),
            SequenceCheck::Valid | SequenceCheck::Rejected(_) => None,
        }
    }

    /// Appends a batch as leader of `id.term` at the next index: assigns its offset and epoch, and
    /// under LogAppendTime its timestamp; checks condition, producer epoch and sequence. A batch
    /// that is not accepted leaves a rejected entry. Readable on return, see [`Log::submit`].
    ///
    /// # Panics
    /// `id.index` is not the next index, or the term differs from that of the frame before: a new
    /// term has to begin with a blank frame.
    pub fn append_leader(
        &self,
        id: LogId,
        batch: CheckedBatch,
        condition: Option<AppendCondition>,
        now_ms: i64,
    ) -> AppendOutcome {
        let batch = batch.into_batch();
        let mut inner = self.shared.inner.lock();
        let inner = &mut *inner;
        inner.assert_next(id);
        let last = inner.derived.last;
        assert!(
            last.is_none_or(|last| last.term == id.term),
            "the term does not begin with a blank frame"
        );
        let outcome = match inner.check(&batch, id, condition.as_ref()) {
            SequenceCheck::Valid => {
                let may_stamp = !condition.is_some_and(|it| it.keeps_timestamps);
                let placed = self.append_batch(inner, id, batch, may_stamp, now_ms);
                return AppendOutcome::Appended(placed);
            }
            SequenceCheck::Duplicate(original) => AppendOutcome::Duplicate(original.append_info()),
            SequenceCheck::Rejected(rejection) => AppendOutcome::Rejected(rejection),
        };
        self.append_private_to(inner, id, &RaftOnly::RejectedEntry, now_ms);
        outcome
    }

    fn append_batch(
        &self,
        inner: &mut LogInner,
        id: LogId,
        batch: Batch,
        may_stamp: bool,
        now_ms: i64,
    ) -> AppendInfo {
        let mut header = batch.header;
        header.base_offset = inner.derived.next_offset;
        header.partition_leader_epoch = id.term;
        let is_stamped = inner.config.timestamp_type == TimestampType::LogAppendTime
            && may_stamp
            && !header.attributes.is_control()
            && !inner.is_mirror();
        if is_stamped {
            let kind = TimestampType::LogAppendTime;
            header.attributes = header.attributes.with_timestamp_type(kind);
            header.max_timestamp = now_ms;
        }
        inner.add_to_key_heads(header, &batch);
        inner
            .tail
            .charge_frames_to(&self.shared.dir.memory.unwritten);
        let frame = UnwrittenFrame {
            frame: Frame {
                header,
                payload: batch.payload,
            },
            crc_pending: is_stamped,
        };
        self.shared
            .append(inner, frame, now_ms)
            .expect("a Kafka batch has no private bytes");
        AppendInfo {
            base_offset: header.base_offset,
            next_offset: header.next_offset(),
            log_append_time_ms: if is_stamped { now_ms } else { -1 },
        }
    }

    /// Appends a raft-only frame at the next index, as leader.
    ///
    /// # Panics
    /// `id.index` is not the next index, or the term goes back.
    pub fn append_raft_only(&self, id: LogId, private: &RaftOnly) {
        let now_ms = self.shared.dir.clock.now_ms();
        let mut inner = self.shared.inner.lock();
        inner.assert_next(id);
        self.append_private_to(&mut inner, id, private, now_ms);
    }

    fn append_private_to(&self, inner: &mut LogInner, id: LogId, private: &RaftOnly, now_ms: i64) {
        let frame = UnwrittenFrame {
            frame: Frame::raft_only(id, inner.derived.next_offset, private),
            crc_pending: false,
        };
        self.shared
            .append(inner, frame, now_ms)
            .expect("private bytes encoded by this program can be decoded");
    }

    /// Appends a frame from the leader after checking its index, term and base offset.
    ///
    /// # Errors
    /// The frame does not follow the log; nothing was changed.
    pub fn append_follower(
        &self,
        frame: CheckedFrame,
        now_ms: i64,
    ) -> Result<(), FollowerAppendError> {
        let (id, frame) = frame.into_parts();
        self.append_checked(&mut self.shared.inner.lock(), id, frame, now_ms)
    }

    /// Appends a gap from the leader, in place of `indexes` committed frames that compaction has
    /// removed there. Offsets that are already in this log are left out.
    ///
    /// # Errors
    /// The gap does not follow the log; nothing was changed.
    pub fn append_gap(
        &self,
        id: LogId,
        indexes: u32,
        offsets: Range<Offset>,
        now_ms: i64,
    ) -> Result<(), FollowerAppendError> {
        let mut inner = self.shared.inner.lock();
        let log_end_offset = inner.derived.next_offset;
        let remaining = log_end_offset.clamp(offsets.start, offsets.end)..offsets.end;
        self.append_checked(&mut inner, id, Frame::gap(id, indexes, remaining), now_ms)
    }

    fn append_checked(
        &self,
        inner: &mut LogInner,
        id: LogId,
        frame: Frame,
        now_ms: i64,
    ) -> Result<(), FollowerAppendError> {
        inner.check_follows(id, &frame)?;
        inner.key_heads = None;
        inner
            .tail
            .charge_frames_to(&self.shared.dir.memory.replication);
        let frame = UnwrittenFrame {
            frame,
            crc_pending: false,
        };
        let appended = self.shared.append(inner, frame, now_ms);
        appended
            .map_err(|_| FollowerAppendError::Corrupt)
            .map(|_| ())
    }

    /// Writes everything appended so far and, under [`FlushPolicy::Fsync`](crate::FlushPolicy),
    /// syncs it, then calls `done`. Callbacks are called in the order of submission.
    pub fn submit(&self, done: CompletionCallback) {
        self.shared.submit(done);
    }

    /// Saves the vote. `done` is called when the vote is durable, in order with submissions.
    ///
    /// # Panics
    /// The vote is longer than [`VOTE_BYTES_MAX`].
    pub fn save_vote(&self, vote: Bytes, done: CompletionCallback) {
        assert!(
            vote.len() <= VOTE_BYTES_MAX,
            "a vote of {} bytes",
            vote.len()
        );
        self.shared.submit_vote(vote, done);
    }

    /// The last saved vote.
    pub fn read_vote(&self) -> Option<Bytes> {
        self.shared.inner.lock().vote.clone()
    }

    /// Whether a later vote may have been lost with the directory's journal: the replica must not
    /// take part in its group as if [`Log::read_vote`] were its last vote. True, also after
    /// restarts, until [`Log::confirm_vote`].
    pub fn vote_may_be_stale(&self) -> bool {
        self.shared.inner.lock().vote_may_be_stale
    }

    /// The saved vote is known to be above every lost one. This is saved some time later, or with
    /// the next vote.
    pub fn confirm_vote(&self) {
        self.shared.inner.lock().vote_may_be_stale = false;
        self.shared.wake();
    }

    /// Sets the committed log id. It is saved some time later, together with the log start offset.
    pub fn save_committed(&self, committed: LogId) {
        self.shared.inner.lock().committed = Some(committed);
        self.shared.wake();
    }

    /// Like [`Log::save_committed`], unless a later id is set already.
    pub fn raise_committed(&self, committed: LogId) {
        let known = &mut self.shared.inner.lock().committed;
        *known = Some(committed).max(*known);
        self.shared.wake();
    }

    /// The committed log id that was set last; after a crash, possibly an older one.
    pub fn read_committed(&self) -> Option<LogId> {
        self.shared.inner.lock().committed
    }

    /// Resets the committed log id to what was purged, because the group's leader has other
    /// entries. For a log that is about to be closed.
    pub fn forget_committed(&self) {
        self.shared.inner.lock().committed = None;
        self.shared.wake();
    }

    /// Whether the log accepts nothing any more: it was closed, or a change of its files failed.
    pub fn is_closed(&self) -> bool {
        self.shared.inner.lock().closed
    }

    /// Start and end of the log.
    pub fn state(&self) -> LogState {
        let inner = self.shared.inner.lock();
        LogState {
            purged: inner.purged,
            last: inner.derived.last,
            next_index: inner.derived.next_index(),
            log_start_offset: inner.log_start_offset,
            log_end_offset: inner.derived.next_offset,
        }
    }

    /// Each term in the log (and the purged one before it) with its first index, ascending.
    pub fn terms(&self) -> Vec<LogId> {
        self.shared.inner.lock().derived.terms.entries().to_vec()
    }

    /// The end of a leader epoch, for OffsetForLeaderEpoch.
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> EpochEnd {
        let inner = self.shared.inner.lock();
        let promotion = inner.derived.mirror.as_ref().and_then(|it| it.promotion);
        match promotion.filter(|it| {
            (0..it.epoch.0).contains(&epoch.0) && !PlantedBug::EpochsNotForgotten.is_active()
        }) {
            Some(it) => EpochEnd {
                epoch,
                end_offset: it.start_offset,
            },
            None => inner
                .derived
                .epochs
                .end_of(epoch, inner.derived.next_offset),
        }
    }

    /// `None` if the log has never been that of a mirror.
    pub fn mirror(&self) -> Option<crate::MirrorLog> {
        self.shared.inner.lock().derived.mirror.as_deref().copied()
    }

    /// The epoch that wrote, or will write, the record at `offset`; −1 if unknown.
    pub fn epoch_for_offset(&self, offset: Offset) -> LeaderEpoch {
        let inner = self.shared.inner.lock();
        inner
            .derived
            .epochs
            .epoch_at(offset)
            .unwrap_or(LeaderEpoch::UNKNOWN)
    }

    /// State of the log's producers, ascending by id.
    pub fn producers(&self) -> Vec<ProducerStateEntry> {
        self.shared.inner.lock().derived.producers.entries()
    }

    /// Forgets the transactions whose markers are committed. Without this, a log that nobody reads would keep them all.
    pub fn forget_transactions_below(&self, high_watermark: Offset) {
        let transactions = &mut self.shared.inner.lock().derived.transactions;
        transactions.forget_below(high_watermark);
    }

    /// The last stable offset for a given high watermark.
    pub fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        let mut inner = self.shared.inner.lock();
        inner
            .derived
            .transactions
            .last_stable_offset(high_watermark)
    }

    /// The last stable offset, and the same if only the transactions of jobs count.
    pub fn stable_offsets(&self, high_watermark: Offset) -> (Offset, Offset) {
        let transactions = &mut self.shared.inner.lock().derived.transactions;
        (
            transactions.last_stable_offset(high_watermark),
            transactions.visible_end(high_watermark),
        )
    }

    /// Raises the log start offset; it is never lowered. Called when a committed
    /// [`RaftOnly::LogStart`] is applied. Rolls the active segment if all its records are deleted by
    /// this.
    pub fn advance_log_start(&self, offset: Offset) {
        let mut inner = self.shared.inner.lock();
        let inner = &mut *inner;
        let offset = offset.min(inner.derived.next_offset);
        if offset <= inner.log_start_offset || inner.closed {
            return;
        }
        inner.log_start_offset = offset;
        self.shared.wake();
        let kept_from = self.shared.identity.epochs_kept_from(offset);
        inner.derived.epochs.trim_start(kept_from);
        if !inner.remote.list.segments.is_empty() {
            inner.remote.mark_unsaved(inner.committed);
        }
        if offset == inner.derived.next_offset {
            self.shared.roll_now(inner);
        }
    }

    /// The directory that has this log.
    pub fn directory(&self) -> &LogDir {
        &self._dir
    }

    /// Changes the configuration from now on.
    pub fn set_config(&self, config: LogConfig) {
        self.shared.inner.lock().config = config;
    }

    /// Whether the log is compacted.
    pub fn is_compacted(&self) -> bool {
        self.shared.inner.lock().config.compact
    }

    /// Whether the log cleaner removes records from the log: by key, or those that a job has delivered.
    pub fn is_cleaned(&self) -> bool {
        let config = &self.shared.inner.lock().config;
        config.compact || config.is_waiting
    }

    /// Total size of all segments.
    pub fn size_bytes(&self) -> u64 {
        let inner = self.shared.inner.lock();
        inner
            .segments
            .iter()
            .map(|segment| u64::from(segment.len))
            .sum()
    }

    /// The partition as people know it, such as `orders-0`: the name of its directory.
    pub fn name(&self) -> Cow<'_, str> {
        self.shared.name()
    }

    pub fn identity(&self) -> PartitionIdentity {
        self.shared.identity
    }
}

impl LogInner {
    fn is_mirror(&self) -> bool {
        self.derived
            .mirror
            .as_ref()
            .is_some_and(|it| it.mark.phase != MirrorPhase::Promoted)
    }

    fn assert_next(&self, id: LogId) {
        assert_eq!(id.index, self.derived.next_index(), "appended out of order");
        assert!(
            self.derived.last.is_none_or(|last| last.term <= id.term),
            "the term went back"
        );
    }

    fn check_follows(&self, id: LogId, frame: &Frame) -> Result<(), FollowerAppendError> {
        let expected = self.derived.next_index();
        if id.index != expected {
            return Err(FollowerAppendError::WrongIndex {
                expected,
                found: id.index,
            });
        }
        let last_term = self.derived.last.map(|last| last.term);
        if !frame.may_follow(last_term) {
            return Err(FollowerAppendError::WrongTerm {
                expected: last_term.unwrap_or(LeaderEpoch::UNKNOWN),
                found: id.term,
            });
        }
        let expected = self.derived.next_offset;
        let found = frame.header.base_offset;
        if found != expected {
            return Err(FollowerAppendError::WrongOffset { expected, found });
        }
        Ok(())
    }

    /// Whether a batch may be appended. A duplicate stays one even if the condition no longer
    /// holds.
    fn check(
        &self,
        batch: &Batch,
        id: LogId,
        condition: Option<&AppendCondition>,
    ) -> SequenceCheck {
        match self.check_producer(batch, condition) {
            SequenceCheck::Duplicate(original)
                if !PlantedBug::ExpectedBeforeDuplicate.is_active() =>
            {
                SequenceCheck::Duplicate(original)
            }
            _ if condition.is_some_and(|condition| !self.condition_holds(condition, id)) => {
                SequenceCheck::Rejected(Rejection::ConditionFailed)
            }
            _ if self.is_mirror() && condition.is_none_or(|it| it.mirror.is_none()) => {
                SequenceCheck::Rejected(Rejection::Mirror)
            }
            checked
                if let Some(expected) = condition.and_then(|it| it.expected.as_ref())
                    && (matches!(checked, SequenceCheck::Valid)
                        || PlantedBug::ExpectedBeforeDuplicate.is_active()) =>
            {
                self.check_expected(expected)
                    .map_or_else(SequenceCheck::Rejected, |()| checked)
            }
            checked => checked,
        }
    }

    fn check_producer(&self, batch: &Batch, condition: Option<&AppendCondition>) -> SequenceCheck {
        let header = &batch.header;
        let is_checked_by_caller =
            condition.is_some_and(|condition| condition.base_offset.is_some());
        if is_checked_by_caller || !header.has_producer() {
            return SequenceCheck::Valid;
        }
        let by_epoch = condition.is_some_and(|condition| condition.epoch_per_transaction);
        let producers = &self.derived.producers;
        if !header.attributes.is_control() {
            return producers.check_batch(header, by_epoch);
        }
        let Some(marker) = EndTransactionMarker::read(batch) else {
            return SequenceCheck::Valid;
        };
        let checked = producers.check_marker(header, marker, by_epoch);
        checked.map_or_else(SequenceCheck::Rejected, |()| SequenceCheck::Valid)
    }

    fn condition_holds(&self, condition: &AppendCondition, id: LogId) -> bool {
        let next_offset = self.derived.next_offset;
        let mirror = self
            .derived
            .mirror
            .as_ref()
            .map(|it| (it.mark.generation, it.mark.phase));
        condition.term.is_none_or(|term| term == id.term)
            && (condition.mirror.is_none() || condition.mirror == mirror)
            && condition
                .base_offset
                .is_none_or(|offset| offset == next_offset)
    }
}

impl LogShared {
    /// Closes the active segment, unless it has no records.
    pub(super) fn roll_now(self: &Arc<Self>, inner: &mut LogInner) {
        if !inner.closed && !inner.active().has_no_records() {
            self.roll(inner, self.dir.clock.now_ms());
            self.queue_write(inner);
        }
    }

    /// [`LogDir::expire_producers`] for one log.
    pub(crate) fn expire_producers(&self, now_ms: i64) {
        let mut inner = self.inner.lock();
        let expiration_ms = inner.config.producer_id_expiration_ms;
        let before = inner.derived.producers.len();
        inner.derived.producers.expire(now_ms, expiration_ms);
        if inner.derived.producers.len() != before {
            self.wake();
        }
    }

    /// Closes the log's files; they are reopened when needed.
    pub(crate) fn close_files(&self) {
        let inner = self.inner.lock();
        let segments = inner.segments.iter();
        segments.for_each(|segment| segment.files.close());
    }

    /// [`LogDir::maintain`] for one log. Returns the state to save in the journal.
    pub(crate) fn maintain(self: &Arc<Self>) -> Option<JournalUpdate> {
        let mut inner = self.inner.lock();
        if inner.closed {
            return None;
        }
        let state = self.journal_update(&inner);
        let next_index = inner.derived.next_index();
        let is_idle = inner.writes.is_idle_since(next_index);
        if inner.maintain_points(is_idle, self.dir.clock.monotonic()) {
            inner.writes.index_write_requested = true;
            self.queue_write(&mut inner);
        } else if is_idle && !inner.writes.depends_on_wal() {
            // A checkpoint writes and syncs the logs that use the WAL.
            if inner.active().indexes.pending_count() > 0 {
                inner.writes.index_write_requested = true;
                self.queue_write(&mut inner);
            } else if inner.writes.has_dirty() {
                self.queue_flush(&mut inner.writes);
            } else {
                inner.tail.shrink();
                inner.writes.shrink();
                let in_use = inner.segments.iter().filter(|it| !it.files.close_if_idle());
                if in_use.count() == 0 {
                    self.fall_asleep(&inner);
                    return Some(state);
                }
            }
        } else {
            // The segment before the active one may still wait for a sync.
            let older = inner.segments.iter().rev().skip(2);
            older.for_each(|segment| _ = segment.files.close_if_idle());
        }
        self.wake();
        Some(state)
    }
}
