//! The body of a request that produces in one of Confluent's formats: schemas, and records whose keys and values are still
//! JSON.

use std::ops::Range;

use ottla_client::text::timestamps::parse_timestamp;
use ottla_record_formats::RecordPart;

use super::encoder::NamedSchema;
use super::error::{GatewayError, GatewayErrorCode};
use super::format::EmbeddedFormat;
use super::json_slices::{JsonSlice, unprocessable};
use crate::registry::shown;

pub(super) struct ProduceEnvelope {
    /// `None` if no record needs one.
    pub(super) key_schema: Option<NamedSchema>,
    pub(super) value_schema: Option<NamedSchema>,
    pub(super) records: Vec<EnvelopedRecord>,
}

/// The ranges are of the body's text; `None` is null.
#[derive(Default)]
pub(super) struct EnvelopedRecord {
    pub(super) partition: Option<i32>,
    pub(super) key: Option<Range<usize>>,
    pub(super) value: Option<Range<usize>>,
    /// The Protobuf message type of the value, unless it is the first.
    pub(super) value_message: Option<String>,
}

const SCHEMA_MEMBERS: [&str; 4] = [
    "key_schema",
    "key_schema_id",
    "value_schema",
    "value_schema_id",
];

impl ProduceEnvelope {
    pub(super) fn parse(text: &str, format: EmbeddedFormat) -> Result<Self, GatewayError> {
        let members = JsonSlice::parse(text)?.members("The request body")?;
        let has_schemas = matches!(format, EmbeddedFormat::Schema(_));
        let mut records = Vec::new();
        for (name, value) in &members {
            match &**name {
                "records" => records = value.items("records")?,
                // Clients of the REST Proxy also send them with formats that have no schemas.
                name if SCHEMA_MEMBERS.contains(&name) => {}
                name => return Err(unknown_member(name)),
            }
        }
        if records.is_empty() {
            return Err(unprocessable("The request body contains no records."));
        }
        let records = records.into_iter().enumerate();
        let records = records.map(|(at, it)| record(text, it).map_err(|why| why.in_record(at)));
        let records: Vec<_> = records.collect::<Result<_, _>>()?;
        let has_keys = has_schemas && records.iter().any(|it| it.key.is_some());
        let has_values = has_schemas && records.iter().any(|it| it.value.is_some());
        let schema = |is_needed: bool, part| is_needed.then(|| named_schema(&members, part));
        Ok(ProduceEnvelope {
            key_schema: schema(has_keys, RecordPart::Key).transpose()?,
            value_schema: schema(has_values, RecordPart::Value).transpose()?,
            records,
        })
    }
}

fn record(text: &str, json: JsonSlice<'_>) -> Result<EnvelopedRecord, GatewayError> {
    let mut record = EnvelopedRecord::default();
    for (name, value) in json.members("The record")? {
        let start = value.text().as_ptr().addr() - text.as_ptr().addr();
        let range = start..start + value.text().len();
        match &*name {
            "key" => record.key = Some(range),
            "value" => record.value = Some(range),
            "value_message" => {
                let message = value
                    .scalar()
                    .ok_or_else(|| unprocessable("value_message must be a string."));
                record.value_message = Some(message?);
            }
            "partition" => record.partition = Some(number(&name, value)?),
            name => return Err(unknown_member(name)),
        }
    }
    Ok(record)
}

