//! The definitions of all metrics: name, type, labels and meaning.
//!
//! /metrics has no others, and docs/metrics.md is generated from them.

use super::page::MetricType;

/// What is always the same about a metric.
#[derive(Debug)]
pub struct MetricDefinition {
    pub name: &'static str,
    pub kind: MetricType,
    /// The names of its labels; the buckets of a histogram also have `le`.
    pub labels: &'static [&'static str],
    pub help: &'static str,
}

/// The definition of the metric with this name, which has to exist.
pub(super) fn definition(name: &str) -> &'static MetricDefinition {
    let mut all = SECTIONS.iter().flat_map(|(_, metrics)| *metrics);
    let found = all.find(|metric| metric.name == name);
    found.unwrap_or_else(|| panic!("{name} is not in the catalog of metrics"))
}

/// The metrics by subject.
pub const SECTIONS: [(&str, &[MetricDefinition]); 13] = [
    ("Requests and connections", REQUESTS),
    ("Fetches", FETCHES),
    ("Cluster and partitions", PARTITIONS),
    ("The controller", CONTROLLER),
    ("Topics", TOPICS),
    ("Groups and transactions", COORDINATORS),
    ("Share groups", SHARE_GROUPS),
    ("What clients report", CLIENTS),
    ("HTTP port and schemas", HTTP),
    ("Disk", DISK),
    ("Compaction", COMPACTION),
    ("Tiered storage", TIERING),
    ("Process", PROCESS),
];

const REQUESTS: &[MetricDefinition] = &[
    counter(
        "ottla_requests_total",
        "Completed requests, with or without a response.",
    )
    .by(&["api"]),
    counter(
        "ottla_request_errors_total",
        "Error codes in responses; one response can have several.",
    )
    .by(&["api", "error"]),
    histogram(
        "ottla_request_seconds",
        "Time from the last byte of a request to its response, including the wait of a fetch for new records.",
    )
    .by(&["api"]),
    counter("ottla_request_bytes_total", "Size of completed requests.").by(&["api"]),
    counter("ottla_response_bytes_total", "Size of responses.").by(&["api"]),
    gauge(
        "ottla_request_memory_free_bytes",
        "Free memory for requests, of queued.max.request.bytes.",
    ),
    counter(
        "ottla_request_memory_waits_total",
        "Requests that had to wait for memory.",
    ),
    counter("ottla_slow_requests_total", "Requests that took longer than ottla.slow.request.ms, logged or not."),
    gauge("ottla_traces_waiting_spans", "Spans that wait to be sent to ottla.traces.endpoint; at most 4096."),
    counter("ottla_traces_dropped_spans_total", "Spans that were dropped, because too many waited or the collector did not take them."),
    gauge("ottla_connections", "Open client connections."),
    counter(
        "ottla_connections_opened_total",
        "Accepted client connections.",
    ),
    counter(
        "ottla_connections_refused_total",
        "Client connections that were closed at once because a limit was reached.",
    )
    .by(&["limit"]),
    counter(
        "ottla_connections_malformed_total",
        "Client connections that were closed because of a malformed request.",
    ),
    counter(
        "ottla_throttled_requests_total",
        "Requests after which their client had to wait, because a quota was used up.",
    )
    .by(&["quota"]),
    counter(
        "ottla_throttle_seconds_total",
        "For how long clients had to wait because a quota was used up.",
    )
    .by(&["quota"]),
    gauge(
        "ottla_quota_clients",
        "Clients whose use of quotas is remembered.",
    ),
    gauge(
        "ottla_connections_unauthenticated",
        "Connections whose clients have not authenticated yet; at most 128, then the oldest one is closed.",
    ),
    counter(
        "ottla_authentication_failures_total",
        "Client connections that were closed because the client could not authenticate.",
    )
    .by(&["reason"]),
    gauge(
        "ottla_tls_certificate_expiry_timestamp_seconds",
        "When the certificate of a listener expires, in seconds since 1970.",
    )
    .by(&["listener"]),
];

