//! Invariants that must hold after every step.

use std::collections::BTreeSet;

use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_group_coordinator::volatile::{
    AwaitedReply, ClassicGroup, GroupPhase, GroupVolatileState,
};

pub(crate) fn check(state: &GroupCoordinatorState, volatile: &GroupVolatileState) {
    let mut live_groups = 0;
    for (group_id, group) in state.groups() {
        assert!(
            group
                .offsets()
                .values()
                .all(|partitions| !partitions.is_empty())
        );
        if let Some(value) = group.metadata() {
            let ids: BTreeSet<_> = value
                .members
                .iter()
                .map(|member| &member.member_id)
                .collect();
            assert_eq!(ids.len(), value.members.len(), "a member was written twice");
            assert_eq!(value.leader.is_some(), !value.members.is_empty());
            assert!(
                value
                    .leader
                    .as_ref()
                    .is_none_or(|leader| ids.contains(leader))
            );
        }
        if let Some(group) = volatile.group(group_id) {
            live_groups += 1;
            check_group(group);
        } else {
            let members = group.metadata().map_or(0, |value| value.members.len());
            assert_eq!(members, 0, "{group_id} has members but no volatile state");
        }
    }
    assert_eq!(
        live_groups,
        volatile.group_count(),
        "a group has volatile state but is not in the log"
    );
}

fn check_group(group: &ClassicGroup) {
    assert_eq!(group.leader.is_some(), !group.members.is_empty());
    let leader = group.leader.as_ref();
    assert!(leader.is_none_or(|leader| group.members.contains_key(leader)));
    let mut instance_ids = BTreeSet::new();
    for (member_id, member) in &group.members {
        assert!(!group.pending_joins.contains(member_id));
        if let Some(instance_id) = &member.instance_id {
            assert!(
                instance_ids.insert(instance_id),
                "two members have the same instance id"
            );
            assert_eq!(group.static_member(instance_id), Some(member_id.as_str()));
        }
        match (group.phase, member.awaited_reply) {
            (GroupPhase::Empty, _) => panic!("an empty group has a member"),
            (GroupPhase::PreparingRebalance { .. }, AwaitedReply::Sync(_)) => {
                panic!("a pending SyncGroup was not answered")
            }
            (GroupPhase::CompletingRebalance, AwaitedReply::Join(_)) => {
                panic!("a pending JoinGroup was not answered")
            }
            (GroupPhase::Stable, AwaitedReply::Join(_) | AwaitedReply::Sync(_)) => {
                panic!("a pending request was not answered")
            }
            _ => {}
        }
        assert!(!member.is_new || matches!(group.phase, GroupPhase::PreparingRebalance { .. }));
    }
    let mut pending_syncs = group.pending_syncs.iter();
    assert!(pending_syncs.all(|member_id| group.members.contains_key(member_id)));
    if matches!(
        group.phase,
        GroupPhase::CompletingRebalance | GroupPhase::Stable
    ) {
        assert!(group.protocol.is_some() && group.generation > 0);
    }
}
