//! Cuts new runs from the log, and merges small ones so that a log has few.

use std::io;
use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::KeyIndex;
use ottla_protocol::records::RecordParts;

use super::draft::{DRAFT_BYTES_MAX, RunDraft};
use super::file::{Run, RunEntry, RunKind, RunSource};
use super::reader::MergedRuns;
use crate::Log;
use crate::log::LogShared;

/// A run is cut when the log has grown by this many offsets, or by [`DRAFT_BYTES_MAX`]. A new leader reads at most that much.
pub(crate) const CUT_OFFSETS: i64 = if cfg!(ottla_sim) { 16 } else { 4096 };
/// A merge of more entries takes long enough to delay those of other logs.
const SMALL_MERGE_ENTRIES_MAX: u64 = if cfg!(ottla_sim) { 64 } else { 1 << 20 };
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
        for kind in [RunKind::Due, RunKind::Keys] {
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

    /// Like [`merge_runs`](Self::merge_runs), but leaves out the merges that take long, and waits for none. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn merge_small_runs(&self) -> io::Result<()> {
        for kind in self.shared.run_kinds() {
            if !self.shared.run_sets.of(kind).merging.is_locked() {
                self.shared
                    .merge_runs(kind, first_of_small_merge, |_| true)?;
            }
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

    /// With [`RunKind::Keys`], it cuts the runs of the history too.
    pub(crate) fn cut_run(&self, kind: RunKind, stable_end: Offset) -> io::Result<bool> {
        let log = &*self.shared;
        let mut size_at_cut = log.run_sets.of(kind).cutting.lock();
        let (Some(from), size) = (log.drafted_to(kind)?, self.size_bytes()) else {
            return Ok(false);
        };
        *size_at_cut = size.min(*size_at_cut);
        // Records that are in the object store may soon leave the disk.
        let is_due = stable_end.saturating_sub(from) >= CUT_OFFSETS
            || size - *size_at_cut >= DRAFT_BYTES_MAX
            || !self.remote_list().segments_from(from).is_empty();
        if stable_end <= from || !is_due || from < self.first_local_offset() {
            return Ok(false);
        }
        let mut draft = RunDraft::new(kind, from);
        draft.next =
            self.visit_committed(from, stable_end, RecordParts::WithoutValue, |record| {
                draft.add(record)
            })?;
        let is_complete = draft.next >= stable_end;
        self.write_draft(draft)?;
        if is_complete {
            *size_at_cut = size;
        }
        Ok(true)
    }
}

impl LogShared {
    pub(super) fn run_kinds(&self) -> Vec<RunKind> {
        let config = &self.inner.lock().config;
        let wanted = [
            (RunKind::Due, config.is_waiting),
            (
                RunKind::Keys,
                config.has_key_index || config.key_index == KeyIndex::Latest,
            ),
            (RunKind::History, config.key_index == KeyIndex::History),
        ];
        wanted
            .into_iter()
            .filter(|it| it.1)
            .map(|it| it.0)
            .collect()
    }

    /// The wanted kinds that have the same entries as this one.
    pub(crate) fn kinds_drafted_with(&self, kind: RunKind) -> Vec<RunKind> {
        let mut kinds = self.run_kinds();
        kinds.retain(|it| (*it == RunKind::Due) == (kind == RunKind::Due));
        kinds
    }

    /// The lowest end of the runs of those kinds, or `None` if none is wanted.
    pub(super) fn drafted_to(&self, kind: RunKind) -> io::Result<Option<Offset>> {
        let ends = self
            .kinds_drafted_with(kind)
            .into_iter()
            .map(|it| Ok(self.runs(it)?.1));
        Ok(ends.collect::<io::Result<Vec<_>>>()?.into_iter().min())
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

    pub(super) fn write_run(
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

/// The same among the last runs that are small enough together.
fn first_of_small_merge(counts: &[u64]) -> Option<usize> {
    let skipped = (0..counts.len())
        .find(|at| counts[*at..].iter().sum::<u64>() <= SMALL_MERGE_ENTRIES_MAX)?;
    Some(skipped + first_to_merge(&counts[skipped..])?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_merge_leaves_the_large_runs_alone() {
        let counts = [1 << 20, 1 << 21, 1 << 20, 10, 10, 10, 10];
        assert_eq!(
            (first_to_merge(&counts), first_of_small_merge(&counts)),
            (Some(0), Some(3))
        );
        assert_eq!(first_of_small_merge(&counts[..4]), None);
    }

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
