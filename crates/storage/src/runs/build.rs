//! Cuts new runs from the log, and merges small ones so that a log has few.

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use ottla_protocol::Offset;

use super::file::{Run, RunEntry, RunKind, RunSource};
use super::reader::MergedRuns;
use crate::log::LogShared;
use crate::{KeyHash, Log};

/// A run is cut when the log has grown by this many offsets or bytes. A new leader reads at most that much.
const CUT_OFFSETS: i64 = if cfg!(ottla_sim) { 16 } else { 4096 };
const CUT_BYTES: u64 = 64 << 20;
/// Of a run that is cut. They are sorted in memory.
const CUT_ENTRIES_MAX: usize = 1 << 18;
/// A run is merged with all later ones when they have this many times its entries.
const MERGE_FACTOR: u64 = 3;
const RUNS_MAX: usize = 24;

impl Log {
    /// Cuts the next run of each kind that the log's config asks for, if enough records have arrived below `stable_end`,
    /// the last stable offset. Returns whether it has cut any. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn cut_runs(&self, stable_end: Offset) -> io::Result<bool> {
        let mut has_cut = false;
        for kind in self.shared.run_kinds() {
            has_cut |= self.cut_run(kind, stable_end)?;
        }
        Ok(has_cut)
    }

    /// Merges runs if there are too many small ones. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn merge_runs(&self) -> io::Result<()> {
        for kind in self.shared.run_kinds() {
            self.shared.merge_runs(kind, first_to_merge, |_| true)?;
        }
        Ok(())
    }

    /// Deletes the runs that the log's config no longer asks for. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn remove_unused_runs(&self) -> io::Result<()> {
        let used = self.shared.run_kinds();
        RunKind::ALL
            .into_iter()
            .filter(|it| !used.contains(it))
            .try_for_each(|it| self.shared.remove_runs(it))
    }

    pub(crate) fn cut_run(&self, kind: RunKind, stable_end: Offset) -> io::Result<bool> {
        let log = &*self.shared;
        let mut size_at_cut = log.run_sets.of(kind).cutting.lock();
        let ((_, from), size) = (log.runs(kind)?, self.size_bytes());
        *size_at_cut = size.min(*size_at_cut);
        if stable_end <= from
            || (stable_end.saturating_sub(from) < CUT_OFFSETS && size - *size_at_cut < CUT_BYTES)
        {
            return Ok(false);
        }
        let (mut entries, mut last) = (Vec::new(), None);
        let end = self.visit_committed(from, stable_end, |record| {
            if entries.len() == CUT_ENTRIES_MAX {
                return ControlFlow::Break(());
            }
            let key = match kind {
                RunKind::Due => Some([record.timestamp, 0]),
                RunKind::Keys => record.key.map(|it| KeyHash::of(it).0),
            };
            entries.extend(key.map(|key| RunEntry {
                key,
                offset: record.offset,
            }));
            last = Some(record.offset);
            ControlFlow::Continue(())
        })?;
        if kind == RunKind::Keys {
            entries.extend(last.map(|offset| RunEntry {
                key: KeyHash::ANY.0,
                offset,
            }));
        }
        entries.sort_unstable();
        let source = RunSource {
            group_id: log.identity.group_id,
            offsets: from..end,
            last_epoch: self.epoch_for_offset(Offset(end.0 - 1)),
        };
        log.write_run(kind, source, entries.into_iter().map(Ok))?;
        *size_at_cut = size;
        if kind == RunKind::Keys {
            log.inner
                .lock()
                .key_heads
                .iter_mut()
                .for_each(|it| it.note_runs_end(end));
        }
        Ok(true)
    }
}

impl LogShared {
    fn run_kinds(&self) -> Vec<RunKind> {
        let config = &self.inner.lock().config;
        let wanted = [
            (RunKind::Due, config.is_waiting),
            (RunKind::Keys, config.has_key_index),
        ];
        wanted
            .into_iter()
            .filter(|it| it.1)
            .map(|it| it.0)
            .collect()
    }

    /// Merges the runs from the one that `choose` returns, given their sizes. It keeps the entries that pass a test.
    pub(crate) fn merge_runs(
        &self,
        kind: RunKind,
        choose: fn(&[u64]) -> Option<usize>,
        is_kept: impl Fn(&RunEntry) -> bool,
    ) -> io::Result<()> {
        let _merging = self.run_sets.of(kind).merging.lock();
        let (runs, _) = self.runs(kind)?;
        let first = choose(&Vec::from_iter(runs.iter().map(|it| it.count)));
        let runs: &[Arc<Run>] = first.and_then(|it| runs.get(it..)).unwrap_or_default();
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else {
            return Ok(());
        };
        let source = RunSource {
            offsets: first.source.offsets.start..last.end(),
            ..last.source.clone()
        };
        let log_start = self.inner.lock().log_start_offset;
        let entries = MergedRuns::open(&*self.dir.disk, runs, None)?;
        self.write_run(
            kind,
            source,
            entries.filter(|it| {
                it.as_ref()
                    .ok()
                    .is_none_or(|it| it.offset >= log_start && is_kept(it))
            }),
        )
    }

    fn write_run(
        &self,
        kind: RunKind,
        source: RunSource,
        entries: impl Iterator<Item = io::Result<RunEntry>>,
    ) -> io::Result<()> {
        let mut entries = entries.peekable();
        let newest = std::iter::from_fn(|| {
            let mut entry = entries.next()?;
            while let (RunKind::Keys, Ok(RunEntry { key, .. })) = (kind, &entry)
                && let Some(newer) =
                    entries.next_if(|it| it.as_ref().is_ok_and(|it| it.key == *key))
            {
                entry = newer;
            }
            Some(entry)
        });
        self.add_run(
            kind,
            Run::write(&*self.dir.disk, (&self.directory, kind), source, newest)?,
        )
    }
}

fn first_to_merge(counts: &[u64]) -> Option<usize> {
    let is_small = |at: &usize| counts[*at] * MERGE_FACTOR <= counts[at + 1..].iter().sum();
    (0..counts.len().saturating_sub(1))
        .find(is_small)
        .or((counts.len() > RUNS_MAX).then_some(RUNS_MAX / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_has_few_runs_and_each_entry_is_merged_only_a_few_times() {
        let (mut counts, mut written) = (Vec::new(), 0);
        for _ in 0..2500 {
            counts.push(4096);
            if let Some(first) = first_to_merge(&counts) {
                let merged: u64 = counts.drain(first..).sum();
                written += merged;
                counts.push(merged);
            }
            assert!(counts.len() <= RUNS_MAX);
        }
        assert!(written <= 6 * 2500 * 4096, "{written}");
    }
}
