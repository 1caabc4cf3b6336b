//! How the transaction coordinator responds to each request: the same as Apache Kafka 4.3's.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

mod coordinator;

use coordinator::*;
use ottla_protocol::ErrorCode::{
    self, ConcurrentTransactions, InvalidProducerIdMapping, InvalidRequest,
    InvalidTransactionTimeout, InvalidTxnState, ProducerFenced,
};
use ottla_protocol::ProducerEpoch;
use ottla_statemachine::harness::RequestOutcome;
use ottla_transactions::config::TransactionConfig;
use ottla_transactions::machine::{TransactionInput, TransactionReply};
use ottla_transactions::operations::{
    EndTransaction, InitProducerId, PreparedTransaction, ProducerIdAndEpoch,
};
use ottla_transactions::state::TransactionPhase;

#[test]
fn a_transaction_from_its_beginning_to_its_end() {
    for version in [0, 1, 2] {
        let mut coordinator = TransactionCoordinatorHarness::new(version);
        let first = coordinator.init();
        assert_eq!(first, producer(1_001, 0));
        coordinator.add(first, 3).unwrap();
        coordinator.add(first, 3).unwrap();
        coordinator.add(first, 1).unwrap();
        assert_eq!(coordinator.now().partitions["t"], [1, 3].into());
        let next = coordinator.end(first, true).unwrap();
        assert_eq!(
            next,
            if version == 2 {
                producer(1_001, 1)
            } else {
                NO_PRODUCER
            }
        );
        assert_eq!(
            coordinator.add(first, 4),
            Err(if version == 2 {
                ProducerFenced
            } else {
                ConcurrentTransactions
            })
        );
        let decided = coordinator.complete();
        assert!(decided.commits);
        assert_eq!(decided.partitions["t"], [1, 3].into());
        assert_eq!(decided.producer, producer(1_001, i16::from(version == 2)));
        assert_eq!(coordinator.now().phase, TransactionPhase::CompleteCommit);
        assert!(coordinator.now().partitions.is_empty());
    }
}

/// The table of KIP-890: the response to EndTxn when there is no transaction, with the current and
/// the previous epoch.
#[test]
fn ending_when_there_is_no_transaction() {
    let bumped = Ok(());
    let rows = [
        (TransactionPhase::Empty, false, Err(ProducerFenced), bumped),
        (
            TransactionPhase::Empty,
            true,
            Err(ProducerFenced),
            Err(InvalidTxnState),
        ),
        (TransactionPhase::CompleteAbort, false, Ok(()), bumped),
        (
            TransactionPhase::CompleteAbort,
            true,
            Err(InvalidTxnState),
            Err(InvalidTxnState),
        ),
        (
            TransactionPhase::CompleteCommit,
            false,
            Err(InvalidTxnState),
            bumped,
        ),
        (
            TransactionPhase::CompleteCommit,
            true,
            Ok(()),
            Err(InvalidTxnState),
        ),
    ];
    for (phase, commits, again, now) in rows {
        let (mut coordinator, current) = TransactionCoordinatorHarness::at(2, phase);
        let before = producer(current.id, current.epoch.0 - 1);
        let answer = coordinator.end(before, commits);
        assert_eq!(answer, again.map(|()| current), "{phase:?} {commits} again");
        let answer = coordinator.end(current, commits);
        let next = producer(current.id, current.epoch.0 + 1);
        assert_eq!(answer, now.map(|()| next), "{phase:?} {commits} now");
    }
    let rows = [
        (TransactionPhase::Empty, false, Err(InvalidTxnState)),
        (TransactionPhase::Empty, true, Err(InvalidTxnState)),
        (TransactionPhase::CompleteAbort, false, Ok(NO_PRODUCER)),
        (TransactionPhase::CompleteAbort, true, Err(InvalidTxnState)),
        (
            TransactionPhase::CompleteCommit,
            false,
            Err(InvalidTxnState),
        ),
        (TransactionPhase::CompleteCommit, true, Ok(NO_PRODUCER)),
        (
            TransactionPhase::PrepareAbort,
            false,
            Err(ConcurrentTransactions),
        ),
        (
            TransactionPhase::PrepareAbort,
            true,
            Err(ConcurrentTransactions),
        ),
        (
            TransactionPhase::PrepareCommit,
            true,
            Err(ConcurrentTransactions),
        ),
        (
            TransactionPhase::PrepareCommit,
            false,
            Err(ConcurrentTransactions),
        ),
    ];
    for (phase, commits, expected) in rows {
        let (mut coordinator, current) = TransactionCoordinatorHarness::at(1, phase);
        assert_eq!(
            coordinator.end(current, commits),
            expected,
            "{phase:?} {commits}"
        );
        let other = producer(current.id, current.epoch.0 + 1);
        assert_eq!(coordinator.end(other, commits), Err(ProducerFenced));
    }
}

