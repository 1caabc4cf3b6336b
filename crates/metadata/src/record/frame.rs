//! The frame around every record, and the table of supported records.
//!
//! | field | bytes | value |
//! |---|---|---|
//! | frame version | uvarint | 1 |
//! | type | uvarint | Kafka's api key of the record |
//! | version | uvarint | of the record's schema |
//! | body | rest | flexible encoding |
//!
//! An unknown record type or version is an error: skipping it would produce a wrong image. Unknown
//! tagged fields are skipped.

use ottla_protocol::fields::{FieldError, FieldReader, FieldWriter};

use super::{
    AccessControlEntryRecord, BrokerRegistrationChangeRecord, ClientQuotaRecord, ClusterRecord,
    ClusterSecretRecord, ConfigRecord, DelegationTokenRecord, FeatureLevelRecord,
    LogShorteningRecord, PartitionRecord, ProducerIdsRecord, RecoveryRecord, RegisterBrokerRecord,
    RegistrySettingRecord, RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord,
    RemoveTopicRecord, RemoveUserScramCredentialRecord, SchemaContextRecord, SchemaRecord,
    SnapshotRecord, StoreBackupsRecord, StoreOwnershipRecord, StoreStateRecord,
    SubjectVersionRecord, TopicOriginRecord, TopicRecord, UnregisterBrokerRecord,
    UserScramCredentialRecord,
};

/// The first tag of Ottla's own fields; Kafka numbers its fields from 0.
pub const OWN_TAG_MIN: u32 = 10_000;

const FRAME_VERSION: u32 = 1;
/// The overhead of a record in a batch: lengths, deltas, no key, no headers.
const BATCH_OVERHEAD_BYTES: usize = 32;

/// Why a record cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MetadataDecodeError {
    /// A field does not match the schema.
    #[error(transparent)]
    Field(#[from] FieldError),
    /// A required tagged field is missing.
    #[error("the metadata record is missing the required tagged field {tag}")]
    MissingTag { tag: u32 },
    /// Unknown frame version.
    #[error(
        "the metadata record has an unknown format version ({version}): it may have been written by a \
         newer version of Ottla"
    )]
    FrameVersion { version: u32 },
    /// Unknown record type, for example of a newer version.
    #[error(
        "unknown metadata record type {key}: it may have been written by a newer version of Ottla"
    )]
    Type {
        /// Kafka's api key of the record.
        key: u32,
    },
    /// Unknown schema version.
    #[error(
        "unknown version {version} of metadata record type {key}: it may have been written by a newer \
         version of Ottla"
    )]
    Version {
        /// Kafka's api key of the record.
        key: u32,
        version: u32,
    },
    /// An ACL of a newer version.
    #[error(
        "an ACL in the metadata log contains the unknown code {code}: it may have been written by a \
         newer version of Ottla"
    )]
    AclCode { code: i8 },
    /// A quota of a newer version.
    #[error(
        "a quota in the metadata log has an unknown type: it may have been written by a newer version \
         of Ottla"
    )]
    Quota,
}

/// A record of the metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MetadataRecord {
    /// Cluster-wide values.
    Cluster(ClusterRecord),
    FeatureLevel(FeatureLevelRecord),
    /// A broker registered.
    RegisterBroker(RegisterBrokerRecord),
    /// A broker registration changed.
    BrokerRegistrationChange(BrokerRegistrationChangeRecord),
    /// A broker was unregistered.
    UnregisterBroker(UnregisterBrokerRecord),
    /// A topic was created; its configurations and partitions follow in the same batch.
    Topic(TopicRecord),
    /// A new or changed partition.
    Partition(PartitionRecord),
    Config(ConfigRecord),
    /// A topic was deleted, with its partitions and configurations.
    RemoveTopic(RemoveTopicRecord),
    /// A block of producer ids was allocated.
    ProducerIds(ProducerIdsRecord),
    /// The cluster has got its secret.
    ClusterSecret(ClusterSecretRecord),
    /// A user has a new password.
    UserScramCredential(UserScramCredentialRecord),
    /// A user's password was deleted.
    RemoveUserScramCredential(RemoveUserScramCredentialRecord),
    /// A delegation token was created or renewed.
    DelegationToken(DelegationTokenRecord),
    /// A delegation token was deleted.
    RemoveDelegationToken(RemoveDelegationTokenRecord),
    /// A new ACL.
    AccessControlEntry(AccessControlEntryRecord),
    /// An ACL was deleted.
    RemoveAccessControlEntry(RemoveAccessControlEntryRecord),
    /// A quota was set or removed.
    ClientQuota(ClientQuotaRecord),
    /// An operator has recovered the cluster from a disaster.
    Recovery(RecoveryRecord),
    Schema(SchemaRecord),
    SubjectVersion(SubjectVersionRecord),
    RegistrySetting(RegistrySettingRecord),
    SchemaContext(SchemaContextRecord),
    StoreState(StoreStateRecord),
    StoreOwnership(StoreOwnershipRecord),
    TopicOrigin(TopicOriginRecord),
    Snapshot(SnapshotRecord),
    LogShortening(LogShorteningRecord),
    StoreBackups(StoreBackupsRecord),
}

