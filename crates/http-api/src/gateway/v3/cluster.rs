//! The cluster and its brokers.

use std::sync::Arc;

use hyper::StatusCode;
use ottla_client::cluster::BrokerNode;
use serde_json::{Value, json};

use super::resource::{ResourcePath, many, one};
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::registry::shown;

pub(super) async fn list(call: Arc<GatewayCall>) -> GatewayResult {
    let url = format!("{}/v3/clusters", call.origin());
    many(
        &url,
        "KafkaCluster",
        [cluster_json(&call).await?].into_iter(),
    )
}

pub(super) async fn get(call: Arc<GatewayCall>) -> GatewayResult {
    one(StatusCode::OK, &cluster_json(&call).await?)
}

pub(super) async fn brokers(call: Arc<GatewayCall>) -> GatewayResult {
    let cluster = ResourcePath::of_cluster(&call);
    let brokers = in_service(&call).await?;
    many(
        cluster.part("brokers").url(),
        "KafkaBroker",
        brokers.iter().map(|it| broker_json(&cluster, it)),
    )
}

pub(super) async fn broker(call: Arc<GatewayCall>) -> GatewayResult {
    let broker = broker_of_path(&call).await?;
    one(
        StatusCode::OK,
        &broker_json(&ResourcePath::of_cluster(&call), &broker),
    )
}

pub(super) async fn broker_of_path(call: &GatewayCall) -> Result<BrokerNode, GatewayError> {
    let named = call.segment("broker");
    let found = in_service(call)
        .await?
        .into_iter()
        .find(|it| named.parse() == Ok(it.id.0));
    found.ok_or_else(|| {
        GatewayErrorCode::NotFound.because(format!("Broker {} cannot be found.", shown(named)))
    })
}

async fn in_service(call: &GatewayCall) -> Result<Vec<BrokerNode>, GatewayError> {
    let brokers = call.client.admin().describe_cluster().await?.brokers;
    Ok(brokers
        .into_iter()
        .filter(|it| !it.is_fenced)
        .map(|it| it.broker)
        .collect())
}

async fn cluster_json(call: &GatewayCall) -> Result<Value, GatewayError> {
    let controller = call.client.admin().describe_cluster().await?.controller;
    let path = ResourcePath::of_cluster(call);
    let fields = json!({
        "controller": controller.map(|it| path.item("brokers", it.0).link()),
        "acls": path.link_to("acls"),
        "brokers": path.link_to("brokers"),
        "broker_configs": path.link_to("broker-configs"),
        "consumer_groups": path.link_to("consumer-groups"),
        "topics": path.link_to("topics"),
        "partition_reassignments": path.link_to("topics/-/partitions/-/reassignment"),
    });
    Ok(path.resource("KafkaCluster", fields))
}

fn broker_json(cluster: &ResourcePath, broker: &BrokerNode) -> Value {
    let path = cluster.item("brokers", broker.id.0);
    let fields = json!({
        "broker_id": broker.id.0,
        "host": broker.address.host,
        "port": broker.address.port,
        "rack": broker.rack,
        "configs": path.link_to("configs"),
        "partition_replicas": path.link_to("partition-replicas"),
    });
    path.resource("KafkaBroker", fields)
}
