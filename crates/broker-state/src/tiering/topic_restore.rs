//! Restores one topic from the store into a running cluster, as a new topic that shares the stored segments.
//!
//! The broker writes a manifest for each partition of the new topic, and then creates the topic with the stored one as
//! its source. From then on the sweep spares the shared segments, and the logs are [founded](super::foundations) as in the
//! restore of a cluster. An interrupted restore leaves only manifests behind, which `ottla store prune` deletes.
//!
//! A topic that has a [backup](super::backups) is restored in the same steps, but its leaders copy the records.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::{JOB_PRINCIPAL, backup_source, forwarding_targets, is_true};
use ottla_metadata::image::{Configs, MetadataImage, TopicOrigin};
use ottla_metadata::operations::{AlterStore, CreateTopics, TopicSpec};
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::store_command::{
    RestoreTopic, RestoredPartition, RestoredTopic, SourceState,
};
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::layout::topic_directory;
use ottla_tiering::{StoredLog, StoredPartition, UnlistedSegments, definitions};

use super::backups::{BackupSelection, SavedRound, StoredBackups, TopicBackup};
use super::commands::StoreCommands;
use super::ownership::{alter, latest_image};
use super::restored_configs::RestoreDefaults;
use super::stored_topic::{PARTITIONS_AT_ONCE, partition_count, summarize};
use super::topic_definition::{DEFINITIONS_AT_ONCE, TopicDefinition};
use super::{LOGGER, stored_partition, topics_in_store};
use crate::jobs::JobClient;

/// A topic whose objects are due for deletion within this time is not restored, so that no sweep overtakes the restore.
const DELETION_MARGIN_MS: i64 = 60_000;
const CANDIDATES_NAMED_MAX: usize = 10;
const TIERED: &str = "remote.storage.enable";

/// A topic that has objects or a definition in the store.
#[derive(Debug, Clone)]
struct SourceTopic {
    id: TopicId,
    state: SourceState,
    definition: TopicDefinition,
    is_due_for_deletion: bool,
    /// Whether it is restored as a tiered topic.
    is_tiered: bool,
    has_backup: bool,
}

pub(super) async fn restore(
    commands: StoreCommands<'_>,
    peer: &ClientPeer,
    request: RestoreTopic,
) -> io::Result<RestoredTopic> {
    let _writing = commands.begin_write().await?;
    let StoreCommands { broker, tiering } = commands;
    let image = latest_image(broker).await?;
    // The round only tells how recent an idle partition's backup is.
    let round = SavedRound::read(&tiering.store).await.unwrap_or_default();
    let backups = StoredBackups::list(&tiering.store, round).await?;
    let stored = find_sources(commands, &image, &backups).await?;
    let origin = image
        .topic(&request.name)
        .and_then(|topic| topic.origin.as_deref());
    let restored_from = origin
        .filter(|it| it.is_restored)
        .and_then(|it| it.sources.first().copied());
    let loaded_from = image
        .topic(&request.name)
        .and_then(|it| Some((it.id, backup_source(&it.configs)?)));
    // A topic that the restore of a cluster is loading is its own source.
    let restored_from = loaded_from.map_or(restored_from, |(id, source)| {
        (source != id).then_some(source)
    });
    let source = select(&stored, &request, restored_from).map_err(io::Error::other)?;
    let mut result = RestoredTopic {
        source_id: source.id,
        source_state: source.state,
        was_restored_before: restored_from == Some(source.id),
        partitions: Vec::new(),
        configs: Vec::new(),
        disabled_retention_ms: None,
    };
    if result.was_restored_before {
        let loading = origin
            .filter(|_| loaded_from.is_some())
            .map_or(0, |it| it.end_offsets.len());
        result.partitions = vec![RestoredPartition::default(); loading];
        return Ok(result);
    } else if image.topic(&request.name).is_some() {
        return Err(io::Error::other(format!(
            "topic {} already exists: use --as to restore the topic under another name",
            request.name
        )));
    }
    let found = read_source(commands, &image, &backups, source, &request).await?;
    let (configs, disabled_ms) = configs_for(commands, peer, source, &request, &found.partitions)?;
    result.disabled_retention_ms = disabled_ms;
    let count = i32::try_from(found.partitions.len()).unwrap_or(i32::MAX);
    let spec = spec_for(commands, &image, source, &request.name, count, &configs);
    (result.configs, result.partitions) = (configs.into_iter().collect(), found.partitions);
    validate(commands, spec.clone()).await?;
    let partitions = || result.partitions.iter();
    if found.backup.is_none() && partitions().all(|partition| partition.newest_ms.is_none()) {
        return Err(io::Error::other(
            "the object store has no records of this topic",
        ));
    } else if request.uses_kept
        && !partitions().any(|partition| partition.has_kept || partition.damage.is_some())
    {
        return Err(io::Error::other(
            "no partition of this topic has a kept backup: leave out --kept",
        ));
    } else if request.dry_run {
        return Ok(result);
    } else if !request.accepts_loss && partitions().any(|partition| partition.missing_segments > 0)
    {
        return Err(io::Error::other(
            "segments of the topic are missing from the object store",
        ));
    }
    let (id, logs) = (spec.id, &found.logs);
    let writes = stream::iter(0..logs.len())
        .map(|number| logs[number].write_for(&tiering.store, id.0, number as i32));
    writes
        .buffered(PARTITIONS_AT_ONCE)
        .try_collect::<()>()
        .await?;
    if let Some(backup) = &found.backup {
        backup.write_plans(&tiering.store, id).await?;
    }
    let shared = [source.id]
        .into_iter()
        .chain(source.definition.sources.iter().copied());
    let origin = TopicOrigin {
        is_restored: true,
        sources: shared.filter(|_| source.is_tiered).collect(),
        end_offsets: partitions().map(|partition| partition.end).collect(),
    };
    let creation = AlterStore::RestoreTopic {
        topic: spec,
        origin: Some(origin),
        backup_source: found.backup.as_ref().map(TopicBackup::source),
        defaults: broker.dynamic_config.topic_defaults(),
    };
    alter(broker, creation).await?;
    tracing::info!(target: LOGGER, topic = request.name, source_id = %source.id, "Restored a topic from the object store");
    Ok(result)
}

