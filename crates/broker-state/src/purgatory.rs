//! The fetch purgatory: fetches that are waiting for records.
//!
//! A fetch with fewer than `min_bytes` waits until one of *its* partitions changes, its timeout expires, or the
//! broker stops. It is woken by events only, without polling.

use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use ottla_replication::PartitionWaiter;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

#[derive(Default)]
pub struct Purgatory {
    waiting_fetches: AtomicUsize,
    stopped: AtomicBool,
    stop: Notify,
}

impl Purgatory {
    pub fn waiting_count(&self) -> usize {
        self.waiting_fetches.load(Ordering::Relaxed)
    }

    /// Completes all fetches, waiting and future ones, with the records that are available.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::Release);
        self.stop.notify_waiters();
    }

    pub fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Calls `is_ready` immediately, and again whenever `waiter` is woken, until it returns true. False at the
    /// deadline or at shutdown.
    pub async fn wait(
        &self,
        waiter: &PartitionWaiter,
        deadline: Instant,
        mut is_ready: impl FnMut() -> bool,
    ) -> bool {
        let _counted = Counted::new(&self.waiting_fetches);
        // Created before the flag is read, so that a stop in between is not missed.
        let mut stop = pin!(self.stop.notified());
        let mut timeout = pin!(sleep_until(deadline));
        while !is_ready() {
            if self.is_stopped() {
                return false;
            }
            tokio::select! {
                () = waiter.wait_for_progress() => {}
                () = &mut timeout => return false,
                () = &mut stop => return false,
            }
        }
        true
    }
}

/// Increments a counter for its lifetime.
struct Counted<'a>(&'a AtomicUsize);

impl<'a> Counted<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::Relaxed);
        Counted(count)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
