//! Errors of connections and of client operations.
//!
//! [`ConnectionError`] is about one socket; [`ClientError`] about an operation of the caller. Both can be cloned,
//! because one broken connection fails every request that waits on it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::{ErrorCode, NodeId};
use ottla_security::sasl;
use ottla_security::tls::TlsRejection;

use crate::Address;
use crate::security::SecurityError;

/// Why one connection, or one request on it, failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConnectionError {
    /// Connecting failed.
    #[error("cannot connect: {0}")]
    Connect(Arc<io::Error>),
    /// Connecting timed out.
    #[error("cannot connect: timed out after {} ms", .0.as_millis())]
    ConnectTimedOut(Duration),
    /// Reading or writing failed.
    #[error("the connection was lost: {0}")]
    Broken(Arc<io::Error>),
    /// The broker closed the connection.
    #[error("the broker closed the connection")]
    ClosedByPeer,
    /// The broker closed the connection when it got the first request, or before. Listeners do that if the client does
    /// not authenticate itself as they want it.
    #[error(
        "the broker closed the connection before sending any response: if this happens again, check that \
         security.protocol matches the listener"
    )]
    ClosedEarly,
    /// The client does not use TLS, but the listener does.
    #[error("the broker uses TLS on this port: set security.protocol to SSL or SASL_SSL")]
    TlsExpected,
    #[error("this port speaks HTTP: use the port of a Kafka listener, which is 9092 by default")]
    HttpPort,
    /// With the ID of the cluster that the client has to stay in.
    #[error("this address leads to another broker than the expected one of cluster {0}")]
    OtherCluster(String),
    /// Only the bootstrap server could be reached.
    #[error(
        "{cause}. The cluster responds at {answered}, but advertises this address: set advertised.listeners on the \
         brokers to addresses that reach them from this machine"
    )]
    WronglyAdvertised {
        answered: Address,
        cause: Box<ConnectionError>,
    },
    /// Client or broker rejected the other's certificate, or they have no cipher in common.
    #[error(transparent)]
    Tls(TlsRejection),
    #[error(transparent)]
    Authentication(Box<AuthenticationError>),
    /// The broker does not let a client authenticate again on the same connection.
    #[error("the SASL session has expired")]
    SessionEnded,
    /// This side closed the connection.
    #[error("the connection is closed")]
    Closed,
    /// No response in time. Whether the request took effect is unknown.
    #[error("no response to {api} within {} ms", .after.as_millis())]
    TimedOut { api: &'static str, after: Duration },
    /// A response with an invalid size.
    #[error("{0}")]
    Frame(#[from] ottla_protocol::frame::FrameError),
    /// A response that does not belong to the oldest request without a response.
    #[error("received a response with correlation ID {}, but expected {}", id(.found), id(.expected))]
    WrongCorrelation {
        /// The id of the oldest request without a response; `None` if there is none.
        expected: Option<i32>,
        /// The id found; `None` if the frame was too short to have one.
        found: Option<i32>,
    },
    /// The response could not be decoded.
    #[error("the response to {api} version {version} cannot be decoded: {reason}")]
    Malformed {
        api: &'static str,
        version: i16,
        /// The decoder's error.
        reason: String,
    },
    /// A request that cannot be encoded in the negotiated version.
    #[error("the request cannot be encoded as {api} version {version}: {reason}")]
    Unencodable {
        api: &'static str,
        version: i16,
        /// The encoder's error.
        reason: String,
    },
    /// The broker and this client have no version of an API in common.
    #[error("the broker does not support {api} versions {}–{} (it supports {})", .ours.0, .ours.1, serves(.theirs))]
    Unsupported {
        api: &'static str,
        /// The first and last version that this client supports.
        ours: (i16, i16),
        /// The first and last version that the broker supports, if any.
        theirs: Option<(i16, i16)>,
    },
    /// The broker answered version negotiation with an error.
    #[error("the broker rejected the ApiVersions request: {}", .0.name())]
    NegotiationRejected(ErrorCode),
    /// The limit of requests in flight on one connection is reached.
    #[error(
        "the request was not sent, because too many requests are already in flight to this broker"
    )]
    Busy,
}

