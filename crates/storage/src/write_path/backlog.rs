//! Chooses how a log's appends become durable, from the bytes that wait for the disk. Pure.
//!
//! The WAL has the fastest sync, but everything in it is written twice. That does no harm while the disk keeps up. When its
//! bandwidth is the limit, a backlog builds up, and the logs that have a fair part in it sync their own segments instead.

use std::time::Duration;

/// Writing this much takes about as long as the WAL saves in a sync, on a cloud volume as on a local SSD. It is more than
/// the five batches of 16 KiB that a default producer has in flight for a partition.
const LARGE_BYTES: u64 = 192 << 10;
/// For a smaller backlog, the partial page, the inode and the request of a segment's sync cost more than a second copy.
const SMALL_BYTES: u64 = 32 << 10;
/// A backlog this small is typically a transaction's marker or an offset commit, whose sender waits for it before it sends more.
const TINY_BYTES: u64 = 512;
/// The backlog empties with every acknowledgement, so a log keeps its route until it has not needed it for this long.
const ROUTE_KEPT: Duration = Duration::from_millis(200);
/// The longest wait for the rest of the producers' requests, and the shortest pause within it.
const GATHERING_MAX: Duration = Duration::from_millis(20);
const PAUSE_MIN: Duration = Duration::from_micros(100);

/// The way to the disk, in the order of the backlogs that they suit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Route {
    #[default]
    Wal,
    /// The segment is synced together with those of other logs.
    Flusher,
    /// The segment is synced by a thread of its own.
    Syncer,
}

/// The bytes of one log's submissions that have not been called back.
#[derive(Debug, Default)]
pub(super) struct LogBacklog {
    pub(super) bytes: u64,
    pub(super) route: Route,
    kept_until: Duration,
}

impl LogBacklog {
    /// Call this after the backlog has grown, and before it shrinks. The directory's backlog includes this one.
    pub(super) fn choose_route(&mut self, directory_bytes: u64, now: impl FnOnce() -> Duration) {
        let needed = match self.bytes {
            bytes if bytes > LARGE_BYTES => Route::Syncer,
            bytes if bytes > SMALL_BYTES && directory_bytes > LARGE_BYTES => Route::Flusher,
            _ if self.route == Route::Wal => return,
            _ => Route::Wal,
        };
        let now = now();
        if needed >= self.route || now >= self.kept_until {
            (self.route, self.kept_until) = (needed, now + ROUTE_KEPT);
        }
    }

    /// Whether the flusher would wait in vain for more requests while this backlog waits for the flusher.
    pub(super) fn ends_gathering(&self) -> bool {
        (1..=TINY_BYTES).contains(&self.bytes)
    }
}

/// Lets the flusher wait until the producers have replaced the requests that its last round has acknowledged. A round would
/// otherwise cover half of their requests in flight, and the disk would get twice as many requests of half the size.
#[derive(Debug, Default)]
pub(crate) struct Gathering {
    /// The moving average of the rounds' durations.
    round_time: Duration,
    awaited_bytes: u64,
    until: Duration,
}

impl Gathering {
    /// A round for logs with a backlog has been synced, and is about to be acknowledged.
    pub(super) fn begin(&mut self, directory_bytes: u64, started: Duration, ended: Duration) {
        self.round_time = (self.round_time * 7 + ended.saturating_sub(started)) / 8;
        self.awaited_bytes = directory_bytes;
        self.until = ended + GATHERING_MAX.min(self.round_time * 2);
    }

    pub(super) fn end(&mut self) {
        self.until = Duration::ZERO;
    }

    /// How long the flusher pauses before it asks again; `None` if the next round begins now.
    pub(super) fn pause(
        &self,
        directory_bytes: u64,
        is_writing: bool,
        now: Duration,
    ) -> Option<Duration> {
        let is_incomplete = directory_bytes < self.awaited_bytes || is_writing;
        let left = self.until.saturating_sub(now);
        (is_incomplete && left >= PAUSE_MIN).then(|| PAUSE_MIN.max(self.round_time / 16).min(left))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const BATCH: u64 = 15_556;

    /// The first log's routes in a load that repeats a window of five requests, each with a batch for every log.
    fn routes(log: &mut LogBacklog, logs: u64, batch: u64, windows: &[u32]) -> Vec<Route> {
        let mut routes = Vec::new();
        for &sent_at in windows {
            for _ in 0..5 {
                log.bytes += batch;
                log.choose_route(log.bytes * logs, || MS * sent_at);
                routes.push(log.route);
            }
            log.bytes = 0;
        }
        routes.split_off(5)
    }

    #[test]
    fn each_load_keeps_one_route_after_its_first_window() {
        for (logs, batch, route) in [
            (1, BATCH, Route::Wal),
            (2, BATCH, Route::Wal),
            (12, BATCH, Route::Flusher),
            (100, BATCH * 64 / 100, Route::Flusher),
            (1_000, 170, Route::Wal),
            (6, 65_140, Route::Syncer),
            (1, 1 << 20, Route::Syncer),
        ] {
            let routes = routes(&mut LogBacklog::default(), logs, batch, &[0, 8, 50, 150]);
            assert_eq!(routes, [route; 15], "{logs} logs, batches of {batch} bytes");
        }
    }

    #[test]
    fn a_log_returns_to_the_wal_some_time_after_a_burst() {
        let mut log = LogBacklog::default();
        routes(&mut log, 12, BATCH, &[0]);
        let later = routes(&mut log, 12, 1_000, &[1, 199, 200]);
        assert_eq!(later, [[Route::Flusher; 5], [Route::Wal; 5]].concat());
    }

    #[test]
    fn the_flusher_waits_for_the_former_backlog_for_at_most_two_rounds() {
        let mut gathering = Gathering::default();
        assert_eq!(gathering.pause(0, true, MS), None);
        (0..100).for_each(|_| gathering.begin(900, MS * 92, MS * 100));
        assert!(gathering.pause(899, false, MS * 103).is_some());
        assert!(gathering.pause(900, true, MS * 103).is_some());
        assert_eq!(gathering.pause(900, false, MS * 100), None);
        assert_eq!(gathering.pause(0, true, MS * 116), None);
    }
}
