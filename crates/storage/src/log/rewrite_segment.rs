//! Rewrites a corrupt segment that cannot be repaired in place, because the log is compacted here
//! or on the replica that has the missing frames. The new segment consists of the valid frames and
//! those of the other replica.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_protocol::Offset;

use super::expected_frame::ExpectedFrame;
use super::handle::Log;
use super::scan::SegmentReader;
use super::segment_rewriter::SegmentRewriter;
use super::shared::LogShared;
use super::types::Corruption;
use crate::frame::{CheckedFrame, Frame, RaftOnly};
use crate::segment::Segment;
use crate::transactions::AbortedTxn;
use crate::{EntryMeta, LogId, LogIndex};

/// A corrupt segment that is being rewritten.
pub struct SegmentRepair {
    rewrite_lock: RewriteLock,
    segment: Segment,
    rewrite: SegmentRewriter,
    expected: ExpectedFrame,
    /// Entries of the transaction index, by marker offset.
    aborted: BTreeMap<Offset, AbortedTxn>,
}

/// Lock for rewriting segments of a log: while it exists, nobody else rewrites any.
pub(super) struct RewriteLock(pub(super) Arc<LogShared>);

impl RewriteLock {
    /// `None` if the lock is taken.
    pub(super) fn try_acquire(log: &Arc<LogShared>) -> Option<RewriteLock> {
        let was_locked = log.rewrite_in_progress.swap(true, Ordering::AcqRel);
        (!was_locked).then(|| RewriteLock(Arc::clone(log)))
    }
}

impl Drop for RewriteLock {
    fn drop(&mut self) {
        self.0.is_repair_waiting.store(false, Ordering::Relaxed);
        self.0.rewrite_in_progress.store(false, Ordering::Release);
    }
}

/// While it exists, the log is not compacted, cloned or repaired, so a reader sees one state of it.
pub struct CompactionPause(RewriteLock);

impl CompactionPause {
    /// Whether a corrupt segment cannot be repaired until this is dropped.
    pub fn delays_repair(&self) -> bool {
        self.0.0.is_repair_waiting.load(Ordering::Relaxed)
    }
}

impl Log {
    /// `None` while segments of the log are being rewritten.
    pub fn pause_compaction(&self) -> Option<CompactionPause> {
        RewriteLock::try_acquire(&self.shared).map(CompactionPause)
    }

    /// Starts to rewrite a corrupt segment with its valid frames up to the corruption. Returns
    /// `None` if it is the active segment, does not exist any more, or segments of the log are
    /// being rewritten already. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full, or an earlier part of the segment is corrupt as well.
    pub fn rewrite_segment(&self, damage: &Corruption) -> io::Result<Option<SegmentRepair>> {
        let Some(rewrite_lock) = RewriteLock::try_acquire(&self.shared) else {
            self.shared.is_repair_waiting.store(true, Ordering::Relaxed);
            return Ok(None);
        };
        let (segment, interval_bytes) = {
            let inner = self.shared.inner.lock();
            let closed = inner.segments.len() - 1;
            let contains = |it: &&Segment| {
                it.next_index > damage.index && inner.writes.is_segment_complete(it.next_index)
            };
            let found = inner.segments[..closed].iter().find(contains).cloned();
            let Some(segment) = found.filter(|_| !inner.closed) else {
                return Ok(None);
            };
            (segment, inner.config.index_interval_bytes)
        };
        let aborted = segment.aborted()?.into_iter();
        let mut repair = SegmentRepair {
            rewrite: SegmentRewriter::new(&self.shared, segment.header, interval_bytes)?,
            expected: ExpectedFrame::following(
                segment.header.previous_id(),
                segment.header.base_offset,
            ),
            aborted: aborted
                .map(|it| (it.transaction.marker_offset, it))
                .collect(),
            segment,
            rewrite_lock,
        };
        let mut source = SegmentReader::new(&repair.segment)?;
        while repair.expected.index < damage.index {
            match source.next()? {
                Some((index, frame)) => repair.append(index, &frame)?,
                None => break,
            }
        }
        Ok(Some(repair))
    }
}

