//! Replaces a whole log by an empty one that begins at a segment snapshot.
//!
//! The snapshot is first written durably to a separate file, which invalidates the old log. If a
//! crash interrupts the replacement, the next start completes it from that file.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::handle::Log;
use super::remote::{self, RemoteState};
use super::shared::{LogInner, LogShared};
use crate::derived_state::DerivedState;
use crate::dir::DirShared;
use crate::segment::{Segment, SegmentHeader, parse_file_name};
use crate::write_path::create_segment;
use crate::{LogIndex, SegmentSnapshot, small_file};

/// Contains the snapshot while the log is being replaced.
const FILE: &str = "reset.boundary";

impl Log {
    /// Replaces the whole log by an empty one that begins at `snapshot`. A crash leaves either the
    /// old log or the new one. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn reset_to(&self, snapshot: &SegmentSnapshot) -> io::Result<()> {
        self.shared.release_from_wal(LogIndex::MAX)?;
        let (_saving, snapshot) = (self.shared.remote_file_lock.lock(), snapshot.clone());
        self.shared
            .with_exclusive_access("reset", true, |log, inner| log.reset(inner, snapshot))
    }
}

impl LogShared {
    pub(super) fn reset(
        &self,
        inner: &mut LogInner,
        mut snapshot: SegmentSnapshot,
    ) -> io::Result<()> {
        if self.identity.is_witness() {
            snapshot.remote = Arc::default();
        }
        let lowest = snapshot.remote.first_offset(snapshot.next_offset);
        snapshot.log_start_offset = snapshot
            .log_start_offset
            .clamp(lowest, snapshot.next_offset);
        let next_index = snapshot.next_index();
        inner.lower_durable_index(next_index);
        self.sync_journaled_state(inner)?;
        self.lower_compacted_to(inner, snapshot.next_offset)?;
        let disk = &*self.dir.disk;
        small_file::replace(disk, &self.directory.join(FILE), &snapshot.encode())?;
        disk.sync_dir(&self.directory)?;
        self.note_change(inner);
        inner
            .segments
            .iter()
            .for_each(|segment| segment.files.retire());
        inner.segments = vec![install(&self.dir, &self.directory, &snapshot)?];
        inner.tail.clear();
        inner.points.truncate(LogIndex::ZERO);
        inner.derived = DerivedState::from_snapshot(&snapshot);
        inner.log_start_offset = snapshot.log_start_offset;
        inner.remote = RemoteState::saved(Arc::clone(&snapshot.remote));
        let kept_from = self.identity.epochs_kept_from(snapshot.log_start_offset);
        inner.derived.epochs.trim_start(kept_from);
        inner.purged = snapshot.last;
        inner.writes.reset(next_index);
        self.sync_journaled_state(inner)
    }

    /// Makes the journal's record of this log durable. For callers that hold the log's lock, which
    /// have to handle the error.
    pub(super) fn sync_journaled_state(&self, inner: &LogInner) -> io::Result<()> {
        let mut journal = self.dir.journal.lock();
        journal.set(self.identity, inner.journaled_state());
        journal.sync()
    }
}

impl LogInner {
    /// Lowers the durable index before frames are removed, because it must not cover missing
    /// frames.
    pub(super) fn lower_durable_index(&mut self, next_index: LogIndex) {
        let durable_index = &mut self.writes.durable_index;
        *durable_index = next_index.min(*durable_index);
    }
}

/// Completes a replacement that a crash interrupted, if there is one.
pub(super) fn finish_reset(dir: &DirShared, directory: &Arc<Path>) -> io::Result<()> {
    let path = directory.join(FILE);
    let Some(bytes) = small_file::read(&*dir.disk, &path)? else {
        return Ok(());
    };
    let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let snapshot = SegmentSnapshot::decode(&bytes).map_err(invalid)?;
    // the file's name may not be durable yet, and the old log is removed next
    dir.disk.sync_dir(directory)?;
    install(dir, directory, &snapshot)?;
    Ok(())
}

/// Removes all segments and creates the first one of the new log.
fn install(
    dir: &DirShared,
    directory: &Arc<Path>,
    snapshot: &SegmentSnapshot,
) -> io::Result<Segment> {
    let disk = &dir.disk;
    for entry in disk.read_dir(directory)? {
        if parse_file_name(&entry.name).is_some() || entry.name == remote::FILE {
            disk.remove_file(&directory.join(entry.name))?;
        }
    }
    if snapshot.remote.version > 0 {
        remote::write_file(
            &**disk,
            directory,
            &snapshot.remote,
            snapshot.log_start_offset,
        )?;
    }
    let snapshot = SegmentSnapshot {
        remote: Arc::default(),
        ..snapshot.clone()
    };
    let head = SegmentHeader::after(&snapshot, 0, dir.clock.now_ms());
    let files = dir.segment_files(Arc::clone(directory), head.base_offset);
    let unsynced = create_segment(&files, &head, Some(&snapshot.encode()))?;
    unsynced.iter().try_for_each(|file| file.sync_data())?;
    disk.sync_dir(directory)?;
    disk.remove_file(&directory.join(FILE))?;
    disk.sync_dir(directory)?;
    Ok(Segment::new(head, Arc::new(files)))
}
