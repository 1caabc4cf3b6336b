//! The metrics of the broker's components that are collected at a scrape.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::fetch_session::FetchSessionCache;
use ottla_broker_state::leader::find_leader;
use ottla_broker_state::loggers::LogWriterStats;
use ottla_broker_state::metadata_runner::METADATA_GROUP_ID;
use ottla_network::metrics::{HistogramSnapshot, MetricsPage, write_kafka_names};
use ottla_network::server::SocketServer;
use ottla_protocol::Offset;
use ottla_replication::CleanerStats;
use ottla_storage::{DiskCondition, LogDir, LogDirSet, LogDirStats, VolumeSpace};
use parking_lot::Mutex;

use super::topic_metrics::TopicMetrics;
use crate::observer::RequestObserver;
use crate::{memory_monitor, partition_traffic};

/// Registers the collector. It has weak references to the components, so that it does not keep them alive.
pub(super) fn register(
    broker: &Arc<BrokerContext>,
    network: &Arc<SocketServer>,
    cleaner: Arc<CleanerStats>,
    observer: Arc<RequestObserver>,
) {
    let (weak_broker, weak_network) = (Arc::downgrade(broker), Arc::downgrade(network));
    let directories = broker.storage.directories.clone();
    let has_kafka_names = broker.config.observability.has_kafka_names;
    let topics = Mutex::new(TopicMetrics::default());
    let in_sync = Mutex::new(InSyncCounts::default());
    broker.metrics.register_collector(move |page| {
        if let (Some(broker), Some(network)) = (weak_broker.upgrade(), weak_network.upgrade()) {
            in_sync.lock().write(&broker, page);
            topics.lock().write(&broker, page);
            collect_groups(&broker, page);
            // The charts have none of the rest, much of which visits every partition.
            if !page.includes("ottla_online_replicas") {
                return collect_log_directories(&directories, page);
            }
            collect_broker(&broker, page);
            collect_controller(&broker, page);
            broker.write_metadata_log_metrics(page);
            partition_traffic::write_metrics(&broker, page);
            let clients_max = broker.config.observability.listed_clients_max;
            broker.metrics.clients.write(page, clients_max);
            broker.write_growth_metrics(page);
            broker.clients.telemetry.write_metrics(page);
            broker.write_tiering_metrics(page);
            broker.write_tenant_metrics(page);
            broker
                .schemas
                .write_metrics(&broker.metadata_cache.current(), page);
            page.sample("ottla_quota_clients", broker.clients.quotas.clients());
            collect_logging(broker.loggers.writer_stats(), page);
            memory_monitor::write_metrics(&broker, &network, page);
            let free_bytes = network.memory().available_bytes() as u64;
            page.sample("ottla_request_memory_free_bytes", free_bytes);
            page.sample(
                "ottla_http_relayed_connections",
                network.relayed_connections(),
            );
            let unauthenticated = network.unauthenticated_connections();
            page.sample("ottla_connections_unauthenticated", unauthenticated);
        }
        collect_log_directories(&directories, page);
        collect_disk_conditions(&directories, page);
        collect_cleaner(&cleaner, page);
        observer.write_metrics(page);
        if has_kafka_names {
            write_kafka_names(page);
        }
    });
}

