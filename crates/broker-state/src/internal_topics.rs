//! Topics that the broker itself needs, which are created when they are first needed.

use ottla_config::InternalTopicSettings;
use ottla_metadata::operations::{CreateTopics, TopicSpec};
use ottla_metadata::topic_name::{
    CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE, fixed_configs,
};
use ottla_protocol::{ErrorCode, TopicId};

use crate::context::BrokerContext;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::internal_topics";

/// The topic of a coordinator, as it has to be; `None` for other names.
pub fn internal_topic(broker: &BrokerContext, name: &str) -> Option<TopicSpec> {
    let wanted = match name {
        TRANSACTION_STATE => broker.config.transactions_topic,
        CONSUMER_OFFSETS => broker.config.offsets_topic,
        SHARE_GROUP_STATE => broker.config.share_groups.state_topic,
        _ => return None,
    };
    let brokers = broker.metadata_cache.current().surviving_brokers().count();
    Some(TopicSpec {
        name: name.to_owned(),
        id: TopicId(broker.random_uuid()),
        num_partitions: wanted.partitions,
        replication_factor: wanted.replicas(brokers),
        assignments: Vec::new(),
        auto_replication_factor: true,
        clone_of: None,
        configs: configs(name, wanted)
            .into_iter()
            .map(|(key, value)| (key.to_owned(), Some(value)))
            .collect(),
    })
}

/// The configuration that Kafka gives these topics.
fn configs(name: &str, wanted: InternalTopicSettings) -> Vec<(&'static str, String)> {
    let fixed: &[_] = match name {
        TRANSACTION_STATE => &[
            ("compression.type", "uncompressed"),
            ("unclean.leader.election.enable", "false"),
        ],
        _ => &[("compression.type", "producer")],
    };
    let mut configs: Vec<_> = fixed_configs(name)
        .iter()
        .chain(fixed)
        .map(|(key, value)| (*key, (*value).to_owned()))
        .collect();
    configs.push(("segment.bytes", wanted.segment_bytes.to_string()));
    let min_in_sync = wanted.min_in_sync;
    configs.extend(min_in_sync.map(|count| ("min.insync.replicas", count.to_string())));
    configs
}

/// The metadata shows afterwards whether it exists.
pub(crate) async fn create_topic(broker: &BrokerContext, topic: TopicSpec) {
    let outcomes = broker.metadata.create_topics(CreateTopics {
        topics: vec![topic],
        validate_only: false,
        defaults: broker.dynamic_config.topic_defaults(),
    });
    for outcome in outcomes.await.unwrap_or_default() {
        match outcome.result {
            Ok(_) => {
                tracing::info!(target: LOGGER, topic = %outcome.name,
                    "Created a state topic or dead-letter topic for share groups")
            }
            Err(rejected) if rejected.code == ErrorCode::TopicAlreadyExists => {}
            Err(rejected) => {
                tracing::warn!(target: LOGGER, topic = %outcome.name, refused = %rejected,
                    "Could not create a state topic or dead-letter topic that share groups need");
            }
        }
    }
}
