//! Confirms that a leader still leads, for reads that must be up to date.
//!
//! An idle group sends nothing, so its leader's lease expires. A write needs no lease, because only the followers can commit
//! it. A read sends a heartbeat, which does not wait for the followers' disks. A leader whose own disk is stalled gives its
//! lease up.
//!
//! A fresh lease proves that no other replica leads: while it lasts, no majority votes for another
//! one, unless this leader transfers its leadership.
//!
//! On a slow network every acknowledgement is older than a lease when it arrives. It still proves that this replica led
//! when the request was sent. So a read waits for the acknowledgement of a request that is not much older than the read,
//! which takes one round trip.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use ottla_platform::planted::PlantedBug;
use tokio::time::{Instant, timeout, timeout_at};

use crate::limits::{LEASE, LEASE_MS};
use crate::partition::Partition;

/// A renewal fails after this many heartbeats without success, which take about a second, and after
/// as many more as fit into these round trips of a slow network, ...
const HEARTBEATS_MAX: u128 = 5;
const ROUND_TRIPS_MAX: u32 = 3;
/// ... or after this time, if other groups have delayed the heartbeats.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a renewal waits for the followers before it sends another heartbeat.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(LEASE_MS / 2);

/// A point in time on this broker, at which a replica may have been the leader.
#[derive(Debug, Clone, Copy)]
pub struct Moment(Duration);

impl Partition {
    /// When the latest request was sent that a majority has acknowledged. Unlike openraft's record, that includes direct
    /// appends and the time for which this machine was suspended, and no heartbeat that was answered locally.
    fn acknowledged_at(&self) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let voters = now.membership_config.membership().get_joint_config();
        let (me, term) = (self.state.me, now.vote.leader_id.term.0);
        let tracker = &self.state.lease_tracker;
        tracker
            .majority_acked_since(term, me, voters)
            .filter(|_| !tracker.is_given_up())
    }

    /// Whether a majority has acknowledged a request that was sent at most half a lease before `moment`.
    fn lease_covers(&self, moment: Moment) -> bool {
        let relied_on = if PlantedBug::LeaseNotPromised.is_active() {
            self.state.delays.bounds().max
        } else {
            LEASE / 2
        };
        self.acknowledged_at()
            .is_some_and(|it| moment.0.saturating_sub(it) < relied_on)
    }

    /// Whether this replica has been elected, and a majority is still bound by its promise to it.
    pub(crate) fn leads_with_majority(&self) -> bool {
        let is_recent = |it: Duration| self.now().0.saturating_sub(it) < LEASE;
        self.state.leadership.current().leader == Some(self.state.me)
            && (self.state.membership.is_only_voter()
                || self.acknowledged_at().is_some_and(is_recent))
    }

    /// Whether a proposal has a chance to be committed, as far as this leader knows.
    pub(crate) fn accepts_proposals(&self) -> bool {
        let state = &self.state;
        let is_heard = || state.leadership.reaches_majority() || self.leads_with_majority();
        !state.lease_tracker.is_given_up() && is_heard() || state.membership.is_only_voter()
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
        self.renew_lease(moment).await;
        self.was_leader_at(moment)
    }

    async fn renew_lease(&self, moment: Moment) {
        let is_needed = || self.is_leader() && !self.lease_covers(moment);
        let limit = &self.state.renewals;
        let deadline = Instant::now() + self.state.delays.at_least(RENEWAL_TIMEOUT);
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
            if may_send && !self.request_heartbeat().await {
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
            limit.release(permit, sent_at.elapsed());
        }
    }
}
