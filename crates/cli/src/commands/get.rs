//! `ottla get`.

use std::time::Duration;

use clap::Args;
use futures::TryStreamExt;
use ottla_client::consumer::{
    KeyLookup, KeyPages, KeyPlace, LookupError, LookupPage, PartitionOrder, Partitioner,
    keep_relevant,
};
use ottla_client::{Client, IfMissing, TopicPartition};
use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::{LookupProblem, PAGE_RECORDS_MAX};
use ottla_record_formats::DataFormat;
use ottla_record_formats::RecordFilter;
use tokio::time::Instant;

use super::consume::printer::{PrintArgs, RecordPrinter};
use super::produce::builder::KeyEncodingArgs;
use super::schema::cache::SchemaCache;
use super::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::progress::TransferProgress;
use crate::quantities::counted;
use crate::topic_names;

/// How long one attempt waits for an index before the command reports its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// Print the newest record of a key, or its history
///
/// The command finds what a consumer with read_committed would find. It fails if the key has no record, or if its
/// newest record is a tombstone. It uses the topic's index (ottla.key.index), and reads the whole topic if there is
/// none. Keys and values with a schema are decoded.
#[derive(Args, Debug)]
#[command(mut_arg("key_format", |it| it.help("The format of the key, for encoding it and for printing it [default: text]")), after_help = "\
See `ottla consume --help` for the format tokens, and for the formats of keys and values.

Examples:
  ottla get customers c-17
  ottla get customers 17 --key-format int64 --pretty
  ottla get customers '{\"id\": 17}' --encode               a key with a registered schema
  ottla get accounts ann --history --json
  ottla get accounts ann --history --after 4200           the events since a snapshot")]
pub(crate) struct GetArgs {
    /// The topic to search
    topic: String,

    /// The key, as text unless --key-format or a schema is given
    #[arg(allow_negative_numbers = true)]
    key: String,

    /// Print all records of the key, oldest first
    #[arg(long)]
    history: bool,

    /// Leave out the records up to and including this offset; with --history, finding none is not an error
    #[arg(long, value_name = "OFFSET", allow_negative_numbers = true, value_parser = clap::value_parser!(i64).range(-1..))]
    after: Option<i64>,

    /// Wait until the record at this offset can be read, such as one that you have just written
    #[arg(long, value_name = "OFFSET", value_parser = clap::value_parser!(i64).range(0..))]
    min_offset: Option<i64>,

    /// Print at most this many records of the history
    #[arg(short = 'n', long, value_name = "COUNT", requires = "history", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Look only in this partition [default: in all]
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,

    /// Look only where this partitioner puts the key: murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama)
    #[arg(long, value_name = "NAME", conflicts_with = "partition")]
    partitioner: Option<Partitioner>,

    /// How long to wait for --min-offset, for an open transaction, for a leader, and for an index that is being built
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = parse_duration)]
    timeout: Duration,

    /// Read the topic instead of using its index
    #[arg(long)]
    scan: bool,

    #[command(flatten)]
    encoding: KeyEncodingArgs,

    #[command(flatten)]
    print: PrintArgs,

    /// Print keys and values as they are stored, without decoding them
    #[arg(long, conflicts_with_all = ["decode", "csv", "pretty", "value_format"], help_heading = "Output")]
    raw: bool,

    #[command(flatten)]
    connect: ConnectArgs,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

/// Prints the pages of one partition after those of the other.
struct KeyReader<'a> {
    args: &'a GetArgs,
    client: &'a Client,
    lookup: KeyLookup,
    printer: RecordPrinter,
    printed: u64,
    /// The partitions that have a record of the key.
    found_in: Vec<i32>,
    order: PartitionOrder,
    /// The place of a tombstone that is the newest record of its partition.
    deleted_at: Option<(TopicPartition, Offset)>,
    /// Set once the topic is read instead of its index.
    scan: Option<TransferProgress>,
}

