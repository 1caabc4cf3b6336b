//! What a tenant uses of one rate on one broker. The time is an argument, in milliseconds of any clock.

use ottla_protocol::token_bucket::TokenBucket;

use super::RateUse;

/// A tenant that pauses saves the tokens of this time.
const SAVED_MS: f64 = 1000.0;

#[derive(Clone, Copy, Debug, Default)]
pub struct RateMeter {
    limit: Option<Share>,
    /// Since the broker started.
    pub total: f64,
    /// The total at the last report.
    reported: f64,
    has_had_debt: bool,
}

#[derive(Clone, Copy, Debug)]
struct Share {
    per_second: f64,
    /// The share that this broker would get if the tenant used no other one.
    hoped_per_second: f64,
    bucket: TokenBucket,
}

impl RateMeter {
    /// Counts an amount, and returns for how many milliseconds the client has to wait.
    ///
    /// A client that arrives at an idle broker finds a small share, which is about to grow. So the wait is that for the
    /// whole rate. If the share stays small, the debt and the waits grow until the client keeps to it.
    pub fn take(&mut self, amount: f64, now_ms: f64) -> f64 {
        self.total += amount;
        let Some(share) = &mut self.limit else {
            return 0.0;
        };
        share.bucket.refill(share.per_second, SAVED_MS, now_ms);
        share.bucket.take(amount);
        let wait_ms = share.bucket.debt_ms(share.hoped_per_second);
        self.has_had_debt |= wait_ms > 0.0;
        wait_ms
    }

    /// Forgives a debt that would take longer than this to repay.
    pub fn limit_debt(&mut self, debt_max_ms: f64) {
        if let Some(share) = &mut self.limit {
            share.bucket.limit_debt(share.hoped_per_second, debt_max_ms);
        }
    }

    /// This broker's share, if the rate is limited.
    pub fn share(&self) -> Option<f64> {
        self.limit.map(|it| it.per_second)
    }

    /// The most that a client should take at once.
    pub fn burst_max(&self) -> Option<f64> {
        self.limit.map(|it| it.hoped_per_second)
    }

    /// Sets this broker's share of the tenant's reserved rate. A debt is kept.
    pub fn set_share(&mut self, per_second: f64, reserved: f64, now_ms: f64) {
        let mut bucket = TokenBucket::new(per_second, SAVED_MS, now_ms);
        if let Some(old) = self.limit {
            bucket = old.bucket;
            bucket.refill(old.per_second, SAVED_MS, now_ms);
        }
        self.limit = Some(Share {
            per_second,
            hoped_per_second: per_second.max(reserved),
            bucket,
        });
    }

    pub fn remove_limit(&mut self) {
        self.limit = None;
    }

    /// The use since the last report, which was `elapsed_ms` ago.
    pub fn report(&mut self, elapsed_ms: f64, now_ms: f64) -> RateUse {
        let used = RateUse {
            per_second: (self.total - self.reported) * 1000.0 / elapsed_ms.max(1.0),
            is_throttled: self.has_had_debt,
        };
        (self.reported, self.has_had_debt) = (self.total, false);
        // A debt that remains counts for the next report too.
        self.take(0.0, now_ms);
        used
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_waits_as_told_keeps_to_the_share() {
        for share in [1000.0, 333.0] {
            let (mut meter, mut now_ms) = (RateMeter::default(), 0.0);
            meter.set_share(share, 1000.0, now_ms);
            while now_ms < 1_000_000.0 {
                now_ms += meter.take(200.0, now_ms).max(1.0);
            }
            let used = meter.report(now_ms, now_ms);
            assert!(
                used.is_throttled && (used.per_second / share - 1.0).abs() < 0.01,
                "{used:?}"
            );
        }
    }

    #[test]
    fn a_tenant_is_throttled_until_its_debt_is_repaid() {
        let mut meter = RateMeter::default();
        assert_eq!(meter.take(5000.0, 0.0), 0.0);
        meter.set_share(100.0, 1000.0, 0.0);
        assert_eq!(meter.take(250.0, 0.0), 150.0);
        let throttled =
            [1000.0, 2000.0, 3000.0].map(|now_ms| meter.report(1000.0, now_ms).is_throttled);
        assert_eq!(throttled, [true, true, false]);
    }
}
