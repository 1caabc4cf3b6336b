//! Renewing the leader lease before proposals.
//!
//! An idle group sends nothing, so its leader's lease expires, and openraft would reject proposals, perhaps
//! only the first of several batches. Proposals to a leader whose lease is old therefore wait, in order,
//! until a heartbeat has renewed it. That heartbeat usually stays on this broker ([`crate::heartbeat_requests`]).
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
use crate::heartbeat_requests::HeartbeatPurpose;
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
            || self.accepts_proposals(),
            |proposal| self.submit_now(proposal),
        )?;
        if must_renew {
            let partition = self.clone();
            tokio::spawn(async move { partition.renew_and_submit().await });
        }
        Ok(())
    }

    /// Whether openraft will accept proposals for at least half a lease.
    fn accepts_proposals(&self) -> bool {
        let acked = self.raft.metrics().borrow_watched().last_quorum_acked;
        !self.state.lease_tracker.is_given_up()
            && acked.is_some_and(|it| it.into_inner().elapsed() < LEASE / 2)
    }

    /// Whether a majority has acknowledged this leader within the last half of the lease. Only our own record proves that:
    /// it includes the time for which this machine was suspended, and no heartbeat that was answered locally. openraft's
    /// record, which a change of members needs, may be updated a moment later.
    fn is_lease_fresh(&self) -> bool {
        let heard = {
            let metrics = self.raft.metrics();
            let now = metrics.borrow_watched();
            let voters = now.membership_config.membership().get_joint_config();
            let (me, term) = (self.state.me, now.vote.leader_id.term.0);
            self.state
                .lease_tracker
                .majority_acked_since(term, me, voters)
        };
        let boottime = self.state.clock.boottime();
        heard.is_some_and(|it| boottime.saturating_sub(it) < LEASE / 2) && self.accepts_proposals()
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
        if !self.is_leader_with_lease() {
            self.renew_lease(HeartbeatPurpose::ReachFollowers, async |_| ())
                .await;
        }
        self.is_leader_with_lease()
    }

    /// The group keeps its turn until the proposals are committed, because replicating them is most of the work.
    async fn renew_and_submit(&self) {
        let submit = async |is_renewed| {
            let mut applied = self.raft.watch_apply_progress();
            let before = applied.get();
            self.state.lease_queue.release(|proposal| {
                if is_renewed {
                    // If openraft rejects the proposal it drops it, which answers its ticket.
                    let _ = self.submit_now(proposal);
                } else {
                    proposal.reject(AppendError::NotLeader);
                }
            });
            if is_renewed {
                let _ = timeout(HEARTBEAT_INTERVAL, applied.wait_until(|now| *now != before)).await;
            }
        };
        self.renew_lease(HeartbeatPurpose::AdmitProposals, submit)
            .await;
    }

    /// Calls `then` with the outcome. After a success, that is during the group's turn.
    async fn renew_lease(&self, purpose: HeartbeatPurpose, then: impl AsyncFnOnce(bool)) {
        let is_renewed = || match purpose {
            HeartbeatPurpose::AdmitProposals => self.accepts_proposals(),
            HeartbeatPurpose::ReachFollowers => self.is_lease_fresh(),
        };
        let is_needed = || self.is_leader() && !is_renewed();
        let (limit, deadline) = (
            self.state.renewals.of(purpose),
            Instant::now() + RENEWAL_TIMEOUT,
        );
        // openraft publishes its metrics after each response, which our own record has by then.
        let mut metrics = self.raft.metrics();
        for _ in 0..HEARTBEATS_MAX {
            if !is_needed() {
                break;
            }
            let Ok(permit) = timeout_at(deadline, limit.acquire()).await else {
                break;
            };
            let sent_at = Instant::now();
            let may_send = is_needed() && !self.state.lease_tracker.is_given_up();
            if may_send && !self.request_heartbeat(purpose).await {
                break;
            }
            let renewed = async { while is_needed() && metrics.changed().await.is_ok() {} };
            // After the timeout, the next heartbeat follows.
            let _ = timeout(HEARTBEAT_INTERVAL, renewed).await;
            let waited = sent_at.elapsed();
            if self.is_leader() && is_renewed() {
                then(true).await;
                return limit.release(permit, waited);
            }
            limit.release(permit, waited);
        }
        then(self.is_leader() && is_renewed()).await;
    }
}
