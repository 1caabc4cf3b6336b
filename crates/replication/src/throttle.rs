//! Replication quotas (KIP-73): how fast replicas that are not in sync may catch up.
//!
//! A broker has two rates: for what it sends as a leader, and for what it receives as a follower. Topic
//! settings name the replicas that are throttled on either side. In-sync replicas are never throttled. It
//! is always the leader that waits, before it sends, because requests in flight count against the limit
//! that all groups share for that broker.
//!
//! The request for a follower's quota has the number of bytes. Without a body, it asks whether a new replica has
//! [room](crate::room) to copy. Both are answered with the time to wait.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use ottla_platform::clock::Clock;
use ottla_protocol::token_bucket::TokenBucket;
use ottla_protocol::types::NodeId;
use parking_lot::{Mutex, RwLock};
use tokio::time::sleep;

use crate::group_leaders::GroupLeaders;
use crate::transport::{PeerConnection, PeerRequestKind};

/// How long a wait may last before the quota is checked again: rates can be changed or removed.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// How far a sender may be ahead of its rate before it has to wait.
const AHEAD_MAX: Duration = Duration::from_secs(1);

/// The replicas of a partition that are throttled by topic settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionThrottle {
    /// `leader.replication.throttled.replicas`: throttled when they send.
    pub leaders: ReplicaSelection,
    /// `follower.replication.throttled.replicas`: throttled when they receive.
    pub followers: ReplicaSelection,
    /// The replicas that the balancer is adding, which have a rate of their own.
    pub paced: Vec<NodeId>,
}

/// A selection of a partition's replicas, by their brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaSelection {
    All,
    Brokers(Vec<NodeId>),
}

impl Default for ReplicaSelection {
    /// No replicas.
    fn default() -> ReplicaSelection {
        ReplicaSelection::Brokers(Vec::new())
    }
}

impl ReplicaSelection {
    fn contains(&self, node: NodeId) -> bool {
        match self {
            ReplicaSelection::All => true,
            ReplicaSelection::Brokers(nodes) => nodes.contains(&node),
        }
    }
}

/// The replication quotas of a broker, in bytes per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ThrottleRates {
    /// `leader.replication.throttled.rate`.
    pub leader: u64,
    /// `follower.replication.throttled.rate`.
    pub follower: u64,
    /// `ottla.balance.bytes.per.second`.
    pub balance: u64,
}

/// The usage of this broker's replication quotas.
pub(crate) struct ReplicationQuotas {
    clock: Arc<dyn Clock>,
    leaders: Arc<GroupLeaders>,
    leader_quota: Mutex<Quota>,
    follower_quota: Mutex<Quota>,
    balance_quota: Mutex<Quota>,
}

impl ReplicationQuotas {
    /// Starts without limits.
    pub(crate) fn new(clock: Arc<dyn Clock>, leaders: Arc<GroupLeaders>) -> ReplicationQuotas {
        ReplicationQuotas {
            clock,
            leaders,
            leader_quota: Mutex::default(),
            follower_quota: Mutex::default(),
            balance_quota: Mutex::default(),
        }
    }

    pub(crate) fn set_rates(&self, rates: ThrottleRates) {
        self.leader_quota.lock().rate = rates.leader;
        self.follower_quota.lock().rate = rates.follower;
        self.balance_quota.lock().rate = rates.balance;
    }

    /// Handles a leader's request to send `bytes` to this follower: returns how long it has to wait, in
    /// milliseconds.
    pub(crate) fn handle_request(&self, body: &[u8]) -> Option<Bytes> {
        let bytes = u64::from_be_bytes(body.try_into().ok()?);
        let passed = self
            .follower_quota
            .lock()
            .try_pass(bytes, self.clock.monotonic());
        Some(encode_wait(passed.err().unwrap_or_default().min(WAIT_MAX)))
    }

    fn is_in_sync(&self, group: u64, node: NodeId) -> bool {
        let leader = self.leaders.get(group);
        leader.is_none_or(|leader| leader.in_sync.contains(&node))
    }
}

fn encode_wait(wait: Duration) -> Bytes {
    // Rounded up: a leader that comes too early has to ask again.
    let wait_ms = u32::try_from(wait.as_micros().div_ceil(1000)).unwrap_or(u32::MAX);
    Bytes::copy_from_slice(&wait_ms.to_be_bytes())
}

/// The response to a leader that asks whether a new replica has room.
pub(crate) fn room_response(is_paused: bool) -> Bytes {
    encode_wait(if is_paused { WAIT_MAX } else { Duration::ZERO })
}

/// Throttles what a group's leader on this broker sends.
#[derive(Clone)]
pub(crate) struct ReplicationThrottle {
    pub(crate) group: u64,
    pub(crate) me: NodeId,
    pub(crate) throttled: Arc<RwLock<PartitionThrottle>>,
    pub(crate) quotas: Arc<ReplicationQuotas>,
}

impl ReplicationThrottle {
    /// Waits until both quotas allow to send `bytes` to a follower.
    pub(crate) async fn wait_for_quota(&self, link: &PeerConnection, follower: NodeId, bytes: u64) {
        while let Err(wait) = self.use_leader_quota(follower, bytes) {
            sleep(wait).await;
        }
        while let Err(wait) = self.request_follower_quota(link, follower, bytes).await {
            sleep(wait).await;
        }
    }

    /// Waits until a new replica has room for more records.
    pub(crate) async fn wait_for_room(&self, link: &PeerConnection) {
        while let Err(wait) = self.ask(link, Vec::new()).await {
            sleep(wait).await;
        }
    }

