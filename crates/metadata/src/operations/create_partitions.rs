//! Adding partitions to topics: each topic is extended completely or rejected, all in one batch.

use std::sync::Arc;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};

use super::duplicates::{self, Occurrence, Occurrences};
use super::forwarding::check_may_grow;
use super::function_state;
use super::internal_topics::check_may_add_partitions;
use super::job_topics::{check_keys_stay, keep_placements};
use super::partition_plan::{PartitionPlan, too_large};
use super::{CreationDefaults, MetadataError};
use crate::image::{MetadataImage, TopicImage};
use crate::policy::{TopicFacts, TopicPolicies};
use crate::record::MetadataRecord;

/// Adds partitions, or only validates the request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CreatePartitions {
    /// The topics; a repeated name is rejected.
    pub topics: Vec<PartitionCountIncrease>,
    /// Validates without writing anything.
    pub validate_only: bool,
    /// Defaults and limits.
    #[serde(skip)] // the broker that applies the request uses its own
    pub defaults: Arc<CreationDefaults>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionCountIncrease {
    pub name: String,
    /// The new total number of partitions.
    pub count: i32,
    /// Replicas of each new partition; `None` for automatic placement.
    pub assignments: Option<Vec<Vec<NodeId>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePartitionsOutcome {
    pub name: String,
    pub result: Result<(), MetadataError>,
}

impl CreatePartitions {
    /// The records and the outcome for each topic, in the order of the request. `fits` returns
    /// whether the records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<CreatePartitionsOutcome>) {
        let limits = self.defaults.limits;
        let too_many = self.requested_partitions(image) > limits.partitions_per_request_max;
        let mut plan = PartitionPlan::new(image, &self.defaults);
        let mut policies = TopicPolicies::new(image, &self.defaults);
        let mut repeated = Occurrences::of(self.topics.iter().map(|topic| topic.name.as_str()));
        let mut outcomes = Vec::new();
        for topic in &self.topics {
            let result = match repeated.first_occurrence(&topic.name.as_str()) {
                None => continue,
                Some(_) if too_many => Err(too_large(
                    "too many new partitions in one request: add fewer \
                     partitions at a time",
                )),
                Some(Occurrence::Repeated) => Err(duplicates::duplicate_topic_name()),
                Some(Occurrence::Single) => grow(&mut plan, &mut policies, image, topic),
            };
            let name = topic.name.clone();
            outcomes.push(CreatePartitionsOutcome { name, result });
        }
        match plan.into_records(fits) {
            Ok(_) if self.validate_only => (Vec::new(), outcomes),
            Ok(records) => (records, outcomes),
            Err(rejected) => {
                let reject = |one| CreatePartitionsOutcome {
                    result: Err(rejected.clone()),
                    ..one
                };
                (Vec::new(), outcomes.into_iter().map(reject).collect())
            }
        }
    }

    /// The number of new partitions over all topics, so that the limit is checked before any work.
    fn requested_partitions(&self, image: &MetadataImage) -> usize {
        let new_counts = self.topics.iter().filter_map(|topic| {
            let current = image.topic(&topic.name)?.partitions.len();
            usize::try_from(topic.count).ok()?.checked_sub(current)
        });
        new_counts.fold(0, usize::saturating_add)
    }
}

