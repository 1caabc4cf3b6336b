//! `cargo xtask bench all`: the benchmarks of the manual, in steps that can be resumed.
//!
//! Each step leaves one file in benches/results, and is skipped if that file exists. `program.txt` there names the commit that is
//! measured, so that the results of different programs are never mixed.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;

use crate::shell::{self, CommandResult};

pub(super) const DIRECTORY: &str = "benches/results";
const PROGRAM_FILE: &str = "program.txt";

const ALL: &str = "--contenders=kafka,kafka-fsync,ottla-async,ottla-fsync";
const DEFAULTS: &str = "--contenders=kafka,ottla-fsync";
const UNSYNCED: &str = "--contenders=kafka,ottla-async,ottla-fsync";
const OTTLA: &str = "--contenders=ottla-fsync";
const ONCE: &str = "--rounds=1";

/// The scenarios of `versus`, each with its options. Scenarios that share a step take turns.
const COMPARISONS: [(&str, &[&str]); 22] = [
    ("start", &[DEFAULTS]),
    ("small-1000", &[DEFAULTS]),
    ("keyed-100", &[DEFAULTS]),
    ("cluster-deaths", &[DEFAULTS]),
    ("bulk", &[DEFAULTS]),
    ("end-to-end", &[ALL]),
    ("paced-1", &[DEFAULTS]),
    ("failover-1000 failover-5000", &[OTTLA]),
    ("keyed-1000", &[OTTLA]),
    ("tiering", &[DEFAULTS, "--store-folder=/dev/shm"]),
    ("transactions", &[DEFAULTS]),
    ("tls", &[DEFAULTS]),
    ("validation", &[OTTLA]),
    ("queue", &[OTTLA]),
    ("cluster-bulk", &[DEFAULTS]),
    ("failover-20000", &[OTTLA, ONCE]),
    ("default-1 default-12", &[UNSYNCED]),
    ("rates", &[DEFAULTS]),
    ("volume-1 slow-paced slow-commits", &[OTTLA]),
    ("volume-12 volume-100", &[OTTLA]),
    ("volume-roll", &["--contenders=kafka,ottla-async"]),
    ("cluster-volume-1", &[OTTLA]),
];

/// The other programs, with their arguments. Their output is kept as text.
const OTHERS: [&str; 16] = [
    "floors",
    "instructions --system-calls",
    "timers lateness",
    "timers pending",
    "timers conditional",
    "timers filter",
    "timers function",
    "timers state",
    "timers push",
    "timers tenant-rate",
    "lookups producing",
    "lookups reading",
    "links copy --rounds=3",
    "capture speed",
    "store_backups speed",
    "store_backups overwrites",
];

#[derive(Args)]
pub(super) struct PublishedArgs {
    /// Run only the steps that contain one of these texts, such as `failover`
    filters: Vec<String>,
    /// More options for `versus`, such as `--kafka-store-plugin JAR`
    #[arg(last = true)]
    options: Vec<String>,
}

pub(super) fn run(arguments: &PublishedArgs) -> CommandResult {
    let (directory, broker) = (shell::root().join(DIRECTORY), shell::broker_under_test()?);
    record_program(&directory, &broker)?;
    let is_due = |step: &str, file: &Path| {
        !file.exists()
            && (arguments.filters.is_empty()
                || arguments.filters.iter().any(|it| step.contains(it)))
    };
    for (scenarios, options) in COMPARISONS {
        let file = file_of(&directory, scenarios, "json");
        if is_due(scenarios, &file) {
            let mut command = super::command_of("versus")?;
            command
                .args(scenarios.split(' '))
                .args(options)
                .args(&arguments.options);
            // The syncs of the static program cannot be delayed, so `versus` builds another one for a volume.
            if scenarios.contains("volume") {
                command.env_remove("OTTLA_BIN");
            } else {
                command.env("OTTLA_BIN", &broker);
            }
            shell::run(command.arg("--json").arg(file))?;
        }
    }
    for step in OTHERS {
        let file = file_of(&directory, step, "txt");
        if is_due(step, &file) {
            println!("running {step}");
            let mut words = step.split(' ');
            let mut command = super::command_of(words.next().unwrap_or_default())?;
            if step == "lookups reading" {
                // Some kernels evict idle pages from their cache, and this step measures reads from memory.
                command.env("TMPDIR", "/dev/shm");
            }
            let output = shell::output_of(command.args(words).env("OTTLA_BIN", &broker))?;
            print!("{output}");
            shell::write(&file, &output)?;
        }
    }
    println!("To update the manual from these results, run: cargo xtask bench pages");
    Ok(())
}

fn file_of(directory: &Path, step: &str, extension: &str) -> PathBuf {
    let words = Vec::from_iter(step.split([' ', '-', '=']).filter(|it| !it.is_empty()));
    directory.join(format!("{}.{extension}", words.join("-")))
}

fn record_program(directory: &Path, broker: &Path) -> CommandResult {
    let version = shell::output_of(shell::command(broker).arg("--version"))?;
    match fs::read_to_string(directory.join(PROGRAM_FILE)) {
        Ok(measured) if measured.trim() == version.trim() => Ok(()),
        Ok(measured) => Err(format!(
            "the results in {DIRECTORY} are those of {}, but the program is {}: to measure it, delete that directory",
            measured.trim(),
            version.trim()
        )),
        Err(_) => {
            fs::create_dir_all(directory)
                .map_err(|error| format!("cannot create {DIRECTORY}: {error}"))?;
            shell::write(&directory.join(PROGRAM_FILE), &version)
        }
    }
}
