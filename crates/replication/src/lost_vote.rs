//! What a replica does whose last vote may be lost, because its log directory's journal is missing or
//! corrupt.
//!
//! Somebody may still count that vote, and become leader with it. Until that is ruled out, the replica must
//! not vote, or there could be two leaders in one term. Nor may it acknowledge entries: those of an earlier
//! leader could be committed with that, and the new one would not have them. So in its group it does nothing
//! but ask the other voters for their terms.
//!
//! - A candidate saves its term before it asks for votes. So when all have answered, the lost vote was not in
//!   a higher term than the highest of theirs.
//! - In that term the replica votes for itself. It then grants no other vote up to there and follows no
//!   earlier leader; but it follows the leader of that term, or takes part in the next election.
//!
//! Replicas in this state answer each other. Nobody counts a vote for a replica that has restarted since, and
//! what it has replicated as leader is in the logs, whose terms are part of the answers. For the same reason a
//! voter counts as answered if its replica is gone: the broker waits with an empty disk to join the cluster, or
//! the replica was removed from the group and deleted. Otherwise a lost journal and a lost disk would stop a
//! group of three for good.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use ottla_protocol::types::NodeId;
use tokio::time::sleep;

use crate::members::ReplicaKey;
use crate::partition::Partition;
use crate::raft_rpc::{PeerVoteRequest, RaftPeerClient};
use crate::transport::{PeerConnectionError, PeerError};
use crate::types::{Term, Vote};

/// How long a voter may take to answer.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before those that have not answered are asked again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Has a replica whose last vote may be lost take part in its group again, as soon as that is safe: an only voter
/// on return, others once all other voters have answered. `planned` are the voters that the group should have.
pub(crate) async fn recover_vote(
    partition: &Partition,
    planned: &[ReplicaKey],
    peers: RaftPeerClient,
) {
    let me = NodeId(partition.state.me.0);
    let planned: BTreeSet<NodeId> = planned.iter().map(|replica| replica.node).collect();
    let term = partition.known_term();
    let lost = LostVote::new(me, term, &partition.voters(), planned.iter().copied());
    let has_to_wait = !lost.unanswered.is_empty();
    let recovery = recover_when_answered(partition.clone(), lost, planned, peers);
    if has_to_wait {
        tokio::spawn(recovery);
    } else {
        recovery.await;
    }
}

async fn recover_when_answered(
    partition: Partition,
    mut lost: LostVote,
    planned: BTreeSet<NodeId>,
    peers: RaftPeerClient,
) {
    let log = partition.log();
    let mut has_waited = false;
    loop {
        let voters = lost.unanswered.iter().copied();
        let requests = voters.map(async |voter| {
            let term = ask_for_term(&partition, &peers, voter, planned.contains(&voter)).await;
            Some((voter, term?))
        });
        let answers = join_all(requests).await;
        for (voter, term) in answers.into_iter().flatten() {
            lost.record_answer(voter, term);
        }
        if lost.unanswered.is_empty() {
            break;
        }
        if log.is_closed() {
            return;
        }
        if !std::mem::replace(&mut has_waited, true) {
            let missing: Vec<i32> = lost.unanswered.iter().map(|voter| voter.host().0).collect();
            tracing::warn!(
                partition = %log.name(), ?missing,
                "This replica may have lost its last leader election vote (the record of how it voted). It will \
                 not vote or acknowledge records until all other voters have responded. Start the missing \
                 brokers, and replace any lost disks"
            );
        }
        sleep(RETRY_PAUSE).await;
    }
    if partition.vote_for_itself(lost.highest_term).await {
        log.confirm_vote();
        if has_waited {
            tracing::info!(
                partition = %log.name(),
                "All other voters have responded; this replica can vote in leader elections and acknowledge \
                 records again"
            );
        }
    }
}

/// What is known of the lost vote's term.
#[derive(Debug)]
struct LostVote {
    /// The highest term that this replica has heard of.
    highest_term: Term,
    /// The voters that may have asked for a vote in a higher one.
    unanswered: BTreeSet<NodeId>,
}

impl LostVote {
    /// The lost vote of a replica that knows of `term`. Its log may end before a voter was added, so the planned
    /// ones are asked too.
    fn new(
        me: NodeId,
        term: Term,
        voters: &[NodeId],
        planned: impl Iterator<Item = NodeId>,
    ) -> LostVote {
        let all = voters.iter().copied().chain(planned);
        LostVote {
            highest_term: term,
            unanswered: all.filter(|voter| *voter != me).collect(),
        }
    }

    fn record_answer(&mut self, voter: NodeId, term: Term) {
        self.highest_term = self.highest_term.max(term);
        self.unanswered.remove(&voter);
    }
}

/// The highest term that a voter knows of; the first one if its replica is gone, `None` if it does not answer.
/// If its disk was replaced, the new replica answers: the one before cannot become leader any more.
async fn ask_for_term(
    partition: &Partition,
    peers: &RaftPeerClient,
    voter: NodeId,
    is_planned: bool,
) -> Option<Term> {
    // Nobody votes in the first term: the answer is the peer's own vote.
    let request = PeerVoteRequest {
        vote: Vote::new(Term::default(), partition.state.me),
        last_log_id: None,
        overrides_lease: true,
    };
    match peers.ask_voter(voter, &request, RESPONSE_TIMEOUT).await {
        Ok(answer) => {
            let logged = answer.last_log_id.map(|id| id.leader_id.term);
            Some(answer.vote.leader_id.term.max(logged.unwrap_or_default()))
        }
        // While it is planned, the broker may only not have opened it yet.
        Err(PeerConnectionError::Rejected(PeerError::UnknownGroup)) if !is_planned => {
            Some(Term::default())
        }
        Err(_) => {
            let members = partition.state.membership.members();
            let directory = members.voters.get(&voter)?;
            let is_gone = peers.waits_with_empty_disk(voter, *directory).await;
            is_gone.then(Term::default)
        }
    }
}

impl Partition {
    /// The highest term in this replica's vote and log.
    fn known_term(&self) -> Term {
        let logged = self.log().state().last.map(|id| id.term);
        Term(self.leader_epoch().max(logged.unwrap_or_default()))
    }

    /// Makes this replica's vote one for itself in `term`, unless it has voted there. Returns `false` if the
    /// group has stopped.
    async fn vote_for_itself(&self, term: Term) -> bool {
        if term.0 <= self.leader_epoch() {
            return true;
        }
        let _turn = self.take_raft_turn();
        let request = self.own_vote_request(Vote::new(term, self.state.me));
        let voted = self.raft.vote(request).await;
        voted.is_ok_and(|answer| answer.vote_granted)
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;

    use super::*;

    #[test]
    fn the_highest_term_is_known_when_all_other_voters_have_answered() {
        let [me, second, third, planned] = [1, 2, 3, 4].map(NodeId);
        let voters = [me, second, third];
        let mut lost = LostVote::new(me, Term(LeaderEpoch(5)), &voters, [me, planned].into_iter());
        for (voter, term) in [(second, 4), (planned, 0), (third, 9)] {
            assert!(lost.unanswered.contains(&voter));
            lost.record_answer(voter, Term(LeaderEpoch(term)));
        }
        assert!(lost.unanswered.is_empty());
        assert_eq!(lost.highest_term, Term(LeaderEpoch(9)));
    }
}
