//! Committed offsets of groups: reading, committing and deleting them.
//!
//! OffsetFetch and OffsetCommit are used up to version 9: version 10 identifies topics by id alone, which cannot
//! name a topic that has been deleted since.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::messages::offset_commit_request::{
    self, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use ottla_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use ottla_protocol::messages::offset_fetch_request::{self, OffsetFetchRequestGroup};
use ottla_protocol::messages::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup,
};
use ottla_protocol::messages::{
    GroupId, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse,
    OffsetFetchRequest, TopicName,
};
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, messages};

use super::Admin;
use super::coordinators::{ANY_VERSION, check};
use crate::client::PerPartition;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::{StrBytes, str_bytes};

/// The last version of OffsetFetch and OffsetCommit with topic names.
const LAST_WITH_NAMES: i16 = 9;
/// The first version of OffsetFetch that takes several groups.
const FIRST_WITH_GROUPS: i16 = 8;
/// Generation and member epoch of a request from outside the group.
const NO_GENERATION: i32 = -1;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CommittedOffset {
    /// The next offset that the group will read.
    pub offset: Offset,
    /// Leader epoch of the record before it; −1 if unknown.
    pub leader_epoch: LeaderEpoch,
    /// Metadata that the consumer committed with the offset.
    pub metadata: String,
}

impl CommittedOffset {
    /// An offset without leader epoch and metadata.
    pub fn new(offset: Offset) -> Self {
        CommittedOffset {
            offset,
            leader_epoch: LeaderEpoch::UNKNOWN,
            metadata: String::new(),
        }
    }
}

