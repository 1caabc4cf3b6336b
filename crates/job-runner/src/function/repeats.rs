//! Finds the results that the targets of a function without state [already have](ottla_job_rules::function::repeats).
//!
//! A session cannot tell whether its position has been restored. So before it first writes the result of an older record to a
//! partition, it searches that partition from the end for its own newest result. That is usually one of the last records.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_job_rules::function::batches::{FunctionOutput, FunctionRoutes};
use ottla_job_rules::function::repeats::{ResultStamp, ResultWriter};
use ottla_job_rules::function::resume::SourceStamp;
use ottla_job_rules::redriven::reached_topics;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::job_source;

use super::reading::{RecordReader, SEARCH_OFFSETS};
use crate::failure::JobError;
use crate::instance::Instance;

/// A search reads at most this many offsets before the task looks at its configs again.
const RANGE_MAX: i64 = 32_768;

/// It lasts for one session.
pub(super) struct EarlierResults {
    /// The records that the session has found unprocessed when it began. An earlier session cannot have seen later ones.
    backlog: Range<Offset>,
    /// By topic and partition, the offset of the source below which it has the results.
    written_below: BTreeMap<String, BTreeMap<usize, Offset>>,
    searches: Vec<Search>,
}

struct Search {
    partition: TopicPartition,
    writer: ResultWriter,
    /// The search has read the offsets from here on.
    end: Offset,
    length: i64,
}

/// Whether the records of a topic reach a stateful function, directly or through other jobs.
pub(super) fn reaches_state(image: &MetadataImage, topic: &str) -> bool {
    let mut functions = image.stateful_functions().peekable();
    functions.peek().is_some() && {
        let reached = reached_topics(vec![topic], |it| image.job_targets_of(it));
        functions.any(|(_, it)| job_source(it).is_some_and(|it| reached.contains(&it)))
    }
}

impl EarlierResults {
    pub(super) fn new(job: &Instance, position: Offset) -> EarlierResults {
        EarlierResults {
            backlog: position..job.partition.watermarks().high_watermark,
            written_below: BTreeMap::new(),
            searches: Vec::new(),
        }
    }

    /// What a step that begins at `next` must leave out.
    pub(super) fn written_below(&self, topic: &str, next: Offset) -> BTreeMap<usize, Offset> {
        let known = self.written_below.get(topic);
        known
            .filter(|_| next < self.backlog.end)
            .cloned()
            .unwrap_or_default()
    }

    /// Returns whether the output may be committed. If not, the step must be repeated after the [search](Self::search).
    pub(super) fn admit(&mut self, routes: &FunctionRoutes, output: &FunctionOutput) -> bool {
        for ((target, number), batches) in &output.batches {
            let topic = routes.topic(*target);
            let known = self.written_below.get(&topic.name);
            if let Some(writer) = &topic.writer
                && batches[0].offsets[0] < self.backlog.end
                && !known.is_some_and(|it| it.contains_key(number))
            {
                self.searches.push(Search {
                    partition: TopicPartition::new(&*topic.name, *number as i32),
                    writer: writer.clone(),
                    end: Offset::MAX,
                    length: SEARCH_OFFSETS,
                });
            }
        }
        self.searches.is_empty()
    }

    /// Reads one range of a target. Returns false if there is nothing to search.
    pub(super) async fn search(&mut self, job: &Instance) -> Result<bool, JobError> {
        let Some(mut search) = self.searches.pop() else {
            return Ok(false);
        };
        // The user of the function need not be allowed to read its targets.
        let principal = &JobPrincipal::administrator();
        let reader = RecordReader { job, principal };
        let stable = stable_offsets(reader, &search.partition).await?;
        let end = search.end.min(stable.end);
        let from = end.saturating_add(-search.length).max(stable.start);
        let writer = search.writer.clone();
        let add = move |mut stamps: Vec<ResultStamp>, record| {
            stamps.extend(writer.stamp_of(&record));
            ControlFlow::Continue(stamps)
        };
        let stamps = reader.fold(&search.partition, from..end, Vec::new(), add);
        let newest = self.newest_in_source(reader, stamps.await?).await?;
        if newest.is_none() && from > stable.start {
            (search.end, search.length) = (from, RANGE_MAX.min(search.length * SEARCH_OFFSETS));
            self.searches.push(search);
            return Ok(true);
        }
        let below = newest.map_or(Offset::ZERO, |it| it.source.offset.next());
        let Search { partition, .. } = search;
        if below > self.backlog.start {
            if newest.is_some_and(|it| it.program != search.writer.program) {
                return Err(JobError::OtherResults(partition, below));
            }
            tracing::info!(
                partition = %job.name, group = job.group, target = %partition, offset = below.0,
                "A function leaves out the results that its target already has, because a stateful function would count them twice"
            );
        }
        let of_topic = self.written_below.entry(partition.topic.to_string());
        of_topic
            .or_default()
            .insert(partition.partition as usize, below);
        Ok(true)
    }

    /// The source can have lost the records of the last results, and have others at their offsets.
    async fn newest_in_source(
        &self,
        reader: RecordReader<'_>,
        stamps: Vec<ResultStamp>,
    ) -> Result<Option<ResultStamp>, JobError> {
        let (mut unknown, mut newest) = (0..stamps.len(), None);
        let mut at = stamps.len().saturating_sub(1);
        while !unknown.is_empty() {
            let stamp = stamps[at].source;
            if stamp.offset < self.backlog.start
                || (reader.source_record(stamp.offset).await?)
                    .is_some_and(|it| SourceStamp::of(&it) == stamp)
            {
                (unknown.start, newest) = (at + 1, Some(stamps[at]));
            } else {
                unknown.end = at;
            }
            at = unknown.start.midpoint(unknown.end);
        }
        Ok(newest)
    }
}

/// Results from before a restore or a failover are older than any open transaction.
async fn stable_offsets(
    RecordReader { job, principal }: RecordReader<'_>,
    partition: &TopicPartition,
) -> Result<Range<Offset>, ClientError> {
    let asking = async |client: &Client| {
        let ask = async |spec| {
            let (admin, asked) = (client.admin(), [(partition.clone(), spec)].into());
            let mut found = admin
                .list_offsets(asked, IsolationLevel::ReadCommitted)
                .await;
            let found = found.remove(partition);
            Ok::<_, ClientError>(found.expect("every partition is in the result")?.offset)
        };
        Ok(ask(OffsetSpec::Earliest).await?..ask(OffsetSpec::Latest).await?)
    };
    Box::pin(job.runner.clients.with(principal, asking)).await
}
