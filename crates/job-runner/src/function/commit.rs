//! Writes the output of a step and the function's position in one transaction.

use std::collections::BTreeMap;
use std::mem::take;

use futures::future::join_all;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::admin::AppendFailure;
use ottla_client::transaction::TransactionalProducer;
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::function::batches::{FunctionOutput, FunctionRoutes};
use ottla_job_rules::function::frames::shortened;
use ottla_job_rules::function::resume::StateMark;
use ottla_job_rules::position::Position;
use ottla_platform::work::blocking;
use ottla_protocol::records::{Batch, ProducerStamp};
use ottla_protocol::{ErrorCode, Offset};

use super::redrive_guard::RedriveGuard;
use super::step::{Rejection, RejectionKind};
use crate::delivery::check_leader;
use crate::failure::JobError;
use crate::instance::Instance;

/// A leader recognizes a repetition of this many batches.
const BATCHES_IN_FLIGHT_MAX: usize = 5;

/// Either error ends the producer.
pub(super) enum CommitError {
    /// A topic rejects what these records have caused. It is empty if the topic has not named a record.
    Rejected(BTreeMap<Offset, Rejection>),
    Failed(JobError),
}

/// The batches for one partition, each with the source offsets of its records.
struct PartitionOutput {
    partition: TopicPartition,
    is_of_dead_letters: bool,
    batches: Vec<(Batch, Vec<Offset>)>,
}

impl From<JobError> for CommitError {
    fn from(error: JobError) -> CommitError {
        CommitError::Failed(error)
    }
}

/// A stateful function has a `mark`, which is brought up to date.
pub(super) async fn commit(
    job: &Instance,
    (producer, principal): (&mut TransactionalProducer, &JobPrincipal),
    (mut output, routes): (FunctionOutput, &FunctionRoutes),
    (next, mark): (Offset, Option<&mut StateMark>),
) -> Result<(), CommitError> {
    let ends_with_tombstone = output.ends_with_tombstone;
    let mut guard = RedriveGuard::begin(job, routes, take(&mut output.claims)).await?;
    let (stamp, routes) = (producer.stamp(), routes.clone());
    let built = blocking(move || build(output, &routes, stamp))
        .await
        .flatten()
        .map_err(JobError::from)?;
    built
        .iter()
        .try_for_each(|it| check_leader(job, &it.partition))?;
    let sending = job.runner.clients.with(principal, async |client| {
        let writing = async {
            let mut results = &built[..];
            let mut position = Position::starting_at(next);
            if let Some(mark) = mark {
                if let Some(output) = take(&mut results).first() {
                    mark.last = Box::pin(append_state(client, producer, output)).await?;
                    mark.is_tombstone = ends_with_tombstone;
                }
                mark.next = next;
                position.state = Some(*mark);
            }
            // Otherwise the position is sent first, so that the targets' consumers wait as briefly as possible.
            producer
                .send_offset(client, &job.name, &job.offset_to_commit(producer, position))
                .await
                .map_err(JobError::from)?;
            if let Some(guard) = &mut guard {
                return Box::pin(append_guarded(client, producer, &built, guard)).await;
            }
            let results = join_all(Vec::from_iter(
                results.iter().map(|it| append(client, producer, it)),
            ))
            .await;
            results
                .into_iter()
                .filter_map(Result::err)
                .reduce(joined)
                .map_or(Ok(()), Err)
        };
        let written = writing.await;
        let ended = producer.end(client, written.is_ok()).await;
        written.and(ended.map_err(|it| JobError::from(it).into()))
    });
    let (sent, metrics) = (sending.await, &job.runner.metrics);
    if sent.is_ok() {
        &metrics.commits
    } else {
        &metrics.failures
    }
    .increment();
    sent
}

fn build(
    output: FunctionOutput,
    routes: &FunctionRoutes,
    stamp: ProducerStamp,
) -> std::io::Result<Vec<PartitionOutput>> {
    let mut all = Vec::new();
    for ((target, number), unbuilt) in output.batches {
        let (mut stamp, mut batches) = (stamp, Vec::new());
        for it in unbuilt {
            batches.push((it.builder.with_producer(stamp).build()?, it.offsets));
            stamp.base_sequence += batches.last().map_or(0, |it| it.0.header.record_count);
        }
        let partition = TopicPartition::new(&*routes.topic(target).name, number as i32);
        all.push(PartitionOutput {
            partition,
            is_of_dead_letters: target.is_none(),
            batches,
        });
    }
    Ok(all)
}

