//! The balancer with disks of limited size, several topics, and brokers that stay down.

use std::time::Duration;

use super::*;

const HOUR: Duration = Duration::from_hours(1);

/// A cluster whose disks have room for what their replicas leave.
struct SizedCluster {
    cluster: BalancedCluster,
    capacities: Vec<u64>,
}

impl SizedCluster {
    /// The first `founders` brokers have the topic `t`, whose partitions have these sizes, and an empty topic.
    fn new(
        brokers: &[(Option<&str>, u64)],
        founders: usize,
        factor: i16,
        sizes: &[u64],
    ) -> SizedCluster {
        let racks = Vec::from_iter(brokers.iter().map(|it| it.0));
        let mut cluster = BalancedCluster::new(&racks, founders, sizes.len() as i32, factor);
        create_one(&mut cluster.harness, new_topic("empty", 7, factor)).unwrap();
        for partition in &cluster.harness.state().topic("empty").unwrap().partitions {
            cluster
                .input
                .loads
                .insert(partition.group_id, PartitionLoad::default());
        }
        for (partition, size) in cluster.partitions().iter().zip(sizes) {
            cluster
                .input
                .loads
                .entry(partition.group_id)
                .or_default()
                .size_bytes = size * MIB;
        }
        let capacities = brokers.iter().map(|it| it.1 * MIB).collect();
        SizedCluster {
            cluster,
            capacities,
        }
    }

    fn all(&self) -> Vec<PartitionRegistration> {
        let topics = self.cluster.harness.state().topics();
        topics
            .flat_map(|it| it.partitions.iter().cloned())
            .collect()
    }

    /// It includes the replicas that are being added or removed.
    fn bytes_on(&self, node: NodeId) -> u64 {
        let hosted = self
            .all()
            .into_iter()
            .filter(|it| it.replicas.contains(&node));
        hosted
            .map(|it| self.cluster.input.loads[&it.group_id].size_bytes)
            .sum()
    }

    fn rooms(&self) -> Vec<i64> {
        let rooms = (1..).zip(&self.capacities);
        rooms
            .map(|(id, all)| *all as i64 - self.bytes_on(NodeId(id)) as i64)
            .collect()
    }

    fn racks(&self) -> Vec<usize> {
        let rack = |node: &NodeId| {
            self.cluster
                .harness
                .state()
                .broker(*node)
                .unwrap()
                .rack
                .clone()
        };
        let count =
            |it: &PartitionRegistration| BTreeSet::from_iter(it.replicas.iter().map(rack)).len();
        self.all().iter().map(count).collect()
    }

    fn kill(&mut self, id: i32) {
        let broker_epoch = self
            .cluster
            .harness
            .state()
            .broker(NodeId(id))
            .unwrap()
            .epoch;
        self.cluster
            .harness
            .execute(MetadataInput::FenceBroker(FenceBroker {
                broker: NodeId(id),
                broker_epoch,
                fenced: true,
            }));
        self.cluster.input.disks.remove(&NodeId(id));
    }

    /// Checks after each round that no disk is overfilled and no partition has lost a rack. Returns the bytes that were moved.
    fn run(&mut self) -> u64 {
        let mut moved_bytes = 0;
        for _ in 0..300 {
            let (rooms, racks) = (self.rooms(), self.racks());
            for (node, disks) in &mut self.cluster.input.disks {
                let at = node.0 as usize - 1;
                *disks = disk(self.capacities[at], rooms[at]);
            }
            let moves = self.cluster.plan();
            if moves.is_empty() {
                return moved_bytes;
            }
            for one in moves {
                assert!(self.cluster.reassign(one.target, Some(one.explanation)));
            }
            for (before, during) in rooms.iter().zip(self.rooms()) {
                assert!(during >= 0 || during == *before, "{before} {during}");
                moved_bytes += before.abs_diff(during);
            }
            self.cluster.complete();
            assert!(
                racks
                    .iter()
                    .zip(self.racks())
                    .all(|(before, after)| after >= *before)
            );
        }
        panic!(
            "the balancer does not come to rest: {:?}",
            self.cluster.plan()
        );
    }

