//! Accepts connections.
//!
//! One task per listener accepts connections and starts a task for each. The shutdown has two steps, so that no
//! response is lost: [`SocketServer::drain`] stops accepting and waits, within a limit, until every connection has sent its
//! outstanding responses; then it closes the remaining connections.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ottla_config::NetworkLimits;
use ottla_platform::memory::MemoryAccount;
use ottla_platform::net::{Listener, Socket, may_keep_connection};
use ottla_security::principal::Principal;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::LOGGER;
use super::client_groups::ClientGroups;
use super::close_reason::CloseReason;
use super::connection;
use super::connection_quotas::{AdmittedConnection, ConnectionQuotas};
use super::connection_registry::{ConnectionRegistry, ServerPhase};
use super::greeting::ListenerSecurity;
use super::greeting_context::GreetingContext;
use super::memory::RequestMemory;
use super::request_handler::{ClientPeer, RequestHandler, SignIn};
use super::unauthenticated::{UnauthenticatedConnections, UnauthenticatedSlot};
use crate::limits::{
    ACCEPT_BACKOFF, DRAIN_MAX, RELAYED_CONNECTIONS_MAX, UNAUTHENTICATED_REQUEST_BYTES_MAX,
};
use crate::metrics::{AuthenticationFailure, ConnectionRefusal, Metrics};

/// The network layer: the state that all client connections share.
pub struct SocketServer {
    pub(super) service: Arc<dyn RequestHandler>,
    pub(super) limits: NetworkLimits,
    pub(super) memory: RequestMemory,
    pub(super) response_memory: MemoryAccount,
    pub(super) metrics: Arc<Metrics>,
    pub(super) registry: Arc<ConnectionRegistry>,
    admission: Arc<ConnectionQuotas>,
    unauthenticated: UnauthenticatedConnections,
    unauthenticated_memory: RequestMemory,
    /// The number of connections accepted so far.
    pub(super) accepted: AtomicU64,
    pub(super) relayed_places: Semaphore,
}

/// A listener's accept task. It keeps running if this is dropped without [`SocketServer::drain`].
pub struct Acceptor {
    accepting: JoinHandle<()>,
}

impl SocketServer {
    /// Creates the network layer for a service, without any listener yet.
    pub fn new(
        service: Arc<dyn RequestHandler>,
        limits: NetworkLimits,
        response_memory: MemoryAccount,
        metrics: Arc<Metrics>,
    ) -> Arc<Self> {
        Arc::new(SocketServer {
            service,
            memory: RequestMemory::new(limits.queued_request_bytes_max),
            unauthenticated: UnauthenticatedConnections::new(response_memory.limit_bytes() / 2),
            response_memory,
            admission: Arc::new(ConnectionQuotas::new(&limits)),
            unauthenticated_memory: RequestMemory::new(UNAUTHENTICATED_REQUEST_BYTES_MAX),
            accepted: AtomicU64::new(0),
            relayed_places: Semaphore::new(RELAYED_CONNECTIONS_MAX),
            registry: Arc::default(),
            limits,
            metrics,
        })
    }

    /// Starts to accept connections on a listener with this name.
    pub fn listen(
        self: &Arc<Self>,
        listener: Listener,
        name: &str,
        security: Arc<ListenerSecurity>,
    ) -> Acceptor {
        let accepting = accept(Arc::clone(self), listener, name.into(), security);
        Acceptor {
            accepting: tokio::spawn(accepting),
        }
    }

    /// Stops accepting, lets connections send their outstanding responses, and closes them.
    pub async fn drain(&self, listening: Vec<Acceptor>) {
        for listening in &listening {
            listening.accepting.abort();
        }
        for listening in listening {
            // The task was aborted or had already ended.
            let _ = listening.accepting.await;
        }
        self.unauthenticated.close();
        self.registry.advance_to(ServerPhase::Draining);
        if tokio::time::timeout(DRAIN_MAX, self.registry.wait_until_empty())
            .await
            .is_err()
        {
            let left = self.registry.connection_count();
            tracing::warn!(target: LOGGER, connections = left,
                "Closing connections with unsent responses: the shutdown took too long"
            );
        }
        self.registry.advance_to(ServerPhase::Closed);
        self.registry.wait_until_empty().await;
    }

    /// Changes the connection limits (`max.connections…`); all other limits stay the same.
    pub fn set_connection_limits(&self, limits: &NetworkLimits) {
        self.admission.set_limits(limits);
    }

    /// The number of connections whose clients have not authenticated themselves yet.
    pub fn unauthenticated_connections(&self) -> usize {
        self.unauthenticated.count()
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.registry.connection_count()
    }

    /// The memory for requests, shared by all connections.
    pub fn memory(&self) -> &RequestMemory {
        &self.memory
    }
}

