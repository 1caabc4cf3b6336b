//! Manifests, and the only way in which objects are deleted.
//!
//! An object goes if a committed list of a later version does not name it, that list is in the store as a manifest, and the
//! controller says *afterwards* that no clone shares it. A clone that is created later begins with a later list. All of this
//! stays true, so a former leader that acts late does no harm. Nothing is concluded from what a listing lacks.

use std::io;
use std::sync::Arc;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_replication::Partition;
use ottla_storage::{LogId, LogIndex, RemoteList, SegmentSnapshot};
use uuid::Uuid;

use crate::layout::{StoredName, manifest_key, partition_directory, topic_directory};
use crate::leader::{Copier, LeaderProgress, TopicCatalog};
use crate::store::Store;

/// The keys of a partition's directory, sorted.
async fn list(
    store: &Store,
    topic_id: Uuid,
    partition: i32,
) -> io::Result<Vec<(String, StoredName)>> {
    let directory = partition_directory(topic_id, partition);
    let names = store.list(&directory).await?.into_iter();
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
            let manifest = SegmentSnapshot {
                last: Some(LogId {
                    term: progress.epoch,
                    index: LogIndex::ZERO,
                }),
                next_offset: list.end_offset().unwrap_or_default().max(start),
                membership: None,
                ..outline
            };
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

    /// Returns whether objects are left that can go only after another change of the list.
    pub(crate) async fn sweep(
        &self,
        partition: &Partition,
        progress: &mut LeaderProgress,
    ) -> io::Result<bool> {
        let log = partition.log().identity();
        let ours = self.write_manifest(partition, progress).await?;
        let mut names = list(&self.store, log.topic_id, log.partition).await?;
        let is_blind = PlantedBug::SweepNewerObjects.is_active();
        if names.iter().any(|it| it.1.version() > ours.version) && !is_blind {
            return Err(
                if partition.confirm_leadership().await
                    && partition.log().remote_list().version == ours.version
                {
                    io::Error::other(
                        "this replica has lost its remote.list file, so its list of remote segments is older \
                         than the object store's: move leadership to another replica",
                    )
                } else {
                    io::ErrorKind::Interrupted.into()
                },
            );
        }
        if progress.manifest.is_none()
            && !names.is_empty()
            && !self.is_switched_off(partition).await?
        {
            return Ok(false);
        }
        let has_manifest = progress.manifest.is_some();
        let mut has_undecided = false;
        names.retain(|(_, name)| match verdict(*name, &ours, has_manifest) {
            SweepVerdict::Keep => false,
            SweepVerdict::Delete => true,
            SweepVerdict::Undecided => {
                has_undecided |= !is_blind;
                is_blind
            }
        });
        let shared_below = if names
            .iter()
            .any(|it| matches!(it.1, StoredName::Segment(_)))
        {
            self.catalog
                .status(log.topic_id, log.partition)
                .await?
                .shared_below
        } else {
            Offset::ZERO
        };
        delete(&self.store, names, shared_below).await?;
        Ok(has_undecided)
    }
}

/// Deletes a topic's objects, if the controller confirms that it is gone.
pub async fn sweep_deleted_topic(
    store: &Store,
    catalog: &dyn TopicCatalog,
    topic_id: Uuid,
) -> io::Result<()> {
    for name in store.list(&topic_directory(topic_id)).await? {
        let Ok(partition) = name.parse() else {
            continue;
        };
        let status = catalog.status(topic_id, partition).await?;
        if !status.exists && catalog.may_write() {
            delete(
                store,
                list(store, topic_id, partition).await?,
                status.shared_below,
            )
            .await?;
        }
    }
    Ok(())
}

async fn delete(
    store: &Store,
    names: Vec<(String, StoredName)>,
    shared_below: Offset,
) -> io::Result<()> {
    for key in deletable(names, shared_below) {
        store.delete(&key).await?;
    }
    Ok(())
}

/// What the committed remote list says about a name in its partition's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SweepVerdict {
    Keep,
    /// No later list can name it. A clone may still need it.
    Delete,
    /// The next change of the list may add it.
    Undecided,
}

