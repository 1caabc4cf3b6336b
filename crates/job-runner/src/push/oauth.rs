//! Gets the access tokens of a push subscription. Requests that need a new token wait for one request to the server.

use ottla_job_rules::push::token::{TokenCache, TokenError, TokenRequest, parse_token};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::host::PushEndpoint;

pub(super) struct AccessTokens {
    endpoint: PushEndpoint,
    begun: Instant,
    cache: Mutex<TokenCache>,
    /// It is held during a renewal. The requests have the client's secret, and the one that has last succeeded is first.
    renewing: tokio::sync::Mutex<[TokenRequest; 2]>,
}

impl AccessTokens {
    pub(super) fn new(endpoint: PushEndpoint, requests: [TokenRequest; 2]) -> AccessTokens {
        AccessTokens {
            endpoint,
            begun: Instant::now(),
            cache: Mutex::default(),
            renewing: tokio::sync::Mutex::new(requests),
        }
    }

    /// The value of the header `Authorization`.
    pub(super) async fn authorization(&self) -> Result<String, TokenError> {
        let now_ms = || self.begun.elapsed().as_millis() as u64;
        let (current, is_due) = {
            let cache = self.cache.lock();
            (cache.authorization(now_ms()), cache.is_due(now_ms()))
        };
        // While another request renews a token that is still valid, this one uses the old token.
        if !is_due || current.is_ok() && self.renewing.try_lock().is_err() {
            return current;
        }
        let mut requests = self.renewing.lock().await;
        let asked_ms = now_ms();
        if self.cache.lock().is_due(asked_ms) {
            let mut result = self.ask(&requests[0]).await;
            if result.as_ref().is_err_and(TokenError::may_be_of_method)
                && let Ok(token) = self.ask(&requests[1]).await
            {
                requests.reverse();
                result = Ok(token);
            }
            self.cache.lock().store(result, asked_ms, now_ms());
        }
        self.cache.lock().authorization(now_ms())
    }

    async fn ask(&self, (headers, form): &TokenRequest) -> Result<(String, u64), TokenError> {
        match (self.endpoint)(headers.clone(), form.clone().into()).await {
            Ok(response) => parse_token(response.status, &response.body),
            Err(error) => Err(TokenError::Unreachable(error.to_string())),
        }
    }

    pub(super) fn note_refused(&self, authorization: &str) {
        self.cache.lock().note_refused(authorization);
    }
}
