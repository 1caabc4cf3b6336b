//! The guarantees of a cluster that uses all features at once.

use crate::history::RunHistory;

/// The standby has the same committed records at the same offsets, although the link has read many from the object store.
pub(super) fn standby_is_equal(history: &RunHistory) -> Vec<String> {
    let copies = history.everything.copies.iter();
    let differences = copies.filter_map(|(name, (source, mirror))| {
        let offset = source
            .keys()
            .chain(mirror.keys())
            .find(|it| source.get(it) != mirror.get(it))?;
        Some(format!(
            "{name} has {:?} at offset {offset}, but its mirror has {:?}",
            source.get(offset),
            mirror.get(offset)
        ))
    });
    differences.collect()
}

/// No leader accepts a record that does not match its schema.
pub(super) fn only_valid_records(history: &RunHistory) -> Vec<String> {
    let seen = &history.everything;
    let invalid = seen
        .accepted
        .iter()
        .find(|it| seen.is_valid.get(it) != Some(&true));
    Vec::from_iter(
        invalid.map(|it| format!("record {it} was acknowledged, but does not match its schema")),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link_history::LinkedLog;

    #[test]
    fn a_missing_or_surplus_record_in_the_standby_is_found() {
        let log =
            |offsets: &[i64]| LinkedLog::from_iter(offsets.iter().map(|it| (*it, it.to_string())));
        for (mirror, violations) in [(&[0, 2][..], 0), (&[0], 1), (&[0, 1, 2], 1)] {
            let mut history = RunHistory::default();
            history
                .everything
                .copies
                .insert("a-0".to_owned(), (log(&[0, 2]), log(mirror)));
            assert_eq!(standby_is_equal(&history).len(), violations);
        }
    }

    #[test]
    fn an_accepted_invalid_record_is_found() {
        let mut history = RunHistory::default();
        history.everything.is_valid = [(1, true), (2, false)].into();
        history.everything.accepted.insert(1);
        assert_eq!(only_valid_records(&history), [""; 0]);
        history.everything.accepted.insert(2);
        assert_eq!(only_valid_records(&history).len(), 1);
    }
}
