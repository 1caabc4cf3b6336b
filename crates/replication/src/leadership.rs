//! Leadership and membership of a partition's group: what the broker asks openraft to do. openraft decides,
//! and nobody waits for the outcome.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use openraft::impls::ChangeMembers;
use openraft::raft::VoteRequest;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;
use tokio::time::timeout;

use crate::limits::LEASE;
use crate::members::{MemberSet, MembershipStep, ReplicaKey};
use crate::partition::Partition;
use crate::raft_rpc::PeerVoteRequest;
use crate::type_config::TypeConfig;
use crate::types::{
    DirectoryId, RaftLogId, RaftNodeId, Term, Vote, next_index_after, to_member_set, to_raft_log_id,
};

/// The round trips after which a leader has had the vote request of its successor, even if that lacked the last entries.
const TRANSFER_ROUND_TRIPS: u32 = 3;

impl Partition {
    /// The leader epoch in which this broker leads, once it has applied everything that was committed
    /// before.
    pub fn leading_epoch(&self) -> Option<LeaderEpoch> {
        self.state.leadership.leading_term()
    }

    /// Resolves as soon as this broker does not lead in that epoch.
    pub async fn wait_until_leadership_lost(&self, epoch: LeaderEpoch) {
        let me = Some(self.state.me);
        let mut leadership = self.state.leadership.watch();
        let lost = leadership.wait_for(|now| now.leader != me || now.term != epoch);
        // A closed group has no leader either.
        let _ = lost.await;
    }

    /// Whether the whole local log is committed and applied.
    pub(crate) fn has_applied_all(&self) -> bool {
        let log = self.log();
        log.read_committed() == log.state().last
    }

    /// Sends a heartbeat to the followers: who leads, and the commit index. Waits a short time for a majority to respond.
    pub(crate) async fn send_heartbeats(&self) {
        let mut metrics = self.raft.metrics();
        let acked = || self.raft.metrics().borrow_watched().last_quorum_acked;
        let before = acked();
        if self.request_heartbeat().await {
            let responded = async { while acked() == before && metrics.changed().await.is_ok() {} };
            // The commit index is announced again when a silent follower returns.
            let _ = timeout(LEASE / 2, responded).await;
        }
    }

    /// Returns false if the replica has stopped.
    pub(crate) async fn request_heartbeat(&self) -> bool {
        self.raft.trigger().heartbeat().await.is_ok()
    }

    /// The ends of the logs of the live followers that have not been told that all entries below an index are committed.
    pub(crate) fn followers_without_commit(
        &self,
        below: LogIndex,
        is_alive: impl Fn(NodeId) -> bool,
    ) -> Vec<LogIndex> {
        let (acks, term) = (&self.state.lease_tracker, self.leader_epoch());
        let live = self
            .follower_next_indexes()
            .into_iter()
            .filter(|(node, _)| is_alive(*node));
        let unaware = live.filter(|(node, _)| !acks.knows_commit(RaftNodeId(node.0), term, below));
        unaware.map(|(_, next_index)| next_index).collect()
    }

    /// Retries at once to reach the followers on these brokers, if they were unreachable.
    pub(crate) async fn retry_followers(&self, brokers: &BTreeSet<NodeId>) {
        self.include_live_followers(|node| brokers.contains(&node));
        let all = self.follower_next_indexes();
        let followers = all
            .iter()
            .filter(|(node, _)| brokers.contains(&node.host()));
        let followers = Vec::from_iter(followers.map(|(node, _)| RaftNodeId(node.0)));
        // A new leader has not published its followers yet. openraft takes an empty list for all of them.
        if (all.is_empty() || !followers.is_empty())
            && let Err(reason) = self.raft.trigger().reset_backoff(followers).await
        {
            tracing::debug!(partition = %self.log().name(), %reason, "Could not resume replication");
        }
    }

