//! `cargo xtask prove`: the long tests, with an optimised build. Not part of CI.
//!
//! This file has only the command lines; the suites and programs are `crash`, `chaos`, `bulk`, `churn`,
//! `frameworks`, `queues` and `rolls` of `ottla-tests`, the random runs of the coordinator, and the fuzz
//! targets. Each run, good or bad, adds a line to [`results`](crate::results).

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::results::{new_seed, run_and_record};
use crate::shell::{self, CommandResult};

const FUZZ_TARGETS: [&str; 11] = [
    "frame_and_header",
    "request_body",
    "record_batch",
    "decompression",
    "greeting",
    "jaas",
    "key_stores",
    "certificates",
    "kerberos",
    "http_inputs",
    "schemas",
];

/// The faults that the chaos test can inject.
const NEMESES: [&str; 12] = [
    "kill",
    "power-cut",
    "pause",
    "partition",
    "slow-disk",
    "full-disk",
    "failing-disk",
    "clock",
    "rot",
    "crowded",
    "store",
    "mixed",
];

#[derive(Args)]
pub(crate) struct ProveArgs {
    #[command(subcommand)]
    test: LongTest,
}

#[derive(Subcommand)]
enum LongTest {
    /// Kill a broker with kill -9 at random points during produce; no acknowledged record may be
    /// lost or duplicated, no offset missing
    Crash {
        /// How often the broker is killed
        #[arg(long, default_value_t = 50)]
        rounds: u32,
        /// Seed of the kill times and payloads; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill each of three brokers with kill -9 in turn, then restart them one by one, under load
    /// and with a group of Java consumers: no acknowledged record may be lost or duplicated, no
    /// offset missing, no committed offset lost
    Cluster {
        /// How often a broker is stopped, each way
        #[arg(long, default_value_t = 50)]
        rounds: u32,
        /// Seed of the times and payloads; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Inject faults into three brokers while clients write and read, and check what the clients
    /// observed; some faults need root, and the program is built with fail points
    Chaos {
        /// How long faults are injected
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// The faults to inject
        #[arg(long, default_value = "mixed", value_parser = NEMESES)]
        nemesis: String,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Fill a topic with Kafka's producer-perf-test and count it back with the Java consumer
    BulkJava(BulkArgs),
    /// Fill a topic with Ottla's client and seeded payloads; a Java consumer must compute the same
    /// checksums
    BulkClient(BulkArgs),
    /// Let a hundred Java consumers of one group join, leave and be killed at random
    Churn {
        /// How long members join and leave
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of who leaves when, and how; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill, pause, add and remove members of groups that read and commit, with a group for each
    /// client and protocol: no partition may be owned twice or unowned for too long, no committed
    /// offset lost
    Members {
        /// How long members are disturbed
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
        /// Only these, side by side: java-eager, java-cooperative, java-consumer, franz-go,
        /// librdkafka, streams-classic, streams
        kinds: Vec<String>,
    },
    /// Restart Java consumers one by one from the classic protocol to the consumer protocol and
    /// back, under load: records have to be read in each second, and none skipped
    Migration {
        /// How long the change is repeated
        #[arg(long, default_value_t = 3)]
        minutes: u64,
    },
    /// Count words with Kafka Streams, exactly once and with the streams protocol, while instances
    /// and brokers are killed: the counts have to equal the input
    WordCount {
        /// How long input is written
        #[arg(long, default_value_t = 5)]
        minutes: u32,
    },
    /// Let fifty Java workers of a share group misbehave, kill and pause them, and kill brokers: each
    /// record has to be accepted or a dead letter, and none may come back after its acceptance
    Queue {
        /// How long the faults go on
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Seed of the faults; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Kill a redrive of dead letters half way and run it again: each record has to be written once
    Redrive {
        /// How many dead letters there are
        #[arg(long, default_value_t = 100_000)]
        letters: u32,
    },
    /// Roll and delete the segments of a busy partition while consumers and followers read it; no
    /// resources may leak
    Rolls {
        /// How many segments are rolled
        #[arg(long, default_value_t = 500)]
        rolls: u32,
    },
    /// Take the state machine of groups through random steps, with changes of leadership; replaying
    /// the log must result in the same state each time
    Groups {
        /// The number of steps
        #[arg(long, default_value_t = 1_000_000)]
        steps: u64,
        /// Seed of the first run; a new one each time by default
        #[arg(long)]
        seed: Option<u64>,
    },
    /// Run the fuzz targets one after the other (needs nightly Rust and cargo-fuzz)
    Fuzz {
        /// How long each target runs
        #[arg(long, default_value_t = 10)]
        minutes: u64,
        /// Only these targets
        #[arg(value_parser = FUZZ_TARGETS)]
        targets: Vec<String>,
    },
}

#[derive(Args)]
struct BulkArgs {
    /// How much to produce, in GiB
    #[arg(long, default_value_t = 10.0)]
    gib: f64,
    /// More options of the program; see `-- --help`
    #[arg(last = true)]
    more: Vec<String>,
}

/// Builds what is needed for release, runs the test and records the result.
pub(crate) fn run(arguments: &ProveArgs) -> CommandResult {
    match &arguments.test {
        LongTest::Crash { rounds, seed } => crash(
            "crash",
            "crash::sigkill_loses",
            *rounds,
            seed.unwrap_or_else(new_seed),
        ),
        LongTest::Cluster { rounds, seed } => crash(
            "cluster",
            "of_three_brokers_loses",
            *rounds,
            seed.unwrap_or_else(new_seed),
        ),
        LongTest::Chaos {
            minutes,
            nemesis,
            seed,
        } => chaos(*minutes, nemesis, seed.unwrap_or_else(new_seed)),
        LongTest::BulkJava(bulk) => run_bulk("java", bulk),
        LongTest::BulkClient(bulk) => run_bulk("client", bulk),
        LongTest::Churn { minutes, seed } => churn(*minutes, seed.unwrap_or_else(new_seed)),
        LongTest::Members {
            minutes,
            seed,
            kinds,
        } => members(*minutes, seed.unwrap_or_else(new_seed), kinds),
        LongTest::Migration { minutes } => run_watcher(
            "migration",
            ["churn", "migration"],
            &[format!("--minutes={minutes}")],
        ),
        LongTest::WordCount { minutes } => word_count(*minutes),
        LongTest::Queue { minutes, seed } => queue(*minutes, seed.unwrap_or_else(new_seed)),
        LongTest::Redrive { letters } => run_watcher(
            "redrive",
            ["queues", "redrive"],
            &[format!("--letters={letters}")],
        ),
        LongTest::Rolls { rolls } => run_rolls(*rolls),
        LongTest::Groups { steps, seed } => groups(*steps, seed.unwrap_or_else(new_seed)),
        LongTest::Fuzz { minutes, targets } => {
            let chosen = FUZZ_TARGETS
                .iter()
                .filter(|target| targets.is_empty() || targets.iter().any(|t| t == *target));
            chosen
                .into_iter()
                .try_for_each(|target| fuzz(target, *minutes))
        }
    }
}

fn crash(test: &str, tests: &str, rounds: u32, seed: u64) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["test", "--release", "--package", "ottla-tests"])
        .args(["--test", "suites", tests, "--", "--nocapture"])
        .arg("--test-threads=1")
        .env("OTTLA_CRASH_ROUNDS", rounds.to_string())
        .env("OTTLA_CRASH_JAVA", "1")
        .env("OTTLA_CRASH_SEED", seed.to_string());
    run_and_record(test, &format!("rounds={rounds} seed={seed}"), || {
        shell::run(&mut command)
    })
}

fn chaos(minutes: u64, nemesis: &str, seed: u64) -> CommandResult {
    let program = build_with_fail_points()?;
    let tests = ["--release", "--package", "ottla-tests", "--test", "suites"];
    shell::run(shell::cargo().args(["test", "--no-run"]).args(tests))?;
    let mut command = shell::cargo();
    command
        .arg("test")
        .args(tests)
        .args(["--", "chaos::"])
        .env("OTTLA_BIN", program)
        .env("OTTLA_CHAOS_SECONDS", (minutes * 60).to_string())
        .env("OTTLA_CHAOS_NEMESIS", nemesis)
        .env("OTTLA_CHAOS_SEED", seed.to_string());
    let what = format!("nemesis={nemesis} minutes={minutes} seed={seed}");
    run_and_record("chaos", &what, || shell::run(&mut command))
}

/// The program with fail points, in a directory of its own, so that it is never taken for the normal
/// one.
fn build_with_fail_points() -> CommandResult<PathBuf> {
    let directory = shell::build_directory().join("faults");
    let mut build = shell::cargo();
    build
        .args(["build", "--release", "--package", "ottla-cli"])
        .args(["--features", "faults", "--target-dir"])
        .arg(&directory);
    shell::run(&mut build)?;
    Ok(directory.join("release").join("ottla"))
}

fn run_bulk(generator: &str, bulk: &BulkArgs) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["run", "--release", "--package", "ottla-tests"])
        .args(["--bin", "bulk", "--", generator])
        .arg(format!("--gib={}", bulk.gib))
        .args(&bulk.more);
    let what = format!("gib={} {}", bulk.gib, bulk.more.join(" "));
    run_and_record(&format!("bulk-{generator}"), what.trim(), || {
        shell::run(&mut command)
    })
}

fn churn(minutes: u64, seed: u64) -> CommandResult {
    run_watcher(
        "churn",
        ["churn", "crowd"],
        &[format!("--minutes={minutes}"), format!("--seed={seed}")],
    )
}

fn members(minutes: u64, seed: u64, kinds: &[String]) -> CommandResult {
    let options = [format!("--minutes={minutes}"), format!("--seed={seed}")];
    run_watcher("members", ["churn", "members"], &[&options, kinds].concat())
}

fn queue(minutes: u64, seed: u64) -> CommandResult {
    let options = [format!("--minutes={minutes}"), format!("--seed={seed}")];
    run_watcher("queue", ["queues", "workers"], &options)
}

/// The program only starts and watches processes, so it needs no optimised build.
fn run_watcher(test: &str, [program, subcommand]: [&str; 2], options: &[String]) -> CommandResult {
    let broker = broker_under_test()?;
    let program = ["--package", "ottla-tests", "--bin", program];
    shell::run(shell::cargo().arg("build").args(program))?;
    let mut command = shell::cargo();
    command
        .arg("run")
        .args(program)
        .args(["--", subcommand])
        .args(options)
        .env("OTTLA_BIN", broker);
    let what = options.join(" ").replace("--", "");
    run_and_record(test, &what, || shell::run(&mut command))
}

fn word_count(minutes: u32) -> CommandResult {
    let broker = broker_under_test()?;
    let tests = ["--package", "ottla-tests", "--test", "suites"];
    shell::run(shell::cargo().args(["test", "--no-run"]).args(tests))?;
    let mut command = shell::cargo();
    command
        .arg("test")
        .args(tests)
        .args(["--", "frameworks::streams_protocol"])
        .env("CI", "true") // without Java the test has to fail, not be ignored
        .env("OTTLA_BIN", broker)
        .env("OTTLA_STREAMS_SECONDS", (minutes * 60).to_string());
    run_and_record("word-count", &format!("minutes={minutes}"), || {
        shell::run(&mut command)
    })
}

/// The program in `OTTLA_BIN`, or else an optimised build.
fn broker_under_test() -> CommandResult<PathBuf> {
    if let Some(program) = std::env::var_os("OTTLA_BIN") {
        return std::path::absolute(program).map_err(|error| format!("OTTLA_BIN: {error}"));
    }
    shell::release_program()
}

fn run_rolls(rolls: u32) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["run", "--release", "--package", "ottla-tests"])
        .args(["--bin", "rolls", "--"])
        .arg(format!("--rolls={rolls}"));
    run_and_record("rolls", &format!("rolls={rolls}"), || {
        shell::run(&mut command)
    })
}

