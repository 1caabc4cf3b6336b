//! Requests to servers on the loopback interface that send prepared responses.

use std::process::Command;

use ottla_platform::net::{BoundAddress, ListenOptions, Listener, Socket};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::Instant;

use super::*;

const FOUND: &str = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";

/// A listener, and a URL on it that begins with `prefix`.
async fn server(prefix: &str) -> (Listener, Url) {
    let listener = Listener::bind("127.0.0.1", 0).await.unwrap();
    let address = listener.local_addr().unwrap();
    (
        listener,
        parse_url(&format!("{prefix}{address}/keys?a=b")).unwrap(),
    )
}

/// Accepts a connection and responds to its request. Returns the request and the open connection.
async fn respond(listener: &Listener, response: &str) -> (String, Socket) {
    let accepted = timeout(EXCHANGE_MAX, listener.accept()).await;
    let (mut socket, _) = accepted
        .expect("the client connects to this server")
        .unwrap();
    let mut request = vec![0; 4096];
    let length = socket.read(&mut request).await.unwrap();
    // A client that rejects the response may close the connection before its end.
    let _ = socket.write_all(response.as_bytes()).await;
    (
        String::from_utf8_lossy(&request[..length]).into_owned(),
        socket,
    )
}

async fn ask(url: &Url, form: Option<&str>) -> Result<Bytes, HttpError> {
    let Some(form) = form else {
        let authorization = HeaderValue::from_static("Basic YTpi");
        return ask_authorization_server(url, Some(authorization), None).await;
    };
    let headers = [
        ("authorization", "Basic YTpi"),
        ("content-type", "application/x-www-form-urlencoded"),
    ];
    let headers = Vec::from(headers.map(|it| (it.0.to_owned(), it.1.to_owned())));
    let response = post_with_headers(url, (headers, form.to_owned().into()), None).await?;
    match StatusCode::from_u16(response.status).unwrap() {
        StatusCode::OK => Ok(response.body.into()),
        status => Err(HttpError::Status(status)),
    }
}

fn redirect(status: u16, location: &str) -> String {
    format!("HTTP/1.1 {status} Moved\r\nlocation: {location}\r\ncontent-length: 0\r\n\r\n")
}

/// The request that a server gets, and what a request to an authorization server makes of this response.
async fn exchange(response: &str, form: Option<&str>) -> (String, Result<Bytes, String>) {
    let (listener, url) = server("http://").await;
    let serving = async { respond(&listener, response).await.0 };
    let (request, fetched) = tokio::join!(serving, ask(&url, form));
    (request, fetched.map_err(|error| error.to_string()))
}

#[tokio::test]
async fn a_document_is_fetched_and_a_form_posted() {
    let found = "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
    let (request, fetched) = exchange(found, None).await;
    assert!(
        request.starts_with("GET /keys?a=b HTTP/1.1\r\nuser-agent: ottla/"),
        "{request}"
    );
    assert_eq!(fetched, Ok(Bytes::from_static(b"{}")));
    let (request, fetched) = exchange(found, Some("a=b")).await;
    assert!(
        request.starts_with("POST /keys?a=b HTTP/1.1\r\n"),
        "{request}"
    );
    assert!(
        request.contains("authorization: Basic YTpi\r\n"),
        "{request}"
    );
    assert!(request.ends_with("\r\n\r\na=b"), "{request}");
    assert!(fetched.is_ok());
}

#[tokio::test]
async fn other_answers_are_errors() {
    let failure = |response| async move { exchange(response, None).await.1.unwrap_err() };
    let missing = "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n";
    assert_eq!(
        failure(missing).await,
        "the server returned HTTP status 404 Not Found"
    );
    let long = "HTTP/1.1 200 OK\r\ncontent-length: 9999999\r\n\r\n{}";
    assert!(failure(long).await.contains("exceeds"));
    assert!(
        failure("SSH-2.0-OpenSSH\r\n")
            .await
            .contains("a valid HTTP response")
    );
    for text in ["ftp://a/", "file:///a", "https:///a", "a"] {
        assert!(parse_url(text).is_err(), "{text}");
    }
}

#[tokio::test]
async fn only_a_get_request_to_an_authorization_server_follows_redirects() {
    for status in [301, 302, 303, 307, 308] {
        let ((first, url), (second, target)) = (server("http://").await, server("http://").await);
        let serving = async {
            let (_, _open) = respond(&first, &redirect(status, "/other")).await;
            let (same_server, _open) =
                respond(&first, &redirect(status, &target.to_string())).await;
            (same_server, respond(&second, FOUND).await.0)
        };
        let ((same_server, other_server), fetched) = tokio::join!(serving, ask(&url, None));
        assert_eq!(fetched.unwrap(), "{}");
        assert!(
            same_server.contains("authorization: Basic YTpi"),
            "{same_server}"
        );
        assert!(!other_server.contains("authorization"), "{other_server}");

        // Nothing responds to a second request, so a client that sent one would time out.
        let moved = redirect(status, "/other");
        let expected = format!(
            "the server returned HTTP status {}",
            StatusCode::from_u16(status).unwrap()
        );
        assert_eq!(exchange(&moved, Some("a=b")).await.1, Err(expected.clone()));
        let (_, fetched) = tokio::join!(respond(&first, &moved), fetch(&url, None));
        assert_eq!(fetched.unwrap_err().to_string(), expected);
    }
}

