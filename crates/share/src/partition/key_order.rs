//! Order by key: a record waits while an earlier one of its key is not finished.
//!
//! A key goes on only when it is *saved* that its record is finished. Otherwise a new leader could deliver
//! that record again, after its successor. Keys are not saved: a new leader reads them from the log.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use ottla_protocol::Offset;

use super::StateVersion;

/// Stands for a key. Keys with the same hash only wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyHash(pub u64);

#[derive(Debug, Default)]
pub(super) struct KeyOrder {
    /// The keys of all unfinished records below are here. No other record may be delivered.
    pub(super) known_to: Offset,
    /// The runs of neighbouring records with the same key, by their first offset. Each has its end and its key.
    runs: BTreeMap<Offset, (Offset, KeyHash)>,
    /// The first offsets of the runs of each key.
    queues: BTreeSet<(KeyHash, Offset)>,
    /// The number of records that are not the first of their run.
    pub(super) repeats: i64,
    /// Records that are finished in a version that is not saved yet.
    finished: VecDeque<(StateVersion, Range<Offset>)>,
}

impl KeyOrder {
    /// Adds a record behind the others of its key. Returns whether it is the first.
    pub(super) fn add(&mut self, offset: Offset, key: KeyHash) -> bool {
        match self.runs.range_mut(..offset).next_back() {
            Some((_, before)) if *before == (offset, key) => {
                before.0 = offset.next();
                self.repeats += 1;
            }
            _ => self.add_run(offset..offset.next(), key),
        }
        self.first_of(key) == Some(offset)
    }

    pub(super) fn finish(&mut self, offsets: Range<Offset>, version: StateVersion) {
        assert!(
            self.finished
                .back()
                .is_none_or(|(last, _)| *last <= version),
            "finished records ascend by version"
        );
        if self.last_run_in(&offsets).is_some() {
            self.finished.push_back((version, offsets));
        }
    }

    /// The records whose turn it is, now that a version is saved.
    pub(super) fn saved(&mut self, saved: StateVersion) -> Vec<Offset> {
        let mut freed = BTreeSet::new();
        while let Some((_, offsets)) = self.finished.pop_front_if(|(version, _)| *version <= saved)
        {
            while let Some((run, key)) = self.last_run_in(&offsets) {
                self.runs.remove(&run.start);
                self.queues.remove(&(key, run.start));
                self.repeats -= run.end - run.start - 1;
                self.add_run(run.start..offsets.start, key);
                self.add_run(offsets.end..run.end, key);
                freed.insert(key);
            }
        }
        freed
            .into_iter()
            .filter_map(|key| self.first_of(key))
            .collect()
    }

    /// Does nothing if the range is empty.
    fn add_run(&mut self, offsets: Range<Offset>, key: KeyHash) {
        if !offsets.is_empty() {
            self.runs.insert(offsets.start, (offsets.end, key));
            self.queues.insert((key, offsets.start));
            self.repeats += offsets.end - offsets.start - 1;
        }
    }

    fn last_run_in(&self, offsets: &Range<Offset>) -> Option<(Range<Offset>, KeyHash)> {
        let (first, (end, key)) = self.runs.range(..offsets.end).next_back()?;
        (*end > offsets.start && !offsets.is_empty()).then_some((*first..*end, *key))
    }

    fn first_of(&self, key: KeyHash) -> Option<Offset> {
        let (_, offset) = self
            .queues
            .range((key, Offset::ZERO)..=(key, Offset::MAX))
            .next()?;
        Some(*offset)
    }
}
