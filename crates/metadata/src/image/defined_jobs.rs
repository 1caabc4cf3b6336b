//! The functions and push subscriptions in the metadata.

use std::sync::Arc;

use ottla_protocol::extensions::job_definition::job_source;
use ottla_protocol::extensions::jobs::{FORWARD_TO, ID_PREFIX, RETRY_GROUP};

use super::{ConfigResourceId, Configs, MetadataImage, ResourceType, TopicImage};

impl MetadataImage {
    /// The topics through which a consumer group receives its retries.
    pub fn retry_targets(&self, group: &str) -> impl Iterator<Item = &Arc<TopicImage>> {
        let own = self
            .job_topics()
            .filter(move |it| it.configs.get(RETRY_GROUP).map(|it| it.trim()) == Some(group));
        own.filter_map(|it| self.topic(it.configs.get(FORWARD_TO)?.trim()))
    }

    /// The group of the stateful function whose target has this name.
    pub fn state_owner(&self, topic: &str) -> Option<&str> {
        self.state_owners.get(topic).map(String::as_str)
    }

    /// The group ID and the configs of each stateful function.
    pub fn stateful_functions(&self) -> impl Iterator<Item = (&str, &Configs)> {
        let groups = self.state_owners.values();
        groups.filter_map(|it| Some((it.as_str(), self.group_configs(it)?)))
    }

    /// The ID and the configs of each group that has any.
    pub fn configured_groups(&self) -> impl Iterator<Item = (&str, &Arc<Configs>)> {
        let all = self.configs.iter();
        all.filter(|it| it.0.kind == ResourceType::Group)
            .map(|(group, configs)| (group.name.as_str(), configs))
    }

    /// The group ID and the configs of each function and push subscription.
    pub fn defined_jobs(&self) -> impl Iterator<Item = (&str, &Arc<Configs>)> {
        let first = ConfigResourceId {
            kind: ResourceType::Group,
            name: ID_PREFIX.to_owned(),
        };
        let from_first = self.configs.range(first..);
        from_first
            .take_while(|it| it.0.kind == ResourceType::Group && it.0.name.starts_with(ID_PREFIX))
            .filter(|it| job_source(it.1).is_some())
            .map(|(group, configs)| (group.name.as_str(), configs))
    }
}
