//! The metrics of single partitions and clients, and of moves.

use super::{MetricDefinition, counter, gauge};

const PARTITION: &[&str] = &["topic", "partition"];
const CLIENT: &[&str] = &["user", "client_id"];

pub(super) const BY_PARTITION: &[MetricDefinition] = &[
    counter("ottla_partition_produced_bytes_total", "Bytes of records that producers sent to the partition on this broker.").by(PARTITION),
    counter("ottla_partition_fetched_bytes_total", "Bytes of records that this broker read for the partition's consumers.").by(PARTITION),
    gauge("ottla_partition_log_bytes", "Size of the partition. Only its leader reports it.").by(PARTITION),
    gauge("ottla_partition_start_offset", "The log start offset. Only the leader reports it.").by(PARTITION),
    gauge("ottla_partition_end_offset", "The high watermark, whose rate is that of the records. Only the leader reports it.").by(PARTITION),
    gauge("ottla_partition_replicas", "Replicas of the partition. Only the leader reports it.").by(PARTITION),
    gauge("ottla_partition_in_sync_replicas", "Replicas that are in sync. Only the leader reports it.").by(PARTITION),
    gauge(
        "ottla_partition_omitted_partitions",
        "Partitions that have no metrics on this broker because the limit ottla.metrics.partitions.max was reached.",
    ),
    gauge("ottla_topic_partitions", "Partitions of the topic. Only the controller reports it, for up to ottla.metrics.topics.max topics.").by(&["topic"]),
    gauge("ottla_move_remaining_bytes", "Bytes that new replicas have yet to copy from this broker."),
    gauge("ottla_move_stalled_partitions", "Partitions led by this broker whose new replica has not gained on it for 30 seconds."),
];

pub(super) const BY_CLIENT: &[MetricDefinition] = &[
    counter(
        "ottla_client_produced_bytes_total",
        "Bytes of the client's Produce requests.",
    )
    .by(CLIENT),
    counter(
        "ottla_client_fetched_bytes_total",
        "Bytes of the responses to the client's Fetch and ShareFetch requests.",
    )
    .by(CLIENT),
    counter(
        "ottla_client_throttled_seconds_total",
        "Time during which a quota or a tenant's limit held up any connection of the client.",
    )
    .by(CLIENT),
    gauge(
        "ottla_client_omitted_clients",
        "Clients that have no metrics because the limit ottla.metrics.clients.max was reached.",
    ),
];
