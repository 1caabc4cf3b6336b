//! Finds out from the registry whether two types are different events of one topic, so that a function keeps them apart.

use ottla_broker_state::schemas::subject_of;
use ottla_job_rules::function::codec::SchemaLookup;
use ottla_metadata::registry::{DEFAULT_CONTEXT, RegistryState, SubjectName};
use ottla_schema::{RecordPart, SchemaName};

/// They are if each has a subject of its own, as Confluent's strategies with record names give them, or if the topic's latest
/// schema has both in Avro unions.
pub(super) fn are_distinct_events(
    registry: &RegistryState,
    schemas: SchemaLookup<'_>,
    (topic, part): (&str, RecordPart),
    names: [&str; 2],
) -> bool {
    let has_subject = |name: &str| {
        let subject = SubjectName::parse(name, DEFAULT_CONTEXT);
        registry.live_versions(&subject).next().is_some()
    };
    if names
        .iter()
        .all(|it| has_subject(it) || has_subject(&format!("{topic}-{it}")))
    {
        return true;
    }
    let subject = subject_of(registry, topic, part);
    let latest = registry.live_versions(&subject).next_back();
    let latest = latest.and_then(|it| schemas(topic, part, SchemaName::Id(it.id)).ok());
    latest.is_some_and(|schema| {
        let branches = &schema.type_names().branches;
        names
            .iter()
            .all(|name| branches.iter().any(|it| it == name))
    })
}
