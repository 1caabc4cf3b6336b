//! `ottla partition`: [`run`] has the subcommands, [`moves`] carries reassignments out, [`throttle`] limits their rate,
//! and the pure [`replica_plan`] chooses the replicas for another replication factor.

pub(super) mod moves;
pub(super) mod replica_plan;
mod run;
mod throttle;

pub(crate) use run::PartitionCommand;
