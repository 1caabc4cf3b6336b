//! After an acceptance or rejection is confirmed, no later fetch delivers the record. An accepted record
//! has no dead letter, and a letter says that its record was rejected only if it was.
//!
//! An acknowledgement below the start offset is confirmed whatever became of its record. So only one whose
//! sender is certain to have had the lock proves that the record was accepted.

use std::time::Duration;

use super::queue_facts::QueueFacts;
use crate::history::RunHistory;
use crate::queue_history::{QueueVerdict, WorkOutcome};

pub(super) fn check(history: &RunHistory) -> Vec<String> {
    let facts = QueueFacts::of(history);
    let mut violations = Vec::new();
    for (record, its) in &facts.records {
        let finishing = its.acknowledgements.iter().filter(|it| {
            it.verdict == QueueVerdict::Confirmed
                && matches!(it.outcome, WorkOutcome::Accept | WorkOutcome::Reject)
        });
        for confirmed in finishing {
            let (outcome, at) = (confirmed.outcome, confirmed.by.answered);
            if let Some(again) = its.deliveries.iter().find(|it| it.sent > at) {
                violations.push(format!(
                    "record {record:?} was delivered at {:.3?}, after {outcome:?} was confirmed at {at:.3?}",
                    again.answered
                ));
            }
            let has_letter = outcome == WorkOutcome::Accept && !its.letters.is_empty();
            if has_letter && facts.is_timely(*record, &confirmed.by) {
                violations.push(format!(
                    "record {record:?} was accepted at {at:.3?}, and has a dead letter"
                ));
            }
        }
        if its.letters.contains(&true) && !its.may_have(WorkOutcome::Reject, Duration::MAX) {
            violations.push(format!(
                "the letter of record {record:?} says that it was rejected, which nobody did"
            ));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::queue_testing::QueueScript;

    fn accepted(after_ms: u64, verdict: QueueVerdict) -> QueueScript {
        let script = QueueScript::new().delivered(1, 0).wait(after_ms);
        script.acknowledged(1, 0, WorkOutcome::Accept, verdict)
    }

    #[test]
    fn a_record_comes_back_only_if_its_acceptance_was_not_confirmed() {
        let again = |verdict| check(&accepted(0, verdict).delivered(2, 0).end()).len();
        assert_eq!(
            (again(QueueVerdict::Unknown), again(QueueVerdict::Confirmed)),
            (0, 1)
        );
    }

    #[test]
    fn only_a_timely_acceptance_rules_out_a_letter() {
        let letter =
            |ms| check(&accepted(ms, QueueVerdict::Confirmed).letter(0, false).end()).len();
        assert_eq!((letter(1_000), letter(0)), (0, 1));
    }

    #[test]
    fn finds_a_letter_with_a_rejection_that_nobody_sent() {
        assert_eq!(check(&QueueScript::new().letter(0, true).end()).len(), 1);
    }
}
