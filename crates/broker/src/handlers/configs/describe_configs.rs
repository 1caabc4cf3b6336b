//! DescribeConfigs: the settings of topics, groups and this broker, with the source of each value
//! and its documentation.

use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::Operation;
use ottla_broker_state::context::RequestContext;
use ottla_metadata::config::{ConfigValueSource, MetricsSubscription};
use ottla_metadata::image::{ConfigResourceId, Configs, ResourceType};
use ottla_metadata::topic_name::TopicName;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{TABLE_VIEW, WORKER_LOG};
use ottla_protocol::extensions::tenants::{STATUS, TOPIC_DEFAULTS};
use ottla_protocol::messages::describe_configs_request::DescribeConfigsResource;
use ottla_protocol::messages::describe_configs_response::DescribeConfigsResult;
use ottla_protocol::messages::{DescribeConfigsRequest, DescribedConfigs};

use super::entries::{self, ConfigEntries, EntryOptions};
use super::resource::{ConfigFailure, ConfigurableResource, check_broker};

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeConfigsRequest) -> Reply {
    let shown = EntryOptions {
        synonyms: request.include_synonyms,
        documentation: request.include_documentation,
    };
    let kinds: Option<Vec<ConfigurableResource>> = request
        .resources
        .iter()
        .map(|resource| ConfigurableResource::from_code(resource.resource_type))
        .collect();
    let Some(kinds) = kinds else {
        let failure = ConfigFailure::invalid("unexpected resource type");
        let results = request.resources.into_iter();
        let results = results.map(|one| result_of(one, Err(failure.clone())));
        return Access::open(Open::Rejection).now(DescribedConfigs::new(results, call.version()));
    };
    let resources = request.resources.into_iter().zip(kinds);
    let (access, resources) = call.authorize_each(resources, |(resource, kind)| {
        kind.authorize(call, Operation::DescribeConfigs, &resource.resource_name)
    });
    let results = resources.map(|((resource, kind), allowed)| {
        let name = &*resource.resource_name;
        let wants = |key: &str| {
            resource
                .configuration_keys
                .iter()
                .flatten()
                .any(|it| **it == *key)
        };
        let entries = allowed.and_then(|()| {
            let mut entries = describe(call, kind, name, shown)?;
            if wants(WORKER_LOG) && kind == ConfigurableResource::Group {
                entries.extend(super::jobs::log_entry(call, name)?);
            } else if kind == ConfigurableResource::Topic {
                entries.extend(super::growth::status_entry(call, &resource));
            }
            if wants(TABLE_VIEW) && kind == ConfigurableResource::Group {
                entries.extend(super::jobs::view_entry(call, name)?);
            }
            if wants(STATUS) && kind == ConfigurableResource::Tenant {
                entries.extend(super::tenants::status_entry(call, name));
            }
            if wants(TOPIC_DEFAULTS) && kind == ConfigurableResource::Topic {
                entries.extend(super::tenants::defaults_entry(call, name));
            }
            Ok(entries)
        });
        result_of(resource, entries)
    });
    access.now(DescribedConfigs::new(results, call.version()))
}

fn result_of(
    resource: DescribeConfigsResource,
    entries: Result<ConfigEntries, ConfigFailure>,
) -> DescribeConfigsResult {
    let keys = resource.configuration_keys.filter(|keys| !keys.is_empty());
    let result = DescribeConfigsResult::default()
        .with_resource_type(resource.resource_type)
        .with_resource_name(resource.resource_name);
    match entries {
        Ok(mut entries) => {
            if let Some(keys) = keys {
                entries.retain(|entry| keys.contains(&entry.name));
            }
            result.with_configs(entries)
        }
        Err(failure) => result
            .with_error_code(failure.code.code())
            .with_error_message(Some(failure.text())),
    }
}

