//! In each generation of a group a partition has at most one owner; generations do not decrease;
//! and once a member owns partitions in a generation, offset commits of earlier generations are
//! rejected.
//!
//! Consumer and streams groups have no common generation, so there it is a matter of time: no two
//! members hold a partition or an active task at once, no process holds a task twice, and no offset
//! is accepted for a partition that another member held when it was sent. A member that is cut off
//! cannot know that it was removed, so what it holds counts only until its session may have ended.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::history::{ClientNumber, GroupEvent, HistoryEvent, Holding, RunHistory};

pub(super) fn check(history: &RunHistory) -> Vec<String> {
    [check_generations(history), check_holdings(history)].concat()
}

/// The process and the holdings of each member.
type Holders<'a> = BTreeMap<ClientNumber, (ClientNumber, &'a [Holding])>;

fn check_holdings(history: &RunHistory) -> Vec<String> {
    let mut violations = Vec::new();
    let mut holders = Holders::new();
    let mut must_fail: BTreeMap<i64, String> = BTreeMap::new();
    for (at, event) in &history.group_events {
        match event {
            GroupEvent::Holds {
                member,
                process,
                holdings,
            } => {
                holders.insert(*member, (*process, holdings));
                for own in holdings.iter().filter(|it| it.until > *at) {
                    let mut others = other_holders(&holders, *member, &own.partition, *at);
                    let rival = others.find(|(_, its_process, its)| {
                        its_process == process || !(own.is_standby || its.is_standby)
                    });
                    violations.extend(rival.map(|(other, ..)| {
                        format!(
                            "members {other} and {member} both hold {} at {at:?}",
                            own.partition
                        )
                    }));
                }
            }
            GroupEvent::CommitStarted {
                member,
                partitions,
                offset,
            } => {
                let mut others = partitions
                    .iter()
                    .flat_map(|it| other_holders(&holders, *member, it, *at));
                if let Some((other, _, its)) = others.find(|(.., its)| !its.is_standby) {
                    let violation = format!(
                        "member {member} committed an offset of {} at {at:?}, when member {other} held it",
                        its.partition
                    );
                    must_fail.insert(*offset, violation);
                }
            }
            GroupEvent::CommitCompleted { offset } => violations.extend(must_fail.remove(offset)),
            _ => {}
        }
    }
    violations
}

/// The other members that are certain to hold a partition at this time, each with its process.
fn other_holders<'a>(
    holders: &'a Holders<'a>,
    member: ClientNumber,
    partition: &'a str,
    at: Duration,
) -> impl Iterator<Item = (ClientNumber, ClientNumber, &'a Holding)> {
    let others = holders.iter().filter(move |(other, _)| **other != member);
    others
        .flat_map(|(other, (process, holdings))| holdings.iter().map(|it| (*other, *process, it)))
        .filter(move |(.., it)| it.partition == partition && it.until > at)
}

