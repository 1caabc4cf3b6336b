//! AlterPartitionReassignments (KIP-455): moves replicas of partitions to other brokers. The response confirms that the
//! reassignment was accepted; ListPartitionReassignments returns the ongoing ones.

use ottla_protocol::extensions::placement::{PLACEMENT_TAG, ReplicaChoice};
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::limits::CANCELLATION_TIMEOUT;
use ottla_metadata::operations::{AlterReassignments, MetadataError, TargetReplicas};
use ottla_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use ottla_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, StrBytes, TopicName,
};
use ottla_protocol::{ErrorCode, NodeId, Offset};
use tokio::time::timeout;

use super::creation::{error_message, request_timeout};

/// First version that says whether the replication factor may change; before, it may.
const FIRST_WITH_FACTOR: i16 = 1;

pub(crate) fn handle(
    call: RequestContext<'_>,
    request: AlterPartitionReassignmentsRequest,
) -> Reply {
    let may_change_factor =
        call.version() < FIRST_WITH_FACTOR || request.allow_replication_factor_change;
    let response = AlterPartitionReassignmentsResponse::default()
        .with_allow_replication_factor_change(may_change_factor)
        .with_error_message(None);
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    let choice = request.unknown_tagged_fields.get(&PLACEMENT_TAG);
    let choice = choice.map_or(Ok(ReplicaChoice::Manual), |it| serde_json::from_slice(it));
    let checked = match choice {
        _ if !allowed => Err(ErrorCode::ClusterAuthorizationFailed),
        Ok(choice) => request_timeout(request.timeout_ms).map(|it| (it, choice)),
        Err(_) => Err(ErrorCode::InvalidRequest),
    };
    let topics = request.topics.into_iter();
    let partitions: Vec<TargetReplicas> = topics
        .flat_map(|topic| {
            topic.partitions.into_iter().map(move |one| TargetReplicas {
                topic: topic.name.to_string(),
                partition: one.partition_index,
                replicas: one
                    .replicas
                    .map(|all| all.iter().map(|id| NodeId(id.0)).collect()),
            })
        })
        .collect();
    let (wait_max, choice) = match checked {
        Ok(checked) => checked,
        Err(code) => return access.now(rejected(response, partitions, code)),
    };
    let metadata = call.broker.metadata.for_request_within(wait_max);
    let alteration = metadata.alter_reassignments(AlterReassignments {
        partitions: partitions.clone(),
        allow_replication_factor_change: may_change_factor,
        is_growth: false,
        choice,
        balance_move: None,
    });
    let broker = Arc::clone(call.broker);
    access.later(async move {
        let outcomes = match timeout(wait_max, alteration).await {
            Ok(Ok(outcomes)) => outcomes,
            Ok(Err(code)) => return rejected(response, partitions, code),
            Err(_elapsed) => return rejected(response, partitions, ErrorCode::RequestTimedOut),
        };
        let cancelled = partitions.iter().zip(&outcomes);
        let cancelled =
            cancelled.filter(|(one, outcome)| one.replicas.is_none() && outcome.is_ok());
        let cancelled: Vec<_> = cancelled.map(|(one, _)| one.clone()).collect();
        wait_for_cancellation(&broker, &cancelled, wait_max.min(CANCELLATION_TIMEOUT)).await;
        response.with_responses(by_topic(partitions, outcomes))
    })
}

/// The same error for all partitions: Kafka's clients look for one of each.
fn rejected(
    response: AlterPartitionReassignmentsResponse,
    partitions: Vec<TargetReplicas>,
    code: ErrorCode,
) -> AlterPartitionReassignmentsResponse {
    let outcomes = vec![Err(MetadataError::from_code(code)); partitions.len()];
    let response = response.with_error_code(code.code());
    response.with_responses(by_topic(partitions, outcomes))
}

/// Waits until the added replicas of cancelled reassignments are removed, but not too long: clients expect that a
/// cancelled reassignment is not ongoing any more.
async fn wait_for_cancellation(
    broker: &BrokerContext,
    cancelled: &[TargetReplicas],
    wait_max: Duration,
) {
    let is_cancelled = |_: &Offset| {
        let image = broker.metadata_cache.current();
        cancelled.iter().all(|one| {
            let topic = image.topic(&one.topic);
            let partition = topic.and_then(|topic| topic.partition(one.partition));
            partition.is_none_or(|partition| !partition.is_changing_replicas())
        })
    };
    let mut published = broker.metadata_cache.subscribe();
    // If it takes longer, it continues in the background.
    let _ = timeout(wait_max, published.wait_for(is_cancelled)).await;
}

fn by_topic(
    partitions: Vec<TargetReplicas>,
    outcomes: Vec<Result<(), MetadataError>>,
) -> Vec<ReassignableTopicResponse> {
    let mut topics: Vec<ReassignableTopicResponse> = Vec::new();
    for (requested, outcome) in partitions.into_iter().zip(outcomes) {
        let answer = ReassignablePartitionResponse::default()
            .with_partition_index(requested.partition)
            .with_error_message(None);
        let answer = match outcome {
            Ok(()) => answer,
            Err(rejected) => answer
                .with_error_code(rejected.code.code())
                .with_error_message(error_message(rejected)),
        };
        match topics
            .last_mut()
            .filter(|last| **last.name == *requested.topic)
        {
            Some(last) => last.partitions.push(answer),
            None => {
                let name = TopicName::from(StrBytes::from_string(requested.topic));
                let topic = ReassignableTopicResponse::default().with_name(name);
                topics.push(topic.with_partitions(vec![answer]));
            }
        }
    }
    topics
}