    /// Transfers leadership to another replica, if this one leads and the other has all entries.
    pub async fn transfer_leadership(&self, node: NodeId) {
        if !self.voters().contains(&node) || node.is_witness() {
            return;
        }
        self.state.leadership.start_transfer();
        let _turn = self.take_raft_turn();
        if let Err(reason) = self
            .raft
            .trigger()
            .transfer_leader(RaftNodeId(node.0))
            .await
        {
            tracing::debug!(partition = %self.log().name(), %reason, "Could not transfer leadership");
        }
    }

    /// Whether this leader has started a leadership transfer, but still leads after the time that it should
    /// take.
    pub(crate) fn is_transfer_stuck(&self) -> bool {
        let handing_over_for = self.state.leadership.transfer_duration();
        handing_over_for
            .is_some_and(|time| time > LEASE + self.state.delays.excess() * TRANSFER_ROUND_TRIPS)
    }

    /// Whether this replica must not vote, because of a lease that it granted to a leader before it was
    /// opened.
    pub(crate) fn may_be_bound_by_lease(&self) -> bool {
        !self.state.membership.is_only_voter() && self.state.leadership.may_have_granted_lease()
    }

    /// Makes this leader a follower in a later term, unless that term has a leader already, and fails the writes that wait.
    ///
    /// It votes for nobody in that term. A vote for another replica would reach that one in a response, and if it still led
    /// an earlier term, openraft would let it go on.
    pub(crate) async fn step_down(&self, term: LeaderEpoch) {
        let _turn = self.take_raft_turn();
        let vote = Vote::new(Term(term), RaftNodeId(NodeId::NONE.0));
        match self.raft.vote(self.own_vote_request(vote)).await {
            Ok(response) if response.vote_granted => {
                self.state.commits.truncated(LogIndex::ZERO);
                tracing::info!(partition = %self.log().name(),
                    "Stepped down as the partition's leader, because this broker could neither commit records \
                     nor hand over, or because another broker has begun an election")
            }
            Ok(_) => {}
            Err(reason) => {
                tracing::debug!(partition = %self.log().name(), %reason, "Could not step down as leader")
            }
        }
    }

    /// Makes this leader step down, so that the next leader has an epoch above `epoch`.
    pub async fn raise_epoch(&self, epoch: LeaderEpoch) {
        if self.leader_epoch() >= epoch {
            return;
        }
        let _turn = self.take_raft_turn();
        let vote = Vote::new(Term(epoch), RaftNodeId(NodeId::NONE.0));
        match self.raft.vote(self.own_vote_request(vote)).await {
            Ok(_) => self.start_election(),
            Err(reason) => {
                tracing::debug!(partition = %self.log().name(), %reason, "Could not raise the leader epoch")
            }
        }
    }

    /// A request that makes this replica cast `vote`, regardless of any lease.
    pub(crate) fn own_vote_request(&self, vote: Vote) -> VoteRequest<TypeConfig> {
        self.to_raft_vote_request(PeerVoteRequest {
            vote,
            last_log_id: self.log().state().last.map(to_raft_log_id),
            overrides_lease: true,
        })
    }

    /// Converts a vote request for openraft, which overrides a lease only if the request names its leader.
    ///
    /// Brokers do not send that name, and it is safe to use the leader that this replica knows. The successor
    /// in a transfer asks for the next term, and each term has at most one leader. So the known leader either
    /// is the one that transfers, or has already been replaced, or has a term that rejects the request.
    pub(crate) fn to_raft_vote_request(&self, request: PeerVoteRequest) -> VoteRequest<TypeConfig> {
        let known = self.state.leadership.current();
        let leader = known.leader.filter(|_| request.overrides_lease);
        let mut converted = VoteRequest::new(request.vote, request.last_log_id);
        converted.leadership_transfer_from =
            leader.map(|leader| Vote::new_committed(Term(known.term), leader));
        converted
    }

    /// The group's members as of the newest membership in the log, committed or not.
    pub(crate) fn current_members(&self) -> MemberSet {
        let metrics = self.raft.server_metrics();
        let membership = Arc::clone(&metrics.borrow_watched().membership_config);
        to_member_set(membership.membership())
    }

