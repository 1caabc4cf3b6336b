//! Finds the replica here for a partition in a request, or Kafka's error code.

use ottla_broker_state::context::RequestContext;
use ottla_broker_state::partitions::{OpenReplica, ReplicaUnavailable};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_protocol::{ErrorCode, LeaderEpoch};
use ottla_replication::FetchIsolation;

/// The replica of a partition in the image. A partition without one here is led by another broker
/// or not open yet: either way the client has to retry.
pub(super) fn replica(
    call: RequestContext<'_>,
    topic: &TopicImage,
    partition: i32,
) -> Result<OpenReplica, ErrorCode> {
    call.broker
        .partitions
        .find(topic.id, partition)
        .map_err(|absence| match absence {
            ReplicaUnavailable::NotHosted => ErrorCode::NotLeaderOrFollower,
            ReplicaUnavailable::Offline => ErrorCode::KafkaStorageError,
        })
}

/// Like [`replica`], by the topic's name.
pub(super) fn replica_by_name(
    call: RequestContext<'_>,
    image: &MetadataImage,
    name: &str,
    partition: i32,
) -> Result<OpenReplica, ErrorCode> {
    let topic = image
        .topic(name)
        .filter(|topic| topic.partition(partition).is_some());
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    replica(call, topic, partition)
}

/// The replica of a partition that this node leads, by the topic's name.
pub(super) fn leader_by_name(
    call: RequestContext<'_>,
    image: &MetadataImage,
    name: &str,
    partition: i32,
) -> Result<OpenReplica, ErrorCode> {
    let replica = readable_by_name(call, image, name, partition)?;
    check_leader(&replica).or(Err(ErrorCode::NotLeaderOrFollower))?;
    Ok(replica)
}

/// Like [`leader_by_name`], but also finds a leader that full disks limit to reads.
pub(super) fn readable_by_name(
    call: RequestContext<'_>,
    image: &MetadataImage,
    name: &str,
    partition: i32,
) -> Result<OpenReplica, ErrorCode> {
    let replica = replica_by_name(call, image, name, partition)?;
    if !replica.partition.can_serve_reads() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(replica)
}

/// Checks that the replica accepts records.
pub(super) fn check_leader(replica: &OpenReplica) -> Result<(), ErrorCode> {
    if replica.partition.can_serve_as_leader() {
        Ok(())
    } else if replica.partition.can_serve_reads() {
        Err(ErrorCode::NotEnoughReplicas)
    } else {
        Err(ErrorCode::NotLeaderOrFollower)
    }
}

/// Compares the leader epoch of a client with the replica's.
pub(super) fn check_epoch(
    replica: &OpenReplica,
    expected: Option<LeaderEpoch>,
) -> Result<(), ErrorCode> {
    compare_epochs(replica.partition.leader_epoch(), expected)
}

/// Compares the leader epoch of a client with another known epoch.
pub(super) fn compare_epochs(
    current: LeaderEpoch,
    expected: Option<LeaderEpoch>,
) -> Result<(), ErrorCode> {
    let Some(expected) = expected else {
        return Ok(());
    };
    match current.cmp(&expected) {
        std::cmp::Ordering::Greater => Err(ErrorCode::FencedLeaderEpoch),
        std::cmp::Ordering::Less => Err(ErrorCode::UnknownLeaderEpoch),
        std::cmp::Ordering::Equal => Ok(()),
    }
}

/// An epoch from a request, where −1 means that the client has none. Numbers below are ordinary
/// epochs that are older than all others.
pub(super) fn known_epoch(epoch: i32) -> Option<LeaderEpoch> {
    (epoch != -1).then_some(LeaderEpoch(epoch))
}

/// An isolation level from a request.
pub(super) fn isolation(level: i8) -> Result<FetchIsolation, ErrorCode> {
    match level {
        0 => Ok(FetchIsolation::Visible),
        1 => Ok(FetchIsolation::ReadCommitted),
        _ => Err(ErrorCode::InvalidRequest),
    }
}
