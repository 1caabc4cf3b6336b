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
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::jobs::{FORWARD_TO, is_job_config};
use ottla_protocol::extensions::links::{
    MIRROR, MIRROR_SOURCE_ID, MirrorState, ROLE, Remedy, RoundKind, SET_ASIDE,
};
use ottla_protocol::extensions::state::StateKind::{Jobs, Records, Topics};

use super::round::Round;
use super::set_aside;
use crate::error::LinkError;
use crate::rules::logs::is_promoted_above;
use crate::rules::ownership::Relation;
use crate::rules::topics::{
    LinkFacts, SourceRole, SourceTopic, TopicAction, copies_config, copies_default,
    is_initial_tiering_config, topic_action,
};

const TOPICS_AT_ONCE_MAX: usize = 200;
const TIERING_SWITCH: &str = "remote.storage.enable";
/// The first copy of a compacted topic can take longer than a `delete.retention.ms` below this.
const SHORT_TOMBSTONE_LIFE_MS: i64 = 600_000;

/// The changes of one round.
#[derive(Default)]
struct TopicChanges {
    /// The status of the mirrors and former mirrors, as it was before the source was asked.
    statuses: BTreeMap<String, LinkedTopic>,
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
    /// Mirrors whose source topic is gone, and topics that are in the way of a mirror.
    orphans: Vec<Arc<TopicImage>>,
    unknown_configs: BTreeSet<String>,
    untiered: Vec<String>,
    short_lived: Vec<String>,
}

fn value_of<'a>(configs: &'a [ConfigEntry], name: &str) -> &'a str {
    configs
        .iter()
        .find(|it| it.name == name)
        .and_then(|it| it.value.as_deref())
        .unwrap_or_default()
}

/// Also finds the round's followed topics. An error means that the source cannot be read.
pub(super) async fn copy(round: &mut Round<'_>, source: &Client) -> Result<(), ClientError> {
    let (image, link, mut changes) = (round.image(), round.link, TopicChanges::default());
    let mut mirrors = BTreeMap::from_iter(
        image
            .mirrors_of(round.name)
            .map(|it| (link.source_name(&it.0.name), it.0)),
    );
    if image.linked_topics().any(|it| it.1.link == round.name) {
        let described = round.here.admin().describe_link(round.name).await;
        changes.statuses = described
            .ok()
            .flatten()
            .map(|it| it.topics)
            .unwrap_or_default();
    }
    let mut topics = source.admin().list_topics().await?;
    changes.orphans = own_topics(round, &topics).await;
    topics.retain(|it| {
        !it.is_internal && (link.selects_topic(&it.name) || mirrors.contains_key(&*it.name))
    });
    for some in topics.chunks(TOPICS_AT_ONCE_MAX) {
        let names = Vec::from_iter(some.iter().map(|it| &*it.name));
        let configs =
            BTreeMap::from_iter(source.admin().describe_topic_configs(&names, &[]).await?);
        for topic in some {
            let (name, mirror) = (
                format!("{}{}", link.prefix, topic.name),
                mirrors.remove(&*topic.name),
            );
            if let Some(configs) = configs.get(&*topic.name) {
                changes.add(round, (topic, configs), (image.topic(&name), name));
                continue;
            }
            let text = format!(
                "cannot read the configs of topic {}: the link needs DESCRIBE_CONFIGS on it",
                topic.name
            );
            round.add_problem(Topics, Some(&name), Remedy::Other, text);
            round
                .followed
                .extend(mirror.map(|_| (Arc::clone(&topic.name), Arc::clone(topic))));
        }
    }
    for (name, mirror) in mirrors {
        // The list also lacks the topics that the link may not describe.
        match source.admin().describe_topic(name).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                changes.orphans.push(Arc::clone(mirror))
            }
            Err(error) => round.add_problem(
                Topics,
                Some(&mirror.name),
                Remedy::Other,
                format!("cannot copy {error}"),
            ),
            Ok(_) => {}
        }
    }
    changes.add_notes(round);
    changes.set_aside(round, source).await;
    let result = changes.carry_out(round).await;
    round.note_failure(Topics, "topics", result);
    changes
        .statuses
        .retain(|name, _| changes.promoted.contains(name));
    warn_of_later_records(round, source, &changes.statuses).await;
    Ok(())
}

