//! The records that one broker holds locks on, and when it sends them. Times are milliseconds of a monotonic clock.
//!
//! While the endpoint is unavailable, the records keep their locks and take turns as probes. This costs them no attempt,
//! so an outage of any length makes no dead letters. Only if the endpoint accepts other records does a record lose one
//! attempt an hour.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::Offset;

use super::request::PushOutcome;

pub const HELD_RECORDS_MAX: usize = 1024;
/// No more records are acquired above this size.
const HELD_BYTES_MAX: usize = 8 << 20;
const BACKOFF_MS: u64 = 100;
const BACKOFF_MS_MAX: u64 = 10_000;
const HOUR_MS: u64 = 3_600_000;

/// A partition and an offset.
pub type HeldKey = (i32, Offset);

/// What the share group is told.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PushVerdict {
    Accept,
    Release,
    Reject,
}

struct HeldRecord<T> {
    request: T,
    bytes: usize,
    faults: u32,
    /// When the endpoint was first unavailable for it, and how many records had been accepted by then.
    first_fault: Option<(u64, u64)>,
}

pub struct PushWindow<T> {
    held: BTreeMap<HeldKey, HeldRecord<T>>,
    bytes: usize,
    /// The records that are not being sent, by the time from which they may be.
    queue: BTreeSet<(u64, HeldKey)>,
    /// The number of requests that may run. It grows from 1 with each success.
    limit: usize,
    accepted: u64,
    /// How often the endpoint has been unavailable since the last success, and until when it is left alone.
    faults: u32,
    paused_until_ms: u64,
}

impl<T> Default for PushWindow<T> {
    fn default() -> Self {
        PushWindow {
            held: BTreeMap::new(),
            bytes: 0,
            queue: BTreeSet::new(),
            limit: 1,
            accepted: 0,
            faults: 0,
            paused_until_ms: 0,
        }
    }
}

fn backoff_ms(faults: u32) -> u64 {
    (BACKOFF_MS << faults.min(20)).min(BACKOFF_MS_MAX)
}

impl<T: Clone> PushWindow<T> {
    pub fn keys(&self) -> impl ExactSizeIterator<Item = HeldKey> {
        self.held.keys().copied()
    }

    pub fn sending(&self) -> usize {
        self.held.len() - self.queue.len()
    }

    /// How many records to acquire. It is 0 until many fit, because each fetch reads whole batches.
    pub fn room(&self) -> usize {
        let is_low = self.held.len() <= HELD_RECORDS_MAX / 2 && self.bytes < HELD_BYTES_MAX;
        if is_low {
            HELD_RECORDS_MAX - self.held.len()
        } else {
            0
        }
    }

    /// A record that is acquired again, because its lock has expired, keeps its place.
    pub fn insert(&mut self, key: HeldKey, (request, bytes): (T, usize), now_ms: u64) {
        self.held.entry(key).or_insert_with(|| {
            self.queue.insert((now_ms, key));
            self.bytes += bytes;
            HeldRecord {
                request,
                bytes,
                faults: 0,
                first_fault: None,
            }
        });
    }

    /// Forgets all records, but not the state of the endpoint.
    pub fn clear(&mut self) {
        (self.held, self.queue, self.bytes) = Default::default();
    }

    /// Forgets the state of the endpoint, whose URL or credentials have changed.
    pub fn retry_now(&mut self) {
        (self.faults, self.paused_until_ms) = (0, 0);
        self.queue = self.queue.iter().map(|it| (0, it.1)).collect();
    }

    /// When the next request can start. Returns `None` if that depends on a response or on new records.
    pub fn next_start_ms(&self, concurrency: usize) -> Option<u64> {
        let first = self
            .queue
            .first()
            .filter(|_| self.sending() < self.limit.min(concurrency))?;
        Some(first.0.max(self.paused_until_ms))
    }

    /// Returns a record to send now. [`finish`](Self::finish) must follow.
    pub fn start(&mut self, concurrency: usize, now_ms: u64) -> Option<(HeldKey, T)> {
        self.next_start_ms(concurrency).filter(|it| *it <= now_ms)?;
        let (_, key) = self.queue.pop_first()?;
        Some((key, self.held[&key].request.clone()))
    }

