//! Numbers in comments are Kafka's issues in which it once went wrong.

use ottla_protocol::ErrorCode;
use ottla_statemachine::Offset;

use super::*;
use crate::machine::{GroupInput, GroupReply};
use crate::operations::{DescribeStreamsGroup, DescribedStreamsGroup};
use crate::record::UserEndpoint;
use crate::state::GroupCoordinatorState;
use crate::testing::{self, GROUP};
use crate::testing_modern::*;
use crate::topology::{Subtopology, Topology};

const ALL: [i32; 4] = [0, 1, 2, 3];

/// One stateful subtopology "0" that reads "t".
fn topology() -> Topology {
    let changelog = InternalTopic {
        name: "log".into(),
        ..InternalTopic::default()
    };
    Topology {
        epoch: 1,
        subtopologies: vec![Subtopology {
            id: "0".into(),
            source_topics: vec!["t".into()],
            state_changelog_topics: vec![changelog],
            ..Subtopology::default()
        }],
    }
}

/// Joins, in a process of its own.
fn start(member_id: &str) -> StreamsHeartbeat {
    StreamsHeartbeat {
        topology: Some(Arc::new(topology())),
        process_id: Some(format!("process-{member_id}")),
        ..running(member_id, 0, &[], &[])
    }
}

fn idle(member_id: &str, epoch: i32) -> StreamsHeartbeat {
    StreamsHeartbeat {
        version: 1,
        sender: sender(member_id, epoch),
        ..StreamsHeartbeat::default()
    }
}

fn running(member_id: &str, epoch: i32, active: &[i32], standby: &[i32]) -> StreamsHeartbeat {
    let list = |it: &[i32]| {
        Some(Vec::from_iter(
            (!it.is_empty()).then(|| ("0".into(), it.to_vec())),
        ))
    };
    StreamsHeartbeat {
        owned: [list(active), list(standby), list(&[])],
        ..idle(member_id, epoch)
    }
}

fn ready() -> ModernHarness {
    let mut it = ModernHarness::new();
    it.put_topic("log", 2, 4);
    it
}

#[track_caller]
fn send(
    it: &mut ModernHarness,
    heartbeat: StreamsHeartbeat,
) -> Result<StreamsHeartbeatReply, GroupRejection> {
    match it.execute(GroupInput::StreamsHeartbeat(Box::new(heartbeat))) {
        GroupReply::StreamsHeartbeat(reply) => reply.map(|it| *it),
        other => panic!("{other:?}"),
    }
}

/// The member's epoch, and its active and standby tasks if it is told them.
#[track_caller]
fn tasks(it: &mut ModernHarness, heartbeat: StreamsHeartbeat) -> (i32, Option<[Vec<i32>; 2]>) {
    let reply = send(it, heartbeat).unwrap();
    let numbers = |list: TaskList| list.into_iter().flat_map(|it| it.1).collect();
    let told = reply
        .tasks
        .map(|[active, standby, _]| [numbers(active), numbers(standby)]);
    (reply.member_epoch, told)
}

#[track_caller]
fn statuses(it: &mut ModernHarness, heartbeat: StreamsHeartbeat) -> Vec<i8> {
    let reply = send(it, heartbeat).unwrap();
    reply.statuses.iter().map(|it| it.code).collect()
}

fn describe(it: &mut ModernHarness) -> DescribedStreamsGroup {
    let group_id = GROUP.into();
    match it.execute(GroupInput::DescribeStreamsGroup(DescribeStreamsGroup {
        group_id,
    })) {
        GroupReply::DescribeStreamsGroup(described) => described.unwrap(),
        other => panic!("{other:?}"),
    }
}

/// 19661: a stable group is not described as not ready, by a new coordinator either.
#[test]
fn a_group_has_tasks_while_its_topics_are_as_it_needs_them() {
    let mut it = ModernHarness::new();
    it.change(|facts| facts.topics.remove(T));
    assert_eq!(statuses(&mut it, start("a")), [1]);
    assert_eq!(it.types_since(0), [19, 23, 17, 21, 20, 22]);
    assert_eq!(it.listed(), Some(("streams", "NotReady")));
    it.put_topic("t", 1, 4);
    let reply = send(&mut it, idle("a", 2)).unwrap();
    assert_eq!(
        (reply.statuses[0].code, reply.topics_to_create[0].partitions),
        (3, 4)
    );
    it.put_topic("log", 2, 3);
    assert_eq!(statuses(&mut it, idle("a", 3)), [2]);
    it.put_topic("log", 2, 4);
    assert_eq!(
        tasks(&mut it, idle("a", 4)),
        (5, Some([ALL.to_vec(), vec![]]))
    );
    it.fail_over();
    assert_eq!(it.listed(), Some(("streams", "Stable")));
    assert!(describe(&mut it).configured.is_some());
    let before = it.records();
    assert_eq!(
        (tasks(&mut it, idle("a", 5)), it.records()),
        ((5, None), before)
    );
    it.change(|facts| facts.topics.remove(T));
    assert_eq!(tasks(&mut it, idle("a", 5)), (5, Some([vec![], vec![]])));
}

