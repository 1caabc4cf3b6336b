//! Runs the records of one step of a stateful function, in waves.
//!
//! A wave is one exchange with the worker. If the worker can carry the states, it has all records. Otherwise it ends before
//! the second record of any key. It also ends with a record that fails, since the worker may have carried that one's result.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::function::codec::{CodecError, FunctionCodec};
use ottla_job_rules::function::frames::{
    FunctionResult, RecordOutcome, ResultPart, record_bytes, shortened,
};
use ottla_job_rules::function::state::{
    PreviousState, StoredState, has_key, previous_format, shown_key,
};
use ottla_platform::seed::HashMap;
use ottla_protocol::Offset;
use ottla_protocol::extensions::function_state::{KEY_RULE, KeyRule};
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::{HEADER_LEN, Record};
use tokio::time::Instant;

use super::state::FunctionState;
use super::step::{StepInput, StepOutput, StepPlan};
use super::worker::FunctionWorker;
use crate::defined::with_schemas;
use crate::failure::JobError;
use crate::instance::Instance;

/// No further wave starts after this time, or when the results have this size.
const TIME_MAX: Duration = Duration::from_millis(250);
const RESULT_BYTES_MAX: usize = 3 << 20;
/// A wave ends with the decoded state that reaches this size.
const WAVE_BYTES_MAX: usize = 3 << 20;

pub(super) struct StateStep<'a> {
    job: &'a Instance,
    principal: &'a JobPrincipal,
    step: Arc<KeyedStep>,
    /// By slot. The step ends before the first record whose key has no entry.
    states: Vec<Option<StoredState>>,
    /// By slot, the offset of the last record that has changed the state.
    changed_by: Vec<Offset>,
    /// The results are complete records, so the output only copies them.
    pub(super) outcomes: Vec<RecordOutcome>,
    result_bytes: usize,
    /// The last failure was not caused by the program.
    may_pass: bool,
}

/// The records that the worker is to run, in its order.
struct KeyedStep {
    plan: Arc<StepPlan>,
    input: Arc<StepInput>,
    records: Vec<KeyedRecord>,
    /// By slot, which numbers the keys in the order of their first records.
    keys: Vec<Bytes>,
    rule: KeyRule,
}

struct KeyedRecord {
    /// Its place among the originals.
    at: usize,
    slot: Result<usize, String>,
    /// The index of the previous record with its key.
    earlier: Option<usize>,
}

struct Failure {
    reason: String,
    may_pass: bool,
}

