//! Transaction verification (KIP-890): before a transaction writes to a partition for the first time, the partition's
//! leader asks the transaction's coordinator whether the partition is part of it. So no stray write opens a transaction
//! that nobody will end.
//!
//! What is known of a producer and partition is valid for one leader epoch: markers for the partition pass through this
//! broker then, and each invalidates the state before it is proposed. While the request to the coordinator is pending,
//! all writes of the producer to the partition wait, so that they enter the log in the order in which they were sent.
//! One request covers all partitions that a producer waits for.
//!
//! A rejected batch holds back later ones until it is sent again, or the transaction ends.
//!
//! A coordinator's response is valid as of an offset of its log, and so is a marker. That shows which of the two
//! belongs to a later transaction, although a producer may use one epoch for all of them: a delayed marker ends nothing
//! that began after it, and a response that was overtaken by a marker is requested again.

use std::sync::Arc;

use ottla_platform::seed::HashMap;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch};
use parking_lot::Mutex;

use super::coordinator::{self, AddPartitionsInput, EPOCH_PER_TRANSACTION};
use super::rpc::PartitionCodes;
use crate::context::BrokerContext;
use crate::limits::{UNVERIFIED_BATCHES_MAX, VERIFIED_PRODUCERS_MAX};
use crate::partitions::PartitionId;

/// Called with the result: in order, while no other result can be delivered for the same producer and partition.
pub(crate) type OnVerified = Box<dyn FnOnce(Result<(), ErrorCode>) + Send>;

/// A write of a transaction to a partition that is led here.
pub struct TransactionalWrite {
    pub partition: PartitionId,
    pub topic: String,
    pub leader_epoch: LeaderEpoch,
    pub transactional_id: String,
    pub producer_id: i64,
    pub producer_epoch: ProducerEpoch,
    /// First sequence of the batch; −1 if it has none.
    pub sequence: i32,
    /// Whether the first write itself adds the partition to the transaction (transaction version 2).
    pub adds_partition: bool,
}

/// A marker that is about to be written to a partition that is led here.
pub(crate) struct TransactionEnd {
    pub(crate) partition: PartitionId,
    pub(crate) producer_id: i64,
    /// Offset of the coordinator's log at which the transaction was decided; `None` if no coordinator sent the marker.
    pub(crate) decided_at: Option<Offset>,
}

type ProducerKey = (PartitionId, i64);
/// Producer id and epoch: one verification request covers all its partitions.
type ProducerAndEpoch = (i64, ProducerEpoch);

/// Which producers have a verified transaction in which partitions.
#[derive(Default)]
pub struct TransactionVerifier {
    table: Mutex<VerificationTable>,
}

#[derive(Default)]
struct VerificationTable {
    known: HashMap<ProducerKey, ProducerEntry>,
    /// Partitions for the next request of the task that verifies this producer.
    to_verify: HashMap<ProducerAndEpoch, Vec<ProducerKey>>,
    /// The number of entries that the last eviction has kept.
    kept: usize,
}

/// State of one producer in one partition.
struct ProducerEntry {
    topic: String,
    producer_epoch: ProducerEpoch,
    leader_epoch: LeaderEpoch,
    /// The lowest rejected sequence, until it is accepted: a partition without state of the producer would accept a
    /// higher one that was sent after it, and then never this one (Kafka's VerificationStateEntry).
    rejected: Option<i32>,
    stage: Verification,
}

enum Verification {
    /// The request to the coordinator is pending.
    Pending {
        /// Each with its first sequence.
        waiting: Vec<(i32, OnVerified)>,
        /// Offset of a marker that arrived meanwhile: a response that is not newer is about what it ended.
        ended_at: Option<Offset>,
    },
    /// The partition is part of the transaction.
    Open {
        /// Offset of the coordinator's log that this is valid for.
        as_of: Offset,
    },
    /// Verification failed; a retry asks the coordinator again.
    Failed,
}

impl TransactionVerifier {
    /// Calls `then` once it is certain whether the partition is part of the transaction.
    pub fn verify(broker: &Arc<BrokerContext>, write: TransactionalWrite, then: OnVerified) {
        let task = VerificationTask {
            broker: Arc::clone(broker),
            transactional_id: write.transactional_id.clone(),
            producer: (write.producer_id, write.producer_epoch),
            adds: write.adds_partition,
        };
        if broker.transactions.verifier.table.lock().admit(write, then) {
            tokio::spawn(task.run());
        }
    }

    /// Has to be called for batches that were rejected before [`TransactionVerifier::verify`].
    pub fn record_rejected(&self, write: TransactionalWrite) {
        self.table.lock().reject(write);
    }

