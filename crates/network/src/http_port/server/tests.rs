use ottla_platform::net::connect;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::*;
use crate::http_port::testing::config;
use crate::http_port::{Health, MetricsAccess, SiteGuard};
use crate::metrics::Metrics;
use crate::metrics::exposition::parse;

struct HttpHarness {
    port: u16,
    health: Arc<Health>,
    metrics: Arc<Metrics>,
    stop: oneshot::Sender<()>,
    serving: JoinHandle<()>,
}

impl HttpHarness {
    async fn start() -> HttpHarness {
        let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (stop, stopped) = oneshot::channel();
        let (health, metrics) = (Arc::new(Health::starting()), Arc::new(Metrics::new()));
        let pages = Pages {
            metrics: Arc::clone(&metrics),
            metrics_access: Arc::new(MetricsAccess::open()),
            guard: Arc::new(SiteGuard::new(&config(&[]))),
            health: Arc::clone(&health),
            application: Arc::default(),
        };
        let serving = tokio::spawn(serve(listener, None, pages, async {
            let _ = stopped.await;
        }));
        HttpHarness {
            port,
            health,
            metrics,
            stop,
            serving,
        }
    }

    /// Sends these bytes on a new connection and reads until its end.
    async fn exchange(&self, request: &str) -> String {
        let mut stream = connect("127.0.0.1", self.port).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        response
    }

