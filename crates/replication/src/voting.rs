//! When a replica votes or campaigns. It does neither while a leader may rely on a lease that it has granted.
//!
//! openraft's own lease never expires (see `raft_config.rs`), so it rejects every candidate unless the request overrides the
//! lease. This module decides in its place. A rejection and a pre-vote do not reach openraft, so they do not interrupt
//! [direct appends](crate::direct).

use std::pin::pin;
use std::task::Poll;

use futures::FutureExt;
use openraft::errors::RaftError;
use openraft::raft::{TransferLeaderRequest, VoteResponse};
use openraft::vote::RaftVote;
use ottla_protocol::NodeId;
use tokio::task::coop::unconstrained;

use crate::codec::decode_vote;
use crate::partition::Partition;
use crate::raft_rpc::PeerVoteRequest;
use crate::type_config::TypeConfig;
use crate::types::{RaftNodeId, Term, Vote, to_raft_log_id};

impl Partition {
    /// Starts an election, if a pre-vote shows that the others would vote for this replica.
    pub(crate) fn start_election(&self) {
        let leadership = &self.state.leadership;
        leadership.unless_promised(self.state.me, || {
            let turn = self.take_raft_turn();
            let known = leadership.current();
            if let Some(leader) = known.leader.filter(|it| *it != self.state.me) {
                // A transfer to nobody only ends openraft's lease.
                let from = Vote::new_committed(Term(known.term), leader);
                let transfer = TransferLeaderRequest::new(from, RaftNodeId(NodeId::NONE.0), None);
                let _ = unconstrained(self.raft.handle_transfer_leader(transfer)).now_or_never();
            }
            // A group that has stopped needs no election.
            let _ = unconstrained(self.raft.trigger().elect(true)).now_or_never();
            self.end_turn_later(turn);
        });
    }

    /// Whether this replica would vote for a candidate.
    pub(crate) fn answer_pre_vote(&self, request: &PeerVoteRequest) -> VoteResponse<TypeConfig> {
        let mut response = self.rejection();
        let is_eligible = request.last_log_id >= response.last_log_id
            && request.vote >= response.vote
            && !self.leads_with_majority();
        // As in openraft, the promise also holds against the leader that it was made to.
        let nobody = RaftNodeId(NodeId::NONE.0);
        let granted = self
            .state
            .leadership
            .unless_promised(nobody, || is_eligible);
        response.vote_granted = granted == Some(true);
        response
    }

    /// # Errors
    /// The group has stopped.
    pub(crate) async fn answer_vote(
        &self,
        request: PeerVoteRequest,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        let mut voting = pin!(self.raft.vote(self.to_raft_vote_request(PeerVoteRequest {
            overrides_lease: true,
            ..request
        })));
        let candidate = request.vote.leader_id.voted_for;
        // The first poll hands the request over.
        let begun = std::future::poll_fn(|context| {
            let mut begin = || {
                let turn = self.take_raft_turn();
                let polled = voting.as_mut().poll(context);
                self.end_turn_later(turn);
                polled
            };
            Poll::Ready(match request.overrides_lease {
                true => Some(begin()),
                false if self.leads_with_majority() => None,
                false => self.state.leadership.unless_promised(candidate, begin),
            })
        });
        match unconstrained(begun).await {
            None => Ok(self.rejection()),
            Some(Poll::Ready(response)) => response,
            Some(Poll::Pending) => voting.await,
        }
    }

    pub(crate) fn saved_vote(&self) -> Option<Vote> {
        self.log().read_vote().and_then(|it| decode_vote(&it).ok())
    }

    fn rejection(&self) -> VoteResponse<TypeConfig> {
        let saved = self.saved_vote();
        let vote = saved.unwrap_or_else(|| Vote::new(Term::default(), self.state.me));
        // A leader that has restarted does not lead any more.
        let has_restarted = vote.leader_id.voted_for == self.state.me
            && self.state.leadership.current().leader != Some(self.state.me);
        let vote = Vote::from_leader_id(vote.leader_id, vote.is_committed() && !has_restarted);
        VoteResponse::new(vote, self.log().state().last.map(to_raft_log_id), false)
    }
}
