//! The controller deletes the backup of a topic that was deleted or switched off, and the rounds that have expired.

use std::io;

use ottla_metadata::config::backup_source;
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_protocol::TopicId;
use ottla_tiering::backup::{BackupDirectory, list_topics};
use ottla_tiering::{Copier, Store, read_manifest};

use super::history::sweep_rounds;
use crate::tiering::task::StoreTasks;

/// `saved` is the metadata in the store, so only what a restore would not use is deleted. Returns the topics that have a
/// backup although the cluster does not know them.
pub(in crate::tiering) async fn sweep_backups(
    tasks: &StoreTasks,
    copier: &Copier,
    saved: &MetadataImage,
) -> io::Result<Vec<TopicId>> {
    let (store, mut unknown) = (&tasks.tiering.store, Vec::new());
    for (id, stored) in list_topics(store).await? {
        let (current, defaults) = (
            tasks.broker.metadata_cache.current(),
            tasks.broker.dynamic_config.topic_defaults(),
        );
        let is_used = |topic: &TopicImage| {
            defaults.configs.is_backed_up(&current, topic)
                || backup_source(&topic.configs).is_some()
        };
        let is_needed = match (
            current.topic_by_id(TopicId(id)),
            saved.topic_by_id(TopicId(id)),
        ) {
            (None, _) if !current.has_recorded_deletion(TopicId(id)) && stored.has_directory => {
                unknown.push(TopicId(id));
                continue;
            }
            (None, None) => false,
            (Some(topic), Some(before)) if !is_used(topic) && !is_used(before) => {
                topic.is_tiered() && reaches_beyond_segments(store, topic).await?
            }
            _ => true,
        };
        if is_needed {
            copier.unmark_backup(id, &stored).await?;
        } else {
            copier.sweep_unneeded_backup(id, &stored).await?;
        }
    }
    if saved.has_used_backups() {
        sweep_rounds(&tasks.tiering, tasks.broker.clock.now_ms()).await?;
    }
    Ok(unknown)
}

/// Whether the backup of a tiered topic has records that its segments in the store lack.
async fn reaches_beyond_segments(store: &Store, topic: &TopicImage) -> io::Result<bool> {
    for directory in BackupDirectory::all_of(store, topic.id.0).await? {
        let tiered = read_manifest(store, topic.id.0, directory.partition).await?;
        let tiered_end = tiered.map(|it| it.next_offset).unwrap_or_default();
        let backup = directory.read_newest(store).await?;
        if backup.is_some_and(|it| it.end > tiered_end || !it.kept.is_empty()) {
            return Ok(true);
        }
    }
    Ok(false)
}
