//! Repair of a corrupt log with frames of another replica.
//!
//! Committed frames have the same bytes on every replica until one of them is compacted, so that a
//! frame from another replica fits in place of the corrupt one. Whether it does is checked against
//! what follows: frames are written only if a valid frame follows them, or the end of the segment.
//! At the end of the log, which is not compacted, all frames of the other replica are written: if
//! the corrupt frame was not committed and another one was, the next start finds the frame after it
//! invalid as well, and so on until the log contains what the others have committed.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::{DiskFile, OpenMode, is_unreadable};
use ottla_protocol::records::{BatchHeader, HEADER_LEN};

use super::expected_frame::ExpectedFrame;
use super::handle::Log;
use super::open::OpenSlot;
use super::scan::FrameScanner;
use super::types::{Corruption, LogOpenError};
use crate::PartitionIdentity;
use crate::dir::LogDir;
use crate::frame::{CheckedFrame, RaftOnly};

impl Log {
    /// Overwrites the corrupt frames of a log that is not open with committed ones, beginning with
    /// the first corrupt one: as many as needed, if they fit. They are durable on return. Returns
    /// their number. Blocks.
    ///
    /// # Errors
    /// The log is open, or the disk fails.
    pub fn repair_frames(
        dir: &LogDir,
        identity: PartitionIdentity,
        damage: &Corruption,
        frames: Vec<CheckedFrame>,
    ) -> Result<usize, LogOpenError> {
        let shared = &dir.shared;
        shared.check()?;
        let _slot = OpenSlot::reserve(shared, identity)?;
        let expected = ExpectedFrame::following(damage.previous, damage.offset);
        if frames.is_empty() {
            return Ok(0);
        }
        let file = shared.disk.open(&damage.file, OpenMode::Write)?;
        let range = RepairRange {
            position: damage.position,
            limit: damage.segment_end,
            // In a file that a clone shares, the frames of the other log may follow.
            is_last: damage.segment_end == u64::MAX && !file.is_linked()?,
        };
        let count = overwrite_frames(&file, range, expected, frames)?;
        shared.sync(&[file], &[])?;
        shared.counters.record_repaired(count);
        Ok(count)
    }
}

/// Where frames may be written.
#[derive(Debug, Clone, Copy)]
pub(super) struct RepairRange {
    pub(super) position: u64,
    /// End of the segment.
    pub(super) limit: u64,
    /// Whether this is the last segment of the log.
    pub(super) is_last: bool,
}

/// Writes those frames that follow the expected position, as many as needed until the bytes after
/// them are valid again. Returns their number.
pub(super) fn overwrite_frames(
    file: &Arc<dyn DiskFile>,
    range: RepairRange,
    mut expected: ExpectedFrame,
    frames: Vec<CheckedFrame>,
) -> io::Result<usize> {
    let mut bytes = Vec::new();
    let (mut count, mut fits) = (0, range.is_last);
    for frame in frames {
        let is_gap = frame.raft_only() == Some(RaftOnly::Gap);
        let (id, frame) = frame.into_parts();
        let end = range.position + (bytes.len() + frame.size_bytes()) as u64;
        let is_next = id.index == expected.index && expected.matches(&frame);
        if is_gap || !is_next || end > range.limit {
            break;
        }
        bytes.extend_from_slice(&frame.header.encode());
        bytes.extend_from_slice(&frame.payload);
        expected.advance(&frame.header);
        count += 1;
        if is_valid_after(file, end, range.limit, &expected)? {
            fits = true;
            break;
        }
    }
    if !fits || count == 0 {
        return Ok(0);
    }
    file.write_all_at(&bytes, range.position)?;
    Ok(count)
}

/// Whether the segment ends at `position`, or continues there with the expected frame.
fn is_valid_after(
    file: &Arc<dyn DiskFile>,
    position: u64,
    limit: u64,
    expected: &ExpectedFrame,
) -> io::Result<bool> {
    let limit = limit.min(file.len()?);
    let mut head = [0; HEADER_LEN];
    if position + head.len() as u64 > limit {
        return Ok(position == limit);
    }
    // in most cases the header is sufficient, so that little is read
    match file.read_exact_at(&mut head, position) {
        Err(error) if is_unreadable(&error) => return Ok(false),
        read => read?,
    }
    let header = BatchHeader::parse(&head);
    if !header.is_some_and(|header| expected.matches_header(&header)) {
        return Ok(false);
    }
    let mut reader = FrameScanner::new(Arc::clone(file), limit);
    reader.position = position;
    Ok(reader.next(expected)?.is_some())
}
