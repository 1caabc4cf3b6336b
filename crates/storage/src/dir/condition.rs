//! Whether the disk of a log directory works, is slow, is stalled or has failed.
//!
//! Only an error fails a directory. A stall ends by itself when the disk responds again, as shared storage does after an
//! outage. The condition is derived from the directory's own writes and syncs, so an idle directory counts as healthy.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use super::{DirShared, DiskSpace, LogDir};

/// A directory is stalled when a write or sync has been waiting for this long.
const STALLED_AFTER: Duration = Duration::from_secs(5);
/// A directory is slow when all its flush rounds have taken at least this long ...
const SLOW_FLUSH: Duration = Duration::from_millis(500);
/// ... for this long, ...
const SLOW_AFTER: Duration = Duration::from_secs(10);
/// ... in at least this many rounds. Fewer rounds are a stall that has ended.
const SLOW_ROUNDS_MIN: u32 = 3;
/// Slow rounds are forgotten when no round has followed them for this long.
const SLOW_FORGOTTEN_AFTER: Duration = Duration::from_secs(60);

/// The condition of a log directory's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskCondition {
    Healthy,
    /// Syncs complete, but take long.
    Slow {
        /// The duration of the last flush round.
        flush_time: Duration,
    },
    /// A write or sync does not return.
    Stalled {
        waited: Duration,
    },
    /// The directory is not used any more, see [`LogDir::failure`].
    Failed,
}

impl DiskCondition {
    pub fn is_stalled(self) -> bool {
        matches!(self, DiskCondition::Stalled { .. })
    }
}

/// Reads the condition of a directory without keeping the directory open.
#[derive(Clone)]
pub struct DiskProbe {
    pub path: PathBuf,
    shared: Weak<DirShared>,
}

impl DiskProbe {
    /// `None` once the directory is gone. Never waits for the disk.
    pub fn condition(&self) -> Option<DiskCondition> {
        Some(self.shared.upgrade()?.condition())
    }

    /// Never waits for the disk.
    pub fn space(&self) -> DiskSpace {
        self.shared
            .upgrade()
            .map(|it| it.space())
            .unwrap_or_default()
    }

    /// How often producers have been delayed or rejected, because too many of their records waited for the disk.
    pub fn producer_waits(&self) -> u64 {
        self.shared
            .upgrade()
            .map_or(0, |it| it.memory.unwritten.shortages())
    }

    pub fn is_of(&self, dir: &LogDir) -> bool {
        self.shared.as_ptr() == Arc::as_ptr(&dir.shared)
    }
}

impl LogDir {
    /// Never waits for the disk.
    pub fn condition(&self) -> DiskCondition {
        self.shared.condition()
    }

    pub fn probe(&self) -> DiskProbe {
        DiskProbe {
            path: self.shared.path.clone(),
            shared: Arc::downgrade(&self.shared),
        }
    }
}

impl DirShared {
    fn condition(&self) -> DiskCondition {
        if self.failure.get().is_some() {
            return DiskCondition::Failed;
        }
        let now = self.clock.monotonic();
        let waiting = [
            self.writers.waiting_since(),
            self.flusher.waiting_since(),
            self.syncers.waiting_since(),
            self.wal.waiting_since(),
            self.inline_writes.waiting_since(),
        ];
        let oldest = waiting.into_iter().flatten().min();
        let waited = now.saturating_sub(oldest.unwrap_or(now));
        if waited >= STALLED_AFTER {
            return DiskCondition::Stalled { waited };
        }
        match self.slow_flushes.lock().flush_time(now) {
            Some(flush_time) => DiskCondition::Slow { flush_time },
            None => DiskCondition::Healthy,
        }
    }
}

/// The slow flush rounds since the last fast one. Pure.
#[derive(Debug, Default)]
pub(crate) struct SlowFlushes {
    rounds: u32,
    first_started: Duration,
    last_started: Duration,
    last_ended: Duration,
}

impl SlowFlushes {
    pub(crate) fn record(&mut self, started: Duration, ended: Duration) {
        if ended.saturating_sub(started) < SLOW_FLUSH {
            self.rounds = 0;
            return;
        }
        if self.rounds == 0 || started > self.last_ended + SLOW_FORGOTTEN_AFTER {
            (self.rounds, self.first_started) = (0, started);
        }
        self.rounds = self.rounds.saturating_add(1);
        (self.last_started, self.last_ended) = (started, ended);
    }

    /// The duration of the last round, if the disk counts as slow.
    fn flush_time(&self, now: Duration) -> Option<Duration> {
        let is_slow = self.rounds >= SLOW_ROUNDS_MIN
            && self.last_ended >= self.first_started + SLOW_AFTER
            && now <= self.last_ended + SLOW_FORGOTTEN_AFTER;
        is_slow.then(|| self.last_ended.saturating_sub(self.last_started))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The flush time in milliseconds at second `now`, after rounds that each have a start in seconds and a duration.
    fn flush_time_ms(rounds: &[(u64, u64)], now: u64) -> Option<u128> {
        let mut flushes = SlowFlushes::default();
        for (start, took_ms) in rounds {
            let started = Duration::from_secs(*start);
            flushes.record(started, started + Duration::from_millis(*took_ms));
        }
        let time = flushes.flush_time(Duration::from_secs(now));
        time.map(|it| it.as_millis())
    }

    #[test]
    fn a_disk_is_slow_only_while_all_of_its_recent_flushes_are() {
        let slow = [(1, 600), (6, 600), (11, 700)];
        assert_eq!(flush_time_ms(&slow, 12), Some(700));
        assert_eq!(flush_time_ms(&slow, 80), None);
        assert_eq!(flush_time_ms(&[(1, 600), (2, 600), (3, 600)], 12), None);
        assert_eq!(flush_time_ms(&[&slow[..], &[(12, 5)]].concat(), 13), None);
        assert_eq!(flush_time_ms(&[(1, 600), (2, 600), (99, 600)], 100), None);
        assert_eq!(flush_time_ms(&[(1, 30_000)], 31), None);
    }
}
