//! Access tokens from OAuth 2.0's client credentials grant (RFC 6749, section 4.4).

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use futures::future::BoxFuture;
use ottla_security::secret::Secret;
use ottla_security::tls::ClientConfig;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;

use crate::error::HttpError;
use crate::request::{Url, WebhookResponse, post_with_headers};
use crate::token_cache::TokenCache;

/// The lifetime of a token whose response does not state one.
const DEFAULT_LIFETIME_MS: u64 = 300_000;
/// How much of a server's reason for an error is shown.
const REASON_CHARACTERS_MAX: usize = 300;

/// Posts a request with these headers and this body.
pub type Endpoint = Arc<
    dyn Fn(Vec<(String, String)>, Bytes) -> BoxFuture<'static, Result<WebhookResponse, HttpError>>
        + Send
        + Sync,
>;

pub struct OAuthClient<'a> {
    pub id: &'a str,
    pub secret: &'a str,
    pub scope: Option<&'a str>,
    /// Further ones, such as `audience` or `resource`, in the form `NAME=VALUE&NAME=VALUE`.
    pub parameters: Option<&'a str>,
}

/// Why there is no token. No text has a secret.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    #[error("the OAuth token endpoint has failed: {0}")]
    Unreachable(String),
    #[error("the OAuth token endpoint returned HTTP status {status}{}", reason.as_ref().map(|it| format!(" ({})", it.escape_debug())).unwrap_or_default())]
    Refused { status: u16, reason: Option<String> },
    #[error("the response of the OAuth token endpoint has no valid access_token")]
    NoToken,
}

/// The header `Authorization`, and the form.
type TokenRequest = (Option<String>, String);

pub struct AccessTokens {
    endpoint: Endpoint,
    secret: Secret,
    /// The ways to send the secret. The one that has last succeeded is first.
    requests: Mutex<Vec<TokenRequest>>,
    begun: Instant,
    cache: Mutex<TokenCache>,
    renewing: tokio::sync::Mutex<()>,
}

/// A token endpoint that the operator or the user of a command has named, so it is reached through the proxy of the environment.
pub fn web_endpoint(url: Url, tls: Option<Arc<ClientConfig>>) -> Endpoint {
    Arc::new(move |headers, body| {
        let (url, tls) = (url.clone(), tls.clone());
        Box::pin(async move { post_with_headers(&url, (headers, body), tls.as_ref()).await })
    })
}

/// The header with a client's credentials. Both parts are encoded as in a form first (RFC 6749, section 2.3.1).
pub fn client_authorization(id: &str, secret: &str) -> String {
    let [id, secret] =
        [id, secret].map(|it| String::from_iter(form_urlencoded::byte_serialize(it.as_bytes())));
    basic(&id, &secret)
}

fn basic(user: &str, password: &str) -> String {
    format!(
        "Basic {}",
        BASE64_STANDARD.encode(format!("{user}:{password}"))
    )
}

impl OAuthClient<'_> {
    /// Every server should accept the first. Some take the secret only from the form, and some do not decode the header.
    fn requests(&self) -> Vec<TokenRequest> {
        let form = |credentials: &[(&str, &str)]| {
            form_urlencoded::Serializer::new(String::new())
                .append_pair("grant_type", "client_credentials")
                .extend_pairs(self.scope.map(|it| ("scope", it)))
                .extend_pairs(form_urlencoded::parse(
                    self.parameters.unwrap_or_default().as_bytes(),
                ))
                .extend_pairs(credentials)
                .finish()
        };
        let headers = [
            client_authorization(self.id, self.secret),
            basic(self.id, self.secret),
        ];
        let mut all = Vec::from(headers.map(|it| (Some(it), form(&[]))));
        all.dedup();
        all.insert(
            1,
            (
                None,
                form(&[("client_id", self.id), ("client_secret", self.secret)]),
            ),
        );
        all
    }
}

impl AccessTokens {
    pub fn new(endpoint: Endpoint, client: &OAuthClient<'_>) -> AccessTokens {
        AccessTokens {
            endpoint,
            secret: Secret::new(client.secret),
            requests: Mutex::new(client.requests()),
            begun: Instant::now(),
            cache: Mutex::default(),
            renewing: tokio::sync::Mutex::default(),
        }
    }

    /// The value of the header `Authorization`. Callers that need a new token wait for one request to the server.
    ///
    /// # Errors
    /// The last token has expired, and no new one could be obtained.
    pub async fn authorization(&self) -> Result<String, TokenError> {
        let now_ms = || self.begun.elapsed().as_millis() as u64;
        let (current, is_due) = {
            let cache = self.cache.lock();
            (cache.authorization(now_ms()), cache.is_due(now_ms()))
        };
        // While another request renews a token that is still valid, this one uses the old token.
        if !is_due || current.is_ok() && self.renewing.try_lock().is_err() {
            return current;
        }
        let _turn = self.renewing.lock().await;
        let asked_ms = now_ms();
        if self.cache.lock().is_due(asked_ms) {
            let result = self.new_token().await;
            self.cache.lock().store(result, asked_ms, now_ms());
        }
        self.cache.lock().authorization(now_ms())
    }

