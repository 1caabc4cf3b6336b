//! SASL on one connection: which mechanism, and the exchange of tokens. Each request has a function, so that a client can
//! authenticate itself again while its connection serves other requests.

use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::UserAccount;
use ottla_platform::seed::secret_bytes;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::{SaslHandshakeRequest, SaslHandshakeResponse, StrBytes};
use ottla_security::kerberos::{GssapiServer, GssapiStep, KerberosRejection};
use ottla_security::oauth::{BearerMessage, TokenError};
use ottla_security::principal::Principal;
use ottla_security::sasl::{
    Credential, INVALID_TOKEN, ITERATIONS_MIN, Mechanism, Nonce, PlainLogin, ScramMechanism,
    ScramServer, ServerError, ServerStep, UnknownUsers,
};
use ottla_security::sasl_settings::SaslSettings;
use ottla_security::secret::Secret;

use super::password_check::{PasswordTurn, StoredPassword};
use super::ticket_verifier::TicketVerifier;
use super::token_verifier::TokenVerifier;

/// How much of a name that a client has sent gets into the log.
pub(crate) const SHOWN_CHARACTERS_MAX: usize = 100;

/// The users that are stored in the cluster.
pub trait StoredUsers: Send + Sync {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential>;

    /// Whether the user has any credential.
    fn exists(&self, user: &str) -> bool;

    /// `None` for a user that is not in the cluster metadata.
    fn account(&self, _user: &str) -> Option<UserAccount> {
        None
    }

    /// Whether the user has not been deleted since, whether or not another one has got its name.
    fn still_exists(&self, _account: &UserAccount) -> bool {
        false
    }

    /// Whether the cluster has users with passwords.
    fn any_exists(&self) -> bool;

    /// The principal of a user that has authenticated itself.
    fn principal(&self, user: String) -> Principal {
        Principal::user(user)
    }

    /// The delegation token with this id, if it is valid.
    fn delegation_token(&self, _id: &str) -> Option<DelegationTokenLogin> {
        None
    }

    /// Whether the delegation token still exists.
    fn has_delegation_token(&self, _id: &str) -> bool {
        false
    }

    /// What users get who do not exist, so that they cannot be told apart from others.
    fn unknown_users(&self) -> &UnknownUsers;
}

/// What a client needs to sign in with a delegation token, and as whom.
#[derive(Clone)]
pub struct DelegationTokenLogin {
    pub owner: Principal,
    pub password: Secret,
    /// How long the token is still valid.
    pub lifetime: Duration,
}

/// A listener's SASL settings, with the users.
#[derive(Clone)]
pub struct ListenerSasl {
    pub settings: Arc<SaslSettings>,
    pub users: Arc<dyn StoredUsers>,
    /// If OAUTHBEARER is enabled.
    pub tokens: Option<Arc<TokenVerifier>>,
    /// If GSSAPI is enabled.
    pub tickets: Option<Arc<TicketVerifier>>,
}

/// One client's way through SASL.
pub(super) struct SaslExchange {
    listener: ListenerSasl,
    state: SaslState,
    /// It is looked up before the password, so that the session does not outlive the user that had the password.
    account: Option<UserAccount>,
}

enum SaslState {
    /// No mechanism is chosen.
    Start,
    Plain,
    Scram {
        mechanism: ScramMechanism,
        server: ScramServer,
        /// Known once the client has sent it.
        user: String,
        /// If `user` is the id of a delegation token.
        token: Option<DelegationTokenLogin>,
    },
    Bearer,
    /// The client was told that its token is invalid, and has to confirm that before the rejection.
    InvalidToken(TokenError),
    Ticket,
    /// The Kerberos ticket of this user is valid.
    Gssapi(GssapiServer, String),
    Ended,
}

/// The answer to a token.
pub(super) struct TokenResponse {
    pub(super) token: Vec<u8>,
    /// Set with the last token.
    pub(super) authenticated: Option<Authenticated>,
}

