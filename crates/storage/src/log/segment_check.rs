//! Checks an open log on the disk and repairs it in place.
//!
//! A start reads only what may have been incomplete at the last crash. Since disks also corrupt
//! older data, all of it is read again periodically. Committed frames are never truncated, and have
//! the same bytes on every replica: it is safe to overwrite them with those of another replica,
//! even while they are being read. Everything derived from the frames is compared with them as
//! well.

use std::io;
use std::sync::Arc;

use ottla_protocol::Offset;

use super::expected_frame::ExpectedFrame;
use super::handle::Log;
use super::index_check::IndexCheck;
use super::repair_frames::{RepairRange, overwrite_frames};
use super::scan::FrameScanner;
use super::shared::LogShared;
use super::types::{CheckProgress, Corruption};
use crate::frame::CheckedFrame;
use crate::segment::{SegmentFileKind, SegmentFiles};
use crate::{LogId, LogIndex};

/// A check of one segment, up to the end written when the check began.
pub struct SegmentCheck {
    log: Arc<LogShared>,
    files: Arc<SegmentFiles>,
    reader: FrameScanner,
    expected: ExpectedFrame,
    /// The start of the segment.
    segment_start: ExpectedFrame,
    is_last: bool,
    /// Set for a segment whose indexes are complete.
    indexes: Option<IndexCheck>,
}

impl Log {
    /// The first Raft index of each segment, ascending.
    pub fn segment_first_indexes(&self) -> Vec<LogIndex> {
        let inner = self.shared.inner.lock();
        inner
            .segments
            .iter()
            .map(|it| it.header.first_index)
            .collect()
    }

    /// Starts a check of the segment with this first Raft index; `None` if there is no such
    /// segment. Blocks.
    ///
    /// # Errors
    /// The disk fails, or the segment was deleted meanwhile.
    pub fn check_segment(&self, first_index: LogIndex) -> io::Result<Option<SegmentCheck>> {
        let (head, files, written, is_last, closed) = {
            let inner = self.shared.inner.lock();
            let last = inner.segments.last().map(|it| it.header.first_index);
            let found = inner.segment_of_index(first_index);
            match found.filter(|it| it.header.first_index == first_index) {
                Some(it) if !inner.closed => {
                    let is_last = last == Some(first_index);
                    let interval_bytes = inner.config.index_interval_bytes;
                    let mut closed = inner.stable_segments(Offset::MAX).into_iter();
                    let closed = closed.find(|it| it.header.first_index == first_index);
                    let closed = closed.map(|it| (it, interval_bytes));
                    (
                        it.header,
                        Arc::clone(&it.files),
                        it.written,
                        is_last,
                        closed,
                    )
                }
                Some(_) | None => return Ok(None),
            }
        };
        let segment_start = ExpectedFrame::following(head.previous_id(), head.base_offset);
        Ok(Some(SegmentCheck {
            log: Arc::clone(&self.shared),
            segment_start,
            reader: FrameScanner::new(files.open(SegmentFileKind::Log)?, written.into()),
            files,
            expected: segment_start,
            is_last,
            indexes: closed
                .map(|(segment, interval_bytes)| IndexCheck::new(segment, interval_bytes))
                .transpose()?,
        }))
    }
}

impl SegmentCheck {
    /// Number of bytes checked. It decreases when the check starts again.
    pub fn position(&self) -> u64 {
        self.reader.position
    }

    /// Continues the check for `bytes` or somewhat more. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn advance(&mut self, bytes: u64) -> io::Result<CheckProgress> {
        let reader = &mut self.reader;
        let started_at = reader.position;
        let result = loop {
            if reader.position >= reader.limit {
                if let Some(indexes) = self.indexes.take() {
                    self.log.dir.check()?;
                    indexes.finish(&self.log)?;
                }
                break CheckProgress::Complete;
            }
            if reader.position - started_at >= bytes {
                break CheckProgress::InProgress;
            }
            let Some(frame) = reader.next(&self.expected)? else {
                self.log
                    .inner
                    .lock()
                    .distrust_segment(self.files.base_offset);
                break if reader.is_unreadable
                    && self.log.is_closed_and_durable(self.segment_start.index)
                {
                    self.salvage()?
                } else {
                    CheckProgress::Corrupt(self.corruption())
                };
            };
            reader.position += frame.header.size_bytes() as u64;
            self.expected.advance(&frame.header);
            if let Some(indexes) = &mut self.indexes {
                indexes.add_frame(&frame)?;
            }
        };
        let read = self.reader.position.saturating_sub(started_at);
        self.log.dir.counters.record_checked(read);
        Ok(result)
    }

    /// Overwrites corrupt frames with those of another replica, beginning with the one where the
    /// check has stopped. Only frames that are committed here as well are written, because these
    /// can no longer be replaced by others. They are durable on return. Returns their number.
    /// Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn repair_frames(
        &mut self,
        committed: LogId,
        frames: Vec<CheckedFrame>,
    ) -> io::Result<usize> {
        self.log.dir.check()?;
        let frames = frames.into_iter();
        let frames = frames.take_while(|frame| frame.id().index <= committed.index);
        let reader = &mut self.reader;
        let room = RepairRange {
            position: reader.position,
            limit: reader.limit,
            is_last: self.is_last,
        };
        let count = overwrite_frames(&reader.file, room, self.expected, frames.collect())?;
        if count > 0 {
            let file = Arc::clone(&reader.file);
            reader.discard_read_ahead();
            self.log.dir.sync(&[file], &[])?;
            self.log.dir.counters.record_repaired(count);
        }
        Ok(count)
    }

    /// Copies the segment, with zeros in place of unreadable bytes, so that it can be written to,
    /// and starts the check again. Readable bytes close to unreadable ones may be lost too.
    fn salvage(&mut self) -> io::Result<CheckProgress> {
        self.files.salvage_log()?;
        self.reader = FrameScanner::new(self.files.open(SegmentFileKind::Log)?, self.reader.limit);
        self.expected = self.segment_start;
        self.indexes = self.indexes.take().map(IndexCheck::restart).transpose()?;
        Ok(CheckProgress::InProgress)
    }

    fn corruption(&self) -> Corruption {
        Corruption {
            file: self.files.path(SegmentFileKind::Log),
            position: self.reader.position,
            segment_end: self.reader.limit,
            index: self.expected.index,
            offset: self.expected.base_offset,
            previous: self.expected.previous(),
        }
    }
}

impl LogShared {
    /// Whether a segment is closed and durable. If it is the active one and contains records, it is
    /// rolled, so that the next check can repair it.
    fn is_closed_and_durable(self: &Arc<Self>, first_index: LogIndex) -> bool {
        let mut inner = self.inner.lock();
        let inner = &mut *inner;
        let active = inner.active();
        if active.header.first_index == first_index {
            if !active.has_no_records() && !inner.closed {
                self.roll(inner, self.dir.clock.now_ms());
                self.queue_write(inner);
            }
            return false;
        }
        let segment = inner.segment_of_index(first_index);
        segment.is_some_and(|it| inner.writes.is_segment_complete(it.next_index))
    }
}
