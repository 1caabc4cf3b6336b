//! A session that began with SASL: it can end, and its client can renew it on the same connection (KIP-368).

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, StrBytes};
use ottla_protocol::request::{Request, RequestHeader};
use ottla_security::principal::Principal;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::LOGGER;
use super::client_groups::ClientGroups;
use super::handler_reply::HandlerReply;
use super::sasl::{Authenticated, ListenerSasl, SaslExchange, SessionCredential};

/// A client that renews its session more often is rejected, as in Kafka.
const RENEWAL_INTERVAL_MIN: Duration = Duration::from_secs(1);

pub(super) struct SaslSession {
    principal: Principal,
    groups: ClientGroups,
    listener: ListenerSasl,
    failed_authentication_delay: Duration,
    validity: Mutex<Validity>,
    /// The exchange under way. The requests of a connection are handled one after the other.
    exchange: tokio::sync::Mutex<SaslExchange>,
}

struct Validity {
    credential: SessionCredential,
    since: Instant,
    until: Option<Instant>,
    /// The client has tried to renew it with a wrong password: there is no second try.
    is_rejected: bool,
}

impl SaslSession {
    pub(super) fn new(
        listener: ListenerSasl,
        authenticated: Authenticated,
        groups: ClientGroups,
        failed_authentication_delay: Duration,
    ) -> SaslSession {
        SaslSession {
            principal: authenticated.principal.clone(),
            groups,
            validity: Mutex::new(Validity::new(authenticated)),
            exchange: tokio::sync::Mutex::new(SaslExchange::new(listener.clone())),
            listener,
            failed_authentication_delay,
        }
    }

    /// Whether the client has to authenticate itself before any other request: after its time, and when its user
    /// or token was deleted.
    pub(super) fn has_ended(&self) -> bool {
        let validity = self.validity.lock();
        validity.is_rejected
            || validity.until.is_some_and(|until| until <= Instant::now())
            || match &validity.credential {
                SessionCredential::Account(account) => !self.listener.users.still_exists(account),
                SessionCredential::StoredUser(user) => !self.listener.users.exists(user),
                SessionCredential::DelegationToken(id) => {
                    !self.listener.users.has_delegation_token(id)
                }
                SessionCredential::Other => false,
            }
    }

    /// The reply to a request that renews the session; `None` for all other requests.
    pub(super) fn renew(
        self: &Arc<Self>,
        header: &RequestHeader,
        request: &Request,
    ) -> Option<HandlerReply> {
        let session = Arc::clone(self);
        match request {
            _ if self.validity.lock().is_rejected => None,
            // After version 0, tokens would come without headers.
            Request::SaslHandshake(handshake) if header.version > 0 && self.may_renew() => {
                let handshake = handshake.clone();
                Some(HandlerReply::later(async move {
                    let mut exchange = session.exchange.lock().await;
                    *exchange = SaslExchange::new(session.listener.clone());
                    exchange.handshake(&handshake)
                }))
            }
            Request::SaslAuthenticate(token) => {
                let token = token.clone();
                Some(HandlerReply::later(
                    async move { session.token(token).await },
                ))
            }
            _ => None,
        }
    }

    fn may_renew(&self) -> bool {
        self.validity.lock().since.elapsed() >= RENEWAL_INTERVAL_MIN
    }

    async fn token(&self, request: SaslAuthenticateRequest) -> SaslAuthenticateResponse {
        let mut exchange = self.exchange.lock().await;
        let rejection = match exchange.token(&request.auth_bytes).await {
            Ok(answer) => {
                let response =
                    SaslAuthenticateResponse::default().with_auth_bytes(answer.token.into());
                match answer.authenticated {
                    None => return response,
                    Some(renewed) if renewed.principal == self.principal => {
                        let lifetime_ms = renewed.lifetime_ms();
                        self.groups.set(renewed.groups.clone());
                        *self.validity.lock() = Validity::new(renewed);
                        return response.with_session_lifetime_ms(lifetime_ms);
                    }
                    Some(other) => format!(
                        "Cannot change principals during re-authentication from {} to {}",
                        self.principal, other.principal
                    ),
                }
            }
            Err(rejected) => rejected.client_text,
        };
        // The next request closes the connection.
        self.validity.lock().is_rejected = true;
        tracing::warn!(target: LOGGER, principal = %self.principal, reason = rejection, "A client failed to re-authenticate");
        sleep(self.failed_authentication_delay).await;
        SaslAuthenticateResponse::default()
            .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
            .with_error_message(Some(StrBytes::from_string(rejection)))
    }
}

impl Validity {
    fn new(authenticated: Authenticated) -> Validity {
        let since = Instant::now();
        Validity {
            since,
            // What is too far away never comes.
            until: authenticated
                .session_max
                .and_then(|max| since.checked_add(max)),
            credential: authenticated.credential,
            is_rejected: false,
        }
    }
}
