use ottla_protocol::BrokerEpoch;
use ottla_protocol::extensions::placement::ReplicaChoice;
use proptest::prelude::*;

use super::*;
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::{FenceBroker, RegisterBroker};
use crate::testing::*;

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn alter(
    harness: &mut MetadataHarness,
    replicas: Option<&[i32]>,
    any_factor: bool,
) -> Result<(), MetadataError> {
    let request = AlterReassignments {
        partitions: vec![TargetReplicas {
            topic: "t".into(),
            partition: 0,
            replicas: replicas.map(nodes),
        }],
        allow_replication_factor_change: any_factor,
        is_growth: false,
        choice: ReplicaChoice::Manual,
        balance_move: None,
    };
    match harness.execute(MetadataInput::AlterReassignments(request)) {
        MetadataReply::AlterReassignments(outcomes) => outcomes.into_iter().next().unwrap(),
        other => panic!("{other:?}"),
    }
}

fn partition(harness: &MetadataHarness) -> PartitionRegistration {
    harness
        .state()
        .topic("t")
        .unwrap()
        .partition(0)
        .unwrap()
        .clone()
}

/// The partition's leader reports the members of the Raft group.
fn complete(harness: &mut MetadataHarness, held_by: &[i32]) {
    let image = harness.state();
    let members = held_by.iter().map(|id| {
        let broker = image.broker(NodeId(*id)).unwrap();
        (NodeId(*id), broker.directories[0])
    });
    let mut witness = partition(harness).target_voters();
    witness.retain(|(node, _)| node.host() != *node);
    let report = CompleteReassignment {
        topic_id: image.topic("t").unwrap().id,
        partition: 0,
        members: members.chain(witness).collect(),
        leader_epoch: ottla_protocol::LeaderEpoch(0),
    };
    assert_eq!(
        harness.execute(MetadataInput::CompleteReassignment(report)),
        MetadataReply::CompleteReassignment
    );
}

/// Five brokers, and a topic with replicas on the first three.
fn harness() -> MetadataHarness {
    let mut harness = cluster(5);
    create_one(&mut harness, new_topic("t", 1, 1)).unwrap();
    alter(&mut harness, Some(&[1, 2, 3]), true).unwrap();
    complete(&mut harness, &[1, 2, 3]);
    assert_eq!(partition(&harness).replicas, nodes(&[1, 2, 3]));
    assert!(!partition(&harness).is_changing_replicas());
    harness
}

#[test]
fn removed_replicas_stay_until_the_leader_reports_that_the_new_ones_are_in_place() {
    let mut harness = harness();
    let founders = partition(&harness).initial_members;
    alter(&mut harness, Some(&[4, 2, 5]), false).unwrap();
    let moving = partition(&harness);
    assert_eq!(moving.replicas, nodes(&[4, 2, 5, 1, 3]));
    assert_eq!(moving.adding, nodes(&[4, 5]));
    assert_eq!(moving.removing, nodes(&[1, 3]));
    assert_eq!(moving.directory(NodeId(4)), Some(directory(4)));
    assert_eq!(harness.state().moving().count(), 1);
    // Outdated reports are ignored.
    complete(&mut harness, &[1, 2, 3]);
    complete(&mut harness, &[4, 2]);
    assert_eq!(partition(&harness), moving);
    complete(&mut harness, &[5, 4, 2]);
    let completed = partition(&harness);
    assert_eq!(completed.replicas, nodes(&[4, 2, 5]));
    assert!(!completed.is_changing_replicas());
    assert_eq!(completed.initial_members, founders);
    assert_eq!(harness.state().moving().count(), 0);
}

#[test]
fn a_cancelled_reassignment_restores_the_previous_replicas_before_removing_the_new_ones() {
    let mut harness = harness();
    assert_error_code(
        alter(&mut harness, None, false),
        ErrorCode::NoReassignmentInProgress,
    );
    alter(&mut harness, Some(&[4, 5]), true).unwrap();
    alter(&mut harness, None, false).unwrap();
    let back = partition(&harness);
    assert_eq!(
        back.target_members().map(|it| it.0).collect::<Vec<_>>(),
        nodes(&[1, 2, 3])
    );
    assert_eq!((back.adding, back.removing), (nodes(&[]), nodes(&[4, 5])));
    complete(&mut harness, &[1, 2, 3]);
    assert_eq!(partition(&harness).replicas, nodes(&[1, 2, 3]));
}

/// The broker may never have opened its replica.
#[test]
fn a_replica_removed_before_it_caught_up_may_start_empty_when_it_is_added_again() {
    for other_plan in [Some(&[1, 2, 3, 5][..]), None] {
        let mut harness = harness();
        alter(&mut harness, Some(&[1, 2, 3, 4]), true).unwrap();
        assert!(partition(&harness).may_begin_empty(NodeId(4)));
        alter(&mut harness, other_plan, true).unwrap();
        assert_eq!(partition(&harness).removing, nodes(&[4]));
        assert!(partition(&harness).may_begin_empty(NodeId(4)));
        alter(&mut harness, Some(&[4, 1, 2]), true).unwrap();
        assert!(partition(&harness).may_begin_empty(NodeId(4)));
        assert!(!partition(&harness).may_begin_empty(NodeId(1)));
        complete(&mut harness, &[4, 1, 2]);
        assert!(!partition(&harness).may_begin_empty(NodeId(4)));
    }
}

#[test]
fn a_changed_order_changes_only_the_preferred_leader() {
    let mut harness = harness();
    alter(&mut harness, Some(&[3, 1, 2]), false).unwrap();
    assert_eq!(partition(&harness).replicas, nodes(&[3, 1, 2]));
    assert!(!partition(&harness).is_changing_replicas());
}

