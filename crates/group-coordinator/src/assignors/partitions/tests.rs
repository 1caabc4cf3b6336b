//! Examples and properties of both assignors; small groups are compared with exhaustive search.

use std::collections::BTreeSet;

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use uuid::Uuid;

use super::*;
use crate::common::topics::Racks;
use crate::config::PartitionAssignor::{Range, Uniform};

const RACKS: [&str; 4] = ["a", "b", "c", "d"];

#[derive(Clone, Debug)]
struct TestGroup {
    topics: Vec<TopicFacts>,
    subscriptions: Vec<BTreeSet<usize>>,
    members: Vec<TestConsumer>,
}

#[derive(Clone, Debug, Default)]
struct TestConsumer {
    instance_id: Option<&'static str>,
    rack: Option<&'static str>,
    subscription: usize,
    previous: PartitionSet,
}

fn id(topic: usize) -> TopicId {
    TopicId(Uuid::from_u128(topic as u128))
}

/// Takes the racks of each partition as letters.
fn topic_in_racks(topic: usize, racks: &[impl AsRef<str>]) -> TopicFacts {
    let of = |letters: &str| -> Racks { letters.chars().map(|it| it.to_string().into()).collect() };
    let racks: Vec<_> = racks.iter().map(|it| of(it.as_ref())).collect();
    TopicFacts::with_racks(id(topic), "t".into(), racks.len() as i32, racks)
}

impl TestGroup {
    /// All members subscribe to all topics.
    fn new(sizes: &[i32], member_count: usize) -> Self {
        let topic = |(at, &size)| TopicFacts::new(id(at), "t".into(), size);
        Self {
            topics: sizes.iter().enumerate().map(topic).collect(),
            subscriptions: vec![(0..sizes.len()).collect()],
            members: vec![TestConsumer::default(); member_count],
        }
    }

    fn subscribing(mut self, topics_of: impl Fn(usize) -> Vec<usize>) -> Self {
        self.subscriptions.clear();
        for (at, member) in self.members.iter_mut().enumerate() {
            member.subscription = at;
            self.subscriptions.push(topics_of(at).into_iter().collect());
        }
        self
    }

    fn assign(&self, assignor: PartitionAssignor) -> Vec<PartitionSet> {
        let facts =
            |it: &BTreeSet<usize>| it.iter().filter_map(|&at| self.topics.get(at)).collect();
        let subscriptions: Vec<_> = self.subscriptions.iter().map(facts).collect();
        let ids: Vec<_> = (0..self.members.len())
            .map(|at| format!("{at:05}"))
            .collect();
        let members = self.members.iter().zip(&ids);
        let members = members.map(|(member, member_id)| AssigneeConsumer {
            member_id,
            instance_id: member.instance_id,
            rack: member.rack,
            subscription: member.subscription,
            previous: &member.previous,
        });
        assign_partitions(assignor, &subscriptions, &members.collect::<Vec<_>>())
    }

    fn adopt(&mut self, targets: &[PartitionSet]) {
        for (member, target) in self.members.iter_mut().zip(targets) {
            member.previous = target.clone();
        }
    }

    fn subscribers(&self, topic: usize) -> Vec<usize> {
        let of = |member: usize| &self.subscriptions[self.members[member].subscription];
        (0..self.members.len())
            .filter(|&at| of(at).contains(&topic))
            .collect()
    }

    /// Less is better: the sum of the squares of the loads, partitions in other racks, moves.
    fn score(&self, targets: &[PartitionSet]) -> (usize, usize, usize) {
        let mut score = (0, 0, 0);
        for (member, target) in self.members.iter().zip(targets) {
            score.0 += target.len().pow(2);
            for (topic, at) in target {
                let racks = self.topics[topic.0.as_u128() as usize].racks(*at);
                score.1 += usize::from(!racks.iter().any(|it| Some(&**it) == member.rack));
            }
            score.2 += target.difference(&member.previous).count();
        }
        score
    }

    /// The partitions that have subscribers, each after its topic's number.
    fn partitions(&self) -> Vec<(usize, i32)> {
        let topics = (0..self.topics.len()).filter(|&at| !self.subscribers(at).is_empty());
        let of = |topic: usize| (0..self.topics[topic].partition_count).map(move |at| (topic, at));
        topics.flat_map(of).collect()
    }

