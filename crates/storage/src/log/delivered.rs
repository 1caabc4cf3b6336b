//! Deleting records from the log of a waiting topic. Retention and compaction remove only those that the topic's job has
//! delivered, so nothing is removed until the log has been told which these are.

use std::io;

use ottla_protocol::Offset;

use super::handle::Log;
use super::shared::{LogInner, LogShared};
use crate::compaction::{CompactionFilter, CompactionNeed};
use crate::runs::RunKind;
use crate::segment::Segment;

/// All records below an offset whose timestamps are before a time.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct DeliveredRecords {
    pub below: Offset,
    pub due_before_ms: i64,
}

impl DeliveredRecords {
    pub(crate) fn contains(&self, offset: Offset, timestamp: i64) -> bool {
        offset < self.below && timestamp < self.due_before_ms
    }

    /// The end of the first segments that have no other records. May read files.
    fn end_of_segments(&self, segments: &[Segment]) -> io::Result<Offset> {
        let mut end = Offset::NONE;
        for segment in segments
            .iter()
            .take_while(|it| it.next_offset <= self.below)
        {
            if segment
                .max_timestamp()?
                .is_some_and(|it| it.0 >= self.due_before_ms)
            {
                break;
            }
            end = segment.next_offset;
        }
        Ok(end)
    }
}

impl Log {
    /// Takes what a committed position of the job says.
    pub fn set_delivered(&self, delivered: DeliveredRecords) {
        let mut inner = self.shared.inner.lock();
        inner.delivered = Some(Box::new((delivered, true)));
    }

    /// Where the first segment begins that may have a pending record. It is [`Offset::MAX`] unless the topic is a waiting
    /// one. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn undelivered_from(&self) -> io::Result<Offset> {
        let inner = self.shared.inner.lock();
        let delivered = match &inner.delivered {
            _ if !inner.config.is_waiting => return Ok(Offset::MAX),
            None => return Ok(Offset::NONE),
            Some(delivered) => delivered.0,
        };
        let segments = inner.segments.clone();
        drop(inner);
        delivered.end_of_segments(&segments)
    }

    /// Compaction is due if it would remove more than `min.cleanable.dirty.ratio` of the records. They are counted once
    /// after each call of [`set_delivered`](Self::set_delivered). Blocks.
    pub(super) fn need_of_delivered(
        &self,
        now_ms: i64,
        stable_end: Offset,
    ) -> io::Result<Option<CompactionNeed>> {
        let compacted_to = self.compacted_to()?;
        let mut inner = self.shared.inner.lock();
        let is_new = inner
            .delivered
            .as_mut()
            .is_some_and(|it| std::mem::take(&mut it.1));
        let segments = if is_new {
            inner.stable_segments(stable_end)
        } else {
            Vec::new()
        };
        let (Some(removable), Some(last)) = (inner.removable(now_ms), segments.last()) else {
            return Ok(None);
        };
        let (start, end, config) = (
            inner.log_start_offset,
            last.next_offset,
            inner.config.clone(),
        );
        drop(inner);
        let cursor = self.due_after(i64::MIN, Offset::NONE)?;
        let (mut all, mut count) = (cursor.remaining(), 0_u64);
        for entry in cursor {
            match entry? {
                (due_ms, _) if due_ms >= removable.due_before_ms => break,
                (_, offset) if offset < start => all -= 1,
                (_, offset) => count += u64::from(offset < end.min(removable.below)),
            }
        }
        let dirty_ratio = count as f64 / all.max(1) as f64;
        let bytes: u64 = segments.iter().map(|it| u64::from(it.len)).sum();
        Ok(
            (dirty_ratio > config.min_cleanable_dirty_ratio).then(|| CompactionNeed {
                dirty_ratio,
                dirty_bytes: (bytes as f64 * dirty_ratio) as u64,
                is_due: true,
                exceeds_lag: false,
                first_dirty: if config.compact {
                    compacted_to.max(start).min(end)
                } else {
                    end
                },
                end,
                is_by_key: config.compact,
            }),
        )
    }
}

impl LogShared {
    /// After compaction has removed these records, they must not count for the next pass.
    pub(super) fn remove_from_runs(&self, removed: DeliveredRecords) -> io::Result<()> {
        self.merge_runs(
            RunKind::Due,
            |_| Some(0),
            |it| !removed.contains(it.offset, it.key[0]),
        )
    }
}

impl LogInner {
    /// Tells the filter of a pass which delivered records to remove. `is_by_key` is what the pass was planned with.
    pub(super) fn set_up_for_waiting(&self, filter: &mut CompactionFilter, is_by_key: bool) {
        filter.is_by_key = is_by_key && self.config.compact;
        filter.is_waiting = self.config.is_waiting;
        // A delivered record counts as a tombstone: without it, an older record of its key would be delivered after all.
        let end = if is_by_key {
            filter.end.min(filter.deletable_below)
        } else {
            filter.end
        };
        let removable = self
            .removable(filter.now_ms)
            .filter(|_| is_by_key == self.config.compact);
        filter.delivered = removable.map(|it| DeliveredRecords {
            below: it.below.min(end),
            ..it
        });
    }

    /// The delivered records that are older than `retention.ms`.
    pub(super) fn removable(&self, now_ms: i64) -> Option<DeliveredRecords> {
        let (delivered, _) = **self.delivered.as_ref().filter(|_| self.config.is_waiting)?;
        let due_before_ms = delivered
            .due_before_ms
            .min(now_ms.saturating_sub(self.config.retention_ms?));
        Some(DeliveredRecords {
            due_before_ms,
            ..delivered
        })
    }
}
