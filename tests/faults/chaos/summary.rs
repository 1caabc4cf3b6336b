//! The output of a run: a line for each slow recovery, and a summary at the end.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::faults::chaos::cluster::ChaosCluster;
use crate::faults::chaos::fault::ChaosFault;
use crate::faults::chaos::history::{ChaosHistory, ChaosTransaction};
use crate::faults::chaos::judge::CheckFindings;
use crate::faults::chaos::plan::ChaosPlan;
use crate::faults::chaos::recorder::ChaosCounts;

/// Recoveries that take longer are printed.
const SLOW: Duration = Duration::from_secs(10);

pub(crate) struct Summary {
    plan: ChaosPlan,
    faults: BTreeMap<&'static str, u32>,
    recoveries: Vec<Duration>,
}

impl Summary {
    pub(crate) fn new(plan: ChaosPlan) -> Summary {
        Summary {
            plan,
            faults: BTreeMap::new(),
            recoveries: Vec::new(),
        }
    }

    pub(crate) fn count(&mut self, fault: &ChaosFault) {
        *self.faults.entry(fault.name()).or_default() += 1;
    }

    /// Adds the time of a recovery; `None` if it exceeded the time limit.
    pub(crate) fn recovered(&mut self, longest: Option<Duration>, after: &str) {
        self.recoveries.extend(longest);
        if longest.is_none_or(|longest| longest > SLOW) {
            println!("everything recovered within {longest:?} after {after}");
        }
    }

    /// Prints the summary at the end.
    pub(crate) fn print(
        &self,
        took: Duration,
        history: &ChaosHistory,
        counts: &ChaosCounts,
        world: &ChaosCluster,
        findings: &[CheckFindings],
    ) {
        let ChaosPlan { nemesis, seed, .. } = self.plan;
        let minutes = took.as_secs_f64() / 60.0;
        let sent: u64 = history.sent.iter().sum();
        let rejected: u64 = counts.rejected.values().sum();
        let longest = self.recoveries.iter().max().copied().unwrap_or_default();
        let longest_gap = history.longest_gaps_ms().into_iter().max().unwrap_or(0);
        let longest_gap = Duration::from_millis(longest_gap);
        let anomalies: u64 = findings.iter().map(CheckFindings::count).sum();
        let ChaosCounts {
            acknowledged,
            unknown,
            reads,
            sessions,
            list_offsets_requests: questions,
            list_offsets_responses: answers,
            ..
        } = counts;
        let transfers = |is: fn(&ChaosTransaction) -> bool| {
            let all = history.transactions.iter();
            all.filter(|it| is(it)).count()
        };
        println!(
            "nemesis={} seed={seed} minutes={minutes:.1} faults: {}; {} recoveries, the longest {longest:.1?}; \
             the longest time without an acknowledgement in a partition {longest_gap:.1?}; \
             records: {sent} sent, {acknowledged} acknowledged, {unknown} unknown, {rejected} rejected{}; \
             {reads} reads in {sessions} sessions{}; ListOffsets: {questions} requests, {answers} responses; {} transactions begun, {} committed, {} aborted; \
             anomalies: {anomalies}",
            nemesis.name(),
            listed(&self.faults),
            self.recoveries.len(),
            in_brackets(&counts.rejected),
            in_brackets(&counts.failed_sessions),
            transfers(|it| !it.partitions.is_empty()),
            transfers(|it| it.is_committed),
            transfers(|it| it.is_aborted),
        );
        if let Some(flips) = world.flipped_bits() {
            println!("{flips} bits were flipped on one disk, and everything is repaired");
        }
        if world.ended_by_disk() > 0 {
            println!(
                "{} times a broker stopped because its disk failed",
                world.ended_by_disk()
            );
        }
    }
}

fn listed<K: std::fmt::Display, V: std::fmt::Display>(counts: &BTreeMap<K, V>) -> String {
    let words = counts.iter().map(|(what, count)| format!("{what} {count}"));
    words.collect::<Vec<_>>().join(", ")
}

fn in_brackets(counts: &BTreeMap<String, u64>) -> String {
    if counts.is_empty() {
        String::new()
    } else {
        format!(" ({})", listed(counts))
    }
}
