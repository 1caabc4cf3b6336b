//! Share groups, with a broker that carries out their tasks when a test says so.

use std::collections::BTreeMap;

use ottla_protocol::{ErrorCode, Offset};

use super::*;
use crate::config::GroupConfig;
use crate::machine::{GroupInput, GroupReply};
use crate::operations::{
    DeleteGroups, GroupRejection, HeartbeatSender, TopicNameAndId, TopicsDeleted,
};
use crate::record::StatePartitions;
use crate::testing::GROUP;
use crate::testing_modern::{MODERN_SESSION_MS, ModernHarness, T, enter, sender};

/// Subscribes to "t" if it joins.
fn heartbeat(member_id: &str, epoch: i32) -> ShareHeartbeat {
    ShareHeartbeat {
        sender: HeartbeatSender {
            rebalance_timeout_ms: 0,
            ..sender(member_id, epoch)
        },
        topics: (epoch == 0).then(|| ["t".to_owned()].into()),
    }
}

fn numbers(reply: &ShareHeartbeatReply) -> Option<Vec<i32>> {
    let topics = reply.assignment.as_ref()?.iter();
    Some(topics.flat_map(|it| it.1.clone()).collect())
}

impl ModernHarness {
    /// "a" has all of "t" at epoch 3.
    fn with_sharer() -> Self {
        let mut harness = Self::new();
        let task = harness.share("a", 0).initialization.unwrap();
        harness.complete(&task).unwrap();
        let reply = harness.share("a", 2);
        assert_eq!(
            (reply.member_epoch, numbers(&reply)),
            (3, Some(vec![0, 1, 2, 3]))
        );
        harness
    }

    fn try_share(&mut self, heartbeat: ShareHeartbeat) -> Result<ShareHeartbeatReply, ErrorCode> {
        match self.execute(GroupInput::ShareHeartbeat(heartbeat)) {
            GroupReply::ShareHeartbeat(reply) => reply.map_err(|it| it.error),
            other => panic!("{other:?}"),
        }
    }

    #[track_caller]
    fn share(&mut self, member_id: &str, epoch: i32) -> ShareHeartbeatReply {
        self.try_share(heartbeat(member_id, epoch)).unwrap()
    }

    fn complete(&mut self, task: &ShareInitialization) -> Result<(), GroupRejection> {
        let result = ShareInitialized {
            group_id: GROUP.into(),
            state_epoch: task.state_epoch,
            succeeded: task.start_offsets.keys().copied().collect(),
        };
        match self.execute(GroupInput::ShareInitialized(result)) {
            GroupReply::ShareInitialized(reply) => reply,
            other => panic!("{other:?}"),
        }
    }

    fn alter_start(&mut self) -> Result<ShareInitialization, ErrorCode> {
        let alter = AlterShareOffsets {
            group_id: GROUP.into(),
            start_offsets: [((T, 1), Offset(7))].into(),
        };
        match self.execute(GroupInput::AlterShareOffsets(alter)) {
            GroupReply::AlterShareOffsets(reply) => reply.map_err(|it| it.error),
            other => panic!("{other:?}"),
        }
    }

    fn forget_all(&mut self) -> Result<ShareDeletion, ErrorCode> {
        let group_id = GROUP.into();
        let forget = ForgetShareTopics {
            group_id,
            topics: None,
        };
        match self.execute(GroupInput::ForgetShareTopics(forget)) {
            GroupReply::ForgetShareTopics(reply) => reply.map_err(|it| it.error),
            other => panic!("{other:?}"),
        }
    }

