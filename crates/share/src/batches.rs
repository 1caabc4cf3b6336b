//! What is stored about the records of a share partition, in ranges of offsets.
//!
//! Where two writes speak of the same record, the one that is further on wins. So their order does not
//! matter, and a write that arrives late or twice does no harm.

use std::collections::BTreeMap;

use ottla_protocol::Offset;
use serde::{Deserialize, Serialize};

/// Beyond this many batches, finished neighbours are joined however they ended: there can be any number
/// of them behind one record that waits.
const EXACT_BATCHES_MAX: usize = 1_024;

/// With Kafka's codes. Locks are never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DeliveryState {
    Available = 0,
    Acknowledged = 2,
    /// Given up; its dead letter is still to be written.
    Archiving = 3,
    Archived = 4,
}

/// How a delivery ended that was not accepted. The codes are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FailureKind {
    Released = 0,
    Rejected = 1,
    LockExpired = 2,
    /// The consumer's connection ended.
    Disconnected = 3,
    /// The consumer closed its session.
    Closed = 4,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LastFailure {
    pub at_ms: i64,
    pub kind: FailureKind,
}

/// Records that are all in the same state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateBatch {
    pub first: Offset,
    /// The offset after the last.
    pub end: Offset,
    pub state: DeliveryState,
    pub delivery_count: i16,
    /// Of records that are not finished: a new leader needs it for backoff and dead letters.
    pub failure: Option<LastFailure>,
}

/// Batches that do not overlap. A record that is in none is available, and was never delivered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StateBatches(BTreeMap<Offset, StateBatch>);

impl DeliveryState {
    pub fn from_code(code: i8) -> Option<Self> {
        let all = [
            Self::Available,
            Self::Acknowledged,
            Self::Archiving,
            Self::Archived,
        ];
        all.into_iter().find(|it| *it as i8 == code)
    }

    pub fn is_finished(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }
}

impl FailureKind {
    pub const ALL: [Self; 5] = [
        Self::Released,
        Self::Rejected,
        Self::LockExpired,
        Self::Disconnected,
        Self::Closed,
    ];

    /// In headers, metrics and commands.
    pub fn name(self) -> &'static str {
        match self {
            Self::Released => "released",
            Self::Rejected => "rejected",
            Self::LockExpired => "expired",
            Self::Disconnected => "disconnected",
            Self::Closed => "closed",
        }
    }
}

impl StateBatch {
    /// From the fields of Kafka's messages and records; `None` if they make no sense.
    pub fn from_fields(first: i64, last: i64, state: i8, delivery_count: i16) -> Option<Self> {
        let batch = Self {
            first: Offset(first),
            end: Offset(last.checked_add(1)?),
            state: DeliveryState::from_code(state)?,
            delivery_count,
            failure: None,
        };
        ((0..=last).contains(&first) && delivery_count >= 0).then_some(batch)
    }

    pub fn last(&self) -> Offset {
        self.end - 1
    }

    fn progress(&self) -> impl Ord + use<> {
        let state = self.state;
        (
            state.is_finished(),
            self.delivery_count,
            state,
            self.failure,
        )
    }
}

impl StateBatches {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// By offset.
    pub fn iter(&self) -> impl Iterator<Item = &StateBatch> {
        self.0.values()
    }

    pub fn merge(&mut self, new: StateBatch) {
        let is_crowded = self.len() > EXACT_BATCHES_MAX;
        let before = self.0.range(..new.first).next_back();
        let before = before.filter(|(_, it)| it.end >= new.first);
        let touching = before.map_or(new.first, |(first, _)| *first)..=new.end;
        let mut pieces: Vec<StateBatch> = Vec::new();
        let mut push = |first: Offset, end: Offset, like: &StateBatch| match pieces.last_mut() {
            _ if first >= end => {}
            Some(last)
                if last.progress() == like.progress()
                    || is_crowded && last.state.is_finished() && like.state.is_finished() =>
            {
                last.end = end;
            }
            _ => pieces.push(StateBatch {
                first,
                end,
                ..*like
            }),
        };
        let mut covered_to = new.first;
        for (_, old) in self.0.extract_if(touching, |_, _| true) {
            let further = std::cmp::max_by_key(&old, &new, |it| it.progress());
            push(old.first, old.end.min(new.first), &old);
            push(covered_to, old.first, &new);
            push(old.first.max(new.first), old.end.min(new.end), further);
            push(old.first.max(new.end), old.end, &old);
            covered_to = covered_to.max(old.end);
        }
        push(covered_to, new.end, &new);
        self.0.extend(pieces.into_iter().map(|it| (it.first, it)));
    }

    /// Forgets the records below an offset.
    pub fn start_at(&mut self, start: Offset) {
        while let Some(entry) = self.0.first_entry().filter(|it| *it.key() < start) {
            let batch = entry.remove();
            if batch.end > start {
                let first = start;
                self.0.insert(first, StateBatch { first, ..batch });
            }
        }
    }
}

impl FromIterator<StateBatch> for StateBatches {
    fn from_iter<I: IntoIterator<Item = StateBatch>>(batches: I) -> Self {
        let mut merged = Self::default();
        batches.into_iter().for_each(|batch| merged.merge(batch));
        merged
    }
}

#[cfg(test)]
mod tests {
    use ottla_statemachine::harness::TestRandom;

    use super::*;

    fn batch(first: i64, last: i64, state: i8, count: i16) -> StateBatch {
        StateBatch::from_fields(first, last, state, count).unwrap()
    }

    #[test]
    fn each_record_has_the_furthest_state_that_was_written_in_whatever_order() {
        for seed in 0..500 {
            let mut random = TestRandom::new(seed);
            let mut number = |bound| i16::try_from(random.below(bound)).unwrap();
            let written = (0..8).map(|_| {
                let (first, length) = (i64::from(number(20)), i64::from(number(6)));
                batch(
                    first,
                    first + length,
                    [0, 2, 3, 4][number(4) as usize],
                    number(3),
                )
            });
            let written: Vec<StateBatch> = written.collect();
            let merged: StateBatches = written.iter().copied().collect();
            assert_eq!(merged, written.iter().rev().copied().collect());
            for offset in (0..26).map(Offset) {
                let has = |it: &&StateBatch| (it.first..it.end).contains(&offset);
                let expected = written.iter().filter(has).map(StateBatch::progress).max();
                let mut found = merged.iter().filter(has).map(StateBatch::progress);
                assert!(found.next() == expected && found.next().is_none(), "{seed}");
            }
        }
    }

    #[test]
    fn finished_records_behind_one_that_waits_take_bounded_space() {
        let finished = (1..50_000).map(|at| batch(at, at, 2, 1 + i16::from(at % 2 == 0)));
        let merged: StateBatches = finished.chain([batch(0, 0, 0, 1)]).collect();
        assert!(merged.len() <= EXACT_BATCHES_MAX + 2);
    }

    #[test]
    fn the_start_offset_cuts_a_batch() {
        let mut batches = StateBatches::from_iter([batch(0, 1, 2, 1), batch(2, 5, 0, 1)]);
        batches.start_at(Offset(4));
        assert_eq!(batches, StateBatches::from_iter([batch(4, 5, 0, 1)]));
    }

    #[test]
    fn fields_that_make_no_sense_are_no_batch() {
        for (first, last, state, count) in [
            (2, 1, 0, 0),
            (-1, 1, 0, 0),
            (0, i64::MAX, 0, 0),
            (0, 1, 1, 0),
            (0, 1, 0, -1),
        ] {
            assert_eq!(StateBatch::from_fields(first, last, state, count), None);
        }
    }
}
