//! Finds the batches of a read in their segment: by the tail, in the page cache, or on the disk.
//!
//! The first two do not touch the records, and are only for [recent ones](crate::recent_writes). The last verifies
//! all checksums. If the page cache has lost only a few pages of recent records, just those are loaded and verified.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use ottla_platform::disk::DiskFile;
use ottla_protocol::Offset;

use super::shared::{LogInner, LogShared};
use super::types::ReadError;
use crate::LogIndex;
use crate::entry::EntryKind;
use crate::segment::{FrameCursor, LogBytes, SegmentView};
use crate::tail::{RecentEntry, UnwrittenFrame};

/// From this size on, a read is worth some system calls: to ask the page cache about batches in the tail, to look up
/// its end in the index, and to have the kernel send it.
pub(super) const LARGE_READ_BYTES: usize = 32 << 10;

/// A reader that waits for the disk evicts what lies this far behind it, so that it does not push recent records out
/// of the page cache. Readers that follow it closely still find their records there.
const EVICT_BEHIND_BYTES: u32 = 32 << 20;
/// Evicted ranges overlap by this much: the kernel keeps a group of pages that a range covers only in part.
const EVICT_OVERLAP_BYTES: usize = 4 << 20;
/// The kernel may be this far ahead of a reader that needs the disk: two windows of a large `read_ahead_kb`.
const KERNEL_READAHEAD_BYTES_MAX: u32 = 24 << 20;

/// Missing pages among recent records are found and loaded in pieces of this size, which one hint to the kernel can load.
const RELOAD_PIECE_BYTES: usize = 128 << 10;

/// A read returns this many ranges of a file as they are. Further ones are copied together if they are smaller than a
/// page, because a slice would cost more memory than its bytes.
const RANGES_UNCOPIED: usize = 8;
const COPIED_RANGE_BYTES_MAX: usize = 4096;

/// Whether the range at this position among those of a read is copied.
pub(super) fn is_copied(number: usize, range: &Range<u32>) -> bool {
    number >= RANGES_UNCOPIED && range.len() < COPIED_RANGE_BYTES_MAX
}

/// What a read may return, and do.
pub(super) struct ReadLimits {
    pub(super) max_bytes: usize,
    pub(super) min_one: bool,
    pub(super) below: Offset,
    pub(super) may_block: bool,
    /// The first batch of a read with `min_one` is copied whatever its size.
    pub(super) copied_bytes_max: usize,
}

/// Positions of the batches of a read; adjacent batches form one range.
#[derive(Debug, Default)]
pub(super) struct BatchRanges {
    pub(super) ranges: Vec<Range<u32>>,
    /// Following batches that are not written yet.
    pub(super) in_memory: Vec<UnwrittenFrame>,
    pub(super) first_offset: Option<Offset>,
    pub(super) next_offset: Offset,
    pub(super) size_bytes: usize,
    /// How many of them have to be copied, at most.
    copied_bytes: usize,
    /// A batch was left out because it would have to be copied too.
    pub(super) is_shortened: bool,
    /// Set if no batch was found: there is none before this offset.
    pub(super) gap_end: Offset,
}

