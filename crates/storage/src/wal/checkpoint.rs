//! The checkpoint thread: creates the WAL when it is first needed, and makes sealed files reusable.
//!
//! A checkpoint writes and syncs the segments of all logs that have records in a file, a few logs in each step. Then it
//! erases what the file still holds of its previous generation, and gives the file a new header. So a record stays in the
//! WAL for at most three turns, and under a steady load little has to be erased, because new rounds overwrite it. No step waits for another thread: a log that the writer or the flusher is working on is
//! tried again later.
//!
//! The rounds of the WAL wait behind a checkpoint's writes. So a checkpoint that has time syncs few logs in each step, and
//! then rests for as long as that took.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_platform::disk::is_resource_exhausted;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::WorkerAction;

use super::files::{self, NewFiles};
use super::queue::WalFile;
use crate::dir::DirShared;
use crate::log::LogShared;
use crate::write_path::{log_closed_error, sync_written, writer};
use crate::{LogIndex, PartitionIdentity};

/// A checkpoint has time for this long, and only if it has at most this many logs.
const UNHURRIED_TIME: Duration = Duration::from_secs(5);
const UNHURRIED_LOGS_MAX: usize = 2_000;
/// It then takes about this many steps. A sync for each of many logs would cost more CPU time than their records did.
const UNHURRIED_STEPS: usize = 64;
/// The number of logs that a step writes and syncs otherwise.
const LOGS_PER_STEP: usize = 128;
/// The pause while other threads work on the remaining logs.
const BUSY_PAUSE: Duration = Duration::from_millis(1);
/// The pause while there is no space, and between the checks of a caller that waits.
const RETRY: Duration = Duration::from_millis(100);
/// The WAL is created only if the disk has this many times its size free, beyond the reserve.
const FREE_SPACE_FACTOR: u64 = 4;

/// What the thread is doing.
#[derive(Default)]
pub(super) enum Checkpointer {
    /// The WAL does not exist.
    #[default]
    Unused,
    Creating(NewFiles),
    Idle,
    Syncing {
        /// The logs of the oldest sealed file that remain, each with the index below which its frames must become durable.
        logs: VecDeque<(Arc<LogShared>, LogIndex)>,
        /// On the monotonic clock.
        unhurried_until: Duration,
        /// The number of logs in each step until then.
        step_logs: usize,
    },
    Erasing {
        erased_end: u64,
    },
}

/// The result of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Progressed,
    /// The same, and the disk is left to others for this long.
    Rests(Duration),
    /// There is nothing to do for this long, or until the thread is woken.
    Paused(Option<Duration>),
}

/// One iteration of the thread.
pub(crate) fn run_worker(dir: &DirShared) -> WorkerAction {
    if dir.wal.state.lock().is_stopped {
        return WorkerAction::Stop;
    }
    match step(dir) {
        Step::Progressed => WorkerAction::Wait(Some(Duration::ZERO)),
        Step::Rests(time) => WorkerAction::Wait(Some(time)),
        Step::Paused(at_most) => WorkerAction::Wait(at_most),
    }
}

/// Takes one step on the caller's thread. Returns whether there was anything to do.
pub(crate) fn run_pending(dir: &DirShared) -> bool {
    dir.wal.is_enabled()
        && !dir.wal.state.lock().is_stopped
        && !matches!(step(dir), Step::Paused(_))
}

fn step(dir: &DirShared) -> Step {
    if dir.check().is_err() {
        return Step::Paused(None);
    }
    let checkpointer = &mut *dir.wal.checkpointer.lock();
    let result = match checkpointer {
        Checkpointer::Unused | Checkpointer::Creating(_) => create(dir, checkpointer),
        Checkpointer::Idle => Ok(begin(dir, checkpointer)),
        Checkpointer::Syncing { logs, .. } if logs.is_empty() => complete(dir, checkpointer, 0),
        &mut Checkpointer::Erasing { erased_end } => complete(dir, checkpointer, erased_end),
        Checkpointer::Syncing {
            logs,
            unhurried_until,
            step_logs,
        } => continue_syncing(dir, logs, *unhurried_until, *step_logs),
    };
    let lacks_space = result.as_ref().is_err_and(is_resource_exhausted);
    dir.wal.state.lock().lacks_space = lacks_space;
    result.unwrap_or_else(|error| {
        if !lacks_space {
            dir.fail(
                "cannot complete a checkpoint of the write-ahead log",
                &error,
            );
        }
        dir.wal.checkpoint_ended.notify_all();
        Step::Paused(Some(RETRY))
    })
}

