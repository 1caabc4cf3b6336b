//! A token bucket, which tracks how much is left of a rate limit. The time is an argument, in milliseconds of any clock.
//!
//! Tokens arrive at the rate of the limit. A user who pauses saves them for a while, and may then exceed the rate until
//! they are spent. Taking more than there is leaves a debt, which is a time to wait. The rate is an argument too, so it
//! can change at any time. A debt then keeps its size in tokens.

use std::time::Duration;

/// The default bucket has neither tokens nor a debt.
#[derive(Clone, Copy, Debug, Default)]
pub struct TokenBucket {
    /// Negative for a debt.
    tokens: f64,
    updated_ms: f64,
}

impl TokenBucket {
    /// Creates a bucket with the tokens that arrive in `saved_ms`.
    pub fn new(per_second: f64, saved_ms: f64, now_ms: f64) -> TokenBucket {
        TokenBucket {
            tokens: per_second * saved_ms / 1000.0,
            updated_ms: now_ms,
        }
    }

    /// Adds the tokens that have come since the last call, up to those of `saved_max_ms`.
    pub fn refill(&mut self, per_second: f64, saved_max_ms: f64, now_ms: f64) {
        let elapsed_ms = (now_ms - self.updated_ms).max(0.0);
        let max = per_second * saved_max_ms / 1000.0;
        self.tokens = (self.tokens + per_second * elapsed_ms / 1000.0).min(max);
        self.updated_ms = now_ms;
    }

    /// Reduces the debt by the tokens that have come since the last call, and saves none.
    pub fn repay(&mut self, per_second: f64, now: Duration) {
        self.refill(per_second, 0.0, now.as_nanos() as f64 / 1e6);
    }

    pub fn take(&mut self, tokens: f64) {
        self.tokens -= tokens;
    }

    /// Forgives a debt beyond that of this time.
    pub fn limit_debt(&mut self, per_second: f64, debt_max_ms: f64) {
        self.tokens = self.tokens.max(-per_second * debt_max_ms / 1000.0);
    }

    /// How long it takes until there is no debt.
    pub fn debt_ms(&self, per_second: f64) -> f64 {
        (-self.tokens / per_second * 1000.0).max(0.0)
    }

    /// The same as a duration, which is [`Duration::MAX`] if the debt is never repaid.
    pub fn debt(&self, per_second: f64) -> Duration {
        Duration::try_from_secs_f64(self.debt_ms(per_second) / 1000.0).unwrap_or(Duration::MAX)
    }

    /// Whether it can be forgotten: it has not been used for so long that a new one is hardly different.
    pub fn is_idle(&self, saved_max_ms: f64, now_ms: f64) -> bool {
        self.tokens >= 0.0 && now_ms - self.updated_ms >= saved_max_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_waits_until_its_debt_is_paid() {
        let mut bucket = TokenBucket::new(100.0, 1000.0, 0.0);
        bucket.take(100.0);
        assert_eq!(bucket.debt_ms(100.0), 0.0);
        bucket.take(50.0);
        assert_eq!(bucket.debt_ms(100.0), 500.0);
        bucket.refill(100.0, 10_000.0, 300.0);
        assert_eq!(bucket.debt_ms(100.0), 200.0);
        // With another rate the same debt takes another time.
        assert_eq!(bucket.debt_ms(10.0), 2000.0);
        bucket.limit_debt(100.0, 50.0);
        assert_eq!(bucket.debt_ms(100.0), 50.0);
    }

    #[test]
    fn repaying_reduces_a_debt_and_saves_nothing() {
        let mut bucket = TokenBucket::default();
        bucket.repay(100.0, Duration::from_secs(60));
        bucket.take(200.0);
        assert_eq!(bucket.debt(100.0), Duration::from_secs(2));
        bucket.repay(100.0, Duration::from_millis(61_500));
        assert_eq!(bucket.debt(100.0), Duration::from_millis(500));
        bucket.repay(100.0, Duration::from_secs(90));
        assert_eq!(bucket.debt(100.0), Duration::ZERO);
    }

    #[test]
    fn a_debt_lasts_forever_at_a_rate_of_zero() {
        let mut bucket = TokenBucket::default();
        assert_eq!(bucket.debt(0.0), Duration::ZERO);
        bucket.take(1.0);
        assert_eq!(bucket.debt(0.0), Duration::MAX);
    }

    #[test]
    fn unused_quota_is_saved_for_a_while() {
        let mut bucket = TokenBucket::new(100.0, 1000.0, 0.0);
        assert!(!bucket.is_idle(10_000.0, 9_999.0));
        bucket.refill(100.0, 10_000.0, 60_000.0);
        bucket.take(1000.0);
        assert_eq!(bucket.debt_ms(100.0), 0.0);
        bucket.take(100.0);
        assert_eq!(bucket.debt_ms(100.0), 1000.0);
        assert!(!bucket.is_idle(10_000.0, 80_000.0), "it has a debt");
        // A clock that was set back gives and takes nothing.
        bucket.refill(100.0, 10_000.0, 50_000.0);
        assert_eq!(bucket.debt_ms(100.0), 1000.0);
    }
}
