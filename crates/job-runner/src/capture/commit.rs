//! Adds a snapshot to a table, together with the position.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_iceberg::change::{FileTotals, Operation, TableChange};
use ottla_iceberg::manifest::{DataFile, ManifestEntry, write_manifest};
use ottla_iceberg::manifest_list::{
    MERGED_MANIFEST_BYTES, ManifestFile, read_list, take_mergeable, write_list,
};
use ottla_iceberg::metadata::{Partitioning, Snapshot};
use ottla_iceberg::position::{CapturedOffsets, TablePosition, TableStanding};
use ottla_platform::planted::PlantedBug;

use super::error::CaptureError;
use super::folder::MANIFESTS;
use super::table::{LoadedTable, Table};

pub(super) const ATTEMPTS_MAX: usize = 100;

/// What a snapshot does to the data files.
pub(super) struct FileChanges<'a> {
    /// That of the added files.
    pub(super) partitioning: &'a Partitioning,
    pub(super) added: &'a [DataFile],
    pub(super) removal: Option<&'a Removal>,
}

pub(super) struct Removal {
    pub(super) operation: Operation,
    pub(super) locations: BTreeSet<String>,
    /// The manifests that have none of these files, and need no rewriting for another reason.
    pub(super) kept_manifests: BTreeSet<String>,
}

pub(super) enum SnapshotOutcome {
    Committed,
    /// The table has changed. The snapshot may still have been committed.
    Conflict,
    /// The table no longer has all files that should be removed.
    Outdated,
}

/// The manifests of a snapshot, while they are written.
struct NewManifests<'a> {
    table: &'a Table<'a>,
    base: Arc<LoadedTable>,
    snapshot: Snapshot,
    partitioning: &'a Partitioning,
    begun_ms: i64,
    written: Vec<ManifestFile>,
}

impl NewManifests<'_> {
    async fn write(&mut self, entries: Vec<ManifestEntry>) -> Result<(), CaptureError> {
        if entries.is_empty() {
            return Ok(());
        }
        let path = self.table.new_path(MANIFESTS, "avro", self.begun_ms);
        let (base, location) = (Arc::clone(&self.base), self.table.folder.location_of(&path));
        let (snapshot, partitioning) = (self.snapshot.clone(), self.partitioning.clone());
        let encoding = self.table.computed(move || {
            let written = write_manifest(
                (&base.metadata, &partitioning),
                &snapshot,
                location,
                &entries,
            );
            drop(base);
            Ok(written?)
        });
        let (file, listed) = encoding.await?;
        self.table.folder.put(&path, file.into()).await?;
        self.written.push(listed);
        Ok(())
    }

    /// Writes the added files, and the files of these manifests that stay. Returns the entries of those that are removed.
    async fn rewrite(
        &mut self,
        manifests: Vec<ManifestFile>,
        changes: &FileChanges<'_>,
    ) -> Result<Vec<ManifestEntry>, CaptureError> {
        let mut entries = Vec::from_iter(changes.added.iter().cloned().map(ManifestEntry::added));
        let (mut removed, mut bytes, folder) = (Vec::new(), 0, &self.table.folder);
        for manifest in manifests {
            bytes += manifest.manifest_length;
            for mut entry in self.table.entries_of(manifest).await? {
                let location = &mut entry.data_file.file_path;
                if changes
                    .removal
                    .is_some_and(|it| it.locations.contains(location))
                {
                    removed.push(entry.deleted());
                    continue;
                }
                // In Azure, release 0.2.0 has written locations that most readers cannot open.
                if let Some(path) = folder
                    .path_of(location)
                    .filter(|_| self.base.needs_upkeep())
                {
                    *location = folder.location_of(path);
                }
                entries.push(entry);
            }
            if bytes >= MERGED_MANIFEST_BYTES {
                self.write(std::mem::take(&mut entries)).await?;
                bytes = 0;
            }
        }
        self.write(entries).await?;
        Ok(removed)
    }
}

