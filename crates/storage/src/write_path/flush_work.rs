//! The flusher's part in the way of one log: what it takes at the beginning of a round, and what becomes of it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::progress::{DirtyFiles, WorkerState};
use super::submit::Submission;
use crate::LogIndex;
use crate::dir::{DirShared, JournaledState};
use crate::log::LogShared;

/// Shortest time between updates of a log's progress in the journal.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// Work of a flush round for one log.
pub(super) struct FlushWork {
    pub(super) log: Arc<LogShared>,
    pub(super) dirty: DirtyFiles,
    pub(super) has_vote: bool,
    pub(super) saved: Option<JournaledState>,
    reached: LogIndex,
    submissions: VecDeque<Submission>,
}

impl LogShared {
    /// Takes the work for the flusher.
    pub(super) fn begin_flush(self: Arc<Self>) -> FlushWork {
        let now = self.dir.clock.monotonic();
        let mut inner = self.inner.lock();
        let writes = &mut inner.writes;
        writes.flusher.begin();
        let submissions = std::mem::take(&mut writes.awaiting_flush);
        writes.in_flush = submissions.len();
        let dirty = writes.take_dirty();
        let reached = writes.written_index;
        let has_vote = submissions.iter().any(|submission| submission.is_vote);
        let due = now.saturating_sub(writes.journaled_at) >= PROGRESS_INTERVAL;
        if due {
            writes.journaled_at = now;
        }
        let saved = (due || has_vote) && !writes.is_abandoned;
        let saved = saved.then(|| inner.journaled_state());
        drop(inner);
        FlushWork {
            log: self,
            dirty,
            has_vote,
            saved,
            reached,
            submissions,
        }
    }
}

impl FlushWork {
    /// Returns the work to the log until there is space for its vote; the flusher will retry it.
    pub(super) fn retry_later(self, dir: &DirShared) {
        let mut inner = self.log.inner.lock();
        let writes = &mut inner.writes;
        writes.flusher = WorkerState::OutOfSpace;
        writes.in_flush = 0;
        let later = std::mem::replace(&mut writes.awaiting_flush, self.submissions);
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
        if !failed {
            inner.writes.durable_index = inner.writes.durable_index.max(self.reached);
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