/// Takes a step in the creation of the WAL. Without enough space it gives up, until the WAL has been missed again.
fn create(dir: &DirShared, checkpointer: &mut Checkpointer) -> io::Result<Step> {
    let wal = &dir.wal;
    if wal.small_syncs.load(Ordering::Relaxed) < wal.options.syncs_before_start() {
        return Ok(Step::Paused(None));
    }
    match continue_creation(dir, std::mem::take(checkpointer)) {
        Ok(next) => *checkpointer = next,
        Err(error) if is_resource_exhausted(&error) => {
            wal.small_syncs.store(0, Ordering::Relaxed);
            files::remove(dir)?;
            return Ok(Step::Paused(None));
        }
        Err(error) => return Err(error),
    }
    Ok(Step::Progressed)
}

fn continue_creation(dir: &DirShared, checkpointer: Checkpointer) -> io::Result<Checkpointer> {
    let options = dir.wal.options;
    let Checkpointer::Creating(mut new) = checkpointer else {
        let needed = options.bytes.saturating_mul(FREE_SPACE_FACTOR);
        if dir.disk.free_bytes(&dir.path)? < needed.saturating_add(dir.reserve_bytes) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        return NewFiles::create(dir, options.file_bytes()).map(Checkpointer::Creating);
    };
    if !new.fill()? {
        return Ok(Checkpointer::Creating(new));
    }
    for (file, header) in new.finish(dir)? {
        dir.wal.state.lock().add_empty(file, header, 0);
    }
    dir.wal.set_active(true);
    tracing::info!(
        directory = %dir.path.display(), bytes = options.bytes,
        "Created a write-ahead log for small writes; it is removed at a clean shutdown"
    );
    Ok(Checkpointer::Idle)
}

/// Begins the checkpoint of a sealed file. Seals the current one if it is old.
fn begin(dir: &DirShared, checkpointer: &mut Checkpointer) -> Step {
    let now = dir.clock.monotonic();
    let mut state = dir.wal.state.lock();
    if dir.wal.is_active() && state.begin_with_empty_round(now) {
        dir.wal.wake_for_round(&state);
    }
    let Some(sealed) = state.sealed.front() else {
        return match state.seal_due_at() {
            Some(due) if due <= now && state.seal_soon() => Step::Progressed,
            Some(due) if due <= now => Step::Paused(None),
            due => Step::Paused(due.map(|due| due - now)),
        };
    };
    let logs: Vec<_> = sealed.logs.values().map(|it| Arc::clone(&it.0)).collect();
    drop(state);
    let with_index = |log: Arc<LogShared>| {
        let logged_index = log.inner.lock().writes.logged_index;
        (log, logged_index)
    };
    let is_small = logs.len() <= UNHURRIED_LOGS_MAX;
    *checkpointer = Checkpointer::Syncing {
        step_logs: (logs.len() / UNHURRIED_STEPS).max(1),
        logs: logs.into_iter().map(with_index).collect(),
        unhurried_until: if is_small { now + UNHURRIED_TIME } else { now },
    };
    Step::Progressed
}

fn continue_syncing(
    dir: &DirShared,
    logs: &mut VecDeque<(Arc<LogShared>, LogIndex)>,
    unhurried_until: Duration,
    step_logs: usize,
) -> io::Result<Step> {
    let began = dir.clock.monotonic();
    if began >= unhurried_until || dir.wal.state.lock().is_checkpoint_urgent() {
        return sync_some(dir, logs, LOGS_PER_STEP);
    }
    Ok(match sync_some(dir, logs, step_logs)? {
        Step::Progressed => Step::Rests(dir.clock.monotonic().saturating_sub(began)),
        other => other,
    })
}

fn sync_some(
    dir: &DirShared,
    logs: &mut VecDeque<(Arc<LogShared>, LogIndex)>,
    count_max: usize,
) -> io::Result<Step> {
    let count = logs.len().min(count_max);
    let mut some: Vec<_> = logs.drain(..count).collect();
    let is_left = |(log, index): &(Arc<LogShared>, LogIndex)| {
        let inner = log.inner.lock();
        if !inner.writes.is_checkpointed(*index) {
            return !PlantedBug::WalReusedEarly.is_active();
        }
        // From now on, a start has to take invalid frames below this index for corruption.
        let update = (!inner.closed).then(|| log.journal_update(&inner));
        drop(inner);
        update
            .into_iter()
            .for_each(|it| dir.journal.lock().update(it));
        false
    };
    some.retain(is_left);
    for (log, index) in &some {
        writer::write_below(dir, log, *index);
    }
    let synced = sync_written(dir, some.iter().map(|it| &it.0));
    some.retain(is_left);
    let is_out_of_space = |it: &(Arc<LogShared>, _)| it.0.inner.lock().writes.is_out_of_space();
    let (left, lacks_space) = (some.len(), some.iter().any(is_out_of_space));
    logs.extend(some);
    synced?;
    if left < count {
        Ok(Step::Progressed)
    } else if lacks_space {
        Err(io::ErrorKind::StorageFull.into())
    } else {
        Ok(Step::Paused(Some(BUSY_PAUSE)))
    }
}

