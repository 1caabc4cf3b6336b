//! `ottla link create`, `alter`, `pause`, `resume` and `delete`.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, ConfigResource};
use ottla_client::text::quantities::{counted, parse_quantity};
use ottla_links::operator::{LinkHandle, names_of_links};
use ottla_protocol::extensions::links::{self, LinkSettings, check_link_name};

use super::handle::{LinkArgs, SourceArgs, connect_to_source, context, show_round};
use crate::confirm::ConfirmOrDryRunArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;

const WAIT_MAX: Duration = Duration::from_secs(300);

type Configs = BTreeMap<String, String>;

/// Create a link, and start to copy topics from another cluster
///
/// The source can be any Kafka cluster. This command and all brokers here must be able to reach it. The link stores the
/// passwords and keys from --source-config, and never shows them.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla link create old --source kafka1:9092 --source-config old.properties --topic '*' --group '*' --acls
  ottla link create dr --source east:9094 --topic '*' --group '*' --standby-listener CLIENT
  ottla link create eu --source eu:9092 --topic orders --prefix eu.")]
pub(crate) struct CreateLinkArgs {
    #[command(flatten)]
    options: LinkOptions,

    /// This cluster takes the writes now, so copy nothing until a switchover or a failover
    #[arg(long)]
    primary: bool,

    /// The ID of the source cluster; with it, this command does not connect to the source
    #[arg(long, value_name = "ID")]
    source_cluster_id: Option<String>,

    #[command(flatten)]
    link: LinkArgs,
}

/// Change what a link copies, or how it connects
///
/// Each option replaces the whole value. If you change an address, the stored secrets are removed, so give --source-config
/// again. On a primary without mirrors, --source can name another cluster, which then takes the place of a lost standby.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla link alter old --rate 20M
  ottla link alter old --unset bytes.per.second,acls")]
pub(crate) struct AlterLinkArgs {
    #[command(flatten)]
    options: LinkOptions,

    /// Remove these configs, named as `ottla link describe` prints them
    #[arg(long, value_name = "CONFIG,…", value_delimiter = ',')]
    unset: Vec<String>,

    #[command(flatten)]
    link: LinkArgs,
}

/// Delete a link that has no mirrors; promoted topics and everything else that it has copied remain
#[derive(Args, Debug)]
pub(crate) struct DeleteLinkArgs {
    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,

    #[command(flatten)]
    link: LinkArgs,
}

#[derive(Args, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "they are flags")]
struct LinkOptions {
    #[command(flatten)]
    source: SourceArgs,

    /// The topics to copy, including those that are created later; * matches any text
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// The topics not to copy
    #[arg(long, value_name = "TOPIC,…", value_delimiter = ',')]
    exclude_topic: Vec<String>,

    /// The groups whose offsets and configs are copied; * matches any text
    #[arg(short, long, value_name = "GROUP,…", value_delimiter = ',')]
    group: Vec<String>,

    /// Begin the name of each mirror with this text
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,

    /// Copy ACLs, roles and tenants
    #[arg(long)]
    acls: bool,

    /// Copy quotas
    #[arg(long)]
    quotas: bool,

    /// Copy all schemas, from the topic _schemas if the source has it, and make the registry here read-only [default: copy
    /// those of an Ottla cluster beside the schemas that are here]
    #[arg(long)]
    schemas: bool,

    /// Copy no schemas, because the mirrors need none
    #[arg(long, conflicts_with_all = ["schemas", "source_registry"])]
    no_schemas: bool,

    /// Like --schemas, but read them from this HTTP port of an Ottla broker
    #[arg(long, value_name = "URL")]
    source_registry: Option<String>,

    /// Keep records for as long as the retention here says, even if the source deletes them
    #[arg(long)]
    own_retention: bool,

    /// What becomes of a mirror whose source topic is deleted [default: set-aside on a standby, and otherwise keep]
    #[arg(long, value_name = "POLICY", value_parser = ["keep", "set-aside"])]
    deleted_topics: Option<String>,

