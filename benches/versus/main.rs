//! Compares Ottla with Apache Kafka: the same load, on the same machine, in the same run.
//!
//! Each scenario is measured with new brokers of each contender in turn, round by round, so that
//! changes in the machine's speed affect all of them; the table has the medians over the rounds.
//! The CPU time and the memory of the brokers are read from /proc, so that they do not include the
//! load generator, although it competes for the same cores. If there are several brokers, each has
//! a replica of everything, and their resource usage is added up.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod baseline;
mod brokers;
mod contender;
mod figures;
mod latencies;
mod load;
mod machine;
mod peer;
mod report;
mod scenario;
mod scenarios;
mod warm_up;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use brokers::ContenderBrokers;
use clap::{Parser, ValueEnum as _};
use contender::Contender;
use figures::{MeasuredFigures, VersusResults};
use ottla_tests::BrokerKind;
use ottla_tests::process::kill_all_on_panic;
use peer::PeerBroker;
use scenario::VersusScenario;

/// Ottla side by side with Apache Kafka, in the same run: throughput, latency, CPU and memory of
/// the brokers.
#[derive(Clone, Debug, Parser)]
struct VersusOptions {
    /// The scenarios; by default all except `idle-replicas`
    #[arg(value_enum)]
    scenarios: Vec<VersusScenario>,
    /// The contenders
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = Contender::USUAL)]
    contenders: Vec<Contender>,
    /// Also measure this Kafka-compatible broker, which runs on this machine, in the scenarios that need no
    /// settings, files or restarts. The topics `warm-up` and `measured` are created and deleted there
    #[arg(long, value_name = "HOST:PORT", requires = "peer_pid")]
    peer: Option<String>,
    /// The process id of that broker, for its CPU time and memory
    #[arg(long, value_name = "PID", requires = "peer")]
    peer_pid: Option<u32>,
    /// Also measure this other `ottla` program, with the settings of each contender that is Ottla
    #[arg(long, value_name = "PROGRAM")]
    before: Option<PathBuf>,
    /// The jar of org.apache.kafka:kafka-storage:4.4.0:test-fixtures; without it, Kafka takes no part in `tiering`
    #[arg(long, value_name = "JAR")]
    kafka_store_plugin: Option<PathBuf>,
    /// How often each contender is measured
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// The folder for the brokers' data; the system's temporary folder by default
    #[arg(long)]
    folder: Option<PathBuf>,
    /// The folder for the object store of `tiering`, best on another device; the system's temporary folder by default
    #[arg(long)]
    store_folder: Option<PathBuf>,
    /// Also write all figures as JSON to this file
    #[arg(long)]
    json: Option<PathBuf>,
    /// Instead, compare with this other `ottla` program: both run at the same time and take turns.
    /// Kafka takes no part, and an odd number of rounds is raised by one
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["scenarios", "json", "peer", "before"])]
    baseline: Option<PathBuf>,
}

impl VersusOptions {
    fn peer(&self) -> Option<PeerBroker> {
        Some(PeerBroker {
            address: self.peer.clone()?,
            process_id: self.peer_pid?,
        })
    }

    /// The chosen contenders, and those that other options add.
    fn all_contenders(&self) -> Vec<Contender> {
        let mut all = Vec::new();
        for &contender in &self.contenders {
            all.extend(contender.before().filter(|_| self.before.is_some()));
            all.push(contender);
        }
        all.extend(self.peer().map(|_| Contender::Peer));
        all
    }
}

fn main() -> ExitCode {
    kill_all_on_panic();
    match run(&VersusOptions::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &VersusOptions) -> Result<(), String> {
    if let Some(baseline) = &options.baseline {
        return runtime()?.block_on(baseline::compare(options, baseline));
    }
    let mut scenarios = options.scenarios.clone();
    if scenarios.is_empty() {
        let all = VersusScenario::value_variants().iter();
        scenarios.extend(all.filter(|it| **it != VersusScenario::IdleReplicas));
    }
    if let Some(peer) = options.peer() {
        runtime()?.block_on(peer.check())?;
    }
    let contenders = options.all_contenders();
    let mut results = VersusResults::default();
    for round in 1..=options.rounds {
        for &scenario in &scenarios {
            for &contender in &contenders {
                let lacks_plugin = scenario == VersusScenario::Tiering
                    && contender.kind() == Some(BrokerKind::Kafka)
                    && options.kafka_store_plugin.is_none();
                let is_too_large = scenario == VersusScenario::Failover20000
                    && contender.kind() == Some(BrokerKind::Kafka);
                if lacks_plugin
                    || is_too_large
                    || (contender == Contender::Peer && !scenario.suits_peer())
                {
                    continue;
                }
                let begun = Instant::now();
                let figures = measure(scenario, contender, options)?;
                let took = begun.elapsed().as_secs();
                println!("round {round}: {contender}, {took} s, {}", scenario.title());
                results.add(scenario, contender, figures);
            }
        }
    }
    println!("\n{}", machine::description(options));
    println!("{}", report::table(&results, &contenders));
    if let Some(path) = &options.json {
        let text = report::json(&results, options);
        std::fs::write(path, text)
            .map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        println!("all figures: {}", path.display());
    }
    Ok(())
}

fn measure(
    scenario: VersusScenario,
    contender: Contender,
    options: &VersusOptions,
) -> Result<MeasuredFigures, String> {
    let runtime = runtime()?;
    let mut brokers = ContenderBrokers::start(contender, scenario, options)?;
    let figures = runtime.block_on(scenario.measure(&mut brokers));
    if let (Contender::Peer, Some(peer)) = (contender, options.peer()) {
        runtime.block_on(peer.delete_topics())?;
    }
    figures.map_err(|error| format!("{contender}, {}: {error}", scenario.title()))
}

fn runtime() -> Result<tokio::runtime::Runtime, String> {
    tokio::runtime::Runtime::new().map_err(|error| format!("cannot start a runtime: {error}"))
}
