//! The connections to all other brokers, and what this broker knows of them.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::{fmt, io};

use ottla_platform::planted::PlantedBug;
use ottla_platform::seed::{HashMap, Random};
use ottla_platform::work::lane_of;
use ottla_protocol::types::NodeId;
use parking_lot::{Mutex, RwLock};
use tokio::runtime::Handle;
use uuid::Uuid;

use super::admission::Admission;
use super::dial::ConnectionTarget;
use super::discovery::{DiscoveryResponse, discover};
use super::handshake::{BrokerIdentity, Channel, HandshakeDetails, HandshakeStatus};
use super::operator::OperatorHandler;
use super::peer_connection::PeerConnection;
use super::replaced_directories::ReplacedDirectories;
use super::security::{PeerSecurity, PeerStream};
use crate::peer_delays::PeerDelays;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerBroker {
    pub node: NodeId,
    /// Host of its inter-broker listener; empty if that is not known.
    pub host: String,
    /// Port of its inter-broker listener.
    pub port: u16,
    /// The only log directory that it may have, if that is known.
    pub directory: Option<Uuid>,
}

#[derive(Debug)]
pub struct EndpointOptions {
    pub me: BrokerIdentity,
    pub security: Arc<PeerSecurity>,
    pub delays: Arc<PeerDelays>,
    /// Largest body of a request or response.
    pub frame_bytes_max: usize,
    /// The number of data connections to each peer.
    pub lanes: usize,
    /// Runs the connections of [`Channel::Control`], so that work on data does not delay them.
    pub control_runtime: Handle,
}

/// The connections to all peers. Connections to removed peers are closed.
#[derive(Debug)]
pub struct Endpoint {
    pub(super) options: EndpointOptions,
    connections: RwLock<PeerConnections>,
    admission: Arc<Admission>,
    pub(super) replaced: ReplacedDirectories,
    /// The response to discovery requests; `None` if they are not answered.
    presence: RwLock<Option<DiscoveryResponse>>,
    pub(super) client_streams: RwLock<Option<Box<dyn ClientStreamHandler>>>,
    pub(super) operator_handler: RwLock<Option<Box<dyn OperatorHandler>>>,
    /// The brokers that each peer has reported to reach directly.
    pub(super) relay_targets: Mutex<BTreeMap<NodeId, Vec<NodeId>>>,
    /// Whether the host of each peer has refused the last connection, so that the peer is known not to be running.
    pub(super) refusals: Mutex<BTreeMap<NodeId, bool>>,
    /// Chooses among relays.
    pub(super) random: Mutex<Random>,
    /// The connection to this broker itself, while it serves requests.
    pub(super) local: Mutex<Weak<PeerConnection>>,
    this: Weak<Endpoint>,
}

/// Takes over the connections of [`Channel::Client`].
pub trait ClientStreamHandler: fmt::Debug + Send + Sync {
    fn serve(&self, stream: PeerStream);
}

/// Each connection with the peer that it was opened for.
type PeerConnections = HashMap<(NodeId, Channel), (PeerBroker, Arc<PeerConnection>)>;

impl Endpoint {
    /// Starts without peers.
    pub fn new(options: EndpointOptions) -> Arc<Endpoint> {
        let seed = options.me.incarnation.as_u64_pair().1;
        Arc::new_cyclic(|this| Endpoint {
            options,
            relay_targets: Mutex::default(),
            refusals: Mutex::default(),
            random: Mutex::new(Random::new(seed)),
            local: Mutex::default(),
            this: Weak::clone(this),
            connections: RwLock::default(),
            admission: Arc::default(),
            replaced: ReplacedDirectories::default(),
            presence: RwLock::default(),
            client_streams: RwLock::default(),
            operator_handler: RwLock::default(),
        })
    }

    pub fn me(&self) -> &BrokerIdentity {
        &self.options.me
    }

    /// Sets the response to discovery requests.
    pub fn set_discovery_response(&self, presence: DiscoveryResponse) {
        *self.presence.write() = Some(presence);
    }

