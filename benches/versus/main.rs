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
mod compiler;
mod contender;
mod figures;
mod latencies;
mod load;
mod machine;
mod options;
mod peer;
mod report;
mod scenario;
mod scenarios;
mod store_settings;
mod warm_up;

use std::process::ExitCode;
use std::time::Instant;

use brokers::ContenderBrokers;
use clap::{Parser as _, ValueEnum as _};
use contender::Contender;
use figures::{MeasuredFigures, VersusResults};
use options::VersusOptions;
use ottla_tests::BrokerKind;
use ottla_tests::process::kill_all_on_panic;
use scenario::VersusScenario;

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
    // A peer listens in the machine's own network.
    if options.peer().is_none() {
        ottla_benches::network::use_reno();
    }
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
    let figures = runtime.block_on(scenarios::dispatch::measure(scenario, &mut brokers));
    if let (Contender::Peer, Some(peer)) = (contender, options.peer()) {
        runtime.block_on(peer.delete_topics())?;
    }
    figures.map_err(|error| format!("{contender}, {}: {error}", scenario.title()))
}

fn runtime() -> Result<tokio::runtime::Runtime, String> {
    tokio::runtime::Runtime::new().map_err(|error| format!("cannot start a runtime: {error}"))
}
