//! What the machine allows: a thread that makes only the system calls that a broker cannot do without.
//!
//! As in `versus`, its client runs on the same cores and talks to it over loopback, and only the server's CPU time
//! counts.
#![allow(
    clippy::print_stdout,
    reason = "a command line tool talks to its terminal"
)]

mod bulk;
mod linear;
mod loopback;
mod requests;

use std::io;
use std::path::{Path, PathBuf};

use clap::Parser;
use ottla_benches::durable_floor::DurableMode;
use ottla_benches::{network, replicated_floor, served_floor};
use requests::SyncCall;

/// The least that producing, consuming and a synced append cost on this machine
#[derive(Debug, Parser)]
struct FloorsOptions {
    /// How often each is measured
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// The folder for the files; the system's temporary folder by default
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Measure only how the time grows with the amount of work
    #[arg(long)]
    only_linear: bool,
    /// Measure only large appends to six files
    #[arg(long, conflicts_with = "only_linear")]
    only_six_files: bool,
}

fn main() -> io::Result<()> {
    let options = FloorsOptions::parse();
    network::use_reno();
    let parent = options.folder.unwrap_or_else(std::env::temp_dir);
    let mut rounds = Vec::new();
    for round in 1..=options.rounds {
        let folder = tempfile::tempdir_in(&parent)?;
        let mut figures = vec![linear::measure()];
        if options.only_six_files {
            figures = measure_six_files(folder.path())?;
        } else if !options.only_linear {
            figures.extend(measure_requests(folder.path())?);
        }
        rounds.push(figures);
        println!("round {round} of {}", options.rounds);
    }
    println!("\n{:<60} {:>8} {:>8} {:>8}", "", "median", "least", "most");
    for (row, (title, _)) in rounds[0].iter().enumerate() {
        let mut values: Vec<f64> = rounds.iter().map(|figures| figures[row].1).collect();
        values.sort_by(f64::total_cmp);
        let [median, least, most] = [values.len() / 2, 0, values.len() - 1].map(|at| values[at]);
        println!("{title:<60} {median:>8.3} {least:>8.3} {most:>8.3}");
    }
    Ok(())
}

fn measure_requests(folder: &Path) -> io::Result<Vec<(String, f64)>> {
    let mut figures = Vec::new();
    for rate in requests::RATES {
        for call in SyncCall::ALL {
            figures.extend(requests::measure(folder, call, rate)?);
        }
    }
    figures.push(requests::measure_single(folder)?);
    figures.extend(bulk::measure(folder)?);
    figures.extend(measure_six_files(folder)?);
    let replicated = replicated_floor::cpu_micros_per_record(folder)?;
    figures.push((
        "keyed records on three nodes: CPU, µs".to_owned(),
        replicated,
    ));
    Ok(figures)
}

fn measure_six_files(folder: &Path) -> io::Result<Vec<(String, f64)>> {
    let (mut figures, mut best) = (Vec::new(), 0.0_f64);
    for mode in DurableMode::ALL {
        let speed = mode.measure(folder)?;
        best = best.max(speed);
        figures.push((format!("six files, {}: MiB/s", mode.title()), speed));
    }
    for mode in DurableMode::ALL {
        for size in served_floor::GROUP_SIZES {
            let title = format!("served, {}, groups of {size}: times the best", mode.title());
            figures.push((title, served_floor::measure(folder, mode, size)? / best));
        }
    }
    Ok(figures)
}
