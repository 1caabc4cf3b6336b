//! `ottla capture create --dry-run`.

use ottla_client::Client;
use ottla_iceberg::columns::TableColumns;
use ottla_iceberg::former_names::add_former_names;
use ottla_iceberg::rows::{
    MissingColumns, NamedSchemas, Row, RowDecoder, type_of_format, value_schema,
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
    let format = format.or(latest.map(|_| PartFormat::Schema));
    let mut schemas = NamedSchemas::new();
    for name in records
        .iter()
        .filter_map(|it| Some(value_schema(&it.1)?.0))
        .chain(latest)
        .filter(|_| type_of_format(format).is_none())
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
    let (mut columns, mut errors) = (TableColumns::default(), Vec::new());
    let rules = columns.rules;
    let type_of = |name: &SchemaName, message: Option<&str>| {
        Some(
            schemas
                .get(name)?
                .as_ref()
                .ok()?
                .value_type(message, rules)
                .ok()?
                .data_type,
        )
    };
    let mut add_columns = |mut missing: MissingColumns| {
        // The brokers look at all versions, and this only at those of these records.
        if let (Some(data_type), Some((name, message))) = (&mut missing.value, &missing.schema) {
            let earlier = schemas.range(..name).rev();
            let earlier =
                Vec::from_iter(earlier.filter_map(|it| type_of(it.0, message.as_deref())));
            add_former_names(data_type, &Vec::from_iter(&earlier));
        }
        let bound = columns.bind_row(missing.value.as_ref());
        bound.map_err(|it| CommandError::Failed(it.to_string()))?;
        Ok::<_, CommandError>(
            RowDecoder::new(format, columns.clone(), 0).expect("it has the columns of every row"),
        )
    };
    let mut decoder = add_columns(MissingColumns {
        value: type_of_format(format).or_else(|| type_of(&latest?, None)),
        schema: latest.map(|it| (it, None)),
    })?;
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
        .for_each(|it| eprintln!("{it}"));
    eprintln!(
        "of the last {}, {} would become rows with an error",
        counted(records.len(), "record"),
        errors.len()
    );
    Ok(())
}
