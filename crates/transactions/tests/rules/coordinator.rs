//! A transaction coordinator as the tests use it.

use ottla_protocol::ErrorCode::{self};
use ottla_protocol::ProducerEpoch;
use ottla_statemachine::harness::StateMachineHarness;
use ottla_statemachine::{Offset, RunnerLimits};
use ottla_transactions::config::TransactionConfig;
use ottla_transactions::machine::{TransactionInput, TransactionReply, TransactionStateMachine};
use ottla_transactions::operations::{
    AddPartitions, EndTransaction, InitProducerId, MarkersWritten, PreparedTransaction,
    ProducerIdAndEpoch, TransactionRequestError, VerifiedPartitions, VerifyPartitions,
};
use ottla_transactions::record::{TransactionRecord, decode, encode};
use ottla_transactions::state::{
    TransactionCoordinatorState, TransactionMetadata, TransactionPhase,
};

pub(crate) const ID: &str = "tx";
pub(crate) const TIMEOUT_MS: i32 = 60_000;
pub(crate) const NO_PRODUCER: ProducerIdAndEpoch = ProducerIdAndEpoch {
    id: -1,
    epoch: ProducerEpoch::NONE,
};

/// A transaction coordinator in the test harness; clients and cluster have the same
/// `transaction.version`.
pub(crate) struct TransactionCoordinatorHarness {
    pub(crate) machine: StateMachineHarness<TransactionStateMachine>,
    pub(crate) version: i16,
    pub(crate) fresh: i64,
    pub(crate) is_memory_full: bool,
}

pub(crate) fn persist(record: &TransactionRecord) -> TransactionRecord {
    let encoded = encode(record);
    decode(encoded.key.as_deref(), encoded.value.as_deref())
        .unwrap()
        .unwrap()
}

pub(crate) fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch {
        id,
        epoch: ProducerEpoch(epoch),
    }
}

impl TransactionCoordinatorHarness {
    pub(crate) fn new(version: i16) -> Self {
        let empty = TransactionCoordinatorState::new(TransactionConfig::default());
        TransactionCoordinatorHarness {
            machine: StateMachineHarness::new(empty, RunnerLimits::default(), persist),
            version,
            fresh: 1_000,
            is_memory_full: false,
        }
    }

    pub(crate) fn now(&self) -> &TransactionMetadata {
        self.machine.state().get(ID).unwrap()
    }

    /// Retries with a new producer id if one is needed, as the broker does.
    pub(crate) fn init_as(
        &mut self,
        expected: Option<ProducerIdAndEpoch>,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let mut fresh_producer_id = None;
        loop {
            let init = InitProducerId {
                transactional_id: ID.into(),
                timeout_ms: TIMEOUT_MS,
                expected,
                fresh_producer_id,
                server_version: self.version,
                is_memory_full: self.is_memory_full,
            };
            match self.machine.execute(TransactionInput::InitProducerId(init)) {
                TransactionReply::InitProducerId(Ok(producer)) => return Ok(producer),
                TransactionReply::InitProducerId(Err(TransactionRequestError::Error(error))) => {
                    return Err(error);
                }
                TransactionReply::InitProducerId(Err(TransactionRequestError::NeedsProducerId)) => {
                    self.fresh += 1;
                    fresh_producer_id = Some(self.fresh);
                }
                other => panic!("{other:?}"),
            }
        }
    }

    pub(crate) fn init(&mut self) -> ProducerIdAndEpoch {
        self.init_as(None).unwrap()
    }

    pub(crate) fn add_as_of(
        &mut self,
        producer: ProducerIdAndEpoch,
        partition: i32,
    ) -> Result<Offset, ErrorCode> {
        let add = AddPartitions {
            transactional_id: ID.into(),
            producer,
            partitions: vec![("t".into(), partition)],
            client_version: self.version,
            server_version: self.version,
            waits_for_completion: false,
            is_stale: false,
        };
        match self.machine.execute(TransactionInput::AddPartitions(add)) {
            TransactionReply::AddPartitions(result) => result,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn add(
        &mut self,
        producer: ProducerIdAndEpoch,
        partition: i32,
    ) -> Result<(), ErrorCode> {
        self.add_as_of(producer, partition).map(|_| ())
    }

    pub(crate) fn verify(
        &mut self,
        producer: ProducerIdAndEpoch,
    ) -> Result<VerifiedPartitions, ErrorCode> {
        let verify = VerifyPartitions {
            transactional_id: ID.into(),
            producer,
            partitions: vec![("t".into(), 0), ("t".into(), 1), ("u".into(), 0)],
            waits_for_completion: false,
        };
        match self
            .machine
            .execute(TransactionInput::VerifyPartitions(verify))
        {
            TransactionReply::VerifyPartitions(result) => result,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn end(
        &mut self,
        producer: ProducerIdAndEpoch,
        commits: bool,
    ) -> Result<ProducerIdAndEpoch, ErrorCode> {
        let mut fresh_producer_id = None;
        loop {
            let end = EndTransaction {
                transactional_id: ID.into(),
                producer,
                commits,
                client_version: self.version,
                server_version: self.version,
                fresh_producer_id,
                is_stale: false,
            };
            match self.machine.execute(TransactionInput::EndTransaction(end)) {
                TransactionReply::EndTransaction(Ok(producer)) => return Ok(producer),
                TransactionReply::EndTransaction(Err(TransactionRequestError::Error(error))) => {
                    return Err(error);
                }
                TransactionReply::EndTransaction(Err(TransactionRequestError::NeedsProducerId)) => {
                    self.fresh += 1;
                    fresh_producer_id = Some(self.fresh);
                }
                other => panic!("{other:?}"),
            }
        }
    }

    pub(crate) fn take_decided(&mut self) -> Vec<PreparedTransaction> {
        match self.machine.execute(TransactionInput::TakePrepared) {
            TransactionReply::TakePrepared(decided) => decided,
            other => panic!("{other:?}"),
        }
    }

    /// Completes the one prepared transaction.
    pub(crate) fn complete(&mut self) -> PreparedTransaction {
        let mut decided = self.take_decided();
        assert_eq!(decided.len(), 1);
        let decided = decided.pop().unwrap();
        let completed = MarkersWritten {
            transactional_id: ID.into(),
            producer: decided.producer,
            server_version: self.version,
        };
        let reply = self
            .machine
            .execute(TransactionInput::MarkersWritten(completed));
        assert_eq!(reply, TransactionReply::MarkersWritten);
        decided
    }

    /// A coordinator with a transaction in this phase, and the producer's current id and epoch.
    pub(crate) fn at(
        version: i16,
        phase: TransactionPhase,
    ) -> (TransactionCoordinatorHarness, ProducerIdAndEpoch) {
        let mut coordinator = TransactionCoordinatorHarness::new(version);
        let mut producer = coordinator.init();
        if phase == TransactionPhase::Empty {
            return (coordinator, producer);
        }
        coordinator.add(producer, 0).unwrap();
        let commits = matches!(
            phase,
            TransactionPhase::PrepareCommit | TransactionPhase::CompleteCommit
        );
        if phase != TransactionPhase::Ongoing {
            let next = coordinator.end(producer, commits).unwrap();
            if version >= 2 {
                producer = next;
            }
        }
        if matches!(
            phase,
            TransactionPhase::CompleteCommit | TransactionPhase::CompleteAbort
        ) {
            coordinator.complete();
        }
        assert_eq!(coordinator.now().phase, phase);
        (coordinator, producer)
    }
}
