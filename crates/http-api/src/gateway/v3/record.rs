//! One record of a stream: from its JSON to the bytes of its key, its value and its headers.

use std::sync::Arc;

use bytes::Bytes;
use ottla_broker_state::schemas::subject_of;
use ottla_metadata::registry::{DEFAULT_CONTEXT, SchemaKey, SubjectName};
use ottla_record_formats::RecordPart;
use ottla_schema::{Schema, SchemaType, vet_schema_json};
use serde_json::{Value, json};

use crate::gateway::append::NewRecord;
use crate::gateway::call::GatewayCall;
use crate::gateway::encoder::{NamedSchema, PartEncoder, find_schema, from_base64, parse_schema};
use crate::gateway::envelope::{number, timestamp, unknown_member};
use crate::gateway::error::{GatewayError, GatewayErrorCode};
use crate::gateway::json_slices::{JsonSlice, unprocessable};
use crate::gateway::limits::PARSED_AT_ONCE_BYTES_MAX;

const PARTS: [RecordPart; 2] = [RecordPart::Key, RecordPart::Value];

/// The values of `type` for data with a schema.
const SCHEMA_TYPES: [(&str, SchemaType); 3] = [
    ("AVRO", SchemaType::Avro),
    ("JSONSCHEMA", SchemaType::Json),
    ("PROTOBUF", SchemaType::Protobuf),
];

/// All fields of a key or a value except its data.
#[derive(Clone, Default, Eq, PartialEq)]
struct PartFormat {
    /// In capital letters, as is `strategy`.
    data_type: Option<String>,
    subject: Option<String>,
    strategy: Option<String>,
    schema: Option<NamedSchema>,
}

/// A key or a value that is not null.
struct SentPart {
    format: PartFormat,
    data: String,
    /// The Protobuf message type, unless it is the first.
    message: Option<String>,
}

#[derive(Clone)]
struct ResolvedFormat {
    encoder: PartEncoder,
    /// What the record's result says about the part.
    report: Value,
}

pub(super) struct ConvertedRecord {
    pub(super) record: NewRecord,
    /// About its key and its value; null for those that are null.
    pub(super) reports: [Value; 2],
}

/// Remembers the formats of the previous record, which the next one usually has too.
#[derive(Default)]
pub(super) struct RecordConverter {
    previous: [Option<(PartFormat, ResolvedFormat)>; 2],
}

impl RecordConverter {
    pub(super) async fn convert(
        &mut self,
        call: &Arc<GatewayCall>,
        json: Bytes,
    ) -> Result<ConvertedRecord, GatewayError> {
        let is_large = json.len() > PARSED_AT_ONCE_BYTES_MAX;
        let (mut record, parts) = if is_large {
            call.service().convert(move || parse(&json)).await?
        } else {
            parse(&json)?
        };
        let mut reports = [Value::Null, Value::Null];
        for (at, sent) in parts.into_iter().enumerate() {
            let Some(SentPart {
                format,
                data,
                message,
            }) = sent
            else {
                continue;
            };
            let resolved = match self.previous[at].take() {
                Some((known, resolved)) if known == format => resolved,
                _ => resolve(call, PARTS[at], &format).await?,
            };
            let ResolvedFormat {
                encoder,
                mut report,
            } = resolved.clone();
            self.previous[at] = Some((format, resolved));
            let may_block = is_large || encoder.schema_id().is_some();
            let encode = move || encoder.encode(PARTS[at], message.as_deref(), &data);
            let bytes = if may_block {
                call.service().convert(encode).await?
            } else {
                encode()?
            };
            report["size"] = json!(bytes.len());
            reports[at] = report;
            *[&mut record.key, &mut record.value][at] = Some(bytes);
        }
        Ok(ConvertedRecord { record, reports })
    }
}

/// Returns the record without its key and value, and those as they were sent.
fn parse(json: &[u8]) -> Result<(NewRecord, [Option<SentPart>; 2]), GatewayError> {
    let text = str::from_utf8(json).map_err(|_| bad_request("The record is not valid UTF-8."))?;
    let (mut record, mut parts) = (NewRecord::default(), [None, None]);
    for (name, value) in JsonSlice::parse(text)?.members("The record")? {
        match &*name {
            "key" => parts[0] = parse_part(value, "The key")?,
            "value" => parts[1] = parse_part(value, "The value")?,
            "partition_id" => record.partition = Some(number(&name, value)?),
            "timestamp" => record.timestamp = Some(timestamp(value.text())?),
            "headers" => {
                record.headers = value
                    .items("headers")?
                    .into_iter()
                    .map(parse_header)
                    .collect::<Result<_, _>>()?
            }
            name => return Err(unknown_member(name)),
        }
    }
    Ok((record, parts))
}

fn parse_header(json: JsonSlice<'_>) -> Result<(String, Option<Vec<u8>>), GatewayError> {
    let (mut own_name, mut bytes) = (None, None);
    for (name, value) in json.members("A header")? {
        let not_base64 = || bad_request("The value of a header must be a base64-encoded string.");
        match &*name {
            "name" => own_name = Some(string(&name, value)?),
            "value" => bytes = Some(from_base64(value.text()).ok_or_else(not_base64)?),
            name => return Err(unknown_member(name)),
        }
    }
    Ok((
        own_name.ok_or_else(|| unprocessable("A header must have a name."))?,
        bytes,
    ))
}

