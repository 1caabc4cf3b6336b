//! The command.

use std::collections::BTreeMap;
use std::time::Duration;

use clap::{Args, ValueEnum};
use ottla_client::consumer::{
    Consumer, ConsumerConfig, ConsumerError, FetchedRecords, OffsetResetPolicy,
};
use ottla_client::{Client, IfMissing, IsolationLevel, OffsetSpec, StartFrom, TopicPartition};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::Offset;

use super::end_offsets::EndOffsets;
use super::format::{RecordFormat, parse_template};
use super::start::{ConsumeStart, parse_from};
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::output::Output;

/// Print the records of a topic
///
/// Reads all partitions, or those given with --partition, without joining a consumer group. The records of each
/// partition are printed in order.
#[derive(Args, Debug)]
#[command(after_help = "\
Format tokens: %s value, %S value size, %k key, %K key size, %t topic, %p partition, %o offset,
%T timestamp in ms, %h headers, %% a percent sign; \\n \\r \\t \\0 \\\\.

Examples:
  ottla consume orders                                       print new records as they arrive
  ottla consume orders --from earliest --exit-at-end
  ottla consume orders --from -2h --format '%T %k=%s\\n'
  ottla consume orders --partition 0 --offset 1000 --count 1 --json
  ottla consume orders --partition 0 --offset -10 --exit-at-end    the last ten records")]
pub(crate) struct ConsumeArgs {
    /// The topic to read
    #[arg(value_name = "TOPIC")]
    topic: String,

    /// Where to start reading: earliest, latest, a timestamp (2026-11-23T10:00:00Z, or milliseconds since 1970),
    /// or a relative time (-2h)
    #[arg(short, long, value_name = "WHERE", default_value = "latest", value_parser = parse_from, allow_hyphen_values = true)]
    from: ConsumeStart,

    /// Read only this partition; may be repeated
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Vec<i32>,

    /// Start at this offset; -10 means ten offsets before the end. Requires exactly one --partition
    #[arg(
        short,
        long,
        value_name = "OFFSET",
        requires = "partition",
        conflicts_with = "from",
        allow_hyphen_values = true
    )]
    offset: Option<i64>,

    /// Stop after this many records
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Stop if no record arrives for this long, such as 5s; the command fails if --count has not been reached
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    timeout: Option<Duration>,

    /// Stop at the end offsets that the partitions had when the command started
    #[arg(short, long)]
    exit_at_end: bool,

    /// The output template for each record; see the format tokens below [default: %s\n]
    #[arg(long, value_name = "TEMPLATE", value_parser = parse_template, conflicts_with = "json")]
    format: Option<RecordFormat>,

    /// Print one JSON object per record
    #[arg(long)]
    json: bool,

    /// The isolation level, which determines whether records of open and aborted transactions are read
    #[arg(long, value_name = "LEVEL")]
    isolation: Option<IsolationArg>,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum IsolationArg {
    /// Include records of open and aborted transactions
    #[value(name = "read_uncommitted", alias = "uncommitted")]
    ReadUncommitted,
    /// Exclude records of open and aborted transactions
    #[value(name = "read_committed", alias = "committed")]
    ReadCommitted,
}

impl std::convert::From<IsolationArg> for IsolationLevel {
    fn from(level: IsolationArg) -> Self {
        match level {
            IsolationArg::ReadUncommitted => IsolationLevel::ReadUncommitted,
            IsolationArg::ReadCommitted => IsolationLevel::ReadCommitted,
        }
    }
}

