//! The partitions that this node has replicas of.
//!
//! Their table follows the metadata: a task applies the changes that the planner derives from each new image, and
//! opens, configures and deletes replicas. Changes of one topic are applied in order, those of different topics
//! concurrently. A replica that cannot be opened is offline, with one log line; the others are not affected. If the
//! only reason was a full disk, it is opened when there is free space again, as is a replica whose group stopped
//! because a full disk left its log half changed. The replicas of a log directory that fails are closed, and stay offline.
//!
//! - [`replica_manager`]: the replicas, and the changes to each;
//! - [`plan_task`]: the task;
//! - [`log_mover`]: moves of logs between this node's directories; [`disk_balancer`]: the automatic ones;
//! - [`copy_meter`]: the progress of the new replicas of the partitions that are led here.

pub(crate) mod committed;
mod copy_meter;
mod disk_balancer;
mod log_mover;
mod plan_task;
mod replica_manager;
#[cfg(test)]
mod tests;

pub use copy_meter::CopyMeter;
pub(crate) use disk_balancer::measure_disk;
pub use log_mover::{LogMove, LogMover};
pub use plan_task::PlanSender;
pub use replica_manager::replica_keys;
pub use replica_manager::{
    OpenReplica, PartitionId, ReplicaManager, ReplicaUnavailable, ResolveSettings, UsageCursor,
    UsedReplicas,
};
