//! The flusher's part in the way of one log: what it takes at the beginning of a round, and what becomes of it.

use std::sync::Arc;
use std::time::Duration;

use super::progress::{DirtyFiles, WorkerState};
use super::submit::Submissions;
use crate::LogIndex;
use crate::dir::{DirShared, JournalUpdate};
use crate::log::{LogInner, LogShared};

/// Shortest time between updates of a log's progress in the journal.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// The queue of a log keeps space for this many submissions, so that a round need not allocate any.
const SUBMISSIONS_KEPT: usize = 8;

/// Work of a flush round for one log.
pub(super) struct FlushWork {
    pub(super) log: Arc<LogShared>,
    pub(super) dirty: DirtyFiles,
    pub(super) has_vote: bool,
    /// Some submissions depend on the round of the WAL.
    pub(super) has_logged: bool,
    /// The WAL could have saved the sync of the log's files.
    pub(super) is_small_sync: bool,
    /// The log has large appends, and needs only a sync of its own files.
    pub(super) is_large: bool,
    pub(super) saved: Option<JournalUpdate>,
    /// If the round syncs the log's own files: the index below which that makes frames durable.
    reached: Option<LogIndex>,
    submissions: Submissions,
}

impl LogShared {
    /// Takes the work for the flusher, unless a syncer has the log.
    pub(super) fn begin_flush(self: &Arc<Self>, now: Duration) -> Option<FlushWork> {
        let mut inner = self.inner.lock();
        if inner.writes.is_with_syncer {
            inner.writes.is_round_left_to_syncer = true;
            return None;
        }
        Some(self.take_flush_work(&mut inner, now))
    }

    pub(super) fn take_flush_work(
        self: &Arc<Self>,
        inner: &mut LogInner,
        now: Duration,
    ) -> FlushWork {
        let may_use_wal = self.may_use_wal(inner);
        let writes = &mut inner.writes;
        let is_large = writes.suits_syncer();
        writes.flusher.begin();
        writes.was_with_syncer = writes.is_with_syncer;
        let submissions: Submissions = writes.awaiting_flush.drain(..).collect();
        writes.awaiting_flush.shrink_to(SUBMISSIONS_KEPT);
        writes.in_flush = submissions.len();
        writes.previous_round_bytes = std::mem::take(&mut writes.round_bytes);
        writes.is_syncing = std::mem::take(&mut writes.is_sync_requested);
        let reached = writes.is_syncing.then_some(writes.written_index);
        let dirty = reached.map(|_| writes.take_dirty()).unwrap_or_default();
        let has_vote = submissions.iter().any(|submission| submission.is_vote);
        let has_logged = submissions.iter().any(|submission| submission.is_logged);
        // Log maintenance saves the progress of the logs that use the WAL.
        let due = writes.is_syncing && now.saturating_sub(writes.journaled_at) >= PROGRESS_INTERVAL;
        if due {
            writes.journaled_at = now;
        }
        let saved = (due || has_vote) && !writes.is_abandoned;
        let saved = saved.then(|| self.journal_update(inner));
        FlushWork {
            log: Arc::clone(self),
            has_vote,
            has_logged,
            is_large,
            is_small_sync: may_use_wal && dirty.files.len() == 1,
            dirty,
            saved,
            reached,
            submissions,
        }
    }
}

impl FlushWork {
    /// Whether the round of the WAL is all that the submissions wait for.
    pub(super) fn needs_only_wal(&self) -> bool {
        self.reached.is_none() && !self.has_vote
    }

    /// Returns the work to the log until there is space for its vote or its records; the flusher will retry it.
    pub(super) fn retry_later(self, dir: &DirShared) {
        let mut inner = self.log.inner.lock();
        let writes = &mut inner.writes;
        writes.flusher = WorkerState::OutOfSpace;
        writes.in_flush = 0;
        writes.is_sync_requested |= std::mem::take(&mut writes.is_syncing);
        let earlier = self.submissions.into_iter().collect();
        let later = std::mem::replace(&mut writes.awaiting_flush, earlier);
        writes.awaiting_flush.extend(later);
        drop(inner);
        self.log.progress.notify_all();
        dir.flusher.wait_for_space(self.log);
    }

    /// Calls the callbacks after the round has succeeded or failed.
    pub(super) fn finish(self, dir: &DirShared) {
        let failed = dir.check().is_err();
        let mut inner = self.log.inner.lock();
        inner.writes.flusher.end();
        inner.writes.is_syncing = false;
        if let Some(reached) = self.reached.filter(|_| !failed) {
            inner.writes.durable_index = inner.writes.durable_index.max(reached);
        }
        drop(inner);
        self.log.progress.notify_all();
        if self.submissions.is_empty() {
            return;
        }
        for submission in self.submissions {
            (submission.done)(dir.check());
        }
        // Only now may later submissions be called back.
        self.log.inner.lock().writes.in_flush = 0;
    }
}
