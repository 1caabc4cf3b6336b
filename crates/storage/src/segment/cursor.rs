//! A cursor over the frames of a segment, header by header.
//!
//! The bytes were checked when they were written or recovered, so the checksums of batches are not
//! verified. A header that is invalid, or does not follow the one before, is still reported as an error.

use std::io;

use bytes::Bytes;
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchHeader, HEADER_LEN, MAGIC};

use super::LogBytes;
use crate::LogIndex;
use crate::entry::EntryMeta;
use crate::frame::{self, Frame};

/// Bytes read at once if the log is not mapped: several headers of small batches.
const READ_AHEAD: usize = 4096;
/// Bytes read ahead if the caller has not announced how much it will read. Also added to the
/// announced size, for the frame before it and the header after it.
const AHEAD_BYTES: usize = 64 << 10;
/// Most bytes requested from the disk at once, unless a frame is larger, because other requests
/// wait meanwhile.
const AHEAD_BYTES_MAX: usize = 2 << 20;

/// A cursor from some frame to the end of the readable part.
#[derive(Debug, Clone)]
pub(crate) struct FrameCursor {
    bytes: LogBytes,
    index: LogIndex,
    position: u32,
    end: u32,
    /// Offsets of the next frame, if known. `base_offset` is known once a frame was passed.
    base_offset: Option<Offset>,
    last_offset: Option<Offset>,
    ahead: Bytes,
    ahead_at: u32,
    /// Bytes before this position are in the page cache.
    fetched_to: u32,
    /// Number of bytes fetched at once.
    fetch_bytes: usize,
}

/// Where a cursor starts.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct CursorStart {
    pub(crate) position: u32,
    pub(crate) index: LogIndex,
    /// Its offsets, if known.
    pub(crate) base_offset: Option<Offset>,
    pub(crate) last_offset: Option<Offset>,
}

/// Position, Raft index and header of a frame.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameLocation {
    /// For a gap, the first index.
    pub(crate) index: LogIndex,
    pub(crate) position: u32,
    pub(crate) header: BatchHeader,
}

impl FrameLocation {
    pub(crate) fn len(&self) -> u32 {
        self.header.size_bytes() as u32
    }

    pub(crate) fn end(&self) -> u32 {
        self.position + self.len()
    }

    pub(crate) fn next_index(&self) -> LogIndex {
        self.index + u64::from(frame::index_count(&self.header))
    }

    pub(crate) fn is_raft_only(&self) -> bool {
        frame::is_raft_only_header(&self.header)
    }
}

impl FrameCursor {
    /// Starts at a frame and ends at `end`.
    pub(crate) fn new(bytes: LogBytes, begin: CursorStart, end: u32) -> FrameCursor {
        let CursorStart {
            position,
            index,
            base_offset,
            last_offset,
        } = begin;
        FrameCursor {
            bytes,
            index,
            position,
            end,
            base_offset,
            last_offset,
            ahead: Bytes::new(),
            ahead_at: position,
            fetched_to: position,
            fetch_bytes: AHEAD_BYTES,
        }
    }

    ///
    /// # Errors
    /// The disk fails, or the bytes are not a valid frame.
    pub(crate) fn next(&mut self) -> io::Result<Option<FrameLocation>> {
        if self.position >= self.end {
            return Ok(None);
        }
        let header = self.header()?;
        let step = FrameLocation {
            index: self.index,
            position: self.position,
            header,
        };
        let left = (self.end - self.position) as usize;
        let size = header.size_bytes();
        let (base_offset, last_offset) = (self.base_offset, self.last_offset.take());
        let follows = header.magic == MAGIC
            && base_offset.is_none_or(|offset| offset == header.base_offset)
            && last_offset.is_none_or(|offset| offset == header.last_offset());
        if size < HEADER_LEN || size > left || !follows {
            return Err(invalid_frame(self.position));
        }
        self.fetch_through(step.end())?;
        self.base_offset = Some(header.next_offset());
        self.position = step.end();
        self.index += u64::from(frame::index_count(&header));
        Ok(Some(step))
    }

