//! Migration in both directions. Numbers in comments are Kafka's issues in which it once went wrong.

use bytes::Bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::fields::FieldWriter;

use super::*;
use crate::common::topics::{TopicCatalog, TopicFacts};
use crate::config::{GroupConfig, MigrationPolicy};
use crate::machine::GroupInput;
use crate::operations::{JoinGroup, MemberAssignment, SyncGroup};
use crate::testing::{self, INITIAL_DELAY_MS, REBALANCE_MS, SESSION_MS};
use crate::testing_modern::*;

const ALL: [i32; 4] = [0, 1, 2, 3];
const REBALANCING: Result<(), ErrorCode> = Err(ErrorCode::RebalanceInProgress);

fn write_partitions(to: &mut FieldWriter, partitions: &[i32]) {
    to.old_array(&["t"], |to, topic| {
        to.old_string(topic);
        to.old_array(partitions, |to, it| to.i32(*it));
    });
}

/// A JoinGroup of a consumer that still has these partitions of "t".
fn holding(mut join: JoinGroup, topic: &str, owned: &[i32]) -> JoinGroup {
    let mut to = FieldWriter::with_capacity(64);
    to.i16(1);
    to.old_array(&[topic], |to, it| to.old_string(it));
    to.i32(-1);
    write_partitions(&mut to, owned);
    join.protocols[0].metadata = to.into_bytes().into();
    join
}

fn assignment(partitions: &[i32], user_data: &[u8]) -> Bytes {
    let mut to = FieldWriter::with_capacity(64);
    to.i16(1);
    write_partitions(&mut to, partitions);
    to.old_bytes(user_data);
    to.into_bytes().into()
}

/// A stable classic group at generation 1, and its one member.
fn classic_with(config: GroupConfig, owned: &[i32], assignment: Bytes) -> (ModernHarness, String) {
    let mut it = ModernHarness::with(config);
    let member_id = it.member_id(&testing::join());
    it.send(GroupInput::JoinGroup(holding(
        testing::rejoin(&member_id),
        "t",
        owned,
    )));
    it.advance_ms(INITIAL_DELAY_MS);
    let sync = SyncGroup {
        assignments: vec![MemberAssignment {
            member_id: member_id.clone(),
            assignment,
        }],
        ..testing::sync(&member_id, 1)
    };
    it.execute_sync(sync).unwrap();
    (it, member_id)
}

fn classic() -> (ModernHarness, String) {
    classic_with(GroupConfig::default(), &[], assignment(&ALL, &[]))
}

/// Joins again and syncs: the generation, and the partitions.
#[track_caller]
fn rejoin(it: &mut ModernHarness, member_id: &str, owned: &[i32]) -> (i32, Vec<i32>) {
    let join = holding(testing::rejoin(member_id), "t", owned);
    let joined = it.execute_join(join).unwrap();
    assert_eq!((joined.leader.as_str(), joined.members.len()), ("", 0));
    (joined.generation, synced(it, member_id, joined.generation))
}

#[track_caller]
fn synced(it: &mut ModernHarness, member_id: &str, generation: i32) -> Vec<i32> {
    let synced = it
        .execute_sync(testing::sync(member_id, generation))
        .unwrap();
    let mut catalog = TopicCatalog::default();
    catalog.insert(TopicFacts::new(T, "t".into(), 4));
    let read = EmbeddedAssignment::read(&synced.assignment, &catalog).unwrap();
    read.partitions.into_iter().map(|it| it.1).collect()
}

fn with_policy(migration_policy: MigrationPolicy) -> GroupConfig {
    GroupConfig {
        migration_policy,
        ..GroupConfig::default()
    }
}

