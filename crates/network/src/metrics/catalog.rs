//! The definitions of all metrics: name, type, labels and meaning.
//!
//! /metrics has no others, and docs/reference/metrics.md is generated from them.

mod disk;
mod growth;
mod jobs;
mod links;
mod memory;
mod metadata_log;
mod tenants;
mod tiering;
mod traffic;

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
pub const SECTIONS: [(&str, &[MetricDefinition]); 21] = [
    ("Requests and connections", REQUESTS),
    ("Fetches", FETCHES),
    ("Cluster and partitions", PARTITIONS),
    ("Controller", CONTROLLER),
    ("Metadata log", metadata_log::METADATA_LOG),
    ("Topics", TOPICS),
    ("Single partitions and moves", traffic::BY_PARTITION),
    ("Users and client IDs", traffic::BY_CLIENT),
    ("Topics that grow", growth::GROWTH),
    ("Groups and transactions", COORDINATORS),
    ("Share groups", SHARE_GROUPS),
    ("Jobs and expected offsets", jobs::JOBS),
    ("Links", links::LINKS),
    ("Tenants", tenants::TENANTS),
    ("Client metrics", CLIENTS),
    ("HTTP port and schema registry", HTTP),
    ("Disk", disk::DISK),
    ("Memory", memory::MEMORY),
    ("Compaction", COMPACTION),
    ("Tiered storage", tiering::TIERING),
    ("Process", PROCESS),
];

const REQUESTS: &[MetricDefinition] = &[
    counter(
        "ottla_requests_total",
        "Completed requests, including those that have no response.",
    )
    .by(&["api"]),
    counter(
        "ottla_request_errors_total",
        "Error codes returned in responses. One response can contain several.",
    )
    .by(&["api", "error"]),
    histogram(
        "ottla_request_seconds",
        "Time from the last byte of a request to its response, including the time a fetch waits for new records.",
    )
    .by(&["api"]),
    counter("ottla_request_bytes_total", "Bytes in completed requests.").by(&["api"]),
    counter("ottla_response_bytes_total", "Bytes in responses.").by(&["api"]),
    gauge(
        "ottla_request_memory_free_bytes",
        "Unused request memory, out of queued.max.request.bytes.",
    ),
    counter(
        "ottla_request_memory_waits_total",
        "Requests that had to wait for memory.",
    ),
    counter(
        "ottla_slow_requests_total",
        "Requests that took longer than ottla.slow.request.ms, whether or not they were logged.",
    ),
    gauge("ottla_traces_waiting_spans", "Trace spans queued for ottla.traces.endpoint (limit 4,096)."),
    counter(
        "ottla_traces_dropped_spans_total",
        "Trace spans dropped because the queue was full or the collector did not accept them.",
    ),
    gauge("ottla_connections", "Open client connections."),
    counter(
        "ottla_connections_opened_total",
        "Accepted client connections.",
    ),
    counter(
        "ottla_connections_refused_total",
        "Client connections closed immediately because a limit was reached.",
    )
    .by(&["limit"]),
    counter(
        "ottla_connections_malformed_total",
        "Client connections closed because of a malformed request.",
    ),
    counter(
        "ottla_throttled_requests_total",
        "Requests after which the client was throttled for exceeding a quota.",
    )
    .by(&["quota"]),
    counter(
        "ottla_throttle_seconds_total",
        "Total time for which clients were throttled for exceeding a quota.",
    )
    .by(&["quota"]),
    gauge(
        "ottla_quota_clients",
        "Clients with tracked quota usage.",
    ),
    gauge(
        "ottla_connections_unauthenticated",
        "Connections that have not yet authenticated (limit 256 to 4,096, by the memory budget). At the limit, a silent one is closed.",
    ),
    counter(
        "ottla_authentication_failures_total",
        "Client connections closed because authentication failed or did not finish.",
    )
    .by(&["reason"]),
    gauge(
        "ottla_tls_certificate_expiry_timestamp_seconds",
        "Expiry time of a listener's certificate, in seconds since the Unix epoch.",
    )
    .by(&["listener"]),
    gauge(
        "ottla_oauth_signing_keys",
        "Signing keys that a listener has from the authorization server. At 0, it accepts no access token.",
    )
    .by(&["listener"]),
    counter(
        "ottla_oauth_jwks_fetch_failures_total",
        "Failed attempts to fetch the signing keys (JWKS) of a listener.",
    )
    .by(&["listener"]),
    gauge(
        "ottla_kerberos_replay_cache_entries",
        "Kerberos authenticators that the broker remembers in order to reject replays. The limit is 250,000.",
    ),
];