    /// Returns `None` if the record keeps its lock.
    pub fn finish(
        &mut self,
        key: HeldKey,
        outcome: PushOutcome,
        now_ms: u64,
    ) -> Option<PushVerdict> {
        let verdict = match outcome {
            PushOutcome::Accepted => {
                (self.accepted, self.faults, self.limit) =
                    (self.accepted + 1, 0, self.limit.saturating_add(1));
                PushVerdict::Accept
            }
            PushOutcome::Rejected => PushVerdict::Reject,
            PushOutcome::Failed => PushVerdict::Release,
            PushOutcome::Unavailable { retry_after_ms } => {
                self.back_off(retry_after_ms.unwrap_or(0).min(HOUR_MS), now_ms);
                let record = self.held.get_mut(&key)?;
                let (since_ms, accepted) =
                    *record.first_fault.get_or_insert((now_ms, self.accepted));
                if accepted == self.accepted {
                    record.first_fault = Some((now_ms, accepted));
                }
                if accepted == self.accepted || now_ms < since_ms + HOUR_MS {
                    self.queue.insert((now_ms + backoff_ms(record.faults), key));
                    record.faults += 1;
                    return None;
                }
                PushVerdict::Release
            }
        };
        self.bytes -= self.held.remove(&key)?.bytes;
        Some(verdict)
    }

    /// Requests that fail together count once.
    fn back_off(&mut self, retry_after_ms: u64, now_ms: u64) {
        if now_ms >= self.paused_until_ms {
            self.paused_until_ms = now_ms + backoff_ms(self.faults);
            self.faults += 1;
        }
        (self.limit, self.paused_until_ms) = (1, self.paused_until_ms.max(now_ms + retry_after_ms));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOWN: PushOutcome = PushOutcome::Unavailable {
        retry_after_ms: None,
    };

    fn window(records: i64) -> PushWindow<()> {
        let mut window = PushWindow::default();
        (0..records).for_each(|it| window.insert((0, Offset(it)), ((), 1), 0));
        window
    }

    fn start_all(window: &mut PushWindow<()>, now_ms: u64) -> Vec<HeldKey> {
        Vec::from_iter(std::iter::from_fn(|| window.start(5, now_ms)).map(|it| it.0))
    }

    #[test]
    fn concurrency_grows_with_each_success_and_starts_again_after_a_fault() {
        let mut window = window(100);
        for expected in [1, 2, 4, 5] {
            let started = start_all(&mut window, 0);
            assert_eq!(started.len(), expected);
            assert!(
                started
                    .into_iter()
                    .all(|it| window.finish(it, PushOutcome::Accepted, 0)
                        == Some(PushVerdict::Accept))
            );
        }
        assert!(
            start_all(&mut window, 0)
                .into_iter()
                .all(|it| window.finish(it, DOWN, 0).is_none())
        );
        assert_eq!(start_all(&mut window, BACKOFF_MS - 1), []);
        assert_eq!(start_all(&mut window, BACKOFF_MS).len(), 1);
    }

    #[test]
    fn an_outage_of_a_day_costs_no_attempt() {
        let (mut window, mut now_ms) = (window(2), 0);
        while now_ms < 24 * HOUR_MS {
            now_ms = window.next_start_ms(5).unwrap();
            let key = start_all(&mut window, now_ms)[0];
            assert_eq!(window.finish(key, DOWN, now_ms), None);
        }
        assert_eq!(window.next_start_ms(5), Some(now_ms + BACKOFF_MS_MAX));
    }

    #[test]
    fn a_record_that_alone_finds_the_endpoint_unavailable_lets_others_pass_and_loses_an_attempt_an_hour()
     {
        let mut window = window(2);
        let first = start_all(&mut window, 0)[0];
        assert_eq!(window.finish(first, DOWN, 0), None);
        let second = start_all(&mut window, BACKOFF_MS)[0];
        assert_eq!(
            window.finish(second, PushOutcome::Accepted, BACKOFF_MS),
            Some(PushVerdict::Accept)
        );
        for (now_ms, verdict) in [(HOUR_MS / 2, None), (HOUR_MS, Some(PushVerdict::Release))] {
            assert_eq!(start_all(&mut window, now_ms), [first]);
            assert_eq!(window.finish(first, DOWN, now_ms), verdict);
        }
        assert_eq!(window.room(), HELD_RECORDS_MAX);
    }

    #[test]
    fn retry_after_is_obeyed_for_up_to_an_hour_or_until_the_endpoint_changes() {
        for (asked, waited) in [(5000, 5000), (u64::MAX, HOUR_MS)] {
            let mut window = window(2);
            let key = start_all(&mut window, 0)[0];
            window.finish(
                key,
                PushOutcome::Unavailable {
                    retry_after_ms: Some(asked),
                },
                0,
            );
            assert_eq!(window.next_start_ms(5), Some(waited));
            window.retry_now();
            assert_eq!(window.next_start_ms(5), Some(0));
        }
    }

    #[test]
    fn large_or_many_records_stop_further_fetches() {
        assert_eq!(window(513).room(), 0);
        let mut window = window(0);
        window.insert((0, Offset(0)), ((), HELD_BYTES_MAX), 0);
        assert_eq!(window.room(), 0);
    }
}
