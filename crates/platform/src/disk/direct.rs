//! Writes that bypass the page cache (`O_DIRECT`). Data that is synced at once and never read gains nothing from the cache.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;

use rustix::fs::{OFlags, fcntl_setfl};

/// The kernel needs a buffer that is aligned like the disk's blocks.
const ALIGNMENT: usize = 4096;

/// Returns whether the file system supports such writes.
#[cfg(target_os = "linux")]
pub(super) fn enable(file: &File) -> bool {
    fcntl_setfl(file, OFlags::DIRECT).is_ok()
}

#[cfg(not(target_os = "linux"))]
pub(super) fn enable(_file: &File) -> bool {
    false
}

/// If the disk needs a larger alignment, the file uses the page cache from then on.
pub(super) fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    let mut buffer = Vec::<u8>::with_capacity(bytes.len() + ALIGNMENT);
    let start = buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT;
    buffer.resize(start, 0);
    buffer.extend_from_slice(bytes);
    match file.write_all_at(&buffer[start..], offset) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            fcntl_setfl(file, OFlags::empty())?;
            file.write_all_at(bytes, offset)
        }
        result => result,
    }
}
