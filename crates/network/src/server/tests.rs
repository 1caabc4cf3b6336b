//! Tests of the network layer with a mock service, over real sockets.
//!
//! The mock does not respond by itself: it passes each call to the test, which responds when it wants to.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ottla_config::NetworkLimits;
use ottla_platform::memory::MemoryBudget;
use ottla_platform::net::{Listener, Socket, connect};
use ottla_protocol::client_codec::{encode_request, peek_correlation_id};
use ottla_protocol::frame::FrameDecoder;
use ottla_protocol::messages::metadata_response::MetadataResponseBroker;
use ottla_protocol::messages::{
    ApiRequest, ApiVersionsRequest, ApiVersionsResponse, MetadataRequest, MetadataResponse,
    ProduceRequest, ProduceResponse, StrBytes,
};
use ottla_protocol::request::{Request, RequestHeader};
use ottla_protocol::response::Response;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::{
    Acceptor, ClientPeer, HandledRequest, HandlerReply, ListenerSecurity, RequestHandler,
    ResponseAction, SocketServer,
};
use crate::metrics::Metrics;

mod growth;
mod sasl;
mod tls;

const TIMEOUT: Duration = Duration::from_secs(20);
/// Long enough to assume that nothing more happens.
const SETTLE_TIME: Duration = Duration::from_millis(50);

struct MockService {
    calls: mpsc::UnboundedSender<Called>,
}

/// A request that was passed to the service.
struct Called {
    peer: Arc<ClientPeer>,
    correlation_id: i32,
    answer: oneshot::Sender<ResponseAction>,
}

impl RequestHandler for MockService {
    fn handle(
        &self,
        peer: &Arc<ClientPeer>,
        header: &RequestHeader,
        request: Request,
    ) -> HandlerReply {
        if let Request::ApiVersions(_) = request {
            return HandlerReply::now(ApiVersionsResponse::default());
        }
        let (response, later) = oneshot::channel();
        let called = Called {
            peer: Arc::clone(peer),
            correlation_id: header.correlation_id,
            answer: response,
        };
        self.calls.send(called).expect("the test waits for calls");
        HandlerReply::Later(Box::pin(async {
            later.await.unwrap_or(ResponseAction::CloseConnection)
        }))
    }

    /// Clients are throttled for as long as the response says.
    fn on_response(&self, _: HandledRequest<'_>, response: &mut Response) -> Duration {
        let throttled_ms = response.throttle_time_ms().copied();
        Duration::from_millis(throttled_ms.unwrap_or(0).unsigned_abs().into())
    }

    /// Only the second address of the loopback network has a quota.
    fn connection_rate(&self, address: IpAddr) -> Option<f64> {
        (address.to_string() == "127.0.0.2").then_some(2.0)
    }
}

struct NetworkHarness {
    network: Arc<SocketServer>,
    listening: Vec<Acceptor>,
    port: u16,
    calls: mpsc::UnboundedReceiver<Called>,
}

pub(super) fn limits() -> NetworkLimits {
    NetworkLimits {
        request_bytes_max: 1 << 20,
        queued_request_bytes_max: 1 << 24,
        connections_max: usize::MAX,
        connections_per_ip_max: usize::MAX,
        connections_per_ip_overrides: std::collections::BTreeMap::new(),
        connection_rate_max: None,
        connection_idle_max: None,
        send_buffer_bytes: None,
        receive_buffer_bytes: None,
        listen_backlog: 50,
    }
}

impl NetworkHarness {
    async fn start(limits: NetworkLimits) -> NetworkHarness {
        NetworkHarness::start_with(limits, ListenerSecurity::default()).await
    }

    async fn start_with(limits: NetworkLimits, security: ListenerSecurity) -> NetworkHarness {
        let (sender, calls) = mpsc::unbounded_channel();
        let service = Arc::new(MockService { calls: sender });
        let network = SocketServer::new(
            service,
            limits,
            MemoryBudget::new(128 << 20).responses,
            Arc::new(Metrics::new()),
        );
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let listening = vec![network.listen(listener, "CLIENTS", Arc::new(security))];
        NetworkHarness {
            network,
            listening,
            port,
            calls,
        }
    }

    async fn connect(&self) -> RawClient {
        let socket = connect("127.0.0.1", self.port).await.unwrap();
        RawClient {
            socket,
            received: BytesMut::new(),
        }
    }

    async fn called(&mut self) -> Called {
        timeout(TIMEOUT, self.calls.recv())
            .await
            .expect("a call in time")
            .expect("a service")
    }

    async fn not_called(&mut self) {
        assert!(
            timeout(SETTLE_TIME, self.calls.recv()).await.is_err(),
            "nothing was to be called"
        );
    }
}

