//! Reading and changing configs of topics, brokers, groups, log levels and subscriptions to client metrics.

use std::fmt;

use futures::StreamExt;
use ottla_protocol::messages::describe_configs_request::DescribeConfigsResource;
use ottla_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use ottla_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use ottla_protocol::messages::{
    DescribeConfigsRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest,
};
use ottla_protocol::{ErrorCode, NodeId};

use super::Admin;
use super::authorization::check;
use crate::error::ClientError;
use crate::limits::CONFIGS_IN_FLIGHT_MAX;
use crate::wire::{StrBytes, str_bytes};

/// A resource that has configs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ConfigResource {
    Topic(String),
    Broker(NodeId),
    /// The cluster-wide default of all brokers.
    AllBrokers,
    BrokerLogger(NodeId),
    Group(String),
    /// A subscription to metrics of clients (KIP-714).
    ClientMetrics(String),
    /// Only Ottla has links.
    Link(String),
    /// Only Ottla has tenants.
    Tenant(String),
}

impl ConfigResource {
    /// Kafka's number for the resource type, and the resource's name.
    fn kind_and_name(&self) -> (i8, String) {
        match self {
            ConfigResource::Topic(name) => (2, name.clone()),
            ConfigResource::Broker(id) => (4, id.to_string()),
            ConfigResource::AllBrokers => (4, String::new()),
            ConfigResource::BrokerLogger(id) => (8, id.to_string()),
            ConfigResource::ClientMetrics(name) => (16, name.clone()),
            ConfigResource::Group(name) => (32, name.clone()),
            ConfigResource::Link(name) => (
                ottla_protocol::extensions::links::LINK_RESOURCE,
                name.clone(),
            ),
            ConfigResource::Tenant(name) => (
                ottla_protocol::extensions::tenants::TENANT_RESOURCE,
                name.clone(),
            ),
        }
    }

    /// The broker that has to answer, if not any broker can.
    fn broker(&self) -> Option<NodeId> {
        match self {
            ConfigResource::Broker(id) | ConfigResource::BrokerLogger(id) => Some(*id),
            ConfigResource::Topic(_)
            | ConfigResource::AllBrokers
            | ConfigResource::Group(_)
            | ConfigResource::Link(_)
            | ConfigResource::Tenant(_)
            | ConfigResource::ClientMetrics(_) => None,
        }
    }
}