/// Names the topics that only this cluster has. Returns those that it has from its time as the primary, which the new primary
/// has deleted or never got.
async fn own_topics(
    round: &mut Round<'_>,
    in_source: &[Arc<TopicMetadata>],
) -> Vec<Arc<TopicImage>> {
    let (image, in_source) = (
        round.image(),
        BTreeSet::from_iter(in_source.iter().map(|it| &it.name)),
    );
    let is_standby = round.report.is_source_primary && !round.pairing.leads;
    let (mut aside, mut own, mut left_over, mut owned) =
        (Vec::new(), Vec::new(), Vec::new(), round.owned(Topics));
    for topic in image
        .topics()
        .filter(|it| !is_internal(&it.name) && !it.configs.contains_key(MIRROR))
    {
        if topic.configs.contains_key(SET_ASIDE) {
            aside.push(&*topic.name);
        } else if !is_standby
            || !round.link.selects_topic(&topic.name)
            || in_source.contains(&topic.name)
        {
            continue;
        } else if owned.remove(&topic.id.to_string()) {
            left_over.push(Arc::clone(topic));
        } else {
            own.push(&*topic.name);
        }
    }
    let result = round.set_owned(Topics, &Vec::from_iter(owned), false).await;
    round.note_failure(Topics, "topics", result);
    for (text, names) in [
        (
            "these topics have records that were set aside, and stay until you delete them",
            aside,
        ),
        (
            "these topics exist only in this cluster, and are writable",
            own,
        ),
    ] {
        round
            .report
            .notes
            .extend((!names.is_empty()).then(|| format!("{text}: {}", names.join(", "))));
    }
    left_over
}

fn source_role(round: &Round<'_>, configs: &[ConfigEntry]) -> SourceRole {
    let (link, image) = (value_of(configs, MIRROR).trim(), round.image());
    match round
        .pairing
        .source_links
        .iter()
        .flatten()
        .find(|it| it.name == link)
    {
        _ if !value_of(configs, SET_ASIDE).is_empty() => SourceRole::SetAside,
        _ if link.is_empty() => SourceRole::Writable,
        Some(it) if Some(it.settings.cluster_id.as_str()) == image.cluster_id() => {
            SourceRole::MirrorOfUs
        }
        Some(_) => SourceRole::MirrorOfOther,
        None => SourceRole::MirrorOfUnknown,
    }
}

