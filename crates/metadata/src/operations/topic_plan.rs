//! The new topics of a request, planned one after the other. Error messages that scripts may match
//! are Kafka's own texts.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::jobs::FORWARD_TO;
use ottla_protocol::extensions::links::MIRROR;
use ottla_protocol::types::TopicId;

use super::doubling::{check_moved_keys, settle_growth};
use super::forwarding::ForwardingPlan;
use super::internal_topics::check_fixed_configs;
use super::links::{mirrored_id, settle_mirror};
use super::partition_plan::PartitionPlan;
use super::tiering::check_tiering;
use super::{CreatedTopicDescription, CreationDefaults, MetadataError, TopicSpec};
use crate::config::InvalidConfig;
use crate::config::{MIRROR_HISTORY, key_index_config};
use crate::image::TopicOrigin;
use crate::image::{Configs, MetadataImage, ResourceType, TopicImage};
use crate::placement::PartitionAssignment;
use crate::policy::{TopicFacts, TopicPolicies};
use crate::record::{ConfigRecord, MetadataRecord, TopicOriginRecord, TopicRecord};
use crate::topic_name::{CLUSTER_METADATA, TopicName, with_fixed_configs};

/// The topics planned so far.
pub(super) struct TopicPlan<'a> {
    image: &'a MetadataImage,
    defaults: &'a CreationDefaults,
    partitions: PartitionPlan<'a>,
    ids: BTreeSet<TopicId>,
    /// It is `None` for topics that return from the object store as they were.
    policies: Option<TopicPolicies<'a>>,
    pub(super) forwarding: ForwardingPlan<'a>,
    /// The mirror whose place the plan's only topic takes.
    replaced: Option<&'a TopicImage>,
}

impl<'a> TopicPlan<'a> {
    pub(super) fn new(image: &'a MetadataImage, defaults: &'a CreationDefaults) -> Self {
        let partitions = PartitionPlan::new(image, defaults);
        Self {
            image,
            defaults,
            partitions,
            ids: BTreeSet::new(),
            policies: Some(TopicPolicies::new(image, defaults)),
            forwarding: ForwardingPlan::new(image),
            replaced: None,
        }
    }

    /// A plan to which neither the rules for topics nor the limits of tenants apply.
    pub(super) fn for_restore(image: &'a MetadataImage, defaults: &'a CreationDefaults) -> Self {
        Self {
            policies: None,
            forwarding: ForwardingPlan::for_restore(image),
            ..Self::new(image, defaults)
        }
    }

    /// `image` lacks the mirror that is replaced.
    pub(super) fn for_replacement(
        image: &'a MetadataImage,
        defaults: &'a CreationDefaults,
        replaced: &'a TopicImage,
    ) -> Self {
        Self {
            replaced: Some(replaced),
            ..Self::for_restore(image, defaults)
        }
    }

