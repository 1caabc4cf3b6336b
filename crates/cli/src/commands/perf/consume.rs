//! `ottla perf consume`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use clap::Args;
use ottla_client::{Client, Consumer, ConsumerConfig, IfMissing, StartFrom, TopicPartition};

use super::measure::PerfStats;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::failure::CommandError;

/// Read records from the start of a topic and measure the throughput
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla perf consume --topic load --records 1000000
  ottla perf consume --topic load -n 100000 -X fetch.min.bytes=100000 --json")]
pub(crate) struct PerfConsumeArgs {
    /// The topic to read from
    #[arg(long, value_name = "TOPIC", default_value = "ottla-perf")]
    topic: String,

    /// Number of records to read
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    records: u64,

    /// Fail if no record arrives for this long
    #[arg(short, long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    timeout: Duration,

    /// Print the summary as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl PerfConsumeArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut config = ConsumerConfig::default();
        let taker = &mut |name: &str, value: &str| config.set(name, value);
        let client = self.connect.client(taker).await?;
        let starts = all_from(&client, &self.topic, StartFrom::Earliest).await?;
        let mut consumer = Consumer::new(&client, config, starts);
        let mut measure = PerfStats::start(Instant::now());
        let mut has_ended_early = false;
        while measure.records() < self.records && !has_ended_early {
            let Ok(fetched) = tokio::time::timeout(self.timeout, consumer.next()).await else {
                has_ended_early = true;
                continue;
            };
            let fetched = fetched.map_err(CommandError::failed)?;
            for record in fetched.records() {
                if measure.records() >= self.records {
                    break;
                }
                let record = record.map_err(CommandError::failed)?;
                let bytes =
                    |part: &Option<bytes::Bytes>| part.as_ref().map_or(0, |part| part.len());
                measure.arrived(bytes(&record.key) + bytes(&record.value), None);
            }
            measure.print_interval(Instant::now());
        }
        measure.print(self.json, Instant::now())?;
        if has_ended_early {
            let (came, wanted) = (measure.records(), self.records);
            return Err(CommandError::Failed(format!(
                "timed out: only {came} of {wanted} records arrived"
            )));
        }
        Ok(())
    }
}

/// All partitions of a topic, with the same start position.
pub(super) async fn all_from(
    client: &Client,
    topic: &str,
    start: StartFrom,
) -> Result<BTreeMap<TopicPartition, StartFrom>, CommandError> {
    let topic = client.topic(topic, IfMissing::Fail).await?;
    let numbers = (0..).zip(&topic.partitions).map(|(number, _)| number);
    let named = numbers.map(|number| (TopicPartition::new(topic.name.clone(), number), start));
    Ok(named.collect())
}
