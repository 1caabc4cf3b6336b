//! Arbitrary records, for tests of the codec and of replaying records.

use std::sync::Arc;

use ottla_protocol::extensions::recovery::{BackupContinuation, ForcedLeader};
use ottla_protocol::generation::Generation;
use ottla_protocol::types::{NodeId, TopicId};
use ottla_protocol::{BrokerEpoch, LeaderEpoch};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use uuid::Uuid;

use super::*;
use crate::acl::{AclEntry, AclHost, Operation, PatternType, Permission, ResourceType};
use crate::image::{DelegationToken, PartitionRegistration, ScramCredential};
use crate::quota::{EntityName, QuotaEntity, QuotaKey, QuotaRate};
use crate::registry::{SchemaKey, SchemaReference, StoredSchema, SubjectName, SubjectVersion};

pub(crate) fn uuid() -> impl Strategy<Value = Uuid> {
    any::<u128>().prop_map(Uuid::from_u128)
}

fn topic_id() -> impl Strategy<Value = TopicId> {
    uuid().prop_map(TopicId)
}

fn node() -> impl Strategy<Value = NodeId> {
    any::<i32>().prop_map(NodeId)
}

fn vote() -> impl Strategy<Value = VoterPolicy> {
    prop_oneof![
        Just(VoterPolicy::AsNeeded),
        Just(VoterPolicy::Always),
        Just(VoterPolicy::Never)
    ]
}

fn text() -> impl Strategy<Value = String> {
    "\\PC{0,12}"
}

pub(crate) fn record() -> impl Strategy<Value = MetadataRecord> {
    prop_oneof![
        recovery().prop_map(MetadataRecord::Recovery),
        (option::of(text()), option::of(any::<u64>())).prop_map(|(cluster_id, next_group_id)| {
            MetadataRecord::Cluster(ClusterRecord {
                cluster_id,
                next_group_id,
            })
        }),
        (text(), any::<i16>()).prop_map(|(name, level)| {
            MetadataRecord::FeatureLevel(FeatureLevelRecord { name, level })
        }),
        register_broker().prop_map(MetadataRecord::RegisterBroker),
        broker_change().prop_map(MetadataRecord::BrokerRegistrationChange),
        (node(), any::<i64>()).prop_map(|(broker_id, broker_epoch)| {
            MetadataRecord::UnregisterBroker(UnregisterBrokerRecord {
                broker_id,
                broker_epoch: BrokerEpoch(broker_epoch),
            })
        }),
        (text(), topic_id())
            .prop_map(|(name, topic_id)| MetadataRecord::Topic(TopicRecord { name, topic_id })),
        partition().prop_map(MetadataRecord::Partition),
        config().prop_map(MetadataRecord::Config),
        topic_id().prop_map(|topic_id| MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id })),
        (node(), any::<i64>(), any::<i64>()).prop_map(|(broker_id, broker_epoch, next)| {
            let next_producer_id = next;
            MetadataRecord::ProducerIds(ProducerIdsRecord {
                broker_id,
                broker_epoch: BrokerEpoch(broker_epoch),
                next_producer_id,
            })
        }),
        any::<[u8; 32]>().prop_map(|secret| {
            MetadataRecord::ClusterSecret(ClusterSecretRecord {
                secret: ClusterSecret(secret),
            })
        }),
        (text(), any::<i8>(), credential()).prop_map(|(name, mechanism, credential)| {
            MetadataRecord::UserScramCredential(UserScramCredentialRecord {
                name,
                mechanism,
                credential,
            })
        }),
        (text(), any::<i8>()).prop_map(|(name, mechanism)| {
            MetadataRecord::RemoveUserScramCredential(RemoveUserScramCredentialRecord {
                name,
                mechanism,
            })
        }),
        (text(), delegation_token()).prop_map(|(id, token)| MetadataRecord::DelegationToken(
            DelegationTokenRecord { id, token }
        )),
        text().prop_map(|id| {
            MetadataRecord::RemoveDelegationToken(RemoveDelegationTokenRecord { id })
        }),
        (uuid(), acl()).prop_map(|(id, acl)| {
            MetadataRecord::AccessControlEntry(AccessControlEntryRecord { id, acl })
        }),
        uuid().prop_map(|id| {
            MetadataRecord::RemoveAccessControlEntry(RemoveAccessControlEntryRecord { id })
        }),
        client_quota().prop_map(MetadataRecord::ClientQuota),
        of_registry(),
        of_snapshots(),
    ]
}

