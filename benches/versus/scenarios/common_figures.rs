//! The figures and units that several scenarios report.

use crate::brokers::MeasuredUsage;
use crate::figures::{FELL_BEHIND, Figure, MeasuredFigures, lower_is_better};
use crate::latencies::Latencies;
use crate::load::paced::PacedLoad;

const P50: Figure = lower_is_better("p50, ms");
const P99: Figure = lower_is_better("p99, ms");
const P999: Figure = lower_is_better("p99.9, ms");

/// Brokers have fallen behind if a paced load takes this many times as long as its schedule.
const BEHIND_ABOVE: f64 = 1.05;

pub(super) fn add_latencies(turn: &mut MeasuredFigures, latencies: &mut Latencies) {
    for (figure, permille) in [(P50, 500), (P99, 990), (P999, 999)] {
        turn.extend(latencies.at_permille(permille).map(|it| (figure, it)));
    }
}

/// The latencies of brokers that have fallen behind measure only the length of the run, so they are left out.
pub(super) fn add_paced_latencies(
    turn: &mut MeasuredFigures,
    latencies: &mut Latencies,
    load: PacedLoad,
    watched: &MeasuredUsage,
) {
    if has_fallen_behind(load, watched) {
        turn.extend([P50, P99, P999].map(|it| (it, FELL_BEHIND)));
    } else {
        add_latencies(turn, latencies);
    }
}

pub(super) fn has_fallen_behind(load: PacedLoad, watched: &MeasuredUsage) -> bool {
    watched.elapsed > load.duration.mul_f64(BEHIND_ABOVE)
}

pub(super) fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
