//! `ottla retry create`.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use ottla_client::Client;
use ottla_client::admin::{ConfigResource, ConfigSource, NewTopic};
use ottla_dead_letters::TOPIC_CONFIG;
use ottla_metadata::policy::RETRY_HEADER_BYTES;
use ottla_metadata::topic_name::TopicName;
use ottla_protocol::extensions::jobs::{
    FORWARD_DEAD_TO, FORWARD_TO, RETRY_ATTEMPTS, RETRY_BACKOFF, RETRY_BACKOFF_MAX, RETRY_GROUP,
};
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::topic_configs::{ConfigValues, ExistingTopic, alteration, read_topics, values_from};
use crate::topic_names::explained;

const DELAY_DEFAULT: Duration = Duration::from_secs(1);
const DELAY_MAX_DEFAULT: Duration = Duration::from_secs(3600);
/// The new topics must accept the records of the group's topics.
const SIZE_LIMIT: &str = "max.message.bytes";

/// Set up retries and dead letters for a consumer group
#[derive(Debug, Subcommand)]
pub(crate) enum RetryCommand {
    Create(CreateRetryArgs),
}

/// Create the topics for the retries and dead letters of a consumer group
///
/// When a consumer fails to process a record, it writes the record with its headers to GROUP.retry. After the backoff,
/// the brokers copy it to GROUP.again, to which the group also subscribes. After the last attempt, they copy it to
/// dlq.GROUP instead. Repeat the command to change the backoff or the number of attempts.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla retry create billing --topic orders
  ottla retry create billing --topic orders --backoff fixed --delay 30s --attempts 10")]
pub(crate) struct CreateRetryArgs {
    /// The consumer group
    #[arg(value_name = "GROUP")]
    group: String,

    /// The topics that the group reads; the new topics get as many partitions and replicas as the largest of them
    #[arg(
        short,
        long,
        value_name = "TOPIC,…",
        value_delimiter = ',',
        required = true
    )]
    topic: Vec<String>,

    /// How often a record is processed at most, including the first time
    #[arg(long, value_name = "COUNT", default_value = "5", value_parser = clap::value_parser!(u32).range(1..))]
    attempts: u32,

    /// How long a record waits before each retry
    #[arg(long, value_name = "KIND", default_value = "exponential")]
    backoff: BackoffKind,

    /// The delay before the first retry [default: 1s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    delay: Option<Duration>,

    /// The longest delay of an exponential backoff [default: 1h]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    max_delay: Option<Duration>,

    /// Use this name instead of the group's in the names of the new topics
    #[arg(long, value_name = "NAME")]
    name: Option<String>,

    /// Only print what would be created or changed
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object with the names of the topics
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum BackoffKind {
    /// No delay
    Immediate,
    /// Always --delay
    Fixed,
    /// First --delay, then twice as long each time, varied by up to 20%
    Exponential,
}

impl RetryCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let RetryCommand::Create(command) = self;
        command.run().await
    }
}

