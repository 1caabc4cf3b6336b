//! Entries and frames by Raft index, for applying, replication and Raft's restart.

use std::io;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::Offset;

use super::handle::Log;
use super::shared::LogInner;
use crate::entry::{EntryKind, EntryMeta};
use crate::epochs::TermTable;
use crate::frame::{Frame, RaftOnly};
use crate::segment::{FrameCursor, FrameLocation, SegmentView};
use crate::tail::UnwrittenFrame;
use crate::{LogId, LogIndex};

impl Log {
    /// The entry at `index`, if it is in the log and the disk can be read.
    pub fn entry(&self, index: LogIndex) -> Option<EntryMeta> {
        self.entries(index..index.next()).ok()?.pop()
    }

    /// The entries of a range, without data, as far as they are in the log. A gap is one entry,
    /// clipped to the range.
    ///
    /// # Errors
    /// The disk fails or the log is corrupt.
    pub fn entries(&self, range: Range<LogIndex>) -> io::Result<Vec<EntryMeta>> {
        self.shared
            .dir
            .retry_reads(|| self.try_entries(range.clone()))
    }

    fn try_entries(&self, range: Range<LogIndex>) -> io::Result<Vec<EntryMeta>> {
        let (views, terms, range, mut from_tail) = {
            let inner = self.shared.inner.lock();
            let range =
                range.start.max(inner.first_index())..range.end.min(inner.derived.next_index());
            let in_tail = inner.tail.range(range.clone());
            let in_tail = in_tail.map(|recent| recent.meta.clone().clipped(&range));
            let from_tail: Vec<EntryMeta> = in_tail.collect();
            let disk_end = from_tail.first().map_or(range.end, |meta| meta.id.index);
            let range = range.start..disk_end;
            let views = inner.views_of(range.clone());
            let terms = inner.terms_if(!views.is_empty());
            (views, terms, range, from_tail)
        };
        if views.is_empty() {
            return Ok(from_tail);
        }
        let mut entries = Vec::new();
        for view in views {
            self.shared.wake();
            let mut walk = view.seek_index(
                &self.shared.dir.mappings,
                range.start.max(view.header.first_index),
            )?;
            while let Some(step) = walk.next()? {
                if step.index >= range.end {
                    break;
                }
                if step.next_index() > range.start {
                    let meta = walk.meta(&step)?;
                    check_term(&terms, &meta)?;
                    entries.push(meta.clipped(&range));
                }
            }
        }
        entries.append(&mut from_tail);
        Ok(entries)
    }

    /// The Kafka offset that follows all entries below an index, if known from memory.
    pub fn offset_after(&self, next_index: LogIndex) -> Option<Offset> {
        let inner = self.shared.inner.lock();
        if next_index == inner.derived.next_index() {
            return Some(inner.derived.next_offset);
        }
        let last = inner.tail.get(next_index.previous()?)?;
        Some(last.meta.next_offset)
    }

    /// Whether the frames from this index on were just appended, so that [`Log::frames`] finds them in memory.
    pub fn is_recent(&self, index: LogIndex) -> bool {
        let now = self.shared.dir.clock.monotonic();
        self.shared.inner.lock().is_recent(index, now)
    }

    /// Frames from exactly `start` to before `end`, as many as fit in `max_bytes` but at least one.
    /// A gap that overlaps these limits is clipped. Payloads are slices, not copies. Checksums are
    /// verified unless the frames were written recently.
    ///
    /// # Errors
    /// `start` is not in the log, the disk fails, or the log is corrupt there
    /// ([`io::ErrorKind::InvalidData`]).
    pub fn frames(
        &self,
        start: LogIndex,
        end: LogIndex,
        max_bytes: usize,
    ) -> io::Result<Vec<(EntryMeta, Frame)>> {
        let mut frames = self.frames_with_whole_gaps(start, end, max_bytes, usize::MAX)?;
        let last = frames.pop();
        frames.extend(last.map(|it| clipped(it, &(start..end))));
        Ok(frames)
    }

