//! Finds the results that a job's targets [already have](ottla_job_rules::repeats), if they reach a stateful function.
//!
//! A session cannot tell whether its position has been restored. So before it first writes to a partition, it searches that
//! partition from the end for its own newest results. Those are usually among the last records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Range};

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_job_rules::function::resume::SourceStamp;
use ottla_job_rules::output::DueRecord;
use ottla_job_rules::position::{Position, Timer};
use ottla_job_rules::redriven::reached_topics;
use ottla_job_rules::repeats::{ResultStamp, ResultWriter};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::{FunctionProgram, job_source};
use ottla_protocol::extensions::jobs::{ID_PREFIX, REPEATS_ACCEPTED};

use crate::failure::JobError;
use crate::instance::Instance;
use crate::reading::{RecordReader, SEARCH_OFFSETS};
use crate::status::status_number;

/// A search reads at most this many offsets before the task looks at its configs again.
const RANGE_MAX: i64 = 32_768;
/// So many take about 30 MB.
const COPIES_MAX: usize = 1 << 20;

/// The order in which a job writes its results.
#[derive(Clone, Copy)]
pub(crate) enum ResultOrder {
    /// The newest result of a function stands for all earlier ones.
    ByOffset,
    /// A record that arrives late is forwarded out of turn, so each copy stands only for itself.
    ByDueTime,
}

/// It lasts for one session.
pub(crate) struct EarlierResults {
    order: ResultOrder,
    /// That with which the session has begun.
    position: Position,
    /// An earlier session cannot have seen the records from this offset on.
    backlog_end: Offset,
    /// For each topic and partition that has been searched, the offset of the source below which it has a function's results.
    written_below: BTreeMap<String, BTreeMap<usize, Offset>>,
    /// The topics to which this session has written before their records reached a stateful function.
    unstamped: BTreeSet<String>,
    /// The records that have been forwarded, although the position says that they are pending.
    copies: BTreeSet<SourceStamp>,
    searches: BTreeMap<TopicPartition, Search>,
}

struct Search {
    writer: ResultWriter,
    /// The search has read the offsets from here on.
    end: Offset,
    length: i64,
}

/// A stamp, with the timestamp of its result.
type FoundStamp = (ResultStamp, i64);

/// Returns `None` unless the records of the target reach a stateful function, directly or through other jobs.
pub(crate) fn writer_for(
    job: &Instance,
    image: &MetadataImage,
    target: &str,
    program: Option<&FunctionProgram>,
    now_ms: i64,
) -> Option<ResultWriter> {
    let mut functions = image.stateful_functions().peekable();
    functions.peek()?;
    let reached = reached_topics(vec![target], |it| image.job_targets_of(it));
    functions.find(|(_, it)| job_source(it).is_some_and(|it| reached.contains(&it)))?;
    let accepted_ms = image
        .group_configs(&job.group)
        .and_then(|it| it.get(REPEATS_ACCEPTED)?.trim().parse().ok());
    let number = status_number(job.name.partition, job.is_redrive);
    let owner = (&job.group[ID_PREFIX.len()..], number);
    Some(ResultWriter::new(
        owner,
        program,
        accepted_ms.unwrap_or(0),
        now_ms,
    ))
}

impl EarlierResults {
    pub(crate) fn new(job: &Instance, position: Position, order: ResultOrder) -> EarlierResults {
        EarlierResults {
            order,
            position,
            backlog_end: job.partition.watermarks().high_watermark,
            written_below: BTreeMap::new(),
            unstamped: BTreeSet::new(),
            copies: BTreeSet::new(),
            searches: BTreeMap::new(),
        }
    }

    /// What a step of a function that begins at `next` must leave out.
    pub(crate) fn written_below(&self, topic: &str, next: Offset) -> BTreeMap<usize, Offset> {
        let known = self.written_below.get(topic);
        known
            .filter(|_| next < self.backlog_end)
            .cloned()
            .unwrap_or_default()
    }

    /// Returns whether the target already has a copy of this record, and forgets that copy.
    pub(crate) fn take_copy(&mut self, record: &DueRecord) -> bool {
        !self.copies.is_empty() && self.copies.remove(&record.stamp())
    }

    pub(crate) fn copies_in_memory(&self) -> usize {
        self.copies.len()
    }

    /// Notes that a step wants to write to this partition.
    pub(crate) fn expect(&mut self, topic: &str, number: usize, writer: Option<&ResultWriter>) {
        let known = self.written_below.get(topic);
        if self.unstamped.contains(topic) || known.is_some_and(|it| it.contains_key(&number)) {
            return;
        }
        let Some(writer) = writer else {
            self.unstamped.insert(topic.to_owned());
            return;
        };
        let search = Search {
            writer: writer.clone(),
            end: Offset::MAX,
            length: SEARCH_OFFSETS,
        };
        let partition = TopicPartition::new(topic, number as i32);
        self.searches.insert(partition, search);
    }

    /// Whether the step must not be committed, and must be repeated after the [search](Self::search).
    pub(crate) fn must_search(&self) -> bool {
        !self.searches.is_empty()
    }