/// Adds one topic's new partitions to the plan; on an error the plan is unchanged.
fn grow(
    plan: &mut PartitionPlan<'_>,
    policies: &mut TopicPolicies<'_>,
    image: &MetadataImage,
    request: &PartitionCountIncrease,
) -> Result<(), MetadataError> {
    let topic = image
        .topic(&request.name)
        .ok_or_else(|| MetadataError::from_code(ErrorCode::UnknownTopicOrPartition))?;
    let additional = additional(topic, request.count)?;
    check_may_add_partitions(&topic.name)?;
    check_may_grow(topic)?;
    function_state::check_may_add_partitions(image, &topic.name)
        .map_err(|it| MetadataError::new(ErrorCode::InvalidPartitions, it))?;
    if topic.is_set_aside() {
        let text = "partitions cannot be added to a topic with records that a link has set aside";
        return Err(MetadataError::new(ErrorCode::InvalidPartitions, text));
    }
    check_keys_stay(image, topic, topic.partitions.len() + additional)?;
    let first = i32::try_from(topic.partitions.len()).expect("partitions are counted in i32");
    let factor = topic.replication_factor();
    let assignments = match &request.assignments {
        None => plan.place(additional, factor)?,
        Some(assignments) if assignments.len() == additional => {
            plan.place_manually(first, assignments, Some(factor))?
        }
        Some(assignments) => {
            let assigned = assignments.len();
            return Err(MetadataError::new(
                ErrorCode::InvalidReplicaAssignment,
                format!(
                    "the request adds {additional} partition(s), but has replica assignments for {assigned}"
                ),
            ));
        }
    };
    plan.check_limits(&topic.name, &assignments)?;
    let before = TopicFacts::of(topic);
    policies.check(
        Some(before),
        TopicFacts {
            partitions: before.partitions + additional,
            ..before
        },
    )?;
    if !image.follows_primary(&topic.configs) {
        plan.take_from_owners(&topic.name, additional)?;
    }
    let grows = topic
        .partitions
        .iter()
        .any(|partition| partition.auto_replication_factor);
    keep_placements(image, &topic.name)
        .into_iter()
        .for_each(|it| plan.write(it));
    plan.add(topic.id, first, assignments, grows, true);
    Ok(())
}

