//! The decisions of the authorization code flow of OpenID Connect, with PKCE. The sections are those of OpenID Connect Core 1.0.
//!
//! Brokers keep nothing between the two halves of a sign-in: the browser carries a sealed [`PendingSignIn`] in a cookie.

use std::collections::BTreeSet;
use std::time::Duration;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::access_token::{groups, time};
use super::signature::{Claims, verified_claims};
use super::{AccessToken, SigningKeys, TokenError, TokenRules};
use crate::secret::Secret;
use crate::session_token::{open, seal};
use crate::tls::KeyMaterial;

/// The path to which the provider sends the browser back.
pub const CALLBACK_PATH: &str = "/ui/oidc/callback";
/// How long a user has for the pages of the provider.
pub const PENDING_MS_MAX: i64 = 600_000;
/// The state, the nonce and the code verifier have 32 bytes each.
pub const RANDOM_BYTES: usize = 96;

#[derive(Clone, Debug, PartialEq)]
pub struct OpenIdSettings {
    pub issuer: String,
    pub client_id: String,
    /// It is `None` for a public client.
    pub client_secret: Option<Secret>,
    /// The scheme, the host and the port by which browsers reach the console.
    pub console_url: String,
    /// They are separated by spaces, and include `openid`.
    pub scopes: String,
    /// Further ones for the authentication request, in the form `NAME=VALUE&NAME=VALUE`.
    pub parameters: String,
    pub session_ms: i64,
    /// The CAs of the provider's certificate; `None` for those that the operating system trusts.
    pub trust_store: Option<KeyMaterial>,
}

/// What is used of a provider's document (OpenID Connect Discovery 1.0, section 3).
#[derive(Clone, Debug, Deserialize)]
pub struct ProviderMetadata {
    issuer: String,
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    pub end_session_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

/// A sign-in whose user is at the provider.
#[derive(Deserialize, Serialize)]
pub struct PendingSignIn {
    state: String,
    nonce: String,
    verifier: String,
    begun_ms: i64,
    /// The page that the user wanted.
    pub next: String,
}

/// The response of the token endpoint (section 3.1.3.3).
pub struct IssuedTokens {
    pub id_token: Secret,
    pub access_token: Secret,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum OpenIdError {
    #[error(
        "the provider's discovery document lacks its issuer or an endpoint: check ottla.console.oidc.issuer"
    )]
    Document,
    #[error(
        "the provider's discovery document names the issuer {0:?}: set ottla.console.oidc.issuer to exactly that"
    )]
    DocumentIssuer(String),
    #[error("the provider's discovery document has an endpoint without HTTPS")]
    InsecureEndpoint,
    #[error("this sign-in has expired, or was begun in another browser or tab: sign in again")]
    State,
    #[error("the response does not come from the issuer of ottla.console.oidc.issuer")]
    Issuer,
    #[error("the provider has not returned an ID token and a bearer access token")]
    Tokens,
    #[error("the ID token is not for ottla.console.oidc.client.id alone")]
    Audience,
    #[error("the ID token has the nonce of another sign-in")]
    Nonce,
    #[error("the ID token is not valid: {0}")]
    IdToken(#[from] TokenError),
    #[error(
        "the ID token lacks the user's groups, and the access token that has them is not accepted: {0}"
    )]
    Groups(TokenError),
    #[error(transparent)]
    User(TokenError),
}

impl OpenIdSettings {
    pub fn discovery_url(&self) -> String {
        format!(
            "{}/.well-known/openid-configuration",
            self.issuer.trim_end_matches('/')
        )
    }

    /// It never comes from a request, so no link can have a code sent elsewhere.
    pub fn redirect_url(&self) -> String {
        format!("{}{CALLBACK_PATH}", self.console_url)
    }

    /// What seals a session, so that all sessions end when one of these changes.
    pub fn credentials(&self) -> Vec<Vec<u8>> {
        let secret = self.client_secret.as_ref().map_or("", Secret::expose);
        ["OpenID Connect", &self.issuer, &self.client_id, secret]
            .map(Vec::from)
            .into()
    }
}

