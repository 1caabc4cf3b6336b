//! Accepting the connections of other brokers: the handshake, which also answers those that look for a cluster.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::net::{Listener, Socket};
use ottla_security::tls::peer::PeerTlsFailure;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::timeout;

use super::endpoint::Endpoint;
use super::frame::HEAD_BYTES_MAX;
use super::frame_reader::PeerFrameReader;
use super::handshake::{
    Channel, HandshakeDetails, HandshakeRequest, HandshakeResponse, HandshakeStatus, RemoteBroker,
    TOO_OLD, send,
};
use super::inbound::{InboundConnection, PeerRequestHandler};
use super::limits::{ACCEPT_TIMEOUT, HANDSHAKE_BYTES_MAX};
use super::peer_connection::PeerConnection;
use super::security::PeerStream;
use super::{discovery, operator};

/// How long to wait after the operating system could not accept a connection.
const ACCEPT_REST: Duration = Duration::from_millis(100);
/// Simultaneous incoming connections. Each broker has between three and ten.
const INBOUND_MAX: usize = 4096;
/// Simultaneous handshakes.
const HANDSHAKES_MAX: usize = 256;

impl Endpoint {
    /// Accepts connections until `stop`, then closes all of them.
    pub async fn serve(
        self: Arc<Endpoint>,
        listener: Listener,
        service: Arc<dyn PeerRequestHandler>,
        stop: impl Future<Output = ()>,
    ) {
        let mut handshakes = Handshakes::default();
        let mut connections = JoinSet::new();
        let me = RemoteBroker::new(self.me(), &HandshakeDetails::default());
        let (local, driver) = PeerConnection::local(me, Arc::clone(&service));
        let local = Arc::new(local);
        *self.local.lock() = Arc::downgrade(&local);
        connections.spawn(driver);
        tokio::pin!(stop);
        loop {
            let accepted = tokio::select! {
                () = &mut stop => return,
                accepted = listener.accept() => accepted,
                Some(done) = handshakes.tasks.join_next() => {
                    // Displaced handshakes are cancelled.
                    if let Ok(Some((peer, inbound))) = done {
                        let is_client = inbound.channel == Channel::Client;
                        // The connections that are relayed for clients leave room for those of replication.
                        let count_max = INBOUND_MAX >> u8::from(is_client);
                        if is_client && inbound.details.relay_to.is_none() {
                            self.hand_over_client(inbound);
                        } else if connections.len() < count_max {
                            let endpoint = Arc::clone(&self);
                            connections.spawn(endpoint.serve_one(peer, inbound, Arc::clone(&service)));
                        } else {
                            tracing::warn!(
                                %peer,
                                "Closed a connection from another broker: this broker has reached its \
                                 fixed limit of {count_max} incoming inter-broker connections"
                            );
                        }
                    }
                    continue;
                }
                Some(_) = connections.join_next() => continue,
            };
            match accepted {
                Ok((socket, peer)) => handshakes.start(Arc::clone(&self), socket, peer),
                Err(error) => {
                    tracing::warn!(%error,
                        "Cannot accept connections from other brokers; retrying. Check the limit on open \
                         files (ulimit -n)");
                    tokio::time::sleep(ACCEPT_REST).await;
                }
            }
        }
    }

    fn hand_over_client(&self, inbound: InboundConnection) {
        if let Some(handler) = &*self.client_streams.read() {
            handler.serve(inbound.read.into_inner().unsplit(inbound.write));
        }
    }

