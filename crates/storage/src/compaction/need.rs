//! Determines when a log is due for compaction, and which of its segments are merged.

use std::ops::Range;

use ottla_protocol::Offset;

use crate::LogIndex;

/// The part of a log that can be compacted.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CompactionNeed {
    /// Share of the bytes that were never compacted.
    pub dirty_ratio: f64,
    /// Bytes that were never compacted.
    pub dirty_bytes: u64,
    /// The dirty ratio, the dirty bytes or the age of the oldest uncompacted record exceeds its limit.
    pub is_due: bool,
    /// The last of these is the case.
    pub(crate) exceeds_lag: bool,
    /// Offset from which on the log was never compacted.
    pub(crate) first_dirty: Offset,
    /// End offset: later segments are not committed, too young, or active.
    pub(crate) end: Offset,
    /// False if the pass removes only records that a job has delivered.
    pub(crate) is_by_key: bool,
}

/// A closed segment whose records are all committed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CleanableSegment {
    pub(crate) offsets: (Offset, Offset),
    pub(crate) indexes: (LogIndex, LogIndex),
    pub(crate) bytes: u64,
    /// Timestamp of its first batch, and its largest timestamp; −1 if there is none.
    pub(crate) oldest_ms: i64,
    pub(crate) newest_ms: i64,
}

/// `min.cleanable.dirty.ratio` and the compaction lags, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CompactionLimits {
    pub(crate) dirty_ratio: f64,
    pub(crate) lag_min_ms: i64,
    pub(crate) lag_max_ms: i64,
    /// The free space above the reserve. A log with more dirty bytes is due, whatever their ratio is.
    pub(crate) dirty_bytes: u64,
}

impl CompactionNeed {
    /// For segments from the log start on; `None` if all of them were compacted.
    pub(crate) fn for_segments(
        segments: &[CleanableSegment],
        first_dirty: Offset,
        limits: CompactionLimits,
        now_ms: i64,
    ) -> Option<CompactionNeed> {
        let clean = segments.partition_point(|it| it.offsets.1 <= first_dirty);
        let (clean, dirty) = segments.split_at(clean);
        let young = |it: &&CleanableSegment| {
            limits.lag_min_ms > 0 && it.newest_ms > now_ms.saturating_sub(limits.lag_min_ms)
        };
        let dirty = &dirty[..dirty.iter().take_while(|it| !young(it)).count()];
        let end = dirty.last()?.offsets.1;
        let bytes = |of: &[CleanableSegment]| of.iter().map(|it| it.bytes).sum::<u64>();
        let dirty_bytes = bytes(dirty);
        let dirty_ratio = dirty_bytes as f64 / (bytes(clean) + dirty_bytes).max(1) as f64;
        let oldest_ms = dirty
            .iter()
            .map(|it| it.oldest_ms)
            .filter(|ms| *ms > 0)
            .min();
        let exceeds_lag =
            oldest_ms.is_some_and(|ms| now_ms.saturating_sub(ms) >= limits.lag_max_ms);
        Some(CompactionNeed {
            dirty_ratio,
            dirty_bytes,
            is_due: dirty_ratio > limits.dirty_ratio
                || dirty_bytes > limits.dirty_bytes
                || exceeds_lag,
            exceeds_lag,
            first_dirty,
            end,
            is_by_key: true,
        })
    }
}