    /// Has to be called before a marker is proposed.
    ///
    /// # Errors
    /// INVALID_PRODUCER_EPOCH: a later transaction is open already. The marker must not be written.
    pub(crate) fn end_transaction(&self, end: &TransactionEnd) -> Result<(), ErrorCode> {
        let mut table = self.table.lock();
        let key = (end.partition, end.producer_id);
        let Some(known) = table.known.get_mut(&key) else {
            return Ok(());
        };
        match &mut known.stage {
            Verification::Pending { ended_at, .. } => *ended_at = end.decided_at.max(*ended_at),
            Verification::Open { as_of } if end.decided_at.is_some_and(|end| end < *as_of) => {
                return Err(ErrorCode::InvalidProducerEpoch);
            }
            Verification::Open { .. } | Verification::Failed => _ = table.known.remove(&key),
        }
        Ok(())
    }

    /// Number of tracked pairs of producer and partition.
    pub fn tracked_count(&self) -> usize {
        self.table.lock().known.len()
    }
}

impl VerificationTable {
    /// Like [`TransactionVerifier::verify`]; returns whether a verification task has to be started.
    fn admit(&mut self, write: TransactionalWrite, then: OnVerified) -> bool {
        let key = (write.partition, write.producer_id);
        let sequence = write.sequence;
        let mut rejected = None;
        if let Some(known) = self.known.get_mut(&key)
            && known.leader_epoch == write.leader_epoch
        {
            let is_same = known.producer_epoch == write.producer_epoch;
            match &mut known.stage {
                Verification::Failed if is_same => rejected = known.rejected,
                Verification::Failed => {}
                _ if known.producer_epoch > write.producer_epoch => {
                    then(Err(ErrorCode::InvalidProducerEpoch));
                    return false;
                }
                _ if !is_same => {}
                // The client will retry.
                Verification::Pending { waiting, .. }
                    if waiting.len() >= UNVERIFIED_BATCHES_MAX =>
                {
                    then(Err(ErrorCode::NotEnoughReplicas));
                    return false;
                }
                Verification::Pending { waiting, .. } => {
                    waiting.push((sequence, then));
                    return false;
                }
                Verification::Open { .. } => {
                    then(known.check_order(sequence));
                    return false;
                }
            }
        }
        self.evict_if_full();
        let known = ProducerEntry {
            topic: write.topic,
            producer_epoch: write.producer_epoch,
            leader_epoch: write.leader_epoch,
            rejected,
            stage: Verification::Pending {
                waiting: vec![(sequence, then)],
                ended_at: None,
            },
        };
        if let Some(before) = self.known.insert(key, known) {
            before.fail_waiting(write.leader_epoch);
        }
        let producer = (write.producer_id, write.producer_epoch);
        let is_asking = self.to_verify.contains_key(&producer);
        self.to_verify.entry(producer).or_default().push(key);
        !is_asking
    }

    /// Like [`TransactionVerifier::record_rejected`]. The producer of the batch is not verified, so its state replaces none that is.
    fn reject(&mut self, write: TransactionalWrite) {
        let key = (write.partition, write.producer_id);
        if let Some(known) = self.known.get_mut(&key) {
            if known.is_of(&write) {
                return known.note_rejected([write.sequence]);
            }
            if !matches!(known.stage, Verification::Failed) {
                return;
            }
        }
        self.evict_if_full();
        let known = ProducerEntry {
            topic: write.topic,
            producer_epoch: write.producer_epoch,
            leader_epoch: write.leader_epoch,
            rejected: Some(write.sequence),
            stage: Verification::Failed,
        };
        self.known.insert(key, known);
    }

    /// Discards state when there is too much of it: those partitions are verified again. Rejected sequences keep batches in
    /// order, so they stay unless they fill half of the table.
    fn evict_if_full(&mut self) {
        if self.known.len() >= VERIFIED_PRODUCERS_MAX.max(2 * self.kept) {
            let rejections = self.known.values().filter(|it| it.rejected.is_some());
            let keeps_rejections = rejections.count() <= VERIFIED_PRODUCERS_MAX / 2;
            self.known.retain(|_, known| {
                matches!(known.stage, Verification::Pending { .. })
                    || keeps_rejections && known.rejected.is_some()
            });
            self.kept = self.known.len();
        }
    }

    /// The partitions to verify, with their topics' names; `None` if there are none, which ends the producer's task.
    fn take(&mut self, producer: ProducerAndEpoch) -> Option<Vec<(ProducerKey, String)>> {
        let keys = std::mem::take(self.to_verify.get_mut(&producer)?);
        let asked = keys.into_iter().filter_map(|key| {
            let known = self.known.get(&key)?;
            (known.producer_epoch == producer.1).then(|| (key, known.topic.clone()))
        });
        let asked: Vec<_> = asked.collect();
        if asked.is_empty() {
            self.to_verify.remove(&producer);
            return None;
        }
        Some(asked)
    }

    /// Applies a result (as of which offset the transaction is open), unless it has to be requested again.
    fn answer(
        &mut self,
        key: ProducerKey,
        producer: ProducerAndEpoch,
        answer: Result<Offset, ErrorCode>,
    ) {
        let Some(known) = self.known.get_mut(&key) else {
            return;
        };
        let Verification::Pending { waiting, ended_at } = &mut known.stage else {
            return;
        };
        if known.producer_epoch != producer.1 {
            return;
        }
        if answer.is_ok_and(|as_of| Some(as_of) <= *ended_at) {
            return self.to_verify.entry(producer).or_default().push(key);
        }
        let waiting = std::mem::take(waiting);
        match answer {
            Ok(as_of) => {
                known.stage = Verification::Open { as_of };
                for (sequence, then) in waiting {
                    then(known.check_order(sequence));
                }
            }
            Err(code) => {
                known.note_rejected(waiting.iter().map(|(sequence, _)| *sequence));
                known.stage = Verification::Failed;
                for (_, then) in waiting {
                    then(Err(code));
                }
            }
        }
    }
}