impl LogShared {
    /// The batches from `offset` on in its segment; `None` at the end of what may be read.
    pub(super) fn locate(
        &self,
        offset: Offset,
        limits: &ReadLimits,
    ) -> Result<Option<(SegmentView, BatchRanges)>, ReadError> {
        let inner = self.inner.lock();
        let Some(view) = inner.view_to_read(offset, limits.below)? else {
            return Ok(None);
        };
        self.wake();
        let in_tail = inner.locate_in_tail(&view, offset, limits);
        let now = self.dir.clock.monotonic();
        let is_recent = inner.recent_writes.contains(offset, now);
        let may_reload = inner.recent_writes.is_beyond_readahead(offset, now);
        drop(inner);
        let cached = match in_tail {
            Some(found) if found.ranges.is_empty() => Ok(found),
            _ if !is_recent => Err(io::ErrorKind::WouldBlock.into()),
            Some(found) => check_cached(&view, found),
            None => search_cached(&view, offset, limits),
        };
        let found = match cached {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if is_recent {
                    self.inner.lock().recent_writes.reload_below(offset.next());
                }
                if !limits.may_block {
                    return Err(error.into());
                }
                match may_reload.then(|| self.search_reloaded(&view, offset, limits)) {
                    Some(Ok(found)) => found,
                    Some(Err(_)) => {
                        self.inner.lock().recent_writes.forget_below(offset.next());
                        self.search_verified(&view, offset, limits)?
                    }
                    None => self.search_verified(&view, offset, limits)?,
                }
            }
            found => found?,
        };
        Ok(Some((view, found)))
    }

    /// Loads the missing pages of a read among recent records, and verifies the batches up to the last of them. Fails with
    /// `WouldBlock` if the read needs other pages.
    fn search_reloaded(
        &self,
        view: &SegmentView,
        offset: Offset,
        limits: &ReadLimits,
    ) -> io::Result<BatchRanges> {
        let file = view.log_file()?;
        let bytes = LogBytes::Cached(Arc::clone(&file));
        let walk = view.seek_offset(&bytes, offset, |walk| {
            walk.set_read_ahead(limits.max_bytes);
            // The cursor also reads the batch before and the batch after.
            let len = limits.max_bytes.saturating_add(2 * RELOAD_PIECE_BYTES);
            let start = walk.position() as usize;
            let end = start.saturating_add(len).min(view.end as usize);
            self.reload(view, &*file, start..end);
        })?;
        let verified_below = self.inner.lock().recent_writes.reloaded_below();
        collect(view, walk, offset, limits, verified_below)
    }

    /// Loads the missing pieces of a range, unless all of a large one are missing: readahead is then cheaper.
    fn reload(&self, view: &SegmentView, file: &dyn DiskFile, range: Range<usize>) {
        let starts = range.clone().step_by(RELOAD_PIECE_BYTES);
        let count = starts.len();
        let pieces = starts.map(|start| start..range.end.min(start + RELOAD_PIECE_BYTES));
        let missing =
            Vec::from_iter(pieces.filter(|it| !file.is_cached(it.start as u64, it.len())));
        let is_cold = missing.len() == count && range.end < view.end as usize;
        let Some(last) = missing.last().filter(|_| !is_cold) else {
            return;
        };
        let after = view.offset_beyond(last.end as u32);
        let mut inner = self.inner.lock();
        let segment = inner.segment_of_offset(view.header.base_offset);
        let Some(after) = after.or(segment.map(|it| it.next_offset)) else {
            return;
        };
        inner.recent_writes.reload_below(after);
        drop(inner);
        for piece in missing {
            file.load(piece.start as u64, piece.len());
        }
    }

    fn search_verified(
        &self,
        view: &SegmentView,
        offset: Offset,
        limits: &ReadLimits,
    ) -> io::Result<BatchRanges> {
        let (file, bytes) = (view.log_file()?, view.bytes(&self.dir.mappings)?);
        let walk = view.seek_offset(&bytes, offset, |walk| {
            let start = walk.position();
            let len = limits
                .max_bytes
                .max(LARGE_READ_BYTES)
                .min(view.end.saturating_sub(start) as usize);
            // Also if they seem cached: the page cache counts pages that the disk has failed to read.
            walk.set_read_ahead(limits.max_bytes);
            let ahead = start.saturating_add(KERNEL_READAHEAD_BYTES_MAX);
            self.distrust_readahead(view, &*file, start..ahead.saturating_add(len as u32));
            let ahead = ahead.min(view.end.saturating_sub(1));
            if file.is_cached(start.into(), len) && file.is_cached(ahead.into(), 1) {
                return;
            }
            let end = start.saturating_sub(EVICT_BEHIND_BYTES) as usize;
            let from = end.saturating_sub(len + EVICT_OVERLAP_BYTES);
            file.evict(from as u64, end - from);
        })?;
        let found = collect(view, walk, offset, limits, Offset::MAX)?;
        if found.size_bytes
            > limits
                .max_bytes
                .max(KERNEL_READAHEAD_BYTES_MAX as usize / 2)
        {
            // One huge batch has led beyond the range that was checked.
            self.inner.lock().distrust_segment(offset);
        }
        Ok(found)
    }

    /// A read and the kernel's readahead can bring this range of a segment back from the disk. If part of it is not in the
    /// page cache, its records are therefore verified from now on. Later records stay recent.
    fn distrust_readahead(&self, view: &SegmentView, file: &dyn DiskFile, range: Range<u32>) {
        let (base_offset, now) = (view.header.base_offset, self.dir.clock.monotonic());
        let inner = self.inner.lock();
        let end = inner
            .segment_of_offset(base_offset)
            .map(|it| it.next_offset);
        let recent = &inner.recent_writes;
        let has_recent = |end: &Offset| recent.is_beyond_readahead(end.saturating_add(-1), now);
        let Some(end) = end.filter(has_recent) else {
            return;
        };
        drop(inner);
        let written = range.start..range.end.min(view.end);
        if !file.is_cached(written.start.into(), written.len()) {
            let after = view.offset_beyond(range.end).unwrap_or(end);
            self.inner.lock().recent_writes.forget_below(after);
        }
    }
}

