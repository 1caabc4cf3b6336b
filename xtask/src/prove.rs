//! `cargo xtask prove`: the long tests, with an optimised build. Not part of CI.
//!
//! This file has only the command lines; the tests are the suites `crash`, `chaos` and
//! `frameworks` and the program `long-tests` of `ottla-tests`, the random runs of the coordinator, and the fuzz
//! targets.

mod arguments;

use std::path::Path;
use std::process::Command;

use arguments::{BulkArgs, LongTest};
pub(crate) use arguments::{FUZZ_TARGETS, ProveArgs};

use crate::docker::{BuildProfile, build_static, build_with_fail_points};
use crate::releases::{self, LATEST_RELEASE};
use crate::shell::{self, CommandResult};
use crate::sim::new_seed;
use crate::verify::cargo_deny;

/// Selects the suites. With `--workspace`, they reuse the build of `cargo test`.
const SUITES: [&str; 3] = ["--workspace", "--test", "suites"];
/// The other faults can be injected into the program of a release.
const NEMESES_WITH_FAIL_POINTS: [&str; 5] =
    ["power-cut", "slow-disk", "failing-disk", "clock", "mixed"];

/// Builds what is needed for release, and runs the test.
pub(crate) fn run(arguments: &ProveArgs) -> CommandResult {
    match &arguments.test {
        LongTest::Crash { rounds, seed } => crash(
            "crash::sigkill_loses",
            *rounds,
            seed.unwrap_or_else(new_seed),
        ),
        LongTest::Cluster { rounds, seed } => crash(
            "of_three_brokers_loses",
            *rounds,
            seed.unwrap_or_else(new_seed),
        ),
        LongTest::Chaos {
            minutes,
            nemesis,
            seed,
        } => chaos(*minutes, nemesis, seed.unwrap_or_else(new_seed)),
        LongTest::Lasting {
            case,
            brokers,
            minutes,
            seed,
        } => lasting(case, *brokers, *minutes, seed.unwrap_or_else(new_seed)),
        LongTest::Everything {
            minutes,
            seed,
            steady,
            confined,
        } => everything(*minutes, seed.unwrap_or_else(new_seed), *steady, *confined),
        LongTest::Lifecycle { sequences, seed } => {
            lifecycle(*sequences, seed.unwrap_or_else(new_seed))
        }
        LongTest::Upgrade { from, roll_back } => upgrade(from, *roll_back),
        LongTest::Shipped { filter } => shipped(filter.as_deref()),
        LongTest::Kubernetes => kubernetes(),
        LongTest::Differential => differential(),
        LongTest::Advisories => advisories(),
        LongTest::Script { project, case } => script(project, case.as_deref()),
        LongTest::BulkJava(bulk) => run_bulk("java", bulk),
        LongTest::BulkClient(bulk) => run_bulk("client", bulk),
        LongTest::Churn { minutes, seed } => churn(*minutes, seed.unwrap_or_else(new_seed)),
        LongTest::Members {
            minutes,
            seed,
            kinds,
        } => members(*minutes, seed.unwrap_or_else(new_seed), kinds),
        LongTest::Migration { minutes } => {
            run_watcher(["churn", "migration"], &[format!("--minutes={minutes}")])
        }
        LongTest::WordCount { minutes } => word_count(*minutes),
        LongTest::Queue { minutes, seed } => queue(*minutes, seed.unwrap_or_else(new_seed)),
        LongTest::Redrive { letters } => {
            run_watcher(["queues", "redrive"], &[format!("--letters={letters}")])
        }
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

fn crash(tests: &str, rounds: u32, seed: u64) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["test", "--release", "--package", "ottla-tests"])
        .args(["--test", "suites", tests, "--", "--nocapture"])
        .arg("--test-threads=1")
        .env("OTTLA_CRASH_ROUNDS", rounds.to_string())
        .env("OTTLA_CRASH_JAVA", "1")
        .env("OTTLA_CRASH_SEED", seed.to_string());
    shell::run(&mut command)
}

fn chaos(minutes: u64, nemesis: &str, seed: u64) -> CommandResult {
    let program = if NEMESES_WITH_FAIL_POINTS.contains(&nemesis) {
        build_with_fail_points()?
    } else {
        shell::broker_under_test()?
    };
    let mut command = cases_of(&SUITES, &program, &["chaos::"])?;
    command
        .env("OTTLA_CHAOS_SECONDS", (minutes * 60).to_string())
        .env("OTTLA_CHAOS_NEMESIS", nemesis)
        .env("OTTLA_CHAOS_SEED", seed.to_string());
    shell::run(&mut command)
}