impl Admin<'_> {
    /// All committed offsets of a group; empty if the group does not exist.
    pub async fn group_offsets(
        &self,
        group: &str,
    ) -> Result<PerPartition<CommittedOffset>, ClientError> {
        let build = |version| {
            let request = offset_fetch_request::OffsetFetchRequest::default();
            let request = if version < FIRST_WITH_GROUPS {
                request
                    .with_group_id(GroupId(str_bytes(group)))
                    .with_topics(None)
            } else {
                let asked = OffsetFetchRequestGroup::default()
                    .with_group_id(GroupId(str_bytes(group)))
                    .with_member_epoch(NO_GENERATION)
                    .with_topics(None);
                request.with_groups(vec![asked])
            };
            OffsetFetchRequest::from(request)
        };
        let code = |response: &OffsetFetchResponse| match response.groups.first() {
            Some(group) => group.error_code,
            None => response.error_code,
        };
        let (_, response) = self
            .send_to_coordinator(group, LAST_WITH_NAMES, build, code)
            .await?;
        check(group, code(&response), None)?;
        Ok(match response.groups.into_iter().next() {
            Some(group) => from_group(group),
            None => from_topics(response.topics),
        })
    }

    /// A group's offset in one partition, once no open transaction is about to change it (Kafka 3.0 and later).
    pub async fn stable_offset(
        &self,
        group: &str,
        partition: &TopicPartition,
    ) -> Result<Option<CommittedOffset>, ClientError> {
        let build = |_| {
            let topic = offset_fetch_request::OffsetFetchRequestTopics::default()
                .with_name(TopicName(str_bytes(&partition.topic)))
                .with_partition_indexes(vec![partition.partition]);
            let asked = OffsetFetchRequestGroup::default()
                .with_group_id(GroupId(str_bytes(group)))
                .with_member_epoch(NO_GENERATION)
                .with_topics(Some(vec![topic]));
            let request = offset_fetch_request::OffsetFetchRequest::default();
            OffsetFetchRequest::from(request.with_groups(vec![asked]).with_require_stable(true))
        };
        let code = |response: &OffsetFetchResponse| {
            let partitions = response
                .groups
                .iter()
                .flat_map(|it| &it.topics)
                .flat_map(|it| &it.partitions);
            let codes = response
                .groups
                .iter()
                .map(|it| it.error_code)
                .chain(partitions.map(|it| it.error_code));
            codes.into_iter().find(|it| *it != 0).unwrap_or(0)
        };
        let (_, response) = self
            .send_to_coordinator(group, LAST_WITH_NAMES, build, code)
            .await?;
        check(group, code(&response), None)?;
        let found = response.groups.into_iter().next();
        let found = found.ok_or_else(|| ClientError::Incomplete {
            api: "OffsetFetch",
            subject: format!("group {group}"),
        })?;
        from_group(found).remove(partition).transpose()
    }

    /// The committed offsets of groups that one broker coordinates, with one request (Kafka 3.0 and later). It is
    /// asked once: groups that it does not answer for are left out.
    pub async fn offsets_of_groups(
        &self,
        coordinator: NodeId,
        groups: &[&str],
    ) -> Result<Vec<(String, PerPartition<CommittedOffset>)>, ClientError> {
        let build = |_| {
            let asked = groups.iter().map(|group| {
                OffsetFetchRequestGroup::default()
                    .with_group_id(GroupId(str_bytes(group)))
                    .with_member_epoch(NO_GENERATION)
                    .with_topics(None)
            });
            let request = offset_fetch_request::OffsetFetchRequest::default();
            OffsetFetchRequest::from(request.with_groups(asked.collect()))
        };
        let view = self.client.view();
        let broker = view.brokers.get(&coordinator);
        let broker = broker.ok_or(ClientError::UnknownBroker(coordinator))?;
        let response: OffsetFetchResponse = self
            .client
            .send_to_address(&broker.address, LAST_WITH_NAMES, build)
            .await?;
        let answered = response.groups.into_iter().filter(|it| it.error_code == 0);
        Ok(answered
            .map(|it| (it.group_id.to_string(), from_group(it)))
            .collect())
    }

    /// Commits offsets from outside the group, which the coordinator accepts only while the group has no members.
    pub async fn commit_group_offsets(
        &self,
        group: &str,
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
    ) -> Result<PerPartition<()>, ClientError> {
        self.commit_as(group, ("", NO_GENERATION), offsets).await
    }

    /// Commits offsets as the member with this id and epoch.
    pub(crate) async fn commit_as(
        &self,
        group: &str,
        (member_id, epoch): (&str, i32),
        offsets: &BTreeMap<TopicPartition, CommittedOffset>,
    ) -> Result<PerPartition<()>, ClientError> {
        let topics: Vec<OffsetCommitRequestTopic> = by_topic(offsets.iter())
            .into_iter()
            .map(|(name, partitions)| {
                let partitions = partitions.into_iter().map(commit);
                OffsetCommitRequestTopic::default()
                    .with_name(TopicName(str_bytes(name)))
                    .with_partitions(partitions.collect())
            })
            .collect();
        let build = |_| {
            let request = offset_commit_request::OffsetCommitRequest::default()
                .with_group_id(GroupId(str_bytes(group)))
                .with_member_id(str_bytes(member_id))
                .with_generation_id_or_member_epoch(epoch)
                .with_topics(topics.clone());
            OffsetCommitRequest::from(request)
        };
        let is_reserved = |code| {
            code == ErrorCode::GroupAuthorizationFailed.code() && group.starts_with(ID_PREFIX)
        };
        // Coordinator errors are repeated for every partition.
        let code = |response: &OffsetCommitResponse| {
            let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            let codes = partitions.map(|partition| partition.error_code);
            codes
                .into_iter()
                .find(|&code| is_of_coordinator(code) || is_reserved(code))
                .unwrap_or(0)
        };
        let (_, response) = self
            .send_to_coordinator(group, LAST_WITH_NAMES, build, code)
            .await?;
        if is_reserved(code(&response)) {
            check(group, code(&response), None)?;
        }
        let results = response.topics.iter().flat_map(|topic| {
            let outcome =
                |partition: &messages::offset_commit_response::OffsetCommitResponsePartition| {
                    (
                        topic.name.as_str(),
                        partition.partition_index,
                        partition.error_code,
                    )
                };
            topic.partitions.iter().map(outcome)
        });
        Ok(outcomes(results))
    }

    /// Deletes offsets of a group. Offsets of a topic to which a member subscribes are kept.
    pub async fn delete_group_offsets(
        &self,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<PerPartition<()>, ClientError> {
        let named = partitions.iter().map(|partition| (partition, ()));
        let topics: Vec<OffsetDeleteRequestTopic> = by_topic(named)
            .into_iter()
            .map(|(name, partitions)| {
                let partitions = partitions.into_iter().map(|(number, ())| {
                    OffsetDeleteRequestPartition::default().with_partition_index(number)
                });
                OffsetDeleteRequestTopic::default()
                    .with_name(TopicName(str_bytes(name)))
                    .with_partitions(partitions.collect())
            })
            .collect();
        let build = |_| {
            OffsetDeleteRequest::default()
                .with_group_id(GroupId(str_bytes(group)))
                .with_topics(topics.clone())
        };
        let code = |response: &OffsetDeleteResponse| response.error_code;
        let (_, response) = self
            .send_to_coordinator(group, ANY_VERSION, build, code)
            .await?;
        check(group, response.error_code, None)?;
        let results = response.topics.iter().flat_map(|topic| {
            let outcome =
                |partition: &messages::offset_delete_response::OffsetDeleteResponsePartition| {
                    (
                        topic.name.as_str(),
                        partition.partition_index,
                        partition.error_code,
                    )
                };
            topic.partitions.iter().map(outcome)
        });
        Ok(outcomes(results))
    }
}