#[tokio::test]
async fn a_loop_of_redirects_ends() {
    let (listener, url) = server("http://").await;
    let serving = async {
        for _ in 0..6 {
            respond(&listener, &redirect(302, "/again")).await;
        }
    };
    let ((), fetched) = tokio::join!(serving, ask(&url, None));
    assert!(
        fetched
            .unwrap_err()
            .to_string()
            .ends_with("more than 5 redirects")
    );
}

/// Runs itself again in a child process, because a test cannot safely change its own environment.
#[tokio::test]
async fn a_proxy_is_used_only_for_authorization_servers_on_other_machines() {
    const IS_CHILD: &str = "HTTP_CLIENT_TEST_IS_CHILD";
    if std::env::var_os(IS_CHILD).is_some() {
        assert_eq!(exchange(FOUND, None).await.1.unwrap(), "{}");
        let distant = parse_url("http://login.invalid/keys").unwrap();
        assert_eq!(ask(&distant, None).await.unwrap(), "{}");
        return;
    }
    let proxy = Listener::bind("127.0.0.1", 0).await.unwrap();
    let proxy_url = format!("http://{}", proxy.local_addr().unwrap());
    let name = "request::tests::a_proxy_is_used_only_for_authorization_servers_on_other_machines";
    let mut child = Command::new(std::env::current_exe().unwrap());
    child
        .args(["--exact", name])
        .env_clear()
        .envs([("http_proxy", &*proxy_url), (IS_CHILD, "1")]);
    let child = std::thread::spawn(move || child.output().unwrap());
    let (request, _open) = respond(&proxy, FOUND).await;
    assert!(
        request.starts_with("GET http://login.invalid/keys "),
        "{request}"
    );
    let output = String::from_utf8(child.join().unwrap().stdout).unwrap();
    assert!(output.contains("ok. 1 passed"), "{output}");
}

#[tokio::test]
async fn a_body_may_have_one_mebibyte_and_no_more() {
    let response = |length| format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(length));
    let (_, longest) = exchange(&response(1 << 20), None).await;
    assert_eq!(longest.unwrap().len(), 1 << 20);
    let (_, too_long) = exchange(&response((1 << 20) + 1), None).await;
    assert_eq!(
        too_long.unwrap_err(),
        "the response is incomplete or exceeds 1048576 bytes"
    );
}

#[tokio::test]
async fn a_transfer_has_no_size_limit_and_delivers_the_body_of_any_status() {
    let (listener, url) = server("http://").await;
    let response = format!("HTTP/1.1 409 Conflict\r\n\r\n{}", "x".repeat(3 << 20));
    let mut received = 0;
    let take = |_, piece: &[u8]| {
        received += piece.len();
        true
    };
    let serving = async { respond(&listener, &response).await.0 };
    let (_, status) = tokio::join!(serving, transfer(&url, None, None, None, take));
    assert_eq!((status.unwrap(), received), (StatusCode::CONFLICT, 3 << 20));
}

#[tokio::test]
async fn a_server_that_stalls_before_or_within_its_response_times_out() {
    for beginning in ["", "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{"] {
        let (listener, url) = server("http://").await;
        let stalling = async {
            let (_, socket) = respond(&listener, beginning).await;
            // From here on, the clock jumps to the next timer.
            tokio::time::pause();
            socket
        };
        let started = Instant::now();
        let (_socket, fetched) = tokio::join!(stalling, fetch(&url, None));
        assert_eq!(
            fetched.unwrap_err().to_string(),
            "the server did not respond within 10 s"
        );
        assert_eq!(started.elapsed().as_secs(), 10);
        tokio::time::resume();
    }
}

#[tokio::test]
async fn a_post_sends_the_user_and_password_of_the_url_and_accepts_any_success() {
    let (listener, url) = server("http://ann:s%40cret@").await;
    let accepted = "HTTP/1.1 202 Accepted\r\ncontent-length: 0\r\n\r\n";
    let ((request, _), posted) = tokio::join!(
        respond(&listener, accepted),
        post_json(&url, "{}".to_owned(), None)
    );
    assert_eq!(posted.unwrap(), "");
    assert!(
        request.contains("authorization: Basic YW5uOnNAY3JldA==\r\n"),
        "{request}"
    );
    let host = listener.local_addr().unwrap();
    assert!(request.contains(&format!("host: {host}\r\n")), "{request}");
}

#[tokio::test]
async fn a_refused_connection_is_reported_in_the_words_of_the_system() {
    let closed = BoundAddress::bind("127.0.0.1", 0, ListenOptions::default());
    let closed = closed.await.unwrap();
    let url = parse_url(&format!("http://{}/", closed.local_addr().unwrap())).unwrap();
    let error = fetch(&url, None).await.unwrap_err().to_string();
    assert!(
        error.starts_with("the server cannot be reached: Connection refused"),
        "{error}"
    );
}

#[tokio::test]
async fn a_failed_handshake_is_reported_as_a_tls_error() {
    let (listener, url) = server("https://").await;
    let error = fetch(&url, None).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "the TLS handshake failed: TLS is not configured"
    );

    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let tls = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(rustls::RootCertStore::empty())
        .with_no_client_auth();
    let tls = Arc::new(tls);
    let (_, fetched) = tokio::join!(respond(&listener, FOUND), fetch(&url, Some(&tls)));
    assert_eq!(
        fetched.unwrap_err().to_string(),
        "the TLS handshake failed: received corrupt message of type InvalidContentType"
    );
}
