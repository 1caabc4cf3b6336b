//! Common parts of AlterConfigs and IncrementalAlterConfigs: the checks that any broker makes, and the request to the
//! metadata.
//!
//! Each resource gets its own result, in the order of the request. A broker's configuration can be changed only through
//! that broker, because only it can validate its settings.

use std::collections::BTreeMap;

use futures::future::Either;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::limits::ALTER_CONFIGS_TIMEOUT;
use ottla_config::CORDON_RULE;
use ottla_metadata::config::CORDONED_LOG_DIRS;
use ottla_metadata::image::{ConfigResourceId, ResourceType};
use ottla_metadata::operations::{AlterConfigs, ConfigAlteration, KeyChange, ResourceChange};
use ottla_protocol::ErrorCode;
use tokio::time::timeout;

use super::resource::{ConfigFailure, ConfigurableResource, check_broker};

/// A resource with the requested change.
pub(super) struct ResourceAlteration<T> {
    pub(super) kind: i8,
    pub(super) name: String,
    pub(super) change: Result<T, ConfigFailure>,
}

/// The result for a resource.
pub(super) type AlterationResult = Result<(), ConfigFailure>;

/// Rejects every resource that the request contains more than once.
pub(super) fn reject_duplicates<T>(wanted: &mut [ResourceAlteration<T>]) {
    let mut counts: BTreeMap<(i8, String), u32> = BTreeMap::new();
    for one in wanted.iter() {
        *counts.entry((one.kind, one.name.clone())).or_default() += 1;
    }
    for one in wanted {
        if counts[&(one.kind, one.name.clone())] > 1 {
            one.change = Err(ConfigFailure::invalid(
                "the resource appears more than once in the request",
            ));
        }
    }
}

/// Checks that the client may change a resource through this broker, and returns its kind.
pub(super) fn check_alterable(
    call: RequestContext<'_>,
    kind: i8,
    name: &str,
) -> Result<ConfigurableResource, ConfigFailure> {
    let Some(kind) = ConfigurableResource::from_code(kind) else {
        return Err(ConfigFailure::invalid(format!(
            "unknown resource type {kind}"
        )));
    };
    kind.authorize(call, Operation::AlterConfigs, name)?;
    let is_one_broker = match kind {
        ConfigurableResource::Broker => !name.is_empty(),
        ConfigurableResource::BrokerLogger => true,
        ConfigurableResource::Topic
        | ConfigurableResource::ClientMetrics
        | ConfigurableResource::Group => false,
    };
    if is_one_broker {
        check_broker(call, name)?;
    }
    Ok(kind)
}

/// The controller does not know a broker's paths.
fn check_cordon(
    call: RequestContext<'_>,
    broker: &str,
    change: &ConfigAlteration,
) -> Result<(), ConfigFailure> {
    let value = match change {
        ConfigAlteration::Replace(configs) => configs.get(CORDONED_LOG_DIRS),
        ConfigAlteration::Update(changes) => match changes.get(CORDONED_LOG_DIRS) {
            Some(KeyChange::Set(value) | KeyChange::Append(value)) => Some(value),
            Some(KeyChange::Subtract(_) | KeyChange::Delete) | None => None,
        },
    };
    match value {
        Some(_) if broker.is_empty() => Err(ConfigFailure::invalid(format!(
            "{CORDONED_LOG_DIRS} can only be set for a specific broker, not as a cluster-wide default"
        ))),
        Some(value) if !call.broker.config.can_cordon(value) => Err(ConfigFailure::invalid(
            format!("{CORDONED_LOG_DIRS} must be {CORDON_RULE}"),
        )),
        _ => Ok(()),
    }
}

/// Applies the changes that have not failed yet, and returns the results for all resources.
pub(super) fn apply_changes(
    call: RequestContext<'_>,
    wanted: Vec<ResourceAlteration<Option<ConfigAlteration>>>,
    validate_only: bool,
) -> impl Future<Output = Vec<AlterationResult>> + use<> {
    let mut outcomes = Vec::new();
    let mut positions = Vec::new();
    let mut resources = Vec::new();
    for (position, one) in wanted.into_iter().enumerate() {
        let kind = ResourceType::from_code(one.kind);
        let change = one.change.and_then(|change| {
            if let (Some(change), Some(ResourceType::Broker)) = (&change, kind) {
                check_cordon(call, &one.name, change)?;
            }
            Ok(change)
        });
        outcomes.push(match (change, kind) {
            (Ok(Some(change)), Some(kind)) => {
                let name = one.name;
                let resource = ConfigResourceId { kind, name };
                resources.push(ResourceChange { resource, change });
                positions.push(position);
                Ok(())
            }
            (Ok(_), _) => Ok(()),
            (Err(failure), _) => Err(failure),
        });
    }
    if resources.is_empty() {
        return Either::Left(std::future::ready(outcomes));
    }
    let broker = &call.broker;
    let altered = broker.metadata.alter_configs(AlterConfigs {
        resources,
        validate_only,
        broker: broker.node_id,
        defaults: broker.dynamic_config.topic_defaults(),
    });
    Either::Right(async move {
        let failed = match timeout(ALTER_CONFIGS_TIMEOUT, altered).await {
            Ok(Ok(decided)) => {
                for (position, result) in positions.into_iter().zip(decided) {
                    outcomes[position] = result.map_err(ConfigFailure::from);
                }
                return outcomes;
            }
            Ok(Err(code)) => code,
            Err(_elapsed) => ErrorCode::RequestTimedOut,
        };
        for position in positions {
            outcomes[position] = Err(failed.into());
        }
        outcomes
    })
}
