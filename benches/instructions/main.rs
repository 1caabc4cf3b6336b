//! Counts the instructions, allocations and system calls of the broker for a request: numbers that hardly
//! depend on the load of the machine.
//!
//! The broker runs under each tool once with `count` requests and once with twice as many; the
//! difference between the two runs is the cost of the requests. Only one request is in flight at a
//! time, so that requests are never combined. Callgrind does not count the start, the set-up or the stop, whose cost varies
//! by more than that of all the requests.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod acls;
mod requests;
mod tenants;
mod tool;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum as _};
use ottla_tests::broker::LaunchOptions;
use ottla_tests::process::kill_all_on_panic;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, wait};
use requests::CountedRequest;
use tool::{CountingTool, allocations};

/// How many instructions and allocations the broker needs for one request of a kind, counted by callgrind (of valgrind)
#[derive(Debug, Parser)]
struct InstructionsOptions {
    /// Which kinds; all by default
    #[arg(value_enum)]
    requests: Vec<CountedRequest>,
    /// How many in the shorter run
    #[arg(long, default_value_t = 1_000)]
    count: u32,
    /// When an acknowledged record is safe: fsync or async
    #[arg(long, default_value = "fsync")]
    flush: String,
    /// Ask for permission with this many ACLs, each for another topic; without authorization by default
    #[arg(long)]
    acls: Option<usize>,
    /// Define this many tenants, of which the client is a member of one; it needs --acls
    #[arg(long, requires = "acls", default_value_t = 0)]
    tenants: usize,
    /// Also count system calls, by strace
    #[arg(long)]
    system_calls: bool,
    /// Fail if a kind needs more allocations than its budget; on an idle machine, since timers add to them
    #[arg(long)]
    check: bool,
    /// Keep the profile of each kind's longer run in this folder, for callgrind_annotate
    #[arg(long)]
    keep: Option<PathBuf>,
}

fn main() -> ExitCode {
    kill_all_on_panic();
    match run(&InstructionsOptions::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("error: {failure}");
            ExitCode::FAILURE
        }
    }
}

fn run(options: &InstructionsOptions) -> Result<(), String> {
    let all = match options.requests.as_slice() {
        [] => CountedRequest::value_variants(),
        some => some,
    };
    println!("instructions a request, ottla.flush={}", options.flush);
    let mut over_budget = Vec::new();
    for request in all {
        let directory = tempfile::tempdir();
        let directory = directory.map_err(|error| format!("no temporary folder: {error}"))?;
        // The broker runs in another directory.
        let kept = std::path::absolute(options.keep.as_deref().unwrap_or(directory.path()));
        let kept = kept.map_err(|error| format!("--keep: {error}"))?;
        let reports = |tool, name: String| -> Result<[String; 2], String> {
            let (few, many) = (
                directory.path().join(format!("few-{name}")),
                kept.join(name),
            );
            Ok([
                report(tool, *request, options.count, &few, options)?,
                report(tool, *request, 2 * options.count, &many, options)?,
            ])
        };
        let each =
            |[few, many]: [u64; 2]| many.saturating_sub(few) as f64 / f64::from(options.count);
        let total = |tool: CountingTool, reports: [String; 2]| {
            each(reports.map(|it| tool.total(&it).unwrap_or(0)))
        };
        let profiles = reports(CountingTool::Callgrind, request.name())?;
        let allocated = each(profiles.each_ref().map(|it| allocations(it)));
        println!(
            "{:>10.0}  {}",
            total(CountingTool::Callgrind, profiles),
            request.title()
        );
        println!("{allocated:>10.1}    allocations");
        let budget = request.allocations_max(options.flush == "fsync");
        if options.check && allocated > f64::from(budget) {
            over_budget.push(format!("{} ({budget})", request.name()));
        }
        if options.system_calls {
            let calls = reports(CountingTool::Strace, request.name() + ".strace")?;
            println!(
                "{:>10.1}    system calls",
                total(CountingTool::Strace, calls)
            );
        }
    }
    if over_budget.is_empty() {
        Ok(())
    } else {
        Err(format!(
            "more allocations than the budget: {}; find them with --keep and callgrind_annotate",
            over_budget.join(", ")
        ))
    }
}

/// A tool's report on a broker process that handles `count` requests.
fn report(
    tool: CountingTool,
    request: CountedRequest,
    count: u32,
    profile: &Path,
    options: &InstructionsOptions,
) -> Result<String, String> {
    let settings = BrokerSettings {
        launch: LaunchOptions {
            command_prefix: tool.command_prefix(profile),
            ..LaunchOptions::default()
        },
        ..BrokerSettings::default()
    };
    let mut settings = settings.with("ottla.flush", &options.flush);
    if options.acls.is_some() {
        settings = settings
            .with(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            )
            .with("allow.everyone.if.no.acl.found", "true");
    }
    let mut broker = BrokerProcess::start(BrokerKind::Ottla, settings)?;
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|error| format!("cannot start a runtime: {error}"))?;
    runtime.block_on(async {
        acls::create(&broker, options.acls.unwrap_or_default()).await;
        tenants::create(&broker, options.tenants).await;
        let client = request.prepare(&broker).await;
        tool.switch(broker.process_id(), true)?;
        request.send(&client, count).await;
        tool.switch(broker.process_id(), false)
    })?;
    let ended = broker.terminate()?;
    if !ended.success() {
        return Err(format!(
            "the broker ended with {ended}:\n{}",
            broker.log_tail()
        ));
    }
    // strace outlives the broker
    let complete = || {
        std::fs::read_to_string(profile)
            .ok()
            .filter(|it| tool.total(it).is_some())
    };
    wait::poll(Duration::from_secs(10), complete)
        .ok_or_else(|| format!("{} has no sum", profile.display()))
}
