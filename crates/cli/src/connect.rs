//! The connection options that commands share.
//!
//! `-b` or `-X bootstrap.servers` chooses the cluster. Without them, the environment, the properties file and the
//! selected profile must agree on it. The default profile applies only if nothing else specifies brokers.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use clap::builder::{PathBufValueParser, StringValueParser};
use ottla_client::{Address, Client, ClientConfig, ClientError, ConnectionSecurity};
use tokio::time::sleep;

use crate::broker_lists::{BrokerList, abbreviated, check_same_cluster};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::profiles::{self, ClusterProfile};
use crate::properties::{self, ClientProperty, ClientPropertyParser, SettingHandler};
use crate::sourced::{Sourced, SourcedParser};

/// The bootstrap server if none is given.
const DEFAULT_BROKER: &str = "127.0.0.1:9092";
const PRODUCER_METADATA_AGE: Duration = Duration::from_secs(3);
const RECONNECT_INTERVAL: Duration = Duration::from_millis(250);
const SERVERS_SETTING: &str = "bootstrap.servers";
const REGISTRY_SETTING: &str = "schema.registry.url";
const SERVERS_VARIABLE: &str = "OTTLA_BOOTSTRAP_SERVERS";
/// Each option names it, because a heading for the whole struct would also apply to the options that follow it.
const HEADING: &str = "Connection";

/// Options of every command that connects to a cluster.
#[derive(Args, Clone, Debug)]
pub(crate) struct ConnectArgs {
    /// The brokers to use for the initial connection; only one needs to be reachable [default: 127.0.0.1:9092]
    #[arg(
        short,
        long,
        value_name = "HOST:PORT,…",
        env = SERVERS_VARIABLE,
        value_parser = SourcedParser(StringValueParser::new()),
        help_heading = HEADING
    )]
    bootstrap_server: Option<Sourced<String>>,

    /// A properties file with Kafka client settings
    #[arg(long, value_name = "FILE", env = "OTTLA_COMMAND_CONFIG", value_parser = SourcedParser(PathBufValueParser::new()), help_heading = HEADING)]
    command_config: Option<Sourced<PathBuf>>,

    /// A Kafka client setting, such as security.protocol=SSL; may be repeated
    #[arg(short = 'X', long, value_name = "NAME=VALUE", value_parser = ClientPropertyParser, help_heading = HEADING)]
    pub(crate) property: Vec<ClientProperty>,

    /// Kafka's tools wait for a broker to start, and only warn about unknown settings. Scripts rely on both.
    #[arg(skip)]
    is_for_kafka_tool: bool,
}

impl ConnectArgs {
    pub(crate) fn for_kafka_tool(
        servers: Option<String>,
        file: Option<PathBuf>,
        property: Vec<ClientProperty>,
    ) -> ConnectArgs {
        ConnectArgs {
            bootstrap_server: servers.map(|value| Sourced {
                value,
                is_flag: true,
            }),
            command_config: file.map(|value| Sourced {
                value,
                is_flag: true,
            }),
            property,
            is_for_kafka_tool: true,
        }
    }

    /// Connects. Settings of the profile, of the file and of `--property` go to the client or to `taker`. A setting
    /// that neither knows is reported on standard error if it comes from a file, which other programs may share,
    /// and is a usage error if it is one of `--property`.
    pub(crate) async fn client(&self, taker: SettingHandler<'_>) -> Result<Client, CommandError> {
        self.connect(self.config(profiles::in_use()?, taker)?).await
    }

    /// Like [`client`](Self::client), for a producer that can be idle for long. It has to learn of new partitions within
    /// `ottla.partitions.quiet.ms`, and does not notice that a doubling has closed its connection.
    pub(crate) async fn client_to_produce(
        &self,
        taker: SettingHandler<'_>,
    ) -> Result<Client, CommandError> {
        let mut config = self.config(profiles::in_use()?, taker)?;
        if config.metadata_age_max == ClientConfig::new(Vec::new()).metadata_age_max {
            config.metadata_age_max = PRODUCER_METADATA_AGE;
        }
        self.connect(config).await
    }

    async fn connect(&self, config: ClientConfig) -> Result<Client, CommandError> {
        let (deadline, mut has_warned) = (Instant::now() + config.call_timeout, false);
        loop {
            match open_client(config.clone()).await {
                Err(error)
                    if self.is_for_kafka_tool
                        && error.is_retriable()
                        && Instant::now() < deadline =>
                {
                    if !std::mem::replace(&mut has_warned, true) {
                        let (error, seconds) =
                            (escaped(&error.to_string()), config.call_timeout.as_secs());
                        message!("ottla: {error}; retrying for up to {seconds} s");
                    }
                    sleep(RECONNECT_INTERVAL).await;
                }
                connected => return Ok(connected?),
            }
        }
    }

    /// Connects, for a command without settings of its own.
    pub(crate) async fn client_without_settings(&self) -> Result<Client, CommandError> {
        self.client(&mut |_, _| Ok(false)).await
    }

