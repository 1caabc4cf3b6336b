//! Sends the records of a step and the job's position in one transaction.
//!
//! A batch that its topic rejects fails the transaction. The job remembers which records were the cause, and repeats the
//! step: a rejected record then goes to the dead-letter topic, or is dropped if the job has been told to skip it, or else
//! blocks the partition.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use ottla_broker_state::leader::find_leader;
use ottla_client::admin::{AppendFailure, CommittedOffset};
use ottla_client::{Client, TopicPartition};
use ottla_job_rules::output::{DueRecord, Output, codec_for_copies};
use ottla_job_rules::repeats::ResultWriter;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::records::{Batch, Compression};
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::Instant;

use crate::failure::JobError;
use crate::instance::Instance;
use crate::session::Session;
use crate::settings::JobWork;

const RECORDS_MAX: usize = 10_000;
/// After this many commits, a lowered limit of records is doubled.
const COMMITS_BEFORE_GROWTH: u32 = 16;
/// A record that blocks the partition is sent again this often, because its target's configs may have changed.
const RESEND_INTERVAL: Duration = Duration::from_secs(5);
const REASON_CHARACTERS_MAX: usize = 500;

/// Either error ends the session.
pub(crate) enum DeliveryError {
    /// The next attempt will be different.
    Rejected,
    Failed(JobError),
}

/// What the job has learned from the responses of its targets.
#[derive(Default)]
pub(crate) struct Delivery {
    /// At most those of one step.
    rejections: BTreeMap<Offset, Rejection>,
    rejected_at: Option<Instant>,
    pub(crate) blocked_at: Option<Offset>,
    /// After a batch was too large: how many records a step may have, and the commits since.
    lowered: Option<(usize, u32)>,
    /// A single record was too large, perhaps only because its producer had compressed it.
    compresses: bool,
}

struct Rejection {
    reason: String,
    is_of_dead_letter: bool,
}

struct SentBatch {
    partition: TopicPartition,
    batch: Batch,
    offsets: Vec<Offset>,
    has_dead_letters: bool,
}

impl From<JobError> for DeliveryError {
    fn from(error: JobError) -> DeliveryError {
        DeliveryError::Failed(error)
    }
}

impl Delivery {
    pub(crate) fn records_max(&self) -> usize {
        self.lowered.map_or(RECORDS_MAX, |it| it.0)
    }

    /// The rejected records that can go nowhere else.
    pub(crate) fn blocked(&self, work: &JobWork) -> BTreeSet<Offset> {
        let all = self
            .rejections
            .iter()
            .filter(|(offset, _)| !work.skipped.contains(offset));
        all.filter(|(_, it)| it.is_of_dead_letter || work.routes.dead.is_none())
            .map(|it| *it.0)
            .collect()
    }

    /// Returns whether the record that has blocked the partition should be looked at again.
    pub(crate) fn reconsider(&mut self, work: &JobWork) -> bool {
        let Some(offset) = self.blocked_at else {
            return false;
        };
        if self.blocked(work).contains(&offset)
            && self
                .rejected_at
                .is_some_and(|it| it.elapsed() >= RESEND_INTERVAL)
        {
            self.rejections.clear();
        }
        !self.blocked(work).contains(&offset)
    }

    /// The record that blocks the partition, with a message for people.
    pub(crate) fn rejection(&self, source: &TopicPartition) -> Option<(Offset, String)> {
        let (
            offset,
            Rejection {
                reason,
                is_of_dead_letter,
            },
        ) = self.rejections.get_key_value(&self.blocked_at?)?;
        let remedy = if *is_of_dead_letter {
            ""
        } else {
            ", set ottla.forward.dead.to"
        };
        let text = format!(
            "the record at offset {offset} of {source} is rejected by {reason}. Change that topic's configs{remedy}, or drop \
             the record with `ottla job skip`"
        );
        Some((*offset, text))
    }

    pub(crate) async fn send(
        &mut self,
        job: &Instance,
        session: &mut Session,
        work: &JobWork,
        (records, writer, now_ms): (&[DueRecord], Option<&ResultWriter>, i64),
    ) -> Result<(), DeliveryError> {
        let (output, counts) = self.route(work, records, writer, now_ms);
        let batches = build(job, session, output)?;
        let metrics = &job.runner.metrics;
        let position = session.offset_to_commit(job);
        let sending = job.runner.clients.with(&work.principal, async |client| {
            let written = self
                .write(job, (session, &position), client, &batches)
                .await;
            let ended = session.producer.end(client, written.is_ok()).await;
            if PlantedBug::PositionAfterTransaction.is_active() && written.is_ok() && ended.is_ok()
            {
                let _ = client
                    .admin()
                    .commit_group_offsets(
                        &job.group,
                        &[(job.name.clone(), position.clone())].into(),
                    )
                    .await;
            }
            written.and(ended.map_err(|it| JobError::from(it).into()))
        });
        sending
            .await
            .inspect_err(|_| metrics.failures.increment())?;
        session.note_saved();
        metrics.commits.increment();
        [&metrics.forwarded, &metrics.dead_letters, &metrics.skipped]
            .iter()
            .zip(counts)
            .for_each(|(it, count)| it.add(count));
        for record in records {
            if self.rejections.remove(&record.offset).is_some()
                && work.skipped.contains(&record.offset)
            {
                tracing::warn!(partition = %job.name, offset = record.offset.0, "Dropped a rejected record, as ottla.job.skip asks");
            }
        }
        self.compresses &= records.is_empty();
        self.lowered = match self.lowered {
            Some((count, COMMITS_BEFORE_GROWTH)) => {
                Some((count * 2, 0)).filter(|it| it.0 < RECORDS_MAX)
            }
            other => other.map(|(count, commits)| (count, commits + 1)),
        };
        Ok(())
    }

