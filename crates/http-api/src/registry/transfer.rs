//! `/_schemas`: the whole registry as the records of that topic, for `ottla schema export` and `import`.

use std::sync::Arc;

use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::operations::{RegistryChange, RegistryOutcome};
use ottla_metadata::registry::{RegistryError, RegistryErrorCode, RegistryState, SubjectName};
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
    call.authorize_in_cluster(Operation::AlterConfigs)?;
    let (import, ignored) = call
        .on_thread(|call, _| {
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