    /// Like [`Log::frames`], but a gap that continues after `end` is not clipped there. Returns at
    /// most `max_count` frames, and may stop earlier at the end of a segment.
    ///
    /// # Errors
    /// See [`Log::frames`].
    pub fn frames_with_whole_gaps(
        &self,
        start: LogIndex,
        end: LogIndex,
        max_bytes: usize,
        max_count: usize,
    ) -> io::Result<Vec<(EntryMeta, Frame)>> {
        self.shared
            .dir
            .retry_reads(|| self.try_frames(start, end, max_bytes, max_count))
    }

    fn try_frames(
        &self,
        start: LogIndex,
        end: LogIndex,
        max_bytes: usize,
        max_count: usize,
    ) -> io::Result<Vec<(EntryMeta, Frame)>> {
        let (views, terms, is_recent, in_memory) = {
            let inner = self.shared.inner.lock();
            if start < inner.first_index() || start >= inner.derived.next_index() || start >= end {
                let text = format!(
                    "cannot read log entry {start} for replication, because it is not in \
                     this replica's log"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
            }
            // A read far behind the end of the log must not make views of all later segments.
            let counted_end = LogIndex(start.0.saturating_add(max_count as u64));
            let segment_end = inner.segment_of_index(start).map(|it| it.next_index);
            let end = end.min(segment_end.unwrap_or(end).max(counted_end));
            let in_memory = inner.unwritten(start..end, max_bytes, max_count);
            let disk_end = inner
                .tail
                .first_unwritten()
                .unwrap_or(LogIndex::MAX)
                .min(end);
            let views = inner.views_of(start..disk_end);
            let terms = inner.terms_if(!views.is_empty());
            let is_recent = inner.is_recent(start, self.shared.dir.clock.monotonic());
            (views, terms, is_recent, in_memory)
        };
        let from_start = start..LogIndex::MAX;
        let mut frames = Vec::new();
        let mut left = max_bytes;
        let mut fits = |frames: &[_], size: usize| {
            let fits = frames.is_empty() || size <= left && frames.len() < max_count;
            left = left.saturating_sub(size);
            fits
        };
        for view in views {
            self.shared.wake();
            let from = start.max(view.header.first_index);
            let mut walk = view.seek_index(&self.shared.dir.mappings, from)?;
            if is_recent {
                walk.assume_in_memory()
            } else {
                walk.set_read_ahead(max_bytes)
            }
            while let Some(step) = walk.next()? {
                let is_in_range = step.next_index() > from;
                if step.index >= end || is_in_range && !fits(&frames, step.header.size_bytes()) {
                    return Ok(frames);
                }
                if is_in_range {
                    match read_frame(&walk, &step, &terms, is_recent) {
                        Ok(frame) => frames.push(clipped(frame, &from_start)),
                        // return the valid frames before it
                        Err(_) if !frames.is_empty() => return Ok(frames),
                        Err(error) => return Err(error),
                    }
                }
            }
        }
        for (meta, unwritten) in in_memory {
            if !fits(&frames, meta.size_bytes as usize) {
                break;
            }
            frames.push(clipped((meta, unwritten.with_crc()), &from_start));
        }
        Ok(frames)
    }

    /// The newest membership at or below an index. May read the log, unless it is the newest
    /// membership of all.
    pub fn last_membership(&self, at_or_below: LogIndex) -> Option<(LogId, Bytes)> {
        let in_memory = {
            let inner = self.shared.inner.lock();
            inner.derived.membership_at(at_or_below).cloned()
        };
        in_memory.or_else(|| self.search_membership(at_or_below).ok()?)
    }

    /// Searches the log, because after a clean start only the newest membership is in memory.
    fn search_membership(&self, at_or_below: LogIndex) -> io::Result<Option<(LogId, Bytes)>> {
        let snapshot = self.snapshot_below(at_or_below)?.unwrap_or_default();
        let frames = snapshot.next_index()..at_or_below.next();
        let membership = |meta: EntryMeta| match meta.kind {
            EntryKind::RaftOnly(RaftOnly::Membership(members)) => Some((meta.id, members)),
            _ => None,
        };
        let newer = self.entries(frames)?.into_iter().rev().find_map(membership);
        Ok(newer.or(snapshot.membership))
    }
}

fn clipped((meta, frame): (EntryMeta, Frame), range: &Range<LogIndex>) -> (EntryMeta, Frame) {
    let frame = frame.clipped(meta.id.index, range);
    (meta.clipped(range), frame)
}

/// Reads the entry and frame at a cursor's location. `is_recent`: the frame was written recently
/// and is in the page cache.
fn read_frame(
    walk: &FrameCursor,
    step: &FrameLocation,
    terms: &TermTable,
    is_recent: bool,
) -> io::Result<(EntryMeta, Frame)> {
    let (meta, frame) = (walk.meta(step)?, walk.frame(step)?);
    check_term(terms, &meta)?;
    if !is_recent {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
        frame.verify_crc().map_err(invalid)?;
    }
    Ok((meta, frame))
}

/// Compares the leader epoch in the frame, which its checksum does not cover, with the term in
/// memory.
fn check_term(terms: &TermTable, meta: &EntryMeta) -> io::Result<()> {
    if terms.term_at(meta.id.index) == Some(meta.id.term) {
        return Ok(());
    }
    let text = format!(
        "this replica's log is corrupt: the entry at {} has the wrong leader epoch",
        meta.id
    );
    Err(io::Error::new(io::ErrorKind::InvalidData, text))
}

impl LogInner {
    fn is_recent(&self, index: LogIndex, now: Duration) -> bool {
        let entry = self.tail.get(index);
        entry.is_some_and(|entry| self.recent_writes.contains(entry.meta.base_offset, now))
    }

