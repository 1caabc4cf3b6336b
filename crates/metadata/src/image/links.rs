//! The links and mirrors in an image.

use std::sync::Arc;

use ottla_protocol::TopicId;
use ottla_protocol::extensions::links::{LinkSettings, PRIMARY, ROLE, STANDBY_LISTENERS};

use super::{ConfigResourceId, Configs, MetadataImage, ResourceType, TopicImage};
use crate::config::MirrorConfig;

impl ConfigResourceId {
    pub fn link(name: &str) -> ConfigResourceId {
        ConfigResourceId {
            kind: ResourceType::Link,
            name: name.to_owned(),
        }
    }
}

impl MetadataImage {
    /// Whether there is a link, or a topic that is or was a mirror.
    pub fn uses_links(&self) -> bool {
        !self.linked_topics.is_empty() || self.link_configs().next().is_some()
    }

    /// Ordered by name.
    pub fn link_configs(&self) -> impl Iterator<Item = (&str, &Arc<Configs>)> {
        let from_first = self.configs.range(ConfigResourceId::link("")..);
        from_first.map_while(|(it, configs)| {
            (it.kind == ResourceType::Link).then_some((it.name.as_str(), configs))
        })
    }

    /// Ordered by name.
    pub fn links(&self) -> impl Iterator<Item = (&str, LinkSettings)> {
        self.link_configs()
            .filter_map(|(name, configs)| Some((name, LinkSettings::parse(configs).ok()?)))
    }

    pub fn link(&self, name: &str) -> Option<LinkSettings> {
        LinkSettings::parse(self.configs.get(&ConfigResourceId::link(name))?).ok()
    }

    /// The listeners that refuse connections now, in any letter case.
    pub fn standby_listeners(&self) -> impl Iterator<Item = &str> {
        let is_standby = |it: &&Arc<Configs>| {
            it.get(ROLE)
                .is_none_or(|it| !it.trim().eq_ignore_ascii_case(PRIMARY))
        };
        let lists = self
            .link_configs()
            .map(|it| it.1)
            .filter(is_standby)
            .filter_map(|it| it.get(STANDBY_LISTENERS));
        lists.flat_map(|it| it.split(',')).map(str::trim)
    }

    /// The topics that are or were mirrors.
    pub fn linked_topics(&self) -> impl Iterator<Item = (&Arc<TopicImage>, MirrorConfig)> {
        let topics = self
            .linked_topics
            .iter()
            .filter_map(|id| self.topics.get(id));
        topics.filter_map(|it| Some((it, MirrorConfig::of(&it.configs)?)))
    }

    /// The topics that a link copies now.
    pub fn mirrors_of<'a>(
        &'a self,
        link: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<TopicImage>, MirrorConfig)> {
        self.linked_topics()
            .filter(move |(_, it)| it.is_mirror && it.link == link)
    }

    /// Whether a new mirror can have the ID of its source. The object store knows a topic only by its ID.
    pub fn is_free_topic_id(&self, id: TopicId) -> bool {
        !self.topics.contains_key(&id) && !self.deleted_topics.contains(&id)
    }
}
