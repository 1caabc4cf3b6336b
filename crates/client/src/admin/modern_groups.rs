//! Describing consumer groups (KIP-848) and streams groups (KIP-1071), in the terms of classic ones where they fit.

use std::collections::BTreeMap;

use ottla_protocol::messages::consumer_group_describe_response::Assignment;
use ottla_protocol::messages::streams_group_describe::{self as streams, TaskIds};
use ottla_protocol::messages::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId,
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse,
};

use super::coordinators::{ANY_VERSION, check};
use super::groups::missing_from_response;
use super::{Admin, GroupDescription, GroupMember};
use crate::client::IfMissing;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::{StrBytes, str_bytes};

/// The member type of a classic member in a consumer group.
const CLASSIC_MEMBER: i8 = 0;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct GroupEpochs {
    /// Rises with everything that calls for a new assignment.
    pub group: i32,
    /// The group epoch for which the target assignment was computed.
    pub target: i32,
}

/// How far a member of a consumer or streams group has come towards its target.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct MemberProgress {
    /// The target epoch that it has reached; −2 while a static member is away.
    pub epoch: i32,
    /// Whether it still uses the classic protocol.
    pub is_classic: bool,
    /// The partitions that it is to have.
    pub target: Vec<TopicPartition>,
    /// In a streams group: its tasks, named as Kafka Streams does, such as `0_3`.
    pub active_tasks: Vec<String>,
    pub standby_tasks: Vec<String>,
}

impl Admin<'_> {
    pub(super) async fn describe_consumer_group(
        &self,
        group: &str,
    ) -> Result<GroupDescription, ClientError> {
        let build = |_| {
            ConsumerGroupDescribeRequest::default().with_group_ids(vec![GroupId(str_bytes(group))])
        };
        let code =
            |it: &ConsumerGroupDescribeResponse| it.groups.first().map_or(0, |it| it.error_code);
        let (coordinator, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        let described = response.groups.into_iter().next();
        let described =
            described.ok_or_else(|| missing_from_response("ConsumerGroupDescribe", group))?;
        check(
            group,
            described.error_code,
            described.error_message.as_deref(),
        )?;
        let members = described.members.iter().map(|member| GroupMember {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(StrBytes::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            assigned: partitions(&member.assignment),
            progress: Some(MemberProgress {
                epoch: member.member_epoch,
                is_classic: member.member_type == CLASSIC_MEMBER,
                target: partitions(&member.target_assignment),
                ..MemberProgress::default()
            }),
        });
        Ok(GroupDescription {
            id: group.to_owned(),
            group_type: "consumer",
            state: described.group_state.to_string(),
            protocol_type: "consumer".to_owned(),
            protocol: described.assignor_name.to_string(),
            epochs: Some(GroupEpochs {
                group: described.group_epoch,
                target: described.assignment_epoch,
            }),
            coordinator,
            members: members.collect(),
        })
    }

    pub(super) async fn describe_streams_group(
        &self,
        group: &str,
    ) -> Result<GroupDescription, ClientError> {
        let build = |_| StreamsGroupDescribeRequest {
            group_ids: vec![GroupId(str_bytes(group))],
            ..Default::default()
        };
        let code =
            |it: &StreamsGroupDescribeResponse| it.groups.first().map_or(0, |it| it.error_code);
        let (coordinator, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        let described = response.groups.into_iter().next();
        let described =
            described.ok_or_else(|| missing_from_response("StreamsGroupDescribe", group))?;
        check(
            group,
            described.error_code,
            described.error_message.as_deref(),
        )?;
        let inputs = self.inputs(described.topology.as_ref()).await?;
        let members = described.members.iter().map(|member| GroupMember {
            id: member.member_id.to_string(),
            instance_id: member.instance_id.as_ref().map(StrBytes::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            assigned: inputs.read_by(&member.assignment.active_tasks),
            progress: Some(MemberProgress {
                epoch: member.member_epoch,
                is_classic: member.is_classic,
                target: inputs.read_by(&member.target_assignment.active_tasks),
                active_tasks: task_names(&member.assignment.active_tasks),
                standby_tasks: task_names(&member.assignment.standby_tasks),
            }),
        });
        Ok(GroupDescription {
            id: group.to_owned(),
            group_type: "streams",
            state: described.group_state.to_string(),
            protocol_type: "streams".to_owned(),
            protocol: described
                .assignor_name
                .as_deref()
                .unwrap_or_default()
                .to_owned(),
            epochs: Some(GroupEpochs {
                group: described.group_epoch,
                target: described.assignment_epoch,
            }),
            coordinator,
            members: members.collect(),
        })
    }

    /// Topics that do not exist have no partitions.
    async fn inputs(
        &self,
        topology: Option<&streams::Topology>,
    ) -> Result<SubtopologyInputs, ClientError> {
        let subtopologies = topology
            .iter()
            .flat_map(|it| it.subtopologies.iter().flatten());
        let named: Vec<(&str, &str)> = subtopologies
            .flat_map(|it| {
                let repartitioned = it.repartition_source_topics.iter().map(|topic| &topic.name);
                let names = it.source_topics.iter().chain(repartitioned);
                names.map(|name| (it.subtopology_id.as_str(), name.as_str()))
            })
            .collect();
        let names: Vec<&str> = named.iter().map(|(_, name)| *name).collect();
        let refresh = |_| self.client.refresh_metadata(&names, IfMissing::Fail);
        self.client.retry(refresh).await?;
        let view = self.client.view();
        let mut inputs = SubtopologyInputs::default();
        for (id, name) in named {
            let count = view.topics.get(name).map_or(0, |it| it.partitions.len());
            inputs
                .0
                .entry(id.to_owned())
                .or_default()
                .push((name.to_owned(), count));
        }
        Ok(inputs)
    }
}

/// The topics that each subtopology reads, with their partition counts.
#[derive(Default)]
struct SubtopologyInputs(BTreeMap<String, Vec<(String, usize)>>);

impl SubtopologyInputs {
    /// A task reads the partition with its number of each topic that has one.
    fn read_by(&self, tasks: &[TaskIds]) -> Vec<TopicPartition> {
        let mut read = Vec::new();
        for tasks in tasks {
            for (topic, count) in self
                .0
                .get(tasks.subtopology_id.as_str())
                .into_iter()
                .flatten()
            {
                let numbers = tasks.partitions.iter();
                let numbers =
                    numbers.filter(|it| usize::try_from(**it).is_ok_and(|it| it < *count));
                read.extend(numbers.map(|number| TopicPartition::new(topic.as_str(), *number)));
            }
        }
        read.sort();
        read
    }
}

fn partitions(assignment: &Assignment) -> Vec<TopicPartition> {
    let topics = assignment.topic_partitions.iter();
    let mut partitions: Vec<_> = topics
        .flat_map(|it| {
            it.partitions
                .iter()
                .map(|number| TopicPartition::new(it.topic_name.as_str(), *number))
        })
        .collect();
    partitions.sort();
    partitions
}

fn task_names(tasks: &[TaskIds]) -> Vec<String> {
    let tasks = tasks.iter();
    tasks
        .flat_map(|it| {
            it.partitions
                .iter()
                .map(|number| format!("{}_{number}", it.subtopology_id))
        })
        .collect()
}