const FETCHES: &[MetricDefinition] = &[
    counter(
        "ottla_fetched_bytes_total",
        "Size of the records that clients fetched, from partitions that this broker leads or follows.",
    )
    .by(&["from"]),
    gauge(
        "ottla_fetches_waiting",
        "Fetches that wait for new records.",
    ),
    counter(
        "ottla_fetch_preferred_replica_redirects_total",
        "Partitions in fetch responses that name a preferred read replica.",
    ),
    gauge(
        "ottla_fetch_sessions",
        "Incremental fetch sessions in the cache.",
    ),
    gauge(
        "ottla_fetch_session_partitions",
        "Partitions of all fetch sessions in the cache.",
    ),
    counter(
        "ottla_fetch_session_evictions_total",
        "Fetch sessions evicted from the cache.",
    ),
];

const PARTITIONS: &[MetricDefinition] = &[
    gauge(
        "ottla_brokers_alive",
        "Brokers whose heartbeats reach this broker, including itself.",
    ),
    gauge("ottla_topics", "Topics in the cluster."),
    gauge("ottla_online_replicas", "Usable replicas on this broker."),
    gauge(
        "ottla_offline_replicas",
        "Replicas on this broker whose log cannot be used.",
    ),
    gauge(
        "ottla_leader_partitions",
        "Partitions that this broker leads.",
    ),
    gauge(
        "ottla_under_replicated_partitions",
        "Partitions that this broker leads and that have replicas which are not in sync.",
    ),
    gauge(
        "ottla_under_min_isr_partitions",
        "Partitions that this broker leads with fewer in-sync replicas than min.insync.replicas: they reject records with acks=all.",
    ),
    gauge(
        "ottla_reassigning_partitions",
        "Partitions that this broker leads and whose replicas are being reassigned.",
    ),
    gauge("ottla_online_witnesses", "Usable witnesses on this broker."),
    gauge(
        "ottla_offline_witnesses",
        "Witnesses on this broker whose log cannot be used.",
    ),
];

/// The others report 0, so that a sum over the brokers is right.
const CONTROLLER: &[MetricDefinition] = &[
    gauge(
        "ottla_controller_active",
        "1 on the broker that leads the metadata quorum. Only there are the metrics below not 0.",
    ),
    gauge(
        "ottla_controller_active_brokers",
        "Registered brokers that are in service.",
    ),
    gauge(
        "ottla_controller_fenced_brokers",
        "Registered brokers that are out of service.",
    ),
    gauge("ottla_controller_partitions", "Partitions in the cluster."),
    gauge(
        "ottla_controller_offline_partitions",
        "Partitions without a leader: they can be neither written nor read.",
    ),
    gauge(
        "ottla_controller_displaced_leaders",
        "Partitions that are led by another replica than the preferred one.",
    ),
    gauge(
        "ottla_controller_balancing_partitions",
        "Partitions that the balancer is moving.",
    ),
];

const TOPICS: &[MetricDefinition] = &[
    counter(
        "ottla_topic_produced_records_total",
        "Records that this broker was given to append, as a leader.",
    )
    .by(&["topic"]),
    counter("ottla_topic_produced_bytes_total", "Size of those records.").by(&["topic"]),
    counter(
        "ottla_topic_fetched_bytes_total",
        "Size of the records that this broker has read for consumers.",
    )
    .by(&["topic"]),
    gauge(
        "ottla_topic_log_bytes",
        "Size of the topic's replicas on this broker.",
    )
    .by(&["topic"]),
    gauge(
        "ottla_topic_omitted_topics",
        "Topics with replicas on this broker that have no metrics, because of ottla.metrics.topics.max.",
    ),
];

