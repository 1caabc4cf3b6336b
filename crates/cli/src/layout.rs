//! Where the replicas of a cluster are and how large they are, for the commands that apply the
//! [placement rule](ottla_metadata::balance).
//!
//! The room of a broker that does not describe its log directories counts as unlimited. A copy still pauses before it fills a disk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ottla_client::admin::{
    DescribedBroker, LogDirDescription, OngoingReassignment, PartitionReassignment,
};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_metadata::balance::{
    BrokerModel, ClusterModel, DiskModel, PartitionLoad, PartitionModel, PlacementFailure,
};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::disk_report::DISK_RESERVE_BYTES;
use ottla_storage::VolumeSpace;
use tokio::time::timeout;

use crate::balance_configs::{BalanceConfigs, REPLICAS_MAX};
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::quantities::{counted, format_bytes};

const LOG_DIRS_WAIT_MAX: Duration = Duration::from_secs(10);

pub(crate) struct ClusterLayout {
    pub(crate) brokers: Vec<DescribedBroker>,
    pub(crate) topics: Vec<Arc<TopicMetadata>>,
    pub(crate) moves: Vec<OngoingReassignment>,
    pub(crate) log_dirs: BTreeMap<NodeId, Vec<LogDirDescription>>,
    /// The brokers that are to get no replicas, besides those that are fenced or cordoned.
    pub(crate) leaving: BTreeSet<NodeId>,
    /// The `ottla.replicas.max` of the brokers that have described it.
    pub(crate) replicas_max: BTreeMap<NodeId, u32>,
}

impl ClusterLayout {
    pub(crate) async fn read(client: &Client) -> Result<ClusterLayout, ClientError> {
        let admin = client.admin();
        let brokers = admin.describe_cluster().await?.brokers;
        // A partition that moves lists its old and its new replicas, so its reassignment must not be missed, whether it
        // completes or starts while the topics are read.
        let earlier = admin.list_reassignments().await?;
        let topics = admin.list_topics().await?;
        let moves = earlier.into_iter().chain(admin.list_reassignments().await?);
        let moves = BTreeMap::from_iter(moves.map(|it| ((it.topic.clone(), it.partition), it)));
        let serving = brokers.iter().filter(|it| !it.is_fenced);
        let log_dirs = join_all(serving.map(async |it| {
            let described = timeout(LOG_DIRS_WAIT_MAX, admin.describe_log_dirs(it.broker.id));
            Some((it.broker.id, described.await.ok()?.ok()?))
        }));
        let log_dirs: BTreeMap<_, _> = log_dirs.await.into_iter().flatten().collect();
        let settings = join_all(
            log_dirs
                .keys()
                .map(async |node| Some((*node, BalanceConfigs::read(client, *node).await.ok()?))),
        );
        let mut settings = BTreeMap::from_iter(settings.await.into_iter().flatten());
        Ok(ClusterLayout {
            replicas_max: settings
                .iter()
                .map(|(node, it)| (*node, it.replicas_max))
                .collect(),
            leaving: settings
                .pop_first()
                .map(|(_, it)| it.leaving)
                .unwrap_or_default(),
            brokers,
            topics,
            moves: moves.into_values().collect(),
            log_dirs,
        })
    }

    /// The size of a partition's replica on a broker.
    pub(crate) fn replica_bytes(&self, node: NodeId, name: &TopicPartition) -> u64 {
        let mut directories = self.log_dirs.get(&node).into_iter().flatten();
        let found = directories.find_map(|it| it.replica_bytes.get(name));
        found.copied().unwrap_or(0)
    }