    /// The status and body of one request.
    async fn request(&self, method: &str, path: &str) -> (u16, String) {
        let request = format!("{method} {path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
        let response = self.exchange(&request).await;
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        (status, body.to_owned())
    }

    async fn check(&self, method: &str, path: &str, status: u16, body: &str) {
        let expected = (status, body.to_owned());
        assert_eq!(
            self.request(method, path).await,
            expected,
            "{method} {path}"
        );
    }
}

#[tokio::test]
async fn probes_return_the_health_of_the_broker() {
    let server = HttpHarness::start().await;
    server.check("GET", "/livez", 200, "ok\n").await;
    server.check("GET", "/readyz", 503, "starting\n").await;
    let replicas = "/readyz/replicas";
    server.check("GET", replicas, 503, "starting\n").await;
    server.health.set_ready();
    server.check("GET", replicas, 200, "ok\n").await;
    server
        .health
        .set_replica_check(|| Some("behind".to_owned()));
    server.check("GET", replicas, 503, "behind\n").await;
    server.check("GET", "/readyz", 200, "ok\n").await;
    server.check("GET", "/readyz?verbose", 200, "ok\n").await;
    server.check("HEAD", "/readyz", 200, "").await;
    server.health.set_dead("the disk failed");
    server
        .check("GET", "/livez", 503, "the disk failed\n")
        .await;
    server
        .check("GET", "/readyz", 503, "the disk failed\n")
        .await;
}

#[tokio::test]
async fn metrics_are_in_the_text_format_of_prometheus() {
    let server = HttpHarness::start().await;
    server.metrics.network.opened();
    let (status, body) = server.request("GET", "/metrics").await;
    assert_eq!(status, 200);
    assert!(parse(&body).contains(&("ottla_connections".to_owned(), 1.0)));
    let head = server
        .exchange("HEAD /metrics HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n")
        .await;
    assert!(head.contains("content-type: text/plain; version=0.0.4; charset=utf-8\r\n"));
    assert!(head.ends_with("\r\n\r\n"), "no body: {head}");
}

#[tokio::test]
async fn only_get_and_head_of_known_pages_are_served() {
    let server = HttpHarness::start().await;
    let (status, index) = server.request("GET", "/").await;
    assert_eq!(status, 200);
    for path in ["/metrics", "/livez", "/readyz"] {
        assert!(index.contains(path), "{index}");
    }
    let starting = "the broker is starting or stopping: see /readyz for its status\n";
    server.check("GET", "/subjects", 503, starting).await;
    for method in ["POST", "PUT", "DELETE", "OPTIONS"] {
        let rejection = "this path supports only GET and HEAD\n";
        server.check(method, "/metrics", 405, rejection).await;
    }
}

#[tokio::test]
async fn a_malformed_request_closes_the_connection() {
    let server = HttpHarness::start().await;
    let response = server.exchange("\0\x01\x02 nonsense\r\n\r\n").await;
    assert!(response.starts_with("HTTP/1.1 400 "), "{response}");
    let long = format!("GET / HTTP/1.1\r\na: {}", "x".repeat(REQUEST_BYTES_MAX));
    let response = server.exchange(&long).await;
    assert!(response.starts_with("HTTP/1.1 431 "), "{response}");
    server.check("GET", "/livez", 200, "ok\n").await;
}

#[tokio::test]
async fn a_connection_serves_many_requests() {
    let server = HttpHarness::start().await;
    let request = "GET /livez HTTP/1.1\r\nhost: a\r\n\r\n";
    let last = "GET /livez HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n";
    let responses = server.exchange(&[request, request, last].concat()).await;
    assert_eq!(responses.matches("HTTP/1.1 200 OK").count(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_silent_client_is_disconnected() {
    let server = HttpHarness::start().await;
    assert_eq!(server.exchange("").await, "");
    let half = server.exchange("GET /livez HTTP/1.1\r\n").await;
    assert!(!half.contains("200"), "{half}");
}

#[tokio::test]
async fn clients_that_keep_their_connections_leave_room_for_probes() {
    ottla_platform::process::raise_open_files();
    let server = HttpHarness::start().await;
    let request = b"GET /livez HTTP/1.1\r\nhost: a\r\n\r\n";
    let mut held = Vec::new();
    for _ in 0..CONNECTIONS_MAX + 10 {
        let mut stream = connect("127.0.0.1", server.port).await.unwrap();
        stream.write_all(request).await.unwrap();
        stream.read_u8().await.unwrap();
        held.push(stream);
    }
    let last = server
        .exchange("GET /livez HTTP/1.1\r\nhost: a\r\n\r\n")
        .await;
    assert!(last.contains("connection: close\r\n"), "{last}");
    let samples = parse(&server.metrics.render());
    let open = samples.iter().find(|it| it.0 == "ottla_http_connections");
    assert!(open.unwrap().1 < CONNECTIONS_MAX as f64);
}

#[tokio::test]
async fn silent_clients_do_not_shut_out_probes() {
    ottla_platform::process::raise_open_files();
    let server = HttpHarness::start().await;
    let mut silent = Vec::new();
    for _ in 0..CONNECTIONS_MAX {
        silent.push(connect("127.0.0.1", server.port).await.unwrap());
    }
    server.check("GET", "/livez", 200, "ok\n").await;
    let mut last = silent.pop().unwrap();
    let request = b"GET /livez HTTP/1.1\r\nhost: a\r\n\r\n";
    last.write_all(request).await.unwrap();
    assert!(last.read_u8().await.is_ok(), "it has not timed out yet");
}

#[tokio::test]
async fn a_browser_needs_a_known_host_name_for_metrics_but_not_for_probes() {
    let server = HttpHarness::start().await;
    for (path, status) in [("/metrics", " 421 "), ("/livez", " 200 ")] {
        let request =
            format!("GET {path} HTTP/1.0\r\nhost: other.example\r\naccept-language: en\r\n\r\n");
        let response = server.exchange(&request).await;
        assert!(response.contains(status), "{response}");
    }
}

#[tokio::test]
async fn stopping_closes_idle_connections_and_the_port() {
    let server = HttpHarness::start().await;
    let mut idle = connect("127.0.0.1", server.port).await.unwrap();
    let request = b"GET /livez HTTP/1.1\r\nhost: a\r\n\r\n";
    idle.write_all(request).await.unwrap();
    idle.read_u8().await.unwrap();
    server.stop.send(()).unwrap();
    server.serving.await.unwrap();
    let mut rest = String::new();
    idle.read_to_string(&mut rest).await.unwrap();
    assert!(rest.ends_with("ok\n"));
    assert!(connect("127.0.0.1", server.port).await.is_err());
}
