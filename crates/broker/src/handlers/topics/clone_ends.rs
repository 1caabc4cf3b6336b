//! Rejects clones that would end beyond their source, because their partitions would get no leader.
//!
//! A last stable offset only grows, so an end that passes this check is still valid when the clone is created.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::metadata_runner::{MetadataHandle, MetadataResult};
use ottla_metadata::operations::{CloneSource, CreateTopicOutcome, CreateTopics, MetadataError};
use ottla_protocol::Offset;
use tokio::time::{Instant, sleep};

const PARTITIONS_AT_ONCE_MAX: usize = 64;
/// How long a request waits for the partitions of its sources to have leaders.
const LEADER_WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Creates the topics, except for clones with an invalid end. A request without clones is submitted immediately, so it
/// keeps its place among the client's requests.
pub(super) fn check_and_create(
    broker: Arc<BrokerContext>,
    metadata: MetadataHandle,
    mut request: CreateTopics,
) -> BoxFuture<'static, MetadataResult<Vec<CreateTopicOutcome>>> {
    if request.topics.iter().all(|it| it.clone_of.is_none()) {
        return metadata.create_topics(request).boxed();
    }
    let creation = async move {
        // The source may just have been created through another broker. This catches up with all metadata. It fails
        // only without a controller, which the creation then reports.
        broker.catch_up_with_registry().await;
        let deadline = Instant::now() + LEADER_WAIT_MAX;
        let mut errors: BTreeMap<String, MetadataError> = BTreeMap::new();
        for topic in &request.topics {
            if let Some(source) = &topic.clone_of
                && let Err(error) = check_ends(&broker, &topic.name, source, deadline).await
            {
                errors.insert(topic.name.clone(), error);
            }
        }
        request.topics.retain(|it| !errors.contains_key(&it.name));
        let mut outcomes = if request.topics.is_empty() {
            Vec::new()
        } else {
            if !request.validate_only {
                broker.wait_for_founders().await;
            }
            metadata.create_topics(request).await?
        };
        for (name, error) in errors {
            outcomes.push(CreateTopicOutcome {
                name,
                result: Err(error),
            });
        }
        MetadataResult::Ok(outcomes)
    };
    creation.boxed()
}

/// Leaves it to the controller to reject a missing source, a name that is in use, and a wrong number of offsets.
async fn check_ends(
    broker: &BrokerContext,
    name: &str,
    source: &CloneSource,
    deadline: Instant,
) -> Result<(), MetadataError> {
    let image = broker.metadata_cache.current();
    let Some(topic) = image.topic(&source.topic) else {
        return Ok(());
    };
    if image.topic(name).is_some() || topic.partitions.len() != source.end_offsets.len() {
        return Ok(());
    }
    let mut number = 0;
    for partitions in Vec::from_iter(topic.partitions.iter()).chunks(PARTITIONS_AT_ONCE_MAX) {
        let mut lookups = Vec::new();
        for partition in partitions {
            lookups.push(end_max(broker, partition.group_id, deadline));
        }
        for stable in join_all(lookups).await {
            source.check_end(number, stable)?;
            number += 1;
        }
    }
    Ok(())
}

async fn end_max(broker: &BrokerContext, group: u64, deadline: Instant) -> Option<Offset> {
    loop {
        let found = broker.peers.clone_end_max(group).await;
        if found.is_some() || Instant::now() >= deadline {
            return found;
        }
        sleep(RETRY_PAUSE).await;
    }
}