fn of_snapshots() -> impl Strategy<Value = MetadataRecord> {
    let offset = || any::<i64>().prop_map(ottla_protocol::Offset);
    let part = (offset(), vec(vec(any::<u8>(), 0..200), 0..4));
    let part = part.prop_map(|(begin_offset, records)| SnapshotPart {
        begin_offset,
        records,
    });
    let end = (offset(), any::<(i64, u32, u64)>());
    let end = end.prop_map(
        |(begin_offset, (time_ms, parts, size_bytes))| SnapshotSummary {
            begin_offset,
            time_ms,
            parts,
            size_bytes,
        },
    );
    let snapshot = prop_oneof![
        any::<i64>().prop_map(|time_ms| SnapshotRecord::Begin { time_ms }),
        part.prop_map(SnapshotRecord::Part),
        end.prop_map(SnapshotRecord::End),
    ];
    prop_oneof![
        3 => snapshot.prop_map(MetadataRecord::Snapshot),
        1 => Just(MetadataRecord::LogShortening(LogShorteningRecord)),
        1 => Just(MetadataRecord::StoreBackups(super::StoreBackupsRecord)),
    ]
}

fn of_registry() -> impl Strategy<Value = MetadataRecord> {
    let subject = || text().prop_map(|text| SubjectName::parse(&text, ".x"));
    let reference = (text(), text(), any::<i32>()).prop_map(|it| SchemaReference {
        name: it.0,
        subject: it.1,
        version: it.2,
    });
    let extras = (option::of(text()), option::of(text()));
    let schema =
        (uuid(), text(), text(), vec(reference, 0..3), extras).prop_map(|it| StoredSchema {
            guid: it.0,
            schema_type: it.1,
            text: it.2,
            references: it.3,
            metadata: it.4.0,
            rule_set: it.4.1,
        });
    prop_oneof![
        (text(), any::<i32>(), schema).prop_map(|(context, id, schema)| {
            MetadataRecord::Schema(SchemaRecord {
                key: SchemaKey::new(&context, id),
                schema: schema.into(),
            })
        }),
        (subject(), any::<(i32, i32, bool, bool)>()).prop_map(|(subject, it)| {
            MetadataRecord::SubjectVersion(SubjectVersionRecord {
                subject,
                version: SubjectVersion {
                    version: it.0,
                    id: it.1,
                    is_deleted: it.2,
                },
                is_removed: it.3,
            })
        }),
        (subject(), text(), option::of(text())).prop_map(|(scope, name, value)| {
            MetadataRecord::RegistrySetting(RegistrySettingRecord { scope, name, value })
        }),
        (0..3usize).prop_map(|at| MetadataRecord::StoreState(super::StoreStateRecord {
            state: [
                super::StoreState::Unclaimed,
                super::StoreState::Restoring,
                super::StoreState::Claimed
            ][at]
        })),
        any::<(bool, Option<(u64, u128, i64, Option<u128>)>)>().prop_map(|(is_paused, proof)| {
            let proof = proof.map(|(generation, id, epoch, previous)| super::StoreProof {
                generation,
                id: Uuid::from_u128(id),
                broker_epoch: ottla_protocol::BrokerEpoch(epoch),
                previous: previous.map(Uuid::from_u128),
            });
            MetadataRecord::StoreOwnership(super::StoreOwnershipRecord { is_paused, proof })
        }),
        any::<(u128, bool, Vec<i64>)>().prop_map(|(id, is_restored, ends)| {
            let topic_id = TopicId(Uuid::from_u128(id));
            let origin = crate::image::TopicOrigin {
                is_restored,
                sources: vec![topic_id],
                end_offsets: ends.into_iter().map(ottla_protocol::Offset).collect(),
            };
            MetadataRecord::TopicOrigin(super::TopicOriginRecord { topic_id, origin })
        }),
        (text(), any::<i32>(), any::<bool>()).prop_map(|(context, last_id, is_deleted)| {
            MetadataRecord::SchemaContext(SchemaContextRecord {
                context,
                last_id,
                is_deleted,
            })
        }),
    ]
}

