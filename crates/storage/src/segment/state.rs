//! In-memory state of a segment.

use std::io;
use std::sync::Arc;

use ottla_platform::disk::DiskFile;
use ottla_protocol::Offset;

use super::{
    IndexFileReader, SEGMENT_HEADER_LEN, SegmentFileKind, SegmentFiles, SegmentHeader,
    SegmentTimestamps, SparseIndexes, TimeEntry,
};
use crate::LogIndex;
use crate::derived_state::AppliedFrame;
use crate::entry::EntryKind;
use crate::transactions::{ABORTED_TXN_LEN, AbortedTxn};

/// A segment. Positions are in bytes from the start of its log.
#[derive(Debug, Clone)]
pub(crate) struct Segment {
    pub(crate) header: SegmentHeader,
    pub(crate) files: Arc<SegmentFiles>,
    /// End of the appended frames.
    pub(crate) len: u32,
    /// End of the frames written to the file.
    pub(crate) written: u32,
    /// No raft-only frame that this process has written lies after this position.
    pub(crate) raft_only_end: u32,
    pub(crate) next_index: LogIndex,
    pub(crate) next_offset: Offset,
    /// `None` if they are only in the time index, as for a closed segment.
    pub(crate) timestamps: Option<SegmentTimestamps>,
    /// When the first record was appended, by the broker's clock. For a segment that was read from disk, this is
    /// the time of its creation.
    pub(crate) first_append_ms: i64,
    pub(crate) indexes: SparseIndexes,
    pub(crate) aborted: AbortedIndex,
}

/// The transaction index of a segment.
#[derive(Debug, Clone)]
pub(crate) enum AbortedIndex {
    /// Of the active segment: all entries. The first `in_file` of them are in the file.
    InMemory {
        all: Vec<AbortedTxn>,
        in_file: usize,
    },
    /// Of a closed segment: all entries are in the file, if there is one.
    InFile,
    /// Of a closed segment that is known to have no such file.
    Empty,
}

impl AbortedIndex {
    /// Of a closed segment.
    pub(crate) fn closed(has_file: bool) -> AbortedIndex {
        if has_file {
            AbortedIndex::InFile
        } else {
            AbortedIndex::Empty
        }
    }
}

impl Segment {
    /// A segment without frames.
    pub(crate) fn new(head: SegmentHeader, files: Arc<SegmentFiles>) -> Segment {
        Segment {
            header: head,
            files,
            len: 0,
            written: 0,
            raft_only_end: 0,
            next_index: head.first_index,
            next_offset: head.base_offset,
            timestamps: Some(SegmentTimestamps::EMPTY),
            first_append_ms: head.created_ms,
            indexes: SparseIndexes::empty(),
            aborted: AbortedIndex::InMemory {
                all: Vec::new(),
                in_file: 0,
            },
        }
    }

    /// A closed segment, described by its own header and that of the next segment; no other file
    /// was read.
    pub(crate) fn closed(
        head: SegmentHeader,
        files: Arc<SegmentFiles>,
        next: &SegmentHeader,
    ) -> Segment {
        Segment {
            next_index: next.first_index,
            next_offset: next.base_offset,
            ..Segment::unread(head, files, head.segment_len(next))
        }
    }

    /// A segment of which only the header and the length are known. Its indexes are in their files.
    pub(crate) fn unread(head: SegmentHeader, files: Arc<SegmentFiles>, len: u64) -> Segment {
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        Segment {
            len,
            written: len,
            raft_only_end: len,
            timestamps: None,
            indexes: SparseIndexes::closed(),
            aborted: AbortedIndex::InFile,
            ..Segment::new(head, files)
        }
    }

    /// Whether it contains no records; it may contain raft-only frames.
    pub(crate) fn has_no_records(&self) -> bool {
        self.next_offset == self.header.base_offset
    }

    /// Whether the part of the transaction index in memory has entries.
    pub(crate) fn has_aborted(&self) -> bool {
        matches!(&self.aborted, AbortedIndex::InMemory { all, .. } if !all.is_empty())
    }

    /// Returns false if the transaction index is known to be empty, without reading a file.
    pub(crate) fn may_have_aborted(&self) -> bool {
        matches!(self.aborted, AbortedIndex::InFile) || self.has_aborted()
    }

    /// Adds a frame at the end. Returns its position.
    pub(crate) fn add_frame(
        &mut self,
        noted: &AppliedFrame,
        max_timestamp: i64,
        interval_bytes: u32,
    ) -> u32 {
        let position = self.len;
        let mut times = self.timestamps.unwrap_or(SegmentTimestamps::EMPTY);
        self.indexes.add_frame(
            (self.header.base_offset, self.header.first_index),
            (&noted.meta, max_timestamp),
            position,
            &mut times,
            interval_bytes,
        );
        self.timestamps = Some(times);
        self.len = position
            .checked_add(noted.meta.size_bytes)
            .expect("a segment is rolled before it exceeds 31 bits");
        if matches!(noted.meta.kind, EntryKind::RaftOnly(_)) {
            self.raft_only_end = self.len;
        }
        self.next_index = noted.meta.next_index();
        self.next_offset = noted.meta.next_offset;
        if let (Some(entry), AbortedIndex::InMemory { all, .. }) =
            (noted.aborted, &mut self.aborted)
        {
            all.push(entry);
        }
        position
    }

