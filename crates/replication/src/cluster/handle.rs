//! This broker in the cluster: what its tasks share, and what others may ask of it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::clock::Clock;
use ottla_platform::seed::{HashMap, HashSet};
use ottla_platform::work::ReadMostly;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::extensions::recovery::{BackupContinuation, ForcedLeader};
use ottla_protocol::types::NodeId;
use ottla_storage::{DiskProbe, PartitionIdentity};
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use uuid::Uuid;

use super::announcements::LeadershipAnnouncements;
use super::liveness::Liveness;
use super::registry::{AssignmentValidity, HostedReplica, ReplicaRegistry};
use super::replica_conditions::ReplicaConditions;
use super::status::Statuses;
use crate::active_groups::{ActiveGroups, GroupNotifier};
use crate::direct::Outboxes;
use crate::group_leaders::GroupLeaders;
use crate::members::ReplicaKey;
use crate::partition::Partition;
use crate::peer_delays::{PeerDelays, TimeoutBounds};
use crate::throttle::{ReplicationQuotas, ThrottleRates};
use crate::transport::{
    Admission, BrokerIdentity, Channel, DiscoveryResponse, Endpoint, EndpointOptions,
    OperatorHandler, PeerConnectionError, PeerRequestHandler, PeerRequestKind, PeerSecurity,
};
use crate::witness::replica_group;

/// Intervals and timeouts of failure detection.
#[derive(Debug, Clone, Copy)]
pub struct ClusterTiming {
    /// Interval between two heartbeats to a peer.
    pub heartbeat_interval: Duration,
    /// How long a peer that does not respond counts as alive. Within these bounds, that follows its delay.
    pub peer_timeout: TimeoutBounds,
    /// Interval between two passes over the groups; doubled while all of them are idle.
    pub pass_interval: Duration,
    /// How long a replica that has not caught up counts as in sync. No setting changes it.
    pub replica_lag_max: Duration,
    /// How long a broker serves clients without the metadata that others have (`broker.session.timeout.ms`).
    pub session_timeout: Duration,
}

impl Default for ClusterTiming {
    fn default() -> ClusterTiming {
        ClusterTiming {
            heartbeat_interval: Duration::from_millis(100),
            peer_timeout: TimeoutBounds::default(),
            pass_interval: Duration::from_millis(50),
            replica_lag_max: Duration::from_secs(30),
            session_timeout: Duration::from_secs(9),
        }
    }
}

pub struct ClusterOptions {
    pub me: BrokerIdentity,
    /// Whether connections between brokers are encrypted.
    pub security: Arc<PeerSecurity>,
    pub timing: ClusterTiming,
    pub clock: Arc<dyn Clock>,
    /// Largest message between brokers; must be larger than any batch.
    pub frame_bytes_max: usize,
    /// The number of data connections to each peer.
    pub lanes: usize,
    /// Runs heartbeats and elections; should be a runtime of its own.
    pub control_runtime: Handle,
    /// Handles requests about the cluster's metadata and transactions.
    pub metadata_handler: Option<Arc<dyn PeerRequestHandler>>,
}