impl ProviderMetadata {
    /// # Errors
    /// The document is invalid, or is that of another issuer.
    pub fn read(json: &[u8], issuer: &str) -> Result<ProviderMetadata, OpenIdError> {
        let read: ProviderMetadata =
            serde_json::from_slice(json).map_err(|_| OpenIdError::Document)?;
        let required = [&read.authorization_endpoint, &read.token_endpoint];
        let is_secure = |url: &String| {
            url.starts_with("https://")
                || (url.starts_with("http://") && issuer.starts_with("http://"))
        };
        let are_secure = required
            .into_iter()
            .chain(&read.end_session_endpoint)
            .all(is_secure);
        if read.issuer != issuer {
            Err(OpenIdError::DocumentIssuer(
                read.issuer.chars().take(200).collect(),
            ))
        } else if !are_secure {
            Err(OpenIdError::InsecureEndpoint)
        } else {
            Ok(read)
        }
    }

    /// Whether the client's secret goes into the header `Authorization`, and not into the form.
    pub fn takes_basic_secret(&self) -> bool {
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        methods.is_none_or(|all| all.iter().any(|it| it == "client_secret_basic"))
    }

    /// Checks the parameter `iss` of the provider's response (RFC 9207).
    ///
    /// # Errors
    /// It names another issuer, or is missing although the provider sends it.
    pub fn check_response_issuer(&self, named: Option<&str>) -> Result<(), OpenIdError> {
        let is_valid = named.map_or(!self.authorization_response_iss_parameter_supported, |it| {
            it == self.issuer
        });
        is_valid.then_some(()).ok_or(OpenIdError::Issuer)
    }
}

impl PendingSignIn {
    pub fn new(random: [u8; RANDOM_BYTES], next: &str, now_ms: i64) -> PendingSignIn {
        let [state, nonce, verifier] =
            [0, 32, 64].map(|at| URL_SAFE_NO_PAD.encode(&random[at..at + 32]));
        PendingSignIn {
            state,
            nonce,
            verifier,
            begun_ms: now_ms,
            next: next.to_owned(),
        }
    }

    pub fn seal(&self, cluster_secret: &[u8], settings: &OpenIdSettings) -> String {
        seal(self, cluster_secret, &settings.credentials())
    }

    /// Opens the cookie of the browser that has come back with this state.
    ///
    /// # Errors
    /// This browser has not begun a sign-in with that state, or has taken too long.
    pub fn resume(
        (cookie, state): (&str, &str),
        cluster_secret: &[u8],
        settings: &OpenIdSettings,
        now_ms: i64,
    ) -> Result<PendingSignIn, OpenIdError> {
        let opened: Option<PendingSignIn> =
            open(cookie, cluster_secret, |_| settings.credentials());
        let valid = opened.filter(|it| {
            is_same(&it.state, state) && now_ms.saturating_sub(it.begun_ms) < PENDING_MS_MAX
        });
        valid.ok_or(OpenIdError::State)
    }

