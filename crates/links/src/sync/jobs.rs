//! Copies the definitions of jobs. A copy stands by while its topics are mirrors, and its position is copied with the offsets.
//!
//! A job runs with the permissions of its user. So that a source cannot use that to reach other topics of this cluster, only jobs
//! are copied that read and write nothing but topics that the link has copied.

use std::collections::BTreeMap;

use ottla_broker_state::jobs::{JobPrincipal, secret_fingerprint};
use ottla_metadata::config::{BROKER_JOB_CONFIGS, JOB_PRINCIPAL, MirrorConfig, forwarding_targets};
use ottla_metadata::image::{Configs, ResourceType, TopicImage};
use ottla_metadata::operations::{ConfigAlteration, KeyChange};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{
    CAPTURE_TOPIC, FUNCTION_WASM, MODULES_TOPIC, PUSH_HEADERS, PUSH_SECRET, RESTART, job_source,
    job_targets, redrive_topic,
};
use ottla_protocol::extensions::jobs::{ID_PREFIX, PAUSED, forwarded_topic, forwarding_group};
use ottla_protocol::extensions::links::{MADE_PREFIX, Remedy};
use ottla_protocol::extensions::state::StateKind::{JobSecrets, Jobs};

use super::round::Round;
use crate::error::LinkError;
use crate::rules::jobs::{SourceGroup, copy_of_job, is_another_job};
use crate::rules::ownership::Relation;

#[derive(Default)]
pub(super) struct JobCopier {
    /// By group, the configs with which this broker could last have run the job. The check may start a worker.
    checked: BTreeMap<String, Configs>,
}

/// The name of the job with this group.
fn name_of(group: &str) -> &str {
    group.strip_prefix(ID_PREFIX).unwrap_or(group)
}

/// The note that keeps a capture paused. Its name changes when the operator chooses where the capture continues.
fn hold_note(group: &str, configs: &Configs) -> String {
    format!(
        "{MADE_PREFIX}held.{group} {}",
        configs.get(RESTART).map_or("", String::as_str)
    )
}

fn capture_advice(group: &str) -> String {
    let name = name_of(group);
    format!(
        "capture {name} is paused, because its table here may have rows of records that were set aside, and it would then skip or repeat others: run `ottla job resume {name} --from TIME` here, with the time of the failover"
    )
}

/// Pauses the captures of a topic whose records are about to be set aside.
pub(super) async fn hold_captures(round: &mut Round<'_>, topic: &str) -> Result<(), LinkError> {
    let image = round.image();
    for (group, configs) in image
        .defined_jobs()
        .filter(|it| it.1.get(CAPTURE_TOPIC).is_some_and(|it| it.trim() == topic))
    {
        round.set_note(&hold_note(group, configs), true).await?;
        round
            .here
            .admin()
            .set_job_paused(group, true, false)
            .await?;
        round.report.notes.push(capture_advice(group));
    }
    Ok(())
}

impl JobCopier {
    pub(super) async fn copy(&mut self, round: &mut Round<'_>) -> Result<(), LinkError> {
        let image = round.image();
        for topic in image.job_topics() {
            let result = copy_user(round, topic).await;
            round.note_failure(
                Jobs,
                &format!("the user of the job of {}", topic.name),
                result,
            );
        }
        let groups = Vec::from_iter(
            round
                .groups
                .iter()
                .filter(|it| it.0.starts_with(ID_PREFIX))
                .map(|it| (it.0.clone(), it.1.clone())),
        );
        let (mut wanted, mut here, mut in_scope) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        self.checked.retain(|id, _| round.groups.contains_key(id));
        for (id, source) in groups {
            let own = image.group_configs(&id).cloned().unwrap_or_default();
            if let Some(topic) = forwarded_topic(&id) {
                let result = copy_forwarding(round, (&id, topic), source, &own).await;
                round.note_failure(Jobs, &format!("job {}", name_of(&id)), result);
                continue;
            }
            let topic = job_source(&source.configs).or(job_source(&own));
            // A job outlasts its topic.
            let is_copied = |it: &str| {
                round.followed.contains_key(it)
                    || (!round.pairing.leads && image.topic(it).is_none())
            };
            if !topic.is_none_or(is_copied) {
                continue;
            }
            if let Some(topic) = job_source(&source.configs) {
                let Some(configs) = self.wanted(round, (&id, topic), &source, &own).await else {
                    continue;
                };
                wanted.insert(id.clone(), configs);
            }
            here.extend(job_source(&own).is_some().then(|| (id.clone(), own)));
            in_scope.push(id);
        }
        let changes = round
            .plan(Jobs, (&wanted, &here), |id| {
                in_scope.iter().any(|it| it == id)
            })
            .await?;
        for id in &changes.removed {
            delete(round, id).await?;
        }
        round.set_owned(Jobs, &changes.removed, false).await?;
        for id in &changes.set {
            if let Err(why) = store(round, id, &wanted[id], here.get(id)).await {
                round.add_problem(
                    Jobs,
                    job_source(&wanted[id]),
                    Remedy::Other,
                    format!("cannot copy job {}: {why}", name_of(id)),
                );
            }
        }
        for id in &changes.conflicts {
            let text = format!(
                "job {} is not copied, because it has been defined here: delete one of the two",
                name_of(id)
            );
            round.add_difference(Jobs, job_source(&wanted[id]), Remedy::Other, text);
        }
        Ok(())
    }

