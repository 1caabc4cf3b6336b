//! Compaction of the logs that are due, dirtiest first, within the configured rate.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use ottla_platform::clock::Clock;
use ottla_platform::disk::is_resource_exhausted;
use ottla_platform::work::blocking;
use ottla_protocol::Offset;
use ottla_storage::{
    CleaningOptions, CleaningPass, CleaningStats, CompactionNeed, PartitionIdentity, is_corruption,
};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::Cluster;
use crate::partition::Partition;

/// Bytes processed at once.
const PIECE_BYTES: u64 = 1 << 20;
/// How long a log is skipped after its compaction failed.
const RETRY_DELAY: Duration = Duration::from_secs(60);
/// How long a log is skipped while another task, such as the creation of a clone, holds its segments.
const BUSY_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Upper limit for `threads`.
const THREADS_MAX: usize = 64;

/// The settings of the log cleaner.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CleanerConfig {
    /// Logs that are compacted at the same time; 0 disables compaction (`log.cleaner.threads`).
    pub threads: usize,
    /// Pause when no log is due (`log.cleaner.backoff.ms`).
    pub backoff: Duration,
    /// Bytes read and written per second, in total (`log.cleaner.io.max.bytes.per.second`).
    pub bytes_per_second: f64,
    /// Memory for the newest offset of each key, in total (`log.cleaner.dedupe.buffer.size`).
    pub memory_bytes: usize,
    /// How full that memory may become (`log.cleaner.io.buffer.load.factor`).
    pub load_factor: f64,
    /// The largest size to which a record is decompressed (`ottla.cleaner.batch.bytes.max`).
    pub record_bytes_max: usize,
}

/// Counters of the log cleaner.
#[derive(Debug, Default)]
pub struct CleanerStats {
    /// Completed passes over a log.
    pub passes: AtomicU64,
    /// Bytes of the segments that were rewritten, before compaction.
    pub read_bytes: AtomicU64,
    /// Bytes of these segments after compaction.
    pub written_bytes: AtomicU64,
    pub failures: AtomicU64,
    /// The uncompacted share of the dirtiest log in percent, as of the last check.
    pub dirtiest_percent: AtomicU64,
}

/// Compacts the logs of open partitions.
pub struct Cleaner {
    cluster: Option<Arc<Cluster>>,
    clock: Arc<dyn Clock>,
    config: watch::Sender<CleanerConfig>,
    stats: Arc<CleanerStats>,
    busy: Mutex<LogsInUse>,
}

/// Logs that must not be picked for compaction.
#[derive(Default)]
struct LogsInUse {
    compacting: BTreeSet<PartitionIdentity>,
    /// Logs whose compaction failed, with the time until which they are skipped.
    skipped: BTreeMap<PartitionIdentity, Instant>,
}

impl Cleaner {
    pub(crate) fn new(
        cluster: Option<Arc<Cluster>>,
        clock: Arc<dyn Clock>,
        pace: CleanerConfig,
    ) -> Cleaner {
        Cleaner {
            cluster,
            clock,
            config: watch::Sender::new(pace),
            stats: Arc::default(),
            busy: Mutex::default(),
        }
    }

    pub fn stats(&self) -> Arc<CleanerStats> {
        Arc::clone(&self.stats)
    }

    /// For changing the settings. Running compactions adopt them.
    pub fn config_sender(&self) -> watch::Sender<CleanerConfig> {
        self.config.clone()
    }

    /// Compacts the logs of the given open partitions, as long as it is polled.
    pub async fn run(self, partitions: impl Fn() -> Vec<Partition>) {
        let (this, partitions) = (&self, &partitions);
        let one = |number: usize| {
            let mut paces = this.config.subscribe();
            async move {
                loop {
                    let CleanerConfig {
                        threads, backoff, ..
                    } = *paces.borrow_and_update();
                    let rest = if number < threads {
                        match this.dirtiest(partitions()).await {
                            Some((partition, need)) => {
                                this.clean(&partition, need).await;
                                continue;
                            }
                            None => backoff,
                        }
                    } else {
                        Duration::MAX
                    };
                    // Ends early when the settings change.
                    let _ = timeout(rest, paces.changed()).await;
                }
            }
        };
        join_all((0..THREADS_MAX).map(one)).await;
    }

    /// Picks the dirtiest partition that is due, and marks it as being compacted.
    async fn dirtiest(&self, partitions: Vec<Partition>) -> Option<(Partition, CompactionNeed)> {
        let now_ms = self.clock.now_ms();
        let mut dirtiest: Option<(Partition, CompactionNeed)> = None;
        let mut most: f64 = 0.0;
        let is_candidate =
            |it: &Partition| it.log().is_cleaned() && !it.is_half_restored() && !self.is_busy(it);
        let candidates = Vec::from_iter(partitions.into_iter().filter(is_candidate));
        let look = move |it: Partition| {
            it.log().close_segment_to_compact(now_ms);
            (it.log().compaction_need(now_ms, it.compactable_end()), it)
        };
        let looked = blocking(move || Vec::from_iter(candidates.into_iter().map(look))).await;
        for (need, partition) in looked.unwrap_or_default() {
            let need = match need {
                Ok(Some(need)) => need,
                Ok(None) => continue,
                Err(error) => {
                    self.failed(&partition, &error);
                    continue;
                }
            };
            most = most.max(need.dirty_ratio);
            let is_dirtier =
                |(_, other): &(Partition, CompactionNeed)| need.dirty_ratio > other.dirty_ratio;
            if need.is_due && dirtiest.as_ref().is_none_or(is_dirtier) {
                dirtiest = Some((partition, need));
            }
        }
        let percent = (most * 100.0) as u64;
        self.stats
            .dirtiest_percent
            .store(percent, Ordering::Relaxed);
        let (partition, need) = dirtiest?;
        let is_free = self
            .busy
            .lock()
            .compacting
            .insert(partition.log().identity());
        is_free.then_some((partition, need))
    }

