//! SASL on a connection: SaslHandshake chooses the mechanism, SaslAuthenticate has its tokens. Once the session's
//! lifetime is nearly over, a task does it again on the same connection.

use std::time::Duration;

use ottla_platform::seed::secret_bytes;
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use ottla_security::sasl::{Nonce, SaslClient};

use super::frame_channel::{FrameChannel, WeakFrameChannel};
use super::handle::BrokerConnection;
use crate::error::{AuthenticationError, ConnectionError};
use crate::security::{PasswordLogin, SaslLogin};
use crate::wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest, SaslHandshakeResponse};
use crate::wire::str_bytes;

/// The part of a session's lifetime after which Kafka's clients authenticate again: 85 to 95 percent, so that not all do
/// it at once.
const RENEWAL_PERCENT: (u32, u32) = (85, 95);

const HANDSHAKE_VERSION: i16 = 1;

impl BrokerConnection {
    /// Authenticates, and returns for how long that is valid; `None` for ever.
    pub(super) async fn authenticate(
        &self,
        login: &SaslLogin,
    ) -> Result<Option<Duration>, ConnectionError> {
        let kind = login.mechanism();
        let mechanism = kind.name();
        let request = SaslHandshakeRequest::default().with_mechanism(str_bytes(mechanism));
        // Version 0 is followed by bare tokens, which no broker since Kafka 1.0 needs.
        let response = self.call_with_version(&request, HANDSHAKE_VERSION);
        check_handshake(&response.await?, login)?;

        let mut name = login.user().to_owned();
        let (user, password, is_token) = match login {
            SaslLogin::Password(PasswordLogin {
                user,
                password,
                is_token,
                ..
            }) => (user.clone(), password.clone(), *is_token),
            SaslLogin::AccessToken(tokens) => {
                let token = tokens.token().await;
                let token =
                    token.map_err(|why| AuthenticationError::AccessToken(why.to_string()))?;
                (String::new(), token, false)
            }
            SaslLogin::Msk(login) => {
                let token;
                (token, name) = login.token().await?;
                (String::new(), token, false)
            }
        };
        let start = move || {
            let nonce = Nonce::from_random(secret_bytes());
            SaslClient::start(kind, &user, password, is_token, nonce)
        };
        let (mut client, mut token) = blocking(start).await.map_err(ConnectionError::broken)?;
        loop {
            let request = SaslAuthenticateRequest::default().with_auth_bytes(token.into());
            let response = self.call(&request).await?;
            let code = ErrorCode::from_code(response.error_code);
            if code != ErrorCode::None {
                let detail = response.error_message.as_deref();
                return Err(rejected(login, &name, detail.unwrap_or(code.message())).into());
            }
            let step = move || {
                let next = client.step(&response.auth_bytes);
                (client, next, response.session_lifetime_ms)
            };
            let (used, next, lifetime_ms) =
                blocking(step).await.map_err(ConnectionError::broken)?;
            let next =
                next.map_err(|reason| AuthenticationError::Exchange { mechanism, reason })?;
            match next {
                Some(next) => (client, token) = (used, next),
                None => {
                    let lifetime_ms = u64::try_from(lifetime_ms).unwrap_or(0);
                    return Ok((lifetime_ms > 0).then(|| Duration::from_millis(lifetime_ms)));
                }
            }
        }
    }

    /// Keeps a session alive, as long as its connection is open.
    pub(super) async fn renew(
        channel: WeakFrameChannel,
        on_lane: impl Fn(FrameChannel) -> BrokerConnection,
        login: &SaslLogin,
        mut lifetime: Duration,
    ) {
        loop {
            let (least, most) = RENEWAL_PERCENT;
            let [random] = secret_bytes();
            let percent = least + u32::from(random) % (most - least + 1);
            tokio::select! {
                () = tokio::time::sleep(lifetime * percent / 100) => {}
                () = channel.closed() => return,
            }
            let Some(lane) = channel.exclusive_lane().await else {
                return;
            };
            let connection = on_lane(lane);
            match connection.authenticate(login).await {
                Ok(Some(next)) => lifetime = next,
                Ok(None) => return,
                Err(error) => {
                    tracing::debug!(%error, "Re-authentication failed");
                    let is_rejected = matches!(
                        &error,
                        ConnectionError::Authentication(why)
                            if matches!(**why, AuthenticationError::NotOffered)
                    );
                    connection.fail(if is_rejected {
                        // All requests before it are answered, and a new connection has a new session.
                        ConnectionError::SessionEnded
                    } else {
                        error
                    });
                    return;
                }
            }
        }
    }
}

fn check_handshake(
    response: &SaslHandshakeResponse,
    login: &SaslLogin,
) -> Result<(), AuthenticationError> {
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => Ok(()),
        ErrorCode::IllegalSaslState => Err(AuthenticationError::NotOffered),
        ErrorCode::UnsupportedSaslMechanism => Err(AuthenticationError::MechanismNotOffered {
            mechanism: login.mechanism().name(),
            offered: response
                .mechanisms
                .iter()
                .map(ToString::to_string)
                .collect(),
        }),
        other => Err(rejected(login, login.user(), other.message())),
    }
}

fn rejected(login: &SaslLogin, user: &str, detail: &str) -> AuthenticationError {
    AuthenticationError::Rejected {
        user: user.to_owned(),
        mechanism: login.mechanism().name(),
        detail: detail.to_owned(),
    }
}