    fn delete_share_group(&mut self) -> ErrorCode {
        let group_ids = vec![GROUP.into()];
        match self.execute(GroupInput::DeleteGroups(DeleteGroups { group_ids })) {
            GroupReply::DeleteGroups(results) => results[0].error,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn ten_joiners_cause_one_initialization_and_ask_again_soon() {
    let mut harness = ModernHarness::new();
    let replies: Vec<_> = (0..10)
        .map(|it| harness.share(&it.to_string(), 0))
        .collect();
    assert!(
        replies
            .iter()
            .all(|it| numbers(it) == Some(vec![]) && it.heartbeat_interval_ms == 200)
    );
    let tasks: Vec<_> = replies
        .iter()
        .filter_map(|it| it.initialization.as_ref())
        .collect();
    assert_eq!(tasks.len(), 1);
    assert!(tasks[0].start_offsets.values().eq(&[Offset::NONE; 4]));
    harness.complete(tasks[0]).unwrap();
    let reply = harness.share("0", 2);
    assert!(!numbers(&reply).unwrap().is_empty() && reply.heartbeat_interval_ms == 5_000);
}

#[test]
fn an_unchanged_heartbeat_writes_nothing_also_after_a_failover() {
    let mut harness = ModernHarness::with_sharer();
    assert_eq!(
        harness.types_since(0),
        [10, 15, 11, 13, 12, 14, 15, 11, 13, 12, 14]
    );
    let before = harness.records();
    harness.fail_over();
    assert_eq!(harness.share("a", 3).assignment, None);
    assert_eq!(
        (harness.records(), harness.listed()),
        (before, Some(("share", "Stable")))
    );
    harness.advance_ms(MODERN_SESSION_MS);
    assert_eq!(harness.listed(), Some(("share", "Empty")));
    harness.advance_ms(30 * 86_400_000);
    assert_eq!(
        harness.listed(),
        Some(("share", "Empty")),
        "it does not expire"
    );
}

#[test]
fn a_task_without_a_result_is_repeated_and_only_the_latest_counts() {
    let mut harness = ModernHarness::new();
    let first = harness.share("a", 0).initialization.unwrap();
    harness.advance_ms(15_000);
    let second = harness.share("a", 2).initialization.unwrap();
    harness.fail_over();
    let third = harness.share("a", 3).initialization.unwrap();
    assert!(first.state_epoch < second.state_epoch && second.state_epoch < third.state_epoch);
    assert!(harness.complete(&first).is_err() && harness.complete(&second).is_err());
    let failed = ShareInitialization {
        start_offsets: BTreeMap::new(),
        ..third
    };
    harness.complete(&failed).unwrap();
    assert_eq!(harness.share("a", 4).initialization, None);
    harness.advance_ms(1_000);
    assert!(harness.share("a", 4).initialization.is_some());
}

#[test]
fn partitions_that_are_added_start_at_zero() {
    let mut harness = ModernHarness::with_sharer();
    harness.put_topic("t", 1, 5);
    let task = harness.share("a", 3).initialization.unwrap();
    assert_eq!(task.start_offsets, [((T, 4), Offset::ZERO)].into());
}

#[test]
fn heartbeats_get_kafkas_errors() {
    let mut harness = ModernHarness::with(GroupConfig {
        share_max_size: 1,
        ..GroupConfig::default()
    });
    assert_eq!(
        harness.try_share(heartbeat("a", 1)),
        Err(ErrorCode::GroupIdNotFound)
    );
    harness.share("a", 0);
    let without_topics = ShareHeartbeat {
        topics: None,
        ..heartbeat("a", 0)
    };
    for (heartbeat, expected) in [
        (without_topics, ErrorCode::InvalidRequest),
        (heartbeat("a", -2), ErrorCode::InvalidRequest),
        (heartbeat("", 0), ErrorCode::InvalidRequest),
        (heartbeat("a", 9), ErrorCode::FencedMemberEpoch),
        (heartbeat("a", 1), ErrorCode::FencedMemberEpoch),
        (heartbeat("b", -1), ErrorCode::UnknownMemberId),
        (heartbeat("b", 0), ErrorCode::GroupMaxSizeReached),
    ] {
        assert_eq!(harness.try_share(heartbeat), Err(expected));
    }
}

#[test]
fn a_share_group_never_becomes_another_type_and_has_no_offsets() {
    let mut harness = ModernHarness::with_sharer();
    harness.share("a", -1);
    assert_eq!(harness.rejection(enter("b")), ErrorCode::GroupIdNotFound);
    assert_eq!(
        harness.commit_at("", -1, 0),
        Err(ErrorCode::GroupIdNotFound)
    );
    let mut harness = ModernHarness::new();
    harness.commit_at("", -1, 0).unwrap();
    assert_eq!(
        harness.try_share(heartbeat("a", 0)),
        Err(ErrorCode::GroupIdNotFound)
    );
    assert_eq!(harness.alter_start(), Err(ErrorCode::GroupIdNotFound));
}

#[test]
fn start_offsets_are_set_only_while_nobody_joins() {
    let mut harness = ModernHarness::new();
    let task = harness.alter_start().unwrap();
    harness.complete(&task).unwrap();
    let overtaken = harness.alter_start().unwrap();
    let rest = harness.share("a", 0).initialization.unwrap();
    assert!(!rest.start_offsets.contains_key(&(T, 1)) && rest.start_offsets.len() == 3);
    assert!(harness.complete(&overtaken).is_err());
    assert_eq!(harness.alter_start(), Err(ErrorCode::NonEmptyGroup));
}

#[test]
fn a_group_is_deleted_after_its_state() {
    let mut harness = ModernHarness::with_sharer();
    assert_eq!(harness.forget_all(), Err(ErrorCode::NonEmptyGroup));
    harness.share("a", -1);
    harness.forget_all().unwrap();
    assert_eq!(
        harness.delete_share_group(),
        ErrorCode::CoordinatorNotAvailable
    );
    let task = harness.forget_all().unwrap();
    assert_eq!(task.topics, [(T, 4)].into());
    harness.execute(GroupInput::ShareTopicsDeleted(ShareTopicsDeleted {
        group_id: GROUP.into(),
        state_epoch: task.state_epoch,
        succeeded: vec![T],
    }));
    assert_eq!(harness.delete_share_group(), ErrorCode::None);
    assert_eq!(harness.compacted(), []);
}

#[test]
fn a_deleted_topic_is_forgotten_and_its_namesake_is_initialized() {
    let mut harness = ModernHarness::with_sharer();
    let namesake = harness.put_topic("t", 2, 1);
    let (name, topic_id) = ("t".to_owned(), T);
    let topics = vec![TopicNameAndId { name, topic_id }];
    harness.execute(GroupInput::TopicsDeleted(TopicsDeleted { topics }));
    let group = harness
        .machine
        .state()
        .group(GROUP)
        .unwrap()
        .share()
        .unwrap();
    assert_eq!(*group.state_partitions(), StatePartitions::default());
    let reply = harness.share("a", 3);
    assert_eq!(numbers(&reply), Some(vec![]));
    let expected = [((namesake, 0), Offset::NONE)].into();
    assert_eq!(reply.initialization.unwrap().start_offsets, expected);
}
