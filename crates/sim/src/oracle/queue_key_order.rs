//! With order by key, a record is not delivered before the earlier ones of its key are finished: each of
//! them was accepted or given up by then, nobody holds it, and it does not come back.

use std::collections::BTreeMap;
use std::time::Duration;

use super::queue_facts::QueueFacts;
use crate::history::RunHistory;
use crate::queue_history::{QueueRecord, WorkOutcome, key_of};

pub(super) fn check(history: &RunHistory) -> Vec<String> {
    let facts = QueueFacts::of(history);
    let mut violations = Vec::new();
    // The first delivery of a later record, for each partition and key.
    let mut successors: BTreeMap<(i32, u64), (Duration, i64)> = BTreeMap::new();
    for (record, its) in facts.records.iter().rev().filter(|_| facts.is_ordered) {
        let Some(key) = its.values.first().copied().and_then(key_of) else {
            continue;
        };
        let successor = successors.get(&(record.0, key)).copied();
        if let Some((at, offset)) = successor.filter(|it| !may_be_finished(&facts, *record, it.0)) {
            violations.push(format!(
                "record {record:?} was not finished at {at:.3?}, when offset {offset} of its key was delivered"
            ));
        }
        let own = its.deliveries.iter().map(|it| (it.answered, record.1));
        successors.extend(own.chain(successor).min().map(|it| ((record.0, key), it)));
    }
    violations
}

fn may_be_finished(facts: &QueueFacts, record: QueueRecord, at: Duration) -> bool {
    let its = &facts.records[&record];
    let is_given_up = |is_rejected: &bool| !is_rejected || its.may_have(WorkOutcome::Reject, at);
    let has_ended = its.may_have(WorkOutcome::Accept, at) || its.letters.iter().any(is_given_up);
    let mut deliveries = its.deliveries.iter();
    (has_ended || !facts.is_drained)
        && !deliveries.any(|it| it.sent > at || facts.is_held(record, it, at))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::queue_testing::QueueScript;
    use crate::queue_history::QueueVerdict;

    #[test]
    fn a_record_waits_until_the_one_before_it_is_finished_for_good() {
        let first = || QueueScript::ordered().delivered(1, 0);
        let second = |outcome| {
            let script = first().acknowledged(1, 0, outcome, QueueVerdict::Unknown);
            script.delivered(2, 1)
        };
        assert_eq!(check(&second(WorkOutcome::Accept).end()), [""; 0]);
        let given_up = second(WorkOutcome::Release).letter(0, false);
        assert_eq!(check(&given_up.end()), [""; 0]);
        assert_eq!(check(&second(WorkOutcome::Release).end()).len(), 1);
        assert_eq!(
            check(&second(WorkOutcome::Accept).delivered(1, 0).end()).len(),
            1
        );
        let both_held = first().delivered(2, 1).polled(1).letter(0, false);
        assert_eq!(check(&both_held.end()).len(), 1);
    }
}
