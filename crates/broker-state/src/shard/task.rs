//! The task that owns a state machine.
//!
//! It replays the log, and while its broker leads the partition it runs one step for each request: the step's records
//! are appended as one batch at exactly the expected offset, and its reply waits for their commit. When a batch is
//! committed, the follower is notified first; only then are the replies that depend on it sent. When a batch fails, all
//! uncommitted state is discarded and the log is loaded again. The same happens when another broker becomes leader,
//! which then gets the requests.
//!
//! The machine's time starts at the wall clock when the shard starts and then advances monotonically: a jump of the
//! wall clock ends no session.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, pending};
use ottla_platform::clock::Clock;
use ottla_platform::work::blocking;
use ottla_protocol::LeaderEpoch;
use ottla_replication::{AppendError, AppendTicket, AppendedBatch, Partition, PartitionWaiter};
use ottla_statemachine::{
    Offset, Overflow, ReleasedReply, Replay, Runner, RunnerLimits, StartedRunner, StepEffects,
    StepError, Timestamp,
};
use ottla_storage::{AppendCondition, ReadError};
use tokio::sync::{mpsc, oneshot};

use super::handle::{ReplySender, ShardRequest, ShardRequestQueue};
use super::log::{self, ShardLogError};
use super::machine::{LoggedStateMachine, MetadataFeed, StateObserver};

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::shard::task";

/// Pause before the log is loaded again after a failed append.
const RELOAD_BACKOFF: Duration = Duration::from_millis(100);

/// How often the load of a corrupt log is tried, and the pause before each: another replica may repair it.
const CORRUPT_LOG_RETRIES: u32 = 20;
const CORRUPT_LOG_BACKOFF: Duration = Duration::from_millis(500);

/// What a shard needs besides its requests.
pub struct ShardOptions<M: LoggedStateMachine, F> {
    /// The partition that holds the log.
    pub partition: Partition,
    /// The state of an empty log.
    pub initial_state: M::State,
    /// Receives each committed state.
    pub observer: F,
    pub feed: Option<MetadataFeed<M>>,
    pub clock: Arc<dyn Clock>,
    /// Limits of the state machine.
    pub limits: RunnerLimits,
}

/// A state machine on its partition, before its task runs.
pub struct Shard<M: LoggedStateMachine, F> {
    options: ShardOptions<M, F>,
    time: SteadyTime,
    requests: mpsc::Receiver<ShardRequest<M>>,
}