fn parse_part(json: JsonSlice<'_>, what: &str) -> Result<Option<SentPart>, GatewayError> {
    let (mut format, mut data, mut schemas) = (PartFormat::default(), None, Vec::new());
    let mut message = None;
    for (name, value) in json.members(what)? {
        match &*name {
            "message" => message = Some(string(&name, value)?),
            "data" => data = Some(value.text().to_owned()),
            "type" => format.data_type = Some(string(&name, value)?.to_ascii_uppercase()),
            "subject" => format.subject = Some(string(&name, value)?),
            "subject_name_strategy" => {
                format.strategy = Some(string(&name, value)?.to_ascii_uppercase())
            }
            "schema_id" => schemas.push(NamedSchema::Id(number(&name, value)?)),
            "schema_version" => schemas.push(NamedSchema::Version(number(&name, value)?)),
            "schema" => schemas.push(NamedSchema::Text(string(&name, value)?)),
            name => return Err(unknown_member(name)),
        }
    }
    format.schema = schemas.pop();
    if !schemas.is_empty() {
        return Err(bad_request(
            "Only one of schema, schema_id and schema_version can be set.",
        ));
    }
    Ok(data.map(|data| SentPart {
        format,
        data,
        message,
    }))
}

async fn resolve(
    call: &Arc<GatewayCall>,
    part: RecordPart,
    format: &PartFormat,
) -> Result<ResolvedFormat, GatewayError> {
    let data_type = format.data_type.as_deref();
    let schema_type = SCHEMA_TYPES
        .iter()
        .find(|it| Some(it.0) == data_type)
        .map(|it| it.1);
    if data_type.is_some() && schema_type.is_none() {
        let encoder = match data_type {
            Some("BINARY") => PartEncoder::Base64,
            Some("JSON") => PartEncoder::Json,
            Some("STRING") => PartEncoder::Text,
            _ => {
                return Err(bad_request(
                    "The type must be BINARY, JSON, STRING, AVRO, JSONSCHEMA or PROTOBUF.",
                ));
            }
        };
        if format.schema.is_some() || format.subject.is_some() || format.strategy.is_some() {
            return Err(bad_request(
                "The types BINARY, JSON and STRING cannot have a schema or a subject.",
            ));
        }
        return Ok(ResolvedFormat {
            encoder,
            report: json!({"type": data_type}),
        });
    }
    let named = format.schema.as_ref().unwrap_or(&NamedSchema::Latest);
    if matches!(named, NamedSchema::Text(_)) && schema_type.is_none() {
        return Err(bad_request(
            "A schema needs the type AVRO, JSONSCHEMA or PROTOBUF.",
        ));
    }
    let (image, topic) = (
        call.broker().metadata_cache.current(),
        call.segment("topic"),
    );
    let by_name = |name: &str| {
        image
            .registry()
            .resolve_alias(SubjectName::parse(name, DEFAULT_CONTEXT))
    };
    let subject = match (&format.subject, format.strategy.as_deref()) {
        (Some(name), None) => by_name(name),
        (Some(_), Some(_)) => {
            return Err(bad_request(
                "Only one of subject and subject_name_strategy can be set.",
            ));
        }
        (None, None | Some("TOPIC_NAME")) => subject_of(image.registry(), topic, part),
        (None, Some("RECORD_NAME")) => by_name(&record_name(call, schema_type, named).await?),
        (None, Some("TOPIC_RECORD_NAME")) => by_name(&format!(
            "{topic}-{}",
            record_name(call, schema_type, named).await?
        )),
        (None, Some(_)) => {
            return Err(bad_request(
                "subject_name_strategy must be TOPIC_NAME, RECORD_NAME or TOPIC_RECORD_NAME.",
            ));
        }
    };
    let (found, version) = find_schema(call, &subject, schema_type, named).await?;
    let data_type = SCHEMA_TYPES
        .iter()
        .find(|it| it.1 == found.schema.schema_type())
        .map(|it| it.0);
    Ok(ResolvedFormat {
        report: json!({"type": data_type, "subject": subject, "schema_id": version.id, "schema_version": version.version}),
        encoder: PartEncoder::Schema(found),
    })
}

async fn record_name(
    call: &Arc<GatewayCall>,
    schema_type: Option<SchemaType>,
    named: &NamedSchema,
) -> Result<String, GatewayError> {
    let invalid = |why: &dyn std::fmt::Display| {
        GatewayErrorCode::InvalidSchema.because(format!("Invalid schema: {why}"))
    };
    let names = match (named, schema_type) {
        (NamedSchema::Id(id), _) => parse_schema(call, SchemaKey::new(DEFAULT_CONTEXT, *id))
            .await?
            .record_names(),
        (NamedSchema::Text(text), _) if text.len() > call.broker().config.http.schema_bytes_max => {
            return Err(invalid(&"it is larger than ottla.schema.bytes.max"));
        }
        (NamedSchema::Text(text), Some(schema_type)) => {
            let text = text.clone();
            let parsing = move || {
                if schema_type != SchemaType::Protobuf {
                    vet_schema_json(&text).map_err(|why| invalid(&why))?;
                }
                Ok(Schema::parse(schema_type, &text, &[])
                    .map_err(|why| invalid(&why))?
                    .record_names())
            };
            call.service().convert(parsing).await?
        }
        _ => {
            return Err(bad_request(
                "This subject_name_strategy needs a schema or a schema_id.",
            ));
        }
    };
    names.into_iter().next().ok_or_else(|| {
        bad_request("The schema has no record name, so this subject_name_strategy cannot be used.")
    })
}

fn string(name: &str, json: JsonSlice<'_>) -> Result<String, GatewayError> {
    json.scalar()
        .ok_or_else(|| unprocessable(format!("{name} must be a string.")))
}

fn bad_request(message: &str) -> GatewayError {
    GatewayErrorCode::BadRequest.because(message)
}
