//! The broker's handle of a partition: propose, read, wait.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::FutureExt;
use openraft::async_runtime::WatchReceiver;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::fetch::FetchAbortedTransaction;
use ottla_protocol::records::CheckedBatch;
use ottla_protocol::types::NodeId;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{
    AppendCondition, EpochEnd, Log, LogConfig, LogIndex, LogState, MirrorChange, NoRoom, RaftOnly,
    ReadError, ReadSlices, RemoteChange,
};
use tokio::task::coop::unconstrained;

use crate::entry::Proposal;
use crate::replica::ReplicaState;
use crate::state_machine::PartitionStateMachine;
use crate::throttle::PartitionThrottle;
use crate::ticket::{AppendError, AppendTicket};
use crate::traffic::{PartitionTraffic, TrafficTotals};
use crate::type_config::TypeConfig;
use crate::types::{RaftNodeId, to_raft_log_id};
use crate::waiters::{PartitionWaiter, ProgressWatch, WaiterRegistration};

/// The most proposals of one partition that wait for their commit.
const UNCOMMITTED_MAX: usize = 32 << 10;

/// The handle of openraft's tasks for one group.
pub(crate) type Raft = openraft::Raft<TypeConfig, PartitionStateMachine>;

/// One replica of a partition. Cheap to clone.
#[derive(Clone)]
pub struct Partition {
    pub(crate) state: Arc<ReplicaState>,
    /// Cloning openraft's handle would touch several counters.
    pub(crate) raft: Arc<Raft>,
}

/// Which records a consumer may read (KIP-98).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FetchIsolation {
    /// All committed records. Only the broker's own readers use it.
    ReadUncommitted,
    /// What `read_uncommitted` means for clients: the same without the open and aborted transactions of jobs.
    Visible,
    /// Records below the last stable offset, with a list of the aborted transactions.
    ReadCommitted,
}

/// The offsets that bound a partition, at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermarks {
    /// Records below are deleted.
    pub log_start_offset: Offset,
    /// Records below belong to no open transaction.
    pub last_stable_offset: Offset,
    /// Records below belong to no open transaction of a job.
    pub visible_end: Offset,
    /// Records below are committed.
    pub high_watermark: Offset,
    /// Offset of the next record.
    pub log_end_offset: Offset,
}

/// The result of a read.
#[derive(Debug)]
pub struct ReadData {
    /// Whole batches; none if there is nothing yet.
    pub records: ReadSlices,
    /// Aborted transactions among them, under read committed.
    pub aborted: Vec<FetchAbortedTransaction>,
    /// The watermarks just before the read.
    pub watermarks: Watermarks,
    /// Where the records are counted once they are sent; `None` if there are none.
    traffic: Option<Arc<PartitionTraffic>>,
}

impl ReadData {
    /// The records go to a client.
    pub fn count_as_fetched(&self) {
        if let Some(traffic) = &self.traffic {
            traffic.count_fetched(self.records.size_bytes);
        }
    }
}

