//! What a broker does together with the other brokers, on behalf of all its groups.
//!
//! Liveness is tracked per broker, not per group, so an idle group costs nothing. Each broker sends
//! heartbeats to every other one, and counts it as alive while both its responses and its heartbeats arrive. Heartbeats also
//! announce which groups their sender leads, so that every broker knows the leader of every group. The
//! replicas of a group elect a new leader when its leader is dead or has given up leadership.
//!
//! - [`handle`]: this broker in the cluster;
//! - [`registry`]: the groups that have a replica here;
//! - [`announcements`]: the groups that this broker leads, and what has to be announced to others;
//! - [`heartbeat`]: the encoding of heartbeats;
//! - [`liveness`]: which brokers are alive (pure);
//! - [`status`]: what brokers tell about themselves, and whether this one is out of touch (pure);
//! - [`standing`]: the fitness of each broker, from both of these;
//! - [`rules`]: who leads a group (pure);
//! - [`situation`]: applies the rules to a replica;
//! - [`elections`]: when to start elections (pure);
//! - [`replica_conditions`]: which replicas are offline or on a bad disk (pure);
//! - [`disk_monitor`]: what a bad disk means for the replicas on it;
//! - [`frame_repair`]: repairing a log from other replicas;
//! - [`commit_announcer`]: announcing the last commit index to followers;
//! - [`leadership_log`]: log lines about the partitions that this broker has begun to lead;
//! - [`delay_log`]: log lines about the timeout for other brokers;
//! - [`service`]: handling the requests of other brokers;
//! - [`group_monitor`]: the task that monitors the groups;
//! - [`pass_schedule`]: how much that task does in each pass (pure);
//! - [`supervisor`]: starts and stops that task, and the heartbeats.

mod announcements;
mod commit_announcer;
mod compaction_progress;
mod delay_log;
mod disk_monitor;
mod elections;
mod frame_repair;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod group_monitor;
mod handle;
mod heartbeat;
mod in_sync;
mod leadership_log;
mod liveness;
mod outline;
mod pass_schedule;
mod registry;
mod replica_conditions;
mod rules;
mod service;
mod situation;
mod standing;
mod status;
mod supervisor;
#[cfg(test)]
mod tests;

pub use handle::{Cluster, ClusterOptions, ClusterTiming};
pub use registry::AssignmentValidity;
pub(crate) use registry::HostedReplica;
pub use replica_conditions::ReplicaCondition;

pub use crate::group_leaders::{GroupLeader, GroupLeaders};
pub(crate) use frame_repair::NoFrames;