    /// A server has answered 401 to this header, so the token may have been revoked.
    pub fn note_refused(&self, authorization: &str) {
        self.cache.lock().note_refused(authorization);
    }

    /// Asks the server for a token, and returns it with its lifetime in milliseconds.
    ///
    /// # Errors
    /// The server has not granted one.
    pub async fn new_token(&self) -> Result<(String, u64), TokenError> {
        let mut requests = self.requests.lock().clone();
        let first = self.ask(&requests[0]).await;
        if let Err(TokenError::Refused {
            status: 400 | 401 | 403,
            ..
        }) = first
        {
            for other in 1..requests.len() {
                if let Ok(token) = self.ask(&requests[other]).await {
                    requests.swap(0, other);
                    *self.requests.lock() = requests;
                    return Ok(token);
                }
            }
        }
        first
    }

    async fn ask(&self, request: &TokenRequest) -> Result<(String, u64), TokenError> {
        parse_token(&request_token(&self.endpoint, request, Some(&self.secret)).await?)
    }
}

/// Posts a form with this header `Authorization`, and returns the response.
///
/// # Errors
/// The server has not accepted it. Some servers repeat what they have rejected, so the `secret` is removed from the reason.
pub async fn request_token(
    endpoint: &Endpoint,
    (authorization, form): &TokenRequest,
    secret: Option<&Secret>,
) -> Result<Vec<u8>, TokenError> {
    let headers = [
        ("content-type", "application/x-www-form-urlencoded"),
        ("accept", "application/json"),
    ];
    let headers = headers
        .into_iter()
        .chain(authorization.as_deref().map(|it| ("authorization", it)));
    let headers = Vec::from_iter(headers.map(|it| (it.0.to_owned(), it.1.to_owned())));
    let response = endpoint(headers, form.clone().into()).await;
    let WebhookResponse { status, body, .. } =
        response.map_err(|it| TokenError::Unreachable(it.to_string()))?;
    if (200..300).contains(&status) {
        return Ok(body);
    }
    // RFC 6749, section 5.2.
    let json: Value = serde_json::from_slice(&body).unwrap_or_default();
    let parts = ["error", "error_description"]
        .into_iter()
        .map_while(|it| json[it].as_str());
    let mut reason = Vec::from_iter(parts).join(": ");
    if let Some(secret) = secret {
        reason = reason.replace(secret.expose(), "[hidden]");
    }
    let reason = (!reason.is_empty()).then(|| reason.chars().take(REASON_CHARACTERS_MAX).collect());
    Err(TokenError::Refused { status, reason })
}

fn parse_token(body: &[u8]) -> Result<(String, u64), TokenError> {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let word = |name: &str| {
        let text = json.get(name)?.as_str().filter(|it| !it.is_empty());
        text.filter(|it| it.bytes().all(|it| it.is_ascii_graphic()))
    };
    // Some servers send the number as a string.
    let seconds = json.get("expires_in").and_then(Value::as_u64);
    let seconds = seconds.or_else(|| word("expires_in")?.parse().ok());
    let token = word("access_token").ok_or(TokenError::NoToken)?;
    Ok((
        token.to_owned(),
        seconds.map_or(DEFAULT_LIFETIME_MS, |it| it.saturating_mul(1000)),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: OAuthClient<'_> = OAuthClient {
        id: "a",
        secret: "s+t",
        scope: Some("x y"),
        parameters: Some("audience=https://api/"),
    };

    /// It grants a token if the request, as text, contains `wanted`.
    fn server(wanted: String) -> Endpoint {
        Arc::new(move |headers, form| {
            let (status, body) = if format!("{headers:?} {form:?}").contains(&wanted) {
                (200, r#"{"access_token":"t","expires_in":"100"}"#)
            } else {
                (
                    401,
                    r#"{"error":"invalid_client","error_description":"s+t is wrong"}"#,
                )
            };
            let response = WebhookResponse {
                status,
                retry_after_ms: None,
                body: body.into(),
            };
            Box::pin(async { Ok(response) })
        })
    }

    #[tokio::test]
    async fn each_way_to_send_the_secret_is_tried_with_all_parameters() {
        for wanted in [
            basic("a", "s%2Bt"),
            basic("a", "s+t"),
            "scope=x+y&audience=https%3A%2F%2Fapi%2F&client_id=a&client_secret=s%2Bt".to_owned(),
        ] {
            let tokens = AccessTokens::new(server(wanted), &CLIENT);
            assert_eq!(tokens.new_token().await, Ok(("t".to_owned(), 100_000)));
        }
    }

    #[tokio::test]
    async fn a_refusal_has_the_reason_without_the_secret() {
        let tokens = AccessTokens::new(server("other".to_owned()), &CLIENT);
        let error = tokens.authorization().await.unwrap_err().to_string();
        assert!(
            error.ends_with("401 (invalid_client: [hidden] is wrong)"),
            "{error}"
        );
    }

    #[test]
    fn a_token_cannot_add_a_header() {
        for body in [r#"{"access_token":"a\r\nHost: x"}"#, "[]", "<html>"] {
            assert_eq!(parse_token(body.as_bytes()), Err(TokenError::NoToken));
        }
    }
}
