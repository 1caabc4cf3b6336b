//! An outgoing connection: requests out, responses in. One task owns it and reconnects whenever it breaks.
//! Outstanding requests fail then, and new ones fail at once until it is connected again, so that the
//! requester decides what to do.

use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_platform::net::write_all;
use ottla_platform::seed::HashMap;
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use super::dial::{ConnectionTarget, OpenConnection};
use super::frame::{PROBE, PROBE_GROUP, PeerError, PeerRequest, PeerRequestKind, decode_response};
use super::frame_reader::PeerFrameReader;
use super::gather::gather;
use super::handshake::{Channel, RemoteBroker};
use super::inbound::{IncomingRequest, PeerRequestHandler};
use super::limits::{
    FORWARDED_REQUESTS_MAX, PEER_RESPONSE_TIMEOUT, PIECE_BYTES, PIECED_REQUEST_BYTES_MAX,
    QUEUED_REQUESTS_MAX, RECONNECT_BACKOFF, RECONNECT_BACKOFF_MAX, UNANSWERED_BYTES_MAX,
    WRITE_BATCH,
};
use super::pieces;
use crate::peer_delays::PeerDelays;

/// Why a request has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PeerConnectionError {
    /// There is no connection, or it broke before the response: the peer may or may not have handled the
    /// request.
    #[error("not connected to the other broker")]
    Disconnected,
    /// The request was not sent, because the peer would close the connection.
    #[error(
        "the request has {size} bytes, but the other broker accepts only {size_max}: upgrade that broker, or \
         give all brokers the same socket.request.max.bytes"
    )]
    TooLarge { size: usize, size_max: usize },
    /// The peer has not carried it out.
    #[error(transparent)]
    Rejected(#[from] PeerError),
}

/// A handle of the task that owns the connection. The task ends when the last handle is dropped.
#[derive(Debug)]
pub struct PeerConnection {
    queue: mpsc::Sender<QueuedRequest>,
    budget: Arc<Semaphore>,
    connected: watch::Receiver<Option<RemoteBroker>>,
    reset_requested: Arc<Notify>,
    reconnect_requested: Arc<Notify>,
    /// The limit that is assumed for a peer that does not tell its own.
    frame_bytes_max: usize,
    /// Held while the pieces of a request are sent.
    pieces_turn: tokio::sync::Mutex<()>,
    /// For requests about the metadata, and about transactions.
    forwarding_turns: [Semaphore; 2],
    /// Whether a request that was too large has been logged.
    has_warned_of_size: AtomicBool,
}

/// A pending response.
#[derive(Debug)]
pub struct PeerResponseFuture(oneshot::Receiver<Result<Bytes, PeerError>>);

#[derive(Debug)]
struct QueuedRequest {
    kind: PeerRequestKind,
    group: u64,
    body: Vec<Bytes>,
    pending: PendingRequest,
}

#[derive(Debug)]
struct PendingRequest {
    since: Instant,
    answer: oneshot::Sender<Result<Bytes, PeerError>>,
    _permit: OwnedSemaphorePermit,
}

impl PeerConnection {
    /// The connection and the future that drives it, to be spawned.
    pub(super) fn new(
        dial: ConnectionTarget,
    ) -> (PeerConnection, impl Future<Output = ()> + Send + 'static) {
        let (link, queued, connected) = PeerConnection::unconnected(dial.frame_bytes_max);
        let driver = ConnectionTask {
            dial,
            queued,
            connected,
            reset_requested: Arc::clone(&link.reset_requested),
            reconnect_requested: Arc::clone(&link.reconnect_requested),
        };
        (link, driver.run())
    }

    /// The same for the requests of this broker to itself. While a partition moves, a replica may have a witness beside it.
    pub(super) fn local(
        me: RemoteBroker,
        service: Arc<dyn PeerRequestHandler>,
    ) -> (PeerConnection, impl Future<Output = ()> + Send + 'static) {
        let (link, mut queued, connected) = PeerConnection::unconnected(usize::MAX);
        connected.send_replace(Some(me));
        let driver = async move {
            while let Some(request) = queued.recv().await {
                let (kind, group) = (request.kind, request.group);
                let body = request.body.concat().into();
                let response = service.handle(&me, IncomingRequest { kind, group, body });
                let pending = request.pending;
                let mut answering = response.map(move |it| drop(pending.answer.send(it)));
                // The first poll keeps requests in order.
                if (&mut answering).now_or_never().is_none() {
                    tokio::spawn(answering);
                }
            }
        };
        (link, driver)
    }

