//! Offset map: the offset of the newest record of each key.
//!
//! Only a 128-bit hash of each key is stored, computed by two hashers with secret random keys, so
//! that collisions do not occur, not even intentionally. Kafka's `SkimpyOffsetMap` does the same
//! with MD5.
//!
//! Hashing a key and finding its slot is the dearest step for a record. So the map also marks the
//! offsets that it has replaced: these records are removed without a second lookup.

use std::hash::{BuildHasher, Hasher};
use std::hint::black_box;
use std::io;
use std::ops::ControlFlow;

use ottla_platform::seed::Hashing;
use ottla_protocol::Offset;
use ottla_protocol::records::RecordIter;
use smallvec::SmallVec;

/// An open-addressed hash table with a fixed number of slots.
pub(crate) struct OffsetMap {
    hashing: [Hashing; 2],
    slots: Vec<KeySlot>,
    len: usize,
    len_max: usize,
    /// A bit for each offset from the first one that was put, in as many bytes as there are slots.
    superseded: Vec<u8>,
    first_offset: Option<Offset>,
}

#[derive(Clone, Copy)]
struct KeySlot {
    key: [u64; 2],
    /// Negative if the slot is empty.
    offset: Offset,
}

/// Memory per key.
pub(crate) const SLOT_BYTES: usize = size_of::<KeySlot>() + 1;
/// A lower load factor does not make the table faster.
const LOAD_MIN: f64 = 0.1;
/// Keys whose slots are fetched from memory together.
const PREFETCH_KEYS: usize = 32;
const EMPTY: KeySlot = KeySlot {
    key: [0; 2],
    offset: Offset::NONE,
};

impl OffsetMap {
    /// Creates a map for up to `keys` keys; `load_factor` is the share of slots in use when it is
    /// full.
    pub(crate) fn with_capacity(keys: usize, load_factor: f64) -> OffsetMap {
        let slots = (keys as f64 / load_factor.max(LOAD_MIN)).ceil() as usize + 1;
        OffsetMap {
            hashing: [Hashing::default(), Hashing::default()],
            slots: vec![EMPTY; slots],
            len: 0,
            len_max: keys,
            superseded: vec![0; slots],
            first_offset: None,
        }
    }

    /// Sets the offsets of the keys of the records from an offset on. Returns the offset at which it has stopped, if that key is
    /// new and the map is full.
    ///
    /// # Errors
    /// The records cannot be read.
    pub(crate) fn put_records(
        &mut self,
        mut records: RecordIter,
        from: Offset,
    ) -> io::Result<Option<Offset>> {
        let mut keys = SmallVec::<_, PREFETCH_KEYS>::new();
        records.skip_to(from);
        let visited = records.visit(|_, record| {
            keys.extend(record.key.map(|it| (self.hash(it), record.offset)));
            if keys.len() == PREFETCH_KEYS {
                self.put_all(&keys)?;
                keys.clear();
            }
            ControlFlow::Continue(())
        })?;
        Ok(visited
            .break_value()
            .or_else(|| self.put_all(&keys).break_value()))
    }

    fn put_all(&mut self, keys: &[([u64; 2], Offset)]) -> ControlFlow<Offset> {
        // Nothing depends on these loads, so their cache misses overlap.
        for (hash, _) in keys {
            black_box(self.slots[self.home_slot(*hash)]);
        }
        let rejected = keys.iter().find(|(hash, offset)| !self.put(*hash, *offset));
        rejected.map_or(ControlFlow::Continue(()), |it| ControlFlow::Break(it.1))
    }

    fn put(&mut self, key: [u64; 2], offset: Offset) -> bool {
        let at = self.find(key);
        let slot = &mut self.slots[at];
        if slot.offset < Offset::ZERO {
            if self.len == self.len_max {
                return false;
            }
            self.len += 1;
        }
        let replaced = std::mem::replace(slot, KeySlot { key, offset }).offset;
        self.first_offset.get_or_insert(offset);
        if replaced < offset
            && let Some((byte, bit)) = self.superseded_bit(replaced)
        {
            self.superseded[byte] |= bit;
        }
        true
    }

    /// Whether the key of the record at `offset` has a newer one.
    pub(crate) fn is_superseded(&self, key: &[u8], offset: Offset) -> bool {
        let is_marked = |(byte, bit): (usize, u8)| self.superseded[byte] & bit != 0;
        self.superseded_bit(offset).is_some_and(is_marked)
            || self.get(key).is_some_and(|newest| offset < newest)
    }

