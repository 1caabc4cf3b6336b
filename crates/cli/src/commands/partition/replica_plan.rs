//! Chooses the replicas for another replication factor. Pure.
//!
//! A new replica goes to an unfenced broker: first to a rack without a replica of the partition, then to the broker with
//! the fewest replicas. A replica that is not in sync is removed first, and the preferred leader last; among the others,
//! one that shares its rack, then the one on the broker with the most replicas.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_client::admin::{DescribedBroker, PartitionReassignment};
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::NodeId;

use crate::quantities::counted;

/// The partitions of the named topics that have another number of replicas. All `topics` count for the brokers' load.
pub(in crate::commands) fn with_replication_factor(
    topics: &[Arc<TopicMetadata>],
    names: &[String],
    brokers: &[DescribedBroker],
    factor: usize,
) -> Result<Vec<PartitionReassignment>, String> {
    let mut load: BTreeMap<NodeId, usize> = BTreeMap::new();
    for node in topics
        .iter()
        .flat_map(|it| &it.partitions)
        .flat_map(|it| &it.replicas)
    {
        *load.entry(*node).or_default() += 1;
    }
    let rack = |node: NodeId| {
        brokers
            .iter()
            .find(|it| it.broker.id == node)?
            .broker
            .rack
            .as_deref()
    };
    let rack_mates = |node: NodeId, replicas: &[NodeId]| {
        replicas
            .iter()
            .filter(|it| rack(node).is_some() && rack(**it) == rack(node))
            .count()
    };
    let in_service = Vec::from_iter(
        brokers
            .iter()
            .filter(|it| !it.is_fenced)
            .map(|it| it.broker.id),
    );
    let mut moves = Vec::new();
    for topic in topics
        .iter()
        .filter(|it| names.iter().any(|name| *name == *it.name))
    {
        for (partition, old) in (0..)
            .zip(&topic.partitions)
            .filter(|it| it.1.replicas.len() != factor)
        {
            let mut replicas = old.replicas.clone();
            while replicas.len() < factor {
                let free = in_service
                    .iter()
                    .copied()
                    .filter(|it| !replicas.contains(it));
                let best = free.min_by_key(|it| (rack_mates(*it, &replicas), load.get(it).copied(), *it)).ok_or_else(|| {
                    format!("the replication factor {factor} needs more brokers: the cluster has {} in service", counted(in_service.len(), "broker"))
                })?;
                *load.entry(best).or_default() += 1;
                replicas.push(best);
            }
            while replicas.len() > factor {
                let order = |it: &NodeId| {
                    (
                        !old.in_sync.contains(it),
                        *it != old.replicas[0],
                        rack_mates(*it, &replicas),
                        load[it],
                    )
                };
                let worst = replicas
                    .iter()
                    .copied()
                    .max_by_key(order)
                    .expect("there is at least one replica");
                *load.entry(worst).or_default() -= 1;
                replicas.retain(|it| *it != worst);
            }
            moves.push(PartitionReassignment {
                topic: topic.name.to_string(),
                partition,
                replicas,
            });
        }
    }
    Ok(moves)
}

#[cfg(test)]
mod tests {
    use ottla_client::Address;
    use ottla_client::cluster::{BrokerNode, PartitionMetadata};
    use ottla_protocol::{LeaderEpoch, TopicId};

    use super::*;

    /// Brokers 1 and 2 are in one rack, 3 and 4 in another. Broker 5 is down.
    fn plan(partitions: &[&[i32]], factor: usize) -> Result<Vec<Vec<i32>>, String> {
        let partition = |replicas: &&[i32]| PartitionMetadata {
            leader: None,
            leader_epoch: LeaderEpoch(1),
            replicas: replicas.iter().copied().map(NodeId).collect(),
            in_sync: replicas
                .iter()
                .copied()
                .filter(|it| *it != 5)
                .map(NodeId)
                .collect(),
            offline: Vec::new(),
        };
        let topic = TopicMetadata {
            name: "t".into(),
            id: TopicId::default(),
            is_internal: false,
            partitions: partitions.iter().map(partition).collect(),
        };
        let broker = |id: i32| DescribedBroker {
            broker: BrokerNode {
                id: NodeId(id),
                address: Address::new("h", 1),
                rack: Some(((id + 1) / 2).to_string()),
            },
            is_fenced: id == 5,
        };
        let moves = with_replication_factor(
            &[Arc::new(topic)],
            &["t".to_owned()],
            &[1, 2, 3, 4, 5].map(broker),
            factor,
        )?;
        Ok(moves
            .iter()
            .map(|it| it.replicas.iter().map(|it| it.0).collect())
            .collect())
    }

    #[test]
    fn new_replicas_spread_over_racks_and_brokers() {
        assert_eq!(plan(&[&[1], &[2], &[3, 1]], 2).unwrap(), [[1, 4], [2, 3]]);
        assert!(
            plan(&[&[1]], 5)
                .unwrap_err()
                .contains("4 brokers in service")
        );
    }

    #[test]
    fn the_replica_that_is_worth_least_is_removed() {
        assert_eq!(
            plan(&[&[1, 2, 3], &[5, 1, 2]], 2).unwrap(),
            [[1, 3], [1, 2]]
        );
        assert_eq!(plan(&[&[2, 3, 1]], 1).unwrap(), [[2]]);
    }
}
