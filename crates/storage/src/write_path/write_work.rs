//! The writer's work for one log: frames, index entries and new segments, in the order in which
//! they are written. It is collected under the log's lock, carried out without it, and then marked
//! as written under the lock.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::disk::DiskFile;
use ottla_platform::planted::PlantedBug;
use smallvec::SmallVec;

use super::callbacks::{Submission, Submissions};
use super::progress::WorkerState;
use crate::LogIndex;
use crate::config::FlushPolicy;
use crate::log::{LogInner, LogShared};
use crate::segment::{
    AbortedIndex, SEGMENT_HEADER_LEN, Segment, SegmentFileKind, SegmentFiles, SegmentHeader,
};
use crate::tail::UnwrittenFrame;
use crate::transactions::ABORTED_TXN_LEN;

/// Most index entries kept in memory before they are written.
const INDEX_ENTRIES_PENDING: usize = 256;
/// Under asynchronous flush, a log is synced in the background after this many bytes. A sync of a whole segment would
/// occupy the disk for seconds, and the file system holds up some writes meanwhile.
const UNSYNCED_BYTES_MAX: u64 = 4 << 20;

/// The files that a write has changed.
pub(super) type WrittenFiles = SmallVec<Arc<dyn DiskFile>, 1>;
type WriteSteps = SmallVec<WriteStep, 1>;

/// Closes a segment and creates the next one.
pub(crate) struct SegmentRoll {
    pub(crate) header: SegmentHeader,
    pub(crate) snapshot: Bytes,
    pub(crate) closed: Arc<SegmentFiles>,
    pub(crate) closed_len: u32,
    pub(crate) has_aborted: bool,
    pub(crate) new: Arc<SegmentFiles>,
    pub(crate) preallocate: Option<u64>,
}

/// The writer's work for one log, in order.
pub(crate) struct WriteWork {
    pub(crate) steps: WriteSteps,
    pub(super) frames: usize,
    pub(super) rolls: usize,
    pub(super) next_index: LogIndex,
}

pub(crate) enum WriteStep {
    Frames(WriteFrames),
    Index(WriteIndex),
    Roll(SegmentRoll),
}

/// Adjacent frames of one segment.
pub(crate) struct WriteFrames {
    pub(crate) files: Arc<SegmentFiles>,
    pub(crate) position: u32,
    pub(crate) len: u32,
    pub(crate) segment_bytes: u64,
    /// They are in the WAL, so no sync follows until the next checkpoint.
    pub(crate) is_logged: bool,
    pub(crate) frames: SmallVec<UnwrittenFrame, 1>,
    segment: LogIndex,
}

/// Entries to append to the index files of a segment.
pub(crate) struct WriteIndex {
    pub(crate) files: Arc<SegmentFiles>,
    /// Kind, position and bytes.
    pub(crate) writes: [(SegmentFileKind, u64, Vec<u8>); 4],
    counts: [usize; 4],
    segment: LogIndex,
}

impl LogShared {
    /// Takes the work for the writer.
    pub(super) fn begin_write(&self) -> WriteWork {
        let mut inner = self.inner.lock();
        inner.writes.writer.begin();
        collect_writes(&mut inner)
    }

    /// Takes back work that failed for lack of space; the writer will retry it.
    pub(super) fn retry_write_later(&self, work: WriteWork) {
        let mut inner = self.inner.lock();
        for step in work.steps.into_iter().rev() {
            match step {
                WriteStep::Roll(roll) => inner.writes.rolls.push_front(roll),
                WriteStep::Index(_) => inner.writes.index_write_requested = true,
                WriteStep::Frames(_) => {}
            }
        }
        inner.writes.rolling_at = None;
        inner.writes.writer = WorkerState::OutOfSpace;
        self.progress.notify_all();
    }