impl Table<'_> {
    /// Commits files whose records were read when the position was `base`, unless the table has got these records or others
    /// in their place meanwhile. Returns the newest table.
    pub(super) async fn append(
        &self,
        base: &TablePosition,
        captured: &CapturedOffsets,
        (files, partitioning): (&[DataFile], &Partitioning),
    ) -> Result<LoadedTable, CaptureError> {
        let changes = FileChanges {
            partitioning,
            added: files,
            removal: None,
        };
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
            let added = self.add_snapshot(table, position, &changes).await;
            if added.is_err() && PlantedBug::DeletedAfterUnknownOutcome.is_active() {
                self.delete_files(files).await;
            }
            let outcome;
            (table, outcome) = added?;
            if matches!(outcome, SnapshotOutcome::Committed) {
                self.count(captured, files);
                return Ok(table);
            }
        }
        Err(CaptureError::Contended)
    }

    /// What is left is swept later.
    pub(super) async fn delete_files(&self, files: &[DataFile]) {
        for path in files
            .iter()
            .filter_map(|it| self.folder.path_of(&it.file_path))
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

    /// Tries once to commit a position in a snapshot that changes no files. Returns the newest table.
    pub(super) async fn set_position(
        &self,
        table: LoadedTable,
        position: TablePosition,
    ) -> Result<LoadedTable, CaptureError> {
        let partitioning = &table.metadata.partitioning()?;
        let changes = FileChanges {
            partitioning,
            added: &[],
            removal: None,
        };
        Ok(self.add_snapshot(table, position, &changes).await?.0)
    }

    /// Returns the newest table.
    pub(super) async fn add_snapshot(
        &self,
        table: LoadedTable,
        mut position: TablePosition,
        changes: &FileChanges<'_>,
    ) -> Result<(LoadedTable, SnapshotOutcome), CaptureError> {
        let now_ms = self.runner.broker.clock.now_ms();
        let begun_ms = now_ms.max(position.swept_before_ms);
        let list_path = self.new_path(MANIFESTS, "avro", begun_ms);
        let id = (self.runner.broker.random_uuid().as_u64_pair().1 >> 1) as i64;
        let snapshot = table.metadata.next_snapshot(
            (id, self.folder.location_of(&list_path)),
            &mut position,
            now_ms,
        );
        let mut kept = match table.metadata.current_snapshot() {
            Some(parent) => self.manifests_of(parent).await?,
            None => Vec::new(),
        };
        let is_own = |it: &ManifestFile| {
            it.partition_spec_id == changes.partitioning.id
                && self.folder.time_of(&it.manifest_path).is_some()
        };
        kept.retain(|it| it.live_files() > 0 || !is_own(it));
        let rewritten = match changes.removal {
            Some(removal) => kept
                .extract_if(.., |it| {
                    is_own(it) && !removal.kept_manifests.contains(&it.manifest_path)
                })
                .collect(),
            None => take_mergeable(&mut kept, is_own),
        };
        let mut new = NewManifests {
            table: self,
            base: Arc::new(table),
            snapshot,
            partitioning: changes.partitioning,
            begun_ms,
            written: Vec::new(),
        };
        let removed = new.rewrite(rewritten, changes).await?;
        let totals = FileTotals::from_iter(removed.iter().map(|it| &it.data_file));
        let is_outdated = changes
            .removal
            .is_some_and(|it| it.locations.len() != removed.len());
        // In a manifest of their own, they leave the list with the next commit. Readers do not need them.
        new.write(removed).await?;
        let NewManifests {
            base,
            mut snapshot,
            mut written,
            ..
        } = new;
        let table = Arc::into_inner(base).expect("the work has ended");
        if is_outdated {
            return Ok((table, SnapshotOutcome::Outdated));
        }
        let operation = changes.removal.map_or(Operation::Append, |it| it.operation);
        snapshot.summarize(operation, changes.added.iter().collect(), totals);
        written.extend(kept);
        let (list, snapshot) = self
            .computed(move || Ok((write_list(&snapshot, &written), snapshot)))
            .await?;
        self.folder.put(&list_path, list.into()).await?;
        let change = TableChange::of_position(&position, Some(snapshot));
        Ok(match self.commit(table, &change).await? {
            (table, true) => (table, SnapshotOutcome::Committed),
            (table, false) => (table, SnapshotOutcome::Conflict),
        })
    }

    pub(super) async fn manifests_of(
        &self,
        snapshot: &Snapshot,
    ) -> Result<Vec<ManifestFile>, CaptureError> {
        let location = snapshot.manifest_list.clone();
        let file = self.folder.read(&location).await?;
        self.computed(move || {
            read_list(&file).map_err(|why| CaptureError::InvalidFile(location, why))
        })
        .await
    }

    /// Those of the live files.
    pub(super) async fn entries_of(
        &self,
        manifest: ManifestFile,
    ) -> Result<Vec<ManifestEntry>, CaptureError> {
        if manifest.live_files() == 0 {
            return Ok(Vec::new());
        }
        let file = self.folder.read(&manifest.manifest_path).await?;
        self.computed(move || {
            let entries = manifest.read_entries(&file);
            entries.map_err(|why| CaptureError::InvalidFile(manifest.manifest_path, why))
        })
        .await
    }
}
