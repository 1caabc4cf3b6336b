//! Runs a window against a model of its share group and of an endpoint.

use PushOutcome::{Accepted, Busy, Failed, Refused, Unanswered, Unreachable};

use super::*;

const ATTEMPTS: i16 = 5;
const CONCURRENCY: usize = 16;
const RESPONSE_MS: u64 = 10;
const POSTPONED_MS: u64 = 30_000;
const BUSY: PushOutcome = Busy {
    retry_after_ms: None,
};

#[derive(Default)]
struct Subscription {
    window: PushWindow<()>,
    now_ms: u64,
    /// By offset, when the share group can deliver a record.
    available: BTreeMap<i64, u64>,
    attempts: BTreeMap<i64, i16>,
    accepted_ms: BTreeMap<i64, u64>,
    dead: Vec<i64>,
    requests: usize,
    is_blocked: bool,
}

impl Subscription {
    fn produce(&mut self, offsets: std::ops::Range<i64>) {
        self.available.extend(offsets.map(|it| (it, 0)));
    }

    /// A record that has failed several times ends a fetch, as in the share group.
    fn fetch(&mut self) {
        let mut wanted = self.window.room();
        let mut due = self.available.extract_if(.., |_, it| *it <= self.now_ms);
        while wanted > 0
            && let Some((offset, _)) = due.next()
        {
            let count = self.attempts.get(&offset).unwrap_or(&0) + 1;
            self.window.insert((0, Offset(offset)), ((), 1), count);
            wanted -= 1;
            if count > ATTEMPTS / 2 {
                wanted = self.window.room();
            }
        }
    }

    fn run_for(&mut self, duration_ms: u64, endpoint: impl Fn(i64) -> PushOutcome) {
        let end_ms = self.now_ms + duration_ms;
        while self.now_ms < end_ms {
            let now_ms = self.now_ms;
            self.fetch();
            let started = Vec::from_iter(std::iter::from_fn(|| {
                self.window.start(CONCURRENCY, now_ms)
            }));
            let is_idle = started.is_empty() && self.available.is_empty();
            let next_ms = self.window.next_start_ms(CONCURRENCY).unwrap_or(end_ms);
            self.now_ms = if is_idle {
                next_ms.min(end_ms)
            } else {
                now_ms + RESPONSE_MS
            };
            self.requests += started.len();
            for (key, ()) in started {
                if self.is_blocked {
                    self.window.note_blocking(key);
                }
                for (key, verdict) in self.window.finish(key, endpoint(key.1.0), self.now_ms) {
                    self.acknowledge(key.1.0, verdict);
                }
            }
        }
    }

    fn acknowledge(&mut self, offset: i64, verdict: PushVerdict) {
        let attempts = self.attempts.entry(offset).or_default();
        match verdict {
            PushVerdict::Accept => _ = self.accepted_ms.insert(offset, self.now_ms),
            PushVerdict::Postpone => _ = self.available.insert(offset, self.now_ms + POSTPONED_MS),
            PushVerdict::Release if *attempts + 1 < ATTEMPTS => {
                *attempts += 1;
                self.available
                    .insert(offset, self.now_ms + (500 << *attempts));
            }
            PushVerdict::Release | PushVerdict::Reject => self.dead.push(offset),
        }
    }
}

fn failing_below(end: i64, outcome: PushOutcome) -> impl Fn(i64) -> PushOutcome {
    move |offset| if offset < end { outcome } else { Accepted }
}

#[test]
fn concurrency_grows_with_each_success() {
    let mut subscription = Subscription::default();
    subscription.produce(0..100);
    for total in [1, 3, 7, 15, 31, 47] {
        subscription.run_for(RESPONSE_MS, |_| Accepted);
        assert_eq!(subscription.requests, total);
    }
}

#[test]
fn an_outage_of_a_day_makes_no_dead_letter_and_gets_few_requests() {
    for outcome in [Failed, Refused, Unanswered, BUSY, Unreachable] {
        let mut subscription = Subscription::default();
        subscription.produce(0..20);
        subscription.run_for(1_000, |_| Accepted);
        subscription.produce(20..23);
        subscription.run_for(24 * HOUR_MS, |_| outcome);
        assert!(subscription.requests < 9_000, "{outcome:?}");
        subscription.run_for(BACKOFF_MS_MAX + 1_000, |_| Accepted);
        assert_eq!(subscription.accepted_ms.len(), 23, "{outcome:?}");
    }
}

#[test]
fn a_record_that_cannot_be_compared_with_others_does_not_become_a_dead_letter() {
    for outcome in [Failed, Refused, Unanswered, BUSY] {
        let mut subscription = Subscription::default();
        subscription.produce(0..1);
        subscription.run_for(HOUR_MS, |_| outcome);
        assert!(subscription.dead.is_empty(), "{outcome:?}");
    }
}

