//! InitProducerId with a transactional id: initializes a producer and fences the previous one
//! (KIP-98, KIP-360).

use ottla_protocol::{ErrorCode, ProducerEpoch};
use ottla_statemachine::{Outbox, Timestamp};

use super::write::write;
use super::{ProducerIdAndEpoch, TransactionRequestError, markers};
use crate::config::TransactionConfig;
use crate::machine::{TransactionReply, TransactionStateMachine};
use crate::state::{
    PartitionsByTopic, TransactionCoordinatorState, TransactionMetadata, TransactionPhase,
    is_epoch_exhausted,
};
use crate::volatile::TransactionVolatileState;

#[derive(Clone, Debug)]
pub struct InitProducerId {
    pub transactional_id: String,
    pub timeout_ms: i32,
    /// The current producer id and epoch of the client, if it continues after an error.
    pub expected: Option<ProducerIdAndEpoch>,
    /// An unused producer id, in case that a new one is needed.
    pub fresh_producer_id: Option<i64>,
    /// The cluster's `transaction.version`.
    pub server_version: i16,
    /// Whether the transactional ids on this broker have used up their memory.
    pub is_memory_full: bool,
}

impl InitProducerId {
    /// Checks a request; the result does not depend on which broker coordinates the transactional
    /// id.
    ///
    /// # Errors
    ///
    /// The error code for the client.
    pub fn check(
        transactional_id: &str,
        timeout_ms: i32,
        config: &TransactionConfig,
    ) -> Result<(), ErrorCode> {
        if transactional_id.is_empty() {
            return Err(ErrorCode::InvalidRequest);
        }
        if (1..=config.max_timeout_ms).contains(&timeout_ms) {
            Ok(())
        } else {
            Err(ErrorCode::InvalidTransactionTimeout)
        }
    }

    pub(crate) fn decide(
        self,
        state: &TransactionCoordinatorState,
        volatile: &mut TransactionVolatileState,
        now: Timestamp,
        out: &mut Outbox<TransactionStateMachine>,
    ) {
        let reply = self.initialize(state, volatile, now, out);
        out.reply(TransactionReply::InitProducerId(reply));
    }

    fn initialize(
        &self,
        state: &TransactionCoordinatorState,
        volatile: &mut TransactionVolatileState,
        now: Timestamp,
        out: &mut Outbox<TransactionStateMachine>,
    ) -> Result<ProducerIdAndEpoch, TransactionRequestError> {
        let known = state.get(&self.transactional_id);
        let before = match known {
            Some(known) => known.clone(),
            None if self.is_memory_full => return Err(ErrorCode::CoordinatorNotAvailable.into()),
            None => TransactionMetadata::new(
                self.fresh_producer_id
                    .ok_or(TransactionRequestError::NeedsProducerId)?,
            ),
        };
        if before.phase.is_prepared() {
            return Err(ErrorCode::ConcurrentTransactions.into());
        }
        if !self.may_continue(&before) {
            return Err(ErrorCode::ProducerFenced.into());
        }
        if before.phase == TransactionPhase::Ongoing {
            let id = &self.transactional_id;
            markers::abort_and_fence(state, id, self.server_version, volatile, now, out)?;
            return Err(ErrorCode::ConcurrentTransactions.into());
        }
        self.start_next_epoch(&before, volatile, now, out)
    }

    /// Whether the client's producer id is the current one, or is the previous one whose epochs
    /// were exhausted: the client may have missed the response with the new one.
    fn may_continue(&self, known: &TransactionMetadata) -> bool {
        self.expected.is_none_or(|expected| {
            known.producer_epoch == ProducerEpoch::NONE
                || expected.id == known.producer_id
                || expected.id == known.previous_producer_id && is_epoch_exhausted(expected.epoch)
        })
    }

    fn start_next_epoch(
        &self,
        before: &TransactionMetadata,
        volatile: &mut TransactionVolatileState,
        now: Timestamp,
        out: &mut Outbox<TransactionStateMachine>,
    ) -> Result<ProducerIdAndEpoch, TransactionRequestError> {
        let last_epoch = volatile.last_epochs.get(&self.transactional_id).copied();
        let (producer, last_epoch) =
            self.next_producer(before, last_epoch.unwrap_or(ProducerEpoch::NONE))?;
        let after = TransactionMetadata {
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            timeout_ms: self.timeout_ms,
            phase: TransactionPhase::Empty,
            partitions: PartitionsByTopic::new(),
            started_ms: -1,
            ..before.clone()
        };
        let id = &self.transactional_id;
        write(id, before, &after, self.server_version, now, out)?;
        volatile.last_epochs.insert(id.clone(), last_epoch);
        Ok(producer)
    }

    /// The producer id and epoch to use from now on, and the epoch that the client had before, if
    /// the request named it.
    fn next_producer(
        &self,
        before: &TransactionMetadata,
        last_epoch: ProducerEpoch,
    ) -> Result<(ProducerIdAndEpoch, ProducerEpoch), TransactionRequestError> {
        let epoch = before.producer_epoch;
        let expected = self.expected.map(|expected| expected.epoch);
        let is_known = |expected| expected == epoch || expected == last_epoch;
        if before.is_producer_epoch_exhausted() && expected.is_none_or(is_known) {
            let id = self
                .fresh_producer_id
                .ok_or(TransactionRequestError::NeedsProducerId)?;
            return Ok((
                ProducerIdAndEpoch {
                    id,
                    epoch: ProducerEpoch(0),
                },
                expected.unwrap_or(ProducerEpoch::NONE),
            ));
        }
        let here = |epoch| ProducerIdAndEpoch {
            id: before.producer_id,
            epoch,
        };
        match expected {
            None => Ok((here(epoch.next()), ProducerEpoch::NONE)),
            Some(expected) if epoch == ProducerEpoch::NONE || expected == epoch => {
                Ok((here(epoch.next()), epoch))
            }
            // It missed the response with its current epoch.
            Some(expected) if expected == last_epoch => Ok((here(epoch), last_epoch)),
            Some(_) => Err(ErrorCode::ProducerFenced.into()),
        }
    }
}
