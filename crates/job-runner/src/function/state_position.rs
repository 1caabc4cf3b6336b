//! Reads the ends of a stateful function's topics, to find [where it continues](ottla_job_rules::function::resume).

use std::ops::{Range, RangeInclusive};

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::TopicPartition;
use ottla_job_rules::function::resume::{
    Resumption, SourceStamp, StateConflict, StateMark, TargetEnd, check_source,
};
use ottla_job_rules::position::Position;
use ottla_metadata::image::Configs;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::function_state::state_retention_ms;
use ottla_protocol::{Offset, TopicId};

use super::state::look_up;
use crate::failure::JobError;
use crate::instance::Instance;
use crate::reading::{RecordReader, SEARCH_OFFSETS};

pub(super) struct PositionFinder<'a> {
    reader: RecordReader<'a>,
    pub(super) target: TopicPartition,
    pub(super) target_id: TopicId,
    pub(super) end: TargetEnd,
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
            reader: RecordReader { job, principal },
            target,
            target_id,
            end,
        };
        let (Range { start, mut end }, mut length) = (finder.end.offsets.clone(), SEARCH_OFFSETS);
        while finder.end.newest.is_none() && start < end {
            let from = end.saturating_add(-length).max(start);
            finder.end.newest = finder.reader.last(&finder.target, from..end).await?;
            (end, length) = (from, length.saturating_mul(SEARCH_OFFSETS));
        }
        Ok(finder)
    }

    /// Returns the true position. `is_new` says that none is committed. A conflict comes with the offsets at which the function could continue with its state.
    pub(super) async fn resume(
        &self,
        position: &Position,
        is_new: bool,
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
                let found = self.reader.source_record(stamp.offset).await?;
                let is_compacted = self.reader.job.partition.log().is_cleaned();
                let whole_from = if is_compacted {
                    Offset::MAX
                } else {
                    self.reader.job.partition.watermarks().log_start_offset
                };
                check_source((stamp, next), found.as_ref(), seen, whole_from)
                    .map(|()| self.end.mark(next))
            }
            Err(conflict) => Err(conflict),
        };
        let log_start = self.reader.job.partition.watermarks().log_start_offset;
        Ok(match found {
            Ok(mark) if mark.next >= log_start => Ok(mark),
            // A new function has missed nothing that was deleted before it began.
            Ok(mark) if is_new && mark.last == Offset::NONE => Ok(self.end.mark(log_start)),
            Ok(mark) => Err((StateConflict::SourceLacks(mark.next), log_start..=log_start)),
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
            let result = self.reader.first(&self.target, middle..end).await?;
            let result = result.and_then(|it| Some((it.offset, SourceStamp::in_result(&it)?)));
            if let Some((offset, stamp)) = result
                && stamp.is_in_source(
                    self.reader.source_record(stamp.offset).await?.as_ref(),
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
        let marks = self.reader.job.partition.watermarks();
        let first = marks.log_start_offset.max(*offsets.start());
        Ok(first..=marks.last_stable_offset.min(*offsets.end()).max(first))
    }
}
