//! Read-only access to the files of a log, even while a broker has it open or after it has crashed.
//!
//! Opens no file for writing, takes no lock and repairs nothing: corrupt data is reported with its
//! position. A log that is being written to may end in the middle of a frame, which is reported as
//! well.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ottla_platform::disk::{Disk, DiskFile, OpenMode};
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchError, BatchHeader, HEADER_LEN};

use crate::dir::partition_of_directory;
use crate::frame::Frame;
use crate::log::partition_file;
pub use crate::segment::SegmentFileKind;
use crate::segment::{
    self, IndexFileReader, OffsetEntry, RaftEntry, SEGMENT_HEADER_LEN, SegmentHeader, TimeEntry,
};
use crate::segment_snapshot::SegmentSnapshot;
use crate::transactions::{ABORTED_TXN_LEN, AbortedTxn};
use crate::wal::files;
use crate::wal::replay::{self, RecordsByLog};
use crate::{LogIndex, small_file};

/// A larger frame is corrupt: no broker accepts a batch of that size.
const FRAME_BYTES_MAX: usize = 1 << 30;

#[derive(Debug, Clone)]
pub struct FoundFrame {
    /// Position of its first byte in the file.
    pub position: u64,
    pub frame: Frame,
    /// Result of comparing the checksum.
    pub crc: Result<(), BatchError>,
}

/// Why a log cannot be read further.
#[derive(Debug, thiserror::Error)]
pub enum InspectError {
    /// The bytes are not a frame.
    #[error("invalid log entry at position {position}: {reason}")]
    InvalidFrame { position: u64, reason: BatchError },
    #[error("cannot read at position {position}: {error}")]
    Io { position: u64, error: io::Error },
}

/// The frames in the write-ahead log of a log directory, which its segments may lack while the broker runs and after a crash.
#[derive(Debug, Default)]
pub struct LoggedFrames {
    records: RecordsByLog,
    /// Frames that were acknowledged may be missing.
    pub is_damaged: bool,
}

impl LoggedFrames {
    /// Reads the valid part of the write-ahead log, if the directory has one. Call this before opening its segments.
    ///
    /// # Errors
    /// The files cannot be read.
    pub fn read(disk: &dyn Disk, log_directory: &Path) -> io::Result<LoggedFrames> {
        let (records, seems_damaged) = match replay::read(disk, log_directory) {
            // A segment may be a copy in another program's directory.
            Err(_) if !files::may_exist(disk, log_directory) => return Ok(LoggedFrames::default()),
            read => read?,
        };
        if !seems_damaged {
            return Ok(LoggedFrames {
                records,
                is_damaged: false,
            });
        }
        // The writes of a running broker can look like damage, but they also change what the next reading finds.
        let count = |records: &RecordsByLog| records.values().map(Vec::len).sum::<usize>();
        let first_count = count(&records);
        drop(records);
        let (records, seems_damaged) = replay::read(disk, log_directory)?;
        let is_damaged = seems_damaged && count(&records) == first_count;
        Ok(LoggedFrames {
            records,
            is_damaged,
        })
    }

    /// Runs of frames by their position in a `.log` file.
    fn of_segment(&self, disk: &dyn Disk, path: &Path) -> Option<BTreeMap<u64, Bytes>> {
        let (base_offset, _) = file_kind(path.file_name()?.to_str()?)?;
        let directory = path.parent()?;
        let partition = partition_of_directory(directory.file_name()?.to_str()?)?;
        let identity = partition_file::read(disk, directory, partition).ok()??;
        let records = self.records.get(&identity)?.iter();
        let records = records.filter(|it| it.header.base_offset == base_offset);
        Some(
            records
                .map(|it| (it.header.position.into(), it.frames.clone()))
                .collect(),
        )
    }
}

/// Iterates over the frames of a `.log` file.
pub struct Frames {
    file: Arc<dyn DiskFile>,
    /// These replace the file's bytes at their positions.
    logged: BTreeMap<u64, Bytes>,
    position: u64,
    end: u64,
    /// Whether the file may still grow.
    may_grow: bool,
    is_done: bool,
}

