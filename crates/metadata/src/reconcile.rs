//! Plans what a node must do to its replicas to follow the metadata: a pure planner.
//!
//! The cost depends on what changed, not on the size of the metadata. Deletions come first: a topic
//! that was deleted and created again with the same name is removed before it is opened again. The
//! caller carries out the plan in order.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::types::{NodeId, TopicId};
use uuid::Uuid;

use crate::image::{
    ConfigResourceId, Configs, MetadataDelta, MetadataImage, PartitionRegistration, ResourceType,
    TopicChange, TopicImage, TopicOrigin,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalNode {
    /// A broker's id, for its replicas; or [`NodeId::witness`] of it, for its witnesses.
    pub id: NodeId,
    pub directories: BTreeSet<Uuid>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReconcileAction {
    /// Delete a replica with its data.
    Delete(ReplicaId),
    /// Open a replica, with its existing data or, when it is new, without any.
    Open(LocalReplica),
    /// Report a replica as offline: it is in a log directory that is missing, and must not be
    /// created again elsewhere without its data.
    Offline(LocalReplica),
    /// The partition's target replicas changed. This node still hosts one.
    ChangeMembers {
        id: ReplicaId,
        /// The target replicas, the preferred leader first, each with its log directory.
        wanted: Vec<(NodeId, Uuid)>,
        /// Those of them that the balancer is adding.
        paced: Vec<NodeId>,
    },
    /// The topic's configurations changed, or the defaults that apply to it.
    UpdateConfigs {
        topic_id: TopicId,
        topic: Arc<str>,
        /// The number of partitions on all brokers.
        partitions: i32,
        configs: Arc<Configs>,
    },
}

/// Identifies a replica on this node, also after its topic is deleted and created again with the
/// same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaId {
    pub topic_id: TopicId,
    pub partition: i32,
    pub topic: Arc<str>,
}

/// A replica on this node, as the metadata describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalReplica {
    pub id: ReplicaId,
    pub group_id: u64,
    /// The target replicas, the preferred leader first, each with its log directory.
    pub target_members: Vec<(NodeId, Uuid)>,
    /// Those of them that the balancer is adding.
    pub paced: Vec<NodeId>,
    /// The log directory of this node's replica.
    pub directory: Uuid,
    /// Whether the replica may start with an empty log.
    pub origin: ReplicaOrigin,
    /// Set if the partition did not begin empty.
    pub topic_origin: Option<Arc<TopicOrigin>>,
    /// The topic's overrides.
    pub configs: Arc<Configs>,
}

/// Where a replica comes from, and so whether its log may be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaOrigin {
    /// Placed here when the partition was created, together with these replicas; they bootstrap the
    /// Raft group.
    Created(Vec<(NodeId, Uuid)>),
    /// Placed here later: its data comes from the leader.
    Added,
    /// Already here: its log must exist.
    Existing,
}

/// Whether `delta` changes the topic defaults of this broker.
pub fn changes_defaults(delta: &MetadataDelta, broker: NodeId) -> bool {
    let own = broker.host().to_string();
    let is_ours = |resource: &ConfigResourceId| {
        resource.kind == ResourceType::Broker && (resource.name.is_empty() || resource.name == own)
    };
    delta.configs.iter().any(is_ours)
}

/// Plans what the node must do after the metadata changed by `delta` to `image`. If the topic
/// defaults changed, the cost depends on the number of topics.
pub fn reconcile(
    delta: &MetadataDelta,
    image: &MetadataImage,
    node: &LocalNode,
) -> Vec<ReconcileAction> {
    let (mut deletions, mut rest) = (Vec::new(), Vec::new());
    for change in &delta.topics {
        match change {
            TopicChange::Created(topic) => {
                rest.extend(replicas(topic, node.id).map(|replica| start(replica, node)));
            }
            TopicChange::Deleted(topic) => {
                deletions.extend(
                    replicas(topic, node.id).map(|replica| ReconcileAction::Delete(replica.id)),
                );
            }
            TopicChange::Changed { old, new } => {
                plan_changed_topic(old, new, node, &mut deletions, &mut rest);
            }
        }
    }
    deletions.append(&mut rest);
    if changes_defaults(delta, node.id) {
        let hosted = image
            .topics()
            .filter(|topic| replicas(topic, node.id).next().is_some());
        deletions.extend(hosted.map(|topic| configure(topic)));
    }
    deletions
}

fn configure(topic: &TopicImage) -> ReconcileAction {
    ReconcileAction::UpdateConfigs {
        topic_id: topic.id,
        topic: topic.name.clone(),
        partitions: i32::try_from(topic.partitions.len()).expect("partitions are counted in i32"),
        configs: topic.configs.clone(),
    }
}

