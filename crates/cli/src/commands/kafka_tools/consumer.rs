//! `kafka-console-consumer`. It joins groups with the consumer protocol (KIP-848).

use std::time::Duration;

use clap::{ArgGroup, Parser};
use ottla_client::consumer::{FetchedRecords, GroupConsumer, OffsetResetPolicy};
use ottla_client::membership::GroupSubscription;
use ottla_client::{Client, Consumer, ConsumerConfig, IfMissing, StartFrom, TopicPartition};
use ottla_platform::seed::Random;
use ottla_protocol::records::TimestampType;
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::timeout;

use super::connection::ToolConnection;
use super::formatter::RecordFormatter;
use crate::commands::serve::StopSignals;
use crate::failure::CommandError;
use crate::output::Output;
use crate::properties::{ClientProperty, Property, parse_property};

/// Print the records of topics
#[derive(Debug, Parser)]
#[command(name = "kafka-console-consumer", group = ArgGroup::new("topics").required(true))]
pub(super) struct ConsumerTool {
    /// The topic to read
    #[arg(long, group = "topics")]
    topic: Option<String>,
    /// Read all topics that match this regular expression
    #[arg(
        long,
        alias = "whitelist",
        group = "topics",
        conflicts_with = "partition"
    )]
    include: Option<String>,
    /// The consumer group, whose offsets are committed
    #[arg(long, conflicts_with = "partition")]
    group: Option<String>,
    /// Start at the earliest record if there is no committed offset
    #[arg(long)]
    from_beginning: bool,
    /// Read only this partition, without a group
    #[arg(long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Where to start in the partition: an offset, earliest or latest
    #[arg(long, requires = "partition", conflicts_with = "from_beginning", value_parser = parse_offset)]
    offset: Option<StartFrom>,
    /// Stop after this many records
    #[arg(long, value_name = "COUNT")]
    max_messages: Option<u64>,
    /// Stop if no record arrives for this long
    #[arg(long, value_name = "MILLISECONDS")]
    timeout_ms: Option<u64>,
    /// Sets isolation.level
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    /// How records are printed, such as print.key=true; may be repeated
    #[arg(long, alias = "property", value_name = "NAME=VALUE", value_parser = parse_property)]
    formatter_property: Vec<Property>,
    /// Sets the formatter property key.deserializer
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// Sets the formatter property value.deserializer
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
    /// Only the default formatter is supported
    #[arg(long, value_name = "CLASS", value_parser = DEFAULT_FORMATTERS)]
    formatter: Option<String>,

    #[command(flatten)]
    connection: ToolConnection,
}

const DEFAULT_FORMATTERS: [&str; 2] = [
    "org.apache.kafka.tools.consumer.DefaultMessageFormatter",
    "kafka.tools.DefaultMessageFormatter",
];

fn parse_offset(text: &str) -> Result<StartFrom, String> {
    match (&*text.to_ascii_lowercase(), text.parse()) {
        ("earliest", _) => Ok(StartFrom::Earliest),
        ("latest", _) => Ok(StartFrom::Latest),
        (_, Ok(offset @ 0..)) => Ok(StartFrom::Offset(Offset(offset))),
        _ => Err("the offset must be earliest, latest or a number from 0".to_owned()),
    }
}

enum RecordSource {
    Partition(Consumer),
    Group(Box<GroupConsumer>),
}

impl RecordSource {
    async fn next(&mut self) -> Result<FetchedRecords, CommandError> {
        match self {
            RecordSource::Partition(consumer) => {
                consumer.next().await.map_err(CommandError::failed)
            }
            RecordSource::Group(consumer) => consumer.next().await.map_err(CommandError::failed),
        }
    }
}

