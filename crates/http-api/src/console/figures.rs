//! What is not in the image: leaders, and what only they know. Leaders are asked only about the rows that are shown
//! or sorted, and a page does without those that do not answer soon.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, join3};
use maud::Html;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::leader::find_serving_leader;
use ottla_client::offsets::positions::lookup_offsets;
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_metadata::image::TopicImage;
use ottla_protocol::NodeId;
use tokio::time::timeout;

use super::visit::PageRequest;
use super::widgets::{Tone, badge};

const ANSWER_TIME_MAX: Duration = Duration::from_secs(3);
/// For one page. Sums that need more are not shown.
const ASKED_PARTITIONS_MAX: usize = 20_000;

/// The worst is first.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum PartitionHealth {
    Offline,
    UnderReplicated,
    Moving,
    Healthy,
}

/// A partition as this broker has heard of it.
pub(super) struct PartitionStatus {
    pub(super) number: i32,
    pub(super) leader: Option<NodeId>,
    pub(super) in_sync: Arc<[NodeId]>,
    pub(super) health: PartitionHealth,
}

/// Of the leaders' logs.
pub(super) struct LogFigures {
    pub(super) starts: BTreeMap<TopicPartition, i64>,
    pub(super) ends: BTreeMap<TopicPartition, i64>,
    /// Only for those who may describe the cluster.
    pub(super) sizes_bytes: BTreeMap<TopicPartition, u64>,
}

/// Partitions by their leaders, so that a broker which does not answer holds up only its own.
pub(super) struct LedPartitions(BTreeMap<NodeId, BTreeSet<TopicPartition>>);

impl PartitionHealth {
    pub(super) fn of_topic(visit: &PageRequest, topic: &TopicImage) -> PartitionHealth {
        let worst = partition_statuses(visit, topic).map(|it| it.health).min();
        worst.unwrap_or(PartitionHealth::Healthy)
    }

    pub(super) fn badge(self) -> Html {
        match self {
            PartitionHealth::Offline => badge(Tone::Bad, "No leader"),
            PartitionHealth::UnderReplicated => badge(Tone::Warning, "Under-replicated"),
            PartitionHealth::Moving => badge(Tone::Plain, "Moving"),
            PartitionHealth::Healthy => badge(Tone::Good, "Healthy"),
        }
    }
}

pub(super) fn partition_statuses<'a>(
    visit: &'a PageRequest,
    topic: &'a TopicImage,
) -> impl Iterator<Item = PartitionStatus> + 'a {
    topic.partitions.iter().zip(0..).map(|(partition, number)| {
        let leader = find_serving_leader(visit.broker(), topic, number);
        let is_expected =
            |it: &&NodeId| !partition.adding.contains(it) && !partition.removing.contains(it);
        let mut expected = partition.replicas.iter().filter(is_expected);
        let health = match &leader {
            None => PartitionHealth::Offline,
            Some(leader) if expected.any(|it| !leader.in_sync.contains(it)) => {
                PartitionHealth::UnderReplicated
            }
            Some(_) if partition.is_being_reassigned() => PartitionHealth::Moving,
            Some(_) => PartitionHealth::Healthy,
        };
        PartitionStatus {
            number,
            leader: leader.as_ref().map(|it| it.node),
            in_sync: leader.map(|it| it.in_sync).unwrap_or_default(),
            health,
        }
    })
}

pub(super) fn partitions_of(topic: &TopicImage) -> impl Iterator<Item = TopicPartition> + '_ {
    let numbers = (0..).take(topic.partitions.len());
    numbers.map(|number| TopicPartition::new(Arc::clone(&topic.name), number))
}

/// `None` if it takes too long or fails.
pub(super) async fn soon<T, E>(asking: impl Future<Output = Result<T, E>>) -> Option<T> {
    timeout(ANSWER_TIME_MAX, asking).await.ok()?.ok()
}

impl LedPartitions {
    pub(super) fn find(
        visit: &PageRequest,
        partitions: impl Iterator<Item = TopicPartition>,
    ) -> LedPartitions {
        let mut led: BTreeMap<NodeId, BTreeSet<TopicPartition>> = BTreeMap::new();
        for it in partitions.take(ASKED_PARTITIONS_MAX) {
            let topic = visit.image.topic(&it.topic);
            let leader =
                topic.and_then(|topic| find_serving_leader(visit.broker(), topic, it.partition));
            if let Some(leader) = leader {
                led.entry(leader.node).or_default().insert(it);
            }
        }
        LedPartitions(led)
    }

    pub(super) async fn figures(&self, visit: &PageRequest) -> LogFigures {
        let starts = self.offsets(visit, OffsetSpec::Earliest);
        let ends = self.offsets(visit, OffsetSpec::Latest);
        let (starts, ends, sizes_bytes) = join3(starts, ends, self.sizes_bytes(visit)).await;
        LogFigures {
            starts,
            ends,
            sizes_bytes,
        }
    }

    pub(super) async fn offsets(
        &self,
        visit: &PageRequest,
        spec: OffsetSpec,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut asked = Vec::new();
        for partitions in self.0.values() {
            asked.push(timeout(
                ANSWER_TIME_MAX,
                lookup_offsets(visit.client(), partitions, spec),
            ));
        }
        let responses = join_all(asked).await.into_iter().flatten().flatten();
        responses
            .filter_map(|(partition, it)| Some((partition, it.ok()?.offset.0)))
            .collect()
    }

    async fn sizes_bytes(&self, visit: &PageRequest) -> BTreeMap<TopicPartition, u64> {
        if !visit.may_administer(Operation::Describe) {
            return BTreeMap::new();
        }
        let (admin, mut asked) = (visit.client().admin(), Vec::new());
        for (leader, partitions) in &self.0 {
            asked.push(soon(admin.describe_log_dirs_of(*leader, partitions)));
        }
        let directories = join_all(asked).await.into_iter().flatten().flatten();
        directories.flat_map(|it| it.replica_bytes).collect()
    }
}

impl LogFigures {
    /// The offsets between start and end. Compaction and transactions leave fewer records.
    pub(super) fn records(&self, partition: &TopicPartition) -> Option<i64> {
        Some((self.ends.get(partition)? - self.starts.get(partition)?).max(0))
    }

    /// `None` unless all partitions are known.
    pub(super) fn records_of(&self, topic: &TopicImage) -> Option<i64> {
        partitions_of(topic).map(|it| self.records(&it)).sum()
    }

    pub(super) fn size_bytes_of(&self, topic: &TopicImage) -> Option<u64> {
        partitions_of(topic)
            .map(|it| self.sizes_bytes.get(&it).copied())
            .sum()
    }
}
