//! A replica's state of the direct path, and the hand-over of its group to openraft.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use futures::FutureExt;
use openraft::entry::RaftEntry;
use openraft::raft::AppendEntriesRequest;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::{LeaderEpoch, NodeId, Offset};
use ottla_storage::{LogId, LogIndex};
use parking_lot::Mutex;
use tokio::task::coop::unconstrained;

use super::outbox::Outbox;
use super::rules::{DirectRules, Leader, Untold};
use crate::cluster::Cluster;
use crate::entry::{LogEntry, Payload, Proposal};
use crate::partition::{Partition, Raft};
use crate::replica::ReplicaState;
use crate::types::{RaftNodeId, Term, Vote, to_raft_log_id};

pub(crate) struct DirectAppends {
    /// Lock order: after the lock of the vote promise, and before those of the log, the tickets and the outboxes.
    pub(super) state: Mutex<DirectState>,
    /// Each turn holds a reference.
    turns: Arc<()>,
    pub(super) context: OnceLock<DirectContext>,
}

pub(super) struct DirectState {
    pub(super) rules: DirectRules,
    /// Those of the followers in the latest period of direct leadership.
    pub(super) outboxes: Vec<Arc<Outbox>>,
}

/// What the direct path needs besides the replica's state. It is set when openraft has started.
pub(crate) struct DirectContext {
    pub(crate) raft: Weak<Raft>,
    pub(crate) cluster: Weak<Cluster>,
    pub(crate) counters: Arc<AppendCounters>,
}

/// Which way the writes to the partitions that a broker leads have taken.
#[derive(Debug, Default)]
pub struct AppendCounters {
    pub direct_batches: AtomicU64,
    pub raft_batches: AtomicU64,
    /// How often a leader has handed its group back to openraft.
    pub handovers: AtomicU64,
}

/// Keeps appends from bypassing openraft while it exists.
#[derive(Debug)]
pub(crate) struct RaftTurn {
    _reference: Arc<()>,
    pub(super) interruptions: u64,
}

/// What the log store and the state machine report.
impl DirectAppends {
    /// `end` is the index after the last entry of the log.
    pub(crate) fn new(end: LogIndex) -> DirectAppends {
        DirectAppends {
            state: Mutex::new(DirectState {
                rules: DirectRules::new(end),
                outboxes: Vec::new(),
            }),
            turns: Arc::default(),
            context: OnceLock::new(),
        }
    }

    pub(crate) fn set_context(&self, context: DirectContext) {
        let _ = self.context.set(context);
    }

    /// Call this before openraft changes the log, and keep the turn until it has.
    ///
    /// # Errors
    /// openraft does not know all entries.
    pub(crate) fn admit_change(&self) -> io::Result<RaftTurn> {
        let rules = &mut self.state.lock().rules;
        let admitted = rules.admit_change();
        // The simulator must notice a hand-over that is missing, although it does no harm.
        #[cfg(ottla_sim)]
        assert_eq!(admitted, Ok(()));
        admitted.map_err(io::Error::other)?;
        // There are no entries to tell, and the leader repeats its commit index.
        rules.hand_over();
        Ok(self.turn(rules))
    }

    /// The same before openraft saves a vote.
    pub(crate) fn admit_vote(&self) -> io::Result<RaftTurn> {
        let turn = self.admit_change()?;
        let rules = &mut self.state.lock().rules;
        rules.interrupt();
        rules.retain_followers(|_| false);
        Ok(turn)
    }

    pub(crate) fn placeholder_appended(&self, id: LogId) {
        self.state.lock().rules.placeholder_appended(id);
    }

    /// An entry that only openraft can apply ends here.
    pub(crate) fn special_appended(&self, end: LogIndex) {
        self.state.lock().rules.special_appended(end);
    }

    pub(crate) fn members_appended(&self, _turn: &RaftTurn, is_member: impl Fn(NodeId) -> bool) {
        self.state.lock().rules.retain_followers(is_member);
    }

    pub(crate) fn applied_by_raft(&self, last: LogId) {
        self.state.lock().rules.applied_by_raft(last.index.next());
    }

    /// All entries below this index are applied, whatever openraft knows of them.
    pub(crate) fn committed_end(&self) -> LogIndex {
        self.state.lock().rules.committed()
    }

    /// The index after the last entry that a follower has acknowledged directly.
    pub(crate) fn end_of(&self, follower: NodeId) -> Option<LogIndex> {
        self.state.lock().rules.end_of(follower)
    }

    /// The last entry from `start` on that all other members have acknowledged directly.
    pub(crate) fn last_sent_to_all(&self, start: LogIndex) -> Option<LogId> {
        self.state.lock().rules.last_sent_to_all(start)
    }

    fn turn(&self, rules: &DirectRules) -> RaftTurn {
        RaftTurn {
            _reference: Arc::clone(&self.turns),
            interruptions: rules.interruptions(),
        }
    }

    pub(super) fn has_turns(&self) -> bool {
        Arc::strong_count(&self.turns) > 1
    }

