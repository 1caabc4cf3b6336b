//! `kafka-configs`.

use std::path::PathBuf;

use clap::{ArgGroup, Parser};
use ottla_client::Client;
use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource};

use super::config_entities::{Entity, EntityArgs, name_required, parse_configs, resource};
use super::connection::ToolConnection;
use super::user_configs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::properties::read_file;
use crate::topic_configs::alteration;

/// A name with its new value, or with `None` to delete it.
pub(super) type ConfigChange = (String, Option<String>);

/// Describe or change configs, quotas and SCRAM credentials
#[derive(Parser)]
#[command(name = "kafka-configs", group = ArgGroup::new("action").required(true), group = ArgGroup::new("changes").multiple(true))]
pub(super) struct ConfigsTool {
    /// Show the configs that are set
    #[arg(long, group = "action", conflicts_with = "changes")]
    describe: bool,
    /// Change configs
    #[arg(long, group = "action", requires = "changes")]
    alter: bool,
    /// Show all configs, including defaults
    #[arg(long, conflicts_with = "alter")]
    all: bool,
    /// The configs to set, such as a=1,b=[x,y]
    #[arg(long, group = "changes", value_name = "CONFIGS")]
    add_config: Vec<String>,
    /// A properties file with the configs to set
    #[arg(long, group = "changes", value_name = "FILE")]
    add_config_file: Option<PathBuf>,
    /// The configs to delete
    #[arg(long, group = "changes", value_name = "NAME,…", value_delimiter = ',')]
    delete_config: Vec<String>,

    #[command(flatten)]
    entity: EntityArgs,
    #[command(flatten)]
    connection: ToolConnection,
}

impl ConfigsTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (entity, changes) = (self.entity.resolve()?, self.changes()?);
        let client = self.connection.args()?.client_without_settings().await?;
        let lines = match entity {
            Entity::Clients(parts) if self.describe => {
                user_configs::describe(&client, &parts).await?
            }
            Entity::Clients(parts) => {
                user_configs::alter(&client, &parts, &changes).await?;
                let (kind, name) = &parts[0];
                vec![completed(
                    kind.trim_end_matches("-id"),
                    name.as_deref().unwrap_or_default(),
                )]
            }
            Entity::Resource((kind, name)) if self.describe => {
                self.describe_all(&client, &kind, name).await?
            }
            Entity::Resource((kind, name)) => {
                let name = name.ok_or_else(name_required)?;
                let changes = Vec::from_iter(
                    changes
                        .iter()
                        .map(|(name, value)| alteration(name, value.as_ref())),
                );
                client
                    .admin()
                    .alter_configs(&resource(&kind, &name)?, &changes, false)
                    .await?;
                vec![completed(kind.trim_end_matches('s'), &name)]
            }
        };
        let mut output = Output::new();
        output.lines(&lines)?;
        Ok(output.finish()?)
    }

    fn changes(&self) -> Result<Vec<ConfigChange>, CommandError> {
        let mut changes = Vec::from_iter(
            self.delete_config
                .iter()
                .map(|it| (it.trim().to_owned(), None)),
        );
        if let Some(path) = &self.add_config_file {
            changes.extend(
                read_file(path)?
                    .into_iter()
                    .map(|it| (it.name, Some(it.value.expose().to_owned()))),
            );
        }
        for text in &self.add_config {
            changes.extend(
                parse_configs(text)?
                    .into_iter()
                    .map(|(name, value)| (name, Some(value))),
            );
        }
        Ok(changes)
    }

    async fn describe_all(
        &self,
        client: &Client,
        kind: &str,
        name: Option<String>,
    ) -> Result<Vec<String>, CommandError> {
        let names = match (name, kind) {
            (Some(name), _) => vec![name],
            (None, "topics") => client
                .admin()
                .list_topics()
                .await?
                .iter()
                .map(|it| it.name.to_string())
                .collect(),
            (None, "brokers") => client
                .view()
                .brokers
                .keys()
                .map(ToString::to_string)
                .chain([String::new()])
                .collect(),
            (None, _) => return Err(name_required()),
        };
        let mut lines = Vec::new();
        for name in names {
            let resource = resource(kind, &name)?;
            let own = own_source(&resource);
            lines.push(if name.is_empty() {
                format!("Default configs for {kind} in the cluster are:")
            } else {
                let which = if self.all { "All" } else { "Dynamic" };
                format!(
                    "{which} configs for {} {name} are:",
                    kind.trim_end_matches('s')
                )
            });
            let mut entries = client.admin().describe_configs(&resource, true).await?;
            entries.retain(|it| self.all || it.source == own);
            entries.sort_by(|one, other| one.name.cmp(&other.name));
            lines.extend(entries.iter().map(entry_line));
        }
        Ok(lines)
    }
}

fn completed(kind: &str, name: &str) -> String {
    if name.is_empty() {
        format!("Completed updating default config for {kind}s in the cluster.")
    } else {
        format!("Completed updating config for {kind} {name}.")
    }
}

fn own_source(resource: &ConfigResource) -> ConfigSource {
    match resource {
        ConfigResource::Topic(_) => ConfigSource::Topic,
        ConfigResource::Broker(_) => ConfigSource::DynamicBroker,
        ConfigResource::AllBrokers => ConfigSource::DynamicBrokerDefault,
        ConfigResource::BrokerLogger(_) => ConfigSource::BrokerLogger,
        ConfigResource::Group(_) => ConfigSource::Group,
        ConfigResource::ClientMetrics(_) => ConfigSource::ClientMetrics,
        ConfigResource::Link(_) | ConfigResource::Tenant(_) => ConfigSource::Default,
    }
}

fn entry_line(entry: &ConfigEntry) -> String {
    let shown = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".to_owned());
    let synonyms = entry.synonyms.iter().map(|it| {
        format!(
            "{}:{}={}",
            it.source.kafka_name(),
            it.name,
            shown(&it.value)
        )
    });
    let (synonyms, value) = (Vec::from_iter(synonyms).join(", "), shown(&entry.value));
    format!(
        "  {}={value} sensitive={} synonyms={{{synonyms}}}",
        entry.name, entry.is_sensitive
    )
}
