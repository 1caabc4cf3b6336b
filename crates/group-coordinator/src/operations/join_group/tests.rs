use super::*;
use crate::config::GroupConfig;
use crate::machine::GroupInput;
use crate::testing::*;
use crate::volatile::GroupPhase;

fn rejection(error: ErrorCode, member_id: &str) -> Result<JoinedGroup, JoinGroupError> {
    Err(JoinGroupError::new(error, member_id))
}

#[test]
fn a_new_member_gets_its_id_and_joins_again_with_it() {
    let mut harness = GroupCoordinatorHarness::new();
    let first = join();
    let member_id = harness.member_id(&first);
    assert_eq!(member_id, format!("client-{}", first.member_uuid));
    assert_eq!(harness.state(), "Empty");
    let request_id = harness.send(GroupInput::JoinGroup(rejoin(&member_id)));
    assert_eq!(harness.state(), "PreparingRebalance");
    harness.advance_ms(INITIAL_DELAY_MS - 1);
    assert!(harness.is_waiting(request_id));
    harness.advance_ms(1);
    let joined = harness.joined(request_id);
    let expected = JoinedGroup {
        member_id: member_id.clone(),
        generation: 1,
        protocol_type: Some("consumer".into()),
        protocol: Some("range".into()),
        leader: member_id.clone(),
        members: vec![JoinedMember {
            member_id,
            instance_id: None,
            metadata: subscription(&["t"]),
        }],
        skip_assignment: false,
    };
    assert_eq!(joined, expected);
    assert_eq!(harness.state(), "CompletingRebalance");
}

#[test]
fn old_versions_join_without_an_id() {
    let mut harness = GroupCoordinatorHarness::new();
    let old = JoinGroup {
        version: 0,
        rebalance_timeout_ms: -1,
        ..join()
    };
    let request_id = harness.send(GroupInput::JoinGroup(old.clone()));
    harness.advance_ms(INITIAL_DELAY_MS);
    let joined = harness.joined(request_id);
    assert_eq!(joined.member_id, format!("client-{}", old.member_uuid));
    let group = harness
        .machine
        .runner()
        .volatile_state()
        .group(GROUP)
        .unwrap();
    assert_eq!(
        group.members[&joined.member_id].rebalance_timeout_ms,
        SESSION_MS
    );
}

#[test]
fn a_group_is_written_to_the_log_on_its_first_join() {
    let mut harness = GroupCoordinatorHarness::new();
    let member_id = harness.member_id(&join());
    harness.fail_over();
    // The group exists, but pending member ids are lost with the leader.
    assert_eq!(harness.state(), "Empty");
    assert_eq!(
        harness.execute_join(rejoin(&member_id)),
        rejection(ErrorCode::UnknownMemberId, &member_id)
    );
}

#[test]
fn invalid_join_requests_get_the_matching_error() {
    let mut harness = GroupCoordinatorHarness::new();
    let cases = [
        (
            JoinGroup {
                group_id: String::new(),
                ..join()
            },
            ErrorCode::InvalidGroupId,
        ),
        (
            JoinGroup {
                session_timeout_ms: 5_999,
                ..join()
            },
            ErrorCode::InvalidSessionTimeout,
        ),
        (
            JoinGroup {
                session_timeout_ms: 1_800_001,
                ..join()
            },
            ErrorCode::InvalidSessionTimeout,
        ),
        (rejoin("stranger"), ErrorCode::UnknownMemberId),
        (
            JoinGroup {
                group_id: "g".repeat(40_000),
                ..join()
            },
            ErrorCode::UnknownServerError,
        ),
        (
            JoinGroup {
                client_id: "c".repeat(32_760),
                ..join()
            },
            ErrorCode::UnknownServerError,
        ),
    ];
    for (join, error) in cases {
        let member_id = join.member_id.clone();
        assert_eq!(harness.execute_join(join), rejection(error, &member_id));
        assert_eq!(harness.records(), 0);
    }
    for join in [
        JoinGroup {
            protocols: vec![],
            ..join()
        },
        JoinGroup {
            protocol_type: String::new(),
            ..join()
        },
    ] {
        assert_eq!(
            harness.execute_join(join),
            rejection(ErrorCode::InconsistentGroupProtocol, "")
        );
    }
}

#[test]
fn members_must_have_a_protocol_in_common() {
    let mut harness = GroupCoordinatorHarness::new();
    harness.stable_group(1);
    for other in [
        JoinGroup {
            protocol_type: "connect".into(),
            ..join()
        },
        JoinGroup {
            protocols: vec![protocol("sticky")],
            ..join()
        },
    ] {
        assert_eq!(
            harness.execute_join(other),
            rejection(ErrorCode::InconsistentGroupProtocol, "")
        );
    }
}

