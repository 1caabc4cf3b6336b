//! The backup of a topic as a restore finds it.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

use futures::{StreamExt, TryStreamExt, stream};
use ottla_protocol::extensions::store_command::{KeptBackup, RestoredPartition};
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::backup::{
    BackupDirectory, BackupManifest, DamagedObject, StoredBackupTopic, list_topics,
};
use ottla_tiering::layout::backup_topic_directory;
use ottla_tiering::{Store, StoredLog};
use uuid::Uuid;

use super::saved_round::SavedRound;
use crate::tiering::stored_topic::{PARTITIONS_AT_ONCE, partition_count};

/// The end of a partition whose manifest is lost. No log reaches it, so the partition never seems to be complete.
pub(in crate::tiering) const UNKNOWN_END: Offset = Offset(i64::MAX / 4);

/// What the store has of all backups.
#[derive(Default)]
pub(in crate::tiering) struct StoredBackups {
    pub(in crate::tiering) topics: BTreeMap<Uuid, StoredBackupTopic>,
    pub(in crate::tiering) round: Option<SavedRound>,
}

#[expect(
    clippy::large_enum_variant,
    reason = "nearly all partitions have a manifest"
)]
pub(in crate::tiering) enum PartitionBackup {
    /// The partition has no manifest, or its tiered segments reach further.
    Unused,
    Found {
        manifest: BackupManifest,
        damaged: Vec<DamagedObject>,
        /// How many of the tiered segments that the manifest names are missing.
        missing_segments: usize,
        kept: Vec<KeptBackup>,
        /// The manifest is not the newest, but one that the request has selected.
        is_selected: bool,
    },
    /// The key of a damaged manifest, or the directory that lacks one.
    Lost(String),
}

pub(in crate::tiering) struct TopicBackup {
    topic_id: TopicId,
    /// The beginning of the last complete round, if it has the topic.
    round_ms: Option<i64>,
    pub(in crate::tiering) partitions: Vec<PartitionBackup>,
}

/// How a backup is read.
#[derive(Default)]
pub(in crate::tiering) struct BackupSelection {
    /// So many partitions are known to have had a manifest.
    pub(in crate::tiering) expected: usize,
    /// Selects the kept manifest that reaches furthest in each partition that has any.
    pub(in crate::tiering) uses_kept: bool,
    /// The number of the manifest of each partition that is not to use its newest one.
    pub(in crate::tiering) numbers: BTreeMap<i32, u64>,
    /// The numbers are those of a round, so the topic had no other partitions.
    pub(in crate::tiering) is_round: bool,
    /// What the store has of each partition's tiered segments. The newest manifest continues them.
    pub(in crate::tiering) logs: Vec<StoredLog>,
    /// Every byte is checked, and the backup ends before the first damaged object.
    pub(in crate::tiering) accepts_loss: bool,
}

impl StoredBackups {
    pub(in crate::tiering) async fn list(
        store: &Store,
        round: Option<SavedRound>,
    ) -> io::Result<StoredBackups> {
        Ok(StoredBackups {
            topics: list_topics(store).await?,
            round,
        })
    }

    pub(in crate::tiering) fn has_directory(&self, id: TopicId) -> bool {
        self.topics.get(&id.0).is_some_and(|it| it.has_directory)
    }

    /// How many partitions of the topic have confirmed the last complete round.
    pub(in crate::tiering) fn confirmed(&self, id: TopicId) -> usize {
        self.round
            .as_ref()
            .and_then(|it| it.partitions.get(&id))
            .copied()
            .unwrap_or(0)
    }

    /// Reads the manifests of a topic that had `known` partitions when it was last saved, and checks their objects.
    pub(in crate::tiering) async fn read(
        &self,
        store: &Store,
        topic_id: TopicId,
        known: usize,
        selection: &BackupSelection,
    ) -> io::Result<TopicBackup> {
        let count = if selection.is_round {
            partition_count(&[], selection.numbers.len())
        } else {
            partition_count(
                &store.list(&backup_topic_directory(topic_id.0)).await?,
                known,
            )
        };
        let reads = stream::iter(0..count).map(|partition| async move {
            let directory = BackupDirectory {
                topic_id: topic_id.0,
                partition,
            };
            match read_partition(store, directory, selection).await {
                Err(error) if error.kind() == ErrorKind::InvalidData => {
                    Ok(PartitionBackup::Lost(error.to_string()))
                }
                read => read,
            }
        });
        Ok(TopicBackup {
            topic_id,
            round_ms: self
                .round
                .as_ref()
                .map(|it| it.time_ms)
                .filter(|_| self.confirmed(topic_id) > 0),
            partitions: reads.buffered(PARTITIONS_AT_ONCE).try_collect().await?,
        })
    }
}

