//! The job of one partition, for as long as this broker leads it in one epoch.
//!
//! After any error the session is dropped, and the next one begins at the committed position. Safety does not depend on
//! this loop noticing a new leader, because that leader's session fences this one.

use std::sync::Arc;
use std::time::Duration;

use ottla_client::TopicPartition;
use ottla_protocol::jobs::{JobState, JobStatus, forwarding_group};
use ottla_protocol::{LeaderEpoch, Offset, TopicId};
use ottla_replication::{Partition, PartitionWaiter};
use tokio::time::{Instant, sleep, timeout};

use crate::delivery::{Delivery, DeliveryError};
use crate::mover::{Backlog, StepRequest};
use crate::service::{JobRunner, POLL_INTERVAL};
use crate::session::Session;
use crate::settings::{JobSettings, JobWork};

const RETRY_DELAY_MIN: Duration = Duration::from_millis(20);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// A job is shown as waiting when it has failed for this long. A failover takes less.
const FAILURE_GRACE: Duration = Duration::from_secs(3);
/// How often a position is committed if no record is delivered with it.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// While records arrive that are not due yet, the job looks at them at most this often.
const ARRIVAL_PAUSE: Duration = Duration::from_millis(5);

pub(crate) struct Instance {
    pub(crate) runner: Arc<JobRunner>,
    pub(crate) topic_id: TopicId,
    pub(crate) name: TopicPartition,
    pub(crate) group: String,
    pub(crate) partition: Partition,
    pub(crate) epoch: LeaderEpoch,
}

/// What the loop remembers.
#[derive(Default)]
struct Progress {
    session: Option<Session>,
    delivery: Delivery,
    /// The last stable offset at the last step, and when the next step is due without new records.
    planned: Option<(Offset, i64)>,
    failing_since: Option<Instant>,
    backlog: Option<Backlog>,
    /// When the backlog was counted, and the log's start and last stable offset then. They are `None` if a step has followed.
    counted: Option<(Instant, Option<(Offset, Offset)>)>,
    reason: Option<String>,
}

impl Instance {
    /// Returns `None` if this broker is not the leader.
    pub(crate) fn new(
        runner: &Arc<JobRunner>,
        (topic_id, number): (TopicId, i32),
        partition: Partition,
    ) -> Option<Instance> {
        let epoch = partition.leading_epoch()?;
        let topic = Arc::clone(
            &runner
                .broker
                .metadata_cache
                .current()
                .topic_by_id(topic_id)?
                .name,
        );
        let (group, name) = (forwarding_group(&topic), TopicPartition::new(topic, number));
        Some(Instance {
            runner: Arc::clone(runner),
            topic_id,
            name,
            group,
            partition,
            epoch,
        })
    }

    pub(crate) async fn run(self, waiter: &PartitionWaiter) {
        let mut progress = Progress::default();
        self.runner
            .broker
            .jobs
            .statuses
            .lock()
            .insert(self.status_key(), JobStatus::default());
        while let Some(settings) = self.settings() {
            match self.advance(&settings, &mut progress).await {
                Ok(wait) => {
                    progress.failing_since = None;
                    self.publish(&settings, &mut progress, None);
                    if !wait.is_zero() {
                        sleep(wait.min(ARRIVAL_PAUSE)).await;
                        let _ = timeout(
                            wait.saturating_sub(ARRIVAL_PAUSE),
                            waiter.wait_for_progress(),
                        )
                        .await;
                    }
                }
                Err(error) => {
                    tracing::debug!(partition = %self.name, %error, "A job has failed, and starts again");
                    (progress.session, progress.planned) = (None, None);
                    let failing_for = progress
                        .failing_since
                        .get_or_insert_with(Instant::now)
                        .elapsed();
                    if failing_for >= FAILURE_GRACE {
                        self.publish(&settings, &mut progress, Some(error));
                    }
                    sleep((failing_for / 8).clamp(RETRY_DELAY_MIN, RETRY_DELAY_MAX)).await;
                }
            }
        }
    }

    /// Returns `None` if the job must stop here.
    fn settings(&self) -> Option<JobSettings> {
        let replica = self.runner.replica(self.topic_id, self.name.partition)?;
        let leads = replica.partition.is_same_instance(&self.partition)
            && self.partition.leading_epoch() == Some(self.epoch);
        JobSettings::read(
            &self.runner.broker,
            (self.topic_id, self.name.partition),
            &replica.settings,
        )
        .filter(|_| leads)
    }

    /// Proves that no other broker had become the leader when it was called.
    pub(crate) async fn confirm_leadership(&self) -> Result<(), String> {
        let leads = self.partition.confirm_leadership().await
            && self.partition.leading_epoch() == Some(self.epoch);
        leads.then_some(()).ok_or_else(|| {
            format!(
                "the leader of {} cannot reach a majority of its replicas",
                self.name
            )
        })
    }

