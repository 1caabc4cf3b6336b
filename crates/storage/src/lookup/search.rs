//! Finds the offsets of a key's records.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ottla_protocol::extensions::lookup::{IndexStatus, KeyIndex};
use ottla_protocol::{LeaderEpoch, Offset};

use super::{KeyPage, RecentKeys};
use crate::runs::{CUT_OFFSETS, MergedRuns, RunEntry, RunKind};
use crate::{KeyHash, Log};

#[derive(Clone, Debug)]
pub struct KeyQuery {
    /// They are different, and in ascending order. A history has one.
    pub keys: Arc<[Bytes]>,
    /// Earlier records are left out.
    pub from: Offset,
    /// Otherwise only the newest record of each key is wanted.
    pub is_history: bool,
    pub records_max: usize,
    /// Of a record of the key, when it is decompressed.
    pub record_bytes_max: usize,
}

impl KeyQuery {
    pub(super) fn has(&self, key: Option<&Bytes>) -> bool {
        key.is_some_and(|it| self.keys.binary_search(it).is_ok())
    }
}

#[derive(Debug, thiserror::Error)]
pub enum KeySearchError {
    /// The log's config asks only for this index, which cannot answer the query.
    #[error("the log lacks the key index for this lookup")]
    NoIndex(KeyIndex),
    #[error("the key index does not cover the log yet")]
    Incomplete,
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Log {
    pub fn key_index(&self) -> KeyIndex {
        self.shared.inner.lock().config.key_index
    }

    /// Returns a page whose records have yet to be read. `stable_end` returns the current last stable offset. Blocks.
    ///
    /// # Errors
    /// See [`KeySearchError`]. After an error of a run, that run is built again.
    pub fn search_key(
        &self,
        query: &KeyQuery,
        epoch: LeaderEpoch,
        stable_end: impl Fn() -> Offset,
    ) -> Result<KeyPage, KeySearchError> {
        let index = self.key_index();
        let kind = kind_of(index).filter(|_| index == KeyIndex::History || !query.is_history);
        let kind = kind.ok_or(KeySearchError::NoIndex(index))?;
        if query.keys.is_empty() {
            return Ok(KeyPage::new(query.clone(), Vec::new(), stable_end()));
        }
        // A merge may delete a run before it is read.
        let found = self
            .shared
            .dir
            .retry_reads(|| self.search_once(query, kind, epoch, &stable_end))?;
        found.ok_or(KeySearchError::Incomplete)
    }

    fn search_once(
        &self,
        query: &KeyQuery,
        kind: RunKind,
        epoch: LeaderEpoch,
        stable_end: impl Fn() -> Offset,
    ) -> io::Result<Option<KeyPage>> {
        let mut hashes = Vec::from_iter(query.keys.iter().map(|it| KeyHash::of(it).0));
        hashes.sort_unstable();
        let (log, hash) = (&*self.shared, KeyHash(hashes[0]));
        // Under this lock, each lookup has later runs and a later stable offset than the one before it.
        let mut slot = log.run_sets.recent().lock();
        let ((runs, runs_end), stable_end) = (log.runs(kind)?, stable_end());
        if runs_end > stable_end || runs_end < self.first_local_offset() {
            return Ok(None);
        }
        let from = query.from.max(self.state().log_start_offset);
        let mut recent = RecentKeys::after_runs(slot.take(), self, epoch, runs_end);
        let is_complete = recent.extend(self, stable_end)?;
        // One more than the limit tells whether a further page exists.
        let wanted = query.records_max + 1;
        let mut offsets = if query.is_history {
            let later = recent
                .offsets_of(hash)
                .filter(|it| (from..stable_end).contains(it));
            Vec::from_iter(later.take(wanted))
        } else {
            recent.take_newest(&mut hashes, stable_end)
        };
        *slot = recent.kept();
        drop(slot);
        if !is_complete {
            return Ok(None);
        }

        let (disk, runs) = (
            &*log.dir.disk,
            &runs[runs.partition_point(|it| it.end() <= from)..],
        );
        if query.is_history {
            let before = RunEntry {
                key: hash.0,
                offset: Offset(from.0 - 1),
            };
            let entries = MergedRuns::open(disk, runs, Some(before))?;
            let earlier =
                entries.take_while(|it| it.as_ref().ok().is_none_or(|it| it.key == hash.0));
            let all = earlier
                .map(|it| Ok(it?.offset))
                .chain(offsets.into_iter().map(Ok));
            offsets = all.take(wanted).collect::<io::Result<_>>()?;
        } else {
            for run in runs.iter().rev() {
                offsets.extend(run.take_newest(disk, &mut hashes)?);
            }
            offsets.retain(|it| *it >= from);
            offsets.sort_unstable();
        }
        Ok(Some(KeyPage::new(query.clone(), offsets, stable_end)))
    }

    /// Returns `None` if the log has no key index. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn key_index_status(&self, stable_end: Offset) -> io::Result<Option<IndexStatus>> {
        let Some(kind) = kind_of(self.key_index()) else {
            return Ok(None);
        };
        let (mut size_bytes, (_, runs_end)) = (0, self.shared.runs(kind)?);
        for kind in self.shared.kinds_drafted_with(kind) {
            size_bytes += self
                .shared
                .runs(kind)?
                .0
                .iter()
                .map(|it| it.size_bytes())
                .sum::<u64>();
        }
        let after = |offset: Offset| (stable_end.0 - offset.0).max(0).cast_unsigned();
        let is_pending =
            after(runs_end) >= CUT_OFFSETS.cast_unsigned() || runs_end < self.first_local_offset();
        Ok(Some(IndexStatus {
            size_bytes,
            offsets: after(self.state().log_start_offset),
            pending_offsets: if is_pending { after(runs_end) } else { 0 },
        }))
    }
}

fn kind_of(index: KeyIndex) -> Option<RunKind> {
    match index {
        KeyIndex::None => None,
        KeyIndex::Latest => Some(RunKind::Keys),
        KeyIndex::History => Some(RunKind::History),
    }
}