impl<M: LoggedStateMachine, F: StateObserver<M>> Shard<M, F>
where
    M::State: Clone,
{
    /// A shard that processes these requests.
    pub fn new(options: ShardOptions<M, F>, requests: ShardRequestQueue<M>) -> Self {
        Shard {
            time: SteadyTime::new(Arc::clone(&options.clock)),
            requests: requests.bind(&options.partition),
            options,
        }
    }

    /// Replays the committed records.
    ///
    /// # Errors
    /// The log cannot be replayed.
    pub async fn load(&self) -> Result<Replay<M>, ShardLogError> {
        let empty = Replay::new(self.options.initial_state.clone(), Offset::ZERO);
        self.load_from(empty).await
    }

    /// Replays what was committed since; corrupt data, as soon as it is repaired.
    async fn load_from(&self, mut replay: Replay<M>) -> Result<Replay<M>, ShardLogError> {
        let name = self.options.partition.log().name();
        let mut tries_left = CORRUPT_LOG_RETRIES;
        loop {
            let partition = self.options.partition.clone();
            let loading =
                blocking(move || (log::replay_committed(&partition, &mut replay), replay));
            let ended = |error| ShardLogError::Read(ReadError::Io(error));
            let (loaded, back) = loading.await.map_err(ended)?;
            replay = back;
            match loaded {
                Err(error) if error.is_corruption() && tries_left > 0 => {
                    tracing::warn!(
                        target: LOGGER, partition = %name, %error,
                        "Could not load coordinator or metadata state because the log is corrupt; retrying, \
                         since the log may be repaired from another replica"
                    );
                    tries_left -= 1;
                    tokio::time::sleep(CORRUPT_LOG_BACKOFF).await;
                }
                // What was not replayed may have deleted some of the state so far.
                Err(ShardLogError::Read(ReadError::OffsetOutOfRange {
                    log_start_offset, ..
                })) if M::IS_PRUNED && log_start_offset > replay.next_offset() => {
                    replay = Replay::new(self.options.initial_state.clone(), log_start_offset);
                }
                // The log was shortened while it was read.
                Err(ShardLogError::Read(ReadError::OffsetOutOfRange { .. }))
                    if log::lacks_snapshot(self.options.partition.log(), &replay) => {}
                Err(error) => return Err(error),
                Ok(()) => return Ok(replay),
            }
        }
    }

    /// Replays the log and notifies the follower, and processes requests whenever this broker leads the partition,
    /// until it is stopped. Requests that have no reply by then get none.
    ///
    /// # Errors
    /// The log cannot be replayed any more.
    pub async fn run(
        mut self,
        loaded: Replay<M>,
        mut stop: oneshot::Receiver<()>,
    ) -> Result<(), ShardLogError> {
        let mut replay = loaded;
        while let Some((epoch, followed)) = self.follow(replay, &mut stop).await? {
            let mut leading = LeadingMachine::begin(&self.options, &self.time, epoch, followed);
            let failure = tokio::select! {
                biased;
                _ = &mut stop => return Ok(()),
                failure = leading.lead(&mut self.requests) => failure,
            };
            drop(leading);
            let partition = self.options.partition.log().name();
            match failure {
                StopReason::LostLeadership => {
                    tracing::info!(
                        target: LOGGER, %partition,
                        "Lost leadership of an internal partition, so this broker no longer manages the \
                         groups, transactions or cluster metadata stored in it; the next leader takes over"
                    )
                }
                StopReason::Closed => return Ok(()),
                StopReason::Append(_) | StopReason::Overflow(_) => {
                    tracing::warn!(
                        target: LOGGER, %partition, %failure,
                        "Could not write a coordinator or metadata change to the log, so pending requests \
                         fail and the last committed state is reloaded; check the free disk space if this \
                         recurs"
                    );
                }
            }
            tokio::select! {
                _ = &mut stop => return Ok(()),
                () = tokio::time::sleep(RELOAD_BACKOFF) => {}
            }
            replay = self.load().await?;
        }
        Ok(())
    }

    /// Replays what is committed and notifies the follower, until this broker leads. Returns the leader epoch and all
    /// that was committed before it; `None` if stopped, or if no handle for requests is left.
    async fn follow(
        &mut self,
        mut replay: Replay<M>,
        stop: &mut oneshot::Receiver<()>,
    ) -> Result<Option<(LeaderEpoch, Replay<M>)>, ShardLogError> {
        let waiter = PartitionWaiter::new();
        let _registration = self.options.partition.register_waiter(&waiter);
        let mut notified = None;
        loop {
            // Read first: what is loaded afterwards then contains all that was committed before that epoch.
            let epoch = self.options.partition.leading_epoch();
            replay = self.load_from(replay).await?;
            let end = replay.next_offset();
            // Such a state may be older than the one that the follower has.
            let is_outdated = log::lacks_snapshot(self.options.partition.log(), &replay);
            if !is_outdated && notified.replace(end) != Some(end) {
                let follower = &self.options.observer;
                follower
                    .on_commit(follower.snapshot(replay.state()), end)
                    .await;
            }
            match epoch {
                Some(epoch) if !is_outdated => return Ok(Some((epoch, replay))),
                Some(_) if self.options.partition.leading_epoch() == epoch => {
                    let start = self.options.partition.watermarks().log_start_offset;
                    return Err(ShardLogError::NoSnapshot { start });
                }
                Some(_) | None => {}
            }
            tokio::select! {
                biased;
                _ = &mut *stop => return Ok(None),
                () = waiter.wait_for_progress() => {}
                // A dropped request reports to its requester that it has to try elsewhere.
                request = self.requests.recv() => if request.is_none() { return Ok(None) },
            }
        }
    }
}

