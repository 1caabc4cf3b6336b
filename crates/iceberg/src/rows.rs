//! Turns records into rows. If a value or a part of it cannot be decoded, the row has its bytes and the reason.

use std::collections::BTreeMap;

use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::Record;
use ottla_schema::{DataField, DataType, DataValue, RecordPart, SchemaName, TypeRules, ValueType};

use crate::columns::TableColumns;
use crate::error::TableError;
use crate::evolution::Binding;
use crate::former_names::VersionedSchema;
use crate::view::{NewestColumns, columns_of_change};

/// The end of the year 9999.
const TIMESTAMP_MS_MAX: i64 = 253_402_300_799_999;
const SHAPES_MAX: usize = 64;
/// The column `_timestamp` has this ID, unless an outside catalog has numbered the columns.
pub(crate) const TIMESTAMP_ID: i32 = 3;

/// The schemas that some records name, or why they cannot be used.
pub type NamedSchemas = BTreeMap<SchemaName, Result<VersionedSchema, String>>;

pub struct Row<'a> {
    pub(crate) value: DataValue<'a>,
    pub(crate) binding: &'a Binding,
    pub(crate) has_value: bool,
    pub error: Option<&'a str>,
}

/// The row would have more values than a data file takes in one row.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("the row would have more than {0} values")]
pub struct RowTooLarge(pub usize);

/// A schema, with the name of the Protobuf message.
type SchemaChoice = (SchemaName, Option<String>);

/// The table has to be changed for a value of this type before the record can become a row. It is `None` for the columns that
/// every row has.
#[derive(Debug, Default)]
pub struct MissingColumns(pub Option<DataType>);

pub struct RowDecoder {
    /// With `None`, a value that names a schema is decoded with that, and any other is text.
    format: Option<PartFormat>,
    columns: TableColumns,
    generation: i32,
    /// Of a row without a decoded value.
    plain: Binding,
    shapes: Vec<ValueShape>,
    pub newest: Option<NewestColumns>,
}

struct ValueShape {
    schema: Option<SchemaChoice>,
    value_type: ValueType,
    binding: Binding,
    /// If the values are change events of a database, the columns of the changed row.
    changed_columns: Option<Vec<i32>>,
}

/// A value, with the index of its shape. With an error, there can be a value of which some parts are null.
#[derive(Default)]
struct Decoded<'a> {
    value: Option<(DataValue<'a>, usize)>,
    message: Option<&'a str>,
    error: Option<String>,
}

pub(crate) const PARTITION: &str = "_kafka_partition";
pub(crate) const GENERATION: &str = "_generation";

impl TableColumns {
    /// Binds the fields that every row has, followed by those of a value of this type.
    ///
    /// # Errors
    /// As for [`TableColumns::bind`].
    pub fn bind_row(&mut self, value: Option<&DataType>) -> Result<Binding, TableError> {
        let mut fields = own_fields(self.rules);
        match value {
            Some(DataType::Struct(more)) => fields.extend_from_slice(more),
            other => fields.extend(other.map(|it| DataField::new("value", it.clone()))),
        }
        self.bind(&fields)
    }

    /// Returns `None` if the columns would have to change.
    fn binding_of(&self, value: Option<&DataType>) -> Option<Binding> {
        let mut changed = self.clone();
        changed.bind_row(value).ok().filter(|_| changed == *self)
    }
}

pub(crate) fn own_fields(rules: TypeRules) -> Vec<DataField> {
    let header = DataType::Struct(vec![
        DataField::new("name", DataType::String),
        DataField::new("value", DataType::Binary),
    ]);
    let own = [
        (PARTITION, DataType::Int),
        ("_offset", DataType::Long),
        ("_timestamp", DataType::Timestamp { is_utc: true }),
        ("_key", DataType::Binary),
        ("_headers", DataType::List(header.into())),
        ("_tombstone", DataType::Boolean),
        ("_schema_id", DataType::Int),
        ("_error", DataType::String),
        ("_raw", DataType::Binary),
    ];
    let generation = (rules == TypeRules::Extended).then_some((GENERATION, DataType::Int));
    let message = ("_value_message", DataType::String);
    let own = own.into_iter().chain(generation).chain([message]);
    own.map(|(name, it)| DataField::new(name, it)).collect()
}

