//! From the JSON of a key or a value to the bytes that Confluent's serializers would write.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_broker_state::schemas::subject_of;
use ottla_metadata::registry::SchemaKey;
use ottla_records::encode::encode_with_schema;
use ottla_records::{FoundSchema, RecordPart, SchemaName};
use ottla_schema::{JsonStyle, Mismatch, SchemaType, compact_json};

use super::call::GatewayCall;
use super::envelope::NamedSchema;
use super::error::{GatewayError, GatewayErrorCode};
use super::limits::PRODUCED_BYTES_MAX;
use crate::registry::register_text;

pub(super) enum PartEncoder {
    Base64,
    Json,
    Schema(FoundSchema),
}

impl PartEncoder {
    /// Registers a text under the topic's subject. An id may be of any subject that the caller can read.
    pub(super) async fn for_schema(
        call: &Arc<GatewayCall>,
        part: RecordPart,
        schema_type: SchemaType,
        named: &NamedSchema,
    ) -> Result<PartEncoder, GatewayError> {
        let image = call.broker().metadata_cache.current();
        let subject = subject_of(image.registry(), call.segment("topic"), part);
        let key = match named {
            NamedSchema::Id(id) => SchemaKey::new(subject.context(), *id),
            NamedSchema::Text(text) => {
                register_text(call.admission.clone(), &subject, schema_type, text).await?
            }
        };
        // Another broker may just have registered it.
        let image = call.broker().metadata_cache.current();
        if image.registry().schema(&key).is_none() && !call.broker().catch_up_with_registry().await
        {
            let message = "Cannot look up the schema, because the controller did not respond. \
                 Try again later.";
            return Err(GatewayErrorCode::KafkaRetriable.because(message));
        }
        let shared = Arc::clone(call);
        let parsing = move || PartEncoder::parse(&shared, &key, schema_type);
        call.service().convert(parsing).await
    }

    fn parse(
        call: &GatewayCall,
        key: &SchemaKey,
        schema_type: SchemaType,
    ) -> Result<PartEncoder, GatewayError> {
        let image = call.broker().metadata_cache.current();
        let (registry, id) = (image.registry(), key.id);
        let stored = registry.schema(key);
        let Some(stored) = stored.filter(|_| call.rights().may_read_schema(registry, key)) else {
            let message = format!("Schema {id} not found.");
            return Err(GatewayErrorCode::SchemaUnavailable.because(message));
        };
        let invalid = |why| GatewayErrorCode::InvalidSchema.because(format!("Schema {id} {why}"));
        if SchemaType::from_name(&stored.schema_type) != Some(schema_type) {
            let (own, wanted) = (&stored.schema_type, schema_type.name());
            return Err(invalid(format!(
                "has type {own}, but the request's format is {wanted}."
            )));
        }
        let schemas = &call.broker().schemas;
        match schemas.parse_stored(registry, &key.context, stored) {
            Ok(schema) => Ok(PartEncoder::Schema(FoundSchema {
                name: SchemaName::Id(id),
                schema,
            })),
            Err(why) => Err(invalid(format!("cannot be parsed: {why}"))),
        }
    }

    pub(super) fn schema_id(&self) -> Option<i32> {
        match self {
            PartEncoder::Schema(FoundSchema {
                name: SchemaName::Id(id),
                ..
            }) => Some(*id),
            PartEncoder::Schema(_) | PartEncoder::Base64 | PartEncoder::Json => None,
        }
    }

    /// May block if it has a schema.
    pub(super) fn encode(&self, part: RecordPart, json: &str) -> Result<Vec<u8>, GatewayError> {
        let encoded = match self {
            PartEncoder::Base64 => from_base64(json)
                .ok_or_else(|| Mismatch("expected a base64-encoded string".to_owned())),
            PartEncoder::Json => compact_json(json.as_bytes()).map(String::into_bytes),
            PartEncoder::Schema(found) => {
                encode_with_schema(found, JsonStyle::Standard, None, json, PRODUCED_BYTES_MAX)
            }
        };
        encoded.map_err(|why| {
            let code = match self {
                PartEncoder::Base64 | PartEncoder::Json => GatewayErrorCode::Unprocessable,
                PartEncoder::Schema(..) => GatewayErrorCode::Conversion,
            };
            code.because(format!("The {} cannot be converted: {why}", part.name()))
        })
    }
}

/// From a string of JSON.
pub(super) fn from_base64(json: &str) -> Option<Vec<u8>> {
    let text: String = serde_json::from_str(json).ok()?;
    STANDARD.decode(text).ok()
}
