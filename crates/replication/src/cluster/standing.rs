//! How this broker and its peers stand: collects what the [rules](super::rules) and the rest of the broker ask about them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::network_report::{BrokenConnection, NetworkReport};
use ottla_protocol::types::NodeId;

use super::handle::Cluster;
use super::replica_conditions::ReplicaCondition;
use super::rules::Fitness;
use super::status::BrokerStatus;
use crate::transport::{PeerError, RemoteBroker};

const METADATA_GROUP: u64 = 0;

/// The fitness of all brokers at one moment, without their disks.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Brokers(BTreeMap<NodeId, Fitness>);

impl Brokers {
    /// The fitness of the broker that has a member.
    pub(super) fn of(&self, member: NodeId) -> Fitness {
        let known = self.0.get(&member.host());
        known.copied().unwrap_or(Fitness::Dead)
    }

    pub(super) fn is_alive(&self, member: NodeId) -> bool {
        self.of(member).is_heard()
    }

    /// Whether a broker that was alive before is not any more.
    pub(super) fn has_lost_one_since(&self, before: &Brokers) -> bool {
        let mut nodes = before.0.keys();
        nodes.any(|it| before.is_alive(*it) && !self.is_alive(*it))
    }
}

impl Cluster {
    pub(super) fn brokers(&self, now: Duration) -> Brokers {
        let me = self.me();
        let mut all = self.endpoint.peer_ids();
        all.push(me);
        let liveness = self.liveness.read();
        let statuses = self.statuses.lock();
        let fitness = |node| {
            if node == me {
                statuses.fitness(me, me)
            } else {
                statuses.fitness(me, node).max(liveness.fitness(node, now))
            }
        };
        Brokers(all.into_iter().map(|it| (it, fitness(it))).collect())
    }

    /// The fitness of a member of a group, with that of its disk.
    pub(super) fn fitness(&self, brokers: &Brokers, member: NodeId, group: u64) -> Fitness {
        let of_disk = match self.replica_condition(member, group) {
            None => Fitness::Fit,
            Some(ReplicaCondition::Stalled) => Fitness::Stalled,
            // The list of the replicas that are not open is updated late.
            Some(ReplicaCondition::Offline) if member == self.me() => {
                if self.has_unusable_disk(group) {
                    Fitness::Failed
                } else {
                    Fitness::Hindered
                }
            }
            Some(ReplicaCondition::Offline) => Fitness::Failed,
            Some(_) => Fitness::Hindered,
        };
        match brokers.of(member) {
            // Only a controller can put brokers back into service.
            Fitness::OutOfService if group == METADATA_GROUP => of_disk,
            of_broker => of_broker.max(of_disk),
        }
    }

    /// Updates this broker's status, and has it sent if it has changed.
    pub(super) fn update_status(&self, now: Duration) {
        let metadata = self.registry.partition(METADATA_GROUP);
        let mut reaches = self.endpoint.peer_ids();
        reaches.retain(|it| self.endpoint.reaches_directly(*it));
        let next = BrokerStatus {
            has_controller: self.has_controller(),
            metadata_offset: metadata.map_or(0, |it| it.state.commits.high_watermark().0),
            is_stopping: self.is_stopping.load(Ordering::Relaxed),
            reaches,
            ..BrokerStatus::default()
        };
        let liveness = self.liveness.read();
        let mut statuses = self.statuses.lock();
        let is_heard = |node| {
            liveness.is_heard_at_all(node, now) && !PlantedBug::FencedLeaderStays.is_active()
        };
        if !statuses.update(next, is_heard, self.timing.session_timeout, now) {
            return;
        }
        self.announcement_changes.send_modify(|moves| *moves += 1);
        let is_out = statuses.own().is_out_of_touch;
        match (self.is_out_of_touch.swap(is_out, Ordering::Relaxed), is_out) {
            (false, true) => tracing::warn!(
                "This broker has had no metadata from the controller within broker.session.timeout.ms, although \
                 other brokers have, so it sends its clients to them; check the network and this broker's disk"
            ),
            (true, false) => tracing::info!("This broker serves clients again"),
            _ => {}
        }
    }

    /// Handles a peer's status, and responds with this broker's.
    pub(super) fn handle_status(
        &self,
        from: &RemoteBroker,
        body: &[u8],
    ) -> Result<Bytes, PeerError> {
        self.set_status(
            from,
            BrokerStatus::decode(body).ok_or(PeerError::Malformed)?,
        );
        Ok(self.statuses.lock().own().encode())
    }