impl Frames {
    /// Starts at the beginning of the file and ends after its last frame, which may be one of `logged`, or at `end` if
    /// that is lower.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(
        disk: &dyn Disk,
        path: &Path,
        end: Option<u64>,
        logged: &LoggedFrames,
    ) -> io::Result<Frames> {
        let file = disk.open(path, OpenMode::Read)?;
        let logged = logged.of_segment(disk, path).unwrap_or_default();
        let last = logged.last_key_value();
        let len = file.len()?;
        let len = last.map_or(len, |(start, bytes)| len.max(start + bytes.len() as u64));
        Ok(Frames {
            file,
            logged,
            position: 0,
            end: end.map_or(len, |end| end.min(len)),
            may_grow: end.is_none(),
            is_done: false,
        })
    }

    fn read_bytes(&self, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let run = self.logged.range(..=position).next_back();
        let logged = run.and_then(|(start, bytes)| {
            let from = usize::try_from(position - start).ok()?;
            bytes.get(from..)?.get(..buffer.len())
        });
        match logged {
            Some(bytes) => buffer.copy_from_slice(bytes),
            None => self.file.read_exact_at(buffer, position)?,
        }
        Ok(())
    }

    fn read(&self, position: u64) -> Result<FoundFrame, InspectError> {
        let invalid = |reason| InspectError::InvalidFrame { position, reason };
        let io = |error| InspectError::Io { position, error };
        let left = usize::try_from(self.end - position).unwrap_or(usize::MAX);
        let short = |need| BatchError::Truncated { have: left, need };
        if left < HEADER_LEN {
            return Err(invalid(short(HEADER_LEN)));
        }
        let mut head = [0; HEADER_LEN];
        self.read_bytes(&mut head, position).map_err(io)?;
        let header = BatchHeader::parse(&head).ok_or_else(|| invalid(short(HEADER_LEN)))?;
        if header.magic != ottla_protocol::records::MAGIC {
            return Err(invalid(BatchError::BadMagic(header.magic)));
        }
        let size = header.size_bytes();
        if !(HEADER_LEN..=FRAME_BYTES_MAX).contains(&size) {
            return Err(invalid(BatchError::BadLength(header.batch_length)));
        }
        if size > left {
            return Err(invalid(short(size)));
        }
        let mut payload = vec![0; size - HEADER_LEN];
        let payload_position = position + HEADER_LEN as u64;
        self.read_bytes(&mut payload, payload_position)
            .map_err(io)?;
        let frame = Frame {
            header,
            payload: Bytes::from(payload),
        };
        let crc = frame.verify_crc();
        Ok(FoundFrame {
            position,
            frame,
            crc,
        })
    }
}

impl Iterator for Frames {
    type Item = Result<FoundFrame, InspectError>;

    /// The next frame. Iteration ends after an error, because the start of the next frame is
    /// unknown.
    fn next(&mut self) -> Option<Self::Item> {
        if self.is_done || self.position >= self.end {
            return None;
        }
        let mut read = self.read(self.position);
        if self.may_grow
            && let Err(InspectError::InvalidFrame {
                reason: BatchError::Truncated { .. },
                ..
            }) = read
            && let Ok(len) = self.file.len()
            && len > self.end
        {
            // The frame was being written when the length was read.
            self.end = len;
            read = self.read(self.position);
        }
        match &read {
            Ok(found) => self.position += found.frame.size_bytes() as u64,
            Err(_) => self.is_done = true,
        }
        Some(read)
    }
}

/// Base offset and type of a segment file; `None` if the file name is not one of a segment.
pub fn file_kind(name: &str) -> Option<(Offset, SegmentFileKind)> {
    segment::parse_file_name(name)
}

/// An entry of an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexEntry {
    /// Position of the batch that ends with this offset.
    Offset { offset: Offset, position: u32 },
    /// Records up to this offset have no larger timestamp.
    Time { timestamp: i64, offset: Offset },
    /// Position of a frame.
    Raft { index: LogIndex, position: u32 },
    /// Start of the segment.
    SegmentHeader {
        base_offset: Offset,
        first_index: LogIndex,
        /// Valid bytes of the previous segment.
        previous_bytes: u64,
    },
    Aborted {
        producer_id: i64,
        first_offset: Offset,
        last_offset: Offset,
    },
}

/// The entries of an index file; empty for a log or a segment snapshot.
///
/// # Errors
/// The file cannot be read, or (`InvalidData`) is not a valid index; the message contains the
/// position.
pub fn read_index(
    disk: &dyn Disk,
    path: &Path,
    base: Offset,
    kind: SegmentFileKind,
) -> io::Result<Vec<IndexEntry>> {
    let file = disk.open(path, OpenMode::Read)?;
    let absolute = |relative: u32| base + i64::from(relative);
    match kind {
        SegmentFileKind::OffsetIndex => entries(file, 0, |entry: OffsetEntry| IndexEntry::Offset {
            offset: absolute(entry.relative_offset),
            position: entry.position,
        }),
        SegmentFileKind::TimeIndex => entries(file, 0, |entry: TimeEntry| IndexEntry::Time {
            timestamp: entry.timestamp,
            offset: absolute(entry.relative_offset),
        }),
        SegmentFileKind::RaftIndex => {
            let mut bytes = [0; SEGMENT_HEADER_LEN];
            file.read_exact_at(&mut bytes, 0)?;
            let head = SegmentHeader::decode(&bytes).ok_or_else(|| invalid_entry(0))?;
            let mut all = vec![IndexEntry::SegmentHeader {
                base_offset: head.base_offset,
                first_index: head.first_index,
                previous_bytes: head.previous_len,
            }];
            all.extend(entries(file, SEGMENT_HEADER_LEN, |entry: RaftEntry| {
                IndexEntry::Raft {
                    index: head.first_index + u64::from(entry.relative_index),
                    position: entry.position,
                }
            })?);
            Ok(all)
        }
        SegmentFileKind::TransactionIndex => aborted(&*file),
        SegmentFileKind::Log | SegmentFileKind::SegmentSnapshot => Ok(Vec::new()),
    }
}

