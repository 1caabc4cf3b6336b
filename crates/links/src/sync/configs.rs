//! Reads and copies the configs of groups, and compares the cluster-wide configs of brokers.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource};
use ottla_client::{Client, ClientError};
use ottla_metadata::config::BROKER_JOB_CONFIGS;
use ottla_metadata::image::{ConfigResourceId, Configs, ResourceType};
use ottla_metadata::operations::{AlterConfigs, ConfigAlteration, ResourceChange};
use ottla_metadata::policy::is_cluster_policy;
use ottla_protocol::extensions::job_definition::PUSH_SECRET_FINGERPRINT;
use ottla_protocol::extensions::jobs::{FORWARD_TO, ID_PREFIX, forwarding_group};
use ottla_protocol::extensions::links::Remedy;
use ottla_protocol::extensions::state::StateKind::{self, GroupConfigs, Jobs};

use super::round::Round;
use crate::error::LinkError;
use crate::rules::jobs::SourceGroup;
use crate::rules::ownership::Relation;

/// The groups that the source has described in this round, by ID. Nothing is known of the others.
pub(super) type SourceGroups = BTreeMap<String, SourceGroup>;

/// The groups that may have configs. Kafka lists them only from 4.1 on, and only to some users.
pub(super) async fn configured_groups(client: &Client) -> Result<Vec<String>, ClientError> {
    let id = |it| match it {
        ConfigResource::Group(id) => Some(id),
        _ => None,
    };
    Ok(match client.admin().list_config_resources().await {
        Ok(resources) => resources.into_iter().filter_map(id).collect(),
        Err(_) => client
            .admin()
            .list_groups(&[])
            .await?
            .into_iter()
            .map(|it| it.id)
            .collect(),
    })
}

fn source_group(entries: Vec<ConfigEntry>) -> SourceGroup {
    let mut group = SourceGroup::default();
    for entry in entries {
        let is_set = entry.source == ConfigSource::Group;
        match entry.value {
            Some(value) if entry.name == PUSH_SECRET_FINGERPRINT => {
                group.secret_fingerprint = Some(value)
            }
            Some(value) if is_set || BROKER_JOB_CONFIGS.contains(&entry.name.as_str()) => {
                _ = group.configs.insert(entry.name, value)
            }
            None if is_set => _ = group.secrets.insert(entry.name),
            _ => {}
        }
    }
    group
}

/// Also asks for the groups that the link owns, because their absence from a list would prove nothing.
async fn read_groups(round: &mut Round<'_>, source: &Client) -> Result<(), LinkError> {
    let (image, is_standby) = (round.image(), round.relation() == Relation::Primary);
    if round.pairing.leads && round.followed.is_empty() {
        return Ok(());
    }
    let mut ids = BTreeSet::new();
    if is_standby || !round.link.groups.is_empty() {
        ids.extend(configured_groups(source).await?);
    }
    ids.extend(
        [GroupConfigs, Jobs]
            .into_iter()
            .flat_map(|it| round.owned(it)),
    );
    ids.retain(|it| round.link.selects_group(it) || (is_standby && it.starts_with(ID_PREFIX)));
    // The group of a waiting topic tells the user of its job.
    let waiting = image
        .job_topics()
        .filter(|it| round.copies_job_of(&it.name) && it.configs.contains_key(FORWARD_TO));
    ids.extend(waiting.map(|it| forwarding_group(&it.name)));
    let (resources, mut unreadable) = (
        Vec::from_iter(ids.into_iter().map(ConfigResource::Group)),
        Vec::new(),
    );
    let add = |resource: &ConfigResource, entries: Result<_, ClientError>| match (resource, entries)
    {
        (ConfigResource::Group(id), Ok(entries)) => {
            _ = round.groups.insert(id.clone(), source_group(entries))
        }
        (_, failed) => unreadable.extend(failed.err()),
    };
    source.admin().describe_each_configs(&resources, add).await;
    match unreadable.into_iter().next() {
        Some(error) if is_standby || error.is_retriable() => return Err(error.into()),
        // Kafka has group configs only from 4.0 on, and a link that reads only offsets needs no permission for them.
        Some(error) => round.report.notes.push(format!(
            "the configs of some groups are not copied: {error}"
        )),
        None => {}
    }
    Ok(())
}

