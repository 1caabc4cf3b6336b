//! The records of a topic's growth: new partitions together with their hold, and the release of that hold.

use std::sync::Arc;

use ottla_protocol::extensions::growth::{HELD_PARTITIONS, PARTITIONS_MAX, REQUESTED_PARTITIONS};
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_protocol::extensions::partition_counts::{EARLIER_PARTITION_COUNTS, GROWN_AT};
use ottla_protocol::records::restored::RESTORING;
use ottla_protocol::{ErrorCode, TopicId};
use serde::{Deserialize, Serialize};

use super::{
    CreatePartitions, CreatePartitionsOutcome, CreationDefaults, MetadataError,
    PartitionCountIncrease,
};
use crate::config::{GrowthConfig, MirrorConfig, is_compacted, key_index_config, uses_growth};
use crate::doubling::PartitionHold;
use crate::image::{Configs, MetadataImage, ResourceType, TopicImage};
use crate::record::{ConfigRecord, EARLIER_COUNTS_LEVEL, MetadataRecord};
use crate::topic_name::is_internal;

/// A step of a doubling. It has no effect if the topic has changed since the controller looked at it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AlterGrowth {
    pub topic_id: TopicId,
    /// The number of partitions before the doubling.
    pub parents: usize,
    pub step: GrowthStep,
    #[serde(skip)] // the broker that applies the request uses its own
    pub defaults: Arc<CreationDefaults>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum GrowthStep {
    Double { keeps_order: bool },
    Release(Vec<i32>),
}

impl AlterGrowth {
    /// Returns no records if the step is outdated.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        now_ms: i64,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        let Some(topic) = image.topic_by_id(self.topic_id) else {
            return Ok(Vec::new());
        };
        let (hold, config) = (
            PartitionHold::of(&topic.configs),
            GrowthConfig::of(&topic.configs),
        );
        let may_double = topic.partitions.len() == self.parents
            && !config.is_at_maximum(self.parents)
            && (config.partitions_max.is_some() || config.is_requested(self.parents));
        match (self.step, hold) {
            (GrowthStep::Release(partitions), Some(hold)) if hold.parents == self.parents => {
                let rest = hold.without(&partitions).map(|it| it.to_string());
                Ok(vec![config_record(topic, HELD_PARTITIONS, rest)])
            }
            (GrowthStep::Double { keeps_order }, None) if may_double => {
                let total = 2 * self.parents;
                let request = CreatePartitions {
                    topics: vec![PartitionCountIncrease {
                        name: topic.name.to_string(),
                        count: i32::try_from(total).unwrap_or(i32::MAX),
                        assignments: None,
                    }],
                    validate_only: false,
                    defaults: self.defaults,
                };
                let hold = |_: &TopicImage, total| {
                    PartitionHold::new(self.parents, total, now_ms, keeps_order)
                };
                let (records, outcomes) = add_with_holds(request, image, now_ms, hold, fits);
                outcomes.into_iter().try_for_each(|it| it.result)?;
                Ok(records)
            }
            _ => Ok(Vec::new()),
        }
    }
}

impl CreatePartitions {
    /// Like `decide`, but the new partitions of a topic that can grow are held until its groups have offsets in them.
    pub(crate) fn decide_with_holds(
        mut self,
        image: &MetadataImage,
        now_ms: i64,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<CreatePartitionsOutcome>) {
        let is_held = |it: &mut PartitionCountIncrease| {
            let topic = image.topic(&it.name);
            topic.is_some_and(|it| it.configs.contains_key(HELD_PARTITIONS))
        };
        let busy = Vec::from_iter(self.topics.extract_if(.., is_held));
        let hold = |topic: &TopicImage, total| {
            PartitionHold::new(topic.partitions.len(), total, now_ms, false)
        };
        let (records, mut outcomes) = add_with_holds(self, image, now_ms, hold, fits);
        outcomes.extend(busy.into_iter().map(|PartitionCountIncrease { name, .. }| {
            let text = format!(
                "the newest partitions of topic {name} are still held: try again when `ottla topic describe {name}` no longer \
                 shows that"
            );
            let result = Err(MetadataError::new(ErrorCode::InvalidPartitions, text));
            CreatePartitionsOutcome { name, result }
        }));
        (records, outcomes)
    }
}