#[derive(Debug, thiserror::Error)]
pub enum DeleteRecordsError {
    /// The offset is beyond the high watermark, or negative.
    #[error("offset {offset} is not between 0 and the high watermark {high_watermark}")]
    OutOfRange {
        /// The requested offset.
        offset: Offset,
        high_watermark: Offset,
    },
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl Partition {
    /// Whether this broker leads the partition and has applied all that is committed.
    pub fn is_leader(&self) -> bool {
        self.state.leadership.is_leader()
    }

    /// Whether this broker leads the partition and reaches a majority, so that, as far as it knows, nobody
    /// else leads.
    pub fn can_serve_as_leader(&self) -> bool {
        self.state.leadership.can_serve()
    }

    /// Why this replica has stopped, if it has. openraft stops a group for good when its log returns an
    /// error, and we stop it when the leader's log conflicts with committed entries. The replica then has
    /// to be reopened.
    pub fn stop_reason(&self) -> Option<String> {
        let state = self.raft.metrics().borrow_watched().running_state.clone();
        state.err().map(|stopped| stopped.to_string())
    }

    /// Waits until this replica has stopped, and returns the reason.
    pub async fn wait_until_stopped(&self) -> String {
        let mut metrics = self.raft.metrics();
        loop {
            if let Err(stopped) = &metrics.borrow_watched().running_state {
                return stopped.to_string();
            }
            if metrics.changed().await.is_err() {
                return "this broker's replica of the partition has been closed".to_owned();
            }
        }
    }

    /// Whether both are handles of the same opened replica.
    pub fn is_same_instance(&self, other: &Partition) -> bool {
        Arc::ptr_eq(&self.state, &other.state)
    }

    /// Whether this is the partition's only replica and no other is planned.
    pub(crate) fn is_sole_replica(&self) -> bool {
        self.state.membership.is_sole_replica()
    }

    /// The log end offset of each follower, as this leader knows it. Followers that lag behind the entries
    /// in memory are left out.
    pub fn follower_end_offsets(&self) -> Vec<(NodeId, Offset)> {
        let end = |next_index| self.state.log.offset_after(next_index);
        let matched = self.follower_next_indexes().into_iter();
        matched
            .filter(|(node, _)| !node.is_witness())
            .filter_map(|(node, next_index)| Some((node, end(next_index)?)))
            .collect()
    }

    /// The index after the last entry that a follower has, as this leader knows it.
    pub fn follower_next_index(&self, follower: NodeId) -> LogIndex {
        let mut all = self.follower_next_indexes().into_iter();
        all.find(|it| it.0 == follower)
            .map_or(LogIndex::ZERO, |it| it.1)
    }

    /// The voters of the partition's group; none before the group is bootstrapped.
    pub fn voters(&self) -> Arc<[NodeId]> {
        self.state.membership.voters()
    }

    pub fn leader(&self) -> Option<NodeId> {
        let RaftNodeId(node) = self.state.leadership.current().leader?;
        Some(NodeId(node))
    }

    /// The newest leader epoch: the Raft term.
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.state.leadership.current().term
    }

    pub fn watermarks(&self) -> Watermarks {
        // Read before the log end offset, which can only grow in the meantime.
        let high_watermark = self.state.commits.high_watermark();
        let LogState {
            log_start_offset,
            log_end_offset,
            ..
        } = self.state.log.state();
        let (last_stable_offset, visible_end) = if self.is_held() {
            (log_start_offset, log_start_offset)
        } else {
            self.state.log.stable_offsets(high_watermark)
        };
        Watermarks {
            log_start_offset,
            // A transaction may have begun with records that have been deleted.
            last_stable_offset: last_stable_offset.max(log_start_offset),
            visible_end: visible_end.max(log_start_offset),
            high_watermark: high_watermark.max(log_start_offset),
            log_end_offset,
        }
    }

    /// The last stable offset, also of a partition that is [held](Self::set_held).
    pub fn stable_end(&self) -> Offset {
        let marks = self.watermarks();
        self.state
            .log
            .last_stable_offset(marks.high_watermark)
            .max(marks.log_start_offset)
    }

    /// A held partition takes writes, but has no stable or visible record, and retention does not apply to it.
    pub fn set_held(&self, is_held: bool) {
        if self.state.is_held.swap(is_held, Ordering::AcqRel) != is_held {
            self.wake_waiters();
        }
    }

    fn is_held(&self) -> bool {
        self.state.is_held.load(Ordering::Acquire)
            && (!PlantedBug::FollowerServesHeld.is_active() || self.is_leader())
    }