    /// Adds a topic to the plan; on an error the plan is unchanged.
    pub(super) fn create(
        &mut self,
        topic: &TopicSpec,
    ) -> Result<CreatedTopicDescription, MetadataError> {
        let name = self.check_name(&topic.name)?;
        let completed = self.policies.as_mut().map(|it| it.with_defaults(topic));
        let topic = completed.as_ref().unwrap_or(topic);
        let clone = topic
            .clone_of
            .as_ref()
            .map(|it| it.resolve(self.image, topic))
            .transpose()?;
        let (source, topic) = clone
            .as_ref()
            .map_or((None, topic), |it| (Some(it.0), &it.1));
        let mut configs = self.check_configs(topic, source)?;
        // A replacement is the next generation of its mirror.
        let earlier = self.replaced.iter().flat_map(|it| it.configs.iter());
        let history = earlier.filter(|it| it.0 == MIRROR_HISTORY);
        let history = history.map(|(name, value)| (name.clone(), value.clone()));
        settle_mirror(self.image, &topic.name, &history.collect(), &mut configs)?;
        settle_growth(self.image, &topic.name, &mut configs)?;
        if let Some(source) = source {
            check_moved_keys(source, &configs)?;
        }
        let id = mirrored_id(self.image, &configs).unwrap_or(topic.id);
        let target = self.target_to_follow(&configs);
        let assignments = self.assign(topic, target.map(|it| it.partitions.len()))?;
        if let Some(target) = target.filter(|it| crate::config::is_compacted(&it.configs))
            && target.partitions.len() != assignments.len()
        {
            let text = format!(
                "a waiting topic needs as many partitions as its compacted target {} has ({}), or a delayed record could \
                 miss the partition of its key",
                target.name,
                target.partitions.len()
            );
            return Err(MetadataError::new(ErrorCode::InvalidPartitions, text));
        }
        self.check_id(id)?;
        self.partitions.check_limits(&topic.name, &assignments)?;
        self.forwarding.add(&topic.name, &configs)?;
        if let Some(policies) = &mut self.policies {
            let facts = TopicFacts {
                name: &topic.name,
                partitions: assignments.len(),
                replication_factor: assignments.first().map_or(0, |it| it.replicas.len()),
                configs: &configs,
            };
            policies.check(None, facts)?;
            if !self.image.follows_primary(&configs) {
                self.partitions
                    .take_from_owners(&topic.name, assignments.len())?;
            }
        }
        let created = CreatedTopicDescription {
            id,
            num_partitions: i32::try_from(assignments.len()).expect("partitions are bounded"),
            replication_factor: replication_factor(&assignments),
            configs,
        };
        self.ids.insert(id);
        let grows = topic.auto_replication_factor
            || topic.replication_factor == -1 && topic.assignments.is_empty();
        self.write(&name, &created);
        self.partitions
            .add(id, 0, assignments, grows, clone.is_none());
        let shares_records = |it: &TopicOrigin| {
            self.replaced.is_none() || it.end_offsets.iter().any(|end| end.0 > 0)
        };
        if let Some(origin) = clone.map(|it| it.2).filter(shares_records) {
            self.partitions
                .write(MetadataRecord::TopicOrigin(TopicOriginRecord {
                    topic_id: created.id,
                    origin,
                }));
        }
        Ok(created)
    }

    /// All records of the request, unless they exceed a limit.
    pub(super) fn into_records(
        self,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        self.partitions.into_records(fits)
    }

    fn check_name(&self, name: &str) -> Result<TopicName, MetadataError> {
        if name == CLUSTER_METADATA {
            return Err(MetadataError::new(
                ErrorCode::InvalidRequest,
                format!("the topic {CLUSTER_METADATA} cannot be created"),
            ));
        }
        let checked = TopicName::parse(name)?;
        if self.image.topic(name).is_some() {
            return Err(MetadataError::new(
                ErrorCode::TopicAlreadyExists,
                format!("Topic '{name}' already exists."),
            ));
        }
        // This comes first, because the next error would reveal a topic of the tenant.
        if let Some(owner) = self
            .image
            .tenants()
            .reserving(name)
            .filter(|_| self.policies.is_some())
        {
            return Err(MetadataError::new(
                ErrorCode::PolicyViolation,
                format!(
                    "the name {name} is reserved for {owner}, because Kafka does not distinguish '_' from '.' in topic names"
                ),
            ));
        }
        if let Some(other) = self.image.colliding_topic(name) {
            return Err(MetadataError::new(
                ErrorCode::InvalidTopicException,
                format!("Topic '{name}' collides with existing topic: {other}"),
            ));
        }
        Ok(checked)
    }

    fn check_configs(
        &self,
        topic: &TopicSpec,
        source: Option<&TopicImage>,
    ) -> Result<Configs, MetadataError> {
        let nulls = topic.configs.iter().filter(|(_, value)| value.is_none());
        let keys: Vec<String> = nulls.map(|(key, _)| key.clone()).collect();
        if !keys.is_empty() {
            return Err(InvalidConfig::Null { keys }.into());
        }
        let given = topic.configs.iter().cloned();
        let configs: Configs = given
            .filter_map(|(key, value)| Some((key, value?)))
            .collect();
        // A restored topic may have been altered by an earlier release.
        if self.policies.is_some() {
            let mut given = with_fixed_configs(&topic.name, Configs::new());
            given.extend(configs.clone());
            check_fixed_configs(&topic.name, &Configs::new(), &given)?;
        }
        let configs = with_fixed_configs(&topic.name, configs);
        if !configs.is_empty() {
            let config = self.defaults.configs.validate(&configs)?;
            check_tiering(&topic.name, source, &config)?;
        }
        Ok(configs)
    }

    fn check_id(&self, id: TopicId) -> Result<(), MetadataError> {
        if id.is_zero() || self.ids.contains(&id) || self.image.topic_by_id(id).is_some() {
            return Err(MetadataError::new(
                ErrorCode::UnknownServerError,
                format!("the topic ID {id} is already in use"),
            ));
        }
        Ok(())
    }