const COORDINATORS: &[MetricDefinition] = &[
    gauge(
        "ottla_group_lag_records",
        "Records that a group has not committed yet. Its coordinator reports them, for partitions with a committed offset and an in-sync replica on that broker.",
    )
    .by(&["group", "topic", "partition"]),
    gauge(
        "ottla_group_lag_seconds",
        "Age of the first batch that a group has not committed completely, for the same partitions.",
    )
    .by(&["group", "topic", "partition"]),
    gauge(
        "ottla_group_lag_omitted_partitions",
        "Partitions that ottla.group.lag.listed.max leaves out of the lag metrics, those with the smallest lag.",
    ),
    gauge(
        "ottla_groups",
        "Groups that this broker coordinates, measured with their lag. One that stays Reconciling has a member that does not give up its partitions.",
    )
    .by(&["type", "state"]),
    gauge(
        "ottla_group_pattern_jobs",
        "Consumer groups whose regular expressions are being matched against the topics, or wait for that.",
    ),
    gauge(
        "ottla_group_coordinator_partitions",
        "Partitions of __consumer_offsets that are open on this broker.",
    ),
    gauge(
        "ottla_transaction_coordinator_partitions",
        "Partitions of __transaction_state that are open on this broker.",
    ),
    gauge(
        "ottla_transaction_verified_producers",
        "Producers with a verified open transaction, counted for each partition that this broker leads.",
    ),
    gauge(
        "ottla_transaction_producer_connections",
        "Transactional ids whose producer's connection is tracked.",
    ),
    gauge("ottla_topology_description_bytes", "Memory for the descriptions of the topologies of streams groups, of 16 MiB."),
];

const SHARE_GROUPS: &[MetricDefinition] = &[
    gauge("ottla_share_records", "Unfinished records of a share group that this broker has looked at: acquired, waiting (for a consumer, their backoff or their key) or archiving (for their dead letter).").by(&["group", "state"]),
    counter("ottla_share_deliveries_total", "Deliveries of records by how they ended: accepted, released, rejected, expired, disconnected or closed.").by(&["group", "result"]),
    counter("ottla_share_given_up_records_total", "Records that were rejected or have reached the delivery limit.").by(&["group"]),
    gauge("ottla_share_open_breakers", "Partitions whose circuit breaker is open.").by(&["group"]),
    counter("ottla_share_dead_letter_failures_total", "Attempts to write dead letters that failed and are repeated. The log says why."),
    gauge("ottla_share_partitions", "Share partitions in memory: one for each group and each partition led here that it has fetched lately."),
    gauge("ottla_share_sessions", "Share sessions, of group.share.max.share.sessions."),
    gauge("ottla_share_session_partitions", "Partitions in all share sessions."),
    gauge("ottla_share_coordinator_partitions", "Partitions of __share_group_state with a replica here."),
];

const PUSHED_LABELS: &[&str] = &["name", "attributes", "client_id", "client_instance_id"];

const CLIENTS: &[MetricDefinition] = &[
    gauge(
        "ottla_client_gauge",
        "The last values that connected clients have pushed for a subscription (KIP-714).",
    )
    .by(PUSHED_LABELS),
    counter("ottla_client_counter_total", "The same for their counters.").by(PUSHED_LABELS),
    gauge(
        "ottla_client_series",
        "Series of these two, of ottla.telemetry.series.max.",
    ),
    counter(
        "ottla_client_omitted_samples_total",
        "Pushed values that this limit has left out.",
    ),
    gauge(
        "ottla_client_instances",
        "Connections whose clients have asked for their subscriptions.",
    ),
];

