//! Groups whose members come and go. Run manually, not by CI.

mod crowd;
mod faults;
mod group;
mod history;
mod judge;
mod migration;
mod stage;

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use ottla_tests::BrokerKind;
use ottla_tests::group_member::MemberKind;

use crate::churn::stage::run_side_by_side;

#[derive(Args)]
pub(crate) struct ChurnOptions {
    #[command(subcommand)]
    test: Test,
    /// How long the test runs
    #[arg(long, global = true, default_value_t = 10)]
    minutes: u64,
    /// Seed of who leaves when, and how
    #[arg(long, global = true, default_value_t = 1)]
    seed: u64,
    /// Test Apache Kafka instead
    #[arg(long, global = true)]
    kafka: bool,
}

#[derive(Subcommand)]
enum Test {
    /// Many consumers of one classic group join, leave and die
    Crowd(crowd::CrowdOptions),
    /// Members that read and commit are killed, paused, join and leave
    Members {
        /// A group for each of these, side by side; all by default
        kinds: Vec<MemberKind>,
    },
    /// Groups change from the classic protocol to the consumer protocol and back
    Migration,
}

pub(crate) fn run(options: &ChurnOptions) -> Result<(), String> {
    let broker = if options.kafka {
        BrokerKind::Kafka
    } else {
        BrokerKind::Ottla
    };
    let (time, seed) = (Duration::from_secs(options.minutes * 60), options.seed);
    match &options.test {
        Test::Crowd(crowd) => crowd::run(broker, crowd, time, seed),
        Test::Members { kinds } => {
            let mut chosen = MemberKind::value_variants().to_vec();
            chosen.retain(|kind| kinds.is_empty() || kinds.contains(kind));
            run_side_by_side(broker, &chosen, |group, kind| {
                faults::run(group, kind, time, seed)
            })
        }
        Test::Migration => run_side_by_side(broker, &migration::KINDS, |group, kind| {
            migration::run(group, kind, time)
        }),
    }
}
