//! Where witnesses are placed, and what reassignments and lost disks do to them and to replicas.

use ottla_protocol::extensions::placement::ReplicaChoice;
use uuid::Uuid;

use super::*;
use crate::image::LOST_DIRECTORY;
use crate::machine::MetadataInput;
use crate::operations::*;
use crate::testing::*;

fn with_topic(brokers: i32, partitions: i32, factor: i16) -> MetadataHarness {
    let mut harness = cluster(brokers);
    create_one(&mut harness, new_topic("t", partitions, factor)).unwrap();
    harness
}

fn partitions(harness: &MetadataHarness) -> Vec<PartitionRegistration> {
    harness
        .state()
        .topic("t")
        .unwrap()
        .partitions
        .iter()
        .cloned()
        .collect()
}

/// Does what the controller does; returns the number of changes.
fn place(harness: &mut MetadataHarness) -> usize {
    let plan = SetWitnesses::plan(harness.state(), harness.state().topics(), |_, _| true);
    let count = plan.partitions.len();
    harness.execute(MetadataInput::SetWitnesses(plan));
    count
}

/// Does what the leaders do.
fn complete(harness: &mut MetadataHarness) {
    let topic_id = harness.state().topic("t").unwrap().id;
    for (state, partition) in partitions(harness).iter().zip(0..) {
        let members = state.target_voters();
        harness.execute(MetadataInput::CompleteReassignment(CompleteReassignment {
            topic_id,
            partition,
            members,
            leader_epoch: ottla_protocol::LeaderEpoch(0),
        }));
    }
}

fn settled(brokers: i32) -> (MetadataHarness, PartitionRegistration) {
    let mut harness = with_topic(brokers, 1, 2);
    assert_eq!(place(&mut harness), 1);
    complete(&mut harness);
    let partition = partitions(&harness).remove(0);
    (harness, partition)
}

fn fence(harness: &mut MetadataHarness, broker: NodeId) {
    let broker_epoch = harness.state().broker(broker).unwrap().epoch;
    harness.execute(MetadataInput::FenceBroker(FenceBroker {
        broker,
        broker_epoch,
        fenced: true,
    }));
}

fn register_again(
    harness: &mut MetadataHarness,
    broker: NodeId,
    change: impl FnOnce(&mut RegisterBroker),
) {
    fence(harness, broker);
    let mut again = RegisterBroker {
        incarnation_id: Uuid::from_u128(0xeee),
        ..registration(broker.0)
    };
    change(&mut again);
    harness.execute(MetadataInput::RegisterBroker(again));
}

#[test]
fn only_two_replicas_get_a_witness_and_only_on_a_third_broker() {
    for (brokers, factor) in [(2, 2), (3, 1), (4, 3)] {
        assert_eq!(place(&mut with_topic(brokers, 4, factor)), 0);
    }
    let mut harness = with_topic(4, 24, 2);
    assert_eq!((place(&mut harness), place(&mut harness)), (24, 0));
    let mut counts = BTreeMap::new();
    for partition in partitions(&harness) {
        let broker = partition.witness().unwrap().broker;
        assert!(
            !partition.replicas.contains(&broker) && partition.may_begin_empty(broker.witness())
        );
        *counts.entry(broker).or_insert(0) += 1;
    }
    assert!(
        counts.values().all(|count| (5..=7).contains(count)),
        "{counts:?}"
    );
    complete(&mut harness);
    assert_eq!(harness.state().moving().count(), 0);
}

#[test]
fn a_witness_goes_to_a_third_rack_and_follows_moves() {
    let mut harness = cluster(0);
    for (id, rack) in (1..).zip(["a", "a", "b", "b", "c", "c"]) {
        harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
            rack: Some(rack.into()),
            ..registration(id)
        }));
    }
    create_one(&mut harness, new_topic("t", 12, 2)).unwrap();
    place(&mut harness);
    expect_three_racks(&harness);
    complete(&mut harness);
    for replicas in [[1, 3], [2, 6], [4, 6], [2, 4], [1, 5]] {
        reassign(&mut harness, Some(replicas.map(NodeId).to_vec()));
        expect_three_racks(&harness);
        complete(&mut harness);
        assert_eq!(place(&mut harness), 0);
    }
}

fn expect_three_racks(harness: &MetadataHarness) {
    for partition in partitions(harness) {
        let mut racks: Vec<i32> = partition
            .target_voters()
            .iter()
            .map(|it| (it.0.host().0 - 1) / 2)
            .collect();
        racks.sort_unstable();
        assert_eq!(racks, [0, 1, 2]);
    }
}

#[test]
fn a_witness_stays_while_its_broker_is_down_unless_it_never_voted() {
    let (mut harness, partition) = settled(4);
    fence(&mut harness, partition.witnesses[0].broker);
    assert_eq!(place(&mut harness), 0);

    let mut harness = with_topic(4, 1, 2);
    place(&mut harness);
    let first = partitions(&harness)[0].witnesses[0].broker;
    fence(&mut harness, first);
    assert_eq!(place(&mut harness), 1);
    assert_ne!(partitions(&harness)[0].witness().unwrap().broker, first);
}

