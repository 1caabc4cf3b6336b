//! Who leads the group, as far as this replica knows, and whether this replica can serve as the leader.
//!
//! Invariants: term and leader change only when a vote is saved; after a restart this replica may still follow
//! a leader, but does not lead itself; observers are notified after each change.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_protocol::LeaderEpoch;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::observers::ReplicaObservers;
use crate::limits::LEASE;
use crate::types::{LeaderId, RaftNodeId, Vote};

/// The leader, as far as this replica knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Leadership {
    /// Newest term seen; 0 before the first election.
    pub(crate) term: LeaderEpoch,
    /// The leader of that term, once known.
    pub(crate) leader: Option<RaftNodeId>,
    /// The first entry of that term has been applied here, so the high watermark covers everything that was
    /// committed before it.
    pub(crate) is_established: bool,
}

impl Leadership {
    /// The state after a restart with this stored vote: it may follow the leader of that term, but does not
    /// lead itself.
    fn of(vote: &Vote, me: RaftNodeId) -> Leadership {
        let LeaderId { term, voted_for } = *vote.leader_id();
        let leader = vote.is_committed().then_some(voted_for);
        Leadership {
            term: term.0,
            leader: leader.filter(|leader| *leader != me),
            is_established: false,
        }
    }
}

pub(crate) struct LeadershipState {
    me: RaftNodeId,
    clock: Arc<dyn Clock>,
    observers: Arc<ReplicaObservers>,
    current: watch::Sender<Leadership>,
    /// This broker does not reach a majority of the group: another replica may lead too.
    majority_lost: AtomicBool,
    /// The latest term that a candidate has been in.
    latest_term: AtomicI32,
    /// The term in which this leader last started a leadership transfer, and when. Lock order: nothing else
    /// is locked while it is held.
    transfer_started: Mutex<Option<(LeaderEpoch, Duration)>>,
    /// Until this time (on the clock that includes suspended time), a leader may rely on a lease that this
    /// replica granted before the log was opened.
    lease_granted_until: Duration,
    /// The leader that was last heard from, and until when this replica votes for nobody else, on the same clock.
    promise: Mutex<Option<(LeaderId, Duration)>>,
}

impl LeadershipState {
    /// The state after a start with this stored vote.
    pub(super) fn new(
        me: RaftNodeId,
        vote: Option<&Vote>,
        clock: Arc<dyn Clock>,
        observers: Arc<ReplicaObservers>,
    ) -> LeadershipState {
        let lease_granted_until = vote.map_or(Duration::ZERO, |_| clock.boottime() + LEASE);
        let leadership = vote.map_or_else(Leadership::default, |vote| Leadership::of(vote, me));
        LeadershipState {
            me,
            clock,
            observers,
            current: watch::Sender::new(leadership),
            majority_lost: AtomicBool::new(false),
            latest_term: AtomicI32::new(0),
            transfer_started: Mutex::default(),
            lease_granted_until,
            promise: Mutex::default(),
        }
    }

    pub(crate) fn current(&self) -> Leadership {
        *self.current.borrow()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Leadership> {
        self.current.subscribe()
    }

    /// The term in which this replica leads, once it has applied everything that is committed.
    pub(crate) fn leading_term(&self) -> Option<LeaderEpoch> {
        let now = self.current();
        (now.leader == Some(self.me) && now.is_established).then_some(now.term)
    }

    /// Whether this replica leads and has applied everything that is committed.
    pub(crate) fn is_leader(&self) -> bool {
        self.leading_term().is_some()
    }

    /// Whether this replica leads and its broker reaches a majority.
    pub(crate) fn can_serve(&self) -> bool {
        self.is_leader() && self.reaches_majority()
    }

    /// Whether this replica has won its election, but its first entry is not committed yet.
    pub(crate) fn is_only_elected(&self) -> bool {
        let now = self.current();
        now.leader == Some(self.me) && !now.is_established
    }

    /// Whether the broker reached a majority when this leader last checked.
    pub(crate) fn reaches_majority(&self) -> bool {
        !self.majority_lost.load(Ordering::Relaxed)
    }

    /// Sets whether the broker lacks a majority.
    pub(crate) fn set_majority_lost(&self, is_lost: bool) {
        if self.majority_lost.swap(is_lost, Ordering::Relaxed) != is_lost {
            self.observers.wake_waiters();
        }
    }

    /// Notes the term of a replica that asks for a pre-vote, which Raft itself does not act on.
    pub(crate) fn note_term(&self, term: LeaderEpoch) {
        if self.latest_term.fetch_max(term.0, Ordering::Relaxed) < term.0 {
            self.observers.wake_group();
        }
    }

    pub(crate) fn latest_term(&self) -> LeaderEpoch {
        LeaderEpoch(self.latest_term.load(Ordering::Relaxed))
    }

    /// Notes that this leader starts to transfer its leadership.
    pub(crate) fn start_transfer(&self) {
        let term = self.current().term;
        *self.transfer_started.lock() = Some((term, self.clock.monotonic()));
        self.observers.wake_group();
    }

    /// How long this leader has been transferring its leadership.
    pub(crate) fn transfer_duration(&self) -> Option<Duration> {
        let (term, since) = (*self.transfer_started.lock())?;
        let is_now = term == self.current().term && self.is_leader();
        is_now.then(|| self.clock.monotonic().saturating_sub(since))
    }

    /// Whether a leader may still rely on a lease that this replica granted before it was opened: a promise
    /// not to vote for anyone else for a while.
    pub(crate) fn may_have_granted_lease(&self) -> bool {
        self.clock.boottime() < self.lease_granted_until
    }

    /// Promises a leader not to vote for anyone else during a lease. Call this before its request is handled.
    pub(crate) fn promise_to(&self, vote: &Vote) {
        let mut promise = self.promise.lock();
        if vote.is_committed() && promise.is_none_or(|it| it.0.term <= vote.leader_id.term) {
            *promise = Some((vote.leader_id, self.clock.boottime() + LEASE));
        }
    }

    /// Calls `vote` unless a promise rules out this candidate. No promise is made meanwhile, so openraft gets what `vote`
    /// hands over before the request of any later promise.
    pub(crate) fn unless_promised<T>(
        &self,
        candidate: RaftNodeId,
        vote: impl FnOnce() -> T,
    ) -> Option<T> {
        let promise = self.promise.lock();
        let is_bound = promise.is_some_and(|(leader, until)| {
            leader.voted_for != candidate
                && leader.term.0 >= self.current().term
                && self.clock.boottime() < until
        });
        (!is_bound).then(vote)
    }

    /// A vote was saved.
    pub(crate) fn vote_saved(&self, vote: &Vote) {
        let leader_id = vote.leader_id();
        let term = leader_id.term.0;
        let leader = vote.is_committed().then_some(leader_id.voted_for);
        self.current.send_if_modified(|now| {
            let next = Leadership {
                term,
                leader,
                is_established: now.is_established && now.term == term,
            };
            std::mem::replace(now, next) != next
        });
        self.observers.wake_group();
        self.observers.wake_waiters();
    }

    /// The first entry of a term was applied.
    pub(crate) fn term_established(&self, term: LeaderEpoch) {
        let changed = self.current.send_if_modified(|now| {
            let changed = now.term == term && !now.is_established;
            now.is_established |= changed;
            changed
        });
        if changed {
            self.observers.wake_waiters();
            // A new leader is announced to all brokers at once.
            if self.is_leader() {
                self.observers.wake_group_urgently();
            }
        }
    }
}