    fn use_leader_quota(&self, follower: NodeId, bytes: u64) -> Result<(), Duration> {
        let quota = {
            let throttled = self.throttled.read();
            let of_balancer = throttled
                .paced
                .contains(&follower)
                .then_some(&self.quotas.balance_quota);
            of_balancer.or(throttled
                .leaders
                .contains(self.me)
                .then_some(&self.quotas.leader_quota))
        };
        let Some(quota) = quota.filter(|_| !self.is_in_sync(follower)) else {
            return Ok(());
        };
        let now = self.quotas.clock.monotonic();
        let passed = quota.lock().try_pass(bytes, now);
        passed.map_err(|wait| wait.min(WAIT_MAX))
    }

    async fn request_follower_quota(
        &self,
        link: &PeerConnection,
        follower: NodeId,
        bytes: u64,
    ) -> Result<(), Duration> {
        let is_throttled = self.throttled.read().followers.contains(follower);
        if !is_throttled || self.is_in_sync(follower) {
            return Ok(());
        }
        let body = vec![Bytes::copy_from_slice(&bytes.to_be_bytes())];
        self.ask(link, body).await
    }

    /// If the follower does not answer, the leader does not wait: sending would fail too, or the follower
    /// does not know the request.
    async fn ask(&self, link: &PeerConnection, body: Vec<Bytes>) -> Result<(), Duration> {
        let asked = link.request(PeerRequestKind::Quota, self.group, body).await;
        match asked.ok().and_then(|mut answer| answer.try_get_u32().ok()) {
            None | Some(0) => Ok(()),
            Some(wait_ms) => Err(Duration::from_millis(wait_ms.into())),
        }
    }

    fn is_in_sync(&self, follower: NodeId) -> bool {
        self.quotas.is_in_sync(self.group, follower)
    }
}

/// A rate, and how far it has been exceeded. One second's worth may pass at once, and a request that is
/// allowed to pass does so as a whole.
struct Quota {
    /// In bytes per second; [`u64::MAX`]: unlimited.
    rate: u64,
    /// Its debt is the bytes that passed ahead of the rate. It saves no tokens, so that a new rate changes at
    /// once how many bytes may be ahead.
    bucket: TokenBucket,
}

impl Default for Quota {
    fn default() -> Quota {
        Quota {
            rate: u64::MAX,
            bucket: TokenBucket::default(),
        }
    }
}

impl Quota {
    /// Lets `bytes` pass, or returns how long to wait.
    fn try_pass(&mut self, bytes: u64, now: Duration) -> Result<(), Duration> {
        if self.rate == u64::MAX {
            self.bucket = TokenBucket::default();
            return Ok(());
        }
        let rate = self.rate as f64;
        self.bucket.repay(rate, now);
        if self.rate == 0 {
            return Err(Duration::MAX);
        }
        let wait = self.bucket.debt(rate).saturating_sub(AHEAD_MAX);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.bucket.take(bytes as f64);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn quota(rate: u64) -> Quota {
        Quota {
            rate,
            ..Quota::default()
        }
    }

    #[test]
    fn exceeding_the_rate_delays_the_next_request() {
        let mut quota = quota(100);
        let second = Duration::from_secs(1);
        assert_eq!(quota.try_pass(250, second), Ok(()));
        assert_eq!(quota.try_pass(1, second), Err(Duration::from_millis(1500)));
        assert_eq!(
            quota.try_pass(1, 2 * second),
            Err(Duration::from_millis(500))
        );
        assert_eq!(quota.try_pass(1, Duration::from_millis(2500)), Ok(()));
    }

    #[test]
    fn a_rate_of_zero_blocks_everything_and_no_rate_nothing() {
        let mut quota = quota(0);
        let wait = quota.try_pass(1, Duration::from_secs(9)).unwrap_err();
        assert!(wait >= WAIT_MAX);
        quota.rate = u64::MAX;
        assert_eq!(quota.try_pass(u64::MAX, Duration::ZERO), Ok(()));
        // What passed without a limit does not count against a later one.
        quota.rate = 1;
        assert_eq!(quota.try_pass(1, Duration::ZERO), Ok(()));
    }

    #[test]
    fn a_new_rate_applies_to_the_bytes_that_are_ahead() {
        let mut quota = quota(100);
        assert_eq!(quota.try_pass(300, Duration::ZERO), Ok(()));
        quota.rate = 50;
        assert_eq!(
            quota.try_pass(1, Duration::ZERO),
            Err(Duration::from_secs(5))
        );
        quota.rate = 300;
        assert_eq!(quota.try_pass(1, Duration::ZERO), Ok(()));
    }

    proptest! {
        /// Waiting for the returned time is enough, and no more passes than the rate allows, plus one
        /// second's worth and one request.
        #[test]
        fn the_rate_is_not_exceeded(rate in 1_u64..1_000_000, sizes in proptest::collection::vec(1_u64..100_000, 1..100)) {
            let mut quota = quota(rate);
            let (mut now, mut passed) = (Duration::ZERO, 0);
            for size in sizes {
                while let Err(wait) = quota.try_pass(size, now) {
                    now += wait + Duration::from_nanos(1);
                }
                let allowed = (now.as_secs_f64() + 1.0) * rate as f64;
                prop_assert!(passed as f64 <= allowed + 1.0, "{passed} in {now:?}");
                passed += size;
            }
        }
    }
}