/// The holds are in the same batch as their partitions, so no broker ever serves one of them early.
fn add_with_holds(
    request: CreatePartitions,
    image: &MetadataImage,
    now_ms: i64,
    hold: impl Fn(&TopicImage, usize) -> PartitionHold,
    fits: impl Fn(&[MetadataRecord]) -> bool,
) -> (Vec<MetadataRecord>, Vec<CreatePartitionsOutcome>) {
    let (wanted, validate_only) = (request.topics.clone(), request.validate_only);
    let defaults = Arc::clone(&request.defaults);
    let (partitions, mut outcomes) = request.decide(image, &fits);
    let mut records = Vec::new();
    for outcome in outcomes
        .iter()
        .filter(|it| it.result.is_ok() && !validate_only)
    {
        let topic = image.topic(&outcome.name);
        records.extend(
            topic
                .iter()
                .flat_map(|it| count_records(image, it, &defaults, now_ms)),
        );
        let Some(topic) = topic.filter(|it| can_grow(it)) else {
            continue;
        };
        let count = wanted
            .iter()
            .find(|it| it.name == outcome.name)
            .map(|it| it.count);
        let total = count.expect("an outcome is for a requested topic") as usize;
        records.push(config_record(
            topic,
            HELD_PARTITIONS,
            Some(hold(topic, total).to_string()),
        ));
        if topic.configs.contains_key(REQUESTED_PARTITIONS)
            && !GrowthConfig::of(&topic.configs).is_requested(total)
        {
            records.push(config_record(topic, REQUESTED_PARTITIONS, None));
        }
    }
    let has_holds = !records.is_empty();
    records.extend(partitions);
    if has_holds && !fits(&records) {
        let text = "too many new partitions in one request: add fewer partitions at a time";
        for outcome in &mut outcomes {
            outcome.result = Err(MetadataError::new(ErrorCode::PolicyViolation, text));
        }
        records.clear();
    }
    (records, outcomes)
}

/// Notes that a topic gets more partitions. Kafka's tools would show the list of its earlier numbers, so that is kept only if jobs
/// or lookups depend on it.
fn count_records(
    image: &MetadataImage,
    topic: &TopicImage,
    defaults: &CreationDefaults,
    now_ms: i64,
) -> Vec<MetadataRecord> {
    if image.broker_below(EARLIER_COUNTS_LEVEL).is_some() || is_internal(&topic.name) {
        return Vec::new();
    }
    let time = now_ms.max(1).to_string();
    let mut records = vec![config_record(topic, GROWN_AT, Some(time))];
    let earlier = topic.listed_counts();
    let is_needed = earlier.is_some() || can_grow(topic) || topic.key_index() != KeyIndex::None;
    let is_mirror = MirrorConfig::of(&topic.configs).is_some_and(|it| it.is_mirror);
    // The list would end a compaction that comes from the brokers' default.
    let is_compacted_by_default =
        !is_compacted(&topic.configs) && defaults.configs.resolve(&topic.configs).cleanup.compact;
    if is_needed && !is_mirror && !is_compacted_by_default {
        let count = topic.partitions.len();
        let counts = earlier.map_or(count.to_string(), |it| format!("{it},{count}"));
        records.push(config_record(topic, EARLIER_PARTITION_COUNTS, Some(counts)));
    }
    records
}

/// Keeps what is known of a topic's earlier partitions. Tools replace all configs with those of a file, which cannot know that.
fn keep_counts(image: &MetadataImage, topic: Option<&TopicImage>, next: &mut Configs) {
    for name in [EARLIER_PARTITION_COUNTS, GROWN_AT] {
        if let Some(value) = topic.and_then(|it| it.configs.get(name)) {
            next.entry(name.to_owned()).or_insert_with(|| value.clone());
        }
    }
    if image.broker_below(EARLIER_COUNTS_LEVEL).is_some() {
        return;
    }
    if let Some(counts) = topic.and_then(TopicImage::listed_counts) {
        next.entry(EARLIER_PARTITION_COUNTS.to_owned())
            .or_insert(counts);
    } else if uses_growth(next) {
        next.entry(GROWN_AT.to_owned())
            .or_insert_with(|| 0.to_string());
    }
}

