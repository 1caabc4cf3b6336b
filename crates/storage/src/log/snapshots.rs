//! Snapshots at the starts of the log's segments, where the log could begin instead.

use std::io;

use ottla_protocol::{LeaderEpoch, Offset};

use super::handle::Log;
use super::shared::LogInner;
use crate::segment::Segment;
use crate::{LogId, LogIndex, SegmentSnapshot};

impl Log {
    /// The newest segment snapshot that has all frames before it at or below `index`, and all
    /// records before it below the log start offset or the saved local start: everything before it may be
    /// purged. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn snapshot_for_purge(&self, index: LogIndex) -> io::Result<Option<SegmentSnapshot>> {
        let (saved, offset) = {
            let inner = self.shared.inner.lock();
            (
                inner.remote.saved_through(Some(LogId {
                    term: LeaderEpoch(i32::MAX),
                    index,
                })),
                inner.log_start_offset.max(inner.remote.saved_local_start),
            )
        };
        saved.map_or(Ok(None), |id| self.newest_snapshot(id.index, offset))
    }

    /// The newest segment snapshot that has all frames before it at or below `index`. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn snapshot_below(&self, index: LogIndex) -> io::Result<Option<SegmentSnapshot>> {
        self.newest_snapshot(index, Offset::MAX)
    }

    fn newest_snapshot(
        &self,
        index: LogIndex,
        offset: Offset,
    ) -> io::Result<Option<SegmentSnapshot>> {
        let candidates = self.shared.inner.lock().snapshot_candidates(index, offset);
        for segment in candidates.iter().rev() {
            if let Some(snapshot) = segment.files.snapshot()? {
                return Ok(Some(snapshot));
            }
        }
        Ok(None)
    }
}

impl LogInner {
    /// Segments that have their files and begin at or before the limits.
    fn snapshot_candidates(&self, index: LogIndex, offset: Offset) -> Vec<Segment> {
        let first_without_files = self.writes.first_without_files();
        let begins = |segment: &&Segment| {
            let head = &segment.header;
            head.first_index <= index.next()
                && head.first_index < first_without_files
                && head.base_offset <= offset
        };
        self.segments.iter().filter(begins).cloned().collect()
    }
}
