//! Finds the schemas that records name, and adds the columns for them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_broker_state::schemas::subject_of;
use ottla_iceberg::change::TableChange;
use ottla_iceberg::former_names::{VERSIONS_MAX, VersionedSchema};
use ottla_iceberg::rows::{MissingColumns, NamedSchemas, type_of_format};
use ottla_metadata::config::MirrorConfig;
use ottla_metadata::registry::{RegistryState, SchemaKey};
use ottla_protocol::extensions::job_definition::chosen_schemas;
use ottla_schema::{RecordPart, SchemaName, TypeRules};
use tokio::time::{Instant, sleep};

use super::commit::ATTEMPTS_MAX;
use super::error::CaptureError;
use super::round::Writer;
use super::table::LoadedTable;
use crate::defined::with_schemas;

/// A link begins a round every five seconds.
const LINK_WAIT_MAX: Duration = Duration::from_secs(8);
const LINK_CHECK_INTERVAL: Duration = Duration::from_millis(200);

impl Writer<'_> {
    /// The records were in the topic at `known_ms`. In a mirror, they can arrive before their schema does.
    pub(super) async fn find_schemas(
        &self,
        names: BTreeSet<SchemaName>,
        known_ms: i64,
    ) -> Result<NamedSchemas, CaptureError> {
        let found = self.look_up(&names).await?;
        match self.link_copying_schemas() {
            Some(link) if found.values().any(Result::is_err) => {
                self.wait_for_schemas(link, known_ms).await?;
                self.look_up(&names).await
            }
            _ => Ok(found),
        }
    }

    fn link_copying_schemas(&self) -> Option<String> {
        let image = self.job.runner.broker.metadata_cache.current();
        let mirror = MirrorConfig::of(&image.topic_by_id(self.job.topic_id)?.configs)?;
        (mirror.is_mirror && image.link(&mirror.link)?.copies_schemas()).then_some(mirror.link)
    }

    async fn wait_for_schemas(&self, link: String, since_ms: i64) -> Result<(), CaptureError> {
        let (began, principal) = (Instant::now(), JobPrincipal::administrator());
        while began.elapsed() < LINK_WAIT_MAX {
            let describing = self.job.runner.clients.with(&principal, async |client| {
                client.admin().describe_link(&link).await
            });
            let report = Box::pin(describing).await?.and_then(|it| it.report);
            if report.is_some_and(|it| it.schemas_read_ms >= Some(since_ms)) {
                return Ok(());
            }
            sleep(LINK_CHECK_INTERVAL).await;
        }
        Err(CaptureError::SchemaNotCopied(link))
    }

    /// They let people query the table before it has rows.
    pub(super) async fn first_columns(&self) -> Result<MissingColumns, CaptureError> {
        let fixed = type_of_format(self.definition.value_format);
        let (None, Some((_, id))) = (&fixed, chosen_schemas(self.configs).pop_first()) else {
            return Ok(MissingColumns(fixed));
        };
        let found = self.look_up(&[SchemaName::Id(id)].into()).await?;
        self.table
            .computed(move || {
                let schema = found.into_values().flatten().next();
                let value_type =
                    schema.and_then(|it| it.value_type(None, TypeRules::Extended).ok());
                Ok(MissingColumns(value_type.map(|it| it.data_type)))
            })
            .await
    }

    /// Columns are committed before any file uses their IDs, so that two writers cannot give one ID two meanings.
    pub(super) async fn add_columns(
        &self,
        mut table: LoadedTable,
        missing: MissingColumns,
    ) -> Result<LoadedTable, CaptureError> {
        for _ in 0..ATTEMPTS_MAX {
            let mut columns = table.metadata.columns()?;
            columns.bind_row(missing.0.as_ref())?;
            if columns == table.metadata.columns()? && !table.metadata.is_unnumbered() {
                return Ok(table);
            }
            let change = TableChange::of_columns(&table.metadata, columns)?;
            table = self.table.commit(table, &change).await?.0;
        }
        Err(CaptureError::Contended)
    }

    async fn look_up(&self, names: &BTreeSet<SchemaName>) -> Result<NamedSchemas, CaptureError> {
        let (broker, topic) = (
            Arc::clone(&self.job.runner.broker),
            Arc::clone(&self.job.name.topic),
        );
        let names = names.clone();
        let finding = with_schemas(&self.job.runner.broker, self.principal, move |find| {
            let versioned = |name| {
                let schema = find(&topic, RecordPart::Value, name)?;
                let mut ids =
                    history(broker.metadata_cache.current().registry(), &topic, name).into_iter();
                let id = ids.next();
                let earlier = ids.map_while(|it| {
                    Some((
                        it,
                        find(&topic, RecordPart::Value, SchemaName::Id(it)).ok()?,
                    ))
                });
                Ok(VersionedSchema {
                    schema,
                    id,
                    earlier: earlier.collect(),
                })
            };
            NamedSchemas::from_iter(names.iter().map(|it| (*it, versioned(*it))))
        });
        Ok(finding.await?)
    }
}

/// The ID of a schema, and then those of the versions before it. They are those of the topic's subject, or else of another one
/// that has the schema.
fn history(registry: &RegistryState, topic: &str, name: SchemaName) -> Vec<i32> {
    let own = subject_of(registry, topic, RecordPart::Value);
    let key = match name {
        SchemaName::Id(id) => Some(SchemaKey::new(own.context(), id)),
        SchemaName::Guid(guid) => registry
            .keys_with_guid(guid)
            .find(|it| *it.context == *own.context())
            .cloned(),
    };
    let versions = key.iter().flat_map(|it| registry.versions_with(it));
    let Some((subject, version)) = versions.min_by_key(|it| *it.0 != own) else {
        return Vec::new();
    };
    let history = registry
        .versions(subject)
        .rev()
        .skip_while(|it| it.version > version.version);
    history.take(1 + VERSIONS_MAX).map(|it| it.id).collect()
}

/// The newest IDs of the schemas of a topic's keys.
pub(super) fn key_schema_ids(registry: &RegistryState, topic: &str) -> Vec<i32> {
    let versions = registry.versions(&subject_of(registry, topic, RecordPart::Key));
    versions.rev().take(VERSIONS_MAX).map(|it| it.id).collect()
}
