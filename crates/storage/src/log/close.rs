//! Closing a log, with a file that makes its next opening fast; deleting a log.
//!
//! `clean.end` contains the state at the end of the log. It is valid only in the generation of the
//! directory in which it was written; a generation ends when the directory is not shut down
//! cleanly. A log that has not changed since it was opened keeps its file. An envelope (see [`crate::codec`]) with magic `OTCE` and version 1; the body,
//! big-endian:
//!
//! | bytes | field |
//! |---|---|
//! | 8 | generation of the directory, see the state journal |
//! | n | segment snapshot, see [`crate::segment_snapshot`] |
//! | 8 + 4 | first Raft index and length of the last segment |
//! | ? 8 | timestamp of its first batch |
//! | 8 + 8 | its largest timestamp, −1 if none, and the last offset of the first batch that has it |
//! | 4 + 4 + 4 | entries in its `.index`, `.timeindex`, `.raftindex` |
//! | 8 + 8 | bytes since the last entry in `.index` and `.raftindex` |
//! | 8 | timestamp of the last entry in `.timeindex`, −1 if none |

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut, BytesMut};
use ottla_platform::disk::{Disk, OpenMode};
use ottla_protocol::Offset;

use super::handle::Log;
use super::shared::{LogInner, LogShared};
use crate::codec::{MalformedData, decode_envelope, encode_envelope, get_option, put_option};
use crate::dir::{DELETED_DIRECTORY, LogSlot, marked_directory_name, remove_directory};
use crate::segment::{
    AbortedIndex, Segment, SegmentFileKind, SegmentFiles, SegmentHeader, SegmentTimestamps,
    SparseIndexes,
};
use crate::{LogIndex, SegmentSnapshot, small_file};

pub(super) const FILE: &str = "clean.end";
const MAGIC: [u8; 4] = *b"OTCE";
const VERSION: u16 = 1;
/// Most files of closed logs that are kept open until they are synced.
const UNSYNCED_FILES_MAX: usize = 512;

/// The end of a log when it was closed cleanly, or at a [recovery point](super::recovery_point).
#[derive(Debug, Clone, PartialEq)]
pub(super) struct LogEnd {
    pub(super) generation: u64,
    pub(super) snapshot: SegmentSnapshot,
    pub(super) first_index: LogIndex,
    pub(super) len: u32,
    times: SegmentTimestamps,
    pub(super) entries: [u32; 3],
    pub(super) since_offset: u64,
    pub(super) since_raft: u64,
    pub(super) last_time: i64,
}

impl LogEnd {
    pub(super) fn read(disk: &dyn Disk, directory: &Path) -> io::Result<Option<LogEnd>> {
        let bytes = small_file::read(disk, &directory.join(FILE))?.unwrap_or_default();
        Ok(LogEnd::decode(&bytes).ok())
    }

    pub(super) fn of(generation: u64, boundary: SegmentSnapshot, active: &Segment) -> LogEnd {
        let sparse = &active.indexes;
        LogEnd {
            generation,
            snapshot: boundary,
            first_index: active.header.first_index,
            len: active.len,
            times: active.timestamps.unwrap_or(SegmentTimestamps::EMPTY),
            entries: [sparse.offsets.len(), sparse.times.len(), sparse.raft.len()]
                .map(|it| it as u32),
            since_offset: sparse.bytes_since_offset_entry,
            since_raft: sparse.bytes_since_raft_entry,
            last_time: sparse.last_indexed_timestamp,
        }
    }

    /// The last segment as it was when the log was closed.
    pub(super) fn active(
        &self,
        head: SegmentHeader,
        files: Arc<SegmentFiles>,
    ) -> io::Result<Segment> {
        let mut sparse = SparseIndexes::empty();
        let [offsets, times, raft] = self.entries.map(Some);
        sparse.offsets.in_file = offsets;
        sparse.times.in_file = times;
        sparse.raft.in_file = raft;
        let segment = Segment {
            indexes: sparse,
            aborted: AbortedIndex::InFile,
            ..Segment::new(head, files)
        };
        let all = segment.aborted()?;
        Ok(Segment {
            aborted: AbortedIndex::InMemory {
                in_file: all.len(),
                all,
            },
            ..self.describe(segment)
        })
    }