/// How many partitions have to be added.
fn additional(topic: &TopicImage, count: i32) -> Result<usize, MetadataError> {
    let known = topic.partitions.len();
    match usize::try_from(count)
        .ok()
        .and_then(|count| count.checked_sub(known))
    {
        Some(0) => Err(MetadataError::new(
            ErrorCode::InvalidPartitions,
            format!("Topic already has {known} partition(s)."),
        )),
        Some(additional) => Ok(additional),
        None => Err(MetadataError::new(
            ErrorCode::InvalidPartitions,
            format!(
                "The topic {} currently has {known} partition(s); {count} would not be an increase.",
                topic.name
            ),
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::RegisterBroker;
    use crate::testing::*;

    fn ask(
        harness: &mut MetadataHarness,
        topics: Vec<PartitionCountIncrease>,
        validate_only: bool,
    ) -> Vec<CreatePartitionsOutcome> {
        let defaults = Arc::new(CreationDefaults::default());
        let request = CreatePartitions {
            topics,
            validate_only,
            defaults,
        };
        match harness.execute(MetadataInput::CreatePartitions(request)) {
            MetadataReply::CreatePartitions(outcomes) => outcomes,
            other => panic!("{other:?}"),
        }
    }

    fn grow(name: &str, count: i32, assignments: Option<&[&[i32]]>) -> PartitionCountIncrease {
        let assignments = assignments.map(|all| {
            all.iter()
                .map(|one| one.iter().copied().map(NodeId).collect())
                .collect()
        });
        PartitionCountIncrease {
            name: name.into(),
            count,
            assignments,
        }
    }

    fn ask_one(
        harness: &mut MetadataHarness,
        topic: PartitionCountIncrease,
    ) -> Result<(), MetadataError> {
        ask(harness, vec![topic], false).remove(0).result
    }

    #[test]
    fn new_partitions_get_the_replication_factor_of_the_topic() {
        let mut harness = cluster(3);
        create_one(&mut harness, new_topic("t", 1, 2)).unwrap();
        ask_one(&mut harness, grow("t", 4, None)).unwrap();
        let topic = harness.state().topic("t").unwrap();
        assert_eq!(topic.partitions.len(), 4);
        assert!(
            topic
                .partitions
                .iter()
                .all(|one| one.initial_members.len() == 2)
        );
        ask_one(&mut harness, grow("t", 5, Some(&[&[3, 1]]))).unwrap();
        let last = &harness.state().topic("t").unwrap().partitions[4];
        assert_eq!(last.replicas, [NodeId(3), NodeId(1)]);
        assert_eq!(harness.state().partition_count(), 5);
    }

    #[test]
    fn new_partitions_are_spread_over_racks_like_the_first_ones() {
        let mut harness = cluster(0);
        for (id, rack) in [(1, "a"), (2, "a"), (3, "b"), (4, "b"), (5, "c"), (6, "c")] {
            let registration = RegisterBroker {
                rack: Some(rack.into()),
                ..registration(id)
            };
            harness.execute(MetadataInput::RegisterBroker(registration));
        }
        create_one(&mut harness, new_topic("t", 5, 3)).unwrap();
        ask_one(&mut harness, grow("t", 12, None)).unwrap();
        let rack = |id: &NodeId| harness.state().broker(*id).unwrap().rack.clone();
        let topic = harness.state().topic("t").unwrap();
        for partition in &topic.partitions {
            let racks: BTreeSet<_> = partition.replicas.iter().map(rack).collect();
            assert_eq!(racks.len(), 3, "{partition:?}");
        }
        let leaders = topic.partitions.iter().map(|one| one.replicas[0]);
        let leaders: BTreeSet<_> = leaders.collect();
        assert_eq!(leaders.len(), 6);
    }

    #[test]
    fn requests_that_do_not_add_partitions_are_rejected() {
        let mut harness = cluster(2);
        create_one(&mut harness, new_topic("t", 2, 1)).unwrap();
        for (topic, code) in [
            (grow("nope", 3, None), ErrorCode::UnknownTopicOrPartition),
            (grow("t", 2, None), ErrorCode::InvalidPartitions),
            (grow("t", 1, None), ErrorCode::InvalidPartitions),
            (grow("t", -1, None), ErrorCode::InvalidPartitions),
            (
                grow("t", 4, Some(&[&[1]])),
                ErrorCode::InvalidReplicaAssignment,
            ),
            (grow("t", 3, Some(&[])), ErrorCode::InvalidReplicaAssignment),
            (
                grow("t", 3, Some(&[&[9]])),
                ErrorCode::InvalidReplicaAssignment,
            ),
            (
                grow("t", 3, Some(&[&[1, 1]])),
                ErrorCode::InvalidReplicaAssignment,
            ),
            (
                grow("t", 3, Some(&[&[1, 2]])),
                ErrorCode::InvalidReplicaAssignment,
            ),
            (
                grow("t", 3, Some(&[&[]])),
                ErrorCode::InvalidReplicaAssignment,
            ),
            (grow("t", 20_000, None), ErrorCode::PolicyViolation),
        ] {
            assert_error_code(ask_one(&mut harness, topic), code);
        }
        assert_eq!(harness.state().topic("t").unwrap().partitions.len(), 2);
    }

    #[test]
    fn a_repeated_name_gets_one_error_and_validating_writes_nothing() {
        let mut harness = cluster(1);
        for name in ["a", "b"] {
            create_one(&mut harness, new_topic(name, 1, 1)).unwrap();
        }
        let before = harness.records().len();
        let outcomes = ask(&mut harness, vec![grow("a", 2, None)], true);
        assert!(outcomes[0].result.is_ok() && harness.records().len() == before);
        let topics = vec![grow("a", 2, None), grow("b", 3, None), grow("a", 4, None)];
        let outcomes = ask(&mut harness, topics, false);
        assert_eq!(outcomes.len(), 2);
        assert_error_code(outcomes[0].result.clone(), ErrorCode::InvalidRequest);
        assert!(outcomes[1].result.is_ok());
        assert_eq!(harness.state().topic("a").unwrap().partitions.len(), 1);
    }
}
