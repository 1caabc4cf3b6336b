//! Handlers for the timers of a group. A timer may fire late, when what it was set for is already
//! over.

use super::OperationContext;
use crate::volatile::{ClassicGroupMember, GroupPhase};

/// The session of a member timed out, or a pending member did not join in time.
pub(crate) fn expire_session(context: &mut OperationContext<'_>, member_id: &str) {
    let pending = context.group.pending_joins.contains(member_id);
    let member = context.group.members.get(member_id);
    if member.is_some_and(ClassicGroupMember::ignores_session_timeout)
        || (member.is_none() && !pending)
    {
        return;
    }
    context.remove_member(member_id);
    match context.group.phase {
        GroupPhase::Empty => {}
        GroupPhase::PreparingRebalance { .. } if context.group.all_joined() => {
            context.complete_join()
        }
        GroupPhase::PreparingRebalance { .. } => {}
        // A pending member is in no generation.
        GroupPhase::CompletingRebalance | GroupPhase::Stable if pending => {}
        GroupPhase::CompletingRebalance | GroupPhase::Stable => context.prepare_rebalance(),
    }
}

/// The timeout of the join phase is over.
pub(crate) fn expire_join(context: &mut OperationContext<'_>) {
    if matches!(context.group.phase, GroupPhase::PreparingRebalance { .. }) {
        context.complete_join();
    }
}

/// The initial rebalance delay is over: it is extended if a member was added meanwhile and there is
/// time left.
pub(crate) fn extend_initial_rebalance(
    context: &mut OperationContext<'_>,
    delay_ms: i64,
    remaining_ms: i64,
) {
    let GroupPhase::PreparingRebalance {
        initial: true,
        new_member_added,
    } = &mut context.group.phase
    else {
        return;
    };
    if *new_member_added && remaining_ms != 0 {
        *new_member_added = false;
        let next_delay_ms = i64::from(context.config.initial_rebalance_delay_ms).min(remaining_ms);
        context.set_initial_delay(next_delay_ms, (remaining_ms - delay_ms).max(0));
    } else {
        context.complete_join();
    }
}

