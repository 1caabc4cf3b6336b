//! AlterReplicaLogDirs: has replicas of this broker moved to another of its log directories. DescribeLogDirs shows
//! how far that is.

use std::collections::BTreeMap;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::partitions::ReplicaUnavailable;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use ottla_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse};

pub(crate) fn handle(call: RequestContext<'_>, request: AlterReplicaLogDirsRequest) -> Reply {
    let (access, allowed) = call.authorize(Operation::Alter, AclResource::Cluster);
    // Of a partition that is named twice the last counts, as in Kafka.
    let mut codes: BTreeMap<_, BTreeMap<i32, i16>> = BTreeMap::new();
    for directory in request.dirs {
        let checked = if allowed {
            check_directory(call, &directory.path)
        } else {
            Err(ErrorCode::ClusterAuthorizationFailed)
        };
        for topic in directory.topics {
            for partition in topic.partitions {
                let result =
                    checked.and_then(|target| move_replica(call, &topic.name, partition, target));
                let code = result.map_or_else(|error| error.code(), |()| 0);
                codes
                    .entry(topic.name.clone())
                    .or_default()
                    .insert(partition, code);
            }
        }
    }
    let results = codes.into_iter().map(|(name, partitions)| {
        let partitions = partitions.into_iter().map(|(partition, code)| {
            AlterReplicaLogDirPartitionResult::default()
                .with_partition_index(partition)
                .with_error_code(code)
        });
        AlterReplicaLogDirTopicResult::default()
            .with_topic_name(name)
            .with_partitions(partitions.collect())
    });
    access.now(AlterReplicaLogDirsResponse::default().with_results(results.collect()))
}

/// The position of a directory that can take logs.
fn check_directory(call: RequestContext<'_>, path: &str) -> Result<usize, ErrorCode> {
    let directories = &call.broker.storage.directories;
    let position = call.broker.config.log_dir_position(path);
    let position = position.ok_or(ErrorCode::LogDirNotFound)?;
    if directories[position].has_failed() || directories[position].is_full() {
        Err(ErrorCode::KafkaStorageError)
    } else if directories.is_cordoned(position) {
        Err(ErrorCode::InvalidReplicaAssignment)
    } else {
        Ok(position)
    }
}

fn move_replica(
    call: RequestContext<'_>,
    topic: &str,
    partition: i32,
    target: usize,
) -> Result<(), ErrorCode> {
    let image = call.metadata_image();
    let topic = image
        .topic(topic)
        .filter(|it| it.partition(partition).is_some());
    let topic = topic.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    match call.broker.partitions.find_hosted(topic.id, partition) {
        Ok(replica) => {
            call.broker.storage.log_mover.request(
                (topic.id, partition),
                &replica.partition,
                target,
            );
            Ok(())
        }
        Err(ReplicaUnavailable::NotHosted) => Err(ErrorCode::ReplicaNotAvailable),
        Err(ReplicaUnavailable::Offline) => Err(ErrorCode::KafkaStorageError),
    }
}
