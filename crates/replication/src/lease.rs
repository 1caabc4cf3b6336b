//! The leader lease: when followers last acknowledged this leader.
//!
//! openraft tracks that as well, but counts an acknowledgement for every request sent before it arrives,
//! even for those sent while it waited in a socket. A leader that was paused, and then reads old
//! acknowledgements, would take its lease for a fresh one, while others may have elected another leader.
//! Here an acknowledgement counts from the time at which its own request was sent. Times are of the clock
//! that goes on while a machine is suspended ([`Clock::boottime`](ottla_platform::clock::Clock::boottime));
//! openraft's does not.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_protocol::{LeaderEpoch, NodeId};
use ottla_storage::LogIndex;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::types::RaftNodeId;

/// When each member last acknowledged the leader, for the newest term only.
#[derive(Debug, Default)]
pub(crate) struct LeaseTracker {
    acks: Mutex<TermAcks>,
    is_given_up: AtomicBool,
    /// Notified of the acknowledgements that openraft does not see.
    pub(crate) detached_acks: Notify,
}

#[derive(Debug, Default)]
struct TermAcks {
    term: LeaderEpoch,
    members: BTreeMap<RaftNodeId, Duration>,
    /// For each member, the index below which it has been told that all entries are committed.
    known_commits: BTreeMap<RaftNodeId, LogIndex>,
}

impl LeaseTracker {
    /// Sets whether the leader lets its lease expire, so that the followers can elect another one.
    pub(crate) fn set_given_up(&self, is_given_up: bool) {
        self.is_given_up.store(is_given_up, Ordering::Relaxed);
    }

    pub(crate) fn is_given_up(&self) -> bool {
        self.is_given_up.load(Ordering::Relaxed)
    }

    /// A member has accepted a request that the leader of `term` sent at `sent`.
    pub(crate) fn record_ack(&self, member: RaftNodeId, term: LeaderEpoch, sent: Duration) {
        let mut now = self.acks.lock();
        if term > now.term {
            *now = TermAcks {
                term,
                ..TermAcks::default()
            };
        }
        if term == now.term {
            let last = now.members.entry(member).or_insert(sent);
            *last = sent.max(*last);
        }
    }

    /// A member has accepted a request which says that its entries below an index are committed. Call this after
    /// [`LeaseTracker::record_ack`].
    pub(crate) fn record_commit(&self, member: RaftNodeId, term: LeaderEpoch, below: LogIndex) {
        let mut now = self.acks.lock();
        if term == now.term {
            let known = now.known_commits.entry(member).or_default();
            *known = below.max(*known);
        }
    }

    /// Forgets what the members on a broker have been told about the commit index.
    pub(crate) fn forget_commits_of(&self, broker: NodeId) {
        let known = &mut self.acks.lock().known_commits;
        known.retain(|member, _| NodeId(member.0).host() != broker);
    }

    /// Whether a member has been told in this term that all entries below an index are committed.
    pub(crate) fn knows_commit(
        &self,
        member: RaftNodeId,
        term: LeaderEpoch,
        below: LogIndex,
    ) -> bool {
        let now = self.acks.lock();
        now.term == term && now.known_commits.get(&member) >= Some(&below)
    }

    /// Since when the leader of `term` has been acknowledged by a majority of each of these sets of voters.
    /// The leader counts as one of them where it votes.
    pub(crate) fn majority_acked_since(
        &self,
        term: LeaderEpoch,
        leader: RaftNodeId,
        voters: &[BTreeSet<RaftNodeId>],
    ) -> Option<Duration> {
        let now = self.acks.lock();
        let of_set = |set: &BTreeSet<RaftNodeId>| {
            let others = set.iter().filter(|member| **member != leader);
            let mut times: Vec<Option<Duration>> = others
                .map(|member| now.members.get(member).copied())
                .collect();
            times.sort_unstable_by(|one, other| other.cmp(one));
            let needed = set.len() / 2 + 1 - usize::from(set.contains(&leader));
            match needed.checked_sub(1) {
                Some(last) => times.get(last).copied().flatten(),
                // The leader is a majority on its own.
                None => Some(Duration::MAX),
            }
        };
        let times: Option<Vec<Duration>> = voters.iter().map(of_set).collect();
        times
            .filter(|_| now.term == term)
            .and_then(|all| all.into_iter().min())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: RaftNodeId = RaftNodeId(1);

    fn set(members: &[i32]) -> BTreeSet<RaftNodeId> {
        members.iter().copied().map(RaftNodeId).collect()
    }

    #[test]
    fn the_lease_starts_at_the_oldest_acknowledgement_that_a_majority_needs() {
        let (heard, start) = (LeaseTracker::default(), Duration::from_secs(100));
        let at = |seconds| start + Duration::from_secs(seconds);
        let three = [set(&[1, 2, 3])];
        assert_eq!(heard.majority_acked_since(LeaderEpoch(4), ME, &three), None);
        heard.record_ack(RaftNodeId(2), LeaderEpoch(4), at(5));
        heard.record_ack(RaftNodeId(2), LeaderEpoch(4), at(3));
        assert_eq!(
            heard.majority_acked_since(LeaderEpoch(4), ME, &three),
            Some(at(5))
        );
        heard.record_ack(RaftNodeId(3), LeaderEpoch(4), at(7));
        assert_eq!(
            heard.majority_acked_since(LeaderEpoch(4), ME, &three),
            Some(at(7))
        );
        // Without a vote of its own, the leader needs both.
        assert_eq!(
            heard.majority_acked_since(LeaderEpoch(4), ME, &[set(&[2, 3])]),
            Some(at(5))
        );
        // A joint configuration needs a majority of both the old and the new voters.
        let joint = [set(&[1, 2, 3]), set(&[1, 4, 5])];
        assert_eq!(heard.majority_acked_since(LeaderEpoch(4), ME, &joint), None);
        heard.record_ack(RaftNodeId(5), LeaderEpoch(4), at(6));
        assert_eq!(
            heard.majority_acked_since(LeaderEpoch(4), ME, &joint),
            Some(at(6))
        );
    }

    #[test]
    fn acknowledgements_of_another_term_do_not_count() {
        let (heard, now) = (LeaseTracker::default(), Duration::from_secs(100));
        let three = [set(&[1, 2, 3])];
        heard.record_ack(RaftNodeId(2), LeaderEpoch(4), now);
        assert_eq!(heard.majority_acked_since(LeaderEpoch(5), ME, &three), None);
        heard.record_ack(RaftNodeId(2), LeaderEpoch(5), now);
        heard.record_ack(RaftNodeId(3), LeaderEpoch(4), now + Duration::from_secs(1));
        assert_eq!(
            heard.majority_acked_since(LeaderEpoch(5), ME, &three),
            Some(now)
        );
        assert_eq!(heard.majority_acked_since(LeaderEpoch(4), ME, &three), None);
    }

    #[test]
    fn an_only_voter_always_has_a_majority() {
        let heard = LeaseTracker::default();
        heard.record_ack(RaftNodeId(9), LeaderEpoch(1), Duration::ZERO);
        assert!(
            heard
                .majority_acked_since(LeaderEpoch(1), ME, &[set(&[1])])
                .is_some()
        );
    }
}
