//! The schemas of this broker's registry that one user may read, for decoding and encoding records.

use ottla_broker_state::schemas::{SubjectRights, readable_schema_key, subject_of};
use ottla_protocol::extensions::job_definition::job_source;
use ottla_record_formats::encode::PartEncoder;
use ottla_record_formats::key_encodings::{KEY_VERSIONS_MAX, KeyEncodingError, key_encodings};
use ottla_record_formats::{
    DataFormat, DecodeError, FoundSchema, RecordPart, SchemaName, SchemaSource,
};

pub(crate) struct ReadableSchemas<'a>(pub(crate) SubjectRights<'a>);

impl SchemaSource for ReadableSchemas<'_> {
    /// The metadata may be a moment behind: `catch_up_with_registry` helps then.
    fn find(
        &self,
        topic: &str,
        part: RecordPart,
        name: SchemaName,
    ) -> Result<FoundSchema, DecodeError> {
        let broker = self.0.broker;
        let image = broker.metadata_cache.current();
        let registry = image.registry();
        let key = readable_schema_key(self.0, registry, topic, part, name);
        let found = key.and_then(|key| Some((registry.schema(&key)?, key)));
        let (stored, key) = found.ok_or(DecodeError::UnknownSchema(name))?;
        let name = SchemaName::Id(key.id);
        match broker.schemas.parse_stored(registry, &key.context, stored) {
            Ok(schema) => Ok(FoundSchema { name, schema }),
            Err(why) => Err(DecodeError::UnreadableSchema(name, why.0)),
        }
    }
}

/// The latest schema of a topic's subject. May block.
pub(crate) fn latest_schema(
    rights: SubjectRights<'_>,
    (topic, part): (&str, RecordPart),
) -> Result<FoundSchema, String> {
    let image = rights.broker.metadata_cache.current();
    let subject = subject_of(image.registry(), topic, part);
    let latest = image
        .registry()
        .latest(&subject)
        .filter(|_| rights.shows(&subject));
    let latest =
        latest.ok_or_else(|| format!("the subject {topic}-{} has no schema", part.name()))?;
    let found = ReadableSchemas(rights).find(topic, part, SchemaName::Id(latest.id));
    found.map_err(|it| it.to_string())
}

/// Encodes a key or a value that a user has typed. The format `schema` means the latest one of the topic, and `message` names
/// another Protobuf message than its first. May block.
pub(crate) fn encode_text(
    rights: SubjectRights<'_>,
    place: (&str, RecordPart),
    (format, message): (DataFormat, Option<String>),
    text: &str,
) -> Result<Vec<u8>, String> {
    let encoder = if format == DataFormat::Schema {
        PartEncoder::Schema(latest_schema(rights, place)?, message)
    } else {
        PartEncoder::Format(format)
    };
    encoder.encode(text.as_bytes()).map(Vec::from)
}

/// Encodes a key that a user has typed. With the format `schema`, returns its [encodings](key_encodings) by all versions of the
/// topic's subject. May block.
pub(crate) fn encode_key(
    rights: SubjectRights<'_>,
    topic: &str,
    format: DataFormat,
    text: &str,
) -> Result<Vec<Vec<u8>>, KeyEncodingError> {
    let image = rights.broker.metadata_cache.current();
    // The target of a stateful function has the keys of its source.
    let source = image
        .state_owner(topic)
        .and_then(|it| job_source(image.group_configs(it)?));
    let topic = source.unwrap_or(topic);
    let subject = subject_of(image.registry(), topic, RecordPart::Key);
    let mut versions = Vec::from_iter(image.registry().versions(&subject).rev());
    if format != DataFormat::Schema || versions.is_empty() || !rights.shows(&subject) {
        let key = encode_text(rights, (topic, RecordPart::Key), (format, None), text);
        return key.map(|it| vec![it]).map_err(KeyEncodingError::Mismatch);
    } else if versions.len() > KEY_VERSIONS_MAX {
        return Err(KeyEncodingError::TooMany);
    }
    // The latest live version comes first.
    versions.sort_by_key(|it| it.is_deleted);
    let schemas = versions
        .into_iter()
        .map(|it| ReadableSchemas(rights).find(topic, RecordPart::Key, SchemaName::Id(it.id)));
    let schemas = schemas.collect::<Result<Vec<_>, _>>();
    key_encodings(
        &schemas.map_err(|it| KeyEncodingError::Mismatch(it.to_string()))?,
        None,
        text,
    )
}
