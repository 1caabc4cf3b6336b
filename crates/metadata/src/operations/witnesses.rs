//! Witnesses: a partition with two replicas gets a third voter without records, so that it goes on when one of the two
//! fails.
//!
//! A new partition has its witness from the start, and a move changes the witness together with the replicas. Otherwise
//! the controller plans it. Like a replica, a witness is added and removed by the partition's leader, which reports when that
//! is complete. It stays where it is while its broker is down, until the balancer counts that broker as dead.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::types::{NodeId, TopicId};
use serde::{Deserialize, Serialize};

use super::replicas::{PARTITIONS_PER_REQUEST_MAX, record};
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration, TopicImage, Witness};
use crate::placement::directory_for;
use crate::record::MetadataRecord;

/// From this record level on, a leader can reach a witness on its own broker.
const WITNESS_BESIDE_REPLICA_LEVEL: i16 = 11;

/// Sets the broker that is to be the witness of each of these partitions, or none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWitnesses {
    pub partitions: Vec<(TopicId, i32, Option<NodeId>)>,
}

impl SetWitnesses {
    /// The next changes in these topics; none if all is as it should be. `is_wanted` is asked for partitions with two replicas.
    pub fn plan<'a>(
        image: &MetadataImage,
        topics: impl Iterator<Item = &'a Arc<TopicImage>>,
        is_wanted: impl Fn(&TopicImage, &PartitionRegistration) -> bool,
    ) -> SetWitnesses {
        let mut placer = WitnessPlacer::new(image);
        let all = topics.flat_map(|topic| {
            let partitions = topic.partitions.iter().zip(0..);
            partitions.map(move |(it, number)| (topic, number, it))
        });
        let changes =
            all.filter(|it| may_change_witness(it.2))
                .filter_map(|(topic, number, partition)| {
                    let needs_one =
                        partition.target_members().count() == 2 && is_wanted(topic, partition);
                    let wanted = needs_one.then(|| placer.choose(partition)).flatten();
                    (with_witness(image, partition, wanted) != partition.witnesses)
                        .then_some((topic.id, number, wanted))
                });
        SetWitnesses {
            partitions: changes.take(PARTITIONS_PER_REQUEST_MAX).collect(),
        }
    }

    /// Replaces the witnesses on dead brokers, where both replicas are up and no rack is lost.
    pub fn off_dead_brokers(image: &MetadataImage, dead: &BTreeSet<NodeId>) -> SetWitnesses {
        let mut placer = WitnessPlacer::new(image);
        let all = image.topics().flat_map(|topic| {
            let partitions = topic.partitions.iter().zip(0..);
            partitions.map(move |(it, number)| (topic.id, number, it))
        });
        let is_up = |node: &NodeId| image.broker(*node).is_some_and(|it| it.is_active());
        let changes = all.filter_map(|(topic, number, partition)| {
            let old = partition.witness().filter(|it| dead.contains(&it.broker))?;
            if partition.is_changing_members() || !partition.replicas.iter().all(is_up) {
                return None;
            }
            let may_share = shares_rack(image, partition, image.broker(old.broker)?);
            let is_able = |it: &BrokerRegistration| {
                it.is_active() && (may_share || !shares_rack(image, partition, it))
            };
            Some((topic, number, Some(placer.best(partition, is_able)?)))
        });
        SetWitnesses {
            partitions: changes.take(PARTITIONS_PER_REQUEST_MAX).collect(),
        }
    }

    /// Leaves out the partitions whose replicas have changed since the plan.
    pub(crate) fn decide(self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let set = |(topic_id, number, broker): (TopicId, i32, Option<NodeId>)| {
            let partition = image.partition(topic_id, number)?;
            let fits = broker.is_none_or(|it| has_place_for(partition, it));
            let next = PartitionRegistration {
                witnesses: with_witness(image, partition, broker),
                ..partition.clone()
            };
            (fits && may_change_witness(partition)).then(|| record(topic_id, number, next))
        };
        self.partitions
            .into_iter()
            .take(PARTITIONS_PER_REQUEST_MAX)
            .filter_map(set)
            .collect()
    }
}

/// While replicas change, only a witness that they wait for is replaced, in case its broker fails.
fn may_change_witness(partition: &PartitionRegistration) -> bool {
    !partition.is_changing_replicas() || partition.witness().is_some_and(|it| it.is_new)
}

/// Whether the partition is to have two replicas, none of them on this broker.
pub(super) fn has_place_for(partition: &PartitionRegistration, witness: NodeId) -> bool {
    partition.target_members().count() == 2
        && partition.target_members().all(|(it, _)| it != witness)
}

/// Chooses the witnesses of several partitions.
pub(super) struct WitnessPlacer<'a> {
    image: &'a MetadataImage,
    /// The nodes that may get witnesses, and how many each has. They are counted when a choice needs them.
    counts: Option<BTreeMap<NodeId, usize>>,
}

