//! Index entries: Kafka's for offsets and timestamps, Ottla's for Raft indexes; and lists of them,
//! in a file and in memory. All big-endian, ascending, without padding.
//!
//! | file | bytes | entry |
//! |---|---|---|
//! | `.index` | 4 + 4 | last offset of a batch, relative to the base offset; its position |
//! | `.timeindex` | 8 + 4 | largest timestamp so far; relative last offset of the first batch that has it |
//! | `.raftindex` | 4 + 4 | Raft index of a frame, relative to the first; its position |

use std::io;
use std::sync::Arc;

use ottla_platform::disk::DiskFile;

/// A search reads its last candidates at once if they fit in this.
const SEARCH_BLOCK_BYTES: usize = 4096;

/// An entry of an index file.
pub(crate) trait FixedSizeEntry: Copy {
    const LEN: usize;
    fn put(&self, to: &mut Vec<u8>);
    fn get(bytes: &[u8]) -> Self;
}

/// Maps an offset to the position of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffsetEntry {
    pub(crate) relative_offset: u32,
    pub(crate) position: u32,
}

/// Maps a timestamp to an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp: i64,
    pub(crate) relative_offset: u32,
}

/// Maps a Raft index to the position of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RaftEntry {
    pub(crate) relative_index: u32,
    pub(crate) position: u32,
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let field = bytes[at..].first_chunk();
    u32::from_be_bytes(*field.expect("callers pass LEN bytes"))
}

impl FixedSizeEntry for OffsetEntry {
    const LEN: usize = 8;

    fn put(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.relative_offset.to_be_bytes());
        to.extend_from_slice(&self.position.to_be_bytes());
    }

    fn get(bytes: &[u8]) -> OffsetEntry {
        OffsetEntry {
            relative_offset: u32_at(bytes, 0),
            position: u32_at(bytes, 4),
        }
    }
}

impl FixedSizeEntry for TimeEntry {
    const LEN: usize = 12;

    fn put(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.timestamp.to_be_bytes());
        to.extend_from_slice(&self.relative_offset.to_be_bytes());
    }

    fn get(bytes: &[u8]) -> TimeEntry {
        TimeEntry {
            timestamp: i64::from_be_bytes(*bytes.first_chunk().expect("callers pass LEN bytes")),
            relative_offset: u32_at(bytes, 8),
        }
    }
}

impl FixedSizeEntry for RaftEntry {
    const LEN: usize = 8;

    fn put(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&self.relative_index.to_be_bytes());
        to.extend_from_slice(&self.position.to_be_bytes());
    }

    fn get(bytes: &[u8]) -> RaftEntry {
        RaftEntry {
            relative_index: u32_at(bytes, 0),
            position: u32_at(bytes, 4),
        }
    }
}

/// The entries of one index of the active segment: those in the file, and newer ones that are still
/// in memory.
#[derive(Debug, Clone, Default)]
pub(crate) struct IndexEntries<E> {
    /// Number of entries in the file. `None`: all that the file contains, because the segment is
    /// closed.
    pub(crate) in_file: Option<u32>,
    pub(crate) pending: Vec<E>,
}

impl<E: FixedSizeEntry> IndexEntries<E> {
    pub(crate) fn empty() -> IndexEntries<E> {
        IndexEntries {
            in_file: Some(0),
            pending: Vec::new(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.in_file.unwrap_or(0) as usize + self.pending.len()
    }

    /// The last entry in memory before the first one for which `beyond` is true.
    pub(crate) fn floor_pending(&self, beyond: impl Fn(&E) -> bool) -> Option<E> {
        let after = self.pending.partition_point(|entry| !beyond(entry));
        self.pending.get(after.checked_sub(1)?).copied()
    }

    /// Encodes the first `count` entries in memory.
    pub(crate) fn pending_bytes(&self, count: usize) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(count * E::LEN);
        self.pending[..count]
            .iter()
            .for_each(|entry| entry.put(&mut bytes));
        bytes
    }

    /// Encodes the entries in memory, and marks them as written. Also returns their position among the file's entries.
    pub(crate) fn take_pending(&mut self) -> (usize, Vec<u8>) {
        let bytes = self.pending_bytes(self.pending.len());
        let position = *self.in_file.get_or_insert(0) as usize * E::LEN;
        self.mark_written(self.pending.len());
        self.pending.shrink_to_fit();
        (position, bytes)
    }

    /// Marks the first `count` entries in memory as written to the file.
    pub(crate) fn mark_written(&mut self, count: usize) {
        self.pending.drain(..count);
        self.pending.shrink_to(64);
        self.in_file = self.in_file.map(|n| n + count as u32);
    }
}

/// Reads single entries of an index file, because a lookup needs few of them.
pub(crate) struct IndexFileReader<E> {
    file: Arc<dyn DiskFile>,
    start: u64,
    pub(crate) count: u32,
    entry: std::marker::PhantomData<E>,
}

impl<E: FixedSizeEntry> IndexFileReader<E> {
    /// The first `count` entries after `start` bytes, or all of them.
    pub(crate) fn new(
        file: Arc<dyn DiskFile>,
        start: usize,
        count: Option<u32>,
    ) -> io::Result<IndexFileReader<E>> {
        let start = start as u64;
        let count_in_file = || -> io::Result<u32> {
            let entries = file.len()?.saturating_sub(start) / E::LEN as u64;
            Ok(u32::try_from(entries).unwrap_or(u32::MAX))
        };
        let count = count.map_or_else(count_in_file, Ok)?;
        Ok(IndexFileReader {
            file,
            start,
            count,
            entry: std::marker::PhantomData,
        })
    }

