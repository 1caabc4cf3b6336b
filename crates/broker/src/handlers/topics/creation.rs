//! Common parts of creating topics and partitions.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::internal_topics::internal_topic;
use ottla_broker_state::leader;
use ottla_broker_state::limits::{AUTO_CREATION_TIMEOUT, PARTITIONS_CREATED_TIMEOUT};
use ottla_broker_state::partitions::PartitionId;
use ottla_metadata::image::TopicImage;
use ottla_metadata::operations::{CreateTopicOutcome, CreateTopics, MetadataError, TopicSpec};
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::messages::StrBytes;
use ottla_protocol::{ErrorCode, TopicId};
use tokio::time::{Instant, timeout, timeout_at};

use super::mutation_quota::{self, change_within_quota};

/// Creates topics that a client needs: internal ones as they have to be, others with the broker's defaults. The future completes when they can
/// be used, when they cannot be created, or when the client has waited long enough; an image taken afterwards shows
/// which.
pub(crate) fn auto_create(
    call: RequestContext<'_>,
    names: Vec<String>,
) -> impl Future<Output = ()> + use<> {
    let topics = names.into_iter().map(|name| {
        internal_topic(call.broker, &name).unwrap_or_else(|| TopicSpec {
            name,
            id: new_topic_id(call.broker),
            num_partitions: -1,
            replication_factor: -1,
            assignments: Vec::new(),
            auto_replication_factor: true,
            clone_of: None,
            configs: Vec::new(),
        })
    });
    let creation = create_for_client(call, topics.collect());
    let broker = Arc::clone(call.broker);
    async move {
        let created = async {
            let outcomes = creation.await.into_iter();
            let ids: Vec<_> = outcomes.filter_map(|it| Some(it.result.ok()?.id)).collect();
            wait_until_usable(&broker, &ids).await;
        };
        // A topic that is not ready in time is reported as unknown: the client retries.
        let _ = timeout(AUTO_CREATION_TIMEOUT, created).await;
    }
}

/// Creates topics that a client needs and may create. Those without an outcome, because its quota is not enough or
/// there is no controller, are created when it asks again.
pub(crate) fn create_for_client(
    call: RequestContext<'_>,
    topics: Vec<TopicSpec>,
) -> impl Future<Output = Vec<CreateTopicOutcome>> + use<> {
    let broker = call.broker;
    let defaults = broker.dynamic_config.topic_defaults();
    let quota = mutation_quota::ask(call, &broker.metadata, true, &|| {
        let counts = topics.iter().map(|topic| {
            if is_internal(&topic.name) {
                // Groups and transactions need them.
                0
            } else {
                u32::try_from(topic.num_partitions).unwrap_or(defaults.partitions.unsigned_abs())
            }
        });
        counts.collect()
    });
    let creation = change_within_quota(quota, topics, {
        let metadata = broker.metadata.clone();
        move |topics| {
            metadata.create_topics(CreateTopics {
                topics,
                validate_only: false,
                defaults,
            })
        }
    });
    async move {
        let outcomes = creation.await.outcomes.unwrap_or_default();
        for outcome in &outcomes {
            match &outcome.result {
                Ok(_) => {
                    tracing::info!(topic = %outcome.name, "Auto-created a topic that a client requested");
                }
                Err(rejected) => {
                    tracing::info!(
                        topic = %outcome.name, refused = %rejected,
                        "Could not auto-create a topic that a client requested"
                    );
                }
            }
        }
        outcomes
    }
}

/// A new random topic id.
pub(crate) fn new_topic_id(broker: &BrokerContext) -> TopicId {
    TopicId(broker.random_uuid())
}

/// Waits until new partitions have leaders and this node's replicas of them are open, but not too long, so that clients
/// can use them at once.
pub(super) async fn wait_until_usable(broker: &BrokerContext, topics: &[TopicId]) {
    let image = broker.metadata_cache.current();
    let topics: Vec<_> = topics
        .iter()
        .filter_map(|&id| image.topic_by_id(id))
        .collect();
    if image.brokers().count() < 3 || !broker.config.places_witnesses {
        warn_about_two_replicas(&topics);
    }
    let own: Vec<PartitionId> = topics
        .iter()
        .flat_map(|topic| {
            let partitions = topic.partitions.iter().zip(0..);
            let own = partitions.filter(|(one, _)| one.directory(broker.node_id).is_some());
            own.map(|(_, number)| (topic.id, number))
        })
        .collect();
    let deadline = Instant::now() + PARTITIONS_CREATED_TIMEOUT;
    broker.partitions.wait_for(&own, deadline).await;
    let mut moves = broker.peers.leaders().watch();
    let is_led = |topic: &&Arc<TopicImage>| {
        let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        (0..partitions).all(|number| leader::find_leader(broker, topic, number).is_some())
    };
    loop {
        moves.mark_unchanged();
        if topics.iter().all(is_led) {
            return;
        }
        if timeout_at(deadline, moves.changed()).await.is_err() {
            return;
        }
    }
}

/// Kafka's protocol has no field for a warning, so it goes to the log.
fn warn_about_two_replicas(topics: &[&Arc<TopicImage>]) {
    for topic in topics {
        if topic.partitions.iter().any(|it| it.replicas.len() == 2) {
            tracing::warn!(
                topic = %topic.name,
                "The topic has only two replicas and no witness (a third broker that votes in leader \
                 elections), so its partitions are unavailable if either broker is down; add a third broker",
            );
        }
    }
}

/// The timeout of a request. Without any time, the request is rejected with a timeout error and nothing is done, as in
/// Kafka.
pub(super) fn request_timeout(timeout_ms: i32) -> Result<Duration, ErrorCode> {
    match u64::try_from(timeout_ms) {
        Ok(timeout_ms @ 1..) => Ok(Duration::from_millis(timeout_ms)),
        _ => Err(ErrorCode::RequestTimedOut),
    }
}

/// The message of an error. Kafka returns none for a timeout.
pub(super) fn error_message(rejected: MetadataError) -> Option<StrBytes> {
    let has_words = rejected.code != ErrorCode::RequestTimedOut;
    has_words.then(|| StrBytes::from_string(rejected.message))
}