    /// Keep copying a compacted topic that is behind for longer than its delete.retention.ms; deleted keys may then remain
    #[arg(long)]
    accept_missed_tombstones: bool,

    /// The most that each broker fetches per second, such as 100M
    #[arg(long, value_name = "BYTES", value_parser = parse_quantity)]
    rate: Option<f64>,

    /// The most that each broker keeps in memory [default: 64 MiB]
    #[arg(long, value_name = "BYTES", value_parser = parse_quantity)]
    buffer: Option<f64>,

    /// Reject connections on these listeners while the other cluster is the primary
    #[arg(long, value_name = "LISTENER,…", value_delimiter = ',')]
    standby_listener: Vec<String>,

    /// Validate the options without changing anything
    #[arg(long)]
    dry_run: bool,
}

impl LinkOptions {
    /// Those that are given.
    fn configs(
        &self,
        security: &ottla_client::security::SecuritySettings,
    ) -> Result<Configs, CommandError> {
        let list = |items: &[String]| (!items.is_empty()).then(|| items.join(","));
        let (flag, bytes) = (
            |is_set: bool| is_set.then(|| "true".to_owned()),
            |it: Option<f64>| it.map(|it| (it as u64).to_string()),
        );
        let all = [
            (links::SERVERS, self.source.source.clone()),
            (links::TOPICS, list(&self.topic)),
            (links::EXCLUDED_TOPICS, list(&self.exclude_topic)),
            (links::GROUPS, list(&self.group)),
            (links::PREFIX, self.prefix.clone()),
            (links::ACLS, flag(self.acls)),
            (links::QUOTAS, flag(self.quotas)),
            (
                links::SCHEMAS,
                flag(self.schemas || self.source_registry.is_some())
                    .or_else(|| self.no_schemas.then(|| "false".to_owned())),
            ),
            (
                links::REGISTRY_URL,
                self.source_registry
                    .as_deref()
                    .map(crate::commands::backup::registry::named_url)
                    .transpose()?,
            ),
            (links::OWN_RETENTION, flag(self.own_retention)),
            (links::DELETED_TOPICS, self.deleted_topics.clone()),
            (
                links::ACCEPT_MISSED_TOMBSTONES,
                flag(self.accept_missed_tombstones),
            ),
            (links::RATE, bytes(self.rate)),
            (links::BUFFER, bytes(self.buffer)),
            (links::STANDBY_LISTENERS, list(&self.standby_listener)),
        ];
        let client = security
            .without_files()
            .map_err(|error| CommandError::Usage(format!("--source-config: {error}")))?;
        let client = client
            .into_iter()
            .map(|(name, value)| (name, Some(value.expose().to_owned())));
        Ok(all
            .into_iter()
            .chain(client)
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect())
    }
}

fn changes_to(configs: &Configs) -> Vec<AlterConfigOp> {
    configs
        .iter()
        .map(|(name, value)| AlterConfigOp::new(name, Some(value)))
        .collect()
}

