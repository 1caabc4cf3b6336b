//! Reads and changes the configs of the balancer that commands set.

use std::collections::BTreeSet;

use ottla_client::admin::{AlterConfigOp, ConfigOperation, ConfigResource};
use ottla_client::{Client, ClientError};
use ottla_metadata::config::{LEAVING_BROKERS, MAINTENANCE_BROKERS};
use ottla_protocol::NodeId;

pub(crate) const ENABLE: &str = "ottla.balance.enable";
pub(crate) const REPLICAS_MAX: &str = "ottla.replicas.max";

pub(crate) struct BalanceConfigs {
    pub(crate) is_enabled: bool,
    pub(crate) leaving: BTreeSet<NodeId>,
    pub(crate) maintenance: BTreeSet<NodeId>,
    /// It is 0 if the broker has no such setting.
    pub(crate) replicas_max: u32,
}

impl BalanceConfigs {
    /// Those that a broker has.
    pub(crate) async fn read(client: &Client, node: NodeId) -> Result<BalanceConfigs, ClientError> {
        let resource = ConfigResource::Broker(node);
        let configs = client.admin().describe_configs(&resource, false).await?;
        let value = |name: &str| {
            let found = configs.iter().find(|it| it.name == name);
            found.and_then(|it| it.value.as_deref()).unwrap_or_default()
        };
        let brokers = |name| {
            let ids = value(name)
                .split(',')
                .filter_map(|it| it.trim().parse().ok());
            ids.map(NodeId).collect()
        };
        Ok(BalanceConfigs {
            is_enabled: !value(ENABLE).eq_ignore_ascii_case("false"),
            leaving: brokers(LEAVING_BROKERS),
            maintenance: brokers(MAINTENANCE_BROKERS),
            replicas_max: value(REPLICAS_MAX).parse().unwrap_or(0),
        })
    }
}

/// Adds a broker to one of the lists, or removes it.
pub(crate) fn mark(list: &str, node: NodeId, is_listed: bool) -> AlterConfigOp {
    let operation = if is_listed {
        ConfigOperation::Append
    } else {
        ConfigOperation::Subtract
    };
    AlterConfigOp {
        name: list.to_owned(),
        operation: operation(node.to_string()),
    }
}
