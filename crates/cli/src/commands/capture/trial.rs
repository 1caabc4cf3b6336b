//! `ottla capture create --dry-run`.

use ottla_client::Client;
use ottla_iceberg::columns::TableColumns;
use ottla_iceberg::rows::{
    NamedSchemas, Row, RowDecoder, row_fields, type_of_format, value_schema,
};
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_record_formats::{RecordPart, SchemaName, SchemaSource};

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
    let format = format.unwrap_or(if latest.is_some() {
        PartFormat::Schema
    } else {
        PartFormat::Text
    });
    let mut schemas = NamedSchemas::new();
    for name in records
        .iter()
        .filter_map(|it| Some(value_schema(&it.1)?.0))
        .chain(latest)
        .filter(|_| format == PartFormat::Schema)
    {
        cache.load(topic, RecordPart::Value, name).await;
        schemas.insert(
            name,
            cache
                .find(topic, RecordPart::Value, name)
                .map(|it| it.schema)
                .map_err(|it| it.to_string()),
        );
    }
    let first = type_of_format(format)
        .or_else(|| schemas.get(&latest?)?.as_ref().ok()?.data_type(&[0]).ok());
    let (mut columns, mut errors) = (TableColumns::default(), Vec::new());
    let mut add_columns = |fields: &[_]| {
        columns.bind(fields).map_err(CommandError::Failed)?;
        Ok::<_, CommandError>(
            RowDecoder::new(format, columns.clone()).expect("it has the columns of every row"),
        )
    };
    let mut decoder = add_columns(&row_fields(first.as_ref()))?;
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
            decoder = add_columns(&missing.0)?;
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
        .for_each(|it| eprintln!("{it}"));
    eprintln!(
        "of the last {}, {} would become rows with an error",
        counted(records.len(), "record"),
        errors.len()
    );
    Ok(())
}
