//! Retention: which segments are to be deleted, to be copied to the object store, or to leave the local disk. This only
//! plans; replicated frames carry it out.

use std::io;
use std::ops::Range;

use ottla_protocol::Offset;

use super::handle::Log;
use super::hold::HeldSize;
use super::shared::LogInner;
use crate::segment::{Segment, SegmentView};
use crate::{LogIndex, REMOTE_SEGMENTS_MAX, RemoteList, Retention, TieringConfig};

/// A producer's clock may be this far ahead without being reported.
const CLOCK_DIFFERENCE_MS_MAX: i64 = 60_000;

/// A local or remote segment.
struct Extent<'a> {
    next_offset: Offset,
    size_bytes: u64,
    /// Its timestamps may have to be read from a file.
    local: Option<&'a Segment>,
    /// The time of a remote one, or of a local one without timestamps: when the next was created.
    newest_ms: i64,
}

impl Log {
    /// The log start offset required by `retention.ms` and `retention.bytes`, if it is higher than
    /// the current one. Considers only segments below the high watermark and the hold. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn retention_target(
        &self,
        now_ms: i64,
        high_watermark: Offset,
    ) -> io::Result<Option<Offset>> {
        let (held_from, held_at_ms) = {
            let inner = self.shared.inner.lock();
            (inner.held_from, inner.held_at_ms)
        };
        self.expired_below(now_ms.min(held_at_ms), high_watermark.min(held_from))
    }

    /// Whether retention, or the purge that follows it, may have work or a warning for this log. Blocks.
    pub fn needs_retention(&self, now_ms: i64, is_leader: bool) -> bool {
        let may_purge = {
            let inner = self.shared.inner.lock();
            let start = inner.log_start_offset.max(inner.remote.saved_local_start);
            let headers = inner.segments.iter().map(|it| it.header);
            let mut passed = headers.take_while(|it| it.base_offset <= start);
            passed.any(|it| it.first_index > inner.first_index())
        };
        may_purge
            || self.has_remote_work()
            || is_leader
                && !(matches!(self.retention_target(now_ms, Offset::MAX), Ok(None))
                    && matches!(self.timestamp_delaying_retention(now_ms), Ok(None)))
    }

    pub(super) fn expired_below(&self, now_ms: i64, below: Offset) -> io::Result<Option<Offset>> {
        let deletable_end = below.min(self.undelivered_from()?);
        let (segments, list, limits, log_start) = {
            let inner = self.shared.inner.lock();
            let limits = Retention {
                ms: inner.config.retention_ms,
                bytes: inner.config.retention_bytes,
            };
            (
                inner.segments.clone(),
                inner.remote.list.clone(),
                limits,
                inner.log_start_offset,
            )
        };
        let mut extents = all_extents(&segments, &list);
        if self.shared.inner.lock().config.retains_from_append {
            date_from_append(&mut extents);
        }
        let target = expired_end(&extents, limits, now_ms, deletable_end)?;
        Ok(target.filter(|target| *target > log_start))
    }

    /// The timestamp in the future that keeps the oldest segment, although it was closed longer ago than `retention.ms`.
    /// Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn timestamp_delaying_retention(&self, now_ms: i64) -> io::Result<Option<i64>> {
        let oldest = {
            let inner = self.shared.inner.lock();
            let Some(retention_ms) = inner.config.retention_ms else {
                return Ok(None);
            };
            let oldest = &inner.segments[0];
            let closed_ms = inner.segments.get(1).unwrap_or(oldest).header.created_ms;
            if inner.config.retains_from_append || now_ms.saturating_sub(closed_ms) <= retention_ms
            {
                return Ok(None);
            }
            oldest.clone()
        };
        let newest_ms = oldest.max_timestamp()?.map(|it| it.0);
        Ok(newest_ms.filter(|it| it.saturating_sub(now_ms) > CLOCK_DIFFERENCE_MS_MAX))
    }

    /// Removes the files of deleted segments without waiting for `file.delete.delay.ms`. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn remove_deleted_files(&self) -> io::Result<()> {
        let dir = &self.shared.dir;
        let files = dir.trash.lock().take_inside(&self.shared.directory);
        files.remove(&*dir.disk)
    }

    /// When the local segment with this offset was created, by this broker's clock.
    pub fn segment_created_ms(&self, offset: Offset) -> Option<i64> {
        let inner = self.shared.inner.lock();
        Some(inner.segment_of_offset(offset)?.header.created_ms)
    }

    /// The size of the local entries from this one on. The entries of a segment are taken to be equal in size.
    pub fn size_from(&self, index: LogIndex) -> u64 {
        let inner = self.shared.inner.lock();
        let later = inner.segments.iter().rev();
        let sizes = later.take_while(|it| it.next_index > index).map(|it| {
            let all = it.next_index.0 - it.header.first_index.0;
            let share = (it.next_index.0 - index.0).min(all) as f64 / all.max(1) as f64;
            (f64::from(it.len) * share) as u64
        });
        sizes.sum()
    }

    /// The size of the segments that have records with these offsets.
    pub fn size_of_segments(&self, offsets: &Range<Offset>) -> HeldSize {
        let (list, inner) = (self.remote_list(), self.shared.inner.lock());
        let (mut size, mut start) = (HeldSize::default(), inner.log_start_offset);
        for extent in all_extents(&inner.segments, &list) {
            if start.max(offsets.start) < extent.next_offset.min(offsets.end) {
                size.bytes += extent.size_bytes;
                size.local_bytes += extent.local.map_or(0, |_| extent.size_bytes);
            }
            start = start.max(extent.next_offset);
        }
        size
    }

    /// The local start required by `local.retention.*`, if it is higher than the current one. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn local_retention_target(&self, now_ms: i64) -> io::Result<Option<Offset>> {
        let list = self.remote_list();
        let (Some(config), Some(copied)) = (self.tiering(), list.end_offset()) else {
            return Ok(None);
        };
        let segments = self.shared.inner.lock().segments.clone();
        expired_end(
            &extents_from(&segments, list.local_start_offset),
            config.local_retention,
            now_ms,
            copied,
        )
    }

    /// Closes the active segment of a tiered log if its oldest record has waited too long to be copied.
    /// `lag_ms_max` is `ottla.remote.max.lag.ms`.
    pub fn close_segment_to_copy(&self, now_ms: i64, lag_ms_max: i64) {
        let inner = &mut *self.shared.inner.lock();
        let Some(config) = inner.config.tiering.filter(|it| !it.is_copy_disabled) else {
            return;
        };
        let age_max = open_age_ms_max(config, inner.remote.list.segments.len(), lag_ms_max)
            .min(inner.config.segment_ms);
        if now_ms.saturating_sub(inner.active().first_append_ms) > age_max {
            self.shared.roll_now(inner);
        }
    }

    /// The offsets to copy next: from the end of the remote list to the end of a closed segment. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn next_to_copy(
        &self,
        now_ms: i64,
        last_stable_offset: Offset,
    ) -> io::Result<Option<Range<Offset>>> {
        let Some(config) = self.tiering().filter(|it| !it.is_copy_disabled) else {
            return Ok(None);
        };
        let (segments, from) = {
            let inner = self.shared.inner.lock();
            (inner.segments.clone(), first_uncopied(&inner))
        };
        let closed_end = segments[segments.len() - 1].header.base_offset;
        let extents = extents_from(&segments, from);
        let Some(end) = extents
            .first()
            .map(|it| it.next_offset)
            .filter(|end| *end <= closed_end.min(last_stable_offset))
        else {
            return Ok(None);
        };
        let is_due = match config.copy_lag {
            Some(lag) => expired_end(&extents, lag, now_ms, end)?.is_some(),
            None => true,
        };
        Ok(is_due.then_some(from..end))
    }

    /// The size of one copy of the log's records from its start offset on, whether they are local or in the object store. Blocks.
    pub fn size_bytes_with_remote(&self) -> u64 {
        let (list, inner) = (self.remote_list(), self.shared.inner.lock());
        let (from, start) = (first_uncopied(&inner), inner.log_start_offset);
        let local = inner
            .segments
            .iter()
            .rev()
            .take_while(|it| it.next_offset > from.max(start));
        let local_bytes = local.clone().map(|it| u64::from(it.len)).sum::<u64>();
        let cut = local.last().filter(|it| it.header.base_offset < start);
        let view =
            cut.map(|it| SegmentView::for_offset(it, inner.config.segment_bytes.into(), start));
        drop(inner);
        // After an error, the deleted records of the segment still count.
        let deleted_bytes = view
            .and_then(|it| self.bytes_before(&it, start).ok())
            .unwrap_or(0);
        // The index of an object is not at hand, so its records are taken to be equal in size.
        let remote = list.segments_from(start).iter().map(|it| {
            let (left, all) = (
                it.next_offset - start,
                it.next_offset - it.object.base_offset,
            );
            (it.size_bytes as f64 * (left as f64 / all as f64).min(1.0)) as u64
        });
        remote.sum::<u64>() + local_bytes.saturating_sub(deleted_bytes)
    }

    /// The bytes of a segment before a record. The records of its batch are taken to be equal in size.
    fn bytes_before(&self, view: &SegmentView, offset: Offset) -> io::Result<u64> {
        let bytes = view.bytes(&self.shared.dir.mappings)?;
        let mut cursor = view.seek_offset(&bytes, offset, |_| {})?;
        let found = cursor.find(|it| !it.is_raft_only() && it.header.next_offset() > offset)?;
        Ok(found.map_or(cursor.position().into(), |it| {
            let (before, all) = (
                offset - it.header.base_offset,
                it.header.next_offset() - it.header.base_offset,
            );
            u64::from(it.position)
                + u64::from(it.len()) * before.max(0).unsigned_abs() / all.max(1).unsigned_abs()
        }))
    }

    /// The size of the closed segments that the remote list lacks.
    pub fn uncopied_bytes(&self) -> u64 {
        let inner = self.shared.inner.lock();
        let from = first_uncopied(&inner);
        let closed = inner.segments.iter().rev().skip(1);
        closed
            .take_while(|it| it.next_offset > from)
            .map(|it| u64::from(it.len))
            .sum()
    }

    /// Since when the oldest record that the remote list lacks has been in this log, at the earliest. `None` if
    /// all records are copied.
    pub fn uncopied_since_ms(&self) -> Option<i64> {
        let inner = self.shared.inner.lock();
        let from = first_uncopied(&inner).max(inner.log_start_offset);
        let segment = inner.segment_of_offset(from)?;
        (segment.next_offset > from).then_some(segment.first_append_ms)
    }
}

