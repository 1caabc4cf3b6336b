//! `cargo xtask campaign`: all long tests before a release, in steps that can be resumed.
//!
//! Each step is a command of xtask. tests/campaign.tsv gets a line for each run of a step, with the commit, the step, the minutes
//! and the verdict. A step whose last line is good is skipped, so a second call continues the campaign and repeats what has failed.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::fs::{self, File};
use std::io::Write;
use std::time::Instant;

use clap::Args;

use crate::docker::{BuildProfile, build_static};
use crate::prove::FUZZ_TARGETS;
use crate::releases::{LATEST_RELEASE, RELEASES};
use crate::shell::{self, CommandResult};
use crate::sim;

const FILE: &str = "tests/campaign.tsv";
const HEADING: &str = "commit\tstep\tminutes\tverdict\n";
/// Choose a new one for each release, and delete the file.
const FIRST_SEED: u64 = 10_400_001;
/// The seeds run in batches, so that an interrupted campaign loses little.
const SEEDS_PER_STEP: u64 = 100;
/// Each kind of fault, with the minutes for which it runs. The scenario with all features has a step of its own.
const CHAOS: [(&str, u64); 6] = [
    ("mixed", 10),
    ("power-cut", 10),
    ("store", 10),
    ("slow-disk", 5),
    ("partition", 5),
    ("kill", 5),
];

#[derive(Args)]
pub(crate) struct CampaignArgs {
    /// Run only the steps that contain one of these texts, such as `fuzz`
    filters: Vec<String>,
    /// Start no further step after this many minutes
    #[arg(long)]
    minutes: Option<u64>,
    /// Only print the steps with their results so far
    #[arg(long)]
    list: bool,
}

pub(crate) fn run(arguments: &CampaignArgs) -> CommandResult {
    let (recorded, began) = (
        fs::read_to_string(shell::root().join(FILE)).unwrap_or_default(),
        Instant::now(),
    );
    let mut verdicts = last_verdicts(&recorded);
    if recorded.is_empty() && !arguments.list {
        shell::write(&shell::root().join(FILE), HEADING)?;
    }
    let all = steps();
    let is_chosen = |step: &&String| {
        arguments.filters.is_empty() || arguments.filters.iter().any(|it| step.contains(it))
    };
    let chosen = Vec::from_iter(all.iter().filter(is_chosen));
    if chosen.is_empty() {
        return Err("no step contains any of these texts: use --list to see the steps".to_owned());
    }
    for (number, step) in (1..).zip(&chosen) {
        let result = verdicts.get(step.as_str()).copied();
        if arguments.list {
            println!("{:8} cargo xtask {step}", result.map_or("not run", verdict));
        } else if result != Some(true)
            && arguments
                .minutes
                .is_none_or(|it| began.elapsed().as_secs() < it * 60)
        {
            println!("step {number} of {}: cargo xtask {step}", chosen.len());
            verdicts.insert(step, run_step(step)?);
        }
    }
    let count = |result| {
        chosen
            .iter()
            .filter(|it| verdicts.get(it.as_str()).copied() == result)
            .count()
    };
    let (good, bad, left) = (count(Some(true)), count(Some(false)), count(None));
    println!("{good} steps are good, {bad} are bad, and {left} have not run");
    if bad > 0 && !arguments.list {
        return Err(
            "some steps have failed: fix the cause, and run this command again to repeat them"
                .to_owned(),
        );
    }
    Ok(())
}

/// Returns whether it has passed.
fn run_step(step: &str) -> CommandResult<bool> {
    let directory = shell::build_directory().join("campaign");
    let log = directory.join(format!(
        "{}.log",
        step.replace(" --", " ").replace([' ', '='], "-")
    ));
    let failed = |error| {
        format!(
            "cannot run `{step}` with its output in {}: {error}",
            log.display()
        )
    };
    let output = fs::create_dir_all(&directory)
        .and_then(|()| File::create(&log))
        .map_err(failed)?;
    println!("  its output is in {}", log.display());
    // A step can build this program again, so its own path may be gone.
    let mut command = shell::cargo();
    command
        .arg("xtask")
        .args(step.split(' '))
        .stderr(output.try_clone().map_err(failed)?)
        .stdout(output);
    let starts_brokers = !step.starts_with("sim") && !step.starts_with("prove fuzz");
    if starts_brokers && shell::given_program()?.is_none() {
        command.env("OTTLA_BIN", build_static(BuildProfile::Release)?);
    }
    let (commit, began) = (commit()?, Instant::now());
    let is_good = command.status().map_err(failed)?.success();
    let minutes = began.elapsed().as_secs_f64() / 60.0;
    append_line(
        FILE,
        &format!("{commit}\t{step}\t{minutes:.1}\t{}\n", verdict(is_good)),
    )?;
    Ok(is_good)
}

