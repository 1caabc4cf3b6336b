//! The states that a task has used most recently. It has two generations, and drops the older one when it is too large.

use bytes::Bytes;
use ottla_job_rules::function::state::StoredState;
use ottla_platform::memory::{MemoryAccount, MemoryCharge};
use ottla_platform::seed::HashMap;
use ottla_protocol::Offset;

/// The caches of a broker get this fraction of its memory budget, which is a quarter of the part for responses.
const BUDGET_DIVISOR: usize = if cfg!(ottla_sim) { 1 << 17 } else { 16 };
/// What an entry takes besides its key and its value.
const ENTRY_BYTES: usize = 200;

/// The memory of all caches on a broker. They share it equally.
pub(crate) struct StateMemory(MemoryAccount);

pub(super) struct StateCache {
    young: Generation,
    old: Generation,
    own: MemoryCharge,
    in_budget: MemoryCharge,
}

#[derive(Default)]
struct Generation {
    /// A key without state has an entry too.
    entries: HashMap<Box<[u8]>, Option<StoredState>>,
    bytes: usize,
}

impl StateMemory {
    pub(crate) fn new(budget_bytes: usize) -> StateMemory {
        StateMemory(MemoryAccount::new(budget_bytes / BUDGET_DIVISOR))
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.0.used_bytes()
    }

    pub(super) fn cache(&self, responses: &MemoryAccount) -> StateCache {
        StateCache {
            young: Generation::default(),
            old: Generation::default(),
            own: self.0.charge(0),
            in_budget: responses.charge(0),
        }
    }
}

impl StateCache {
    /// Returns `None` if the state is not known, or if retention may have deleted it from a target that starts at `log_start`.
    pub(super) fn get(&self, key: &[u8], log_start: Offset) -> Option<&Option<StoredState>> {
        let found = self
            .young
            .entries
            .get(key)
            .or_else(|| self.old.entries.get(key))?;
        found
            .as_ref()
            .is_none_or(|it| it.offset_min >= log_start)
            .then_some(found)
    }

    /// The data is copied, because it is part of a larger buffer.
    pub(super) fn insert(&mut self, key: &[u8], state: Option<&StoredState>) {
        let copy = |it: &Bytes| Bytes::copy_from_slice(it);
        let state = state.map(|it| StoredState {
            value: copy(&it.value),
            schema_header: it.schema_header.as_ref().map(copy),
            offset_min: it.offset_min,
        });
        self.remove(key);
        self.young.bytes += entry_bytes(key, &state);
        self.young.entries.insert(key.into(), state);
    }

    pub(super) fn remove(&mut self, key: &[u8]) {
        for generation in [&mut self.young, &mut self.old] {
            if let Some(state) = generation.entries.remove(key) {
                generation.bytes -= entry_bytes(key, &state);
            }
        }
    }

    /// Drops entries until the cache is within its share, which shrinks when other tasks start.
    pub(super) fn trim(&mut self) {
        self.own.set(self.young.bytes + self.old.bytes);
        let share_bytes = self.own.account().fair_share();
        if self.own.bytes() > share_bytes {
            self.old = Generation::default();
        }
        if self.young.bytes > share_bytes / 2 {
            self.old = std::mem::take(&mut self.young);
        }
        if self.old.bytes > share_bytes {
            self.old = Generation::default();
        }
        self.own.set(self.young.bytes + self.old.bytes);
        self.in_budget.set(self.own.bytes());
    }
}

fn entry_bytes(key: &[u8], state: &Option<StoredState>) -> usize {
    let of_state =
        |it: &StoredState| it.value.len() + it.schema_header.as_ref().map_or(0, Bytes::len);
    ENTRY_BYTES + key.len() + state.as_ref().map_or(0, of_state)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ottla_platform::seed::Random;

    use super::*;

    #[test]
    fn a_cache_knows_only_the_newest_state_and_stays_within_its_share() {
        let (memory, responses) = (
            StateMemory::new(BUDGET_DIVISOR * 10_000),
            MemoryAccount::new(0),
        );
        let mut caches = [(); 2].map(|()| (memory.cache(&responses), BTreeMap::new()));
        let (mut random, mut hits) = (Random::new(1), 0);
        for offset in 0..2_000 {
            let (cache, truth) = &mut caches[offset as usize % 2];
            let key = [random.below(40) as u8];
            let state = StoredState {
                value: vec![0; random.below(100) as usize].into(),
                schema_header: None,
                offset_min: Offset(offset),
            };
            if let Some(known) = cache.get(&key, Offset::ZERO) {
                assert_eq!(known.as_ref(), truth.get(&key));
                assert_eq!(cache.get(&key, Offset(offset)), None);
                hits += 1;
            }
            cache.insert(&key, Some(&state));
            truth.insert(key, state);
            cache.trim();
            assert!(memory.used_bytes() <= 10_000 && responses.used_bytes() == memory.used_bytes());
        }
        assert!(hits > 400, "{hits}");
        drop(caches);
        assert_eq!(responses.used_bytes(), 0);
    }
}
