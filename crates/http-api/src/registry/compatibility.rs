//! Whether a schema may follow the versions of a subject. May block.

use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryState, StoredSchema, SubjectName, SubjectVersion,
};
use ottla_schema::{CompatibilityPolicy, Schema, SchemaType};
use serde_json::json;

use super::call::{RegistryCall, shown};
use super::config::{
    DEFAULT_LEVEL, GROUP, LENIENT, LEVEL, POLICY, VALIDATE_FIELDS, VALIDATE_NEW_SCHEMAS, flag,
};
use super::contract::ContractMetadata;
use super::submitted::SubmittedSchema;
use crate::reply::{self, Answer};

/// The reasons repeat an old schema up to this size.
const OLD_SCHEMA_BYTES_MAX: usize = 32 << 10;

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
    let new = valid_as_new(submitted)?;
    if flag(&submitted.settings, VALIDATE_FIELDS) == Some(true) {
        let previous = versions
            .last()
            .map(|it| &**registry.schema_of(subject, *it));
        let messages = reserved_field_conflicts(new, &submitted.stored, previous);
        if !messages.is_empty() {
            return Ok(messages);
        }
    }
    let policy = match submitted.settings.get(POLICY) {
        Some(name) if name == LENIENT => CompatibilityPolicy::Lenient,
        _ => CompatibilityPolicy::Strict,
    };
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
        ContractMetadata::of(schema).properties.remove(property)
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
                    messages.extend(new.incompatibilities_under(policy, &old));
                }
                if direction != "BACKWARD" {
                    messages.extend(old.incompatibilities_under(policy, new));
                }
            }
        }
        if !messages.is_empty() {
            messages.push(format!("{{oldSchemaVersion: {version}}}"));
            if stored.text.len() <= OLD_SCHEMA_BYTES_MAX {
                messages.push(format!("{{oldSchema: '{}'}}", stored.text));
            }
            messages.push(format!("{{compatibility: '{level}'}}"));
            return Ok(messages);
        }
    }
    Ok(Vec::new())
}

/// The schema, if the subject's settings allow it as a new version.
pub(super) fn valid_as_new(submitted: &SubmittedSchema) -> Result<&Schema, RegistryError> {
    let (schema, settings) = (submitted.valid()?, &submitted.settings);
    if let Some(flaw) = submitted
        .flaw
        .as_ref()
        .filter(|_| flag(settings, VALIDATE_NEW_SCHEMAS) != Some(false))
    {
        return Err(RegistryError::invalid_schema(flaw));
    }
    if flag(settings, VALIDATE_FIELDS) == Some(true)
        && schema.schema_type() == SchemaType::Json
        && let Some(name) = schema
            .top_level_fields()
            .iter()
            .find(|it| it.starts_with("$$"))
    {
        let why = format!(
            "the name of the property '{}' must not start with $$",
            shown(name)
        );
        return Err(RegistryError::invalid_schema(why));
    }
    Ok(schema)
}

fn reserved_field_conflicts(
    new: &Schema,
    stored: &StoredSchema,
    previous: Option<&StoredSchema>,
) -> Vec<String> {
    const MESSAGES_MAX: usize = 20;
    let (own, before) = (
        ContractMetadata::of(stored),
        previous.map(ContractMetadata::of).unwrap_or_default(),
    );
    let (reserved, reserved_before) = (own.reserved_fields(), before.reserved_fields());
    let removed = reserved_before.difference(&reserved).map(|it| {
        format!(
            "The new schema no longer reserves the field '{}' in confluent:reserved.",
            shown(it)
        )
    });
    let used = new
        .top_level_fields()
        .into_iter()
        .filter(|it| reserved.contains(&**it));
    let used = used.map(|it| {
        format!(
            "The new schema has the field '{}', which confluent:reserved lists.",
            shown(&it)
        )
    });
    removed.chain(used).take(MESSAGES_MAX).collect()
}