/// What the store has of the partitions of a topic.
struct SourceRecords {
    partitions: Vec<RestoredPartition>,
    /// Empty unless the topic is tiered.
    logs: Vec<StoredLog>,
    backup: Option<TopicBackup>,
}

async fn read_source(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
    source: &SourceTopic,
    request: &RestoreTopic,
) -> io::Result<SourceRecords> {
    let (store, known) = (&commands.tiering.store, source.definition.partitions);
    let mut found = SourceRecords {
        partitions: Vec::new(),
        logs: Vec::new(),
        backup: None,
    };
    if source.is_tiered {
        let count = partition_count(&store.list(&topic_directory(source.id.0)).await?, known);
        let logs = stream::iter(0..count).map(|number| read_log(commands, image, source, number));
        (found.logs, found.partitions) = logs.buffered(PARTITIONS_AT_ONCE).try_collect().await?;
    }
    if source.has_backup {
        let selection = BackupSelection {
            expected: usize::MAX,
            uses_kept: request.uses_kept,
            accepts_loss: request.accepts_loss,
        };
        let mut backup = backups.read(store, source.id, known, selection).await?;
        found.backup = backup
            .merge_into(&mut found.partitions, source.is_tiered)
            .then_some(backup);
    }
    Ok(found)
}

async fn find_sources(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
) -> io::Result<Vec<SourceTopic>> {
    let StoreCommands { broker, tiering } = commands;
    let (store, defaults) = (&tiering.store, broker.dynamic_config.topic_defaults());
    let statuses = definitions::list(store).await?;
    let mut ids: BTreeSet<TopicId> = topics_in_store(store).await?;
    ids.extend(statuses.keys().copied().map(TopicId));
    ids.extend(backups.topics.keys().copied().map(TopicId));
    let (mut sources, mut gone) = (Vec::new(), Vec::new());
    for id in ids {
        match image.topic_by_id(id) {
            Some(topic) if topic.is_tiered() || backups.has_directory(id) => {
                sources.push(SourceTopic {
                    id,
                    state: SourceState::Existing,
                    definition: TopicDefinition::of(topic, &defaults.configs),
                    is_due_for_deletion: false,
                    is_tiered: topic.is_tiered(),
                    has_backup: backups.has_directory(id),
                })
            }
            Some(_) => {}
            None => gone.push((id, statuses.get(&id.0).cloned().unwrap_or_default())),
        }
    }
    let soon_ms = broker.clock.now_ms().saturating_add(DELETION_MARGIN_MS);
    let reads = stream::iter(gone).map(|(id, status)| async move {
        let is_deleted = image.has_recorded_deletion(id);
        let definition = TopicDefinition::read_if_intact(store, id)
            .await?
            .unwrap_or_default();
        let (has_backup, delay_ms) = (backups.has_directory(id), tiering.settings.delete_delay_ms);
        let is_due = status.is_due(soon_ms, delay_ms)
            || backups
                .topics
                .get(&id.0)
                .is_some_and(|it| it.is_due(soon_ms, delay_ms));
        io::Result::Ok(SourceTopic {
            id,
            state: if is_deleted {
                SourceState::Deleted
            } else {
                SourceState::Unknown
            },
            is_tiered: !has_backup || is_true(definition.configs.get(TIERED)),
            has_backup,
            definition,
            is_due_for_deletion: is_deleted && is_due,
        })
    });
    sources.extend(
        reads
            .buffered(DEFINITIONS_AT_ONCE)
            .try_collect::<Vec<_>>()
            .await?,
    );
    Ok(sources)
}

