//! Where replicas belong: a pure planner for the balancer, and for the commands that choose brokers.
//!
//! - `model`: the brokers with their disks, the partitions with their load, and what a move changes;
//! - `rule`: which broker gets a new replica, and whether it has room;
//! - `input`: the model of a cluster, from its metadata and its brokers' reports;
//! - `goals`: which move comes next, and why; `disk_goals`: the goals about disk space, also for the disks of one broker;
//! - `outages`: which brokers count as dead.

mod disk_goals;
mod goals;
mod input;
mod model;
mod outages;
mod rule;
#[cfg(test)]
mod tests;

pub use disk_goals::plan_log_move;
pub use goals::{PlannedMove, plan_balance};
pub use input::BalanceInput;
pub use model::{BrokerModel, ClusterModel, DiskModel, PartitionLoad, PartitionModel};
pub use outages::{BrokerOutages, OutageState};
pub use rule::PlacementFailure;
