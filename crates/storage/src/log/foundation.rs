//! The first files of a log that does not begin empty: a clone, or one that is restored from the object store.
//!
//! One replica, the *founder*, decides what the log has, and ends it with frames of its own, the last of which names the
//! members. The others only save Raft the copying: they link what they have of the same entries, or begin empty.
//!
//! A linked segment is closed in both logs; whoever has to change one copies it first (`SegmentFiles::open_to_change`). The
//! files are made in a future directory, so a crash leaves all or nothing.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ottla_protocol::records::{Batch, EndTransactionMarker};
use ottla_protocol::{LeaderEpoch, Offset};

use super::handle::Log;
use super::rewrite_segment::RewriteLock;
use super::saved_copy::link_or_copy;
use super::scan_start::state_at_segment;
use super::truncate::cut_last;
use super::{catch_up, compacted_file, partition_file, remote};
use crate::derived_state::DerivedState;
use crate::dir::{FutureDirectory, JournaledState, LogDir};
use crate::segment::{Segment, SegmentFileKind, SegmentFiles, SegmentHeader};
use crate::write_path::create_segment;
use crate::{
    EntryKind, Frame, LogId, LogIndex, MirrorChange, MirrorMark, MirrorPhase, PartitionIdentity,
    RaftOnly, RemoteList, SegmentSnapshot,
};

/// A log that is being made. All calls block; those that fail with `WouldBlock` can be repeated a moment later.
pub struct LogFoundation {
    future: FutureDirectory,
    name: String,
    identity: PartitionIdentity,
}

/// What precedes the log's active segment.
#[derive(Default)]
struct Prefix {
    end: SegmentSnapshot,
    last_segment_len: u32,
    log_start_offset: Offset,
    list: Arc<RemoteList>,
}

/// The first segments of a source, which are closed and durable, and are not rewritten while this exists.
struct SourceSegments<'a> {
    source: &'a Log,
    segments: Vec<Segment>,
    following: Segment,
    _lock: RewriteLock,
}

impl LogDir {
    /// Whether the directory has this log, or has lost it. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn knows(&self, name: &str, identity: PartitionIdentity) -> io::Result<bool> {
        let is_in_journal = self.shared.journal.lock().get(&identity).is_some();
        Ok(is_in_journal || self.shared.disk.exists(&self.path().join(name))?)
    }
}

impl LogFoundation {
    /// # Errors
    /// The disk fails or is full.
    pub fn begin(
        dir: LogDir,
        name: String,
        identity: PartitionIdentity,
    ) -> io::Result<LogFoundation> {
        Ok(LogFoundation {
            future: FutureDirectory::create(dir, &name, identity)?,
            name,
            identity,
        })
    }