fn entries<E: segment::FixedSizeEntry>(
    file: Arc<dyn DiskFile>,
    start: usize,
    convert: impl Fn(E) -> IndexEntry,
) -> io::Result<Vec<IndexEntry>> {
    let entries_len = file.len()?.saturating_sub(start as u64);
    let entries: IndexFileReader<E> = IndexFileReader::new(file, start, None)?;
    let mut all = Vec::new();
    for n in 0..entries.count {
        all.push(convert(entries.get(n)?));
    }
    match entries_len % E::LEN as u64 {
        0 => Ok(all),
        remainder => Err(invalid_entry(start as u64 + entries_len - remainder)),
    }
}

fn aborted(file: &dyn DiskFile) -> io::Result<Vec<IndexEntry>> {
    let len = file.len()?;
    let mut all = Vec::new();
    let mut position = 0;
    while position < len {
        let mut bytes = [0; ABORTED_TXN_LEN];
        file.read_exact_at(&mut bytes, position)
            .map_err(|_| invalid_entry(position))?;
        let entry = AbortedTxn::decode(&bytes).ok_or_else(|| invalid_entry(position))?;
        all.push(IndexEntry::Aborted {
            producer_id: entry.transaction.producer_id,
            first_offset: entry.transaction.first_offset,
            last_offset: entry.transaction.marker_offset,
        });
        position += ABORTED_TXN_LEN as u64;
    }
    Ok(all)
}

/// Reads the segment snapshot stored at the start of a segment.
///
/// # Errors
/// The file cannot be read, or (`InvalidData`) is corrupt.
pub fn read_segment_snapshot(disk: &dyn Disk, path: &Path) -> io::Result<SegmentSnapshot> {
    let bytes = small_file::read(disk, path)?.ok_or(io::ErrorKind::NotFound)?;
    let invalid = |error: crate::InvalidSegmentSnapshot| {
        io::Error::new(io::ErrorKind::InvalidData, error.to_string())
    };
    SegmentSnapshot::decode(&bytes).map_err(invalid)
}

fn invalid_entry(position: u64) -> io::Error {
    let text = format!("invalid index entry at position {position}");
    io::Error::new(io::ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use ottla_platform::sim::SimDisk;
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::records::Batch;

    use super::*;
    use crate::{LogId, RaftOnly};

    fn file(disk: &SimDisk, bytes: &[u8]) {
        let file = disk.open(Path::new("f"), OpenMode::Truncate).unwrap();
        file.write_all_at(bytes, 0).unwrap();
    }

    fn blank(index: LogIndex) -> Bytes {
        let id = LogId {
            term: LeaderEpoch(1),
            index,
        };
        Batch::from(Frame::raft_only(id, Offset(5), &RaftOnly::Blank)).to_bytes()
    }

    #[test]
    fn frames_are_read_up_to_the_first_invalid_bytes() {
        let disk = SimDisk::new(0);
        let mut bytes = [blank(LogIndex(0)), blank(LogIndex(1))].concat();
        let second = bytes.len() as u64 / 2;
        // A byte of the second frame's private bytes.
        *bytes.last_mut().unwrap() ^= 1;
        bytes.extend([7; 70]);
        file(&disk, &bytes);
        let mut frames =
            Frames::open(&disk, Path::new("f"), None, &LoggedFrames::default()).unwrap();
        assert!(frames.next().unwrap().unwrap().crc.is_ok());
        let corrupt = frames.next().unwrap().unwrap();
        assert!(corrupt.position == second && corrupt.crc.is_err());
        let error = frames.next().unwrap().unwrap_err();
        assert!(
            matches!(error, InspectError::InvalidFrame { position, .. } if position == 2 * second)
        );
        assert!(frames.next().is_none());
        let frames = Frames::open(
            &disk,
            Path::new("f"),
            Some(second),
            &LoggedFrames::default(),
        )
        .unwrap();
        assert_eq!(frames.count(), 1);
    }

    #[test]
    fn a_torn_index_is_reported_with_its_position() {
        let disk = SimDisk::new(0);
        file(&disk, &[0, 0, 0, 1, 0, 0, 0, 2, 9]);
        let read = read_index(
            &disk,
            Path::new("f"),
            Offset(10),
            SegmentFileKind::OffsetIndex,
        );
        assert_eq!(
            read.unwrap_err().to_string(),
            "invalid index entry at position 8"
        );
        file(&disk, &[0, 0, 0, 1, 0, 0, 0, 2]);
        let read = read_index(
            &disk,
            Path::new("f"),
            Offset(10),
            SegmentFileKind::OffsetIndex,
        )
        .unwrap();
        assert_eq!(
            read,
            [IndexEntry::Offset {
                offset: Offset(11),
                position: 2
            }]
        );
    }
}