impl ConsumeArgs {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        if self.offset.is_some() && self.partition.len() != 1 {
            return Err(CommandError::Usage(
                "--offset needs exactly one --partition".to_owned(),
            ));
        }
        // Deleted records are skipped, but a deleted offset that was requested is an error.
        let mut config = ConsumerConfig {
            offset_reset: if self.offset.is_some() {
                OffsetResetPolicy::Fail
            } else {
                OffsetResetPolicy::Earliest
            },
            ..ConsumerConfig::default()
        };
        let client = self
            .connect
            .client(&mut |name, value| config.set(name, value))
            .await?;
        config.isolation = self
            .isolation
            .map_or(config.isolation, IsolationLevel::from);
        let partitions = self.partitions(&client).await?;
        let starts = self.starts(&client, &partitions, config.isolation).await?;
        let ends = if self.exit_at_end {
            Some(self.ends(&client, &starts, config.isolation).await?)
        } else {
            None
        };
        let consumer = Consumer::new(&client, config, starts);
        self.print(consumer, ends).await
    }

    async fn partitions(&self, client: &Client) -> Result<Vec<TopicPartition>, CommandError> {
        let topic = client.topic(&self.topic, IfMissing::Fail).await?;
        let all = 0..i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        if let Some(missing) = self
            .partition
            .iter()
            .find(|partition| !all.contains(partition))
        {
            return Err(CommandError::Failed(format!(
                "topic {} has {} partitions, so partition {missing} does not exist",
                topic.name, all.end
            )));
        }
        let numbers = if self.partition.is_empty() {
            all.collect()
        } else {
            self.partition.clone()
        };
        Ok(numbers
            .into_iter()
            .map(|number| TopicPartition::new(topic.name.clone(), number))
            .collect())
    }

    async fn starts(
        &self,
        client: &Client,
        partitions: &[TopicPartition],
        isolation: IsolationLevel,
    ) -> Result<BTreeMap<TopicPartition, StartFrom>, CommandError> {
        let start = match self.offset {
            Some(offset @ ..0) => {
                let found = find(client, partitions, OffsetSpec::Latest, isolation).await?;
                let first = find(client, partitions, OffsetSpec::Earliest, isolation).await?;
                let from_end = |partition| {
                    Some(
                        found
                            .get(partition)?
                            .saturating_add(offset)
                            .max(*first.get(partition)?),
                    )
                };
                let from = partitions.first().and_then(from_end);
                StartFrom::Offset(from.unwrap_or(Offset::ZERO))
            }
            Some(offset) => StartFrom::Offset(Offset(offset)),
            None => self
                .from
                .resolve(SystemClock::default().now_ms())
                .map_err(CommandError::Usage)?,
        };
        Ok(partitions
            .iter()
            .map(|partition| (partition.clone(), start))
            .collect())
    }

    /// The current end offsets. The start offsets are looked up as well, because there may be nothing to read.
    async fn ends(
        &self,
        client: &Client,
        starts: &BTreeMap<TopicPartition, StartFrom>,
        isolation: IsolationLevel,
    ) -> Result<EndOffsets, CommandError> {
        let partitions: Vec<TopicPartition> = starts.keys().cloned().collect();
        let ends = find(client, &partitions, OffsetSpec::Latest, isolation).await?;
        let begin = match starts.values().next() {
            Some(StartFrom::Offset(offset)) => partitions
                .iter()
                .map(|partition| (partition.clone(), *offset))
                .collect(),
            Some(StartFrom::Timestamp(timestamp)) => {
                find(
                    client,
                    &partitions,
                    OffsetSpec::Timestamp(*timestamp),
                    isolation,
                )
                .await?
            }
            Some(StartFrom::Earliest) => {
                find(client, &partitions, OffsetSpec::Earliest, isolation).await?
            }
            Some(StartFrom::Latest) | None => ends.clone(),
        };
        let all = ends.into_iter().map(|(partition, end)| {
            // The offset for a timestamp after all records is negative.
            let start = begin
                .get(&partition)
                .copied()
                .filter(|&start| start >= Offset(0))
                .unwrap_or(end);
            (partition, start, end)
        });
        Ok(EndOffsets::new(all))
    }

    async fn print(
        &self,
        mut consumer: Consumer,
        mut ends: Option<EndOffsets>,
    ) -> Result<(), CommandError> {
        let format = match (&self.format, self.json) {
            (_, true) => RecordFormat::Json,
            (Some(format), false) => format.clone(),
            (None, false) => parse_template("%s\\n").map_err(CommandError::Usage)?,
        };
        let mut output = Output::new();
        let mut remaining = self.count.unwrap_or(u64::MAX);
        while remaining > 0 && ends.as_ref().is_none_or(|ends| !ends.are_reached()) {
            let Some(fetched) = self.next(&mut consumer).await else {
                output.flush()?;
                return self.timed_out(remaining);
            };
            let fetched = fetched.map_err(CommandError::failed)?;
            let end = ends
                .as_ref()
                .map(|ends| ends.get(&fetched.partition).unwrap_or(Offset::ZERO));
            for record in fetched.records() {
                let record = record.map_err(CommandError::failed)?;
                // Records that were appended after the start are not printed.
                if remaining == 0 || end.is_some_and(|end| record.offset >= end) {
                    break;
                }
                format.write(&fetched.partition, &record, &mut output)?;
                remaining -= 1;
            }
            if let Some(ends) = &mut ends {
                ends.advance(&fetched.partition, fetched.next_offset);
            }
            output.flush()?;
        }
        Ok(output.finish()?)
    }

    /// The next records; `None` if none arrive in time.
    async fn next(&self, consumer: &mut Consumer) -> Option<Result<FetchedRecords, ConsumerError>> {
        match self.timeout {
            None => Some(consumer.next().await),
            Some(timeout) => tokio::time::timeout(timeout, consumer.next()).await.ok(),
        }
    }

    fn timed_out(&self, remaining: u64) -> Result<(), CommandError> {
        match self.count {
            Some(count) => Err(CommandError::Failed(format!(
                "only {} of {count} records arrived before the timeout",
                count - remaining
            ))),
            None => Ok(()),
        }
    }
}

