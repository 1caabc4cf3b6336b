//! OffsetDelete: deletes committed offsets of topics that no member of the group is subscribed to.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    OffsetDelete, OffsetDeleteTopic, OffsetDeleteTopicResult,
};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::offset_delete_request::OffsetDeleteRequestTopic;
use ottla_protocol::messages::offset_delete_response::{
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use ottla_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse, StrBytes};

use super::topics::{OffsetResults, TopicRef};

pub(crate) fn handle(call: RequestContext<'_>, request: OffsetDeleteRequest) -> Reply {
    let group_id = request.group_id.to_string();
    let (access, allowed) = call.authorize(Operation::Delete, AclResource::Group(&group_id));
    if !allowed {
        return access.now(rejected(ErrorCode::GroupAuthorizationFailed));
    }
    let image = call.metadata_image();
    let mut results = OffsetResults::default();
    let mut topics = Vec::new();
    for topic in request.topics {
        let partitions = existing_partitions(call, &image, &topic, &mut results);
        if !partitions.is_empty() {
            let name = topic.name.to_string();
            topics.push(OffsetDeleteTopic { name, partitions });
        }
    }
    // Sent even without any topic left: the response to a missing group depends on it.
    let input = GroupInput::OffsetDelete(OffsetDelete {
        group_id: group_id.clone(),
        topics,
    });
    let decision = call
        .broker
        .groups
        .coordinators
        .submit(&group_id, input, |reply| match reply {
            Decision::OffsetDelete(result) => Some(result),
            _ => None,
        });
    access.later(async move {
        match decision.await {
            Ok(Ok(deleted)) => {
                deleted
                    .into_iter()
                    .for_each(|topic| add_results(topic, &mut results));
                response(results)
            }
            Ok(Err(code)) | Err(code) => rejected(code),
        }
    })
}

/// The partitions to delete offsets of; the others have their result.
fn existing_partitions(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &OffsetDeleteRequestTopic,
    results: &mut OffsetResults,
) -> Vec<i32> {
    let named = TopicRef::Name(topic.name.to_string());
    let found = named.find(call, image, Operation::Read);
    let numbers = topic.partitions.iter().map(|one| one.partition_index);
    let exists = |number: &i32| {
        let exists = found.map(|found| found.partition(*number).is_some());
        let code = match exists {
            Ok(true) => return true,
            Ok(false) => ErrorCode::UnknownTopicOrPartition,
            Err(code) => code,
        };
        results.add(&named, *number, code);
        false
    };
    numbers.filter(exists).collect()
}

fn add_results(topic: OffsetDeleteTopicResult, results: &mut OffsetResults) {
    let named = TopicRef::Name(topic.name);
    for one in topic.partitions {
        results.add(&named, one.partition, one.error);
    }
}

fn response(results: OffsetResults) -> OffsetDeleteResponse {
    let topics = results.into_topics().map(|(topic, partitions)| {
        let TopicRef::Name(name) = topic else {
            unreachable!("requests name topics")
        };
        let partitions = partitions.into_iter().map(|(number, code)| {
            OffsetDeleteResponsePartition::default()
                .with_partition_index(number)
                .with_error_code(code.code())
        });
        OffsetDeleteResponseTopic::default()
            .with_name(StrBytes::from_string(name).into())
            .with_partitions(partitions.collect())
    });
    OffsetDeleteResponse::default().with_topics(topics.collect())
}

fn rejected(code: ErrorCode) -> OffsetDeleteResponse {
    OffsetDeleteResponse::default().with_error_code(code.code())
}
