//! Topics and their partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use hyper::StatusCode;
use hyper::header::LOCATION;
use ottla_client::ClientError;
use ottla_client::admin::{NewPartitions, NewTopic};
use ottla_client::cluster::TopicMetadata;
use ottla_protocol::NodeId;
use serde::Deserialize;
use serde_json::{Value, json};

use super::configs::config_text;
use super::resource::{ResourcePath, many, one};
use crate::gateway::call::{GatewayCall, no_content};
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::gateway::json_slices::unprocessable;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewTopicBody {
    topic_name: String,
    partitions_count: Option<i32>,
    replication_factor: Option<i16>,
    /// The brokers of each partition.
    replicas_assignments: Option<BTreeMap<usize, Vec<i32>>>,
    configs: Option<Vec<NewTopicConfig>>,
    validate_only: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewTopicConfig {
    name: String,
    #[serde(default)]
    value: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartitionCountBody {
    partitions_count: i32,
}

/// What the JSON of a topic has.
struct TopicOutline<'a> {
    name: &'a str,
    is_internal: bool,
    partitions: usize,
    replication_factor: usize,
}

pub(super) async fn list(call: Arc<GatewayCall>) -> GatewayResult {
    let (cluster, topics) = (
        ResourcePath::of_cluster(&call),
        call.client.admin().list_topics().await?,
    );
    let public = topics.iter().filter(|it| !it.is_internal);
    many(
        cluster.part("topics").url(),
        "KafkaTopic",
        public.map(|it| TopicOutline::of(it).json(&cluster)),
    )
}

pub(super) async fn get(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    one(
        StatusCode::OK,
        &TopicOutline::of(&topic).json(&ResourcePath::of_cluster(&call)),
    )
}

pub(super) async fn create(call: Arc<GatewayCall>) -> GatewayResult {
    let sent: NewTopicBody = call.json()?;
    let assignments = sent.replicas_assignments.unwrap_or_default();
    if !assignments.keys().copied().eq(0..assignments.len()) {
        return Err(unprocessable(
            "The partitions in replicas_assignments must be numbered from 0 without gaps.",
        ));
    }
    let configs = sent.configs.unwrap_or_default().into_iter();
    let topic = NewTopic {
        name: sent.topic_name,
        partitions: sent.partitions_count,
        replication_factor: sent.replication_factor,
        assignments: assignments
            .into_values()
            .map(|it| it.into_iter().map(NodeId).collect())
            .collect(),
        configs: configs
            .filter_map(|it| Some((it.name, config_text(it.value)?)))
            .collect(),
    };
    let is_only_validated = sent.validate_only.unwrap_or_default();
    let created = only(
        call.client
            .admin()
            .create_topics(&[topic], is_only_validated)
            .await?,
    )?;
    let outline = TopicOutline {
        name: &created.name,
        is_internal: false,
        partitions: created
            .partitions
            .and_then(|it| it.try_into().ok())
            .unwrap_or(0),
        replication_factor: created
            .replication_factor
            .and_then(|it| it.try_into().ok())
            .unwrap_or(0),
    };
    let cluster = ResourcePath::of_cluster(&call);
    let status = if is_only_validated {
        StatusCode::OK
    } else {
        StatusCode::CREATED
    };
    let mut response = one(status, &outline.json(&cluster))?;
    if let (false, Ok(url)) = (
        is_only_validated,
        cluster.item("topics", &created.name).url().parse(),
    ) {
        response.headers_mut().insert(LOCATION, url);
    }
    Ok(response)
}

pub(super) async fn add_partitions(call: Arc<GatewayCall>) -> GatewayResult {
    let total = call.json::<PartitionCountBody>()?.partitions_count;
    let topic = call.topic(call.segment("topic")).await?;
    let wanted = NewPartitions {
        topic: topic.name.to_string(),
        total,
        assignments: Vec::new(),
    };
    only(
        call.client
            .admin()
            .create_partitions(&[wanted], false)
            .await?,
    )?;
    let outline = TopicOutline {
        partitions: total as usize,
        ..TopicOutline::of(&topic)
    };
    one(
        StatusCode::OK,
        &outline.json(&ResourcePath::of_cluster(&call)),
    )
}

pub(super) async fn delete(call: Arc<GatewayCall>) -> GatewayResult {
    only(
        call.client
            .admin()
            .delete_topics(&[call.segment("topic")])
            .await?,
    )?;
    no_content()
}

pub(super) async fn partitions(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    let path = ResourcePath::of_cluster(&call).item("topics", &topic.name);
    let all = (0..topic.partitions.len()).map(|it| partition_json(&path, &topic, it));
    many(path.part("partitions").url(), "KafkaPartition", all)
}

pub(super) async fn partition(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    let path = ResourcePath::of_cluster(&call).item("topics", &topic.name);
    one(
        StatusCode::OK,
        &partition_json(&path, &topic, call.partition(&topic)?.partition as usize),
    )
}

/// The result of a request about one topic.
fn only<T>(mut results: Vec<Result<T, ClientError>>) -> Result<T, GatewayError> {
    let missing =
        || GatewayErrorCode::Kafka.because("The broker's response does not mention the topic.");
    Ok(results.pop().ok_or_else(missing)??)
}

fn partition_json(topic_path: &ResourcePath, topic: &TopicMetadata, number: usize) -> Value {
    let path = topic_path.item("partitions", number);
    let fields = json!({
        "topic_name": &*topic.name,
        "partition_id": number,
        "leader": topic.partitions[number].leader.map(|it| path.item("replicas", it.0).link()),
        "replicas": path.link_to("replicas"),
        "reassignment": path.link_to("reassignment"),
    });
    path.resource("KafkaPartition", fields)
}

impl TopicOutline<'_> {
    fn of(topic: &TopicMetadata) -> TopicOutline<'_> {
        TopicOutline {
            name: &topic.name,
            is_internal: topic.is_internal,
            partitions: topic.partitions.len(),
            replication_factor: topic.partitions.first().map_or(0, |it| it.replicas.len()),
        }
    }

    fn json(&self, cluster: &ResourcePath) -> Value {
        let path = cluster.item("topics", self.name);
        let fields = json!({
            "topic_name": self.name,
            "is_internal": self.is_internal,
            "replication_factor": self.replication_factor,
            "partitions_count": self.partitions,
            "partitions": path.link_to("partitions"),
            "configs": path.link_to("configs"),
            "partition_reassignments": path.link_to("partitions/-/reassignment"),
            "authorized_operations": [],
        });
        path.resource("KafkaTopic", fields)
    }
}
