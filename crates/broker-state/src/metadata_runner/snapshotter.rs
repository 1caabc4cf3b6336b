//! The task that keeps the metadata log short. On the controller, it writes [snapshots](ottla_metadata::snapshot) and
//! raises the log start offset. On every broker, it deletes the segments below that offset.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use ottla_metadata::operations::{ImageAtOffset, MetadataError, SnapshotStep};
use ottla_metadata::record::SnapshotRecord;
use ottla_metadata::snapshot::{
    IncorrectSnapshot, LogGrowth, RetainedSnapshot, SnapshotSettings, snapshot_records,
};
use ottla_network::metrics::MetricsPage;
use ottla_platform::clock::Clock;
use ottla_platform::work::blocking;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::{DeleteRecordsError, Partition, RetentionError};
use ottla_storage::Log;
use tokio::time::{Instant, sleep, timeout};

use super::stored_snapshots;
use crate::context::BrokerContext;
use crate::metadata_cache::MetadataCache;
use crate::shard::{ShardHandle, ShardLogError};

/// The time between two passes.
const PASS_INTERVAL: Duration = Duration::from_millis(500);
/// The pause after a failure, and after one that would recur. Each attempt at a snapshot begins a segment.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const BUG_PAUSE: Duration = Duration::from_secs(3600);
/// How long a pass waits for Raft to release the segments that are to be deleted.
const PURGE_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Snapshotter {
    /// The metadata partition.
    pub partition: Partition,
    /// The state machine on this broker.
    pub shard: ShardHandle<MetadataStateMachine>,
    pub metadata_cache: Arc<MetadataCache>,
    pub clock: Arc<dyn Clock>,
    pub settings: SnapshotSettings,
    /// Whether all brokers that bootstrap the cluster are registered, so that their versions are known.
    pub is_bootstrapped: Box<dyn Fn() -> bool + Send + Sync>,
}

/// For the first offset of each committed segment, the time of the snapshot that begins there. It is `None` if there is
/// none, or if it has turned out to be unusable.
type SnapshotTimes = BTreeMap<Offset, Option<i64>>;