    /// The brokers that count as dead after these hours, if nothing has changed since hour 0.
    fn dead_after(&self, hours: u32, maintenance: &[i32]) -> Vec<i32> {
        let (mut outages, image) = (BrokerOutages::default(), self.cluster.harness.state());
        outages.observe(image, Duration::ZERO);
        let maintenance = maintenance.iter().copied().map(NodeId).collect();
        outages
            .dead(image, hours * HOUR, 2 * HOUR, &maintenance)
            .iter()
            .map(|it| it.0)
            .collect()
    }
}

#[test]
fn a_new_broker_gets_its_share_of_a_skewed_topic_and_nothing_moves_twice() {
    let sizes = Vec::from_iter((0..24).map(|it| 5 + it * it / 10));
    let mut sized = SizedCluster::new(
        &[(None, 900), (None, 1_000), (None, 1_100), (None, 1_000)],
        3,
        3,
        &sizes,
    );
    let moved_bytes = sized.run();
    let (own, mean) = (
        sized.bytes_on(NodeId(4)),
        sizes.iter().sum::<u64>() * MIB * 3 / 4,
    );
    assert_eq!((sized.cluster.counts(3), moved_bytes), (vec![18; 4], own));
    assert!(own * 100 >= mean * 95, "{own} {mean}");
}

#[test]
fn a_broker_that_is_short_of_space_is_relieved_before_any_rate_is_known() {
    let mut sized = SizedCluster::new(
        &[(None, 70), (None, 75), (None, 500), (None, 500)],
        3,
        3,
        &[10; 8],
    );
    (
        sized.cluster.input.has_new_rates,
        sized.cluster.input.is_upgraded,
    ) = (false, false);
    assert_eq!(sized.run(), 0);
    sized.cluster.input.is_upgraded = true;
    assert_eq!(
        (sized.run(), &sized.rooms()[..2]),
        (20 * MIB, &[0, 5 << 20][..])
    );
}

#[test]
fn full_brokers_leave_each_other_a_way_out() {
    for seed in 0..64_u64 {
        let sizes = Vec::from_iter((0..6).map(|it| 70 + (seed >> it) % 2));
        let brokers = [(None, 150), (None, 150), (None, 150), (None, 2_000)];
        let mut sized = SizedCluster::new(&brokers, 3, 2, &sizes);
        sized.cluster.input.has_new_rates = false;
        sized.run();
        assert!(
            sized.rooms().iter().all(|it| *it >= 0),
            "{seed}: {:?}",
            sized.rooms()
        );
    }
}

#[test]
fn a_rebuild_does_not_wait_for_the_moves_of_an_administrator() {
    let mut sized = SizedCluster::new(&[(None, 99); 5], 3, 3, &[1; 6]);
    for partition in 0..4 {
        let replicas = Some([2, 3, 4].map(NodeId).into());
        let target = TargetReplicas {
            topic: "t".into(),
            partition,
            replicas,
        };
        assert!(sized.cluster.reassign(target, None));
    }
    assert!(sized.cluster.plan().is_empty());
    sized.kill(1);
    sized.cluster.input.dead.insert(NodeId(1));
    // The broker has the two other partitions of the topic, and four empty ones.
    assert_eq!(sized.cluster.plan().len(), 6);
}

#[test]
fn a_small_disk_gets_less_than_a_large_one() {
    let mut sized = SizedCluster::new(&[(None, 400), (None, 1_600)], 2, 1, &[20; 30]);
    sized.run();
    assert_eq!(sized.cluster.counts(1), [8, 22]);
}