    pub(super) fn presence(&self) -> Option<DiscoveryResponse> {
        self.presence.read().clone()
    }

    /// Asks a peer which cluster it belongs to, whatever this broker knows of it.
    pub(crate) async fn discover(&self, peer: &PeerBroker) -> Result<DiscoveryResponse, String> {
        discover(&self.options.security, &peer.host, peer.port).await
    }

    pub(crate) fn admission(&self) -> &Arc<Admission> {
        &self.admission
    }

    /// Sets who handles the requests of commands; without a handler they get no response.
    pub(crate) fn set_operator_handler(&self, handler: Option<Box<dyn OperatorHandler>>) {
        *self.operator_handler.write() = handler;
    }

    /// Decides whether to accept a caller from the same cluster.
    pub(super) fn check_caller(
        &self,
        caller: &BrokerIdentity,
        details: &HandshakeDetails,
    ) -> HandshakeStatus {
        let status = self.admission.check(caller, details);
        // This connection is closed when a heartbeat gets no response.
        let connected = self.connection(caller.node, Channel::Control);
        let is_second = connected.and_then(|it| it.remote()).is_some_and(|first| {
            first.directory == caller.directory && first.incarnation != caller.incarnation
        });
        let expected = self.directory_of(caller.node);
        if status != HandshakeStatus::Accepted {
            status
        } else if expected.is_some_and(|it| it != caller.directory) {
            HandshakeStatus::OtherDirectory
        } else if is_second {
            HandshakeStatus::AlreadyRunning
        } else {
            HandshakeStatus::Accepted
        }
    }

