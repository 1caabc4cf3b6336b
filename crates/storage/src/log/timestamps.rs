//! Lookups by timestamp: the first record at or after a timestamp, and the record with the largest
//! one. These read batches and may decompress one.

use std::io;

use ottla_protocol::Offset;
use ottla_protocol::records::Batch;

use super::handle::Log;
use super::types::TimestampOffset;
use crate::segment::{FrameCursor, FrameLocation, Segment, SegmentView, TimeEntry};

impl Log {
    /// The first record at or after `timestamp`, between the log start offset and offset `below`.
    /// Blocks.
    ///
    /// # Errors
    /// The disk fails or a batch cannot be decompressed.
    pub fn offset_for_timestamp(
        &self,
        timestamp: i64,
        below: Offset,
    ) -> io::Result<Option<TimestampOffset>> {
        self.shared
            .dir
            .retry_reads(|| self.try_offset_for(timestamp, below))
    }

    fn try_offset_for(&self, timestamp: i64, below: Offset) -> io::Result<Option<TimestampOffset>> {
        let (segments, log_start) = self.segments_below(below);
        for segment in segments {
            let newest = segment.max_timestamp()?;
            if newest.is_none_or(|(newest, _)| newest < timestamp) {
                continue;
            }
            // no batch before this offset has a timestamp as large
            let from = time_floor(&segment, timestamp)?.max(log_start);
            let mut walk = self.walk(&segment, from)?;
            while let Some(step) = walk.next()? {
                let header = &step.header;
                if header.base_offset >= below {
                    break;
                }
                if step.is_raft_only()
                    || header.max_timestamp < timestamp
                    || header.next_offset() <= from
                {
                    continue;
                }
                let wanted = |time, offset| time >= timestamp && offset >= log_start;
                if let Some(found) = find_record(&walk, &step, wanted)? {
                    return Ok((found.offset < below).then_some(found));
                }
            }
        }
        Ok(None)
    }

    /// The record with the largest timestamp between the log start offset and offset `below` (the
    /// first, if there are several). Blocks.
    ///
    /// # Errors
    /// As [`Log::offset_for_timestamp`].
    pub fn max_timestamp(&self, below: Offset) -> io::Result<Option<TimestampOffset>> {
        self.shared
            .dir
            .retry_reads(|| self.try_max_timestamp(below))
    }

    fn try_max_timestamp(&self, below: Offset) -> io::Result<Option<TimestampOffset>> {
        let (segments, log_start) = self.segments_below(below);
        let mut best: Option<(i64, &Segment, Offset)> = None;
        for segment in &segments {
            let newest = match segment.max_timestamp()? {
                Some((_, offset)) if !(log_start..below).contains(&offset) => {
                    self.max_timestamp_between(segment, log_start, below)?
                }
                known => known,
            };
            if let Some((timestamp, offset)) = newest
                && best.is_none_or(|(best, ..)| timestamp > best)
            {
                best = Some((timestamp, segment, offset));
            }
        }
        let Some((timestamp, segment, offset)) = best else {
            return Ok(None);
        };
        let mut walk = self.walk(segment, offset)?;
        let contains =
            |step: &FrameLocation| !step.is_raft_only() && step.header.next_offset() > offset;
        match walk.find(contains)? {
            Some(step) => find_record(&walk, &step, |time, _| time >= timestamp),
            None => Ok(None),
        }
    }

    /// Segments with records between the log start offset and offset `below`.
    fn segments_below(&self, below: Offset) -> (Vec<Segment>, Offset) {
        let inner = self.shared.inner.lock();
        let log_start = inner.log_start_offset;
        let has_records = |segment: &&Segment| {
            segment.header.base_offset < below && segment.next_offset > log_start
        };
        (
            inner.segments.iter().filter(has_records).cloned().collect(),
            log_start,
        )
    }

    /// The largest timestamp of a segment's batches in a range of offsets.
    fn max_timestamp_between(
        &self,
        segment: &Segment,
        from: Offset,
        below: Offset,
    ) -> io::Result<Option<(i64, Offset)>> {
        let mut walk = self.walk(segment, from)?;
        let mut best = None;
        while let Some(step) = walk.next()? {
            let (timestamp, last) = (step.header.max_timestamp, step.header.last_offset());
            let inside = !step.is_raft_only() && last >= from && last < below;
            if inside && timestamp >= 0 && best.is_none_or(|(best, _)| timestamp > best) {
                best = Some((timestamp, last));
            }
        }
        Ok(best)
    }

    /// The largest timestamp of a segment's first batch, or −1. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub(super) fn first_timestamp(&self, segment: &Segment) -> io::Result<i64> {
        let mut walk = self.walk(segment, segment.header.base_offset)?;
        let first = walk.find(|step| !step.is_raft_only())?;
        Ok(first.map_or(-1, |step| step.header.max_timestamp))
    }

    fn walk(&self, segment: &Segment, offset: Offset) -> io::Result<FrameCursor> {
        let full_len = self.shared.inner.lock().config.segment_bytes.into();
        let view = SegmentView::for_offset(segment, full_len, offset);
        view.seek_offset(&view.bytes(&self.shared.dir.mappings)?, offset, |_| {})
    }
}

/// An offset up to which every batch has a smaller timestamp, except the batch that contains the
/// offset.
fn time_floor(segment: &Segment, timestamp: i64) -> io::Result<Offset> {
    let beyond = |entry: &TimeEntry| entry.timestamp > timestamp;
    let floor = match segment.indexes.times.floor_pending(beyond) {
        Some(entry) => Some(entry),
        None => segment.time_entries()?.floor(beyond)?,
    };
    let relative = floor.map_or(0, |entry| i64::from(entry.relative_offset));
    Ok(segment.header.base_offset + relative)
}

/// The first record of a batch for which `wanted` is true.
fn find_record(
    walk: &FrameCursor,
    step: &FrameLocation,
    wanted: impl Fn(i64, Offset) -> bool,
) -> io::Result<Option<TimestampOffset>> {
    let batch = Batch::from(walk.frame(step)?);
    let broken = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let found = batch.find_record(wanted).map_err(broken)?;
    Ok(found.map(|(timestamp, offset)| TimestampOffset {
        timestamp,
        offset,
        leader_epoch: step.header.partition_leader_epoch,
    }))
}
