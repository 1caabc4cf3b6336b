//! The entry point of the fuzz target `stored_files`. The reader of the WAL is private.

use std::io;
use std::path::Path;

use bytes::Bytes;
use ottla_platform::disk::{Disk, OpenMode};
use ottla_platform::sim::SimDisk;

use super::format::{FileContent, WalContent};
use super::window::FileWindow;

/// Returns the frames of each record in the two files of a WAL, and whether it is damaged.
///
/// # Errors
/// The simulated disk is full.
pub fn read_wal([first, second]: [&[u8]; 2]) -> io::Result<(Vec<Bytes>, bool)> {
    let read = |bytes| {
        let file = SimDisk::new(1).open(Path::new("wal"), OpenMode::Create)?;
        file.write_all_at(bytes, 0)?;
        FileContent::read(&mut FileWindow::new(file)?)
    };
    let content = WalContent::of([read(first)?, read(second)?]);
    let frames = content.records.into_iter().map(|it| it.frames);
    Ok((frames.collect(), content.is_damaged))
}
