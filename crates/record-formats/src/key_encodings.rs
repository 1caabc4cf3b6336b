//! The bytes that serializers may have written for a key with a schema.
//!
//! An index compares bytes, and the same key has other bytes with another version of its schema, with another Protobuf message
//! type, and if the ID of the schema is in a header.

use ottla_schema::{SchemaType, compact_json};
use serde_json::{Map, Value};

use crate::decode::FoundSchema;
use crate::encode::PartEncoder;

/// Each version has to be fetched and parsed.
pub const KEY_VERSIONS_MAX: usize = 32;
/// Each encoding costs a request for each partition.
const ENCODINGS_MAX: usize = 128;

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum KeyEncodingError {
    #[error("{0}")]
    Mismatch(String),
    #[error(
        "its subject has too many versions or message types to try them all: give the bytes of the key instead"
    )]
    TooMany,
}

/// Returns the distinct encodings of a key. The first is what a serializer with default settings writes with the first of the
/// schemas that the key matches. `message` names the only Protobuf message type to try. May block.
///
/// # Errors
/// The key matches none of the schemas, or has too many encodings.
pub fn key_encodings(
    schemas: &[FoundSchema],
    message: Option<&str>,
    text: &str,
) -> Result<Vec<Vec<u8>>, KeyEncodingError> {
    let encoders = Vec::from_iter(schemas.iter().flat_map(|found| {
        let messages = match message {
            None if found.schema.schema_type() == SchemaType::Protobuf => {
                found.schema.record_names().into_iter().map(Some).collect()
            }
            _ => vec![message.map(str::to_owned)],
        };
        messages
            .into_iter()
            .map(move |it| (found, PartEncoder::Schema(found.clone(), it)))
    }));
    if schemas.len() > KEY_VERSIONS_MAX || encoders.len() > KEY_VERSIONS_MAX * ENCODINGS_MAX {
        return Err(KeyEncodingError::TooMany);
    }
    let encode = |encoder: &PartEncoder, text: &str| encoder.encode(text.as_bytes()).map(Vec::from);
    let Some((reference, expected)) = encoders
        .iter()
        .find_map(|it| Some((&it.1, encode(&it.1, text).ok()?)))
    else {
        let why = encoders.first().and_then(|it| encode(&it.1, text).err());
        return Err(KeyEncodingError::Mismatch(
            why.unwrap_or_else(|| "there is no schema for it".to_owned()),
        ));
    };
    let mut keys = Vec::new();
    for (found, encoder) in &encoders {
        // A version that lacks some fields has the same key if those fields have their default values.
        let texts = [Some(text.to_owned()), with_fields_of(found, text)]
            .into_iter()
            .flatten();
        let texts = texts.filter(|it| it == text || is_same_key(reference, &expected, (text, it)));
        for key in texts.filter_map(|it| encode(encoder, &it).ok()) {
            let prefix = found.name.prefix(&[]);
            let mut payloads = vec![key[prefix.len()..].to_vec()];
            if found.schema.schema_type() == SchemaType::Json {
                payloads.extend(with_plain_strings(&payloads[0]));
            }
            for payload in payloads {
                for key in [
                    found.name.prefix(&payload),
                    without_message_indexes(found, &payload).to_vec(),
                ] {
                    if !keys.contains(&key) {
                        keys.push(key);
                    }
                }
            }
        }
        if keys.len() > ENCODINGS_MAX {
            return Err(KeyEncodingError::TooMany);
        }
    }
    Ok(keys)
}

/// The object with only the fields that this schema has, in the order in which its text first names them.
fn with_fields_of(found: &FoundSchema, text: &str) -> Option<String> {
    let object: Map<String, Value> = serde_json::from_str(text).ok()?;
    let (mut fields, schema) = (found.schema.top_level_fields(), found.schema.text());
    let properties = schema.split_once("\"properties\"").map_or("", |it| it.1);
    fields.sort();
    fields.dedup();
    fields.sort_by_cached_key(|it| properties.find(&format!("{}:", Value::from(&**it))));
    let members = fields.into_iter().filter_map(|name| {
        let value = object.get(&name)?;
        Some(format!("{}:{value}", Value::from(name)))
    });
    Some(format!("{{{}}}", Vec::from_iter(members).join(",")))
}

/// Whether two texts are the same JSON, or the second has the bytes that the first has with this encoder.
fn is_same_key(encoder: &PartEncoder, expected: &[u8], (text, other): (&str, &str)) -> bool {
    let parse = |it| serde_json::from_str::<Value>(it).ok();
    parse(text) == parse(other)
        || encoder
            .encode(other.as_bytes())
            .is_ok_and(|it| *it == *expected)
}

