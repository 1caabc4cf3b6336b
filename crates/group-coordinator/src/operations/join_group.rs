//! JoinGroup: a member joins the next generation.
//!
//! A member without an id is new, or a static member that restarted. From version 4 on a new
//! dynamic member first gets its id and has to join again with it (KIP-394), so that a client that
//! gives up leaves only a pending member id behind.

use bytes::Bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_statemachine::{Outbox, ReplyTicket, Timestamp};
use uuid::Uuid;

use super::limits::{NEW_MEMBER_JOIN_TIMEOUT_MS, PENDING_MEMBERS_MAX};
use super::{GroupStep, OperationContext};
use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupMetadataValue, GroupRecord};
use crate::state::{GroupCoordinatorState, LoggedGroup};
use crate::volatile::{
    AwaitedReply, ClassicGroup, ClassicGroupMember, GroupPhase, GroupVolatileState, MemberProtocol,
};

/// From this version on a new dynamic member must join again with the id that it was given.
const MEMBER_ID_REQUIRED_VERSION_MIN: i16 = 4;
/// From this version on the response can tell a leader to skip the assignment (KIP-814).
const SKIP_ASSIGNMENT_VERSION_MIN: i16 = 9;
/// The length of what follows the client id or instance id in a new member id.
const MEMBER_ID_SUFFIX_BYTES: usize = 1 + uuid::fmt::Hyphenated::LENGTH;

#[derive(Clone, Debug)]
pub struct JoinGroup {
    /// The version of the request.
    pub version: i16,
    pub group_id: String,
    /// Empty if it has no id yet.
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    pub client_id: String,
    /// The client's address as Kafka writes it: "/127.0.0.1".
    pub client_host: String,
    pub session_timeout_ms: i32,
    /// How long the member may take to rejoin in a rebalance; not in version 0.
    pub rebalance_timeout_ms: i32,
    pub protocol_type: String,
    /// The protocols that the member supports, in order of preference.
    pub protocols: Vec<MemberProtocol>,
    /// Random, and different for each request: it becomes part of a new member's id.
    pub member_uuid: Uuid,
}

/// The response to a member that has joined a generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedGroup {
    pub member_id: String,
    pub generation: i32,
    pub protocol_type: Option<String>,
    /// The protocol selected for the group.
    pub protocol: Option<String>,
    /// The member that computes the assignment.
    pub leader: String,
    /// All members if this one is the leader, else empty.
    pub members: Vec<JoinedMember>,
    /// Whether the leader must not compute a new assignment.
    pub skip_assignment: bool,
}

/// A member, as the leader gets to see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// Its metadata for the selected protocol.
    pub metadata: Bytes,
}

/// Why a member did not join the next generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinGroupError {
    pub error: ErrorCode,
    /// The member id in the response: that of the request, a new one with `MEMBER_ID_REQUIRED`, or
    /// empty.
    pub member_id: String,
}

impl JoinGroupError {
    pub(super) fn new(error: ErrorCode, member_id: &str) -> Self {
        Self {
            error,
            member_id: member_id.to_owned(),
        }
    }
}

impl JoinGroup {
    pub(crate) fn decide(
        mut self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        if let Err(error) = self.check(state) {
            let rejected = JoinGroupError::new(error, &self.member_id);
            return out.reply(GroupReply::JoinGroup(Err(rejected)));
        }
        self.normalize();
        let logged = state.group(&self.group_id);
        let modern = logged.and_then(LoggedGroup::modern);
        let is_share_group = logged.is_some_and(|it| it.share().is_some());
        if is_share_group || modern.is_some_and(|group| group.has_members()) {
            let joined = match logged.and_then(LoggedGroup::consumer) {
                Some(_) => self.in_consumer_group(GroupStep::new(state, volatile, now, out)),
                None => Err(JoinGroupError::new(
                    ErrorCode::InconsistentGroupProtocol,
                    "",
                )),
            };
            return out.reply(GroupReply::JoinGroup(joined));
        }
        let group_id = std::mem::take(&mut self.group_id);
        let context = if logged.is_some() && modern.is_none() {
            OperationContext::take(state, volatile, &group_id, now, out)
        } else if self.member_id.is_empty() {
            // An empty group of another type makes way, and leaves its offsets.
            out.extend(logged.into_iter().flat_map(|it| it.tombstones(&group_id)));
            Some(create(state, &group_id, now, out))
        } else {
            let rejected = JoinGroupError::new(ErrorCode::UnknownMemberId, &self.member_id);
            return out.reply(GroupReply::JoinGroup(Err(rejected)));
        };
        let mut context =
            context.expect("the group is in the replicated state, or was just created");
        if !context.has_room_for(&self.member_id) {
            let member_id = std::mem::take(&mut self.member_id);
            context.remove_member(&member_id);
            context.reply_join_error(ErrorCode::GroupMaxSizeReached, "");
        } else if !context
            .group
            .accepts_protocols(&self.protocol_type, &self.protocols)
        {
            context.reply_join_error(ErrorCode::InconsistentGroupProtocol, &self.member_id);
        } else if self.member_id.is_empty() {
            context.join_new(self);
        } else {
            context.join_with_id(self);
        }
        context.put(volatile);
    }

    fn check(&self, state: &GroupCoordinatorState) -> Result<(), ErrorCode> {
        if self.group_id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        let config = state.config();
        let allowed = config.min_session_timeout_ms..=config.max_session_timeout_ms;
        if !allowed.contains(&self.session_timeout_ms) {
            return Err(ErrorCode::InvalidSessionTimeout);
        }
        if self.has_name_too_long_for_log() {
            return Err(ErrorCode::UnknownServerError);
        }
        Ok(())
    }

