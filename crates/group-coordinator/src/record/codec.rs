//! Encoding and decoding of keys, values and tombstones.
//!
//! | part | bytes |
//! |---|---|
//! | key | int16 type of the record, then its fields, not flexible |
//! | value | int16 version of its schema, then its fields; absent = tombstone |
//!
//! | type | record | values read | value written |
//! |---|---|---|---|
//! | 0, 1 | an offset committed by a group | 0–4 | 4; 1 if it has an expire timestamp |
//! | 2 | a classic group | 0–4 | 3 |
//! | 3, 5–8, 16 | a consumer group | 0 | 0 |
//! | 4 | the topics of a consumer group, in Kafka 4.0 | skipped | only tombstones |
//! | 10–15 | a share group | 0 | 0 |
//! | 17, 19–23 | a streams group | 0 | 0 |
//!
//! Offsets of a transaction also have type 1, in batches of its producer; its end is a control batch.
//!
//! Other types are skipped, as Kafka skips unknown types.

use ottla_protocol::ProducerEpoch;
use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};
use ottla_protocol::records::{EndTransactionMarker, RecordBytes};

use super::{
    ConsumerProtocol, GroupMetadataValue, ModernRecord, OffsetCommitKey, OffsetCommitValue,
    ShareProtocol, StreamsProtocol,
};

const OLD_OFFSET_COMMIT_TYPE: i16 = 0;
const OFFSET_COMMIT_TYPE: i16 = 1;
const GROUP_METADATA_TYPE: i16 = 2;
const PARTITION_METADATA_TYPE: i16 = 4;

/// The overhead of a record in a batch: lengths and deltas, no headers.
const BATCH_OVERHEAD_BYTES: usize = 40;

/// The producer of a transaction that commits offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionalProducer {
    pub id: i64,
    pub epoch: ProducerEpoch,
}

/// A record of `__consumer_offsets`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupRecord {
    /// A committed offset, or its tombstone.
    OffsetCommit {
        key: OffsetCommitKey,
        /// `None` is a tombstone.
        value: Option<OffsetCommitValue>,
    },
    /// A classic group, or its tombstone.
    GroupMetadata {
        group_id: String,
        /// `None` is a tombstone.
        value: Option<GroupMetadataValue>,
    },
    /// A part of a consumer group, or its tombstone.
    Consumer {
        group_id: String,
        record: ModernRecord<ConsumerProtocol>,
    },
    /// A part of a streams group, or its tombstone.
    Streams {
        group_id: String,
        record: ModernRecord<StreamsProtocol>,
    },
    /// A part of a share group, or its tombstone.
    Share {
        group_id: String,
        record: ModernRecord<ShareProtocol>,
    },
    /// Removes what Kafka 4.0 may have written about a consumer group's topics.
    PartitionMetadataTombstone { group_id: String },
    /// An offset that is committed if its transaction is. It has the same bytes as a committed
    /// offset; its batch names the producer.
    TransactionalOffset {
        producer: TransactionalProducer,
        key: OffsetCommitKey,
        value: OffsetCommitValue,
    },
    /// The end of a transaction. It has no key and value: it is a control batch.
    TransactionMarker {
        /// The producer, with the epoch of the marker.
        producer: TransactionalProducer,
        marker: EndTransactionMarker,
    },
}

/// Why bytes are not a valid record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupRecordDecodeError {
    /// A field does not match the schema.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// A schema version that is not supported.
    #[error(
        "a record of type {record_type} in __consumer_offsets has an unknown value version ({version}): it \
         may have been written by a newer version of Ottla"
    )]
    Version {
        /// The type in the record's key.
        record_type: i16,
        /// The version in the record's value.
        version: i16,
    },
}

impl GroupRecord {
    /// An upper bound of the record's size in a batch.
    pub fn size_bytes_max(&self) -> usize {
        let own = match self {
            GroupRecord::OffsetCommit { key, value } => {
                key.size_bytes_max() + value.as_ref().map_or(0, OffsetCommitValue::size_bytes_max)
            }
            GroupRecord::GroupMetadata { group_id, value } => {
                let value = value.as_ref().map_or(0, GroupMetadataValue::size_bytes_max);
                group_id.len() + 4 + value
            }
            GroupRecord::TransactionalOffset { key, value, .. } => {
                key.size_bytes_max() + value.size_bytes_max()
            }
            GroupRecord::TransactionMarker { .. } => 0,
            GroupRecord::PartitionMetadataTombstone { group_id } => group_id.len() + 4,
            // These are rare beside offsets, and too nested for a formula.
            GroupRecord::Consumer { .. }
            | GroupRecord::Streams { .. }
            | GroupRecord::Share { .. } => {
                let RecordBytes { key, value } = encode_with_capacity(self, 256);
                key.map_or(0, |key| key.len()) + value.map_or(0, |value| value.len())
            }
        };
        own + BATCH_OVERHEAD_BYTES
    }
}

