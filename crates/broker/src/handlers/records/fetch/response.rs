//! Converts the results of a fetch for the client: changed partitions, grouped by topic.

use std::collections::BTreeMap;

use ottla_broker_state::context::RequestContext;
use ottla_broker_state::fetch_session::{
    FetchContext, FetchTarget, FetchTopicKey, PartitionStatus,
};
use ottla_network::metrics::FetchMetrics;
use ottla_protocol::ErrorCode;
use ottla_protocol::fetch::{
    EpochEndOffset, FetchPartitionResponse, FetchResponse, FetchTopicResponse, NodeEndpoint,
    RecordSlices,
};
use ottla_protocol::messages::FetchRequest;
use ottla_replication::{FetchIsolation, ReadData, Watermarks};

use super::super::hints;
use super::read::{PendingFetch, ReadPass, ReadResult};
use super::request::FIRST_WITH_TOPIC_IDS;

/// Means that there is no preferred read replica.
const NO_PREFERRED_REPLICA: i32 = -1;

/// Completes the request in its session and creates the response.
pub(super) fn finish(
    reading: PendingFetch,
    round: ReadPass,
    context: FetchContext,
) -> FetchResponse {
    let isolation = reading.limits.isolation;
    count(&reading.broker.metrics.fetches, &round);
    let mut partitions: Vec<FetchPartitionResponse> = round
        .results
        .into_iter()
        .map(|found| partition(found, isolation))
        .collect();
    let node_endpoints = add_current_leaders(&reading, &mut partitions);
    let PendingFetch {
        broker,
        requested: wanted,
        ..
    } = reading;
    let statuses: Vec<(FetchTarget, PartitionStatus)> = wanted
        .into_iter()
        .map(|wanted| wanted.target)
        .zip(partitions.iter().map(status))
        .collect();
    let reply = {
        let now_ms = broker.clock.now_ms();
        let fresh_id = || (broker.random.lock().next_u64() >> 33) as i32;
        broker
            .fetches
            .sessions
            .finish(context, &statuses, now_ms, fresh_id)
    };
    let kept = statuses
        .into_iter()
        .zip(partitions)
        .zip(reply.included)
        .filter(|(_, kept)| *kept);
    FetchResponse {
        error_code: reply.error.code(),
        session_id: reply.session_id,
        responses: by_topic(kept.map(|(((target, _), partition), _)| (target, partition))),
        node_endpoints,
        ..FetchResponse::default()
    }
}

fn count(metrics: &FetchMetrics, round: &ReadPass) {
    for found in &round.results {
        match found {
            ReadResult::Data {
                data, is_leader, ..
            } => {
                data.count_as_fetched();
                if *is_leader {
                    metrics.read_from_leader(data.records.size_bytes)
                } else {
                    metrics.read_from_follower(data.records.size_bytes)
                }
            }
            ReadResult::PreferredReplica(..) => metrics.preferred_replica_returned(),
            ReadResult::Diverging(..) | ReadResult::Failed(_) | ReadResult::Rejected(_) => {}
        }
    }
}

/// Adds the current leader to each partition that was requested from the wrong broker; returns the
/// leaders' endpoints.
fn add_current_leaders(
    reading: &PendingFetch,
    partitions: &mut [FetchPartitionResponse],
) -> Vec<NodeEndpoint> {
    let Some(leaders) = &reading.hints else {
        return Vec::new();
    };
    let mut endpoints = BTreeMap::new();
    let image = leaders.image();
    for (wanted, partition) in reading.requested.iter().zip(partitions) {
        let topic = wanted.topic.ok().and_then(|id| image.topic_by_id(id));
        let Some(topic) = topic.filter(|_| hints::needs_current_leader(partition)) else {
            continue;
        };
        let FetchTarget { key, request, .. } = &wanted.target;
        let expected_epoch = request.current_leader_epoch;
        if let Some(hint) = leaders.for_client(&image, topic, key.partition, expected_epoch) {
            partition.current_leader = Some(hints::leader(&hint));
            endpoints.insert(hint.node, hints::endpoint(hint));
        }
    }
    endpoints.into_values().collect()
}

