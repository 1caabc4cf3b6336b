//! How often the partitions of a run have changed between direct replication and openraft.

use std::cell::RefCell;
use std::fmt;
use std::sync::atomic::Ordering;

use ottla_broker::node::Node;

thread_local! {
    /// For each broker process of the run, also those that have crashed.
    static SOURCES: RefCell<Vec<Box<dyn Fn() -> PathCounts>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug, Default, Clone, Copy)]
pub struct PathCounts {
    direct_batches: u64,
    raft_batches: u64,
    switches: u64,
}

impl PathCounts {
    pub(super) fn watch(node: &Node) {
        let counters = node.append_counters();
        let read = move || PathCounts {
            direct_batches: counters.direct_batches.load(Ordering::Relaxed),
            raft_batches: counters.raft_batches.load(Ordering::Relaxed),
            switches: counters.handovers.load(Ordering::Relaxed),
        };
        SOURCES.with_borrow_mut(|it| it.push(Box::new(read)));
    }

    /// The sums for the run that has ended on this thread.
    pub fn take() -> PathCounts {
        let mut sums = PathCounts::default();
        for counts in SOURCES.take().iter().map(|read| read()) {
            sums.direct_batches += counts.direct_batches;
            sums.raft_batches += counts.raft_batches;
            sums.switches += counts.switches;
        }
        sums
    }
}

impl fmt::Display for PathCounts {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            to,
            "{} direct and {} general batches, {} switches",
            self.direct_batches, self.raft_batches, self.switches
        )
    }
}
