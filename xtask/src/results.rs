//! The results of the long tests: tests/results.tsv. Each run, good or bad, adds a line, so that
//! the results of many short runs add up.

use std::fs::OpenOptions;
use std::io::Write;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use crate::shell::{self, CommandResult};

const FILE: &str = "tests/results.tsv";

/// Runs a test and adds a line with its result.
pub(crate) fn run_and_record(
    proof: &str,
    what: &str,
    prove: impl FnOnce() -> CommandResult,
) -> CommandResult {
    let commit = commit()?;
    let started = Instant::now();
    let outcome = prove();
    let minutes = started.elapsed().as_secs_f64() / 60.0;
    add(&commit, proof, what, minutes, outcome.is_ok())?;
    outcome
}

/// A seed that was most likely never used before.
pub(crate) fn new_seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |since| since.as_secs())
}

/// The tested commit, with a `+` if there are uncommitted changes.
pub(crate) fn commit() -> CommandResult<String> {
    let head = shell::output_of(shell::command("git").args(["rev-parse", "--short=12", "HEAD"]))?;
    let changed = shell::output_of(shell::command("git").args([
        "status",
        "--porcelain",
        "--",
        ".",
        &format!(":!{FILE}"),
        &format!(":!{}", crate::campaign::FILE),
    ]))?;
    let mark = if changed.trim().is_empty() { "" } else { "+" };
    Ok(format!("{}{mark}", head.trim()))
}

fn add(commit: &str, proof: &str, what: &str, minutes: f64, good: bool) -> CommandResult {
    let line = format!(
        "{commit}\t{proof}\t{what}\t{minutes:.1}\t{}\n",
        verdict(good)
    );
    append_line(FILE, &line)
}

pub(crate) fn verdict(is_good: bool) -> &'static str {
    if is_good { "good" } else { "bad" }
}

/// The name of the file is relative to the root.
pub(crate) fn append_line(file: &str, line: &str) -> CommandResult {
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
