//! The guarantees of functions and push subscriptions.

use crate::history::RunHistory;
use crate::job_history::{ProgramAction, next_state};

/// At each isolation level, a consumer receives each result once. A record that fails has one dead letter and no result.
pub(crate) fn transformed_once(history: &RunHistory) -> Vec<String> {
    let functions = &history.functions;
    let wrong = functions.outputs.iter().filter_map(|(level, outputs)| {
        functions.inputs.iter().chain(outputs.keys()).find_map(|value| {
            let (mut found, expected) = (outputs.get(value).cloned().unwrap_or_default(), ProgramAction::of(*value).topics());
            found.sort();
            (found != expected).then(|| format!("with {level}, record {value} has arrived in {found:?} instead of {expected:?}"))
        })
    });
    wrong.collect()
}

/// The states of a key are those that its records give if each is applied once. Compaction can remove all but the last.
pub(crate) fn applied_once(history: &RunHistory) -> Vec<String> {
    let functions = &history.functions;
    let wrong = functions.applied.iter().find_map(|(key, values)| {
        let mut expected: Vec<Option<u64>> = Vec::new();
        for value in values {
            expected.extend(next_state(expected.last().copied().flatten(), *value));
        }
        let (found, mut rest) = (
            functions.states.get(key).map_or(&[][..], Vec::as_slice),
            expected.iter(),
        );
        match found.iter().find(|state| !rest.any(|it| it == *state)) {
            Some(state) => Some(format!(
                "key {key} has got the state {state:?}, which its records do not give there"
            )),
            None if found.last() == expected.last() => None,
            None => Some(format!(
                "key {key} ends with the state {:?} instead of {:?}",
                found.last(),
                expected.last()
            )),
        }
    });
    Vec::from_iter(wrong)
}

/// The endpoint has accepted each record, or the record is a dead letter.
pub(crate) fn pushed_or_dead(history: &RunHistory) -> Vec<String> {
    let functions = &history.functions;
    let lost = functions
        .inputs
        .iter()
        .find(|it| !functions.pushed.contains(it) && !functions.push_dead_letters.contains(it));
    Vec::from_iter(
        lost.map(|it| {
            format!("record {it} was not accepted by the endpoint, and is no dead letter")
        }),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_that_is_applied_twice_or_not_at_all_is_found() {
        let mut history = RunHistory::default();
        history.functions.applied.insert(1, vec![3, 17, 4]);
        for (states, violations) in [
            (&[3, 97][..], 0),
            (&[97], 0),
            (&[3], 1),
            (&[3, 3, 97], 1),
            (&[3, 96, 97], 1),
            (&[3, 4], 1),
        ] {
            history
                .functions
                .states
                .insert(1, states.iter().copied().map(Some).collect());
            assert_eq!(applied_once(&history).len(), violations, "{states:?}");
        }
    }

    #[test]
    fn a_missing_or_repeated_result_and_a_lost_push_are_found() {
        let mut history = RunHistory::default();
        history.functions.inputs.insert(4);
        assert_eq!(pushed_or_dead(&history).len(), 1);
        history.functions.push_dead_letters.insert(4);
        assert!(pushed_or_dead(&history).is_empty());
        for (count, violations) in [(0, 1), (1, 0), (2, 1)] {
            history
                .functions
                .outputs
                .insert("level", [(4, vec!["cooked".to_owned(); count])].into());
            assert_eq!(transformed_once(&history).len(), violations);
        }
    }
}
