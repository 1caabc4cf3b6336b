//! Consumer groups, their members and their lag.

use std::collections::BTreeMap;
use std::sync::Arc;

use hyper::StatusCode;
use ottla_client::TopicPartition;
use ottla_client::admin::{GroupDescription, GroupMember};
use ottla_client::offsets::positions::positions;
use ottla_protocol::ErrorCode;
use serde_json::{Value, json};

use super::resource::{ResourcePath, many, one};
use crate::gateway::call::GatewayCall;
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::registry::shown;

/// Of a partition in which the group has committed an offset.
struct PartitionLag<'a> {
    partition: TopicPartition,
    committed: i64,
    end: i64,
    member: Option<&'a GroupMember>,
}

pub(super) async fn list(call: Arc<GatewayCall>) -> GatewayResult {
    let listed = call.client.admin().list_groups(&[]).await?;
    let mut groups = Vec::new();
    for listing in listed {
        if !matches!(&*listing.protocol_type, "" | "consumer") {
            continue;
        }
        match call.client.admin().describe_group(&listing.id).await {
            // The group was deleted meanwhile, or the caller may list it but not describe it.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::GroupIdNotFound | ErrorCode::GroupAuthorizationFailed)
                ) => {}
            described => groups.push(described?),
        }
    }
    let cluster = ResourcePath::of_cluster(&call);
    many(
        cluster.part("consumer-groups").url(),
        "KafkaConsumerGroup",
        groups.iter().map(|it| group_json(&cluster, it)),
    )
}

pub(super) async fn get(call: Arc<GatewayCall>) -> GatewayResult {
    one(
        StatusCode::OK,
        &group_json(&ResourcePath::of_cluster(&call), &group(&call).await?),
    )
}

pub(super) async fn consumers(call: Arc<GatewayCall>) -> GatewayResult {
    let (group, path) = (group(&call).await?, path_of(&call));
    let members = group.members.iter().map(|member| {
        let path = path.item("consumers", &member.id);
        let mut fields =
            json!({"consumer_group_id": group.id, "assignments": path.link_to("assignments")});
        add_member(&mut fields, "", Some(member));
        path.resource("KafkaConsumer", fields)
    });
    many(path.part("consumers").url(), "KafkaConsumer", members)
}

pub(super) async fn lags(call: Arc<GatewayCall>) -> GatewayResult {
    let (group, path) = (group(&call).await?, path_of(&call));
    let lags = lags_of(&call, &group).await?;
    many(
        path.part("lags").url(),
        "KafkaConsumerLag",
        lags.iter().map(|it| it.json(&path, &group.id)),
    )
}

pub(super) async fn lag(call: Arc<GatewayCall>) -> GatewayResult {
    let group = group(&call).await?;
    let partition = call.partition(&*call.topic(call.segment("topic")).await?)?;
    let lags = lags_of(&call, &group).await?;
    let found = lags
        .iter()
        .find(|it| it.partition == partition)
        .ok_or_else(no_offsets)?;
    one(StatusCode::OK, &found.json(&path_of(&call), &group.id))
}

pub(super) async fn lag_summary(call: Arc<GatewayCall>) -> GatewayResult {
    let (group, path) = (group(&call).await?, path_of(&call));
    let lags = lags_of(&call, &group).await?;
    let worst = lags
        .iter()
        .max_by_key(|it| it.records())
        .ok_or_else(no_offsets)?;
    let (topic, number) = (&*worst.partition.topic, worst.partition.partition);
    let mut fields = json!({
        "consumer_group_id": group.id,
        "max_lag_topic_name": topic,
        "max_lag_partition_id": number,
        "max_lag": worst.records(),
        "total_lag": lags.iter().map(PartitionLag::records).fold(0, i64::saturating_add),
        "max_lag_consumer": path.item("consumers", worst.member.map_or("", |it| &it.id)).link(),
        "max_lag_partition": ResourcePath::of_cluster(&call).item("topics", topic).item("partitions", number).link(),
    });
    add_member(&mut fields, "max_lag_", worst.member);
    one(
        StatusCode::OK,
        &path
            .part("lag-summary")
            .resource("KafkaConsumerGroupLagSummary", fields),
    )
}

