//! Turns records into rows. A record that cannot be decoded becomes a row with its bytes and the reason.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::Record;
use ottla_schema::{DataField, DataType, DataValue, RecordPart, Schema, SchemaName};

use crate::columns::TableColumns;
use crate::evolution::Binding;

/// The end of the year 9999.
const TIMESTAMP_MS_MAX: i64 = 253_402_300_799_999;
const SHAPES_MAX: usize = 64;
/// The column `_timestamp` of a new table has this ID.
pub(crate) const TIMESTAMP_ID: i32 = 3;

/// The schemas that some records name, or why they cannot be used.
pub type NamedSchemas = BTreeMap<SchemaName, Result<Arc<Schema>, String>>;

pub struct Row<'a> {
    pub(crate) value: DataValue<'a>,
    pub(crate) binding: &'a Binding,
    pub error: Option<&'a str>,
}

/// The table has to be changed for these fields before the record can become a row.
#[derive(Debug)]
pub struct MissingColumns(pub Vec<DataField>);

pub struct RowDecoder {
    format: PartFormat,
    columns: TableColumns,
    /// Of a row without a decoded value.
    plain: Binding,
    shapes: Vec<ValueShape>,
}

struct ValueShape {
    /// With the name of the Protobuf message.
    schema: Option<(SchemaName, Option<String>)>,
    data_type: DataType,
    binding: Binding,
}

/// The fields that every row has, followed by those of a value of this type.
pub fn row_fields(value: Option<&DataType>) -> Vec<DataField> {
    let header = DataType::Struct(vec![
        DataField::new("name", DataType::String),
        DataField::new("value", DataType::Binary),
    ]);
    let own = [
        ("_kafka_partition", DataType::Int),
        ("_offset", DataType::Long),
        ("_timestamp", DataType::Timestamp { is_utc: true }),
        ("_key", DataType::Binary),
        ("_headers", DataType::List(header.into())),
        ("_tombstone", DataType::Boolean),
        ("_schema_id", DataType::Int),
        ("_error", DataType::String),
        ("_raw", DataType::Binary),
    ];
    let mut fields = Vec::from(own.map(|(name, it)| DataField {
        tag: Some(format!("#{name}")),
        ..DataField::new(name, it)
    }));
    match value {
        Some(DataType::Struct(more)) => fields.extend_from_slice(more),
        other => fields.extend(other.map(|it| DataField::new("value", it.clone()))),
    }
    fields
}

/// The type of the values in this format. Returns `None` if each has its own schema.
pub fn type_of_format(format: PartFormat) -> Option<DataType> {
    match format {
        PartFormat::Schema => None,
        PartFormat::Bytes => Some(DataType::Binary),
        PartFormat::Json | PartFormat::Text => Some(DataType::String),
    }
}

/// Any other timestamp is null in the table.
pub fn valid_timestamp(record: &Record) -> Option<i64> {
    Some(record.timestamp).filter(|it| (0..=TIMESTAMP_MS_MAX).contains(it))
}

/// The schema that the value of a record names, and the bytes that it describes.
pub fn value_schema(record: &Record) -> Option<(SchemaName, std::borrow::Cow<'_, [u8]>)> {
    let header = record
        .headers
        .iter()
        .rfind(|it| it.key == RecordPart::Value.header().as_bytes());
    SchemaName::of(
        record.value.as_ref()?,
        header.and_then(|it| it.value.as_deref()),
    )
}

fn binding_in(columns: &TableColumns, value: Option<&DataType>) -> Result<Binding, MissingColumns> {
    let (mut changed, fields) = (columns.clone(), row_fields(value));
    changed
        .bind(&fields)
        .ok()
        .filter(|_| changed == *columns)
        .ok_or(MissingColumns(fields))
}

fn bytes(data: Option<&[u8]>) -> DataValue<'_> {
    data.map_or(DataValue::Null, |it| DataValue::Bytes(it.into()))
}

impl RowDecoder {
    /// # Errors
    /// The table lacks a column that every row has.
    pub fn new(format: PartFormat, columns: TableColumns) -> Result<RowDecoder, MissingColumns> {
        Ok(RowDecoder {
            format,
            plain: binding_in(&columns, None)?,
            columns,
            shapes: Vec::new(),
        })
    }

