//! Discovery: how a broker finds its cluster before it has joined one. It asks the configured brokers who
//! they are, and answers the same request.
//!
//! Request and response are one frame each of [`ottla_protocol::frame`]: `OTTLASK1`, followed in the
//! response by a [`DiscoveryResponse`] as JSON. A request changes nothing.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::net::{Listener, Socket};
use ottla_protocol::types::{BrokerEpoch, NodeId};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWrite;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;
use uuid::Uuid;

use super::connect_error::PeerConnectError;
use super::frame_reader::PeerFrameReader;
use super::handshake::{
    BrokerIdentity, HandshakeDetails, HandshakeRequest, HandshakeResponse, HandshakeStatus, send,
    sized,
};
use super::limits::{
    ACCEPT_TIMEOUT, DISCOVERY_BYTES_MAX, DISCOVERY_REQUESTS_MAX, HANDSHAKE_BYTES_MAX,
    HANDSHAKE_TIMEOUT,
};
use super::security::{PeerConnector, PeerSecurity};

const MAGIC: [u8; 8] = *b"OTTLASK1";
/// How long to wait after the operating system could not accept a connection.
const ACCEPT_REST: Duration = Duration::from_millis(100);

/// The address of a broker, for other brokers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BrokerAddress {
    pub node: i32,
    pub directory: Uuid,
    /// Host of its inter-broker listener.
    pub host: String,
    /// Port of its inter-broker listener.
    pub port: u16,
}

/// What a broker answers to one that looks for its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscoveryResponse {
    /// Its identity and address.
    pub me: BrokerAddress,
    /// The seed brokers from its configuration, as written there.
    pub seeds: Vec<String>,
    /// The cluster that it belongs to, if any.
    pub cluster: Option<ClusterInfo>,
}

/// A cluster, as one of its brokers knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterInfo {
    pub cluster_id: String,
    pub brokers: Vec<BrokerAddress>,
    /// The brokers that are bootstrapping it, while that is under way.
    pub founders: Vec<i32>,
    /// The brokers that are out of service (fenced). A broker with the node id of one of them, but another
    /// log directory, replaces it.
    #[serde(default)]
    pub out_of_service: Vec<i32>,
    /// The brokers in its committed metadata.
    #[serde(default)]
    pub registrations: Vec<RegisteredDirectory>,
}

/// The log directory with which a broker was last registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredDirectory {
    pub node: i32,
    pub directory: Uuid,
    pub epoch: BrokerEpoch,
}

/// A broker that expects a member of its cluster at the address of an empty broker, under that broker's node ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterCall {
    pub cluster_id: Arc<str>,
    /// The host and port of the caller's inter-broker listener. `None` if it has not sent them.
    pub address: Option<(String, u16)>,
}

impl BrokerAddress {
    pub fn node_id(&self) -> NodeId {
        NodeId(self.node)
    }
}

/// Whether a connection's first frame is a discovery request.
pub(super) fn is_discovery_request(frame: &[u8]) -> bool {
    frame == MAGIC
}

/// Answers a discovery request.
pub(super) async fn respond(
    write: &mut (impl AsyncWrite + Unpin),
    presence: &DiscoveryResponse,
) -> io::Result<()> {
    let body = serde_json::to_vec(presence).expect("texts and numbers can be written");
    send(write, &sized(&[&MAGIC[..], &body].concat())).await
}

/// Asks the broker at an address who it is.
///
/// # Errors
/// Nobody answers in time, or not as a broker does; as a text.
pub async fn discover(
    security: &PeerSecurity,
    host: &str,
    port: u16,
) -> Result<DiscoveryResponse, String> {
    security
        .connect_with(HANDSHAKE_TIMEOUT, |connector| {
            exchange(connector, host, port)
        })
        .await
        .map(|(found, _tls_failure)| found)
        .map_err(|error| error.to_string())
}

async fn exchange(
    connector: PeerConnector,
    host: &str,
    port: u16,
) -> Result<DiscoveryResponse, PeerConnectError> {
    let stream = connector.connect(host, port).await?;
    let (read, mut write) = tokio::io::split(stream);
    send(&mut write, &sized(&MAGIC)).await?;
    let mut read = PeerFrameReader::new(read, DISCOVERY_BYTES_MAX);
    let frame = match connector
        .step(read.next())
        .await?
        .map_err(PeerConnectError::from)
    {
        Err(rejection @ PeerConnectError::Tls(_)) => return Err(rejection),
        frame => frame.ok().flatten(),
    };
    let body = frame.as_ref().and_then(|frame| frame.strip_prefix(&MAGIC));
    let found = body.and_then(|body| serde_json::from_slice(body).ok());
    found.ok_or(PeerConnectError::UnknownProtocol)
}

