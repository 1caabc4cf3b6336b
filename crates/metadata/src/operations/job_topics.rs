//! What a change of a topic means for the jobs that read it or write to it.

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{PLACEMENT, dead_letter_topic, job_source};
use ottla_protocol::extensions::jobs::{
    FORWARD_DEAD_TO, ID_PREFIX, MISSED, PAUSED, SKIP, forwarding_group,
};

use super::MetadataError;
use crate::image::{MetadataImage, ResourceType, TopicImage, WritingJob, stored_bases};
use crate::record::{ConfigRecord, MetadataRecord};

/// Stores how jobs place their keys, before a change of this topic would give them another rule.
pub(super) fn keep_placements(image: &MetadataImage, topic: &str) -> Vec<MetadataRecord> {
    let jobs = image.writing_jobs();
    let concerned = jobs.filter(|it| it.source == topic || it.targets.contains(&topic));
    let record = |job: WritingJob<'_>| {
        let stored = image.group_configs(&job.group).map(stored_bases);
        let stored = stored.unwrap_or_default();
        if job.targets.iter().all(|it| stored.contains_key(it)) {
            return None;
        }
        let item = |target: &&str| {
            let present = || image.placement_base(&job.group, job.source, target);
            let base = stored.get(target).copied().or_else(present);
            format!("{target}:{}", base.unwrap_or(0))
        };
        let list = Vec::from_iter(job.targets.iter().map(item)).join(",");
        Some(group_config(&job.group, PLACEMENT, Some(list)))
    };
    concerned.filter_map(record).collect()
}

/// An error if a job could not tell any more in which partition of a target a key has its older records. The places of dead
/// letters do not matter.
pub(super) fn check_keys_stay(
    image: &MetadataImage,
    topic: &TopicImage,
    partitions: usize,
) -> Result<(), MetadataError> {
    for job in image.writing_jobs().filter(|it| it.source == &*topic.name) {
        let of_function = image.group_configs(&job.group).and_then(dead_letter_topic);
        let dead_letters = [
            of_function,
            topic.configs.get(FORWARD_DEAD_TO).map(|it| it.trim()),
        ];
        let targets = job
            .targets
            .iter()
            .filter(|it| !dead_letters.contains(&Some(it)));
        for target in targets.filter_map(|it| image.topic(it)) {
            let base = image.placement_base(&job.group, job.source, &target.name);
            let Some(base) = base.filter(|it| !partitions.is_multiple_of(*it)) else {
                continue;
            };
            let (group, name) = (&job.group, &job.group[ID_PREFIX.len()..]);
            let text = format!(
                "with {partitions} partitions, job {name} could move keys to other partitions of topic {0}: choose a multiple \
                 of {base}. If keys may move, or if all producers use the Java client's partitioner, you can instead \
                 set {PLACEMENT}={0}:0 on the group {group}",
                target.name
            );
            return Err(MetadataError::new(ErrorCode::InvalidPartitions, text));
        }
    }
    Ok(())
}

/// Removes what was meant for a topic that is deleted, so that it does not apply to a new topic with the same name.
pub(super) fn forget_deleted(image: &MetadataImage, topic: &str) -> Vec<MetadataRecord> {
    let own = [PAUSED, SKIP, PLACEMENT].map(|name| (forwarding_group(topic), name));
    let readers = image
        .defined_jobs()
        .filter(|it| job_source(it.1) == Some(topic));
    let is_set = |(group, name): &(String, &str)| {
        let configs = image.group_configs(group);
        configs.is_some_and(|it| it.contains_key(*name))
    };
    let all = own
        .into_iter()
        .chain(readers.flat_map(|it| [SKIP, MISSED].map(|name| (it.0.to_owned(), name))));
    all.filter(is_set)
        .map(|(group, name)| group_config(&group, name, None))
        .collect()
}

fn group_config(group: &str, name: &str, value: Option<String>) -> MetadataRecord {
    MetadataRecord::Config(ConfigRecord {
        resource_type: ResourceType::Group.code(),
        resource_name: group.to_owned(),
        name: name.to_owned(),
        value,
    })
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::jobs::FORWARD_TO;

    use super::*;
    use crate::machine::MetadataInput;
    use crate::operations::{CreatePartitions, PartitionCountIncrease, TopicSpec};
    use crate::testing::*;

    /// The topic `a` forwards its records to `b`.
    fn forwarding(partitions: [i32; 2]) -> MetadataHarness {
        let mut harness = cluster(1);
        for (name, count, key, value) in [
            ("b", partitions[1], "cleanup.policy", "delete"),
            ("a", partitions[0], FORWARD_TO, "b"),
        ] {
            let configs = vec![(key.to_owned(), Some(value.to_owned()))];
            create_one(
                &mut harness,
                TopicSpec {
                    configs,
                    ..new_topic(name, count, 1)
                },
            )
            .unwrap();
        }
        harness
    }

    /// Returns the topic's number of partitions afterwards, and the job's base.
    fn grow(harness: &mut MetadataHarness, name: &str, count: i32) -> (usize, Option<usize>) {
        harness.execute(MetadataInput::CreatePartitions(CreatePartitions {
            topics: vec![PartitionCountIncrease {
                name: name.to_owned(),
                count,
                assignments: None,
            }],
            validate_only: false,
            defaults: std::sync::Arc::default(),
        }));
        let image = harness.state();
        (
            image.topic(name).unwrap().partitions.len(),
            image.placement_base(&forwarding_group("a"), "a", "b"),
        )
    }

    #[test]
    fn a_job_keeps_its_rule_when_its_topics_double() {
        let mut equal = forwarding([2, 2]);
        assert_eq!(grow(&mut equal, "a", 4), (4, Some(2)));
        assert_eq!(grow(&mut equal, "b", 8), (8, Some(2)));
        assert_eq!(grow(&mut forwarding([2, 4]), "a", 4), (4, None));
    }

    #[test]
    fn the_source_of_a_job_that_follows_its_partitions_grows_only_by_multiples() {
        assert_eq!(grow(&mut forwarding([2, 2]), "a", 3), (2, Some(2)));
        assert_eq!(grow(&mut forwarding([2, 2]), "a", 6), (6, Some(2)));
        assert_eq!(grow(&mut forwarding([2, 4]), "a", 3), (3, None));
    }
}
