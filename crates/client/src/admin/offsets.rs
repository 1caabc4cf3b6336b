//! Looking up offsets: the ends of partitions, and the first offset for a timestamp.

use std::collections::BTreeMap;

use ottla_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_protocol::messages::list_offsets_response::ListOffsetsTopicResponse;
use ottla_protocol::messages::{BrokerId, ListOffsetsRequest, TopicName, list_offsets_request};
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, Offset};

use super::Admin;
use crate::client::{LeaderResponse, PerPartition};
use crate::error::ClientError;
use crate::partition::{IsolationLevel, OffsetSpec, TopicPartition};
use crate::wire::str_bytes;

/// The result of an offset lookup.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ListedOffset {
    /// −1 if there is none, as for a timestamp after the last record.
    pub offset: Offset,
    /// Timestamp of the record, if it was looked up by timestamp; else −1.
    pub timestamp: i64,
    /// Leader epoch of the record; −1 if unknown.
    pub leader_epoch: LeaderEpoch,
}

impl Admin<'_> {
    /// Looks up one offset in each partition.
    pub async fn list_offsets(
        &self,
        specs: BTreeMap<TopicPartition, OffsetSpec>,
        isolation: IsolationLevel,
    ) -> PerPartition<ListedOffset> {
        let ask = |leader, group| self.ask_leader(leader, group, isolation);
        self.client.request_by_leader(specs, ask).await
    }

    /// Looks up one offset of one partition.
    ///
    /// # Errors
    /// The request fails.
    pub async fn list_offset(
        &self,
        partition: &TopicPartition,
        spec: OffsetSpec,
        isolation: IsolationLevel,
    ) -> Result<Offset, ClientError> {
        let asked = BTreeMap::from([(partition.clone(), spec)]);
        let found = self.list_offsets(asked, isolation).await.remove(partition);
        Ok(found.expect("every partition is in the result")?.offset)
    }

    async fn ask_leader(
        &self,
        leader: NodeId,
        group: Vec<(TopicPartition, OffsetSpec)>,
        isolation: IsolationLevel,
    ) -> LeaderResponse<ListedOffset> {
        let topics = by_topic(&group);
        let build = |_| {
            let request = list_offsets_request::ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level(isolation.code())
                .with_topics(topics.clone())
                .with_timeout_ms(self.broker_timeout_ms());
            ListOffsetsRequest::from(request)
        };
        let response = self.client.send_to_node(leader, build).await?;
        Ok(response.topics.iter().flat_map(partition_results).collect())
    }
}

fn by_topic(group: &[(TopicPartition, OffsetSpec)]) -> Vec<ListOffsetsTopic> {
    let mut topics: BTreeMap<&str, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for (partition, spec) in group {
        let asked = ListOffsetsPartition::default()
            .with_partition_index(partition.partition)
            .with_current_leader_epoch(-1)
            .with_timestamp(spec.timestamp());
        topics.entry(&partition.topic).or_default().push(asked);
    }
    let topic = |(name, partitions): (&str, _)| {
        ListOffsetsTopic::default()
            .with_name(TopicName(str_bytes(name)))
            .with_partitions(partitions)
    };
    topics.into_iter().map(topic).collect()
}

fn partition_results(
    topic: &ListOffsetsTopicResponse,
) -> Vec<(TopicPartition, Result<ListedOffset, ErrorCode>)> {
    let result = |partition: &ottla_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse| {
        let name = TopicPartition::new(topic.name.0.as_str(), partition.partition_index);
        let found = match ErrorCode::from_code(partition.error_code) {
            ErrorCode::None => Ok(ListedOffset {
                offset: Offset(partition.offset),
                timestamp: partition.timestamp,
                leader_epoch: LeaderEpoch(partition.leader_epoch),
            }),
            code => Err(code),
        };
        (name, found)
    };
    topic.partitions.iter().map(result).collect()
}
