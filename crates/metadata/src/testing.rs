//! A metadata state machine in the test harness, for the tests of the operations: every record is
//! encoded and decoded, and after every step the log must replay to the image.

use std::sync::Arc;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::types::{NodeId, TopicId};
use ottla_statemachine::RunnerLimits;
use ottla_statemachine::harness::StateMachineHarness;
use uuid::Uuid;

use crate::image::MetadataImage;
use crate::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use crate::operations::*;
use crate::record::{self, BrokerEndpoint};

pub(crate) type MetadataHarness = StateMachineHarness<MetadataStateMachine>;

pub(crate) const CLUSTER: &str = "cluster-of-tests";

/// A bootstrapped cluster with brokers 1 to `brokers`, each with one log directory.
pub(crate) fn cluster(brokers: i32) -> MetadataHarness {
    let persist = |record: &_| record::decode(&record::encode(record)).unwrap();
    let mut harness =
        StateMachineHarness::new(MetadataImage::default(), RunnerLimits::default(), persist);
    let found = BootstrapCluster {
        cluster_id: CLUSTER.into(),
        features: Vec::new(),
        user: None,
        copied_from: None,
    };
    assert_eq!(
        harness.execute(MetadataInput::BootstrapCluster(found)),
        MetadataReply::BootstrapCluster(Ok(()))
    );
    for id in 1..=brokers {
        let reply = harness.execute(MetadataInput::RegisterBroker(registration(id)));
        assert!(
            matches!(reply, MetadataReply::RegisterBroker(Ok(_))),
            "{reply:?}"
        );
    }
    harness
}

/// The registration of broker `id`.
pub(crate) fn registration(id: i32) -> RegisterBroker {
    RegisterBroker {
        start_count: 1,
        record_level: record::RECORD_LEVEL,
        is_statically_cordoned: false,
        other_log_dirs: 0,
        replicas_max: 0,
        generations: None,
        cluster_id: CLUSTER.into(),
        broker: NodeId(id),
        incarnation_id: Uuid::from_u128(0xabc0_0000 + u128::from(id.unsigned_abs())),
        endpoints: vec![BrokerEndpoint {
            name: "PLAINTEXT".into(),
            host: format!("broker-{id}"),
            port: 9092,
            security_protocol: 0,
        }],
        features: Vec::new(),
        rack: None,
        directories: vec![directory(id)],
    }
}

/// The log directory of broker `id`.
pub(crate) fn directory(id: i32) -> Uuid {
    Uuid::from_u128(0xd1_0000 + u128::from(id.unsigned_abs()))
}

pub(crate) fn topic_id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(0x7070_0000 + number))
}

/// A topic whose id is derived from its name.
pub(crate) fn new_topic(name: &str, num_partitions: i32, replication_factor: i16) -> TopicSpec {
    let number = name.bytes().fold(1, |sum: u128, byte| {
        (sum * 257 + u128::from(byte)) % (1 << 60)
    });
    TopicSpec {
        name: name.into(),
        id: topic_id(number),
        num_partitions,
        replication_factor,
        assignments: Vec::new(),
        auto_replication_factor: false,
        clone_of: None,
        configs: Vec::new(),
    }
}

pub(crate) fn create(topics: Vec<TopicSpec>) -> CreateTopics {
    CreateTopics {
        topics,
        validate_only: false,
        defaults: Arc::new(CreationDefaults::default()),
    }
}

pub(crate) fn create_topics(
    harness: &mut MetadataHarness,
    create: CreateTopics,
) -> Vec<CreateTopicOutcome> {
    match harness.execute(MetadataInput::CreateTopics(create)) {
        MetadataReply::CreateTopics(outcomes) => outcomes,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn create_one(
    harness: &mut MetadataHarness,
    topic: TopicSpec,
) -> Result<CreatedTopicDescription, MetadataError> {
    let outcomes = create_topics(harness, create(vec![topic]));
    let [outcome] = outcomes.try_into().unwrap();
    outcome.result
}

/// Compares the error code; a failure shows the message.
#[track_caller]
pub(crate) fn assert_error_code<T: std::fmt::Debug>(
    result: Result<T, MetadataError>,
    code: ErrorCode,
) {
    let rejected = result.unwrap_err();
    assert_eq!(rejected.code, code, "{}", rejected.message);
    assert!(!rejected.message.is_empty());
}