/// This broker in the cluster. Dropping it does not stop it: [`Cluster::stop`] does.
pub struct Cluster {
    pub(super) endpoint: Arc<Endpoint>,
    pub(super) timing: ClusterTiming,
    pub(super) delays: Arc<PeerDelays>,
    pub(super) clock: Arc<dyn Clock>,
    started: Instant,
    pub(super) control_runtime: Handle,
    /// Runs the groups.
    pub(super) main_runtime: Handle,
    pub(super) metadata_handler: Option<Arc<dyn PeerRequestHandler>>,
    pub(super) registry: ReplicaRegistry,
    pub(super) leaders: Arc<GroupLeaders>,
    pub(super) throttles: Arc<ReplicationQuotas>,
    pub(super) liveness: ReadMostly<Liveness>,
    /// Lock order: after `liveness`.
    pub(super) statuses: Mutex<Statuses>,
    /// A copy from the own status, which is read for each request.
    pub(super) is_out_of_touch: AtomicBool,
    pub(super) is_stopping: AtomicBool,
    pub(super) announcements: Mutex<LeadershipAnnouncements>,
    /// Changes when there are new announcements for the peers.
    pub(super) announcement_changes: watch::Sender<u64>,
    /// The last announcement received from each peer: its incarnation and version.
    pub(super) received_versions: Mutex<HashMap<NodeId, (Uuid, u64)>>,
    /// Which groups have to be checked.
    pub(super) active_groups: Arc<ActiveGroups>,
    /// Groups whose membership is being changed.
    pub(super) changing_members: Mutex<HashSet<u64>>,
    /// The groups whose leader was forced. Lock order: before the registry and the locks of a replica.
    pub(super) forced_leaders: Mutex<BTreeMap<u64, ForcedLeader>>,
    /// The groups that continue from their backups. Lock order: before `forced_leaders`.
    continuations: Mutex<BTreeMap<u64, BackupContinuation>>,
    /// The directories that have had a replica. The list only grows.
    pub(super) disks: Mutex<Vec<DiskProbe>>,
    /// See [`PeerRequestHandler::active_bytes_max`].
    pub(super) connection_bytes_max: AtomicUsize,
    /// Lock order: nothing else is locked while it is held.
    pub(super) conditions: RwLock<ReplicaConditions>,
    pub(super) tasks: Mutex<ClusterTasks>,
    outboxes: Outboxes,
    /// The number of passes in which the group monitor has checked members and leaders.
    #[cfg(test)]
    pub(super) completed_checks: Mutex<u64>,
}

#[derive(Default)]
pub(super) struct ClusterTasks {
    pub(super) monitor: Option<JoinHandle<()>>,
    pub(super) heartbeats: HashMap<NodeId, JoinHandle<()>>,
}

impl Cluster {
    /// Without peers, and without tasks.
    pub(super) fn new(options: ClusterOptions) -> Cluster {
        let delays = Arc::new(PeerDelays::new(options.timing.peer_timeout));
        let endpoint = Endpoint::new(EndpointOptions {
            me: options.me,
            security: options.security,
            delays: Arc::clone(&delays),
            frame_bytes_max: options.frame_bytes_max,
            lanes: options.lanes,
            control_runtime: options.control_runtime.clone(),
        });
        let now = options.clock.boottime();
        let attention = Arc::<ActiveGroups>::default();
        let leaders = Arc::new(GroupLeaders::new(Arc::clone(&attention)));
        let throttles = ReplicationQuotas::new(Arc::clone(&options.clock), Arc::clone(&leaders));
        Cluster {
            endpoint,
            liveness: ReadMostly::new(Liveness::new(Arc::clone(&delays), now)),
            delays,
            timing: options.timing,
            clock: options.clock,
            started: Instant::now(),
            control_runtime: options.control_runtime,
            metadata_handler: options.metadata_handler,
            registry: ReplicaRegistry::default(),
            leaders,
            throttles: Arc::new(throttles),
            statuses: Mutex::default(),
            is_out_of_touch: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            announcements: Mutex::default(),
            announcement_changes: watch::Sender::default(),
            received_versions: Mutex::default(),
            active_groups: attention,
            changing_members: Mutex::default(),
            forced_leaders: Mutex::default(),
            continuations: Mutex::default(),
            main_runtime: Handle::current(),
            disks: Mutex::default(),
            connection_bytes_max: AtomicUsize::new(usize::MAX),
            conditions: RwLock::default(),
            tasks: Mutex::default(),
            outboxes: Outboxes::default(),
            #[cfg(test)]
            completed_checks: Mutex::default(),
        }
    }

    /// Decides which processes are accepted as peers.
    pub fn admission(&self) -> &Admission {
        self.endpoint.admission()
    }

