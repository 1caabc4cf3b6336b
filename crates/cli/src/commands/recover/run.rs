//! `ottla recover` and its subcommands.

use clap::{Args, Subcommand};

use super::{advisor, copy, majority, partition};
use crate::failure::CommandError;

/// Show what is unavailable and each way back, or recover from the permanent loss of disks
///
/// Without a subcommand, this changes nothing. It shows what waiting, the surviving replicas, the object store and a standby
/// cluster would each lose, and the command for each.
#[derive(Args, Debug)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  ottla recover
  ottla recover partition --all --dry-run"
)]
pub(crate) struct RecoverArgs {
    #[command(subcommand)]
    command: Option<RecoverCommand>,

    #[command(flatten)]
    advisor: advisor::AdvisorArgs,
}

#[derive(Debug, Subcommand)]
enum RecoverCommand {
    Majority(majority::MajorityArgs),
    Partition(partition::PartitionArgs),
    Copy(copy::CopyArgs),
}

impl RecoverArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self.command {
            None => Box::pin(self.advisor.run()).await,
            Some(RecoverCommand::Majority(majority)) => majority.run().await,
            Some(RecoverCommand::Partition(partition)) => partition.run().await,
            Some(RecoverCommand::Copy(copy)) => copy.run(),
        }
    }
}
