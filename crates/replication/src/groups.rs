//! All Raft groups of a broker: opening, closing, deleting.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::Config;
use openraft::vote::RaftTerm;
use ottla_platform::clock::Clock;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::{
    Log, LogConfig, LogDir, LogDirSet, LogId, LogIndex, OnCorruption, PartitionIdentity, RaftOnly,
    RecoveryReport,
};
use tokio::sync::oneshot;

use crate::cleaner::{Cleaner, CleanerConfig};
use crate::cluster::{AssignmentValidity, Cluster, HostedReplica, NoFrames};
use crate::codec::{encode_membership, encode_vote};
use crate::committed_gaps::apply_through_gaps;
use crate::corruption::CorruptLogs;
use crate::direct::{AppendCounters, DirectContext};
use crate::log_conflict::resolve_conflict;
use crate::log_store::{CountsStop, LogStore};
use crate::lost_in_wal::compare_logs;
use crate::lost_vote::recover_vote;
use crate::members::ReplicaKey;
use crate::partition::{Partition, Raft};
use crate::partition_spec::{OpenPartitionError, PartitionSpec, ReplicaStart};
use crate::raft_config::raft_config;
use crate::raft_rpc::{RaftPeerClient, RetryDelays, WaitingGroups};
use crate::renewal_limit::RenewalLimit;
use crate::replica::ReplicaState;
use crate::scrubber::Scrubber;
use crate::state_machine::PartitionStateMachine;
use crate::throttle::ReplicationThrottle;
use crate::types::{Membership, RaftNodeId, Term, Vote, to_raft_nodes};
use crate::witness::group_of;

/// How long the only member of a group may take to become leader: it writes and syncs a vote and an entry.
const SOLE_ELECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// Opens the groups in the log directories of a broker.
#[derive(Clone)]
pub struct RaftGroups {
    node_id: RaftNodeId,
    dirs: LogDirSet,
    clock: Arc<dyn Clock>,
    config: Arc<Config>,
    cluster: Option<Arc<Cluster>>,
    corrupt_logs: Arc<CorruptLogs>,
    renewals: Arc<RenewalLimit>,
    retrying: Arc<WaitingGroups>,
    counters: Arc<AppendCounters>,
    stops: Arc<AtomicU64>,
}

impl RaftGroups {
    /// The groups in `dirs`. This broker is their member `node_id`.
    pub fn new(
        node_id: NodeId,
        dirs: impl Into<LogDirSet>,
        clock: Arc<dyn Clock>,
        cluster: Option<Arc<Cluster>>,
    ) -> RaftGroups {
        RaftGroups {
            node_id: RaftNodeId(node_id.0),
            dirs: dirs.into(),
            clock,
            config: Arc::new(raft_config()),
            cluster,
            corrupt_logs: Arc::default(),
            renewals: Arc::default(),
            retrying: Arc::default(),
            counters: Arc::default(),
            stops: Arc::default(),
        }
    }

    /// The same, for opening this broker's witnesses.
    #[must_use]
    pub fn for_witnesses(&self) -> RaftGroups {
        RaftGroups {
            node_id: RaftNodeId(NodeId(self.node_id.0).witness().0),
            ..self.clone()
        }
    }

    /// The task that verifies all logs. Run only one.
    pub fn scrubber(&self) -> Scrubber {
        let (dirs, cluster) = (self.dirs.clone(), self.cluster.clone());
        Scrubber::new(dirs, cluster, Arc::clone(&self.corrupt_logs))
    }

    /// The task that compacts the logs of open partitions. Run only one.
    pub fn cleaner(&self, pace: CleanerConfig) -> Cleaner {
        Cleaner::new(self.cluster.clone(), Arc::clone(&self.clock), pace)
    }

