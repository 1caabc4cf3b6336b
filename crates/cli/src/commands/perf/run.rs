//! The subcommands of `ottla perf`.

use clap::Subcommand;

use super::{consume, e2e, produce};
use crate::failure::CommandError;
use crate::version::unoptimized_warning;

/// Run a load test against a cluster and measure throughput and latency
#[derive(Debug, Subcommand)]
pub(crate) enum PerfCommand {
    Produce(produce::PerfProduceArgs),
    Consume(consume::PerfConsumeArgs),
    E2e(e2e::PerfE2eArgs),
}

impl PerfCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        if let Some(warning) = unoptimized_warning() {
            message!("{warning}.");
        }
        match self {
            PerfCommand::Produce(produce) => produce.run().await,
            PerfCommand::Consume(consume) => consume.run().await,
            PerfCommand::E2e(e2e) => e2e.run().await,
        }
    }
}