#[test]
fn invalid_requests_and_topologies_that_contradict_the_groups_are_refused() {
    type Change = fn(&mut StreamsHeartbeat);
    fn own(it: &mut StreamsHeartbeat) -> &mut Topology {
        Arc::make_mut(it.topology.as_mut().unwrap())
    }
    let (invalid, topology) = (ErrorCode::InvalidRequest, ErrorCode::StreamsInvalidTopology);
    let cases: [(Change, ErrorCode, &str); 12] = [
        (|it| it.topology = None, invalid, "Topology must"),
        (|it| it.owned[1] = None, invalid, "StandbyTasks"),
        (
            |it| it.sender.member_epoch = -3,
            invalid,
            "MemberEpoch is -3",
        ),
        (
            |it| it.sender.member_epoch = 2,
            invalid,
            "Topology can only",
        ),
        (|it| own(it).epoch = 2, invalid, "Topology updates"),
        (
            |it| own(it).subtopologies[0].source_topics.clear(),
            invalid,
            "Topology updates",
        ),
        (
            |it| own(it).subtopologies[0].source_topic_regex.push("x".into()),
            invalid,
            "Regular",
        ),
        (
            |it| own(it).subtopologies[0].state_changelog_topics[0].partitions = 4,
            topology,
            "Changelog",
        ),
        (|it| *it = running("a", 2, &[4], &[]), invalid, "Task 4 for"),
        (
            |it| it.task_offsets = Some(vec![(("0".into(), 0), 1); 2]),
            invalid,
            "Task offsets",
        ),
        (
            |it| *it = idle("a", 3),
            ErrorCode::FencedMemberEpoch,
            "The streams group member",
        ),
        (
            |it| *it = idle("b", 2),
            ErrorCode::UnknownMemberId,
            "Member b",
        ),
    ];
    let mut it = ready();
    tasks(&mut it, start("a"));
    let before = it.records();
    for (change, error, beginning) in cases {
        let mut heartbeat = start("b");
        change(&mut heartbeat);
        let rejection = send(&mut it, heartbeat).unwrap_err();
        assert_eq!(rejection.error, error, "{beginning}");
        assert!(
            rejection.message.unwrap().starts_with(beginning),
            "{beginning}"
        );
    }
    assert_eq!(it.records(), before);
    let mut older = start("b");
    *own(&mut older) = Topology::default();
    assert_eq!(statuses(&mut it, older), [StreamsStatus::STALE_TOPOLOGY]);
}

#[test]
fn a_member_may_report_tasks_of_a_topic_that_was_recreated_smaller() {
    let mut it = ready();
    tasks(&mut it, start("a"));
    it.put_topic("t", 3, 2);
    it.put_topic("log", 4, 2);
    let kept = [vec![0, 1], vec![]];
    assert_eq!(tasks(&mut it, running("a", 2, &ALL, &[])), (2, Some(kept)));
    assert_eq!(tasks(&mut it, running("a", 2, &[0, 1], &[])), (3, None));
}

#[test]
fn the_first_assignment_waits_for_more_members() {
    let mut it = ready();
    it.change(|facts| facts.default_settings.initial_rebalance_delay_ms = 3_000);
    assert_eq!(
        statuses(&mut it, start("a")),
        [StreamsStatus::ASSIGNMENT_DELAYED]
    );
    it.advance_ms(2_999);
    assert_eq!(tasks(&mut it, start("b")), (1, Some([vec![], vec![]])));
    it.advance_ms(1);
    for member_id in ["a", "b"] {
        assert_eq!(tasks(&mut it, idle(member_id, 1)).1.unwrap()[0].len(), 2);
    }
}

/// 19779: a commit is checked by task.
#[test]
fn a_task_changes_its_role_without_stopping_and_is_never_active_twice() {
    let mut it = ready();
    it.change(|facts| facts.default_settings.standby_replicas = 1);
    tasks(&mut it, start("a"));
    let [none, kept] = tasks(&mut it, start("b")).1.unwrap();
    let moved = others(&kept);
    assert_eq!((none.len(), kept.len()), (0, 2));
    assert_eq!(
        tasks(&mut it, idle("a", 2)),
        (2, Some([kept.clone(), moved.clone()]))
    );
    assert_eq!(tasks(&mut it, idle("b", 3)), (3, None));
    assert_eq!(tasks(&mut it, running("a", 2, &kept, &moved)), (3, None));
    assert_eq!(it.commit_at("a", 2, kept[0]), Ok(()));
    assert_eq!(
        it.commit_at("a", 2, moved[0]),
        Err(ErrorCode::StaleMemberEpoch)
    );
    assert_eq!(tasks(&mut it, idle("b", 3)), (3, Some([moved, kept])));
    tasks(&mut it, idle("a", -1));
    assert_eq!(
        tasks(&mut it, idle("b", 3)),
        (4, Some([ALL.to_vec(), vec![]]))
    );
}

#[test]
fn a_member_that_lost_its_tasks_with_a_response_is_told_them_again() {
    let mut it = ready();
    tasks(&mut it, start("a"));
    assert_eq!(
        tasks(&mut it, running("a", 2, &[], &[])),
        (2, Some([ALL.to_vec(), vec![]]))
    );
    assert_eq!(tasks(&mut it, running("a", 2, &ALL, &[])), (2, None));
}