/// Evaluates `$body` with the inner record, for any variant.
macro_rules! with_record {
    ($record:expr, $inner:ident => $body:expr) => {
        match $record {
            MetadataRecord::Cluster($inner) => $body,
            MetadataRecord::FeatureLevel($inner) => $body,
            MetadataRecord::RegisterBroker($inner) => $body,
            MetadataRecord::BrokerRegistrationChange($inner) => $body,
            MetadataRecord::UnregisterBroker($inner) => $body,
            MetadataRecord::Topic($inner) => $body,
            MetadataRecord::Partition($inner) => $body,
            MetadataRecord::Config($inner) => $body,
            MetadataRecord::RemoveTopic($inner) => $body,
            MetadataRecord::ProducerIds($inner) => $body,
            MetadataRecord::ClusterSecret($inner) => $body,
            MetadataRecord::UserScramCredential($inner) => $body,
            MetadataRecord::RemoveUserScramCredential($inner) => $body,
            MetadataRecord::DelegationToken($inner) => $body,
            MetadataRecord::RemoveDelegationToken($inner) => $body,
            MetadataRecord::AccessControlEntry($inner) => $body,
            MetadataRecord::RemoveAccessControlEntry($inner) => $body,
            MetadataRecord::ClientQuota($inner) => $body,
            MetadataRecord::Recovery($inner) => $body,
            MetadataRecord::Schema($inner) => $body,
            MetadataRecord::SubjectVersion($inner) => $body,
            MetadataRecord::RegistrySetting($inner) => $body,
            MetadataRecord::SchemaContext($inner) => $body,
            MetadataRecord::StoreState($inner) => $body,
            MetadataRecord::StoreOwnership($inner) => $body,
            MetadataRecord::TopicOrigin($inner) => $body,
            MetadataRecord::Snapshot($inner) => $body,
            MetadataRecord::LogShortening($inner) => $body,
            MetadataRecord::StoreBackups($inner) => $body,
        }
    };
}

impl MetadataRecord {
    /// An upper bound of the bytes that the record takes in a batch, computed without encoding it.
    pub fn size_bytes_max(&self) -> usize {
        BATCH_OVERHEAD_BYTES.saturating_add(with_record!(self, inner => inner.size_bytes_max()))
    }
}

/// Encodes a record with its frame.
pub fn encode(record: &MetadataRecord) -> Vec<u8> {
    let mut to = FieldWriter::with_capacity(record.size_bytes_max());
    to.uvarint(FRAME_VERSION);
    with_record!(record, inner => {
        to.uvarint(inner.key());
        to.uvarint(inner.version());
        inner.write(&mut to);
    });
    to.into_bytes()
}

/// Decodes one record, which must fill `bytes`.
pub fn decode(bytes: &[u8]) -> Result<MetadataRecord, MetadataDecodeError> {
    let mut from = FieldReader::new(bytes);
    let version = from.uvarint()?;
    if version != FRAME_VERSION {
        return Err(MetadataDecodeError::FrameVersion { version });
    }
    let (key, version) = (from.uvarint()?, from.uvarint()?);
    let record = read(key, version, &mut from)?;
    from.finish()?;
    Ok(record)
}