    /// Records what was written and advances submissions.
    pub(super) fn end_write(self: &Arc<Self>, work: WriteWork, dirty: WrittenFiles) {
        let mut inner = self.inner.lock();
        inner.tail.mark_written(work.frames);
        for step in &work.steps {
            mark_written(&mut inner, step);
        }
        let writes = &mut inner.writes;
        writes.rolling_at = None;
        writes.writer.end();
        if writes.is_abandoned {
            drop(inner);
            self.progress.notify_all();
            return;
        }
        writes.written_index = work.next_index;
        writes.dirty.directory |= work.rolls > 0;
        for file in dirty {
            let known = &mut writes.dirty.files;
            if !known.iter().any(|known| Arc::ptr_eq(known, &file)) {
                known.push(file);
            }
        }
        let written = writes
            .awaiting_write
            .partition_point(|submission| submission.next_index <= work.next_index);
        let ready = writes.awaiting_write.drain(..written).collect();
        self.advance_submissions(&mut inner, ready, work.rolls > 0);
        self.call_back(inner);
        self.progress.notify_all();
    }

    /// Decides whether the written data is synced now, and whether its submissions wait for that.
    fn advance_submissions(
        self: &Arc<Self>,
        inner: &mut LogInner,
        ready: Submissions,
        rolled: bool,
    ) {
        let LogInner {
            config,
            writes,
            derived,
            ..
        } = inner;
        let has_vote = ready.iter().any(|submission| submission.is_vote);
        let is_async = config.flush == FlushPolicy::Async || PlantedBug::AckBeforeFsync.is_active();
        let skips_sync = is_async
            && !has_vote
            // A replica that forgot a membership would be elected by the former voters, beside the real leader.
            && derived.memberships.last().is_none_or(|(id, _)| id.index < writes.durable_index)
            // Files and objects are deleted on the strength of the remote list.
            && derived.last_remote_change.is_none_or(|index| index < writes.durable_index);
        let is_due = if skips_sync {
            writes.unsynced_records >= config.flush_messages
                || writes.unsynced_bytes >= UNSYNCED_BYTES_MAX
        } else {
            ready.iter().any(|it| it.wal_rounds.is_none())
        };
        writes.has_unsaved_vote |= has_vote;
        if rolled || is_due {
            self.queue_flush(writes);
        } else if has_vote {
            self.queue_round(writes);
        } else if skips_sync
            && config.flush_ms < u64::MAX
            && !writes.has_flush_timer
            && !writes.dirty.files.is_empty()
        {
            writes.has_flush_timer = true;
            let due = self.dir.clock.monotonic() + Duration::from_millis(config.flush_ms);
            self.dir.timers.lock().push((due, Arc::downgrade(self)));
            self.dir.flusher.notify();
        }
        let flush_rounds = if skips_sync {
            0
        } else {
            writes.flushes_requested
        };
        let waiting = ready
            .into_iter()
            .map(|it| Submission { flush_rounds, ..it });
        writes.awaiting_flush.extend(waiting);
    }
}

/// The steps that write everything appended.
fn collect_writes(inner: &mut LogInner) -> WriteWork {
    let mut rolls = std::mem::take(&mut inner.writes.rolls);
    inner.writes.rolling_at = rolls.front().map(|roll| roll.header.first_index);
    let mut work = WriteWork {
        steps: WriteSteps::new(),
        frames: 0,
        rolls: rolls.len(),
        next_index: inner.derived.next_index(),
    };
    if inner.writes.is_abandoned {
        return work;
    }
    for (recent, unwritten) in inner.tail.unwritten() {
        let is_same_segment = matches!(work.steps.last(), Some(WriteStep::Frames(last)) if last.segment == recent.segment_first_index);
        if !is_same_segment {
            add_rolls(
                inner,
                &mut work.steps,
                &mut rolls,
                recent.segment_first_index,
            );
            let segment = segment_from(inner, recent.segment_first_index);
            work.steps.push(WriteStep::Frames(WriteFrames {
                files: Arc::clone(&segment.files),
                position: recent.position,
                len: 0,
                segment_bytes: inner.config.segment_bytes.into(),
                is_logged: inner.writes.depends_on_wal(),
                frames: SmallVec::new(),
                segment: recent.segment_first_index,
            }));
        }
        if let Some(WriteStep::Frames(step)) = work.steps.last_mut() {
            step.len += recent.meta.size_bytes;
            step.frames.push(unwritten.clone());
        }
        work.frames += 1;
    }
    add_rolls(inner, &mut work.steps, &mut rolls, LogIndex::MAX);
    let active = inner.segments.last().expect("a log always has a segment");
    let is_requested = std::mem::take(&mut inner.writes.index_write_requested);
    work.steps.extend(index_step(active, is_requested));
    work
}

