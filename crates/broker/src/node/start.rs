//! The startup sequence of a broker.
//!
//! The ports are bound first, so that a second process on the same machine fails before it changes anything; client
//! connections are still refused. Then the log directory, the metadata and the partitions are opened, and only then are
//! clients served. The services start last.

use std::net::SocketAddr;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_broker_state::authorizer::Authorizer;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::limits::STOP_MAX;
use ottla_broker_state::loggers::Loggers;
use ottla_broker_state::tiering::TieredStorage;
use ottla_config::{Address, Config};
use ottla_network::http_port::Health;
use ottla_platform::allocator;
use ottla_platform::clock::{self, Clock};
use ottla_platform::disk::{self, Disk};
use ottla_platform::memory::MemoryBudget;
use ottla_platform::process;
use ottla_platform::seed::Random;
use ottla_service::{Relay, Service, ServiceContext};
use ottla_tiering::Store;
use tokio::sync::watch;
use tokio::time::timeout;

use super::bootstrap::read_bootstrap_state;
use super::bound_listeners::BoundListeners;
use super::broker_tasks;
use super::cluster_components::ClusterComponents;
use super::coordinators::Coordinators;
use super::http_port::HttpPort;
use super::keytabs::Keytabs;
use super::listener_keys::ListenerKeys;
use super::listeners::{self, ListenerCredentials};
use super::local_administrator::AdministratorFile;
use super::peer_keys::peer_security;
use super::startup_context::{StartError, StartupContext};
use super::storage::NodeStorage;
use super::subsystems::Subsystems;
use super::token_keys::TokenKeys;
use crate::observer::RequestObserver;

/// The configuration of a broker and its I/O abstractions.
pub struct NodeOptions {
    pub config: Arc<Config>,
    /// The disk that has the log directory.
    pub disk: Arc<dyn Disk>,
    /// Stands in for the object store that the configuration names.
    pub object_store: Option<Store>,
    pub clock: Arc<dyn Clock>,
    /// Random numbers for ids.
    pub random: Random,
    pub authorizer: Authorizer,
    /// The levels of the process's own logging.
    pub loggers: Loggers,
    /// The services that run in this broker, in the order in which they start.
    pub services: Vec<Box<dyn Service>>,
}

impl NodeOptions {
    /// Uses the disk, clock and random numbers of the operating system, and no services.
    pub fn system(config: Arc<Config>, loggers: Loggers) -> NodeOptions {
        process::raise_open_files();
        allocator::keep_freed_memory();
        NodeOptions {
            config,
            disk: disk::system(),
            object_store: None,
            clock: clock::system(),
            random: Random::from_system(),
            authorizer: Authorizer::default(),
            loggers,
            services: Vec::new(),
        }
    }
}

/// A running broker. Has to be stopped with [`Node::shutdown`].
pub struct Node {
    pub(super) broker: Arc<BrokerContext>,
    pub(super) listeners: Vec<(String, SocketAddr)>,
    pub(super) http_addresses: Vec<(SocketAddr, bool)>,
    pub(super) health: Arc<Health>,
    relay: Relay,
    pub(super) storage: NodeStorage,
    pub(super) subsystems: Subsystems,
    pub(super) failure: watch::Receiver<Option<String>>,
}

