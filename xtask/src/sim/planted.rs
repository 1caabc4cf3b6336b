//! Checks that the simulator finds faults that are planted in the broker.
//!
//! A fault is found by a seed whose run is bad with the fault and good without it.

use std::path::Path;
use std::sync::Mutex;

use super::seeds::{run_one, side_by_side};
use super::workload_option;
use crate::shell::{self, CommandResult};

/// The faults that are always looked for in runs with only a group: many others have none.
const OF_GROUPS: [&str; 1] = ["free-while-revoking"];
/// The faults of share groups, which no other runs have.
const OF_QUEUES: [&str; 2] = ["acknowledgement-not-saved", "late-fetch-frees-lock"];
/// Likewise those of tiered storage.
const OF_TIERING: [&str; 5] = [
    "purge-before-commit",
    "clean-up-unknown-outcome",
    "sweep-newer-objects",
    "ignore-clones",
    "sweep-unknown-topics",
];
/// Likewise those of backups in the object store.
const OF_BACKUPS: [&str; 4] = [
    "increment-with-hole",
    "full-copy-without-lock",
    "half-restored-backed-up",
    "offsets-read-after-backups",
];
/// Likewise those of lookups of keys.
const OF_LOOKUPS: [&str; 5] = [
    "lease-not-promised",
    "watermark-of-stale-leader",
    "lookup-of-uncommitted",
    "lookup-without-confirmation",
    "no-second-search",
];
/// Likewise those of copies, recoveries and bad disks.
const OF_RECOVERY: [&str; 6] = [
    "rejected-start-advances",
    "truncate-without-saving",
    "found-at-once",
    "force-shorter-log",
    "returning-replica-votes",
    "stalled-leader-announces",
];
/// The faults of the write-ahead log.
const OF_POWER: [&str; 5] = [
    "truncation-skips-directory-sync",
    "wal-round-overtakes",
    "wal-reused-early",
    "replay-restores-truncated",
    "wal-damage-ignored",
];
/// The faults that cost progress for as long as a broker or a link is down.
const OF_LASTING: [&str; 7] = [
    "one-direction-is-enough",
    "cut-off-leader-serves",
    "fenced-leader-stays",
    "founder-votes-empty",
    "later-term-ignored",
    "election-by-applied-members",
    "no-relay",
];
/// The faults of jobs and expected offsets.
const OF_JOBS: [&str; 5] = [
    "position-after-transaction",
    "job-output-visible",
    "pending-records-expire",
    "expected-before-duplicate",
    "key-runs-ignored",
];
/// The faults of functions and push subscriptions.
const OF_FUNCTIONS: [&str; 2] = ["failed-results-kept", "accepted-before-response"];
/// The faults of stateful functions.
const OF_STATE: [&str; 4] = [
    "cache-survives-abort",
    "state-read-before-fencing",
    "failed-lookup-is-null",
    "state-follows-group-offset",
];
/// The faults of topics that grow, and of the limits of tenants.
const OF_GROWTH: [&str; 3] = ["cut-at-start", "follower-serves-held", "grants-not-counted"];
/// The faults of captures.
const OF_CAPTURES: [&str; 3] = [
    "offsets-not-compared",
    "deleted-after-unknown-outcome",
    "history-swept",
];
/// The faults of links.
const OF_LINKS: [&str; 3] = [
    "no-abort-at-promotion",
    "epochs-not-forgotten",
    "offsets-copied-at-once",
];

/// Plants one fault, or all one after the other, and tries up to `seeds` seeds for each.
pub(super) fn find(
    program: &Path,
    planted: &str,
    first: u64,
    seeds: u64,
    options: &[&str],
) -> CommandResult {
    let available = shell::output_of(shell::command(program).arg("planted"))?;
    let chosen: Vec<&str> = available
        .lines()
        .filter(|name| planted == "all" || planted == *name)
        .collect();
    if chosen.is_empty() {
        return Err(format!("{planted} is not one of these: all\n{available}"));
    }
    let missed: Vec<&str> = chosen
        .into_iter()
        .filter(|planted| !is_detected(program, planted, first, seeds, options))
        .collect();
    if missed.is_empty() {
        Ok(())
    } else {
        Err(format!("not found in {seeds} seeds: {}", missed.join(", ")))
    }
}

fn is_detected(program: &Path, planted: &str, first: u64, seeds: u64, options: &[&str]) -> bool {
    let by_workload: [(&str, &[&str]); 14] = [
        ("groups", &OF_GROUPS),
        ("queue", &OF_QUEUES),
        ("tiered", &OF_TIERING),
        ("backups", &OF_BACKUPS),
        ("lookups", &OF_LOOKUPS),
        ("recovery", &OF_RECOVERY),
        ("power", &OF_POWER),
        ("lasting", &OF_LASTING),
        ("jobs", &OF_JOBS),
        ("functions", &OF_FUNCTIONS),
        ("state", &OF_STATE),
        ("captures", &OF_CAPTURES),
        ("growth", &OF_GROWTH),
        ("links", &OF_LINKS),
    ];
    let workload = by_workload
        .iter()
        .find(|it| it.1.contains(&planted))
        .and_then(|it| workload_option(it.0));
    let options = workload.as_ref().map_or(options, std::slice::from_ref);
    let found = Mutex::new(None);
    side_by_side(first, seeds, |seed| {
        let Err(output) = run_one(program, seed, &[options, &[planted]].concat()) else {
            return true;
        };
        if run_one(program, seed, options).is_err() {
            println!("{planted}: seed {seed} is also bad without the fault");
            return true;
        }
        let mut found = found.lock().expect("nobody panics with it");
        let is_first = found.as_ref().is_none_or(|(before, _)| *before > seed);
        if is_first {
            *found = Some((seed, output));
        }
        false
    });
    match found.into_inner().expect("nobody panics with it") {
        Some((seed, output)) => {
            let number = seed - first + 1;
            let violation = output.lines().nth(1).unwrap_or_default().trim();
            println!("{planted}: found by seed {seed}, number {number}: {violation}");
            let again = [options, &["--planted", planted]].concat().join(" ");
            println!("  again: cargo xtask sim {again} --seed {seed}");
            true
        }
        None => {
            println!("{planted}: not found in {seeds} seeds");
            false
        }
    }
}
