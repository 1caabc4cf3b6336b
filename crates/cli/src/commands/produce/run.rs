//! The command.

use std::fs::File;
use std::io::{self, Cursor, IsTerminal, Read};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use ottla_client::Client;
use ottla_client::producer::{Acks, Delivery, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::ErrorCode;
use ottla_protocol::records::Compression;
use ottla_record_formats::{DataFormat, RecordPart};
use tokio::sync::mpsc;

use super::builder::{BuiltRecord, EncodingArgs, RecordBuilder};
use super::csv_rows::{self, CsvArgs};
use super::deliveries::PendingDeliveries;
use super::encoding::Utf8Reader;
use super::hints::InputHints;
use super::json_values;
use super::lines::{self, InputBatches, LineBatch};
use super::record::{LineFormat, parse_header, parse_separator};
use super::schedule::ScheduleArgs;
use crate::commands::schema::cache::SchemaCache;
use crate::commands::schema::registry::RegistryUrlArg;
use crate::connect::ConnectArgs;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::progress::TransferProgress;
use crate::quantities::counted;
use crate::topic_names;

const UNREADABLE: &str = "cannot read the input";

/// Send lines of text, JSON, CSV or a file as records
///
/// By default, each line of the file, or of standard input, becomes one record. Records without a key are spread over the
/// partitions, and records with the same key go to the same partition. The command stops at the first record that
/// cannot be delivered.
#[derive(Args, Debug)]
#[command(after_help = "\
Key and value formats: text, json, schema, int16, int32, int64, float, double, uuid, hex, base64.

Examples:
  echo 'hello' | ottla produce greetings
  ottla produce orders orders.csv --input csv --key-column id --json-columns total
  printf 'a:1\\nb:NULL\\n' | ottla produce state --key-separator : --null NULL
  ottla produce audit --header source=cli --property linger.ms=50 < audit.log
  echo '{\"amount\": 389.25}' | ottla produce payments --encode --key customer-7
  ottla produce orders.later --value 'remind 7' --delay 15m
  ottla produce orders orders.json --input json              a JSON array, or any sequence of values
  ottla consume a -f earliest -e --json | ottla produce b --input records    copy a topic")]
pub(crate) struct ProduceArgs {
    /// The topic to write to; the broker may create it automatically
    #[arg(value_name = "TOPIC")]
    topic: String,

    /// The file to read lines from [default: standard input]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,

    /// What becomes a record
    #[arg(short, long, value_name = "KIND", default_value = "lines")]
    input: InputKind,

    /// Send one record with this value, without reading any input
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["file", "input", "key_separator"], allow_hyphen_values = true)]
    value: Option<String>,

    /// Give every record this key
    #[arg(
        long,
        value_name = "KEY",
        conflicts_with = "key_separator",
        allow_hyphen_values = true
    )]
    key: Option<String>,

    /// Leave out empty lines; they are always left out if values are encoded
    #[arg(long)]
    skip_empty: bool,

    /// With --input records, send each record to the partition that it names
    #[arg(long, conflicts_with = "partition")]
    keep_partitions: bool,

    /// With --input records, use the current time instead of each record's timestamp
    #[arg(long)]
    new_timestamps: bool,

    /// Split each line into a key and a value at this separator; use \t for a tab
    #[arg(short, long, value_name = "TEXT", value_parser = parse_separator)]
    key_separator: Option<String>,

    /// Send null for any key, value or CSV cell that equals this text
    #[arg(long, value_name = "TEXT")]
    null: Option<String>,

    /// Add this header to every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = parse_header)]
    header: Vec<(String, String)>,

    /// Send all records to this partition
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,

    /// The acknowledgements to wait for: 0 (none), 1 or all; with both, Ottla waits for a majority of the replicas [default: all]
    #[arg(long, value_name = "0|1|all")]
    acks: Option<Acks>,

    /// The compression codec for record batches [default: none]
    #[arg(short = 'z', long, value_name = "CODEC")]
    compression: Option<CompressionArg>,

    /// Print one JSON object per record, with its partition and offset
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    schedule: ScheduleArgs,

    #[command(flatten)]
    encoding: EncodingArgs,

    #[command(flatten)]
    csv: CsvArgs,

    #[command(flatten)]
    connect: ConnectArgs,

    #[command(flatten)]
    registry: RegistryUrlArg,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
enum InputKind {
    /// Each line
    Lines,
    /// Each JSON value, or each item of a JSON array; a value may span lines
    Json,
    /// Each JSON object with a key, a value, headers and a timestamp, as `ottla consume --json` prints it
    Records,
    /// Each row of a CSV file whose first row names the columns
    Csv,
    /// The whole input
    File,
}

