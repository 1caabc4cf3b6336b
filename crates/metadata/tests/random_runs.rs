//! The metadata state machine under random requests, delayed commits and leader changes: the log
//! always replays to the image, and the image keeps its invariants.
#![expect(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_metadata::acl::{self, AclEntry, AclFilter, AclHost, Operation, Permission};
use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::{
    ConfigResourceId, DelegationToken, MetadataImage, ResourceType, ScramCredential, TopicImage,
};
use ottla_metadata::machine::{MetadataInput, MetadataStateMachine};
use ottla_metadata::operations::{
    AllocateProducerIds, AlterClientQuotas, AlterConfigs, AlterScramUsers, BootstrapCluster,
    ChosenLeader, ConfigAlteration, CreateAcls, CreateClusterSecret, CreateDelegationToken,
    CreatePartitions, CreateTopics, CreationDefaults, DeleteAcls, DeleteExpiredTokens,
    DeleteTopics, ExpireDelegationToken, FenceBroker, ForceLeaders, KeyChange, ManualAssignment,
    PartitionCountIncrease, QuotaAlteration, RegisterBroker, ResourceChange, RevokeDirectories,
    ScramDeletion, ScramUpsertion, SetRaftVoter, TakeMutations, TopicLimits, TopicReference,
    TopicSpec, UnregisterBroker,
};
use ottla_metadata::quota::QuotaRate;
use ottla_metadata::record::{self, ClusterSecret};
use ottla_protocol::BrokerEpoch;
use ottla_protocol::extensions::recovery::ForcedLeader;
use ottla_protocol::generation::GenerationHistory;
use ottla_protocol::types::{LeaderEpoch, NodeId, TopicId};
use ottla_statemachine::RunnerLimits;
use ottla_statemachine::harness::{RequestOutcome, StateMachineHarness, TestRandom, Weights};
use proptest::prelude::*;
use uuid::Uuid;

const NAMES: [&str; 12] = [
    "a",
    "b",
    "c.d",
    "c_d",
    "e",
    "f",
    "g",
    "h.i_j",
    "",
    "..",
    "bad name",
    "__cluster_metadata",
];
const BROKERS: i32 = 4;
const PARTITIONS_TOTAL_MAX: usize = 60;

fn harness() -> StateMachineHarness<MetadataStateMachine> {
    let persist = |record: &_| record::decode(&record::encode(record)).unwrap();
    StateMachineHarness::new(MetadataImage::default(), RunnerLimits::default(), persist)
}

