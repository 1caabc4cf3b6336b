//! Numbers in comments are Kafka's issues in which it once went wrong.

use ottla_protocol::ErrorCode::{
    CoordinatorLoadInProgress, FencedInstanceId, FencedMemberEpoch, GroupIdNotFound,
    GroupMaxSizeReached, InvalidRequest, UnknownMemberId, UnknownServerError, UnreleasedInstanceId,
    UnsupportedAssignor,
};
use ottla_statemachine::Offset;

use super::*;
use crate::common::topics::TopicFacts;
use crate::config::GroupSettings;
use crate::state::GroupCoordinatorState;
use crate::testing::{GROUP, GroupCoordinatorHarness, REBALANCE_MS};
use crate::testing_modern::*;

const ALL: [i32; 4] = [0, 1, 2, 3];

#[test]
fn a_partition_moves_only_after_its_owner_has_given_it_up() {
    let mut it = ModernHarness::new();
    let kept = it.begin_handover();
    assert_eq!(it.listed(), Some(("consumer", "Reconciling")));
    assert_eq!(it.beat(stay("b", 3)), (3, None));
    assert_eq!(it.beat(owning("a", 2, &ALL)), (2, None));
    assert_eq!(it.beat(stay("b", 3)), (3, None));
    assert_eq!(it.beat(owning("a", 2, &kept)), (3, None));
    assert_eq!(it.beat(stay("b", 3)), (3, Some(others(&kept))));
    assert_eq!(it.listed(), Some(("consumer", "Stable")));
}

/// 20442: the target epoch of an empty group is its group epoch.
#[test]
fn joining_and_leaving_write_kafkas_records() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    assert_eq!(it.types_since(0), [5, 3, 7, 6, 8]);
    assert_eq!(it.beat(stay("a", -1)), (-1, None));
    assert_eq!(it.types_since(5), [-8, -7, -5, 3, 6]);
    let group = it.consumer_group();
    assert_eq!((group.epoch(), group.target_epoch()), (3, 3));
    assert_eq!(it.machine.runner().volatile_state().group_count(), 0);
    assert_eq!(
        it.machine.runner().timer_count(),
        1,
        "only that of retention"
    );
}

#[test]
fn an_unchanged_heartbeat_writes_nothing_and_moves_no_timer() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    let before = (it.records(), it.machine.runner().next_deadline());
    it.advance_ms(5_000);
    assert_eq!(it.beat(stay("a", 2)), (2, None));
    let mut full = subscribed(owning("a", 2, &ALL), &["t"]);
    full.sender.rebalance_timeout_ms = REBALANCE_MS;
    assert_eq!(it.beat(full), (2, Some(ALL.to_vec())));
    it.put_topic("unrelated", 9, 1);
    it.beat(stay("a", 2));
    assert_eq!((it.records(), it.machine.runner().next_deadline()), before);
}

#[test]
fn invalid_requests_are_refused_with_kafkas_messages() {
    type Change = fn(&mut ConsumerHeartbeat);
    let cases: [(Change, &str); 11] = [
        (|it| it.sender.member_id = " ".into(), "MemberId can't"),
        (|it| it.sender.group_id.clear(), "GroupId can't"),
        (
            |it| it.sender.group_id = "g".repeat(40_000),
            "GroupId is too",
        ),
        (
            |it| it.sender.instance_id = Some(String::new()),
            "InstanceId can't be empty",
        ),
        (|it| it.sender.rack = Some(String::new()), "RackId can't"),
        (
            |it| it.sender.rebalance_timeout_ms = -1,
            "RebalanceTimeoutMs",
        ),
        (|it| it.owned = None, "TopicPartitions"),
        (|it| it.owned = Some(vec![(T, vec![0])]), "TopicPartitions"),
        (|it| it.topics = None, "Either"),
        (|it| it.sender.member_epoch = -2, "InstanceId can't be null"),
        (|it| it.sender.member_epoch = -3, "MemberEpoch"),
    ];
    let mut it = ModernHarness::new();
    for (change, start) in cases {
        let mut heartbeat = enter("a");
        change(&mut heartbeat);
        let rejection = it.try_beat(heartbeat).unwrap_err();
        assert_eq!(rejection.error, InvalidRequest);
        assert!(rejection.message.unwrap().starts_with(start), "{start}");
    }
    let mut heartbeat = enter("a");
    heartbeat.assignor = Some("x".repeat(30_000));
    let rejection = it.try_beat(heartbeat).unwrap_err();
    assert_eq!(rejection.error, UnsupportedAssignor);
    assert!(rejection.message.unwrap().len() < 2_100);
    assert_eq!(it.records(), 0);
}

