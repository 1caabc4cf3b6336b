//! The producers that commit offsets in transactions, for all groups of a partition of the log.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::records::EndTransactionMarker;
use ottla_protocol::{ErrorCode, LeaderEpoch, ProducerEpoch};
use ottla_statemachine::Offset;

use crate::record::TransactionalProducer;

/// How many producers without an open transaction are remembered: those whose transactions ended
/// last.
const ENDED_MAX: usize = 10_000;

/// By producer id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransactionalProducers {
    open: BTreeMap<i64, OpenTransaction>,
    ended: BTreeMap<i64, EndedTransaction>,
    /// The producer ids in `ended`, by the offsets of their markers.
    by_end: BTreeMap<Offset, i64>,
}

/// A producer with an open transaction that has offsets here.
#[derive(Clone, Debug, PartialEq, Eq)]
struct OpenTransaction {
    epoch: ProducerEpoch,
    groups: BTreeSet<String>,
}

/// A producer whose last transaction here has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
struct EndedTransaction {
    epoch: ProducerEpoch,
    coordinator_epoch: LeaderEpoch,
    at: Offset,
}

impl TransactionalProducers {
    /// Whether a producer may commit offsets.
    ///
    /// # Errors
    ///
    /// A newer epoch of the producer is known.
    pub fn check_epoch(&self, producer: TransactionalProducer) -> Result<(), ErrorCode> {
        if self.epoch(producer.id) > Some(producer.epoch) {
            Err(ErrorCode::InvalidProducerEpoch)
        } else {
            Ok(())
        }
    }

    /// Whether a marker may end a transaction, by the same rules as in other partitions.
    ///
    /// # Errors
    ///
    /// The marker does not belong to the open transaction, or a newer coordinator has written one.
    pub fn check_marker(
        &self,
        producer: TransactionalProducer,
        marker: EndTransactionMarker,
        epoch_per_transaction: bool,
    ) -> Result<(), ErrorCode> {
        self.check_epoch(producer)?;
        let open = self.open.get(&producer.id);
        let is_of_open = open.is_some_and(|open| open.epoch == producer.epoch);
        if epoch_per_transaction && is_of_open && producer.epoch != ProducerEpoch::MAX {
            return Err(ErrorCode::InvalidProducerEpoch);
        }
        let ended = self.ended.get(&producer.id);
        if ended.is_some_and(|ended| ended.coordinator_epoch > marker.coordinator_epoch) {
            Err(ErrorCode::TransactionCoordinatorFenced)
        } else {
            Ok(())
        }
    }

    pub(crate) fn epoch(&self, producer_id: i64) -> Option<ProducerEpoch> {
        let open = self.open.get(&producer_id).map(|open| open.epoch);
        let ended = self.ended.get(&producer_id).map(|ended| ended.epoch);
        open.max(ended)
    }

    /// Notes that a transaction has offsets for a group.
    pub(super) fn add_group(&mut self, producer: TransactionalProducer, group_id: &str) {
        let open = self
            .open
            .entry(producer.id)
            .or_insert_with(|| OpenTransaction {
                epoch: producer.epoch,
                groups: BTreeSet::new(),
            });
        open.epoch = producer.epoch;
        if !open.groups.contains(group_id) {
            open.groups.insert(group_id.to_owned());
        }
    }

    /// Ends a transaction with the marker at offset `at`; returns the groups for which it has
    /// offsets.
    pub(super) fn end_transaction(
        &mut self,
        producer: TransactionalProducer,
        coordinator_epoch: LeaderEpoch,
        at: Offset,
    ) -> BTreeSet<String> {
        let ended = EndedTransaction {
            epoch: producer.epoch,
            coordinator_epoch,
            at,
        };
        if let Some(before) = self.ended.insert(producer.id, ended) {
            self.by_end.remove(&before.at);
        }
        self.by_end.insert(at, producer.id);
        if self.ended.len() > ENDED_MAX
            && let Some((_, producer_id)) = self.by_end.pop_first()
        {
            self.ended.remove(&producer_id);
        }
        let open = self.open.remove(&producer.id);
        open.map(|open| open.groups).unwrap_or_default()
    }
}
