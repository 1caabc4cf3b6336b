//! The rounds of a broker with an object store. They run side by side, so that none waits for a slow call of another.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::TopicId;
use ottla_tiering::layout::topic_directory;
use ottla_tiering::{
    Copier, CopierSettings, LeaderProgress, StoreResult, TopicCatalog, TopicStatus, definitions,
    remove_empty_directories,
};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use uuid::Uuid;

use super::access::{self, AccessKeeper, StoreAccess};
use super::checkpoint::{save_offsets, write_metadata};
use super::service::TieredStorage;
use super::status::StoreWork;
use super::stored_topic::uses_store;
use super::topic_definition::DefinitionWriter;
use super::{LOGGER, backups, ownership, topics_in_store};
use crate::context::BrokerContext;
use crate::partitions::PartitionId;

/// The objects of deleted topics are listed only once in so many rounds, since they stay for the whole delay.
const ROUNDS_BETWEEN_SWEEPS: u32 = 10;
/// The longest pause of what does not need the store, and of waiting for it.
const SHORT_PAUSE: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(30);
/// A store that is down does not keep a broker from stopping.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct StoreTasks {
    pub(super) broker: Arc<BrokerContext>,
    pub(super) tiering: Arc<TieredStorage>,
    /// Held while the metadata is saved, so that an older image does not replace a newer one.
    metadata_turn: tokio::sync::Mutex<()>,
    definitions: tokio::sync::Mutex<DefinitionWriter>,
    warned_at: Mutex<Option<Instant>>,
}

/// The tasks end when this is dropped.
pub struct TieringTasks {
    broker: Arc<BrokerContext>,
    tasks: JoinSet<()>,
}

impl TieringTasks {
    /// Ends the tasks. The last broker of a cluster tells the store, so that the next start need not wait.
    pub async fn shutdown(&mut self) {
        self.tasks.shutdown().await;
        if let Some(tiering) = self.broker.storage.tiering.clone() {
            let (broker, mut leaving) = (Arc::clone(&self.broker), JoinSet::new());
            let runtime = tiering.runtime.handle();
            leaving.spawn_on(
                async move { access::leave(&broker, &tiering).await },
                &runtime,
            );
            // If this fails, the next start waits as it does after a crash.
            let _ = timeout(STOP_TIMEOUT, leaving.join_next()).await;
            leaving.shutdown().await;
        }
    }
}

pub fn start(broker: &Arc<BrokerContext>) -> TieringTasks {
    TieringTasks {
        broker: Arc::clone(broker),
        tasks: spawn_rounds(broker),
    }
}

fn spawn_rounds(broker: &Arc<BrokerContext>) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let Some(tiering) = broker.storage.tiering.clone() else {
        if let Some(topic) = broker
            .metadata_cache
            .current()
            .topics()
            .find(|it| it.is_tiered())
        {
            tracing::error!(
                target: LOGGER, topic = %topic.name,
                "Some topics use tiered storage, but ottla.remote.url is not set, so this broker cannot \
                 upload or read their remote segments"
            );
        }
        return tasks;
    };
    let runtime = tiering.runtime.handle();
    let rounds = Arc::new(StoreTasks {
        broker: Arc::clone(broker),
        tiering,
        metadata_turn: tokio::sync::Mutex::default(),
        definitions: tokio::sync::Mutex::default(),
        warned_at: Mutex::default(),
    });
    let settings = &rounds.tiering.settings;
    let settings = CopierSettings {
        partitions_at_once: settings.copies_at_once,
        bytes_per_second: settings.copy_bytes_per_second,
        lag_ms_max: settings.lag_ms_max,
        delete_delay_ms: settings.delete_delay_ms,
    };
    let copier = Arc::new(Copier::new(
        rounds.tiering.store.clone(),
        rounds.clone(),
        Arc::clone(&broker.clock),
        settings,
    ));
    tasks.spawn_on(Arc::clone(&rounds).check_ownership(), &runtime);
    tasks.spawn_on(
        Arc::clone(&rounds).visit_partitions(Arc::clone(&copier)),
        &runtime,
    );
    tasks.spawn_on(backups::run_rounds(Arc::clone(&rounds)), &runtime);
    tasks.spawn_on(
        backups::lead_partitions(Arc::clone(&rounds), Arc::clone(&copier)),
        &runtime,
    );
    tasks.spawn_on(Arc::clone(&rounds).write_checkpoints(copier), &runtime);
    tasks.spawn_on(Arc::clone(&rounds).write_definitions(), &runtime);
    tasks.spawn_on(rounds.free_space(), &runtime);
    tasks
}

