//! The writers: they write appended frames to files. Each log of a directory belongs to one of them.
//!
//! The frames of a log become one vectored write per segment, from the buffers in which they were
//! received. Disk space is allocated in advance in growing steps, so that a full disk is noticed
//! while there is still space for accepted proposals. If there is no space for a log's frames, they
//! wait and the write is retried; no submission fails.
//!
//! Small writes are made by the appending thread, because waking the writer costs more. If they
//! take long because the disk is busy, they are left to the writer for a while.

use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_platform::disk::{DiskFile, is_out_of_descriptors, is_resource_exhausted};
use ottla_platform::work::{WorkerAction, may_block_here};
use ottla_protocol::records::HEADER_LEN;
use parking_lot::Mutex;
use smallvec::SmallVec;

use super::work_queue::WorkQueue;
use super::write_work::{SegmentRoll, WriteFrames, WriteIndex, WriteStep, WrittenFiles};
use crate::LogIndex;
use crate::dir::DirShared;
use crate::log::LogShared;
use crate::segment::{SegmentFileKind, SegmentFiles};
use crate::tail::UnwrittenFrame;

const BLOCK_BYTES: u64 = 4096;
/// The kernel is asked to write a segment to the disk in pieces of this size, so that a checkpoint has little left to sync.
const WRITEBACK_BYTES: u64 = 256 << 10;
/// Pause before a write is retried that failed for lack of space.
pub(crate) const RETRY: Duration = Duration::from_millis(100);
/// If a write by the appending thread took longer than this ...
const SLOW_WRITE: Duration = Duration::from_millis(2);
/// ... all writes are left to the writer for this long ...
const SLOW_WRITE_PAUSE: Duration = Duration::from_secs(1);
/// ... or for this many times as long as the write took, so that a slow disk rarely blocks the appending threads.
const SLOW_WRITE_PAUSE_FACTOR: u32 = 100;
const SLOW_WRITE_PAUSE_MAX: Duration = Duration::from_secs(300);

/// Leaves all writes to the writer while the disk is slow.
#[derive(Default)]
pub(crate) struct InlineWriteBackoff {
    /// A time of the monotonic clock, in microseconds.
    until_micros: AtomicU64,
    /// When each of the writes in progress began. There is at most one for each thread.
    in_progress: Mutex<SmallVec<Duration, 4>>,
}

impl InlineWriteBackoff {
    /// Whether an appending thread may write itself. A disk that holds up one thread gets no second one.
    pub(crate) fn allows(&self, now: Duration) -> bool {
        now >= Duration::from_micros(self.until_micros.load(Ordering::Relaxed))
            && self.waiting_since().is_none_or(|it| now <= it + SLOW_WRITE)
            && may_block_here()
    }

    /// When the oldest write in progress began.
    pub(crate) fn waiting_since(&self) -> Option<Duration> {
        self.in_progress.lock().iter().copied().min()
    }

    fn begin(&self, started: Duration) {
        self.in_progress.lock().push(started);
    }

    fn end(&self, started: Duration, ended: Duration) {
        let took = ended.saturating_sub(started);
        if took > SLOW_WRITE {
            let pause = took.saturating_mul(SLOW_WRITE_PAUSE_FACTOR);
            let until = ended + pause.clamp(SLOW_WRITE_PAUSE, SLOW_WRITE_PAUSE_MAX);
            self.until_micros
                .fetch_max(until.as_micros() as u64, Ordering::Relaxed);
        }
        let mut in_progress = self.in_progress.lock();
        if let Some(at) = in_progress.iter().position(|it| *it == started) {
            in_progress.swap_remove(at);
        }
    }
}

/// Writes a log's frames on the thread that has appended them, which holds its write lock.
pub(crate) fn write_inline(dir: &DirShared, log: &Arc<LogShared>, begun: Duration) {
    dir.inline_writes.begin(begun);
    let lacks_space = write_log(dir, log);
    dir.inline_writes.end(begun, dir.clock.monotonic());
    if lacks_space {
        dir.writers.notify();
    }
}

/// Writes a log's frames on this thread if some below an index are unwritten, unless the writer is about to.
pub(crate) fn write_below(dir: &DirShared, log: &Arc<LogShared>, next_index: LogIndex) {
    let Some(_writing) = log.write_lock.try_lock() else {
        return;
    };
    let mut inner = log.inner.lock();
    let writes = &mut inner.writes;
    if writes.written_index >= next_index || writes.is_abandoned || !writes.writer.request() {
        return;
    }
    drop(inner);
    if write_log(dir, log) {
        dir.writers.notify();
    }
}

