//! Deleted files and directories that are kept for a while (`file.delete.delay.ms`), so that other
//! programs reading them by name can finish. After a restart they are removed at once.

use std::io;
use std::path::{Path, PathBuf};

use ottla_platform::disk::Disk;

/// Suffix of the name of a deleted segment file.
pub(crate) const DELETED_FILE: &str = ".deleted";

/// Removes a directory with its files, if it exists.
pub(crate) fn remove_directory(disk: &dyn Disk, directory: &Path) -> io::Result<()> {
    if disk.exists(directory)? {
        disk.remove_dir_all(directory)
    } else {
        Ok(())
    }
}

/// Files and directories to be removed, with the time of their removal.
#[derive(Debug, Default)]
pub(crate) struct Trash {
    waiting: Vec<Deleted>,
}

#[derive(Debug)]
struct Deleted {
    path: PathBuf,
    due_ms: i64,
    is_dir: bool,
}

impl Trash {
    pub(crate) fn add_file(&mut self, path: PathBuf, due_ms: i64) {
        self.add(path, due_ms, false);
    }

    pub(crate) fn add_directory(&mut self, path: PathBuf, due_ms: i64) {
        self.add(path, due_ms, true);
    }

    fn add(&mut self, path: PathBuf, due_ms: i64, is_dir: bool) {
        self.waiting.push(Deleted {
            path,
            due_ms,
            is_dir,
        });
    }

    /// Removes the entries of files in a directory that is deleted as a whole.
    pub(crate) fn forget_inside(&mut self, directory: &Path) {
        self.waiting
            .retain(|deleted| deleted.path.parent() != Some(directory));
    }

    /// Takes the entries of the files in a directory.
    pub(crate) fn take_inside(&mut self, directory: &Path) -> Trash {
        let is_inside = |deleted: &mut Deleted| deleted.path.parent() == Some(directory);
        Trash {
            waiting: self.waiting.extract_if(.., is_inside).collect(),
        }
    }

    /// Takes the entries that are due.
    pub(crate) fn take_due(&mut self, now_ms: i64) -> Trash {
        let due = |deleted: &mut Deleted| deleted.due_ms <= now_ms;
        Trash {
            waiting: self.waiting.extract_if(.., due).collect(),
        }
    }

    /// Deletes all files and directories in the list.
    pub(crate) fn remove(self, disk: &dyn Disk) -> io::Result<()> {
        for deleted in self.waiting {
            let removed = if deleted.is_dir {
                disk.remove_dir_all(&deleted.path)
            } else {
                disk.remove_file(&deleted.path)
            };
            match removed {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
        }
        Ok(())
    }
}
