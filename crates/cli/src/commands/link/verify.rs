//! `ottla link verify`.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use clap::Args;
use ottla_client::text::quantities::counted;
use ottla_client::{Client, IsolationLevel, TopicPartition};
use ottla_links::operator::ChangeOptions;
use ottla_protocol::CleanupPolicy;
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, CompressionError, RECORD_BYTES_ANY, Record};
use serde_json::json;

use super::handle::{LinkArgs, SourceArgs, failed_with};
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::output::Output;
use crate::scan;
use crate::topic_configs::ConfigValues;

/// How long the command waits for the controller to compare the clusters.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// Compare this cluster with the source
///
/// This command compares everything that the link copies, and reads all records that both sides have. It exits with status 1 if
/// anything differs. In a compacted topic, a
/// record that only one side has is not a difference, because each side compacts at its own time.
#[derive(Args, Debug)]
pub(crate) struct VerifyArgs {
    #[command(flatten)]
    source: SourceArgs,

    /// Compare only these topics; * matches any text
    #[arg(short, long, value_name = "TOPIC,…", value_delimiter = ',')]
    topic: Vec<String>,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    link: LinkArgs,
}

#[derive(Default)]
struct Comparison {
    equal: u64,
    compacted: u64,
    not_copied: u64,
    /// The first in each partition.
    differences: Vec<String>,
}

/// Reads the batches of one side that have records.
struct BatchReader<'a> {
    client: &'a Client,
    partition: TopicPartition,
    range: Range<Offset>,
    batches: VecDeque<Batch>,
}

impl VerifyArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let mut link = self.link.open(WAIT_MAX).await?;
        let source = self.source.connect(&link.now).await?;
        let options = ChangeOptions {
            topics: self.topic,
            ..ChangeOptions::default()
        };
        let (mut output, mut rows, mut differences) = (Output::new(), Vec::new(), Vec::new());
        // The records of a paused link can still be compared.
        if link.now.settings.is_paused {
            message!("warning: the link is paused, so only the records are compared");
        } else {
            differences = link.differences(&options).await?;
        }
        for name in link.mirrors(&options.topics)? {
            let names = [name.as_str(), link.now.settings.source_name(&name)];
            let compared = compare_topic(
                [&link.client, &source],
                names,
                link.now.topics[&name].partitions.len() as i32,
            )
            .await;
            let it = match compared {
                Err(CommandError::Failed(why)) => Comparison {
                    differences: vec![format!("cannot compare topic {name}: {why}")],
                    ..Comparison::default()
                },
                compared => compared?,
            };
            if self.json {
                output.json(&json!({"topic": name, "equal": it.equal, "compacted": it.compacted, "not_copied": it.not_copied, "differences": it.differences}))?;
            } else {
                let result = if it.differences.is_empty() {
                    "equal"
                } else {
                    "DIFFERENT"
                };
                rows.push(vec![
                    name,
                    result.to_owned(),
                    it.equal.to_string(),
                    it.compacted.to_string(),
                    it.not_copied.to_string(),
                ]);
            }
            differences.extend(it.differences);
        }
        output.table(
            &[
                "TOPIC",
                "RESULT",
                ">EQUAL RECORDS",
                ">COMPACTED",
                ">NOT YET COPIED",
            ],
            &rows,
        )?;
        output.finish()?;
        if differences.is_empty() {
            Ok(())
        } else {
            Err(failed_with(&differences, "the clusters differ"))
        }
    }
}

/// The mirror comes first.
async fn compare_topic(
    clients: [&Client; 2],
    names: [&str; 2],
    partitions: i32,
) -> Result<Comparison, CommandError> {
    let configs = clients[0]
        .admin()
        .describe_topic_configs(
            &names[..1],
            &[
                "cleanup.policy",
                ottla_protocol::extensions::jobs::FORWARD_TO,
            ],
        )
        .await?;
    let configs = ConfigValues::from_iter(
        configs
            .into_iter()
            .flat_map(|it| it.1)
            .filter_map(|it| Some((it.name, it.value?))),
    );
    let may_have_holes = configs
        .iter()
        .any(|(name, value)| name != "cleanup.policy" || CleanupPolicy::parse(value).compact);
    let (here, there) = (
        ranges(clients[0], names[0], partitions).await?,
        ranges(clients[1], names[1], partitions).await?,
    );
    let common = |(here, there): (&Range<Offset>, &Range<Offset>)| {
        here.start.max(there.start)..here.end.min(there.end)
    };
    let mut countdown = Countdown::start(
        "comparing",
        here.iter()
            .zip(&there)
            .map(|it| scan::span(&common(it)))
            .sum(),
    );
    let mut comparison = Comparison::default();
    for (number, both) in (0..).zip(here.iter().zip(&there)) {
        let (range, name) = (common(both), TopicPartition::new(names[0], number));
        comparison.not_copied += scan::span(&(both.0.end..both.1.end));
        let reader = |side: usize| BatchReader {
            client: clients[side],
            partition: TopicPartition::new(names[side], number),
            range: range.clone(),
            batches: VecDeque::new(),
        };
        if let Some(offset) = comparison
            .compare([reader(0), reader(1)], may_have_holes, &mut countdown)
            .await?
        {
            comparison
                .differences
                .push(format!("{name} differs from the source at offset {offset}"));
        } else if both.0.end > both.1.end {
            comparison.differences.push(format!(
                "{name} has {} more than the source",
                counted(both.0.end - both.1.end, "offset")
            ));
        }
    }
    Ok(comparison)
}