async fn find(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<TopicPartition, Offset>, CommandError> {
    let questions = partitions
        .iter()
        .map(|partition| (partition.clone(), spec))
        .collect();
    let found = client.admin().list_offsets(questions, isolation).await;
    let found = found
        .into_iter()
        .map(|(partition, found)| Ok((partition, found?.offset)));
    found.collect()
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct ConsumeLine {
        #[command(flatten)]
        consume: ConsumeArgs,
    }

    fn parse(line: &str) -> Result<ConsumeArgs, clap::Error> {
        ConsumeLine::try_parse_from(format!("consume {line}").split_whitespace())
            .map(|line| line.consume)
    }

    #[test]
    fn start_and_end_options_are_parsed() {
        let consume = parse("t -f -2h -p 0 -p 3 -n 5 --timeout 1m -e").unwrap();
        assert_eq!(consume.from, ConsumeStart::Moment("-2h".to_owned()));
        assert_eq!((consume.partition, consume.count), (vec![0, 3], Some(5)));
        assert_eq!(
            (consume.timeout, consume.exit_at_end),
            (Some(Duration::from_secs(60)), true)
        );
        assert_eq!(parse("t").unwrap().from, ConsumeStart::Latest);
        assert_eq!(parse("t -p 0 -o -10").unwrap().offset, Some(-10));
    }

    #[test]
    fn invalid_options_are_errors() {
        for line in [
            "",
            "t --from tomorrow",
            "t -p -1",
            "t -o 5",
            "t -p 0 -o 5 --from earliest",
            "t -n 0",
            "t --format %x",
            "t --json --format %s",
            "t --timeout soon",
            "t --isolation none",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }

    #[tokio::test]
    async fn an_offset_needs_exactly_one_partition() {
        let consume = parse("t -p 0 -p 1 -o 5").unwrap();
        assert!(matches!(consume.run().await, Err(CommandError::Usage(_))));
    }
}
