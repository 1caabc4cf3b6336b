//! The validated configuration with typed values.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use ottla_group_coordinator::config::GroupConfig;
use ottla_protocol::types::NodeId;
use ottla_replication::{CleanerConfig, ScrubConfig};
use ottla_security::secret::Secret;
use ottla_transactions::config::TransactionConfig;

use super::authorizer::AuthorizerSettings;
use super::balance::BalanceSettings;
use super::founding::FoundingUserSettings;
use super::internal_topics::InternalTopicSettings;
use super::listeners::ListenerConfig;
use super::observability::ObservabilitySettings;
use super::peers::PeerSettings;
use super::settings::{DescribedSetting, MergedSettings};
use super::share::ShareGroupSettings;
use super::tiering::TieringSettings;

/// A valid configuration. It is immutable; share it by `Arc`.
#[derive(Clone, Debug)]
pub struct Config {
    /// `node.id`.
    pub node_id: NodeId,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `ottla.shutdown.wait.ms`.
    pub shutdown_wait: Duration,
    /// `process.roles` includes `broker`. Otherwise the node has no listeners and no partitions.
    pub is_broker: bool,
    /// `ottla.cluster.id`.
    pub cluster_id: Option<String>,
    /// Whether the peers come from Kafka's `controller.quorum.*`.
    pub follows_kafka_quorum: bool,
    /// The first of `log.dirs`, which has the broker's identity and the cluster's metadata.
    pub data_dir: PathBuf,
    /// The rest of `log.dirs`.
    pub other_dirs: Vec<PathBuf>,
    /// `cordoned.log.dirs`, as positions in `log.dirs`.
    pub cordoned_dirs: BTreeSet<usize>,
    /// `ottla.lost.log.dirs`.
    pub lost_dirs: Vec<String>,
    /// `ottla.witness.enable`.
    pub places_witnesses: bool,
    pub balance: BalanceSettings,
    pub metadata_snapshots: ottla_metadata::snapshot::SnapshotSettings,
    pub capacity: super::tenants::BrokerCapacity,
    pub jobs: super::jobs::JobLimits,
    /// `None` without an object store.
    pub tiering: Option<TieringSettings>,
    pub observability: ObservabilitySettings,
    pub http: super::http::HttpSettings,
    pub peers: PeerSettings,
    /// The client listeners; never empty.
    pub listeners: Vec<ListenerConfig>,
    /// The name of the listener in `listeners` that is Kafka's inter-broker listener.
    pub inter_broker_listener: String,
    pub network: NetworkLimits,
    /// `ottla.worker.threads`, or what follows from the number of cores.
    pub worker_threads: usize,
    /// The number of writers of each log directory, of data connections to each broker, and the like.
    pub lanes: usize,
    pub security: SecurityLimits,
    pub founding_user: Option<FoundingUserSettings>,
    pub initial: super::initial::InitialResources,
    pub memory: super::memory::MemoryLimit,
    /// `ottla.replicas.max`.
    pub replicas_max: u32,
    /// `ottla.cluster.partitions.max`.
    pub cluster_partitions_max: usize,
    /// `ottla.transactions.memory.bytes`.
    pub transactions_memory_bytes: usize,
    /// `ottla.offsets.memory.bytes`.
    pub offsets_memory_bytes: usize,
    /// `authorizer.class.name`; without an authorizer everybody may do everything.
    pub authorizer: Option<AuthorizerSettings>,
    /// `ottla.audit`: whether there is an audit log.
    pub audit: bool,
    pub topics: TopicCreationSettings,
    pub fetch: FetchLimits,
    pub quotas: QuotaWindows,
    pub log: LogSettings,
    pub producers: ProducerLimits,
    pub groups: GroupConfig,
    /// `__consumer_offsets`.
    pub offsets_topic: InternalTopicSettings,
    pub share_groups: ShareGroupSettings,
    pub transactions: TransactionSettings,
    /// `__transaction_state`.
    pub transactions_topic: InternalTopicSettings,
    pub lags: LagLimits,
    pub telemetry: TelemetryLimits,
    pub(super) settings: MergedSettings,
}

/// Limits of connections and requests.
#[derive(Clone, Debug, PartialEq)]
pub struct NetworkLimits {
    /// `socket.request.max.bytes`.
    pub request_bytes_max: usize,
    /// `queued.max.request.bytes`.
    pub queued_request_bytes_max: usize,
    /// `max.connections`.
    pub connections_max: usize,
    /// `max.connections.per.ip`.
    pub connections_per_ip_max: usize,
    /// `max.connections.per.ip.overrides`.
    pub connections_per_ip_overrides: BTreeMap<IpAddr, usize>,
    /// `max.connection.creation.rate`: new connections a second; `None` means unlimited.
    pub connection_rate_max: Option<f64>,
    /// `connections.max.idle.ms`; `None` means unlimited.
    pub connection_idle_max: Option<Duration>,
    /// `socket.send.buffer.bytes`; `None` uses the system's default.
    pub send_buffer_bytes: Option<u32>,
    /// `socket.receive.buffer.bytes`; `None` uses the system's default.
    pub receive_buffer_bytes: Option<u32>,
    /// `socket.listen.backlog.size`.
    pub listen_backlog: u32,
}

