//! Who has sent a request: a user with a password, the subject of an access token, the owner of a certificate, or nobody.
//! They are the principals of the Kafka listeners, so that the same ACLs apply.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_config::{Config, HTTP_LISTENER};
use ottla_security::http_basic::read_basic_login;
use ottla_security::principal::Principal;
use ottla_security::sasl::{PlainLogin, ScramMechanism};
use ottla_security::secret::Secret;

use super::access::{HttpAccess, takes_certificate, takes_stored_password};
use super::application::HttpConnection;
use super::passwords::{HttpPasswords, PasswordRejection};
use crate::server::{
    ClientGroups, ClientPeer, SHOWN_CHARACTERS_MAX, StoredPassword, StoredUsers, TokenVerifier,
};

pub struct HttpSignIn {
    pub config: Arc<Config>,
    pub access: HttpAccess,
    pub users: Arc<dyn StoredUsers>,
    pub passwords: Arc<HttpPasswords>,
    /// Of the listeners with OAUTHBEARER.
    pub token_verifiers: Vec<Arc<TokenVerifier>>,
}

/// The sender of a request.
pub struct HttpCaller {
    pub peer: ClientPeer,
    /// How it has proven who it is; `None` if it is anonymous.
    pub method: Option<&'static str>,
}

/// The texts are for the client.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SignInRejection {
    #[error(
        "Authentication is required: send a username and password (Basic), an access token (Bearer) or a \
         client certificate."
    )]
    NoCredentials,
    #[error("Invalid username or password.")]
    WrongPassword { user: String },
    #[error("The access token is not valid: {0}.")]
    InvalidToken(String),
    #[error("Too many failed authentication attempts: try again in {} s.", wait.as_secs() + 1)]
    TooManyFailures { wait: Duration },
    #[error(
        "Passwords and tokens from other machines require TLS: connect to an https:// address listed in \
         ottla.http.address, or set ottla.http.plaintext.passwords=true."
    )]
    NotEncrypted,
    #[error(
        "A client certificate is required, as on the Kafka listeners: connect with one to an https:// address that \
         has listener.name.http.ssl.client.auth=required, or set ottla.http.access=authenticated."
    )]
    NoCertificate,
}

enum HttpCredentials {
    Password(PlainLogin),
    Token(Secret),
    Unreadable,
}

impl HttpSignIn {
    /// `authorization` is the value of the request's header with this name. It wins over a certificate, as SASL does.
    pub async fn identify(
        &self,
        connection: &HttpConnection,
        authorization: Option<&[u8]>,
    ) -> Result<HttpCaller, SignInRejection> {
        if self.lacks_certificate(connection) {
            return Err(SignInRejection::NoCertificate);
        }
        // Clients that come from another registry may still send its password.
        let credentials = authorization.filter(|_| self.has_users());
        let Some(credentials) = credentials.map(HttpCredentials::read) else {
            return self.without_credentials(connection);
        };
        if !self.takes_secrets(connection) {
            return Err(SignInRejection::NotEncrypted);
        }
        match credentials {
            HttpCredentials::Password(login) => self.by_password(connection.address, login).await,
            HttpCredentials::Token(token) => self.by_token(connection.address, &token).await,
            HttpCredentials::Unreadable => Err(SignInRejection::NoCredentials),
        }
    }

    /// Whether passwords, tokens and sessions may come over this connection.
    pub fn takes_secrets(&self, connection: &HttpConnection) -> bool {
        let is_private = connection.is_encrypted || connection.is_local();
        is_private || self.config.http.takes_plaintext_passwords
    }

    /// Whether no credentials help this client, because it needs a certificate.
    pub fn lacks_certificate(&self, connection: &HttpConnection) -> bool {
        self.access == HttpAccess::Certified && connection.certified.is_none()
    }

    pub fn has_users(&self) -> bool {
        let mut listeners = self.config.listeners.iter();
        self.users.any_exists() || listeners.any(|listener| listener.sasl.is_some())
    }

    fn without_credentials(
        &self,
        connection: &HttpConnection,
    ) -> Result<HttpCaller, SignInRejection> {
        let certified = connection
            .certified
            .as_ref()
            .filter(|_| takes_certificate(&self.config));
        let (principal, method) = match certified {
            Some(principal) => (principal.clone(), Some("TLS")),
            None if self.access.admits_anonymous(connection) => (Principal::anonymous(), None),
            None => return Err(SignInRejection::NoCredentials),
        };
        let peer = http_peer(connection.address, principal);
        Ok(HttpCaller { peer, method })
    }

    /// The mechanisms whose stored passwords the port accepts.
    pub(super) fn stored_mechanisms(&self) -> impl Iterator<Item = ScramMechanism> {
        let all = ScramMechanism::ALL.into_iter();
        all.filter(|it| takes_stored_password(&self.config, *it))
    }

    /// Those that the settings of listeners have for a user.
    pub(super) fn configured_passwords(&self, user: &str) -> Vec<&Secret> {
        let listeners = self.config.listeners.iter();
        listeners
            .filter_map(|it| it.sasl.as_ref()?.plain_users.as_ref()?.get(user))
            .collect()
    }

    pub(super) async fn by_password(
        &self,
        address: SocketAddr,
        login: PlainLogin,
    ) -> Result<HttpCaller, SignInRejection> {
        let configured = self.configured_passwords(login.user());
        let user = login.user().chars().take(SHOWN_CHARACTERS_MAX).collect();
        let stored =
            StoredPassword::find_among(self.stored_mechanisms(), &*self.users, login.user());
        let checked = self
            .passwords
            .check(&self.users, stored, &configured, address.ip(), login);
        let principal = checked.await.map_err(|rejection| match rejection {
            PasswordRejection::Wrong => SignInRejection::WrongPassword { user },
            PasswordRejection::TooManyFailures { wait } => {
                SignInRejection::TooManyFailures { wait }
            }
        })?;
        Ok(HttpCaller {
            peer: http_peer(address, principal),
            method: Some("Basic"),
        })
    }