    /// Founds a log whose records below `start.next_offset` are in the store, or deleted. The batches follow them.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn found_remote(
        self,
        start: &SegmentSnapshot,
        last: LogId,
        batches: Vec<Batch>,
        members: Bytes,
    ) -> io::Result<()> {
        let end = start.next_offset;
        let mut list = start.remote.cut_at(end);
        list.local_start_offset = list.end_offset().unwrap_or_default();
        let log_start_offset = start.log_start_offset.clamp(list.first_offset(end), end);
        // Transactions need no markers here: each object says which of its own were aborted.
        let end = SegmentSnapshot {
            last: Some(last),
            next_offset: end,
            log_start_offset,
            membership: Some((last, members.clone())),
            epochs: start
                .epochs
                .iter()
                .copied()
                .filter(|it| it.start_offset < end)
                .collect(),
            terms: vec![last],
            ..SegmentSnapshot::default()
        };
        let prefix = Prefix {
            end,
            last_segment_len: 0,
            log_start_offset,
            list: Arc::new(list),
        };
        let frames = founding_frames(
            &prefix,
            last.term,
            (batches, RaftOnly::ForgetProducers),
            members,
        );
        self.finish(&prefix, frames)
    }

    /// Founds a clone of the batches that end at or before `end`, which is at most the source's last stable offset and, if
    /// it is below `first_local`, between two batches. `leader` is a new [outline](Log::outline) of the source's leader.
    ///
    /// With `mirror_generation`, the log goes on as a mirror: it keeps its producers and their open transactions, whose markers
    /// will be copied. Such a log begins empty if its batches cannot be linked, because they can be copied again.
    ///
    /// # Errors
    /// The disk fails or is full, or the source is compacted beyond `end`.
    pub fn found_clone(
        self,
        source: &Log,
        leader: &SegmentSnapshot,
        (first_local, end): (Offset, Offset),
        members: Bytes,
        mirror_generation: Option<i32>,
    ) -> io::Result<()> {
        let committed = source
            .read_committed()
            .ok_or_else(|| busy("has no committed records yet"))?;
        let own = source.outline();
        let log_start_offset = leader.log_start_offset.max(own.log_start_offset);
        let is_covered = |first_local| {
            if leader.remote.first_offset(first_local) <= log_start_offset {
                Ok(())
            } else {
                Err(busy("had segments deleted during cloning"))
            }
        };
        is_covered(own.next_offset)?;
        let end = source.batch_start(end, own.next_offset.max(log_start_offset))?;
        if source.first_local_offset() != first_local {
            return Err(busy("had segments deleted during cloning"));
        }
        let is_remote = end <= own.next_offset.max(log_start_offset);
        if mirror_generation.is_some() && (is_remote || source.compacted_to()? > end) {
            return self.found_remote(&SegmentSnapshot::default(), committed, Vec::new(), members);
        } else if is_remote {
            let start = SegmentSnapshot {
                next_offset: end,
                log_start_offset,
                remote: Arc::clone(&leader.remote),
                ..own
            };
            return self.found_remote(&start, committed, Vec::new(), members);
        }
        let taken = SourceSegments::take(source, log_start_offset, end)?;
        let first = taken.segments[0].header;
        is_covered(first.base_offset)?;
        let cut = taken.cut_index(end)?.ok_or_else(|| {
            io::Error::other(format!(
                "cannot clone {} at offset {end}, because the log has been compacted beyond that offset",
                source.name()
            ))
        })?;
        let mut prefix = self.link(&taken, cut)?;
        prefix.log_start_offset = log_start_offset;
        // Without a snapshot, new replicas would never get the list. All is local then.
        if first.first_index > LogIndex::ZERO {
            prefix.list = Arc::new(leader.remote.cut_at(end));
        }
        let (markers, restart) = match mirror_generation {
            Some(generation) => (Vec::new(), continued_mirror(generation, end)),
            None => (
                closing_markers(source, &prefix.end)?,
                RaftOnly::ForgetProducers,
            ),
        };
        let frames = founding_frames(&prefix, committed.term, (markers, restart), members);
        self.finish(&prefix, frames)
    }

    /// Makes another replica's log, with the [outline](Log::outline) of one that has the founder's frames.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn join(
        self,
        founded: &SegmentSnapshot,
        source: Option<&Log>,
        end: Offset,
    ) -> io::Result<()> {
        let (members, _) = founded.membership.as_ref().ok_or(ErrorKind::InvalidData)?;
        catch_up::write_file(
            &*self.future.dir.shared.disk,
            &self.future.path(),
            members.index.next(),
        )?;
        let linked = source
            .map(|source| self.link_like(founded, source, end))
            .transpose()?;
        self.finish(&linked.flatten().unwrap_or_default(), Vec::new())
    }

    /// `None` if the source lacks some of it.
    fn link_like(
        &self,
        founded: &SegmentSnapshot,
        source: &Log,
        end: Offset,
    ) -> io::Result<Option<Prefix>> {
        let from = founded.next_offset.max(founded.log_start_offset);
        let end = source.batch_start(end, from)?;
        if end <= from || source.first_local_offset() > from {
            return Ok(None);
        }
        let taken = SourceSegments::take(source, from, end)?;
        let first = taken.segments[0].header;
        let fits = first.base_offset <= from
            && (first.first_index > LogIndex::ZERO || founded.last.is_none());
        let Some(cut) = taken.cut_index(end)?.filter(|_| fits) else {
            return Ok(None);
        };
        // This replica's gap may have swallowed frames that the founder has left out.
        if source
            .entry(cut - 1)
            .is_none_or(|it| matches!(it.kind, EntryKind::RaftOnly(_)))
        {
            return Ok(None);
        }
        Ok(Some(Prefix {
            log_start_offset: founded.log_start_offset,
            list: Arc::clone(&founded.remote),
            ..self.link(&taken, cut)?
        }))
    }

    fn files(&self, base_offset: Offset) -> Arc<SegmentFiles> {
        let dir = &self.future.dir.shared;
        Arc::new(dir.segment_files(self.future.path().into(), base_offset))
    }

    /// Links the frames below an index of the last segment.
    fn link(&self, taken: &SourceSegments<'_>, cut: LogIndex) -> io::Result<Prefix> {
        let (source, dir) = (&taken.source.shared, &self.future.dir.shared);
        for segment in &taken.segments {
            let files = self.files(segment.header.base_offset);
            for kind in SegmentFileKind::ALL {
                self.link_file(&segment.files.path(kind), &files.path(kind))?;
            }
        }
        self.link_file(
            &source.directory.join(compacted_file::FILE),
            &self.future.path().join(compacted_file::FILE),
        )?;
        let following = &taken.following;
        let known = if cut == following.header.first_index {
            state_at_segment(&following.header, &following.files)?
        } else {
            None
        };
        let (last_segment_len, state): (u32, DerivedState) = match known {
            Some(state) => (taken.last().len, state),
            None => {
                let interval_bytes = source.inner.lock().config.index_interval_bytes;
                let (mut last, state) = cut_last(&taken.segments, cut, interval_bytes)?;
                last.files = self.files(last.header.base_offset);
                last.header.rewritten_len = None;
                last.files
                    .replace(SegmentFileKind::RaftIndex, &last.header.encode())?;
                last.finish_time_index();
                dir.sync(&last.rewrite_indexes()?, &[])?;
                (last.len, state)
            }
        };
        if source.inner.lock().position_of(&taken.segments).is_none() || taken.source.is_closed() {
            return Err(busy("had segments deleted during cloning"));
        }
        Ok(Prefix {
            end: state.snapshot(Offset::ZERO),
            last_segment_len,
            ..Prefix::default()
        })
    }

    /// Not every segment has every file.
    fn link_file(&self, from: &Path, to: &Path) -> io::Result<()> {
        match link_or_copy(&*self.future.dir.shared.disk, from, to) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            linked => linked,
        }
    }

    fn finish(self, prefix: &Prefix, frames: Vec<Frame>) -> io::Result<()> {
        let (dir, path) = (&self.future.dir.shared, self.future.path());
        let head = SegmentHeader::after(
            &prefix.end,
            prefix.last_segment_len.into(),
            dir.clock.now_ms(),
        );
        let durable_index = head.first_index + frames.len() as u64;
        let files = self.files(head.base_offset);
        let snapshot = prefix.end.last.map(|_| prefix.end.encode());
        let mut unsynced = create_segment(&files, &head, snapshot.as_deref())?;
        let bytes: Vec<Bytes> = frames
            .into_iter()
            .map(|it| Batch::from(it).to_bytes())
            .collect();
        let log = files.open(SegmentFileKind::Log)?;
        log.write_all_at(&bytes.concat(), 0)?;
        unsynced.extend([
            log,
            partition_file::write(&*dir.disk, &path, &self.identity)?,
        ]);
        remote::write_file(&*dir.disk, &path, &prefix.list, prefix.log_start_offset)?;
        dir.sync(&unsynced, &[&path])?;
        self.future.mark_complete(&self.name)?;
        self.future.promote(&self.name)?;
        // so that only the active segment is read when the log is opened
        dir.journal.lock().set(
            self.identity,
            JournaledState {
                durable_index,
                ..JournaledState::default()
            },
        );
        Ok(())
    }
}