pub(super) struct Authenticated {
    pub(super) mechanism: Mechanism,
    pub(super) principal: Principal,
    /// The principals of its groups, from an access token.
    pub(super) groups: Vec<String>,
    pub(super) credential: SessionCredential,
    /// After this time the client has to authenticate itself again.
    pub(super) session_max: Option<Duration>,
}

/// What a client has authenticated itself with. Its session ends if that is deleted.
pub(super) enum SessionCredential {
    /// The password of one of the cluster's users.
    Account(UserAccount),
    /// The password of a user that only this broker has, or that was created during the authentication.
    StoredUser(String),
    DelegationToken(String),
    /// A user of the listener's settings, an access token or a Kerberos ticket.
    Other,
}

impl Authenticated {
    /// For the client; 0 if the session does not end.
    pub(super) fn lifetime_ms(&self) -> i64 {
        let lifetime = self.session_max.map_or(0, |max| max.as_millis());
        i64::try_from(lifetime).unwrap_or(i64::MAX)
    }
}

/// A rejection, with the text that the client gets.
#[derive(Debug, thiserror::Error)]
#[error("{why} (mechanism {mechanism}, user {user:?})")]
pub(super) struct Rejected {
    pub(super) client_text: String,
    why: ServerError,
    mechanism: Mechanism,
    /// Empty if the client has not named it.
    user: String,
}

impl Rejected {
    pub(super) fn user(&self) -> &str {
        &self.user
    }

    pub(super) fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Whether another attempt may succeed. Clients only try again if they get no answer.
    pub(super) fn is_temporary(&self) -> bool {
        match &self.why {
            ServerError::Kerberos(why) => why.is_temporary(),
            why => *why == ServerError::Token(TokenError::NoKeys),
        }
    }
}

impl SaslExchange {
    pub(super) fn new(listener: ListenerSasl) -> SaslExchange {
        SaslExchange {
            listener,
            state: SaslState::Start,
            account: None,
        }
    }

    /// Chooses a mechanism. The response has an error if the listener does not offer it.
    pub(super) fn handshake(&mut self, request: &SaslHandshakeRequest) -> SaslHandshakeResponse {
        let enabled = &self.listener.settings.mechanisms;
        let chosen = enabled
            .iter()
            .map(|enabled| enabled.mechanism)
            .find(|mechanism| mechanism.name() == &*request.mechanism);
        self.state = match chosen {
            Some(Mechanism::Plain) => SaslState::Plain,
            Some(Mechanism::OauthBearer) => SaslState::Bearer,
            Some(Mechanism::Gssapi) => SaslState::Ticket,
            Some(Mechanism::Scram(mechanism)) => SaslState::Scram {
                mechanism,
                server: ScramServer::new(mechanism),
                user: String::new(),
                token: None,
            },
            None => SaslState::Ended,
        };
        let code = match chosen {
            Some(_) => ErrorCode::None,
            None => ErrorCode::UnsupportedSaslMechanism,
        };
        let names = enabled
            .iter()
            .map(|enabled| StrBytes::from_static_str(enabled.mechanism.name()));
        SaslHandshakeResponse::default()
            .with_error_code(code.code())
            .with_mechanisms(names.collect())
    }

    /// Handles a token of the mechanism that was chosen.
    pub(super) async fn token(&mut self, token: &[u8]) -> Result<TokenResponse, Rejected> {
        match std::mem::replace(&mut self.state, SaslState::Ended) {
            SaslState::Plain => {
                let login = PlainLogin::read(token)
                    .map_err(|why| rejected(why, Mechanism::Plain, String::new()))?;
                let user = login.user().to_owned();
                self.account = self.listener.users.account(&user);
                match self.check_password(login).await {
                    Ok(()) => Ok(self.authenticated(Vec::new(), Mechanism::Plain, user)),
                    Err(why) => Err(rejected(why, Mechanism::Plain, user)),
                }
            }
            SaslState::Scram {
                mechanism,
                server,
                user,
                token: login,
            } => self.scram(token, mechanism, server, (user, login)).await,
            SaslState::Bearer => self.bearer(token).await,
            SaslState::Ticket => self.ticket(token).await,
            SaslState::Gssapi(server, user) => self.gssapi(token, server, user),
            SaslState::InvalidToken(why) => {
                let why = ServerError::Token(why);
                Err(rejected(why, Mechanism::OauthBearer, String::new()))
            }
            SaslState::Start | SaslState::Ended => {
                let why = ServerError::UnexpectedMessage;
                Err(rejected(why, Mechanism::Plain, String::new()))
            }
        }
    }

