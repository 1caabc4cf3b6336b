//! The metadata's records: Kafka's frame in the value, no key.

use ottla_metadata::machine::MetadataStateMachine;
use ottla_metadata::record;
use ottla_protocol::records::RecordBytes;

use crate::shard::{LoggedStateMachine, UndecodableRecord};

impl LoggedStateMachine for MetadataStateMachine {
    fn encode(record: &record::MetadataRecord) -> RecordBytes {
        RecordBytes {
            key: None,
            value: Some(record::encode(record).to_vec()),
        }
    }

    fn decode(
        _key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Result<Option<record::MetadataRecord>, UndecodableRecord> {
        let value = value.ok_or_else(|| {
            UndecodableRecord("a record in the metadata log has a null value".to_owned())
        })?;
        record::decode(value)
            .map(Some)
            .map_err(|error| UndecodableRecord(error.to_string()))
    }
}