/// One iteration of the thread with this number.
pub(crate) fn run_worker(dir: &DirShared, number: usize) -> WorkerAction {
    let queue = &dir.writers.0[number];
    write_queued(dir, queue);
    queue.next(queue.lacks_space().then_some(RETRY))
}

/// Does the work of all writers on the caller's thread. Returns whether there was any.
pub(crate) fn write_pending(dir: &DirShared) -> bool {
    let busy = dir.writers.0.iter().filter(|it| write_queued(dir, it));
    busy.count() > 0
}

fn write_queued(dir: &DirShared, queue: &WorkQueue) -> bool {
    if queue.lacks_space() {
        queue.retry();
    }
    let logs = queue.take();
    let any = !logs.is_empty();
    for log in logs {
        queue.record_progress(dir.clock.monotonic());
        let _writing = log.write_lock.lock();
        write_log(dir, &log);
    }
    queue.end_round(&*dir.clock);
    any
}

/// Returns whether the write has to be retried.
pub(super) fn write_log(dir: &DirShared, log: &Arc<LogShared>) -> bool {
    let work = log.begin_write();
    let mut dirty = WrittenFiles::new();
    let mut write = || {
        dirty.clear();
        dir.check()?;
        let mut steps = work.steps.iter();
        steps.try_for_each(|step| run_step(dir, step, &mut dirty))
    };
    let written = match write() {
        Err(error) if is_out_of_descriptors(&error) => {
            dir.close_files();
            write()
        }
        written => written,
    };
    match written {
        Ok(()) => log.end_write(work, dirty),
        Err(error) if is_resource_exhausted(&error) => {
            if !is_out_of_descriptors(&error) {
                dir.full.store(true, Ordering::Relaxed);
            }
            log.retry_write_later(work);
            dir.writers.of(log).wait_for_space(Arc::clone(log));
            return true;
        }
        Err(error) => {
            dir.fail("cannot write a segment", &error);
            log.fail_submissions();
        }
    }
    false
}

fn run_step(dir: &DirShared, step: &WriteStep, dirty: &mut WrittenFiles) -> io::Result<()> {
    match step {
        WriteStep::Frames(frames) => write_frames(dir, frames, dirty),
        WriteStep::Index(index) => write_index(index),
        WriteStep::Roll(roll) => write_roll(dir, roll, dirty),
    }
}

fn write_frames(dir: &DirShared, work: &WriteFrames, dirty: &mut WrittenFiles) -> io::Result<()> {
    let file = work.files.open(SegmentFileKind::Log)?;
    let start = u64::from(work.position);
    let end = start + u64::from(work.len);
    if work.frames.iter().any(|it| !it.frame.is_raft_only()) {
        reserve(dir, &*file, &work.files, end, work.segment_bytes)?;
    } else if end > start.next_multiple_of(BLOCK_BYTES) {
        // Elections do not make an idle log grow much, so it gets no space in advance.
        let block_end = end.next_multiple_of(BLOCK_BYTES);
        reserve(
            dir,
            &*file,
            &work.files,
            end,
            work.segment_bytes.min(block_end),
        )?;
    }
    let headers = work.frames.iter().map(UnwrittenFrame::header_with_crc);
    let headers: SmallVec<[u8; HEADER_LEN], 8> = headers.map(|header| header.encode()).collect();
    let pairs = headers.iter().zip(&work.frames);
    let mut slices: SmallVec<IoSlice<'_>, 16> = pairs
        .flat_map(|(header, it)| [IoSlice::new(header), IoSlice::new(&it.frame.payload)])
        .collect();
    file.write_vectored_at(&mut slices, start)?;
    let [from, to] = [start, end].map(|it| it - it % WRITEBACK_BYTES);
    if work.is_logged && from < to {
        file.start_writeback(from, to - from);
    }
    dir.counters.record_write(work.frames.len(), end - start);
    dirty.push(file);
    Ok(())
}

