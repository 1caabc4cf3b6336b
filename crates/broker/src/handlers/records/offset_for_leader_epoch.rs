//! OffsetForLeaderEpoch: the end offset of an epoch in this log, with which a client detects that
//! records it has read were truncated (KIP-320).

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use ottla_protocol::messages::offset_for_leader_epoch_response::{
    EpochEndOffset, OffsetForLeaderTopicResult,
};
use ottla_protocol::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};
use ottla_protocol::{ErrorCode, LeaderEpoch};
use ottla_storage::EpochEnd;

use super::replica_lookup::{check_epoch, known_epoch, readable_by_name};

pub(crate) fn handle(call: RequestContext<'_>, request: OffsetForLeaderEpochRequest) -> Reply {
    let image = call.metadata_image();
    let is_replica = call.has_right(Operation::ClusterAction, AclResource::Cluster);
    let (access, topics) = call.authorize_each(request.topics, |topic| {
        is_replica || call.is_authorized(Operation::Describe, AclResource::Topic(&topic.topic))
    });
    let topics = topics.map(|(topic, allowed)| {
        let partitions = topic.partitions.iter().map(|partition| {
            let end = if allowed {
                epoch_end(call, &image, &topic.topic, partition)
            } else {
                Err(ErrorCode::TopicAuthorizationFailed)
            };
            let answer = EpochEndOffset::default().with_partition(partition.partition);
            match end {
                Ok(end) => answer
                    .with_leader_epoch(end.epoch.0)
                    .with_end_offset(end.end_offset.0),
                Err(code) => answer.with_error_code(code.code()),
            }
        });
        let partitions = partitions.collect();
        OffsetForLeaderTopicResult::default()
            .with_topic(topic.topic)
            .with_partitions(partitions)
    });
    access.now(OffsetForLeaderEpochResponse::default().with_topics(topics.collect()))
}

fn epoch_end(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &str,
    requested: &OffsetForLeaderPartition,
) -> Result<EpochEnd, ErrorCode> {
    let replica = readable_by_name(call, image, topic, requested.partition)?;
    check_epoch(&replica, known_epoch(requested.current_leader_epoch))?;
    let (partition, epoch) = (&replica.partition, LeaderEpoch(requested.leader_epoch));
    if epoch == LeaderEpoch(0) {
        // Programs store 0 for an unknown epoch, which works with Kafka because its first epoch is 0. Ours is at least 1.
        let first = partition
            .log()
            .epoch_for_offset(partition.watermarks().log_start_offset);
        if first > epoch {
            return Ok(EpochEnd {
                epoch,
                ..partition.epoch_end(first)
            });
        }
    }
    Ok(partition.epoch_end(epoch))
}
