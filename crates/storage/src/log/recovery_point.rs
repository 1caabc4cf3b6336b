//! Recovery points: the state of a log in the middle of a segment. The recovery after a crash and a truncation read the
//! frames after the newest point, instead of the whole segment.
//!
//! A log keeps its newest points in memory. Maintenance saves one in the file `recovery.point` once the frames before it
//! are durable and committed, after it has synced the segment's indexes. Older programs neither read nor remove
//! the file, so a point is compared with its segment before it is used: the frame before it must have the right term,
//! index, offset and position.
//!
//! The file is an envelope (see [`crate::codec`]) with magic `OTRP` and version 1. Its body, big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 4 | entries in the segment's `.txnindex` |
//! | n | the state at the point, in the format of [`clean.end`](super::close), with 0 as the generation |

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use ottla_platform::disk::{Disk, DiskFile, OpenMode, is_resource_exhausted, is_unreadable};

use super::close::LogEnd;
use super::shared::{LogInner, LogShared};
use crate::codec::{MalformedData, decode_envelope, encode_envelope};
use crate::derived_state::DerivedState;
use crate::dir::DirShared;
use crate::segment::{
    AbortedIndex, FixedSizeEntry, IndexEntries, MappingCache, Segment, SegmentFileKind, SegmentView,
};
use crate::small_file::{self, temporary_path};
use crate::write_path::Stage;
use crate::{LogIndex, SegmentSnapshot};

const FILE: &str = "recovery.point";
const MAGIC: [u8; 4] = *b"OTRP";
const VERSION: u16 = 1;
/// An append takes a point when the segment has grown by this much since the last one.
const DISTANCE_BYTES: u32 = 16 << 20;
/// Maintenance takes one after this much, if the log has become idle or its last point is this old.
const SLOW_DISTANCE_BYTES: u32 = if cfg!(ottla_sim) { 2 << 10 } else { 1 << 20 };
const SLOW_INTERVAL: Duration = Duration::from_secs(if cfg!(ottla_sim) { 5 } else { 60 });
/// A point costs up to this many bytes for each producer, and so the distance grows with their number.
const PRODUCER_BYTES: u32 = 256;
/// The newest point may lie in frames that are not committed yet.
const KEPT_POINTS: usize = 2;
/// The points of this many logs share one sync.
const SAVED_TOGETHER_MAX: usize = 64;

pub(super) struct RecoveryPoint {
    pub(super) end: LogEnd,
    aborted_count: usize,
}

impl RecoveryPoint {
    pub(super) fn next_index(&self) -> LogIndex {
        self.end.snapshot.next_index()
    }

    fn encode(&self) -> Bytes {
        let count = (self.aborted_count as u32).to_be_bytes();
        encode_envelope(MAGIC, VERSION, &[&count[..], &self.end.encode()].concat())
    }

    fn decode(bytes: &[u8]) -> Result<RecoveryPoint, MalformedData> {
        let mut body = decode_envelope(MAGIC, VERSION, bytes)?;
        Ok(RecoveryPoint {
            aborted_count: body.try_get_u32()? as usize,
            end: LogEnd::decode(body)?,
        })
    }
}

/// The newest points of a log, oldest first.
#[derive(Default)]
pub(crate) struct RecoveryPoints {
    points: Vec<Arc<RecoveryPoint>>,
    /// Points up to this Raft index need not be saved.
    saved_index: LogIndex,
    /// When the last one was taken, on the monotonic clock.
    taken_at: Duration,
}

impl RecoveryPoints {
    /// The newest point that has no frames from this index on.
    pub(super) fn newest_before(&self, end: LogIndex) -> Option<Arc<RecoveryPoint>> {
        let mut points = self.points.iter();
        points.rfind(|it| it.next_index() <= end).cloned()
    }

    /// Forgets the points in frames that are removed.
    pub(super) fn truncate(&mut self, end: LogIndex) {
        self.points.retain(|it| it.next_index() <= end);
        self.saved_index = self.saved_index.min(end);
    }
}

impl LogInner {
    /// Takes a point after an append, if one is due.
    pub(super) fn take_point_if_far(&mut self, now: Duration) {
        if self.bytes_since_point() >= DISTANCE_BYTES {
            self.take_point(now);
        }
    }

    /// Takes a point during maintenance, if one is due. Returns whether a point waits for the index entries before it.
    pub(super) fn maintain_points(&mut self, is_idle: bool, now: Duration) -> bool {
        let is_old = now >= self.points.taken_at + SLOW_INTERVAL;
        let distance = self.bytes_since_point();
        if distance >= SLOW_DISTANCE_BYTES && (is_old || is_idle) {
            self.take_point(now);
        }
        let saved_index = self
            .active()
            .header
            .first_index
            .max(self.points.saved_index);
        let newest = self.points.points.last();
        let is_unsaved = newest.is_some_and(|it| it.next_index() > saved_index);
        is_unsaved && self.active().indexes.pending_count() > 0
    }

