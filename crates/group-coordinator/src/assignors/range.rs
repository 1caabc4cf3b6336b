//! The assignor `range`: each topic is cut into one contiguous range for each subscriber, and the
//! first subscribers get the partitions left over. Static members come first, by instance id, so
//! that they get the same ranges under new member ids. Previous targets do not count.
//!
//! With racks, as few partitions as possible then change hands to bring as many as possible into a
//! rack that has a replica.
//!
//! Invariant: topics with equal partition counts and equal subscribers are assigned alike.

use std::collections::BTreeMap;
use std::iter::repeat_n;
use std::sync::Arc;

use super::partitions::{AssigneeConsumer, Audience, SubscribedTopics};
use super::placement::PlacementProblem;
use super::tiers::Tier;
use crate::common::topics::TopicFacts;

/// For each topic, the member of each partition.
pub(super) fn assign(
    subscribed: &SubscribedTopics<'_>,
    members: &[AssigneeConsumer<'_>],
) -> Vec<Vec<usize>> {
    let ranks = ranks(members);
    let mut owners = vec![Vec::new(); subscribed.topics.len()];
    for ((size, audiences), numbers) in copartitioned(subscribed) {
        let audiences = audiences.iter().map(|&at| &subscribed.audiences[at]);
        let mut subscribers: Vec<_> = audiences.flat_map(|it| &it.members).copied().collect();
        subscribers.sort_unstable_by_key(|&member| ranks[member]);

        let mut places = ranges(size, subscribers.len());
        let topics: Vec<_> = numbers.iter().map(|&at| subscribed.topics[at]).collect();
        let racks: Vec<_> = subscribers.iter().map(|&at| members[at].rack).collect();
        if topics.iter().any(|topic| topic.has_racks()) && racks.iter().any(Option::is_some) {
            places = follow_racks(places, &topics, racks);
        }
        for number in numbers {
            owners[number] = places.iter().map(|&place| subscribers[place]).collect();
        }
    }
    owners
}

/// The place of each member in Kafka's order, in which strings are UTF-16.
fn ranks(members: &[AssigneeConsumer<'_>]) -> Vec<usize> {
    let mut sorted: Vec<_> = members.iter().enumerate().collect();
    sorted.sort_by_cached_key(|(_, member)| {
        let id = member.instance_id.unwrap_or(member.member_id);
        let id: Vec<u16> = id.encode_utf16().collect();
        (member.instance_id.is_none(), id)
    });
    let mut ranks = vec![0; members.len()];
    for (rank, (member, _)) in sorted.into_iter().enumerate() {
        ranks[member] = rank;
    }
    ranks
}

/// The topics by their size and their audiences.
fn copartitioned(subscribed: &SubscribedTopics<'_>) -> BTreeMap<(usize, Vec<usize>), Vec<usize>> {
    let mut audiences = vec![Vec::new(); subscribed.topics.len()];
    for (at, audience) in subscribed.audiences.iter().enumerate() {
        for &topic in &audience.topics {
            audiences[topic].push(at);
        }
    }
    let mut alike = BTreeMap::<_, Vec<usize>>::new();
    for (topic, key) in subscribed.sizes().into_iter().zip(audiences).enumerate() {
        alike.entry(key).or_default().push(topic);
    }
    alike
}

/// For each partition, the place of its member among the subscribers.
fn ranges(size: usize, subscriber_count: usize) -> Vec<usize> {
    let length = |place| size / subscriber_count + usize::from(place < size % subscriber_count);
    let places = (0..subscriber_count).flat_map(|place| repeat_n(place, length(place)));
    places.collect()
}

/// Treats the topics as one, and the ranges as its previous assignment.
fn follow_racks(
    ranges: Vec<usize>,
    topics: &[&TopicFacts],
    member_racks: Vec<Option<&str>>,
) -> Vec<usize> {
    let partitions = (0..).take(ranges.len());
    let racks: Vec<_> = partitions.map(|at| best_racks(topics, at)).collect();
    let members: Vec<_> = (0..member_racks.len()).collect();
    let problem = PlacementProblem {
        topic_count: 1,
        partitions: racks.iter().map(|racks| (0, &racks[..])).collect(),
        member_racks,
        audiences: &[Audience {
            topics: vec![0],
            members: members.clone(),
        }],
        tiers: vec![Tier {
            members,
            partition_count: ranges.len(),
        }],
        previous: ranges.into_iter().enumerate().collect(),
    };
    problem.solve()
}

/// The racks that have this partition of the most topics.
fn best_racks(topics: &[&TopicFacts], partition: i32) -> Vec<Arc<str>> {
    let mut counts = BTreeMap::<_, usize>::new();
    for rack in topics.iter().flat_map(|topic| topic.racks(partition)) {
        *counts.entry(rack).or_default() += 1;
    }
    let most = counts.values().max();
    let best = counts.iter().filter(|(_, count)| Some(*count) == most);
    best.map(|(rack, _)| Arc::clone(rack)).collect()
}
