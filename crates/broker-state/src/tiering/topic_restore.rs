//! Restores one topic from the store into a running cluster, as a new topic that shares the stored segments.
//!
//! The broker writes a manifest for each partition of the new topic, and then creates the topic with the stored one as
//! its source. From then on the sweep spares the shared segments, and the logs are [founded](super::foundations) as in the
//! restore of a cluster. An interrupted restore leaves only manifests behind, which `ottla store prune` deletes.
//!
//! A topic that has a [backup](super::backups) is restored in the same steps, but its leaders copy the records.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::{JOB_PRINCIPAL, backup_source, forwarding_targets, is_true};
use ottla_metadata::image::{
    Configs, MetadataImage, PartitionRegistration, TopicImage, TopicOrigin,
};
use ottla_metadata::operations::{AlterStore, CreateTopics, TopicSpec, check_moved_keys};
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_protocol::extensions::store_command::{
    RestoreTopic, RestoredPartition, RestoredTopic, SourceState,
};
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::layout::topic_directory;
use ottla_tiering::{StoredLog, StoredPartition, UnlistedSegments};

use super::backups::{BackupSelection, SavedRound, StoredBackups, TopicBackup};
use super::commands::StoreCommands;
use super::ownership::{alter, latest_image};
use super::restored_configs::RestoreDefaults;
use super::restored_round::{last_round_of, manifests_of, positions, round_at};
use super::source_topic::{SourceTopic, TIERED, find_sources, select};
use super::stored_topic::{PARTITIONS_AT_ONCE, partition_count, summarize};
use super::{LOGGER, stored_partition};
use crate::jobs::JobClient;

pub(super) async fn restore(
    commands: StoreCommands<'_>,
    peer: &ClientPeer,
    request: RestoreTopic,
) -> io::Result<RestoredTopic> {
    let _writing = commands.begin_write().await?;
    let store = &commands.tiering.store;
    let image = latest_image(commands.broker).await?;
    // Without the last round, an earlier one has the positions.
    let backups =
        StoredBackups::list(store, SavedRound::read(store).await.unwrap_or_default()).await?;
    let existing = image.topic(&request.name);
    let (mut source, selected) = choose_source(commands, &image, &backups, &request).await?;
    let was_restored_before = is_repeated(
        commands,
        &image,
        &backups,
        &source,
        &request,
        selected.as_ref(),
    )
    .await?;
    if existing.is_some() && !was_restored_before {
        return Err(io::Error::other(format!(
            "topic {} already exists: use --as to restore the topic under another name",
            request.name
        )));
    }
    let mut result = RestoredTopic {
        source_id: source.id,
        source_state: source.state,
        was_restored_before,
        partitions: Vec::new(),
        configs: Vec::new(),
        disabled_retention_ms: None,
        round_ms: selected.as_ref().map(|it| it.time_ms),
        positions: Vec::new(),
    };
    // Under another name, the groups still read the original.
    let has_former_name = request.name == source.definition.name && source.has_backup;
    let round = match &selected {
        None if has_former_name => {
            last_round_of(commands, backups.round.as_ref(), source.id).await?
        }
        _ => selected.clone().filter(|_| has_former_name),
    };
    result.round_ms = result.round_ms.or(round.as_ref().map(|it| it.time_ms));
    let positions_in = |offsets: Vec<Range<Offset>>, source: &SourceTopic| {
        round
            .as_ref()
            .map(|it| positions(&it.offsets, source.id, &source.definition.name, &offsets))
            .unwrap_or_default()
    };
    if let Some(topic) = existing {
        let ends = topic.origin.iter().flat_map(|it| &it.end_offsets);
        let offsets = Vec::from_iter(ends.map(|end| Offset::ZERO..*end));
        if backup_source(&topic.configs).is_some() {
            result.partitions = vec![RestoredPartition::default(); offsets.len()];
        }
        result.positions = positions_in(offsets, &source);
        return Ok(result);
    }
    let found = read_source(
        commands,
        &image,
        &backups,
        &source,
        &request,
        selected.as_ref(),
    )
    .await?;
    source.is_tiered = !found.logs.is_empty();
    let (configs, disabled_ms) = configs_for(commands, peer, &source, &request, &found.partitions)?;
    let count = i32::try_from(found.partitions.len()).unwrap_or(i32::MAX);
    let spec = spec_for(commands, &image, &source, &request.name, count, &configs);
    validate(commands, spec.clone()).await?;
    found.check(&request)?;
    if !request.dry_run {
        create(commands, &source, spec, &found).await?;
        tracing::info!(target: LOGGER, topic = request.name, source_id = %source.id, "Restored a topic from the object store");
    }
    result.positions = positions_in(
        found.partitions.iter().map(|it| it.start..it.end).collect(),
        &source,
    );
    result.disabled_retention_ms = disabled_ms;
    (result.configs, result.partitions) = (configs.into_iter().collect(), found.partitions);
    Ok(result)
}