/// Rejects the whole request. Versions with topic names have the error in each partition too.
pub(super) fn rejected(
    call: RequestContext<'_>,
    request: &FetchRequest,
    code: ErrorCode,
) -> FetchResponse {
    let with_partitions = call.version() < FIRST_WITH_TOPIC_IDS;
    let topics = request.topics.iter().filter(|_| with_partitions);
    let topics = topics.map(|topic| FetchTopicResponse {
        topic: topic.topic.to_string(),
        partitions: topic
            .partitions
            .iter()
            .map(|asked| FetchPartitionResponse {
                partition_index: asked.partition,
                ..partition(ReadResult::Rejected(code), FetchIsolation::ReadUncommitted)
            })
            .collect(),
        ..FetchTopicResponse::default()
    });
    FetchResponse {
        error_code: code.code(),
        session_id: request.session_id,
        responses: topics.collect(),
        ..FetchResponse::default()
    }
}

fn partition(found: ReadResult, isolation: FetchIsolation) -> FetchPartitionResponse {
    match found {
        ReadResult::Failed(code) => FetchPartitionResponse {
            error_code: code.code(),
            ..FetchPartitionResponse::default()
        },
        ReadResult::Rejected(code) => FetchPartitionResponse {
            error_code: code.code(),
            aborted_transactions: Some(Vec::new()),
            ..FetchPartitionResponse::default()
        },
        ReadResult::Diverging(end, watermarks) => FetchPartitionResponse {
            diverging_epoch: Some(EpochEndOffset {
                epoch: end.epoch,
                end_offset: end.end_offset,
            }),
            ..bounded_by(watermarks)
        },
        ReadResult::PreferredReplica(node, watermarks) => FetchPartitionResponse {
            preferred_read_replica: node.0,
            ..bounded_by(watermarks)
        },
        ReadResult::Data {
            data:
                ReadData {
                    records,
                    aborted,
                    watermarks,
                    ..
                },
            ..
        } => FetchPartitionResponse {
            aborted_transactions: (isolation == FetchIsolation::ReadCommitted).then_some(aborted),
            records: RecordSlices(records.slices),
            ..bounded_by(watermarks)
        },
    }
}

fn bounded_by(watermarks: Watermarks) -> FetchPartitionResponse {
    FetchPartitionResponse {
        high_watermark: watermarks.high_watermark,
        last_stable_offset: watermarks.last_stable_offset,
        log_start_offset: watermarks.log_start_offset,
        ..FetchPartitionResponse::default()
    }
}

fn status(partition: &FetchPartitionResponse) -> PartitionStatus {
    PartitionStatus {
        high_watermark: partition.high_watermark,
        log_start_offset: partition.log_start_offset,
        has_records: !partition.records.0.is_empty(),
        has_error: partition.error_code != ErrorCode::None.code(),
        is_urgent: partition.diverging_epoch.is_some()
            || partition.preferred_read_replica != NO_PREFERRED_REPLICA,
    }
}

/// Consecutive partitions of a topic share an entry; the order of partitions is kept.
fn by_topic(
    partitions: impl Iterator<Item = (FetchTarget, FetchPartitionResponse)>,
) -> Vec<FetchTopicResponse> {
    let mut topics: Vec<FetchTopicResponse> = Vec::new();
    let mut last: Option<FetchTopicKey> = None;
    for (target, mut partition) in partitions {
        partition.partition_index = target.key.partition;
        if last.as_ref() != Some(&target.key.topic) {
            let topic = match &target.key.topic {
                FetchTopicKey::Id(id) => FetchTopicResponse {
                    topic_id: *id,
                    ..FetchTopicResponse::default()
                },
                FetchTopicKey::Name(name) => FetchTopicResponse {
                    topic: name.to_string(),
                    ..FetchTopicResponse::default()
                },
            };
            topics.push(topic);
            last = Some(target.key.topic);
        }
        let topic = topics
            .last_mut()
            .expect("one was just pushed, or was there");
        topic.partitions.push(partition);
    }
    topics
}
