//! The subcommands of `ottla group`.

use clap::Subcommand;

use super::{dead_letters, delete, delete_offsets, describe, lag, list, reset_offsets};
use crate::failure::CommandError;

/// List, describe, reset and delete groups, show their lag, and manage dead letters
#[derive(Debug, Subcommand)]
pub(crate) enum GroupCommand {
    List(list::ListGroupsArgs),
    Describe(describe::DescribeGroupArgs),
    Lag(lag::GroupLagArgs),
    ResetOffsets(reset_offsets::ResetOffsetsArgs),
    DeleteOffsets(delete_offsets::DeleteOffsetsArgs),
    Delete(delete::DeleteGroupArgs),
    #[command(subcommand)]
    DeadLetters(dead_letters::DeadLettersCommand),
}

impl GroupCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            GroupCommand::List(list) => list.run().await,
            GroupCommand::Describe(describe) => describe.run().await,
            GroupCommand::Lag(lag) => lag.run().await,
            GroupCommand::ResetOffsets(reset) => reset.run().await,
            GroupCommand::DeleteOffsets(delete) => delete.run().await,
            GroupCommand::DeadLetters(command) => command.run().await,
            GroupCommand::Delete(delete) => delete.run().await,
        }
    }
}