pub(super) async fn copy_group_configs(
    round: &mut Round<'_>,
    source: &Client,
) -> Result<(), LinkError> {
    read_groups(round, source).await?;
    if round.pairing.leads {
        return Ok(());
    }
    let (image, defaults) = (
        round.image(),
        round.runner.broker.dynamic_config.topic_defaults(),
    );
    let (mut wanted, mut here, mut unknown) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
    for (id, group) in round
        .groups
        .iter()
        .filter(|it| !it.0.starts_with(ID_PREFIX))
    {
        let described = defaults.groups.describe(&group.configs);
        let (known, others): (Configs, Configs) = group
            .configs
            .clone()
            .into_iter()
            .partition(|(name, _)| described.iter().any(|it| it.name == name));
        unknown.extend(others.into_keys());
        wanted.extend((!known.is_empty()).then(|| (id.clone(), known)));
        here.extend(image.group_configs(id).map(|it| (id.clone(), it.clone())));
    }
    if !unknown.is_empty() {
        let names = Vec::from_iter(unknown).join(", ");
        round.report.notes.push(format!(
            "these group configs are skipped, because Ottla does not have them: {names}"
        ));
    }
    let is_known = |id: &str| round.groups.contains_key(id) && !id.starts_with(ID_PREFIX);
    let changes = round.plan(GroupConfigs, (&wanted, &here), is_known).await?;
    for id in &changes.set {
        let result = round
            .alter(
                ResourceType::Group,
                id,
                ConfigAlteration::Replace(wanted[id].clone()),
            )
            .await;
        round.note_failure(GroupConfigs, &format!("the configs of group {id}"), result);
    }
    for id in changes.conflicts {
        let text = format!(
            "the configs of group {id} are not copied, because it has others here: make them equal to the source's, or remove them"
        );
        round.add_difference(GroupConfigs, None, Remedy::Other, text);
    }
    for id in &changes.removed {
        round
            .alter(
                ResourceType::Group,
                id,
                ConfigAlteration::Replace(Configs::new()),
            )
            .await?;
    }
    round.set_owned(GroupConfigs, &changes.removed, false).await
}

/// They may differ on purpose, so a standby only names those that do.
pub(super) async fn compare_defaults(
    round: &mut Round<'_>,
    source: &Client,
    kind: StateKind,
) -> Result<(), LinkError> {
    if round.relation() != Relation::Primary {
        return Ok(());
    }
    let read = async |client: &Client| {
        let entries = client
            .admin()
            .describe_configs(&ConfigResource::AllBrokers, false)
            .await?;
        let set = entries.into_iter().filter(|it| {
            it.source == ConfigSource::DynamicBrokerDefault
                && is_cluster_policy(&it.name) == (kind == StateKind::TopicRules)
        });
        Ok::<_, ClientError>(BTreeSet::from_iter(set.map(|it| (it.name, it.value))))
    };
    let (wanted, here) = (read(source).await?, read(&round.here).await?);
    let names = BTreeSet::from_iter(wanted.symmetric_difference(&here).map(|it| it.0.as_str()));
    if !names.is_empty() {
        let names = Vec::from_iter(names).join(", ");
        round.report.notes.push(format!(
            "the {} are not copied, and these differ from the source's: {names}",
            kind.name()
        ));
    }
    Ok(())
}

impl Round<'_> {
    /// Asks the controller directly, because no client may choose the schemas of a job.
    pub(super) async fn alter(
        &self,
        kind: ResourceType,
        name: &str,
        change: ConfigAlteration,
    ) -> Result<(), LinkError> {
        let (broker, resource) = (
            &self.runner.broker,
            ConfigResourceId {
                kind,
                name: name.to_owned(),
            },
        );
        let altering = broker.metadata.alter_configs(AlterConfigs {
            resources: vec![ResourceChange { resource, change }],
            validate_only: false,
            broker: broker.node_id,
            defaults: broker.dynamic_config.topic_defaults(),
        });
        let results = altering.await.map_err(LinkError::Controller)?;
        Ok(results.into_iter().collect::<Result<(), _>>()?)
    }
}