#[test]
fn the_protocol_preferred_by_most_members_is_selected() {
    let mut harness = GroupCoordinatorHarness::new();
    let mut request_ids = Vec::new();
    for names in [["a", "b", "c"], ["b", "c", "a"], ["b", "a", "d"]] {
        let mut request = join();
        request.protocols = names.map(protocol).to_vec();
        request.version = 3;
        request_ids.push(harness.send(GroupInput::JoinGroup(request)));
    }
    harness.advance_ms(INITIAL_DELAY_MS);
    harness.advance_ms(INITIAL_DELAY_MS);
    for request_id in request_ids {
        assert_eq!(harness.joined(request_id).protocol.as_deref(), Some("b"));
    }
}

#[test]
fn a_protocol_named_twice_counts_once() {
    let mut harness = GroupCoordinatorHarness::new();
    let mut twice = JoinGroup {
        version: 3,
        ..join()
    };
    twice.protocols = vec![
        MemberProtocol {
            name: "range".into(),
            metadata: Bytes::from_static(&[1]),
        },
        MemberProtocol {
            name: "range".into(),
            metadata: Bytes::from_static(&[2]),
        },
    ];
    let request_id = harness.send(GroupInput::JoinGroup(twice));
    harness.advance_ms(INITIAL_DELAY_MS);
    assert_eq!(
        harness.joined(request_id).members[0].metadata,
        Bytes::from_static(&[1])
    );
}

#[test]
fn only_the_leader_gets_the_member_list() {
    let mut harness = GroupCoordinatorHarness::new();
    let (first, first_id) = harness.join_new();
    let (_, second_id) = harness.join_new();
    harness.advance_ms(INITIAL_DELAY_MS);
    harness.advance_ms(INITIAL_DELAY_MS);
    let (first_joined, second_joined) = (harness.joined(first_id), harness.joined(second_id));
    assert_eq!(first_joined.leader, first);
    assert_eq!(second_joined.leader, first);
    assert_eq!(
        (first_joined.members.len(), second_joined.members.len()),
        (2, 0)
    );
    assert_eq!((first_joined.generation, second_joined.generation), (1, 1));
}

#[test]
fn the_initial_delay_is_extended_by_new_members_up_to_the_rebalance_timeout() {
    let mut harness = GroupCoordinatorHarness::new();
    let mut hasty = JoinGroup {
        version: 3,
        ..join()
    };
    hasty.rebalance_timeout_ms = 7_000;
    let request_id = harness.send(GroupInput::JoinGroup(hasty.clone()));
    for _ in 0..2 {
        harness.advance_ms(INITIAL_DELAY_MS - 1);
        hasty.member_uuid = join().member_uuid;
        harness.send(GroupInput::JoinGroup(hasty.clone()));
        harness.advance_ms(1);
        assert!(harness.is_waiting(request_id));
    }
    harness.advance_ms(999);
    hasty.member_uuid = join().member_uuid;
    harness.send(GroupInput::JoinGroup(hasty));
    assert!(harness.is_waiting(request_id));
    harness.advance_ms(1);
    assert_eq!(harness.joined(request_id).members.len(), 4);
}

#[test]
fn a_member_that_retries_its_join_gets_another_response() {
    let mut harness = GroupCoordinatorHarness::new();
    let (member_id, first) = harness.join_new();
    let second = harness.send(GroupInput::JoinGroup(rejoin(&member_id)));
    assert_eq!(
        harness.join_error(first),
        JoinGroupError::new(ErrorCode::RebalanceInProgress, &member_id)
    );
    harness.advance_ms(INITIAL_DELAY_MS);
    assert_eq!(harness.joined(second).generation, 1);
    // The response was lost: the generation is sent again, to the leader with all members.
    let again = harness.execute_join(rejoin(&member_id)).unwrap();
    assert_eq!((again.generation, again.members.len()), (1, 1));
    assert_eq!(harness.state(), "CompletingRebalance");
}

#[test]
fn a_follower_that_rejoins_unchanged_starts_no_rebalance() {
    let mut harness = GroupCoordinatorHarness::new();
    let (members, generation) = harness.stable_group(2);
    let result = harness.execute_join(rejoin(&members[1])).unwrap();
    assert_eq!((result.generation, result.members.len()), (generation, 0));
    assert_eq!(harness.state(), "Stable");
}

#[test]
fn a_leader_that_rejoins_or_a_follower_that_changed_starts_a_rebalance() {
    let mut changed = protocol("range");
    changed.metadata = subscription(&["t", "u"]);
    for index in [0, 1] {
        let mut harness = GroupCoordinatorHarness::new();
        let (members, generation) = harness.stable_group(2);
        let mut request = rejoin(&members[index]);
        if index == 1 {
            request.protocols = vec![changed.clone()];
        }
        let first = harness.send(GroupInput::JoinGroup(request));
        assert!(harness.is_waiting(first));
        assert_eq!(
            harness.heartbeat(&members[1 - index], generation),
            Err(ErrorCode::RebalanceInProgress)
        );
        let second = harness.send(GroupInput::JoinGroup(rejoin(&members[1 - index])));
        assert_eq!(harness.joined(first).generation, generation + 1);
        assert_eq!(harness.joined(second).generation, generation + 1);
    }
}