const FETCHES: &[MetricDefinition] = &[
    counter(
        "ottla_fetched_bytes_total",
        "Bytes of records that clients fetched from this broker, as leader or as follower.",
    )
    .by(&["from"]),
    gauge("ottla_fetches_waiting", "Fetches waiting for new records."),
    counter(
        "ottla_fetch_preferred_replica_redirects_total",
        "Partitions for which a fetch response redirected the client to a preferred read replica.",
    ),
    gauge(
        "ottla_paused_readers_bytes",
        "Estimated memory of the broker's own readers that wait in the middle of a compressed batch (limit 16 to 128 MiB).",
    ),
    gauge(
        "ottla_fetch_sessions",
        "Incremental fetch sessions in the cache.",
    ),
    gauge(
        "ottla_fetch_session_partitions",
        "Partitions in all cached fetch sessions.",
    ),
    counter(
        "ottla_fetch_session_evictions_total",
        "Fetch sessions evicted from the cache.",
    ),
];

const PARTITIONS: &[MetricDefinition] = &[
    gauge(
        "ottla_brokers_alive",
        "Brokers from which this broker receives heartbeats, including itself.",
    ),
    gauge("ottla_topics", "Topics in the cluster."),
    gauge("ottla_online_replicas", "Online replicas on this broker."),
    gauge(
        "ottla_offline_replicas",
        "Replicas on this broker that are offline because their log is unusable.",
    ),
    gauge(
        "ottla_lease_renewals_waiting",
        "Partitions that wait for their turn to renew a leader lease, which an idle partition does before a lookup of its offsets. It stays above 0 while the broker is short of CPU time.",
    ),
    gauge(
        "ottla_replication_queued_partitions",
        "Partitions that wait to send records or their high watermark, counted for each follower.",
    ),
    counter(
        "ottla_replication_direct_batches_total",
        "Batches that this broker has appended as a leader on the direct path, which takes little CPU time.",
    ),
    counter(
        "ottla_replication_raft_batches_total",
        "Batches that this broker has appended as a leader on the general path, as it does while a follower catches up or the replicas change.",
    ),
    counter(
        "ottla_replication_handovers_total",
        "How often a partition that this broker leads has changed from the direct path to the general one.",
    ),
    gauge(
        "ottla_peer_delay_seconds",
        "The longest time that another broker took to respond to a heartbeat in the last 30 to 60 seconds. Outages do not count.",
    ),
    gauge(
        "ottla_scheduling_delay_seconds",
        "The longest time for which this broker's heartbeats waited for a processor in the last 30 to 60 seconds.",
    ),
    gauge(
        "ottla_peer_timeout_seconds",
        "How long the slowest other broker can be silent before it counts as dead. It grows with the two delays.",
    ),
    gauge(
        "ottla_leader_partitions",
        "Partitions that this broker leads.",
    ),
    gauge(
        "ottla_under_replicated_partitions",
        "Partitions led by this broker that have at least one out-of-sync replica.",
    ),
    gauge(
        "ottla_under_min_isr_partitions",
        "Partitions led by this broker that are below min.insync.replicas. They reject writes with acks=all.",
    ),
    gauge(
        "ottla_reassigning_partitions",
        "Partitions led by this broker that are being reassigned.",
    ),
    gauge(
        "ottla_online_witnesses",
        "Online witnesses (replicas that only vote) on this broker.",
    ),
    gauge(
        "ottla_offline_witnesses",
        "Witnesses (replicas that only vote) on this broker that are offline because their log is unusable.",
    ),
];

/// The others report 0, so that a sum over the brokers is right.
const CONTROLLER: &[MetricDefinition] = &[
    gauge(
        "ottla_controller_active",
        "1 on the active controller, which is the broker that leads the metadata quorum. All other brokers report 0 \
         for every ottla_controller_* metric.",
    ),
    gauge(
        "ottla_controller_active_brokers",
        "Registered brokers that are not fenced.",
    ),
    gauge(
        "ottla_controller_fenced_brokers",
        "Registered brokers that are fenced (out of service).",
    ),
    gauge("ottla_controller_partitions", "Partitions in the cluster."),
    gauge(
        "ottla_controller_offline_partitions",
        "Partitions that have no leader. Clients cannot read from or write to them.",
    ),
    gauge(
        "ottla_controller_displaced_leaders",
        "Partitions whose leader is not the preferred replica.",
    ),
    gauge(
        "ottla_controller_balancing_partitions",
        "Partitions that the balancer is moving.",
    ),
];