impl TopicCatalog for StoreTasks {
    fn status(&self, topic_id: Uuid, partition: i32) -> StoreResult<'_, TopicStatus> {
        Box::pin(async move {
            let answer = ownership::object_use(&self.broker, TopicId(topic_id), partition).await?;
            Ok(TopicStatus {
                exists: answer.is_tiered.is_some(),
                is_tiered: answer.is_tiered == Some(true),
                shared_below: answer.shared_below,
            })
        })
    }

    fn is_restore_source(&self, topic_id: Uuid) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let image = ownership::latest_image(&self.broker).await?;
            Ok(image.loads_backup_of(TopicId(topic_id)))
        })
    }

    fn may_write(&self) -> bool {
        self.tiering.is_writable()
    }

    fn store_revision(&self) -> u64 {
        self.tiering.revision()
    }
}

impl StoreTasks {
    pub(super) fn report(&self, work: StoreWork, outcome: io::Result<()>) {
        let Err(error) = outcome else {
            self.tiering.problems.lock().errors.remove(&work);
            return;
        };
        self.tiering
            .problems
            .lock()
            .errors
            .insert(work.clone(), error.to_string());
        let (subject, mut warned_at) = (work.name(), self.warned_at.lock());
        if warned_at.is_none_or(|at| at.elapsed() > WARNING_INTERVAL) {
            *warned_at = Some(Instant::now());
            if matches!(work, StoreWork::Backup(..)) {
                return tracing::warn!(target: LOGGER, partition = subject, %error, "Could not write or restore the backup of a partition; retrying");
            }
            tracing::warn!(
                target: LOGGER, subject, %error,
                "Could not update the object store; segments stay on the local disk until they can be \
                 uploaded"
            );
        }
    }

    async fn pause(&self, is_short: bool) {
        let interval = self.tiering.settings.interval;
        sleep(if is_short {
            interval.min(SHORT_PAUSE)
        } else {
            interval
        })
        .await;
    }

    async fn until_writable(&self) {
        while !self.may_write() {
            self.pause(true).await;
        }
    }

    async fn check_ownership(self: Arc<Self>) {
        let mut keeper = AccessKeeper::new(&self.broker, &self.tiering);
        loop {
            let seen = access::triggers(&self.broker);
            let round = keeper.round().await;
            self.tiering.problems.lock().access = round.access.as_ref().ok().cloned();
            let checked = round.access.and_then(|access| match access {
                StoreAccess::Denied(reason) => Err(io::Error::other(reason)),
                StoreAccess::Writable | StoreAccess::Waiting | StoreAccess::Paused => Ok(()),
            });
            self.report(StoreWork::Ownership, checked);
            self.report(StoreWork::Checkpoint("owner"), round.renewal);
            let due = Instant::now() + self.tiering.settings.interval;
            loop {
                sleep_until(due.min(Instant::now() + SHORT_PAUSE)).await;
                if Instant::now() >= due
                    || !self.may_write()
                    || access::triggers(&self.broker) != seen
                {
                    break;
                }
            }
        }
    }

    async fn visit_partitions(self: Arc<Self>, copier: Arc<Copier>) {
        // `None` during a visit
        let mut known: BTreeMap<PartitionId, Option<LeaderProgress>> = BTreeMap::new();
        let mut visits = JoinSet::new();
        loop {
            self.until_writable().await;
            while let Some(Ok((id, progress))) = visits.try_join_next() {
                let during_visit = known.insert(id, Some(progress));
                assert!(
                    matches!(during_visit, Some(None)),
                    "a partition has one visit at a time"
                );
            }
            for (id, replica) in self.broker.partitions.open_replicas_by_id() {
                let (partition, rounds, copier) =
                    (replica.partition, Arc::clone(&self), Arc::clone(&copier));
                let is_due = partition.is_leader()
                    && !partition.is_half_restored()
                    && (partition.log().tiering().is_some()
                        || partition.log().remote_list().version > 0);
                if is_due
                    && let Some(mut progress) = known
                        .insert(id, None)
                        .unwrap_or(Some(LeaderProgress::default()))
                {
                    visits.spawn(async move {
                        let _writing = rounds.tiering.begin_write();
                        let visited = copier.visit(&partition, &mut progress).await;
                        rounds.report(
                            StoreWork::Partition(id, partition.log().name().to_string()),
                            visited,
                        );
                        let unexplained =
                            &mut rounds.tiering.problems.lock().unexplained_partitions;
                        if progress.has_unexplained_objects {
                            unexplained.insert(id);
                        } else {
                            unexplained.remove(&id);
                        }
                        (id, progress)
                    });
                }
            }
            known.retain(|_, progress| progress.is_none());
            self.tiering
                .problems
                .lock()
                .count_round(known.keys().copied());
            self.pause(false).await;
        }
    }