fn read(
    key: u32,
    version: u32,
    from: &mut FieldReader<'_>,
) -> Result<MetadataRecord, MetadataDecodeError> {
    macro_rules! table {
        ($($variant:ident: $record:ident),+ $(,)?) => {
            match key {
                $($record::KEY => {
                    if !$record::VERSIONS.contains(&version) {
                        return Err(MetadataDecodeError::Version { key, version });
                    }
                    Ok(MetadataRecord::$variant($record::read(version, from)?))
                })+
                _ => Err(MetadataDecodeError::Type { key }),
            }
        };
    }
    table! {
        Cluster: ClusterRecord,
        FeatureLevel: FeatureLevelRecord,
        RegisterBroker: RegisterBrokerRecord,
        BrokerRegistrationChange: BrokerRegistrationChangeRecord,
        UnregisterBroker: UnregisterBrokerRecord,
        Topic: TopicRecord,
        Partition: PartitionRecord,
        Config: ConfigRecord,
        RemoveTopic: RemoveTopicRecord,
        ProducerIds: ProducerIdsRecord,
        ClusterSecret: ClusterSecretRecord,
        UserScramCredential: UserScramCredentialRecord,
        RemoveUserScramCredential: RemoveUserScramCredentialRecord,
        DelegationToken: DelegationTokenRecord,
        RemoveDelegationToken: RemoveDelegationTokenRecord,
        AccessControlEntry: AccessControlEntryRecord,
        RemoveAccessControlEntry: RemoveAccessControlEntryRecord,
        ClientQuota: ClientQuotaRecord,
        Recovery: RecoveryRecord,
        Schema: SchemaRecord,
        SubjectVersion: SubjectVersionRecord,
        RegistrySetting: RegistrySettingRecord,
        SchemaContext: SchemaContextRecord,
        StoreState: StoreStateRecord,
        StoreOwnership: StoreOwnershipRecord,
        TopicOrigin: TopicOriginRecord,
        Snapshot: SnapshotRecord,
        LogShortening: LogShorteningRecord,
        StoreBackups: StoreBackupsRecord,
    }
}

/// Defines the key of a record type, the versions that can be read, and the one that is written.
macro_rules! schema {
    ($record:ident, key $key:literal, reads $versions:expr, writes $version:literal) => {
        impl $record {
            pub(super) const KEY: u32 = $key;
            pub(super) const VERSIONS: std::ops::RangeInclusive<u32> = $versions;

            pub(super) fn key(&self) -> u32 {
                Self::KEY
            }

            pub(super) fn version(&self) -> u32 {
                $version
            }
        }
    };
}
pub(super) use schema;

#[cfg(test)]
mod tests {
    use ottla_protocol::BrokerEpoch;
    use ottla_protocol::types::{NodeId, TopicId};
    use proptest::prelude::*;
    use uuid::Uuid;

    use super::*;
    use crate::image::{PartitionRegistration, ScramCredential};
    use crate::record::{BrokerEndpoint, ClusterSecret, FeatureRange, VoterPolicy, arbitrary};