/// 19233: a fenced member joins again with epoch 0.
#[test]
fn unknown_groups_members_and_epochs_are_refused() {
    let mut it = ModernHarness::new();
    assert_eq!(it.rejection(stay("a", 1)), GroupIdNotFound);
    assert_eq!(it.rejection(stay("a", -1)), GroupIdNotFound);
    it.beat(enter("a"));
    assert_eq!(it.rejection(stay("b", 2)), UnknownMemberId);
    assert_eq!(it.rejection(stay("b", -1)), UnknownMemberId);
    assert_eq!(it.rejection(stay("a", 3)), FencedMemberEpoch);
    assert_eq!(it.rejection(owning("a", 1, &[])), FencedMemberEpoch);
    assert_eq!(it.beat(enter("a")), (2, Some(ALL.to_vec())));
}

#[test]
fn the_previous_epoch_passes_only_with_partitions_that_are_still_the_members() {
    let mut it = ModernHarness::new();
    let kept = it.begin_handover();
    assert_eq!(it.beat(owning("a", 2, &kept)).0, 3);
    assert_eq!(it.rejection(stay("a", 2)), FencedMemberEpoch);
    assert_eq!(it.rejection(owning("a", 2, &ALL)), FencedMemberEpoch);
    assert_eq!(it.beat(owning("a", 2, &kept)).0, 3);
}

/// 20268
#[test]
fn no_joiner_is_answered_epoch_0() {
    let mut it = ModernHarness::new();
    assert_eq!(it.beat(subscribed(enter("a"), &[])), (1, Some(vec![])));
    it.fail_over();
    assert_eq!(it.beat(stay("a", 1)), (1, None));
}

#[test]
fn a_silent_member_is_removed_after_its_session_and_not_before() {
    let mut it = ModernHarness::new();
    it.begin_handover();
    it.advance_ms(MODERN_SESSION_MS - 1);
    assert_eq!(it.beat(stay("b", 3)), (3, None));
    it.advance_ms(1);
    assert_eq!(it.beat(stay("b", 3)), (4, Some(ALL.to_vec())));
    assert_eq!(it.rejection(stay("a", 2)), UnknownMemberId);
}

#[test]
fn a_member_that_does_not_revoke_cannot_extend_its_time() {
    let mut it = ModernHarness::new();
    it.put_topic("u", 2, 1);
    it.begin_handover();
    for topics in [&["t", "u"][..], &[]] {
        it.advance_ms(i64::from(REBALANCE_MS) / 2 - 1);
        it.beat(subscribed(owning("a", 2, &ALL), topics));
        let epoch = it.consumer_group().current("b").epoch;
        it.beat(stay("b", epoch));
    }
    it.advance_ms(2);
    assert_eq!(it.rejection(stay("a", 2)), UnknownMemberId);
}

#[test]
fn a_new_coordinator_starts_sessions_and_revocations_in_full() {
    let mut it = ModernHarness::new();
    it.begin_handover();
    it.advance_ms(40_000);
    it.fail_over();
    for _ in 0..2 {
        it.advance_ms(i64::from(REBALANCE_MS) / 2 - 1);
        assert_eq!(it.beat(stay("a", 2)), (2, None));
        assert_eq!(it.beat(stay("b", 3)), (3, None));
    }
    it.advance_ms(2);
    assert_eq!(it.beat(stay("b", 3)), (4, Some(ALL.to_vec())));
}

#[test]
fn nothing_is_decided_before_the_topics_are_known() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    GroupCoordinatorHarness::fail_over(&mut it);
    assert_eq!(it.rejection(stay("a", 2)), CoordinatorLoadInProgress);
}

#[test]
fn a_group_has_its_own_settings() {
    let mut it = ModernHarness::new();
    let mut settings = GroupSettings::default();
    settings.consumer.session_timeout_ms = 7_000;
    settings.consumer.heartbeat_interval_ms = 700;
    it.change(|facts| _ = facts.group_settings.insert(GROUP.into(), settings));
    assert_eq!(it.try_beat(enter("a")).unwrap().heartbeat_interval_ms, 700);
    it.advance_ms(7_000);
    assert_eq!(it.listed(), Some(("consumer", "Empty")));
}

#[test]
fn within_the_assignment_interval_a_member_only_loses_what_it_unsubscribed_from() {
    let mut it = ModernHarness::new();
    it.change(|facts| facts.default_settings.consumer.assignment_interval_ms = 1_000);
    it.beat(enter("a"));
    assert_eq!(it.beat(enter("b")), (2, Some(vec![])));
    assert_eq!(it.listed(), Some(("consumer", "Assigning")));
    assert_eq!(it.beat(subscribed(stay("a", 2), &[])), (2, Some(vec![])));
    assert_eq!(it.beat(owning("a", 2, &[])), (2, None));
    it.advance_ms(1_000);
    assert_eq!(it.beat(stay("b", 2)), (4, Some(ALL.to_vec())));
}

#[test]
fn topics_that_grow_vanish_and_return_are_followed() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    it.put_topic("t", 1, 5);
    assert_eq!(it.beat(stay("a", 2)), (3, Some(vec![0, 1, 2, 3, 4])));
    it.change(|facts| facts.topics.remove(T));
    assert_eq!(it.beat(stay("a", 3)), (3, Some(vec![])));
    let recreated = it.put_topic("t", 2, 1);
    let reply = it.try_beat(owning("a", 3, &[])).unwrap();
    assert_eq!(reply.assignment, Some(vec![(recreated, vec![0])]));
}