fn first_uncopied(inner: &LogInner) -> Offset {
    inner
        .remote
        .list
        .end_offset()
        .unwrap_or(inner.log_start_offset)
}

/// How long a record of a tiered log may stay in the active segment.
fn open_age_ms_max(config: TieringConfig, remote_segments: usize, lag_ms_max: i64) -> i64 {
    // A short local retention makes many small segments, which must not exhaust the remote list.
    let has_room = remote_segments < REMOTE_SEGMENTS_MAX / 2;
    let local_ms = config.local_retention.ms.filter(|_| has_room);
    // A topic that delays its copies has chosen its own lag.
    let lag_ms = config.copy_lag.is_none().then_some(lag_ms_max);
    local_ms.into_iter().chain(lag_ms).min().unwrap_or(i64::MAX)
}

/// The segments in the object store, and then those that are only local.
fn all_extents<'a>(segments: &'a [Segment], list: &RemoteList) -> Vec<Extent<'a>> {
    let remote = list.segments.iter().map(|it| Extent {
        next_offset: it.next_offset,
        size_bytes: it.size_bytes,
        local: None,
        newest_ms: it.newest_ms,
    });
    let local = extents_from(segments, list.end_offset().unwrap_or(Offset::NONE));
    remote.chain(local).collect()
}