    /// Like that, but asks all bootstrap servers at once, so that one that hangs costs no time. It fails if no broker can be
    /// reached at its advertised address.
    pub(crate) async fn client_of_quickest(&self) -> Result<Client, CommandError> {
        let config = self.settings()?;
        let attempts = config.bootstrap.iter().map(|address| {
            let bootstrap = vec![address.clone()];
            Box::pin(Client::connect_to_named(ClientConfig {
                bootstrap,
                ..config.clone()
            }))
        });
        let ((client, problem), _) = futures::future::select_ok(attempts).await?;
        problem.map_or(Ok(client), |it| Err(it.into()))
    }

    /// The first of the bootstrap servers and how to connect to it, for a command that checks one broker.
    pub(crate) async fn first_broker(&self) -> Result<(Address, ConnectionSecurity), CommandError> {
        let config = self.settings()?;
        let security = ConnectionSecurity::open(&config.security).await;
        let security = security.map_err(|error| CommandError::Usage(error.to_string()))?;
        let first = config.bootstrap.into_iter().next();
        let first = first
            .ok_or_else(|| CommandError::Usage("no bootstrap server is specified".to_owned()))?;
        Ok((first, security))
    }

    /// The settings, without connecting.
    pub(crate) fn settings(&self) -> Result<ClientConfig, CommandError> {
        self.config(profiles::in_use()?, &mut |_, _| Ok(false))
    }

    /// The name of the option that chooses the cluster, if the command line has one.
    pub(crate) fn cluster_option(&self) -> Result<Option<String>, CommandError> {
        let (_, lists) = self.resolve(profiles::in_use()?, &mut |_, _| Ok(true))?;
        Ok(lists.into_iter().find(|it| it.is_flag).map(|it| it.source))
    }

