//! What a job is doing in one partition, for `ottla job describe`, the console, the metrics and the log.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::jobs::PublishedStatus;
use ottla_client::TopicPartition;
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState, JobStatus};
use ottla_replication::Partition;
use tokio::time::Instant;

pub(crate) const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// A job is shown as waiting when it has failed for this long. A failover takes less.
const FAILURE_GRACE: Duration = Duration::from_secs(3);

/// The status is shown for as long as this exists.
pub(crate) struct ShownStatus {
    broker: Arc<BrokerContext>,
    key: (String, i32),
    partition: TopicPartition,
}

/// Since when a job has been failing.
#[derive(Default)]
pub(crate) struct Failing(Option<Instant>);

impl ShownStatus {
    pub(crate) fn new(
        broker: &Arc<BrokerContext>,
        group: &str,
        partition: &TopicPartition,
    ) -> ShownStatus {
        let key = (group.to_owned(), partition.partition);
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
        }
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
        status.state = match status.reason {
            _ if is_paused => JobState::Paused,
            Some(_) => JobState::Waiting,
            None => JobState::Running,
        };
        status.reason.take_if(|_| is_paused);
        let (state, reason) = (status.state, status.reason.clone());
        let before = self
            .broker
            .statuses
            .jobs
            .statuses
            .lock()
            .insert(self.key.clone(), PublishedStatus { status, position });
        let (job, partition) = (
            self.key.0.strip_prefix(ID_PREFIX).unwrap_or_default(),
            &self.partition,
        );
        match (before.and_then(|it| it.status.reason), reason) {
            (None, Some(reason)) => {
                tracing::warn!(job, %partition, ?reason, "A job is waiting, and its records are kept")
            }
            (Some(_), None) if state == JobState::Running => {
                tracing::info!(job, %partition, "A job is running again")
            }
            _ => {}
        }
    }
}

impl Drop for ShownStatus {
    fn drop(&mut self) {
        self.broker.statuses.jobs.statuses.lock().remove(&self.key);
    }
}

impl Failing {
    pub(crate) fn end(&mut self) {
        self.0 = None;
    }

    /// Notes a failure, and returns how long to wait before the next attempt.
    pub(crate) fn note(&mut self) -> Duration {
        (self.0.get_or_insert_with(Instant::now).elapsed() / 8)
            .clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX)
    }

    pub(crate) fn is_lasting(&self) -> bool {
        self.0.is_some_and(|it| it.elapsed() >= FAILURE_GRACE)
    }
}
