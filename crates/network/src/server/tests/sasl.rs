//! Listeners with SASL.

use ottla_protocol::client_codec::decode_response;
use ottla_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use ottla_security::sasl::{
    Credential, Mechanism, Nonce, SaslClient, ScramMechanism, UnknownUsers,
};
use ottla_security::sasl_settings::{EnabledMechanism, SaslSettings};
use ottla_security::secret::Secret;

use super::*;
use crate::server::{ListenerSasl, StoredUsers};

const SCRAM: Mechanism = Mechanism::Scram(ScramMechanism::Sha256);

/// Has the user ann with the password secret.
struct UserAnn(UnknownUsers);

impl StoredUsers for UserAnn {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        let password = Secret::new("secret");
        let credential = Credential::derive(mechanism, &password, b"salt".to_vec(), 4096);
        (user == "ann").then(|| credential.unwrap())
    }

    fn exists(&self, user: &str) -> bool {
        user == "ann"
    }

    fn any_exists(&self) -> bool {
        true
    }

    fn unknown_users(&self) -> &UnknownUsers {
        &self.0
    }
}

/// The broker accepts the renewal of a session only after this time.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// No session ends during a test.
async fn start() -> NetworkHarness {
    start_with_sessions_of(Duration::from_secs(600)).await
}

async fn start_with_sessions_of(lifetime: Duration) -> NetworkHarness {
    let enabled = |mechanism| EnabledMechanism {
        mechanism,
        session_max: Some(lifetime),
    };
    let settings = SaslSettings {
        mechanisms: vec![enabled(Mechanism::Plain), enabled(SCRAM)],
        oauth: None,
        kerberos: None,
        plain_users: None,
        receive_bytes_max: 10_000,
    };
    let security = ListenerSecurity {
        sasl: Some(ListenerSasl {
            settings: Arc::new(settings),
            users: Arc::new(UserAnn(UnknownUsers::new(b"test"))),
            tokens: None,
            tickets: None,
        }),
        authentication_timeout: TIMEOUT,
        ..ListenerSecurity::default()
    };
    NetworkHarness::start_with(limits(), security).await
}

impl RawClient {
    async fn choose(&mut self, version: i16, mechanism: &str) -> SaslHandshakeResponse {
        let mechanism = StrBytes::from_string(mechanism.to_owned());
        let request = SaslHandshakeRequest::default().with_mechanism(mechanism);
        self.send(version, 1, &request).await;
        let frame = self.next().await.unwrap();
        decode_response::<SaslHandshakeRequest>(version, frame)
            .unwrap()
            .1
    }

    async fn token(&mut self, token: Vec<u8>) -> SaslAuthenticateResponse {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(token.into());
        self.send(2, 2, &request).await;
        let frame = self.next().await.unwrap();
        decode_response::<SaslAuthenticateRequest>(2, frame)
            .unwrap()
            .1
    }

    /// Authenticates; returns the last response.
    async fn authenticate(
        &mut self,
        mechanism: Mechanism,
        user: &str,
        password: &str,
    ) -> SaslAuthenticateResponse {
        assert_eq!(self.choose(1, mechanism.name()).await.error_code, 0);
        let nonce = Nonce::from_random([7; _]);
        let password = Secret::new(password);
        let (mut client, mut token) = SaslClient::start(mechanism, user, password, false, nonce);
        loop {
            let response = self.token(token).await;
            if response.error_code != 0 {
                return response;
            }
            match client.step(&response.auth_bytes).unwrap() {
                Some(next) => token = next,
                None => return response,
            }
        }
    }
}

#[tokio::test]
async fn clients_authenticate_and_send_requests() {
    let harness = start().await;
    for mechanism in [Mechanism::Plain, SCRAM] {
        let mut client = harness.connect().await;
        client.versions(1).await;
        assert_eq!(client.answered().await, 1);
        let response = client.authenticate(mechanism, "ann", "secret").await;
        assert_eq!(
            (response.error_code, response.session_lifetime_ms),
            (0, 600_000)
        );
        client.versions(2).await;
        assert_eq!(client.answered().await, 2);
    }
}

#[tokio::test]
async fn wrong_passwords_and_unknown_users_are_refused_alike() {
    let harness = start().await;
    for mechanism in [Mechanism::Plain, SCRAM] {
        let mut rejections = Vec::new();
        for (user, password) in [("ann", "wrong"), ("bob", "secret")] {
            let mut client = harness.connect().await;
            let response = client.authenticate(mechanism, user, password).await;
            assert_eq!(response.error_code, 58);
            rejections.push(response.error_message);
            client.closed().await;
        }
        assert_eq!(rejections[0], rejections[1]);
    }
}

#[tokio::test]
async fn a_session_is_renewed_or_ends() {
    let harness = start().await;
    let mut client = harness.connect().await;
    client.authenticate(SCRAM, "ann", "secret").await;
    tokio::time::sleep(RENEWAL_INTERVAL).await;
    let renewed = client.authenticate(SCRAM, "ann", "secret").await;
    assert_eq!(
        (renewed.error_code, renewed.session_lifetime_ms),
        (0, 600_000)
    );
    client.versions(3).await;
    assert_eq!(client.answered().await, 3);
    tokio::time::sleep(RENEWAL_INTERVAL).await;
    let rejected = client.authenticate(SCRAM, "ann", "wrong").await;
    assert_eq!(rejected.error_code, 58);
    client.versions(4).await;
    client.closed().await;

    let lifetime = Duration::from_millis(100);
    let harness = start_with_sessions_of(lifetime).await;
    let mut late = harness.connect().await;
    assert_eq!(
        late.authenticate(SCRAM, "ann", "secret").await.error_code,
        0
    );
    tokio::time::sleep(2 * lifetime).await;
    late.versions(1).await;
    late.closed().await;
}

#[tokio::test]
async fn old_clients_send_bare_tokens() {
    let harness = start().await;
    let mut client = harness.connect().await;
    assert_eq!(client.choose(0, "PLAIN").await.error_code, 0);
    client
        .socket
        .write_all(b"\0\0\0\x0b\0ann\0secret")
        .await
        .unwrap();
    assert_eq!(client.next().await.unwrap(), b""[..]);
    client.versions(2).await;
    assert_eq!(client.answered().await, 2);
}

#[tokio::test]
async fn a_mechanism_that_is_not_enabled_is_refused_with_the_list() {
    let harness = start().await;
    let mut client = harness.connect().await;
    let response = client.choose(1, "GSSAPI").await;
    assert_eq!(response.error_code, 33);
    let names: Vec<&str> = response.mechanisms.iter().map(|name| &**name).collect();
    assert_eq!(names, ["PLAIN", "SCRAM-SHA-256"]);
    client.closed().await;
}

#[tokio::test]
async fn nothing_else_is_served_before_authentication() {
    let harness = start().await;
    for frame in [
        &b"\0\0\0\x0a\0\x03\0\x01\0\0\0\x01\xff\xff"[..], // Metadata
        b"\0\0\x27\x11\0\x11",                            // more than is received
        b"\0\0\0\0",
    ] {
        let mut client = harness.connect().await;
        client.socket.write_all(frame).await.unwrap();
        client.closed().await;
    }
    let mut client = harness.connect().await;
    client.versions(1).await;
    client.versions(2).await;
    assert_eq!(client.answered().await, 1);
    client.closed().await;
}
