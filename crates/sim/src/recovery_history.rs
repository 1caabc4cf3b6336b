//! What a run with copies, moves and lost disks has observed.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::history::RecordValue;

/// What a broker's log directory is to the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryKind {
    /// The present directory of a member, or an empty one.
    Current,
    /// A copy, whose original has been used since.
    StaleCopy,
    /// A directory that was declared lost.
    Revoked,
}

/// A broker that has completed its start, and serves clients.
#[derive(Debug, Clone)]
pub struct CompletedStart {
    pub host: String,
    pub directory: DirectoryKind,
    pub cluster_id: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub struct RecoveryHistory {
    pub starts: Vec<CompletedStart>,
    pub acknowledged: BTreeSet<RecordValue>,
    /// The recovery of a run that has given up some disks.
    pub recovery: Option<Recovered>,
    /// What a consumer has read at the end; `None` if the run did not get there.
    pub readable: Option<BTreeSet<RecordValue>>,
    /// The records in the logs that brokers have saved before a truncation.
    pub saved: BTreeSet<RecordValue>,
    /// The time from the stall of a disk until other brokers had taken its partitions and acknowledged records.
    pub wait_with_bad_disk: Option<Duration>,
}

#[derive(Debug, Clone, Default)]
pub struct Recovered {
    /// The records that had been acknowledged when the recovery began.
    pub before: BTreeSet<RecordValue>,
    /// The records on the disks of the surviving brokers at that time.
    pub surviving: BTreeSet<RecordValue>,
    /// Whether the disks that were given up have joined the cluster again.
    pub have_disks_returned: bool,
}
