//! Compaction of a log in steps: first an offset map of the newest record of each key is built,
//! then each group of segments is rewritten.
//!
//! Only closed segments that are durable, committed and without open transactions take part, so
//! that only committed records are removed. Each frame is checked as it is read.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, BatchHeader};

use super::handle::Log;
use super::rewrite_segment::RewriteLock;
use super::scan::SegmentReader;
use super::segment_rewriter::SegmentRewriter;
use super::shared::{LogInner, LogShared};
use crate::compaction::{
    CleanableSegment, CleanedTransactions, CompactionFilter, CompactionNeed, FilteredBatch,
    OffsetMap, SLOT_BYTES, group_segments,
};
use crate::frame::{Frame, RaftOnly};
use crate::segment::Segment;
use crate::write_path::log_closed_error;
use crate::{LogId, LogIndex};

/// Options of a compaction pass.
#[derive(Debug, Clone, Copy)]
pub struct CleaningOptions {
    pub now_ms: i64,
    /// Memory for the offset map (`log.cleaner.dedupe.buffer.size`).
    pub memory_bytes: usize,
    /// Maximum load factor of the offset map (`log.cleaner.io.buffer.load.factor`).
    pub load_factor: f64,
    /// A record that decompresses to more ends the pass with an error (`ottla.cleaner.batch.bytes.max`).
    pub record_bytes_max: usize,
    /// Tombstones and markers at or above this offset are kept: a replica may still have the
    /// records that they delete.
    pub deletable_below: Offset,
}

/// Statistics of a compaction pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CleaningStats {
    /// Bytes read to build the offset map.
    pub scanned_bytes: u64,
    pub keys: u64,
    /// Size of the rewritten segments before compaction.
    pub read_bytes: u64,
    /// Size of the rewritten segments after compaction.
    pub written_bytes: u64,
    /// Offset below which the log is compacted.
    pub cleaned_to: Offset,
}

/// A compaction pass. If it is dropped, the segments that it has replaced so far stay replaced.
pub struct CleaningPass {
    log: Arc<LogShared>,
    _rewrite_lock: RewriteLock,
    segments: Vec<Segment>,
    need: CompactionNeed,
    options: CleaningOptions,
    stage: CleaningStage,
    stats: CleaningStats,
}

enum CleaningStage {
    OffsetMapBuild(Box<OffsetMapBuild>),
    SegmentRewrites(Box<SegmentRewrites>),
    Done,
}

struct OffsetMapBuild {
    newest: OffsetMap,
    transactions: CleanedTransactions,
    /// Offset up to which the newest record of each key is known.
    end: Offset,
    /// Segments still to be read.
    remaining: VecDeque<usize>,
    source: Option<SegmentReader>,
}

struct SegmentRewrites {
    filter: CompactionFilter,
    groups: VecDeque<Range<usize>>,
    group: Option<SegmentGroup>,
    /// A group has stayed as it was, because its copy did not fit on the disk. The later groups may still free space.
    has_skipped: bool,
}

struct SegmentGroup {
    segments: Range<usize>,
    /// Segments of the group still to be read.
    remaining: Range<usize>,
    /// `None` if the group is skipped. It is still read, because later markers depend on its transactions.
    rewrite: Option<SegmentRewriter>,
    source: Option<SegmentReader>,
}

impl Log {
    /// Starts a compaction pass. Blocks.
    ///
    /// # Errors
    /// The disk fails, or segments of the log are being rewritten already
    /// ([`io::ErrorKind::ResourceBusy`]).
    pub fn start_cleaning(
        &self,
        need: CompactionNeed,
        options: CleaningOptions,
    ) -> io::Result<CleaningPass> {
        let rewrite_lock =
            RewriteLock::try_acquire(&self.shared).ok_or(io::ErrorKind::ResourceBusy)?;
        let segments = self.shared.inner.lock().stable_segments(need.end);
        let dirty = segments.partition_point(|it| it.next_offset <= need.first_dirty);
        let records: i64 = need.end.saturating_sub(need.first_dirty);
        let capacity = (options.memory_bytes as f64 * options.load_factor) as usize / SLOT_BYTES;
        let capacity = capacity
            .min(usize::try_from(records).unwrap_or(usize::MAX))
            .max(1);
        let mut transactions = CleanedTransactions::default();
        transactions.add_aborted(self.shared.aborted(need.first_dirty, need.end)?);
        let mapping = OffsetMapBuild {
            newest: OffsetMap::with_capacity(capacity, options.load_factor),
            transactions,
            end: need.first_dirty,
            remaining: (dirty..segments.len()).collect(),
            source: None,
        };
        Ok(CleaningPass {
            log: Arc::clone(&self.shared),
            _rewrite_lock: rewrite_lock,
            segments,
            need,
            options,
            stage: CleaningStage::OffsetMapBuild(Box::new(mapping)),
            stats: CleaningStats::default(),
        })
    }

