//! What is special about consumer groups: subscriptions, the vote for an assignor, classic members.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ottla_protocol::TopicId;

use super::{LoggedGroup, ModernGroup, ModernProtocol};
use crate::common::assignment::TopicIdPartition;
use crate::common::subscriptions::Subscription;
use crate::common::topics::TopicCatalog;
use crate::config::{GroupConfig, PartitionAssignor};
use crate::record::{ClassicMembership, ConsumerProtocol, MemberValue};

pub type ConsumerGroup = ModernGroup<ConsumerProtocol>;

impl ModernProtocol for ConsumerProtocol {
    const NAME: &'static str = "consumer";
    const UNITS: &'static str = "partitions";

    fn of(logged: &LoggedGroup) -> Option<&ConsumerGroup> {
        logged.consumer()
    }

    /// An expression that is not resolved yet may match any topic.
    fn is_subscribed_to(group: &ConsumerGroup, topic: &str) -> bool {
        let mut subscriptions = group.subscriptions().iter();
        subscriptions.any(|it| group.includes(it, topic)) || group.has_unresolved_pattern()
    }

    fn is_free(group: &ConsumerGroup, member_id: &str, partition: &TopicIdPartition) -> bool {
        group.other_holders(member_id, partition).next().is_none()
    }

    fn unit_of(
        _: &ConsumerGroup,
        (_, topic_id): (&str, TopicId),
        partition: i32,
    ) -> Option<TopicIdPartition> {
        Some((topic_id, partition))
    }

    fn classic(member: &MemberValue<Self>) -> Option<&ClassicMembership> {
        member.details.classic.as_ref()
    }
}

impl ConsumerGroup {
    /// The topics of a subscription, by name and by expression; one may come twice.
    pub(crate) fn topics_of<'a>(
        &'a self,
        subscription: &'a Subscription,
    ) -> impl Iterator<Item = &'a str> {
        let matched = self.sources().get(&subscription.pattern);
        let matched = matched.into_iter().flat_map(|it| &it.topics);
        let all = subscription.topics.iter().chain(matched);
        all.map(String::as_str)
    }

    pub(crate) fn includes(&self, subscription: &Subscription, topic: &str) -> bool {
        let matched = || self.sources().get(&subscription.pattern);
        subscription.topics.contains(topic) || matched().is_some_and(|it| it.topics.contains(topic))
    }

    pub(crate) fn has_unresolved_pattern(&self) -> bool {
        let mut patterns = self.subscriptions().patterns();
        patterns.any(|pattern| !self.sources().contains_key(pattern))
    }

    /// The metadata hash of what the members subscribe to now.
    pub(crate) fn hash_in(&self, catalog: &TopicCatalog) -> i64 {
        let subscriptions = self.subscriptions().iter();
        let topics: BTreeSet<&str> = subscriptions.flat_map(|it| self.topics_of(it)).collect();
        catalog.hash(topics)
    }

    /// The assignor that most members ask for; in a tie, the first in the broker's list.
    pub(crate) fn assignor(&self, config: &GroupConfig) -> PartitionAssignor {
        let votes = |assignor: PartitionAssignor| {
            let members = self.members().values();
            let voters =
                members.filter(|it| it.details.assignor.as_deref() == Some(assignor.name()));
            voters.count()
        };
        let assignors = config.consumer_assignors.iter().copied();
        let best = assignors.min_by_key(|assignor| Reverse(votes(*assignor)));
        best.unwrap_or(PartitionAssignor::Uniform)
    }

    pub(crate) fn classic_members(&self) -> impl Iterator<Item = &ClassicMembership> {
        let members = self.members().values();
        members.filter_map(|member| member.details.classic.as_ref())
    }

    /// Whether all classic members support a protocol.
    pub(crate) fn all_support(&self, protocol: &str) -> bool {
        self.classic_members()
            .all(|member| member.protocols.iter().any(|it| it.name == protocol))
    }
}
