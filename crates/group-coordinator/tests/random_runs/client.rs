//! A simulated consumer that follows the group protocol.

use bytes::Bytes;
use ottla_group_coordinator::machine::{GroupInput, GroupReply};
use ottla_group_coordinator::operations::{
    Heartbeat, JoinGroup, JoinGroupError, JoinedGroup, MemberAssignment, MemberProtocol, SyncGroup,
    SyncedGroup,
};
use ottla_protocol::ErrorCode;
use ottla_statemachine::harness::TestRandom;
use uuid::Uuid;

pub(crate) const SESSION_MS: i32 = 10_000;
pub(crate) const REBALANCE_MS: i32 = 30_000;

/// What the consumer does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ConsumerAction {
    Join,
    Sync(JoinedGroup),
    Heartbeat,
    /// Nothing: it waits for a response.
    Wait,
}

#[derive(Clone, Debug)]
pub(crate) struct SimulatedConsumer {
    pub(crate) group_id: String,
    pub(crate) instance_id: Option<String>,
    pub(crate) version: i16,
    pub(crate) member_id: String,
    pub(crate) generation: i32,
    pub(crate) next: ConsumerAction,
    /// The request whose response it waits for.
    pub(crate) pending_request: Option<u64>,
}

impl SimulatedConsumer {
    pub(crate) fn new(group_id: &str, instance_id: Option<String>, version: i16) -> Self {
        Self {
            group_id: group_id.to_owned(),
            instance_id,
            version,
            member_id: String::new(),
            generation: -1,
            next: ConsumerAction::Join,
            pending_request: None,
        }
    }

    /// Its next request, unless it waits for a response.
    pub(crate) fn request(&self, random: &mut TestRandom) -> Option<GroupInput> {
        Some(match &self.next {
            ConsumerAction::Wait => return None,
            ConsumerAction::Join => GroupInput::JoinGroup(self.join(random)),
            ConsumerAction::Sync(joined) => GroupInput::SyncGroup(self.sync(joined)),
            ConsumerAction::Heartbeat => GroupInput::Heartbeat(Heartbeat {
                group_id: self.group_id.clone(),
                generation: self.generation,
                member_id: self.member_id.clone(),
                instance_id: self.instance_id.clone(),
            }),
        })
    }

    pub(crate) fn join(&self, random: &mut TestRandom) -> JoinGroup {
        let mut names = vec!["range", "sticky"];
        if random.once_in(4) {
            names.reverse();
        }
        let protocols = names.into_iter().map(|name| MemberProtocol {
            name: name.to_owned(),
            metadata: subscription(random),
        });
        JoinGroup {
            version: self.version,
            group_id: self.group_id.clone(),
            member_id: self.member_id.clone(),
            instance_id: self.instance_id.clone(),
            client_id: "client".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocol_type: "consumer".to_owned(),
            protocols: protocols.collect(),
            member_uuid: Uuid::from_u64_pair(random.next_u64(), random.next_u64()),
        }
    }

    fn sync(&self, joined: &JoinedGroup) -> SyncGroup {
        let assignments = joined.members.iter().map(|member| MemberAssignment {
            member_id: member.member_id.clone(),
            assignment: assignment_of(&member.member_id, joined.generation),
        });
        SyncGroup {
            group_id: self.group_id.clone(),
            generation: joined.generation,
            member_id: self.member_id.clone(),
            instance_id: self.instance_id.clone(),
            protocol_type: joined.protocol_type.clone(),
            protocol: joined.protocol.clone(),
            assignments: if joined.skip_assignment {
                Vec::new()
            } else {
                assignments.collect()
            },
        }
    }

    /// Handles the response to its request.
    pub(crate) fn handle_reply(&mut self, reply: GroupReply) {
        self.pending_request = None;
        match reply {
            GroupReply::JoinGroup(Ok(joined)) => self.has_joined(joined),
            GroupReply::JoinGroup(Err(rejected)) => self.was_rejected(rejected),
            GroupReply::SyncGroup(Ok(synced)) => self.has_synced(&synced),
            GroupReply::SyncGroup(Err(error)) | GroupReply::Heartbeat(Err(error)) => {
                self.failed(error)
            }
            GroupReply::Heartbeat(Ok(())) => self.next = ConsumerAction::Heartbeat,
            other => panic!("not a response to a client: {other:?}"),
        }
    }

    fn has_joined(&mut self, joined: JoinedGroup) {
        assert!(joined.generation > 0);
        if !joined.members.is_empty() {
            let mut members = joined.members.iter();
            assert!(members.any(|member| member.member_id == joined.member_id));
        }
        self.member_id.clone_from(&joined.member_id);
        self.generation = joined.generation;
        self.next = ConsumerAction::Sync(joined);
    }

    fn was_rejected(&mut self, rejected: JoinGroupError) {
        self.next = ConsumerAction::Join;
        match rejected.error {
            ErrorCode::MemberIdRequired => self.member_id = rejected.member_id,
            error => self.failed(error),
        }
    }

    /// The assignment must be its own, of the generation that it joined, or empty.
    fn has_synced(&mut self, synced: &SyncedGroup) {
        let own = assignment_of(&self.member_id, self.generation);
        let inherits = self.instance_id.is_some();
        let part = &synced.assignment;
        assert!(
            part.is_empty() || *part == own || inherits,
            "{} of generation {} got {part:?}",
            self.member_id,
            self.generation
        );
        self.next = ConsumerAction::Heartbeat;
    }

    fn failed(&mut self, error: ErrorCode) {
        self.next = ConsumerAction::Join;
        match error {
            ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId => {
                self.member_id.clear();
                self.generation = -1;
            }
            ErrorCode::IllegalGeneration
            | ErrorCode::RebalanceInProgress
            | ErrorCode::InconsistentGroupProtocol => {}
            other => panic!("{other}"),
        }
    }

    /// Its connection was lost: it will not get the response that it waited for.
    pub(crate) fn reconnect(&mut self) {
        self.pending_request = None;
        if self.next == ConsumerAction::Wait {
            self.next = ConsumerAction::Join;
        }
    }
}

/// The assignment for a member: it names the member and the generation, so that a wrong one is
/// detected.
fn assignment_of(member_id: &str, generation: i32) -> Bytes {
    format!("{generation}:{member_id}").into()
}

/// A subscription to one of two topics; now and then an invalid one.
fn subscription(random: &mut TestRandom) -> Bytes {
    match random.below(20) {
        0 => Bytes::from_static(&[9]),
        1..4 => Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 1, b'u', 0xff, 0xff, 0xff, 0xff]),
        _ => Bytes::from_static(&[0, 0, 0, 0, 0, 1, 0, 1, b't', 0xff, 0xff, 0xff, 0xff]),
    }
}
