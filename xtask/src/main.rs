//! `cargo xtask`: the development commands of the project, the same for developers and CI.
//!
//! This file only lists the commands; each command is a module. None of them is needed to build or
//! run Ottla, and only `compat-setup` and `ecosystem` download anything except crates.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod bench;
mod book;
mod campaign;
mod compat;
mod conventions;
mod dependency_rules;
mod dist;
mod docker;
mod docs;
mod ecosystem;
mod fix;
mod link_order;
mod prove;
mod releases;
mod shared_build;
mod shell;
mod sim;
mod verify;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Development commands of Ottla.
///
/// Daily: `fix` before a commit, `verify` before a merge. `compat-setup`, once per machine,
/// installs what the suites in tests/ with Kafka's clients and tools need; without it they list
/// their cases as ignored. `sim` simulates whole clusters. `prove` and `bench` take long and are
/// not part of CI.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct XtaskCli {
    #[command(subcommand)]
    command: XtaskCommand,
}

#[derive(Subcommand)]
enum XtaskCommand {
    /// Check formatting, conventions, dependencies, licences and lints, and run the tests: what
    /// must pass before a merge
    Verify(verify::VerifyArgs),
    /// Apply the automatic fixes of clippy and rustfmt
    Fix,
    /// Download and compile what the compatibility suites need (Kafka's jars, Java, Python, Go, kcat)
    CompatSetup(compat::CompatSetupArgs),
    /// Regenerate the pages of the manual that come from the code: APIs, settings and metrics
    Docs(docs::DocsArgs),
    /// Build the manual as a searchable site, with mdBook
    Book,
    /// Build the image of docker/ and test it with a Docker engine: alone, and as a cluster with
    /// compose
    Docker(docker::DockerArgs),
    /// Build all files of a release: archives, Debian packages, wheels, npm packages, images, the Helm chart, licences and checksums
    Dist(dist::DistArgs),
    /// Update the list of functions that the linker puts together, so that an idle broker uses less memory
    LinkOrder,
    /// Run one of the long tests: shipped, crash, chaos, bulk-java, bulk-client, churn, members, fuzz and others
    Prove(prove::ProveArgs),
    /// Run all long tests that a release needs; a second call continues where the first has stopped
    Campaign(campaign::CampaignArgs),
    /// Install Debezium, Flink, Spark and other programs, and run each against three brokers
    Ecosystem(ecosystem::EcosystemArgs),
    /// Simulate clusters, each from its seed, and check the invariants
    Sim(sim::SimArgs),
    /// Run benchmarks, some side by side with Apache Kafka on this machine
    Bench(bench::BenchArgs),
}

fn main() -> ExitCode {
    let outcome = match XtaskCli::parse().command {
        XtaskCommand::Verify(arguments) => verify::run(&arguments),
        XtaskCommand::Fix => fix::run(),
        XtaskCommand::CompatSetup(arguments) => compat::run(&arguments),
        XtaskCommand::Docs(arguments) => docs::run(&arguments),
        XtaskCommand::Book => book::run(),
        XtaskCommand::Docker(arguments) => docker::run(&arguments),
        XtaskCommand::Dist(arguments) => dist::run(&arguments),
        XtaskCommand::LinkOrder => link_order::run(),
        XtaskCommand::Prove(arguments) => prove::run(&arguments),
        XtaskCommand::Campaign(arguments) => campaign::run(&arguments),
        XtaskCommand::Ecosystem(arguments) => ecosystem::run(&arguments),
        XtaskCommand::Sim(arguments) => sim::run(&arguments),
        XtaskCommand::Bench(arguments) => bench::run(&arguments),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}
