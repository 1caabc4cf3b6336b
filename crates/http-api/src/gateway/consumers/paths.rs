//! The requests about consumers, but for their records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_client::admin::CommittedOffset;
use ottla_client::membership::GroupSubscription;
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use serde::Deserialize;
use serde_json::{Value, json};

use super::options::ConsumerOptions;
use super::state::ConsumerState;
use super::table::InstanceInUse;
use crate::gateway::call::{GatewayCall, encoded, kafka_json, no_content, partition_of};
use crate::gateway::envelope::timestamp;
use crate::gateway::error::{GatewayError, GatewayErrorCode, GatewayResult};
use crate::gateway::json_slices::unprocessable;
use crate::gateway::limits::{NAME_BYTES_MAX, PATTERN_BYTES_MAX};
use crate::registry::shown;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SubscriptionBody {
    topics: Option<BTreeSet<String>>,
    topic_pattern: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartitionsBody {
    partitions: Vec<PartitionInBody>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PartitionInBody {
    topic: String,
    partition: i32,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OffsetsBody {
    offsets: Option<Vec<OffsetInBody>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PositionsBody {
    offsets: Option<Vec<OffsetInBody>>,
    timestamps: Option<Vec<TimestampInBody>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TimestampInBody {
    topic: String,
    partition: i32,
    timestamp: Value,
    /// Only commits have a use for it.
    #[serde(rename = "metadata")]
    _metadata: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct OffsetInBody {
    topic: String,
    partition: i32,
    offset: i64,
    metadata: Option<String>,
}

pub(in crate::gateway) async fn create(call: Arc<GatewayCall>) -> GatewayResult {
    let (group, options) = (call.segment("group"), ConsumerOptions::new(call.json()?)?);
    if group.len() > NAME_BYTES_MAX {
        let message = format!("The group name exceeds the limit of {NAME_BYTES_MAX} bytes.");
        return Err(GatewayErrorCode::InvalidConsumerConfig.because(message));
    }
    // Who has no right to the group shall not take one of the places.
    call.client.admin().find_coordinator(group).await?;
    let random = || format!("rest-consumer-{}", call.broker().random_uuid());
    let name = options.name.clone().unwrap_or_else(random);
    let state = ConsumerState::new(&call, options);
    call.service().consumers.insert(&call, &name, state)?;
    let (origin, group, segment) = (call.origin(), encoded(group), encoded(&name));
    let uri = format!("{origin}/consumers/{group}/instances/{segment}");
    kafka_json(&json!({"instance_id": name, "base_uri": uri}))
}

pub(in crate::gateway) async fn delete(call: Arc<GatewayCall>) -> GatewayResult {
    InstanceInUse::of(&call)?.delete().await;
    no_content()
}

/// For a pattern, the topics of which it has partitions.
pub(in crate::gateway) async fn subscription(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let state = instance.lock().await?;
    let topics: BTreeSet<&str> = match state.subscription() {
        None => BTreeSet::new(),
        Some(GroupSubscription::Topics(topics)) => topics.iter().map(String::as_str).collect(),
        Some(GroupSubscription::Pattern(_)) => {
            state.positions.partitions().map(|it| &*it.topic).collect()
        }
    };
    kafka_json(&json!({"topics": topics}))
}

pub(in crate::gateway) async fn subscribe(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let sent: SubscriptionBody = call.json()?;
    let too_long = |what, bytes_max| {
        Err(GatewayErrorCode::Unprocessable
            .because(format!("{what} must not be longer than {bytes_max} bytes.")))
    };
    if sent
        .topic_pattern
        .as_ref()
        .is_some_and(|it| it.len() > PATTERN_BYTES_MAX)
    {
        return too_long("'topic_pattern'", PATTERN_BYTES_MAX);
    } else if sent
        .topics
        .iter()
        .flatten()
        .any(|it| it.len() > NAME_BYTES_MAX)
    {
        return too_long("A topic name", NAME_BYTES_MAX);
    }
    let topics = sent.topics.filter(|it| !it.is_empty());
    let subscription = match (topics, sent.topic_pattern.filter(|it| !it.is_empty())) {
        (Some(topics), None) => GroupSubscription::Topics(topics),
        (None, Some(pattern)) => GroupSubscription::Pattern(pattern),
        _ => {
            let message =
                "A subscription must specify exactly one of 'topics' and 'topic_pattern'.";
            return Err(GatewayErrorCode::IllegalState.because(message));
        }
    };
    instance.lock().await?.subscribe(subscription).await?;
    no_content()
}

pub(in crate::gateway) async fn unsubscribe(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let mut state = instance.lock().await?;
    state.positions.confirm();
    state.leave().await;
    no_content()
}

pub(in crate::gateway) async fn assignments(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let state = instance.lock().await?;
    let partitions = state.positions.partitions();
    let partitions = partitions.map(|it| json!({"topic": &*it.topic, "partition": it.partition}));
    kafka_json(&json!({"partitions": Vec::from_iter(partitions)}))
}

pub(in crate::gateway) async fn assign(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let partitions = partitions(&call)?;
    check_existence(&call, &partitions).await?;
    instance.lock().await?.assign(partitions).await?;
    no_content()
}

pub(in crate::gateway) async fn seek(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    let sent: PositionsBody = call.json()?;
    if sent.offsets.is_none() && sent.timestamps.is_none() {
        return Err(unprocessable(
            "The request body contains neither offsets nor timestamps.",
        ));
    }
    let offsets = offsets(sent.offsets.unwrap_or_default(), 0)?;
    let mut positions = BTreeMap::from_iter(
        offsets
            .into_iter()
            .map(|(partition, it)| (partition, it.offset)),
    );
    let mut by_time = BTreeMap::<i64, Vec<TopicPartition>>::new();
    for it in sent.timestamps.unwrap_or_default() {
        let partitions = by_time
            .entry(timestamp(&it.timestamp.to_string())?)
            .or_default();
        partitions.push(TopicPartition::new(it.topic, it.partition));
    }
    let mut state = instance.lock().await?;
    check_assigned(&state, positions.keys().chain(by_time.values().flatten()))?;
    for (time, partitions) in by_time {
        // If no record is that late, the consumer continues at the end as it was before the search.
        positions.extend(
            state
                .look_up(partitions.clone(), OffsetSpec::Latest)
                .await?,
        );
        let found = state
            .look_up(partitions, OffsetSpec::Timestamp(time))
            .await?;
        positions.extend(found.into_iter().filter(|(_, offset)| offset.0 >= 0));
    }
    for (partition, offset) in positions {
        state.positions.move_to(partition, offset);
    }
    no_content()
}

pub(in crate::gateway) async fn seek_to_beginning(call: Arc<GatewayCall>) -> GatewayResult {
    seek_to(&call, OffsetSpec::Earliest).await
}

pub(in crate::gateway) async fn seek_to_end(call: Arc<GatewayCall>) -> GatewayResult {
    seek_to(&call, OffsetSpec::Latest).await
}

async fn seek_to(call: &GatewayCall, spec: OffsetSpec) -> GatewayResult {
    let instance = InstanceInUse::of(call)?;
    let mut partitions = Vec::from_iter(partitions(call)?);
    let mut state = instance.lock().await?;
    check_assigned(&state, partitions.iter())?;
    // As in Kafka's consumer, none stands for all.
    if partitions.is_empty() {
        partitions.extend(state.positions.partitions().cloned());
    }
    for (partition, offset) in state.look_up(partitions, spec).await? {
        state.positions.move_to(partition, offset);
    }
    no_content()
}

/// Partitions without a committed offset are left out.
pub(in crate::gateway) async fn committed(call: Arc<GatewayCall>) -> GatewayResult {
    let _instance = InstanceInUse::of(&call)?;
    let partitions = partitions(&call)?;
    let admin = call.client.admin();
    let mut committed = admin.group_offsets(call.segment("group")).await?;
    let mut offsets = Vec::new();
    for partition in partitions {
        if let Some(found) = committed.remove(&partition).transpose()? {
            offsets.push(json!({
                "topic": &*partition.topic,
                "partition": partition.partition,
                "offset": found.offset.0,
                "metadata": found.metadata,
            }));
        }
    }
    kafka_json(&json!({"offsets": offsets}))
}

/// The body names the last records that were read, so the group's offsets are one higher. Without it, all that were read.
/// The response waits for the commit also with `async`.
pub(in crate::gateway) async fn commit(call: Arc<GatewayCall>) -> GatewayResult {
    let instance = InstanceInUse::of(&call)?;
    if let Some(sent) = call.json::<OffsetsBody>()?.offsets {
        let offsets = offsets(sent, 1)?;
        // The client would wait for a partition that is not known yet.
        check_existence(&call, &offsets.keys().cloned().collect()).await?;
        instance.lock().await?.commit(offsets).await?;
    } else {
        let mut state = instance.lock().await?;
        let all = state.positions.known();
        state.commit_offsets(all).await?;
    }
    // The REST Proxy returns 200, but this status has been released.
    no_content()
}

fn partitions(call: &GatewayCall) -> Result<BTreeSet<TopicPartition>, GatewayError> {
    let sent = call.json::<PartitionsBody>()?.partitions.into_iter();
    Ok(sent
        .map(|it| TopicPartition::new(it.topic, it.partition))
        .collect())
}

/// Each with `added` more than the body says.
fn offsets(
    sent: Vec<OffsetInBody>,
    added: i64,
) -> Result<BTreeMap<TopicPartition, CommittedOffset>, GatewayError> {
    let read = |sent: OffsetInBody| {
        let offset = sent.offset.checked_add(added).filter(|it| *it >= 0);
        let offset = offset.ok_or_else(|| unprocessable("An offset is negative or too large."))?;
        let committed = CommittedOffset {
            metadata: sent.metadata.unwrap_or_default(),
            ..CommittedOffset::new(Offset(offset))
        };
        Ok((TopicPartition::new(sent.topic, sent.partition), committed))
    };
    sent.into_iter().map(read).collect()
}

async fn check_existence(
    call: &GatewayCall,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<(), GatewayError> {
    for partition in partitions {
        // The client of a request knows only what it has asked for.
        let topic = match call.client.view().topics.get(&partition.topic).cloned() {
            Some(topic) => topic,
            None => call.topic(&partition.topic).await?,
        };
        partition_of(&topic, partition.partition)?;
    }
    Ok(())
}

fn check_assigned<'a>(
    state: &ConsumerState,
    mut partitions: impl Iterator<Item = &'a TopicPartition>,
) -> Result<(), GatewayError> {
    match partitions.find(|it| !state.positions.has(it)) {
        None => Ok(()),
        Some(other) => Err(GatewayErrorCode::IllegalState.because(format!(
            "The partition {} is not assigned to this consumer.",
            shown(&other.to_string())
        ))),
    }
}
