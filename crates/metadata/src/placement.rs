//! Places the replicas of new partitions: a pure planner over the registered brokers.
//!
//! Replicas are spread over as many racks as possible: a rack gets a second replica only after all
//! others have one. Brokers without a rack form one together. Within a rack, active brokers come
//! before the others. This is what Kafka's StripedReplicaPlacer does, also for racks of different
//! sizes: a small rack gets as many replicas as a large one.
//!
//! Preferred leaders rotate over the active brokers, rack by rack, and continue where the last
//! partition of the cluster ended, so that many small topics spread like one large one. Followers
//! go to the racks after the leader's, at a distance that grows with each round, and within those
//! to each broker in turn, so that the partitions led by one broker have followers on all others.
//! The first replica, the preferred leader, is never on a fenced broker. Cordoned ones get none,
//! and neither do those that were declared lost. A broker that is short of disk space comes after
//! the others of its rack, like a fenced one. New partitions are empty, so the other tests of the
//! [placement rule](crate::balance) do not apply to them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::types::NodeId;
use uuid::Uuid;

use crate::image::{BrokerRegistration, MetadataImage};

/// The replicas of one partition, the preferred leader first, with their log directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionAssignment {
    pub replicas: Vec<NodeId>,
    /// The log directory of each replica, in the same order.
    pub directories: Vec<Uuid>,
    /// It was chosen here, not by an administrator.
    pub is_automatic: bool,
}

/// Why replicas cannot be placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    #[error(
        "All brokers are currently fenced or in controlled shutdown, or have all their log directories cordoned."
    )]
    NoActiveBroker,
    /// A broker hosts at most one replica of a partition.
    #[error(
        "The target replication factor of {wanted} cannot be reached because only {registered} broker(s) are \
         registered or some brokers have all their log directories cordoned."
    )]
    TooFewBrokers { wanted: usize, registered: usize },
}

/// Places replicas on the brokers of an image.
#[derive(Clone)]
pub struct ReplicaPlacer<'a> {
    racks: Vec<Rack<'a>>,
    /// The brokers that can lead: the first of each rack, then the second of each, and so on.
    leaders: Vec<RackPosition>,
    registered: usize,
}

#[derive(Clone, Default)]
struct Rack<'a> {
    active: Vec<&'a BrokerRegistration>,
    others: Vec<&'a BrokerRegistration>,
}

/// An active broker, by its position in its rack.
#[derive(Clone, Copy)]
struct RackPosition {
    rack: usize,
    /// Index in `Rack::active`.
    broker: usize,
}

impl<'a> ReplicaPlacer<'a> {
    /// Groups the brokers by rack, active ones apart from the others.
    pub fn new(image: &'a MetadataImage, short_of_space: &BTreeSet<NodeId>) -> Self {
        let mut racks: BTreeMap<Option<&str>, Rack<'a>> = BTreeMap::new();
        let usable: Vec<_> = image
            .surviving_brokers()
            .filter(|it| !image.is_cordoned(it.id))
            .collect();
        let is_ready = |it: &BrokerRegistration| it.is_active() && !short_of_space.contains(&it.id);
        let are_all_short = !usable.iter().any(|it| is_ready(it));
        for &broker in &usable {
            let rack = racks.entry(broker.rack.as_deref()).or_default();
            if is_ready(broker) || are_all_short && broker.is_active() {
                rack.active.push(broker)
            } else {
                rack.others.push(broker)
            }
        }
        Self::of_racks(racks.into_values().collect())
    }

    /// The same without one broker, unless partitions with so many replicas would then be in fewer racks, or cannot be placed.
    pub fn without(&self, broker: NodeId, replicas: usize) -> Option<Self> {
        let mut racks = self.racks.clone();
        for rack in &mut racks {
            rack.active.retain(|it| it.id != broker);
            rack.others.retain(|it| it.id != broker);
        }
        racks.retain(|it| !it.active.is_empty() || !it.others.is_empty());
        let keeps_racks = racks.len() >= replicas.min(self.racks.len());
        Some(Self::of_racks(racks))
            .filter(|it| keeps_racks && it.registered >= replicas && !it.leaders.is_empty())
    }