impl Called {
    fn answer(self, response: impl Into<Response>) {
        let _ = self.answer.send(ResponseAction::Send(response.into()));
    }
}

struct RawClient<S = Socket> {
    socket: S,
    received: BytesMut,
}

impl<S: AsyncRead + AsyncWrite + Unpin> RawClient<S> {
    async fn send<R: ApiRequest>(&mut self, version: i16, correlation_id: i32, request: &R) {
        let frame = encode_request(version, correlation_id, Some("test"), request).unwrap();
        self.socket.write_all(&frame).await.unwrap();
    }

    async fn metadata(&mut self, correlation_id: i32) {
        self.send(1, correlation_id, &MetadataRequest::default())
            .await;
    }

    async fn produce(&mut self, correlation_id: i32) {
        self.send(9, correlation_id, &ProduceRequest::default().with_acks(-1))
            .await;
    }

    async fn versions(&mut self, correlation_id: i32) {
        self.send(0, correlation_id, &ApiVersionsRequest::default())
            .await;
    }

    /// The next frame, or `None` at the end of the stream.
    async fn next(&mut self) -> Option<Bytes> {
        let decoder = FrameDecoder::new(1 << 30);
        loop {
            if let Some(frame) = decoder.decode(&mut self.received).unwrap() {
                return Some(frame);
            }
            let read = timeout(TIMEOUT, self.socket.read_buf(&mut self.received)).await;
            // A reset is an end too: the peer closed with our bytes unread.
            if read.expect("an answer or the end in time").unwrap_or(0) == 0 {
                return None;
            }
        }
    }

    /// The correlation id of the next response.
    async fn answered(&mut self) -> i32 {
        let frame = self.next().await.expect("a response");
        peek_correlation_id(&frame).expect("a header")
    }

    async fn closed(&mut self) {
        assert!(
            self.next().await.is_none(),
            "the connection was to be closed"
        );
    }
}

#[tokio::test]
async fn produce_requests_are_pipelined_and_answered_in_order() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    for id in 1..=3 {
        client.produce(id).await;
    }
    let (first, second, third) = (
        harness.called().await,
        harness.called().await,
        harness.called().await,
    );
    assert_eq!(
        [
            first.correlation_id,
            second.correlation_id,
            third.correlation_id
        ],
        [1, 2, 3]
    );
    third.answer(ProduceResponse::default());
    second.answer(ProduceResponse::default());
    tokio::time::sleep(SETTLE_TIME).await;
    assert!(
        client.socket.try_read(&mut [0]).is_err(),
        "nothing may overtake the first"
    );
    first.answer(ProduceResponse::default());
    for id in 1..=3 {
        assert_eq!(client.answered().await, id);
    }
}

#[tokio::test]
async fn other_requests_wait_for_earlier_ones_and_block_later_ones() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    client.produce(1).await;
    client.metadata(2).await;
    client.produce(3).await;
    let produce = harness.called().await;
    harness.not_called().await;
    produce.answer(ProduceResponse::default());
    let metadata = harness.called().await;
    assert_eq!(metadata.correlation_id, 2);
    harness.not_called().await;
    metadata.answer(MetadataResponse::default());
    harness.called().await.answer(ProduceResponse::default());
    for id in 1..=3 {
        assert_eq!(client.answered().await, id);
    }
}

#[tokio::test]
async fn connections_do_not_wait_for_each_other() {
    let mut harness = NetworkHarness::start(limits()).await;
    let (mut slow, mut quick) = (harness.connect().await, harness.connect().await);
    slow.metadata(1).await;
    let waiting = harness.called().await;
    quick.versions(2).await;
    assert_eq!(quick.answered().await, 2);
    waiting.answer(MetadataResponse::default());
    assert_eq!(slow.answered().await, 1);
}

#[tokio::test]
async fn a_throttled_client_gets_its_response_and_waits() {
    let mut harness = NetworkHarness::start(limits()).await;
    let (mut busy, mut other) = (harness.connect().await, harness.connect().await);
    busy.metadata(1).await;
    let throttled = MetadataResponse::default().with_throttle_time_ms(400);
    harness.called().await.answer(throttled);
    assert_eq!(busy.answered().await, 1);
    let answered_at = std::time::Instant::now();
    busy.metadata(2).await;
    harness.not_called().await;
    other.versions(3).await;
    assert_eq!(other.answered().await, 3);
    harness.called().await.answer(MetadataResponse::default());
    assert!(answered_at.elapsed() > Duration::from_millis(300));
    assert_eq!(busy.answered().await, 2);
}

