//! What a replica knows of its backup in the object store: how far a restore has to reach, and what the cleaner should spare.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use ottla_protocol::Offset;
use ottla_protocol::extensions::recovery::BackupContinuation;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::partition::Partition;

#[derive(Default)]
pub(crate) struct BackupMarks {
    /// 0 unless the partition is being restored.
    restored_end: AtomicI64,
    /// It takes precedence over `restored_end`. Lock order: nothing else is locked while it is held.
    continuation: Mutex<Option<BackupContinuation>>,
    /// Spares every request the lock of `continuation`.
    has_continuation: AtomicBool,
    /// The end of the backup, and the time until which later records are not compacted. Lock order: nothing else is
    /// locked while it is held.
    spared: Mutex<Option<(Offset, Instant)>>,
}

impl Partition {
    /// Sets the offset at which the partition's restore from a backup is complete, or `None` if there is no such restore.
    pub fn set_restored_end(&self, end: Option<Offset>) {
        let end = end.unwrap_or(Offset::ZERO);
        self.state
            .backup
            .restored_end
            .store(end.0, Ordering::Release);
    }

    pub(crate) fn set_continuation(&self, continuation: Option<BackupContinuation>) {
        let marks = &self.state.backup;
        *marks.continuation.lock() = continuation;
        marks
            .has_continuation
            .store(continuation.is_some(), Ordering::Release);
    }

    /// What a recovery has decided to load from the partition's backup.
    pub fn continuation(&self) -> Option<BackupContinuation> {
        let marks = &self.state.backup;
        let is_set = marks.has_continuation.load(Ordering::Acquire);
        is_set.then(|| *marks.continuation.lock()).flatten()
    }

    /// Whether the replica has only a part of the records that are being restored. Half a table looks like a whole
    /// one, so nothing may read, compact, copy or extend it.
    pub fn is_half_restored(&self) -> bool {
        let end = Offset(self.state.backup.restored_end.load(Ordering::Acquire));
        let end = self.continuation().map_or(end, |it| it.end_offset);
        end > Offset::ZERO && self.watermarks().high_watermark < end
    }

    /// Asks the cleaner to leave the records from an offset on alone for a while, so that an increment can copy them.
    pub fn spare_from_compaction(&self, from: Offset, until: Instant) {
        *self.state.backup.spared.lock() = Some((from, until));
    }

    /// The offset below which the cleaner may compact the log now.
    pub(crate) fn compactable_end(&self) -> Offset {
        let spared = *self.state.backup.spared.lock();
        let spared = spared.filter(|(_, until)| self.is_leader() && Instant::now() < *until);
        let stable_end = self.watermarks().last_stable_offset;
        spared.map_or(stable_end, |(from, _)| from.min(stable_end))
    }
}
