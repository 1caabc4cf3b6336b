//! Creating topics: each one is created completely or rejected, all in one batch.

use std::sync::Arc;

use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use serde::{Deserialize, Serialize};

use super::duplicates::{Occurrence, Occurrences};
use super::partition_plan::too_large;
use super::rejoin::replace_mirror;
use super::topic_plan::TopicPlan;
use super::{CloneSource, CreationDefaults, MetadataError, duplicates};
use crate::image::{Configs, MetadataImage};
use crate::record::{MetadataRecord, StoreState};

/// Creates topics, or only validates the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CreateTopics {
    /// The topics; a repeated name is rejected.
    pub topics: Vec<TopicSpec>,
    /// Validates without writing anything.
    pub validate_only: bool,
    /// Defaults and limits.
    #[serde(skip)] // the broker that applies the request uses its own
    pub defaults: Arc<CreationDefaults>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSpec {
    pub name: String,
    /// The new topic's id: random, chosen by the caller.
    pub id: TopicId,
    /// The number of partitions; -1 for the default, or with manual assignments.
    pub num_partitions: i32,
    /// The replication factor; -1 for the default, or with manual assignments.
    pub replication_factor: i16,
    /// Replicas of each partition; empty for automatic placement.
    pub assignments: Vec<ManualAssignment>,
    /// Whether the replication factor grows with the number of brokers, although one is given.
    #[serde(rename = "grows")]
    pub auto_replication_factor: bool,
    /// Configuration overrides; of a repeated key the last value wins.
    pub configs: Vec<(String, Option<String>)>,
    /// Set only for a client that may read the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clone_of: Option<CloneSource>,
}

/// The manual replica assignment of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManualAssignment {
    pub partition: i32,
    /// The brokers that host a replica, the preferred leader first.
    pub replicas: Vec<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateTopicOutcome {
    pub name: String,
    /// The created topic, or the error.
    pub result: Result<CreatedTopicDescription, MetadataError>,
}

/// A topic as created; with `validate_only`, as it would be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatedTopicDescription {
    pub id: TopicId,
    pub num_partitions: i32,
    pub replication_factor: i16,
    pub configs: Configs,
}

