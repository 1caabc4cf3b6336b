//! DeleteRecords: moves the log start offset of partitions; records before it are deleted on all
//! replicas.

use std::time::Duration;

use futures::future::join_all;
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::errors::delete_records_error;
use ottla_broker_state::limits::ADMIN_REQUEST_TIMEOUT;
use ottla_broker_state::partitions::OpenReplica;
use ottla_metadata::config::is_true;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::extensions::function_state::REBUILDING;
use ottla_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use ottla_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use ottla_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::{Instant, timeout_at};

use super::replica_lookup::leader_by_name;

/// The offset that stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;
/// The low watermark in a response with an error.
const NO_LOW_WATERMARK: i64 = -1;

pub(crate) fn handle(call: RequestContext<'_>, request: DeleteRecordsRequest) -> Reply {
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let deadline = Instant::now() + timeout;
    let image = call.metadata_image();
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut deletions = Vec::new();
    let (access, requested) = call.authorize_each(request.topics, |topic| {
        call.is_authorized(Operation::Delete, AclResource::Topic(&topic.name))
    });
    for (topic, allowed) in requested {
        let mut results = DeleteRecordsTopicResult::default().with_name(topic.name.clone());
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let started = if allowed {
                start(call, &image, &topic, partition)
            } else {
                Err(ErrorCode::TopicAuthorizationFailed)
            };
            let mut result = DeleteRecordsPartitionResult::default()
                .with_partition_index(index)
                .with_low_watermark(NO_LOW_WATERMARK);
            match started {
                Err(code) => result.error_code = code.code(),
                Ok((replica, offset)) => deletions.push(Deletion {
                    topic: topics.len(),
                    partition: results.partitions.len(),
                    replica,
                    offset,
                }),
            }
            results.partitions.push(result);
        }
        topics.push(results);
    }
    access.later(finish(topics, deletions, deadline))
}

/// A pending change of a log start offset, and the place of its result.
struct Deletion {
    topic: usize,
    partition: usize,
    replica: OpenReplica,
    offset: Offset,
}

fn start(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &DeleteRecordsTopic,
    partition: &DeleteRecordsPartition,
) -> Result<(OpenReplica, Offset), ErrorCode> {
    let found = image.topic(&topic.name);
    if found
        .and_then(|found| found.partition(partition.partition_index))
        .is_none()
    {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    if is_internal(&topic.name) {
        return Err(ErrorCode::InvalidTopicException);
    }
    let replica = leader_by_name(call, image, &topic.name, partition.partition_index)?;
    // The state of a function is deleted only by a rebuild.
    let is_allowed = match image.state_owner(&topic.name) {
        Some(group) => image
            .group_configs(group)
            .is_some_and(|it| is_true(it.get(REBUILDING))),
        None => replica.settings.allows_deletion(),
    };
    if !is_allowed || replica.settings.mirror().is_some_and(|it| it.is_mirror) {
        return Err(ErrorCode::PolicyViolation);
    }
    let offset = match partition.offset {
        HIGH_WATERMARK => replica.partition.watermarks().high_watermark,
        offset => Offset(offset),
    };
    if found.is_some_and(|it| call.broker.defer_deletion(it, &replica.partition, offset)) {
        let start = replica.partition.watermarks().log_start_offset;
        return Ok((replica, start));
    }
    Ok((replica, offset))
}

async fn finish(
    mut topics: Vec<DeleteRecordsTopicResult>,
    deletions: Vec<Deletion>,
    deadline: Instant,
) -> DeleteRecordsResponse {
    let results = join_all(deletions.iter().map(|deletion| {
        let partition = &deletion.replica.partition;
        // As in Kafka, the request's timeout only limits the wait for other replicas.
        let deadline = match partition.voters().len() {
            1 => deadline.max(Instant::now() + ADMIN_REQUEST_TIMEOUT),
            _ => deadline,
        };
        timeout_at(deadline, partition.delete_records(deletion.offset))
    }));
    for (deletion, deleted) in deletions.iter().zip(results.await) {
        let result = &mut topics[deletion.topic].partitions[deletion.partition];
        match deleted {
            Ok(Ok(low_watermark)) => result.low_watermark = low_watermark.0,
            Ok(Err(error)) => result.error_code = delete_records_error(&error).code(),
            Err(_elapsed) => result.error_code = ErrorCode::RequestTimedOut.code(),
        }
    }
    DeleteRecordsResponse::default().with_topics(topics)
}