    /// The query of the authentication request (section 3.1.2.1, and RFC 7636).
    pub fn request(&self, settings: &OpenIdSettings) -> [(&'static str, String); 8] {
        [
            ("response_type", "code".to_owned()),
            ("client_id", settings.client_id.clone()),
            ("redirect_uri", settings.redirect_url()),
            ("scope", settings.scopes.clone()),
            ("state", self.state.clone()),
            ("nonce", self.nonce.clone()),
            (
                "code_challenge",
                URL_SAFE_NO_PAD.encode(digest(&SHA256, self.verifier.as_bytes())),
            ),
            ("code_challenge_method", "S256".to_owned()),
        ]
    }

    /// The form of the token request, without the client's credentials (section 3.1.3.1).
    pub fn token_request(
        &self,
        settings: &OpenIdSettings,
        code: &str,
    ) -> [(&'static str, String); 4] {
        [
            ("grant_type", "authorization_code".to_owned()),
            ("code", code.to_owned()),
            ("redirect_uri", settings.redirect_url()),
            ("code_verifier", self.verifier.clone()),
        ]
    }

    /// Returns the user that the ID token names, by the `rules` of a listener.
    ///
    /// An access token can have any form. If it is one that the listener accepts, its name is used, so that the user is the same
    /// as on the Kafka port, and its groups are added.
    ///
    /// # Errors
    /// The ID token is not the provider's answer to this sign-in, or a token does not list the user's groups.
    pub fn signed_in_user(
        &self,
        tokens: &IssuedTokens,
        (keys, rules): (&SigningKeys, &TokenRules),
        settings: &OpenIdSettings,
        now: Duration,
    ) -> Result<AccessToken, OpenIdError> {
        let id = self.verify_id_token(&tokens.id_token, (keys, rules), settings, now)?;
        let access = verified_claims(tokens.access_token.expose(), keys).unwrap_or_default();
        let (listed, of_access) = (groups(&id, rules)?, groups(&access, rules));
        let named = AccessToken::named_in(&id, rules, Duration::ZERO);
        if named == Err(TokenError::UnverifiedEmail) {
            return Err(TokenError::UnverifiedEmail.into());
        }
        match AccessToken::verify(&tokens.access_token, keys, rules, now) {
            Ok(mut user) => {
                user.lacks_groups_claim &= listed.is_none();
                let all =
                    BTreeSet::from_iter(user.groups.into_iter().chain(listed.unwrap_or_default()));
                Ok(AccessToken {
                    groups: Vec::from_iter(all),
                    ..user
                })
            }
            // These groups cannot be granted, and without them the user would escape the ACLs that deny one.
            Err(why) if listed.is_none() && of_access != Ok(None) => Err(OpenIdError::Groups(why)),
            Err(_) => Ok(named?),
        }
    }

    /// Follows section 3.1.3.7. The audiences of the listener are trusted too.
    fn verify_id_token(
        &self,
        token: &Secret,
        (keys, rules): (&SigningKeys, &TokenRules),
        settings: &OpenIdSettings,
        now: Duration,
    ) -> Result<Claims, OpenIdError> {
        let claims = verified_claims(token.expose(), keys)?;
        let text = |name: &str| claims.get(name).and_then(Value::as_str);
        let missing = |name: &str| TokenError::Claim(name.to_owned());
        let required_time = |name| time(&claims, name)?.ok_or_else(|| missing(name));
        let audiences = match claims.get("aud") {
            Some(Value::Array(all)) => Vec::from_iter(all.iter().map(Value::as_str)),
            _ => vec![text("aud")],
        };
        let client = Some(&*settings.client_id);
        let is_trusted = |it: &Option<&str>| {
            *it == client
                || rules
                    .audiences
                    .as_ref()
                    .zip(*it)
                    .is_some_and(|(all, it)| all.contains(it))
        };
        let valid_from = required_time("iat")?.max(time(&claims, "nbf")?.unwrap_or_default());
        if text("iss") != Some(&settings.issuer) {
            Err(OpenIdError::Issuer)
        } else if !audiences.contains(&client)
            || !audiences.iter().all(is_trusted)
            || (claims.contains_key("azp") && text("azp") != client)
        {
            Err(OpenIdError::Audience)
        } else if !text("nonce").is_some_and(|it| is_same(it, &self.nonce)) {
            Err(OpenIdError::Nonce)
        } else if now >= required_time("exp")?.saturating_add(rules.clock_skew) {
            Err(TokenError::Expired.into())
        } else if now.saturating_add(rules.clock_skew) < valid_from {
            Err(TokenError::NotYetValid.into())
        } else if text("sub").is_none() {
            Err(missing("sub").into())
        } else {
            Ok(claims)
        }
    }
}

impl IssuedTokens {
    /// # Errors
    /// A token is missing.
    pub fn read(json: &[u8]) -> Result<IssuedTokens, OpenIdError> {
        let response: Value = serde_json::from_slice(json).unwrap_or_default();
        let token = |name: &str| {
            response[name]
                .as_str()
                .map(Secret::new)
                .ok_or(OpenIdError::Tokens)
        };
        if !response["token_type"]
            .as_str()
            .is_some_and(|it| it.eq_ignore_ascii_case("Bearer"))
        {
            return Err(OpenIdError::Tokens);
        }
        Ok(IssuedTokens {
            id_token: token("id_token")?,
            access_token: token("access_token")?,
        })
    }
}

fn is_same(one: &str, other: &str) -> bool {
    verify_slices_are_equal(one.as_bytes(), other.as_bytes()).is_ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::tests::{NOW, TokenIssuer, rules};
    use super::*;

    const ISSUER: &str = "https://login.example";

    fn settings() -> OpenIdSettings {
        OpenIdSettings {
            issuer: ISSUER.to_owned(),
            client_id: "console".to_owned(),
            client_secret: None,
            console_url: "https://console.example".to_owned(),
            scopes: "openid".to_owned(),
            parameters: String::new(),
            session_ms: 1,
            trust_store: None,
        }
    }

    fn pending() -> PendingSignIn {
        PendingSignIn::new(std::array::from_fn(|at| at as u8), "/ui/", 0)
    }

    #[test]
    fn the_challenge_is_that_of_the_example_in_rfc_7636() {
        let pending = PendingSignIn {
            verifier: "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk".to_owned(),
            ..pending()
        };
        assert_eq!(
            pending.request(&settings())[6].1,
            "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM"
        );
    }

    #[test]
    fn a_sign_in_resumes_only_with_its_cookie_and_its_state_in_time() {
        let (cookie, state) = (pending().seal(b"secret", &settings()), pending().state);
        let resumes = |given, secret, now_ms| {
            PendingSignIn::resume(given, secret, &settings(), now_ms).is_ok()
        };
        assert!(resumes((&cookie, &state), b"secret", 5));
        assert!(!resumes((&cookie, &state), b"secret", PENDING_MS_MAX));
        assert!(!resumes((&cookie, &state), b"others", 5));
        assert!(!resumes((&cookie, ""), b"secret", 5));
        assert!(!resumes(("", &state), b"secret", 5));
    }

    #[test]
    fn an_id_token_has_to_answer_this_sign_in() {
        use OpenIdError::{Audience, IdToken, Issuer, Nonce};
        let (issuer, pending) = (TokenIssuer::new(), pending());
        for (name, value, expected) in [
            ("aud", json!(["console", "kafka"]), Ok(())),
            ("aud", json!(["console", "payroll"]), Err(Audience)),
            ("aud", json!("kafka"), Err(Audience)),
            ("azp", json!("other"), Err(Audience)),
            ("iss", json!("https://login.example/"), Err(Issuer)),
            ("nonce", json!(pending.state), Err(Nonce)),
            ("nonce", json!(null), Err(Nonce)),
            ("exp", json!(NOW - 30), Err(IdToken(TokenError::Expired))),
            (
                "iat",
                json!(NOW + 31),
                Err(IdToken(TokenError::NotYetValid)),
            ),
            (
                "sub",
                json!(null),
                Err(IdToken(TokenError::Claim("sub".to_owned()))),
            ),
        ] {
            let mut claims = json!({"sub": "a", "aud": "console", "iss": ISSUER, "nonce": pending.nonce, "iat": NOW, "exp": NOW + 9});
            claims[name] = value;
            let verify = |signer: &TokenIssuer| {
                let token = signer.sign(0, Some("first"), &claims);
                pending
                    .verify_id_token(
                        &token,
                        (&issuer.keys(), &rules()),
                        &settings(),
                        Duration::from_secs(NOW),
                    )
                    .map(drop)
            };
            assert_eq!(verify(&issuer), expected, "{claims}");
            assert_eq!(
                verify(&TokenIssuer::new()),
                Err(IdToken(TokenError::InvalidSignature))
            );
        }
    }

    #[test]
    fn a_provider_has_to_name_its_issuer_and_use_https() {
        let read = |issuer: &str, endpoint: &str| {
            let json = json!({
                "issuer": issuer, "authorization_endpoint": ISSUER, "token_endpoint": endpoint,
                "authorization_response_iss_parameter_supported": true,
            });
            ProviderMetadata::read(json.to_string().as_bytes(), ISSUER)
        };
        assert_eq!(
            read("other", ISSUER).unwrap_err(),
            OpenIdError::DocumentIssuer("other".to_owned())
        );
        assert_eq!(
            read(ISSUER, "http://login.example").unwrap_err(),
            OpenIdError::InsecureEndpoint
        );
        let provider = read(ISSUER, ISSUER).unwrap();
        assert_eq!(
            [Some(ISSUER), Some("other"), None]
                .map(|it| provider.check_response_issuer(it).is_ok()),
            [true, false, false]
        );
    }
}
