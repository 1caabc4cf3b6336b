//! The names that dashboards for Apache Kafka use: those of Prometheus's JMX exporter with its example rules for Kafka,
//! and those of kafka_exporter.

use super::page::MetricsPage;

/// A metric that means what one of Kafka's does.
#[derive(Debug)]
pub struct KafkaName {
    pub kafka: &'static str,
    pub own: &'static str,
    /// The first label, and its name there.
    pub label: Option<(&'static str, &'static str)>,
}

const fn same(kafka: &'static str, own: &'static str) -> KafkaName {
    KafkaName {
        kafka,
        own,
        label: None,
    }
}

impl KafkaName {
    const fn with_label(mut self, own: &'static str, kafka: &'static str) -> KafkaName {
        self.label = Some((own, kafka));
        self
    }
}

pub const KAFKA_NAMES: &[KafkaName] = &[
    same("kafka_brokers", "ottla_controller_active_brokers"),
    same(
        "kafka_consumergroup_current_offset",
        "ottla_group_committed_offset",
    )
    .with_label("group", "consumergroup"),
    same("kafka_consumergroup_lag", "ottla_group_lag_records").with_label("group", "consumergroup"),
    same(
        "kafka_controller_kafkacontroller_activebrokercount",
        "ottla_controller_active_brokers",
    ),
    same(
        "kafka_controller_kafkacontroller_activecontrollercount",
        "ottla_controller_active",
    ),
    same(
        "kafka_controller_kafkacontroller_fencedbrokercount",
        "ottla_controller_fenced_brokers",
    ),
    same(
        "kafka_controller_kafkacontroller_globalpartitioncount",
        "ottla_controller_partitions",
    ),
    same(
        "kafka_controller_kafkacontroller_globaltopiccount",
        "ottla_topics",
    ),
    same(
        "kafka_controller_kafkacontroller_offlinepartitionscount",
        "ottla_controller_offline_partitions",
    ),
    same(
        "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
        "ottla_controller_displaced_leaders",
    ),
    same("kafka_log_log_size", "ottla_topic_log_bytes"),
    same(
        "kafka_network_requestmetrics_errors_total",
        "ottla_request_errors_total",
    )
    .with_label("api", "request"),
    same(
        "kafka_network_requestmetrics_requests_total",
        "ottla_requests_total",
    )
    .with_label("api", "request"),
    same(
        "kafka_server_brokertopicmetrics_bytesin_total",
        "ottla_topic_produced_bytes_total",
    ),
    same(
        "kafka_server_brokertopicmetrics_bytesout_total",
        "ottla_topic_fetched_bytes_total",
    ),
    same(
        "kafka_server_brokertopicmetrics_messagesin_total",
        "ottla_topic_produced_records_total",
    ),
    same(
        "kafka_server_replicamanager_leadercount",
        "ottla_leader_partitions",
    ),
    same(
        "kafka_server_replicamanager_offlinereplicacount",
        "ottla_offline_replicas",
    ),
    same(
        "kafka_server_replicamanager_partitioncount",
        "ottla_online_replicas",
    ),
    same(
        "kafka_server_replicamanager_reassigningpartitions",
        "ottla_reassigning_partitions",
    ),
    same(
        "kafka_server_replicamanager_underminisrpartitioncount",
        "ottla_under_min_isr_partitions",
    ),
    same(
        "kafka_server_replicamanager_underreplicatedpartitions",
        "ottla_under_replicated_partitions",
    ),
    same(
        "kafka_topic_partition_current_offset",
        "ottla_partition_end_offset",
    ),
    same(
        "kafka_topic_partition_in_sync_replica",
        "ottla_partition_in_sync_replicas",
    ),
    same(
        "kafka_topic_partition_oldest_offset",
        "ottla_partition_start_offset",
    ),
    same("kafka_topic_partition_replicas", "ottla_partition_replicas"),
    same("kafka_topic_partitions", "ottla_topic_partitions"),
];

/// Repeats the metrics that are on the page under Kafka's names.
pub fn write_kafka_names(page: &mut MetricsPage) {
    for name in KAFKA_NAMES {
        page.repeat(name.kafka, name.own, name.label);
    }
}
