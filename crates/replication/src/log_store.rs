//! The segment log as openraft's log storage.
//!
//! `append` and `save_vote` run on openraft's core task and only queue work for the directory's writer
//! thread; blocking work runs on a blocking thread. The futures that wait for it are boxed, because the tasks of every group
//! would otherwise keep room for them.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::Stream;
use openraft::OptionalSend;
use openraft::entry::RaftEntry;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use ottla_platform::work::may_block_here;
use ottla_protocol::NodeId;
use ottla_storage::{
    EntryKind, EntryMeta, FollowerAppendError, Log, LogId, LogIndex, RaftOnly, is_corruption,
};
use tokio::sync::oneshot;

use crate::codec::{decode_membership, decode_vote, encode_membership, encode_vote};
use crate::direct::first_and_last;
use crate::entry::{LogEntry, Payload, Proposal};
use crate::gaps::{GapEntry, end_of, gap_entries, merge_gap_entries};
use crate::log_conflict::term_at;
use crate::replica::{ReplicaState, is_retriable};
use crate::type_config::TypeConfig;
use crate::types::{RaftLogId, RaftNodeId, Vote, to_log_id, to_raft_log_id};

/// Bytes of entries read for a follower at once.
const READ_BYTES_MAX: usize = 1 << 20;
/// Frames read for a follower at once.
const READ_FRAMES_MAX: usize = 300;

/// The log of one group, for openraft. Clones refer to the same log.
#[derive(Clone)]
pub(crate) struct LogStore(
    pub(crate) Arc<ReplicaState>,
    /// Only in the store that openraft's core owns, which drops it after it has published why it stops.
    #[expect(dead_code, reason = "only its drop matters")]
    pub(crate) Option<Arc<CountsStop>>,
);

/// Raises a counter when it is dropped.
pub(crate) struct CountsStop(pub(crate) Arc<AtomicU64>);

impl Drop for CountsStop {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::Release);
    }
}

impl LogStore {
    /// Appends one entry, which may be a whole gap.
    fn append_merged(&self, entry: LogEntry) -> io::Result<()> {
        let (state, log, id) = (&self.0, &self.0.log, entry.id());
        let misplaced = || io::Error::other(format!("the entry {id} does not follow the log"));
        if let Payload::Proposed(Proposal::Appended(appended)) = entry.payload {
            state.direct.placeholder_appended(id);
            return if appended == id {
                Ok(())
            } else {
                Err(misplaced())
            };
        }
        let turn = state.direct.admit_change()?;
        if log.state().next_index != id.index {
            return Err(misplaced());
        }
        if !entry.is_plain() {
            state.direct.special_appended(end_of(&entry));
        }
        match entry.payload {
            Payload::Proposed(Proposal::Appended(_)) => unreachable!("placeholders have returned"),
            Payload::Blank => log.append_raft_only(id, &RaftOnly::Blank),
            Payload::Membership(membership) => {
                let is_member = |node: NodeId| membership.get_node(&RaftNodeId(node.0)).is_some();
                state.direct.members_appended(&turn, is_member);
                let members = RaftOnly::Membership(encode_membership(&membership));
                log.append_raft_only(id, &members);
            }
            Payload::Proposed(Proposal::Batch {
                batch,
                condition,
                ticket,
            }) => {
                let now_ms = state.clock.now_ms();
                let outcome = log.append_leader(id, batch, condition, now_ms);
                state.commits.appended(id.index, outcome, ticket);
            }
            Payload::Proposed(Proposal::RaftOnly { content, ticket }) => {
                log.append_raft_only(id, &content);
                state.commits.raft_only_appended(id.index, ticket);
            }
            Payload::Received(frame) => {
                let now_ms = state.clock.now_ms();
                log.append_follower(frame, now_ms).map_err(conflict_error)?;
            }
            Payload::Gap(GapEntry { indexes, offsets }) => {
                let now_ms = state.clock.now_ms();
                let appended = log.append_gap(id, indexes, offsets, now_ms);
                appended.map_err(conflict_error)?;
            }
            Payload::Header(_) | Payload::Frame(_) | Payload::Unreadable => {
                unreachable!("entries that were read back are not appended")
            }
        }
        state.observers.note_append();
        Ok(())
    }

    /// The entries that were read from this range; if that has failed, once it succeeds.
    async fn headers_once_readable(
        &self,
        read: io::Result<Vec<EntryMeta>>,
        range: Range<LogIndex>,
    ) -> io::Result<Vec<EntryMeta>> {
        match read {
            Err(error) if is_retriable(&error) => {
                let again = move |log: &Log| log.entries(range.clone());
                Box::pin(self.0.log_failures.retry_until_repaired(again)).await
            }
            entries => entries,
        }
    }

