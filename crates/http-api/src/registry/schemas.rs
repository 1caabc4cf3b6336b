//! `/schemas`. A client may read a schema if it may read a subject that has it.

use std::collections::BTreeMap;

use ottla_metadata::registry::{
    ALIAS, DEFAULT_CONTEXT, RegistryError, RegistryErrorCode, RegistryState, SchemaKey,
    SubjectName, SubjectVersion,
};
use ottla_schema::SchemaType;
use serde_json::json;

use super::call::{RegistryCall, shown};
use super::contract::{ContractRules, stored_json};
use super::subjects::selection;
use super::view::SchemaView;
use crate::reply::{self, Answer, REGISTRY_JSON, json_array, response};

pub(super) fn list(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let is_latest_only = call.flag("latestOnly");
    let is_selected = selection(call, "");
    // A selected alias also selects the subject that it stands for.
    let mut aliases = BTreeMap::<SubjectName, Vec<SubjectName>>::new();
    for (scope, settings) in registry.all_settings().filter(|_| call.flag("aliases")) {
        if settings.contains_key(ALIAS) && is_selected(scope) {
            aliases
                .entry(registry.resolve_alias(scope.clone()))
                .or_default()
                .push(scope.clone());
        }
    }
    let subjects = registry
        .subjects()
        .filter(|it| is_selected(it) || (aliases.contains_key(*it) && call.rights().shows(it)));
    let versions = subjects.flat_map(|subject| {
        let listed = || {
            registry
                .versions(subject)
                .filter(|it| call.lists(it.is_deleted))
        };
        let last = listed().next_back();
        let listed = listed().filter(move |it| !is_latest_only || Some(*it) == last);
        let aliases = aliases.get(subject);
        listed.map(move |it| {
            let mut view = SchemaView::of_version(registry, subject, it);
            view.aliases = aliases.cloned();
            view
        })
    });
    let versions = versions.filter(|view| {
        let rules = || stored_json::<ContractRules>(view.schema.rule_set.as_ref());
        call.query("ruleType").is_none_or(|it| rules().has_type(it))
    });
    json_array(call.page(versions)?.into_iter())
}

pub(super) fn types(_: &RegistryCall, _: &RegistryState) -> Answer {
    json_array(SchemaType::SUPPORTED.iter().map(|it| it.name()))
}

pub(super) fn by_id(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let key = key_of_id(call, registry)?;
    let mut view = view(call, registry, &key)?;
    view.max_id = call
        .flag("fetchMaxId")
        .then(|| registry.last_id(&key.context));
    reply::json(&view)
}

pub(super) fn text(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let view = view(call, registry, &key_of_id(call, registry)?)?;
    Ok(response(REGISTRY_JSON, view.text().to_owned()))
}

pub(super) fn subjects(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let mut subjects: Vec<_> = users(call, registry)?.map(|it| it.0.clone()).collect();
    subjects.dedup();
    json_array(call.page(subjects.into_iter())?.into_iter())
}

pub(super) fn versions(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let versions =
        call.page(users(call, registry)?.map(|(subject, it)| (subject.clone(), it.version)))?;
    json_array(
        versions
            .into_iter()
            .map(|(subject, version)| json!({"subject": subject, "version": version})),
    )
}

pub(super) fn by_guid(call: &RegistryCall, registry: &RegistryState) -> Answer {
    reply::json(&view(call, registry, keys_of_guid(call, registry)?[0])?)
}

pub(super) fn ids(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let keys = keys_of_guid(call, registry)?.into_iter();
    let ids: Vec<_> = keys
        .map(|key| json!({"context": &*key.context, "id": key.id}))
        .collect();
    reply::json(&ids)
}

fn view(
    call: &RegistryCall,
    registry: &RegistryState,
    key: &SchemaKey,
) -> Result<SchemaView, RegistryError> {
    let schema = registry
        .schema(key)
        .ok_or_else(|| not_found(&key.id.to_string()))?;
    let named = SubjectName::parse(call.query("subject").unwrap_or_default(), &call.context);
    let users = registry
        .versions_with(key)
        .filter(|it| call.rights().shows(it.0));
    let user = users.min_by_key(|(subject, it)| (subject.name() != named.name(), it.is_deleted));
    let mut view = SchemaView::new(schema);
    view.version = user.map(|(subject, version)| (subject.clone(), version));
    view.shows_id = false;
    view.formatted(call, registry, &key.context)
}

/// The versions that have the schema of the path, as far as they are listed.
fn users<'a>(
    call: &'a RegistryCall,
    registry: &'a RegistryState,
) -> Result<impl Iterator<Item = (&'a SubjectName, SubjectVersion)>, RegistryError> {
    let versions = registry.versions_with(&key_of_id(call, registry)?);
    Ok(versions.filter(|(subject, it)| call.lists(it.is_deleted) && call.rights().shows(subject)))
}

/// The query's `subject` has the context. If it names none, the id is also looked for under that name in other contexts.
fn key_of_id(call: &RegistryCall, registry: &RegistryState) -> Result<SchemaKey, RegistryError> {
    let text = call.segment("id").unwrap_or_default();
    let id = text.parse().map_err(|_| not_found(text))?;
    let subject = SubjectName::parse(call.query("subject").unwrap_or_default(), &call.context);
    let topic = subject.topic().map(str::to_owned);
    let is_meant = |key: &SchemaKey| {
        topic
            .as_ref()
            .is_none_or(|it| call.image().is_schema_of(it, key))
    };
    let subject = registry.resolve_alias(subject);
    let own = SchemaKey::new(subject.context(), id);
    let is_under_name = |key: &SchemaKey| {
        registry
            .versions_with(key)
            .any(|it| it.0.name() == subject.name())
    };
    let may_be_elsewhere = subject.context() == DEFAULT_CONTEXT && !subject.name().is_empty();
    let key = if may_be_elsewhere && !is_under_name(&own) {
        registry
            .contexts()
            .map(|it| SchemaKey::new(it, id))
            .find(is_under_name)
    } else {
        None
    };
    // An id that a subject of another context has must not hide the default context's from its readers.
    let mut keys = [own].into_iter().chain(key);
    keys.find(|key| is_meant(key) && call.rights().may_read_schema(registry, key))
        .ok_or_else(|| not_found(text))
}

/// At least one.
fn keys_of_guid<'a>(
    call: &RegistryCall,
    registry: &'a RegistryState,
) -> Result<Vec<&'a SchemaKey>, RegistryError> {
    let text = call.segment("guid").unwrap_or_default();
    let keys = registry.keys_with_guid(text.parse().map_err(|_| not_found(text))?);
    let keys: Vec<_> = keys
        .filter(|key| call.rights().may_read_schema(registry, key))
        .collect();
    Some(keys)
        .filter(|it| !it.is_empty())
        .ok_or_else(|| not_found(text))
}

fn not_found(id: &str) -> RegistryError {
    let message = format!("Schema {} not found", shown(id));
    RegistryError::new(RegistryErrorCode::SchemaNotFound, message)
}
