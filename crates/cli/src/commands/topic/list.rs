//! `ottla topic list`.

use std::cmp::Reverse;

use clap::{Args, ValueEnum};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, OffsetSpec};
use serde_json::{Value, json};

use super::sizes::LedPartitions;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::format_bytes;
use crate::scan::partitions_of;
use crate::topic_names::fits;

/// List topic names, one per line
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic list
  ottla topic list 'orders*' --details
  ottla topic list --sort size                   the largest topics first
  ottla topic list --json | jq -r 'select(.partitions > 10).name'")]
pub(crate) struct ListTopicsArgs {
    /// List only the topics with this name, in which * stands for any text
    #[arg(value_name = "PATTERN", default_value = "*")]
    pattern: String,

    /// Include internal topics
    #[arg(short, long)]
    internal: bool,

    /// Also show the partitions, the replication factor, the records, and the size of the leaders' replicas
    #[arg(short, long)]
    details: bool,

    /// Show the topics with the largest value first; implies --details
    #[arg(long, value_name = "COLUMN")]
    sort: Option<SortColumn>,

    /// Print one JSON object per topic, including its ID, partition count and replication factor
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SortColumn {
    Partitions,
    Records,
    Size,
}

/// A figure is `None` unless it is known for all partitions.
struct ListedTopic<'a> {
    topic: &'a TopicMetadata,
    records: Option<i64>,
    size_bytes: Option<u64>,
}

impl ListTopicsArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let topics = client.admin().list_topics().await?;
        let wanted = topics
            .iter()
            .filter(|it| (self.internal || !it.is_internal) && fits(&self.pattern, &it.name));
        let mut listed = Vec::from_iter(wanted.map(|topic| ListedTopic {
            topic,
            records: None,
            size_bytes: None,
        }));
        let has_details = self.details || self.sort.is_some();
        if has_details {
            add_figures(&client, &mut listed).await;
        }
        match self.sort {
            Some(SortColumn::Partitions) => {
                listed.sort_by_key(|it| Reverse(it.topic.partitions.len()))
            }
            Some(SortColumn::Records) => listed.sort_by_key(|it| Reverse(it.records)),
            Some(SortColumn::Size) => listed.sort_by_key(|it| Reverse(it.size_bytes)),
            None => {}
        }
        let mut output = Output::new();
        if self.json {
            listed
                .iter()
                .try_for_each(|it| output.json(&it.to_json(has_details)))?;
        } else if has_details {
            let heads = [
                "TOPIC",
                ">PARTITIONS",
                ">REPLICAS",
                ">RECORDS AT MOST",
                ">SIZE",
            ];
            output.table(
                &heads,
                &Vec::from_iter(listed.iter().map(ListedTopic::cells)),
            )?;
        } else {
            listed
                .iter()
                .try_for_each(|it| output.line(&it.topic.name))?;
        }
        Ok(output.finish()?)
    }
}

async fn add_figures(client: &Client, listed: &mut [ListedTopic<'_>]) {
    let led = LedPartitions::of(listed.iter().map(|it| it.topic));
    let (sizes, starts, ends) = tokio::join!(
        led.sizes_bytes(client),
        led.offsets(client, OffsetSpec::Earliest),
        led.offsets(client, OffsetSpec::Latest)
    );
    for it in listed {
        let partitions = || partitions_of(&it.topic.name, it.topic.partitions.len() as i32);
        it.records = partitions()
            .map(|it| Some((ends.get(&it)? - starts.get(&it)?).max(0)))
            .sum();
        it.size_bytes = partitions().map(|it| sizes.get(&it).copied()).sum();
    }
}

impl ListedTopic<'_> {
    fn replication_factor(&self) -> Option<usize> {
        self.topic.partitions.first().map(|it| it.replicas.len())
    }

    fn to_json(&self, has_details: bool) -> Value {
        let mut object = json!({
            "name": self.topic.name.as_ref(),
            "id": self.topic.id.to_string(),
            "internal": self.topic.is_internal,
            "partitions": self.topic.partitions.len(),
            "replication_factor": self.replication_factor(),
        });
        if has_details {
            (object["records"], object["size_bytes"]) =
                (json!(self.records), json!(self.size_bytes));
        }
        object
    }

    fn cells(&self) -> Vec<String> {
        let cells = [
            Some(self.topic.name.to_string()),
            Some(self.topic.partitions.len().to_string()),
            self.replication_factor().map(|it| it.to_string()),
            self.records.map(|it| it.to_string()),
            self.size_bytes.map(|it| format_bytes(it as f64)),
        ];
        cells.map(|it| it.unwrap_or_else(|| "?".to_owned())).into()
    }
}
