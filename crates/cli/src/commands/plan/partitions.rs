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
/// A consumer group has at most one active consumer per partition. The recommended partition count keeps each
/// consumer busy at most 70 % of the time, so that it can catch up after a pause. The count is rounded up to a
/// multiple of the number of brokers.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("load").required(true),
    after_help = "\
Examples:
  ottla plan partitions --rate 20000 --per-consumer 500       for a new topic
  ottla plan partitions orders --per-consumer 500 --growth 3  for three times its current load")]
pub(crate) struct PlanPartitionsArgs {
    /// The topic whose produce rate to measure
    #[arg(value_name = "TOPIC", group = "load")]
    topic: Option<String>,

    /// Use this produce rate, in records per second, instead of measuring a topic
    #[arg(long, value_name = "COUNT", value_parser = parse_positive, group = "load", conflicts_with = "sample")]
    rate: Option<f64>,

    /// Records per second that one consumer in the slowest group can process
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
            "A load of {} records/s needs {} to keep each at most 70 % busy: use {} on {}.",
            rate_text(rate),
            counted(consumers, "consumer"),
            counted(needed, "partition"),
            counted(brokers, "broker"),
        ))?;
        if let Some((topic, busiest)) = self.topic.as_ref().zip(busiest) {
            let present = rates.len() as u64;
            output.line(&match () {
                () if present < consumers => format!(
                    "Topic {topic} has too few partitions ({present}): run `ottla topic \
                     alter {topic} --partitions {needed}`. Adding partitions maps keys to \
                     different partitions, so a key's new records may be consumed before its \
                     old ones."
                ),
                () if busiest > self.per_consumer * BUSY_MAX => format!(
                    "Topic {topic} has enough partitions ({present}), but one receives \
                     {} records/s, which keeps its consumer more than 70 % busy: run `ottla \
                     topic analyze {topic}` to see the key distribution.",
                    rate_text(busiest)
                ),
                () => format!("Topic {topic} has enough partitions ({present})."),
            })?;
        }
        Ok(output.finish()?)
    }
}

/// A small rate keeps one decimal.
fn rate_text(rate: f64) -> String {
    format!("{rate:.*}", usize::from(rate < 100.0))
}
