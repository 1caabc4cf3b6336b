//! The command.

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::builder::ArgPredicate::IsPresent;
use clap::{ArgGroup, Args, ValueEnum};
use ottla_client::consumer::{AcknowledgeType, ConsumerConfig, OffsetResetPolicy};
use ottla_client::{Client, IfMissing, IsolationLevel, OffsetSpec, StartFrom, TopicPartition};
use ottla_protocol::Offset;

use super::groups::{backlog, read_in_group, read_in_share_group};
use super::last::print_last;
use super::printer::{FilterArgs, PrintArgs, RecordPrinter};
use super::ranges::{PartitionOffsets, PartitionStarts, RangeReader, ReadLimits, RecordSource};
use super::stages::parent_stages;
use super::start::{ConsumeStart, parse_from, parse_offset};
use crate::commands::schema::cache::SchemaCache;
use crate::commands::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::quantities::counted;
use crate::times::{TimeArg, parse_time};
use crate::topic_names;

/// Print the records of topics
///
/// Reads all partitions, or those given with --partition. The records of each partition are printed in order. The
/// command joins a group and commits offsets only if you use --group or --share-group.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("start").args(["from", "from_beginning", "offset", "last"]),
    group = ArgGroup::new("membership").conflicts_with_all(["partition", "offset", "last", "until", "until_offset"]),
    after_help = "\
Format tokens: %s value, %S value size, %k key, %K key size, %t topic, %p partition, %o offset,
%T timestamp in ms, %h headers, %% a percent sign; \\n \\r \\t \\0 \\\\.

Key and value formats: auto, schema, json, text, int16, int32, int64, float, double, uuid, hex, base64.

A filter compares paths such as .items[].price, @key and @headers.source with ==, !=, <, <=, >, >=,
contains, startswith and endswith, and joins conditions with and, or, not and parentheses.

Examples:
  ottla consume orders                                       print new records as they arrive
  ottla consume orders --from earliest --exit-at-end
  ottla consume orders --from -2h --until -1h --format '%T %k=%s\\n'
  ottla consume orders --partition 0 --offset 1000 --count 1 --json
  ottla consume payments --last 10 --pretty                  the last ten records, decoded
  ottla consume payments -f earliest -e --decode --filter '.amount > 100'
  ottla consume 'orders*' --group billing
  ottla consume jobs --share-group workers --count 1 --ack release")]
pub(crate) struct ConsumeArgs {
    /// The topics to read; * in a name stands for any text
    #[arg(value_name = "TOPIC", required = true)]
    topic: Vec<String>,

