//! The metrics of share sessions and share partitions.

use std::cmp::Reverse;
use std::sync::atomic::Ordering;

use ottla_network::metrics::MetricsPage;
use ottla_share::batches::FailureKind;
use ottla_share::partition::{BreakerState, DeliveryCounts};

use super::manager::{HostedGroup, ShareManager};

/// The sums of a group's share partitions on this broker.
#[derive(Default)]
struct GroupTotals {
    /// In the order of [`STATES`].
    records: [i64; 3],
    open_breakers: usize,
    counts: DeliveryCounts,
}

const STATES: [&str; 3] = ["acquired", "waiting", "archiving"];

impl ShareManager {
    /// Lists at most this many groups, those with the most unfinished records.
    pub fn write_metrics(&self, page: &mut MetricsPage, listed_max: usize) {
        let sessions = self.sessions.lock();
        page.sample("ottla_share_sessions", sessions.count());
        page.sample("ottla_share_session_partitions", sessions.partition_count);
        drop(sessions);
        let failures = self.dead_letter_failures.load(Ordering::Relaxed);
        page.sample("ottla_share_dead_letter_failures_total", failures);
        let hosted = self.hosted.read();
        page.sample("ottla_share_partitions", hosted.partition_count);
        let mut groups: Vec<_> = hosted
            .by_id
            .iter()
            .map(|(id, it)| (id.clone(), it.totals()))
            .collect();
        drop(hosted);
        groups.sort_by_key(|(_, totals)| Reverse(totals.records.iter().sum::<i64>()));
        groups.truncate(listed_max);
        let mut family = page.family("ottla_share_records");
        for (group, totals) in &groups {
            for (state, count) in STATES.into_iter().zip(totals.records) {
                family.sample(&[("group", group), ("state", state)], count);
            }
        }
        let mut family = page.family("ottla_share_deliveries_total");
        for (group, GroupTotals { counts, .. }) in &groups {
            let failed = FailureKind::ALL
                .map(FailureKind::name)
                .into_iter()
                .zip(counts.failed);
            for (result, count) in failed.chain([("accepted", counts.accepted)]) {
                family.sample(&[("group", group), ("result", result)], count);
            }
        }
        let mut family = page.family("ottla_share_given_up_records_total");
        for (group, totals) in &groups {
            family.sample(&[("group", group)], totals.counts.given_up);
        }
        let mut family = page.family("ottla_share_open_breakers");
        for (group, totals) in &groups {
            family.sample(&[("group", group)], totals.open_breakers);
        }
    }
}

impl HostedGroup {
    fn totals(&self) -> GroupTotals {
        let mut totals = GroupTotals {
            counts: self.earlier_counts,
            ..GroupTotals::default()
        };
        let loaded = self.partitions.values();
        for one in loaded.filter_map(|it| Some(it.state.lock().partition.as_ref()?.statistics())) {
            totals.records[0] += one.acquired;
            totals.records[1] += one.waiting;
            totals.records[2] += one.archiving;
            totals.open_breakers += usize::from(one.breaker != BreakerState::Closed);
            totals.counts += one.counts;
        }
        totals
    }
}
