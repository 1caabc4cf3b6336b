//! Copies frames to the directory's [WAL](crate::wal), and makes them durable in their segments later.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ottla_platform::planted::PlantedBug;

use super::backlog::Route;
use crate::config::FlushPolicy;
use crate::dir::DirShared;
use crate::entry::EntryKind;
use crate::frame::RaftOnly;
use crate::log::{LogInner, LogShared};
use crate::tail::RecentEntry;
use crate::wal::RecordHeader;

/// Frames that are in the WAL are written to their segment when this many bytes and frames have gathered ...
const DEFERRED_BYTES_MIN: u32 = 32 << 10;
const DEFERRED_FRAMES_MIN: usize = 16;
/// ... or this many bytes in fewer frames.
const DEFERRED_BYTES_MAX: u32 = 256 << 10;

impl LogShared {
    /// Whether the log's appends belong in the WAL. The metadata stays out, so that a damaged WAL cannot affect it.
    pub(super) fn may_use_wal(&self, inner: &LogInner) -> bool {
        inner.config.flush == FlushPolicy::Fsync
            && inner.writes.backlog.route == Route::Wal
            && !self.identity.is_metadata()
            && !PlantedBug::AckBeforeFsync.is_active()
    }

    /// Copies the new frames to the WAL, if they belong there. Returns whether all frames become durable without
    /// another sync of the log's own files.
    pub(super) fn copy_to_wal(self: &Arc<Self>, inner: &mut LogInner) -> bool {
        let (first_index, next_index) = (inner.writes.secured_index(), inner.derived.next_index());
        if first_index >= next_index {
            return inner.writes.depends_on_wal();
        }
        let is_possible = self.dir.wal.is_active()
            && inner.writes.written_index <= first_index
            && inner.writes.rolls.is_empty()
            && !self.dir.full.load(Ordering::Relaxed);
        if !is_possible || !self.may_use_wal(inner) {
            return false;
        }
        let active = inner.segments.last().expect("a log always has a segment");
        let frames = || inner.tail.unwritten_from(first_index);
        let is_allowed = |entry: &RecentEntry| {
            // A gap needs a newer format of the directory. A sole voter must be sure that it still is one.
            let is_special = matches!(
                entry.meta.kind,
                EntryKind::RaftOnly(RaftOnly::Gap | RaftOnly::Membership(_))
            );
            !is_special && entry.segment_first_index == active.header.first_index
        };
        let first = frames().next();
        let Some((first, _)) = first.filter(|_| frames().all(|it| is_allowed(it.0))) else {
            return false;
        };
        let record = RecordHeader {
            identity: self.identity,
            base_offset: active.header.base_offset,
            position: first.position,
            next_index,
            len: active.len - first.position,
        };
        let (log, frames) = ((self, inner.writes.wal_place), frames().map(|it| it.1));
        let Some(place) = self.dir.wal.add(log, first_index, record, frames) else {
            return false;
        };
        inner.writes.wal_place = place;
        inner.writes.logged_index = next_index;
        if inner.may_defer_write() {
            inner.tail.detach_from(first_index);
        }
        true
    }
}

impl LogInner {
    /// Whether frames that are in the WAL may be acknowledged before they are written to their segment: its creation is
    /// durable after the requested syncs, and it has space for them even if the disk becomes full.
    pub(super) fn may_defer_write(&self) -> bool {
        let active = self.segments.last().expect("a log always has a segment");
        self.writes.awaiting_write.is_empty()
            && active.written > 0
            && self.tail.may_keep_frames()
            && u64::from(active.len) <= active.files.allocated.load(Ordering::Relaxed)
    }

    /// Whether enough frames have gathered for a write.
    pub(super) fn is_deferred_write_due(&self) -> bool {
        let active = self.segments.last().expect("a log always has a segment");
        let bytes = active.len - active.written;
        bytes >= DEFERRED_BYTES_MAX
            || bytes >= DEFERRED_BYTES_MIN && self.tail.unwritten().len() >= DEFERRED_FRAMES_MIN
            || self.tail.has_many_unwritten()
    }
}

/// Syncs what these logs have written, beside the flusher. Skips those that the flusher syncs itself. Blocks.
pub(crate) fn sync_written<'a>(
    dir: &DirShared,
    logs: impl Iterator<Item = &'a Arc<LogShared>>,
) -> io::Result<()> {
    let (mut files, mut begun) = (Vec::new(), Vec::new());
    for log in logs {
        let writes = &log.inner.lock().writes;
        if let Some(mark) = writes.begin_sync_aside() {
            files.extend_from_slice(writes.dirty_files());
            begun.push((log, mark));
        }
    }
    dir.sync(&files, &[])?;
    for (log, mark) in begun {
        log.inner.lock().writes.end_sync_aside(mark);
    }
    Ok(())
}