fn check_generations(history: &RunHistory) -> Vec<String> {
    let mut violations = Vec::new();
    let mut newest = -1;
    let mut owners: BTreeMap<(i32, i32), ClientNumber> = BTreeMap::new();
    let mut joining: BTreeMap<u64, i32> = BTreeMap::new();
    let mut committing: BTreeMap<u64, (i32, i32)> = BTreeMap::new();
    for event in &history.events {
        match event {
            HistoryEvent::JoinGroupStarted { question, .. } => {
                _ = joining.insert(*question, newest)
            }
            HistoryEvent::JoinGroupCompleted {
                member,
                question,
                generation,
                partitions,
            } => {
                let before = joining.remove(question).unwrap_or(-1);
                if *generation < before {
                    violations.push(format!(
                        "member {member} joined generation {generation} after generation {before} had existed"
                    ));
                }
                for partition in partitions {
                    let owner = owners.entry((*generation, *partition)).or_insert(*member);
                    if owner != member {
                        violations.push(format!(
                            "members {owner} and {member} both own partition {partition} in generation {generation}"
                        ));
                    }
                }
                newest = newest.max(*generation);
            }
            HistoryEvent::MemberCommitStarted {
                question,
                generation,
            } => _ = committing.insert(*question, (*generation, newest)),
            HistoryEvent::MemberCommitCompleted { question } => {
                let (generation, newest_then) = committing.remove(question).unwrap_or((0, 0));
                if generation < newest_then {
                    violations.push(format!(
                        "an offset commit of generation {generation} was accepted after generation {newest_then} had existed"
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

    fn joins(question: u64) -> HistoryEvent {
        HistoryEvent::JoinGroupStarted {
            member: 1,
            question,
        }
    }

    fn owns(
        member: ClientNumber,
        question: u64,
        generation: i32,
        partitions: &[i32],
    ) -> HistoryEvent {
        HistoryEvent::JoinGroupCompleted {
            member,
            question,
            generation,
            partitions: partitions.to_vec(),
        }
    }

    fn commits(question: u64, generation: i32) -> HistoryEvent {
        HistoryEvent::MemberCommitStarted {
            question,
            generation,
        }
    }

    fn violations(events: &[HistoryEvent]) -> usize {
        check(&history_of(events)).len()
    }

    #[test]
    fn finds_two_owners_in_one_generation() {
        assert_eq!(
            violations(&[owns(1, 0, 1, &[0]), owns(2, 1, 1, &[1, 2])]),
            0
        );
        assert_eq!(violations(&[owns(1, 0, 1, &[0]), owns(2, 1, 2, &[0])]), 0);
        assert_eq!(violations(&[owns(1, 0, 1, &[0]), owns(2, 1, 1, &[0])]), 1);
    }

    #[test]
    fn finds_a_generation_that_decreases() {
        assert_eq!(
            violations(&[owns(1, 0, 5, &[]), joins(1), owns(1, 1, 5, &[])]),
            0
        );
        assert_eq!(
            violations(&[owns(1, 0, 5, &[]), joins(1), owns(1, 1, 4, &[])]),
            1
        );
        assert_eq!(
            violations(&[joins(1), owns(2, 0, 5, &[]), owns(1, 1, 4, &[])]),
            0
        );
    }

    #[test]
    fn finds_a_stale_commit_that_was_accepted() {
        let accepted = HistoryEvent::MemberCommitCompleted { question: 9 };
        let before = [commits(9, 4), owns(1, 0, 5, &[0]), accepted.clone()];
        assert_eq!(violations(&before), 0);
        let after = [owns(1, 0, 5, &[0]), commits(9, 4), accepted];
        assert_eq!(violations(&after), 1);
    }

    /// A member in this process holds the partition until this second.
    fn holds(
        member: ClientNumber,
        process: ClientNumber,
        is_standby: bool,
        until: u64,
    ) -> GroupEvent {
        let holdings = vec![Holding {
            partition: PARTITION.to_owned(),
            is_standby,
            until: Duration::from_secs(until),
        }];
        GroupEvent::Holds {
            member,
            process,
            holdings,
        }
    }

    fn active(member: ClientNumber, until: u64) -> GroupEvent {
        holds(member, member, false, until)
    }

    fn group_violations(events: &[GroupEvent]) -> usize {
        check(&group_history_of(events)).len()
    }

    #[test]
    fn finds_a_partition_that_is_taken_before_it_is_released() {
        let releases = GroupEvent::Holds {
            member: 1,
            process: 1,
            holdings: Vec::new(),
        };
        assert_eq!(group_violations(&[active(1, 9), active(1, 9)]), 0);
        assert_eq!(group_violations(&[active(1, 9), releases, active(2, 9)]), 0);
        assert_eq!(group_violations(&[active(1, 9), active(2, 9)]), 1);
    }

    #[test]
    fn a_member_whose_session_may_have_ended_holds_nothing_until_it_is_confirmed() {
        assert_eq!(group_violations(&[active(1, 1), active(2, 9)]), 0);
        assert_eq!(group_violations(&[active(1, 2), active(2, 9)]), 1);
        assert_eq!(group_violations(&[active(2, 9), active(1, 1)]), 0);
        assert_eq!(
            group_violations(&[active(1, 1), active(2, 9), active(1, 9)]),
            1
        );
    }

    #[test]
    fn finds_a_standby_in_the_process_of_its_active_task() {
        assert_eq!(group_violations(&[active(1, 9), holds(2, 2, true, 9)]), 0);
        assert_eq!(group_violations(&[active(1, 9), holds(2, 1, true, 9)]), 1);
    }

    #[test]
    fn finds_an_accepted_commit_for_the_partition_of_another_member() {
        let accepted = || GroupEvent::CommitCompleted { offset: 7 };
        let commits = || member_commits(1, 7);
        assert_eq!(group_violations(&[commits(), active(2, 9), accepted()]), 0);
        assert_eq!(group_violations(&[active(2, 9), commits()]), 0);
        assert_eq!(
            group_violations(&[holds(2, 2, true, 9), commits(), accepted()]),
            0
        );
        assert_eq!(group_violations(&[active(2, 9), commits(), accepted()]), 1);
    }
}
