//! The loop of one writer. Writer N runs on the leader of partition N, and holds no records between two commits.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::Configs;
use ottla_protocol::extensions::job_definition::{
    CAPTURE_TOPIC, FLUSH, JobDefinition, capture_writers,
};
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobStatus};
use tokio::time::{Instant, sleep};

use super::error::CaptureError;
use super::folder::TableFolder;
use super::maintenance::Maintenance;
use super::round::{SeenTable, Writer};
use super::shared::folder_at;
use super::table::Table;
use crate::defined::DefinedSettings;
use crate::instance::Instance;
use crate::service::POLL_INTERVAL;
use crate::status::Failing;

/// How often the number of pending records is updated.
const LAG_INTERVAL: Duration = Duration::from_secs(2);
/// A store or a catalog is asked again less often than a broker would be.
const BACKOFF_FACTOR: u32 = 8;

#[derive(Default)]
struct Progress {
    /// Any change of them makes a commit due.
    configs: Arc<Configs>,
    seen: Option<SeenTable>,
    /// It is set if the catalog has chosen the location.
    folder: Option<TableFolder>,
    /// Otherwise, the table has to be loaded even if no record is pending.
    is_current: bool,
    maintenance: Maintenance,
    status: JobStatus,
    due_at: Option<Instant>,
    measured_at: Option<Instant>,
    failing: Failing,
}

pub(crate) async fn run(job: Instance) {
    let mut progress = Progress::default();
    while let Some(settings) = settings_of(&job) {
        if !Arc::ptr_eq(&progress.configs, &settings.configs) {
            progress = Progress {
                configs: Arc::clone(&settings.configs),
                status: JobStatus {
                    reason: None,
                    ..progress.status
                },
                seen: progress.seen,
                folder: progress.folder,
                maintenance: progress.maintenance,
                ..Progress::default()
            };
        }
        let advanced = match Box::pin(advance(&job, &settings, &mut progress)).await {
            Err(CaptureError::Elsewhere(at)) => folder_at(
                &job.runner,
                job.group.strip_prefix(ID_PREFIX).unwrap_or_default(),
                &at,
            )
            .map(|it| progress.folder = Some(it)),
            advanced => advanced,
        };
        if let Err(error) = advanced {
            tracing::debug!(partition = %job.name, group = job.group, %error, "A capture has failed, and starts again");
            (progress.is_current, progress.due_at) = (
                false,
                Some(Instant::now() + progress.failing.note() * BACKOFF_FACTOR),
            );
            if progress.failing.is_lasting() || settings.work.is_err() {
                progress.status.reason = Some(error.to_string());
            }
        }
        // It is shown as starting until it has seen its table.
        if settings.is_paused || progress.status.table.is_some() || progress.status.reason.is_some()
        {
            job.status.publish(
                settings.is_paused,
                JobStatus {
                    principal: settings.principal,
                    ..progress.status.clone()
                },
            );
        }
        let until_due = progress
            .due_at
            .filter(|_| !settings.is_paused)
            .map(|it| it.saturating_duration_since(Instant::now()));
        sleep(until_due.map_or(POLL_INTERVAL, |it| it.min(POLL_INTERVAL))).await;
    }
    job.count_lost_with_topic(&job.runner.captures.missed_offsets);
}

/// Returns `None` if the writer must stop here.
fn settings_of(job: &Instance) -> Option<DefinedSettings> {
    let settings = job
        .replica()
        .and_then(|_| DefinedSettings::read(&job.runner.broker, &job.group))?;
    let is_same_job = settings
        .configs
        .get(CAPTURE_TOPIC)
        .is_some_and(|it| it.trim() == &*job.name.topic);
    (is_same_job && (job.name.partition as usize) < capture_writers(&settings.configs))
        .then_some(settings)
}

async fn advance(
    job: &Instance,
    settings: &DefinedSettings,
    progress: &mut Progress,
) -> Result<(), CaptureError> {
    let (now, broker) = (Instant::now(), &job.runner.broker);
    let is_due = progress.due_at.is_none_or(|it| it <= now);
    let is_measured = progress
        .measured_at
        .is_some_and(|it| now - it < LAG_INTERVAL);
    let is_idle = if settings.is_paused {
        is_measured || progress.seen.is_none()
    } else {
        !is_due && (!progress.is_current || is_measured)
    };
    if is_idle {
        return Ok(());
    } else if settings.is_paused {
        progress.measured_at = Some(now);
    }
    let work = settings
        .work
        .as_ref()
        .map_err(|it| CaptureError::Definition(it.clone()));
    let (principal, JobDefinition::Capture(definition)) = work? else {
        unreachable!("the configs are those of a capture")
    };
    let image = broker.metadata_cache.current();
    let Some(partitions) = image
        .topic_by_id(job.topic_id)
        .map(|it| it.partitions.len())
    else {
        return Ok(());
    };
    drop(image);
    let mut writer = Writer {
        job,
        principal,
        definition,
        configs: &settings.configs,
        partitions,
        table: Table::new(
            &job.runner,
            job.group.strip_prefix(ID_PREFIX).unwrap_or_default(),
            definition,
        )?,
    };
    if let Some(folder) = &progress.folder {
        writer.table.folder = folder.clone();
    }
    let mut pending = pending_records(&writer, progress.seen.as_ref()).await?;
    if settings.is_paused {
        progress.status.pending_records = pending;
        return Ok(());
    } else if is_due {
        // It counts even if the round fails.
        progress.status.pending_records = pending;
        let mut is_behind = false;
        // Writer 0 has to notice the files that the others add.
        let watches_others = job.name.partition == 0 && definition.writers > 1;
        if pending != Some(0) || !progress.is_current || watches_others {
            let seen = progress.seen.insert(Box::pin(writer.round()).await?);
            (is_behind, progress.is_current) = (seen.is_behind, true);
            pending = pending_records(&writer, Some(seen)).await?;
        } else if job.name.partition == 0 {
            // A former writer's hint may have arrived late.
            writer.table.update_hint().await?;
        }
        progress.due_at =
            Some(now + Duration::from_millis(if is_behind { 0 } else { definition.interval_ms }));
        // While it is behind, the records keep the time at which they were due, which makes the job late.
        progress.status.next_due_ms.take_if(|_| !is_behind);
        progress.status.reason = None;
        progress.failing.end();
    }
    if let Some(seen) = &mut progress.seen {
        if job.name.partition == 0 && progress.maintenance.is_due(&writer.table, seen) {
            Box::pin(progress.maintenance.run(&writer, seen)).await?;
        }
        let table = progress.status.table.insert(seen.status.clone());
        table.flush = Some(settings.configs.get(FLUSH).cloned().unwrap_or_default());
        table.maintenance_error = table
            .maintenance_error
            .take()
            .or(progress.maintenance.error());
    }
    let due_ms = progress.due_at.map(|it| {
        broker.cluster_time_ms() + it.saturating_duration_since(Instant::now()).as_millis() as i64
    });
    progress.status.next_due_ms = progress
        .status
        .next_due_ms
        .or(due_ms)
        .filter(|_| pending != Some(0));
    (progress.status.pending_records, progress.measured_at) = (pending, Some(Instant::now()));
    Ok(())
}

/// Returns `None` if the writer has to load the table to find out.
async fn pending_records(
    writer: &Writer<'_>,
    seen: Option<&SeenTable>,
) -> Result<Option<u64>, CaptureError> {
    let Some(seen) = seen else { return Ok(None) };
    let ends = writer.ends().await?;
    Ok(ends
        .iter()
        .map(|(partition, end)| u64::try_from(end - seen.offsets.get(partition)?).ok())
        .sum())
}
