//! Threads that each sync one log with large appends, beside the flusher.
//!
//! In a round of the flusher, every log waits for the slowest, and new appends wait for the next round. A few busy logs are
//! faster if each is synced again as soon as its last sync has ended, and small appends then do not wait for them. Many busy
//! logs stay in the flusher's rounds, where they can share one sync of the file system.
//!
//! The flusher begins no work for a log while a syncer has it, so its callbacks stay in order.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::work::{Notifier, WorkerAction};
use parking_lot::Mutex;

use super::flush_work::FlushWork;
use super::flusher::{record_round, sync_and_finish};
use crate::dir::DirShared;
use crate::log::LogShared;

const SYNCERS: usize = 8;

#[derive(Default)]
pub(crate) struct Syncers {
    state: Mutex<SyncersState>,
    pub(crate) notifiers: [Arc<Notifier>; SYNCERS],
}

#[derive(Default)]
struct SyncersState {
    /// The threads exist, and have not been told to end.
    is_running: bool,
    jobs: [Option<SyncJob>; SYNCERS],
}

struct SyncJob {
    log: Arc<LogShared>,
    /// `None` once the thread has taken it.
    work: Option<FlushWork>,
    /// On the monotonic clock.
    begun_at: Duration,
    /// The log has asked for another round, and returns to the flusher's queue afterwards.
    is_due_again: bool,
}

impl Syncers {
    /// Call this before the threads are started.
    pub(crate) fn start(&self) {
        self.state.lock().is_running = true;
    }

    /// Ends each thread when it has finished its work.
    pub(crate) fn stop(&self) {
        self.state.lock().is_running = false;
        self.notifiers.iter().for_each(|it| it.notify());
    }

    /// When the oldest sync in progress was requested.
    pub(crate) fn waiting_since(&self) -> Option<Duration> {
        let state = self.state.lock();
        state.jobs.iter().flatten().map(|it| it.begun_at).min()
    }

    /// Removes the logs that are being synced from a round of the flusher. They are queued again later.
    pub(super) fn postpone_busy(&self, logs: &mut Vec<Arc<LogShared>>) {
        for job in self.state.lock().jobs.iter_mut().flatten() {
            if let Some(at) = logs.iter().position(|it| Arc::ptr_eq(it, &job.log)) {
                logs.remove(at);
                job.is_due_again = true;
            }
        }
    }

    /// Takes the work of the logs with large appends out of a round, if there is an idle thread for each.
    pub(super) fn take_large(&self, works: &mut Vec<FlushWork>, now: Duration) {
        let count = works.iter().filter(|it| it.is_large).count();
        if count == 0 {
            return;
        }
        let state = &mut *self.state.lock();
        if !state.is_running || count > state.jobs.iter().filter(|it| it.is_none()).count() {
            return;
        }
        let threads = state.jobs.iter_mut().zip(&self.notifiers);
        let idle = threads.filter(|(job, _)| job.is_none());
        for (work, (job, notifier)) in works.extract_if(.., |it| it.is_large).zip(idle) {
            *job = Some(SyncJob {
                log: Arc::clone(&work.log),
                work: Some(work),
                begun_at: now,
                is_due_again: false,
            });
            notifier.notify();
        }
    }

    fn begin(&self, number: usize) -> Option<(FlushWork, Duration)> {
        let mut state = self.state.lock();
        let job = state.jobs[number].as_mut()?;
        Some((job.work.take()?, job.begun_at))
    }
}

/// One iteration of the thread with this number.
pub(crate) fn run_worker(dir: &DirShared, number: usize) -> WorkerAction {
    run_job(dir, number);
    let state = dir.syncers.state.lock();
    if state.is_running || state.jobs[number].is_some() {
        WorkerAction::Wait(None)
    } else {
        WorkerAction::Stop
    }
}

/// Does the work of all syncers on the caller's thread. Returns whether there was any.
pub(crate) fn run_pending(dir: &DirShared) -> bool {
    (0..SYNCERS).filter(|it| run_job(dir, *it)).count() > 0
}

fn run_job(dir: &DirShared, number: usize) -> bool {
    let Some((work, begun_at)) = dir.syncers.begin(number) else {
        return false;
    };
    let (synced, ended) = sync_and_finish(dir, vec![work], false);
    record_round(dir, synced, begun_at, ended);
    let job = dir.syncers.state.lock().jobs[number].take();
    if let Some(job) = job.filter(|it| it.is_due_again) {
        dir.flusher.push(job.log);
    }
    true
}
