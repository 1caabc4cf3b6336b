//! `/_schemas`: the whole registry as the records of that topic, for `ottla schema export` and `import`.

use std::sync::Arc;

use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::operations::{ImportedVersion, RegistryChange, RegistryOutcome};
use ottla_metadata::registry::{
    RegistryError, RegistryErrorCode, RegistryState, SchemaKey, SubjectName,
};
use serde_json::json;

use super::call::{RegistryCall, check_elements, no_controller};
use super::submitted::check_size;
use crate::reply::{self, Answer, response, streamed};
use crate::schemas_topic::{self, SchemasTopic};

/// An export is complete or rejected: a part would be taken for the whole. With `owned=true`, it is that of the caller's tenants.
pub(super) fn export(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let is_partial = call.flag("owned");
    if !is_partial {
        call.authorize_in_cluster(Operation::DescribeConfigs)?;
    }
    let is_included = |it: &SubjectName| !is_partial || call.rights().administers(it);
    let scopes = registry
        .all_settings()
        .map(|it| it.0)
        .filter(|it| !it.name().is_empty());
    if !registry
        .subjects()
        .chain(scopes)
        .all(|it| !is_included(it) || call.rights().shows(it))
    {
        let message = "Exporting the registry requires permission to read all subjects.";
        return Err(RegistryError::new(RegistryErrorCode::Denied, message));
    }
    let lines = streamed(schemas_topic::export(registry, &is_included));
    Ok(response("text/plain; charset=utf-8", lines))
}

pub(super) async fn import(call: Arc<RegistryCall>) -> Answer {
    // The admin of a tenant may add versions of schemas that it can read, which takes no new ID.
    let is_operator = call
        .rights()
        .is_authorized_in_cluster(Operation::AlterConfigs);
    if !call.rights().is_tenant_admin() {
        call.authorize_in_cluster(Operation::AlterConfigs)?;
    }
    let (import, ignored) = call
        .on_thread(move |call, registry| {
            let unreadable =
                |why: String| RegistryError::new(RegistryErrorCode::Unprocessable, why);
            let text = std::str::from_utf8(call.body())
                .map_err(|_| unreadable("The request body is not valid UTF-8.".into()))?;
            text.lines()
                .try_for_each(|line| check_elements(line.as_bytes()))?;
            let topic = SchemasTopic::read(text).map_err(unreadable)?;
            let ignored = topic.ignored().clone();
            let mut import = topic.into_import();
            import.is_dry_run = call.flag("dryRun");
            let is_known = |it: &ImportedVersion| {
                let key = SchemaKey {
                    context: it.subject.context().into(),
                    id: it.version.id,
                };
                let mut users = registry.versions_with(&key);
                users.any(|(subject, _)| {
                    call.rights().is_authorized(SubjectOperation::Read, subject)
                }) && call
                    .rights()
                    .is_authorized(SubjectOperation::Configure, &it.subject)
            };
            let only_adds_versions = import.settings.is_empty()
                && import.removed_versions.is_empty()
                && import.removed_settings.is_empty()
                && import.versions.iter().all(is_known);
            if !is_operator && !only_adds_versions {
                call.authorize_in_cluster(Operation::AlterConfigs)?;
            }
            for imported in &import.versions {
                call.authorize(SubjectOperation::Register, &imported.subject)?;
                check_size(call, &imported.schema)?;
            }
            for (scope, _) in import.settings.iter().filter(|it| !it.0.name().is_empty()) {
                call.authorize(SubjectOperation::Configure, scope)?;
            }
            Ok((import, ignored))
        })
        .await?;
    let count = import.versions.len() + import.settings.len();
    match call
        .change_patiently(RegistryChange::Import(import), &SubjectName::default())
        .await?
    {
        RegistryOutcome::Imported(changed) => reply::json(
            &json!({"imported": changed, "unchanged": count - changed, "ignored": ignored}),
        ),
        _ => Err(no_controller()),
    }
}