fn last_verdicts(recorded: &str) -> BTreeMap<&str, bool> {
    let rows = recorded
        .lines()
        .map(|line| Vec::from_iter(line.split('\t')));
    rows.filter_map(|row| Some((*row.get(1)?, row.get(3)?.trim() == verdict(true))))
        .collect()
}

/// The steps that are most likely to find something come first.
fn steps() -> Vec<String> {
    let mut steps = vec![
        "prove advisories".to_owned(),
        "prove shipped".to_owned(),
        format!("prove everything --minutes=20 --seed={FIRST_SEED}"),
        format!("prove everything --confined --minutes=20 --seed={FIRST_SEED}"),
        format!("prove lifecycle --sequences=10 --seed={FIRST_SEED}"),
    ];
    steps.extend(RELEASES.map(|it| format!("prove upgrade --from={it}")));
    steps.push(format!("prove upgrade --from={LATEST_RELEASE} --roll-back"));
    // Two steps of each kind, and four of ordinary runs, make 4,000 seeds. A release build would have no assertions, and takes
    // about as long to build as it saves.
    let workloads = sim::workloads()
        .into_iter()
        .rev()
        .map(|it| format!(" --workload={it}"));
    let kinds = workloads.chain([" --bank", "", ""].map(str::to_owned));
    let firsts = (FIRST_SEED..).step_by(SEEDS_PER_STEP as usize);
    let batches = kinds.flat_map(|it| [it.clone(), it]).zip(firsts);
    steps.extend(
        batches.map(|(kind, first)| format!("sim{kind} --seeds={SEEDS_PER_STEP} --first={first}")),
    );
    steps.extend(CHAOS.map(|(nemesis, minutes)| {
        format!("prove chaos --nemesis={nemesis} --minutes={minutes} --seed={FIRST_SEED}")
    }));
    let lasting = ["each", "each --brokers=5", "random", "upgrade --brokers=5"];
    steps.extend(lasting.map(|it| format!("prove lasting {it} --seed={FIRST_SEED}")));
    // Large compressed batches, a slow store, a slow catalog, and the services of clouds.
    let scripts = [
        "readers confined",
        "capture slow_store",
        "capture slow_catalog",
        "clouds",
    ];
    steps.extend(scripts.map(|it| format!("prove script {it}")));
    // The Compose cluster, and the packages under other C libraries.
    steps.extend(["docker", "dist --prove"].map(str::to_owned));
    steps.extend(FUZZ_TARGETS.map(|it| format!("prove fuzz --minutes=5 {it}")));
    steps.extend(["prove differential", "prove kubernetes", "ecosystem"].map(str::to_owned));
    steps.push(format!(
        "prove everything --steady --minutes=120 --seed={FIRST_SEED}"
    ));
    steps
}

/// The tested commit, with a `+` if there are uncommitted changes.
fn commit() -> CommandResult<String> {
    let head = shell::output_of(shell::command("git").args(["rev-parse", "--short=12", "HEAD"]))?;
    let changed = shell::output_of(shell::command("git").args([
        "status",
        "--porcelain",
        "--",
        ".",
        &format!(":!{FILE}"),
    ]))?;
    let mark = if changed.trim().is_empty() { "" } else { "+" };
    Ok(format!("{}{mark}", head.trim()))
}

fn verdict(is_good: bool) -> &'static str {
    if is_good { "good" } else { "bad" }
}

/// The name of the file is relative to the root.
fn append_line(file: &str, line: &str) -> CommandResult {
    let path = shell::root().join(file);
    OpenOptions::new()
        .append(true)
        .create(true)
        .open(path)
        .and_then(|mut file| file.write_all(line.as_bytes()))
        .map_err(|error| format!("cannot write {file}: {error}"))?;
    print!("recorded in {file}: {line}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::Parser;

    use super::*;

    #[test]
    fn each_step_is_a_valid_command_and_differs_from_the_others() {
        for step in steps() {
            let parsed =
                crate::XtaskCli::try_parse_from(["xtask"].into_iter().chain(step.split(' ')));
            assert!(parsed.is_ok(), "{step}");
        }
        assert_eq!(BTreeSet::from_iter(steps()).len(), steps().len());
        assert_eq!(
            steps().iter().filter(|it| it.starts_with("sim")).count() as u64 * SEEDS_PER_STEP,
            4_000
        );
    }

    #[test]
    fn the_last_run_of_a_step_counts() {
        let verdicts = last_verdicts(
            "a\tone\t1.0\tbad\na\ttwo\t1.0\tgood\r\nb\tone\t1.0\tgood\nb\tthree\t2.0\tbad\nb\tfour",
        );
        assert_eq!(
            verdicts,
            [("one", true), ("two", true), ("three", false)].into()
        );
    }
}
