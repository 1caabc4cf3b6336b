//! The file that is restored, which is read several times.

use std::collections::BTreeSet;
use std::path::Path;

use super::contents::BackupContents;
use crate::commands::backup::file::BackupReader;
use crate::commands::backup::manifest::BackupManifest;
use crate::countdown::Countdown;
use crate::failure::CommandError;

#[derive(Clone, Copy)]
pub(super) struct RestoreSource<'a> {
    pub(super) path: &'a Path,
    /// A topic's name in the backup, and its name in the cluster.
    pub(super) renamed: Option<(&'a str, &'a str)>,
}

impl RestoreSource<'_> {
    /// The batches have the names that their topics get in the cluster.
    pub(super) fn batches(self) -> Result<BackupReader, CommandError> {
        let (mut reader, _) = BackupReader::open(self.path)?;
        if let Some((old, new)) = self.renamed {
            reader.swap_names(old, new);
        }
        Ok(reader)
    }

    /// Verifies the whole file, and sums up the records of the manifest's topics.
    pub(super) fn contents(
        self,
        manifest: &BackupManifest,
        keeps_offsets: bool,
    ) -> Result<BackupContents, CommandError> {
        let wanted: BTreeSet<&str> = manifest.topics.iter().map(|it| it.name.as_str()).collect();
        let mut contents = BackupContents::new(manifest, keeps_offsets);
        let file = self.path.metadata().ok().filter(|it| it.is_file());
        let file = file.ok_or_else(|| {
            CommandError::failed(
                "the backup must be a regular file, not a pipe, because it is read twice",
            )
        })?;
        let mut reader = self.batches()?;
        let mut countdown = Countdown::start("checking the file", file.len());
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