    /// The configs of a job's copy, or `None` if it cannot have one. Reports what would keep it from running.
    async fn wanted(
        &mut self,
        round: &mut Round<'_>,
        (id, topic): (&str, &str),
        source: &SourceGroup,
        own: &Configs,
    ) -> Option<Configs> {
        let (name, relation) = (name_of(id), round.relation());
        if !round.followed.contains_key(topic) {
            return None;
        }
        let modules = source
            .configs
            .contains_key(FUNCTION_WASM)
            .then_some(MODULES_TOPIC);
        let mut needed = job_targets(&source.configs)
            .chain(redrive_topic(&source.configs))
            .chain(modules);
        let obstacle = match needed.find(|it| !round.has_copied(it)) {
            Some(other) => Some(format!("the link does not copy its topic {other}")),
            None if !source.configs.contains_key(JOB_PRINCIPAL) => {
                Some("the source runs an older release, which has to be upgraded".to_owned())
            }
            None => None,
        };
        if let Some(why) = obstacle {
            round.add_difference(
                Jobs,
                Some(topic),
                Remedy::Other,
                format!("job {name} is not copied, because {why}"),
            );
            return None;
        }
        let mut copy = copy_of_job(source, own, secret_fingerprint(own).as_deref(), relation);
        // The copy of an independent source's job is paused, and its operator completes it.
        if relation == Relation::Independent {
            return Some(copy.configs);
        }
        if round.has_note(&hold_note(id, own)) {
            round.add_difference(Jobs, Some(topic), Remedy::Other, capture_advice(id));
            copy.configs.insert(PAUSED.to_owned(), "true".to_owned());
        }
        for secret in &copy.missing_secrets {
            let command = match *secret {
                PUSH_SECRET => format!("rotate-secret {name} --secret-file"),
                PUSH_HEADERS => format!("update {name} --header-file"),
                _ => format!("update {name} --oauth-secret-file"),
            };
            let text = format!(
                "job {name} needs the {secret} of the source, because secrets cannot be copied: run `ottla push {command} FILE` here"
            );
            round.add_difference(JobSecrets, Some(topic), Remedy::Other, text);
        }
        if !copy.configs.contains_key(PAUSED)
            && let Some(why) = self.obstacle(round, id, &copy.configs).await
        {
            round.add_difference(
                Jobs,
                Some(topic),
                Remedy::Other,
                format!("job {name} could not run here: {why}"),
            );
            copy.configs.insert(PAUSED.to_owned(), "true".to_owned());
        }
        Some(copy.configs)
    }

    async fn obstacle(&mut self, round: &Round<'_>, id: &str, configs: &Configs) -> Option<String> {
        let broker = &round.runner.broker;
        if self.checked.get(id) != Some(configs) {
            if let Some(check) = broker.statuses.jobs.definition_check.get()
                && let Err(why) = check(id.to_owned(), configs.clone()).await
            {
                return Some(why);
            }
            self.checked.insert(id.to_owned(), configs.clone());
        }
        None
    }
}