    async fn serve_one(
        self: Arc<Endpoint>,
        peer: SocketAddr,
        inbound: InboundConnection,
        service: Arc<dyn PeerRequestHandler>,
    ) {
        let channel = inbound.channel;
        let endpoint = Arc::clone(&self);
        let serving = async move {
            let Some(target) = inbound.details.relay_to else {
                let admission = Arc::clone(endpoint.admission());
                return inbound.serve(service, admission).await;
            };
            let stream = inbound.read.into_inner().unsplit(inbound.write);
            endpoint.relay(stream.into_socket(), target).await
        };
        let served = match channel {
            Channel::Data(_) | Channel::Bulk | Channel::Client => serving.await,
            Channel::Control => {
                let runtime = &self.options.control_runtime;
                AbortOnDrop(runtime.spawn(serving)).join().await
            }
        };
        match served {
            Err(reason) if reason.kind() == io::ErrorKind::Other => {
                tracing::warn!(%peer, %reason, "Closed a connection from another broker");
            }
            Err(reason) => {
                tracing::debug!(%peer, %reason, "A connection from another broker ended")
            }
            Ok(()) => {}
        }
    }
}

/// Connections whose handshake is under way. Whoever reaches the port can open some, so the oldest gives way to a new
/// one: brokers need milliseconds.
#[derive(Default)]
struct Handshakes {
    tasks: JoinSet<Option<(SocketAddr, InboundConnection)>>,
    /// The oldest first; some have ended.
    order: VecDeque<AbortHandle>,
}

impl Handshakes {
    fn start(&mut self, endpoint: Arc<Endpoint>, socket: Socket, peer: SocketAddr) {
        while self.order.front().is_some_and(AbortHandle::is_finished) {
            self.order.pop_front();
        }
        if self.order.len() >= HANDSHAKES_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            oldest.abort();
        }
        let started = self.tasks.spawn(async move {
            let frame_bytes_max = endpoint.options.frame_bytes_max;
            let inbound = accept_handshake(socket, peer, &endpoint, frame_bytes_max).await;
            inbound.map(|inbound| (peer, inbound))
        });
        self.order.push_back(started);
    }
}

/// Does the handshake; `None`, with a log line, if the broker is rejected.
async fn accept_handshake(
    socket: Socket,
    peer: SocketAddr,
    endpoint: &Endpoint,
    frame_bytes_max: usize,
) -> Option<InboundConnection> {
    let step_timeout = endpoint.options.delays.at_least(ACCEPT_TIMEOUT);
    let securing = timeout(step_timeout, endpoint.options.security.accept(socket));
    let stream = match securing.await {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => {
            match PeerTlsFailure::find(&error) {
                Some(reason) => {
                    tracing::warn!(%peer, %reason, "Closed a connection to the inter-broker listener")
                }
                // Port checks do that.
                None => {
                    tracing::debug!(%peer, %error, "Lost a connection to the inter-broker listener")
                }
            }
            return None;
        }
        Err(_) => {
            tracing::warn!(
                %peer,
                "Closed a connection to the inter-broker listener: the TLS handshake timed out"
            );
            return None;
        }
    };
    let (read, mut write) = tokio::io::split(stream);
    let mut read = PeerFrameReader::new(read, HANDSHAKE_BYTES_MAX);
    let greeting = timeout(step_timeout, read.next()).await;
    let hello = match greeting {
        Ok(Ok(Some(frame))) if discovery::is_discovery_request(&frame) => {
            let presence = endpoint.presence()?;
            // The requester may have disconnected.
            let _ = discovery::respond(&mut write, &presence).await;
            return None;
        }
        Ok(Ok(Some(frame))) if operator::is_operator_request(&frame) => {
            // The requester may have disconnected.
            let _ = operator::respond(endpoint, &frame, &mut write).await;
            return None;
        }
        Ok(Ok(Some(frame))) => HandshakeRequest::decode(&frame),
        Ok(Ok(None)) => return None,
        Ok(Err(_)) | Err(_) => None,
    };
    let Some(hello) = hello else {
        tracing::warn!(%peer,
            "Closed a connection to the inter-broker listener: no valid handshake was received; check that \
             no Kafka client is configured to use this port");
        return None;
    };
    let responding = respond_to_hello(endpoint, &hello, &mut read, &mut write);
    let details = match timeout(step_timeout, responding).await.ok()?? {
        Ok(details) => details,
        Err(status) => {
            drop((read, write));
            report_rejection(endpoint, peer, &hello, status).await;
            return None;
        }
    };
    endpoint.admission().note_directory(&hello.from);
    endpoint.admission().note_address(hello.from.node, &details);
    if hello.channel == Channel::Control {
        endpoint.reconnect_now(hello.from.node);
    }
    read.set_frame_bytes_max(frame_bytes_max.saturating_add(HEAD_BYTES_MAX));
    Some(InboundConnection {
        channel: hello.channel,
        identity: hello.from,
        details,
        read,
        write,
    })
}

