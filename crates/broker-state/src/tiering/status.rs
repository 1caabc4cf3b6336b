//! The state of the object store, for the metrics and for `ottla cluster health`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_metadata::image::TopicImage;
use ottla_network::metrics::MetricsPage;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_report::{
    BackupReport, REPORTED_NAMES_MAX, RestoreProgress, StoreReport,
};
use ottla_tiering::StoreStats;
use ottla_tiering::layout::{backup_topic_directory, partition_directory, topic_directory};

use super::access::StoreAccess;
use super::backups::UNKNOWN_END;
use super::dependents::DependentGroups;
use crate::context::BrokerContext;
use crate::partitions::PartitionId;

/// After its segment is due to be closed, a record has this many rounds to reach the store.
const ROUNDS_TO_COPY: u32 = 10;

/// What a broker keeps up to date in the store.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StoreWork {
    Ownership,
    Checkpoint(&'static str),
    /// With its name.
    Partition(PartitionId, String),
    /// The backup of a partition, or its restore from one.
    Backup(PartitionId, String),
}

impl StoreWork {
    pub(super) fn name(&self) -> &str {
        match self {
            StoreWork::Ownership => "owner",
            StoreWork::Checkpoint(name) => name,
            StoreWork::Partition(_, name) | StoreWork::Backup(_, name) => name,
        }
    }
}

/// The results of the latest rounds. Only partitions that this broker leads have entries.
#[derive(Debug, Default)]
pub(super) struct StoreProblems {
    pub(super) errors: BTreeMap<StoreWork, String>,
    /// The result of the last check of the ownership; `None` if the check has failed.
    pub(super) access: Option<StoreAccess>,
    pub(super) unexplained_partitions: BTreeSet<PartitionId>,
    /// Only the controller looks for them.
    pub(super) unknown_topics: Vec<TopicId>,
    pub(super) unknown_backups: Vec<TopicId>,
    pub(super) dependent_groups: DependentGroups,
    /// For how many rounds this broker has led each tiered partition.
    rounds_led: BTreeMap<PartitionId, u32>,
}

impl StoreProblems {
    /// Counts a round for the partitions that this broker leads, and forgets the others.
    pub(super) fn count_round(&mut self, led: impl Iterator<Item = PartitionId>) {
        let counted = led.map(|id| {
            (
                id,
                self.rounds_led
                    .get(&id)
                    .map_or(0, |rounds| rounds.saturating_add(1)),
            )
        });
        self.rounds_led = counted.collect();
        let is_led = |id: &PartitionId| self.rounds_led.contains_key(id);
        self.unexplained_partitions.retain(is_led);
        self.errors.retain(|work, _| match work {
            StoreWork::Partition(id, _) => is_led(id),
            StoreWork::Ownership | StoreWork::Checkpoint(_) | StoreWork::Backup(..) => true,
        });
    }

    fn unexplained(&self) -> impl Iterator<Item = String> {
        let topics = self.unknown_topics.iter().map(|id| topic_directory(id.0));
        let topics = topics.chain(
            self.unknown_backups
                .iter()
                .map(|id| backup_topic_directory(id.0)),
        );
        let partitions = self.unexplained_partitions.iter();
        topics.chain(partitions.map(|(id, number)| partition_directory(id.0, *number)))
    }
}

/// The oldest record of a partition that is not in the store.
struct CopyLag {
    partition: String,
    age_ms: u64,
    is_overdue: bool,
}

