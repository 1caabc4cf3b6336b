//! AlterShareGroupOffsets: sets where a share group without members begins, and forgets its deliveries.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::share::set_start_offsets;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{AlterShareOffsets, GroupRejection};
use ottla_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use ottla_protocol::messages::{AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse};
use ottla_protocol::{ErrorCode, Offset, TopicId};

use super::session::{PartitionResult, error_fields};
use crate::handlers::groups::modern::ServedProtocol;

pub(crate) fn handle(call: RequestContext<'_>, request: AlterShareGroupOffsetsRequest) -> Reply {
    let (access, admitted) = ServedProtocol::Share.admit(call, Operation::Read, &request.group_id);
    if let Err(rejection) = admitted {
        return access.now(rejected(rejection));
    }
    let image = call.metadata_image();
    let (mut start_offsets, mut topics) = (BTreeMap::new(), Vec::new());
    let mut is_all_denied = !request.topics.is_empty();
    for asked in request.topics {
        let topic = if call.is_authorized(Operation::Read, AclResource::Topic(&asked.topic_name)) {
            image
                .topic(&asked.topic_name)
                .ok_or(ErrorCode::UnknownTopicOrPartition)
        } else {
            Err(ErrorCode::TopicAuthorizationFailed)
        };
        is_all_denied &= matches!(topic, Err(ErrorCode::TopicAuthorizationFailed));
        let partitions = asked.partitions.iter().map(|it| {
            let result = topic.and_then(|topic| {
                topic
                    .partition(it.partition_index)
                    .ok_or(ErrorCode::UnknownTopicOrPartition)?;
                start_offsets.insert(
                    (topic.id, it.partition_index),
                    Offset(it.start_offset.max(-1)),
                );
                Ok(())
            });
            partition(it.partition_index, result.map_err(GroupRejection::from))
        });
        let response = AlterShareGroupOffsetsResponseTopic::default()
            .with_topic_id(topic.map(|it| it.id.0).unwrap_or_default())
            .with_partitions(partitions.collect());
        topics.push(response.with_topic_name(asked.topic_name));
    }
    // No group is created for that.
    if is_all_denied {
        return access.now(AlterShareGroupOffsetsResponse::default().with_responses(topics));
    }
    let input = GroupInput::AlterShareOffsets(AlterShareOffsets {
        group_id: request.group_id.to_string(),
        start_offsets,
    });
    let job =
        call.broker
            .groups
            .coordinators
            .submit(&request.group_id, input, |reply| match reply {
                Decision::AlterShareOffsets(result) => Some(result),
                _ => None,
            });
    let broker = Arc::clone(call.broker);
    let altered = async move {
        let failures = set_start_offsets(&broker, job.await??).await?;
        for topic in &mut topics {
            for one in &mut topic.partitions {
                if let Some(failure) = failures.get(&(TopicId(topic.topic_id), one.partition_index))
                {
                    let rejection = GroupRejection::new(failure.code(), failure.message());
                    *one = partition(one.partition_index, Err(rejection));
                }
            }
        }
        Ok(AlterShareGroupOffsetsResponse::default().with_responses(topics))
    };
    access.later(async move { altered.await.unwrap_or_else(rejected) })
}

fn partition(index: i32, result: PartitionResult) -> AlterShareGroupOffsetsResponsePartition {
    let (code, message) = error_fields(result);
    AlterShareGroupOffsetsResponsePartition::default()
        .with_partition_index(index)
        .with_error_code(code)
        .with_error_message(message)
}

fn rejected(rejection: GroupRejection) -> AlterShareGroupOffsetsResponse {
    let (code, message) = error_fields(Err(rejection));
    AlterShareGroupOffsetsResponse::default()
        .with_error_code(code)
        .with_error_message(message)
}
