//! Group flush: one round syncs everything that the logs of the directory have written since the
//! last round, so that all submissions share its cost. Submissions made during a round are part of
//! the next one.
//!
//! A round writes the journal (votes, and the durable indexes reached by the *previous* round),
//! syncs the files, and then calls the callbacks, log by log in the order of submission. A vote
//! that cannot be written for lack of space is retried, and delays the submissions after it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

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
    let works: Vec<FlushWork> = dir
        .flusher
        .take()
        .into_iter()
        .map(|log| log.begin_flush())
        .collect();
    if works.is_empty() {
        return false;
    }
    dir.flusher.record_progress(dir.clock.monotonic());
    let votes_are_saved = flush(dir, &works).unwrap_or_else(|error| {
        dir.fail("flush", &error);
        true
    });
    if !votes_are_saved {
        dir.full.store(true, Ordering::Relaxed);
    }
    for work in works {
        if work.has_vote && !votes_are_saved {
            work.retry_later(dir)
        } else {
            work.finish(dir)
        }
    }
    dir.flusher.end_round(&*dir.clock);
    // files that were synced are no longer held open, so that writes that lacked descriptors can be
    // retried
    if dir.writer.lacks_space() {
        dir.writer.notify();
    }
    true
}

/// Syncs the files. Returns false if there was no space for the votes.
fn flush(dir: &DirShared, works: &[FlushWork]) -> io::Result<bool> {
    let started = dir.clock.monotonic();
    dir.check()?;
    let (journal, is_written) = {
        let mut journal = dir.journal.lock();
        for work in works {
            if let Some(saved) = &work.saved {
                journal.set(work.log.identity, saved.clone());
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
    let (synced, ended) = (files.len() + directories.len(), dir.clock.monotonic());
    dir.counters
        .record_flush(synced, ended.saturating_sub(started));
    if synced > 0 {
        dir.slow_flushes.lock().record(started, ended);
    }
    Ok(is_written)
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
