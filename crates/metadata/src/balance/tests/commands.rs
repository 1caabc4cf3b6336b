//! The plans of the commands that choose brokers, and the disks of one broker.

use super::*;

/// Brokers 1 and 2 are in one rack, and 3 and 4 in another. Each has this much room, in MiB.
fn model(rooms: [i64; 4], partitions: &[(&[i32], u64)]) -> ClusterModel<'static> {
    let brokers = (1..)
        .zip(["a", "a", "b", "b"])
        .zip(rooms)
        .map(|((id, rack), room)| {
            (
                NodeId(id),
                BrokerModel::new(Some(rack), true, disk(1 << 40, room << 20)),
            )
        });
    let mut model = ClusterModel::new(brokers.collect());
    partitions
        .iter()
        .for_each(|(replicas, mib)| model.add(partition(replicas, *mib)));
    model
}

fn partition(replicas: &[i32], mib: u64) -> PartitionModel<'static> {
    PartitionModel {
        topic: "t",
        replicas: replicas.iter().copied().map(NodeId).collect(),
        load: PartitionLoad {
            size_bytes: mib * MIB,
            ..PartitionLoad::default()
        },
        can_move: true,
        is_free: true,
        ..PartitionModel::default()
    }
}

fn replicas(model: &ClusterModel<'_>) -> Vec<Vec<i32>> {
    let ids = |it: &PartitionModel<'_>| it.replicas.iter().map(|id| id.0).collect();
    model.partitions().iter().map(ids).collect()
}

fn no_room(broker: i32, mib: u64) -> PlacementFailure {
    PlacementFailure::NoRoom {
        broker: NodeId(broker),
        path: "/data".to_owned(),
        missing_bytes: mib * MIB,
    }
}

#[test]
fn new_replicas_spread_over_racks_and_brokers() {
    let mut model = model([9; 4], &[(&[1], 0), (&[2], 0), (&[3, 1], 0)]);
    model.change_factor(vec![0, 1], 2, |_, _| true).unwrap();
    assert_eq!(replicas(&model), [[1, 4], [2, 3], [3, 1]]);
    let topics = ["t".to_owned()].into();
    assert_eq!(
        model.change_factor(vec![0], 5, |_, _| true),
        Err(PlacementFailure::TooFewBrokers { topics })
    );
}

#[test]
fn the_replica_that_is_worth_least_is_removed() {
    let mut model = model([9; 4], &[(&[1, 2, 3], 0), (&[4, 1, 2], 0)]);
    model
        .change_factor(vec![0, 1], 2, |_, node| node != NodeId(4))
        .unwrap();
    assert_eq!(replicas(&model), [[1, 3], [1, 2]]);
}

#[test]
fn all_moves_together_have_to_fit_in_their_racks() {
    let partitions: [(&[i32], u64); 3] = [(&[1, 3], 10), (&[3, 1], 60), (&[1], 50)];
    let vacated = |rooms| {
        let mut model = model(rooms, &partitions);
        model.vacate(&[NodeId(1)].into()).map(|_| replicas(&model))
    };
    assert_eq!(
        vacated([0, 70, 0, 50]),
        Ok(vec![vec![2, 3], vec![3, 2], vec![4]])
    );
    assert_eq!(vacated([0, 65, 0, 999]), Err(no_room(2, 5)));
    let mut model = model([0, 100, 0, -5], &partitions);
    let to = |at: usize, id| (at, vec![NodeId(id)]);
    assert_eq!(
        model.clone().assign([to(1, 2), to(2, 2)]),
        Err(no_room(2, 10))
    );
    assert_eq!(model.assign([to(1, 2), to(0, 3)]), Ok(()));
}

#[test]
fn logs_move_to_a_new_disk_until_the_old_one_is_not_crowded() {
    let disks = [1, 2].map(|id| {
        (
            NodeId(id),
            BrokerModel::new(None, true, disk(1_000 * MIB, 900 << 20)),
        )
    });
    let mut model = ClusterModel::new(disks.into());
    for mib in [200, 100, 100, 100, 0] {
        model.add(partition(&[1], mib));
    }
    while let Some((at, to, _)) = plan_log_move(&model) {
        model.assign([(at, vec![to])]).unwrap();
    }
    assert_eq!(replicas(&model), [[2], [1], [1], [1], [1]]);
}
