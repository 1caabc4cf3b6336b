//! Moves a log to another directory. Its segments are copied while it is in use, since written bytes never change; the
//! rest is copied when it is closed. [`crate::dir::FutureDirectory`] makes the change of place survive crashes.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::{DiskFile, OpenMode};

use super::close::{self, LogEnd};
use super::handle::Log;
use super::partition_file;
use crate::dir::{FutureDirectory, LogDir, SpaceUse};
use crate::segment::{SegmentFileKind, SegmentFiles, file_name, parse_file_name};

/// Bytes that are read and written at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// A log that is being copied. All calls block.
pub struct LogCopy {
    source: Log,
    future: FutureDirectory,
    /// The segments that are begun, and how many bytes of each are durable in the copy. A segment that was rewritten
    /// or replaced has other files.
    copied: Vec<(Arc<SegmentFiles>, u64)>,
}

impl LogCopy {
    /// # Errors
    /// The target's disk fails or is full.
    pub fn begin(source: Log, target: LogDir) -> io::Result<LogCopy> {
        let future = FutureDirectory::create(target, &source.name(), source.identity())?;
        let (dir, path) = (&future.dir.shared, future.path());
        let identity = partition_file::write(&*dir.disk, &path, &source.identity())?;
        dir.sync(&[identity], &[&path])?;
        Ok(LogCopy {
            source,
            future,
            copied: Vec::new(),
        })
    }

    /// Each segment with its written length, and how much of it is copied.
    fn progress(&self) -> Vec<(Arc<SegmentFiles>, u64, u64)> {
        let inner = self.source.shared.inner.lock();
        let segments = inner.segments.iter().map(|segment| {
            let known = self
                .copied
                .iter()
                .find(|it| Arc::ptr_eq(&it.0, &segment.files));
            let written = u64::from(segment.written);
            let copied = known.map_or(0, |(_, copied)| written.min(*copied));
            (Arc::clone(&segment.files), written, copied)
        });
        segments.collect()
    }

    /// The bytes of the segments that are copied, and those that are not.
    pub fn copied_and_remaining_bytes(&self) -> (u64, u64) {
        let all = self.progress().into_iter();
        all.fold((0, 0), |sum, (_, written, copied)| {
            (sum.0 + copied, sum.1 + written - copied)
        })
    }

    /// Copies up to so many bytes more; returns how many.
    ///
    /// # Errors
    /// A disk fails, or the target's is full.
    pub fn advance(&mut self, bytes_max: u64) -> io::Result<u64> {
        let mut progress = self.progress().into_iter();
        let Some((files, written, copied)) = progress.find(|(_, written, copied)| copied < written)
        else {
            return Ok(0);
        };
        let target = &self.future.dir.shared;
        if !target.has_room(SpaceUse::Produced) || target.room_to_copy()? < 0 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let from = match files.open(SegmentFileKind::Log) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && self.is_gone(&files) => {
                return Ok(0);
            }
            opened => opened?,
        };
        let end = written.min(copied.saturating_add(bytes_max));
        let name = file_name(files.base_offset, SegmentFileKind::Log);
        let to = self.copy_file(&*from, &name, copied, end)?;
        self.future.dir.shared.sync(&[to], &[])?;
        self.copied
            .retain(|(known, _)| known.base_offset != files.base_offset);
        self.copied.push((files, end));
        Ok(end - copied)
    }

    fn is_gone(&self, files: &Arc<SegmentFiles>) -> bool {
        !self.progress().iter().any(|it| Arc::ptr_eq(&it.0, files))
    }

    /// Makes the file `name` of the copy, which is right up to `start`, equal to the first `end` bytes of `from`.
    fn copy_file(
        &self,
        from: &dyn DiskFile,
        name: &str,
        start: u64,
        end: u64,
    ) -> io::Result<Arc<dyn DiskFile>> {
        let disk = &self.future.dir.shared.disk;
        let to = disk.open(&self.future.path().join(name), OpenMode::Create)?;
        to.set_len(start)?;
        let mut buffer = Vec::new();
        for position in (start..end).step_by(CHUNK_BYTES as usize) {
            buffer.resize((end - position).min(CHUNK_BYTES) as usize, 0);
            from.read_exact_at(&mut buffer, position)?;
            to.write_all_at(&buffer, position)?;
        }
        Ok(to)
    }

    /// Copies the rest of the log, which has to be closed. It is still where it was.
    ///
    /// # Errors
    /// A disk fails, or the target's is full.
    pub fn complete(&self) -> io::Result<()> {
        let (source, target, path) = (
            &self.source.shared,
            &self.future.dir.shared,
            self.future.path(),
        );
        let progress = self.progress();
        let copied_of = |name: &str| {
            let (base_offset, _) =
                parse_file_name(name).filter(|it| it.1 == SegmentFileKind::Log)?;
            progress
                .iter()
                .find(|it| it.0.base_offset == base_offset)
                .map(|it| it.2)
        };
        let mut names: Vec<String> = source
            .dir
            .disk
            .read_dir(&source.directory)?
            .into_iter()
            .filter(|it| !it.is_dir)
            .map(|it| it.name)
            .collect();
        let is_special = |name: &str| name == close::FILE || name == partition_file::FILE;
        names.retain(|name| {
            !is_special(name)
                && !crate::runs::is_run_file(name)
                && !FutureDirectory::is_mark(name)
                && !name.ends_with(crate::dir::DELETED_FILE)
        });
        for obsolete in target.disk.read_dir(&path)? {
            if !names.contains(&obsolete.name) && !is_special(&obsolete.name) {
                target.disk.remove_file(&path.join(obsolete.name))?;
            }
        }
        for some in names.chunks(64) {
            let mut written = Vec::new();
            for name in some {
                let from = source
                    .dir
                    .disk
                    .open(&source.directory.join(name), OpenMode::Read)?;
                written.push(self.copy_file(
                    &*from,
                    name,
                    copied_of(name).unwrap_or(0),
                    from.len()?,
                )?);
            }
            target.sync(&written, &[])?;
        }
        // so that it opens without a scan
        let mut written = Vec::new();
        if let Some(mut end) = LogEnd::read(&*source.dir.disk, &source.directory)? {
            end.generation = target.generation;
            let file = target
                .disk
                .open(&path.join(close::FILE), OpenMode::Truncate)?;
            file.write_all_at(&end.encode(), 0)?;
            written.push(file);
        }
        target.sync(&written, &[&path])?;
        let state = source.inner.lock().journaled_state();
        target.journal.lock().set(source.identity, state);
        target.sync_journal()?;
        self.future.mark_complete(&source.name())
    }

    /// After [`LogCopy::complete`]: deletes the log, and puts the copy in its place.
    ///
    /// # Errors
    /// A disk fails. The log must not be opened before the next start, which finds it in one of the places.
    pub fn switch(self) -> io::Result<()> {
        self.source.delete()?;
        self.future.promote(&self.source.name())
    }

    /// Gives the move up.
    ///
    /// # Errors
    /// The target's disk fails. If the copy was complete, the log must not be opened before the next start.
    pub fn discard(self) -> io::Result<()> {
        self.future.discard()
    }
}
