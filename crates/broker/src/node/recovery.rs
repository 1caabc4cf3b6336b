//! Starts the recovery of a broker, and lets a command reach it.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_broker_state::metadata_runner::MetadataHandle;
use ottla_broker_state::recovery::{
    MajorityPlan, MajorityRequest, MajorityResponse, Recovery, RecoveryParts,
};
use ottla_config::{Address, Config};
use ottla_platform::seed::Random;
use ottla_protocol::NodeId;
use ottla_replication::transport::send_operator_request;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::listener_keys::ListenerKeys;
use super::peer_keys::peer_security;
use super::startup_context::{StartError, StartupContext};
use super::storage::NodeStorage;

/// How often a broker that waits for its registration updates the reason why it is not ready.
const REASON_INTERVAL: Duration = Duration::from_millis(250);
/// How often a command follows the broker that it has asked to a better one.
const REDIRECTS_MAX: usize = 3;

/// Adds the recovery's monitor to `tasks`.
pub(super) fn start(
    context: &mut StartupContext,
    storage: &NodeStorage,
    metadata: &MetadataHandle,
    tasks: &mut JoinSet<()>,
) -> Arc<Recovery> {
    let parts = RecoveryParts {
        config: Arc::clone(&context.config),
        clock: Arc::clone(&context.clock),
        state: Arc::clone(&storage.state),
        peers: Arc::clone(&storage.peers),
        discovery: Arc::clone(&storage.peer_discovery),
        groups: storage.groups.clone(),
        partition: storage.metadata.clone(),
        metadata: metadata.clone(),
        metadata_cache: Arc::clone(&context.metadata_cache),
        tiering: context.tiering.clone(),
    };
    let random = Random::new(context.random.next_u64());
    let recovery = Recovery::start(parts, random, &context.recovery_service);
    let weak = Arc::downgrade(&recovery);
    context
        .health
        .add_readiness_check(move || weak.upgrade()?.why_not_ready());
    let fail = context.failure_reporter();
    tasks.spawn(Arc::clone(&recovery).monitor().map(move |reason| {
        tracing::error!(%reason, "This broker must not serve clients; shutting down the broker");
        fail(&reason.to_string());
    }));
    recovery
}

/// Waits for the registration, and meanwhile tells probes what keeps the broker from registering.
pub(super) async fn while_registering<T>(
    context: &StartupContext,
    recovery: &Recovery,
    registering: impl Future<Output = Result<T, StartError>>,
) -> Result<T, StartError> {
    let explaining = async {
        loop {
            sleep(REASON_INTERVAL).await;
            if let Some(reason) = context.failed.borrow().clone() {
                return StartError::Failed(reason);
            }
            let reason = recovery.why_not_ready();
            context
                .health
                .set_not_ready(reason.as_deref().unwrap_or("starting"));
        }
    };
    let registered = tokio::select! {
        biased;
        failure = explaining => Err(failure),
        registered = registering => registered,
    };
    context.health.set_not_ready("starting");
    registered
}

/// Asks the running broker with this configuration to plan a recovery from the loss of some brokers, and to carry it out
/// if `applies` is set. The request authenticates with the broker's own keys.
///
/// # Errors
/// The broker cannot be reached, or has rejected the request; as a text.
pub fn recover_majority(
    config: &Config,
    lost: Vec<NodeId>,
    applies: bool,
) -> BoxFuture<'_, Result<MajorityPlan, String>> {
    Box::pin(async move {
        if config.peers.security.generates_secret() {
            return Err(
                "these settings have no ottla.peer.secret: run the command with the settings and the environment of \
                 the surviving broker. A broker that runs without a secret is alone, and has no majority to recover"
                    .to_owned(),
            );
        }
        let keys = ListenerKeys::load(config).map_err(|error| error.to_string())?;
        let security = peer_security(config, &keys).map_err(|error| error.to_string())?;
        let mut address = config.peers.listen.clone();
        if address.is_wildcard() {
            "localhost".clone_into(&mut address.host);
        }
        let mut request = MajorityRequest {
            survivor: config.node_id,
            lost,
            applies,
        };
        for _ in 0..=REDIRECTS_MAX {
            let body = serde_json::to_vec(&request).expect("numbers can be written");
            let response =
                send_operator_request(&security, (&address.host, address.port), &body).await;
            let response = response.map_err(|reason| {
                format!(
                    "no response from broker {} at {address} ({reason}). The broker must be running with this \
                     version of Ottla, and the command needs its settings",
                    request.survivor
                )
            })?;
            match serde_json::from_slice(&response).map_err(|error| error.to_string())? {
                MajorityResponse::Plan(plan) => return Ok(plan),
                MajorityResponse::Failed(reason) => return Err(reason),
                MajorityResponse::Redirect {
                    survivor,
                    host,
                    port,
                } => {
                    (request.survivor, address) = (survivor, Address { host, port });
                }
            }
        }
        Err(
            "the metadata logs of the surviving brokers keep changing: run the command again"
                .to_owned(),
        )
    })
}
