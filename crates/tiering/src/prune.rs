//! Deletes the objects that the sweep keeps as unexplained, when an operator asks for it. Files that Ottla has not
//! named, and segments that a clone may share, are left alone.

use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_protocol::Offset;
use ottla_protocol::extensions::store_command::PrunedDirectory;
use ottla_storage::RemoteList;
use uuid::Uuid;

use crate::empty_directories::remove_empty_directories;
use crate::layout::{
    StoredName, backup_topic_directory, definition_key, generation, topic_directory,
};
use crate::manifest::list;
use crate::store::Store;
use crate::sweep::{SweepVerdict, verdict};

const DELETIONS_PER_REQUEST_MAX: usize = 256;
const DELETIONS_AT_ONCE: usize = 16;

/// The objects in a partition's directory. List them *before* you ask who uses them, so that none is newer than the
/// reply.
pub struct PruneCandidates(pub(crate) Vec<(String, StoredName)>);

impl PruneCandidates {
    pub async fn list(
        store: &Store,
        topic_id: Uuid,
        partition: i32,
    ) -> io::Result<PruneCandidates> {
        list(store, topic_id, partition).await.map(PruneCandidates)
    }

    /// Keeps only the segments that the partition's committed list does not explain.
    ///
    /// # Errors
    /// A manifest of an earlier owner, which may name these segments, has not been replaced yet.
    pub fn keep_unexplained(&mut self, list: &RemoteList, log_start: Offset) -> io::Result<()> {
        let is_replaced = self.0.iter().any(|(_, name)| {
            matches!(name, StoredName::Manifest(version) if generation(*version) == generation(list.version))
        });
        self.0
            .retain(|(_, name)| verdict(*name, list, Some(log_start)) == SweepVerdict::Unexplained);
        if is_replaced || self.0.is_empty() {
            return Ok(());
        }
        Err(io::Error::other(
            "the partition's leader has not written its manifest yet: try again later",
        ))
    }

    pub fn spare_shared(&mut self, shared_below: Offset) {
        self.0.retain(|(_, name)| {
            !matches!(name, StoredName::Segment(object) if object.base_offset < shared_below)
        });
    }

    pub fn summary(&self) -> PrunedDirectory {
        let offsets = || {
            self.0.iter().filter_map(|(_, name)| match name {
                StoredName::Segment(object) => Some(object.base_offset),
                _ => None,
            })
        };
        PrunedDirectory {
            objects: self.0.len(),
            segments: offsets().count(),
            first_offset: offsets().min(),
            spared: Vec::new(),
        }
    }

    /// Deletes a limited number of the objects, and returns which. Manifests go first, so that none of them names a
    /// deleted segment.
    pub async fn delete_some(mut self, store: &Store) -> io::Result<PrunedDirectory> {
        let is_manifest =
            |(_, name): &(String, StoredName)| matches!(name, StoredName::Manifest(_));
        if self.0.iter().any(is_manifest) {
            self.0.retain(is_manifest);
        }
        self.0.truncate(DELETIONS_PER_REQUEST_MAX);
        let summary = self.summary();
        self.delete_all(store).await.map(|()| summary)
    }

    pub(crate) async fn delete_all(self, store: &Store) -> io::Result<()> {
        let keys: Vec<String> = self.0.into_iter().map(|(key, _)| key).collect();
        let deletions = stream::iter(keys).map(|key| async move { store.delete(&key).await });
        deletions.buffered(DELETIONS_AT_ONCE).try_collect().await
    }
}

/// Deletes the definition of a topic that the cluster does not know, once the topic has no other objects.
pub async fn delete_unused_definition(store: &Store, topic_id: Uuid) -> io::Result<()> {
    for directory in [topic_directory(topic_id), backup_topic_directory(topic_id)] {
        remove_empty_directories(store, &directory).await?;
    }
    if store.list(&topic_directory(topic_id)).await?.is_empty()
        && store
            .list(&backup_topic_directory(topic_id))
            .await?
            .is_empty()
    {
        store.delete(&definition_key(topic_id)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ottla_storage::ObjectId;

    use super::*;
    use crate::layout::VERSIONS_PER_RESTORE;

    fn segment(base_offset: i64, version: u64) -> StoredName {
        StoredName::Segment(ObjectId {
            topic_id: Uuid::nil(),
            base_offset: Offset(base_offset),
            version,
            nonce: 0,
        })
    }

    #[test]
    fn only_unshared_segments_of_an_earlier_owner_are_pruned_after_its_manifest_is_replaced() {
        let list = RemoteList {
            version: VERSIONS_PER_RESTORE + 1,
            ..RemoteList::default()
        };
        let candidates = |manifest| {
            let names = [
                segment(100, 3),
                segment(200, 4),
                segment(0, list.version),
                StoredName::Manifest(manifest),
            ];
            PruneCandidates(names.map(|name| (String::new(), name)).into())
        };
        assert!(candidates(5).keep_unexplained(&list, Offset::ZERO).is_err());
        let mut found = candidates(list.version);
        found.keep_unexplained(&list, Offset::ZERO).unwrap();
        assert_eq!(found.summary().objects, 2);
        found.spare_shared(Offset(150));
        let expected = PrunedDirectory {
            objects: 1,
            segments: 1,
            first_offset: Some(Offset(200)),
            spared: Vec::new(),
        };
        assert_eq!(found.summary(), expected);
    }
}
