//! Gaps as openraft sees them. A gap that compaction has left may cover billions of Raft indexes, so it must not
//! cost an entry for each.
//!
//! openraft remembers only the last index of each term, and does not look between the entries that it is given. A gap
//! therefore passes through it as two entries: one stands for all indexes but the last, and the other for the last.
//! A follower adds a third where its log ends or differs inside the gap, because openraft truncates and appends from
//! the first entry that it lacks. The state machine gets only the last index.
//!
//! openraft's documentation asks for consecutive entries. Its version is pinned, and `raft_rpc/gap_tests.rs` and
//! `cluster/tests/long_gaps.rs` check what we rely on. The log rejects an entry that does not follow it in any case.

use std::ops::Range;

use openraft::entry::RaftEntry;
use ottla_protocol::Offset;
use ottla_storage::{LogId, LogIndex};

use crate::entry::{LogEntry, Payload};
use crate::types::to_raft_log_id;

/// The most indexes that the frame of a gap can cover.
const INDEXES_MAX: u32 = i32::MAX as u32;

/// A part of a gap, which begins at the index of its entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GapEntry {
    /// How many indexes the part covers: at least one.
    pub(crate) indexes: u32,
    /// The Kafka offsets of the whole gap, as recorded by the replica that sent it.
    pub(crate) offsets: Range<Offset>,
}

/// The entries of a gap that begins at `id`. The last one has the gap's last index below `end`.
///
/// It also covers the rest of a gap that continues after `end`, although openraft has not asked for that. A follower
/// that got only the beginning would have all offsets of the gap. It could not continue with the batches of a new
/// leader that has not removed them.
pub(crate) fn gap_entries(
    id: LogId,
    indexes: u32,
    offsets: Range<Offset>,
    end: LogIndex,
) -> impl Iterator<Item = LogEntry> {
    assert!(
        indexes > 0 && id.index < end,
        "the gap begins below the end"
    );
    let before_last = (u64::from(indexes).min(end - id.index) - 1) as u32;
    let parts = [(0, before_last), (before_last, indexes - before_last)];
    let parts = parts.into_iter().filter(|(_, indexes)| *indexes > 0);
    parts.map(move |(position, indexes)| {
        let (id, offsets) = (id_after(id, position), offsets.clone());
        LogEntry::new(
            to_raft_log_id(id),
            Payload::Gap(GapEntry { indexes, offsets }),
        )
    })
}

/// Joins the consecutive parts of each gap.
pub(crate) fn merge_gap_entries(
    entries: impl IntoIterator<Item = LogEntry>,
) -> impl Iterator<Item = LogEntry> {
    let mut entries = entries.into_iter().peekable();
    std::iter::from_fn(move || {
        let mut first = entries.next()?;
        let id = first.id();
        while let Payload::Gap(gap) = &mut first.payload
            && let Some(next) = entries.peek()
            && let Payload::Gap(part) = &next.payload
            && next.id() == id_after(id, gap.indexes)
            && part.offsets == gap.offsets
            && part.indexes <= INDEXES_MAX - gap.indexes
        {
            gap.indexes += part.indexes;
            entries.next();
        }
        Some(first)
    })
}

/// The index after the last one that an entry covers.
pub(crate) fn end_of(entry: &LogEntry) -> LogIndex {
    entry.id().index + u64::from(index_count(entry))
}

/// Whether any of the entries covers more than one index.
pub(crate) fn skips_indexes(entries: &[LogEntry]) -> bool {
    entries.iter().any(|entry| index_count(entry) > 1)
}

