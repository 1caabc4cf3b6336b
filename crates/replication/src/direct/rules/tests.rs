//! The decisions that the exploration in `model.rs` does not reach, because they need more terms or entries.

use super::*;

const FOLLOWERS: [NodeId; 2] = [NodeId(2), NodeId(3)];

fn id(term: i32, index: u64) -> LogId {
    LogId {
        term: LeaderEpoch(term),
        index: LogIndex(index),
    }
}

/// Begins a period after the entry `last`, and appends entries. Returns the number of the period.
fn lead(rules: &mut DirectRules, last: LogId, entries: u64) -> u64 {
    rules.applied_by_raft(last.index.next());
    rules.lead(last, &FOLLOWERS, 3);
    (0..entries).for_each(|_| assert!(rules.append().is_some()));
    rules.period().unwrap()
}

#[test]
fn an_acknowledgement_of_an_earlier_term_commits_nothing_in_a_later_one() {
    let mut rules = DirectRules::default();
    let old = lead(&mut rules, id(1, 0), 5);
    rules.hand_over();
    // Another leader has replaced those entries, and then this replica was elected again.
    let new = lead(&mut rules, id(3, 2), 3);
    rules.acknowledged(new, None, LogIndex(6));
    rules.acknowledged(old, Some(FOLLOWERS[0]), LogIndex(6));
    assert_eq!(rules.commit_candidate(), None);
    rules.acknowledged(new, Some(FOLLOWERS[0]), LogIndex(5));
    assert_eq!(rules.commit_candidate(), Some(id(3, 4)));
}

#[test]
fn only_a_period_without_a_member_needs_the_group_monitor() {
    for (followers, expected) in [(&FOLLOWERS[..], false), (&FOLLOWERS[..1], true)] {
        let mut rules = DirectRules::default();
        rules.applied_by_raft(LogIndex(1));
        rules.lead(id(1, 0), followers, 3);
        assert_eq!(rules.leaves_members_out(), expected);
    }
}

#[test]
fn groups_with_different_phases_tell_openraft_at_different_indexes() {
    let first_due = |phase| {
        let mut rules = DirectRules::default();
        let period = lead(&mut rules, id(1, 0), 2 * TOLD_TOGETHER);
        rules.commit(id(1, 2 * TOLD_TOGETHER));
        (2..).find(|end| {
            for follower in FOLLOWERS {
                rules.acknowledged(period, Some(follower), LogIndex(*end));
            }
            rules.tell_if_due(phase).is_some()
        })
    };
    let expected = [TOLD_TOGETHER, TOLD_TOGETHER - 1, TOLD_TOGETHER - 2];
    assert_eq!([0, 1, 2 + TOLD_TOGETHER].map(first_due), expected.map(Some));
}

#[test]
fn openraft_is_told_of_many_entries_once_all_followers_have_them() {
    let mut rules = DirectRules::default();
    let period = lead(&mut rules, id(1, 0), TOLD_TOGETHER + 9);
    let end = LogIndex(1 + TOLD_TOGETHER);
    rules.commit(id(1, TOLD_TOGETHER + 9));
    rules.acknowledged(period, Some(FOLLOWERS[0]), end + 9);
    assert_eq!(
        (rules.tell_if_due(0), rules.last_sent_to_all(LogIndex(1))),
        (None, None)
    );
    rules.acknowledged(period, Some(FOLLOWERS[1]), end);
    let last = id(1, TOLD_TOGETHER);
    assert_eq!(
        rules.tell_if_due(0).map(|it| (it.previous, it.last)),
        Some((id(1, 0), last))
    );
    assert_eq!(rules.last_sent_to_all(LogIndex(1)), Some(last));
    assert_eq!(rules.hand_over().map(|it| it.previous), Some(last));
    rules.retain_followers(|it| it == FOLLOWERS[0]);
    assert_eq!(FOLLOWERS.map(|it| rules.end_of(it)), [Some(end + 9), None]);
    assert_eq!(rules.last_sent_to_all(LogIndex(1)), None);
}

#[test]
fn a_follower_that_stays_behind_ends_the_direct_appends() {
    let mut rules = DirectRules::default();
    lead(&mut rules, id(1, 0), UNTOLD_MAX);
    assert_eq!(rules.append(), None);
}

#[test]
fn a_leader_that_has_seen_a_later_term_does_not_begin_again() {
    let mut rules = DirectRules::default();
    rules.applied_by_raft(LogIndex(1));
    rules.outdate(LeaderEpoch(1));
    assert_eq!(
        [1, 2].map(|it| rules.may_lead(LeaderEpoch(it), LogIndex(1))),
        [false, true]
    );
}

#[test]
fn a_group_is_in_an_outbox_once_for_each_urgency() {
    let mut rules = DirectRules::default();
    let period = lead(&mut rules, id(1, 0), 1);
    let urgencies = [
        Urgency::Commit,
        Urgency::Commit,
        Urgency::Entries,
        Urgency::Entries,
        Urgency::Commit,
    ];
    assert_eq!(
        urgencies.map(|it| rules.enqueue(FOLLOWERS[0], it)),
        [true, false, true, false, false]
    );
    assert!(
        rules.unsent(period, FOLLOWERS[0]).is_some()
            && rules.enqueue(FOLLOWERS[0], Urgency::Commit)
    );
}

#[test]
fn a_replica_that_may_have_begun_to_campaign_does_not_follow_directly() {
    let leader = Leader {
        term: LeaderEpoch(1),
        node: NodeId(1),
    };
    let mut rules = DirectRules::default();
    let before = rules.interruptions();
    rules.interrupt();
    for (interruptions, expected) in [(before, false), (rules.interruptions(), true)] {
        rules.follow(leader, LogIndex(1), interruptions);
        assert_eq!(rules.may_follow(leader, id(1, 0), id(1, 0)), expected);
    }
}
