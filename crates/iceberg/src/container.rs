//! Avro's object container files. Records are encoded field by field, and decoded with the schema in the file.

use std::io::Read;

use ottla_protocol::records::{read_varlong, write_varlong};
use ottla_schema::{DataField, DataType, DataValue, Schema, SchemaType, TypeRules};
use serde_json::{Value, json};

use crate::error::FileError;

const MAGIC: &[u8] = b"Obj\x01";
const SYNC: &[u8; 16] = b"ottla.avro.block";
const BLOCK_RECORDS: usize = 64;
const BLOCK_BYTES_MAX: usize = 16 << 20;
const RECORDS_MAX: usize = 200_000;

pub(crate) fn field(id: i32, name: &str, avro_type: impl Into<Value>) -> Value {
    json!({"name": name, "type": avro_type.into(), "field-id": id})
}

pub(crate) fn optional(id: i32, name: &str, avro_type: impl Into<Value>) -> Value {
    json!({"name": name, "type": ["null", avro_type.into()], "default": null, "field-id": id})
}

pub(crate) fn record(name: &str, fields: impl IntoIterator<Item = Value>) -> Value {
    json!({"type": "record", "name": name, "fields": Vec::from_iter(fields)})
}

/// The caller adds the values in the order of its schema.
#[derive(Default)]
pub(crate) struct Encoder(Vec<u8>);

impl Encoder {
    pub(crate) fn long(&mut self, value: impl Into<i64>) {
        write_varlong(&mut self.0, value.into());
    }

    pub(crate) fn boolean(&mut self, value: bool) {
        self.0.push(value.into());
    }

    pub(crate) fn bytes(&mut self, value: impl AsRef<[u8]>) {
        self.long(value.as_ref().len() as i64);
        self.0.extend_from_slice(value.as_ref());
    }

    /// For a field that [`optional`] has declared.
    pub(crate) fn optional<T>(&mut self, value: Option<T>, encode: impl FnOnce(&mut Encoder, T)) {
        self.long(value.is_some());
        if let Some(value) = value {
            encode(self, value);
        }
    }

    pub(crate) fn array<T>(&mut self, items: &[T], encode: impl Fn(&mut Encoder, &T)) {
        if !items.is_empty() {
            self.long(items.len() as i64);
            items.iter().for_each(|it| encode(self, it));
        }
        self.long(0);
    }
}

pub(crate) fn write<T>(
    schema: &Value,
    properties: &[(&str, String)],
    records: &[T],
    encode: impl Fn(&mut Encoder, &T),
) -> Vec<u8> {
    let own = [
        ("avro.schema", schema.to_string()),
        ("avro.codec", "null".to_owned()),
    ];
    let mut file = Encoder(MAGIC.to_vec());
    file.array(&[&own, properties].concat(), |to, (name, value)| {
        to.bytes(name);
        to.bytes(value);
    });
    file.0.extend(SYNC);
    for some in records.chunks(BLOCK_RECORDS) {
        let mut block = Encoder::default();
        some.iter().for_each(|it| encode(&mut block, it));
        file.long(some.len() as i64);
        file.bytes(block.0);
        file.0.extend(SYNC);
    }
    file.0
}

/// A decoded record, whose fields are found by their names.
#[derive(Clone, Copy)]
pub(crate) struct Fields<'a> {
    types: &'a [DataField],
    values: &'a [DataValue<'a>],
}

impl<'a> Fields<'a> {
    fn of(data_type: &'a DataType, value: &'a DataValue<'a>) -> Fields<'a> {
        match (data_type, value) {
            (DataType::Struct(types), DataValue::Struct(values)) => Fields { types, values },
            _ => Fields {
                types: &[],
                values: &[],
            },
        }
    }

    /// Returns `None` if the field is missing or null.
    fn get(self, name: &str) -> Option<(&'a DataType, &'a DataValue<'a>)> {
        let (field, value) = self
            .types
            .iter()
            .zip(self.values)
            .find(|it| it.0.name == name)?;
        (*value != DataValue::Null).then_some((&field.data_type, value))
    }

    pub(crate) fn has(self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub(crate) fn first_name(self) -> Option<&'a str> {
        Some(&self.types.first()?.name)
    }

    pub(crate) fn optional_number<T: TryFrom<i64>>(self, name: &str) -> Option<T> {
        match self.get(name)?.1 {
            DataValue::Integer(it) => (*it).try_into().ok(),
            _ => None,
        }
    }

    pub(crate) fn number<T: TryFrom<i64>>(self, name: &'static str) -> Result<T, FileError> {
        self.optional_number(name).ok_or(FileError::Field(name))
    }

    pub(crate) fn boolean(self, name: &str) -> Option<bool> {
        match self.get(name)?.1 {
            DataValue::Boolean(it) => Some(*it),
            _ => None,
        }
    }

    pub(crate) fn bytes(self, name: &str) -> Option<Vec<u8>> {
        match self.get(name)?.1 {
            DataValue::Bytes(it) => Some(it.to_vec()),
            _ => None,
        }
    }

    pub(crate) fn text(self, name: &'static str) -> Result<String, FileError> {
        let text = self.bytes(name).and_then(|it| String::from_utf8(it).ok());
        text.ok_or(FileError::Field(name))
    }

    pub(crate) fn record(self, name: &'static str) -> Result<Fields<'a>, FileError> {
        let (data_type, value) = self.get(name).ok_or(FileError::Field(name))?;
        Ok(Fields::of(data_type, value))
    }

    /// It is empty if the field is missing or null.
    pub(crate) fn array<T>(
        self,
        name: &str,
        decode: impl Fn(Fields<'a>) -> Result<T, FileError>,
    ) -> Result<Vec<T>, FileError> {
        match self.get(name) {
            Some((DataType::List(item), DataValue::List(all))) => {
                all.iter().map(|it| decode(Fields::of(item, it))).collect()
            }
            _ => Ok(Vec::new()),
        }
    }
}

struct FileReader<'a>(&'a [u8]);

impl<'a> FileReader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], FileError> {
        self.0.split_off(..count).ok_or(FileError::Corrupt)
    }

