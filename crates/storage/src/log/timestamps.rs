//! Lookups by timestamp: the first record at or after a timestamp, and the record with the largest
//! one. These read batches and may decompress one.

use std::io;

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, BatchHeader};

use super::handle::Log;
use super::types::TimestampOffset;
use crate::frame::Frame;
use crate::segment::{FrameCursor, FrameLocation, Segment, SegmentView, TimeEntry};

/// A segment at one moment, with the batches that it has only in memory.
struct SearchedSegment {
    segment: Segment,
    unwritten: Vec<Frame>,
}

/// Visits the batches in a segment's file, and then those in memory.
struct BatchWalk<'a> {
    cursor: FrameCursor,
    unwritten: std::slice::Iter<'a, Frame>,
}

enum FoundBatch<'a> {
    Written(FrameLocation),
    Unwritten(&'a Frame),
}

impl FoundBatch<'_> {
    fn header(&self) -> &BatchHeader {
        match self {
            FoundBatch::Written(step) => &step.header,
            FoundBatch::Unwritten(frame) => &frame.header,
        }
    }
}

impl<'a> BatchWalk<'a> {
    fn next(&mut self) -> io::Result<Option<FoundBatch<'a>>> {
        Ok(match self.cursor.find(|step| !step.is_raft_only())? {
            Some(step) => Some(FoundBatch::Written(step)),
            None => self.unwritten.next().map(FoundBatch::Unwritten),
        })
    }

    /// The first record of a batch for which `wanted` is true.
    fn find_record(
        &self,
        found: &FoundBatch<'_>,
        wanted: impl Fn(i64, Offset) -> bool,
    ) -> io::Result<Option<TimestampOffset>> {
        let batch = Batch::from(match found {
            FoundBatch::Written(step) => self.cursor.frame(step)?,
            FoundBatch::Unwritten(frame) => Frame::clone(frame),
        });
        let broken = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        let record = batch.find_record(wanted).map_err(broken)?;
        Ok(record.map(|(timestamp, offset)| TimestampOffset {
            timestamp,
            offset,
            leader_epoch: found.header().partition_leader_epoch,
        }))
    }
}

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
        for SearchedSegment { segment, unwritten } in segments {
            let newest = segment.max_timestamp()?;
            if newest.is_none_or(|(newest, _)| newest < timestamp) {
                continue;
            }
            // no batch before this offset has a timestamp as large
            let from = time_floor(&segment, timestamp)?.max(log_start);
            let mut walk = self.walk(&segment, &unwritten, from)?;
            while let Some(step) = walk.next()? {
                let header = step.header();
                if header.base_offset >= below {
                    break;
                }
                if header.max_timestamp < timestamp || header.next_offset() <= from {
                    continue;
                }
                let wanted = |time, offset| time >= timestamp && offset >= log_start;
                if let Some(found) = walk.find_record(&step, wanted)? {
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
        let mut best: Option<(i64, &SearchedSegment, Offset)> = None;
        for segment in &segments {
            let newest = match segment.segment.max_timestamp()? {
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
        let mut walk = self.walk(&segment.segment, &segment.unwritten, offset)?;
        while let Some(step) = walk.next()? {
            if step.header().next_offset() > offset {
                return walk.find_record(&step, |time, _| time >= timestamp);
            }
        }
        Ok(None)
    }

    /// Segments with records between the log start offset and offset `below`.
    fn segments_below(&self, below: Offset) -> (Vec<SearchedSegment>, Offset) {
        let inner = self.shared.inner.lock();
        let log_start = inner.log_start_offset;
        let has_records = |segment: &&Segment| {
            segment.header.base_offset < below && segment.next_offset > log_start
        };
        let searched = |segment: &Segment| {
            let unwritten = inner.tail.unwritten_from(segment.header.first_index);
            let unwritten = unwritten.take_while(|it| it.0.meta.id.index < segment.next_index);
            let frames = unwritten.map(|it| it.1.clone().with_crc());
            SearchedSegment {
                segment: segment.clone(),
                unwritten: frames.filter(|frame| !frame.is_raft_only()).collect(),
            }
        };
        let segments = inner.segments.iter().filter(has_records);
        (segments.map(searched).collect(), log_start)
    }

    /// The largest timestamp of a segment's batches in a range of offsets.
    fn max_timestamp_between(
        &self,
        segment: &SearchedSegment,
        from: Offset,
        below: Offset,
    ) -> io::Result<Option<(i64, Offset)>> {
        let mut walk = self.walk(&segment.segment, &segment.unwritten, from)?;
        let mut best = None;
        while let Some(step) = walk.next()? {
            let (timestamp, last) = (step.header().max_timestamp, step.header().last_offset());
            let inside = last >= from && last < below;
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
        let first = self
            .walk(segment, &[], segment.header.base_offset)?
            .next()?;
        Ok(first.map_or(-1, |step| step.header().max_timestamp))
    }

    fn walk<'a>(
        &self,
        segment: &Segment,
        unwritten: &'a [Frame],
        offset: Offset,
    ) -> io::Result<BatchWalk<'a>> {
        let full_len = self.shared.inner.lock().config.segment_bytes.into();
        self.shared.wake();
        let view = SegmentView::for_offset(segment, full_len, offset);
        let bytes = view.bytes(&self.shared.dir.mappings)?;
        Ok(BatchWalk {
            cursor: view.seek_offset(&bytes, offset, |_| {})?,
            unwritten: unwritten.iter(),
        })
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
