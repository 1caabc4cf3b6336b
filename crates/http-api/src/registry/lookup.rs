//! Finds the version of a subject that has a schema. May block.

use std::sync::Arc;

use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryState, StoredSchema, SubjectName, SubjectVersion,
};
use ottla_schema::{SchemaType, compact_json};

use super::call::RegistryCall;
use super::contract::ContractMetadata;
use super::submitted::SubmittedSchema;
use super::view::SchemaView;
use crate::reply::{Answer, json};

/// How many of the newest versions are parsed if no text is the same. They may have been stored without being normalized,
/// or by another registry that lays them out differently.
const REPARSED_VERSIONS_MAX: usize = 100;

/// `POST /subjects/{subject}`.
pub(super) fn look_up(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let subject = call.readable_subject(registry)?;
    let submitted = SubmittedSchema::read(call, registry, &subject)?;
    let found = find_version(call, registry, &subject, &submitted, call.flag("deleted"));
    if found.is_none() {
        submitted.valid()?;
    }
    let not_found = || RegistryError::new(RegistryErrorCode::SchemaNotFound, "Schema not found");
    let view = SchemaView::of_version(registry, &subject, found.ok_or_else(not_found)?);
    json(&view.formatted(call, registry, subject.context())?)
}

/// The newest one that has the schema.
pub(super) fn find_version(
    call: &RegistryCall,
    registry: &RegistryState,
    subject: &SubjectName,
    submitted: &SubmittedSchema,
    with_deleted: bool,
) -> Option<SubjectVersion> {
    let wanted = &submitted.stored;
    let candidates = || {
        let versions = registry.versions(subject).rev();
        versions
            .filter(|it| with_deleted || !it.is_deleted)
            .filter(|it| submitted.id.is_none_or(|id| id == it.id))
            .filter(|it| {
                submitted
                    .version
                    .is_none_or(|version| version == it.version)
            })
            .map(|it| (it, registry.schema_of(subject, it)))
            .filter(|(version, schema)| has_same_contract(*version, schema, submitted))
            .filter(|(_, schema)| {
                schema.schema_type == wanted.schema_type && has_same_references(schema, submitted)
            })
    };
    let same = candidates().find(|(_, schema)| schema.text == wanted.text);
    let found = same.or_else(|| {
        let identity = submitted
            .parsed
            .as_ref()
            .map(|it| it.identity(submitted.is_normalized));
        let has_same_meaning = |schema: &Arc<StoredSchema>| match &identity {
            Ok(identity) => {
                let parsed =
                    call.broker()
                        .schemas
                        .parse_stored(registry, subject.context(), schema);
                parsed.is_ok_and(|it| it.identity(submitted.is_normalized) == *identity)
            }
            Err(_) => without_layout(&schema.text) == without_layout(&wanted.text),
        };
        candidates()
            .take(REPARSED_VERSIONS_MAX)
            .find(|it| has_same_meaning(it.1))
    });
    found.map(|(version, _)| version)
}

/// For a text that cannot be parsed as a schema.
fn without_layout(text: &str) -> String {
    compact_json(text.as_bytes())
        .unwrap_or_else(|_| Vec::from_iter(text.split_whitespace()).join(" "))
}

fn has_same_references(schema: &StoredSchema, submitted: &SubmittedSchema) -> bool {
    let [own, wanted] = [schema, &submitted.stored].map(|it| {
        let mut references = it.references.clone();
        if submitted.is_normalized {
            references.sort();
            references.dedup();
        }
        references
    });
    // A generated Avro class has the types that it refers to written out.
    let may_be_inline = wanted.is_empty()
        && submitted.parsed.is_ok()
        && schema.schema_type == SchemaType::Avro.name();
    own == wanted || may_be_inline
}

fn has_same_contract(
    version: SubjectVersion,
    schema: &StoredSchema,
    submitted: &SubmittedSchema,
) -> bool {
    let (wanted, (has_metadata, has_rules)) = (&submitted.stored, submitted.has_contract);
    let metadata = |it| ContractMetadata::of(it).without_version();
    let has_its_number = |number| number == version.version || schema.metadata == wanted.metadata;
    submitted.version_in_metadata.is_none_or(has_its_number)
        && (!has_metadata || metadata(schema) == metadata(wanted))
        && (!has_rules || schema.rule_set == wanted.rule_set)
}
