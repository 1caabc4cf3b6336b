//! Witnesses: voters without records. A witness's log has a gap in place of each batch, so it votes as a replica would,
//! and only for a candidate that has all that it has acknowledged. It never leads, and no log is repaired from it.
//!
//! To Raft it is a follower that gets its entries late: the leader holds them back until they are committed, which then
//! takes both replicas. So either replica can be elected when the other one fails. Only while the other replica is dead,
//! slow or far behind does the witness get entries at once, and records are committed on one disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::entry::RaftEntry;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::{LogIndex, PartitionIdentity};
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::entry::{LogEntry, Payload};
use crate::replica::ReplicaState;

/// How long the other replica may keep a commit waiting before the witness stands in for it.
pub(crate) const PATIENCE: Duration = Duration::from_secs(2);
/// How often entries that are held back are checked. Those that arrive meanwhile are sent together.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The group id under which a member's requests are sent and its log is kept.
pub(crate) fn group_of(member: NodeId, group: u64) -> u64 {
    if member.is_witness() {
        group | PartitionIdentity::WITNESS_BIT
    } else {
        replica_group(group)
    }
}

/// The id of the group as its replicas have it.
pub(crate) fn replica_group(group: u64) -> u64 {
    group & !PartitionIdentity::WITNESS_BIT
}

/// Replaces the batches by gaps.
pub(crate) fn remove_records(entries: &mut [LogEntry]) {
    for entry in entries {
        let index = LogIndex(entry.index());
        if let Payload::Frame(frame) = &mut entry.payload {
            *frame = frame.clone().without_records(index);
        }
    }
}

/// Whether a broker counts as dead.
pub(crate) type IsDead = Arc<dyn Fn(NodeId) -> bool + Send + Sync>;

/// A leader's decision whether its witness stands in for the other replica.
#[derive(Debug, Default)]
pub(crate) struct WitnessGate(Mutex<GateState>);

#[derive(Debug, Default)]
struct GateState {
    term: LeaderEpoch,
    /// The index after the last entry that each replica has acknowledged in this term.
    acknowledged: BTreeMap<NodeId, LogIndex>,
    /// The index after the last entry that the witness got before it was committed.
    released: LogIndex,
    /// While the witness stands in: the index that the replica is to reach next, and since when.
    catching_up: Option<(LogIndex, Duration)>,
}

impl GateState {
    fn enter(&mut self, term: LeaderEpoch) {
        if term > self.term {
            *self = GateState {
                term,
                ..GateState::default()
            };
        }
    }

    fn reached_by(&self, replica: NodeId) -> LogIndex {
        self.acknowledged.get(&replica).copied().unwrap_or_default()
    }

    /// During a move, there can be several other replicas. Returns whether one of them has the entries below `end`, so that
    /// they are on two disks, and only dead ones lack them.
    fn lacks_only_dead(
        &self,
        end: LogIndex,
        others: &[NodeId],
        is_dead: impl Fn(NodeId) -> bool,
    ) -> bool {
        let has_all = |it: &NodeId| self.reached_by(*it) >= end;
        others.iter().any(has_all) && others.iter().all(|it| has_all(it) || is_dead(*it))
    }

    /// Whether the witness gets the uncommitted entries below `end` now. `others` are the other voters with records.
    fn releases(
        &mut self,
        end: LogIndex,
        others: &[NodeId],
        is_overdue: bool,
        now: Duration,
    ) -> bool {
        let Some(reached) = others.iter().map(|it| self.reached_by(*it)).min() else {
            return true;
        };
        self.catching_up = match self.catching_up {
            Some((goal, _)) if reached < goal => self.catching_up,
            // It has reached its goal, but took so long that it is far behind again.
            Some((_, since)) if reached < self.released && now > since + PATIENCE => {
                Some((end, now))
            }
            Some(_) | None => is_overdue.then_some((end, now)),
        };
        if self.catching_up.is_some() {
            self.released = end;
        }
        self.catching_up.is_some()
    }
}

impl WitnessGate {
    pub(crate) fn record_ack(&self, replica: NodeId, term: LeaderEpoch, next_index: LogIndex) {
        let mut state = self.0.lock();
        state.enter(term);
        if term == state.term {
            state.acknowledged.insert(replica, next_index);
        }
    }

    /// Whether records may have been committed in this term without this replica, which still lacks them.
    pub(crate) fn has_passed_over(&self, replica: NodeId, term: LeaderEpoch) -> bool {
        let state = self.0.lock();
        state.term == term
            && state.catching_up.is_some()
            && state.reached_by(replica) < state.released
    }
}

