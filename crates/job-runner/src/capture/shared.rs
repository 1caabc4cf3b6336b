//! What all captures on a broker share, and what other parts of the broker ask about them.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::jobs::job_configs;
use ottla_config::CaptureSettings;
use ottla_iceberg::position::CaptureSource;
use ottla_metadata::image::Configs;
use ottla_network::metrics::{Counter, MetricsPage};
use ottla_protocol::extensions::job_definition::{
    CaptureDefinition, check_capture_name, job_source,
};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_tiering::Store;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::error::CaptureError;
use super::folder::TableFolder;
use super::rest::RestCatalog;
use super::table::Table;
use super::threads::EncodingThreads;
use crate::failure::JobError;
use crate::service::JobRunner;

const CHECK_TIME_MAX: Duration = Duration::from_secs(10);
/// How many metadata files are read at once for others than the writers.
const LOADS_MAX: usize = 4;
/// For the writers that wait for a store or a catalog, beside those that have a turn.
const SPARE_PLACES: usize = 7;
const COMMIT_OUTCOMES: [&str; 3] = ["committed", "conflict", "failed"];

pub(crate) struct Captures {
    /// A writer has a table's metadata in memory only while it holds one. The second are for the tables in the outside catalog.
    pub(super) places: [Semaphore; 2],
    /// A writer has records in memory only while it holds one, and it waits for no catalog then.
    pub(super) turns: Semaphore,
    turns_max: usize,
    /// The memory for one turn.
    pub(super) turn_bytes: usize,
    pub(super) threads: EncodingThreads,
    loads: Semaphore,
    /// With the URL that readers use for it.
    store: OnceLock<(Store, String)>,
    pub(super) catalog: Option<RestCatalog>,
    pub(super) decoded_rows: Counter,
    pub(super) error_rows: Counter,
    pub(super) missed_offsets: Counter,
    pub(super) file_bytes: Counter,
    /// In the order of [`COMMIT_OUTCOMES`].
    pub(super) commits: [Counter; 3],
    pub(super) merged_files: Counter,
    pub(super) expired_files: Counter,
    pub(super) maintenance_failures: Counter,
    pub(super) buffer_bytes: AtomicUsize,
}

impl Captures {
    pub(crate) fn new(settings: &CaptureSettings) -> Captures {
        Captures {
            places: [(); 2].map(|()| Semaphore::new(settings.threads + SPARE_PLACES)),
            turns: Semaphore::new(settings.threads),
            turns_max: settings.threads,
            turn_bytes: settings.memory_bytes / settings.threads,
            threads: EncodingThreads::default(),
            loads: Semaphore::new(LOADS_MAX),
            store: OnceLock::new(),
            catalog: settings.catalog.clone().map(RestCatalog::new),
            decoded_rows: Counter::default(),
            error_rows: Counter::default(),
            missed_offsets: Counter::default(),
            file_bytes: Counter::default(),
            commits: Default::default(),
            merged_files: Counter::default(),
            expired_files: Counter::default(),
            maintenance_failures: Counter::default(),
            buffer_bytes: AtomicUsize::new(0),
        }
    }

    pub(crate) fn write_metrics(&self, page: &mut MetricsPage) {
        page.family("ottla_capture_rows_total")
            .sample(&[("outcome", "decoded")], self.decoded_rows.get())
            .sample(&[("outcome", "error")], self.error_rows.get());
        page.sample(
            "ottla_capture_missed_offsets_total",
            self.missed_offsets.get(),
        );
        page.sample("ottla_capture_bytes_total", self.file_bytes.get());
        let mut family = page.family("ottla_capture_commits_total");
        for (outcome, count) in COMMIT_OUTCOMES.iter().zip(&self.commits) {
            family.sample(&[("outcome", outcome)], count.get());
        }
        page.family("ottla_capture_removed_files_total")
            .sample(&[("reason", "merged")], self.merged_files.get())
            .sample(&[("reason", "expired")], self.expired_files.get());
        page.sample(
            "ottla_capture_maintenance_failures_total",
            self.maintenance_failures.get(),
        );
        page.sample(
            "ottla_capture_writers",
            self.turns_max - self.turns.available_permits(),
        );
        page.sample(
            "ottla_capture_buffer_bytes",
            self.buffer_bytes.load(Ordering::Relaxed),
        );
    }
}

