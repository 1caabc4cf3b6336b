//! Requests and responses between the brokers of a cluster. A [`PeerRequestHandler`] handles them.
//!
//! A broker opens a connection to each peer per [`Channel`] and sends its requests there; responses come back
//! on the same connection, in any order. The service receives the requests of a connection in the order in
//! which they were sent. A connection begins with a handshake that exchanges identities: brokers of another
//! cluster, unexpected brokers and unknown protocols are rejected with one log line.
//!
//! - [`security`]: whether connections are encrypted;
//! - [`discovery`]: discovering a cluster;
//! - [`handshake`]: the handshake;
//! - [`admission`]: which processes are accepted as peers;
//! - [`operator`]: the requests of commands;
//! - [`frame`]: the encoding of requests and responses;
//! - [`connect_error`]: why connecting fails;
//! - [`dial`]: opening a connection;
//! - [`relay`]: connections through a third broker;
//! - [`pieces`]: requests that are larger than a frame;
//! - [`peer_connection`]: an outgoing connection, reopened when it breaks;
//! - [`endpoint`]: the connections to all other brokers;
//! - [`inbound`]: an accepted connection;
//! - [`accept`]: accepting them;
//! - [`replaced_directories`]: peers whose log directory is newer than this broker's metadata.

mod accept;
mod admission;
mod connect_error;
mod dial;
mod discovery;
mod endpoint;
mod frame;
mod frame_reader;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod gather;
mod handshake;
mod inbound;
mod limits;
mod operator;
mod peer_connection;
mod pieces;
mod relay;
mod replaced_directories;
mod security;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod too_old_tests;

pub use admission::{Admission, PeerNotices, RegisteredStart};
pub use discovery::{
    BrokerAddress, ClusterCall, ClusterInfo, DiscoveryResponse, RegisteredDirectory,
    answer_discovery_while, discover,
};
pub use endpoint::{ClientStreamHandler, Endpoint, EndpointOptions, PeerBroker};
pub use frame::{PeerError, PeerRequestKind};
pub use handshake::{BrokerIdentity, Channel, RemoteBroker};
pub use inbound::{IncomingRequest, PeerRequestHandler, ResponseFuture};
pub use operator::{OperatorHandler, send_operator_request};
pub use peer_connection::{PeerConnection, PeerConnectionError, PeerResponseFuture};
pub use security::{PeerSecurity, PeerStream};
