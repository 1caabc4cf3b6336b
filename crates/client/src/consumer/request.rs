//! A Fetch request for the partitions of one leader, and its response.
//!
//! No fetch sessions: every request names all its partitions, and a consumer has few.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ottla_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use ottla_protocol::messages::{BrokerId, FetchRequest, FetchResponse, TopicName};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, TopicId};

use super::batch_filter::AbortedTransactionStart;
use super::config::ConsumerConfig;
use crate::cluster::{BrokerNode, ClusterView, LeaderHint};
use crate::connection::BrokerConnection;
use crate::error::ConnectionError;
use crate::partition::{IsolationLevel, TopicPartition};
use crate::wire::str_bytes;

/// The first version that names topics by id.
const FIRST_WITH_TOPIC_IDS: i16 = 13;
/// The session epoch of a request outside any session.
const NO_SESSION_EPOCH: i32 = -1;

/// The first version with which a leader reports that its log was truncated below the fetch offset (KIP-320).
const FIRST_WITH_LAST_EPOCH: i16 = 12;

/// Partitions to fetch, each with its position.
pub(super) type FetchTargets = Vec<(TopicPartition, FetchPosition)>;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FetchPosition {
    pub offset: Offset,
    /// That of the batch before the offset, if the leader is to check it.
    pub last_epoch: Option<LeaderEpoch>,
}

#[derive(Clone, Debug)]
pub(super) struct PartitionFetchResult {
    pub(super) code: ErrorCode,
    pub(super) high_watermark: Offset,
    pub(super) last_stable_offset: Offset,
    pub(super) log_start_offset: Offset,
    pub(super) aborted: Vec<AbortedTransactionStart>,
    pub(super) records: Bytes,
    /// The leader lacks the records from this offset on that were fetched before.
    pub(super) diverges_at: Option<Offset>,
}

/// The response for all partitions, and the leaders that it names.
#[derive(Debug, Default)]
pub(super) struct FetchResult {
    pub(super) partitions: BTreeMap<TopicPartition, PartitionFetchResult>,
    pub(super) hints: Vec<(TopicPartition, LeaderHint)>,
}

/// Sends one Fetch request to a leader.
pub(super) async fn fetch(
    connection: BrokerConnection,
    view: Arc<ClusterView>,
    config: ConsumerConfig,
    asked: FetchTargets,
) -> (FetchTargets, Result<FetchResult, ConnectionError>) {
    let responses = send_fetch(&connection, &view, &config, &asked).await;
    (asked, responses)
}

async fn send_fetch(
    connection: &BrokerConnection,
    view: &ClusterView,
    config: &ConsumerConfig,
    asked: &FetchTargets,
) -> Result<FetchResult, ConnectionError> {
    let mut topics = by_topic(view, config, asked);
    let ids = topics
        .iter()
        .map(|topic| (TopicId(topic.topic_id), Arc::from(topic.topic.0.as_str())))
        .collect();
    let mut version = connection.versions().latest_usable::<FetchRequest>()?;
    if topics.iter().any(|topic| topic.topic_id.is_nil()) {
        version = version.min(FIRST_WITH_TOPIC_IDS - 1);
    }
    if version < FIRST_WITH_LAST_EPOCH {
        for partition in topics.iter_mut().flat_map(|it| &mut it.partitions) {
            partition.last_fetched_epoch = -1;
        }
    }
    let request = FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_max_wait_ms(i32::try_from(config.max_wait.as_millis()).unwrap_or(i32::MAX))
        .with_min_bytes(config.min_bytes)
        .with_max_bytes(config.fetch_bytes_max)
        .with_isolation_level(config.isolation.code())
        .with_session_id(0)
        .with_session_epoch(NO_SESSION_EPOCH)
        .with_topics(topics);
    let pending = connection.send(&request, version).await?;
    let response = pending.extend_timeout(config.max_wait).response().await?;
    Ok(fetch_result(&response, &ids, config.isolation, asked))
}

