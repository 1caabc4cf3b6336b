//! The links and mirrors in an image.

use std::sync::Arc;

use ottla_protocol::TopicId;
use ottla_protocol::extensions::job_definition::{job_source, job_targets};
use ottla_protocol::extensions::jobs::forwarded_topic;
use ottla_protocol::extensions::links::{
    IS_PAIRED, LinkSettings, MADE_JOB_PREFIX, MADE_SUBJECT_PREFIX, MIRROR, PREFIX, PRIMARY, ROLE,
    SAME_SCHEMA, STANDBY_LISTENERS, SwitchoverStatus, UNSENT_SUBJECT_SUFFIX, WAS_PRIMARY,
    schema_id_note,
};

use super::{ConfigResourceId, Configs, MetadataImage, ResourceType, TopicImage};
use crate::config::{MirrorConfig, forwarding_targets};
use crate::record::SWITCHOVER_LEVEL;
use crate::registry::{SchemaKey, SubjectName};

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

    /// It is `None` if there is no such link, or a broker runs a release without claims.
    pub fn switchover_status(&self, link: &str) -> Option<SwitchoverStatus> {
        let configs = self.config(&ConfigResourceId::link(link))?;
        self.broker_below(SWITCHOVER_LEVEL)
            .is_none()
            .then(|| SwitchoverStatus::of(configs))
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

    /// Whether these are the configs of a mirror on a standby. The primary has already applied the limits of tenants to it.
    pub(crate) fn follows_primary(&self, configs: &Configs) -> bool {
        let link = configs.get(MIRROR);
        link.is_some_and(|it| self.link_note(it.trim(), IS_PAIRED).is_some())
    }

    /// The link because of which a job does not run here: the job writes to a mirror, or its twin reads the mirror's source.
    /// Any other job that was created for a mirror runs.
    pub fn link_holding_job(&self, group: &str) -> Option<&str> {
        let link_of = |topic: &str| Some(self.topic(topic)?.configs.get(MIRROR)?.trim());
        let (source, written) = match forwarded_topic(group) {
            Some(topic) => (
                topic,
                forwarding_targets(&self.topic(topic)?.configs).find_map(link_of),
            ),
            None => {
                let configs = self.group_configs(group)?;
                (job_source(configs)?, job_targets(configs).find_map(link_of))
            }
        };
        let has_twin = |link: &&str| {
            self.config(&ConfigResourceId::link(link))
                .is_some_and(|configs| {
                    configs.get(PREFIX).is_none_or(|it| it.trim().is_empty())
                        && (forwarded_topic(group).is_some()
                            || configs.contains_key(WAS_PRIMARY)
                            || configs.contains_key(&format!("{MADE_JOB_PREFIX}{group}")))
                })
        };
        written.or_else(|| link_of(source).filter(has_twin))
    }

    /// Whether a subject belongs to this cluster although a link copies schemas: its topic has been promoted, or all topics have.
    /// That is also so for the subjects in which the link has kept schemas that were never sent.
    pub fn has_subject_moved(&self, link: &str, subject: &SubjectName) -> bool {
        let name = subject.name();
        let config = subject
            .topic()
            .and_then(|it| MirrorConfig::of(&self.topic(it)?.configs));
        // The primary of a pair would not get a schema that is registered here.
        let is_paired = self.link_note(link, IS_PAIRED).is_some();
        match config.filter(|it| it.link == link && !is_paired) {
            Some(config) => !config.is_mirror,
            None if name.ends_with(UNSENT_SUBJECT_SUFFIX) => true,
            None => {
                self.mirrors_of(link).next().is_none()
                    && self.linked_topics().any(|it| it.1.link == link)
            }
        }
    }

    /// Whether only this link may change a subject now.
    pub(crate) fn is_subject_copied(
        &self,
        (name, link): (&str, &LinkSettings),
        subject: &SubjectName,
    ) -> bool {
        let has_registry = link.schemas == Some(true) || self.link_note(name, IS_PAIRED).is_some();
        link.copies_schemas()
            && !link.is_primary
            && (has_registry || self.owns_subject(name, subject))
            && !self.has_subject_moved(name, subject)
    }

    /// Whether this cluster's schema is the one that the records of a topic mean by its ID. The records of a mirror have the IDs
    /// of the source. Unless the link has compared the ID, it must have copied the schema, or the schema must be in the mirror's
    /// own subject.
    pub fn is_schema_of(&self, topic: &str, key: &SchemaKey) -> bool {
        let Some(mirror) = self
            .topic(topic)
            .and_then(|it| MirrorConfig::of(&it.configs))
        else {
            return true;
        };
        if let Some(note) = self.link_note(&mirror.link, &schema_id_note(&key.context, key.id)) {
            return note == SAME_SCHEMA;
        }
        let mut subjects = self.registry().versions_with(key).map(|it| it.0);
        !mirror.is_mirror
            || subjects.any(|it| it.topic() == Some(topic) || self.owns_subject(&mirror.link, it))
    }

    pub fn owns_subject(&self, link: &str, subject: &SubjectName) -> bool {
        let note = format!("{MADE_SUBJECT_PREFIX}{}", subject.as_str());
        self.link_note(link, &note).is_some()
    }

    pub fn link_note(&self, link: &str, name: &str) -> Option<&str> {
        Some(
            self.config(&ConfigResourceId::link(link))?
                .get(name)?
                .as_str(),
        )
    }

    /// Whether a new mirror can have the ID of its source. The object store knows a topic only by its ID.
    pub fn is_free_topic_id(&self, id: TopicId) -> bool {
        !self.topics.contains_key(&id) && !self.deleted_topics.contains(&id)
    }
}
