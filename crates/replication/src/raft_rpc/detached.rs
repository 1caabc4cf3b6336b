//! Heartbeats to a slow follower, whose responses openraft does not wait for.
//!
//! openraft waits 100 ms for the response to a heartbeat, and sends one at a time. With a longer round trip, no read could
//! be confirmed. Such a heartbeat is therefore answered locally, and the follower's response only goes to the
//! [`LeaseTracker`](crate::lease::LeaseTracker), on which reads rely.
//!
//! openraft must still learn of a higher vote or a shorter log. So a heartbeat is detached only if the same process of the
//! follower has accepted the previous one.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

/// Detached heartbeats in flight to one follower of one group. Further ones are left out.
const IN_FLIGHT_MAX: usize = 16;

/// The state of the heartbeats to one follower.
pub(super) struct DetachedHeartbeats {
    /// The incarnation that accepted the last heartbeat. Lock order: nothing else is locked while it is held.
    accepted_by: Mutex<Option<Uuid>>,
    in_flight: Arc<Semaphore>,
}

impl DetachedHeartbeats {
    pub(super) fn new() -> DetachedHeartbeats {
        DetachedHeartbeats {
            accepted_by: Mutex::default(),
            in_flight: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
        }
    }

    /// Whether the next heartbeat to this incarnation of the follower may be detached.
    pub(super) fn are_allowed(&self, incarnation: Uuid) -> bool {
        *self.accepted_by.lock() == Some(incarnation)
    }

    /// `None` if too many heartbeats are in flight.
    pub(super) fn begin(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.in_flight).try_acquire_owned().ok()
    }

    /// Records the outcome of any heartbeat.
    pub(super) fn record(&self, incarnation: Uuid, is_accepted: bool) {
        *self.accepted_by.lock() = is_accepted.then_some(incarnation);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openraft_sees_the_first_response_of_a_process_and_the_one_after_a_failure() {
        let (heartbeats, first, restarted) = (DetachedHeartbeats::new(), Uuid::nil(), Uuid::max());
        assert!(!heartbeats.are_allowed(first));
        heartbeats.record(first, true);
        assert!(heartbeats.are_allowed(first) && !heartbeats.are_allowed(restarted));
        heartbeats.record(first, false);
        assert!(!heartbeats.are_allowed(first));
    }

    #[test]
    fn the_heartbeats_in_flight_are_limited() {
        let heartbeats = DetachedHeartbeats::new();
        let in_flight = Vec::from_iter(std::iter::from_fn(|| heartbeats.begin()));
        assert_eq!(in_flight.len(), IN_FLIGHT_MAX);
        drop(in_flight);
        assert!(heartbeats.begin().is_some());
    }
}