/// The type of the values in this format. Returns `None` if they can have schemas.
pub fn type_of_format(format: Option<PartFormat>) -> Option<DataType> {
    match format? {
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

fn bytes(data: Option<&[u8]>) -> DataValue<'_> {
    data.map_or(DataValue::Null, |it| DataValue::Bytes(it.into()))
}

impl Decoded<'_> {
    fn failed(reason: impl Into<String>) -> Self {
        Decoded {
            error: Some(reason.into()),
            ..Decoded::default()
        }
    }
}

impl RowDecoder {
    /// # Errors
    /// The table lacks a column that every row has.
    pub fn new(
        format: Option<PartFormat>,
        columns: TableColumns,
        generation: i32,
    ) -> Result<RowDecoder, MissingColumns> {
        Ok(RowDecoder {
            format,
            plain: columns
                .binding_of(None)
                .ok_or_else(MissingColumns::default)?,
            columns,
            generation,
            shapes: Vec::new(),
            newest: None,
        })
    }

    /// Passes the record's row to `take`. If that rejects it, it gets a row that has only the reason and the bytes instead.
    ///
    /// # Errors
    /// See [`MissingColumns`].
    pub fn decode(
        &mut self,
        (partition, record): (i32, &Record),
        schemas: &NamedSchemas,
        mut take: impl FnMut(&Row<'_>) -> Result<(), RowTooLarge>,
    ) -> Result<(), MissingColumns> {
        let fixed = type_of_format(self.format);
        let named = fixed.is_none().then(|| value_schema(record)).flatten();
        let schema_id = match named {
            Some((SchemaName::Id(id), _)) => Some(id),
            _ => None,
        };
        let decoded = match (record.value.as_deref(), &named) {
            (None, _) => Decoded::default(),
            (_, Some((name, payload))) => match &schemas[name] {
                Ok(schema) => self.with_schema((*name, schema), payload)?,
                Err(reason) => Decoded::failed(reason),
            },
            _ if self.format == Some(PartFormat::Schema) => {
                Decoded::failed("the value has no schema ID")
            }
            (Some(data), None) => self.without_schema(fixed.unwrap_or(DataType::String), data)?,
        };
        if let Some((_, shape)) = &decoded.value
            && let Some(ids) = &self.shapes[*shape].changed_columns
            && self
                .newest
                .as_ref()
                .is_none_or(|it| it.timestamp_ms <= record.timestamp)
        {
            self.newest = Some(NewestColumns {
                timestamp_ms: record.timestamp,
                ids: ids.clone(),
            });
        }
        let (source, error) = ((partition, record, schema_id), decoded.error.as_deref());
        if let Err(reason) = take(&self.row(source, (decoded.value, decoded.message), error)) {
            self.fail(source, &reason.to_string(), take);
        }
        Ok(())
    }

    /// Passes a row to `take` that has a reason instead of the decoded value. The record comes with its partition and schema ID.
    pub fn fail(
        &self,
        source: (i32, &Record, Option<i32>),
        reason: &str,
        mut take: impl FnMut(&Row<'_>) -> Result<(), RowTooLarge>,
    ) {
        take(&self.row(source, (None, None), Some(reason)))
            .expect("a row without a value is always taken");
    }

    fn without_schema<'a>(
        &mut self,
        data_type: DataType,
        data: &'a [u8],
    ) -> Result<Decoded<'a>, MissingColumns> {
        if data_type == DataType::String && str::from_utf8(data).is_err() {
            return Ok(Decoded::failed("the value is not valid UTF-8"));
        }
        let shape = match self.known_shape(None) {
            Some(known) => known,
            None => self.add_shape(None, data_type.into())?,
        };
        Ok(Decoded {
            value: Some((bytes(Some(data)), shape)),
            ..Decoded::default()
        })
    }