    /// Sets who handles the requests of commands; without a handler they get no response.
    pub fn set_operator_handler(&self, handler: Option<Box<dyn OperatorHandler>>) {
        self.endpoint.set_operator_handler(handler);
    }

    /// The identity of this process.
    pub fn identity(&self) -> &BrokerIdentity {
        self.endpoint.me()
    }

    /// Sets what brokers that look for a cluster are answered.
    pub fn set_discovery_response(&self, presence: DiscoveryResponse) {
        self.endpoint.set_discovery_response(presence);
    }

    /// This broker's node id.
    pub fn me(&self) -> NodeId {
        self.endpoint.me().node
    }

    /// The node ids of the peers that are connected.
    pub fn connected_peers(&self) -> Vec<NodeId> {
        let peers = self.endpoint.peers().into_keys();
        let stands = |node: &NodeId| {
            let link = self.endpoint.connection(*node, Channel::Control);
            link.is_some_and(|link| link.remote().is_some())
        };
        peers.filter(stands).collect()
    }

    /// The measured delays, and the time limits for requests to peers.
    pub fn delays(&self) -> &Arc<PeerDelays> {
        &self.delays
    }

    /// Whether a peer has been heard in both directions recently.
    pub fn is_alive(&self, node: NodeId) -> bool {
        self.liveness.read().is_alive(node, self.clock.boottime())
    }

    /// Whether a peer has not been heard, although this broker was running.
    pub(crate) fn is_dead(&self, node: NodeId) -> bool {
        node != self.me() && self.liveness.read().is_dead(node, self.clock.boottime())
    }

    /// The voters of a group, as its replica here knows them.
    pub fn voters_of(&self, group: u64) -> Arc<[NodeId]> {
        let replica = self.registry.get(group);
        replica.map(|it| it.partition.voters()).unwrap_or_default()
    }

    /// A client waits for the leader of a group, so its election goes first if the group has a replica here.
    pub fn hurry_election(&self, group: u64) {
        if self.registry.get(group).is_some() {
            self.active_groups.mark_awaited(group);
        }
    }

    /// The number of open replicas and witnesses.
    pub fn replica_count(&self) -> usize {
        self.registry.len()
    }

    /// Sends a request about the cluster's metadata to a peer.
    ///
    /// # Errors
    /// See [`PeerConnectionError`].
    pub async fn request(
        &self,
        node: NodeId,
        kind: PeerRequestKind,
        group: u64,
        request: Bytes,
    ) -> Result<Bytes, PeerConnectionError> {
        // Dead letters must not delay heartbeats.
        let is_large = kind == PeerRequestKind::Share && request.len() > 64 << 10;
        let channel = if is_large {
            Channel::Bulk
        } else {
            Channel::Control
        };
        let link = self.endpoint.connection(node, channel);
        let link = link.ok_or(PeerConnectionError::Disconnected)?;
        link.request(kind, group, vec![request]).await
    }

    /// Asks the leader of a group to transfer leadership to `successor`. The outcome only shows in who
    /// leads afterwards.
    ///
    /// # Errors
    /// See [`PeerConnectionError`].
    pub async fn request_leadership_transfer(
        &self,
        leader: NodeId,
        group: u64,
        successor: NodeId,
    ) -> Result<(), PeerConnectionError> {
        if leader == self.me() {
            if let Some(replica) = self.registry.get(group) {
                replica.partition.transfer_leadership(successor).await;
            }
            return Ok(());
        }
        let link = self.endpoint.connection(leader, Channel::Control);
        let link = link.ok_or(PeerConnectionError::Disconnected)?;
        let body = vec![Bytes::copy_from_slice(&successor.0.to_be_bytes())];
        link.request(PeerRequestKind::StartTransfer, group, body)
            .await
            .map(drop)
    }

    /// Sets the replication quotas of this broker.
    pub fn set_throttle_rates(&self, rates: ThrottleRates) {
        self.throttles.set_rates(rates);
    }

