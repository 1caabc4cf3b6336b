//! Sessions of the console: a password is exchanged for a token that every broker of the cluster takes, until
//! `ottla.http.session.ms` have passed or the user's password is changed or deleted.

use ottla_security::principal::Principal;
use ottla_security::sasl::{PlainLogin, ScramMechanism};
use ottla_security::session_token::SessionClaims;

use super::application::HttpConnection;
use super::sign_in::{HttpCaller, HttpSignIn, SignInRejection, http_peer};

const METHOD: &str = "Session";

impl HttpSignIn {
    /// Checks the password, and returns who it is with the session's token.
    pub async fn begin_session(
        &self,
        connection: &HttpConnection,
        login: PlainLogin,
        cluster_secret: &[u8],
        now_ms: i64,
    ) -> Result<(HttpCaller, String), SignInRejection> {
        if self.lacks_certificate(connection) {
            return Err(SignInRejection::NoCertificate);
        } else if !self.takes_secrets(connection) {
            return Err(SignInRejection::NotEncrypted);
        }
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
        };
        Ok((caller, claims.seal(cluster_secret, &credentials)))
    }

    /// `None` if the session has ended, or never was one.
    pub fn resume_session(
        &self,
        connection: &HttpConnection,
        token: &str,
        cluster_secret: &[u8],
        now_ms: i64,
    ) -> Option<HttpCaller> {
        let claims = SessionClaims::open(token, cluster_secret, |user| self.credentials(user))?;
        let is_recent = now_ms.saturating_sub(claims.begun_ms) < self.config.http.session_ms;
        let (kind, name) = claims.principal;
        let is_accepted = self.takes_secrets(connection) && !self.lacks_certificate(connection);
        (is_recent && is_accepted).then(|| HttpCaller {
            peer: http_peer(connection.address, Principal { kind, name }),
            method: Some(METHOD),
        })
    }

    fn credentials(&self, user: &str) -> Vec<Vec<u8>> {
        let stored = ScramMechanism::ALL.into_iter();
        let stored = stored.filter_map(|it| Some(self.users.credential(it, user)?.stored_key));
        let configured = self.configured_passwords(user).into_iter();
        stored
            .chain(configured.map(|it| it.expose().into()))
            .collect()
    }
}
