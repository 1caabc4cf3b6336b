//! The flusher's part in the way of one log: what it takes at the beginning of a round, and what becomes of it.

use std::sync::Arc;
use std::time::Duration;

use super::backlog::Route;
use super::progress::{DirtyFiles, WorkerState};
use crate::LogIndex;
use crate::config::FlushPolicy;
use crate::dir::{DirShared, JournalUpdate};
use crate::log::{LogInner, LogShared};

/// Shortest time between updates of a log's progress in the journal.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Work of a flush round for one log.
pub(super) struct FlushWork {
    pub(super) log: Arc<LogShared>,
    pub(super) dirty: DirtyFiles,
    pub(super) has_vote: bool,
    /// The number of submissions for which the WAL could have saved the sync of the log's files.
    pub(super) small_writes: usize,
    /// The log syncs its own files because of its backlog.
    pub(super) has_backlog: bool,
    pub(super) suits_syncer: bool,
    pub(super) saved: Option<JournalUpdate>,
    /// If the round syncs the log's own files: the index below which that makes frames durable.
    reached: Option<LogIndex>,
}

impl LogInner {
    /// Whether the log's next round needs only a sync of its own files, which may take long.
    pub(super) fn suits_syncer(&self) -> bool {
        let is_large = self.writes.appends_much() || self.config.flush == FlushPolicy::Async;
        is_large && self.writes.is_sync_requested && !self.writes.has_unsaved_vote
    }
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
        let (may_use_wal, suits_syncer) = (self.may_use_wal(inner), inner.suits_syncer());
        let writes = &mut inner.writes;
        writes.flusher.begin();
        writes.flushes_begun += 1;
        writes.was_with_syncer = writes.is_with_syncer;
        writes.is_syncing = std::mem::take(&mut writes.is_sync_requested);
        let reached = writes.is_syncing.then_some(writes.written_index);
        let dirty = reached.map(|_| writes.take_dirty()).unwrap_or_default();
        let has_vote = std::mem::take(&mut writes.has_unsaved_vote);
        let is_small = may_use_wal && dirty.files.len() == 1;
        let small_writes = if is_small {
            writes.awaiting_flush.len()
        } else {
            0
        };
        let has_backlog = writes.backlog.route > Route::Wal;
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
            small_writes,
            has_backlog,
            suits_syncer,
            dirty,
            saved,
            reached,
        }
    }
}

impl FlushWork {
    /// Returns the work to the log until there is space for its vote; the flusher will retry it.
    pub(super) fn retry_later(self, dir: &DirShared) {
        let mut inner = self.log.inner.lock();
        let writes = &mut inner.writes;
        writes.flusher = WorkerState::OutOfSpace;
        writes.has_unsaved_vote = true;
        writes.is_sync_requested |= std::mem::take(&mut writes.is_syncing);
        drop(inner);
        self.log.progress.notify_all();
        dir.flusher.wait_for_space(self.log);
    }

    /// Calls the callbacks after the round has succeeded or failed.
    pub(super) fn finish(self, dir: &DirShared) {
        let failed = dir.check().is_err();
        let mut inner = self.log.inner.lock();
        let writes = &mut inner.writes;
        writes.flusher.end();
        writes.flushes_ended = writes.flushes_begun;
        writes.is_syncing = false;
        if let Some(reached) = self.reached.filter(|_| !failed) {
            writes.durable_index = writes.durable_index.max(reached);
        }
        self.log.call_back(inner);
        self.log.progress.notify_all();
    }
}
