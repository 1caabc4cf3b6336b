//! The guarantees of functions and push subscriptions.

use crate::history::RunHistory;
use crate::job_history::ProgramAction;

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