/// For how long quotas that clients do not use are saved: all windows but the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindows {
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub clients: Duration,
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub controller: Duration,
}

/// How listeners with encryption or authentication work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecurityLimits {
    /// `ottla.authentication.timeout.ms`: from accepting a connection until its client is authenticated.
    pub authentication_timeout: Duration,
    /// `connection.failed.authentication.delay.ms`: from a failed authentication until its answer.
    pub failed_authentication_delay: Duration,
    /// `ottla.ssl.reload.interval.ms`: between checks whether the files of keys and certificates have changed.
    pub key_reload_interval: Duration,
    /// `ottla.local.administrator`.
    pub local_administrator: bool,
    /// `None` if there are no delegation tokens.
    pub delegation_tokens: Option<DelegationTokenSettings>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationTokenSettings {
    /// `delegation.token.secret.key`.
    pub secret: Secret,
    /// `delegation.token.max.lifetime.ms`.
    pub max_lifetime_ms: i64,
    /// `delegation.token.expiry.time.ms`.
    pub renewal_ms: i64,
}

/// Settings for the creation and deletion of topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicCreationSettings {
    /// `auto.create.topics.enable`.
    pub auto_create: bool,
    /// `delete.topic.enable`.
    pub allow_deletion: bool,
    /// `num.partitions`.
    pub partitions: i32,
    /// `default.replication.factor`, if it is set.
    pub replication_factor: Option<i16>,
}

/// Selects the preferred read replica of consumers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaSelector {
    Leader,
    /// A replica in the consumer's rack, if there is one and the leader is in another rack.
    RackAware,
}

/// Limits of responses, and the replica selector.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchLimits {
    /// `fetch.max.bytes`.
    pub response_bytes_max: usize,
    /// `max.incremental.fetch.session.cache.slots`.
    pub sessions_max: usize,
    /// `replica.selector.class`.
    pub replica_selector: ReplicaSelector,
    /// `max.request.partition.size.limit`.
    pub described_partitions_max: usize,
}

/// Settings of logs other than the defaults for topics, which the metadata reads from [`Config::explicit_values`].
#[derive(Clone, Debug, PartialEq)]
pub struct LogSettings {
    /// `ottla.flush`.
    pub flush: FlushSetting,
    /// `ottla.wal.bytes`.
    pub wal_bytes: u64,
    /// `ottla.memory.budget.bytes`, which is divided among the log directories.
    pub memory_budget_bytes: usize,
    /// `ottla.reader.record.bytes.max`.
    pub reader_record_bytes_max: usize,
    /// `ottla.wal.start.after.syncs`.
    pub wal_start_after_syncs: u64,
    /// `ottla.background.bytes.per.second`.
    pub background_bytes_per_second: u64,
    /// `ottla.scrub.interval.ms` and `ottla.scrub.bytes.per.second`.
    pub scrub: ScrubConfig,
    /// `log.cleaner.*`; no threads if `log.cleaner.enable` is false.
    pub cleaner: CleanerConfig,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval: Duration,
}

/// When a record is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FlushSetting {
    /// After an fsync.
    Fsync,
    /// Once it is in the page cache.
    Async,
}

/// Settings for the expiration of idle producers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerLimits {
    /// `ottla.producers.memory.bytes`.
    pub memory_bytes: usize,
    /// `producer.id.expiration.ms`.
    pub expiration: Duration,
    /// `producer.id.expiration.check.interval.ms`.
    pub expiration_check_interval: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionSettings {
    /// Settings of the transaction coordinator.
    pub coordinator: TransactionConfig,
    /// Retries of a transaction's first write while the previous transaction is not completed.
    pub concurrent_retries: ConcurrentTransactionRetries,
}

/// Settings for the lag of consumer groups in the metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LagLimits {
    /// `ottla.group.lag.listed.max`; 0 disables the measurement.
    pub listed_max: usize,
    /// `ottla.group.lag.interval.ms`.
    pub interval: Duration,
}

/// Limits of the metrics that clients push.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TelemetryLimits {
    /// `telemetry.max.bytes`
    pub bytes_max: usize,
    /// `ottla.telemetry.series.max`
    pub series_max: usize,
}

impl Config {
    /// The explicitly set values by name, as canonical text. They include the defaults for topic settings. Of synonyms
    /// (`log.retention.ms`, `log.retention.hours`) only those from the source with the highest precedence are included,
    /// so that Kafka's order among them gives the right result.
    pub fn explicit_values(&self) -> BTreeMap<String, String> {
        self.settings.explicit()
    }

    /// All supported settings with their values and sources, sorted by name.
    pub fn describe(&self) -> Vec<DescribedSetting<'_>> {
        self.settings.view()
    }
}

/// How long to retry while the previous transaction is not complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConcurrentTransactionRetries {
    /// `add.partitions.to.txn.retry.backoff.ms`
    pub backoff: Duration,
    /// `add.partitions.to.txn.retry.backoff.max.ms`
    pub timeout: Duration,
}