#[test]
fn a_broker_is_dead_only_in_a_cluster_that_is_otherwise_calm() {
    let racks = ["a", "a", "b", "b", "c", "c", "d"].map(|it| (Some(it), 99));
    let mut sized = SizedCluster::new(&racks, 7, 3, &[1]);
    sized.kill(1);
    assert!(sized.dead_after(1, &[]).is_empty() && sized.dead_after(2, &[1]).is_empty());
    assert_eq!(sized.dead_after(2, &[]), [1]);

    let mut outages = BrokerOutages::default();
    outages.observe(sized.cluster.harness.state(), Duration::ZERO);
    sized.kill(7);
    let image = sized.cluster.harness.state();
    outages.observe(image, 2 * HOUR);
    let dead = |now| outages.dead(image, now, 2 * HOUR, &BTreeSet::new());
    assert_eq!(
        [dead(2 * HOUR + HOUR / 12), dead(3 * HOUR)],
        [BTreeSet::new(), [NodeId(1)].into()]
    );

    sized.kill(3);
    assert_eq!(sized.dead_after(2, &[]), [1, 3, 7]);
    sized.kill(5);
    assert!(
        sized.dead_after(2, &[]).is_empty(),
        "half of the brokers are down"
    );
    let mut sized = SizedCluster::new(&racks, 7, 3, &[1]);
    [1, 2].into_iter().for_each(|it| sized.kill(it));
    assert!(sized.dead_after(2, &[]).is_empty(), "a rack is down");
}

#[test]
fn only_automatic_partitions_with_a_live_majority_are_rebuilt() {
    let mut sized = SizedCluster::new(&[(None, 99); 5], 3, 3, &[1; 2]);
    create_one(&mut sized.cluster.harness, new_topic("alone", 5, 1)).unwrap();
    for partition in sized.all() {
        sized
            .cluster
            .input
            .loads
            .entry(partition.group_id)
            .or_default();
    }
    let manual = TargetReplicas {
        topic: "t".into(),
        partition: 0,
        replicas: Some([1, 2, 4].map(NodeId).into()),
    };
    assert!(sized.cluster.reassign(manual, None));
    sized.cluster.complete();
    sized.kill(1);
    assert_eq!(sized.run(), 0);
    sized.cluster.input.dead.insert(NodeId(1));
    sized.run();
    let left = sized
        .all()
        .into_iter()
        .filter(|it| it.replicas.contains(&NodeId(1)));
    let mut left = Vec::from_iter(left.map(|it| it.replicas.len()));
    left.sort_unstable();
    assert_eq!(left, [1, 3]);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 150,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn moving_ends_without_overfilling_a_disk_or_touching_a_manual_assignment(
        brokers in vec((0_usize..3, 100_u64..2_000), 4..8),
        founders in 3_usize..5,
        factor in 1_i16..4,
        partitions in vec((prop_oneof![0_u64..10, 0_u64..200], prop_oneof![Just(0), 0..20 * MIB]), 2..30),
        has_dead_broker in any::<bool>(),
    ) {
        let brokers = Vec::from_iter(brokers.iter().map(|it| (Some(["a", "b", "c"][it.0]), it.1)));
        let sizes = Vec::from_iter(partitions.iter().map(|it| it.0));
        let mut sized = SizedCluster::new(&brokers, founders, factor, &sizes);
        for (partition, (_, rate)) in sized.cluster.partitions().iter().zip(&partitions) {
            sized.cluster.input.loads.entry(partition.group_id).or_default().produced_bytes_per_second = *rate;
        }
        let manual = Vec::from_iter((2..).take(factor as usize).map(NodeId));
        let target = TargetReplicas { topic: "t".into(), partition: 0, replicas: Some(manual.clone()) };
        prop_assume!(sized.cluster.partitions()[0].replicas != manual);
        prop_assert!(sized.cluster.reassign(target, None));
        sized.cluster.complete();
        if has_dead_broker {
            sized.kill(2);
            sized.cluster.input.dead.insert(NodeId(2));
        }
        sized.run();
        prop_assert_eq!(&sized.cluster.partitions()[0].replicas, &manual);
        prop_assert!(sized.all().iter().all(|it| it.replicas.len() == factor as usize));
    }
}