const DISK: &[MetricDefinition] = &[
    gauge(
        "ottla_log_directory_usable_bytes",
        "Free space on the volume of a log directory.",
    )
    .by(&["directory"]),
    gauge("ottla_log_directory_size_bytes", "Size of that volume.").by(&["directory"]),
    gauge(
        "ottla_log_moves",
        "Logs that are being moved to another log directory, or wait for that.",
    ),
    gauge(
        "ottla_log_directory_full",
        "1 if produce requests are rejected because the disk is full, otherwise 0.",
    ),
    gauge("ottla_log_bytes", "Size of all open logs."),
    counter(
        "ottla_log_written_bytes_total",
        "Bytes written to segments.",
    ),
    counter(
        "ottla_log_written_batches_total",
        "Record batches written to segments.",
    ),
    counter("ottla_log_writes_total", "Write calls to segments."),
    counter(
        "ottla_log_flush_rounds_total",
        "Flush rounds; each syncs everything that was written since the one before.",
    ),
    histogram("ottla_log_flush_seconds", "Duration of flush rounds."),
    counter(
        "ottla_log_flush_micros_total",
        "Old form of ottla_log_flush_seconds_sum, in microseconds.",
    ),
    counter(
        "ottla_log_scrubbed_bytes_total",
        "Bytes of logs that were read again to find corruption.",
    ),
    counter(
        "ottla_log_repaired_batches_total",
        "Corrupt batches, and those behind them, that were replaced with the data of other replicas.",
    ),
    gauge(
        "ottla_log_partition_producers_max",
        "Idempotent producers of the partition that has most of them.",
    ),
    counter(
        "ottla_log_evicted_producers_total",
        "Producers whose state was evicted before it expired, because a partition had too many.",
    ),
    counter(
        "ottla_logging_lost_lines_total",
        "Lines of the broker's own log that could not be written to standard error.",
    ),
    gauge(
        "ottla_logging_waiting_bytes",
        "Bytes of the broker's own log that are queued for standard error.",
    ),
];

const COMPACTION: &[MetricDefinition] = &[
    counter(
        "ottla_log_cleaner_passes_total",
        "Completed compactions of a log.",
    ),
    counter(
        "ottla_log_cleaner_failures_total",
        "Failed compactions of a log; they are tried again.",
    ),
    counter(
        "ottla_log_cleaner_read_bytes_total",
        "Size of the segments that compaction has rewritten, before.",
    ),
    counter(
        "ottla_log_cleaner_written_bytes_total",
        "Size of the segments that compaction has rewritten, after.",
    ),
    gauge(
        "ottla_log_cleaner_dirtiest_ratio",
        "Largest uncompacted share of any compacted log, from 0 to 1.",
    ),
    gauge(
        "ottla_log_cleaner_dirtiest_percent",
        "Old form of ottla_log_cleaner_dirtiest_ratio, from 0 to 100.",
    ),
];

const HTTP: &[MetricDefinition] = &[
    gauge(
        "ottla_http_connections",
        "Open connections to the HTTP port.",
    ),
    counter("ottla_http_responses_total", "Responses of the HTTP port.").by(&["status"]),
    gauge(
        "ottla_http_chart_series",
        "Series of single topics and groups that are kept for charts, of 1,000.",
    ),
    gauge(
        "ottla_http_streamed_pages",
        "Searches and pages of dead letters that the console is at, of 8.",
    ),
    gauge(
        "ottla_http_relayed_connections",
        "Connections that the HTTP ports of all brokers have to this one for their users, of 4,096.",
    ),
    gauge(
        "ottla_http_body_bytes",
        "Memory that the bodies of HTTP requests take, of 64 MiB.",
    ),
    gauge(
        "ottla_gateway_consumers",
        "Consumers that the gateway holds, of ottla.gateway.consumers.max.",
    ),
    counter(
        "ottla_gateway_expired_consumers_total",
        "Consumers of the gateway that were deleted because they were idle.",
    ),
    gauge(
        "ottla_gateway_reads",
        "Requests to the gateway that read records or wait for some, of 256.",
    ),
    gauge(
        "ottla_gateway_buffer_bytes",
        "Memory that records take on their way through the gateway, of 128 MiB.",
    ),
    counter(
        "ottla_gateway_produced_records_total",
        "Records that were written through the gateway.",
    ),
    counter(
        "ottla_gateway_consumed_records_total",
        "Records that were read through the gateway.",
    ),
    gauge("ottla_schemas", "Schemas in the registry."),
    gauge(
        "ottla_schemas_bytes",
        "Size of the registry, of ottla.schemas.bytes.max.",
    ),
    gauge(
        "ottla_schema_cache_bytes",
        "Size of the texts of the schemas that this broker keeps parsed, of 16 MiB.",
    ),
    counter(
        "ottla_schema_refused_batches_total",
        "Batches of producers that schema validation has refused.",
    ),
];

