//! What all steps of the startup share, and why they can fail.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ottla_broker_state::authorizer::Authorizer;
use ottla_broker_state::dynamic_config::DynamicConfig;
use ottla_broker_state::limits::METADATA_REQUESTS_QUEUED_MAX;
use ottla_broker_state::loggers::Loggers;
use ottla_broker_state::metadata_cache::MetadataCache;
use ottla_broker_state::metadata_runner::{LoadReporter, QuorumTracker};
use ottla_broker_state::recovery::{RecoveryService, Retirement};
use ottla_broker_state::shard::{ShardHandle, ShardLogError, ShardRequestQueue, request_queue};
use ottla_broker_state::share::ShareService;
use ottla_broker_state::tiering::TieredStorage;
use ottla_broker_state::transactions::TransactionService;
use ottla_config::{Address, Config, SHARED_SECRET_ADVICE};
use ottla_http_client::HttpError;
use ottla_metadata::config::{GroupConfigDefaults, InvalidDefault, TopicConfigDefaults};
use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::operations::{CreationDefaults, MetadataError};
use ottla_network::http_port::Health;
use ottla_network::metrics::Metrics;
use ottla_platform::clock::Clock;
use ottla_platform::seed::Random;
use ottla_protocol::{ErrorCode, NodeId};
use ottla_replication::OpenPartitionError;
use ottla_replication::transport::PeerSecurity;
use ottla_security::tls::TlsError;
use ottla_storage::{LogDirError, LogDirSetError};
use tokio::sync::watch;

/// Why a broker cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A port cannot be bound.
    #[error("{key}: cannot listen on {address}: {source}")]
    Listen {
        /// The setting with the address.
        key: &'static str,
        address: Address,
        source: io::Error,
    },
    #[error(
        "the other nodes belong to cluster {found}, but ottla.cluster.id (CLUSTER_ID) is {configured}: set the same id on \
         all nodes, or correct the addresses of the other nodes"
    )]
    WrongClusterId { found: String, configured: String },
    #[error(
        "{0}; make the directory of log.dirs (KAFKA_LOG_DIRS) writable for the broker's user, which is 10001 in \
         the container images, or choose another directory"
    )]
    NotWritable(io::Error),
    /// A secret that this broker generates would cut it off from the others.
    #[error(
        "a cluster with authentication, ACLs or TLS must secure the connections between its brokers too, and \
         {0}: {SHARED_SECRET_ADVICE}"
    )]
    NotAlone(String),
    /// Keys or certificates of a listener cannot be used.
    #[error("listener {listener}: {source}")]
    Tls { listener: String, source: TlsError },
    #[error("listener {listener}: the Kerberos keytab cannot be used: {reason}")]
    Keytab { listener: String, reason: String },
    /// The keys of an authorization server have no usable address.
    #[error("sasl.oauthbearer.jwks.endpoint.url={url}: {source}")]
    TokenKeys { url: String, source: HttpError },
    /// The log directory belongs to another broker.
    #[error("{} belongs to node {found}, but node.id is {configured}: correct node.id or log.dirs", directory.display())]
    WrongNodeId {
        directory: PathBuf,
        found: NodeId,
        /// The node id in the configuration.
        configured: NodeId,
    },
    /// The log directory has been used, but its identity is gone.
    #[error(
        "{} has logs but no meta.properties: restore that file from a backup. Alternatively, if other brokers \
         have replicas of the data, start this broker with an empty directory",
        .0.display()
    )]
    NoIdentity(PathBuf),
    #[error("the data directory cannot be used: {0}")]
    Disk(#[from] io::Error),
    /// The log directory cannot be used.
    #[error(transparent)]
    Directory(#[from] LogDirError),
    #[error(transparent)]
    Directories(#[from] LogDirSetError),
    /// A further log directory is not there, and replicas with it.
    #[error(
        "{replicas} replicas, such as {example}, were in a log directory that is missing (directory.id {ids}): \
         mount its disk and list the directory in log.dirs. If the disk is permanently lost, start with \
         ottla.lost.log.dirs={ids} to copy the replicas from other brokers. Partitions that had no other \
         replica then stay offline"
    )]
    MissingDirectories {
        ids: String,
        replicas: usize,
        example: String,
    },
    #[error(transparent)]
    TracesEndpoint(crate::observer::TracesError),
    #[error("ottla.remote.url: {0}")]
    Store(io::Error),
    #[error("ottla.remote.restore.cluster.id: {0}")]
    Restore(io::Error),
    /// No broker may start on the log directory.
    #[error("{0}")]
    Retired(Retirement),
    #[error(
        "`ottla recover copy` was interrupted, and {} still has the ID of the original cluster: run the command \
         again",
        .0.display()
    )]
    UnfinishedCopy(PathBuf),
    /// A part of the broker has failed while the broker was waiting for its registration.
    #[error("{0}")]
    Failed(String),
    /// The metadata log cannot be opened.
    #[error("the metadata log cannot be opened: {0}")]
    Open(#[from] OpenPartitionError),
    /// The metadata log cannot be read.
    #[error("the metadata log cannot be read: {0}")]
    Metadata(#[from] ShardLogError),
    /// A setting cannot be a default for topics.
    #[error(transparent)]
    TopicDefault(#[from] InvalidDefault),
    /// The cluster rejected the registration of this broker.
    #[error("the cluster rejected the registration of this broker: {0}")]
    Rejected(MetadataError),
    /// The registration of this broker was not committed.
    #[error("the metadata quorum could not commit this broker's registration: {0}")]
    NotCommitted(ErrorCode),
}

/// What exists at startup before the cluster metadata is read.
pub(super) struct StartupContext {
    pub(super) config: Arc<Config>,
    pub(super) peer_security: Arc<PeerSecurity>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) random: Random,
    pub(super) authorizer: Authorizer,
    pub(super) loggers: Loggers,
    pub(super) dynamic_config: Arc<DynamicConfig>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) health: Arc<Health>,
    pub(super) metadata_cache: Arc<MetadataCache>,
    pub(super) quorum: Arc<QuorumTracker>,
    /// Sends requests to the metadata state machine, and queues them until it is started.
    pub(super) metadata_shard: (
        ShardHandle<MetadataStateMachine>,
        Option<ShardRequestQueue<MetadataStateMachine>>,
    ),
    /// Handles requests of other brokers about transactions.
    pub(super) transaction_service: Arc<TransactionService>,
    pub(super) share_service: Arc<ShareService>,
    pub(super) load_reporter: Arc<LoadReporter>,
    pub(super) recovery_service: RecoveryService,
    pub(super) tiering: Option<Arc<TieredStorage>>,
    pub(super) failed: watch::Sender<Option<String>>,
}

