//! The effects of one step. The machine fills it, the [`Runner`](crate::Runner) carries it out.

use crate::{BatchLimits, Offset, ReplyTicket, StateMachine, Timestamp};

/// The effects of one step: a batch of records, replies, timers.
///
/// None of them takes place before the step returns.
pub struct Outbox<M: StateMachine> {
    base: Offset,
    limits: BatchLimits,
    requester: Option<ReplyTicket>,
    size_bytes: usize,
    pub(crate) records: Vec<M::Record>,
    pub(crate) replies: Vec<(ReplyTicket, M::Reply)>,
    pub(crate) timers: Vec<TimerChange<M>>,
}

/// One change to the timers, in the order in which the step made them.
pub(crate) enum TimerChange<M: StateMachine> {
    Set {
        key: M::TimerKey,
        deadline: Timestamp,
        input: M::Input,
    },
    Cancel {
        key: M::TimerKey,
    },
}

impl<M: StateMachine> Outbox<M> {
    pub(crate) fn new(base: Offset, limits: BatchLimits, requester: Option<ReplyTicket>) -> Self {
        Self {
            base,
            limits,
            requester,
            size_bytes: 0,
            records: Vec::new(),
            replies: Vec::new(),
            timers: Vec::new(),
        }
    }

    /// Adds a record to the step's batch.
    pub fn append(&mut self, record: M::Record) {
        self.size_bytes = self.size_bytes.saturating_add(M::size_bytes(&record));
        self.records.push(record);
    }

    /// Adds records to the step's batch, in order.
    pub fn extend(&mut self, records: impl IntoIterator<Item = M::Record>) {
        for record in records {
            self.append(record);
        }
    }

    /// Whether the batch has room for these records.
    pub fn fits(&self, records: &[M::Record]) -> bool {
        let size_bytes = records.iter().fold(self.size_bytes, |sum, record| {
            sum.saturating_add(M::size_bytes(record))
        });
        self.records.len().saturating_add(records.len()) <= self.limits.records_max
            && size_bytes <= self.limits.size_bytes_max
    }

    /// The largest size of a step's records.
    pub fn size_bytes_max(&self) -> usize {
        self.limits.size_bytes_max
    }

    /// The offset of the next record in this step's batch.
    pub fn next_offset(&self) -> Offset {
        self.base.plus(self.records.len())
    }

    /// Replies to the sender of this step's input; does nothing if a timer sent it.
    pub fn reply(&mut self, reply: M::Reply) {
        if let Some(requester) = self.requester {
            self.reply_to(requester, reply);
        }
    }

    /// The ticket of this step's input, to be kept in the volatile state and answered by a later
    /// step with [`reply_to`](Self::reply_to); `None` if a timer sent it.
    ///
    /// If a step neither replies nor keeps the ticket, the sender gets no reply until the machine
    /// is discarded.
    pub fn ticket(&self) -> Option<ReplyTicket> {
        self.requester
    }

    /// Replies to the sender of this or an earlier input. Each ticket may be used once.
    pub fn reply_to(&mut self, ticket: ReplyTicket, reply: M::Reply) {
        self.replies.push((ticket, reply));
    }

    /// Sends `input` to the machine at `deadline`; replaces the timer that has the same key.
    pub fn set_timer(&mut self, key: M::TimerKey, deadline: Timestamp, input: M::Input) {
        self.timers.push(TimerChange::Set {
            key,
            deadline,
            input,
        });
    }

    /// Does nothing if there is no such timer.
    pub fn cancel_timer(&mut self, key: M::TimerKey) {
        self.timers.push(TimerChange::Cancel { key });
    }

    pub(crate) fn overflowed(&self) -> bool {
        self.records.len() > self.limits.records_max || self.size_bytes > self.limits.size_bytes_max
    }
}
