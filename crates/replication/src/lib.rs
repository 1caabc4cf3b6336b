//! Raft groups over the segment log: one per partition, one for the cluster's metadata.
//!
//! The only crate that names openraft. A group's log *is* the partition's segment log
//! (`ottla-storage`): one Raft entry is one Kafka batch, the leader epoch is the term, and the
//! state machine holds nothing but watermarks, so applying an entry reads a header and no data.
//!
//! In reading order, each built on those before it:
//!
//! - `transport`: requests between brokers;
//! - `types`, `entry`, `type_config`: the types given to openraft, and the entries that pass through it;
//! - `replica`: the state of one replica;
//! - `log_store`, `state_machine`: the two traits that openraft calls;
//! - `partition`: the broker's handle of a replica, which `leadership`, `lease_renewal` and `quorum`
//!   extend;
//! - `witness`: voters without records;
//! - `raft_rpc`: Raft's requests between brokers;
//! - `lost_vote`: what a replica does whose last vote may be lost;
//! - `cluster`: what a broker does with the others on behalf of all its groups;
//! - `cleaner`, `scrubber`: the upkeep of logs;
//! - `groups`: opens and closes replicas.

mod active_groups;
mod cleaner;
pub mod cluster;
mod codec;
mod corruption;
mod entry;
mod group_leaders;
mod groups;
mod leadership;
mod lease;
mod lease_renewal;
mod limits;
mod log_conflict;
mod log_store;
mod lost_vote;
mod members;
mod partition;
mod quorum;
mod raft_rpc;
mod replica;
mod scrubber;
mod snapshot;
mod state_machine;
mod throttle;
mod ticket;
mod traffic;
pub mod transport;
mod type_config;
mod types;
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
pub use groups::{OpenPartitionError, PartitionSpec, RaftGroups, ReplicaStart, encode_members};
pub use members::ReplicaKey;
pub use partition::{
    DeleteRecordsError, FetchIsolation, Partition, ReadData, RetentionError, Watermarks,
};
pub use quorum::{Quorum, ReplicaProgress};
pub use scrubber::{ScrubConfig, Scrubber};
pub use throttle::{PartitionThrottle, ReplicaSelection, ThrottleRates};
pub use ticket::{AppendError, AppendTicket, AppendedBatch};
pub use traffic::{PartitionTraffic, TrafficTotals};
pub use waiters::{PartitionWaiter, ProgressWatch, WaiterRegistration};
