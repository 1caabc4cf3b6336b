//! Describing share groups (KIP-932), and reading, setting and deleting their start offsets.

use std::collections::BTreeMap;

use ottla_protocol::Offset;
use ottla_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ottla_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use ottla_protocol::messages::share_offsets::ShareOffsetsGroupQuery;
use ottla_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, GroupId, ShareGroupDescribeRequest,
    ShareGroupDescribeResponse, TopicName,
};

use super::coordinators::{ANY_VERSION, check};
use super::group_offsets::{by_topic, outcomes, partition_outcome};
use super::groups::missing_from_response;
use super::{Admin, GroupDescription, GroupEpochs, GroupMember, MemberProgress};
use crate::client::PerPartition;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

/// The [`GroupDescription::group_type`] of share groups.
pub const SHARE_GROUP: &str = "share";

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ShareOffset {
    /// All records before it are finished; `None` before the first fetch.
    pub start: Option<Offset>,
    /// The records that are not finished, if the broker knows.
    pub lag: Option<i64>,
}

impl Admin<'_> {
    pub(super) async fn describe_share_group(
        &self,
        group: &str,
    ) -> Result<GroupDescription, ClientError> {
        let build = |_| {
            ShareGroupDescribeRequest::default().with_group_ids(vec![GroupId(str_bytes(group))])
        };
        let code =
            |it: &ShareGroupDescribeResponse| it.groups.first().map_or(0, |it| it.error_code);
        let (coordinator, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        let described = response.groups.first();
        let described =
            described.ok_or_else(|| missing_from_response("ShareGroupDescribe", group))?;
        check(
            group,
            described.error_code,
            described.error_message.as_deref(),
        )?;
        let members = described.members.iter().map(|member| {
            let topics = member.assignment.topic_partitions.iter();
            let mut assigned: Vec<_> = topics
                .flat_map(|it| {
                    it.partitions
                        .iter()
                        .map(|number| TopicPartition::new(it.topic_name.as_str(), *number))
                })
                .collect();
            assigned.sort();
            GroupMember {
                id: member.member_id.to_string(),
                instance_id: None,
                client_id: member.client_id.to_string(),
                host: member.client_host.to_string(),
                progress: Some(MemberProgress {
                    epoch: member.member_epoch,
                    target: assigned.clone(),
                    ..MemberProgress::default()
                }),
                assigned,
            }
        });
        Ok(GroupDescription {
            id: group.to_owned(),
            group_type: SHARE_GROUP,
            state: described.group_state.to_string(),
            protocol_type: SHARE_GROUP.to_owned(),
            protocol: described.assignor_name.to_string(),
            epochs: Some(GroupEpochs {
                group: described.group_epoch,
                target: described.assignment_epoch,
            }),
            coordinator,
            members: members.collect(),
        })
    }

    /// All start offsets of a share group.
    pub async fn share_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, ShareOffset>, ClientError> {
        let build = |_| DescribeShareGroupOffsetsRequest {
            groups: vec![ShareOffsetsGroupQuery {
                group_id: GroupId(str_bytes(group)),
                topics: None,
                ..Default::default()
            }],
            ..Default::default()
        };
        let code = |it: &DescribeShareGroupOffsetsResponse| {
            it.groups.first().map_or(0, |it| it.error_code)
        };
        let (_, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        check(group, code(&response), None)?;
        let mut offsets = BTreeMap::new();
        for topic in response.groups.iter().flat_map(|it| &it.topics) {
            for found in &topic.partitions {
                let partition =
                    TopicPartition::new(topic.topic_name.as_str(), found.partition_index);
                partition_outcome(&partition, found.error_code)?;
                let start = (found.start_offset >= 0).then_some(Offset(found.start_offset));
                let lag = (found.lag >= 0).then_some(found.lag);
                offsets.insert(partition, ShareOffset { start, lag });
            }
        }
        Ok(offsets)
    }

    /// Sets start offsets of a share group without members, which forgets all deliveries in these partitions.
    pub async fn set_share_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<PerPartition<()>, ClientError> {
        let partition = |(number, offset): (i32, &Offset)| {
            AlterShareGroupOffsetsRequestPartition::default()
                .with_partition_index(number)
                .with_start_offset(offset.0)
        };
        let build = |_| {
            let topics = by_topic(offsets.iter())
                .into_iter()
                .map(|(name, partitions)| {
                    AlterShareGroupOffsetsRequestTopic::default()
                        .with_topic_name(TopicName(str_bytes(name)))
                        .with_partitions(partitions.into_iter().map(partition).collect())
                });
            AlterShareGroupOffsetsRequest::default()
                .with_group_id(GroupId(str_bytes(group)))
                .with_topics(topics.collect())
        };
        let code = |it: &AlterShareGroupOffsetsResponse| it.error_code;
        let (_, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        check(
            group,
            response.error_code,
            response.error_message.as_deref(),
        )?;
        Ok(outcomes(response.responses.iter().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|it| (topic.topic_name.as_str(), it.partition_index, it.error_code))
        })))
    }

    /// Deletes the start offsets of a share group without members in all partitions of the topics of `partitions`.
    pub async fn delete_share_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<PerPartition<()>, ClientError> {
        let topics = by_topic(partitions.iter().map(|it| (it, ())));
        let build = |_| {
            let named = topics.keys().map(|name| {
                DeleteShareGroupOffsetsRequestTopic::default()
                    .with_topic_name(TopicName(str_bytes(name)))
            });
            DeleteShareGroupOffsetsRequest::default()
                .with_group_id(GroupId(str_bytes(group)))
                .with_topics(named.collect())
        };
        let code = |it: &DeleteShareGroupOffsetsResponse| it.error_code;
        let (_, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        check(
            group,
            response.error_code,
            response.error_message.as_deref(),
        )?;
        Ok(outcomes(response.responses.iter().flat_map(|topic| {
            let numbers = topics.get(topic.topic_name.as_str()).into_iter().flatten();
            numbers.map(|(number, ())| (topic.topic_name.as_str(), *number, topic.error_code))
        })))
    }
}
