//! Opening a connection to another broker: the caller's side of the handshake.

use std::io;
use std::sync::Arc;

use ottla_protocol::types::NodeId;
use tokio::io::{ReadHalf, WriteHalf};
use tokio::time::Instant;
use uuid::Uuid;

use super::admission::Admission;
use super::connect_error::PeerConnectError;
use super::frame::HEAD_BYTES_MAX;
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
}

/// A connection after its handshake.
pub(super) struct OpenConnection {
    pub(super) identity: BrokerIdentity,
    pub(super) details: HandshakeDetails,
    pub(super) read: PeerFrameReader<ReadHalf<PeerStream>>,
    pub(super) write: WriteHalf<PeerStream>,
}

impl ConnectionTarget {
    pub(super) async fn connect(&self) -> Result<OpenConnection, PeerConnectError> {
        if self.host.is_empty() {
            return Err(PeerConnectError::AddressUnknown);
        }
        let step_timeout = self.delays.at_least(HANDSHAKE_TIMEOUT);
        let opening = self
            .security
            .connect_with(step_timeout, |connector| self.do_handshake(connector));
        let (opened, tls_failure) = opening.await?;
        if let Some(reason) = tls_failure {
            let (peer, channel) = (self.to, self.channel);
            tracing::warn!(%peer, ?channel, %reason, "Connected to a broker without TLS, which ottla.peer.security=both allows");
        }
        Ok(opened)
    }

    async fn do_handshake(
        &self,
        connector: PeerConnector,
    ) -> Result<OpenConnection, PeerConnectError> {
        let stream = connector.connect(&self.host, self.port).await?;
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
            _ => send(&mut write, &self.admission.own_details().encode()).await?,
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
