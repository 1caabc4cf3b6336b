//! The end of a transaction, as its transaction coordinator decided it: the offsets that were
//! committed in it become visible or are discarded.

use ottla_protocol::records::EndTransactionMarker;
use ottla_protocol::{ErrorCode, LeaderEpoch, ProducerEpoch};
use ottla_statemachine::Outbox;

use crate::machine::{GroupReply, GroupStateMachine};
use crate::record::{GroupRecord, TransactionalProducer};
use crate::state::GroupCoordinatorState;

/// A transaction marker for this partition.
#[derive(Clone, Debug)]
pub struct CompleteTransaction {
    pub producer_id: i64,
    /// The epoch in the marker.
    pub producer_epoch: ProducerEpoch,
    /// The epoch of the transaction coordinator.
    pub coordinator_epoch: LeaderEpoch,
    /// Whether the transaction is committed (else aborted).
    pub commits: bool,
    /// Whether the marker's epoch is newer than the transaction's (KIP-890).
    pub epoch_per_transaction: bool,
}

impl CompleteTransaction {
    pub(crate) fn decide(self, state: &GroupCoordinatorState, out: &mut Outbox<GroupStateMachine>) {
        let ended = self.end(state, out);
        out.reply(GroupReply::CompleteTransaction(ended));
    }

    fn end(
        &self,
        state: &GroupCoordinatorState,
        out: &mut Outbox<GroupStateMachine>,
    ) -> Result<(), ErrorCode> {
        let producer = TransactionalProducer {
            id: self.producer_id,
            epoch: self.producer_epoch,
        };
        let marker = EndTransactionMarker {
            commits: self.commits,
            coordinator_epoch: self.coordinator_epoch,
        };
        let producers = state.producers();
        producers.check_marker(producer, marker, self.epoch_per_transaction)?;
        out.append(GroupRecord::TransactionMarker { producer, marker });
        Ok(())
    }
}
