//! Writes a new segment from the retained frames of one or more old ones, in separate files. Used
//! by compaction, and by repair if a corrupt frame cannot be replaced in place.
//!
//! Removed frames are replaced by a gap, so that all following frames keep their Raft index and
//! offset.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use ottla_platform::disk::{DiskFile, OpenMode};
use ottla_protocol::Offset;

use super::shared::LogShared;
use super::swap::rewritten_path;
use crate::derived_state::AppliedFrame;
use crate::dir::{DirShared, SpaceUse};
use crate::entry::EntryMeta;
use crate::frame::Frame;
use crate::segment::{SEGMENT_HEADER_LEN, Segment, SegmentFileKind, SegmentHeader};
use crate::transactions::AbortedTxn;
use crate::{LogId, LogIndex};

/// Bytes written at once.
const CHUNK: usize = 1 << 20;

/// A segment that is being written.
pub(super) struct SegmentRewriter {
    dir: Arc<DirShared>,
    file: Arc<dyn DiskFile>,
    segment: Segment,
    interval_bytes: u32,
    buffer: Vec<u8>,
    gap: Option<PendingGap>,
}

/// Adjacent frames to be removed. Written as a gap once the next retained frame is known.
struct PendingGap {
    id: LogId,
    next_index: LogIndex,
    offsets: Range<Offset>,
}

/// A segment that is complete and durable, but not yet part of the log.
pub(super) struct RewrittenSegment {
    pub(super) segment: Segment,
    pub(super) has_aborted: bool,
}

impl SegmentRewriter {
    /// Starts a segment with the base offset and first index of `head`.
    pub(super) fn new(
        log: &LogShared,
        head: SegmentHeader,
        interval_bytes: u32,
    ) -> io::Result<SegmentRewriter> {
        let files = log.segment_files(head.base_offset);
        let disk = &log.dir.disk;
        let file = disk.open(
            &rewritten_path(&files.path(SegmentFileKind::Log)),
            OpenMode::Truncate,
        )?;
        Ok(SegmentRewriter {
            dir: Arc::clone(&log.dir),
            file,
            segment: Segment::new(head, files),
            interval_bytes,
            buffer: Vec::new(),
            gap: None,
        })
    }

    /// Appends a retained frame; `aborted` is the transaction index entry of a marker.
    pub(super) fn keep(
        &mut self,
        index: LogIndex,
        frame: &Frame,
        aborted: Option<AbortedTxn>,
    ) -> io::Result<()> {
        self.write_gap()?;
        self.put(index, frame, aborted)
    }

    /// Removes the frames with these indexes and offsets.
    pub(super) fn skip(
        &mut self,
        id: LogId,
        next_index: LogIndex,
        offsets: Range<Offset>,
    ) -> io::Result<()> {
        let limit = i64::from(i32::MAX);
        let joins = |gap: &PendingGap| {
            gap.id.term == id.term
                && offsets.end - gap.offsets.start <= limit
                && next_index - gap.id.index <= limit as u64
        };
        if !self.gap.as_ref().is_some_and(joins) {
            self.write_gap()?;
            self.gap = Some(PendingGap {
                id,
                next_index,
                offsets,
            });
        } else if let Some(gap) = &mut self.gap {
            gap.next_index = next_index;
            gap.offsets.end = offsets.end;
        }
        Ok(())
    }

    /// Writes the rest and the indexes, and syncs everything.
    pub(super) fn finish(mut self) -> io::Result<RewrittenSegment> {
        self.write_gap()?;
        self.write()?;
        let SegmentRewriter {
            dir,
            file,
            mut segment,
            ..
        } = self;
        segment.finish_time_index();
        segment.header.rewritten_len = Some(segment.len);
        segment.written = segment.len;
        file.set_len(segment.len.into())?;
        let mut unsynced = vec![file];
        let mut has_aborted = false;
        for (kind, start, entries) in segment.take_indexes() {
            let mut bytes = Vec::with_capacity(start + entries.len());
            match kind {
                SegmentFileKind::RaftIndex => bytes.extend_from_slice(&segment.header.encode()),
                SegmentFileKind::TransactionIndex if entries.is_empty() => continue,
                SegmentFileKind::TransactionIndex => has_aborted = true,
                SegmentFileKind::Log
                | SegmentFileKind::OffsetIndex
                | SegmentFileKind::TimeIndex
                | SegmentFileKind::SegmentSnapshot => {}
            }
            debug_assert!(start == 0 || start == SEGMENT_HEADER_LEN);
            bytes.extend(entries);
            let path = rewritten_path(&segment.files.path(kind));
            let file = dir.disk.open(&path, OpenMode::Truncate)?;
            file.write_all_at(&bytes, 0)?;
            unsynced.push(file);
        }
        dir.sync(&unsynced, &[])?;
        Ok(RewrittenSegment {
            segment,
            has_aborted,
        })
    }

    fn write_gap(&mut self) -> io::Result<()> {
        let Some(gap) = self.gap.take() else {
            return Ok(());
        };
        let indexes = (gap.next_index - gap.id.index) as u32;
        let frame = Frame::gap(gap.id, indexes, gap.offsets);
        self.put(gap.id.index, &frame, None)
    }

    fn put(
        &mut self,
        index: LogIndex,
        frame: &Frame,
        aborted: Option<AbortedTxn>,
    ) -> io::Result<()> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let meta = EntryMeta::from_frame(index, frame).map_err(invalid)?;
        let applied = AppliedFrame { meta, aborted };
        let max_timestamp = frame.header.max_timestamp;
        self.segment
            .add_frame(&applied, max_timestamp, self.interval_bytes);
        self.buffer.extend_from_slice(&frame.header.encode());
        self.buffer.extend_from_slice(&frame.payload);
        if self.buffer.len() >= CHUNK {
            self.write()?;
        }
        Ok(())
    }

    /// Writes the buffer. A rewrite may use most of the reserve, because it may be the only way to free space.
    fn write(&mut self) -> io::Result<()> {
        let free_bytes = self.dir.check_space()?;
        if free_bytes < self.buffer.len() as u64 || !self.dir.has_room(SpaceUse::Rewritten) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let at = u64::from(self.segment.len) - self.buffer.len() as u64;
        self.file.write_all_at(&self.buffer, at)?;
        self.buffer.clear();
        Ok(())
    }
}
