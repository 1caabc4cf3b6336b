//! The target assignment of a consumer group.
//!
//! Invariant: each partition of a subscribed topic goes to exactly one member that subscribes to
//! it, whatever the previous targets say.

use std::collections::BTreeMap;

use ottla_protocol::types::TopicId;

use super::{range, uniform};
use crate::common::assignment::PartitionSet;
use crate::common::topics::TopicFacts;
use crate::config::PartitionAssignor;

/// A member of a consumer group, as assignors see it.
#[derive(Clone, Copy, Debug)]
pub struct AssigneeConsumer<'a> {
    pub member_id: &'a str,
    pub instance_id: Option<&'a str>,
    pub rack: Option<&'a str>,
    /// An index into the subscriptions.
    pub subscription: usize,
    /// Its previous target.
    pub previous: &'a PartitionSet,
}

/// The target of each member, in their order. A subscription names each topic once. Members with
/// equal subscriptions should share one: the time grows with the total length of those in use.
pub fn assign_partitions(
    assignor: PartitionAssignor,
    subscriptions: &[Vec<&TopicFacts>],
    members: &[AssigneeConsumer<'_>],
) -> Vec<PartitionSet> {
    let subscribed = SubscribedTopics::new(subscriptions, members);
    let owners = match assignor {
        PartitionAssignor::Uniform => uniform::assign(&subscribed, members),
        PartitionAssignor::Range => range::assign(&subscribed, members),
    };
    let mut targets = vec![Vec::new(); members.len()];
    for (topic, owners) in subscribed.topics.iter().zip(owners) {
        for (partition, owner) in (0..).zip(owners) {
            targets[owner].push((topic.id, partition));
        }
    }
    targets.into_iter().map(PartitionSet::from_iter).collect()
}

/// The topics that have subscribers, numbered.
#[derive(Default)]
pub(super) struct SubscribedTopics<'a> {
    pub topics: Vec<&'a TopicFacts>,
    pub numbers: BTreeMap<TopicId, usize>,
    pub audiences: Vec<Audience>,
}

/// The members that have one subscription.
pub(super) struct Audience {
    /// Sorted.
    pub topics: Vec<usize>,
    /// Not empty.
    pub members: Vec<usize>,
}

impl<'a> SubscribedTopics<'a> {
    fn new(subscriptions: &[Vec<&'a TopicFacts>], members: &[AssigneeConsumer<'_>]) -> Self {
        let mut by_subscription = BTreeMap::<usize, Vec<usize>>::new();
        for (at, member) in members.iter().enumerate() {
            let audience = by_subscription.entry(member.subscription).or_default();
            audience.push(at);
        }
        let mut subscribed = Self::default();
        for (subscription, members) in by_subscription {
            let topics = subscriptions.get(subscription).into_iter().flatten();
            let mut topics: Vec<_> = topics.map(|topic| subscribed.number(topic)).collect();
            topics.sort_unstable();
            subscribed.audiences.push(Audience { topics, members });
        }
        subscribed
    }

    fn number(&mut self, topic: &'a TopicFacts) -> usize {
        *self.numbers.entry(topic.id).or_insert_with(|| {
            self.topics.push(topic);
            self.topics.len() - 1
        })
    }

    /// The number of partitions of each topic.
    pub(super) fn sizes(&self) -> Vec<usize> {
        let size = |topic: &&TopicFacts| usize::try_from(topic.partition_count).unwrap_or(0);
        self.topics.iter().map(size).collect()
    }
}

#[cfg(test)]
mod tests;
