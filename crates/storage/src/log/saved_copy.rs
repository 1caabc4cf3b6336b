//! Saves a log before committed records are truncated from it.
//!
//! The copy is a stray directory with all segments of the log, because the replica cannot tell where exactly its log
//! and the leader's diverge. Most files are hard links. The file `truncated.txt` tells these directories from other
//! stray ones, and explains them to the operator. Nothing deletes them automatically.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use ottla_platform::disk::{Disk, OpenMode};
use ottla_protocol::{LeaderEpoch, Offset};

use super::handle::Log;
use crate::dir::{
    DELETED_DIRECTORY, LogDir, STRAY_DIRECTORY, marked_directory_name, remove_directory,
};
use crate::segment::{SegmentFileKind, copy_readable, parse_file_name};
use crate::{LogIndex, small_file};

const NOTE_FILE: &str = "truncated.txt";

impl Log {
    /// Saves the log before it is truncated at the index `cut` to follow the leader of `term`. Does nothing if it was
    /// already saved for that term. Returns the directory, which is durable. Blocks.
    ///
    /// # Errors
    /// The disk fails or is full.
    pub fn save_copy(&self, cut: LogIndex, term: LeaderEpoch) -> io::Result<PathBuf> {
        let (dir, name) = (&self.shared.dir, self.name());
        let disk = &*dir.disk;
        // With the plain fingerprint in its name, the directory would count as the log itself, removed.
        let id = self.identity().fingerprint() ^ ((u128::from(term.0.unsigned_abs()) + 1) << 64);
        let named = |suffix| dir.path.join(marked_directory_name(&name, id, suffix));
        // The next start removes an unfinished copy.
        let (unfinished, saved) = (named(DELETED_DIRECTORY), named(STRAY_DIRECTORY));
        if !disk.exists(&saved)? {
            remove_directory(disk, &unfinished)?;
            disk.create_dir_all(&unfinished)?;
            self.save_segments(cut, &unfinished)?;
            let note = format!(
                "This is the log of {name} up to offset {}, as it was before this broker truncated it to follow the \
                 leader of epoch {term}.\nThe partition no longer has the last of these records. `ottla dump --records` \
                 prints this directory. Delete it when you no longer need it.\n",
                self.state().log_end_offset
            );
            small_file::replace(disk, &unfinished.join(NOTE_FILE), note.as_bytes())?;
            disk.sync_dir(&unfinished)?;
            disk.rename(&unfinished, &saved)?;
            *dir.saved_copies.lock() = None;
        }
        disk.sync_dir(&dir.path)?;
        Ok(saved)
    }

    fn save_segments(&self, cut: LogIndex, target: &Path) -> io::Result<()> {
        let (disk, source) = (&*self.shared.dir.disk, &self.shared.directory);
        // The truncation changes the files of the segment that it cuts, and the last segment has reserved space.
        let copied: Vec<(Offset, u32)> = {
            let inner = self.shared.wait_until_idle()?;
            let mut segments = inner.segments.iter().rev();
            let last = segments.next();
            let is_cut = last.is_some_and(|it| it.header.first_index <= cut);
            let earlier = segments.find(|it| !is_cut && it.header.first_index <= cut);
            let both = last.into_iter().chain(earlier);
            both.map(|it| (it.header.base_offset, it.len)).collect()
        };
        for entry in disk.read_dir(source)? {
            let Some((base_offset, kind)) = parse_file_name(&entry.name) else {
                continue;
            };
            let (from, to) = (source.join(&entry.name), target.join(&entry.name));
            let len = copied.iter().find(|it| it.0 == base_offset).map(|it| it.1);
            match len {
                Some(_) => copy_readable(disk, &from, &to).map(drop)?,
                None => link_or_copy(disk, &from, &to)?,
            }
            if kind == SegmentFileKind::Log {
                let file = disk.open(&to, OpenMode::Write)?;
                len.map_or(Ok(()), |len| file.set_len(len.into()))?;
                file.sync_data()?;
            }
        }
        Ok(())
    }
}

impl LogDir {
    /// The directories that [`Log::save_copy`] has made here. Blocks.
    ///
    /// # Errors
    /// The disk fails.
    pub fn saved_copies(&self) -> io::Result<Vec<PathBuf>> {
        let mut known = self.shared.saved_copies.lock();
        // Every health check asks, and the directory can have many thousands of logs. Operators delete copies at any time.
        let candidates = match known.take() {
            Some(paths) => paths,
            None => {
                let strays = self
                    .log_names()?
                    .into_iter()
                    .filter(|it| it.ends_with(STRAY_DIRECTORY));
                strays.map(|it| self.path().join(it)).collect()
            }
        };
        let mut saved = Vec::new();
        for path in candidates {
            if self.shared.disk.exists(&path.join(NOTE_FILE))? {
                saved.push(path);
            }
        }
        Ok(known.insert(saved).clone())
    }
}

/// Copies the file where the file system has no hard links.
pub(super) fn link_or_copy(disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
    match disk.link(from, to) {
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::Unsupported | ErrorKind::PermissionDenied | ErrorKind::TooManyLinks
            ) =>
        {
            copy_readable(disk, from, to).map(drop)
        }
        linked => linked,
    }
}
