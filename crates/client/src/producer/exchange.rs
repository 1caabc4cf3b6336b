//! One Produce request, and the result of each of its batches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use ottla_protocol::messages::{ProduceRequest, ProduceResponse};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, TopicId};

use super::accumulator::DrainedBatch;
use super::batch::BatchAppendInfo;
use super::config::{Acks, ProducerConfig};
use super::queue::SendResult;
use super::request::{FIRST_WITH_TOPIC_IDS, ProduceBody, TopicBatches};
use crate::cluster::{BrokerNode, ClusterView, LeaderHint};
use crate::connection::{BrokerConnection, PendingResponse};
use crate::error::ConnectionError;
use crate::partition::TopicPartition;

/// The batches of one request with their results, and the leaders that the response named.
#[derive(Default)]
pub(super) struct ProduceExchange {
    pub(super) results: Vec<(DrainedBatch, SendResult)>,
    pub(super) hints: Vec<(TopicPartition, LeaderHint)>,
}

/// Sends the batches as one request. The future returns the results; if nothing was sent, `Err` has them already.
pub(super) fn send_batches(
    connection: &BrokerConnection,
    view: &ClusterView,
    config: &ProducerConfig,
    timeout: Duration,
    batches: Vec<DrainedBatch>,
) -> Result<impl Future<Output = ProduceExchange> + Send + 'static, ProduceExchange> {
    let mut done = ProduceExchange::default();
    let (topics, sent) = build(view, batches, &mut done);
    if sent.is_empty() {
        return Err(done);
    }
    let acks = config.acks;
    match write(connection, acks, timeout, &topics) {
        Ok(pending) => Ok(async move {
            let ids = topics
                .iter()
                .map(|topic| (topic.id, topic.name.clone()))
                .collect();
            done.take_response(pending, acks, ids, sent).await;
            done
        }),
        Err(error) => {
            let not_sent = |taken| (taken, SendResult::NotSent(error.to_string()));
            done.results.extend(sent.into_iter().map(not_sent));
            Err(done)
        }
    }
}

/// Encodes the batches, by topic. A batch that cannot be encoded gets its result at once.
fn build(
    view: &ClusterView,
    batches: Vec<DrainedBatch>,
    done: &mut ProduceExchange,
) -> (Vec<TopicBatches>, Vec<DrainedBatch>) {
    let mut topics: BTreeMap<Arc<str>, TopicBatches> = BTreeMap::new();
    let mut sent = Vec::with_capacity(batches.len());
    for mut taken in batches {
        let batch = match taken.batch.encode() {
            Ok(batch) => batch,
            Err(error) => {
                done.results.push((taken, SendResult::Unsendable(error)));
                continue;
            }
        };
        let partition = taken.batch.partition();
        let topic = topics
            .entry(partition.topic.clone())
            .or_insert_with(|| TopicBatches {
                name: partition.topic.clone(),
                id: view
                    .topics
                    .get(&partition.topic)
                    .map_or(TopicId::ZERO, |topic| topic.id),
                partitions: Vec::new(),
            });
        topic.partitions.push((partition.partition, batch));
        sent.push(taken);
    }
    (topics.into_values().collect(), sent)
}

fn write(
    connection: &BrokerConnection,
    acks: Acks,
    timeout: Duration,
    topics: &[TopicBatches],
) -> Result<PendingResponse<ProduceRequest>, ConnectionError> {
    let mut version = connection.versions().latest_usable::<ProduceRequest>()?;
    if topics.iter().any(|topic| topic.id.is_zero()) {
        version = version.min(FIRST_WITH_TOPIC_IDS - 1);
    }
    // The broker's response must have time to arrive before this client's timeout.
    let broker_timeout = timeout.saturating_sub(Duration::from_millis(500));
    let body = ProduceBody {
        acks: acks.code(),
        timeout_ms: i32::try_from(broker_timeout.as_millis()).unwrap_or(i32::MAX),
        topics,
    };
    let encode =
        |correlation_id, client_id: &str| Ok(body.frame(version, correlation_id, client_id));
    match acks {
        Acks::None => connection.try_send_unanswered_frame(version, encode),
        Acks::Leader | Acks::All => connection.try_send_frame(version, encode),
    }
}

