//! Two endpoints connected over loopback.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use ottla_platform::net::{Listener, connect};
use ottla_protocol::types::{BrokerEpoch, NodeId};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};
use tokio::time::timeout;
use uuid::Uuid;

use super::*;

const DEADLINE: Duration = Duration::from_secs(10);

/// Records the requests in order and answers with their body; `wait` is answered only after `release`.
#[derive(Default)]
struct EchoHandler {
    asked: Mutex<Vec<Bytes>>,
    release: Arc<Notify>,
}

impl PeerRequestHandler for EchoHandler {
    fn handle(&self, _: &RemoteBroker, call: IncomingRequest) -> ResponseFuture {
        self.asked.lock().push(call.body.clone());
        let release = Arc::clone(&self.release);
        async move {
            match &*call.body {
                b"wait" => release.notified().await,
                b"refuse" => return Err(PeerError::UnknownGroup),
                _ => {}
            }
            Ok(call.body)
        }
        .boxed()
    }
}

pub(super) fn identity(cluster: &str, node: i32) -> BrokerIdentity {
    BrokerIdentity {
        starts: 1,
        cluster_id: cluster.into(),
        node: NodeId(node),
        directory: Uuid::from_u128(node.unsigned_abs().into()),
        incarnation: BrokerIdentity::new_incarnation(*Uuid::new_v4().as_bytes()),
    }
}

fn endpoint(me: BrokerIdentity) -> Arc<Endpoint> {
    Endpoint::new(EndpointOptions {
        me,
        security: Arc::default(),
        delays: Arc::default(),
        frame_bytes_max: 1 << 20,
        lanes: 1,
        control_runtime: Handle::current(),
    })
}

/// A running endpoint; dropping it closes all its connections.
pub(super) struct RunningEndpoint {
    pub(super) endpoint: Arc<Endpoint>,
    echo: Arc<EchoHandler>,
    pub(super) port: u16,
    stop: Option<oneshot::Sender<()>>,
    serving: tokio::task::JoinHandle<()>,
}

impl RunningEndpoint {
    pub(super) async fn start(me: BrokerIdentity, port: u16) -> RunningEndpoint {
        let listener = Listener::bind("127.0.0.1", port).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let echo = Arc::new(EchoHandler::default());
        let (stop, stopped) = oneshot::channel();
        let endpoint = endpoint(me);
        let serving = Arc::clone(&endpoint).serve(listener, echo.clone(), stopped.map(drop));
        RunningEndpoint {
            endpoint,
            echo,
            port,
            stop: Some(stop),
            serving: tokio::spawn(serving),
        }
    }

    async fn stop(mut self) {
        drop(self.stop.take());
        self.serving.await.unwrap();
    }
}

fn dial(
    me: BrokerIdentity,
    peer: i32,
    port: u16,
    directory: Option<u128>,
) -> (Arc<Endpoint>, Arc<PeerConnection>) {
    let endpoint = endpoint(me);
    endpoint.set_peers([PeerBroker {
        node: NodeId(peer),
        host: "127.0.0.1".to_owned(),
        port,
        directory: directory.map(Uuid::from_u128),
    }]);
    let link = endpoint.connection(NodeId(peer), Channel::Data(0)).unwrap();
    (endpoint, link)
}

async fn connected(link: &PeerConnection) -> RemoteBroker {
    let mut watch = link.watch();
    let connected = watch.wait_for(Option::is_some);
    let remote = timeout(DEADLINE, connected).await.unwrap().unwrap();
    remote.unwrap()
}

async fn is_down(link: &PeerConnection) {
    let mut watch = link.watch();
    let down = watch.wait_for(Option::is_none);
    timeout(DEADLINE, down).await.unwrap().unwrap();
}

async fn ask(link: &PeerConnection, body: &'static [u8]) -> Result<Bytes, PeerConnectionError> {
    let asked = link.request(PeerRequestKind::Append, 1, vec![Bytes::from_static(body)]);
    timeout(DEADLINE, asked).await.unwrap()
}