    /// Returns how long there is nothing to do, unless records arrive.
    async fn advance(
        &self,
        settings: &JobSettings,
        progress: &mut Progress,
    ) -> Result<Duration, String> {
        // The offsets can be reset while the job is paused.
        let mut session = match progress
            .session
            .take()
            .filter(|it| it.is_paused == settings.is_paused)
        {
            Some(session) => session,
            None => {
                (progress.planned, progress.counted) = (None, None);
                Session::open(self, settings.is_paused).await?
            }
        };
        let mut wait = POLL_INTERVAL;
        if let Some(work) = settings.work.as_ref().ok().filter(|_| !settings.is_paused) {
            match self.step(work, &mut session, progress).await {
                Ok(until_next) => wait = wait.min(until_next),
                Err(DeliveryError::Rejected) => return Ok(RETRY_DELAY_MIN),
                Err(DeliveryError::Failed(error)) => return Err(error),
            }
        }
        let watermarks = self.partition.watermarks();
        let offsets = Some((watermarks.log_start_offset, watermarks.last_stable_offset));
        if progress
            .counted
            .is_none_or(|(at, counted)| counted != offsets && at.elapsed() >= POLL_INTERVAL)
        {
            progress.backlog = Some(
                session
                    .with_mover(self, |mover, log| mover.backlog(log))
                    .await?,
            );
            progress.counted = Some((Instant::now(), offsets));
        }
        progress.session = Some(session);
        Ok(wait)
    }

    async fn step(
        &self,
        work: &JobWork,
        session: &mut Session,
        progress: &mut Progress,
    ) -> Result<Duration, DeliveryError> {
        let (broker, delivery) = (&self.runner.broker, &mut progress.delivery);
        let until = |due_ms: i64| {
            Duration::from_millis(
                due_ms
                    .saturating_sub(broker.cluster_time_ms())
                    .try_into()
                    .unwrap_or(0),
            )
        };
        let stable_end = self.partition.watermarks().last_stable_offset;
        let is_unblocked = delivery.reconsider(work);
        let must_save =
            session.has_unsaved_progress() && session.saved_at.elapsed() >= SAVE_INTERVAL;
        if let Some((end, due_ms)) = progress.planned
            && (end, is_unblocked, must_save) == (stable_end, false, false)
            && !until(due_ms).is_zero()
        {
            return Ok(until(due_ms));
        }
        let _turn = self.runner.transactions.acquire().await;
        let request = StepRequest {
            now_ms: broker.cluster_time_ms(),
            records_max: delivery.records_max(),
            blocked: delivery.blocked(work),
            is_by_key: work.is_by_key,
        };
        let now_ms = request.now_ms;
        let step = session
            .with_mover(self, move |mover, log| mover.step(log, &request))
            .await?;
        if let Some(end) = step.depends_on_log_below {
            // A cancellation that any leader has acknowledged before the due time is in this log.
            self.confirm_leadership().await?;
            session.wait_until_committed(self, end).await?;
        }
        (delivery.blocked_at, progress.planned) =
            (step.blocked_at, Some((stable_end, step.next_ms)));
        progress.counted.iter_mut().for_each(|it| it.1 = None);
        session.has_canceled |= step.canceled > 0;
        if !step.records.is_empty() || must_save {
            delivery
                .send(self, session, work, (&step.records, now_ms))
                .await?;
        }
        self.runner.metrics.canceled.add(step.canceled);
        Ok(until(step.next_ms))
    }

    fn publish(&self, settings: &JobSettings, progress: &mut Progress, error: Option<String>) {
        let rejection = progress
            .delivery
            .rejection(&self.name)
            .filter(|_| settings.work.is_ok());
        let reason = settings
            .work
            .as_ref()
            .err()
            .cloned()
            .or(error)
            .or(rejection.as_ref().map(|it| it.1.clone()));
        let state = match &reason {
            // It counts as paused only when its last transaction has ended.
            _ if settings.is_paused && progress.session.is_some() => JobState::Paused,
            Some(_) => JobState::Waiting,
            None => JobState::Running,
        };
        let reason = reason.filter(|_| state == JobState::Waiting);
        match (&progress.reason, &reason) {
            (None, Some(reason)) => {
                tracing::warn!(partition = %self.name, ?reason, "Records are not being forwarded; they keep waiting")
            }
            (Some(_), None) if state == JobState::Running => {
                tracing::info!(partition = %self.name, "Records are being forwarded again")
            }
            _ => {}
        }
        progress.reason.clone_from(&reason);
        let status = JobStatus {
            state,
            reason,
            rejected_offset: rejection.map(|it| it.0),
            principal: settings.principal.clone(),
            pending_records: progress.backlog.map(|it| it.records),
            next_due_ms: progress.backlog.and_then(|it| it.next_due_ms),
        };
        self.runner
            .broker
            .jobs
            .statuses
            .lock()
            .insert(self.status_key(), status);
    }

    fn status_key(&self) -> (String, i32) {
        (self.group.clone(), self.name.partition)
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.runner
            .broker
            .jobs
            .statuses
            .lock()
            .remove(&self.status_key());
    }
}
