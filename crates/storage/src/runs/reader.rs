//! Reads several runs as one sorted sequence, with one block of each in memory. Files are open only during a read.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::disk::{Disk, DiskFile, OpenMode, is_out_of_descriptors};
use ottla_protocol::Offset;

use super::file::{BLOCK_ENTRIES, Run, RunEntry, RunKind};
use crate::Log;

struct RunReader {
    run: Arc<Run>,
    file: Arc<dyn DiskFile>,
    next_block: usize,
    /// The rest of the current block. It is empty only at the end of the run.
    entries: std::vec::IntoIter<RunEntry>,
}

pub(crate) struct MergedRuns(Vec<RunReader>);

/// The due times and offsets of a waiting partition's records, in this order. Its calls block.
pub struct DueCursor {
    entries: MergedRuns,
    /// The cursor knows only the records below this offset. It may list some that have been deleted.
    pub end: Offset,
}

impl Log {
    /// Begins after the record with this due time and offset. Blocks.
    ///
    /// # Errors
    /// The disk fails. After an error of a run, that run is built again.
    pub fn due_after(&self, due_ms: i64, offset: Offset) -> io::Result<DueCursor> {
        self.shared.dir.retry_reads(|| {
            let (runs, end) = self.shared.runs(RunKind::Due)?;
            let after = RunEntry {
                key: [due_ms, 0],
                offset,
            };
            Ok(DueCursor {
                entries: MergedRuns::open(&*self.shared.dir.disk, &runs, Some(after))?,
                end,
            })
        })
    }
}

impl DueCursor {
    pub fn remaining(&self) -> u64 {
        self.entries.0.iter().map(RunReader::remaining).sum()
    }
}

impl Iterator for DueCursor {
    type Item = io::Result<(i64, Offset)>;

    fn next(&mut self) -> Option<Self::Item> {
        Some(self.entries.next()?.map(|it| (it.key[0], it.offset)))
    }
}

impl MergedRuns {
    pub(crate) fn open(
        disk: &dyn Disk,
        runs: &[Arc<Run>],
        after: Option<RunEntry>,
    ) -> io::Result<MergedRuns> {
        let readers = runs.iter().map(|it| RunReader::open(disk, it, after));
        readers.collect::<io::Result<_>>().map(MergedRuns)
    }
}

impl Iterator for MergedRuns {
    type Item = io::Result<RunEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        let readers = self.0.iter_mut().filter(|it| it.entries.len() > 0);
        let reader = readers.min_by_key(|it| it.entries.as_slice()[0])?;
        let entry = reader.entries.next()?;
        Some(reader.refill().map(|()| entry))
    }
}

impl Run {
    /// The highest offset of a key.
    pub(crate) fn find(&self, disk: &dyn Disk, key: [i64; 2]) -> io::Result<Option<Offset>> {
        Ok(self.take_newest(disk, &mut vec![key])?.pop())
    }

    /// Returns the highest offset of each of these sorted keys, and leaves those that have none. It reads no block twice.
    pub(crate) fn take_newest(
        &self,
        disk: &dyn Disk,
        keys: &mut Vec<[i64; 2]>,
    ) -> io::Result<Vec<Offset>> {
        let (mut offsets, mut missing) = (Vec::new(), Vec::new());
        if keys.is_empty() {
            return Ok(offsets);
        }
        let file = disk.open(&self.path, OpenMode::Read);
        let file = file.inspect_err(|it| self.note_error(it))?;
        let (mut blocks_passed, mut entries) = (0, Vec::new());
        for key in keys.iter() {
            let blocks = self.firsts.partition_point(|it| it.key <= *key);
            if blocks > std::mem::replace(&mut blocks_passed, blocks) {
                entries = self
                    .read_block(&file, blocks - 1)
                    .inspect_err(|it| self.note_error(it))?;
            }
            match entries[..entries.partition_point(|it| it.key <= *key)].last() {
                Some(last) if last.key == *key => offsets.push(last.offset),
                _ => missing.push(*key),
            }
        }
        *keys = missing;
        Ok(offsets)
    }

    pub(crate) fn end(&self) -> Offset {
        self.source.offsets.end
    }

    fn note_error(&self, error: &io::Error) {
        if !is_out_of_descriptors(error) {
            self.is_damaged.store(true, Ordering::Relaxed);
        }
    }
}

impl RunReader {
    fn open(disk: &dyn Disk, run: &Arc<Run>, after: Option<RunEntry>) -> io::Result<RunReader> {
        let is_passed = |entry: &RunEntry| Some(*entry) <= after;
        let mut reader = RunReader {
            file: disk
                .open(&run.path, OpenMode::Read)
                .inspect_err(|it| run.note_error(it))?,
            next_block: run.firsts.partition_point(is_passed).saturating_sub(1),
            entries: Vec::new().into_iter(),
            run: Arc::clone(run),
        };
        reader.refill()?;
        if let Some(last) = reader
            .entries
            .as_slice()
            .partition_point(is_passed)
            .checked_sub(1)
        {
            reader.entries.nth(last);
        }
        reader.refill()?;
        Ok(reader)
    }

    fn refill(&mut self) -> io::Result<()> {
        if self.entries.len() == 0 && self.next_block < self.run.firsts.len() {
            let block = self.run.read_block(&self.file, self.next_block);
            self.entries = block.inspect_err(|it| self.run.note_error(it))?.into_iter();
            self.next_block += 1;
        }
        Ok(())
    }

    fn remaining(&self) -> u64 {
        self.run
            .count
            .saturating_sub((self.next_block * BLOCK_ENTRIES) as u64)
            + self.entries.len() as u64
    }
}