    async fn by_token(
        &self,
        address: SocketAddr,
        token: &Secret,
    ) -> Result<HttpCaller, SignInRejection> {
        let mut why =
            "no listener of this broker accepts signed access tokens (OAUTHBEARER)".to_owned();
        for verifier in &self.token_verifiers {
            match verifier.verify(token, &*self.users).await {
                Ok(token) => {
                    let peer = http_peer(address, Principal::user(token.subject));
                    peer.groups.set(token.groups);
                    let method = Some("Bearer");
                    return Ok(HttpCaller { peer, method });
                }
                Err(error) => why = error.to_string(),
            }
        }
        Err(SignInRejection::InvalidToken(why))
    }
}

impl HttpCredentials {
    fn read(header: &[u8]) -> HttpCredentials {
        if let Some(login) = read_basic_login(header) {
            return HttpCredentials::Password(login);
        }
        let text = std::str::from_utf8(header).unwrap_or_default();
        match text.trim().split_once(' ') {
            Some((scheme, token)) if scheme.eq_ignore_ascii_case("Bearer") => {
                HttpCredentials::Token(Secret::new(token.trim_start()))
            }
            _ => HttpCredentials::Unreadable,
        }
    }
}

/// A client of the HTTP port, for ACLs and the audit log.
pub fn http_peer(address: SocketAddr, principal: Principal) -> ClientPeer {
    ClientPeer {
        address,
        listener: HTTP_LISTENER.into(),
        connection_id: 0,
        principal,
        groups: ClientGroups::default(),
        may_delegate: false,
        is_job: false,
        software: Default::default(),
        tenant: Default::default(),
        used_topics: Default::default(),
        failures: Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use ottla_security::sasl::{Credential, ScramMechanism, UnknownUsers};

    use super::*;
    use crate::http_port::testing::{SASL, connection, sign_in};

    const ANN: &str = "Basic YW5uOnNlY3JldA=="; // ann:secret

    struct NoStoredUsers(UnknownUsers);

    impl StoredUsers for NoStoredUsers {
        fn credential(&self, _: ScramMechanism, _: &str) -> Option<Credential> {
            None
        }

        fn exists(&self, _: &str) -> bool {
            false
        }

        fn any_exists(&self) -> bool {
            false
        }

        fn unknown_users(&self) -> &UnknownUsers {
            &self.0
        }
    }

    async fn name(
        settings: &[&str],
        from: &str,
        header: Option<&str>,
    ) -> Result<String, SignInRejection> {
        let sign_in = sign_in(
            settings,
            Arc::new(NoStoredUsers(UnknownUsers::new(b"test"))),
        );
        let connection = connection(from);
        let caller = sign_in
            .identify(&connection, header.map(str::as_bytes))
            .await;
        caller.map(|caller| caller.peer.principal.name)
    }

    #[tokio::test]
    async fn anonymous_clients_get_in_only_where_a_listener_would_let_them() {
        let (anonymous, rejected) = (Ok("ANONYMOUS".into()), Err(SignInRejection::NoCredentials));
        assert_eq!(name(&[], "127.0.0.1", None).await, anonymous);
        assert_eq!(name(&[], "::ffff:127.0.0.1", Some(ANN)).await, anonymous);
        assert_eq!(name(&[], "10.0.0.1", None).await, rejected);
        let open = ["listeners=PLAINTEXT://0.0.0.0:0"];
        assert_eq!(name(&open, "10.0.0.1", None).await, anonymous);
        assert_eq!(name(&SASL, "127.0.0.1", None).await, rejected);
        assert_eq!(name(&SASL, "127.0.0.1", Some("Digest x")).await, rejected);
    }

    #[tokio::test]
    async fn a_password_does_not_replace_a_certificate_that_the_listeners_require() {
        let login = SASL[2].replace("sasl_plaintext", "sasl_ssl");
        let mut settings = vec![
            "listeners=SASL_SSL://0.0.0.0:0",
            "ssl.keystore.location=key.pem",
            "listener.name.sasl_ssl.ssl.client.auth=required",
            SASL[1],
            &login,
        ];
        let rejected = name(&settings, "127.0.0.1", Some(ANN)).await;
        assert_eq!(rejected, Err(SignInRejection::NoCertificate));
        settings.push("ottla.http.access=authenticated");
        let accepted = name(&settings, "127.0.0.1", Some(ANN)).await;
        assert_eq!(accepted, Ok("ann".into()));
    }

    #[tokio::test]
    async fn a_password_from_another_machine_needs_tls_or_the_setting() {
        assert_eq!(name(&SASL, "127.0.0.1", Some(ANN)).await, Ok("ann".into()));
        let rejected = name(&SASL, "10.0.0.1", Some(ANN)).await;
        assert_eq!(rejected, Err(SignInRejection::NotEncrypted));
        let allowing = [&SASL[..], &["ottla.http.plaintext.passwords=true"]].concat();
        assert_eq!(
            name(&allowing, "10.0.0.1", Some(ANN)).await,
            Ok("ann".into())
        );
        let wrong = name(&SASL, "127.0.0.1", Some("Basic YW5uOndyb25n")).await;
        assert_eq!(
            wrong,
            Err(SignInRejection::WrongPassword { user: "ann".into() })
        );
    }
}
