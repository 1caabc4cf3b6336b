//! SyncGroup: a member requests its assignment; the leader sends those of all members.

use std::collections::BTreeMap;
use std::slice;

use bytes::Bytes;
use ottla_protocol::ErrorCode;
use ottla_statemachine::{Outbox, Timestamp};

use super::{GroupStep, OperationContext};
use crate::machine::{GroupReply, GroupStateMachine};
use crate::state::GroupCoordinatorState;
use crate::volatile::{AwaitedReply, ClassicGroup, GroupPhase, GroupVolatileState};

#[derive(Clone, Debug)]
pub struct SyncGroup {
    pub group_id: String,
    pub generation: i32,
    pub member_id: String,
    /// `group.instance.id`, if it is a static member.
    pub instance_id: Option<String>,
    /// `None` before version 5.
    pub protocol_type: Option<String>,
    /// `None` before version 5.
    pub protocol: Option<String>,
    /// The assignments of all members, if the sender is the leader.
    pub assignments: Vec<MemberAssignment>,
}

#[derive(Clone, Debug)]
pub struct MemberAssignment {
    pub member_id: String,
    pub assignment: Bytes,
}

/// The response to a member that has an assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncedGroup {
    pub protocol_type: Option<String>,
    pub protocol: Option<String>,
    /// Empty if the leader did not assign anything to the member.
    pub assignment: Bytes,
}

impl SyncGroup {
    pub(crate) fn decide(
        self,
        state: &GroupCoordinatorState,
        volatile: &mut GroupVolatileState,
        now: Timestamp,
        out: &mut Outbox<GroupStateMachine>,
    ) {
        if self.group_id.is_empty() {
            return out.reply(GroupReply::SyncGroup(Err(ErrorCode::InvalidGroupId)));
        }
        if state.is_consumer_group(&self.group_id) {
            let reply = self.in_consumer_group(GroupStep::new(state, volatile, now, out));
            return out.reply(GroupReply::SyncGroup(reply));
        }
        let Some(mut context) = OperationContext::take(state, volatile, &self.group_id, now, out)
        else {
            return out.reply(GroupReply::SyncGroup(Err(ErrorCode::UnknownMemberId)));
        };
        match self.check(&context.group) {
            Err(error) => context.out.reply(GroupReply::SyncGroup(Err(error))),
            Ok(()) => context.sync(&self.member_id, self.assignments),
        }
        context.put(volatile);
    }

    fn check(&self, group: &ClassicGroup) -> Result<(), ErrorCode> {
        group.validate_member(&self.member_id, self.instance_id.as_deref())?;
        if self.generation != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if differ(&self.protocol_type, &group.protocol_type)
            || differ(&self.protocol, &group.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(())
    }
}

/// Whether both are known and different.
fn differ(requested: &Option<String>, ours: &Option<String>) -> bool {
    matches!((requested, ours), (Some(requested), Some(ours)) if requested != ours)
}

impl OperationContext<'_> {
    fn sync(&mut self, member_id: &str, assignments: Vec<MemberAssignment>) {
        match self.group.phase {
            GroupPhase::Empty => unreachable!("an empty group has no members"),
            GroupPhase::PreparingRebalance { .. } => {
                let error = ErrorCode::RebalanceInProgress;
                self.out.reply(GroupReply::SyncGroup(Err(error)));
            }
            GroupPhase::CompletingRebalance => {
                let ticket = self.ticket();
                self.await_reply(member_id, AwaitedReply::Sync(ticket));
                self.mark_synced(member_id);
                if self.group.is_leader(member_id) {
                    self.assign(member_id, assignments);
                }
            }
            GroupPhase::Stable => {
                self.mark_synced(member_id);
                let synced = self.sync_response(member_id);
                self.out.reply(GroupReply::SyncGroup(Ok(synced)));
            }
        }
    }

    fn mark_synced(&mut self, member_id: &str) {
        self.group.pending_syncs.remove(member_id);
        if self.group.pending_syncs.is_empty() {
            self.out.cancel_timer(self.sync_key());
        }
    }

