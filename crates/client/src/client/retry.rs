//! Retries until success, an error that is not retriable, or the timeout.

use std::time::Duration;

use ottla_protocol::ErrorCode;
use tokio::time::Instant;

use super::Client;
use crate::error::ClientError;

impl Client {
    /// Calls `attempt` (with 0, 1, 2, …) until it succeeds or fails with an error that is not retriable, for at
    /// most `call_timeout`.
    pub(crate) async fn retry<T, F>(&self, attempt: impl FnMut(u32) -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let call_timeout = self.config().call_timeout;
        self.retry_within(call_timeout, ClientError::is_retriable, attempt)
            .await
    }

    /// As [`retry`](Self::retry), but waits only `topic_wait` for an unknown topic. That is enough for a broker to
    /// learn of a topic that was just created.
    pub(crate) async fn retry_on_topic<T, F>(
        &self,
        attempt: impl FnMut(u32) -> F,
    ) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let (begun, config) = (Instant::now(), self.config());
        let may_retry = |error: &ClientError| {
            let is_unknown = error.code() == Some(ErrorCode::UnknownTopicOrPartition);
            error.is_retriable() && (!is_unknown || begun.elapsed() < config.topic_wait)
        };
        self.retry_within(config.call_timeout, may_retry, attempt)
            .await
    }

    /// As [`retry`](Self::retry), with a timeout and a choice of retriable errors by the caller.
    pub(crate) async fn retry_within<T, F>(
        &self,
        within: Duration,
        may_retry: impl Fn(&ClientError) -> bool,
        mut attempt: impl FnMut(u32) -> F,
    ) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let begun = Instant::now();
        let mut failures = 0;
        loop {
            let error = match attempt(failures).await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            failures += 1;
            if !may_retry(&error) {
                return Err(error);
            }
            let wait = self.config().backoff.delay(failures, self.random_u64());
            if begun.elapsed() + wait >= within {
                // After a single attempt its own error is enough.
                return Err(match failures {
                    1 => error,
                    _ => ClientError::GaveUp {
                        after: begun.elapsed(),
                        last: Box::new(error),
                    },
                });
            }
            tracing::debug!(%error, failures, wait_ms = wait.as_millis(), "A request failed and will be retried");
            tokio::time::sleep(wait).await;
        }
    }
}