/// The wall clock at the start plus the monotonic time since.
pub(crate) struct SteadyTime {
    clock: Arc<dyn Clock>,
    began_ms: i64,
    began: Duration,
}

impl SteadyTime {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        SteadyTime {
            began_ms: clock.now_ms(),
            began: clock.monotonic(),
            clock,
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        let passed = self.clock.monotonic().saturating_sub(self.began);
        let passed_ms = i64::try_from(passed.as_millis()).unwrap_or(i64::MAX);
        Timestamp(self.began_ms.saturating_add(passed_ms))
    }
}

/// Why leading ended.
#[derive(Debug, thiserror::Error)]
enum StopReason {
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    Overflow(#[from] Overflow),
    #[error("the coordinator or controller on this broker is shutting down")]
    Closed,
    #[error("this broker is no longer the leader")]
    LostLeadership,
}

/// The state machine while this broker leads its partition.
struct LeadingMachine<'a, M: LoggedStateMachine, F: StateObserver<M>> {
    options: &'a ShardOptions<M, F>,
    time: &'a SteadyTime,
    term: LeaderEpoch,
    runner: Runner<M, ReplySender<M>>,
    /// Batches that are not committed yet, oldest first.
    uncommitted: VecDeque<UncommittedBatch<F::Snapshot>>,
    /// A failure that has not been returned by `lead` yet.
    failure: Option<StopReason>,
    /// How much of the cluster metadata the machine has been told.
    fed: Option<Offset>,
}

/// A batch that is not committed yet.
struct UncommittedBatch<K> {
    ticket: AppendTicket,
    end: Offset,
    /// What the follower needs of the state once it is committed.
    mark: K,
}

impl<'a, M: LoggedStateMachine, F: StateObserver<M>> LeadingMachine<'a, M, F> {
    fn begin(
        options: &'a ShardOptions<M, F>,
        time: &'a SteadyTime,
        term: LeaderEpoch,
        replay: Replay<M>,
    ) -> Self {
        let committed = replay.next_offset();
        let StartedRunner { runner, step } =
            replay.into_leader(time.now(), committed, options.limits);
        let mut leading = LeadingMachine {
            options,
            time,
            term,
            runner,
            uncommitted: VecDeque::new(),
            failure: None,
            fed: None,
        };
        leading.take(step);
        leading.feed();
        leading
    }

    /// So no step sees older metadata than the handler of its request did.
    fn feed(&mut self) {
        let feed = self.options.feed.as_ref();
        if let Some(input) = feed.and_then(|feed| feed(&mut self.fed)) {
            let step = self.runner.inform(self.time.now(), input);
            self.take(step);
        }
    }

    async fn lead(&mut self, requests: &mut mpsc::Receiver<ShardRequest<M>>) -> StopReason {
        let leadership_lost = self.options.partition.wait_until_leadership_lost(self.term);
        tokio::pin!(leadership_lost);
        loop {
            if let Some(failure) = self.failure.take() {
                return failure;
            }
            let due = self.until_due();
            tokio::select! {
                biased;
                appended = next_commit(&mut self.uncommitted) => {
                    if let Err(failure) = self.committed(appended).await {
                        return failure;
                    }
                }
                () = &mut leadership_lost => return StopReason::LostLeadership,
                () = wait(due) => self.fire_timer(),
                request = requests.recv() => match request {
                    Some(request) => self.process_if_leading(request).await,
                    None => return StopReason::Closed,
                },
            }
        }
    }

