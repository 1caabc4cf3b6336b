//! The figures and units that several scenarios report.

use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::latencies::Latencies;

const P50: Figure = lower_is_better("p50, ms");
const P99: Figure = lower_is_better("p99, ms");
const P999: Figure = lower_is_better("p99.9, ms");

pub(super) fn add_latencies(turn: &mut MeasuredFigures, latencies: &mut Latencies) {
    for (figure, permille) in [(P50, 500), (P99, 990), (P999, 999)] {
        turn.extend(latencies.at_permille(permille).map(|it| (figure, it)));
    }
}

pub(super) fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