impl CreateTopics {
    /// The records and the outcome for each topic, in the order of the request. `fits` returns
    /// whether the records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<CreateTopicOutcome>) {
        if let [topic] = &self.topics[..]
            && topic.clone_of.as_ref().is_some_and(|it| it.replaces_mirror)
        {
            let (records, result) = match replace_mirror(image, &self.defaults, topic, fits) {
                Ok((records, created)) => (records, Ok(created)),
                Err(error) => (Vec::new(), Err(error)),
            };
            let name = topic.name.clone();
            return (records, vec![CreateTopicOutcome { name, result }]);
        }
        // No rule or limit of a tenant may keep a cluster from following its primary again.
        let sets_aside =
            |it: &TopicSpec| it.clone_of.is_some() && it.configs.iter().any(|it| it.0 == SET_ASIDE);
        let mut plan = if self.topics.iter().all(sets_aside) {
            TopicPlan::for_restore(image, &self.defaults)
        } else {
            TopicPlan::new(image, &self.defaults)
        };
        self.topics
            .iter()
            .for_each(|it| plan.forwarding.expect(&it.name));
        let partitions_max = self.defaults.limits.partitions_per_request_max;
        let too_many = self.requested_partitions() > partitions_max;
        let mut repeated = Occurrences::of(self.topics.iter().map(|topic| topic.name.as_str()));
        let mut outcomes = Vec::new();
        for topic in &self.topics {
            let result = match repeated.first_occurrence(&topic.name.as_str()) {
                None => continue,
                Some(_) if too_many => Err(too_large(
                    "too many partitions in one request: create fewer \
                     topics or partitions at a time",
                )),
                Some(_) if image.store_state() == StoreState::Restoring => Err(MetadataError::new(
                    ErrorCode::NotController,
                    "topics cannot be created while the cluster is being restored",
                )),
                Some(Occurrence::Repeated) => Err(duplicates::duplicate_topic_name()),
                Some(Occurrence::Single) => plan.create(topic),
            };
            let name = topic.name.clone();
            outcomes.push(CreateTopicOutcome { name, result });
        }
        match plan.into_records(fits) {
            Ok(_) if self.validate_only => (Vec::new(), outcomes),
            Ok(records) => (records, outcomes),
            Err(rejected) => {
                let reject = |one: CreateTopicOutcome| CreateTopicOutcome {
                    result: Err(rejected.clone()),
                    ..one
                };
                (Vec::new(), outcomes.into_iter().map(reject).collect())
            }
        }
    }

    /// The number of partitions over all topics, valid or not, so that the limit is checked before
    /// any work.
    fn requested_partitions(&self) -> usize {
        let counts = self.topics.iter().map(|topic| match topic.num_partitions {
            _ if let Some(source) = &topic.clone_of => source.end_offsets.len(),
            _ if !topic.assignments.is_empty() => topic.assignments.len(),
            -1 => usize::try_from(self.defaults.partitions).unwrap_or(0),
            count => usize::try_from(count).unwrap_or(0),
        });
        counts.fold(0, usize::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::error::ErrorCode;

    use super::*;
    use crate::machine::MetadataInput;
    use crate::operations::{DeleteTopics, RegisterBroker, TopicLimits, TopicReference};
    use crate::testing::*;
    use crate::topic_name::CONSUMER_OFFSETS;

    #[test]
    fn an_invalid_topic_does_not_affect_the_others_and_a_repeated_name_gets_one_error() {
        let mut harness = cluster(1);
        let names = ["a", "b", "bad name", "b", "c"];
        let topics = names.iter().map(|name| new_topic(name, 1, 1)).collect();
        let outcomes = create_topics(&mut harness, create(topics));
        let errors: Vec<_> = outcomes
            .iter()
            .map(|outcome| {
                (
                    outcome.name.as_str(),
                    outcome.result.as_ref().err().map(|e| e.code),
                )
            })
            .collect();
        assert_eq!(
            errors,
            [
                ("a", None),
                ("b", Some(ErrorCode::InvalidRequest)),
                ("bad name", Some(ErrorCode::InvalidTopicException)),
                ("c", None)
            ]
        );
        assert_eq!(
            harness
                .state()
                .topics()
                .map(|topic| &*topic.name)
                .collect::<Vec<_>>(),
            ["a", "c"]
        );
    }

    #[test]
    fn validating_returns_the_same_and_writes_nothing() {
        let mut harness = cluster(1);
        let before = harness.records().len();
        let topics = vec![new_topic("a", 3, 1), new_topic("b", 3, 9)];
        let request = CreateTopics {
            validate_only: true,
            ..create(topics)
        };
        let outcomes = create_topics(&mut harness, request);
        assert_eq!(outcomes[0].result.as_ref().unwrap().num_partitions, 3);
        assert_error_code(
            outcomes[1].result.clone(),
            ErrorCode::InvalidReplicationFactor,
        );
        assert_eq!(harness.records().len(), before);
    }

    #[test]
    fn a_request_over_a_limit_is_rejected_as_a_whole() {
        let mut harness = cluster(1);
        let before = harness.records().len();
        for topics in [
            vec![new_topic("a", 10_000, 1), new_topic("b", 1, 1)],
            vec![new_topic("a", 9_999, 1), new_topic("b", 1, 1)],
            vec![new_topic("a", i32::MAX, 1), new_topic("b", i32::MAX, 1)],
        ] {
            for outcome in create_topics(&mut harness, create(topics)) {
                assert_error_code(outcome.result, ErrorCode::PolicyViolation);
            }
        }
        assert_eq!(harness.records().len(), before);
        create_one(&mut harness, new_topic("a", 9_999, 1)).unwrap();
    }

    #[test]
    fn only_internal_topics_can_exceed_the_partition_limit_of_the_cluster() {
        let mut harness = cluster(1);
        let limits = TopicLimits {
            partitions_total_max: 5,
            ..TopicLimits::default()
        };
        let topics = vec![
            new_topic("a", 3, 1),
            new_topic("b", 3, 1),
            new_topic("c", 2, 1),
            new_topic(CONSUMER_OFFSETS, 50, 1),
        ];
        let outcomes = create_topics(&mut harness, limited(topics, limits));
        assert!(outcomes[0].result.is_ok() && outcomes[2].result.is_ok());
        assert_error_code(outcomes[1].result.clone(), ErrorCode::PolicyViolation);
        assert_eq!(harness.state().partition_count(), 55);
    }

    #[test]
    fn a_broker_gets_no_more_replicas_than_its_limit_except_for_internal_topics() {
        let mut harness = cluster(2);
        harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
            replicas_max: 5,
            ..registration(2)
        }));
        create_one(&mut harness, new_topic("a", 4, 1)).unwrap();
        let topics = ["b", "c", CONSUMER_OFFSETS].map(|name| new_topic(name, 3, 2));
        let outcomes = create_topics(&mut harness, create(topics.into()));
        assert!(outcomes[0].result.is_ok() && outcomes[2].result.is_ok());
        let error = outcomes[1].result.clone().unwrap_err();
        assert_eq!(error.code, ErrorCode::PolicyViolation);
        assert!(format!("{error:?}").contains("broker 2 would have 8 replicas"));
    }

    #[test]
    fn a_full_broker_is_left_out_unless_partitions_need_its_rack() {
        for (racks, is_created) in [
            (["a", "b", "c", "c"], true),
            (["a", "b", "c", "d"], true),
            (["a", "a", "b", "c"], false),
        ] {
            let mut harness = cluster(0);
            for (id, rack) in (1..).zip(racks) {
                harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
                    rack: Some(rack.into()),
                    replicas_max: if id == 4 { 2 } else { 100 },
                    ..registration(id)
                }));
            }
            let created = create_one(&mut harness, new_topic("t", 12, 3));
            assert_eq!(created.is_ok(), is_created, "{racks:?}");
            let mut partitions = harness.state().topics().flat_map(|it| it.partitions.iter());
            assert!(partitions.all(|it| !it.replicas.contains(&ottla_protocol::NodeId(4))));
        }
    }

    #[test]
    fn group_ids_are_never_reused() {
        let mut harness = cluster(1);
        create_one(&mut harness, new_topic("a", 2, 1)).unwrap();
        let first: Vec<_> = group_ids(&harness);
        harness.execute(MetadataInput::DeleteTopics(DeleteTopics {
            topics: vec![TopicReference::named("a")],
            enabled: true,
        }));
        create_one(&mut harness, new_topic("a", 2, 1)).unwrap();
        let second = group_ids(&harness);
        assert_eq!((first, second), (vec![1, 2], vec![3, 4]));
    }

    fn limited(topics: Vec<TopicSpec>, limits: TopicLimits) -> CreateTopics {
        let defaults = Arc::new(CreationDefaults {
            limits,
            ..CreationDefaults::default()
        });
        CreateTopics {
            topics,
            validate_only: false,
            defaults,
        }
    }

    fn group_ids(harness: &MetadataHarness) -> Vec<u64> {
        let topic = harness.state().topic("a").unwrap();
        topic
            .partitions
            .iter()
            .map(|partition| partition.group_id)
            .collect()
    }
}
