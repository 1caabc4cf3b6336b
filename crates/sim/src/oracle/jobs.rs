//! The guarantees of delayed records, retries and expected offsets.

use std::collections::{BTreeMap, BTreeSet};

use crate::history::RunHistory;

/// At each isolation level, a consumer receives each record once, unless the record was replaced or canceled.
pub(super) fn delivered_once(history: &RunHistory) -> Vec<String> {
    let (jobs, mut found) = (&history.jobs, Vec::new());
    for (level, arrivals) in &jobs.arrivals {
        let mut seen = BTreeSet::new();
        let surplus = arrivals
            .iter()
            .filter(|it| !seen.insert(it.value) || !jobs.scheduled.contains_key(&it.value));
        found.extend(
            surplus
                .last()
                .map(|it| format!("record {} arrived too often with {level}", it.value)),
        );
        let missing = jobs
            .scheduled
            .iter()
            .find(|(value, it)| it.replaced_ms.is_none() && !seen.contains(value));
        found
            .extend(missing.map(|(value, _)| format!("record {value} never arrived with {level}")));
    }
    found
}

pub(super) fn never_early(history: &RunHistory) -> Vec<String> {
    let jobs = &history.jobs;
    let early = jobs.arrivals.values().flatten().filter_map(|it| {
        let early_ms = jobs.scheduled.get(&it.value)?.due_ms - it.at_ms;
        (early_ms > 0 && !jobs.has_clock_jumps)
            .then(|| format!("record {} arrived {early_ms} ms early", it.value))
    });
    early.take(1).collect()
}

/// A record does not arrive if a newer one of its key was acknowledged before it was due.
pub(super) fn cancel_holds(history: &RunHistory) -> Vec<String> {
    let jobs = &history.jobs;
    let is_canceled = |value| {
        jobs.scheduled
            .get(&value)
            .is_some_and(|it| it.replaced_ms.is_some_and(|at| at < it.due_ms))
    };
    let canceled = jobs
        .arrivals
        .values()
        .flatten()
        .filter(|it| !jobs.has_clock_jumps && is_canceled(it.value));
    canceled
        .take(1)
        .map(|it| {
            format!(
                "record {} arrived although it was canceled in time",
                it.value
            )
        })
        .collect()
}

/// A record that always fails comes back once for each further attempt, and then becomes one dead letter.
pub(super) fn retried_then_dead(history: &RunHistory) -> Vec<String> {
    let jobs = &history.jobs;
    // A backoff that began while the clocks were ahead can outlast the run.
    let is_right = |seen: &Vec<_>| {
        *seen == jobs.expected_retries
            || (jobs.has_clock_jumps && jobs.expected_retries.starts_with(seen))
    };
    let wrong = jobs.retried.iter().filter(|it| !is_right(it.1));
    wrong
        .take(1)
        .map(|(value, seen)| format!("record {value} came back as {seen:?}"))
        .collect()
}

/// No update is lost, and the log has the writes that were acknowledged and none that was rejected.
pub(super) fn expected_offsets_hold(history: &RunHistory) -> Vec<String> {
    let (jobs, mut found, mut last) = (&history.jobs, Vec::new(), BTreeMap::new());
    let mut is_next = |key, count: u64| last.insert(key, count).unwrap_or(0) + 1 == count;
    let stale = jobs.counts.iter().find(|it| !is_next(it.1, it.2));
    found.extend(stale.map(|(write, key, _)| {
        format!("write {write} was accepted although key {key} had a newer record")
    }));
    let stored = BTreeSet::from_iter(jobs.counts.iter().map(|it| it.0));
    found.extend(
        jobs.accepted
            .difference(&stored)
            .next()
            .map(|it| format!("write {it} was acknowledged, and is lost")),
    );
    found.extend(
        jobs.rejected
            .intersection(&stored)
            .next()
            .map(|it| format!("write {it} was rejected, and is in the log")),
    );
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::job_history::{Arrival, JobHistory, ScheduledRecord};
    use crate::oracle::judge;

    fn violated(change: impl FnOnce(&mut JobHistory)) -> Vec<&'static str> {
        let record = |replaced_ms| ScheduledRecord {
            due_ms: 10,
            replaced_ms,
        };
        let mut jobs = JobHistory {
            scheduled: [
                (1, record(None)),
                (2, record(Some(9))),
                (3, record(Some(10))),
            ]
            .into(),
            arrivals: [(
                "level",
                vec![
                    Arrival {
                        value: 1,
                        at_ms: 10,
                    },
                    Arrival {
                        value: 3,
                        at_ms: 11,
                    },
                ],
            )]
            .into(),
            retried: [(1, vec![("again", 1), ("dead", 2)])].into(),
            expected_retries: vec![("again", 1), ("dead", 2)],
            accepted: [1].into(),
            rejected: [2].into(),
            counts: vec![(1, 7, 1), (3, 8, 1), (4, 7, 2)],
            ..JobHistory::default()
        };
        change(&mut jobs);
        judge(&RunHistory {
            jobs,
            ..RunHistory::default()
        })
        .iter()
        .map(|it| it.invariant)
        .collect()
    }

    #[test]
    fn each_broken_guarantee_is_reported() {
        let arrive = |value| {
            move |it: &mut JobHistory| {
                it.arrivals
                    .values_mut()
                    .for_each(|it| it.push(Arrival { value, at_ms: 12 }))
            }
        };
        assert_eq!(violated(|_| {}), [""; 0]);
        assert_eq!(violated(arrive(1)), ["delivered_once"]);
        assert_eq!(
            violated(|it| _ = it.arrivals.insert("other", Vec::new())),
            ["delivered_once"]
        );
        assert_eq!(violated(arrive(2)), ["cancel_holds"]);
        assert_eq!(
            violated(|it| it.scheduled.values_mut().for_each(|it| it.due_ms = 11)),
            ["never_early", "cancel_holds"]
        );
        assert_eq!(
            violated(|it| _ = it.retried.insert(2, vec![("again", 1)])),
            ["retried_then_dead"]
        );
        assert_eq!(
            violated(|it| it.counts.push((5, 7, 2))),
            ["expected_offsets_hold"]
        );
        assert_eq!(
            violated(|it| _ = it.accepted.insert(9)),
            ["expected_offsets_hold"]
        );
        assert_eq!(
            violated(|it| _ = it.rejected.insert(3)),
            ["expected_offsets_hold"]
        );
    }
}
