//! Reads the manifest from a cluster. What cannot be read fails the backup, unless it is skipped.

use std::collections::BTreeSet;

use clap::ValueEnum;
use futures::{StreamExt, TryStreamExt};
use ottla_client::admin::{
    ConfigEntry, ConfigResource, ConfigSource, GroupListing, Job, SHARE_GROUP,
};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::extensions::job_definition::{
    CAPTURE_VALUE_FORMAT, DEFAULT_FORMAT, FUNCTION_JQ, FUNCTION_VALUE_FORMAT, PUSH_VALUE_FORMAT,
    PartFormat,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::state::StateKind;
use ottla_protocol::{ErrorCode, Offset};

use super::manifest::{
    BackedUpAcl, BackedUpGroup, BackedUpOffset, BackedUpQuotas, BackedUpTopic, BackupManifest,
    BackupPart,
};
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::own_tenants::{OwnedNames, own_tenants};
use crate::topic_configs::{ConfigValues, read_topics, values_from};

/// Without `topics`, all that the user owns.
pub(super) async fn collect(
    client: &Client,
    topics: &[String],
    skipped: &[BackupPart],
) -> Result<BackupManifest, CommandError> {
    let owned = OwnedNames::read(client).await?;
    let found = read_topics(client, |name| {
        (topics.is_empty() && owned.has_topic(name)) || topics.iter().any(|it| it == name)
    })
    .await?;
    if let Some(missing) = topics.iter().find(|name| !found.contains_key(*name)) {
        return Err(CommandError::failed(format!(
            "topic {missing} does not exist or is an internal topic"
        )));
    }
    let mut manifest = BackupManifest {
        cluster_id: client.admin().describe_cluster().await?.cluster_id,
        created_ms: SystemClock::default().now_ms(),
        ..BackupManifest::default()
    };
    manifest
        .topics
        .extend(found.into_iter().map(|(name, topic)| BackedUpTopic {
            name,
            partitions: topic.partitions,
            replication_factor: topic.replication_factor,
            configs: topic.configs,
            ..BackedUpTopic::default()
        }));
    manifest.topic_defaults = topic_defaults(client, &manifest.topics).await?;
    let parts = BTreeSet::from_iter(StateKind::ALL.into_iter().filter_map(BackupPart::of));
    for part in parts.into_iter().filter(|it| !skipped.contains(it)) {
        let added = add(client, part, &owned, &mut manifest).await;
        added.map_err(|error| {
            let value = part.to_possible_value().expect("no part is hidden");
            let name = value.get_name();
            CommandError::failed(format!(
                "{error}; use --skip {name} to omit this part of the backup"
            ))
        })?;
    }
    for group in manifest.jobs().iter().map(Job::group) {
        let user = client.admin().job_user(&group).await?;
        manifest.job_users.extend(user.map(|it| (group, it)));
    }
    let is_foreign = |it: &BackedUpOffset| !owned.has_topic(&it.topic);
    let readers = manifest
        .groups
        .iter()
        .filter(|it| topics.is_empty() && it.offsets.iter().any(is_foreign));
    if let readers @ [_, ..] = &Vec::from_iter(readers.map(|it| it.id.clone()))[..] {
        message!(
            "note: the backup lacks the offsets that these groups have in the topics of others: {}",
            some_of(readers)
        );
    }
    manifest.retain_topics(|_| true);
    Ok(manifest)
}

/// Reads the defaults from as few topics as possible. Reading them from a broker would need another permission.
async fn topic_defaults(
    client: &Client,
    topics: &[BackedUpTopic],
) -> Result<ConfigValues, ClientError> {
    let mut defaults = ConfigValues::new();
    // The configs that all topics so far have set themselves.
    let mut hidden: Option<Vec<&String>> = None;
    for topic in topics {
        let is_set = |name: &&String| topic.configs.contains_key(*name);
        if hidden.as_ref().is_some_and(|it| it.iter().all(is_set)) {
            continue;
        }
        let resource = ConfigResource::Topic(topic.name.clone());
        let entries = client.admin().describe_configs(&resource, false).await?;
        let inherited = entries
            .into_iter()
            .filter(|it| it.source != ConfigSource::Topic);
        defaults.extend(inherited.filter_map(|it| Some((it.name, it.value?))));
        hidden
            .get_or_insert_with(|| topic.configs.keys().collect())
            .retain(is_set);
    }
    Ok(defaults)
}

async fn add(
    client: &Client,
    part: BackupPart,
    owned: &OwnedNames,
    manifest: &mut BackupManifest,
) -> Result<(), ClientError> {
    let admin = client.admin();
    match part {
        BackupPart::Groups => {
            admin.check_coordinators().await?;
            let groups = admin
                .list_groups(&[])
                .await?
                .into_iter()
                .filter(|listed| owned.has_group(&listed.id))
                .map(|listed| group(client, listed));
            manifest.groups = futures::stream::iter(groups)
                .buffered(GROUPS_IN_FLIGHT_MAX)
                .try_collect()
                .await?;
        }
        BackupPart::Acls => {
            let acls = match admin.describe_acls().await {
                Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Vec::new(),
                acls => acls?,
            };
            manifest
                .acls
                .extend(acls.into_iter().map(|acl| BackedUpAcl {
                    resource_type: acl.resource_type,
                    pattern_type: acl.pattern_type,
                    resource_name: acl.resource_name,
                    principal: acl.principal,
                    host: acl.host,
                    operation: acl.operation,
                    permission: acl.permission,
                }));
        }
        BackupPart::Users => {
            for user in admin.describe_scram_users().await? {
                let mechanisms = user
                    .mechanisms
                    .into_iter()
                    .map(|(it, iterations)| (it.name().to_owned(), iterations));
                manifest.users.insert(user.name, mechanisms.collect());
            }
        }
        BackupPart::Quotas => {
            let quotas = admin.describe_client_quotas().await?.into_iter();
            manifest.quotas.extend(quotas.map(|it| BackedUpQuotas {
                entity: it.entity.0,
                values: it.values,
            }));
        }
        BackupPart::Configs => add_configs(client, owned, manifest).await?,
        // The command reads them later, and not with the Kafka protocol.
        BackupPart::Schemas => {}
    }
    Ok(())
}

async fn group(client: &Client, listed: GroupListing) -> Result<BackedUpGroup, ClientError> {
    let is_share = listed.group_type.eq_ignore_ascii_case(SHARE_GROUP);
    let offsets = match offsets_of(client, &listed.id, is_share).await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Vec::new(),
        offsets => offsets?,
    };
    Ok(BackedUpGroup {
        id: listed.id,
        is_share,
        offsets,
    })
}

