//! Manifests: the copies of a partition's remote list in the store, from which a cluster is restored.

use std::io;
use std::sync::Arc;

use ottla_protocol::LeaderEpoch;
use ottla_replication::Partition;
use ottla_storage::{LogId, LogIndex, RemoteList, SegmentSnapshot};
use uuid::Uuid;

use crate::layout::{StoredName, manifest_key, partition_directory};
use crate::leader::{Copier, LeaderProgress};
use crate::store::Store;

/// The keys of a partition's directory, sorted.
pub(crate) async fn list(
    store: &Store,
    topic_id: Uuid,
    partition: i32,
) -> io::Result<Vec<(String, StoredName)>> {
    list_directory(store, topic_id, &partition_directory(topic_id, partition)).await
}

pub(crate) async fn list_directory(
    store: &Store,
    topic_id: Uuid,
    directory: &str,
) -> io::Result<Vec<(String, StoredName)>> {
    let names = store.list(directory).await?.into_iter();
    Ok(names
        .filter_map(|name| {
            Some((
                format!("{directory}/{name}"),
                StoredName::parse(topic_id, &name)?,
            ))
        })
        .collect())
}

/// The newest manifest: the log as far as it is in the store, with the leader epoch of its writer in `last`.
pub async fn read_manifest(
    store: &Store,
    topic_id: Uuid,
    partition: i32,
) -> io::Result<Option<SegmentSnapshot>> {
    let mut missing = None;
    loop {
        let mut names = list(store, topic_id, partition).await?.into_iter();
        let newest = names.rfind(|it| matches!(it.1, StoredName::Manifest(_)));
        let Some((key, _)) = newest.filter(|it| Some(&it.0) != missing.as_ref()) else {
            return Ok(None);
        };
        match store.get(&key, SegmentSnapshot::decode).await? {
            // replaced by a newer one
            None => missing = Some(key),
            found => return Ok(found),
        }
    }
}

/// The part of a log that its remote list covers. `epoch` is that of the leader.
pub(crate) fn manifest_of(outline: SegmentSnapshot, epoch: LeaderEpoch) -> SegmentSnapshot {
    SegmentSnapshot {
        last: Some(LogId {
            term: epoch,
            index: LogIndex::ZERO,
        }),
        next_offset: outline
            .remote
            .end_offset()
            .unwrap_or_default()
            .max(outline.log_start_offset),
        membership: None,
        ..outline
    }
}

impl Copier {
    /// Returns the list that the store has a manifest of, unless it is the empty one of a topic that is not tiered.
    pub(crate) async fn write_manifest(
        &self,
        partition: &Partition,
        progress: &mut LeaderProgress,
    ) -> io::Result<Arc<RemoteList>> {
        let (log, outline) = (partition.log(), partition.log().outline());
        let (list, start) = (Arc::clone(&outline.remote), outline.log_start_offset);
        let is_needed = list.version > 0 && (log.tiering().is_some() || !list.segments.is_empty());
        if is_needed && progress.manifest != Some((list.version, start)) {
            let manifest = manifest_of(outline, progress.epoch);
            let key = manifest_key(
                log.identity().topic_id,
                log.identity().partition,
                list.version,
            );
            self.store.put(&key, vec![manifest.encode()]).await?;
        }
        progress.manifest = is_needed.then_some((list.version, start));
        Ok(list)
    }
}