fn by_topic(view: &ClusterView, config: &ConsumerConfig, asked: &FetchTargets) -> Vec<FetchTopic> {
    let mut topics: Vec<FetchTopic> = Vec::new();
    let mut indexes: BTreeMap<&str, usize> = BTreeMap::new();
    for (partition, position) in asked {
        let known = view.partition(&partition.topic, partition.partition);
        let fetch = FetchPartition::default()
            .with_partition(partition.partition)
            .with_current_leader_epoch(known.map_or(-1, |known| known.leader_epoch.0))
            .with_fetch_offset(position.offset.0)
            .with_last_fetched_epoch(position.last_epoch.map_or(-1, |it| it.0))
            .with_log_start_offset(-1)
            .with_partition_max_bytes(config.partition_bytes_max);
        // Topics keep the order of the partitions: the broker serves the first one first.
        let index = *indexes.entry(&partition.topic).or_insert_with(|| {
            let id = view
                .topics
                .get(&partition.topic)
                .map_or(TopicId::ZERO, |topic| topic.id);
            let topic = FetchTopic::default()
                .with_topic(TopicName(str_bytes(&partition.topic)))
                .with_topic_id(id.0);
            topics.push(topic);
            topics.len() - 1
        });
        topics[index].partitions.push(fetch);
    }
    topics
}

fn fetch_result(
    response: &FetchResponse,
    ids: &BTreeMap<TopicId, Arc<str>>,
    isolation: IsolationLevel,
    asked: &FetchTargets,
) -> FetchResult {
    let mut result = FetchResult::default();
    let top_level_error = ErrorCode::from_code(response.error_code);
    if top_level_error != ErrorCode::None {
        let rejected = asked
            .iter()
            .map(|(partition, _)| (partition.clone(), error_response(top_level_error)));
        result.partitions.extend(rejected);
        return result;
    }
    for topic in &response.responses {
        let Some(name) = name_of(topic, ids) else {
            continue;
        };
        for data in &topic.partitions {
            let partition = TopicPartition::new(name.clone(), data.partition_index);
            result
                .hints
                .extend(hint(response, data).map(|hint| (partition.clone(), hint)));
            result.partitions.insert(partition, answer(data, isolation));
        }
    }
    result
}

fn name_of(topic: &FetchableTopicResponse, ids: &BTreeMap<TopicId, Arc<str>>) -> Option<Arc<str>> {
    if topic.topic_id.is_nil() {
        return Some(Arc::from(topic.topic.0.as_str()));
    }
    ids.get(&TopicId(topic.topic_id)).cloned()
}

fn answer(data: &PartitionData, isolation: IsolationLevel) -> PartitionFetchResult {
    let aborted = match (isolation, &data.aborted_transactions) {
        (IsolationLevel::ReadCommitted, Some(aborted)) => aborted
            .iter()
            .map(|aborted| AbortedTransactionStart {
                producer_id: aborted.producer_id.0,
                first_offset: Offset(aborted.first_offset),
            })
            .collect(),
        _ => Vec::new(),
    };
    PartitionFetchResult {
        code: ErrorCode::from_code(data.error_code),
        high_watermark: Offset(data.high_watermark),
        last_stable_offset: Offset(data.last_stable_offset),
        log_start_offset: Offset(data.log_start_offset),
        aborted,
        records: data.records.clone().unwrap_or_default(),
        diverges_at: Some(Offset(data.diverging_epoch.end_offset)).filter(|it| *it >= Offset::ZERO),
    }
}

fn error_response(code: ErrorCode) -> PartitionFetchResult {
    PartitionFetchResult {
        code,
        high_watermark: Offset::NONE,
        last_stable_offset: Offset::NONE,
        log_start_offset: Offset::NONE,
        aborted: Vec::new(),
        records: Bytes::new(),
        diverges_at: None,
    }
}

/// The partition's current leader, if an error response names it (KIP-951).
fn hint(response: &FetchResponse, data: &PartitionData) -> Option<LeaderHint> {
    let leader = &data.current_leader;
    let endpoint = response
        .node_endpoints
        .iter()
        .find(|node| node.node_id == leader.leader_id)?;
    Some(LeaderHint {
        leader: BrokerNode::new(
            endpoint.node_id,
            &endpoint.host,
            endpoint.port,
            endpoint.rack.as_ref(),
        ),
        epoch: LeaderEpoch(leader.leader_epoch),
    })
}
