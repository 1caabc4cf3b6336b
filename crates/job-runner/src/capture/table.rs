//! Loads and changes a table, in its folder or through a REST catalog.

use ottla_iceberg::change::TableChange;
use ottla_iceberg::error::TableError;
use ottla_iceberg::maintenance::MaintenanceRules;
use ottla_iceberg::metadata::TableMetadata;
use ottla_iceberg::view::StateView;
use ottla_metadata::registry::RegistryState;
use ottla_protocol::extensions::job_definition::CaptureDefinition;
use ottla_protocol::extensions::jobs::TableStatus;
use tokio::sync::SemaphorePermit;

use super::error::CaptureError;
use super::folder::TableFolder;
use super::rest::RestCatalog;
use super::schemas::key_schema_ids;
use super::shared::folder_of;
use crate::service::JobRunner;

/// A file of this size is large enough for any engine.
const SMALL_FILE_BYTES_MAX: usize = 32 << 20;

pub(super) struct Table<'a> {
    pub(super) runner: &'a JobRunner,
    pub(super) folder: TableFolder,
    catalog: Option<&'a RestCatalog>,
    name: &'a str,
    pub(super) rules: MaintenanceRules,
    /// Another writer can be at work while writer 0 maintains the table.
    pub(super) has_other_writers: bool,
}

pub(super) struct LoadedTable {
    pub(super) metadata: TableMetadata,
    /// Of its metadata file.
    pub(super) location: String,
    /// It is `None` in a REST catalog.
    pub(super) version: Option<u64>,
}

impl LoadedTable {
    /// Whether captures merge its files and delete the unused ones.
    pub(super) fn needs_upkeep(&self) -> bool {
        self.version
            .is_some_and(|it| self.metadata.is_written_only_by_captures(it))
    }

    pub(super) fn status(&self, registry: &RegistryState) -> TableStatus {
        let (position, snapshot) = (
            self.metadata.position().unwrap_or_default(),
            self.metadata.current_snapshot(),
        );
        let key_ids = key_schema_ids(registry, &position.source.topic);
        TableStatus {
            location: self.metadata.location.clone(),
            metadata_location: self.location.clone(),
            committed_ms: self.metadata.last_updated_ms,
            rows: snapshot.map_or(Some(0), |it| it.total_rows()),
            error_rows: position.error_rows,
            missed_offsets: position.missed_offsets,
            data_files: snapshot.map_or(Some(0), |it| it.total_files()),
            expired_rows: position.expired_rows,
            flush: None,
            maintenance_error: (self.version.is_some() && !self.needs_upkeep()).then(|| {
                "it has stopped, because another program has committed to the table".to_owned()
            }),
            view: (self.metadata.columns().ok())
                .and_then(|it| serde_json::to_string(&StateView::of(&it, &position, key_ids)?).ok())
                .map(Into::into),
        }
    }
}

