//! What a partition's leader does when its cluster adopts a store: it checks that the store has its segments, and it
//! passes over what another owner has written.
//!
//! The other owner's objects can have the same offsets as this log, but other records. So the remote list continues in a
//! new [generation](crate::layout::generation), as after a restore, and the sweep keeps those objects as unexplained.

use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_protocol::Offset;
use ottla_protocol::extensions::store_command::SegmentCheck;
use ottla_replication::Partition;
use ottla_storage::{RemoteChange, RemoteEdit, RemoteSegment};
use tokio::time::timeout;

use crate::backup::{BackupDirectory, LogHistory};
use crate::layout::{StoredName, VERSIONS_PER_RESTORE, generation, segment_key};
use crate::leader::COMMIT_TIMEOUT;
use crate::manifest::{list, read_manifest};
use crate::object::is_stored;
use crate::store::Store;

const CHECKS_PER_REQUEST_MAX: usize = 256;
const CHECKS_AT_ONCE: usize = 16;

/// Checks some of the listed segments that end after `from`.
pub async fn check_segments(
    store: &Store,
    partition: &Partition,
    from: Offset,
) -> io::Result<SegmentCheck> {
    let (log, list) = (partition.log().identity(), partition.log().remote_list());
    let left = list.segments_from(from.max(partition.watermarks().log_start_offset));
    let (page, rest) = left.split_at(left.len().min(CHECKS_PER_REQUEST_MAX));
    let check = |segment: RemoteSegment| async move {
        let key = segment_key(segment.object, log.partition);
        io::Result::Ok((!is_stored(store, &key, &segment).await?).then_some(key))
    };
    let checks = stream::iter(page.to_vec()).map(check);
    let missing: Vec<_> = checks.buffered(CHECKS_AT_ONCE).try_collect().await?;
    let mut newer_end = None;
    if rest.is_empty() && newer_version(store, partition).await?.is_some() {
        let manifest = read_manifest(store, log.topic_id, log.partition).await?;
        newer_end = Some(manifest.map_or(Offset::ZERO, |it| it.next_offset));
    }
    Ok(SegmentCheck {
        checked: page.len(),
        missing: missing.into_iter().flatten().collect(),
        next: rest.first().map(|segment| segment.object.base_offset),
        log_end: partition.watermarks().high_watermark,
        newer_end,
    })
}

/// Checks the objects of the partition's current and kept backups, and whether the current one has records that the log lacks.
pub async fn check_backup(store: &Store, partition: &Partition) -> io::Result<SegmentCheck> {
    let directory = BackupDirectory::of(partition.log());
    let mut check = SegmentCheck {
        log_end: partition.watermarks().high_watermark,
        ..SegmentCheck::default()
    };
    let newest = match directory.read_newest(store).await {
        Ok(Some(newest)) => newest,
        Err(error) if error.kind() != io::ErrorKind::InvalidData => return Err(error),
        Err(_) => {
            let path = directory.path();
            check.missing.push(format!("the newest manifest in {path}"));
            return Ok(check);
        }
        Ok(None) => return Ok(check),
    };
    if !partition.is_half_restored()
        && newest.compare_with(partition).await? == LogHistory::Different
    {
        check.newer_end = Some(newest.end);
    }
    let mut manifests = Vec::new();
    for &number in &newest.kept {
        match directory.read_earlier(store, number).await {
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                check.missing.push(directory.manifest_key(number));
            }
            kept => manifests.push(kept?),
        }
    }
    manifests.push(newest);
    for manifest in manifests {
        let damaged = manifest
            .damaged_objects(store, directory.partition, false)
            .await?;
        check.missing.extend(damaged.into_iter().map(|it| it.key));
        check.checked += manifest.objects.len();
    }
    Ok(check)
}

/// Lets the remote list continue beyond all versions in the store. The store must be paused.
pub async fn supersede(store: &Store, partition: &Partition) -> io::Result<()> {
    let Some(newest) = newer_version(store, partition).await? else {
        return Ok(());
    };
    let (log, interrupted) = (partition.log(), || {
        io::Error::other(format!(
            "the leader of {} has changed",
            partition.log().name()
        ))
    });
    let version = (generation(newest) + 1).checked_mul(VERSIONS_PER_RESTORE);
    let version = version.ok_or_else(|| {
        io::Error::other(format!(
            "an object of {} has the invalid version {newest}: move it out of the store",
            log.name()
        ))
    })?;
    let change = RemoteChange {
        topic_id: log.identity().topic_id,
        epoch: partition.leading_epoch().ok_or_else(interrupted)?,
        version: log.remote_list().version,
        edit: RemoteEdit::SkipToVersion(version),
    };
    let committed = timeout(COMMIT_TIMEOUT, partition.change_remote_list(change)).await;
    if matches!(committed, Ok(Ok(()))) && log.remote_list().version >= version {
        Ok(())
    } else {
        Err(interrupted())
    }
}

/// The highest version in the partition's directory, if the remote list has not reached it.
async fn newer_version(store: &Store, partition: &Partition) -> io::Result<Option<u64>> {
    let log = partition.log();
    let names = list(store, log.identity().topic_id, log.identity().partition).await?;
    let newest = names
        .into_iter()
        .map(|(_, name)| name)
        .map(StoredName::version)
        .max();
    Ok(newest.filter(|newest| *newest > log.remote_list().version))
}
