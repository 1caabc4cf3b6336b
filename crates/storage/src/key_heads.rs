//! The offset of the newest record of each key, for the part of a leader's log that no run covers.
//!
//! The keys of an open transaction are kept apart until its marker is appended: a commit merges them with the others, and
//! an abort drops them.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use ottla_platform::seed::HashMap;
use ottla_protocol::records::{Batch, EndTransactionMarker};
use ottla_protocol::{LeaderEpoch, Offset};
use siphasher::sip128::SipHasher13;

use crate::append_outcome::Rejection;

/// With more keys, the heads are dropped, and loaded again when the runs have caught up.
const KEYS_MAX: usize = 1 << 20;

/// 128 bits, so that two keys never have the same hash by chance.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct KeyHash(pub(crate) [i64; 2]);

impl KeyHash {
    /// Every record counts as having this key too.
    pub const ANY: KeyHash = KeyHash([0, 0]);

    pub fn of(key: &[u8]) -> KeyHash {
        let (low, high) = SipHasher13::new().hash(key).as_u64();
        KeyHash([low.cast_signed(), high.cast_signed()])
    }
}

/// The conditions for appending a batch. They must be [looked up](crate::Log::look_up) first.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ExpectedOffsets {
    pub all: Vec<Expectation>,
    /// The lookup has covered the log below this offset.
    pub(crate) looked_up_below: Option<Offset>,
}

/// No record with this key comes after this offset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Expectation {
    pub batch_index: i32,
    pub key: KeyHash,
    pub offset: Offset,
    /// The result of the lookup: the key's newest record outside of open transactions, if that is a later one.
    pub later: Option<Offset>,
}

type NewestOffsets = HashMap<KeyHash, Offset>;

#[derive(Debug)]
pub(crate) struct KeyHeads {
    /// They are valid only while the log's last frame has this term, and the log ends at this offset.
    pub(crate) term: LeaderEpoch,
    pub(crate) end: Offset,
    /// All records from this offset on are included.
    from: Offset,
    /// Lookups use the runs below this offset. It is ahead of `from` for the sake of lookups that are under way.
    pub(crate) runs_end: Offset,
    decided: NewestOffsets,
    /// By producer ID.
    open: BTreeMap<i64, NewestOffsets>,
    /// While earlier records are being loaded: whether the first marker of each producer has committed.
    first_markers: Option<BTreeMap<i64, bool>>,
}

impl ExpectedOffsets {
    pub fn new(all: Vec<Expectation>) -> ExpectedOffsets {
        ExpectedOffsets {
            all,
            looked_up_below: None,
        }
    }
}

impl KeyHeads {
    /// Heads that begin at this offset, and cannot be used before [`complete`](Self::complete).
    pub(crate) fn starting_at(term: LeaderEpoch, from: Offset) -> KeyHeads {
        KeyHeads {
            term,
            end: from,
            from,
            runs_end: from,
            decided: NewestOffsets::default(),
            open: BTreeMap::new(),
            first_markers: Some(BTreeMap::new()),
        }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.first_markers.is_none()
    }

    pub(crate) fn len(&self) -> usize {
        self.decided.len() + self.open.values().map(NewestOffsets::len).sum::<usize>()
    }

    /// Adds the next batch. Returns false if the heads must be dropped.
    #[must_use]
    pub(crate) fn add(&mut self, batch: &Batch) -> bool {
        let header = &batch.header;
        self.end = header.next_offset();
        if header.attributes.is_control() {
            if let Some(marker) = EndTransactionMarker::read(batch) {
                self.first_markers
                    .iter_mut()
                    .for_each(|it| _ = it.entry(header.producer_id).or_insert(marker.commits));
                let keys = self
                    .open
                    .remove(&header.producer_id)
                    .filter(|_| marker.commits);
                merge(&mut self.decided, keys.unwrap_or_default());
            }
            return true;
        }
        let newest = if header.attributes.is_transactional() {
            self.open.entry(header.producer_id).or_default()
        } else {
            &mut self.decided
        };
        let mut last = None;
        let visited = batch.visit_keys(|record| {
            if let Some(key) = record.key {
                newest.insert(KeyHash::of(key), record.offset);
            }
            last = Some(record.offset);
            if newest.len() > KEYS_MAX {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        newest.extend(last.map(|it| (KeyHash::ANY, it)));
        visited.is_ok() && self.len() <= KEYS_MAX
    }

    /// Adds the heads of the records from the end of the runs up to the first of these heads.
    pub(crate) fn complete(&mut self, earlier: KeyHeads) {
        let markers = self.first_markers.take().unwrap_or_default();
        merge(&mut self.decided, earlier.decided);
        for (producer_id, keys) in earlier.open {
            match markers.get(&producer_id) {
                Some(true) => merge(&mut self.decided, keys),
                Some(false) => {}
                None => merge(self.open.entry(producer_id).or_default(), keys),
            }
        }
        (self.from, self.runs_end) = (earlier.from, earlier.from);
    }

    /// Forgets the records that the runs have covered since the previous call.
    pub(crate) fn note_runs_end(&mut self, end: Offset) {
        if self.is_complete() && end > self.runs_end {
            let from = std::mem::replace(&mut self.runs_end, end);
            self.from = from;
            self.decided.retain(|_, offset| *offset >= from);
            self.decided.shrink_to(self.decided.len() * 4);
        }
    }

    /// Outside of open transactions.
    pub(crate) fn newest(&self, key: KeyHash) -> Option<Offset> {
        self.decided.get(&key).copied()
    }

    /// Whether the batch may be appended at the end.
    pub(crate) fn check(
        &self,
        expected: &ExpectedOffsets,
        log_start: Offset,
    ) -> Result<(), Rejection> {
        if !self.is_complete() || expected.looked_up_below < Some(self.from) {
            return Err(Rejection::ConditionFailed);
        }
        for it in &expected.all {
            let known = self
                .open
                .values()
                .chain([&self.decided])
                .filter_map(|keys| keys.get(&it.key).copied());
            let found = known
                .chain(it.later)
                .max()
                .filter(|found| *found > it.offset && *found >= log_start);
            if found.is_some() || it.offset >= self.end {
                return Err(Rejection::UnexpectedOffset {
                    batch_index: it.batch_index,
                    expected: it.offset,
                    found,
                });
            }
        }
        Ok(())
    }
}

fn merge(into: &mut NewestOffsets, others: NewestOffsets) {
    for (key, offset) in others {
        into.entry(key)
            .and_modify(|it| *it = offset.max(*it))
            .or_insert(offset);
    }
}
