//! The segments of the metadata log. Each snapshot of the metadata begins one, so that a reader finds the newest snapshot
//! without a scan, and so that everything before a snapshot can be deleted as whole files.

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, SnapshotControl};

use super::handle::Log;
use super::shared::{LogInner, LogShared};
use crate::Frame;

/// The position, size and age of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentExtent {
    pub base_offset: Offset,
    pub next_offset: Offset,
    pub size_bytes: u64,
    pub created_ms: i64,
}

impl Log {
    /// The local segments, oldest first. There is at least one.
    pub fn segment_extents(&self) -> Vec<SegmentExtent> {
        let inner = self.shared.inner.lock();
        let extents = inner.segments.iter().map(|segment| SegmentExtent {
            base_offset: segment.header.base_offset,
            next_offset: segment.next_offset,
            size_bytes: segment.len.into(),
            created_ms: segment.header.created_ms,
        });
        extents.collect()
    }
}

impl LogShared {
    /// Whether the active segment has to be closed, because this frame begins a snapshot of the metadata.
    pub(super) fn rolls_for_snapshot(&self, inner: &mut LogInner, frame: &Frame) -> bool {
        let batch = || Batch {
            header: frame.header,
            payload: frame.payload.clone(),
        };
        self.identity.is_metadata()
            && SnapshotControl::of(&batch()) == Some(SnapshotControl::Begin)
            && !inner.active().has_no_records()
    }
}