impl Round<'_> {
    /// Whether the link copies the job of this topic, if it has one.
    pub(super) fn copies_job_of(&self, topic: &str) -> bool {
        self.link.prefix.is_empty() && self.followed.contains_key(topic)
    }

    /// Whether a topic is or was a mirror of this link.
    fn has_copied(&self, topic: &str) -> bool {
        let image = self.image();
        let mirror = image
            .topic(topic)
            .and_then(|it| MirrorConfig::of(&it.configs));
        self.followed.contains_key(topic) || mirror.is_some_and(|it| it.link == self.name)
    }
}

/// Gives the job of a waiting topic the user that it has in the source.
async fn copy_user(round: &mut Round<'_>, topic: &TopicImage) -> Result<(), LinkError> {
    let (name, configs) = (&*topic.name, &topic.configs);
    if !round.copies_job_of(name) || forwarding_targets(configs).next().is_none() {
        return Ok(());
    }
    let (group, own) = (forwarding_group(name), configs.get(JOB_PRINCIPAL));
    let in_source = round
        .groups
        .get(&group)
        .and_then(|it| JobPrincipal::decode(it.configs.get(JOB_PRINCIPAL)?));
    let other = forwarding_targets(configs).find(|it| !round.has_copied(it));
    if let Some(user) = in_source.filter(|_| other.is_none()).map(|it| it.encode()) {
        if own != Some(&user) {
            let change = [(JOB_PRINCIPAL.to_owned(), KeyChange::Set(user))];
            round
                .alter(
                    ResourceType::Topic,
                    name,
                    ConfigAlteration::Update(change.into()),
                )
                .await?;
        }
    } else if own
        .and_then(|it| JobPrincipal::of_topic(it, configs))
        .is_none_or(|it| it.is_missing(&round.runner.broker))
    {
        let (job, why) = (
            name_of(&group),
            match other {
                Some(other) => format!("the link does not copy its topic {other}"),
                None => {
                    "the link lacks DESCRIBE_CONFIGS on the job's group in the source".to_owned()
                }
            },
        );
        let text = format!(
            "job {job} has no user here, because {why}: change that, or run `ottla job transfer` here"
        );
        round.add_difference(Jobs, Some(name), Remedy::Other, text);
    }
    Ok(())
}

/// The definition of such a job is part of its topic's configs. A standby also copies whether it is paused.
async fn copy_forwarding(
    round: &Round<'_>,
    (id, topic): (&str, &str),
    mut source: SourceGroup,
    own: &Configs,
) -> Result<(), LinkError> {
    source.configs.remove(JOB_PRINCIPAL);
    let is_copied = round.relation() == Relation::Primary && round.copies_job_of(topic);
    if !is_copied || round.image().topic(topic).is_none() || source.configs == *own {
        return Ok(());
    }
    round
        .alter(
            ResourceType::Group,
            id,
            ConfigAlteration::Replace(source.configs),
        )
        .await
}

async fn store(
    round: &Round<'_>,
    id: &str,
    wanted: &Configs,
    here: Option<&Configs>,
) -> Result<(), LinkError> {
    if here.is_some_and(|it| is_another_job(wanted, it)) {
        delete(round, id).await?;
    }
    round
        .alter(
            ResourceType::Group,
            id,
            ConfigAlteration::Replace(wanted.clone()),
        )
        .await?;
    // The controller has chosen the newest schemas, but the job must write what it wrote in the source.
    let chosen = BROKER_JOB_CONFIGS
        .iter()
        .filter_map(|it| Some(((*it).to_owned(), KeyChange::Set(wanted.get(*it)?.clone()))));
    round
        .alter(
            ResourceType::Group,
            id,
            ConfigAlteration::Update(chosen.collect()),
        )
        .await
}

/// The position goes first, because only the job's note says that the link may delete it.
async fn delete(round: &Round<'_>, id: &str) -> Result<(), LinkError> {
    match round.here.admin().delete_group(id).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
        // A job whose topic is gone does not count as standing by, and its position means nothing any more.
        Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {}
        deleted => deleted?,
    }
    round
        .alter(
            ResourceType::Group,
            id,
            ConfigAlteration::Replace(Configs::new()),
        )
        .await?;
    tracing::info!(
        link = round.name,
        job = name_of(id),
        "A link has deleted a job that its source no longer has"
    );
    Ok(())
}
