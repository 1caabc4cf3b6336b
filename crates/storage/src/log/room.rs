//! Whether a log has room for more records, on its disk and in memory. Callers ask before they append, because an
//! appended frame cannot be rejected; it can only wait.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::disk::is_resource_exhausted;

use super::handle::Log;
use super::shared::{LogInner, LogShared};
use crate::append_outcome::NoRoom;
use crate::dir::SpaceUse;
use crate::segment::SegmentFileKind;

/// Proposals up to this size are not compared with the free space, because reading that takes a system call.
const ALWAYS_FITS: u64 = 1 << 20;
/// Proposals up to this size may use the last free bytes in the metadata log. Deleting a topic, lowering its retention
/// and registering a broker all need less.
const URGENT_METADATA_BYTES_MAX: u64 = 64 << 10;

impl Log {
    /// Checks whether there is room for a proposal of this size.
    ///
    /// # Errors
    /// See [`NoRoom`].
    pub fn check_room(&self, size_bytes: usize) -> Result<(), NoRoom> {
        let (dir, size) = (&self.shared.dir, size_bytes as u64);
        // One that could use up the reserve alone is compared with the free space itself.
        let fits = size <= dir.reserve_bytes.max(ALWAYS_FITS)
            || dir.disk.free_bytes(&dir.path).is_ok_and(|free| size < free);
        if !fits || !self.has_space(SpaceUse::Produced, size) {
            return Err(NoRoom::DiskFull);
        }
        if dir.memory.unwritten.is_used_up() && !self.may_use_reserve() {
            dir.memory.unwritten.note_shortage();
            return Err(NoRoom::Backlog);
        }
        Ok(())
    }

    /// Whether there is space for a transaction marker. It may use the reserve, because compaction cannot free anything
    /// after the beginning of an open transaction.
    pub fn has_space_for_marker(&self) -> bool {
        self.shared.dir.has_room(SpaceUse::Internal)
    }

    /// Checks whether a follower has room for records from its leader.
    ///
    /// # Errors
    /// See [`NoRoom`].
    pub fn check_room_to_follow(&self) -> Result<(), NoRoom> {
        let account = &self.shared.dir.memory.replication;
        if !self.has_space(SpaceUse::Replicated, 0) {
            return Err(NoRoom::DiskFull);
        }
        if account.is_used_up() && !self.identity().is_metadata() {
            account.note_shortage();
            return Err(NoRoom::Backlog);
        }
        Ok(())
    }

    /// Whether a new replica may copy more records without taking the space that producers need.
    pub fn has_room_to_copy(&self) -> bool {
        // A disk that fails is reported by the write.
        self.may_use_reserve() || !self.shared.dir.room_to_copy().is_ok_and(|it| it < 0)
    }

    /// Whether the log is one that the cluster needs in order to serve reads and to free space.
    pub fn may_use_reserve(&self) -> bool {
        self.identity().is_metadata() || self.shared.inner.lock().config.may_use_reserve
    }

    fn has_space(&self, write: SpaceUse, size: u64) -> bool {
        let dir = &self.shared.dir;
        let is_urgent = || {
            self.identity().is_metadata()
                && size <= URGENT_METADATA_BYTES_MAX
                && !self.shared.inner.lock().writes.is_out_of_space()
        };
        dir.has_room(write)
            || self.may_use_reserve() && dir.has_room(SpaceUse::Internal)
            || is_urgent()
    }
}

impl LogShared {
    /// The size at which a segment is closed, whatever `segment.bytes` is.
    pub(super) fn segment_bytes_for_disk(&self, inner: &LogInner) -> u64 {
        let segments = inner.segments.len() + inner.remote.list.segments.len();
        self.dir.segment_bytes_max(segments)
    }

    /// Whether the active segment has to be closed because of the free space. Snapshots divide the metadata log.
    pub(super) fn is_too_large_for_disk(&self, inner: &mut LogInner) -> bool {
        u64::from(inner.active().len) >= self.segment_bytes_for_disk(inner)
            && !inner.active().has_no_records()
            && !self.identity.is_metadata()
    }

    /// Closes a large active segment of a compacted log, because a full disk brings no append that would close it.
    pub(crate) fn close_segment_to_compact(self: &Arc<Self>) {
        let mut inner = self.inner.lock();
        let is_due = inner.config.compact && self.is_too_large_for_disk(&mut inner);
        drop(inner);
        if is_due && self.dir.has_room(SpaceUse::Rewritten) {
            self.roll_now(&mut self.inner.lock());
        }
    }

    /// Releases the space that is preallocated after the end of the log, unless frames wait for it. The metadata log keeps
    /// its space. Blocks.
    pub(crate) fn release_preallocation(&self) -> io::Result<()> {
        let Some(_writing) = self.write_lock.try_lock() else {
            return Ok(());
        };
        let mut inner = self.inner.lock();
        let is_needed = inner.tail.has_unwritten() || !inner.writes.rolls.is_empty();
        if is_needed || inner.closed || self.identity.is_metadata() {
            return Ok(());
        }
        let active = inner.active();
        let len = u64::from(active.len);
        if active.files.allocated.fetch_min(len, Ordering::Relaxed) <= len {
            return Ok(());
        }
        let file = active.files.open(SegmentFileKind::Log);
        match file.and_then(|file| file.set_len(len)) {
            Err(error) if is_resource_exhausted(&error) => Ok(()),
            result => result,
        }
    }
}
