//! Removes frames from a log: from its end when the leader has other ones, from its beginning when
//! they are purged.
//!
//! Written bytes are never overwritten, because slices of them may be on their way to a socket. A
//! truncation closes the segment at the cut and continues in a new one, whose header contains the
//! length of the old one. Only if the remaining part contains no record, so that the new segment
//! would have the same name, is the segment replaced by a copy, which is small. The journal records
//! that a truncation has begun until it is complete, so that a crash cannot bring back truncated
//! frames.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

type FilesToSync = Vec<Arc<dyn DiskFile>>;
/// What a truncation leaves of the last segment, and the log's state at its end.
type CutSegment = (Segment, DerivedState);

use ottla_platform::disk::{DiskFile, is_resource_exhausted};
use ottla_platform::planted::PlantedBug;

use super::handle::Log;
use super::recovery_point::RecoveryPoint;
use super::scan::scan;
use super::scan_start::{scan_start, state_before};
use super::shared::{LogInner, LogShared};
use super::types::is_corruption;
use crate::derived_state::DerivedState;
use crate::dir::DELETED_FILE;
use crate::segment::{Segment, SegmentFileKind, SegmentFiles, SegmentHeader};
use crate::write_path::{create_segment, log_closed_error};
use crate::{LogId, LogIndex, SegmentSnapshot};

impl Log {
    /// Removes all frames after `index` (all frames if `None`), including a gap that contains both,
    /// and their effect on producer state and epochs. Durable on return. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full. If it is full, the truncation has to be retried before anything
    /// is appended. If frames that have to be read are corrupt, the log is closed, and its next opening reports them.
    ///
    /// # Panics
    /// `index` is below the purged frames.
    pub fn truncate_after(&self, index: Option<LogIndex>) -> io::Result<()> {
        let logged_index = self.shared.inner.lock().writes.logged_index;
        if index.is_none_or(|index| index.next() < logged_index)
            && !PlantedBug::ReplayRestoresTruncated.is_active()
        {
            self.shared.release_from_wal(LogIndex::MAX)?;
        }
        let (end, kept) = {
            let inner = self.shared.wait_until_idle()?;
            let first_index = inner.first_index();
            let end = index.map_or(first_index, LogIndex::next);
            assert!(end >= first_index, "truncated below the purged frames");
            let count = inner
                .segments
                .partition_point(|s| s.header.first_index <= end);
            let kept = || {
                (
                    inner.segments[..count].to_vec(),
                    inner.points.newest_before(end),
                )
            };
            (
                end,
                (end < inner.derived.next_index() && !inner.closed).then(kept),
            )
        };
        // Readers continue meanwhile. Nobody else appends, and a segment with uncommitted frames is not replaced.
        let cut =
            kept.map(|(segments, point)| self.shared.read_up_to(&segments, point.as_deref(), end));
        self.shared
            .with_exclusive_access("truncate", true, |log, inner| {
                if let Some(cut) = cut {
                    log.truncate(inner, end, cut)?;
                }
                log.complete_truncation(inner)
            })
    }

    /// Purges frames up to `id`; disk space is freed by whole segments. If the log ends before
    /// `id`, it becomes empty and continues after `id` at the same Kafka offset. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn purge_through(&self, id: LogId) -> io::Result<()> {
        let beyond = self
            .shared
            .inner
            .lock()
            .derived
            .last
            .is_none_or(|last| last.index < id.index);
        if !beyond {
            // does not wait for the writer, so that space can be freed on a full disk
            let purge = |log: &LogShared, inner: &mut LogInner| log.purge(inner, id);
            self.shared.with_exclusive_access("purge", false, purge)?;
            if self.shared.inner.lock().count_purgeable(id) == 0 {
                return Ok(());
            }
            // one segment has stayed until the next one is durable
            return self.shared.with_exclusive_access("purge", true, purge);
        }
        self.shared.release_from_wal(LogIndex::MAX)?;
        let _saving = self.shared.remote_file_lock.lock();
        self.shared
            .with_exclusive_access("purge", true, |log, inner| {
                let mut snapshot = inner.derived.snapshot(inner.log_start_offset);
                snapshot.remote = Arc::clone(&inner.remote.list);

                snapshot.last = Some(id);
                if snapshot.terms.last().is_none_or(|last| last.term < id.term) {
                    snapshot.terms.push(id);
                }
                log.reset(inner, snapshot)
            })
    }
}

impl LogInner {
    /// How many closed segments end at or before `id` and are durable.
    fn count_purgeable(&self, id: LogId) -> usize {
        let below = id.index.next().min(self.writes.durable_index);
        let closed = &self.segments[..self.segments.len() - 1];
        closed.partition_point(|segment| segment.next_index <= below)
    }
}