/// Answers discovery requests on `listener` until `seeking` completes. Other connections are closed, but
/// `calls` gets the latest one that was meant for this broker.
pub async fn answer_discovery_while<T>(
    listener: &Listener,
    security: &Arc<PeerSecurity>,
    presence: &DiscoveryResponse,
    calls: &watch::Sender<Option<ClusterCall>>,
    seeking: impl Future<Output = T>,
) -> T {
    let mut answering = JoinSet::new();
    tokio::pin!(seeking);
    loop {
        let accepted = tokio::select! {
            found = &mut seeking => return found,
            accepted = listener.accept(), if answering.len() < DISCOVERY_REQUESTS_MAX => accepted,
            Some(_) = answering.join_next() => continue,
        };
        match accepted {
            Ok((socket, peer)) => {
                let (security, presence) = (Arc::clone(security), presence.clone());
                let calls = calls.clone();
                answering.spawn(async move {
                    if let Err(reason) = answer_once(&security, socket, &presence, &calls).await {
                        tracing::debug!(%peer, %reason, "Closed a connection from another broker: this broker has not joined a cluster yet");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error,
                    "Cannot accept connections from other brokers; retrying. Check the limit on open files \
                     (ulimit -n)");
                tokio::time::sleep(ACCEPT_REST).await;
            }
        }
    }
}

async fn answer_once(
    security: &PeerSecurity,
    socket: Socket,
    presence: &DiscoveryResponse,
    calls: &watch::Sender<Option<ClusterCall>>,
) -> Result<(), String> {
    let answering = async {
        let stream = security.accept(socket).await?;
        let (read, mut write) = tokio::io::split(stream);
        let mut read = PeerFrameReader::new(read, HANDSHAKE_BYTES_MAX);
        let frame = read.next().await?.unwrap_or_default();
        if is_discovery_request(&frame) {
            return respond(&mut write, presence).await;
        }
        let hello = HandshakeRequest::decode(&frame).filter(|it| it.to == presence.me.node_id());
        let Some(HandshakeRequest { from, to, .. }) = hello else {
            return Err(io::Error::other(
                "the other broker sent a request that this broker cannot serve until \
                 it has joined a cluster",
            ));
        };
        let me = BrokerIdentity {
            cluster_id: "".into(),
            node: to,
            directory: presence.me.directory,
            starts: 0,
            incarnation: BrokerIdentity::new_incarnation([0; 16]),
        };
        let status = HandshakeStatus::NoCluster;
        send(&mut write, &HandshakeResponse { status, from: me }.encode()).await?;
        let details = read.next().await.ok().flatten();
        let details = details.and_then(|it| HandshakeDetails::decode(&it));
        calls.send_replace(Some(ClusterCall {
            cluster_id: from.cluster_id,
            address: details.map(|it| (it.host, it.port)),
        }));
        Ok(())
    };
    let answered = timeout(ACCEPT_TIMEOUT, answering).await;
    let answered = answered.unwrap_or(Err(io::ErrorKind::TimedOut.into()));
    answered.map_err(|error| PeerConnectError::from(error).to_string())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use ottla_security::secret::Secret;
    use ottla_security::tls::peer::PeerTls;

    use super::*;

    fn presence() -> DiscoveryResponse {
        DiscoveryResponse {
            me: BrokerAddress {
                node: 3,
                directory: Uuid::from_u128(7),
                host: "host".to_owned(),
                port: 9093,
            },
            seeds: vec!["a:1".to_owned()],
            cluster: None,
        }
    }

    #[tokio::test]
    async fn a_discovery_request_is_answered() {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let said = presence();
        let plain = Arc::new(PeerSecurity::default());
        let asking = discover(&plain, "127.0.0.1", port);
        let found =
            answer_discovery_while(&listener, &plain, &said, &watch::Sender::default(), asking)
                .await;
        assert_eq!(found, Ok(presence()));
    }

    #[tokio::test]
    async fn a_server_that_is_no_broker_is_recognized() {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let foreign = tokio::spawn(async move {
            let (mut socket, _) = listener.accept().await.unwrap();
            socket.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await
        });
        let plain = PeerSecurity::default();
        let found = discover(&plain, "127.0.0.1", port).await;
        assert!(
            found
                .unwrap_err()
                .contains("did not send a valid handshake")
        );
        foreign.await.unwrap().unwrap();
        let found = discover(&plain, "127.0.0.1", port).await;
        assert!(found.is_err(), "nobody listens");
    }

    fn with_secret(accepts_plaintext: bool) -> Arc<PeerSecurity> {
        let tls = PeerTls::with_secrets(&[Secret::new("secret")]).unwrap();
        Arc::new(PeerSecurity::with_tls(tls, accepts_plaintext))
    }

    /// Whether a broker finds another one.
    async fn finds(from: &PeerSecurity, to: &Arc<PeerSecurity>) -> Result<(), String> {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let seeking = discover(from, "127.0.0.1", port);
        let found = answer_discovery_while(
            &listener,
            to,
            &presence(),
            &watch::Sender::default(),
            seeking,
        )
        .await;
        found.map(|found| assert_eq!(found, presence()))
    }

    #[tokio::test]
    async fn a_cluster_is_switched_to_tls_one_broker_at_a_time() {
        let (plain, both, tls) = (Arc::default(), with_secret(true), with_secret(false));
        for (from, to) in [(&plain, &both), (&both, &both), (&both, &tls), (&tls, &tls)] {
            assert_eq!(finds(from, to).await, Ok(()));
            assert_eq!(finds(to, from).await, Ok(()));
        }
        let rejected = finds(&plain, &tls).await.unwrap_err();
        assert!(
            rejected.contains("a different ottla.peer.security"),
            "{rejected}"
        );
        assert!(finds(&tls, &plain).await.is_err());
    }
}
