//! The records that one broker holds locks on, and when it sends them. Times are milliseconds of a monotonic clock.
//!
//! A response rarely says whether the record or the endpoint is at fault, so the other records decide. A record that fails
//! keeps its lock and is sent again, which costs it no attempt and delays no other record. It becomes a *suspect* when the
//! endpoint accepts a record that was sent after that failure. The failures of a suspect count as attempts, unless a new
//! record has failed since the last success. For an error of the application, such as 500, any success since the record has
//! arrived is enough. A record that keeps all others from being tried is a suspect too, because nothing else could show it.
//!
//! When several new records fail in a row, the endpoint counts as *down*, and gets one request at a time. The newest record
//! goes first, because it is the least likely to share the fault of those that have failed. `Retry-After` applies to the
//! record that has received it, and to all records while the endpoint is down.
//!
//! Slow records must not take all requests, so a quarter of them is a *reserve*. The oldest records get it only as far as
//! quick responses have earned that. When nothing has started for a while, the newest record *overtakes* the others, unless a
//! newer one is still being sent. A backlog of slow records thus takes only one request of the reserve.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::Offset;

use super::request::PushOutcome;

pub const HELD_RECORDS_MAX: usize = 1024;
/// No more records are acquired above this size.
const HELD_BYTES_MAX: usize = 8 << 20;
/// Records that have failed may take one part in this many of the window.
const FAILED_PART: usize = 4;
/// The endpoint is down when this many new records have failed since the last success.
const DOWN_AFTER_FAILURES: u32 = 3;
const BACKOFF_MS: u64 = 100;
const BACKOFF_MS_MAX: u64 = 10_000;
/// While the endpoint is down, a record that has never been sent waits at most this long for its turn.
const NEW_RECORD_PAUSE_MS_MAX: u64 = 1_000;
/// The same if the application itself answers, which is quick. Any such record could be the one that it accepts.
const ANSWERED_PAUSE_MS_MAX: u64 = 20;
/// If all permitted requests have been running for this long, one more may start, so that slow records do not delay others.
const SLOW_REQUEST_MS: u64 = 250;
/// One part in this many of the requests is the reserve.
const RESERVED_PART: usize = 4;
/// A response within this time earns the use of the reserve.
const QUICK_MS: u64 = 2_000;
/// A record that blocks its partition is a suspect after this many failures, by when other keys have been tried.
const BLOCKING_FAULTS: u32 = 4;
const HOUR_MS: u64 = 3_600_000;

/// A partition and an offset.
pub type HeldKey = (i32, Offset);

/// What the share group is told.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum PushVerdict {
    Accept,
    /// It costs an attempt.
    Release,
    Reject,
    /// The record makes room for others, and comes back later without having lost an attempt.
    Postpone,
}

struct HeldRecord<T> {
    request: T,
    bytes: usize,
    /// An earlier delivery has counted as an attempt.
    is_redelivered: bool,
    /// How many requests had succeeded when it arrived.
    successes_before: u64,
    /// The share group delivers no more records of its partition until it has left.
    is_blocking: bool,
    arrival: u64,
    /// The number of its latest request, and when that has started.
    request_number: u64,
    started_ms: u64,
    has_overtaken: bool,
    faults: u32,
    /// When it first failed, and how many requests had been started by then.
    first_fault: Option<(u64, u64)>,
}

/// What is known of the endpoint since its last success.
#[derive(Default)]
struct EndpointHealth {
    new_failures: u32,
    /// While it is down, how many probes have failed, and when the last one did.
    down: Option<(u32, u64)>,
    /// The application itself has answered the last request.
    is_answering: bool,
    /// What `Retry-After` has asked for.
    paused_until_ms: u64,
}

pub struct PushWindow<T> {
    held: BTreeMap<HeldKey, HeldRecord<T>>,
    bytes: usize,
    /// The records that have never been sent, in the order of their arrival.
    new: BTreeSet<(u64, HeldKey)>,
    /// The records that have failed and are not being sent, by the time from which they may be.
    failed: BTreeSet<(u64, HeldKey)>,
    /// The arrivals of the records that are being sent for the first time.
    first_requests: BTreeSet<u64>,
    /// How many requests of the reserve the oldest records may start.
    earned: usize,
    /// A record has overtaken others, and none of those has had a quick response since.
    is_stalled: bool,
    /// The number and the size of the records that have failed, and how many of them are being sent.
    failed_count: usize,
    failed_bytes: usize,
    retrying: usize,
    /// The number of requests that may run. It grows from 1 with each success.
    limit: usize,
    arrivals: u64,
    requests: u64,
    /// The highest number of a request that has succeeded.
    last_success: u64,
    successes: u64,
    /// When the next request may exceed `limit`. It is `None` while the endpoint asks for fewer requests.
    extra_request_ms: Option<u64>,
    health: EndpointHealth,
}