async fn accept(
    network: Arc<SocketServer>,
    listener: Listener,
    name: Arc<str>,
    security: Arc<ListenerSecurity>,
) {
    let mut lacks_files = false;
    let mut files_requested_at: Option<Instant> = None;
    loop {
        let slot = network.admission.acquire_slot().await;
        let (socket, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                pause_after(&error, &name).await;
                continue;
            }
        };
        network.metrics.connections.wait_for_delay().await;
        let must_reject = !may_keep_connection(&socket);
        if std::mem::replace(&mut lacks_files, must_reject) != must_reject {
            log_file_shortage(must_reject, &name);
        }
        if must_reject {
            network
                .metrics
                .network
                .rejected(ConnectionRefusal::OpenFiles);
            if files_requested_at.is_none_or(|at| at.elapsed() > ACCEPT_BACKOFF) {
                files_requested_at = Some(Instant::now());
                network.service.on_file_shortage();
            }
            continue;
        }
        let Some(admitted) = network.admission.admit(address.ip(), slot) else {
            network
                .metrics
                .network
                .rejected(ConnectionRefusal::MaxConnectionsPerIp);
            tracing::info!(target: LOGGER, peer = %address, "Refused a connection: its address has reached max.connections.per.ip");
            continue;
        };
        let rate = network.service.connection_rate(address.ip());
        let rejected = rate.and_then(|rate| network.admission.reject_creation(address.ip(), rate));
        if let Some(delay) = rejected {
            network
                .metrics
                .network
                .rejected(ConnectionRefusal::ConnectionCreationRate);
            tracing::debug!(target: LOGGER, peer = %address, "Refused a connection: its address has exceeded connection_creation_rate");
            network.admission.close_later(socket, delay);
            continue;
        }
        let peer = ClientPeer {
            address,
            listener: Arc::clone(&name),
            connection_id: network.accepted.fetch_add(1, Ordering::Relaxed),
            principal: Principal::anonymous(),
            groups: ClientGroups::default(),
            may_delegate: false,
            is_job: false,
            software: Default::default(),
            tenant: Default::default(),
            used_topics: Default::default(),
            failures: Default::default(),
        };
        let slot = security.slot(&network.unauthenticated, address).await;
        let greeting = (Arc::clone(&security), slot);
        tokio::spawn(serve(
            Arc::clone(&network),
            socket,
            greeting,
            peer,
            admitted,
        ));
    }
}

async fn serve(
    network: Arc<SocketServer>,
    socket: Socket,
    (security, slot): (Arc<ListenerSecurity>, Option<UnauthenticatedSlot>),
    mut peer: ClientPeer,
    _admitted: AdmittedConnection,
) {
    network.metrics.network.opened();
    let context = GreetingContext {
        service: &*network.service,
        memory: &network.unauthenticated_memory,
    };
    match security.greet(socket, slot, &mut peer, context).await {
        Ok(greeted) => {
            if let Some(method) = greeted.method {
                let sign_in = SignIn {
                    user: &peer.principal.name,
                    method,
                    rejection: None,
                };
                network.service.on_sign_in(&peer, &sign_in);
            }
            let peer = Arc::new(peer);
            let end = connection::run(
                greeted.stream,
                greeted.session,
                Arc::clone(&peer),
                Arc::clone(&network),
            )
            .await;
            network.service.on_close(&peer);
            if end.is_malformed() {
                network.metrics.network.malformed();
            }
            if let CloseReason::SessionEnded = end {
                let failure = AuthenticationFailure::Sasl;
                network.metrics.network.not_authenticated(failure);
            }
            end.log(&peer);
        }
        Err(error) => {
            network.metrics.network.not_authenticated(error.label());
            if !error.is_disconnection() {
                let sign_in = SignIn {
                    user: error.user(),
                    method: error.method(),
                    rejection: Some(&error.to_string()),
                };
                network.service.on_sign_in(&peer, &sign_in);
            }
            error.log(peer.address, &peer.listener);
        }
    }
    network.metrics.network.closed();
}

/// Logs once when connections start to be refused for lack of file descriptors, and once when it is over.
fn log_file_shortage(lacks_files: bool, listener: &str) {
    if lacks_files {
        tracing::warn!(target: LOGGER, %listener, "New connections are refused: the remaining file descriptors are reserved for log files; raise the limit of open files (ulimit -n)");
    } else {
        tracing::info!(target: LOGGER, %listener, "New connections are accepted again");
    }
}

/// Pauses, since an immediate retry would spin while the system has no file descriptors left.
async fn pause_after(error: &io::Error, listener: &str) {
    tracing::error!(target: LOGGER, %listener, %error,
        "A connection could not be accepted; retrying. Check the limit on open files (ulimit -n)");
    tokio::time::sleep(ACCEPT_BACKOFF).await;
}
