//! Decides which frames of a segment get index entries. As in Kafka, a frame gets one when more
//! than `index.interval.bytes` were appended since the last. Raft-only frames get entries only in
//! the Raft index, which counts separately.

use ottla_protocol::Offset;

use super::index_entries::IndexEntries;
use super::{OffsetEntry, RaftEntry, TimeEntry};
use crate::LogIndex;
use crate::entry::{EntryKind, EntryMeta};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SegmentTimestamps {
    /// Largest timestamp of the first batch; −1 if it has none. `None` while there is no batch.
    pub(crate) first: Option<i64>,
    /// Largest timestamp, or −1.
    pub(crate) max: i64,
    /// Last offset of the first batch with the largest timestamp.
    pub(crate) max_offset: Offset,
}

impl SegmentTimestamps {
    pub(crate) const EMPTY: SegmentTimestamps = SegmentTimestamps {
        first: None,
        max: -1,
        max_offset: Offset::NONE,
    };

    fn note(&mut self, max_timestamp: i64, last_offset: Offset) {
        self.first.get_or_insert(max_timestamp);
        if max_timestamp > self.max {
            self.max = max_timestamp;
            self.max_offset = last_offset;
        }
    }
}

/// The three sparse indexes of a segment.
#[derive(Debug, Clone)]
pub(crate) struct SparseIndexes {
    pub(crate) offsets: IndexEntries<OffsetEntry>,
    pub(crate) times: IndexEntries<TimeEntry>,
    pub(crate) raft: IndexEntries<RaftEntry>,
    pub(crate) bytes_since_offset_entry: u64,
    pub(crate) bytes_since_raft_entry: u64,
    /// Timestamp of the last time index entry, or −1.
    pub(crate) last_indexed_timestamp: i64,
}

impl SparseIndexes {
    pub(crate) fn empty() -> SparseIndexes {
        SparseIndexes {
            offsets: IndexEntries::empty(),
            times: IndexEntries::empty(),
            raft: IndexEntries::empty(),
            bytes_since_offset_entry: 0,
            bytes_since_raft_entry: 0,
            last_indexed_timestamp: -1,
        }
    }

    /// Indexes of a closed segment: all entries are in the files.
    pub(crate) fn closed() -> SparseIndexes {
        let mut sparse = SparseIndexes::empty();
        sparse.offsets.in_file = None;
        sparse.times.in_file = None;
        sparse.raft.in_file = None;
        sparse
    }

    /// Adds a frame to the segment that begins at `base_offset` and `first_index`.
    pub(crate) fn add_frame(
        &mut self,
        (base_offset, first_index): (Offset, LogIndex),
        (meta, max_timestamp): (&EntryMeta, i64),
        position: u32,
        times: &mut SegmentTimestamps,
        interval_bytes: u32,
    ) {
        let interval = u64::from(interval_bytes);
        let size = u64::from(meta.size_bytes);
        // a follower's segment with many gaps may have more Raft indexes than fit in an entry
        if self.bytes_since_raft_entry > interval
            && let Ok(relative_index) = u32::try_from(meta.id.index - first_index)
        {
            self.raft.pending.push(RaftEntry {
                relative_index,
                position,
            });
            self.bytes_since_raft_entry = 0;
        }
        self.bytes_since_raft_entry += size;
        if !matches!(meta.kind, EntryKind::RaftOnly(_)) {
            let last_offset = meta.next_offset - 1;
            times.note(max_timestamp, last_offset);
            if self.bytes_since_offset_entry > interval {
                self.offsets.pending.push(OffsetEntry {
                    relative_offset: relative(last_offset, base_offset),
                    position,
                });
                self.add_time_entry(times, base_offset);
                self.bytes_since_offset_entry = 0;
            }
        }
        self.bytes_since_offset_entry += size;
    }

    /// Adds the segment's largest timestamp to the time index, unless it is the last entry already.
    pub(crate) fn add_time_entry(&mut self, times: &SegmentTimestamps, base_offset: Offset) {
        if times.max > self.last_indexed_timestamp {
            self.last_indexed_timestamp = times.max;
            self.times.pending.push(TimeEntry {
                timestamp: times.max,
                relative_offset: relative(times.max_offset, base_offset),
            });
        }
    }

    /// Whether an index is full; one entry is reserved for closing the segment.
    pub(crate) fn is_full(&self, index_bytes_max: u32) -> bool {
        let room = |entry_len: usize| index_bytes_max as usize / entry_len;
        self.offsets.len() >= room(8) || self.times.len() + 1 >= room(12)
    }

    /// Frees the room for further entries, which a closed segment does not need.
    pub(crate) fn shrink_to_fit(&mut self) {
        self.offsets.pending.shrink_to_fit();
        self.times.pending.shrink_to_fit();
        self.raft.pending.shrink_to_fit();
    }

    /// Number of entries in memory.
    pub(crate) fn pending_count(&self) -> usize {
        self.offsets.pending.len() + self.times.pending.len() + self.raft.pending.len()
    }
}

fn relative(offset: Offset, base_offset: Offset) -> u32 {
    u32::try_from(offset - base_offset).expect("a segment is rolled before offsets exceed 31 bits")
}