#[test]
fn retrying_to_end_a_transaction_while_markers_are_written() {
    for (phase, commits) in [
        (TransactionPhase::PrepareCommit, true),
        (TransactionPhase::PrepareAbort, false),
    ] {
        let (mut coordinator, current) = TransactionCoordinatorHarness::at(2, phase);
        let before = producer(current.id, current.epoch.0 - 1);
        assert_eq!(
            coordinator.end(before, commits),
            Err(ConcurrentTransactions)
        );
        assert_eq!(coordinator.end(before, !commits), Err(InvalidTxnState));
        // This is for the next transaction, which has no partitions yet.
        assert_eq!(coordinator.end(current, false), Err(ConcurrentTransactions));
        assert_eq!(coordinator.add(current, 1), Err(ConcurrentTransactions));
        assert_eq!(coordinator.init_as(None), Err(ConcurrentTransactions));
    }
}

/// What Jepsen found in brokers with the older protocol: a late EndTxn for one transaction ended
/// the next.
#[test]
fn a_late_end_does_not_end_the_next_transaction() {
    let (mut coordinator, second) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::CompleteCommit);
    let first = producer(second.id, second.epoch.0 - 1);
    coordinator.add(second, 1).unwrap();
    assert_eq!(coordinator.end(first, false), Err(ProducerFenced));
    assert_eq!(coordinator.end(first, true), Err(ProducerFenced));
    assert_eq!(coordinator.now().phase, TransactionPhase::Ongoing);
}

/// The response to a commit after the coordinator has aborted: with an epoch for each transaction
/// it cannot be distinguished from a commit that follows the producer's own abort.
fn late_commit_error(version: i16) -> ErrorCode {
    match version {
        2 => InvalidTxnState,
        _ => ProducerFenced,
    }
}

#[test]
fn a_new_producer_with_the_same_transactional_id_aborts_the_open_transaction() {
    for version in [1, 2] {
        let (mut coordinator, old) =
            TransactionCoordinatorHarness::at(version, TransactionPhase::Ongoing);
        assert_eq!(coordinator.init_as(None), Err(ConcurrentTransactions));
        assert_eq!(coordinator.end(old, true), Err(late_commit_error(version)));
        let decided = coordinator.complete();
        assert!(!decided.commits);
        assert_eq!(decided.producer, producer(old.id, old.epoch.0 + 1));
        let new = coordinator.init();
        assert_eq!(new, producer(old.id, old.epoch.0 + 2));
        assert_eq!(coordinator.add(old, 0), Err(ProducerFenced));
        coordinator.add(new, 0).unwrap();
    }
}

#[test]
fn a_producer_continues_after_an_error_and_may_retry() {
    let (mut coordinator, first) = TransactionCoordinatorHarness::at(1, TransactionPhase::Empty);
    let second = producer(first.id, first.epoch.0 + 1);
    assert_eq!(coordinator.init_as(Some(first)), Ok(second));
    assert_eq!(coordinator.init_as(Some(first)), Ok(second));
    assert_eq!(
        coordinator.init_as(Some(second)),
        Ok(producer(first.id, first.epoch.0 + 2))
    );
    assert_eq!(coordinator.init_as(Some(first)), Err(ProducerFenced));
    assert_eq!(
        coordinator.init_as(Some(producer(5, 0))),
        Err(ProducerFenced)
    );
}

