//! The decisions of disaster recovery: giving up lost brokers, forcing leaders, and separating a copy from its original.
//!
//! Brokers inspect the logs and choose the leaders. These operations check that the choice still fits the metadata.

use std::sync::Arc;

use ottla_protocol::extensions::jobs::forwarding_group;
use ottla_protocol::extensions::links;
use ottla_protocol::extensions::recovery::{BackupContinuation, ForcedLeader};
use ottla_protocol::{BrokerEpoch, ErrorCode, NodeId, Offset, TopicId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::MetadataError;
use super::replicas::record;
use super::tiering::pause_record;
use super::witnesses::has_place_for;
use crate::config::forwarding_targets;
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration, ResourceType};
use crate::placement::directory_for;
use crate::record::{
    BrokerRegistrationChangeRecord, ClusterRecord, ConfigRecord, MetadataRecord, ProducerIdsRecord,
    RecoveryRecord, SchemaContextRecord,
};
use crate::registry::DEFAULT_CONTEXT;

/// More IDs than a cluster can have given out in the part of its metadata that was lost.
pub const PRODUCER_IDS_SKIPPED: i64 = 1 << 32;
pub const SCHEMA_IDS_SKIPPED: i32 = 100_000;
/// The number of leaders that one request forces.
pub const FORCED_LEADERS_PER_REQUEST_MAX: usize = 200;

/// Declares log directories lost, and fences their brokers. Repeating it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RevokeDirectories {
    pub directories: Vec<Uuid>,
    /// Whether the end of the metadata log may be lost, and with it the record of producer and schema IDs.
    pub skips_ids: bool,
}

/// Lets one replica of each of these partitions continue alone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForceLeaders {
    /// At most [`FORCED_LEADERS_PER_REQUEST_MAX`].
    pub partitions: Vec<ChosenLeader>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChosenLeader {
    pub topic_id: TopicId,
    pub partition: i32,
    pub leader: ForcedLeader,
    /// The replicas whose logs were compared, each with its log directory.
    pub surveyed: Vec<(NodeId, Uuid)>,
    /// Replaces that of an earlier recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continuation: Option<BackupContinuation>,
}

impl RevokeDirectories {
    pub(crate) fn decide(self, image: &MetadataImage) -> Vec<MetadataRecord> {
        let is_lost = |broker: &BrokerRegistration| {
            let mut directories = broker.directories.iter();
            directories.any(|it| self.directories.contains(it))
        };
        let is_known = |id| image.revoked_directories().contains(id);
        if self.directories.iter().all(is_known) {
            return Vec::new();
        }
        let mut records = vec![MetadataRecord::Recovery(RecoveryRecord {
            revoked_directories: self.directories.clone(),
            ..RecoveryRecord::default()
        })];
        records.extend(image.brokers().filter(|it| is_lost(it)).map(fence));
        if self.skips_ids {
            records.extend(skip_ids(image));
        }
        records
    }
}

fn skip_ids(image: &MetadataImage) -> Vec<MetadataRecord> {
    let producers = MetadataRecord::ProducerIds(ProducerIdsRecord {
        broker_id: NodeId::NONE,
        broker_epoch: BrokerEpoch::NONE,
        next_producer_id: image
            .next_producer_id()
            .saturating_add(PRODUCER_IDS_SKIPPED),
    });
    let used = image.registry().to_records().filter_map(|it| match it {
        MetadataRecord::SchemaContext(context) => Some(context),
        _ => None,
    });
    // The first schema may have been among the lost records.
    let unused = (!image.registry().is_used()).then(|| SchemaContextRecord {
        context: DEFAULT_CONTEXT.to_owned(),
        last_id: 0,
        is_deleted: false,
    });
    let schemas = used.chain(unused).map(|context| {
        MetadataRecord::SchemaContext(SchemaContextRecord {
            last_id: context.last_id.saturating_add(SCHEMA_IDS_SKIPPED),
            ..context
        })
    });
    std::iter::once(producers).chain(schemas).collect()
}

impl ForceLeaders {
    /// The records, and the outcome for each partition in the order of the request.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
    ) -> (Vec<MetadataRecord>, Vec<Result<(), MetadataError>>) {
        let mut records = Vec::new();
        let chosen = self.partitions.into_iter();
        let outcomes = chosen.take(FORCED_LEADERS_PER_REQUEST_MAX).map(|chosen| {
            let next = chosen.decide(image)?;
            records.push(record(chosen.topic_id, chosen.partition, next));
            Ok(())
        });
        let outcomes = outcomes.collect();
        if !records.is_empty() {
            records.insert(0, MetadataRecord::Recovery(RecoveryRecord::default()));
        }
        (records, outcomes)
    }
}