/// The store is opened at its first use, so that a directory that is not mounted yet does not stop the broker.
pub(super) fn folder_of(runner: &JobRunner, name: &str) -> Result<TableFolder, CaptureError> {
    check_capture_name(name).map_err(CaptureError::Definition)?;
    let url = runner.broker.config.jobs.capture.url.as_ref();
    let url = url.ok_or(CaptureError::Disabled)?;
    let (store, for_readers) = match runner.captures.store.get() {
        Some(known) => known,
        None => {
            let opened = runner.host.open_store(url).map_err(CaptureError::Url)?;
            runner
                .captures
                .store
                .get_or_init(|| (opened, Store::url_for_readers(url)))
        }
    };
    Ok(TableFolder::new(store.clone(), [for_readers, url], name))
}

/// The folder at a location that the catalog has chosen. A catalog cannot make a broker write to other directories.
pub(super) fn folder_at(
    runner: &JobRunner,
    name: &str,
    location: &str,
) -> Result<TableFolder, CaptureError> {
    if let Some(folder) = folder_of(runner, name)?.beside(location) {
        return Ok(folder);
    } else if !["s3://", "gs://"].iter().any(|it| location.starts_with(it)) {
        return Err(CaptureError::Elsewhere(location.to_owned()));
    }
    Ok(TableFolder::new(
        runner.host.open_store(location)?,
        [location; 2],
        "",
    ))
}

/// Memory that counts in `ottla_capture_buffer_bytes` until it is dropped.
pub(super) struct CountedBytes<'a>(&'a Captures, usize);

impl<'a> CountedBytes<'a> {
    pub(super) fn new(captures: &'a Captures) -> CountedBytes<'a> {
        CountedBytes(captures, 0)
    }

    pub(super) fn set(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.1, bytes);
        self.0
            .buffer_bytes
            .fetch_add(bytes.wrapping_sub(before), Ordering::Relaxed);
    }
}

impl Drop for CountedBytes<'_> {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// For a new job, it also checks that the store responds, and that the job can create or continue its table.
pub(crate) async fn check(
    runner: &JobRunner,
    group: &str,
    definition: &CaptureDefinition,
    configs: &Configs,
) -> Result<(), CaptureError> {
    let table = Table::new(
        runner,
        group.strip_prefix(ID_PREFIX).unwrap_or(group),
        definition,
    )?;
    if job_configs(&runner.broker.metadata_cache.current(), group)
        .and_then(job_source)
        .is_some()
    {
        return Ok(());
    }
    let checking = async {
        let _place = table.take_place().await;
        let Some(loaded) = table.load_anywhere().await? else {
            return table.check_room().await;
        };
        // With a restart, only the topic's name matters.
        let source = CaptureSource {
            topic: job_source(configs).unwrap_or_default().to_owned(),
            restart_ms: i64::MAX,
            ..CaptureSource::default()
        };
        Ok(loaded.metadata.standing(&source).map(drop)?)
    };
    timeout(CHECK_TIME_MAX, checking)
        .await
        .map_err(|_| CaptureError::NoResponse)?
}

/// Returns the location and the contents of the newest metadata file in a capture's folder.
pub(crate) async fn newest_metadata(
    runner: Option<Arc<JobRunner>>,
    name: String,
) -> Result<Option<(String, Bytes)>, CaptureError> {
    let runner = runner.ok_or(JobError::Stopping)?;
    let (folder, _turn) = (
        folder_of(&runner, &name)?,
        runner.captures.loads.acquire().await,
    );
    Ok(folder
        .read_newest()
        .await?
        .map(|(version, json)| (folder.metadata_location(version), json)))
}