impl<'a> StateStep<'a> {
    pub(super) async fn run(
        (job, principal): (&'a Instance, &'a JobPrincipal),
        (plan, input): (&Arc<StepPlan>, &Arc<StepInput>),
        state: &mut FunctionState,
        worker: &mut FunctionWorker,
    ) -> Result<StateStep<'a>, JobError> {
        let known = known_rule(job, plan);
        let (plan, input) = (Arc::clone(plan), Arc::clone(input));
        let step = with_schemas(&job.runner.broker, principal, move |schemas| {
            plan.with_codec(schemas, |codec| {
                KeyedStep::new(codec, (&plan, &input), known)
            })
        });
        let step = Arc::new(step.await?);
        if step.rule != known {
            share_rule(job, step.rule).await?;
        }
        let states = state.load(job, principal, &step.keys).await?;
        let is_loaded = |it: &&KeyedRecord| {
            it.slot
                .as_ref()
                .ok()
                .is_none_or(|slot| *slot < states.len())
        };
        let count = step.records.iter().take_while(is_loaded).count();
        let mut this = StateStep {
            job,
            principal,
            step,
            changed_by: vec![Offset::NONE; states.len()],
            states,
            outcomes: Vec::with_capacity(count),
            result_bytes: 0,
            may_pass: false,
        };
        let begun = Instant::now();
        while this.outcomes.len() < count {
            if let Err(Failure { reason, may_pass }) =
                this.wave(count, state.mark.last.next(), worker).await?
            {
                let offset = this.step.original(this.outcomes.len()).offset;
                this.outcomes.push(Err(shortened(&reason)));
                if !this.step.plan.skipped.contains(&offset) {
                    this.may_pass = may_pass;
                    break;
                }
            }
            if this.result_bytes >= RESULT_BYTES_MAX || begun.elapsed() >= TIME_MAX {
                break;
            }
        }
        Ok(this)
    }

    /// Puts the states into the cache as they will be when the output is committed.
    pub(super) fn finish(self, output: &mut StepOutput, state: &mut FunctionState) {
        output
            .blocked
            .iter_mut()
            .for_each(|it| it.may_pass |= self.may_pass);
        for ((key, stored), changed_by) in
            self.step.keys.iter().zip(&self.states).zip(self.changed_by)
        {
            if changed_by < output.next {
                state.cache.insert(key, stored.as_ref());
            } else {
                state.cache.remove(key);
            }
        }
        state.cache.trim();
    }

    /// Adds at least one outcome, or returns why the next record fails. The results will have at least the offset `offset_min`.
    async fn wave(
        &mut self,
        end: usize,
        offset_min: Offset,
        worker: &mut FunctionWorker,
    ) -> Result<Result<(), Failure>, JobError> {
        let (first, broker, step) = (
            self.outcomes.len(),
            &self.job.runner.broker,
            Arc::clone(&self.step),
        );
        let previous = match self.previous(first, end).await? {
            Ok(previous) => previous,
            Err(reason) => {
                return Ok(Err(Failure {
                    reason,
                    may_pass: true,
                }));
            }
        };
        let records = &step.input.for_worker[first..first + previous.len()];
        let running = worker.run(
            (&step.plan.routes.source, self.job.name.partition),
            records,
            &previous,
        );
        let outcomes = running.await.map_err(JobError::Worker)?;
        // Only a schema needs them, and with a schema no key occurs twice in a wave.
        let has_schema = !step.plan.function.target_schemas.is_empty();
        let records = step.records[first..first + outcomes.len()]
            .iter()
            .take_while(|_| has_schema);
        let states = Vec::from_iter(records.map(|it| self.states[*it.slot.as_ref().ok()?].clone()));
        let (results, failure) = with_schemas(broker, self.principal, move |schemas| {
            step.plan.with_codec(schemas, |codec| {
                let mut results = Vec::with_capacity(outcomes.len());
                let mut all = (first..).zip(&outcomes);
                let ended = all.try_for_each(|(index, it)| {
                    step.result(
                        codec,
                        (index, states.get(index - first).and_then(Option::as_ref)),
                        it,
                    )
                    .map(|it| results.push(it))
                });
                (results, ended)
            })
        })
        .await?;
        for (index, result) in (first..).zip(results) {
            if let (Some(record), Ok(slot)) = (&result, &self.step.records[index].slot) {
                self.result_bytes += record_bytes(record);
                (self.states[*slot], self.changed_by[*slot]) =
                    (StoredState::of(record, offset_min), record.offset);
            }
            self.outcomes
                .push(Ok(Vec::from_iter(result.map(as_written))));
        }
        Ok(failure)
    }

    /// The states for the wave that begins with this record, or why that record cannot be run.
    async fn previous(
        &self,
        first: usize,
        end: usize,
    ) -> Result<Result<Vec<PreviousState>, String>, JobError> {
        let step = Arc::clone(&self.step);
        if let Err(reason) = &step.records[first].slot
            && has_key(step.original(first))
        {
            return Ok(Err(reason.clone()));
        }
        let is_carried = previous_format(&step.plan.function) == Some(PartFormat::Json);
        let wanted = step.records[first..end].iter().map_while(|record| {
            match record.earlier.filter(|it| *it >= first) {
                Some(earlier) => is_carried.then(|| (Some(earlier - first), None)),
                // The program gets a chance to leave it out.
                None if !has_key(step.input.original(record.at)) => Some((None, None)),
                None => Some((None, self.states[*record.slot.as_ref().ok()?].clone())),
            }
        });
        let wanted = Vec::from_iter(wanted);
        with_schemas(&self.job.runner.broker, self.principal, move |schemas| {
            step.plan.with_codec(schemas, |codec| {
                let (mut previous, mut bytes) = (Vec::with_capacity(wanted.len()), 0);
                for (after, stored) in &wanted {
                    let given = match stored.as_ref().map(|it| codec.previous(it)).transpose() {
                        Err(error) if previous.is_empty() => {
                            return Err(format!("the state of its key cannot be read: {error}"));
                        }
                        Ok(given) if bytes < WAVE_BYTES_MAX => given,
                        _ => break,
                    };
                    bytes += given.as_ref().map_or(0, Bytes::len);
                    previous.push(after.map_or(PreviousState::Given(given), PreviousState::After));
                }
                Ok(previous)
            })
        })
        .await
    }
}