impl<'a> Table<'a> {
    pub(super) fn new(
        runner: &'a JobRunner,
        name: &'a str,
        definition: &CaptureDefinition,
    ) -> Result<Table<'a>, CaptureError> {
        let catalog = || {
            runner
                .captures
                .catalog
                .as_ref()
                .ok_or(CaptureError::NoCatalog)
        };
        Ok(Table {
            runner,
            catalog: definition.has_catalog.then(catalog).transpose()?,
            folder: folder_of(runner, name)?,
            name,
            rules: MaintenanceRules {
                history_ms: definition.history_ms,
                retention_ms: definition.retention_ms,
                small_bytes: (runner.captures.turn_bytes / 4).min(SMALL_FILE_BYTES_MAX) as i64,
            },
            has_other_writers: definition.writers > 1,
        })
    }

    /// The path for a new file. Names are never used twice.
    pub(super) fn new_path(&self, directory: &str, extension: &str, begun_ms: i64) -> String {
        format!(
            "{directory}/{begun_ms}-{}.{extension}",
            self.runner.broker.random_uuid().simple()
        )
    }

    /// Runs work on the table's metadata, which may take long.
    pub(super) async fn computed<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, CaptureError> + Send + 'static,
    ) -> Result<T, CaptureError> {
        self.runner.captures.threads.run_for_metadata(work).await
    }

    /// Limits how many tables are in memory. A slow catalog takes no place from the tables without one.
    pub(super) async fn take_place(&self) -> Option<SemaphorePermit<'a>> {
        self.runner.captures.places[usize::from(self.catalog.is_some())]
            .acquire()
            .await
            .ok()
    }

    /// Fails with [`CaptureError::Elsewhere`] if the catalog has chosen another location than [`folder`](Self::folder).
    pub(super) async fn load(&self) -> Result<Option<LoadedTable>, CaptureError> {
        let table = self.load_anywhere().await?;
        let location = table.as_ref().and_then(|it| it.metadata.catalog_location());
        match location.filter(|it| !self.folder.is_at(it)) {
            Some(location) => Err(CaptureError::Elsewhere(location.to_owned())),
            None => Ok(table),
        }
    }

    /// Nessie 0.99 ignores the requirement that a table has no snapshot, so one first commit would replace another. With several
    /// writers, writer 0 therefore begins with an empty snapshot.
    pub(super) fn awaits_first_snapshot(&self, table: &LoadedTable) -> bool {
        self.catalog.is_some()
            && self.has_other_writers
            && table.metadata.current_snapshot().is_none()
    }

    pub(super) async fn load_anywhere(&self) -> Result<Option<LoadedTable>, CaptureError> {
        if let Some(catalog) = self.catalog {
            return Ok(catalog.load(self.name).await?);
        }
        let Some((version, json)) = self.folder.read_newest().await? else {
            return Ok(None);
        };
        let metadata = self.computed(move || Ok(TableMetadata::parse(&json)?));
        let table = self.loaded(metadata.await?, version);
        // A capture adds no rows that it could not delete as its definition says.
        if self.rules.retention_ms.is_some() && !table.needs_upkeep() {
            return Err(CaptureError::RetentionImpossible);
        }
        Ok(Some(table))
    }

    pub(super) async fn reload(&self) -> Result<LoadedTable, CaptureError> {
        self.load().await?.ok_or(CaptureError::NoTable)
    }

    pub(super) async fn check_room(&self) -> Result<(), CaptureError> {
        match self.catalog {
            Some(catalog) if catalog.chooses_locations() => Ok(()),
            Some(_) => self.folder.list("").await.map(drop),
            None => self.folder.check_room().await,
        }
    }

    /// Does nothing if another writer has created the table meanwhile.
    pub(super) async fn create(&self, metadata: TableMetadata) -> Result<(), CaptureError> {
        self.check_room().await?;
        let Some(catalog) = self.catalog else {
            return self.write_version(metadata, 1).await.map(drop);
        };
        catalog.create(self.name, &metadata).await?;
        Ok(())
    }

    /// Commits on the condition that the table is still `base`. Returns the newest table, and whether that is the result of this
    /// commit. If it is not, the commit may still have taken effect.
    pub(super) async fn commit(
        &self,
        base: LoadedTable,
        change: &TableChange,
    ) -> Result<(LoadedTable, bool), CaptureError> {
        let committed = match (self.catalog, base.version) {
            (Some(catalog), _) => {
                let committing = catalog.commit(self.name, change.request(&base.metadata));
                committing.await.map_err(CaptureError::from)
            }
            (None, version) => {
                let (mut metadata, version) = (
                    base.metadata,
                    version.expect("a table in a folder has a version"),
                );
                metadata.apply(
                    change,
                    (version, &base.location),
                    (self.runner.broker.clock.now_ms(), self.rules.history_ms),
                );
                // In Azure, release 0.2.0 has written a location that most readers cannot open.
                if metadata.location.starts_with("az://") {
                    metadata.location = self.folder.location();
                }
                self.write_version(metadata, version + 1).await
            }
        };
        self.runner.captures.commits[committed.as_ref().map_or(2, |it| it.is_none().into())]
            .increment();
        Ok(match committed? {
            Some(table) => (table, true),
            None => (self.reload().await?, false),
        })
    }

    /// Returns `None` unless this is the newest version now. A late writer can create an old version that was deleted.
    async fn write_version(
        &self,
        metadata: TableMetadata,
        version: u64,
    ) -> Result<Option<LoadedTable>, CaptureError> {
        let (json, metadata) = self
            .computed(move || {
                Ok((
                    serde_json::to_vec(&metadata)
                        .map_err(|it| TableError::InvalidMetadata(it.to_string()))?,
                    metadata,
                ))
            })
            .await?;
        if !self.folder.create_version(version, json.into()).await? {
            return Ok(None);
        }
        let (versions, table) = (
            self.folder.versions().await?,
            self.loaded(metadata, version),
        );
        if versions.last() != Some(&version) {
            return Ok(None);
        }
        for old in versions.iter().filter(|it| {
            table.needs_upkeep() && **it + (table.metadata.earlier_versions() as u64) < version
        }) {
            self.folder.delete_version(*old).await?;
        }
        Ok(Some(table))
    }

    pub(super) async fn update_hint(&self) -> Result<(), CaptureError> {
        if self.catalog.is_some() {
            Ok(())
        } else {
            self.folder.update_hint().await
        }
    }

    fn loaded(&self, metadata: TableMetadata, version: u64) -> LoadedTable {
        LoadedTable {
            metadata,
            location: self.folder.metadata_location(version),
            version: Some(version),
        }
    }
}
