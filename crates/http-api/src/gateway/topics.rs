//! `/brokers`, and what `/topics` tells about topics and partitions.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_client::admin::ConfigResource;
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::{ErrorCode, Offset};
use serde_json::{Value, json};

use super::call::{GatewayCall, kafka_json};
use super::error::{GatewayError, GatewayResult};

pub(super) async fn brokers(call: Arc<GatewayCall>) -> GatewayResult {
    let cluster = call.client.admin().describe_cluster().await?;
    let in_service = cluster.brokers.iter().filter(|it| !it.is_fenced);
    let ids: Vec<_> = in_service.map(|it| it.broker.id.0).collect();
    kafka_json(&json!({"brokers": ids}))
}

pub(super) async fn list(call: Arc<GatewayCall>) -> GatewayResult {
    let topics = call.client.admin().list_topics().await?;
    let public = topics.iter().filter(|it| !it.is_internal);
    kafka_json(&Vec::from_iter(public.map(|it| &*it.name)))
}

pub(super) async fn topic(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    let resource = ConfigResource::Topic(topic.name.to_string());
    let entries = match call.client.admin().describe_configs(&resource, false).await {
        // Producers and consumers ask for the partitions here, and may not see configs.
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Vec::new(),
        described => described?,
    };
    let configs = entries.into_iter();
    let configs: BTreeMap<_, _> = configs
        .filter_map(|it| Some((it.name, it.value?)))
        .collect();
    let partitions = all_partitions(&topic);
    kafka_json(&json!({"name": &*topic.name, "configs": configs, "partitions": partitions}))
}

pub(super) async fn partitions(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    kafka_json(&all_partitions(&topic))
}

pub(super) async fn partition(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    let number = call.partition(&topic)?.partition;
    kafka_json(&described(&topic, number as usize))
}

pub(super) async fn offsets(call: Arc<GatewayCall>) -> GatewayResult {
    let topic = call.topic(call.segment("topic")).await?;
    let partition = call.partition(&topic)?;
    let beginning = offset_of(&call.client, &partition, OffsetSpec::Earliest).await?;
    let end = offset_of(&call.client, &partition, OffsetSpec::Latest).await?;
    kafka_json(&json!({"beginning_offset": beginning.0, "end_offset": end.0}))
}

pub(super) async fn offset_of(
    client: &Client,
    partition: &TopicPartition,
    spec: OffsetSpec,
) -> Result<Offset, GatewayError> {
    let (admin, isolation) = (client.admin(), IsolationLevel::default());
    Ok(admin.list_offset(partition, spec, isolation).await?)
}

fn all_partitions(topic: &TopicMetadata) -> Vec<Value> {
    let numbers = 0..topic.partitions.len();
    numbers.map(|it| described(topic, it)).collect()
}

fn described(topic: &TopicMetadata, number: usize) -> Value {
    let partition = &topic.partitions[number];
    let replicas = partition.replicas.iter().map(|id| {
        let (is_leader, is_in_sync) = (
            partition.leader == Some(*id),
            partition.in_sync.contains(id),
        );
        json!({"broker": id.0, "leader": is_leader, "in_sync": is_in_sync})
    });
    let leader = partition.leader.map_or(-1, |it| it.0);
    json!({"partition": number, "leader": leader, "replicas": Vec::from_iter(replicas)})
}
