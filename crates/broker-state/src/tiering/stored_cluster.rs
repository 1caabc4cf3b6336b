//! A cluster as its store describes it at one moment, for `ottla restore URL`. Nothing here writes to the store, so the
//! cluster may be running.
//!
//! The moment is a complete round of backups. Users, ACLs, schemas and the definitions of jobs are as they were last saved.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::{Configs, MetadataImage, TopicImage};
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::{RestoredPartition, RestoredPosition};
use ottla_tiering::Store;
use ottla_tiering::backup::BackupManifest;

use super::backups::{BackupSelection, GroupOffsets, PastRound, SavedRound, StoredBackups};
use super::checkpoint::read_metadata;
use super::restored_configs::RestoreDefaults;
use super::restored_round::{find_round, manifests_of, positions, time};
use super::stored_topic::StoredTopic;
use super::topic_definition::TopicDefinition;

const TOPICS_AT_ONCE: usize = 16;

pub struct StoredCluster {
    pub image: MetadataImage,
    /// `None` if the store keeps no rounds. The topics then have their newest records.
    pub round: Option<PastRound>,
    /// Sorted by name.
    pub topics: Vec<ReadableTopic>,
}

pub struct ReadableTopic {
    pub name: String,
    /// `None` if it is not known.
    pub replication_factor: Option<usize>,
    pub configs: Configs,
    /// The cluster's defaults for retention.
    pub defaults: Configs,
    pub partitions: Vec<BackupManifest>,
    /// Otherwise the store has no copy of its records at that moment, and its partitions are empty.
    pub has_copy: bool,
    pub positions: Vec<RestoredPosition>,
}

impl StoredCluster {
    /// Reads the `wanted` topics, or all, as of the last round that was complete at a time. Without a time, it is the last round.
    /// With `adds_newest`, a topic that is not in the round has its newest records, and otherwise none.
    ///
    /// # Errors
    /// The store has no such round or topic, lacks an object, or cannot be read.
    pub async fn read(
        store: &Store,
        wanted: &[String],
        time_ms: Option<i64>,
        adds_newest: bool,
        now_ms: i64,
    ) -> io::Result<StoredCluster> {
        let (image, rounds) = (read_metadata(store).await?, PastRound::list(store).await?);
        let round = choose_round(&rounds, time_ms)?;
        let (saved, mut of_round) = match round {
            Some(round) => (
                Some(round.read_offsets(store).await?),
                round.read_topics(store).await?,
            ),
            None => (SavedRound::read(store).await?, BTreeMap::new()),
        };
        if round.is_some()
            && saved
                .as_ref()
                .is_some_and(|it| it.partitions.len() != of_round.len())
        {
            return Err(io::Error::other(
                "the list of the round's topics is missing or damaged: choose another time",
            ));
        }
        let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|it| it == name);
        of_round.retain(|_, it| is_wanted(&it.name));
        let mut names = BTreeSet::from_iter(of_round.values().map(|it| it.name.clone()));
        // A topic that is named with a time must have its records of that time.
        let others = image.topics().filter(|it| {
            !is_internal(&it.name)
                && is_wanted(&it.name)
                && !names.contains(&*it.name)
                && (adds_newest || wanted.is_empty())
        });
        let others = Vec::from_iter(others);
        names.extend(others.iter().map(|it| it.name.to_string()));
        if let Some(missing) = wanted.iter().find(|it| !names.contains(*it)) {
            // It fails with the times at which the store has the topic.
            find_round(store, &rounds, missing, None, time_ms.unwrap_or(now_ms)).await?;
        }
        let reader = TopicReader {
            store,
            image: &image,
            offsets: match &saved {
                Some(saved) => saved.offsets.clone(),
                None => GroupOffsets::read(store, &image).await?,
            },
            backups: StoredBackups::list(store, saved).await?,
            defaults: RestoreDefaults::new(&image, &TopicConfigDefaults::default()),
            now_ms,
        };
        let reads = Vec::from_iter(
            of_round
                .into_iter()
                .map(|(id, definition)| reader.of_round(id, definition)),
        );
        let mut topics: Vec<_> = stream::iter(reads)
            .buffered(TOPICS_AT_ONCE)
            .try_collect()
            .await?;
        let reads = Vec::from_iter(others.into_iter().map(|it| reader.newest(it, adds_newest)));
        topics.extend(
            stream::iter(reads)
                .buffered(TOPICS_AT_ONCE)
                .try_collect::<Vec<_>>()
                .await?,
        );
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(StoredCluster {
            image,
            round,
            topics,
        })
    }
}

