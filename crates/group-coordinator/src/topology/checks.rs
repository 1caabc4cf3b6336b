//! What makes a topology invalid whatever topics exist. Kafka meets most of this as an unexpected
//! exception, and only once the source topics are there.

use std::collections::BTreeSet;

use super::declared::{InternalTopic, Subtopology, Topology};
use super::problems::InvalidTopology;

/// As in the metadata crate, which this one must not depend on.
const TOPIC_NAME_BYTES_MAX: usize = 249;

impl Topology {
    pub fn check(&self) -> Result<(), InvalidTopology> {
        let message = if self.epoch < 0 {
            "Topology epoch must be non-negative.".to_owned()
        } else if let Some(id) = duplicate(self.subtopologies.iter().map(|it| &*it.id)) {
            format!("Subtopology {id} is defined twice.")
        } else if let Some(fault) = self.subtopologies.iter().find_map(subtopology_fault) {
            fault
        } else {
            return Ok(());
        };
        Err(InvalidTopology::new(message))
    }
}

fn subtopology_fault(subtopology: &Subtopology) -> Option<String> {
    let id = &subtopology.id;
    let changelogs = &subtopology.state_changelog_topics;
    if let Some(topic) = changelogs.iter().find(|it| it.partitions != 0) {
        return Some(format!(
            "Changelog topic {} must have an undefined partition count, but it is set to {}.",
            topic.name, topic.partitions
        ));
    }
    let mut groups = subtopology.copartition_groups.iter();
    if groups.any(|group| subtopology.topics_of(group).any(|it| it.is_none())) {
        return Some(format!(
            "A copartition group of subtopology {id} has an index out of range."
        ));
    }
    let lists = [&subtopology.repartition_source_topics, changelogs];
    lists.into_iter().find_map(
        |topics| match duplicate(topics.iter().map(|it| &*it.name)) {
            Some(name) => Some(format!("Subtopology {id} defines topic {name} twice.")),
            None => topics.iter().find_map(topic_fault),
        },
    )
}

fn topic_fault(topic: &InternalTopic) -> Option<String> {
    let name = &*topic.name;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if matches!(name, "" | "." | "..")
        || name.len() > TOPIC_NAME_BYTES_MAX
        || !name.bytes().all(is_allowed)
    {
        Some(format!("Topic name is invalid: '{name}'."))
    } else if topic.partitions < 0 {
        Some(format!(
            "Number of partitions of topic {name} must be at least 1."
        ))
    } else {
        let key = duplicate(topic.configs.iter().map(|(key, _)| &**key))?;
        Some(format!("Topic {name} has two values for {key}."))
    }
}

fn duplicate<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut seen = BTreeSet::new();
    names.find(|&name| !seen.insert(name))
}