impl ConsumerTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let flags = [
            ("key", &self.key_deserializer),
            ("value", &self.value_deserializer),
        ]
        .into_iter();
        let flags = flags
            .filter_map(|(name, class)| Some((format!("{name}.deserializer"), class.clone()?)));
        let formatter =
            RecordFormatter::new(flags.chain(self.formatter_property.clone()).collect())?;
        let mut source = self.open().await?;
        let (mut signals, mut count) = (StopSignals::listen().map_err(CommandError::failed)?, 0);
        let printed = tokio::select! {
            printed = self.print(&mut source, &formatter, &mut count) => printed,
            _ = signals.next() => Ok(()),
        };
        let closed = match source {
            RecordSource::Partition(_) => Ok(()),
            RecordSource::Group(consumer) => consumer.close().await,
        };
        message!("Processed a total of {count} messages");
        printed.and(closed.map_err(CommandError::from))
    }

    async fn open(&self) -> Result<RecordSource, CommandError> {
        let settings = [
            ("isolation.level", self.isolation_level.clone()),
            (
                "auto.offset.reset",
                self.from_beginning.then(|| "earliest".to_owned()),
            ),
            ("group.id", self.group.clone()),
        ];
        let settings = settings
            .into_iter()
            .filter_map(|(name, value)| Some(ClientProperty::new(name, value?)));
        let mut config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Latest,
            ..ConsumerConfig::default()
        };
        let (mut group, mut commits) = (None, None);
        let mut take = |name: &str, value: &str| {
            match name {
                "group.id" => group = Some(value.to_owned()),
                "enable.auto.commit" => commits = Some(value.trim().eq_ignore_ascii_case("true")),
                _ => return config.set(name, value),
            }
            Ok(true)
        };
        let client = self
            .connection
            .with(settings.collect())?
            .client(&mut take)
            .await?;
        let subscription = match (&self.topic, self.partition) {
            (Some(topic), Some(number)) => {
                return self.open_partition(&client, config, topic, number).await;
            }
            (Some(topic), None) => {
                // The broker may create it. Otherwise the group assigns it when it exists.
                if let Err(error) = client.topic(topic, IfMissing::Create).await {
                    if error.code() != Some(ErrorCode::UnknownTopicOrPartition) {
                        return Err(error.into());
                    }
                    message!("ottla: the topic does not exist yet; waiting for it");
                }
                GroupSubscription::Topics([topic.clone()].into())
            }
            (None, _) => GroupSubscription::Pattern(self.include.clone().unwrap_or_default()),
        };
        let commits = commits.unwrap_or(group.is_some());
        let group = group.unwrap_or_else(|| {
            format!(
                "console-consumer-{}",
                Random::from_system().below(1_000_000_000)
            )
        });
        let consumer = GroupConsumer::new(&client, config, (&group, subscription), commits);
        Ok(RecordSource::Group(Box::new(consumer)))
    }

    async fn open_partition(
        &self,
        client: &Client,
        config: ConsumerConfig,
        topic: &str,
        number: i32,
    ) -> Result<RecordSource, CommandError> {
        let topic = client.topic(topic, IfMissing::Fail).await?;
        let default = if self.from_beginning {
            StartFrom::Earliest
        } else {
            StartFrom::Latest
        };
        let start = (
            TopicPartition::new(topic.name.clone(), number),
            self.offset.unwrap_or(default),
        );
        Ok(RecordSource::Partition(Consumer::new(
            client,
            config,
            [start],
        )))
    }

    async fn print(
        &self,
        source: &mut RecordSource,
        formatter: &RecordFormatter,
        count: &mut u64,
    ) -> Result<(), CommandError> {
        let (mut output, count_max) = (Output::new(), self.max_messages.unwrap_or(u64::MAX));
        let patience = self.timeout_ms.map_or(Duration::MAX, Duration::from_millis);
        while *count < count_max {
            // As in Kafka, a timeout is not an error.
            let Ok(fetched) = timeout(patience, source.next()).await else {
                break;
            };
            let fetched = fetched?;
            let mut next_offset = fetched.next_offset;
            for record in fetched.records() {
                let record = record.map_err(CommandError::failed)?;
                if *count == count_max {
                    next_offset = record.offset;
                    break;
                }
                let line = formatter.line(
                    fetched.partition.partition,
                    &record,
                    timestamp_type(&fetched, record.offset),
                );
                let line = line.map_err(|reason| {
                    CommandError::Failed(format!(
                        "{} at offset {}: {reason}",
                        fetched.partition, record.offset
                    ))
                })?;
                output.bytes(&line)?;
                *count += 1;
            }
            output.flush()?;
            if let RecordSource::Group(consumer) = source {
                consumer.mark_processed(&fetched.partition, next_offset);
            }
        }
        Ok(output.finish()?)
    }
}

/// The type of the timestamps in the batch that contains an offset.
fn timestamp_type(fetched: &FetchedRecords, offset: Offset) -> TimestampType {
    let batches = fetched.batches();
    let up_to = &batches[..batches.partition_point(|it| it.header.base_offset <= offset)];
    up_to.last().map_or(TimestampType::CreateTime, |it| {
        it.header.attributes.timestamp_type()
    })
}