fn groups(steps: u64, seed: u64) -> CommandResult {
    let mut command = shell::cargo();
    command
        .args(["test", "--release", "--package", "ottla-coordinator"])
        .args(["--test", "suite", "--", "--nocapture"])
        .arg("random_runs::invariants_hold_in_runs_of_consecutive_seeds")
        .env("OTTLA_GROUPS_STEPS", steps.to_string())
        .env("OTTLA_GROUPS_SEED", seed.to_string());
    run_and_record("groups", &format!("steps={steps} seed={seed}"), || {
        shell::run(&mut command)
    })
}

fn fuzz(target: &str, minutes: u64) -> CommandResult {
    let mut seeds = shell::cargo();
    seeds.current_dir(shell::root().join("fuzz")).args([
        "run",
        "--quiet",
        "--example",
        "seeds",
        "--",
        target,
    ]);
    shell::run(&mut seeds)?;
    let mut command = shell::command("cargo");
    command
        .current_dir(shell::root().join("fuzz"))
        .args(["+nightly", "fuzz", "run", target, "--"])
        .arg(format!("-max_total_time={}", minutes * 60))
        .args([
            "-max_len=65536",
            "-rss_limit_mb=1024",
            "-malloc_limit_mb=256",
        ])
        .env_remove("RUSTUP_TOOLCHAIN")
        .env_remove("CARGO");
    let what = format!("target={target} minutes={minutes}");
    run_and_record("fuzz", &what, || shell::run(&mut command))
}

/// Builds first, so that the recorded minutes are those of the test.
fn build_for_release() -> CommandResult {
    shell::run(shell::cargo().args(["build", "--release", "--package", "ottla-cli"]))?;
    shell::run(shell::cargo().args([
        "build",
        "--release",
        "--package",
        "ottla-tests",
        "--all-targets",
    ]))
}
