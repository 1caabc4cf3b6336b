//! ShareGroupDescribe: the members of share groups, and their partitions.

use std::future::Future;
use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::common::assignment::group_by_key;
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{DescribeShareGroup, GroupRejection};
use ottla_group_coordinator::state::{ModernGroupView, ShareGroup};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use ottla_protocol::messages::{
    GroupId, ShareGroupDescribeRequest, ShareGroupDescribeResponse, StrBytes,
};

use crate::handlers::groups::modern::{ServedProtocol, check_described_topics, text};

pub(crate) fn handle(call: RequestContext<'_>, request: ShareGroupDescribeRequest) -> Reply {
    let (access, groups) = call.authorize_each(request.group_ids, |group_id| {
        find_group(call, group_id, request.include_authorized_operations)
    });
    let (group_ids, answers): (Vec<_>, Vec<_>) = groups.unzip();
    let (_, visible) = call.visible(Operation::Describe);
    let metadata_cache = Arc::clone(&call.broker.metadata_cache);
    access.later(async move {
        let answers = join_all(answers).await;
        let image = metadata_cache.current();
        let groups = group_ids
            .into_iter()
            .zip(answers)
            .map(|(group_id, answer)| {
                let group = answer.and_then(|(group, operations)| {
                    let group = description(&group, &image);
                    let topics = group
                        .members
                        .iter()
                        .flat_map(|it| &it.assignment.topic_partitions);
                    check_described_topics(topics.map(|it| it.topic_name.as_str()), &visible)?;
                    Ok(group.with_authorized_operations(operations))
                });
                group.unwrap_or_else(rejected).with_group_id(group_id)
            });
        ShareGroupDescribeResponse::default().with_groups(groups.collect())
    })
}

/// With the client's operations, if it wants them.
pub(super) fn find_group(
    call: RequestContext<'_>,
    group_id: &GroupId,
    with_operations: bool,
) -> impl Future<Output = Result<(Box<ShareGroup>, i32), GroupRejection>> + Send + use<> {
    let input = GroupInput::DescribeShareGroup(DescribeShareGroup {
        group_id: group_id.to_string(),
    });
    ServedProtocol::Share.describe(
        call,
        (group_id, with_operations),
        input,
        |reply| match reply {
            Decision::DescribeShareGroup(result) => Some(result),
            _ => None,
        },
    )
}

fn description(group: &ShareGroup, image: &MetadataImage) -> DescribedGroup {
    let members = group.members().iter().map(|(member_id, member)| {
        let current = group.current(member_id);
        let assigned = group_by_key(current.assigned.keys()).into_iter();
        let assigned = assigned.filter_map(|(id, partitions)| {
            let topic = TopicPartitions::default().with_topic_id(id.0);
            let name = text(&image.topic_by_id(id)?.name);
            Some(
                topic
                    .with_topic_name(name.into())
                    .with_partitions(partitions),
            )
        });
        let topics = member.subscription.topics.iter().map(|it| text(it).into());
        Member::default()
            .with_member_id(text(member_id))
            .with_rack_id(member.rack.as_deref().map(text))
            .with_member_epoch(current.epoch)
            .with_client_id(text(&member.client_id))
            .with_client_host(text(&member.client_host))
            .with_subscribed_topic_names(topics.collect())
            .with_assignment(Assignment::default().with_topic_partitions(assigned.collect()))
    });
    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state_name()))
        .with_group_epoch(group.epoch())
        .with_assignment_epoch(group.target_epoch())
        .with_assignor_name(StrBytes::from_static_str("simple"))
        .with_members(members.collect())
}

fn rejected(rejection: GroupRejection) -> DescribedGroup {
    DescribedGroup::default()
        .with_error_code(rejection.error.code())
        .with_error_message(rejection.message.map(StrBytes::from_string))
}