impl LogInner {
    fn view_to_read(
        &self,
        offset: Offset,
        below: Offset,
    ) -> Result<Option<SegmentView>, ReadError> {
        let log_end_offset = self.derived.next_offset;
        if offset < self.log_start_offset || offset > log_end_offset {
            return Err(ReadError::OffsetOutOfRange {
                log_start_offset: self.log_start_offset,
                log_end_offset,
            });
        }
        if offset >= below || offset == log_end_offset {
            return Ok(None);
        }
        let full_len = self.config.segment_bytes.into();
        let segment = self.segment_of_offset(offset).ok_or(ReadError::Remote)?;
        Ok(Some(SegmentView::for_offset(segment, full_len, offset)))
    }

    fn locate_in_tail(
        &self,
        view: &SegmentView,
        offset: Offset,
        limits: &ReadLimits,
    ) -> Option<BatchRanges> {
        let entries = self.tail.entries_from(offset)?;
        let mut found = BatchRanges::default();
        let unwritten = self.tail.first_unwritten().unwrap_or(LogIndex::MAX);
        let mut next_index = unwritten;
        for recent in entries {
            let meta = &recent.meta;
            next_index = meta.id.index;
            let is_written_here =
                recent.segment_first_index == view.header.first_index && next_index < unwritten;
            if !is_written_here || !found.take_written(recent, limits) {
                break;
            }
            next_index = meta.next_index();
        }
        if next_index >= unwritten {
            for (recent, unwritten) in self.tail.unwritten_from(next_index) {
                if !found.take_unwritten(recent, unwritten, limits) {
                    break;
                }
            }
        }
        Some(found)
    }
}

impl BatchRanges {
    fn take_written(&mut self, recent: &RecentEntry, limits: &ReadLimits) -> bool {
        let meta = &recent.meta;
        if matches!(meta.kind, EntryKind::RaftOnly(_)) {
            return self.skip(meta.next_offset);
        }
        let range = recent.position..recent.position + meta.size_bytes;
        self.take(range, meta.base_offset..meta.next_offset, limits)
    }

