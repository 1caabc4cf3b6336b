//! The model of a cluster, from its metadata and from what its brokers have reported.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::types::NodeId;

use super::model::{BrokerModel, ClusterModel, DiskModel, PartitionLoad, PartitionModel};
use crate::image::{MetadataImage, PartitionRegistration};

/// What the balancer knows besides the metadata.
#[derive(Clone, Debug, Default)]
pub struct BalanceInput {
    /// By Raft group id, for the partitions that have a leader; the others are not moved.
    pub loads: BTreeMap<u64, PartitionLoad>,
    /// Whether the loads are new enough for the goals that can wait.
    pub has_new_rates: bool,
    /// The disks of each broker that has answered.
    pub disks: BTreeMap<NodeId, Vec<DiskModel>>,
    /// What new replicas have so far, by broker and Raft group id.
    pub copied_bytes: BTreeMap<(NodeId, u64), u64>,
    /// Whether no running broker has release 0.3.0, which reports too little for rebuilding and for the goals about disks
    /// and topics.
    pub is_upgraded: bool,
    pub leaving: BTreeSet<NodeId>,
    /// The brokers whose replicas are to be rebuilt. See [`BrokerOutages`](super::BrokerOutages).
    pub dead: BTreeSet<NodeId>,
    /// Whether partitions that an administrator has placed are moved too. Off a leaving broker they always are.
    pub moves_all_partitions: bool,
    /// Whether preferred leaders are changed on their own.
    pub moves_leaders: bool,
    /// How fast a new replica is filled.
    pub bytes_per_second: u64,
    /// The most partitions that move at a time. Nearly empty ones count as a fraction.
    pub moves_max: usize,
}

impl BalanceInput {
    /// The brokers none of whose disks has room.
    pub fn short_of_space(&self) -> BTreeSet<NodeId> {
        let is_short =
            |disks: &[DiskModel]| !disks.is_empty() && disks.iter().all(|it| it.room_bytes < 0);
        let short = self.disks.iter().filter(|(_, disks)| is_short(disks));
        short.map(|(node, _)| *node).collect()
    }

    pub(super) fn is_up(&self, image: &MetadataImage, node: NodeId) -> bool {
        image.broker(node).is_some_and(|it| it.is_active()) && self.disks.contains_key(&node)
    }
}

impl<'a> ClusterModel<'a> {
    pub fn of_cluster(image: &'a MetadataImage, input: &BalanceInput) -> ClusterModel<'a> {
        let brokers = image.brokers().filter(|it| !it.is_only_controller());
        let brokers = brokers.map(|it| {
            let is_staying = input.is_up(image, it.id) && !input.leaving.contains(&it.id);
            let is_open = is_staying && !image.is_cordoned(it.id);
            let disks = input.disks.get(&it.id).cloned().unwrap_or_default();
            let mut broker = BrokerModel::new(it.rack.as_deref(), is_open, disks)
                .with_replicas_max(it.replicas_max);
            broker.is_staying = is_staying;
            (it.id, broker)
        });
        let mut model = ClusterModel::new(brokers.collect());
        (model.inflow_left, model.moves_leaders) =
            (input.bytes_per_second / 2, input.moves_leaders);
        for topic in image.topics() {
            for (partition, number) in topic.partitions.iter().zip(0..) {
                let measured = input.loads.get(&partition.group_id);
                let load = measured.copied().unwrap_or_default();
                for node in &partition.adding {
                    let copied = input.copied_bytes.get(&(*node, partition.group_id));
                    model.reserve(*node, load.size_bytes.saturating_sub(*copied.unwrap_or(&0)));
                    let inflow = load.produced_bytes_per_second;
                    model.inflow_left = model.inflow_left.saturating_sub(inflow);
                }
                for node in &partition.removing {
                    model.expect_freed(*node, load.size_bytes);
                }
                model.add(PartitionModel {
                    topic: &topic.name,
                    number,
                    replicas: partition.target_members().map(|(node, _)| node).collect(),
                    load,
                    can_move: measured.is_some()
                        && !partition.is_changing_replicas()
                        && has_live_majority(image, partition),
                    is_free: partition.is_placed_automatically || input.moves_all_partitions,
                });
            }
        }
        model
    }
}

fn has_live_majority(image: &MetadataImage, partition: &PartitionRegistration) -> bool {
    let witness = partition.witness().map(|it| it.broker);
    let voters = || partition.replicas.iter().copied().chain(witness);
    let is_live = |node: &NodeId| image.broker(*node).is_some_and(|it| !it.fenced);
    voters().filter(is_live).count() * 2 > voters().count()
}
