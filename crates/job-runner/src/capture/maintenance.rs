//! Merges the small files and manifests of a table, and removes the files whose rows have expired. Writer 0 does this between
//! its commits.
//!
//! One snapshot exchanges the files, on the condition that the table still has all that it replaces. So a crash or a second
//! writer 0 cannot lose or repeat a row. No file is deleted here that a snapshot may name: that is left to the sweep.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_iceberg::change::Operation;
use ottla_iceberg::data_file::DataFileWriter;
use ottla_iceberg::maintenance::{LastMaintenance, LiveFile, MaintenancePlan, MaintenancePlanner};
use ottla_iceberg::manifest::DataFile;
use ottla_iceberg::position::TableStanding;
use ottla_iceberg::stored_file::{StoredFile, is_intact};

use super::commit::{ATTEMPTS_MAX, FileChanges, Removal, SnapshotOutcome};
use super::error::CaptureError;
use super::files::row_group_bytes;
use super::round::{SeenTable, Writer};
use super::shared::CountedBytes;
use super::table::{LoadedTable, Table};
use super::upload::Upload;

/// What writer 0 remembers between its turns.
#[derive(Default)]
pub(super) struct Maintenance {
    /// It is `None` if a check is due at once.
    last: Option<LastMaintenance>,
    /// Of the last merge, and of the last sweep.
    errors: [Option<String>; 2],
}

/// What the manifests of the current snapshot have shown.
struct Survey {
    plan: MaintenancePlan,
    /// The location of each, unless it should be rewritten anyway.
    manifests: Vec<Option<String>>,
    has_outdated_manifest: bool,
}

impl Maintenance {
    pub(super) fn error(&self) -> Option<String> {
        self.errors.iter().flatten().next().cloned()
    }

    pub(super) fn is_due(&self, table: &Table<'_>, seen: &SeenTable) -> bool {
        let now_ms = table.runner.broker.clock.now_ms();
        seen.needs_upkeep
            && (self.is_check_due(table, seen) || seen.sweep_due_ms.is_some_and(|it| it <= now_ms))
    }

    /// During a backlog, only time makes it due.
    fn is_check_due(&self, table: &Table<'_>, seen: &SeenTable) -> bool {
        let (broker, files) = (
            &table.runner.broker,
            seen.status.data_files.filter(|_| !seen.is_behind),
        );
        table
            .rules
            .is_due(self.last, files.unwrap_or(0), broker.clock.now_ms())
    }

    /// An error means that the table could not even be loaded. Other errors are kept, and do not stop the capture.
    pub(super) async fn run(
        &mut self,
        writer: &Writer<'_>,
        seen: &mut SeenTable,
    ) -> Result<(), CaptureError> {
        let (table, broker) = (&writer.table, &writer.job.runner.broker);
        let place = table.take_place().await;
        writer.job.confirm_leadership().await?;
        let mut loaded = table.reload().await?;
        if self.is_check_due(table, seen) {
            let merged = Box::pin(writer.merge_and_expire(loaded)).await;
            let has_more = matches!(merged, Ok(true));
            self.note(0, table, merged.map(drop));
            loaded = table.reload().await?;
            self.last = (!has_more).then(|| LastMaintenance {
                rules: table.rules,
                time_ms: broker.clock.now_ms(),
                files: loaded
                    .metadata
                    .current_snapshot()
                    .and_then(|it| it.total_files())
                    .unwrap_or(0),
            });
            table.update_hint().await?;
        }
        if table
            .sweep_due_ms(&loaded)
            .is_none_or(|it| it > broker.clock.now_ms())
        {
            seen.look_at(table, &loaded);
            return Ok(());
        }
        let unused = Box::pin(table.find_unused(loaded)).await;
        seen.look_at(table, &table.reload().await?);
        table.update_hint().await?;
        drop(place);
        let swept = async { table.delete_unused(unused?).await };
        self.note(1, table, swept.await);
        Ok(())
    }

