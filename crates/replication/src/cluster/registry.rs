//! The groups that have a replica here.

use std::sync::Arc;

use ottla_platform::seed::HashMap;
use ottla_platform::work::ReadMostly;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;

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
}

impl HostedReplica {
    /// The voters that can lead, preferred leader first.
    pub(crate) fn candidates(&self) -> Vec<NodeId> {
        let voters = self.partition.voters();
        let wanted: Vec<NodeId> = self.voters.iter().map(|it| it.node).collect();
        let preferred = wanted.iter().filter(|node| voters.contains(node));
        let others = voters.iter().filter(|node| !wanted.contains(node));
        preferred
            .chain(others)
            .copied()
            .filter(|it| !it.is_witness())
            .collect()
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
pub(crate) struct ReplicaRegistry(ReadMostly<HashMap<u64, Arc<HostedReplica>>>);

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