const TIERING: &[MetricDefinition] = &[
    gauge(
        "ottla_remote_segments",
        "Segments in the object store, of the partitions that this broker leads.",
    ),
    gauge(
        "ottla_remote_size_bytes",
        "Their size; a clone counts what it shares.",
    ),
    gauge(
        "ottla_remote_copy_lag_bytes",
        "Closed segments of those partitions that are not in the object store yet.",
    ),
    gauge(
        "ottla_remote_cache_bytes",
        "Memory for reads from the object store, of ottla.remote.cache.bytes.",
    ),
    gauge(
        "ottla_remote_store_unusable",
        "1 while the object store cannot be reached, or is not known to belong to this cluster.",
    ),
    counter("ottla_remote_requests_total", "Calls of the object store."),
    counter(
        "ottla_remote_errors_total",
        "Calls of the object store that failed or returned wrong bytes.",
    ),
    counter(
        "ottla_remote_copied_bytes_total",
        "Batches copied to the object store.",
    ),
    counter(
        "ottla_remote_fetched_bytes_total",
        "Bytes of segments read from the object store.",
    ),
    counter(
        "ottla_remote_deleted_objects_total",
        "Objects deleted from the object store.",
    ),
];

/// Those of processes have the names that Prometheus' client libraries give them.
const PROCESS: &[MetricDefinition] = &[
    gauge("ottla_build_info", "Always 1; the version is in the label.").by(&["version"]),
    counter(
        "process_cpu_seconds_total",
        "CPU time used, in user and kernel mode.",
    ),
    gauge("process_resident_memory_bytes", "Resident memory."),
    gauge(
        "process_virtual_memory_bytes",
        "Size of the address space, including mapped files.",
    ),
    gauge("process_open_fds", "Open file descriptors."),
    gauge("process_max_fds", "Limit of open file descriptors."),
    gauge(
        "process_start_time_seconds",
        "When the process started, in seconds since 1970.",
    ),
];

const fn counter(name: &'static str, help: &'static str) -> MetricDefinition {
    MetricDefinition::new(name, MetricType::Counter, help)
}

const fn gauge(name: &'static str, help: &'static str) -> MetricDefinition {
    MetricDefinition::new(name, MetricType::Gauge, help)
}

const fn histogram(name: &'static str, help: &'static str) -> MetricDefinition {
    MetricDefinition::new(name, MetricType::Histogram, help)
}

impl MetricDefinition {
    /// A metric without labels.
    pub(super) const fn new(
        name: &'static str,
        kind: MetricType,
        help: &'static str,
    ) -> MetricDefinition {
        MetricDefinition {
            name,
            kind,
            labels: &[],
            help,
        }
    }

    /// The metric with these labels.
    pub(super) const fn by(self, labels: &'static [&'static str]) -> MetricDefinition {
        MetricDefinition { labels, ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_texts_have_the_usual_form() {
        for metric in SECTIONS.iter().flat_map(|(_, metrics)| *metrics) {
            let name = metric.name;
            let is_counter = metric.kind == MetricType::Counter;
            assert_eq!(is_counter, name.ends_with("_total"), "{name}");
            assert!(metric.help.ends_with('.'), "{name}");
        }
    }
}