pub(in crate::commands) async fn offsets_of(
    client: &Client,
    group: &str,
    is_share: bool,
) -> Result<Vec<BackedUpOffset>, ClientError> {
    let backed_up = |partition: TopicPartition, offset: Offset, metadata| BackedUpOffset {
        topic: partition.topic.to_string(),
        partition: partition.partition,
        offset: offset.0,
        metadata,
    };
    if is_share {
        let offsets = client.admin().share_offsets(group).await?.into_iter();
        return Ok(offsets
            .filter_map(|(partition, it)| Some(backed_up(partition, it.start?, String::new())))
            .collect());
    }
    let offsets = client.admin().group_offsets(group).await?.into_iter();
    offsets
        .map(|(partition, it)| it.map(|it| backed_up(partition, it.offset, it.metadata)))
        .collect()
}

fn group_configs(entries: &[ConfigEntry]) -> ConfigValues {
    let default = entries
        .iter()
        .find(|it| it.name == DEFAULT_FORMAT)
        .and_then(|it| it.value.as_ref());
    with_stated_format(values_from(entries, ConfigSource::Group), default)
}

/// States the format of a job's values, because another cluster could choose another `default`.
pub(in crate::commands) fn with_stated_format(
    mut configs: ConfigValues,
    default: Option<&String>,
) -> ConfigValues {
    let format = match JobKind::of_group(&configs) {
        // A WebAssembly module reads bytes, so it has no format.
        Some(JobKind::Function) => configs
            .contains_key(FUNCTION_JQ)
            .then_some(FUNCTION_VALUE_FORMAT),
        Some(JobKind::Push) => Some(PUSH_VALUE_FORMAT),
        // Without a subject, a capture looks at each value, which a stated format would prevent.
        Some(JobKind::Capture) => default
            .is_some_and(|it| it == PartFormat::Schema.name())
            .then_some(CAPTURE_VALUE_FORMAT),
        Some(JobKind::Forward) | None => None,
    };
    if let (Some(format), Some(default)) = (format, default) {
        configs
            .entry(format.to_owned())
            .or_insert_with(|| default.clone());
    }
    configs
}

async fn add_configs(
    client: &Client,
    owned: &OwnedNames,
    manifest: &mut BackupManifest,
) -> Result<(), ClientError> {
    let mut resources = match client.admin().list_config_resources().await {
        Err(error) if error.is_unsupported() => Vec::new(),
        resources => resources?,
    };
    resources.retain(|it| !matches!(it, ConfigResource::Group(name) if !owned.has_group(name)));
    if own_tenants(client).await.is_empty() {
        resources.push(ConfigResource::AllBrokers);
    }
    manifest.tenants = client.admin().describe_tenants().await?;
    let mut outcome = Ok(());
    let visit = |resource: &ConfigResource, entries: Result<Vec<ConfigEntry>, ClientError>| match (
        resource, entries,
    ) {
        (_, Err(error)) => outcome = Err(error),
        (ConfigResource::Group(name), Ok(entries)) => {
            manifest
                .group_configs
                .insert(name.clone(), group_configs(&entries));
        }
        (ConfigResource::ClientMetrics(name), Ok(entries)) => {
            manifest.client_metrics.insert(
                name.clone(),
                values_from(&entries, ConfigSource::ClientMetrics),
            );
        }
        (_, Ok(entries)) => {
            manifest.cluster_configs = values_from(&entries, ConfigSource::DynamicBrokerDefault);
            let secret = entries
                .into_iter()
                .filter(|it| it.source == ConfigSource::DynamicBrokerDefault && it.value.is_none());
            manifest.secret_configs = secret.map(|it| it.name).collect();
        }
    };
    client
        .admin()
        .describe_each_configs(&resources, visit)
        .await;
    manifest
        .group_configs
        .retain(|_, configs| !configs.is_empty());
    outcome
}
