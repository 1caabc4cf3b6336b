//! Group flush: one round syncs everything that the logs of the directory have written since the
//! last round, so that all submissions share its cost. Submissions made during a round are part of
//! the next one.
//!
//! A round first writes and syncs the WAL, and calls back the logs that need nothing else. Then it writes the journal
//! (votes, and the durable indexes reached by the *previous* round), syncs the files, and calls the remaining callbacks,
//! log by log in the order of submission. A vote or a round of the WAL that cannot be written for lack of space is
//! retried, and delays the submissions after it. A few logs with large appends are left to the [syncers](super::syncers).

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
    flush_pending(dir);
    let next = dir.timers.lock().iter().map(|(due, _)| *due).min();
    let end_mark = dir
        .wal
        .end_mark_due_at()
        .filter(|_| dir.check().is_ok() && !dir.flusher.lacks_space());
    let next = next.into_iter().chain(end_mark).min();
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
    let has_logs = !logs.is_empty();
    if has_logs {
        dir.flusher.record_progress(started);
    }
    let works = logs.into_iter().filter_map(|log| log.begin_flush(started));
    let mut works: Vec<FlushWork> = works.collect();
    dir.syncers.take_large(&mut works, started);
    // After the submissions were taken, so that the round has the records of all of them.
    let logged = dir.check().and_then(|()| dir.wal.flush(started));
    let wal_lacks_space = logged.as_ref().is_err_and(is_resource_exhausted);
    if let Some(error) = logged.as_ref().err().filter(|_| !wal_lacks_space) {
        dir.fail("cannot write the write-ahead log", error);
    }
    let wal_syncs = usize::from(logged.unwrap_or(false));
    if !has_logs {
        return wal_syncs > 0;
    }
    let has_works = !works.is_empty();
    let (mut ended, mut others) = (dir.clock.monotonic(), Vec::new());
    for work in works {
        if work.needs_only_wal() {
            end(dir, work, wal_lacks_space, false);
        } else {
            others.push(work);
        }
    }
    let mut synced = wal_syncs;
    if !others.is_empty() {
        let (count, synced_at) = sync_and_finish(dir, others, wal_lacks_space);
        (synced, ended) = (synced + count, synced_at);
    }
    if has_works || synced > 0 {
        record_round(dir, synced, started, ended);
    }
    dir.flusher.end_round(&*dir.clock);
    true
}

/// Syncs the files and votes of some logs, and calls their callbacks. Returns the number of syncs, and when they ended.
pub(super) fn sync_and_finish(
    dir: &DirShared,
    works: Vec<FlushWork>,
    wal_lacks_space: bool,
) -> (usize, Duration) {
    let (count, journal_lacks_space) = sync_files(dir, &works).unwrap_or_else(|error| {
        dir.fail("flush", &error);
        (0, false)
    });
    let ended = dir.clock.monotonic();
    dir.full.fetch_or(journal_lacks_space, Ordering::Relaxed);
    let small_syncs = works.iter().filter(|work| work.is_small_sync).count();
    dir.wal.count_small_syncs(small_syncs as u64);
    for work in works {
        end(dir, work, wal_lacks_space, journal_lacks_space);
    }
    (count, ended)
}

fn end(dir: &DirShared, work: FlushWork, wal_lacks_space: bool, journal_lacks_space: bool) {
    if work.has_vote && journal_lacks_space || work.has_logged && wal_lacks_space {
        dir.full.store(true, Ordering::Relaxed);
        work.retry_later(dir);
    } else {
        work.finish(dir);
    }
}

/// A round has made this many syncs between these times.
pub(super) fn record_round(dir: &DirShared, synced: usize, started: Duration, ended: Duration) {
    dir.counters
        .record_flush(synced, ended.saturating_sub(started));
    if synced > 0 {
        dir.slow_flushes.lock().record(started, ended);
    }
    // files that were synced are no longer held open, so that writes that lacked descriptors can be
    // retried
    if dir.writer.lacks_space() {
        dir.writer.notify();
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
