//! Shows a key or a value as JSON, with the schema that it names. Where that name is, [`validation`](super::validation) says.

use ottla_metadata::registry::{DEFAULT_CONTEXT, RegistryState, SchemaKey, SubjectName};
use ottla_protocol::records::RecordHeader;
use ottla_schema::{InvalidSchema, Mismatch, SchemaType};

use super::rights::SubjectRights;
use super::validation::SchemaName;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RecordPart {
    Key,
    Value,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RenderedPart {
    /// Without white space.
    pub json: String,
    pub schema: SchemaKey,
    pub schema_type: SchemaType,
}

#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum RenderError {
    #[error("the data has no schema ID")]
    NoSchema,
    /// The image may be a moment behind: `catch_up_with_registry` helps then.
    #[error(
        "the data uses {name}, but either that schema is not registered or you do not have permission to read \
         it"
    )]
    UnknownSchema { name: String },
    #[error("schema {id} cannot be read: {why}")]
    InvalidSchema { id: i32, why: InvalidSchema },
    #[error("the data cannot be decoded with schema {id}: {why}")]
    Mismatch { id: i32, why: Mismatch },
}

impl RecordPart {
    /// `key` or `value`.
    pub fn name(self) -> &'static str {
        match self {
            RecordPart::Key => "key",
            RecordPart::Value => "value",
        }
    }

    /// The subject of this part of a topic's records, or the one that it is an alias of.
    pub fn subject(self, registry: &RegistryState, topic: &str) -> SubjectName {
        let name = [topic, self.name()].join("-");
        registry.resolve_alias(SubjectName::parse(&name, DEFAULT_CONTEXT))
    }

    fn header(self) -> &'static [u8] {
        match self {
            RecordPart::Key => b"__key_schema_id",
            RecordPart::Value => b"__value_schema_id",
        }
    }
}

/// `bytes` are the key or the value. May block: call it within [`SchemaService::run`](super::SchemaService::run).
///
/// # Errors
/// Also for JSON of more than `json_bytes_max`. A schema that the caller may not read looks as if it did not exist.
pub fn render_record_part(
    rights: SubjectRights<'_>,
    topic: &str,
    part: RecordPart,
    headers: &[RecordHeader],
    bytes: &[u8],
    json_bytes_max: usize,
) -> Result<RenderedPart, RenderError> {
    let header = headers.iter().rfind(|it| it.key == part.header());
    let header = header.and_then(|it| it.value.as_deref());
    let (name, rest) = SchemaName::read(header.unwrap_or(bytes)).ok_or(RenderError::NoSchema)?;
    let unknown = || RenderError::UnknownSchema {
        name: name.to_string(),
    };
    let image = rights.broker.metadata_cache.current();
    let registry = image.registry();
    let key = match name {
        SchemaName::Id(id) => Some(key_of_id(registry, &part.subject(registry, topic), id))
            .filter(|key| rights.may_read_schema(registry, key)),
        SchemaName::Guid(guid) => registry
            .keys_with_guid(guid)
            .find(|key| rights.may_read_schema(registry, key))
            .cloned(),
    };
    let key = key.ok_or_else(unknown)?;
    let stored = registry.schema(&key).ok_or_else(unknown)?;
    let id = key.id;
    let schemas = &rights.broker.schemas;
    let schema = schemas
        .parse_stored(registry, &key.context, stored)
        .map_err(|why| RenderError::InvalidSchema { id, why })?;
    let json = match header {
        None => schema.render(rest, json_bytes_max),
        // Protobuf's message indexes are in the header then.
        Some(_) => schema.render(&[rest, bytes].concat(), json_bytes_max),
    };
    Ok(RenderedPart {
        json: json.map_err(|why| RenderError::Mismatch { id, why })?,
        schema_type: SchemaType::from_name(&stored.schema_type).ok_or_else(unknown)?,
        schema: key,
    })
}

/// Each context counts its own ids. That of the topic's subject comes first, then one with a subject of the same name.
fn key_of_id(registry: &RegistryState, subject: &SubjectName, id: i32) -> SchemaKey {
    let own = SchemaKey::new(subject.context(), id);
    if registry.schema(&own).is_some() {
        return own;
    }
    let mut others = registry.contexts().map(|it| SchemaKey::new(it, id));
    let found = others.find(|key| {
        let mut versions = registry.versions_with(key);
        versions.any(|it| it.0.name() == subject.name())
    });
    found.unwrap_or(own)
}
