//! A log's state, under a single lock, and the append that changes it.
//!
//! Invariants: the segments are adjacent in both numberings, and there is always at least one; the
//! last one is the active segment. `history` is the state derived from all frames up to the last
//! one. The tail ends where the last segment ends. Bytes written to a file are never overwritten.

use std::borrow::Cow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use ottla_platform::seed::mix;
use ottla_protocol::extensions::jobs::is_job_producer;
use ottla_protocol::records::BatchHeader;
use ottla_protocol::{LeaderEpoch, Offset};
use parking_lot::{Condvar, Mutex};

use super::delivered::DeliveredRecords;
use super::job_aborts::JobAborts;
use super::recovery_point::RecoveryPoints;
use super::remote::RemoteState;
use crate::config::LogConfig;
use crate::derived_state::DerivedState;
use crate::dir::{DirShared, JournalUpdate, JournaledState};
use crate::entry::{EntryKind, EntryMeta};
use crate::frame::RaftOnlyError;
use crate::key_heads::KeyHeads;
use crate::producer_states::PRODUCERS_WARNING;
use crate::recent_writes::RecentWrites;
use crate::runs::RunSets;
use crate::segment::{Segment, SegmentFiles, SegmentHeader};
use crate::tail::{RecentEntry, Tail, UnwrittenFrame};
use crate::write_path::{SegmentRoll, WriteProgress};
use crate::{LogId, LogIndex, PartitionIdentity};

/// A log, shared by its handles, the threads of its directory and pending reads.
pub(crate) struct LogShared {
    pub(crate) dir: Arc<DirShared>,
    pub(crate) identity: PartitionIdentity,
    pub(crate) directory: Arc<Path>,
    pub(crate) inner: Mutex<LogInner>,
    /// Notified when writes or flushes of this log have ended.
    pub(crate) progress: Condvar,
    /// Held while frames are written and their submissions called back. Only the writer waits for it, and holds no
    /// other lock meanwhile.
    pub(crate) write_lock: Mutex<()>,
    /// Held while a segment is being rewritten in separate files. Taken before `inner`.
    pub(crate) rewrite_lock: Mutex<()>,
    /// Held while the remote list is saved. Taken before `inner`.
    pub(crate) remote_file_lock: Mutex<()>,
    /// Set as long as somebody is rewriting segments of this log.
    pub(crate) rewrite_in_progress: AtomicBool,
    /// Set if a repair has found that flag set.
    pub(crate) is_repair_waiting: AtomicBool,
    /// See `dir/activity.rs`.
    pub(crate) is_awake: AtomicBool,
    pub(crate) run_sets: RunSets,
    /// Held while the key heads are loaded. Taken before the locks of the runs.
    pub(crate) key_heads_lock: Mutex<()>,
    /// Whether the log may have aborted transactions of jobs.
    pub(super) job_aborts: JobAborts,
}

pub(crate) struct LogInner {
    pub(crate) config: LogConfig,
    pub(crate) segments: Vec<Segment>,
    pub(crate) tail: Tail,
    pub(crate) derived: DerivedState,
    pub(super) points: RecoveryPoints,
    pub(crate) log_start_offset: Offset,
    pub(super) remote: RemoteState,
    pub(crate) recent_writes: RecentWrites,
    /// The last purged frame, which may still exist in a file.
    pub(crate) purged: Option<LogId>,
    pub(crate) committed: Option<LogId>,
    pub(crate) vote: Option<Bytes>,
    /// A later vote may have been lost with the journal.
    pub(crate) vote_may_be_stale: bool,
    /// Offset below which the log is compacted; `None` if it was not read yet.
    pub(crate) compacted_to: Option<Offset>,
    /// Set while a truncation to this index is incomplete.
    pub(crate) truncating_to: Option<LogIndex>,
    pub(crate) writes: WriteProgress,
    /// Of a waiting topic, with whether the log cleaner has yet to look at it.
    pub(super) delivered: Option<Box<(DeliveredRecords, bool)>>,
    pub(super) held_from: Offset,
    /// Retention takes the time to be no later than this.
    pub(super) held_at_ms: i64,
    /// Only on a leader that has looked up keys.
    pub(crate) key_heads: Option<Box<KeyHeads>>,
    /// The fingerprint of the end in `clean.end`, from the opening of the log until its files change.
    pub(super) saved_end: Option<u64>,
    /// Closed or deleted: the log accepts nothing any more.
    pub(crate) closed: bool,
}