/// The segments that end after an offset. One that begins before it has no size: counting bytes twice would delete too much.
fn extents_from(segments: &[Segment], from: Offset) -> Vec<Extent<'_>> {
    let later = segments
        .iter()
        .enumerate()
        .filter(|(_, it)| it.next_offset > from);
    later
        .map(|(n, segment)| Extent {
            next_offset: segment.next_offset,
            size_bytes: if segment.header.base_offset < from {
                0
            } else {
                segment.len.into()
            },
            local: Some(segment),
            newest_ms: segments.get(n + 1).unwrap_or(segment).header.created_ms,
        })
        .collect()
}

/// Makes each local segment as old as the next one, whatever its timestamps are. The active segment does not expire.
fn date_from_append(extents: &mut [Extent<'_>]) {
    if let Some(active) = extents.last_mut().filter(|it| it.local.is_some()) {
        active.newest_ms = i64::MAX;
    }
    extents.iter_mut().for_each(|it| it.local = None);
}

/// The end, at most `below`, of the oldest segments whose records are all too old, or without which the rest is still as
/// large as the limit.
fn expired_end(
    extents: &[Extent<'_>],
    limits: Retention,
    now_ms: i64,
    below: Offset,
) -> io::Result<Option<Offset>> {
    let total: u64 = extents.iter().map(|it| it.size_bytes).sum();
    let mut surplus = limits.bytes.map(|bytes| total.saturating_sub(bytes));
    let mut oldest_kept_ms = limits.ms.map(|ms| now_ms.saturating_sub(ms));
    let mut end = None;
    for extent in extents.iter().take_while(|it| it.next_offset <= below) {
        surplus = surplus
            .filter(|left| *left > 0)
            .and_then(|left| left.checked_sub(extent.size_bytes));
        if let Some(limit) = oldest_kept_ms {
            let newest = extent
                .local
                .map(Segment::max_timestamp)
                .transpose()?
                .flatten();
            oldest_kept_ms.take_if(|_| newest.map_or(extent.newest_ms, |it| it.0) >= limit);
        }
        if surplus.is_none() && oldest_kept_ms.is_none() {
            break;
        }
        end = Some(extent.next_offset);
    }
    Ok(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_stays_open_for_the_shorter_of_the_lag_and_the_local_retention() {
        for (local_ms, is_delayed, remote_segments, expected) in [
            (None, false, 0, 100),
            (Some(500), false, 0, 100),
            (Some(5), false, 0, 5),
            (Some(5), false, REMOTE_SEGMENTS_MAX / 2, 100),
            (Some(500), true, 0, 500),
            (None, true, 0, i64::MAX),
        ] {
            let config = TieringConfig {
                local_retention: Retention {
                    ms: local_ms,
                    bytes: None,
                },
                copy_lag: is_delayed.then(Retention::default),
                is_copy_disabled: false,
            };
            assert_eq!(
                open_age_ms_max(config, remote_segments, 100),
                expected,
                "{config:?}"
            );
        }
    }
}