#[test]
fn an_error_of_the_application_counts_for_the_last_record_of_a_batch() {
    for (outcome, dead) in [(Failed, 1), (Refused, 0)] {
        let mut subscription = Subscription::default();
        subscription.produce(0..3);
        subscription.run_for(HOUR_MS, |it| if it == 2 { outcome } else { Accepted });
        assert_eq!(subscription.dead.len(), dead, "{outcome:?}");
    }
}

#[test]
fn a_record_that_blocks_its_partition_uses_up_its_attempts_if_the_application_answers() {
    for (outcome, dead) in [(Failed, 1), (Refused, 1), (Unanswered, 0), (Unreachable, 0)] {
        let mut subscription = Subscription {
            is_blocked: true,
            ..Subscription::default()
        };
        subscription.produce(0..1);
        subscription.run_for(60_000, |_| outcome);
        assert_eq!(subscription.dead.len(), dead, "{outcome:?}");
    }
}

#[test]
fn good_records_between_many_bad_ones_are_found() {
    let mut subscription = Subscription::default();
    subscription.produce(0..1_005);
    subscription.run_for(20_000, |it| {
        if (500..505).contains(&it) {
            Accepted
        } else {
            Refused
        }
    });
    assert_eq!(subscription.accepted_ms.len(), 5);
}

#[test]
fn slow_requests_do_not_keep_others_from_starting() {
    let mut window = PushWindow::default();
    (0..20).for_each(|it| window.insert((0, Offset(it)), ((), 1), 1));
    let started = (0..100).filter(|it| window.start(CONCURRENCY, it * 100).is_some());
    assert_eq!(started.take(3).last(), Some(6));
    (7..100).for_each(|it| _ = window.start(CONCURRENCY, it * 100));
    assert_eq!(window.sending(), CONCURRENCY - CONCURRENCY / RESERVED_PART);
}

/// Runs for 150 seconds after `slow` records that each take 17 seconds. Each second, three records follow that take
/// [`RESPONSE_MS`]. Returns the longest time for which one of these has waited, and the number of slow requests.
fn behind_slow_records(slow: i64, outcome: PushOutcome) -> (u64, usize) {
    let (mut it, mut running, mut slow_requests) = (Subscription::default(), BTreeSet::new(), 0);
    it.produce(-40..0);
    it.run_for(1_000, |_| Accepted);
    it.produce(0..slow);
    let written_ms = |offset: i64| ((offset - slow) / 3 + 2) as u64 * 1_000;
    let mut next = slow;
    for now_ms in (1_000..152_000).step_by(RESPONSE_MS as usize) {
        it.now_ms = now_ms;
        while written_ms(next) <= now_ms.min(150_000) {
            it.produce(next..next + 1);
            next += 1;
        }
        while let Some(&(_, key)) = running
            .first()
            .filter(|it: &&(u64, HeldKey)| it.0 <= now_ms)
        {
            running.pop_first();
            let outcome = if key.1.0 < slow { outcome } else { Accepted };
            for (key, verdict) in it.window.finish(key, outcome, now_ms) {
                it.acknowledge(key.1.0, verdict);
            }
        }
        it.fetch();
        while let Some((key, ())) = it.window.start(CONCURRENCY, now_ms) {
            slow_requests += usize::from(key.1.0 < slow);
            running.insert((
                now_ms + if key.1.0 < slow { 17_000 } else { RESPONSE_MS },
                key,
            ));
        }
        assert!(running.len() <= CONCURRENCY);
    }
    let waited_ms = |offset| {
        it.accepted_ms
            .get(&offset)
            .map_or(u64::MAX, |it| it - written_ms(offset))
    };
    ((slow..next).map(waited_ms).max().unwrap(), slow_requests)
}

#[test]
fn a_backlog_of_slow_records_leaves_requests_for_new_ones() {
    for slow in [20, 200, 1_000] {
        for outcome in [Accepted, Unanswered] {
            let (waited_ms, slow_requests) = behind_slow_records(slow, outcome);
            assert!(
                waited_ms < 2_000,
                "{waited_ms} ms behind {slow} that are {outcome:?}"
            );
            assert!(
                slow_requests >= 20,
                "{slow_requests} of {slow} that are {outcome:?}"
            );
        }
    }
}