    pub(super) fn set_status(&self, from: &RemoteBroker, status: BrokerStatus) {
        let reaches = status.reaches.clone();
        let mut statuses = self.statuses.lock();
        if statuses.set_peer(from.node, from.incarnation, status) {
            self.endpoint.set_relay_targets(from.node, reaches);
        }
    }

    /// Forgets the status of an earlier process of this peer.
    pub(super) fn forget_outdated_status(&self, from: &RemoteBroker) {
        let is_outdated = self
            .statuses
            .lock()
            .is_outdated(from.node, from.incarnation);
        if is_outdated {
            self.set_status(from, BrokerStatus::default());
        }
    }

    /// Sets the brokers that are fenced according to this broker's metadata.
    pub fn set_fenced(&self, fenced: BTreeSet<NodeId>) {
        self.statuses.lock().set_fenced(fenced);
    }

    /// From now on, this broker hands over what it leads, and takes over nothing.
    pub fn begin_shutdown(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.active_groups.request_pass();
    }

    /// How many groups this broker leads although another one could.
    pub fn leaderships_to_hand_over(&self) -> usize {
        let brokers = self.brokers(self.clock.boottime());
        let has_successor = |group: &u64| {
            let is_able = |it: &NodeId| {
                *it != self.me() && self.fitness(&brokers, *it, *group).is_in_service()
            };
            let leader = self.leaders.get(*group).filter(|it| it.node == self.me());
            leader.is_some_and(|it| it.in_sync.iter().any(is_able))
        };
        self.registry
            .groups()
            .iter()
            .filter(|it| has_successor(it))
            .count()
    }

    /// Two brokers that can connect only through this one.
    pub fn depending_on_relay(&self) -> Option<(NodeId, NodeId)> {
        let mut alive = self.endpoint.peer_ids();
        alive.retain(|it| self.is_alive(*it));
        self.statuses.lock().depending_on_relay(&alive)
    }

    /// Whether a broker, which may be this one, has said that it is shutting down.
    pub fn is_stopping(&self, node: NodeId) -> bool {
        if node == self.me() {
            self.is_stopping.load(Ordering::Relaxed)
        } else {
            self.statuses.lock().fitness(self.me(), node) == Fitness::Stopping
        }
    }

    /// Whether a peer is in service, and has not come and gone lately.
    pub fn is_steady(&self, node: NodeId) -> bool {
        let now = self.clock.boottime();
        let of_heartbeats = self.liveness.read().fitness(node, now);
        of_heartbeats.max(self.statuses.lock().fitness(self.me(), node)) == Fitness::Fit
    }

    /// Whether this broker names a controller.
    pub fn has_controller(&self) -> bool {
        self.leader(METADATA_GROUP).is_some()
    }

    /// Whether this broker has no controller, and most of the brokers may be running without it.
    pub fn is_cut_off(&self) -> bool {
        let peers = self.endpoint.peer_ids();
        let is_unheard = |it: &&NodeId| !self.is_alive(**it) && !self.endpoint.is_refused_by(**it);
        !self.has_controller() && peers.iter().filter(is_unheard).count() * 2 > peers.len() + 1
    }

    /// Whether this broker's metadata is too old to serve clients with, although other brokers have a controller.
    pub fn is_out_of_touch(&self) -> bool {
        self.is_out_of_touch.load(Ordering::Relaxed)
    }

    /// Which connections from and to this broker do not work.
    pub fn network_report(&self) -> NetworkReport {
        let (me, now) = (self.me(), self.clock.boottime());
        let mut report = NetworkReport {
            has_controller: self.has_controller(),
            ..NetworkReport::default()
        };
        for peer in self.endpoint.peer_ids() {
            let (responds, sends) = self.liveness.read().directions(peer, now);
            report.heard.extend((responds || sends).then_some(peer));
            let relay = self
                .endpoint
                .connections_of(peer)
                .find_map(|it| it.remote()?.relay);
            let broken = |from, to, relay| BrokenConnection { from, to, relay };
            if !self.endpoint.reaches_directly(peer) {
                report.broken.push(broken(me, peer, relay));
            }
            if responds && !sends {
                report.broken.push(broken(peer, me, None));
            }
        }
        report
    }
}
