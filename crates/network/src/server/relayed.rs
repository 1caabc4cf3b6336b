//! Connections that a broker opens for a user of its HTTP port: in memory to itself, through the brokers' port to others.
//!
//! Instead of a greeting they begin with an introduction, in which that broker says who the user is. From then on they
//! are connections like all others, with the same rights, quotas and audit log.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_platform::net::{Socket, may_keep_connection};
use ottla_security::principal::Principal;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream};
use tokio::time::timeout;

use super::connection::{self, RequestStream};
use super::greeting_context::ClientStream;
use super::request_handler::ClientPeer;
use super::send_queue::ResponseSink;
use super::{LOGGER, SocketServer};
use crate::http_port::http_peer;
use crate::limits::RELAYED_CONNECTIONS_MAX;

/// An access token may name many groups.
const INTRODUCTION_BYTES_MAX: usize = 256 << 10;
const INTRODUCTION_TIMEOUT: Duration = Duration::from_secs(5);

/// JSON, after its length in 4 bytes.
#[derive(Deserialize, Serialize)]
struct Introduction {
    address: SocketAddr,
    kind: String,
    name: String,
    groups: Vec<String>,
    #[serde(default)]
    is_job: bool,
}

/// Tells the broker at the other end whose requests follow.
///
/// # Errors
/// The stream is closed.
pub async fn introduce(
    stream: &mut (impl AsyncWrite + Unpin),
    user: &ClientPeer,
) -> io::Result<()> {
    let body = serde_json::to_vec(&Introduction {
        address: user.address,
        kind: user.principal.kind.clone(),
        name: user.principal.name.clone(),
        groups: user.groups.current().to_vec(),
        is_job: user.is_job,
    })?;
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    stream
        .write_all(&[&length.to_be_bytes(), &body[..]].concat())
        .await?;
    stream.flush().await
}

async fn read_introduction(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<ClientPeer> {
    let length = stream.read_u32().await? as usize;
    if length > INTRODUCTION_BYTES_MAX {
        return Err(io::Error::other(
            "the HTTP user's name and groups are too long to forward with the request",
        ));
    }
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await?;
    let Introduction {
        address,
        kind,
        name,
        groups,
        is_job,
    } = serde_json::from_slice(&body)?;
    let peer = ClientPeer {
        is_job,
        ..http_peer(address, Principal { kind, name })
    };
    peer.groups.set(groups);
    Ok(peer)
}

impl SocketServer {
    /// Serves a connection of this broker's own HTTP port until it is closed.
    pub async fn serve_own_http_port(self: Arc<Self>, stream: DuplexStream) {
        self.serve_relayed(stream).await;
    }

    /// Serves a connection of another broker's HTTP port until it is closed. The brokers' port has checked that it
    /// comes from one.
    pub async fn serve_other_http_port(self: Arc<Self>, stream: ClientStream) {
        if stream.plain_socket().is_none_or(may_keep_connection) {
            self.serve_relayed(stream).await;
        }
    }

    /// The number of open connections of HTTP ports.
    pub fn relayed_connections(&self) -> usize {
        RELAYED_CONNECTIONS_MAX - self.relayed_places.available_permits()
    }

    async fn serve_relayed(self: Arc<Self>, mut stream: impl RequestStream) {
        let Ok(_place) = self.relayed_places.try_acquire() else {
            tracing::warn!(target: LOGGER, limit = RELAYED_CONNECTIONS_MAX,
                "A request to the web console or HTTP API may fail: this broker has reached its fixed limit of \
                 {RELAYED_CONNECTIONS_MAX} internal connections for HTTP clients; reduce the number of \
                 concurrent HTTP clients");
            return;
        };
        let introduced = timeout(INTRODUCTION_TIMEOUT, read_introduction(&mut stream)).await;
        let mut peer = match introduced.unwrap_or_else(|elapsed| Err(elapsed.into())) {
            Ok(peer) => peer,
            Err(error) => {
                tracing::debug!(target: LOGGER, %error,
                    "A request to the web console or HTTP API may fail: this broker closed the connection from \
                     the forwarding broker, which did not send a valid user identity in time");
                return;
            }
        };
        peer.connection_id = self.accepted.fetch_add(1, Ordering::Relaxed);
        let peer = Arc::new(peer);
        let end = connection::run(stream, None, Arc::clone(&peer), Arc::clone(&self)).await;
        self.service.on_close(&peer);
        end.log(&peer);
    }
}

impl ResponseSink for DuplexStream {
    fn plain_socket(&self) -> Option<&Socket> {
        None
    }
}

impl RequestStream for DuplexStream {}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_introduction_carries_the_user_with_address_and_groups() {
        let user = http_peer("10.1.2.3:45".parse().unwrap(), Principal::user("ann"));
        user.groups.set(vec!["Group:sales".into()]);
        let mut written = Vec::new();
        introduce(&mut written, &user).await.unwrap();
        let read = read_introduction(&mut &written[..]).await.unwrap();
        assert_eq!(
            (read.address, &read.principal),
            (user.address, &user.principal)
        );
        assert_eq!(read.groups.current(), user.groups.current());
        assert!(!read.may_delegate);
    }

    #[tokio::test]
    async fn an_introduction_that_is_too_long_cut_off_or_no_json_is_refused() {
        for bytes in [
            &b"\xff\xff\xff\xff"[..],
            b"\0\0\0\x09{}",
            b"\0\0\0\x02{}",
            b"",
        ] {
            assert!(read_introduction(&mut &bytes[..]).await.is_err());
        }
    }
}
