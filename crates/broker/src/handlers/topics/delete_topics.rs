//! DeleteTopics: deletes topics by name, or from version 6 on by name or id.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::operations::{DeleteTopicOutcome, DeleteTopics, MetadataError, TopicReference};
use ottla_protocol::messages::delete_topics_response::DeletableTopicResult;
use ottla_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, StrBytes};
use ottla_protocol::{ErrorCode, TopicId};
use tokio::time::timeout;

use super::creation::{error_message, request_timeout};
use super::mutation_quota::{self, LimitedChange, change_within_quota, quota_exceeded};

/// First version whose clients know THROTTLING_QUOTA_EXCEEDED.
const FIRST_WITH_STRICT_QUOTA: i16 = 5;
/// First version whose clients know TOPIC_DELETION_DISABLED.
const FIRST_WITH_DELETION_DISABLED: i16 = 3;

pub(crate) fn handle(call: RequestContext<'_>, request: DeleteTopicsRequest) -> Reply {
    let wait_max = request_timeout(request.timeout_ms);
    let version = call.version();
    let image = call.metadata_image();
    let mut rejected = Vec::new();
    let mut topics = Vec::new();
    let (access, requested) =
        call.authorize_each(references(request), |topic| authorize(call, &image, topic));
    for (topic, allowed) in requested {
        match allowed {
            Ok(()) => topics.push(topic),
            Err(outcome) => rejected.push(result(outcome, version)),
        }
    }
    let requested = topics.clone();
    let all = |code| {
        requested
            .into_iter()
            .map(|topic| failed(topic, code))
            .collect()
    };
    let respond = move |outcomes: Vec<DeleteTopicOutcome>| {
        let results = outcomes.into_iter().map(|outcome| result(outcome, version));
        DeleteTopicsResponse::default().with_responses(results.chain(rejected).collect())
    };
    let wait_max = match wait_max {
        Ok(wait_max) => wait_max,
        Err(code) => return access.now(respond(all(code))),
    };
    let enabled = call.broker.config.topics.allow_deletion;
    let metadata = call.broker.metadata.for_request_within(wait_max);
    let is_strict = version >= FIRST_WITH_STRICT_QUOTA;
    let quota = mutation_quota::ask(call, &metadata, is_strict, &|| {
        let counts = topics.iter().map(|topic| partition_count(&image, topic));
        counts.collect()
    });
    let deletion = change_within_quota(quota, topics, move |topics| {
        metadata.delete_topics(DeleteTopics { topics, enabled })
    });
    access.later(async move {
        let LimitedChange {
            outcomes,
            exceeding,
            throttle_ms,
        } = match timeout(wait_max, deletion).await {
            Ok(changed) => changed,
            Err(_elapsed) => return respond(all(ErrorCode::RequestTimedOut)),
        };
        let exceeding = exceeding.into_iter().map(|topic| DeleteTopicOutcome {
            result: Err(quota_exceeded()),
            ..failed(topic, ErrorCode::ThrottlingQuotaExceeded)
        });
        let outcomes = match outcomes {
            Ok(outcomes) => outcomes.into_iter().chain(exceeding).collect(),
            Err(code) => all(code),
        };
        respond(outcomes).with_throttle_time_ms(throttle_ms)
    })
}

fn partition_count(image: &MetadataImage, topic: &TopicReference) -> u32 {
    let by_name = topic.name.as_ref().and_then(|name| image.topic(name));
    let known = by_name.or_else(|| image.topic_by_id(topic.id));
    let count = known.map_or(0, |topic| topic.partitions.len());
    u32::try_from(count).unwrap_or(u32::MAX)
}

fn references(request: DeleteTopicsRequest) -> impl Iterator<Item = TopicReference> {
    let names = request.topic_names.into_iter().map(|name| TopicReference {
        name: Some(name.to_string()),
        id: TopicId::ZERO,
    });
    let topics = request.topics.into_iter().map(|topic| TopicReference {
        name: topic.name.map(|name| name.to_string()),
        id: TopicId(topic.topic_id),
    });
    names.chain(topics)
}

/// A client learns whether a topic exists only if it may describe it. What this broker does not know yet is rejected here:
/// the controller, which may know it, does not ask for access.
fn authorize(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &TopicReference,
) -> Result<(), DeleteTopicOutcome> {
    if call.has_right(Operation::Delete, AclResource::Cluster) {
        return Ok(());
    }
    let known = image
        .topic_by_id(topic.id)
        .map(|known| known.name.to_string());
    let Some(name) = topic.name.clone().or(known) else {
        return if topic.id == TopicId::ZERO {
            // Neither name nor id: the controller reports that.
            Ok(())
        } else {
            Err(failed(topic.clone(), ErrorCode::UnknownTopicId))
        };
    };
    let describable = call.has_right(Operation::Describe, AclResource::Topic(&name));
    let is_known = describable
        || topic.name.is_none()
        || call.is_authorized(Operation::Describe, AclResource::Topic(&name));
    if is_known && call.is_authorized(Operation::Delete, AclResource::Topic(&name)) {
        return Ok(());
    }
    let code = if describable && image.topic(&name).is_none() {
        ErrorCode::UnknownTopicOrPartition
    } else {
        ErrorCode::TopicAuthorizationFailed
    };
    let shown = topic.name.is_some() || describable;
    Err(DeleteTopicOutcome {
        name: shown.then_some(name),
        id: topic.id,
        result: Err(MetadataError::from_code(code)),
    })
}

fn failed(topic: TopicReference, code: ErrorCode) -> DeleteTopicOutcome {
    DeleteTopicOutcome {
        name: topic.name,
        id: topic.id,
        result: Err(MetadataError::from_code(code)),
    }
}

fn result(outcome: DeleteTopicOutcome, version: i16) -> DeletableTopicResult {
    let result = DeletableTopicResult::default()
        .with_name(outcome.name.map(|name| StrBytes::from_string(name).into()))
        .with_topic_id(outcome.id.0);
    let Err(rejected) = outcome.result else {
        return result;
    };
    let code = match rejected.code {
        ErrorCode::TopicDeletionDisabled if version < FIRST_WITH_DELETION_DISABLED => {
            ErrorCode::InvalidRequest
        }
        code => code,
    };
    result
        .with_error_code(code.code())
        .with_error_message(error_message(rejected))
}
