//! Judges what the workers have reported. Pure.
//!
//! They print lines `@ WHAT SINCE NOW RECORD`: times are microseconds since 1970, and a record is named by its value.
//! Other lines are the client's log. A paused worker reports late, so an event is only known to lie between the times.
//!
//! | what | event |
//! |---|---|
//! | `got` | a delivery |
//! | `overdue`, `abandoned` | the worker is about to let the lock expire, and then to answer or to quit |
//! | `accepting` | an acceptance is about to be sent |
//! | `accept`, `release`, `reject` | the broker has confirmed this answer before the lock could expire, so the worker held the record |
//! | `late-accept`, `late-release`, `late-reject` | the broker has confirmed it later. Like Kafka, it does so for anyone once the record is below the start offset |
//! | `rejected` | the broker has rejected an acceptance, because the worker did not hold the record. A slow rejection does not count: it can be that of a repetition, after the first request took effect and timed out |

use std::collections::{BTreeMap, HashMap};

#[derive(Default)]
struct RecordHistory {
    /// The end of the first confirmed acceptance.
    accepted_at: Option<u64>,
    /// Those of workers that held it.
    acceptances: u32,
    /// Acceptances that were sent and not rejected.
    attempts: i32,
    /// The latest time after which the record was certainly delivered or held.
    alive_after: u64,
    letters: u32,
}

#[derive(Default)]
pub(crate) struct QueueHistory {
    records: HashMap<u64, RecordHistory>,
    events: BTreeMap<String, usize>,
}

impl QueueHistory {
    pub(crate) fn add_log(&mut self, log: &str) {
        // A kill can cut the last line short.
        let lines = log
            .split_inclusive('\n')
            .filter_map(|it| it.strip_prefix("@ ")?.strip_suffix('\n'));
        for line in lines {
            let (what, numbers) = line.split_once(' ').expect("workers print whole lines");
            let numbers: Vec<u64> = numbers
                .split(' ')
                .filter_map(|it| it.parse().ok())
                .collect();
            let [since, now, record] = numbers[..] else {
                panic!("a worker has printed {line:?}");
            };
            *self.events.entry(what.to_owned()).or_default() += 1;
            let record = self.records.entry(record).or_default();
            match what {
                "accepting" => record.attempts += 1,
                "refused" => record.attempts -= 1,
                "got" | "release" | "reject" => record.alive_after = record.alive_after.max(since),
                "accept" | "late-accept" => {
                    if what == "accept" {
                        record.acceptances += 1;
                        record.alive_after = record.alive_after.max(since);
                    }
                    record.accepted_at = Some(record.accepted_at.map_or(now, |it| it.min(now)));
                }
                _ => {}
            }
        }
    }

    pub(crate) fn add_letter(&mut self, record: u64) {
        self.records.entry(record).or_default().letters += 1;
    }

    /// A line of figures and what is wrong, when the group has finished these records, which the producer got confirmed.
    pub(crate) fn judge(&self, produced: &[u64]) -> (String, Vec<String>) {
        let (mut accepted, mut dead, mut late, mut unconfirmed, mut wrong) =
            (0, 0, 0, 0, Vec::new());
        for number in produced {
            match self.records.get(number) {
                Some(it) if it.acceptances > 0 => accepted += 1,
                Some(it) if it.letters > 0 => dead += 1,
                Some(it) if it.accepted_at.is_some() => late += 1,
                // The worker or the broker died before the confirmation.
                Some(it) if it.attempts > 0 => unconfirmed += 1,
                _ => wrong.push(format!(
                    "record {number} is neither accepted nor a dead letter"
                )),
            }
        }
        let lost = wrong.len();
        for (number, it) in &self.records {
            let is_alive = it.accepted_at.is_some_and(|at| it.alive_after > at);
            if is_alive || it.acceptances > 1 || it.acceptances == 1 && it.letters > 0 {
                wrong.push(format!("record {number} came back after its acceptance"));
            }
        }
        let repeated = self.records.values().filter(|it| it.letters > 1).count();
        let count = |what: &str| self.events.get(what).copied().unwrap_or(0);
        let figures = format!(
            "records={} accepted={accepted} accepted_late={late} accepted_unconfirmed={unconfirmed} \
             dead={dead} letters_repeated={repeated} deliveries={} released={} rejected={} \
             overdue={} abandoned={} refused={} lost={lost} came_back={}",
            produced.len(),
            count("got"),
            count("release") + count("late-release"),
            count("reject") + count("late-reject"),
            count("overdue"),
            count("abandoned"),
            count("refused"),
            wrong.len() - lost
        );
        (figures, wrong)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACCEPTED: &str = "@ got 1 2 7\n@ accepting 3 3 7\n@ accept 3 5 7\n";

    fn is_good(log: &str, has_letter: bool) -> bool {
        let mut history = QueueHistory::default();
        history.add_log(log);
        if has_letter {
            history.add_letter(7);
        }
        history.judge(&[7]).1.is_empty()
    }

    #[test]
    fn a_record_needs_a_letter_or_an_acceptance_that_was_not_refused() {
        assert!(
            is_good(ACCEPTED, false)
                && is_good("", true)
                && is_good("@ accepting 3 3 7\n@ acc", false)
        );
        assert!(!is_good("@ got 1 2 7\n@ reject 3 4 7\n", false));
        assert!(!is_good("@ accepting 3 3 7\n@ refused 3 4 7\n", false));
    }

    #[test]
    fn nothing_may_follow_a_confirmed_acceptance_but_a_late_report() {
        assert!(is_good(&format!("{ACCEPTED}@ got 1 9 7\n"), false));
        assert!(is_good(&format!("{ACCEPTED}@ late-accept 8 9 7\n"), false));
        assert!(!is_good("@ late-accept 3 5 7\n@ accept 6 7 7\n", false));
        assert!(!is_good(ACCEPTED, true));
        for more in ["got 6 7", "release 6 7", "reject 6 7", "accept 1 9"] {
            assert!(
                !is_good(&format!("{ACCEPTED}@ {more} 7\n"), false),
                "{more}"
            );
        }
    }
}
