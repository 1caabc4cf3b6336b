//! Creates mirrors and keeps their partitions and configs equal to the source's. A topic that the other side has promoted
//! becomes a mirror here, so that it has only one writable side.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_broker_state::leader::find_leader;
use ottla_client::admin::{
    AlterConfigOp, ConfigEntry, ConfigSource, LinkedTopic, NewPartitions, NewTopic,
};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::config::{JOB_PRINCIPAL, MirrorConfig, topic_key};
use ottla_metadata::image::{Configs, TopicImage};
use ottla_protocol::extensions::jobs::{FORWARD_TO, is_job_config};
use ottla_protocol::extensions::links::{MIRROR, MIRROR_SOURCE_ID, MirrorState, ROLE};

use super::round::Round;
use crate::plan::{copies_config, copies_default, is_promoted_above};

const TOPICS_AT_ONCE_MAX: usize = 200;

/// The changes of one round.
#[derive(Default)]
struct TopicChanges {
    /// The status of the former mirrors, as it was before the source was asked.
    former: BTreeMap<String, LinkedTopic>,
    created: Vec<NewTopic>,
    grown: Vec<NewPartitions>,
    altered: Vec<(String, Vec<AlterConfigOp>)>,
    /// The topics that get a job, which must not run on both sides.
    paused: Vec<String>,
    fenced: Vec<(String, Vec<AlterConfigOp>)>,
    /// A topic that both sides have stays writable here.
    has_writable: bool,
    /// Former mirrors whose source is still writable.
    promoted: BTreeSet<String>,
    followed: Vec<Arc<TopicMetadata>>,
    unknown_configs: BTreeSet<String>,
}

/// Returns the source's topics that have mirrors. An error means that the source cannot be read.
pub(super) async fn copy(
    round: &mut Round<'_>,
    source: &Client,
) -> Result<Vec<Arc<TopicMetadata>>, ClientError> {
    let (image, link, mut changes) = (round.image(), round.link, TopicChanges::default());
    let mirrors = BTreeSet::from_iter(
        image
            .mirrors_of(round.name)
            .map(|it| link.source_name(&it.0.name)),
    );
    if image
        .linked_topics()
        .any(|it| !it.1.is_mirror && it.1.link == round.name)
    {
        changes.former = round
            .here
            .admin()
            .describe_link(round.name)
            .await
            .ok()
            .flatten()
            .map(|it| it.topics)
            .unwrap_or_default();
    }
    let mut topics = source.admin().list_topics().await?;
    topics.retain(|it| {
        !it.is_internal && (link.selects_topic(&it.name) || mirrors.contains(&*it.name))
    });
    for some in topics.chunks(TOPICS_AT_ONCE_MAX) {
        let names = Vec::from_iter(some.iter().map(|it| &*it.name));
        let configs =
            BTreeMap::from_iter(source.admin().describe_topic_configs(&names, &[]).await?);
        for topic in some {
            let name = format!("{}{}", link.prefix, topic.name);
            match configs.get(&*topic.name) {
                Some(configs) => changes.add(round, (topic, configs), (image.topic(&name), name)),
                None => {
                    round.report.problems.push(format!("cannot read the configs of topic {}: the link needs DESCRIBE_CONFIGS on it", topic.name));
                    changes
                        .followed
                        .extend(mirrors.contains(&*topic.name).then(|| Arc::clone(topic)));
                }
            }
        }
    }
    if !changes.unknown_configs.is_empty() {
        let names = Vec::from_iter(std::mem::take(&mut changes.unknown_configs)).join(", ");
        round.report.notes.push(format!(
            "these topic configs are skipped, because Ottla does not have them: {names}"
        ));
    }
    let result = changes.carry_out(round).await;
    round.note_failure("topics", result);
    changes
        .former
        .retain(|name, _| changes.promoted.contains(name));
    warn_of_later_records(round, source, &changes.former).await;
    Ok(changes.followed)
}