impl ChosenLeader {
    fn decide(&self, image: &MetadataImage) -> Result<PartitionRegistration, MetadataError> {
        let outdated = |reason: String| {
            let message = format!("{reason}; check the partition again");
            MetadataError::new(ErrorCode::EligibleLeadersNotAvailable, message)
        };
        let partition = image.partition(self.topic_id, self.partition);
        let partition = partition
            .ok_or_else(|| MetadataError::from_code(ErrorCode::UnknownTopicOrPartition))?;
        let earlier = partition.forced_leader.as_ref();
        if earlier.is_some_and(|it| it.term >= self.leader.term) {
            return Err(outdated("another leader has just been chosen".to_owned()));
        }
        let mut missing = partition.members().filter(|it| !self.surveyed.contains(it));
        if let Some((node, _)) = missing.find(|member| is_in_service(image, *member)) {
            return Err(outdated(format!(
                "broker {node} is in service, but its replica was not considered"
            )));
        }
        let node = self.leader.node;
        let broker = image.broker(node).filter(|it| !it.fenced);
        let broker = broker.ok_or_else(|| outdated(format!("broker {node} is out of service")))?;
        let mut next = partition.clone();
        let is_there = |directory| broker.directories.contains(&directory);
        if !partition.directory(node).is_some_and(is_there) {
            if self.leader.last_entry.is_some() {
                return Err(outdated(format!("broker {node} has lost its replica")));
            }
            place_empty_replica(&mut next, broker);
        }
        // This replica now defines what the partition has, and others are rebuilt from it.
        next.adding.retain(|it| *it != node);
        next.possibly_empty.retain(|it| *it != node);
        next.forced_leader = Some(Arc::new(self.leader));
        next.continuation = self.continuation.map(Arc::new);
        Ok(next)
    }
}

/// Whether the broker of a replica or witness is not fenced, and still has the log directory with its log.
pub fn is_in_service(image: &MetadataImage, (member, directory): (NodeId, Uuid)) -> bool {
    let broker = image.broker(member.host());
    broker.is_some_and(|it| !it.fenced && it.directories.contains(&directory))
}

/// Puts a new replica in the place of the broker's lost one, or else in the place of the first.
fn place_empty_replica(partition: &mut PartitionRegistration, broker: &BrokerRegistration) {
    let own = partition.replicas.iter().position(|it| *it == broker.id);
    let at = own.unwrap_or(0);
    let replaced = std::mem::replace(&mut partition.replicas[at], broker.id);
    partition.directories[at] = directory_for(broker, partition.group_id);
    if replaced != broker.id {
        partition.adding.retain(|it| *it != replaced);
        partition.removing.retain(|it| *it != replaced);
        partition.possibly_empty.retain(|it| *it != replaced);
        if partition
            .witness()
            .is_some_and(|it| !has_place_for(partition, it.broker))
        {
            partition
                .witnesses
                .iter_mut()
                .for_each(|it| it.is_being_removed = true);
        }
    }
}

/// Gives a copy of a cluster its own ID. All brokers are fenced until their copies register, so that no client is sent
/// to an original. All jobs and links are paused, because they would use the original's endpoints, tables and sources.
pub(super) fn records_of_copy(
    image: &MetadataImage,
    cluster_id: String,
    next_offset: Offset,
) -> Vec<MetadataRecord> {
    let copied = MetadataRecord::Recovery(RecoveryRecord {
        copied_at: BrokerEpoch(next_offset.0),
        ..RecoveryRecord::default()
    });
    let renamed = MetadataRecord::Cluster(ClusterRecord {
        cluster_id: Some(cluster_id),
        next_group_id: None,
    });
    let fenced = image.brokers().map(fence);
    let waiting = image
        .job_topics()
        .filter(|it| forwarding_targets(&it.configs).next().is_some());
    let jobs = image
        .defined_jobs()
        .map(|(group, _)| group.to_owned())
        .chain(waiting.map(|it| forwarding_group(&it.name)));
    let links = image.link_configs().map(|(name, _)| {
        MetadataRecord::Config(ConfigRecord {
            resource_type: ResourceType::Link.code(),
            resource_name: name.to_owned(),
            name: links::PAUSED.to_owned(),
            value: Some(true.to_string()),
        })
    });
    [copied, renamed]
        .into_iter()
        .chain(fenced)
        .chain(jobs.map(pause_record))
        .chain(links)
        .collect()
}

fn fence(broker: &Arc<BrokerRegistration>) -> MetadataRecord {
    MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
        fenced: Some(true),
        ..BrokerRegistrationChangeRecord::unchanged(broker.id, broker.epoch)
    })
}

#[cfg(test)]
mod tests;
