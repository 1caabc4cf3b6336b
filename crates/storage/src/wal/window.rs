//! Reads a WAL file in pieces, so that the memory of a replay depends on its records and not on the size of the files.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::{DiskFile, read_zeroing_unreadable};

use super::format::PAGE;

const PIECE_BYTES: u64 = 256 << 10;

/// The part of a file that was read last.
pub(super) struct FileWindow {
    file: Arc<dyn DiskFile>,
    pub(super) file_len: u64,
    position: u64,
    bytes: Vec<u8>,
    /// Whether the disk could not read some bytes, which were replaced by zeros.
    pub(super) has_lost_bytes: bool,
}

impl FileWindow {
    pub(super) fn new(file: Arc<dyn DiskFile>) -> io::Result<FileWindow> {
        Ok(FileWindow {
            file_len: file.len()?,
            file,
            position: 0,
            bytes: Vec::new(),
            has_lost_bytes: false,
        })
    }

    /// The bytes at a position. There are fewer than `len` if the file ends before.
    pub(super) fn get(&mut self, position: u64, len: usize) -> io::Result<&[u8]> {
        let [start, end] = [position, position + len as u64].map(|it| it.min(self.file_len));
        if start < self.position || end > self.position + self.bytes.len() as u64 {
            self.position = start - start % PAGE;
            let piece_end = end.max(self.position + PIECE_BYTES).min(self.file_len);
            self.bytes.resize((piece_end - self.position) as usize, 0);
            let lost = read_zeroing_unreadable(&*self.file, &mut self.bytes, self.position)?;
            self.has_lost_bytes |= lost > 0;
        }
        Ok(&self.bytes[(start - self.position) as usize..(end - self.position) as usize])
    }
}