    /// Makes a segment end here. The caller sets the entries of its indexes.
    pub(super) fn describe(&self, mut segment: Segment) -> Segment {
        segment.indexes.bytes_since_offset_entry = self.since_offset;
        segment.indexes.bytes_since_raft_entry = self.since_raft;
        segment.indexes.last_indexed_timestamp = self.last_time;
        Segment {
            len: self.len,
            written: self.len,
            raft_only_end: segment.raft_only_end.min(self.len),
            next_index: self.snapshot.next_index(),
            next_offset: self.snapshot.next_offset,
            timestamps: Some(self.times),
            ..segment
        }
    }

    pub(super) fn encode(&self) -> bytes::Bytes {
        let mut body = BytesMut::new();
        body.put_u64(self.generation);
        self.snapshot.encode_to(&mut body);
        body.put_u64(self.first_index.0);
        body.put_u32(self.len);
        put_option(&mut body, self.times.first, BytesMut::put_i64);
        body.put_i64(self.times.max);
        body.put_i64(self.times.max_offset.0);
        self.entries
            .into_iter()
            .for_each(|count| body.put_u32(count));
        body.put_u64(self.since_offset);
        body.put_u64(self.since_raft);
        body.put_i64(self.last_time);
        if let Some(mirror) = &self.snapshot.mirror {
            mirror.encode_to(&mut body);
        }
        encode_envelope(MAGIC, VERSION, &body)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<LogEnd, MalformedData> {
        let mut body = decode_envelope(MAGIC, VERSION, bytes)?;
        let from = &mut body;
        let mut state = LogEnd {
            generation: from.try_get_u64()?,
            snapshot: SegmentSnapshot::decode_from(from)?,
            first_index: LogIndex(from.try_get_u64()?),
            len: from.try_get_u32()?,
            times: SegmentTimestamps {
                first: get_option(from, |from| Ok(from.try_get_i64()?))?,
                max: from.try_get_i64()?,
                max_offset: Offset(from.try_get_i64()?),
            },
            entries: [
                from.try_get_u32()?,
                from.try_get_u32()?,
                from.try_get_u32()?,
            ],
            since_offset: from.try_get_u64()?,
            since_raft: from.try_get_u64()?,
            last_time: from.try_get_i64()?,
        };
        if !from.is_empty() {
            state.snapshot.mirror = Some(Box::new(crate::MirrorLog::decode_from(from)?));
        }
        Ok(state)
    }
}

impl Log {
    /// Writes everything, releases reserved space, and saves the state for a fast start. The log
    /// accepts nothing afterwards. These writes are synced by [`LogDir::tidy`](crate::LogDir::maintain)
    /// or [`LogDir::close`](crate::LogDir::close). Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn close(&self) -> io::Result<()> {
        let shared = &self.shared;
        let was_closed = std::mem::replace(&mut shared.inner.lock().closed, true);
        shared.wait_for_rewriting();
        if was_closed {
            return Ok(());
        }
        if !shared.is_as_opened() {
            shared.save_end()?;
        }
        let saved = shared.journal_update(&*shared.wait_until_idle()?);
        shared.dir.journal.lock().update(saved);
        shared.end_activity();
        let mut logs = shared.dir.logs.lock();
        logs.insert(shared.identity, LogSlot::Closed);
        Ok(())
    }

    /// Deletes the log: renames its directory, which [`LogDir::tidy`](crate::LogDir::maintain) removes
    /// after `file.delete.delay.ms`. Pending submissions fail. Durable on return. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn delete(&self) -> io::Result<()> {
        let shared = &self.shared;
        let dir = &shared.dir;
        let delay_ms = shared.shut_down();
        shared.fail_submissions();
        let renamed = shared.rename_to_deleted().inspect_err(|error| {
            // The log has dropped frames that only the WAL has. The next start replays them.
            if shared.inner.lock().writes.depends_on_wal() {
                dir.fail("cannot delete a partition", error);
            }
        })?;
        shared.inner.lock().writes.is_deleted = true;
        dir.journal.lock().remove(shared.identity);
        dir.sync_journal_if_room()?;
        let due_ms = dir.clock.now_ms().saturating_add(delay_ms);
        let mut trash = dir.trash.lock();
        trash.forget_inside(&shared.directory);
        trash.add_directory(renamed, due_ms);
        drop(trash);
        let mut unsynced = dir.unsynced.lock();
        unsynced
            .directories
            .retain(|directory| *directory != shared.directory);
        drop(unsynced);
        shared.end_activity();
        dir.logs.lock().remove(&shared.identity);
        Ok(())
    }
}