impl TopicChanges {
    fn add(
        &mut self,
        round: &mut Round<'_>,
        (topic, configs): (&Arc<TopicMetadata>, &[ConfigEntry]),
        (here, name): (Option<&Arc<TopicImage>>, String),
    ) {
        let is_mirror_there = configs
            .iter()
            .any(|it| it.name == MIRROR && it.value.as_ref().is_some_and(|it| !it.is_empty()));
        let as_mirror = [
            (MIRROR, round.name.to_owned()),
            (MIRROR_SOURCE_ID, topic.id.to_string()),
        ];
        let mirror = here.and_then(|it| MirrorConfig::of(&it.configs));
        let partitions = topic.partitions.len() as i32;
        match (here, mirror) {
            (None, _) if is_mirror_there || round.link.is_primary => {}
            (None, _) => {
                // The targets of a job may not exist yet.
                let wanted = self
                    .wanted_configs(round, configs)
                    .into_iter()
                    .filter(|it| !is_job_config(&it.0));
                let configs = wanted
                    .chain(as_mirror.map(|it| (it.0.to_owned(), it.1)))
                    .collect();
                self.created.push(NewTopic {
                    name,
                    partitions: Some(partitions),
                    configs,
                    ..NewTopic::default()
                });
                self.followed.push(Arc::clone(topic));
            }
            (Some(here), Some(mirror)) if mirror.is_mirror && mirror.link == round.name => {
                if mirror.source_id.is_none_or(|it| it == topic.id) {
                    self.followed.push(Arc::clone(topic));
                    self.update(round, here, configs);
                    let grown = NewPartitions {
                        topic: name,
                        total: partitions,
                        assignments: Vec::new(),
                    };
                    self.grown
                        .extend((topic.partitions.len() > here.partitions.len()).then_some(grown));
                }
            }
            (Some(here), mirror) => {
                let is_shared =
                    here.id == topic.id && mirror.as_ref().is_none_or(|it| !it.is_mirror);
                let former = mirror
                    .as_ref()
                    .filter(|it| it.link == round.name)
                    .map(|_| self.former.get(&name).cloned().unwrap_or_default());
                if is_shared && !is_mirror_there && is_promoted_there(round, (here, former), topic)
                {
                    return self.fenced.push((
                        name,
                        as_mirror
                            .map(|it| AlterConfigOp::new(it.0, Some(&it.1)))
                            .into(),
                    ));
                }
                self.has_writable |= is_shared;
                match mirror {
                    _ if is_mirror_there => {}
                    Some(mirror) if mirror.link == round.name => _ = self.promoted.insert(name),
                    _ if round.link.is_primary => {}
                    _ => round.report.problems.push(format!("topic {name} is not copied, because it already exists here: delete it, or exclude it")),
                }
            }
        }
    }

    fn wanted_configs(&mut self, round: &Round<'_>, source: &[ConfigEntry]) -> Configs {
        let defaults = round
            .runner
            .broker
            .dynamic_config
            .topic_defaults()
            .configs
            .describe(&Configs::new());
        let mut wanted = Configs::new();
        for (entry, value) in source
            .iter()
            .filter(|it| is_copied(round, &it.name))
            .filter_map(|it| Some((it, it.value.as_ref()?)))
        {
            let differs = || {
                defaults
                    .iter()
                    .any(|it| it.name == entry.name && it.value.as_ref() != Some(value))
            };
            if entry.source == ConfigSource::Topic && topic_key(&entry.name).is_none() {
                self.unknown_configs.insert(entry.name.clone());
            } else if entry.source == ConfigSource::Topic
                || (copies_default(&entry.name) && differs())
            {
                wanted.insert(entry.name.clone(), value.clone());
            }
        }
        wanted
    }

