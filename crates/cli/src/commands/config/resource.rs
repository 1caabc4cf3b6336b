//! The resource that has the configs, as two arguments: `topic orders`, `broker 1`, `broker --default`.

use clap::{Args, ValueEnum};
use ottla_client::Client;
use ottla_client::admin::ConfigResource;
use ottla_protocol::NodeId;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;

/// The arguments that all subcommands share.
#[derive(Args, Debug)]
pub(super) struct ConfigResourceArgs {
    /// The type of the resource
    #[arg(value_enum, value_name = "KIND")]
    kind: ConfigResourceKind,

    /// The name of the topic, group or subscription, or the broker ID
    #[arg(value_name = "NAME", required_unless_present = "default")]
    name: Option<String>,

    /// Select the cluster-wide defaults for all brokers
    #[arg(long, conflicts_with = "name")]
    default: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ConfigResourceKind {
    /// A topic
    Topic,
    /// A broker
    Broker,
    /// A consumer, streams or share group
    Group,
    /// The log levels of a broker
    BrokerLogger,
    /// A client metrics subscription
    ClientMetrics,
}

impl ConfigResourceArgs {
    pub(super) fn resolve(&self) -> Result<ConfigResource, CommandError> {
        let Some(name) = &self.name else {
            return match self.kind {
                ConfigResourceKind::Broker => Ok(ConfigResource::AllBrokers),
                _ => Err(CommandError::Usage(
                    "--default can only be used with the broker resource type".to_owned(),
                )),
            };
        };
        let id = || {
            let id = name.parse::<i32>().ok().filter(|&id| id >= 0);
            id.map(NodeId)
                .ok_or_else(|| CommandError::Usage(format!("\"{name}\" is not a valid broker ID")))
        };
        Ok(match self.kind {
            ConfigResourceKind::Topic => ConfigResource::Topic(name.clone()),
            ConfigResourceKind::Group => ConfigResource::Group(name.clone()),
            ConfigResourceKind::ClientMetrics => ConfigResource::ClientMetrics(name.clone()),
            ConfigResourceKind::Broker => ConfigResource::Broker(id()?),
            ConfigResourceKind::BrokerLogger => ConfigResource::BrokerLogger(id()?),
        })
    }
}

/// Connects. It fails at once if only a broker that is not in service could respond.
pub(super) async fn connect_for(
    connect: &ConnectArgs,
    resource: &ConfigResource,
) -> Result<Client, CommandError> {
    let client = connect.client_without_settings().await?;
    if let ConfigResource::Broker(id) | ConfigResource::BrokerLogger(id) = resource
        && !client.view().brokers.contains_key(id)
    {
        return Err(CommandError::Failed(format!(
            "broker {id} does not exist, or is not in service: `ottla cluster describe` lists the brokers"
        )));
    }
    Ok(client)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct ConfigResourceLine {
        #[command(flatten)]
        resource: ConfigResourceArgs,
    }

    fn resolve(line: &str) -> Option<ConfigResource> {
        let line = format!("config {line}");
        let line = ConfigResourceLine::try_parse_from(line.split_whitespace()).ok()?;
        line.resource.resolve().ok()
    }

    #[test]
    fn each_kind_of_resource_is_parsed() {
        let node = NodeId(3);
        for (line, expected) in [
            ("topic t", ConfigResource::Topic("t".to_owned())),
            ("group g", ConfigResource::Group("g".to_owned())),
            ("broker 3", ConfigResource::Broker(node)),
            ("broker-logger 3", ConfigResource::BrokerLogger(node)),
            ("broker --default", ConfigResource::AllBrokers),
        ] {
            assert_eq!(resolve(line), Some(expected), "{line}");
        }
        for wrong in [
            "",
            "topic",
            "topic --default",
            "broker x",
            "broker 1 --default",
            "user u",
        ] {
            assert_eq!(resolve(wrong), None, "{wrong}");
        }
    }
}
