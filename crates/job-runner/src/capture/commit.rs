//! Adds a snapshot to a table, together with the position.

use std::sync::Arc;

use ottla_iceberg::change::TableChange;
use ottla_iceberg::manifest::{
    DataFile, ManifestEntry, ManifestFile, read_list, take_mergeable, write_list, write_manifest,
};
use ottla_iceberg::metadata::Snapshot;
use ottla_iceberg::position::{CapturedOffsets, TablePosition, TableStanding};
use ottla_platform::planted::PlantedBug;

use super::folder::MANIFESTS;
use super::table::{LoadedTable, Table};

const ATTEMPTS_MAX: usize = 100;

impl Table<'_> {
    /// Commits files whose records were read when the position was `base`, unless the table has got these records or others
    /// in their place meanwhile. Returns the newest table.
    pub(super) async fn append(
        &self,
        base: &TablePosition,
        captured: &CapturedOffsets,
        files: &[DataFile],
    ) -> Result<LoadedTable, String> {
        let mut table = self.reload().await?;
        for attempt in 0..ATTEMPTS_MAX {
            let mut position = table.metadata.position()?;
            let is_next = table.metadata.standing(&base.source) == Ok(TableStanding::Current)
                && position.accepts(base, captured);
            if !is_next && !PlantedBug::OffsetsNotCompared.is_active() {
                // After an attempt, the reason may be that it has succeeded.
                if attempt == 0 {
                    self.delete_files(files).await;
                }
                return Ok(table);
            }
            position.add(captured);
            let added = self.add_snapshot(table, position, files).await;
            if added.is_err() && PlantedBug::DeletedAfterUnknownOutcome.is_active() {
                self.delete_files(files).await;
            }
            let is_committed;
            (table, is_committed) = added?;
            if is_committed {
                self.count(captured, files);
                return Ok(table);
            }
        }
        Err("other writers keep changing the table".to_owned())
    }

    /// What is left is swept later.
    pub(super) async fn delete_files(&self, files: &[DataFile]) {
        for path in files
            .iter()
            .filter_map(|it| self.folder.path_of(&it.file_path).ok())
        {
            if self.folder.delete(path).await.is_err() {
                return;
            }
        }
    }

    fn count(&self, captured: &CapturedOffsets, files: &[DataFile]) {
        let metrics = &self.runner.captures;
        metrics
            .decoded_rows
            .add(files.iter().map(|it| it.record_count as u64).sum::<u64>() - captured.error_rows);
        metrics.error_rows.add(captured.error_rows);
        metrics.missed_offsets.add(captured.missed_offsets());
        metrics
            .file_bytes
            .add(files.iter().map(|it| it.file_size_in_bytes as u64).sum());
        for (partition, offsets) in &captured.missed {
            tracing::warn!(
                table = self.folder.location(),
                partition,
                ?offsets,
                "Records were deleted before a capture had read them, so its table lacks them"
            );
        }
    }

    /// It returns what [`Table::commit`] does.
    pub(super) async fn add_snapshot(
        &self,
        table: LoadedTable,
        mut position: TablePosition,
        files: &[DataFile],
    ) -> Result<(LoadedTable, bool), String> {
        let now_ms = self.runner.broker.clock.now_ms();
        let new_path = || self.new_path(MANIFESTS, "avro", now_ms.max(position.swept_before_ms));
        let (manifest_path, list_path) = (new_path(), new_path());
        let id = (self.runner.broker.random_uuid().as_u64_pair().1 >> 1) as i64;
        let snapshot = table.metadata.next_snapshot(
            (id, self.folder.location_of(&list_path)),
            files,
            &mut position,
            now_ms,
        );
        let mut manifests = match table.metadata.current_snapshot() {
            Some(parent) => self.manifests_of(parent).await?,
            None => Vec::new(),
        };
        let mut entries = Vec::from_iter(files.iter().cloned().map(ManifestEntry::added));
        if table.needs_upkeep() {
            for merged in take_mergeable(&mut manifests) {
                entries.extend(self.entries_of(merged).await?);
            }
        }
        let (table, added, location) = (
            Arc::new(table),
            snapshot.clone(),
            self.folder.location_of(&manifest_path),
        );
        let shared = Arc::clone(&table);
        let encoding = self.computed(move || {
            let manifest = (!entries.is_empty())
                .then(|| write_manifest(&shared.metadata, &added, location, entries))
                .transpose()?;
            manifests.splice(..0, manifest.as_ref().map(|it| it.1.clone()));
            drop(shared);
            Ok((manifest.map(|it| it.0), write_list(&added, &manifests)?))
        });
        let (manifest, list) = encoding.await?;
        if let Some(manifest) = manifest {
            self.folder.put(&manifest_path, manifest.into()).await?;
        }
        self.folder.put(&list_path, list.into()).await?;
        let table = Arc::into_inner(table).expect("the work has ended");
        self.commit(table, &TableChange::of_position(&position, Some(snapshot)))
            .await
    }

    pub(super) async fn manifests_of(
        &self,
        snapshot: &Snapshot,
    ) -> Result<Vec<ManifestFile>, String> {
        let (location, file) = (
            snapshot.manifest_list.clone(),
            self.folder
                .read(self.folder.path_of(&snapshot.manifest_list)?)
                .await?,
        );
        self.computed(move || {
            read_list(&file).map_err(|why| format!("{location} is invalid: {why}"))
        })
        .await
    }

    pub(super) async fn entries_of(
        &self,
        manifest: ManifestFile,
    ) -> Result<Vec<ManifestEntry>, String> {
        let file = self
            .folder
            .read(self.folder.path_of(&manifest.manifest_path)?)
            .await?;
        self.computed(move || {
            manifest
                .read_entries(&file)
                .map_err(|why| format!("{} is invalid: {why}", manifest.manifest_path))
        })
        .await
    }
}