/// The timeout of the sync phase is over: members that did not send SyncGroup are removed.
pub(crate) fn expire_sync(context: &mut OperationContext<'_>, generation: i32) {
    let is_current = match context.group.phase {
        GroupPhase::CompletingRebalance | GroupPhase::Stable => {
            context.group.generation == generation
        }
        GroupPhase::Empty | GroupPhase::PreparingRebalance { .. } => false,
    };
    if !is_current || context.group.pending_syncs.is_empty() {
        return;
    }
    for member_id in std::mem::take(&mut context.group.pending_syncs) {
        context.remove_member(&member_id);
    }
    context.prepare_rebalance();
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ErrorCode;

    use crate::machine::GroupInput;
    use crate::operations::JoinGroup;
    use crate::testing::*;

    #[test]
    fn a_member_that_does_not_join_in_time_is_removed() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(2);
        let request_id = harness.send(GroupInput::JoinGroup(rejoin(&members[0])));
        for _ in 0..REBALANCE_MS / SESSION_MS {
            let _ = harness.heartbeat(&members[1], generation);
            harness.advance_ms(i64::from(SESSION_MS) - 1);
        }
        let _ = harness.heartbeat(&members[1], generation);
        assert!(harness.is_waiting(request_id));
        harness.advance_ms(6);
        let joined = harness.joined(request_id);
        assert_eq!(
            (joined.generation, joined.members.len()),
            (generation + 1, 1)
        );
        let result = harness.heartbeat(&members[1], generation);
        assert_eq!(result, Err(ErrorCode::UnknownMemberId));
    }

    #[test]
    fn a_member_that_does_not_sync_in_time_is_removed() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, _) = harness.join_new();
        let (follower, _) = harness.join_new();
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.execute_sync(sync(&leader, 1)).unwrap();
        for _ in 0..=REBALANCE_MS / SESSION_MS {
            let _ = harness.heartbeat(&follower, 1);
            assert_eq!(harness.heartbeat(&leader, 1), Ok(()));
            harness.advance_ms(i64::from(SESSION_MS) - 1);
        }
        assert_eq!(
            harness.heartbeat(&leader, 1),
            Err(ErrorCode::RebalanceInProgress)
        );
        assert_eq!(
            harness.heartbeat(&follower, 1),
            Err(ErrorCode::UnknownMemberId)
        );
    }

    #[test]
    fn a_leader_that_never_assigns_is_removed_and_the_others_rebalance() {
        let mut harness = GroupCoordinatorHarness::new();
        let (leader, _) = harness.join_new();
        let (follower, _) = harness.join_new();
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.advance_ms(INITIAL_DELAY_MS);
        let waiting = harness.send(GroupInput::SyncGroup(sync(&follower, 1)));
        harness.advance_ms(i64::from(SESSION_MS));
        assert_eq!(harness.synced(waiting), Err(ErrorCode::RebalanceInProgress));
        assert_eq!(
            harness.heartbeat(&leader, 1),
            Err(ErrorCode::UnknownMemberId)
        );
        let request_id = harness.send(GroupInput::JoinGroup(rejoin(&follower)));
        assert_eq!(harness.joined(request_id).leader, follower);
    }

    #[test]
    fn a_new_member_without_a_response_is_removed_after_five_minutes() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(1);
        let mut patient = JoinGroup {
            version: 3,
            ..join()
        };
        patient.rebalance_timeout_ms = 3_600_000;
        let request_id = harness.send(GroupInput::JoinGroup(patient));
        for _ in 0..31 {
            let _ = harness.heartbeat(&members[0], generation);
            harness.advance_ms(i64::from(SESSION_MS) - 1);
        }
        let rejected = harness.join_error(request_id);
        assert_eq!(
            (rejected.error, rejected.member_id.as_str()),
            (ErrorCode::UnknownMemberId, "")
        );
    }

    #[test]
    fn a_member_that_waits_for_a_response_does_not_time_out() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(2);
        let request_id = harness.send(GroupInput::JoinGroup(rejoin(&members[0])));
        for _ in 0..3 {
            harness.advance_ms(i64::from(SESSION_MS) - 1);
            let _ = harness.heartbeat(&members[1], generation);
        }
        harness.send(GroupInput::JoinGroup(rejoin(&members[1])));
        assert_eq!(harness.joined(request_id).generation, generation + 1);
        harness.advance_ms(i64::from(SESSION_MS) - 1);
        assert_eq!(harness.heartbeat(&members[0], generation + 1), Ok(()));
    }

    #[test]
    fn if_no_member_joins_all_sessions_time_out() {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, _) = harness.stable_group(2);
        assert_eq!(harness.leave(&[(&members[0], None)]), [ErrorCode::None]);
        harness.advance_ms(i64::from(SESSION_MS));
        assert_eq!(harness.state(), "Empty");
        let (_, request_id) = harness.join_new();
        harness.advance_ms(INITIAL_DELAY_MS);
        harness.joined(request_id);
    }
    #[test]
    fn static_members_without_a_rebalance_timeout_do_not_make_the_timer_spin() {
        let mut harness = GroupCoordinatorHarness::new();
        let hasty = |instance_id| JoinGroup {
            rebalance_timeout_ms: 0,
            ..join_static(instance_id)
        };
        let patient = harness.send(GroupInput::JoinGroup(join_static("i")));
        harness.advance_ms(INITIAL_DELAY_MS);
        let member_id = harness.joined(patient).member_id;
        harness.sync_all(std::slice::from_ref(&member_id), 1);
        harness.execute_join(hasty("i")).unwrap();
        harness.send(GroupInput::JoinGroup(hasty("j")));
        assert_eq!(harness.leave(&[("", Some("j"))]), [ErrorCode::None]);
        harness.advance_ms(0);
        assert_eq!(harness.state(), "PreparingRebalance");
        harness.advance_ms(i64::from(SESSION_MS));
        assert_eq!(harness.state(), "Empty");
    }

    /// Groups, groups in memory, members and timers that exist after clients joined and
    /// disappeared.
    fn count_remaining(harness: &GroupCoordinatorHarness) -> [usize; 4] {
        let runner = harness.machine.runner();
        let volatile = runner.volatile_state();
        let groups = runner.state().groups();
        let members = groups.filter_map(|(group_id, _)| volatile.group(group_id));
        let members = members.map(|group| group.members.len() + group.pending_joins.len());
        [
            runner.state().groups().count(),
            volatile.group_count(),
            members.sum(),
            runner.timer_count(),
        ]
    }

    /// The peak of those counts in the first and in the second hour, while a member joins and
    /// disappears every second.
    fn peak_remaining(joins: impl Fn(i64) -> JoinGroup) -> [[usize; 4]; 2] {
        let mut harness = GroupCoordinatorHarness::new();
        let mut most = [[0; 4]; 2];
        for second in 0..7_200 {
            // Nobody reads the response, if there is one.
            harness.send(GroupInput::JoinGroup(joins(second)));
            harness.machine.commit_all();
            harness.machine.take_completed();
            harness.advance_ms(1_000);
            let most = &mut most[usize::from(second >= 3_600)];
            for (most, left) in most.iter_mut().zip(count_remaining(&harness)) {
                *most = left.max(*most);
            }
        }
        harness.advance_ms(3_600_000);
        harness.advance_ms(600_000);
        harness.machine.commit_all();
        let retention_timer = 1;
        assert_eq!(count_remaining(&harness), [0, 0, 0, retention_timer]);
        most
    }

    #[test]
    fn members_that_join_and_disappear_do_not_accumulate() {
        let session_s = SESSION_MS as usize / 1_000;
        for version in [3, 9] {
            let of_one_group = |_| JoinGroup { version, ..join() };
            let [first, second] = peak_remaining(of_one_group);
            assert!(second[2] <= first[2], "{first:?} {second:?}");
            assert!(second[3] <= first[3], "{first:?} {second:?}");
            assert_eq!(second[..2], [1, 1]);
            // A member id that was handed out is kept for the session timeout; a member that never
            // got a response for five minutes.
            let most = if version == 9 { session_s + 1 } else { 302 };
            assert!(second[2] <= most, "version {version}: {second:?}");
        }
    }

    #[test]
    fn groups_whose_members_join_and_disappear_do_not_accumulate() {
        for version in [3, 9] {
            let of_many_groups = |second: i64| JoinGroup {
                version,
                group_id: format!("group-{second}"),
                ..join()
            };
            let [first, second] = peak_remaining(of_many_groups);
            for (first, second) in first.iter().zip(second) {
                assert!(second <= *first, "version {version}: {first} then {second}");
            }
            // A group is removed in the expiration pass after its last member.
            assert!(second[0] <= 700, "version {version}: {second:?}");
        }
    }
}
