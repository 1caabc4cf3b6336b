//! The client: sends requests to the brokers of one cluster.
//!
//! It has no task of its own: it runs in the caller's task. Clones share connections and metadata.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::seed::Random;
use ottla_protocol::{ErrorCode, ErrorCodes, NodeId};
use parking_lot::Mutex;

use super::advertised::Outages;
use super::metadata::{IfMissing, ViewCache};
use super::pool::Pool;
use crate::Address;
use crate::cluster::ClusterView;
use crate::config::ClientConfig;
use crate::connection::{BrokerConnection, ConnectionOptions, Dialer};
use crate::error::{ClientError, ConnectionError};
use crate::security::ConnectionSecurity;
use crate::wire::Request;

/// How long a bootstrap server has to respond before the next one is tried.
const BOOTSTRAP_PATIENCE: Duration = Duration::from_secs(3);

/// A handle to a cluster; clones share all state.
#[derive(Clone)]
pub struct Client {
    shared: Arc<SharedClientState>,
    pool: Arc<Pool>,
}

/// State that clients with separate connections share.
struct SharedClientState {
    config: ClientConfig,
    security: ConnectionSecurity,
    cache: ViewCache,
    chance: Mutex<Random>,
    stays_in_cluster: bool,
    /// The bootstrap server, while no advertised address can be reached.
    only_reachable: Mutex<Option<Address>>,
    outages: Mutex<Outages>,
}

impl Client {
    /// Connects to the cluster behind `config.bootstrap`: returns once one broker has answered, and fails without a
    /// retry if none can be reached.
    pub async fn connect(config: ClientConfig) -> Result<Self, ClientError> {
        Client::connect_with(config, false).await
    }

    pub(super) async fn connect_with(
        config: ClientConfig,
        stays_in_cluster: bool,
    ) -> Result<Self, ClientError> {
        let security = ConnectionSecurity::open(&config.security).await?;
        let pool = Arc::new(new_pool(&config, &security));
        let client = Client::new(
            config,
            security,
            pool,
            ClusterView::default(),
            stays_in_cluster,
        );
        client.refresh_metadata(&[], IfMissing::Fail).await?;
        client.follow_controller().await;
        Ok(client)
    }

    /// Ottla's brokers name themselves as the controller, unless they are cut off and their metadata may be old. So if the broker
    /// that has responded names another one, that one is asked too.
    async fn follow_controller(&self) {
        let (view, connected) = (self.view(), self.pool.connected());
        let mut brokers = view.brokers.iter();
        let asked = brokers.find(|(_, it)| connected.contains(&it.address));
        if view.controller.is_some() && asked.is_some_and(|(id, _)| Some(*id) != view.controller) {
            let refreshed = self.refresh_metadata_at(view.controller, &[], IfMissing::Fail);
            // If that one is down, the first response is the best there is.
            let _ = tokio::time::timeout(BOOTSTRAP_PATIENCE, Box::pin(refreshed)).await;
        }
    }

    /// A client inside a broker, which knows the brokers and has a way of its own to reach them. `config.security` has
    /// no effect.
    pub fn with_dialer(config: ClientConfig, dialer: Arc<dyn Dialer>, view: ClusterView) -> Self {
        let security = ConnectionSecurity {
            dialer: Some(dialer),
            ..ConnectionSecurity::default()
        };
        let pool = Arc::new(new_pool(&config, &security));
        Client::new(config, security, pool, view, false)
    }

    /// A client with the same connections that knows only this metadata.
    pub fn with_view(&self, view: ClusterView) -> Self {
        let (config, security) = (self.config().clone(), self.shared.security.clone());
        Client::new(
            config,
            security,
            Arc::clone(&self.pool),
            view,
            self.stays_in_cluster(),
        )
    }

    /// A client with the same connections that retries a request only for this long.
    pub fn with_call_timeout(&self, call_timeout: std::time::Duration) -> Self {
        let config = ClientConfig {
            call_timeout,
            ..self.config().clone()
        };
        let (security, pool) = (self.shared.security.clone(), Arc::clone(&self.pool));
        let view = ClusterView::clone(&self.view());
        Client::new(config, security, pool, view, self.stays_in_cluster())
    }

    fn new(
        config: ClientConfig,
        security: ConnectionSecurity,
        pool: Arc<Pool>,
        view: ClusterView,
        stays_in_cluster: bool,
    ) -> Self {
        let random = config.seed.map_or_else(Random::from_system, Random::new);
        Client {
            pool,
            shared: Arc::new(SharedClientState {
                config,
                security,
                cache: ViewCache::new(view),
                chance: Mutex::new(random),
                stays_in_cluster,
                only_reachable: Mutex::default(),
                outages: Mutex::default(),
            }),
        }
    }

    /// The same client with its own connections, so that long polls of one do not delay requests of the other.
    pub fn with_own_connections(&self) -> Self {
        Client {
            shared: self.shared.clone(),
            pool: Arc::new(new_pool(&self.shared.config, &self.shared.security)),
        }
    }

    pub fn config(&self) -> &ClientConfig {
        &self.shared.config
    }

    /// Closes the connections; requests without a response fail. The client stays usable and opens new connections.
    pub fn close(&self) {
        self.pool.close();
    }

    pub(super) fn cache(&self) -> &ViewCache {
        &self.shared.cache
    }

    pub(super) fn pool(&self) -> &Pool {
        &self.pool
    }

    pub(super) fn stays_in_cluster(&self) -> bool {
        self.shared.stays_in_cluster
    }

    pub(super) fn only_reachable(&self) -> &Mutex<Option<Address>> {
        &self.shared.only_reachable
    }

