//! Common parts of AlterConfigs and IncrementalAlterConfigs: the checks that any broker makes, and the request to the
//! metadata.
//!
//! Each resource gets its own result, in the order of the request. A broker's configuration can be changed only through
//! that broker, because only it can validate its settings.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::Either;
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::limits::ALTER_CONFIGS_TIMEOUT;
use ottla_config::{CORDON_RULE, Config};
use ottla_metadata::config::CORDONED_LOG_DIRS;
use ottla_metadata::image::{ConfigResourceId, Configs, ResourceType};
use ottla_metadata::operations::{AlterConfigs, ConfigAlteration, KeyChange, ResourceChange};
use ottla_protocol::ErrorCode;
use tokio::time::timeout;

use super::resource::{ConfigFailure, ConfigurableResource, check_broker};
use super::{jobs, key_stores, links, restoring, tenants};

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
        | ConfigurableResource::Link
        | ConfigurableResource::Tenant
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
    let mut changes = Vec::new();
    for (position, one) in wanted.into_iter().enumerate() {
        let kind = ResourceType::from_code(one.kind);
        let name = one.name;
        outcomes.push(one.change.and_then(|change| {
            let (Some(mut change), Some(kind)) = (change, kind) else {
                return Ok(());
            };
            let mut key_stores = None;
            if kind == ResourceType::Broker {
                check_cordon(call, &name, &change)?;
                key_stores = key_stores::changed_config(call, &name, &change)?.map(Box::new);
            }
            if kind == ResourceType::Link {
                links::check_listeners(call, &name, &change)?;
            }
            if kind == ResourceType::Tenant {
                tenants::check_change(call, &change)?;
            }
            let mut must_be_empty = false;
            if kind == ResourceType::Topic {
                must_be_empty = restoring::lifts_bounds(call, &name, &change);
                if let ConfigAlteration::Update(changes) = &change {
                    links::authorize_mirror(call, changes.keys())?;
                }
                jobs::settle_topic(call, &name, &mut change)?;
            }
            let mut job = None;
            if kind == ResourceType::Group {
                tenants::authorize_dead_letters(call, &name, &change)?;
                job = jobs::settle_group(call, &name, &mut change)?;
            }
            let resource = ConfigResourceId { kind, name };
            changes.push(PendingChange {
                position,
                change: ResourceChange { resource, change },
                key_stores,
                job,
                must_be_empty,
            });
            Ok(())
        }));
    }
    if changes.is_empty() {
        return Either::Left(std::future::ready(outcomes));
    }
    let broker = Arc::clone(call.broker);
    // Unless key stores, jobs or records have to be checked first, changes reach the controller in the order of their requests.
    let storing = if changes
        .iter()
        .all(|it| it.key_stores.is_none() && it.job.is_none() && !it.must_be_empty)
    {
        Either::Left(store(&broker, changes, outcomes, validate_only))
    } else {
        Either::Right(async move {
            let changes = check_locally(&broker, changes, &mut outcomes, validate_only).await;
            store(&broker, changes, outcomes, validate_only).await
        })
    };
    Either::Right(storing)
}

/// A change that has passed the checks that need no waiting.
struct PendingChange {
    /// Of its resource in the request.
    position: usize,
    change: ResourceChange,
    /// This broker's next configuration, if the change concerns key stores.
    key_stores: Option<Box<Config>>,
    /// The next configs of a function or a push subscription, if the change concerns its definition.
    job: Option<Configs>,
    /// The change is allowed only for a topic that has never had a record.
    must_be_empty: bool,
}

/// Returns the changes whose key stores, jobs and topics are usable, and records why the others fail.
async fn check_locally(
    broker: &BrokerContext,
    changes: Vec<PendingChange>,
    outcomes: &mut [AlterationResult],
    validate_only: bool,
) -> Vec<PendingChange> {
    let mut usable = Vec::new();
    for mut pending in changes {
        if let Some(config) = pending.key_stores.take() {
            let checking = broker
                .dynamic_config
                .check_key_stores(*config, !validate_only);
            outcomes[pending.position] =
                match timeout(ALTER_CONFIGS_TIMEOUT, Box::pin(checking)).await {
                    Ok(checked) => checked.map_err(ConfigFailure::invalid),
                    Err(_elapsed) => Err(ErrorCode::RequestTimedOut.into()),
                };
        }
        if let (Some(configs), Some(check)) = (
            pending.job.take(),
            broker.statuses.jobs.definition_check.get(),
        ) {
            let checking = check(pending.change.resource.name.clone(), configs);
            outcomes[pending.position] = match timeout(ALTER_CONFIGS_TIMEOUT, checking).await {
                Ok(checked) => checked
                    .map_err(|why| ConfigFailure::with_message(ErrorCode::InvalidConfig, why)),
                Err(_elapsed) => Err(ErrorCode::RequestTimedOut.into()),
            };
        }
        if pending.must_be_empty {
            let checking = restoring::check_empty(broker, &pending.change.resource.name);
            outcomes[pending.position] = timeout(ALTER_CONFIGS_TIMEOUT, checking)
                .await
                .unwrap_or_else(|_| Err(ErrorCode::RequestTimedOut.into()));
        }
        if outcomes[pending.position].is_ok() {
            usable.push(pending);
        }
    }
    usable
}

fn store(
    broker: &BrokerContext,
    changes: Vec<PendingChange>,
    mut outcomes: Vec<AlterationResult>,
    validate_only: bool,
) -> impl Future<Output = Vec<AlterationResult>> + use<> {
    let changes = changes.into_iter().map(|it| (it.position, it.change));
    let (positions, resources): (Vec<_>, Vec<_>) = changes.unzip();
    let altered = broker.metadata.for_request().alter_configs(AlterConfigs {
        resources,
        validate_only,
        broker: broker.node_id,
        defaults: broker.dynamic_config.topic_defaults(),
    });
    async move {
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
    }
}
