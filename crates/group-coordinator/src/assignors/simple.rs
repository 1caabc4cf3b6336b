//! The assignor of share groups, `simple`.
//!
//! Topics with the same subscribers are pooled. Of M members and P partitions, each partition gets ⌈M/P⌉
//! members, so that every member has a partition and every partition a member. Members keep what they had,
//! as far as that leaves all with the same number, give or take one.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::TopicId;

use crate::common::assignment::{PartitionSet, TopicIdPartition};

pub(crate) struct AssigneeSharer<'a> {
    pub(crate) topics: &'a BTreeSet<String>,
    pub(crate) previous: &'a PartitionSet,
}

/// The targets, in the order of the members. `topics` has the partitions that can be assigned, by name.
pub(crate) fn share_partitions(
    topics: &BTreeMap<&str, (TopicId, &BTreeSet<i32>)>,
    members: &[AssigneeSharer<'_>],
) -> Vec<PartitionSet> {
    let mut pools: BTreeMap<Vec<usize>, PartitionSet> = BTreeMap::new();
    for (name, (id, partitions)) in topics {
        let subscribers = (0..members.len()).filter(|at| members[*at].topics.contains(*name));
        let pool = pools.entry(subscribers.collect()).or_default();
        pool.extend(partitions.iter().map(|partition| (*id, *partition)));
    }
    let mut targets = vec![PartitionSet::new(); members.len()];
    pools.retain(|subscribers, pool| !subscribers.is_empty() && !pool.is_empty());
    for (subscribers, pool) in pools {
        let previous: Vec<_> = subscribers.iter().map(|at| members[*at].previous).collect();
        for (at, mut shares) in subscribers.into_iter().zip(share_pool(&pool, &previous)) {
            targets[at].append(&mut shares);
        }
    }
    targets
}

fn share_pool(pool: &PartitionSet, previous: &[&PartitionSet]) -> Vec<PartitionSet> {
    let members_each = previous.len().div_ceil(pool.len());
    let places = members_each * pool.len();
    let (quota, mut extras) = (places / previous.len(), places % previous.len());
    let mut taken: BTreeMap<TopicIdPartition, usize> = pool.iter().map(|it| (*it, 0)).collect();
    let mut targets = vec![PartitionSet::new(); previous.len()];
    for (target, previous) in targets.iter_mut().zip(previous) {
        for partition in previous.iter() {
            let limit = quota + usize::from(extras > 0);
            let count = taken.get_mut(partition);
            if let Some(count) = count.filter(|it| **it < members_each && target.len() < limit) {
                *count += 1;
                target.insert(*partition);
            }
        }
        extras -= usize::from(target.len() > quota);
    }
    // The emptiest member takes the emptiest partition that it does not have.
    let open = taken.into_iter().filter(|(_, count)| *count < members_each);
    let mut open: BTreeSet<(usize, TopicIdPartition)> =
        open.map(|(it, count)| (count, it)).collect();
    let mut takers: BTreeSet<(usize, usize)> = targets.iter().map(BTreeSet::len).zip(0..).collect();
    while let Some((load, at)) = takers.pop_first().filter(|(load, _)| *load <= quota) {
        let Some(&(count, partition)) = open.iter().find(|(_, it)| !targets[at].contains(it))
        else {
            continue;
        };
        open.remove(&(count, partition));
        open.extend((count + 1 < members_each).then_some((count + 1, partition)));
        targets[at].insert(partition);
        takers.insert((load + 1, at));
    }
    targets
}

#[cfg(test)]
mod tests {
    use ottla_statemachine::harness::TestRandom;
    use uuid::Uuid;

    use super::*;

    fn pool(count: usize) -> PartitionSet {
        (0..).take(count).map(|it| (TopicId::ZERO, it)).collect()
    }

    fn share(pool: &PartitionSet, previous: &[PartitionSet]) -> Vec<PartitionSet> {
        share_pool(pool, &previous.iter().collect::<Vec<_>>())
    }

    #[test]
    fn all_are_served_evenly_and_an_unchanged_group_keeps_its_assignment() {
        for seed in 0..300 {
            let mut random = TestRandom::new(seed);
            let mut targets = Vec::new();
            for _ in 0..5 {
                let pool = pool(1 + random.below(12));
                targets.resize(1 + random.below(20), PartitionSet::new());
                targets = share(&pool, &targets);
                let loads: BTreeSet<usize> = targets.iter().map(BTreeSet::len).collect();
                let (least, most) = (*loads.first().unwrap(), *loads.last().unwrap());
                assert!(least >= 1 && most - least <= 1, "seed {seed}: {targets:?}");
                for partition in &pool {
                    let sharers = targets.iter().filter(|it| it.contains(partition)).count();
                    assert!((1..=targets.len().div_ceil(pool.len())).contains(&sharers));
                }
                assert_eq!(share(&pool, &targets), targets, "seed {seed}");
            }
        }
    }

    #[test]
    fn a_joiner_takes_no_more_than_its_part() {
        let before = share(&pool(12), &vec![PartitionSet::new(); 3]);
        let after = share(&pool(12), &[&before[..], &[PartitionSet::new()]].concat());
        assert!(
            after
                .iter()
                .zip(&before)
                .all(|(now, then)| now.is_subset(then))
        );
    }

    #[test]
    fn members_get_only_the_topics_that_they_subscribe_to() {
        let (partitions, previous) = (BTreeSet::from([0]), PartitionSet::new());
        let [one, two] = [1, 2].map(|it| TopicId(Uuid::from_u128(it)));
        let topics = [("one", (one, &partitions)), ("two", (two, &partitions))];
        let names = [vec!["one", "two"], vec!["two"], vec!["other"]];
        let names = names.map(|it| it.into_iter().map(str::to_owned).collect());
        let members = names.each_ref().map(|topics| AssigneeSharer {
            topics,
            previous: &previous,
        });
        let expected = [[(one, 0), (two, 0)].into(), [(two, 0)].into(), [].into()];
        assert_eq!(share_partitions(&topics.into(), &members), expected);
    }
}