    fn note(&mut self, step: usize, table: &Table<'_>, result: Result<(), CaptureError>) {
        let has_failed_before = self.errors[step].is_some();
        self.errors[step] = result.err().map(|error| {
            table.runner.captures.maintenance_failures.increment();
            if !has_failed_before {
                tracing::warn!(table = table.folder.location(), %error, "Cannot merge or delete the files of a table; retrying later");
            }
            error.to_string()
        });
    }
}

impl Writer<'_> {
    /// Returns whether there is more to do. A merge that fails does not keep the others from being committed.
    async fn merge_and_expire(&self, table: LoadedTable) -> Result<bool, CaptureError> {
        if !self.may_maintain(&table) {
            return Ok(false);
        }
        let (survey, metrics) = (self.table.survey(&table).await?, &self.job.runner.captures);
        let begun_ms = self
            .job
            .runner
            .broker
            .clock
            .now_ms()
            .max(table.metadata.position()?.swept_before_ms);
        let template = DataFileWriter::new(&table.metadata.columns()?.columns)?;
        drop(table);
        let (expired, mut has_changed) = (&survey.plan.expired, false);
        if !expired.is_empty()
            && self
                .exchange(&survey, (Operation::Delete, expired), (&[], begun_ms))
                .await?
        {
            metrics.expired_files.add(expired.len() as u64);
            has_changed = true;
        }
        let (mut replaced, mut merged, mut failure) = (Vec::new(), Vec::new(), None);
        for (partition, files) in &survey.plan.merges {
            let (mut upload, mut skipped) = (Upload::new(&self.table, begun_ms), None);
            let merging = self.merge(
                files,
                (template.another(), *partition),
                &mut upload,
                &mut skipped,
            );
            match Box::pin(merging).await {
                Ok((used, file)) => {
                    replaced.extend(used);
                    merged.extend(file);
                    failure = failure.or(skipped);
                }
                Err(error) => {
                    upload.abandon(&self.table).await;
                    if !matches!(failure.insert(error), CaptureError::InvalidFile(..)) {
                        break;
                    }
                }
            }
        }
        if (!merged.is_empty() || survey.has_outdated_manifest && !has_changed)
            && self
                .exchange(
                    &survey,
                    (Operation::Replace, &replaced),
                    (&merged, begun_ms),
                )
                .await?
        {
            metrics.merged_files.add(replaced.len() as u64);
            has_changed = true;
        }
        failure.map_or(Ok(survey.plan.is_partial && has_changed), Err)
    }

    /// A snapshot would hide that the table was rolled back.
    fn may_maintain(&self, table: &LoadedTable) -> bool {
        table.needs_upkeep()
            && table.metadata.standing(&self.source()) == Ok(TableStanding::Current)
    }

    /// Returns the files that were merged, and the result. A file that is missing or damaged is left out, and noted in
    /// `skipped`.
    async fn merge(
        &self,
        files: &[LiveFile],
        (mut writer, partition): (DataFileWriter, Option<i32>),
        upload: &mut Upload,
        skipped: &mut Option<CaptureError>,
    ) -> Result<(Vec<LiveFile>, Option<DataFile>), CaptureError> {
        let captures = &self.job.runner.captures;
        let _turn = captures.turns.acquire().await;
        let (mut used, mut counted) = (Vec::new(), CountedBytes::new(captures));
        let group_bytes = row_group_bytes(captures.turn_bytes);
        for file in files {
            self.job.replica().ok_or(CaptureError::Deposed)?;
            let stored = match self.table.open_data_file(file).await {
                Err(error @ (CaptureError::InvalidFile(..) | CaptureError::MissingFile(_))) => {
                    *skipped = Some(error);
                    continue;
                }
                opened => Arc::new(opened?),
            };
            for number in 0..stored.row_groups() {
                let (stored, location) = (Arc::clone(&stored), file.location.clone());
                let copying = captures.threads.run(move || {
                    let copied = stored.copy_row_group(number, &mut writer);
                    copied.map_err(|why| CaptureError::InvalidFile(location, why))?;
                    if writer.buffered_bytes() >= group_bytes * 3 / 4 {
                        writer.flush()?;
                    }
                    Ok(writer)
                });
                writer = copying.await?;
                counted.set(file.bytes as usize + writer.buffered_bytes() + writer.encoded_bytes());
                upload.add_parts(&self.table, &mut writer).await?;
            }
            used.push(file.clone());
        }
        Ok((used, upload.finish(&self.table, writer, partition).await?))
    }

    /// Commits a snapshot that has `added` instead of `removed`. Returns whether it knows that it has succeeded.
    async fn exchange(
        &self,
        survey: &Survey,
        (operation, removed): (Operation, &[LiveFile]),
        (added, begun_ms): (&[DataFile], i64),
    ) -> Result<bool, CaptureError> {
        let rows: i64 = removed.iter().map(|it| it.rows).sum();
        let expired_rows = rows - added.iter().map(|it| it.record_count).sum::<i64>();
        assert!(
            operation == Operation::Delete || expired_rows == 0,
            "a merge keeps all rows"
        );
        let affected = BTreeSet::from_iter(removed.iter().map(|it| it.manifest));
        let kept = survey
            .manifests
            .iter()
            .enumerate()
            .filter(|it| !affected.contains(&it.0));
        let removal = Removal {
            operation,
            locations: removed.iter().map(|it| it.location.clone()).collect(),
            kept_manifests: kept.filter_map(|it| it.1.clone()).collect(),
        };
        let mut table = self.table.reload().await?;
        for _ in 0..ATTEMPTS_MAX {
            let (mut position, partitioning) =
                (table.metadata.position()?, &table.metadata.partitioning()?);
            if !self.may_maintain(&table) || begun_ms < position.swept_before_ms {
                return Ok(false);
            }
            position.expired_rows = position.expired_rows.saturating_add_signed(expired_rows);
            let changes = FileChanges {
                partitioning,
                added,
                removal: Some(&removal),
            };
            table = match Box::pin(self.table.add_snapshot(table, position, &changes)).await? {
                (_, SnapshotOutcome::Committed) => return Ok(true),
                (_, SnapshotOutcome::Outdated) => return Ok(false),
                (newest, SnapshotOutcome::Conflict) => newest,
            };
        }
        Err(CaptureError::Contended)
    }
}