impl StartupContext {
    pub(super) fn new(
        config: Arc<Config>,
        peer_security: Arc<PeerSecurity>,
        clock: Arc<dyn Clock>,
        random: Random,
        authorizer: Authorizer,
        loggers: Loggers,
        tiering: Option<Arc<TieredStorage>>,
    ) -> Result<StartupContext, StartError> {
        let (requests, arriving) = request_queue(METADATA_REQUESTS_QUEUED_MAX);
        let quorum = Arc::new(QuorumTracker::new(config.node_id, Arc::clone(&clock)));
        Ok(StartupContext {
            dynamic_config: Arc::new(DynamicConfig::new(
                Arc::clone(&config),
                creation_defaults(&config)?,
            )),
            metrics: Arc::new(Metrics::new()),
            health: Arc::new(Health::starting()),
            config,
            peer_security,
            clock,
            random,
            authorizer,
            loggers,
            metadata_cache: Arc::new(MetadataCache::new()),
            quorum,
            metadata_shard: (requests, Some(arriving)),
            transaction_service: Arc::default(),
            share_service: Arc::default(),
            load_reporter: Arc::default(),
            recovery_service: RecoveryService::default(),
            tiering,
            failed: watch::Sender::new(None),
        })
    }

    /// Returns a callback that reports a fatal failure of the broker.
    pub(super) fn failure_reporter(&self) -> impl Fn(&str) + Send + Sync + use<> {
        let (health, failed) = (Arc::clone(&self.health), self.failed.clone());
        move |reason| {
            health.set_dead(reason);
            failed.send_replace(Some(reason.to_owned()));
        }
    }
}

fn creation_defaults(config: &Config) -> Result<CreationDefaults, InvalidDefault> {
    let mut configs = TopicConfigDefaults::new(&config.explicit_values())?;
    configs.has_store = config.tiering.is_some();
    Ok(CreationDefaults {
        partitions: config.topics.partitions,
        replication_factor: config.topics.replication_factor,
        places_witnesses: config.places_witnesses,
        short_of_space: Default::default(),
        configs,
        groups: GroupConfigDefaults::new(&config.explicit_values()),
        broker_setting_status: ottla_config::classify_setting,
        policy: config
            .explicit_values()
            .into_iter()
            .filter(|it| ottla_metadata::policy::is_cluster_policy(&it.0))
            .collect(),
        limits: ottla_metadata::operations::TopicLimits {
            partitions_total_max: config.cluster_partitions_max,
            ..Default::default()
        },
    })
}