#[derive(Debug, thiserror::Error)]
enum SnapshotError {
    #[error("the controller could not commit the change, or has moved to another broker")]
    Uncommitted,
    #[error(transparent)]
    Rejected(#[from] MetadataError),
    #[error(transparent)]
    Incorrect(#[from] IncorrectSnapshot),
    #[error(transparent)]
    Log(#[from] ShardLogError),
    #[error(transparent)]
    LogStart(#[from] DeleteRecordsError),
    #[error(transparent)]
    Purge(#[from] RetentionError),
    #[error(transparent)]
    Thread(#[from] io::Error),
}

impl Snapshotter {
    /// Runs forever.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self) {
        let mut times = SnapshotTimes::new();
        let mut paused_until = Instant::now();
        loop {
            sleep(PASS_INTERVAL).await;
            if let Some(epoch) = self.partition.leading_epoch()
                && paused_until <= Instant::now()
                && self.metadata_cache.current().brokers().next().is_some()
                && (self.is_bootstrapped)()
                && let Err(error) = self.lead(epoch, &mut times).await
                && self.partition.leading_epoch() == Some(epoch)
            {
                tracing::warn!(%error, "Could not take a snapshot of the metadata or shorten its log; retrying later");
                let recurs = matches!(error, SnapshotError::Incorrect(_));
                paused_until = Instant::now() + if recurs { BUG_PAUSE } else { RETRY_PAUSE };
            }
            if let Err(error) = self.delete_segments().await {
                tracing::warn!(%error, "Could not delete old segments of the metadata log; retrying later");
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// The controller's part of a pass.
    async fn lead(
        &self,
        epoch: LeaderEpoch,
        times: &mut SnapshotTimes,
    ) -> Result<(), SnapshotError> {
        // It is read first, so that the image is at least as new.
        let end_offset = self.metadata_cache.end_offset();
        let (image, log) = (self.metadata_cache.current(), self.partition.log());
        let (snapshot, segments) = (image.last_snapshot(), log.segment_extents());
        let newest = snapshot.map_or(Offset::ZERO, |it| it.begin_offset);
        // This comes first, because it frees space, and must not depend on the success of the next snapshot.
        self.shorten(epoch, newest, times).await?;
        let recent = segments.iter().filter(|it| it.next_offset > newest);
        let growth = LogGrowth {
            snapshot,
            end_offset,
            size_bytes: recent.map(|it| it.size_bytes).sum(),
            log_created_ms: segments[0].created_ms,
        };
        // The reserve of a full disk is for the changes that free space.
        if self.settings.is_snapshot_due(&growth, self.clock.now_ms()) && !log.directory().is_full()
        {
            self.write_snapshot(epoch).await?;
        }
        Ok(())
    }

    async fn write_snapshot(&self, epoch: LeaderEpoch) -> Result<(), SnapshotError> {
        let time_ms = self.clock.now_ms();
        let begin = SnapshotStep::Append(SnapshotRecord::Begin { time_ms });
        let ImageAtOffset { offset, image } = self.commit(epoch, begin).await?;
        for record in blocking(move || snapshot_records(&image, offset, time_ms)).await?? {
            self.commit(epoch, SnapshotStep::Append(record)).await?;
        }
        tracing::debug!(offset = offset.0, "Took a snapshot of the metadata");
        Ok(())
    }

    /// Raises the log start offset as far as retention requires. `newest` is the begin of the newest complete snapshot.
    async fn shorten(
        &self,
        epoch: LeaderEpoch,
        newest: Offset,
        times: &mut SnapshotTimes,
    ) -> Result<(), SnapshotError> {
        let watermarks = self.partition.watermarks();
        let mut segments = self.partition.log().segment_extents();
        segments.retain(|it| it.next_offset > watermarks.log_start_offset);
        times.retain(|offset, _| *offset > watermarks.log_start_offset);
        let log_bytes: u64 = segments.iter().map(|it| it.size_bytes).sum();
        let (mut snapshots, mut left_bytes) = (Vec::new(), log_bytes);
        for segment in segments.iter().take_while(|it| it.base_offset <= newest) {
            let begin_offset = segment.base_offset;
            if begin_offset > watermarks.log_start_offset && !times.contains_key(&begin_offset) {
                let read = move |log: &Log| stored_snapshots::begin_time_ms(log, begin_offset);
                times.insert(begin_offset, self.read_log(read).await?);
            }
            if let Some(&Some(time_ms)) = times.get(&begin_offset) {
                snapshots.push(RetainedSnapshot {
                    begin_offset,
                    time_ms,
                    log_bytes: left_bytes,
                });
            }
            left_bytes -= segment.size_bytes;
        }
        let now_ms = self.clock.now_ms();
        let Some(start) = self.settings.new_log_start(&snapshots, log_bytes, now_ms) else {
            return Ok(());
        };
        let end = watermarks.high_watermark;
        let known = MetadataImage::clone(&self.metadata_cache.current());
        let read = move |log: &Log| Ok(stored_snapshots::read(log, (start, end), known)?.map(drop));
        if self.read_log(read).await?.is_none() {
            times.insert(start, None);
            return Ok(());
        }
        self.commit(epoch, SnapshotStep::AllowShortening).await?;
        self.partition.delete_records(start).await?;
        tracing::info!(
            log_start_offset = start.0,
            "Deleted the metadata records before a snapshot"
        );
        Ok(())
    }

    /// Corrupt data counts as nothing, so that it cannot keep the log from being shortened beyond it.
    async fn read_log<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Log) -> Result<Option<T>, ShardLogError> + Send + 'static,
    ) -> Result<Option<T>, SnapshotError> {
        let log = self.partition.log().clone();
        match blocking(move || read(&log)).await? {
            Err(error) if error.is_corruption() => {
                self.partition.report_corruption();
                Ok(None)
            }
            found => Ok(found?),
        }
    }

    /// Takes a step unless another controller may have begun a snapshot since this epoch.
    async fn commit(
        &self,
        epoch: LeaderEpoch,
        step: SnapshotStep,
    ) -> Result<ImageAtOffset, SnapshotError> {
        if self.partition.leading_epoch() != Some(epoch) {
            return Err(SnapshotError::Uncommitted);
        }
        match self.shard.submit(MetadataInput::Snapshot(step)).await {
            Ok(MetadataReply::Snapshot(result)) => Ok(result?),
            Ok(_) => unreachable!("an input is answered by the reply of its name"),
            Err(_) => Err(SnapshotError::Uncommitted),
        }
    }

    /// Deletes the segments below the log start offset.
    async fn delete_segments(&self) -> Result<(), SnapshotError> {
        // The format of the log directory is raised before such an image is published.
        if !self.metadata_cache.current().allows_shortening() {
            return Ok(());
        }
        let log = self.partition.log();
        if log.segment_extents()[0].next_offset <= log.state().log_start_offset
            && let Ok(purged) = timeout(PURGE_TIMEOUT, self.partition.purge()).await
        {
            purged?;
        }
        Ok(())
    }
}

impl BrokerContext {
    pub fn write_metadata_log_metrics(&self, page: &mut MetricsPage) {
        let log = self.metadata.route.partition.log();
        page.sample("ottla_metadata_log_size_bytes", log.size_bytes());
        let start = log.state().log_start_offset;
        page.sample("ottla_metadata_log_start_offset", start.0);
        let snapshot = self.metadata_cache.current().last_snapshot();
        let age_ms = snapshot.map(|it| self.clock.now_ms().saturating_sub(it.time_ms).max(0));
        page.sample(
            "ottla_metadata_snapshot_age_seconds",
            age_ms.map_or(-1, |it| it / 1000),
        );
        page.sample(
            "ottla_metadata_snapshot_size_bytes",
            snapshot.map_or(0, |it| it.size_bytes),
        );
    }
}
