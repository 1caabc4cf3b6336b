//! Runs many seeds, two at a time, and adds up their numbers.

use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::shell::{self, CommandResult};

/// The number of processes at a time.
const PROCESSES: usize = 2;
/// A task that never waits stops simulated time, so its run would never end. This limit ends it with SIGXCPU.
const CPU_SECONDS_MAX: u64 = 900;
/// What a run with a share group counts.
const QUEUE_WORDS: [&str; 7] = [
    "elections,",
    "deliveries,",
    "locks,",
    "acceptances,",
    "rejections,",
    "letters,",
    "pruned,",
];

/// A seed with the simulator's options.
pub(super) struct SeedRun {
    pub(super) seed: u64,
    pub(super) options: Vec<&'static str>,
}

/// The runs of `seeds` seeds from `first` on.
pub(super) fn consecutive(first: u64, seeds: u64, options: &[&'static str]) -> Vec<SeedRun> {
    let seeds = (0..seeds).map(|number| first.saturating_add(number));
    let run = |seed| SeedRun {
        seed,
        options: options.to_vec(),
    };
    seeds.map(run).collect()
}

/// Carries out all runs, the first one twice, and prints the result of each.
pub(super) fn run_all(program: &Path, runs: &[SeedRun]) -> CommandResult {
    let totals = Mutex::new(Totals::default());
    let bad = Mutex::new(Vec::new());
    side_by_side(0, runs.len() as u64, |number| {
        let SeedRun { seed, options } = &runs[number as usize];
        let outcome = match number {
            0 => run_twice(program, *seed, options),
            _ => run_one(program, *seed, options),
        };
        match outcome {
            Ok(report) => {
                print!("{report}");
                totals.lock().expect("nobody panics with it").add(&report);
            }
            Err(report) => {
                print!("{report}");
                println!(
                    "  again: cargo xtask sim {} --seed {seed}",
                    options.join(" ")
                );
                bad.lock().expect("nobody panics with it").push(*seed);
            }
        }
        true
    });
    let totals = totals.into_inner().expect("nobody panics with it");
    let bad = bad.into_inner().expect("nobody panics with it");
    println!(
        "good runs: {:.1} h of simulated time, {} faults, {} records acknowledged",
        totals.seconds / 3600.0,
        totals.faults,
        totals.records
    );
    println!(
        "{} batches on the direct path and {} on the general one, with {} switches between them",
        totals.direct_batches, totals.raft_batches, totals.switches
    );
    if totals.groups > 0 {
        println!(
            "{} with a consumer or streams group, {} of them with a failover: {} coordinator failovers, {} hand-overs, {} migrations, {} commits",
            totals.groups,
            totals.groups_with_failover,
            totals.failovers,
            totals.hand_overs,
            totals.migrations,
            totals.commits
        );
    }
    if totals.queue != [0; QUEUE_WORDS.len()] {
        let counts = totals.queue.iter().zip(QUEUE_WORDS);
        let counts: Vec<_> = counts.map(|(sum, word)| format!("{sum} {word}")).collect();
        println!("share groups: {}", counts.join(" ").trim_end_matches(','));
    }
    if bad.is_empty() {
        Ok(())
    } else {
        Err(format!(
            "{} of {} seeds are bad: {bad:?}",
            bad.len(),
            runs.len()
        ))
    }
}

/// Calls `work` with the seeds from `first` on, a few at a time, until there are no more or it
/// returns false.
pub(super) fn side_by_side(first: u64, seeds: u64, work: impl Fn(u64) -> bool + Sync) {
    let next = AtomicU64::new(0);
    std::thread::scope(|scope| {
        for _ in 0..PROCESSES {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= seeds {
                        return;
                    }
                    if !work(first.saturating_add(number)) {
                        next.store(seeds, Ordering::Relaxed);
                    }
                }
            });
        }
    });
}

/// The output of the run, whether it succeeded or not.
pub(super) fn run_one(program: &Path, seed: u64, more: &[&str]) -> Result<String, String> {
    let output = Command::new("sh")
        .args([
            "-c",
            &format!("ulimit -S -t {CPU_SECONDS_MAX} && exec \"$0\" \"$@\""),
        ])
        .arg(program)
        .current_dir(shell::root())
        .arg(seed.to_string())
        .args(more)
        .output();
    let output = output.map_err(|error| format!("the simulator: {error}\n"))?;
    let report = String::from_utf8_lossy(&output.stdout).into_owned();
    if output.status.success() {
        return Ok(report);
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    Err(format!("{report}{errors}  ended with {}\n", output.status))
}

/// Runs a seed twice: both runs must be identical, down to every byte that is sent.
fn run_twice(program: &Path, seed: u64, options: &[&str]) -> Result<String, String> {
    let more = if options.contains(&"--traffic") {
        options.to_vec()
    } else {
        [options, &["--bytes"]].concat()
    };
    let (once, again) = (
        run_one(program, seed, &more)?,
        run_one(program, seed, &more)?,
    );
    if once == again {
        Ok(once)
    } else {
        Err(format!("the runs of seed {seed} differ\n{once}{again}"))
    }
}

/// The sums over all good runs.
#[derive(Default)]
struct Totals {
    seconds: f64,
    faults: u64,
    records: u64,
    direct_batches: u64,
    raft_batches: u64,
    switches: u64,
    groups: u64,
    groups_with_failover: u64,
    failovers: u64,
    hand_overs: u64,
    migrations: u64,
    commits: u64,
    queue: [u64; QUEUE_WORDS.len()],
}

impl Totals {
    /// Adds the numbers in the output of a run, each of which is followed by a known word.
    fn add(&mut self, report: &str) {
        let words: Vec<&str> = report.split_whitespace().collect();
        for pair in words.windows(2) {
            let number = |text: &str| text.parse::<u64>().unwrap_or(0);
            match pair[1] {
                "s," => self.seconds += pair[0].parse::<f64>().unwrap_or(0.0),
                "faults," => self.faults += number(pair[0]),
                "records" => self.records += number(pair[0]),
                "direct" => self.direct_batches += number(pair[0]),
                "general" => self.raft_batches += number(pair[0]),
                "switches," => self.switches += number(pair[0]),
                "failovers," => {
                    self.groups += 1;
                    self.groups_with_failover += number(pair[0]).min(1);
                    self.failovers += number(pair[0]);
                }
                "hand-overs," => self.hand_overs += number(pair[0]),
                "migrations," => self.migrations += number(pair[0]),
                "commits," => self.commits += number(pair[0]),
                word => {
                    if let Some(index) = QUEUE_WORDS.iter().position(|it| *it == word) {
                        self.queue[index] += number(pair[0]);
                    }
                }
            }
        }
    }
}
