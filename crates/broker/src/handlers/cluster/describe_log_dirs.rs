//! DescribeLogDirs: the partitions in each log directory with their sizes, those that are being moved there, and the
//! free space of its volume. A directory that has failed has only the error KAFKA_STORAGE_ERROR.
//!
//! The admin of a tenant gets only the partitions that the tenant owns, and nothing about the volumes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::partitions::{LogMove, OpenReplica};
use ottla_broker_state::tenants::AdminReach;
use ottla_metadata::acl::ResourceType;
use ottla_platform::work::blocking;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::backlog_report::{BACKLOG_REPORT_TAG, BacklogReport};
use ottla_protocol::extensions::delay_report::{DELAY_REPORT_TAG, DelayReport};
use ottla_protocol::extensions::disk_report::{DISK_REPORT_TAG, DiskReport};
use ottla_protocol::extensions::memory_report::MEMORY_REPORT_TAG;
use ottla_protocol::extensions::network_report::NETWORK_REPORT_TAG;
use ottla_protocol::extensions::store_report::STORE_REPORT_TAG;
use ottla_protocol::messages::describe_log_dirs::{
    DescribableLogDirTopic, DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use ottla_protocol::messages::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, StrBytes, TopicName,
};
use ottla_storage::{DiskCondition, LogDir};

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeLogDirsRequest) -> Reply {
    let (access, reach) = call.authorize_administration(Operation::Describe);
    let Ok(reach) = reach else {
        return access.now(DescribeLogDirsResponse {
            error_code: ErrorCode::ClusterAuthorizationFailed.code(),
            ..DescribeLogDirsResponse::default()
        });
    };
    let directories = call.broker.storage.directories.clone();
    let topics = topics(call, request.0.topics.as_deref(), &reach);
    if reach.scope().is_some() {
        let results = topics
            .into_iter()
            .enumerate()
            .map(|(at, topics)| without_volume(&directories[at], topics));
        return access.now(DescribeLogDirsResponse {
            results: results.collect(),
            ..DescribeLogDirsResponse::default()
        });
    }
    let tags = request.0.unknown_tagged_fields.keys();
    let reports = tags.filter_map(|tag| Some((*tag, broker_report(call, *tag)?.into())));
    let unknown_tagged_fields = reports.collect();
    let wants_reports = request
        .0
        .unknown_tagged_fields
        .contains_key(&DISK_REPORT_TAG);
    let shortages = call.broker.statuses.memory.lock().clone();
    let is_reported = !shortages.is_empty()
        && request
            .0
            .unknown_tagged_fields
            .contains_key(&MEMORY_REPORT_TAG);
    let memory_report = serde_json::to_vec(&shortages).ok().filter(|_| is_reported);
    access.later(async move {
        let described = blocking(move || {
            let results =
                topics
                    .into_iter()
                    .enumerate()
                    .map(|(at, topics)| DescribeLogDirsResult {
                        is_cordoned: directories.is_cordoned(at),
                        unknown_tagged_fields: wants_reports
                            .then(|| disk_report(&directories[at], directories.first()))
                            .flatten()
                            .map(|json| (DISK_REPORT_TAG, json.into()))
                            .into_iter()
                            .collect(),
                        ..describe(&directories[at], topics)
                    });
            results.collect()
        });
        let mut results: Vec<DescribeLogDirsResult> = described.await.unwrap_or_default();
        if let Some((first, json)) = results.first_mut().zip(memory_report) {
            first
                .unknown_tagged_fields
                .insert(MEMORY_REPORT_TAG, json.into());
        }
        DescribeLogDirsResponse {
            results,
            unknown_tagged_fields,
            ..DescribeLogDirsResponse::default()
        }
    })
}

/// The report about the whole broker that a tagged field asks for, as JSON.
fn broker_report(call: RequestContext<'_>, tag: i32) -> Option<Vec<u8>> {
    let broker = call.broker;
    match tag {
        STORE_REPORT_TAG => serde_json::to_vec(&broker.store_report()?).ok(),
        DELAY_REPORT_TAG => delay_report(call),
        NETWORK_REPORT_TAG => serde_json::to_vec(&broker.peers.network_report()).ok(),
        BACKLOG_REPORT_TAG => {
            let report = BacklogReport {
                copies: broker.statuses.copies.report(),
                expired: broker.groups.lag_meter.latest().expired(),
            };
            serde_json::to_vec(&report).ok()
        }
        _ => None,
    }
}