impl<'a> WitnessPlacer<'a> {
    pub(super) fn new(image: &'a MetadataImage) -> Self {
        WitnessPlacer {
            image,
            counts: None,
        }
    }

    /// Makes a witness one of the founders of a new partition. Its broker may be down, because it has nothing to copy.
    pub(super) fn add_founder(&mut self, partition: &mut PartitionRegistration) {
        let chosen = (partition.replicas.len() == 2).then(|| self.best(partition, |_| true));
        if let Some(broker) = chosen.flatten().and_then(|it| self.image.broker(it)) {
            let witness = Witness {
                is_new: false,
                ..new_witness(broker, partition.group_id)
            };
            partition.witnesses.push(witness);
            let founder = (broker.id.witness(), witness.directory);
            partition.initial_members.push(founder);
        }
    }

    /// Gives a partition whose target has just changed the witness that it needs at the end of the move.
    pub(super) fn follow_move(&mut self, partition: &mut PartitionRegistration) {
        let needs_one = partition.target_members().count() == 2;
        let wanted = needs_one.then(|| self.choose(partition)).flatten();
        partition.witnesses = with_witness(self.image, partition, wanted);
    }

    /// The present witness if it can stay, or else the best broker that is in service.
    fn choose(&mut self, partition: &PartitionRegistration) -> Option<NodeId> {
        let image = self.image;
        let is_usable = |witness: &&Witness| {
            let broker = image.broker(witness.broker);
            broker.is_some_and(|it| it.is_active() || !witness.is_new)
                && has_place_for(partition, witness.broker)
        };
        let present = partition.witness().filter(is_usable).map(|it| it.broker);
        let staying = present.filter(|it| !image.is_leaving(*it));
        let shares_rack = |it: &BrokerRegistration| shares_rack(image, partition, it);
        if staying.is_some_and(|it| !image.broker(it).is_some_and(|it| shares_rack(it))) {
            return present;
        }
        // A witness in the rack of a replica leaves it only for a third rack.
        let is_able = |it: &BrokerRegistration| {
            it.is_active()
                && (staying.is_none() || !shares_rack(it))
                && (!partition.replicas.contains(&it.id)
                    || image.broker_below(WITNESS_BESIDE_REPLICA_LEVEL).is_none())
        };
        self.best(partition, is_able).or(present)
    }

    /// A node in a third rack if there is one, and among those the broker with the fewest witnesses.
    fn best(
        &mut self,
        partition: &PartitionRegistration,
        is_able: impl Fn(&BrokerRegistration) -> bool,
    ) -> Option<NodeId> {
        let image = self.image;
        let replicas = || {
            partition
                .target_members()
                .filter_map(|it| image.broker(it.0))
        };
        let needs_its_vote = replicas().any(|it| !it.is_active());
        let counts = self.counts.get_or_insert_with(|| count_witnesses(image));
        let hosts = counts.iter_mut();
        let hosts = hosts.filter_map(|(node, count)| Some((image.broker(*node)?, count)));
        let free = hosts.filter(|(it, _)| is_able(it) && has_place_for(partition, it.id));
        let (host, count) = free.min_by_key(|(host, count)| {
            let is_down = !host.is_active();
            let is_controller = host.is_only_controller();
            (
                is_down && needs_its_vote,
                shares_rack(image, partition, host),
                is_down,
                is_controller,
                **count,
            )
        })?;
        *count += 1;
        Some(host.id)
    }
}

/// Whether a node is in the rack of one of the replicas that the partition is to have.
fn shares_rack(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    host: &BrokerRegistration,
) -> bool {
    let mut replicas = partition
        .target_members()
        .filter_map(|it| image.broker(it.0));
    host.rack.is_some() && replicas.any(|it| it.rack == host.rack)
}

fn count_witnesses(image: &MetadataImage) -> BTreeMap<NodeId, usize> {
    let hosts = image
        .surviving_brokers()
        .filter(|it| !image.is_cordoned(it.id));
    let controllers = image.brokers().map(|it| &**it);
    let controllers = controllers.filter(|it| it.is_only_controller() && !image.is_leaving(it.id));
    let hosts = hosts
        .chain(controllers)
        .filter(|it| it.id.witness().is_witness());
    let mut counts: BTreeMap<NodeId, usize> = hosts.map(|it| (it.id, 0)).collect();
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    for witness in partitions.filter_map(PartitionRegistration::witness) {
        counts.entry(witness.broker).and_modify(|count| *count += 1);
    }
    counts
}

/// The partition's witnesses when this broker is to be the one.
fn with_witness(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    broker: Option<NodeId>,
) -> Vec<Witness> {
    let mut witnesses = partition.witnesses.clone();
    for witness in &mut witnesses {
        witness.is_being_removed = Some(witness.broker) != broker;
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
