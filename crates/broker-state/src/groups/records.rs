//! Encodes group state in Kafka's schemas of `__consumer_offsets`.

use ottla_group_coordinator::machine::GroupStateMachine;
use ottla_group_coordinator::record::{
    self, GroupRecord, TransactionalProducer, into_transactional,
};
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_protocol::records::RecordBytes;

use crate::shard::{BatchKind, LoggedStateMachine, UndecodableRecord};

impl LoggedStateMachine for GroupStateMachine {
    fn charged_bytes(state: &GroupCoordinatorState) -> usize {
        state.offsets_bytes()
    }

    fn batch_kind(record: &GroupRecord) -> BatchKind {
        match record {
            GroupRecord::OffsetCommit { .. }
            | GroupRecord::GroupMetadata { .. }
            | GroupRecord::Consumer { .. }
            | GroupRecord::Share { .. }
            | GroupRecord::Streams { .. }
            | GroupRecord::PartitionMetadataTombstone { .. } => BatchKind::Plain,
            GroupRecord::TransactionalOffset { producer, .. } => BatchKind::Transaction {
                producer_id: producer.id,
                producer_epoch: producer.epoch,
            },
            GroupRecord::TransactionMarker { producer, marker } => BatchKind::EndTransaction {
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                marker: *marker,
            },
        }
    }

    fn record_in_batch(record: Option<GroupRecord>, envelope: BatchKind) -> Option<GroupRecord> {
        match envelope {
            BatchKind::Plain => record,
            BatchKind::Snapshot => None,
            BatchKind::Transaction {
                producer_id: id,
                producer_epoch: epoch,
            } => {
                record.map(|record| into_transactional(record, TransactionalProducer { id, epoch }))
            }
            BatchKind::EndTransaction {
                producer_id: id,
                producer_epoch: epoch,
                marker,
            } => Some(GroupRecord::TransactionMarker {
                producer: TransactionalProducer { id, epoch },
                marker,
            }),
        }
    }

    fn encode(record: &GroupRecord) -> RecordBytes {
        record::encode(record)
    }

    fn decode(
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<GroupRecord>, UndecodableRecord> {
        record::decode(key, value).map_err(|error| UndecodableRecord(error.to_string()))
    }
}
