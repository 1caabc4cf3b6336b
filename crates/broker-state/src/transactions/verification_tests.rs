//! Tests of the verification of transactional writes.

use std::sync::atomic::{AtomicUsize, Ordering};

use ottla_protocol::TopicId;
use uuid::Uuid;

use super::*;

const KEY: ProducerKey = ((TopicId(Uuid::from_u128(1)), 0), 7);
const PRODUCER: ProducerAndEpoch = (7, ProducerEpoch(0));

/// A producer whose verification is pending.
fn pending(accepted: &Arc<AtomicUsize>) -> TransactionVerifier {
    let accepted = Arc::clone(accepted);
    let then = move |answer: Result<(), ErrorCode>| {
        answer.unwrap();
        accepted.fetch_add(1, Ordering::Relaxed);
    };
    let known = ProducerEntry {
        topic: "t".into(),
        producer_epoch: PRODUCER.1,
        leader_epoch: LeaderEpoch(1),
        rejected: None,
        stage: Verification::Pending {
            waiting: vec![(0, Box::new(then))],
            ended_at: None,
        },
    };
    let writes = TransactionVerifier::default();
    writes.table.lock().known.insert(KEY, known);
    writes
}

fn end(writes: &TransactionVerifier, as_of: Option<Offset>) -> Result<(), ErrorCode> {
    writes.end_transaction(&TransactionEnd {
        partition: KEY.0,
        producer_id: KEY.1,
        decided_at: as_of,
    })
}

#[test]
fn a_marker_ends_only_transactions_that_began_before_it_was_decided() {
    let writes = pending(&Arc::default());
    writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(10)));
    let is_rejected = Err(ErrorCode::InvalidProducerEpoch);
    assert_eq!(
        end(&writes, Some(Offset(9))),
        is_rejected,
        "the marker was delayed"
    );
    assert_eq!(writes.tracked_count(), 1);
    assert_eq!(end(&writes, Some(Offset(10))), Ok(()));
    assert_eq!(writes.tracked_count(), 0);
    assert_eq!(end(&writes, Some(Offset(9))), Ok(()), "there is no state");
}

#[test]
fn a_marker_of_a_tool_ends_any_open_transaction() {
    let writes = pending(&Arc::default());
    assert_eq!(end(&writes, None), Ok(()));
    writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(10)));
    assert_eq!(writes.tracked_count(), 1);
    assert_eq!(end(&writes, None), Ok(()));
    assert_eq!(writes.tracked_count(), 0);
}

#[test]
fn a_response_overtaken_by_a_marker_is_requested_again() {
    let accepted = Arc::default();
    let writes = pending(&accepted);
    for as_of in [12, 11] {
        assert_eq!(end(&writes, Some(Offset(as_of))), Ok(()));
    }
    for as_of in [11, 12] {
        writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(as_of)));
        assert_eq!(accepted.load(Ordering::Relaxed), 0);
        let asked_again = writes.table.lock().to_verify.remove(&PRODUCER);
        assert_eq!(asked_again, Some(vec![KEY]));
    }
    writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(13)));
    assert_eq!(accepted.load(Ordering::Relaxed), 1);
}

fn write(sequence: i32) -> TransactionalWrite {
    TransactionalWrite {
        partition: KEY.0,
        topic: "t".into(),
        leader_epoch: LeaderEpoch(1),
        transactional_id: "id".into(),
        producer_id: PRODUCER.0,
        producer_epoch: PRODUCER.1,
        sequence,
        adds_partition: true,
    }
}

/// Writes with this sequence, and adds the result to `results`.
fn admit(writes: &TransactionVerifier, sequence: i32, results: &Arc<Mutex<Vec<(i32, Admission)>>>) {
    let results = Arc::clone(results);
    let then = move |answer| results.lock().push((sequence, answer));
    writes.table.lock().admit(write(sequence), Box::new(then));
}

type Admission = Result<(), ErrorCode>;