/// Ranges of adjacent segments that are merged: as many as fit in one segment by their current
/// size.
pub(crate) fn group_segments(
    segments: &[CleanableSegment],
    segment_bytes: u64,
) -> Vec<Range<usize>> {
    let mut groups: Vec<Range<usize>> = Vec::new();
    for (n, segment) in segments.iter().enumerate() {
        let fits = groups.last().is_some_and(|group| {
            let first = &segments[group.start];
            let bytes: u64 = segments[group.clone()].iter().map(|it| it.bytes).sum();
            let span = segment.offsets.1 - first.offsets.0;
            let indexes = segment.indexes.1 - first.indexes.0;
            bytes + segment.bytes <= segment_bytes
                && span <= i64::from(i32::MAX)
                && indexes <= u64::from(u32::MAX)
        });
        match groups.last_mut() {
            Some(group) if fits => group.end = n + 1,
            Some(_) | None => groups.push(n..n + 1),
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: CompactionLimits = CompactionLimits {
        dirty_ratio: 0.5,
        lag_min_ms: 0,
        lag_max_ms: i64::MAX,
        dirty_bytes: u64::MAX,
    };

    /// Segments of ten offsets, indexes and milliseconds each, with these sizes.
    fn segments(bytes: &[u64]) -> Vec<CleanableSegment> {
        let segment = |(n, bytes): (i64, &u64)| CleanableSegment {
            offsets: (Offset(n * 10), Offset(n * 10 + 10)),
            indexes: (LogIndex(n as u64 * 10), LogIndex(n as u64 * 10 + 10)),
            bytes: *bytes,
            oldest_ms: n * 10 + 1,
            newest_ms: n * 10 + 10,
        };
        (0..).zip(bytes).map(segment).collect()
    }

    fn need(
        bytes: &[u64],
        first_dirty: i64,
        limits: CompactionLimits,
        now_ms: i64,
    ) -> Option<CompactionNeed> {
        CompactionNeed::for_segments(&segments(bytes), Offset(first_dirty), limits, now_ms)
    }

    #[test]
    fn a_log_is_due_when_enough_of_it_is_dirty() {
        let ratio = |bytes: &[u64], first_dirty| {
            let need = need(bytes, first_dirty, LIMITS, 0).unwrap();
            (need.dirty_ratio, need.dirty_bytes, need.is_due)
        };
        assert_eq!(ratio(&[100, 100], 0), (1.0, 200, true));
        assert_eq!(ratio(&[100, 100], 10), (0.5, 100, false));
        assert!(ratio(&[100, 101], 10).2);
        // a segment that was compacted in part is dirty
        assert_eq!(ratio(&[100, 100, 100], 15).1, 200);
        assert_eq!(need(&[100, 100], 20, LIMITS, 0), None);
        assert_eq!(need(&[], 0, LIMITS, 0), None);
    }

    #[test]
    fn young_records_and_all_after_them_are_not_compacted() {
        let limits = CompactionLimits {
            lag_min_ms: 100,
            ..LIMITS
        };
        let end = |now_ms| Some(need(&[1, 1, 1], 0, limits, now_ms)?.end);
        assert_eq!(end(109), None);
        assert_eq!(end(110), Some(Offset(10)));
        assert_eq!(end(125), Some(Offset(20)));
    }

    #[test]
    fn a_log_is_due_when_its_oldest_uncompacted_record_exceeds_the_maximum_lag() {
        let limits = CompactionLimits {
            lag_max_ms: 100,
            ..LIMITS
        };
        let is_due = |now_ms| need(&[1000, 1], 10, limits, now_ms).unwrap().is_due;
        assert!(!is_due(110));
        assert!(is_due(111));
    }

    #[test]
    fn a_log_is_due_when_more_of_it_is_dirty_than_the_disk_has_free() {
        let limits = CompactionLimits {
            dirty_bytes: 100,
            ..LIMITS
        };
        let is_due = |dirty| need(&[1000, dirty], 10, limits, 0).unwrap().is_due;
        assert!(!is_due(100));
        assert!(is_due(101));
    }

    #[test]
    fn small_segments_are_merged() {
        let grouped = |bytes: &[u64]| group_segments(&segments(bytes), 100);
        assert_eq!(grouped(&[]), []);
        assert_eq!(grouped(&[40, 40, 20, 1, 200, 50]), [0..3, 3..4, 4..5, 5..6]);
        let mut far = segments(&[1, 1, 1]);
        far[1].offsets.1 = Offset(i64::from(i32::MAX) + 1);
        assert_eq!(group_segments(&far, 100), [0..1, 1..3]);
    }
}
