//! Creating and deleting topics, and adding partitions to them.
//!
//! Each operation takes several topics and returns a result for each. If the controller has moved, the whole
//! request is retried.

use ottla_protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use ottla_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use ottla_protocol::messages::delete_topics_request::DeleteTopicState;
use ottla_protocol::messages::{
    BrokerId, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, TopicName,
};
use ottla_protocol::{ErrorCode, ErrorCodes, NodeId, TopicId};

use super::Admin;
use crate::client::IfMissing;
use crate::error::ClientError;
use crate::wire::{Request, StrBytes, str_bytes};

#[derive(Clone, Debug, Default)]
pub struct NewTopic {
    pub name: String,
    /// `None` uses the broker's default.
    pub partitions: Option<i32>,
    /// `None` uses the broker's default.
    pub replication_factor: Option<i16>,
    /// The replicas of each partition, preferred leader first; if not empty, the two above are `None`.
    pub assignments: Vec<Vec<NodeId>>,
    /// Configs that differ from the broker's defaults.
    pub configs: Vec<(String, String)>,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CreateTopicResult {
    pub name: String,
    /// Zero if the broker does not report it.
    pub id: TopicId,
    /// `None` if the broker does not report it.
    pub partitions: Option<i32>,
    /// `None` if the broker does not report it.
    pub replication_factor: Option<i16>,
}

/// A request for more partitions of a topic.
#[derive(Clone, Debug, Default)]
pub struct NewPartitions {
    pub topic: String,
    /// The new total number of partitions.
    pub total: i32,
    /// The replicas of each new partition; if empty, the broker chooses.
    pub assignments: Vec<Vec<NodeId>>,
}

impl Admin<'_> {
    /// Creates topics; `validate_only` only checks whether they could be created. Results are in the order of
    /// `topics`.
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
        validate_only: bool,
    ) -> Result<Vec<Result<CreateTopicResult, ClientError>>, ClientError> {
        let build = |_| {
            CreateTopicsRequest::default()
                .with_topics(topics.iter().map(creatable).collect())
                .with_timeout_ms(self.broker_timeout_ms())
                .with_validate_only(validate_only)
        };
        let response = self.on_controller(build).await?;
        let outcome_of = |topic: &NewTopic| {
            let result = response
                .topics
                .iter()
                .find(|result| *result.name.0 == *topic.name);
            let result =
                result.ok_or_else(|| missing_from_response("CreateTopics", &topic.name))?;
            outcome(
                &topic.name,
                result.error_code,
                result.error_message.as_ref(),
            )?;
            Ok(CreateTopicResult {
                name: topic.name.clone(),
                id: TopicId(result.topic_id),
                partitions: Some(result.num_partitions).filter(|&count| count > 0),
                replication_factor: Some(result.replication_factor).filter(|&factor| factor > 0),
            })
        };
        Ok(topics.iter().map(outcome_of).collect())
    }

    /// Deletes topics by name. Results are in the order of `names`.
    pub async fn delete_topics(
        &self,
        names: &[&str],
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let build = |version| deletion(names, version).with_timeout_ms(self.broker_timeout_ms());
        let response = self.on_controller(build).await?;
        let outcome_of = |&topic: &&str| {
            let is_it = |name: &TopicName| *name.0 == *topic;
            let result = response
                .responses
                .iter()
                .find(|result| result.name.as_ref().is_some_and(is_it));
            let result = result.ok_or_else(|| missing_from_response("DeleteTopics", topic))?;
            outcome(topic, result.error_code, result.error_message.as_ref())
        };
        Ok(names.iter().map(outcome_of).collect())
    }

    /// Adds partitions to topics; `validate_only` only checks whether they could be added. Results are in the order
    /// of `topics`.
    pub async fn create_partitions(
        &self,
        topics: &[NewPartitions],
        validate_only: bool,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let build = |_| {
            CreatePartitionsRequest::default()
                .with_topics(topics.iter().map(more_partitions).collect())
                .with_timeout_ms(self.broker_timeout_ms())
                .with_validate_only(validate_only)
        };
        let response = self.on_controller(build).await?;
        let outcome_of = |topic: &NewPartitions| {
            let result = response
                .results
                .iter()
                .find(|result| *result.name.0 == *topic.topic);
            let result =
                result.ok_or_else(|| missing_from_response("CreatePartitions", &topic.topic))?;
            outcome(
                &topic.topic,
                result.error_code,
                result.error_message.as_ref(),
            )
        };
        Ok(topics.iter().map(outcome_of).collect())
    }

    /// Sends a request to the controller, and retries with the next one after `NOT_CONTROLLER`.
    pub(super) async fn on_controller<R: Request<Response: ErrorCodes>>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ClientError> {
        let build = &build;
        let attempt = |attempt| async move {
            if attempt > 0 {
                // A failure here also shows in the request that follows.
                let _ = self.client.refresh_metadata(&[], IfMissing::Fail).await;
            }
            let response = self.client.send_to_controller(build).await?;
            if response.has_error(ErrorCode::NotController) {
                return Err(ClientError::rejected(
                    "the request",
                    ErrorCode::NotController,
                    None,
                ));
            }
            Ok(response)
        };
        self.client.retry(attempt).await
    }
}

fn creatable(topic: &NewTopic) -> CreatableTopic {
    let configs = topic.configs.iter().map(|(name, value)| {
        CreatableTopicConfig::default()
            .with_name(str_bytes(name))
            .with_value(Some(str_bytes(value)))
    });
    let assignments = (0..).zip(&topic.assignments).map(|(index, replicas)| {
        CreatableReplicaAssignment::default()
            .with_partition_index(index)
            .with_broker_ids(broker_ids(replicas))
    });
    CreatableTopic::default()
        .with_name(TopicName(str_bytes(&topic.name)))
        .with_num_partitions(topic.partitions.unwrap_or(-1))
        .with_replication_factor(topic.replication_factor.unwrap_or(-1))
        .with_assignments(assignments.collect())
        .with_configs(configs.collect())
}

fn deletion(names: &[&str], version: i16) -> DeleteTopicsRequest {
    let names = names.iter().map(|name| TopicName(str_bytes(name)));
    if version < FIRST_WITH_STATES {
        return DeleteTopicsRequest::default().with_topic_names(names.collect());
    }
    let states = names.map(|name| DeleteTopicState::default().with_name(Some(name)));
    DeleteTopicsRequest::default().with_topics(states.collect())
}

/// The first version of DeleteTopics in which topics can also be named by id.
const FIRST_WITH_STATES: i16 = 6;

fn more_partitions(topic: &NewPartitions) -> CreatePartitionsTopic {
    let assignments = topic.assignments.iter().map(|replicas| {
        CreatePartitionsAssignment::default().with_broker_ids(broker_ids(replicas))
    });
    CreatePartitionsTopic::default()
        .with_name(TopicName(str_bytes(&topic.topic)))
        .with_count(topic.total)
        .with_assignments(Some(assignments.collect()).filter(|list: &Vec<_>| !list.is_empty()))
}

fn broker_ids(nodes: &[NodeId]) -> Vec<BrokerId> {
    nodes.iter().map(|node| BrokerId(node.0)).collect()
}

fn outcome(topic: &str, error_code: i16, message: Option<&StrBytes>) -> Result<(), ClientError> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::rejected(
            format!("topic {topic}"),
            code,
            message.map(|text| text.as_str()),
        )),
    }
}

fn missing_from_response(api: &'static str, topic: &str) -> ClientError {
    ClientError::Incomplete {
        api,
        subject: format!("topic {topic}"),
    }
}