    /// Proposes a batch. Batches enter the log in the order of the calls. A duplicate of one of its
    /// producer's last five batches succeeds with the original's offset and is not appended.
    pub fn propose(&self, batch: CheckedBatch, condition: Option<AppendCondition>) -> AppendTicket {
        if let Err(error) = self.check_proposal() {
            return AppendTicket::ready(Err(error));
        }
        let header = &batch.batch().header;
        if let Err(full) = self.check_room(batch.batch().size_bytes())
            && !(full != NoRoom::Backlog
                && header.attributes.is_control()
                && self.has_room_for_marker())
        {
            return AppendTicket::ready(Err(full.into()));
        }
        // A mirror copies the duplicates of its source too.
        let is_copy = condition.as_ref().is_some_and(|it| it.mirror.is_some());
        // A replaced leader may lack the marker that has ended the original's transaction. So the duplicate of a
        // transactional batch goes through the log, where only the real leader can commit its entry.
        let original = (!is_copy && !header.attributes.is_transactional())
            .then(|| self.state.log.find_duplicate(header))
            .flatten();
        let (sender, ticket) = AppendTicket::new();
        match original {
            Some(original) => self.state.commits.answer_when_committed(original, sender),
            None => {
                self.state
                    .traffic
                    .count_produced(header.record_count, batch.batch().size_bytes());
                let proposed = Proposal::Batch {
                    batch,
                    condition,
                    ticket: sender,
                };
                if let Some(proposed) = self.append_directly(proposed)
                    && let Err(error) = self.submit(proposed)
                {
                    return AppendTicket::ready(Err(error));
                }
            }
        }
        ticket
    }

    /// Fails if no majority can be reached, or if it has not committed the earlier proposals.
    fn check_proposal(&self) -> Result<(), AppendError> {
        if !self.is_leader() || !self.accepts_proposals() {
            Err(AppendError::NotLeader)
        } else if self.state.commits.waiting() >= UNCOMMITTED_MAX {
            Err(AppendError::Busy)
        } else {
            Ok(())
        }
    }

    /// Hands a proposal to openraft without waiting, which keeps the order of the calls.
    fn submit(&self, mut proposal: Proposal) -> Result<(), AppendError> {
        proposal.hold(self.take_raft_turn());
        let sent = unconstrained(self.raft.client_write_ff(proposal, None)).now_or_never();
        match sent {
            Some(Ok(())) => Ok(()),
            Some(Err(_stopped)) => Err(AppendError::NotLeader),
            None => Err(AppendError::Busy),
        }
    }

