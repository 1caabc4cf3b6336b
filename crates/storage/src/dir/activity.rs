//! Which logs of a directory are in use, so that periodic work can skip the others.
//!
//! A log is *awake* from any change or read until maintenance finds nothing left to do for it. It then *sleeps*: its state is in
//! the journal, and its files are closed. No guarantee depends on this. Maintenance still visits each sleeping log every few
//! minutes, because a rare reader can open its files without waking it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;

use super::{DirShared, LogDir};
use crate::PartitionIdentity;
use crate::log::{Log, LogInner, LogShared};

/// A sleeping log is visited in one of this many rounds of maintenance.
const ROUNDS_PER_VISIT: usize = 120;

#[derive(Default)]
pub(crate) struct LogActivity(Mutex<ActivityState>);

#[derive(Default)]
struct ActivityState {
    awake: BTreeSet<PartitionIdentity>,
    asleep: BTreeMap<PartitionIdentity, SleepingLog>,
    /// The same logs, in the order in which they have fallen asleep.
    by_time: BTreeSet<(Duration, PartitionIdentity)>,
    /// How many of them have each number of producers.
    by_producers: BTreeMap<usize, usize>,
    /// The last one that maintenance has visited.
    visited: Option<PartitionIdentity>,
}

struct SleepingLog {
    /// On the monotonic clock.
    since: Duration,
    producers: usize,
}

impl ActivityState {
    fn add_sleeping(&mut self, identity: PartitionIdentity, log: SleepingLog) {
        self.by_time.insert((log.since, identity));
        *self.by_producers.entry(log.producers).or_default() += 1;
        let earlier = self.asleep.insert(identity, log);
        assert!(earlier.is_none(), "only an awake log falls asleep");
    }

    fn remove_sleeping(&mut self, identity: PartitionIdentity) {
        if let Some(log) = self.asleep.remove(&identity) {
            self.by_time.remove(&(log.since, identity));
            let logs = self.by_producers.remove(&log.producers).unwrap_or(0);
            self.by_producers
                .extend((logs > 1).then(|| (log.producers, logs - 1)));
        }
    }
}

impl LogShared {
    /// Call this after a change of the log's state, or under its lock.
    pub(crate) fn wake(&self) {
        if !self.is_awake.load(Ordering::Relaxed) {
            let mut state = self.dir.activity.0.lock();
            if !self.is_awake.swap(true, Ordering::Relaxed) {
                state.remove_sleeping(self.identity);
                state.awake.insert(self.identity);
            }
        }
    }

    /// The log has been closed or deleted. Nothing wakes it afterwards.
    pub(crate) fn end_activity(&self) {
        let mut state = self.dir.activity.0.lock();
        self.is_awake.store(true, Ordering::Relaxed);
        state.awake.remove(&self.identity);
        state.remove_sleeping(self.identity);
    }

    pub(crate) fn fall_asleep(&self, inner: &LogInner) {
        if self.is_awake.load(Ordering::Relaxed) {
            let sleeping = SleepingLog {
                since: self.dir.clock.monotonic(),
                producers: inner.derived.producers.len(),
            };
            let mut state = self.dir.activity.0.lock();
            self.is_awake.store(false, Ordering::Relaxed);
            state.awake.remove(&self.identity);
            state.add_sleeping(self.identity, sleeping);
        }
    }
}

impl DirShared {
    /// Begins a round of maintenance, and returns its logs.
    pub(super) fn logs_to_maintain(&self) -> Vec<Arc<LogShared>> {
        let mut state = self.activity.0.lock();
        let after = state.visited.map_or(Bound::Unbounded, Bound::Excluded);
        let next = state
            .asleep
            .range((after, Bound::Unbounded))
            .map(|it| *it.0);
        let mut selected = Vec::from_iter(next.take(state.asleep.len() / ROUNDS_PER_VISIT + 1));
        state.visited = selected.last().copied();
        selected.extend(&state.awake);
        drop(state);
        selected
            .into_iter()
            .filter_map(|it| self.open_log(it))
            .collect()
    }

    /// How many logs have each number of idempotent producers.
    pub(super) fn producer_counts(&self) -> BTreeMap<usize, usize> {
        let state = self.activity.0.lock();
        let (mut counts, awake) = (state.by_producers.clone(), state.awake.clone());
        drop(state);
        for log in awake.into_iter().filter_map(|it| self.open_log(it)) {
            *counts
                .entry(log.inner.lock().derived.producers.len())
                .or_default() += 1;
        }
        counts
    }
}

impl LogDir {
    /// The logs that may have been changed or read since this time of the monotonic clock.
    pub fn logs_used_since(&self, time: Duration) -> Vec<PartitionIdentity> {
        let state = self.shared.activity.0.lock();
        let recent = state.by_time.iter().rev().take_while(|it| it.0 >= time);
        recent
            .map(|it| it.1)
            .chain(state.awake.iter().copied())
            .collect()
    }
}

impl Log {
    /// Whether the log has been changed or read in the last seconds.
    pub fn is_awake(&self) -> bool {
        self.shared.is_awake.load(Ordering::Relaxed)
    }
}