impl LogShared {
    /// Waits until a replay of the WAL cannot write frames below this index any more, before their files are replaced.
    pub(super) fn release_from_wal(&self, below: LogIndex) -> io::Result<()> {
        self.dir.release_from_wal(self.identity, below)
    }

    /// Runs a change of the log's files with exclusive access; `quiet`: after everything appended
    /// was written. If there is no space for that, nothing is changed. If the change fails, the log
    /// is closed, because memory and disk may differ; the next opening repairs that. Only a
    /// truncation that fails for lack of space can be retried.
    pub(super) fn with_exclusive_access(
        self: &Arc<Self>,
        doing: &str,
        quiet: bool,
        change: impl FnOnce(&LogShared, &mut LogInner) -> io::Result<()>,
    ) -> io::Result<()> {
        let result = {
            let mut inner = if quiet {
                self.wait_until_idle()?
            } else {
                self.inner.lock()
            };
            if inner.closed {
                return Err(log_closed_error());
            }
            let result = change(self, &mut inner);
            inner.closed = match &result {
                Ok(()) => false,
                Err(error) => !is_resource_exhausted(error) || inner.truncating_to.is_none(),
            };
            result
        };
        if let Err(error) = &result {
            // Corrupt frames concern only this log, and are repaired when it is opened again.
            let is_repairable = is_corruption(error) && self.inner.lock().truncating_to.is_some();
            if !is_resource_exhausted(error) && !is_repairable {
                self.dir.fail(doing, error);
            }
            self.fail_submissions();
        }
        result
    }

    /// The last of these segments, truncated at index `end`, and the state at its end.
    fn read_up_to(
        &self,
        segments: &[Segment],
        point: Option<&RecoveryPoint>,
        end: LogIndex,
    ) -> io::Result<CutSegment> {
        let (scope, last) = (
            (&*self.dir.disk, &*self.directory),
            segments.last().cloned(),
        );
        let (start, part, history) = scan_start(scope, &headers_of(segments), last, point, end)?;
        let interval_bytes = self.inner.lock().config.index_interval_bytes;
        scan_to(&segments[start..], part, history, end, interval_bytes)
    }

    /// Keeps the frames below index `end`, which is inside the log. Memory is updated only after
    /// all changes on the disk have succeeded; if there is no space, the truncation can be retried
    /// from the start.
    fn truncate(
        &self,
        inner: &mut LogInner,
        end: LogIndex,
        cut: io::Result<CutSegment>,
    ) -> io::Result<()> {
        self.note_change(inner);
        inner.lower_durable_index(end);
        inner.truncating_to = Some(end);
        inner.points.truncate(end);
        self.sync_journaled_state(inner)?;
        let kept = inner
            .segments
            .partition_point(|s| s.header.first_index <= end);
        for segment in inner.segments[kept..].iter().rev() {
            segment.files.remove()?;
        }
        let last = kept - 1;
        let cut_from = inner.segments[last].header.base_offset;
        self.lower_compacted_to(inner, cut_from)?;
        // durable before new files have the same names
        self.sync_names()?;
        // Only now, so that the next opening reads the same frames.
        let (mut cut, history) = cut?;
        if cut.header.rewritten_len.take().is_some() {
            cut.files
                .replace(SegmentFileKind::RaftIndex, &cut.header.encode())?;
        }
        let snapshot = history.snapshot(inner.log_start_offset);
        let (segments, written) = if cut.has_no_records() {
            self.copy_of(cut)?
        } else {
            self.continue_after(cut, &snapshot)?
        };
        let dirty = inner.writes.dirty_files();
        dirty
            .iter()
            .chain(&written)
            .try_for_each(|file| file.sync_data())?;
        self.sync_names()?;
        if segments.len() == 1 {
            // the copy has the same name
            inner.segments[last].files.retire();
        }
        inner.segments.truncate(last);
        inner.segments.extend(segments);
        inner.writes.take_dirty();
        inner.log_start_offset = inner.log_start_offset.min(history.next_offset);
        inner.writes.reset(history.next_index());
        inner.derived = history;
        inner.tail.clear();
        Ok(())
    }

    /// Records that a truncation is complete. A start would otherwise truncate frames appended
    /// later.
    fn complete_truncation(&self, inner: &mut LogInner) -> io::Result<()> {
        let Some(end) = inner.truncating_to.take() else {
            return Ok(());
        };
        let saved = self.sync_journaled_state(inner);
        if saved.is_err() {
            inner.truncating_to = Some(end);
        }
        saved
    }

    fn sync_names(&self) -> io::Result<()> {
        if PlantedBug::TruncationSkipsDirectorySync.is_active() {
            Ok(())
        } else {
            self.dir.disk.sync_dir(&self.directory)
        }
    }

