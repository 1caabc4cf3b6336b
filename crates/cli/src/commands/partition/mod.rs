//! `ottla partition`: [`run`] has the subcommands, [`moves`] carries reassignments out, [`progress`] follows them, and
//! [`throttle`] limits their rate.

pub(super) mod moves;
pub(super) mod progress;
mod run;
mod throttle;

pub(crate) use run::PartitionCommand;