    async fn scram(
        &mut self,
        message: &[u8],
        mechanism: ScramMechanism,
        mut server: ScramServer,
        (user, login): (String, Option<DelegationTokenLogin>),
    ) -> Result<TokenResponse, Rejected> {
        let named = Mechanism::Scram(mechanism);
        let step = server.step(message);
        let (user, login, credential) =
            match step.map_err(|why| rejected(why, named, user.clone()))? {
                ServerStep::Authenticated(last) => {
                    return Ok(match login {
                        Some(login) => self.authenticated_by_token(last, named, user, login),
                        None => self.authenticated(last, named, user),
                    });
                }
                ServerStep::LookUp { user, token: true } => {
                    let login = self.listener.users.delegation_token(&user);
                    let credential = token_credential(mechanism, login.as_ref()).await;
                    (user, login, credential)
                }
                ServerStep::LookUp { user, token: false } => {
                    self.account = self.listener.users.account(&user);
                    let credential = self.listener.users.credential(mechanism, &user);
                    (user, None, credential)
                }
            };
        let unknown_users = self.listener.users.unknown_users();
        let nonce = Nonce::from_random(secret_bytes());
        let challenge = server
            .challenge(credential, unknown_users, &nonce)
            .map_err(|why| rejected(why, named, user.clone()))?;
        self.state = SaslState::Scram {
            mechanism,
            server,
            user,
            token: login,
        };
        Ok(TokenResponse {
            token: challenge,
            authenticated: None,
        })
    }

    async fn bearer(&mut self, message: &[u8]) -> Result<TokenResponse, Rejected> {
        let reject = |why| rejected(why, Mechanism::OauthBearer, String::new());
        let message = BearerMessage::read(message).map_err(reject)?;
        let verifier = self.listener.tokens.as_ref();
        let verifier = verifier.ok_or_else(|| reject(ServerError::UnexpectedMessage))?;
        let token = match verifier.verify(&message.token, &*self.listener.users).await {
            Ok(token) => token,
            // The connection is closed without an answer, so that the client tries again.
            Err(why @ TokenError::NoKeys) => return Err(reject(ServerError::Token(why))),
            Err(why) => {
                self.state = SaslState::InvalidToken(why);
                return Ok(TokenResponse {
                    token: INVALID_TOKEN.as_bytes().to_vec(),
                    authenticated: None,
                });
            }
        };
        let requested = message.authorization_id;
        if !requested.is_empty() && requested != token.subject {
            return Err(reject(ServerError::OtherTokenUser {
                requested,
                subject: token.subject,
            }));
        }
        let session_max = self.session_max(Mechanism::OauthBearer);
        Ok(TokenResponse {
            token: Vec::new(),
            authenticated: Some(Authenticated {
                mechanism: Mechanism::OauthBearer,
                groups: token.groups,
                principal: Principal::user(token.subject),
                credential: SessionCredential::Other,
                session_max: Some(session_max.map_or(token.lifetime, |it| it.min(token.lifetime))),
            }),
        })
    }

    async fn ticket(&mut self, message: &[u8]) -> Result<TokenResponse, Rejected> {
        let Some(verifier) = &self.listener.tickets else {
            return Err(rejected(
                ServerError::UnexpectedMessage,
                Mechanism::Gssapi,
                String::new(),
            ));
        };
        let accepted =
            verifier
                .accept(message)
                .await
                .map_err(|KerberosRejection { why, client }| {
                    rejected(ServerError::Kerberos(why), Mechanism::Gssapi, client)
                })?;
        self.state = SaslState::Gssapi(accepted.server, accepted.user);
        Ok(TokenResponse {
            token: accepted.response,
            authenticated: None,
        })
    }

