//! Witnesses: a partition with two replicas gets a third voter without records, so that it goes on when one of the two
//! fails.
//!
//! Like a replica, a witness is added and removed by the partition's leader, which reports when that is complete. It
//! stays where it is while its broker is down.

use std::collections::BTreeMap;

use ottla_protocol::types::{NodeId, TopicId};
use serde::{Deserialize, Serialize};

use super::replicas::{PARTITIONS_PER_REQUEST_MAX, record};
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration, TopicImage, Witness};
use crate::placement::directory_for;
use crate::record::MetadataRecord;

/// Sets the broker that is to be the witness of each of these partitions, or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWitnesses {
    pub partitions: Vec<(TopicId, i32, Option<NodeId>)>,
}

impl SetWitnesses {
    /// The next changes; none if all is as it should be. `is_wanted` is asked for partitions with two replicas.
    pub fn plan(
        image: &MetadataImage,
        is_wanted: impl Fn(&TopicImage, &PartitionRegistration) -> bool,
    ) -> SetWitnesses {
        let hosts = image.brokers().filter(|it| {
            it.is_active() && !image.is_cordoned(it.id) && it.id.witness().is_witness()
        });
        let mut counts: BTreeMap<NodeId, usize> = hosts.map(|it| (it.id, 0)).collect();
        let all = || {
            image.topics().flat_map(|topic| {
                topic
                    .partitions
                    .iter()
                    .zip(0..)
                    .map(move |(it, number)| (topic, number, it))
            })
        };
        for witness in all().filter_map(|(.., partition)| partition.witness()) {
            counts.entry(witness.broker).and_modify(|count| *count += 1);
        }
        let changes = all().filter(|it| !it.2.is_changing_replicas()).filter_map(
            |(topic, number, partition)| {
                let needs_one = partition.replicas.len() == 2 && is_wanted(topic, partition);
                let wanted = needs_one
                    .then(|| choose(image, partition, &mut counts))
                    .flatten();
                (with_witness(image, partition, wanted) != partition.witnesses)
                    .then_some((topic.id, number, wanted))
            },
        );
        SetWitnesses {
            partitions: changes.take(PARTITIONS_PER_REQUEST_MAX).collect(),
        }
    }

    /// Leaves out the partitions whose replicas have changed since the plan.
    pub(crate) fn decide(self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let set = |(topic_id, number, broker): (TopicId, i32, Option<NodeId>)| {
            let partition = image.partition(topic_id, number)?;
            let fits = broker.is_none_or(|it| {
                partition.replicas.len() == 2 && !partition.replicas.contains(&it)
            });
            let next = PartitionRegistration {
                witnesses: with_witness(image, partition, broker),
                ..partition.clone()
            };
            (fits && !partition.is_changing_replicas()).then(|| record(topic_id, number, next))
        };
        self.partitions
            .into_iter()
            .take(PARTITIONS_PER_REQUEST_MAX)
            .filter_map(set)
            .collect()
    }
}

/// The present witness if it can stay; else the broker with the fewest, in a third rack if there is one.
fn choose(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    counts: &mut BTreeMap<NodeId, usize>,
) -> Option<NodeId> {
    let is_usable = |witness: &&Witness| {
        image
            .broker(witness.broker)
            .is_some_and(|it| it.is_active() || !witness.is_new)
    };
    let present = partition.witness().filter(is_usable).map(|it| it.broker);
    if present.is_some_and(|it| !image.is_leaving(it)) {
        return present;
    }
    let rack = |node: &NodeId| image.broker(*node).and_then(|it| it.rack.as_deref());
    let shares_rack = |node: &NodeId| {
        rack(node).is_some() && partition.replicas.iter().any(|it| rack(it) == rack(node))
    };
    // One that is being removed has to be deleted before it can start again.
    let is_free = |node: &NodeId| {
        !partition.replicas.contains(node) && partition.directory(node.witness()).is_none()
    };
    let free = counts.iter_mut().filter(|(node, _)| is_free(node));
    let Some((node, count)) = free.min_by_key(|(node, count)| (shares_rack(node), **count)) else {
        return present;
    };
    *count += 1;
    Some(*node)
}

/// The partition's witnesses when this broker is to be the one.
fn with_witness(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    broker: Option<NodeId>,
) -> Vec<Witness> {
    let mut witnesses = partition.witnesses.clone();
    for witness in &mut witnesses {
        witness.is_being_removed |= Some(witness.broker) != broker;
    }
    let Some(broker) = broker.and_then(|id| image.broker(id)) else {
        return witnesses;
    };
    let new = new_witness(broker, partition.group_id);
    match witnesses.iter_mut().find(|it| it.broker == broker.id) {
        // Its disk was replaced.
        Some(known) if known.directory != new.directory => *known = new,
        Some(_) => {}
        None => witnesses.push(new),
    }
    witnesses
}

fn new_witness(broker: &BrokerRegistration, group_id: u64) -> Witness {
    Witness {
        broker: broker.id,
        directory: directory_for(broker, group_id),
        is_new: true,
        is_being_removed: false,
    }
}

#[cfg(test)]
mod tests;
