//! The guarantees of captures.

use std::collections::BTreeSet;

use crate::history::RunHistory;

/// Each record is exactly one row.
pub(crate) fn captured_once(history: &RunHistory) -> Vec<String> {
    let (capture, mut seen) = (&history.capture, BTreeSet::new());
    let surplus = capture
        .rows
        .iter()
        .filter(|it| !seen.insert(**it) || !capture.inputs.contains(it))
        .last();
    let missing = capture
        .inputs
        .difference(&seen)
        .next()
        .map(|it| format!("record {it} has no row"));
    Vec::from_iter(
        surplus
            .map(|it| format!("record {it} has too many rows"))
            .into_iter()
            .chain(missing),
    )
}

pub(super) fn named_files_exist(history: &RunHistory) -> Vec<String> {
    Vec::from_iter(
        history
            .capture
            .missing_files
            .first()
            .map(|it| format!("a snapshot names {it}, which does not exist")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_or_repeated_row_is_found() {
        let mut history = RunHistory::default();
        history.capture.inputs.insert(4);
        for (count, violations) in [(0, 1), (1, 0), (2, 1)] {
            history.capture.rows = vec![4; count];
            assert_eq!(captured_once(&history).len(), violations);
        }
    }
}
