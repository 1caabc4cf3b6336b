//! ConsumerGroupDescribe: the members of consumer groups, what they have and what they are to get.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::{Reply, VisibleResources};
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::common::assignment::{TopicIdPartition, group_by_key};
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    DescribeConsumerGroup, DescribedConsumerGroup, GroupRejection,
};
use ottla_group_coordinator::state::{ConsumerGroup, ModernGroupView};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use ottla_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, StrBytes,
};

use super::modern::{ServedProtocol, check_described_topics, text};

/// First version that tells classic members from others.
const FIRST_WITH_MEMBER_TYPE: i16 = 1;

pub(crate) fn handle(call: RequestContext<'_>, request: ConsumerGroupDescribeRequest) -> Reply {
    let (access, groups) = call.authorize_each(request.group_ids, |group_id| {
        let input = GroupInput::DescribeConsumerGroup(DescribeConsumerGroup {
            group_id: group_id.to_string(),
        });
        let asked = (group_id, request.include_authorized_operations);
        ServedProtocol::Consumer.describe(call, asked, input, |reply| match reply {
            Decision::DescribeConsumerGroup(result) => Some(result),
            _ => None,
        })
    });
    let (group_ids, answers): (Vec<_>, Vec<_>) = groups.unzip();
    let (_, visible) = call.visible(Operation::Describe);
    let (metadata_cache, version) = (Arc::clone(&call.broker.metadata_cache), call.version());
    access.later(async move {
        let answers = join_all(answers).await;
        let image = metadata_cache.current();
        let groups = group_ids
            .into_iter()
            .zip(answers)
            .map(|(group_id, answer)| {
                let group = answer.and_then(|(described, operations)| {
                    let group = description(&described, &image, version);
                    check_topics(&group, &visible)?;
                    Ok(group.with_authorized_operations(operations))
                });
                group.unwrap_or_else(rejected).with_group_id(group_id)
            });
        ConsumerGroupDescribeResponse::default().with_groups(groups.collect())
    })
}

fn description(
    described: &DescribedConsumerGroup,
    image: &MetadataImage,
    version: i16,
) -> DescribedGroup {
    let group = &*described.group;
    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(group.state_name()))
        .with_group_epoch(group.epoch())
        .with_assignment_epoch(group.target_epoch())
        .with_assignor_name(StrBytes::from_static_str(described.assignor.name()))
        .with_members(members(group, image, version))
}

/// A member's assignment includes what it is revoking: it may still consume that.
fn members(group: &ConsumerGroup, image: &MetadataImage, version: i16) -> Vec<Member> {
    let members = group.members().iter().map(|(member_id, member)| {
        let current = group.current(member_id);
        let target = group
            .targets()
            .get(member_id)
            .into_iter()
            .flat_map(|it| it.iter());
        let topics = member.subscription.topics.iter().map(|it| text(it).into());
        let member_type = if version >= FIRST_WITH_MEMBER_TYPE {
            i8::from(member.details.classic.is_none())
        } else {
            -1
        };
        Member::default()
            .with_member_id(text(member_id))
            .with_instance_id(member.instance_id.as_deref().map(text))
            .with_rack_id(member.rack.as_deref().map(text))
            .with_member_epoch(current.epoch)
            .with_client_id(text(&member.client_id))
            .with_client_host(text(&member.client_host))
            .with_subscribed_topic_names(topics.collect())
            .with_subscribed_topic_regex(Some(text(&member.subscription.pattern)))
            .with_assignment(assignment(current.held().collect::<BTreeSet<_>>(), image))
            .with_target_assignment(assignment(target, image))
            .with_member_type(member_type)
    });
    members.collect()
}

/// Topics that were deleted are left out.
fn assignment<'a>(
    sorted: impl IntoIterator<Item = &'a TopicIdPartition>,
    image: &MetadataImage,
) -> Assignment {
    let topics = group_by_key(sorted)
        .into_iter()
        .filter_map(|(id, partitions)| {
            let name = text(&image.topic_by_id(id)?.name);
            let topic = TopicPartitions::default().with_topic_id(id.0);
            Some(
                topic
                    .with_topic_name(name.into())
                    .with_partitions(partitions),
            )
        });
    Assignment::default().with_topic_partitions(topics.collect())
}

fn check_topics(group: &DescribedGroup, visible: &VisibleResources) -> Result<(), GroupRejection> {
    let members = group.members.iter();
    let assignments = members.flat_map(|it| [&it.assignment, &it.target_assignment]);
    let topics = assignments.flat_map(|it| &it.topic_partitions);
    check_described_topics(topics.map(|it| it.topic_name.as_str()), visible)
}

fn rejected(rejection: GroupRejection) -> DescribedGroup {
    DescribedGroup::default()
        .with_error_code(rejection.error.code())
        .with_error_message(rejection.message.map(StrBytes::from_string))
}