impl<T> Default for PushWindow<T> {
    fn default() -> Self {
        PushWindow {
            held: BTreeMap::new(),
            bytes: 0,
            new: BTreeSet::new(),
            failed: BTreeSet::new(),
            first_requests: BTreeSet::new(),
            earned: 0,
            is_stalled: false,
            failed_count: 0,
            failed_bytes: 0,
            retrying: 0,
            limit: 1,
            arrivals: 0,
            requests: 0,
            last_success: 0,
            successes: 0,
            extra_request_ms: Some(0),
            health: EndpointHealth::default(),
        }
    }
}

fn backoff_ms(faults: u32) -> u64 {
    (BACKOFF_MS << faults.min(20)).min(BACKOFF_MS_MAX)
}

/// The pause that a response asks for.
fn asked_ms(outcome: PushOutcome) -> u64 {
    outcome.retry_after_ms().unwrap_or(0).min(HOUR_MS)
}

impl EndpointHealth {
    /// When a request may start.
    fn ready_ms(&self, is_new_record: bool) -> u64 {
        let pause_ms_max = match (is_new_record, self.is_answering) {
            (true, true) => ANSWERED_PAUSE_MS_MAX,
            (true, false) => NEW_RECORD_PAUSE_MS_MAX,
            (false, _) => BACKOFF_MS_MAX,
        };
        let after_probe = self.down.map_or(0, |(probes, at_ms)| {
            at_ms + backoff_ms(probes).min(pause_ms_max)
        });
        after_probe.max(self.paused_until_ms)
    }

    /// Requests that fail together count as one probe.
    fn note_down(&mut self, now_ms: u64) {
        self.down = match self.down {
            Some((probes, at_ms)) if now_ms < at_ms + BACKOFF_MS => Some((probes, now_ms)),
            Some((probes, _)) => Some((probes.saturating_add(1), now_ms)),
            None => Some((0, now_ms)),
        };
    }
}

impl<T: Clone> PushWindow<T> {
    pub fn keys(&self) -> impl ExactSizeIterator<Item = HeldKey> {
        self.held.keys().copied()
    }

    pub fn sending(&self) -> usize {
        self.held.len() - self.new.len() - self.failed.len()
    }

    /// How many records to acquire. Unless slow records hold up the others, it is 0 until many fit, because each fetch reads
    /// whole batches.
    pub fn room(&self) -> usize {
        if !self.is_full() || self.is_stalled && self.bytes < HELD_BYTES_MAX {
            HELD_RECORDS_MAX.saturating_sub(self.held.len())
        } else {
            0
        }
    }

    fn is_full(&self) -> bool {
        self.held.len() > HELD_RECORDS_MAX / 2 || self.bytes >= HELD_BYTES_MAX
    }

    /// A record that is acquired again, because its lock has expired, keeps its place.
    pub fn insert(&mut self, key: HeldKey, (request, bytes): (T, usize), delivery_count: i16) {
        self.held.entry(key).or_insert_with(|| {
            let is_redelivered = delivery_count > 1;
            if is_redelivered {
                self.failed.insert((0, key));
                self.failed_count += 1;
                self.failed_bytes += bytes;
            } else {
                self.arrivals += 1;
                self.new.insert((self.arrivals, key));
            }
            self.bytes += bytes;
            HeldRecord {
                request,
                bytes,
                is_redelivered,
                successes_before: self.successes,
                is_blocking: false,
                arrival: self.arrivals,
                request_number: 0,
                started_ms: 0,
                has_overtaken: false,
                faults: 0,
                first_fault: None,
            }
        });
    }

    /// So many records wait behind this one that its partition delivers no others.
    pub fn note_blocking(&mut self, key: HeldKey) {
        if let Some(record) = self.held.get_mut(&key) {
            record.is_blocking = true;
        }
    }

    /// Forgets all records, but not the state of the endpoint.
    pub fn clear(&mut self) {
        (self.held, self.new, self.failed, self.bytes) = Default::default();
        (self.failed_count, self.failed_bytes, self.retrying) = (0, 0, 0);
        (self.first_requests, self.earned, self.is_stalled) = Default::default();
    }

    /// Forgets the state of the endpoint, whose URL or credentials have changed.
    pub fn retry_now(&mut self) {
        (self.health.down, self.health.paused_until_ms) = (None, 0);
        self.failed = self.failed.iter().map(|it| (0, it.1)).collect();
    }