impl LogShared {
    pub(crate) fn name(&self) -> Cow<'_, str> {
        self.directory
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
    }

    pub(crate) fn segment_files(&self, base_offset: Offset) -> Arc<SegmentFiles> {
        Arc::new(
            self.dir
                .segment_files(Arc::clone(&self.directory), base_offset),
        )
    }

    /// The log's state, for a caller that gives it to the journal after releasing the log's lock.
    pub(crate) fn journal_update(&self, inner: &LogInner) -> JournalUpdate {
        JournalUpdate {
            identity: self.identity,
            state: inner.journaled_state(),
            stamp: self.dir.journal_stamps.next(),
        }
    }

    /// Call this before the log's segments change.
    pub(super) fn note_change(&self, inner: &mut LogInner) {
        inner.saved_end = None;
        self.wake();
    }

    /// Appends a frame whose position and content were checked.
    pub(crate) fn append(
        &self,
        inner: &mut LogInner,
        unwritten: UnwrittenFrame,
        now_ms: i64,
    ) -> Result<EntryMeta, RaftOnlyError> {
        self.note_change(inner);
        if inner.roll_is_due(&unwritten.frame.header, self.identity.group_id, now_ms)
            || self.is_too_large_for_disk(inner)
            || self.rolls_for_snapshot(inner, &unwritten.frame)
        {
            self.roll(inner, now_ms);
        }
        if inner.active().has_no_records() {
            inner.active().first_append_ms = now_ms;
        }
        let now = self.dir.clock.monotonic();
        inner.recent_writes.append(inner.derived.next_offset, now);
        let producers = inner.derived.producers.len();
        let producer_id = unwritten.frame.header.producer_id;
        let pushed = inner.push(unwritten);
        inner.take_point_if_far(now);
        if is_job_producer(producer_id) && inner.active().has_aborted() {
            self.job_aborts.note();
        }
        if let Ok(meta) = &pushed
            && meta.kind == EntryKind::Batch
            && !self.identity.is_metadata()
        {
            self.dir.counters.record_produced(meta.size_bytes);
        }
        self.warn_about_producers(producers, inner.derived.producers.len());
        pushed
    }

    /// Warns when a log has so many producers that some may soon be evicted before they expire, and
    /// when they are.
    fn warn_about_producers(&self, before: usize, producers: usize) {
        // Eviction leaves most of them; a clone forgets all.
        if (1..before).contains(&producers) {
            self.dir
                .counters
                .record_evicted_producers(before - producers + 1);
            tracing::warn!(
                partition = %self.name(), producers,
                "Too many idempotent producers write to this partition; the least recently active ones were \
                 evicted, so their retries may create duplicates. Lower producer.id.expiration.ms, or have \
                 clients reuse producers"
            );
        } else if before < PRODUCERS_WARNING && producers >= PRODUCERS_WARNING {
            tracing::warn!(partition = %self.name(), producers, "Many idempotent producers write to this partition; lower producer.id.expiration.ms to remove idle ones earlier");
        }
    }

    /// Closes the active segment and begins the next one. Its files are created by the next write.
    pub(crate) fn roll(&self, inner: &mut LogInner, now_ms: i64) {
        self.note_change(inner);
        let snapshot = inner.derived.snapshot(inner.log_start_offset).encode();
        let files = self.segment_files(inner.derived.next_offset);
        let closed = inner.active();
        closed.finish_time_index();
        let (closed_files, closed_len) = (Arc::clone(&closed.files), closed.len);
        let has_aborted = closed.has_aborted();
        let head = SegmentHeader {
            base_offset: inner.derived.next_offset,
            first_index: inner.derived.next_index(),
            previous_term: inner
                .derived
                .last
                .map_or(LeaderEpoch::UNKNOWN, |id| id.term),
            previous_len: u64::from(closed_len),
            created_ms: now_ms,
            rewritten_len: None,
        };
        let config = &inner.config;
        inner.writes.rolls.push_back(SegmentRoll {
            header: head,
            snapshot,
            closed: closed_files,
            closed_len,
            has_aborted,
            new: Arc::clone(&files),
            preallocate: config.preallocate.then_some(config.segment_bytes.into()),
        });
        inner.segments.push(Segment::new(head, files));
    }
}

