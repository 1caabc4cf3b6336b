//! Finds the schema that a key or a value refers to.

use ottla_metadata::registry::{DEFAULT_CONTEXT, RegistryState, SchemaKey, SubjectName};
use ottla_schema::{RecordPart, SchemaName};

use super::rights::SubjectRights;

/// The subject of this part of a topic's records, or the one that it is an alias of.
pub fn subject_of(registry: &RegistryState, topic: &str, part: RecordPart) -> SubjectName {
    let name = [topic, part.name()].join("-");
    registry.resolve_alias(SubjectName::parse(&name, DEFAULT_CONTEXT))
}

/// A schema looks as if it did not exist if the caller may not read it, or if the records of a mirror mean another one by its ID.
pub fn readable_schema_key(
    rights: SubjectRights<'_>,
    registry: &RegistryState,
    topic: &str,
    part: RecordPart,
    name: SchemaName,
) -> Option<SchemaKey> {
    let may_read = |key: &SchemaKey| rights.may_read_schema(registry, key);
    match name {
        SchemaName::Id(id) => {
            let key = key_of_id(registry, &subject_of(registry, topic, part), id);
            let image = rights.broker.metadata_cache.current();
            Some(key).filter(|it| image.is_schema_of(topic, it) && may_read(it))
        }
        SchemaName::Guid(guid) => registry
            .keys_with_guid(guid)
            .find(|it| may_read(it))
            .cloned(),
    }
}

/// Whether the schema that has this name in the topic `source` is a version of the subject of `target`, with the same name.
pub fn is_in_subject(
    registry: &RegistryState,
    (source, target): (&str, &str),
    part: RecordPart,
    name: SchemaName,
) -> bool {
    let subject = subject_of(registry, target, part);
    let is_version = |key: &SchemaKey| {
        let mut versions = registry.versions_with(key);
        versions.any(|it| *it.0 == subject && !it.1.is_deleted)
    };
    match name {
        SchemaName::Id(id) => is_version(&key_of_id(
            registry,
            &subject_of(registry, source, part),
            id,
        )),
        SchemaName::Guid(guid) => registry.keys_with_guid(guid).any(is_version),
    }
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
