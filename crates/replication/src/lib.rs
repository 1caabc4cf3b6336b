//! Replicates logs with Raft. Each partition is a Raft group, and so is the cluster metadata.
//!
//! This is the only crate that uses openraft. The Raft log of a group is the partition's segment log
//! (`ottla-storage`). One Raft entry is one Kafka batch, and the Raft term is the leader epoch. The state machine
//! holds only watermarks, so applying an entry reads its header but not its data.
//!
//! The modules are listed in reading order, and each builds on the previous ones:
//!
//! - `peer_delays` derives time limits from the measured delay of the other brokers.
//! - `transport` carries requests between brokers.
//! - `types`, `entry`, `type_config` and `raft_runtime` define the types, log entries and channels that openraft works with.
//! - `gaps` lets a few entries stand for all that compaction has removed.
//! - `replica` holds the state of one replica.
//! - `log_store` and `state_machine` implement the two traits that openraft calls. `committed_gaps` prepares a log for them.
//! - `partition` is the broker's handle to a replica. `leadership`, `voting`, `lease_renewal` and `quorum` add methods to it.
//! - `direct` appends and replicates batches without openraft, while nothing else happens in their group.
//! - `witness` implements voters that store no records.
//! - `raft_rpc` sends and handles Raft requests.
//! - `room` decides what a replica does when its disk or its memory is full.
//! - `lost_vote` and `lost_in_wal` recover a replica whose last vote or last entries may have been lost.
//! - `survey` and `forced` let one replica continue a group that has lost its majority.
//! - `cluster` communicates with the other brokers on behalf of all groups on this broker.
//! - `cleaner` compacts logs, and `scrubber` finds and repairs corrupt data.
//! - `groups` opens and closes replicas, as a `partition_spec` describes them.

mod active_groups;
mod backup_marks;
mod cleaner;
pub mod cluster;
mod codec;
mod committed_gaps;
mod corruption;
mod direct;
mod entry;
mod forced;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod gaps;
mod group_leaders;
mod groups;
mod leadership;
mod lease;
mod lease_renewal;
mod limits;
mod log_conflict;
mod log_store;
mod lost_in_wal;
mod lost_vote;
mod members;
mod partition;
mod partition_spec;
mod peer_delays;
mod quorum;
mod raft_config;
mod raft_rpc;
mod raft_runtime;
mod renewal_limit;
mod replica;
mod room;
mod scrubber;
mod snapshot;
mod state_machine;
mod survey;
mod throttle;
mod ticket;
mod traffic;
pub mod transport;
mod type_config;
mod types;
mod voting;
mod waiters;
mod witness;

/// The log levels for openraft, in the syntax of tracing's EnvFilter. Below `error` it logs its internals,
/// and it reports requests to a stopped group as errors, which they are not.
pub const OPENRAFT_LEVELS: &str = "openraft=error,openraft::raft::raft_inner=off";

#[cfg(test)]
mod openraft_suite;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;

pub use cleaner::{Cleaner, CleanerConfig, CleanerStats};
pub use cluster::AssignmentValidity;
pub use direct::AppendCounters;
pub use groups::{RaftGroups, encode_members};
pub use lease_renewal::Moment;
pub use members::ReplicaKey;
pub use partition::{
    DeleteRecordsError, FetchIsolation, Partition, ReadData, RetentionError, Watermarks,
};
pub use partition_spec::{OpenPartitionError, PartitionSpec, ReplicaStart};
pub use peer_delays::{MeasuredDelays, PeerDelays, TimeoutBounds};
pub use quorum::{Quorum, ReplicaProgress};
pub use scrubber::{ScrubConfig, Scrubber};
pub use survey::ReplicaSummary;
pub use throttle::{PartitionThrottle, ReplicaSelection, ThrottleRates};
pub use ticket::{AppendError, AppendTicket, AppendedBatch};
pub use traffic::{PartitionTraffic, TrafficTotals};
pub use waiters::{PartitionWaiter, ProgressWatch, WaiterRegistration};
