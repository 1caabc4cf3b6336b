//! Authorization servers and collectors that a broker cannot reach directly and anonymously, and what tokens they issue.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ottla_security::tls::{KeyMaterial, TlsFiles, TlsSettings, TlsVersion, server_tls};
use ottla_tests::broker::ottla_program;
use ottla_tests::folders::key_store;
use ottla_tests::metrics_page::{http_get, metric};
use ottla_tests::registry::RegistryClient;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite, Tool, wait};
use serde_json::json;

use crate::product::security::authorization_server::{AUDIENCE, ISSUER, shared};
use crate::product::security::clients::{OAUTH_MODULE, java_tool_with};

const LISTENER: &str = "SASL_PLAINTEXT";
const WAIT_MAX: Duration = Duration::from_secs(30);

pub(crate) fn add_to(suite: &mut Suite) {
    suite.standalone(
        "keys_come_through_a_proxy_and_a_redirect_and_roles_are_nested",
        proxied,
    );
    suite.standalone("a_redirect_from_https_to_http_is_not_followed", downgraded);
    suite.standalone("unsigned_tokens_work_behind_their_switch", unsigned);
    suite.standalone("traces_are_sent_over_tls_with_a_password", traces);
}

/// A server that keeps the heads of its requests.
struct WebServer {
    port: u16,
    requests: Arc<Mutex<Vec<String>>>,
}

impl WebServer {
    /// `respond` returns a status line with further headers, and a body.
    fn start(
        has_tls: bool,
        respond: impl Fn(&str) -> (String, String) + Send + 'static,
    ) -> WebServer {
        let key = KeyMaterial::File {
            path: key_store("plain.pem").into(),
            password: None,
        };
        let tls = TlsSettings {
            key_store: Some(key),
            versions: vec![TlsVersion::Tls13],
            ..TlsSettings::default()
        };
        let tls = server_tls(&tls, &TlsFiles::read(&tls, |path| fs::read(path)).unwrap())
            .unwrap()
            .config;
        let (listener, requests) = (
            TcpListener::bind("127.0.0.1:0").unwrap(),
            Arc::<Mutex<Vec<_>>>::default(),
        );
        let (port, kept) = (listener.local_addr().unwrap().port(), Arc::clone(&requests));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let head = if has_tls {
                    let connection = rustls::ServerConnection::new(Arc::clone(&tls)).unwrap();
                    serve(rustls::StreamOwned::new(connection, socket), &respond)
                } else {
                    serve(socket, &respond)
                };
                kept.lock().unwrap().extend(head);
            }
        });
        WebServer { port, requests }
    }

    fn await_requests(&self, count: usize) -> Vec<String> {
        wait::until("the requests arrive", WAIT_MAX, || {
            Some(self.requests.lock().unwrap().clone()).filter(|it| it.len() >= count)
        })
    }
}

fn serve(stream: impl Read + Write, respond: impl Fn(&str) -> (String, String)) -> Option<String> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).ok()? > 2 {}
    let length = head
        .lines()
        .find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
    stream.read_exact(&mut vec![0; length.unwrap_or(0)]).ok()?;
    let (status, body) = respond(&head);
    let response = format!(
        "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    stream.get_mut().write_all(response.as_bytes()).ok()?;
    Some(head)
}

fn with_key_set(url: &str) -> BrokerSettings {
    BrokerSettings::quick()
        .with_listener(LISTENER)
        .with("sasl.enabled.mechanisms", "OAUTHBEARER")
        .with("sasl.oauthbearer.jwks.endpoint.url", url)
        .with("sasl.oauthbearer.expected.audience", AUDIENCE)
        .with("sasl.oauthbearer.expected.issuer", ISSUER)
        .with("ottla.http.authentication", "none")
}

fn ottla(address: &str) -> Tool {
    Tool::program(ottla_program().unwrap()).env("OTTLA_BOOTSTRAP_SERVERS", address)
}

