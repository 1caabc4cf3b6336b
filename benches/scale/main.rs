//! Measures what grows with the size of a cluster, beside another Ottla program if one is given.
//!
//! Most figures are CPU time or memory, which other work on the machine affects least. This is not a test: the results are only
//! printed.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod metadata;
mod replicas;
mod rig;
mod threads;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, ValueEnum};
use ottla_tests::process::kill_all_on_panic;

use rig::{Outcome, Program};

/// Brokers with many partitions or many threads.
#[derive(Debug, Parser)]
struct ScaleOptions {
    /// What is measured; all by default
    #[arg(long, value_enum, value_delimiter = ',')]
    parts: Vec<Scenario>,
    /// Another program to measure, such as that of an earlier release
    #[arg(long)]
    baseline: Option<PathBuf>,
    /// Divides all numbers of partitions, for a quick run
    #[arg(long, default_value_t = 1)]
    divisor: usize,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Scenario {
    /// One broker with 50,000 idle partitions: its CPU time, stop and start
    Idle,
    /// Three brokers with 20,000 partitions: their memory, and the death of one
    Failover,
    /// Deleting 2,000 and 20,000 replicas
    Deletion,
    /// One change of metadata with 20,000 and a million partitions
    Changes,
    /// A Produce request behind 200 requests for all metadata
    Listing,
    /// Balancing empty partitions onto a fourth broker
    Moves,
    /// The busiest thread or connection of brokers with eight worker threads
    Threads,
}

#[tokio::main]
async fn main() -> ExitCode {
    kill_all_on_panic();
    let options = ScaleOptions::parse();
    let parts = match &options.parts[..] {
        [] => Scenario::value_variants(),
        parts => parts,
    };
    let mut status = ExitCode::SUCCESS;
    for part in parts {
        for path in options.baseline.iter().cloned().map(Some).chain([None]) {
            let program = Program {
                path,
                divisor: options.divisor,
            };
            if let Err(error) = measure(*part, &program).await {
                println!("{}\t{part:?} has failed: {error}", program.name());
                if program.path.is_none() {
                    status = ExitCode::FAILURE;
                }
            }
        }
    }
    status
}

async fn measure(part: Scenario, program: &Program) -> Outcome {
    match part {
        Scenario::Idle => replicas::idle(program).await,
        Scenario::Failover => replicas::failover(program).await,
        Scenario::Deletion => replicas::deletion(program).await,
        Scenario::Changes => metadata::changes(program).await,
        Scenario::Listing => metadata::listing(program).await,
        Scenario::Moves => replicas::moves(program).await,
        Scenario::Threads => threads::busiest(program).await,
    }
}
