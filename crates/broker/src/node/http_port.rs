//! Runs the HTTP port. It has threads of its own: a small broker has only one for Kafka's clients.
//!
//! Metrics and probes are served from the start of the node to its end, all else while Kafka's clients are.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_config::{Config, HTTP_LISTENER, HttpEncryption};
use ottla_network::http_port::{
    self, ApplicationSlot, HttpAccess, HttpSignIn, HttpTls, MetricsAccess, Pages, SiteGuard,
};
use ottla_network::metrics::{Metrics, SAMPLE_INTERVAL_MS};
use ottla_platform::clock::Clock;
use ottla_platform::net::Listener;
use ottla_platform::work::DedicatedRuntime;
use ottla_service::HttpPortSlot;
use tokio::sync::watch;

use super::listener_keys::ListenerKeys;
use super::metrics_users::{admit_users, metrics_access};
use super::startup_context::{StartError, StartupContext};
use super::subsystems::Subsystems;
use super::token_keys::TokenKeys;

pub(super) struct HttpPort {
    /// The bound addresses, and whether each has TLS.
    pub(super) addresses: Vec<(SocketAddr, bool)>,
    access: HttpAccess,
    metrics_access: Arc<MetricsAccess>,
    application: ApplicationSlot,
}

impl HttpPort {
    /// `None` if the port is disabled. `kafka_ips` are the addresses that the Kafka listeners are bound to.
    pub(super) fn start(
        bound: Vec<(Listener, SocketAddr)>,
        kafka_ips: Vec<IpAddr>,
        context: &StartupContext,
        keys: &ListenerKeys,
        subsystems: &mut Subsystems,
    ) -> Result<Option<HttpPort>, StartError> {
        if bound.is_empty() {
            return Ok(None);
        }
        let access = HttpAccess::new(&context.config, kafka_ips);
        let mut port = HttpPort {
            addresses: Vec::new(),
            metrics_access: metrics_access(&context.config, &access),
            access,
            application: ApplicationSlot::default(),
        };
        let pages = Pages {
            metrics: Arc::clone(&context.metrics),
            metrics_access: Arc::clone(&port.metrics_access),
            guard: Arc::new(SiteGuard::new(&context.config)),
            health: Arc::clone(&context.health),
            application: Arc::clone(&port.application),
        };
        let runtime = DedicatedRuntime::start("ottla-http", context.config.lanes)?;
        let stop = watch::Sender::new(());
        let mut serving = Vec::new();
        for ((listener, address), configured) in
            bound.into_iter().zip(&context.config.http.addresses)
        {
            let tls = match &configured.encryption {
                HttpEncryption::None => None,
                HttpEncryption::Own => keys.tls(HTTP_LISTENER).map(HttpTls::Always),
                HttpEncryption::OfListener(name) => keys.tls(name).map(HttpTls::ForOtherMachines),
            };
            port.addresses.push((address, tls.is_some()));
            log_access(address, &port.access, &context.config);
            // Probes and metrics must get through while a stalled disk blocks the main runtime.
            let listener = listener.move_to(&runtime.handle())?;
            let mut stopped = stop.subscribe();
            let stopped = async move { _ = stopped.changed().await };
            serving.push(runtime.handle().spawn(http_port::serve(
                listener,
                tls,
                pages.clone(),
                stopped,
            )));
        }
        let recording = record_history(Arc::clone(&context.metrics), Arc::clone(&context.clock));
        let recording = runtime.handle().spawn(recording);
        subsystems.started("HTTP port", async move {
            drop(stop);
            recording.abort();
            let _ = recording.await;
            futures::future::join_all(serving).await;
            drop(runtime);
            Ok(())
        });
        Ok(Some(port))
    }

    /// Lets the users of the cluster authenticate, and returns the slot for the service that handles their requests.
    pub(super) fn open(
        &self,
        broker: &Arc<BrokerContext>,
        tokens: &TokenKeys,
        subsystems: &mut Subsystems,
    ) -> HttpPortSlot {
        let listeners = broker.config.listeners.iter();
        let sign_in = Arc::new(HttpSignIn {
            config: Arc::clone(&broker.config),
            users: Arc::clone(&broker.security.stored_users) as _,
            access: self.access.clone(),
            passwords: Arc::default(),
            token_verifiers: listeners
                .filter_map(|it| tokens.verifier(&it.name))
                // This port may be reachable from where a listener for tests is not.
                .filter(|verifier| !verifier.is_unsigned())
                .collect(),
        });
        admit_users(broker, Arc::clone(&sign_in), &self.metrics_access);
        let application = Arc::clone(&self.application);
        subsystems.started("HTTP services", async move {
            application.lock().take();
            Ok(())
        });
        HttpPortSlot {
            application: Arc::clone(&self.application),
            sign_in,
        }
    }
}

fn log_access(address: SocketAddr, access: &HttpAccess, config: &Config) {
    let (what, metrics) = if config.http.metrics_need_user {
        ("records, schemas, the console and metrics", "")
    } else {
        (
            "records, schemas and the console",
            ", and metrics to anyone",
        )
    };
    let acls = match &config.authorizer {
        Some(authorizer) if !authorizer.is_trial => "ACLs apply",
        Some(_) | None => "no ACLs are enforced",
    };
    tracing::info!(
        "The HTTP port at {address} serves {what} to {}{metrics}; {acls}",
        access.describe(address)
    );
}

/// All brokers sample in the middle of the same steps of time, so that their lines fit together.
async fn record_history(metrics: Arc<Metrics>, clock: Arc<dyn Clock>) {
    loop {
        let past_ms = (clock.now_ms() - SAMPLE_INTERVAL_MS / 2).rem_euclid(SAMPLE_INTERVAL_MS);
        let wait_ms = SAMPLE_INTERVAL_MS - past_ms;
        // The timer may be a little ahead of the clock.
        let wait_ms = if wait_ms < 100 {
            wait_ms + SAMPLE_INTERVAL_MS
        } else {
            wait_ms
        };
        tokio::time::sleep(Duration::from_millis(wait_ms.unsigned_abs())).await;
        metrics.record_history(clock.now_ms());
    }
}