impl ProduceExchange {
    async fn take_response(
        &mut self,
        pending: PendingResponse<ProduceRequest>,
        acks: Acks,
        ids: BTreeMap<TopicId, Arc<str>>,
        sent: Vec<DrainedBatch>,
    ) {
        let response = match acks {
            Acks::None => pending.frame().await.map(|_| None),
            Acks::Leader | Acks::All => pending.response().await.map(Some),
        };
        match response {
            Ok(Some(response)) => self.apply_response(&response, &ids, sent),
            Ok(None) => {
                let written = |taken| (taken, SendResult::Appended(BatchAppendInfo::UNKNOWN));
                self.results.extend(sent.into_iter().map(written));
            }
            Err(error) => {
                let lost = |taken| (taken, SendResult::Lost(error.to_string()));
                self.results.extend(sent.into_iter().map(lost));
            }
        }
    }

    fn apply_response(
        &mut self,
        response: &ProduceResponse,
        ids: &BTreeMap<TopicId, Arc<str>>,
        sent: Vec<DrainedBatch>,
    ) {
        let mut by_partition = BTreeMap::new();
        for topic in &response.responses {
            let Some(name) = name_of(topic, ids) else {
                continue;
            };
            for partition in &topic.partition_responses {
                let key = TopicPartition::new(name.clone(), partition.index);
                self.hints
                    .extend(hint(response, partition).map(|hint| (key.clone(), hint)));
                by_partition.insert(key, partition);
            }
        }
        for taken in sent {
            let answer = match by_partition.get(taken.batch.partition()) {
                Some(partition) => answer(partition),
                None => SendResult::Lost(
                    "the produce response does not include this partition".to_owned(),
                ),
            };
            self.results.push((taken, answer));
        }
    }
}

/// The topic's name; newer responses have only its id.
fn name_of(topic: &TopicProduceResponse, ids: &BTreeMap<TopicId, Arc<str>>) -> Option<Arc<str>> {
    if topic.topic_id.is_nil() {
        return Some(Arc::from(topic.name.0.as_str()));
    }
    ids.get(&TopicId(topic.topic_id)).cloned()
}

fn answer(partition: &PartitionProduceResponse) -> SendResult {
    match ErrorCode::from_code(partition.error_code) {
        ErrorCode::None => SendResult::Appended(BatchAppendInfo {
            base_offset: Some(Offset(partition.base_offset))
                .filter(|&offset| offset >= Offset::ZERO),
            log_append_time_ms: Some(partition.log_append_time_ms).filter(|&time| time >= 0),
        }),
        code => {
            let of_a_record = partition
                .record_errors
                .iter()
                .find_map(|error| error.batch_index_error_message.as_ref());
            let detail = partition.error_message.as_ref().or(of_a_record);
            SendResult::Rejected {
                code,
                detail: detail.map(|text| text.to_string()),
            }
        }
    }
}

/// The partition's current leader, if an error response names it (KIP-951).
fn hint(response: &ProduceResponse, partition: &PartitionProduceResponse) -> Option<LeaderHint> {
    let leader = &partition.current_leader;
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

/// The topic whose metadata may be stale, judging by this result.
pub(super) fn topic_with_stale_metadata(
    taken: &DrainedBatch,
    response: &SendResult,
) -> Option<Arc<str>> {
    let is_in_doubt = match response {
        SendResult::Appended(_) | SendResult::Unsendable(_) => false,
        SendResult::Lost(_) | SendResult::NotSent(_) => true,
        SendResult::Rejected { code, .. } => matches!(
            code,
            ErrorCode::NotLeaderOrFollower
                | ErrorCode::LeaderNotAvailable
                | ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::KafkaStorageError
                | ErrorCode::FencedLeaderEpoch
                | ErrorCode::ReplicaNotAvailable
        ),
    };
    is_in_doubt.then(|| taken.batch.partition().topic.clone())
}
