//! The threads that write the rounds of the WAL. Each takes the queued records, writes and syncs them, and calls back the logs
//! whose records have become durable. Several work at once if rounds [overlap](super::overlap).

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_platform::disk::{DiskFile, is_resource_exhausted};
use ottla_platform::work::{HAS_THREADS, WorkerAction};

use super::format::{PAGE, complete_round};
use super::overlap::WAL_ROUNDS_MAX;
use crate::dir::DirShared;
use crate::write_path::flusher::record_round;
use crate::write_path::writer::RETRY;

/// Bytes to write and sync.
pub(super) struct Round {
    /// The handle of the round's thread.
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) position: u64,
    pub(super) bytes: Vec<u8>,
    /// The file's second page, if the end mark is due.
    pub(super) end_mark: Option<Vec<u8>>,
    pub(super) salt: u64,
    pub(super) sequence: u64,
    /// On the monotonic clock.
    pub(super) begun_at: Duration,
}

/// What a thread does next. The simulator lets time pass between the steps.
#[derive(Default)]
enum Task {
    #[default]
    Idle,
    Write(Round),
    /// The same, after a file system that copies on write had no space.
    Retry(Round),
    Sync(Round),
    /// The thread is in a step of a round that began at this time.
    Busy(Duration),
}

/// The tasks of all threads.
#[derive(Default)]
pub(super) struct RoundThreads([Task; WAL_ROUNDS_MAX]);

impl RoundThreads {
    pub(super) fn first_idle(&self) -> Option<usize> {
        self.0.iter().position(|it| matches!(it, Task::Idle))
    }

    pub(super) fn busy(&self) -> usize {
        self.0.iter().filter(|it| !matches!(it, Task::Idle)).count()
    }

    pub(super) fn lack_space(&self) -> bool {
        self.0.iter().any(|it| matches!(it, Task::Retry(_)))
    }

    /// When the oldest round in progress began.
    pub(super) fn waiting_since(&self) -> Option<Duration> {
        self.0.iter().filter_map(Task::begun_at).min()
    }
}

impl Task {
    fn begun_at(&self) -> Option<Duration> {
        match self {
            Task::Idle => None,
            Task::Write(round) | Task::Retry(round) | Task::Sync(round) => Some(round.begun_at),
            Task::Busy(begun_at) => Some(*begun_at),
        }
    }
}

/// One iteration of the thread with this number.
pub(crate) fn run_worker(dir: &DirShared, number: usize) -> WorkerAction {
    while step(dir, number) {
        if !HAS_THREADS {
            return WorkerAction::Wait(Some(Duration::ZERO));
        }
    }
    let state = dir.wal.state.lock();
    if state.is_stopped {
        return WorkerAction::Stop;
    }
    // Otherwise a busy thread finds the end mark due after its round.
    let sets_timer = state.threads.busy() == 0 && dir.check().is_ok();
    let end_mark = state.end_mark_due_at().filter(|_| sets_timer);
    WorkerAction::Wait(match state.threads.0[number] {
        Task::Retry(_) => Some(RETRY),
        _ => end_mark.map(|due| due.saturating_sub(dir.clock.monotonic())),
    })
}

/// Does the work of all threads on the caller's. Returns whether there was any.
pub(crate) fn run_pending(dir: &DirShared) -> bool {
    let mut has_worked = false;
    for number in 0..WAL_ROUNDS_MAX {
        while step(dir, number) {
            has_worked = true;
        }
    }
    has_worked
}

/// Returns whether the thread has made progress.
fn step(dir: &DirShared, number: usize) -> bool {
    let mut state = dir.wal.state.lock();
    let Some(begun_at) = state.threads.0[number].begun_at() else {
        let begin = |()| {
            dir.wal
                .begin_round(&mut state, number, dir.clock.monotonic())
        };
        let round = dir.check().ok().and_then(begin);
        return round
            .map(|it| state.threads.0[number] = Task::Write(it))
            .is_some();
    };
    let task = std::mem::replace(&mut state.threads.0[number], Task::Busy(begun_at));
    drop(state);
    let next = match task {
        // A callback of this thread is stopping the directory.
        Task::Idle | Task::Busy(_) => return false,
        Task::Write(mut round) => {
            complete_round(&mut round.bytes, round.salt, round.sequence, round.position);
            write(dir, round)
        }
        Task::Retry(round) => write(dir, round),
        Task::Sync(round) => sync(dir, round),
    };
    let has_progressed = !matches!(next, Task::Retry(_));
    dir.wal.state.lock().threads.0[number] = next;
    has_progressed
}

fn write(dir: &DirShared, mut round: Round) -> Task {
    let mut end_mark = round.end_mark.iter();
    let written = end_mark
        .try_for_each(|page| round.file.write_all_at(page, PAGE))
        .and_then(|()| round.file.write_all_at(&round.bytes, round.position));
    match written {
        Ok(()) => Task::Sync(round),
        Err(error) if is_resource_exhausted(&error) => {
            dir.full.store(true, Ordering::Relaxed);
            for log in dir.open_logs() {
                log.progress.notify_all();
            }
            // The disk has responded, so it is not stalled.
            round.begun_at = dir.clock.monotonic();
            Task::Retry(round)
        }
        Err(error) => {
            dir.fail("cannot write the write-ahead log", &error);
            Task::Idle
        }
    }
}

/// After a failure, neither this round nor a later one ever counts as synced.
fn sync(dir: &DirShared, round: Round) -> Task {
    if let Err(error) = round.file.sync_data() {
        dir.fail("cannot write the write-ahead log", &error);
        return Task::Idle;
    }
    let (begun_at, now) = (round.begun_at, dir.clock.monotonic());
    record_round(dir, 1, begun_at, now);
    for log in dir.wal.end_round(round, now) {
        log.call_back(log.inner.lock());
    }
    Task::Idle
}

#[cfg(test)]
mod tests;