impl CreateLinkArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (options, name) = (&self.options, &self.link.name);
        check_link_name(name).map_err(CommandError::Usage)?;
        if options.source.source.is_none() || options.topic.is_empty() {
            return Err(CommandError::Usage(
                "a link needs --source and --topic; to copy all topics, use --topic '*'".to_owned(),
            ));
        }
        let config = options.source.config("")?;
        let mut configs = options.configs(&config.security)?;
        let client = self.link.connect.client_without_settings().await?;
        if names_of_links(&client).await?.contains(name) {
            return Err(CommandError::Failed(format!(
                "link {name} already exists: to change it, use `ottla link alter`"
            )));
        }
        let source = match self.source_cluster_id {
            Some(_) => None,
            None => Some(connect_to_source(config).await?),
        };
        let id = self
            .source_cluster_id
            .or_else(|| source.as_ref()?.view().cluster_id.clone());
        configs.insert(
            links::CLUSTER_ID.to_owned(),
            id.ok_or_else(|| CommandError::failed("the source does not report a cluster ID"))?,
        );
        configs.extend(
            self.primary
                .then(|| (links::ROLE.to_owned(), links::PRIMARY.to_owned())),
        );
        let settings =
            LinkSettings::parse(&configs).map_err(|why| CommandError::Usage(escaped(&why)))?;
        client
            .admin()
            .alter_configs(
                &ConfigResource::Link(name.clone()),
                &changes_to(&configs),
                options.dry_run,
            )
            .await?;
        if options.dry_run {
            let topics = match &source {
                Some(source) => source.admin().list_topics().await?,
                None => Vec::new(),
            };
            let names = Vec::from_iter(
                topics
                    .iter()
                    .filter(|it| !it.is_internal && settings.selects_topic(&it.name))
                    .map(|it| it.name.to_string()),
            );
            message!("would create link {name}");
            if source.is_some() {
                message!(
                    "it selects {}: {}",
                    counted(names.len(), "topic"),
                    escaped(&some_of(&names))
                );
            }
            return Ok(());
        }
        let now = ottla_client::admin::LinkDescription {
            name: name.clone(),
            configs: BTreeMap::new(),
            settings,
            report: None,
            topics: BTreeMap::new(),
            switchover: None,
        };
        let mut link = LinkHandle::new(client, now, WAIT_MAX, context());
        show_round(&mut link).await?;
        link.wait(|_| Ok(None)).await?;
        message!(
            "created link {name} with {}; run `ottla link describe {name}` to see its progress",
            counted(link.now.mirrors().count(), "mirror")
        );
        Ok(())
    }
}

impl AlterLinkArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (mut link, options) = (self.link.open(WAIT_MAX).await?, &self.options);
        let configs =
            options.configs(&options.source.config(&link.now.settings.servers)?.security)?;
        if let Some(name) = self.unset.iter().find(|it| {
            [links::SERVERS, links::ROLE].contains(&it.as_str())
                || !link.now.configs.contains_key(*it)
        }) {
            return Err(CommandError::Usage(format!(
                "--unset: the link has no config {} that can be removed",
                escaped(name)
            )));
        }
        let is_replaced = |name: &String| {
            options.source.source_config.is_some() && links::is_client_setting(name)
        };
        let removed = link.now.configs.keys().filter(|it| {
            (self.unset.contains(it) || is_replaced(it)) && !configs.contains_key(*it)
        });
        let changes = Vec::from_iter(
            removed
                .map(|it| AlterConfigOp::new(it, None))
                .chain(changes_to(&configs)),
        );
        if changes.is_empty() {
            return Err(CommandError::Usage(
                "nothing to change: give at least one option".to_owned(),
            ));
        }
        link.alter(&changes, options.dry_run).await?;
        if !options.dry_run && !link.now.settings.is_paused {
            if options.source.source.is_some()
                && let Some(id) = link.accept_new_standby().await?
            {
                message!("the standby is now cluster {}", escaped(&id));
            }
            show_round(&mut link).await?;
        }
        message!(
            "{} link {}",
            if options.dry_run {
                "would change"
            } else {
                "changed"
            },
            link.now.name
        );
        Ok(())
    }
}

impl DeleteLinkArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (link, change) = (
            self.link.open(WAIT_MAX).await?,
            [AlterConfigOp::new(links::SERVERS, None)],
        );
        link.alter(&change, true).await?;
        self.confirm
            .ask_on_cluster(&link.client, &format!("delete link {}", link.now.name))?;
        link.alter(&change, false).await?;
        message!("deleted link {}", link.now.name);
        Ok(())
    }
}

pub(super) async fn set_paused(link: LinkArgs, is_paused: bool) -> Result<(), CommandError> {
    let link = link.open(WAIT_MAX).await?;
    link.alter(
        &[AlterConfigOp::new(
            links::PAUSED,
            is_paused.then_some("true"),
        )],
        false,
    )
    .await?;
    message!(
        "{} link {}",
        if is_paused { "paused" } else { "resumed" },
        link.now.name
    );
    Ok(())
}
