//! Verifying what disks hold, and repairing what they have lost.
//!
//! There is one task for all logs of a broker. It periodically reads all of them, within the configured
//! rate; a log in which corrupt data was found is checked at once.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::OptionFuture;
use ottla_platform::work::blocking;
use ottla_storage::{
    CheckProgress, CheckedFrame, Corruption, Log, LogDirSet, LogId, LogIndex, PartitionIdentity,
    SegmentCheck,
};
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::Cluster;
use crate::corruption::CorruptLogs;
use crate::log_conflict::has_entry;

/// Bytes read at once.
const PIECE_BYTES: u64 = 1 << 20;
/// Shorter pauses are added up until they reach this: a segment may be small.
const REST_MIN: Duration = Duration::from_millis(10);
/// Pause after checking a log that was reported as corrupt, before it may be checked again: perhaps it
/// could not be repaired, or no frame of it is corrupt.
const REST: Duration = Duration::from_secs(2);

/// How often and how fast logs are verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubConfig {
    /// Time from the end of one pass, or the start of the task, to the next pass.
    pub interval: Duration,
    /// Maximum bytes per second; 0: only logs that were reported as corrupt are read.
    pub bytes_per_second: u64,
}

/// Verifies the logs of a broker and repairs them from other replicas.
pub struct Scrubber {
    dirs: LogDirSet,
    cluster: Option<Arc<Cluster>>,
    corrupt_logs: Arc<CorruptLogs>,
    /// Corrupt places that could not be repaired since the last pass began. Each is logged once.
    unrepaired: BTreeSet<(PartitionIdentity, LogIndex)>,
    /// When everything read so far may have been read at the configured rate.
    due: Instant,
}

impl Scrubber {
    pub(crate) fn new(
        dirs: LogDirSet,
        cluster: Option<Arc<Cluster>>,
        damaged: Arc<CorruptLogs>,
    ) -> Scrubber {
        Scrubber {
            dirs,
            cluster,
            corrupt_logs: damaged,
            unrepaired: BTreeSet::new(),
            due: Instant::now(),
        }
    }

    /// Verifies the logs, as long as it is polled.
    pub async fn run(mut self, pace: ScrubConfig) {
        loop {
            let next = (pace.bytes_per_second > 0).then(|| Instant::now() + pace.interval);
            self.check_reported_until(next).await;
            self.unrepaired.clear();
            let logs: Vec<_> = self.dirs.iter().flat_map(|dir| dir.open_logs()).collect();
            for log in logs {
                self.check_log(log, Some(pace.bytes_per_second)).await;
            }
        }
    }

    /// Checks logs that are reported as corrupt, until the given time if there is one.
    async fn check_reported_until(&mut self, until: Option<Instant>) {
        loop {
            let damaged = tokio::select! {
                biased;
                logs = self.corrupt_logs.take() => logs,
                Some(()) = OptionFuture::from(until.map(sleep_until)) => return,
            };
            for log in damaged {
                Box::pin(self.check_log(log, None)).await;
            }
            sleep(REST).await;
        }
    }

    fn find(&self, log: PartitionIdentity) -> Option<Log> {
        self.dirs.iter().find_map(|dir| dir.log(log))
    }

    /// The partition's name, for log lines.
    fn name(&self, log: PartitionIdentity) -> Option<String> {
        self.find(log).map(|log| log.name().into_owned())
    }

    /// Checks a log, at the given rate if there is one, and repairs it.
    async fn check_log(&mut self, log: PartitionIdentity, rate: Option<u64>) {
        let indexes = self.find(log).map(|it| it.segment_first_indexes());
        for first_index in indexes.unwrap_or_default() {
            if let Err(error) = self.check_segment(log, first_index, rate).await {
                tracing::warn!(
                    partition = self.name(log), first_index = first_index.0, %error,
                    "Could not check the segment for corruption, so the background check skipped it; check \
                     the disk if this recurs"
                );
            }
        }
    }

