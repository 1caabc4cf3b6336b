//! The search for the *cut* of a parent: the offset from which on it has no keys of its child.
//!
//! Producers learn of a doubling at different times. The parent's leader therefore looks at the keys that arrive, and takes
//! the end of the log as the cut when none has belonged to the child for the quiet time. The cut is not stored: a later one
//! is always safe, so a new leader simply searches again.

use std::collections::BTreeMap;

use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::is_job_producer;
use ottla_protocol::records::Batch;

use super::keys::{ALL_PARTITIONERS, Partitioners, partitioners, visit_keys};

const PRODUCERS_MAX: usize = 1_024;

#[derive(Debug)]
pub struct CutSearch {
    parent: usize,
    /// The number of partitions before the doubling.
    parents: usize,
    /// The partitioners by which all keys of a producer belong here after the doubling. Producers can use different ones, so a
    /// single key often fits one of them by chance.
    producers: BTreeMap<i64, Partitioners>,
    /// Interruptions move it forward.
    quiet_since_ms: i64,
    reached_ms: i64,
    pub cut: Option<Offset>,
    /// The producer ID of the last batch with a key of the child. It is −1 for a producer without one.
    pub stale_producer: Option<i64>,
}

impl CutSearch {
    pub fn new(parent: usize, parents: usize, now_ms: i64) -> CutSearch {
        CutSearch {
            parent,
            parents,
            producers: BTreeMap::new(),
            quiet_since_ms: now_ms,
            reached_ms: now_ms,
            cut: None,
            stale_producer: None,
        }
    }

    /// Looks at the next batch of the parent. Returns whether it has a key of the child, which begins the search again.
    pub fn inspect(&mut self, batch: &Batch, now_ms: i64) -> bool {
        let producer_id = batch.header.producer_id;
        let mut possible = self
            .producers
            .remove(&producer_id)
            .unwrap_or(ALL_PARTITIONERS);
        visit_keys(batch, |hashes| {
            // A key that did not belong here before either says nothing about the doubling.
            if let Some(hashes) =
                hashes.filter(|it| partitioners(*it, self.parent, self.parents) != 0)
            {
                let fitting = partitioners(hashes, self.parent, 2 * self.parents);
                // A job follows a partitioner for each key, and not one for all.
                if fitting == 0 || !is_job_producer(producer_id) {
                    possible &= fitting;
                }
            }
        });
        if possible == 0 {
            (self.quiet_since_ms, self.cut, self.stale_producer) =
                (now_ms, None, Some(producer_id));
        } else if batch.header.has_producer() && self.producers.len() < PRODUCERS_MAX {
            self.producers.insert(producer_id, possible);
        }
        possible == 0
    }

    /// All batches below `end` have been inspected, and that was the end of the log at `now_ms`.
    pub fn reach(&mut self, end: Offset, now_ms: i64, quiet_ms: i64) {
        self.reached_ms = now_ms;
        if self.cut.is_none() && now_ms - self.quiet_since_ms >= quiet_ms {
            self.cut = Some(end);
        }
    }

    /// The parent rejects writes, so the time since the last round does not count. An overloaded broker does that briefly
    /// and often, and would never find a cut if it had to begin again.
    pub fn interrupt(&mut self, now_ms: i64) {
        self.quiet_since_ms += now_ms - self.reached_ms.max(self.quiet_since_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::super::keys::tests::{batch, keys};
    use super::*;

    #[test]
    fn the_cut_is_taken_after_the_quiet_time_and_a_moved_key_takes_it_back() {
        let mut search = CutSearch::new(1, 2, 0);
        for partitioner in 0..3 {
            let current = batch(partitioner as i64, &keys(30, |it| it[partitioner] % 4 == 1));
            assert!(!search.inspect(&current, 5));
        }
        search.reach(Offset(7), 9, 10);
        assert_eq!(search.cut, None);
        search.reach(Offset(8), 10, 10);
        search.reach(Offset(9), 11, 10);
        assert_eq!(search.cut, Some(Offset(8)));

        assert!(search.inspect(&batch(7, &keys(30, |it| it[0] % 2 == 1)), 12));
        search.reach(Offset(40), 21, 10);
        assert_eq!((search.cut, search.stale_producer), (None, Some(7)));
        search.interrupt(30);
        search.reach(Offset(41), 30, 10);
        search.reach(Offset(42), 31, 10);
        assert_eq!(search.cut, Some(Offset(42)));
    }

    #[test]
    fn a_moved_key_that_fits_another_partitioner_is_found_by_the_other_keys_of_its_producer() {
        let staying = keys(1, |it| it.map(|hash| hash % 4) == [1, 0, 0]);
        let moved = keys(1, |it| it.map(|hash| hash % 4) == [3, 1, 0]);
        let mut search = CutSearch::new(1, 2, 0);
        assert!(!search.inspect(&batch(5, &staying), 0));
        assert!(!search.inspect(&batch(6, &moved), 0));
        assert!(search.inspect(&batch(5, &moved), 0));
        let foreign = keys(9, |it| it.iter().all(|hash| hash % 2 == 0));
        assert!(!search.inspect(&batch(6, &foreign), 0));
    }
}