impl CreateRetryArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (first, longest) = self
            .delays()
            .map_err(|it| CommandError::Usage(it.to_owned()))?;
        let base = self.name.as_ref().unwrap_or(&self.group);
        let (retry, again) = (format!("{base}.retry"), format!("{base}.again"));
        TopicName::parse(&retry).map_err(|error| {
            CommandError::Usage(format!(
                "{}; choose a name for the topics with --name",
                escaped(&error.to_string())
            ))
        })?;
        let client = self.connect.client_without_settings().await?;
        let (admin, group) = (client.admin(), ConfigResource::Group(self.group.clone()));
        let of_group = values_from(
            &admin.describe_configs(&group, false).await?,
            ConfigSource::Group,
        );
        let dead = of_group
            .get(TOPIC_CONFIG)
            .filter(|it| !it.is_empty())
            .cloned()
            .unwrap_or_else(|| format!("dlq.{base}"));
        let policy = [
            (FORWARD_TO, again.clone()),
            (FORWARD_DEAD_TO, dead.clone()),
            (RETRY_GROUP, self.group.clone()),
            (RETRY_ATTEMPTS, self.attempts.to_string()),
            (RETRY_BACKOFF, first.as_millis().to_string()),
            (RETRY_BACKOFF_MAX, longest.as_millis().to_string()),
        ];
        let wanted = [
            (&again, ConfigValues::new()),
            (
                &dead,
                ConfigValues::from([(
                    "errors.deadletterqueue.group.enable".to_owned(),
                    "true".to_owned(),
                )]),
            ),
            (
                &retry,
                policy.map(|(name, value)| (name.to_owned(), value)).into(),
            ),
        ];
        let naming = [alteration(TOPIC_CONFIG, Some(&dead))];
        admin.alter_configs(&group, &naming, true).await?;
        self.establish(&client, wanted).await?;
        if self.json {
            let mut output = Output::new();
            output.json(&json!({"retry_topic": retry, "again_topic": again, "dead_letter_topic": dead, "dry_run": self.dry_run}))?;
            output.finish()?;
        }
        if !self.dry_run {
            admin.alter_configs(&group, &naming, false).await?;
            message!(
                "the consumers of {} should also subscribe to {again}, and write failed records to {retry}",
                escaped(&self.group)
            );
        }
        Ok(())
    }

    /// The first and the longest delay.
    fn delays(&self) -> Result<(Duration, Duration), &'static str> {
        let first = self.delay.unwrap_or(DELAY_DEFAULT);
        match (self.backoff, self.max_delay) {
            (BackoffKind::Immediate, _) if self.delay.is_some() => {
                Err("--delay cannot be used with --backoff immediate")
            }
            (BackoffKind::Immediate | BackoffKind::Fixed, Some(_)) => {
                Err("--max-delay can be used only with --backoff exponential")
            }
            (BackoffKind::Immediate, None) => Ok((Duration::ZERO, Duration::ZERO)),
            (BackoffKind::Fixed, None) => Ok((first, first)),
            (BackoffKind::Exponential, Some(longest)) if longest < first => {
                Err("--max-delay must be at least --delay, which is 1s by default")
            }
            (BackoffKind::Exponential, longest) => {
                Ok((first, longest.unwrap_or(DELAY_MAX_DEFAULT.max(first))))
            }
        }
    }

    /// The largest batch that one of the group's topics accepts.
    async fn size_limit(&self, client: &Client) -> Result<i32, CommandError> {
        let admin = client.admin();
        let mut size_limit = 0;
        for name in &self.topic {
            if let Err(error) = admin.describe_topic(name).await {
                return Err(explained(client, name, error).await.into());
            }
            let configs = admin
                .describe_configs(&ConfigResource::Topic(name.clone()), false)
                .await?;
            let limit = configs
                .iter()
                .find(|it| it.name == SIZE_LIMIT)
                .and_then(|it| it.value.as_ref()?.trim().parse::<i32>().ok());
            size_limit = size_limit.max(limit.unwrap_or(0));
        }
        Ok(size_limit)
    }

    /// Creates the topics that are missing, and sets these configs on the others. The retry topic is the last.
    async fn establish(
        &self,
        client: &Client,
        wanted: [(&String, ConfigValues); 3],
    ) -> Result<(), CommandError> {
        let admin = client.admin();
        let size_limit = self.size_limit(client).await?;
        let found = read_topics(client, |name| {
            self.topic
                .iter()
                .chain(wanted.iter().map(|it| it.0))
                .any(|it| it == name)
        })
        .await?;
        // All records of another topic would be delivered to the group.
        if found
            .get(wanted[2].0)
            .is_some_and(|it| it.configs.get(RETRY_GROUP) != Some(&self.group))
        {
            return Err(CommandError::Failed(format!(
                "topic {} exists, and is not the retry topic of this group: delete it, or choose other names with --name",
                wanted[2].0
            )));
        }
        let sources: Vec<&ExistingTopic> =
            self.topic.iter().filter_map(|it| found.get(it)).collect();
        let limit_of = |configs: &ConfigValues| {
            size_limit.saturating_add(
                RETRY_HEADER_BYTES
                    * if configs.contains_key(FORWARD_TO) {
                        1
                    } else {
                        2
                    },
            )
        };
        let (existing, missing): (Vec<_>, Vec<_>) =
            wanted.into_iter().partition(|it| found.contains_key(it.0));
        let missing = Vec::from_iter(missing.into_iter().map(|(name, configs)| {
            NewTopic {
                name: name.clone(),
                partitions: sources.iter().map(|it| it.partitions).max(),
                replication_factor: sources.iter().map(|it| it.replication_factor).max(),
                assignments: Vec::new(),
                configs: [(SIZE_LIMIT.to_owned(), limit_of(&configs).to_string())]
                    .into_iter()
                    .chain(configs)
                    .collect(),
            }
        }));
        for validate_only in [true, self.dry_run]
            .into_iter()
            .filter(|_| !missing.is_empty())
        {
            admin
                .create_topics(&missing, validate_only)
                .await?
                .into_iter()
                .try_for_each(|it| it.map(drop))?;
        }
        missing.iter().for_each(|it| {
            message!(
                "{} topic {}",
                if self.dry_run {
                    "would create"
                } else {
                    "created"
                },
                it.name
            )
        });
        for (name, configs) in existing {
            let changed = Vec::from_iter(
                configs
                    .iter()
                    .filter(|(key, value)| found[name].configs.get(*key) != Some(value)),
            );
            let changes = Vec::from_iter(
                changed
                    .iter()
                    .map(|&(key, value)| alteration(key, Some(value))),
            );
            if !changes.is_empty() {
                admin
                    .alter_configs(&ConfigResource::Topic(name.clone()), &changes, self.dry_run)
                    .await?;
            }
            if changed.is_empty() {
                message!("topic {name} already exists");
            }
            for (key, value) in changed {
                message!(
                    "{} {key}={} on topic {name}",
                    if self.dry_run { "would set" } else { "set" },
                    escaped(value)
                );
            }
        }
        Ok(())
    }
}