    /// Checks and repairs one segment of the log.
    async fn check_segment(
        &mut self,
        log: PartitionIdentity,
        first_index: LogIndex,
        rate: Option<u64>,
    ) -> io::Result<()> {
        let Some(handle) = self.find(log) else {
            return Ok(());
        };
        let begun = blocking(move || handle.check_segment(first_index)).await?;
        let mut check = match begun {
            Ok(Some(check)) => check,
            Ok(None) => return Ok(()),
            // The segment has just been deleted.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(error),
        };
        loop {
            let (begun, from) = (Instant::now(), check.position());
            let went_on = blocking(move || (check.advance(PIECE_BYTES), check)).await?;
            check = went_on.1;
            match went_on.0? {
                checked @ (CheckProgress::Complete | CheckProgress::InProgress) => {
                    if let Some(rate) = rate {
                        let bytes = check.position().saturating_sub(from);
                        self.throttle(begun, bytes, rate).await;
                    }
                    if checked == CheckProgress::Complete {
                        return Ok(());
                    }
                }
                CheckProgress::Corrupt(damage) => {
                    let (is_repaired, back) = self.repair_frames(log, check, &damage).await?;
                    if !is_repaired {
                        if !self.rewrite_segment(log, &damage).await? {
                            self.log_unrepaired(log, &damage);
                        }
                        return Ok(());
                    }
                    check = back;
                }
            }
        }
    }

    /// Pauses until `bytes`, whose reading started at `begun`, may have been read at this rate.
    async fn throttle(&mut self, begun: Instant, bytes: u64, rate: u64) {
        let takes = Duration::from_secs_f64(bytes as f64 / rate as f64);
        self.due = self.due.max(begun) + takes;
        if self.due.saturating_duration_since(Instant::now()) >= REST_MIN {
            self.check_reported_until(Some(self.due)).await;
        }
    }

    /// Replaces corrupt frames by the committed ones of another replica. Returns whether any were found.
    async fn repair_frames(
        &self,
        log: PartitionIdentity,
        mut check: SegmentCheck,
        damage: &Corruption,
    ) -> io::Result<(bool, SegmentCheck)> {
        let Some((committed, frames)) = self.fetch_frames(log, damage.index).await else {
            return Ok((false, check));
        };
        let (count, check) =
            blocking(move || (check.repair_frames(committed, frames), check)).await?;
        let count = count?;
        if count > 0 {
            tracing::warn!(
                partition = self.name(log), %damage, count,
                "Repaired corrupt log entries with data from another replica"
            );
        }
        Ok((count > 0, check))
    }

    /// Rewrites the segment from the corrupt place on, with committed frames of other replicas. Returns
    /// whether they had all of them.
    async fn rewrite_segment(
        &self,
        log: PartitionIdentity,
        damage: &Corruption,
    ) -> io::Result<bool> {
        let Some(handle) = self.find(log).filter(|_| self.cluster.is_some()) else {
            return Ok(false);
        };
        let place = damage.clone();
        let Some(mut repair) = blocking(move || handle.rewrite_segment(&place)).await?? else {
            return Ok(false);
        };
        while let Some(index) = repair.next_needed() {
            let Some((committed, frames)) = self.fetch_frames(log, index).await else {
                break;
            };
            let added = blocking(move || (repair.add_frames(committed, frames), repair)).await?;
            repair = added.1;
            if added.0? == 0 {
                break;
            }
        }
        let is_repaired = blocking(move || repair.finish()).await??;
        if is_repaired {
            tracing::warn!(partition = self.name(log), %damage, "Rewrote a corrupt segment with data from other replicas");
        }
        Ok(is_repaired)
    }

    /// Committed frames of another replica from an index on, and how far this log is known to be committed.
    ///
    /// That includes those of them that it has too: applying waits at a corrupt entry, so this replica's own
    /// record would never get past it.
    async fn fetch_frames(
        &self,
        log: PartitionIdentity,
        index: LogIndex,
    ) -> Option<(LogId, Vec<CheckedFrame>)> {
        let cluster = self.cluster.as_ref()?;
        let frames = cluster.committed_frames(log.group_id, index, &[]).await;
        let frames = frames.unwrap_or_default();
        let log = self.find(log)?;
        let mut ids = frames.iter().map(CheckedFrame::id);
        let shared = ids.rfind(|id| has_entry(&log, *id));
        Some((log.read_committed().max(shared)?, frames))
    }

    fn log_unrepaired(&mut self, log: PartitionIdentity, damage: &Corruption) {
        if self.unrepaired.insert((log, damage.index)) {
            tracing::error!(
                partition = self.name(log), %damage,
                "The log is corrupt and no reachable replica has the data; the affected records are \
                 unreadable until a replica with an intact copy is available"
            );
        }
    }
}
