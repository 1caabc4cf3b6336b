//! Reads a segment from its start or from a recovery point, frame by frame, and checks everything. Recovery uses it to find
//! out what a segment contains, and truncation what is left of it.
//!
//! Unreadable data counts as an invalid frame.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use ottla_platform::disk::{DiskFile, is_unreadable};
use ottla_protocol::records::{BatchHeader, HEADER_LEN};

use super::expected_frame::ExpectedFrame;
use crate::LogIndex;
use crate::derived_state::DerivedState;
use crate::frame::Frame;
use crate::segment::{Segment, SegmentFileKind, SegmentFiles, SegmentHeader};

/// Bytes read at once, unless a frame is larger: they are still in the processor's cache when they are checked.
const CHUNK: usize = 256 << 10;

pub(super) struct ScanResult {
    /// The segment up to the last valid frame, with the index entries of the scanned frames in memory.
    pub(super) segment: Segment,
    /// Whether the scan reached its end without an invalid frame.
    pub(super) is_complete: bool,
    /// Whether it ended because the disk could not read the data.
    pub(super) is_unreadable: bool,
}

/// Continues `segment` with the frames of its file up to position `limit`, but not beyond the frame before `stop_index`.
/// `history` is the state at the segment's end, before and after the scan.
pub(super) fn scan(
    mut segment: Segment,
    limit: u64,
    stop_index: LogIndex,
    history: &mut DerivedState,
    interval_bytes: u32,
) -> io::Result<ScanResult> {
    let mut reader = FrameScanner::new(segment.files.open(SegmentFileKind::Log)?, limit);
    reader.position = segment.len.into();
    let mut whole = true;
    while history.next_index() < stop_index && reader.position < limit {
        let Some(frame) = reader.next(&ExpectedFrame::at_end_of(history))? else {
            whole = false;
            break;
        };
        // a gap is not clipped
        if history.next_index() + u64::from(frame.index_count()) > stop_index {
            break;
        }
        let Ok(applied) = history.apply(&frame) else {
            whole = false;
            break;
        };
        segment.add_frame(&applied, frame.header.max_timestamp, interval_bytes);
        reader.position = segment.len.into();
    }
    segment.written = segment.len;
    Ok(ScanResult {
        segment,
        is_complete: whole,
        is_unreadable: reader.is_unreadable,
    })
}

/// The position of the frame with this index in the first `limit` bytes; `None` if one before it is invalid.
pub(super) fn position_of(
    files: &SegmentFiles,
    head: SegmentHeader,
    limit: u64,
    index: LogIndex,
) -> io::Result<Option<u64>> {
    let mut reader = FrameScanner::new(files.open(SegmentFileKind::Log)?, limit);
    let mut expected = ExpectedFrame::following(head.previous_id(), head.base_offset);
    while expected.index < index {
        let Some(frame) = reader.next(&expected)? else {
            return Ok(None);
        };
        reader.position += frame.header.size_bytes() as u64;
        expected.advance(&frame.header);
    }
    Ok(Some(reader.position))
}

/// Reads and checks frames, with read-ahead.
pub(super) struct FrameScanner {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) limit: u64,
    pub(super) position: u64,
    /// Whether the disk cannot read the frame at the position.
    pub(super) is_unreadable: bool,
    chunk: Vec<u8>,
    chunk_at: u64,
}

impl FrameScanner {
    pub(super) fn new(file: Arc<dyn DiskFile>, limit: u64) -> FrameScanner {
        FrameScanner {
            file,
            limit,
            position: 0,
            is_unreadable: false,
            chunk: Vec::new(),
            chunk_at: 0,
        }
    }

    /// The frame at the position, if it is valid and the expected one. Only control batches and
    /// raft-only frames have their payload, because it is small and may be needed.
    pub(super) fn next(&mut self, expected: &ExpectedFrame) -> io::Result<Option<Frame>> {
        match self.read(expected) {
            Err(error) if is_unreadable(&error) => {
                self.is_unreadable = true;
                self.discard_read_ahead();
                Ok(None)
            }
            read => read,
        }
    }