pub fn encode(record: &GroupRecord) -> RecordBytes {
    encode_with_capacity(record, record.size_bytes_max())
}

fn encode_with_capacity(record: &GroupRecord, value_bytes: usize) -> RecordBytes {
    let mut key_to = FieldWriter::with_capacity(64);
    let mut value_to = FieldWriter::with_capacity(value_bytes);
    let is_tombstone = match record {
        GroupRecord::TransactionalOffset { key, value, .. } => {
            key_to.i16(OFFSET_COMMIT_TYPE);
            key.write(&mut key_to);
            value.write(&mut value_to);
            false
        }
        GroupRecord::TransactionMarker { .. } => true,
        GroupRecord::Consumer { group_id, record } => {
            record.write(group_id, &mut key_to, &mut value_to).is_none()
        }
        GroupRecord::Streams { group_id, record } => {
            record.write(group_id, &mut key_to, &mut value_to).is_none()
        }
        GroupRecord::Share { group_id, record } => {
            record.write(group_id, &mut key_to, &mut value_to).is_none()
        }
        GroupRecord::PartitionMetadataTombstone { group_id } => {
            key_to.i16(PARTITION_METADATA_TYPE);
            key_to.old_string(group_id);
            true
        }
        GroupRecord::OffsetCommit { key, value } => {
            key_to.i16(OFFSET_COMMIT_TYPE);
            key.write(&mut key_to);
            value
                .as_ref()
                .map(|value| value.write(&mut value_to))
                .is_none()
        }
        GroupRecord::GroupMetadata { group_id, value } => {
            key_to.i16(GROUP_METADATA_TYPE);
            key_to.old_string(group_id);
            value
                .as_ref()
                .map(|value| value.write(&mut value_to))
                .is_none()
        }
    };
    RecordBytes {
        key: Some(key_to.into_bytes()),
        value: (!is_tombstone).then(|| value_to.into_bytes()),
    }
}

/// Turns a record into one of a transaction. Only committed offsets can be part of one; others are
/// returned unchanged.
pub fn into_transactional(record: GroupRecord, producer: TransactionalProducer) -> GroupRecord {
    match record {
        GroupRecord::OffsetCommit {
            key,
            value: Some(value),
        } => GroupRecord::TransactionalOffset {
            producer,
            key,
            value,
        },
        other => other,
    }
}

/// Decodes a record; `None` if its type is not supported.
pub fn decode(
    key: Option<&[u8]>,
    value: Option<&[u8]>,
) -> Result<Option<GroupRecord>, GroupRecordDecodeError> {
    let mut from = FieldReader::new(key.unwrap_or_default());
    let record_type = from.i16()?;
    let record = match record_type {
        OLD_OFFSET_COMMIT_TYPE | OFFSET_COMMIT_TYPE => GroupRecord::OffsetCommit {
            key: OffsetCommitKey::read(&mut from)?,
            value: read_value(record_type, value, OffsetCommitValue::read)?,
        },
        GROUP_METADATA_TYPE => GroupRecord::GroupMetadata {
            group_id: from.old_string()?,
            value: read_value(record_type, value, GroupMetadataValue::read)?,
        },
        PARTITION_METADATA_TYPE if value.is_none() => GroupRecord::PartitionMetadataTombstone {
            group_id: from.old_string()?,
        },
        _ if ModernRecord::<ConsumerProtocol>::has_type(record_type) => GroupRecord::Consumer {
            group_id: from.old_string()?,
            record: ModernRecord::read(record_type, &mut from, value)?,
        },
        _ if ModernRecord::<StreamsProtocol>::has_type(record_type) => GroupRecord::Streams {
            group_id: from.old_string()?,
            record: ModernRecord::read(record_type, &mut from, value)?,
        },
        _ if ModernRecord::<ShareProtocol>::has_type(record_type) => GroupRecord::Share {
            group_id: from.old_string()?,
            record: ModernRecord::read(record_type, &mut from, value)?,
        },
        _ => return Ok(None),
    };
    from.finish()?;
    Ok(Some(record))
}

