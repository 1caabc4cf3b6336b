//! Measures how much a pass of compaction could clean.

use std::io;

use ottla_protocol::Offset;

use super::handle::Log;
use super::shared::LogInner;
use crate::compaction::{CleanableSegment, CompactionLimits, CompactionNeed};
use crate::segment::Segment;

impl Log {
    /// What compaction could clean below `stable_end`, the offset up to which everything is
    /// committed and no transaction is open, and below the hold. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn compaction_need(
        &self,
        now_ms: i64,
        stable_end: Offset,
    ) -> io::Result<Option<CompactionNeed>> {
        let stable_end = stable_end.min(self.shared.inner.lock().held_from);
        if self.shared.inner.lock().config.is_waiting
            && let Some(need) = self.need_of_delivered(now_ms, stable_end)?
        {
            return Ok(Some(need));
        }
        self.need_by_key(Offset::ZERO, now_ms, stable_end)
    }

    /// Closes the active segment of a compacted log if its oldest record is older than `max.compaction.lag.ms`. Otherwise only
    /// the next append would close it, and compaction reads only closed segments.
    pub fn close_segment_to_compact(&self, now_ms: i64) {
        let inner = &mut *self.shared.inner.lock();
        let age_ms = now_ms.saturating_sub(inner.active().first_append_ms);
        if inner.config.compact && age_ms > inner.config.max_compaction_lag_ms {
            self.shared.roll_now(inner);
        }
    }

    /// The need, if the records below `from` were compacted already.
    pub(super) fn need_by_key(
        &self,
        from: Offset,
        now_ms: i64,
        stable_end: Offset,
    ) -> io::Result<Option<CompactionNeed>> {
        let compacted_to = self.compacted_to()?.max(from);
        let (segments, limits, first_dirty) = {
            let inner = self.shared.inner.lock();
            if !inner.config.compact || inner.closed {
                return Ok(None);
            }
            let first_dirty = compacted_to.max(inner.log_start_offset);
            (
                inner.stable_segments(stable_end),
                inner.compaction_limits(self.shared.dir.room_bytes()),
                first_dirty,
            )
        };
        self.shared.dir.retry_reads(|| {
            let candidates = segments.iter().map(|segment| {
                let is_dirty = segment.next_offset > first_dirty;
                candidate(self, segment, is_dirty, limits)
            });
            let candidates = candidates.collect::<io::Result<Vec<_>>>()?;
            Ok(CompactionNeed::for_segments(
                &candidates,
                first_dirty,
                limits,
                now_ms,
            ))
        })
    }
}

/// Describes a segment for the planner. Timestamps are read only where they matter, since that may
/// need the disk.
fn candidate(
    log: &Log,
    segment: &Segment,
    is_dirty: bool,
    limits: CompactionLimits,
) -> io::Result<CleanableSegment> {
    let oldest_ms = match segment.timestamps.and_then(|times| times.first) {
        Some(first) => first,
        None if is_dirty && limits.lag_max_ms < i64::MAX => log.first_timestamp(segment)?,
        None => -1,
    };
    let newest_ms = if is_dirty && limits.lag_min_ms > 0 {
        segment.max_timestamp()?.map_or(-1, |(newest, _)| newest)
    } else {
        -1
    };
    Ok(CleanableSegment {
        offsets: (segment.header.base_offset, segment.next_offset),
        indexes: (segment.header.first_index, segment.next_index),
        bytes: segment.len.into(),
        oldest_ms,
        newest_ms,
    })
}

impl LogInner {
    fn compaction_limits(&self, room_bytes: u64) -> CompactionLimits {
        CompactionLimits {
            dirty_ratio: self.config.min_cleanable_dirty_ratio,
            lag_min_ms: self.config.min_compaction_lag_ms,
            lag_max_ms: self.config.max_compaction_lag_ms,
            dirty_bytes: room_bytes,
        }
    }
}
