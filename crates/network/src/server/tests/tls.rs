//! Listeners with TLS. The key store is one of those of ottla-security.

use std::path::Path;

use ottla_protocol::messages::metadata_response::MetadataResponseTopic;
use ottla_security::name_mapping::NameMapping;
use ottla_security::secret::Secret;
use ottla_security::tls::{self, KeyMaterial, MaybeTlsStream, TlsFiles, TlsSettings, TlsVersion};

use super::*;
use crate::limits::UNAUTHENTICATED_MIN;
use crate::server::ListenerTls;

fn settings() -> (TlsSettings, TlsFiles) {
    let material = |file: &str| {
        let stores = Path::new(env!("CARGO_MANIFEST_DIR")).join("../security/tests/key_stores");
        Some(KeyMaterial::File {
            path: stores.join(file),
            password: Some(Secret::new("secret")),
        })
    };
    let settings = TlsSettings {
        key_store: material("openssl.p12"),
        trust_store: material("ca.pem"),
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..TlsSettings::default()
    };
    let files = TlsFiles::read(&settings, |path| std::fs::read(path)).unwrap();
    (settings, files)
}

async fn start(authentication_timeout: Duration) -> NetworkHarness {
    let (settings, files) = settings();
    let config = tls::server_tls(&settings, &files).unwrap().config;
    let security = ListenerSecurity {
        tls: Some(Arc::new(ListenerTls::new(config, NameMapping::default()))),
        authentication_timeout,
        ..ListenerSecurity::default()
    };
    NetworkHarness::start_with(limits(), security).await
}

impl NetworkHarness {
    async fn connect_tls(&self) -> RawClient<MaybeTlsStream<Socket>> {
        let (settings, files) = settings();
        let config = tls::client_config(&settings, &files).unwrap();
        let socket = connect("127.0.0.1", self.port).await.unwrap();
        RawClient {
            socket: tls::connect(socket, config, "localhost").await.unwrap(),
            received: BytesMut::new(),
        }
    }
}

#[tokio::test]
async fn requests_and_large_responses_pass_through_tls() {
    let mut harness = start(TIMEOUT).await;
    let mut client = harness.connect_tls().await;
    client.versions(1).await;
    assert_eq!(client.answered().await, 1);
    for id in 2..5 {
        client.metadata(id).await;
        // More than sockets and TLS buffer.
        let name = StrBytes::from_string("x".repeat(30_000));
        let topic = MetadataResponseTopic::default().with_name(Some(name.into()));
        let response = MetadataResponse::default().with_topics(vec![topic; 300]);
        harness.called().await.answer(response);
        assert_eq!(client.answered().await, id);
    }
}

#[tokio::test]
async fn clients_without_tls_are_closed() {
    let harness = start(TIMEOUT).await;
    let mut client = harness.connect().await;
    client.versions(1).await;
    // TLS sends an alert, which is no frame.
    let mut rest = Vec::new();
    let _ = timeout(TIMEOUT, client.socket.read_to_end(&mut rest))
        .await
        .unwrap();
    let mut good = harness.connect_tls().await;
    good.versions(2).await;
    assert_eq!(good.answered().await, 2);
}

#[tokio::test]
async fn a_handshake_has_to_end_in_time() {
    let harness = start(SETTLE_TIME).await;
    harness.connect().await.closed().await;
}

#[tokio::test]
async fn unfinished_handshakes_do_not_keep_others_out() {
    let harness = start(TIMEOUT).await;
    let mut silent = Vec::new();
    for _ in 0..UNAUTHENTICATED_MIN + 3 {
        silent.push(harness.connect().await);
    }
    let mut good = harness.connect_tls().await;
    good.versions(1).await;
    assert_eq!(good.answered().await, 1);
    for longest in &mut silent[..3] {
        longest.closed().await;
    }
    assert!(harness.network.unauthenticated_connections() <= UNAUTHENTICATED_MIN);
}