fn describe(
    call: RequestContext<'_>,
    kind: ConfigurableResource,
    name: &str,
    shown: EntryOptions,
) -> Result<ConfigEntries, ConfigFailure> {
    match kind {
        ConfigurableResource::Topic => topic(call, name, shown),
        // An empty name stands for the default of all brokers.
        ConfigurableResource::Broker if name.is_empty() => Ok(entries::of_all_brokers(
            &of_resource(call, ResourceType::Broker, name),
            shown,
        )),
        ConfigurableResource::Broker => {
            check_broker(call, name)?;
            let defaults = call.broker.dynamic_config.topic_defaults();
            let mut keys = call.broker.config.describe();
            keys.retain(|key| !key.is_hidden());
            let own = of_resource(call, ResourceType::Broker, name);
            let all = of_resource(call, ResourceType::Broker, "");
            let dynamic = [
                (ConfigValueSource::DynamicBroker, &own),
                (ConfigValueSource::DynamicDefaultBroker, &all),
            ];
            let mut entries = entries::of_broker(keys, &defaults.configs, &dynamic, shown);
            entries.extend(entries::unneeded_settings(&dynamic, shown));
            let brokers = call.metadata_image().surviving_brokers().count();
            for (name, wanted) in [
                (
                    "default.replication.factor",
                    defaults.replication_factor_for(brokers),
                ),
                (
                    "offsets.topic.replication.factor",
                    call.broker.config.offsets_topic.replicas(brokers),
                ),
                (
                    "share.coordinator.state.topic.replication.factor",
                    call.broker
                        .config
                        .share_groups
                        .state_topic
                        .replicas(brokers),
                ),
                (
                    "transaction.state.log.replication.factor",
                    call.broker.config.transactions_topic.replicas(brokers),
                ),
            ] {
                entries::set_default(&mut entries, name, wanted);
            }
            entries::add_key_stores(&mut entries, &own, shown);
            entries.extend(entries::unknown_settings(&dynamic, shown));
            Ok(entries)
        }
        ConfigurableResource::BrokerLogger => {
            if name.is_empty() {
                return Err(ConfigFailure::invalid("the broker ID must not be empty"));
            }
            check_broker(call, name)?;
            Ok(entries::of_loggers(call.broker.loggers.describe()))
        }
        ConfigurableResource::ClientMetrics => {
            if name.is_empty() {
                return Err(ConfigFailure::invalid(
                    "the client metrics subscription name must not be empty",
                ));
            }
            let configs = of_resource(call, ResourceType::ClientMetrics, name);
            Ok(entries::of_resource(
                MetricsSubscription::describe(&configs),
                shown,
            ))
        }
        ConfigurableResource::Tenant => Ok(super::tenants::entries(call, name)),
        ConfigurableResource::Link => Ok(super::links::entries(call, name)),
        ConfigurableResource::Group => {
            if name.is_empty() {
                return Err(ConfigFailure::invalid("the group ID must not be empty"));
            }
            let configs = of_resource(call, ResourceType::Group, name);
            let defaults = call.broker.dynamic_config.topic_defaults();
            let mut all = entries::of_resource(defaults.groups.describe(&configs), shown);
            all.extend(super::jobs::status_entries(call, name, &configs));
            Ok(all)
        }
    }
}

fn topic(
    call: RequestContext<'_>,
    name: &str,
    shown: EntryOptions,
) -> Result<ConfigEntries, ConfigFailure> {
    TopicName::parse(name).map_err(|error| {
        ConfigFailure::with_message(ErrorCode::InvalidTopicException, error.to_string())
    })?;
    let image = call.metadata_image();
    let topic = image
        .topic(name)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let defaults = call.broker.dynamic_config.topic_defaults();
    Ok(entries::of_resource(
        defaults.configs.describe(&topic.configs),
        shown,
    ))
}

/// The overrides of a resource; empty if there are none.
fn of_resource(call: RequestContext<'_>, kind: ResourceType, name: &str) -> Configs {
    let name = name.to_owned();
    let image = call.metadata_image();
    let configs = image.config(&ConfigResourceId { kind, name });
    configs
        .map(|configs| (**configs).clone())
        .unwrap_or_default()
}
