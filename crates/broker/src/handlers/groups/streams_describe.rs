//! StreamsGroupDescribe: the topologies of streams groups, their members and their tasks.

use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::{Reply, VisibleResources};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::common::assignment::{TasksByRole, group_by_key};
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    DescribeStreamsGroup, DescribedStreamsGroup, GroupRejection,
};
use ottla_group_coordinator::state::ModernGroupView;
use ottla_group_coordinator::topology::InternalTopic;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::streams_group_describe::{
    Assignment, DescribedGroup, Member, Subtopology, TopicInfo, Topology,
};
use ottla_protocol::messages::{
    StrBytes, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};

use super::modern::{ServedProtocol, text};
use super::streams_wire::{topics_of, write_endpoint, write_offsets, write_pairs, write_tasks};

const ASSIGNOR: &str = "sticky";
/// The statuses of the description of the processors (KIP-1331).
const DESCRIPTION_NOT_REQUESTED: i8 = 0;
const DESCRIPTION_NOT_STORED: i8 = 1;
const DESCRIPTION_AVAILABLE: i8 = 3;

pub(crate) fn handle(call: RequestContext<'_>, request: StreamsGroupDescribeRequest) -> Reply {
    let (access, groups) = call.authorize_each(request.group_ids, |group_id| {
        let input = GroupInput::DescribeStreamsGroup(DescribeStreamsGroup {
            group_id: group_id.to_string(),
        });
        let asked = (group_id, request.include_authorized_operations);
        ServedProtocol::Streams.describe(call, asked, input, |reply| match reply {
            Decision::DescribeStreamsGroup(result) => Some(result),
            _ => None,
        })
    });
    let (group_ids, answers): (Vec<_>, Vec<_>) = groups.unzip();
    let (_, visible) = call.visible(Operation::Describe);
    let (broker, is_requested) = (
        Arc::clone(call.broker),
        request.include_topology_description,
    );
    access.later(async move {
        let answers = group_ids.into_iter().zip(join_all(answers).await);
        let groups = answers.map(|(group_id, answer)| {
            let group = answer.and_then(|(described, authorized_operations)| {
                check_topics(&described, &visible)?;
                let topology_description =
                    is_requested.then(|| broker.groups.topology_descriptions.get(&group_id));
                let topology_description_status = match topology_description {
                    None => DESCRIPTION_NOT_REQUESTED,
                    Some(None) => DESCRIPTION_NOT_STORED,
                    Some(Some(_)) => DESCRIPTION_AVAILABLE,
                };
                Ok(DescribedGroup {
                    authorized_operations,
                    topology_description: topology_description.flatten(),
                    topology_description_status,
                    ..description(&described)
                })
            });
            DescribedGroup {
                group_id,
                ..group.unwrap_or_else(rejected)
            }
        });
        StreamsGroupDescribeResponse {
            groups: groups.collect(),
            ..Default::default()
        }
    })
}

fn check_topics(
    described: &DescribedStreamsGroup,
    visible: &VisibleResources,
) -> Result<(), GroupRejection> {
    let mut topics = described
        .group
        .topology()
        .into_iter()
        .flat_map(|it| topics_of(it));
    if topics.all(|name| visible.contain(AclResource::Topic(name))) {
        return Ok(());
    }
    let message = "The described group uses topics that the client is not authorized to describe.";
    Err(GroupRejection::new(
        ErrorCode::TopicAuthorizationFailed,
        message,
    ))
}

fn description(described: &DescribedStreamsGroup) -> DescribedGroup {
    let group = &*described.group;
    DescribedGroup {
        group_state: StrBytes::from_static_str(group.state_name()),
        group_epoch: group.epoch(),
        assignment_epoch: group.target_epoch(),
        topology: topology(described),
        members: members(described),
        assignor_name: Some(StrBytes::from_static_str(ASSIGNOR)),
        ..Default::default()
    }
}

/// With the partition counts of its internal topics once the group is ready; before, as it was sent.
fn topology(described: &DescribedStreamsGroup) -> Option<Topology> {
    let declared = described.group.topology()?;
    let subtopologies = declared.subtopologies.iter().map(|it| {
        let configured = described
            .configured
            .as_ref()
            .and_then(|all| all.subtopology(&it.id));
        let (changelogs, repartitioned) = match configured {
            Some(it) => (&it.state_changelog_topics, &it.repartition_source_topics),
            None => (&it.state_changelog_topics, &it.repartition_source_topics),
        };
        Subtopology {
            subtopology_id: text(&it.id),
            source_topics: sorted_names(&it.source_topics),
            repartition_sink_topics: sorted_names(&it.repartition_sink_topics),
            state_changelog_topics: sorted_topics(changelogs),
            repartition_source_topics: sorted_topics(repartitioned),
            ..Default::default()
        }
    });
    let mut subtopologies: Vec<_> = subtopologies.collect();
    subtopologies.sort_by(|one, next| one.subtopology_id.cmp(&next.subtopology_id));
    Some(Topology {
        epoch: declared.epoch,
        subtopologies: Some(subtopologies),
        ..Default::default()
    })
}

fn sorted_names(names: &[String]) -> Vec<StrBytes> {
    let mut names: Vec<_> = names.iter().map(|it| text(it)).collect();
    names.sort();
    names
}

fn sorted_topics(topics: &[InternalTopic]) -> Vec<TopicInfo> {
    let topics = topics.iter().map(|topic| TopicInfo {
        name: text(&topic.name),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        topic_configs: write_pairs(topic.configs.iter().map(|(key, value)| (key, value))),
        ..Default::default()
    });
    let mut topics: Vec<_> = topics.collect();
    topics.sort_by(|one, next| one.name.cmp(&next.name));
    topics
}

fn members(described: &DescribedStreamsGroup) -> Vec<Member> {
    let group = &*described.group;
    let members = group.members().iter().map(|(member_id, member)| {
        let current = group.current(member_id);
        let target = group
            .targets()
            .get(member_id)
            .into_iter()
            .flat_map(|it| it.iter());
        let reported = described
            .task_offsets
            .get(member_id)
            .cloned()
            .unwrap_or_default();
        Member {
            member_id: text(member_id),
            member_epoch: current.epoch,
            instance_id: member.instance_id.as_deref().map(text),
            rack_id: member.rack.as_deref().map(text),
            client_id: text(&member.client_id),
            client_host: text(&member.client_host),
            topology_epoch: member.details.topology_epoch,
            process_id: text(&member.details.process_id),
            user_endpoint: member.details.endpoint.as_ref().map(write_endpoint),
            client_tags: write_pairs(&member.details.client_tags),
            task_offsets: write_offsets(&*reported.offsets),
            task_end_offsets: write_offsets(&*reported.end_offsets),
            assignment: assignment(&current.assigned.keys().collect()),
            target_assignment: assignment(&target.collect()),
            ..Default::default()
        }
    });
    members.collect()
}

fn assignment(tasks: &TasksByRole) -> Assignment {
    Assignment {
        active_tasks: write_tasks(group_by_key(&tasks.active)),
        standby_tasks: write_tasks(group_by_key(&tasks.standby)),
        warmup_tasks: write_tasks(group_by_key(&tasks.warmup)),
        ..Default::default()
    }
}

fn rejected(rejection: GroupRejection) -> DescribedGroup {
    DescribedGroup {
        error_code: rejection.error.code(),
        error_message: rejection.message.map(StrBytes::from_string),
        ..Default::default()
    }
}