impl Node {
    /// Starts a broker; it serves clients when this returns.
    ///
    /// # Errors
    /// See [`StartError`]; nothing is running any more in that case.
    pub fn start(options: NodeOptions) -> BoxFuture<'static, Result<Node, StartError>> {
        // Boxed, so that it is compiled here and not in each program that starts a broker.
        Node::begin(options).boxed()
    }

    async fn begin(options: NodeOptions) -> Result<Node, StartError> {
        let NodeOptions {
            config,
            object_store,
            disk,
            clock,
            mut random,
            authorizer,
            loggers,
            services,
        } = options;
        let observer = RequestObserver::new(&config, &clock, &mut random);
        let observer = Arc::new(observer.map_err(StartError::TracesEndpoint)?);
        let listener_keys = ListenerKeys::load(&config)?;
        let peer_security = peer_security(&config, &listener_keys)?;
        ottla_network::server::allow_password_checks(config.lanes);
        let keytabs = Keytabs::check(&config, &clock)?;
        let token_keys = TokenKeys::start(&config, &clock)?;
        let open_store = |settings| TieredStorage::open(settings, object_store, config.lanes);
        let tiering = config.tiering.clone().map(open_store);
        let tiering = tiering.transpose().map_err(StartError::Store)?;
        let bound = BoundListeners::bind_all(&config).await?;
        let mut context = StartupContext::new(
            config,
            Arc::clone(&peer_security),
            clock,
            random,
            authorizer,
            loggers,
            tiering,
        )?;
        let failure = context.failed.subscribe();
        let mut subsystems = Subsystems::default();
        let kafka_ips = bound.client_listeners.iter().map(|it| it.2.ip()).collect();
        let http = HttpPort::start(
            bound.http,
            kafka_ips,
            &context,
            &listener_keys,
            &mut subsystems,
        )?;
        let health = Arc::clone(&context.health);

        let peer_listener = (bound.peer_listener, &bound.peer_advertised);
        let opening = NodeStorage::open(&mut context, disk, peer_listener, &mut subsystems);
        let (storage, scrubber) = opening.await?;
        let advertised = (&*bound.advertised, &bound.peer_advertised);
        let cluster = match join_cluster(&mut context, &storage, advertised, &mut subsystems).await
        {
            Err(failure @ StartError::Failed(_)) => {
                // A conflict in the metadata log is resolved when the log is closed.
                let _ = timeout(STOP_MAX, subsystems.stop()).await;
                return Err(failure);
            }
            joined => joined?,
        };

        let coordinators = Coordinators::start(&context, &cluster, &mut subsystems).await;
        let administrator = AdministratorFile::new(&context.config).map(Arc::new);
        let broker = broker_tasks::start(
            context,
            administrator.as_ref().map(|file| file.user()),
            cluster,
            coordinators,
            storage.directories.clone(),
            scrubber,
            &mut subsystems,
        )
        .await?;

        let (network, relay) =
            listeners::start_server(&broker, &storage, observer, &mut subsystems);
        let http_port = http
            .as_ref()
            .map(|http| http.open(&broker, &token_keys, &mut subsystems));
        let credentials = ListenerCredentials {
            listener_keys,
            token_keys,
            keytabs,
            peer_security,
            administrator,
        };
        let bound = bound.client_listeners;
        let listeners = listeners::open(&broker, network, bound, credentials, &mut subsystems)?;

        let context = ServiceContext {
            broker: Arc::clone(&broker),
            relay,
            http_port,
        };
        start_services(&services, &context, &mut subsystems);
        let node = Node {
            relay: context.relay,
            broker,
            listeners,
            http_addresses: http.map(|http| http.addresses).unwrap_or_default(),
            health,
            storage,
            subsystems,
            failure,
        };
        Ok(node.with_probes())
    }

    fn with_probes(self) -> Node {
        self.report_catch_up();
        if self.broker.config.initial.is_empty() {
            self.set_ready();
        }
        self
    }

    /// Reads the keys and certificates that a configuration names, without opening a port or a log directory.
    ///
    /// # Errors
    /// A broker could not start with them.
    pub fn check_keys(config: &Config) -> Result<(), StartError> {
        peer_security(config, &ListenerKeys::load(config)?)?;
        Keytabs::check(config, &clock::system()).map(drop)
    }

    /// Reports the broker as ready. If the configuration has initial resources, the caller creates them first.
    pub fn set_ready(&self) {
        self.health.set_ready();
    }

    pub fn relay(&self) -> &Relay {
        &self.relay
    }

    /// Whether this is the first start on this log directory.
    pub fn is_first_start(&self) -> bool {
        self.storage.meta.starts == 1
    }

    /// Whether this broker was among those that formed the cluster.
    pub fn is_founder(&self) -> bool {
        let state = read_bootstrap_state(&self.storage.meta);
        state.is_ok_and(|it| it.is_none_or(|it| it.is_founder))
    }

    /// The names and bound addresses of the client listeners.
    pub fn listeners(&self) -> &[(String, SocketAddr)] {
        &self.listeners
    }

    /// The bound addresses of the HTTP port, and whether each has TLS.
    pub fn http_addresses(&self) -> &[(SocketAddr, bool)] {
        &self.http_addresses
    }

    /// The number of fetches in the purgatory.
    pub fn fetches_waiting(&self) -> usize {
        self.broker.fetches.purgatory.waiting_count()
    }

    /// Which way the writes to the partitions that this broker leads have taken.
    pub fn append_counters(&self) -> Arc<ottla_replication::AppendCounters> {
        Arc::clone(self.broker.partitions.append_counters())
    }

    /// The memory budget of each log directory.
    pub fn memory_budgets(&self) -> Vec<MemoryBudget> {
        let directories = self.broker.storage.directories.iter();
        directories.map(|it| it.memory().clone()).collect()
    }

    pub fn cluster_id(&self) -> Option<String> {
        self.broker
            .metadata_cache
            .current()
            .cluster_id()
            .map(str::to_owned)
    }

    /// Waits for a fatal failure; returns the reason.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure.clone();
        match failure.wait_for(Option::is_some).await {
            Ok(reason) => reason.clone().unwrap_or_default(),
            // All components that could fail have stopped without a failure.
            Err(_) => std::future::pending().await,
        }
    }
}

/// Registers the broker in the cluster and opens its partitions.
async fn join_cluster(
    context: &mut StartupContext,
    storage: &NodeStorage,
    advertised: (&[(String, Address)], &Address),
    subsystems: &mut Subsystems,
) -> Result<ClusterComponents, StartError> {
    let (cluster, metadata_tasks) = ClusterComponents::join(context, storage, advertised).await?;
    let (partitions, witnesses) = (
        Arc::clone(&cluster.partitions),
        Arc::clone(&cluster.witnesses),
    );
    subsystems.started("partitions", async move {
        partitions.close().await;
        witnesses.close().await;
        Ok(())
    });
    super::disk_status::start(&context.health, &cluster, subsystems);
    subsystems.started("metadata", metadata_tasks.stop().map(Ok));
    Ok(cluster)
}

/// The services are the last subsystems, so they stop first, while they can still send Kafka requests.
fn start_services(
    services: &[Box<dyn Service>],
    context: &ServiceContext,
    subsystems: &mut Subsystems,
) {
    for service in services {
        subsystems.started(service.name(), service.start(context.clone()).map(Ok));
    }
}
