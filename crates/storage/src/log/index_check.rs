//! Checks the index files of a closed segment against its frames, because they have no checksum.
//! Files that do not match, or are unreadable, are rewritten.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use ottla_platform::disk::is_resource_exhausted;

use super::scan_start::state_at_segment;
use super::shared::LogShared;
use crate::EntryMeta;
use crate::derived_state::{AppliedFrame, DerivedState};
use crate::frame::Frame;
use crate::segment::{AbortedIndex, Segment, SegmentFileKind, SparseIndexes};

/// Indexes built from the frames of a segment, to be compared with its index files.
pub(super) struct IndexCheck {
    original: Segment,
    /// The segment as far as its frames were added.
    segment: Segment,
    /// State up to the last added frame. Without it the transaction index is not checked:
    /// compaction removes the first batches of aborted transactions, so that it cannot be rebuilt
    /// from a rewritten segment.
    history: Option<DerivedState>,
    interval_bytes: u32,
}

/// A file that does not match the frames, with the correct content.
type Mismatch = (Segment, SegmentFileKind, Vec<u8>);

impl IndexCheck {
    /// For a segment whose files are all written.
    pub(super) fn new(original: Segment, interval_bytes: u32) -> io::Result<IndexCheck> {
        let head = original.header;
        let history = match head.rewritten_len {
            Some(_) => None,
            None => state_at_segment(&head, &original.files)?,
        };
        Ok(IndexCheck {
            segment: Segment::new(head, Arc::clone(&original.files)),
            original,
            history,
            interval_bytes,
        })
    }

    /// Starts again from the segment's beginning.
    pub(super) fn restart(self) -> io::Result<IndexCheck> {
        IndexCheck::new(self.original, self.interval_bytes)
    }

    /// Adds the next frame, which was checked.
    pub(super) fn add_frame(&mut self, frame: &Frame) -> io::Result<()> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let applied = match &mut self.history {
            Some(history) => history.apply(frame).map_err(invalid)?,
            None => AppliedFrame {
                meta: EntryMeta::from_frame(self.segment.next_index, frame).map_err(invalid)?,
                aborted: None,
            },
        };
        let max_timestamp = frame.header.max_timestamp;
        self.segment
            .add_frame(&applied, max_timestamp, self.interval_bytes);
        Ok(())
    }

    /// Rewrites files that do not match the frames, unless the segment was removed from the log.
    /// They are durable on return. Blocks.
    pub(super) fn finish(mut self, log: &LogShared) -> io::Result<()> {
        let _rewriting = log.rewrite_lock.lock();
        let mut mismatches = self.mismatched_indexes()?;
        mismatches.extend(self.missing_snapshot(log)?);
        if mismatches.is_empty() {
            return Ok(());
        }
        let result = self.repair_files(log, &mismatches);
        if let Err(error) = &result
            && !is_resource_exhausted(error)
        {
            log.dir.fail("index", error);
        }
        result
    }

    fn repair_files(&self, log: &LogShared, mismatches: &[Mismatch]) -> io::Result<()> {
        let inner = &mut *log.inner.lock();
        let old = std::slice::from_ref(&self.original);
        let Some(position) = inner.position_of(old).filter(|_| !inner.closed) else {
            return Ok(());
        };
        for (segment, kind, bytes) in mismatches {
            let file = segment.files.path(*kind);
            tracing::warn!(file = %file.display(), "An index or snapshot file of a segment is corrupt or missing and will be rebuilt from the log");
            segment.files.replace(*kind, bytes)?;
        }
        log.dir.disk.sync_dir(&log.directory)?;
        let segment = &mut inner.segments[position];
        segment.indexes = SparseIndexes::closed();
        if self.history.is_some() {
            segment.aborted = AbortedIndex::InFile;
        }
        Ok(())
    }

    fn mismatched_indexes(&mut self) -> io::Result<Vec<Mismatch>> {
        let mut mismatches = Vec::new();
        self.segment.finish_time_index();
        let head = self.segment.header;
        for (kind, _, entries) in self.segment.take_indexes() {
            if kind == SegmentFileKind::TransactionIndex && self.history.is_none() {
                continue;
            }
            let mut bytes = match kind {
                SegmentFileKind::RaftIndex => head.encode().to_vec(),
                _ => Vec::new(),
            };
            bytes.extend(entries);
            let matches = match self.original.files.read(kind) {
                Err(error) if error.kind() == ErrorKind::InvalidData => false,
                // the segment was removed from the log
                Err(error) if error.kind() == ErrorKind::NotFound => true,
                read => read?.unwrap_or_default() == bytes,
            };
            if !matches {
                mismatches.push((self.original.clone(), kind, bytes));
            }
        }
        Ok(mismatches)
    }

    /// The snapshot at the start of the next segment, if it is missing or corrupt.
    fn missing_snapshot(&self, log: &LogShared) -> io::Result<Option<Mismatch>> {
        let (next, log_start_offset) = {
            let inner = log.inner.lock();
            let next = inner.segment_of_index(self.original.next_index);
            (next.cloned(), inner.log_start_offset)
        };
        let (Some(next), Some(history)) = (next, &self.history) else {
            return Ok(None);
        };
        let follows = next.header.first_index == history.next_index()
            && next.header.base_offset == history.next_offset;
        if !follows || next.files.snapshot()?.is_some() {
            return Ok(None);
        }
        let bytes = history.snapshot(log_start_offset).encode().to_vec();
        Ok(Some((next, SegmentFileKind::SegmentSnapshot, bytes)))
    }
}
