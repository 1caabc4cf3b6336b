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
use tokio::time::{Instant, timeout, timeout_at};

use crate::entry::Proposal;
use crate::limits::{LEASE, LEASE_MS};
use crate::partition::Partition;
use crate::ticket::AppendError;

/// The waiting proposals are rejected after this many heartbeats without success, which take about a second, ...
const HEARTBEATS_MAX: usize = 5;
/// ... or after this time, if other groups have delayed the heartbeats.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a renewal waits for the followers before it sends another heartbeat. A later response would not make the
/// lease fresh.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(LEASE_MS / 2);

impl Partition {
    /// Hands a proposal to the group, at once if the lease is fresh. Keeps the order of the calls.
    pub(crate) fn submit(&self, mut proposal: Proposal) -> Result<(), AppendError> {
        proposal.hold(self.take_raft_turn());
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

    /// Like [`Partition::is_leader_with_lease`], but renews the lease if needed.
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
        let is_needed = || self.is_leader() && !self.is_lease_fresh();
        // openraft publishes its metrics after each response, which our own record has by then.
        let mut metrics = self.raft.metrics();
        for _ in 0..HEARTBEATS_MAX {
            if !is_needed() {
                break;
            }
            let Ok(permit) = timeout_at(deadline, self.state.renewals.acquire()).await else {
                break;
            };
            let sent_at = Instant::now();
            let may_send = is_needed() && !self.state.lease_tracker.is_given_up();
            if may_send && self.raft.trigger().heartbeat().await.is_err() {
                break;
            }
            let renewed = async { while is_needed() && metrics.changed().await.is_ok() {} };
            // After the timeout, the next heartbeat follows.
            let _ = timeout(HEARTBEAT_INTERVAL, renewed).await;
            self.state.renewals.release(permit, sent_at.elapsed());
        }
        self.is_leader() && self.is_lease_fresh()
    }
}