fn id(id: &Option<i32>) -> String {
    id.map_or("none".to_owned(), |id| id.to_string())
}

fn serves(theirs: &Option<(i16, i16)>) -> String {
    match theirs {
        Some((first, last)) => format!("{first}–{last}"),
        None => "none".to_owned(),
    }
}

impl From<AuthenticationError> for ConnectionError {
    fn from(error: AuthenticationError) -> Self {
        ConnectionError::Authentication(Box::new(error))
    }
}

impl ConnectionError {
    /// What a failed read or write means.
    pub(crate) fn broken(error: io::Error) -> Self {
        match TlsRejection::find(&error) {
            Some(rejection) => ConnectionError::Tls(rejection),
            None => ConnectionError::Broken(Arc::new(error)),
        }
    }

    /// Whether the broker does not let this client in, or the client does not trust the broker. As in Kafka, that ends an
    /// operation, because retries would fail in the same way.
    pub fn is_authentication(&self) -> bool {
        matches!(
            self,
            ConnectionError::Tls(_)
                | ConnectionError::TlsExpected
                | ConnectionError::Authentication(_)
        )
    }

    /// Whether the same request may succeed on a new connection.
    pub fn is_transient(&self) -> bool {
        match self {
            ConnectionError::Connect(_)
            | ConnectionError::ConnectTimedOut(_)
            | ConnectionError::Broken(_)
            | ConnectionError::ClosedByPeer
            | ConnectionError::ClosedEarly
            | ConnectionError::SessionEnded
            | ConnectionError::Closed
            | ConnectionError::TimedOut { .. }
            | ConnectionError::Busy => true,
            ConnectionError::Tls(_)
            | ConnectionError::TlsExpected
            | ConnectionError::Authentication(_)
            | ConnectionError::HttpPort
            | ConnectionError::OtherCluster(_)
            | ConnectionError::WronglyAdvertised { .. }
            | ConnectionError::Frame(_)
            | ConnectionError::WrongCorrelation { .. }
            | ConnectionError::Malformed { .. }
            | ConnectionError::Unencodable { .. }
            | ConnectionError::Unsupported { .. }
            | ConnectionError::NegotiationRejected(_) => false,
        }
    }
}

/// Why a client is not authenticated with SASL.
#[derive(Clone, Debug, thiserror::Error)]
pub enum AuthenticationError {
    /// The broker rejected user or password; with its message.
    #[error("{mechanism} authentication failed for the user {user}: {detail}")]
    Rejected {
        user: String,
        mechanism: &'static str,
        detail: String,
    },
    #[error("the listener offers {}, but not {mechanism}: change sasl.mechanism", .offered.join(" and "))]
    MechanismNotOffered {
        mechanism: &'static str,
        offered: Vec<String>,
    },
    #[error("the listener does not use SASL: set security.protocol to PLAINTEXT or SSL")]
    NotOffered,
    /// The broker cannot be trusted, or does not know the mechanism.
    /// There is none to authenticate with.
    #[error("cannot obtain an access token: {0}")]
    AccessToken(String),
    #[error("authentication with {mechanism} failed: {reason}")]
    Exchange {
        mechanism: &'static str,
        reason: sasl::SaslClientError,
    },
}

