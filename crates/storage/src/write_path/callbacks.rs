//! Calls a log's submissions back in their order, each when the syncs that it waits for have ended.
//!
//! The WAL's threads, the flusher and the syncers work side by side. Whichever ends last makes the call.

use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use smallvec::SmallVec;

use super::progress::WriteProgress;
use super::submit::log_closed_error;
use crate::LogIndex;
use crate::log::{CompletionCallback, LogInner, LogShared};

/// The queue of a log keeps space for this many submissions, so that a round need not allocate any.
const SUBMISSIONS_KEPT: usize = 8;

/// A request to be called back once everything appended before it is written and, if required, synced.
pub(super) struct Submission {
    /// The callback is called when frames below this index are done.
    pub(super) next_index: LogIndex,
    /// Its part of the backlog.
    pub(super) bytes: u64,
    pub(super) is_vote: bool,
    /// If its frames are in the WAL and need no sync of the log's own files: how many rounds of the WAL have to be synced.
    pub(super) wal_rounds: Option<u64>,
    /// How many of the log's own flush rounds have to end.
    pub(super) flush_rounds: u64,
    pub(super) done: CompletionCallback,
}

pub(super) type Submissions = SmallVec<Submission, 1>;

impl LogShared {
    /// Adds what was appended since the last submission to the backlog, and returns its size.
    pub(super) fn add_to_backlog(&self, writes: &mut WriteProgress) -> u64 {
        let bytes = std::mem::take(&mut writes.unsubmitted_bytes);
        let others = self.dir.backlog_bytes.fetch_add(bytes, Ordering::Relaxed);
        writes.backlog.bytes += bytes;
        writes
            .backlog
            .choose_route(others + bytes, || self.dir.clock.monotonic());
        bytes
    }

    fn remove_from_backlog(&self, writes: &mut WriteProgress, submissions: &Submissions) {
        let bytes = submissions.iter().map(|it| it.bytes).sum();
        let before = self.dir.backlog_bytes.fetch_sub(bytes, Ordering::Relaxed);
        writes
            .backlog
            .choose_route(before, || self.dir.clock.monotonic());
        writes.backlog.bytes -= bytes;
    }

    /// Calls the callbacks that wait for nothing more. If another thread is doing that, it calls these too.
    pub(crate) fn call_back(&self, mut inner: MutexGuard<'_, LogInner>) {
        while !inner.writes.is_calling_back && !inner.writes.is_abandoned {
            let (writes, synced) = (&mut inner.writes, self.dir.wal.synced_rounds());
            let is_ready = |it: &&Submission| {
                it.wal_rounds <= Some(synced) && it.flush_rounds <= writes.flushes_ended
            };
            let count = writes.awaiting_flush.iter().take_while(is_ready).count();
            if count == 0 {
                return;
            }
            let ready: Submissions = writes.awaiting_flush.drain(..count).collect();
            if writes.awaiting_flush.is_empty() {
                writes.awaiting_flush.shrink_to(SUBMISSIONS_KEPT);
            }
            self.remove_from_backlog(writes, &ready);
            writes.is_calling_back = true;
            MutexGuard::unlocked(&mut inner, || {
                self.progress.notify_all();
                ready.into_iter().for_each(|it| (it.done)(self.dir.check()));
            });
            inner.writes.is_calling_back = false;
        }
    }

    /// Fails all pending submissions, because the directory failed or the log was deleted.
    pub(crate) fn fail_submissions(&self) {
        let mut inner = self.inner.lock();
        let writes = &mut inner.writes;
        let all = writes
            .awaiting_flush
            .drain(..)
            .chain(writes.awaiting_write.drain(..))
            .collect();
        self.remove_from_backlog(writes, &all);
        drop(inner);
        self.progress.notify_all();
        for submission in all {
            let error = self.dir.check().err().unwrap_or_else(log_closed_error);
            (submission.done)(Err(error));
        }
    }
}