    pub(crate) fn get(&self, n: u32) -> io::Result<E> {
        let mut bytes = [0; 16];
        let bytes = &mut bytes[..E::LEN];
        self.file
            .read_exact_at(bytes, self.start + u64::from(n) * E::LEN as u64)?;
        Ok(E::get(bytes))
    }

    /// Number of entries before the first one for which `beyond` is true.
    pub(crate) fn count_before(&self, beyond: impl Fn(&E) -> bool) -> io::Result<u32> {
        Ok(self.search(beyond)?.0)
    }

    /// The last entry before the first one for which `beyond` is true.
    pub(crate) fn floor(&self, beyond: impl Fn(&E) -> bool) -> io::Result<Option<E>> {
        Ok(self.search(beyond)?.1)
    }

    /// Number of entries before the first one for which `beyond` is true, and the last of them.
    fn search(&self, beyond: impl Fn(&E) -> bool) -> io::Result<(u32, Option<E>)> {
        let (mut low, mut high, mut floor) = (0, self.count, None);
        let (mut block, mut first_in_block) = ([0; SEARCH_BLOCK_BYTES], None);
        while low < high {
            if first_in_block.is_none()
                && let Some(block) = block.get_mut(..(high - low) as usize * E::LEN)
            {
                self.file
                    .read_exact_at(block, self.start + u64::from(low) * E::LEN as u64)?;
                first_in_block = Some(low);
            }
            let middle = low + (high - low) / 2;
            let entry = match first_in_block {
                Some(first) => E::get(&block[(middle - first) as usize * E::LEN..]),
                None => self.get(middle)?,
            };
            if beyond(&entry) {
                high = middle;
            } else {
                (low, floor) = (middle + 1, Some(entry));
            }
        }
        Ok((low, floor))
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ottla_platform::disk::{Disk, OpenMode};
    use ottla_platform::sim::SimDisk;

    use super::*;

    fn bytes_of<E: FixedSizeEntry>(entry: E) -> Vec<u8> {
        let mut bytes = Vec::new();
        entry.put(&mut bytes);
        bytes
    }

    #[test]
    fn entries_have_kafkas_encoding() {
        let offset = OffsetEntry {
            relative_offset: 0x0102,
            position: 0x0304,
        };
        assert_eq!(bytes_of(offset), [0, 0, 1, 2, 0, 0, 3, 4]);
        let time = TimeEntry {
            timestamp: 0x0506,
            relative_offset: 7,
        };
        assert_eq!(bytes_of(time), [0, 0, 0, 0, 0, 0, 5, 6, 0, 0, 0, 7]);
        assert_eq!(TimeEntry::get(&bytes_of(time)), time);
        let raft = RaftEntry {
            relative_index: 9,
            position: 10,
        };
        assert_eq!(bytes_of(raft), [0, 0, 0, 9, 0, 0, 0, 10]);
        assert_eq!(RaftEntry::get(&bytes_of(raft)), raft);
    }

    #[test]
    fn floors_are_found_in_file_and_memory() {
        let entry = |n: u32| OffsetEntry {
            relative_offset: n * 10,
            position: n,
        };
        let mut list = IndexEntries::empty();
        list.pending.extend((1..=9).map(entry));
        let disk = SimDisk::new(0);
        let file = disk.open(Path::new("f"), OpenMode::Create).unwrap();
        file.write_all_at(&list.pending_bytes(5), 0).unwrap();
        list.mark_written(5);
        let in_file = IndexFileReader::<OffsetEntry>::new(file, 0, list.in_file).unwrap();
        for wanted in 0..120 {
            let beyond = |entry: &OffsetEntry| entry.relative_offset > wanted;
            let found = match list.floor_pending(beyond) {
                Some(found) => Some(found),
                None => in_file.floor(beyond).unwrap(),
            };
            let expected = (1..=9)
                .rev()
                .map(entry)
                .find(|e| e.relative_offset <= wanted);
            assert_eq!(found, expected, "{wanted}");
        }
    }
}
