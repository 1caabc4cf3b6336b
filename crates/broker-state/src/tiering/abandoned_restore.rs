//! Lets a partition whose restore waits for a lost object continue with the records that it has loaded.
//!
//! The rest of its backup becomes a kept backup. Each step can be repeated, and the last one opens the partition.

use std::io;

use ottla_group_coordinator::operations::PartitionEnds;
use ottla_metadata::config::backup_source;
use ottla_metadata::operations::AlterStore;
use ottla_metadata::record::BACKUP_CONTINUATION_LEVEL;
use ottla_protocol::Offset;
use ottla_protocol::extensions::recovery::BackupContinuation;
use ottla_protocol::extensions::store_command::{AbandonedRestore, DirectoryId};
use ottla_replication::Partition;
use ottla_tiering::backup::BackupDirectory;

use super::LOGGER;
use super::commands::StoreCommands;
use super::ownership::{alter, latest_image};

/// `partition` is the leader. Nothing is changed without `at`.
pub(super) async fn abandon_restore(
    commands: StoreCommands<'_>,
    id: DirectoryId,
    partition: &Partition,
    at: Option<Offset>,
) -> io::Result<AbandonedRestore> {
    let image = latest_image(commands.broker).await?;
    let topic = image
        .topic_by_id(id.topic_id)
        .filter(|_| partition.is_half_restored());
    let topic =
        topic.ok_or_else(|| io::Error::other("the partition no longer waits for its backup"))?;
    if let Some(broker) = image.broker_below(BACKUP_CONTINUATION_LEVEL) {
        return Err(io::Error::other(format!(
            "broker {} must be upgraded first",
            broker.id
        )));
    }
    // If the store is only unavailable, this fails, and no record is given up.
    let manifest = BackupDirectory::of(partition.log())
        .read_newest(&commands.tiering.store)
        .await?;
    let manifest = manifest.ok_or_else(|| {
        io::Error::other(format!(
            "its backup has no manifest: restore what is left with `ottla restore --topic {} --accept-loss --as NAME`",
            topic.name
        ))
    })?;
    let marks = partition.watermarks();
    let end = marks.high_watermark;
    // The records of a surviving replica are a state that the partition had.
    let is_whole = manifest.can_end_at(end) || backup_source(&topic.configs).is_none();
    let start = if is_whole {
        marks.log_start_offset
    } else {
        end
    };
    let result = AbandonedRestore {
        offsets: start..end,
        backup_end: manifest.end,
    };
    let Some(at) = at else {
        return Ok(result);
    };
    if (at, at) != (end, marks.log_end_offset) {
        return Err(io::Error::other(
            "the partition has loaded more records in the meantime: run the command again",
        ));
    }
    let ends = PartitionEnds::from([(topic.name.to_string(), [(id.partition, end)].into())]);
    let recovery = &commands.broker.storage.recovery;
    recovery
        .lower_offsets(&ends)
        .await
        .map_err(io::Error::other)?;
    partition
        .delete_records(start)
        .await
        .map_err(io::Error::other)?;
    let change = AlterStore::SetContinuation {
        topic_id: id.topic_id,
        partition: id.partition,
        previous: partition.continuation(),
        next: Some(BackupContinuation {
            manifest: manifest.number,
            end_offset: end,
        }),
    };
    alter(commands.broker, change).await?;
    tracing::warn!(
        target: LOGGER, topic = %topic.name, partition = id.partition, end = end.0, backup_end = manifest.end.0,
        "An administrator has ended the restore of a partition before the end of its backup"
    );
    Ok(result)
}