/// An id wins over a text: clients keep sending that after they have learned the id.
fn named_schema(
    members: &[(String, JsonSlice<'_>)],
    part: RecordPart,
) -> Result<NamedSchema, GatewayError> {
    let name = part.name();
    let (text_name, id_name) = (format!("{name}_schema"), format!("{name}_schema_id"));
    let member = |name: &str| members.iter().find(|it| it.0 == name).map(|it| it.1);
    match (member(&id_name), member(&text_name)) {
        (Some(id), _) => number(&id_name, id).map(NamedSchema::Id),
        (None, Some(text)) => text.scalar().map(NamedSchema::Text).ok_or_else(|| {
            unprocessable(format!(
                "{text_name} must be a string that contains the schema."
            ))
        }),
        (None, None) => {
            let code = match part {
                RecordPart::Key => GatewayErrorCode::KeySchemaMissing,
                RecordPart::Value => GatewayErrorCode::ValueSchemaMissing,
            };
            Err(code.because(format!(
                "The request must include {text_name} or {id_name}, because a record has a \
                 {name} and this format requires a schema."
            )))
        }
    }
}

/// Confluent's REST Proxy also takes it in quotes.
pub(super) fn number(name: &str, json: JsonSlice<'_>) -> Result<i32, GatewayError> {
    let number = json.text().trim_matches('"').parse();
    number.map_err(|_| unprocessable(format!("{name} must be a 32-bit integer.")))
}

/// Milliseconds since the epoch, from a JSON string with a date and a time, or from a number of seconds as Java writes it.
pub(super) fn timestamp(json: &str) -> Result<i64, GatewayError> {
    /// The year 10,000. A larger number is probably meant as milliseconds.
    const SECONDS_MAX: f64 = 253_402_300_800.0;
    let ms = match (json.parse::<f64>(), serde_json::from_str::<String>(json)) {
        (Ok(seconds), _) => (seconds < SECONDS_MAX).then(|| (seconds * 1000.0).round() as i64),
        (_, Ok(text)) if text.contains(':') && !text.starts_with('-') => {
            parse_timestamp(&text, 0).ok()
        }
        _ => None,
    };
    ms.filter(|it| *it >= 0).ok_or_else(|| {
        unprocessable("A timestamp must be a string such as \"2026-11-23T10:00:00Z\", or a number of seconds since 1970.")
    })
}

pub(super) fn unknown_member(name: &str) -> GatewayError {
    unprocessable(format!(
        "The field '{}' is not supported in this request format.",
        shown(name)
    ))
}

#[cfg(test)]
mod tests {
    use ottla_schema::SchemaType;

    use super::*;
    use crate::gateway::error::GatewayErrorCode::{
        KeySchemaMissing, Unprocessable, ValueSchemaMissing,
    };

    const AVRO: EmbeddedFormat = EmbeddedFormat::Schema(SchemaType::Avro);
    const JSON: EmbeddedFormat = EmbeddedFormat::Json;

    #[test]
    fn keys_and_values_are_ranges_of_the_body() {
        let body =
            r#"{"records":[{"key":"k","value":{"a": 1.50},"partition":"2"},{"value":null}]}"#;
        let records = ProduceEnvelope::parse(body, JSON).unwrap().records;
        let text = |range: &Option<Range<usize>>| range.clone().map(|range| &body[range]);
        let found = records
            .iter()
            .map(|record| (record.partition, text(&record.key), text(&record.value)));
        let first = (Some(2), Some(r#""k""#), Some(r#"{"a": 1.50}"#));
        assert_eq!(found.collect::<Vec<_>>(), [first, (None, None, None)]);
    }

    #[test]
    fn a_schema_id_has_precedence_and_an_unused_schema_is_ignored() {
        let body =
            r#"{"key_schema_id":1,"value_schema":"x","value_schema_id":7,"records":[{"value":1}]}"#;
        let envelope = ProduceEnvelope::parse(body, AVRO).unwrap();
        assert!(envelope.key_schema.is_none());
        assert!(matches!(envelope.value_schema, Some(NamedSchema::Id(7))));
    }

    #[test]
    fn an_invalid_body_is_rejected_with_the_reason() {
        #[rustfmt::skip]
        let cases = [
            (JSON, r#"{"records":[]}"#, Unprocessable, "no records"),
            (JSON, r#"{"schema_id":1,"records":[{}]}"#, Unprocessable, "field 'schema_id'"),
            (JSON, r#"{"records":[{},{"topic":"t"}]}"#, Unprocessable, "Record 1: "),
            (JSON, r#"{"records":[{"partition":1.5}]}"#, Unprocessable, "partition must be a 32-bit integer"),
            (AVRO, r#"{"records":[{"key":1}]}"#, KeySchemaMissing, "key_schema_id"),
            (AVRO, r#"{"records":[{"value":1}]}"#, ValueSchemaMissing, "value_schema_id"),
            (AVRO, r#"{"value_schema":{},"records":[{"value":1}]}"#, Unprocessable, "must be a string"),
        ];
        for (format, body, code, reason) in cases {
            let error = ProduceEnvelope::parse(body, format).err().expect(body);
            assert_eq!(error.code, code, "{body}");
            assert!(error.message.contains(reason), "{body}: {}", error.message);
        }
    }
}
