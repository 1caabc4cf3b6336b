//! Verifies access tokens with the authorization server's keys, which the broker refreshes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use ottla_platform::clock::Clock;
use ottla_security::oauth::open_id::{IssuedTokens, OpenIdError, OpenIdSettings, PendingSignIn};
use ottla_security::oauth::{AccessToken, SigningKeys, TokenError, TokenRules};
use ottla_security::principal::Principal;
use ottla_security::sasl_settings::OauthSettings;
use ottla_security::secret::Secret;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::{LOGGER, StoredUsers};

/// How long a client waits for keys if its token is signed with an unknown one.
const NEW_KEYS_MAX: Duration = Duration::from_secs(5);

pub struct TokenVerifier {
    rules: TokenRules,
    /// Those whose passwords are in the settings of a listener.
    configured_users: BTreeSet<String>,
    /// Tokens have no signature, so there are no keys.
    is_unsigned: bool,
    /// The log says only once that the claim for groups is missing.
    has_warned: AtomicBool,
    clock: Arc<dyn Clock>,
    keys: ArcSwap<SigningKeys>,
    /// Somebody waits for new keys.
    wanted: Notify,
    /// Counts the answers to `wanted`.
    refreshed: watch::Sender<u64>,
}

impl TokenVerifier {
    /// Knows no keys yet.
    pub fn new(
        settings: &OauthSettings,
        configured_users: BTreeSet<String>,
        clock: Arc<dyn Clock>,
    ) -> TokenVerifier {
        TokenVerifier {
            rules: settings.rules.clone(),
            configured_users,
            is_unsigned: settings.keys.is_none(),
            has_warned: AtomicBool::new(false),
            clock,
            keys: ArcSwap::default(),
            wanted: Notify::new(),
            refreshed: watch::Sender::default(),
        }
    }

    /// Whether anybody can make a token that it accepts.
    pub fn is_unsigned(&self) -> bool {
        self.is_unsigned
    }

    /// The number of signing keys that it knows.
    pub fn key_count(&self) -> usize {
        self.keys.load().len()
    }

    /// Waits until a token is signed with an unknown key. Has to be answered with [`refreshed`](Self::refreshed).
    pub async fn wants_keys(&self) {
        self.wanted.notified().await;
    }

    /// Ends the waiting for new keys; `None` if there are none.
    pub fn refreshed(&self, keys: Option<SigningKeys>) {
        if let Some(keys) = keys {
            self.keys.store(Arc::new(keys));
        }
        self.refreshed.send_modify(|count| *count += 1);
    }

    pub(crate) async fn verify(
        &self,
        token: &Secret,
        users: &dyn StoredUsers,
    ) -> Result<AccessToken, TokenError> {
        self.admit(self.with_current_keys(token).await?, users)
    }

    /// Verifies the tokens of a sign-in in a browser.
    pub(crate) async fn verify_sign_in(
        &self,
        (pending, tokens): (&PendingSignIn, &IssuedTokens),
        settings: &OpenIdSettings,
        users: &dyn StoredUsers,
    ) -> Result<AccessToken, OpenIdError> {
        // This only fetches a new key. An ID token has other rules.
        let _ = self.with_current_keys(&tokens.id_token).await;
        let user = pending.signed_in_user(
            tokens,
            (&self.keys.load(), &self.rules),
            settings,
            self.now(),
        )?;
        self.admit(user, users).map_err(OpenIdError::User)
    }

    /// Whether it is the listener of the provider with this issuer, or of any.
    pub(crate) fn accepts_issuer(&self, issuer: &str) -> bool {
        self.rules.issuer.as_ref().is_none_or(|it| it == issuer)
    }

    async fn with_current_keys(&self, token: &Secret) -> Result<AccessToken, TokenError> {
        let mut refreshed = self.refreshed.subscribe();
        // Without an answer in time, the keys are the old ones.
        match self.verify_now(token) {
            Err(TokenError::NoKeys) => {
                let has_keys = |_: &u64| !self.keys.load().is_empty();
                let _ = timeout(NEW_KEYS_MAX, refreshed.wait_for(has_keys)).await;
            }
            Err(TokenError::UnknownKey(_)) => {
                self.wanted.notify_one();
                let _ = timeout(NEW_KEYS_MAX, refreshed.changed()).await;
            }
            verified => return verified,
        }
        self.verify_now(token)
    }

    fn now(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.clock.now_ms()).unwrap_or_default())
    }

    fn verify_now(&self, token: &Secret) -> Result<AccessToken, TokenError> {
        let now = self.now();
        if self.is_unsigned {
            AccessToken::read_unsigned(token, &self.rules, now)
        } else {
            AccessToken::verify(token, &self.keys.load(), &self.rules, now)
        }
    }

    /// People can often choose their names at a provider, so a token never gives the rights of a user who has a password.
    fn admit(
        &self,
        token: AccessToken,
        users: &dyn StoredUsers,
    ) -> Result<AccessToken, TokenError> {
        let name = &token.subject;
        let is_reserved = users.exists(name)
            || self.configured_users.contains(name)
            || *name == Principal::anonymous().name;
        if is_reserved && !self.is_unsigned {
            return Err(TokenError::ReservedName(token.subject));
        }
        if token.lacks_groups_claim && !self.has_warned.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                target: LOGGER, user = ?token.subject, claim = self.rules.groups_claim,
                "An access token lacks the claim named in ottla.sasl.oauthbearer.groups.claim.name, so its user is \
                 in no group; this warning is not repeated"
            );
        }
        Ok(token)
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::clock::SystemClock;

    use ottla_security::sasl_settings::KeySetSettings;

    use super::*;

    fn settings() -> OauthSettings {
        let keys = KeySetSettings {
            url: Secret::new("file:/keys"),
            token_file: None,
            trust_store: None,
            refresh_interval: Duration::MAX,
            retry_backoff: Duration::MAX,
            retry_backoff_max: Duration::MAX,
        };
        OauthSettings {
            keys: Some(keys),
            rules: TokenRules::default(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn clients_wait_for_the_first_keys() {
        let clock = Arc::new(SystemClock::default());
        let verifier = TokenVerifier::new(&settings(), BTreeSet::new(), clock);
        let token = Secret::new("x");
        let mut waiting = std::pin::pin!(verifier.with_current_keys(&token));
        verifier.refreshed(None);
        let early = timeout(NEW_KEYS_MAX / 2, &mut waiting).await;
        assert!(early.is_err(), "they are not refused before that");
        assert_eq!(waiting.await, Err(TokenError::NoKeys));
        let set = br#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"AA"}]}"#;
        verifier.refreshed(Some(SigningKeys::read(set).unwrap()));
        assert_eq!(
            verifier.with_current_keys(&token).await,
            Err(TokenError::Malformed)
        );
    }
}