#[tokio::test]
async fn requests_arrive_in_order_and_responses_may_overtake() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (_endpoint, link) = dial(identity("c", 1), 2, served.port, Some(2));
    assert_eq!(connected(&link).await.node, NodeId(2));
    let waiting = link.send(
        PeerRequestKind::Append,
        1,
        vec![Bytes::from_static(b"wait")],
    );
    let waiting = waiting.await.unwrap();
    for body in [b"a", b"b", b"c"] {
        assert_eq!(ask(&link, body).await, Ok(Bytes::from_static(body)));
    }
    assert_eq!(*served.echo.asked.lock(), [&b"wait"[..], b"a", b"b", b"c"]);
    served.echo.release.notify_one();
    assert_eq!(waiting.await, Ok(Bytes::from_static(b"wait")));
    let rejected = Err(PeerConnectionError::Rejected(PeerError::UnknownGroup));
    assert_eq!(ask(&link, b"refuse").await, rejected);
}

#[tokio::test]
async fn twice_as_many_requests_and_bytes_as_the_limits_are_all_answered() {
    use super::limits::{ACTIVE_REQUESTS_MAX, QUEUED_REQUESTS_MAX, UNANSWERED_BYTES_MAX};
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (_endpoint, link) = dial(identity("c", 1), 2, served.port, Some(2));
    connected(&link).await;
    let count = 2 * QUEUED_REQUESTS_MAX.max(ACTIVE_REQUESTS_MAX);
    let body = Bytes::from(vec![7; 2 * UNANSWERED_BYTES_MAX / count]);
    let asked = (0..count).map(|_| link.request(PeerRequestKind::Append, 1, vec![body.clone()]));
    let responses = futures::future::join_all(asked).await;
    assert!(responses.iter().all(|it| it.as_ref() == Ok(&body)));
}

#[tokio::test]
async fn forwarded_requests_that_wait_leave_room_for_heartbeats() {
    use super::limits::{ACTIVE_REQUESTS_MAX, FORWARDED_REQUESTS_MAX};
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (_endpoint, link) = dial(identity("c", 1), 2, served.port, Some(2));
    connected(&link).await;
    let kinds = [PeerRequestKind::Metadata, PeerRequestKind::Transactions];
    let kinds = kinds.into_iter().cycle().take(2 * ACTIVE_REQUESTS_MAX);
    let asked = kinds.map(|it| link.request(it, 0, vec![Bytes::from_static(b"wait")]));
    let overtaking = async {
        while served.echo.asked.lock().len() < 2 * FORWARDED_REQUESTS_MAX {
            ask(&link, b"before").await.unwrap();
        }
        for _ in 0..100 {
            ask(&link, b"heartbeat").await.unwrap();
        }
    };
    tokio::select! {
        _ = futures::future::join_all(asked) => panic!("nobody has released them"),
        () = overtaking => {}
    }
}

#[tokio::test]
async fn a_broken_connection_fails_its_requests_and_is_reopened_when_the_peer_is_back() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let port = served.port;
    let (_endpoint, link) = dial(identity("c", 1), 2, port, None);
    let before = connected(&link).await;
    let waiting = link.send(
        PeerRequestKind::Append,
        1,
        vec![Bytes::from_static(b"wait")],
    );
    let waiting = waiting.await.unwrap();
    served.stop().await;
    assert_eq!(waiting.await, Err(PeerConnectionError::Disconnected));
    is_down(&link).await;
    assert_eq!(
        ask(&link, b"a").await,
        Err(PeerConnectionError::Disconnected)
    );
    let _served = RunningEndpoint::start(identity("c", 2), port).await;
    assert_ne!(connected(&link).await.incarnation, before.incarnation);
    assert_eq!(ask(&link, b"a").await, Ok(Bytes::from_static(b"a")));
}