#[test]
fn a_cooperative_member_hands_over_to_one_of_the_new_protocol_and_takes_back() {
    let (mut it, old) = classic();
    it.commit(testing::commit_as(&old, 1, 5)).unwrap();
    assert_eq!(it.beat(enter("new")), (2, Some(vec![])));
    assert_eq!(it.commit_at(&old, 1, 1), Ok(()));
    assert_eq!(it.heartbeat(&old, 1), REBALANCING);
    let (generation, kept) = rejoin(&mut it, &old, &ALL);
    assert_eq!((generation, kept.len()), (1, 2));
    assert_eq!(it.beat(stay("new", 2)), (2, None));
    assert_eq!(it.heartbeat(&old, 1), REBALANCING);
    assert_eq!(rejoin(&mut it, &old, &kept), (2, kept.clone()));
    assert_eq!(it.heartbeat(&old, 2), Ok(()));
    assert_eq!(it.heartbeat(&old, 1), Err(ErrorCode::IllegalGeneration));
    assert_eq!(it.heartbeat("new", 2), Err(ErrorCode::UnknownMemberId));
    assert_eq!(it.beat(stay("new", 2)), (2, Some(others(&kept))));
    assert_eq!(it.listed(), Some(("consumer", "Stable")));

    it.beat(stay("new", -1));
    assert_eq!(it.listed(), Some(("classic", "PreparingRebalance")));
    assert_eq!(it.heartbeat(&old, 2), REBALANCING);
    let joined = it
        .execute_join(holding(testing::rejoin(&old), "t", &kept))
        .unwrap();
    assert_eq!((joined.generation, joined.leader), (3, old));
    assert_eq!(it.offset(0), 5);
    assert_eq!(it.compacted().len(), 3, "two offsets and the classic group");
}

#[test]
fn partitions_without_an_owner_get_one_even_if_the_joiner_subscribes_to_nothing() {
    let (mut it, old) = classic_with(GroupConfig::default(), &ALL, assignment(&[0, 1], &[]));
    it.beat(subscribed(enter("new"), &[]));
    assert_eq!(rejoin(&mut it, &old, &[0, 1]), (2, ALL.to_vec()));
}

#[test]
fn what_a_cooperative_member_is_still_giving_up_is_not_free() {
    let (mut it, old) = classic_with(GroupConfig::default(), &ALL, assignment(&[0, 1], &[]));
    assert_eq!(it.beat(enter("new")), (2, Some(vec![])));
    assert_eq!(rejoin(&mut it, &old, &[0, 1]), (2, vec![0, 1]));
    assert_eq!(it.beat(stay("new", 2)), (2, Some(vec![2, 3])));
}

#[test]
fn an_upgrade_in_the_first_rebalance_sends_waiting_members_to_join_again() {
    let mut it = ModernHarness::new();
    let (old, waiting) = it.join_new();
    assert_eq!(it.beat(enter("new")).0, 2);
    assert_eq!(it.join_error(waiting).error, ErrorCode::RebalanceInProgress);
    assert_eq!(rejoin(&mut it, &old, &[]).1.len(), 2);
    assert_eq!(it.machine.runner().timer_count(), 3);
}

#[test]
fn a_group_that_cannot_be_upgraded_goes_on_undisturbed() {
    let small = GroupConfig {
        consumer_max_size: 1,
        ..GroupConfig::default()
    };
    let plain = || assignment(&ALL, &[]);
    let cases = [
        (with_policy(MigrationPolicy::Downgrade), plain(), "disabled"),
        (
            GroupConfig::default(),
            assignment(&ALL, b"own"),
            "custom assignor",
        ),
        (
            GroupConfig::default(),
            Bytes::from_static(&[0]),
            "malformed",
        ),
        (small, plain(), "maximum capacity"),
    ];
    for (config, assignment, reason) in cases {
        let (mut it, old) = classic_with(config, &[], assignment);
        let rejection = it.try_beat(enter("new")).unwrap_err();
        assert!(rejection.message.unwrap().contains(reason), "{reason}");
        assert_eq!(it.heartbeat(&old, 1), Ok(()));
        assert_eq!(it.listed(), Some(("classic", "Stable")));
    }
}

#[test]
fn a_classic_member_that_does_not_join_again_is_removed_despite_its_heartbeats() {
    let (mut it, old) = classic();
    it.beat(enter("new"));
    for _ in 0..REBALANCE_MS / 5_000 {
        assert_eq!(it.heartbeat(&old, 1), REBALANCING);
        it.beat(stay("new", 2));
        it.advance_ms(5_000);
    }
    assert_eq!(it.beat(stay("new", 2)), (3, Some(ALL.to_vec())));
}