/// JSON whose strings have only the escapes that they need, as serializers write it.
fn with_plain_strings(payload: &[u8]) -> Option<Vec<u8>> {
    let json = compact_json(payload).ok()?;
    let (mut plain, mut rest) = (String::new(), &*json);
    while let Some(start) = rest.find('"') {
        let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<String>();
        let string = strings.next()?.ok()?;
        plain += &rest[..start];
        plain += &Value::from(string).to_string();
        rest = &rest[start + strings.byte_offset()..];
    }
    Some((plain + rest).into())
}

/// If the ID of the schema is in a header, the indexes of a Protobuf message are there too. They are varints, after their count.
fn without_message_indexes<'a>(found: &FoundSchema, payload: &'a [u8]) -> &'a [u8] {
    let (SchemaType::Protobuf, [count, rest @ ..]) = (found.schema.schema_type(), payload) else {
        return payload;
    };
    let indexes = rest
        .split_inclusive(|it| *it < 0x80)
        .take(usize::from(count / 2));
    &rest[indexes.map(<[u8]>::len).sum()..]
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ottla_schema::{Schema, SchemaName};

    use super::*;

    /// The schemas have the IDs 1, 2 and so on.
    fn encodings(language: SchemaType, schemas: &[&str], text: &str) -> Vec<Vec<u8>> {
        let schemas = schemas.iter().zip(1..).map(|(text, id)| FoundSchema {
            name: SchemaName::Id(id),
            schema: Arc::new(Schema::parse(language, text, &[]).unwrap()),
        });
        key_encodings(&Vec::from_iter(schemas), None, text).unwrap()
    }

    #[test]
    fn an_older_version_counts_only_if_the_fields_that_it_lacks_have_their_defaults() {
        let schemas = [
            r#"{"type":"record","name":"K","fields":[{"name":"id","type":"long"},{"name":"r","type":"string","default":"eu"}]}"#,
            r#"{"type":"record","name":"K","fields":[{"name":"id","type":"long"}]}"#,
        ];
        let all: [&[u8]; 4] = [
            b"\0\0\0\0\x01\x02\x04eu",
            b"\x02\x04eu",
            b"\0\0\0\0\x02\x02",
            b"\x02",
        ];
        for text in [r#"{"id":1}"#, r#"{"r":"eu","id":1}"#] {
            assert_eq!(encodings(SchemaType::Avro, &schemas, text), all);
        }
        assert_eq!(
            encodings(SchemaType::Avro, &schemas, r#"{"id":1,"r":"us"}"#),
            [&b"\0\0\0\0\x01\x02\x04us"[..], b"\x02\x04us"]
        );
    }

    #[test]
    fn each_message_type_that_matches_is_tried() {
        let schema = r#"syntax = "proto3"; message A { int64 id = 1; } message K { int64 id = 1; string r = 2; }"#;
        assert_eq!(
            encodings(SchemaType::Protobuf, &[schema], r#"{"id":7}"#),
            [
                &b"\0\0\0\0\x01\0\x08\x07"[..],
                b"\x08\x07",
                b"\0\0\0\0\x01\x02\x02\x08\x07"
            ]
        );
        assert_eq!(
            encodings(SchemaType::Protobuf, &[schema], r#"{"id":7,"r":"x"}"#),
            [
                &b"\0\0\0\0\x01\x02\x02\x08\x07\x12\x01x"[..],
                b"\x08\x07\x12\x01x"
            ]
        );
    }

    #[test]
    fn json_is_tried_without_needless_escapes_and_in_the_order_of_its_schema() {
        let schema = r#"{"type":"object","properties":{"tenant":{"type":"string"},"id":{"type":"integer"}}}"#;
        let keys = encodings(
            SchemaType::Json,
            &[schema],
            r#"{"id": 1, "tenant": "K\u00f6ln"}"#,
        );
        for expected in [r#"{"id":1,"tenant":"Köln"}"#, r#"{"tenant":"Köln","id":1}"#] {
            assert!(
                keys.contains(&SchemaName::Id(1).prefix(expected.as_bytes())),
                "{expected}"
            );
        }
        let keys = encodings(SchemaType::Json, &[schema], r#"{"id":1,"other":2}"#);
        assert_eq!(
            keys.len(),
            2,
            "a member that the schema does not list still counts"
        );
    }
}
