//! Limits how many of a broker's groups renew their lease at once.
//!
//! If thousands did so together, the responses would come too late to renew any lease, and all would start again. A
//! limit rises while groups wait and responses are quick, so that a long round trip or a slow disk alone does not hold them up.
//!
//! Writes to idle partitions wait here, so this module also detects a backlog of writes for `raft_rpc/commit_delay.rs`.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};

use crate::heartbeat_requests::HeartbeatPurpose;
use crate::limits::LEASE_MS;

const LIMIT_MIN: usize = 64;
const LIMIT_MAX: usize = 2_048;
/// The limit can double within a round trip, after which a response must still come within half a lease.
const QUICK_RESPONSE: Duration = Duration::from_millis(LEASE_MS / 6);

/// A heartbeat that is answered locally takes longer only if many other tasks are ready to run.
const QUICK_LOCAL_RESPONSE: Duration = Duration::from_millis(5);

/// A backlog begins when this many groups wait. A shorter queue is gone within a fraction of a second.
pub(crate) const BACKLOG_MIN: usize = 8 * LIMIT_MIN;
/// It ends this long after that queue has become empty, because clients then send their next requests and their retries.
pub(crate) const BACKLOG_LINGER: Duration = Duration::from_millis(500);
/// After a backlog, this many of the tasks that have yielded to it continue in each interval, so that they do not all get ahead
/// of the next writes.
const RESUMED_PER_INTERVAL: usize = 16;
const RESUME_INTERVAL: Duration = Duration::from_millis(5);

/// A limit for each purpose.
pub(crate) struct RenewalLimits {
    admit_proposals: RenewalLimit,
    reach_followers: RenewalLimit,
    resuming: Semaphore,
}

impl Default for RenewalLimits {
    fn default() -> RenewalLimits {
        RenewalLimits {
            admit_proposals: RenewalLimit::new(QUICK_LOCAL_RESPONSE),
            reach_followers: RenewalLimit::new(QUICK_RESPONSE),
            resuming: Semaphore::new(RESUMED_PER_INTERVAL),
        }
    }
}

impl RenewalLimits {
    pub(crate) fn of(&self, purpose: HeartbeatPurpose) -> &RenewalLimit {
        match purpose {
            HeartbeatPurpose::AdmitProposals => &self.admit_proposals,
            HeartbeatPurpose::ReachFollowers => &self.reach_followers,
        }
    }

    /// How many renewals wait for their turn.
    pub(crate) fn waiting(&self) -> usize {
        let limits = [&self.admit_proposals, &self.reach_followers];
        let each = limits.iter().map(|it| it.waiting.load(Ordering::Relaxed));
        each.sum()
    }

    pub(crate) fn has_write_backlog(&self) -> bool {
        let writes = &self.admit_proposals;
        let is_recent = |emptied: Instant| emptied.elapsed() < BACKLOG_LINGER;
        writes.has_backlog.load(Ordering::Relaxed)
            || writes.backlog_emptied_at.lock().is_some_and(is_recent)
    }

    /// Waits until the backlog of writes has ended, which may never happen.
    pub(crate) async fn yield_to_writes(&self) {
        let _turn = self.resuming.acquire().await;
        loop {
            sleep(RESUME_INTERVAL).await;
            if !self.has_write_backlog() {
                return;
            }
        }
    }
}

pub(crate) struct RenewalLimit {
    permits: Semaphore,
    limit: AtomicUsize,
    waiting: AtomicUsize,
    has_backlog: AtomicBool,
    backlog_emptied_at: Mutex<Option<Instant>>,
    quick_response: Duration,
}

/// Counts a caller until it has its permit, or gives up.
struct Waiting<'a>(&'a RenewalLimit);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if self.0.waiting.fetch_sub(1, Ordering::AcqRel) == 1
            && self.0.has_backlog.swap(false, Ordering::Relaxed)
        {
            *self.0.backlog_emptied_at.lock() = Some(Instant::now());
        }
    }
}

impl RenewalLimit {
    fn new(quick_response: Duration) -> RenewalLimit {
        RenewalLimit {
            permits: Semaphore::new(LIMIT_MIN),
            limit: AtomicUsize::new(LIMIT_MIN),
            waiting: AtomicUsize::new(0),
            has_backlog: AtomicBool::new(false),
            backlog_emptied_at: Mutex::default(),
            quick_response,
        }
    }

    pub(crate) async fn acquire(&self) -> SemaphorePermit<'_> {
        if self.waiting.fetch_add(1, Ordering::AcqRel) + 1 >= BACKLOG_MIN {
            self.has_backlog.store(true, Ordering::Relaxed);
        }
        let _waiting = Waiting(self);
        let permit = self.permits.acquire().await;
        permit.expect("nobody closes this semaphore")
    }

    /// Returns the permit of a heartbeat that was awaited for this long.
    pub(crate) fn release(&self, permit: SemaphorePermit<'_>, waited: Duration) {
        let change = |next: fn(usize) -> Option<usize>| {
            let changed = self
                .limit
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, next);
            changed.is_ok()
        };
        if waited > self.quick_response {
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
impl RenewalLimits {
    /// Each element keeps one write waiting until it is dropped.
    pub(crate) fn waiting_writes(&self, count: usize) -> Vec<impl Sized> {
        self.admit_proposals.permits.forget_permits(LIMIT_MAX);
        let wait = |_| {
            let mut write = Box::pin(self.admit_proposals.acquire());
            assert!(futures::FutureExt::now_or_never(&mut write).is_none());
            write
        };
        (0..count).map(wait).collect()
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_backlog_begins_with_a_long_queue_and_ends_soon_after_that_is_empty() {
        let renewals = RenewalLimits::default();
        let first = renewals.waiting_writes(BACKLOG_MIN - 1);
        assert!(!renewals.has_write_backlog());
        let last = renewals.waiting_writes(1);
        drop(first);
        sleep(BACKLOG_LINGER).await;
        assert!(renewals.has_write_backlog());
        drop(last);
        sleep(BACKLOG_LINGER / 2).await;
        assert!(renewals.has_write_backlog());
        // A short queue does not extend it.
        drop(renewals.waiting_writes(1));
        sleep(BACKLOG_LINGER / 2).await;
        assert!(!renewals.has_write_backlog());
    }

    #[tokio::test(start_paused = true)]
    async fn tasks_that_have_yielded_continue_a_few_at_a_time() {
        let (renewals, begun) = (RenewalLimits::default(), Instant::now());
        join_all((0..3 * RESUMED_PER_INTERVAL).map(|_| renewals.yield_to_writes())).await;
        assert_eq!(begun.elapsed(), 3 * RESUME_INTERVAL);
    }

    #[tokio::test]
    async fn the_limit_rises_only_while_it_is_reached_and_responses_are_quick() {
        let renewals = RenewalLimit::new(QUICK_RESPONSE);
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