/// The state of the command while it sends.
struct RecordSender {
    producer: Producer,
    builder: RecordBuilder,
    deliveries: PendingDeliveries,
    progress: TransferProgress,
    /// Only for lines that are sent as they are.
    hints: Option<InputHints>,
    /// What to say when the broker has created the topic.
    creation_note: Option<String>,
    /// Until the first value, if the user has not said how values are encoded.
    checks_schema: bool,
}

/// The codecs by name.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum CompressionArg {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<CompressionArg> for Compression {
    fn from(codec: CompressionArg) -> Self {
        match codec {
            CompressionArg::None => Compression::None,
            CompressionArg::Gzip => Compression::Gzip,
            CompressionArg::Snappy => Compression::Snappy,
            CompressionArg::Lz4 => Compression::Lz4,
            CompressionArg::Zstd => Compression::Zstd,
        }
    }
}

impl ProduceArgs {
    /// Sends the lines of standard input, with the producer settings of `connect`.
    pub(crate) fn of_standard_input(
        topic: String,
        key_separator: Option<String>,
        null: Option<String>,
        connect: ConnectArgs,
    ) -> ProduceArgs {
        ProduceArgs {
            topic,
            file: None,
            input: InputKind::Lines,
            value: None,
            key: None,
            skip_empty: false,
            keep_partitions: false,
            new_timestamps: false,
            schedule: ScheduleArgs::default(),
            encoding: EncodingArgs::default(),
            csv: CsvArgs::default(),
            registry: RegistryUrlArg::default(),
            key_separator,
            null,
            header: Vec::new(),
            partition: None,
            acks: None,
            compression: None,
            json: false,
            connect,
        }
    }

    pub(crate) async fn run(mut self) -> Result<(), CommandError> {
        self.check_options()?;
        let mut config = ProducerConfig::default();
        let client = self
            .connect
            .client_to_produce(&mut |name, value| config.set(name, value))
            .await?;
        self.apply_flags(&mut config);
        self.schedule.check(&client, &self.topic).await?;
        self.header.extend(self.schedule.header());
        let schemas = SchemaCache::new(&client, &self.connect, &self.registry);
        let value_format = (self.input == InputKind::Json).then_some(DataFormat::Json);
        let builder = Box::pin(RecordBuilder::new(
            &self.encoding,
            &self.topic,
            value_format,
            schemas,
        ))
        .await?;
        let (batches, is_interactive) = self.open(builder.is_verbatim())?;
        let sends_lines =
            self.input == InputKind::Lines && self.value.is_none() && builder.is_verbatim();
        let mut sender = RecordSender {
            producer: Producer::new(&client, config),
            builder,
            deliveries: PendingDeliveries::new(self.json.then(Output::new)),
            progress: TransferProgress::start(is_interactive),
            hints: (sends_lines && !self.connect.is_for_kafka_tool()).then(InputHints::default),
            creation_note: self.creation_note(&client).await,
            checks_schema: !self.encoding.names_value_format()
                && !matches!(self.input, InputKind::Records | InputKind::File)
                && !self.connect.is_for_kafka_tool(),
        };
        let sent = self.send_all(batches, &mut sender).await;
        // Records that were sent before a failure are still delivered and reported.
        let settled = match &sent {
            Ok(()) | Err(CommandError::Failed(_)) => sender.deliveries.wait_until(0).await,
            Err(_) => Ok(()),
        };
        sender.progress.finish();
        // The reason why a record was not delivered is more useful than the failure to send the next ones.
        settled?;
        let delivered = sender.deliveries.delivered();
        sent.map_err(|error| match error {
            CommandError::Failed(text)
                if text.starts_with("line ") || text.starts_with(UNREADABLE) =>
            {
                CommandError::Failed(format!(
                    "{text}; delivered {} before it",
                    counted(delivered, "record")
                ))
            }
            other => other,
        })?;
        sender.producer.close().await;
        sender.hints.iter().for_each(InputHints::finish);
        tracing::debug!(records = delivered, "All records were delivered");
        Ok(())
    }

    fn check_options(&self) -> Result<(), CommandError> {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        if self.input != InputKind::Lines && self.key_separator.is_some() {
            return usage("--key-separator can be used only with --input lines");
        }
        if self.input != InputKind::Records && (self.keep_partitions || self.new_timestamps) {
            return usage(
                "--keep-partitions and --new-timestamps can be used only with --input records",
            );
        }
        if self.input == InputKind::Records && self.null.is_some() {
            return usage("--null cannot be used with --input records, whose JSON has null");
        }
        if self.input != InputKind::Csv && self.csv != CsvArgs::default() {
            return usage(
                "--key-column, --value-column, --json-columns, --omit-empty and --delimiter can be used only with --input csv",
            );
        }
        let extension = self.file.as_ref().and_then(|it| it.extension());
        if self.input == InputKind::Lines
            && extension.is_some_and(|it| it.eq_ignore_ascii_case("csv"))
        {
            message!(
                "hint: each line becomes a record, including the heading; to read the file as a table, add --input csv"
            );
        }
        let looks_like_key = |it: &&String| {
            it.len() > 1
                && it.starts_with(char::is_alphanumeric)
                && !self.connect.is_for_kafka_tool()
        };
        if let Some(separator) = self.key_separator.as_ref().filter(looks_like_key) {
            message!(
                "hint: -k splits each line at \"{}\"; to give all records this key, use --key",
                escaped(separator)
            );
        }
        Ok(())
    }

