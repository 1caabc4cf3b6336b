//! CreatePartitions: adds partitions to topics; the response waits until they can be used.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::{
    CreatePartitions, CreatePartitionsOutcome, MetadataError, PartitionCountIncrease,
};
use ottla_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use ottla_protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse, StrBytes};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use super::creation::{error_message, request_timeout, wait_until_usable};
use super::mutation_quota::{self, LimitedChange, change_within_quota, quota_exceeded};

/// First version whose clients know THROTTLING_QUOTA_EXCEEDED.
const FIRST_WITH_STRICT_QUOTA: i16 = 3;

pub(crate) fn handle(call: RequestContext<'_>, request: CreatePartitionsRequest) -> Reply {
    let wait_max = request_timeout(request.timeout_ms);
    let validate_only = request.validate_only;
    let mut rejected = Vec::new();
    let mut topics = Vec::new();
    let (access, requested) = call.authorize_each(request.topics, |topic| {
        call.is_authorized(Operation::Alter, AclResource::Topic(&topic.name))
    });
    for (topic, allowed) in requested {
        if allowed {
            topics.push(new_partitions(topic));
        } else {
            let name = topic.name.to_string();
            rejected.push(failed(name, ErrorCode::TopicAuthorizationFailed));
        }
    }
    let names: Vec<String> = topics.iter().map(|topic| topic.name.clone()).collect();
    let all = |code| names.into_iter().map(|name| failed(name, code)).collect();
    let respond = |outcomes: Vec<CreatePartitionsOutcome>| {
        let results = outcomes.into_iter().chain(rejected).map(result);
        CreatePartitionsResponse::default().with_results(results.collect())
    };
    let wait_max = match wait_max {
        Ok(wait_max) => wait_max,
        Err(code) => return access.now(respond(all(code))),
    };
    let metadata = call.broker.metadata.for_request_within(wait_max);
    let is_strict = call.version() >= FIRST_WITH_STRICT_QUOTA;
    let quota = mutation_quota::ask(call, &metadata, is_strict, &|| {
        let image = call.metadata_image();
        let counts = topics
            .iter()
            .map(|topic| (&*topic.name, new_partition_count(&image, topic)));
        mutation_quota::costs(counts)
    });
    let broker = Arc::clone(call.broker);
    let defaults = broker.dynamic_config.topic_defaults();
    let growth = change_within_quota(quota, topics, move |topics| {
        metadata.create_partitions(CreatePartitions {
            topics,
            validate_only,
            defaults,
        })
    });
    access.later(async move {
        let LimitedChange {
            outcomes,
            exceeding,
            throttle_ms,
        } = match timeout(wait_max, growth).await {
            Ok(changed) => changed,
            Err(_elapsed) => return respond(all(ErrorCode::RequestTimedOut)),
        };
        let exceeding = exceeding.into_iter().map(|topic| CreatePartitionsOutcome {
            name: topic.name,
            result: Err(quota_exceeded()),
        });
        let outcomes: Vec<_> = match outcomes {
            Ok(outcomes) => outcomes.into_iter().chain(exceeding).collect(),
            Err(code) => all(code),
        };
        if !validate_only {
            wait_for_new_partitions(&broker, &outcomes).await;
        }
        respond(outcomes).with_throttle_time_ms(throttle_ms)
    })
}

fn new_partition_count(image: &MetadataImage, topic: &PartitionCountIncrease) -> u32 {
    let known = image.topic(&topic.name);
    let existing = known.map_or(usize::MAX, |topic| topic.partitions.len());
    let wanted = usize::try_from(topic.count).unwrap_or(0);
    u32::try_from(wanted.saturating_sub(existing)).unwrap_or(u32::MAX)
}

async fn wait_for_new_partitions(broker: &BrokerContext, outcomes: &[CreatePartitionsOutcome]) {
    let image = broker.metadata_cache.current();
    let grown = outcomes.iter().filter(|outcome| outcome.result.is_ok());
    let ids = grown.filter_map(|outcome| Some(image.topic(&outcome.name)?.id));
    wait_until_usable(broker, &ids.collect::<Vec<_>>()).await;
}

fn new_partitions(topic: CreatePartitionsTopic) -> PartitionCountIncrease {
    let assignments = topic.assignments.map(|assignments| {
        let replicas = assignments.into_iter().map(|assignment| {
            assignment
                .broker_ids
                .into_iter()
                .map(|id| NodeId(id.0))
                .collect()
        });
        replicas.collect()
    });
    PartitionCountIncrease {
        name: topic.name.to_string(),
        count: topic.count,
        assignments,
    }
}

fn failed(name: String, code: ErrorCode) -> CreatePartitionsOutcome {
    CreatePartitionsOutcome {
        name,
        result: Err(MetadataError::from_code(code)),
    }
}

fn result(outcome: CreatePartitionsOutcome) -> CreatePartitionsTopicResult {
    let name = StrBytes::from_string(outcome.name);
    let result = CreatePartitionsTopicResult::default().with_name(name.into());
    match outcome.result {
        Ok(()) => result,
        Err(rejected) => result
            .with_error_code(rejected.code.code())
            .with_error_message(error_message(rejected)),
    }
}