    /// Stores the leader's assignment: members that it does not name get an empty one, and member
    /// ids that are not in the group are ignored. If the assignment is too large for the log, all
    /// waiting members get an error and a new rebalance starts.
    fn assign(&mut self, leader_id: &str, assignments: Vec<MemberAssignment>) {
        let mut named: BTreeMap<String, Bytes> = BTreeMap::new();
        for MemberAssignment {
            member_id,
            assignment,
        } in assignments
        {
            named.insert(member_id, assignment);
        }
        for (member_id, member) in &mut self.group.members {
            let given = named.remove(member_id).unwrap_or_default();
            member.assignment = Bytes::copy_from_slice(&given);
        }
        let record = self.metadata_record();
        if self.out.fits(slice::from_ref(&record)) {
            self.out.append(record);
            self.transition_to(GroupPhase::Stable);
            self.reply_to_syncs(None);
        } else {
            if let Some(leader) = self.group.members.get_mut(leader_id) {
                leader.awaited_reply = AwaitedReply::Nothing;
            }
            self.out.reply(GroupReply::OversizedGroup {
                size_bytes: record.size_bytes_max(),
                bytes_max: self.out.size_bytes_max(),
            });
            self.restart_session(leader_id);
            self.clear_assignments(ErrorCode::UnknownServerError);
            self.prepare_rebalance();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::JoinGroup;
    use crate::record::GroupRecord;
    use crate::testing::*;

    fn completing(harness: &mut GroupCoordinatorHarness) -> (String, String) {
        let (leader, _) = harness.join_new();
        let (follower, _) = harness.join_new();
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        assert_eq!(harness.state(), "CompletingRebalance");
        (leader, follower)
    }

    #[test]
    fn members_wait_for_the_leader_and_get_their_assignments() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, follower) = completing(&mut harness);
        let waiting = harness.send(GroupInput::SyncGroup(sync(&follower, 1)));
        assert!(harness.is_waiting(waiting));
        let mut leaders = sync(&leader, 1);
        leaders.assignments = assign(vec![
            (&leader, vec![1]),
            (&follower, vec![2]),
            ("nobody", vec![3]),
        ]);
        let synced = harness.execute_sync(leaders).unwrap();
        assert_eq!(synced.assignment, vec![1]);
        assert_eq!(synced.protocol.as_deref(), Some("range"));
        assert_eq!(synced.protocol_type.as_deref(), Some("consumer"));
        assert_eq!(harness.synced(waiting).unwrap().assignment, vec![2]);
        assert_eq!(harness.state(), "Stable");
        let GroupRecord::GroupMetadata {
            value: Some(value), ..
        } = harness.last_record()
        else {
            panic!("{:?}", harness.last_record());
        };
        let logged: Vec<_> = value
            .members
            .iter()
            .map(|member| &member.assignment[..])
            .collect();
        assert_eq!(logged, [&[1][..], &[2]]);
        assert_eq!((value.generation, value.leader), (1, Some(leader)));
    }

    #[test]
    fn members_that_the_leader_does_not_name_get_an_empty_assignment() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, follower) = completing(&mut harness);
        harness.execute_sync(sync(&leader, 1)).unwrap();
        assert_eq!(
            harness.execute_sync(sync(&follower, 1)).unwrap().assignment,
            Bytes::new()
        );
    }

    #[test]
    fn a_stable_group_returns_assignments_at_any_time_and_after_a_failover() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(3);
        harness.fail_over();
        for (part, member_id) in (0u8..).zip(&members) {
            let synced = harness.execute_sync(sync(member_id, generation)).unwrap();
            assert_eq!(synced.assignment, vec![part]);
        }
    }

    #[test]
    fn a_sync_that_does_not_match_the_group_fails() {
        let mut harness = GroupCoordinatorHarness::new();
        assert_eq!(
            harness.execute_sync(sync("m", 1)),
            Err(ErrorCode::UnknownMemberId)
        );
        let (members, generation) = harness.stable_group(1);
        let mut request = sync(&members[0], generation);
        request.group_id = String::new();
        assert_eq!(
            harness.execute_sync(request),
            Err(ErrorCode::InvalidGroupId)
        );
        assert_eq!(
            harness.execute_sync(sync("m", generation)),
            Err(ErrorCode::UnknownMemberId)
        );
        let stale = sync(&members[0], generation - 1);
        assert_eq!(
            harness.execute_sync(stale),
            Err(ErrorCode::IllegalGeneration)
        );
        for (protocol_type, protocol) in [("connect", "range"), ("consumer", "sticky")] {
            let mut request = sync(&members[0], generation);
            request.protocol_type = Some(protocol_type.into());
            request.protocol = Some(protocol.into());
            assert_eq!(
                harness.execute_sync(request),
                Err(ErrorCode::InconsistentGroupProtocol)
            );
        }
        let mut old = sync(&members[0], generation);
        (old.protocol_type, old.protocol) = (None, None);
        assert!(harness.execute_sync(old).is_ok());
        harness.send(GroupInput::JoinGroup(JoinGroup {
            version: 3,
            ..join()
        }));
        let request = sync(&members[0], generation);
        assert_eq!(
            harness.execute_sync(request),
            Err(ErrorCode::RebalanceInProgress)
        );
    }

    #[test]
    fn an_assignment_too_large_for_the_log_fails_all_members_and_restarts_the_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, follower) = completing(&mut harness);
        let waiting = harness.send(GroupInput::SyncGroup(sync(&follower, 1)));
        let mut large = sync(&leader, 1);
        large.assignments = assign(vec![(&leader, vec![0; 9 << 20])]);
        assert_eq!(
            harness.execute_sync(large),
            Err(ErrorCode::UnknownServerError)
        );
        assert_eq!(harness.synced(waiting), Err(ErrorCode::UnknownServerError));
        assert_eq!(harness.state(), "PreparingRebalance");
        let first = harness.send(GroupInput::JoinGroup(rejoin(&leader)));
        let second = harness.send(GroupInput::JoinGroup(rejoin(&follower)));
        assert_eq!(harness.joined(first).generation, 2);
        assert_eq!(harness.joined(second).generation, 2);
    }

    #[test]
    fn a_member_that_syncs_twice_gets_two_responses() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, follower) = completing(&mut harness);
        let first = harness.send(GroupInput::SyncGroup(sync(&follower, 1)));
        let second = harness.send(GroupInput::SyncGroup(sync(&follower, 1)));
        assert_eq!(harness.synced(first), Err(ErrorCode::RebalanceInProgress));
        harness.execute_sync(sync(&leader, 1)).unwrap();
        assert!(harness.synced(second).is_ok());
    }
}