fn client_quota() -> impl Strategy<Value = ClientQuotaRecord> {
    let name = || {
        prop_oneof![
            Just(EntityName::Default),
            text().prop_map(EntityName::Named)
        ]
    };
    let entity = prop_oneof![
        name().prop_map(QuotaEntity::Address),
        (name(), name()).prop_map(|(user, client_id)| QuotaEntity::Client { user, client_id }),
        name().prop_map(|user| QuotaEntity::Client {
            user,
            client_id: EntityName::Absent
        }),
    ];
    let rate = option::of(any::<u64>().prop_map(QuotaRate::from));
    (entity, select(&QuotaKey::ALL), rate).prop_map(|(entity, key, rate)| ClientQuotaRecord {
        entity,
        key,
        rate,
    })
}

fn delegation_token() -> impl Strategy<Value = DelegationToken> {
    let principals = (text(), text(), vec(text(), 0..3));
    let times = (any::<i64>(), any::<i64>(), any::<i64>());
    (principals, times).prop_map(
        |((owner, requester, renewers), (issued_ms, max_ms, expires_ms))| DelegationToken {
            owner,
            requester,
            renewers,
            issued_ms,
            max_ms,
            expires_ms,
        },
    )
}

fn acl() -> impl Strategy<Value = AclEntry> {
    let texts = (text(), text(), text());
    let codes = (
        select(ResourceType::ALL),
        select(PatternType::ALL),
        select(Operation::ALL),
        select(Permission::ALL),
    );
    (texts, codes).prop_map(|((resource_name, principal, host), codes)| AclEntry {
        resource_type: codes.0,
        pattern_type: codes.1,
        resource_name,
        principal,
        host: AclHost::new(host),
        operation: codes.2,
        permission: codes.3,
    })
}

fn credential() -> impl Strategy<Value = ScramCredential> {
    let bytes = || vec(any::<u8>(), 0..70);
    (bytes(), bytes(), bytes(), any::<i32>()).prop_map(
        |(salt, stored_key, server_key, iterations)| ScramCredential {
            salt,
            stored_key,
            server_key,
            iterations,
        },
    )
}

fn register_broker() -> impl Strategy<Value = RegisterBrokerRecord> {
    let endpoint = (text(), text(), any::<u16>(), any::<i16>());
    let endpoint = endpoint.prop_map(|(name, host, port, security_protocol)| BrokerEndpoint {
        name,
        host,
        port,
        security_protocol,
    });
    let feature = (text(), any::<i16>(), any::<i16>());
    let feature = feature.prop_map(|(name, min, max)| FeatureRange { name, min, max });
    let ids = (node(), uuid(), any::<i64>());
    let lists = (vec(endpoint, 0..4), vec(feature, 0..4), vec(uuid(), 0..4));
    let starts = 0..=i64::MAX.unsigned_abs();
    let rest = (
        option::of(text()),
        any::<bool>(),
        any::<bool>(),
        vote(),
        starts,
        any::<i16>(),
    );
    (ids, lists, rest).prop_map(|(ids, (endpoints, features, log_dirs), rest)| {
        RegisterBrokerRecord {
            broker_id: ids.0,
            incarnation_id: ids.1,
            broker_epoch: BrokerEpoch(ids.2),
            endpoints,
            features,
            rack: rest.0,
            fenced: rest.1,
            in_controlled_shutdown: rest.2,
            log_dirs,
            voter_policy: rest.3,
            start_count: rest.4,
            record_level: rest.5,
            is_statically_cordoned: rest.5 % 2 == 1,
            other_log_dirs: u16::from(rest.5 % 3 == 1),
            replicas_max: u32::from(rest.5.unsigned_abs()),
            generation: generation(ids.2),
        }
    })
}