#[test]
fn a_changed_subscription_while_the_leader_assigns_restarts_the_rebalance() {
    let mut harness = GroupCoordinatorHarness::new();
    let (first, first_id) = harness.join_new();
    let (second, _) = harness.join_new();
    harness.advance_ms(INITIAL_DELAY_MS);
    harness.advance_ms(INITIAL_DELAY_MS);
    assert_eq!(harness.joined(first_id).generation, 1);
    let waiting = harness.send(GroupInput::SyncGroup(sync(&second, 1)));
    let mut changed = rejoin(&first);
    changed.protocols[0].metadata = subscription(&["u"]);
    harness.send(GroupInput::JoinGroup(changed));
    assert_eq!(harness.synced(waiting), Err(ErrorCode::RebalanceInProgress));
    assert_eq!(harness.state(), "PreparingRebalance");
}

#[test]
fn a_group_does_not_exceed_its_maximum_size() {
    let config = GroupConfig {
        max_size: 2,
        ..GroupConfig::default()
    };
    let mut harness = GroupCoordinatorHarness::with(config);
    let (members, _) = harness.stable_group(2);
    assert_eq!(
        harness.execute_join(join()),
        rejection(ErrorCode::GroupMaxSizeReached, "")
    );
    assert!(harness.execute_join(rejoin(&members[1])).is_ok());

    let late = JoinGroup {
        version: 3,
        ..join()
    };
    assert_eq!(
        harness.execute_join(late),
        rejection(ErrorCode::GroupMaxSizeReached, "")
    );
}

#[test]
fn a_group_over_a_lowered_maximum_size_rejects_the_last_to_join() {
    let limits = ottla_statemachine::RunnerLimits::default();
    let mut roomy = GroupCoordinatorHarness::new();
    let (members, generation) = roomy.stable_group(3);
    let mut replay = ottla_statemachine::Replay::<GroupStateMachine>::new(
        GroupCoordinatorState::new(std::sync::Arc::new(GroupConfig {
            max_size: 2,
            ..GroupConfig::default()
        })),
        ottla_statemachine::Offset::ZERO,
    );
    for record in roomy.machine.records() {
        let at = replay.next_offset();
        replay.load(at, record);
    }
    let end = replay.next_offset();
    let mut runner = replay
        .into_leader::<usize>(Timestamp(0), end, limits)
        .runner;
    assert!(matches!(
        runner.volatile_state().group(GROUP).unwrap().phase,
        GroupPhase::PreparingRebalance { initial: false, .. }
    ));
    let mut replies = Vec::new();
    for (index, member_id) in members.iter().enumerate() {
        let step = runner.step(
            Timestamp(1),
            GroupInput::JoinGroup(rejoin(member_id)),
            index,
        );
        replies.extend(step.unwrap().replies);
    }
    let result: Vec<_> = replies
        .into_iter()
        .map(|free| (free.token, free.reply))
        .collect();
    let rejected = JoinGroupError::new(ErrorCode::GroupMaxSizeReached, "");
    assert_eq!(result[0], (2, GroupReply::JoinGroup(Err(rejected))));
    let group = runner.volatile_state().group(GROUP).unwrap();
    assert_eq!((group.members.len(), group.generation), (2, generation));
    while runner
        .fire_timer(Timestamp(i64::from(REBALANCE_MS)))
        .is_some()
    {}
    assert_eq!(
        runner.volatile_state().group(GROUP).unwrap().generation,
        generation + 1
    );
}

#[test]
fn pending_member_ids_are_limited_and_expire() {
    let mut harness = GroupCoordinatorHarness::new();
    let first = harness.member_id(&join());
    for _ in 1..PENDING_MEMBERS_MAX {
        harness.send(GroupInput::JoinGroup(join()));
    }
    assert_eq!(
        harness.execute_join(join()),
        rejection(ErrorCode::GroupMaxSizeReached, "")
    );
    harness.advance_ms(i64::from(SESSION_MS));
    assert!(
        harness
            .machine
            .runner()
            .volatile_state()
            .group(GROUP)
            .is_none()
    );
    assert_eq!(
        harness.execute_join(rejoin(&first)),
        rejection(ErrorCode::UnknownMemberId, &first)
    );
    harness.member_id(&join());
}

#[test]
fn a_pending_member_id_delays_a_rebalance_until_it_expires() {
    let mut harness = GroupCoordinatorHarness::new();
    let (members, _) = harness.stable_group(1);
    harness.member_id(&join());
    let request_id = harness.send(GroupInput::JoinGroup(rejoin(&members[0])));
    assert!(harness.is_waiting(request_id));
    harness.advance_ms(i64::from(SESSION_MS));
    assert_eq!(harness.joined(request_id).generation, 2);
}