/// 20719
#[test]
fn after_a_restart_of_all_tasks_return_to_their_state() {
    let mut it = ready();
    it.change(|facts| facts.default_settings.initial_rebalance_delay_ms = 1);
    let states = [("a", [1, 2]), ("b", [0, 3])];
    for (member_id, on_disk) in states {
        let offsets = on_disk.map(|task| (("0".into(), task), 100));
        let made_up = (("other".into(), 0), 1);
        let mut heartbeat = start(member_id);
        heartbeat.task_offsets = Some(offsets.into_iter().chain([made_up]).collect());
        tasks(&mut it, heartbeat);
    }
    it.advance_ms(1);
    for (member_id, on_disk) in states {
        assert_eq!(tasks(&mut it, idle(member_id, 1)).1.unwrap()[0], on_disk);
    }
    tasks(&mut it, idle("b", -1));
    let kept = describe(&mut it).task_offsets;
    assert_eq!((kept.len(), kept["a"].offsets.len()), (1, 2));
}

#[test]
fn a_static_member_returns_from_another_host_without_a_rebalance() {
    let mut it = ready();
    let one = |mut heartbeat: StreamsHeartbeat| {
        heartbeat.sender.instance_id = Some("one".into());
        heartbeat.process_id = Some("same".into());
        heartbeat
    };
    tasks(&mut it, one(start("a")));
    let rejection = send(&mut it, one(start("b"))).unwrap_err();
    assert_eq!(rejection.error, ErrorCode::UnreleasedInstanceId);
    tasks(&mut it, one(idle("a", -2)));
    let mut successor = one(start("b"));
    successor.sender.client_host = "/10.0.0.2".into();
    assert_eq!(tasks(&mut it, successor), (2, Some([ALL.to_vec(), vec![]])));
}

#[test]
fn endpoints_are_sent_when_they_have_changed() {
    let mut it = ready();
    let endpoint = UserEndpoint {
        host: "h".into(),
        port: 1,
    };
    let mut heartbeat = start("a");
    heartbeat.endpoint = Some(endpoint.clone());
    let reply = send(&mut it, heartbeat).unwrap();
    let expected = EndpointPartitions {
        endpoint,
        active: vec![("t".into(), ALL.to_vec())],
        standby: vec![],
    };
    assert_eq!(reply.endpoints, Some(vec![expected]));
    let mut knowing = idle("b", 3);
    knowing.endpoint_epoch = send(&mut it, start("b")).unwrap().endpoint_epoch;
    assert_eq!(send(&mut it, knowing.clone()).unwrap().endpoints, None);
    tasks(&mut it, idle("a", -1));
    assert_eq!(send(&mut it, knowing).unwrap().endpoints, Some(vec![]));
}

#[test]
fn a_shutdown_is_announced_until_the_group_is_empty() {
    let mut it = ready();
    tasks(&mut it, start("a"));
    tasks(&mut it, start("b"));
    let mut failing = idle("a", -1);
    failing.shutdown_application = true;
    tasks(&mut it, failing);
    assert_eq!(
        statuses(&mut it, idle("b", 3)),
        [StreamsStatus::SHUTDOWN_APPLICATION]
    );
    it.advance_ms(MODERN_SESSION_MS);
    assert!(statuses(&mut it, start("c")).is_empty());
}

#[test]
fn changed_settings_raise_the_epoch_and_missing_tags_are_a_status() {
    let mut it = ready();
    tasks(&mut it, start("a"));
    it.change(|facts| facts.default_settings.rack_aware_tags = ["zone".to_owned()].into());
    assert_eq!(
        statuses(&mut it, idle("a", 2)),
        [StreamsStatus::MISSING_CLIENT_TAGS]
    );
    let old = StreamsHeartbeat {
        version: 0,
        ..idle("a", 3)
    };
    assert!(statuses(&mut it, old).is_empty());
}

/// 20254: offsets may come before the records of their group.
#[test]
fn only_an_empty_classic_group_makes_way_and_its_offsets_stay() {
    let mut it = ready();
    let (member_id, _) = it.join_new();
    assert_eq!(
        send(&mut it, start("a")).unwrap_err().error,
        ErrorCode::GroupIdNotFound
    );
    it.leave(&[(&member_id, None)]);
    it.advance_ms(testing::INITIAL_DELAY_MS);
    it.commit(testing::commit(5)).unwrap();
    tasks(&mut it, start("a"));
    assert_eq!(it.rejection(enter("c")), ErrorCode::GroupIdNotFound);
    let rejected = it.execute_join(testing::join()).unwrap_err();
    assert_eq!(rejected.error, ErrorCode::InconsistentGroupProtocol);
    let mut state = GroupCoordinatorState::default();
    for record in it.compacted() {
        state.apply(Offset::ZERO, &record);
    }
    assert_eq!(
        (
            &state,
            it.machine.state().group(GROUP).unwrap().offsets().len()
        ),
        (it.machine.state(), 1)
    );
}
