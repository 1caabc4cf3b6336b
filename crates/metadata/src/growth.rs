//! Raises the replication factor of partitions whose factor follows the number of brokers: a pure
//! planner.
//!
//! With a single broker, topics have one replica each. When brokers join, topics that were created
//! without an explicit replication factor get more replicas, a limited number of partitions at a
//! time. The [placement rule](crate::balance) chooses the brokers; the preferred leader changes where that spreads leadership.

use ottla_protocol::types::NodeId;

use crate::balance::{BalanceInput, ClusterModel};
use crate::image::{MetadataImage, PartitionRegistration, TopicImage};
use crate::operations::TargetReplicas;

/// The next reassignments. `factor` gives the target replication factor of a topic; at most
/// `at_once_max` partitions of the cluster change their replicas at a time.
pub fn plan_growth(
    image: &MetadataImage,
    factor: impl Fn(&TopicImage) -> i16,
    at_once_max: usize,
) -> Vec<TargetReplicas> {
    let input = BalanceInput {
        disks: hosts(image).map(|it| (it, Vec::new())).collect(),
        ..BalanceInput::default()
    };
    let moving = image.moving().filter(|it| it.2.is_changing_replicas());
    let slots = at_once_max.saturating_sub(moving.count());
    let partitions = image.topics().flat_map(|topic| {
        let target = usize::try_from(factor(topic)).unwrap_or(0);
        let target = target.min(input.disks.len());
        topic.partitions.iter().map(move |it| (it, target))
    });
    let growing = partitions
        .enumerate()
        .filter(|(_, (partition, target))| lacks_replicas(partition, *target));
    let mut model = None;
    let grown = growing.take(slots).filter_map(|(at, (partition, target))| {
        let model = model.get_or_insert_with(|| ClusterModel::of_cluster(image, &input));
        model.change_factor(vec![at], target, |_, _| true).ok()?;
        let grown = &model.partitions()[at];
        let mut replicas = grown.replicas.clone();
        replicas.sort();
        replicas.rotate_left(usize::try_from(partition.group_id % target as u64).ok()?);
        Some(TargetReplicas {
            topic: grown.topic.to_owned(),
            partition: grown.number,
            replicas: Some(replicas),
        })
    });
    grown.collect()
}

/// Tells whether [`plan_growth`] has anything to do in a topic.
pub fn can_grow(
    image: &MetadataImage,
    factor: impl Fn(&TopicImage) -> i16,
) -> impl Fn(&TopicImage) -> bool {
    let hosts = hosts(image).count();
    move |topic| {
        let target = usize::try_from(factor(topic)).unwrap_or(0).min(hosts);
        topic.partitions.iter().any(|it| lacks_replicas(it, target))
    }
}

fn hosts(image: &MetadataImage) -> impl Iterator<Item = NodeId> {
    let active = image.brokers().filter(|it| it.is_active()).map(|it| it.id);
    active.filter(|it| !image.is_cordoned(*it))
}

fn lacks_replicas(partition: &PartitionRegistration, target: usize) -> bool {
    partition.auto_replication_factor
        && partition.replicas.len() < target
        && !partition.is_changing_replicas()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::{AlterReassignments, CompleteReassignment, RegisterBroker};
    use crate::testing::*;
    use ottla_protocol::extensions::placement::ReplicaChoice;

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
                choice: ReplicaChoice::Manual,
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
