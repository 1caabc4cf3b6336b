//! Metrics by topic. Replicas count for themselves; a scrape adds what they have counted since the one before, so that a
//! topic's counters do not go back when one of its replicas leaves.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::partitions::{PartitionId, UsageCursor};
use ottla_network::metrics::MetricsPage;
use ottla_protocol::TopicId;
use ottla_replication::TrafficTotals;

/// Has entries only for the replicas that were open at the last scrape, and for their topics.
#[derive(Default)]
pub(super) struct TopicMetrics {
    seen: BTreeMap<PartitionId, TopicTotals>,
    totals: BTreeMap<TopicId, TopicTotals>,
    cursor: UsageCursor,
}

#[derive(Clone, Copy, Default)]
struct TopicTotals {
    traffic: TrafficTotals,
    size_bytes: u64,
}

impl TopicMetrics {
    pub(super) fn write(&mut self, broker: &BrokerContext, page: &mut MetricsPage) {
        let used = broker.partitions.used_replicas(&mut self.cursor);
        let replicas = used.replicas.into_iter();
        let counted =
            replicas.map(|(id, it)| (id, it.partition.traffic(), it.partition.log().size_bytes()));
        self.update(counted, used.are_all);
        page.sample(
            "ottla_log_bytes",
            self.totals.values().map(|it| it.size_bytes).sum::<u64>(),
        );
        let image = broker.metadata_cache.current();
        let listed_max = broker.config.observability.listed_topics_max;
        let omitted = self.totals.len().saturating_sub(listed_max);
        // The charts need no topics without traffic.
        let lists_all = page.includes("ottla_topic_log_bytes");
        let traffic = |it: &TopicTotals| it.traffic.produced_bytes + it.traffic.fetched_bytes;
        let wanted = self
            .totals
            .iter()
            .filter(|(_, it)| lists_all || traffic(it) > 0);
        let named =
            wanted.filter_map(|(id, totals)| Some((&*image.topic_by_id(*id)?.name, totals)));
        let mut topics: Vec<_> = named.collect();
        topics.sort_by_key(|(name, it)| (Reverse((traffic(it), it.size_bytes)), *name));
        topics.truncate(listed_max);
        let mut write = |name, figure: fn(&TopicTotals) -> u64| {
            let mut family = page.family(name);
            for (topic, totals) in &topics {
                family.sample(&[("topic", topic)], figure(totals));
            }
        };
        write("ottla_topic_produced_records_total", |it| {
            it.traffic.produced_records
        });
        write("ottla_topic_produced_bytes_total", |it| {
            it.traffic.produced_bytes
        });
        write("ottla_topic_fetched_bytes_total", |it| {
            it.traffic.fetched_bytes
        });
        write("ottla_topic_log_bytes", |it| it.size_bytes);
        page.sample("ottla_topic_omitted_topics", omitted);
    }

    /// If these `are_all` replicas, the others are forgotten.
    fn update(
        &mut self,
        replicas: impl Iterator<Item = (PartitionId, TrafficTotals, u64)>,
        are_all: bool,
    ) {
        let mut present = BTreeSet::new();
        for (id, traffic, size_bytes) in replicas {
            let before = self.seen.insert(
                id,
                TopicTotals {
                    traffic,
                    size_bytes,
                },
            );
            let (before, topic) = (
                before.unwrap_or_default(),
                self.totals.entry(id.0).or_default(),
            );
            topic.traffic += traffic.since(before.traffic);
            topic.size_bytes = topic.size_bytes - before.size_bytes + size_bytes;
            present.insert(id);
        }
        if are_all {
            for (id, gone) in self.seen.extract_if(.., |id, _| !present.contains(id)) {
                self.totals.entry(id.0).or_default().size_bytes -= gone.size_bytes;
            }
            self.totals
                .retain(|id, _| present.range((*id, 0)..=(*id, i32::MAX)).next().is_some());
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn counters_do_not_go_back_when_a_replica_leaves_or_is_opened_again() {
        let (mut metrics, topic) = (TopicMetrics::default(), TopicId(Uuid::from_u128(7)));
        let mut scrape = |counted: &[u64]| {
            let traffic = |produced_bytes| TrafficTotals {
                produced_bytes,
                ..TrafficTotals::default()
            };
            metrics.update(
                (0..)
                    .zip(counted)
                    .map(|(partition, bytes)| ((topic, partition), traffic(*bytes), 1)),
                true,
            );
            metrics
                .totals
                .get(&topic)
                .map(|it| (it.traffic.produced_bytes, it.size_bytes))
        };
        assert_eq!(scrape(&[100, 50]), Some((150, 2)));
        assert_eq!(scrape(&[110]), Some((160, 1)));
        assert_eq!(scrape(&[5]), Some((165, 1)));
        assert_eq!(scrape(&[]), None);
    }
}
