//! Gets the access tokens of a push subscription. Requests that need a new token wait for one request to the server.

use ottla_job_rules::push::request::RequestHeaders;
use ottla_job_rules::push::token::{TokenCache, TokenError, parse_token};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::host::PushEndpoint;

pub(super) struct AccessTokens {
    endpoint: PushEndpoint,
    /// The headers, which have the client's secret, and the form.
    request: (RequestHeaders, String),
    begun: Instant,
    cache: Mutex<TokenCache>,
    renewing: tokio::sync::Mutex<()>,
}

impl AccessTokens {
    pub(super) fn new(endpoint: PushEndpoint, request: (RequestHeaders, String)) -> AccessTokens {
        AccessTokens {
            endpoint,
            request,
            begun: Instant::now(),
            cache: Mutex::default(),
            renewing: tokio::sync::Mutex::default(),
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
        let _renewing = self.renewing.lock().await;
        let asked_ms = now_ms();
        if self.cache.lock().is_due(asked_ms) {
            let (headers, form) = self.request.clone();
            let result = match (self.endpoint)(headers, form.into()).await {
                Ok(response) => parse_token(response.status, &response.body),
                Err(error) => Err(TokenError::Unreachable(error.to_string())),
            };
            self.cache.lock().store(result, asked_ms, now_ms());
        }
        self.cache.lock().authorization(now_ms())
    }

    pub(super) fn note_refused(&self, authorization: &str) {
        self.cache.lock().note_refused(authorization);
    }
}
