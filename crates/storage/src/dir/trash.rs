//! Deleted files and directories that are kept for a while (`file.delete.delay.ms`), so that other
//! programs reading them by name can finish. After a restart they are removed at once.

use std::collections::BTreeMap;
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
    /// By the directory that contains them. No list is empty.
    waiting: BTreeMap<PathBuf, Vec<Deleted>>,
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
        let parent = path.parent().map(Path::to_owned).unwrap_or_default();
        self.waiting.entry(parent).or_default().push(Deleted {
            path,
            due_ms,
            is_dir,
        });
    }

    /// Removes the entries of files in a directory that is deleted as a whole.
    pub(crate) fn forget_inside(&mut self, directory: &Path) {
        self.waiting.remove(directory);
    }

    /// Takes the entries of the files in a directory.
    pub(crate) fn take_inside(&mut self, directory: &Path) -> Trash {
        Trash {
            waiting: self.waiting.remove_entry(directory).into_iter().collect(),
        }
    }

    /// Takes the entries that are due.
    pub(crate) fn take_due(&mut self, now_ms: i64) -> Trash {
        let mut due = Trash::default();
        self.waiting.retain(|directory, inside| {
            let taken = Vec::from_iter(inside.extract_if(.., |it| it.due_ms <= now_ms));
            if !taken.is_empty() {
                due.waiting.insert(directory.clone(), taken);
            }
            !inside.is_empty()
        });
        due
    }

    /// Deletes all files and directories in the list.
    pub(crate) fn remove(self, disk: &dyn Disk) -> io::Result<()> {
        for deleted in self.waiting.into_values().flatten() {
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