fn any_input(random: &mut TestRandom, image: &MetadataImage) -> MetadataInput {
    match random.below(42) {
        0 => MetadataInput::BootstrapCluster(BootstrapCluster {
            cluster_id: (*random.pick(&["one", "one", "other"])).to_owned(),
            features: vec![("metadata.version".to_owned(), 33)],
            user: None,
            copied_from: None,
        }),
        1..4 => MetadataInput::RegisterBroker(any_registration(random, image)),
        4 => {
            let (broker, broker_epoch) = any_epoch(random, image);
            let fenced = random.once_in(2);
            MetadataInput::FenceBroker(FenceBroker {
                broker,
                broker_epoch,
                fenced,
            })
        }
        5 => MetadataInput::UnregisterBroker(UnregisterBroker {
            broker: any_broker(random),
        }),
        6..12 => MetadataInput::CreateTopics(any_creation(random)),
        12..15 => MetadataInput::DeleteTopics(any_deletion(random, image)),
        15..18 => MetadataInput::CreatePartitions(any_growth(random)),
        18..22 => MetadataInput::AlterConfigs(any_alteration(random)),
        22 => {
            let broker = any_broker(random);
            let known = image.broker(broker);
            let directory = known.and_then(|known| known.directories.first());
            MetadataInput::SetRaftVoter(SetRaftVoter {
                broker,
                directory: directory.copied().unwrap_or_default(),
                is_voter: random.once_in(2),
            })
        }
        23 => MetadataInput::CreateClusterSecret(CreateClusterSecret {
            secret: any_secret(random),
        }),
        24..27 => MetadataInput::AlterScramUsers(any_users(random)),
        31 => MetadataInput::CreateDelegationToken(CreateDelegationToken {
            id: any_token(random),
            token: DelegationToken {
                owner: "User:ann".to_owned(),
                requester: "User:ann".to_owned(),
                renewers: vec!["User:bob".to_owned()],
                issued_ms: 0,
                max_ms: 10,
                expires_ms: 5,
            },
            secret: any_secret(random),
        }),
        32 => MetadataInput::ExpireDelegationToken(ExpireDelegationToken {
            id: any_token(random),
            principal: (*random.pick(&["User:ann", "User:bob", "User:cy"])).to_owned(),
            now_ms: 4,
            lifetime_ms: *random.pick(&[None, Some(1), Some(100)]),
        }),
        34..36 => MetadataInput::AlterClientQuotas(any_quotas(random)),
        36 => MetadataInput::TakeMutations(TakeMutations {
            user: "ann".to_owned(),
            client_id: "app".to_owned(),
            partitions: vec![1; random.below(3)],
            is_strict: random.once_in(2),
            saved_max_ms: 10_000,
        }),
        33 => MetadataInput::DeleteExpiredTokens(DeleteExpiredTokens { now_ms: 6 }),
        27..30 => MetadataInput::CreateAcls(CreateAcls {
            acls: (0..random.below(4)).map(|_| any_acl(random)).collect(),
            secret: any_secret(random),
        }),
        30 => MetadataInput::DeleteAcls(DeleteAcls {
            scope: None,
            filters: vec![AclFilter {
                principal: Some(any_acl(random).1.principal),
                ..AclFilter::default()
            }],
        }),
        38..42 => any_recovery(random, image),
        _ => {
            let (broker, broker_epoch) = any_epoch(random, image);
            MetadataInput::AllocateProducerIds(AllocateProducerIds {
                broker,
                broker_epoch,
            })
        }
    }
}

fn any_recovery(random: &mut TestRandom, image: &MetadataImage) -> MetadataInput {
    let node = any_broker(random);
    if let Some(lost) = image.broker(node).filter(|_| random.once_in(8)) {
        return MetadataInput::RevokeDirectories(RevokeDirectories {
            directories: lost.directories.clone(),
            skips_ids: random.once_in(2),
        });
    }
    let chosen = image.topics().map(|topic| ChosenLeader {
        topic_id: topic.id,
        partition: 0,
        leader: ForcedLeader {
            node,
            term: LeaderEpoch(*random.pick(&[1_000, 2_000])),
            last_entry: random.once_in(2).then_some((LeaderEpoch(1), 7)),
        },
        surveyed: topic.partitions[0].members().collect(),
        continuation: None,
    });
    MetadataInput::ForceLeaders(ForceLeaders {
        partitions: chosen.collect(),
    })
}

fn any_broker(random: &mut TestRandom) -> NodeId {
    NodeId(1 + i32::try_from(random.below(BROKERS as usize)).unwrap())
}

fn any_token(random: &mut TestRandom) -> String {
    (*random.pick(&["one", "two", "three"])).to_owned()
}

fn any_secret(random: &mut TestRandom) -> ClusterSecret {
    ClusterSecret([random.next_u64().to_le_bytes()[0]; 32])
}