    /// The target of a new waiting topic, if a key keeps its partition there only with equal numbers of partitions.
    fn target_to_follow(&self, configs: &Configs) -> Option<&'a TopicImage> {
        let is_copy = self.policies.is_none() || configs.contains_key(MIRROR);
        let target = self.image.topic(configs.get(FORWARD_TO)?.trim())?;
        (!is_copy && key_index_config(&target.configs).is_none()).then_some(target)
    }

    fn assign(
        &self,
        topic: &TopicSpec,
        default_count: Option<usize>,
    ) -> Result<Vec<PartitionAssignment>, MetadataError> {
        if !topic.assignments.is_empty() {
            return self.assign_manually(topic);
        }
        let replicas = match topic.replication_factor {
            -1 => self
                .defaults
                .replication_factor_for(self.image.surviving_brokers().count()),
            factor => factor,
        };
        let partitions = match topic.num_partitions {
            -1 => default_count
                .and_then(|it| it.try_into().ok())
                .unwrap_or(self.defaults.partitions),
            count => count,
        };
        if replicas < 1 {
            return Err(MetadataError::new(
                ErrorCode::InvalidReplicationFactor,
                "Replication factor must be larger than 0, or -1 to use the default value.",
            ));
        }
        if partitions < 1 {
            return Err(MetadataError::new(
                ErrorCode::InvalidPartitions,
                "Number of partitions was set to an invalid non-positive value.",
            ));
        }
        let partitions = usize::try_from(partitions).expect("checked to be above 0");
        let replicas = usize::try_from(replicas).expect("checked to be above 0");
        self.partitions.place(partitions, replicas)
    }

    fn assign_manually(
        &self,
        topic: &TopicSpec,
    ) -> Result<Vec<PartitionAssignment>, MetadataError> {
        for (given, what) in [
            (i32::from(topic.replication_factor), "replication factor"),
            (topic.num_partitions, "number of partitions"),
        ] {
            if given != -1 {
                return Err(MetadataError::new(
                    ErrorCode::InvalidRequest,
                    format!("the {what} must be -1 when a manual replica assignment is given"),
                ));
            }
        }
        let numbered = topic
            .assignments
            .iter()
            .map(|one| (one.partition, &one.replicas));
        let by_number: BTreeMap<_, _> = numbered.collect();
        let without_gaps = by_number
            .keys()
            .copied()
            .eq((0..).take(topic.assignments.len()));
        if !without_gaps {
            return Err(MetadataError::new(
                ErrorCode::InvalidReplicaAssignment,
                "the partitions in a replica assignment must be numbered from 0, without gaps or duplicates",
            ));
        }
        self.partitions
            .place_manually(0, by_number.into_values(), None)
    }

    fn write(&mut self, name: &TopicName, created: &CreatedTopicDescription) {
        let (name, topic_id) = (name.as_str(), created.id);
        self.partitions.write(MetadataRecord::Topic(TopicRecord {
            name: name.to_owned(),
            topic_id,
        }));
        for (key, value) in &created.configs {
            self.partitions.write(MetadataRecord::Config(ConfigRecord {
                resource_type: ResourceType::Topic.code(),
                resource_name: name.to_owned(),
                name: key.clone(),
                value: Some(value.clone()),
            }));
        }
    }
}

