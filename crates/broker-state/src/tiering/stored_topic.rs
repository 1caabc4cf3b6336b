//! A topic as a restore creates it. The saved metadata can be older than the objects, so the objects count too: the topic
//! may have become tiered, or have got more partitions.

use std::collections::BTreeSet;
use std::io;

use chrono::DateTime;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::{TopicConfigDefaults, backup_source, is_true};
use ottla_metadata::image::{Configs, MetadataImage, TopicImage, TopicOrigin};
use ottla_metadata::operations::{DescribeObjectUse, TopicSpec};
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::extensions::store_command::RestoredPartition;
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::layout::{TOPICS, topic_directory};
use ottla_tiering::{Store, StoredLog, StoredPartition, UnlistedSegments};

use super::LOGGER;
use super::backups::{BackupSelection, PartitionBackup, StoredBackups, TopicBackup, UNKNOWN_END};
use super::restored_configs::RestoreDefaults;

pub(super) const PARTITIONS_AT_ONCE: usize = 16;
/// A directory with a higher number than this, beyond the known partitions, is not taken for a partition.
const ADDED_PARTITIONS_MAX: i32 = 10_000;

/// The topics that have a directory in the store.
pub async fn topics_in_store(store: &Store) -> io::Result<BTreeSet<TopicId>> {
    let names = store.list(TOPICS).await?;
    Ok(names
        .iter()
        .filter_map(|name| name.parse().ok().map(TopicId))
        .collect())
}

/// The number of partitions of a topic whose directory has these names, and which had `known` when it was last saved.
pub(super) fn partition_count(names: &[String], known: usize) -> i32 {
    let known = i32::try_from(known).unwrap_or(i32::MAX);
    let numbers = names.iter().filter_map(|name| name.parse::<i32>().ok());
    numbers
        .filter(|number| *number < known.saturating_add(ADDED_PARTITIONS_MAX))
        .map(|number| number + 1)
        .fold(known, i32::max)
}

/// Whether the topic is tiered or has been, so that its leaders look after its directories in the store.
pub(super) fn uses_store(topic: &TopicImage) -> bool {
    topic.is_tiered() || is_switched_off(topic)
}

/// What the saved metadata says about the objects of a partition.
pub fn stored_partition(
    image: &MetadataImage,
    topic: &TopicImage,
    partition: i32,
) -> StoredPartition {
    let shared_below = DescribeObjectUse {
        topic_id: topic.id,
        partition,
    }
    .decide(image)
    .shared_below;
    let has_leftovers = is_switched_off(topic) || !topic.is_tiered() && shared_below > Offset::ZERO;
    // A clone that ended lower would release the objects that it shares with its source.
    let cloned = topic
        .origin
        .as_ref()
        .filter(|origin| topic.is_tiered() && !origin.sources.is_empty());
    StoredPartition {
        topic_id: topic.id.0,
        partition,
        unlisted: if has_leftovers {
            UnlistedSegments::Ignore
        } else {
            UnlistedSegments::Check { shared_below }
        },
        empty_at: cloned
            .and_then(|origin| origin.end_offset(partition))
            .unwrap_or_default(),
    }
}

fn is_switched_off(topic: &TopicImage) -> bool {
    !topic.is_tiered()
        && TopicConfigDefaults::default()
            .resolve(&topic.configs)
            .remote_log_delete_on_disable
}

pub(super) struct StoredTopic<'a> {
    pub(super) saved: &'a TopicImage,
    /// The configs that the saved topic does not have.
    added: Configs,
    /// The `retention.ms` that would have deleted restored records at once.
    disabled_retention_ms: Option<i64>,
    /// Empty if the topic begins like a new one.
    pub(super) partitions: Vec<RestoredPartition>,
    /// The tiered segments of each partition; empty unless the topic is tiered.
    pub(super) logs: Vec<StoredLog>,
    /// `None` unless the records of a partition come from it.
    pub(super) backup: Option<TopicBackup>,
}

pub(super) fn summarize(log: &StoredLog) -> RestoredPartition {
    let segments = &log.manifest.remote.segments;
    RestoredPartition {
        start: log.manifest.log_start_offset,
        end: log.manifest.next_offset,
        newest_ms: segments.last().map(|segment| segment.newest_ms),
        oldest_ms: segments.first().map(|segment| segment.newest_ms),
        missing_segments: log.missing_segments,
        ..RestoredPartition::default()
    }
}