fn reassign(harness: &mut MetadataHarness, replicas: Option<Vec<NodeId>>) -> PartitionRegistration {
    harness.execute(MetadataInput::AlterReassignments(AlterReassignments {
        partitions: vec![TargetReplicas {
            topic: "t".into(),
            partition: 0,
            replicas,
        }],
        allow_replication_factor_change: true,
        is_growth: false,
        choice: ReplicaChoice::Manual,
        balance_move: None,
    }));
    partitions(harness).remove(0)
}

fn voters(partition: &PartitionRegistration) -> Vec<NodeId> {
    Vec::from_iter(partition.target_voters().into_iter().map(|it| it.0))
}

#[test]
fn a_move_and_its_cancellation_change_the_witness_with_the_replicas() {
    let (mut harness, partition) = settled(3);
    let [stays, goes] = partition.replicas[..].try_into().unwrap();
    let third = partition.witnesses[0].broker;
    let moving = reassign(&mut harness, Some(vec![stays, third]));
    assert_eq!(voters(&moving), [stays, third, goes.witness()]);
    assert!(moving.directory(third.witness()).is_some() && !moving.is_placed_automatically);
    assert_eq!(place(&mut harness), 0);
    assert_eq!(voters(&reassign(&mut harness, None)), voters(&partition));

    let mut harness = with_topic(3, 1, 3);
    let moving = reassign(&mut harness, Some(vec![NodeId(1), NodeId(2)]));
    assert_eq!(voters(&moving)[2], NodeId(3).witness());
}

#[test]
fn a_move_does_not_wait_for_a_witness_whose_broker_is_fenced() {
    let (mut harness, partition) = settled(3);
    let [stays, goes] = partition.replicas[..].try_into().unwrap();
    let third = partition.witnesses[0].broker;
    reassign(&mut harness, Some(vec![stays, third]));
    fence(&mut harness, goes);
    assert_eq!(place(&mut harness), 1);
    assert_eq!(voters(&partitions(&harness)[0]), [stays, third]);
}

#[test]
fn a_new_partition_has_a_witness_among_its_founders_even_on_a_controller() {
    let mut harness = cluster(2);
    let mut controller = registration(3);
    controller.is_statically_cordoned = true;
    controller.endpoints.truncate(1);
    harness.execute(MetadataInput::RegisterBroker(controller));
    let defaults = CreationDefaults {
        places_witnesses: true,
        ..CreationDefaults::default()
    };
    let mut plan = crate::operations::topic_plan::TopicPlan::new(harness.state(), &defaults);
    plan.create(&new_topic("t", 1, 2)).unwrap();
    let records = plan.into_records(|_| true).unwrap();
    let Some(MetadataRecord::Partition(created)) = records.last() else {
        panic!("{records:?}");
    };
    assert_eq!(created.state.initial_members, created.state.target_voters());
    assert_eq!(voters(&created.state)[2], NodeId(3).witness());
    assert!(!created.state.is_changing_members());
}

#[test]
fn a_witness_starts_again_on_a_new_disk() {
    let (mut harness, partition) = settled(3);
    let broker = partition.witnesses[0].broker;
    register_again(&mut harness, broker, |it| {
        it.directories = vec![directory(9)]
    });
    place(&mut harness);
    let expected = Witness {
        broker,
        directory: directory(9),
        is_new: true,
        is_being_removed: false,
    };
    assert_eq!(partitions(&harness)[0].witnesses, [expected]);
}

#[test]
fn a_lost_replica_starts_empty_only_after_its_group_has_removed_it() {
    for factor in [1, 3] {
        let mut harness = with_topic(3, 1, factor);
        let (broker, topic_id) = (
            partitions(&harness)[0].replicas[0],
            harness.state().topic("t").unwrap().id,
        );
        harness.execute(MetadataInput::ReportLostReplicas(ReportLostReplicas {
            broker,
            partitions: vec![(topic_id, 0)],
        }));
        let lost = partitions(&harness).remove(0);
        assert_eq!(lost.directory(broker), Some(LOST_DIRECTORY));
        assert!(lost.target_voters().iter().all(|it| it.0 != broker));
        assert_eq!(
            replicas_in_lost_directories(harness.state(), harness.state().topics()).count(),
            0
        );

        complete(&mut harness);
        let next = partitions(&harness).remove(0);
        if factor == 1 {
            // Nobody has its records.
            assert_eq!((&next, harness.state().moving().count()), (&lost, 0));
        } else {
            assert!(
                next.may_begin_empty(broker)
                    && next
                        .target_voters()
                        .contains(&(broker, directory(broker.0)))
            );
        }
    }
}
