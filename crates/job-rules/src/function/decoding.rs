//! Converts keys and values to the JSON that functions and webhooks receive, which is in the [exact style](JsonStyle::Exact).

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::{Record, RecordHeader};
use ottla_schema::{JsonStyle, RecordPart, Schema, SchemaName};
use serde::de::IgnoredAny;

use crate::push::request::tombstone_body;

/// The limit for the JSON of one key or value.
pub(super) const DECODED_BYTES_MAX: usize = 16 << 20;
pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Finds the schema with this name for a part of a topic's records, or says why it cannot be used.
pub type SchemaLookup<'a> = &'a dyn Fn(&str, RecordPart, SchemaName) -> Result<Arc<Schema>, String>;

/// Why a record cannot be decoded, or a result cannot be encoded. The text can quote the record.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum CodecError {
    /// A schema is not available. The same record can succeed once it is registered.
    MissingSchema(String),
    /// The record fails again unless the job is changed.
    Invalid(String),
}

impl CodecError {
    pub fn may_pass(&self) -> bool {
        matches!(self, CodecError::MissingSchema(_))
    }
}

impl fmt::Display for CodecError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (CodecError::MissingSchema(text) | CodecError::Invalid(text)) = self;
        formatter.write_str(text)
    }
}

impl std::error::Error for CodecError {}

/// Converts a key or a value that has a schema to JSON. Null stays null.
///
/// # Errors
/// The schema is not known, or the data does not match it.
pub fn as_json(
    schemas: SchemaLookup<'_>,
    topic: &str,
    record: &Record,
    part: RecordPart,
) -> Result<Option<Bytes>, CodecError> {
    Ok(decode(schemas, topic, record, part)?.map(|it| it.json.into()))
}

/// A key or a value that has a schema.
pub(super) struct DecodedJson {
    pub(super) schema: Arc<Schema>,
    pub(super) message: Option<String>,
    pub(super) json: String,
}

/// The same as [`as_json`], with the schema and the message type.
pub(super) fn decode(
    schemas: SchemaLookup<'_>,
    topic: &str,
    record: &Record,
    part: RecordPart,
) -> Result<Option<DecodedJson>, CodecError> {
    let Some(data) = data_of(record, part) else {
        return Ok(None);
    };
    let header = schema_header(record, part).and_then(|it| it.value.as_deref());
    let (name, payload) = SchemaName::of(data, header)
        .ok_or_else(|| CodecError::Invalid(format!("the {} has no schema ID", part.name())))?;
    let schema = schemas(topic, part, name).map_err(CodecError::MissingSchema)?;
    let json = schema.render_as(JsonStyle::Exact, &payload, DECODED_BYTES_MAX);
    let message = schema.message_type(&payload).map(str::to_owned);
    json.map(|json| {
        Some(DecodedJson {
            schema,
            message,
            json,
        })
    })
    .map_err(|why| {
        CodecError::Invalid(format!(
            "the {} cannot be decoded with {name}: {why}",
            part.name()
        ))
    })
}

/// The value of a record for a webhook.
#[derive(Debug, Eq, PartialEq)]
pub struct WebhookBody {
    /// It is a copy, so that a record that waits does not keep its whole batch in memory.
    pub content: Bytes,
    pub format: PartFormat,
    /// See [`Schema::message_type`].
    pub message: Option<String>,
}