async fn group(call: &GatewayCall) -> Result<GroupDescription, GatewayError> {
    let name = call.segment("group");
    call.client
        .admin()
        .describe_group(name)
        .await
        .map_err(|error| match error.code() {
            Some(ErrorCode::GroupIdNotFound) => GatewayErrorCode::GroupNotFound
                .because(format!("Consumer group {} cannot be found.", shown(name))),
            _ => error.into(),
        })
}

fn path_of(call: &GatewayCall) -> ResourcePath {
    ResourcePath::of_cluster(call).item("consumer-groups", call.segment("group"))
}

/// Fails if the end of a partition is unknown, because the lag would look smaller than it is.
async fn lags_of<'a>(
    call: &GatewayCall,
    group: &'a GroupDescription,
) -> Result<Vec<PartitionLag<'a>>, GatewayError> {
    let members = BTreeMap::from_iter(
        group
            .members
            .iter()
            .flat_map(|member| member.assigned.iter().map(move |it| (it, member))),
    );
    let image = call.broker().metadata_cache.current();
    let mut lags = Vec::new();
    for position in positions(&call.client, &group.id, Some(group)).await? {
        let partition = position.partition;
        // The offsets of a deleted topic may still be there.
        let Some(committed) = position
            .committed
            .filter(|_| image.topic(&partition.topic).is_some())
        else {
            continue;
        };
        let end = position.end.ok_or_else(|| {
            GatewayErrorCode::KafkaRetriable.because(format!(
                "The end of the partition {partition} is unknown. Try again later."
            ))
        })?;
        lags.push(PartitionLag {
            member: members.get(&partition).copied(),
            committed: committed.0,
            end: end.0,
            partition,
        });
    }
    Ok(lags)
}

fn no_offsets() -> GatewayError {
    GatewayErrorCode::NotFound
        .because("The consumer group has not committed an offset here, so it has no lag.")
}

fn group_json(cluster: &ResourcePath, group: &GroupDescription) -> Value {
    let path = cluster.item("consumer-groups", &group.id);
    let fields = json!({
        "consumer_group_id": group.id,
        "is_simple": group.protocol_type.is_empty(),
        "partition_assignor": group.protocol,
        "state": group.state.replace("Rebalance", "_Rebalance").to_ascii_uppercase(),
        "type": group.group_type.to_ascii_uppercase(),
        "coordinator": cluster.item("brokers", group.coordinator.id.0).link(),
        "consumers": path.link_to("consumers"),
        "lag_summary": path.link_to("lag-summary"),
    });
    path.resource("KafkaConsumerGroup", fields)
}

/// The IDs are empty if no member has the partition.
fn add_member(fields: &mut Value, prefix: &str, member: Option<&GroupMember>) {
    fields[format!("{prefix}consumer_id")] = json!(member.map_or("", |it| &it.id));
    fields[format!("{prefix}instance_id")] = json!(member.and_then(|it| it.instance_id.as_ref()));
    fields[format!("{prefix}client_id")] = json!(member.map_or("", |it| &it.client_id));
}

impl PartitionLag<'_> {
    fn records(&self) -> i64 {
        self.end.saturating_sub(self.committed).max(0)
    }

    fn json(&self, group_path: &ResourcePath, group: &str) -> Value {
        let (topic, number) = (&*self.partition.topic, self.partition.partition);
        let mut fields = json!({
            "consumer_group_id": group,
            "topic_name": topic,
            "partition_id": number,
            "current_offset": self.committed,
            "log_end_offset": self.end,
            "lag": self.records(),
        });
        add_member(&mut fields, "", self.member);
        group_path
            .item("lags", topic)
            .item("partitions", number)
            .resource("KafkaConsumerLag", fields)
    }
}