    /// Where to start reading: earliest, latest, a time (2026-11-23T10:00:00Z, or milliseconds since 1970), or a
    /// relative time (-2h). With --until or --until-offset, the default is earliest
    #[arg(
        short,
        long,
        value_name = "WHERE",
        default_value = "latest",
        default_value_ifs = [("until", IsPresent, "earliest"), ("until_offset", IsPresent, "earliest")],
        value_parser = parse_from,
        allow_hyphen_values = true
    )]
    from: ConsumeStart,

    /// The same as --from earliest
    #[arg(long, hide = true)]
    from_beginning: bool,

    /// Read only this partition; may be repeated
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Vec<i32>,

    /// Start at this offset in each partition; -10 means ten offsets before the end
    #[arg(short, long, value_name = "OFFSET", value_parser = parse_offset, allow_hyphen_values = true)]
    offset: Option<i64>,

    /// Print the last records that pass the filters, merged by time from all partitions, and exit
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..), conflicts_with_all = ["count", "timeout"])]
    last: Option<u32>,

    /// Stop in each partition before its first record at or after this time; implies --exit-at-end
    #[arg(long, value_name = "TIME", value_parser = parse_time, allow_hyphen_values = true)]
    until: Option<TimeArg>,

    /// Stop in each partition before this offset; implies --exit-at-end
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    until_offset: Option<i64>,

    /// Stop after printing this many records
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Stop if no record arrives for this long, such as 5s; the command fails if --count has not been reached,
    /// or if a partition cannot be read
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    timeout: Option<Duration>,

    /// Stop at the end offsets that the partitions had when the command started
    #[arg(short, long)]
    exit_at_end: bool,

    /// Read as a member of this consumer group and commit offsets; --from applies to partitions without a committed
    /// offset
    #[arg(short, long, value_name = "GROUP", group = "membership")]
    group: Option<String>,

    /// Read as a member of this share group, and acknowledge each record
    #[arg(long, value_name = "GROUP", group = "membership", conflicts_with_all = ["start", "filters", "exit_at_end", "isolation"])]
    share_group: Option<String>,

    /// How to acknowledge the records of a share group [default: accept]
    #[arg(
        long,
        value_name = "TYPE",
        requires = "share_group",
        conflicts_with = "group"
    )]
    ack: Option<AcknowledgeArg>,

    /// The isolation level, which determines whether records of open and aborted transactions are read
    #[arg(long, value_name = "LEVEL")]
    isolation: Option<IsolationArg>,

    #[command(flatten)]
    filters: FilterArgs,

    #[command(flatten)]
    print: PrintArgs,

    #[command(flatten)]
    connect: ConnectArgs,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum AcknowledgeArg {
    /// The record has been processed
    Accept,
    /// The record is delivered again, until it reaches the group's delivery limit
    Release,
    /// The record is not delivered again, and goes to the group's dead-letter topic if it has one
    Reject,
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
    pub(crate) async fn run(mut self) -> Result<(), CommandError> {
        if self.from_beginning {
            self.from = ConsumeStart::Earliest;
        }
        let filter = self.filters.parse()?;
        let source = self.connect().await?;
        let topics = topic_names::expand(&source.client, &self.topic).await?;
        let partitions = self.partitions(&source.client, &topics).await?;
        let schemas = SchemaCache::new(&source.client, &self.connect, &self.registry);
        let mut printer = RecordPrinter::start(&self.print, filter, schemas)?;
        let mut limits = ReadLimits {
            count: self.count,
            printed: 0,
            timeout: self.timeout,
            has_timed_out: false,
        };
        if let Some(group) = &self.share_group {
            let answer = match self.ack {
                Some(AcknowledgeArg::Accept) | None => AcknowledgeType::Accept,
                Some(AcknowledgeArg::Release) => AcknowledgeType::Release,
                Some(AcknowledgeArg::Reject) => AcknowledgeType::Reject,
            };
            read_in_share_group(
                &source,
                (group, topics),
                answer,
                (&mut limits, &mut printer),
            )
            .await?;
        } else if let Some(group) = &self.group {
            let ends = if self.exit_at_end {
                Some(backlog(&source, group, &partitions).await?)
            } else {
                None
            };
            read_in_group(&source, (group, topics), ends, (&mut limits, &mut printer)).await?;
        } else if let Some(count) = self.last {
            print_last(
                &source,
                self.ends(&source, &partitions).await?,
                count as usize,
                &mut printer,
            )
            .await?;
        } else {
            Box::pin(self.print_ranges(&source, &partitions, &mut limits, &mut printer)).await?;
        }
        printer.finish()?;
        if limits.has_timed_out {
            source.require_readable(&partitions).await?;
        }
        Ok(())
    }

    fn has_end(&self) -> bool {
        self.exit_at_end
            || self.until.is_some()
            || self.until_offset.is_some()
            || self.last.is_some()
    }

    async fn print_ranges(
        &self,
        source: &RecordSource,
        partitions: &[TopicPartition],
        limits: &mut ReadLimits,
        printer: &mut RecordPrinter,
    ) -> Result<(), CommandError> {
        let mut starts = self.starts(source, partitions).await?;
        let has_backlog = self.offset.is_some() || self.from != ConsumeStart::Latest;
        let stages = if has_backlog {
            parent_stages(&source.client, partitions).await
        } else {
            Vec::new()
        };
        let ends = if self.has_end() || !stages.is_empty() {
            self.ends(source, partitions).await?
        } else {
            PartitionOffsets::new()
        };
        let has_stages = !stages.is_empty();
        for stage in stages {
            let own = PartitionOffsets::from_iter(
                stage
                    .into_iter()
                    .filter_map(|it| Some((it.clone(), *ends.get(&it)?))),
            );
            let ranges = source.ranges(&starts, own.clone()).await?;
            let unread = Vec::from_iter(ranges.remaining().cloned());
            let reader = RangeReader::new(source, starts.clone(), Some(ranges));
            reader.print_all(limits, printer).await?;
            if limits.has_timed_out {
                return Ok(());
            }
            starts.extend(
                unread
                    .into_iter()
                    .map(|it| (it.clone(), StartFrom::Offset(own[&it]))),
            );
        }
        let reader = self
            .range_reader(source, (starts, ends), has_stages)
            .await?;
        reader.print_all(limits, printer).await
    }

    async fn range_reader<'a>(
        &self,
        source: &'a RecordSource,
        (starts, ends): (PartitionStarts, PartitionOffsets),
        has_begun: bool,
    ) -> Result<RangeReader<'a>, CommandError> {
        if !self.has_end() {
            if self.offset.is_none()
                && self.from == ConsumeStart::Latest
                && io::stderr().is_terminal()
            {
                message!(
                    "waiting for new records; to print earlier ones, add --from earliest or --last 10"
                );
            }
            return Ok(RangeReader::new(source, starts, None));
        }
        let ends = source.ranges(&starts, ends).await?;
        match (self.offset, &self.from) {
            _ if has_begun => {}
            (None, ConsumeStart::Latest) => message!(
                "hint: reading starts at the end, so there is nothing to print; add --from earliest or --last 10"
            ),
            (Some(1..), _) | (None, ConsumeStart::Moment(_)) if ends.are_reached() => message!(
                "hint: there are no records between this start and the end; `ottla topic describe` shows the offsets"
            ),
            _ => {}
        }
        Ok(RangeReader::new(source, starts, Some(ends)))
    }

    async fn connect(&self) -> Result<RecordSource, CommandError> {
        let offset_reset = match (&self.group, &self.from) {
            (Some(_), ConsumeStart::Moment(_)) => {
                return Err(CommandError::Usage(
                    "with --group, --from must be earliest or latest: to move a group to a time, run `ottla group reset-offsets`".to_owned(),
                ));
            }
            (Some(_), ConsumeStart::Latest) => OffsetResetPolicy::Latest,
            // Deleted records are skipped, but a deleted offset that was requested is an error.
            _ if self.offset.is_some() => OffsetResetPolicy::Fail,
            _ => OffsetResetPolicy::Earliest,
        };
        let mut config = ConsumerConfig {
            offset_reset,
            reports_lookups: self.has_end(),
            ..ConsumerConfig::default()
        };
        let client = self
            .connect
            .client(&mut |name, value| config.set(name, value))
            .await?;
        config.isolation = self
            .isolation
            .map_or(config.isolation, IsolationLevel::from);
        Ok(RecordSource { client, config })
    }

    async fn partitions(
        &self,
        client: &Client,
        topics: &[String],
    ) -> Result<Vec<TopicPartition>, CommandError> {
        let mut partitions = Vec::new();
        for name in topics {
            let topic = match client.topic(name, IfMissing::Fail).await {
                Ok(topic) => topic,
                Err(error) => return Err(topic_names::explained(client, name, error).await.into()),
            };
            let all = 0..i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            if let Some(missing) = self.partition.iter().find(|it| !all.contains(it)) {
                let count = counted(all.end, "partition");
                return Err(CommandError::Failed(format!(
                    "topic {name} has {count}, so partition {missing} does not exist"
                )));
            }
            let numbers = all.filter(|it| self.partition.is_empty() || self.partition.contains(it));
            partitions.extend(numbers.map(|it| TopicPartition::new(topic.name.clone(), it)));
        }
        Ok(partitions)
    }

    async fn starts(
        &self,
        source: &RecordSource,
        partitions: &[TopicPartition],
    ) -> Result<PartitionStarts, CommandError> {
        let start = match (self.offset, &self.from) {
            (Some(offset @ ..0), _) => {
                let ends = source.offsets(partitions, OffsetSpec::Latest).await?;
                let firsts = source
                    .offsets(partitions, OffsetSpec::Earliest)
                    .await?
                    .into_values();
                let starts = ends.into_iter().zip(firsts);
                return Ok(starts
                    .map(|((partition, end), first)| {
                        (
                            partition,
                            StartFrom::Offset(end.saturating_add(offset).max(first)),
                        )
                    })
                    .collect());
            }
            (Some(offset), _) => StartFrom::Offset(Offset(offset)),
            (None, ConsumeStart::Earliest) => StartFrom::Earliest,
            (None, ConsumeStart::Latest) => StartFrom::Latest,
            (None, ConsumeStart::Moment(time)) => StartFrom::Timestamp(time.announced("--from")),
        };
        Ok(partitions.iter().map(|it| (it.clone(), start)).collect())
    }

    /// The current end offsets, or the earlier ones that the options ask for.
    async fn ends(
        &self,
        source: &RecordSource,
        partitions: &[TopicPartition],
    ) -> Result<PartitionOffsets, CommandError> {
        let mut ends = source.offsets(partitions, OffsetSpec::Latest).await?;
        if let Some(time) = &self.until {
            source
                .limit_to_time(&mut ends, time.announced("--until"))
                .await?;
        }
        if let Some(offset) = self.until_offset {
            ends.values_mut()
                .for_each(|it| *it = Offset(offset).min(*it));
        }
        Ok(ends)
    }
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
        assert!(matches!(consume.from, ConsumeStart::Moment(_)));
        assert_eq!((consume.partition, consume.count), (vec![0, 3], Some(5)));
        assert_eq!(
            (consume.timeout, consume.exit_at_end),
            (Some(Duration::from_secs(60)), true)
        );
        assert_eq!(parse("t").unwrap().from, ConsumeStart::Latest);
        assert_eq!(parse("t --until -1h").unwrap().from, ConsumeStart::Earliest);
        assert_eq!(parse("t -p 0 -o -10").unwrap().offset, Some(-10));
    }

    #[test]
    fn invalid_options_are_errors() {
        for line in [
            "",
            "t --from tomorrow",
            "t -p -1",
            "t --last 5 --from earliest",
            "t --group g -p 0",
            "t --share-group g --grep x",
            "t --ack reject",
            "t --value-format xml",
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
}