    fn best_score(
        &self,
        open: &[(usize, i32)],
        targets: &mut [PartitionSet],
    ) -> (usize, usize, usize) {
        let Some((&(topic, at), rest)) = open.split_first() else {
            return self.score(targets);
        };
        let scores = self.subscribers(topic).into_iter().map(|member| {
            targets[member].insert((id(topic), at));
            let score = self.best_score(rest, targets);
            targets[member].remove(&(id(topic), at));
            score
        });
        scores.min().unwrap()
    }
}

fn numbers(targets: &[PartitionSet], topic: usize) -> Vec<Vec<i32>> {
    let of = |target: &PartitionSet| {
        let of_topic = target.iter().filter(|it| it.0 == id(topic));
        of_topic.map(|it| it.1).collect()
    };
    targets.iter().map(of).collect()
}

fn loads(targets: &[PartitionSet]) -> Vec<usize> {
    targets.iter().map(PartitionSet::len).collect()
}

/// Previous targets overlap, and name topics and partitions that do not exist.
fn groups(
    topics_max: usize,
    size_max: usize,
    members_max: usize,
) -> impl Strategy<Value = TestGroup> {
    let topics = vec(vec("a?b?c?", 0..=size_max), 1..=topics_max);
    let subscriptions = vec(btree_set(0..topics_max, 0..=topics_max), 4);
    let partition = ((0..=topics_max).prop_map(id), -1..=size_max as i32);
    let member = (0..6usize, 0..4usize, btree_set(partition, 0..=2 * size_max));
    let members = vec(member, 0..=members_max);
    (topics, subscriptions, members, any::<bool>()).prop_map(
        |(topics, subscriptions, members, has_racks)| {
            let member = |(rack, subscription, previous): (usize, _, _)| TestConsumer {
                instance_id: None,
                rack: RACKS.get(rack).copied().filter(|_| has_racks),
                subscription,
                previous,
            };
            let topics = topics.iter().enumerate();
            TestGroup {
                topics: topics
                    .map(|(at, racks)| topic_in_racks(at, racks))
                    .collect(),
                subscriptions,
                members: members.into_iter().map(member).collect(),
            }
        },
    )
}

proptest! {
    #[test]
    fn each_partition_goes_to_one_subscriber_and_always_the_same(group in groups(6, 12, 10)) {
        for assignor in [Uniform, Range] {
            let targets = group.assign(assignor);
            prop_assert_eq!(&targets, &group.assign(assignor));
            prop_assert_eq!(targets.len(), group.members.len());
            prop_assert_eq!(loads(&targets).iter().sum::<usize>(), group.partitions().len());
            for (topic, at) in group.partitions() {
                let has_it = |&member: &usize| targets[member].contains(&(id(topic), at));
                prop_assert!(group.subscribers(topic).iter().any(has_it));
            }
        }
    }

    #[test]
    fn uniform_is_best_by_balance_then_racks_then_moves(group in groups(3, 3, 4)) {
        let mut empty = vec![PartitionSet::new(); group.members.len()];
        let best = group.best_score(&group.partitions(), &mut empty);
        prop_assert_eq!(group.score(&group.assign(Uniform)), best);
    }

    #[test]
    fn uniform_is_best_for_members_that_are_alike(mut group in groups(3, 3, 4)) {
        let mut taken = PartitionSet::new();
        for member in &mut group.members {
            (member.rack, member.subscription) = (None, 0);
            member.previous.retain(|it| taken.insert(*it));
        }
        let mut empty = vec![PartitionSet::new(); group.members.len()];
        let best = group.best_score(&group.partitions(), &mut empty);
        prop_assert_eq!(group.score(&group.assign(Uniform)), best);
    }

    #[test]
    fn no_subscriber_has_two_less_than_the_owner(group in groups(8, 30, 12)) {
        let targets = group.assign(Uniform);
        for target in &targets {
            for (topic, _) in target {
                for other in group.subscribers(topic.0.as_u128() as usize) {
                    prop_assert!(targets[other].len() + 1 >= target.len());
                }
            }
        }
    }

    #[test]
    fn uniform_leaves_its_own_result_alone(mut group in groups(6, 12, 10)) {
        let targets = group.assign(Uniform);
        group.adopt(&targets);
        prop_assert_eq!(group.assign(Uniform), targets);
    }

    #[test]
    fn only_the_share_of_a_joiner_moves(sizes in vec(0..40, 1..5), count in 1..12usize) {
        let mut group = TestGroup::new(&sizes, count);
        group.adopt(&group.assign(Uniform));
        group.members.insert(count / 2, TestConsumer::default());
        let moves = group.score(&group.assign(Uniform)).2;
        prop_assert_eq!(moves, group.partitions().len() / (count + 1));
    }

    #[test]
    fn range_balances_each_topic_and_assigns_like_topics_alike(group in groups(6, 4, 6)) {
        let targets = group.assign(Range);
        let key = |topic: usize| (group.topics[topic].partition_count, group.subscribers(topic));
        for topic in 0..group.topics.len() {
            let (owned, (size, subscribers)) = (numbers(&targets, topic), key(topic));
            for &member in &subscribers {
                let share = size as usize / subscribers.len();
                prop_assert!((share..=share + 1).contains(&owned[member].len()));
            }
            for other in (0..topic).filter(|&other| key(other) == key(topic)) {
                prop_assert_eq!(&numbers(&targets, other), &owned);
            }
        }
    }

    #[test]
    fn range_follows_the_racks_of_one_topic_as_well_as_uniform(group in groups(1, 20, 8)) {
        let [range, uniform] = [Range, Uniform].map(|it| group.score(&group.assign(it)));
        prop_assert_eq!((range.0, range.1), (uniform.0, uniform.1));
    }
}

