//! `ottla topic clone`: chooses the offsets, and creates a topic with the config that makes it a clone.

use std::collections::BTreeMap;

use clap::Args;
use ottla_client::admin::{ConfigResource, NewTopic};
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::operations::CLONE_CONFIG;
use ottla_protocol::CleanupPolicy;
use serde_json::json;

use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::properties::{Property, parse_config};
use crate::quantities::counted;
use crate::table;
use crate::times::{TimeArg, parse_time};

/// Create a topic that starts with the records of an existing topic, without copying the data
///
/// The clone starts with the same offsets, configs and replica assignment as its source topic, and is independent
/// afterwards. The cloned records end at a batch boundary, before any open transaction.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic clone orders orders-test
  ottla topic clone orders before-the-bug --time 2026-03-01T12:00:00Z --config retention.ms=-1
  ottla topic clone orders replay --offset 1200,980,1411      one offset per partition")]
pub(crate) struct CloneTopicArgs {
    /// The topic to clone
    source: String,

    /// The new topic's name
    name: String,

    /// Clone only the records below this offset; give one offset for all partitions, or one per partition
    #[arg(long, value_name = "OFFSET,…", value_delimiter = ',', value_parser = clap::value_parser!(i64).range(0..), conflicts_with = "time")]
    offset: Vec<i64>,

    /// Clone each partition up to, but not including, its first record at or after this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_time)]
    time: Option<TimeArg>,

    /// Override a config of the source topic; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_config)]
    config: Vec<Property>,

    /// Validate the request without creating the clone, and print the highest end offsets that the clone could
    /// have
    #[arg(long)]
    dry_run: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl CloneTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (source, name) = (&self.source, &self.name);
        // Before the offsets are read, because a held partition looks empty.
        if !client.admin().held_partitions(source).await?.is_empty() {
            return Err(CommandError::failed(format!(
                "topic {source} cannot be cloned while it has held partitions because it grows: \
                 wait until `ottla topic describe {source}` shows no hold"
            )));
        }
        let mut ends = self.end_offsets(&client).await?;
        let texts: Vec<String> = ends.iter().map(i64::to_string).collect();
        let mut configs = self.config.clone();
        configs.push((
            CLONE_CONFIG.to_owned(),
            format!("{source}:{}", texts.join(",")),
        ));
        let topic = NewTopic {
            name: name.clone(),
            configs,
            ..NewTopic::default()
        };
        for created in client.admin().create_topics(&[topic], self.dry_run).await? {
            created?;
        }
        if !self.dry_run {
            ends = offsets(&client, name, ends.len(), OffsetSpec::Latest)
                .await
                .map_err(|error| {
                    CommandError::failed(format!(
                        "the clone {name} was created but is not ready yet; keep {source} until \
                     the clone is ready, and check the broker logs: {error}"
                    ))
                })?;
        }
        let mut output = Output::new();
        if self.json {
            output.json(&json!({"name": name, "source": source, "end_offsets": ends, "dry_run": self.dry_run}))?;
        } else {
            message!(
                "{} topic {source} as {name}",
                if self.dry_run {
                    "would clone"
                } else {
                    "cloned"
                }
            );
            let rows: Vec<_> = ends
                .iter()
                .enumerate()
                .map(|(number, end)| vec![number.to_string(), end.to_string()])
                .collect();
            output.lines(&table::lines(&[">PARTITION", ">END"], &rows))?;
        }
        Ok(output.finish()?)
    }

    async fn end_offsets(&self, client: &Client) -> Result<Vec<i64>, CommandError> {
        let source = &self.source;
        let count = client
            .admin()
            .describe_topic(source)
            .await?
            .partitions
            .len();
        let stable = offsets(client, source, count, OffsetSpec::Latest).await?;
        let wanted = match (
            self.time.as_ref().map(|it| it.announced("--time")),
            &self.offset[..],
        ) {
            (None, []) => return Ok(stable),
            (Some(time), _) => {
                offsets(client, source, count, OffsetSpec::Timestamp(time.max(0))).await?
            }
            (None, [all]) => vec![*all; count],
            (None, each) if each.len() == count => each.to_vec(),
            (None, each) => {
                return Err(CommandError::failed(format!(
                    "--offset has {} offsets, but {source} has {}",
                    each.len(),
                    counted(count, "partition")
                )));
            }
        };
        let configs = client
            .admin()
            .describe_configs(&ConfigResource::Topic(source.clone()), false)
            .await?;
        if configs.iter().any(|it| {
            it.name == "cleanup.policy"
                && it
                    .value
                    .as_ref()
                    .is_some_and(|it| CleanupPolicy::parse(it).compact)
        }) {
            return Err(CommandError::failed(format!(
                "{source} is compacted, so it cannot be cloned as of an earlier point: \
                 clone it without --offset and --time"
            )));
        }
        // −1: no record is as late.
        Ok(wanted
            .into_iter()
            .zip(stable)
            .map(|(wanted, stable)| {
                if wanted < 0 {
                    stable
                } else {
                    wanted.min(stable)
                }
            })
            .collect())
    }
}

async fn offsets(
    client: &Client,
    topic: &str,
    partitions: usize,
    spec: OffsetSpec,
) -> Result<Vec<i64>, ClientError> {
    let asked: BTreeMap<_, _> = (0..)
        .take(partitions)
        .map(|number| (TopicPartition::new(topic, number), spec))
        .collect();
    let found = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadCommitted)
        .await;
    found.into_values().map(|it| Ok(it?.offset.0)).collect()
}
