//! Sessions of the console: a password is exchanged for a token that every broker of the cluster takes, until
//! `ottla.http.session.ms` have passed or the user's password is changed or deleted. The tokens of an identity provider
//! are exchanged in the same way.

use std::collections::BTreeSet;

use ottla_security::oauth::TokenError;
use ottla_security::oauth::open_id::{IssuedTokens, OpenIdError, OpenIdSettings, PendingSignIn};
use ottla_security::principal::Principal;
use ottla_security::sasl::PlainLogin;
use ottla_security::session_token::SessionClaims;

use super::application::HttpConnection;
use super::sign_in::{HttpCaller, HttpSignIn, SignInRejection, http_peer};

const METHOD: &str = "Session";
/// The method of a caller who has signed in through an identity provider.
pub const OPEN_ID_METHOD: &str = "OIDC";

impl HttpSignIn {
    /// Checks the password, and returns who it is with the session's token.
    pub async fn begin_session(
        &self,
        connection: &HttpConnection,
        login: PlainLogin,
        cluster_secret: &[u8],
        now_ms: i64,
    ) -> Result<(HttpCaller, String), SignInRejection> {
        self.check_connection(connection)?;
        let user = login.user().to_owned();
        // Read before the check: a password that is replaced meanwhile must not get a session of the new one.
        let credentials = self.credentials(&user);
        let mut caller = self.by_password(connection.address, login).await?;
        caller.method = Some(METHOD);
        let Principal { kind, name } = caller.peer.principal.clone();
        let claims = SessionClaims {
            user,
            principal: (kind, name),
            begun_ms: now_ms,
            groups: None,
            named_groups_digest: None,
        };
        Ok((caller, claims.seal(cluster_secret, &credentials)))
    }

    /// Whether a session may begin or continue over this connection.
    pub fn check_connection(&self, connection: &HttpConnection) -> Result<(), SignInRejection> {
        if self.lacks_certificate(connection) {
            Err(SignInRejection::NoCertificate)
        } else if !self.takes_secrets(connection) {
            Err(SignInRejection::NotEncrypted)
        } else {
            Ok(())
        }
    }

    /// Returns the user and the groups that the tokens name, by the rules of the provider's listener.
    pub async fn claims_of_tokens(
        &self,
        answered: (&PendingSignIn, &IssuedTokens),
        settings: &OpenIdSettings,
        now_ms: i64,
    ) -> Result<SessionClaims, OpenIdError> {
        let all = &self.token_verifiers;
        let verifier = all
            .iter()
            .find(|it| it.accepts_issuer(&settings.issuer))
            .or(all.first());
        let verifier = verifier.ok_or(TokenError::NoKeys)?;
        let token = verifier
            .verify_sign_in(answered, settings, &*self.users)
            .await?;
        let Principal { kind, name } = Principal::user(token.subject.clone());
        Ok(SessionClaims {
            user: token.subject,
            principal: (kind, name),
            begun_ms: now_ms,
            groups: Some(token.groups),
            named_groups_digest: None,
        })
    }

    /// `None` if the session has ended, or never was one. `named_groups` returns the groups that ACLs and tenants name.
    pub fn resume_session<'a>(
        &self,
        connection: &HttpConnection,
        token: &str,
        cluster_secret: &[u8],
        now_ms: i64,
        named_groups: impl FnOnce() -> BTreeSet<&'a str>,
    ) -> Option<HttpCaller> {
        let open_id = self.config.http.open_id.as_ref();
        let claims = SessionClaims::open(token, cluster_secret, |it| match it.groups {
            Some(_) => open_id.map(OpenIdSettings::credentials).unwrap_or_default(),
            None => self.credentials(&it.user),
        })?;
        if claims.may_lack_group(named_groups) {
            return None;
        }
        let (method, session_ms) = match claims.groups {
            Some(_) => (OPEN_ID_METHOD, open_id?.session_ms),
            None => (METHOD, self.config.http.session_ms),
        };
        let is_recent = now_ms.saturating_sub(claims.begun_ms) < session_ms;
        let (kind, name) = claims.principal;
        let peer = http_peer(connection.address, Principal { kind, name });
        peer.groups.set(claims.groups.unwrap_or_default());
        (is_recent && self.check_connection(connection).is_ok()).then_some(HttpCaller {
            peer,
            method: Some(method),
        })
    }

    /// Whether anybody has a password.
    pub fn has_passwords(&self) -> bool {
        let mut settings = self
            .config
            .listeners
            .iter()
            .filter_map(|it| it.sasl.as_ref());
        let takes_stored = self.stored_mechanisms().next().is_some();
        takes_stored && self.users.any_exists() || settings.any(|it| it.plain_users.is_some())
    }

    fn credentials(&self, user: &str) -> Vec<Vec<u8>> {
        let stored = self.stored_mechanisms();
        let stored = stored.filter_map(|it| Some(self.users.credential(it, user)?.stored_key));
        let configured = self.configured_passwords(user).into_iter();
        stored
            .chain(configured.map(|it| it.expose().into()))
            .collect()
    }
}