    async fn creation_note(&self, client: &Client) -> Option<String> {
        if self.connect.is_for_kafka_tool() {
            return None;
        }
        let error = client.admin().describe_topic(&self.topic).await.err()?;
        if error.code() != Some(ErrorCode::UnknownTopicOrPartition) {
            return None;
        }
        let suggestion = topic_names::suggestion(client, &self.topic).await;
        Some(format!(
            "topic {} did not exist, so the broker has created it{suggestion}",
            self.topic
        ))
    }

    fn apply_flags(&self, config: &mut ProducerConfig) {
        config.acks = self.acks.unwrap_or(config.acks);
        config.compression = self
            .compression
            .map_or(config.compression, Compression::from);
    }

    /// Starts reading the input. The second value tells whether it is a terminal.
    fn open(&self, is_verbatim: bool) -> Result<(InputBatches, bool), CommandError> {
        if let Some(value) = &self.value {
            return Ok((lines::read_whole(Cursor::new(value.clone())), false));
        }
        let source: Box<dyn Read + Send> =
            match &self.file {
                Some(path) => Box::new(File::open(path).map_err(|error| {
                    CommandError::Failed(format!("{}: {error}", path.display()))
                })?),
                None => Box::new(io::stdin()),
            };
        let batches = match self.input {
            InputKind::Lines => lines::read(source),
            InputKind::Json | InputKind::Records => json_values::read(source),
            InputKind::Csv => self.read_csv(source)?,
            InputKind::File if is_verbatim => lines::read_whole(source),
            InputKind::File => lines::read_whole(Utf8Reader::new(source)),
        };
        Ok((batches, self.file.is_none() && io::stdin().is_terminal()))
    }

    /// A regular file is checked first. Other input is sent row by row, as it arrives.
    fn read_csv(&self, source: Box<dyn Read + Send>) -> Result<InputBatches, CommandError> {
        let mut args = self.csv.clone();
        args.null.clone_from(&self.null);
        let Some(path) = self.file.as_ref().filter(|it| it.is_file()) else {
            return Ok(csv_rows::read(source, args, 1));
        };
        let checked = File::open(path).and_then(|it| csv_rows::check(it, &args));
        checked.map_err(|error| {
            CommandError::Failed(escaped(&format!(
                "{}: {error}; nothing was sent",
                path.display()
            )))
        })?;
        Ok(csv_rows::read(source, args, usize::MAX))
    }

    async fn send_all(
        &self,
        mut batches: InputBatches,
        sender: &mut RecordSender,
    ) -> Result<(), CommandError> {
        let format = LineFormat {
            key_separator: self.key_separator.clone(),
            null: self.null.clone(),
        };
        let fixed_key = self.key.as_ref().map(|it| {
            sender
                .builder
                .encode(RecordPart::Key, format.unless_null(it.as_bytes()))
        });
        let fixed_key = fixed_key.transpose().map_err(CommandError::Usage)?;
        let skips_empty = self.input == InputKind::Lines
            && self.value.is_none()
            && (self.skip_empty || !sender.builder.is_verbatim());
        let mut number = 0u64;
        loop {
            let batch = match batches.try_recv() {
                Ok(batch) => batch,
                Err(mpsc::error::TryRecvError::Disconnected) => return Ok(()),
                Err(mpsc::error::TryRecvError::Empty) => match self
                    .wait_for_batch(&mut batches, &mut sender.deliveries)
                    .await?
                {
                    Some(batch) => batch,
                    None => return Ok(()),
                },
            };
            let batch =
                batch.map_err(|error| CommandError::Failed(format!("{UNREADABLE}: {error}")))?;
            for (index, line) in batch.lines().enumerate() {
                number = batch.numbers.get(index).copied().unwrap_or(number + 1);
                if skips_empty && line.trim_ascii().is_empty() {
                    continue;
                }
                let on_line =
                    |why: String| CommandError::Failed(format!("line {number}: {}", escaped(&why)));
                let mut record = self
                    .build(line, &format, &mut sender.builder)
                    .await
                    .map_err(on_line)?;
                if let Some(Some(key)) = batch.keys.get(index) {
                    let key = format.unless_null(key.as_bytes());
                    record.key = sender
                        .builder
                        .encode(RecordPart::Key, key)
                        .map_err(on_line)?;
                }
                if let Some(key) = &fixed_key {
                    record.key = key.as_deref().map(Into::into);
                }
                // A value that names its schema begins with a zero byte.
                let is_plain = record
                    .value
                    .as_ref()
                    .is_some_and(|it| it.first() != Some(&0));
                if is_plain && std::mem::take(&mut sender.checks_schema) {
                    sender.builder.check_without_schema().await?;
                }
                let delivery = self
                    .send(&record, &sender.producer)
                    .await
                    .map_err(on_line)?;
                sender.deliveries.push(delivery).await?;
                sender.progress.add(line.len());
                sender.hints.iter_mut().for_each(|it| it.look_at(line));
                if let Some(note) = sender.creation_note.take() {
                    message!("{note}");
                }
            }
        }
    }