#[tokio::test]
async fn watching_a_connection_reports_later_changes_only() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (endpoint, link) = dial(identity("c", 1), 2, served.port, None);
    connected(&link).await;
    let mut watch = link.watch();
    assert!(!watch.has_changed().unwrap());
    endpoint.reset(NodeId(2));
    let changed = timeout(DEADLINE, watch.changed()).await;
    changed.unwrap().unwrap();
}

#[tokio::test]
async fn a_reset_fails_outstanding_requests_and_reconnects() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (endpoint, link) = dial(identity("c", 1), 2, served.port, None);
    connected(&link).await;
    let waiting = link.send(
        PeerRequestKind::Append,
        1,
        vec![Bytes::from_static(b"wait")],
    );
    let waiting = waiting.await.unwrap();
    endpoint.reset(NodeId(2));
    assert_eq!(waiting.await, Err(PeerConnectionError::Disconnected));
    connected(&link).await;
}

#[tokio::test]
async fn connections_to_an_older_incarnation_of_a_peer_are_closed() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (endpoint, link) = dial(identity("c", 1), 2, served.port, None);
    let remote = connected(&link).await;
    let mut watch = link.watch();
    let waiting = link.send(
        PeerRequestKind::Append,
        1,
        vec![Bytes::from_static(b"wait")],
    );
    let waiting = waiting.await.unwrap();
    endpoint.reset_older_incarnations(NodeId(2), remote.incarnation);
    assert_eq!(ask(&link, b"still").await, Ok(Bytes::from_static(b"still")));
    assert!(!watch.has_changed().unwrap());
    endpoint.reset_older_incarnations(NodeId(2), Uuid::new_v4());
    assert_eq!(waiting.await, Err(PeerConnectionError::Disconnected));
    let changed = timeout(DEADLINE, watch.changed()).await;
    changed.unwrap().unwrap();
}

#[tokio::test]
async fn unexpected_brokers_are_rejected() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let foreign = dial(identity("other", 1), 2, served.port, None);
    let mistaken = dial(identity("c", 1), 3, served.port, None);
    let swapped = dial(identity("c", 1), 2, served.port, Some(77));
    let (_welcome, link) = dial(identity("c", 1), 2, served.port, Some(2));
    connected(&link).await;
    assert_eq!(ask(&link, b"a").await, Ok(Bytes::from_static(b"a")));
    for (_, link) in [foreign, mistaken, swapped] {
        assert_eq!(link.remote(), None);
        assert_eq!(
            ask(&link, b"a").await,
            Err(PeerConnectionError::Disconnected)
        );
    }
    assert_eq!(served.echo.asked.lock().len(), 1);
}

#[tokio::test]
async fn connections_without_a_handshake_are_closed() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    for bytes in [
        &b"GET / HTTP/1.1\r\n\r\n"[..],
        &[0, 0, 0, 4, 0, 18, 0, 0],
        &[0xff; 64],
        &[0, 0, 0, 0],
    ] {
        let mut socket = connect("127.0.0.1", served.port).await.unwrap();
        socket.write_all(bytes).await.unwrap();
        let mut response = Vec::new();
        let read = timeout(DEADLINE, socket.read_to_end(&mut response)).await;
        // Closed, possibly with a reset, because there were unread bytes.
        let _ = read.unwrap();
        assert!(response.is_empty());
    }
}

#[tokio::test]
async fn connections_to_unchanged_peers_are_kept_and_others_closed() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (endpoint, link) = dial(identity("c", 1), 2, served.port, None);
    connected(&link).await;
    endpoint.set_peers(endpoint.peers().into_values());
    let kept = endpoint.connection(NodeId(2), Channel::Data(0)).unwrap();
    assert!(Arc::ptr_eq(&link, &kept));
    endpoint.set_peers([]);
    assert!(endpoint.connection(NodeId(2), Channel::Data(0)).is_none());
}

