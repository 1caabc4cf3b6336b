//! Group flush: one round syncs everything that the logs of the directory have written since the
//! last round, so that all submissions share its cost. Submissions made during a round are part of
//! the next one.
//!
//! A round writes the journal (votes, and the durable indexes reached by the *previous* round), syncs the files, and calls
//! the logs back. A vote that cannot be written for lack of space is retried, and delays the submissions after it. A few
//! logs with large appends are left to the [syncers](super::syncers).

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_platform::disk::is_resource_exhausted;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::WorkerAction;

use super::flush_work::FlushWork;
use super::writer::RETRY;
use crate::dir::DirShared;

/// One iteration of the flusher's thread.
pub(crate) fn run_worker(dir: &DirShared) -> WorkerAction {
    let (backlog, is_writing) = (
        dir.backlog_bytes.load(Ordering::Relaxed),
        dir.writers.waiting_since().is_some(),
    );
    let pause = dir
        .gathering
        .lock()
        .pause(backlog, is_writing, dir.clock.monotonic());
    if pause.is_some() && dir.has_threads() {
        return WorkerAction::Wait(pause);
    }
    flush_pending(dir);
    let next = dir.timers.lock().iter().map(|(due, _)| *due).min();
    let now = dir.clock.monotonic();
    let timer = next.map(|due| due.saturating_sub(now));
    let retry = dir.flusher.lacks_space().then_some(RETRY);
    dir.flusher.next(timer.into_iter().chain(retry).min())
}

/// Flushes the queued logs. Returns whether there were any.
pub(crate) fn flush_pending(dir: &DirShared) -> bool {
    fire_timers(dir);
    if dir.flusher.lacks_space() {
        dir.flusher.retry();
    }
    let (logs, started) = (dir.flusher.take(), dir.clock.monotonic());
    if logs.is_empty() {
        return false;
    }
    dir.flusher.record_progress(started);
    let works = logs.into_iter().filter_map(|log| log.begin_flush(started));
    let mut works: Vec<FlushWork> = works.collect();
    dir.syncers.take_large(&mut works, started);
    if !works.is_empty() {
        sync_and_finish(dir, works, started);
    }
    dir.flusher.end_round(&*dir.clock);
    true
}

/// Syncs the files and votes of some logs, and calls their callbacks.
pub(super) fn sync_and_finish(dir: &DirShared, works: Vec<FlushWork>, started: Duration) {
    let (count, journal_lacks_space) = sync_files(dir, &works).unwrap_or_else(|error| {
        dir.fail("flush", &error);
        (0, false)
    });
    let ended = dir.clock.monotonic();
    dir.full.fetch_or(journal_lacks_space, Ordering::Relaxed);
    let small_writes: usize = works.iter().map(|work| work.small_writes).sum();
    dir.wal.count_small_syncs(small_writes as u64);
    if works.iter().filter(|work| work.has_backlog).count() > 1 {
        let backlog = dir.backlog_bytes.load(Ordering::Relaxed);
        dir.gathering.lock().begin(backlog, started, ended);
    }
    for work in works {
        if work.has_vote && journal_lacks_space {
            work.retry_later(dir);
        } else {
            work.finish(dir);
        }
    }
    record_round(dir, count, started, ended);
}

/// A round has made this many syncs between these times.
pub(crate) fn record_round(dir: &DirShared, synced: usize, started: Duration, ended: Duration) {
    dir.counters
        .record_flush(synced, ended.saturating_sub(started));
    if synced > 0 {
        dir.slow_flushes.lock().record(started, ended);
    }
    // files that were synced are no longer held open, so that writes that lacked descriptors can be
    // retried
    if dir.writers.lacks_space() {
        dir.writers.notify();
    }
}

/// Syncs the logs' own files and the votes. Returns the number of syncs, and whether there was no space for the votes.
fn sync_files(dir: &DirShared, works: &[FlushWork]) -> io::Result<(usize, bool)> {
    dir.check()?;
    let (journal, is_written) = {
        let mut journal = dir.journal.lock();
        for work in works {
            if let Some(saved) = &work.saved {
                journal.update(saved.clone());
            }
        }
        let is_written = match journal.write() {
            Err(error) if is_resource_exhausted(&error) => false,
            result => result.map(|()| true)?,
        };
        let votes = works.iter().any(|work| work.has_vote);
        let file = if votes && !PlantedBug::VoteNotSynced.is_active() {
            journal.unsynced()
        } else {
            None
        };
        (file, is_written)
    };
    let mut files: Vec<_> = works
        .iter()
        .flat_map(|work| work.dirty.files.clone())
        .collect();
    files.extend(journal.iter().map(|(file, _)| Arc::clone(file)));
    let directories = works.iter().filter(|work| work.dirty.directory);
    let directories: Vec<_> = directories.map(|work| &*work.log.directory).collect();
    dir.sync(&files, &directories)?;
    if let Some((file, len)) = &journal {
        dir.journal.lock().record_synced(file, *len);
    }
    Ok((files.len() + directories.len(), !is_written))
}

/// Queues logs whose flush timer has expired.
fn fire_timers(dir: &DirShared) {
    let now = dir.clock.monotonic();
    let due: Vec<_> = {
        let mut timers = dir.timers.lock();
        let due = timers.extract_if(.., |(due, _)| *due <= now);
        due.filter_map(|(_, log)| log.upgrade()).collect()
    };
    due.iter().for_each(|log| log.flush_now());
}
