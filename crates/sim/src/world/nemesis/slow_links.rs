//! Long round trips between all brokers, which last while other faults come and go.

use std::time::Duration;

use turmoil::Sim;

use super::schedule::{FaultScheduler, LATENCY_MAX};
use crate::world::broker::{BROKERS, host_name};

/// The latency in each direction is at least this, and at most so much more.
const LATENCY_MIN: Duration = Duration::from_millis(100);
const LATENCY_MORE_MS_MAX: u64 = 400;

impl FaultScheduler {
    /// Gives each link between brokers a round trip of its own, of 0.2 to 1 second.
    pub(in crate::world) fn slow_down_links(&mut self, sim: &Sim<'_>) {
        for (one, other) in links_between_brokers() {
            let latency = LATENCY_MIN + self.random_duration(LATENCY_MORE_MS_MAX);
            tracing::info!(one, other, ?latency, "Nemesis: the link is slow");
            sim.set_link_latency(one, other, latency);
        }
        self.count_fault("SlowLinks");
    }

    /// turmoil keeps a link's own latency for good, so the fault `SlowNetwork` does not affect these links afterwards.
    pub(in crate::world) fn restore_links(sim: &Sim<'_>) {
        tracing::info!("Nemesis: the links between brokers are quick again");
        for (one, other) in links_between_brokers() {
            // Only this call lowers the minimum.
            sim.set_link_latency(one.as_str(), other.as_str(), Duration::ZERO);
            sim.set_link_max_message_latency(one, other, LATENCY_MAX);
        }
    }
}

fn links_between_brokers() -> impl Iterator<Item = (String, String)> {
    (1..=BROKERS)
        .flat_map(|one| (one + 1..=BROKERS).map(move |other| (host_name(one), host_name(other))))
}