/// Whether an earlier run of this request has created the topic with the new name.
async fn is_repeated(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
    source: &SourceTopic,
    request: &RestoreTopic,
    round: Option<&SavedRound>,
) -> io::Result<bool> {
    let topic = image.topic(&request.name).filter(|it| it.id != source.id);
    let Some(origin) = topic
        .and_then(|it| it.origin.as_ref())
        .filter(|it| it.is_restored)
    else {
        return Ok(false);
    };
    let wants_newest = round.is_none() && !request.uses_kept && request.kept.is_empty();
    match restored_from(image, &request.name) {
        Some(known) if known != source.id => return Ok(false),
        Some(_) if wants_newest => return Ok(true),
        // Once a backup is loaded, only a topic that has its source's name can be traced back to it.
        None if request.name != source.definition.name => return Ok(false),
        Some(_) | None => {}
    }
    let found = read_source(commands, image, backups, source, request, round).await?;
    Ok(found
        .partitions
        .iter()
        .map(|it| &it.end)
        .eq(&origin.end_offsets))
}

/// The source of the topic with this name, if it shares that source's segments or is still loading its backup.
fn restored_from(image: &MetadataImage, name: &str) -> Option<TopicId> {
    let topic = image.topic(name)?;
    match backup_source(&topic.configs) {
        // A topic that the restore of a cluster is loading is its own source.
        Some(source) => (source != topic.id).then_some(source),
        None => topic
            .origin
            .as_ref()
            .filter(|it| it.is_restored)?
            .sources
            .first()
            .copied(),
    }
}

/// If the request has a time, also returns the round of that time. The topic then has its definition of that round.
async fn choose_source(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
    request: &RestoreTopic,
) -> io::Result<(SourceTopic, Option<SavedRound>)> {
    let mut stored = find_sources(commands, image, backups).await?;
    // A request that is repeated does not mean the topic that it has created.
    if let Some(own) = image
        .topic(&request.name)
        .filter(|_| request.id.is_none() && request.time_ms.is_none())
        && stored
            .iter()
            .any(|it| it.id != own.id && it.definition.name == request.topic)
    {
        stored.retain(|it| it.id != own.id);
    }
    let choose = |request: &RestoreTopic| {
        select(&stored, request, restored_from(image, &request.name))
            .cloned()
            .map_err(io::Error::other)
    };
    let Some(time_ms) = request.time_ms else {
        return Ok((choose(request)?, None));
    };
    let found = round_at(commands, request, time_ms).await?;
    let source = SourceTopic {
        is_tiered: is_true(found.definition.configs.get(TIERED)),
        has_backup: true,
        definition: found.definition,
        ..choose(&RestoreTopic {
            id: Some(found.topic_id),
            ..request.clone()
        })?
    };
    let round = found.round.read_offsets(&commands.tiering.store).await?;
    Ok((source, Some(round)))
}

async fn create(
    commands: StoreCommands<'_>,
    source: &SourceTopic,
    spec: TopicSpec,
    found: &SourceRecords,
) -> io::Result<()> {
    let StoreCommands { broker, tiering } = commands;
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
        end_offsets: found
            .partitions
            .iter()
            .map(|partition| partition.end)
            .collect(),
    };
    broker.wait_for_founders().await;
    let creation = AlterStore::RestoreTopic {
        topic: spec,
        origin: Some(origin),
        backup_source: found.backup.as_ref().map(TopicBackup::source),
        defaults: broker.dynamic_config.topic_defaults(),
    };
    alter(broker, creation).await
}

