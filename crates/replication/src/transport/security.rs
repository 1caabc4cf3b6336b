//! Whether the connections between brokers are encrypted, which is also how a broker knows that the other end is one.
//!
//! A running cluster is switched over in two rounds of restarts: first each broker accepts both, then only TLS.

use std::fmt;
use std::future::Future;
use std::io;
use std::time::Duration;

use ottla_platform::net::{Socket, connect, peek};
use ottla_security::tls::MaybeTlsStream;
use ottla_security::tls::peer::PeerTls;
use parking_lot::RwLock;
use tokio::time::timeout;

use super::connect_error::PeerConnectError;

/// The first byte of a TLS connection. Without TLS it is part of a size, and zero.
const TLS_HANDSHAKE: u8 = 0x16;

/// A connection to another broker.
pub type PeerStream = MaybeTlsStream<Socket>;

/// How connections to and from other brokers are secured.
#[derive(Default)]
pub struct PeerSecurity {
    /// Replaced when a key file changes; open connections keep theirs.
    tls: Option<RwLock<PeerTls>>,
    accepts_plaintext: bool,
}

impl PeerSecurity {
    /// With TLS. If `accepts_plaintext`, connections without it are accepted, and opened where TLS fails.
    pub fn with_tls(tls: PeerTls, accepts_plaintext: bool) -> PeerSecurity {
        PeerSecurity {
            tls: Some(RwLock::new(tls)),
            accepts_plaintext,
        }
    }

    /// Replaces the keys for new connections.
    pub fn set_tls(&self, new: PeerTls) {
        if let Some(tls) = &self.tls {
            *tls.write() = new;
        }
    }

    fn tls(&self) -> Option<PeerTls> {
        self.tls.as_ref().map(|tls| tls.read().clone())
    }

    /// Secures a connection that another broker has opened.
    pub(super) async fn accept(&self, mut socket: Socket) -> io::Result<PeerStream> {
        let Some(tls) = self.tls() else {
            return Ok(MaybeTlsStream::Plain(socket));
        };
        if self.accepts_plaintext && peek(&mut socket).await? != Some(TLS_HANDSHAKE) {
            return Ok(MaybeTlsStream::Plain(socket));
        }
        tls.accept(socket).await
    }

    /// Does something on a new connection: with TLS, or else without it if that is accepted. Also returns why TLS failed.
    /// Each round trip may take `step_timeout`.
    pub(super) async fn connect_with<T, F>(
        &self,
        step_timeout: Duration,
        exchange: impl Fn(PeerConnector) -> F,
    ) -> Result<(T, Option<PeerConnectError>), PeerConnectError>
    where
        F: Future<Output = Result<T, PeerConnectError>>,
    {
        let connector = |tls| PeerConnector { tls, step_timeout };
        let tls = self.tls();
        let is_encrypted = tls.is_some();
        match exchange(connector(tls)).await {
            Err(late @ (PeerConnectError::TimedOut | PeerConnectError::LargePacketsLost)) => {
                Err(late)
            }
            Err(failure) if is_encrypted && self.accepts_plaintext => {
                match exchange(connector(None)).await {
                    Ok(done) => Ok((done, Some(failure))),
                    Err(_) if failure.is_answer() => Err(failure),
                    Err(second) => Err(second),
                }
            }
            done => Ok((done?, None)),
        }
    }
}

/// Opens a connection, with TLS if there is a key for it.
pub(super) struct PeerConnector {
    tls: Option<PeerTls>,
    step_timeout: Duration,
}

impl PeerConnector {
    pub(super) async fn connect(
        &self,
        host: &str,
        port: u16,
    ) -> Result<PeerStream, PeerConnectError> {
        self.secure(self.step(connect(host, port)).await??).await
    }

    pub(super) async fn secure(&self, socket: Socket) -> Result<PeerStream, PeerConnectError> {
        let Some(tls) = &self.tls else {
            return Ok(MaybeTlsStream::Plain(socket));
        };
        self.step(tls.connect(socket))
            .await?
            .map_err(|error| match error.into() {
                // Brokers without TLS do that.
                PeerConnectError::Io(_) => PeerConnectError::HandshakeLost,
                other => other,
            })
    }

    /// Waits for something that takes one round trip.
    pub(super) async fn step<T>(
        &self,
        step: impl Future<Output = T>,
    ) -> Result<T, PeerConnectError> {
        let done = timeout(self.step_timeout, step).await;
        done.map_err(|_late| PeerConnectError::TimedOut)
    }
}

impl fmt::Debug for PeerSecurity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("PeerSecurity")
            .field("has_tls", &self.tls.is_some())
            .field("accepts_plaintext", &self.accepts_plaintext)
            .finish()
    }
}
