//! The loop of a function in one partition.
//!
//! After any error the session is dropped, and the next one begins at the committed position. A step that a target rejects
//! is repeated, and the records that have caused the rejection then fail.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::IfMissing;
use ottla_client::consumer::FetchedRecords;
use ottla_client::transaction::TransactionalProducer;
use ottla_job_rules::function::batches::FunctionOutput;
use ottla_job_rules::function::failures::FailureStreak;
use ottla_job_rules::output::codec_for_copies;
use ottla_job_rules::position::Position;
use ottla_metadata::image::Configs;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::extensions::function_state::state_retention_ms;
use ottla_protocol::extensions::job_definition::{FunctionDefinition, JobDefinition};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::KeptPosition;
use ottla_replication::PartitionWaiter;
use tokio::time::{Instant, sleep, timeout};

use super::commit::{CommitError, commit};
use super::index_by_field::key_objection;
use super::plan::{Downstream, plan};
use super::state::{self, FunctionState};
use super::state_cache::StateCache;
use super::state_position::PositionFinder;
use super::state_step::{StateStep, learn_from_target};
use super::status::publish_status;
use super::step::{BlockedRecord, Rejection, StepOutput, StepPlan};
use crate::ancestors::AncestorWait;
use crate::defined::{DefinedSettings, job_input, with_schemas};
use crate::failure::JobError;
use crate::instance::{Instance, SAVE_INTERVAL};
use crate::reading::fetch_committed;
use crate::repeats::{EarlierResults, ResultOrder};
use crate::service::POLL_INTERVAL;
use crate::settings::check_transactions;
use crate::status::{Failing, RETRY_DELAY_MIN};

/// A record that blocks its partition is tried again this often, if a schema or the config of a topic is the cause.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Each step is a transaction, which costs the brokers more than moving a megabyte. A fetch of this size usually fits in a step.
const FETCH_BYTES: i32 = 2 << 20;

pub(super) struct FunctionSession {
    producer: TransactionalProducer,
    is_paused: bool,
    pub(super) next: Offset,
    /// It is `None` if the function has never committed a position.
    saved: Option<Offset>,
    saved_at: Instant,
    pub(super) opened_ms: i64,
    ancestors: AncestorWait,
    pub(super) earlier: EarlierResults,
    /// The committed position with which the session has begun.
    opened_at: Position,
    /// A stateful function has it from its first step on.
    state: Option<FunctionState>,
}

/// What outlasts a session.
#[derive(Default)]
pub(super) struct Progress {
    /// Any change of them gives a failed record another attempt.
    configs: Arc<Configs>,
    pub(super) rejections: BTreeMap<Offset, Rejection>,
    /// Steps have one record each up to this offset.
    pub(super) single_below: Offset,
    pub(super) streak: FailureStreak,
    has_started: bool,
    /// The deleted records below this offset are reported. A session that fails before its commit finds them again.
    reported_below: Offset,
    pub(super) downstream: Option<Downstream>,
    /// With the time of the next attempt, if there is to be one.
    blocked: Option<(BlockedRecord, Option<Instant>)>,
    /// Only [`PlantedBug::CacheSurvivesAbort`] sets it.
    stale_cache: Option<StateCache>,
}

pub(super) struct FunctionWork<'a> {
    principal: &'a JobPrincipal,
    pub(super) function: &'a FunctionDefinition,
    pub(super) configs: &'a Configs,
}

pub(crate) async fn run(job: Instance) {
    let waiter = PartitionWaiter::new();
    let _registration = job.partition.register_waiter(&waiter);
    let (mut session, mut progress, mut failing) = (None, Progress::default(), Failing::default());
    while let Some(settings) = settings_of(&job) {
        progress.follow(&settings);
        match advance(&job, &settings, &mut session, &mut progress).await {
            Ok(has_more) => {
                failing.end();
                publish(&job, &settings, (session.as_ref(), &progress), None);
                if progress.blocked.is_some() || settings.is_paused || settings.work.is_err() {
                    sleep(POLL_INTERVAL).await;
                } else if !has_more {
                    let _ = timeout(POLL_INTERVAL, waiter.wait_for_progress()).await;
                }
            }
            Err(CommitError::Rejected(_)) => sleep(RETRY_DELAY_MIN).await,
            Err(CommitError::Failed(error)) => {
                tracing::debug!(partition = %job.name, group = job.group, %error, "A function has failed, and starts again");
                let delay = failing.note_error(&error);
                if failing.is_lasting() {
                    publish(&job, &settings, (None, &progress), Some(&error));
                }
                sleep(delay).await;
            }
        }
    }
    job.count_lost_with_topic(&job.runner.metrics.function_expired);
}