#[test]
fn a_classic_member_that_joins_but_never_revokes_is_removed() {
    let (mut it, old) = classic();
    it.beat(enter("new"));
    for _ in 0..(2 * REBALANCE_MS + SESSION_MS) / 5_000 {
        assert_eq!(rejoin(&mut it, &old, &ALL).0, 1);
        it.beat(stay("new", 2));
        it.advance_ms(5_000);
    }
    assert_eq!(it.beat(stay("new", 2)), (3, Some(ALL.to_vec())));
}

#[test]
fn a_classic_member_is_told_to_join_when_what_it_waits_for_is_free() {
    let mut it = ModernHarness::new();
    it.beat(enter("new"));
    let old = it.member_id(&testing::join());
    assert_eq!(rejoin(&mut it, &old, &[]), (3, vec![]));
    let kept = it.beat(stay("new", 2)).1.unwrap();
    assert_eq!(it.heartbeat(&old, 3), Ok(()));
    it.beat(owning("new", 2, &kept));
    assert_eq!(it.heartbeat(&old, 3), REBALANCING);
    assert_eq!(rejoin(&mut it, &old, &[]), (3, others(&kept)));
}

#[test]
fn classic_members_that_do_not_fit_the_group_are_refused() {
    let rejected = |config, change: fn(&mut JoinGroup)| {
        let mut it = ModernHarness::with(config);
        it.beat(enter("new"));
        let mut join = testing::join_static("one");
        change(&mut join);
        it.execute_join(join).unwrap_err().error
    };
    let errors = [
        rejected(with_policy(MigrationPolicy::Disabled), |_| {}),
        rejected(GroupConfig::default(), |it| {
            it.protocol_type = "connect".into()
        }),
        rejected(GroupConfig::default(), |it| it.protocols.clear()),
        rejected(GroupConfig::default(), |it| {
            it.protocols[0].metadata.clear()
        }),
    ];
    assert_eq!(errors, [ErrorCode::InconsistentGroupProtocol; 4]);
}

/// 20273
#[test]
fn the_rebalance_after_a_downgrade_survives_a_new_coordinator() {
    let (mut it, old) = classic();
    it.beat(enter("new"));
    let (generation, _) = rejoin(&mut it, &old, &[]);
    assert_eq!(
        it.leave(&[("new", None), ("x", None)]),
        [ErrorCode::None, ErrorCode::UnknownMemberId]
    );
    it.fail_over();
    assert_eq!(it.heartbeat(&old, generation), REBALANCING);
}

/// 19546, 19720
#[test]
fn a_static_replacement_downgrades_and_rebalances_only_if_the_subscription_differs() {
    for (topic, pattern, state) in [
        ("t", "", "Stable"),
        ("u", "", "PreparingRebalance"),
        ("t", "x.*", "PreparingRebalance"),
    ] {
        let mut it = ModernHarness::new();
        let mut heartbeat = as_instance(enter("new"), "one");
        heartbeat.pattern = Some(pattern.into());
        it.beat(heartbeat);
        let joined = it
            .execute_join(holding(testing::join_static("one"), topic, &[]))
            .unwrap();
        assert_eq!(it.listed(), Some(("classic", state)));
        assert_eq!(it.compacted().len(), 1);
        if state == "Stable" {
            assert_eq!(synced(&mut it, &joined.member_id, joined.generation), ALL);
        }
    }
}

#[test]
fn without_downgrades_classic_members_alone_still_follow_the_topics() {
    let policy = with_policy(MigrationPolicy::Upgrade);
    let (mut it, old) = classic_with(policy, &[], assignment(&ALL, &[]));
    it.beat(enter("new"));
    it.beat(stay("new", -1));
    assert_eq!(rejoin(&mut it, &old, &[]), (3, ALL.to_vec()));
    it.put_topic("t", 1, 5);
    assert_eq!(it.heartbeat(&old, 3), REBALANCING);
    assert_eq!(it.listed(), Some(("consumer", "Reconciling")));
}

#[test]
fn empty_groups_change_their_type_under_any_policy_and_keep_their_offsets() {
    let mut it = ModernHarness::with(with_policy(MigrationPolicy::Disabled));
    it.commit(testing::commit(5)).unwrap();
    it.beat(enter("new"));
    it.beat(stay("new", -1));
    it.join_new();
    assert_eq!(it.listed(), Some(("classic", "PreparingRebalance")));
    assert_eq!((it.offset(0), it.compacted().len()), (5, 2));
}