/// Completes the handshake. Returns the caller's details or why it is rejected, or `None` if the connection fails.
async fn respond_to_hello(
    endpoint: &Endpoint,
    hello: &HandshakeRequest,
    read: &mut PeerFrameReader<ReadHalf<PeerStream>>,
    write: &mut WriteHalf<PeerStream>,
) -> Option<Result<HandshakeDetails, HandshakeStatus>> {
    let from = endpoint.me().clone();
    let status = hello.check_receiver(&from);
    send(write, &HandshakeResponse { status, from }.encode())
        .await
        .ok()?;
    if status != HandshakeStatus::Accepted {
        return Some(Err(status));
    }
    let details = HandshakeDetails::decode(&read.next().await.ok()??)?;
    let status = endpoint.check_caller(&hello.from, &details);
    let own = HandshakeDetails {
        status,
        frame_bytes_max: Some(endpoint.options.frame_bytes_max),
        ..endpoint.admission().own_details()
    };
    send(write, &own.encode()).await.ok()?;
    Some(
        (status == HandshakeStatus::Accepted)
            .then_some(details)
            .ok_or(status),
    )
}

async fn report_rejection(
    endpoint: &Endpoint,
    peer: SocketAddr,
    hello: &HandshakeRequest,
    status: HandshakeStatus,
) {
    let (node, cluster) = (hello.from.node, &hello.from.cluster_id);
    let reason = match status {
        HandshakeStatus::OtherCluster => "the other broker belongs to a different cluster",
        HandshakeStatus::OtherNode => {
            "the other broker expected a different node.id at this address"
        }
        HandshakeStatus::SameNode => "the other broker has the same node.id as this broker",
        HandshakeStatus::OtherDirectory => {
            "the other broker's log directory differs from the one in the cluster metadata, because its \
             disk was wiped or replaced; wait for that broker to rejoin the cluster"
        }
        HandshakeStatus::OlderDirectory => {
            "the other broker's log directory is out of date, because an older copy was restored. Stop \
             that broker, and start it with an empty log directory"
        }
        HandshakeStatus::Revoked => {
            "the other broker's log directory was declared lost with `ottla recover majority`. Start that \
             broker with an empty log directory"
        }
        HandshakeStatus::AlreadyRunning => {
            "a broker with the same node.id and a copy of the same log directory is already running. Stop \
             the copy"
        }
        HandshakeStatus::TooOld => TOO_OLD,
        HandshakeStatus::Accepted | HandshakeStatus::NoCluster => "",
    };
    let admission = endpoint.admission();
    if let Some(attempts) = admission.count_rejection(node, status) {
        let cluster = cluster.escape_debug();
        tracing::warn!(%peer, %node, %cluster, attempts, reason, "Rejected a connection from another broker");
    }
    if status == HandshakeStatus::OtherCluster && hello.to == endpoint.me().node {
        admission.note_calling_cluster(cluster);
    } else if status == HandshakeStatus::OtherDirectory {
        endpoint.look_for_registration(&hello.from).await;
    }
}

/// A task on another runtime that is aborted when its waiter is dropped.
struct AbortOnDrop(tokio::task::JoinHandle<std::io::Result<()>>);

impl AbortOnDrop {
    async fn join(mut self) -> std::io::Result<()> {
        let ended = (&mut self.0).await;
        ended.unwrap_or_else(|ended| Err(io::Error::new(io::ErrorKind::Interrupted, ended)))
    }
}

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}
