//! The cluster as clients see it: brokers with their address on the caller's listener, partitions with their leaders.

use ottla_broker_state::context::RequestContext;
use ottla_broker_state::leader;
use ottla_metadata::image::{BrokerRegistration, MetadataImage, PartitionRegistration, TopicImage};
use ottla_protocol::messages::{BrokerId, StrBytes};
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId};
use ottla_replication::cluster::ReplicaCondition;

/// A broker with the address that clients connect to.
pub(super) struct BrokerEndpointView {
    pub(super) id: BrokerId,
    pub(super) host: StrBytes,
    pub(super) port: i32,
    pub(super) rack: Option<StrBytes>,
    pub(super) is_fenced: bool,
}

/// A partition as the metadata APIs return it.
pub(super) struct PartitionView {
    pub(super) error: ErrorCode,
    pub(super) leader: BrokerId,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) replicas: Vec<BrokerId>,
    pub(super) in_sync: Vec<BrokerId>,
    pub(super) offline: Vec<BrokerId>,
}

/// Brokers that have the caller's listener, by id; `fenced` includes those that are out of service.
pub(super) fn brokers(
    call: RequestContext<'_>,
    image: &MetadataImage,
    fenced: bool,
) -> Vec<BrokerEndpointView> {
    let brokers = image
        .brokers()
        .filter(|it| fenced || is_in_service(call, it));
    brokers
        .filter_map(|broker| broker_view(call, broker))
        .collect()
}

/// Whether clients are to use a broker. One that is out of touch does not learn that it is fenced.
fn is_in_service(call: RequestContext<'_>, broker: &BrokerRegistration) -> bool {
    !(broker.fenced || broker.id == call.broker.node_id && call.broker.peers.is_out_of_touch())
}

fn broker_view(
    call: RequestContext<'_>,
    broker: &BrokerRegistration,
) -> Option<BrokerEndpointView> {
    let endpoint = broker.endpoint(&call.peer.listener)?;
    Some(BrokerEndpointView {
        id: wire_id(broker.id),
        host: StrBytes::from_string(endpoint.host.clone()),
        port: i32::from(endpoint.port),
        rack: broker.rack.clone().map(StrBytes::from_string),
        is_fenced: !is_in_service(call, broker),
    })
}

/// The controller that clients see. Any broker handles requests for it, so it is this one if possible. If this one is cut off
/// from most of the others, each connection is sent to another of those.
pub(super) fn controller(call: RequestContext<'_>, brokers: &[BrokerEndpointView]) -> BrokerId {
    let own = wire_id(call.broker.node_id);
    if !call.broker.peers.has_controller() {
        let is_unheard = |it: &&BrokerEndpointView| !call.broker.is_alive(NodeId(it.id.0));
        let unheard = Vec::from_iter(brokers.iter().filter(is_unheard));
        if unheard.len() * 2 > brokers.len() {
            return unheard[(call.peer.connection_id % unheard.len() as u64) as usize].id;
        }
    }
    let is_shown = brokers.iter().any(|it| it.id == own && !it.is_fenced);
    if is_shown {
        own
    } else {
        brokers
            .first()
            .map_or(wire_id(NodeId::NONE), |broker| broker.id)
    }
}

/// A topic's partition. While its leader is not known, or cannot be reached through the caller's listener, it has no
/// leader and an error that says why, but the last known epoch and in-sync replicas.
pub(super) fn partition(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &TopicImage,
    number: i32,
    partition: &PartitionRegistration,
) -> PartitionView {
    let listener = &call.peer.listener;
    let known_leader = leader::find_serving_leader(call.broker, topic, number);
    let leader_broker = known_leader
        .as_ref()
        .and_then(|leader| image.broker(leader.node))
        .filter(|broker| is_in_service(call, broker));
    let reachable = leader_broker.filter(|broker| broker.endpoint(listener).is_some());
    let error = match (leader_broker, reachable) {
        (_, Some(_)) => ErrorCode::None,
        (Some(_), None) => ErrorCode::ListenerNotFound,
        (None, None) => ErrorCode::LeaderNotAvailable,
    };
    let (leader_epoch, last_in_sync) = match known_leader {
        Some(leader) => (leader.epoch, leader.in_sync),
        None => leader::last_known(call.broker, topic, number),
    };
    let active_broker = |id: NodeId| {
        let broker = image.broker(id).filter(|broker| broker.is_active());
        let condition = call.broker.peers.replica_condition(id, partition.group_id);
        broker.filter(|_| call.broker.is_alive(id) && condition != Some(ReplicaCondition::Offline))
    };
    let replicas = &partition.replicas;
    let in_sync = |is_counted: &dyn Fn(NodeId) -> bool| {
        let counted = replicas.iter().copied().filter(|id| is_counted(*id));
        counted
            .filter(|id| last_in_sync.contains(id))
            .map(wire_id)
            .collect()
    };
    let mut isr: Vec<BrokerId> = in_sync(&|id| active_broker(id).is_some());
    if isr.is_empty() {
        // No in-sync replica is up: return the last known ones, since one of them has to come back.
        isr = in_sync(&|_| true);
    }
    let is_offline =
        |id: &NodeId| active_broker(*id).is_none_or(|broker| broker.endpoint(listener).is_none());
    let offline = replicas.iter().copied().filter(is_offline);
    PartitionView {
        error,
        leader: wire_id(reachable.map_or(NodeId::NONE, |broker| broker.id)),
        leader_epoch,
        replicas: replicas.iter().copied().map(wire_id).collect(),
        in_sync: isr,
        offline: offline.map(wire_id).collect(),
    }
}

pub(super) fn wire_id(id: NodeId) -> BrokerId {
    BrokerId(id.0)
}