fn lasting(case: &str, brokers: u8, minutes: u64, seed: u64) -> CommandResult {
    let tests = [&SUITES[..], &["--features", "rdkafka"]].concat();
    let filter = format!("lasting::{case}");
    let mut command = cases_of(&tests, &shell::broker_under_test()?, &[&filter])?;
    if case == "upgrade" {
        command.env("OTTLA_RELEASED_BIN", releases::program_of(LATEST_RELEASE)?);
    }
    command
        .env("OTTLA_LASTING", case)
        .env("OTTLA_LASTING_BROKERS", brokers.to_string())
        .env("OTTLA_CHAOS_SECONDS", (minutes * 60).to_string())
        .env("OTTLA_CHAOS_SEED", seed.to_string());
    shell::run(&mut command)
}

fn run_bulk(generator: &str, bulk: &BulkArgs) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["run", "--release", "--package", "ottla-tests"])
        .args(["--bin", "long-tests", "--", "bulk", generator])
        .arg(format!("--gib={}", bulk.gib))
        .args(&bulk.more);
    shell::run(&mut command)
}

fn churn(minutes: u64, seed: u64) -> CommandResult {
    run_watcher(
        ["churn", "crowd"],
        &[format!("--minutes={minutes}"), format!("--seed={seed}")],
    )
}

fn members(minutes: u64, seed: u64, kinds: &[String]) -> CommandResult {
    let options = [format!("--minutes={minutes}"), format!("--seed={seed}")];
    run_watcher(["churn", "members"], &[&options, kinds].concat())
}

fn queue(minutes: u64, seed: u64) -> CommandResult {
    let options = [format!("--minutes={minutes}"), format!("--seed={seed}")];
    run_watcher(["queues", "workers"], &options)
}

/// The program only starts and watches processes, so it needs no optimised build.
fn run_watcher(subcommand: [&str; 2], options: &[String]) -> CommandResult {
    let broker = shell::broker_under_test()?;
    let program = ["--package", "ottla-tests", "--bin", "long-tests"];
    shell::run(shell::cargo().arg("build").args(program))?;
    let mut command = shell::cargo();
    command
        .arg("run")
        .args(program)
        .arg("--")
        .args(subcommand)
        .args(options)
        .env("OTTLA_BIN", broker);
    shell::run(&mut command)
}

fn word_count(minutes: u32) -> CommandResult {
    let mut command = cases_of_suites(&["frameworks::streams_protocol"])?;
    command.env("OTTLA_STREAMS_SECONDS", (minutes * 60).to_string());
    shell::run(&mut command)
}

fn everything(minutes: u64, seed: u64, is_steady: bool, is_confined: bool) -> CommandResult {
    let mut command = shell::command(shell::root().join("tests/long/everything/run"));
    command
        .args([format!("--minutes={minutes}"), format!("--seed={seed}")])
        .args(is_confined.then_some("--confined"))
        .env("OTTLA_BIN", shell::broker_under_test()?);
    if is_steady {
        command.arg("--steady");
    } else {
        let released = releases::program_of(LATEST_RELEASE)?;
        command.arg("--released").arg(released);
    }
    shell::run(&mut command)
}

fn script(project: &str, case: Option<&str>) -> CommandResult {
    let mut command = shell::command(shell::root().join(format!("tests/long/{project}/run")));
    command
        .args(case)
        .env("OTTLA_BIN", shell::broker_under_test()?);
    shell::run(&mut command)
}

fn lifecycle(sequences: u64, first_seed: u64) -> CommandResult {
    let mut command = cases_of_suites(&["lifecycle::state_survives_a_random_sequence"])?;
    (0..sequences).try_for_each(|number| {
        let seed = first_seed.wrapping_add(number);
        println!("sequence {} of {sequences}, with seed {seed}", number + 1);
        shell::run(command.env("LIFECYCLE_SEED", seed.to_string()))
    })
}

fn kubernetes() -> CommandResult {
    let (program, released) = (
        shell::broker_under_test()?,
        releases::program_of(LATEST_RELEASE)?,
    );
    let directory = shell::build_directory().join("kubernetes");
    let source = directory.join("released");
    releases::extract(&format!("{LATEST_RELEASE}:docker/chart"), &source)?;
    shell::run(shell::cargo().args(["build", "--package", "ottla-tests", "--bin", "long-tests"]))?;
    let mut command = shell::command(shell::root().join("tests/long/kubernetes/run.sh"));
    command
        .args([directory.join("tools"), program, released])
        .arg(shell::target_directory()?.join("debug/long-tests"))
        .args(["kubernetes", "--released-chart"])
        .arg(source);
    shell::run(&mut command)
}