#[test]
fn invalid_assignments_are_rejected() {
    let mut harness = harness();
    let invalid = ErrorCode::InvalidReplicaAssignment;
    assert_error_code(alter(&mut harness, Some(&[]), true), invalid);
    assert_error_code(alter(&mut harness, Some(&[1, 1, 2]), true), invalid);
    assert_error_code(alter(&mut harness, Some(&[1, 2, 9]), true), invalid);
    assert_error_code(
        alter(&mut harness, Some(&[1, 2]), false),
        ErrorCode::InvalidReplicationFactor,
    );
    let elsewhere = AlterReassignments {
        partitions: vec![TargetReplicas {
            topic: "t".into(),
            partition: 7,
            replicas: Some(nodes(&[1])),
        }],
        allow_replication_factor_change: true,
        is_growth: false,
        choice: ReplicaChoice::Manual,
        balance_move: None,
    };
    let reply = harness.execute(MetadataInput::AlterReassignments(elsewhere));
    let MetadataReply::AlterReassignments(outcomes) = reply else {
        panic!("{reply:?}")
    };
    assert_error_code(outcomes[0].clone(), ErrorCode::UnknownTopicOrPartition);
    assert!(!partition(&harness).is_changing_replicas());
}

/// Broker `id` registers with an empty disk.
fn register_emptied(harness: &mut MetadataHarness, id: i32) -> Result<BrokerEpoch, MetadataError> {
    let emptied = RegisterBroker {
        incarnation_id: Uuid::from_u128(0xeeee),
        directories: vec![Uuid::from_u128(0xeeee_0000 + u128::from(id.unsigned_abs()))],
        ..registration(id)
    };
    match harness.execute(MetadataInput::RegisterBroker(emptied)) {
        MetadataReply::RegisterBroker(result) => result,
        other => panic!("{other:?}"),
    }
}

fn fence(harness: &mut MetadataHarness, id: i32) {
    let fence = FenceBroker {
        broker: NodeId(id),
        broker_epoch: harness.state().broker(NodeId(id)).unwrap().epoch,
        fenced: true,
    };
    assert_eq!(
        harness.execute(MetadataInput::FenceBroker(fence)),
        MetadataReply::FenceBroker(Ok(()))
    );
}

fn replace_directory(harness: &mut MetadataHarness, id: i32) -> usize {
    let request = ReplaceLogDirectory {
        broker: NodeId(id),
        broker_epoch: harness.state().broker(NodeId(id)).unwrap().epoch,
    };
    match harness.execute(MetadataInput::ReplaceLogDirectory(request)) {
        MetadataReply::ReplaceLogDirectory(renewed) => renewed.unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn replicas_of_an_emptied_disk_are_rebuilt_on_it() {
    let mut harness = harness();
    assert_error_code(
        register_emptied(&mut harness, 3),
        ErrorCode::DuplicateBrokerRegistration,
    );
    fence(&mut harness, 3);
    register_emptied(&mut harness, 3).unwrap();
    let found: Vec<_> = replicas_in_lost_directories(harness.state(), harness.state().topics())
        .map(|it| (it.0, it.2))
        .collect();
    assert_eq!(found, [(NodeId(3), 0)]);
    assert_eq!(replace_directory(&mut harness, 3), 1);
    assert_eq!(replace_directory(&mut harness, 3), 0);
    let renewed = partition(&harness);
    assert_eq!(renewed.possibly_empty, nodes(&[3]));
    assert_eq!(
        renewed.directory(NodeId(3)),
        Some(Uuid::from_u128(0xeeee_0003))
    );
    complete(&mut harness, &[1, 2, 3]);
    assert!(!partition(&harness).is_changing_replicas());
}

#[test]
fn a_replica_with_the_only_data_is_not_moved() {
    let mut harness = harness();
    alter(&mut harness, Some(&[3]), true).unwrap();
    complete(&mut harness, &[3]);
    fence(&mut harness, 3);
    register_emptied(&mut harness, 3).unwrap();
    assert_eq!(replace_directory(&mut harness, 3), 0);
    assert_eq!(partition(&harness).directory(NodeId(3)), Some(directory(3)));
    // The empty log of a replica being added does not count as data.
    alter(&mut harness, Some(&[3, 4]), true).unwrap();
    assert_eq!(replace_directory(&mut harness, 3), 0);
}

proptest! {
    #[test]
    fn no_replica_with_data_is_removed_before_the_leader_reports_completion(
        moves in prop::collection::vec(
            prop::option::of(prop::sample::subsequence(vec![1, 2, 3, 4, 5], 1..=4)), 1..8,
        ),
    ) {
        let mut harness = harness();
        let mut holders: BTreeSet<NodeId> = nodes(&[1, 2, 3]).into_iter().collect();
        for replicas in moves {
            let _ = alter(&mut harness, replicas.as_deref(), true);
            let now = partition(&harness);
            let held: BTreeSet<NodeId> = now.replicas.iter().copied().collect();
            prop_assert_eq!(held.len(), now.replicas.len(), "each once: {:?}", now);
            prop_assert!(holders.is_subset(&held), "{:?} held by {:?}", now, holders);
            prop_assert!(now.adding.iter().all(|node| !now.removing.contains(node)));
            prop_assert!(now.target_members().count() > 0);
            holders = held;
        }
        let wanted: Vec<i32> = partition(&harness).target_members().map(|(node, _)| node.0).collect();
        complete(&mut harness, &wanted);
        prop_assert_eq!(partition(&harness).replicas, nodes(&wanted));
    }
}
