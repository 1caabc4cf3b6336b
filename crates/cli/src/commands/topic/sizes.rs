//! The sizes of partitions on their leaders' disks, and their offsets.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use ottla_client::cluster::TopicMetadata;
use ottla_client::offsets::positions::lookup_offsets;
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_protocol::NodeId;

/// The partitions that have a leader, by their leaders.
pub(super) struct LedPartitions(BTreeMap<NodeId, BTreeSet<TopicPartition>>);

impl LedPartitions {
    pub(super) fn of<'a>(topics: impl IntoIterator<Item = &'a TopicMetadata>) -> LedPartitions {
        let mut led: BTreeMap<NodeId, BTreeSet<TopicPartition>> = BTreeMap::new();
        for topic in topics {
            for (number, leader) in (0..)
                .zip(&topic.partitions)
                .filter_map(|(number, it)| Some((number, it.leader?)))
            {
                led.entry(leader)
                    .or_default()
                    .insert(TopicPartition::new(topic.name.clone(), number));
            }
        }
        LedPartitions(led)
    }

    /// A size is missing if the leader does not respond, or if the user may not describe the cluster.
    pub(super) async fn sizes_bytes(&self, client: &Client) -> BTreeMap<TopicPartition, u64> {
        let admin = client.admin();
        let asked = self
            .0
            .iter()
            .map(|(leader, partitions)| admin.describe_log_dirs_of(*leader, partitions));
        join_all(asked)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .flat_map(|it| it.replica_bytes)
            .collect()
    }

    pub(super) async fn offsets(
        &self,
        client: &Client,
        spec: OffsetSpec,
    ) -> BTreeMap<TopicPartition, i64> {
        let found =
            lookup_offsets(client, &self.0.values().flatten().cloned().collect(), spec).await;
        found
            .into_iter()
            .filter_map(|(partition, it)| Some((partition, it.ok()?.offset.0)))
            .collect()
    }
}
