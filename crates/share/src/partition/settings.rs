//! The settings of a group that concern the deliveries of its records.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareSettings {
    /// `share.record.lock.duration.ms`
    pub lock_ms: i64,
    /// `share.renew.acknowledge.enable`
    pub allows_renewal: bool,
    /// `share.delivery.count.limit`
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`
    pub locks_max: i64,
    /// `ottla.share.waiting.max`
    pub waiting_max: i64,
    /// `ottla.share.backoff.ms`; 0 for none.
    pub backoff_ms: i64,
    /// `ottla.share.backoff.max.ms`
    pub backoff_max_ms: i64,
    /// `ottla.share.order`. It does not change while a share partition is loaded.
    pub is_ordered_by_key: bool,
    /// `ottla.share.breaker.percent`; 0 for no breaker.
    pub breaker_percent: u32,
    /// `ottla.share.breaker.open.ms`
    pub breaker_open_ms: i64,
    /// Whether the group has a dead-letter topic.
    pub has_dead_letters: bool,
    /// The simulator's `PlantedBug::LateFetchFreesLock`, which a pure crate cannot ask for.
    #[cfg(ottla_sim)]
    pub ignores_holders: bool,
}

impl ShareSettings {
    /// The pause after a failure. It doubles with each delivery, ±20 %. The deviation follows from the
    /// time of the failure, so that a new leader comes to the same.
    pub(super) fn backoff_ms(&self, delivery_count: i16, failed_ms: i64) -> i64 {
        let doublings = (delivery_count - 1).clamp(0, 24);
        let percent = 80 + failed_ms.wrapping_mul(17).rem_euclid(41);
        let pause_ms = self.backoff_ms.saturating_mul(percent << doublings) / 100;
        pause_ms.min(self.backoff_max_ms)
    }

    /// How many of some records that failed together are delivered at once, if that is limited: half of
    /// them when half of the limit is used up, and one at the last attempt. So a record that kills its
    /// consumer takes no others with it.
    pub(super) fn portion(&self, delivery_count: i16, records: i64) -> Option<i64> {
        let is_suspect = delivery_count >= ((self.delivery_limit + 1) / 2).max(2);
        let is_last = delivery_count >= self.delivery_limit - 1;
        is_suspect.then(|| if is_last { 1 } else { (records / 2).max(1) })
    }
}
