//! Long tests of share groups. Run manually, not by CI.

mod judge;
mod redrive;
mod workers;

use std::time::Duration;

use clap::Subcommand;

#[derive(Subcommand)]
pub(crate) enum QueueTest {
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

pub(crate) fn run(test: &QueueTest) -> Result<(), String> {
    match *test {
        QueueTest::Workers { minutes, seed } => {
            workers::run(Duration::from_secs(minutes * 60), seed)
        }
        QueueTest::Redrive { letters } => redrive::run(letters),
    }
}