    fn unconnected(
        frame_bytes_max: usize,
    ) -> (
        PeerConnection,
        mpsc::Receiver<QueuedRequest>,
        watch::Sender<Option<RemoteBroker>>,
    ) {
        let (queue, queued) = mpsc::channel(QUEUED_REQUESTS_MAX);
        let (stands, connected) = watch::channel(None);
        let link = PeerConnection {
            queue,
            budget: Arc::new(Semaphore::new(UNANSWERED_BYTES_MAX)),
            connected,
            reset_requested: Arc::default(),
            reconnect_requested: Arc::default(),
            frame_bytes_max,
            pieces_turn: tokio::sync::Mutex::default(),
            forwarding_turns: [(); 2].map(|()| Semaphore::new(FORWARDED_REQUESTS_MAX)),
            has_warned_of_size: AtomicBool::new(false),
        };
        (link, queued, stands)
    }

    /// Queues a request, waiting for space in the queue. Requests reach the peer in the order in which
    /// these futures were awaited.
    ///
    /// # Errors
    /// There is no connection, or the request is too large.
    pub async fn send(
        &self,
        kind: PeerRequestKind,
        group: u64,
        body: Vec<Bytes>,
    ) -> Result<PeerResponseFuture, PeerConnectionError> {
        let remote = self.remote().ok_or(PeerConnectionError::Disconnected)?;
        let size: usize = body.iter().map(Bytes::len).sum();
        let size_max = remote.frame_bytes_max.unwrap_or(self.frame_bytes_max);
        self.check_size(&remote, size, size_max)?;
        let permits = u32::try_from(size.min(UNANSWERED_BYTES_MAX)).expect("the limit fits");
        let budget = Arc::clone(&self.budget);
        let permit = budget.acquire_many_owned(permits).await;
        let (response, reply) = oneshot::channel();
        let outgoing = QueuedRequest {
            kind,
            group,
            body,
            pending: PendingRequest {
                since: Instant::now(),
                answer: response,
                _permit: permit.expect("nobody closes this semaphore"),
            },
        };
        let queued = self.queue.send(outgoing).await;
        queued.map_err(|_| PeerConnectionError::Disconnected)?;
        Ok(PeerResponseFuture(reply))
    }

    /// Sends a request and waits for the response.
    ///
    /// # Errors
    /// See [`PeerConnectionError`].
    pub async fn request(
        &self,
        kind: PeerRequestKind,
        group: u64,
        body: Vec<Bytes>,
    ) -> Result<Bytes, PeerConnectionError> {
        let _turn = match kind {
            PeerRequestKind::Metadata => self.forwarding_turns[0].acquire().await.ok(),
            PeerRequestKind::Transactions => self.forwarding_turns[1].acquire().await.ok(),
            _ => None,
        };
        self.send(kind, group, body).await?.await
    }

    /// Like [`request`](Self::request), for one that may be very large. Other requests can overtake it. The time limit applies to each piece.
    ///
    /// # Errors
    /// See [`PeerConnectionError`].
    pub(crate) async fn request_in_pieces(
        &self,
        kind: PeerRequestKind,
        group: u64,
        body: Vec<Bytes>,
        within: Duration,
    ) -> Result<Bytes, PeerConnectionError> {
        let request = async |kind, body| {
            let response = timeout(within, self.request(kind, group, body)).await;
            response.unwrap_or(Err(PeerConnectionError::Disconnected))
        };
        let size: usize = body.iter().map(Bytes::len).sum();
        let remote = self.remote().ok_or(PeerConnectionError::Disconnected)?;
        if size <= PIECE_BYTES || !remote.accepts_pieces {
            return request(kind, body).await;
        }
        self.check_size(&remote, size, PIECED_REQUEST_BYTES_MAX)?;
        let _turn = self.pieces_turn.lock().await;
        let mut response = Bytes::new();
        for piece in pieces::split(kind, body) {
            response = request(PeerRequestKind::Piece, piece).await?;
        }
        Ok(response)
    }

    fn check_size(
        &self,
        remote: &RemoteBroker,
        size: usize,
        size_max: usize,
    ) -> Result<(), PeerConnectionError> {
        if size <= size_max {
            return Ok(());
        }
        let reason = PeerConnectionError::TooLarge { size, size_max };
        if !self.has_warned_of_size.swap(true, Ordering::Relaxed) {
            tracing::warn!(peer = %remote.node, %reason, "Cannot replicate a partition to a broker");
        }
        Err(reason)
    }

    /// Sends a large request, to which the peer responds at once with a large response.
    pub(crate) async fn probe(&self) {
        let body = vec![Bytes::from_static(&PROBE)];
        // Only the time that this takes is of interest.
        let _ = self
            .request(PeerRequestKind::Heartbeat, PROBE_GROUP, body)
            .await;
    }