    async fn build<'a>(
        &self,
        line: &'a [u8],
        format: &LineFormat,
        builder: &mut RecordBuilder,
    ) -> Result<BuiltRecord<'a>, String> {
        if self.input == InputKind::Records {
            return builder.read_envelope(line).await;
        }
        let (key, value) = format.split(line).map_err(|it| it.to_string())?;
        let (key, value) = (
            builder.encode(RecordPart::Key, key)?,
            builder
                .encode(RecordPart::Value, value)
                .map_err(|why| match self.input {
                    InputKind::Csv if self.csv.value_column.is_none() => format!(
                        "{why} (cells are strings, unless --json-columns names their column; for empty cells, see --null and --omit-empty)"
                    ),
                    _ => why,
                })?,
        );
        Ok(BuiltRecord {
            key,
            value,
            ..BuiltRecord::default()
        })
    }

    async fn send(
        &self,
        record: &BuiltRecord<'_>,
        producer: &Producer,
    ) -> Result<Delivery, String> {
        let own = record
            .headers
            .iter()
            .map(|(name, value)| (&**name, value.as_deref()));
        let added = self
            .header
            .iter()
            .map(|(name, value)| (&**name, Some(value.as_bytes())));
        let headers = Vec::from_iter(own.chain(added));
        let record = ProducerRecord {
            topic: &self.topic,
            partition: self
                .partition
                .or(record.partition.filter(|_| self.keep_partitions)),
            timestamp: self
                .schedule
                .timestamp()
                .or(record.timestamp.filter(|_| !self.new_timestamps)),
            key: record.key.as_deref(),
            value: record.value.as_deref(),
            headers: &headers,
        };
        producer.send(record).await.map_err(|it| it.to_string())
    }

    /// Waits for more input and reports deliveries meanwhile, because a person who types wants to see failures.
    async fn wait_for_batch(
        &self,
        batches: &mut InputBatches,
        deliveries: &mut PendingDeliveries,
    ) -> Result<Option<io::Result<LineBatch>>, CommandError> {
        /// A shorter pause is not one of a person who types.
        const PAUSE: Duration = Duration::from_millis(50);
        match tokio::time::timeout(PAUSE, batches.recv()).await {
            Ok(batch) => Ok(batch),
            Err(_) => {
                deliveries.wait_until(0).await?;
                Ok(batches.recv().await)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::properties::ClientProperty;

    #[derive(Parser)]
    struct ProduceLine {
        #[command(flatten)]
        produce: ProduceArgs,
    }

    fn parse(line: &str) -> Result<ProduceArgs, clap::Error> {
        ProduceLine::try_parse_from(format!("produce {line}").split_whitespace())
            .map(|line| line.produce)
    }

    #[test]
    fn flags_win_over_settings() {
        let produce = parse("t --acks 1 -z lz4 -X linger.ms=50").unwrap();
        let mut config = ProducerConfig::default();
        config.set("acks", "all").unwrap();
        produce.apply_flags(&mut config);
        assert_eq!(
            (config.acks, config.compression),
            (Acks::Leader, Compression::Lz4)
        );
        assert_eq!(
            produce.connect.property,
            [ClientProperty::new("linger.ms", "50")]
        );
    }

    #[test]
    fn topic_file_headers_and_separators_are_parsed() {
        let produce = parse("t in.txt -k : --null NULL -H a=1 --header b=2=3 -p 0").unwrap();
        assert_eq!(produce.file, Some(PathBuf::from("in.txt")));
        assert_eq!(
            produce.header,
            [
                ("a".to_owned(), "1".to_owned()),
                ("b".to_owned(), "2=3".to_owned())
            ]
        );
        assert_eq!(
            (produce.key_separator.as_deref(), produce.partition),
            (Some(":"), Some(0))
        );
    }

    #[test]
    fn invalid_options_are_errors() {
        for line in ["", "t -p -1", "t --acks 2", "t -z zip", "t -H a", "t -X a"] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
