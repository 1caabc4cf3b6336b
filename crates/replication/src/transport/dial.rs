//! Opening a connection to another broker: the caller's side of the handshake.

use std::io;
use std::sync::{Arc, Weak};

use ottla_protocol::types::NodeId;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::time::Instant;
use uuid::Uuid;

use super::admission::Admission;
use super::connect_error::PeerConnectError;
use super::endpoint::Endpoint;
use super::frame::{HEAD_BYTES_MAX, PROBE, PROBE_GROUP, PeerRequest, PeerRequestKind};
use super::frame_reader::PeerFrameReader;
use super::handshake::{
    BrokerIdentity, Channel, HandshakeDetails, HandshakeRequest, HandshakeResponse,
    HandshakeStatus, send,
};
use super::limits::{HANDSHAKE_BYTES_MAX, HANDSHAKE_TIMEOUT};
use super::security::{PeerConnector, PeerSecurity, PeerStream};
use crate::peer_delays::PeerDelays;

/// The broker to connect to.
#[derive(Debug, Clone)]
pub(super) struct ConnectionTarget {
    pub(super) me: BrokerIdentity,
    pub(super) security: Arc<PeerSecurity>,
    pub(super) to: NodeId,
    /// Empty if the address is not known.
    pub(super) host: String,
    pub(super) port: u16,
    /// The only log directory that is accepted, if it is known.
    pub(super) directory: Option<Uuid>,
    pub(super) admission: Arc<Admission>,
    pub(super) delays: Arc<PeerDelays>,
    pub(super) channel: Channel,
    pub(super) frame_bytes_max: usize,
    /// Knows the possible relays.
    pub(super) endpoint: Weak<Endpoint>,
    /// Set if this broker is only wanted as the relay to another one.
    pub(super) relay_to: Option<NodeId>,
}

/// A connection after its handshake.
pub(super) struct OpenConnection {
    pub(super) identity: BrokerIdentity,
    pub(super) details: HandshakeDetails,
    pub(super) read: PeerFrameReader<ReadHalf<PeerStream>>,
    pub(super) write: WriteHalf<PeerStream>,
    pub(super) relay: Option<NodeId>,
}

impl OpenConnection {
    pub(super) fn into_stream(self) -> PeerStream {
        self.read.into_inner().unsplit(self.write)
    }

    /// A connection that loses large packets would pass heartbeats, but no records.
    async fn probe(&mut self) -> io::Result<()> {
        let kind = PeerRequestKind::Heartbeat;
        let head = PeerRequest::encode_header(u64::MAX, kind, PROBE_GROUP, PROBE.len());
        send(&mut self.write, &[&head[..], &PROBE[..]].concat()).await?;
        let response = self.read.next().await?;
        response
            .map(drop)
            .ok_or(io::ErrorKind::UnexpectedEof.into())
    }
}

impl ConnectionTarget {
    /// Connects through this relay, or directly.
    pub(super) async fn connect_through(
        &self,
        relay: Option<&ConnectionTarget>,
    ) -> Result<OpenConnection, PeerConnectError> {
        let open = |connector: PeerConnector| async move {
            let stream = match relay {
                Some(relay) => {
                    let relayed = Box::pin(relay.connect_directly()).await?;
                    connector
                        .secure(relayed.into_stream().into_socket())
                        .await?
                }
                None => self.note_refusal(connector.connect(&self.host, self.port).await)?,
            };
            let mut connection = self.do_handshake(&connector, stream).await?;
            connection.relay = relay.map(|it| it.to);
            if self.channel != Channel::Client {
                let probed = connector.step(connection.probe()).await;
                probed.map_err(|_late| PeerConnectError::LargePacketsLost)??;
            }
            Ok(connection)
        };
        self.open_securely(open).await
    }

    fn note_refusal<T>(&self, outcome: Result<T, PeerConnectError>) -> Result<T, PeerConnectError> {
        let is_refused = matches!(&outcome, Err(PeerConnectError::Io(it)) if it.kind() == io::ErrorKind::ConnectionRefused);
        if let Some(endpoint) = self.endpoint.upgrade() {
            endpoint.refusals.lock().insert(self.to, is_refused);
        }
        outcome
    }

    async fn connect_directly(&self) -> Result<OpenConnection, PeerConnectError> {
        let open = |connector: PeerConnector| async move {
            let stream = connector.connect(&self.host, self.port).await?;
            self.do_handshake(&connector, stream).await
        };
        self.open_securely(open).await
    }

