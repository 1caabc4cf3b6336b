//! Listing, describing and deleting groups.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use futures::future::join_all;
use ottla_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use ottla_protocol::messages::{
    DeleteGroupsRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest, ListGroupsResponse,
    delete_groups_request,
};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::{Instant, sleep};

use super::coordinators::{ANY_VERSION, check, rejected, subject};
use super::{Admin, GroupEpochs, MemberProgress, assignment};
use crate::client::IfMissing;
use crate::cluster::BrokerNode;
use crate::error::{ClientError, ConnectionError};
use crate::limits::GROUPS_IN_FLIGHT_MAX;
use crate::partition::TopicPartition;
use crate::wire::{StrBytes, str_bytes};

/// The first version of ListGroups that can filter by state.
const FIRST_WITH_STATES: i16 = 4;
/// State of a group that does not exist, before version 6 of DescribeGroups.
const DEAD: &str = "Dead";

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupListing {
    pub id: String,
    /// `consumer` for consumers; empty for a group that only stores offsets.
    pub protocol_type: String,
    /// Such as `Stable` or `Empty`; empty if the broker does not report it.
    pub state: String,
    /// Such as `classic`; empty if the broker does not report it.
    pub group_type: String,
    pub coordinator: NodeId,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupDescription {
    pub id: String,
    /// `classic`, `consumer`, `streams` or `share`.
    pub group_type: &'static str,
    /// Such as `Stable` or `Empty`.
    pub state: String,
    pub protocol_type: String,
    /// The protocol that the members have selected: for consumers the assignor.
    pub protocol: String,
    /// `None` for a classic group.
    pub epochs: Option<GroupEpochs>,
    pub coordinator: BrokerNode,
    pub members: Vec<GroupMember>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupMember {
    pub id: String,
    /// `group.instance.id`, which stays the same over restarts.
    pub instance_id: Option<String>,
    pub client_id: String,
    /// The address that it connects from.
    pub host: String,
    /// Empty if the member is not a consumer.
    pub assigned: Vec<TopicPartition>,
    /// `None` in a classic group.
    pub progress: Option<MemberProgress>,
}

impl Admin<'_> {
    /// Fails if [`list_groups`](Self::list_groups) may lack groups, because a broker lists only those that it coordinates. It
    /// passes if the caller may not see the topic of the offsets.
    pub async fn check_coordinators(&self) -> Result<(), ClientError> {
        const OFFSETS_TOPIC: &str = "__consumer_offsets";
        // An election takes a moment.
        const WAIT_MAX: Duration = Duration::from_secs(2);
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            let Ok(topic) = self.describe_topic(OFFSETS_TOPIC).await else {
                return Ok(());
            };
            let offline = topic
                .partitions
                .iter()
                .filter(|it| it.leader.is_none())
                .count();
            if offline == 0 {
                return Ok(());
            } else if Instant::now() >= deadline {
                let why = format!(
                    "{offline} of the {} partitions of {OFFSETS_TOPIC} have no leader, so their groups are missing: start \
                     the brokers that are down",
                    topic.partitions.len()
                );
                return Err(ClientError::rejected(
                    "the list of groups".to_owned(),
                    ErrorCode::CoordinatorNotAvailable,
                    Some(&why),
                ));
            }
            sleep(WAIT_MAX / 8).await;
        }
    }

    /// Lists the groups of all brokers, sorted by id; with `states` only groups in one of these states.
    pub async fn list_groups(&self, states: &[String]) -> Result<Vec<GroupListing>, ClientError> {
        let attempt = |_| async move {
            // Each broker lists only the groups that it coordinates.
            self.client.refresh_metadata(&[], IfMissing::Fail).await?;
            let nodes: Vec<NodeId> = self.client.view().brokers.keys().copied().collect();
            let responses = join_all(nodes.iter().map(|&node| self.list_on(node, states))).await;
            responses
                .into_iter()
                .collect::<Result<Vec<_>, ClientError>>()
        };
        let groups = self.client.retry(attempt).await?;
        let by_id = groups.into_iter().flatten();
        let by_id: BTreeMap<String, GroupListing> =
            by_id.map(|group| (group.id.clone(), group)).collect();
        Ok(by_id.into_values().collect())
    }

    /// The groups that one broker coordinates. It is asked only once.
    pub async fn list_on(
        &self,
        node: NodeId,
        states: &[String],
    ) -> Result<Vec<GroupListing>, ClientError> {
        let build = |version| match version {
            FIRST_WITH_STATES.. => ListGroupsRequest::default()
                .with_states_filter(states.iter().map(|state| str_bytes(state)).collect()),
            _ => ListGroupsRequest::default(),
        };
        let response: ListGroupsResponse = self.client.send_to_node(node, build).await?;
        let code = ErrorCode::from_code(response.error_code);
        if code.is_error() {
            let subject = format!("the groups of broker {node}");
            return Err(ClientError::rejected(subject, code, None));
        }
        let listed = response.groups.into_iter().map(|group| GroupListing {
            id: group.group_id.to_string(),
            protocol_type: group.protocol_type.to_string(),
            state: group.group_state.to_string(),
            group_type: group.group_type.to_string(),
            coordinator: node,
        });
        // Old brokers cannot filter and list all groups; a group without a reported state is kept.
        let wanted = |group: &GroupListing| {
            states.is_empty()
                || group.state.is_empty()
                || states
                    .iter()
                    .any(|state| state.eq_ignore_ascii_case(&group.state))
        };
        Ok(listed.filter(wanted).collect())
    }

    /// Describes groups. Results are in the order of `groups`.
    pub async fn describe_groups(
        &self,
        groups: &[&str],
    ) -> Vec<Result<GroupDescription, ClientError>> {
        let described = (0..groups.len()).map(|index| self.describe_group(groups[index]));
        futures::stream::iter(described)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await
    }

    /// Describes a group of any type. One that does not exist fails with `GROUP_ID_NOT_FOUND`, also on old brokers.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let mut found = self.describe_classic_group(group).await;
        if is_missing(&found) {
            let mut other = self.describe_consumer_group(group).await;
            if is_missing(&other) {
                other = self.describe_streams_group(group).await;
            }
            if is_missing(&other) {
                other = self.describe_share_group(group).await;
            }
            // A group that changes its type in between is missed by all.
            found = if is_missing(&other) {
                self.describe_classic_group(group).await
            } else {
                other
            };
        }
        let mut described = found?;
        let members = &mut described.members;
        members.sort_by(|one, other| (&one.client_id, &one.id).cmp(&(&other.client_id, &other.id)));
        Ok(described)
    }

    async fn describe_classic_group(&self, group: &str) -> Result<GroupDescription, ClientError> {
        let build =
            |_| DescribeGroupsRequest::default().with_groups(vec![GroupId(str_bytes(group))]);
        let code = |response: &ottla_protocol::messages::DescribeGroupsResponse| {
            response.groups.first().map_or(0, |group| group.error_code)
        };
        let (coordinator, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        let described = response.groups.into_iter().next();
        let described = described.ok_or_else(|| missing_from_response("DescribeGroups", group))?;
        description(group, coordinator, described)
    }

    /// Deletes groups and their offsets. Results are in the order of `groups`.
    pub async fn delete_groups(&self, groups: &[&str]) -> Vec<Result<(), ClientError>> {
        let deleted = groups.iter().map(|group| self.delete_group(group));
        futures::stream::iter(deleted)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await
    }

    pub async fn delete_group(&self, group: &str) -> Result<(), ClientError> {
        let build = |_| {
            let named = vec![GroupId(str_bytes(group))];
            DeleteGroupsRequest::from(
                delete_groups_request::DeleteGroupsRequest::default().with_groups_names(named),
            )
        };
        let code = |response: &ottla_protocol::messages::DeleteGroupsResponse| {
            response
                .results
                .first()
                .map_or(0, |result| result.error_code)
        };
        let (_, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        let result = response.results.first();
        let result = result.ok_or_else(|| missing_from_response("DeleteGroups", group))?;
        check(
            group,
            result.error_code,
            result.error_message.as_ref().map(|text| text.as_str()),
        )
    }
}

fn description(
    group: &str,
    coordinator: BrokerNode,
    described: DescribedGroup,
) -> Result<GroupDescription, ClientError> {
    let detail = described.error_message.as_ref().map(|text| text.as_str());
    check(group, described.error_code, detail)?;
    if described.group_state.as_str() == DEAD {
        return Err(rejected(group, ErrorCode::GroupIdNotFound, None));
    }
    let is_of_consumers = described.protocol_type.as_str() == assignment::PROTOCOL_TYPE;
    let members: Vec<GroupMember> = described
        .members
        .iter()
        .map(|described| member(described, is_of_consumers))
        .collect();
    Ok(GroupDescription {
        id: group.to_owned(),
        group_type: "classic",
        epochs: None,
        state: described.group_state.to_string(),
        protocol_type: described.protocol_type.to_string(),
        protocol: described.protocol_data.to_string(),
        coordinator,
        members,
    })
}

fn member(described: &DescribedGroupMember, is_consumer: bool) -> GroupMember {
    // Assignments of other protocol types, and malformed ones, cannot be decoded and are left empty.
    let assigned = is_consumer.then(|| assignment::read(&described.member_assignment));
    GroupMember {
        id: described.member_id.to_string(),
        instance_id: described
            .group_instance_id
            .as_ref()
            .map(StrBytes::to_string),
        client_id: described.client_id.to_string(),
        host: described.client_host.to_string(),
        assigned: assigned.and_then(Result::ok).unwrap_or_default(),
        progress: None,
    }
}

/// Whether the broker has no group of that type with this id, or no such groups at all.
fn is_missing(described: &Result<GroupDescription, ClientError>) -> bool {
    match described {
        Ok(_) => false,
        Err(ClientError::Connection {
            error: ConnectionError::Unsupported { .. },
            ..
        }) => true,
        Err(error) => matches!(
            error.code(),
            Some(ErrorCode::GroupIdNotFound | ErrorCode::UnsupportedVersion)
        ),
    }
}

pub(super) fn missing_from_response(api: &'static str, group: &str) -> ClientError {
    ClientError::Incomplete {
        api,
        subject: subject(group),
    }
}
