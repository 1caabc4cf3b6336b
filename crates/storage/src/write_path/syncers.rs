//! Threads that each sync one log with large appends, beside the flusher.
//!
//! In a round of the flusher, every log waits for the slowest, and new appends wait for the next round. A few busy logs are
//! faster if each is synced again as soon as its last sync has ended, and small appends then do not wait for them. Many busy
//! logs stay in the flusher's rounds, where they can share one sync of the file system.
//!
//! What a log appends during its sync is written by the same thread afterward, all at once. So writes of different logs overlap
//! too, and the page cache can use larger groups of pages. After a pause, such a log goes straight back to a syncer, so that the
//! appending thread can read the next requests instead of writing. Under asynchronous flush, a syncer only syncs, because the
//! writes must not wait for that.
//!
//! The flusher begins no work for a log while a syncer has it, so its rounds run one at a time.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::work::{Notifier, WorkerAction};
use parking_lot::Mutex;

use super::flush_work::FlushWork;
use super::flusher::sync_and_finish;
use super::writer::write_log;
use crate::dir::DirShared;
use crate::log::{LogInner, LogShared};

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
    /// `None` once the thread has taken it.
    work: Option<FirstWork>,
    /// On the monotonic clock.
    begun_at: Duration,
}

/// The log, and its sync unless it has to be written first.
type FirstWork = (Arc<LogShared>, Option<FlushWork>);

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

    /// Takes the work of the logs with large appends out of a round, if there is an idle thread for each.
    pub(super) fn take_large(&self, works: &mut Vec<FlushWork>, now: Duration) {
        let count = works.iter().filter(|it| it.suits_syncer).count();
        if count == 0 {
            return;
        }
        let state = &mut *self.state.lock();
        if !state.is_running || count > state.jobs.iter().filter(|it| it.is_none()).count() {
            return;
        }
        let threads = state.jobs.iter_mut().zip(&self.notifiers);
        let idle = threads.filter(|(job, _)| job.is_none());
        for (work, (job, notifier)) in works.extract_if(.., |it| it.suits_syncer).zip(idle) {
            let log = Arc::clone(&work.log);
            let mut inner = log.inner.lock();
            (inner.writes.is_with_syncer, inner.writes.was_with_syncer) = (true, true);
            drop(inner);
            *job = Some(SyncJob {
                work: Some((log, Some(work))),
                begun_at: now,
            });
            notifier.notify();
        }
    }

    /// Leaves the next write of a log to an idle thread, which the caller has to wake.
    pub(super) fn take_write(
        &self,
        log: &Arc<LogShared>,
        inner: &mut LogInner,
    ) -> Option<&Arc<Notifier>> {
        // The flusher takes the two locks in the other order.
        let mut state = self.state.try_lock().filter(|it| it.is_running)?;
        let number = state.jobs.iter().position(Option::is_none)?;
        state.jobs[number] = Some(SyncJob {
            work: Some((Arc::clone(log), None)),
            begun_at: log.dir.clock.monotonic(),
        });
        inner.writes.is_with_syncer = true;
        inner.writes.is_write_left_to_syncer = inner.writes.writer.request();
        Some(&self.notifiers[number])
    }

    fn begin(&self, number: usize) -> Option<(FirstWork, Duration)> {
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
    let Some(((log, mut work), mut begun_at)) = dir.syncers.begin(number) else {
        return false;
    };
    loop {
        if let Some(work) = work {
            sync_and_finish(dir, vec![work], begun_at);
        }
        let Some(next) = continue_log(dir, &log) else {
            dir.syncers.state.lock().jobs[number] = None;
            return true;
        };
        (work, begun_at) = (Some(next), dir.clock.monotonic());
        dir.syncers.state.lock().jobs[number] = Some(SyncJob {
            work: None,
            begun_at,
        });
    }
}

/// Writes what a log has appended during its sync. Returns its next sync, or gives the log back to the other threads.
fn continue_log(dir: &DirShared, log: &Arc<LogShared>) -> Option<FlushWork> {
    if take(&mut log.inner.lock().writes.is_write_left_to_syncer) {
        let _writing = log.write_lock.lock();
        if write_log(dir, log) {
            dir.writers.notify();
        }
    }
    let mut inner = log.inner.lock();
    let is_round_due = take(&mut inner.writes.is_round_left_to_syncer);
    if is_round_due && inner.suits_syncer() {
        return Some(log.take_flush_work(&mut inner, dir.clock.monotonic()));
    }
    inner.writes.is_with_syncer = false;
    let is_write_due = take(&mut inner.writes.is_write_left_to_syncer);
    drop(inner);
    if is_write_due {
        dir.writers.push(Arc::clone(log));
    }
    if is_round_due {
        dir.flusher.push(Arc::clone(log));
    }
    None
}
