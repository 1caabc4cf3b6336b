//! A reader's view of a segment, created under the log's lock and used without it: the written
//! part, and where a search may start.
//!
//! Index files have no checksum, so their entries are verified against the log: the batch at an
//! entry's position must end with the entry's offset, and a scan from one Raft index entry must
//! reach the next one. If they do not match, the search starts at the beginning of the segment.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::DiskFile;
use ottla_protocol::Offset;

use super::cursor::CursorStart;
use super::index_entries::IndexFileReader;
use super::{
    FrameCursor, FrameLocation, LogBytes, MappingCache, OffsetEntry, RaftEntry, Segment,
    SegmentFileKind, SegmentFiles, SegmentHeader,
};
use crate::LogIndex;

/// The written part of a segment at one moment. It stays readable even if the segment is truncated
/// or deleted.
#[derive(Debug, Clone)]
pub(crate) struct SegmentView {
    pub(crate) header: SegmentHeader,
    pub(crate) end: u32,
    raft_only_end: u32,
    files: Arc<SegmentFiles>,
    /// Length that the log file may reach, which limits how much is mapped at once.
    full_len: u64,
    offsets_in_file: Option<u32>,
    raft_in_file: Option<u32>,
    /// Start of the search, if it is known from memory and need not be read from the index file.
    hint: Option<CursorStart>,
}

impl SegmentView {
    fn of(segment: &Segment, full_len: u64) -> SegmentView {
        SegmentView {
            header: segment.header,
            end: segment.written,
            raft_only_end: segment.raft_only_end,
            files: Arc::clone(&segment.files),
            full_len,
            offsets_in_file: segment.indexes.offsets.in_file,
            raft_in_file: segment.indexes.raft.in_file,
            hint: None,
        }
    }

    /// For a search by Kafka offset.
    pub(crate) fn for_offset(segment: &Segment, full_len: u64, offset: Offset) -> SegmentView {
        let relative = offset - segment.header.base_offset;
        let beyond = |entry: &OffsetEntry| i64::from(entry.relative_offset) >= relative;
        let floor = segment.indexes.offsets.floor_pending(beyond);
        let hint = floor.map(|entry| start_at(&segment.header, entry));
        SegmentView {
            hint,
            ..SegmentView::of(segment, full_len)
        }
    }

    /// For a search by Raft index.
    pub(crate) fn for_index(segment: &Segment, full_len: u64, index: LogIndex) -> SegmentView {
        let first_index = segment.header.first_index;
        let beyond = |entry: &RaftEntry| first_index + u64::from(entry.relative_index) >= index;
        let floor = segment.indexes.raft.floor_pending(beyond);
        let hint = floor.map(|entry| CursorStart {
            position: entry.position,
            index: first_index + u64::from(entry.relative_index),
            ..CursorStart::default()
        });
        SegmentView {
            hint,
            ..SegmentView::of(segment, full_len)
        }
    }

    /// For reading from a frame whose position and Raft index are known.
    pub(crate) fn at(
        segment: &Segment,
        full_len: u64,
        position: u32,
        index: LogIndex,
    ) -> SegmentView {
        SegmentView {
            hint: Some(CursorStart {
                position,
                index,
                ..CursorStart::default()
            }),
            ..SegmentView::of(segment, full_len)
        }
    }

    pub(crate) fn bytes(&self, maps: &MappingCache) -> io::Result<LogBytes> {
        self.files.bytes(maps, self.end.into(), self.full_len)
    }

    pub(crate) fn log_file(&self) -> io::Result<Arc<dyn DiskFile>> {
        self.files.open(SegmentFileKind::Log)
    }

    /// A cursor that starts at or before the batch that contains `offset`. Its Raft indexes are
    /// invalid. `prepare` gets it before it has read anything.
    pub(crate) fn seek_offset(
        &self,
        bytes: &LogBytes,
        offset: Offset,
        mut prepare: impl FnMut(&mut FrameCursor),
    ) -> io::Result<FrameCursor> {
        let mut cursor_at = |begin| {
            let mut cursor = FrameCursor::new(bytes.clone(), begin, self.end);
            prepare(&mut cursor);
            cursor
        };
        if let Some(hint) = self.hint {
            return Ok(cursor_at(hint));
        }
        let after_floor = self.offset_floor(offset, self.end).and_then(|floor| {
            let Some(mut cursor) = floor.map(&mut cursor_at) else {
                return Ok(None);
            };
            // checks that a batch with this last offset is at the position
            cursor.next()?;
            Ok(Some(cursor))
        });
        let after_floor = match after_floor {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(error),
            found => self.unless_invalid(SegmentFileKind::OffsetIndex, found),
        };
        Ok(after_floor.unwrap_or_else(|| cursor_at(self.first())))
    }