fn upgrade(release: &str, rolls_back: bool) -> CommandResult {
    let case = if rolls_back {
        "rolled_back_to_a_release"
    } else {
        "released_and_new"
    };
    let mut command = cases_of_suites(&[case, "--nocapture"])?;
    command.env("OTTLA_RELEASED_BIN", releases::program_of(release)?);
    shell::run(&mut command)
}

/// The optimizer and static linking can cause faults that no other build has.
fn shipped(filter: Option<&str>) -> CommandResult {
    let program = match shell::given_program()? {
        Some(program) if program.ends_with("ottla") => program,
        Some(program) => {
            return Err(format!(
                "OTTLA_BIN is {}, but some suites find the program by its name: rename the file to ottla",
                program.display()
            ));
        }
        None => build_static(BuildProfile::Release)?,
    };
    let quick = ["--test", "program"];
    let suites = [&SUITES[..], &["--features", "ottla-tests/rdkafka"]].concat();
    let mut quick = cases_of(&quick, &program, filter.as_slice())?;
    let mut suites = cases_of(&suites, &program, filter.as_slice())?;
    let quick = shell::run(&mut quick);
    shell::run(&mut suites).and(quick)
}

fn differential() -> CommandResult {
    ["differential", "tool_runs"]
        .into_iter()
        .try_for_each(|suite| {
            let mut command = cases_of_suites(&[&format!("{suite}::")])?;
            shell::run(&mut command)
        })
}

fn advisories() -> CommandResult {
    shell::run(cargo_deny()?.args(["fetch", "db"])).map_err(|error| {
        format!("the dependencies were not checked, because the database of advisories cannot be reached: {error}")
    })?;
    shell::run(cargo_deny()?.args(["check", "advisories"]))
}

fn cases_of_suites(arguments: &[&str]) -> CommandResult<Command> {
    cases_of(&SUITES, &shell::broker_under_test()?, arguments)
}

/// Builds a test program, and returns the command that runs some of its cases. They only drive the broker, so they need no
/// optimized build.
fn cases_of(tests: &[&str], broker: &Path, arguments: &[&str]) -> CommandResult<Command> {
    shell::run(shell::cargo().args(["test", "--no-run"]).args(tests))?;
    let mut command = shell::cargo();
    command
        .arg("test")
        .args(tests)
        .arg("--")
        .args(arguments)
        .env("CI", "true") // Without Java, a case has to fail, and must not be ignored.
        .env("OTTLA_BIN", broker);
    Ok(command)
}

fn run_rolls(rolls: u32) -> CommandResult {
    build_for_release()?;
    let mut command = shell::cargo();
    command
        .args(["run", "--release", "--package", "ottla-tests"])
        .args(["--bin", "long-tests", "--", "rolls"])
        .arg(format!("--rolls={rolls}"));
    shell::run(&mut command)
}

fn groups(steps: u64, seed: u64) -> CommandResult {
    let mut command = shell::cargo();
    command
        .args(["test", "--release", "--package", "ottla-group-coordinator"])
        .args(["--test", "suite", "--", "--nocapture"])
        .arg("random_runs::invariants_hold_in_runs_of_consecutive_seeds")
        .env("OTTLA_GROUPS_STEPS", steps.to_string())
        .env("OTTLA_GROUPS_SEED", seed.to_string());
    shell::run(&mut command)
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
    let mut command = shell::cargo();
    command
        .current_dir(shell::root().join("fuzz"))
        // This allows the sanitizer's unstable flag. An installed nightly compiler can be older than the workspace requires.
        .env("RUSTC_BOOTSTRAP", "1")
        .args(["fuzz", "run", target, "--"])
        .arg(format!("-max_total_time={}", minutes * 60))
        .args([
            "-max_len=65536",
            "-rss_limit_mb=1024",
            "-malloc_limit_mb=256",
            // Otherwise, a few slow inputs take nearly all the time.
            "-entropic_scale_per_exec_time=1",
        ]);
    shell::run(&mut command)
}

/// Builds first, so that the recorded minutes are those of the test.
fn build_for_release() -> CommandResult {
    shell::release_program()?;
    shell::run(shell::cargo().args([
        "build",
        "--release",
        "--package",
        "ottla-tests",
        "--all-targets",
    ]))
}