    async fn write_checkpoints(self: Arc<Self>, copier: Arc<Copier>) {
        const METADATA: StoreWork = StoreWork::Checkpoint("metadata");
        const DELETED_TOPICS: StoreWork = StoreWork::Checkpoint("deleted topics");
        let mut sweeping = JoinSet::new();
        loop {
            self.until_writable().await;
            let writing = self.tiering.begin_write();
            if !self.may_write() {
                continue;
            }
            if self.broker.metadata.is_controller() {
                let written = self.save_metadata().await;
                sweeping.try_join_next();
                // Only what a restore would not bring back.
                if let Some(image) = written
                    .as_ref()
                    .ok()
                    .filter(|_| sweeping.is_empty())
                    .cloned()
                {
                    let (rounds, copier) = (Arc::clone(&self), Arc::clone(&copier));
                    sweeping.spawn(async move {
                        rounds.report(DELETED_TOPICS, rounds.sweep_topics(&copier, &image).await);
                        sleep(
                            rounds
                                .tiering
                                .settings
                                .interval
                                .saturating_mul(ROUNDS_BETWEEN_SWEEPS - 1),
                        )
                        .await;
                    });
                }
                self.report(METADATA, written.map(drop));
            } else {
                self.report(METADATA, Ok(()));
                self.report(DELETED_TOPICS, Ok(()));
                let mut problems = self.tiering.problems.lock();
                problems.unknown_topics.clear();
                problems.unknown_backups.clear();
            }
            self.report(
                StoreWork::Checkpoint("committed offsets"),
                save_offsets(&self.broker, &self.tiering).await,
            );
            drop(writing);
            self.pause(false).await;
        }
    }

    /// Returns the image that it has saved.
    pub(super) async fn save_metadata(&self) -> io::Result<Arc<MetadataImage>> {
        let (_turn, _writing) = (self.metadata_turn.lock().await, self.tiering.begin_write());
        if !self.may_write() {
            return Err(io::Error::other(
                "the broker has stopped writing to the object store",
            ));
        }
        let (image, defaults) = (
            self.broker.metadata_cache.current(),
            self.broker.dynamic_config.topic_defaults(),
        );
        write_metadata(&self.tiering.store, &image, &defaults.configs).await?;
        Ok(image)
    }

    pub(super) async fn save_definitions(&self) -> io::Result<()> {
        let mut writer = self.definitions.lock().await;
        writer.write_changed(&self.broker, &self.tiering).await
    }

    async fn write_definitions(self: Arc<Self>) {
        loop {
            self.until_writable().await;
            let mut written = Ok(());
            if self.broker.metadata.is_controller() {
                written = self.save_definitions().await;
            } else {
                *self.definitions.lock().await = DefinitionWriter::default();
            }
            self.report(StoreWork::Checkpoint("topic definitions"), written);
            self.pause(false).await;
        }
    }

    /// Sweeps the topics whose deletion is in the saved metadata, and notes those that the cluster does not know.
    async fn sweep_topics(&self, copier: &Copier, saved: &MetadataImage) -> io::Result<()> {
        let _writing = self.tiering.begin_write();
        let mut stored = topics_in_store(&self.tiering.store).await?;
        let mut definitions = definitions::list(&self.tiering.store).await?;
        let current = self.broker.metadata_cache.current();
        let is_unknown = |id: &TopicId| {
            current.topic_by_id(*id).is_none() && !current.has_recorded_deletion(*id)
        };
        // After a takeover, the store can have a topic that became tiered only in the lost state of the cluster.
        let is_untiered = |id: &TopicId| {
            let mut origins = current.topics().filter_map(|topic| topic.origin.as_ref());
            current
                .topic_by_id(*id)
                .is_some_and(|topic| !uses_store(topic))
                && !origins.any(|origin| origin.sources.contains(id))
        };
        let unexplained = stored.iter().filter(|id| is_unknown(id) || is_untiered(id));
        self.tiering.problems.lock().unknown_topics = unexplained.copied().collect();
        let with_directory = stored.clone();
        stored.extend(definitions.keys().copied().map(TopicId));
        let of_backups = backups::sweep_backups(self, copier, saved).await;
        let mut outcome =
            of_backups.map(|unknown| self.tiering.problems.lock().unknown_backups = unknown);
        for id in stored {
            if saved.has_recorded_deletion(id)
                || PlantedBug::SweepUnknownTopics.is_active() && is_unknown(&id)
            {
                let definition = definitions.remove(&id.0).unwrap_or_default();
                let swept = copier.sweep_deleted_topic(id.0, &definition).await;
                outcome = outcome.and(swept);
                if with_directory.contains(&id) && self.may_write() {
                    let directory = topic_directory(id.0);
                    outcome = outcome
                        .and(remove_empty_directories(&self.tiering.store, &directory).await);
                }
            }
        }
        outcome
    }

    async fn free_space(self: Arc<Self>) {
        loop {
            self.pause(true).await;
            self.tiering.reader.expire();
            for replica in self.broker.partitions.open_replicas() {
                if replica.partition.log().has_remote_work() {
                    // The retention check tries as well, and reports what fails.
                    let _ = timeout(SHORT_PAUSE, replica.partition.purge()).await;
                }
            }
        }
    }
}