    /// Offset below which the log is compacted: only the newest record of each key is left there.
    /// Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn compacted_to(&self) -> io::Result<Offset> {
        let (known, end) = {
            let inner = self.shared.inner.lock();
            (inner.compacted_to, inner.derived.next_offset)
        };
        let saved = match known {
            Some(known) => known,
            None => self.shared.read_compacted_to()?,
        };
        // under asynchronous flush the log may have lost more than this file
        let compacted_to = if saved <= end { saved } else { Offset::ZERO };
        self.shared.inner.lock().compacted_to = Some(compacted_to);
        Ok(compacted_to)
    }
}

impl LogInner {
    /// Closed segments that are durable and end at or below an offset.
    pub(super) fn stable_segments(&self, stable_end: Offset) -> Vec<Segment> {
        let closed = &self.segments[..self.segments.len() - 1];
        let is_stable = |segment: &&Segment| {
            segment.next_offset <= stable_end && self.writes.is_segment_complete(segment.next_index)
        };
        closed.iter().take_while(is_stable).cloned().collect()
    }
}

impl CleaningPass {
    /// Continues the pass, reading about this many bytes. Returns the number of bytes read and
    /// written, or `None` when the pass is complete. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full, or the data is corrupt ([`io::ErrorKind::InvalidData`]). Segments
    /// replaced so far stay replaced; files written for others are removed, at the latest when the
    /// log is opened again.
    pub fn advance(&mut self, bytes: u64) -> io::Result<Option<u64>> {
        let log = Arc::clone(&self.log);
        let _rewriting = log.rewrite_lock.lock();
        if log.inner.lock().closed {
            self.stage = CleaningStage::Done;
            return Err(log_closed_error());
        }
        let done = match &mut self.stage {
            CleaningStage::Done => return Ok(None),
            CleaningStage::OffsetMapBuild(_) => self.build_offset_map(bytes),
            CleaningStage::SegmentRewrites(_) => self.rewrite(bytes),
        };
        if done.is_err() {
            self.abort();
        }
        done.map(Some)
    }

    /// Statistics so far.
    pub fn cleaned(&self) -> CleaningStats {
        self.stats
    }

    fn abort(&mut self) {
        let stage = std::mem::replace(&mut self.stage, CleaningStage::Done);
        if let CleaningStage::SegmentRewrites(writing) = stage
            && let Some(group) = writing.group
        {
            let first = &self.segments[group.segments.start];
            self.log.remove_rewritten(first.header.base_offset);
        }
    }

    fn build_offset_map(&mut self, bytes: u64) -> io::Result<u64> {
        let CleaningStage::OffsetMapBuild(mapping) = &mut self.stage else {
            return Ok(0);
        };
        let mut read = 0;
        let is_complete = loop {
            if read >= bytes {
                break false;
            }
            let Some(source) = &mut mapping.source else {
                let Some(next) = mapping.remaining.pop_front() else {
                    break true;
                };
                mapping.source = Some(SegmentReader::new(&self.segments[next])?);
                continue;
            };
            let Some((index, frame)) = source.next()? else {
                mapping.source = None;
                continue;
            };
            read += frame.size_bytes() as u64;
            if !mapping.note(
                index,
                frame,
                self.need.first_dirty,
                self.options.record_bytes_max,
            )? {
                break true;
            }
        };
        self.stats.scanned_bytes += read;
        if is_complete {
            self.start_rewriting()?;
        }
        Ok(read)
    }

