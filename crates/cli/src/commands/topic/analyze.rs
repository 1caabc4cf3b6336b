//! `ottla topic analyze`.

use clap::Args;
use ottla_protocol::Offset;
use serde_json::json;

use super::advice::{advise, skew};
use super::period::common_period;
use super::statistics::{RecordStatistics, SizePercentiles, TopicAnalysis};
use crate::connect::ConnectArgs;
use crate::countdown::Countdown;
use crate::durations::format_seconds;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::{counted, format_bytes};
use crate::scan::{self, OffsetRanges, ScannedBatch};
use crate::{findings, table};

/// Read a topic's newest records, and show their sizes, keys, skew and compression
///
/// All partitions are sampled over the same period, by their timestamps and in whole batches. The command reads only
/// committed records and does not join a consumer group.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic analyze orders
  ottla topic analyze orders --all --json | jq .top_keys")]
pub(crate) struct AnalyzeTopicArgs {
    /// The topic's name
    #[arg(value_name = "TOPIC")]
    topic: String,

    /// The approximate number of records to read
    #[arg(short = 'n', long, value_name = "COUNT", default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..))]
    records: u64,

    /// Read all records
    #[arg(long, conflicts_with = "records")]
    all: bool,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl AnalyzeTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let count = client
            .admin()
            .describe_topic(&self.topic)
            .await?
            .partitions
            .len();
        let partitions: Vec<_> = scan::partitions_of(&self.topic, count as i32).collect();
        let mut ranges = scan::ranges(
            &client,
            &partitions,
            ottla_client::IsolationLevel::ReadCommitted,
        )
        .await?;
        let offsets: Vec<u64> = ranges.values().map(scan::span).collect();
        let wanted = if self.all { u64::MAX } else { self.records };
        let period = Box::pin(common_period(&client, &ranges, wanted)).await;
        let (recent, seconds) = period.map_or((ranges.clone(), 0.0), |it| (it.ranges, it.seconds));
        let received: Vec<u64> = recent.values().map(scan::span).collect();
        if !self.all {
            ranges = recent;
            keep_newest(&mut ranges, self.records);
        }
        let rates =
            (seconds > 0.0).then(|| Vec::from_iter(received.iter().map(|it| *it as f64 / seconds)));
        let mut countdown = Countdown::start("reading", ranges.values().map(scan::span).sum());
        let firsts: Vec<Offset> = ranges.values().map(|range| range.start).collect();
        let mut statistics = RecordStatistics::new();
        let visit = |scanned: ScannedBatch| {
            // The sizes of a batch are those of all its records.
            let from = scanned.batch.header.base_offset;
            let whole = ScannedBatch { from, ..scanned };
            let added = statistics.add(whole.partition.partition, &whole.batch, whole.records());
            added.map_err(CommandError::failed)
        };
        scan::scan(&client, ranges, &mut countdown, visit).await?;
        drop(countdown);
        let found = statistics.finish();
        let advice = advise(&found, &received);
        let mut output = Output::new();
        if self.json {
            let mut object = json!(found);
            object["topic"] = json!(self.topic);
            object["read_from"] = json!(firsts);
            object["offsets_by_partition"] = json!(offsets);
            object["records_per_second_by_partition"] = json!(rates);
            object["skew"] = json!(skew(&received));
            object["findings"] = json!(advice);
            output.json(&object)?;
        } else {
            output.lines(&lines(
                &self.topic,
                &found,
                offsets.iter().sum(),
                &received,
                seconds,
            ))?;
            output.lines(&findings::lines(&advice))?;
        }
        Ok(output.finish()?)
    }
}

/// Shortens all ranges by the same factor, so that a key keeps its share.
fn keep_newest(ranges: &mut OffsetRanges, records: u64) {
    let share = records as f64 / ranges.values().map(scan::span).sum::<u64>() as f64;
    if share < 1.0 {
        for range in ranges.values_mut() {
            range.start = range.end - (scan::span(range) as f64 * share).ceil() as i64;
        }
    }
}

/// `offsets` are those of each partition in a period of so many seconds, and `stored` is the number of all offsets.
fn lines(
    topic: &str,
    found: &TopicAnalysis,
    stored: u64,
    offsets: &[u64],
    seconds: f64,
) -> Vec<String> {
    let Some(skew) = skew(offsets).filter(|_| found.records > 0) else {
        return vec![format!("{topic} has no records")];
    };
    let percent = |count: u64| format!("{:.1} %", count as f64 * 100.0 / found.records as f64);
    let (fullest, most) = offsets
        .iter()
        .enumerate()
        .rev()
        .max_by_key(|(_, it)| **it)
        .unwrap_or((0, &0));
    let rate = if seconds > 0.0 {
        format!(
            " in {} ({:.0} a second)",
            format_seconds(seconds),
            *most as f64 / seconds
        )
    } else {
        String::new()
    };
    let codecs: Vec<&str> = found.codecs.keys().copied().collect();
    let mut lines = vec![
        format!(
            "{topic}: {} read, of at most {stored}",
            counted(found.records, "record"),
        ),
        format!(
            "  partitions   {}; the busiest is partition {fullest} with {}{rate}, \
             {skew:.1} times the average",
            offsets.len(),
            counted(*most, "offset")
        ),
        format!(
            "  keys         {} distinct; {} without a key, {} tombstones",
            found.distinct_keys,
            percent(found.without_key),
            percent(found.tombstones)
        ),
        format!(
            "  batches      {:.1} records and {} on average",
            found.records as f64 / found.batches as f64,
            format_bytes(found.stored_bytes as f64 / found.batches as f64)
        ),
        format!(
            "  compression  {}: {} are stored as {}",
            codecs.join(", "),
            format_bytes(found.uncompressed_bytes as f64),
            format_bytes(found.stored_bytes as f64)
        ),
    ];
    let sizes = |name: &str, it: &SizePercentiles| {
        vec![
            name.to_owned(),
            it.p50.to_string(),
            it.p99.to_string(),
            it.max.to_string(),
        ]
    };
    let sizes = [
        sizes("key", &found.key_bytes),
        sizes("value", &found.value_bytes),
        sizes("headers", &found.header_bytes),
    ];
    let mut tables = table::lines(&["BYTES", ">P50", ">P99", ">MAX"], &sizes);
    let keys = found.top_keys.iter();
    let keys: Vec<_> = keys
        .map(|it| {
            vec![
                escaped(&it.key),
                it.records.to_string(),
                percent(it.records),
                it.partition.to_string(),
            ]
        })
        .collect();
    if !keys.is_empty() {
        tables.extend(table::lines(
            &["FREQUENT KEY", ">RECORDS", ">SHARE", ">PARTITION"],
            &keys,
        ));
    }
    lines.extend(tables.iter().map(|line| format!("  {line}")));
    lines
}