/// Makes the oldest sealed file reusable, after all its frames have become durable in their segments.
fn complete(dir: &DirShared, checkpointer: &mut Checkpointer, erased_end: u64) -> io::Result<Step> {
    let oldest = |it: &WalFile| {
        let stale = it.position..it.stale_end;
        (Arc::clone(&it.handles.own), it.header, stale, it.rounds_end)
    };
    let oldest = dir.wal.state.lock().sealed.front().map(oldest);
    if let Some((file, header, stale, rounds_end)) = oldest {
        // A late write would land in the file's next generation.
        if dir.wal.synced_rounds() < rounds_end {
            return Ok(Step::Paused(Some(BUSY_PAUSE)));
        }
        // A WAL that is not active is about to be removed.
        if !stale.is_empty() && dir.wal.is_active() {
            let erased_to =
                files::write_some_zeros(&*file, stale.start.max(erased_end)..stale.end)?;
            *checkpointer = Checkpointer::Erasing {
                erased_end: erased_to,
            };
            if erased_to < stale.end {
                return Ok(Step::Progressed);
            }
        }
        dir.sync_journal_if_room()?;
        // The two files take turns.
        let header = files::begin_generation(&*file, header.generation + 2, header.file_bytes)?;
        dir.wal.state.lock().complete_checkpoint(header);
    }
    *checkpointer = Checkpointer::Idle;
    dir.wal.checkpoint_ended.notify_all();
    Ok(Step::Progressed)
}

impl DirShared {
    /// Waits until the WAL has none of the records that a log has added so far for frames below an index. The caller must
    /// not hold the log's lock. Blocks.
    ///
    /// # Errors
    /// The directory has failed, or there is no space to write the frames of one of its logs.
    pub(crate) fn release_from_wal(
        &self,
        identity: PartitionIdentity,
        below: LogIndex,
    ) -> io::Result<()> {
        self.wait_for_checkpoint(|file| file.logs.get(&identity).is_some_and(|it| it.1 < below))
    }

    /// Makes appends sync their own segments from now on, and waits until the WAL has no records. Blocks.
    pub(crate) fn drain_wal(&self) -> io::Result<()> {
        // A WAL that is being created must not become active afterwards.
        let checkpointer = self.wal.checkpointer.lock();
        let exists = matches!(
            *checkpointer,
            Checkpointer::Idle | Checkpointer::Syncing { .. } | Checkpointer::Erasing { .. }
        );
        if exists {
            self.wal.set_active(false);
        } else {
            self.wal.stop();
        }
        drop(checkpointer);
        self.wait_for_checkpoint(|file| !file.logs.is_empty())
    }

    /// Removes the files of a WAL that was drained, after the threads have ended.
    pub(crate) fn remove_wal(&self) -> io::Result<()> {
        if self.wal.state.lock().needs_replay {
            return Err(io::Error::other(
                "the write-ahead log has records that are not in their segments",
            ));
        }
        files::remove(self)
    }

    /// Waits for the checkpoint of the newest file that `is_affected` selects now.
    fn wait_for_checkpoint(&self, is_affected: impl Fn(&WalFile) -> bool) -> io::Result<()> {
        let mut state = self.wal.state.lock();
        let affected = state.used_files().rfind(|file| is_affected(file));
        let Some(generation) = affected.map(|file| file.header.generation) else {
            return Ok(());
        };
        let is_awaited = |file: &WalFile| file.header.generation == generation;
        if !state.sealed.iter().any(is_awaited) {
            state.seal_soon();
        }
        self.wal.notifier.notify();
        loop {
            if state.is_stopped {
                break Err(log_closed_error());
            }
            if !state.used_files().any(is_awaited) {
                break Ok(());
            }
            if let Err(error) = self.check() {
                break Err(error);
            }
            state.is_checkpoint_awaited = true;
            if self.has_threads() {
                self.wal.checkpoint_ended.wait_for(&mut state, RETRY);
            } else {
                drop(state);
                self.run_pending();
                state = self.wal.state.lock();
            }
            if state.lacks_space || state.threads.lack_space() {
                break Err(io::ErrorKind::StorageFull.into());
            }
        }
    }
}