/// A mirror gets its partitions, and the offsets of its groups, from its source.
fn can_grow(topic: &TopicImage) -> bool {
    let config = GrowthConfig::of(&topic.configs);
    config
        .partitions_max
        .or(config.requested_partitions)
        .is_some()
        && !MirrorConfig::of(&topic.configs).is_some_and(|it| it.is_mirror)
}

fn config_record(topic: &TopicImage, name: &str, value: Option<String>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: ResourceType::Topic.code(),
        resource_name: topic.name.to_string(),
        name: name.to_owned(),
        value,
    })
}

/// Rejects the configs that need all records of a key in one partition, for a topic whose keys have moved, or for its clone. A
/// restore and a link only bring back what the topic has had.
///
/// # Errors
/// `INVALID_CONFIG`, with what to do instead.
pub fn check_moved_keys(topic: &TopicImage, next: &Configs) -> Result<(), MetadataError> {
    let (name, current) = (&topic.name, &topic.configs);
    let is_mirror = MirrorConfig::of(next).is_some_and(|it| it.is_mirror);
    let harm = if is_mirror || current.contains_key(RESTORING) {
        return Ok(());
    } else if is_compacted(next) && !is_compacted(current) && !topic.earlier_counts().is_empty() {
        "has doubled, so it cannot become compacted: the older records of a moved key would never be replaced"
    } else if key_index_config(next) == Some(EXPECTED_OFFSETS)
        && !topic.has_expected_offsets()
        && topic.has_added_partitions()
    {
        "has doubled or got more partitions, so it cannot have expected offsets: they would overlook the older records of a moved key"
    } else {
        return Ok(());
    };
    let text = format!(
        "topic {name} {harm}. Copy it to a new topic with that config instead, for example with `ottla function create --jq .`"
    );
    Err(MetadataError::new(ErrorCode::InvalidConfig, text))
}