fn collect_broker(broker: &BrokerContext, page: &mut MetricsPage) {
    let ((open, offline), witnesses) =
        (broker.partitions.count(), broker.storage.witnesses.count());
    let image = broker.metadata_cache.current();
    let gauges = [
        ("ottla_topics", image.topic_count()),
        ("ottla_online_replicas", open),
        ("ottla_offline_replicas", offline),
        ("ottla_online_witnesses", witnesses.0),
        ("ottla_offline_witnesses", witnesses.1),
        (
            "ottla_saved_logs",
            broker.storage.recovery.saved_log_count(),
        ),
        ("ottla_log_moves", broker.storage.log_mover.moves().len()),
        (
            "ottla_group_coordinator_partitions",
            broker.groups.coordinators.count(),
        ),
        (
            "ottla_transaction_coordinator_partitions",
            broker.transactions.coordinators.count(),
        ),
        (
            "ottla_transaction_verified_producers",
            broker.transactions.verifier.tracked_count(),
        ),
        (
            "ottla_transaction_producer_connections",
            broker.transactions.producer_connections.known(),
        ),
        (
            "ottla_lease_renewals_waiting",
            broker.partitions.waiting_lease_renewals(),
        ),
        (
            "ottla_replication_queued_partitions",
            broker.peers.queued_for_followers(),
        ),
        ("ottla_leader_partitions", broker.partitions.leader_count()),
        (
            "ottla_brokers_alive",
            image.brokers().filter(|it| broker.is_alive(it.id)).count(),
        ),
        (
            "ottla_group_pattern_jobs",
            broker.groups.pattern_resolver.job_count(),
        ),
        (
            "ottla_fetches_waiting",
            broker.fetches.purgatory.waiting_count(),
        ),
    ];
    for (name, value) in gauges {
        page.sample(name, value as u64);
    }
    let appends = broker.partitions.append_counters();
    for (name, counter) in [
        (
            "ottla_replication_direct_batches_total",
            &appends.direct_batches,
        ),
        (
            "ottla_replication_raft_batches_total",
            &appends.raft_batches,
        ),
        ("ottla_replication_handovers_total", &appends.handovers),
    ] {
        page.sample(name, counter.load(std::sync::atomic::Ordering::Relaxed));
    }
    let delays = broker.peers.delays().report();
    let response_time = delays.slowest_peer.map(|it| it.1).unwrap_or_default();
    page.sample("ottla_peer_delay_seconds", response_time.as_secs_f64());
    page.sample(
        "ottla_scheduling_delay_seconds",
        delays.own_stall.as_secs_f64(),
    );
    page.sample("ottla_peer_timeout_seconds", delays.timeout.as_secs_f64());
    let caches = &broker.fetches.sessions;
    page.sample(
        "ottla_fetch_sessions",
        caches.sum(FetchSessionCache::sessions),
    );
    page.sample(
        "ottla_fetch_session_partitions",
        caches.sum(FetchSessionCache::partitions),
    );
    page.sample(
        "ottla_fetch_session_evictions_total",
        caches.sum(FetchSessionCache::evictions),
    );
    page.sample(
        "ottla_paused_readers_bytes",
        broker.fetches.readers.paused_bytes(),
    );
}

/// The partitions that this broker leads without all replicas, without enough of them, or while they are reassigned.
#[derive(Default)]
struct InSyncCounts {
    /// The versions of the metadata, of the leaders and of the table of replicas for which the counts hold.
    versions: Option<(Offset, u64, u64)>,
    under_replicated: u64,
    under_min_isr: u64,
    reassigning: u64,
}

impl InSyncCounts {
    fn write(&mut self, broker: &BrokerContext, page: &mut MetricsPage) {
        let versions = Some((
            broker.metadata_cache.end_offset(),
            *broker.peers.leaders().watch().borrow(),
            *broker.partitions.changes().borrow(),
        ));
        // A topic's new settings reach its replicas a moment after the metadata, so only the charts use old counts.
        if self.versions != versions || page.includes("ottla_under_min_isr_partitions") {
            *self = InSyncCounts {
                versions,
                ..InSyncCounts::default()
            };
            self.count(broker);
        }
        page.sample("ottla_under_replicated_partitions", self.under_replicated);
        page.sample("ottla_under_min_isr_partitions", self.under_min_isr);
        page.sample("ottla_reassigning_partitions", self.reassigning);
    }

    fn count(&mut self, broker: &BrokerContext) {
        let image = broker.metadata_cache.current();
        for ((topic_id, number), replica) in broker.partitions.open_replicas_by_id() {
            let topic = image.topic_by_id(topic_id);
            let Some(topic) = topic.filter(|_| replica.partition.is_leader()) else {
                continue;
            };
            let assigned = topic.partition(number);
            let replicas = assigned.map_or(0, |it| it.target_members().count());
            let leader = find_leader(broker, topic, number);
            let in_sync = leader.map_or(0, |leader| leader.in_sync.len());
            self.reassigning += u64::from(assigned.is_some_and(|it| it.is_being_reassigned()));
            self.under_replicated += u64::from(in_sync < replicas);
            self.under_min_isr +=
                u64::from(in_sync < replica.settings.min_insync_replicas(replicas));
        }
    }
}