impl TopicChanges {
    fn add(
        &mut self,
        round: &mut Round<'_>,
        (topic, configs): (&Arc<TopicMetadata>, &[ConfigEntry]),
        (here, name): (Option<&Arc<TopicImage>>, String),
    ) {
        let mirror = here.and_then(|it| MirrorConfig::of(&it.configs));
        let former = mirror
            .as_ref()
            .filter(|it| it.link == round.name)
            .map(|_| self.statuses.get(&name).cloned().unwrap_or_default());
        let source = SourceTopic {
            id: topic.id,
            role: source_role(round, configs),
            copied_id: round
                .pairing
                .twin
                .as_ref()
                .and_then(|it| it.topics.get(&name)?.source_id),
            is_promoted: here.is_some_and(|it| {
                !it.configs.contains_key(MIRROR) && is_promoted_there(round, (it, former), topic)
            }),
        };
        let link = LinkFacts {
            name: round.name,
            has_prefix: !round.link.prefix.is_empty(),
            leads: round.pairing.leads,
            // If a switchover away from this cluster was interrupted, this cluster still has the newest of everything.
            is_final_round: round.request.is_final()
                && round.request.selects(&name)
                && (round.link.is_primary || !round.pairing.leads),
        };
        let as_mirror = [
            (MIRROR, round.name.to_owned()),
            (MIRROR_SOURCE_ID, topic.id.to_string()),
        ];
        let partitions = topic.partitions.len() as i32;
        let action = topic_action(link, source, here.map(|it| (it.id, mirror.as_ref())));
        let is_short_lived = value_of(configs, "delete.retention.ms")
            .parse()
            .is_ok_and(|it: i64| it < SHORT_TOMBSTONE_LIFE_MS);
        if matches!(action, TopicAction::Create | TopicAction::Follow)
            && is_short_lived
            && value_of(configs, "cleanup.policy").contains("compact")
            && !round.link.accepts_missed_tombstones
        {
            self.short_lived.push(name.clone());
        }
        match (action, here) {
            (TopicAction::Create, _) => {
                // The targets of a job may not exist yet.
                let mut wanted = self.wanted_configs(round, configs);
                if wanted.contains_key(FORWARD_TO) {
                    round.add_difference(
                        Jobs,
                        Some(&name),
                        Remedy::Wait,
                        format!("the job of topic {name} is copied in the next round"),
                    );
                }
                wanted.retain(|name, _| !is_job_config(name));
                let wanted = wanted.into_iter();
                let wanted = wanted.chain(self.tiering_configs(round, &name, configs));
                let configs = wanted
                    .chain(as_mirror.map(|it| (it.0.to_owned(), it.1)))
                    .collect();
                self.created.push(NewTopic {
                    name,
                    partitions: Some(partitions),
                    configs,
                    ..NewTopic::default()
                });
                round
                    .followed
                    .insert(Arc::clone(&topic.name), Arc::clone(topic));
            }
            (TopicAction::Follow, Some(here)) => {
                round
                    .followed
                    .insert(Arc::clone(&topic.name), Arc::clone(topic));
                self.update(round, here, configs);
                let grown = NewPartitions {
                    topic: name,
                    total: partitions,
                    assignments: Vec::new(),
                };
                self.grown
                    .extend((topic.partitions.len() > here.partitions.len()).then_some(grown));
            }
            (TopicAction::Replaced, Some(here)) => self.orphans.push(Arc::clone(here)),
            (TopicAction::Exists, Some(here))
                if round.report.is_source_primary && mirror.is_none_or(|it| !it.is_mirror) =>
            {
                self.orphans.push(Arc::clone(here))
            }
            (TopicAction::Exists, _) => {
                let text = format!(
                    "topic {name} is not copied, because it already exists here: delete it, or exclude it"
                );
                round.add_problem(Topics, Some(&name), Remedy::Other, text);
            }
            (TopicAction::SkipMirror, _) if link.has_prefix => round.report.notes.push(format!(
                "topic {} is not copied, because it is a mirror in the source",
                topic.name
            )),
            (TopicAction::SkipMirror, _) => {
                let text = format!(
                    "topic {name} is a mirror in the source: to copy it, give the link DESCRIBE_CONFIGS on the source cluster, or else exclude it"
                );
                round.add_problem(Topics, Some(&name), Remedy::Other, text);
            }
            (TopicAction::Fence, _) => self.fenced.push((
                name,
                as_mirror
                    .map(|it| AlterConfigOp::new(it.0, Some(&it.1)))
                    .into(),
            )),
            (TopicAction::Promoted, _) => {
                self.has_writable = true;
                self.promoted.insert(name);
            }
            (TopicAction::Lead, _) => self.has_writable = true,
            (TopicAction::Ignore, _) | (TopicAction::Follow | TopicAction::Replaced, None) => {}
        }
    }

    fn add_notes(&self, round: &mut Round<'_>) {
        let unknown = Vec::from_iter(self.unknown_configs.iter().cloned());
        for (text, names) in [
            (
                "these topic configs are skipped, because Ottla does not have them",
                &unknown,
            ),
            (
                "these topics are tiered in the source, but this cluster has no object store and keeps all their records on its disks",
                &self.untiered,
            ),
            (
                "these compacted mirrors stop if they fall behind by more than their short delete.retention.ms; raise it in the source, or use --accept-missed-tombstones",
                &self.short_lived,
            ),
        ] {
            round
                .report
                .notes
                .extend((!names.is_empty()).then(|| format!("{text}: {}", names.join(", "))));
        }
    }