impl GetArgs {
    pub(crate) async fn run(mut self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let partitions = match client.topic(&self.topic, IfMissing::Fail).await {
            Ok(topic) => topic.partitions.len(),
            Err(error) => {
                return Err(topic_names::explained(&client, &self.topic, error)
                    .await
                    .into());
            }
        };
        if let Some(missing) = self.partition.filter(|it| *it as usize >= partitions) {
            let count = counted(partitions, "partition");
            return Err(CommandError::Failed(format!(
                "topic {} has {count}, so partition {missing} does not exist",
                self.topic
            )));
        }
        let mut schemas = SchemaCache::new(&client, &self.connect, &self.registry);
        // The target of a stateful function has the keys of its source.
        let has_schema =
            self.encoding.encodes() || self.print.key_format() == Some(DataFormat::Schema);
        let jobs = if has_schema {
            client.admin().jobs().await.unwrap_or_default()
        } else {
            Vec::new()
        };
        let owner = jobs
            .iter()
            .find(|it| it.is_stateful() && it.target() == self.topic);
        let keys = self
            .encoding
            .encodings(
                owner.map_or(&*self.topic, |it| &*it.topic),
                &self.key,
                self.print.key_format(),
                &mut schemas,
            )
            .await?;
        self.print.set_decoding(!self.raw);
        let mut reader = KeyReader {
            lookup: KeyLookup {
                is_history: self.history,
                after: self.after.map(Offset),
                min_offset: self.min_offset.map(Offset),
                records_max: self.count.map_or(PAGE_RECORDS_MAX, |it| {
                    it.min(PAGE_RECORDS_MAX.into()) as u32
                }),
                timeout: self.timeout,
                ..KeyLookup::of_encodings(keys)
            },
            printer: RecordPrinter::start(&self.print, RecordFilter::default(), schemas)?,
            args: &self,
            client: &client,
            printed: 0,
            found_in: Vec::new(),
            order: PartitionOrder::default(),
            deleted_at: None,
            scan: None,
        };
        if self.scan || !reader.print_from_index().await? {
            reader.print_from_scan(partitions).await?;
        }
        reader.finish()
    }

    fn place(&self) -> KeyPlace {
        self.partition
            .map(KeyPlace::Partition)
            .or(self.partitioner.map(KeyPlace::Partitioner))
            .unwrap_or(KeyPlace::Anywhere)
    }
}

fn failure(error: LookupError) -> CommandError {
    match error {
        LookupError::Client(error) => error.into(),
        LookupError::Problem(_, LookupProblem::NeedsPartition) => CommandError::Usage(
            "--after and --min-offset belong to one partition, but the key can be in any: add --partition or --partitioner".to_owned(),
        ),
        error => CommandError::failed(error),
    }
}

