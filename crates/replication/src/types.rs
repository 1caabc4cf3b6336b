//! Ids in terms of Raft: members, terms, log ids, votes, memberships; and their conversion from and to those
//! of the other layers.
//!
//! Terms are `i32` because a term is the partition leader epoch of each batch it appended.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use openraft::impls::leader_id_std;
use openraft::vote::{RaftLeaderId, RaftTerm};
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::{LogId, LogIndex};
use uuid::Uuid;

use crate::members::{MemberSet, ReplicaKey};

/// A broker as a member of Raft groups: Kafka's node id.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RaftNodeId(pub(crate) i32);

/// The log directory of a member; nil if the membership was written by an earlier version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DirectoryId(pub(crate) Uuid);

/// A Raft term, which is the leader epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Term(pub(crate) LeaderEpoch);

pub(crate) type LeaderId = leader_id_std::LeaderId<Term, RaftNodeId>;
pub(crate) type CommittedLeaderId = <LeaderId as RaftLeaderId>::Committed;
pub(crate) type RaftLogId = openraft::LogId<CommittedLeaderId>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type Membership = openraft::Membership<RaftNodeId, DirectoryId>;
pub(crate) type StoredMembership = openraft::StoredMembership<CommittedLeaderId, Membership>;
pub(crate) type SnapshotMeta = openraft::storage::SnapshotMeta<CommittedLeaderId, Membership>;

impl RaftTerm for Term {
    fn next(&self) -> Term {
        // A term is used up per election: 2^31 elections of one partition.
        let next = self.0.0.checked_add(1);
        Term(LeaderEpoch(next.expect("leader epochs do not run out")))
    }

    fn as_u64(&self) -> Option<u64> {
        u64::try_from(self.0.0).ok()
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for RaftNodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// openraft's storage suite makes terms and members from small numbers.
impl From<u64> for Term {
    fn from(number: u64) -> Term {
        Term(LeaderEpoch(i32::try_from(number).unwrap_or(i32::MAX)))
    }
}

impl From<u64> for RaftNodeId {
    fn from(number: u64) -> RaftNodeId {
        RaftNodeId(i32::try_from(number).unwrap_or(i32::MAX))
    }
}

/// Converts a log id of the storage layer to openraft's.
pub(crate) fn to_raft_log_id(id: LogId) -> RaftLogId {
    RaftLogId::new(
        CommittedLeaderId {
            term: Term(id.term),
        },
        id.index.0,
    )
}

/// Converts openraft's log id to that of the storage layer.
pub(crate) fn to_log_id(id: &RaftLogId) -> LogId {
    LogId {
        term: id.leader_id.term.0,
        index: LogIndex(id.index),
    }
}

/// The index after an entry; the first one if there is none.
pub(crate) fn next_index_after(id: Option<&RaftLogId>) -> LogIndex {
    id.map_or(LogIndex::ZERO, |id| LogIndex(id.index).next())
}

/// Converts openraft's membership.
pub(crate) fn to_member_set(membership: &Membership) -> MemberSet {
    let mut members = MemberSet {
        is_joint: membership.get_joint_config().len() > 1,
        ..MemberSet::default()
    };
    let voters: BTreeSet<RaftNodeId> = membership.voter_ids().collect();
    for (member, directory) in membership.nodes() {
        let seats = if voters.contains(member) {
            &mut members.voters
        } else {
            &mut members.learners
        };
        seats.insert(NodeId(member.0), directory.0);
    }
    members
}

/// Converts members to openraft's map of nodes.
pub(crate) fn to_raft_nodes(members: &[ReplicaKey]) -> BTreeMap<RaftNodeId, DirectoryId> {
    let node = |key: &ReplicaKey| (RaftNodeId(key.node.0), DirectoryId(key.directory));
    members.iter().map(node).collect()
}