/// Returns `None` if the function must stop here.
fn settings_of(job: &Instance) -> Option<DefinedSettings> {
    let mut settings = job
        .replica()
        .and_then(|_| DefinedSettings::read(&job.runner.broker, &job.group))?;
    settings.work = settings
        .work
        .and_then(|it| check_transactions(&job.runner.broker).map(|()| it))
        .and_then(|it| {
            state::obstacle(
                &job.runner.broker.metadata_cache.current(),
                &settings.configs,
            )
            .map_or(Ok(it), Err)
        });
    let is_other_job = job_input(&settings.configs, job.is_redrive) != Some(&job.name.topic)
        || matches!(
            settings.work,
            Ok((_, JobDefinition::Push(_) | JobDefinition::Capture(_)))
        );
    (!is_other_job).then_some(settings)
}

impl Progress {
    fn follow(&mut self, settings: &DefinedSettings) {
        if !Arc::ptr_eq(&self.configs, &settings.configs) {
            let blocked = self.blocked.take().map(|it| (it.0, Some(Instant::now())));
            *self = Progress {
                configs: Arc::clone(&settings.configs),
                blocked,
                reported_below: self.reported_below,
                has_started: self.has_started,
                ..Progress::default()
            };
        }
    }
}

/// Returns whether more records may be waiting. After an error, `kept` is `None`.
async fn advance(
    job: &Instance,
    settings: &DefinedSettings,
    kept: &mut Option<FunctionSession>,
    progress: &mut Progress,
) -> Result<bool, CommitError> {
    let work = match (&settings.work, settings.is_paused) {
        (Ok((principal, JobDefinition::Function(function))), false) => Some(FunctionWork {
            principal,
            function,
            configs: &settings.configs,
        }),
        _ => None,
    };
    let stateful = work.as_ref().filter(|it| it.function.is_stateful);
    let finder = match stateful
        .filter(|_| kept.is_none() && PlantedBug::StateReadBeforeFencing.is_active())
    {
        Some(work) => Some(Box::pin(work.read_target(job)).await?),
        None => None,
    };
    // The offsets can be reset while the job is paused.
    let mut session = match kept.take().filter(|it| it.is_paused == settings.is_paused) {
        Some(session) => session,
        None => {
            let (producer, position, committed) = job.open_producer().await?;
            let (next, is_paused) = (position.seen(), settings.is_paused);
            FunctionSession {
                producer,
                is_paused,
                next,
                saved: committed.map(|_| next),
                saved_at: Instant::now(),
                opened_ms: job.runner.broker.clock.now_ms(),
                ancestors: AncestorWait::default(),
                earlier: EarlierResults::new(job, position.clone(), ResultOrder::ByOffset),
                opened_at: position,
                state: None,
            }
        }
    };
    // The first step can take minutes, during which the job should not appear to be starting.
    if !std::mem::replace(&mut progress.has_started, true) {
        publish(job, settings, (Some(&session), progress), None);
    }
    if let Some(work) = stateful.filter(|_| session.state.is_none()) {
        Box::pin(open_state(job, work, finder, &mut session, progress)).await?;
    }
    let stepped = match &work {
        Some(work) => Box::pin(step(job, work, &mut session, progress)).await,
        None => Ok(false),
    };
    if stepped.is_ok() {
        *kept = Some(session);
    } else if PlantedBug::CacheSurvivesAbort.is_active() {
        progress.stale_cache = session.state.map(|it| it.cache);
    }
    stepped
}

impl<'a> FunctionWork<'a> {
    async fn read_target(&self, job: &'a Instance) -> Result<PositionFinder<'a>, JobError> {
        PositionFinder::read(
            job,
            self.principal,
            (self.configs, &self.function.targets[0]),
        )
        .await
    }
}

/// Finds the true position of a stateful function. If that is not the committed one, it is committed before any result is
/// written, because an aborted transaction would change the end of the target.
async fn open_state<'a>(
    job: &'a Instance,
    work: &FunctionWork<'a>,
    finder: Option<PositionFinder<'a>>,
    session: &mut FunctionSession,
    progress: &mut Progress,
) -> Result<(), CommitError> {
    let finder = match finder {
        Some(finder) => finder,
        None => work.read_target(job).await?,
    };
    let mut mark = finder
        .resume(&session.opened_at, session.saved.is_none())
        .await?
        .map_err(|(conflict, offsets)| {
            let mut position = Position::starting_at(*offsets.start());
            position.state = Some(finder.end.mark(*offsets.start()));
            let metadata = job.offset_to_commit(&session.producer, position).metadata;
            JobError::DoubtfulState {
                target: finder.target.clone(),
                conflict,
                kept_position: Box::new(KeptPosition { offsets, metadata }),
            }
        })?;
    let plan = Arc::new(plan(job, work, session, progress)?);
    if let Some(newest) = finder.end.newest {
        learn_from_target((job, work.principal), &plan, newest).await?;
    }
    if session.saved.is_none() && mark.last == Offset::NONE {
        session.next = mark.next;
    }
    if session.opened_at.state != Some(mark) || session.next != mark.next {
        if session.next != mark.next {
            tracing::info!(
                partition = %job.name, group = job.group, committed = session.next.0, offset = mark.next.0,
                "A stateful function continues after the newest result in its target, instead of at its committed offset"
            );
        }
        let _turn = job.runner.transactions.acquire().await;
        commit(
            job,
            (&mut session.producer, work.principal),
            (FunctionOutput::default(), &plan.routes),
            (mark.next, Some(&mut mark)),
        )
        .await?;
        (session.next, session.saved) = (mark.next, Some(mark.next));
    }
    let state = session.state.insert(FunctionState::new(
        job,
        (finder.target, finder.target_id),
        mark,
    ));
    if let Some(cache) = progress.stale_cache.take() {
        state.cache = cache;
    }
    Ok(())
}

