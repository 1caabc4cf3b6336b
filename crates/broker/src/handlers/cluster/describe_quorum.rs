//! DescribeQuorum (KIP-595, KIP-836): leader, voters and observers of the metadata quorum, and how far each has
//! replicated. Every broker answers it with the leader's data.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::metadata_runner::{
    METADATA_TOPIC, PEER_LISTENER, QuorumReplicaState, QuorumState,
};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use ottla_protocol::messages::{
    BrokerId, DescribeQuorumRequest, DescribeQuorumResponse, StrBytes, TopicName,
};
use ottla_protocol::{ErrorCode, Offset};

/// First version with log directories and the endpoints of voters.
const FIRST_WITH_NODES: i16 = 2;
/// Name of the inter-broker listener for clients: they accept only names in upper case.
const QUORUM_LISTENER: &str = "PEER";

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeQuorumRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Describe, AclResource::Cluster);
    if !allowed {
        return access.now(failure(ErrorCode::ClusterAuthorizationFailed));
    }
    if !is_metadata_partition(&request) {
        return access.now(unknown(request));
    }
    let broker = Arc::clone(call.broker);
    let quorum = call.broker.metadata.describe_quorum();
    let version = call.version();
    access.later(async move {
        match quorum.await {
            Ok(view) => response(&view, &broker.metadata_cache.current(), version),
            Err(code) => failure(code),
        }
    })
}

/// The metadata partition is the only one that is described.
fn is_metadata_partition(request: &DescribeQuorumRequest) -> bool {
    let [topic] = &*request.topics else {
        return false;
    };
    let [partition] = &*topic.partitions else {
        return false;
    };
    **topic.topic_name == *METADATA_TOPIC && partition.partition_index == 0
}

fn failure(code: ErrorCode) -> DescribeQuorumResponse {
    DescribeQuorumResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_static_str(code.message())))
}

fn unknown(request: DescribeQuorumRequest) -> DescribeQuorumResponse {
    let code = ErrorCode::UnknownTopicOrPartition;
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            PartitionData::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code.code())
                .with_error_message(Some(StrBytes::from_static_str(code.message())))
        });
        TopicData::default()
            .with_topic_name(topic.topic_name)
            .with_partitions(partitions.collect())
    });
    DescribeQuorumResponse::default().with_topics(topics.collect())
}

fn response(view: &QuorumState, image: &MetadataImage, version: i16) -> DescribeQuorumResponse {
    let with_nodes = version >= FIRST_WITH_NODES;
    let state = |replica: &QuorumReplicaState| state(replica, with_nodes);
    let on_new_disks = view.voters.iter().filter_map(|it| on_new_disk(it, image));
    let observers: Vec<_> = view.observers.iter().cloned().chain(on_new_disks).collect();
    let partition = PartitionData::default()
        .with_leader_id(BrokerId(view.leader.0))
        .with_leader_epoch(view.leader_epoch.0)
        .with_high_watermark(view.high_watermark.0)
        .with_current_voters(view.voters.iter().map(state).collect())
        .with_observers(observers.iter().map(state).collect());
    let topic = TopicData::default()
        .with_topic_name(TopicName::from(StrBytes::from_static_str(METADATA_TOPIC)))
        .with_partitions(vec![partition]);
    let voters = view.voters.iter().filter(|_| with_nodes);
    let nodes = voters.map(|voter| {
        let broker = image.broker(voter.node);
        // Voters connect to each other there, as Kafka's do to the controller listener.
        let endpoint = broker.and_then(|broker| broker.endpoint(PEER_LISTENER));
        let listener = endpoint.map(|endpoint| {
            Listener::default()
                .with_name(StrBytes::from_static_str(QUORUM_LISTENER))
                .with_host(StrBytes::from_string(endpoint.host.clone()))
                .with_port(endpoint.port)
        });
        Node::default()
            .with_node_id(BrokerId(voter.node.0))
            .with_listeners(listener.into_iter().collect())
    });
    DescribeQuorumResponse::default()
        .with_topics(vec![topic])
        .with_nodes(nodes.collect())
}

/// The replica of a voter that has come back on a new disk. Until the old directory has left the quorum, both are
/// listed, as by Kafka: the old one counts toward the majority, and the broker itself observes.
fn on_new_disk(voter: &QuorumReplicaState, image: &MetadataImage) -> Option<QuorumReplicaState> {
    let directory = *image.broker(voter.node)?.directories.first()?;
    let is_new = !voter.directory.is_nil() && voter.directory != directory;
    is_new.then(|| QuorumReplicaState {
        directory,
        log_end_offset: Offset::ZERO,
        last_caught_up_ms: -1,
        ..voter.clone()
    })
}

fn state(replica: &QuorumReplicaState, with_directory: bool) -> ReplicaState {
    let directory = with_directory.then_some(replica.directory);
    ReplicaState::default()
        .with_replica_id(BrokerId(replica.node.0))
        .with_replica_directory_id(directory.unwrap_or_default())
        .with_log_end_offset(replica.log_end_offset.0)
        .with_last_fetch_timestamp(replica.last_fetch_ms)
        .with_last_caught_up_timestamp(replica.last_caught_up_ms)
}

#[cfg(test)]
mod tests {
    use ottla_metadata::record::{MetadataRecord, RegisterBrokerRecord, VoterPolicy};
    use ottla_protocol::{BrokerEpoch, LeaderEpoch, NodeId};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_voter_that_is_back_on_a_new_disk_is_also_an_observer() {
        let (old, new) = (Uuid::from_u128(1), Uuid::from_u128(2));
        let mut image = MetadataImage::default();
        for (node, directory) in [(1, old), (2, new)] {
            image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                broker_id: NodeId(node),
                incarnation_id: Uuid::nil(),
                broker_epoch: BrokerEpoch(7),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: None,
                fenced: false,
                in_controlled_shutdown: false,
                log_dirs: vec![directory],
                voter_policy: VoterPolicy::AsNeeded,
                start_count: 1,
                record_level: 0,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                generation: None,
            }));
        }
        let voter = |node| QuorumReplicaState {
            node: NodeId(node),
            directory: old,
            log_end_offset: Offset(9),
            last_fetch_ms: 5,
            last_caught_up_ms: 5,
        };
        let view = QuorumState {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(3),
            high_watermark: Offset(9),
            voters: vec![voter(1), voter(2)],
            observers: Vec::new(),
        };
        let response = response(&view, &image, FIRST_WITH_NODES);
        let partition = &response.topics[0].partitions[0];
        let members = |all: &[ReplicaState]| -> Vec<(i32, Uuid)> {
            let key = |one: &ReplicaState| (one.replica_id.0, one.replica_directory_id);
            all.iter().map(key).collect()
        };
        assert_eq!(members(&partition.current_voters), [(1, old), (2, old)]);
        assert_eq!(members(&partition.observers), [(2, new)]);
        assert_eq!(partition.observers[0].log_end_offset, 0);
    }
}
