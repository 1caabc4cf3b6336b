//! Creates the topics of a backup with their configs for loading, and gives them their final configs afterwards.

use std::collections::BTreeSet;

use ottla_client::admin::{ConfigResource, NewTopic};
use ottla_client::{Client, ClientError};
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::jobs::is_job_config;
use ottla_protocol::records::restored::RESTORING;

use super::contents::BackupContents;
use super::settings::{SettingRules, TopicSettings};
use super::target::RestoreProgress;
use crate::commands::backup::manifest::BackedUpTopic;
use crate::scan;
use crate::topic_configs::{ConfigValues, alteration};

const TOPICS_AT_ONCE_MAX: usize = 100;

pub(super) struct PlannedTopic {
    pub(super) topic: BackedUpTopic,
    /// The configs that it has now, if it exists.
    existing: Option<ConfigValues>,
    pub(super) needs_records: bool,
    pub(super) settings: TopicSettings,
}

impl PlannedTopic {
    pub(super) fn new(
        topic: &BackedUpTopic,
        rules: &SettingRules,
        contents: &BackupContents,
        progress: &RestoreProgress,
    ) -> Self {
        let existing = progress.topics.get(&topic.name);
        let records = contents.topics.get(topic.name.as_str());
        let mut settings = rules.decide(&topic.configs, existing, records);
        rules.preserve_durability(&mut settings, topic.replication_factor);
        let mut needs_records = records.is_some();
        if let Some(existing) = existing {
            needs_records = scan::partitions_of(&topic.name, topic.partitions)
                .any(|it| progress.end_of(&it) < contents.end_of(&it));
            if !needs_records {
                settings.loading.clone_from(existing);
            }
        }
        PlannedTopic {
            topic: topic.clone(),
            existing: existing.cloned(),
            needs_records,
            settings,
        }
    }
}

/// Apache Kafka does not know the config for that. Other errors are reported by [`check`].
pub(super) async fn can_keep_offsets(
    client: &Client,
    topics: &[BackedUpTopic],
) -> Result<bool, ClientError> {
    let Some(topic) = topics.first() else {
        return Ok(false);
    };
    let configs = ConfigValues::from([(RESTORING.to_owned(), "true".to_owned())]);
    let tried = if client.admin().describe_topic(&topic.name).await.is_ok() {
        alter(client, topic, &ConfigValues::new(), &configs, true).await
    } else {
        let new = NewTopic {
            name: topic.name.clone(),
            partitions: Some(topic.partitions),
            replication_factor: Some(topic.replication_factor),
            assignments: Vec::new(),
            configs: configs.into_iter().collect(),
        };
        client
            .admin()
            .create_topics(&[new], true)
            .await?
            .into_iter()
            .try_for_each(|it| it.map(drop))
    };
    Ok(!matches!(
        tried.err().and_then(|it| it.code()),
        Some(ErrorCode::InvalidConfig | ErrorCode::UnsupportedVersion)
    ))
}

/// Returns why the cluster would reject the topics, with their final configs or with those for loading. `defaults`
/// are those that the restore will have set by then.
pub(super) async fn check(
    client: &Client,
    topics: &[PlannedTopic],
    defaults: &ConfigValues,
) -> Result<Vec<String>, ClientError> {
    let with_defaults = |configs: &ConfigValues| {
        let mut all = defaults.clone();
        all.extend(configs.clone());
        // The target of a job may not exist yet.
        all.retain(|name, _| !is_job_config(name));
        all
    };
    let finished = |settings: &TopicSettings| {
        let mut configs = with_defaults(&settings.finished);
        if settings.loading.contains_key(RESTORING) {
            configs.insert(RESTORING.to_owned(), false.to_string());
        }
        configs
    };
    let mut errors = establish(client, topics, finished, true).await?;
    if errors.is_empty() {
        errors = establish(client, topics, |it| with_defaults(&it.loading), true).await?;
    }
    Ok(errors.iter().map(ToString::to_string).collect())
}

pub(super) async fn create(client: &Client, topics: &[PlannedTopic]) -> Result<(), ClientError> {
    let errors = establish(client, topics, |it| it.loading.clone(), false).await?;
    errors.into_iter().next().map_or(Ok(()), Err)
}

pub(super) async fn finish(client: &Client, topics: &[PlannedTopic]) -> Result<(), ClientError> {
    for PlannedTopic {
        topic, settings, ..
    } in topics
    {
        alter(client, topic, &settings.loading, &settings.finished, false).await?;
    }
    Ok(())
}

/// Creates or alters each topic so that it has the chosen configs. Returns the errors of individual topics.
async fn establish(
    client: &Client,
    topics: &[PlannedTopic],
    choose: impl Fn(&TopicSettings) -> ConfigValues,
    validate_only: bool,
) -> Result<Vec<ClientError>, ClientError> {
    let (mut errors, mut missing) = (Vec::new(), Vec::new());
    for planned in topics {
        let (topic, configs) = (&planned.topic, choose(&planned.settings));
        match &planned.existing {
            Some(existing) => {
                errors.extend(
                    alter(client, topic, existing, &configs, validate_only)
                        .await
                        .err(),
                );
            }
            None => missing.push(NewTopic {
                name: topic.name.clone(),
                partitions: Some(topic.partitions),
                replication_factor: Some(topic.replication_factor),
                assignments: Vec::new(),
                configs: configs.into_iter().collect(),
            }),
        }
    }
    for some in missing.chunks(TOPICS_AT_ONCE_MAX) {
        let outcomes = client.admin().create_topics(some, validate_only).await?;
        errors.extend(outcomes.into_iter().filter_map(Result::err));
    }
    Ok(errors)
}

async fn alter(
    client: &Client,
    topic: &BackedUpTopic,
    from: &ConfigValues,
    to: &ConfigValues,
    validate_only: bool,
) -> Result<(), ClientError> {
    let names: BTreeSet<&String> = from.keys().chain(to.keys()).collect();
    let changed = names.into_iter().filter(|it| from.get(*it) != to.get(*it));
    let changes: Vec<_> = changed.map(|it| alteration(it, to.get(it))).collect();
    if changes.is_empty() {
        return Ok(());
    }
    let resource = ConfigResource::Topic(topic.name.clone());
    client
        .admin()
        .alter_configs(&resource, &changes, validate_only)
        .await
}
