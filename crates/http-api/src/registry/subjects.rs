//! `/subjects`: reading and deleting.

use std::sync::Arc;

use ottla_broker_state::audit::Activity;
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::operations::{DeleteVersions, RegistryChange, RegistryOutcome};
use ottla_metadata::registry::{
    DEFAULT_CONTEXT, RegistryError, RegistryErrorCode, RegistryState, SubjectName, SubjectVersion,
};

use super::call::{RegistryCall, no_controller};
use super::contract::ContractMetadata;
use super::view::SchemaView;
use crate::reply::{Answer, REGISTRY_JSON, json, json_array, response};

/// As a prefix, it stands for all contexts.
const ANY_CONTEXT: &str = ":*:";

pub(super) fn list(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let subjects = selected(call, registry, ANY_CONTEXT);
    let listed = subjects.filter(|subject| call.lists(registry.latest(subject).is_none()));
    json_array(call.page(listed.cloned())?.into_iter())
}

/// The subjects with the request's `subjectPrefix` that its sender may read.
pub(super) fn selected<'a>(
    call: &'a RegistryCall,
    registry: &'a RegistryState,
    default_prefix: &'a str,
) -> impl Iterator<Item = &'a SubjectName> {
    let is_selected = selection(call, default_prefix);
    registry.subjects().filter(move |it| is_selected(it))
}

/// Tells whether a name has the request's `subjectPrefix`, and may be read. An empty prefix selects the default context.
pub(super) fn selection<'a>(
    call: &'a RegistryCall,
    default_prefix: &'a str,
) -> impl Fn(&SubjectName) -> bool + 'a {
    let default_prefix = if call.has_query("subjectPrefix") {
        ""
    } else {
        default_prefix
    };
    let prefix = call.query("subjectPrefix").unwrap_or(default_prefix);
    let in_any = prefix.strip_prefix(ANY_CONTEXT);
    let prefix = SubjectName::parse(in_any.unwrap_or(prefix), &call.context);
    let is_any_context = in_any.is_some() && call.context == DEFAULT_CONTEXT;
    move |subject| {
        (is_any_context || subject.context() == prefix.context())
            && subject.name().starts_with(prefix.name())
            && call.rights().shows(subject)
    }
}

pub(super) fn versions(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let versions = registry.versions(&call.readable_subject(registry)?);
    let has_signs = call.flag("deletedAsNegative");
    let listed = versions.filter(|it| has_signs || call.lists(it.is_deleted));
    json(&call.page(listed.map(|it| {
        if has_signs && it.is_deleted {
            -it.version
        } else {
            it.version
        }
    }))?)
}

pub(super) fn version(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let (subject, version) = call.version_in_any_context(registry)?;
    json(&view(call, registry, &subject, version)?)
}

pub(super) fn text(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let (subject, version) = call.version_in_any_context(registry)?;
    let view = view(call, registry, &subject, version)?;
    Ok(response(REGISTRY_JSON, view.text().to_owned()))
}

/// The newest version whose metadata has each `key` with its `value`.
pub(super) fn by_metadata(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let subject = call.readable_subject(registry)?;
    let has_all = |version: &SubjectVersion| {
        let properties = ContractMetadata::of(registry.schema_of(&subject, *version)).properties;
        let mut wanted = call.queries("key").zip(call.queries("value"));
        wanted.all(|(key, value)| properties.get(key).is_some_and(|own| own == value))
    };
    let found = registry
        .versions(&subject)
        .rfind(|it| call.lists(it.is_deleted) && has_all(it));
    let not_found = || RegistryError::new(RegistryErrorCode::SchemaNotFound, "Schema not found");
    json(&view(
        call,
        registry,
        &subject,
        found.ok_or_else(not_found)?,
    )?)
}

pub(super) fn referrers(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let (subject, version) = call.readable_version(registry)?;
    let referrers = registry.referrers(&subject, version.version).filter(|key| {
        let mut versions = registry.versions_with(key);
        versions.any(|(subject, it)| call.lists(it.is_deleted) && call.rights().shows(subject))
    });
    json(&call.page(referrers.map(|key| key.id))?)
}

/// A subject, or a version.
pub(super) async fn delete(call: Arc<RegistryCall>) -> Answer {
    let image = call.image();
    let (registry, is_permanent) = (image.registry(), call.flag("permanent"));
    let subject = call.subject(registry);
    call.authorize(SubjectOperation::Delete, &subject)?;
    let latest = || {
        if is_permanent {
            registry.versions(&subject).next_back()
        } else {
            registry.latest(&subject)
        }
    };
    let version = match call
        .segment("version")
        .map(|_| call.version_number())
        .transpose()?
    {
        Some(None) => Some(
            latest()
                .ok_or_else(|| RegistryError::subject_not_found(&subject))?
                .version,
        ),
        number => number.flatten(),
    };
    let change = RegistryChange::Delete(DeleteVersions {
        subject: subject.clone(),
        version,
        is_permanent,
    });
    match (
        call.change(change, Activity::Delete, &subject).await?,
        version,
    ) {
        (RegistryOutcome::Deleted(_), Some(version)) => json(&version),
        (RegistryOutcome::Deleted(versions), None) => json(&versions),
        _ => Err(no_controller()),
    }
}

fn view(
    call: &RegistryCall,
    registry: &RegistryState,
    subject: &SubjectName,
    version: SubjectVersion,
) -> Result<SchemaView, RegistryError> {
    SchemaView::of_version(registry, subject, version).formatted(call, registry, subject.context())
}