#[test]
fn one_bad_record_in_a_hundred_delays_no_other() {
    for outcome in [Refused, Failed, Unanswered] {
        let mut subscription = Subscription::default();
        subscription.produce(0..40);
        subscription.run_for(1_000, |_| Accepted);
        for first in (40..20_000).step_by(5) {
            subscription.produce(first..first + 5);
            subscription.run_for(
                RESPONSE_MS,
                |it| if it % 100 == 0 { outcome } else { Accepted },
            );
            let is_done = |it: i64| it % 100 == 0 || subscription.accepted_ms.contains_key(&it);
            assert!((first..first + 5).all(is_done), "{outcome:?} at {first}");
        }
        assert!(subscription.dead.len() > 100, "{outcome:?}");
    }
}

#[test]
fn a_good_record_behind_many_bad_ones_is_sent_and_makes_them_dead_letters() {
    for (bad, wait_ms) in [(20, 1_100), (600, 1_100), (5_000, 10_000)] {
        let mut subscription = Subscription::default();
        subscription.produce(0..bad);
        subscription.run_for(25_000, failing_below(bad, Refused));
        assert_eq!(subscription.dead, [0; 0]);
        subscription.produce(bad..bad + 1);
        subscription.run_for(wait_ms, failing_below(bad, Refused));
        assert!(subscription.accepted_ms.contains_key(&bad), "{bad}");
    }
    let mut subscription = Subscription::default();
    subscription.produce(0..20);
    subscription.run_for(30_000, failing_below(20, Refused));
    subscription.produce(20..21);
    subscription.run_for(30_000, failing_below(20, Refused));
    assert_eq!(subscription.dead.len(), 20);
}

#[test]
fn an_endpoint_that_is_busy_for_one_record_alone_costs_it_an_attempt_an_hour() {
    let mut subscription = Subscription::default();
    subscription.produce(0..2);
    subscription.run_for(HOUR_MS - 60_000, failing_below(1, BUSY));
    assert_eq!(subscription.attempts.get(&0), None);
    subscription.run_for(120_000, failing_below(1, BUSY));
    assert_eq!(subscription.attempts[&0], 1);
}

#[test]
fn retry_after_is_obeyed_for_up_to_an_hour_or_until_the_endpoint_changes() {
    for (asked, waited) in [(5000, 5000), (u64::MAX, HOUR_MS)] {
        let mut subscription = Subscription::default();
        subscription.produce(0..5);
        let retry_after_ms = Some(asked);
        subscription.run_for(3 * RESPONSE_MS, |_| Busy { retry_after_ms });
        assert_eq!(
            subscription.window.next_start_ms(5),
            Some(3 * RESPONSE_MS + waited)
        );
        subscription.window.retry_now();
        assert_eq!(subscription.window.next_start_ms(5), Some(0));
    }
}

#[test]
fn retry_after_for_one_record_delays_only_that_record() {
    let retry_after_ms = Some(600_000);
    let mut subscription = Subscription::default();
    subscription.produce(0..50);
    subscription.run_for(1_000, failing_below(1, Busy { retry_after_ms }));
    assert_eq!(subscription.accepted_ms.len(), 49);
    subscription.run_for(700_000, |_| Accepted);
    assert_eq!(subscription.accepted_ms[&0] / 1_000, 600);
}

#[test]
fn good_records_do_not_wait_while_thousands_of_bad_ones_use_up_their_attempts() {
    for (bad, interval_ms) in [(3_000, 4_000), (3_000, 15_000), (8_000, 7_000)] {
        let mut it = Subscription::default();
        let endpoint = |offset| if offset < bad { Refused } else { Accepted };
        it.produce(0..bad);
        for good in bad..bad + 30 {
            it.produce(good..good + 1);
            it.run_for(interval_ms, endpoint);
        }
        let late = (0..29).filter(|number| {
            let due_ms = (*number as u64 + 2) * interval_ms;
            let accepted_ms = it.accepted_ms.get(&(bad + number));
            accepted_ms.is_none_or(|it| *it > due_ms)
        });
        assert_eq!(Vec::from_iter(late), [0; 0], "{bad} {interval_ms}");
    }
}

#[test]
fn a_good_record_behind_thousands_that_find_the_endpoint_busy_is_sent() {
    let mut subscription = Subscription::default();
    subscription.produce(0..2_501);
    subscription.run_for(10_000, failing_below(2_500, BUSY));
    assert!(subscription.accepted_ms.contains_key(&2_500));
    assert_eq!(subscription.dead, [0; 0]);
}

#[test]
fn large_or_many_records_stop_further_fetches() {
    let mut window = PushWindow::default();
    (0..513).for_each(|it| window.insert((0, Offset(it)), ((), 1), 1));
    assert_eq!(window.room(), 0);
    window.clear();
    window.insert((0, Offset(0)), ((), HELD_BYTES_MAX), 1);
    assert_eq!(window.room(), 0);
}
