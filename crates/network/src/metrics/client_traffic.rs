//! The traffic of each combination of a user and a client ID, and the time for which it was throttled.
//!
//! A client gets an entry when it first produces, fetches or is throttled. The entry outlasts its connections for a while, so
//! that a client which comes and goes is seen too.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::extensions::traffic_report::TrafficCounts;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::counter::Counter;
use super::page::MetricsPage;

const CLOSED_KEPT_FOR: Duration = Duration::from_mins(10);
/// The most clients without a connection that are kept. The limits on connections bound the others.
const CLOSED_MAX: usize = 1_000;

type ClientName = (String, String);

#[derive(Default)]
pub struct ClientTraffic(Mutex<KnownClients>);

#[derive(Default)]
struct KnownClients {
    /// Each with the time at which it was first found without a connection.
    entries: BTreeMap<ClientName, (Arc<ClientCounters>, Option<Instant>)>,
    added_since_sweep: usize,
}

/// The connections of a client share these.
#[derive(Default)]
pub(crate) struct ClientCounters {
    pub(super) produced_bytes: Counter,
    pub(super) fetched_bytes: Counter,
    /// For how long any of its connections is throttled, including the time until the last throttle ends, and that end.
    throttled: Mutex<(Duration, Option<Instant>)>,
}

impl ClientCounters {
    pub(super) fn throttle(&self, now: Instant, until: Instant) {
        let (total, end) = &mut *self.throttled.lock();
        *total += until.saturating_duration_since(end.unwrap_or(now).max(now));
        *end = (*end).max(Some(until));
    }

    fn counts(&self, now: Instant) -> TrafficCounts {
        let (total, end) = *self.throttled.lock();
        let ahead = end.unwrap_or(now).saturating_duration_since(now);
        TrafficCounts {
            produced_bytes: self.produced_bytes.get(),
            fetched_bytes: self.fetched_bytes.get(),
            throttled_ms: total.saturating_sub(ahead).as_millis() as u64,
            ..TrafficCounts::default()
        }
    }
}

impl ClientTraffic {
    pub(super) fn counters(&self, name: ClientName) -> Arc<ClientCounters> {
        let mut known = self.0.lock();
        if !known.entries.contains_key(&name) {
            known.added_since_sweep += 1;
        }
        let entry = known.entries.entry(name).or_default();
        entry.1 = None;
        let counters = Arc::clone(&entry.0);
        if known.added_since_sweep > CLOSED_MAX {
            known.sweep(Instant::now());
        }
        counters
    }

    /// At most so many clients, and the number of the others. The throttled ones come first, and then those with the most traffic.
    pub fn largest(&self, count_max: usize) -> (Vec<(ClientName, TrafficCounts)>, usize) {
        let (mut known, now) = (self.0.lock(), Instant::now());
        known.sweep(now);
        let all = known
            .entries
            .iter()
            .map(|(name, it)| (name, it.0.counts(now)));
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(_, it)| Reverse((it.throttled_ms > 0, it.bytes())));
        let listed = all.iter().take(count_max).map(|it| (it.0.clone(), it.1));
        (listed.collect(), all.len().saturating_sub(count_max))
    }

    pub fn write(&self, page: &mut MetricsPage, count_max: usize) {
        if !page.includes("ottla_client_produced_bytes_total") {
            return;
        }
        let (clients, omitted) = self.largest(count_max);
        let mut write = |name, figure: fn(&TrafficCounts) -> f64| {
            let mut family = page.family(name);
            for ((user, client_id), counts) in &clients {
                family.sample(&[("user", user), ("client_id", client_id)], figure(counts));
            }
        };
        write("ottla_client_produced_bytes_total", |it| {
            it.produced_bytes as f64
        });
        write("ottla_client_fetched_bytes_total", |it| {
            it.fetched_bytes as f64
        });
        write("ottla_client_throttled_seconds_total", |it| {
            it.throttled_ms as f64 / 1000.0
        });
        page.sample("ottla_client_omitted_clients", omitted);
    }
}

impl KnownClients {
    /// Forgets the clients that have been gone for long, and the smallest of those beyond the limit.
    fn sweep(&mut self, now: Instant) {
        self.added_since_sweep = 0;
        let mut closed = Vec::new();
        self.entries.retain(|name, (counters, closed_at)| {
            if Arc::strong_count(counters) > 1 {
                return true;
            }
            let is_kept = now - *closed_at.get_or_insert(now) < CLOSED_KEPT_FOR;
            closed.extend(is_kept.then(|| (counters.counts(now).bytes(), name.clone())));
            is_kept
        });
        closed.sort_unstable();
        for (_, name) in closed.iter().rev().skip(CLOSED_MAX) {
            self.entries.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_largest_closed_clients_are_kept_for_a_while() {
        let traffic = ClientTraffic::default();
        let add = |id: u64| {
            let counters = traffic.counters(("ann".to_owned(), id.to_string()));
            counters.produced_bytes.add(id);
            counters
        };
        let _open = add(0);
        (1..5_000).rev().for_each(|id| drop(add(id)));
        assert!(traffic.0.lock().entries.len() <= 2 * CLOSED_MAX + 2);
        let (largest, omitted) = traffic.largest(1);
        assert_eq!((largest[0].1.produced_bytes, omitted), (4_999, CLOSED_MAX));
        tokio::time::advance(CLOSED_KEPT_FOR).await;
        assert_eq!(traffic.largest(9).0.len(), 1);
    }

    #[test]
    fn overlapping_throttles_count_once_and_only_as_they_pass() {
        let (counters, start) = (ClientCounters::default(), Instant::now());
        let at = |seconds| start + Duration::from_secs(seconds);
        counters.throttle(at(0), at(4));
        counters.throttle(at(1), at(5));
        assert_eq!(counters.counts(at(2)).throttled_ms, 2_000);
        counters.throttle(at(9), at(10));
        assert_eq!(counters.counts(at(20)).throttled_ms, 6_000);
    }
}