    /// Fails if `schema.registry.url` stands in a file or a profile beside other brokers than those in use.
    pub(crate) fn check_registry_setting(&self, in_use: &[Address]) -> Result<(), CommandError> {
        let has_registry =
            |all: &[ClientProperty]| all.iter().any(|it| it.name == REGISTRY_SETTING);
        if has_registry(&self.property) {
            return Ok(());
        }
        let read =
            |path: Option<&PathBuf>| path.map_or(Ok(Vec::new()), |it| properties::read_file(it));
        let path = self.command_config.as_ref().map(|it| &it.value);
        let (source, servers) = match (path, read(path)?) {
            (Some(path), settings) if has_registry(&settings) => (
                format!("the file {}", path.display()),
                servers_in(&settings),
            ),
            _ => {
                let profile = profiles::in_use()?.unwrap_or_default();
                let servers = match profile
                    .bootstrap_servers
                    .or(servers_in(&profile.properties))
                {
                    None => servers_in(&read(profile.command_config.as_ref())?),
                    own => own,
                };
                ("the profile".to_owned(), servers)
            }
        };
        let list = servers.map(|it| BrokerList::parse(&source, false, &it));
        match list.transpose()? {
            Some(list) if !list.addresses.iter().any(|it| in_use.contains(it)) => {
                Err(CommandError::Usage(format!(
                    "cannot tell which registry to use, because {} has {REGISTRY_SETTING} for the cluster at {}, but the \
                     command uses {}: choose the registry with --registry",
                    list.source,
                    abbreviated(&list.addresses),
                    abbreviated(in_use),
                )))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn is_for_kafka_tool(&self) -> bool {
        self.is_for_kafka_tool
    }

    fn config(
        &self,
        profile: Option<ClusterProfile>,
        taker: SettingHandler<'_>,
    ) -> Result<ClientConfig, CommandError> {
        Ok(self.resolve(profile, taker)?.0)
    }

    fn resolve(
        &self,
        profile: Option<ClusterProfile>,
        taker: SettingHandler<'_>,
    ) -> Result<(ClientConfig, Vec<BrokerList>), CommandError> {
        let default = Address::parse_list(DEFAULT_BROKER)
            .map_err(|error| CommandError::Usage(error.to_string()))?;
        let mut config = ClientConfig::new(default);
        config.client_id = "ottla-cli".to_owned();
        let profile = profile.unwrap_or_default();
        let path = self.command_config.as_ref().map(|it| &it.value);
        let mut file_settings = match path.or(profile.command_config.as_ref()) {
            Some(path) => properties::read_file(path)?,
            None => Vec::new(),
        };
        let lists = self.broker_lists(&profile, &file_settings)?;
        check_same_cluster(&lists)?;
        // Later settings win: a profile's own settings over its file, a file given here over the profile.
        let servers = profile.bootstrap_servers;
        let servers = servers.map(|servers| ClientProperty::new(SERVERS_SETTING, servers));
        let mut own_settings = profile.properties;
        if profiles::chosen().is_none() && !lists.is_empty() {
            // The default profile's registry belongs to the profile's cluster, and another cluster has been named.
            own_settings.retain(|it| it.name != REGISTRY_SETTING);
            file_settings.retain(|it| path.is_some() || it.name != REGISTRY_SETTING);
        }
        let profile_settings = own_settings.into_iter().chain(servers);
        match path {
            Some(_) => file_settings = profile_settings.chain(file_settings).collect(),
            None => file_settings.extend(profile_settings),
        }
        let mut client = |name: &str, value: &str| config.set(name, value);
        let mut ignored = properties::apply(&file_settings, &mut [&mut client, &mut *taker])?;
        let mut unknown = properties::apply(&self.property, &mut [&mut client, taker])?;
        if self.is_for_kafka_tool {
            ignored.append(&mut unknown);
        }
        if !ignored.is_empty() {
            message!(
                "ottla: unknown settings are ignored: {}",
                ignored.join(", ")
            );
        }
        if !unknown.is_empty() {
            return Err(CommandError::Usage(format!(
                "unknown settings: {}",
                unknown.join(", ")
            )));
        }
        if let Some(first) = lists.first() {
            config.bootstrap.clone_from(&first.addresses);
        }
        Ok((config, lists))
    }

    /// The lists of brokers that must agree, in order of precedence. `file_settings` are those of the file that is
    /// given here, or else of the profile's file.
    fn broker_lists(
        &self,
        profile: &ClusterProfile,
        file_settings: &[ClientProperty],
    ) -> Result<Vec<BrokerList>, CommandError> {
        if let Some(servers) = self.bootstrap_server.as_ref().filter(|it| it.is_flag) {
            return Ok(vec![BrokerList::parse("-b", true, &servers.value)?]);
        }
        if let Some(servers) = servers_in(&self.property) {
            return Ok(vec![BrokerList::parse(
                "-X bootstrap.servers",
                true,
                &servers,
            )?]);
        }
        let mut lists = Vec::new();
        if let Some(servers) = &self.bootstrap_server {
            lists.push(BrokerList::parse(SERVERS_VARIABLE, false, &servers.value)?);
        }
        // If both variables are set, they belong together, like -b and --command-config.
        if let Some(file) = &self.command_config
            && (file.is_flag || self.bootstrap_server.is_none())
            && let Some(servers) = servers_in(file_settings)
        {
            let source = format!("the file {}", file.value.display());
            lists.push(BrokerList::parse(&source, file.is_flag, &servers)?);
        }
        let Some(name) = profiles::chosen() else {
            return Ok(lists);
        };
        let own = profile.bootstrap_servers.clone();
        let own = own.or_else(|| servers_in(&profile.properties));
        let servers = match (own, &profile.command_config) {
            (None, Some(_)) if self.command_config.is_none() => servers_in(file_settings),
            // Another file replaces this one, but the profile still stands for the same cluster.
            (None, Some(path)) => servers_in(&properties::read_file(path)?),
            (own, _) => own,
        };
        if let Some(servers) = servers {
            let source = format!("profile {}", name.value);
            lists.push(BrokerList::parse(&source, name.is_flag, &servers)?);
        }
        Ok(lists)
    }
}

/// Connects to the cluster that the settings name, and warns if its advertised addresses do not work.
pub(crate) async fn open_client(config: ClientConfig) -> Result<Client, ClientError> {
    let (client, problem) = Box::pin(Client::connect_to_named(config)).await?;
    let warn = |text: &str| message!("warning: {}", escaped(text));
    if let Some(problem) = problem {
        warn(&problem.to_string());
    }
    client.warn_of_unreachable_brokers(warn);
    Ok(client)
}

fn servers_in(settings: &[ClientProperty]) -> Option<String> {
    let last = settings.iter().rfind(|it| it.name == SERVERS_SETTING)?;
    Some(last.value.expose().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connect(bootstrap_server: Option<&str>, property: &[ClientProperty]) -> ConnectArgs {
        ConnectArgs {
            bootstrap_server: bootstrap_server.map(|it| Sourced {
                value: it.to_owned(),
                is_flag: true,
            }),
            command_config: None,
            property: property.to_vec(),
            is_for_kafka_tool: false,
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
    fn the_default_profiles_registry_is_not_used_for_another_cluster() {
        let profile = ClusterProfile {
            properties: vec![ClientProperty::new(
                REGISTRY_SETTING,
                "http://registry:8081",
            )],
            ..ClusterProfile::default()
        };
        for (flag, is_used) in [(None, true), (Some("other:1"), false)] {
            let config = connect(flag, &[]).config(Some(profile.clone()), &mut |_, _| Ok(false));
            assert_eq!(config.unwrap().registry_url.is_some(), is_used);
        }
    }

    #[test]
    fn an_unknown_setting_is_a_usage_error() {
        let result = connect(None, &[ClientProperty::new("no.such", "1")])
            .config(None, &mut |_, _| Ok(false));
        assert!(matches!(result, Err(CommandError::Usage(_))));
    }
}
