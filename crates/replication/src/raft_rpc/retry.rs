//! How long a leader waits before it tries again to reach a follower.
//!
//! Every group retries for itself, so the delays grow with the number of groups. Otherwise thousands of them would keep a
//! core busy while a broker is down or opens its replicas. The group monitor ends the delays when a broker returns.

use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::types::NodeId;

use crate::witness::IsDead;

/// Returns the number of replicas on this broker.
pub(crate) type ReplicaCount = Arc<dyn Fn() -> usize + Send + Sync>;

/// A dead broker is tried again after this delay for each replica on this broker, within the limits that follow.
const DELAY_PER_REPLICA: Duration = Duration::from_millis(3);
const DEAD_DELAY_MIN: Duration = Duration::from_millis(320);
const DEAD_DELAY_MAX: Duration = Duration::from_secs(60);
/// A live broker that has not opened its replica yet is soon tried again. The delay doubles up to a limit, ...
const FIRST_DELAY: Duration = Duration::from_millis(10);
const DOUBLED_DELAY_MAX: Duration = Duration::from_millis(320);
/// ... but is at least this for each group that waits for a live broker, which limits the rate of all retries.
const DELAY_PER_WAITING_GROUP: Duration = Duration::from_millis(1);
const LIVE_DELAY_MAX: Duration = Duration::from_secs(10);

/// Counts the groups that wait for a live broker: each holds a reference.
#[derive(Default)]
pub(crate) struct WaitingGroups(Arc<()>);

/// What the retries of a broker's groups have in common.
#[derive(Clone)]
pub(crate) struct RetryDelays {
    pub(crate) is_dead: IsDead,
    pub(crate) replica_count: ReplicaCount,
    pub(crate) waiting: Arc<WaitingGroups>,
}

impl RetryDelays {
    /// The delays before the retries of one group. The group counts as waiting until the result is dropped.
    pub(super) fn of(self, broker: NodeId) -> impl Iterator<Item = Duration> + Send {
        (0..).scan(None, move |counted, retries| {
            if (self.is_dead)(broker) {
                *counted = None;
                return Some(delay_for_dead_broker((self.replica_count)()));
            }
            let counted = counted.get_or_insert_with(|| Arc::clone(&self.waiting.0));
            Some(delay_for_live_broker(
                retries,
                Arc::strong_count(counted) - 1,
            ))
        })
    }
}

fn times(delay: Duration, count: usize) -> Duration {
    delay.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}

fn delay_for_dead_broker(replicas: usize) -> Duration {
    times(DELAY_PER_REPLICA, replicas).clamp(DEAD_DELAY_MIN, DEAD_DELAY_MAX)
}

fn delay_for_live_broker(retries: u32, waiting: usize) -> Duration {
    let doubled = FIRST_DELAY.saturating_mul(2_u32.saturating_pow(retries));
    let shared = times(DELAY_PER_WAITING_GROUP, waiting).min(LIVE_DELAY_MAX);
    doubled.min(DOUBLED_DELAY_MAX).max(shared)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIVE: NodeId = NodeId(1);
    const DEAD: NodeId = NodeId(2);

    fn delays(replicas: usize) -> RetryDelays {
        RetryDelays {
            is_dead: Arc::new(|node| node == DEAD),
            replica_count: Arc::new(move || replicas),
            waiting: Arc::default(),
        }
    }

    fn next_millis(delays: &mut impl Iterator<Item = Duration>) -> u128 {
        delays.next().unwrap().as_millis()
    }

    #[test]
    fn delays_for_a_live_broker_double_up_to_a_limit() {
        let mut delays = delays(5_000).of(LIVE);
        let millis = [(); 7].map(|()| next_millis(&mut delays));
        assert_eq!(millis, [10, 20, 40, 80, 160, 320, 320]);
    }

    #[test]
    fn delays_for_a_dead_broker_grow_with_the_replicas() {
        let millis = [3, 5_000, 50_000].map(|it| next_millis(&mut delays(it).of(DEAD)));
        assert_eq!(millis, [320, 15_000, 60_000]);
    }

    #[test]
    fn delays_for_a_live_broker_grow_with_the_groups_that_wait_for_one() {
        let shared = delays(5_000);
        let begin = |broker| {
            let mut delays = shared.clone().of(broker);
            delays.next();
            delays
        };
        let _for_dead = Vec::from_iter((0..500).map(|_| begin(DEAD)));
        let for_live = Vec::from_iter((0..999).map(|_| begin(LIVE)));
        assert_eq!(next_millis(&mut shared.clone().of(LIVE)), 1_000);
        drop(for_live);
        assert_eq!(next_millis(&mut shared.clone().of(LIVE)), 10);
    }
}