    /// Whether the connection is closed, or a request with a body waits for its response.
    pub(crate) fn may_be_stuck(&self) -> bool {
        self.remote().is_none() || self.budget.available_permits() < UNANSWERED_BYTES_MAX
    }

    /// Ends the pause before the next attempt to connect.
    pub(super) fn reconnect_now(&self) {
        self.reconnect_requested.notify_waiters();
    }

    /// The connected peer, if any.
    pub fn remote(&self) -> Option<RemoteBroker> {
        *self.connected.borrow()
    }

    /// Notifies of each connection that is established or lost from now on.
    pub fn watch(&self) -> watch::Receiver<Option<RemoteBroker>> {
        let mut watch = self.connected.clone();
        watch.mark_unchanged();
        watch
    }

    /// Closes the connection, if there is one, because the peer does not respond any more. It is reopened.
    pub fn reset(&self) {
        self.reset_requested.notify_waiters();
    }
}

impl Future for PeerResponseFuture {
    type Output = Result<Bytes, PeerConnectionError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(context)
            .map(|response| Ok(response.map_err(|_broken| PeerConnectionError::Disconnected)??))
    }
}

/// The task that owns the connection.
struct ConnectionTask {
    dial: ConnectionTarget,
    queued: mpsc::Receiver<QueuedRequest>,
    connected: watch::Sender<Option<RemoteBroker>>,
    reset_requested: Arc<Notify>,
    reconnect_requested: Arc<Notify>,
}

/// Why a connection is no longer used.
enum Ended {
    HandlesDropped,
    Broken(io::Error),
    /// It has a relay, and this direct connection takes its place.
    Replaced(Box<OpenConnection>),
}

impl ConnectionTask {
    async fn run(mut self) {
        let mut rest = RECONNECT_BACKOFF;
        let mut logged_reason = String::new();
        let (peer, channel) = (self.dial.to, self.dial.channel);
        let reconnect = Arc::clone(&self.reconnect_requested);
        loop {
            let dial = self.dial.clone();
            let peer_has_connected = reconnect.notified();
            let Some(opened) = while_failing_requests(&mut self.queued, dial.connect()).await
            else {
                return;
            };
            let has_failed = opened.is_err();
            match opened {
                Ok(connection) => {
                    (rest, logged_reason) = (RECONNECT_BACKOFF, String::new());
                    let Some(reason) = self.use_until_broken(connection).await else {
                        return;
                    };
                    tracing::debug!(%peer, ?channel, %reason, "Lost the connection to a broker");
                }
                Err(reason) => {
                    let reason = reason.to_string();
                    if logged_reason != reason {
                        tracing::warn!(%peer, address = %self.address(), %reason, "Cannot connect to a broker; retrying");
                        logged_reason = reason;
                    }
                    rest = RECONNECT_BACKOFF_MAX.min(rest * 2);
                }
            }
            let pause = async {
                sleep(RECONNECT_BACKOFF).await;
                if has_failed {
                    let _ = timeout(rest - RECONNECT_BACKOFF, peer_has_connected).await;
                }
            };
            if while_failing_requests(&mut self.queued, pause)
                .await
                .is_none()
            {
                return;
            }
        }
    }

    fn address(&self) -> String {
        format!("{}:{}", self.dial.host, self.dial.port)
    }

    /// Returns why the connection broke, or `None` if all handles were dropped.
    async fn use_until_broken(&mut self, mut connection: OpenConnection) -> Option<io::Error> {
        let (peer, channel) = (self.dial.to, self.dial.channel);
        tracing::debug!(%peer, ?channel, "Connected to a broker");
        if let Some(relay) = connection.relay.filter(|_| channel == Channel::Control) {
            tracing::warn!(
                %peer, address = %self.address(), %relay,
                "Cannot connect to a broker directly, so another broker relays the connection; check the \
                 network and the firewall rules between the two"
            );
        }
        let reason = loop {
            self.connected.send_replace(Some(RemoteBroker {
                relay: connection.relay,
                ..RemoteBroker::new(&connection.identity, &connection.details)
            }));
            match self.exchange(connection).await {
                Ended::HandlesDropped => break None,
                Ended::Broken(reason) => break Some(reason),
                Ended::Replaced(direct) => connection = *direct,
            }
            if channel == Channel::Control {
                tracing::info!(%peer, "Connected to a broker directly again");
            }
        };
        self.connected.send_replace(None);
        reason
    }

