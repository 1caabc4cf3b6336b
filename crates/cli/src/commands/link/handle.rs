//! The options that the commands for a link share, and how they open the link and report errors.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::LinkDescription;
use ottla_client::text::durations::parse_duration;
use ottla_client::{Address, Client, ClientConfig};
use ottla_links::operator::{ChangeOptions, LinkHandle, Notifier, OperatorError};
use ottla_platform::clock;
use ottla_protocol::extensions::links::RoundKind;

use crate::connect::{ConnectArgs, open_client};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::properties;

/// What every command for one link takes.
#[derive(Args, Debug)]
pub(crate) struct LinkArgs {
    /// The name of the link
    #[arg(value_name = "LINK")]
    pub(super) name: String,

    #[command(flatten)]
    pub(super) connect: ConnectArgs,
}

/// How a command reaches the source.
#[derive(Args, Debug)]
pub(super) struct SourceArgs {
    /// Brokers of the source cluster [default: those of the link]
    #[arg(long, value_name = "HOST:PORT,…")]
    pub(super) source: Option<String>,

    /// A properties file with the TLS and SASL settings for the source cluster
    #[arg(long, value_name = "FILE")]
    pub(super) source_config: Option<PathBuf>,
}

/// The options of the commands that change which side is writable.
#[derive(Args, Debug)]
pub(super) struct ChangeArgs {
    /// Change only these topics; * matches any text [default: all mirrors of the link]
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    pub(super) topic: Vec<String>,

    /// Show what would be changed without changing it
    #[arg(long)]
    pub(super) dry_run: bool,

    /// Give up if a step takes longer than this; you can then repeat the command
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    pub(super) timeout: Duration,
}

impl LinkArgs {
    pub(super) async fn open(&self, timeout: Duration) -> Result<LinkHandle, CommandError> {
        let client = self.connect.client_without_settings().await?;
        Ok(LinkHandle::open(client, &self.name, timeout, context()).await?)
    }
}

impl SourceArgs {
    pub(super) fn config(&self, servers: &str) -> Result<ClientConfig, CommandError> {
        let servers = Address::parse_list(self.source.as_deref().unwrap_or(servers));
        let mut config = ClientConfig::new(
            servers.map_err(|error| CommandError::Usage(format!("--source: {error}")))?,
        );
        config.client_id = "ottla-cli".to_owned();
        if let Some(path) = &self.source_config {
            let settings = properties::read_file(path)?;
            let unused = properties::apply(
                &settings,
                &mut [&mut |name, value| config.security.set(name, value)],
            )?;
            if !unused.is_empty() {
                message!(
                    "ottla: {}: a link does not use these settings: {}",
                    path.display(),
                    escaped(&unused.join(", "))
                );
            }
        }
        Ok(config)
    }

    /// Checks that it is the link's source.
    pub(super) async fn connect(&self, link: &LinkDescription) -> Result<Client, CommandError> {
        let client = connect_to_source(self.config(&link.settings.servers)?).await?;
        match client.view().cluster_id.as_deref().unwrap_or_default() {
            id if id == link.settings.cluster_id => Ok(client),
            id => Err(CommandError::Failed(escaped(&format!(
                "the source's address leads to cluster {id}, but the link copies {}",
                link.settings.cluster_id
            )))),
        }
    }
}

pub(super) async fn connect_to_source(config: ClientConfig) -> Result<Client, CommandError> {
    open_client(config).await.map_err(|error| {
        CommandError::failed(format!(
            "cannot connect to the source (see --source-config): {error}"
        ))
    })
}

impl ChangeArgs {
    pub(super) fn options(&self) -> ChangeOptions {
        ChangeOptions {
            topics: self.topic.clone(),
            ..ChangeOptions::default()
        }
    }
}

impl From<OperatorError> for CommandError {
    fn from(error: OperatorError) -> CommandError {
        match error {
            OperatorError::Request(error) => error.into(),
            OperatorError::Rejected(reasons) => {
                failed_with(&reasons, "repeat the command when the causes are gone")
            }
            OperatorError::Differences(texts) => failed_with(
                &texts,
                "the clusters differ, so no topic was promoted: correct that and repeat the command, or add --accept-differences",
            ),
            error => CommandError::Failed(escaped(&error.to_string())),
        }
    }
}

/// Prints each reason on a line of its own.
pub(super) fn failed_with(reasons: &[String], summary: &str) -> CommandError {
    reasons
        .iter()
        .for_each(|it| message!("ottla: {}", escaped(it)));
    CommandError::failed(summary)
}

/// How the steps of a command show their progress, and when the command began.
pub(super) fn context() -> (Notifier, i64) {
    (
        Arc::new(|line| message!("{}", escaped(line))),
        clock::system().now_ms(),
    )
}

/// Has the controller run a round now, and prints what it has left out.
pub(super) async fn show_round(link: &mut LinkHandle) -> Result<(), CommandError> {
    let report = link.round(RoundKind::Check, &[]).await?;
    link.warn_of(&report, &[]);
    Ok(())
}