    fn superseded_bit(&self, offset: Offset) -> Option<(usize, u8)> {
        let number = usize::try_from(offset - self.first_offset?).ok()?;
        (number / 8 < self.superseded.len()).then_some((number / 8, 1 << (number % 8)))
    }

    /// The offset of a key.
    fn get(&self, key: &[u8]) -> Option<Offset> {
        let slot = self.slots[self.find(self.hash(key))];
        (slot.offset >= Offset::ZERO).then_some(slot.offset)
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    fn hash(&self, key: &[u8]) -> [u64; 2] {
        let [first, second] = &self.hashing;
        let hash = |hashing: &Hashing, salt: u8| {
            let mut hasher = hashing.build_hasher();
            hasher.write_u8(salt);
            hasher.write(key);
            hasher.finish()
        };
        [hash(first, 0), hash(second, 1)]
    }

    /// Where the search for a key begins.
    fn home_slot(&self, key: [u64; 2]) -> usize {
        ((u128::from(key[0]) * self.slots.len() as u128) >> 64) as usize
    }

    /// The slot of a key, or the empty slot where it would be inserted.
    fn find(&self, key: [u64; 2]) -> usize {
        let slots = self.slots.len();
        let mut at = self.home_slot(key);
        while self.slots[at].offset >= Offset::ZERO && self.slots[at].key != key {
            at = if at + 1 == slots { 0 } else { at + 1 };
        }
        at
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use ottla_protocol::records::{BatchBuilder, Compression};
    use proptest::prelude::*;

    use super::*;

    impl OffsetMap {
        /// The keys get consecutive offsets.
        pub(crate) fn put_keys<'a>(
            &mut self,
            keys: impl IntoIterator<Item = &'a [u8]>,
            first: i64,
        ) -> Option<Offset> {
            let mut builder = BatchBuilder::new(Compression::None);
            keys.into_iter()
                .for_each(|key| builder.push(0, Some(key), None, &[]));
            let mut batch = builder.build().unwrap();
            batch.header.base_offset = Offset(first);
            self.put_records(batch.records(0).unwrap(), Offset::ZERO)
                .unwrap()
        }
    }

    #[test]
    fn nothing_is_put_after_the_key_that_does_not_fit() {
        let keys: Vec<u8> = (0..=40).chain([0]).collect();
        let mut map = OffsetMap::with_capacity(40, 0.9);
        assert_eq!(map.put_keys(keys.chunks(1), 0), Some(Offset(40)));
        assert_eq!(map.get(&[39]), Some(Offset(39)));
        assert_eq!(map.get(&[0]), Some(Offset(0)));
    }

    proptest! {
        #[test]
        fn all_records_of_a_key_but_the_last_are_superseded(
            keys in proptest::collection::vec(0u8..8, 1..200),
            first in 0i64..100,
        ) {
            // The marks end after 72 offsets.
            let mut map = OffsetMap::with_capacity(8, 1.0);
            prop_assert_eq!(map.put_keys(keys.chunks(1), first), None);
            for (at, key) in keys.iter().enumerate() {
                let offset = Offset(first + at as i64);
                prop_assert_eq!(map.is_superseded(&[*key], offset), keys[at + 1..].contains(key));
            }
        }

        #[test]
        fn the_offset_map_behaves_like_a_map_of_bounded_size(
            notes in proptest::collection::vec((0u16..60, 0i64..1_000), 0..200),
            room in 1usize..50,
            load_factor in 0.1f64..=1.0,
        ) {
            let mut newest = OffsetMap::with_capacity(room, load_factor);
            let mut model: HashMap<u16, i64> = HashMap::new();
            for (key, offset) in notes {
                let fits = model.len() < room || model.contains_key(&key);
                prop_assert_eq!(newest.put_keys([&key.to_be_bytes()[..]], offset).is_none(), fits);
                if fits {
                    model.insert(key, offset);
                }
            }
            prop_assert_eq!(newest.len(), model.len());
            for key in 0u16..60 {
                let expected = model.get(&key).copied().map(Offset);
                prop_assert_eq!(newest.get(&key.to_be_bytes()), expected);
            }
        }
    }
}