async fn ranges(
    client: &Client,
    topic: &str,
    count: i32,
) -> Result<Vec<Range<Offset>>, CommandError> {
    let partitions = Vec::from_iter(scan::partitions_of(topic, count));
    Ok(
        scan::ranges(client, &partitions, IsolationLevel::ReadUncommitted)
            .await?
            .into_values()
            .collect(),
    )
}

impl Comparison {
    /// Returns the offset of the first batch that differs.
    async fn compare(
        &mut self,
        [mut here, mut there]: [BatchReader<'_>; 2],
        may_have_holes: bool,
        countdown: &mut Countdown,
    ) -> Result<Option<Offset>, CommandError> {
        let start = here.range.start;
        let mut done = start;
        while let Some(offset) = [here.peek().await?, there.peek().await?]
            .into_iter()
            .flatten()
            .min()
        {
            let [one, other] = [&mut here, &mut there].map(|it| {
                it.batches
                    .pop_front_if(|it| it.header.base_offset == offset)
            });
            let count = |it: &Option<Batch>| match it {
                Some(it) if it.header.attributes.is_control() => Ok(0),
                Some(it) if offset < start => count_from(it, start),
                Some(it) => Ok(it.header.record_count as u64),
                None => Ok(0),
            };
            let counts = [count(&one)?, count(&other)?];
            let equal = match (&one, &other) {
                (Some(one), Some(other))
                    if one.header.crc == other.header.crc && one.payload == other.payload =>
                {
                    Some(counts[0])
                }
                (Some(one), Some(other)) if may_have_holes => {
                    common_records(one, other, start)?.map(|it| it.min(counts[0]))
                }
                _ => may_have_holes.then_some(0),
            };
            let Some(equal) = equal else {
                return Ok(Some(offset));
            };
            self.equal += equal;
            self.compacted += (counts[0] + counts[1]).saturating_sub(2 * equal);
            countdown.add(scan::span(&(done..offset)));
            done = done.max(offset);
        }
        Ok(None)
    }
}

/// The first batch of a partition can also have records that are deleted.
fn count_from(batch: &Batch, start: Offset) -> Result<u64, CommandError> {
    let mut count = 0;
    let counted = batch.visit_keys(|record| {
        count += u64::from(record.offset >= start);
        std::ops::ControlFlow::<()>::Continue(())
    });
    counted.map(|_| count).map_err(CommandError::failed)
}

/// How many offsets from `start` on both batches have; `None` if the records at one of them differ.
fn common_records(one: &Batch, other: &Batch, start: Offset) -> Result<Option<u64>, CommandError> {
    let compare = || {
        let (mut one, mut other) = (
            one.records(RECORD_BYTES_ANY)?,
            other.records(RECORD_BYTES_ANY)?,
        );
        one.skip_to(start);
        let (mut count, mut theirs) = (0, None::<Record>);
        for ours in one {
            let ours = ours?;
            if theirs.as_ref().is_none_or(|it| it.offset < ours.offset) {
                other.skip_to(ours.offset);
                theirs = other.next().transpose()?;
            }
            match theirs.as_ref().filter(|it| it.offset == ours.offset) {
                Some(theirs) if *theirs != ours => return Ok(None),
                found => count += u64::from(found.is_some()),
            }
        }
        Ok::<_, CompressionError>(Some(count))
    };
    compare().map_err(CommandError::failed)
}

impl BatchReader<'_> {
    /// The base offset of the next batch.
    async fn peek(&mut self) -> Result<Option<Offset>, CommandError> {
        while self.batches.is_empty() && self.range.start < self.range.end {
            let batches = self
                .client
                .admin()
                .read_batches(&self.partition, self.range.start)
                .await?
                .batches;
            self.range.start = batches.last().map_or(self.range.end, |it| {
                it.header.next_offset().max(self.range.start.next())
            });
            self.batches.extend(
                batches.into_iter().filter(|it| {
                    it.header.record_count > 0 && it.header.base_offset < self.range.end
                }),
            );
        }
        Ok(self.batches.front().map(|it| it.header.base_offset))
    }
}
