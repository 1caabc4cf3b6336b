//! Reads the ends of a stateful function's topics, to find [where it continues](ottla_job_rules::function::resume).

use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::consumer::{ConsumerError, FetchOutcome};
use ottla_client::{Client, ConsumerConfig, IfMissing, IsolationLevel, TopicPartition};
use ottla_job_rules::function::resume::{
    Resumption, SourceStamp, StateConflict, StateMark, TargetEnd, check_source,
};
use ottla_job_rules::position::Position;
use ottla_metadata::image::Configs;
use ottla_platform::planted::PlantedBug;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::function_state::state_retention_ms;
use ottla_protocol::records::Record;
use ottla_protocol::{Offset, TopicId};

use super::state::look_up;
use crate::failure::JobError;
use crate::instance::Instance;

const FETCH_BYTES: i32 = 256 << 10;
/// The search for the newest result begins with this many offsets, and each further range is this many times as long.
const SEARCH_OFFSETS: i64 = 8;

pub(super) struct PositionFinder<'a> {
    job: &'a Instance,
    principal: &'a JobPrincipal,
    pub(super) target: TopicPartition,
    pub(super) target_id: TopicId,
    pub(super) end: TargetEnd,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Wanted {
    First,
    Last,
}

impl<'a> PositionFinder<'a> {
    /// The function's earlier producers must have been fenced, so that the end of the target cannot change any more.
    pub(super) async fn read(
        job: &'a Instance,
        principal: &'a JobPrincipal,
        (configs, topic): (&Configs, &str),
    ) -> Result<PositionFinder<'a>, JobError> {
        let target_id = job
            .runner
            .broker
            .metadata_cache
            .current()
            .topic(topic)
            .map(|it| it.id);
        let target_id = target_id.ok_or_else(|| JobError::NoTarget(topic.to_owned()))?;
        let target = TopicPartition::new(topic, job.name.partition);
        let page = look_up(job, principal, &target, (&[], Offset::NONE)).await?;
        let end = TargetEnd {
            offsets: page.log_start_offset..page.read_through.next(),
            newest: None,
            has_retention: state_retention_ms(configs).is_some(),
        };
        let mut finder = PositionFinder {
            job,
            principal,
            target,
            target_id,
            end,
        };
        let (Range { start, mut end }, mut length) = (finder.end.offsets.clone(), SEARCH_OFFSETS);
        while finder.end.newest.is_none() && start < end {
            let from = end.saturating_add(-length).max(start);
            finder.end.newest = finder
                .record(&finder.target, from..end, Wanted::Last)
                .await?;
            (end, length) = (from, length.saturating_mul(SEARCH_OFFSETS));
        }
        Ok(finder)
    }

    /// Returns the true position. A conflict comes with the offsets at which the function could continue with its state.
    pub(super) async fn resume(
        &self,
        position: &Position,
    ) -> Result<Result<StateMark, (StateConflict, RangeInclusive<Offset>)>, JobError> {
        let seen = position.seen();
        if PlantedBug::StateFollowsGroupOffset.is_active() {
            return Ok(Ok(self.end.mark(seen)));
        }
        let found = match self.end.resumption(seen, position.state) {
            Ok(Resumption::Unchanged) => {
                Ok(position.state.expect("only a mark can describe the target"))
            }
            Ok(Resumption::Empty(next)) => Ok(self.end.mark(next)),
            Ok(Resumption::After { stamp, next }) => {
                let found = self.source_record(stamp.offset).await?;
                let is_compacted = self.job.partition.log().is_cleaned();
                let whole_from = if is_compacted {
                    Offset::MAX
                } else {
                    self.job.partition.watermarks().log_start_offset
                };
                check_source((stamp, next), found.as_ref(), seen, whole_from)
                    .map(|()| self.end.mark(next))
            }
            Err(conflict) => Err(conflict),
        };
        Ok(match found {
            Ok(mark) => Ok(mark),
            Err(conflict) => Err((conflict, self.first_unapplied(position).await?)),
        })
    }

    /// Bisects the target for the newest result whose record the source has. The records after that one are new.
    async fn first_unapplied(
        &self,
        position: &Position,
    ) -> Result<RangeInclusive<Offset>, JobError> {
        let (Range { mut start, mut end }, mut common, mut lost) =
            (self.end.offsets.clone(), None, None);
        while start < end {
            let middle = start.saturating_add((end - start) / 2);
            let result = self
                .record(&self.target, middle..end, Wanted::First)
                .await?;
            let result = result.and_then(|it| Some((it.offset, SourceStamp::in_result(&it)?)));
            if let Some((offset, stamp)) = result
                && stamp.is_in_source(
                    self.source_record(stamp.offset).await?.as_ref(),
                    position.seen(),
                )
            {
                (start, common) = (offset.next(), result);
            } else {
                (end, lost) = (middle, result.or(lost));
            }
        }
        let offsets = self
            .end
            .first_unapplied((position.seen(), position.state), common, lost);
        let marks = self.job.partition.watermarks();
        let first = marks.log_start_offset.max(*offsets.start());
        Ok(first..=marks.last_stable_offset.min(*offsets.end()).max(first))
    }

    async fn source_record(&self, offset: Offset) -> Result<Option<Record>, JobError> {
        let marks = self.job.partition.watermarks();
        let offsets =
            offset.max(marks.log_start_offset)..offset.next().min(marks.last_stable_offset);
        self.record(&self.job.name, offsets, Wanted::First).await
    }

    /// Reads committed records. The offsets must be stable, so a broker that returns nothing is an error.
    async fn record(
        &self,
        partition: &TopicPartition,
        mut offsets: Range<Offset>,
        wanted: Wanted,
    ) -> Result<Option<Record>, JobError> {
        let config = ConsumerConfig {
            isolation: IsolationLevel::ReadCommitted,
            partition_bytes_max: FETCH_BYTES,
            max_wait: Duration::from_secs(1),
            ..ConsumerConfig::default()
        };
        let (runner, mut found) = (&self.job.runner, None);
        while !offsets.is_empty() && (found.is_none() || wanted == Wanted::Last) {
            let fetching = async |client: &Client| {
                client.topic(&partition.topic, IfMissing::Fail).await?;
                let leader = client.view().leader(&partition.topic, partition.partition);
                let mut fetched = client
                    .fetch_once(leader, &config, vec![(partition.clone(), offsets.start)])
                    .await;
                match fetched.pop().map(|it| it.outcome) {
                    Some(FetchOutcome::Records(records)) if records.next_offset > offsets.start => {
                        Ok(records)
                    }
                    Some(FetchOutcome::Failed(error)) => {
                        Err(JobError::unreadable(partition, &error))
                    }
                    _ => Err(JobError::NoRecords(partition.clone(), offsets.start)),
                }
            };
            let fetched = Box::pin(runner.clients.with(self.principal, fetching)).await?;
            let (records, end) = (
                fetched.records_with(&runner.broker.fetches.readers),
                offsets.end,
            );
            let choose = move || {
                let records = records.map(|read| match read {
                    Err(ConsumerError::Oversized { record, .. }) => Ok(record.head),
                    read => read.map_err(|it| it.to_string()),
                });
                let mut records =
                    records.take_while(|it| it.as_ref().ok().is_none_or(|it| it.offset < end));
                if wanted == Wanted::First {
                    records.next()
                } else {
                    records.last()
                }
                .transpose()
            };
            let chosen = blocking(choose)
                .await?
                .map_err(|why| JobError::unreadable(partition, &why))?;
            (found, offsets.start) = (chosen.or(found), fetched.next_offset);
        }
        Ok(found)
    }
}