    fn update(&mut self, round: &Round<'_>, here: &TopicImage, source: &[ConfigEntry]) {
        let wanted = self.wanted_configs(round, source);
        // The source describes values in their normal form.
        let described = round
            .runner
            .broker
            .dynamic_config
            .topic_defaults()
            .configs
            .describe(&here.configs);
        let is_set = |name: &String, value| {
            here.configs.contains_key(name)
                && described
                    .iter()
                    .any(|it| it.name == name && it.value.as_ref() == Some(value))
        };
        let set = wanted
            .iter()
            .filter(|(name, value)| !is_set(name, value))
            .map(|(name, value)| AlterConfigOp::new(name, Some(value)));
        let removed = here
            .configs
            .keys()
            .filter(|it| is_copied(round, it) && !wanted.contains_key(*it));
        let changes = Vec::from_iter(set.chain(removed.map(|it| AlterConfigOp::new(it, None))));
        if wanted.contains_key(FORWARD_TO) && !here.configs.contains_key(FORWARD_TO) {
            self.paused.push(here.name.to_string());
        }
        self.altered
            .extend((!changes.is_empty()).then(|| (here.name.to_string(), changes)));
    }

    async fn carry_out(&self, round: &mut Round<'_>) -> Result<(), ClientError> {
        let here = round.here.clone();
        let (admin, mut errors) = (here.admin(), Vec::new());
        if !self.fenced.is_empty() {
            tracing::warn!(
                link = round.name,
                topics = self.fenced.len(),
                "The other cluster has promoted topics, so they become read-only mirrors here"
            );
            errors.extend(admin.alter_topic_configs(&self.fenced).await?);
            if !self.has_writable {
                round.alter_link(&[AlterConfigOp::new(ROLE, None)]).await?;
            }
        }
        for some in self.created.chunks(TOPICS_AT_ONCE_MAX) {
            errors.extend(
                admin
                    .create_topics(some, false)
                    .await?
                    .into_iter()
                    .filter_map(Result::err),
            );
        }
        for some in self.grown.chunks(TOPICS_AT_ONCE_MAX) {
            errors.extend(
                admin
                    .create_partitions(some, false)
                    .await?
                    .into_iter()
                    .filter_map(Result::err),
            );
        }
        for topic in &self.paused {
            admin
                .set_job_paused(
                    &ottla_protocol::extensions::jobs::forwarding_group(topic),
                    true,
                    false,
                )
                .await?;
        }
        errors.extend(admin.alter_topic_configs(&self.altered).await?);
        round
            .report
            .problems
            .extend(errors.iter().map(|it| format!("cannot copy {it}")));
        Ok(())
    }
}

/// With a prefix, the targets of a job would have other names.
fn is_copied(round: &Round<'_>, name: &str) -> bool {
    copies_config(name, round.link.has_own_retention)
        && name != JOB_PRINCIPAL
        && (round.link.prefix.is_empty() || !is_job_config(name))
}

/// Until its own promotion is complete, a former mirror can still have the lower epoch.
fn is_promoted_there(
    round: &Round<'_>,
    (here, former): (&TopicImage, Option<LinkedTopic>),
    there: &TopicMetadata,
) -> bool {
    let own = |number: usize| match &former {
        Some(topic) => topic
            .partitions
            .get(number)
            .filter(|it| it.state == MirrorState::Promoted)
            .map(|it| it.leader_epoch),
        None => find_leader(&round.runner.broker, here, number as i32).map(|it| it.epoch),
    };
    let mut partitions = there
        .partitions
        .iter()
        .take(here.partitions.len())
        .enumerate();
    partitions
        .any(|(number, it)| own(number).is_some_and(|own| is_promoted_above(it.leader_epoch, own)))
}

/// A producer that has not moved would otherwise go unnoticed.
async fn warn_of_later_records(
    round: &mut Round<'_>,
    source: &Client,
    promoted: &BTreeMap<String, LinkedTopic>,
) {
    let mut copied = BTreeMap::new();
    for (name, topic) in promoted {
        let partitions = (0..)
            .zip(&topic.partitions)
            .filter(|it| it.1.state == MirrorState::Promoted);
        copied.extend(partitions.map(|(number, it)| {
            (
                TopicPartition::new(round.link.source_name(name), number),
                it.end_offset,
            )
        }));
    }
    let asked = copied
        .keys()
        .map(|it| (it.clone(), OffsetSpec::Latest))
        .collect();
    for (partition, end) in source
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await
    {
        if end.is_ok_and(|it| it.offset > copied[&partition]) {
            let from = copied[&partition];
            round.report.problems.push(format!("the source has records in {partition} from offset {from} on, which were not copied before the promotion"));
        }
    }
}
