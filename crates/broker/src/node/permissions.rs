//! Closes the data that a broker finds at its start to the other users of the machine. New files are created that way.
//!
//! Nobody can reach a file below a closed directory, so only the top level is visited, however many files there are.

use std::io;
use std::path::{Path, PathBuf};

use ottla_config::Config;
use ottla_platform::disk::{DirEntry, Disk};
use ottla_storage::is_part_of_log_directory;
use ottla_tiering::{Store, layout};

/// Blocks. A directory that cannot be read is reported by the code that uses it.
pub(super) fn close_to_others(disk: &dyn Disk, config: &Config) {
    for directory in config.log_dirs() {
        // The last part makes this the directory itself, even if its name is a symbolic link. A volume's directory may
        // belong to another user, so its entries are closed too.
        let is_closed = disk.close_to_others(&directory.join(".")).is_ok();
        let closed = close_entries(disk, directory, is_part_of_log_directory);
        warn_if_open(closed.or_else(|failure| if is_closed { Ok(()) } else { Err(failure) }));
    }
    // The directory of a store may have other uses, and stays as it is.
    let store = config.tiering.as_ref().map(|it| &it.url);
    if let Some(directory) = store.and_then(|url| Store::directory_of(url)) {
        warn_if_open(close_entries(disk, directory, |it| it.name == layout::ROOT));
    }
    let tables = config.jobs.capture.url.as_ref();
    if let Some(directory) = tables.and_then(|url| Store::directory_of(url)) {
        let is_table = |it: &DirEntry| {
            let metadata = directory.join(&it.name).join("metadata");
            disk.exists(&metadata).unwrap_or(false)
        };
        warn_if_open(close_entries(disk, directory, is_table));
    }
}

/// An entry that could not be closed.
struct OpenEntry {
    path: PathBuf,
    error: io::Error,
}

fn close_entries(
    disk: &dyn Disk,
    directory: &Path,
    is_ours: impl Fn(&DirEntry) -> bool,
) -> Result<(), OpenEntry> {
    let mut result = Ok(());
    for entry in disk
        .read_dir(directory)
        .into_iter()
        .flatten()
        .filter(is_ours)
    {
        let path = directory.join(entry.name);
        if let Err(error) = disk.close_to_others(&path) {
            result = Err(OpenEntry { path, error });
        }
    }
    result
}

/// The broker still starts, because some file systems have no permissions that could be changed.
fn warn_if_open(closed: Result<(), OpenEntry>) {
    if let Err(OpenEntry { path, error }) = closed {
        tracing::warn!(
            path = %path.display(), %error,
            "Could not close the broker's data to other users of this machine; run `chmod o-rwx` on its directory"
        );
    }
}
