//! The connection options that commands share.

use std::path::PathBuf;

use clap::Args;
use ottla_client::{Address, Client, ClientConfig, ConnectionSecurity};

use crate::failure::CommandError;
use crate::profiles::{self, ClusterProfile};
use crate::properties::{self, ClientProperty, ClientPropertyParser, SettingHandler};

/// The bootstrap server if none is given.
const DEFAULT_BROKER: &str = "127.0.0.1:9092";

/// Options of every command that connects to a cluster.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Connection")]
pub(crate) struct ConnectArgs {
    /// The brokers to use for the initial connection; only one needs to be reachable [default: 127.0.0.1:9092]
    #[arg(
        short,
        long,
        value_name = "HOST:PORT,…",
        env = "OTTLA_BOOTSTRAP_SERVERS"
    )]
    bootstrap_server: Option<String>,

    /// A properties file with Kafka client settings
    #[arg(long, value_name = "FILE", env = "OTTLA_COMMAND_CONFIG")]
    command_config: Option<PathBuf>,

    /// A Kafka client setting, such as security.protocol=SSL; may be repeated
    #[arg(short = 'X', long, value_name = "NAME=VALUE", value_parser = ClientPropertyParser)]
    pub(crate) property: Vec<ClientProperty>,
}

impl ConnectArgs {
    /// Connects. Settings of the profile, of the file and of `--property` go to the client or to `taker`. A setting
    /// that neither knows is reported on standard error if it comes from a file, which other programs may share,
    /// and is a usage error if it is one of `--property`.
    pub(crate) async fn client(&self, taker: SettingHandler<'_>) -> Result<Client, CommandError> {
        let config = self.config(profiles::in_use()?, taker)?;
        Ok(Client::connect(config).await?)
    }

    /// Connects, for a command without settings of its own.
    pub(crate) async fn client_without_settings(&self) -> Result<Client, CommandError> {
        self.client(&mut |_, _| Ok(false)).await
    }

    /// Like that, but asks all bootstrap servers at once, so that one that hangs costs no time.
    pub(crate) async fn client_of_quickest(&self) -> Result<Client, CommandError> {
        let config = self.config(profiles::in_use()?, &mut |_, _| Ok(false))?;
        if config.bootstrap.len() < 2 {
            return Ok(Client::connect(config).await?);
        }
        let attempts = config.bootstrap.iter().map(|address| {
            let bootstrap = vec![address.clone()];
            Box::pin(Client::connect(ClientConfig {
                bootstrap,
                ..config.clone()
            }))
        });
        Ok(futures::future::select_ok(attempts).await?.0)
    }

    /// The first of the bootstrap servers and how to connect to it, for a command that checks one broker.
    pub(crate) async fn first_broker(&self) -> Result<(Address, ConnectionSecurity), CommandError> {
        let config = self.config(profiles::in_use()?, &mut |_, _| Ok(false))?;
        let security = ConnectionSecurity::open(&config.security).await;
        let security = security.map_err(|error| CommandError::Usage(error.to_string()))?;
        let first = config.bootstrap.into_iter().next();
        let first = first
            .ok_or_else(|| CommandError::Usage("no bootstrap server is specified".to_owned()))?;
        Ok((first, security))
    }

    /// The settings, for a command that opens no Kafka connection.
    pub(crate) fn settings(&self) -> Result<ClientConfig, CommandError> {
        self.config(profiles::in_use()?, &mut |_, _| Ok(false))
    }

    fn config(
        &self,
        profile: Option<ClusterProfile>,
        taker: SettingHandler<'_>,
    ) -> Result<ClientConfig, CommandError> {
        let default = Address::parse_list(DEFAULT_BROKER)
            .map_err(|error| CommandError::Usage(error.to_string()))?;
        let mut config = ClientConfig::new(default);
        config.client_id = "ottla-cli".to_owned();
        let profile = profile.unwrap_or_default();
        let path = self.command_config.as_ref();
        let mut file_settings = match path.or(profile.command_config.as_ref()) {
            Some(path) => properties::read_file(path)?,
            None => Vec::new(),
        };
        // Later settings win: a profile's own settings over its file, a file given here over the profile.
        let servers = profile.bootstrap_servers;
        let servers = servers.map(|servers| ClientProperty::new("bootstrap.servers", servers));
        let profile_settings = profile.properties.into_iter().chain(servers);
        match path {
            Some(_) => file_settings = profile_settings.chain(file_settings).collect(),
            None => file_settings.extend(profile_settings),
        }
        let mut client = |name: &str, value: &str| config.set(name, value);
        let unknown = properties::apply(&file_settings, &mut [&mut client, &mut *taker])?;
        if !unknown.is_empty() {
            eprintln!(
                "ottla: unknown settings are ignored: {}",
                unknown.join(", ")
            );
        }
        let unknown = properties::apply(&self.property, &mut [&mut client, taker])?;
        if !unknown.is_empty() {
            return Err(CommandError::Usage(format!(
                "unknown settings: {}",
                unknown.join(", ")
            )));
        }
        if let Some(servers) = &self.bootstrap_server {
            config.bootstrap = Address::parse_list(servers)
                .map_err(|error| CommandError::Usage(error.to_string()))?;
        }
        Ok(config)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connect(bootstrap_server: Option<&str>, property: &[ClientProperty]) -> ConnectArgs {
        ConnectArgs {
            bootstrap_server: bootstrap_server.map(str::to_owned),
            command_config: None,
            property: property.to_vec(),
        }
    }

    #[test]
    fn the_flag_wins_over_settings_and_settings_over_the_default() {
        let bootstrap = |flag, more: &[ClientProperty]| {
            let config = connect(flag, more).config(None, &mut |_, _| Ok(false));
            let config = config.unwrap();
            config.bootstrap[0].to_string()
        };
        let setting = [ClientProperty::new("bootstrap.servers", "setting:1")];
        assert_eq!(bootstrap(None, &[]), DEFAULT_BROKER);
        assert_eq!(bootstrap(None, &setting), "setting:1");
        assert_eq!(bootstrap(Some("flag:1"), &setting), "flag:1");
    }

    #[test]
    fn a_profile_wins_over_the_default_and_over_nothing_else() {
        let profile = ClusterProfile {
            bootstrap_servers: Some("profile:1".to_owned()),
            properties: vec![ClientProperty::new("client.id", "me")],
            ..ClusterProfile::default()
        };
        let config = |flag, more: &[ClientProperty]| {
            let profile = Some(profile.clone());
            connect(flag, more)
                .config(profile, &mut |_, _| Ok(false))
                .unwrap()
        };
        let plain = config(None, &[]);
        assert_eq!(plain.bootstrap[0].to_string(), "profile:1");
        assert_eq!(plain.client_id, "me");
        let setting = [ClientProperty::new("bootstrap.servers", "setting:1")];
        assert_eq!(config(None, &setting).bootstrap[0].to_string(), "setting:1");
        assert_eq!(
            config(Some("flag:1"), &setting).bootstrap[0].to_string(),
            "flag:1"
        );
    }

    #[test]
    fn an_unknown_setting_is_a_usage_error() {
        let result = connect(None, &[ClientProperty::new("no.such", "1")])
            .config(None, &mut |_, _| Ok(false));
        assert!(matches!(result, Err(CommandError::Usage(_))));
    }
}
