//! Keeps the audit log short: an event that comes again and again is logged at once and then each minute, with how often it
//! has happened. Repetitions are logged after their minute even if the event does not come again.
//! From one address, only so many different events are logged in a minute.

use std::collections::BTreeMap;

use ottla_platform::seed::HashMap;

use crate::limits::{AUDIT_EVENTS_PER_CLIENT_MAX, AUDIT_REPEATS_MAX};

const INTERVAL_MS: i64 = 60_000;

#[derive(Default)]
pub(super) struct Repeats {
    /// What was last logged for each event, in the order of their hashes.
    logged: BTreeMap<u64, Box<str>>,
    events: HashMap<u64, RepeatCount>,
    clients: HashMap<u64, RepeatCount>,
}

#[derive(Clone, Copy)]
struct RepeatCount {
    since_ms: i64,
    count: u32,
}

impl Repeats {
    /// Counts an event, given hashes of what makes it the same and of the client's address. If it is to be logged, returns how
    /// often it has happened since it was last logged.
    pub(super) fn count(&mut self, event: u64, client: u64, now_ms: i64) -> Option<u32> {
        let repeat = entry(&mut self.events, event);
        repeat.count = repeat.count.saturating_add(1);
        if !is_old(repeat.since_ms, now_ms) {
            return None;
        }
        let client = entry(&mut self.clients, client);
        if is_old(client.since_ms, now_ms) {
            *client = RepeatCount {
                since_ms: now_ms,
                count: 0,
            };
        }
        if client.count >= AUDIT_EVENTS_PER_CLIENT_MAX {
            return None;
        }
        client.count += 1;
        repeat.since_ms = now_ms;
        Some(std::mem::take(&mut repeat.count))
    }

    /// Keeps the text with which an event has just been logged.
    pub(super) fn remember(&mut self, event: u64, text: Box<str>) {
        if self.logged.len() < AUDIT_REPEATS_MAX {
            self.logged.insert(event, text);
        }
    }

    /// The texts of the events whose minute is over, with the number of repetitions that are not logged yet.
    pub(super) fn take_due(&mut self, now_ms: i64) -> Vec<(Box<str>, u32)> {
        let mut due = Vec::new();
        self.logged
            .retain(|event, text| match self.events.get_mut(event) {
                Some(repeat) if !is_old(repeat.since_ms, now_ms) => true,
                Some(repeat) if repeat.count > 0 => {
                    due.push((text.clone(), std::mem::take(&mut repeat.count)));
                    repeat.since_ms = now_ms;
                    true
                }
                Some(_) | None => false,
            });
        due
    }
}

fn is_old(since_ms: i64, now_ms: i64) -> bool {
    !(0..INTERVAL_MS).contains(&now_ms.saturating_sub(since_ms))
}

/// When there are too many, all begin anew.
fn entry(counted: &mut HashMap<u64, RepeatCount>, key: u64) -> &mut RepeatCount {
    if counted.len() >= AUDIT_REPEATS_MAX && !counted.contains_key(&key) {
        counted.clear();
    }
    counted.entry(key).or_insert(RepeatCount {
        since_ms: i64::MIN,
        count: 0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_events_are_summed_up() {
        let mut repeats = Repeats::default();
        assert_eq!(repeats.count(1, 0, 0), Some(1));
        assert_eq!(repeats.count(2, 0, 1), Some(1));
        for now_ms in 2..10 {
            assert_eq!(repeats.count(1, 0, now_ms), None);
        }
        assert_eq!(repeats.count(1, 0, INTERVAL_MS), Some(9));
        assert_eq!(repeats.count(1, 0, 0), Some(1), "the clock was set back");
    }

    #[test]
    fn repetitions_are_logged_after_their_minute_even_if_no_other_follows() {
        let mut repeats = Repeats::default();
        for now_ms in 0..50 {
            if repeats.count(1, 0, now_ms).is_some() {
                repeats.remember(1, "denied".into());
            }
        }
        assert_eq!(repeats.take_due(INTERVAL_MS - 1), []);
        assert_eq!(repeats.take_due(INTERVAL_MS), [("denied".into(), 49)]);
        assert_eq!(repeats.take_due(2 * INTERVAL_MS), []);
        assert!(repeats.logged.is_empty());
    }

    #[test]
    fn a_client_cannot_fill_the_log() {
        let mut repeats = Repeats::default();
        let mut logged = |client, now_ms| {
            let events = (0..1000).map(|event| event + 1000 * client);
            let counts = events.filter_map(|event| repeats.count(event, client, now_ms));
            counts.count()
        };
        let most = AUDIT_EVENTS_PER_CLIENT_MAX as usize;
        assert_eq!(logged(1, 0), most);
        assert_eq!(logged(2, 1), most, "others are logged");
        assert_eq!(logged(1, INTERVAL_MS), most);
    }

    #[test]
    fn the_number_of_remembered_events_is_bounded() {
        let mut repeats = Repeats::default();
        for event in 0..3 * AUDIT_REPEATS_MAX as u64 {
            repeats.count(event, event, 0);
        }
        assert!(repeats.events.len() <= AUDIT_REPEATS_MAX);
        assert!(repeats.clients.len() <= AUDIT_REPEATS_MAX);
    }
}
