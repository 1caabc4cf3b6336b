//! Changing the replicas of partitions: by reassignment (KIP-455), and when a broker's log
//! directory was replaced.
//!
//! During a reassignment a partition has its old and its new replicas: those being added are in
//! `adding`, those to be removed in `removing`, and both host a log. The partition's leader changes
//! the members of the Raft group and reports when that is complete; only then are the old replicas
//! removed. Nothing here waits.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::placement::ReplicaChoice;
use ottla_protocol::types::{NodeId, TopicId};
use ottla_protocol::{BrokerEpoch, LeaderEpoch};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataError;
use super::brokers::check_epoch;
use super::partition_plan::too_large;
use super::witnesses::WitnessPlacer;
use crate::image::{BalanceMove, LOST_DIRECTORY, MetadataImage, PartitionRegistration, TopicImage};
use crate::placement::directory_for;
use crate::record::{MetadataRecord, PartitionRecord};

/// Reassigns partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterReassignments {
    pub partitions: Vec<TargetReplicas>,
    /// Whether a reassignment may change the replication factor.
    #[serde(rename = "may_change_factor")]
    pub allow_replication_factor_change: bool,
    /// Whether this raises automatic replication factors. Otherwise a reassignment that changes the
    /// factor makes it fixed.
    pub is_growth: bool,
    #[serde(default)]
    pub choice: ReplicaChoice,
    /// Set if this is a move of the balancer, which never replaces a reassignment of somebody else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balance_move: Option<BalanceMove>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetReplicas {
    pub topic: String,
    pub partition: i32,
    /// The brokers that are to host the replicas, the preferred leader first; `None` cancels the
    /// reassignment in progress.
    pub replicas: Option<Vec<NodeId>>,
}

/// Reports, on behalf of the partition's leader, that its target replicas are in place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompleteReassignment {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The members of its Raft group, when no other broker has its log.
    #[serde(rename = "held_by")]
    pub members: Vec<(NodeId, Uuid)>,
    /// The epoch in which it leads.
    #[serde(default)]
    pub leader_epoch: LeaderEpoch,
}

/// Moves a broker's replicas to its current log directory, where they start empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplaceLogDirectory {
    pub broker: NodeId,
    /// The epoch of its registration.
    pub broker_epoch: BrokerEpoch,
}

/// Reports that a broker has lost the logs of these partitions with one of its further directories.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportLostReplicas {
    pub broker: NodeId,
    /// At most [`PARTITIONS_PER_REQUEST_MAX`].
    pub partitions: Vec<(TopicId, i32)>,
}

/// How many partitions one request changes; it is repeated until there are none left.
pub const PARTITIONS_PER_REQUEST_MAX: usize = 500;

impl AlterReassignments {
    /// The records and the outcome for each partition, in the order of the request.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<Result<(), MetadataError>>) {
        let may_change_factor = self.allow_replication_factor_change;
        let mut records = Vec::new();
        let mut witnesses = WitnessPlacer::new(image);
        let decided = self.partitions.into_iter().map(|request| {
            let (topic, partition) = find(image, &request)?;
            if self.balance_move.is_some()
                && partition.is_being_reassigned()
                && partition.last_move.is_none()
            {
                return Err(MetadataError::from_code(ErrorCode::ReassignmentInProgress));
            }
            if self.choice == ReplicaChoice::Released {
                let next = PartitionRegistration {
                    is_placed_automatically: true,
                    ..partition.clone()
                };
                records.extend(
                    (next != *partition).then(|| record(topic.id, request.partition, next)),
                );
                return Ok(());
            }
            // The balancer must not repeat a move of its own that somebody has canceled.
            let is_by_cluster = self.is_growth
                || self.balance_move.is_some()
                || self.choice == ReplicaChoice::Planned
                || request.replicas.is_none() && partition.last_move.is_none();
            let mut next = match request.replicas {
                Some(replicas) => {
                    let next = assign(image, partition, &replicas, may_change_factor)?;
                    let keeps_factor =
                        next.target_members().count() == partition.target_members().count();
                    PartitionRegistration {
                        auto_replication_factor: partition.auto_replication_factor
                            && (self.is_growth || keeps_factor),
                        ..next
                    }
                }
                None => cancel(partition)?,
            };
            // A move must not lower the number of failures that the partition tolerates.
            if partition.target_voters().len() > 2 || !partition.witnesses.is_empty() {
                witnesses.follow_move(&mut next);
            }
            if next != *partition {
                next.is_placed_automatically &= is_by_cluster;
                next.last_move = self.balance_move.clone().map(Arc::new);
                records.push(record(topic.id, request.partition, next));
            }
            Ok(())
        });
        let outcomes: Vec<_> = decided.collect();
        if fits(&records) {
            return (records, outcomes);
        }
        let too_large = Err(too_large(
            "the request is too large: split it into smaller ones",
        ));
        (Vec::new(), vec![too_large; outcomes.len()])
    }
}