#[test]
fn no_batch_is_accepted_ahead_of_one_that_was_temporarily_rejected() {
    let results = Arc::default();
    let writes = TransactionVerifier::default();
    for sequence in [10, 15] {
        admit(&writes, sequence, &results);
    }
    let answer = |answer| writes.table.lock().answer(KEY, PRODUCER, answer);
    let passing = Err(ErrorCode::NotCoordinator);
    answer(passing);
    let first = [
        (10, Err(ErrorCode::NotCoordinator)),
        (15, Err(ErrorCode::NotCoordinator)),
    ];
    assert_eq!(std::mem::take(&mut *results.lock()), first);
    // It was sent before the rejection, and is verified again.
    admit(&writes, 20, &results);
    answer(passing);
    admit(&writes, 20, &results);
    answer(Ok(Offset(1)));
    let out_of_order = Err(ErrorCode::OutOfOrderSequenceNumber);
    let then = [(20, Err(ErrorCode::NotCoordinator)), (20, out_of_order)];
    assert_eq!(std::mem::take(&mut *results.lock()), then);
    for sequence in [15, 10, 15, 20] {
        admit(&writes, sequence, &results);
    }
    let last = [(15, out_of_order), (10, Ok(())), (15, Ok(())), (20, Ok(()))];
    assert_eq!(std::mem::take(&mut *results.lock()), last);
}

#[test]
fn a_rejected_sequence_is_kept_until_the_transaction_ends() {
    for code in [ErrorCode::NotCoordinator, ErrorCode::TransactionAbortable] {
        let results = Arc::default();
        let writes = TransactionVerifier::default();
        admit(&writes, 0, &results);
        writes.table.lock().answer(KEY, PRODUCER, Err(code));
        assert_eq!(writes.tracked_count(), 1);
        assert_eq!(end(&writes, Some(Offset(1))), Ok(()));
        admit(&writes, 5, &results);
        writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(2)));
        assert_eq!(*results.lock(), [(0, Err(code)), (5, Ok(()))]);
    }
}

#[test]
fn no_batch_is_accepted_ahead_of_an_invalid_one() {
    let results = Arc::default();
    let writes = TransactionVerifier::default();
    writes.record_rejected(write(0));
    for sequence in [5, 0, 5] {
        admit(&writes, sequence, &results);
        writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(1)));
    }
    let out_of_order = Err(ErrorCode::OutOfOrderSequenceNumber);
    assert_eq!(
        *results.lock(),
        [(5, out_of_order), (0, Ok(())), (5, Ok(()))]
    );
}

#[test]
fn an_invalid_batch_does_not_block_other_producers() {
    let results = Arc::default();
    let writes = TransactionVerifier::default();
    let of_unverified_producer = TransactionalWrite {
        producer_epoch: ProducerEpoch(9),
        ..write(0)
    };
    writes.record_rejected(of_unverified_producer);
    admit(&writes, 5, &results);
    writes.table.lock().answer(KEY, PRODUCER, Ok(Offset(1)));
    assert_eq!(*results.lock(), [(5, Ok(()))]);
}

fn write_of(producer_id: i64, sequence: i32) -> TransactionalWrite {
    TransactionalWrite {
        partition: KEY.0,
        topic: "t".into(),
        leader_epoch: LeaderEpoch(1),
        transactional_id: String::new(),
        producer_id,
        producer_epoch: PRODUCER.1,
        sequence,
        adds_partition: true,
    }
}

#[test]
fn twice_as_many_producers_and_batches_as_the_limits_keep_their_order() {
    let (mut table, results) = (
        VerificationTable::default(),
        Arc::new(Mutex::new(Vec::new())),
    );
    table.reject(write_of(7, 0));
    for id in (100..).take(2 * VERIFIED_PRODUCERS_MAX) {
        table.admit(write_of(id, 0), Box::new(Result::unwrap));
        table.answer((KEY.0, id), (id, PRODUCER.1), Ok(Offset(1)));
        assert!(table.known.len() <= VERIFIED_PRODUCERS_MAX);
    }
    for sequence in (1..).take(2 * UNVERIFIED_BATCHES_MAX) {
        let results = Arc::clone(&results);
        table.admit(
            write_of(7, sequence),
            Box::new(move |it| results.lock().push(it)),
        );
    }
    table.answer(KEY, PRODUCER, Ok(Offset(1)));
    let rejected = results.lock().iter().filter(|it| it.is_err()).count();
    assert_eq!(
        rejected,
        2 * UNVERIFIED_BATCHES_MAX,
        "none may overtake sequence 0"
    );
}
