//! Queues of logs that wait for a thread of their directory.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_platform::work::{Notifier, WorkerAction, lane_of};
use parking_lot::Mutex;

use super::together::postpone;
use crate::log::LogShared;

/// Logs in order of arrival. A log is in a queue at most once, which its own state ensures.
#[derive(Default)]
pub(crate) struct WorkQueue {
    state: Mutex<WorkQueueState>,
    pub(crate) notifier: Arc<Notifier>,
}

#[derive(Default)]
struct WorkQueueState {
    ready: Vec<Arc<LogShared>>,
    /// Found no space; retried after a pause.
    without_space: Vec<Arc<LogShared>>,
    /// The thread has been woken for the ready logs.
    is_woken: bool,
    stopped: bool,
    /// While there is work: when it arrived or last made progress, on the monotonic clock.
    progress_at: Option<Duration>,
}

impl WorkQueue {
    pub(crate) fn push(&self, log: Arc<LogShared>) {
        self.add(log, true);
    }

    /// Like [`WorkQueue::push`], but the thread may be woken [later](super::submit_together).
    pub(crate) fn push_with_others(&self, log: Arc<LogShared>) {
        self.add(log, !postpone(&self.notifier));
    }

    fn add(&self, log: Arc<LogShared>, wakes: bool) {
        let must_wake = {
            let mut state = self.state.lock();
            state
                .progress_at
                .get_or_insert_with(|| log.dir.clock.monotonic());
            state.ready.push(log);
            wakes && !std::mem::replace(&mut state.is_woken, true)
        };
        if must_wake {
            self.notifier.notify();
        }
    }

    /// Puts a log aside until the next [`WorkQueue::retry`].
    pub(crate) fn wait_for_space(&self, log: Arc<LogShared>) {
        self.state.lock().without_space.push(log);
    }

    /// Makes the logs that wait for space ready again.
    pub(crate) fn retry(&self) {
        let mut state = self.state.lock();
        let without_space = std::mem::take(&mut state.without_space);
        state.ready.extend(without_space);
    }

    pub(crate) fn lacks_space(&self) -> bool {
        !self.state.lock().without_space.is_empty()
    }

    pub(crate) fn take(&self) -> Vec<Arc<LogShared>> {
        let mut state = self.state.lock();
        state.is_woken = false;
        std::mem::take(&mut state.ready)
    }

    /// The thread has begun or completed a step of its work.
    pub(crate) fn record_progress(&self, now: Duration) {
        self.state.lock().progress_at = Some(now);
    }

    /// Like [`WorkQueue::record_progress`], for a step that another thread may have taken.
    pub(crate) fn record_progress_if_busy(&self, now: Duration) {
        if let Some(at) = &mut self.state.lock().progress_at {
            *at = now;
        }
    }

    /// The thread has finished the logs that it took.
    pub(super) fn end_round(&self, clock: &dyn Clock) {
        let mut state = self.state.lock();
        state.progress_at = (!state.ready.is_empty()).then(|| clock.monotonic());
    }

    /// Since when the work has made no progress; `None` if there is no work.
    pub(crate) fn waiting_since(&self) -> Option<Duration> {
        self.state.lock().progress_at
    }

    /// What the thread does after an iteration: it waits until a log is ready, at most for this
    /// long, and ends once the queue was stopped and is empty.
    pub(super) fn next(&self, at_most: Option<Duration>) -> WorkerAction {
        let state = self.state.lock();
        if state.stopped && state.ready.is_empty() {
            WorkerAction::Stop
        } else {
            WorkerAction::Wait(at_most)
        }
    }

    /// Wakes the thread, to check for other changes.
    pub(crate) fn notify(&self) {
        self.notifier.notify();
    }

    /// Ends the thread once the queue is empty.
    pub(crate) fn stop(&self) {
        self.state.lock().stopped = true;
        self.notifier.notify();
    }
}

/// The queues of a directory's writers. A log always joins the same one.
pub(crate) struct WriterQueues(pub(super) Box<[WorkQueue]>);

impl WriterQueues {
    pub(crate) fn new(count: usize) -> WriterQueues {
        WriterQueues((0..count.max(1)).map(|_| WorkQueue::default()).collect())
    }

    pub(super) fn of(&self, log: &LogShared) -> &WorkQueue {
        &self.0[lane_of(log.identity.group_id, self.0.len())]
    }

    pub(crate) fn push(&self, log: Arc<LogShared>) {
        self.of(&log).push(log);
    }

    pub(crate) fn notifiers(&self) -> Vec<Arc<Notifier>> {
        self.0.iter().map(|it| Arc::clone(&it.notifier)).collect()
    }

    pub(crate) fn lacks_space(&self) -> bool {
        self.0.iter().any(WorkQueue::lacks_space)
    }

    pub(crate) fn waiting_since(&self) -> Option<Duration> {
        self.0.iter().filter_map(WorkQueue::waiting_since).min()
    }

    pub(crate) fn notify(&self) {
        self.0.iter().for_each(WorkQueue::notify);
    }

    pub(crate) fn stop(&self) {
        self.0.iter().for_each(WorkQueue::stop);
    }
}