impl KeyedStep {
    fn new(
        codec: &FunctionCodec<'_>,
        (plan, input): (&Arc<StepPlan>, &Arc<StepInput>),
        rule: KeyRule,
    ) -> KeyedStep {
        let mut step = KeyedStep {
            plan: Arc::clone(plan),
            input: Arc::clone(input),
            records: Vec::with_capacity(input.for_worker.len()),
            keys: Vec::new(),
            rule,
        };
        let place = (
            plan.routes.partition,
            plan.routes.targets[0].partitions.count,
        );
        let (mut slots, mut latest) = (HashMap::default(), Vec::new());
        for at in input.to_run() {
            let slot = codec
                .state_key(input.original(at), &mut step.rule, place)
                .map(|key| {
                    *slots.entry(key).or_insert_with_key(|key| {
                        step.keys.push(key.clone());
                        latest.push(None);
                        step.keys.len() - 1
                    })
                });
            let earlier = slot
                .as_ref()
                .ok()
                .and_then(|it| latest[*it].replace(step.records.len()));
            step.records.push(KeyedRecord { at, slot, earlier });
        }
        step
    }

    fn original(&self, index: usize) -> &Record {
        self.input.original(self.records[index].at)
    }

    fn result(
        &self,
        codec: &FunctionCodec<'_>,
        (index, state): (usize, Option<&StoredState>),
        outcome: &RecordOutcome,
    ) -> Result<Option<Record>, Failure> {
        let failure = |reason: &String| Failure {
            reason: reason.clone(),
            may_pass: false,
        };
        if outcome.as_ref().is_ok_and(Vec::is_empty) {
            return Ok(None);
        }
        let key = &self.keys[*self.records[index].slot.as_ref().map_err(failure)?];
        let result = codec.state_result(
            self.original(index),
            (key, state),
            outcome.as_ref().map_err(failure)?,
        );
        let result = result.map_err(|error: CodecError| Failure {
            reason: error.to_string(),
            may_pass: error.may_pass(),
        })?;
        let target = &self.plan.routes.targets[0];
        match result.as_ref().map(|it| HEADER_LEN + record_bytes(it)) {
            Some(bytes) if bytes > target.batch_bytes_max => Err(Failure {
                reason: format!(
                    "the state of the key {} would take about {bytes} bytes, but topic {} accepts only {}: keep less in the state, \
                     or raise its max.message.bytes",
                    shown_key(key),
                    target.name,
                    target.batch_bytes_max
                ),
                may_pass: true,
            }),
            _ => Ok(result),
        }
    }
}

fn as_written(record: Record) -> FunctionResult {
    let part = |data: Option<Bytes>| data.map_or(ResultPart::Null, ResultPart::Raw);
    FunctionResult {
        topic: None,
        timestamp: record.timestamp,
        key: part(record.key),
        value: part(record.value),
        headers: Some(record.headers),
    }
}

fn known_rule(job: &Instance, plan: &StepPlan) -> KeyRule {
    plan.image
        .group_configs(&job.group)
        .and_then(KeyRule::of)
        .unwrap_or_default()
}

/// A function that takes over the state of a deleted one has to store its keys in the same way.
pub(super) async fn learn_from_target(
    (job, principal): (&Instance, &JobPrincipal),
    plan: &Arc<StepPlan>,
    result: Record,
) -> Result<(), JobError> {
    let (known, shared) = (known_rule(job, plan), Arc::clone(plan));
    let place = (
        plan.routes.partition,
        plan.routes.targets[0].partitions.count,
    );
    let learned = with_schemas(&job.runner.broker, principal, move |schemas| {
        let mut rule = known;
        let key = shared.with_codec(schemas, |codec| codec.state_key(&result, &mut rule, place));
        (key.ok() == result.key).then_some(rule)
    });
    match learned.await? {
        Some(rule) if rule == known => Ok(()),
        Some(rule) => share_rule(job, rule).await,
        None => Err(JobError::OtherKeys(TopicPartition::new(
            &*plan.routes.targets[0].name,
            job.name.partition,
        ))),
    }
}

/// The controller rejects what contradicts the keys of another partition. The next attempt then has the rule of that one.
async fn share_rule(job: &Instance, rule: KeyRule) -> Result<(), JobError> {
    let change = [AlterConfigOp {
        name: KEY_RULE.to_owned(),
        operation: ConfigOperation::Append(rule.items()),
    }];
    let group = ConfigResource::Group(job.group.clone());
    let altering =
        async |client: &Client| client.admin().alter_configs(&group, &change, false).await;
    Ok(Box::pin(
        job.runner
            .clients
            .with(&JobPrincipal::administrator(), altering),
    )
    .await?)
}
