//! The tasks of the partitions that a broker leads. Each first loads its partition, if that is being restored, and then
//! keeps its backup up to date.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_replication::Partition;
use ottla_tiering::Copier;
use ottla_tiering::backup::{BackupLoader, BackupProgress, BackupRules};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::board::{Confirmation, RoundRequest};
use super::repartition::carry_out_deletions;
use crate::partitions::PartitionId;
use crate::tiering::LOGGER;
use crate::tiering::status::StoreWork;
use crate::tiering::task::StoreTasks;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_secs(2);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// The cleaner waits for a backup for at most so many intervals. This saves full copies; safety does not depend on it.
const INTERVALS_SPARED: u32 = 2;

/// What the metadata asks of a partition's leader.
#[derive(Clone, Copy)]
struct Duty {
    /// The topic is being restored, and the partition is complete at this offset.
    restored_end: Option<Offset>,
    is_backed_up: bool,
}

fn duty_of(tasks: &StoreTasks, (topic_id, number): PartitionId) -> Option<Duty> {
    let image = tasks.broker.metadata_cache.current();
    let topic = image.topic_by_id(topic_id)?;
    let duty = Duty {
        restored_end: topic.restored_end(number),
        is_backed_up: tasks
            .broker
            .dynamic_config
            .topic_defaults()
            .configs
            .is_backed_up(&image, topic),
    };
    (duty.is_backed_up || duty.restored_end.is_some()).then_some(duty)
}

/// Starts a task for each partition that needs one, and ends it when it is no longer needed.
pub(in crate::tiering) async fn lead_partitions(tasks: Arc<StoreTasks>, copier: Arc<Copier>) {
    let StoreTasks {
        broker, tiering, ..
    } = &*tasks;
    let mut changes = broker.metadata_cache.subscribe();
    while !broker.metadata_cache.current().has_used_backups() {
        if changes.changed().await.is_err() {
            return;
        }
    }
    let loader = Arc::new(BackupLoader::new(
        tiering.store.clone(),
        tiering.settings.fetch_bytes_per_second,
    ));
    let (mut running, mut handles) = (JoinSet::new(), BTreeMap::<PartitionId, AbortHandle>::new());
    let mut rounds = tiering.backups.round.subscribe();
    loop {
        while running.try_join_next().is_some() {}
        handles.retain(|_, handle| !handle.is_finished());
        // The task of a partition that is no longer needed could be in the middle of a long copy.
        handles
            .iter()
            .filter(|it| duty_of(&tasks, *it.0).is_none())
            .for_each(|it| it.1.abort());
        for (id, replica) in broker.partitions.open_replicas_by_id() {
            if replica.partition.is_leader()
                && !handles.contains_key(&id)
                && duty_of(&tasks, id).is_some()
            {
                let led = LedPartition {
                    tasks: Arc::clone(&tasks),
                    copier: Arc::clone(&copier),
                    id,
                    partition: replica.partition,
                };
                handles.insert(id, running.spawn(led.run(Arc::clone(&loader))));
            }
        }
        carry_out_deletions(broker, tiering).await;
        let _ = timeout(
            CHECK_INTERVAL.min(tiering.settings.backup_interval),
            rounds.changed(),
        )
        .await;
    }
}

struct LedPartition {
    tasks: Arc<StoreTasks>,
    copier: Arc<Copier>,
    id: PartitionId,
    partition: Partition,
}

impl Drop for LedPartition {
    fn drop(&mut self) {
        self.tasks.report(self.work(), Ok(()));
        let mut state = self.tasks.tiering.backups.state.lock();
        state.confirmed.remove(&self.id);
        state.restored.remove(&self.id);
        state.kept.remove(&self.id);
    }
}

impl LedPartition {
    fn name(&self) -> String {
        self.partition.log().name().into_owned()
    }

    fn work(&self) -> StoreWork {
        StoreWork::Backup(self.id, self.name())
    }

    fn retry_pause(&self) -> Duration {
        RETRY_PAUSE.min(self.tasks.tiering.settings.backup_interval)
    }

    /// Ends when this broker no longer leads the partition.
    async fn run(self, loader: Arc<BackupLoader>) {
        let Some(epoch) = self.partition.leading_epoch() else {
            return;
        };
        let working = async {
            if let Some(end) = duty_of(&self.tasks, self.id).and_then(|it| it.restored_end) {
                tokio::select! {
                    biased;
                    () = self.load(&loader, end) => {}
                    () = self.attend_restore(end) => {}
                }
            }
            // Otherwise the replica has heard of a recovery just before the metadata, and the next task loads it.
            if !self.partition.is_half_restored() {
                self.keep_backed_up().await;
            }
        };
        tokio::select! {
            biased;
            () = self.partition.wait_until_leadership_lost(epoch) => {}
            () = Box::pin(working) => {}
        }
    }

    async fn load(&self, loader: &BackupLoader, end: Offset) {
        let was_complete = !self.partition.is_half_restored();
        while let Err(error) = loader.load(&self.partition, end).await {
            if error.kind() != ErrorKind::Interrupted {
                self.tasks.report(self.work(), Err(error));
            }
            sleep(self.retry_pause()).await;
        }
        self.tasks.report(self.work(), Ok(()));
        if !was_complete {
            let end = self
                .partition
                .continuation()
                .map_or(end, |it| it.end_offset);
            tracing::info!(target: LOGGER, partition = self.name(), end = end.0, "Restored the partition from its backup");
        }
    }