    pub(super) fn outages(&self) -> &Mutex<Outages> {
        &self.shared.outages
    }

    /// A random number from the client's seeded generator.
    pub fn random_u64(&self) -> u64 {
        self.shared.chance.lock().next_u64()
    }

    /// A connection to the broker with this id.
    pub async fn connection(&self, node: NodeId) -> Result<BrokerConnection, ClientError> {
        let view = self.view();
        let broker = view
            .brokers
            .get(&node)
            .ok_or(ClientError::UnknownBroker(node))?;
        self.connection_at(&broker.address).await
    }

    pub async fn connection_at(&self, address: &Address) -> Result<BrokerConnection, ClientError> {
        let connection = self.open(address).await;
        connection.map_err(|error| at(address, error))
    }

    /// Sends a request once to the broker with this id; `build` gets the negotiated version.
    pub(crate) async fn send_to_node<R: Request>(
        &self,
        node: NodeId,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ClientError> {
        let view = self.view();
        let broker = view
            .brokers
            .get(&node)
            .ok_or(ClientError::UnknownBroker(node))?;
        let connection = self.connection_at(&broker.address).await?;
        let response = connection.call_with(&build).await;
        response.map_err(|error| at(&broker.address, error))
    }

    /// Sends a request once to the broker at `address`, in a version of at most `newest`: a later version may need
    /// fields that the caller cannot set.
    pub(crate) async fn send_to_address<R: Request>(
        &self,
        address: &Address,
        newest: i16,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ClientError> {
        let connection = self.connection_at(address).await?;
        let asked = async {
            let version = connection.versions().latest_usable_up_to::<R>(newest)?;
            connection.call_with_version(&build(version), version).await
        };
        asked.await.map_err(|error| at(address, error))
    }

    /// Sends a request once to the controller, or to any broker if the controller is unknown.
    pub(crate) async fn send_to_controller<R: Request<Response: ErrorCodes>>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ClientError> {
        let view = self.view();
        match view.controller.filter(|id| view.brokers.contains_key(id)) {
            Some(controller) => self.send_to_node(controller, build).await,
            None => self.send_to_any_node(build).await,
        }
    }

    /// Sends a request once to the first broker that can be reached. A broker that does not support the request, or
    /// is cut off from the controller, counts as unreachable.
    pub(crate) async fn send_to_any_node<R: Request<Response: ErrorCodes>>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ClientError> {
        let is_final = |it: &R::Response| !it.has_error(ErrorCode::NotController);
        self.send_to_any_node_until(build, is_final).await
    }

    /// The same, but continues with the other brokers while the response is not final. If none is, returns the last.
    pub(crate) async fn send_to_any_node_until<R: Request>(
        &self,
        build: impl Fn(i16) -> R,
        is_final: fn(&R::Response) -> bool,
    ) -> Result<R::Response, ClientError> {
        let (mut failures, mut last) = (Vec::new(), None);
        let mut candidates = VecDeque::from(self.candidates());
        // A bootstrap server that hangs goes to the end of the list, where the attempt continues.
        let is_first_contact = self.view().brokers.is_empty() && candidates.len() > 1;
        let mut impatient = if is_first_contact {
            candidates.len()
        } else {
            0
        };
        while let Some(address) = candidates.pop_front() {
            let connection = if impatient == 0 {
                self.open(&address).await
            } else {
                impatient -= 1;
                let Ok(connection) =
                    tokio::time::timeout(BOOTSTRAP_PATIENCE, self.open(&address)).await
                else {
                    candidates.push_back(address);
                    continue;
                };
                connection
            };
            let result = match connection {
                Ok(connection) => connection.call_with(&build).await,
                Err(error) => Err(error),
            };
            match result {
                Ok(response) if is_final(&response) => return Ok(response),
                Ok(response) => last = Some(response),
                // All others would reject the same password.
                Err(error @ ConnectionError::Authentication(_)) => {
                    return Err(at(&address, error));
                }
                Err(error) => failures.push((address, error)),
            }
        }
        last.ok_or(ClientError::NoBroker(failures))
    }

    /// Brokers for a request that any broker can answer: first the connected ones, with the controller in front, then
    /// the known ones, then the bootstrap servers.
    fn candidates(&self) -> Vec<Address> {
        let view = self.view();
        let controller = view.controller.and_then(|it| view.brokers.get(&it));
        let mut connected = self.pool.connected();
        connected.sort_by_key(|address| controller.is_none_or(|it| it.address != *address));
        let mut known: Vec<Address> = view
            .brokers
            .values()
            .map(|broker| broker.address.clone())
            .collect();
        if !known.is_empty() {
            // Spreads the first requests over the cluster.
            let offset =
                usize::try_from(self.random_u64() % known.len() as u64).expect("below a usize");
            known.rotate_left(offset);
        }
        let all = connected
            .into_iter()
            .chain(known)
            .chain(self.config().bootstrap.iter().cloned());
        let mut seen = BTreeSet::new();
        all.filter(|address| seen.insert(address.clone())).collect()
    }
}

fn new_pool(config: &ClientConfig, security: &ConnectionSecurity) -> Pool {
    Pool::new(ConnectionOptions {
        client_id: config.client_id.clone(),
        connect_timeout: config.connect_timeout,
        request_timeout: config.request_timeout,
        response_bytes_max: config.response_bytes_max,
        security: security.clone(),
    })
}

/// Adds the broker's address to an error.
fn at(address: &Address, error: ConnectionError) -> ClientError {
    ClientError::Connection {
        broker: address.clone(),
        error,
    }
}
