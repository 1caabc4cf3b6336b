//! A fake broker's demands on its clients: TLS, and SASL with one user.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ottla_platform::files::read_limited;
use ottla_protocol::ErrorCode;
use ottla_security::sasl::{
    Credential, ITERATIONS_DEFAULT, Mechanism, Nonce, PlainLogin, ScramServer, ServerError,
    ServerStep, UnknownUsers,
};
use ottla_security::secret::Secret;
use ottla_security::tls::{
    FILE_BYTES_MAX, KeyMaterial, ServerConfig, TlsFiles, TlsSettings, TlsVersion, server_tls,
};

use super::fake_response::FakeResponse;
use super::peer::ReceivedRequest;
use crate::wire::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use crate::wire::str_bytes;

pub(crate) const USER: &str = "ann";
pub(crate) const PASSWORD: &str = "ann's password";

#[derive(Clone, Default)]
pub(crate) struct FakeSecurity {
    pub(crate) tls: Option<Arc<ServerConfig>>,
    pub(crate) sasl: Option<FakeSasl>,
}

#[derive(Clone)]
pub(crate) struct FakeSasl {
    pub(crate) mechanism: Mechanism,
    pub(crate) lifetime: Duration,
    /// Whether a client may authenticate again on the same connection.
    pub(crate) renews: bool,
    /// How often clients have authenticated.
    pub(crate) logins: Arc<AtomicUsize>,
}

/// One connection's way through SASL.
pub(crate) struct FakeSession {
    sasl: FakeSasl,
    state: FakeSaslState,
}

enum FakeSaslState {
    Start,
    Plain,
    Scram(Box<ScramServer>),
    Authenticated,
}

/// A file of the key stores with which ottla-security is tested. They are for localhost and 127.0.0.1.
pub(crate) fn key_store(file: &str) -> PathBuf {
    let security = Path::new(env!("CARGO_MANIFEST_DIR")).join("../security");
    security.join("tests/key_stores").join(file)
}

/// A listener's TLS with the key in plain.pem, which ca.pem has signed.
pub(crate) fn listener_tls(settings: TlsSettings) -> Arc<ServerConfig> {
    let file = |name| {
        let (path, password) = (key_store(name), None);
        Some(KeyMaterial::File { path, password })
    };
    let settings = TlsSettings {
        key_store: file("plain.pem"),
        trust_store: file("ca.pem"),
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..settings
    };
    let files = TlsFiles::read(&settings, |path| read_limited(path, FILE_BYTES_MAX)).unwrap();
    server_tls(&settings, &files).unwrap().config
}

impl FakeSasl {
    pub(crate) fn new(mechanism: Mechanism) -> Self {
        FakeSasl {
            mechanism,
            lifetime: Duration::ZERO,
            renews: true,
            logins: Arc::default(),
        }
    }
}

impl FakeSession {
    pub(crate) fn new(sasl: FakeSasl) -> Self {
        let state = FakeSaslState::Start;
        FakeSession { sasl, state }
    }

    /// The answer to a request of SASL, or to one that has to wait until the client is authenticated. As Kafka's brokers,
    /// it closes the connection if another request comes in between.
    pub(crate) fn answer(&mut self, request: &ReceivedRequest) -> Option<FakeResponse> {
        if request.is::<SaslHandshakeRequest>() {
            let (_, body) = request.body::<SaslHandshakeRequest>();
            let response = self.handshake(&body);
            let frame = request.encode_response::<SaslHandshakeRequest>(&response);
            return Some(FakeResponse::Frame(frame));
        }
        if request.is::<SaslAuthenticateRequest>() {
            let (_, body) = request.body::<SaslAuthenticateRequest>();
            let response = match self.token(&body.auth_bytes) {
                Ok(token) => SaslAuthenticateResponse::default()
                    .with_auth_bytes(token.into())
                    .with_session_lifetime_ms(self.sasl.lifetime.as_millis() as i64),
                Err(error) => {
                    let text = error.client_text(self.sasl.mechanism, false);
                    SaslAuthenticateResponse::default()
                        .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
                        .with_error_message(Some(str_bytes(&text)))
                }
            };
            let frame = request.encode_response::<SaslAuthenticateRequest>(&response);
            return Some(FakeResponse::Frame(frame));
        }
        match self.state {
            FakeSaslState::Authenticated => None,
            _ => Some(FakeResponse::Close),
        }
    }

    fn handshake(&mut self, request: &SaslHandshakeRequest) -> SaslHandshakeResponse {
        let mechanism = self.sasl.mechanism;
        let response =
            SaslHandshakeResponse::default().with_mechanisms(vec![str_bytes(mechanism.name())]);
        if matches!(self.state, FakeSaslState::Authenticated) && !self.sasl.renews {
            return response.with_error_code(ErrorCode::IllegalSaslState.code());
        }
        if *request.mechanism != *mechanism.name() {
            return response.with_error_code(ErrorCode::UnsupportedSaslMechanism.code());
        }
        self.state = match mechanism {
            Mechanism::Plain => FakeSaslState::Plain,
            Mechanism::OauthBearer | Mechanism::Gssapi => panic!("its only user has a password"),
            Mechanism::Scram(mechanism) => {
                FakeSaslState::Scram(Box::new(ScramServer::new(mechanism)))
            }
        };
        response
    }

    fn token(&mut self, token: &[u8]) -> Result<Vec<u8>, ServerError> {
        let password = Secret::new(PASSWORD);
        let response = match &mut self.state {
            FakeSaslState::Start | FakeSaslState::Authenticated => {
                return Err(ServerError::UnexpectedMessage);
            }
            FakeSaslState::Plain => {
                let login = PlainLogin::read(token)?;
                login.check_password((login.user() == USER).then_some(&password))?;
                Vec::new()
            }
            FakeSaslState::Scram(server) => match server.step(token)? {
                ServerStep::LookUp { user, .. } => {
                    let Mechanism::Scram(mechanism) = self.sasl.mechanism else {
                        return Err(ServerError::UnexpectedMessage);
                    };
                    let salt = b"salt".to_vec();
                    let known = Credential::derive(mechanism, &password, salt, ITERATIONS_DEFAULT);
                    let known = known.ok().filter(|_| user == USER);
                    let nonce = Nonce::from_random([7; 17]);
                    return server.challenge(known, &UnknownUsers::new(b"secret"), &nonce);
                }
                ServerStep::Authenticated(token) => token,
            },
        };
        self.state = FakeSaslState::Authenticated;
        self.sasl.logins.fetch_add(1, Ordering::Relaxed);
        Ok(response)
    }
}
