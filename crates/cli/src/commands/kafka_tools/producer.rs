//! `kafka-console-producer`, which runs `ottla produce`.

use clap::Parser;

use super::connection::{ToolConnection, boolean};
use crate::commands::produce::ProduceArgs;
use crate::failure::CommandError;
use crate::properties::{ClientProperty, Property, parse_property};

/// Send the lines of standard input as records
#[derive(Debug, Parser)]
#[command(name = "kafka-console-producer")]
pub(super) struct ProducerTool {
    /// The topic to write to
    #[arg(long)]
    topic: String,
    /// How lines are read: parse.key, key.separator or null.marker; may be repeated
    #[arg(long, alias = "property", value_name = "NAME=VALUE", value_parser = parse_property)]
    reader_property: Vec<Property>,
    /// Sets acks
    #[arg(long, value_name = "0|1|all", allow_negative_numbers = true)]
    request_required_acks: Option<String>,
    /// Sets compression.type
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Sets batch.size
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<String>,
    /// Sets linger.ms
    #[arg(long, value_name = "MILLISECONDS")]
    timeout: Option<String>,
    /// Sets request.timeout.ms
    #[arg(long, value_name = "MILLISECONDS")]
    request_timeout_ms: Option<String>,
    /// Sets max.block.ms
    #[arg(long, value_name = "MILLISECONDS")]
    max_block_ms: Option<String>,
    /// Send one request at a time, without waiting for more lines
    #[arg(long)]
    sync: bool,

    #[command(flatten)]
    connection: ToolConnection,
}

impl ProducerTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (mut has_key, mut separator, mut null) = (false, "\t".to_owned(), None);
        for (name, value) in self.reader_property {
            match &*name {
                "parse.key" => has_key = boolean(&name, &value)?,
                "key.separator" if value.is_empty() => {
                    return Err(CommandError::Usage(
                        "key.separator cannot be empty".to_owned(),
                    ));
                }
                "key.separator" => separator = value,
                "null.marker" => null = Some(value),
                _ => {
                    return Err(CommandError::Usage(format!(
                        "the reader property {name} is not supported: use parse.key, key.separator or null.marker, or \
                         see `ottla produce --help`"
                    )));
                }
            }
        }
        let if_sync = |value: &str| self.sync.then(|| value.to_owned());
        let settings = [
            ("acks", self.request_required_acks),
            ("compression.type", self.compression_codec),
            ("batch.size", self.batch_size),
            ("linger.ms", if_sync("0").or(self.timeout)),
            ("max.in.flight.requests.per.connection", if_sync("1")),
            ("request.timeout.ms", self.request_timeout_ms),
            ("max.block.ms", self.max_block_ms),
        ];
        let settings = settings
            .into_iter()
            .filter_map(|(name, value)| Some(ClientProperty::new(name, value?)));
        let connect = self.connection.with(settings.collect())?;
        ProduceArgs::of_standard_input(self.topic, has_key.then_some(separator), null, connect)
            .run()
            .await
    }
}
