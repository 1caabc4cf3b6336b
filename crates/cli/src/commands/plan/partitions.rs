//! `ottla plan partitions`.

use clap::{ArgGroup, Args};
use serde_json::json;

use super::load::{LoadSampleArgs, parse_positive};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::counted;
use crate::scan::partitions_of;

/// Consumers that are always busy never catch up after a pause.
const BUSY_MAX: f64 = 0.7;

/// Calculate how many partitions a topic needs for its consumers to keep up
///
/// A consumer group has at most one working consumer for each partition. The count lets each be busy 70 % of the
/// time, so that they catch up after a pause, and is a multiple of the number of brokers.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("load").required(true),
    after_help = "\
Examples:
  ottla plan partitions --rate 20000 --per-consumer 500       for a new topic
  ottla plan partitions orders --per-consumer 500 --growth 3  for three times its present load")]
pub(crate) struct PlanPartitionsArgs {
    /// A topic whose load is measured
    #[arg(value_name = "TOPIC", group = "load")]
    topic: Option<String>,

    /// Records that are produced a second, instead of measuring them
    #[arg(long, value_name = "COUNT", value_parser = parse_positive, group = "load", conflicts_with = "sample")]
    rate: Option<f64>,

    /// Records that one consumer of the slowest group processes a second
    #[arg(long, value_name = "COUNT", value_parser = parse_positive)]
    per_consumer: f64,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    sampling: LoadSampleArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl PlanPartitionsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let brokers = client.admin().describe_cluster().await?.brokers.len() as u64;
        let mut rates = Vec::new();
        if let Some(topic) = &self.topic {
            let count = client.admin().describe_topic(topic).await?.partitions.len();
            let partitions: Vec<_> = partitions_of(topic, count as i32).collect();
            let loads = self.sampling.measure(&client, &partitions).await?;
            rates.extend(loads.values().map(|it| it.records_per_second));
        }
        let rate = self
            .rate
            .map_or_else(|| rates.iter().sum(), |rate| rate * self.sampling.growth);
        let consumers = ((rate / (self.per_consumer * BUSY_MAX)).ceil() as u64).max(1);
        let needed = consumers
            .checked_next_multiple_of(brokers)
            .unwrap_or(consumers);
        let busiest = rates.iter().copied().reduce(f64::max);
        let mut output = Output::new();
        if self.json {
            output.json(&json!({
                "records_per_second": rate,
                "consumers": consumers,
                "partitions": needed,
                "present_partitions": self.topic.as_ref().map(|_| rates.len()),
                "busiest_partition_records_per_second": busiest,
            }))?;
            return Ok(output.finish()?);
        }
        output.line(&format!(
            "{rate:.0} records/s need {}: {} on {}.",
            counted(consumers, "consumer"),
            counted(needed, "partition"),
            counted(brokers, "broker"),
        ))?;
        if let Some((topic, busiest)) = self.topic.as_ref().zip(busiest) {
            let present = rates.len() as u64;
            output.line(&match () {
                () if present < consumers => format!(
                    "{topic} has {present}: `ottla topic alter {topic} --partitions {needed}`. That moves keys to other \
                     partitions, so new records of a key may overtake its old ones."
                ),
                () if busiest > self.per_consumer * BUSY_MAX => format!(
                    "{topic} has {present}, but one of them gets {busiest:.0} records/s, too many for one consumer: \
                     `ottla topic analyze {topic}` shows its keys."
                ),
                () => format!("{topic} has {present}, which is enough."),
            })?;
        }
        Ok(output.finish()?)
    }
}
