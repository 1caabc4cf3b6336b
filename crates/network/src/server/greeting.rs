//! What happens on a new connection before its first request: the TLS handshake, and SASL.
//!
//! Whoever reaches the port can send these bytes. So only three APIs are decoded here, within limits for sizes and time.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use futures::future::{Abortable, Aborted};
use ottla_config::HTTP_LISTENER;
use ottla_platform::net::{Socket, peek};
use ottla_security::distinguished_name::{CertificateError, CertificateSubject};
use ottla_security::name_mapping::{MappingError, NameMapping};
use ottla_security::principal::Principal;
use ottla_security::tls::{self, HandshakeError, MaybeTlsStream, ServerConfig};
use tokio::time::timeout;

use super::LOGGER;
use super::greeting_context::{ClientStream, GreetingContext};
use super::request_handler::ClientPeer;
use super::sasl::{ListenerSasl, SessionCredential};
use super::sasl_greeting::{SaslError, authenticate};
use super::sasl_session::SaslSession;
use super::unauthenticated::{UnauthenticatedConnections, UnauthenticatedSlot};
use crate::connection_slots::ConnectionSlot;
use crate::metrics::AuthenticationFailure;

const CERTIFICATE: &str = "TLS";

/// What a listener demands of its clients.
#[derive(Default)]
pub struct ListenerSecurity {
    pub tls: Option<Arc<ListenerTls>>,
    pub sasl: Option<ListenerSasl>,
    /// From accepting a connection until its client is authenticated.
    pub authentication_timeout: Duration,
    /// Before a client is told that its password is wrong.
    pub failed_authentication_delay: Duration,
}

pub struct ListenerTls {
    /// Replaced when a key file changes; open connections keep theirs.
    config: ArcSwap<ServerConfig>,
    /// From the name in a client's certificate to that of its principal.
    name_mapping: NameMapping,
}

/// A client that was let in.
pub(super) struct Greeted {
    pub(super) stream: ClientStream,
    /// With SASL only.
    pub(super) session: Option<Arc<SaslSession>>,
    /// How the client has authenticated itself; `None` if it did not have to.
    pub(super) method: Option<&'static str>,
}

impl From<ClientStream> for Greeted {
    fn from(stream: ClientStream) -> Greeted {
        Greeted {
            stream,
            session: None,
            method: None,
        }
    }
}

