//! The balancer, run until it rests.

use ottla_protocol::extensions::placement::ReplicaChoice;
use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::types::NodeId;
use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::image::{BalanceMove, PartitionRegistration};
use crate::machine::{MetadataInput, MetadataReply};
use crate::operations::*;
use crate::testing::*;

mod commands;
mod space;

const MIB: u64 = 1 << 20;

fn disk(total_bytes: u64, room_bytes: i64) -> Vec<DiskModel> {
    vec![DiskModel {
        path: "/data".to_owned(),
        total_bytes,
        room_bytes,
    }]
}

struct BalancedCluster {
    harness: MetadataHarness,
    input: BalanceInput,
}

impl BalancedCluster {
    /// Brokers in these racks, of which the first `founders` have the topic.
    fn new(
        racks: &[Option<&str>],
        founders: usize,
        partitions: i32,
        factor: i16,
    ) -> BalancedCluster {
        let mut harness = cluster(0);
        let mut input = BalanceInput {
            moves_leaders: true,
            bytes_per_second: 1_000 * MIB,
            moves_max: 4,
            has_new_rates: true,
            is_upgraded: true,
            ..BalanceInput::default()
        };
        for (id, rack) in (1..).zip(racks) {
            harness.execute(MetadataInput::RegisterBroker(RegisterBroker {
                rack: rack.map(Into::into),
                ..registration(id)
            }));
            input.disks.insert(NodeId(id), disk(1 << 40, 1 << 40));
            if input.disks.len() == founders {
                create_one(&mut harness, new_topic("t", partitions, factor)).unwrap();
            }
        }
        let mut cluster = BalancedCluster { harness, input };
        cluster.set_loads(|_, _| 0);
        cluster
    }

    fn partitions(&self) -> Vec<PartitionRegistration> {
        self.harness
            .state()
            .topic("t")
            .unwrap()
            .partitions
            .iter()
            .cloned()
            .collect()
    }

    /// What is produced to each partition is fetched once.
    fn set_loads(&mut self, rate: impl Fn(usize, &PartitionRegistration) -> u64) {
        for (number, partition) in self.partitions().iter().enumerate() {
            let rate = rate(number, partition);
            let load = PartitionLoad {
                produced_bytes_per_second: rate,
                fetched_bytes_per_second: rate,
                size_bytes: MIB,
            };
            self.input.loads.insert(partition.group_id, load);
        }
    }

    fn plan(&self) -> Vec<PlannedMove> {
        plan_balance(self.harness.state(), &self.input)
    }

    fn reassign(&mut self, target: TargetReplicas, explanation: Option<String>) -> bool {
        let reply = self
            .harness
            .execute(MetadataInput::AlterReassignments(AlterReassignments {
                partitions: vec![target],
                allow_replication_factor_change: false,
                is_growth: false,
                choice: ReplicaChoice::Manual,
                balance_move: explanation.map(|explanation| BalanceMove {
                    time_ms: 0,
                    explanation,
                }),
            }));
        reply == MetadataReply::AlterReassignments(vec![Ok(())])
    }

    fn complete(&mut self) {
        let moving = self.harness.state().moving();
        let moving = moving.map(|(topic, partition, state)| CompleteReassignment {
            topic_id: topic.id,
            partition,
            members: state.target_voters(),
            leader_epoch: ottla_protocol::LeaderEpoch(0),
        });
        for complete in Vec::from_iter(moving) {
            self.harness
                .execute(MetadataInput::CompleteReassignment(complete));
        }
    }

    /// Returns all moves.
    fn run(&mut self) -> Vec<PlannedMove> {
        let mut all = Vec::new();
        loop {
            let moves = self.plan();
            let has_small = self.input.loads.values().any(|it| it.size_bytes < MIB);
            assert!(
                (has_small || moves.len() <= self.input.moves_max) && all.len() < 500,
                "{moves:?}"
            );
            if moves.is_empty() {
                return all;
            }
            for one in &moves {
                assert!(self.reassign(one.target.clone(), Some(one.explanation.clone())));
            }
            all.extend(moves);
            self.complete();
        }
    }

    /// For each broker, the number of partitions where it is among the first `positions` replicas.
    fn counts(&self, positions: usize) -> Vec<usize> {
        let partitions = self.partitions();
        let count = |node| {
            partitions
                .iter()
                .filter(|it| it.replicas.iter().take(positions).any(|it| it == node))
                .count()
        };
        self.input.disks.keys().map(count).collect()
    }
}

#[test]
fn a_cluster_that_was_just_placed_is_left_alone() {
    assert_eq!(BalancedCluster::new(&[None; 5], 5, 30, 3).plan(), []);
}

#[test]
fn a_new_broker_fills_with_replicas_and_leaders() {
    let mut cluster = BalancedCluster::new(&[None; 4], 3, 12, 3);
    let moves = cluster.run();
    assert_eq!(
        moves[0].explanation,
        "replica from broker 2 to 4: the source broker has 12 replicas of the topic and the target has only 0"
    );
    assert_eq!(
        (cluster.counts(3), cluster.counts(1)),
        (vec![9; 4], vec![3; 4])
    );
    assert_eq!(moves.iter().filter(|it| !it.is_leadership_only).count(), 9);
    assert!(
        cluster
            .partitions()
            .iter()
            .all(|it| it.is_placed_automatically)
    );
}

