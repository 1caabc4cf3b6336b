//! How much happened in the share group of a run: a run that violates nothing proves only as much as it has
//! exercised.

use std::fmt;

use crate::history::RunHistory;
use crate::oracle::queue_facts::QueueFacts;
use crate::queue_history::{QueueEvent, QueueVerdict, WorkOutcome};

#[derive(Debug, Default)]
pub struct QueueCounts {
    /// Of the queue's partitions, of its state and of its dead letters.
    elections: usize,
    deliveries: usize,
    /// Deliveries whose locks were certain when they arrived.
    locks: usize,
    /// Records whose acceptance was confirmed.
    acceptances: usize,
    /// Records whose acknowledgement was rejected.
    rejections: usize,
    letters: usize,
    is_pruned: bool,
}

impl QueueCounts {
    /// `None` if the run has no share group.
    pub(super) fn of(history: &RunHistory) -> Option<QueueCounts> {
        let mut counts = QueueCounts::default();
        for (_, event) in &history.queue_events {
            counts.elections += usize::from(*event == QueueEvent::LeaderChanged);
            counts.is_pruned |= *event == QueueEvent::Drained { is_pruned: true };
        }
        let facts = QueueFacts::of(history);
        for (record, its) in &facts.records {
            for delivery in &its.deliveries {
                counts.deliveries += 1;
                counts.locks += usize::from(facts.is_held(*record, delivery, delivery.answered));
            }
            let mut said = its
                .acknowledgements
                .iter()
                .map(|it| (it.outcome, it.verdict));
            counts.acceptances +=
                usize::from(said.any(|it| it == (WorkOutcome::Accept, QueueVerdict::Confirmed)));
            let all = its.acknowledgements.iter();
            counts.rejections += all
                .filter(|it| it.verdict == QueueVerdict::Rejected)
                .count();
            counts.letters += its.letters.len();
        }
        (!history.queue_events.is_empty()).then_some(counts)
    }
}

impl fmt::Display for QueueCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} elections, {} deliveries, {} locks, {} acceptances, {} rejections, {} letters, {} pruned",
            self.elections,
            self.deliveries,
            self.locks,
            self.acceptances,
            self.rejections,
            self.letters,
            u8::from(self.is_pruned)
        )
    }
}