/// Finds the topic that the request means. `restored_from` is the source of the topic that has the new name, if that
/// topic was restored.
fn select<'a>(
    stored: &'a [SourceTopic],
    request: &RestoreTopic,
    restored_from: Option<TopicId>,
) -> Result<&'a SourceTopic, String> {
    let is_meant = |source: &&SourceTopic| match request.id {
        Some(id) => source.id == id,
        None => source.definition.name == request.topic,
    };
    let candidates: Vec<_> = stored.iter().filter(is_meant).collect();
    if let Some(source) = candidates
        .iter()
        .find(|source| Some(source.id) == restored_from)
    {
        return Ok(source);
    }
    let source = match candidates[..] {
        [source] => source,
        [] => {
            let wanted = request
                .id
                .map_or(request.topic.clone(), |id| format!("with the ID {id}"));
            let others = stored
                .iter()
                .filter(|source| source.state != SourceState::Existing);
            let others = describe(&others.collect::<Vec<_>>());
            let hint = if others.is_empty() {
                ""
            } else {
                ". Besides the existing topics, it has: "
            };
            return Err(format!(
                "the object store has no tiered topic {wanted}, and no backup of such a topic{hint}{others}"
            ));
        }
        _ => {
            return Err(format!(
                "the object store has several topics with this name, so select one with --id: {}",
                describe(&candidates)
            ));
        }
    };
    // The new topic would make its unknown sources count as deleted.
    let is_unknown_source = |other: &&SourceTopic| {
        source.is_tiered
            && other.state == SourceState::Unknown
            && source.definition.sources.contains(&other.id)
    };
    if source.is_due_for_deletion {
        Err("the topic was deleted, and ottla.remote.delete.delay.ms is over or nearly over, so its objects are being \
             deleted"
            .to_owned())
    } else if let Some(other) = stored.iter().find(is_unknown_source) {
        Err(format!(
            "the topic is a clone of a topic that this cluster does not know, so restore that topic first: {}",
            describe(&[other])
        ))
    } else {
        Ok(source)
    }
}

fn describe(sources: &[&SourceTopic]) -> String {
    let described = sources.iter().take(CANDIDATES_NAMED_MAX).map(|source| {
        let name = Some(&*source.definition.name).filter(|name| !name.is_empty());
        format!(
            "{} (ID {}, {})",
            name.unwrap_or("a topic without a saved name"),
            source.id,
            source.state
        )
    });
    let mut text = described.collect::<Vec<_>>().join(", ");
    if sources.len() > CANDIDATES_NAMED_MAX {
        write!(text, " and {} more", sources.len() - CANDIDATES_NAMED_MAX)
            .expect("a string takes everything");
    }
    text
}

/// The saved configs, with those that keep the records as long as before although the cluster's defaults have changed.
/// Also returns the `retention.ms` that is turned off, if the records have expired and the request does not set it.
fn configs_for(
    commands: StoreCommands<'_>,
    peer: &ClientPeer,
    source: &SourceTopic,
    request: &RestoreTopic,
    partitions: &[RestoredPartition],
) -> io::Result<(Configs, Option<i64>)> {
    if request.configs.iter().any(|(key, _)| key == TIERED) {
        return Err(io::Error::other(format!(
            "{TIERED} cannot be set, because a restored topic is tiered only if its source was"
        )));
    }
    let current = commands.broker.dynamic_config.topic_defaults();
    let defaults =
        RestoreDefaults::of_one_topic(source.definition.defaults.clone(), &current.configs);
    let mut configs = source.definition.configs.clone();
    configs.extend(
        source
            .is_tiered
            .then(|| (TIERED.to_owned(), true.to_string())),
    );
    configs.extend(defaults.additions(&configs, true));
    configs.extend(defaults.repairs(configs.clone()));
    // A topic keeps this config when its job is deleted.
    if forwarding_targets(&configs).next().is_none() {
        configs.remove(JOB_PRINCIPAL);
    }
    configs.extend(request.configs.iter().cloned());
    let client = JobClient {
        broker: commands.broker,
        peer,
        api: "DescribeLogDirs",
    };
    let user = client.user_of_new_topic(&request.name, configs.clone());
    configs.extend(
        user.map_err(io::Error::other)?
            .map(|it| (JOB_PRINCIPAL.to_owned(), it)),
    );
    let is_chosen = request.configs.iter().any(|(key, _)| key == "retention.ms");
    let exceeded_ms = defaults
        .exceeded_retention_ms(&configs, partitions, commands.broker.clock.now_ms())
        .filter(|_| !is_chosen);
    if exceeded_ms.is_some() {
        configs.extend(defaults.unlimited_retention(&configs));
    }
    Ok((configs, exceeded_ms))
}