    /// Only a mirror whose source topic is gone is set aside without a command.
    async fn set_aside(&mut self, round: &mut Round<'_>, source: &Client) {
        let (image, request) = (round.image(), round.request.clone());
        let is_asked = |name: &str| request.kind == RoundKind::SetAside && request.selects(name);
        let follows_deletions = round
            .link
            .sets_deleted_aside
            .unwrap_or(round.relation() == Relation::Primary);
        for topic in &self.orphans {
            let (name, is_mirror) = (&*topic.name, topic.configs.contains_key(MIRROR));
            let problem = if is_asked(name) || (is_mirror && follows_deletions) {
                let result = Box::pin(set_aside::remove(
                    round,
                    topic,
                    if is_mirror { "deleted" } else { "unsent" },
                ))
                .await;
                // The next round creates the mirror of a new topic with this name.
                let text = format!(
                    "topic {name} has been set aside, and is compared again in the next round"
                );
                result
                    .map(|()| round.add_difference(Topics, Some(name), Remedy::Wait, text))
                    .err()
                    .map(|why| format!("cannot set aside topic {name}: {why}"))
            } else if is_mirror {
                Some(format!(
                    "the source has deleted topic {name}: run `ottla link rejoin` to set the mirror aside, or delete it"
                ))
            } else {
                Some(format!(
                    "topic {name} is writable here, and the primary does not have it or has another one: run `ottla link rejoin` to set it aside, or delete it"
                ))
            };
            problem
                .into_iter()
                .for_each(|text| round.add_problem(Topics, Some(name), Remedy::Rejoin, text));
        }
        let stopped = self
            .statuses
            .iter()
            .filter(|it| it.1.is_mirror && it.1.state() == MirrorState::Stopped);
        for (name, mirror) in stopped.filter_map(|it| Some((it.0, image.topic(it.0)?))) {
            let Some(source_topic) = round.followed.get(round.link.source_name(name)).cloned()
            else {
                continue;
            };
            if !is_asked(name) {
                let text = format!("mirror {name} has stopped: run `ottla link rejoin`");
                round.add_difference(Records, Some(name), Remedy::Rejoin, text);
            } else if let Err(why) =
                Box::pin(set_aside::rejoin(round, source, mirror, &source_topic)).await
            {
                round.add_problem(
                    Records,
                    Some(name),
                    Remedy::Rejoin,
                    format!("cannot set aside the records of {name}: {why}"),
                );
            }
        }
    }

    /// The configs that make a mirror tiered if its source is.
    fn tiering_configs(
        &mut self,
        round: &Round<'_>,
        name: &str,
        source: &[ConfigEntry],
    ) -> Configs {
        if !value_of(source, TIERING_SWITCH).eq_ignore_ascii_case("true") {
            return Configs::new();
        } else if round.runner.broker.storage.tiering.is_none() {
            self.untiered.push(name.to_owned());
            return Configs::new();
        }
        let is_copied = |it: &&ConfigEntry| {
            // A local retention must not be longer than the whole one, which such a link does not copy.
            it.source == ConfigSource::Topic
                && is_initial_tiering_config(&it.name)
                && (!round.link.has_own_retention || it.name == TIERING_SWITCH)
        };
        source
            .iter()
            .filter(is_copied)
            .filter_map(|it| Some((it.name.clone(), it.value.clone()?)))
            .collect()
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
        let mut changes = Vec::from_iter(set.chain(removed.map(|it| AlterConfigOp::new(it, None))));
        if !here.configs.contains_key(TIERING_SWITCH) {
            let tiering = self.tiering_configs(round, &here.name, source);
            changes.extend(
                tiering
                    .iter()
                    .map(|(name, value)| AlterConfigOp::new(name, Some(value))),
            );
        }
        if wanted.contains_key(FORWARD_TO) && !here.configs.contains_key(FORWARD_TO) {
            // On a standby, the job starts by itself after a promotion.
            self.paused
                .extend((round.relation() == Relation::Independent).then(|| here.name.to_string()));
        }
        self.altered
            .extend((!changes.is_empty()).then(|| (here.name.to_string(), changes)));
    }

    async fn carry_out(&self, round: &mut Round<'_>) -> Result<(), LinkError> {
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
        for error in errors {
            round.add_problem(Topics, None, Remedy::Other, format!("cannot copy {error}"));
        }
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
