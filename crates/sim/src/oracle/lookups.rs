//! The guarantee of lookups of keys.

use crate::history::RunHistory;
use crate::lookup_history::SeenLookup;

/// A lookup returns what a scan finds up to its `read_through`, which is not before any earlier acknowledgement.
pub(super) fn lookup_equals_scan(history: &RunHistory) -> Vec<String> {
    let wrong = history
        .lookups
        .seen
        .iter()
        .find(|it| it.acknowledged > Some(it.read_through) || !equals_scan(history, it));
    Vec::from_iter(wrong.map(|it| format!("a scan contradicts {it:?}")))
}

fn equals_scan(history: &RunHistory, seen: &SeenLookup) -> bool {
    if seen.is_history {
        let is_asked = |it: &&(i64, String, _)| {
            it.1 == seen.key && it.0 > seen.after && it.0 <= seen.read_through
        };
        return history
            .lookups
            .journal
            .as_ref()
            .is_none_or(|all| all.iter().filter(is_asked).eq(&seen.records));
    }
    let (table, end) = (&history.backups, seen.read_through + 1);
    // An attempt of the next write can have been committed without being acknowledged.
    let with_next = table.written.range(end..).next().map_or(end, |it| it.0 + 1);
    let value_at = |end| {
        table
            .written
            .range(..end)
            .rfind(|it| it.1.0 == seen.key)
            .and_then(|it| it.1.1)
    };
    [value_at(end), value_at(with_next)].contains(&seen.records.last().and_then(|it| it.2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_an_outdated_and_an_aborted_record_are_noticed() {
        let record = |offset, value| (offset, "a".to_owned(), Some(value));
        let is_right = |is_history, acknowledged, read_through, records| {
            let mut history = RunHistory::default();
            history.backups.written =
                [(0, ("a".into(), Some(7))), (1, ("a".into(), Some(8)))].into();
            history.lookups.journal = Some(vec![record(0, 7), record(2, 9)]);
            history.lookups.seen = vec![SeenLookup {
                key: "a".into(),
                is_history,
                after: -1,
                acknowledged,
                read_through,
                records,
            }];
            lookup_equals_scan(&history).is_empty()
        };
        assert!(
            is_right(false, Some(1), 1, vec![record(1, 8)])
                && is_right(true, None, 1, vec![record(0, 7)])
        );
        assert!(!is_right(false, Some(1), 1, vec![]));
        assert!(!is_right(false, Some(1), 0, vec![record(0, 7)]));
        assert!(!is_right(true, None, 1, vec![record(0, 7), record(1, 8)]));
    }
}
