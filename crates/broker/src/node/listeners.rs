//! Starts the server that handles Kafka requests, and opens the client listeners to it.

use std::net::SocketAddr;
use std::sync::Arc;

use futures::FutureExt;
use ottla_broker_state::context::BrokerContext;
use ottla_config::Address;
use ottla_network::server::{ListenerSasl, ListenerSecurity, SocketServer};
use ottla_platform::net::BoundAddress;
use ottla_replication::transport::PeerSecurity;
use ottla_service::Relay;

use super::collectors;
use super::keytabs::Keytabs;
use super::listener_keys::ListenerKeys;
use super::local_administrator::AdministratorFile;
use super::peer_keys::follow_listener_keys;
use super::startup_context::StartError;
use super::storage::NodeStorage;
use super::subsystems::Subsystems;
use super::token_keys::TokenKeys;
use crate::dispatch::Dispatch;
use crate::log_maintenance::LogMaintenance;
use crate::observer::RequestObserver;

/// The keys and credentials that the listeners use or keep up to date while they are open.
pub(super) struct ListenerCredentials {
    pub(super) listener_keys: ListenerKeys,
    pub(super) token_keys: TokenKeys,
    pub(super) keytabs: Keytabs,
    /// Connections between brokers can use the keys of a listener, and then follow their changes.
    pub(super) peer_security: Arc<PeerSecurity>,
    pub(super) administrator: Option<Arc<AdministratorFile>>,
}

/// Starts the request server, with its metrics, traces and log maintenance. Until [`open`] is called, it serves only
/// relayed connections.
pub(super) fn start_server(
    broker: &Arc<BrokerContext>,
    storage: &NodeStorage,
    observer: Arc<RequestObserver>,
    subsystems: &mut Subsystems,
) -> (Arc<SocketServer>, Relay) {
    let dispatch = Arc::new(Dispatch::new(Arc::clone(broker), Arc::clone(&observer)));
    let limits = broker.config.network.clone();
    let responses = storage.directories.first().memory().responses.clone();
    let network = SocketServer::new(dispatch, limits, responses, Arc::clone(&broker.metrics));
    let cleaner = storage.groups.cleaner(broker.config.log.cleaner);
    collectors::register(broker, &network, cleaner.stats(), Arc::clone(&observer));
    let exporting = tokio::spawn(observer.export());
    subsystems.started("traces", async move {
        exporting.abort();
        Ok(())
    });
    // A broker without services needs the relay too, because those of other brokers connect to it.
    let relay = Relay::new(Arc::clone(broker), Arc::clone(&network));
    let peers = Arc::clone(&broker.peers);
    peers.set_client_streams(Some(Box::new(relay.clone())));
    subsystems.started("clients relayed by other brokers", async move {
        peers.set_client_streams(None);
        Ok(())
    });
    if broker.config.authorizer.is_some() || broker.security.audit.is_enabled() {
        let audited = Arc::clone(broker);
        let writing = tokio::spawn(async move { audited.security.audit.write_repeats().await });
        subsystems.started("repeated audit events", async move {
            writing.abort();
            let _ = writing.await;
            Ok(())
        });
    }
    let maintenance = LogMaintenance::start(broker, &network, cleaner);
    subsystems.started("log maintenance", maintenance.stop().map(Ok));
    (network, relay)
}

/// Accepts clients on the bound addresses. Returns the name and address of each listener.
pub(super) fn open(
    broker: &BrokerContext,
    network: Arc<SocketServer>,
    bound: Vec<(String, BoundAddress, SocketAddr)>,
    credentials: ListenerCredentials,
    subsystems: &mut Subsystems,
) -> Result<Vec<(String, SocketAddr)>, StartError> {
    let ListenerCredentials {
        mut listener_keys,
        token_keys,
        keytabs,
        peer_security,
        administrator,
    } = credentials;
    let current = Arc::clone(&broker.dynamic_config.watch_broker_config().borrow());
    if listener_keys.start_with(&current) {
        follow_listener_keys(&broker.config, &listener_keys, &peer_security);
    }
    let mut listening = Vec::new();
    let mut listeners = Vec::new();
    for (name, reserved, address) in bound {
        let listener = reserved.listen().map_err(|source| StartError::Listen {
            key: "listeners",
            address: Address {
                host: address.ip().to_string(),
                port: address.port(),
            },
            source,
        })?;
        let security = listener_security(broker, &listener_keys, &token_keys, &keytabs, &name);
        listening.push(network.listen(listener, &name, security));
        listeners.push((name, address));
    }
    if let Some(file) = &administrator {
        file.write(&listeners, &listener_keys);
    }
    listener_keys.register_expiry(&broker.metrics);
    token_keys.register_metrics(&broker.metrics);
    keytabs.register_metrics(&broker.metrics);
    let (file, bound) = (administrator.clone(), listeners.clone());
    let config = Arc::clone(&broker.config);
    let on_change = move |keys: &ListenerKeys| {
        follow_listener_keys(&config, keys, &peer_security);
        if let Some(file) = &file {
            file.write(&bound, keys);
        }
    };
    let following = listener_keys.follow_changes(Arc::clone(&broker.dynamic_config), on_change);
    let following = tokio::spawn(following);
    subsystems.started("client listeners", async move {
        following.abort();
        token_keys.stop().await;
        if let Some(file) = administrator {
            file.remove();
        }
        network.drain(listening).await;
        Ok(())
    });
    Ok(listeners)
}

/// What the listener with this name demands of its clients.
fn listener_security(
    broker: &BrokerContext,
    keys: &ListenerKeys,
    token_keys: &TokenKeys,
    keytabs: &Keytabs,
    name: &str,
) -> Arc<ListenerSecurity> {
    let config = &broker.config;
    let listener = config.listeners.iter().find(|it| it.name == name);
    let sasl = listener.and_then(|listener| listener.sasl.clone());
    Arc::new(ListenerSecurity {
        tls: keys.tls(name),
        sasl: sasl.map(|settings| ListenerSasl {
            settings: Arc::new(settings),
            users: Arc::clone(&broker.security.stored_users) as _,
            tokens: token_keys.verifier(name),
            tickets: keytabs.verifier(name),
        }),
        authentication_timeout: config.security.authentication_timeout,
        failed_authentication_delay: config.security.failed_authentication_delay,
    })
}
