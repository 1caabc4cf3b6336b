//! Spreads work and locks over the cores.
//!
//! A *lane* is one of several writers, connections or locks that do the same job, each for its own share of the partitions.

use std::sync::PoisonError;

use crossbeam_utils::sync::{ShardedLock, ShardedLockReadGuard, ShardedLockWriteGuard};

use crate::seed::mix;

/// The lane of a Raft group, or of another key. Placement assigns consecutive groups to the brokers in turn, so a plain remainder
/// could put all groups of a broker in one lane.
pub fn lane_of(key: u64, lanes: usize) -> usize {
    usize::try_from(mix(key) % lanes as u64).expect("it is below the number of lanes")
}

/// A lock for a table that every request reads. Readers on different threads share no cache line, and a writer pays for that.
#[derive(Debug, Default)]
pub struct ReadMostly<T>(ShardedLock<T>);

impl<T> ReadMostly<T> {
    pub fn new(value: T) -> ReadMostly<T> {
        ReadMostly(ShardedLock::new(value))
    }

    pub fn read(&self) -> ShardedLockReadGuard<'_, T> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn write(&self) -> ShardedLockWriteGuard<'_, T> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_groups_of_one_broker_are_spread_evenly() {
        for (brokers, lanes) in [(3, 3), (4, 4), (8, 2), (3, 8)] {
            let mut counts = vec![0; lanes];
            (0..1_000).for_each(|it| counts[lane_of(it * brokers, lanes)] += 1);
            assert!(counts.iter().all(|it| it * lanes > 750), "{counts:?}");
        }
    }
}
