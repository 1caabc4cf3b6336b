//! A limit of bytes per second that several tasks share. A pause earns no burst.

use ottla_protocol::token_bucket::TokenBucket;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

pub(crate) struct Throttle {
    bytes_per_second: f64,
    /// The bucket's clock begins here.
    started: Instant,
    /// Lock order: nothing else is locked while it is held.
    bucket: Mutex<TokenBucket>,
}

impl Throttle {
    pub(crate) fn new(bytes_per_second: u64) -> Throttle {
        Throttle {
            bytes_per_second: bytes_per_second.max(1) as f64,
            started: Instant::now(),
            bucket: Mutex::default(),
        }
    }

    /// Waits until the bytes of all earlier calls have had their time.
    pub(crate) async fn take(&self, bytes: usize) {
        let (now, wait) = {
            let mut bucket = self.bucket.lock();
            // The clock is read under the lock, so that the bucket never sees it go back.
            let now = Instant::now();
            bucket.repay(self.bytes_per_second, now - self.started);
            let wait = bucket.debt(self.bytes_per_second);
            bucket.take(bytes as f64);
            (now, wait)
        };
        if !wait.is_zero() {
            sleep_until(now + wait).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_call_waits_for_the_earlier_bytes_even_after_a_pause() {
        let throttle = Throttle::new(1_000);
        tokio::time::advance(Duration::from_secs(60)).await;
        let begun = Instant::now();
        for (bytes, passed_at_seconds) in [(2_000, 0), (1_000, 2), (1, 3)] {
            throttle.take(bytes).await;
            assert_eq!(begun.elapsed().as_secs(), passed_at_seconds);
        }
    }
}
