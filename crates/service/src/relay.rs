//! Kafka clients that act as a user of the cluster, without that user's credentials.
//!
//! A service gets an ordinary [`Client`] whose connections begin by naming the user. They are in memory to this broker,
//! and go through the inter-broker port to the others. The client finds leaders and retries as it does for the command
//! line, and ACLs, quotas and the audit log apply as they do to any Kafka client.

use std::fmt;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ottla_broker_state::context::BrokerContext;
use ottla_client::cluster::{BrokerNode, ClusterView};
use ottla_client::connection::{DialedStream, Dialer};
use ottla_client::{Address, Client, ClientConfig};
use ottla_config::HTTP_LISTENER;
use ottla_network::http_port::http_peer;
use ottla_network::server::{ClientPeer, SocketServer, introduce};
use ottla_replication::transport::{ClientStreamHandler, PeerStream};
use ottla_security::principal::Principal;
use tokio::runtime::Handle;

/// A person may be waiting for the result, so calls fail sooner than those of other clients.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// The buffer for each direction of a connection in memory.
const PIPE_BYTES: usize = 64 << 10;

/// Creates clients that act as a user, and serves the connections of such clients on other brokers.
#[derive(Clone)]
pub struct Relay {
    broker: Arc<BrokerContext>,
    network: Arc<SocketServer>,
    /// Relayed connections are served where all Kafka clients are, whichever thread opens them.
    runtime: Handle,
}

impl Relay {
    /// Must be called on the runtime of the Kafka listeners.
    pub fn new(broker: Arc<BrokerContext>, network: Arc<SocketServer>) -> Relay {
        Relay {
            broker,
            network,
            runtime: Handle::current(),
        }
    }

    /// Returns a client that acts as `user`, with that user's principal, groups and address. The caller must have
    /// authenticated the user. `client_id` appears in quotas, metrics and logs.
    pub fn client_for(&self, user: &ClientPeer, client_id: &str) -> Client {
        self.configured_client_for(user, |config| ClientConfig {
            client_id: client_id.to_owned(),
            ..config
        })
    }

    /// Like [`client_for`](Self::client_for), with changes to the usual settings.
    pub fn configured_client_for(
        &self,
        user: &ClientPeer,
        change: impl FnOnce(ClientConfig) -> ClientConfig,
    ) -> Client {
        let view = known_brokers(&self.broker);
        let me = view.brokers.get(&self.broker.node_id);
        let seed = Some(self.broker.random.lock().next_u64());
        let config = change(ClientConfig {
            call_timeout: CALL_TIMEOUT,
            readers: self.broker.fetches.readers.clone(),
            seed,
            ..ClientConfig::new(me.map(|me| me.address.clone()).into_iter().collect())
        });
        let dialer = UserDialer {
            relay: self.clone(),
            user: user.clone(),
        };
        Client::with_dialer(config, Arc::new(dialer), view)
    }

    /// Returns a client with all permissions, for work that the broker's own configuration asks for.
    pub fn administrator_client(&self, client_id: &str) -> Client {
        let address = (Ipv4Addr::LOCALHOST, 0).into();
        self.client_for(
            &http_peer(address, Principal::local_administrator()),
            client_id,
        )
    }

    /// Returns a client that shares the connections of `client`, but knows only the current brokers and no topics.
    pub fn refreshed(&self, client: &Client) -> Client {
        client.with_view(known_brokers(&self.broker))
    }
}

impl fmt::Debug for Relay {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Relay")
    }
}

impl ClientStreamHandler for Relay {
    fn serve(&self, stream: PeerStream) {
        let serving = Arc::clone(&self.network).serve_other_http_port(stream);
        self.runtime.spawn(serving);
    }
}

/// Opens the connections of one user.
struct UserDialer {
    relay: Relay,
    user: ClientPeer,
}

/// What a Metadata response without topics would say.
fn known_brokers(broker: &BrokerContext) -> ClusterView {
    let image = broker.metadata_cache.current();
    let in_service = image.brokers().filter(|it| !it.fenced);
    let brokers = in_service.filter_map(|registered| {
        let endpoint = registered.endpoint(HTTP_LISTENER)?;
        let node = BrokerNode {
            id: registered.id,
            address: Address::new(&endpoint.host, endpoint.port),
            rack: registered.rack.clone(),
        };
        Some((node.id, node))
    });
    ClusterView {
        cluster_id: Some(
            broker
                .storage
                .directories
                .first()
                .meta()
                .cluster_id
                .to_string(),
        ),
        controller: Some(broker.node_id),
        brokers: brokers.collect(),
        ..ClusterView::default()
    }
}

impl UserDialer {
    async fn open(&self, address: Address) -> io::Result<Box<dyn DialedStream>> {
        let Relay {
            broker,
            network,
            runtime,
        } = &self.relay;
        let image = broker.metadata_cache.current();
        let at_address = image.brokers().filter(|registered| {
            let endpoint = registered.endpoint(HTTP_LISTENER);
            endpoint.is_some_and(|it| Address::new(&it.host, it.port) == address)
        });
        // A broker that is gone may have left its address to another.
        let node = at_address.min_by_key(|it| it.fenced).map(|it| it.id);
        let node = node.ok_or_else(|| {
            io::Error::other(
                "cannot forward the request, because no broker in the \
                 cluster advertises the target HTTP address",
            )
        })?;
        let mut stream: Box<dyn DialedStream> = if node == broker.node_id {
            let (near, far) = tokio::io::duplex(PIPE_BYTES);
            let serving = Arc::clone(network).serve_own_http_port(far);
            runtime.spawn(serving);
            Box::new(near)
        } else {
            Box::new(broker.peers.open_client_stream(node).await?)
        };
        introduce(&mut stream, &self.user).await?;
        Ok(stream)
    }
}

impl Dialer for UserDialer {
    fn dial(&self, address: &Address) -> BoxFuture<'_, io::Result<Box<dyn DialedStream>>> {
        self.open(address.clone()).boxed()
    }
}
