//! The metadata's records: Kafka's frame in the value. Only those of snapshots have a key.

use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::record::{self, MetadataRecord, SnapshotRecord};
use ottla_protocol::records::{RecordBytes, SnapshotControl};
use ottla_statemachine::{Offset, Replay};
use ottla_storage::Log;

use super::stored_snapshots;
use crate::shard::{BatchKind, LoggedStateMachine, ShardLogError, UndecodableRecord};

impl LoggedStateMachine for MetadataStateMachine {
    const HAS_SNAPSHOTS: bool = true;

    fn read_snapshot(log: &Log, end: Offset) -> Result<Option<Replay<Self>>, ShardLogError> {
        stored_snapshots::read_newest(log, end)
    }

    fn batch_kind(record: &MetadataRecord) -> BatchKind {
        snapshot_control(record).map_or(BatchKind::Plain, |_| BatchKind::Snapshot)
    }

    fn record_in_batch(record: Option<MetadataRecord>, kind: BatchKind) -> Option<MetadataRecord> {
        record.filter(|record| Self::batch_kind(record) == kind)
    }

    fn encode(record: &MetadataRecord) -> RecordBytes {
        RecordBytes {
            key: snapshot_control(record).map(|it| it.key().to_vec()),
            value: Some(record::encode(record).to_vec()),
        }
    }

    fn decode(
        _key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<MetadataRecord>, UndecodableRecord> {
        let value = value.ok_or_else(|| {
            UndecodableRecord("a record in the metadata log has a null value".to_owned())
        })?;
        record::decode(value)
            .map(Some)
            .map_err(|error| UndecodableRecord(error.to_string()))
    }
}

fn snapshot_control(record: &MetadataRecord) -> Option<SnapshotControl> {
    match record {
        MetadataRecord::Snapshot(SnapshotRecord::Begin { .. }) => Some(SnapshotControl::Begin),
        MetadataRecord::Snapshot(_) => Some(SnapshotControl::Continuation),
        _ => None,
    }
}
