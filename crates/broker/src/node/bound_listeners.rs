//! Binds the broker's ports before anything else is done at startup. Client connections are refused until the broker is
//! ready to serve them, so that clients use other brokers of the cluster.

use std::io;
use std::net::SocketAddr;

use ottla_config::{Address, Config};
use ottla_platform::net::{BoundAddress, ListenOptions, Listener};

use super::startup_context::StartError;

/// The bound sockets of the broker.
pub(super) struct BoundListeners {
    /// The client listeners: name, socket and bound address.
    pub(super) client_listeners: Vec<(String, BoundAddress, SocketAddr)>,
    /// The advertised address of each client listener.
    pub(super) advertised: Vec<(String, Address)>,
    pub(super) peer_listener: Listener,
    /// The address advertised to other brokers.
    pub(super) peer_advertised: Address,
    /// In the order of `ottla.http.address`.
    pub(super) http: Vec<(Listener, SocketAddr)>,
}

impl BoundListeners {
    pub(super) async fn bind_all(config: &Config) -> Result<BoundListeners, StartError> {
        let options = ListenOptions {
            backlog: Some(config.network.listen_backlog),
            send_buffer_bytes: config.network.send_buffer_bytes,
            receive_buffer_bytes: config.network.receive_buffer_bytes,
        };
        let mut listeners = Vec::new();
        let mut advertised = Vec::new();
        for configured in &config.listeners {
            let (listener, address) = reserve("listeners", &configured.bind, options).await?;
            advertised.push((
                configured.name.clone(),
                configured.advertised(address.port()),
            ));
            listeners.push((configured.name.clone(), listener, address));
        }
        let settings = &config.peers;
        let default = ListenOptions::default();
        let (peers, bound) = bind("ottla.peer.listener", &settings.listen, default).await?;
        let mut peers_advertised = settings.advertised.clone();
        if peers_advertised.port == 0 {
            peers_advertised.port = bound.port();
        }
        let mut http = Vec::new();
        for address in &config.http.addresses {
            http.push(bind("ottla.http.address", &address.bind, default).await?);
        }
        Ok(BoundListeners {
            client_listeners: listeners,
            advertised,
            peer_listener: peers,
            peer_advertised: peers_advertised,
            http,
        })
    }
}

async fn bind(
    key: &'static str,
    address: &Address,
    options: ListenOptions,
) -> Result<(Listener, SocketAddr), StartError> {
    let (reserved, bound) = reserve(key, address, options).await?;
    let listener = reserved.listen().map_err(|source| StartError::Listen {
        key,
        address: address.clone(),
        source,
    })?;
    Ok((listener, bound))
}

async fn reserve(
    key: &'static str,
    address: &Address,
    options: ListenOptions,
) -> Result<(BoundAddress, SocketAddr), StartError> {
    let rejected = |source| StartError::Listen {
        key,
        address: address.clone(),
        source,
    };
    let mut reserved = Err(io::Error::from(io::ErrorKind::AddrNotAvailable));
    for (host, port) in address.bind_candidates() {
        reserved = BoundAddress::bind(host, port, options).await;
        if reserved.is_ok() {
            break;
        }
    }
    let reserved = reserved.map_err(rejected)?;
    let bound = reserved.local_addr().map_err(rejected)?;
    Ok((reserved, bound))
}
