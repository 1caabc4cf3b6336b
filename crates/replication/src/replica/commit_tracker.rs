//! The high watermark, and the appends that wait for it.
//!
//! Invariants: the high watermark never goes back; a ticket is in one queue or answered.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_storage::{AppendInfo, AppendOutcome, Log, LogId, LogIndex};
use parking_lot::Mutex;

use super::observers::ReplicaObservers;
use crate::ticket::{AppendError, AppendTicketSender, AppendedBatch};

pub(crate) struct CommitTracker {
    log: Log,
    observers: Arc<ReplicaObservers>,
    high_watermark: AtomicI64,
    /// Lock order: after no other lock of the replica's state except that of the direct appends; nothing else
    /// is locked while it is held.
    tickets: Mutex<PendingTickets>,
}

#[derive(Default)]
struct PendingTickets {
    /// Of entries that this leader appended, ascending by index; answered when that index is applied.
    appended: VecDeque<(LogIndex, AppendTicketSender, AppendedBatch)>,
    /// Of duplicates of batches that are already in the log, with the offset that the high watermark must
    /// reach. There are few, so a linear search is enough.
    duplicates: Vec<(Offset, AppendTicketSender, AppendedBatch)>,
}

impl PendingTickets {
    fn push_appended(&mut self, index: LogIndex, ticket: AppendTicketSender, batch: AppendedBatch) {
        // The log only appends at its end, and each truncation removes the tickets of its entries.
        assert!(
            self.appended.back().is_none_or(|(last, ..)| *last < index),
            "tickets ascend by index"
        );
        self.appended.push_back((index, ticket, batch));
    }
}

impl CommitTracker {
    /// Starts with nothing known as committed but what is deleted.
    pub(super) fn new(log: Log, observers: Arc<ReplicaObservers>) -> CommitTracker {
        let start = log.state().log_start_offset;
        CommitTracker {
            log,
            observers,
            high_watermark: AtomicI64::new(start.0),
            tickets: Mutex::default(),
        }
    }

    /// Records below this Kafka offset are committed.
    pub(crate) fn high_watermark(&self) -> Offset {
        Offset(self.high_watermark.load(Ordering::Acquire))
    }

    /// How many appends wait for their commit.
    pub(crate) fn waiting(&self) -> usize {
        let tickets = self.tickets.lock();
        tickets.appended.len() + tickets.duplicates.len()
    }

    /// Keeps or answers the ticket of a proposal that was appended at `index`.
    pub(crate) fn appended(
        &self,
        index: LogIndex,
        outcome: AppendOutcome,
        ticket: AppendTicketSender,
    ) {
        match outcome {
            AppendOutcome::Appended(placed) | AppendOutcome::Duplicate(placed) => {
                let answer = self.appended_batch(placed);
                self.tickets.lock().push_appended(index, ticket, answer);
            }
            AppendOutcome::Rejected(rejection) => {
                ticket.answer(Err(AppendError::Rejected(rejection)))
            }
        }
    }

    /// Keeps the ticket of a raft-only frame that was appended at `index`.
    pub(crate) fn raft_only_appended(&self, index: LogIndex, ticket: AppendTicketSender) {
        let answer = AppendedBatch {
            base_offset: Offset::NONE,
            log_append_time_ms: -1,
            log_start_offset: Offset::NONE,
        };
        self.tickets.lock().push_appended(index, ticket, answer);
    }

    /// Answers the ticket of a duplicate once the original is committed.
    pub(crate) fn answer_when_committed(&self, original: AppendInfo, ticket: AppendTicketSender) {
        let answer = self.appended_batch(original);
        let mut tickets = self.tickets.lock();
        // Under the lock that `applied` takes after it has moved the high watermark.
        let is_committed = original.next_offset <= self.high_watermark();
        if is_committed || PlantedBug::DuplicateBeforeCommit.is_active() {
            ticket.answer(Ok(answer));
        } else {
            let waiting = (original.next_offset, ticket, answer);
            tickets.duplicates.push(waiting);
        }
    }

    /// Everything up to `id` is committed and applied; `high_watermark` covers it.
    pub(crate) fn applied(&self, id: LogId, high_watermark: Offset) {
        // openraft applies direct appends after later ones have been committed.
        self.log.raise_committed(id);
        let before = self
            .high_watermark
            .fetch_max(high_watermark.0, Ordering::AcqRel);
        // A reader may be about to ask for the last stable offset of the previous high watermark.
        self.log.forget_transactions_below(Offset(before));
        let mut tickets = self.tickets.lock();
        while tickets
            .appended
            .front()
            .is_some_and(|(index, ..)| *index <= id.index)
        {
            if let Some((_, ticket, answer)) = tickets.appended.pop_front() {
                ticket.answer(Ok(answer));
            }
        }
        let reached = |(offset, ..): &mut (Offset, _, _)| *offset <= high_watermark;
        for (_, ticket, answer) in tickets.duplicates.extract_if(.., reached) {
            ticket.answer(Ok(answer));
        }
        drop(tickets);
        if high_watermark > Offset(before) {
            self.observers.wake_waiters();
        }
    }

    /// Entries from `index` on were removed: the outcome of their proposals is unknown.
    pub(crate) fn truncated(&self, index: LogIndex) {
        let mut tickets = self.tickets.lock();
        let kept = tickets.appended.partition_point(|(at, ..)| *at < index);
        tickets.appended.truncate(kept);
        tickets.duplicates.clear();
    }

    fn appended_batch(&self, placed: AppendInfo) -> AppendedBatch {
        AppendedBatch {
            base_offset: placed.base_offset,
            log_append_time_ms: placed.log_append_time_ms,
            log_start_offset: self.log.state().log_start_offset,
        }
    }
}
