//! Removes the keys that compaction has deleted from the runs, which would otherwise remember them forever.

use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

use ottla_protocol::Offset;
use ottla_protocol::records::RecordParts;

use super::file::{RunEntry, RunKind};
use crate::{KeyHash, Log};

const ENTRIES_MIN: u64 = if cfg!(ottla_sim) { 8 } else { 4096 };
const SET_WORDS_MAX: u64 = 2 << 20;

/// A set of bounded size. It may contain a few offsets that were never added, whose entries then stay for another time.
struct OffsetSet {
    words: Vec<u64>,
    salt: u64,
}

impl OffsetSet {
    fn place(&self, offset: Offset) -> (usize, u64) {
        let mixed =
            (offset.0.cast_unsigned() ^ self.salt).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24;
        ((mixed >> 6) as usize % self.words.len(), 1 << (mixed & 63))
    }

    fn add(&mut self, offset: Offset) {
        let (word, bit) = self.place(offset);
        self.words[word] |= bit;
    }

    fn may_contain(&self, offset: Offset) -> bool {
        let (word, bit) = self.place(offset);
        self.words[word] & bit != 0
    }
}

/// A purge reads the whole log, so it waits until the runs have doubled, and are half as large as the log.
fn is_due(entries: u64, entries_after_purge: u64, runs_bytes: u64, log_bytes: u64) -> bool {
    entries >= ENTRIES_MIN.max(2 * entries_after_purge) && runs_bytes >= log_bytes / 2
}

impl Log {
    /// Merges all runs by key of a compacted log without the records that are gone, if that is due. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn purge_runs(&self) -> io::Result<()> {
        let log = &*self.shared;
        let is_waiting = log.inner.lock().config.is_waiting;
        if is_waiting || !self.is_compacted() || !log.run_kinds().contains(&RunKind::Keys) {
            return Ok(());
        }
        let entries_after_purge = &log.run_sets.of(RunKind::Keys).entries_after_purge;
        let (runs, end) = log.runs(RunKind::Keys)?;
        let (entries, runs_bytes) = (
            runs.iter().map(|it| it.count).sum(),
            runs.iter().map(|it| it.size_bytes()).sum(),
        );
        if !is_due(
            entries,
            entries_after_purge.load(Ordering::Relaxed),
            runs_bytes,
            self.size_bytes(),
        ) {
            return Ok(());
        }
        let words = vec![0; (entries / 4 + 1).min(SET_WORDS_MAX) as usize];
        let mut present = OffsetSet {
            words,
            salt: end.0.cast_unsigned(),
        };
        // A run can end inside a batch, which a read below that end would leave out.
        self.visit_committed(
            Offset::ZERO,
            Offset::MAX,
            RecordParts::WithoutValue,
            |record| {
                if record.offset >= end {
                    return ControlFlow::Break(());
                }
                present.add(record.offset);
                ControlFlow::Continue(())
            },
        )?;
        let is_kept = |it: &RunEntry| {
            it.offset >= end || it.key == KeyHash::ANY.0 || present.may_contain(it.offset)
        };
        log.merge_runs(RunKind::Keys, |_| Some(0), is_kept)?;
        entries_after_purge.store(
            log.runs(RunKind::Keys)?.0.iter().map(|it| it.count).sum(),
            Ordering::Relaxed,
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_purge_waits_until_the_runs_are_large_and_have_doubled() {
        assert!(is_due(10_000, 5_000, 240_000, 480_000));
        assert!(!is_due(10_000, 5_001, 240_000, 480_000));
        assert!(!is_due(10_000, 0, 240_000, 500_000));
        assert!(!is_due(4, 0, 96, 0));
    }
}
