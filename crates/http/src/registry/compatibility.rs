//! Whether a schema may follow the versions of a subject. May block.

use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryState, StoredSchema, SubjectName, SubjectVersion,
};
use serde_json::json;

use super::call::RegistryCall;
use super::config::{DEFAULT_LEVEL, GROUP, LEVEL};
use super::contract::{ContractMetadata, stored_json};
use super::submitted::SubmittedSchema;
use crate::reply::{self, Answer};

/// `POST /compatibility/subjects/{subject}/versions`, with or without a version.
pub(super) fn test(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let subject = call.subject(registry);
    call.authorize(SubjectOperation::Read, &subject)?;
    let number = call.segment("version").map(|_| call.version_number());
    let versions = match number.transpose()? {
        None => registry.live_versions(&subject).collect(),
        // The first schema of a subject fits.
        Some(None) => Vec::from_iter(registry.latest(&subject)),
        Some(Some(_)) => vec![call.readable_version(registry)?.1],
    };
    let submitted = SubmittedSchema::read(call, registry, &subject)?;
    let messages = incompatibilities(call, registry, &subject, &submitted, &versions)?;
    reply::json(&if call.flag("verbose") {
        json!({"is_compatible": messages.is_empty(), "messages": messages})
    } else {
        json!({"is_compatible": messages.is_empty()})
    })
}

/// Those with the newest of `versions` that has any, as far back as the subject's level looks.
///
/// # Errors
/// The schema is not valid as a new one, or the comparisons take too long.
pub(super) fn incompatibilities(
    call: &RegistryCall,
    registry: &RegistryState,
    subject: &SubjectName,
    submitted: &SubmittedSchema,
    versions: &[SubjectVersion],
) -> Result<Vec<String>, RegistryError> {
    if let Some(flaw) = &submitted.flaw {
        return Err(RegistryError::invalid_schema(flaw));
    }
    let level = submitted
        .settings
        .get(LEVEL)
        .map_or(DEFAULT_LEVEL, String::as_str);
    let (direction, depth) = match level.strip_suffix("_TRANSITIVE") {
        Some(direction) => (direction, usize::MAX),
        None => (level, usize::from(level != "NONE")),
    };
    let group_of = |schema: &StoredSchema| {
        let property = submitted.settings.get(GROUP)?;
        stored_json::<ContractMetadata>(schema.metadata.as_ref())
            .properties
            .remove(property)
    };
    let group = group_of(&submitted.stored);
    let earlier = versions
        .iter()
        .rev()
        .map(|it| (it.version, registry.schema_of(subject, *it)));
    for (version, stored) in earlier.filter(|(_, it)| group_of(it) == group).take(depth) {
        call.check_time(|| {
            let message = "The compatibility check timed out. Delete old versions of the subject \
                 and try again.";
            RegistryError::new(RegistryErrorCode::Timeout, message)
        })?;
        let mut messages = Vec::new();
        match call
            .broker()
            .schemas
            .parse_stored(registry, subject.context(), stored)
        {
            Err(why) => messages.push(format!("The old schema cannot be parsed: {why}")),
            Ok(old) => {
                if direction != "FORWARD" {
                    messages.extend(submitted.parsed.incompatibilities(&old));
                }
                if direction != "BACKWARD" {
                    messages.extend(old.incompatibilities(&submitted.parsed));
                }
            }
        }
        if !messages.is_empty() {
            messages.push(format!("{{oldSchemaVersion: {version}}}"));
            messages.push(format!("{{compatibility: '{level}'}}"));
            return Ok(messages);
        }
    }
    Ok(Vec::new())
}