#[tokio::test]
#[cfg_attr(
    not(target_os = "linux"),
    ignore = "only Linux has the address 127.0.0.2"
)]
async fn an_address_that_opens_connections_too_quickly_is_disconnected() {
    let harness = NetworkHarness::start(limits()).await;
    let open = || async {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        let at = ([127, 0, 0, 1], harness.port).into();
        let mut socket = socket.connect(at).await.unwrap();
        let request = ApiVersionsRequest::default();
        let frame = encode_request(0, 1, None, &request).unwrap();
        socket.write_all(&frame).await.unwrap();
        socket.read(&mut [0; 4]).await.unwrap_or(0) > 0
    };
    let mut served = Vec::new();
    for _ in 0..4 {
        served.push(open().await);
    }
    assert_eq!(served, [true, true, true, false]);
    let mut elsewhere = harness.connect().await;
    elsewhere.versions(1).await;
    assert_eq!(elsewhere.answered().await, 1);
}

#[tokio::test]
async fn the_number_of_produce_requests_in_flight_is_limited() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    let most = crate::limits::IN_FLIGHT_PER_CONNECTION_MAX;
    for id in 0..=most {
        client.produce(i32::try_from(id).unwrap()).await;
    }
    let mut calls = Vec::new();
    for _ in 0..most {
        calls.push(harness.called().await);
    }
    harness.not_called().await;
    calls.remove(0).answer(ProduceResponse::default());
    assert_eq!(
        harness.called().await.correlation_id,
        i32::try_from(most).unwrap()
    );
}

#[tokio::test]
async fn a_failed_produce_with_acks_0_closes_the_connection_after_earlier_responses() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    for id in 1..=4 {
        client.produce(id).await;
    }
    let _ = harness
        .called()
        .await
        .answer
        .send(ResponseAction::SendNothing);
    harness.called().await.answer(ProduceResponse::default());
    let _ = harness
        .called()
        .await
        .answer
        .send(ResponseAction::CloseConnection);
    assert_eq!(client.answered().await, 2);
    client.closed().await;
}

#[tokio::test]
async fn an_oversized_frame_closes_only_its_own_connection() {
    let mut harness = NetworkHarness::start(limits()).await;
    let (mut bad, mut good) = (harness.connect().await, harness.connect().await);
    bad.metadata(1).await;
    let owed = harness.called().await;
    bad.socket
        .write_all(&(1_u32 << 20).wrapping_add(1).to_be_bytes())
        .await
        .unwrap();
    owed.answer(MetadataResponse::default());
    assert_eq!(bad.answered().await, 1);
    bad.closed().await;
    good.versions(2).await;
    assert_eq!(good.answered().await, 2);
}

#[tokio::test]
async fn malformed_requests_close_their_connection() {
    let harness = NetworkHarness::start(limits()).await;
    let hostile: [&[u8]; 7] = [
        b"\xff\xff\xff\xff",                                         // negative size
        b"\0\0\0\0",                                                 // no header
        b"\0\0\0\x03\0\x03\0",                                       // half a header
        b"\0\0\0\x08\x03\xe7\0\0\0\0\0\x01",                         // unknown API
        b"\0\0\0\x0a\0\x03\0\x63\0\0\0\x01\xff\xff",                 // unknown version
        b"\0\0\0\x0a\0\0\0\0\0\0\0\x01\xff\xff",                     // Produce, version 0
        b"\0\0\0\x0e\0\x03\0\x01\0\0\0\x01\xff\xff\x7f\xff\xff\xff", // two billion topics
    ];
    for bytes in hostile {
        let mut client = harness.connect().await;
        client.socket.write_all(bytes).await.unwrap();
        client.closed().await;
    }
    assert!(
        harness
            .network
            .metrics
            .render()
            .contains("ottla_connections_malformed_total 7")
    );
}

#[tokio::test]
async fn an_unknown_version_of_api_versions_is_answered_in_order() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    client.produce(1).await;
    let produce = harness.called().await;
    let newer = b"\0\0\0\x0c\0\x12\x03\xe7\0\0\0\x02\xff\xff\0\0";
    client.socket.write_all(newer).await.unwrap();
    client.versions(3).await;
    produce.answer(ProduceResponse::default());
    assert_eq!(client.answered().await, 1);
    let rejection = client.next().await.unwrap();
    assert_eq!(&rejection[..6], b"\0\0\0\x02\0\x23");
    assert_eq!(client.answered().await, 3);
}