pub(super) fn record(
    topic_id: TopicId,
    partition: i32,
    state: PartitionRegistration,
) -> MetadataRecord {
    MetadataRecord::Partition(PartitionRecord {
        partition,
        topic_id,
        state,
    })
}

fn find<'i>(
    image: &'i MetadataImage,
    request: &TargetReplicas,
) -> Result<(&'i TopicImage, &'i PartitionRegistration), MetadataError> {
    let topic = image.topic(&request.topic);
    let found = topic.and_then(|topic| Some((&**topic, topic.partition(request.partition)?)));
    found.ok_or_else(|| MetadataError::from_code(ErrorCode::UnknownTopicOrPartition))
}

/// Starts a reassignment to these replicas, also from within another one.
fn assign(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    replicas: &[NodeId],
    may_change_factor: bool,
) -> Result<PartitionRegistration, MetadataError> {
    check(image, replicas)?;
    let factor = partition.target_members().count();
    if !may_change_factor && replicas.len() != factor {
        return Err(MetadataError::new(
            ErrorCode::InvalidReplicationFactor,
            format!(
                "the assignment has {} replica(s), but the partition's replication factor is {factor}",
                replicas.len()
            ),
        ));
    }
    let group_id = partition.group_id;
    let mut next = PartitionRegistration {
        replicas: Vec::new(),
        directories: Vec::new(),
        adding: Vec::new(),
        removing: Vec::new(),
        ..partition.clone()
    };
    for node in replicas {
        let known = partition.directory(*node);
        if known.is_none() && image.is_cordoned(*node) {
            let message = format!(
                "cannot assign a replica to broker {node}, because its log directory is cordoned"
            );
            return Err(MetadataError::new(
                ErrorCode::InvalidReplicaAssignment,
                message,
            ));
        }
        if known.is_none() || partition.adding.contains(node) {
            next.adding.push(*node);
        }
        let new = || {
            image
                .broker(*node)
                .map(|broker| directory_for(broker, group_id))
        };
        next.replicas.push(*node);
        next.directories
            .push(known.or_else(new).unwrap_or_default());
    }
    for (node, directory) in partition
        .members()
        .filter(|(node, _)| !replicas.contains(node))
    {
        if partition.adding.contains(&node) {
            next.possibly_empty.push(node);
        }
        next.removing.push(node);
        next.replicas.push(node);
        next.directories.push(directory);
    }
    Ok(next)
}

fn check(image: &MetadataImage, replicas: &[NodeId]) -> Result<(), MetadataError> {
    let invalid = |message| {
        Err(MetadataError::new(
            ErrorCode::InvalidReplicaAssignment,
            message,
        ))
    };
    if replicas.is_empty() {
        return invalid("the assignment must have at least one replica".to_owned());
    }
    let mut seen = BTreeSet::new();
    for node in replicas {
        if image.broker(*node).is_none() {
            return invalid(format!(
                "cannot assign a replica to broker {node}, which is not registered"
            ));
        }
        if !seen.insert(node) {
            return invalid(format!("the assignment lists broker {node} more than once"));
        }
    }
    Ok(())
}

/// Cancels a reassignment: the partition returns to its previous replicas.
fn cancel(partition: &PartitionRegistration) -> Result<PartitionRegistration, MetadataError> {
    if !partition.is_being_reassigned() {
        return Err(MetadataError::from_code(
            ErrorCode::NoReassignmentInProgress,
        ));
    }
    let is_new = |(node, _): &(NodeId, Uuid)| partition.adding.contains(node);
    let (new, old): (Vec<_>, Vec<_>) = partition.members().partition(is_new);
    if old.is_empty() {
        return Err(MetadataError::new(
            ErrorCode::InvalidReplicaAssignment,
            "the reassignment cannot be cancelled, because none of the original replicas remain",
        ));
    }
    let removing: Vec<_> = new.iter().map(|(node, _)| *node).collect();
    // They may not have been created yet.
    let emptied = [&partition.possibly_empty[..], &removing[..]].concat();
    let (replicas, directories) = old.into_iter().chain(new).unzip();
    Ok(PartitionRegistration {
        replicas,
        directories,
        adding: Vec::new(),
        removing,
        possibly_empty: emptied,
        ..partition.clone()
    })
}

