//! `generation`: what a broker's first log directory knows about its own place in the cluster.
//!
//! The file is an envelope (see [`crate::codec`]) with magic `OTGN` and version 1. The broker defines its body. Older
//! programs ignore the file, so it does not raise the directory's format.

use std::io;
use std::path::Path;

use ottla_platform::disk::{DirLock, Disk};

use super::log_dir::LOCK_FILE;
use crate::codec::{MalformedData, decode_envelope, encode_envelope};
use crate::small_file;

const FILE: &str = "generation";
const MAGIC: [u8; 4] = *b"OTGN";
const VERSION: u16 = 1;

/// The body of the file, or `None` if there is no such file. Blocks.
///
/// # Errors
/// The disk fails, or the file is corrupt.
pub fn read_generation_file(disk: &dyn Disk, directory: &Path) -> io::Result<Option<Vec<u8>>> {
    let path = directory.join(FILE);
    let Some(bytes) = small_file::read(disk, &path)? else {
        return Ok(None);
    };
    let corrupt = |MalformedData| {
        let text = format!(
            "{} is corrupt, so the broker cannot prove that its data is up to date. If other brokers have \
             replicas of the data, start this broker with an empty directory. If this is the cluster's only \
             broker, delete the file",
            path.display()
        );
        io::Error::new(io::ErrorKind::InvalidData, text)
    };
    let body = decode_envelope(MAGIC, VERSION, &bytes).map_err(corrupt)?;
    Ok(Some(body.to_vec()))
}

/// Replaces the file. It is durable on return. Blocks.
///
/// # Errors
/// The disk fails or is full.
pub fn write_generation_file(disk: &dyn Disk, directory: &Path, body: &[u8]) -> io::Result<()> {
    let bytes = encode_envelope(MAGIC, VERSION, body);
    small_file::replace(disk, &directory.join(FILE), &bytes)?;
    disk.sync_dir(directory)
}

/// Keeps brokers out of a log directory without opening it. Blocks.
///
/// # Errors
/// [`io::ErrorKind::WouldBlock`] if a broker is using the directory.
pub fn lock_log_directory(disk: &dyn Disk, directory: &Path) -> io::Result<Box<dyn DirLock>> {
    disk.lock(&directory.join(LOCK_FILE))
}