    /// How far the active segment has grown since its last point, less what a new point would cost.
    fn bytes_since_point(&self) -> u32 {
        let active = self.segments.last().expect("a log always has a segment");
        let newest = self.points.points.last();
        let newest = newest.filter(|it| it.end.first_index == active.header.first_index);
        let grown = active.len.saturating_sub(newest.map_or(0, |it| it.end.len));
        let producers = u32::try_from(self.derived.producers.len()).unwrap_or(u32::MAX);
        grown.saturating_sub(producers.saturating_mul(PRODUCER_BYTES))
    }

    fn take_point(&mut self, now: Duration) {
        let snapshot = self.derived.snapshot(self.log_start_offset);
        let active = self.active();
        let point = Arc::new(RecoveryPoint {
            end: LogEnd::of(0, snapshot, active),
            aborted_count: match &active.aborted {
                AbortedIndex::InMemory { all, .. } => all.len(),
                AbortedIndex::InFile | AbortedIndex::Empty => unreachable!("the segment is active"),
            },
        });
        let points = &mut self.points.points;
        if points.len() == KEPT_POINTS {
            points.remove(0);
        }
        points.push(point);
        self.points.taken_at = now;
    }

    /// The newest point that can be saved now, with its segment.
    fn point_to_save(&self) -> Option<(Arc<RecoveryPoint>, Segment)> {
        let active = self.segments.last().expect("a log always has a segment");
        let committed = self.committed.filter(|_| !self.closed)?.index;
        let indexes = &active.indexes;
        let in_files = [
            indexes.offsets.in_file,
            indexes.times.in_file,
            indexes.raft.in_file,
        ];
        let is_ready = |point: &&Arc<RecoveryPoint>| {
            let next_index = point.next_index();
            let mut entries = point.end.entries.iter().zip(in_files);
            point.end.first_index == active.header.first_index
                && next_index > self.points.saved_index
                && next_index <= committed.next()
                && self.writes.stage_below(next_index) == Stage::Durable
                && entries.all(|(needed, in_file)| Some(*needed) <= in_file)
        };
        let point = self.points.points.iter().rfind(is_ready)?;
        Some((Arc::clone(point), active.clone()))
    }
}

impl DirShared {
    /// Saves the points that are ready. A point for which there is no space is left out. Blocks.
    pub(crate) fn save_recovery_points(&self, logs: &[Arc<LogShared>]) -> io::Result<()> {
        let ready = logs.iter().filter_map(|log| {
            let (point, segment) = log.inner.lock().point_to_save()?;
            Some((log, point, segment))
        });
        for some in Vec::from_iter(ready).chunks(SAVED_TOGETHER_MAX) {
            let (mut files, mut written) = (Vec::new(), Vec::new());
            for (log, point, segment) in some {
                if let Some(unsynced) = unless_obstructed(log.write_point(point, segment))? {
                    files.extend(unsynced);
                    written.push((log, point));
                }
            }
            self.sync(&files, &[])?;
            for (log, point) in &written {
                unless_obstructed(log.publish_point(point))?;
            }
            self.sync(
                &[],
                &Vec::from_iter(written.iter().map(|it| &*it.0.directory)),
            )?;
        }
        Ok(())
    }
}

/// `None` if the log was deleted meanwhile, or a resource is exhausted.
fn unless_obstructed<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound || is_resource_exhausted(&error) => {
            Ok(None)
        }
        result => result.map(Some),
    }
}

impl LogShared {
    /// Writes a point under a temporary name. Returns the files that have to be synced before it gets its real name.
    fn write_point(
        &self,
        point: &RecoveryPoint,
        segment: &Segment,
    ) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let mut files = segment.files.index_files(segment.has_aborted())?;
        let path = temporary_path(&self.directory.join(FILE));
        let file = self.dir.disk.open(&path, OpenMode::Truncate)?;
        file.write_all_at(&point.encode(), 0)?;
        files.push(file);
        Ok(files)
    }

    /// Gives a point its real name, unless its frames were removed meanwhile.
    fn publish_point(&self, point: &Arc<RecoveryPoint>) -> io::Result<()> {
        let (mut inner, path) = (self.inner.lock(), self.directory.join(FILE));
        let is_current = inner.points.points.iter().any(|it| Arc::ptr_eq(it, point));
        if inner.closed || !is_current {
            return Ok(());
        }
        inner.points.saved_index = point.next_index();
        self.dir.disk.rename(&temporary_path(&path), &path)
    }
}