    /// Moves a cursor over recently written batches without reading them, and returns the next one: the last in
    /// the index that begins at most `bytes` further and ends before offset `below`. `None`, with the cursor
    /// unchanged, if raft-only frames may lie in between or the index does not help.
    pub(crate) fn skip_batches(
        &self,
        cursor: &mut FrameCursor,
        bytes: usize,
        below: Offset,
    ) -> Option<FrameLocation> {
        let from = cursor.position();
        if from < self.raft_only_end {
            return None;
        }
        let end = from + bytes.min((self.end - from) as usize) as u32;
        let floor = self.offset_floor(below, end).ok()?;
        let mut skipped = cursor.skipped_to(floor.filter(|floor| floor.position > from)?);
        let batch = skipped.next().ok()??;
        *cursor = skipped;
        Some(batch)
    }

    /// An offset whose batch begins after this position, if the index has one nearby.
    pub(crate) fn offset_beyond(&self, position: u32) -> Option<Offset> {
        const NEARBY_BYTES: [u32; 2] = [128 << 10, 2 << 20];
        NEARBY_BYTES.into_iter().find_map(|bytes| {
            let floor = self.offset_floor(Offset::MAX, position.saturating_add(bytes));
            floor
                .ok()?
                .filter(|it| it.position >= position)?
                .last_offset
        })
    }

    /// A cursor that starts at or before the frame with this Raft index, or at a frame whose
    /// position is known from memory.
    pub(crate) fn seek_index(
        &self,
        maps: &MappingCache,
        index: LogIndex,
    ) -> io::Result<FrameCursor> {
        let bytes = self.bytes(maps)?;
        let begin = match self.hint {
            Some(hint) => hint,
            None => self
                .unless_invalid(SegmentFileKind::RaftIndex, self.index_floor(&bytes, index))
                .unwrap_or(self.first()),
        };
        Ok(FrameCursor::new(bytes, begin, self.end))
    }

    /// What was found in an index, unless the index is invalid.
    fn unless_invalid<T>(&self, kind: SegmentFileKind, found: io::Result<Option<T>>) -> Option<T> {
        found.unwrap_or_else(|error| {
            let index = self.files.path(kind);
            let index = index.display();
            tracing::warn!(
                %index, %error,
                "An index cannot be used, so this read scans the segment from the beginning and may be \
                 slower; check the disk if this recurs"
            );
            None
        })
    }

    /// The last batch in the index file that ends before `offset` and begins before position `end`.
    fn offset_floor(&self, offset: Offset, end: u32) -> io::Result<Option<CursorStart>> {
        let relative = offset - self.header.base_offset;
        let entries: IndexFileReader<OffsetEntry> = self
            .files
            .entries(SegmentFileKind::OffsetIndex, self.offsets_in_file)?;
        let floor =
            entries.floor(|e| i64::from(e.relative_offset) >= relative || e.position >= end)?;
        Ok(floor.map(|entry| start_at(&self.header, entry)))
    }

    fn index_floor(&self, bytes: &LogBytes, index: LogIndex) -> io::Result<Option<CursorStart>> {
        let first_index = self.header.first_index;
        let relative = index - first_index;
        let entries: IndexFileReader<RaftEntry> = self
            .files
            .entries(SegmentFileKind::RaftIndex, self.raft_in_file)?;
        let before = entries.count_before(|e| u64::from(e.relative_index) >= relative)?;
        let begin = |n: u32| -> io::Result<CursorStart> {
            let entry = entries.get(n)?;
            Ok(CursorStart {
                position: entry.position,
                index: first_index + u64::from(entry.relative_index),
                ..CursorStart::default()
            })
        };
        let Some(last) = before.checked_sub(1) else {
            return Ok(None);
        };
        let floor = begin(last)?;
        let from = last.checked_sub(1).map_or(Ok(self.first()), begin)?;
        let mut walk = FrameCursor::new(bytes.clone(), from, self.end);
        let found = walk.find(|step| step.index >= floor.index)?;
        let is_there =
            found.is_some_and(|step| (step.index, step.position) == (floor.index, floor.position));
        if is_there {
            Ok(Some(floor))
        } else {
            Err(mismatch(
                "an entry in the index file does not match the log",
            ))
        }
    }

    fn first(&self) -> CursorStart {
        CursorStart {
            index: self.header.first_index,
            base_offset: Some(self.header.base_offset),
            ..CursorStart::default()
        }
    }
}

fn mismatch(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// The start of a cursor at the batch of an index entry. Its Raft index is invalid.
fn start_at(head: &SegmentHeader, entry: OffsetEntry) -> CursorStart {
    CursorStart {
        position: entry.position,
        last_offset: Some(head.base_offset + i64::from(entry.relative_offset)),
        ..CursorStart::default()
    }
}
