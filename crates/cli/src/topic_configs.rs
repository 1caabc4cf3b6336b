//! The topics of users as they would be created again: partitions, replicas, and the configs that they override.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{
    AlterConfigOp, ConfigEntry, ConfigOperation, ConfigResource, ConfigSource,
};
use ottla_client::{Client, ClientError};
use ottla_metadata::config::forwarding_targets;
use ottla_protocol::ErrorCode;

/// Reassignments set and remove these. They name brokers, and are no part of a topic's definition.
pub(crate) const THROTTLES: [&str; 2] = [
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
];

pub(crate) type ConfigValues = BTreeMap<String, String>;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ExistingTopic {
    pub(crate) partitions: i32,
    /// That of the partition with the fewest replicas: one that is being moved has more.
    pub(crate) replication_factor: i16,
    pub(crate) configs: ConfigValues,
}

/// The wanted topics that are not internal.
pub(crate) async fn read_topics(
    client: &Client,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<BTreeMap<String, ExistingTopic>, ClientError> {
    let mut listed = client.admin().list_topics().await?;
    listed.retain(|topic| !topic.is_internal && is_wanted(&topic.name));
    let resource = |name: &str| ConfigResource::Topic(name.to_owned());
    let resources: Vec<_> = listed.iter().map(|topic| resource(&topic.name)).collect();
    let mut overrides = Vec::new();
    let visit = |_: &ConfigResource, entries: Result<Vec<ConfigEntry>, ClientError>| {
        overrides.push(entries.map(|entries| values_from(&entries, ConfigSource::Topic)));
    };
    client
        .admin()
        .describe_each_configs(&resources, visit)
        .await;
    let mut topics = BTreeMap::new();
    for (topic, configs) in listed.iter().zip(overrides) {
        let mut configs = match configs {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            configs => configs?,
        };
        configs.retain(|name, _| !THROTTLES.contains(&name.as_str()));
        let replicas = topic.partitions.iter().map(|it| it.replicas.len()).min();
        let existing = ExistingTopic {
            partitions: topic.partitions.len().try_into().unwrap_or(i32::MAX),
            replication_factor: replicas.unwrap_or(1).try_into().unwrap_or(i16::MAX),
            configs,
        };
        topics.insert(topic.name.to_string(), existing);
    }
    Ok(topics)
}

/// The configs that have this source, except secret ones. A mirror's link is left out too, because only `ottla link` changes it.
pub(crate) fn values_from(entries: &[ConfigEntry], source: ConfigSource) -> ConfigValues {
    let own = entries.iter().filter(|entry| {
        entry.source == source && entry.name != ottla_protocol::extensions::links::MIRROR
    });
    own.filter_map(|entry| Some((entry.name.clone(), entry.value.clone()?)))
        .collect()
}

/// How often a record of this topic is forwarded at most. Sorted by this, targets come before their sources.
pub(crate) fn forwarding_steps<'a>(
    topic: &'a str,
    configs_of: impl Fn(&str) -> Option<&'a ConfigValues>,
) -> usize {
    let (mut reached, mut seen, mut steps) = (BTreeSet::from([topic]), BTreeSet::new(), 0);
    // The second condition ends a cycle.
    while !reached.is_empty() && steps <= seen.len() {
        seen.extend(reached.iter().copied());
        reached = reached
            .into_iter()
            .filter_map(&configs_of)
            .flat_map(forwarding_targets)
            .collect();
        steps += 1;
    }
    steps - 1
}

/// Sets a config, or without a value unsets it.
pub(crate) fn alteration(name: &str, value: Option<&String>) -> AlterConfigOp {
    AlterConfigOp {
        name: name.to_owned(),
        operation: value
            .cloned()
            .map_or(ConfigOperation::Unset, ConfigOperation::Set),
    }
}
