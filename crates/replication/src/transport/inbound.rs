//! An accepted connection, after its handshake: passes its requests to the service in the order in which they
//! arrive, and sends each response when it is ready.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use ottla_platform::net::write_all;
use tokio::io::{AsyncWriteExt, ReadHalf, WriteHalf};

use super::admission::Admission;
use super::frame::{
    PROBE, PROBE_GROUP, PeerError, PeerRequest, PeerRequestKind, encode_response_header,
};
use super::frame_reader::PeerFrameReader;
use super::gather::gather;
use super::handshake::{BrokerIdentity, Channel, HandshakeDetails, RemoteBroker};
use super::limits::{ACTIVE_REQUEST_BYTES_MAX, ACTIVE_REQUESTS_MAX};
use super::pieces::ReceivedPieces;
use super::security::PeerStream;

/// A request from another broker.
#[derive(Debug)]
pub struct IncomingRequest {
    pub kind: PeerRequestKind,
    /// The Raft group that it concerns, or 0.
    pub group: u64,
    pub body: Bytes,
}

/// The future result of a request.
pub type ResponseFuture = BoxFuture<'static, Result<Bytes, PeerError>>;

/// Handles requests. `call` runs in the order of arrival, and the future that it returns is polled once
/// before the next call; after that, responses may overtake each other.
pub trait PeerRequestHandler: Send + Sync + 'static {
    fn handle(&self, from: &RemoteBroker, call: IncomingRequest) -> ResponseFuture;

    /// A connection stops reading while requests of this many bytes are being handled.
    fn active_bytes_max(&self) -> usize {
        usize::MAX
    }
}

/// A connection after its handshake.
pub(super) struct InboundConnection {
    pub(super) channel: Channel,
    pub(super) identity: BrokerIdentity,
    pub(super) details: HandshakeDetails,
    pub(super) read: PeerFrameReader<ReadHalf<PeerStream>>,
    pub(super) write: WriteHalf<PeerStream>,
}

impl InboundConnection {
    /// Handles requests until the connection ends, or the caller turns out to be a copy.
    pub(super) async fn serve(
        self,
        service: Arc<dyn PeerRequestHandler>,
        admission: Arc<Admission>,
    ) -> io::Result<()> {
        let (identity, details) = (self.identity.clone(), self.details.clone());
        tokio::select! {
            biased;
            () = admission.until_rejected(&identity, &details) => {
                Err(io::Error::other("the other broker's log directory is out of date or revoked"))
            }
            ended = self.handle_requests(service) => ended,
        }
    }

    async fn handle_requests(mut self, service: Arc<dyn PeerRequestHandler>) -> io::Result<()> {
        let mut answering = FuturesUnordered::new();
        let mut answering_bytes = 0;
        let mut pieces = ReceivedPieces::default();
        loop {
            let has_room = answering.is_empty()
                || answering.len() < ACTIVE_REQUESTS_MAX
                    && answering_bytes < self.active_bytes_max(&*service);
            tokio::select! {
                frame = self.read.next(), if has_room => {
                    let Some(frame) = frame? else { return Ok(()) };
                    let size = frame.len();
                    let Some(request) = PeerRequest::decode(frame) else {
                        return Err(io::Error::other("the other broker sent a malformed request"));
                    };
                    answering_bytes += size;
                    let mut response = self.handle_request(&*service, &mut pieces, request, size);
                    // The first poll keeps requests in order.
                    match (&mut response).now_or_never() {
                        Some(done) => answering.push(std::future::ready(done).boxed()),
                        None => answering.push(response),
                    }
                }
                Some(done) = answering.next() => {
                    let mut batch = vec![done];
                    if !answering.is_empty() {
                        gather(&mut batch, || answering.next().now_or_never().flatten()).await;
                    }
                    answering_bytes -= batch.iter().map(|it| it.size).sum::<usize>();
                    let parts: Vec<Bytes> = batch.into_iter().flat_map(|it| it.parts).collect();
                    self.write(&parts).await?;
                }
            }
        }
    }

    fn active_bytes_max(&self, service: &dyn PeerRequestHandler) -> usize {
        match self.channel {
            Channel::Data(_) | Channel::Bulk => {
                service.active_bytes_max().min(ACTIVE_REQUEST_BYTES_MAX)
            }
            Channel::Control | Channel::Client => ACTIVE_REQUEST_BYTES_MAX,
        }
    }

    async fn write(&mut self, parts: &[Bytes]) -> io::Result<()> {
        write_all(&mut self.write, parts).await?;
        self.write.flush().await
    }

    fn handle_request(
        &self,
        service: &dyn PeerRequestHandler,
        pieces: &mut ReceivedPieces,
        request: PeerRequest,
        size: usize,
    ) -> BoxFuture<'static, EncodedResponse> {
        let PeerRequest {
            number,
            kind,
            group,
            body,
        } = request;
        let handle = |kind, body| {
            let from = RemoteBroker::new(&self.identity, &self.details);
            service.handle(&from, IncomingRequest { kind, group, body })
        };
        let ready = |answer| -> ResponseFuture { std::future::ready(answer).boxed() };
        let response = match kind {
            PeerRequestKind::Heartbeat if group == PROBE_GROUP => {
                ready(Ok(Bytes::from_static(&PROBE)))
            }
            PeerRequestKind::Piece => match pieces.add(body) {
                Ok(Some((kind, body))) => handle(kind, body),
                incomplete => ready(incomplete.map(|_| Bytes::new())),
            },
            _ => handle(kind, body),
        };
        Box::pin(async move {
            let parts = match response.await {
                Ok(body) => vec![encode_response_header(number, None, body.len()), body],
                Err(rejection) => vec![encode_response_header(number, Some(rejection), 0)],
            };
            EncodedResponse { size, parts }
        })
    }
}

/// An encoded response, and the size of its request.
struct EncodedResponse {
    size: usize,
    parts: Vec<Bytes>,
}