fn any_users(random: &mut TestRandom) -> AlterScramUsers {
    let any_user = |random: &mut TestRandom| (*random.pick(&["ann", "bob", "cy", ""])).to_owned();
    let any_mechanism = |random: &mut TestRandom| *random.pick(&[1, 1, 2, 2, 3]);
    let deletions = (0..random.below(3)).map(|_| ScramDeletion {
        user: any_user(random),
        mechanism: any_mechanism(random),
    });
    let deletions = deletions.collect();
    let upsertions = (0..random.below(3)).map(|_| ScramUpsertion {
        user: any_user(random),
        mechanism: any_mechanism(random),
        credential: ScramCredential {
            salt: vec![1],
            stored_key: vec![2],
            server_key: vec![3],
            iterations: *random.pick(&[4095, 4096, 8192]),
        },
    });
    AlterScramUsers {
        deletions,
        upsertions: upsertions.collect(),
        secret: any_secret(random),
    }
}

fn any_quotas(random: &mut TestRandom) -> AlterClientQuotas {
    let alterations = (0..1 + random.below(3)).map(|_| {
        let kind = *random.pick(&["user", "user", "client-id", "ip", "group"]);
        let name = *random.pick(&[None, Some("ann"), Some("10.0.0.1"), Some("")]);
        let key = *random.pick(&[
            "controller_mutation_rate",
            "producer_byte_rate",
            "connection_creation_rate",
        ]);
        let rate = *random.pick(&[None, Some(QuotaRate(1.0)), Some(QuotaRate(-1.0))]);
        QuotaAlteration {
            entity: [(kind.to_owned(), name.map(str::to_owned))].into(),
            changes: vec![(key.to_owned(), rate)],
        }
    });
    AlterClientQuotas {
        alterations: alterations.collect(),
        validate_only: random.once_in(5),
        secret: any_secret(random),
    }
}

fn any_acl(random: &mut TestRandom) -> (Uuid, AclEntry) {
    let acl = AclEntry {
        resource_type: acl::ResourceType::Topic,
        pattern_type: *random.pick(acl::PatternType::ALL),
        resource_name: (*random.pick(&["a", "b", "*", ""])).to_owned(),
        principal: (*random.pick(&["User:ann", "User:bob", "cy"])).to_owned(),
        host: AclHost::new("*"),
        operation: *random.pick(Operation::ALL),
        permission: *random.pick(Permission::ALL),
    };
    (Uuid::from_u128(u128::from(random.next_u64())), acl)
}

fn any_epoch(random: &mut TestRandom, image: &MetadataImage) -> (NodeId, BrokerEpoch) {
    let id = any_broker(random);
    let stale = i64::from(random.once_in(4));
    (
        id,
        BrokerEpoch(image.broker(id).map_or(0, |broker| broker.epoch.0 - stale)),
    )
}

fn any_registration(random: &mut TestRandom, image: &MetadataImage) -> RegisterBroker {
    let broker = any_broker(random);
    let number = u128::from(broker.0.unsigned_abs());
    let mut generations = GenerationHistory::default();
    generations.propose(7);
    RegisterBroker {
        start_count: 1,
        record_level: record::RECORD_LEVEL,
        is_statically_cordoned: false,
        other_log_dirs: 0,
        replicas_max: 0,
        cluster_id: image.cluster_id().unwrap_or("one").to_owned(),
        broker,
        incarnation_id: Uuid::from_u128(0xbeef + random.below(2) as u128),
        endpoints: Vec::new(),
        features: vec![record::FeatureRange {
            name: "metadata.version".into(),
            min: 7,
            max: 33,
        }],
        rack: random.once_in(2).then(|| "rack".to_owned()),
        directories: (0..1 + random.below(2) as u128)
            .map(|directory| Uuid::from_u128(1000 * number + directory))
            .collect(),
        generations: random.once_in(2).then_some(generations),
    }
}

fn any_creation(random: &mut TestRandom) -> CreateTopics {
    let topics = (0..1 + random.below(4))
        .map(|_| any_topic(random))
        .collect();
    CreateTopics {
        topics,
        validate_only: random.once_in(6),
        defaults: defaults(),
    }
}

