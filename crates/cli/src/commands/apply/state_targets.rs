//! The target of a stateful function gets its configs from the function, so the files need not repeat them.

use std::collections::BTreeMap;

use ottla_protocol::extensions::function_state::{
    state_retention_ms, state_target, target_configs,
};
use ottla_protocol::extensions::job_definition::job_source;

use super::definitions::{ClusterDefinitions, TopicDefinition};

/// A target that the files do not define is made like its source, if they define that.
pub(super) fn complete_targets(wanted: &mut ClusterDefinitions) {
    for function in wanted.groups.values() {
        let Some(target) = state_target(function) else {
            continue;
        };
        if let Some(source) = job_source(function)
            .and_then(|it| wanted.topics.get(it))
            .cloned()
        {
            let like_source = TopicDefinition {
                configs: [].into(),
                ..source
            };
            wanted
                .topics
                .entry(target.to_owned())
                .or_insert(like_source);
        }
        if let Some(topic) = wanted.topics.get_mut(target) {
            let configs = target_configs(state_retention_ms(function)).into_iter();
            topic
                .configs
                .extend(configs.filter_map(|(name, value)| Some((name.to_owned(), value?))));
        }
    }
}

/// A target without a number of partitions gets that of its source.
pub(super) fn follow_sources(present: &ClusterDefinitions, wanted: &mut ClusterDefinitions) {
    for function in wanted.groups.values() {
        let count_in =
            |all: &BTreeMap<String, TopicDefinition>| all.get(job_source(function)?)?.partitions;
        let count = count_in(&wanted.topics).or_else(|| count_in(&present.topics));
        if let Some(target) = state_target(function).and_then(|it| wanted.topics.get_mut(it)) {
            target.partitions = target.partitions.or(count);
        }
    }
}

/// The cluster changes a target together with the retention of its function, and would reject that change by itself.
pub(super) fn anticipate_retention(present: &mut ClusterDefinitions, wanted: &ClusterDefinitions) {
    for (group, function) in &wanted.groups {
        let retention_ms = state_retention_ms(function);
        if present
            .groups
            .get(group)
            .is_some_and(|it| state_retention_ms(it) != retention_ms)
            && let Some(topic) = state_target(function).and_then(|it| present.topics.get_mut(it))
        {
            for (name, value) in target_configs(retention_ms) {
                topic.configs.remove(name);
                topic.configs.extend(value.map(|it| (name.to_owned(), it)));
            }
        }
    }
}