    /// The cluster as it will be when the present moves are complete. The moves of the partitions for which `is_replaced` holds
    /// count as canceled.
    pub(crate) fn model(&self, is_replaced: impl Fn(&TopicPartition) -> bool) -> ClusterModel<'_> {
        let mut model = ClusterModel::new(self.brokers.iter().map(|it| self.broker(it)).collect());
        let moves = self.moves.iter().map(|it| ((&*it.topic, it.partition), it));
        let moves = BTreeMap::from_iter(moves);
        for topic in &self.topics {
            for (number, partition) in (0..).zip(&topic.partitions) {
                let name = TopicPartition::new(topic.name.clone(), number);
                let mut replicas = partition.replicas.clone();
                let sizes = replicas.iter().map(|it| self.replica_bytes(*it, &name));
                let size_bytes = sizes.max().unwrap_or(0);
                match moves.get(&(&*topic.name, number)) {
                    Some(moving) if is_replaced(&name) => {
                        replicas.retain(|it| !moving.adding.contains(it));
                    }
                    Some(moving) => {
                        replicas.retain(|it| !moving.removing.contains(it));
                        for node in &moving.adding {
                            let copied_bytes = self.replica_bytes(*node, &name);
                            model.reserve(*node, size_bytes.saturating_sub(copied_bytes));
                        }
                    }
                    None => {}
                }
                model.add(PartitionModel {
                    topic: &topic.name,
                    number,
                    replicas,
                    load: PartitionLoad {
                        size_bytes,
                        ..PartitionLoad::default()
                    },
                    ..PartitionModel::default()
                });
            }
        }
        model
    }

    fn broker<'a>(&self, described: &'a DescribedBroker) -> (NodeId, BrokerModel<'a>) {
        let node = described.broker.id;
        let all = self.log_dirs.get(&node).map_or(&[][..], Vec::as_slice);
        let open = all
            .iter()
            .filter(|it| it.error.is_none() && !it.is_cordoned);
        let is_open = !described.is_fenced
            && !self.leaving.contains(&node)
            && (all.is_empty() || open.clone().next().is_some());
        let (rack, disks) = (described.broker.rack.as_deref(), open.filter_map(disk_of));
        let replicas_max = self.replicas_max.get(&node).copied().unwrap_or(0);
        let model = BrokerModel::new(rack, is_open, disks.collect());
        (node, model.with_replicas_max(replicas_max))
    }

    /// The error of a command whose plan has failed.
    pub(crate) fn explain(&self, failure: PlacementFailure) -> CommandError {
        CommandError::Failed(match failure {
            PlacementFailure::TooFewBrokers { topics } => {
                let serving = self.brokers.iter().filter(|it| !it.is_fenced).count();
                format!(
                    "too few other brokers are available to host the replicas of {}: the cluster has {} in \
                     service; add a broker, or use a lower replication factor",
                    some_of(&Vec::from_iter(topics)),
                    counted(serving, "broker")
                )
            }
            PlacementFailure::TooManyReplicas { broker } => format!(
                "the new replicas do not fit: broker {broker} has memory for only {} replicas; add a broker, delete \
                 unused topics, or raise the broker's memory limit or {REPLICAS_MAX}",
                self.replicas_max[&broker]
            ),
            PlacementFailure::NoRoom {
                broker,
                path,
                missing_bytes,
            } => lacks_room(broker, &path, missing_bytes),
        })
    }
}

pub(crate) fn lacks_room(broker: NodeId, path: &str, missing_bytes: u64) -> String {
    format!(
        "the new replicas do not fit: the log directory {path} of broker {broker} needs {} more, so that its producers \
         keep enough space; enlarge the volume, add a disk or a broker, or lower the retention",
        format_bytes(missing_bytes as f64)
    )
}

/// `None` if the broker does not report the volume.
pub(crate) fn disk_of(directory: &LogDirDescription) -> Option<DiskModel> {
    let volume = VolumeSpace {
        total_bytes: directory.total_bytes?,
        usable_bytes: directory.usable_bytes?,
    };
    Some(DiskModel {
        path: directory.path.clone(),
        total_bytes: volume.total_bytes,
        room_bytes: volume.room_bytes(DISK_RESERVE_BYTES),
    })
}

/// The positions of the partitions in a model for which `is_meant` holds.
pub(crate) fn positions_in(
    model: &ClusterModel<'_>,
    is_meant: impl Fn(&PartitionModel<'_>) -> bool,
) -> Vec<usize> {
    let all = model.partitions().iter().enumerate();
    all.filter(|(_, it)| is_meant(it)).map(|it| it.0).collect()
}

/// The new replicas of the partitions at these positions.
pub(crate) fn reassignments(
    model: &ClusterModel<'_>,
    positions: &[usize],
) -> Vec<PartitionReassignment> {
    let partitions = positions.iter().map(|at| &model.partitions()[*at]);
    let moves = partitions.map(|it| PartitionReassignment {
        topic: it.topic.to_owned(),
        partition: it.number,
        replicas: it.replicas.clone(),
    });
    moves.collect()
}