async fn step(
    job: &Instance,
    work: &FunctionWork<'_>,
    session: &mut FunctionSession,
    progress: &mut Progress,
) -> Result<bool, CommitError> {
    if let Some(state) = &mut session.state {
        state.check_target(&job.runner.broker.metadata_cache.current())?;
        state.cache.trim();
        // The position must say so before retention deletes anything, even if no record arrives.
        if state_retention_ms(work.configs).is_some() && state.mark.start != Offset::MAX {
            (state.mark.start, session.saved) = (Offset::MAX, Some(Offset::NONE));
        }
    }
    if Box::pin(session.earlier.search(job)).await? {
        return Ok(true);
    }
    let watermarks = job.partition.watermarks();
    // The next session asks for a decision.
    if session.state.is_some() && session.next < watermarks.log_start_offset {
        return Err(JobError::NoRecords(job.name.clone(), session.next).into());
    }
    skip_deleted(job, session, progress, watermarks.log_start_offset);
    progress.blocked.take_if(|it| it.0.offset < session.next);
    let is_blocked = progress.blocked.as_ref().is_some_and(|(record, retry_at)| {
        record.offset == session.next && retry_at.is_none_or(|it| Instant::now() < it)
    });
    let must_save =
        session.saved != Some(session.next) && session.saved_at.elapsed() >= SAVE_INTERVAL;
    let mut has_records = !is_blocked && session.next < watermarks.last_stable_offset;
    if has_records && session.next == watermarks.log_start_offset {
        let (owner, place) = ((&*job.group, JobKind::Function), (&job.name, session.next));
        let waiting = session.ancestors.is_over(&job.runner, owner, place);
        has_records = waiting.await.map_err(JobError::from)?;
    }
    if !has_records && !must_save {
        return Ok(false);
    }
    let plan = Arc::new(plan(job, work, session, progress)?);
    let (step, _turn) = if has_records {
        let (step, turn) =
            process(job, work, &plan, (session.next, session.state.as_mut())).await?;
        (Some(step), Some(turn))
    } else {
        (None, job.runner.transactions.acquire().await.ok())
    };
    let (next, output, step) = match step {
        Some(mut step) => (step.next, std::mem::take(&mut step.output), Some(step)),
        None => (session.next, FunctionOutput::default(), None),
    };
    for (target, number) in output.batches.keys() {
        let topic = plan.routes.topic(*target);
        session
            .earlier
            .expect(&topic.name, *number, topic.writer.as_ref());
    }
    if session.earlier.must_search() {
        return Ok(true);
    }
    if must_save
        || !output.batches.is_empty()
        || step.as_ref().is_some_and(|it| !it.skipped.is_empty())
    {
        let mut committed = commit(
            job,
            (&mut session.producer, work.principal),
            (output, &plan.routes),
            (next, session.state.as_mut().map(|it| &mut it.mark)),
        )
        .await;
        if let Err(CommitError::Rejected(rejections)) = &mut committed {
            if rejections.is_empty() {
                progress.single_below = next;
            }
            progress.rejections.append(rejections);
        }
        committed?;
        (session.saved, session.saved_at) = (Some(next), Instant::now());
    }
    session.next = next;
    Ok(step.is_some_and(|it| finish(job, it, progress)))
}

/// Someone has trimmed the topic, or has told the function to skip the records that it has missed.
fn skip_deleted(
    job: &Instance,
    session: &mut FunctionSession,
    progress: &mut Progress,
    log_start: Offset,
) {
    let lost = log_start.saturating_sub(session.next.max(progress.reported_below));
    progress.reported_below = log_start;
    if lost > 0 && session.saved.is_some() {
        job.runner.metrics.function_expired.add(lost.unsigned_abs());
        job.status.add_missed_offsets(lost.unsigned_abs());
        tracing::warn!(
            partition = %job.name, group = job.group, offsets = lost,
            "Records were deleted before a function had processed them; it continues at the log start offset"
        );
    }
    session.next = session.next.max(log_start);
}