/// Broker 1 knows broker 2 by the log directory 9, at epoch 10. Broker 3 knows it by the directory 2, at `epoch`.
async fn with_third_opinion(epoch: i64) -> (RunningEndpoint, RunningEndpoint) {
    let third = RunningEndpoint::start(identity("c", 3), 0).await;
    third.endpoint.set_discovery_response(DiscoveryResponse {
        me: BrokerAddress {
            node: 3,
            directory: Uuid::from_u128(3),
            host: "127.0.0.1".to_owned(),
            port: third.port,
        },
        seeds: Vec::new(),
        cluster: Some(ClusterInfo {
            cluster_id: "c".to_owned(),
            brokers: Vec::new(),
            founders: Vec::new(),
            out_of_service: Vec::new(),
            registrations: vec![RegisteredDirectory {
                node: 2,
                directory: Uuid::from_u128(2),
                epoch: BrokerEpoch(epoch),
            }],
        }),
    });
    let first = RunningEndpoint::start(identity("c", 1), 0).await;
    let peer = |node, directory| PeerBroker {
        node: NodeId(node),
        host: "127.0.0.1".to_owned(),
        port: third.port,
        directory: Some(Uuid::from_u128(directory)),
    };
    first.endpoint.set_peers([peer(2, 9), peer(3, 3)]);
    register(&first.endpoint, 9, 10);
    (first, third)
}

/// The metadata of the endpoint has broker 2 with this log directory and epoch.
fn register(endpoint: &Endpoint, directory: u128, epoch: i64) {
    let start = RegisteredStart {
        generation: None,
        directory: Uuid::from_u128(directory),
        starts: 0,
        incarnation: Uuid::nil(),
        epoch: BrokerEpoch(epoch),
    };
    endpoint.admission().set_starts([(NodeId(2), start)].into());
}

#[tokio::test]
async fn a_peer_whose_disk_was_replaced_is_accepted_if_another_broker_has_its_later_registration() {
    let (first, _third) = with_third_opinion(20).await;
    let (_second, link) = dial(identity("c", 2), 1, first.port, None);
    connected(&link).await;
    // The broker's own metadata counts again when it has gone beyond what was reported.
    register(&first.endpoint, 9, 30);
    let known = first.endpoint.directory_of(NodeId(2));
    assert_eq!(known, Some(Uuid::from_u128(9)));
}

#[tokio::test]
async fn an_earlier_registration_does_not_bring_back_a_replaced_disk() {
    let (first, _third) = with_third_opinion(5).await;
    let rejected = identity("c", 2);
    first.endpoint.look_for_registration(&rejected).await;
    let known = first.endpoint.directory_of(NodeId(2));
    assert_eq!(known, Some(Uuid::from_u128(9)));
}

#[tokio::test]
async fn a_second_process_of_a_connected_broker_is_rejected_until_the_first_is_gone() {
    let first = RunningEndpoint::start(identity("c", 1), 0).await;
    let peer = RunningEndpoint::start(identity("c", 2), 0).await;
    peer.endpoint.set_peers([PeerBroker {
        node: NodeId(1),
        host: "127.0.0.1".to_owned(),
        port: first.port,
        directory: None,
    }]);
    connected(
        &peer
            .endpoint
            .connection(NodeId(1), Channel::Control)
            .unwrap(),
    )
    .await;
    let (second, link) = dial(identity("c", 1), 2, peer.port, None);
    timeout(DEADLINE, second.admission().noticed())
        .await
        .unwrap();
    let reason = second.admission().notices().own_rejection.unwrap();
    assert!(reason.contains("is already running"), "{reason}");
    assert_eq!(link.remote(), None);
    first.stop().await;
    connected(&link).await;
}

#[tokio::test]
async fn a_revoked_broker_is_disconnected_and_told_why() {
    let served = RunningEndpoint::start(identity("c", 2), 0).await;
    let (endpoint, link) = dial(identity("c", 1), 2, served.port, None);
    connected(&link).await;
    served.endpoint.admission().revoke([Uuid::from_u128(1)]);
    is_down(&link).await;
    timeout(DEADLINE, endpoint.admission().noticed())
        .await
        .unwrap();
    assert!(endpoint.admission().notices().is_revoked);
}
