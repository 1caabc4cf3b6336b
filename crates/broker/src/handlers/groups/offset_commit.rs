//! OffsetCommit: commits offsets of a group, or of a consumer without one.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{OffsetCommit, OffsetCommitPartition};
use ottla_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse, StrBytes};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, TopicId};

use super::commits;
use super::topics::{OffsetResults, TopicRef};

/// First version with topic ids.
const FIRST_WITH_TOPIC_IDS: i16 = 10;

pub(crate) fn handle(
    call: RequestContext<'_>,
    OffsetCommitRequest(request): OffsetCommitRequest,
) -> Reply {
    let version = call.version();
    let by_id = version >= FIRST_WITH_TOPIC_IDS;
    let group_id = request.group_id.to_string();
    let (access, allowed) = call.authorize(Operation::Read, AclResource::Group(&group_id));
    let image = call.metadata_image();
    let mut results = OffsetResults::default();
    let mut topics = Vec::new();
    for topic in request.topics {
        let named = TopicRef::new(by_id, topic.name.as_str(), TopicId(topic.topic_id));
        if allowed {
            let requested = topic.partitions.into_iter().map(partition);
            topics.extend(commits::committable_topic(
                call,
                &image,
                &named,
                requested,
                &mut results,
            ));
        } else {
            reject_all(&named, &topic, &mut results);
        }
    }
    if topics.is_empty() {
        return access.now(response(results));
    }
    let requested = topics.clone();
    let input = GroupInput::OffsetCommit(OffsetCommit {
        version,
        group_id: group_id.clone(),
        generation: request.generation_id_or_member_epoch,
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.map(|id| id.to_string()),
        transaction: None,
        retention_time_ms: request.retention_time_ms,
        topics,
        is_memory_full: call.broker.groups.coordinators.is_memory_full(),
    });
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::OffsetCommit(result) => Some(result),
            _ => None,
        });
    access.later(async move {
        match decision.await {
            Ok(Ok(committed)) => commits::add_committed(committed, by_id, &mut results),
            Ok(Err(code)) | Err(code) => {
                commits::add_error(requested, code, by_id, &mut results);
            }
        }
        response(results)
    })
}

fn reject_all(named: &TopicRef, topic: &OffsetCommitRequestTopic, results: &mut OffsetResults) {
    for partition in &topic.partitions {
        let code = ErrorCode::GroupAuthorizationFailed;
        results.add(named, partition.partition_index, code);
    }
}

fn partition(requested: OffsetCommitRequestPartition) -> OffsetCommitPartition {
    OffsetCommitPartition {
        partition: requested.partition_index,
        offset: Offset(requested.committed_offset),
        leader_epoch: LeaderEpoch(requested.committed_leader_epoch),
        metadata: requested.committed_metadata.map(|text| text.to_string()),
    }
}

fn response(results: OffsetResults) -> OffsetCommitResponse {
    let topics = results.into_topics().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(number, code)| {
            OffsetCommitResponsePartition::default()
                .with_partition_index(number)
                .with_error_code(code.code())
        });
        let answer = OffsetCommitResponseTopic::default().with_partitions(partitions.collect());
        match topic {
            TopicRef::Name(name) => answer.with_name(StrBytes::from_string(name).into()),
            TopicRef::Id(id) => answer.with_topic_id(id.0),
        }
    });
    OffsetCommitResponse::default().with_topics(topics.collect())
}
