//! `ottla capture create --dry-run`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_client::Client;
use ottla_iceberg::columns::TableColumns;
use ottla_iceberg::former_names::VersionedSchema;
use ottla_iceberg::rows::{
    MissingColumns, NamedSchemas, Row, RowDecoder, type_of_format, value_schema,
};
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_record_formats::{RecordPart, SchemaName, SchemaSource};
use ottla_schema::Schema;

use crate::commands::function::samples::last_records;
use crate::commands::function::trial::latest_id;
use crate::commands::schema::cache::SchemaCache;
use crate::commands::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;

const RECORDS: usize = 100;
const SHOWN_ERRORS_MAX: usize = 10;

pub(super) async fn run(
    client: &Client,
    (connect, registry): (&ConnectArgs, &RegistryUrlArg),
    topic: &str,
    format: Option<PartFormat>,
) -> Result<(), CommandError> {
    let (records, mut cache) = (
        last_records(client, topic, RECORDS).await?,
        SchemaCache::new(client, connect, registry),
    );
    let latest = latest_id(&mut cache, &format!("{topic}-value"))
        .await?
        .map(SchemaName::Id);
    let format = format.or(latest.map(|_| PartFormat::Schema));
    let mut found_schemas = BTreeMap::new();
    for name in records
        .iter()
        .filter_map(|it| Some(value_schema(&it.1)?.0))
        .chain(latest)
        .filter(|_| type_of_format(format).is_none())
    {
        cache.load(topic, RecordPart::Value, name).await;
        let found = cache.find(topic, RecordPart::Value, name);
        found_schemas.insert(name, found.map(|it| it.schema).map_err(|it| it.to_string()));
    }
    let (schemas, mut columns, mut errors) = (
        with_histories(found_schemas),
        TableColumns::default(),
        Vec::new(),
    );
    let first = type_of_format(format).or_else(|| {
        let schema = schemas.get(&latest?)?.as_ref().ok()?;
        Some(schema.value_type(None, columns.rules).ok()?.data_type)
    });
    let mut add_columns = |missing: MissingColumns| {
        let bound = columns.bind_row(missing.0.as_ref());
        bound.map_err(|it| CommandError::Failed(it.to_string()))?;
        Ok::<_, CommandError>(
            RowDecoder::new(format, columns.clone(), 0).expect("it has the columns of every row"),
        )
    };
    let mut decoder = add_columns(MissingColumns(first))?;
    for (partition, record) in &records {
        let mut take = |row: &Row<'_>| {
            errors.extend(row.error.map(|it| {
                format!(
                    "{topic}-{partition} at offset {}: {}",
                    record.offset,
                    escaped(it)
                )
            }));
            Ok(())
        };
        while let Err(missing) = decoder.decode((*partition, record), &schemas, &mut take) {
            decoder = add_columns(missing)?;
        }
    }
    let mut output = Output::new();
    output.table(
        &["COLUMN", "TYPE"],
        &Vec::from_iter(
            columns
                .columns
                .iter()
                .map(|it| vec![escaped(&it.name), escaped(&it.column_type.to_string())]),
        ),
    )?;
    output.finish()?;
    errors
        .iter()
        .take(SHOWN_ERRORS_MAX)
        .for_each(|it| message!("{it}"));
    message!(
        "of the last {}, {} would become rows with an error",
        counted(records.len(), "record"),
        errors.len()
    );
    Ok(())
}

/// The brokers know all versions of the subject. Here, the history is that of these schemas, in the order of their IDs.
fn with_histories(schemas: BTreeMap<SchemaName, Result<Arc<Schema>, String>>) -> NamedSchemas {
    let mut earlier = Vec::new();
    let mut versioned = |name, schema: Arc<Schema>| {
        let id = match name {
            SchemaName::Id(id) => Some(id),
            SchemaName::Guid(_) => None,
        };
        let found = VersionedSchema {
            schema: Arc::clone(&schema),
            id,
            earlier: earlier.clone(),
        };
        earlier.splice(..0, id.map(|it| (it, schema)));
        found
    };
    schemas
        .into_iter()
        .map(|(name, it)| (name, it.map(|it| versioned(name, it))))
        .collect()
}
