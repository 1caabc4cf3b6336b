//! Appends that do not pass through openraft.
//!
//! A partition's only replica needs no consensus: an entry is committed when it is on this disk. So its leader appends a
//! batch on the caller's thread, and answers the ticket from the log's callback, which saves five hand-overs between
//! tasks. openraft is told later, many entries at a time, with placeholders that append nothing.
//!
//! Whoever makes openraft vote or append holds a [`RaftTurn`]. Taking one first tells openraft of all direct appends, and
//! no more are made until every turn has ended and the whole log is applied. If openraft's idea of the log's end is ever
//! wrong, its next append fails, and the replica is reopened.

use std::sync::Arc;

use ottla_storage::{AppendOutcome, LogId};
use parking_lot::Mutex;

use crate::entry::Proposal;
use crate::partition::Partition;

/// openraft is told of at most this many direct appends together, while their headers are still in the log's memory.
const UNTOLD_MAX: usize = 256;

#[derive(Default)]
pub(crate) struct DirectAppends {
    /// Lock order: before the log's lock and that of the tickets.
    state: Mutex<DirectState>,
    /// Each turn holds a reference.
    turns: Arc<()>,
}

#[derive(Default)]
struct DirectState {
    /// The last entry of the log, while appends are direct.
    last: Option<LogId>,
    /// How many entries up to that one openraft does not know.
    untold: u64,
    /// The replica is being closed, or its log has failed.
    is_stopped: bool,
}

/// Keeps appends from bypassing openraft while it exists.
#[derive(Debug)]
pub(crate) struct RaftTurn {
    _reference: Arc<()>,
}

impl Partition {
    /// Appends a batch without openraft. Returns the proposal if openraft has to append it instead.
    pub(crate) fn append_directly(&self, proposed: Proposal) -> Option<Proposal> {
        let (state, log) = (&self.state, self.log());
        if !self.is_sole_replica() {
            return Some(proposed);
        }
        let mut direct = state.direct.state.lock();
        let Some(last) = self.last_if_direct(&direct) else {
            return Some(proposed);
        };
        let Proposal::Batch {
            batch,
            condition,
            ticket,
        } = proposed
        else {
            return Some(proposed);
        };
        let id = LogId {
            index: last.index.next(),
            ..last
        };
        let outcome = log.append_leader(id, batch, condition, state.clock.now_ms());
        let next_offset = match &outcome {
            AppendOutcome::Appended(placed) => placed.next_offset,
            AppendOutcome::Duplicate(_) | AppendOutcome::Rejected(_) => log.state().log_end_offset,
        };
        state.commits.appended(id.index, outcome, ticket);
        direct.last = Some(id);
        direct.untold += 1;
        if direct.untold >= UNTOLD_MAX.min(log.recent_entries_max() / 2) as u64 {
            self.tell_raft(&mut direct);
        }
        drop(direct);
        let partition = self.clone();
        log.submit(Box::new(move |written| match written {
            Ok(()) => partition.state.commits.applied(id, next_offset),
            Err(_) => {
                // openraft gets the same error for the placeholders, and stops the group.
                partition.stop_direct_appends();
                partition.state.commits.truncated(id.index);
            }
        }));
        None
    }

    /// The log's last entry, if the next one may be appended directly.
    fn last_if_direct(&self, direct: &DirectState) -> Option<LogId> {
        let last = direct.last.or_else(|| {
            let has_no_turns = Arc::strong_count(&self.state.direct.turns) == 1;
            let last = self.log().read_committed();
            // The role is checked last, because it follows from the entries that are applied.
            last.filter(|_| {
                has_no_turns && last == self.log().state().last && self.is_sole_replica()
            })
        })?;
        (!direct.is_stopped && self.leading_epoch() == Some(last.term)).then_some(last)
    }

    /// Hands the log over to openraft, before a call that may make it vote or append.
    pub(crate) fn take_raft_turn(&self) -> RaftTurn {
        let mut direct = self.state.direct.state.lock();
        self.tell_raft(&mut direct);
        direct.last = None;
        RaftTurn {
            _reference: Arc::clone(&self.state.direct.turns),
        }
    }

    /// Hands the log over to openraft for good.
    pub(crate) fn stop_direct_appends(&self) {
        self.state.direct.state.lock().is_stopped = true;
        drop(self.take_raft_turn());
    }

    fn tell_raft(&self, direct: &mut DirectState) {
        let Some(last) = direct.last else {
            return;
        };
        for before in (0..std::mem::take(&mut direct.untold)).rev() {
            let id = LogId {
                index: last.index - before,
                ..last
            };
            if self.submit_now(Proposal::Appended(id)).is_err() {
                direct.is_stopped = true;
                return;
            }
        }
    }
}