#[tokio::test]
async fn memory_is_reserved_until_the_response_is_sent() {
    let mut limits = limits();
    limits.queued_request_bytes_max = 60;
    let mut harness = NetworkHarness::start(limits).await;
    let (mut first, mut second) = (harness.connect().await, harness.connect().await);
    first.metadata(1).await;
    let holding = harness.called().await;
    second.send(13, 2, &large_metadata_request()).await;
    harness.not_called().await;
    assert!(harness.network.memory().available_bytes() < 60);
    holding.answer(MetadataResponse::default());
    assert_eq!(first.answered().await, 1);
    harness.called().await.answer(MetadataResponse::default());
    assert_eq!(second.answered().await, 2);
    let freed = async {
        while harness.network.memory().available_bytes() < 60 {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, freed)
        .await
        .expect("all memory comes back");
    assert!(
        harness
            .network
            .metrics
            .render()
            .contains("ottla_request_memory_waits_total 1")
    );
}

fn large_metadata_request() -> MetadataRequest {
    use ottla_protocol::messages::TopicName;
    use ottla_protocol::messages::metadata_request::MetadataRequestTopic;
    let name = TopicName::from(StrBytes::from_string("t".repeat(100)));
    let topic = MetadataRequestTopic::default().with_name(Some(name));
    MetadataRequest::default().with_topics(Some(vec![topic]))
}

#[tokio::test]
async fn a_client_that_does_not_read_responses_gets_no_further_requests_handled() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    let large = MetadataResponse::default().with_brokers(vec![
        MetadataResponseBroker::default()
            .with_host(
                StrBytes::from_string("h".repeat(30_000))
            );
        600
    ]);
    // As large as all socket buffers together, twice.
    client.metadata(1).await;
    client.metadata(2).await;
    harness.called().await.answer(large.clone());
    harness.not_called().await;
    assert_eq!(client.answered().await, 1);
    harness.called().await.answer(large);
    assert_eq!(client.answered().await, 2);
}

#[tokio::test]
async fn an_idle_connection_is_closed_unless_its_client_waits_for_a_response() {
    let mut limits = limits();
    limits.connection_idle_max = Some(Duration::from_millis(50));
    let mut harness = NetworkHarness::start(limits).await;
    let (mut idle, mut waiting) = (harness.connect().await, harness.connect().await);
    waiting.metadata(1).await;
    let called = harness.called().await;
    idle.closed().await;
    called.answer(MetadataResponse::default());
    assert_eq!(waiting.answered().await, 1);
    waiting.closed().await;
}

#[tokio::test]
async fn a_half_closed_connection_still_gets_its_responses() {
    let mut harness = NetworkHarness::start(limits()).await;
    let mut client = harness.connect().await;
    client.metadata(1).await;
    client.metadata(2).await;
    client.socket.shutdown().await.unwrap();
    harness.called().await.answer(MetadataResponse::default());
    harness.called().await.answer(MetadataResponse::default());
    assert_eq!([client.answered().await, client.answered().await], [1, 2]);
    client.closed().await;
}

#[tokio::test]
async fn the_connections_of_an_address_are_limited() {
    let mut limits = limits();
    limits.connections_per_ip_max = 1;
    let harness = NetworkHarness::start(limits).await;
    let mut first = harness.connect().await;
    first.versions(1).await;
    assert_eq!(first.answered().await, 1);
    harness.connect().await.closed().await;
    drop(first);
    timeout(TIMEOUT, async {
        while harness.network.connections() > 0 {
            tokio::task::yield_now().await;
        }
    })
    .await
    .expect("the first is gone");
    let mut next = harness.connect().await;
    next.versions(2).await;
    assert_eq!(next.answered().await, 2);
}

#[tokio::test]
async fn connections_over_the_total_limit_wait() {
    let mut limits = limits();
    limits.connections_max = 1;
    let harness = NetworkHarness::start(limits).await;
    let mut first = harness.connect().await;
    first.versions(1).await;
    assert_eq!(first.answered().await, 1);
    let mut second = harness.connect().await;
    second.versions(2).await;
    assert!(
        timeout(SETTLE_TIME, second.next()).await.is_err(),
        "it was not to be served yet"
    );
    drop(first);
    assert_eq!(second.answered().await, 2);
}

#[tokio::test]
async fn draining_answers_requests_in_flight_and_accepts_no_new_ones() {
    let mut harness = NetworkHarness::start(limits()).await;
    let (mut busy, mut idle) = (harness.connect().await, harness.connect().await);
    busy.metadata(1).await;
    idle.versions(9).await;
    assert_eq!(idle.answered().await, 9);
    let called = harness.called().await;
    let network = Arc::clone(&harness.network);
    let listening = std::mem::take(&mut harness.listening);
    let draining = tokio::spawn(async move { network.drain(listening).await });
    idle.closed().await;
    assert!(
        connect("127.0.0.1", harness.port).await.is_err(),
        "no new connections"
    );
    busy.metadata(2).await;
    called.answer(MetadataResponse::default());
    assert_eq!(busy.answered().await, 1);
    busy.closed().await;
    timeout(TIMEOUT, draining)
        .await
        .expect("draining ends")
        .unwrap();
    assert_eq!(harness.network.connections(), 0);
}
