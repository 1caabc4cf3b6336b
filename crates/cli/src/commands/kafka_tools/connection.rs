//! The flags with which Kafka's tools connect to a cluster.

use std::path::PathBuf;

use clap::Args;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::properties::{ClientProperty, ClientPropertyParser};

#[derive(Args, Debug)]
pub(super) struct ToolConnection {
    /// The brokers to use for the initial connection
    #[arg(long, short = 'b', alias = "broker-list", value_name = "HOST:PORT,…")]
    bootstrap_server: Option<String>,

    /// A properties file with client settings
    #[arg(long, short = 'c', aliases = ["producer.config", "consumer.config"], value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// A client setting; may be repeated
    #[arg(long, aliases = ["producer-property", "consumer-property"], value_name = "NAME=VALUE", value_parser = ClientPropertyParser)]
    command_property: Vec<ClientProperty>,

    #[arg(long, hide = true)]
    zookeeper: Option<String>,
}

impl ToolConnection {
    /// `settings` come from the tool's other flags, and override the rest.
    pub(super) fn with(&self, settings: Vec<ClientProperty>) -> Result<ConnectArgs, CommandError> {
        if self.zookeeper.is_some() {
            return Err(CommandError::Usage(
                "--zookeeper is not supported, because Ottla does not use ZooKeeper: use --bootstrap-server while the \
                 broker is running"
                    .to_owned(),
            ));
        }
        let properties = self.command_property.iter().cloned().chain(settings);
        Ok(ConnectArgs::for_kafka_tool(
            self.bootstrap_server.as_deref().map(without_protocols),
            self.command_config.clone(),
            properties.collect(),
        ))
    }

    pub(super) fn args(&self) -> Result<ConnectArgs, CommandError> {
        self.with(Vec::new())
    }
}

/// Java clients ignore the `PLAINTEXT://` before an address.
fn without_protocols(servers: &str) -> String {
    let addresses = servers
        .split(',')
        .map(|it| it.split_once("://").map_or(it, |(_, rest)| rest));
    Vec::from_iter(addresses).join(",")
}

/// The value of a reader's or formatter's property that is `true` or `false`.
pub(super) fn boolean(name: &str, value: &str) -> Result<bool, CommandError> {
    let value = value.trim().to_ascii_lowercase();
    value
        .parse()
        .map_err(|_| CommandError::Usage(format!("{name} must be true or false")))
}
