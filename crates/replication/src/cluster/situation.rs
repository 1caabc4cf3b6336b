//! Describes a replica to the [rules](super::rules), and carries out their decision.

use std::sync::Arc;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;

use super::handle::Cluster;
use super::in_sync::InSyncTracker;
use super::registry::HostedReplica;
use super::rules::{
    Announcement, Decision, Fitness, Following, Leading, Memory, Role, Situation, Transfer,
};
use super::standing::Brokers;
use crate::group_leaders::GroupLeader;
use crate::members::is_different_directory;
use crate::partition::Partition;

/// What a step of the group monitor knows besides the replicas.
#[derive(Clone, Copy)]
pub(super) struct Surroundings<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) brokers: &'a Brokers,
    pub(super) in_sync: &'a InSyncTracker,
    pub(super) now: Duration,
}

/// A decision, with what the broker announces because of it.
pub(super) struct Verdict {
    pub(super) decision: Decision,
    pub(super) announcement: Option<GroupLeader>,
}

impl Surroundings<'_> {
    pub(super) fn decide(
        &self,
        group: u64,
        replica: &HostedReplica,
        memory: &mut Memory,
    ) -> Verdict {
        let (cluster, partition) = (self.cluster, &replica.partition);
        let me = cluster.me();
        let known = partition.state.leadership.current();
        let leader = known.leader.map(|it| NodeId(it.0));
        let candidates = replica.candidates();
        let quorums = replica.quorums();
        let fitness = |member| cluster.fitness(self.brokers, member, group);
        let in_sync = (leader == Some(me)).then(|| self.in_sync_of(group, replica, &candidates));
        let role = match &in_sync {
            Some(in_sync) => {
                let announced = cluster.leaders.last_known(group).map(|it| it.epoch);
                let asked = partition.state.leadership.latest_term();
                Role::Leader(Leading {
                    is_established: known.is_established || partition.leads_without_space(),
                    latest_term: announced.map_or(asked, |it| it.max(asked)),
                    transfer: partition.transfer(),
                    backlog: partition.backlog(me, &quorums),
                    in_sync,
                })
            }
            None => Role::Follower(Following {
                leader,
                announced: cluster.leaders.get(group).as_ref().map(Announcement::from),
                may_campaign: replica.may_campaign(),
                must_not_vote: partition.may_be_bound_by_lease()
                    || partition.log().vote_may_be_stale(),
                is_election_pending: partition.state.is_election_pending(),
            }),
        };
        let situation = Situation {
            me,
            term: known.term,
            role,
            quorums: &quorums,
            candidates: &candidates,
            fitness: &fitness,
            peer_timeout: cluster.delays.timeout(),
        };
        let decision = situation.decide(memory, self.now);
        let announces = matches!(decision, Decision::Lead | Decision::HandOver(_));
        let announcement = in_sync.filter(|_| announces).map(|in_sync| GroupLeader {
            node: me,
            epoch: known.term,
            in_sync,
        });
        Verdict {
            decision,
            announcement,
        }
    }

    /// The replicas that are in sync with this leader, including itself.
    fn in_sync_of(&self, group: u64, replica: &HostedReplica, all: &[NodeId]) -> Arc<[NodeId]> {
        let (cluster, state) = (self.cluster, &replica.partition.state);
        let epoch = replica.partition.leader_epoch();
        // A broker with a new disk counts only once its new replica has replaced the old one as a voter.
        let members = state.membership.members();
        let has_new_disk = |node: &NodeId| {
            let present = cluster.admission().directory_of(*node);
            present.is_some_and(|it| is_different_directory(&it, members.voters.get(node)))
        };
        let lag_max = cluster.timing.replica_lag_max;
        let keeps_up = |node: &NodeId| {
            cluster.fitness(self.brokers, *node, group) < Fitness::Stalled
                && self.in_sync.is_in_sync(group, *node, self.now, lag_max)
                && !state.witness_gate.has_passed_over(*node, epoch)
                && !has_new_disk(node)
                && !state.membership.is_joining(*node)
        };
        let all = all.iter().copied();
        all.filter(|it| *it == cluster.me() || keeps_up(it))
            .collect()
    }
}

impl From<&GroupLeader> for Announcement {
    fn from(leader: &GroupLeader) -> Announcement {
        Announcement {
            node: leader.node,
            epoch: leader.epoch,
        }
    }
}

impl Partition {
    /// Carries out everything except announcements and campaigns, which are made for many groups together. Nothing here waits.
    pub(super) fn carry_out(&self, decision: Decision) {
        let state = &self.state;
        let is_given_up = matches!(decision, Decision::Withdraw | Decision::StepDown(_));
        state.lease_tracker.set_given_up(is_given_up);
        let lacks_majority = is_given_up || decision == Decision::Doubt;
        state.leadership.set_majority_lost(lacks_majority);
        let partition = || self.clone();
        match decision {
            Decision::HandOver(successor) => {
                let partition = partition();
                // The next pass must not start a second transfer.
                state.leadership.start_transfer();
                tokio::spawn(async move { partition.transfer_leadership(successor).await });
            }
            Decision::StepDown(term) if !state.election.is_saving_vote() => {
                let partition = partition();
                tokio::spawn(async move { partition.step_down(term).await });
            }
            _ => {}
        }
    }

    fn transfer(&self) -> Transfer {
        match self.state.leadership.transfer_duration() {
            None => Transfer::None,
            Some(_) if self.is_transfer_stuck() => Transfer::Stuck,
            Some(_) => Transfer::Running,
        }
    }

    /// If entries of this leader wait for their commit: up to where a majority has the log.
    fn backlog(&self, me: NodeId, quorums: &[Vec<NodeId>]) -> Option<LogIndex> {
        if self.has_applied_all() {
            return None;
        }
        let mut ends = self.follower_next_indexes();
        ends.push((me, self.log().state().next_index));
        let of_majority = |voters: &Vec<NodeId>| {
            let end_of = |voter| ends.iter().find(|(it, _)| it == voter).map(|(_, end)| *end);
            let mut ends = Vec::from_iter(voters.iter().map(end_of));
            ends.sort_unstable();
            ends.get(voters.len().saturating_sub(1) / 2)
                .copied()
                .flatten()
        };
        let replicated = quorums.iter().map(of_majority).min().flatten();
        Some(replicated.unwrap_or_default())
    }
}

impl HostedReplica {
    /// Raft takes the voters from the newest membership in the log, even if it is not known to be committed.
    fn quorums(&self) -> Vec<Vec<NodeId>> {
        let newest = self.partition.current_voter_sets();
        // openraft publishes its membership a moment after its start.
        if newest.is_empty() || PlantedBug::ElectionByAppliedMembers.is_active() {
            return vec![self.partition.voters().to_vec()];
        }
        newest
    }

    /// Whether this replica may be elected. During a membership change, it may be a voter in either the old or the new
    /// membership, because the other replicas cannot win an election if its log is longer than theirs.
    fn may_campaign(&self) -> bool {
        let state = &self.partition.state;
        let is_new_voter = || {
            let newest = self.partition.current_members();
            state.membership.is_among_voters(&newest)
                && !PlantedBug::ElectionByAppliedMembers.is_active()
        };
        !state.forced_term.is_ahead_of(&state.log)
            && !state.catch_up.is_pending()
            && (state.membership.is_voter() || is_new_voter())
    }
}