    fn with_schema<'a>(
        &mut self,
        (name, versioned): (SchemaName, &'a VersionedSchema),
        payload: &'a [u8],
    ) -> Result<Decoded<'a>, MissingColumns> {
        let failed =
            |why| Decoded::failed(format!("the value cannot be decoded with {name}: {why}"));
        let (schema, message) = (&versioned.schema, versioned.schema.message_name(payload));
        let shape = match self.known_shape(Some((name, message))) {
            Some(known) => known,
            None => match versioned.value_type(message, self.columns.rules) {
                Ok(found) => self.add_shape(Some((name, message.map(str::to_owned))), found)?,
                Err(why) => return Ok(failed(why)),
            },
        };
        Ok(
            match schema.data_value(&self.shapes[shape].value_type, payload) {
                Ok(decoded) => Decoded {
                    value: Some((decoded.value, shape)),
                    message: schema.message_type(payload),
                    error: decoded
                        .misfit
                        .map(|why| format!("a part of the value does not fit its column: {why}")),
                },
                Err(why) => failed(why),
            },
        )
    }

    fn known_shape(&self, schema: Option<(SchemaName, Option<&str>)>) -> Option<usize> {
        let mut shapes = self.shapes.iter();
        shapes.rposition(|it| it.schema.as_ref().map(|it| (it.0, it.1.as_deref())) == schema)
    }

    fn add_shape(
        &mut self,
        schema: Option<SchemaChoice>,
        value_type: ValueType,
    ) -> Result<usize, MissingColumns> {
        let Some(binding) = self.columns.binding_of(Some(&value_type.data_type)) else {
            return Err(MissingColumns(Some(value_type.data_type)));
        };
        self.shapes
            .drain(..(self.shapes.len() + 1).saturating_sub(SHAPES_MAX));
        self.shapes.push(ValueShape {
            schema,
            value_type,
            changed_columns: columns_of_change(&self.columns, &binding),
            binding,
        });
        Ok(self.shapes.len() - 1)
    }

    fn row<'a>(
        &'a self,
        (partition, record, schema_id): (i32, &'a Record, Option<i32>),
        (value, message): (Option<(DataValue<'a>, usize)>, Option<&'a str>),
        error: Option<&'a str>,
    ) -> Row<'a> {
        let header = |it: &'a ottla_protocol::records::RecordHeader| {
            DataValue::Struct(vec![
                DataValue::text(String::from_utf8_lossy(&it.key).into_owned()),
                bytes(it.value.as_deref()),
            ])
        };
        let has_value = value.is_some();
        let (more, binding) = match value {
            Some((DataValue::Struct(fields), shape)) => (fields, &self.shapes[shape].binding),
            Some((value, shape)) => (vec![value], &self.shapes[shape].binding),
            None => (Vec::new(), &self.plain),
        };
        let own = [
            DataValue::Integer(partition.into()),
            DataValue::Integer(record.offset.0),
            valid_timestamp(record).map_or(DataValue::Null, |it| DataValue::Integer(it * 1000)),
            bytes(record.key.as_deref()),
            DataValue::List(record.headers.iter().map(header).collect()),
            DataValue::Boolean(record.value.is_none() && error.is_none()),
            schema_id.map_or(DataValue::Null, |it| DataValue::Integer(it.into())),
            bytes(error.map(str::as_bytes)),
            bytes(error.and(record.value.as_deref())),
        ];
        let generation = (self.columns.rules == TypeRules::Extended)
            .then(|| DataValue::Integer(self.generation.into()));
        let own = own.into_iter().chain(generation);
        let message = bytes(message.map(str::as_bytes));
        Row {
            value: DataValue::Struct(own.chain([message]).chain(more).collect()),
            binding,
            has_value,
            error,
        }
    }
}
