//! Restores jobs. They come back paused, because the old cluster may have delivered more records after the backup.

use ottla_client::{Client, ClientError};
use ottla_jobs::position::Position;
use ottla_jobs::saved::SavedPosition;
use ottla_metadata::config::forwarding_targets;
use ottla_protocol::jobs::{EXPECTED_OFFSETS, forwarded_topic, is_job_config};
use ottla_protocol::{Offset, ProducerEpoch};

use crate::commands::backup::manifest::{
    BackedUpGroup, BackedUpOffset, BackedUpTopic, BackupManifest,
};

/// Whether a topic config would change or reject the records that are restored.
pub(super) fn acts_on_records(name: &str) -> bool {
    is_job_config(name) || name == EXPECTED_OFFSETS
}

/// The topics that have a job.
pub(super) fn sources(manifest: &BackupManifest) -> impl Iterator<Item = &BackedUpTopic> {
    manifest
        .topics
        .iter()
        .filter(|it| forwarding_targets(&it.configs).next().is_some())
}

/// The position in an offset of this group, if it is that of a job.
pub(super) fn position_in(group: &str, committed: &BackedUpOffset) -> Option<Position> {
    forwarded_topic(group)?;
    SavedPosition::decode(Offset(committed.offset), &committed.metadata).map(|it| it.position)
}

/// The metadata of a position that no transaction of this cluster has committed.
pub(super) fn metadata_of(position: Position, topic_id: String) -> String {
    SavedPosition {
        topic_id,
        transaction: (-1, ProducerEpoch(-1)),
        position,
    }
    .encode()
}

/// Makes the positions of a job refer to the ID that its topic has in this cluster.
pub(super) async fn with_topic_id(
    client: &Client,
    group: &BackedUpGroup,
) -> Result<BackedUpGroup, ClientError> {
    let mut group = group.clone();
    if let Some(topic) = forwarded_topic(&group.id)
        .filter(|it| group.offsets.iter().any(|offset| offset.topic == *it))
    {
        let id = client.admin().describe_topic(topic).await?.id;
        for committed in &mut group.offsets {
            if let Some(position) = position_in(&group.id, committed) {
                committed.metadata = metadata_of(position, id.to_string());
            }
        }
    }
    Ok(group)
}

/// Returns why the cluster would reject the jobs.
pub(super) async fn check(client: &Client, manifest: &BackupManifest) -> Vec<String> {
    let mut rejections = Vec::new();
    for source in sources(manifest) {
        let pausing = client
            .admin()
            .set_job_paused(&source.name, true, true)
            .await;
        rejections.extend(pausing.err().map(|it| it.to_string()));
        for target in forwarding_targets(&source.configs)
            .filter(|name| manifest.topics.iter().all(|it| it.name != *name))
        {
            if let Err(error) = client.admin().describe_topic(target).await {
                rejections.push(format!("topic {} forwards its records to {target}, so create or restore that topic too: {error}", source.name));
            }
        }
    }
    rejections
}

pub(super) async fn pause_all(
    client: &Client,
    manifest: &BackupManifest,
) -> Result<(), ClientError> {
    for source in sources(manifest) {
        client
            .admin()
            .set_job_paused(&source.name, true, false)
            .await?;
    }
    Ok(())
}