/// Adds the steps that create segments up to the one that begins at `first_index`.
fn add_rolls(
    inner: &LogInner,
    steps: &mut WriteSteps,
    rolls: &mut VecDeque<SegmentRoll>,
    first_index: LogIndex,
) {
    while let Some(roll) = rolls.pop_front_if(|roll| roll.header.first_index <= first_index) {
        let closed = inner.segment_of_index(roll.header.first_index - 1);
        steps.extend(closed.and_then(|segment| index_step(segment, true)));
        steps.push(WriteStep::Roll(roll));
    }
}

fn segment_from(inner: &LogInner, first_index: LogIndex) -> &Segment {
    let segment = inner.segment_of_index(first_index);
    segment.expect("an unwritten frame lies in a segment of the log")
}

/// The step that writes a segment's index entries, if enough are pending or all of them are
/// requested.
fn index_step(segment: &Segment, is_requested: bool) -> Option<WriteStep> {
    let sparse = &segment.indexes;
    let aborted: Vec<u8> = match &segment.aborted {
        AbortedIndex::InMemory { all, in_file } => {
            all[*in_file..].iter().flat_map(|e| e.encode()).collect()
        }
        AbortedIndex::InFile | AbortedIndex::Empty => Vec::new(),
    };
    let pending = sparse.pending_count();
    let due =
        is_requested && pending > 0 || pending >= INDEX_ENTRIES_PENDING || !aborted.is_empty();
    if !due {
        return None;
    }
    let at = |in_file: Option<u32>, len: u64| u64::from(in_file.unwrap_or(0)) * len;
    let counts = [
        sparse.offsets.pending.len(),
        sparse.times.pending.len(),
        sparse.raft.pending.len(),
        aborted.len() / ABORTED_TXN_LEN,
    ];
    let aborted_at = match &segment.aborted {
        AbortedIndex::InMemory { in_file, .. } => (*in_file * ABORTED_TXN_LEN) as u64,
        AbortedIndex::InFile | AbortedIndex::Empty => 0,
    };
    Some(WriteStep::Index(WriteIndex {
        files: Arc::clone(&segment.files),
        writes: [
            (
                SegmentFileKind::OffsetIndex,
                at(sparse.offsets.in_file, 8),
                sparse.offsets.pending_bytes(counts[0]),
            ),
            (
                SegmentFileKind::TimeIndex,
                at(sparse.times.in_file, 12),
                sparse.times.pending_bytes(counts[1]),
            ),
            (
                SegmentFileKind::RaftIndex,
                SEGMENT_HEADER_LEN as u64 + at(sparse.raft.in_file, 8),
                sparse.raft.pending_bytes(counts[2]),
            ),
            (SegmentFileKind::TransactionIndex, aborted_at, aborted),
        ],
        counts,
        segment: segment.header.first_index,
    }))
}

fn mark_written(inner: &mut LogInner, step: &WriteStep) {
    let first_index = match step {
        WriteStep::Frames(frames) => frames.segment,
        WriteStep::Index(index) => index.segment,
        // the segment before the new one
        WriteStep::Roll(roll) => roll.header.first_index - 1,
    };
    let after = inner
        .segments
        .partition_point(|s| s.header.first_index <= first_index);
    let segment = &mut inner.segments[after - 1];
    match step {
        WriteStep::Frames(frames) => segment.written = frames.position + frames.len,
        WriteStep::Index(index) => {
            segment.indexes.offsets.mark_written(index.counts[0]);
            segment.indexes.times.mark_written(index.counts[1]);
            segment.indexes.raft.mark_written(index.counts[2]);
            if let AbortedIndex::InMemory { in_file, .. } = &mut segment.aborted {
                *in_file += index.counts[3];
            }
        }
        WriteStep::Roll(roll) => {
            segment.aborted = AbortedIndex::closed(roll.has_aborted);
            segment.indexes.shrink_to_fit();
        }
    }
}