fn generation(random: i64) -> Option<Generation> {
    let id = random.unsigned_abs();
    (random < 0).then_some(Generation { number: !id, id })
}

fn forced_leader(random: u64) -> Option<Arc<ForcedLeader>> {
    let forced = ForcedLeader {
        node: NodeId((random % 7) as i32 - 1),
        term: LeaderEpoch((random % 5000) as i32),
        last_entry: (random % 4 == 1).then_some((LeaderEpoch(3), random)),
    };
    (random % 2 == 1).then(|| Arc::new(forced))
}

fn recovery() -> impl Strategy<Value = RecoveryRecord> {
    (vec(uuid(), 0..4), any::<i64>()).prop_map(|(revoked_directories, epoch)| RecoveryRecord {
        revoked_directories,
        copied_at: BrokerEpoch(epoch),
    })
}

fn broker_change() -> impl Strategy<Value = BrokerRegistrationChangeRecord> {
    let changes = (
        any::<Option<bool>>(),
        any::<Option<bool>>(),
        option::of(vec(uuid(), 0..4)),
        option::of(vote()),
    );
    (node(), any::<i64>(), changes).prop_map(|(broker_id, broker_epoch, changes)| {
        BrokerRegistrationChangeRecord {
            broker_id,
            broker_epoch: BrokerEpoch(broker_epoch),
            fenced: changes.0,
            in_controlled_shutdown: changes.1,
            log_dirs: changes.2,
            voter_policy: changes.3,
            generation: generation(broker_epoch),
        }
    })
}

fn partition() -> impl Strategy<Value = PartitionRecord> {
    let ids = (any::<i32>(), topic_id());
    (ids, state()).prop_map(|((partition, topic_id), state)| PartitionRecord {
        partition,
        topic_id,
        state,
    })
}

fn state() -> impl Strategy<Value = PartitionRegistration> {
    let members = || vec((node(), uuid()), 0..5);
    let moving = (vec(node(), 0..3), vec(node(), 0..3), vec(node(), 0..3));
    let founders = option::of(members());
    let numbers = (any::<u64>(), any::<bool>());
    let witness =
        (node(), uuid(), any::<bool>(), any::<bool>()).prop_map(|it| crate::image::Witness {
            broker: it.0,
            directory: it.1,
            is_new: it.2,
            is_being_removed: it.3,
        });
    let last_move = (any::<i64>(), text()).prop_map(|(time_ms, explanation)| {
        crate::image::BalanceMove {
            time_ms,
            explanation,
        }
        .into()
    });
    let placement = (any::<bool>(), option::of(last_move), vec(witness, 0..3));
    (members(), numbers, founders, moving, placement).prop_map(
        |(replicas, (group_id, grows), founders, moving, placement)| {
            let (replicas, directories) = replicas.into_iter().unzip();
            let created = PartitionRegistration::new(replicas, directories, group_id);
            let (adding, removing, emptied) = moving;
            PartitionRegistration {
                initial_members: founders.unwrap_or_else(|| created.initial_members.clone()),
                adding,
                removing,
                possibly_empty: emptied,
                auto_replication_factor: grows,
                is_placed_automatically: placement.0,
                last_move: placement.1,
                witnesses: placement.2,
                forced_leader: forced_leader(group_id),
                continuation: group_id.is_multiple_of(3).then(|| {
                    Arc::new(BackupContinuation {
                        manifest: !group_id,
                        end_offset: ottla_protocol::Offset((group_id >> 1).cast_signed()),
                    })
                }),
                ..created
            }
        },
    )
}

fn config() -> impl Strategy<Value = ConfigRecord> {
    (any::<i8>(), text(), text(), option::of(text())).prop_map(
        |(resource_type, resource_name, name, value)| ConfigRecord {
            resource_type,
            resource_name,
            name,
            value,
        },
    )
}