async fn read_partition(
    store: &Store,
    directory: BackupDirectory,
    selection: &BackupSelection,
) -> io::Result<PartitionBackup> {
    let is_expected = (directory.partition.unsigned_abs() as usize) < selection.expected;
    let mut number = selection.numbers.get(&directory.partition).copied();
    if let Some(number) = number.filter(|_| selection.is_round) {
        let mut manifest = directory.read_earlier(store, number).await?;
        let missing_segments = skip_missing_segments(store, directory, &mut manifest).await?;
        return Ok(PartitionBackup::Found {
            damaged: selection.check(store, directory, &mut manifest).await?,
            manifest,
            missing_segments,
            kept: Vec::new(),
            is_selected: true,
        });
    }
    let mut manifest = match directory.read_newest(store).await {
        Ok(Some(manifest)) => manifest,
        Ok(None) if !is_expected => return Ok(PartitionBackup::Unused),
        Ok(None) => {
            return without_manifest(
                store,
                directory,
                selection,
                format!("{} has no manifest", directory.path()),
            )
            .await;
        }
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            return without_manifest(store, directory, selection, error.to_string()).await;
        }
        Err(error) => return Err(error),
    };
    let kept = directory.read_all_kept(store, &manifest).await?;
    if selection.uses_kept {
        let intact = kept.iter().filter_map(|it| it.manifest.as_ref());
        let damaged = kept
            .iter()
            .find(|it| it.manifest.is_none() && !selection.accepts_loss);
        // The damaged one may reach further, so reading it reports the damage.
        number = damaged
            .map(|it| it.summary.number)
            .or(intact.max_by_key(|it| it.end).map(|it| it.number));
    }
    let missing_segments = match number {
        Some(number) => {
            manifest = directory.read_earlier(store, number).await?;
            skip_missing_segments(store, directory, &mut manifest).await?
        }
        None => selection.follow_log(directory, &mut manifest),
    };
    let damaged = selection.check(store, directory, &mut manifest).await?;
    Ok(PartitionBackup::Found {
        manifest,
        damaged,
        missing_segments,
        kept: kept.into_iter().map(|it| it.summary).collect(),
        is_selected: number.is_some(),
    })
}

/// Returns how many of the tiered segments of an earlier manifest are missing.
async fn skip_missing_segments(
    store: &Store,
    directory: BackupDirectory,
    backup: &mut BackupManifest,
) -> io::Result<usize> {
    let Some(manifest) = backup.tiered.take() else {
        return Ok(0);
    };
    let mut log = StoredLog {
        manifest,
        ..StoredLog::default()
    };
    let missing = log.skip_missing_start(store, directory.partition).await?;
    backup.tiered = Some(log.manifest);
    Ok(missing)
}

impl BackupSelection {
    /// Returns the damaged objects. If their loss is accepted, the backup ends before them.
    async fn check(
        &self,
        store: &Store,
        directory: BackupDirectory,
        backup: &mut BackupManifest,
    ) -> io::Result<Vec<DamagedObject>> {
        let damaged = backup
            .damaged_objects(store, directory.partition, self.accepts_loss)
            .await?;
        if let Some(first) = damaged.first().filter(|_| self.accepts_loss) {
            backup.cut_before(first);
        }
        Ok(damaged)
    }

    /// Returns how many of the partition's tiered segments are missing.
    fn follow_log(&self, directory: BackupDirectory, backup: &mut BackupManifest) -> usize {
        let Some(log) = self.logs.get(directory.partition.unsigned_abs() as usize) else {
            return 0;
        };
        backup.follow(&log.manifest);
        log.missing_segments
    }
}

async fn without_manifest(
    store: &Store,
    directory: BackupDirectory,
    selection: &BackupSelection,
    reason: String,
) -> io::Result<PartitionBackup> {
    let salvaged = if selection.accepts_loss {
        directory.salvage(store).await?
    } else {
        None
    };
    let Some(mut manifest) = salvaged else {
        return Ok(PartitionBackup::Lost(reason));
    };
    let missing_segments = selection.follow_log(directory, &mut manifest);
    let mut damaged = selection.check(store, directory, &mut manifest).await?;
    damaged.push(DamagedObject {
        key: format!("the manifest in {}", directory.path()),
        base_offset: manifest.end,
    });
    Ok(PartitionBackup::Found {
        manifest,
        damaged,
        missing_segments,
        kept: Vec::new(),
        is_selected: false,
    })
}

