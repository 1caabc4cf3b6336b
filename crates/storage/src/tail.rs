//! The newest entries of a log, in memory: unwritten frames in full; recently written ones without
//! data, so that applying and reading at the end of the log need no file. Both count against the memory budget.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use ottla_platform::memory::{MemoryAccount, MemoryBudget, MemoryCharge};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::records::BatchHeader;

use crate::LogIndex;
use crate::entry::EntryMeta;
use crate::frame::Frame;

/// How many entries a log keeps, depending on its share of the memory for tails. It keeps more than its share while they
/// are not committed, and all that are not written. An idle log keeps none.
const ENTRIES_MIN: usize = 64;
const ENTRIES_MAX: usize = 1024;
/// What an unwritten frame costs besides its bytes.
const FRAME_OVERHEAD_BYTES: usize = size_of::<UnwrittenFrame>() + size_of::<RecentEntry>();
/// Frames stay in memory by choice only while less than this fraction of their account is in use.
const KEPT_FRAMES_DIVISOR: usize = 4;

/// The number of entries that each active log may keep. It is a power of two, like the capacity of a queue.
pub(crate) fn entries_max(tails: &MemoryAccount) -> usize {
    let share = tails.fair_share() / size_of::<RecentEntry>();
    1 << share.clamp(ENTRIES_MIN, ENTRIES_MAX).ilog2()
}

/// An entry and its position in the log.
#[derive(Debug, Clone)]
pub(crate) struct RecentEntry {
    pub(crate) meta: EntryMeta,
    pub(crate) position: u32,
    /// First Raft index of its segment.
    pub(crate) segment_first_index: LogIndex,
}

/// A frame that is not written yet.
#[derive(Debug, Clone)]
pub(crate) struct UnwrittenFrame {
    pub(crate) frame: Frame,
    /// The CRC still has to be computed.
    pub(crate) crc_pending: bool,
}

impl UnwrittenFrame {
    fn memory_bytes(&self) -> usize {
        self.frame.payload.len() + FRAME_OVERHEAD_BYTES
    }

    /// The frame with its CRC, ready to be written.
    pub(crate) fn with_crc(mut self) -> Frame {
        self.frame.header = self.header_with_crc();
        self.frame
    }

    pub(crate) fn header_with_crc(&self) -> BatchHeader {
        let mut header = self.frame.header;
        if self.crc_pending {
            header.crc = header.crc_with(&self.frame.payload);
        }
        header
    }
}

/// Entries with adjacent indexes up to the end of the log; the last of them may be unwritten.
#[derive(Debug)]
pub(crate) struct Tail {
    recent: VecDeque<RecentEntry>,
    unwritten: VecDeque<UnwrittenFrame>,
    entries_memory: MemoryCharge,
    frames_memory: MemoryCharge,
}

impl Tail {
    pub(crate) fn new(memory: &MemoryBudget) -> Tail {
        Tail {
            recent: VecDeque::new(),
            unwritten: VecDeque::new(),
            entries_memory: memory.tails.charge(0),
            frames_memory: memory.unwritten.charge(0),
        }
    }

    /// Sets the account of the unwritten frames, which depends on whether the replica leads or follows.
    pub(crate) fn charge_frames_to(&mut self, account: &MemoryAccount) {
        self.frames_memory.move_to(account);
    }

    /// Adds an entry in place of the oldest one, if the log has its share. `committed` is the last committed index.
    pub(crate) fn push(
        &mut self,
        recent: RecentEntry,
        unwritten: UnwrittenFrame,
        committed: Option<LogIndex>,
    ) {
        let kept = entries_max(self.entries_memory.account());
        while self.recent.len() >= kept.max(self.unwritten.len() + 1)
            && (self.recent.len() >= ENTRIES_MAX || Some(self.recent[0].meta.id.index) <= committed)
        {
            self.recent.pop_front();
        }
        self.recent.push_back(recent);
        // A queue grows to twice its length, and so this does not shrink one that has just grown.
        if self.recent.len() <= kept && self.recent.capacity() > 2 * kept {
            self.recent.shrink_to(kept);
        }
        self.charge_entries();
        let charged = self.frames_memory.bytes();
        self.frames_memory.set(charged + unwritten.memory_bytes());
        self.unwritten.push_back(unwritten);
    }

    fn charge_entries(&mut self) {
        self.entries_memory
            .set(self.recent.capacity() * size_of::<RecentEntry>());
    }

    /// Whether there is enough memory for frames that need not be written yet.
    pub(crate) fn may_keep_frames(&self) -> bool {
        !self
            .frames_memory
            .account()
            .is_above_fraction(KEPT_FRAMES_DIVISOR)
    }

