//! Finds the schemas that records name, and adds the columns for them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_broker_state::schemas::subject_of;
use ottla_iceberg::change::TableChange;
use ottla_iceberg::former_names::add_former_names;
use ottla_iceberg::rows::{MissingColumns, NamedSchemas, SchemaChoice, type_of_format};
use ottla_metadata::config::MirrorConfig;
use ottla_metadata::registry::SchemaKey;
use ottla_protocol::extensions::job_definition::chosen_schemas;
use ottla_schema::{DataType, RecordPart, SchemaName, TypeRules};
use tokio::time::{Instant, sleep};

use super::commit::ATTEMPTS_MAX;
use super::error::CaptureError;
use super::round::Writer;
use super::table::LoadedTable;
use crate::defined::with_schemas;

/// A renamed field is followed back through this many versions.
const VERSIONS_MAX: usize = 50;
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
        let names = Arc::new(names);
        let find_all = || {
            let (topic, names) = (Arc::clone(&self.job.name.topic), Arc::clone(&names));
            with_schemas(&self.job.runner.broker, self.principal, move |find| {
                NamedSchemas::from_iter(
                    names
                        .iter()
                        .map(|it| (*it, find(&topic, RecordPart::Value, *it))),
                )
            })
        };
        let found = find_all().await?;
        match self.link_copying_schemas() {
            Some(link) if found.values().any(Result::is_err) => {
                self.wait_for_schemas(link, known_ms).await?;
                Ok(find_all().await?)
            }
            _ => Ok(found),
        }
    }

    fn link_copying_schemas(&self) -> Option<String> {
        let image = self.job.runner.broker.metadata_cache.current();
        let mirror = MirrorConfig::of(&image.topic_by_id(self.job.topic_id)?.configs)?;
        (mirror.is_mirror && image.link(&mirror.link)?.copies_schemas).then_some(mirror.link)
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
        let value = type_of_format(self.definition.value_format);
        let (None, Some((_, id))) = (&value, chosen_schemas(self.configs).pop_first()) else {
            return Ok(MissingColumns {
                value,
                schema: None,
            });
        };
        let schema = (SchemaName::Id(id), None);
        let value = self
            .types_of(vec![schema.0], None, TypeRules::Extended)
            .await?
            .pop();
        Ok(MissingColumns {
            value,
            schema: Some(schema),
        })
    }

    /// Columns are committed before any file uses their IDs, so that two writers cannot give one ID two meanings.
    pub(super) async fn add_columns(
        &self,
        mut table: LoadedTable,
        missing: MissingColumns,
    ) -> Result<LoadedTable, CaptureError> {
        let mut with_former_names = missing.value.clone();
        if let (Some(data_type), Some(schema)) = (&mut with_former_names, missing.schema) {
            let earlier = self
                .earlier_types(schema, table.metadata.columns()?.rules)
                .await?;
            add_former_names(data_type, &Vec::from_iter(&earlier));
        }
        for _ in 0..ATTEMPTS_MAX {
            let mut columns = table.metadata.columns()?;
            columns.bind_row(with_former_names.as_ref())?;
            // This is how the rows are bound.
            columns.bind_row(missing.value.as_ref())?;
            if columns == table.metadata.columns()? {
                return Ok(table);
            }
            let change = TableChange::of_columns(&table.metadata, columns)?;
            table = self.table.commit(table, &change).await?.0;
        }
        Err(CaptureError::Contended)
    }

    /// The types of the versions before this schema, beginning with the newest. They are those of the topic's subject, or else
    /// of another one that has the schema.
    async fn earlier_types(
        &self,
        (name, message): SchemaChoice,
        rules: TypeRules,
    ) -> Result<Vec<DataType>, CaptureError> {
        let ids = {
            let image = self.job.runner.broker.metadata_cache.current();
            let registry = image.registry();
            let own = subject_of(registry, &self.job.name.topic, RecordPart::Value);
            let key = match name {
                SchemaName::Id(id) => Some(SchemaKey::new(own.context(), id)),
                SchemaName::Guid(guid) => registry
                    .keys_with_guid(guid)
                    .find(|it| *it.context == *own.context())
                    .cloned(),
            };
            let versions = key.iter().flat_map(|it| registry.versions_with(it));
            let Some((subject, version)) = versions.min_by_key(|it| *it.0 != own) else {
                return Ok(Vec::new());
            };
            Vec::from_iter(
                registry
                    .versions(subject)
                    .take_while(|it| it.version < version.version)
                    .map(|it| it.id),
            )
        };
        let names = ids.into_iter().rev().take(VERSIONS_MAX).map(SchemaName::Id);
        self.types_of(names.collect(), message, rules).await
    }

    /// The list ends before the first schema that has no such type.
    async fn types_of(
        &self,
        names: Vec<SchemaName>,
        message: Option<String>,
        rules: TypeRules,
    ) -> Result<Vec<DataType>, CaptureError> {
        let topic = Arc::clone(&self.job.name.topic);
        let finding = with_schemas(&self.job.runner.broker, self.principal, move |find| {
            let type_of = |name: &SchemaName| {
                let schema = find(&topic, RecordPart::Value, *name).ok()?;
                Some(schema.value_type(message.as_deref(), rules).ok()?.data_type)
            };
            Vec::from_iter(names.iter().map_while(type_of))
        });
        Ok(finding.await?)
    }
}