    fn start_rewriting(&mut self) -> io::Result<()> {
        let CleaningStage::OffsetMapBuild(mapping) =
            std::mem::replace(&mut self.stage, CleaningStage::Done)
        else {
            return Ok(());
        };
        let mapping = *mapping;
        self.stats.keys = mapping.newest.len() as u64;
        self.stats.cleaned_to = mapping.end;
        let (segment_bytes, retention_ms) = {
            let inner = self.log.inner.lock();
            let for_disk = self.log.segment_bytes_for_disk(&inner);
            let bytes = for_disk.min(inner.config.segment_bytes.into());
            (bytes, inner.config.delete_retention_ms)
        };
        let is_mapped = |segment: &&Segment| segment.header.base_offset < mapping.end;
        let candidates =
            self.segments
                .iter()
                .take_while(is_mapped)
                .map(|segment| CleanableSegment {
                    offsets: (segment.header.base_offset, segment.next_offset),
                    indexes: (segment.header.first_index, segment.next_index),
                    bytes: segment.len.into(),
                    oldest_ms: -1,
                    newest_ms: -1,
                });
        let candidates: Vec<CleanableSegment> = candidates.collect();
        let mut filter = CompactionFilter::new(mapping.newest, mapping.end);
        filter.now_ms = self.options.now_ms;
        filter.delete_retention_ms = retention_ms;
        filter.deletable_below = self.options.deletable_below;
        filter.record_bytes_max = self.options.record_bytes_max;
        filter.pass_end = self.need.end;
        self.log
            .inner
            .lock()
            .set_up_for_waiting(&mut filter, self.need.is_by_key);
        self.stage = CleaningStage::SegmentRewrites(Box::new(SegmentRewrites {
            filter,
            groups: group_segments(&candidates, segment_bytes).into(),
            group: None,
            has_skipped: false,
        }));
        Ok(())
    }

    fn rewrite(&mut self, bytes: u64) -> io::Result<u64> {
        let (mut read, mut written) = (0, 0);
        while read < bytes {
            let CleaningStage::SegmentRewrites(writing) = &mut self.stage else {
                break;
            };
            let Some(group) = &mut writing.group else {
                if !self.next_group()? {
                    break;
                }
                continue;
            };
            let Some(source) = &mut group.source else {
                let Some(next) = group.remaining.next() else {
                    written += self.end_group()?;
                    continue;
                };
                let segment = &self.segments[next];
                let (from, to) = (segment.header.base_offset, segment.next_offset);
                writing
                    .filter
                    .transactions
                    .add_aborted(self.log.aborted(from, to)?);
                group.source = Some(SegmentReader::new(segment)?);
                continue;
            };
            match source.next()? {
                None => group.source = None,
                Some((index, frame)) => {
                    read += frame.size_bytes() as u64;
                    let Some(rewrite) = &mut group.rewrite else {
                        pass_over(&mut writing.filter.transactions, frame);
                        continue;
                    };
                    match put(rewrite, &mut writing.filter, index, frame) {
                        Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                            (group.rewrite, writing.has_skipped) = (None, true);
                            let first = &self.segments[group.segments.start];
                            self.log.remove_rewritten(first.header.base_offset);
                        }
                        result => result?,
                    }
                }
            }
        }
        self.stats.read_bytes += read;
        self.stats.written_bytes += written;
        Ok(read + written)
    }

    /// Starts the next group. Returns false if there is none, and the pass is complete.
    fn next_group(&mut self) -> io::Result<bool> {
        let CleaningStage::SegmentRewrites(writing) = &mut self.stage else {
            return Ok(false);
        };
        let Some(segments) = writing.groups.pop_front() else {
            // The log must not count as compacted, or tombstones could go before the records that they delete.
            if writing.has_skipped {
                return Err(io::ErrorKind::StorageFull.into());
            }
            let (is_by_key, delivered) = (writing.filter.is_by_key, writing.filter.delivered);
            self.stage = CleaningStage::Done;
            if is_by_key {
                self.log.save_compacted_to(self.stats.cleaned_to)?;
            }
            delivered.map_or(Ok(()), |it| self.log.remove_from_runs(it))?;
            return Ok(false);
        };
        let (producers, interval_bytes) = {
            let inner = self.log.inner.lock();
            let interval_bytes = inner.config.index_interval_bytes;
            (inner.derived.producers.entries(), interval_bytes)
        };
        writing.filter.set_producers(&producers);
        let head = self.segments[segments.start].header;
        writing.group = Some(SegmentGroup {
            remaining: segments.clone(),
            segments,
            rewrite: Some(SegmentRewriter::new(&self.log, head, interval_bytes)?),
            source: None,
        });
        Ok(true)
    }

    /// Replaces the segments of a group by the rewritten one. Returns its size.
    fn end_group(&mut self) -> io::Result<u64> {
        let CleaningStage::SegmentRewrites(writing) = &mut self.stage else {
            return Ok(0);
        };
        let Some(SegmentGroup {
            segments,
            rewrite: Some(rewrite),
            ..
        }) = writing.group.take()
        else {
            return Ok(0);
        };
        let old = &self.segments[segments];
        let base_offset = old[0].header.base_offset;
        let new = match rewrite.finish() {
            Ok(new) => new,
            Err(error) => {
                self.log.remove_rewritten(base_offset);
                writing.has_skipped = true;
                let is_full = error.kind() == io::ErrorKind::StorageFull;
                return if is_full { Ok(0) } else { Err(error) };
            }
        };
        let len = new.segment.len;
        // after an error the next opening of the log completes the replacement or removes the new
        // files
        if !self.log.swap(old, new)? {
            // the log has changed meanwhile: leave the rest to another pass
            self.stage = CleaningStage::Done;
            self.log.remove_rewritten(base_offset);
            return Ok(0);
        }
        Ok(len.into())
    }
}