impl Table<'_> {
    async fn survey(&self, table: &LoadedTable) -> Result<Survey, CaptureError> {
        let mut planner = MaintenancePlanner::new(self.rules, self.runner.broker.cluster_time_ms());
        let (mut manifests, mut has_outdated_manifest) = (Vec::new(), false);
        let listed = match table.metadata.current_snapshot() {
            Some(snapshot) => self.manifests_of(snapshot).await?,
            None => Vec::new(),
        };
        for (index, manifest) in listed.into_iter().enumerate() {
            let mut location = (!manifest.is_small()).then(|| manifest.manifest_path.clone());
            for entry in self.entries_of(manifest).await? {
                if entry.is_outdated {
                    (location, has_outdated_manifest) = (None, true);
                }
                if let Some(written_ms) = self.folder.time_of(&entry.data_file.file_path) {
                    planner.add(&entry.data_file, index, written_ms);
                }
            }
            manifests.push(location);
        }
        Ok(Survey {
            plan: planner.finish(),
            manifests,
            has_outdated_manifest,
        })
    }

    /// A file of release 0.2.0 has no checksum, so it is read twice.
    async fn open_data_file(&self, file: &LiveFile) -> Result<StoredFile, CaptureError> {
        let (key, location, rows) = (
            self.folder.key_of(&file.location)?,
            file.location.clone(),
            file.rows,
        );
        let read = async || match self
            .folder
            .store
            .get_range(key, 0..file.bytes.unsigned_abs())
            .await
        {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                Err(CaptureError::MissingFile(file.location.clone()))
            }
            read => Ok(read?),
        };
        let (threads, content) = (&self.runner.captures.threads, read().await?);
        let (has_checksum, content) = threads
            .run(move || Ok((is_intact(&content).is_some(), content)))
            .await?;
        if !has_checksum && read().await? != content {
            return Err(CaptureError::UnstableFile(location));
        }
        let open = move || {
            StoredFile::open(content, rows).map_err(|why| CaptureError::InvalidFile(location, why))
        };
        threads.run(open).await
    }
}
