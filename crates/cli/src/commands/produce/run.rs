//! The command.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use ottla_client::producer::{Acks, Producer, ProducerConfig, ProducerRecord};
use ottla_protocol::records::Compression;
use tokio::sync::mpsc;

use super::deliveries::PendingDeliveries;
use super::lines::{self, LineBatch};
use super::record::{LineFormat, parse_header, parse_separator};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::progress::TransferProgress;

/// Send lines of text as records
///
/// Each line of the file, or of standard input, becomes one record. Records without a key are spread over the
/// partitions, and records with the same key go to the same partition. The command stops at the first record that
/// cannot be delivered.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  echo 'hello' | ottla produce greetings
  ottla produce orders orders.csv --key-separator , --compression zstd
  printf 'a:1\\nb:NULL\\n' | ottla produce state --key-separator : --null NULL
  ottla produce audit --header source=cli --property linger.ms=50 < audit.log")]
pub(crate) struct ProduceArgs {
    /// The topic to write to; the broker may create it automatically
    #[arg(value_name = "TOPIC")]
    topic: String,

    /// The file to read lines from [default: standard input]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,

    /// Split each line into a key and a value at this separator; use \t for a tab
    #[arg(short, long, value_name = "TEXT", value_parser = parse_separator)]
    key_separator: Option<String>,

    /// Send null for any key or value that equals this text
    #[arg(long, value_name = "TEXT")]
    null: Option<String>,

    /// Add this header to every record; may be repeated
    #[arg(short = 'H', long, value_name = "NAME=VALUE", value_parser = parse_header)]
    header: Vec<(String, String)>,

    /// Send all records to this partition
    #[arg(short, long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,

    /// The acknowledgements to wait for: 0 (none), 1 (the leader) or all (all in-sync replicas) [default: all]
    #[arg(long, value_name = "0|1|all")]
    acks: Option<Acks>,

    /// The compression codec for record batches [default: none]
    #[arg(short = 'z', long, value_name = "CODEC")]
    compression: Option<CompressionArg>,

    /// Print one JSON object per record, with its partition and offset
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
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

    pub(crate) async fn run(self) -> Result<(), CommandError> {
        let mut config = ProducerConfig::default();
        let client = self
            .connect
            .client(&mut |name, value| config.set(name, value))
            .await?;
        self.apply_flags(&mut config);
        let (batches, is_interactive) = self.open()?;
        let producer = Producer::new(&client, config);
        let mut deliveries = PendingDeliveries::new(self.json.then(Output::new));
        let mut progress = TransferProgress::start(is_interactive);
        let sent = self
            .send_all(batches, &producer, &mut deliveries, &mut progress)
            .await;
        // Records that were sent before a failure are still delivered and reported.
        let settled = match &sent {
            Ok(()) | Err(CommandError::Failed(_)) => deliveries.wait_until(0).await,
            Err(_) => Ok(()),
        };
        progress.finish();
        // The reason why a record was not delivered is more useful than the failure to send the next ones.
        settled.and(sent)?;
        producer.close().await;
        tracing::debug!(
            records = deliveries.delivered(),
            "All records were delivered"
        );
        Ok(())
    }

    fn apply_flags(&self, config: &mut ProducerConfig) {
        config.acks = self.acks.unwrap_or(config.acks);
        config.compression = self
            .compression
            .map_or(config.compression, Compression::from);
    }

    /// Starts reading the input. The second value tells whether it is a terminal.
    fn open(&self) -> Result<(mpsc::Receiver<io::Result<LineBatch>>, bool), CommandError> {
        let Some(path) = &self.file else {
            let is_interactive = io::stdin().is_terminal();
            return Ok((lines::read(io::stdin()), is_interactive));
        };
        let file = File::open(path)
            .map_err(|error| CommandError::Failed(format!("{}: {error}", path.display())))?;
        Ok((lines::read(file), false))
    }

    async fn send_all(
        &self,
        mut batches: mpsc::Receiver<io::Result<LineBatch>>,
        producer: &Producer,
        deliveries: &mut PendingDeliveries,
        progress: &mut TransferProgress,
    ) -> Result<(), CommandError> {
        let format = LineFormat {
            key_separator: self.key_separator.clone(),
            null: self.null.clone(),
        };
        let headers: Vec<(&str, Option<&[u8]>)> = self
            .header
            .iter()
            .map(|(name, value)| (name.as_str(), Some(value.as_bytes())))
            .collect();
        let mut number = 0u64;
        loop {
            let batch = match batches.try_recv() {
                Ok(batch) => batch,
                Err(mpsc::error::TryRecvError::Disconnected) => return Ok(()),
                Err(mpsc::error::TryRecvError::Empty) => {
                    match self.wait_for_batch(&mut batches, deliveries).await? {
                        Some(batch) => batch,
                        None => return Ok(()),
                    }
                }
            };
            let batch = batch
                .map_err(|error| CommandError::Failed(format!("cannot read the input: {error}")))?;
            for line in batch.lines() {
                number += 1;
                let (key, value) = format
                    .split(line)
                    .map_err(|error| CommandError::Failed(format!("line {number}: {error}")))?;
                let record = ProducerRecord {
                    topic: &self.topic,
                    partition: self.partition,
                    timestamp: None,
                    key,
                    value,
                    headers: &headers,
                };
                let delivery = producer.send(record).await;
                let delivery = delivery
                    .map_err(|error| CommandError::Failed(format!("line {number}: {error}")))?;
                deliveries.push(delivery).await?;
                progress.add(line.len());
            }
        }
    }

    /// Waits for more input and reports deliveries meanwhile, because a person who types wants to see failures.
    async fn wait_for_batch(
        &self,
        batches: &mut mpsc::Receiver<io::Result<LineBatch>>,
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