impl BrokerContext {
    /// `None` if the broker has no object store.
    pub fn store_report(&self) -> Option<StoreReport> {
        let overdue = self.copy_lags().into_iter().filter(|lag| lag.is_overdue);
        let tiering = self.storage.tiering.as_ref()?;
        let is_paused = self.metadata_cache.current().store_ownership().is_paused;
        let (backup, kept) = (self.backup_report(), tiering.backups.kept_backups());
        let restores = self.unfinished_restores();
        let problems = tiering.problems.lock();
        let errors = problems
            .errors
            .iter()
            .filter(|(work, _)| !restores.contains_key(work.name()))
            .map(|(work, error)| (work.name().to_owned(), error.clone()));
        Some(StoreReport {
            unusable: problems.errors.get(&StoreWork::Ownership).cloned(),
            is_not_owner: matches!(problems.access, Some(StoreAccess::Denied(_))),
            is_waiting: problems.access == Some(StoreAccess::Waiting),
            is_paused,
            is_writing: tiering.is_writing(),
            errors: errors.take(REPORTED_NAMES_MAX).collect(),
            overdue: overdue
                .take(REPORTED_NAMES_MAX)
                .map(|lag| (lag.partition, lag.age_ms))
                .collect(),
            unexplained: problems.unexplained().take(REPORTED_NAMES_MAX).collect(),
            backup,
            kept_backups: kept.into_iter().take(REPORTED_NAMES_MAX).collect(),
            restores: restores
                .clone()
                .into_iter()
                .take(REPORTED_NAMES_MAX)
                .collect(),
            dependent_groups: problems.dependent_groups.clone(),
        })
    }

    fn backup_report(&self) -> Option<BackupReport> {
        let tiering = self.storage.tiering.as_ref()?;
        tiering
            .backups
            .report(self.clock.now_ms(), tiering.settings.backup_interval)
    }

    /// By name, the partitions that this broker leads and that are still being restored from a backup.
    fn unfinished_restores(&self) -> BTreeMap<String, RestoreProgress> {
        let image = self.metadata_cache.current();
        let restored = image.backup_restores().map(|(topic, _)| topic);
        let topics = restored.chain(image.continuing().map(|(topic, ..)| topic));
        let topics = BTreeMap::from_iter(topics.map(|it| (it.id, it)));
        let all = topics.into_values().flat_map(|topic| {
            let partitions = self.restore_progress(topic).into_iter();
            partitions.map(|(number, progress)| (format!("{}-{number}", topic.name), progress))
        });
        all.filter(|(_, progress)| progress.percent < 100).collect()
    }

    /// The partitions of a restored topic that this broker leads.
    pub(super) fn restore_progress(&self, topic: &TopicImage) -> Vec<(i32, RestoreProgress)> {
        let led = (0..).take(topic.partitions.len()).filter_map(|number| {
            let end = topic.restored_end(number).unwrap_or_default();
            let partition = self
                .partitions
                .find_hosted(topic.id, number)
                .ok()?
                .partition;
            let (marks, is_half) = (partition.watermarks(), partition.is_half_restored());
            let (done, all) = (
                marks.high_watermark - marks.log_start_offset,
                end - marks.log_start_offset,
            );
            let share = if end == UNKNOWN_END {
                0
            } else {
                i128::from(done) * 100 / i128::from(all.max(1))
            };
            let work = StoreWork::Backup((topic.id, number), partition.log().name().into_owned());
            let progress = RestoreProgress {
                percent: if is_half {
                    share.clamp(0, 99) as u8
                } else {
                    100
                },
                error: self
                    .storage
                    .tiering
                    .as_ref()?
                    .problems
                    .lock()
                    .errors
                    .get(&work)
                    .cloned()
                    .filter(|_| is_half),
            };
            partition.is_leader().then_some((number, progress))
        });
        led.collect()
    }

    fn write_backup_metrics(&self, page: &mut MetricsPage) {
        let (backup, board) = (
            self.backup_report().unwrap_or_default(),
            self.storage.tiering.as_ref().map(|it| &it.backups),
        );
        page.sample(
            "ottla_remote_backup_age_seconds",
            backup.age_ms.unwrap_or(0) as f64 / 1000.0,
        );
        page.sample("ottla_remote_backup_overdue", u8::from(backup.is_overdue));
        page.sample(
            "ottla_remote_backup_kept_partitions",
            board.map_or(0, |it| it.kept_backups().len()),
        );
        page.sample(
            "ottla_remote_backup_deferred_deletions",
            board.map_or(0, |it| it.deferred_deletions()),
        );
        page.sample(
            "ottla_remote_restoring_partitions",
            self.unfinished_restores().len(),
        );
    }