/// `has_manifest` is false if the partition needs no manifest any more, because tiering is switched off.
fn verdict(name: StoredName, list: &RemoteList, has_manifest: bool) -> SweepVerdict {
    match name {
        StoredName::Segment(object) if list.names(object) => SweepVerdict::Keep,
        _ if name.version() < list.version => SweepVerdict::Delete,
        StoredName::Manifest(_) if has_manifest => SweepVerdict::Keep,
        StoredName::Manifest(_) => SweepVerdict::Delete,
        StoredName::Segment(_) | StoredName::Unfinished(_) => SweepVerdict::Undecided,
    }
}

/// The keys of those unlisted objects that no clone shares, in the order in which they must be deleted.
fn deletable(mut names: Vec<(String, StoredName)>, shared_below: Offset) -> Vec<String> {
    names.retain(|(_, name)| {
        let is_shared =
            matches!(name, StoredName::Segment(object) if object.base_offset < shared_below);
        !is_shared || PlantedBug::IgnoreClones.is_active()
    });
    // Manifests go first, so that none of them names a deleted segment.
    names.sort_by_key(|(_, name)| matches!(name, StoredName::Segment(_)));
    names.into_iter().map(|(key, _)| key).collect()
}

#[cfg(test)]
mod tests {
    use ottla_storage::{ObjectId, RemoteSegment};

    use super::SweepVerdict::{Delete, Keep, Undecided};
    use super::*;
    use crate::layout::StoredName::{Manifest, Segment, Unfinished};

    fn object(base_offset: i64, version: u64, nonce: u32) -> ObjectId {
        ObjectId {
            topic_id: Uuid::nil(),
            base_offset: Offset(base_offset),
            version,
            nonce,
        }
    }

    /// Version 5, with the offsets from 100 to 299 in two segments.
    fn remote_list() -> RemoteList {
        let segment = |object: ObjectId| RemoteSegment {
            object,
            next_offset: object.base_offset + 100,
            size_bytes: 1,
            index_bytes: 1,
            max_timestamp: 0,
            newest_ms: 0,
        };
        RemoteList {
            version: 5,
            local_start_offset: Offset(300),
            segments: vec![segment(object(100, 2, 7)), segment(object(200, 3, 7))],
        }
    }

    #[test]
    fn only_what_no_later_list_can_name_is_deleted() {
        for (what, name, expected) in [
            ("listed", Segment(object(100, 2, 7)), Keep),
            ("listed last", Segment(object(200, 3, 7)), Keep),
            ("expired", Segment(object(0, 1, 7)), Delete),
            (
                "another upload of listed offsets",
                Segment(object(100, 2, 8)),
                Delete,
            ),
            ("never committed", Segment(object(300, 4, 7)), Delete),
            (
                "about to be committed",
                Segment(object(300, 5, 7)),
                Undecided,
            ),
            ("of a newer leader", Segment(object(300, 6, 7)), Undecided),
            ("abandoned upload", Unfinished(4), Delete),
            ("running upload", Unfinished(5), Undecided),
            ("replaced manifest", Manifest(4), Delete),
            ("current manifest", Manifest(5), Keep),
            ("newer manifest", Manifest(6), Keep),
        ] {
            assert_eq!(verdict(name, &remote_list(), true), expected, "{what}");
        }
    }

    #[test]
    fn the_last_manifest_is_deleted_when_tiering_is_switched_off() {
        let empty = RemoteList {
            segments: Vec::new(),
            ..remote_list()
        };
        assert_eq!(verdict(Manifest(5), &empty, false), Delete);
        assert_eq!(verdict(Segment(object(200, 3, 7)), &empty, false), Delete);
        assert_eq!(verdict(Unfinished(5), &empty, false), Undecided);
    }

    #[test]
    fn segments_are_deleted_last_and_only_if_no_clone_shares_them() {
        let names = [
            ("0", Segment(object(0, 1, 7))),
            ("manifest", Manifest(1)),
            ("100", Segment(object(100, 2, 7))),
            ("upload", Unfinished(2)),
        ];
        for (shared_below, expected) in [
            (0, &["manifest", "upload", "0", "100"][..]),
            (1, &["manifest", "upload", "100"]),
            (100, &["manifest", "upload", "100"]),
            (101, &["manifest", "upload"]),
        ] {
            let names = names.map(|(key, name)| (key.to_owned(), name)).into();
            assert_eq!(
                deletable(names, Offset(shared_below)),
                expected,
                "{shared_below}"
            );
        }
    }
}