    /// The terms of all indexes if `needed`, else an empty table.
    fn terms_if(&self, needed: bool) -> TermTable {
        if needed {
            self.derived.terms.clone()
        } else {
            TermTable::default()
        }
    }

    /// Views of the segments that have a written part of the range, in order.
    fn views_of(&self, range: Range<LogIndex>) -> Vec<SegmentView> {
        if range.is_empty() {
            return Vec::new();
        }
        let full_len = self.config.segment_bytes.into();
        let first = self
            .segments
            .partition_point(|s| s.next_index <= range.start);
        let segments = self.segments[first..].iter();
        let overlapping = segments.take_while(|segment| segment.header.first_index < range.end);
        let recent_entry = self.tail.get(range.start);
        let view = |segment: &crate::segment::Segment| match recent_entry {
            Some(recent) if recent.segment_first_index == segment.header.first_index => {
                SegmentView::at(segment, full_len, recent.position, recent.meta.id.index)
            }
            _ => SegmentView::for_index(
                segment,
                full_len,
                range.start.max(segment.header.first_index),
            ),
        };
        overlapping.map(view).collect()
    }

    /// Unwritten frames of the range, up to `max_bytes` and `max_count` but at least one.
    fn unwritten(
        &self,
        range: Range<LogIndex>,
        max_bytes: usize,
        max_count: usize,
    ) -> Vec<(EntryMeta, UnwrittenFrame)> {
        let mut left = max_bytes;
        let mut found = Vec::new();
        for (recent, unwritten) in self.tail.unwritten_from(range.start).take(max_count.max(1)) {
            let size = recent.meta.size_bytes as usize;
            if recent.meta.id.index >= range.end || !found.is_empty() && size > left {
                break;
            }
            left = left.saturating_sub(size);
            found.push((recent.meta.clone(), unwritten.clone()));
        }
        found
    }
}