    /// When the next request can start. Returns `None` if that depends on a response or on new records.
    pub fn next_start_ms(&self, concurrency: usize) -> Option<u64> {
        self.starts_ms(concurrency).into_iter().flatten().min()
    }

    /// When the oldest new record can be sent, when one that has failed, and when the newest can overtake. Those that have failed
    /// take at most half of the requests.
    fn starts_ms(&self, concurrency: usize) -> [Option<u64>; 3] {
        let (sending, reserve) = (self.sending(), concurrency / RESERVED_PART);
        let permitted = concurrency - if self.earned > 0 { 0 } else { reserve };
        let limit = self.limit.min(permitted);
        if sending >= limit {
            let is_up = self.health.down.is_none();
            let extra_ms = self.extra_request_ms.filter(|_| !self.new.is_empty());
            let extra_ms = extra_ms.map(|it| it.max(self.health.ready_ms(true)));
            let may_overtake = reserve > 0
                && sending < concurrency
                && self.new.last().map(|it| &it.0) > self.first_requests.last();
            return [
                extra_ms.filter(|_| is_up && sending < permitted),
                None,
                extra_ms.filter(|_| may_overtake),
            ];
        }
        let may_retry = self.retrying < limit.div_ceil(2);
        let retry = self.failed.first().filter(|_| may_retry);
        // Its failure makes room for new records, so it waits no longer than they would.
        let hides_new = self.health.is_answering && self.is_full();
        [
            self.new.first().map(|_| self.health.ready_ms(true)),
            retry.map(|it| it.0.max(self.health.ready_ms(hides_new))),
            None,
        ]
    }

    /// Returns a record to send now. [`finish`](Self::finish) must follow.
    pub fn start(&mut self, concurrency: usize, now_ms: u64) -> Option<(HeldKey, T)> {
        let is_due = |start_ms: Option<u64>| start_ms.is_some_and(|it| it <= now_ms);
        let [oldest, failed, overtakes] = self.starts_ms(concurrency).map(is_due);
        let (arrival, key) = if overtakes || oldest && self.health.down.is_some() {
            self.new.pop_last()?
        } else if failed && (!oldest || self.health.new_failures == 0) {
            // A new record goes first until one has succeeded, because only that can make the others suspects.
            self.retrying += 1;
            self.failed.pop_first()?
        } else if oldest {
            self.new.pop_first()?
        } else {
            return None;
        };
        let reserve = concurrency / RESERVED_PART;
        let takes_reserve = !overtakes && self.sending() > concurrency - reserve;
        self.earned = self
            .earned
            .min(reserve)
            .saturating_sub(takes_reserve.into());
        self.earned *= usize::from(!self.new.is_empty());
        self.is_stalled |= overtakes;
        self.requests += 1;
        self.extra_request_ms = self.extra_request_ms.map(|_| now_ms + SLOW_REQUEST_MS);
        let record = self.held.get_mut(&key)?;
        (
            record.request_number,
            record.started_ms,
            record.has_overtaken,
        ) = (self.requests, now_ms, overtakes);
        self.first_requests
            .extend((!record.has_failed()).then_some(arrival));
        Some((key, record.request.clone()))
    }

    /// Returns the records that leave the window. A record that has failed may keep its lock, or others may make room.
    pub fn finish(
        &mut self,
        key: HeldKey,
        outcome: PushOutcome,
        now_ms: u64,
    ) -> Vec<(HeldKey, PushVerdict)> {
        let Some(record) = self.held.get(&key) else {
            return Vec::new();
        };
        let (has_failed_before, number) = (record.has_failed(), record.request_number);
        self.retrying -= usize::from(has_failed_before);
        if !has_failed_before {
            self.first_requests.remove(&record.arrival);
        }
        let is_quick = outcome == PushOutcome::Accepted && now_ms <= record.started_ms + QUICK_MS;
        if is_quick && record.has_overtaken {
            self.extra_request_ms = self.extra_request_ms.map(|_| now_ms);
        } else if is_quick && !self.new.is_empty() {
            (self.earned, self.is_stalled) = (self.earned + 2, false);
        }
        let verdict = match outcome {
            PushOutcome::Accepted => {
                self.note_success(number);
                self.extra_request_ms
                    .get_or_insert(now_ms + SLOW_REQUEST_MS);
                Some(PushVerdict::Accept)
            }
            PushOutcome::Rejected => Some(PushVerdict::Reject),
            _ => {
                self.note_failure(outcome, has_failed_before, now_ms);
                self.judge(key, outcome, now_ms)
            }
        };
        let mut leaving = Vec::from_iter(verdict.map(|it| (key, it)));
        leaving.iter().for_each(|it| self.remove(it.0));
        let may_accept_others = outcome.may_be_of_record() || outcome.retry_after_ms() == Some(0);
        if may_accept_others && self.health.down.is_some() && self.is_full() {
            leaving.extend(
                self.make_room()
                    .into_iter()
                    .map(|it| (it, PushVerdict::Postpone)),
            );
        }
        leaving
    }

