//! The loop that forwards the records of one partition of a waiting topic.
//!
//! After any error the session is dropped, and the next one begins at the committed position. Safety does not depend on
//! this loop noticing a new leader, because that leader's session fences this one.

use std::time::Duration;

use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::JobStatus;
use ottla_replication::PartitionWaiter;
use tokio::time::{Instant, sleep, timeout};

use crate::delivery::{Delivery, DeliveryError};
use crate::failure::JobError;
use crate::instance::{Instance, SAVE_INTERVAL};
use crate::mover::{Backlog, StepRequest};
use crate::repeats::writer_for;
use crate::service::POLL_INTERVAL;
use crate::session::Session;
use crate::settings::{JobSettings, JobWork};
use crate::status::{Failing, RETRY_DELAY_MIN};

/// While records arrive that are not due yet, the job looks at them at most this often.
const ARRIVAL_PAUSE: Duration = Duration::from_millis(5);

/// What the loop remembers.
#[derive(Default)]
struct Progress {
    session: Option<Session>,
    delivery: Delivery,
    /// The last stable offset at the last step, and when the next step is due without new records.
    planned: Option<(Offset, i64)>,
    failing: Failing,
    backlog: Option<Backlog>,
    /// When the backlog was counted, and the log's start and last stable offset then. They are `None` if a step has followed.
    counted: Option<(Instant, Option<(Offset, Offset)>)>,
}

impl Instance {
    pub(crate) async fn forward(self, waiter: &PartitionWaiter) {
        let mut progress = Progress::default();
        while let Some(settings) = self.settings() {
            match self.advance(&settings, &mut progress).await {
                Ok(wait) => {
                    progress.failing.end();
                    self.publish(&settings, &progress, None);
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
                    let delay = progress.failing.note_error(&error);
                    if progress.failing.is_lasting() {
                        self.publish(&settings, &progress, Some(error.to_string()));
                    }
                    sleep(delay).await;
                }
            }
        }
    }

    /// Returns `None` if the job must stop here.
    fn settings(&self) -> Option<JobSettings> {
        let replica = self.replica()?;
        JobSettings::read(
            &self.runner.broker,
            (self.topic_id, self.name.partition),
            &replica.settings,
        )
    }

    /// Returns how long there is nothing to do, unless records arrive.
    async fn advance(
        &self,
        settings: &JobSettings,
        progress: &mut Progress,
    ) -> Result<Duration, JobError> {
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
        if Box::pin(session.earlier.search(self)).await? {
            return Ok(Duration::ZERO);
        }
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
        let (now_ms, before) = (request.now_ms, session.position().clone());
        let mut step = session
            .with_mover(self, move |mover, log| mover.step(log, &request))
            .await?;
        let (routes, target) = (&work.routes, &work.routes.target);
        // A later search relies on a stamp that is not before the mark, even if the clock has gone back.
        let writer = step.records.first().and_then(|_| {
            let (image, mark) = (broker.metadata_cache.current(), before.lowest_mark());
            writer_for(self, &image, &target.name, None, now_ms.max(mark.due_ms))
        });
        // Without stamps, the partitions do not matter, so one record stands for all.
        let routed = if writer.is_some() { usize::MAX } else { 1 };
        for record in step.records.iter().take(routed) {
            let number = routes.partition_in(target, record);
            session
                .earlier
                .expect(&target.name, number, writer.as_ref());
        }
        if session.earlier.must_search() {
            session.rewind(before);
            progress.planned = None;
            return Ok(Duration::ZERO);
        }
        let due = step.records.len();
        step.records.retain(|it| !session.earlier.take_copy(it));
        if let Some(end) = step.depends_on_log_below {
            // A cancellation that any leader has acknowledged before the due time is in this log.
            self.confirm_leadership().await?;
            session.wait_until_committed(self, end).await?;
        }
        (delivery.blocked_at, progress.planned) =
            (step.blocked_at, Some((stable_end, step.next_ms)));
        progress.counted.iter_mut().for_each(|it| it.1 = None);
        session.has_dropped |= step.canceled > 0 || step.records.len() < due;
        if !step.records.is_empty() || must_save {
            delivery
                .send(
                    self,
                    session,
                    work,
                    (&step.records, writer.as_ref(), now_ms),
                )
                .await?;
        }
        self.runner.metrics.canceled.add(step.canceled);
        Ok(until(step.next_ms))
    }

    fn publish(&self, settings: &JobSettings, progress: &Progress, error: Option<String>) {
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
        let status = JobStatus {
            reason,
            rejected_offset: rejection.map(|it| it.0),
            principal: settings.principal.clone(),
            pending_records: progress.backlog.map(|it| it.records),
            next_due_ms: progress.backlog.and_then(|it| it.next_due_ms),
            ..JobStatus::default()
        };
        // It counts as paused only when its last transaction has ended.
        self.status
            .publish(settings.is_paused && progress.session.is_some(), status);
    }
}
