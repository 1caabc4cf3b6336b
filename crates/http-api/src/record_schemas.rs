//! The schemas of this broker's registry that one user may read, for decoding records.

use ottla_broker_state::schemas::{SubjectRights, readable_schema_key};
use ottla_record_formats::{DecodeError, FoundSchema, RecordPart, SchemaName, SchemaSource};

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