    /// Announces that about this many bytes will be read from here, which may not be in the page
    /// cache.
    pub(crate) fn set_read_ahead(&mut self, bytes: usize) {
        self.fetch_bytes = bytes.saturating_add(AHEAD_BYTES).min(AHEAD_BYTES_MAX);
    }

    /// Announces that all frames to be read were just written, so that they are in the page cache.
    pub(crate) fn assume_in_memory(&mut self) {
        self.fetched_to = self.end;
    }

    /// A cursor at a later frame. It fetches the frames in between, too.
    pub(crate) fn skipped_to(&self, start: CursorStart) -> FrameCursor {
        FrameCursor {
            fetched_to: self.fetched_to,
            fetch_bytes: self.fetch_bytes,
            ..FrameCursor::new(self.bytes.clone(), start, self.end)
        }
    }

    /// Position of the next frame.
    pub(crate) fn position(&self) -> u32 {
        self.position
    }

    /// The first frame for which `wanted` is true.
    pub(crate) fn find(
        &mut self,
        mut wanted: impl FnMut(&FrameLocation) -> bool,
    ) -> io::Result<Option<FrameLocation>> {
        while let Some(step) = self.next()? {
            if wanted(&step) {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    /// Reads a whole frame.
    pub(crate) fn frame(&self, step: &FrameLocation) -> io::Result<Frame> {
        let payload = step.position + HEADER_LEN as u32;
        let len = step.header.size_bytes() - HEADER_LEN;
        let payload = match payload.checked_sub(self.ahead_at).map(|at| at as usize) {
            Some(at) if at + len <= self.ahead.len() => self.ahead.slice(at..at + len),
            _ => self.bytes.view(payload, len)?,
        };
        Ok(Frame {
            header: step.header,
            payload,
        })
    }

    /// The entry of a frame. The checksum of a raft-only frame is verified, because the broker acts on its
    /// contents: they can change the members of the group, or delete records.
    pub(crate) fn meta(&self, step: &FrameLocation) -> io::Result<EntryMeta> {
        let frame = if step.is_raft_only() {
            let frame = self.frame(step)?;
            frame
                .verify_crc()
                .map_err(|_| invalid_frame(step.position))?;
            frame
        } else {
            Frame {
                header: step.header,
                payload: Bytes::new(),
            }
        };
        EntryMeta::from_frame(step.index, &frame).map_err(|_| invalid_frame(step.position))
    }

    fn header(&mut self) -> io::Result<BatchHeader> {
        let at = (self.position - self.ahead_at) as usize;
        if let Some(header) = self.ahead.get(at..).and_then(BatchHeader::parse) {
            return Ok(header);
        }
        let left = (self.end - self.position) as usize;
        self.fetch_through(self.position + left.min(HEADER_LEN) as u32)?;
        let fetched = (self.fetched_to - self.position) as usize;
        let view = |len: usize| self.bytes.view(self.position, fetched.min(len));
        self.ahead = if self.bytes.is_zero_copy() {
            view(AHEAD_BYTES)?
        } else {
            // corrupt bytes may follow the header
            view(READ_AHEAD).or_else(|_| view(HEADER_LEN))?
        };
        self.ahead_at = self.position;
        BatchHeader::parse(&self.ahead).ok_or_else(|| invalid_frame(self.position))
    }

    /// Reads the log up to `end` into the page cache, and more in the same request.
    fn fetch_through(&mut self, end: u32) -> io::Result<()> {
        if end <= self.fetched_to {
            return Ok(());
        }
        let from = self.fetched_to;
        let len = ((end - from) as usize).max(self.fetch_bytes);
        let len = len.min((self.end - from) as usize);
        match self.bytes.fetch(from, len) {
            // unreadable bytes may follow the requested ones
            Err(_) if len > (end - from) as usize => {
                self.bytes.fetch(from, (end - from) as usize)?;
                self.fetched_to = end;
            }
            result => {
                result?;
                self.fetched_to = from + len as u32;
            }
        }
        Ok(())
    }
}

fn invalid_frame(position: u32) -> io::Error {
    let text = format!("invalid log entry at position {position}");
    io::Error::new(io::ErrorKind::InvalidData, text)
}