    /// Reads one range of a target. Returns false if there is nothing to search.
    pub(crate) async fn search(&mut self, job: &Instance) -> Result<bool, JobError> {
        let Some((partition, mut search)) = self.searches.pop_first() else {
            return Ok(false);
        };
        // The user of the job need not be allowed to read its targets.
        let principal = &JobPrincipal::administrator();
        let reader = RecordReader { job, principal };
        let stable = stable_offsets(reader, &partition).await?;
        let end = search.end.min(stable.end);
        let from = end.saturating_add(-search.length).max(stable.start);
        let writer = search.writer.clone();
        let add = move |mut stamps: Vec<FoundStamp>, record| {
            stamps.extend(writer.stamp_of(&record).map(|it| (it, record.timestamp)));
            ControlFlow::Continue(stamps)
        };
        let stamps = reader.fold(&partition, from..end, Vec::new(), add).await?;
        let place = (&partition, &search.writer);
        self.check_source(reader, place, &stamps).await?;
        let below = match self.order {
            ResultOrder::ByOffset => self.after_newest(reader, place, &stamps).await?,
            ResultOrder::ByDueTime => self.add_copies(place, &stamps)?.then_some(Offset::ZERO),
        };
        if below.is_none() && from > stable.start {
            (search.end, search.length) = (from, RANGE_MAX.min(search.length * SEARCH_OFFSETS));
            self.searches.insert(partition, search);
        } else {
            let of_topic = self.written_below.entry(partition.topic.to_string());
            of_topic
                .or_default()
                .insert(partition.partition as usize, below.unwrap_or(Offset::ZERO));
        }
        Ok(true)
    }

    /// A source loses records from its end, so the result with the highest offset shows whether it has lost any.
    async fn check_source(
        &self,
        reader: RecordReader<'_>,
        (partition, writer): (&TopicPartition, &ResultWriter),
        stamps: &[FoundStamp],
    ) -> Result<(), JobError> {
        let undecided = stamps.iter().filter(|it| !writer.is_accepted(&it.0));
        let Some(stamp) = undecided.map(|it| it.0.source).max() else {
            return Ok(());
        };
        let found = reader.source_record(stamp.offset).await?;
        stamp
            .is_in_source(found.as_ref(), self.position.seen())
            .then_some(())
            .ok_or_else(|| JobError::LostRecords(partition.clone(), stamp.offset))
    }

    /// Returns the offset after that of the newest record that has a result here, and that the source has not lost.
    async fn after_newest(
        &self,
        reader: RecordReader<'_>,
        (partition, writer): (&TopicPartition, &ResultWriter),
        stamps: &[FoundStamp],
    ) -> Result<Option<Offset>, JobError> {
        let (mut unknown, mut newest) = (0..stamps.len(), None);
        let mut at = stamps.len().saturating_sub(1);
        while !unknown.is_empty() {
            let stamp = stamps[at].0;
            if stamp.source.offset < self.position.seen()
                || (reader.source_record(stamp.source.offset).await?)
                    .is_some_and(|it| SourceStamp::of(&it) == stamp.source)
            {
                (unknown.start, newest) = (at + 1, Some(stamp));
            } else {
                unknown.end = at;
            }
            at = unknown.start.midpoint(unknown.end);
        }
        let Some(newest) = newest else {
            return Ok(None);
        };
        let below = newest.source.offset.next();
        if below > self.position.seen() {
            if newest.program != writer.program {
                return Err(JobError::OtherResults(partition.clone(), below));
            }
            tracing::info!(
                partition = %reader.job.name, group = reader.job.group, target = %partition, offset = below.0,
                "A function leaves out the results that its target already has, because a stateful function would count them twice"
            );
        }
        Ok(Some(below))
    }

    /// Remembers the copies of pending records. Returns whether there can be no more of them before these.
    fn add_copies(
        &mut self,
        (partition, writer): (&TopicPartition, &ResultWriter),
        stamps: &[FoundStamp],
    ) -> Result<bool, JobError> {
        for (stamp, timestamp) in stamps.iter().rev() {
            // The position has passed all records that were due when this one was forwarded.
            if stamp.written_ms < self.position.lowest_mark().due_ms {
                return Ok(true);
            }
            // If the target sets its own timestamps, they are later, and more records than necessary are remembered.
            let timer = Timer {
                due_ms: *timestamp,
                offset: stamp.source.offset,
            };
            if timer.offset < self.position.seen() && !self.position.is_pending(timer) {
                continue;
            } else if self.copies.len() >= COPIES_MAX {
                let error = || JobError::TooManyCopies(partition.clone());
                return writer.is_accepted(stamp).then_some(true).ok_or_else(error);
            }
            self.copies.insert(stamp.source);
        }
        Ok(false)
    }
}

/// Results from before a restore or a failover are older than any open transaction.
async fn stable_offsets(
    RecordReader { job, principal }: RecordReader<'_>,
    partition: &TopicPartition,
) -> Result<Range<Offset>, ClientError> {
    let asking = async |client: &Client| {
        let admin = client.admin();
        let ask = |spec| admin.list_offset(partition, spec, IsolationLevel::ReadCommitted);
        Ok(ask(OffsetSpec::Earliest).await?..ask(OffsetSpec::Latest).await?)
    };
    Box::pin(job.runner.clients.with(principal, asking)).await
}