fn collect_controller(broker: &BrokerContext, page: &mut MetricsPage) {
    let controller = broker.peers.leader(METADATA_GROUP_ID);
    let is_active = controller.is_some_and(|it| it.node == broker.node_id);
    let image = if is_active {
        broker.metadata_cache.current()
    } else {
        Arc::default()
    };
    let (mut partitions, mut offline, mut displaced, mut balancing) = (0, 0, 0, 0);
    for topic in image.topics() {
        for (partition, number) in topic.partitions.iter().zip(0..) {
            let leader = find_leader(broker, topic, number).map(|it| it.node);
            partitions += 1;
            offline += usize::from(leader.is_none());
            displaced +=
                usize::from(leader.is_some() && leader.as_ref() != partition.replicas.first());
            balancing += usize::from(!partition.added_by_balancer().is_empty());
        }
    }
    let fenced = image.brokers().filter(|it| it.fenced).count();
    page.sample("ottla_controller_active", u8::from(is_active));
    page.sample(
        "ottla_controller_active_brokers",
        image.brokers().count() - fenced,
    );
    page.sample("ottla_controller_fenced_brokers", fenced);
    page.sample("ottla_controller_partitions", partitions);
    page.sample("ottla_controller_offline_partitions", offline);
    page.sample("ottla_controller_displaced_leaders", displaced);
    page.sample("ottla_controller_balancing_partitions", balancing);
}

fn collect_groups(broker: &BrokerContext, page: &mut MetricsPage) {
    page.sample(
        "ottla_share_coordinator_partitions",
        broker.share.coordinators.count(),
    );
    broker
        .share
        .manager
        .write_metrics(page, broker.config.lags.listed_max);
    page.sample(
        "ottla_topology_description_bytes",
        broker.groups.topology_descriptions.size_bytes(),
    );
    if broker.config.lags.listed_max > 0 {
        broker.groups.lag_meter.latest().write(page);
    }
}

fn collect_logging(lines: &LogWriterStats, page: &mut MetricsPage) {
    page.sample("ottla_logging_lost_lines_total", lines.lost_lines.get());
    page.sample(
        "ottla_logging_waiting_bytes",
        lines.waiting_bytes.load(Ordering::Relaxed),
    );
}

fn collect_cleaner(cleaner: &CleanerStats, page: &mut MetricsPage) {
    let counters = [
        ("ottla_log_cleaner_passes_total", &cleaner.passes),
        ("ottla_log_cleaner_read_bytes_total", &cleaner.read_bytes),
        (
            "ottla_log_cleaner_written_bytes_total",
            &cleaner.written_bytes,
        ),
        ("ottla_log_cleaner_failures_total", &cleaner.failures),
    ];
    for (name, value) in counters {
        page.sample(name, value.load(Ordering::Relaxed));
    }
    let dirtiest_percent = cleaner.dirtiest_percent.load(Ordering::Relaxed);
    page.sample(
        "ottla_log_cleaner_dirtiest_ratio",
        dirtiest_percent as f64 / 100.0,
    );
}

fn collect_log_directories(directories: &LogDirSet, page: &mut MetricsPage) {
    let stats = directories
        .iter()
        .map(LogDir::stats)
        .fold(LogDirStats::default(), LogDirStats::plus);
    let mut volumes = |name, figure: fn(VolumeSpace) -> u64| {
        let mut family = page.family(name);
        for directory in directories.iter() {
            if let Some(volume) = directory.last_volume() {
                family.sample(
                    &[("directory", &directory.path().to_string_lossy())],
                    figure(volume),
                );
            }
        }
    };
    volumes("ottla_log_directory_usable_bytes", |it| it.usable_bytes);
    volumes("ottla_log_directory_size_bytes", |it| it.total_bytes);
    let samples = [
        ("ottla_log_written_bytes_total", stats.written_bytes),
        ("ottla_log_written_batches_total", stats.written_frames),
        ("ottla_log_writes_total", stats.writes),
        ("ottla_log_flush_rounds_total", stats.flush_rounds),
        ("ottla_log_scrubbed_bytes_total", stats.checked_bytes),
        ("ottla_log_repaired_batches_total", stats.repaired_frames),
        ("ottla_log_evicted_producers_total", stats.evicted_producers),
        ("ottla_log_evicted_files_total", stats.evicted_files),
        ("ottla_wal_size_bytes", stats.wal.size_bytes),
        ("ottla_wal_used_bytes", stats.wal.used_bytes),
        ("ottla_wal_written_bytes_total", stats.wal.written_bytes),
        ("ottla_wal_checkpoints_total", stats.wal.checkpoints),
        ("ottla_wal_overflows_total", stats.wal.overflows),
    ];
    for (name, value) in samples {
        page.sample(name, value);
    }
    page.sample(
        "ottla_background_delay_seconds_total",
        stats.background_delay.as_secs_f64(),
    );
    page.histogram("ottla_log_flush_seconds", &flush_durations(&stats));
    page.sample("ottla_log_partition_producers_max", stats.max_producers);
    page.sample(
        "ottla_log_directory_full",
        u8::from(directories.iter().any(LogDir::is_full)),
    );
}

