//! Raises the replication factor of partitions whose factor follows the number of brokers: a pure
//! planner.
//!
//! With a single broker, topics have one replica each. When brokers join, topics that were created
//! without an explicit replication factor get more replicas, a limited number of partitions at a
//! time. New replicas go to the brokers that host the fewest, preferring racks without a replica of
//! the partition; the preferred leader changes where that spreads leadership.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ottla_protocol::types::NodeId;

use crate::image::{MetadataImage, PartitionRegistration, TopicImage};
use crate::operations::TargetReplicas;

/// The next reassignments. `factor` gives the target replication factor of a topic; at most
/// `at_once_max` partitions of the cluster change their replicas at a time.
pub fn plan_growth(
    image: &MetadataImage,
    factor: impl Fn(&TopicImage) -> i16,
    at_once_max: usize,
) -> Vec<TargetReplicas> {
    let active: Vec<NodeId> = image
        .brokers()
        .filter(|broker| broker.is_active() && !image.is_cordoned(broker.id))
        .map(|broker| broker.id)
        .collect();
    let slots = at_once_max.saturating_sub(
        image
            .moving()
            .filter(|it| it.2.is_changing_replicas())
            .count(),
    );
    if active.len() < 2 || slots == 0 {
        return Vec::new();
    }
    let partitions = image.topics().flat_map(|topic| {
        let numbered = topic.partitions.iter().zip(0..);
        numbered.map(move |(partition, number)| (topic, number, partition))
    });
    let mut replica_counts: BTreeMap<NodeId, usize> =
        active.iter().map(|node| (*node, 0)).collect();
    let mut growing = Vec::new();
    for (topic, number, partition) in partitions {
        for node in &partition.replicas {
            replica_counts.entry(*node).and_modify(|count| *count += 1);
        }
        let target = usize::try_from(factor(topic))
            .unwrap_or(0)
            .min(active.len());
        let is_short = partition.replicas.len() < target;
        if partition.auto_replication_factor
            && is_short
            && !partition.is_changing_replicas()
            && growing.len() < slots
        {
            growing.push((topic, number, partition, target));
        }
    }
    let grown = growing
        .into_iter()
        .map(|(topic, number, partition, target)| TargetReplicas {
            topic: topic.name.to_string(),
            partition: number,
            replicas: Some(grow(image, partition, target, &mut replica_counts)),
        });
    grown.collect()
}

fn grow(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    target: usize,
    replica_counts: &mut BTreeMap<NodeId, usize>,
) -> Vec<NodeId> {
    let rack = |node: &NodeId| {
        image
            .broker(*node)
            .and_then(|broker| broker.rack.as_deref())
    };
    let mut replicas = partition.replicas.clone();
    while replicas.len() < target {
        let others = replica_counts
            .iter()
            .filter(|(node, _)| !replicas.contains(node));
        let next = others.min_by_key(|(node, count)| {
            let shares_rack =
                rack(node).is_some() && replicas.iter().any(|it| rack(it) == rack(node));
            (shares_rack, **count, Reverse(**node))
        });
        let Some(next) = next.map(|(node, _)| *node) else {
            break;
        };
        replica_counts.entry(next).and_modify(|count| *count += 1);
        replicas.push(next);
    }
    replicas.sort();
    let count = u64::try_from(replicas.len()).expect("a usize fits a u64");
    let first = usize::try_from(partition.group_id % count).expect("smaller than a usize");
    replicas.rotate_left(first);
    replicas
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::{AlterReassignments, CompleteReassignment, RegisterBroker};
    use crate::testing::*;

    #[test]
    fn replication_factors_grow_with_the_cluster_a_few_partitions_at_a_time() {
        let mut harness = cluster(1);
        create_one(&mut harness, new_topic("grows", 6, -1)).unwrap();
        create_one(&mut harness, new_topic("said.one", 1, 1)).unwrap();
        let plan = |image: &MetadataImage| plan_growth(image, |_| 3, 4);
        assert_eq!(plan(harness.state()), []);
        for id in [2, 3, 4] {
            let register = MetadataInput::RegisterBroker(RegisterBroker {
                rack: Some(format!("r{}", id % 2)),
                ..registration(id)
            });
            assert!(matches!(
                harness.execute(register),
                MetadataReply::RegisterBroker(Ok(_))
            ));
        }
        for moved in [4, 2, 0] {
            let partitions = plan(harness.state());
            assert_eq!(partitions.len(), moved, "{partitions:?}");
            let grow = AlterReassignments {
                partitions,
                allow_replication_factor_change: true,
                is_growth: true,
                balance_move: None,
            };
            let reply = harness.execute(MetadataInput::AlterReassignments(grow));
            let MetadataReply::AlterReassignments(outcomes) = reply else {
                panic!("{reply:?}")
            };
            assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
            let moving: Vec<_> = harness
                .state()
                .moving()
                .map(|(topic, number, partition)| CompleteReassignment {
                    topic_id: topic.id,
                    partition: number,
                    members: partition.target_members().collect(),
                    leader_epoch: ottla_protocol::LeaderEpoch(0),
                })
                .collect();
            for settle in moving {
                harness.execute(MetadataInput::CompleteReassignment(settle));
            }
        }
        let image = harness.state();
        let grown = &image.topic("grows").unwrap().partitions;
        assert!(
            grown
                .iter()
                .all(|one| one.replicas.len() == 3 && one.replicas.contains(&NodeId(1)))
        );
        let leaders: std::collections::BTreeSet<_> =
            grown.iter().map(|one| one.replicas[0]).collect();
        assert!(leaders.len() >= 2, "{leaders:?}");
        let apart = |partition: &PartitionRegistration| {
            let racks = partition
                .replicas
                .iter()
                .map(|it| image.broker(*it).unwrap().rack.clone());
            racks.collect::<std::collections::BTreeSet<_>>().len() == 3
        };
        assert!(grown.iter().all(apart), "{grown:?}");
        assert_eq!(image.topic("said.one").unwrap().replication_factor(), 1);
    }
}