    fn is_busy(&self, partition: &Partition) -> bool {
        let log = partition.log().identity();
        let mut busy = self.busy.lock();
        busy.skipped.retain(|_, until| *until > Instant::now());
        busy.compacting.contains(&log) || busy.skipped.contains_key(&log)
    }

    async fn clean(&self, partition: &Partition, need: CompactionNeed) {
        let log = partition.log().identity();
        let begun = Instant::now();
        let result = self.pass(partition, need).await;
        self.busy.lock().compacting.remove(&log);
        match result {
            Ok(cleaned) => self.succeeded(partition, cleaned, begun.elapsed()),
            Err(error) => self.failed(partition, &error),
        }
    }

    async fn pass(&self, partition: &Partition, need: CompactionNeed) -> io::Result<CleaningStats> {
        let pace = *self.config.borrow();
        let options = CleaningOptions {
            now_ms: self.clock.now_ms(),
            memory_bytes: pace.memory_bytes / pace.threads.max(1),
            load_factor: pace.load_factor,
            record_bytes_max: pace.record_bytes_max,
            deletable_below: self.compacted_by_all(partition).await?,
        };
        let log = partition.log().clone();
        let mut cleaning = blocking(move || log.start_cleaning(need, options)).await??;
        let directory = partition.log().directory();
        loop {
            let begun = Instant::now();
            let went_on = blocking(move || (cleaning.advance(PIECE_BYTES), cleaning)).await?;
            cleaning = went_on.1;
            let Some(bytes) = went_on.0? else {
                return Ok(CleaningPass::cleaned(&cleaning));
            };
            let pace = *self.config.borrow();
            let share = pace.bytes_per_second / pace.threads.max(1) as f64;
            let least = Duration::try_from_secs_f64(bytes as f64 / share).unwrap_or(RETRY_DELAY);
            let rest = least.saturating_sub(begun.elapsed());
            let rest = rest.max(directory.background_delay(bytes));
            // The shortest sleep is one millisecond, about as long as processing the piece takes.
            if !rest.is_zero() {
                sleep(rest).await;
            }
        }
    }

    /// The offset below which all replicas are compacted: there, tombstones and transaction markers are not
    /// needed any more.
    async fn compacted_by_all(&self, partition: &Partition) -> io::Result<Offset> {
        let log = partition.log().clone();
        let own = blocking(move || log.compacted_to()).await??;
        if partition.is_leader() {
            let by_all = match &self.cluster {
                Some(cluster) => cluster.compacted_by_all(partition, own).await,
                None => Some(own),
            };
            by_all.inspect(|offset| partition.state.compacted_by_all.raise(*offset));
        }
        Ok(partition.state.compacted_by_all.get())
    }

    fn succeeded(&self, partition: &Partition, cleaned: CleaningStats, took: Duration) {
        let add = |counter: &AtomicU64, value| counter.fetch_add(value, Ordering::Relaxed);
        add(&self.stats.passes, 1);
        add(&self.stats.read_bytes, cleaned.read_bytes);
        add(&self.stats.written_bytes, cleaned.written_bytes);
        tracing::info!(
            partition = %partition.log().name(),
            keys = cleaned.keys,
            before_bytes = cleaned.read_bytes,
            after_bytes = cleaned.written_bytes,
            seconds = took.as_secs_f64(),
            "Compacted the log up to offset {}",
            cleaned.cleaned_to
        );
    }

    fn failed(&self, partition: &Partition, error: &io::Error) {
        let log = partition.log().identity();
        if partition.log().is_closed() {
            return;
        }
        if error.kind() == io::ErrorKind::ResourceBusy {
            self.busy
                .lock()
                .skipped
                .insert(log, Instant::now() + BUSY_RETRY_DELAY);
            return;
        }
        self.stats.failures.fetch_add(1, Ordering::Relaxed);
        self.busy
            .lock()
            .skipped
            .insert(log, Instant::now() + RETRY_DELAY);
        if is_corruption(error) {
            partition.state.log_failures.report_corruption();
        }
        let partition = partition.log().name();
        if is_resource_exhausted(error) {
            tracing::warn!(%partition, "The disk is full: the log cannot be compacted completely, because the live records of a segment do not fit into the free space; if the disk stays full, enlarge the volume, or delete data of other topics");
        } else if error.kind() == io::ErrorKind::FileTooLarge {
            tracing::warn!(%partition, %error, "The log cannot be compacted, because it has a record that is too large when decompressed; raise ottla.cleaner.batch.bytes.max, and the broker's memory limit if it has one");
        } else {
            tracing::warn!(%partition, %error, "Could not compact the log; trying again in a minute");
        }
    }
}