fn proxied() {
    let proxy = WebServer::start(false, |head| {
        if !head.starts_with("GET http://login.invalid/current ") {
            return ("302 Found\r\nlocation: /current".to_owned(), String::new());
        }
        let address = shared()
            .keys_url()
            .replace("http://", "")
            .replace("/keys", "");
        let response = http_get(&address, "/keys").unwrap();
        (
            "200 OK".to_owned(),
            response[response.find('{').unwrap()..].to_owned(),
        )
    });
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name).display().to_string()
    };
    let mut settings = with_key_set("http://login.invalid/keys")
        .with(
            "ottla.sasl.oauthbearer.jwks.endpoint.token.location",
            &write("bearer", "of-the-broker\r\n"),
        )
        .with(
            "ottla.sasl.oauthbearer.groups.claim.name",
            "realm_access.roles",
        )
        .with(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .with("super.users", "User:ANONYMOUS");
    let address = format!("http://127.0.0.1:{}", proxy.port);
    let variables = [
        ("HTTP_PROXY", &*address),
        ("http_proxy", &address),
        ("NO_PROXY", ""),
        ("no_proxy", ""),
    ];
    settings
        .launch
        .environment
        .extend(variables.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).unwrap();
    for head in proxy.await_requests(2) {
        assert!(
            head.contains("authorization: Bearer of-the-broker\r\n")
                && head.contains("user-agent: ottla/"),
            "{head}"
        );
    }
    ottla(&broker.bootstrap())
        .args([
            "acl",
            "create",
            "--allow",
            "Group:writer",
            "--producer",
            "--topic",
            "orders",
        ])
        .succeed();
    let create = |claims: &[_]| {
        let token = write("token", &shared().token(claims));
        let properties = format!(
            "security.protocol={LISTENER}\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{token}\n"
        );
        ottla(&broker.bootstrap_with(LISTENER)).args([
            "topic",
            "create",
            "orders",
            "--command-config",
            &write("client", &properties),
        ])
    };
    create(&[])
        .fail()
        .expect_error_text("TOPIC_AUTHORIZATION_FAILED");
    wait::until("the missing claim is logged", WAIT_MAX, || {
        broker
            .log()
            .contains("An access token lacks the claim")
            .then_some(())
    });
    create(&[("realm_access", json!({"roles": ["writer"]}))]).succeed();
    assert!(
        metric(
            &broker,
            "ottla_oauth_signing_keys{listener=\"SASL_PLAINTEXT\"}"
        )
        .unwrap()
            >= 1.0
    );
}

fn downgraded() {
    let server = WebServer::start(true, |_| {
        (
            format!("302 Found\r\nlocation: {}", shared().keys_url()),
            String::new(),
        )
    });
    let trust = OAUTH_MODULE.replace(
        ';',
        &format!(" ssl.truststore.location=\"{}\";", key_store("ca.pem")),
    );
    let settings = with_key_set(&format!(
        "https://ann:hidden-word@localhost:{}/keys",
        server.port
    ))
    .with(
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config",
        &trust,
    );
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).unwrap();
    wait::until("the redirect is logged", WAIT_MAX, || {
        broker
            .log()
            .contains("it leads from https:// to a URL without TLS")
            .then_some(())
    });
    let of_listener =
        |name| metric(&broker, &format!("{name}{{listener=\"{LISTENER}\"}}")).unwrap();
    assert_eq!(of_listener("ottla_oauth_signing_keys"), 0.0);
    assert!(of_listener("ottla_oauth_jwks_fetch_failures_total") >= 1.0);
    assert!(!broker.log().contains("hidden-word"));
}

fn unsigned() {
    let settings = BrokerSettings::quick()
        .with_listener(LISTENER)
        .with("sasl.enabled.mechanisms", "OAUTHBEARER")
        .with("ottla.sasl.oauthbearer.allow.unsigned", "true");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).unwrap();
    let login = OAUTH_MODULE.replace(';', " unsecuredLoginStringClaim_sub=\"ann\";");
    let properties = format!(
        "security.protocol={LISTENER}\nsasl.mechanism=OAUTHBEARER\nsasl.jaas.config={login}\n"
    );
    java_tool_with("TopicCommand", &broker, LISTENER, &properties)
        .args(["--create", "--topic", "orders"])
        .succeed();
    // The header and the claims are {"alg":"none"} and {"sub":"ann","exp":9999999999}.
    let header =
        "Authorization: Bearer eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4iLCJleHAiOjk5OTk5OTk5OTl9.";
    let message = RegistryClient::of(&broker).with(header).fail(
        "PUT /config",
        &json!({"compatibility": "NONE"}),
        401,
    );
    assert!(
        message.contains("no listener of this broker accepts signed access tokens"),
        "{message}"
    );
}

fn traces() {
    let collector = WebServer::start(true, |_| ("202 Accepted".to_owned(), String::new()));
    let settings = BrokerSettings::quick()
        .with(
            "ottla.traces.endpoint",
            &format!("https://ann:secret@localhost:{}/v1/traces", collector.port),
        )
        .with("ottla.traces.ssl.ca.location", &key_store("ca.pem"))
        .with("ottla.traces.sample.ratio", "1");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings).unwrap();
    // The second export begins after the broker has judged the response to the first.
    for count in [1, 2] {
        ottla(&broker.bootstrap()).args(["topic", "list"]).succeed();
        let head = collector.await_requests(count).remove(0);
        assert!(
            head.contains("authorization: Basic YW5uOnNlY3JldA==\r\n"),
            "{head}"
        );
    }
    assert!(
        !broker.log().contains("Could not export"),
        "{}",
        broker.log_tail()
    );
}
