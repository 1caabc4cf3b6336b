use super::*;
use crate::machine::{GroupInput, GroupReply};
use crate::operations::ConsumerHeartbeat;
use crate::testing_modern::*;

fn matching(heartbeat: ConsumerHeartbeat, pattern: &str) -> ConsumerHeartbeat {
    ConsumerHeartbeat {
        pattern: Some(pattern.into()),
        ..subscribed(heartbeat, &[])
    }
}

fn job_of(it: &mut ModernHarness, heartbeat: ConsumerHeartbeat) -> Option<PatternJob> {
    it.try_beat(heartbeat).unwrap().pattern_job
}

/// Answers a job as a broker would whose client sees these topics.
fn answer(it: &mut ModernHarness, job: PatternJob, visible: &[&str]) {
    let topics = job.patterns.iter().map(|text| {
        let pattern = TopicPattern::new(text).unwrap();
        let matched = visible.iter().filter(|name| pattern.matches(name));
        (text.clone(), matched.map(|it| (*it).to_owned()).collect())
    });
    let topics = topics.collect();
    let reply = it.execute(GroupInput::PatternsResolved(PatternsResolved {
        job,
        topics,
    }));
    assert_eq!(reply, GroupReply::PatternsResolved(Ok(())));
}

/// "a" has all of "t" at epoch 2, by the expression "t.*".
fn resolved() -> ModernHarness {
    let mut it = ModernHarness::new();
    let reply = it.try_beat(matching(enter("a"), "t.*")).unwrap();
    assert_eq!((reply.member_epoch, reply.assignment), (1, Some(vec![])));
    answer(&mut it, reply.pattern_job.unwrap(), &["t", "other"]);
    assert_eq!(it.beat(stay("a", 1)), (2, Some(vec![0, 1, 2, 3])));
    it
}

#[test]
fn broken_and_hostile_expressions_are_refused() {
    let mut it = ModernHarness::new();
    let rejection = it.try_beat(matching(enter("a"), "[a")).unwrap_err();
    let message = "SubscribedTopicRegex `[a` is not a valid regular expression: missing closing ].";
    assert_eq!(rejection.message.as_deref(), Some(message));
    for pattern in [
        "((a{1000}){1000}){1000}".to_owned(),
        "(".repeat(30_000),
        "a".repeat(40_000),
    ] {
        let error = it.rejection(matching(enter("a"), &pattern));
        assert_eq!(error, ErrorCode::InvalidRegularExpression);
    }
}

#[test]
fn expressions_are_matched_again_for_new_topics_and_in_any_case_after_an_interval() {
    let mut it = resolved();
    it.advance_ms(REFRESH_GAP_MS - 1);
    it.put_topic("t2", 2, 1);
    assert_eq!(job_of(&mut it, stay("a", 2)), None);
    it.advance_ms(1);
    let job = job_of(&mut it, stay("a", 2)).unwrap();
    answer(&mut it, job, &["t", "t2"]);
    assert_eq!(it.beat(stay("a", 2)), (3, Some(vec![0, 1, 2, 3, 0])));
    for _ in 0..19 {
        it.advance_ms(30_000);
        assert_eq!(job_of(&mut it, stay("a", 3)), None);
    }
    it.advance_ms(30_000);
    let (job, before) = (job_of(&mut it, stay("a", 3)).unwrap(), it.records());
    answer(&mut it, job, &["t", "t2"]);
    assert_eq!(it.records(), before);
}

#[test]
fn a_lost_job_is_handed_out_again_and_its_late_result_is_dropped() {
    let mut it = ModernHarness::new();
    let lost = job_of(&mut it, matching(enter("a"), "t.*")).unwrap();
    it.advance_ms(REFRESH_GAP_MS - 1);
    assert_eq!(job_of(&mut it, stay("a", 1)), None);
    it.advance_ms(1);
    let job = job_of(&mut it, stay("a", 1)).unwrap();
    answer(&mut it, job, &["t"]);
    answer(&mut it, lost.clone(), &[]);
    assert_eq!(it.beat(stay("a", 1)), (2, Some(vec![0, 1, 2, 3])));
    it.beat(stay("a", -1));
    answer(&mut it, lost, &["t"]);
    assert!(it.consumer_group().sources().is_empty());
}

#[test]
fn an_expression_that_took_too_long_is_not_tried_again_at_once() {
    let mut it = ModernHarness::new();
    let job = job_of(&mut it, matching(enter("a"), "t.*")).unwrap();
    let topics = BTreeMap::new();
    it.execute(GroupInput::PatternsResolved(PatternsResolved {
        job,
        topics,
    }));
    it.advance_ms(REFRESH_GAP_MS);
    assert_eq!(job_of(&mut it, stay("a", 1)), None);
    it.advance_ms(1);
    assert!(job_of(&mut it, stay("a", 1)).is_some());
}

/// KAFKA-19899
#[test]
fn replacing_an_expression_by_none_rebalances() {
    let mut it = resolved();
    let position = it.records();
    assert_eq!(it.beat(matching(stay("a", 2), "")), (2, Some(vec![])));
    assert_eq!(it.types_since(position), [5, -16, 3, 7, 6, 8]);
}

#[test]
fn partitions_go_to_others_when_a_new_expression_matches_nothing() {
    let mut it = resolved();
    it.beat(enter("b"));
    it.advance_ms(UNRESOLVED_GAP_MS);
    let job = job_of(&mut it, matching(owning("a", 2, &[]), "nothing")).unwrap();
    answer(&mut it, job, &["t"]);
    assert_eq!(it.beat(stay("b", 3)), (4, Some(vec![0, 1, 2, 3])));
}

#[test]
fn a_member_without_an_expression_lends_nobody_its_rights() {
    let mut it = resolved();
    it.fail_over();
    assert_eq!(job_of(&mut it, enter("b")), None);
    assert!(job_of(&mut it, stay("a", 2)).is_some());
}
