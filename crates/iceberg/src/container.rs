//! Avro's object container files. Their records are converted from and to JSON by `ottla-schema`.

use std::io::Read;

use ottla_protocol::records::{read_varlong, write_varlong};
use ottla_schema::{JsonStyle, Schema, SchemaType};
use serde::Serialize;
use serde::de::DeserializeOwned;

const MAGIC: &[u8] = b"Obj\x01";
const SYNC: &[u8; 16] = b"ottla.avro.block";
const BLOCK_RECORDS: usize = 64;
const BLOCK_BYTES_MAX: usize = 16 << 20;
const RECORDS_MAX: usize = 200_000;
/// In this style, a union matches an `Option`, and a date stays a number.
const STYLE: JsonStyle = JsonStyle::ReadableWithoutLogicalTypes;

fn put_bytes(to: &mut Vec<u8>, bytes: &[u8]) {
    write_varlong(to, bytes.len() as i64);
    to.extend_from_slice(bytes);
}

fn parse(text: &str) -> Result<Schema, String> {
    Schema::parse_stored(SchemaType::Avro, text, &[]).map_err(|it| it.0)
}

pub(crate) fn write(
    schema: &str,
    properties: &[(&str, String)],
    records: &[impl Serialize],
) -> Result<Vec<u8>, String> {
    let parsed = parse(schema)?;
    let mut file = MAGIC.to_vec();
    let own = [
        ("avro.schema", schema.to_owned()),
        ("avro.codec", "null".to_owned()),
    ];
    write_varlong(&mut file, (own.len() + properties.len()) as i64);
    for (name, value) in own.iter().chain(properties) {
        put_bytes(&mut file, name.as_bytes());
        put_bytes(&mut file, value.as_bytes());
    }
    file.push(0);
    file.extend(SYNC);
    for some in records.chunks(BLOCK_RECORDS) {
        let mut block = Vec::new();
        for record in some {
            let json = serde_json::to_string(record).map_err(|it| it.to_string())?;
            block.extend(
                parsed
                    .encode_as(STYLE, None, &json, BLOCK_BYTES_MAX)
                    .map_err(|it| it.0)?,
            );
        }
        write_varlong(&mut file, some.len() as i64);
        put_bytes(&mut file, &block);
        file.extend(SYNC);
    }
    Ok(file)
}

struct FileReader<'a>(&'a [u8]);

impl<'a> FileReader<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], &'static str> {
        self.0
            .split_off(..count)
            .ok_or("the Avro file is truncated")
    }

    fn long(&mut self) -> Result<i64, &'static str> {
        read_varlong(&mut self.0).map_err(|_| "the Avro file has a truncated or invalid number")
    }

    fn bytes(&mut self) -> Result<&'a [u8], &'static str> {
        let length = self.long()?;
        self.take(length.try_into().unwrap_or(usize::MAX))
    }
}

/// It reads the records with the schema in the file.
pub(crate) fn read<T: DeserializeOwned>(file: &[u8]) -> Result<Vec<T>, String> {
    let mut from = FileReader(
        file.strip_prefix(MAGIC)
            .ok_or("the file is not an Avro file")?,
    );
    let (mut schema, mut codec) = (&b""[..], &b"null"[..]);
    while let Some(count) = Some(from.long()?).filter(|it| *it != 0) {
        if count < 0 {
            from.long()?;
        }
        for _ in 0..count.unsigned_abs() {
            match (from.bytes()?, from.bytes()?) {
                (b"avro.schema", value) => schema = value,
                (b"avro.codec", value) => codec = value,
                _ => {}
            }
        }
    }
    // A block is an array without its count and its end.
    let schema = parse(&format!(
        r#"{{"type": "array", "items": {}}}"#,
        String::from_utf8_lossy(schema)
    ))?;
    let (sync, mut records) = (from.take(SYNC.len())?, Vec::new());
    while !from.0.is_empty() {
        let (count, data, mut array) = (from.long()?, from.bytes()?, Vec::new());
        if from.take(SYNC.len())? != sync
            || count < 0
            || count as usize > RECORDS_MAX - records.len()
        {
            return Err("the Avro file is corrupt or has too many records".to_owned());
        }
        write_varlong(&mut array, count);
        let block: Box<dyn Read> = match codec {
            b"null" => Box::new(data),
            b"deflate" => Box::new(flate2::read::DeflateDecoder::new(data)),
            b"zstandard" => Box::new(zstd::Decoder::new(data).map_err(|it| it.to_string())?),
            _ => {
                return Err(
                    "the Avro file has a compression codec other than deflate and zstandard"
                        .to_owned(),
                );
            }
        };
        block
            .take(BLOCK_BYTES_MAX as u64)
            .read_to_end(&mut array)
            .map_err(|it| it.to_string())?;
        array.extend((count > 0).then_some(0));
        let json = schema
            .render_as(STYLE, &array, BLOCK_BYTES_MAX)
            .map_err(|it| it.0)?;
        records.extend(serde_json::from_str::<Vec<T>>(&json).map_err(|it| it.to_string())?);
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_written_and_read_as_its_number_of_days() {
        let schema = r#"["null", {"type": "int", "logicalType": "date"}]"#;
        let days = [Some(3), None];
        let file = write(schema, &[], &days).unwrap();
        // The block has two records in three bytes.
        assert!(file.ends_with(&[&[4, 6, 2, 6, 0][..], &SYNC[..]].concat()));
        assert_eq!(read::<Option<i32>>(&file).unwrap(), days);
    }
}
