//! Assembles the [`BrokerContext`] from the parts that have started, and starts the background tasks that need it.

use std::sync::Arc;

use futures::FutureExt;
use ottla_broker_state::audit::AuditLog;
use ottla_broker_state::authorizer::Authorizer;
use ottla_broker_state::client_quotas::ClientQuotas;
use ottla_broker_state::context::{
    BrokerContext, ClientComponents, FetchComponents, GroupComponents, SecurityComponents,
    ShareComponents, Statuses, StorageComponents, TransactionComponents,
};
use ottla_broker_state::fetch_session::FetchSessions;
use ottla_broker_state::groups::LagMeter;
use ottla_broker_state::growth::watch_cuts;
use ottla_broker_state::metadata_runner::GrowthController;
use ottla_broker_state::producer_ids::ProducerIds;
use ottla_broker_state::purgatory::Purgatory;
use ottla_broker_state::share::{ShareManager, ShareTasks};
use ottla_broker_state::stored_users::{ClusterUsers, LocalAdministrator};
use ottla_broker_state::tenants::exchange_tenant_use;
use ottla_broker_state::tiering;
use ottla_broker_state::transactions::{
    ProducerConnections, TransactionMarkerSender, TransactionVerifier,
};
use ottla_platform::seed::secret_bytes;
use ottla_storage::LogDirSet;
use parking_lot::Mutex;
use tokio::task::JoinSet;

use super::cluster_components::ClusterComponents;
use super::coordinators::Coordinators;
use super::startup_context::{StartError, StartupContext};
use super::subsystems::Subsystems;

/// Returns the context of the request handlers, with its background tasks running.
pub(super) async fn start(
    context: StartupContext,
    administrator: Option<LocalAdministrator>,
    cluster: ClusterComponents,
    coordinators: Coordinators,
    directories: LogDirSet,
    mut scrubber: JoinSet<()>,
    subsystems: &mut Subsystems,
) -> Result<Arc<BrokerContext>, StartError> {
    let transaction_service = Arc::clone(&context.transaction_service);
    let share_service = Arc::clone(&context.share_service);
    let load_reporter = Arc::clone(&context.load_reporter);
    let broker = Arc::new(broker_context(
        context,
        administrator,
        cluster,
        coordinators,
        directories,
    ));
    tiering::restore(&broker)
        .await
        .map_err(StartError::Restore)?;
    tiering::check_at_start(&broker)
        .await
        .map_err(StartError::Store)?;
    let mut tiering = tiering::start(&broker);
    subsystems.started("tiered storage", async move {
        tiering.shutdown().await;
        Ok(())
    });
    load_reporter.start(&broker);
    let mut growth = JoinSet::new();
    growth.spawn(GrowthController::new(Arc::clone(&broker), load_reporter).run());
    growth.spawn(watch_cuts(Arc::clone(&broker)));
    subsystems.started("growth of topics", async move {
        growth.shutdown().await;
        Ok(())
    });
    transaction_service.start(&broker);
    share_service.start(&broker);
    broker.storage.recovery.attach(&broker);
    subsystems.started(
        "share partitions",
        ShareTasks::start(&broker).stop().map(Ok),
    );
    let mut tenants = JoinSet::new();
    tenants.spawn(exchange_tenant_use(Arc::clone(&broker)));
    subsystems.started("limits of tenants", async move {
        tenants.shutdown().await;
        Ok(())
    });
    let mut reserve = JoinSet::new();
    if broker.config.is_broker {
        let broker = Arc::clone(&broker);
        reserve.spawn(async move { broker.producer_ids.keep_reserve(&broker.metadata).await });
    }
    subsystems.started("reserve of producer IDs", async move {
        reserve.shutdown().await;
        Ok(())
    });
    let marker_sender = TransactionMarkerSender::start(&broker);
    subsystems.started("transaction markers", marker_sender.stop().map(Ok));
    subsystems.started("scrubber", async move {
        scrubber.shutdown().await;
        Ok(())
    });
    Ok(broker)
}

/// The context of request handlers, once all of it has started.
fn broker_context(
    startup: StartupContext,
    administrator: Option<LocalAdministrator>,
    cluster: ClusterComponents,
    coordinators: Coordinators,
    directories: LogDirSet,
) -> BrokerContext {
    let lags = LagMeter::new(
        Arc::clone(&coordinators.groups),
        Arc::clone(&coordinators.share_coordinators),
        Arc::clone(&cluster.metadata_cache),
        Arc::clone(&cluster.partitions),
        Arc::clone(&cluster.peers),
        Arc::clone(&startup.clock),
    );
    let clock = startup.clock;
    let authorizer = match startup.config.authorizer.clone() {
        Some(settings) => Authorizer::with_acls(settings, Arc::clone(&cluster.metadata_cache)),
        None => startup.authorizer,
    };
    let tokens = startup.config.security.delegation_tokens.as_ref();
    let token_secret = tokens.map(|tokens| tokens.secret.clone());
    let client_quotas = ClientQuotas::new(
        Arc::clone(&cluster.metadata_cache),
        Arc::clone(&clock),
        Arc::clone(&startup.metrics),
        startup.config.quotas,
    );
    let stored_users = ClusterUsers::new(
        Arc::clone(&cluster.metadata_cache),
        &secret_bytes::<32>(),
        administrator,
        token_secret,
        Arc::clone(&clock),
    );
    BrokerContext {
        security: SecurityComponents {
            stored_users: Arc::new(stored_users),
            authorizer,
            audit: AuditLog::new(startup.config.audit, Arc::clone(&clock)),
        },
        clients: ClientComponents {
            quotas: client_quotas,
            tenants: Default::default(),
            telemetry: Default::default(),
            all_metadata: Default::default(),
        },
        storage: StorageComponents {
            directories,
            log_mover: cluster.log_mover,
            witnesses: cluster.witnesses,
            tiering: startup.tiering,
            recovery: cluster.recovery,
        },
        fetches: FetchComponents {
            sessions: FetchSessions::new(startup.config.fetch.sessions_max, startup.config.lanes),
            purgatory: Purgatory::default(),
            lookups: ottla_broker_state::key_lookup::KeyLookups::default(),
            readers: ottla_protocol::records::RecordReaders::new(
                startup.config.log.reader_record_bytes_max,
            ),
        },
        groups: GroupComponents {
            coordinators: coordinators.groups,
            lag_meter: Arc::new(lags),
            pattern_resolver: Arc::default(),
            topology_descriptions: Default::default(),
        },
        share: ShareComponents {
            coordinators: coordinators.share_coordinators,
            manager: ShareManager::default(),
        },
        transactions: TransactionComponents {
            coordinators: coordinators.transactions,
            producer_connections: ProducerConnections::default(),
            verifier: TransactionVerifier::default(),
        },
        statuses: Statuses::default(),
        node_id: startup.config.node_id,
        config: startup.config,
        dynamic_config: startup.dynamic_config,
        metrics: startup.metrics,
        loggers: startup.loggers,
        clock,
        random: Mutex::new(startup.random),
        metadata_cache: cluster.metadata_cache,
        metadata: cluster.metadata,
        schemas: Default::default(),
        producer_ids: ProducerIds::default(),
        peers: cluster.peers,
        partitions: cluster.partitions,
    }
}