impl<'a> SourceSegments<'a> {
    /// Those with offsets of `from..end`.
    fn take(source: &'a Log, from: Offset, end: Offset) -> io::Result<SourceSegments<'a>> {
        let _lock =
            RewriteLock::try_acquire(&source.shared).ok_or_else(|| busy("is being compacted"))?;
        if !source.close_segments_below(end) {
            return Err(busy("is being synced to disk"));
        }
        let inner = source.shared.inner.lock();
        let count = inner
            .segments
            .partition_point(|it| it.header.base_offset < end);
        let segments: Vec<_> = inner.segments[..count]
            .iter()
            .filter(|it| it.next_offset > from)
            .cloned()
            .collect();
        match inner.segments.get(count).filter(|_| !segments.is_empty()) {
            Some(following) => Ok(SourceSegments {
                source,
                segments,
                following: following.clone(),
                _lock,
            }),
            None => Err(busy("had segments deleted during cloning")),
        }
    }

    fn last(&self) -> &Segment {
        &self.segments[self.segments.len() - 1]
    }

    /// The index after the frame that ends at this offset; `None` if compaction has gone beyond it.
    fn cut_index(&self, end: Offset) -> io::Result<Option<LogIndex>> {
        let cut = self
            .source
            .first_index_where(self.last(), |base_offset| base_offset >= end)?;
        let ends_there = self
            .source
            .entries(cut - 1..cut)?
            .pop()
            .is_some_and(|it| it.next_offset == end);
        Ok((ends_there && self.source.compacted_to()? <= end).then_some(cut))
    }
}

impl Log {
    /// Closes the active segment if it has records below an offset. Returns whether those are in closed segments that are
    /// durable.
    pub fn close_segments_below(&self, end: Offset) -> bool {
        let inner = &mut *self.shared.inner.lock();
        if inner.active().header.base_offset < end {
            self.shared.roll_now(inner);
        }
        let following = inner
            .segments
            .iter()
            .find(|it| it.header.base_offset >= end);
        following.is_some_and(|it| {
            it.header.first_index < inner.writes.durable_index || inner.writes.are_rolls_durable()
        })
    }