/// Why a client was not let in.
#[derive(Debug, thiserror::Error)]
pub(super) enum GreetingError {
    #[error(transparent)]
    Tls(#[from] HandshakeError),
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error(transparent)]
    Name(#[from] MappingError),
    #[error(transparent)]
    Sasl(#[from] SaslError),
    #[error("the client did not authenticate within ottla.authentication.timeout.ms")]
    TimedOut,
    /// The slot is needed for another client.
    #[error("too many connections are authenticating at once, and this connection was silent")]
    Displaced,
}

impl ListenerTls {
    pub fn new(config: Arc<ServerConfig>, name_mapping: NameMapping) -> ListenerTls {
        ListenerTls {
            config: ArcSwap::new(config),
            name_mapping,
        }
    }

    /// Replaces keys and certificates for new connections.
    pub fn set_config(&self, config: Arc<ServerConfig>) {
        self.config.store(config);
    }

    /// The handshake of a client of the HTTP port, and whom its certificate names. `None`, with a log line, if it fails.
    pub(crate) async fn accept_http(
        &self,
        socket: Socket,
        address: SocketAddr,
        time_max: Duration,
    ) -> Option<(ClientStream, Option<Principal>)> {
        let accepting = async {
            let stream = tls::accept(socket, self.config.load_full()).await?;
            let certified = stream.peer_certificate().map(|_| self.principal(&stream));
            Ok((stream, certified.transpose()?))
        };
        let accepted = timeout(time_max, accepting).await;
        let accepted = accepted.unwrap_or(Err(GreetingError::TimedOut));
        accepted
            .map_err(|error| error.log(address, HTTP_LISTENER))
            .ok()
    }

    fn principal(&self, stream: &ClientStream) -> Result<Principal, GreetingError> {
        let Some(certificate) = stream.peer_certificate() else {
            return Ok(Principal::anonymous());
        };
        let subject = CertificateSubject::read(certificate)?;
        let name = self.name_mapping.map(&subject.distinguished_name)?;
        Ok(Principal::user(name))
    }
}

impl ListenerSecurity {
    /// Takes a slot for a new connection, if its client has to authenticate.
    pub(super) async fn slot(
        &self,
        unauthenticated: &UnauthenticatedConnections,
        address: SocketAddr,
    ) -> Option<UnauthenticatedSlot> {
        match (&self.tls, &self.sasl) {
            (None, None) => None,
            _ => Some(unauthenticated.enter(address.ip()).await),
        }
    }

    /// Greets a new client, and learns who it is.
    pub(super) async fn greet(
        &self,
        socket: Socket,
        slot: Option<UnauthenticatedSlot>,
        peer: &mut ClientPeer,
        context: GreetingContext<'_>,
    ) -> Result<Greeted, GreetingError> {
        let Some(UnauthenticatedSlot { slot, registration }) = slot else {
            return Ok(MaybeTlsStream::Plain(socket).into());
        };
        let greeting = Abortable::new(self.begin(socket, &slot, peer, context), registration);
        match timeout(self.authentication_timeout, greeting).await {
            Ok(Ok(greeted)) => greeted,
            Ok(Err(Aborted)) => Err(GreetingError::Displaced),
            Err(_) => Err(GreetingError::TimedOut),
        }
    }

    async fn begin(
        &self,
        mut socket: Socket,
        slot: &ConnectionSlot,
        peer: &mut ClientPeer,
        context: GreetingContext<'_>,
    ) -> Result<Greeted, GreetingError> {
        // The handshake reports an error.
        let _ = peek(&mut socket).await;
        slot.note_progress();
        let mut stream = match &self.tls {
            None => MaybeTlsStream::Plain(socket),
            Some(tls) => {
                let stream = tls::accept(socket, tls.config.load_full()).await?;
                // With SASL, the certificate's name does not count.
                if self.sasl.is_none() {
                    peer.principal = tls.principal(&stream)?;
                    peer.may_delegate = stream.peer_certificate().is_some();
                }
                stream
            }
        };
        let Some(sasl) = &self.sasl else {
            return Ok(Greeted {
                method: stream.peer_certificate().map(|_| CERTIFICATE),
                ..stream.into()
            });
        };
        let delay = self.failed_authentication_delay;
        let authenticated = authenticate(&mut stream, sasl, slot, peer, context, delay).await?;
        peer.principal = authenticated.principal.clone();
        let has_token = matches!(
            authenticated.credential,
            SessionCredential::DelegationToken(_)
        );
        // Tokens have no groups: they would take away what ACLs deny to the owner's.
        peer.may_delegate = !has_token && authenticated.groups.is_empty();
        peer.groups.set(authenticated.groups.clone());
        let method = Some(authenticated.mechanism.name());
        let session = SaslSession::new(sasl.clone(), authenticated, peer.groups.clone(), delay);
        Ok(Greeted {
            stream,
            method,
            session: Some(Arc::new(session)),
        })
    }
}

impl GreetingError {
    /// Port checks do that.
    pub(super) fn is_disconnection(&self) -> bool {
        matches!(
            self,
            GreetingError::Tls(HandshakeError::Disconnected(_))
                | GreetingError::Sasl(SaslError::Disconnected(_))
        )
    }

    /// Who the client says it is; empty if it has not said it.
    pub(super) fn user(&self) -> &str {
        match self {
            GreetingError::Sasl(SaslError::Rejected(rejected)) => rejected.user(),
            GreetingError::Sasl(SaslError::NotAdmitted { user, .. }) => user,
            _ => "",
        }
    }

    pub(super) fn method(&self) -> &'static str {
        match self {
            GreetingError::Sasl(SaslError::Rejected(rejected)) => rejected.mechanism().name(),
            GreetingError::Sasl(_) => "SASL",
            GreetingError::Tls(_) | GreetingError::Certificate(_) | GreetingError::Name(_) => {
                CERTIFICATE
            }
            GreetingError::TimedOut | GreetingError::Displaced => "unknown",
        }
    }

    pub(super) fn log(&self, peer: SocketAddr, listener: &str) {
        match self {
            // Port checks do that.
            GreetingError::Tls(HandshakeError::Disconnected(error))
            | GreetingError::Sasl(SaslError::Disconnected(error)) => {
                tracing::debug!(target: LOGGER, %peer, %listener, %error, "Connection lost before the client was authenticated")
            }
            GreetingError::Tls(_)
            | GreetingError::Certificate(_)
            | GreetingError::Name(_)
            | GreetingError::Sasl(_)
            | GreetingError::TimedOut
            | GreetingError::Displaced => {
                tracing::warn!(target: LOGGER, %peer, %listener, reason = %self, "Closed a connection: the client is not authenticated")
            }
        }
    }

    /// Its label in the metrics.
    pub(super) fn label(&self) -> AuthenticationFailure {
        match self {
            GreetingError::Tls(_) | GreetingError::Certificate(_) | GreetingError::Name(_) => {
                AuthenticationFailure::Tls
            }
            GreetingError::Sasl(_) => AuthenticationFailure::Sasl,
            GreetingError::TimedOut => AuthenticationFailure::Timeout,
            GreetingError::Displaced => AuthenticationFailure::TooMany,
        }
    }
}