    fn of_racks(racks: Vec<Rack<'a>>) -> Self {
        let positions = |(rack, brokers): (usize, &Rack<'a>)| {
            (0..brokers.active.len()).map(move |broker| RackPosition { rack, broker })
        };
        let mut leaders: Vec<RackPosition> = racks.iter().enumerate().flat_map(positions).collect();
        leaders.sort_by_key(|position| (position.broker, position.rack));
        Self {
            registered: racks
                .iter()
                .map(|it| it.active.len() + it.others.len())
                .sum(),
            racks,
            leaders,
        }
    }

    /// Places the replicas of the partition with this Raft group id. Group ids number the
    /// partitions of the whole cluster, which makes leaders rotate.
    fn assign(
        &self,
        group_id: u64,
        replicas: usize,
    ) -> Result<PartitionAssignment, PlacementError> {
        if self.leaders.is_empty() {
            return Err(PlacementError::NoActiveBroker);
        }
        if replicas > self.registered {
            return Err(PlacementError::TooFewBrokers {
                wanted: replicas,
                registered: self.registered,
            });
        }
        let leader = self.leaders[remainder(group_id, self.leaders.len())];
        let first = self.racks[leader.rack].active[leader.broker];
        let followers = self.followers(group_id, leader);
        let chosen = std::iter::once(first).chain(followers).take(replicas);
        let (replicas, directories) = chosen
            .map(|broker| (broker.id, directory_for(broker, group_id)))
            .unzip();
        Ok(PartitionAssignment {
            replicas,
            directories,
            is_automatic: true,
        })
    }

    /// Places a number of partitions with consecutive Raft group ids. The rotation alone can give a broker a few more of their
    /// replicas than another, which the balancer would then have to copy. So followers are exchanged until they are even.
    pub fn assign_all(
        &self,
        first_group_id: u64,
        partitions: usize,
        replicas: usize,
    ) -> Result<Vec<PartitionAssignment>, PlacementError> {
        let assigned = (first_group_id..)
            .take(partitions)
            .map(|it| self.assign(it, replicas));
        let mut all = assigned.collect::<Result<Vec<_>, _>>()?;
        let racks = self.racks.iter().enumerate();
        let of_racks = racks.flat_map(|(rack, it)| {
            it.active
                .iter()
                .chain(&it.others)
                .map(move |it| (it.id, rack))
        });
        let rack_of = BTreeMap::from_iter(of_racks);
        let active = || self.racks.iter().flat_map(|it| &it.active);
        let mut counts = BTreeMap::from_iter(rack_of.keys().map(|node| (*node, 0_usize)));
        for node in all.iter().flat_map(|it| &it.replicas) {
            *counts.entry(*node).or_default() += 1;
        }
        for _pass in 0..2 {
            for (one, group_id) in all.iter_mut().zip(first_group_id..) {
                for at in 1..one.replicas.len() {
                    let from = one.replicas[at];
                    let mates = |node| {
                        let others = one.replicas.iter().filter(|it| **it != from);
                        others.filter(|it| rack_of[it] == rack_of[&node]).count()
                    };
                    let better = active().filter(|to| {
                        counts[&to.id] + 1 < counts[&from]
                            && !one.replicas.contains(&to.id)
                            && mates(to.id) <= mates(from)
                    });
                    if let Some(to) = better.min_by_key(|to| counts[&to.id]) {
                        counts.entry(from).and_modify(|it| *it -= 1);
                        counts.entry(to.id).and_modify(|it| *it += 1);
                        (one.replicas[at], one.directories[at]) =
                            (to.id, directory_for(to, group_id));
                    }
                }
            }
        }
        Ok(all)
    }

    /// All brokers except the leader, in the order in which they get replicas: one of each other
    /// rack, then one of the leader's, and so on until all racks are exhausted.
    fn followers(&self, group_id: u64, leader: RackPosition) -> Vec<&'a BrokerRegistration> {
        let round = group_id / self.leaders.len() as u64;
        let other_racks = self.racks.len() - 1;
        // How often each other rack has come first: this offset selects the broker within a rack.
        let lap = round / other_racks.max(1) as u64;
        let following = (1..=other_racks).map(|step| (leader.rack + step) % self.racks.len());
        let mut following: Vec<usize> = following.collect();
        rotate(&mut following, round);
        let mut racks: Vec<_> = following
            .into_iter()
            .map(|rack| self.racks[rack].brokers_from(leader.broker as u64 + lap, group_id))
            .collect();
        racks.push(self.racks[leader.rack].brokers_after(leader.broker, lap, group_id));
        let longest = racks.iter().map(Vec::len).max().unwrap_or(0);
        let in_turn =
            (0..longest).flat_map(|index| racks.iter().filter_map(move |it| it.get(index)));
        in_turn.copied().collect()
    }
}