#[test]
fn members_get_the_partitions_in_their_racks() {
    let mut it = ModernHarness::new();
    let racks = ["x", "y", "y", "x"].map(|rack| [rack.into()].into());
    let topic = TopicFacts::with_racks(T, "t".into(), 4, racks.into());
    it.change(|facts| facts.topics.insert(topic));
    for (member_id, rack) in [("a", "y"), ("b", "x")] {
        let mut heartbeat = enter(member_id);
        heartbeat.sender.rack = Some(rack.into());
        it.beat(heartbeat);
    }
    assert_eq!(it.beat(stay("a", 2)), (2, Some(vec![1, 2])));
}

/// 20434
#[test]
fn a_new_majority_for_an_assignor_recomputes_the_target() {
    let mut it = ModernHarness::new();
    let vote = |epoch, name: &str| ConsumerHeartbeat {
        assignor: Some(name.into()),
        ..stay("a", epoch)
    };
    it.beat(enter("a"));
    assert_eq!(it.beat(vote(2, "uniform")).0, 2);
    assert_eq!(it.beat(vote(2, "range")).0, 3);
}

#[test]
fn a_static_member_returns_to_its_partitions_unnoticed() {
    let mut it = ModernHarness::new();
    let one = |heartbeat| as_instance(heartbeat, "one");
    it.beat(one(enter("a")));
    assert_eq!(it.rejection(one(enter("b"))), UnreleasedInstanceId);
    assert_eq!(it.rejection(one(stay("b", 2))), FencedInstanceId);
    assert_eq!(it.rejection(one(stay("b", -2))), FencedInstanceId);
    assert_eq!(
        it.rejection(as_instance(stay("a", 2), "two")),
        UnknownMemberId
    );
    assert_eq!(
        it.beat(one(enter("a"))),
        (2, Some(ALL.to_vec())),
        "a lost response"
    );
    assert_eq!(it.beat(one(stay("a", -2))), (-2, None));
    let position = it.records();
    assert_eq!(it.beat(one(enter("b"))), (2, Some(ALL.to_vec())));
    assert_eq!(it.types_since(position), [-8, -7, -5, 5, 7, 8, 8]);
    assert_eq!(it.rejection(one(stay("a", 2))), FencedInstanceId);
    assert_eq!(it.machine.runner().timer_count(), 2);
}

#[test]
fn a_static_member_that_stays_away_loses_its_partitions_with_its_session() {
    let mut it = ModernHarness::new();
    it.beat(as_instance(enter("a"), "one"));
    it.beat(as_instance(stay("a", -2), "one"));
    it.advance_ms(MODERN_SESSION_MS - 1);
    assert_eq!(it.beat(enter("b")), (3, Some(vec![])));
    assert_eq!(
        it.rejection(as_instance(enter("b"), "one")),
        UnreleasedInstanceId
    );
    it.advance_ms(1);
    assert_eq!(it.beat(stay("b", 3)), (4, Some(ALL.to_vec())));
}

/// 20601
#[test]
fn a_full_group_takes_back_its_static_members() {
    let mut it = ModernHarness::with(GroupConfig {
        consumer_max_size: 1,
        ..GroupConfig::default()
    });
    it.beat(as_instance(enter("a"), "one"));
    assert_eq!(it.rejection(enter("b")), GroupMaxSizeReached);
    it.beat(as_instance(stay("a", -2), "one"));
    assert_eq!(it.beat(as_instance(enter("b"), "one")).0, 2);
}

/// 20845
#[test]
fn a_change_that_does_not_fit_the_log_leaves_nothing_behind() {
    let mut it = ModernHarness::of(GroupCoordinatorHarness::with_records_max(4));
    assert_eq!(it.rejection(enter("a")), UnknownServerError);
    assert_eq!(it.listed(), None);
    assert_eq!(it.machine.runner().volatile_state().group_count(), 0);
}

/// 19862: the record that released a partition may be gone, and keys come in any order.
#[test]
fn a_compacted_log_gives_the_same_group_in_any_order() {
    let mut it = ModernHarness::new();
    let kept = it.begin_handover();
    it.beat(owning("a", 2, &kept));
    it.beat(stay("b", 3));
    it.beat(enter("c"));
    it.beat(stay("a", -1));
    it.beat(stay("b", 3));
    let log = it.machine.records();
    let compacted = it.compacted();
    // The first five records, which gave everything to "a", with only the last ones of "b" and "c".
    let partly: Vec<_> = log[..5].iter().chain(&compacted).chain(&log[5..]).collect();
    for records in [
        compacted.iter().collect(),
        compacted.iter().rev().collect(),
        partly,
    ] {
        let mut state = GroupCoordinatorState::default();
        for record in records {
            state.apply(Offset::ZERO, record);
        }
        assert_eq!(&state, it.machine.state());
    }
}
