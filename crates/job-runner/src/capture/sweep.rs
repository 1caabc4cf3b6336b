//! Deletes the files that no snapshot names, such as those of expired snapshots and of commits that have failed.
//!
//! The table first records up to which time files are swept. No later commit adds an older file, whatever the clocks say.

use std::collections::BTreeSet;

use ottla_iceberg::change::TableChange;

use super::folder::{DATA, MANIFESTS, time_in};
use super::table::{LoadedTable, Table};

const DAY_MS: i64 = 86_400_000;
/// Queries that are running can still need a file. The simulator sweeps all the time.
const AGE_MS_MIN: i64 = if cfg!(ottla_sim) { 3000 } else { 3 * DAY_MS };
const INTERVAL_MS: i64 = AGE_MS_MIN / 3;

impl Table<'_> {
    pub(super) fn is_sweep_due(&self, table: &LoadedTable) -> bool {
        let due_ms = table.metadata.position().map_or(i64::MAX, |it| {
            it.swept_before_ms.saturating_add(AGE_MS_MIN + INTERVAL_MS)
        });
        table.needs_upkeep() && self.runner.broker.clock.now_ms() >= due_ms
    }

    /// Nothing is deleted after an error.
    pub(super) async fn sweep(&self, table: LoadedTable) -> Result<(), String> {
        let mut position = table.metadata.position()?;
        position.swept_before_ms = position
            .swept_before_ms
            .max(self.runner.broker.clock.now_ms() - AGE_MS_MIN);
        let (table, true) = self
            .commit(table, &TableChange::of_position(&position, None))
            .await?
        else {
            return Ok(());
        };
        let mut unused = BTreeSet::new();
        for directory in [DATA, MANIFESTS] {
            let old = self
                .folder
                .list(directory)
                .await?
                .into_iter()
                .filter(|it| time_in(it).is_some_and(|it| it < position.swept_before_ms));
            unused.extend(old.map(|it| format!("{directory}/{it}")));
        }
        for snapshot in &table.metadata.snapshots {
            if unused.is_empty() {
                break;
            }
            unused.remove(self.folder.path_of(&snapshot.manifest_list)?);
            for manifest in self.manifests_of(snapshot).await? {
                unused.remove(self.folder.path_of(&manifest.manifest_path)?);
                // The table is only appended to, so the current snapshot has all data files.
                if table.metadata.current_snapshot() == Some(snapshot) {
                    for entry in self.entries_of(manifest).await? {
                        unused.remove(self.folder.path_of(&entry.data_file.file_path)?);
                    }
                }
            }
        }
        for path in &unused {
            self.folder.delete(path).await?;
        }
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