fn check_kept(request: &RestoreTopic, partitions: &[RestoredPartition]) -> io::Result<()> {
    let is_kept = |(partition, number): &&(i32, u64)| {
        let found = usize::try_from(*partition)
            .ok()
            .and_then(|it| partitions.get(it));
        found.is_some_and(|it| it.kept.iter().any(|it| it.number == *number))
    };
    if let Some((partition, number)) = request.kept.iter().find(|it| !is_kept(it)) {
        Err(io::Error::other(format!(
            "the topic has no kept backup {partition}:{number}: `--kept --dry-run` lists those that it has"
        )))
    } else if request.uses_kept
        && partitions
            .iter()
            .all(|it| it.kept.is_empty() && it.damage.is_none())
    {
        Err(io::Error::other(
            "no partition of this topic has a kept backup: leave out --kept",
        ))
    } else {
        Ok(())
    }
}

/// What the store has of the partitions of a topic.
struct SourceRecords {
    partitions: Vec<RestoredPartition>,
    /// Empty unless the topic is tiered.
    logs: Vec<StoredLog>,
    backup: Option<TopicBackup>,
}

impl SourceRecords {
    fn check(&self, request: &RestoreTopic) -> io::Result<()> {
        let partitions = || self.partitions.iter();
        if self.backup.is_none() && partitions().all(|partition| partition.newest_ms.is_none()) {
            return Err(io::Error::other(
                "the object store has no records of this topic",
            ));
        }
        check_kept(request, &self.partitions)?;
        if !request.dry_run
            && !request.accepts_loss
            && partitions().any(|partition| partition.missing_segments > 0)
        {
            return Err(io::Error::other(
                "segments of the topic are missing from the object store",
            ));
        }
        Ok(())
    }
}

async fn read_source(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
    source: &SourceTopic,
    request: &RestoreTopic,
    round: Option<&SavedRound>,
) -> io::Result<SourceRecords> {
    let (store, known) = (&commands.tiering.store, source.definition.partitions);
    let mut found = SourceRecords {
        partitions: Vec::new(),
        logs: Vec::new(),
        backup: None,
    };
    // The manifests of a round name the segments of their time.
    let has_logs = source.is_tiered && round.is_none();
    if has_logs {
        let count = partition_count(&store.list(&topic_directory(source.id.0)).await?, known);
        let logs = stream::iter(0..count).map(|number| read_log(commands, image, source, number));
        found.logs = logs.buffered(PARTITIONS_AT_ONCE).try_collect().await?;
        found.partitions = found.logs.iter().map(summarize).collect();
    }
    if !source.has_backup {
        return Ok(found);
    }
    let selection = BackupSelection {
        expected: usize::MAX,
        uses_kept: request.uses_kept,
        numbers: match round {
            Some(round) => manifests_of(round, source.id)?,
            None => request.kept.iter().copied().collect(),
        },
        is_round: round.is_some(),
        logs: found.logs.clone(),
        accepts_loss: request.accepts_loss,
    };
    let mut backup = backups.read(store, source.id, known, &selection).await?;
    if !backup.merge_into(&mut found.partitions, has_logs) {
        return Ok(found);
    }
    let shares_segments = backup
        .manifests()
        .flatten()
        .any(|it| !it.tiered_segments().is_empty());
    if source.is_tiered || shares_segments {
        found
            .logs
            .resize_with(found.partitions.len(), StoredLog::default);
    }
    for (log, manifest) in found.logs.iter_mut().zip(backup.manifests()) {
        if let Some(manifest) = manifest {
            log.manifest = manifest.tiered.clone().unwrap_or_default();
        }
    }
    found.backup = Some(backup);
    Ok(found)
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
    // Under another name, records that a link had set aside are an ordinary topic.
    if request.name != source.definition.name {
        configs.remove(SET_ASIDE);
    }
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
    let saved = TopicImage {
        id: source.id,
        name: source.definition.name.as_str().into(),
        partitions: std::iter::repeat_n(
            PartitionRegistration::new(Vec::new(), Vec::new(), 0),
            partitions.len(),
        )
        .collect(),
        configs: Arc::new(configs.clone()),
        origin: None,
    };
    configs.extend(request.configs.iter().cloned());
    check_moved_keys(&saved, &configs).map_err(io::Error::other)?;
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
) -> io::Result<StoredLog> {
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
    log.missing_segments = log.skip_missing_start(store, number).await?;
    Ok(log)
}
