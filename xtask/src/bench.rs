//! `cargo xtask bench`: benchmarks, with an optimised build. Not part of CI.
//!
//! This file has only the command lines; the programs are in `ottla-benches`, except for two scripts in tests/long.

mod chart;
mod figures;
mod pages;
mod published;
mod rates_chart;

use std::process::Command;

use clap::{Args, Subcommand};

use crate::shell::{self, CommandResult};

#[derive(Args)]
pub(crate) struct BenchArgs {
    #[command(subcommand)]
    measurement: Measurement,
}

#[derive(Subcommand)]
enum Measurement {
    /// The benchmarks of the manual, all with one program; a second call continues where the first has stopped
    All(published::PublishedArgs),
    /// Write the tables and the chart of the manual from the results of `all`
    Pages,
    /// Three brokers of which one is killed, paused or hands over: until the next acknowledged write; and
    /// 1,000 topics with three replicas
    Cluster {
        /// Options of the program; see `-- --help`
        #[arg(last = true)]
        options: Vec<String>,
    },
    /// The least that producing, consuming and a synced append cost on this machine, without a broker
    Floors {
        /// Options of the program; see `-- --help`
        #[arg(last = true)]
        options: Vec<String>,
    },
    /// Instructions that the broker runs for one request of a kind, counted by callgrind
    Instructions {
        /// Options of the program; see `-- --help`
        #[arg(last = true)]
        options: Vec<String>,
    },
    /// A link from Apache Kafka, beside MirrorMaker 2: copy or memory
    Links {
        /// Options of the program; see `-- --help`
        #[arg(allow_hyphen_values = true)]
        options: Vec<String>,
    },
    /// Lookups by key on one broker, beside plain fetches and plain producing: reading or producing
    Lookups {
        /// Options of the program; see `-- --help`
        #[arg(allow_hyphen_values = true)]
        options: Vec<String>,
    },
    /// Brokers with tens of thousands of partitions or with many threads, optionally beside another program
    Scale {
        /// Options of the program; see `-- --help`
        #[arg(last = true)]
        options: Vec<String>,
    },
    /// Delayed records and expected offsets on three brokers: lateness, pending or conditional
    Timers {
        /// Options of the program; see `-- --help`
        options: Vec<String>,
    },
    /// Throughput, latency, CPU and memory beside Apache Kafka, in the same run; one broker and three
    Versus {
        /// Options of the program; see `-- --help`
        #[arg(last = true)]
        options: Vec<String>,
    },
}

/// Builds for release and runs the benchmark, which builds the broker if it has to.
pub(crate) fn run(arguments: &BenchArgs) -> CommandResult {
    let (program, options) = match &arguments.measurement {
        Measurement::All(arguments) => return published::run(arguments),
        Measurement::Pages => return pages::write(),
        Measurement::Cluster { options } => ("cluster", options),
        Measurement::Floors { options } => ("floors", options),
        Measurement::Instructions { options } => ("instructions", options),
        Measurement::Links { options } => ("links", options),
        Measurement::Lookups { options } => ("lookups", options),
        Measurement::Scale { options } => ("scale", options),
        Measurement::Timers { options } => ("timers", options),
        Measurement::Versus { options } => ("versus", options),
    };
    shell::run(command_of(program)?.args(options))
}

fn command_of(program: &str) -> CommandResult<Command> {
    let mut command = shell::cargo();
    match program {
        "capture" | "store_backups" => {
            let script = format!("tests/long/{program}/run");
            return Ok(shell::command(shell::root().join(script)));
        }
        "links" | "lookups" | "scale" | "timers" => {
            command.env("OTTLA_BIN", shell::broker_under_test()?);
        }
        _ => {}
    }
    command
        .args(["run", "--release", "--package", "ottla-benches"])
        .args(["--bin", program, "--"]);
    Ok(command)
}
