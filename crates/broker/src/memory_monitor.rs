//! Watches the memory budget: reports the parts that are short in the log, in the metrics and to `ottla cluster health`,
//! and returns freed memory to the operating system.

use std::sync::{Arc, Weak};
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_network::metrics::MetricsPage;
use ottla_network::server::SocketServer;
use ottla_platform::allocator::{self, HeapTrimmer};
use ottla_platform::memory::{MemoryAccount, MemoryBudget};
use ottla_platform::work::blocking;
use ottla_protocol::extensions::memory_report::MemoryShortage;
use tokio::time::{MissedTickBehavior, interval};

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The heap is examined at every so many checks.
const CHECKS_PER_TRIM: u32 = 2;
/// A part becomes short when it has limited work in this many checks in a row, and recovers after as many without.
const CHECKS_TO_CHANGE: u8 = 2;

const PARTS: usize = 8;

const CHECK_THE_DISK: &str = "the disk is slower than the incoming records: check the disk, or move partitions to other brokers";

/// The use of one part of the budget.
struct PartUsage {
    name: &'static str,
    used_bytes: usize,
    limit_bytes: usize,
    shortages: u64,
    effect: &'static str,
    advice: &'static str,
}

fn parts(broker: &BrokerContext, network: &SocketServer) -> [PartUsage; PARTS] {
    let directories = || broker.storage.directories.iter();
    let budgets = Vec::from_iter(directories().map(|it| it.memory()));
    let sum = |name,
               budgets: &[&MemoryBudget],
               part: fn(&MemoryBudget) -> &MemoryAccount,
               effect,
               advice| PartUsage {
        name,
        used_bytes: budgets.iter().map(|it| part(it).used_bytes()).sum(),
        limit_bytes: budgets.iter().map(|it| part(it).limit_bytes()).sum(),
        shortages: budgets.iter().map(|it| part(it).shortages()).sum(),
        effect,
        advice,
    };
    let whole = |name, account: &MemoryAccount, effect, advice| PartUsage {
        name,
        used_bytes: account.used_bytes(),
        limit_bytes: account.limit_bytes(),
        shortages: account.shortages(),
        effect,
        advice,
    };
    let requests = network.memory();
    [
        PartUsage {
            name: "requests",
            used_bytes: requests.limit_bytes() - requests.available_bytes(),
            limit_bytes: requests.limit_bytes(),
            shortages: broker.metrics.memory.wait_count(),
            effect: "requests wait before they are read",
            advice: "raise ottla.memory.budget.bytes or queued.max.request.bytes, or find out why responses take long",
        },
        sum(
            "unwritten",
            &budgets,
            |it| &it.unwritten,
            "producers are slowed",
            CHECK_THE_DISK,
        ),
        sum(
            "responses",
            &budgets[..1],
            |it| &it.responses,
            "fetches return fewer records",
            "look for consumers that read their responses slowly, or raise ottla.memory.budget.bytes",
        ),
        sum(
            "replication",
            &budgets,
            |it| &it.replication,
            "replicas fall behind their leaders",
            CHECK_THE_DISK,
        ),
        // A log that keeps fewer entries is not short of anything.
        sum("tails", &budgets, |it| &it.tails, "", ""),
        whole(
            "offsets",
            broker.groups.coordinators.memory(),
            "groups cannot commit offsets for new partitions",
            "delete unused groups, or raise ottla.offsets.memory.bytes",
        ),
        whole(
            "transactions",
            broker.transactions.coordinators.memory(),
            "producers with a new transactional ID cannot start",
            "have producers reuse their IDs, lower transactional.id.expiration.ms, or raise ottla.transactions.memory.bytes",
        ),
        PartUsage {
            name: "producers",
            used_bytes: directories().map(|it| it.producer_memory_bytes()).sum(),
            limit_bytes: broker.config.producers.memory_bytes,
            shortages: directories().map(|it| it.stats().evicted_producers).sum(),
            effect: "idle producers are evicted, and their retries can create duplicates",
            advice: "have clients reuse their producers, lower producer.id.expiration.ms, or raise ottla.producers.memory.bytes",
        },
    ]
}

pub(crate) fn write_metrics(
    broker: &BrokerContext,
    network: &SocketServer,
    page: &mut MetricsPage,
) {
    let parts = parts(broker, network);
    let mut write = |name, figure: fn(&PartUsage) -> u64| {
        let mut family = page.family(name);
        for part in &parts {
            family.sample(&[("part", part.name)], figure(part));
        }
    };
    write("ottla_memory_used_bytes", |it| it.used_bytes as u64);
    write("ottla_memory_limit_bytes", |it| it.limit_bytes as u64);
    write("ottla_memory_shortages_total", |it| it.shortages);
    if let Some(heap) = allocator::heap_usage() {
        page.sample("ottla_memory_heap_live_bytes", heap.live_bytes);
    }
}

/// Whether a part counts as short. A single burst does not. Pure.
#[derive(Clone, Copy, Default)]
struct ShortageHistory {
    shortages: u64,
    is_short: bool,
    /// The checks in a row that have contradicted `is_short`.
    contrary_checks: u8,
}

impl ShortageHistory {
    /// Takes the part's counter of shortages. Returns whether `is_short` has changed.
    fn observe(&mut self, shortages: u64) -> bool {
        let has_limited = std::mem::replace(&mut self.shortages, shortages) != shortages;
        self.contrary_checks = if has_limited == self.is_short {
            0
        } else {
            self.contrary_checks + 1
        };
        let has_changed = self.contrary_checks == CHECKS_TO_CHANGE;
        if has_changed {
            (self.is_short, self.contrary_checks) = (has_limited, 0);
        }
        has_changed
    }
}

pub(crate) async fn run(broker: Weak<BrokerContext>, network: Arc<SocketServer>) {
    let (mut histories, mut trimmer) =
        ([ShortageHistory::default(); PARTS], HeapTrimmer::default());
    let mut ticks = interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for check in (0..CHECKS_PER_TRIM).cycle() {
        ticks.tick().await;
        match broker.upgrade() {
            Some(broker) => {
                *broker.statuses.memory.lock() =
                    short_parts(&parts(&broker, &network), &mut histories)
            }
            None => return,
        }
        if check == 0 && HeapTrimmer::is_worthwhile() {
            trimmer = blocking(move || trimmer.run()).await.unwrap_or_default();
        }
    }
}

fn short_parts(parts: &[PartUsage], histories: &mut [ShortageHistory]) -> Vec<MemoryShortage> {
    let mut short = Vec::new();
    for (usage, history) in parts.iter().zip(histories) {
        let PartUsage {
            name: part,
            limit_bytes,
            effect,
            advice,
            ..
        } = *usage;
        match (history.observe(usage.shortages), history.is_short) {
            (true, true) => tracing::warn!(
                part,
                limit_bytes,
                "A part of the memory budget is short, so {effect}; {advice}"
            ),
            (true, false) => tracing::info!(part, "A part of the memory budget is no longer short"),
            (false, _) => {}
        }
        short.extend(history.is_short.then(|| MemoryShortage {
            part: part.to_owned(),
            limit_bytes: limit_bytes as u64,
            effect: effect.to_owned(),
            advice: advice.to_owned(),
        }));
    }
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_is_short_while_it_keeps_limiting_work() {
        let mut history = ShortageHistory::default();
        let is_short = [9, 9, 10, 11, 11, 12, 12, 12].map(|shortages| {
            history.observe(shortages);
            history.is_short
        });
        assert_eq!(
            is_short,
            [false, false, false, true, true, true, true, false]
        );
    }
}
