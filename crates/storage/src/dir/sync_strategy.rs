//! Decides whether several files are synced one by one, or with a sync of the whole file system.
//!
//! One by one, each sync waits for the file's data, its inode and the disk's cache; a single sync
//! is usually faster. But it also waits for everything that other programs have written to the file
//! system. So an account is kept of the time that it loses, and makes up for later. Only a large loss
//! has files synced one by one for a while: a short stall would have hit either method. If the
//! files then turn out to be slow too, the disk is the cause, and one sync takes care of the rest.

use std::time::Duration;

use parking_lot::Mutex;

/// Weight of a new measurement: 1 / `SMOOTHING`.
const SMOOTHING: u32 = 8;
/// With a larger loss ...
const LOSS_MAX: Duration = Duration::from_millis(100);
/// ... files are synced one by one for this many times as long.
const BACKOFF_FACTOR: u32 = 16;
/// Syncing one by one is measured again after the other method was used for this many times as long.
const PROBE_FACTOR: u32 = 256;

/// How to sync several files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SyncMethod {
    PerFile,
    WholeFileSystem,
}

#[derive(Default)]
pub(crate) struct SyncStrategy(Mutex<SyncAccount>);

#[derive(Default)]
struct SyncAccount {
    /// Moving average of the time that the sync of one file takes.
    per_file: Option<Duration>,
    /// Time spent on syncs of the whole file system since that was measured.
    since_measured: Duration,
    /// The duration of the last sync of the whole file system.
    last_whole: Duration,
    loss: Duration,
    /// Time still to be spent on syncing one by one.
    backoff: Duration,
}

impl SyncAccount {
    fn one_by_one(&self, files: u32) -> Duration {
        self.per_file.unwrap_or_default().saturating_mul(files)
    }
}

impl SyncStrategy {
    /// The method for this number of files.
    pub(crate) fn choose(&self, files: usize) -> SyncMethod {
        if files < 2 {
            return SyncMethod::PerFile;
        }
        let account = self.0.lock();
        let expected = account.one_by_one(u32::try_from(files).unwrap_or(u32::MAX));
        let is_stale = account.since_measured > expected.saturating_mul(PROBE_FACTOR);
        if account.backoff.is_zero() && !is_stale {
            SyncMethod::WholeFileSystem
        } else {
            SyncMethod::PerFile
        }
    }

    /// Whether the `remaining` files should be synced together, now that `synced` files have taken this long one by one.
    pub(crate) fn should_switch(&self, synced: usize, remaining: usize, took: Duration) -> bool {
        let count = |files| u32::try_from(files).unwrap_or(u32::MAX);
        let each = took / count(synced).max(1);
        remaining >= 2
            && each > LOSS_MAX
            && each.saturating_mul(count(remaining)) > self.0.lock().last_whole
    }

    /// Books a sync.
    pub(crate) fn record(&self, method: SyncMethod, files: usize, took: Duration) {
        let files = u32::try_from(files).unwrap_or(u32::MAX).max(1);
        let mut account = self.0.lock();
        match method {
            SyncMethod::WholeFileSystem => {
                account.since_measured += took;
                account.last_whole = took;
                if account.per_file.is_some() {
                    account.loss = (account.loss + took).saturating_sub(account.one_by_one(files));
                }
                if account.loss > LOSS_MAX {
                    account.backoff = std::mem::take(&mut account.loss) * BACKOFF_FACTOR;
                }
            }
            SyncMethod::PerFile => {
                let each = took / files;
                let average = account.per_file.unwrap_or(each);
                account.per_file = Some(average - average / SMOOTHING + each / SMOOTHING);
                account.since_measured = Duration::ZERO;
                account.backoff = account.backoff.saturating_sub(took);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Syncs three files this many times, with the given durations of both methods. Returns how
    /// often the whole file system was synced.
    fn count_whole_syncs(choice: &SyncStrategy, one: Duration, all: Duration, rounds: u32) -> u32 {
        let sync = |_: &u32| {
            let way = choice.choose(3);
            let took = match way {
                SyncMethod::PerFile => one * 3,
                SyncMethod::WholeFileSystem => all,
            };
            choice.record(way, 3, took);
            way == SyncMethod::WholeFileSystem
        };
        u32::try_from((0..rounds).filter(sync).count()).unwrap()
    }

    #[test]
    fn a_single_file_is_synced_alone() {
        assert_eq!(SyncStrategy::default().choose(1), SyncMethod::PerFile);
    }

    #[test]
    fn short_stalls_do_not_change_the_method() {
        let choice = SyncStrategy::default();
        for _ in 0..20 {
            let whole = count_whole_syncs(&choice, MS, 2 * MS, 50);
            assert!(whole >= 49, "{whole}");
            count_whole_syncs(&choice, 10 * MS, 30 * MS, 1);
        }
    }

    #[test]
    fn the_faster_method_is_used_and_the_other_tried_from_time_to_time() {
        let choice = SyncStrategy::default();
        let fast = count_whole_syncs(&choice, MS, 2 * MS, 1_000);
        assert!((950..1_000).contains(&fast), "{fast}");
        // Another program writes a lot.
        let slow = count_whole_syncs(&choice, MS, 500 * MS, 1_000);
        assert!((1..10).contains(&slow), "{slow}");
        // It has stopped.
        count_whole_syncs(&choice, MS, 2 * MS, 4_000);
        let fast = count_whole_syncs(&choice, MS, 2 * MS, 1_000);
        assert!((950..1_000).contains(&fast), "{fast}");
    }

    #[test]
    fn files_on_a_slow_disk_are_not_all_synced_one_by_one() {
        let (strategy, ms) = (SyncStrategy::default(), Duration::from_millis);
        strategy.record(SyncMethod::WholeFileSystem, 50, ms(600));
        assert!(!strategy.should_switch(0, 50, ms(0)));
        assert!(!strategy.should_switch(10, 500, ms(50)));
        assert!(strategy.should_switch(1, 49, ms(600)));
        assert!(!strategy.should_switch(1, 1, ms(700)));
        // Another program keeps the file system busy.
        strategy.record(SyncMethod::WholeFileSystem, 50, ms(9_000));
        assert!(!strategy.should_switch(1, 49, ms(150)));
    }
}
