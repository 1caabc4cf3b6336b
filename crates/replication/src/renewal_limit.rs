//! Limits how many of a broker's groups renew their lease at once.
//!
//! If thousands did so together, the responses would come too late to renew any lease, and all would start again. A
//! limit rises while groups wait and responses are quick, so that a long round trip or a slow disk alone does not hold them up.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use crate::limits::LEASE_MS;

const LIMIT_MIN: usize = 64;
const LIMIT_MAX: usize = 2_048;
/// The limit can double within a round trip, after which a response must still come within half a lease.
const QUICK_RESPONSE: Duration = Duration::from_millis(LEASE_MS / 6);

pub(crate) struct RenewalLimit {
    permits: Semaphore,
    limit: AtomicUsize,
    waiting: AtomicUsize,
}

/// Counts a caller until it has its permit, or gives up.
struct Waiting<'a>(&'a RenewalLimit);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Default for RenewalLimit {
    fn default() -> RenewalLimit {
        RenewalLimit {
            permits: Semaphore::new(LIMIT_MIN),
            limit: AtomicUsize::new(LIMIT_MIN),
            waiting: AtomicUsize::new(0),
        }
    }
}

impl RenewalLimit {
    /// How many renewals wait for their turn.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    pub(crate) async fn acquire(&self) -> SemaphorePermit<'_> {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = Waiting(self);
        let permit = self.permits.acquire().await;
        permit.expect("nobody closes this semaphore")
    }

    /// Returns the permit of a heartbeat that was awaited for this long.
    pub(crate) fn release(&self, permit: SemaphorePermit<'_>, waited: Duration) {
        let change = |next: fn(usize) -> Option<usize>| {
            let changed = self
                .limit
                .try_update(Ordering::Relaxed, Ordering::Relaxed, next);
            changed.is_ok()
        };
        if waited > QUICK_RESPONSE {
            if change(|limit| (limit > LIMIT_MIN).then(|| limit - 1)) {
                permit.forget();
            }
        } else if self.permits.available_permits() == 0
            && change(|limit| (limit < LIMIT_MAX).then(|| limit + 1))
        {
            self.permits.add_permits(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_limit_rises_only_while_it_is_reached_and_responses_are_quick() {
        let renewals = RenewalLimit::default();
        renewals.release(renewals.acquire().await, Duration::ZERO);
        assert_eq!(renewals.permits.available_permits(), LIMIT_MIN);
        let others = renewals
            .permits
            .try_acquire_many(LIMIT_MIN as u32 - 1)
            .unwrap();
        renewals.release(renewals.acquire().await, Duration::ZERO);
        drop(others);
        assert_eq!(renewals.permits.available_permits(), LIMIT_MIN + 1);
        for _ in 0..3 {
            renewals.release(renewals.acquire().await, 2 * QUICK_RESPONSE);
        }
        assert_eq!(renewals.permits.available_permits(), LIMIT_MIN);
    }
}