    pub(crate) fn throttles(&self) -> &Arc<ReplicationQuotas> {
        &self.throttles
    }

    /// Creates the notifier for a group.
    pub(crate) fn notifier(&self, group: u64) -> GroupNotifier {
        GroupNotifier::new(group, Arc::clone(&self.active_groups))
    }

    pub(crate) fn endpoint(&self) -> &Arc<Endpoint> {
        &self.endpoint
    }

    pub(crate) fn outboxes(&self) -> &Outboxes {
        &self.outboxes
    }

    /// How many times a partition waits to send records or its high watermark to a follower.
    pub fn queued_for_followers(&self) -> usize {
        self.outboxes.queued()
    }

    pub(crate) fn main_runtime(&self) -> &Handle {
        &self.main_runtime
    }

    pub(crate) fn clock(&self) -> &dyn Clock {
        &*self.clock
    }

    /// Monitors a group from now on.
    pub(crate) fn add_group(&self, group: u64, replica: HostedReplica) {
        let may_found = replica.partition.leader_epoch() == LeaderEpoch(0);
        self.watch_disk(replica.partition.log().directory());
        let continuations = self.continuations.lock();
        replica
            .partition
            .set_continuation(continuations.get(&group).copied());
        let forced = self.forced_leaders.lock();
        let decision = forced.get(&replica_group(group)).copied();
        replica.partition.follow_forced_leader(decision);
        self.registry.insert(group, replica);
        drop((forced, continuations));
        self.active_groups.wake(group);
        if may_found {
            self.active_groups.request_pass();
        }
    }

    /// Sets the groups that continue from their backups. Call it before their leaders are forced, so that those accept no record.
    pub fn set_continuations(&self, next: BTreeMap<u64, BackupContinuation>) {
        let mut known = self.continuations.lock();
        for group in known.keys().chain(next.keys()) {
            if let Some(replica) = self.registry.get(*group) {
                replica.partition.set_continuation(next.get(group).copied());
            }
        }
        *known = next;
    }

    /// Sets the groups whose leader was forced. Their replicas follow the decision now, or when they are opened.
    pub fn set_forced_leaders(&self, next: BTreeMap<u64, ForcedLeader>) {
        let mut known = self.forced_leaders.lock();
        let ended = known.keys().filter(|group| !next.contains_key(group));
        let changed = next
            .iter()
            .filter(|(group, it)| known.get(group) != Some(it));
        for group in ended.chain(changed.map(|(group, _)| group)) {
            for member in [*group, group | PartitionIdentity::WITNESS_BIT] {
                if let Some(replica) = self.registry.get(member) {
                    replica
                        .partition
                        .follow_forced_leader(next.get(group).copied());
                }
            }
        }
        *known = next;
    }

    pub(crate) fn has_forced_leader(&self, group: u64) -> bool {
        self.forced_leaders.lock().contains_key(&group)
    }

    /// The open replica of a group.
    pub(crate) fn replica(&self, group: u64) -> Option<Partition> {
        self.registry.partition(group)
    }

    /// Sets the members that a group should have.
    pub(crate) fn set_members(
        &self,
        group: u64,
        voters: Vec<ReplicaKey>,
        learners: Vec<ReplicaKey>,
        held: AssignmentValidity,
    ) {
        self.registry.set_members(group, voters, learners, held);
        self.active_groups.wake(group);
    }

    /// Stops monitoring a group.
    pub(crate) fn remove_group(&self, group: u64) {
        self.registry.remove(group);
        self.active_groups.wake(group);
    }

    /// The next multiple of `period` since the start. Timers that share these moments wake the broker once
    /// instead of one by one.
    pub(super) fn next_tick(&self, period: Duration) -> Instant {
        let since_last = self.started.elapsed().as_nanos() % period.as_nanos();
        let since_last = u64::try_from(since_last).expect("it is less than a period");
        Instant::now() + period - Duration::from_nanos(since_last)
    }
}