    /// Logs the progress of a restore, and keeps it from delaying the rounds. It never returns.
    async fn attend_restore(&self, end: Offset) {
        let (mut rounds, mut logged_at) =
            (self.tasks.tiering.backups.round.subscribe(), Instant::now());
        loop {
            // Until the partition is complete it takes no writes, so its backup has everything.
            let round = *rounds.borrow_and_update();
            if let Some(round) = round
                && self.partition.confirm_leadership().await
                && self.partition.is_half_restored()
            {
                self.confirm(round.id, None);
                if PlantedBug::HalfRestoredBackedUp.is_active() {
                    self.visit(&mut BackupProgress::default(), false).await;
                }
            }
            if logged_at.elapsed() >= PROGRESS_INTERVAL {
                let (partition, offset) = (self.name(), self.partition.watermarks().high_watermark);
                tracing::info!(target: LOGGER, partition, offset = offset.0, end = end.0, "Restoring the partition from its backup");
                logged_at = Instant::now();
            }
            let _ = timeout(RETRY_PAUSE, rounds.changed()).await;
        }
    }

    fn confirm(&self, round: Uuid, manifest: Option<u64>) {
        self.tasks
            .tiering
            .backups
            .state
            .lock()
            .confirmed
            .insert(self.id, Confirmation { round, manifest });
    }

    /// Returns when the partition has no duty any more.
    async fn keep_backed_up(&self) {
        let (board, interval) = (
            &self.tasks.tiering.backups,
            self.tasks.tiering.settings.backup_interval,
        );
        let (mut rounds, mut progress) = (board.round.subscribe(), BackupProgress::default());
        let (mut due_at, mut backup_end, mut target) = (Instant::now(), None, None);
        while let Some(duty) = duty_of(&self.tasks, self.id) {
            let is_new = self.note_round(&mut rounds, &mut target).await;
            let is_reached = |end: Option<Offset>| target.is_none_or(|it| end >= Some(it.1));
            // An open transaction delays the confirmation, but not the upload of what is stable.
            let has_ended = !is_reached(backup_end) && is_reached(Some(self.stable_end()));
            let mut pause = self.retry_pause();
            if duty.is_backed_up && (is_new || has_ended || Instant::now() >= due_at) {
                let (began_at, checks_objects) = (
                    Instant::now(),
                    is_new && target.is_some_and(|it| it.0.checks_objects),
                );
                backup_end = self.visit(&mut progress, checks_objects).await;
                // The next round usually comes first. If it does not, the partition is still backed up.
                due_at = if backup_end.is_some() {
                    began_at + interval + interval / 10
                } else {
                    Instant::now()
                };
            }
            if let Some((round, _)) = target.filter(|_| is_reached(backup_end)) {
                self.confirm(round.id, progress.manifest_number());
            }
            if duty.restored_end.is_some() && (backup_end.is_some() || !duty.is_backed_up) {
                board.state.lock().restored.insert(self.id);
            } else if backup_end.is_some() && is_reached(backup_end) {
                board.state.lock().restored.remove(&self.id);
                pause = due_at.saturating_duration_since(Instant::now());
            } else if backup_end.is_some() {
                pause = pause.min(CHECK_INTERVAL);
            }
            let _ = timeout(pause, rounds.changed()).await;
        }
    }

    /// For a new round, notes the high watermark that the backup has to reach. Returns whether there is such a round.
    async fn note_round(
        &self,
        rounds: &mut watch::Receiver<Option<RoundRequest>>,
        target: &mut Option<(RoundRequest, Offset)>,
    ) -> bool {
        let round = *rounds.borrow_and_update();
        let Some(round) = round.filter(|it| target.is_none_or(|(known, _)| known != *it)) else {
            return false;
        };
        while !self.partition.confirm_leadership().await {
            sleep(self.retry_pause()).await;
        }
        *target = Some((round, self.partition.watermarks().high_watermark));
        true
    }

    fn stable_end(&self) -> Offset {
        let marks = self.partition.watermarks();
        self.partition
            .log()
            .last_stable_offset(marks.high_watermark)
            .max(marks.log_start_offset)
    }

    /// Returns the end of the backup, unless the visit has failed.
    async fn visit(&self, progress: &mut BackupProgress, checks_objects: bool) -> Option<Offset> {
        let StoreTasks {
            broker, tiering, ..
        } = &*self.tasks;
        let settings = broker
            .partitions
            .find_hosted(self.id.0, self.id.1)
            .ok()?
            .settings;
        let rules = BackupRules {
            compaction_lag_ms: settings.log_config().max_compaction_lag_ms,
            checks_objects,
        };
        let _writing = tiering.begin_write();
        let end = match self.copier.back_up(&self.partition, progress, rules).await {
            Ok(end) => end,
            Err(error) if error.kind() == ErrorKind::Interrupted => return None,
            Err(error) => {
                self.tasks.report(self.work(), Err(error));
                return None;
            }
        };
        let spared = tiering
            .settings
            .backup_interval
            .saturating_mul(INTERVALS_SPARED);
        self.partition
            .spare_from_compaction(end, Instant::now() + spared);
        self.tasks.report(
            self.work(),
            progress
                .sweep_error
                .clone()
                .map_or(Ok(()), |it| Err(io::Error::other(it))),
        );
        let (name, kept) = (self.name(), &mut tiering.backups.state.lock().kept);
        if progress.has_kept {
            kept.insert(self.id, name);
        } else {
            kept.remove(&self.id);
        }
        Some(end)
    }
}
