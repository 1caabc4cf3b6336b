//! The object store: claiming it, restoring a cluster from it, and what brokers ask before they delete from it.

use std::sync::Arc;

use ottla_protocol::{ErrorCode, Offset, TopicId};
use serde::{Deserialize, Serialize};

use super::partition_plan::too_large;
use super::topic_plan::TopicPlan;
use super::{CreationDefaults, MetadataError, TopicSpec};
use crate::config::{InvalidConfig, TopicConfig};
use crate::image::{MetadataImage, TopicImage, TopicOrigin};
use crate::record::{
    MetadataRecord, StoreState, StoreStateRecord, TIERING_LEVEL, TopicOriginRecord, decode,
};
use crate::topic_name::is_internal;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum AlterStore {
    SetState(StoreState),
    /// Encoded records of the cluster that is being restored.
    ImportRecords(Vec<Vec<u8>>),
    RestoreTopic {
        topic: TopicSpec,
        origin: Option<TopicOrigin>,
        #[serde(skip)] // the broker that applies the request uses its own
        defaults: Arc<CreationDefaults>,
    },
}

impl AlterStore {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        check_brokers_read_tiering(image)?;
        let invalid = |text: String| MetadataError::new(ErrorCode::InvalidRequest, text);
        let records = match self {
            AlterStore::SetState(state) if state <= image.store_state() => Vec::new(),
            AlterStore::SetState(StoreState::Restoring) if image.topic_count() > 0 => {
                return Err(invalid(
                    "only a cluster without topics can be restored".into(),
                ));
            }
            AlterStore::SetState(state) => {
                vec![MetadataRecord::StoreState(StoreStateRecord { state })]
            }
            _ if image.store_state() != StoreState::Restoring => {
                return Err(invalid("the cluster is not being restored".into()));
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
                defaults,
            } => {
                let mut plan = TopicPlan::new(image, &defaults);
                plan.create(&topic)?;
                let mut records = plan.into_records(&fits)?;
                records.extend(origin.map(|origin| {
                    MetadataRecord::TopicOrigin(TopicOriginRecord {
                        topic_id: topic.id,
                        origin,
                    })
                }));
                records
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

/// An error if a registered broker would stop at the records and frames of [`TIERING_LEVEL`].
pub fn check_brokers_read_tiering(image: &MetadataImage) -> Result<(), MetadataError> {
    image.broker_below(TIERING_LEVEL).map_or(Ok(()), |broker| {
        let text = format!(
            "broker {} is too old for tiered storage and clones: upgrade it to a newer Ottla \
            version. If that broker no longer exists, unregister it",
            broker.id
        );
        Err(MetadataError::new(ErrorCode::UnsupportedVersion, text))
    })
}

/// Whether a topic may get a configuration. `before` is the topic as it is, or the source of a clone.
pub(super) fn check_tiering(
    image: &MetadataImage,
    name: &str,
    before: Option<&TopicImage>,
    next: &TopicConfig,
) -> Result<(), MetadataError> {
    let reason = if next.remote_storage_enable {
        if !is_internal(name) {
            return check_brokers_read_tiering(image);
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
    use crate::operations::RegisterBroker;
    use crate::record::{ConfigRecord, REGISTRY_LEVEL, RemoveTopicRecord, TopicRecord};
    use crate::testing::{cluster, registration, topic_id};

    #[test]
    fn older_brokers_and_a_store_exclude_each_other() {
        let older = || {
            MetadataInput::RegisterBroker(RegisterBroker {
                record_level: REGISTRY_LEVEL,
                ..registration(2)
            })
        };
        let claim = || MetadataInput::AlterStore(AlterStore::SetState(StoreState::Claimed));
        let mut mixed = cluster(1);
        assert!(matches!(
            mixed.execute(older()),
            MetadataReply::RegisterBroker(Ok(_))
        ));
        assert!(matches!(
            mixed.execute(claim()),
            MetadataReply::AlterStore(Err(_))
        ));
        let mut upgraded = cluster(1);
        assert!(matches!(
            upgraded.execute(claim()),
            MetadataReply::AlterStore(Ok(()))
        ));
        assert!(matches!(
            upgraded.execute(older()),
            MetadataReply::RegisterBroker(Err(_))
        ));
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