impl LogInner {
    /// The active segment.
    pub(crate) fn active(&mut self) -> &mut Segment {
        self.segments
            .last_mut()
            .expect("a log always has a segment")
    }

    /// Raft index of the first frame that is not purged.
    pub(crate) fn first_index(&self) -> LogIndex {
        self.purged.map_or(LogIndex::ZERO, |id| id.index + 1)
    }

    /// The segment that contains a Raft index, or would contain it.
    pub(crate) fn segment_of_index(&self, index: LogIndex) -> Option<&Segment> {
        let after = self
            .segments
            .partition_point(|s| s.header.first_index <= index);
        self.segments.get(after.checked_sub(1)?)
    }

    /// The segment that contains a Kafka offset, or would contain it.
    pub(crate) fn segment_of_offset(&self, offset: Offset) -> Option<&Segment> {
        let after = self
            .segments
            .partition_point(|s| s.header.base_offset <= offset);
        self.segments.get(after.checked_sub(1)?)
    }

    /// Has reads verify what the segment with this offset holds so far, and all before it.
    pub(crate) fn distrust_segment(&mut self, offset: Offset) {
        if let Some(end) = self.segment_of_offset(offset).map(|it| it.next_offset) {
            self.recent_writes.forget_below(end);
        }
    }

    /// The state of this log that is saved in the journal.
    pub(crate) fn journaled_state(&self) -> JournaledState {
        JournaledState {
            vote: self.vote.clone(),
            committed: self.remote.saved_through(self.committed),
            log_start_offset: self.log_start_offset,
            durable_index: self.writes.durable_index,
            truncating_to: self.truncating_to,
            vote_may_be_stale: self.vote_may_be_stale,
        }
    }

    fn push(&mut self, unwritten: UnwrittenFrame) -> Result<EntryMeta, RaftOnlyError> {
        let applied = self.derived.apply(&unwritten.frame)?;
        let interval_bytes = self.config.index_interval_bytes;
        let max_timestamp = unwritten.frame.header.max_timestamp;
        let segment = self.active();
        let position = segment.add_frame(&applied, max_timestamp, interval_bytes);
        let recent = RecentEntry {
            meta: applied.meta.clone(),
            position,
            segment_first_index: segment.header.first_index,
        };
        if applied.meta.kind == EntryKind::Batch {
            self.writes.unsynced_records +=
                u64::try_from(unwritten.frame.header.record_count).unwrap_or_default();
        }
        self.writes.unsubmitted_bytes += u64::from(applied.meta.size_bytes);
        self.writes.unsynced_bytes += u64::from(applied.meta.size_bytes);
        self.tail
            .push(recent, unwritten, self.committed.map(|it| it.index));
        Ok(applied.meta)
    }

    /// Kafka's rules: size, age by record timestamps, full index, offset range beyond 31 bits. But
    /// a segment without records is never rolled, because the next one would have the same file
    /// name.
    fn roll_is_due(&self, header: &BatchHeader, seed: u64, now_ms: i64) -> bool {
        let segment = self.segments.last().expect("a log always has a segment");
        if segment.has_no_records() {
            return false;
        }
        let config = &self.config;
        let size = u64::from(segment.len) + header.size_bytes() as u64;
        let jitter_max = config.segment_jitter_ms.min(config.segment_ms).max(0) as u64;
        let jitter = match jitter_max {
            0 => 0,
            max => mix(seed ^ segment.header.first_index.0) % max,
        };
        let age_max = config.segment_ms.saturating_sub_unsigned(jitter);
        let first = segment.timestamps.and_then(|times| times.first);
        let age = match first {
            // The timestamps of waiting records say nothing about their age.
            Some(first) if first >= 0 && !config.is_waiting => {
                header.max_timestamp.saturating_sub(first)
            }
            _ => now_ms.saturating_sub(segment.header.created_ms),
        };
        // a gap counts with all offsets that its frames may have had
        let span = header
            .last_offset()
            .saturating_sub(segment.header.base_offset);
        size > u64::from(config.segment_bytes)
            || age > age_max
            || segment.indexes.is_full(config.segment_index_bytes)
            || span > i64::from(i32::MAX)
    }
}
