//! Serves the connections of one address of the HTTP port. They are limited, so that they never get in the way of Kafka
//! clients.
//!
//! One task accepts, and each connection has its own task. At [`CONNECTIONS_MAX`] open connections, the next one takes
//! the [slot](crate::connection_slots) of another. Slow clients are disconnected: request headers may take [`HEADERS_MAX`], and a whole
//! connection with all its requests [`CONNECTION_MAX`].

use std::convert::Infallible;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::Abortable;
use hyper::Request;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use ottla_platform::net::{Listener, Socket, may_keep_connection, peek};
use ottla_security::tls::MaybeTlsStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time;

use super::LOGGER;
use super::application::HttpConnection;
use super::failed_sign_ins::machine_of;
use super::pages::Pages;
use crate::connection_slots::{ConnectionSlot, ConnectionSlots, SlotLimits};
use crate::server::ListenerTls;

const CONNECTIONS_MAX: usize = 512;
const SLOT_LIMITS: SlotLimits = SlotLimits {
    slots_max: CONNECTIONS_MAX,
    time_min: Duration::from_secs(1),
    counts_closing: false,
};
/// With fewer free slots, a connection ends after its response: clients that keep theirs must not shut out probes.
const FREE_SLOTS_MIN: usize = 64;
/// So many are served even if file descriptors are short, since that is when metrics are needed.
const CONNECTIONS_IN_SHORTAGE: usize = 64;
/// For the TLS handshake, and from its end or that of a response to the end of the next request's headers.
const HEADERS_MAX: Duration = Duration::from_secs(30);
/// A connection that is open longer may finish its current response; clients just reconnect.
const CONNECTION_MAX: Duration = Duration::from_secs(300);
/// How long that last response may take.
const LAST_RESPONSE_MAX: Duration = Duration::from_secs(60);
/// The same when the broker stops.
const STOPPING_MAX: Duration = Duration::from_secs(5);
/// Size of a request's headers, including the request line.
const REQUEST_BYTES_MAX: usize = 16 * 1024;
/// Pause after a failed accept, for example when no file descriptors are left.
const ACCEPT_REST: Duration = Duration::from_millis(100);

/// The first byte of a TLS connection. No HTTP request begins with it.
const TLS_HANDSHAKE: u8 = 0x16;

/// Which clients of an address need TLS.
pub enum HttpTls {
    Always(Arc<ListenerTls>),
    /// Without TLS, a client of another machine gets only the probes and the metrics.
    ForOtherMachines(Arc<ListenerTls>),
}

/// What the connections of an address share.
struct HttpAcceptor {
    tls: Option<HttpTls>,
    pages: Pages,
    slots: Arc<ConnectionSlots>,
    stopping: watch::Sender<bool>,
}

/// Serves the pages until `stop` resolves; responses in progress are still sent.
pub async fn serve(
    listener: Listener,
    tls: Option<HttpTls>,
    pages: Pages,
    stop: impl Future<Output = ()>,
) {
    let acceptor = Arc::new(HttpAcceptor {
        tls,
        pages,
        slots: ConnectionSlots::new(SLOT_LIMITS),
        stopping: watch::Sender::new(false),
    });
    let mut connections = JoinSet::new();
    let mut stop = std::pin::pin!(stop);
    loop {
        let accepted = tokio::select! {
            () = &mut stop => break,
            Some(_) = connections.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        let open = acceptor.slots.taken();
        match accepted {
            Ok((socket, _)) if open >= CONNECTIONS_IN_SHORTAGE && !may_keep_connection(&socket) => {
            }
            Ok((socket, client)) => {
                let (slot, closing) = acceptor.slots.enter(Some(machine_of(client.ip()))).await;
                let acceptor = Arc::clone(&acceptor);
                connections.spawn(async move {
                    acceptor.pages.metrics.http.opened();
                    let serving = acceptor.serve_connection(socket, client, &slot);
                    let _ = Abortable::new(serving, closing).await;
                    acceptor.pages.metrics.http.closed();
                });
            }
            Err(error) => {
                tracing::warn!(target: LOGGER, %error,
                    "A connection to the HTTP port could not be accepted; retrying. Check the limit on \
                     open files (ulimit -n)");
                time::sleep(ACCEPT_REST).await;
            }
        }
    }
    acceptor.stopping.send_replace(true);
    let ended = async { while connections.join_next().await.is_some() {} };
    // Those that are left are aborted.
    let _ = time::timeout(STOPPING_MAX, ended).await;
}

impl HttpAcceptor {
    async fn serve_connection(
        &self,
        mut socket: Socket,
        address: SocketAddr,
        slot: &ConnectionSlot,
    ) {
        let mut stops = self.stopping.subscribe();
        let Ok(server) = socket.local_addr() else {
            return;
        };
        let tls = match &self.tls {
            None => None,
            Some(HttpTls::Always(tls)) => Some(tls),
            Some(HttpTls::ForOtherMachines(tls)) => {
                match time::timeout(HEADERS_MAX, peek(&mut socket)).await {
                    Ok(Ok(first)) => (first == Some(TLS_HANDSHAKE)).then_some(tls),
                    Ok(Err(_)) | Err(_) => return,
                }
            }
        };
        let (stream, certified) = match tls {
            None => (MaybeTlsStream::Plain(socket), None),
            Some(tls) => match tls.accept_http(socket, address, HEADERS_MAX).await {
                Some(accepted) => accepted,
                None => return,
            },
        };
        let client = &HttpConnection {
            address,
            server_ip: server.ip(),
            is_encrypted: tls.is_some(),
            certified,
            kept: Arc::default(),
        };
        let lacks_tls = self.tls.is_some() && !client.is_encrypted && !client.is_local();
        let service = service_fn(|request: Request<Incoming>| async move {
            slot.set_busy(true);
            let mut response = self.pages.respond(request, client, lacks_tls).await;
            slot.set_busy(false);
            self.pages
                .metrics
                .http
                .responded(response.status().as_u16());
            if CONNECTIONS_MAX - self.slots.taken() < FREE_SLOTS_MIN {
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            Ok::<_, Infallible>(response)
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEADERS_MAX)
            .max_buf_size(REQUEST_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        let mut connection = std::pin::pin!(connection);
        // A connection that ends early was closed by its client or timed out: not worth a log line.
        tokio::select! {
            _ = &mut connection => return,
            () = time::sleep(CONNECTION_MAX) => {}
            _ = stops.wait_for(|stopping| *stopping) => {}
        }
        connection.as_mut().graceful_shutdown();
        let _ = time::timeout(LAST_RESPONSE_MAX, connection).await;
    }
}

#[cfg(test)]
mod tests;