impl KeyReader<'_> {
    /// Returns false if the topic has no index for the lookup.
    async fn print_from_index(&mut self) -> Result<bool, CommandError> {
        let (args, begun) = (self.args, Instant::now());
        loop {
            let left = args.timeout.saturating_sub(begun.elapsed());
            let waits_for_offset = args.after.or(args.min_offset).is_some();
            let lookup = KeyLookup {
                timeout: if waits_for_offset {
                    left
                } else {
                    left.min(PROGRESS_INTERVAL)
                },
                ..self.lookup.clone()
            };
            let reason = match self.partitions_with_key(&lookup).await {
                Ok(found) => {
                    for (partition, page) in found {
                        self.print_partition(&partition, page).await?;
                    }
                    return Ok(true);
                }
                Err(
                    error @ (LookupError::Unsupported
                    | LookupError::Problem(
                        _,
                        LookupProblem::NoIndex | LookupProblem::NoHistory,
                    )),
                ) => error,
                Err(error)
                    if error.is_retriable()
                        && begun.elapsed() + PROGRESS_INTERVAL / 2 < args.timeout =>
                {
                    message!("waiting: {}", escaped(&error.to_string()));
                    continue;
                }
                Err(error) => return Err(failure(error)),
            };
            match reason {
                LookupError::Problem(_, problem) => message!(
                    "reading all of topic {}, because {problem}",
                    escaped(&args.topic)
                ),
                reason => message!(
                    "reading all of topic {}, because {reason}",
                    escaped(&args.topic)
                ),
            }
            return Ok(false);
        }
    }

    async fn print_from_scan(&mut self, partitions: usize) -> Result<(), CommandError> {
        let args = self.args;
        self.scan = Some(TransferProgress::start(false));
        let home = args.place().home_partition(&self.lookup.key, partitions);
        let home = TopicPartition::new(&*args.topic, home);
        let layout = self.client.key_layout(&home).await.map_err(failure)?;
        let has_moved = args.partitioner.is_some() && layout.may_have_moved_keys;
        let partitions = layout.order.partitions;
        self.order = layout.order;
        let numbers = match if has_moved {
            KeyPlace::Anywhere
        } else {
            args.place()
        } {
            KeyPlace::Anywhere => Vec::from_iter((0..).take(partitions)),
            place if self.lookup.has_offset() => {
                vec![place.home_partition(&self.lookup.key, partitions)]
            }
            place => place.home_partitions(&self.lookup, partitions),
        };
        if numbers.len() > 1 && self.lookup.has_offset() {
            return Err(failure(LookupError::Problem(
                TopicPartition::new(&*args.topic, 0),
                LookupProblem::NeedsPartition,
            )));
        }
        let mut held = layout.held_partitions.iter();
        if let Some(number) = held.find(|it| numbers.contains(it)) {
            return Err(CommandError::Failed(format!(
                "topic {} is growing, so its partition {number} cannot be read yet: try again later, or look up the key with an index",
                escaped(&args.topic)
            )));
        }
        let mut newest = Vec::new();
        for number in numbers {
            let partition = TopicPartition::new(&*args.topic, number);
            if self.lookup.is_history {
                self.print_partition(&partition, None).await?;
            } else {
                let page = self.page_of(&partition, &self.lookup.clone()).await?;
                newest.extend(Some(page).filter(|it| !it.is_empty()));
            }
        }
        self.order.remove_outdated(&mut newest, &self.lookup);
        if has_moved {
            keep_relevant(&mut newest, home.partition, &self.lookup);
        }
        for page in newest {
            self.print_partition(&page.partition.clone(), Some(page))
                .await?;
        }
        Ok(())
    }

    async fn page_of(
        &mut self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
    ) -> Result<LookupPage, CommandError> {
        let page = match &mut self.scan {
            Some(progress) => {
                let scan = self
                    .client
                    .scan_for_key(partition, lookup, |bytes| progress.add(bytes));
                scan.await
            }
            None => self.client.look_up_in(partition, lookup).await,
        };
        page.map_err(failure)
    }

    /// Asks all partitions before anything is printed. Only the first few pages are kept, which bounds the memory.
    async fn partitions_with_key(
        &mut self,
        lookup: &KeyLookup,
    ) -> Result<Vec<(TopicPartition, Option<LookupPage>)>, LookupError> {
        const KEPT_PAGES_MAX: usize = 16;
        let looking = self
            .client
            .look_up(&self.args.topic, self.args.place(), lookup);
        let (KeyPages { mut pages, order }, mut found) = (looking.await?, Vec::new());
        self.order = order;
        while let Some(page) = pages.try_next().await? {
            if !page.is_empty() {
                found.push((
                    page.partition.clone(),
                    (found.len() < KEPT_PAGES_MAX).then_some(page),
                ));
            }
        }
        Ok(found)
    }

    async fn print_partition(
        &mut self,
        partition: &TopicPartition,
        mut first: Option<LookupPage>,
    ) -> Result<(), CommandError> {
        let mut lookup = self.lookup.clone();
        loop {
            let page = match first.take() {
                Some(page) => page,
                None => self.page_of(partition, &lookup).await?,
            };
            if !page.records.is_empty() && self.found_in.last() != Some(&partition.partition) {
                self.found_in.push(partition.partition);
                if lookup.is_history
                    && page.log_start_offset
                        > lookup.after.map_or(Offset::ZERO, |it| it.saturating_add(1))
                {
                    message!(
                        "warning: the history may lack its beginning, because {partition} has deleted the records before offset {}",
                        page.log_start_offset
                    );
                }
            }
            for record in &page.records {
                if Some(self.printed) == self.args.count {
                    return Ok(());
                } else if record.value.is_none() && !lookup.is_history {
                    self.deleted_at = Some((partition.clone(), record.offset));
                } else {
                    self.printer.print(partition, record).await?;
                    self.printed += 1;
                }
            }
            if !page.more {
                return Ok(());
            }
            lookup.after = Some(page.read_through);
        }
    }

    fn finish(mut self) -> Result<(), CommandError> {
        self.scan.iter_mut().for_each(TransferProgress::finish);
        self.printer.finish()?;
        let (key, topic) = (escaped(&self.args.key), escaped(&self.args.topic));
        if !self.order.is_ordered(&self.found_in) {
            let numbers = Vec::from_iter(self.found_in.iter().map(i32::to_string)).join(", ");
            message!(
                "warning: the key is in the partitions {numbers}, whose records have no order among each other; add --pretty to see their times"
            );
        }
        match self.deleted_at {
            Some((partition, offset)) => Err(CommandError::Failed(format!(
                "the key {key} was deleted by the tombstone at offset {offset} of {partition}"
            ))),
            None if self.printed > 0 || self.args.history && self.args.after.is_some() => Ok(()),
            None if self.args.after.is_some() => Err(CommandError::Failed(format!(
                "topic {topic} has no later record with the key {key}"
            ))),
            None if self.lookup.key != self.args.key => Err(CommandError::Failed(format!(
                "topic {topic} has no record with the key {key}"
            ))),
            None => Err(CommandError::Failed(format!(
                "topic {topic} has no record with the key {key}; if its keys are not text, use --key-format or --encode"
            ))),
        }
    }
}
