//! Long tests of share groups. Run manually, not by CI.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod judge;
mod redrive;
mod workers;

use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use ottla_tests::process::kill_all_on_panic;

/// Long tests of share groups.
#[derive(Parser)]
enum QueueTest {
    /// Workers misbehave, are killed and paused, while brokers are killed
    Workers {
        /// How long the faults go on
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults
        #[arg(long, default_value_t = 1)]
        seed: u64,
    },
    /// A redrive is killed half way and run again
    Redrive {
        /// How many dead letters there are
        #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(i32).range(100..))]
        letters: i32,
    },
}

fn main() -> ExitCode {
    kill_all_on_panic();
    let outcome = match QueueTest::parse() {
        QueueTest::Workers { minutes, seed } => {
            workers::run(Duration::from_secs(minutes * 60), seed)
        }
        QueueTest::Redrive { letters } => redrive::run(letters),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}