    /// Opens a partition's log and checks it. A partition's only replica leads and is readable when this
    /// returns; one of several follows or leads as soon as they have elected a leader.
    ///
    /// Boxed, so that openraft is compiled in this crate and not again in each one that calls this.
    ///
    /// # Errors
    /// See [`OpenPartitionError`].
    pub fn open(
        &self,
        spec: PartitionSpec,
    ) -> BoxFuture<'_, Result<Partition, OpenPartitionError>> {
        Box::pin(self.open_replica(spec))
    }

    async fn open_replica(&self, spec: PartitionSpec) -> Result<Partition, OpenPartitionError> {
        let me = NodeId(self.node_id.0);
        if spec.replicas.len() > 1 && self.cluster.is_none() {
            return Err(OpenPartitionError::NoPeers(spec.replicas.len()));
        }
        let identity = PartitionIdentity {
            topic_id: spec.topic_id.0,
            partition: spec.partition,
            group_id: group_of(me, spec.group_id),
        };
        let name = identity.directory_name(&spec.topic);
        let is_copy = spec.start == ReplicaStart::Added;
        let dir = self.locate(&name, identity, is_copy).await?;
        let (log, recovered) = self.open_log(&dir, &name, identity, &spec).await?;
        log_recovery(&name, &recovered);
        let fresh = log.state().last.is_none() && log.read_vote().is_none();
        if fresh && spec.start == ReplicaStart::Existing {
            return Err(OpenPartitionError::Missing);
        }
        // A lost vote counts as well.
        let fresh = fresh && !log.vote_may_be_stale();
        if let ReplicaStart::Created(founders) = &spec.start
            && log.state().last.is_none()
            && (founders[0].node == me || !PlantedBug::FounderVotesEmpty.is_active())
        {
            bootstrap_log(&log, founders);
        }
        if let Some(last) = log.state().last.filter(|it| it.term > LeaderEpoch(0))
            && log.read_vote().is_none()
            && !log.vote_may_be_stale()
        {
            adopt_foundation(&log, last).await?;
        }
        let partition = self.start(log).await?;
        let (voters, held) = match (&spec.start, spec.replicas.is_empty()) {
            (_, false) => (spec.replicas, AssignmentValidity::Always),
            (ReplicaStart::Created(founders), true) if fresh => {
                (founders.clone(), AssignmentValidity::Never)
            }
            (_, true) => (
                partition.state.membership.members().voters(),
                AssignmentValidity::Never,
            ),
        };
        let joins = spec.start == ReplicaStart::Added;
        if joins {
            let state = Arc::clone(&partition.state);
            blocking(move || state.catch_up.start()).await??;
        }
        let is_me = |keys: &[ReplicaKey]| keys.len() == 1 && keys[0].node == me;
        partition.state.membership.plan_sole_replica(is_me(&voters));
        let is_only = !joins && partition.state.membership.is_only_voter();
        if is_only && !me.is_witness() && !partition.state.catch_up.may_vote() {
            let state = Arc::clone(&partition.state);
            blocking(move || state.catch_up.accept_loss_in_wal()).await??;
        }
        let is_only = is_only && !me.is_witness() && partition.state.catch_up.may_vote();
        let is_forced = |cluster: &Arc<Cluster>| cluster.has_forced_leader(spec.group_id);
        let is_only = is_only && !self.cluster.as_ref().is_some_and(is_forced);
        if let Some(cluster) = self.cluster.as_ref().filter(|_| !me.is_witness()) {
            let notifier = cluster.notifier(spec.group_id);
            partition.state.observers.set_monitor(notifier);
        }
        if partition.log().vote_may_be_stale() {
            // Who votes alone needs nobody's answer, whoever is planned to join it.
            let planned = if is_only { &[][..] } else { &voters[..] };
            let peers = self.peer_client(&partition.state, None);
            recover_vote(&partition, planned, peers).await;
        }
        if !partition.state.catch_up.may_vote() && partition.state.catch_up.is_only_in_doubt() {
            let planned = voters.iter().map(|it| it.node).collect();
            let peers = self.peer_client(&partition.state, None);
            tokio::spawn(compare_logs(
                Arc::downgrade(&partition.state),
                planned,
                peers,
            ));
        }
        if is_only && let Err(error) = self.elect_only_member(&partition).await {
            // Closing may fail as well, for lack of space; the first error is the one to report.
            let _ = stop_group(partition, Log::close).await;
            return Err(error);
        }
        if let Some(cluster) = &self.cluster {
            let replica = HostedReplica {
                partition: partition.clone(),
                voters: voters.into(),
                learners: Arc::default(),
                validity: held,
            };
            cluster.add_group(identity.group_id, replica);
        }
        Ok(partition)
    }

    /// Lets `read` look at a log, which is opened for that if its replica is not running. Returns `None` if this broker
    /// does not have the log.
    ///
    /// # Errors
    /// The log is corrupt, is being opened, or cannot be read.
    pub async fn inspect<T: Send + 'static>(
        &self,
        topic: &str,
        identity: PartitionIdentity,
        read: impl FnOnce(&Log) -> io::Result<T> + Send + 'static,
    ) -> Result<Option<T>, OpenPartitionError> {
        let cluster = self.cluster.as_ref();
        let running = cluster.and_then(|it| it.replica(identity.group_id));
        let (dirs, name) = (self.dirs.clone(), identity.directory_name(topic));
        let inspecting = blocking(move || {
            if let Some(partition) = running {
                return Ok(Some(read(partition.log())?));
            }
            for dir in dirs.iter() {
                if dir.has_log(&name, identity)? {
                    let config = LogConfig::default();
                    let (log, recovered) =
                        Log::open(dir, &name, identity, config, OnCorruption::Reject)?;
                    log_recovery(&name, &recovered);
                    let found = read(&log);
                    log.close()?;
                    return Ok(Some(found?));
                }
            }
            Ok(None)
        });
        inspecting.await?
    }

    /// The directory for a log. The metadata's and those of witnesses are in the first, and are lost only with it.
    async fn locate(
        &self,
        name: &str,
        identity: PartitionIdentity,
        is_copy: bool,
    ) -> io::Result<LogDir> {
        if self.dirs.len() == 1 || identity.group_id == 0 || identity.is_witness() {
            return Ok(self.dirs.first().clone());
        }
        let (dirs, name) = (self.dirs.clone(), name.to_owned());
        blocking(move || dirs.locate(&name, identity, is_copy)).await?
    }

    /// Opens a log, after repairing what is corrupt in it.
    async fn open_log(
        &self,
        directory: &LogDir,
        name: &str,
        identity: PartitionIdentity,
        spec: &PartitionSpec,
    ) -> Result<(Log, RecoveryReport), OpenPartitionError> {
        let (mut repaired_at, mut on_damage) = (None, OnCorruption::Reject);
        loop {
            let (dir, config) = (directory.clone(), spec.config.clone());
            let folder = name.to_owned();
            let opened =
                blocking(move || Log::open(&dir, &folder, identity, config, on_damage)).await?;
            let damage = match opened {
                Err(ottla_storage::LogOpenError::Corrupt(damage)) => damage,
                opened => return Ok(opened?),
            };
            let frames = match &self.cluster {
                Some(cluster) if repaired_at != Some(damage.index) => {
                    cluster
                        .committed_frames(identity.group_id, damage.index, &spec.replicas)
                        .await
                }
                _ => Err(NoFrames::Unavailable),
            };
            if frames.as_ref().is_err_and(|it| *it == NoFrames::Purged) {
                tracing::warn!(
                    partition = name, %damage,
                    "Cannot repair the corrupt log because the other replicas have already deleted the \
                     affected records; this replica will copy the log again, and will not vote in leader \
                     elections until it has caught up"
                );
                on_damage = OnCorruption::Truncate;
                continue;
            }
            let (dir, place, frames) = (
                directory.clone(),
                damage.clone(),
                frames.unwrap_or_default(),
            );
            let has_frames = !frames.is_empty();
            let count =
                blocking(move || Log::repair_frames(&dir, identity, &place, frames)).await??;
            if count == 0 && has_frames {
                tracing::warn!(
                    partition = name, %damage,
                    "Cannot repair the corrupt log because another replica's records do not fit into it (they have been \
                     compacted, or more of this log is corrupt); this replica will copy the log again, and will not vote in leader elections until it has caught up"
                );
                on_damage = OnCorruption::Truncate;
                continue;
            }
            if count == 0 {
                return Err(match (&self.cluster, spec.replicas.len()) {
                    (None, _) | (_, 1) => ottla_storage::LogOpenError::Corrupt(damage).into(),
                    _ => OpenPartitionError::Corrupt(damage),
                });
            }
            tracing::warn!(
                partition = name, %damage, count,
                "Repaired corrupt log entries with data from another replica"
            );
            repaired_at = Some(damage.index);
        }
    }

    async fn start(&self, log: Log) -> Result<Partition, OpenPartitionError> {
        apply_through_gaps(&log).await?;
        let directory = self.dirs.first().meta().directory_id;
        let (clock, damaged) = (self.clock.clone(), Arc::clone(&self.corrupt_logs));
        let renewals = Arc::clone(&self.renewals);
        let delays = self.cluster.as_ref().map(|it| Arc::clone(it.delays()));
        let (me, delays) = (self.node_id, delays.unwrap_or_default());
        let state = ReplicaState::new(me, directory, log, clock, damaged, renewals, delays)?;
        let machine = PartitionStateMachine::new(state.clone())?;
        let store = LogStore(
            state.clone(),
            Some(Arc::new(CountsStop(Arc::clone(&self.stops)))),
        );
        let throttle = self.cluster.as_ref().map(|cluster| ReplicationThrottle {
            group: state.log.identity().group_id,
            me: NodeId(self.node_id.0),
            throttled: Arc::clone(&state.throttle),
            quotas: Arc::clone(cluster.throttles()),
        });
        let network = self.peer_client(&state, throttle);
        let starting = Raft::new(self.node_id, self.config.clone(), network, store, machine);
        #[cfg(ottla_sim)]
        let starting = crate::type_config::Runtime::scope(0, starting);
        let raft = starting
            .await
            .map_err(|error| OpenPartitionError::Raft(error.to_string()))?;
        let raft = Arc::new(raft);
        state.direct.set_context(DirectContext {
            raft: Arc::downgrade(&raft),
            cluster: self.cluster.as_ref().map_or_else(Weak::new, Arc::downgrade),
            counters: Arc::clone(&self.counters),
        });
        Ok(Partition { state, raft })
    }

    /// The client for the other members of a replica's group.
    fn peer_client(
        &self,
        state: &Arc<ReplicaState>,
        throttle: Option<ReplicationThrottle>,
    ) -> RaftPeerClient {
        let cluster = self.cluster.as_ref();
        let endpoint = cluster.map(|cluster| Arc::clone(cluster.endpoint()));
        // Weak, because the cluster has the groups.
        let cluster = cluster.map_or_else(Weak::new, Arc::downgrade);
        let counted = Weak::clone(&cluster);
        let replica_count = move || counted.upgrade().map_or(0, |it| it.replica_count());
        let is_dead = move |node| cluster.upgrade().is_some_and(|it| it.is_dead(node));
        let retries = RetryDelays {
            is_dead: Arc::new(is_dead),
            replica_count: Arc::new(replica_count),
            waiting: Arc::clone(&self.retrying),
        };
        RaftPeerClient::new(state, endpoint, throttle, retries)
    }

    /// Elects the only member of a group; waits until it leads and its first entry is committed.
    async fn elect_only_member(&self, partition: &Partition) -> Result<(), OpenPartitionError> {
        let stopped = |error: &dyn std::fmt::Display| OpenPartitionError::Raft(error.to_string());
        let mut leadership = partition.state.leadership.watch();
        let asked = partition.raft.trigger().elect(false).await;
        asked.map_err(|error| stopped(&error))?;
        let settled =
            leadership.wait_for(|now| now.leader == Some(self.node_id) && now.is_established);
        match tokio::time::timeout(SOLE_ELECTION_TIMEOUT, settled).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(stopped(&error)),
            Err(_) => Err(OpenPartitionError::Raft(
                "the leader election timed out".to_owned(),
            )),
        }
    }

    /// Stops the group and closes its log cleanly.
    ///
    /// # Errors
    /// The disk fails.
    pub async fn close(&self, partition: Partition) -> io::Result<()> {
        if let Some(cluster) = &self.cluster {
            cluster.remove_group(partition.log().identity().group_id);
        }
        stop_group(partition, Log::close).await
    }

    /// Stops the group and deletes its log; the files are removed after `file.delete.delay.ms`.
    ///
    /// # Errors
    /// The disk fails.
    pub async fn delete(&self, partition: Partition) -> io::Result<()> {
        if let Some(cluster) = &self.cluster {
            cluster.remove_group(partition.log().identity().group_id);
        }
        stop_group(partition, Log::delete).await
    }

    /// Sets the voters of a partition that is open here, preferred leader first, and its learners. The
    /// partition's leader changes the group's membership accordingly, step by step, as far as `held`
    /// allows.
    pub fn set_members(
        &self,
        partition: &Partition,
        voters: Vec<ReplicaKey>,
        learners: Vec<ReplicaKey>,
        held: AssignmentValidity,
    ) {
        let is_me = voters.len() == 1 && voters[0].node == NodeId(self.node_id.0);
        let is_sole = is_me && learners.is_empty();
        partition.state.membership.plan_sole_replica(is_sole);
        if let Some(cluster) = &self.cluster {
            let group = partition.log().identity().group_id;
            cluster.set_members(group, voters, learners, held);
        }
    }

    /// How many partitions wait for their turn to renew a leader lease.
    pub fn waiting_lease_renewals(&self) -> usize {
        self.renewals.waiting()
    }

    /// How many groups have stopped, whether they have failed or were closed.
    pub fn stop_count(&self) -> u64 {
        self.stops.load(Ordering::Acquire)
    }

    /// The time of the clock by which logs fall asleep.
    pub fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    pub fn append_counters(&self) -> &Arc<AppendCounters> {
        &self.counters
    }

    pub fn dirs(&self) -> &LogDirSet {
        &self.dirs
    }
}

