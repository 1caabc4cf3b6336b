//! Dead letters, backoff, order by key and the breaker.

use super::*;

const WITH_LETTERS: ShareSettings = ShareSettings {
    has_dead_letters: true,
    delivery_limit: 3,
    ..SETTINGS
};
const ORDERED: ShareSettings = ShareSettings {
    is_ordered_by_key: true,
    ..WITH_LETTERS
};
const WITH_BREAKER: ShareSettings = ShareSettings {
    breaker_percent: 90,
    ..WITH_LETTERS
};

#[test]
fn a_dead_letter_is_due_when_its_cause_is_saved_and_tells_each_delivery() {
    let mut queue = QueueHarness::with_records(WITH_LETTERS, 1);
    queue.fetch("a", 1);
    queue.answer("a", 0..1, RELEASE);
    queue.fetch("b\n", 1);
    queue.advance_ms(1_500);
    queue.fetch("c", 1);
    queue.disconnect("c");
    assert_eq!(queue.partition.dead_records(9, queue.now), []);
    queue.save();
    let expected = DeadRecords {
        offsets: Offset(0)..Offset(1),
        delivery_count: 3,
        cause: FailureKind::Disconnected,
        reason: "Delivery 1, 1.5 s before dead-lettering: released by \"a\". \
            Delivery 2, 0.0 s before dead-lettering: the lock held by \"b\\n\" expired. \
            Delivery 3, 0.0 s before dead-lettering: \"c\" disconnected."
            .to_owned(),
    };
    assert_eq!(queue.partition.dead_records(9, queue.now), [expected]);
    assert_eq!((queue.start(), queue.fetch("a", 1)), (0, vec![]));
    queue.partition.archive(Offset(0)..Offset(1));
    assert_eq!(queue.start(), 1);
}

#[test]
fn a_new_leader_writes_the_dead_letters_that_are_left() {
    let mut queue = QueueHarness::with_records(WITH_LETTERS, 3);
    for code in [RELEASE, REJECT] {
        queue.fetch("a", 3);
        queue.answer("a", 0..3, code);
    }
    queue.partition.archive(Offset(0)..Offset(1));
    queue.save();
    queue.fail_over();
    let dead = queue.partition.dead_records(1, queue.now);
    assert_eq!((dead.len(), &dead[0].offsets), (1, &(Offset(1)..Offset(2))));
    assert_eq!(
        dead[0].reason,
        "Delivery 1 failed under a previous leader. Delivery 2, 0.0 s before dead-lettering: rejected by a consumer."
    );
}

#[test]
fn the_pause_doubles_up_to_its_limit_also_under_a_new_leader() {
    let settings = ShareSettings {
        backoff_ms: 10_000,
        backoff_max_ms: 30_000,
        ..SETTINGS
    };
    let mut queue = QueueHarness::with_records(settings, 1);
    for expected_ms in [8_000..=12_000, 16_000..=24_000, 30_000..=30_000] {
        assert_eq!(queue.offsets("a"), [0]);
        queue.answer("a", 0..1, RELEASE);
        let due = queue.partition.next_deadline().unwrap();
        assert!(expected_ms.contains(&due.since_ms(queue.now)));
        queue.save();
        queue.advance_ms(due.since_ms(queue.now) - 1);
        queue.fail_over();
        assert_eq!(queue.offsets("a"), [0; 0]);
        queue.advance_ms(1);
    }
}

#[test]
fn records_that_wait_stop_no_others_until_there_are_too_many() {
    let settings = ShareSettings {
        backoff_ms: 10_000,
        locks_max: 2,
        waiting_max: 2,
        ..SETTINGS
    };
    let mut queue = QueueHarness::with_records(settings, 100);
    for offset in 0..=50 {
        assert_eq!(queue.fetch("a", 1), [(offset..offset + 1, 1)]);
        let code = if offset % 50 == 0 { RELEASE } else { ACCEPT };
        queue.answer("a", offset..offset + 1, code);
    }
    assert_eq!(queue.fetch("a", 1), []);
}