/// Finds stray replicas: those in the node's log directories that are not assigned to it, left over
/// from an unfinished deletion. The image must be at least as new as the last one that this node
/// has applied; with an older one, valid replicas would look like strays.
pub fn strays(
    image: &MetadataImage,
    node: NodeId,
    found: impl IntoIterator<Item = ReplicaId>,
) -> Vec<ReplicaId> {
    let is_stray = |id: &ReplicaId| {
        let partition = image.partition(id.topic_id, id.partition);
        partition.is_none_or(|partition| partition.directory(node).is_none())
    };
    found.into_iter().filter(is_stray).collect()
}

/// Whether a recorded decision has taken away the stray replica of this Raft group, so that its log may be deleted.
///
/// That is so if the image has seen the group's creation. After a recovery it is never certain, because the cluster may
/// have lost metadata, and the stray log may have records that no other replica has.
pub fn is_removal_recorded(image: &MetadataImage, group_id: u64) -> bool {
    group_id < image.next_group_id() && !image.has_been_recovered()
}

fn replicas(topic: &TopicImage, node: NodeId) -> impl Iterator<Item = LocalReplica> {
    topic
        .partitions
        .iter()
        .zip(0..)
        .filter_map(move |(partition, number)| replica(topic, partition, number, node))
}

fn replica(
    topic: &TopicImage,
    partition: &PartitionRegistration,
    number: i32,
    node: NodeId,
) -> Option<LocalReplica> {
    let directory = partition.directory(node)?;
    Some(LocalReplica {
        id: ReplicaId {
            topic_id: topic.id,
            partition: number,
            topic: topic.name.clone(),
        },
        group_id: partition.group_id,
        target_members: partition.target_voters(),
        paced: partition.added_by_balancer().to_vec(),
        directory,
        origin: beginning(partition, node, directory),
        topic_origin: topic
            .origin
            .clone()
            .filter(|it| it.end_offset(number).is_some()),
        configs: topic.configs.clone(),
    })
}

fn beginning(partition: &PartitionRegistration, node: NodeId, directory: Uuid) -> ReplicaOrigin {
    let forced = partition.forced_leader.as_ref();
    let restarts_partition = forced.is_some_and(|it| it.node == node && it.last_entry.is_none());
    // A broker that was removed and is added again does not bootstrap the group.
    if partition.may_begin_empty(node) || restarts_partition {
        ReplicaOrigin::Added
    } else if partition.initial_members.contains(&(node, directory)) {
        ReplicaOrigin::Created(partition.initial_members.clone())
    } else {
        ReplicaOrigin::Existing
    }
}

fn start(replica: LocalReplica, node: &LocalNode) -> ReconcileAction {
    if node.directories.contains(&replica.directory) {
        ReconcileAction::Open(replica)
    } else {
        ReconcileAction::Offline(replica)
    }
}

/// Plans for a changed topic: partition by partition, then its configurations. Replicas that are
/// opened now already have the new ones.
fn plan_changed_topic(
    old: &TopicImage,
    new: &TopicImage,
    node: &LocalNode,
    deletions: &mut Vec<ReconcileAction>,
    rest: &mut Vec<ReconcileAction>,
) {
    let mut any_unmoved = false;
    for number in 0..old.partitions.len().max(new.partitions.len()) {
        let number = i32::try_from(number).expect("partitions are counted in i32");
        let of = |topic: &TopicImage| replica(topic, topic.partition(number)?, number, node.id);
        match (of(old), of(new)) {
            (None, None) => {}
            (None, Some(new)) => rest.push(start(new, node)),
            (Some(old), None) => deletions.push(ReconcileAction::Delete(old.id)),
            (Some(old), Some(new)) if is_replaced(&old, &new) => {
                deletions.push(ReconcileAction::Delete(old.id));
                rest.push(start(new, node));
            }
            (Some(old), Some(new)) => {
                any_unmoved = true;
                if old.target_members != new.target_members || old.paced != new.paced {
                    rest.push(ReconcileAction::ChangeMembers {
                        id: new.id,
                        wanted: new.target_members,
                        paced: new.paced,
                    });
                }
            }
        }
    }
    if any_unmoved && old.configs != new.configs {
        rest.push(configure(new));
    }
}

/// Whether the existing replica has to be replaced: it is of another group or in another directory.
fn is_replaced(old: &LocalReplica, new: &LocalReplica) -> bool {
    old.group_id != new.group_id || old.directory != new.directory
}