/// The saved point of a log, if it has a readable one.
pub(super) fn read(disk: &dyn Disk, directory: &Path) -> io::Result<Option<RecoveryPoint>> {
    let bytes = small_file::read(disk, &directory.join(FILE))?.unwrap_or_default();
    Ok(RecoveryPoint::decode(&bytes).ok())
}

/// Removes the saved point durably, before the indexes that it relies on are rewritten.
pub(super) fn remove(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    match disk.remove_file(&directory.join(FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result.and_then(|()| disk.sync_dir(directory)),
    }
}

/// A segment and the log's state as they were at a point; `None` if the point does not belong to the segment, or its
/// files are damaged there.
pub(super) fn rewind(
    segment: Segment,
    point: &RecoveryPoint,
) -> io::Result<Option<(Segment, DerivedState)>> {
    let belongs = segment.header.first_index == point.end.first_index
        && segment.header.rewritten_len.is_none()
        && segment.written >= point.end.len;
    if !belongs {
        return Ok(None);
    }
    match try_rewind(segment, point) {
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::InvalidData | ErrorKind::UnexpectedEof
            ) || is_unreadable(&error) =>
        {
            Ok(None)
        }
        result => Ok(result?.map(|it| (it, DerivedState::from_snapshot(&point.end.snapshot)))),
    }
}

fn try_rewind(mut segment: Segment, point: &RecoveryPoint) -> io::Result<Option<Segment>> {
    let [offsets, times, raft] = point.end.entries;
    let (files, indexes) = (&segment.files, &mut segment.indexes);
    let offset = keep_first(&mut indexes.offsets, offsets, |n| {
        files.entries(SegmentFileKind::OffsetIndex, None)?.get(n)
    })?;
    let time = keep_first(&mut indexes.times, times, |n| {
        files.entries(SegmentFileKind::TimeIndex, None)?.get(n)
    })?;
    let raft = keep_first(&mut indexes.raft, raft, |n| {
        files.entries(SegmentFileKind::RaftIndex, None)?.get(n)
    })?;
    let distance = |position: Option<u32>| {
        point
            .end
            .len
            .checked_sub(position.unwrap_or(0))
            .map(u64::from)
    };
    let indexes_fit = distance(offset.map(|it| it.position)) == Some(point.end.since_offset)
        && distance(raft.map(|it| it.position)) == Some(point.end.since_raft)
        && time.map_or(-1, |it| it.timestamp) == point.end.last_time;
    let mut segment = point.end.describe(segment);
    if !indexes_fit || !ends_as_recorded(&segment, &point.end.snapshot)? {
        return Ok(None);
    }
    let aborted = segment.first_aborted(point.aborted_count)?;
    if aborted.len() < point.aborted_count {
        return Ok(None);
    }
    let in_file = match segment.aborted {
        AbortedIndex::InMemory { in_file, .. } => in_file.min(aborted.len()),
        AbortedIndex::InFile | AbortedIndex::Empty => aborted.len(),
    };
    segment.aborted = AbortedIndex::InMemory {
        all: aborted,
        in_file,
    };
    Ok(Some(segment))
}

/// Cuts an index to `count` entries, and returns the last one. `read` reads an entry of the file.
fn keep_first<E: FixedSizeEntry>(
    index: &mut IndexEntries<E>,
    count: u32,
    read: impl FnOnce(u32) -> io::Result<E>,
) -> io::Result<Option<E>> {
    let in_file = index.in_file.unwrap_or(count).min(count);
    index.in_file = Some(in_file);
    index.pending.truncate((count - in_file) as usize);
    if index.len() < count as usize {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    match index.pending.last() {
        Some(last) => Ok(Some(*last)),
        None => count.checked_sub(1).map(read).transpose(),
    }
}

/// Whether the segment's last frame is the last one of the snapshot.
fn ends_as_recorded(segment: &Segment, snapshot: &SegmentSnapshot) -> io::Result<bool> {
    let Some(last) = snapshot
        .last
        .filter(|it| it.index >= segment.header.first_index)
    else {
        return Ok(false);
    };
    let view = SegmentView::for_index(segment, segment.len.into(), last.index);
    let mut cursor = view.seek_index(&MappingCache::new(0, 0), last.index)?;
    let found = cursor.find(|frame| frame.next_index() > last.index)?;
    Ok(found.is_some_and(|frame| {
        frame.next_index() == snapshot.next_index()
            && frame.end() == segment.len
            && frame.header.partition_leader_epoch == last.term
            && frame.header.next_offset() == snapshot.next_offset
    }))
}