fn collect_disk_conditions(directories: &LogDirSet, page: &mut MetricsPage) {
    let mut gauge = |name, value: fn(DiskCondition) -> f64| {
        let mut family = page.family(name);
        for directory in directories.iter() {
            let path = directory.path().to_string_lossy();
            family.sample(&[("directory", &path)], value(directory.condition()));
        }
    };
    gauge("ottla_log_directory_offline", |it| {
        f64::from(it == DiskCondition::Failed)
    });
    gauge("ottla_log_directory_slow", |it| {
        f64::from(matches!(it, DiskCondition::Slow { .. }))
    });
    gauge("ottla_log_directory_stalled_seconds", |it| match it {
        DiskCondition::Stalled { waited } => waited.as_secs_f64(),
        DiskCondition::Healthy | DiskCondition::Slow { .. } | DiskCondition::Failed => 0.0,
    });
}

/// The duration of flush rounds; each bucket's bound is twice that of the one before.
fn flush_durations(stats: &LogDirStats) -> HistogramSnapshot {
    let seconds = |micros: u64| Duration::from_micros(micros).as_secs_f64();
    let last = stats.flush_micros_log2.len() - 1;
    HistogramSnapshot {
        bounds_seconds: (0..last).map(|power| seconds(1 << power)).collect(),
        counts: stats.flush_micros_log2.to_vec(),
        sum_seconds: seconds(stats.flush_micros_total),
    }
}

#[cfg(test)]
mod tests {
    use ottla_network::metrics::exposition::parse;

    use crate::node::test_cluster::{start_three, wait_until};
    use crate::node::testing::{TestNode, batch, create_request, new_topic};

    #[tokio::test]
    async fn all_metrics_are_in_base_units() {
        let node = TestNode::start(&["ottla.flush=fsync"]).await;
        let mut client = node.client().await;
        client.create("t", 1, &[]).await;
        client.produce("t", 0, batch(&["value"])).await;
        let samples = parse(&node.metrics());
        let value = |name: &str| samples.iter().find(|(one, _)| one == name).map(|it| it.1);
        assert!(value("ottla_log_flush_seconds_count") > Some(0.0));
        assert!(value("ottla_log_flush_seconds_sum") > Some(0.0));
        let other_units = [
            "micros", "millis", "ms", "us", "percent", "kb", "mb", "minutes",
        ];
        for (name, _) in &samples {
            let base = name.split('{').next().unwrap_or_default();
            assert!(
                !base.split('_').any(|word| other_units.contains(&word)),
                "{name}"
            );
        }
    }
    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn partitions_without_enough_in_sync_replicas_are_counted_by_their_leaders() {
        let mut nodes = start_three().await;
        let strict = [("min.insync.replicas", "3")];
        let topics = vec![
            new_topic("t", 1, 3, &[]),
            new_topic("strict", 1, 3, &strict),
        ];
        let request = create_request(topics);
        nodes[0].client().await.request(7, &request).await;
        let count = |nodes: &[TestNode], metric: &str| -> f64 {
            let samples = nodes.iter().flat_map(|node| parse(&node.metrics()));
            let values = samples.filter(|(name, _)| name == metric);
            values.map(|(_, value)| value).sum()
        };
        let counts = |nodes: &[TestNode]| {
            [
                "ottla_leader_partitions",
                "ottla_under_replicated_partitions",
                "ottla_under_min_isr_partitions",
            ]
            .map(|metric| count(nodes, metric))
        };
        wait_until("all replicas are in sync", async || {
            counts(&nodes) == [2.0, 0.0, 0.0]
        })
        .await;
        nodes.remove(2).node.shutdown().await.unwrap();
        wait_until("a replica of each is missing", async || {
            counts(&nodes) == [2.0, 2.0, 1.0]
        })
        .await;
    }
}
