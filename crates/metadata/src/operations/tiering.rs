//! The object store: claiming it, proving the ownership, restoring from it, and what brokers ask before they delete from it.

use std::sync::Arc;

use ottla_protocol::extensions::jobs::{FORWARD_TO, PAUSED, forwarding_group};
use ottla_protocol::extensions::recovery::BackupContinuation;
use ottla_protocol::{BrokerEpoch, ErrorCode, Offset, TopicId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::clones::GENERATIONS_MAX;
use super::partition_plan::too_large;
use super::replicas::record;
use super::topic_plan::TopicPlan;
use super::{CreationDefaults, MetadataError, TopicSpec};
use crate::config::{BACKUP_SOURCE, InvalidConfig, TopicConfig};
use crate::image::{MetadataImage, PartitionRegistration, ResourceType, TopicImage, TopicOrigin};
use crate::record::{
    ConfigRecord, MetadataRecord, StoreBackupsRecord, StoreOwnershipRecord, StoreProof, StoreState,
    StoreStateRecord, TopicOriginRecord, decode,
};
use crate::topic_name::is_internal;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum AlterStore {
    SetState(StoreState),
    /// Encoded records of the cluster that is being restored.
    ImportRecords(Vec<Vec<u8>>),
    /// Part of the restore of a cluster, or a new topic that shares the stored segments of its origin's sources.
    RestoreTopic {
        topic: TopicSpec,
        origin: Option<TopicOrigin>,
        /// The topic whose backup has the records. Partitions serve nobody until they reach the ends in `origin`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        backup_source: Option<TopicId>,
        #[serde(skip)] // the broker that applies the request uses its own
        defaults: Arc<CreationDefaults>,
    },
    /// Replaces the proof whose ID is `previous`, which is nil before the first proof.
    AdvanceProof {
        generation: u64,
        id: Uuid,
        previous: Uuid,
    },
    /// Replaces any proof, and pauses the store until the adoption is complete.
    Adopt {
        generation: u64,
        id: Uuid,
    },
    SetPaused(bool),
    /// Precedes the first backup of a topic.
    BeginBackups,
    /// All partitions of the topic have been restored from a backup.
    FinishRestore(TopicId),
    /// Begins or ends the continuation of a partition from its backup, unless that is no longer `previous`.
    SetContinuation {
        topic_id: TopicId,
        partition: i32,
        previous: Option<BackupContinuation>,
        next: Option<BackupContinuation>,
    },
}

fn invalid(text: impl Into<String>) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidRequest, text.into())
}

fn state_record(state: StoreState) -> MetadataRecord {
    MetadataRecord::StoreState(StoreStateRecord { state })
}

impl AlterStore {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        let ownership = image.store_ownership();
        let records = match self {
            AlterStore::SetState(state) if state <= image.store_state() => Vec::new(),
            AlterStore::SetState(StoreState::Restoring) if image.topic_count() > 0 => {
                return Err(invalid("only a cluster without topics can be restored"));
            }
            AlterStore::SetState(state) => vec![state_record(state)],
            AlterStore::AdvanceProof { previous, .. }
                if ownership.is_paused
                    || ownership.proof.map_or(Uuid::nil(), |proof| proof.id) != previous =>
            {
                return Err(invalid(
                    "the ownership of the object store was changed by another request",
                ));
            }
            AlterStore::AdvanceProof {
                generation,
                id,
                previous,
            } => set_ownership(
                image,
                false,
                Some(new_proof(image, generation, id, Some(previous))),
            )?,
            AlterStore::Adopt { generation, id } => {
                let mut records =
                    set_ownership(image, true, Some(new_proof(image, generation, id, None)))?;
                records.push(state_record(StoreState::Claimed));
                records
            }
            AlterStore::SetPaused(is_paused) if is_paused == ownership.is_paused => Vec::new(),
            AlterStore::SetPaused(is_paused) => set_ownership(image, is_paused, ownership.proof)?,
            AlterStore::ImportRecords(_) if image.store_state() != StoreState::Restoring => {
                return Err(invalid("the cluster is not being restored"));
            }
            AlterStore::ImportRecords(encoded) => encoded
                .iter()
                .map(|it| decode(it))
                .collect::<Result<_, _>>()
                .map_err(|error| invalid(error.to_string()))?,
            AlterStore::RestoreTopic { topic, .. } if image.topic_by_id(topic.id).is_some() => {
                Vec::new()
            }
            AlterStore::RestoreTopic {
                topic,
                origin,
                backup_source,
                defaults,
            } => {
                if image.store_state() != StoreState::Restoring {
                    check_restore_of_one_topic(image, &topic, origin.as_ref(), backup_source)?;
                }
                let mut plan = TopicPlan::for_restore(image, &defaults);
                plan.create(&topic)?;
                let mut records = plan.into_records(&fits)?;
                records.extend(origin.map(|origin| {
                    MetadataRecord::TopicOrigin(TopicOriginRecord {
                        topic_id: topic.id,
                        origin,
                    })
                }));
                if let Some(source) = backup_source {
                    records.extend(begin_backups(image));
                    records.push(source_record(&topic.name, Some(source)));
                    records.extend(job_pause(&topic));
                }
                records
            }
            AlterStore::BeginBackups => Vec::from_iter(begin_backups(image)),
            AlterStore::FinishRestore(id) => {
                let restored = image.backup_restores().filter(|it| it.0.id == id);
                Vec::from_iter(restored.map(|it| source_record(&it.0.name, None)))
            }
            AlterStore::SetContinuation {
                topic_id,
                partition,
                previous,
                next,
            } => {
                let present = image.partition(topic_id, partition);
                let present = present.filter(|it| it.continuation.as_deref() == previous.as_ref());
                let present = present.ok_or_else(|| {
                    invalid("the partition has changed in the meantime: check it again")
                })?;
                let changed = PartitionRegistration {
                    continuation: next.map(Arc::new),
                    ..present.clone()
                };
                vec![record(topic_id, partition, changed)]
            }
        };
        if fits(&records) {
            Ok(records)
        } else {
            Err(too_large(
                "the cluster metadata cannot be restored, because it is too large for one record batch",
            ))
        }
    }
}

