//! The task of one connection: reads requests, passes them to the service in order and sends the responses in order.
//!
//! A single task handles both directions, so a request with an immediate response costs one wakeup, one read and one
//! write. Requests are processed one after the other, except for produce requests, which are pipelined. Responses are
//! sent in the order of their requests; those that are ready share a write.
//!
//! Backpressure: the task stops reading while too many response bytes are unsent, while too many requests are in
//! flight, while there is no memory for the next request, or while the service makes that request wait. After a protocol violation the outstanding responses are
//! sent and the connection is closed; other connections are not affected.

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::net;
use ottla_protocol::frame_part::FramePart;
use ottla_protocol::request::{DecodeRequestError, Request, RequestHeader, decode_request};
use ottla_protocol::response::{
    Response, ResponseFrame, encode_response, frame_response, unsupported_version_response,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::SocketServer;
use super::close_reason::CloseReason;
use super::connection_registry::{ConnectionRegistration, ServerPhase};
use super::frames::RequestFrameReader;
use super::greeting_context::ClientStream;
use super::handler_reply::{HandlerReply, ResponseAction};
use super::memory::{MemoryPermit, MemoryReservation};
use super::request_handler::{
    ClientPeer, CompletedRequest, HandledRequest, can_pipeline, requested_wait,
};
use super::sasl_session::SaslSession;
use super::send_queue::{ResponseSink, SendQueue};
use super::work_time::WorkTime;
use crate::limits::{
    ADMISSION_POLL_INTERVAL, CHARGED_RESPONSE_BYTES_MIN, IN_FLIGHT_PER_CONNECTION_MAX,
    STALLED_FRAME_MAX, UNSENT_RESPONSE_BYTES_MAX,
};
use crate::metrics::ListedConnection;

/// How long a connection that is closed because of a topic waits for its client.
const LINGER_MAX: Duration = Duration::from_secs(1);

/// Serves a connection until it is closed; returns the reason.
pub(super) async fn run(
    stream: impl RequestStream,
    session: Option<Arc<SaslSession>>,
    peer: Arc<ClientPeer>,
    network: Arc<SocketServer>,
) -> CloseReason {
    let tick = match network.limits.connection_idle_max {
        Some(idle) => idle.min(STALLED_FRAME_MAX),
        None => STALLED_FRAME_MAX,
    };
    let registry = Arc::clone(&network.registry);
    let mut registered: Option<ConnectionRegistration> = None;
    let mut connection = ClientConnectionTask::new(stream, session, peer, network);
    let mut timer = pin!(sleep(tick));
    let end = poll_fn(|context| {
        loop {
            registered.get_or_insert_with(|| {
                connection.peer.used_topics.set_waker(context.waker());
                registry.register(context.waker())
            });
            if let Poll::Ready(end) = connection.poll(context) {
                return Poll::Ready(end);
            }
            if let Some(until) = connection
                .throttled_until
                .filter(|&it| it < timer.deadline())
            {
                timer.as_mut().reset(until);
            }
            if timer.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
            if let Some(end) = connection.timed_out() {
                return Poll::Ready(end);
            }
            connection.frames.tick();
            timer.as_mut().reset(Instant::now() + tick);
        }
    })
    .await;
    if let CloseReason::TopicGrew = end {
        let _ = timeout(LINGER_MAX, Box::pin(linger(&mut connection.stream))).await;
    }
    end
}

/// Waits for the client to close its side. Closing a socket with unread requests resets the connection, and the client could
/// then lose responses and write their records twice.
async fn linger(stream: &mut impl RequestStream) -> std::io::Result<()> {
    stream.shutdown().await?;
    let mut discarded = [0; 4096];
    while stream.read(&mut discarded).await? > 0 {}
    Ok(())
}

/// What a client's requests are read from, and its responses written to.
pub(super) trait RequestStream: AsyncRead + ResponseSink {
    /// Ready when there may be something to read: no buffer is allocated before.
    fn poll_readable(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }
}

impl RequestStream for ClientStream {
    fn poll_readable(&mut self, context: &mut Context<'_>) -> Poll<()> {
        match self.unless_buffered() {
            Some(socket) => net::poll_readable(socket, context),
            None => Poll::Ready(()),
        }
    }
}

struct ClientConnectionTask<S> {
    stream: S,
    session: Option<Arc<SaslSession>>,
    peer: Arc<ClientPeer>,
    listed: ListedConnection,
    network: Arc<SocketServer>,
    frames: RequestFrameReader,
    memory: FrameMemory,
    /// A decoded request that has to wait for the responses of those in flight.
    next: Option<DecodedRequest>,
    in_flight: VecDeque<InFlight>,
    outbox: SendQueue,
    /// How many bytes the outbox had at the last timer tick, and since when.
    unsent: (usize, Instant),
    /// Set when nothing more is read: why the connection is closed once all outstanding responses are sent.
    ending: Option<CloseReason>,
    last_active: Instant,
    work_time: WorkTime,
    /// The client has exceeded a quota: nothing is read or processed before this time.
    throttled_until: Option<Instant>,
    /// The client was not told yet. The next response does it; clients log each.
    has_to_tell_throttle: bool,
}

/// The memory reservation for the next frame.
enum FrameMemory {
    /// The frame's size is not known yet.
    NotRequested,
    Requested(MemoryReservation),
    Granted(MemoryPermit),
}

struct DecodedRequest {
    request: Request,
    info: RequestInfo,
}

struct InFlight {
    reply: HandlerReply,
    overlaps: bool,
    info: RequestInfo,
}

/// The data of a request that is needed to send its response.
struct RequestInfo {
    header: RequestHeader,
    frame_bytes: usize,
    started: Instant,
    requested_wait: Duration,
    permit: MemoryPermit,
}

impl RequestInfo {
    fn new(header: RequestHeader, frame_bytes: usize, permit: MemoryPermit) -> Self {
        RequestInfo {
            header,
            frame_bytes,
            started: Instant::now(),
            requested_wait: Duration::ZERO,
            permit,
        }
    }
}

impl<S: RequestStream> ClientConnectionTask<S> {
    fn new(
        stream: S,
        session: Option<Arc<SaslSession>>,
        peer: Arc<ClientPeer>,
        network: Arc<SocketServer>,
    ) -> Self {
        ClientConnectionTask {
            stream,
            session,
            listed: network
                .metrics
                .connections
                .add(&peer, &network.metrics.clients),
            peer,
            frames: RequestFrameReader::new(network.limits.request_bytes_max),
            network,
            memory: FrameMemory::NotRequested,
            next: None,
            in_flight: VecDeque::new(),
            outbox: SendQueue::default(),
            unsent: (0, Instant::now()),
            ending: None,
            last_active: Instant::now(),
            work_time: WorkTime::default(),
            throttled_until: None,
            has_to_tell_throttle: false,
        }
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<CloseReason> {
        if self.network.service.needs_work_time() {
            self.work_time.resume();
        }
        self.throttled_until = self.throttled_until.filter(|until| Instant::now() < *until);
        let end = loop {
            match self.step(context) {
                Ok(true) => {}
                Ok(false) => break Poll::Pending,
                Err(end) => break Poll::Ready(end),
            }
        };
        self.work_time.pause();
        end
    }

    /// Does all work that is possible without waiting; returns whether another step may make progress.
    fn step(&mut self, context: &mut Context<'_>) -> Result<bool, CloseReason> {
        if self.network.registry.phase() == ServerPhase::Closed {
            return Err(CloseReason::Shutdown);
        }
        let responded = self.collect_responses(context);
        let sent = self.send(context)?;
        let dispatched = self.process_requests(context);
        let read = self.read(context)?;
        if responded || sent || dispatched || read {
            self.last_active = Instant::now();
            return Ok(true);
        }
        if self.peer.used_topics.is_outdated() {
            self.ending.get_or_insert(CloseReason::TopicGrew);
        }
        if self.peer.failures.is_dead_end() {
            self.ending.get_or_insert(CloseReason::SentElsewhere);
        }
        if self.has_nothing_outstanding() {
            if let Some(end) = self.ending.take() {
                return Err(end);
            }
            if self.is_draining() {
                return Err(CloseReason::Shutdown);
            }
            self.frames.shrink();
        }
        Ok(false)
    }

    fn has_nothing_outstanding(&self) -> bool {
        self.in_flight.is_empty() && self.next.is_none() && self.outbox.is_empty()
    }

    fn is_draining(&self) -> bool {
        self.network.registry.phase() != ServerPhase::Open
    }

    fn may_read(&self) -> bool {
        self.ending.is_none()
            && !self.is_draining()
            && self.next.is_none()
            && !matches!(self.memory, FrameMemory::Requested(_))
            && self.has_room()
    }

    fn has_room(&self) -> bool {
        self.throttled_until.is_none()
            && self.in_flight.len() < IN_FLIGHT_PER_CONNECTION_MAX
            && self.outbox.bytes() <= UNSENT_RESPONSE_BYTES_MAX
    }

    fn collect_responses(&mut self, context: &mut Context<'_>) -> bool {
        let mut progressed = false;
        while let Some(oldest) = self.in_flight.front_mut() {
            let Poll::Ready(response) = oldest.reply.poll(context) else {
                break;
            };
            let oldest = self.in_flight.pop_front().expect("the queue is not empty");
            self.respond(oldest.info, response);
            progressed = true;
        }
        progressed
    }

    fn send(&mut self, context: &mut Context<'_>) -> Result<bool, CloseReason> {
        if self.outbox.is_empty() {
            return Ok(false);
        }
        match self.outbox.poll_send(context, &mut self.stream) {
            Poll::Ready(Ok(())) => Ok(true),
            Poll::Ready(Err(error)) => Err(CloseReason::Io(error)),
            Poll::Pending => Ok(false),
        }
    }

    fn process_requests(&mut self, context: &mut Context<'_>) -> bool {
        let mut progressed = false;
        while self.has_room() {
            if let Some(next) = self
                .next
                .take_if(|next| may_pipeline(&self.in_flight, &next.request))
            {
                if self
                    .network
                    .service
                    .must_wait(&next.request, next.info.started)
                {
                    self.throttled_until = Some(Instant::now() + ADMISSION_POLL_INTERVAL);
                    self.next = Some(next);
                    break;
                }
                self.dispatch(next);
                progressed = true;
            } else if self.next.is_some() || self.ending.is_some() || self.is_draining() {
                break;
            } else {
                match self.decode_next(context) {
                    Ok(true) => progressed = true,
                    Ok(false) => break,
                    Err(end) => {
                        self.ending = Some(end);
                        progressed = true;
                    }
                }
            }
        }
        progressed
    }

    /// Decodes the next request if all of it has been received; returns whether it was.
    fn decode_next(&mut self, context: &mut Context<'_>) -> Result<bool, CloseReason> {
        let Some((frame, permit)) = self.next_frame(context)? else {
            return Ok(false);
        };
        let frame_bytes = frame.len();
        match decode_request(frame) {
            Ok((header, request)) => {
                let mut info = RequestInfo::new(header, frame_bytes, permit);
                info.requested_wait = requested_wait(&request);
                self.next = Some(DecodedRequest { request, info });
            }
            Err(DecodeRequestError::UnsupportedVersion { header }) => {
                let Some(error_response) = unsupported_version_response(&header) else {
                    return Err(CloseReason::Request(
                        DecodeRequestError::UnsupportedVersion { header },
                    ));
                };
                let reply = HandlerReply::Now(ResponseAction::SendEncoded(error_response));
                let info = RequestInfo::new(header, frame_bytes, permit);
                self.in_flight.push_back(InFlight {
                    reply,
                    overlaps: false,
                    info,
                });
            }
            Err(error) => return Err(CloseReason::Request(error)),
        }
        Ok(true)
    }

    fn next_frame(
        &mut self,
        context: &mut Context<'_>,
    ) -> Result<Option<(Bytes, MemoryPermit)>, CloseReason> {
        if let FrameMemory::NotRequested = self.memory {
            let Some(frame_bytes) = self.frames.next_frame_size().map_err(CloseReason::Frame)?
            else {
                return Ok(None);
            };
            let ask = self.network.memory.reserve(frame_bytes);
            if ask.is_waiting() {
                self.network.metrics.memory.waited();
            }
            self.memory = FrameMemory::Requested(ask);
        }
        if let FrameMemory::Requested(ask) = &mut self.memory {
            let Poll::Ready(permit) = ask.poll(context) else {
                return Ok(None);
            };
            self.memory = FrameMemory::Granted(permit);
        }
        let Some(frame) = self.frames.next_frame().map_err(CloseReason::Frame)? else {
            return Ok(None);
        };
        match std::mem::replace(&mut self.memory, FrameMemory::NotRequested) {
            FrameMemory::Granted(permit) => Ok(Some((frame, permit))),
            FrameMemory::NotRequested | FrameMemory::Requested(_) => {
                unreachable!("it was granted above")
            }
        }
    }

    fn dispatch(&mut self, DecodedRequest { request, info }: DecodedRequest) {
        let overlaps = can_pipeline(&request);
        let session = self.session.as_ref();
        let renewed = session.and_then(|session| session.renew(&info.header, &request));
        if renewed.is_none() && session.is_some_and(|session| session.has_ended()) {
            // Earlier requests still get their responses.
            self.ending = Some(CloseReason::SessionEnded);
            return;
        }
        let service = &self.network.service;
        let throttled = service.on_request(&self.peer, &info.header, info.frame_bytes);
        self.throttle(&info.header, throttled);
        let service = &self.network.service;
        match renewed.unwrap_or_else(|| service.handle(&self.peer, &info.header, request)) {
            HandlerReply::Now(response) if self.in_flight.is_empty() => {
                self.respond(info, response)
            }
            reply => self.in_flight.push_back(InFlight {
                overlaps: overlaps && !matches!(reply, HandlerReply::Alone(_)),
                reply,
                info,
            }),
        }
    }

    fn respond(&mut self, info: RequestInfo, answer: ResponseAction) {
        let RequestInfo {
            header,
            frame_bytes,
            started,
            requested_wait,
            permit,
        } = info;
        let mut response_bytes = 0;
        match answer {
            ResponseAction::Send(mut response) => {
                self.count_response(&header, &mut response, Duration::ZERO);
                self.tell_throttle_time(&mut response);
                match encode_response(&header, response) {
                    Ok(frame) => response_bytes = self.queue(frame, permit),
                    Err(error) => self.close_after_sending(CloseReason::UnencodableResponse(error)),
                }
            }
            ResponseAction::SendEncoded(frame) => response_bytes = self.queue(frame, permit),
            ResponseAction::SendBuilt {
                body,
                has_throttle_time,
                mut summary,
                work_time,
            } => {
                self.count_response(&header, &mut summary, work_time);
                self.tell_throttle_time(&mut summary);
                let throttle_time_ms = summary.throttle_time_ms().filter(|_| has_throttle_time);
                match frame_response(&header, throttle_time_ms.copied(), body) {
                    Ok(frame) => response_bytes = self.queue(frame, permit),
                    Err(error) => self.close_after_sending(CloseReason::UnencodableResponse(error)),
                }
            }
            ResponseAction::SendNothing => {}
            ResponseAction::CloseConnection if self.peer.failures.is_dead_end() => {
                self.close_after_sending(CloseReason::SentElsewhere);
            }
            ResponseAction::CloseConnection => self.close_after_sending(CloseReason::ProduceFailed),
        }
        let (requests, time) = (&self.network.metrics.requests, started.elapsed());
        requests.finished(header.api.key.code(), time, frame_bytes, response_bytes);
        let sizes_bytes = [frame_bytes, response_bytes];
        self.listed.count(&header, started + time, sizes_bytes);
        self.network.service.on_completed(&CompletedRequest {
            peer: &self.peer,
            header: &header,
            time,
            requested_wait,
            request_bytes: frame_bytes,
            response_bytes,
        });
    }

    fn count_response(
        &mut self,
        header: &RequestHeader,
        response: &mut Response,
        other_work: Duration,
    ) {
        let completed = HandledRequest {
            peer: &self.peer,
            header,
            work_time: self.work_time.take() + other_work,
        };
        let throttled = self.network.service.on_response(completed, response);
        self.throttle(header, throttled);
    }

    fn throttle(&mut self, header: &RequestHeader, time: Duration) {
        if !time.is_zero() {
            let now = Instant::now();
            let from = self.throttled_until.unwrap_or(now).max(now);
            self.listed.count_throttle(header, from, now + time);
            self.throttled_until = self.throttled_until.max(Some(now + time));
            self.has_to_tell_throttle = true;
        }
    }

    fn tell_throttle_time(&mut self, response: &mut Response) {
        if self.has_to_tell_throttle
            && let Some(until) = self.throttled_until
            && let Some(throttle_time_ms) = response.throttle_time_ms()
        {
            self.has_to_tell_throttle = false;
            let left = until.saturating_duration_since(Instant::now());
            *throttle_time_ms = i32::try_from(left.as_millis()).unwrap_or(i32::MAX);
        }
    }

    fn queue(&mut self, frame: ResponseFrame, permit: MemoryPermit) -> usize {
        let bytes = frame.size_bytes();
        let memory_bytes = frame.buffer_bytes + frame.parts.capacity() * size_of::<FramePart>();
        let charge = || self.network.response_memory.charge(memory_bytes);
        let charge = (memory_bytes >= CHARGED_RESPONSE_BYTES_MIN).then(charge);
        self.outbox.push(frame.parts, (permit, charge));
        bytes
    }

    /// Closes the connection once the earlier responses are sent.
    fn close_after_sending(&mut self, end: CloseReason) {
        self.in_flight.clear();
        self.next = None;
        self.ending = Some(end);
    }

    fn read(&mut self, context: &mut Context<'_>) -> Result<bool, CloseReason> {
        if !self.may_read() || self.stream.poll_readable(context).is_pending() {
            return Ok(false);
        }
        match self.frames.poll_read(context, &mut self.stream) {
            Poll::Ready(Ok(0)) => {
                self.ending = Some(CloseReason::PeerClosed);
                Ok(true)
            }
            Poll::Ready(Ok(_)) => Ok(true),
            Poll::Ready(Err(error)) => Err(CloseReason::Io(error)),
            Poll::Pending => Ok(false),
        }
    }

    /// Why the connection has timed out, if it has. One whose client is waiting for a response has not.
    fn timed_out(&mut self) -> Option<CloseReason> {
        let unsent_bytes = self.outbox.bytes();
        if unsent_bytes == 0 || std::mem::replace(&mut self.unsent.0, unsent_bytes) != unsent_bytes
        {
            self.unsent = (unsent_bytes, Instant::now());
        } else if self.unsent.1.elapsed() >= STALLED_FRAME_MAX
            && self.network.response_memory.is_used_up()
        {
            return Some(CloseReason::NotReading);
        }
        if self.has_waiting_client() {
            self.last_active = Instant::now();
            return None;
        }
        let idle_time = self.last_active.elapsed();
        let is_throttled = self.throttled_until.is_some();
        if self.frames.is_mid_frame() && !is_throttled && idle_time >= STALLED_FRAME_MAX {
            return Some(CloseReason::Stalled);
        }
        let idle_max = self.network.limits.connection_idle_max?;
        (idle_time >= idle_max).then_some(CloseReason::Idle)
    }

    fn has_waiting_client(&self) -> bool {
        let awaits_memory = matches!(self.memory, FrameMemory::Requested(_));
        !self.in_flight.is_empty() || self.next.is_some() || awaits_memory
    }
}

fn may_pipeline(in_flight: &VecDeque<InFlight>, request: &Request) -> bool {
    // Several requests are in flight only if all of them can be pipelined, so checking the last one is enough.
    in_flight
        .back()
        .is_none_or(|last| last.overlaps && can_pipeline(request))
}