impl<'a> Rack<'a> {
    /// All brokers, active ones first, starting at index `start`.
    fn brokers_from(&self, start: u64, group_id: u64) -> Vec<&'a BrokerRegistration> {
        let mut active = self.active.clone();
        rotate(&mut active, start);
        self.with_others(active, group_id)
    }

    /// All brokers except the leader, active ones first: its neighbours, at a distance that grows
    /// with each lap.
    fn brokers_after(&self, leader: usize, lap: u64, group_id: u64) -> Vec<&'a BrokerRegistration> {
        let mut active = self.active.clone();
        active.rotate_left(leader);
        active.remove(0);
        rotate(&mut active, lap);
        self.with_others(active, group_id)
    }

    fn with_others(
        &self,
        mut brokers: Vec<&'a BrokerRegistration>,
        group_id: u64,
    ) -> Vec<&'a BrokerRegistration> {
        let mut others = self.others.clone();
        rotate(&mut others, group_id);
        brokers.append(&mut others);
        brokers
    }
}

fn rotate<T>(all: &mut [T], by: u64) {
    if !all.is_empty() {
        all.rotate_left(remainder(by, all.len()));
    }
}

/// The log directory for the broker's replica of this group: the directories take turns.
pub fn directory_for(broker: &BrokerRegistration, group_id: u64) -> Uuid {
    match broker.directories.len() {
        0 => Uuid::nil(),
        count => broker.directories[remainder(group_id, count)],
    }
}

fn remainder(value: u64, divisor: usize) -> usize {
    let divisor = u64::try_from(divisor).expect("a usize fits a u64");
    usize::try_from(value % divisor).expect("smaller than a usize")
}

#[cfg(test)]
mod tests {
    use ottla_protocol::BrokerEpoch;
    use proptest::prelude::*;

    use super::*;
    use crate::record::{MetadataRecord, RegisterBrokerRecord};

