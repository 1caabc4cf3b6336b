//! Partition reassignments and preferred leader elections.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::extensions::placement::{PLACEMENT_TAG, PlacementReport, ReplicaChoice};
use ottla_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use ottla_protocol::messages::elect_leaders_request::TopicPartitions;
use ottla_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest,
    ListPartitionReassignmentsRequest, TopicName,
};
use ottla_protocol::{ErrorCode, NodeId};

use super::Admin;
use super::group_offsets::by_topic;
use crate::error::ClientError;
use crate::partition::TopicPartition;
use crate::wire::str_bytes;

/// The replicas that a partition is to have.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PartitionReassignment {
    pub topic: String,
    pub partition: i32,
    /// The new replicas, preferred leader first. If there are none, an ongoing reassignment is canceled.
    pub replicas: Vec<NodeId>,
}

/// A partition that is being reassigned.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OngoingReassignment {
    pub topic: String,
    pub partition: i32,
    /// The old and the new replicas together.
    pub replicas: Vec<NodeId>,
    pub adding: Vec<NodeId>,
    /// Replicas that are being removed.
    pub removing: Vec<NodeId>,
}

impl Admin<'_> {
    /// Starts partition reassignments, which continue after this returns. Results are in the order of
    /// `reassignments`.
    pub async fn reassign(
        &self,
        reassignments: &[PartitionReassignment],
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        self.reassign_as(reassignments, ReplicaChoice::Manual).await
    }

    /// The same, and tells Ottla whether its balancer may move the partitions later.
    pub async fn reassign_as(
        &self,
        reassignments: &[PartitionReassignment],
        choice: ReplicaChoice,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let choice = serde_json::to_vec(&choice).unwrap_or_default();
        let build = |_| {
            AlterPartitionReassignmentsRequest::default()
                .with_unknown_tagged_field(PLACEMENT_TAG, choice.clone().into())
                .with_timeout_ms(self.broker_timeout_ms())
                .with_topics(reassignments.iter().map(reassignable).collect())
        };
        let attempt = |_| async {
            let response = self.client.send_to_controller(build).await?;
            check(
                "reassignments",
                response.error_code,
                response.error_message.as_deref(),
            )?;
            Ok(response)
        };
        let response = self.client.retry(attempt).await?;
        let mut results = BTreeMap::new();
        for topic in &response.responses {
            for one in &topic.partitions {
                results.insert((topic.name.to_string(), one.partition_index), one);
            }
        }
        let outcome_of = |asked: &PartitionReassignment| {
            let subject = format!("{}-{}", asked.topic, asked.partition);
            match results.get(&(asked.topic.clone(), asked.partition)) {
                Some(one) => check(&subject, one.error_code, one.error_message.as_deref()),
                None => Err(ClientError::Incomplete {
                    api: "AlterPartitionReassignments",
                    subject,
                }),
            }
        };
        Ok(reassignments.iter().map(outcome_of).collect())
    }

    /// Lists the partitions that are being reassigned.
    pub async fn list_reassignments(&self) -> Result<Vec<OngoingReassignment>, ClientError> {
        let build = |_| {
            ListPartitionReassignmentsRequest::default()
                .with_timeout_ms(self.broker_timeout_ms())
                .with_topics(None)
        };
        let attempt = |_| async {
            let response = self.client.send_to_controller(build).await?;
            check(
                "reassignments",
                response.error_code,
                response.error_message.as_deref(),
            )?;
            Ok(response)
        };
        let response = self.client.retry(attempt).await?;
        let topics = response.topics.iter();
        let ongoing = topics.flat_map(|topic| {
            topic.partitions.iter().map(|one| OngoingReassignment {
                topic: topic.name.to_string(),
                partition: one.partition_index,
                replicas: one.replicas.iter().map(|id| NodeId(id.0)).collect(),
                adding: one.adding_replicas.iter().map(|id| NodeId(id.0)).collect(),
                removing: one
                    .removing_replicas
                    .iter()
                    .map(|id| NodeId(id.0))
                    .collect(),
            })
        });
        Ok(ongoing.collect())
    }

    /// The witnesses, and the moves of the balancer; `None` from a cluster that has neither, such as Kafka.
    pub async fn describe_placement(&self) -> Result<Option<PlacementReport>, ClientError> {
        let build = |_| {
            ListPartitionReassignmentsRequest::default()
                .with_timeout_ms(self.broker_timeout_ms())
                .with_topics(Some(Vec::new()))
                .with_unknown_tagged_field(PLACEMENT_TAG, bytes::Bytes::new())
        };
        let attempt = |_| async {
            let response = self.client.send_to_controller(build).await?;
            check(
                "reassignments",
                response.error_code,
                response.error_message.as_deref(),
            )?;
            let report = response.unknown_tagged_fields.get(&PLACEMENT_TAG);
            Ok(report.and_then(|json| serde_json::from_slice(json).ok()))
        };
        self.client.retry(attempt).await
    }

    /// Elects the preferred leaders of all partitions. Returns how many leaders have changed, and the errors of the
    /// partitions whose election failed.
    pub async fn elect_preferred_leaders(&self) -> Result<(usize, Vec<ClientError>), ClientError> {
        self.elect(None).await
    }

    /// The same for these partitions.
    pub async fn elect_preferred_leaders_of(
        &self,
        partitions: &BTreeSet<TopicPartition>,
    ) -> Result<(usize, Vec<ClientError>), ClientError> {
        let topics = by_topic(partitions.iter().map(|it| (it, ())))
            .into_iter()
            .map(|(name, numbers)| {
                TopicPartitions::default()
                    .with_topic(TopicName(str_bytes(name)))
                    .with_partitions(numbers.iter().map(|it| it.0).collect())
            });
        self.elect(Some(topics.collect())).await
    }

    async fn elect(
        &self,
        topics: Option<Vec<TopicPartitions>>,
    ) -> Result<(usize, Vec<ClientError>), ClientError> {
        let build = |_| {
            ElectLeadersRequest::default()
                .with_topic_partitions(topics.clone())
                .with_timeout_ms(self.broker_timeout_ms())
        };
        let attempt = |_| async {
            let response = self.client.send_to_controller(build).await?;
            check("elections", response.error_code, None)?;
            Ok(response)
        };
        let response = self.client.retry(attempt).await?;
        let mut failures = Vec::new();
        let mut elected = 0;
        for topic in &response.replica_election_results {
            for one in &topic.partition_result {
                let subject = format!("{}-{}", topic.topic.as_str(), one.partition_id);
                match check(&subject, one.error_code, one.error_message.as_deref()) {
                    Ok(()) => elected += 1,
                    Err(error) if error.code() == Some(ErrorCode::ElectionNotNeeded) => {}
                    Err(error) => failures.push(error),
                }
            }
        }
        Ok((elected, failures))
    }
}

pub(super) fn check(subject: &str, code: i16, message: Option<&str>) -> Result<(), ClientError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected(subject, code, message)),
    }
}

fn reassignable(one: &PartitionReassignment) -> ReassignableTopic {
    let replicas = one.replicas.iter().map(|id| BrokerId(id.0)).collect();
    let partition = ReassignablePartition::default()
        .with_partition_index(one.partition)
        .with_replicas((!one.replicas.is_empty()).then_some(replicas));
    ReassignableTopic::default()
        .with_name(TopicName(str_bytes(&one.topic)))
        .with_partitions(vec![partition])
}
