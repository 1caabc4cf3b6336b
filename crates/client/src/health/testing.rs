//! A survey of a sound cluster, for the unit tests of this crate and of those that use it.

use super::survey::{ClusterSurvey, TopicLimits};
use crate::Address;
use crate::TopicPartition;
use crate::admin::{
    ClusterDescription, DescribedBroker, LogDirDescription, QuorumDescription, QuorumMember,
};
use crate::cluster::BrokerNode;
use crate::cluster::{PartitionMetadata, TopicMetadata};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::placement::PlacementReport;
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const GIB: u64 = 1 << 30;

pub fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

/// Three sound brokers that vote, each with 50 of 100 GiB free. Topic `t` has partitions of 1 GiB with these
/// replicas.
pub fn three_brokers(replicas: &[&[i32]]) -> ClusterSurvey {
    let all = nodes(&[1, 2, 3]);
    let broker = |&id: &NodeId| DescribedBroker {
        broker: BrokerNode {
            id,
            address: Address::new("host", 9092),
            rack: None,
        },
        is_fenced: false,
    };
    let voter = |&node: &NodeId| QuorumMember {
        node,
        directory: Default::default(),
        log_end_offset: Offset(9),
        last_fetch_ms: 60_000,
        last_caught_up_ms: 60_000,
    };
    let partition = |ids: &&[i32]| PartitionMetadata {
        leader: Some(NodeId(ids[0])),
        leader_epoch: LeaderEpoch(1),
        replicas: nodes(ids),
        in_sync: nodes(ids),
        offline: Vec::new(),
    };
    let directory = |&node: &NodeId| {
        let hosted = (0..).zip(replicas).filter(|(_, ids)| ids.contains(&node.0));
        let directory = LogDirDescription {
            path: "/data".to_owned(),
            total_bytes: Some(100 * GIB),
            usable_bytes: Some(50 * GIB),
            replica_bytes: hosted
                .map(|(number, _)| (TopicPartition::new("t", number), GIB))
                .collect(),
            ..LogDirDescription::default()
        };
        (node, Ok(vec![directory]))
    };
    let limits = TopicLimits {
        min_in_sync: 1,
        needs_majority: true,
        ..TopicLimits::default()
    };
    ClusterSurvey {
        placement: PlacementReport::default(),
        stores: BTreeMap::new(),
        backlogs: Vec::new(),
        delays: BTreeMap::new(),
        networks: BTreeMap::new(),
        recoveries: BTreeMap::new(),
        cluster: ClusterDescription {
            cluster_id: "c".to_owned(),
            controller: Some(NodeId(1)),
            brokers: all.iter().map(broker).collect(),
        },
        topics: vec![Arc::new(TopicMetadata {
            name: "t".into(),
            id: TopicId(Default::default()),
            is_internal: false,
            partitions: replicas.iter().map(partition).collect(),
        })],
        limits: BTreeMap::from([("t".into(), limits)]),
        quorum: Ok(QuorumDescription {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(1),
            high_watermark: Offset(9),
            voters: all.iter().map(voter).collect(),
            observers: Vec::new(),
        }),
        log_dirs: all.iter().map(directory).collect(),
        reassigning: BTreeSet::new(),
    }
}

impl ClusterSurvey {
    pub fn partition_mut(&mut self, number: usize) -> &mut PartitionMetadata {
        &mut Arc::make_mut(&mut self.topics[0]).partitions[number]
    }

    pub fn limits_mut(&mut self) -> &mut TopicLimits {
        self.limits.get_mut("t").expect("the survey has it")
    }

    pub fn log_dir_mut(&mut self, node: i32) -> &mut LogDirDescription {
        &mut self
            .log_dirs
            .get_mut(&NodeId(node))
            .expect("the survey has it")
            .as_mut()
            .expect("the survey has it")[0]
    }
}
