//! `cargo xtask sim`: simulates clusters, each from its seed.
//!
//! The simulator is `ottla-sim`, built with simulated I/O (`--cfg ottla_sim`) in a directory of its
//! own, so that the two builds do not invalidate each other. Each process runs one seed: the run
//! depends on nothing else.

mod pinned;
mod planted;
mod seeds;

use std::path::PathBuf;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;

use crate::shell::{self, CommandResult};

/// The flags for the simulated I/O, and for seeding tokio's own random choices.
const FLAGS: &str = "--cfg ottla_sim --cfg tokio_unstable";

/// The simulator's options for its workloads. The help of `--workload` describes them.
const WORKLOAD_OPTIONS: [&str; 17] = [
    "--workload=groups",
    "--workload=queue",
    "--workload=witness",
    "--workload=tiered",
    "--workload=backups",
    "--workload=lookups",
    "--workload=recovery",
    "--workload=power",
    "--workload=lasting",
    "--workload=placement",
    "--workload=jobs",
    "--workload=functions",
    "--workload=state",
    "--workload=captures",
    "--workload=links",
    "--workload=growth",
    "--workload=everything",
];

pub(crate) fn workloads() -> [&'static str; WORKLOAD_OPTIONS.len()] {
    WORKLOAD_OPTIONS.map(|it| it.trim_start_matches("--workload="))
}

fn workload_option(name: &str) -> Option<&'static str> {
    Some(WORKLOAD_OPTIONS[workloads().iter().position(|it| *it == name)?])
}

#[derive(Args)]
pub(crate) struct SimArgs {
    /// Run only this seed, with its log lines
    #[arg(long, conflicts_with_all = ["seeds", "first"])]
    seed: Option<u64>,
    /// The level of the log lines
    #[arg(long, default_value = "info", requires = "seed", value_parser = ["error", "warn", "info", "debug", "trace"])]
    show: String,
    /// The number of consecutive seeds; with a planted fault, the most that are tried for each
    #[arg(long, default_value_t = 10)]
    seeds: u64,
    /// The first seed; a new one each time by default
    #[arg(long)]
    first: Option<u64>,
    /// Test transactions in all runs
    #[arg(long)]
    bank: bool,
    /// `groups`: short runs with only a consumer or streams group, and faults of its coordinator;
    /// `queue`: the same with a share group and its dead letters; `witness`: ordinary runs in which partitions
    /// have two replicas and a witness; `tiered`: short runs with a tiered topic, clones and a restore;
    /// `backups`: short runs with topics that are backed up to the object store, and a restore;
    /// `lookups`: short runs with lookups of keys in a compacted topic and a tiered one;
    /// `recovery`: short runs with copies of brokers, moves, lost majorities and stalled disks; `power`: short runs
    /// with power cuts while records are only in write-ahead logs; `lasting`: a fault stays while new clients work;
    /// `placement`: the balancer with a full disk and a broker that never returns;
    /// `jobs`: short runs with delayed records, retries and
    /// expected offsets; `functions`: short runs with a function and a push subscription; `state`: the same with a stateful function;
    /// `captures`: short runs with a capture and a failing store; `links`: two clusters with a failover or switchovers;
    /// `growth`: a topic that grows while a group reads it; `everything`: all features at once, with a standby cluster
    #[arg(long, conflicts_with_all = ["bank", "pinned"], value_parser = workloads())]
    workload: Option<String>,
    /// Compute the trace of a run from everything that is sent and no log lines, to compare it with
    /// that of another commit
    #[arg(long, conflicts_with = "planted")]
    traffic: bool,
    /// Plant a fault in the broker, or `all` one after the other, and check that the simulator
    /// finds it
    #[arg(long, conflicts_with = "bank")]
    planted: Option<String>,
    /// Run the seeds of tests/seeds.tsv, each of which has found a fault
    #[arg(long, conflicts_with_all = ["seed", "seeds", "first", "bank", "planted"])]
    pinned: bool,
    /// Run the tests of the simulator itself
    #[arg(long, exclusive = true)]
    tests: bool,
    /// Build like a release, without debug assertions: takes longer to build, and runs quicker
    #[arg(long)]
    release: bool,
}

/// Builds the simulator and runs it.
pub(crate) fn run(arguments: &SimArgs) -> CommandResult {
    if arguments.tests {
        return test();
    }
    let program = build(if arguments.release { "release" } else { "sim" })?;
    if let Some(seed) = arguments.seed {
        let mut command = shell::command(program);
        command.arg(seed.to_string()).args(&arguments.planted);
        command.args(simulator_options(arguments));
        return shell::run(command.arg(&arguments.show));
    }
    let first = || arguments.first.unwrap_or_else(new_seed);
    let seeds = arguments.seeds;
    let options = simulator_options(arguments);
    match &arguments.planted {
        Some(planted) => planted::find(&program, planted, first(), seeds, &options),
        None if arguments.pinned => seeds::run_all(&program, &pinned::runs(&options)?),
        None => seeds::run_all(&program, &seeds::consecutive(first(), seeds, &options)),
    }
}

/// A seed that was most likely never used before. It is printed, so that the run can be repeated.
pub(crate) fn new_seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let seed = now.map_or(0, |since| since.as_secs());
    println!("new seed: {seed}");
    seed
}

/// The options for the simulator.
fn simulator_options(arguments: &SimArgs) -> Vec<&'static str> {
    let mut simulator_options = Vec::new();
    if arguments.bank {
        simulator_options.push("--bank");
    }
    simulator_options.extend(arguments.workload.as_deref().and_then(workload_option));
    if arguments.traffic {
        simulator_options.push("--traffic");
    }
    simulator_options
}

/// Lints the code that only the simulator builds. With the profile of the simulator's build, both
/// use the same macros and C libraries.
pub(crate) fn lint() -> CommandResult {
    shell::run(cargo("clippy", "sim")?.args(["--all-targets", "--", "-D", "warnings"]))
}

/// Runs the tests that `cargo test` skips, because they need simulated I/O.
pub(crate) fn test() -> CommandResult {
    shell::run(cargo("test", "sim")?.args(["--test", "replay", "--lib"]))
}

fn build(profile: &str) -> CommandResult<PathBuf> {
    shell::run(&mut cargo("build", profile)?)?;
    Ok(directory()?.join(profile).join("ottla-sim"))
}

fn cargo(command: &str, profile: &str) -> CommandResult<Command> {
    let mut cargo = shell::cargo();
    let more = std::env::var("RUSTFLAGS").unwrap_or_default();
    cargo
        .args([command, "--profile", profile])
        .args(["--package", "ottla-sim", "--target-dir"])
        .arg(directory()?)
        .env_remove("CARGO_BUILD_TARGET") // it would change the path of the program
        .env("RUSTFLAGS", format!("{more} {FLAGS}").trim_start());
    Ok(cargo)
}

/// The simulator's build directory.
fn directory() -> CommandResult<PathBuf> {
    Ok(shell::target_directory()?.join("sim"))
}
