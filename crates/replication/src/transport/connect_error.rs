//! Why a broker cannot connect to another one.

use std::io;
use std::sync::Arc;

use ottla_protocol::types::NodeId;
use ottla_security::tls::peer::PeerTlsFailure;
use uuid::Uuid;

use super::handshake::TOO_OLD;

/// Why connecting to a peer failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum PeerConnectError {
    #[error("the other broker cannot be reached: {0}")]
    Io(io::Error),
    #[error(transparent)]
    Tls(PeerTlsFailure),
    #[error(
        "the other broker closed the connection during the TLS handshake and might not be using TLS: give all \
         nodes, including controllers, the same ottla.peer.secret or the same ottla.peer.security"
    )]
    HandshakeLost,
    #[error("the connection attempt timed out")]
    TimedOut,
    #[error(
        "small packets reach the other broker, but large ones are lost: check the MTU of the network between \
         the brokers"
    )]
    LargePacketsLost,
    #[error(
        "the other broker did not send a valid handshake: it may still be starting, run an incompatible \
         version, or have a different ottla.peer.security"
    )]
    UnknownProtocol,
    #[error("{TOO_OLD}")]
    TooOld,
    #[error("the other broker belongs to a different cluster ({})", .0.escape_debug())]
    OtherCluster(Arc<str>),
    #[error("the address belongs to a different broker (node {0})")]
    OtherNode(NodeId),
    #[error("the other broker has an empty log directory, and has not joined a cluster yet")]
    NoCluster,
    #[error(
        "the other broker's address is not known. This broker has moved or is a copy, so it connects only to \
         the brokers that it finds through ottla.peer.seeds: check that setting, and start those brokers"
    )]
    AddressUnknown,
    #[error("the other broker has the same node.id as this broker")]
    SameNode,
    #[error(
        "this broker's log directory differs from the one in the cluster metadata, because its disk was wiped \
         or replaced; wait for this broker to rejoin the cluster"
    )]
    OwnDirectoryChanged,
    #[error(
        "this broker's log directory is out of date and is missing acknowledged data, because an older copy \
         was restored. Restart the broker with an empty directory to copy the data from the other brokers. To \
         use the copy in a separate cluster, run `ottla recover copy`"
    )]
    OwnDirectoryOutdated,
    #[error("this broker's log directory was declared lost with `ottla recover majority`")]
    OwnDirectoryRevoked,
    #[error(
        "a broker with the same node.id and a copy of the same log directory is already running: stop one of \
         them. To use the copy in a separate cluster, run `ottla recover copy`"
    )]
    AlreadyRunning,
    #[error(
        "the other broker's log directory was declared lost with `ottla recover majority`. Start that broker \
         with an empty log directory"
    )]
    PeerDirectoryRevoked,
    #[error(
        "the other broker's log directory is out of date, because an older copy was restored. Stop that \
        broker, and start it with an empty log directory"
    )]
    PeerDirectoryOutdated,
    #[error(
        "the other broker has directory ID {found}, not {expected}, because its disk was wiped or replaced; \
         wait for that broker to rejoin the cluster"
    )]
    PeerDirectoryChanged { expected: Uuid, found: Uuid },
}

impl PeerConnectError {
    /// Whether the peer has answered, or this broker has rejected its key.
    pub(super) fn is_answer(&self) -> bool {
        !matches!(
            self,
            PeerConnectError::Io(_)
                | PeerConnectError::HandshakeLost
                | PeerConnectError::TimedOut
                | PeerConnectError::AddressUnknown
        )
    }
}

impl From<io::Error> for PeerConnectError {
    fn from(error: io::Error) -> PeerConnectError {
        match PeerTlsFailure::find(&error) {
            Some(failure) => PeerConnectError::Tls(failure),
            None => PeerConnectError::Io(error),
        }
    }
}
