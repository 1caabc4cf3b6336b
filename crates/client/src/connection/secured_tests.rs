//! Connections to listeners with TLS and SASL, and to those that are secured in another way than the client expects.

use std::sync::atomic::Ordering;
use std::time::Duration;

use ottla_platform::net::Listener;
use ottla_security::sasl::{Mechanism, ScramMechanism};
use ottla_security::tls::{ClientAuth, TlsSettings};
use tokio::io::{duplex, split};
use tokio::time::timeout;

use super::{BrokerConnection, ConnectionOptions};
use crate::Address;
use crate::error::ConnectionError;
use crate::fake::broker::FakeBroker;
use crate::fake::fake_response::FakeResponse;
use crate::fake::peer::FakePeer;
use crate::fake::responses::metadata;
use crate::fake::security::{
    FakeSasl, FakeSecurity, FakeSession, PASSWORD, USER, key_store, listener_tls,
};
use crate::security::{ConnectionSecurity, SecuritySettings};
use crate::wire::messages::MetadataRequest;

const APIS: &[(i16, i16, i16)] = &[(18, 0, 4), (3, 0, 12), (17, 0, 1), (36, 0, 2)];
const SCRAM: Mechanism = Mechanism::Scram(ScramMechanism::Sha512);

/// A broker that answers Metadata.
fn serve(listener: Listener, security: FakeSecurity) -> FakeBroker {
    FakeBroker::start_secured(listener, APIS, security, |request| {
        let response = request.encode_response::<MetadataRequest>(&metadata(&[], vec![]));
        FakeResponse::Frame(response)
    })
}

async fn broker(security: FakeSecurity) -> FakeBroker {
    serve(FakeBroker::listener().await.0, security)
}

fn tls() -> FakeSecurity {
    FakeSecurity {
        tls: Some(listener_tls(TlsSettings::default())),
        sasl: None,
    }
}

fn sasl(mechanism: Mechanism) -> FakeSecurity {
    FakeSecurity {
        tls: None,
        sasl: Some(FakeSasl::new(mechanism)),
    }
}

async fn options(settings: &[(&str, &str)]) -> ConnectionOptions {
    let mut security = SecuritySettings::default();
    for (name, value) in settings {
        assert_eq!(security.set(name, value), Ok(true), "{name}");
    }
    ConnectionOptions {
        client_id: "tester".to_owned(),
        connect_timeout: Duration::from_secs(30),
        request_timeout: Duration::from_secs(30),
        response_bytes_max: 1 << 20,
        security: ConnectionSecurity::open(&security).await.unwrap(),
    }
}

async fn connect(
    address: &Address,
    settings: &[(&str, &str)],
) -> Result<BrokerConnection, ConnectionError> {
    let connection = BrokerConnection::connect(address, options(settings).await).await?;
    connection.call(&MetadataRequest::default()).await?;
    Ok(connection)
}

/// Connects to a broker, and expects an error with these words, or none.
async fn check(security: FakeSecurity, settings: &[(&str, &str)], expected: Option<&str>) {
    let broker = broker(security).await;
    match (connect(&broker.address, settings).await, expected) {
        (Ok(_), None) => {}
        (Err(error), Some(words)) => {
            let text = error.to_string();
            assert!(text.contains(words), "{text}");
            let may_be_an_accident = matches!(error, ConnectionError::ClosedEarly);
            assert_eq!(error.is_transient(), may_be_an_accident, "{text}");
            assert!(
                !text.contains("secret") && !text.contains(PASSWORD),
                "{text}"
            );
        }
        (Ok(_), Some(words)) => panic!("connected instead of: {words}"),
        (Err(error), None) => panic!("{error}"),
    }
}

