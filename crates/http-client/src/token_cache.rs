//! When an access token is used, and when it is renewed. Times are milliseconds of a monotonic clock.

use crate::oauth::TokenError;

/// The authorization server is asked at most this often.
const REQUEST_INTERVAL_MS: u64 = 1_000;

/// The newest token, and when to ask for the next.
#[derive(Default)]
pub(crate) struct TokenCache {
    /// The value of the header, and when it expires.
    token: Option<(String, u64)>,
    error: Option<TokenError>,
    asked_ms: u64,
    renew_ms: u64,
}

impl TokenCache {
    pub(crate) fn is_due(&self, now_ms: u64) -> bool {
        now_ms >= self.renew_ms
    }

    /// Takes the result of a request that was sent at `asked_ms`. A token is renewed after three quarters of its lifetime,
    /// and stays in use while that fails.
    pub(crate) fn store(
        &mut self,
        result: Result<(String, u64), TokenError>,
        asked_ms: u64,
        now_ms: u64,
    ) {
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
    pub(crate) fn authorization(&self, now_ms: u64) -> Result<String, TokenError> {
        // A token with a very short lifetime is used until the server may be asked again.
        let is_fresh = self.error.is_none() && !self.is_due(now_ms);
        let valid = self.token.as_ref().filter(|it| now_ms < it.1 || is_fresh);
        valid
            .map(|it| it.0.clone())
            .ok_or_else(|| self.error.clone().unwrap_or(TokenError::NoToken))
    }

    /// The endpoint has answered 401 to this header, so the token may have been revoked.
    pub(crate) fn note_refused(&mut self, authorization: &str) {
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
        cache.store(Ok(("a".to_owned(), 100_000)), 0, 10);
        cache
    }

    #[test]
    fn a_token_is_renewed_early_and_stays_in_use_until_it_expires() {
        let mut cache = cache();
        assert!(!cache.is_due(74_999) && cache.is_due(75_000));
        cache.store(Err(TokenError::NoToken), 75_000, 75_000);
        assert!(!cache.is_due(75_999) && cache.is_due(76_000));
        assert_eq!(cache.authorization(99_999).unwrap(), "Bearer a");
        assert_eq!(cache.authorization(100_000), Err(TokenError::NoToken));
    }

    #[test]
    fn a_refused_token_is_renewed_but_not_more_than_once_a_second() {
        let mut cache = cache();
        cache.note_refused("Bearer older");
        assert!(!cache.is_due(1_000));
        cache.note_refused("Bearer a");
        assert!(!cache.is_due(999) && cache.is_due(1_000));
    }
}