impl<'a> StoredTopic<'a> {
    /// # Errors
    /// `InvalidInput` if the topic cannot be restored as it is. Otherwise, the store's error.
    pub(super) async fn read(
        store: &Store,
        image: &MetadataImage,
        saved: &'a TopicImage,
        defaults: &RestoreDefaults,
        backups: &StoredBackups,
        now_ms: i64,
    ) -> io::Result<StoredTopic<'a>> {
        let names = store.list(&topic_directory(saved.id.0)).await?;
        let count = partition_count(&names, saved.partitions.len());
        let mut topic = StoredTopic {
            saved,
            added: Configs::new(),
            disabled_retention_ms: None,
            partitions: Vec::new(),
            logs: Vec::new(),
            backup: None,
        };
        let mut logs = Vec::new();
        // Objects of a topic that was tiered once are swept only by a log that has a remote list.
        if saved.is_tiered() || is_internal(&saved.name) || !names.is_empty() {
            logs = stream::iter(0..count)
                .map(|number| stored_partition(image, saved, number).read(store, now_ms))
                .buffered(PARTITIONS_AT_ONCE)
                .try_collect()
                .await?;
            topic.partitions = logs.iter().map(summarize).collect();
        }
        if is_internal(&saved.name) {
            return Ok(topic);
        }
        let has_become_tiered =
            !saved.is_tiered() && topic.complete_until_ms().is_some() && !is_switched_off(saved);
        topic.added = defaults.additions(&saved.configs, saved.is_tiered() || has_become_tiered);
        if has_become_tiered {
            topic
                .added
                .insert("remote.storage.enable".to_owned(), true.to_string());
        }
        topic.added.extend(defaults.repairs(topic.configs()));
        let is_tiered = saved.is_tiered() || has_become_tiered;
        if is_tiered {
            topic.logs = logs;
        }
        let is_enabled = defaults.had_backup(&saved.configs);
        let confirmed = backups.confirmed(saved.id);
        // A backup that was switched off before the last round is older than the offsets of the groups.
        let is_current =
            is_enabled || is_tiered || confirmed > 0 || backup_source(&saved.configs).is_some();
        let expected = if is_enabled { confirmed } else { 0 };
        if is_current && (expected > 0 || backups.has_directory(saved.id)) {
            let selection = BackupSelection {
                expected,
                logs: topic.logs.clone(),
                ..BackupSelection::default()
            };
            let mut backup = backups
                .read(store, saved.id, saved.partitions.len(), &selection)
                .await?;
            for found in backup.partitions.iter().filter(|_| is_tiered) {
                if let PartitionBackup::Lost(reason) = found {
                    tracing::warn!(
                        target: LOGGER, topic = %saved.name, reason,
                        "A partition of the tiered topic has lost its backup, so it ends with its last segment in the store"
                    );
                }
            }
            topic.backup = backup
                .merge_into(&mut topic.partitions, is_tiered)
                .then_some(backup);
        }
        let configs = topic.configs();
        topic.disabled_retention_ms =
            defaults.exceeded_retention_ms(&configs, &topic.partitions, now_ms);
        if topic.disabled_retention_ms.is_some() {
            topic.added.extend(defaults.unlimited_retention(&configs));
        }
        Ok(topic)
    }

    /// Whether the store has no copy of the topic's records, as opposed to a copy without records.
    pub(super) fn is_left_empty(&self) -> bool {
        !is_internal(&self.saved.name)
            && self.backup.is_none()
            && !is_true(self.configs().get("remote.storage.enable"))
    }

    fn configs(&self) -> Configs {
        let mut configs = Configs::clone(&self.saved.configs);
        configs.extend(self.added.clone());
        configs
    }

    /// The time of the last record in the partition that ends first, of those that have records.
    fn complete_until_ms(&self) -> Option<i64> {
        self.partitions
            .iter()
            .filter_map(|partition| partition.newest_ms)
            .min()
    }

    pub(super) fn spec(&self, brokers: usize) -> TopicSpec {
        let saved = self.saved;
        TopicSpec {
            name: saved.name.to_string(),
            id: saved.id,
            num_partitions: i32::try_from(saved.partitions.len().max(self.partitions.len()))
                .unwrap_or(i32::MAX),
            replication_factor: i16::try_from(saved.replication_factor().min(brokers))
                .unwrap_or(i16::MAX),
            assignments: Vec::new(),
            auto_replication_factor: saved.replication_factor() > brokers
                || saved
                    .partitions
                    .iter()
                    .all(|partition| partition.auto_replication_factor),
            configs: self
                .configs()
                .into_iter()
                .map(|(key, value)| (key, Some(value)))
                .collect(),
            clone_of: None,
        }
    }

    pub(super) fn origin(&self) -> Option<TopicOrigin> {
        let end_of = |index: usize| match self.backup.as_ref().map(|it| &it.partitions[index]) {
            Some(PartitionBackup::Lost(_)) => UNKNOWN_END,
            Some(_) | None => self.partitions[index].end,
        };
        (!self.partitions.is_empty()).then(|| TopicOrigin {
            is_restored: true,
            sources: self
                .saved
                .origin
                .as_ref()
                .map(|origin| origin.sources.clone())
                .unwrap_or_default(),
            end_offsets: (0..self.partitions.len()).map(end_of).collect(),
        })
    }

    /// Logs what has come back, and what has not.
    pub(super) fn log_restored(&self, defaults: &RestoreDefaults, number: usize, count: usize) {
        let topic = &self.saved.name;
        let backups_ms = self.partitions.iter().filter_map(|it| it.backup_ms);
        let until = backups_ms
            .min()
            .or(self.complete_until_ms())
            .and_then(DateTime::from_timestamp_millis);
        let offsets: Vec<_> = self
            .partitions
            .iter()
            .map(|partition| partition.start.0..partition.end.0)
            .collect();
        tracing::info!(
            target: LOGGER, %topic, with_records = self.complete_until_ms().is_some(), from_backup = self.backup.is_some(), ?offsets, until = until.map(tracing::field::debug),
            "Restored topic {number} of {count}"
        );
        if let Some(retention_ms) = self.disabled_retention_ms {
            tracing::warn!(
                target: LOGGER, %topic, retention_ms, configs = ?self.added,
                "Added configs to the restored topic, because its retention.ms would have deleted restored records at \
                 once; set it again with `ottla config alter topic` when you no longer need them"
            );
        } else if !self.added.is_empty() {
            let reason = if defaults.are_known() {
                "so that it keeps its records as the lost cluster did"
            } else {
                "so that no records expire. The object store does not have the lost cluster's default configs, \
                 so set the retention that you need"
            };
            tracing::warn!(target: LOGGER, %topic, configs = ?self.added, "Added configs to the restored topic {reason}");
        }
        let segments: usize = self
            .partitions
            .iter()
            .filter(|partition| partition.damage.is_none())
            .map(|partition| partition.missing_segments)
            .sum();
        if segments > 0 {
            tracing::error!(
                target: LOGGER, %topic, segments,
                "Segments of the restored topic are missing from the object store, so their records cannot be read; \
                 `ottla dump URL` names them"
            );
        }
    }

    /// Logs what an operator has to know of the topic's backup.
    pub(super) fn log_backup(&self, defaults: &RestoreDefaults, backups: &StoredBackups) {
        let (topic, config) = (&self.saved.name, defaults.target.resolve(&self.configs()));
        let Some(backup) = &self.backup else {
            if self.is_left_empty() && backups.has_directory(self.saved.id) {
                tracing::warn!(
                    target: LOGGER, %topic,
                    "The topic's backup was not restored, because it is incomplete or had been switched off; until it \
                     is deleted, `ottla restore --topic TOPIC --as NAME` can restore it"
                );
            }
            return;
        };
        for (partition, (restored, found)) in
            self.partitions.iter().zip(&backup.partitions).enumerate()
        {
            if let Some(damage) = &restored.damage {
                tracing::error!(
                    target: LOGGER, %topic, partition, damage,
                    "The partition serves no clients, because its backup is incomplete; copy a missing .segment object back \
                     into the store, or continue with what is left, as `ottla recover` shows"
                );
            } else if matches!(found, PartitionBackup::Unused) && !config.remote_storage_enable {
                tracing::warn!(target: LOGGER, %topic, partition, "The partition was restored empty, because it had no backup yet");
            } else if !restored.kept.is_empty() {
                tracing::warn!(
                    target: LOGGER, %topic, partition,
                    "An earlier backup of the partition has other records; `ottla restore --topic TOPIC --kept --as NAME` restores it"
                );
            }
        }
        let newest_ms = self.partitions.iter().filter_map(|it| it.backup_ms).max();
        let since_round_ms = newest_ms
            .zip(backups.round.as_ref())
            .map(|(newest, round)| newest - round.time_ms);
        if config.forwarding.is_some() {
            tracing::warn!(target: LOGGER, %topic, "The job of the waiting topic is paused; resume it with `ottla job resume`");
            if config.retention_ms >= 0 && since_round_ms.is_some_and(|it| it > config.retention_ms)
            {
                tracing::warn!(
                    target: LOGGER, %topic,
                    "The waiting topic's retention.ms is shorter than the time between the last round and its backup, so \
                     records that were delivered in that time may be missing from both the topic and its target"
                );
            }
        }
    }
}