    /// Kafka fails on such a name when it writes the record, and returns the same unspecific error.
    fn has_name_too_long_for_log(&self) -> bool {
        let instance_id = self.instance_id.as_deref().unwrap_or_default();
        let prefix_bytes_max = self.client_id.len().max(instance_id.len());
        let mut protocols = self.protocols.iter();
        self.group_id.len() > OLD_STRING_BYTES_MAX
            || self.member_id.len() > OLD_STRING_BYTES_MAX
            || prefix_bytes_max + MEMBER_ID_SUFFIX_BYTES > OLD_STRING_BYTES_MAX
            || self.client_host.len() > OLD_STRING_BYTES_MAX
            || self.protocol_type.len() > OLD_STRING_BYTES_MAX
            || protocols.any(|protocol| protocol.name.len() > OLD_STRING_BYTES_MAX)
    }

    /// Copies what outlives the request, which may be a slice of its frame; drops duplicate
    /// protocols; uses the session timeout as the rebalance timeout, which version 0 does not have.
    fn normalize(&mut self) {
        let mut names = std::collections::BTreeSet::new();
        self.protocols
            .retain(|protocol| names.insert(protocol.name.clone()));
        for protocol in &mut self.protocols {
            protocol.metadata = Bytes::copy_from_slice(&protocol.metadata);
        }
        if self.version == 0 {
            self.rebalance_timeout_ms = self.session_timeout_ms;
        }
    }

    pub(super) fn can_skip_assignment(&self) -> bool {
        self.version >= SKIP_ASSIGNMENT_VERSION_MIN
    }

    /// Whether a new member is only given its id, and has to join again with it.
    pub(super) fn must_repeat_with_id(&self) -> bool {
        self.instance_id.is_none() && self.version >= MEMBER_ID_REQUIRED_VERSION_MIN
    }

    pub(super) fn new_member_id(&self) -> String {
        let name = self.instance_id.as_ref().unwrap_or(&self.client_id);
        format!("{name}-{}", self.member_uuid)
    }

    pub(super) fn into_member(self, waiting: AwaitedReply) -> ClassicGroupMember {
        ClassicGroupMember {
            instance_id: self.instance_id,
            client_id: self.client_id,
            client_host: self.client_host,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            session_timeout_ms: self.session_timeout_ms,
            protocols: self.protocols,
            assignment: Bytes::new(),
            awaited_reply: waiting,
            is_new: true,
        }
    }
}

/// Creates a group. It is written to the log at once, so that a client that was given a member id
/// finds the group again after a leader change.
fn create<'a>(
    state: &'a GroupCoordinatorState,
    group_id: &'a str,
    now: Timestamp,
    out: &'a mut Outbox<GroupStateMachine>,
) -> OperationContext<'a> {
    let value = GroupMetadataValue {
        current_state_timestamp_ms: now.0,
        ..GroupMetadataValue::default()
    };
    let group = ClassicGroup::from_value(&value);
    let context = OperationContext::of(state, group_id, group, now, out);
    context.out.append(GroupRecord::GroupMetadata {
        group_id: group_id.to_owned(),
        value: Some(value),
    });
    context
}

impl OperationContext<'_> {
    pub(super) fn reply_join_error(&mut self, error: ErrorCode, member_id: &str) {
        let rejected = JoinGroupError::new(error, member_id);
        self.out.reply(GroupReply::JoinGroup(Err(rejected)));
    }

    pub(super) fn ticket(&self) -> ReplyTicket {
        self.out
            .ticket()
            .expect("only timers have no ticket, and none joins or syncs")
    }

    /// Whether the group may grow by this member, or already has it. In the join phase only members
    /// that have joined count, so that a group over its limit rejects the last to join.
    fn has_room_for(&self, member_id: &str) -> bool {
        let group = &self.group;
        let member = group.members.get(member_id);
        match group.phase {
            GroupPhase::Empty => true,
            GroupPhase::PreparingRebalance { .. } => {
                member.is_some_and(ClassicGroupMember::has_joined)
                    || group.joined_count() < self.config.max_size
            }
            GroupPhase::CompletingRebalance | GroupPhase::Stable => {
                member.is_some() || group.members.len() < self.config.max_size
            }
        }
    }

    fn join_new(&mut self, request: JoinGroup) {
        let member_id = request.new_member_id();
        let known = request.instance_id.as_deref();
        let known = known.and_then(|instance_id| self.group.static_member(instance_id));
        if let Some(old_id) = known.map(str::to_owned) {
            self.replace_static_member(&old_id, &member_id, request);
        } else if request.must_repeat_with_id() {
            self.require_member_id(&member_id, request.session_timeout_ms);
        } else {
            self.add_member(&member_id, request);
        }
    }

    fn require_member_id(&mut self, member_id: &str, session_timeout_ms: i32) {
        if self.group.pending_joins.len() >= PENDING_MEMBERS_MAX {
            return self.reply_join_error(ErrorCode::GroupMaxSizeReached, "");
        }
        self.group.pending_joins.insert(member_id.to_owned());
        self.set_session(member_id, i64::from(session_timeout_ms));
        self.reply_join_error(ErrorCode::MemberIdRequired, member_id);
    }

    pub(super) fn add_member(&mut self, member_id: &str, request: JoinGroup) {
        if let GroupPhase::PreparingRebalance {
            initial: true,
            new_member_added,
        } = &mut self.group.phase
        {
            *new_member_added = true;
        }
        let protocol_type = request.protocol_type.clone();
        let member = request.into_member(AwaitedReply::Join(self.ticket()));
        self.group.add(member_id, member, &protocol_type);
        self.set_session(member_id, NEW_MEMBER_JOIN_TIMEOUT_MS);
        self.rebalance_or_complete_join();
    }
}

#[cfg(test)]
mod tests;
