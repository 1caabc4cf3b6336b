//! Deletes the files that no snapshot names, such as merged files, those of expired snapshots, and those of failed commits.
//!
//! The table first records up to which time files are swept. No later commit adds an older file, whatever the clocks say.

use std::collections::BTreeSet;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_iceberg::change::TableChange;
use ottla_platform::planted::PlantedBug;

use super::error::CaptureError;
use super::folder::{DATA, MANIFESTS, time_in};
use super::table::{LoadedTable, Table};

const DELETIONS_AT_ONCE: usize = 16;
const INTERVAL_MS_MAX: i64 = 86_400_000;
/// A writer that takes longer for a commit has to start again. The simulator sweeps all the time.
const WRITING_MS_MAX: i64 = if cfg!(ottla_sim) { 0 } else { 180_000 };

impl Table<'_> {
    fn sweep_interval_ms(&self) -> i64 {
        let shortest_ms = if self.has_other_writers {
            WRITING_MS_MAX / 3
        } else {
            0
        };
        self.rules.history_ms.min(INTERVAL_MS_MAX).max(shortest_ms)
    }

    /// Younger files are never deleted.
    fn swept_age_ms(&self) -> i64 {
        3 * self.sweep_interval_ms()
    }

    /// Returns `None` if nothing is left to delete until the next commit.
    pub(super) fn sweep_due_ms(&self, table: &LoadedTable) -> Option<i64> {
        let swept_ms = table.metadata.position().ok()?.swept_before_ms;
        let changed_ms = table
            .metadata
            .current_snapshot()
            .map_or(0, |it| it.timestamp_ms);
        let has_work = swept_ms <= changed_ms || table.metadata.snapshots.len() > 1;
        (table.needs_upkeep() && has_work)
            .then(|| swept_ms.saturating_add(self.swept_age_ms() + self.sweep_interval_ms()))
    }

    /// Records the sweep in the table, and returns the keys of the files that can then be deleted.
    pub(super) async fn find_unused(
        &self,
        table: LoadedTable,
    ) -> Result<BTreeSet<String>, CaptureError> {
        let mut position = table.metadata.position()?;
        let limit_ms = self.runner.broker.clock.now_ms() - self.swept_age_ms();
        position.swept_before_ms = position.swept_before_ms.max(limit_ms);
        let table = match self
            .commit(table, &TableChange::of_position(&position, None))
            .await?
        {
            (table, true) => table,
            (_, false) => return Ok(BTreeSet::new()),
        };
        let (mut unused, mut seen) = (BTreeSet::new(), BTreeSet::new());
        for directory in [DATA, MANIFESTS] {
            let mut old = self.folder.list(directory).await?;
            old.retain(|it| time_in(it).is_some_and(|it| it < position.swept_before_ms));
            unused.extend(
                old.into_iter()
                    .map(|it| self.folder.key(&format!("{directory}/{it}"))),
            );
        }
        for snapshot in &table.metadata.snapshots {
            if unused.is_empty() {
                break;
            }
            unused.remove(self.folder.key_of(&snapshot.manifest_list)?);
            let is_skipped = PlantedBug::HistorySwept.is_active()
                && table.metadata.current_snapshot() != Some(snapshot);
            for manifest in self.manifests_of(snapshot).await? {
                unused.remove(self.folder.key_of(&manifest.manifest_path)?);
                if !is_skipped && seen.insert(manifest.manifest_path.clone()) {
                    for entry in self.entries_of(manifest).await? {
                        unused.remove(self.folder.key_of(&entry.data_file.file_path)?);
                    }
                }
            }
        }
        Ok(unused)
    }

    pub(super) async fn delete_unused(&self, unused: BTreeSet<String>) -> Result<(), CaptureError> {
        let deleting = stream::iter(&unused).map(Ok);
        deleting
            .try_for_each_concurrent(DELETIONS_AT_ONCE, |key| self.folder.store.delete(key))
            .await?;
        if !unused.is_empty() {
            tracing::info!(
                table = self.folder.location(),
                files = unused.len(),
                "Deleted files that the table of a capture does not use"
            );
        }
        Ok(())
    }
}
