//! Random consumers, time and failovers, with random settings.

use std::collections::{BTreeMap, BTreeSet};

use ottla_statemachine::harness::TestRandom;

use super::*;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// A share partition, and what its consumers and its dead-letter topic have seen.
struct ObservedQueue {
    queue: QueueHarness,
    keys: String,
    locks: BTreeMap<i64, (&'static str, Timestamp)>,
    unconfirmed: BTreeSet<i64>,
    /// Accepted, and that is saved; or in the dead-letter topic.
    finished: BTreeSet<i64>,
}

impl ObservedQueue {
    fn fetch(&mut self, member: &'static str, wanted: i64, mode: AcquireMode) {
        let settings = self.queue.partition.settings;
        for (offsets, count) in self.queue.acquire(member, wanted, mode) {
            assert!(count <= settings.delivery_limit);
            for offset in offsets {
                assert!(!self.finished.contains(&offset), "{offset} came back");
                let lock = (member, self.queue.now.plus_ms(settings.lock_ms));
                assert!(
                    self.locks.insert(offset, lock).is_none(),
                    "{offset} is locked twice"
                );
                let key_of = |offset: i64| self.keys.as_bytes()[usize::try_from(offset).unwrap()];
                let is_ordered = settings.is_ordered_by_key && key_of(offset) != b'-';
                let mut earlier = (0..offset).filter(|it| key_of(*it) == key_of(offset));
                assert!(!is_ordered || earlier.all(|it| self.finished.contains(&it)));
            }
        }
        assert!(self.locks.len() as i64 <= settings.locks_max);
    }

    fn answer(&mut self, member: &str, offset: i64, code: i8) {
        let holds = self.locks.get(&offset).is_some_and(|it| it.0 == member);
        let is_below = offset < self.queue.start();
        let result = self.queue.try_answer(member, &[(offset, offset, &[code])]);
        assert_eq!(result.is_ok(), holds || is_below);
        if holds {
            self.locks.remove(&offset);
            self.unconfirmed.extend((code == ACCEPT).then_some(offset));
        }
    }

    fn advance_ms(&mut self, ms: i64) {
        self.queue.advance_ms(ms);
        self.locks.retain(|_, (_, until)| *until > self.queue.now);
    }

    fn save(&mut self) {
        self.queue.save();
        self.finished.append(&mut self.unconfirmed);
        for dead in self.queue.partition.dead_records(5, self.queue.now) {
            self.finished
                .extend(dead.offsets.start.0..dead.offsets.end.0);
            self.queue.partition.archive(dead.offsets);
        }
    }

    fn step(&mut self, random: &mut TestRandom) {
        let member = *random.pick(&MEMBERS);
        let held: Vec<_> = self.locks.iter().map(|(at, it)| (*at, it.0)).collect();
        match random.below(40) {
            0..3 => {
                let batch = *random.pick(&["a", "ab-", "ccab", "dddddefg--"]);
                self.keys += batch;
                self.queue.append(batch);
            }
            3..10 => {
                let modes = [AcquireMode::BatchOptimized, AcquireMode::RecordLimit];
                self.fetch(member, *random.pick(&[1, 3, 20]), *random.pick(&modes));
            }
            10..30 if !held.is_empty() => {
                let (offset, holder) = *random.pick(&held);
                let codes = [ACCEPT, ACCEPT, RELEASE, RELEASE, RELEASE, REJECT];
                self.answer(holder, offset, *random.pick(&codes));
            }
            30 => self.answer(member, random.below(50) as i64, RELEASE),
            31..33 => self.advance_ms(*random.pick(&[10, 300, 2_000])),
            33 => {
                self.queue.disconnect(member);
                self.locks.retain(|_, (holder, _)| *holder != member);
            }
            34 if random.once_in(3) => {
                self.queue.fail_over();
                self.locks.clear();
                self.unconfirmed.clear();
            }
            _ => self.save(),
        }
    }

    /// From now on all goes well.
    fn drain(&mut self) {
        for _ in 0..=2 * self.keys.len() {
            self.advance_ms(60_000);
            self.fetch("a", 500, AcquireMode::BatchOptimized);
            for offset in self.locks.clone().into_keys() {
                self.answer("a", offset, ACCEPT);
            }
            self.save();
        }
    }
}

#[test]
fn no_record_is_lost_locked_twice_out_of_order_or_back_after_it_is_finished() {
    for seed in 0..300 {
        let mut random = TestRandom::new(seed);
        let settings = ShareSettings {
            delivery_limit: *random.pick(&[2, 3, 5]),
            locks_max: *random.pick(&[4, 100]),
            waiting_max: *random.pick(&[3, 100]),
            backoff_ms: *random.pick(&[0, 100]),
            is_ordered_by_key: random.once_in(2),
            breaker_percent: *random.pick(&[0, 20]),
            has_dead_letters: true,
            ..SETTINGS
        };
        let mut observed = ObservedQueue {
            queue: QueueHarness::new(settings),
            keys: String::new(),
            locks: BTreeMap::new(),
            unconfirmed: BTreeSet::new(),
            finished: BTreeSet::new(),
        };
        (0..400).for_each(|_| observed.step(&mut random));
        observed.drain();
        assert_eq!(observed.finished.len(), observed.keys.len(), "seed {seed}");
        assert_eq!(observed.queue.saved_start, observed.queue.log_end());
    }
}
