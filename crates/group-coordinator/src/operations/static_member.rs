//! A static member that returns without its member id: it replaces its former self (KIP-345).
//!
//! The former member id is fenced. In a stable group, if the selected protocol does not change,
//! there is no rebalance: the new member takes over the assignment. If it is the leader, the
//! response tells it to skip the assignment (KIP-814); a version without that field gets the former
//! member id as the leader's, so that the client does not assign.

use std::slice;

use ottla_protocol::ErrorCode;

use super::{JoinGroup, OperationContext};
use crate::machine::GroupReply;
use crate::volatile::{AwaitedReply, ClassicGroupMember, GroupPhase};

impl OperationContext<'_> {
    pub(super) fn replace_static_member(&mut self, old_id: &str, new_id: &str, request: JoinGroup) {
        let old_leader = self.group.leader.clone().unwrap_or_default();
        let can_skip_assignment = request.can_skip_assignment();
        let member = self.successor(old_id, request);
        let before = self.group.clone();
        let old = self.group.replace(old_id, new_id, member);
        let old = old.expect("an instance id maps to a member");
        self.group.pending_syncs.remove(old_id);
        match self.group.phase {
            GroupPhase::Stable if self.group.protocol == self.group.select_protocol() => {
                if !self.out.fits(slice::from_ref(&self.metadata_record())) {
                    self.group = before;
                    return self.reply_join_error(ErrorCode::UnknownServerError, "");
                }
                self.fence(&old, old_id, new_id);
                self.take_over(new_id, &old_leader, can_skip_assignment);
            }
            GroupPhase::Stable | GroupPhase::CompletingRebalance => {
                self.fence(&old, old_id, new_id);
                self.prepare_rebalance();
            }
            GroupPhase::PreparingRebalance { .. } => {
                self.fence(&old, old_id, new_id);
                self.maybe_complete_join();
            }
            GroupPhase::Empty => unreachable!("an empty group has no static member"),
        }
    }

    /// The member that replaces the old one: it keeps client and assignment, and takes the rest
    /// from the request.
    fn successor(&self, old_id: &str, request: JoinGroup) -> ClassicGroupMember {
        let old = &self.group.members[old_id];
        let (client_id, client_host) = (old.client_id.clone(), old.client_host.clone());
        ClassicGroupMember {
            client_id,
            client_host,
            assignment: old.assignment.clone(),
            is_new: false,
            ..request.into_member(AwaitedReply::Join(self.ticket()))
        }
    }

    fn fence(&mut self, old: &ClassicGroupMember, old_id: &str, new_id: &str) {
        self.cancel_session(old_id);
        self.fail_awaited_reply(old, old_id, ErrorCode::FencedInstanceId);
        self.restart_session(new_id);
    }

    fn take_over(&mut self, new_id: &str, old_leader: &str, can_skip_assignment: bool) {
        let record = self.metadata_record();
        self.out.append(record);
        let mut joined = self.join_response(new_id);
        if can_skip_assignment {
            joined.skip_assignment = self.group.is_leader(new_id);
        } else {
            joined.leader = old_leader.to_owned();
            joined.members.clear();
        }
        let member = self.group.members.get_mut(new_id);
        member.expect("it was just put there").awaited_reply = AwaitedReply::Nothing;
        self.out.reply(GroupReply::JoinGroup(Ok(joined)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::GroupInput;
    use crate::operations::{JoinGroupError, JoinedGroup, MemberProtocol};
    use crate::record::GroupRecord;
    use crate::testing::*;

    /// A stable group of one static member, the leader.
    fn stable(harness: &mut GroupCoordinatorHarness) -> String {
        let request_id = harness.send(GroupInput::JoinGroup(join_static("i")));
        harness.advance_ms(INITIAL_DELAY_MS);
        let joined = harness.joined(request_id);
        harness.sync_all(std::slice::from_ref(&joined.member_id), 1);
        joined.member_id
    }

    fn sync_as(member_id: &str) -> super::super::SyncGroup {
        let mut request = sync(member_id, 1);
        request.instance_id = Some("i".into());
        request
    }

    #[test]
    fn a_static_member_joins_at_once_with_an_id_made_from_its_instance_id() {
        let mut harness = GroupCoordinatorHarness::new();
        let request = join_static("i");
        let expected = format!("i-{}", request.member_uuid);
        let request_id = harness.send(GroupInput::JoinGroup(request));
        harness.advance_ms(INITIAL_DELAY_MS);
        let joined = harness.joined(request_id);
        assert_eq!(joined.member_id, expected);
        assert_eq!(joined.members[0].instance_id.as_deref(), Some("i"));
    }

    #[test]
    fn a_static_member_that_returns_takes_over_without_a_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let old_id = stable(&mut harness);
        let before = harness.records();
        let joined = harness.execute_join(join_static("i")).unwrap();
        assert_ne!(joined.member_id, old_id);
        let JoinedGroup {
            generation,
            leader,
            skip_assignment,
            members,
            ..
        } = &joined;
        assert_eq!(
            (*generation, leader, *skip_assignment),
            (1, &joined.member_id, true)
        );
        assert_eq!(members.len(), 1);
        assert_eq!(harness.state(), "Stable");
        let synced = harness.execute_sync(sync_as(&joined.member_id)).unwrap();
        assert_eq!(synced.assignment, vec![0]);

        assert_eq!(harness.records(), before + 1);
        let GroupRecord::GroupMetadata {
            value: Some(value), ..
        } = harness.last_record()
        else {
            panic!("{:?}", harness.last_record());
        };
        assert_eq!(value.members[0].member_id, joined.member_id);
        assert_eq!(value.leader.as_deref(), Some(joined.member_id.as_str()));
        assert_eq!(value.members[0].assignment, vec![0]);
        harness.fail_over();
        assert_eq!(harness.heartbeat(&joined.member_id, 1), Ok(()));
    }

    #[test]
    fn before_version_9_a_leader_that_returns_gets_its_former_id_as_the_leader() {
        let mut harness = GroupCoordinatorHarness::new();
        let old_id = stable(&mut harness);
        let mut request = join_static("i");
        request.version = 8;
        let joined = harness.execute_join(request).unwrap();
        assert_eq!((joined.leader, joined.skip_assignment), (old_id, false));
        assert!(joined.members.is_empty());
    }

    #[test]
    fn the_former_id_of_a_static_member_is_fenced() {
        let mut harness = GroupCoordinatorHarness::new();
        let old_id = stable(&mut harness);
        harness.execute_join(join_static("i")).unwrap();
        assert_eq!(
            harness.execute_sync(sync_as(&old_id)),
            Err(ErrorCode::FencedInstanceId)
        );
        let mut request = join_static("i");
        request.member_id = old_id.clone();
        let fenced = JoinGroupError::new(ErrorCode::FencedInstanceId, &old_id);
        assert_eq!(harness.execute_join(request), Err(fenced));
        assert_eq!(
            harness.leave(&[(&old_id, Some("i"))]),
            [ErrorCode::FencedInstanceId]
        );
        let mut late = commit_as(&old_id, 1, 5);
        late.instance_id = Some("i".into());
        assert_eq!(harness.commit(late), Err(ErrorCode::FencedInstanceId));
        assert_eq!(
            harness.heartbeat(&old_id, 1),
            Err(ErrorCode::UnknownMemberId)
        );
    }

    #[test]
    fn a_static_member_that_waits_in_the_join_phase_is_fenced_by_the_next() {
        let mut harness = GroupCoordinatorHarness::new();
        let first = harness.send(GroupInput::JoinGroup(join_static("i")));
        let second = harness.send(GroupInput::JoinGroup(join_static("i")));
        assert_eq!(harness.join_error(first).error, ErrorCode::FencedInstanceId);
        harness.advance_ms(INITIAL_DELAY_MS);
        assert_eq!(harness.joined(second).members.len(), 1);
    }

    #[test]
    fn a_static_member_that_returns_while_the_leader_assigns_restarts_the_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let first = harness.send(GroupInput::JoinGroup(join_static("i")));
        let other = harness.send(GroupInput::JoinGroup(join_static("j")));
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        let old_id = harness.joined(first).member_id;
        let other_id = harness.joined(other).member_id;
        let waiting = harness.send(GroupInput::SyncGroup(sync(&other_id, 1)));
        let again = harness.send(GroupInput::JoinGroup(join_static("i")));
        assert_eq!(harness.synced(waiting), Err(ErrorCode::RebalanceInProgress));
        harness.send(GroupInput::JoinGroup(rejoin(&other_id)));
        let joined = harness.joined(again);
        assert_eq!(
            (joined.generation, harness.heartbeat(&old_id, 2)),
            (2, Err(ErrorCode::UnknownMemberId))
        );
    }

    #[test]
    fn a_static_member_that_returns_with_another_protocol_starts_a_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let mut request = join_static("i");
        request.protocols = vec![protocol("range"), protocol("sticky")];
        let request_id = harness.send(GroupInput::JoinGroup(request.clone()));
        harness.advance_ms(INITIAL_DELAY_MS);
        let joined = harness.joined(request_id);
        harness.sync_all(&[joined.member_id], 1);
        request.member_uuid = join().member_uuid;
        request.protocols = vec![protocol("sticky"), protocol("range")];
        let joined = harness.execute_join(request).unwrap();
        assert_eq!(
            (joined.generation, joined.protocol.as_deref()),
            (2, Some("sticky"))
        );
    }

    #[test]
    fn a_returning_member_too_large_for_the_log_is_rejected_without_effect() {
        let mut harness = GroupCoordinatorHarness::new();
        let old_id = stable(&mut harness);
        let mut large = join_static("i");
        let metadata = vec![0; 9 << 20];
        large.protocols = vec![MemberProtocol {
            name: "range".into(),
            metadata: metadata.into(),
        }];
        let rejected = JoinGroupError::new(ErrorCode::UnknownServerError, "");
        assert_eq!(harness.execute_join(large), Err(rejected));
        assert_eq!(harness.heartbeat(&old_id, 1), Ok(()));
    }

    #[test]
    fn a_static_member_stays_in_the_group_when_it_misses_a_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let static_id = stable(&mut harness);
        let (_, request_id) = harness.join_new();
        for _ in 0..REBALANCE_MS / SESSION_MS {
            harness.advance_ms(i64::from(SESSION_MS) - 1);
            let _ = harness.heartbeat(&static_id, 1);
        }
        harness.advance_ms(i64::from(SESSION_MS));
        let joined = harness.joined(request_id);
        assert_eq!(joined.members.len(), 2);
        assert_eq!(joined.leader, joined.member_id);
    }
}
