//! Kept backups: earlier manifests that a log did not continue, and that may have the only copy of their records.
//!
//! Only an operator deletes one, and only after it has been restored or if the operator names it.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

use ottla_protocol::extensions::store_command::{KeptBackup, PrunedDirectory};

use super::directory::BackupDirectory;
use super::manifest::BackupManifest;
use crate::layout::{StoredName, restored_in};
use crate::prune::PruneCandidates;
use crate::store::Store;

/// A kept backup with its manifest, unless that is missing or damaged.
pub struct KeptManifest {
    pub summary: KeptBackup,
    pub manifest: Option<BackupManifest>,
}

impl BackupDirectory {
    /// The kept backups that the newest manifest names.
    pub async fn read_all_kept(
        self,
        store: &Store,
        newest: &BackupManifest,
    ) -> io::Result<Vec<KeptManifest>> {
        let mut found = Vec::new();
        for &number in &newest.kept {
            let manifest = match self.read(store, number).await {
                Err(error) if error.kind() == ErrorKind::InvalidData => None,
                read => read?,
            };
            let summary = KeptBackup {
                number,
                offsets: manifest.as_ref().map(|it| it.log_start()..it.end),
                time_ms: manifest.as_ref().map_or(0, |it| it.time_ms),
                was_restored: store
                    .size(&restored_in(&self.path(), number))
                    .await?
                    .is_some(),
            };
            found.push(KeptManifest { summary, manifest });
        }
        Ok(found)
    }

    /// What to keep if the newest manifest is damaged: all manifests back to an intact one, and what that one has kept.
    pub(super) async fn kept_after_damage(self, store: &Store) -> io::Result<Vec<u64>> {
        let mut kept = BTreeSet::new();
        for number in self.manifest_numbers(store).await?.into_iter().rev() {
            match self.read(store, number).await {
                Ok(None) => {}
                Ok(Some(intact)) => {
                    kept.extend(intact.kept.into_iter().chain([number]));
                    break;
                }
                Err(error) if error.kind() == ErrorKind::InvalidData => kept.extend([number]),
                Err(error) => return Err(error),
            }
        }
        Ok(Vec::from_iter(kept))
    }

    pub async fn mark_restored(self, store: &Store, number: u64) -> io::Result<()> {
        store
            .put(&restored_in(&self.path(), number), Vec::new())
            .await
    }

    /// Deletes the kept backups that were restored or are `named`. If this is interrupted, the leader's sweep deletes the rest.
    pub async fn prune_kept(
        self,
        store: &Store,
        named: &[u64],
        dry_run: bool,
    ) -> io::Result<PrunedDirectory> {
        let mut names = self.list(store).await?;
        let Some(mut newest) = self.read_newest(store).await? else {
            return Ok(PrunedDirectory::default());
        };
        let all = self.read_all_kept(store, &newest).await?.into_iter();
        let (pruned, spared): (Vec<_>, Vec<_>) =
            all.partition(|it| it.summary.was_restored || named.contains(&it.summary.number));
        let objects_of = |backups: &[KeptManifest]| {
            let manifests = backups.iter().filter_map(|it| it.manifest.as_ref());
            BTreeSet::from_iter(manifests.flat_map(|it| &it.objects).map(|it| it.object))
        };
        let (unwanted, mut needed) = (objects_of(&pruned), objects_of(&spared));
        needed.extend(newest.objects.iter().map(|it| it.object));
        // Nobody knows which objects a damaged manifest lists.
        let is_known = spared.iter().all(|it| it.manifest.is_some());
        names.retain(|(_, name)| match name {
            StoredName::Segment(object) => {
                is_known && unwanted.contains(object) && !needed.contains(object)
            }
            StoredName::Manifest(number) | StoredName::Restored(number) => {
                pruned.iter().any(|it| it.summary.number == *number)
            }
            _ => false,
        });
        let candidates = PruneCandidates(names);
        let mut summary = candidates.summary();
        // A manifest that is lost still has to leave the list.
        summary.objects = summary.objects.max(pruned.len());
        summary.spared = spared.into_iter().map(|it| it.summary).collect();
        if !dry_run && !pruned.is_empty() {
            newest.number += 1;
            newest.kept = summary.spared.iter().map(|it| it.number).collect();
            self.create(store, &newest).await?;
            candidates.delete_all(store).await?;
        }
        Ok(summary)
    }
}