fn begin_backups(image: &MetadataImage) -> Option<MetadataRecord> {
    (!image.has_used_backups()).then_some(MetadataRecord::StoreBackups(StoreBackupsRecord))
}

fn source_record(topic: &str, source: Option<TopicId>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: ResourceType::Topic.code(),
        resource_name: topic.to_owned(),
        name: BACKUP_SOURCE.to_owned(),
        value: source.map(|it| it.to_string()),
    })
}

/// The job of a restored waiting topic would deliver records again, so an operator has to resume it.
fn job_pause(topic: &TopicSpec) -> Option<MetadataRecord> {
    let is_target = |(name, value): &(String, Option<String>)| {
        name == FORWARD_TO && value.as_ref().is_some_and(|it| !it.trim().is_empty())
    };
    let is_waiting = topic.configs.iter().any(is_target);
    is_waiting.then(|| pause_record(forwarding_group(&topic.name)))
}

/// Pauses the job that uses this group.
pub(super) fn pause_record(group: String) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: ResourceType::Group.code(),
        resource_name: group,
        name: PAUSED.to_owned(),
        value: Some(true.to_string()),
    })
}

fn new_proof(
    image: &MetadataImage,
    generation: u64,
    id: Uuid,
    previous: Option<Uuid>,
) -> StoreProof {
    StoreProof {
        generation,
        id,
        broker_epoch: newest_broker_epoch(image),
        previous,
    }
}

/// The epoch of the broker that has started last.
pub fn newest_broker_epoch(image: &MetadataImage) -> BrokerEpoch {
    let epochs = image.brokers().map(|broker| broker.epoch);
    epochs.max().unwrap_or(BrokerEpoch::NONE)
}

fn set_ownership(
    image: &MetadataImage,
    is_paused: bool,
    proof: Option<StoreProof>,
) -> Result<Vec<MetadataRecord>, MetadataError> {
    if image.store_state() == StoreState::Restoring {
        return Err(invalid("the cluster is being restored"));
    }
    let record = StoreOwnershipRecord { is_paused, proof };
    Ok(vec![MetadataRecord::StoreOwnership(record)])
}

fn check_restore_of_one_topic(
    image: &MetadataImage,
    topic: &TopicSpec,
    origin: Option<&TopicOrigin>,
    backup_source: Option<TopicId>,
) -> Result<(), MetadataError> {
    let sources = origin.map_or(0, |origin| origin.sources.len());
    // A late request of a completed restore must not bring back a topic that was deleted since.
    let is_of_cluster = sources == 0 && backup_source.is_none_or(|it| it == topic.id);
    if is_of_cluster || image.has_recorded_deletion(topic.id) {
        Err(invalid("the cluster is not being restored"))
    } else if sources > GENERATIONS_MAX {
        Err(invalid(format!(
            "the topic cannot be restored, because a chain of clones and restored topics is limited to \
             {GENERATIONS_MAX} generations"
        )))
    } else {
        Ok(())
    }
}

