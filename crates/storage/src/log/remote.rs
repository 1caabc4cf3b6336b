//! A log's remote list, and its file.
//!
//! A change is applied in memory and saved later, so that no commit waits for the disk. Until then it allows no purge, its
//! own frame is not purged, and the journal does not call it committed: so it is applied again after a restart.
//!
//! `remote.list` has a [segment snapshot](crate::segment_snapshot) with only the list and the log start offset, twice, since
//! it cannot be rebuilt.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::disk::Disk;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::{LeaderEpoch, Offset};

use super::handle::Log;
use crate::{
    CompletedTransaction, LogId, RemoteChange, RemoteList, SegmentSnapshot, TieringConfig,
    small_file,
};

pub(super) const FILE: &str = "remote.list";

pub(super) struct RemoteState {
    pub(super) list: Arc<RemoteList>,
    pub(super) saved_local_start: Offset,
    /// Set while the file lacks a change: what was committed before the first one.
    unsaved_after: Option<Option<LogId>>,
}

impl RemoteState {
    pub(super) fn saved(list: Arc<RemoteList>) -> RemoteState {
        RemoteState {
            saved_local_start: list.local_start_offset,
            list,
            unsaved_after: None,
        }
    }

    pub(super) fn mark_unsaved(&mut self, committed: Option<LogId>) {
        self.unsaved_after.get_or_insert(committed);
    }

    /// The last entry, at most `limit`, up to which all changes are in the file.
    pub(super) fn saved_through(&self, limit: Option<LogId>) -> Option<LogId> {
        let saved = self.unsaved_after.unwrap_or(limit);
        std::cmp::min_by_key(saved, limit, |id| id.map(|it| it.index))
    }
}

impl Log {
    /// As far as it is committed and applied here.
    pub fn remote_list(&self) -> Arc<RemoteList> {
        Arc::clone(&self.shared.inner.lock().remote.list)
    }

    pub fn tiering(&self) -> Option<TieringConfig> {
        self.shared.inner.lock().config.tiering
    }

    /// Where this replica's own segments begin.
    pub fn first_local_offset(&self) -> Offset {
        self.shared.inner.lock().segments[0].header.base_offset
    }

    /// Called when a committed change is applied, with the term of its frame.
    pub fn change_remote_list(&self, term: LeaderEpoch, change: &RemoteChange) {
        let (identity, inner) = (self.shared.identity, &mut *self.shared.inner.lock());
        let here = (identity.topic_id, term, inner.remote.list.version);
        if (change.topic_id, change.epoch, change.version) != here || identity.is_witness() {
            return;
        }
        Arc::make_mut(&mut inner.remote.list).apply(change.edit);
        inner.remote.mark_unsaved(inner.committed);
        if inner.remote.list.local_start_offset == inner.derived.next_offset {
            self.shared.roll_now(inner);
        }
    }

    /// Does nothing but in the simulator, with [`PlantedBug::PurgeBeforeCommit`].
    pub fn plant_local_start(&self, offset: Offset) {
        if PlantedBug::PurgeBeforeCommit.is_active() {
            self.shared.inner.lock().remote.saved_local_start = offset;
        }
    }

    /// Whether the list is to be saved, or allows a purge.
    pub fn has_remote_work(&self) -> bool {
        let inner = self.shared.inner.lock();
        let second = inner.segments.get(1);
        inner.remote.unsaved_after.is_some()
            || second.is_some_and(|it| it.header.base_offset <= inner.remote.saved_local_start)
    }

    /// Saves the list if it has changed. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn save_remote_list(&self) -> io::Result<()> {
        let log = &self.shared;
        let _saving = log.remote_file_lock.lock();
        let (list, log_start_offset, committed) = {
            let inner = log.inner.lock();
            if inner.closed || inner.remote.unsaved_after.is_none() {
                return Ok(());
            }
            (
                Arc::clone(&inner.remote.list),
                inner.log_start_offset,
                inner.committed,
            )
        };
        log.dir.check()?;
        write_file(&*log.dir.disk, &log.directory, &list, log_start_offset)?;
        log.dir.sync(&[], &[&log.directory])?;
        let mut inner = log.inner.lock();
        let has_changed =
            (inner.remote.list.version, inner.log_start_offset) != (list.version, log_start_offset);
        inner.remote.saved_local_start = list.local_start_offset;
        inner.remote.unsaved_after = has_changed.then_some(committed);
        log.wake();
        Ok(())
    }

    /// Where the local segments begin, with the log start offset, remote list, leader epochs and membership of now.
    pub fn outline(&self) -> SegmentSnapshot {
        let inner = self.shared.inner.lock();
        let first = inner.segments[0].header;
        SegmentSnapshot {
            last: first.previous_id(),
            next_offset: first.base_offset,
            log_start_offset: inner.log_start_offset,
            membership: inner.derived.memberships.last().cloned(),
            epochs: inner.derived.epochs.entries().to_vec(),
            remote: Arc::clone(&inner.remote.list),
            ..SegmentSnapshot::default()
        }
    }

    /// The aborted transactions that overlap local offsets, wherever their markers are. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn aborted_in(&self, offsets: Range<Offset>) -> io::Result<Vec<CompletedTransaction>> {
        let aborted = self.shared.aborted(offsets.start, offsets.end)?;
        Ok(aborted.into_iter().map(|it| it.transaction).collect())
    }
}

/// Durable once the directory is synced.
pub(super) fn write_file(
    disk: &dyn Disk,
    directory: &Path,
    list: &Arc<RemoteList>,
    log_start_offset: Offset,
) -> io::Result<()> {
    let content = SegmentSnapshot {
        log_start_offset,
        remote: Arc::clone(list),
        ..SegmentSnapshot::default()
    };
    small_file::replace(disk, &directory.join(FILE), &content.encode().repeat(2))
}

pub(super) fn read_file(disk: &dyn Disk, directory: &Path) -> io::Result<SegmentSnapshot> {
    let path = directory.join(FILE);
    let Some(bytes) = small_file::read(disk, &path)? else {
        return Ok(SegmentSnapshot::default());
    };
    let (first, second) = bytes.split_at(bytes.len() / 2);
    SegmentSnapshot::decode(first)
        .or_else(|_| SegmentSnapshot::decode(second))
        .map_err(|_| {
            let text = format!(
                "{} is corrupt: replace it with a copy of the same file from an in-sync replica",
                path.display()
            );
            io::Error::new(io::ErrorKind::InvalidData, text)
        })
}