    /// Sends requests and receives responses.
    async fn exchange(&mut self, connection: OpenConnection) -> Ended {
        let OpenConnection {
            identity,
            details,
            mut read,
            write,
            relay,
        } = connection;
        let unanswered = Mutex::default();
        let writing = write_requests(write, &mut self.queued, &unanswered);
        let broken = self.reset_requested.notified();
        tokio::select! {
            ended = writing => ended.err().map_or(Ended::HandlesDropped, Ended::Broken),
            ended = read_replies(&mut read, &unanswered, &self.dial.delays) => Ended::Broken(ended),
            () = self.dial.admission.until_rejected(&identity, &details) => {
                Ended::Broken(io::Error::other("the other broker's log directory is out of date or revoked"))
            }
            () = broken => Ended::Broken(io::Error::other("the other broker stopped responding")),
            direct = self.dial.wait_for_steady_link(), if relay.is_some() => Ended::Replaced(Box::new(direct)),
        }
    }
}

type Unanswered = Mutex<HashMap<u64, PendingRequest>>;

/// Returns `Ok` when all handles were dropped.
async fn write_requests(
    mut write: impl AsyncWrite + Unpin,
    queued: &mut mpsc::Receiver<QueuedRequest>,
    unanswered: &Unanswered,
) -> io::Result<()> {
    let mut next_number: u64 = 0;
    let mut batch = Vec::with_capacity(WRITE_BATCH);
    let mut parts = Vec::new();
    while queued.recv_many(&mut batch, WRITE_BATCH).await > 0 {
        // A bundle already has the requests of all groups that are ready.
        if batch[0].kind != PeerRequestKind::AppendBundle {
            gather(&mut batch, || queued.try_recv().ok()).await;
        }
        for outgoing in batch.drain(..) {
            let size = outgoing.body.iter().map(Bytes::len).sum();
            let (kind, group) = (outgoing.kind, outgoing.group);
            parts.push(PeerRequest::encode_header(next_number, kind, group, size));
            parts.extend(outgoing.body);
            unanswered.lock().insert(next_number, outgoing.pending);
            next_number += 1;
        }
        write_all(&mut write, &parts).await?;
        write.flush().await?;
        parts.clear();
    }
    Ok(())
}

/// Ends when the connection breaks, or does not work: a response is due and nothing is received.
async fn read_replies(
    read: &mut PeerFrameReader<impl AsyncRead + Unpin>,
    unanswered: &Unanswered,
    delays: &PeerDelays,
) -> io::Error {
    loop {
        let silence_max = delays.at_least(PEER_RESPONSE_TIMEOUT);
        let frame = match timeout(silence_max, read.next()).await {
            Ok(Ok(Some(frame))) => frame,
            Ok(Ok(None)) => return io::ErrorKind::ConnectionAborted.into(),
            Ok(Err(error)) => return error,
            Err(_silence) => {
                let is_late = |waiting: &PendingRequest| waiting.since.elapsed() >= silence_max;
                if unanswered.lock().values().any(is_late) {
                    return io::Error::other("a request to the other broker timed out");
                }
                continue;
            }
        };
        let Some((number, response)) = decode_response(frame) else {
            return io::Error::other("the other broker sent a malformed response");
        };
        let Some(waiting) = unanswered.lock().remove(&number) else {
            return io::Error::other("the other broker sent a response to an unknown request");
        };
        // The requester may have stopped waiting.
        let _ = waiting.answer.send(response);
    }
}

/// Waits for `work` while failing all requests; `None` when all handles were dropped.
async fn while_failing_requests<T>(
    queued: &mut mpsc::Receiver<QueuedRequest>,
    work: impl Future<Output = T>,
) -> Option<T> {
    tokio::pin!(work);
    loop {
        tokio::select! {
            done = &mut work => return Some(done),
            outgoing = queued.recv() => drop(outgoing?),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting() -> PendingRequest {
        let budget = Arc::new(Semaphore::new(1));
        PendingRequest {
            since: Instant::now(),
            answer: oneshot::channel().0,
            _permit: budget.try_acquire_owned().unwrap(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_with_overdue_responses_is_closed() {
        let (near, _far) = tokio::io::duplex(100);
        let unanswered = Unanswered::default();
        let mut read = PeerFrameReader::new(near, 100);
        let delays = PeerDelays::default();
        let mut reading = std::pin::pin!(read_replies(&mut read, &unanswered, &delays));
        // No response is due: the connection may be silent forever.
        assert!(
            timeout(PEER_RESPONSE_TIMEOUT * 10, &mut reading)
                .await
                .is_err()
        );
        unanswered.lock().insert(0, waiting());
        assert!(
            timeout(PEER_RESPONSE_TIMEOUT / 2, &mut reading)
                .await
                .is_err()
        );
        assert!(
            timeout(PEER_RESPONSE_TIMEOUT * 2, &mut reading)
                .await
                .is_ok()
        );
    }
}
