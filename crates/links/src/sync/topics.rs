//! Creates mirrors and keeps their partitions and configs equal to the source's. A topic that the other side has promoted
//! becomes a mirror here, so that it has only one writable side.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_broker_state::leader::find_leader;
use ottla_client::admin::{AlterConfigOp, ConfigEntry, LinkedTopic, NewPartitions, NewTopic};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::config::MirrorConfig;
use ottla_metadata::image::TopicImage;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    LinkDifference, MIRROR, MIRROR_SOURCE_ID, MirrorState, ROLE, Remedy, RoundKind, SET_ASIDE,
};
use ottla_protocol::extensions::state::StateKind::{Records, Topics};

use super::round::Round;
use super::topic_configs::{ConfigChanges, value_of};
use super::{coverage, set_aside};
use crate::error::LinkError;
use crate::rules::logs::{awaits_comparison, is_promoted_above};
use crate::rules::ownership::Relation;
use crate::rules::topics::{LinkFacts, SourceRole, SourceTopic, TopicAction, topic_action};

const TOPICS_AT_ONCE_MAX: usize = 200;

/// The changes of one round.
#[derive(Default)]
struct TopicChanges {
    /// The status of the mirrors and former mirrors, as it was before the source was asked.
    statuses: BTreeMap<String, LinkedTopic>,
    created: Vec<NewTopic>,
    grown: Vec<NewPartitions>,
    fenced: Vec<(String, Vec<AlterConfigOp>)>,
    /// A topic that both sides have stays writable here.
    has_writable: bool,
    /// Former mirrors whose source is still writable.
    promoted: BTreeSet<String>,
    /// Mirrors whose source topic is gone, and topics that are in the way of a mirror.
    orphans: Vec<Arc<TopicImage>>,
    configs: ConfigChanges,
    skipped_mirrors: Vec<String>,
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
    round.doubtful = doubtful_partitions(round, &changes.statuses);
    let listed = coverage::list_topics(round, source).await?;
    changes.orphans = own_topics(round, &listed.names).await;
    let mut topics = listed.visible;
    topics.retain(|it| {
        !it.is_internal && (link.selects_topic(&it.name) || mirrors.contains_key(&*it.name))
    });
    for some in topics.chunks(TOPICS_AT_ONCE_MAX) {
        let names = Vec::from_iter(some.iter().map(|it| &*it.name));
        let configs = match source.admin().describe_topic_configs(&names, &[]).await {
            Err(error) if error.is_unsupported() => {
                changes.configs.are_unknown = true;
                BTreeMap::from_iter(names.iter().map(|it| ((*it).to_owned(), Vec::new())))
            }
            configs => BTreeMap::from_iter(configs?),
        };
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
    round.report.leads_shared_topics = changes.has_writable;
    changes.configs.add_notes(round);
    if !changes.skipped_mirrors.is_empty() {
        let names = Vec::from_iter(
            changes
                .skipped_mirrors
                .iter()
                .map(|it| link.source_name(it)),
        )
        .join(", ");
        round.report.notes.push(format!(
            "these topics are not copied, because they are mirrors in the source: {names}"
        ));
    }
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
async fn own_topics(round: &mut Round<'_>, in_source: &BTreeSet<String>) -> Vec<Arc<TopicImage>> {
    let image = round.image();
    let is_standby = round.report.is_source_primary && !round.pairing.leads;
    let (mut aside, mut own, mut left_over, mut owned) =
        (Vec::new(), Vec::new(), Vec::new(), round.owned(Topics));
    for topic in image
        .topics()
        .filter(|it| !is_internal(&it.name) && !it.configs.contains_key(MIRROR))
    {
        if topic.is_set_aside() {
            aside.push(&*topic.name);
        } else if !is_standby
            || !round.link.selects_topic(&topic.name)
            || in_source.contains(&*topic.name)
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

/// A mirror that has been writable counts as a copy only while it follows its source.
fn doubtful_partitions(
    round: &Round<'_>,
    statuses: &BTreeMap<String, LinkedTopic>,
) -> BTreeSet<TopicPartition> {
    let (image, mut all) = (round.image(), BTreeSet::new());
    for (topic, config) in image.mirrors_of(round.name) {
        for number in 0..topic.partitions.len() {
            let status = statuses
                .get(&*topic.name)
                .and_then(|it| it.partitions.get(number));
            let follows = status.is_some_and(|it| it.state == MirrorState::Following);
            if status.is_some_and(|it| it.needs_rejoin()) || (config.generation > 1 && !follows) {
                all.insert(TopicPartition::new(Arc::clone(&topic.name), number as i32));
            }
        }
    }
    all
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
        if matches!(action, TopicAction::Create | TopicAction::Follow) {
            self.configs.check_tombstones(round, &name, configs);
        }
        match (action, here) {
            (TopicAction::Create, _) => {
                let wanted = self
                    .configs
                    .initial_configs(round, &name, configs)
                    .into_iter();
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
                self.configs.update(round, here, configs);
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
            (TopicAction::SkipMirror, _) if link.has_prefix => self.skipped_mirrors.push(name),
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

    /// Only a topic that the source does not have any more, or has never got, is set aside without a command.
    async fn set_aside(&mut self, round: &mut Round<'_>, source: &Client) {
        let (image, request) = (round.image(), round.request.clone());
        let is_asked = |name: &str| request.kind == RoundKind::SetAside && request.selects(name);
        let follows_deletions = round
            .link
            .sets_deleted_aside
            .unwrap_or(round.relation() == Relation::Primary);
        let left_over = round.owned(Topics);
        for topic in &self.orphans {
            let (name, is_mirror) = (&*topic.name, topic.configs.contains_key(MIRROR));
            let problem = if is_asked(name)
                || ((is_mirror || left_over.contains(&topic.id.to_string())) && follows_deletions)
            {
                let result = Box::pin(set_aside::remove(
                    round,
                    topic,
                    if is_mirror {
                        set_aside::DELETED
                    } else {
                        set_aside::UNSENT
                    },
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
            .filter(|it| it.1.is_mirror && it.1.needs_rejoin());
        for (name, mirror) in stopped.filter_map(|it| Some((it.0, image.topic(it.0)?))) {
            let Some(source_topic) = round.followed.get(round.link.source_name(name)).cloned()
            else {
                continue;
            };
            let epochs = source_topic.partitions.iter().map(|it| it.leader_epoch);
            if !is_asked(name) && awaits_comparison(&self.statuses[name].partitions, epochs) {
                let text = format!("mirror {name} has not been compared with the new primary yet");
                round.add_difference(Records, Some(name), Remedy::Wait, text);
            } else if !is_asked(name) {
                let text = format!(
                    "mirror {name} has records or partitions that the source lacks, or has stopped: run `ottla link rejoin`"
                );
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
        for topic in &self.configs.paused {
            admin
                .set_job_paused(
                    &ottla_protocol::extensions::jobs::forwarding_group(topic),
                    true,
                    false,
                )
                .await?;
        }
        errors.extend(admin.alter_topic_configs(&self.configs.altered).await?);
        for error in errors {
            // An interrupted round has created it, or a client has. The next round can tell.
            if error.code() == Some(ErrorCode::TopicAlreadyExists) {
                let text = "a new topic is compared in the next round".to_owned();
                round.report.differences.push(LinkDifference {
                    kind: Topics,
                    topic: None,
                    remedy: Remedy::Wait,
                    text,
                });
                continue;
            }
            round.add_problem(Topics, None, Remedy::Other, format!("cannot copy {error}"));
        }
        Ok(())
    }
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