/// KAFKA-18688
#[test]
fn a_balanced_target_stays_whoever_has_the_partitions_left_over() {
    let mut group = TestGroup::new(&[7], 3);
    let of = |numbers: &[i32]| numbers.iter().map(|&at| (id(0), at)).collect();
    let mut targets = [of(&[0, 6]), of(&[2, 3]), of(&[1, 4, 5])];
    for _ in 0..3 {
        targets.rotate_left(1);
        group.adopt(&targets);
        assert_eq!(group.assign(Uniform), targets);
    }
}

#[test]
fn uniform_spreads_each_topic_over_the_members() {
    let targets = TestGroup::new(&[3, 3, 3], 3).assign(Uniform);
    for topic in 0..3 {
        assert!(numbers(&targets, topic).iter().all(|it| it.len() == 1));
    }
}

#[test]
fn uniform_balances_through_a_long_chain_of_members() {
    let count = 5_000;
    let mut group = TestGroup::new(&vec![1; count], count).subscribing(|at| vec![at, at + 1]);
    for (at, member) in group.members.iter_mut().enumerate() {
        member.previous.insert((id(at + 1), 0));
    }
    assert_eq!(loads(&group.assign(Uniform)), vec![1; count]);
}

#[test]
fn range_gives_the_first_members_the_partitions_left_over() {
    let targets = TestGroup::new(&[5, 2], 3).assign(Range);
    assert_eq!(numbers(&targets, 0), [vec![0, 1], vec![2, 3], vec![4]]);
    assert_eq!(numbers(&targets, 1), [vec![0], vec![1], vec![]]);
}

#[test]
fn range_begins_with_the_static_members_by_instance_id() {
    let mut group = TestGroup::new(&[4], 4);
    group.members[1].instance_id = Some("z");
    group.members[3].instance_id = Some("y");
    assert_eq!(numbers(&group.assign(Range), 0), [[2], [1], [3], [0]]);
}

#[test]
fn range_leaves_its_ranges_only_for_a_better_rack() {
    let mut group = TestGroup::new(&[0, 0, 0], 2);
    group.members[0].rack = Some("a");
    group.members[1].rack = Some("b");
    group.topics = (0..3).map(|at| topic_in_racks(at, &["ab"; 4])).collect();
    assert_eq!(numbers(&group.assign(Range), 0), [[0, 1], [2, 3]]);
    group.topics[1] = topic_in_racks(1, &["b", "ab", "b", "a"]);
    assert_eq!(numbers(&group.assign(Range), 0), [[1, 3], [0, 2]]);
}