    /// Time until the next timer is due, if there is one.
    fn until_due(&self) -> Option<Duration> {
        let deadline = self.runner.next_deadline()?;
        let left_ms = deadline.0.saturating_sub(self.time.now().0);
        Some(Duration::from_millis(u64::try_from(left_ms).unwrap_or(0)))
    }

    fn fire_timer(&mut self) {
        self.feed();
        if let Some(step) = self.runner.fire_timer(self.time.now()) {
            self.take(step);
        }
    }

    /// Processes a request, unless another broker may lead, so that the state here may be outdated, or may have led
    /// since the request was made, so that the request may be outdated. Dropping it reports to the requester that it
    /// has to try elsewhere.
    async fn process_if_leading(&mut self, request: ShardRequest<M>) {
        if let Some((epoch, moment)) = request.made
            && epoch == self.term
            && self.options.partition.confirm_leadership_at(moment).await
        {
            self.process(request);
        }
    }

    fn process(
        &mut self,
        ShardRequest {
            input,
            reply_to: requester,
            ..
        }: ShardRequest<M>,
    ) {
        self.feed();
        match self.runner.step(self.time.now(), input, requester) {
            Ok(step) => self.apply(step),
            // Dropping `requester` tells it that it has to retry.
            Err(StepError::Busy { .. }) => {}
            Err(StepError::Overflow(overflow)) => self.failure = Some(overflow.into()),
        }
    }

    fn take(&mut self, step: Result<StepEffects<M, ReplySender<M>>, Overflow>) {
        match step {
            Ok(step) => self.apply(step),
            Err(overflow) => self.failure = Some(overflow.into()),
        }
    }

    fn apply(&mut self, step: StepEffects<M, ReplySender<M>>) {
        if let Some(append) = step.append {
            assert!(
                self.uncommitted
                    .back()
                    .is_none_or(|last| last.end <= append.base_offset),
                "uncommitted batches ascend by offset"
            );
            let batch = log::batch_of_step::<M>(&append.records, self.options.clock.now_ms());
            let condition = AppendCondition {
                term: Some(self.term),
                base_offset: Some(append.base_offset),
                epoch_per_transaction: false,
                ..AppendCondition::default()
            };
            self.uncommitted.push_back(UncommittedBatch {
                ticket: self.options.partition.propose(batch, Some(condition)),
                end: append.base_offset.plus(append.records.len()),
                mark: self.options.observer.snapshot(self.runner.state()),
            });
        }
        send_replies::<M>(step.replies);
    }

    async fn committed(
        &mut self,
        appended: Result<AppendedBatch, AppendError>,
    ) -> Result<(), StopReason> {
        appended?;
        let UncommittedBatch { end, mark, .. } = self
            .uncommitted
            .pop_front()
            .expect("the oldest batch was just awaited");
        let replies = self.runner.advance_commit(end);
        self.options.observer.on_commit(mark, end).await;
        send_replies::<M>(replies);
        Ok(())
    }
}

/// Waits for this long; forever for `None`.
fn wait(due: Option<Duration>) -> impl Future<Output = ()> {
    match due {
        Some(left) => Either::Left(tokio::time::sleep(left)),
        None => Either::Right(pending()),
    }
}

/// Waits for the oldest batch; forever if there is none.
fn next_commit<K>(
    uncommitted: &mut VecDeque<UncommittedBatch<K>>,
) -> impl Future<Output = Result<AppendedBatch, AppendError>> {
    match uncommitted.front_mut() {
        Some(oldest) => Either::Left(&mut oldest.ticket),
        None => Either::Right(pending()),
    }
}

fn send_replies<M: LoggedStateMachine>(replies: Vec<ReleasedReply<ReplySender<M>, M::Reply>>) {
    for ReleasedReply { token, reply, .. } in replies {
        // The requester may be gone.
        let _ = token.send(reply);
    }
}