    fn long(&mut self) -> Result<i64, FileError> {
        read_varlong(&mut self.0).map_err(|_| FileError::Corrupt)
    }

    fn bytes(&mut self) -> Result<&'a [u8], FileError> {
        let length = self.long()?;
        self.take(length.try_into().unwrap_or(usize::MAX))
    }

    /// Returns the schema and the codec.
    fn header(&mut self) -> Result<(&'a [u8], &'a [u8]), FileError> {
        let (mut schema, mut codec) = (&b""[..], &b"null"[..]);
        while let Some(count) = Some(self.long()?).filter(|it| *it != 0) {
            if count < 0 {
                self.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                match (self.bytes()?, self.bytes()?) {
                    (b"avro.schema", value) => schema = value,
                    (b"avro.codec", value) => codec = value,
                    _ => {}
                }
            }
        }
        Ok((schema, codec))
    }
}

pub(crate) fn read<T>(
    file: &[u8],
    mut decode: impl FnMut(Fields<'_>) -> Result<T, FileError>,
) -> Result<Vec<T>, FileError> {
    let mut from = FileReader(file.strip_prefix(MAGIC).ok_or(FileError::NotAvro)?);
    let (schema, codec) = from.header()?;
    // A block is an array without its count and its end.
    let schema = format!(
        r#"{{"type": "array", "items": {}}}"#,
        String::from_utf8_lossy(schema)
    );
    let schema = Schema::parse_stored(SchemaType::Avro, &schema, &[])
        .map_err(|it| FileError::Undecodable(it.0))?;
    let value_type = schema
        .value_type(None, TypeRules::Basic)
        .map_err(|it| FileError::Undecodable(it.0))?;
    let (sync, mut records) = (from.take(SYNC.len())?, Vec::new());
    while !from.0.is_empty() {
        let (count, data, mut array) = (from.long()?, from.bytes()?, Vec::new());
        if from.take(SYNC.len())? != sync || count < 0 {
            return Err(FileError::Corrupt);
        } else if count as usize > RECORDS_MAX - records.len() {
            return Err(FileError::TooManyRecords);
        }
        write_varlong(&mut array, count);
        let block: Box<dyn Read> = match codec {
            b"null" => Box::new(data),
            b"deflate" => Box::new(flate2::read::DeflateDecoder::new(data)),
            b"zstandard" => Box::new(zstd::Decoder::new(data).map_err(|_| FileError::Corrupt)?),
            _ => return Err(FileError::Codec),
        };
        let read = block.take(BLOCK_BYTES_MAX as u64).read_to_end(&mut array);
        read.map_err(|_| FileError::Corrupt)?;
        array.extend((count > 0).then_some(0));
        let decoded = schema
            .data_value(&value_type, &array)
            .map_err(|it| FileError::Undecodable(it.0))?;
        let (DataType::List(item), DataValue::List(all)) = (&value_type.data_type, &decoded.value)
        else {
            return Err(FileError::Corrupt);
        };
        // A block can claim to be followed by another array.
        if all.len() as i64 != count {
            return Err(FileError::Corrupt);
        }
        for value in all {
            records.push(decode(Fields::of(item, value))?);
        }
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_written_and_read_as_its_number_of_days() {
        let schema = record(
            "r",
            [optional(
                1,
                "day",
                json!({"type": "int", "logicalType": "date"}),
            )],
        );
        let days = [Some(3), None];
        let file = write(&schema, &[], &days, |to, it| {
            to.optional(*it, Encoder::long)
        });
        // The block has two records in three bytes.
        assert!(file.ends_with(&[&[4, 6, 2, 6, 0][..], &SYNC[..]].concat()));
        assert_eq!(
            read(&file, |it| Ok(it.optional_number("day"))).unwrap(),
            days
        );
    }
}