    /// Where the local batch with this offset begins; the offset itself if there is none, or it is at most `lowest`.
    fn batch_start(&self, offset: Offset, lowest: Offset) -> io::Result<Offset> {
        let segment = self.shared.inner.lock().segment_of_offset(offset).cloned();
        let Some(segment) = segment.filter(|it| offset > lowest && offset < it.next_offset) else {
            return Ok(offset);
        };
        let after = self.first_index_where(&segment, |base_offset| base_offset > offset)?;
        let batch = self
            .entries(after - 1..after)?
            .pop()
            .filter(|it| it.kind == EntryKind::Batch);
        Ok(batch.map_or(offset, |it| it.base_offset))
    }

    /// A binary search over the base offsets of a segment's frames.
    fn first_index_where(
        &self,
        segment: &Segment,
        holds: impl Fn(Offset) -> bool,
    ) -> io::Result<LogIndex> {
        let (mut low, mut high) = (segment.header.first_index, segment.next_index);
        while low < high {
            let middle = low + (high - low) / 2;
            let entry = self.entries(middle..middle.next())?.pop();
            if holds(
                entry
                    .ok_or_else(|| busy("had segments deleted during cloning"))?
                    .base_offset,
            ) {
                high = middle
            } else {
                low = middle.next()
            }
        }
        Ok(low)
    }
}

fn busy(what: &str) -> io::Error {
    io::Error::new(
        ErrorKind::WouldBlock,
        format!("the clone's source partition {what}"),
    )
}

/// The link has checked that the source has all records below `end`, so the mirror needs no epoch to continue.
fn continued_mirror(generation: i32, end: Offset) -> RaftOnly {
    RaftOnly::Mirror(Box::new(MirrorChange {
        log_end_offset: end,
        mark: MirrorMark {
            generation,
            phase: MirrorPhase::Following,
            batch_epoch: LeaderEpoch::UNKNOWN,
            leader_epoch: LeaderEpoch(0),
            complete_ms: 0,
        },
    }))
}

/// Ends the transactions that are open at a cut as they ended in the source. Those that have not ended are aborted.
fn closing_markers(source: &Log, cut: &SegmentSnapshot) -> io::Result<Vec<Batch>> {
    let now = source.producers();
    let aborted = source.aborted_in(cut.next_offset..cut.next_offset)?;
    let open = cut
        .producers
        .iter()
        .filter(|it| it.transaction_start.is_some());
    let markers = open.map(|producer| {
        let marker = EndTransactionMarker {
            commits: aborted
                .iter()
                .all(|it| it.producer_id != producer.producer_id)
                && now
                    .iter()
                    .all(|it| it.transaction_start != producer.transaction_start),
            coordinator_epoch: producer.coordinator_epoch,
        };
        marker.batch(
            producer.producer_id,
            producer.epoch,
            producer.last_timestamp,
        )
    });
    Ok(markers.collect())
}

/// They are of a term after `term`, which no other replica has linked a frame of.
fn founding_frames(
    prefix: &Prefix,
    term: LeaderEpoch,
    (batches, restart): (Vec<Batch>, RaftOnly),
    members: Bytes,
) -> Vec<Frame> {
    let (term, mut offset) = (
        LeaderEpoch(term.0.saturating_add(1)),
        prefix.end.next_offset,
    );
    let id = |before: usize| LogId {
        term,
        index: prefix.end.next_index() + before as u64,
    };
    let mut frames = vec![Frame::raft_only(id(0), offset, &RaftOnly::Blank)];
    for mut batch in batches {
        (
            batch.header.base_offset,
            batch.header.partition_leader_epoch,
        ) = (offset, term);
        offset = batch.header.next_offset();
        frames.push(batch.into());
    }
    let log_start = RaftOnly::LogStart {
        offset: prefix.log_start_offset,
    };
    for content in [log_start, restart, RaftOnly::Membership(members)] {
        frames.push(Frame::raft_only(id(frames.len()), offset, &content));
    }
    frames
}