impl fmt::Display for ConfigResource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigResource::Topic(name) => write!(formatter, "topic {name}"),
            ConfigResource::Broker(id) => write!(formatter, "broker {id}"),
            ConfigResource::AllBrokers => formatter.write_str("all brokers"),
            ConfigResource::BrokerLogger(id) => write!(formatter, "the loggers of broker {id}"),
            ConfigResource::Group(name) => write!(formatter, "group {name}"),
            ConfigResource::Link(name) => write!(formatter, "link {name}"),
            ConfigResource::Tenant(name) => write!(formatter, "tenant {name}"),
            ConfigResource::ClientMetrics(name) => write!(formatter, "subscription {name}"),
        }
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AlterConfigOp {
    pub name: String,
    pub operation: ConfigOperation,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ConfigOperation {
    Set(String),
    /// Removes the setting, so that the default applies.
    Unset,
    /// Adds these comma-separated values to a list.
    Append(String),
    /// Removes these comma-separated values from a list.
    Subtract(String),
}

impl AlterConfigOp {
    /// Sets a config, or removes it.
    pub fn new(name: &str, value: Option<&str>) -> AlterConfigOp {
        let operation = value.map_or(ConfigOperation::Unset, |it| {
            ConfigOperation::Set(it.to_owned())
        });
        AlterConfigOp {
            name: name.to_owned(),
            operation,
        }
    }

    pub(super) fn alterable(&self) -> AlterableConfig {
        let (number, value) = match &self.operation {
            ConfigOperation::Set(value) => (0, Some(value)),
            ConfigOperation::Unset => (1, None),
            ConfigOperation::Append(value) => (2, Some(value)),
            ConfigOperation::Subtract(value) => (3, Some(value)),
        };
        AlterableConfig::default()
            .with_name(str_bytes(&self.name))
            .with_config_operation(number)
            .with_value(value.map(|value| str_bytes(value)))
    }
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConfigEntry {
    pub name: String,
    /// `None` if it has no value or is sensitive.
    pub value: Option<String>,
    pub source: ConfigSource,
    pub is_read_only: bool,
    pub is_sensitive: bool,
    /// The values from all sources, the effective one first; empty unless requested.
    pub synonyms: Vec<ConfigSynonym>,
    /// `None` unless requested.
    pub documentation: Option<String>,
}

/// A config's name and value at one source.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConfigSynonym {
    pub name: String,
    pub value: Option<String>,
    pub source: ConfigSource,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ConfigSource {
    Topic,
    /// Dynamic config of this broker.
    DynamicBroker,
    /// Dynamic default of all brokers.
    DynamicBrokerDefault,
    /// Static broker config, read at startup.
    StaticBroker,
    Default,
    /// Dynamic log level.
    BrokerLogger,
    Group,
    ClientMetrics,
    /// Any other source, by Kafka's number.
    Other(i8),
}

impl ConfigSource {
    /// The name that Kafka's tools print.
    pub fn kafka_name(self) -> &'static str {
        match self {
            ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
            ConfigSource::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
            ConfigSource::DynamicBrokerDefault => "DYNAMIC_DEFAULT_BROKER_CONFIG",
            ConfigSource::StaticBroker => "STATIC_BROKER_CONFIG",
            ConfigSource::Default => "DEFAULT_CONFIG",
            ConfigSource::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
            ConfigSource::Group => "DYNAMIC_GROUP_CONFIG",
            ConfigSource::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
            ConfigSource::Other(_) => "UNKNOWN",
        }
    }
}

impl From<i8> for ConfigSource {
    fn from(number: i8) -> Self {
        match number {
            1 => ConfigSource::Topic,
            2 => ConfigSource::DynamicBroker,
            3 => ConfigSource::DynamicBrokerDefault,
            4 => ConfigSource::StaticBroker,
            5 => ConfigSource::Default,
            6 => ConfigSource::BrokerLogger,
            7 => ConfigSource::ClientMetrics,
            8 => ConfigSource::Group,
            other => ConfigSource::Other(other),
        }
    }
}

impl Admin<'_> {
    /// Describes all configs of a resource, sorted by name; `synonyms` requests the values from all sources.
    pub async fn describe_configs(
        &self,
        resource: &ConfigResource,
        synonyms: bool,
    ) -> Result<Vec<ConfigEntry>, ClientError> {
        self.describe_configs_on(resource.broker(), resource, synonyms)
            .await
    }

    pub(super) async fn describe_configs_on(
        &self,
        broker: Option<NodeId>,
        resource: &ConfigResource,
        synonyms: bool,
    ) -> Result<Vec<ConfigEntry>, ClientError> {
        self.describe_named_configs(broker, resource, None, synonyms)
            .await
    }

    /// Without `key`, it describes all configs.
    pub(super) async fn describe_named_configs(
        &self,
        broker: Option<NodeId>,
        resource: &ConfigResource,
        key: Option<&str>,
        synonyms: bool,
    ) -> Result<Vec<ConfigEntry>, ClientError> {
        let (kind, name) = resource.kind_and_name();
        let asked = DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(str_bytes(&name))
            .with_configuration_keys(key.map(|it| vec![str_bytes(it)]));
        let build = |_| {
            DescribeConfigsRequest::default()
                .with_resources(vec![asked.clone()])
                .with_include_synonyms(synonyms)
        };
        let attempt = |_| async {
            let response = match broker {
                Some(id) => self.client.send_to_node(id, build).await?,
                None => self.client.send_to_any_node(build).await?,
            };
            let result =
                response
                    .results
                    .into_iter()
                    .next()
                    .ok_or_else(|| ClientError::Incomplete {
                        api: "DescribeConfigs",
                        subject: resource.to_string(),
                    })?;
            entries(&resource.to_string(), result)
        };
        self.client.retry_on_topic(attempt).await
    }

    /// Describes some configs of several topics in one request. It leaves out topics that are deleted or not permitted.
    /// Without `keys`, it describes all configs.
    pub async fn describe_topic_configs(
        &self,
        topics: &[&str],
        keys: &[&str],
    ) -> Result<Vec<(String, Vec<ConfigEntry>)>, ClientError> {
        let asked = |name: &&str| {
            let (kind, name) = ConfigResource::Topic((*name).to_owned()).kind_and_name();
            DescribeConfigsResource::default()
                .with_resource_type(kind)
                .with_resource_name(str_bytes(&name))
                .with_configuration_keys(
                    (!keys.is_empty()).then(|| keys.iter().map(|it| str_bytes(it)).collect()),
                )
        };
        let request =
            &DescribeConfigsRequest::default().with_resources(topics.iter().map(asked).collect());
        let attempt = |_| async move {
            let mut described = Vec::new();
            for result in self
                .client
                .send_to_any_node(|_| request.clone())
                .await?
                .results
            {
                let name = result.resource_name.to_string();
                match entries(&format!("topic {name}"), result) {
                    Err(error)
                        if matches!(
                            error.code(),
                            Some(
                                ErrorCode::TopicAuthorizationFailed
                                    | ErrorCode::UnknownTopicOrPartition
                            )
                        ) => {}
                    entries => described.push((name, entries?)),
                }
            }
            Ok(described)
        };
        self.client.retry(attempt).await
    }

    /// Describes the configs of many resources, and passes each result to `visit` in the order of `resources`.
    pub async fn describe_each_configs(
        &self,
        resources: &[ConfigResource],
        mut visit: impl FnMut(&ConfigResource, Result<Vec<ConfigEntry>, ClientError>),
    ) {
        // A closure that takes a reference would keep the compiler from proving that this future is `Send`.
        let described = (0..resources.len()).map(|index| async move {
            let resource = &resources[index];
            (resource, self.describe_configs(resource, false).await)
        });
        let mut described = futures::stream::iter(described).buffered(CONFIGS_IN_FLIGHT_MAX);
        while let Some((resource, entries)) = described.next().await {
            visit(resource, entries);
        }
    }

    /// The groups and the subscriptions to client metrics that may have configs. Kafka lists them from 4.1 on.
    pub async fn list_config_resources(&self) -> Result<Vec<ConfigResource>, ClientError> {
        let build = |version| match version {
            0 => ListConfigResourcesRequest::default(),
            _ => ListConfigResourcesRequest::default().with_resource_types(vec![16, 32]),
        };
        let attempt = |_| async {
            let response = self.client.send_to_any_node(build).await?;
            let needed = "DESCRIBE_CONFIGS on the cluster";
            check(
                "the list of config resources",
                response.error_code,
                None,
                needed,
            )?;
            let listed = response.config_resources.iter().map(|listed| {
                let name = listed.resource_name.to_string();
                match listed.resource_type {
                    32 => ConfigResource::Group(name),
                    _ => ConfigResource::ClientMetrics(name),
                }
            });
            Ok(listed.collect())
        };
        self.client.retry(attempt).await
    }

    /// Changes configs of a resource, all or none; `validate_only` only checks the changes.
    pub async fn alter_configs(
        &self,
        resource: &ConfigResource,
        changes: &[AlterConfigOp],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        let (kind, name) = resource.kind_and_name();
        let altered = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(str_bytes(&name))
            .with_configs(changes.iter().map(AlterConfigOp::alterable).collect());
        let build = |_| {
            IncrementalAlterConfigsRequest::default()
                .with_resources(vec![altered.clone()])
                .with_validate_only(validate_only)
        };
        let attempt = |_| async {
            let response = match resource.broker() {
                Some(id) => self.client.send_to_node(id, build).await?,
                None => self.client.send_to_any_node(build).await?,
            };
            let result = response.responses.first();
            let result = result.ok_or_else(|| ClientError::Incomplete {
                api: "IncrementalAlterConfigs",
                subject: resource.to_string(),
            })?;
            let detail = result.error_message.as_ref().map(|text| text.as_str());
            match ErrorCode::from_code(result.error_code) {
                ErrorCode::None => Ok(()),
                code => Err(ClientError::rejected(resource.to_string(), code, detail)),
            }
        };
        self.client.retry_on_topic(attempt).await
    }
}

fn entries(subject: &str, result: DescribeConfigsResult) -> Result<Vec<ConfigEntry>, ClientError> {
    match ErrorCode::from_code(result.error_code) {
        ErrorCode::None => {}
        code => {
            return Err(ClientError::rejected(
                subject,
                code,
                result.error_message.as_ref().map(|text| text.as_str()),
            ));
        }
    }
    let mut entries: Vec<ConfigEntry> = result.configs.iter().map(entry).collect();
    entries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(entries)
}

fn entry(config: &DescribeConfigsResourceResult) -> ConfigEntry {
    let owned = |text: &Option<StrBytes>| text.as_ref().map(|text| text.to_string());
    let synonyms = config.synonyms.iter().map(|synonym| ConfigSynonym {
        name: synonym.name.to_string(),
        value: owned(&synonym.value),
        source: synonym.source.into(),
    });
    ConfigEntry {
        name: config.name.to_string(),
        value: owned(&config.value),
        source: config.config_source.into(),
        is_read_only: config.read_only,
        is_sensitive: config.is_sensitive,
        synonyms: synonyms.collect(),
        documentation: owned(&config.documentation),
    }
}
