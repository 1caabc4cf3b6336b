//! Further log directories that are missing at the start.
//!
//! Their replicas have voted and acknowledged records, so none of them may simply start empty. Most likely a disk is not
//! mounted, and the broker does not start. If the operator says that it is lost, the replicas are reported as lost, and
//! are rebuilt by their groups.
//!
//! A directory whose failure was recorded is offline instead of missing. The broker starts without it, and the replicas
//! that it may hold stay offline.

use std::collections::BTreeSet;

use ottla_broker_state::metadata_cache::MetadataCache;
use ottla_broker_state::metadata_runner::MetadataHandle;
use ottla_config::Config;
use ottla_metadata::image::{LOST_DIRECTORY, MetadataImage, TopicImage};
use ottla_metadata::operations::{PARTITIONS_PER_REQUEST_MAX, ReportLostReplicas};
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_storage::{LogDirSet, LogDirSetError, PartitionIdentity};

use super::bootstrap::retry_until_committed;
use super::startup_context::StartError;

/// To be called when the metadata is current, and before any replica is opened.
pub(super) async fn report_lost_replicas(
    directories: &LogDirSet,
    config: &Config,
    metadata_cache: &MetadataCache,
    metadata: &MetadataHandle,
) -> Result<(), StartError> {
    let missing = directories.missing();
    let offline = || directories.iter().find(|it| it.has_failed());
    if missing.is_empty() && offline().is_none() {
        return Ok(());
    }
    let (listing, image, broker) = (
        directories.clone(),
        metadata_cache.current(),
        config.node_id,
    );
    let assigned: BTreeSet<_> = assigned_logs(&image, broker).map(|(_, log)| log).collect();
    let found = blocking(move || {
        listing.set_assigned_logs(&assigned)?;
        listing.identities()
    });
    let found = found.await??;
    if missing.is_empty() {
        return Ok(());
    }
    let own_id = directories.first().meta().directory_id;
    let is_lost = |(topic, log): &(&TopicImage, PartitionIdentity)| {
        let placed = topic.partition(log.partition);
        placed.and_then(|it| it.directory(broker)) == Some(own_id) && !found.contains(log)
    };
    let lost = assigned_logs(&image, broker).filter(is_lost);
    let lost: Vec<_> = lost.map(|(topic, log)| (topic, log.partition)).collect();
    let Some((topic, partition)) = lost.first() else {
        return Ok(());
    };
    if !missing.iter().all(|id| config.lost_dirs.contains(id)) {
        return Err(StartError::MissingDirectories {
            ids: missing.join(","),
            replicas: lost.len(),
            example: format!("{}-{partition}", topic.name),
        });
    }
    if let Some(offline) = offline() {
        let (path, id) = (offline.path().to_owned(), offline.id());
        return Err(LogDirSetError::LostWhileOffline { path, id }.into());
    }
    let lost: Vec<_> = lost
        .iter()
        .map(|(topic, partition)| (topic.id, *partition))
        .collect();
    for some in lost.chunks(PARTITIONS_PER_REQUEST_MAX) {
        let report = ReportLostReplicas {
            broker,
            partitions: some.to_vec(),
        };
        retry_until_committed(|| metadata.report_lost_replicas(report.clone())).await?;
    }
    // Replicas are opened by this broker's image, which may lag.
    let shows_all = |_: &_| {
        let now = metadata_cache.current();
        lost.iter().all(|(topic_id, number)| {
            let (before, now) = (
                image.partition(*topic_id, *number),
                now.partition(*topic_id, *number),
            );
            now.is_none_or(|it| {
                it.directory(broker).is_none_or(|id| id == LOST_DIRECTORY)
                    || it.possibly_empty.contains(&broker) && now != before
            })
        })
    };
    // The sender lives as long as the cache.
    let _ = metadata_cache.subscribe().wait_for(shows_all).await;
    tracing::warn!(
        directories = missing.join(","),
        replicas = lost.len(),
        "Removed the lost log directories from this broker; their partitions will be copied from other \
         brokers if another replica exists"
    );
    Ok(())
}

/// The logs of the partitions that have a replica on this broker.
fn assigned_logs(
    image: &MetadataImage,
    broker: NodeId,
) -> impl Iterator<Item = (&TopicImage, PartitionIdentity)> {
    image.topics().flat_map(move |topic| {
        let partitions = topic.partitions.iter().zip(0..);
        let own = partitions.filter(move |(placed, _)| placed.directory(broker).is_some());
        own.map(move |(placed, partition)| {
            let identity = PartitionIdentity {
                topic_id: topic.id.0,
                partition,
                group_id: placed.group_id,
            };
            (&**topic, identity)
        })
    })
}
