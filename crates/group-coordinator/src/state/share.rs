//! What is special about share groups: members share partitions, which have a state instead of an offset.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::TopicId;

use super::{LoggedGroup, ModernGroup, ModernProtocol};
use crate::common::assignment::TopicIdPartition;
use crate::common::topics::TopicCatalog;
use crate::record::{ShareProtocol, StatePartitions};

pub type ShareGroup = ModernGroup<ShareProtocol>;

impl ModernProtocol for ShareProtocol {
    const NAME: &'static str = "share";
    const UNITS: &'static str = "partitions";

    fn of(logged: &LoggedGroup) -> Option<&ShareGroup> {
        logged.share()
    }

    fn is_subscribed_to(group: &ShareGroup, topic: &str) -> bool {
        group
            .subscriptions()
            .iter()
            .any(|it| it.topics.contains(topic))
    }

    fn is_free(_: &ShareGroup, _: &str, _: &TopicIdPartition) -> bool {
        true
    }

    fn unit_of(
        _: &ShareGroup,
        (_, topic_id): (&str, TopicId),
        partition: i32,
    ) -> Option<TopicIdPartition> {
        Some((topic_id, partition))
    }

    fn state_name(_: &ShareGroup) -> &'static str {
        "Stable"
    }
}

impl ShareGroup {
    pub fn state_partitions(&self) -> Arc<StatePartitions> {
        self.sources().get(&()).cloned().unwrap_or_default()
    }

    pub(crate) fn subscribed_topics(&self) -> BTreeSet<&str> {
        let names = self.subscriptions().iter().flat_map(|it| &it.topics);
        names.map(String::as_str).collect()
    }

    /// The metadata hash, which also changes when partitions can be assigned that could not before.
    pub(crate) fn hash_in(&self, catalog: &TopicCatalog) -> i64 {
        let states = self.state_partitions();
        let counts = states
            .initialized
            .values()
            .map(|it| it.partitions.len() as i64);
        counts.fold(catalog.hash(self.subscribed_topics()), i64::wrapping_add)
    }
}