const TOPICS: &[MetricDefinition] = &[
    counter(
        "ottla_topic_produced_records_total",
        "Records that producers sent to partitions led by this broker.",
    )
    .by(&["topic"]),
    counter(
        "ottla_topic_produced_bytes_total",
        "Bytes of records that producers sent to partitions led by this broker.",
    )
    .by(&["topic"]),
    counter(
        "ottla_topic_fetched_bytes_total",
        "Bytes of records that this broker read for consumers.",
    )
    .by(&["topic"]),
    gauge(
        "ottla_topic_log_bytes",
        "Size of the topic's replicas on this broker.",
    )
    .by(&["topic"]),
    gauge(
        "ottla_topic_omitted_topics",
        "Topics on this broker that have no per-topic metrics because the limit ottla.metrics.topics.max was reached.",
    ),
];

const COORDINATORS: &[MetricDefinition] = &[
    gauge(
        "ottla_group_lag_records",
        "Consumer lag: the number of records after the group's committed offset, including deleted ones, for each partition \
         that has a committed offset. The broker that coordinates the group reports it.",
    )
    .by(&["group", "topic", "partition"]),
    gauge(
        "ottla_group_lag_seconds",
        "Age of the oldest batch of records that the group has not fully committed, by the brokers' clocks, for the same \
         partitions as ottla_group_lag_records. It is 0 if only transaction markers are left.",
    )
    .by(&["group", "topic", "partition"]),
    gauge("ottla_group_committed_offset", "The group's committed offset, for the same partitions.")
        .by(&["group", "topic", "partition"]),
    gauge(
        "ottla_group_expired_records",
        "Records that were deleted before the group committed them. The series is absent if there are none, and stays for \
         five minutes after the group has skipped them.",
    )
    .by(&["group", "topic"]),
    gauge(
        "ottla_group_uncommitted_partition_records",
        "Records in the partitions in which the group has no committed offset, for each topic in which it has one. \
         They are not part of ottla_group_lag_records. The series is absent if there are no such records.",
    )
    .by(&["group", "topic"]),
    gauge(
        "ottla_group_lag_unknown_partitions",
        "Committed partitions that are missing from the lag metrics because they have no leader, or because their \
         leader did not respond.",
    ),
    gauge(
        "ottla_group_lag_omitted_partitions",
        "Partitions left out of the lag metrics because the limit ottla.group.lag.listed.max was reached. The \
         smallest lags are left out first.",
    ),
    gauge(
        "ottla_groups",
        "Groups that this broker coordinates, counted each time lag is measured. A group that stays in the Reconciling \
         state has a member that is not releasing its partitions.",
    )
    .by(&["type", "state"]),
    gauge(
        "ottla_group_pattern_jobs",
        "Consumer groups whose regular expression subscriptions are being evaluated or are queued for evaluation.",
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
        "Producers whose open transaction the coordinator has verified, summed over the partitions that this broker leads.",
    ),
    gauge(
        "ottla_transaction_producer_connections",
        "Transactional ids for which the broker tracks the producer's connection.",
    ),
    gauge(
        "ottla_topology_description_bytes",
        "Memory used by the topology descriptions of streams groups (limit 16 MiB).",
    ),
];

const SHARE_GROUPS: &[MetricDefinition] = &[
    gauge("ottla_share_records", "Unfinished records that this broker tracks for a share group. The state is acquired, waiting (for a consumer, a backoff or an earlier record with the same key) or archiving (the dead letter is being written).").by(&["group", "state"]),
    counter("ottla_share_deliveries_total", "Deliveries of records to a share group, by result: accepted, released, rejected, expired, disconnected or closed.").by(&["group", "result"]),
    counter("ottla_share_given_up_records_total", "Records that a share consumer rejected or that reached the delivery limit.").by(&["group"]),
    gauge("ottla_share_open_breakers", "Partitions where a share group gets only trial deliveries because too many deliveries failed (the circuit breaker is open).").by(&["group"]),
    counter("ottla_share_dead_letter_failures_total", "Failed attempts to write dead letters. The broker retries them and logs the cause."),
    gauge("ottla_share_partitions", "Share partitions in memory. Each holds one share group's state for a partition that the group recently fetched from this broker."),
    gauge("ottla_share_sessions", "Open share sessions (limit group.share.max.share.sessions)."),
    gauge("ottla_share_session_partitions", "Partitions in all share sessions."),
    gauge("ottla_share_coordinator_partitions", "Partitions of __share_group_state that have a replica on this broker."),
];

const PUSHED_LABELS: &[&str] = &["name", "attributes", "client_id", "client_instance_id"];