/// Writes the first entry of a new group, which names its voters. Every founder does so before it takes part, so that any
/// majority of them can elect a leader.
fn bootstrap_log(log: &Log, founders: &[ReplicaKey]) {
    let members = encode_members(founders);
    let first = LogId {
        term: LeaderEpoch(0),
        index: LogIndex::ZERO,
    };
    log.append_raft_only(first, &RaftOnly::Membership(members));
    // Written before anything that follows.
    log.submit(Box::new(drop));
}

/// These voters, as a frame of the log names them.
pub fn encode_members(voters: &[ReplicaKey]) -> Bytes {
    encode_membership(&Membership::from(to_raft_nodes(voters)))
}

/// A clone or a restored log is opened for the first time. Every leader will have its entries, and openraft needs a vote
/// that is not behind them.
async fn adopt_foundation(log: &Log, last: LogId) -> io::Result<()> {
    log.save_committed(last);
    let vote = Vote::new(Term(last.term).next(), RaftNodeId(NodeId::NONE.0));
    let (done, saved) = oneshot::channel();
    log.save_vote(
        encode_vote(&vote),
        Box::new(move |result| drop(done.send(result))),
    );
    saved.await.map_err(io::Error::other)?
}

async fn stop_group(partition: Partition, last: fn(&Log) -> io::Result<()>) -> io::Result<()> {
    partition.stop_direct_appends();
    partition.state.log_failures.stop_retrying();
    partition
        .raft
        .shutdown()
        .await
        .map_err(|error| io::Error::other(error.to_string()))?;
    partition.state.commits.truncated(LogIndex::ZERO);
    partition.state.observers.wake_waiters();
    let close = move || {
        let log = partition.log();
        let conflict = partition.state.conflicting_entry.get();
        if let Some(error) = conflict.and_then(|it| resolve_conflict(log, it).err()) {
            tracing::warn!(
                partition = %log.name(), %error,
                "Could not save and truncate committed records that conflict with the leader's log; the broker \
                 will reopen this replica and retry. Check the free disk space"
            );
        }
        last(log)
    };
    blocking(close).await?
}

/// Logs what a crash has left, if anything.
fn log_recovery(name: &str, recovered: &RecoveryReport) {
    if recovered.torn_bytes > 0 {
        tracing::warn!(
            partition = name,
            torn_bytes = recovered.torn_bytes,
            "Truncated an incomplete or damaged write at the end of the log after a crash; any committed \
             records in it will be copied from the other replicas"
        );
    }
    if !recovered.clean_shutdown && !recovered.created {
        tracing::info!(
            partition = name,
            scanned_bytes = recovered.scanned_bytes,
            "Recovered a log that was not closed cleanly"
        );
    }
}