    pub(super) fn count(&self, counter: impl FnOnce(&AppendCounters) -> &AtomicU64) {
        if let Some(context) = self.context.get() {
            counter(&context.counters).fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl ReplicaState {
    /// Returns `None` if the replica has not started or has been dropped.
    pub(crate) fn partition(self: Arc<Self>) -> Option<Partition> {
        let raft = self.direct.context.get()?.raft.upgrade()?;
        Some(Partition { state: self, raft })
    }
}

impl Partition {
    /// Hands the log over to openraft, before a call that may make it vote or append.
    pub(crate) fn take_raft_turn(&self) -> RaftTurn {
        let rules = &mut self.state.direct.state.lock().rules;
        rules.interrupt();
        self.hand_over(rules);
        self.state.direct.turn(rules)
    }

    /// The same before a leader's append request, after which this replica may follow that leader directly.
    pub(crate) fn take_turn_to_append(&self) -> RaftTurn {
        let rules = &mut self.state.direct.state.lock().rules;
        self.hand_over(rules);
        self.state.direct.turn(rules)
    }

    /// Ends a turn when openraft has handled all calls so far, also those whose callers do not wait any more.
    pub(crate) fn end_turn_later(&self, turn: RaftTurn) {
        let _ = unconstrained(self.raft.external_request(|_| drop(turn))).now_or_never();
    }

    /// Hands the log over to openraft for good.
    pub(crate) fn stop_direct_appends(&self) {
        let rules = &mut self.state.direct.state.lock().rules;
        self.hand_over(rules);
        rules.stop();
    }

    /// Call this before openraft gets a response that ends its leadership of `term`. Responses can overtake placeholders.
    pub(crate) async fn prepare_to_step_down(&self, term: LeaderEpoch) {
        {
            let rules = &mut self.state.direct.state.lock().rules;
            self.hand_over(rules);
            rules.outdate(term);
        }
        self.wait_for_placeholders().await;
    }

    /// Waits until openraft has taken the placeholders of a hand-over, before a call that reaches it through another queue.
    pub(crate) async fn wait_for_placeholders(&self) {
        let must_wait = self.state.direct.state.lock().rules.is_unknown_to_raft();
        if must_wait {
            let _ = self.raft.with_raft_state(|_| ()).await;
        }
    }

    /// A follower does not have what it has acknowledged.
    pub(crate) fn forget_follower(&self, follower: NodeId) {
        let rules = &mut self.state.direct.state.lock().rules;
        if rules.end_of(follower).is_some() {
            self.hand_over(rules);
            rules.retain_followers(|it| it != follower);
        }
    }

    pub(super) fn hand_over(&self, rules: &mut DirectRules) {
        if rules.period().is_some() {
            self.state.direct.count(|it| &it.handovers);
            // The group monitor has not followed the direct appends, and a follower may now fall behind.
            self.state.observers.note_append();
        }
        let untold = rules.hand_over();
        self.tell_raft(untold);
    }

    /// If openraft does not take this, [`DirectAppends::admit_change`] fails later.
    pub(super) fn tell_raft(&self, untold: Option<Untold>) {
        let Some(Untold {
            previous,
            last,
            followed,
        }) = untold
        else {
            return;
        };
        let Some((leader, committed)) = followed else {
            let ids = (previous.index.0 + 1..=last.index.0).map(|it| LogId {
                index: LogIndex(it),
                ..last
            });
            let writing = self
                .raft
                .write_many(ids.map(|it| (Proposal::Appended(it), None)));
            let _ = unconstrained(writing.into_future()).now_or_never();
            return;
        };
        if PlantedBug::VoteBeforeLogIsKnown.is_active() {
            return;
        }
        let request = AppendEntriesRequest {
            vote: leader.vote(),
            prev_log_id: Some(to_raft_log_id(previous)),
            entries: first_and_last(previous.index.next(), last, |it| {
                Payload::Proposed(Proposal::Appended(it))
            }),
            leader_commit: committed.map(to_raft_log_id),
        };
        let _ = unconstrained(self.raft.append_entries(request)).now_or_never();
    }

    /// Marks an entry as committed, and returns the high watermark that follows. The caller passes both on to the commit
    /// tracker, without the lock.
    pub(super) fn commit_directly(
        &self,
        rules: &mut DirectRules,
        id: LogId,
    ) -> Option<(LogId, Offset)> {
        let offset = self.log().offset_after(id.index.next());
        let Some(offset) = offset.or_else(|| Some(self.log().entry(id.index)?.next_offset)) else {
            // openraft knows what to do about a log that cannot be read.
            self.hand_over(rules);
            return None;
        };
        rules.commit(id);
        Some((id, offset))
    }
}

/// Entries that stand for all from `start` to `last`, which are of one term. See [`crate::gaps`] for why two are enough.
pub(crate) fn first_and_last(
    start: LogIndex,
    last: LogId,
    payload: impl Fn(LogId) -> Payload,
) -> Vec<LogEntry> {
    let first = (start < last.index).then_some(LogId {
        index: start,
        ..last
    });
    let ids = first
        .into_iter()
        .chain((start <= last.index).then_some(last));
    ids.map(|it| LogEntry::new(to_raft_log_id(it), payload(it)))
        .collect()
}

impl Leader {
    pub(super) fn of(vote: &Vote) -> Option<Leader> {
        vote.is_committed().then_some(Leader {
            term: vote.leader_id.term.0,
            node: NodeId(vote.leader_id.voted_for.0),
        })
    }

    pub(super) fn vote(self) -> Vote {
        Vote::new_committed(Term(self.term), RaftNodeId(self.node.0))
    }
}
