//! The sources of a broker's settings: flags, the environment and a file. The broker interprets them.

use std::path::PathBuf;

use clap::Args;
use ottla_config::{BuiltConfig, Config, Flags, PropertiesFile, Sources};
use ottla_platform::process;

use crate::failure::CommandError;
use crate::properties::{SYSTEM_FILES, environment};

#[derive(Args, Debug)]
pub(crate) struct SettingsArgs {
    /// Address to listen on for clients; may be repeated, with a name for each listener [default: 127.0.0.1:9092]
    #[arg(long, value_name = "[NAME://]HOST:PORT")]
    listen: Vec<String>,

    /// Address to advertise to clients; may be repeated, with the listener's name [default: as --listen]
    #[arg(long, value_name = "[NAME://]HOST:PORT")]
    advertise: Vec<String>,

    /// Keep data in this directory [default: ./ottla-data]
    #[arg(long, value_name = "DIR")]
    data: Option<String>,

    /// HTTP address for the console, schema registry, gateway, metrics and health checks; `none` disables HTTP
    /// [default: 127.0.0.1:9680]
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,

    /// This broker's ID, which must be unique in the cluster [default: 1]
    #[arg(long, value_name = "NUMBER")]
    node_id: Option<String>,

    /// Bootstrap or join a cluster through these inter-broker addresses, which may include this broker's own
    #[arg(long, value_name = "HOST:PORT,…")]
    join: Option<String>,

    /// Address to listen on for inter-broker traffic; clients cannot use it [default: 127.0.0.1:9093]
    #[arg(long, value_name = "HOST:PORT")]
    peer_listen: Option<String>,

    /// Address to advertise to other brokers [default: as --peer-listen]
    #[arg(long, value_name = "HOST:PORT")]
    peer_advertise: Option<String>,

    /// Read settings from a file in Kafka's properties syntax, such as an existing server.properties
    #[arg(long, value_name = "FILE", env = "OTTLA_CONFIG")]
    config: Option<PathBuf>,

    /// Override a broker setting; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

impl SettingsArgs {
    pub(crate) fn build(self) -> Result<BuiltConfig, CommandError> {
        Config::build(self.sources()?).map_err(|error| CommandError::Usage(error.to_string()))
    }

    pub(super) fn sources(self) -> Result<Sources, CommandError> {
        let file = match &self.config {
            None => None,
            Some(path) => {
                let name = path.display().to_string();
                let bytes = std::fs::read(path)
                    .map_err(|error| CommandError::Usage(format!("{name}: {error}")))?;
                Some(PropertiesFile { name, bytes })
            }
        };
        Ok(Sources {
            flags: Flags {
                listen: self.listen,
                advertise: self.advertise,
                data: self.data,
                http: self.http,
                node_id: self.node_id,
                peer_listen: self.peer_listen,
                peer_advertise: self.peer_advertise,
                join: self.join,
                set: self.set,
            },
            environment: environment(),
            file,
            files: SYSTEM_FILES,
            host_name: process::host_name(),
            cores: std::thread::available_parallelism().map_or(0, usize::from),
        })
    }
}