impl SegmentRepair {
    /// The index of the next missing frame; `None` once the segment is complete.
    pub fn next_needed(&self) -> Option<LogIndex> {
        let index = self.expected.index;
        (index < self.segment.next_index).then_some(index)
    }

    /// Adds frames that another replica has committed, starting with the next missing one, as long
    /// as they belong to this segment. Frames that are not committed here as well are not added.
    /// Returns their number. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn add_frames(&mut self, committed: LogId, frames: Vec<CheckedFrame>) -> io::Result<usize> {
        let log = Arc::clone(&self.rewrite_lock.0);
        let _rewriting = log.rewrite_lock.lock();
        let mut count = 0;
        for frame in frames {
            let is_gap = frame.raft_only() == Some(RaftOnly::Gap);
            let (id, frame) = frame.into_parts();
            let Some(next_index) = self.next_needed() else {
                break;
            };
            let last = (id.index + u64::from(frame.index_count())).min(self.segment.next_index) - 1;
            if last < next_index || last > committed.index {
                break;
            }
            let frame = if is_gap {
                self.part_of_gap(id, &frame)
            } else {
                (id.index == next_index).then_some(frame)
            };
            let Some(frame) = frame.filter(|frame| self.expected.matches(frame)) else {
                break;
            };
            if frame.header.next_offset() > self.segment.next_offset {
                break;
            }
            self.append(next_index, &frame)?;
            count += 1;
        }
        Ok(count)
    }

    /// Replaces the corrupt segment if the new one is complete and the log has not changed
    /// meanwhile. Returns whether it did. Frames that the other replica had not compacted are
    /// compacted again later. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn finish(self) -> io::Result<bool> {
        let log = Arc::clone(&self.rewrite_lock.0);
        let _rewriting = log.rewrite_lock.lock();
        let base_offset = self.segment.header.base_offset;
        let is_complete = self.next_needed().is_none()
            && self.expected.base_offset == self.segment.next_offset
            && !log.inner.lock().closed;
        if !is_complete {
            log.remove_rewritten(base_offset);
            return Ok(false);
        }
        let new = self.rewrite.finish()?;
        log.lower_compacted_to(&mut log.inner.lock(), base_offset)?;
        let swapped = log.swap(std::slice::from_ref(&self.segment), new)?;
        if !swapped {
            log.remove_rewritten(base_offset);
        }
        Ok(swapped)
    }

    fn append(&mut self, index: LogIndex, frame: &Frame) -> io::Result<()> {
        let aborted = self.aborted.get(&frame.header.base_offset).copied();
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let meta = EntryMeta::from_frame(index, frame).map_err(invalid)?;
        let is_marker = meta.kind == crate::EntryKind::Marker;
        self.rewrite
            .keep(index, frame, aborted.filter(|_| is_marker))?;
        self.expected.advance(&frame.header);
        Ok(())
    }

    /// The part of a gap from the next missing index on that is in this segment.
    fn part_of_gap(&self, id: LogId, gap: &Frame) -> Option<Frame> {
        let start_offset = self.expected.base_offset;
        let gap_end = id.index + u64::from(gap.index_count());
        let (next_index, next_offset) = if gap_end <= self.segment.next_index {
            (gap_end, gap.header.next_offset())
        } else {
            (self.segment.next_index, self.segment.next_offset)
        };
        let indexes = next_index.0.checked_sub(self.expected.index.0)?;
        let indexes = u32::try_from(indexes).ok()?;
        let first = LogId {
            index: self.expected.index,
            ..id
        };
        (next_offset >= start_offset).then(|| Frame::gap(first, indexes, start_offset..next_offset))
    }
}
