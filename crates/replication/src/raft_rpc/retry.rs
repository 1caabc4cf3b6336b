//! How long a leader waits before it tries again to reach a follower. Pure.
//!
//! Every group retries for itself, so the delays grow with the number of groups. Otherwise thousands of them would keep a
//! core busy while a broker is down. The group monitor ends the delays when a broker returns.

use std::sync::Arc;
use std::time::Duration;

/// Returns the number of replicas on this broker.
pub(crate) type ReplicaCount = Arc<dyn Fn() -> usize + Send + Sync>;

/// The longest delay is this for each replica on the broker, within the limits that follow.
const DELAY_PER_REPLICA: Duration = Duration::from_millis(1);
const LONGEST_DELAY_MIN: Duration = Duration::from_millis(320);
const LONGEST_DELAY_MAX: Duration = Duration::from_secs(10);
/// A live broker that has not opened its replica yet is soon tried again: the delay doubles up to the longest.
const FIRST_DELAY: Duration = Duration::from_millis(10);

pub(super) fn retry_delay(retries: u32, is_dead: bool, replicas: usize) -> Duration {
    let longest = DELAY_PER_REPLICA.saturating_mul(u32::try_from(replicas).unwrap_or(u32::MAX));
    let longest = longest.clamp(LONGEST_DELAY_MIN, LONGEST_DELAY_MAX);
    if is_dead {
        longest
    } else {
        longest.min(FIRST_DELAY.saturating_mul(2_u32.saturating_pow(retries)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_a_limit_that_grows_with_the_replicas() {
        let millis =
            |retries, is_dead, replicas| retry_delay(retries, is_dead, replicas).as_millis();
        assert_eq!(
            [0, 1, 5, 99].map(|it| millis(it, false, 3)),
            [10, 20, 320, 320]
        );
        assert_eq!([0, 99].map(|it| millis(it, false, 5_000)), [10, 5_000]);
        assert_eq!(
            [3, 5_000, 50_000].map(|it| millis(0, true, it)),
            [320, 5_000, 10_000]
        );
    }
}