/// Checks the next configs of a topic, which may be new. Clients can neither set nor remove a hold.
pub(super) fn settle_growth(
    image: &MetadataImage,
    name: &str,
    next: &mut Configs,
) -> Result<(), MetadataError> {
    let topic = image.topic(name);
    match topic.and_then(|it| it.configs.get(HELD_PARTITIONS)) {
        Some(hold) => next.insert(HELD_PARTITIONS.to_owned(), hold.clone()),
        None => next.remove(HELD_PARTITIONS),
    };
    keep_counts(image, topic.map(|it| &**it), next);
    if let Some(topic) = topic {
        check_moved_keys(topic, next)?;
    }
    let requested = next
        .get(REQUESTED_PARTITIONS)
        .and_then(|it| it.trim().parse::<usize>().ok());
    if requested.is_some_and(|wanted| topic.is_none_or(|it| 2 * it.partitions.len() > wanted)) {
        next.remove(REQUESTED_PARTITIONS);
    }
    if uses_growth(next) && is_internal(name) {
        let text = format!(
            "the internal topic {name} cannot grow: do not set {PARTITIONS_MAX} or the configs that go with it"
        );
        return Err(MetadataError::new(ErrorCode::InvalidConfig, text));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::{MetadataInput, MetadataReply};
    use crate::operations::TopicSpec;
    use crate::testing::*;

    fn growing(name: &str, configs: &[(&str, &str)]) -> TopicSpec {
        let configs = configs
            .iter()
            .map(|(name, value)| ((*name).to_owned(), Some((*value).to_owned())));
        TopicSpec {
            configs: configs.collect(),
            ..new_topic(name, 2, 1)
        }
    }

    /// Returns whether the step had an effect.
    fn step(harness: &mut MetadataHarness, parents: usize, step: GrowthStep) -> bool {
        let topic_id = harness.state().topic("t").unwrap().id;
        let input = AlterGrowth {
            topic_id,
            parents,
            step,
            defaults: Arc::default(),
        };
        match harness.execute(MetadataInput::AlterGrowth(input)) {
            MetadataReply::AlterGrowth(result) => result.unwrap(),
            other => panic!("{other:?}"),
        }
    }

    fn add(harness: &mut MetadataHarness, name: &str, count: i32) -> Result<(), MetadataError> {
        let topics = vec![PartitionCountIncrease {
            name: name.into(),
            count,
            assignments: None,
        }];
        let input = CreatePartitions {
            topics,
            validate_only: false,
            defaults: Arc::default(),
        };
        match harness.execute(MetadataInput::CreatePartitions(input)) {
            MetadataReply::CreatePartitions(mut outcomes) => outcomes.remove(0).result,
            other => panic!("{other:?}"),
        }
    }

    fn held(harness: &MetadataHarness, name: &str) -> Vec<i32> {
        let hold = PartitionHold::of(&harness.state().topic(name).unwrap().configs);
        hold.map_or(Vec::new(), |it| it.held_partitions().collect())
    }

    #[test]
    fn a_growing_topic_of_unknown_history_counts_as_doubled() {
        let mut harness = cluster(1);
        let spec = TopicSpec {
            configs: growing("t", &[(PARTITIONS_MAX, "48")]).configs,
            ..new_topic("t", 12, 1)
        };
        create_one(&mut harness, spec).unwrap();
        let mut image = harness.state().clone();
        let topic = Arc::clone(image.topic("t").unwrap());
        assert!(topic.earlier_counts().is_empty());
        image.apply(&config_record(&topic, GROWN_AT, None));
        let counts = image.topic("t").unwrap().earlier_counts();
        assert_eq!(Vec::from_iter(counts.ancestors(11)), [5, 2]);
        let mut next = Configs::new();
        settle_growth(&image, "t", &mut next).unwrap();
        assert_eq!(next[EARLIER_PARTITION_COUNTS], "3,6");
    }

    #[test]
    fn a_topic_doubles_once_at_a_time_up_to_its_maximum() {
        let mut harness = cluster(1);
        create_one(&mut harness, growing("t", &[(PARTITIONS_MAX, "15")])).unwrap();
        let double = || GrowthStep::Double { keeps_order: true };
        assert!(step(&mut harness, 2, double()));
        assert!(!step(&mut harness, 2, double()) && !step(&mut harness, 4, double()));
        assert_error_code(add(&mut harness, "t", 5), ErrorCode::InvalidPartitions);
        assert_eq!(held(&harness, "t"), [2, 3]);
        assert!(step(&mut harness, 2, GrowthStep::Release(vec![3])));
        assert_eq!(held(&harness, "t"), [2]);
        assert!(step(&mut harness, 2, GrowthStep::Release(vec![2])));
        assert!(step(&mut harness, 4, double()));
        assert!(!step(&mut harness, 2, GrowthStep::Release(vec![4])));
        assert!(step(&mut harness, 4, GrowthStep::Release(vec![4, 5, 6, 7])));
        assert!(!step(&mut harness, 8, double()));
        assert_eq!(harness.state().partition_count(), 8);
        let counts = harness.state().topic("t").unwrap().earlier_counts();
        assert_eq!(Vec::from_iter(counts.ancestors(7)), [3, 1]);
    }

    #[test]
    fn partitions_that_a_client_adds_are_held_only_in_a_topic_that_can_grow() {
        let mut harness = cluster(1);
        create_one(&mut harness, growing("t", &[(PARTITIONS_MAX, "4")])).unwrap();
        create_one(
            &mut harness,
            growing("plain", &[(HELD_PARTITIONS, "0 0 ordered 11")]),
        )
        .unwrap();
        add(&mut harness, "t", 5).unwrap();
        add(&mut harness, "plain", 5).unwrap();
        assert_eq!(
            (held(&harness, "t"), held(&harness, "plain")),
            (vec![2, 3, 4], vec![])
        );
        let mut next = Configs::from([(REQUESTED_PARTITIONS.to_owned(), "9".to_owned())]);
        settle_growth(harness.state(), "t", &mut next).unwrap();
        assert_eq!(
            Vec::from_iter(next.keys()),
            [EARLIER_PARTITION_COUNTS, GROWN_AT, HELD_PARTITIONS]
        );
    }

    #[test]
    fn growth_is_rejected_for_internal_topics() {
        let mut harness = cluster(1);
        let configs = [(PARTITIONS_MAX, "4")];
        let internal = create_one(&mut harness, growing("__consumer_offsets", &configs));
        assert_error_code(internal, ErrorCode::InvalidConfig);
    }
}
