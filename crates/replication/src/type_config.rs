//! What openraft is configured with, the same for every group.

use crate::entry::{LogEntry, Payload, Proposal};
use crate::types::{DirectoryId, LeaderId, Membership, RaftNodeId, Term, Vote};

/// The async runtime of all groups.
#[cfg(not(ottla_sim))]
type Runtime = crate::raft_runtime::RaftRuntime;
/// The same runtime, without a random source of its own.
#[cfg(ottla_sim)]
pub(crate) type Runtime =
    openraft_rt::deterministic_rng::DeterministicRng<crate::raft_runtime::RaftRuntime>;

/// openraft's type configuration, the same for every group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeConfig;

impl openraft::RaftTypeConfig for TypeConfig {
    type D = Proposal;
    type R = ();
    type NodeId = RaftNodeId;
    type Node = DirectoryId;
    type Term = Term;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::impls::ChangeMembers<RaftNodeId, DirectoryId>;
    type Payload = Payload;
    type Entry = LogEntry;
    type Responder<T>
        = openraft::impls::OneshotResponder<Self, T>
    where
        T: Send + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: Send + 'static;
    type AsyncRuntime = Runtime;
    type ErrorSource = openraft::AnyError;
}