    /// Adds a written batch if the limits allow.
    fn take(&mut self, range: Range<u32>, offsets: Range<Offset>, limits: &ReadLimits) -> bool {
        let copies = match self.ranges.last() {
            Some(last) if last.end == range.start => {
                is_copied(self.ranges.len() - 1, &(last.start..range.end))
            }
            _ => is_copied(self.ranges.len(), &range),
        };
        if !self.admit(range.len(), copies, offsets, limits) {
            return false;
        }
        match self.ranges.last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.ranges.push(range),
        }
        true
    }

    fn take_unwritten(
        &mut self,
        recent: &RecentEntry,
        frame: &UnwrittenFrame,
        limits: &ReadLimits,
    ) -> bool {
        let meta = &recent.meta;
        if matches!(meta.kind, EntryKind::RaftOnly(_)) {
            return self.skip(meta.next_offset);
        }
        let offsets = meta.base_offset..meta.next_offset;
        let admitted = self.admit(meta.size_bytes as usize, true, offsets, limits);
        if admitted {
            self.in_memory.push(frame.clone());
        }
        admitted
    }

    /// Skips a raft-only frame.
    fn skip(&mut self, next_offset: Offset) -> bool {
        if self.first_offset.is_none() {
            self.gap_end = next_offset;
        }
        true
    }

    /// Counts a batch if the limits allow.
    fn admit(
        &mut self,
        size: usize,
        copies: bool,
        offsets: Range<Offset>,
        limits: &ReadLimits,
    ) -> bool {
        let is_required = limits.min_one && self.first_offset.is_none();
        let fits = self.size_bytes + size <= limits.max_bytes || is_required;
        if !fits || offsets.end > limits.below {
            return false;
        }
        if copies {
            self.copied_bytes += size;
            self.is_shortened = self.copied_bytes > limits.copied_bytes_max && !is_required;
            if self.is_shortened {
                return false;
            }
        }
        self.first_offset.get_or_insert(offsets.start);
        self.next_offset = offsets.end;
        self.size_bytes += size;
        true
    }
}

/// Fails with `WouldBlock` unless the page cache holds the batches, or they are small.
fn check_cached(view: &SegmentView, found: BatchRanges) -> io::Result<BatchRanges> {
    if found.size_bytes >= LARGE_READ_BYTES
        && let Some((first, last)) = found.ranges.first().zip(found.ranges.last())
    {
        LogBytes::Cached(view.log_file()?).fetch(first.start, (last.end - first.start) as usize)?;
    }
    Ok(found)
}

/// Fails with `WouldBlock` unless the page cache holds the batches.
fn search_cached(
    view: &SegmentView,
    offset: Offset,
    limits: &ReadLimits,
) -> io::Result<BatchRanges> {
    // Reading a header costs less than mapping its page.
    let bytes = LogBytes::Cached(view.log_file()?);
    let walk = view.seek_offset(&bytes, offset, |walk| walk.set_read_ahead(limits.max_bytes))?;
    collect(view, walk, offset, limits, Offset(0))
}

/// The batches from `offset` on, for a cursor that is not beyond it. Those that begin below `verified_below` are verified.
fn collect(
    view: &SegmentView,
    mut walk: FrameCursor,
    offset: Offset,
    limits: &ReadLimits,
    verified_below: Offset,
) -> io::Result<BatchRanges> {
    let mut found = BatchRanges::default();
    let mut may_skip = limits.max_bytes >= LARGE_READ_BYTES;
    let mut next = walk.find(|step| step.header.next_offset() > offset)?;
    while let Some(step) = next.take() {
        let offsets = step.header.base_offset..step.header.next_offset();
        let is_verified = offsets.start < verified_below;
        let verify = || walk.frame(&step)?.verify_crc().map_err(corrupt);
        if step.is_raft_only() {
            found.skip(offsets.end);
        } else if !found.take(step.position..step.end(), offsets.clone(), limits) {
            if found.first_offset.is_none() && is_verified {
                // the size in its header may be corrupt
                verify()?;
            }
            return Ok(found);
        }
        if is_verified {
            verify()?;
        }
        let room = limits.max_bytes.saturating_sub(found.size_bytes);
        if !is_verified
            && std::mem::take(&mut may_skip)
            && let Some(batch) = view.skip_batches(&mut walk, room, limits.below)
        {
            if !found.take(
                step.end()..batch.position,
                offsets.end..batch.header.base_offset,
                limits,
            ) {
                if found.is_shortened {
                    return Ok(found);
                }
                return Err(corrupt(format!(
                    "the segment or its index is corrupt: the batch at position {} has wrong offsets",
                    batch.position
                )));
            }
            next = Some(batch);
        } else {
            next = walk.next()?;
        }
    }
    if found.first_offset.is_none() && found.gap_end <= offset {
        return Err(corrupt(format!(
            "the segment or its index is corrupt: no batch contains offset {offset}"
        )));
    }
    Ok(found)
}

fn corrupt(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