    /// As in Kafka, the session does not end when the ticket expires.
    fn gssapi(
        &mut self,
        message: &[u8],
        server: GssapiServer,
        user: String,
    ) -> Result<TokenResponse, Rejected> {
        match server.step(message) {
            Ok(GssapiStep::Continue(server, token)) => {
                self.state = SaslState::Gssapi(server, user);
                Ok(TokenResponse {
                    token,
                    authenticated: None,
                })
            }
            Ok(GssapiStep::Authenticated) => Ok(TokenResponse {
                token: Vec::new(),
                authenticated: Some(Authenticated {
                    mechanism: Mechanism::Gssapi,
                    groups: Vec::new(),
                    principal: Principal::user(user),
                    credential: SessionCredential::Other,
                    session_max: self.session_max(Mechanism::Gssapi),
                }),
            }),
            Err(why) => Err(rejected(
                ServerError::Kerberos(why),
                Mechanism::Gssapi,
                user,
            )),
        }
    }

    fn session_max(&self, mechanism: Mechanism) -> Option<Duration> {
        let enabled = &self.listener.settings.mechanisms;
        let enabled = enabled.iter().find(|it| it.mechanism == mechanism);
        enabled.and_then(|enabled| enabled.session_max)
    }

    /// Compares with the listener's own users, or else with those of the cluster.
    async fn check_password(&self, login: PlainLogin) -> Result<(), ServerError> {
        if let Some(users) = &self.listener.settings.plain_users {
            return login.check_password(users.get(login.user()));
        }
        let users = Arc::clone(&self.listener.users);
        let turn = PasswordTurn::wait().await;
        let stored = StoredPassword::find(&*users, login.user());
        turn.check(login, stored, users).await
    }

    fn authenticated_by_token(
        &self,
        last_message: Vec<u8>,
        mechanism: Mechanism,
        id: String,
        login: DelegationTokenLogin,
    ) -> TokenResponse {
        let session_max = self.session_max(mechanism);
        TokenResponse {
            token: last_message,
            authenticated: Some(Authenticated {
                mechanism,
                groups: Vec::new(),
                principal: login.owner,
                credential: SessionCredential::DelegationToken(id),
                session_max: Some(session_max.map_or(login.lifetime, |it| it.min(login.lifetime))),
            }),
        }
    }

    fn authenticated(&self, token: Vec<u8>, mechanism: Mechanism, user: String) -> TokenResponse {
        let is_stored =
            mechanism != Mechanism::Plain || self.listener.settings.plain_users.is_none();
        TokenResponse {
            token,
            authenticated: Some(Authenticated {
                mechanism,
                groups: Vec::new(),
                principal: if is_stored {
                    self.listener.users.principal(user.clone())
                } else {
                    Principal::user(user.clone())
                },
                credential: match self.account.clone() {
                    _ if !is_stored => SessionCredential::Other,
                    Some(account) => SessionCredential::Account(account),
                    None => SessionCredential::StoredUser(user),
                },
                session_max: self.session_max(mechanism),
            }),
        }
    }
}

/// Derives the keys from a token's password, which is not stored. Takes as long for tokens that do not exist.
async fn token_credential(
    mechanism: ScramMechanism,
    login: Option<&DelegationTokenLogin>,
) -> Option<Credential> {
    let password = login.map_or_else(|| Secret::new(""), |login| login.password.clone());
    let salt = Nonce::from_random(secret_bytes()).into_salt();
    let deriving = move || Credential::derive(mechanism, &password, salt, ITERATIONS_MIN);
    let derived = PasswordTurn::wait().await.run(deriving).await.ok()?.ok();
    login.and(derived)
}

fn rejected(why: ServerError, mechanism: Mechanism, user: String) -> Rejected {
    Rejected {
        client_text: why.client_text(mechanism, false),
        why,
        mechanism,
        user: user.chars().take(SHOWN_CHARACTERS_MAX).collect(),
    }
}