fn any_topic(random: &mut TestRandom) -> TopicSpec {
    let id = TopicId(Uuid::from_u64_pair(random.next_u64(), random.next_u64()));
    let assigned = random.once_in(4);
    let assignments = if assigned {
        (0..1 + random.below(3))
            .map(|number| any_assignment(random, number))
            .collect()
    } else {
        Vec::new()
    };
    let values = [
        ("retention.ms", Some("5")),
        ("segment.ms", Some("x")),
        ("flush.ms", None),
    ];
    let configs: Vec<_> = (0..random.below(3))
        .map(|_| *random.pick(&values))
        .collect();
    let configs = configs.into_iter();
    TopicSpec {
        name: (*random.pick(&NAMES)).to_owned(),
        id,
        auto_replication_factor: random.below(2) == 0,
        clone_of: None,
        configs: configs
            .map(|(key, value)| (key.to_owned(), value.map(str::to_owned)))
            .collect(),
        num_partitions: if assigned {
            -1
        } else {
            i32::try_from(random.below(6)).unwrap() - 1
        },
        replication_factor: if assigned {
            -1
        } else {
            i16::try_from(random.below(5)).unwrap() - 1
        },
        assignments,
    }
}

fn any_assignment(random: &mut TestRandom, number: usize) -> ManualAssignment {
    let partition = i32::try_from(number).unwrap();
    ManualAssignment {
        partition,
        replicas: vec![any_broker(random), any_broker(random)],
    }
}

fn any_deletion(random: &mut TestRandom, image: &MetadataImage) -> DeleteTopics {
    let ids: Vec<TopicId> = image.topics().map(|topic| topic.id).collect();
    let topics = (0..1 + random.below(3)).map(|_| match random.below(3) {
        0 if !ids.is_empty() => TopicReference::identified(*random.pick(&ids)),
        1 => TopicReference::identified(TopicId(Uuid::from_u64_pair(1, random.next_u64()))),
        _ => TopicReference::named(*random.pick(&NAMES)),
    });
    let topics = topics.collect();
    DeleteTopics {
        topics,
        enabled: !random.once_in(9),
    }
}

fn any_growth(random: &mut TestRandom) -> CreatePartitions {
    let topics = (0..1 + random.below(3)).map(|_| PartitionCountIncrease {
        name: (*random.pick(&NAMES)).to_owned(),
        count: i32::try_from(random.below(10)).unwrap() - 1,
        assignments: random.once_in(4).then(|| vec![vec![any_broker(random)]]),
    });
    let topics = topics.collect();
    CreatePartitions {
        topics,
        validate_only: random.once_in(6),
        defaults: defaults(),
    }
}

fn any_alteration(random: &mut TestRandom) -> AlterConfigs {
    let resources = (0..1 + random.below(3)).map(|_| ResourceChange {
        resource: any_resource(random),
        change: any_change(random),
    });
    AlterConfigs {
        resources: resources.collect(),
        validate_only: random.once_in(6),
        broker: any_broker(random),
        defaults: defaults(),
    }
}

fn any_resource(random: &mut TestRandom) -> ConfigResourceId {
    let (kind, names): (_, &[&str]) = match random.below(8) {
        0..3 => (ResourceType::Topic, &NAMES),
        3..6 => (ResourceType::Broker, &["", "1", "2", "9", "x"]),
        6 => (ResourceType::Group, &["g", ""]),
        _ => (ResourceType::ClientMetrics, &["s"]),
    };
    let name = (*random.pick(names)).to_owned();
    ConfigResourceId { kind, name }
}

