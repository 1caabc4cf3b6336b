//! What a job is doing in one partition, for `ottla job describe`, the console, the metrics and the log.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::jobs::{PublishedStatus, job_configs, missed_reason};
use ottla_client::TopicPartition;
use ottla_job_rules::open_transaction::OpenTransactionWatch;
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState, JobStatus, redrive_number};
use ottla_replication::Partition;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::failure::JobError;

pub(crate) const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// A job is shown as waiting when it has failed for this long. A failover takes less.
const FAILURE_GRACE: Duration = Duration::from_secs(3);

/// The status is shown for as long as this exists.
pub(crate) struct ShownStatus {
    broker: Arc<BrokerContext>,
    key: (String, i32),
    partition: TopicPartition,
    open_transaction: Mutex<OpenTransactionWatch>,
}

/// Since when a job has been failing, and whether its last error is a lasting one.
#[derive(Default)]
pub(crate) struct Failing(Option<Instant>, bool);

impl ShownStatus {
    pub(crate) fn new(
        broker: &Arc<BrokerContext>,
        group: &str,
        partition: &TopicPartition,
        is_redrive: bool,
    ) -> ShownStatus {
        let key = (
            group.to_owned(),
            status_number(partition.partition, is_redrive),
        );
        broker
            .statuses
            .jobs
            .statuses
            .lock()
            .insert(key.clone(), PublishedStatus::default());
        ShownStatus {
            broker: Arc::clone(broker),
            key,
            partition: partition.clone(),
            open_transaction: Mutex::default(),
        }
    }

    pub(crate) fn add_missed_offsets(&self, count: u64) {
        self.broker
            .statuses
            .jobs
            .add_missed_offsets(&self.key.0, self.key.1, count);
    }

    pub(crate) fn pending_records(&self) -> Option<u64> {
        let statuses = self.broker.statuses.jobs.statuses.lock();
        statuses.get(&self.key)?.pending_records()
    }

    /// The reason why the job waits, if a transaction stays open in its partition.
    fn open_transaction(&self) -> Option<String> {
        let (partition, image) = (&self.partition, self.broker.metadata_cache.current());
        let replica = self
            .broker
            .partitions
            .find(image.topic(&partition.topic)?.id, partition.partition);
        let watermarks = replica.ok()?.partition.watermarks();
        let (stable, now) = (watermarks.last_stable_offset, self.broker.clock.monotonic());
        let is_open = self
            .open_transaction
            .lock()
            .observe(stable, watermarks.high_watermark, now);
        is_open.then(|| {
            format!(
                "a transaction has been open at offset {stable} of {partition} for a while, and holds back the records after \
                 it: have its producer commit or abort it, or look for it with `ottla transaction list`"
            )
        })
    }

    /// The state follows from `is_paused` and from whether the status has a reason.
    pub(crate) fn publish(&self, is_paused: bool, status: JobStatus) {
        self.publish_at(is_paused, status, None);
    }

    /// With a position, the pending records are counted whenever the status is read.
    pub(crate) fn publish_at(
        &self,
        is_paused: bool,
        mut status: JobStatus,
        position: Option<(Partition, Offset)>,
    ) {
        let (group, image) = (&self.key.0, self.broker.metadata_cache.current());
        status.missed = job_configs(&image, group).and_then(|it| missed_reason(group, it));
        status.held_bytes = self
            .broker
            .statuses
            .jobs
            .holds
            .backlog_bytes(group, self.key.1);
        status.reason = status.reason.or(self.open_transaction());
        status.state = match status.reason {
            _ if is_paused => JobState::Paused,
            Some(_) => JobState::Waiting,
            None => JobState::Running,
        };
        status.reason.take_if(|_| is_paused);
        let (state, reason) = (status.state, status.reason.clone());
        let mut statuses = self.broker.statuses.jobs.statuses.lock();
        status.missed_offsets = statuses
            .get(&self.key)
            .map_or(0, |it| it.status.missed_offsets);
        let before = statuses.insert(self.key.clone(), PublishedStatus { status, position });
        drop(statuses);
        let (job, partition) = (
            self.key.0.strip_prefix(ID_PREFIX).unwrap_or_default(),
            &self.partition,
        );
        match (before.and_then(|it| it.status.reason), reason) {
            (None, Some(reason)) => {
                tracing::warn!(job, %partition, ?reason, "A job is waiting, and continues by itself when the cause is gone")
            }
            (Some(_), None) if state == JobState::Running => {
                tracing::info!(job, %partition, "A job is running again")
            }
            _ => {}
        }
    }
}

/// The number under which the status of a partition is published.
pub(crate) fn status_number(partition: i32, is_redrive: bool) -> i32 {
    if is_redrive {
        redrive_number(partition)
    } else {
        partition
    }
}

impl Drop for ShownStatus {
    fn drop(&mut self) {
        self.broker.statuses.jobs.statuses.lock().remove(&self.key);
    }
}

impl Failing {
    pub(crate) fn end(&mut self) {
        *self = Failing::default();
    }

    /// Notes a failure, and returns how long to wait before the next attempt.
    pub(crate) fn note(&mut self) -> Duration {
        (self.0.get_or_insert_with(Instant::now).elapsed() / 8)
            .clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX)
    }

    /// The same for an error, which is shown at once if it cannot pass by itself.
    pub(crate) fn note_error(&mut self, error: &JobError) -> Duration {
        let delay = self.note();
        self.1 = error.is_lasting();
        if self.1 { RETRY_DELAY_MAX } else { delay }
    }

    pub(crate) fn is_lasting(&self) -> bool {
        self.1 || self.0.is_some_and(|it| it.elapsed() >= FAILURE_GRACE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_error_is_shown_at_once() {
        let mut failing = Failing::default();
        assert!(
            failing.note_error(&JobError::NoController) < RETRY_DELAY_MAX && !failing.is_lasting()
        );
        assert_eq!(
            failing.note_error(&JobError::NoTarget("t".to_owned())),
            RETRY_DELAY_MAX
        );
        assert!(failing.is_lasting());
        failing.end();
        assert!(!failing.is_lasting());
    }
}
