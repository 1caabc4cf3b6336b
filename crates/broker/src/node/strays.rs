//! Stray logs: their partitions were deleted or moved while this broker was down, or a crash interrupted their deletion.
//!
//! They are removed before any log is opened, so that a topic with the same name can be created again. If the metadata
//! does not prove that their removal was decided, they are only renamed, and the rest is left to an operator.

use std::io;
use std::sync::Arc;

use ottla_broker_state::metadata_runner::METADATA_TOPIC_ID;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::reconcile::{self, ReplicaId};
use ottla_platform::work::blocking;
use ottla_protocol::{NodeId, TopicId};
use ottla_storage::{LogDir, PartitionDirectory, PartitionIdentity};

/// Deletes or renames the directories of stray logs, and logs each.
pub(super) async fn remove_stray_logs(
    directory: &LogDir,
    image: &MetadataImage,
    node: NodeId,
) -> io::Result<()> {
    let (directory, image) = (directory.clone(), image.clone());
    let setting_aside = blocking(move || {
        for folder in directory.partition_directories()? {
            if !is_stray(&folder, &image, node) {
                continue;
            }
            let is_decided =
                |it: PartitionIdentity| reconcile::is_removal_recorded(&image, it.group_id);
            // A witness has no records that anybody could need.
            if folder.identity.is_some_and(|it| it.is_witness()) {
                directory.delete_stray(&folder)?;
            } else if folder.identity.is_some_and(is_decided) {
                directory.delete_stray(&folder)?;
                tracing::info!(
                    folder = folder.name,
                    "Deleted a log, because its partition was deleted or moved while this broker was down",
                );
            } else if let Some(aside) = directory.mark_stray(&folder)? {
                tracing::warn!(
                    folder = folder.name,
                    aside,
                    "Renamed a stray log, because its partition is not assigned to this broker; if you do not \
                     need its records, you can delete the renamed directory",
                );
            }
        }
        Ok(())
    });
    setting_aside.await?
}

/// A directory without an identity is not a stray: it will belong to the partition of its name, once that is opened.
fn is_stray(directory: &PartitionDirectory, image: &MetadataImage, node: NodeId) -> bool {
    let Some(identity) = directory.identity else {
        return false;
    };
    let topic = directory
        .name
        .rsplit_once('-')
        .map_or("", |(topic, _)| topic);
    let node = if identity.is_witness() {
        node.witness()
    } else {
        node
    };
    let found = ReplicaId {
        topic_id: TopicId(identity.topic_id),
        partition: identity.partition,
        topic: Arc::from(topic),
    };
    // A mirror that was deleted and created again has the same topic ID.
    let group_id = identity.group_id & !PartitionIdentity::WITNESS_BIT;
    if image
        .partition(found.topic_id, found.partition)
        .is_some_and(|it| it.group_id > group_id && image.uses_links())
    {
        return true;
    }
    found.topic_id != METADATA_TOPIC_ID && !reconcile::strays(image, node, [found]).is_empty()
}