fn is_of_coordinator(code: i16) -> bool {
    matches!(
        ErrorCode::from_code(code),
        ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
    )
}

pub(super) fn by_topic<'a, T>(
    partitions: impl Iterator<Item = (&'a TopicPartition, T)>,
) -> BTreeMap<&'a str, Vec<(i32, T)>> {
    let mut topics: BTreeMap<&str, Vec<(i32, T)>> = BTreeMap::new();
    for (name, value) in partitions {
        let of_topic = topics.entry(&name.topic).or_default();
        of_topic.push((name.partition, value));
    }
    topics
}

fn commit((number, committed): (i32, &CommittedOffset)) -> OffsetCommitRequestPartition {
    OffsetCommitRequestPartition::default()
        .with_partition_index(number)
        .with_committed_offset(committed.offset.0)
        .with_committed_leader_epoch(committed.leader_epoch.0)
        .with_committed_metadata(Some(str_bytes(&committed.metadata)))
}

pub(super) fn outcomes<'a>(results: impl Iterator<Item = (&'a str, i32, i16)>) -> PerPartition<()> {
    let outcome = |(topic, number, code): (&str, i32, i16)| {
        let name = TopicPartition::new(topic, number);
        let outcome = partition_outcome(&name, code);
        (name, outcome)
    };
    results.map(outcome).collect()
}

pub(super) fn partition_outcome(name: &TopicPartition, error_code: i16) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected(name.to_string(), code, None)),
    }
}

/// A partition of an OffsetFetch response: number, offset, leader epoch, metadata, error code.
type OffsetFetchRow<'a> = (i32, i64, i32, Option<&'a StrBytes>, i16);

fn from_group(group: OffsetFetchResponseGroup) -> PerPartition<CommittedOffset> {
    let mut all = PerPartition::new();
    for topic in &group.topics {
        let fetched = topic.partitions.iter().map(|fetched| {
            let metadata = fetched.metadata.as_ref();
            (
                fetched.partition_index,
                fetched.committed_offset,
                fetched.committed_leader_epoch,
                metadata,
                fetched.error_code,
            )
        });
        insert_offsets(&mut all, &topic.name, fetched);
    }
    all
}

fn from_topics(
    topics: Vec<messages::offset_fetch_response::OffsetFetchResponseTopic>,
) -> PerPartition<CommittedOffset> {
    let mut all = PerPartition::new();
    for topic in &topics {
        let fetched = topic.partitions.iter().map(|fetched| {
            let metadata = fetched.metadata.as_ref();
            (
                fetched.partition_index,
                fetched.committed_offset,
                fetched.committed_leader_epoch,
                metadata,
                fetched.error_code,
            )
        });
        insert_offsets(&mut all, &topic.name, fetched);
    }
    all
}

fn insert_offsets<'a>(
    all: &mut PerPartition<CommittedOffset>,
    topic: &str,
    fetched: impl Iterator<Item = OffsetFetchRow<'a>>,
) {
    let topic: Arc<str> = topic.into();
    for (number, offset, leader_epoch, metadata, error_code) in fetched {
        let name = TopicPartition::new(topic.clone(), number);
        let committed = partition_outcome(&name, error_code).map(|()| CommittedOffset {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(leader_epoch),
            metadata: metadata.map(StrBytes::to_string).unwrap_or_default(),
        });
        // A negative offset means that none is committed.
        if committed
            .as_ref()
            .is_ok_and(|committed| committed.offset < Offset::ZERO)
        {
            continue;
        }
        all.insert(name, committed);
    }
}