    fn read(&mut self, expected: &ExpectedFrame) -> io::Result<Option<Frame>> {
        let left = self.limit - self.position;
        if left < HEADER_LEN as u64 {
            return Ok(None);
        }
        let Some(header) = BatchHeader::parse(self.fill(HEADER_LEN)?) else {
            return Ok(None);
        };
        let size = header.size_bytes();
        if size < HEADER_LEN || size as u64 > left || !expected.matches_header(&header) {
            return Ok(None);
        }
        let payload = &self.fill(size)?[HEADER_LEN..size];
        if header.crc_with(payload) != header.crc {
            return Ok(None);
        }
        let payload = if header.attributes.is_control() {
            Bytes::copy_from_slice(payload)
        } else {
            Bytes::new()
        };
        let frame = Frame { header, payload };
        Ok(expected.matches(&frame).then_some(frame))
    }

    /// The payload of the frame at the position, which was checked before.
    pub(super) fn payload(&mut self, header: &BatchHeader) -> io::Result<Bytes> {
        let size = header.size_bytes();
        Ok(Bytes::copy_from_slice(&self.fill(size)?[HEADER_LEN..size]))
    }

    /// Discards the data read ahead, because the file was changed.
    pub(super) fn discard_read_ahead(&mut self) {
        self.chunk.clear();
        self.chunk_at = self.position;
    }

    /// At least `len` bytes from the position, which must be before the limit.
    fn fill(&mut self, len: usize) -> io::Result<&[u8]> {
        let start = (self.position - self.chunk_at) as usize;
        if start + len > self.chunk.len() {
            let left = usize::try_from(self.limit - self.position).unwrap_or(usize::MAX);
            // keep what was read of the frame
            let kept = self.chunk.len().saturating_sub(start);
            let kept_at = self.chunk.len() - kept;
            self.chunk.copy_within(kept_at.., 0);
            self.chunk.resize(len.max(CHUNK).min(left), 0);
            self.chunk_at = self.position;
            match self
                .file
                .read_exact_at(&mut self.chunk[kept..], self.position + kept as u64)
            {
                // unreadable bytes may follow the requested ones
                Err(error) if is_unreadable(&error) => {
                    self.chunk.truncate(len);
                    self.file.read_exact_at(&mut self.chunk, self.position)?;
                }
                read => read?,
            }
            return Ok(&self.chunk);
        }
        Ok(&self.chunk[start..])
    }
}

/// Reads the frames of a segment, checked and with payload.
pub(super) struct SegmentReader {
    reader: FrameScanner,
    expected: ExpectedFrame,
    path: PathBuf,
}

impl SegmentReader {
    pub(super) fn new(segment: &Segment) -> io::Result<SegmentReader> {
        let file = segment.files.open(SegmentFileKind::Log)?;
        Ok(SegmentReader {
            reader: FrameScanner::new(file, segment.len.into()),
            expected: ExpectedFrame::following(
                segment.header.previous_id(),
                segment.header.base_offset,
            ),
            path: segment.files.path(SegmentFileKind::Log),
        })
    }

    /// The next frame and its Raft index.
    pub(super) fn next(&mut self) -> io::Result<Option<(LogIndex, Frame)>> {
        let reader = &mut self.reader;
        if reader.position >= reader.limit {
            return Ok(None);
        }
        let index = self.expected.index;
        let Some(mut frame) = reader.next(&self.expected)? else {
            let text = format!(
                "{} is corrupt at position {}",
                self.path.display(),
                reader.position
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        };
        if !frame.header.attributes.is_control() {
            frame.payload = reader.payload(&frame.header)?;
        }
        reader.position += frame.header.size_bytes() as u64;
        self.expected.advance(&frame.header);
        Ok(Some((index, frame)))
    }
}