#[test]
fn a_producer_continues_after_its_transaction_was_aborted() {
    for version in [1, 2] {
        for takes_too_long in [false, true] {
            let (mut coordinator, old) =
                TransactionCoordinatorHarness::at(version, TransactionPhase::Ongoing);
            if takes_too_long {
                coordinator.machine.advance_ms(80_000);
                coordinator.machine.commit_all();
            }
            assert_eq!(coordinator.init_as(Some(old)), Err(ConcurrentTransactions));
            assert!(!coordinator.complete().commits);
            let next = producer(old.id, old.epoch.0 + 1);
            assert_eq!(coordinator.init_as(Some(old)), Ok(next));
            coordinator.add(next, 0).unwrap();
            assert_eq!(coordinator.add(old, 0), Err(ProducerFenced));
        }
    }
}

#[test]
fn a_producer_aborted_in_its_last_epoch_continues_with_a_new_producer_id() {
    let (mut coordinator, mut last) = TransactionCoordinatorHarness::at(1, TransactionPhase::Empty);
    while last.epoch < ProducerEpoch(i16::MAX - 1) {
        last = coordinator.init();
    }
    coordinator.add(last, 0).unwrap();
    assert_eq!(coordinator.init_as(Some(last)), Err(ConcurrentTransactions));
    coordinator.complete();
    let next = coordinator.init_as(Some(last)).unwrap();
    assert_eq!(next, producer(1_002, 0));
    assert_eq!(
        coordinator.init_as(Some(last)),
        Ok(next),
        "a retry after a lost response"
    );
}

#[test]
fn when_epochs_are_exhausted_a_new_producer_id_is_used() {
    let (mut coordinator, mut current) =
        TransactionCoordinatorHarness::at(1, TransactionPhase::Empty);
    while current.epoch < ProducerEpoch(i16::MAX - 1) {
        current = coordinator.init();
    }
    let next = coordinator.init_as(Some(current)).unwrap();
    assert_eq!(next, producer(1_002, 0));
    // A retry: the response was lost.
    assert_eq!(coordinator.init_as(Some(current)), Ok(next));
}

#[test]
fn ending_a_transaction_in_the_last_epoch_gives_a_new_producer_id() {
    let (mut coordinator, mut current) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::Empty);
    while current.epoch < ProducerEpoch(i16::MAX - 1) {
        current = coordinator.end(current, false).unwrap();
        coordinator.complete();
    }
    coordinator.add(current, 0).unwrap();
    let next = coordinator.end(current, true).unwrap();
    assert_eq!(next, producer(1_002, 0));
    assert_eq!(coordinator.now().producer_epoch, ProducerEpoch::MAX);
    assert_eq!(coordinator.end(current, true), Err(ConcurrentTransactions));
    assert_eq!(
        coordinator.complete().producer,
        producer(current.id, i16::MAX)
    );
    assert_eq!(coordinator.end(current, true), Ok(next));
    coordinator.add(next, 0).unwrap();
}

#[test]
fn a_transaction_that_times_out_is_aborted_even_by_a_new_coordinator() {
    for version in [0, 1, 2] {
        let (mut coordinator, old) =
            TransactionCoordinatorHarness::at(version, TransactionPhase::Ongoing);
        coordinator.machine.advance_ms(50_000);
        coordinator.machine.commit_all();
        assert_eq!(coordinator.now().phase, TransactionPhase::Ongoing);
        coordinator.machine.lose_leader(0);
        coordinator.machine.advance_ms(30_000);
        assert_eq!(coordinator.now().phase, TransactionPhase::PrepareAbort);
        coordinator.machine.commit_all();
        assert_eq!(coordinator.end(old, true), Err(late_commit_error(version)));
        assert_eq!(coordinator.complete().producer.epoch, old.epoch.next());
    }
}

#[test]
fn unused_transactional_ids_expire() {
    let (mut coordinator, _) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::CompleteCommit);
    coordinator.machine.advance_ms(604_800_000 - 1);
    assert!(coordinator.machine.state().get(ID).is_some());
    coordinator.machine.advance_ms(3_600_001);
    assert!(coordinator.machine.state().get(ID).is_none());
    let (mut coordinator, _) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::PrepareCommit);
    coordinator.machine.advance_ms(2 * 604_800_000);
    assert!(coordinator.machine.state().get(ID).is_some());
}

