//! LeaveGroup: members leave, or an operator removes static members by their instance ids.

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use super::{GroupStep, OperationContext};
use crate::machine::{GroupReply, GroupStateMachine};
use crate::state::GroupCoordinatorState;
use crate::volatile::{GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct LeaveGroup {
    pub group_id: String,
    /// A single member before version 3.
    pub members: Vec<LeavingMember>,
}

#[derive(Clone, Debug)]
pub struct LeavingMember {
    /// Empty if the member is identified by its instance id alone.
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
}

/// The result for one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaveMemberResult {
    /// As in the request.
    pub member_id: String,
    /// As in the request.
    pub instance_id: Option<String>,
    pub error: ErrorCode,
}

impl LeaveGroup {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        if self.group_id.is_empty() {
            return out.reply(GroupReply::LeaveGroup(Err(ErrorCode::InvalidGroupId)));
        }
        if state.is_consumer_group(&self.group_id) {
            let reply = self.in_consumer_group(GroupStep::new(state, volatile, now, out));
            return out.reply(GroupReply::LeaveGroup(reply));
        }
        let Some(mut context) = OperationContext::take(state, volatile, &self.group_id, now, out)
        else {
            let members = self.members.into_iter();
            let members = members.map(|member| member.left(Err(ErrorCode::UnknownMemberId)));
            return out.reply(GroupReply::LeaveGroup(Ok(members.collect())));
        };
        let left: Vec<LeaveMemberResult> = self
            .members
            .into_iter()
            .map(|member| {
                let result = context.leave(&member);
                member.left(result)
            })
            .collect();
        if left.iter().any(|member| !member.error.is_error()) {
            context.rebalance_after_leave();
        }
        context.out.reply(GroupReply::LeaveGroup(Ok(left)));
        context.put(volatile);
    }
}

impl LeavingMember {
    pub(super) fn left(self, result: Result<(), ErrorCode>) -> LeaveMemberResult {
        LeaveMemberResult {
            member_id: self.member_id,
            instance_id: self.instance_id,
            error: result.err().unwrap_or(ErrorCode::None),
        }
    }
}

impl OperationContext<'_> {
    fn leave(&mut self, member: &LeavingMember) -> Result<(), ErrorCode> {
        let instance_id = member.instance_id.as_deref();
        if member.member_id.is_empty() {
            let named = instance_id.and_then(|name| self.group.static_member(name));
            let member_id = named.ok_or(ErrorCode::UnknownMemberId)?.to_owned();
            self.remove_member(&member_id);
            return Ok(());
        }
        if !self.group.pending_joins.contains(&member.member_id) {
            self.group.validate_member(&member.member_id, instance_id)?;
        }
        self.remove_member(&member.member_id);
        Ok(())
    }

    pub(super) fn rebalance_after_leave(&mut self) {
        match self.group.phase {
            GroupPhase::Empty => {}
            GroupPhase::PreparingRebalance { .. } => self.maybe_complete_join(),
            GroupPhase::CompletingRebalance | GroupPhase::Stable => self.prepare_rebalance(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::record::GroupRecord;
    use crate::testing::*;

    #[test]
    fn when_the_last_member_leaves_the_empty_group_is_written_to_the_log() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        assert_eq!(harness.leave(&[(&members[0], None)]), [ErrorCode::None]);
        assert_eq!(harness.state(), "Empty");
        assert_eq!(harness.machine.runner().volatile_state().group_count(), 0);
        let now = harness.machine.now().0;
        let GroupRecord::GroupMetadata {
            value: Some(value), ..
        } = harness.last_record()
        else {
            panic!("{:?}", harness.last_record());
        };
        assert_eq!(
            (value.generation, value.current_state_timestamp_ms),
            (generation + 1, now)
        );
        assert_eq!(
            (value.protocol, value.leader, value.members.len()),
            (None, None, 0)
        );
        assert_eq!(value.protocol_type, "consumer");
    }

    #[test]
    fn when_a_member_leaves_the_others_rejoin() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(3);
        assert_eq!(harness.leave(&[(&members[0], None)]), [ErrorCode::None]);
        let result = harness.heartbeat(&members[1], generation);
        assert_eq!(result, Err(ErrorCode::RebalanceInProgress));
        let first = harness.send(GroupInput::JoinGroup(rejoin(&members[1])));
        let second = harness.send(GroupInput::JoinGroup(rejoin(&members[2])));
        let (first, second) = (harness.joined(first), harness.joined(second));
        assert_eq!(first.leader, second.leader);
        assert_eq!(first.members.len() + second.members.len(), 2);
    }

    #[test]
    fn several_members_leave_at_once_and_each_gets_its_own_result() {
        let mut harness = GroupCoordinatorHarness::new();
        let request_id = harness.send(GroupInput::JoinGroup(join_static("i")));
        let (_, other) = harness.join_new();
        let pending = harness.member_id(&join());
        assert!(harness.is_waiting(request_id) && harness.is_waiting(other));
        let left = harness.leave(&[
            ("", Some("i")),
            ("", Some("j")),
            ("", None),
            ("stranger", None),
            (&pending, None),
        ]);
        let unknown = ErrorCode::UnknownMemberId;
        assert_eq!(
            left,
            [ErrorCode::None, unknown, unknown, unknown, ErrorCode::None]
        );
        let rejected = harness.join_error(request_id);
        assert_eq!((rejected.error, rejected.member_id.as_str()), (unknown, ""));
        assert!(harness.is_waiting(other));
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        assert_eq!(harness.joined(other).members.len(), 1);
    }

    #[test]
    fn a_member_that_leaves_while_it_waits_for_its_assignment_gets_a_response() {
        let mut harness = GroupCoordinatorHarness::new();
        harness.join_new();
        let (second, _) = harness.join_new();
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        let waiting = harness.send(GroupInput::SyncGroup(sync(&second, 1)));
        assert_eq!(harness.leave(&[(&second, None)]), [ErrorCode::None]);
        assert_eq!(harness.synced(waiting), Err(ErrorCode::UnknownMemberId));
    }

    #[test]
    fn leaving_a_group_that_does_not_exist_is_an_error() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(harness.leave(&[("m", None)]), [ErrorCode::UnknownMemberId]);
        let nameless = LeaveGroup {
            group_id: String::new(),
            members: Vec::new(),
        };
        let result = harness.execute(GroupInput::LeaveGroup(nameless));
        assert_eq!(
            result,
            GroupReply::LeaveGroup(Err(ErrorCode::InvalidGroupId))
        );
    }
}