    const TOPIC: TopicId = TopicId(Uuid::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10));
    const DIRECTORY: Uuid = Uuid::from_u128(0x1112_1314_1516_1718_191a_1b1c_1d1e_1f20);
    const OTHER: Uuid = Uuid::from_u128(0x2122_2324_2526_2728_292a_2b2c_2d2e_2f30);

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Checks that the record is encoded to these bytes and decoded from them. Spaces between
    /// fields are for readability.
    fn check(record: MetadataRecord, expected: &str) {
        let expected = expected.replace(' ', "");
        assert_eq!(hex(&encode(&record)), expected);
        let bytes: Vec<u8> = (0..expected.len() / 2)
            .map(|at| u8::from_str_radix(&expected[2 * at..2 * at + 2], 16).unwrap())
            .collect();
        assert_eq!(decode(&bytes), Ok(record));
    }

    fn config(value: Option<&str>) -> MetadataRecord {
        MetadataRecord::Config(ConfigRecord {
            resource_type: 2,
            resource_name: "orders".into(),
            name: "retention.ms".into(),
            value: value.map(Into::into),
        })
    }

    // Every line is: frame version, type, version, then the fields in schema order. Without own
    // tags the bytes are those that Kafka 4.4 writes for the same values.

    #[test]
    fn topic_records_match_kafkas_schema() {
        check(
            MetadataRecord::Topic(TopicRecord {
                name: "orders".into(),
                topic_id: TOPIC,
            }),
            "01 02 00 076f7264657273 0102030405060708090a0b0c0d0e0f10 00",
        );
        check(
            config(Some("5")),
            "01 04 00 02 076f7264657273 0d726574656e74696f6e2e6d73 0235 00",
        );
        check(
            config(None),
            "01 04 00 02 076f7264657273 0d726574656e74696f6e2e6d73 00 00",
        );
        check(
            MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC }),
            "01 09 00 0102030405060708090a0b0c0d0e0f10 00",
        );
    }

    #[test]
    fn a_partition_record_is_kafkas_with_own_tags_at_the_end() {
        let record = PartitionRecord {
            partition: 3,
            topic_id: TOPIC,
            state: PartitionRegistration::new(
                vec![NodeId(1), NodeId(2)],
                vec![DIRECTORY, OTHER],
                77,
            ),
        };
        check(
            MetadataRecord::Partition(record),
            "01 03 01 00000003 0102030405060708090a0b0c0d0e0f10 \
             03 00000001 00000002 03 00000001 00000002 01 01 00000001 00000000 00000000 \
             03 1112131415161718191a1b1c1d1e1f20 2122232425262728292a2b2c2d2e2f30 \
             02 904e 08 000000000000004d 914e 01 01",
        );
    }

    #[test]
    fn broker_records_match_kafkas_schema() {
        check(
            MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                start_count: 0,
                broker_id: NodeId(1),
                incarnation_id: OTHER,
                broker_epoch: BrokerEpoch(7),
                endpoints: vec![BrokerEndpoint {
                    name: "PLAINTEXT".into(),
                    host: "localhost".into(),
                    port: 9092,
                    security_protocol: 0,
                }],
                features: vec![FeatureRange {
                    name: "metadata.version".into(),
                    min: 7,
                    max: 33,
                }],
                rack: Some("r1".into()),
                fenced: false,
                in_controlled_shutdown: false,
                log_dirs: vec![DIRECTORY],
                voter_policy: VoterPolicy::AsNeeded,
                record_level: 0,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                generation: None,
            }),
            "01 00 03 00000001 00 2122232425262728292a2b2c2d2e2f30 0000000000000007 \
             02 0a504c41494e54455854 0a6c6f63616c686f7374 2384 0000 00 \
             02 116d657461646174612e76657273696f6e 0007 0021 00 037231 00 00 \
             01 00 11 02 1112131415161718191a1b1c1d1e1f20",
        );
        let change = |fenced, log_dirs, vote| {
            MetadataRecord::BrokerRegistrationChange(BrokerRegistrationChangeRecord {
                broker_id: NodeId(1),
                broker_epoch: BrokerEpoch(7),
                fenced: Some(fenced),
                in_controlled_shutdown: None,
                log_dirs,
                voter_policy: vote,
                generation: None,
            })
        };
        check(
            change(true, Some(vec![DIRECTORY]), None),
            "01 11 02 00000001 0000000000000007 02 00 01 01 02 11 02 \
             1112131415161718191a1b1c1d1e1f20",
        );
        check(
            change(false, None, None),
            "01 11 02 00000001 0000000000000007 01 00 01 ff",
        );
        check(
            change(false, None, Some(VoterPolicy::Never)),
            "01 11 02 00000001 0000000000000007 02 00 01 ff 904e 01 ff",
        );
        check(
            MetadataRecord::UnregisterBroker(UnregisterBrokerRecord {
                broker_id: NodeId(1),
                broker_epoch: BrokerEpoch(7),
            }),
            "01 01 00 00000001 0000000000000007 00",
        );
    }

    // Kafka's records: written by Kafka 4.4's `MetadataRecordSerde`.
    #[test]
    fn records_of_users_match_kafkas_schema() {
        check(
            MetadataRecord::UserScramCredential(UserScramCredentialRecord {
                name: "ann".into(),
                mechanism: 1,
                credential: ScramCredential {
                    salt: vec![1, 2],
                    stored_key: vec![3, 4, 5],
                    server_key: vec![6],
                    iterations: 8192,
                },
            }),
            "01 0b 00 04616e6e 01 030102 04030405 0206 00002000 00",
        );
        check(
            MetadataRecord::RemoveUserScramCredential(RemoveUserScramCredentialRecord {
                name: "ann".into(),
                mechanism: 2,
            }),
            "01 16 00 04616e6e 02 00",
        );
        check(
            MetadataRecord::ClusterSecret(ClusterSecretRecord {
                secret: ClusterSecret([7; 32]),
            }),
            &format!("01 904e 00 21 {} 00", "07".repeat(32)),
        );
    }

    #[test]
    fn other_records_match_kafkas_schema() {
        check(
            MetadataRecord::ProducerIds(ProducerIdsRecord {
                broker_id: NodeId(1),
                broker_epoch: BrokerEpoch(7),
                next_producer_id: 1000,
            }),
            "01 0f 00 00000001 0000000000000007 00000000000003e8 00",
        );
        check(
            MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: "metadata.version".into(),
                level: 33,
            }),
            "01 0c 00 116d657461646174612e76657273696f6e 0021 00",
        );
        check(
            MetadataRecord::Cluster(ClusterRecord::default()),
            "01 14 00 00",
        );
        check(
            MetadataRecord::Cluster(ClusterRecord {
                cluster_id: Some("abc".into()),
                next_group_id: Some(9),
            }),
            "01 14 00 02 904e 04 04616263 914e 08 0000000000000009",
        );
    }

    #[test]
    fn unknown_types_and_versions_are_errors() {
        assert_eq!(
            decode(&[0, 2, 0]),
            Err(MetadataDecodeError::FrameVersion { version: 0 })
        );
        assert_eq!(
            decode(&[1, 99, 0]),
            Err(MetadataDecodeError::Type { key: 99 })
        );
        assert_eq!(
            decode(&[1, 9, 1]),
            Err(MetadataDecodeError::Version { key: 9, version: 1 })
        );
        assert_eq!(decode(&[]), Err(FieldError::Truncated.into()));
        let mut long = encode(&config(None));
        long.push(0);
        assert_eq!(
            decode(&long),
            Err(FieldError::Trailing { size_bytes: 1 }.into())
        );
    }

    #[test]
    fn a_partition_record_during_a_reassignment_has_all_replicas_and_the_initial_members() {
        let created =
            PartitionRegistration::new(vec![NodeId(1), NodeId(2)], vec![DIRECTORY, OTHER], 77);
        let state = PartitionRegistration {
            replicas: vec![NodeId(3), NodeId(1)],
            directories: vec![OTHER, DIRECTORY],
            adding: vec![NodeId(3)],
            removing: vec![NodeId(1)],
            possibly_empty: vec![NodeId(3)],
            ..created
        };
        let record = PartitionRecord {
            partition: 3,
            topic_id: TOPIC,
            state,
        };
        check(
            MetadataRecord::Partition(record),
            "01 03 01 00000003 0102030405060708090a0b0c0d0e0f10 \
             03 00000003 00000001 03 00000003 00000001 02 00000001 02 00000003 \
             00000003 00000000 00000000 \
             03 2122232425262728292a2b2c2d2e2f30 1112131415161718191a1b1c1d1e1f20 \
             03 904e 08 000000000000004d \
             924e 29 03 00000001 1112131415161718191a1b1c1d1e1f20 \
             00000002 2122232425262728292a2b2c2d2e2f30 \
             934e 05 02 00000003",
        );
    }

    #[test]
    fn a_partition_record_without_a_group_id_is_an_error() {
        let partition = PartitionRecord {
            partition: 0,
            topic_id: TOPIC,
            state: PartitionRegistration::new(vec![], vec![], 1),
        };
        let mut bytes = encode(&MetadataRecord::Partition(partition));
        let tags_at = bytes.len() - 12;
        bytes.truncate(tags_at);
        bytes.push(0);
        assert_eq!(
            decode(&bytes),
            Err(MetadataDecodeError::MissingTag { tag: OWN_TAG_MIN })
        );
    }

    #[test]
    fn unknown_tags_are_skipped() {
        let mut bytes = encode(&MetadataRecord::RemoveTopic(RemoveTopicRecord {
            topic_id: TOPIC,
        }));
        bytes.pop();
        bytes.extend([1, 0x95, 0x4e, 2, 7, 7]);
        let expected = MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC });
        assert_eq!(decode(&bytes), Ok(expected));
    }

    proptest! {
        #[test]
        fn every_record_round_trips(record in arbitrary::record()) {
            let bytes = encode(&record);
            prop_assert!(bytes.len() + BATCH_OVERHEAD_BYTES <= record.size_bytes_max());
            prop_assert_eq!(decode(&bytes), Ok(record));
        }

        #[test]
        fn any_bytes_decode_or_fail_without_panic(bytes: Vec<u8>, key in 0u8..32, version in 0u8..5) {
            let mut framed = vec![1, key, version];
            framed.extend(bytes);
            let _ = decode(&framed);
        }

        #[test]
        fn a_record_cut_short_is_an_error(record in arbitrary::record(), at: prop::sample::Index) {
            let bytes = encode(&record);
            prop_assert!(decode(&bytes[..at.index(bytes.len())]).is_err());
        }
    }
}