    /// The placeholder for an entry that is not read. openraft does not allow an empty result.
    fn unreadable_entry(&self, index: LogIndex) -> io::Result<LogEntry> {
        let term = term_at(&self.0.log.terms(), index);
        let term =
            term.ok_or_else(|| io::Error::other(format!("the entry {index} is not in the log")))?;
        let id = to_raft_log_id(LogId { term, index });
        Ok(LogEntry::new(id, Payload::Unreadable))
    }

    fn is_elected(&self) -> bool {
        self.0.leadership.current().leader == Some(self.0.me)
    }

    fn clamp(&self, range: &impl RangeBounds<u64>) -> Range<LogIndex> {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index.saturating_add(1),
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        LogIndex(start)..LogIndex(end).min(self.0.log.state().next_index)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let state = self.0.log.state();
        Ok(LogState {
            last_purged_log_id: state.purged.map(to_raft_log_id),
            last_log_id: state.last.map(to_raft_log_id),
        })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        LogStore(Arc::clone(&self.0), None)
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let _turn = self.0.direct.admit_vote()?;
        let (done, saved) = oneshot::channel();
        let done = Box::new(move |result| drop(done.send(result)));
        let (election, started) = (&self.0.election, self.0.clock.monotonic());
        election.begin_saving_vote();
        self.0.log.save_vote(encode_vote(vote), done);
        saved.await.map_err(io::Error::other)??;
        self.0.leadership.vote_saved(vote);
        election.end_saving_vote(started, self.0.clock.monotonic());
        Ok(())
    }