/// Makes sure that an entry begins at the first index that the follower lacks. `has` tells whether the follower has an
/// id. As in every Raft log, it then has all earlier ids of the leader too.
pub(crate) fn split_at_divergence(entries: &mut Vec<LogEntry>, has: impl Fn(LogId) -> bool) {
    let last_id = |entry: &LogEntry| id_after(entry.id(), index_count(entry) - 1);
    let Some(position) = entries
        .iter()
        .position(|it| !has(it.id()) || !has(last_id(it)))
    else {
        return;
    };
    let id = entries[position].id();
    let Payload::Gap(GapEntry { indexes, offsets }) = &entries[position].payload else {
        return;
    };
    if !has(id) {
        return;
    }
    let (mut present, mut absent) = (0, indexes - 1);
    while absent - present > 1 {
        let middle = present.midpoint(absent);
        if has(id_after(id, middle)) {
            present = middle;
        } else {
            absent = middle;
        }
    }
    let end = id_after(id, absent).index.next();
    let parts = gap_entries(id, *indexes, offsets.clone(), end);
    entries.splice(position..=position, parts);
}

fn index_count(entry: &LogEntry) -> u32 {
    match &entry.payload {
        Payload::Gap(part) => part.indexes,
        _ => 1,
    }
}

fn id_after(id: LogId, indexes: u32) -> LogId {
    LogId {
        index: id.index + u64::from(indexes),
        ..id
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use proptest::prelude::*;

    use super::*;

    const FIRST: LogId = LogId {
        term: LeaderEpoch(3),
        index: LogIndex(10),
    };

    fn gap(id: LogId, indexes: u32, end: u64) -> Vec<LogEntry> {
        gap_entries(id, indexes, Offset(5)..Offset(9), LogIndex(end)).collect()
    }

    /// The indexes that each entry covers.
    fn spans(entries: impl IntoIterator<Item = LogEntry>) -> Vec<(u64, u64)> {
        let span = |entry: LogEntry| (entry.id().index.0, end_of(&entry).0);
        entries.into_iter().map(span).collect()
    }

    #[test]
    fn a_gap_has_an_entry_at_its_first_and_at_its_last_index() {
        assert_eq!(spans(gap(FIRST, 1, 99)), [(10, 11)]);
        assert_eq!(spans(gap(FIRST, 2, 99)), [(10, 11), (11, 12)]);
        assert_eq!(spans(gap(FIRST, 50, 99)), [(10, 59), (59, 60)]);
        assert!(!skips_indexes(&gap(FIRST, 2, 99)) && skips_indexes(&gap(FIRST, 3, 99)));
    }

    #[test]
    fn the_last_entry_below_the_end_covers_the_rest_of_the_gap() {
        assert_eq!(spans(gap(FIRST, 50, 18)), [(10, 17), (17, 60)]);
        assert_eq!(spans(gap(FIRST, 50, 11)), [(10, 60)]);
    }

    #[test]
    fn gaps_are_not_joined_beyond_what_a_frame_can_cover() {
        let second = id_after(FIRST, INDEXES_MAX);
        let both = [FIRST, second].map(|id| gap(id, INDEXES_MAX, u64::MAX));
        let (middle, end) = (second.index.0, id_after(second, INDEXES_MAX).index.0);
        let merged = merge_gap_entries(both.into_iter().flatten());
        assert_eq!(spans(merged), [(10, middle), (middle, end)]);
    }

    proptest! {
        #[test]
        fn a_split_gap_has_an_entry_where_the_follower_differs_and_joins_again(
            indexes in prop_oneof![1..6_u32, 1..=INDEXES_MAX],
            present in any::<u32>(),
        ) {
            let present = present % (indexes + 1);
            let (lacked, end) = (id_after(FIRST, present), id_after(FIRST, indexes).index);
            let mut entries = gap(FIRST, indexes, u64::MAX);
            split_at_divergence(&mut entries, |id| id < lacked);
            prop_assert!(entries.len() <= 3);
            prop_assert!(present == indexes || entries.iter().any(|it| it.id() == lacked));
            prop_assert_eq!(entries.last().unwrap().id().index.next(), end);
            prop_assert_eq!(spans(merge_gap_entries(entries)), [(10, end.0)]);
        }
    }
}
