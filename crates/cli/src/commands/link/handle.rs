//! One link of a cluster. Commands change its configs, and then wait until the brokers have acted on them.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, ConfigResource, LinkDescription, LinkedTopic};
use ottla_client::text::durations::parse_duration;
use ottla_client::{Address, Client, ClientConfig};
use ottla_platform::clock;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{
    LinkReport, MIRROR, MirrorState, PRIMARY, REQUEST, ROLE, fits,
};
use tokio::time::{Instant, sleep};

use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::properties;

const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A command that waits says why this often.
const NOTICE_INTERVAL: Duration = Duration::from_secs(5);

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

pub(super) struct Link {
    pub(super) client: Client,
    /// As it was read last.
    pub(super) now: LinkDescription,
    pub(super) timeout: Duration,
}

impl LinkArgs {
    pub(super) async fn open(&self, timeout: Duration) -> Result<Link, CommandError> {
        Link::open(
            self.connect.client_without_settings().await?,
            &self.name,
            timeout,
        )
        .await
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
                eprintln!(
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
    Client::connect(config).await.map_err(|error| {
        CommandError::failed(format!(
            "cannot connect to the source (see --source-config): {error}"
        ))
    })
}

impl ChangeArgs {
    pub(super) fn selects(&self, topic: &str) -> bool {
        self.topic.is_empty() || self.topic.iter().any(|it| fits(it, topic))
    }

    /// The link's mirrors that the options select.
    pub(super) fn mirrors(&self, link: &LinkDescription) -> Result<Vec<String>, CommandError> {
        if let Some(unknown) = self
            .topic
            .iter()
            .find(|pattern| !link.topics.keys().any(|it| fits(pattern, it)))
        {
            return Err(CommandError::Failed(escaped(&format!(
                "link {} has no mirror {unknown}",
                link.name
            ))));
        }
        Ok(link
            .mirrors()
            .map(|it| it.0.clone())
            .filter(|it| self.selects(it))
            .collect())
    }
}

pub(super) async fn names_of_links(client: &Client) -> Result<Vec<String>, CommandError> {
    match client.admin().list_links().await {
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {
            Err(CommandError::failed(
                "this cluster does not support links: connect to an Ottla cluster of a release that has them",
            ))
        }
        names => Ok(names?),
    }
}

impl Link {
    pub(super) async fn open(
        client: Client,
        name: &str,
        timeout: Duration,
    ) -> Result<Link, CommandError> {
        names_of_links(&client).await?;
        let now = client.admin().describe_link(name).await?;
        let now = now.ok_or_else(|| {
            CommandError::Failed(format!(
                "link {} does not exist: run `ottla link list` to see all links",
                escaped(name)
            ))
        })?;
        Ok(Link {
            client,
            now,
            timeout,
        })
    }

    pub(super) async fn alter(
        &self,
        changes: &[AlterConfigOp],
        validate_only: bool,
    ) -> Result<(), CommandError> {
        Ok(self
            .client
            .admin()
            .alter_configs(
                &ConfigResource::Link(self.now.name.clone()),
                changes,
                validate_only,
            )
            .await?)
    }

    pub(super) async fn alter_topics(
        &self,
        topics: &[(String, Vec<AlterConfigOp>)],
    ) -> Result<(), CommandError> {
        let errors = self.client.admin().alter_topic_configs(topics).await?;
        if errors.is_empty() {
            Ok(())
        } else {
            Err(CommandError::rejected(&Vec::from_iter(
                errors.iter().map(ToString::to_string),
            )))
        }
    }

    /// Reads the link until `obstacle` returns nothing, and shows what it returns meanwhile.
    pub(super) async fn wait(
        &mut self,
        mut obstacle: impl FnMut(&LinkDescription) -> Result<Option<String>, CommandError>,
    ) -> Result<(), CommandError> {
        let (began, mut shown_at) = (Instant::now(), Instant::now());
        loop {
            let read_at = Instant::now();
            // A broker may not know a new link yet.
            let why = match self.client.admin().describe_link(&self.now.name).await? {
                Some(link) => {
                    self.now = link;
                    obstacle(&self.now)?
                }
                None => Some("the link does not exist".to_owned()),
            };
            let Some(why) = why.as_deref().map(escaped) else {
                return Ok(());
            };
            if began.elapsed() > self.timeout {
                return Err(CommandError::Failed(format!("timed out: {why}")));
            } else if shown_at.elapsed() >= NOTICE_INTERVAL {
                eprintln!("waiting: {why}");
                shown_at = Instant::now();
            }
            sleep(CHECK_INTERVAL.max(read_at.elapsed().min(NOTICE_INTERVAL / 5))).await;
        }
    }

    /// Has the controller run a round now, and returns its report.
    pub(super) async fn round(&mut self, kind: &str) -> Result<LinkReport, CommandError> {
        if self.now.settings.is_paused {
            return Err(CommandError::Failed(format!(
                "link {0} is paused: run `ottla link resume {0}`",
                self.now.name
            )));
        }
        let request = format!("{kind} {}", clock::system().now_ms());
        self.alter(&[AlterConfigOp::new(REQUEST, Some(&request))], false)
            .await?;
        let is_done =
            |link: &LinkDescription| link.report.as_ref().is_some_and(|it| it.request == request);
        self.wait(|link| {
            Ok((!is_done(link)).then(|| "the controller is copying topics and offsets".to_owned()))
        })
        .await?;
        Ok(self.now.report.clone().unwrap_or_default())
    }

    /// Makes mirrors writable. Clients are let in last, because they would take the old leader epochs for a truncation.
    pub(super) async fn promote(
        &mut self,
        mirrors: &[String],
        change: &ChangeArgs,
    ) -> Result<(), CommandError> {
        self.alter_topics(&Vec::from_iter(
            mirrors
                .iter()
                .map(|it| (it.clone(), vec![AlterConfigOp::new(MIRROR, None)])),
        ))
        .await?;
        self.wait(|link| {
            let is_pending = |(name, it): &(&String, &LinkedTopic)| {
                (!it.is_mirror || mirrors.contains(name)) && it.state() != MirrorState::Promoted
            };
            let pending =
                Vec::from_iter(link.topics.iter().filter(is_pending).map(|it| it.0.clone()));
            Ok((!pending.is_empty())
                .then(|| format!("these topics are being promoted: {}", some_of(&pending))))
        })
        .await?;
        if change.topic.is_empty() {
            self.alter(&[AlterConfigOp::new(ROLE, Some(PRIMARY))], false)
                .await?;
        }
        Ok(())
    }
}

/// Why one of these mirrors is not following its source. It is an error if one never will.
pub(super) fn not_following(
    link: &LinkDescription,
    mirrors: &[String],
) -> Result<Option<String>, CommandError> {
    let topics = mirrors
        .iter()
        .filter_map(|name| Some((name, link.topics.get(name)?)));
    let partitions = topics.flat_map(|(name, topic)| {
        topic
            .partitions
            .iter()
            .enumerate()
            .map(move |it| (name, it.0, it.1))
    });
    let Some((name, number, status)) = partitions
        .filter(|it| it.2.state != MirrorState::Following)
        .max_by_key(|it| it.2.state)
    else {
        return Ok(None);
    };
    let text = format!(
        "{name}-{number} is {}{}",
        status.state.name(),
        status
            .reason
            .as_ref()
            .map_or(String::new(), |it| format!(": {it}"))
    );
    match status.state {
        MirrorState::Stopped => Err(CommandError::Failed(format!(
            "{text}\nottla: use `ottla link rejoin` to copy it again, or `ottla link failover` to keep it as it is"
        ))),
        MirrorState::Paused => Err(CommandError::Failed(format!(
            "{text}: run `ottla link resume`"
        ))),
        _ => Ok(Some(text)),
    }
}

/// Prints what a round has left out.
pub(super) fn warn_of(report: &LinkReport) {
    report
        .source_error
        .iter()
        .chain(&report.problems)
        .for_each(|it| eprintln!("warning: {}", escaped(it)));
    report
        .notes
        .iter()
        .for_each(|it| eprintln!("note: {}", escaped(it)));
    if !report.active_here.is_empty() {
        eprintln!(
            "note: the offsets of these groups are not copied, because they have members here: {}",
            escaped(&report.active_here.join(", "))
        );
    }
}
