//! Writes the records of `_schemas`. The order of a key's fields is Confluent's, because compaction compares bytes.

use std::sync::Arc;

use ottla_metadata::image::Configs;
use ottla_metadata::registry::{
    MODE, RegistryState, SchemaReference, StoredSchema, SubjectName, SubjectVersion,
};
use serde::Serialize;
use serde_json::Value;

use crate::registry::config::config_json;
use crate::registry::contract::stored_json;
use crate::reply::to_json;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct SchemasValue<'a> {
    subject: &'a str,
    version: i32,
    id: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_type: Option<&'a str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    references: &'a [SchemaReference],
    #[serde(skip_serializing_if = "Value::is_null")]
    metadata: Value,
    #[serde(skip_serializing_if = "Value::is_null")]
    rule_set: Value,
    schema: &'a str,
    deleted: bool,
}

/// By id, so that what is referred to comes first, as it did when it was registered.
pub fn export(
    registry: &RegistryState,
    is_included: &dyn Fn(&SubjectName) -> bool,
) -> impl Iterator<Item = String> + Send + use<> {
    let versions = registry
        .subjects()
        .filter(|it| is_included(it))
        .flat_map(|subject| {
            let versions = registry.versions(subject);
            versions.map(move |it| {
                (
                    subject.clone(),
                    it,
                    Arc::clone(registry.schema_of(subject, it)),
                )
            })
        });
    let mut versions: Vec<_> = versions.collect();
    versions.sort_by_key(|(_, version, _)| version.id);
    let settings: Vec<_> = registry
        .all_settings()
        .filter(|it| is_included(it.0))
        .map(|(a, b)| (a.clone(), Arc::clone(b)))
        .collect();
    let versions = versions
        .into_iter()
        .map(|(subject, version, schema)| version_line(&subject, version, &schema));
    versions.chain(
        settings
            .into_iter()
            .map(|(scope, settings)| setting_lines(&scope, &settings)),
    )
}

pub(super) fn version_line(
    subject: &SubjectName,
    version: SubjectVersion,
    schema: &StoredSchema,
) -> String {
    let value = to_json(&SchemasValue {
        subject: subject.as_str(),
        version: version.version,
        id: version.id,
        schema_type: Some(&*schema.schema_type).filter(|it| *it != "AVRO"),
        references: &schema.references,
        metadata: stored_json(schema.metadata.as_ref()),
        rule_set: stored_json(schema.rule_set.as_ref()),
        schema: &schema.text,
        deleted: version.is_deleted,
    });
    let (subject, version) = (to_json(subject), version.version);
    format!(
        "{{\"keytype\":\"SCHEMA\",\"subject\":{subject},\"version\":{version},\"magic\":1}}\t{value}\n"
    )
}

pub(super) fn setting_lines(scope: &SubjectName, settings: &Configs) -> String {
    let subject = Some(scope.as_str()).filter(|it| !it.is_empty());
    let mode = settings
        .get(MODE)
        .map(|mode| (MODE.to_owned(), Value::from(&**mode)));
    let records = [
        ("CONFIG", config_json(settings)),
        ("MODE", mode.into_iter().collect()),
    ];
    let lines = records
        .into_iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(keytype, mut value)| {
            value.extend(subject.map(|it| ("subject".to_owned(), Value::from(it))));
            let (subject, value) = (to_json(&subject), to_json(&value));
            format!("{{\"keytype\":\"{keytype}\",\"subject\":{subject},\"magic\":0}}\t{value}\n")
        });
    lines.collect()
}