    /// Completes the time index. No frame may be added afterwards.
    pub(crate) fn finish_time_index(&mut self) {
        if let Some(times) = self.timestamps {
            self.indexes.add_time_entry(&times, self.header.base_offset);
        }
    }

    /// Makes the index files end with the entries in memory, after those that count as written. Returns the files to
    /// sync. The transaction index is written only if it has entries or its file exists.
    pub(crate) fn rewrite_indexes(&mut self) -> io::Result<Vec<Arc<dyn DiskFile>>> {
        let mut unsynced = Vec::new();
        for (kind, start, bytes) in self.take_indexes() {
            let is_needed = kind != SegmentFileKind::TransactionIndex || start + bytes.len() > 0;
            let exists = || match self.files.read(kind) {
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(true),
                read => Ok::<_, io::Error>(read?.is_some()),
            };
            if is_needed || exists()? {
                let file = self.files.open_to_change(kind)?;
                file.set_len(start as u64)?;
                file.write_all_at(&bytes, start as u64)?;
                unsynced.push(file);
            }
        }
        Ok(unsynced)
    }

    /// All entries in memory, which are marked as written. Returns for each index file its type,
    /// the position of the first of them, and the encoded entries.
    pub(crate) fn take_indexes(&mut self) -> Vec<(SegmentFileKind, usize, Vec<u8>)> {
        let sparse = &mut self.indexes;
        let with_kind = |kind, header_len, (position, bytes): (usize, Vec<u8>)| {
            (kind, header_len + position, bytes)
        };
        let mut indexes = vec![
            with_kind(
                SegmentFileKind::OffsetIndex,
                0,
                sparse.offsets.take_pending(),
            ),
            with_kind(SegmentFileKind::TimeIndex, 0, sparse.times.take_pending()),
            with_kind(
                SegmentFileKind::RaftIndex,
                SEGMENT_HEADER_LEN,
                sparse.raft.take_pending(),
            ),
        ];
        if let AbortedIndex::InMemory { all, in_file } = &mut self.aborted {
            let written = std::mem::replace(in_file, all.len());
            let bytes = all[written..].iter().flat_map(AbortedTxn::encode).collect();
            let position = written * ABORTED_TXN_LEN;
            indexes.push((SegmentFileKind::TransactionIndex, position, bytes));
        }
        indexes
    }

    /// Largest timestamp, with the last offset of the first batch that has it. May read a file.
    pub(crate) fn max_timestamp(&self) -> io::Result<Option<(i64, Offset)>> {
        let base = self.header.base_offset;
        let known = match self.timestamps {
            Some(times) => (times.max >= 0).then_some((times.max, times.max_offset)),
            None => {
                let entries = self.time_entries()?;
                let last = entries.count.checked_sub(1);
                let last = last.map(|n| entries.get(n)).transpose()?;
                last.map(|e| (e.timestamp, base + i64::from(e.relative_offset)))
            }
        };
        Ok(known)
    }

    pub(crate) fn time_entries(&self) -> io::Result<IndexFileReader<TimeEntry>> {
        self.files
            .entries(SegmentFileKind::TimeIndex, self.indexes.times.in_file)
    }

    /// Transactions aborted by markers in this segment. May read a file.
    pub(crate) fn aborted(&self) -> io::Result<Vec<AbortedTxn>> {
        self.first_aborted(usize::MAX)
    }

    /// The first `count` of those, or fewer. The rest of the file need not be valid.
    pub(crate) fn first_aborted(&self, count: usize) -> io::Result<Vec<AbortedTxn>> {
        match &self.aborted {
            AbortedIndex::InMemory { all, .. } => return Ok(all[..count.min(all.len())].to_vec()),
            AbortedIndex::Empty => return Ok(Vec::new()),
            AbortedIndex::InFile => {}
        }
        let bytes = self
            .files
            .read(SegmentFileKind::TransactionIndex)?
            .unwrap_or_default();
        let (entries, _) = bytes.as_chunks::<ABORTED_TXN_LEN>();
        let bad = || {
            io::Error::new(
                io::ErrorKind::InvalidData,
                "the transaction index has an unknown version",
            )
        };
        let entries = entries
            .iter()
            .take(count)
            .map(|e| AbortedTxn::decode(e).ok_or_else(bad));
        entries.collect()
    }
}