impl OffsetMapBuild {
    /// Adds the records of a frame to the offset map. Returns false if the map is full.
    fn note(
        &mut self,
        index: LogIndex,
        frame: Frame,
        first_dirty: Offset,
        record_bytes_max: usize,
    ) -> io::Result<bool> {
        let next_offset = frame.header.next_offset();
        let is_raft_only = frame.is_raft_only();
        let batch = Batch::from(frame);
        if is_raft_only {
            // gaps and rejected entries contain no records
        } else if batch.header.attributes.is_control() {
            self.transactions.on_marker_read(&batch);
        } else if !self.transactions.on_batch_read(&batch.header) {
            let records = batch.records(record_bytes_max)?;
            if let Some(offset) = self.newest.put_records(records, first_dirty)? {
                tracing::debug!(
                    index = index.0,
                    offset = offset.0,
                    "The log cleaner's offset map is full; the rest of the log will be compacted in the next \
                     pass"
                );
                return Ok(false);
            }
        }
        self.end = self.end.max(next_offset);
        Ok(true)
    }
}

/// Writes the part of a frame that is retained.
fn put(
    rewrite: &mut SegmentRewriter,
    filter: &mut CompactionFilter,
    index: LogIndex,
    frame: Frame,
) -> io::Result<()> {
    let header = frame.header;
    let is_retained = match frame.as_raft_only() {
        None => None,
        Some(Ok((_, RaftOnly::RejectedEntry | RaftOnly::Gap))) => Some(false),
        Some(Ok(_)) => Some(true),
        Some(Err(error)) => return Err(io::Error::new(io::ErrorKind::InvalidData, error)),
    };
    match is_retained {
        Some(true) => return rewrite.keep(index, &frame, None),
        Some(false) => return skip(rewrite, index, &header, frame.index_count()),
        None => {}
    }
    let batch = Batch::from(frame);
    let (filtered, aborted) = filter.filter(&batch)?;
    match filtered {
        FilteredBatch::Unchanged => rewrite.keep(index, &batch.into(), aborted),
        FilteredBatch::Rewritten(batch) => rewrite.keep(index, &batch.into(), aborted),
        FilteredBatch::Removed => skip(rewrite, index, &header, 1),
    }
}

/// Notes the transaction of a frame that stays where it is.
fn pass_over(transactions: &mut CleanedTransactions, frame: Frame) {
    if frame.is_raft_only() {
        // gaps and rejected entries contain no records
    } else if frame.header.attributes.is_control() {
        transactions.on_marker_read(&frame.into());
    } else {
        transactions.on_batch_read(&frame.header);
    }
}

fn skip(
    rewrite: &mut SegmentRewriter,
    index: LogIndex,
    header: &BatchHeader,
    indexes: u32,
) -> io::Result<()> {
    let id = LogId {
        term: header.partition_leader_epoch,
        index,
    };
    let offsets = header.base_offset..header.next_offset();
    rewrite.skip(id, index + u64::from(indexes), offsets)
}
