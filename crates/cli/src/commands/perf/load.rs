//! The records that are sent, and their topic.

use clap::Args;
use ottla_client::admin::NewTopic;
use ottla_client::producer::{Acks, ProducerConfig};
use ottla_client::{Client, ClientError, IfMissing};
use ottla_protocol::ErrorCode;
use ottla_protocol::records::Compression;

use super::pace::parse_rate;
use crate::commands::produce::CompressionArg;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;

/// The options of commands that send records.
#[derive(Args, Debug)]
pub(super) struct PerfLoadArgs {
    /// The topic; created if it does not exist
    #[arg(long, value_name = "TOPIC", default_value = "ottla-perf")]
    pub(super) topic: String,

    /// Number of partitions if the topic is created [default: the broker's num.partitions]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,

    /// Number of records to send
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    pub(super) records: u64,

    /// Size of each record's value, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = 1024, value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) record_size: u32,

    /// Records to send per second, on a fixed schedule even if earlier records are late; unlimited by default
    #[arg(short, long, value_name = "RECORDS/S", value_parser = parse_rate)]
    pub(super) rate: Option<f64>,

    /// Acknowledgements to wait for: 0 (none), 1 or all; with both, Ottla waits for a majority of the replicas [default: all]
    #[arg(long, value_name = "0|1|all")]
    acks: Option<Acks>,

    /// Compression of batches [default: none]
    #[arg(short = 'z', long, value_name = "CODEC")]
    compression: Option<CompressionArg>,

    /// Maximum batch size, in bytes [default: the producer's batch.size]
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<u32>,

    /// How long a batch waits for more records, in milliseconds [default: the producer's linger.ms]
    #[arg(long, value_name = "MS")]
    linger_ms: Option<u32>,
}

impl PerfLoadArgs {
    /// Connects, creates the topic if necessary, and returns the producer's settings.
    pub(super) async fn prepare(
        &self,
        connect: &ConnectArgs,
    ) -> Result<(Client, ProducerConfig), CommandError> {
        let mut config = ProducerConfig::default();
        let taker = &mut |name: &str, value: &str| config.set(name, value);
        let client = connect.client(taker).await?;
        config.acks = self.acks.unwrap_or(config.acks);
        config.compression = self
            .compression
            .map_or(config.compression, Compression::from);
        for (name, number) in [
            ("batch.size", self.batch_size),
            ("linger.ms", self.linger_ms),
        ] {
            if let Some(number) = number {
                let set = config.set(name, &number.to_string());
                set.map_err(|error| CommandError::Usage(error.to_string()))?;
            }
        }
        self.create_topic(&client).await?;
        Ok((client, config))
    }

    async fn create_topic(&self, client: &Client) -> Result<(), CommandError> {
        let topic = NewTopic {
            name: self.topic.clone(),
            partitions: self.partitions,
            ..NewTopic::default()
        };
        let result = client.admin().create_topics(&[topic], false).await?;
        let result = result
            .into_iter()
            .next()
            .map_or(Ok(()), |result| result.map(drop));
        let is_there = |error: &ClientError| error.code() == Some(ErrorCode::TopicAlreadyExists);
        match result {
            Err(error) if is_there(&error) && self.partitions.is_some() => {
                message!(
                    "topic {} already exists, so --partitions is ignored",
                    self.topic
                );
            }
            Err(error) if !is_there(&error) => return Err(error.into()),
            Ok(()) | Err(_) => {}
        }
        // The client caches the metadata before the first record is timed.
        client.topic(&self.topic, IfMissing::Fail).await?;
        Ok(())
    }
}

/// Bytes that no codec makes much smaller, and that are the same in each run.
pub(super) fn payload(bytes: usize) -> Vec<u8> {
    let mut state: u64 = 0x9e37_79b9_7f4a_7c15;
    let mut next = || {
        // A step of xorshift: good enough to look like noise.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()[3]
    };
    (0..bytes).map(|_| next()).collect()
}