fn replication_factor(assignments: &[PartitionAssignment]) -> i16 {
    let replicas = assignments.first().map_or(0, |first| first.replicas.len());
    i16::try_from(replicas).unwrap_or(i16::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::operations::CreateTopics;
    use crate::testing::*;

    fn with_configs(name: &str, configs: &[(&str, Option<&str>)]) -> TopicSpec {
        let configs = configs
            .iter()
            .map(|(key, value)| ((*key).into(), value.map(Into::into)));
        TopicSpec {
            configs: configs.collect(),
            ..new_topic(name, 1, 1)
        }
    }

    #[test]
    fn a_created_topic_has_partitions_replicas_directories_and_configs() {
        let mut harness = cluster(3);
        let topic = TopicSpec {
            configs: vec![("retention.ms".into(), Some(" 5 ".into()))],
            ..new_topic("orders", 2, 3)
        };
        let created = create_one(&mut harness, topic.clone()).unwrap();
        assert_eq!((created.num_partitions, created.replication_factor), (2, 3));
        let known = harness.state().topic("orders").unwrap();
        assert_eq!(known.id, topic.id);
        assert_eq!(known.configs["retention.ms"], " 5 ");
        assert_eq!(known.partitions.len(), 2);
        for partition in &known.partitions {
            assert!(
                partition
                    .members()
                    .eq(partition.initial_members.iter().copied())
            );
            let expected: Vec<_> = partition
                .replicas
                .iter()
                .map(|id| directory(id.0))
                .collect();
            assert_eq!(partition.directories, expected);
        }
        assert_ne!(known.partitions[0].group_id, known.partitions[1].group_id);
        assert_eq!(harness.state().partition_count(), 2);
    }

    #[test]
    fn minus_one_selects_the_defaults() {
        let mut harness = cluster(3);
        let defaults = CreationDefaults {
            partitions: 4,
            replication_factor: Some(2),
            ..CreationDefaults::default()
        };
        let request = CreateTopics {
            topics: vec![new_topic("t", -1, -1)],
            validate_only: false,
            defaults: Arc::new(defaults),
        };
        let created = create_topics(&mut harness, request)
            .remove(0)
            .result
            .unwrap();
        assert_eq!((created.num_partitions, created.replication_factor), (4, 2));
    }

    #[test]
    fn names_are_checked_by_kafkas_rules() {
        let mut harness = cluster(1);
        create_one(&mut harness, new_topic("my.topic", 1, 1)).unwrap();
        for (name, code) in [
            ("", ErrorCode::InvalidTopicException),
            ("..", ErrorCode::InvalidTopicException),
            ("a b", ErrorCode::InvalidTopicException),
            ("my_topic", ErrorCode::InvalidTopicException),
            ("my.topic", ErrorCode::TopicAlreadyExists),
            ("__cluster_metadata", ErrorCode::InvalidRequest),
        ] {
            assert_error_code(create_one(&mut harness, new_topic(name, 1, 1)), code);
        }
        for name in ["my-topic", "__consumer_offsets", "mytopic"] {
            create_one(&mut harness, new_topic(name, 1, 1)).unwrap();
        }
    }

    #[test]
    fn counts_must_be_positive_or_minus_one() {
        let mut harness = cluster(1);
        for (partitions, factor, code) in [
            (0, 1, ErrorCode::InvalidPartitions),
            (-2, 1, ErrorCode::InvalidPartitions),
            (1, 0, ErrorCode::InvalidReplicationFactor),
            (1, -2, ErrorCode::InvalidReplicationFactor),
            (1, 2, ErrorCode::InvalidReplicationFactor),
            (0, 0, ErrorCode::InvalidReplicationFactor),
        ] {
            assert_error_code(
                create_one(&mut harness, new_topic("t", partitions, factor)),
                code,
            );
        }
    }

    #[test]
    fn configs_are_checked_before_counts() {
        let mut harness = cluster(1);
        for configs in [
            &[("foo", Some("bar"))][..],
            &[("retention.ms", Some("x"))],
            &[("retention.ms", None), ("segment.bytes", Some("1"))],
            &[("remote.storage.enable", Some("true"))],
            &[
                ("min.compaction.lag.ms", Some("10")),
                ("max.compaction.lag.ms", Some("5")),
            ],
        ] {
            let topic = TopicSpec {
                num_partitions: 0,
                ..with_configs("t", configs)
            };
            assert_error_code(create_one(&mut harness, topic), ErrorCode::InvalidConfig);
        }
        let twice = with_configs("t", &[("flush.ms", Some("1")), ("flush.ms", Some("2"))]);
        assert_eq!(
            create_one(&mut harness, twice).unwrap().configs["flush.ms"],
            "2"
        );
    }

    #[test]
    fn topic_ids_are_unique() {
        let mut harness = cluster(1);
        create_one(&mut harness, new_topic("a", 1, 1)).unwrap();
        let taken = new_topic("a", 1, 1).id;
        for id in [taken, TopicId::ZERO] {
            let rejected = create_one(
                &mut harness,
                TopicSpec {
                    id,
                    ..new_topic("b", 1, 1)
                },
            );
            assert_error_code(rejected, ErrorCode::UnknownServerError);
        }
        let id = topic_id(9);
        let twins = ["x", "y"].map(|name| TopicSpec {
            id,
            ..new_topic(name, 1, 1)
        });
        let outcomes = create_topics(&mut harness, create(twins.into()));
        assert!(outcomes[0].result.is_ok() && outcomes[1].result.is_err());
    }
}
