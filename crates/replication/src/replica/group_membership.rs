//! The group's members, as of the last applied membership, and the role of this replica among them.
//!
//! Invariant: the role follows from the members and from what is planned, and changes together with them.

use std::sync::Arc;

use ottla_protocol::types::NodeId;
use parking_lot::RwLock;
use uuid::Uuid;

use super::observers::ReplicaObservers;
use crate::members::{MemberSet, is_different_directory};
use crate::types::{Membership, RaftNodeId, to_member_set};

pub(crate) struct GroupMembership {
    me: NodeId,
    /// The log directory of this replica.
    directory: Uuid,
    observers: Arc<ReplicaObservers>,
    /// Lock order: nothing else is locked while it is held.
    known: RwLock<KnownMembers>,
}

#[derive(Default)]
struct KnownMembers {
    voters: Arc<[NodeId]>,
    members: Arc<MemberSet>,
    /// The voters that only the new half of a joint configuration has.
    joining: Vec<NodeId>,
    /// This replica is planned to be the only one.
    is_sole_replica_planned: bool,
    role: ReplicaRole,
}

/// What a replica can do without the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum ReplicaRole {
    /// Nothing: others vote, or it does not vote itself.
    #[default]
    OneOfSeveral,
    /// No other member votes: it can lead without hearing from anyone.
    OnlyVoter,
    /// Nobody else is in the group, and no other replica is planned.
    SoleReplica,
}

impl GroupMembership {
    /// Starts without members.
    pub(super) fn new(
        RaftNodeId(me): RaftNodeId,
        directory: Uuid,
        observers: Arc<ReplicaObservers>,
    ) -> GroupMembership {
        GroupMembership {
            me: NodeId(me),
            directory,
            observers,
            known: RwLock::default(),
        }
    }

    pub(crate) fn directory(&self) -> Uuid {
        self.directory
    }

    /// The voters; none before the group is bootstrapped.
    pub(crate) fn voters(&self) -> Arc<[NodeId]> {
        Arc::clone(&self.known.read().voters)
    }

    pub(crate) fn members(&self) -> Arc<MemberSet> {
        Arc::clone(&self.known.read().members)
    }

    /// Whether a member is still becoming a voter. Until then, the group needs a majority of the earlier voters too.
    pub(crate) fn is_joining(&self, member: NodeId) -> bool {
        self.known.read().joining.contains(&member)
    }

    /// Whether this very replica votes, not an earlier one of this broker in another log directory.
    pub(crate) fn is_voter(&self) -> bool {
        self.is_among_voters(&self.members())
    }

    /// Whether no other member votes, so that this replica can lead alone.
    pub(crate) fn is_only_voter(&self) -> bool {
        match self.known.read().role {
            ReplicaRole::OnlyVoter | ReplicaRole::SoleReplica => true,
            ReplicaRole::OneOfSeveral => false,
        }
    }

    /// Whether this is the only replica, and no other is planned.
    pub(crate) fn is_sole_replica(&self) -> bool {
        self.known.read().role == ReplicaRole::SoleReplica
    }

    /// Sets whether this replica is planned to be the only one; it is the only one once nobody else is in
    /// the group.
    pub(crate) fn plan_sole_replica(&self, is_planned: bool) {
        let mut known = self.known.write();
        known.is_sole_replica_planned = is_planned;
        known.role = self.role(&known);
    }

    /// A membership was applied.
    pub(crate) fn set_members(&self, membership: &Membership) {
        let members = to_member_set(membership);
        let mut known = self.known.write();
        known.voters = members.voters.keys().copied().collect();
        known.joining = match membership.get_joint_config().as_slice() {
            [old, new] => new.difference(old).map(|it| NodeId(it.0)).collect(),
            _ => Vec::new(),
        };
        known.members = Arc::new(members);
        known.role = self.role(&known);
        drop(known);
        self.observers.wake_group();
    }

    fn role(&self, known: &KnownMembers) -> ReplicaRole {
        let members = &known.members;
        if members.voters.len() != 1 || !self.is_among_voters(members) {
            ReplicaRole::OneOfSeveral
        } else if known.is_sole_replica_planned && members.learners.is_empty() {
            ReplicaRole::SoleReplica
        } else {
            ReplicaRole::OnlyVoter
        }
    }

    /// Whether this very replica is one of the voters of `members`.
    pub(crate) fn is_among_voters(&self, members: &MemberSet) -> bool {
        let directory = members.voters.get(&self.me);
        directory.is_some_and(|directory| !is_different_directory(directory, Some(&self.directory)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;
    use crate::types::DirectoryId;

    const HERE: Uuid = Uuid::from_u128(7);

    /// The role of replica 1 with these voters and learners, if it is planned to be the only one or not.
    fn role(voters: &[i32], learners: &[i32], directory: Uuid, is_planned: bool) -> ReplicaRole {
        let membership = GroupMembership::new(RaftNodeId(1), HERE, Arc::default());
        membership.plan_sole_replica(is_planned);
        let config: BTreeSet<RaftNodeId> = voters.iter().copied().map(RaftNodeId).collect();
        let nodes = voters.iter().chain(learners);
        let nodes: BTreeMap<_, _> = nodes
            .map(|node| (RaftNodeId(*node), DirectoryId(directory)))
            .collect();
        membership.set_members(&Membership::new(vec![config], nodes).unwrap());
        membership.known.read().role
    }

    #[test]
    fn a_new_voter_is_joining_until_the_joint_configuration_has_ended() {
        let joining = |halves: &[&[i32]]| {
            let membership = GroupMembership::new(RaftNodeId(1), HERE, Arc::default());
            let config = halves
                .iter()
                .map(|half| half.iter().copied().map(RaftNodeId).collect());
            let nodes = BTreeMap::from([1, 2, 3].map(|it| (RaftNodeId(it), DirectoryId(HERE))));
            membership.set_members(&Membership::new(config.collect(), nodes).unwrap());
            Vec::from_iter((1..=3).filter(|it| membership.is_joining(NodeId(*it))))
        };
        assert_eq!(joining(&[&[1, 2], &[1, 2, 3]]), [3]);
        assert!(joining(&[&[1, 2, 3]]).is_empty());
        assert!(joining(&[&[1, 2, 3], &[1, 2]]).is_empty());
    }

    #[test]
    fn a_replica_is_the_sole_one_only_if_it_votes_alone_as_planned() {
        assert_eq!(role(&[1], &[], HERE, true), ReplicaRole::SoleReplica);
        assert_eq!(role(&[1], &[], HERE, false), ReplicaRole::OnlyVoter);
        assert_eq!(role(&[1], &[2], HERE, true), ReplicaRole::OnlyVoter);
        assert_eq!(role(&[1, 2], &[], HERE, true), ReplicaRole::OneOfSeveral);
        assert_eq!(role(&[2], &[1], HERE, true), ReplicaRole::OneOfSeveral);
        let elsewhere = Uuid::from_u128(8);
        assert_eq!(role(&[1], &[], elsewhere, true), ReplicaRole::OneOfSeveral);
    }
}
