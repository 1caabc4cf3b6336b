//! The program `long-tests`, with a subcommand for each test that is not part of a suite.
//!
//! `cargo xtask prove` and `cargo xtask docker` build what these tests need, and start them. The
//! directories `capture` and `everything` contain long tests in Python, which have their own scripts.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod bulk;
mod churn;
mod docker;
mod kubernetes;
mod queues;
mod rolls;
mod upgrade_recipe;

/// The modules that the recipe shares with the suite `upgrade`, under the path that they have there.
#[path = "../product"]
#[allow(dead_code, reason = "the recipe writes, the test reads")]
mod product {
    pub(crate) mod upgrade {
        mod contents;
        pub(crate) mod features;
        mod ledger;
        pub(crate) mod place;
        mod schemas;
        mod tiered;
    }
}

use std::process::ExitCode;

use clap::Parser;
use ottla_tests::process::kill_all_on_panic;

/// The long tests of Ottla.
#[derive(Parser)]
#[command(name = "long-tests")]
enum LongTest {
    /// Produce much data and read it back
    #[command(subcommand)]
    Bulk(bulk::Generator),
    /// Test groups whose members come and go
    Churn(churn::ChurnOptions),
    /// Test the image of Ottla with a Docker engine
    Docker(docker::DockerTestOptions),
    /// Test the Helm chart on the Kubernetes node that runs this program
    Kubernetes(kubernetes::KubernetesOptions),
    /// Test share groups
    #[command(subcommand)]
    Queues(queues::QueueTest),
    /// Roll and delete the segments of a busy partition all the time
    Rolls(rolls::RollsOptions),
    /// Write the archives for the upgrade tests
    UpgradeRecipe(upgrade_recipe::RecipeOptions),
}

fn main() -> ExitCode {
    match run(LongTest::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn run(test: LongTest) -> Result<(), String> {
    // The test of the image removes its containers while it unwinds, so its engine must keep running.
    if !matches!(test, LongTest::Docker(_)) {
        kill_all_on_panic();
    }
    match test {
        LongTest::Bulk(generator) => bulk::run(&generator),
        LongTest::Churn(options) => churn::run(&options),
        LongTest::Docker(options) => docker::run(options),
        LongTest::Kubernetes(options) => {
            kubernetes::run(&options);
            Ok(())
        }
        LongTest::Queues(test) => queues::run(&test),
        LongTest::Rolls(options) => rolls::run(&options),
        LongTest::UpgradeRecipe(options) => {
            upgrade_recipe::run(&options);
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_subcommands_and_their_options_do_not_conflict() {
        LongTest::command().debug_assert();
    }
}
