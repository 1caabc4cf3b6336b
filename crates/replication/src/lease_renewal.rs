//! Renewing the leader lease before proposals.
//!
//! An idle group sends nothing, so its leader's lease expires, and openraft would reject proposals, perhaps
//! only the first of several batches. Proposals to a leader whose lease is old therefore wait, in order,
//! until a heartbeat has renewed it.
//!
//! The heartbeat does not wait for the followers' disks, so renewals keep up with slow syncs. A leader whose own
//! disk is stalled gives its lease up, and rejects proposals as if it could not reach its followers.
//!
//! A fresh lease also proves that no other replica leads: while it lasts, no majority votes for another
//! one, unless this leader transfers its leadership.

use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use ottla_platform::planted::PlantedBug;
use tokio::time::{Instant, sleep};

use crate::entry::Proposal;
use crate::limits::LEASE;
use crate::partition::Partition;
use crate::ticket::AppendError;

/// If renewing takes longer, the waiting proposals are rejected.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a renewal is checked for success.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

impl Partition {
    /// Hands a proposal to the group, at once if the lease is fresh. Keeps the order of the calls.
    pub(crate) fn submit(&self, proposal: Proposal) -> Result<(), AppendError> {
        if self.state.membership.is_only_voter() {
            return self.submit_now(proposal);
        }
        let must_renew = self.state.lease_queue.submit(
            proposal,
            || self.is_lease_fresh(),
            |proposal| self.submit_now(proposal),
        )?;
        if must_renew {
            let partition = self.clone();
            tokio::spawn(async move { partition.renew_and_submit().await });
        }
        Ok(())
    }

    /// Whether a majority has acknowledged this leader within the last half of the lease. Both records have
    /// to agree: our own, which proves leadership and includes the time for which this machine was
    /// suspended, and openraft's, by which it accepts proposals and which may be updated a moment later.
    fn is_lease_fresh(&self) -> bool {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let voters = now.membership_config.membership().get_joint_config();
        let (me, term) = (self.state.me, now.vote.leader_id.term.0);
        let heard = self
            .state
            .lease_tracker
            .majority_acked_since(term, me, voters);
        let heard_by_openraft = now.last_quorum_acked.map(|it| it.into_inner());
        let boottime = self.state.clock.boottime();
        !self.state.lease_tracker.is_given_up()
            && heard.is_some_and(|it| boottime.saturating_sub(it) < LEASE / 2)
            && heard_by_openraft.is_some_and(|it| it.elapsed() < LEASE / 2)
    }

    /// Whether this replica certainly leads. If so, what it reported just before was up to date; a former
    /// leader that does not know it yet may report old data.
    pub fn is_leader_with_lease(&self) -> bool {
        let hands_over = self.state.leadership.transfer_duration().is_some();
        let is_beyond_doubt =
            self.state.membership.is_only_voter() || self.is_lease_fresh() && !hands_over;
        self.is_leader() && (is_beyond_doubt || PlantedBug::WatermarkOfStaleLeader.is_active())
    }

    /// Like [`Partition::is_leader_with_lease`], but renews the lease if needed, for one second at most.
    pub async fn confirm_leadership(&self) -> bool {
        self.is_leader_with_lease() || self.renew_lease().await && self.is_leader_with_lease()
    }

    async fn renew_and_submit(&self) {
        let renewed = self.renew_lease().await;
        self.state.lease_queue.release(|proposal| {
            if renewed {
                // If openraft rejects the proposal it drops it, which answers its ticket.
                let _ = self.submit_now(proposal);
            } else {
                proposal.reject(AppendError::NotLeader);
            }
        });
    }

    async fn renew_lease(&self) -> bool {
        let deadline = Instant::now() + RENEWAL_TIMEOUT;
        let mut last_heartbeat = None;
        while !self.is_lease_fresh() && self.is_leader() && Instant::now() < deadline {
            let is_due = last_heartbeat.is_none_or(|at: Instant| at.elapsed() > LEASE / 4);
            if is_due && !self.state.lease_tracker.is_given_up() {
                last_heartbeat = Some(Instant::now());
                if self.raft.trigger().heartbeat().await.is_err() {
                    break;
                }
            }
            sleep(POLL_INTERVAL).await;
        }
        self.is_leader() && self.is_lease_fresh()
    }
}
