//! Heartbeat: keeps a member's session alive, and tells it whether to rejoin.

use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use super::{GroupStep, OperationContext};
use crate::machine::{GroupReply, GroupStateMachine};
use crate::state::GroupCoordinatorState;
use crate::volatile::{ClassicGroup, GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct Heartbeat {
    pub group_id: String,
    pub generation: i32,
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
}

impl Heartbeat {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        if self.group_id.is_empty() {
            return out.reply(GroupReply::Heartbeat(Err(ErrorCode::InvalidGroupId)));
        }
        if state.is_consumer_group(&self.group_id) {
            let reply = self.in_consumer_group(GroupStep::new(state, volatile, now, out));
            return out.reply(GroupReply::Heartbeat(reply));
        }
        let Some(mut context) = OperationContext::take(state, volatile, &self.group_id, now, out)
        else {
            return out.reply(GroupReply::Heartbeat(Err(ErrorCode::UnknownMemberId)));
        };
        let reply = self.check(&context.group).and_then(|()| {
            context.restart_session(&self.member_id);
            match context.group.phase {
                GroupPhase::PreparingRebalance { .. } => Err(ErrorCode::RebalanceInProgress),
                GroupPhase::Empty | GroupPhase::CompletingRebalance | GroupPhase::Stable => Ok(()),
            }
        });
        context.out.reply(GroupReply::Heartbeat(reply));
        context.put(volatile);
    }

    fn check(&self, group: &ClassicGroup) -> Result<(), ErrorCode> {
        group.validate_member(&self.member_id, self.instance_id.as_deref())?;
        if self.generation == group.generation {
            Ok(())
        } else {
            Err(ErrorCode::IllegalGeneration)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::JoinGroup;
    use crate::testing::*;

    #[test]
    fn a_heartbeat_reports_a_rebalance_or_an_unknown_member_or_generation() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(harness.heartbeat("m", 0), Err(ErrorCode::UnknownMemberId));
        let (members, generation) = harness.stable_group(1);
        let member = members[0].as_str();
        assert_eq!(harness.heartbeat(member, generation), Ok(()));
        assert_eq!(
            harness.heartbeat(member, generation - 1),
            Err(ErrorCode::IllegalGeneration)
        );
        assert_eq!(
            harness.heartbeat("m", generation),
            Err(ErrorCode::UnknownMemberId)
        );
        let new_member = JoinGroup {
            version: 3,
            ..join()
        };
        harness.send(GroupInput::JoinGroup(new_member));
        let result = harness.heartbeat(member, generation);
        assert_eq!(result, Err(ErrorCode::RebalanceInProgress));
        harness.send(GroupInput::JoinGroup(rejoin(member)));
        assert_eq!(harness.state(), "CompletingRebalance");
        assert_eq!(harness.heartbeat(member, generation + 1), Ok(()));
    }

    #[test]
    fn group_id_and_instance_id_are_checked() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        let ask = |group_id: &str, instance_id: Option<&str>| {
            GroupInput::Heartbeat(Heartbeat {
                group_id: group_id.into(),
                generation,
                member_id: members[0].clone(),
                instance_id: instance_id.map(str::to_owned),
            })
        };
        let result = harness.execute(ask("", None));
        assert_eq!(
            result,
            GroupReply::Heartbeat(Err(ErrorCode::InvalidGroupId))
        );
        let result = harness.execute(ask(GROUP, Some("nobody")));
        assert_eq!(
            result,
            GroupReply::Heartbeat(Err(ErrorCode::UnknownMemberId))
        );
    }

    #[test]
    fn heartbeats_keep_a_session_alive_and_without_them_it_times_out() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(2);
        for _ in 0..3 {
            harness.advance_ms(i64::from(SESSION_MS) - 1);
            assert_eq!(harness.heartbeat(&members[0], generation), Ok(()));
            let _ = harness.heartbeat(&members[1], generation);
        }
        harness.advance_ms(i64::from(SESSION_MS) - 1);
        let _ = harness.heartbeat(&members[0], generation);
        harness.advance_ms(1);
        let result = harness.heartbeat(&members[0], generation);
        assert_eq!(result, Err(ErrorCode::RebalanceInProgress));
        let result = harness.heartbeat(&members[1], generation);
        assert_eq!(result, Err(ErrorCode::UnknownMemberId));
    }

    #[test]
    fn a_new_coordinator_restarts_the_session_of_every_member() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        harness.advance_ms(i64::from(SESSION_MS) - 1);
        harness.fail_over();
        harness.advance_ms(i64::from(SESSION_MS) - 1);
        assert_eq!(harness.heartbeat(&members[0], generation), Ok(()));
        harness.fail_over();
        harness.advance_ms(i64::from(SESSION_MS));
        assert_eq!(harness.state(), "Empty");
    }
}
