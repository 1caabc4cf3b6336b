//! `/config` and `/mode`, of the registry, a context or a subject.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_broker_state::schemas::SubjectOperation;
use ottla_metadata::image::Configs;
use ottla_metadata::operations::{AlterRegistrySettings, RegistryChange};
use ottla_metadata::registry::{
    ALIAS, MODE, RegistryError, RegistryErrorCode, RegistryMode, RegistryState, SubjectName,
};
use serde_json::{Map, Value, json};

use super::call::RegistryCall;
use super::config::{ConfigFields, DEFAULT_LEVEL, LEVEL, config_json};
use crate::reply::{self, Answer};

pub(super) fn config(call: &RegistryCall, registry: &RegistryState) -> Answer {
    let scope = call.scope();
    let Some(settings) =
        visible_settings(call, registry).filter(|it| it.keys().any(|name| name != MODE))
    else {
        let message =
            format!("Subject '{scope}' does not have subject-level compatibility configured");
        return Err(RegistryError::new(
            RegistryErrorCode::NoSubjectConfig,
            message,
        ));
    };
    reply::json(&config_json(&settings))
}

pub(super) async fn set_config(call: Arc<RegistryCall>) -> Answer {
    let scope = authorized_scope(&call)?;
    let fields = ConfigFields::read(call.json()?)?;
    let reject = |message: String| {
        Err(RegistryError::new(
            RegistryErrorCode::Unprocessable,
            message,
        ))
    };
    if let Some(name) = fields.unsupported.first() {
        return reject(format!("The setting {name} is not supported."));
    }
    if scope.name().is_empty() && fields.known.get(ALIAS).is_some_and(Option::is_some) {
        return reject(
            "An alias can be set only on a subject, not on a context or the whole registry.".into(),
        );
    }
    let set = fields
        .known
        .iter()
        .filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
    let mut echo = config_json(&set.collect());
    if let Some(level) = echo.remove(LEVEL) {
        echo.insert("compatibility".into(), level);
    }
    alter(&call, scope, fields.known).await?;
    reply::json(&echo)
}

pub(super) async fn delete_config(call: Arc<RegistryCall>) -> Answer {
    let scope = authorized_scope(&call)?;
    let own = call.image().registry().own_settings(&scope).cloned();
    let mut before = config_json(&own.unwrap_or_default());
    if before.is_empty() && !scope.as_str().is_empty() {
        return Err(RegistryError::subject_not_found(&scope));
    }
    let removed = before.keys().map(|name| (name.clone(), None)).collect();
    if scope.as_str().is_empty() {
        before.entry(LEVEL).or_insert(DEFAULT_LEVEL.into());
    }
    alter(&call, scope, removed).await?;
    reply::json(&before)
}

pub(super) fn mode(call: &RegistryCall, registry: &RegistryState) -> Answer {
    match visible_settings(call, registry).and_then(|mut it| it.remove(MODE)) {
        Some(mode) => reply::json(&json!({ MODE: mode })),
        None => Err(RegistryError::new(
            RegistryErrorCode::NoSubjectMode,
            format!(
                "Subject '{}' does not have subject-level mode configured",
                call.scope()
            ),
        )),
    }
}

pub(super) async fn set_mode(call: Arc<RegistryCall>) -> Answer {
    let scope = authorized_scope(&call)?;
    let body: Map<String, Value> = call.json()?;
    if body.get(MODE).is_some_and(|it| it.is_null() || it == "") {
        alter(&call, scope, [(MODE.into(), None)].into()).await?;
        return reply::json(&json!({}));
    }
    let mode = body
        .get(MODE)
        .and_then(Value::as_str)
        .and_then(RegistryMode::from_name);
    let mode = mode.filter(|mode| *mode != RegistryMode::Forward || scope.as_str().is_empty());
    let mode = mode.ok_or_else(|| {
        let message = "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT. FORWARD \
             is valid only for the whole registry.";
        RegistryError::new(RegistryErrorCode::InvalidMode, message)
    })?;
    alter(
        &call,
        scope,
        [(MODE.into(), Some(mode.name().into()))].into(),
    )
    .await?;
    reply::json(&json!({ MODE: mode.name() }))
}

pub(super) async fn delete_mode(call: Arc<RegistryCall>) -> Answer {
    let scope = authorized_scope(&call)?;
    let image = call.image();
    let own = image
        .registry()
        .own_settings(&scope)
        .and_then(|it| it.get(MODE));
    if own.is_none() && !scope.name().is_empty() {
        return Err(RegistryError::subject_not_found(&scope));
    }
    let before = json!({ MODE: own.map_or(image.registry().mode(&scope).name(), String::as_str) });
    alter(&call, scope, [(MODE.into(), None)].into()).await?;
    reply::json(&before)
}

/// The scope's own settings, or all that apply. A subject that the client may not read has none of its own.
fn visible_settings(call: &RegistryCall, registry: &RegistryState) -> Option<Configs> {
    let scope = call.scope();
    let is_readable =
        scope.name().is_empty() || call.rights().is_authorized(SubjectOperation::Read, &scope);
    if call.segment("subject").is_some()
        && !scope.as_str().is_empty()
        && !call.flag("defaultToGlobal")
    {
        return registry
            .own_settings(&scope)
            .filter(|_| is_readable)
            .map(|it| Configs::clone(it));
    }
    let scope = if is_readable {
        scope
    } else {
        SubjectName::of_context(scope.context())
    };
    let mut settings = registry.effective_settings(&scope);
    settings.entry(LEVEL.into()).or_insert(DEFAULT_LEVEL.into());
    Some(settings)
}

fn authorized_scope(call: &RegistryCall) -> Result<SubjectName, RegistryError> {
    let scope = call.scope();
    if scope.name().is_empty() {
        call.authorize_context(&scope)?
    } else {
        call.authorize(SubjectOperation::Configure, &scope)?
    }
    Ok(scope)
}

async fn alter(
    call: &RegistryCall,
    scope: SubjectName,
    changes: BTreeMap<String, Option<String>>,
) -> Result<(), RegistryError> {
    let alter = AlterRegistrySettings {
        scope: scope.clone(),
        is_forced: call.flag("force"),
        is_recursive: call.flag("recursive") && changes.get(MODE) == Some(&None),
        changes,
    };
    call.change_patiently(RegistryChange::Settings(alter), &scope)
        .await
        .map(drop)
}