impl CompleteReassignment {
    /// The record, if `held_by` matches the latest target.
    pub(crate) fn decide(self, image: &MetadataImage) -> Option<MetadataRecord> {
        let partition = image.partition(self.topic_id, self.partition)?;
        let wanted = BTreeSet::from_iter(partition.target_voters());
        if wanted != self.members.into_iter().collect() || !partition.is_changing_members() {
            return None;
        }
        // A leader from before an unclean election knows nothing about the present members.
        let forced = partition.forced_leader.as_ref();
        if forced.is_some_and(|it| self.leader_epoch < it.term) {
            return None;
        }
        let mut lost = partition
            .target_members()
            .filter(|(_, directory)| *directory == LOST_DIRECTORY);
        let settled = if partition.has_replica_to_rebuild() {
            // The group has forgotten them: now they may start empty.
            lost.try_fold(partition.clone(), |next, (node, _)| {
                with_new_directory(image, &next, node)
            })?
        } else {
            partition.after_reassignment()
        };
        Some(record(self.topic_id, self.partition, settled))
    }
}

impl ReportLostReplicas {
    pub(crate) fn decide(self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let lose = |(topic_id, number): (TopicId, i32)| {
            let mut next = image.partition(topic_id, number)?.clone();
            let at = next.replicas.iter().position(|it| *it == self.broker)?;
            *next.directories.get_mut(at)? = LOST_DIRECTORY;
            Some(record(topic_id, number, next))
        };
        let partitions = self.partitions.into_iter().take(PARTITIONS_PER_REQUEST_MAX);
        partitions.filter_map(lose).collect()
    }
}

impl ReplaceLogDirectory {
    /// The records for some of the replicas, if there are any. A replica with the only data of its
    /// partition is not moved.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        check_epoch(image, self.broker, self.broker_epoch)?;
        let mut records: Vec<MetadataRecord> = replicas_in_lost_directories(image, image.topics())
            .filter(|(node, ..)| *node == self.broker)
            .take(PARTITIONS_PER_REQUEST_MAX)
            .filter_map(|(node, topic, number)| {
                let partition = with_new_directory(image, topic.partition(number)?, node)?;
                Some(record(topic.id, number, partition))
            })
            .collect();
        while !fits(&records) {
            records.truncate(records.len() / 2);
        }
        Ok(records)
    }
}

/// Replicas in log directories that their brokers no longer have, if another replica of the
/// partition has its data.
pub fn replicas_in_lost_directories<'a>(
    image: &'a MetadataImage,
    topics: impl Iterator<Item = &'a std::sync::Arc<TopicImage>>,
) -> impl Iterator<Item = (NodeId, &'a TopicImage, i32)> {
    topics.flat_map(move |topic| {
        let partitions = topic.partitions.iter().zip(0..);
        partitions.flat_map(move |(partition, number)| {
            let misplaced = partition.members().filter(move |(node, directory)| {
                let broker = image.broker(*node);
                broker.is_some_and(|broker| !broker.directories.contains(directory))
                    && *directory != LOST_DIRECTORY
                    && partition
                        .replicas
                        .iter()
                        .any(|other| other != node && !partition.may_begin_empty(*other))
            });
            misplaced.map(move |(node, _)| (node, &**topic, number))
        })
    })
}

fn with_new_directory(
    image: &MetadataImage,
    partition: &PartitionRegistration,
    node: NodeId,
) -> Option<PartitionRegistration> {
    let directory = directory_for(image.broker(node)?, partition.group_id);
    let mut next = partition.clone();
    let at = next.replicas.iter().position(|replica| *replica == node)?;
    *next.directories.get_mut(at)? = directory;
    if !next.possibly_empty.contains(&node) {
        next.possibly_empty.push(node);
    }
    // The new replica is not the one that was chosen.
    if let Some(forced) = next.forced_leader.as_mut().filter(|it| it.node == node) {
        Arc::make_mut(forced).node = NodeId::NONE;
    }
    Some(next)
}

#[cfg(test)]
mod tests;
