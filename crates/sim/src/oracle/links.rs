//! The guarantees of links.

use std::collections::BTreeSet;

use crate::history::RunHistory;
use crate::link_history::LinkedLogs;

/// A mirror has exactly the source's records up to its promotion, and tells the source's clients to continue there.
pub(super) fn mirror_is_prefix(history: &RunHistory) -> Vec<String> {
    let mut found = Vec::new();
    for (name, logs) in [
        ("input", &history.links.input),
        ("output", &history.links.output),
    ] {
        let LinkedLogs {
            source,
            mirror,
            failover_offset,
            epoch_ends,
        } = logs;
        let end = failover_offset.unwrap_or(i64::MAX);
        let offsets = BTreeSet::from_iter(
            source
                .range(..end)
                .chain(mirror.range(..end))
                .map(|it| it.0),
        );
        let differing = offsets
            .into_iter()
            .find(|it| source.get(it) != mirror.get(it));
        found.extend(differing.map(|it| {
            format!(
                "{name} has {:?} at offset {it}, but its mirror has {:?}",
                source.get(it),
                mirror.get(it)
            )
        }));
        let misleading = epoch_ends.iter().find(|it| *it.1 != end);
        found.extend(misleading.map(|(epoch, offset)| {
            format!(
                "the copy of {name} ends at {end}, but clients of epoch {epoch} are told {offset}"
            )
        }));
    }
    found
}

/// Every acknowledged record is at its offset in both clusters. After a failover, it is in at least one of them.
pub(super) fn switchover_loses_nothing(history: &RunHistory) -> Vec<String> {
    let logs = &history.links.input;
    // A run that is stuck has not read the logs.
    if !history.stuck.is_empty() {
        return Vec::new();
    }
    let needed = if logs.failover_offset.is_some() { 1 } else { 2 };
    let copies = |(offset, text): &(i64, String)| {
        [&logs.source, &logs.mirror]
            .iter()
            .filter(|it| it.get(offset) == Some(text))
            .count()
    };
    let lost = history
        .links
        .acknowledged
        .iter()
        .find(|it| copies(it) < needed);
    Vec::from_iter(lost.map(|(offset, text)| {
        format!("{text} was acknowledged at offset {offset}, but is missing there")
    }))
}

/// The standby has a group's offset only when it can serve the output that was committed with that offset.
pub(super) fn offsets_never_ahead(history: &RunHistory) -> Vec<String> {
    let output = &history.links.output.mirror;
    let mut positions = history.links.positions.iter();
    let ahead = positions.find(|it| {
        !output.is_empty()
            && !output
                .range(..it.stable_end)
                .any(|record| *record.1 == it.output)
    });
    Vec::from_iter(ahead.map(|it| {
        format!(
            "the offset for {} was copied while the mirror was stable only up to {}",
            it.output, it.stable_end
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link_history::{CopiedPosition, LinkedLog};

    fn log(texts: &str) -> LinkedLog {
        (0..).zip(texts.chars().map(String::from)).collect()
    }

    fn history(source: &str, mirror: &str, failover_offset: Option<i64>) -> RunHistory {
        let mut history = RunHistory::default();
        history.links.input = LinkedLogs {
            source: log(source),
            mirror: log(mirror),
            failover_offset,
            ..LinkedLogs::default()
        };
        history
    }

    #[test]
    fn logs_may_differ_only_after_a_failover() {
        let count = |it: RunHistory| mirror_is_prefix(&it).len();
        assert_eq!(
            [None, Some(3), Some(2)].map(|it| count(history("abc", "abx", it))),
            [1, 1, 0]
        );
        assert_eq!(count(history("abc", "ab", None)), 1);
        let mut misleading = history("abc", "abx", Some(2));
        misleading.links.input.epoch_ends.insert(1, 1);
        assert_eq!(count(misleading), 1);
    }

    #[test]
    fn only_a_failover_may_leave_a_record_behind() {
        for (failover_offset, violations) in [(None, 1), (Some(1), 0)] {
            let mut history = history("ab", "ax", failover_offset);
            history.links.acknowledged.push((1, "b".to_owned()));
            assert_eq!(switchover_loses_nothing(&history).len(), violations);
        }
    }

    #[test]
    fn an_offset_needs_its_output() {
        for (stable_end, violations) in [(1, 1), (2, 0)] {
            let mut history = RunHistory::default();
            history.links.output.mirror = log("ab");
            history.links.positions.push(CopiedPosition {
                output: "b".to_owned(),
                stable_end,
            });
            assert_eq!(offsets_never_ahead(&history).len(), violations);
        }
    }
}