fn choose_round(rounds: &[PastRound], time_ms: Option<i64>) -> io::Result<Option<PastRound>> {
    let Some(time_ms) = time_ms else {
        return Ok(rounds.last().copied());
    };
    if let Some(round) = rounds.iter().rfind(|it| it.completed_ms <= time_ms) {
        return Ok(Some(*round));
    }
    let others = rounds.first().zip(rounds.last()).map_or(
        "It keeps no rounds".to_owned(),
        |(first, last)| {
            format!(
                "Its rounds were complete between {} and {}",
                time(first.completed_ms),
                time(last.completed_ms)
            )
        },
    );
    Err(io::Error::other(format!(
        "the object store has no round of backups that was complete at {}. {others}",
        time(time_ms)
    )))
}

struct TopicReader<'a> {
    store: &'a Store,
    image: &'a MetadataImage,
    offsets: GroupOffsets,
    backups: StoredBackups,
    defaults: RestoreDefaults,
    now_ms: i64,
}

impl TopicReader<'_> {
    async fn of_round(
        &self,
        id: TopicId,
        definition: TopicDefinition,
    ) -> io::Result<ReadableTopic> {
        let round = self
            .backups
            .round
            .as_ref()
            .expect("the topic is from a round");
        let selection = BackupSelection {
            numbers: manifests_of(round, id).map_err(|error| of_topic(&definition.name, &error))?,
            is_round: true,
            ..BackupSelection::default()
        };
        let mut backup =
            Box::pin(
                self.backups
                    .read(self.store, id, definition.partitions, &selection),
            )
            .await?;
        let mut partitions = Vec::new();
        backup.merge_into(&mut partitions, false);
        check_complete(&definition.name, &partitions)?;
        let manifests = backup.manifests().map(|it| it.cloned().unwrap_or_default());
        Ok(self.topic(id, definition, Some(manifests.collect())))
    }

    /// A topic that is not in the round.
    async fn newest(&self, saved: &TopicImage, has_records: bool) -> io::Result<ReadableTopic> {
        let definition = TopicDefinition::with_defaults(saved, self.defaults.of_lost_cluster());
        if !has_records {
            return Ok(self.topic(saved.id, definition, None));
        }
        let stored = StoredTopic::read(
            self.store,
            self.image,
            saved,
            &self.defaults,
            &self.backups,
            self.now_ms,
        );
        let stored = Box::pin(stored)
            .await
            .map_err(|error| of_topic(&saved.name, &error))?;
        check_complete(&saved.name, &stored.partitions)?;
        let mut manifests = Vec::from_iter(
            stored
                .logs
                .iter()
                .map(|it| BackupManifest::of_segments(it.manifest.clone())),
        );
        manifests.resize_with(stored.partitions.len(), BackupManifest::default);
        for (manifest, backup) in manifests
            .iter_mut()
            .zip(stored.backup.iter().flat_map(|it| it.manifests()))
        {
            if let Some(backup) = backup {
                manifest.clone_from(backup);
            }
        }
        Ok(self.topic(
            saved.id,
            definition,
            (!stored.is_left_empty()).then_some(manifests),
        ))
    }

    fn topic(
        &self,
        id: TopicId,
        definition: TopicDefinition,
        manifests: Option<Vec<BackupManifest>>,
    ) -> ReadableTopic {
        let has_copy = manifests.is_some();
        let mut partitions = manifests.unwrap_or_default();
        partitions.resize_with(
            partitions.len().max(definition.partitions),
            BackupManifest::default,
        );
        let offsets = Vec::from_iter(partitions.iter().map(|it| it.log_start()..it.end));
        let saved_factor = self.image.topic_by_id(id).map(|it| it.replication_factor());
        ReadableTopic {
            positions: positions(&self.offsets, id, &definition.name, &offsets),
            name: definition.name,
            replication_factor: definition.replication_factor.or(saved_factor),
            configs: definition.configs,
            defaults: definition.defaults.unwrap_or_default(),
            partitions,
            has_copy,
        }
    }
}

fn of_topic(name: &str, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("topic {name}: {error}"))
}

fn check_complete(name: &str, partitions: &[RestoredPartition]) -> io::Result<()> {
    let Some((number, partition)) = partitions
        .iter()
        .enumerate()
        .find(|it| it.1.missing_segments > 0)
    else {
        return Ok(());
    };
    let damage = partition
        .damage
        .as_deref()
        .unwrap_or("tiered segments are missing from the object store");
    Err(io::Error::other(format!(
        "{name}-{number} cannot be restored, because {damage}: choose another time, or other topics"
    )))
}