/// This replica has stopped leading while entries were held back.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("this replica is no longer the leader")]
pub(crate) struct LeadershipEnded;

/// Waits until the leader of `term` may send the entries below `end` to its witness.
///
/// A replica that is only silent gets its time, because the fault may be in this broker's links, which fail one after the other.
/// `is_refused` tells whether its host rejects connections, so that its process is known not to run. `witness` is the target.
///
/// # Errors
/// The term has ended, or the replica is closed. openraft still completes the request then, but the entries
/// must not be sent: with them, the witness would not vote for the other replica.
pub(crate) async fn hold_back(
    state: &ReplicaState,
    term: LeaderEpoch,
    end: LogIndex,
    witness: NodeId,
    is_dead: impl Fn(NodeId) -> bool,
    is_refused: impl Fn(NodeId) -> bool,
) -> Result<(), LeadershipEnded> {
    let began = state.clock.monotonic();
    while state
        .log
        .read_committed()
        .is_none_or(|it| it.index.next() < end)
    {
        if state.leadership.current().term > term || state.log.is_closed() {
            return Err(LeadershipEnded);
        }
        let voters = state.membership.voters();
        let others = voters
            .iter()
            .copied()
            .filter(|it| !it.is_witness() && it.0 != state.me.0);
        let (others, now): (Vec<NodeId>, _) = (others.collect(), state.clock.monotonic());
        // A bad link to the other replica alone must not prolong the wait.
        let patience = PATIENCE.max(state.delays.timeout_of(witness.host()));
        let dead = Vec::from_iter(others.iter().copied().filter(|it| is_dead(*it)));
        let is_overdue = now > began + patience || dead.iter().any(|it| is_refused(*it));
        {
            let mut gate = state.witness_gate.0.lock();
            gate.enter(term);
            let is_safe = gate.lacks_only_dead(end, &others, |it| dead.contains(&it));
            if gate.term == term && (gate.releases(end, &others, is_overdue, now) || is_safe) {
                break;
            }
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const OTHER: NodeId = NodeId(2);
    const TERM: LeaderEpoch = LeaderEpoch(1);

    fn releases(gate: &WitnessGate, end: u64, is_overdue: bool, seconds: u64) -> bool {
        gate.0.lock().releases(
            LogIndex(end),
            &[OTHER],
            is_overdue,
            Duration::from_secs(seconds),
        )
    }

    #[test]
    fn the_witness_stands_in_from_when_the_replica_is_overdue_until_it_keeps_up() {
        let gate = WitnessGate::default();
        gate.record_ack(OTHER, TERM, LogIndex(5));
        assert!(!releases(&gate, 10, false, 0) && !gate.has_passed_over(OTHER, TERM));
        assert!(releases(&gate, 10, true, 3) && gate.has_passed_over(OTHER, TERM));
        assert!(releases(&gate, 500, false, 60));
        // It is back, and far behind.
        gate.record_ack(OTHER, TERM, LogIndex(20));
        assert!(releases(&gate, 510, false, 61));
        gate.record_ack(OTHER, TERM, LogIndex(400));
        assert!(releases(&gate, 520, false, 61));
        gate.record_ack(OTHER, TERM, LogIndex(510));
        assert!(!releases(&gate, 530, false, 62) && !gate.has_passed_over(OTHER, TERM));
    }

    #[test]
    fn a_dead_replica_is_not_waited_for_if_another_one_has_the_entries() {
        let (gate, third) = (WitnessGate::default(), NodeId(3));
        gate.record_ack(OTHER, TERM, LogIndex(5));
        let is_safe = |end, dead: &[NodeId]| {
            let state = gate.0.lock();
            state.lacks_only_dead(LogIndex(end), &[OTHER, third], |it| dead.contains(&it))
        };
        assert!(is_safe(5, &[third]));
        assert!(!is_safe(5, &[]) && !is_safe(6, &[third]) && !is_safe(6, &[OTHER, third]));
    }

    #[test]
    fn the_first_write_after_a_pause_waits_for_a_replica_that_has_caught_up() {
        let gate = WitnessGate::default();
        gate.record_ack(OTHER, TERM, LogIndex(5));
        assert!(releases(&gate, 10, true, 0));
        gate.record_ack(OTHER, TERM, LogIndex(10));
        assert!(!gate.has_passed_over(OTHER, TERM));
        assert!(!releases(&gate, 11, false, 3_600));
    }
}
