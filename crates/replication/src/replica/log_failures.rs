//! What to do while the log's disk is full or has lost data.
//!
//! Log operations that openraft calls must not fail: the group would stop for good. They are retried until
//! there is space, or until the scrubber has repaired the data; not any more once the replica is being
//! stopped, or its log is closed.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ottla_platform::disk::is_resource_exhausted;
use ottla_platform::work::blocking;
use ottla_storage::{Log, LogIndex, is_corruption};
use tokio::time::sleep;

use crate::corruption::CorruptLogs;

const RETRY: Duration = Duration::from_millis(200);

pub(crate) struct LogFailures {
    log: Log,
    corrupt_logs: Arc<CorruptLogs>,
    /// The replica is being stopped: operations that wait give up.
    is_stopped: AtomicBool,
    /// Entries that could not be read when the group started.
    corrupt_at_start: OnceLock<Range<LogIndex>>,
}

impl LogFailures {
    pub(super) fn new(log: Log, corrupt_logs: Arc<CorruptLogs>) -> LogFailures {
        LogFailures {
            log,
            corrupt_logs,
            is_stopped: AtomicBool::new(false),
            corrupt_at_start: OnceLock::new(),
        }
    }

    /// Reports to the scrubber that corrupt data was found in the log.
    pub(crate) fn report_corruption(&self) {
        self.corrupt_logs.report(self.log.identity());
    }

    pub(crate) fn report_corruption_at_start(&self, entries: Range<LogIndex>) {
        self.corrupt_at_start.get_or_init(|| entries);
        self.report_corruption();
    }

    /// Whether what was corrupt when the group started still is.
    pub(crate) async fn is_corrupt_since_start(&self) -> bool {
        let Some(entries) = self.corrupt_at_start.get().cloned() else {
            return false;
        };
        let log = self.log.clone();
        let read = blocking(move || log.entries(entries)).await;
        read.is_ok_and(|it| it.as_ref().is_err_and(is_corruption))
    }

    /// Has operations fail from now on instead of being retried.
    pub(crate) fn stop_retrying(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    /// Reads the log on a blocking thread, and retries while data is corrupt or there are no file
    /// descriptors or memory.
    ///
    /// # Errors
    /// The disk fails, or the log is closed.
    pub(crate) async fn retry_until_repaired<T: Send + 'static>(
        &self,
        read: impl Fn(&Log) -> io::Result<T> + Clone + Send + 'static,
    ) -> io::Result<T> {
        loop {
            if let Some(value) = self.try_read(read.clone()).await? {
                return Ok(value);
            }
        }
    }

    /// Reads the log once on a blocking thread. If the read has to be retried, returns `None` after a pause.
    ///
    /// # Errors
    /// The disk fails, or the log is closed.
    pub(crate) async fn try_read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Log) -> io::Result<T> + Send + 'static,
    ) -> io::Result<Option<T>> {
        let log = self.log.clone();
        match blocking(move || read(&log)).await? {
            Err(error) if is_retriable(&error) && !self.has_given_up() => {
                if is_corruption(&error) {
                    self.report_corruption();
                }
                sleep(RETRY).await;
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    /// Changes the log's files on a blocking thread, and retries while the disk is full. A change that finds
    /// it full has changed nothing yet.
    ///
    /// # Errors
    /// The disk fails; or it became full in the middle of an operation other than a truncation, and the log
    /// is now closed.
    pub(crate) async fn retry_while_disk_full<T: Send + 'static>(
        &self,
        what: &'static str,
        change: impl Fn(&Log) -> io::Result<T> + Clone + Send + 'static,
    ) -> io::Result<T> {
        let mut is_logged = false;
        loop {
            let (change, log) = (change.clone(), self.log.clone());
            match blocking(move || change(&log)).await? {
                Err(error) if is_resource_exhausted(&error) && !self.has_given_up() => {}
                result => return result,
            }
            if !std::mem::replace(&mut is_logged, true) {
                let partition = self.log.name();
                tracing::warn!(%partition, "The disk is full: the log will be {what} once there is free space; delete data or lower retention");
            }
            sleep(RETRY).await;
        }
    }

    fn has_given_up(&self) -> bool {
        self.log.is_closed() || self.is_stopped.load(Ordering::Relaxed)
    }
}

/// Whether a read that failed with this error may succeed later.
pub(crate) fn is_retriable(error: &io::Error) -> bool {
    is_corruption(error) || is_resource_exhausted(error)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ottla_platform::disk::Disk;
    use ottla_platform::sim::SimDisk;
    use ottla_protocol::LeaderEpoch;
    use ottla_storage::LogIndex;
    use ottla_storage::{LogConfig, LogId, OnCorruption, PartitionIdentity, RaftOnly};
    use uuid::Uuid;

    use super::*;
    use crate::testing::{format_log_dir, open_log_dir};

    const DATA: &str = "/data";

    fn id(index: u64) -> LogId {
        LogId {
            term: LeaderEpoch(1),
            index: LogIndex(index),
        }
    }

    /// A log whose last entries do not fit on the disk.
    async fn stalled(disk: &SimDisk) -> Arc<LogFailures> {
        let disk_of_dir: Arc<dyn Disk> = Arc::new(disk.clone());
        format_log_dir(disk_of_dir.as_ref(), Path::new(DATA), Uuid::from_u128(7));
        let dir = open_log_dir(disk_of_dir, Path::new(DATA));
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(5),
            partition: 0,
            group_id: 9,
        };
        let config = LogConfig::default();
        let (log, _) = Log::open(&dir, "events-0", identity, config, OnCorruption::Reject).unwrap();
        let blanks = (0..10).map(|index| (index, RaftOnly::Blank));
        blanks.for_each(|(index, blank)| log.append_raft_only(id(index), &blank));
        let (done, written) = tokio::sync::oneshot::channel();
        log.submit(Box::new(move |result| drop(done.send(result))));
        written.await.unwrap().unwrap();
        let used = disk.used_bytes();
        disk.set_faults(|faults| faults.capacity_bytes = Some(used + 100));
        log.append_raft_only(id(10), &RaftOnly::Membership(vec![0; 1 << 20].into()));
        log.submit(Box::new(drop));
        while !dir.is_full() {
            tokio::task::yield_now().await;
        }
        Arc::new(LogFailures::new(log, Arc::default()))
    }

    async fn truncate(failures: &LogFailures) -> io::Result<()> {
        let cut = |log: &Log| log.truncate_after(Some(LogIndex(4)));
        failures.retry_while_disk_full("truncated", cut).await
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_log_is_truncated_once_there_is_disk_space() {
        let disk = SimDisk::new(1);
        let failures = stalled(&disk).await;
        let of = Arc::clone(&failures);
        let truncation = tokio::spawn(async move { truncate(&of).await });
        sleep(2 * RETRY).await;
        assert!(!truncation.is_finished());
        disk.set_faults(|faults| faults.capacity_bytes = None);
        truncation.await.unwrap().unwrap();
        assert_eq!(failures.log.state().next_index, LogIndex(5));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_stopped_group_does_not_wait_for_disk_space() {
        let failures = stalled(&SimDisk::new(1)).await;
        failures.stop_retrying();
        let error = truncate(&failures).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(!failures.log.is_closed());
    }
}