    async fn open_securely<F>(
        &self,
        open: impl Fn(PeerConnector) -> F,
    ) -> Result<OpenConnection, PeerConnectError>
    where
        F: Future<Output = Result<OpenConnection, PeerConnectError>>,
    {
        if self.host.is_empty() {
            return Err(PeerConnectError::AddressUnknown);
        }
        let step_timeout = self.delays.at_least(HANDSHAKE_TIMEOUT);
        let (opened, tls_failure) = self.security.connect_with(step_timeout, open).await?;
        if let Some(reason) = tls_failure {
            let (peer, channel) = (self.to, self.channel);
            tracing::warn!(%peer, ?channel, %reason, "Connected to a broker without TLS, which ottla.peer.security=both allows");
        }
        Ok(opened)
    }

    async fn do_handshake(
        &self,
        connector: &PeerConnector,
        stream: PeerStream,
    ) -> Result<OpenConnection, PeerConnectError> {
        let own_details = HandshakeDetails {
            relay_to: self.relay_to,
            ..self.admission.own_details()
        };
        let (read, mut write) = tokio::io::split(stream);
        let hello = HandshakeRequest {
            channel: self.channel,
            to: self.to,
            from: self.me.clone(),
        };
        let began = Instant::now();
        send(&mut write, &hello.encode()).await?;
        let mut read = PeerFrameReader::new(read, HANDSHAKE_BYTES_MAX);
        let HandshakeResponse { status, from } = connector
            .step(receive(&mut read, HandshakeResponse::decode))
            .await??;
        let (first_round_trip, halfway) = (began.elapsed(), Instant::now());
        match status {
            HandshakeStatus::OtherCluster => {
                return Err(PeerConnectError::OtherCluster(from.cluster_id));
            }
            HandshakeStatus::OtherNode => return Err(PeerConnectError::OtherNode(from.node)),
            HandshakeStatus::SameNode => return Err(PeerConnectError::SameNode),
            _ if !from.sends_details() => return Err(PeerConnectError::TooOld),
            _ => send(&mut write, &own_details.encode()).await?,
        }
        if status == HandshakeStatus::NoCluster {
            return Err(PeerConnectError::NoCluster);
        }
        let details = connector
            .step(receive(&mut read, HandshakeDetails::decode))
            .await??;
        self.check(&from, &details)?;
        // Heartbeats cannot measure a delay that is far longer than their timeout.
        if self.channel == Channel::Control {
            let each = first_round_trip.min(halfway.elapsed());
            self.delays.record_round_trips(self.to, each);
        }
        read.set_frame_bytes_max(self.frame_bytes_max.saturating_add(HEAD_BYTES_MAX));
        Ok(OpenConnection {
            identity: from,
            details,
            read,
            write,
            relay: None,
        })
    }

    /// Checks the peer, and its decision about this broker.
    fn check(
        &self,
        found: &BrokerIdentity,
        details: &HandshakeDetails,
    ) -> Result<(), PeerConnectError> {
        let rejection = match details.status {
            HandshakeStatus::OtherDirectory => return Err(PeerConnectError::OwnDirectoryChanged),
            HandshakeStatus::OlderDirectory => Some(PeerConnectError::OwnDirectoryOutdated),
            HandshakeStatus::Revoked => Some(PeerConnectError::OwnDirectoryRevoked),
            HandshakeStatus::AlreadyRunning => Some(PeerConnectError::AlreadyRunning),
            HandshakeStatus::Accepted => None,
            // These come in the first response, or go only to a broker that is too old.
            HandshakeStatus::OtherCluster
            | HandshakeStatus::OtherNode
            | HandshakeStatus::SameNode
            | HandshakeStatus::NoCluster
            | HandshakeStatus::TooOld => return Err(PeerConnectError::UnknownProtocol),
        };
        // This comes first, because what a copy says about this broker does not count.
        match self.admission.check(found, details) {
            HandshakeStatus::Accepted => {}
            HandshakeStatus::TooOld => return Err(PeerConnectError::TooOld),
            HandshakeStatus::Revoked => return Err(PeerConnectError::PeerDirectoryRevoked),
            _ => return Err(PeerConnectError::PeerDirectoryOutdated),
        }
        if let Some(error) = rejection {
            self.admission
                .note_own_rejection(details.status, error.to_string());
            return Err(error);
        }
        match self.directory {
            Some(expected) if expected != found.directory => {
                Err(PeerConnectError::PeerDirectoryChanged {
                    expected,
                    found: found.directory,
                })
            }
            Some(_) | None => Ok(()),
        }
    }
}

async fn receive<T>(
    read: &mut PeerFrameReader<ReadHalf<PeerStream>>,
    decode: fn(&[u8]) -> Option<T>,
) -> Result<T, PeerConnectError> {
    let decoded = match read.next().await {
        // It is no frame.
        Err(error) if error.kind() == io::ErrorKind::Other => None,
        frame => frame?.and_then(|frame| decode(&frame)),
    };
    decoded.ok_or(PeerConnectError::UnknownProtocol)
}