fn any_change(random: &mut TestRandom) -> ConfigAlteration {
    let keys = [
        ("retention.ms", "7"),
        ("cleanup.policy", "compact"),
        ("log.retention.ms", "8"),
        ("log.cleanup.policy", "compact"),
        ("log.retention.hours", "1"),
        ("consumer.session.timeout.ms", "50000"),
        ("segment.ms", "x"),
    ];
    let chosen: Vec<_> = (0..random.below(3)).map(|_| *random.pick(&keys)).collect();
    let chosen = chosen.into_iter();
    if random.once_in(4) {
        return ConfigAlteration::Replace(
            chosen
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
        );
    }
    let changes = chosen.map(|(key, value)| {
        let value = value.to_owned();
        let change = match random.below(5) {
            0 => KeyChange::Delete,
            1 => KeyChange::Append(value),
            2 => KeyChange::Subtract(value),
            _ => KeyChange::Set(value),
        };
        (key.to_owned(), change)
    });
    ConfigAlteration::Update(changes.collect())
}

fn defaults() -> Arc<CreationDefaults> {
    Arc::new(CreationDefaults {
        partitions: 2,
        replication_factor: None,
        configs: TopicConfigDefaults::default(),
        limits: TopicLimits {
            partitions_total_max: PARTITIONS_TOTAL_MAX,
            ..TopicLimits::default()
        },
        ..CreationDefaults::default()
    })
}

fn check_invariants(image: &MetadataImage) {
    let topics: Vec<&Arc<TopicImage>> = image.topics().collect();
    assert_eq!(topics.len(), image.topic_count());
    assert!(topics.is_sorted_by(|one, next| one.name < next.name));
    let mut groups = BTreeSet::new();
    for topic in &topics {
        assert_eq!(image.topic(&topic.name), Some(*topic));
        assert_eq!(image.topic_by_id(topic.id), Some(*topic));
        assert!(!topic.partitions.is_empty());
        for partition in &topic.partitions {
            assert_eq!(partition.replicas.len(), topic.replication_factor());
            assert_eq!(partition.replicas.len(), partition.directories.len());
            let distinct: BTreeSet<_> = partition.replicas.iter().collect();
            assert_eq!(distinct.len(), partition.replicas.len());
            assert!(partition.group_id > 0 && partition.group_id < image.next_group_id());
            assert!(
                groups.insert(partition.group_id),
                "two partitions share a Raft group"
            );
        }
    }
    for topic in &topics {
        let valid = TopicConfigDefaults::default().validate(&topic.configs);
        assert!(valid.is_ok(), "{valid:?}");
    }
    assert_eq!(groups.len(), image.partition_count());
    let limited = image
        .topics()
        .filter(|it| !ottla_metadata::topic_name::is_internal(&it.name));
    assert!(limited.map(|it| it.partitions.len()).sum::<usize>() <= PARTITIONS_TOTAL_MAX);
    assert!(image.cluster_secret().is_some() || image.scram_users().count() == 0);
    assert!(image.cluster_secret().is_some() || image.acls().count() == 0);
    assert!(image.acls().all(|(id, acl)| image.acl_id(acl) == Some(id)));
    assert!(image.scram_users().all(|(_, user)| !user.is_empty()));
    let mut owners = BTreeMap::new();
    for broker in image.brokers() {
        for directory in &broker.directories {
            assert_eq!(
                owners.insert(*directory, broker.id),
                None,
                "two brokers share a directory"
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn the_log_replays_to_the_image_and_the_image_keeps_its_invariants(seed: u64) {
        let mut harness = harness();
        let mut random = TestRandom::new(seed);
        harness.run(&mut random, 400, Weights::default(), any_input, check_invariants);
        let replies = harness.take_completed();
        let replied = replies.iter().filter(|one| matches!(one.outcome, RequestOutcome::Reply(_))).count();
        prop_assert!(replied > 50, "too few requests were answered");
    }

    #[test]
    fn a_snapshot_replays_to_its_image(seed: u64) {
        let mut harness = harness();
        harness.run(&mut TestRandom::new(seed), 200, Weights::default(), any_input, |_| {});
        let mut replayed = MetadataImage::default();
        for written in harness.state().to_records() {
            replayed.apply(&record::decode(&record::encode(&written)).unwrap());
        }
        prop_assert_eq!(&replayed, harness.state());
    }
}
