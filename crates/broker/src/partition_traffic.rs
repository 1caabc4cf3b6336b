//! The traffic of single partitions, for the metrics and for `ottla top`. Those with the most are kept.

use std::cmp::Reverse;
use std::sync::Arc;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::leader::find_leader;
use ottla_broker_state::metadata_runner::METADATA_GROUP_ID;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::metrics::MetricsPage;
use ottla_protocol::extensions::traffic_report::{REPORTED_ROWS_MAX, TrafficCounts, TrafficReport};
use ottla_replication::Partition;

struct ListedPartition<'a> {
    topic: &'a TopicImage,
    number: i32,
    replica: Partition,
    counts: TrafficCounts,
}

/// At most so many of the partitions that have had traffic here or are `wanted`, and the number of the others.
fn largest<'a>(
    broker: &BrokerContext,
    image: &'a MetadataImage,
    count_max: usize,
    is_wanted: fn(&Partition) -> bool,
) -> (Vec<ListedPartition<'a>>, usize) {
    let replicas = broker.partitions.open_replicas_by_id().into_iter();
    let listed = replicas.filter_map(|((topic_id, number), replica)| {
        let traffic = replica.partition.traffic();
        let counts = TrafficCounts {
            produced_bytes: traffic.produced_bytes,
            fetched_bytes: traffic.fetched_bytes,
            produced_records: traffic.produced_records,
            throttled_ms: 0,
        };
        (counts.bytes() > 0 || is_wanted(&replica.partition)).then_some(ListedPartition {
            topic: image.topic_by_id(topic_id)?,
            number,
            replica: replica.partition,
            counts,
        })
    });
    let mut listed = Vec::from_iter(listed);
    listed.sort_by_key(|it| (Reverse(it.counts.bytes()), &*it.topic.name, it.number));
    let omitted = listed.len().saturating_sub(count_max);
    listed.truncate(count_max);
    (listed, omitted)
}

pub(crate) fn report(broker: &BrokerContext) -> TrafficReport {
    let image = broker.metadata_cache.current();
    let (partitions, omitted) = largest(broker, &image, REPORTED_ROWS_MAX, |_| false);
    let (clients, omitted_clients) = broker.metrics.clients.largest(REPORTED_ROWS_MAX);
    let named = |it: &ListedPartition<'_>| ((it.topic.name.to_string(), it.number), it.counts);
    TrafficReport {
        partitions: partitions.iter().map(named).collect(),
        clients,
        omitted: omitted + omitted_clients,
    }
}

pub(crate) fn write_metrics(broker: &Arc<BrokerContext>, page: &mut MetricsPage) {
    if !page.includes("ottla_partition_log_bytes") {
        return;
    }
    let (image, limits) = (
        broker.metadata_cache.current(),
        &broker.config.observability,
    );
    let (listed, omitted) = largest(
        broker,
        &image,
        limits.listed_partitions_max,
        Partition::is_leader,
    );
    let mut write = |name: &str, figure: &dyn Fn(&ListedPartition<'_>) -> Option<u64>| {
        let mut family = page.family(name);
        for it in listed
            .iter()
            .filter(|it| name.ends_with("_total") || it.replica.is_leader())
        {
            if let Some(value) = figure(it) {
                let number = it.number.to_string();
                family.sample(&[("topic", &it.topic.name), ("partition", &number)], value);
            }
        }
    };
    write("ottla_partition_produced_bytes_total", &|it| {
        Some(it.counts.produced_bytes)
    });
    write("ottla_partition_fetched_bytes_total", &|it| {
        Some(it.counts.fetched_bytes)
    });
    write("ottla_partition_log_bytes", &|it| {
        Some(it.replica.log().size_bytes())
    });
    write("ottla_partition_start_offset", &|it| {
        it.replica.watermarks().log_start_offset.0.try_into().ok()
    });
    write("ottla_partition_end_offset", &|it| {
        it.replica.watermarks().high_watermark.0.try_into().ok()
    });
    write("ottla_partition_replicas", &|it| {
        Some(it.topic.partition(it.number)?.replicas.len() as u64)
    });
    write("ottla_partition_in_sync_replicas", &|it| {
        Some(find_leader(broker, it.topic, it.number)?.in_sync.len() as u64)
    });
    page.sample("ottla_partition_omitted_partitions", omitted);
    let controller = broker.peers.leader(METADATA_GROUP_ID);
    let is_controller = controller.is_some_and(|it| it.node == broker.node_id);
    let mut counts = page.family("ottla_topic_partitions");
    let topics = image.topics().take_while(|_| is_controller);
    for topic in topics.take(limits.listed_topics_max) {
        counts.sample(&[("topic", &topic.name)], topic.partitions.len());
    }
    let copies = broker.statuses.copies.report();
    let remaining_bytes: u64 = copies.iter().map(|it| it.remaining_bytes).sum();
    page.sample("ottla_move_remaining_bytes", remaining_bytes);
    page.sample(
        "ottla_move_stalled_partitions",
        copies.iter().filter(|it| it.is_stalled).count(),
    );
}