    /// The voters of the newest membership in the log, committed or not. There are two sets in a joint configuration, and
    /// none before the group is bootstrapped.
    pub(crate) fn current_voter_sets(&self) -> Vec<Vec<NodeId>> {
        let metrics = self.raft.server_metrics();
        let membership = Arc::clone(&metrics.borrow_watched().membership_config);
        let sets = membership.membership().get_joint_config().iter();
        sets.map(|set| set.iter().map(|it| NodeId(it.0)).collect())
            .collect()
    }

    /// Whether this broker leads the group and has committed a membership of exactly these voters, without
    /// learners.
    pub fn has_committed_members(&self, voters: &[ReplicaKey]) -> bool {
        // A leader that has applied everything committed before has also applied the membership.
        self.is_leader()
            && self
                .state
                .membership
                .members()
                .matches(&MemberSet::new(voters, &[]))
    }

    /// Changes the group's membership by one step. Only its leader can.
    pub(crate) async fn change_members(&self, step: MembershipStep) {
        let _turn = self.take_raft_turn();
        // A change that cannot be committed would block all later ones.
        if !self.confirm_leadership().await {
            return;
        }
        let members =
            |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| RaftNodeId(node.0)).collect();
        let changed = match &step {
            MembershipStep::AddLearner(key) => {
                let (member, directory) = (RaftNodeId(key.node.0), DirectoryId(key.directory));
                self.raft.add_learner(member, directory, false).await
            }
            MembershipStep::TransferLeadership(node) => {
                return self.transfer_leadership(*node).await;
            }
            MembershipStep::SetVoters(voters) => {
                let voters = ChangeMembers::ReplaceAllVoters(members(voters));
                self.raft.change_membership(voters, true).await
            }
            MembershipStep::RemoveLearners(gone) => {
                let gone = ChangeMembers::RemoveNodes(members(gone));
                self.raft.change_membership(gone, true).await
            }
        };
        match changed {
            Ok(_) => {
                tracing::info!(partition = %self.log().name(), "Changed the partition's replicas: {step}")
            }
            Err(reason) => {
                tracing::debug!(partition = %self.log().name(), %reason,
                    "Could not change the partition's replicas (attempted change: {step})")
            }
        }
    }

    /// Resolves to `true` once `count` replicas, including this one, have everything that is in the log
    /// now, or to `false` if this one loses leadership.
    pub async fn wait_until_replicated(&self, count: usize) -> bool {
        let next_index = self.log().state().next_index;
        drop(self.take_raft_turn());
        let mut metrics = self.raft.metrics();
        loop {
            let held = {
                let metrics = metrics.borrow_watched();
                let members = metrics.replication.iter().flatten();
                let replicas = members.filter(|(member, _)| !NodeId(member.0).is_witness());
                let has_all = |(_, matched): &(_, &Option<RaftLogId>)| {
                    next_index_after(matched.as_ref()) >= next_index
                };
                replicas.filter(has_all).count()
            };
            if held >= count {
                return true;
            }
            if !self.is_leader() || metrics.changed().await.is_err() {
                return false;
            }
        }
    }

    /// For each follower the index after its last entry, as this leader knows it.
    pub(crate) fn follower_next_indexes(&self) -> Vec<(NodeId, LogIndex)> {
        let metrics = self.raft.metrics();
        let matched = Vec::from_iter(
            metrics
                .borrow_watched()
                .replication
                .clone()
                .into_iter()
                .flatten(),
        );
        let followers = matched.into_iter().filter(|it| it.0 != self.state.me);
        let end_of = |(member, matched): (RaftNodeId, Option<RaftLogId>)| {
            let direct = self.state.direct.end_of(NodeId(member.0));
            (
                NodeId(member.0),
                next_index_after(matched.as_ref()).max(direct.unwrap_or_default()),
            )
        };
        followers.map(end_of).collect()
    }
}