    /// The log directory of a peer, if only one is acceptable: while the peer is in service (unfenced), it
    /// keeps its own.
    pub(super) fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        let presence = self.presence.read();
        let cluster = presence.as_ref().and_then(|it| it.cluster.as_ref());
        if cluster.is_some_and(|it| it.out_of_service.contains(&node.0)) {
            return None;
        }
        self.replaced_directory(node).or_else(|| {
            let links = self.connections.read();
            links.get(&(node, Channel::Control))?.0.directory
        })
    }

    /// Replaces the list of peers; this broker itself is ignored. Connections to unchanged peers are kept.
    pub fn set_peers(&self, peers: impl IntoIterator<Item = PeerBroker>) {
        let mut links = self.connections.write();
        let mut before = std::mem::take(&mut *links);
        let others = peers.into_iter().filter(|peer| peer.node != self.me().node);
        for (peer, channel) in
            others.flat_map(|peer| self.channels().map(move |channel| (peer.clone(), channel)))
        {
            let key = (peer.node, channel);
            let kept = before.remove(&key).filter(|(known, _)| *known == peer);
            let link = kept.map_or_else(|| self.connect(&peer, channel), |(_, link)| link);
            links.insert(key, (peer, link));
        }
    }

    pub(super) fn target(&self, peer: &PeerBroker, channel: Channel) -> ConnectionTarget {
        ConnectionTarget {
            me: self.options.me.clone(),
            security: Arc::clone(&self.options.security),
            to: peer.node,
            host: peer.host.clone(),
            port: peer.port,
            directory: peer.directory,
            admission: Arc::clone(&self.admission),
            delays: Arc::clone(&self.options.delays),
            channel,
            frame_bytes_max: self.options.frame_bytes_max,
            endpoint: Weak::clone(&self.this),
            relay_to: None,
        }
    }

    fn connect(&self, peer: &PeerBroker, channel: Channel) -> Arc<PeerConnection> {
        let (link, driver) = PeerConnection::new(self.target(peer, channel));
        match channel {
            Channel::Control => drop(self.options.control_runtime.spawn(driver)),
            Channel::Data(_) | Channel::Bulk | Channel::Client => drop(tokio::spawn(driver)),
        }
        Arc::new(link)
    }

    /// A new connection of [`Channel::Client`], after its handshake.
    pub(crate) async fn open_client_stream(&self, node: NodeId) -> io::Result<PeerStream> {
        let peer = self.peers().remove(&node);
        let peer = peer.ok_or_else(|| {
            io::Error::other(format!(
                "cannot connect to broker {node}, because \
             this broker does not know its address"
            ))
        })?;
        let opened = self.target(&peer, Channel::Client).connect().await;
        let connection = opened.map_err(|error| io::Error::other(error.to_string()))?;
        Ok(connection.into_stream())
    }

    /// Sets who gets the accepted connections of [`Channel::Client`]; without one they are closed.
    pub(crate) fn set_client_streams(&self, handler: Option<Box<dyn ClientStreamHandler>>) {
        *self.client_streams.write() = handler;
    }

    /// Those that are kept open to each peer.
    pub(crate) fn channels(&self) -> impl Iterator<Item = Channel> + use<> {
        self.data_channels().chain([Channel::Control])
    }

    /// The same without the channel of the heartbeats.
    pub(crate) fn data_channels(&self) -> impl Iterator<Item = Channel> + use<> {
        (0..self.lanes()).map(Channel::Data).chain([Channel::Bulk])
    }

    pub(crate) fn lanes(&self) -> usize {
        self.options.lanes
    }

    /// The channel for the entries of a group whose replica keeps up.
    pub(crate) fn channel_of(&self, group: u64) -> Channel {
        Channel::Data(lane_of(group, self.lanes()))
    }

    pub(crate) fn connections_of(&self, node: NodeId) -> impl Iterator<Item = Arc<PeerConnection>> {
        self.channels()
            .filter_map(move |it| self.connection(node, it))
    }

    /// The connection to a peer.
    pub fn connection(&self, node: NodeId, channel: Channel) -> Option<Arc<PeerConnection>> {
        let links = self.connections.read();
        links
            .get(&(node, channel))
            .map(|(_, link)| Arc::clone(link))
    }

    /// The connection to a broker, which may be this one, if it has this log directory; nil matches any.
    pub(crate) fn connection_to(
        &self,
        node: NodeId,
        directory: Uuid,
        channel: Channel,
    ) -> Option<Arc<PeerConnection>> {
        if node == self.me().node {
            let is_here = directory.is_nil() || directory == self.me().directory;
            return self.local.lock().upgrade().filter(|_| is_here);
        }
        let links = self.connections.read();
        let (peer, link) = links.get(&(node, channel))?;
        let is_there = peer.directory.is_none_or(|known| known == directory);
        let is_there = is_there || PlantedBug::InitializeAfterWipe.is_active();
        (is_there || directory.is_nil()).then(|| Arc::clone(link))
    }

    /// The peers by node id.
    pub fn peers(&self) -> BTreeMap<NodeId, PeerBroker> {
        let links = self.connections.read();
        let peers = links.values().map(|(peer, _)| (peer.node, peer.clone()));
        peers.collect()
    }

    /// The IDs of the peers, in ascending order.
    pub(crate) fn peer_ids(&self) -> Vec<NodeId> {
        let links = self.connections.read();
        let control = links.keys().filter(|(_, it)| *it == Channel::Control);
        let mut ids = Vec::from_iter(control.map(|(node, _)| *node));
        ids.sort_unstable();
        ids
    }

    /// A peer has connected, so it is probably worth connecting to.
    pub(super) fn reconnect_now(&self, node: NodeId) {
        self.connections_of(node).for_each(|it| it.reconnect_now());
    }

    /// Closes all connections to a peer that does not respond any more. They are reopened.
    pub fn reset(&self, node: NodeId) {
        self.connections_of(node).for_each(|it| it.reset());
    }

    /// A peer has shown that it runs as this incarnation: closes connections to an older one, whose end was
    /// never received.
    pub(crate) fn reset_older_incarnations(&self, node: NodeId, incarnation: Uuid) {
        for link in self.connections_of(node) {
            if link
                .remote()
                .is_some_and(|it| it.incarnation != incarnation)
            {
                link.reset();
            }
        }
    }
}
