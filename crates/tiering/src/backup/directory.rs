//! The directory of a partition's backup, and the manifests in it.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use ottla_storage::Log;
use uuid::Uuid;

use super::manifest::BackupManifest;
use crate::layout::{StoredName, backup_directory, manifest_in};
use crate::manifest::list_directory;
use crate::store::Store;

/// An object counts as damaged only if this many reads return wrong bytes, because the connection can be at fault.
const READS_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupDirectory {
    pub topic_id: Uuid,
    pub partition: i32,
}

/// Repeats a read that has returned wrong bytes.
pub(super) async fn read_again<T, F: Future<Output = io::Result<T>>>(
    read: impl Fn() -> F,
) -> io::Result<T> {
    for _ in 1..READS_MAX {
        match read().await {
            Err(error) if error.kind() == ErrorKind::InvalidData => {}
            outcome => return outcome,
        }
    }
    read().await
}

impl BackupDirectory {
    pub fn of(log: &Log) -> BackupDirectory {
        BackupDirectory {
            topic_id: log.identity().topic_id,
            partition: log.identity().partition,
        }
    }

    pub fn path(self) -> String {
        backup_directory(self.topic_id, self.partition)
    }

    pub fn manifest_key(self, number: u64) -> String {
        manifest_in(&self.path(), number)
    }

    pub(super) async fn list(self, store: &Store) -> io::Result<Vec<(String, StoredName)>> {
        list_directory(store, self.topic_id, &self.path()).await
    }

    pub(super) async fn manifest_numbers(self, store: &Store) -> io::Result<BTreeSet<u64>> {
        let names = self.list(store).await?.into_iter();
        let numbers = names.filter(|it| matches!(it.1, StoredName::Manifest(_)));
        Ok(numbers.map(|it| it.1.version()).collect())
    }

    /// # Errors
    /// `InvalidData` if the manifest is damaged. Otherwise, the store's error.
    pub async fn read(self, store: &Store, number: u64) -> io::Result<Option<BackupManifest>> {
        let key = self.manifest_key(number);
        let decode = |bytes: &[u8]| {
            BackupManifest::decode(bytes)
                .ok()
                .filter(|it| it.number == number)
                .ok_or(())
        };
        read_again(|| store.get(&key, decode)).await
    }

    /// # Errors
    /// See [`read`](Self::read). An older manifest is never returned in place of a damaged one.
    pub async fn read_newest(self, store: &Store) -> io::Result<Option<BackupManifest>> {
        // A listing can name a manifest that a newer one has replaced.
        let mut gone = BTreeSet::new();
        loop {
            let numbers = self.manifest_numbers(store).await?;
            let Some(&newest) = numbers.difference(&gone).last() else {
                return Ok(None);
            };
            match self.read(store, newest).await? {
                None => gone.insert(newest),
                found => return Ok(found),
            };
        }
    }

    /// A kept manifest or that of a round, which must exist.
    pub async fn read_earlier(self, store: &Store, number: u64) -> io::Result<BackupManifest> {
        self.read(store, number).await?.ok_or_else(|| {
            let text = format!(
                "{} is missing from the object store",
                self.manifest_key(number)
            );
            io::Error::new(ErrorKind::InvalidData, text)
        })
    }

    /// Fails with `AlreadyExists` if another writer has used the manifest's number.
    pub(super) async fn create(self, store: &Store, manifest: &BackupManifest) -> io::Result<()> {
        assert!(
            manifest.is_complete(),
            "a manifest lists an object for each offset: {manifest:?}"
        );
        store
            .create(&self.manifest_key(manifest.number), manifest.encode())
            .await
    }
}