#[test]
fn a_broker_is_filled_only_to_its_replica_limit() {
    let mut cluster = BalancedCluster::new(&[None; 4], 3, 12, 3);
    cluster
        .harness
        .execute(MetadataInput::RegisterBroker(RegisterBroker {
            replicas_max: 3,
            ..registration(4)
        }));
    cluster.run();
    assert_eq!(cluster.counts(3), [11, 11, 11, 3]);
    let mut model = ClusterModel::of_cluster(cluster.harness.state(), &cluster.input);
    let full = PlacementFailure::TooManyReplicas { broker: NodeId(4) };
    assert_eq!(model.vacate(&[NodeId(1)].into()), Err(full));
    cluster.input.leaving.insert(NodeId(1));
    cluster.run();
    assert_eq!(cluster.counts(3)[3], 3);
}

#[test]
fn many_empty_partitions_move_at_once() {
    let mut cluster = BalancedCluster::new(&[None; 4], 3, 800, 3);
    assert_eq!(cluster.plan().len(), 4);
    cluster
        .input
        .loads
        .values_mut()
        .for_each(|it| it.size_bytes = 0);
    let moves = cluster.plan();
    assert_eq!(moves.len(), 3 * 128 + 1);
    for one in &moves[..378] {
        assert!(cluster.reassign(one.target.clone(), Some(one.explanation.clone())));
    }
    assert_eq!(cluster.plan().len(), 7);
}

#[test]
fn a_hot_broker_hands_over_leadership_and_nothing_is_copied() {
    let mut cluster = BalancedCluster::new(&[None; 3], 3, 18, 3);
    cluster.set_loads(|_, it| if it.replicas[0] == NodeId(1) { MIB } else { 0 });
    let moves = cluster.run();
    assert!(moves.iter().all(|it| it.is_leadership_only));
    assert!(moves[0].explanation.ends_with(
        "the source broker's load is 24.0 MiB/s, the target's is 6.0 MiB/s, \
         the mean is 12.0 MiB/s, and the move shifts 3.0 MiB/s"
    ));
    let mut busy: BTreeMap<NodeId, usize> = BTreeMap::new();
    for partition in cluster
        .partitions()
        .iter()
        .filter(|it| cluster.input.loads[&it.group_id].produced_bytes_per_second > 0)
    {
        *busy.entry(partition.replicas[0]).or_default() += 1;
    }
    assert_eq!(
        (Vec::from_iter(busy.into_values()), cluster.counts(1)),
        (vec![2; 3], vec![6; 3])
    );
}

#[test]
fn a_single_hot_partition_is_not_passed_around() {
    let mut cluster = BalancedCluster::new(&[None; 3], 3, 9, 1);
    cluster.set_loads(|number, _| if number == 0 { 50 * MIB } else { 0 });
    assert_eq!(cluster.plan(), []);
}

#[test]
fn replicas_spread_to_a_new_rack() {
    let mut cluster = BalancedCluster::new(&[Some("a"), Some("a"), Some("b")], 2, 6, 2);
    assert!(
        cluster.run()[0]
            .explanation
            .ends_with("two replicas were in the same rack")
    );
    assert!(
        cluster
            .partitions()
            .iter()
            .all(|it| it.replicas.contains(&NodeId(3)))
    );
}

#[test]
fn what_an_administrator_placed_moves_only_off_a_leaving_broker() {
    let mut cluster = BalancedCluster::new(&[None; 3], 1, 6, 1);
    let to_second = |partition| TargetReplicas {
        topic: "t".into(),
        partition,
        replicas: Some(vec![NodeId(2)]),
    };
    (0..6).for_each(|partition| assert!(cluster.reassign(to_second(partition), None)));
    assert!(!cluster.reassign(to_second(0), Some("too late".into())));
    cluster.complete();
    assert_eq!(cluster.plan(), []);
    cluster.input.moves_all_partitions = true;
    assert_eq!(cluster.plan().len(), 4);

    cluster.input.moves_all_partitions = false;
    cluster.input.leaving.insert(NodeId(2));
    assert!(
        cluster
            .run()
            .iter()
            .all(|it| it.explanation.ends_with("broker 2 is leaving"))
    );
    assert_eq!(cluster.counts(1), [3, 0, 3]);
}

#[test]
fn nothing_moves_to_a_full_disk_or_too_slowly_or_without_a_leader_or_while_a_broker_is_down() {
    let changes: [fn(&mut BalancedCluster); 4] = [
        |it| _ = it.input.disks.insert(NodeId(3), disk(1 << 40, 1 << 20)),
        |it| it.set_loads(|_, _| 600 * MIB),
        |it| it.input.loads.clear(),
        |it| _ = it.input.disks.remove(&NodeId(2)),
    ];
    for change in changes {
        let mut cluster = BalancedCluster::new(&[None; 3], 2, 8, 1);
        assert_ne!(cluster.plan(), []);
        change(&mut cluster);
        assert_eq!(cluster.plan(), []);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn moving_ends_and_no_partition_loses_a_rack(
        racks in vec(0_usize..3, 3..7),
        founders in 3_usize..7,
        factor in 1_i16..4,
        rates in vec(prop_oneof![Just(0), 0..MIB, 0..20 * MIB], 1..24),
    ) {
        let names: Vec<_> = racks.iter().map(|it| Some(["a", "b", "c"][*it])).collect();
        let mut cluster = BalancedCluster::new(&names, founders.min(names.len()), rates.len() as i32, factor);
        cluster.set_loads(|number, _| rates[number]);
        let spread = |it: &PartitionRegistration| it.replicas.iter().map(|id| racks[id.0 as usize - 1]).collect::<BTreeSet<_>>().len();
        cluster.run();
        let best = BTreeSet::from_iter(&racks).len().min(factor as usize);
        prop_assert!(cluster.partitions().iter().all(|it| spread(it) == best));
    }
}