#[test]
fn a_burst_of_one_key_stops_other_keys_only_at_a_hundred_times_the_limit() {
    for (burst, is_blocked) in [(250, false), (350, true)] {
        let mut queue = QueueHarness::new(ShareSettings {
            waiting_max: 3,
            ..ORDERED
        });
        queue.append(&("a".repeat(burst) + "b"));
        assert_eq!(queue.offsets("x").len(), if is_blocked { 1 } else { 2 });
        assert_eq!(queue.partition.is_blocked_by_keys(), is_blocked);
        queue.answer("x", 0..1, ACCEPT);
        queue.save();
        assert_eq!(queue.offsets("x"), [1]);
    }
}

#[test]
fn a_key_goes_on_when_it_is_saved_that_its_record_is_finished() {
    let mut queue = QueueHarness::new(ORDERED);
    queue.append("aab--");
    queue.append("ab");
    assert_eq!(queue.offsets("x"), [0, 2, 3, 4]);
    queue.answer("x", 0..1, RELEASE);
    queue.answer("x", 2..5, ACCEPT);
    assert_eq!(queue.offsets("y"), [0]);
    let before = queue.partition.openings();
    queue.save();
    assert!(queue.partition.openings().exceed(before));
    assert_eq!(queue.offsets("x"), [6]);
    queue.answer("y", 0..1, REJECT);
    queue.save();
    assert_eq!(
        queue.offsets("x"),
        [0; 0],
        "its dead letter is not written yet"
    );
    queue.partition.archive(Offset(0)..Offset(1));
    queue.save();
    assert_eq!(queue.offsets("x"), [1]);
}

#[test]
fn a_new_leader_reads_the_keys_of_records_that_back_off() {
    let settings = ShareSettings {
        backoff_ms: 10_000,
        ..ORDERED
    };
    let mut queue = QueueHarness::new(settings);
    ["a", "b", "c", "a", "b", "a"]
        .into_iter()
        .for_each(|it| queue.append(it));
    assert_eq!(queue.offsets("x"), [0, 1, 2]);
    queue.answer("x", 0..1, RELEASE);
    queue.answer("x", 1..3, ACCEPT);
    queue.save();
    queue.fail_over();
    assert_eq!(queue.offsets("x"), [4]);
    queue.advance_ms(12_000);
    assert_eq!(queue.offsets("x"), [0]);
}

#[test]
fn an_outage_makes_no_dead_letter_and_a_success_ends_the_trickle() {
    let mut queue = QueueHarness::with_records(WITH_BREAKER, 100);
    queue.fetch("a", 97);
    queue.answer("a", 0..44, RELEASE);
    assert_eq!(queue.partition.statistics().breaker, BreakerState::Closed);
    queue.answer("a", 44..45, RELEASE);
    queue.answer("a", 45..97, RELEASE);
    // New records first, then each in turn, again and again.
    for trial in (97..100).chain((0..100).cycle().take(1_000)) {
        assert_eq!(queue.offsets("a"), [0; 0]);
        queue.advance_ms(5_000);
        assert_eq!(
            (queue.offsets("a"), queue.offsets("b")),
            (vec![trial], vec![])
        );
        queue.answer("a", trial..trial + 1, RELEASE);
    }
    queue.advance_ms(5_000);
    assert_eq!(queue.fetch("a", 9), [(0..1, 2)]);
    queue.answer("a", 0..1, ACCEPT);
    assert_eq!(queue.fetch("a", 500), [(1..45, 2), (45..100, 1)]);
    assert_eq!(queue.partition.statistics().counts.given_up, 0);
}

#[test]
fn one_consumer_that_dies_or_hangs_does_not_open_the_breaker() {
    let mut queue = QueueHarness::with_records(WITH_BREAKER, 500);
    queue.fetch("a", 500);
    queue.disconnect("a");
    queue.fetch("a", 500);
    queue.advance_ms(1_000);
    assert_eq!(queue.partition.statistics().breaker, BreakerState::Closed);
}

#[test]
fn a_breaker_that_is_switched_off_closes() {
    let mut queue = QueueHarness::with_records(WITH_BREAKER, 50);
    queue.fetch("a", 50);
    queue.answer("a", 0..50, RELEASE);
    assert_eq!(queue.fetch("a", 50), []);
    queue.partition.set_settings(WITH_LETTERS);
    assert_eq!(queue.fetch("a", 50), [(0..50, 2)]);
}
