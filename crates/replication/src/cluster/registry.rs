//! The groups that have a replica here.

use std::sync::Arc;

use ottla_platform::seed::HashMap;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use parking_lot::RwLock;

use crate::members::{MemberSet, ReplicaKey};
use crate::partition::Partition;

/// When the planned members of a group apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssignmentValidity {
    /// Under any leader.
    Always,
    /// While this broker leads in the epoch in which they were set: the leader decides on its own members,
    /// and what it decided as an earlier leader may have been overruled since.
    InLeaderEpoch(LeaderEpoch),
    /// Never: none have been set.
    Never,
}

/// An open replica.
#[derive(Clone)]
pub(crate) struct HostedReplica {
    pub(crate) partition: Partition,
    /// The brokers that should have a voting replica, preferred leader first.
    pub(crate) voters: Arc<[ReplicaKey]>,
    /// The replicas that should follow the log without a vote.
    pub(crate) learners: Arc<[ReplicaKey]>,
    /// When `voters` and `learners` apply.
    pub(crate) validity: AssignmentValidity,
    /// The replicas that the partition was created with, if this one is among them and empty, so that it
    /// may bootstrap the group; otherwise empty.
    pub(crate) bootstrap_replicas: Arc<[ReplicaKey]>,
}

impl HostedReplica {
    /// The voters of the group, or, before it is bootstrapped, the replicas that will bootstrap it.
    pub(crate) fn electorate(&self) -> Arc<[NodeId]> {
        let voters = self.partition.voters();
        if voters.is_empty() {
            self.bootstrap_replicas.iter().map(|it| it.node).collect()
        } else {
            voters
        }
    }

    /// A candidate needs a majority in each of these sets of voters. Raft takes them from the newest membership in the
    /// log, even if this replica has not learned that it is committed.
    pub(crate) fn election_quorums(&self) -> Vec<Vec<NodeId>> {
        let sets = self.partition.current_voter_sets();
        if sets.is_empty() {
            vec![self.electorate().to_vec()]
        } else {
            sets
        }
    }

    /// The voters that can lead, preferred leader first.
    pub(crate) fn candidates(&self) -> Vec<NodeId> {
        let voters = self.electorate();
        let wanted: Vec<NodeId> = self.voters.iter().map(|it| it.node).collect();
        let preferred = wanted.iter().filter(|node| voters.contains(node));
        let others = voters.iter().filter(|node| !wanted.contains(node));
        preferred
            .chain(others)
            .copied()
            .filter(|it| !it.is_witness())
            .collect()
    }

    /// Whether this broker's replica may be elected: it votes and has caught up, or takes part in
    /// bootstrapping the group. During a membership change, it may be a voter in either the old or the new membership,
    /// because the other replicas cannot win an election if its log is longer than theirs.
    pub(crate) fn may_campaign(&self, me: NodeId) -> bool {
        let state = &self.partition.state;
        if state.forced_term.is_ahead_of(&state.log) {
            false
        } else if state.membership.voters().is_empty() {
            self.bootstrap_replicas.iter().any(|it| it.node == me)
        } else {
            let (applied, newest) = (&state.membership, self.partition.current_members());
            !state.catch_up.is_pending() && (applied.is_voter() || applied.is_among_voters(&newest))
        }
    }

    /// The members that the group should have now, if any apply.
    pub(crate) fn planned_members(&self) -> Option<MemberSet> {
        let holds = match self.validity {
            AssignmentValidity::Always => true,
            AssignmentValidity::InLeaderEpoch(epoch) => epoch == self.partition.leader_epoch(),
            AssignmentValidity::Never => false,
        };
        holds.then(|| MemberSet::new(&self.voters, &self.learners))
    }
}

/// Open replicas by group id.
#[derive(Default)]
pub(crate) struct ReplicaRegistry(RwLock<HashMap<u64, Arc<HostedReplica>>>);

impl ReplicaRegistry {
    pub(crate) fn insert(&self, group: u64, replica: HostedReplica) {
        self.0.write().insert(group, Arc::new(replica));
    }

    pub(crate) fn set_members(
        &self,
        group: u64,
        voters: Vec<ReplicaKey>,
        learners: Vec<ReplicaKey>,
        held: AssignmentValidity,
    ) {
        if let Some(replica) = self.0.write().get_mut(&group).map(Arc::make_mut) {
            replica.voters = voters.into();
            replica.learners = learners.into();
            replica.validity = held;
        }
    }

    pub(crate) fn remove(&self, group: u64) {
        self.0.write().remove(&group);
    }

    pub(crate) fn get(&self, group: u64) -> Option<Arc<HostedReplica>> {
        self.0.read().get(&group).cloned()
    }

    pub(crate) fn partition(&self, group: u64) -> Option<Partition> {
        Some(self.0.read().get(&group)?.partition.clone())
    }

    pub(crate) fn len(&self) -> usize {
        self.0.read().len()
    }

    pub(crate) fn groups(&self) -> Vec<u64> {
        self.0.read().keys().copied().collect()
    }
}
