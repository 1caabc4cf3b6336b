//! Duplicate detection and producer state.

use ottla_protocol::records::{CheckedBatch, ProducerStamp};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};
use ottla_storage::{
    AppendCondition, AppendInfo, AppendOutcome, EntryKind, LogIndex, RaftOnly, Rejection,
};

use crate::support::*;

pub(crate) fn stamp(base_sequence: i32) -> ProducerStamp {
    ProducerStamp {
        producer_id: 5,
        producer_epoch: ProducerEpoch(0),
        base_sequence,
        transactional: false,
    }
}

#[test]
fn a_batch_sent_twice_is_a_duplicate_even_after_restarts() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let first = accepted(append(&log, build(3, 10, NOW, Some(stamp(0)))));
    accepted(append(&log, batch(50, 50, NOW)));
    let header = build(3, 10, NOW, Some(stamp(0))).header;
    let original = AppendInfo {
        log_append_time_ms: header.max_timestamp,
        ..first
    };
    let again = append(&log, build(3, 10, NOW, Some(stamp(0))));
    assert_eq!(again, AppendOutcome::Duplicate(original));
    let skipped = append(&log, build(1, 10, NOW, Some(stamp(9))));
    assert!(matches!(
        skipped,
        AppendOutcome::Rejected(Rejection::OutOfOrderSequence {
            expected: 3,
            found: 9,
            ..
        })
    ));
    let kinds: Vec<_> = log
        .entries(LogIndex(0)..LogIndex(9))
        .unwrap()
        .into_iter()
        .map(|meta| meta.kind)
        .collect();
    let rejected = || EntryKind::RaftOnly(RaftOnly::RejectedEntry);
    assert_eq!(
        kinds,
        [EntryKind::Batch, EntryKind::Batch, rejected(), rejected()]
    );
    commit(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&small_segments());
    assert_eq!(log.find_duplicate(&header), Some(original));
    drop((log, harness.dir));
    harness.disk.restart_process();
    let harness = StorageHarness::open(harness.disk).unwrap();
    assert_eq!(
        harness.log(&small_segments()).find_duplicate(&header),
        Some(original)
    );
}

#[test]
fn a_producer_of_old_records_is_expired_only_by_producer_expiration() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let header = build(3, 10, 0, Some(stamp(0))).header;
    accepted(append(&log, build(3, 10, 0, Some(stamp(0)))));
    commit(&harness, &log);
    harness.dir.maintain().unwrap();
    assert!(log.find_duplicate(&header).is_some());
    harness.dir.expire_producers();
    assert_eq!(log.find_duplicate(&header), None);
}

#[test]
fn the_oldest_producers_are_evicted_when_their_memory_is_used_up() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let batch = |producer_id| {
        build(
            1,
            10,
            producer_id,
            Some(ProducerStamp {
                producer_id,
                ..stamp(0)
            }),
        )
    };
    for producer_id in 0..10 {
        accepted(append(&log, batch(producer_id)));
    }
    commit(&harness, &log);
    let bytes = harness.dir.producer_memory_bytes();
    assert_eq!(harness.dir.limit_producer_memory(bytes), 0);
    assert_eq!(harness.dir.limit_producer_memory(bytes / 2), 5);
    let is_known = |producer_id| log.find_duplicate(&batch(producer_id).header).is_some();
    assert_eq!([4, 5].map(is_known), [false, true]);
}

#[test]
fn a_failed_condition_makes_the_following_ones_fail() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let send = |expected| {
        let condition = AppendCondition {
            term: Some(LeaderEpoch(1)),
            base_offset: Some(expected),
            epoch_per_transaction: false,
            ..AppendCondition::default()
        };
        let batch = CheckedBatch::trusted(batch(2, 10, NOW));
        log.append_leader(next_id(&log, 1), batch, Some(condition), NOW)
    };
    assert_eq!(accepted(send(Offset(0))).base_offset, Offset(0));
    // the proposal for offset 2 was lost
    assert_eq!(
        send(Offset(4)),
        AppendOutcome::Rejected(Rejection::ConditionFailed)
    );
    assert_eq!(
        send(Offset(6)),
        AppendOutcome::Rejected(Rejection::ConditionFailed)
    );
    assert_eq!(accepted(send(Offset(2))).base_offset, Offset(2));
}

#[test]
fn a_batch_sent_twice_is_a_duplicate_even_if_its_condition_fails() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let send = |term| {
        let condition = AppendCondition {
            term: Some(LeaderEpoch(1)),
            ..AppendCondition::default()
        };
        let batch = CheckedBatch::trusted(build(3, 10, NOW, Some(stamp(0))));
        log.append_leader(next_id(&log, term), batch, Some(condition), NOW)
    };
    let first = accepted(send(1));
    log.append_raft_only(next_id(&log, 2), &RaftOnly::Blank);
    let AppendOutcome::Duplicate(again) = send(2) else {
        panic!("it is in the log");
    };
    assert_eq!(again.base_offset, first.base_offset);
}