    /// Reads whole batches from the one that contains `offset`, up to `max_bytes`; with `min_one` the first
    /// batch is returned whatever its size. An offset between the high watermark and the log end offset
    /// returns nothing.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub fn read(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        isolation: FetchIsolation,
    ) -> Result<ReadData, ReadError> {
        self.read_visible(isolation, true, |log, below| {
            log.read(offset, max_bytes, min_one, below)
        })
    }

    /// Like [`Partition::read`], for a thread that must not block.
    ///
    /// # Errors
    /// See [`Log::read_cached`].
    pub fn read_cached(
        &self,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        isolation: FetchIsolation,
    ) -> Result<ReadData, ReadError> {
        self.read_visible(isolation, false, |log, below| {
            log.read_cached(offset, max_bytes, min_one, below)
        })
    }

    /// `read` gets the offset below which records are visible.
    fn read_visible(
        &self,
        isolation: FetchIsolation,
        may_block: bool,
        read: impl Fn(&Log, Offset) -> Result<ReadSlices, ReadError>,
    ) -> Result<ReadData, ReadError> {
        let watermarks = self.watermarks();
        let below = watermarks.readable_end(isolation);
        let log = &self.state.log;
        let read = || {
            let mut records = read(log, below)?;
            if isolation == FetchIsolation::Visible {
                records = log.hide_job_aborts(records, may_block)?;
            }
            let aborted = match isolation {
                FetchIsolation::ReadCommitted if !records.slices.is_empty() => {
                    log.aborted_transactions(records.first_offset, records.next_offset)?
                }
                FetchIsolation::ReadCommitted
                | FetchIsolation::ReadUncommitted
                | FetchIsolation::Visible => Vec::new(),
            };
            Ok((records, aborted))
        };
        let read = read();
        if read.as_ref().is_err_and(ReadError::is_corruption) {
            self.state.log_failures.report_corruption();
        }
        let (records, aborted) = read?;
        Ok(self.read_data(records, aborted, watermarks))
    }

    /// The result of a read, also of one from the object store.
    pub fn read_data(
        &self,
        records: ReadSlices,
        aborted: Vec<FetchAbortedTransaction>,
        watermarks: Watermarks,
    ) -> ReadData {
        ReadData {
            traffic: (records.size_bytes > 0).then(|| Arc::clone(&self.state.traffic)),
            records,
            aborted,
            watermarks,
        }
    }

    /// Records have arrived from the object store.
    pub fn wake_waiters(&self) {
        self.state.observers.wake_waiters();
    }

    /// Has the scrubber check the log.
    pub fn report_corruption(&self) {
        self.state.log_failures.report_corruption();
    }

    /// Wakes `waiter` whenever a watermark or the leadership changes, until the registration is dropped.
    /// Check again after registering: earlier changes are not reported.
    pub fn register_waiter(&self, waiter: &Arc<PartitionWaiter>) -> WaiterRegistration {
        self.watch_progress().register(waiter)
    }

    /// Watches for changes of the high watermark and the leadership from now on.
    pub fn watch_progress(&self) -> ProgressWatch {
        self.state.observers.watch_progress()
    }

    pub fn traffic(&self) -> TrafficTotals {
        self.state.traffic.totals()
    }

    /// The log, for read-only use: timestamps, epochs, sizes, producers.
    pub fn log(&self) -> &Log {
        &self.state.log
    }

    /// The end of a leader epoch in this replica's log, committed or not, for OffsetForLeaderEpoch.
    pub fn epoch_end(&self, epoch: LeaderEpoch) -> EpochEnd {
        self.state.log.epoch_end(epoch)
    }

    /// Deletes the records below `offset` and returns the new log start offset. The files are deleted
    /// later.
    ///
    /// # Errors
    /// See [`DeleteRecordsError`].
    pub async fn delete_records(&self, offset: Offset) -> Result<Offset, DeleteRecordsError> {
        let watermarks = self.watermarks();
        if offset < Offset::ZERO || offset > watermarks.high_watermark {
            return Err(DeleteRecordsError::OutOfRange {
                offset,
                high_watermark: watermarks.high_watermark,
            });
        }
        if offset <= watermarks.log_start_offset {
            return Ok(watermarks.log_start_offset);
        }
        self.commit_raft_only(RaftOnly::LogStart { offset }).await?;
        Ok(self.watermarks().log_start_offset)
    }

    /// Commits and applies a change of the remote list, which may be void.
    ///
    /// # Errors
    /// See [`AppendError`].
    pub async fn change_remote_list(&self, change: RemoteChange) -> Result<(), AppendError> {
        self.commit_raft_only(RaftOnly::Remote(Box::new(change)))
            .await
    }

    /// Proposes a change of a mirror's state, in order with batches. It may turn out to be void.
    pub fn change_mirror(&self, change: MirrorChange) -> AppendTicket {
        self.propose_raft_only(RaftOnly::Mirror(Box::new(change)))
    }

    async fn commit_raft_only(&self, content: RaftOnly) -> Result<(), AppendError> {
        self.propose_raft_only(content).await.map(drop)
    }

    fn propose_raft_only(&self, content: RaftOnly) -> AppendTicket {
        if let Err(error) = self.check_proposal() {
            return AppendTicket::ready(Err(error));
        }
        let (ticket, committed) = AppendTicket::new();
        match self.submit(Proposal::RaftOnly { content, ticket }) {
            Ok(()) => committed,
            Err(error) => AppendTicket::ready(Err(error)),
        }
    }

    /// Applies retention by time and size as of `now_ms`. Returns the new log start offset if it moved.
    ///
    /// # Errors
    /// The disk fails, or the change could not be appended.
    pub async fn apply_retention(&self, now_ms: i64) -> Result<Option<Offset>, RetentionError> {
        if self.log().identity().is_witness() {
            // It needs nothing of what is committed.
            self.log()
                .advance_log_start(self.state.commits.high_watermark());
        }
        if !self.is_leader() || self.is_held() || self.is_half_restored() {
            return Ok(None);
        }
        let state = self.state.clone();
        let target = blocking(move || {
            let high_watermark = state.commits.high_watermark();
            state.log.retention_target(now_ms, high_watermark)
        })
        .await??;
        match target {
            Some(offset) => Ok(Some(self.delete_records(offset).await?)),
            None => Ok(None),
        }
    }

    /// Frees the space of segments below the log start or the local start: takes a snapshot at their end and purges the Raft
    /// log up to it. Returns whether there was anything to free.
    ///
    /// # Errors
    /// The disk fails, or the group has stopped.
    pub async fn purge(&self) -> Result<bool, RetentionError> {
        let (log, stable_end) = (self.state.log.clone(), self.stable_end());
        let boundary = blocking(move || {
            // What the log start allows is freed on a full disk too.
            let saved = log.save_remote_list();
            let applied = log.read_committed();
            let boundary = applied.map_or(Ok(None), |id| log.snapshot_for_purge(id.index))?;
            match &boundary {
                // Otherwise, lookups would fail until the key index has read these records back from the object store. That
                // remains the remedy after an error, because a full disk must still be freed.
                Some(it) => while let Ok(true) = log.cut_runs(it.next_offset.min(stable_end)) {},
                None => saved?,
            }
            std::io::Result::Ok(boundary)
        })
        .await??;
        let Some(last) = boundary.and_then(|boundary| boundary.last) else {
            return Ok(false);
        };
        if Some(last.index) <= self.state.log.state().purged.map(|id| id.index) {
            return Ok(false);
        }
        let wanted = Some(to_raft_log_id(last));
        // The snapshot ends where openraft has applied the log, which may be before the direct appends.
        drop(self.take_raft_turn());
        let mut applied = self.raft.watch_apply_progress();
        applied
            .wait_until_ge(&wanted)
            .await
            .map_err(|_| RetentionError::Stopped)?;
        let mut progress = self.raft.watch_snapshot_progress();
        let trigger = self.raft.trigger();
        trigger
            .snapshot()
            .await
            .map_err(|_| RetentionError::Stopped)?;
        progress
            .wait_until_ge(&wanted)
            .await
            .map_err(|_| RetentionError::Stopped)?;
        trigger
            .purge_log(last.index.0)
            .await
            .map_err(|_| RetentionError::Stopped)?;
        self.state.purge.raise(last.index);
        Ok(true)
    }

    /// Sets which of the partition's replicas are throttled while they are not in sync.
    pub fn set_throttle(&self, throttled: PartitionThrottle) {
        let is_throttled = throttled != PartitionThrottle::default();
        *self.state.throttle.write() = throttled;
        if is_throttled {
            drop(self.take_raft_turn());
        }
    }

    /// Changes the log's settings, effective immediately.
    pub fn set_config(&self, config: LogConfig) {
        self.state.log.set_config(config);
    }
}

/// Why retention or purging failed.
#[derive(Debug, thiserror::Error)]
pub enum RetentionError {
    #[error("the log cannot be read: {0}")]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    LogStart(#[from] DeleteRecordsError),
    #[error("cannot delete old segments while this broker's replica of the partition is offline")]
    Stopped,
}

impl Watermarks {
    /// The end of what a consumer may read.
    pub fn readable_end(&self, isolation: FetchIsolation) -> Offset {
        match isolation {
            FetchIsolation::ReadUncommitted => self.high_watermark,
            FetchIsolation::Visible => self.visible_end,
            FetchIsolation::ReadCommitted => self.last_stable_offset,
        }
    }
}
