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
//!
//! On a slow network every acknowledgement is older than a lease when it arrives. It still proves that this replica led
//! when the request was sent. So a read waits for the acknowledgement of a request that is not much older than the read,
//! which takes one round trip.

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

/// The waiting proposals are rejected after this many heartbeats without success, which take about a second, and after
/// as many more as fit into these round trips of a slow network, ...
const HEARTBEATS_MAX: u128 = 5;
const ROUND_TRIPS_MAX: u32 = 3;
/// ... or after this time, if other groups have delayed the heartbeats.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a renewal waits for the followers before it sends another heartbeat. A later response would not make
/// openraft's lease fresh.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(LEASE_MS / 2);

/// A point in time on this broker, at which a replica may have been the leader.
#[derive(Debug, Clone, Copy)]
pub struct Moment(Duration);

/// What a renewal waits for.
#[derive(Clone, Copy)]
enum RenewalGoal {
    AdmitProposals,
    Confirm(Moment),
}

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

    /// Whether a majority has acknowledged a request that was sent at most half a lease before `moment`. Only our own record
    /// proves that: it includes the time for which this machine was suspended, and no heartbeat that was answered locally.
    fn lease_covers(&self, moment: Moment) -> bool {
        let heard = {
            let metrics = self.raft.metrics();
            let now = metrics.borrow_watched();
            let voters = now.membership_config.membership().get_joint_config();
            let (me, term) = (self.state.me, now.vote.leader_id.term.0);
            self.state
                .lease_tracker
                .majority_acked_since(term, me, voters)
        };
        let relied_on = if PlantedBug::LeaseNotPromised.is_active() {
            self.state.delays.bounds().max
        } else {
            LEASE / 2
        };
        !self.state.lease_tracker.is_given_up()
            && heard.is_some_and(|it| moment.0.saturating_sub(it) < relied_on)
    }

    /// The present moment.
    pub fn now(&self) -> Moment {
        Moment(self.state.clock.boottime())
    }

    /// Whether this replica certainly leads. If so, what it reported just before was up to date; a former
    /// leader that does not know it yet may report old data.
    pub fn is_leader_with_lease(&self) -> bool {
        self.was_leader_at(self.now())
    }

    /// Whether this replica leads as far as it knows, and certainly had no successor at that moment. If so, it knows all that
    /// was committed until then, and may respond to a request that had arrived by then.
    pub fn was_leader_at(&self, moment: Moment) -> bool {
        let hands_over = self.state.leadership.transfer_duration().is_some();
        let is_beyond_doubt =
            self.state.membership.is_only_voter() || self.lease_covers(moment) && !hands_over;
        self.is_leader() && (is_beyond_doubt || PlantedBug::WatermarkOfStaleLeader.is_active())
    }

    /// Whether this replica certainly led at the time of the call. Asks the followers if needed.
    pub async fn confirm_leadership(&self) -> bool {
        self.confirm_leadership_at(self.now()).await
    }

    /// Like [`Partition::was_leader_at`], but asks the followers if needed. One round trip confirms all earlier moments.
    pub async fn confirm_leadership_at(&self, moment: Moment) -> bool {
        if self.was_leader_at(moment) {
            return true;
        }
        self.renew_lease(RenewalGoal::Confirm(moment), async |_| ())
            .await;
        self.was_leader_at(moment)
    }

    /// Renews openraft's lease if needed. Returns whether it accepts proposals.
    pub(crate) async fn admit_proposals(&self) -> bool {
        if self.state.membership.is_only_voter() {
            return true;
        }
        self.renew_lease(RenewalGoal::AdmitProposals, async |_| ())
            .await;
        self.accepts_proposals()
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
        self.renew_lease(RenewalGoal::AdmitProposals, submit).await;
    }

    /// Calls `then` with the outcome. After a success, that is during the group's turn.
    async fn renew_lease(&self, goal: RenewalGoal, then: impl AsyncFnOnce(bool)) {
        let purpose = match goal {
            RenewalGoal::AdmitProposals => HeartbeatPurpose::AdmitProposals,
            RenewalGoal::Confirm(_) => HeartbeatPurpose::ReachFollowers,
        };
        let is_renewed = || match goal {
            RenewalGoal::AdmitProposals => self.accepts_proposals(),
            RenewalGoal::Confirm(moment) => self.lease_covers(moment),
        };
        let is_needed = || self.is_leader() && !is_renewed();
        let (limit, deadline) = (
            self.state.renewals.of(purpose),
            Instant::now() + self.state.delays.at_least(RENEWAL_TIMEOUT),
        );
        // openraft publishes its metrics after each response, which our own record has by then.
        let mut metrics = self.raft.metrics();
        let round_trips = self.state.delays.excess() * ROUND_TRIPS_MAX;
        for _ in 0..HEARTBEATS_MAX + round_trips.as_millis() / HEARTBEAT_INTERVAL.as_millis() {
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
            let renewed = async {
                loop {
                    let acked = self.state.lease_tracker.detached_acks.notified();
                    if !is_needed() {
                        return;
                    }
                    tokio::select! {
                        biased;
                        changed = metrics.changed() => if changed.is_err() { return },
                        () = acked => {}
                    }
                }
            };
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
