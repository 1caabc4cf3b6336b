//! Which records of a log may be read without verifying their checksums, if the page cache holds them.
//!
//! Their checksums were verified when they arrived, so they are intact as long as they have never left memory. But the
//! page cache does not tell whether a page was evicted and read again, by readahead or by another program. So only
//! records count that this process has written in the last minutes, and only until a read finds that something was
//! evicted which lies after them, or so shortly before them that readahead may reach them. A read that finds only a few
//! pages missing loads them without readahead, so that the records after them stay recent.

use std::time::Duration;

use ottla_protocol::Offset;

/// Records are recent for this long at most, and for half of it at least.
const RECENT_MAX: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
pub(crate) struct RecentWrites {
    /// The older one first.
    periods: [Option<WritePeriod>; 2],
    /// Some records below this offset were loaded from the disk without readahead.
    reloaded_below: Offset,
}

/// All records from an offset on were written after a time of the monotonic clock.
#[derive(Debug, Clone, Copy)]
struct WritePeriod {
    first_offset: Offset,
    began: Duration,
}

impl RecentWrites {
    /// Notes that a frame is appended at `offset`.
    pub(crate) fn append(&mut self, offset: Offset, now: Duration) {
        self.reloaded_below = self.reloaded_below.min(offset);
        match &mut self.periods[1] {
            Some(period) if now < period.began + RECENT_MAX / 2 => {
                // The log may have been truncated.
                period.first_offset = period.first_offset.min(offset);
            }
            last => {
                self.periods = [
                    *last,
                    Some(WritePeriod {
                        first_offset: offset,
                        began: now,
                    }),
                ]
            }
        }
    }

    /// Whether the records from `offset` on are recent.
    pub(crate) fn contains(&self, offset: Offset, now: Duration) -> bool {
        offset >= self.reloaded_below && self.is_beyond_readahead(offset, now)
    }

    /// Whether the records from `offset` on are recent, except for those that were reloaded.
    pub(crate) fn is_beyond_readahead(&self, offset: Offset, now: Duration) -> bool {
        let mut periods = self.periods.iter().flatten();
        periods.any(|period| offset >= period.first_offset && now < period.began + RECENT_MAX)
    }

    pub(crate) fn reloaded_below(&self) -> Offset {
        self.reloaded_below
    }

    /// Records below `offset` are about to be loaded from the disk, without readahead.
    pub(crate) fn reload_below(&mut self, offset: Offset) {
        self.reloaded_below = self.reloaded_below.max(offset);
    }

    /// Records below `offset` may come from the disk from now on.
    pub(crate) fn forget_below(&mut self, offset: Offset) {
        for period in self.periods.iter_mut().flatten() {
            period.first_offset = period.first_offset.max(offset);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_recent_for_some_minutes() {
        let mut recent = RecentWrites::default();
        for second in 1_000..2_000 {
            let (offset, now) = (Offset(second), Duration::from_secs(second as u64));
            recent.append(offset, now);
            assert!(recent.contains(Offset(1_000).max(offset - 150), now));
            assert!(!recent.contains(Offset(999).max(offset - 300), now));
            assert!(!recent.contains(offset, now + RECENT_MAX));
        }
    }

    #[test]
    fn reloaded_records_are_not_recent_but_later_ones_are() {
        let (mut recent, now) = (RecentWrites::default(), Duration::ZERO);
        recent.append(Offset(0), now);
        recent.reload_below(Offset(10));
        assert!(!recent.contains(Offset(9), now) && recent.contains(Offset(10), now));
        assert!(recent.is_beyond_readahead(Offset(9), now));
        recent.append(Offset(5), now);
        assert!(!recent.contains(Offset(4), now) && recent.contains(Offset(5), now));
    }

    #[test]
    fn forgotten_offsets_are_recent_again_only_if_they_are_written_again() {
        let (mut recent, now) = (RecentWrites::default(), Duration::ZERO);
        recent.append(Offset(0), now);
        recent.forget_below(Offset(10));
        recent.append(Offset(10), now);
        assert!(!recent.contains(Offset(9), now) && recent.contains(Offset(10), now));
        recent.append(Offset(5), now);
        assert!(!recent.contains(Offset(4), now) && recent.contains(Offset(5), now));
    }
}
