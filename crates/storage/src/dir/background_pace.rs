//! Limits how fast uploads and compaction read a log directory while producers write to it.
//!
//! A low priority is not enough: syncs wait behind the reads of a disk that is saturated. The limit grows with the
//! producers' own rate, so that background work does not fall behind them.
//!
//! This is not a token bucket. The rate changes with every sample, and work keeps the time that it was given when it
//! was admitted, whereas a bucket would repay its debt at the new rate.

use std::time::Duration;

use super::LogDir;

/// Background work may process this many bytes for each byte that is produced. Compaction needs about five.
const BYTES_PER_PRODUCED_BYTE: f64 = 8.0;
/// The producers' rate is measured over at least this time.
const SAMPLE_TIME: Duration = Duration::from_millis(500);

/// Pure. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct BackgroundPace {
    /// 0 if there is no limit.
    bytes_per_second_min: u64,
    sampled_at: Duration,
    sampled_bytes: u64,
    /// Bytes per second before that sample.
    produced_rate: f64,
    /// When all work that was admitted has had its time.
    free_at: Duration,
    total_delay: Duration,
}

impl BackgroundPace {
    /// How long work on this many bytes has to wait. `produced_bytes` is the total so far.
    fn take(&mut self, now: Duration, produced_bytes: u64, bytes: u64) -> Duration {
        let added = produced_bytes - self.sampled_bytes;
        let elapsed = now.saturating_sub(self.sampled_at);
        if elapsed >= SAMPLE_TIME {
            self.produced_rate = added as f64 / elapsed.as_secs_f64();
            (self.sampled_at, self.sampled_bytes) = (now, produced_bytes);
        }
        if self.bytes_per_second_min == 0 || added == 0 && self.produced_rate == 0.0 {
            self.free_at = now;
            return Duration::ZERO;
        }
        let rate = self.produced_rate * BYTES_PER_PRODUCED_BYTE;
        let rate = rate.max(self.bytes_per_second_min as f64);
        let turn = self.free_at.max(now);
        self.free_at = turn + Duration::from_secs_f64(bytes as f64 / rate);
        self.total_delay += turn - now;
        turn - now
    }

    pub(super) fn total_delay(&self) -> Duration {
        self.total_delay
    }
}

impl LogDir {
    /// Sets the rate that background work gets at least while producers write. With 0, the default, it has no limit.
    pub fn set_background_rate(&self, bytes_per_second: u64) {
        self.shared.background_pace.lock().bytes_per_second_min = bytes_per_second;
    }

    /// How long background work has to wait before it processes this many more bytes.
    pub fn background_delay(&self, bytes: u64) -> Duration {
        let shared = &self.shared;
        let mut pace = shared.background_pace.lock();
        pace.take(
            shared.clock.monotonic(),
            shared.counters.produced_bytes(),
            bytes,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes that background work processes in the last nine of ten seconds, in steps of at least a millisecond.
    fn processed(limit: u64, produced_per_second: u64) -> u64 {
        let mut pace = BackgroundPace {
            bytes_per_second_min: limit,
            ..BackgroundPace::default()
        };
        let (mut now, mut bytes) = (Duration::ZERO, 0);
        while now < Duration::from_secs(10) {
            let produced = produced_per_second * now.as_millis() as u64 / 1_000;
            now += pace
                .take(now, produced, 1_000)
                .max(Duration::from_millis(1));
            bytes += if now > Duration::from_secs(1) {
                1_000
            } else {
                0
            };
        }
        bytes
    }

    #[test]
    fn work_is_limited_only_while_producers_write_and_stays_ahead_of_them() {
        for (limit, produced, expected) in [
            (20_000, 0, 1_000_000),
            (0, 1_000, 1_000_000),
            (20_000, 1_000, 20_000),
            (20_000, 10_000, 80_000),
        ] {
            let rate = processed(limit, produced) / 9;
            assert!(
                rate.abs_diff(expected) < expected / 50,
                "{limit}, {produced}: {rate}"
            );
        }
    }
}
