//! The subcommands of `ottla recover`.

use clap::Subcommand;

use super::{copy, majority, partition};
use crate::failure::CommandError;

/// Recover from the permanent loss of disks, or start a separate cluster from copied log directories
#[derive(Debug, Subcommand)]
pub(crate) enum RecoverCommand {
    Majority(majority::MajorityArgs),
    Partition(partition::PartitionArgs),
    Copy(copy::CopyArgs),
}

impl RecoverCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            RecoverCommand::Majority(majority) => majority.run().await,
            RecoverCommand::Partition(partition) => partition.run().await,
            RecoverCommand::Copy(copy) => copy.run(),
        }
    }
}
