//! The requests that serve all types of groups, in a consumer group. Numbers in comments are Kafka's
//! issues in which it once went wrong.

use ottla_protocol::{ErrorCode, ProducerEpoch};
use ottla_statemachine::harness::RequestOutcome;

use crate::config::GroupConfig;
use crate::machine::{GroupInput, GroupReply};
use crate::operations::*;
use crate::record::TransactionalProducer;
use crate::testing::{self, GROUP};
use crate::testing_modern::*;

const STALE: Result<(), ErrorCode> = Err(ErrorCode::StaleMemberEpoch);

/// 20066
#[test]
fn an_older_epoch_commits_only_partitions_that_the_member_has_had_since() {
    let mut it = ModernHarness::new();
    let kept = it.begin_handover();
    let moved = others(&kept)[0];
    assert_eq!(it.commit_at("a", 2, moved), Ok(()), "while it revokes");
    it.beat(owning("a", 2, &kept));
    it.beat(stay("b", 3));
    assert_eq!(it.commit_at("a", 2, kept[0]), Ok(()));
    assert_eq!(it.commit_at("a", 2, moved), STALE);
    assert_eq!(it.commit_at("a", 1, kept[0]), STALE);
    assert_eq!(it.commit_at("a", 4, kept[0]), STALE);
    assert_eq!(it.commit_at("b", 2, moved), STALE);
    assert_eq!(it.commit_at("b", 3, moved), Ok(()));
}

#[test]
fn commits_get_the_errors_of_their_version() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    let transaction = Some(TransactionalProducer {
        id: 1,
        epoch: ProducerEpoch(0),
    });
    for (version, transaction, member_id, epoch, expected) in [
        (8, None, "a", 2, Err(ErrorCode::UnsupportedVersion)),
        (9, None, "", -1, Err(ErrorCode::UnknownMemberId)),
        (9, None, "x", 2, Err(ErrorCode::UnknownMemberId)),
        (3, transaction, "", -1, Ok(())),
        (3, transaction, "a", 2, Ok(())),
        (5, transaction, "a", 3, Err(ErrorCode::IllegalGeneration)),
        (6, transaction, "a", 3, STALE),
    ] {
        let commit = OffsetCommit {
            version,
            transaction,
            ..commit_of(member_id, epoch, 0)
        };
        assert_eq!(
            it.commit(commit).map(drop),
            expected,
            "{version} {member_id}"
        );
    }
    it.advance_ms(MODERN_SESSION_MS - 1);
    assert_eq!(it.commit_at("a", 2, 0), Ok(()));
    it.advance_ms(1);
    assert_eq!(
        it.commit_at("", -1, 0),
        Ok(()),
        "the commit was no heartbeat"
    );
}

/// 20634
#[test]
fn a_new_coordinator_confirms_no_commit_of_the_old_one() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    let pending = it.send(GroupInput::OffsetCommit(commit_of("a", 2, 0)));
    it.machine.lose_leader(0);
    it.send(GroupInput::OffsetCommit(commit_of("a", 2, 1)));
    it.machine.commit_all();
    let completed = it.machine.take_completed();
    let outcome = completed.iter().find(|it| it.request_id == pending);
    assert_eq!(outcome.unwrap().outcome, RequestOutcome::Lost);
    assert_eq!(it.offset(0), -1);
}

#[test]
fn a_member_fetches_offsets_only_with_its_exact_epoch() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    for (member_id, member_epoch, expected) in [
        (None, -1, Ok(())),
        (Some("a"), 2, Ok(())),
        (Some("a"), 1, STALE),
        (Some("x"), 2, Err(ErrorCode::UnknownMemberId)),
        (None, 2, Err(ErrorCode::UnknownMemberId)),
    ] {
        let fetch = OffsetFetch {
            member_id: member_id.map(str::to_owned),
            member_epoch,
            ..testing::fetch(None)
        };
        let reply = it.execute(GroupInput::OffsetFetch(fetch));
        assert_eq!(
            reply,
            GroupReply::OffsetFetch(expected.map(|()| Vec::new()))
        );
    }
}

#[test]
fn only_what_is_not_in_use_can_be_deleted() {
    let mut it = ModernHarness::new();
    let delete_group = |it: &mut ModernHarness| {
        let group_ids = vec![GROUP.into()];
        match it.execute(GroupInput::DeleteGroups(DeleteGroups { group_ids })) {
            GroupReply::DeleteGroups(results) => results[0].error,
            other => panic!("{other:?}"),
        }
    };
    let delete_offset = |it: &mut ModernHarness| {
        let topics = vec![OffsetDeleteTopic {
            name: "t".into(),
            partitions: vec![0],
        }];
        let group_id = GROUP.into();
        match it.execute(GroupInput::OffsetDelete(OffsetDelete { group_id, topics })) {
            GroupReply::OffsetDelete(Ok(topics)) => topics[0].partitions[0].error,
            other => panic!("{other:?}"),
        }
    };
    it.beat(enter("a"));
    (0..2).for_each(|partition| it.commit_at("a", 2, partition).unwrap());
    assert_eq!(delete_group(&mut it), ErrorCode::NonEmptyGroup);
    assert_eq!(delete_offset(&mut it), ErrorCode::GroupSubscribedToTopic);
    it.beat(subscribed(stay("a", 2), &[]));
    assert_eq!(delete_offset(&mut it), ErrorCode::None);
    it.beat(stay("a", -1));
    let position = it.records();
    assert_eq!(delete_group(&mut it), ErrorCode::None);
    assert_eq!(it.types_since(position), [-1, -6, -4, -3]);
    assert_eq!((it.listed(), it.compacted()), (None, Vec::new()));
}

#[test]
fn retention_counts_from_when_the_group_became_empty() {
    let mut it = ModernHarness::with(GroupConfig {
        offsets_retention_ms: 20_000,
        offsets_retention_check_interval_ms: 1_000,
        ..GroupConfig::default()
    });
    it.beat(enter("a"));
    it.commit_at("a", 2, 0).unwrap();
    it.advance_ms(30_000);
    it.beat(stay("a", -1));
    it.fail_over();
    it.advance_ms(19_000);
    assert_eq!(it.offset(0), 7);
    it.advance_ms(1_000);
    assert_eq!((it.offset(0), it.listed()), (-1, None));
}

#[test]
fn groups_are_listed_by_type_and_state_and_are_no_classic_groups() {
    let mut it = ModernHarness::new();
    it.beat(enter("a"));
    for (types, states, count) in [
        ("Consumer", "stable", 1),
        ("classic", "stable", 0),
        ("consumer", "empty", 0),
    ] {
        let list = ListGroups {
            types: vec![types.into()],
            states: vec![states.into()],
        };
        let reply = it.execute(GroupInput::ListGroups(list));
        assert!(matches!(reply, GroupReply::ListGroups(groups) if groups.len() == count));
    }
    assert_eq!(it.describe(), Err(ErrorCode::InconsistentGroupProtocol));
}