/// Returns the offset of the first record.
async fn append(
    client: &Client,
    producer: &TransactionalProducer,
    output: &PartitionOutput,
) -> Result<Option<Offset>, CommitError> {
    let mut first = None;
    for (batch, offsets) in &output.batches {
        let appended = producer.append(client, &output.partition, batch).await;
        first.get_or_insert(appended.map_err(|it| explained(it, output, offsets))?);
    }
    Ok(first)
}

/// Returns the offset of the last record. The batches are small, so several are under way once the first has joined the
/// partition to the transaction.
async fn append_state(
    client: &Client,
    producer: &TransactionalProducer,
    output: &PartitionOutput,
) -> Result<Offset, CommitError> {
    let send = async |(batch, offsets): &(Batch, Vec<Offset>)| {
        let first = producer.append(client, &output.partition, batch).await;
        let first = first.map_err(|it| explained(it, output, offsets))?;
        Ok::<_, CommitError>(first.saturating_add(offsets.len() as i64 - 1))
    };
    let (first, others) = output
        .batches
        .split_first()
        .expect("a partition with output has a batch");
    let last = send(first).await?;
    let others =
        stream::iter(Vec::from_iter(others.iter().map(&send))).buffered(BATCHES_IN_FLIGHT_MAX);
    others
        .try_fold(last, |_, it| std::future::ready(Ok(it)))
        .await
}

/// Writes and checks one partition after the other, in the order that all guards share.
async fn append_guarded(
    client: &Client,
    producer: &TransactionalProducer,
    outputs: &[PartitionOutput],
    guard: &mut RedriveGuard<'_>,
) -> Result<(), CommitError> {
    let mut outputs = Vec::from_iter(outputs);
    outputs.sort_by_key(|it| &it.partition);
    for output in outputs {
        if let Some(first) = append(client, producer, output).await? {
            guard.check_target(&output.partition, first).await?;
        }
    }
    guard.check_source().await
}

fn explained(failure: AppendFailure, output: &PartitionOutput, offsets: &[Offset]) -> CommitError {
    use ErrorCode::{
        InvalidRecord, InvalidTimestamp, InvalidUpdateVersion, MessageTooLarge, RecordListTooLarge,
    };
    if !matches!(
        failure.error.code(),
        Some(
            InvalidRecord
                | InvalidTimestamp
                | InvalidUpdateVersion
                | MessageTooLarge
                | RecordListTooLarge
        )
    ) {
        return CommitError::Failed(failure.error.into());
    }
    let named = failure.records.into_iter();
    let mut rejected = Vec::from_iter(named.filter_map(|it| {
        Some((
            *offsets.get(usize::try_from(it.batch_index).ok()?)?,
            it.message,
        ))
    }));
    if rejected.is_empty() && offsets.first() == offsets.last() {
        rejected.push((
            offsets[0],
            failure.detail.unwrap_or_else(|| failure.error.to_string()),
        ));
    }
    let (what, kind) = if output.is_of_dead_letters {
        ("the dead letter", RejectionKind::DeadLetter)
    } else {
        ("a result", RejectionKind::Result)
    };
    let rejection = |message: &str| Rejection {
        reason: format!(
            "topic {} rejects {what}: {}",
            output.partition.topic,
            shortened(message)
        ),
        kind,
    };
    CommitError::Rejected(rejected.iter().map(|it| (it.0, rejection(&it.1))).collect())
}

/// A failure is reported even if another batch was rejected.
fn joined(one: CommitError, other: CommitError) -> CommitError {
    match (one, other) {
        (CommitError::Rejected(mut all), CommitError::Rejected(more)) => {
            all.extend(more);
            CommitError::Rejected(all)
        }
        (failed @ CommitError::Failed(_), _) | (_, failed) => failed,
    }
}