const CLIENTS: &[MetricDefinition] = &[
    gauge(
        "ottla_client_gauge",
        "Latest gauge values that connected clients pushed for a metrics subscription (KIP-714).",
    )
    .by(PUSHED_LABELS),
    counter(
        "ottla_client_counter_total",
        "Latest counter values that connected clients pushed for a metrics subscription (KIP-714).",
    )
    .by(PUSHED_LABELS),
    gauge(
        "ottla_client_series",
        "Time series pushed by clients (limit ottla.telemetry.series.max).",
    ),
    counter(
        "ottla_client_omitted_samples_total",
        "Client metric values dropped because the limit ottla.telemetry.series.max was reached.",
    ),
    gauge(
        "ottla_client_instances",
        "Connections on which a client has requested its metrics subscriptions.",
    ),
];

const COMPACTION: &[MetricDefinition] = &[
    counter("ottla_log_cleaner_passes_total", "Completed compactions."),
    counter(
        "ottla_log_cleaner_failures_total",
        "Failed log compactions. The broker retries them.",
    ),
    counter(
        "ottla_log_cleaner_read_bytes_total",
        "Size of the segments that compaction rewrote, measured before compaction.",
    ),
    counter(
        "ottla_log_cleaner_written_bytes_total",
        "Size of the segments that compaction rewrote, measured after compaction.",
    ),
    gauge(
        "ottla_log_cleaner_dirtiest_ratio",
        "Highest uncompacted fraction of any compacted log, from 0 to 1.",
    ),
];

const HTTP: &[MetricDefinition] = &[
    gauge(
        "ottla_http_connections",
        "Open connections to the HTTP port.",
    ),
    counter("ottla_http_responses_total", "HTTP responses by status.").by(&["status"]),
    gauge(
        "ottla_http_chart_series",
        "Per-topic and per-group time series kept for the console's charts (limit 1,000).",
    ),
    gauge(
        "ottla_http_open_previews",
        "Previews of the console that can still be confirmed (limit 10,000).",
    ),
    gauge(
        "ottla_http_streamed_pages",
        "Console searches and dead-letter pages in progress (limit 8).",
    ),
    gauge(
        "ottla_http_relayed_connections",
        "Kafka connections to this broker that brokers hold open on behalf of HTTP clients (limit 4,096).",
    ),
    gauge(
        "ottla_http_body_bytes",
        "Memory used by HTTP request bodies (limit 64 MiB).",
    ),
    gauge(
        "ottla_gateway_consumers",
        "Gateway consumers on this broker (limit ottla.gateway.consumers.max).",
    ),
    counter(
        "ottla_gateway_expired_consumers_total",
        "Gateway consumers deleted because they were idle.",
    ),
    gauge(
        "ottla_gateway_idle_producers",
        "Idempotent producers that the gateway keeps for later requests (limit 100,000).",
    ),
    gauge(
        "ottla_gateway_reads",
        "Gateway requests that are reading or waiting for records (limit 256), and lookups (limit 192).",
    ),
    gauge(
        "ottla_gateway_buffer_bytes",
        "Memory used by records passing through the gateway (limit 128 MiB).",
    ),
    counter(
        "ottla_gateway_produced_records_total",
        "Records written through the gateway.",
    ),
    counter(
        "ottla_gateway_consumed_records_total",
        "Records read through the gateway.",
    ),
    gauge("ottla_schemas", "Schemas in the registry."),
    gauge(
        "ottla_schemas_bytes",
        "Size of the schema registry (limit ottla.schemas.bytes.max).",
    ),
    gauge(
        "ottla_schema_cache_bytes",
        "Estimated memory of this broker's cache of parsed schemas (limit 128 MiB).",
    ),
    counter(
        "ottla_schema_refused_batches_total",
        "Produced batches rejected by schema validation.",
    ),
];

/// Those of processes have the names that Prometheus' client libraries give them.
const PROCESS: &[MetricDefinition] = &[
    gauge("ottla_build_info", "Always 1. The label gives the version.").by(&["version"]),
    counter(
        "process_cpu_seconds_total",
        "Total user and system CPU time.",
    ),
    gauge("process_resident_memory_bytes", "Resident memory."),
    gauge(
        "process_virtual_memory_bytes",
        "Virtual memory size, including memory-mapped files.",
    ),
    gauge("process_open_fds", "Open file descriptors."),
    gauge(
        "process_max_fds",
        "Maximum number of open file descriptors.",
    ),
    gauge(
        "process_start_time_seconds",
        "Start time of the process, in seconds since the Unix epoch.",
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