    fn note_success(&mut self, request_number: u64) {
        self.last_success = self.last_success.max(request_number);
        self.successes += 1;
        self.limit = self.limit.saturating_add(1).min(HELD_RECORDS_MAX);
        let paused_until_ms = self.health.paused_until_ms;
        if self.health.down.is_some() {
            self.retry_now();
        }
        self.health = EndpointHealth {
            paused_until_ms,
            ..EndpointHealth::default()
        };
    }

    fn note_failure(&mut self, outcome: PushOutcome, has_failed_before: bool, now_ms: u64) {
        let running = self.sending();
        let health = &mut self.health;
        health.new_failures = health
            .new_failures
            .saturating_add(u32::from(!has_failed_before));
        health.is_answering = outcome.may_be_of_record();
        if outcome.retry_after_ms().is_some() {
            self.extra_request_ms = None;
            self.limit = self.limit.min(running).div_ceil(2);
        }
        if outcome == PushOutcome::Unreachable || health.new_failures >= DOWN_AFTER_FAILURES {
            health.note_down(now_ms);
            health.paused_until_ms = health.paused_until_ms.max(now_ms + asked_ms(outcome));
            self.limit = 1;
        }
    }

    /// Returns `None` if the record keeps its lock.
    fn judge(&mut self, key: HeldKey, outcome: PushOutcome, now_ms: u64) -> Option<PushVerdict> {
        let record = self.held.get_mut(&key)?;
        if !record.has_failed() {
            self.failed_count += 1;
            self.failed_bytes += record.bytes;
        }
        let (since_ms, requests) = record.first_fault.get_or_insert((now_ms, self.requests));
        let has_others_passed = self.last_success > *requests;
        if !has_others_passed {
            *since_ms = now_ms;
        }
        let is_alone = self.health.new_failures == 0 && self.health.down.is_none();
        let has_company = record.is_redelivered || self.successes > record.successes_before;
        let is_blocking = record.is_blocking
            && self.health.down.is_none()
            && (record.is_redelivered || record.faults >= BLOCKING_FAULTS);
        let counts = match outcome {
            PushOutcome::Failed | PushOutcome::Refused if is_blocking => true,
            PushOutcome::Failed if self.health.new_failures <= 1 && has_company => true,
            PushOutcome::Failed | PushOutcome::Refused | PushOutcome::Unanswered => {
                is_alone && (has_others_passed || record.is_redelivered)
            }
            // An endpoint that limits its rate also accepts some records and refuses others.
            PushOutcome::Busy { .. } => is_alone && now_ms >= *since_ms + HOUR_MS,
            PushOutcome::Unreachable | PushOutcome::Accepted | PushOutcome::Rejected => false,
        };
        let is_crowded = self.failed_count > HELD_RECORDS_MAX / FAILED_PART
            || self.failed_count > 1 && self.failed_bytes > HELD_BYTES_MAX / FAILED_PART;
        if counts {
            Some(PushVerdict::Release)
        } else if is_crowded && self.health.down.is_none() {
            Some(PushVerdict::Postpone)
        } else {
            let pause_ms = backoff_ms(record.faults).max(asked_ms(outcome));
            self.failed.insert((now_ms + pause_ms, key));
            record.faults = record.faults.saturating_add(1);
            None
        }
    }

    /// Gives up the oldest records, so that the next probe can be a record that comes after all of them. All records that have
    /// failed go, because the share group would replace a single one with another that is at its last attempts.
    fn make_room(&mut self) -> Vec<HeldKey> {
        let mut keys = Vec::from_iter(std::mem::take(&mut self.failed).into_iter().map(|it| it.1));
        keys.iter().for_each(|it| self.remove(*it));
        while self.is_full()
            && let Some((_, key)) = self.new.pop_first()
        {
            self.remove(key);
            keys.push(key);
        }
        keys
    }

    fn remove(&mut self, key: HeldKey) {
        let Some(record) = self.held.remove(&key) else {
            return;
        };
        self.bytes -= record.bytes;
        if record.has_failed() {
            self.failed_count -= 1;
            self.failed_bytes -= record.bytes;
        }
    }
}

impl<T> HeldRecord<T> {
    fn has_failed(&self) -> bool {
        self.is_redelivered || self.first_fault.is_some()
    }
}

#[cfg(test)]
mod tests;
