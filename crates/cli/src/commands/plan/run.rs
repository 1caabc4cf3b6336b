//! The subcommands of `ottla plan`.

use clap::Subcommand;

use super::{capacity, failure, partitions};
use crate::failure::CommandError;

/// Estimate the required capacity, the impact of a broker failure, or the number of partitions for a topic
#[derive(Debug, Subcommand)]
pub(crate) enum PlanCommand {
    Capacity(capacity::PlanCapacityArgs),
    Failure(failure::PlanFailureArgs),
    Partitions(partitions::PlanPartitionsArgs),
}

impl PlanCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            PlanCommand::Capacity(capacity) => capacity.run().await,
            PlanCommand::Failure(failure) => failure.run().await,
            PlanCommand::Partitions(partitions) => partitions.run().await,
        }
    }
}