    /// Copies the remaining part of the truncated segment to new files.
    fn copy_of(&self, cut: Segment) -> io::Result<(Vec<Segment>, FilesToSync)> {
        let mut bytes = vec![0; cut.len as usize];
        cut.files
            .open(SegmentFileKind::Log)?
            .read_exact_at(&mut bytes, 0)?;
        let files = self.segment_files(cut.header.base_offset);
        files.replace_log(&bytes)?;
        let mut segment = Segment { files, ..cut };
        let unsynced = segment.rewrite_indexes()?;
        Ok((vec![segment], unsynced))
    }

    /// Closes the truncated segment and begins a new one after it.
    fn continue_after(
        &self,
        mut cut: Segment,
        snapshot: &SegmentSnapshot,
    ) -> io::Result<(Vec<Segment>, FilesToSync)> {
        cut.finish_time_index();
        // This releases only the preallocated space.
        let file = cut.files.open(SegmentFileKind::Log)?;
        file.set_len(file.len()?)?;
        let mut unsynced = cut.rewrite_indexes()?;
        let head = SegmentHeader::after(snapshot, cut.len.into(), self.dir.clock.now_ms());
        let files = self.segment_files(head.base_offset);
        unsynced.extend(create_segment(&files, &head, Some(&snapshot.encode()))?);
        Ok((vec![cut, Segment::new(head, files)], unsynced))
    }

    /// Removes segments that end at or before `id` and are durable, oldest first.
    fn purge(&self, inner: &mut LogInner, id: LogId) -> io::Result<()> {
        self.note_change(inner);
        if inner.purged.is_none_or(|purged| purged.index < id.index) {
            inner.purged = Some(id);
        }
        self.dir.check()?;
        let mut count = inner.count_purgeable(id);
        // A power cut would take a segment that was just begun, and leave a log without any.
        let first_kept = inner.segments[count].header.first_index;
        if first_kept >= inner.writes.durable_index && !inner.writes.are_rolls_durable() {
            count = count.saturating_sub(1);
        }
        let delay_ms = i64::try_from(inner.config.file_delete_delay_ms).unwrap_or(i64::MAX);
        let due_ms = self.dir.clock.now_ms().saturating_add(delay_ms);
        for segment in inner.segments.drain(..count) {
            if delay_ms == 0 || self.dir.full.load(Ordering::Relaxed) {
                segment.files.remove()?;
                continue;
            }
            for path in segment.files.rename(DELETED_FILE)? {
                self.dir.trash.lock().add_file(path, due_ms);
            }
        }
        if count > 0 {
            // Not up to `id`: after a restart the log begins with its first segment again.
            if let Some(removed) = inner.segments[0].header.first_index.previous() {
                inner.derived.trim_start(removed);
            }
            let base_offset = inner.segments[0].header.base_offset;
            inner.log_start_offset = inner
                .log_start_offset
                .max(inner.remote.list.first_offset(base_offset));
            let kept_from = self.identity.epochs_kept_from(inner.log_start_offset);
            inner.derived.epochs.trim_start(kept_from);
            self.dir.disk.sync_dir(&self.directory)?;
        }
        Ok(())
    }
}

/// The last of these segments, truncated at index `end`, and the state at its end.
pub(super) fn cut_last(
    segments: &[Segment],
    end: LogIndex,
    interval_bytes: u32,
) -> io::Result<CutSegment> {
    let (start, history) = state_before(&headers_of(segments))?;
    scan_to(&segments[start..], None, history, end, interval_bytes)
}

fn headers_of(segments: &[Segment]) -> Vec<(SegmentHeader, Arc<SegmentFiles>)> {
    segments
        .iter()
        .map(|it| (it.header, Arc::clone(&it.files)))
        .collect()
}

/// Scans segments up to index `end`. `part` is what is known of the first one, and `history` is the state after that.
fn scan_to(
    segments: &[Segment],
    mut part: Option<Segment>,
    mut history: DerivedState,
    end: LogIndex,
    interval_bytes: u32,
) -> io::Result<CutSegment> {
    let mut last = None;
    for segment in segments {
        // a copy may have replaced it already
        let file_len = segment.files.open(SegmentFileKind::Log)?.len()?;
        let limit = file_len.min(segment.len.into());
        let empty = || Segment::new(segment.header, Arc::clone(&segment.files));
        let found = scan(
            part.take().unwrap_or_else(empty),
            limit,
            end,
            &mut history,
            interval_bytes,
        )?;
        if !found.is_complete {
            let text = format!(
                "{} is corrupt",
                segment.files.path(SegmentFileKind::Log).display()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        last = Some(found.segment);
    }
    Ok((last.expect("a log always has a segment"), history))
}