/// Asks who needs the objects of a partition.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct DescribeObjectUse {
    pub topic_id: TopicId,
    pub partition: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectUse {
    /// `None` if there is no such topic.
    pub is_tiered: Option<bool>,
    /// The highest offset at which a clone was made, directly or not.
    pub shared_below: Offset,
}

impl DescribeObjectUse {
    pub fn decide(self, image: &MetadataImage) -> ObjectUse {
        let clones = image
            .topics()
            .filter_map(|it| it.origin.as_ref())
            .filter(|it| it.sources.contains(&self.topic_id));
        ObjectUse {
            is_tiered: image.topic_by_id(self.topic_id).map(|it| it.is_tiered()),
            shared_below: clones
                .filter_map(|it| it.end_offset(self.partition))
                .max()
                .unwrap_or_default(),
        }
    }
}

/// Whether a topic may get a configuration. `before` is the topic as it is, or the source of a clone.
pub(super) fn check_tiering(
    name: &str,
    before: Option<&TopicImage>,
    next: &TopicConfig,
) -> Result<(), MetadataError> {
    let reason = if next.remote_storage_enable {
        if !is_internal(name) {
            return Ok(());
        }
        "internal topics cannot have remote.storage.enable=true"
    } else {
        if !before.is_some_and(TopicImage::is_tiered) || next.remote_log_delete_on_disable {
            return Ok(());
        }
        "switching remote.storage.enable off deletes the records that are only in the object store. To confirm \
         the deletion, also set remote.log.delete.on.disable=true. To stop uploading but keep those records, \
         set remote.log.copy.disable=true instead"
    };
    Err(InvalidConfig::Tiering(reason.to_owned()).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::record::{ConfigRecord, RemoveTopicRecord, TopicRecord};
    use crate::testing::{MetadataHarness, cluster, topic_id};

    fn is_accepted(harness: &mut MetadataHarness, change: AlterStore) -> bool {
        harness.execute(MetadataInput::AlterStore(change)) == MetadataReply::AlterStore(Ok(()))
    }

    fn advance(previous: u128, id: u128) -> AlterStore {
        AlterStore::AdvanceProof {
            generation: 1,
            id: Uuid::from_u128(id),
            previous: Uuid::from_u128(previous),
        }
    }

    #[test]
    fn a_proof_follows_only_the_current_one_and_not_during_a_pause() {
        let mut harness = cluster(2);
        let adopt = AlterStore::Adopt {
            generation: 9,
            id: Uuid::from_u128(7),
        };
        for (change, expected) in [
            (advance(0, 1), true),
            (advance(0, 2), false),
            (advance(1, 2), true),
            (adopt, true),
            (advance(7, 8), false),
            (AlterStore::SetPaused(false), true),
            (advance(2, 3), false),
            (advance(7, 8), true),
        ] {
            assert_eq!(
                is_accepted(&mut harness, change.clone()),
                expected,
                "{change:?}"
            );
        }
        let image = harness.state();
        let proof = image.store_ownership().proof.unwrap();
        assert!(
            image
                .brokers()
                .all(|broker| broker.epoch <= proof.broker_epoch)
        );
        let mut replayed = MetadataImage::default();
        image
            .to_records()
            .for_each(|record| replayed.apply(&record));
        assert_eq!(replayed.store_ownership(), image.store_ownership());
    }

    #[test]
    fn the_deletion_of_a_tiered_topic_is_remembered_also_in_a_snapshot() {
        let mut image = MetadataImage::default();
        let state = StoreState::Claimed;
        image.apply(&MetadataRecord::StoreState(StoreStateRecord { state }));
        for (number, config) in [(1, "remote.storage.enable"), (2, "preallocate")] {
            let (name, topic_id) = ("t".to_owned(), topic_id(number));
            image.apply(&MetadataRecord::Topic(TopicRecord {
                name: name.clone(),
                topic_id,
            }));
            image.apply(&MetadataRecord::Config(ConfigRecord {
                resource_type: crate::image::ResourceType::Topic.code(),
                resource_name: name,
                name: config.to_owned(),
                value: Some("true".to_owned()),
            }));
            assert!(!image.has_recorded_deletion(topic_id));
            image.apply(&MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id }));
        }
        let mut replayed = MetadataImage::default();
        image
            .to_records()
            .for_each(|record| replayed.apply(&record));
        assert_eq!(replayed, image);
        let recorded = [1, 2, 3].map(|number| image.has_recorded_deletion(topic_id(number)));
        assert_eq!(recorded, [true, false, false]);
    }
}
