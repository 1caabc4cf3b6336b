//! Access tokens from OAuth 2.0's client credentials grant (RFC 6749, section 4.4). Times are milliseconds of a monotonic clock.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::percent_encode;
use serde_json::Value;

use super::request::{ESCAPED, RequestHeaders};

/// The lifetime of a token whose response does not state one.
const DEFAULT_LIFETIME_MS: u64 = 300_000;
/// The authorization server is asked at most this often.
const REQUEST_INTERVAL_MS: u64 = 1_000;
const ERROR_CODE_BYTES_MAX: usize = 60;

/// Why there is no token. No text has a secret.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    #[error("the OAuth token endpoint has failed: {0}")]
    Unreachable(String),
    #[error("the OAuth token endpoint returned HTTP status {status}{}", code.as_ref().map(|it| format!(" ({it})")).unwrap_or_default())]
    Refused { status: u16, code: Option<String> },
    #[error("the response of the OAuth token endpoint has no valid access_token")]
    NoToken,
}

/// The newest token, and when to ask for the next.
#[derive(Default)]
pub struct TokenCache {
    /// The value of the header, and when it expires.
    token: Option<(String, u64)>,
    error: Option<TokenError>,
    asked_ms: u64,
    renew_ms: u64,
}

/// The headers and the body of a request for a token.
pub type TokenRequest = (RequestHeaders, String);

/// The two ways to send the client's credentials (RFC 6749, section 2.3.1). Every server should accept the first, which uses
/// a header, but some accept only the second, which uses the form.
pub fn token_requests(client_id: &str, secret: &str, scope: Option<&str>) -> [TokenRequest; 2] {
    let encoded = |text: &str| percent_encode(text.as_bytes(), ESCAPED).to_string();
    let (client_id, secret) = (encoded(client_id), encoded(secret));
    let credentials = BASE64_STANDARD.encode(format!("{client_id}:{secret}"));
    let headers = [
        ("authorization", format!("Basic {credentials}")),
        (
            "content-type",
            "application/x-www-form-urlencoded".to_owned(),
        ),
        ("accept", "application/json".to_owned()),
    ];
    let headers = headers.map(|it| (it.0.to_owned(), it.1));
    let scope = scope.map(|it| format!("&scope={}", encoded(it)));
    let form = format!("grant_type=client_credentials{}", scope.unwrap_or_default());
    let in_form = format!("{form}&client_id={client_id}&client_secret={secret}");
    [(headers.to_vec(), form), (headers[1..].to_vec(), in_form)]
}

impl TokenError {
    /// Whether the server may have rejected the way in which the credentials were sent.
    pub fn may_be_of_method(&self) -> bool {
        matches!(
            self,
            TokenError::Refused {
                status: 400 | 401 | 403,
                ..
            }
        )
    }
}

/// Returns the token in a response, and its lifetime.
///
/// # Errors
/// The response has none.
pub fn parse_token(status: u16, body: &[u8]) -> Result<(String, u64), TokenError> {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    let word = |name: &str| {
        let text = json.get(name)?.as_str().filter(|it| !it.is_empty());
        text.filter(|it| it.bytes().all(|it| it.is_ascii_graphic()))
    };
    if !(200..300).contains(&status) {
        let code = word("error").filter(|it| it.len() <= ERROR_CODE_BYTES_MAX);
        return Err(TokenError::Refused {
            status,
            code: code.map(str::to_owned),
        });
    }
    // Some servers send the number as a string.
    let seconds = json.get("expires_in").and_then(Value::as_u64);
    let seconds = seconds.or_else(|| word("expires_in")?.parse().ok());
    let token = word("access_token").ok_or(TokenError::NoToken)?;
    Ok((
        token.to_owned(),
        seconds.map_or(DEFAULT_LIFETIME_MS, |it| it.saturating_mul(1000)),
    ))
}

impl TokenCache {
    pub fn is_due(&self, now_ms: u64) -> bool {
        now_ms >= self.renew_ms
    }

    /// Takes the result of a request that was sent at `asked_ms`. A token is renewed after three quarters of its lifetime,
    /// and stays in use while that fails.
    pub fn store(&mut self, result: Result<(String, u64), TokenError>, asked_ms: u64, now_ms: u64) {
        (self.asked_ms, self.renew_ms) = (asked_ms, now_ms + REQUEST_INTERVAL_MS);
        self.error = result.as_ref().err().cloned();
        if let Ok((token, lifetime_ms)) = result {
            self.token = Some((
                format!("Bearer {token}"),
                asked_ms.saturating_add(lifetime_ms),
            ));
            self.renew_ms = self
                .renew_ms
                .max(asked_ms.saturating_add(lifetime_ms / 4 * 3));
        }
    }

    /// The value of the header `Authorization`.
    ///
    /// # Errors
    /// The last token has expired, and no new one could be obtained.
    pub fn authorization(&self, now_ms: u64) -> Result<String, TokenError> {
        // A token with a very short lifetime is used until the server may be asked again.
        let is_fresh = self.error.is_none() && !self.is_due(now_ms);
        let valid = self.token.as_ref().filter(|it| now_ms < it.1 || is_fresh);
        valid
            .map(|it| it.0.clone())
            .ok_or_else(|| self.error.clone().unwrap_or(TokenError::NoToken))
    }

    /// The endpoint has answered 401 to this header, so the token may have been revoked.
    pub fn note_refused(&mut self, authorization: &str) {
        if self.error.is_none() && self.token.as_ref().is_some_and(|it| it.0 == authorization) {
            self.renew_ms = self.renew_ms.min(self.asked_ms + REQUEST_INTERVAL_MS);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cache() -> TokenCache {
        let mut cache = TokenCache::default();
        cache.store(
            parse_token(200, br#"{"access_token":"a","expires_in":"100"}"#),
            0,
            10,
        );
        cache
    }

    #[test]
    fn a_token_is_renewed_early_and_stays_in_use_until_it_expires() {
        let mut cache = cache();
        assert!(!cache.is_due(74_999) && cache.is_due(75_000));
        cache.store(
            parse_token(401, br#"{"error":"invalid_client"}"#),
            75_000,
            75_000,
        );
        assert!(!cache.is_due(75_999) && cache.is_due(76_000));
        assert_eq!(cache.authorization(99_999).unwrap(), "Bearer a");
        let error = cache.authorization(100_000).unwrap_err().to_string();
        assert!(error.ends_with("status 401 (invalid_client)"), "{error}");
    }

    #[test]
    fn a_refused_token_is_renewed_but_not_more_than_once_a_second() {
        let mut cache = cache();
        cache.note_refused("Bearer older");
        assert!(!cache.is_due(1_000));
        cache.note_refused("Bearer a");
        assert!(!cache.is_due(999) && cache.is_due(1_000));
    }

    #[test]
    fn a_token_cannot_add_a_header() {
        for body in [r#"{"access_token":"a\r\nHost: x"}"#, "[]", "<html>"] {
            assert_eq!(parse_token(200, body.as_bytes()), Err(TokenError::NoToken));
        }
    }

    #[test]
    fn credentials_and_the_scope_are_encoded() {
        let [(headers, body), in_form] = token_requests("a:b", "c", Some("x y"));
        assert_eq!(
            headers[0].1,
            format!("Basic {}", BASE64_STANDARD.encode("a%3Ab:c"))
        );
        assert_eq!(body, "grant_type=client_credentials&scope=x%20y");
        assert_eq!(in_form.1, format!("{body}&client_id=a%3Ab&client_secret=c"));
        assert!(in_form.0.iter().all(|it| it.0 != "authorization"));
    }
}