fn spec_for(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    source: &SourceTopic,
    name: &str,
    partitions: i32,
    configs: &Configs,
) -> TopicSpec {
    let brokers = image
        .surviving_brokers()
        .filter(|broker| broker.is_active())
        .count();
    let wanted = source.definition.replication_factor;
    TopicSpec {
        name: name.to_owned(),
        id: TopicId(commands.broker.random_uuid()),
        num_partitions: partitions.max(1),
        replication_factor: wanted.map_or(-1, |factor| {
            i16::try_from(factor.min(brokers)).unwrap_or(i16::MAX)
        }),
        assignments: Vec::new(),
        auto_replication_factor: wanted.is_none_or(|factor| factor > brokers),
        configs: configs
            .iter()
            .map(|(key, value)| (key.clone(), Some(value.clone())))
            .collect(),
        clone_of: None,
    }
}

/// Fails if the controller would reject the topic.
async fn validate(commands: StoreCommands<'_>, spec: TopicSpec) -> io::Result<()> {
    let request = CreateTopics {
        topics: vec![spec],
        validate_only: true,
        defaults: commands.broker.dynamic_config.topic_defaults(),
    };
    let outcomes = commands.broker.metadata.create_topics(request).await;
    for outcome in outcomes.map_err(|code| io::Error::other(code.message()))? {
        outcome.result.map_err(io::Error::other)?;
    }
    Ok(())
}

async fn read_log(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    source: &SourceTopic,
    number: i32,
) -> io::Result<(StoredLog, RestoredPartition)> {
    let stored = match image.topic_by_id(source.id) {
        Some(topic) => stored_partition(image, topic, number),
        None => StoredPartition {
            topic_id: source.id.0,
            partition: number,
            unlisted: match source.state {
                SourceState::Deleted => UnlistedSegments::AcceptMarked,
                SourceState::Existing | SourceState::Unknown => UnlistedSegments::Check {
                    shared_below: Offset::ZERO,
                },
            },
            empty_at: Offset::ZERO,
        },
    };
    let store = &commands.tiering.store;
    let mut log = stored.read(store, commands.broker.clock.now_ms()).await?;
    let missing_segments = log.skip_missing_start(store, number).await?;
    let partition = RestoredPartition {
        missing_segments,
        ..summarize(&log)
    };
    Ok((log, partition))
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn id(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    #[test]
    fn a_name_must_mean_exactly_one_topic_that_is_safe_to_restore() {
        let source = |number, name: &str, state, sources: &[u128]| SourceTopic {
            id: id(number),
            state,
            definition: TopicDefinition {
                name: name.to_owned(),
                sources: sources.iter().copied().map(id).collect(),
                ..TopicDefinition::default()
            },
            is_due_for_deletion: name == "expired",
            is_tiered: true,
            has_backup: false,
        };
        let stored = [
            source(1, "twice", SourceState::Deleted, &[]),
            source(2, "twice", SourceState::Existing, &[1]),
            source(3, "", SourceState::Unknown, &[]),
            source(4, "clone", SourceState::Unknown, &[3]),
            source(5, "expired", SourceState::Deleted, &[]),
        ];
        for (topic, by_id, restored_from, expected) in [
            ("twice", None, None, Err("select one with --id")),
            ("twice", Some(1), None, Ok(1)),
            ("twice", None, Some(1), Ok(1)),
            ("any", Some(3), None, Ok(3)),
            ("clone", None, None, Err("restore that topic first")),
            ("expired", None, None, Err("are being deleted")),
            ("other", None, None, Err("a topic without a saved name")),
        ] {
            let request = RestoreTopic {
                topic: topic.to_owned(),
                id: by_id.map(id),
                name: topic.to_owned(),
                configs: Vec::new(),
                accepts_loss: false,
                uses_kept: false,
                dry_run: false,
            };
            match (select(&stored, &request, restored_from.map(id)), expected) {
                (Ok(found), Ok(number)) => assert_eq!(found.id, id(number)),
                (Err(text), Err(part)) => assert!(text.contains(part), "{text}"),
                (found, _) => panic!("{topic}: {found:?}"),
            }
        }
    }
}