/// The delays that this broker has measured, as JSON.
fn delay_report(call: RequestContext<'_>) -> Option<Vec<u8>> {
    let measured = call.broker.peers.delays().report();
    let (peer, response_time) = measured.slowest_peer?;
    let report = DelayReport {
        slowest_peer: peer.0,
        response_ms: millis(response_time),
        stall_ms: millis(measured.own_stall),
    };
    serde_json::to_vec(&report).ok()
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// What is wrong with a directory's disk, if anything is, as JSON.
fn disk_report(directory: &LogDir, first: &LogDir) -> Option<Vec<u8>> {
    let report = match directory.condition() {
        DiskCondition::Healthy if directory.lacks_inodes() => DiskReport::Inodes,
        DiskCondition::Healthy => return None,
        DiskCondition::Slow { flush_time } => DiskReport::Slow {
            flush_ms: millis(flush_time),
        },
        DiskCondition::Stalled { waited } => DiskReport::Stalled {
            waited_ms: millis(waited),
        },
        // The broker is exiting, and its first directory has no way back of its own.
        DiskCondition::Failed if first.has_failed() => return None,
        DiskCondition::Failed => DiskReport::Failed {
            error: directory.failure()?,
            advice: directory.recovery_advice(first),
        },
    };
    serde_json::to_vec(&report).ok()
}

fn without_volume(directory: &LogDir, topics: Vec<DescribeLogDirsTopic>) -> DescribeLogDirsResult {
    let path = std::path::absolute(directory.path());
    let path = path.unwrap_or_else(|_| directory.path().to_owned());
    let result = DescribeLogDirsResult {
        log_dir: StrBytes::from_string(path.display().to_string()),
        ..DescribeLogDirsResult::default()
    };
    if matches!(directory.condition(), DiskCondition::Failed) {
        DescribeLogDirsResult {
            error_code: ErrorCode::KafkaStorageError.code(),
            ..result
        }
    } else {
        DescribeLogDirsResult { topics, ..result }
    }
}

/// Blocks: it queries the disk, unless that is known not to respond.
fn describe(directory: &LogDir, topics: Vec<DescribeLogDirsTopic>) -> DescribeLogDirsResult {
    let result = without_volume(directory, topics);
    let volume = match directory.condition() {
        DiskCondition::Failed => return result,
        DiskCondition::Stalled { .. } => Ok(directory.last_volume()),
        DiskCondition::Healthy | DiskCondition::Slow { .. } => directory.volume().map(Some),
    };
    match volume {
        Ok(volume) => DescribeLogDirsResult {
            total_bytes: volume.map_or(-1, |it| size(it.total_bytes)),
            usable_bytes: volume.map_or(-1, |it| size(it.usable_bytes)),
            ..result
        },
        Err(error) => {
            tracing::warn!(%error, "Could not describe the log directory");
            DescribeLogDirsResult {
                error_code: ErrorCode::KafkaStorageError.code(),
                topics: Vec::new(),
                ..result
            }
        }
    }
}

/// For each directory the replicas that are open, restricted to the requested ones if the request names any.
fn topics(
    call: RequestContext<'_>,
    requested: Option<&[DescribableLogDirTopic]>,
    reach: &AdminReach,
) -> Vec<Vec<DescribeLogDirsTopic>> {
    // Health checks ask for each of their reports in this way.
    if requested.is_some_and(<[_]>::is_empty) {
        return vec![Vec::new(); call.broker.storage.directories.len()];
    }
    let requested: Option<BTreeSet<(&str, i32)>> = requested.map(|topics| {
        let partitions = topics.iter().flat_map(|topic| {
            let numbers = topic.partitions.iter();
            numbers.map(|&number| (&**topic.topic, number))
        });
        partitions.collect()
    });
    let image = call.metadata_image();
    let (directories, moves) = (
        &call.broker.storage.directories,
        call.broker.storage.log_mover.moves(),
    );
    let mut listed: Vec<BTreeMap<&str, Vec<DescribeLogDirsPartition>>> =
        vec![BTreeMap::new(); directories.len()];
    for (id, replica) in call.broker.partitions.open_replicas_by_id() {
        let position = directories.position_of(replica.partition.log().directory());
        let (Some(topic), Some(position)) = (image.topic_by_id(id.0), position) else {
            continue;
        };
        let name = &*topic.name;
        if requested
            .as_ref()
            .is_some_and(|requested| !requested.contains(&(name, id.1)))
            || !reach.covers(|it| it.owns(image.tenants(), ResourceType::Topic, name))
        {
            continue;
        }
        listed[position]
            .entry(name)
            .or_default()
            .push(partition(id.1, &replica));
        if let Some(moving) = moves.get(&id).filter(|it| it.target != position) {
            listed[moving.target]
                .entry(name)
                .or_default()
                .push(future(id.1, &replica, moving));
        }
    }
    let topic = |(name, mut partitions): (&str, Vec<DescribeLogDirsPartition>)| {
        partitions.sort_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic::default()
            .with_name(TopicName(StrBytes::from_string(name.to_owned())))
            .with_partitions(partitions)
    };
    listed
        .into_iter()
        .map(|topics| topics.into_iter().map(topic).collect())
        .collect()
}

/// The copy of a log that is being moved. Bytes are copied, so its lag is estimated from their share.
fn future(number: i32, replica: &OpenReplica, moving: &LogMove) -> DescribeLogDirsPartition {
    let marks = replica.partition.watermarks();
    let copied = moving.copied_bytes as f64 / replica.partition.log().size_bytes().max(1) as f64;
    let lag = (marks.log_end_offset - marks.log_start_offset) as f64 * (1.0 - copied).max(0.0);
    DescribeLogDirsPartition::default()
        .with_partition_index(number)
        .with_partition_size(size(moving.copied_bytes))
        .with_offset_lag(lag.ceil() as i64)
        .with_is_future_key(true)
}

fn partition(number: i32, replica: &OpenReplica) -> DescribeLogDirsPartition {
    let marks = replica.partition.watermarks();
    DescribeLogDirsPartition::default()
        .with_partition_index(number)
        .with_partition_size(size(replica.partition.log().size_bytes()))
        // Committed records that this replica does not have yet.
        .with_offset_lag((marks.high_watermark - marks.log_end_offset).max(0))
}

fn size(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
