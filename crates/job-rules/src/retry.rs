//! Retry topics: waiting topics to which a consumer writes the records that it has failed to process.

/// The header that counts the failed attempts to process a record.
pub const ATTEMPT: &str = "ottla-attempt";
/// The header that says whose attempts those are: the group of the retry topic, or else its target.
pub const ATTEMPT_OWNER: &str = "ottla-attempt-of";
/// The header with the timestamp that a record had before its first retry.
pub const ORIGINAL_TIMESTAMP: &str = "ottla-timestamp";
/// The header of a dead letter that names the topic to which a redrive writes it.
pub const RETURN_TO: &str = "ottla-return-to";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct RetryPolicy {
    /// How often a record is processed at most, including the first time.
    pub attempts: i64,
    pub backoff_ms: i64,
    pub backoff_max_ms: i64,
}

impl RetryPolicy {
    /// Whether a record that has failed this often becomes a dead letter.
    pub fn is_exhausted(&self, failures: i64) -> bool {
        failures >= self.attempts
    }

    /// The delay after this many failures. It doubles each time and varies by up to 20 %, unless it is fixed.
    pub fn delay_ms(&self, failures: i64, random: u64) -> i64 {
        if self.backoff_ms >= self.backoff_max_ms {
            return self.backoff_max_ms;
        }
        let factor = 2_i64.saturating_pow((failures - 1).clamp(0, 63) as u32);
        let doubled = self
            .backoff_ms
            .saturating_mul(factor)
            .min(self.backoff_max_ms);
        let varied = i128::from(doubled) * i128::from(800 + random % 401) / 1000;
        varied.min(self.backoff_max_ms.into()) as i64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays(backoff_ms: i64, backoff_max_ms: i64, random: u64) -> [i64; 4] {
        let policy = RetryPolicy {
            attempts: 5,
            backoff_ms,
            backoff_max_ms,
        };
        [1, 2, 3, i64::MAX].map(|it| policy.delay_ms(it, random))
    }

    #[test]
    fn the_backoff_is_immediate_fixed_or_exponential() {
        assert_eq!(delays(0, 3000, 7), [0; 4]);
        assert_eq!(delays(1000, 1000, 7), [1000; 4]);
        assert_eq!(delays(1000, 3000, 200), [1000, 2000, 3000, 3000]);
        assert_eq!(delays(1000, 3000, 0), [800, 1600, 2400, 2400]);
        assert_eq!(delays(1000, 3000, 400), [1200, 2400, 3000, 3000]);
    }
}
