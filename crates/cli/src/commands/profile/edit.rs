//! `ottla profile set`, `ottla profile use` and `ottla profile remove`.

use std::path::PathBuf;

use clap::{ArgGroup, Args};
use ottla_client::Address;

use crate::confirm::ConfirmOrDryRunArgs;
use crate::failure::CommandError;
use crate::profiles::{ClusterProfile, Profiles};
use crate::properties::{ClientProperty, ClientPropertyParser};

/// Create a profile, or update the given settings of an existing profile
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("what").required(true).multiple(true),
    after_help = "\
Examples:
  ottla profile set prod --bootstrap-servers a:9092,b:9092
  ottla profile set prod --property request.timeout.ms=5000
  ottla --profile prod topic list")]
pub(crate) struct SetProfileArgs {
    /// The profile name
    #[arg(value_name = "NAME", value_parser = parse_name)]
    name: String,

    /// The bootstrap servers of the cluster
    #[arg(long, value_name = "HOST:PORT,…", value_parser = parse_servers, group = "what")]
    bootstrap_servers: Option<String>,

    /// A properties file with Kafka client settings
    #[arg(long, value_name = "FILE", group = "what")]
    command_config: Option<PathBuf>,

    /// A Kafka client setting; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = ClientPropertyParser, group = "what")]
    property: Vec<ClientProperty>,
}

fn parse_name(text: &str) -> Result<String, String> {
    match text.trim() {
        "" => Err("a profile needs a name".to_owned()),
        name => Ok(name.to_owned()),
    }
}

fn parse_servers(text: &str) -> Result<String, String> {
    let parsed = Address::parse_list(text).map_err(|error| error.to_string())?;
    let texts: Vec<String> = parsed.iter().map(ToString::to_string).collect();
    Ok(texts.join(","))
}

impl SetProfileArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let mut profiles = Profiles::open()?;
        // The path must not depend on where the command is run.
        let command_config = self.command_config.map(std::path::absolute).transpose();
        let command_config = command_config.map_err(CommandError::failed)?;
        let new = ClusterProfile {
            bootstrap_servers: self.bootstrap_servers,
            command_config,
            properties: self.property,
        };
        profiles.set(&self.name, &new)?;
        profiles.save()?;
        message!("saved profile {}", self.name);
        Ok(())
    }
}

/// Set the default profile, which is used when no other profile is specified
#[derive(Args, Debug)]
pub(crate) struct UseProfileArgs {
    /// The profile name
    #[arg(value_name = "NAME")]
    name: String,
}

impl UseProfileArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let mut profiles = Profiles::open()?;
        profiles.set_current(&self.name)?;
        profiles.save()?;
        message!("profile {} is now the default", self.name);
        Ok(())
    }
}

/// Remove a profile
#[derive(Args, Debug)]
pub(crate) struct RemoveProfileArgs {
    /// The profile name
    #[arg(value_name = "NAME")]
    name: String,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,
}

impl RemoveProfileArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let mut profiles = Profiles::open()?;
        profiles.remove(&self.name)?;
        self.confirm.ask(&format!("remove profile {}", self.name))?;
        profiles.save()?;
        message!("removed profile {}", self.name);
        Ok(())
    }
}