/// Tells two encoded ends apart.
pub(super) fn fingerprint(end: &[u8]) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(end)
}

impl LogShared {
    fn encode_end(&self, inner: &mut LogInner) -> bytes::Bytes {
        let snapshot = inner.derived.snapshot(inner.log_start_offset);
        LogEnd::of(self.dir.generation, snapshot, inner.active()).encode()
    }

    /// Whether the log's files are still as a clean shutdown has left them, so that closing need not touch them.
    fn is_as_opened(&self) -> bool {
        let mut inner = self.inner.lock();
        let saved = inner.saved_end;
        saved.is_some_and(|it| it == fingerprint(&self.encode_end(&mut inner)))
    }

    /// Writes everything, releases reserved space, and writes `clean.end`.
    fn save_end(self: &Arc<Self>) -> io::Result<()> {
        self.inner.lock().writes.index_write_requested = true;
        let mut inner = self.wait_until_idle()?;
        let mut dirty = inner.writes.dirty_files().to_vec();
        // Otherwise the checkpoint has to sync them too.
        if !inner.writes.depends_on_wal() {
            inner.writes.take_dirty();
        }
        let active = inner.active();
        if active.len > 0 {
            let log = active.files.open(SegmentFileKind::Log)?;
            log.set_len(active.len.into())?;
            dirty.push(log);
            dirty.extend(active.files.index_files(active.has_aborted())?);
        }
        let path = self.directory.join(FILE);
        let file = self.dir.disk.open(&path, OpenMode::Truncate)?;
        file.write_all_at(&self.encode_end(&mut inner), 0)?;
        dirty.push(file);
        drop(inner);
        let many = {
            let mut unsynced = self.dir.unsynced.lock();
            unsynced.files.append(&mut dirty);
            unsynced.directories.push(Arc::clone(&self.directory));
            unsynced.files.len() >= UNSYNCED_FILES_MAX
        };
        if many {
            self.dir.sync_closed()?;
        }
        Ok(())
    }

    /// Renames the log's directory, durably. Returns its new path.
    fn rename_to_deleted(&self) -> io::Result<PathBuf> {
        let (disk, id) = (&*self.dir.disk, self.identity.fingerprint());
        let renamed = marked_directory_name(&self.name(), id, DELETED_DIRECTORY);
        let renamed = self.dir.path.join(renamed);
        // The log may have been deleted here before, within the delay.
        if disk.exists(&self.directory)? {
            remove_directory(disk, &renamed)?;
        }
        match disk.rename(&self.directory, &renamed) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            result => result?,
        }
        disk.sync_dir(&self.dir.path)?;
        Ok(renamed)
    }

    /// Waits until no file is being rewritten. The log is closed already, so that no rewrite
    /// starts afterwards.
    fn wait_for_rewriting(&self) {
        drop(self.rewrite_lock.lock());
        drop(self.remote_file_lock.lock());
    }

    /// Stops all writing, including that of appended frames. Returns `file.delete.delay.ms`.
    fn shut_down(self: &Arc<Self>) -> i64 {
        let mut inner = self.inner.lock();
        inner.closed = true;
        drop(inner);
        self.wait_for_rewriting();
        let mut inner = self.inner.lock();
        inner.writes.abandon();
        while inner.writes.is_in_progress() && self.dir.has_threads() && self.dir.check().is_ok() {
            self.progress.wait(&mut inner);
        }
        inner.tail.clear();
        inner
            .segments
            .iter()
            .for_each(|segment| segment.files.retire());
        i64::try_from(inner.config.file_delete_delay_ms).unwrap_or(i64::MAX)
    }
}