#[derive(Clone, Debug, thiserror::Error)]
pub enum ClientError {
    /// The security settings do not fit together, or name a file that cannot be used.
    #[error(transparent)]
    Security(#[from] SecurityError),
    /// No known broker could be reached.
    #[error("no broker can be reached: {}", list(.0))]
    NoBroker(Vec<(Address, ConnectionError)>),
    #[error("{broker}: {error}")]
    Connection {
        broker: Address,
        error: ConnectionError,
    },
    /// The metadata names no broker with this id.
    #[error("broker {0} is not in the cluster's metadata")]
    UnknownBroker(NodeId),
    /// The broker returned an error code.
    #[error("{subject}: {}", describe(.code, .detail))]
    Rejected {
        /// What the error is about: a topic, a partition, a config resource.
        subject: String,
        code: ErrorCode,
        /// The broker's error message, if it sent one.
        detail: Option<String>,
    },
    /// A partition has no leader at the moment.
    #[error("{topic}-{partition} has no leader")]
    NoLeader { topic: String, partition: i32 },
    /// The response lacks what was requested.
    #[error("the broker's response to {api} does not include {subject}")]
    Incomplete { api: &'static str, subject: String },
    /// The time limit of the operation has passed.
    #[error("gave up after {} ms: {last}", .after.as_millis())]
    GaveUp {
        after: Duration,
        /// The error of the last attempt.
        last: Box<ClientError>,
    },
}

fn list(failures: &[(Address, ConnectionError)]) -> String {
    let texts: Vec<String> = failures
        .iter()
        .map(|(broker, error)| format!("{broker}: {error}"))
        .collect();
    texts.join("; ")
}

/// Describes an error code: Kafka's name, with the broker's message or a default one.
fn describe(code: &ErrorCode, detail: &Option<String>) -> String {
    match detail {
        Some(detail) if !detail.is_empty() => format!("{detail} ({})", code.name()),
        _ => format!("{} ({})", code.message(), code.name()),
    }
}

impl ClientError {
    /// Whether the broker lacks the API, or what the request asks for.
    pub fn is_unsupported(&self) -> bool {
        match self {
            ClientError::Connection { error, .. } => {
                matches!(error, ConnectionError::Unsupported { .. })
            }
            ClientError::NoBroker(failures) => {
                let is_unsupported =
                    |it: &(_, _)| matches!(it.1, ConnectionError::Unsupported { .. });
                !failures.is_empty() && failures.iter().all(is_unsupported)
            }
            error => error.code() == Some(ErrorCode::UnsupportedVersion),
        }
    }

    /// An error code that was returned for `subject`.
    pub fn rejected(subject: impl Into<String>, code: ErrorCode, detail: Option<&str>) -> Self {
        ClientError::Rejected {
            subject: subject.into(),
            code,
            detail: detail.map(str::to_owned),
        }
    }

    /// Whether another attempt may succeed.
    pub fn is_retriable(&self) -> bool {
        match self {
            ClientError::NoBroker(failures) => {
                let mut errors = failures.iter().map(|(_, error)| error);
                errors.any(|error| error.is_transient()) && !self.is_authentication()
            }
            ClientError::Connection { error, .. } => error.is_transient(),
            // The metadata may lag behind the response that named the broker.
            ClientError::UnknownBroker(_) | ClientError::NoLeader { .. } => true,
            ClientError::Rejected { code, .. } => code.retriable(),
            ClientError::Security(_)
            | ClientError::Incomplete { .. }
            | ClientError::GaveUp { .. } => false,
        }
    }

    /// Whether a broker does not let this client in, or the client does not trust it.
    pub fn is_authentication(&self) -> bool {
        match self {
            ClientError::NoBroker(failures) => {
                failures.iter().any(|(_, error)| error.is_authentication())
            }
            ClientError::Connection { error, .. } => error.is_authentication(),
            ClientError::GaveUp { last, .. } => last.is_authentication(),
            _ => false,
        }
    }

    /// Whether producers and consumers stop: somebody has to change a setting or an address first.
    pub(crate) fn needs_correction(&self) -> bool {
        let is_misdirected = matches!(
            self,
            ClientError::Connection {
                error: ConnectionError::OtherCluster(_) | ConnectionError::WronglyAdvertised { .. },
                ..
            }
        );
        is_misdirected
            || self.is_authentication()
            || self.code() == Some(ErrorCode::InconsistentClusterId)
    }

    /// Kafka's error code, where the cluster answered with one.
    pub fn code(&self) -> Option<ErrorCode> {
        match self {
            ClientError::Rejected { code, .. } => Some(*code),
            ClientError::GaveUp { last, .. } => last.code(),
            _ => None,
        }
    }
}