/// Allocates space up to `end` and one step more, or only up to `end` if there is not enough.
fn reserve(
    dir: &DirShared,
    file: &dyn DiskFile,
    files: &SegmentFiles,
    end: u64,
    segment_bytes: u64,
) -> io::Result<()> {
    let from = files.allocated.load(Ordering::Relaxed);
    if end <= from {
        return Ok(());
    }
    // The last block is taken anyway.
    let target = (from + dir.preallocation_step(from)).max(end.next_multiple_of(BLOCK_BYTES));
    let target = target.min(segment_bytes).max(end);
    let reserved = match file.allocate(from, target - from) {
        Err(error) if is_resource_exhausted(&error) => {
            file.allocate(from, end - from)?;
            end
        }
        result => result.map(|()| target)?,
    };
    files.allocated.store(reserved, Ordering::Relaxed);
    // an error is ignored: a file system that cannot report its free space has not failed
    let _ = dir.check_space();
    Ok(())
}

/// Appends entries to the index files. They are synced when the segment is closed; until then a
/// start rebuilds them.
fn write_index(index: &WriteIndex) -> io::Result<()> {
    for (kind, at, bytes) in &index.writes {
        if !bytes.is_empty() {
            index.files.open(*kind)?.write_all_at(bytes, *at)?;
        }
    }
    Ok(())
}

/// Truncates the closed segment to its length and creates the files of the new one.
fn write_roll(dir: &DirShared, roll: &SegmentRoll, dirty: &mut WrittenFiles) -> io::Result<()> {
    let closed = roll.closed.open(SegmentFileKind::Log)?;
    closed.set_len(u64::from(roll.closed_len))?;
    dirty.push(closed);
    dirty.extend(roll.closed.index_files(roll.has_aborted)?);
    dirty.extend(create_segment(
        &roll.new,
        &roll.header,
        Some(&roll.snapshot),
    )?);
    if let Some(bytes) = roll.preallocate.filter(|it| *it <= dir.preallocation_max()) {
        roll.new.open(SegmentFileKind::Log)?.allocate(0, bytes)?;
        roll.new.allocated.store(bytes, Ordering::Relaxed);
    }
    // Many small segments can fill a disk with their other files.
    let _ = dir.check_space();
    Ok(())
}

/// Creates the files of an empty segment. Returns the files to sync; the directory has to be synced as
/// well.
pub(crate) fn create_segment(
    files: &SegmentFiles,
    head: &crate::segment::SegmentHeader,
    snapshot: Option<&[u8]>,
) -> io::Result<Vec<Arc<dyn DiskFile>>> {
    let mut dirty = Vec::new();
    if let Some(snapshot) = snapshot {
        let file = files.open(SegmentFileKind::SegmentSnapshot)?;
        file.write_all_at(snapshot, 0)?;
        file.set_len(snapshot.len() as u64)?;
        dirty.push(file);
    }
    let raft = files.open(SegmentFileKind::RaftIndex)?;
    raft.write_all_at(&head.encode(), 0)?;
    dirty.push(raft);
    for kind in [
        SegmentFileKind::OffsetIndex,
        SegmentFileKind::TimeIndex,
        SegmentFileKind::Log,
    ] {
        files.open(kind)?;
    }
    Ok(dirty)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_left_to_the_writer_for_a_while() {
        let (backoff, begun) = (InlineWriteBackoff::default(), Duration::from_secs(7));
        backoff.end(begun, begun + SLOW_WRITE);
        assert!(backoff.allows(begun + SLOW_WRITE));
        let ended = begun + SLOW_WRITE + Duration::from_micros(1);
        backoff.end(begun, ended);
        assert!(!backoff.allows(ended));
        assert!(backoff.allows(ended + SLOW_WRITE_PAUSE));
    }

    #[test]
    fn a_write_that_hangs_is_not_joined_by_others_and_lengthens_the_pause() {
        let (backoff, begun) = (InlineWriteBackoff::default(), Duration::from_secs(7));
        backoff.begin(begun);
        assert!(backoff.allows(begun + SLOW_WRITE));
        let ended = begun + Duration::from_millis(600);
        assert!(!backoff.allows(ended));
        assert_eq!(backoff.waiting_since(), Some(begun));
        backoff.end(begun, ended);
        assert_eq!(backoff.waiting_since(), None);
        assert!(!backoff.allows(ended + Duration::from_secs(59)));
        assert!(backoff.allows(ended + Duration::from_secs(60)));
    }
}
