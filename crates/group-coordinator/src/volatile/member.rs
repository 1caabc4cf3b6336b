//! One member of a group, as the coordinator keeps it in memory.

use bytes::Bytes;
use ottla_statemachine::ReplyTicket;

use crate::record::MemberMetadata;

/// A protocol that a member supports, with the member's metadata for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberProtocol {
    /// For consumers, the name of an assignor.
    pub name: String,
    /// Passed to the group's leader, which computes the assignment.
    pub metadata: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicGroupMember {
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// How long it may take to rejoin in a rebalance.
    pub rebalance_timeout_ms: i32,
    pub session_timeout_ms: i32,
    /// In order of preference, without duplicates.
    pub protocols: Vec<MemberProtocol>,
    /// The assignment from the leader of this generation.
    pub assignment: Bytes,
    /// The request of this member that has not been answered yet.
    pub awaited_reply: AwaitedReply,
    /// Whether it never got a response to JoinGroup: it does not know its id and cannot send
    /// heartbeats.
    pub is_new: bool,
}

/// What a member waits for. It has one request at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AwaitedReply {
    Nothing,
    /// JoinGroup: waits until all others have joined.
    Join(ReplyTicket),
    /// SyncGroup: waits for the leader's assignment.
    Sync(ReplyTicket),
}

impl ClassicGroupMember {
    /// Restores the member from its record in the log, which has only the selected protocol, not
    /// the others that the member supports.
    pub(super) fn from_metadata(protocol: &str, from: &MemberMetadata) -> Self {
        let rebalance_timeout_ms = match from.rebalance_timeout_ms {
            -1 => from.session_timeout_ms,
            given => given,
        };
        Self {
            instance_id: from.instance_id.clone(),
            client_id: from.client_id.clone(),
            client_host: from.client_host.clone(),
            rebalance_timeout_ms,
            session_timeout_ms: from.session_timeout_ms,
            protocols: vec![MemberProtocol {
                name: protocol.to_owned(),
                metadata: from.subscription.clone(),
            }],
            assignment: from.assignment.clone(),
            awaited_reply: AwaitedReply::Nothing,
            is_new: false,
        }
    }

    /// Whether it waits for the end of the join phase.
    pub fn has_joined(&self) -> bool {
        matches!(self.awaited_reply, AwaitedReply::Join(_))
    }

    /// Whether the member stays although its session timed out. A member that waits for our
    /// response need not send heartbeats; a new one may be gone, so it does not stay.
    pub fn ignores_session_timeout(&self) -> bool {
        !self.is_new && self.awaited_reply != AwaitedReply::Nothing
    }

    /// Its metadata for a protocol; empty if it does not support it.
    pub fn metadata(&self, protocol: &str) -> Bytes {
        let supported = self
            .protocols
            .iter()
            .find(|supported| supported.name == protocol);
        supported
            .map(|supported| supported.metadata.clone())
            .unwrap_or_default()
    }

    pub(super) fn supports(&self, protocol: &str) -> bool {
        self.protocols
            .iter()
            .any(|supported| supported.name == protocol)
    }
}
