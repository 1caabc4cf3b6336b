//! From the JSON of a key or a value to the bytes that Confluent's serializers would write.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::registry::{RegistryState, SchemaKey, SubjectName, SubjectVersion};
use ottla_record_formats::{FoundSchema, RecordPart, SchemaName};
use ottla_schema::{JsonStyle, Mismatch, Schema, SchemaType, compact_json};

use super::call::GatewayCall;
use super::error::{GatewayError, GatewayErrorCode};
use super::limits::PRODUCED_BYTES_MAX;
use crate::registry::{register_text, shown};

#[derive(Clone)]
pub(super) enum PartEncoder {
    Base64,
    Json,
    /// The characters of a JSON string, in UTF-8.
    Text,
    Schema(FoundSchema),
}

/// One of the schemas of a subject.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum NamedSchema {
    Id(i32),
    /// It is registered if the subject does not have it.
    Text(String),
    Version(i32),
    Latest,
}

/// Finds or registers the schema, and parses it. A text needs a `schema_type`.
pub(super) async fn find_schema(
    call: &Arc<GatewayCall>,
    subject: &SubjectName,
    schema_type: Option<SchemaType>,
    named: &NamedSchema,
) -> Result<(FoundSchema, SubjectVersion), GatewayError> {
    let named = &match (named, schema_type) {
        (NamedSchema::Text(text), Some(schema_type)) => NamedSchema::Id(
            register_text(call.admission.clone(), subject, schema_type, text)
                .await?
                .id,
        ),
        _ => named.clone(),
    };
    let find = || {
        let is_readable = call.rights().is_authorized(SubjectOperation::Read, subject);
        version_of(
            call.broker().metadata_cache.current().registry(),
            subject,
            named,
        )
        .filter(|_| is_readable)
    };
    // Another broker may just have registered it.
    let is_current = (*named != NamedSchema::Latest && find().is_some())
        || call.broker().catch_up_with_registry().await;
    let Some(version) = find() else {
        let which = match named {
            _ if !is_current => return Err(no_controller()),
            NamedSchema::Id(id) => format!("no schema with the ID {id}"),
            NamedSchema::Version(number) => format!("no version {number}"),
            NamedSchema::Text(_) | NamedSchema::Latest => "no schema".to_owned(),
        };
        let message = format!(
            "Subject '{}' has {which}. Register the schema under this subject first.",
            shown(subject.as_str())
        );
        return Err(GatewayErrorCode::SchemaRejected.because(message));
    };
    let id = version.id;
    let schema = parse_schema(call, SchemaKey::new(subject.context(), id)).await?;
    if let Some(wanted) = schema_type.filter(|it| *it != schema.schema_type()) {
        let (own, wanted) = (schema.schema_type().name(), wanted.name());
        let message = format!("Schema {id} has type {own}, but the request's format is {wanted}.");
        return Err(GatewayErrorCode::InvalidSchema.because(message));
    }
    Ok((
        FoundSchema {
            name: SchemaName::Id(id),
            schema,
        },
        version,
    ))
}

fn version_of(
    registry: &RegistryState,
    subject: &SubjectName,
    named: &NamedSchema,
) -> Option<SubjectVersion> {
    registry.live_versions(subject).rfind(|it| match named {
        NamedSchema::Id(id) => it.id == *id,
        NamedSchema::Version(number) => it.version == *number,
        NamedSchema::Latest => true,
        NamedSchema::Text(_) => false,
    })
}

/// A schema that the caller may not read appears not to exist.
pub(super) async fn parse_schema(
    call: &Arc<GatewayCall>,
    key: SchemaKey,
) -> Result<Arc<Schema>, GatewayError> {
    let image = call.broker().metadata_cache.current();
    if image.registry().schema(&key).is_none() && !call.broker().catch_up_with_registry().await {
        return Err(no_controller());
    }
    let shared = Arc::clone(call);
    let parsing = move || {
        let image = shared.broker().metadata_cache.current();
        let (registry, id) = (image.registry(), key.id);
        let stored = registry
            .schema(&key)
            .filter(|_| shared.rights().may_read_schema(registry, &key));
        let stored = stored.ok_or_else(|| {
            GatewayErrorCode::SchemaRejected.because(format!("Schema {id} not found."))
        })?;
        let parsed = shared
            .broker()
            .schemas
            .parse_stored(registry, &key.context, stored);
        parsed.map_err(|why| {
            GatewayErrorCode::InvalidSchema.because(format!("Schema {id} cannot be parsed: {why}"))
        })
    };
    call.service().convert(parsing).await
}

fn no_controller() -> GatewayError {
    GatewayErrorCode::KafkaRetriable.because(
        "Cannot look up the schema, because the controller did not respond. Try again later.",
    )
}

impl PartEncoder {
    pub(super) fn schema_id(&self) -> Option<i32> {
        match self {
            PartEncoder::Schema(FoundSchema {
                name: SchemaName::Id(id),
                ..
            }) => Some(*id),
            _ => None,
        }
    }

    /// May block if it has a schema. `message` names another Protobuf message than the first.
    pub(super) fn encode(
        &self,
        part: RecordPart,
        message: Option<&str>,
        json: &str,
    ) -> Result<Vec<u8>, GatewayError> {
        let encoded = match self {
            PartEncoder::Base64 | PartEncoder::Json | PartEncoder::Text if message.is_some() => {
                Err(Mismatch(
                    "a message type needs the format protobuf".to_owned(),
                ))
            }
            PartEncoder::Base64 => from_base64(json)
                .ok_or_else(|| Mismatch("expected a base64-encoded string".to_owned())),
            PartEncoder::Json => compact_json(json.as_bytes()).map(String::into_bytes),
            PartEncoder::Text => serde_json::from_str(json)
                .map(String::into_bytes)
                .map_err(|_| Mismatch("expected a string".to_owned())),
            PartEncoder::Schema(found) => found
                .schema
                .encode_as(JsonStyle::Standard, message, json, PRODUCED_BYTES_MAX)
                .map(|it| found.name.prefix(&it)),
        };
        encoded.map_err(|why| {
            let code = match self {
                PartEncoder::Json => GatewayErrorCode::Unprocessable,
                _ => GatewayErrorCode::BadRequest,
            };
            code.because(format!("The {} cannot be converted: {why}", part.name()))
        })
    }
}

/// From a string of JSON. The padding is optional.
pub(super) fn from_base64(json: &str) -> Option<Vec<u8>> {
    let text: String = serde_json::from_str(json).ok()?;
    STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()
}