impl ProducerEntry {
    fn is_of(&self, write: &TransactionalWrite) -> bool {
        (self.leader_epoch, self.producer_epoch) == (write.leader_epoch, write.producer_epoch)
    }

    fn note_rejected(&mut self, sequences: impl IntoIterator<Item = i32>) {
        self.rejected = sequences.into_iter().chain(self.rejected).min();
    }

    /// Checks that a batch of an open transaction is not ahead of one that was rejected.
    fn check_order(&mut self, sequence: i32) -> Result<(), ErrorCode> {
        if self.rejected.is_some_and(|rejected| sequence > rejected) {
            return Err(ErrorCode::OutOfOrderSequenceNumber);
        }
        self.rejected = None;
        Ok(())
    }

    /// A newer epoch of the producer or the leader has appeared.
    fn fail_waiting(self, leader_epoch: LeaderEpoch) {
        let Verification::Pending { waiting, .. } = self.stage else {
            return;
        };
        let code = if self.leader_epoch == leader_epoch {
            ErrorCode::InvalidProducerEpoch
        } else {
            ErrorCode::NotLeaderOrFollower
        };
        for (_, then) in waiting {
            then(Err(code));
        }
    }
}

/// Verifies one producer, as long as it has partitions to verify.
struct VerificationTask {
    broker: Arc<BrokerContext>,
    transactional_id: String,
    producer: ProducerAndEpoch,
    adds: bool,
}

impl VerificationTask {
    async fn run(self) {
        while let Some(asked) = self.next() {
            let response = self.ask(&asked).await;
            let mut table = self.broker.transactions.verifier.table.lock();
            for ((key, _), code) in asked.into_iter().zip(response.codes) {
                let answer = match code {
                    ErrorCode::None => Ok(response.coordinator_offset),
                    code => Err(code),
                };
                table.answer(key, self.producer, answer);
            }
        }
    }

    fn next(&self) -> Option<Vec<(ProducerKey, String)>> {
        self.broker
            .transactions
            .verifier
            .table
            .lock()
            .take(self.producer)
    }

    async fn ask(&self, asked: &[(ProducerKey, String)]) -> PartitionCodes {
        let partitions = asked.iter();
        let enlisting = AddPartitionsInput {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer.0,
            producer_epoch: self.producer.1,
            partitions: partitions
                .map(|((id, _), topic)| (topic.clone(), id.1))
                .collect(),
            adds_by: self.adds.then_some(EPOCH_PER_TRANSACTION),
            waits: true,
            is_stale: false,
        };
        coordinator::add_partitions(&self.broker, enlisting).await
    }
}

/// The error for a producer whose verification failed: coordinator errors become ones that clients expect from a
/// partition's leader (Kafka's ReplicaManager and AddPartitionsToTxnManager).
pub fn produce_error(code: ErrorCode, errors: SupportedErrors) -> ErrorCode {
    match code {
        ErrorCode::NetworkException
        | ErrorCode::CoordinatorLoadInProgress
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::NotCoordinator => ErrorCode::NotEnoughReplicas,
        ErrorCode::ConcurrentTransactions if errors != SupportedErrors::EpochPerTransaction => {
            ErrorCode::NotEnoughReplicas
        }
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if errors == SupportedErrors::Legacy => {
            ErrorCode::InvalidTxnState
        }
        code => code,
    }
}

/// The same for transactional offset commits (Kafka's CoordinatorOperationExceptionHelper).
pub fn offset_commit_error(code: ErrorCode, errors: SupportedErrors) -> ErrorCode {
    match code {
        // Clients retry on this error without looking for another coordinator.
        ErrorCode::NetworkException => ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::TransactionAbortable if errors == SupportedErrors::Legacy => {
            ErrorCode::InvalidTxnState
        }
        code => code,
    }
}

/// Which transaction errors a client supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SupportedErrors {
    /// None of the newer ones.
    Legacy,
    /// TRANSACTION_ABORTABLE.
    Abortable,
    /// All; its first write adds a partition to the transaction.
    EpochPerTransaction,
}

impl SupportedErrors {
    /// Those of clients that use this version of an API, given the first version with TRANSACTION_ABORTABLE.
    pub fn of(version: i16, first_with_abortable: i16) -> SupportedErrors {
        match version - first_with_abortable {
            ..0 => SupportedErrors::Legacy,
            0 => SupportedErrors::Abortable,
            1.. => SupportedErrors::EpochPerTransaction,
        }
    }
}

#[cfg(test)]
#[path = "verification_tests.rs"]
mod tests;
