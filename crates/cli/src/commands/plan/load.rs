//! Measures what is written to partitions, by how their ends move.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use clap::Args;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};

use crate::durations::{format_seconds, parse_duration};

#[derive(Args, Debug)]
pub(super) struct LoadSampleArgs {
    /// How long to measure the load; run the command during peak traffic
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    sample: Duration,

    /// Multiply the load by this factor to plan for growth
    #[arg(long, value_name = "FACTOR", default_value = "1", value_parser = parse_positive)]
    pub(super) growth: f64,
}

pub(super) fn parse_positive(text: &str) -> Result<f64, String> {
    let number = text
        .parse()
        .ok()
        .filter(|it: &f64| it.is_finite() && *it > 0.0);
    number.ok_or_else(|| format!("\"{text}\" is not a number above 0"))
}

#[derive(Clone, Copy, Debug)]
pub(super) struct PartitionLoad {
    /// With the growth.
    pub(super) records_per_second: f64,
    /// The offsets that it spans afterwards.
    pub(super) records: f64,
    /// With the growth. It is known if the log has become larger.
    pub(super) bytes_per_second: Option<f64>,
}

impl LoadSampleArgs {
    pub(super) async fn measure(
        &self,
        client: &Client,
        partitions: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, PartitionLoad>, ClientError> {
        let before = offsets(client, partitions, OffsetSpec::Latest).await?;
        let started = Instant::now();
        message!(
            "measuring the load for {}",
            format_seconds(self.sample.as_secs_f64())
        );
        tokio::time::sleep(self.sample).await;
        let after = offsets(client, partitions, OffsetSpec::Latest).await?;
        let seconds = started.elapsed().as_secs_f64();
        let first = offsets(client, partitions, OffsetSpec::Earliest).await?;
        let load = |(partition, end): (TopicPartition, f64)| {
            let load = PartitionLoad {
                records_per_second: (end - before[&partition]).max(0.0) / seconds * self.growth,
                records: (end - first[&partition]).max(0.0),
                bytes_per_second: None,
            };
            (partition, load)
        };
        Ok(after.into_iter().map(load).collect())
    }
}

async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
) -> Result<BTreeMap<TopicPartition, f64>, ClientError> {
    let offsets = crate::scan::offsets(client, partitions, spec, IsolationLevel::ReadUncommitted);
    let offsets = offsets.await?.into_iter();
    Ok(offsets
        .map(|(partition, offset)| (partition, offset.0 as f64))
        .collect())
}