    fn copy_lags(&self) -> Vec<CopyLag> {
        let Some(tiering) = &self.storage.tiering else {
            return Vec::new();
        };
        let settings = &tiering.settings;
        let allowed_ms = u128::from(settings.lag_ms_max.unsigned_abs())
            + settings.interval.saturating_mul(ROUNDS_TO_COPY).as_millis();
        let is_paused = self.metadata_cache.current().store_ownership().is_paused;
        let led = self
            .partitions
            .open_replicas_by_id()
            .into_iter()
            .filter(|(_, replica)| replica.partition.is_leader());
        let lags = led.filter_map(|(id, replica)| {
            let log = replica.partition.log();
            let config = log.tiering().filter(|config| !config.is_copy_disabled)?;
            let age_ms = self
                .clock
                .now_ms()
                .saturating_sub(log.uncopied_since_ms()?)
                .try_into()
                .unwrap_or(0);
            // A new leader's active segment can be old although nearly all of its records are copied.
            let has_had_time =
                is_paused || tiering.problems.lock().rounds_led.get(&id) >= Some(&ROUNDS_TO_COPY);
            Some(CopyLag {
                partition: log.name().to_string(),
                age_ms,
                is_overdue: has_had_time
                    && config.copy_lag.is_none()
                    && u128::from(age_ms) > allowed_ms,
            })
        });
        lags.collect()
    }

    pub fn write_tiering_metrics(&self, page: &mut MetricsPage) {
        let (tiering, none) = (self.storage.tiering.as_ref(), StoreStats::default());
        let stats = tiering.map_or(&none, |it| it.store.stats());
        let (mut segments, mut bytes, mut lag) = (0, 0, 0);
        for replica in tiering
            .iter()
            .flat_map(|_| self.partitions.open_replicas())
            .filter(|it| it.partition.is_leader())
        {
            let log = replica.partition.log();
            let list = log.remote_list();
            segments += list.segments.len();
            bytes += list.size_bytes();
            if log.tiering().is_some_and(|it| !it.is_copy_disabled) {
                lag += log.uncopied_bytes();
            }
        }
        page.sample("ottla_remote_segments", segments);
        page.sample("ottla_remote_size_bytes", bytes);
        page.sample("ottla_remote_copy_lag_bytes", lag);
        let lags = self.copy_lags();
        let oldest_ms = lags.iter().map(|lag| lag.age_ms).max().unwrap_or(0);
        page.sample("ottla_remote_copy_lag_seconds", oldest_ms as f64 / 1000.0);
        page.sample(
            "ottla_remote_overdue_partitions",
            lags.iter().filter(|lag| lag.is_overdue).count(),
        );
        page.sample(
            "ottla_remote_unexplained_directories",
            tiering.map_or(0, |tiering| tiering.problems.lock().unexplained().count()),
        );
        page.sample(
            "ottla_remote_cache_bytes",
            tiering.map_or(0, |it| it.reader.cached_bytes()),
        );
        self.write_backup_metrics(page);
        let is_blocked = tiering.is_some_and(|it| !it.is_writable());
        page.sample("ottla_remote_store_unusable", u8::from(is_blocked));
        let mut counter =
            |name, value: &AtomicU64| page.sample(name, value.load(Ordering::Relaxed));
        counter("ottla_remote_requests_total", &stats.requests);
        counter("ottla_remote_errors_total", &stats.errors);
        counter("ottla_remote_copied_bytes_total", &stats.copied_bytes);
        counter("ottla_remote_fetched_bytes_total", &stats.fetched_bytes);
        counter("ottla_remote_backup_full_copies_total", &stats.full_copies);
        counter("ottla_remote_deleted_objects_total", &stats.deleted_objects);
    }
}
