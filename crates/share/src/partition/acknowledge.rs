//! Acknowledgements: a consumer says how its deliveries went. Those of one request for one partition
//! succeed or fail together.

use std::ops::Range;

use ottla_protocol::{ErrorCode, Offset};
use ottla_statemachine::Timestamp;

use super::runs::{RecordRun, RunStatus};
use super::{LockHolder, SharePartition};
use crate::batches::{DeliveryState, FailureKind};

/// With Kafka's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// There is no record at this offset.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    /// The consumer needs more time (KIP-1222).
    Renew = 4,
    /// Only for push subscriptions. The record waits for half a minute, and its delivery does not count.
    Postpone = 100,
}

const POSTPONED_MS: i64 = 30_000;

/// Ranges that ascend.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acknowledgements(Vec<(Range<Offset>, AcknowledgeType)>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AcknowledgeError {
    #[error(
        "Invalid acknowledgement batches. Offsets must be in ascending order, each batch must \
         have either one valid acknowledge type or one per offset, and renewals require \
         IsRenewAck."
    )]
    Malformed,
    #[error("The request acknowledges offsets that have not been delivered.")]
    BeyondDelivered,
    #[error(
        "The member does not hold the lock on a record: the lock has expired, or the record was \
         already acknowledged."
    )]
    NotHeld,
    #[error("Renewing acquisition locks is not enabled for the group.")]
    RenewalDisabled,
}

impl AcknowledgeError {
    pub fn code(self) -> ErrorCode {
        match self {
            Self::Malformed | Self::BeyondDelivered => ErrorCode::InvalidRequest,
            Self::NotHeld | Self::RenewalDisabled => ErrorCode::InvalidRecordState,
        }
    }
}

impl Acknowledgements {
    /// From the batches of a request: first and last offset, and one type for all or one for each.
    pub fn parse<'a>(
        batches: impl IntoIterator<Item = (i64, i64, &'a [i8])>,
        may_renew: bool,
    ) -> Result<Self, AcknowledgeError> {
        use AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
        let known = &[Gap, Accept, Release, Reject, Renew][..4 + usize::from(may_renew)];
        Self::parse_types(batches, known)
    }

    /// The same for a request of a job.
    pub fn parse_of_job<'a>(
        batches: impl IntoIterator<Item = (i64, i64, &'a [i8])>,
    ) -> Result<Self, AcknowledgeError> {
        use AcknowledgeType::{Accept, Gap, Postpone, Reject, Release, Renew};
        Self::parse_types(batches, &[Gap, Accept, Release, Reject, Renew, Postpone])
    }

    fn parse_types<'a>(
        batches: impl IntoIterator<Item = (i64, i64, &'a [i8])>,
        known: &[AcknowledgeType],
    ) -> Result<Self, AcknowledgeError> {
        let mut ranges = Vec::new();
        let mut previous = -1;
        for (first, last, codes) in batches {
            let has_one_each = || usize::try_from(last.abs_diff(first)) == Ok(codes.len() - 1);
            if !(previous..=last).contains(&first)
                || codes.is_empty()
                || codes.len() > 1 && !has_one_each()
            {
                return Err(AcknowledgeError::Malformed);
            }
            let mut from = Offset(first);
            for same in codes.chunk_by(i8::eq) {
                let kind = known.iter().find(|it| **it as i8 == same[0]);
                let end = match codes.len() {
                    1 => Offset(last).next(),
                    _ => from.saturating_add(same.len() as i64),
                };
                ranges.push((from..end, *kind.ok_or(AcknowledgeError::Malformed)?));
                from = end;
            }
            previous = last;
        }
        Ok(Self(ranges))
    }
}

impl SharePartition {
    /// Records below the start offset are finished anyway, and pass. The caller confirms the
    /// acknowledgements when the [`version`](Self::version) after them is saved.
    pub fn acknowledge(
        &mut self,
        holder: &LockHolder,
        acknowledgements: &Acknowledgements,
        now: Timestamp,
    ) -> Result<(), AcknowledgeError> {
        self.expire(now);
        let start = self.start_offset();
        let ranges = acknowledgements.0.iter().filter(|(it, _)| it.end > start);
        let ranges = ranges.map(|(it, kind)| (it.start.max(start)..it.end, *kind));
        let mut checked_to = start;
        for (offsets, kind) in ranges.clone() {
            if offsets.start < checked_to {
                return Err(AcknowledgeError::NotHeld);
            }
            checked_to = offsets.end;
            self.check_held(holder, offsets)?;
            if kind == AcknowledgeType::Renew && !self.settings.allows_renewal {
                return Err(AcknowledgeError::RenewalDisabled);
            }
        }
        for (offsets, kind) in ranges {
            let runs = self.runs.take(offsets, |_| true);
            match kind {
                AcknowledgeType::Release => self.fail(runs, FailureKind::Released, now),
                AcknowledgeType::Reject => self.fail(runs, FailureKind::Rejected, now),
                AcknowledgeType::Accept => runs.iter().for_each(|run| self.accept(run)),
                AcknowledgeType::Renew => runs.into_iter().for_each(|run| self.renew(run, now)),
                AcknowledgeType::Postpone => {
                    runs.into_iter().for_each(|run| self.postpone(run, now))
                }
                AcknowledgeType::Gap => {
                    for run in &runs {
                        self.finish(run, DeliveryState::Archived);
                    }
                }
            }
        }
        Ok(())
    }

    fn check_held(
        &self,
        holder: &LockHolder,
        offsets: Range<Offset>,
    ) -> Result<(), AcknowledgeError> {
        if offsets.end > self.end && self.runs.count > 0 {
            return Err(AcknowledgeError::BeyondDelivered);
        }
        let mut held_to = offsets.start;
        for run in self.runs.within(offsets.clone()) {
            let is_own = run.holder().is_some_and(|it| it.is(holder));
            #[cfg(ottla_sim)]
            let is_own = is_own || self.settings.ignores_holders && run.holder().is_some();
            if run.first > held_to || !is_own {
                break;
            }
            held_to = run.end;
        }
        if held_to >= offsets.end {
            Ok(())
        } else {
            Err(AcknowledgeError::NotHeld)
        }
    }

    fn accept(&mut self, run: &RecordRun) {
        self.counts.accepted += run.count();
        self.breaker.succeeded(run.count());
        self.finish(run, DeliveryState::Acknowledged);
    }

    fn postpone(&mut self, mut run: RecordRun, now: Timestamp) {
        run.delivery_count -= 1;
        run.status = RunStatus::BackingOff {
            until: now.plus_ms(POSTPONED_MS),
        };
        self.runs.insert(run);
    }

    fn renew(&mut self, mut run: RecordRun, now: Timestamp) {
        if let RunStatus::Acquired { until, .. } = &mut run.status {
            *until = now.plus_ms(self.settings.lock_ms);
        }
        self.runs.insert(run);
    }
}
