//! The keys between the last run and the last stable offset. Each lookup extends them.
//!
//! Unlike the key heads of conditional appends, they have only committed records, and all records of each key.

use std::collections::VecDeque;
use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ottla_protocol::records::RecordParts;
use ottla_protocol::{LeaderEpoch, Offset};

use crate::runs::{DRAFT_BYTES_MAX, RunEntry};
use crate::{KeyHash, Log};

/// Of one log. With more, the runs have to catch up first.
const ENTRIES_MAX: usize = if cfg!(ottla_sim) { 48 } else { 1 << 18 };
/// Of all logs in a directory. Beyond it, a lookup does not keep what it has read.
const KEPT_ENTRIES_MAX: usize = 1 << 20;
const UNUSED_TIME_MAX: Duration = Duration::from_secs(60);

pub(crate) struct RecentKeys {
    epoch: LeaderEpoch,
    from: Offset,
    end: Offset,
    /// In the order of their offsets.
    entries: VecDeque<RunEntry>,
    used_at: Duration,
    /// The count of the directory, and this log's share of it.
    total: Arc<AtomicUsize>,
    counted: usize,
}

impl RecentKeys {
    /// Continues with `kept` if those keys reach the end of the runs, and were read in the same epoch.
    pub(super) fn after_runs(
        kept: Option<RecentKeys>,
        log: &Log,
        epoch: LeaderEpoch,
        runs_end: Offset,
    ) -> RecentKeys {
        let dir = &log.shared.dir;
        let kept = kept.filter(|it| it.epoch == epoch && (it.from..=it.end).contains(&runs_end));
        let mut recent = kept.unwrap_or_else(|| RecentKeys {
            epoch,
            from: runs_end,
            end: runs_end,
            entries: VecDeque::new(),
            used_at: Duration::ZERO,
            total: Arc::clone(&dir.recent_keys),
            counted: 0,
        });
        let covered = recent.entries.partition_point(|it| it.offset < runs_end);
        recent.entries.drain(..covered);
        recent.entries.shrink_to(recent.entries.len() * 2);
        (recent.from, recent.used_at) = (runs_end, dir.clock.monotonic());
        recent
    }

    /// Returns whether the keys have reached `stable_end`. After an error, they must be dropped.
    pub(super) fn extend(&mut self, log: &Log, stable_end: Offset) -> io::Result<bool> {
        let mut read_bytes = 0;
        self.end =
            log.visit_committed(self.end, stable_end, RecordParts::WithoutValue, |record| {
                if self.entries.len() >= ENTRIES_MAX || read_bytes >= 2 * DRAFT_BYTES_MAX {
                    return ControlFlow::Break(());
                }
                read_bytes += record.size_bytes() as u64;
                self.entries.extend(record.key.map(|it| RunEntry {
                    key: KeyHash::of(it).0,
                    offset: record.offset,
                }));
                ControlFlow::Continue(())
            })?;
        Ok(self.end >= stable_end)
    }

    pub(super) fn offsets_of(&self, key: KeyHash) -> impl Iterator<Item = Offset> {
        self.entries
            .iter()
            .filter(move |it| it.key == key.0)
            .map(|it| it.offset)
    }

    /// Returns the highest offset below `end` of each of these sorted keys, and leaves those that have none.
    pub(super) fn take_newest(&self, keys: &mut Vec<[i64; 2]>, end: Offset) -> Vec<Offset> {
        let (mut is_found, mut offsets) = (vec![false; keys.len()], Vec::new());
        for entry in self.entries.iter().rev().skip_while(|it| it.offset >= end) {
            if let Ok(at) = keys.binary_search(&entry.key)
                && !std::mem::replace(&mut is_found[at], true)
            {
                offsets.push(entry.offset);
                if offsets.len() == keys.len() {
                    break;
                }
            }
        }
        let mut is_found = is_found.into_iter();
        keys.retain(|_| is_found.next() == Some(false));
        offsets
    }

    /// Returns the keys if the directory has room for them.
    pub(super) fn kept(mut self) -> Option<RecentKeys> {
        self.total.fetch_sub(self.counted, Ordering::Relaxed);
        self.counted = self.entries.len();
        let others = self.total.fetch_add(self.counted, Ordering::Relaxed);
        (others + self.counted <= KEPT_ENTRIES_MAX).then_some(self)
    }
}

impl Drop for RecentKeys {
    fn drop(&mut self) {
        self.total.fetch_sub(self.counted, Ordering::Relaxed);
    }
}

impl Log {
    /// Frees the recent keys if no lookup has used them for a minute.
    pub fn expire_recent_keys(&self) {
        let now = self.shared.dir.clock.monotonic();
        if let Some(mut recent) = self.shared.run_sets.recent().try_lock() {
            recent.take_if(|it| now.saturating_sub(it.used_at) >= UNUSED_TIME_MAX);
        }
    }
}

impl crate::LogDir {
    /// The number of recent keys that lookups keep in memory for the logs in this directory.
    pub fn recent_keys_count(&self) -> usize {
        self.shared.recent_keys.load(Ordering::Relaxed)
    }
}