    async fn save_committed(&mut self, _committed: Option<RaftLogId>) -> io::Result<()> {
        // `CommitTracker::applied` records the last applied entry instead: it is never ahead of the log.
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<RaftLogId>> {
        let last = self.0.log.state().last;
        // After a power failure with asynchronous flushes, the recorded entry may be ahead of the log.
        Ok(self.0.log.read_committed().min(last).map(to_raft_log_id))
    }

    async fn append<I>(&mut self, entries: I, done: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        for entry in merge_gap_entries(entries) {
            self.append_merged(entry)?;
        }
        self.0
            .log
            .submit(Box::new(move |result| done.io_completed(result)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> io::Result<()> {
        let _turn = self.0.direct.admit_change()?;
        let last = last.map(|id| LogIndex(id.index));
        let state = Arc::clone(&self.0);
        let cut = move |log: &Log| {
            log.truncate_after(last)?;
            state
                .commits
                .truncated(last.map_or(LogIndex::ZERO, LogIndex::next));
            Ok(())
        };
        let failures = &self.0.log_failures;
        Box::pin(failures.retry_while_disk_full("truncated", cut)).await
    }

    async fn purge(&mut self, id: RaftLogId) -> io::Result<()> {
        let purge = move |log: &Log| log.purge_through(to_log_id(&id));
        let failures = &self.0.log_failures;
        Box::pin(failures.retry_while_disk_full("purged", purge)).await
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB>(&mut self, range: RB) -> io::Result<Vec<LogEntry>>
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let range = self.clamp(&range);
        let read = self.0.log.entries(range.clone());
        // Only a group that starts gets here, and it must not wait for a repair: the others may have
        // purged these entries, and send a snapshot only to a replica that runs.
        if read.as_ref().is_err_and(is_corruption)
            && let Some(entries) = ids_and_memberships(&self.0.log, range.clone())
        {
            self.0.log_failures.report_corruption_at_start(range);
            return Ok(entries);
        }
        // openraft asks for at most 64 indexes here, and needs an entry for each.
        let headers = self.headers_once_readable(read, range).await?;
        let headers = headers.into_iter().flat_map(header_of_each_index);
        headers.map(header_entry).collect()
    }

    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<LogEntry>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let mut range = self.clamp(&range);
        // The last entry that was committed directly stands for all of them, however many they are.
        let applied_end = self.0.direct.committed_end().min(range.end);
        let applied = (range.start < applied_end).then(|| self.unreadable_entry(applied_end - 1));
        range.start = range.start.max(applied_end);
        let read = self.0.log.entries(range.clone());
        let (entries, error) = match self.headers_once_readable(read, range).await {
            Ok(entries) => (entries, None),
            Err(error) => (Vec::new(), Some(error)),
        };
        let entries = applied
            .into_iter()
            .chain(entries.into_iter().map(header_entry));
        futures::stream::iter(entries.chain(error.map(Err)))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<LogEntry>> {
        if start >= end {
            return Ok(Vec::new());
        }
        let (start, end) = (LogIndex(start), LogIndex(end));
        if let Some(last) = self.0.direct.last_sent_to_all(start) {
            let index = last.index.min(end - 1);
            return Ok(first_and_last(start, LogId { index, ..last }, |_| {
                Payload::Unreadable
            }));
        }
        let read = move |log: &Log| {
            log.frames_with_whole_gaps(start, end, READ_BYTES_MAX, READ_FRAMES_MAX)
        };
        // For a follower that keeps up, waking another thread would cost more than the read.
        let is_quick = self.0.log.is_recent(start) && may_block_here();
        let frames = match is_quick.then(|| read(&self.0.log)) {
            Some(Ok(frames)) => frames,
            // This must not wait for a repair. openraft never cancels the read, and once its stream is closed,
            // the next purge and everything after it wait for the read. The client sends a heartbeat in place
            // of the placeholder, and openraft then reads again.
            Some(Err(_)) | None => match Box::pin(self.0.log_failures.try_read(read)).await {
                Ok(Some(frames)) => frames,
                Ok(None) => return Ok(vec![self.unreadable_entry(start)?]),
                // openraft lets a former leader truncate its log before the reads for its followers have ended. It
                // discards their results, but an error would stop the group.
                Err(error) if error.kind() == io::ErrorKind::InvalidInput && !self.is_elected() => {
                    Vec::new()
                }
                Err(error) => return Err(error),
            },
        };
        let mut entries = Vec::new();
        for (meta, frame) in frames {
            match meta.kind {
                EntryKind::RaftOnly(RaftOnly::Gap) => {
                    let offsets = meta.base_offset..meta.next_offset;
                    entries.extend(gap_entries(meta.id, meta.index_count, offsets, end));
                }
                EntryKind::RaftOnly(_) | EntryKind::Batch | EntryKind::Marker => {
                    entries.push(LogEntry::new(
                        to_raft_log_id(meta.id),
                        Payload::Frame(frame),
                    ));
                }
            }
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let vote = self.0.log.read_vote();
        vote.map(|bytes| decode_vote(&bytes)).transpose()
    }
}

/// The leader's log is not what Raft assumes: nothing may be appended to it.
fn conflict_error(reject: FollowerAppendError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reject)
}

/// What openraft needs of a range to start a group, without reading it: each entry's id, and the memberships
/// that are not applied yet. All other entries are blank. `None` if a membership cannot be read.
fn ids_and_memberships(log: &Log, range: Range<LogIndex>) -> Option<Vec<LogEntry>> {
    let state = log.state();
    let applied = log.read_committed().min(state.last).max(state.purged);
    let not_applied = applied.map_or(LogIndex::ZERO, |id| id.index.next());
    let mut memberships = BTreeMap::new();
    let mut end = state.next_index;
    while end > not_applied {
        let (id, bytes) = log.last_membership(end.previous()?)?;
        memberships.insert(id.index, decode_membership(&bytes).ok()?);
        end = id.index;
    }
    let terms = log.terms();
    let entry = |index| {
        let term = term_at(&terms, index)?;
        let membership = memberships.remove(&index);
        let payload = membership.map_or(Payload::Blank, Payload::Membership);
        Some(LogEntry::new(
            to_raft_log_id(LogId { term, index }),
            payload,
        ))
    };
    let indexes = (range.start.0..range.end.0).map(LogIndex);
    indexes.map(entry).collect()
}

/// The header once for each index that it covers.
fn header_of_each_index(meta: EntryMeta) -> impl Iterator<Item = EntryMeta> {
    (0..u64::from(meta.index_count)).map(move |position| EntryMeta {
        id: LogId {
            index: meta.id.index + position,
            ..meta.id
        },
        index_count: 1,
        ..meta.clone()
    })
}

/// An entry for the state machine, which needs only its header. That of a gap has the gap's last index.
fn header_entry(meta: EntryMeta) -> io::Result<LogEntry> {
    let id = LogId {
        index: meta.next_index() - 1,
        ..meta.id
    };
    let payload = match &meta.kind {
        EntryKind::RaftOnly(RaftOnly::Blank) => Payload::Blank,
        EntryKind::RaftOnly(RaftOnly::Membership(bytes)) => {
            Payload::Membership(decode_membership(bytes)?)
        }
        EntryKind::RaftOnly(
            RaftOnly::LogStart { .. }
            | RaftOnly::RejectedEntry
            | RaftOnly::Gap
            | RaftOnly::Remote(_)
            | RaftOnly::Mirror(_)
            | RaftOnly::ForgetProducers,
        )
        | EntryKind::Batch
        | EntryKind::Marker => Payload::Header(meta),
    };
    Ok(LogEntry::new(to_raft_log_id(id), payload))
}