    /// Whether the unwritten frames take half of the entries that the log may keep.
    pub(crate) fn has_many_unwritten(&self) -> bool {
        self.unwritten.len() >= entries_max(self.entries_memory.account()) / 2
    }

    /// The entry that covers an index.
    pub(crate) fn get(&self, index: LogIndex) -> Option<&RecentEntry> {
        let found = self.recent.get(self.position_of(index))?;
        (found.meta.id.index <= index).then_some(found)
    }

    /// The entries of `range`, if the end of the range (or of the log) is in memory.
    pub(crate) fn range(&self, range: Range<LogIndex>) -> impl Iterator<Item = &RecentEntry> {
        let entries = self.recent.range(self.position_of(range.start)..);
        entries.take_while(move |recent| recent.meta.id.index < range.end)
    }

    /// Position in `recent` of the first entry that covers this index or a later one.
    fn position_of(&self, index: LogIndex) -> usize {
        // Without gaps it follows from the distance to the end, and the search would miss the processor's cache.
        if let Some(last) = self.recent.back()
            && let Some(distance) = last.meta.id.index.0.checked_sub(index.0)
            && let Some(position) = (self.recent.len() - 1).checked_sub(distance as usize)
            && self.recent[position].meta.id.index == index
        {
            return position;
        }
        let before = |recent: &RecentEntry| recent.meta.next_index() <= index;
        self.recent.partition_point(before)
    }

    /// Entries from the batch that contains `offset`, if that batch is in memory.
    pub(crate) fn entries_from(
        &self,
        offset: Offset,
    ) -> Option<impl Iterator<Item = &RecentEntry>> {
        let at = self
            .recent
            .partition_point(|recent| recent.meta.next_offset <= offset);
        let found = self.recent.get(at)?.meta.base_offset <= offset;
        found.then(|| self.recent.range(at..))
    }

    pub(crate) fn unwritten(
        &self,
    ) -> impl ExactSizeIterator<Item = (&RecentEntry, &UnwrittenFrame)> {
        let written = self.recent.len() - self.unwritten.len();
        self.recent.range(written..).zip(&self.unwritten)
    }

    /// The unwritten frames from an index on.
    pub(crate) fn unwritten_from(
        &self,
        index: LogIndex,
    ) -> impl Iterator<Item = (&RecentEntry, &UnwrittenFrame)> {
        let written = self.recent.len() - self.unwritten.len();
        let start = self.position_of(index).max(written);
        let entries = self.recent.range(start..);
        entries.zip(self.unwritten.range(start - written..))
    }

    /// Gives the unwritten frames from an index on buffers of their own, because they stay for a while and must not
    /// keep whole requests in memory.
    pub(crate) fn detach_from(&mut self, index: LogIndex) {
        let written = self.recent.len() - self.unwritten.len();
        let start = self.position_of(index).saturating_sub(written);
        for unwritten in self.unwritten.range_mut(start..) {
            unwritten.frame.header = unwritten.header_with_crc();
            unwritten.crc_pending = false;
            unwritten.frame.payload = Bytes::copy_from_slice(&unwritten.frame.payload);
        }
    }

    /// Raft index of the first unwritten frame.
    pub(crate) fn first_unwritten(&self) -> Option<LogIndex> {
        let written = self.recent.len() - self.unwritten.len();
        Some(self.recent.get(written)?.meta.id.index)
    }

    pub(crate) fn has_unwritten(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Marks the first `count` unwritten frames as written.
    pub(crate) fn mark_written(&mut self, count: usize) {
        let freed: usize = self
            .unwritten
            .drain(..count)
            .map(|it| it.memory_bytes())
            .sum();
        let leaked = usize::from(freed > 0 && PlantedBug::MemoryNotReleased.is_active());
        self.frames_memory
            .set(self.frames_memory.bytes() - freed + leaked);
        if self.unwritten.is_empty() {
            self.unwritten.shrink_to(64);
        }
        let written = self.recent.len() - self.unwritten.len();
        self.recent.drain(..written.saturating_sub(ENTRIES_MAX));
    }

    /// Removes written entries from memory.
    pub(crate) fn shrink(&mut self) {
        let written = self.recent.len() - self.unwritten.len();
        self.recent.drain(..written);
        self.recent.shrink_to_fit();
        self.unwritten.shrink_to_fit();
        self.charge_entries();
    }

    /// Removes entries below an index, all of which are written: their positions have changed.
    pub(crate) fn discard_below(&mut self, index: LogIndex) {
        let written = self.recent.len() - self.unwritten.len();
        let count = self.position_of(index).min(written);
        self.recent.drain(..count);
    }

    pub(crate) fn clear(&mut self) {
        (self.recent, self.unwritten) = Default::default();
        self.frames_memory.set(0);
        self.charge_entries();
    }
}