/// Records are in memory only during a turn of the worker or of a transaction, which limits their total size.
async fn process<'a>(
    job: &'a Instance,
    work: &FunctionWork<'_>,
    plan: &Arc<StepPlan>,
    (from, mut state): (Offset, Option<&mut FunctionState>),
) -> Result<(StepOutput, tokio::sync::SemaphorePermit<'a>), JobError> {
    let runner = &job.runner;
    // This waits for the target, so it comes before the turn that the function's other partitions need.
    if let Some(state) = &mut state {
        state.refresh(job, work.principal, work.configs).await?;
    }
    let mut turn = Box::pin(runner.workers.turn(
        runner,
        &job.group,
        (work.function, work.principal),
        key_objection(&runner.broker, work.configs, work.function),
    ))
    .await
    .map_err(JobError::Worker)?;
    let (fetched, shared) = (fetch(job, work.principal, from).await?, Arc::clone(plan));
    let codecs = fetched
        .batches()
        .iter()
        .filter_map(|it| it.header.attributes.compression());
    let compression = codec_for_copies(codecs);
    let readers = runner.broker.fetches.readers.clone();
    let input = with_schemas(&runner.broker, work.principal, move |schemas| {
        shared.input(schemas, &fetched, &readers).map(Arc::new)
    })
    .await?
    .map_err(|why| JobError::unreadable(&job.name, &why))?;
    let (outcomes, with_state) = if let Some(state) = &mut state {
        let mut step = Box::pin(StateStep::run(
            (job, work.principal),
            (plan, &input),
            state,
            turn.worker(),
        ))
        .await?;
        (std::mem::take(&mut step.outcomes), Some(step))
    } else {
        let running = turn.worker().run(
            (&plan.routes.source, job.name.partition),
            &input.for_worker,
            &[],
        );
        (running.await.map_err(JobError::Worker)?, None)
    };
    let transaction = runner
        .transactions
        .acquire()
        .await
        .map_err(|_| JobError::Stopping)?;
    drop(turn);
    let (plan, shared) = (Arc::clone(plan), Arc::clone(&input));
    let mut step = with_schemas(&runner.broker, work.principal, move |schemas| {
        plan.with_codec(schemas, |codec| {
            plan.output(codec, (&shared, compression), &outcomes)
        })
    })
    .await?;
    if let Some((with_state, state)) = with_state.zip(state) {
        with_state.finish(&mut step, state);
    }
    if let Some(input) = Arc::into_inner(input) {
        input.pause(step.next);
    }
    Ok((step, transaction))
}

async fn fetch(
    job: &Instance,
    principal: &JobPrincipal,
    from: Offset,
) -> Result<FetchedRecords, JobError> {
    let fetching = job.runner.clients.with(principal, async |client| {
        let topic = client.topic(&job.name.topic, IfMissing::Fail).await?;
        let leader = Some(job.runner.broker.node_id);
        let fetched = fetch_committed(client, leader, (&job.name, from), FETCH_BYTES).await?;
        (topic.id == job.topic_id)
            .then_some(fetched)
            .ok_or_else(|| JobError::NoRecords(job.name.clone(), from))
    });
    fetching.await
}

/// Notes a step that is committed. Returns whether the partition can continue.
fn finish(job: &Instance, step: StepOutput, progress: &mut Progress) -> bool {
    let metrics = &job.runner.metrics;
    metrics.function_processed.add(step.processed);
    metrics.function_results.add(step.results);
    metrics.function_dead_letters.add(step.dead_letters);
    metrics.function_skipped.add(step.skipped.len() as u64);
    for offset in step.skipped {
        tracing::warn!(partition = %job.name, group = job.group, offset = offset.0, "Dropped a failed record, as ottla.job.skip asks");
    }
    progress.rejections = progress.rejections.split_off(&step.next);
    progress.streak = step.streak;
    progress.blocked = step.blocked.map(|record| {
        // The next attempt finds out whether the topics still reject it.
        progress.rejections.clear();
        let retry_at = record.may_pass.then(|| Instant::now() + RETRY_INTERVAL);
        (record, retry_at)
    });
    progress.blocked.is_none()
}

fn publish(
    job: &Instance,
    settings: &DefinedSettings,
    (session, progress): (Option<&FunctionSession>, &Progress),
    error: Option<&JobError>,
) {
    let blocked = progress.blocked.as_ref().map(|it| &it.0);
    publish_status(job, settings, (session.map(|it| it.next), blocked), error);
}
