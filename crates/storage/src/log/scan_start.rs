//! Where a scan of frames can begin: at a recovery point, or at the start of a segment whose snapshot is valid.

use std::io;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::disk::Disk;
use ottla_protocol::Offset;

use super::recovery_point::{self, RecoveryPoint};
use crate::derived_state::DerivedState;
use crate::segment::{Segment, SegmentFileKind, SegmentFiles, SegmentHeader};
use crate::{LogIndex, SegmentSnapshot};

/// The latest place in these segments of a log, not after index `end`, where its state is known. Returns the number of
/// the segment, its part before that place if there is one, and the state.
///
/// `last` is the last segment, if its indexes can be used. `recent` is a point that the open log has in memory. The
/// saved point is removed if the caller will rebuild the indexes before it.
pub(super) fn scan_start(
    (disk, directory): (&dyn Disk, &Path),
    segments: &[(SegmentHeader, Arc<SegmentFiles>)],
    last: Option<Segment>,
    recent: Option<&RecoveryPoint>,
    end: LogIndex,
) -> io::Result<(usize, Option<Segment>, DerivedState)> {
    let saved = recovery_point::read(disk, directory)?;
    let mut points = Vec::from_iter(
        saved
            .iter()
            .chain(recent)
            .filter(|it| it.next_index() <= end),
    );
    points.sort_by_key(|it| it.next_index());
    let mut rewound = None;
    while let (None, Some(point), Some(last)) = (&rewound, points.pop(), &last) {
        rewound = recovery_point::rewind(last.clone(), point)?;
    }
    let (number, part, state) = match rewound {
        Some((part, state)) => (segments.len() - 1, Some(part), state),
        None => state_before(segments).map(|(number, state)| (number, None, state))?,
    };
    if saved.is_some_and(|it| it.next_index() > state.next_index()) {
        recovery_point::remove(disk, directory)?;
    }
    Ok((number, part, state))
}

/// The state at the start of a segment, if there is a valid snapshot.
pub(super) fn state_at_segment(
    head: &SegmentHeader,
    files: &SegmentFiles,
) -> io::Result<Option<DerivedState>> {
    if head.first_index == LogIndex::ZERO && head.base_offset == Offset::ZERO {
        return Ok(Some(DerivedState::default()));
    }
    let fits = |snapshot: &SegmentSnapshot| {
        snapshot.next_index() == head.first_index && snapshot.next_offset == head.base_offset
    };
    let snapshot = files.snapshot()?.filter(fits);
    if snapshot.is_none() {
        tracing::warn!(path = %files.path(SegmentFileKind::SegmentSnapshot).display(),
            "A segment has no valid snapshot of its producer state and leader epochs; the broker will try \
             to rebuild them from earlier segments");
    }
    Ok(snapshot.map(|snapshot| DerivedState::from_snapshot(&snapshot)))
}

/// The state at the start of the last of these segments, or of the newest one before it whose state
/// is known: frames have to be scanned from there on.
pub(super) fn state_before(
    segments: &[(SegmentHeader, Arc<SegmentFiles>)],
) -> io::Result<(usize, DerivedState)> {
    for (n, (head, files)) in segments.iter().enumerate().rev() {
        if let Some(history) = state_at_segment(head, files)? {
            return Ok((n, history));
        }
    }
    // producers and old epochs are lost; positions are not
    let (head, _) = segments.first().expect("a log always has a segment");
    let snapshot = SegmentSnapshot {
        last: head.previous_id(),
        next_offset: head.base_offset,
        log_start_offset: head.base_offset,
        terms: head.previous_id().into_iter().collect(),
        ..SegmentSnapshot::default()
    };
    Ok((0, DerivedState::from_snapshot(&snapshot)))
}