    /// A test broker: its rack, and whether it is active.
    #[derive(Clone, Copy, Debug)]
    struct PlacementTestBroker(Option<&'static str>, bool);

    /// The brokers get ids from 1 on.
    fn image(test_brokers: &[PlacementTestBroker]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (id, PlacementTestBroker(rack, is_active)) in (1..).zip(test_brokers) {
            image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                start_count: 1,
                record_level: 0,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                broker_id: NodeId(id),
                incarnation_id: Uuid::nil(),
                broker_epoch: BrokerEpoch(0),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: rack.map(str::to_owned),
                fenced: !is_active,
                in_controlled_shutdown: false,
                log_dirs: (0..3)
                    .map(|dir| Uuid::from_u128(id as u128 * 10 + dir))
                    .collect(),
                voter_policy: Default::default(),
                generation: None,
            }));
        }
        image
    }

    /// Brokers without racks.
    fn brokers(active: usize, fenced: usize) -> MetadataImage {
        let test_brokers = [
            vec![PlacementTestBroker(None, true); active],
            vec![PlacementTestBroker(None, false); fenced],
        ];
        image(&test_brokers.concat())
    }

    /// Active brokers, `sizes` of them in each rack.
    fn racks(sizes: &[usize]) -> MetadataImage {
        let named = ["a", "b", "c", "d"].iter().zip(sizes);
        let test_brokers =
            named.flat_map(|(rack, size)| vec![PlacementTestBroker(Some(rack), true); *size]);
        image(&test_brokers.collect::<Vec<_>>())
    }

    #[test]
    fn the_replicas_of_a_topic_are_even_wherever_the_rotation_begins() {
        for (count, factor) in [(4, 2), (4, 3), (5, 2), (5, 3), (7, 3)] {
            let image = brokers(count, 0);
            let placer = ReplicaPlacer::new(&image, &BTreeSet::new());
            for (first, partitions) in (1..30).flat_map(|first| (1..30).map(move |it| (first, it)))
            {
                let mut counts = vec![0; count];
                for node in placer
                    .assign_all(first, partitions, factor)
                    .unwrap()
                    .iter()
                    .flat_map(|it| &it.replicas)
                {
                    counts[node.0 as usize - 1] += 1;
                }
                counts.sort_unstable();
                assert!(
                    counts[count - 1] <= counts[0] + 1,
                    "{first} {partitions} {factor} {counts:?}"
                );
            }
        }
    }

    #[test]
    fn a_broker_that_is_short_of_space_gets_replicas_only_if_there_is_no_other() {
        let image = brokers(3, 0);
        let assigned = |short: &[i32], count| {
            let placer = ReplicaPlacer::new(&image, &short.iter().copied().map(NodeId).collect());
            let all = (0..6).flat_map(|it| placer.assign(it, count).unwrap().replicas);
            BTreeSet::from_iter(all.map(|it| it.0))
        };
        assert_eq!(assigned(&[2], 2), [1, 3].into());
        assert_eq!(assigned(&[2], 3), [1, 2, 3].into());
        assert_eq!(assigned(&[1, 2, 3], 1), [1, 2, 3].into());
    }

    fn replicas(image: &MetadataImage, group_id: u64, count: usize) -> Vec<i32> {
        let assignment = ReplicaPlacer::new(image, &BTreeSet::new())
            .assign(group_id, count)
            .unwrap();
        assignment.replicas.iter().map(|id| id.0).collect()
    }

    #[test]
    fn leaders_rotate_and_followers_shift_each_round() {
        let image = brokers(3, 0);
        let placed: Vec<_> = (0..7)
            .map(|group_id| replicas(&image, group_id, 2))
            .collect();
        assert_eq!(
            placed,
            [[1, 2], [2, 3], [3, 1], [1, 3], [2, 1], [3, 2], [1, 2]].map(Vec::from)
        );
    }

    #[test]
    fn the_log_directories_of_a_broker_take_turns() {
        let image = brokers(1, 0);
        let placement = ReplicaPlacer::new(&image, &BTreeSet::new());
        let used: BTreeSet<_> = (0..3)
            .map(|group_id| placement.assign(group_id, 1).unwrap().directories)
            .collect();
        assert_eq!(used.len(), 3);
    }

    #[test]
    fn fenced_brokers_are_the_last_choice_and_never_preferred_leaders() {
        let image = brokers(2, 2);
        for group_id in 0..8 {
            assert!(replicas(&image, group_id, 2).iter().all(|id| *id <= 2));
            let three = replicas(&image, group_id, 3);
            assert!(three[0] <= 2 && three[1] <= 2 && three[2] > 2);
        }
    }

    #[test]
    fn too_few_or_only_fenced_brokers_are_errors() {
        let error = ReplicaPlacer::new(&brokers(1, 1), &BTreeSet::new())
            .assign(0, 3)
            .unwrap_err();
        assert_eq!(
            error,
            PlacementError::TooFewBrokers {
                wanted: 3,
                registered: 2
            }
        );
        let error = ReplicaPlacer::new(&brokers(0, 1), &BTreeSet::new())
            .assign(0, 1)
            .unwrap_err();
        assert_eq!(error, PlacementError::NoActiveBroker);
        let error = ReplicaPlacer::new(&brokers(0, 0), &BTreeSet::new())
            .assign(0, 1)
            .unwrap_err();
        assert_eq!(error, PlacementError::NoActiveBroker);
    }

    #[test]
    fn leaders_and_followers_rotate_over_the_racks() {
        let two_each = racks(&[2, 2, 2]); // 1 and 2, 3 and 4, 5 and 6
        let placed: Vec<_> = (0..8)
            .map(|group_id| replicas(&two_each, group_id, 3))
            .collect();
        assert_eq!(
            placed,
            [
                [1, 3, 5],
                [3, 5, 1],
                [5, 1, 3],
                [2, 4, 6],
                [4, 6, 2],
                [6, 2, 4],
                [1, 5, 3],
                [3, 1, 5],
            ]
            .map(Vec::from)
        );
        let one_more = replicas(&two_each, 0, 5);
        assert_eq!(one_more, [1, 3, 5, 2, 4], "the leader's rack comes last");
    }

    #[test]
    fn partitions_led_by_a_broker_have_followers_on_all_brokers_of_other_racks() {
        let image = racks(&[2, 2, 2]);
        let mut beside: BTreeMap<i32, BTreeSet<i32>> = BTreeMap::new();
        for group_id in 0..24 {
            let placed = replicas(&image, group_id, 2);
            beside.entry(placed[0]).or_default().insert(placed[1]);
        }
        assert_eq!(beside[&1], [3, 4, 5, 6].into());
        assert!(beside.values().all(|followers| followers.len() == 4));
    }

    #[test]
    fn a_rack_with_only_fenced_brokers_gets_replicas_but_no_preferred_leader() {
        let fenced_rack = image(&[
            PlacementTestBroker(Some("a"), true),
            PlacementTestBroker(Some("a"), true),
            PlacementTestBroker(Some("b"), false),
        ]);
        for group_id in 0..6 {
            let placed = replicas(&fenced_rack, group_id, 2);
            assert!(placed[0] != 3 && placed[1] == 3, "{placed:?}");
        }
    }

    /// Brokers in up to four racks and in none.
    fn test_brokers() -> impl Strategy<Value = Vec<PlacementTestBroker>> {
        let rack = prop::sample::select(vec![None, Some("a"), Some("b"), Some("c"), Some("d")]);
        let broker =
            (rack, prop::bool::weighted(0.7)).prop_map(|(rack, up)| PlacementTestBroker(rack, up));
        prop::collection::vec(broker, 1..12)
    }

    proptest! {
        #[test]
        fn racks_take_turns_and_active_brokers_come_first(
            all in test_brokers(),
            group_id in 0..u64::from(u32::MAX),
            count in 1..6usize,
        ) {
            prop_assume!(count <= all.len() && all.iter().any(|PlacementTestBroker(_, up)| *up));
            let placed = replicas(&image(&all), group_id, count);
            let broker = |id: i32| all[id as usize - 1];
            prop_assert!(broker(placed[0]).1, "a fenced broker leads");
            let chosen: BTreeSet<i32> = placed.iter().copied().collect();
            prop_assert_eq!(chosen.len(), count);
            let mut used = BTreeMap::new();
            for (id, PlacementTestBroker(rack, up)) in (1..).zip(&all) {
                let (taken, size, left_up, took_down) = used.entry(*rack).or_insert((0, 0, 0, 0));
                let is_chosen = chosen.contains(&id);
                *size += 1;
                *taken += i32::from(is_chosen);
                *left_up += i32::from(*up && !is_chosen);
                *took_down += i32::from(!*up && is_chosen);
            }
            let most = used.values().map(|(taken, ..)| *taken).max().unwrap();
            for (taken, size, left_up, took_down) in used.into_values() {
                prop_assert!(taken + 1 >= most || taken == size, "{placed:?}");
                prop_assert!(left_up == 0 || took_down == 0, "{placed:?}");
            }
        }

        #[test]
        fn equal_racks_share_leaders_and_replicas_equally_in_each_round(
            racks_count in 1..5usize,
            size in 1..4usize,
            round in 0..1000u64,
            count in 1..5usize,
        ) {
            let all = racks_count * size;
            prop_assume!(count <= all);
            let image = racks(&vec![size; racks_count]);
            let mut held: BTreeMap<i32, usize> = BTreeMap::new();
            let mut leaders = BTreeSet::new();
            let first = round * all as u64;
            for group_id in first..first + all as u64 {
                let placed = replicas(&image, group_id, count);
                leaders.insert(placed[0]);
                placed.into_iter().for_each(|id| *held.entry(id).or_default() += 1);
            }
            prop_assert_eq!(leaders.len(), all);
            prop_assert!(held.values().all(|held| *held == count), "{:?}", held);
        }

        #[test]
        fn replicas_differ_and_partitions_spread_evenly(
            active in 1..9usize,
            fenced in 0..3usize,
            first in 0..u64::from(u32::MAX),
            count in 1..5usize,
        ) {
            let image = brokers(active, fenced);
            prop_assume!(count <= active + fenced);
            let rounds = 2 * active as u64 * (active as u64).max(2);
            let mut leads: BTreeMap<i32, u64> = BTreeMap::new();
            for group_id in first..first + rounds {
                let placed = replicas(&image, group_id, count);
                let distinct: BTreeSet<_> = placed.iter().collect();
                prop_assert_eq!(distinct.len(), count);
                *leads.entry(placed[0]).or_default() += 1;
            }
            prop_assert_eq!(leads.len(), active);
            let (least, most) = (leads.values().min().unwrap(), leads.values().max().unwrap());
            prop_assert!(most - least <= 1);
        }
    }
}