/// Returns the body of the request for a record. That of a tombstone has the key, so that the signature covers it.
///
/// # Errors
/// The value does not have the format, which the request would name as its content type.
pub fn webhook_body(
    schemas: SchemaLookup<'_>,
    topic: &str,
    record: &Record,
    format: PartFormat,
) -> Result<WebhookBody, CodecError> {
    let body = |content, format| WebhookBody {
        content,
        format,
        message: None,
    };
    let Some(data) = record.value.as_deref() else {
        return Ok(body(tombstone_body(record), PartFormat::Json));
    };
    let text = |data| str::from_utf8(data).map_err(|_| "it is not valid UTF-8".to_owned());
    let (name, checked) = match format {
        PartFormat::Schema => {
            let decoded = decode(schemas, topic, record, RecordPart::Value)?;
            let DecodedJson { message, json, .. } = decoded.expect("the record has a value");
            return Ok(WebhookBody {
                message,
                ..body(json.into(), format)
            });
        }
        PartFormat::Bytes => ("bytes", Ok(())),
        PartFormat::Text => ("text", text(data).map(drop)),
        PartFormat::Json => {
            let json = text(data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data));
            let parse = |it| serde_json::from_str::<IgnoredAny>(it).map_err(|why| why.to_string());
            ("valid JSON", json.and_then(parse).map(drop))
        }
    };
    checked.map_err(|why| {
        let advice = match schema_name(record, RecordPart::Value) {
            Some(_) => "It seems to have a schema ID: use the format schema",
            None => "To send such values, use the format bytes",
        };
        CodecError::Invalid(format!("the value is not {name}: {why}. {advice}"))
    })?;
    Ok(body(Bytes::copy_from_slice(data), format))
}

pub(super) fn data_of(record: &Record, part: RecordPart) -> Option<&Bytes> {
    match part {
        RecordPart::Key => record.key.as_ref(),
        RecordPart::Value => record.value.as_ref(),
    }
}

pub(super) fn schema_header(record: &Record, part: RecordPart) -> Option<&RecordHeader> {
    record
        .headers
        .iter()
        .rfind(|it| it.key == part.header().as_bytes())
}

/// The schema that the part seems to refer to.
pub(super) fn schema_name(record: &Record, part: RecordPart) -> Option<SchemaName> {
    let header = schema_header(record, part).and_then(|it| it.value.as_ref());
    SchemaName::read(header.or(data_of(record, part))?).map(|it| it.0)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;
    use ottla_schema::SchemaType;

    use super::*;

    fn body(value: &'static [u8], format: PartFormat) -> Result<Bytes, CodecError> {
        let schemas = |_: &str, _, name| match name {
            SchemaName::Id(1) => Ok(Arc::new(
                Schema::parse(SchemaType::Avro, r#"["string","bytes"]"#, &[]).unwrap(),
            )),
            _ => Err("it is not registered".to_owned()),
        };
        let record = Record {
            offset: Offset(0),
            timestamp: 0,
            key: None,
            value: Some(value.into()),
            headers: Vec::new(),
        };
        webhook_body(&schemas, "in", &record, format).map(|it| it.content)
    }

    #[test]
    fn a_webhook_gets_only_values_that_have_its_format() {
        use PartFormat::{Bytes, Json, Schema, Text};
        assert_eq!(
            body(b"\0\0\0\0\x01\x02\x06abc", Schema),
            Ok(r#"{"bytes":"YWJj"}"#.into())
        );
        assert_eq!(body(b" [1e999] ", Json), Ok(" [1e999] ".into()));
        assert_eq!(body(b"\xff", Bytes), Ok(vec![0xff].into()));
        for (value, format, words, may_pass) in [
            (&b"not json"[..], Json, "the value is not valid JSON", false),
            (b"\"\xff\"", Json, "UTF-8", false),
            (b"\xff", Text, "use the format bytes", false),
            (b"\0\0\0\0\x01\0\0", Json, "use the format schema", false),
            (b"{}", Schema, "has no schema ID", false),
            (
                b"\0\0\0\0\x01\x08",
                Schema,
                "cannot be decoded with schema 1",
                false,
            ),
            (b"\0\0\0\0\x02\0", Schema, "not registered", true),
        ] {
            let error = body(value, format).unwrap_err();
            assert!(error.to_string().contains(words), "{error}");
            assert_eq!(error.may_pass(), may_pass, "{error}");
        }
    }
}
