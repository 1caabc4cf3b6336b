//! Whether an election that this replica takes part in is still under way.
//!
//! An election takes five syncs in a row, and a new one voids it. While one is under way, the replica therefore neither
//! campaigns nor grants pre-votes. No timeout could tell a slow election from a failed one, so the replica goes by what
//! it is waiting for, and by how long its own disk took. With fast disks, that adds a few milliseconds to a retry.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::ReplicaState;

/// After saving a vote, a replica waits this many times as long for the next step of the election. That step takes
/// one sync, which may first have to wait for another.
const PATIENCE_FACTOR: u32 = 4;
const PATIENCE_MAX: Duration = Duration::from_secs(10);

/// Lock order: nothing else is locked while it is held.
#[derive(Debug, Default)]
pub(crate) struct ElectionProgress(Mutex<Steps>);

#[derive(Debug, Default)]
struct Steps {
    is_saving_vote: bool,
    /// This replica's vote requests that have no response yet.
    vote_requests: usize,
    /// On the monotonic clock.
    next_step_due: Duration,
}

impl ElectionProgress {
    /// openraft saves one vote at a time, and handles nothing else for the group meanwhile.
    pub(crate) fn begin_saving_vote(&self) {
        self.0.lock().is_saving_vote = true;
    }

    pub(crate) fn end_saving_vote(&self, started: Duration, now: Duration) {
        let patience = now.saturating_sub(started).saturating_mul(PATIENCE_FACTOR);
        let mut steps = self.0.lock();
        steps.is_saving_vote = false;
        steps.next_step_due = now + patience.min(PATIENCE_MAX);
    }

    pub(crate) fn is_saving_vote(&self) -> bool {
        self.0.lock().is_saving_vote
    }

    /// Counts a vote request until the result is dropped.
    pub(crate) fn track_vote_request(self: &Arc<Self>) -> PendingVoteRequest {
        self.0.lock().vote_requests += 1;
        PendingVoteRequest(Arc::clone(self))
    }

    /// `is_established`: the term of the last saved vote has a leader whose first entry is committed.
    fn is_pending(&self, is_established: bool, now: Duration) -> bool {
        let steps = self.0.lock();
        let waits_for_others = steps.vote_requests > 0 || now < steps.next_step_due;
        steps.is_saving_vote || !is_established && waits_for_others
    }
}

pub(crate) struct PendingVoteRequest(Arc<ElectionProgress>);

impl Drop for PendingVoteRequest {
    fn drop(&mut self) {
        self.0.0.lock().vote_requests -= 1;
    }
}

impl ReplicaState {
    pub(crate) fn is_election_pending(&self) -> bool {
        let is_established = self.leadership.current().is_established;
        self.election
            .is_pending(is_established, self.clock.monotonic())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    #[test]
    fn a_replica_waits_for_an_election_in_proportion_to_its_own_sync() {
        for (sync_ms, patience_ms) in [(2, 8), (600, 2_400), (60_000, 10_000)] {
            let election = ElectionProgress::default();
            election.begin_saving_vote();
            assert!(election.is_pending(true, ms(sync_ms)));
            election.end_saving_vote(ms(0), ms(sync_ms));
            assert!(election.is_pending(false, ms(sync_ms + patience_ms - 1)));
            assert!(!election.is_pending(false, ms(sync_ms + patience_ms)));
            assert!(!election.is_pending(true, ms(sync_ms)));
        }
    }

    #[test]
    fn a_candidate_waits_for_every_response_unless_there_is_a_leader() {
        let election = Arc::<ElectionProgress>::default();
        let (one, other) = (election.track_vote_request(), election.track_vote_request());
        drop(one);
        assert!(election.is_pending(false, ms(9_000)) && !election.is_pending(true, ms(9_000)));
        drop(other);
        assert!(!election.is_pending(false, ms(9_000)));
    }
}