    /// Also returns how many records are forwarded, become dead letters, and are skipped.
    fn route(
        &self,
        work: &JobWork,
        records: &[DueRecord],
        writer: Option<&ResultWriter>,
        now_ms: i64,
    ) -> (Output, [u64; 3]) {
        let mut output = Output::new(
            match codec_for_copies(records.iter().map(|it| it.compression)) {
                // All clients can read gzip.
                Compression::None if self.compresses => Compression::Gzip,
                codec => codec,
            },
        );
        let (routes, mut counts) = (&work.routes, [0; 3]);
        for record in records {
            let rejection = self.rejections.get(&record.offset).map(|it| &*it.reason);
            match &routes.dead {
                _ if rejection.is_some() && work.skipped.contains(&record.offset) => counts[2] += 1,
                Some(dead) if rejection.is_some() || routes.is_exhausted(record) => {
                    output.add_dead_letter(routes, dead, record, rejection, now_ms);
                    counts[1] += 1;
                }
                _ => {
                    output.add_copy(routes, record, writer);
                    counts[0] += 1;
                }
            }
        }
        (output, counts)
    }

    /// The position is sent first, so that the targets' consumers wait as briefly as possible.
    async fn write(
        &mut self,
        job: &Instance,
        (session, position): (&Session, &CommittedOffset),
        client: &Client,
        batches: &[SentBatch],
    ) -> Result<(), DeliveryError> {
        let producer = &session.producer;
        if !PlantedBug::PositionAfterTransaction.is_active() || batches.is_empty() {
            producer
                .send_offset(client, &job.name, position)
                .await
                .map_err(JobError::from)?;
        }
        let results = join_all(Vec::from_iter(
            batches
                .iter()
                .map(|it| producer.append(client, &it.partition, &it.batch)),
        ))
        .await;
        let failures = batches
            .iter()
            .zip(results)
            .filter_map(|(batch, result)| Some(self.learn(job, batch, result.err()?)));
        // A failure is reported even if another batch was rejected.
        failures
            .max_by_key(|it| matches!(it, DeliveryError::Failed(_)))
            .map_or(Ok(()), Err)
    }

    fn learn(&mut self, job: &Instance, sent: &SentBatch, failure: AppendFailure) -> DeliveryError {
        let is_too_large = match failure.error.code() {
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => true,
            Some(ErrorCode::InvalidRecord) => false,
            Some(ErrorCode::InvalidTimestamp)
                if rejects_old_records(job, &sent.partition.topic) =>
            {
                false
            }
            // A record that is due is not in the future, so the fault is not the record's.
            Some(ErrorCode::InvalidTimestamp) => {
                return DeliveryError::Failed(JobError::ClockBehind(sent.partition.clone()));
            }
            _ => return DeliveryError::Failed(failure.error.into()),
        };
        let named = failure.records.into_iter().filter_map(|it| {
            Some((
                *sent.offsets.get(usize::try_from(it.batch_index).ok()?)?,
                it.message,
            ))
        });
        let mut rejected = Vec::from_iter(named);
        match sent.offsets[..] {
            _ if !rejected.is_empty() => {}
            [_] if is_too_large && !self.compresses => self.compresses = true,
            [offset] => rejected.push((
                offset,
                failure.detail.unwrap_or_else(|| failure.error.to_string()),
            )),
            _ => self.lowered = Some((sent.offsets.len() / 2, 0)),
        }
        for (offset, message) in rejected {
            let message = String::from_iter(message.chars().take(REASON_CHARACTERS_MAX));
            let reason = format!("topic {}: {message}", sent.partition.topic);
            self.rejections.insert(
                offset,
                Rejection {
                    reason,
                    is_of_dead_letter: sent.has_dead_letters,
                },
            );
        }
        self.rejected_at = Some(Instant::now());
        DeliveryError::Rejected
    }
}

/// Fails at once for a partition without a leader, so that the job does not hold its turn while it waits for one.
pub(crate) fn check_leader(job: &Instance, partition: &TopicPartition) -> Result<(), JobError> {
    let (broker, image) = (
        &job.runner.broker,
        job.runner.broker.metadata_cache.current(),
    );
    let leader = image
        .topic(&partition.topic)
        .and_then(|it| find_leader(broker, it, partition.partition));
    leader
        .map(drop)
        .ok_or_else(|| JobError::NoLeader(partition.clone()))
}

fn rejects_old_records(job: &Instance, topic: &str) -> bool {
    let broker = &job.runner.broker;
    broker
        .metadata_cache
        .current()
        .topic(topic)
        .is_some_and(|topic| {
            let defaults = broker.dynamic_config.topic_defaults();
            defaults
                .configs
                .resolve(&topic.configs)
                .message_timestamp_before_max_ms
                < i64::MAX
        })
}

fn build(job: &Instance, session: &Session, output: Output) -> Result<Vec<SentBatch>, JobError> {
    let mut batches = Vec::new();
    for ((topic, number), it) in output.batches {
        let partition = TopicPartition::new(topic, number as i32);
        check_leader(job, &partition)?;
        let batch = it.builder.with_producer(session.producer.stamp()).build()?;
        batches.push(SentBatch {
            partition,
            batch,
            offsets: it.offsets,
            has_dead_letters: it.has_dead_letters,
        });
    }
    Ok(batches)
}
