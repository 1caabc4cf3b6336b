//! IncrementalAlterConfigs: changes single keys of configurations, and log levels.

use std::collections::{BTreeMap, BTreeSet};

use ottla_broker_state::access::Reply;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::loggers::{LevelChange, LogLevel, Loggers, ROOT};
use ottla_metadata::operations::{ConfigAlteration, KeyChange};
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::incremental_alter_configs_request::AlterableConfig;
use ottla_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use ottla_protocol::messages::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, StrBytes,
};

use super::alteration::{
    AlterationResult, ResourceAlteration, apply_changes, check_alterable, reject_duplicates,
};
use super::resource::{ConfigFailure, ConfigurableResource};

type Changes = BTreeMap<String, KeyChange>;

pub(crate) fn handle(call: RequestContext<'_>, request: IncrementalAlterConfigsRequest) -> Reply {
    let validate_only = request.validate_only;
    let mut names = Vec::with_capacity(request.resources.len());
    let mut wanted = Vec::with_capacity(request.resources.len());
    for resource in request.resources {
        wanted.push(ResourceAlteration {
            kind: resource.resource_type,
            name: resource.resource_name.to_string(),
            change: changes(resource.configs),
        });
        names.push((resource.resource_type, resource.resource_name));
    }
    reject_duplicates(&mut wanted);
    let (access, wanted) =
        call.authorize_each(wanted, |one| check_alterable(call, one.kind, &one.name));
    let wanted = wanted.map(|(one, checked)| {
        let ResourceAlteration { kind, name, change } = one;
        let change = change.and_then(|changes| {
            let resource = checked?;
            apply_levels(call, resource, changes, validate_only)
        });
        ResourceAlteration { kind, name, change }
    });
    let outcomes = apply_changes(call, wanted.collect(), validate_only);
    access.later(async move {
        let responses = names.into_iter().zip(outcomes.await);
        let responses = responses.map(|((kind, name), outcome)| response(kind, name, outcome));
        IncrementalAlterConfigsResponse::default().with_responses(responses.collect())
    })
}

fn changes(configs: Vec<AlterableConfig>) -> Result<Changes, ConfigFailure> {
    let names: BTreeSet<&str> = configs.iter().map(|config| &*config.name).collect();
    if names.len() < configs.len() {
        return Err(ConfigFailure::invalid(
            "the request has duplicate config keys",
        ));
    }
    let mut changes = Changes::new();
    for config in configs {
        let name = config.name.to_string();
        let change = key_change(config.config_operation, config.value.as_deref())
            .map_err(|reason| ConfigFailure::invalid(format!("{name}: {reason}")))?;
        changes.insert(name, change);
    }
    Ok(changes)
}

fn key_change(operation: i8, value: Option<&str>) -> Result<KeyChange, String> {
    const DELETE: i8 = 1;
    if operation == DELETE {
        return Ok(KeyChange::Delete);
    }
    let value = value.ok_or("the value cannot be null")?.to_owned();
    match operation {
        0 => Ok(KeyChange::Set(value)),
        2 => Ok(KeyChange::Append(value)),
        3 => Ok(KeyChange::Subtract(value)),
        unknown => Err(format!("unknown operation {unknown}")),
    }
}

/// Changes log levels immediately; returns the change that has to go to the metadata, if any.
fn apply_levels(
    call: RequestContext<'_>,
    resource: ConfigurableResource,
    changes: Changes,
    validate_only: bool,
) -> Result<Option<ConfigAlteration>, ConfigFailure> {
    match resource {
        ConfigurableResource::Topic
        | ConfigurableResource::Broker
        | ConfigurableResource::ClientMetrics
        | ConfigurableResource::Link
        | ConfigurableResource::Tenant
        | ConfigurableResource::Group => Ok(Some(ConfigAlteration::Update(changes))),
        ConfigurableResource::BrokerLogger => {
            let loggers = &call.broker.loggers;
            let changes = level_changes(loggers, changes)?;
            if !validate_only {
                let changed = loggers.change(&changes);
                changed.map_err(|why| {
                    ConfigFailure::with_message(ErrorCode::UnknownServerError, why)
                })?;
                let changes = changes
                    .iter()
                    .map(|(logger, change)| format!("{logger} {change}"));
                let changes = changes.collect::<Vec<_>>().join(", ");
                tracing::warn!("Log levels changed: {changes}");
            }
            Ok(None)
        }
    }
}

fn level_changes(
    loggers: &Loggers,
    changes: Changes,
) -> Result<BTreeMap<String, LevelChange>, ConfigFailure> {
    let changes = changes.into_iter().map(|(name, change)| {
        let change = level_change(loggers, &name, change)?;
        Ok((name, change))
    });
    changes.collect()
}

fn level_change(
    loggers: &Loggers,
    name: &str,
    change: KeyChange,
) -> Result<LevelChange, ConfigFailure> {
    let is_list_change = matches!(change, KeyChange::Append(_) | KeyChange::Subtract(_));
    if is_list_change {
        return Err(ConfigFailure::invalid(
            "APPEND and SUBTRACT are not supported for log levels",
        ));
    }
    let rejected = |why| Err(ConfigFailure::with_message(ErrorCode::InvalidConfig, why));
    if !loggers.exists(name) {
        return rejected(format!("logger {name} does not exist"));
    }
    match change {
        KeyChange::Set(level) => match LogLevel::parse(&level) {
            Some(level) => Ok(LevelChange::Set(level)),
            None => rejected(format!(
                "invalid level {level} for logger {name}: valid levels are DEBUG, ERROR, FATAL, INFO, TRACE, \
                 WARN"
            )),
        },
        _ if name == ROOT => Err(ConfigFailure::invalid(
            "the level of the root logger cannot be removed",
        )),
        _ => Ok(LevelChange::Unset),
    }
}

fn response(kind: i8, name: StrBytes, outcome: AlterationResult) -> AlterConfigsResourceResponse {
    let response = AlterConfigsResourceResponse::default()
        .with_resource_type(kind)
        .with_resource_name(name);
    match outcome {
        Ok(()) => response.with_error_message(None),
        Err(failure) => response
            .with_error_code(failure.code.code())
            .with_error_message(Some(failure.text())),
    }
}