impl TopicBackup {
    /// Describes the partitions that are restored from the backup in `partitions`, which has those that tiered segments
    /// would give. Each partition takes the one that reaches further. Returns whether the backup is used at all.
    pub(in crate::tiering) fn merge_into(
        &mut self,
        partitions: &mut Vec<RestoredPartition>,
        is_tiered: bool,
    ) -> bool {
        let count = partitions.len().max(self.partitions.len());
        self.partitions
            .resize_with(count, || PartitionBackup::Unused);
        let mut merged = partitions.clone();
        merged.resize_with(count, RestoredPartition::default);
        for (backup, partition) in self.partitions.iter_mut().zip(&mut merged) {
            match backup {
                PartitionBackup::Found {
                    manifest,
                    damaged,
                    missing_segments,
                    kept,
                    is_selected,
                } if !is_tiered || *is_selected || manifest.end > partition.end => {
                    // An idle partition confirms a round without writing a manifest.
                    let is_current = damaged.is_empty() && kept.is_empty() && !*is_selected;
                    let segments = manifest.tiered_segments().iter().chain(&manifest.objects);
                    let times = segments.map(|it| it.max_timestamp).filter(|it| *it >= 0);
                    *partition = RestoredPartition {
                        start: manifest.log_start(),
                        end: manifest.end,
                        newest_ms: times.clone().next_back(),
                        oldest_ms: times.clone().next(),
                        missing_segments: damaged.len() + *missing_segments,
                        backup_ms: self
                            .round_ms
                            .filter(|_| is_current)
                            .max(Some(manifest.time_ms)),
                        damage: damaged
                            .first()
                            .map(|it| format!("{} is missing or damaged", it.key)),
                        kept: kept.clone(),
                        selected: is_selected.then_some(manifest.number),
                    };
                }
                PartitionBackup::Lost(reason) if !is_tiered => {
                    *partition = RestoredPartition {
                        missing_segments: 1,
                        damage: Some(reason.clone()),
                        ..RestoredPartition::default()
                    };
                }
                _ => *backup = PartitionBackup::Unused,
            }
        }
        let is_used = self
            .partitions
            .iter()
            .any(|it| !matches!(it, PartitionBackup::Unused));
        if is_used {
            *partitions = merged;
        }
        is_used
    }

    /// The manifest from which each partition is loaded.
    pub(in crate::tiering) fn manifests(&self) -> impl Iterator<Item = Option<&BackupManifest>> {
        self.partitions.iter().map(|partition| match partition {
            PartitionBackup::Found { manifest, .. } => Some(manifest),
            PartitionBackup::Unused | PartitionBackup::Lost(_) => None,
        })
    }

    /// The topic whose directory has the objects. It is another one if the backup is itself the plan of a restore.
    pub(in crate::tiering) fn source(&self) -> TopicId {
        let objects = self.manifests().flatten().flat_map(|it| &it.objects);
        let mut topics = objects.map(|it| TopicId(it.object.topic_id));
        topics
            .find(|it| *it != self.topic_id)
            .unwrap_or(self.topic_id)
    }

    /// Writes the manifests from which the leaders of a topic that is about to be created load their partitions.
    pub(in crate::tiering) async fn write_plans(
        &self,
        store: &Store,
        target: TopicId,
    ) -> io::Result<()> {
        let writes = stream::iter(0..self.partitions.len()).map(|index| async move {
            let PartitionBackup::Found { manifest, .. } = &self.partitions[index] else {
                return Ok(());
            };
            let partition = i32::try_from(index).map_err(io::Error::other)?;
            let directory = |id: TopicId| BackupDirectory {
                topic_id: id.0,
                partition,
            };
            manifest
                .write_plan(store, directory(self.topic_id), directory(target))
                .await
        });
        writes.buffered(PARTITIONS_AT_ONCE).try_collect().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ends of the partitions, if the backup is used. An end of -1 stands for a lost manifest.
    fn ends(backups: &[i64], tiered: Option<&[i64]>) -> Option<Vec<i64>> {
        let backup = |end: &i64| match end {
            -1 => PartitionBackup::Lost("lost".to_owned()),
            _ => {
                let mut manifest = BackupManifest::default();
                manifest.end = Offset(*end);
                PartitionBackup::Found {
                    manifest,
                    damaged: Vec::new(),
                    missing_segments: 0,
                    kept: Vec::new(),
                    is_selected: false,
                }
            }
        };
        let mut topic = TopicBackup {
            topic_id: TopicId::ZERO,
            round_ms: None,
            partitions: backups.iter().map(backup).collect(),
        };
        let of_segments = |end: &i64| RestoredPartition {
            end: Offset(*end),
            ..RestoredPartition::default()
        };
        let mut partitions = Vec::from_iter(tiered.into_iter().flatten().map(of_segments));
        let is_used = topic.merge_into(&mut partitions, tiered.is_some());
        is_used.then(|| {
            partitions
                .iter()
                .map(|it| it.end.0 - it.missing_segments as i64)
                .collect()
        })
    }

    #[test]
    fn each_partition_takes_the_copy_that_reaches_further() {
        assert_eq!(ends(&[5, 0, -1], None), Some(vec![5, 0, -1]));
        assert_eq!(
            ends(&[5, 5, -1], Some(&[4, 6, 7, 8])),
            Some(vec![5, 6, 7, 8])
        );
        assert_eq!([ends(&[5], Some(&[5])), ends(&[], None)], [None, None]);
    }
}