fn login(mechanism: Mechanism, password: &str) -> [(&'static str, &str); 4] {
    [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", mechanism.name()),
        ("sasl.username", USER),
        ("sasl.password", password),
    ]
}

fn file(name: &str) -> String {
    key_store(name).display().to_string()
}

#[tokio::test]
async fn tls_is_used_if_the_certificate_is_trusted_and_for_this_host() {
    let (ca, ssl) = (file("ca.pem"), ("security.protocol", "SSL"));
    let trusted = ("ssl.truststore.location", ca.as_str());
    check(tls(), &[ssl, trusted], None).await;
    check(tls(), &[ssl, ("ssl.ca.location", &ca)], None).await;
    check(
        tls(),
        &[ssl, trusted, ("ssl.enabled.protocols", "TLSv1.2")],
        None,
    )
    .await;
    let other = file("other-ca.pem");
    let distrusted = Some("set ssl.truststore.location");
    check(tls(), &[ssl, ("ssl.ca.location", &other)], distrusted).await;
    let no_check = ("enable.ssl.certificate.verification", "false");
    check(tls(), &[ssl, no_check], None).await;
}

#[tokio::test]
async fn a_certificate_for_another_host_is_refused_unless_any_is_allowed() {
    // This machine, by an address that the certificate does not have. Only Linux has it without being asked.
    let Ok(listener) = Listener::bind("127.0.0.2", 0).await else {
        return;
    };
    let other = Address::new("127.0.0.2", listener.local_addr().unwrap().port());
    let _broker = serve(listener, tls());
    let ca = file("ca.pem");
    let settings = [("security.protocol", "SSL"), ("ssl.ca.location", &*ca)];
    let Err(error) = connect(&other, &settings).await else {
        panic!("127.0.0.2 is not in the certificate");
    };
    let text = error.to_string();
    assert!(
        text.contains("not valid for 127.0.0.2 (it is valid for localhost"),
        "{text}"
    );
    assert!(error.is_authentication());
    let any_host = ("ssl.endpoint.identification.algorithm", "");
    let connected = connect(&other, &[settings[0], settings[1], any_host]).await;
    connected.map(drop).unwrap();
}

#[tokio::test]
async fn a_listener_that_is_secured_in_another_way_is_recognized() {
    let ca = file("ca.pem");
    let ssl = [("security.protocol", "SSL"), ("ssl.ca.location", &*ca)];
    check(tls(), &[], Some("security.protocol to SSL or SASL_SSL")).await;
    check(FakeSecurity::default(), &ssl, Some("security.protocol")).await;
    check(sasl(SCRAM), &[], Some("security.protocol")).await;
}

#[tokio::test]
async fn a_client_shows_its_certificate() {
    let required = || FakeSecurity {
        tls: Some(listener_tls(TlsSettings {
            client_auth: ClientAuth::Required,
            ..TlsSettings::default()
        })),
        sasl: None,
    };
    let (ca, pem) = (file("ca.pem"), file("plain.pem"));
    let (p12, encrypted) = (file("openssl.p12"), file("encrypted.pem"));
    let base = [("security.protocol", "SSL"), ("ssl.ca.location", &*ca)];
    let with = |more: &[(&'static str, &str)]| -> Vec<(&'static str, String)> {
        let all = base.iter().chain(more);
        all.map(|(name, value)| (*name, (*value).to_owned()))
            .collect()
    };
    for (more, expected) in [
        (with(&[]), Some("set ssl.keystore.location")),
        (with(&[("ssl.keystore.location", &pem)]), None),
        (
            with(&[
                ("ssl.keystore.location", &p12),
                ("ssl.keystore.password", "secret"),
            ]),
            None,
        ),
        (
            with(&[
                ("ssl.key.location", &encrypted),
                ("ssl.certificate.location", &pem),
                ("ssl.key.password", "key-secret"),
            ]),
            None,
        ),
    ] {
        let settings: Vec<_> = more.iter().map(|(name, value)| (*name, &**value)).collect();
        check(required(), &settings, expected).await;
    }
}

#[tokio::test]
async fn users_authenticate_with_their_passwords() {
    let has_password =
        |mechanism: &Mechanism| !matches!(mechanism, Mechanism::OauthBearer | Mechanism::Gssapi);
    for mechanism in Mechanism::ALL.into_iter().filter(has_password) {
        check(sasl(mechanism), &login(mechanism, PASSWORD), None).await;
        let rejected = Some("Authentication failed");
        check(sasl(mechanism), &login(mechanism, "other"), rejected).await;
    }
    let plain = login(Mechanism::Plain, PASSWORD);
    let expected = Some("the listener offers SCRAM-SHA-512, but not PLAIN");
    check(sasl(SCRAM), &plain, expected).await;
}

/// Sends requests until a client has authenticated three times, and returns the last error.
async fn use_session(renews: bool) -> Option<ConnectionError> {
    let mut security = sasl(SCRAM);
    let logins = security.sasl.as_mut().map(|sasl| {
        sasl.lifetime = Duration::from_millis(200);
        sasl.renews = renews;
        sasl.logins.clone()
    });
    let logins = logins.unwrap();
    let broker = broker(security).await;
    let connection = connect(&broker.address, &login(SCRAM, PASSWORD)).await;
    let connection = connection.unwrap();
    let using = async {
        while logins.load(Ordering::Relaxed) < 3 {
            let request = MetadataRequest::default();
            let both = tokio::join!(connection.call(&request), connection.call(&request));
            if let Err(error) = both.0.and(both.1) {
                return Some(error);
            }
        }
        None
    };
    let ended = timeout(Duration::from_secs(60), using).await;
    ended.expect("sessions are renewed")
}

#[tokio::test]
async fn a_session_is_renewed_between_the_requests_of_others() {
    let error = use_session(true).await;
    assert!(error.is_none(), "{error:?}");
}

#[tokio::test]
async fn a_session_that_cannot_be_renewed_ends_with_an_error_that_may_be_retried() {
    let error = use_session(false).await;
    assert!(
        matches!(error, Some(ConnectionError::SessionEnded)),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_session_does_not_keep_its_connection_open() {
    let (client, broker) = duplex(1 << 16);
    let serving = tokio::spawn(async move {
        let mut peer = FakePeer::new(broker);
        peer.negotiate(APIS).await;
        let mut sasl = FakeSasl::new(Mechanism::Plain);
        sasl.lifetime = Duration::from_secs(3600);
        let mut session = FakeSession::new(sasl);
        while let Some(request) = peer.next().await {
            if let Some(FakeResponse::Frame(response)) = session.answer(&request) {
                peer.send(&response).await;
            }
        }
    });
    let (read, write) = split(client);
    let options = options(&login(Mechanism::Plain, PASSWORD)).await;
    let connection = BrokerConnection::from_stream(read, write, options).await;
    drop(connection.unwrap());
    let closed = timeout(Duration::from_secs(30), serving).await;
    closed.expect("the last handle is dropped").unwrap();
}
