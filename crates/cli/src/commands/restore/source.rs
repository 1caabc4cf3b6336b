//! The file or object store that is restored, which is read several times.

use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;

use super::contents::BackupContents;
use super::store::StoreBackup;
use crate::commands::backup::file::BackupReader;
use crate::commands::backup::manifest::BackupManifest;
use crate::countdown::Countdown;
use crate::failure::CommandError;

#[derive(Clone, Copy)]
pub(super) struct RestoreSource<'a> {
    /// The path of the file, or the URL of the store.
    pub(super) path: &'a Path,
    pub(super) store: Option<&'a Arc<StoreBackup>>,
    /// A topic's name in the backup, and its name in the cluster.
    pub(super) renamed: Option<(&'a str, &'a str)>,
}

impl RestoreSource<'_> {
    pub(super) fn manifest(self) -> Result<BackupManifest, CommandError> {
        match self.store {
            Some(store) => Ok(store.manifest().clone()),
            None => Ok(BackupReader::open(self.path)?.1),
        }
    }

    /// `None` unless it is a store or a regular file.
    pub(super) fn size_bytes(self) -> Option<u64> {
        match self.store {
            Some(store) => Some(store.size_bytes()),
            None => self
                .path
                .metadata()
                .ok()
                .filter(|it| it.is_file())
                .map(|it| it.len()),
        }
    }

    /// The batches have the names that their topics get in the cluster.
    pub(super) fn batches(self) -> Result<BackupReader, CommandError> {
        let (mut reader, _) = match self.store {
            Some(store) => {
                BackupReader::new(Box::new(store.as_file()) as Box<dyn Read + Send>, self.path)?
            }
            None => BackupReader::open(self.path)?,
        };
        if let Some((old, new)) = self.renamed {
            reader.swap_names(old, new);
        }
        Ok(reader)
    }

    /// Verifies the whole backup, and sums up the records of the manifest's topics.
    pub(super) fn contents(
        self,
        manifest: &BackupManifest,
        keeps_offsets: bool,
    ) -> Result<BackupContents, CommandError> {
        let wanted: BTreeSet<&str> = manifest.topics.iter().map(|it| it.name.as_str()).collect();
        let mut contents = BackupContents::new(manifest, keeps_offsets);
        let size_bytes = self.size_bytes().ok_or_else(|| {
            CommandError::failed(
                "the backup must be a regular file, not a pipe, because it is read twice",
            )
        })?;
        let mut reader = self.batches()?;
        let mut countdown = Countdown::start("checking the backup", size_bytes);
        while let Some(scanned) = reader.next_batch()? {
            if wanted.contains(&*scanned.partition.topic) {
                let added =
                    contents.add(&scanned.partition, &scanned.batch.header, scanned.records());
                added.map_err(|error| reader.damaged(error.to_string()))?;
            }
            countdown.set(reader.position);
        }
        Ok(contents)
    }
}