    /// Passes the record's row to `take`. If that rejects a row without an error, it gets a row with that reason instead.
    ///
    /// # Errors
    /// See [`MissingColumns`].
    pub fn decode(
        &mut self,
        (partition, record): (i32, &Record),
        schemas: &NamedSchemas,
        mut take: impl FnMut(&Row<'_>) -> Result<(), String>,
    ) -> Result<(), MissingColumns> {
        let named = (self.format == PartFormat::Schema)
            .then(|| value_schema(record))
            .flatten();
        let schema_id = named.as_ref().and_then(|it| {
            if let SchemaName::Id(id) = it.0 {
                Some(id)
            } else {
                None
            }
        });
        let decoded = match (record.value.as_deref(), type_of_format(self.format), &named) {
            (None, ..) => Ok(None),
            (Some(data), Some(DataType::String), _) if str::from_utf8(data).is_err() => {
                Err("the value is not valid UTF-8".to_owned())
            }
            (data, Some(data_type), _) => self
                .shape(None, || Ok(data_type))?
                .map(|it| Some((bytes(data), it))),
            (_, None, None) => Err("the value has no schema ID".to_owned()),
            (_, None, Some((name, payload))) => match schemas
                .get(name)
                .expect("the caller has looked up all schemas")
            {
                Ok(schema) => {
                    let shape = self.shape(Some((*name, schema.message_name(payload))), || {
                        schema.data_type(payload).map_err(|it| it.0)
                    })?;
                    let value = shape.and_then(|it| {
                        Ok((
                            schema
                                .data_value(&self.shapes[it].data_type, payload)
                                .map_err(|it| it.0)?,
                            it,
                        ))
                    });
                    value
                        .map(Some)
                        .map_err(|why| format!("the value cannot be decoded with {name}: {why}"))
                }
                Err(reason) => Err(reason.clone()),
            },
        };
        let taken = decoded.and_then(|value| {
            let value = value.map(|(value, shape)| (value, &self.shapes[shape].binding));
            take(&self.row((partition, record), schema_id, Ok(value)))
        });
        if let Err(reason) = taken {
            take(&self.row((partition, record), schema_id, Err(&reason)))
                .expect("a row with an error is always taken");
        }
        Ok(())
    }

    /// Returns an index in `shapes`. The inner error is the record's.
    fn shape(
        &mut self,
        schema: Option<(SchemaName, Option<&str>)>,
        find_type: impl FnOnce() -> Result<DataType, String>,
    ) -> Result<Result<usize, String>, MissingColumns> {
        if let Some(known) = self
            .shapes
            .iter()
            .rposition(|it| it.schema.as_ref().map(|it| (it.0, it.1.as_deref())) == schema)
        {
            return Ok(Ok(known));
        }
        let data_type = match find_type() {
            Ok(data_type) => data_type,
            Err(reason) => return Ok(Err(reason)),
        };
        let binding = binding_in(&self.columns, Some(&data_type))?;
        self.shapes
            .drain(..(self.shapes.len() + 1).saturating_sub(SHAPES_MAX));
        self.shapes.push(ValueShape {
            schema: schema.map(|it| (it.0, it.1.map(str::to_owned))),
            data_type,
            binding,
        });
        Ok(Ok(self.shapes.len() - 1))
    }

    fn row<'a>(
        &'a self,
        (partition, record): (i32, &'a Record),
        schema_id: Option<i32>,
        decoded: Result<Option<(DataValue<'a>, &'a Binding)>, &'a str>,
    ) -> Row<'a> {
        let (timestamp, error) = (valid_timestamp(record), decoded.as_ref().err().copied());
        let header = |it: &'a ottla_protocol::records::RecordHeader| {
            DataValue::Struct(vec![
                DataValue::text(String::from_utf8_lossy(&it.key).into_owned()),
                bytes(it.value.as_deref()),
            ])
        };
        let (more, binding) = match decoded {
            Ok(Some((DataValue::Struct(fields), binding))) => (fields, binding),
            Ok(Some((value, binding))) => (vec![value], binding),
            Ok(None) | Err(_) => (Vec::new(), &self.plain),
        };
        let own = [
            DataValue::Integer(partition.into()),
            DataValue::Integer(record.offset.0),
            timestamp.map_or(DataValue::Null, |it| DataValue::Integer(it * 1000)),
            bytes(record.key.as_deref()),
            DataValue::List(record.headers.iter().map(header).collect()),
            DataValue::Boolean(record.value.is_none()),
            schema_id.map_or(DataValue::Null, |it| DataValue::Integer(it.into())),
            bytes(error.map(str::as_bytes)),
            bytes(error.and(record.value.as_deref())),
        ];
        Row {
            value: DataValue::Struct(own.into_iter().chain(more).collect()),
            binding,
            error,
        }
    }
}