/// Reads a value; `read` returns `None` for a version that it does not support.
pub(super) fn read_value<V>(
    record_type: i16,
    value: Option<&[u8]>,
    read: impl FnOnce(i16, &mut FieldReader<'_>) -> Result<Option<V>, FieldError>,
) -> Result<Option<V>, GroupRecordDecodeError> {
    let Some(bytes) = value else {
        return Ok(None);
    };
    let mut from = FieldReader::new(bytes);
    let version = from.i16()?;
    let value = read(version, &mut from)?.ok_or(GroupRecordDecodeError::Version {
        record_type,
        version,
    })?;
    from.finish()?;
    Ok(Some(value))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::Offset;
    use ottla_protocol::types::TopicId;
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;
    use crate::record::{MemberMetadata, arbitrary};

    fn hex(text: &str) -> Vec<u8> {
        let digits: Vec<u8> = text.bytes().filter(u8::is_ascii_hexdigit).collect();
        digits
            .chunks(2)
            .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap())
            .collect()
    }

    fn read(key: &str, value: &str) -> Result<Option<GroupRecord>, GroupRecordDecodeError> {
        decode(Some(&hex(key)), Some(&hex(value)))
    }

    #[track_caller]
    fn check(record: GroupRecord, key: &str, value: Option<&str>) {
        let encoded = encode(&record);
        assert_eq!(encoded.key, Some(hex(key)));
        assert_eq!(encoded.value, value.map(hex));
        assert_eq!(
            decode(encoded.key.as_deref(), encoded.value.as_deref()),
            Ok(Some(record))
        );
    }

    const COMMIT_KEY: &str = "0001 0002 6772 0002 746f 00000007";

    fn commit(value: Option<OffsetCommitValue>) -> GroupRecord {
        GroupRecord::OffsetCommit {
            key: OffsetCommitKey {
                group_id: "gr".into(),
                topic: "to".into(),
                partition: 7,
            },
            value,
        }
    }

    fn value() -> OffsetCommitValue {
        OffsetCommitValue {
            offset: Offset(300),
            leader_epoch: LeaderEpoch(5),
            metadata: "md".into(),
            commit_timestamp_ms: 1_000,
            expire_timestamp_ms: None,
            topic_id: TopicId::ZERO,
        }
    }

    #[test]
    fn an_offset_is_encoded_as_by_kafka_4_4() {
        check(
            commit(Some(value())),
            COMMIT_KEY,
            Some("0004 000000000000012c 00000005 03 6d64 00000000000003e8 00"),
        );
        let topic_id = TopicId(Uuid::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10));
        check(
            commit(Some(OffsetCommitValue {
                topic_id,
                ..value()
            })),
            COMMIT_KEY,
            Some(
                "0004 000000000000012c 00000005 03 6d64 00000000000003e8 \
                 01 00 10 0102030405060708090a0b0c0d0e0f10",
            ),
        );
        let expiring = OffsetCommitValue {
            leader_epoch: LeaderEpoch::UNKNOWN,
            expire_timestamp_ms: Some(2_000),
            ..value()
        };
        check(
            commit(Some(expiring)),
            COMMIT_KEY,
            Some("0001 000000000000012c 0002 6d64 00000000000003e8 00000000000007d0"),
        );
        check(commit(None), COMMIT_KEY, None);
    }

    #[test]
    fn older_offset_versions_are_decoded() {
        let unknown_epoch = OffsetCommitValue {
            leader_epoch: LeaderEpoch::UNKNOWN,
            ..value()
        };
        let old_key = "0000 0002 6772 0002 746f 00000007";
        assert_eq!(
            read(old_key, "0000 000000000000012c 0002 6d64 00000000000003e8"),
            Ok(Some(commit(Some(unknown_epoch.clone()))))
        );
        assert_eq!(
            read(
                COMMIT_KEY,
                "0001 000000000000012c 0002 6d64 00000000000003e8 ffffffffffffffff"
            ),
            Ok(Some(commit(Some(unknown_epoch.clone()))))
        );
        assert_eq!(
            read(
                COMMIT_KEY,
                "0002 000000000000012c 0002 6d64 00000000000003e8"
            ),
            Ok(Some(commit(Some(unknown_epoch))))
        );
        assert_eq!(
            read(
                COMMIT_KEY,
                "0003 000000000000012c 00000005 0002 6d64 00000000000003e8"
            ),
            Ok(Some(commit(Some(value()))))
        );
    }

    const GROUP_KEY: &str = "0002 0002 6772";

    fn group(value: Option<GroupMetadataValue>) -> GroupRecord {
        GroupRecord::GroupMetadata {
            group_id: "gr".into(),
            value,
        }
    }

    fn stable() -> GroupMetadataValue {
        GroupMetadataValue {
            protocol_type: "consumer".into(),
            generation: 3,
            protocol: Some("range".into()),
            leader: Some("m1".into()),
            current_state_timestamp_ms: 1_000,
            members: vec![MemberMetadata {
                member_id: "m1".into(),
                instance_id: Some("i".into()),
                client_id: "c".into(),
                client_host: "/h".into(),
                rebalance_timeout_ms: 300_000,
                session_timeout_ms: 45_000,
                subscription: Bytes::from_static(&[1, 2]),
                assignment: Bytes::from_static(&[9]),
            }],
        }
    }

    #[test]
    fn a_group_is_encoded_as_by_kafka_4_4() {
        check(
            group(Some(stable())),
            GROUP_KEY,
            Some(
                "0003 0008 636f6e73756d6572 00000003 0005 72616e6765 0002 6d31 00000000000003e8 \
                 00000001 0002 6d31 0001 69 0001 63 0002 2f68 000493e0 0000afc8 \
                 00000002 0102 00000001 09",
            ),
        );
        check(
            group(Some(GroupMetadataValue::default())),
            GROUP_KEY,
            Some("0003 0000 00000000 ffff ffff ffffffffffffffff 00000000"),
        );
        check(group(None), GROUP_KEY, None);
    }

    #[test]
    fn older_and_newer_group_versions_are_decoded() {
        let mut expected = stable();
        assert_eq!(
            read(
                GROUP_KEY,
                "0004 09 636f6e73756d6572 00000003 06 72616e6765 03 6d31 00000000000003e8 \
                 02 03 6d31 02 69 02 63 03 2f68 000493e0 0000afc8 03 0102 02 09 00 00"
            ),
            Ok(Some(group(Some(expected.clone()))))
        );
        expected.members[0].instance_id = None;
        assert_eq!(
            read(
                GROUP_KEY,
                "0002 0008 636f6e73756d6572 00000003 0005 72616e6765 0002 6d31 00000000000003e8 \
                 00000001 0002 6d31 0001 63 0002 2f68 000493e0 0000afc8 00000002 0102 00000001 09"
            ),
            Ok(Some(group(Some(expected.clone()))))
        );
        expected.current_state_timestamp_ms = -1;
        expected.members[0].rebalance_timeout_ms = -1;
        assert_eq!(
            read(
                GROUP_KEY,
                "0000 0008 636f6e73756d6572 00000003 0005 72616e6765 0002 6d31 \
                 00000001 0002 6d31 0001 63 0002 2f68 0000afc8 00000002 0102 00000001 09"
            ),
            Ok(Some(group(Some(expected))))
        );
    }

    #[test]
    fn unknown_record_types_are_skipped_and_unknown_versions_are_an_error() {
        assert_eq!(read("0018 0002 6772", "0000"), Ok(None));
        assert_eq!(decode(Some(&hex("7fff ffff")), None), Ok(None));
        assert_eq!(
            read(COMMIT_KEY, "0005 00"),
            Err(GroupRecordDecodeError::Version {
                record_type: 1,
                version: 5
            })
        );
        assert_eq!(
            read(GROUP_KEY, "ffff 00"),
            Err(GroupRecordDecodeError::Version {
                record_type: 2,
                version: -1
            })
        );
        assert_eq!(decode(Some(b""), None), Err(FieldError::Truncated.into()));
        assert_eq!(
            decode(Some(&hex("0002 0002 6772 00")), None),
            Err(FieldError::Trailing { size_bytes: 1 }.into())
        );
    }

    proptest! {
        #[test]
        fn every_record_round_trips(record in arbitrary::record()) {
            let encoded = encode(&record);
            let size_bytes = encoded.key.as_ref().map_or(0, Vec::len) + encoded.value.as_ref().map_or(0, Vec::len);
            prop_assert!(size_bytes < record.size_bytes_max());
            prop_assert_eq!(decode(encoded.key.as_deref(), encoded.value.as_deref()), Ok(Some(record)));
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(key: Vec<u8>, value: Option<Vec<u8>>, kind in 0i16..3, version in 0i16..6) {
            let mut typed_key = kind.to_be_bytes().to_vec();
            typed_key.extend(key);
            let _ = decode(Some(&typed_key), value.as_deref());
            let mut versioned = version.to_be_bytes().to_vec();
            versioned.extend(value.unwrap_or_default());
            let _ = decode(Some(&hex(GROUP_KEY)), Some(&versioned));
            let _ = decode(Some(&hex(COMMIT_KEY)), Some(&versioned));
        }

        #[test]
        fn a_truncated_value_is_an_error(record in arbitrary::record(), at: prop::sample::Index) {
            let encoded = encode(&record);
            if let Some(value) = encoded.value {
                prop_assert!(decode(encoded.key.as_deref(), Some(&value[..at.index(value.len())])).is_err());
            }
        }
    }
}
