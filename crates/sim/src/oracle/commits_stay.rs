//! A committed offset that is returned to a client is the last one that was committed before the
//! request, or a later one whose commit was at least attempted.

use std::collections::BTreeMap;

use crate::history::{GroupEvent, HistoryEvent, PartitionName, RunHistory};

pub(super) fn check(history: &RunHistory) -> Vec<String> {
    [check_committer(history), check_members(history)].concat()
}

/// A commit of a member, with the positions of its events.
struct MemberCommit<'a> {
    partitions: &'a [PartitionName],
    started: usize,
    completed: Option<usize>,
}

/// Commits of several members overlap, and one without a response may take effect at any time. So an
/// offset is outdated only if its commit was completed before a later completed one started.
fn check_members(history: &RunHistory) -> Vec<String> {
    let mut violations = Vec::new();
    let mut commits: BTreeMap<i64, MemberCommit<'_>> = BTreeMap::new();
    // For each partition, the last start of a completed commit; and that at the start of each fetch.
    let mut floors: BTreeMap<&PartitionName, usize> = BTreeMap::new();
    let mut requested = BTreeMap::new();
    for (position, (at, event)) in history.group_events.iter().enumerate() {
        match event {
            GroupEvent::CommitStarted {
                partitions, offset, ..
            } => {
                let commit = MemberCommit {
                    partitions,
                    started: position,
                    completed: None,
                };
                commits.insert(*offset, commit);
            }
            GroupEvent::CommitCompleted { offset } => {
                let commit = commits.get_mut(offset).expect("it has started");
                commit.completed = Some(position);
                for partition in commit.partitions {
                    let floor = floors.entry(partition).or_default();
                    *floor = commit.started.max(*floor);
                }
            }
            GroupEvent::FetchStarted { question } => _ = requested.insert(question, floors.clone()),
            GroupEvent::FetchCompleted { question, offsets } => {
                let floors = requested.remove(question).unwrap_or_default();
                let lost = floors.keys().filter(|it| !offsets.contains_key(**it));
                violations
                    .extend(lost.map(|it| format!("{it}: the committed offset is gone at {at:?}")));
                for (partition, offset) in offsets {
                    let floor = floors.get(partition).copied().unwrap_or(0);
                    let commit = commits
                        .get(offset)
                        .filter(|it| it.partitions.contains(partition));
                    if commit.is_none_or(|it| it.completed.is_some_and(|end| end < floor)) {
                        violations.push(format!(
                            "{partition}: {offset} was returned as committed at {at:?}, but was replaced or never committed"
                        ));
                    }
                }
            }
            _ => {}
        }
    }
    violations
}

fn check_committer(history: &RunHistory) -> Vec<String> {
    let mut violations = Vec::new();
    let mut attempted: BTreeMap<&str, i64> = BTreeMap::new();
    let mut completed: BTreeMap<&str, i64> = BTreeMap::new();
    let mut requested: BTreeMap<u64, i64> = BTreeMap::new();
    for event in &history.events {
        match event {
            HistoryEvent::OffsetCommitStarted { partition, offset } => {
                _ = attempted.insert(partition, *offset)
            }
            HistoryEvent::OffsetCommitCompleted { partition, offset } => {
                _ = completed.insert(partition, *offset)
            }
            HistoryEvent::OffsetFetchStarted {
                partition,
                question,
            } => {
                let floor = completed.get(partition.as_str()).copied().unwrap_or(-1);
                requested.insert(*question, floor);
            }
            HistoryEvent::OffsetFetchCompleted {
                partition,
                question,
                offset,
            } => {
                let floor = requested.remove(question).unwrap_or(-1);
                let ceiling = attempted.get(partition.as_str()).copied().unwrap_or(-1);
                let offset = offset.unwrap_or(-1);
                if offset < floor || offset > ceiling {
                    violations.push(format!(
                        "{partition}: {offset} was returned as committed, but {floor} had been committed before the request, and nothing above {ceiling} was attempted"
                    ));
                }
            }
            _ => {}
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::testing::{PARTITION, group_history_of, history_of, member_commits};

    fn commits(offset: i64) -> HistoryEvent {
        let partition = PARTITION.to_owned();
        HistoryEvent::OffsetCommitStarted { partition, offset }
    }

    fn committed(offset: i64) -> HistoryEvent {
        let partition = PARTITION.to_owned();
        HistoryEvent::OffsetCommitCompleted { partition, offset }
    }

    fn fetch_started() -> HistoryEvent {
        HistoryEvent::OffsetFetchStarted {
            partition: PARTITION.to_owned(),
            question: 1,
        }
    }

    fn fetch_completed(offset: Option<i64>) -> HistoryEvent {
        HistoryEvent::OffsetFetchCompleted {
            partition: PARTITION.to_owned(),
            question: 1,
            offset,
        }
    }

    fn violations(events: &[HistoryEvent]) -> usize {
        check(&history_of(events)).len()
    }

    #[test]
    fn finds_a_lost_or_stale_commit() {
        let before = [
            commits(4),
            committed(4),
            commits(7),
            committed(7),
            fetch_started(),
        ];
        let with = |offset| [&before[..], &[fetch_completed(offset)]].concat();
        assert_eq!(violations(&with(Some(7))), 0);
        assert_eq!(violations(&with(Some(4))), 1);
        assert_eq!(violations(&with(None)), 1);
    }

    #[test]
    fn an_attempted_commit_may_be_returned_and_any_other_may_not() {
        let before = [commits(4), committed(4), commits(7), fetch_started()];
        let with = |offset| [&before[..], &[fetch_completed(offset)]].concat();
        assert_eq!(violations(&with(Some(7))), 0);
        assert_eq!(violations(&with(Some(4))), 0);
        assert_eq!(violations(&with(Some(8))), 1);
    }

    /// Whether a fetch after these events may return this offset.
    fn may_return(events: &[GroupEvent], offset: Option<i64>) -> bool {
        let offsets = offset
            .map(|it| (PARTITION.to_owned(), it))
            .into_iter()
            .collect();
        let fetch = [
            GroupEvent::FetchStarted { question: 1 },
            GroupEvent::FetchCompleted {
                question: 1,
                offsets,
            },
        ];
        check(&group_history_of(&[events, &fetch].concat())).is_empty()
    }

    #[test]
    fn finds_a_commit_of_a_member_that_is_lost_unless_another_overlaps_it() {
        let done = |offset| GroupEvent::CommitCompleted { offset };
        let (first, second) = (|| member_commits(1, 4), || member_commits(2, 7));
        let in_turn = [first(), done(4), second(), done(7)];
        assert!(may_return(&in_turn, Some(7)));
        for wrong in [Some(4), Some(8), None] {
            assert!(!may_return(&in_turn, wrong));
        }
        assert!(may_return(&[first(), second(), done(4), done(7)], Some(4)));
        assert!(may_return(&[first(), second(), done(7)], Some(4)));
        assert!(may_return(&[first()], None));
    }
}
