//! The scenarios. Each starts with a [warm-up](crate::warm_up).

pub(crate) mod bulk;
pub(crate) mod cleaning;
pub(crate) mod cold;
pub(crate) mod failover;
pub(crate) mod group;
pub(crate) mod handshakes;
pub(crate) mod idle;
pub(crate) mod leader_faults;
pub(crate) mod paced;
pub(crate) mod partitions;
pub(crate) mod queue;
pub(crate) mod tiering;
pub(crate) mod transactions;
pub(crate) mod validation;

use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::latencies::Latencies;

/// The topic for the warm-up.
pub(crate) const WARM_UP: &str = "warm-up";
/// The topic that is measured.
pub(crate) const TOPIC: &str = "measured";

const P50: Figure = lower_is_better("p50, ms");
const P99: Figure = lower_is_better("p99, ms");
const P999: Figure = lower_is_better("p99.9, ms");

fn add_latencies(turn: &mut MeasuredFigures, latencies: &mut Latencies) {
    for (figure, permille) in [(P50, 500), (P99, 990), (P999, 999)] {
        turn.extend(latencies.at_permille(permille).map(|it| (figure, it)));
    }
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}