#[test]
fn a_prepared_transaction_is_passed_on_once_committed_and_again_by_the_next_leader() {
    let (mut coordinator, producer) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::Ongoing);
    let marker_sender = coordinator.machine.submit(TransactionInput::TakePrepared);
    let end = EndTransaction {
        transactional_id: ID.into(),
        producer,
        commits: true,
        client_version: 2,
        server_version: 2,
        fresh_producer_id: None,
        is_stale: false,
    };
    coordinator
        .machine
        .submit(TransactionInput::EndTransaction(end));
    assert!(coordinator.machine.take_completed().is_empty());
    coordinator.machine.commit_all();
    let answers = coordinator.machine.take_completed();
    let given = answers
        .iter()
        .find(|answer| answer.request_id == marker_sender)
        .unwrap();
    let RequestOutcome::Reply(TransactionReply::TakePrepared(given)) = &given.outcome else {
        panic!("{:?}", given.outcome);
    };
    coordinator.machine.lose_leader(0);
    let again = coordinator.take_decided();
    let differs = |(one, other): (&PreparedTransaction, &PreparedTransaction)| {
        PreparedTransaction {
            as_of: one.as_of,
            ..other.clone()
        } != *one
    };
    assert!(!given.iter().zip(&again).any(differs) && again.len() == given.len());
}

#[test]
fn offsets_in_replies_distinguish_transactions_with_the_same_epoch() {
    for loses in [false, true] {
        let (mut coordinator, producer) =
            TransactionCoordinatorHarness::at(1, TransactionPhase::Empty);
        let mut last = None;
        for round in 0..3 {
            let known = [
                coordinator.add_as_of(producer, 0).unwrap(),
                coordinator.add_as_of(producer, 1).unwrap(),
                coordinator.verify(producer).unwrap().as_of,
            ];
            assert!(
                known.iter().all(|offset| Some(*offset) > last),
                "{round}: {known:?}, {last:?}"
            );
            coordinator.end(producer, true).unwrap();
            if loses {
                coordinator.machine.lose_leader(0);
            }
            let decided = coordinator.complete();
            assert!(
                known.iter().all(|offset| *offset <= decided.as_of),
                "{round}: {known:?}, {decided:?}"
            );
            last = Some(decided.as_of);
        }
    }
}

#[test]
fn partitions_are_verified_only_for_the_current_producer() {
    let (mut coordinator, producer) =
        TransactionCoordinatorHarness::at(2, TransactionPhase::Ongoing);
    let mut verify = |producer| {
        coordinator
            .verify(producer)
            .map(|verified| verified.included)
    };
    assert_eq!(verify(producer), Ok(vec![true, false, false]));
    let newer = ProducerIdAndEpoch {
        epoch: producer.epoch.next(),
        ..producer
    };
    assert_eq!(verify(newer), Err(ProducerFenced));
    assert_eq!(
        verify(ProducerIdAndEpoch { id: 3, ..producer }),
        Err(InvalidProducerIdMapping)
    );
}

#[test]
fn invalid_requests_are_rejected() {
    let mut coordinator = TransactionCoordinatorHarness::new(2);
    let unknown = producer(7, 0);
    assert_eq!(coordinator.add(unknown, 0), Err(InvalidProducerIdMapping));
    assert_eq!(
        coordinator.end(unknown, true),
        Err(InvalidProducerIdMapping)
    );
    let check =
        |id, timeout_ms| InitProducerId::check(id, timeout_ms, &TransactionConfig::default());
    for timeout_ms in [0, -1, 900_001] {
        assert_eq!(check(ID, timeout_ms), Err(InvalidTransactionTimeout));
    }
    assert_eq!(check(ID, 900_000), Ok(()));
    assert_eq!(check("", 900_000), Err(InvalidRequest));
}

#[test]
fn only_a_new_transactional_id_needs_memory() {
    let mut coordinator = TransactionCoordinatorHarness::new(2);
    coordinator.is_memory_full = true;
    assert_eq!(
        coordinator.init_as(None),
        Err(ErrorCode::CoordinatorNotAvailable)
    );
    assert_eq!(coordinator.machine.state().memory_bytes(), 0);
    coordinator.is_memory_full = false;
    coordinator.init();
    let bytes = coordinator.machine.state().memory_bytes();
    assert!(bytes > 0);
    coordinator.is_memory_full = true;
    coordinator.init();
    assert_eq!(coordinator.machine.state().memory_bytes(), bytes);
}
