//! Resources with configurations, by Kafka's codes, and who may see or change them.

use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::operations::MetadataError;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::StrBytes;

/// The kinds of resources that have configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ConfigurableResource {
    Topic,
    Broker,
    BrokerLogger,
    ClientMetrics,
    Group,
    Link,
    Tenant,
}

impl ConfigurableResource {
    /// Kafka's, in the order of their codes. Links and tenants are listed only on request, because Kafka's clients do not know them.
    pub(super) const ALL: [ConfigurableResource; 5] = [
        ConfigurableResource::Topic,
        ConfigurableResource::Broker,
        ConfigurableResource::BrokerLogger,
        ConfigurableResource::ClientMetrics,
        ConfigurableResource::Group,
    ];

    pub(super) fn from_code(code: i8) -> Option<ConfigurableResource> {
        ConfigurableResource::ALL
            .into_iter()
            .chain([ConfigurableResource::Link, ConfigurableResource::Tenant])
            .find(|kind| kind.code() == code)
    }

    pub(super) fn code(self) -> i8 {
        match self {
            ConfigurableResource::Topic => 2,
            ConfigurableResource::Broker => 4,
            ConfigurableResource::BrokerLogger => 8,
            ConfigurableResource::ClientMetrics => 16,
            ConfigurableResource::Group => 32,
            ConfigurableResource::Link => ottla_protocol::extensions::links::LINK_RESOURCE,
            ConfigurableResource::Tenant => ottla_protocol::extensions::tenants::TENANT_RESOURCE,
        }
    }

    /// Whether the client may do this to a resource of this kind.
    pub(super) fn authorize(
        self,
        call: RequestContext<'_>,
        operation: Operation,
        name: &str,
    ) -> Result<(), ConfigFailure> {
        let (resource, rejection) = match self {
            ConfigurableResource::Tenant => {
                return super::tenants::authorize(call, operation, name);
            }
            ConfigurableResource::Topic => (
                AclResource::Topic(name),
                ErrorCode::TopicAuthorizationFailed,
            ),
            ConfigurableResource::Group => (
                AclResource::Group(name),
                ErrorCode::GroupAuthorizationFailed,
            ),
            ConfigurableResource::Broker
            | ConfigurableResource::BrokerLogger
            | ConfigurableResource::Link
            | ConfigurableResource::ClientMetrics => {
                (AclResource::Cluster, ErrorCode::ClusterAuthorizationFailed)
            }
        };
        // A link creates topics, ACLs and schemas.
        let changes_link =
            (self, operation) == (ConfigurableResource::Link, Operation::AlterConfigs);
        if call.is_authorized(
            if changes_link {
                Operation::Alter
            } else {
                operation
            },
            resource,
        ) {
            Ok(())
        } else {
            Err(match resource {
                AclResource::Topic(_) => call.denial(rejection, ResourceType::Topic, name),
                AclResource::Group(_) => call.denial(rejection, ResourceType::Group, name),
                _ => MetadataError::from_code(rejection),
            }
            .into())
        }
    }
}

/// Why a resource is not described or changed.
#[derive(Clone, Debug)]
pub(super) struct ConfigFailure {
    pub(super) code: ErrorCode,
    pub(super) message: Option<String>,
}

impl ConfigFailure {
    pub(super) fn with_message(code: ErrorCode, message: impl Into<String>) -> ConfigFailure {
        ConfigFailure {
            code,
            message: Some(message.into()),
        }
    }

    pub(super) fn invalid(message: impl Into<String>) -> ConfigFailure {
        ConfigFailure::with_message(ErrorCode::InvalidRequest, message)
    }

    /// The text beside the code.
    pub(super) fn text(self) -> StrBytes {
        StrBytes::from_string(self.message.unwrap_or_default())
    }
}

impl From<ErrorCode> for ConfigFailure {
    fn from(code: ErrorCode) -> ConfigFailure {
        ConfigFailure {
            code,
            message: None,
        }
    }
}

impl From<MetadataError> for ConfigFailure {
    fn from(rejected: MetadataError) -> ConfigFailure {
        ConfigFailure::with_message(rejected.code, rejected.message)
    }
}

/// A broker handles only its own configuration.
pub(super) fn check_broker(call: RequestContext<'_>, name: &str) -> Result<(), ConfigFailure> {
    let own = call.broker.node_id.0;
    match name.parse::<i32>() {
        Ok(id) if id == own => Ok(()),
        Ok(id) => Err(ConfigFailure::invalid(format!(
            "the request is for broker {id}, but was sent to broker {own}"
        ))),
        Err(_) => Err(ConfigFailure::invalid(format!(
            "the broker ID must be an integer, not '{name}'"
        ))),
    }
}
