//! `ottla topic describe`.

use std::collections::BTreeMap;
use std::sync::Arc;

use clap::Args;
use ottla_client::admin::{ConfigEntry, ConfigResource, ConfigSource};
use ottla_client::cluster::{PartitionMetadata, TopicMetadata};
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::growth::GrowthStatus;
use ottla_protocol::extensions::jobs::EXPECTED_OFFSETS;
use ottla_protocol::extensions::lookup::{IndexStatus, KEY_INDEX};
use ottla_protocol::{NodeId, Offset};
use serde_json::{Value, json};

use super::sizes::LedPartitions;
use super::two_replicas;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::{counted, format_bytes};
use crate::table;
use crate::topic_names::{expand, explained};

/// Describe topics: partitions, leaders, replicas, offsets, and configs that differ from the default
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic describe orders
  ottla topic describe                                  all topics except internal ones
  ottla topic describe orders --json | jq '.partitions[].leader'")]
pub(crate) struct DescribeTopicArgs {
    /// The topic names, in which * stands for any text; if omitted, all topics are described
    #[arg(value_name = "TOPIC")]
    names: Vec<String>,

    /// Include internal topics when no topic names are given
    #[arg(short, long)]
    internal: bool,

    /// Also show the size of each leader's replica, and the first offset on its disk, which is above the start offset
    /// if earlier records are only in tiered storage
    #[arg(short, long)]
    details: bool,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct TopicDetails {
    topic: Arc<TopicMetadata>,
    configs: Vec<ConfigEntry>,
    growth: Option<GrowthStatus>,
    /// The sum over the leaders, if the topic has an index and all of them have answered.
    key_index: Option<IndexStatus>,
    partitions: Vec<DescribedPartition>,
}

struct DescribedPartition {
    partition: PartitionMetadata,
    /// The first offset and the end offset, if the leader returned them.
    offsets: Option<(Offset, Offset)>,
    /// With `--details`: the size and the local start offset, if the leader returned them.
    details: Option<(Option<u64>, Option<i64>)>,
}

impl DescribeTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut output = Output::new();
        let mut outcomes = Vec::new();
        if self.names.is_empty() {
            let all = client.admin().list_topics().await?.into_iter();
            for topic in all.filter(|topic| self.internal || !topic.is_internal) {
                outcomes.push(describe(&client, topic).await);
            }
        }
        for name in &expand(&client, &self.names).await? {
            outcomes.push(match client.admin().describe_topic(name).await {
                Ok(topic) => describe(&client, topic).await,
                Err(error) => Err(explained(&client, name, error).await),
            });
        }
        if self.details {
            add_details(&client, outcomes.iter_mut().flatten().collect()).await;
        }
        let has_two = |it: &PartitionMetadata| it.replicas.len() == 2;
        let placement = if outcomes
            .iter()
            .flatten()
            .any(|it| it.topic.partitions.iter().any(has_two))
        {
            // Without the right to ask, nothing is said about witnesses.
            client.admin().describe_placement().await.ok().flatten()
        } else {
            None
        };
        let result = report_each(outcomes, |described| {
            let topic = &described.topic;
            let mut with_two = (0..).zip(&topic.partitions).filter(|(_, it)| has_two(it));
            if placement.as_ref().is_some_and(|known| {
                with_two.any(|(number, _)| known.witness(&topic.name, number).is_none())
            }) {
                two_replicas::warn_without_witness(&topic.name, client.view().brokers.len());
            }
            if self.json {
                output.json(&described.to_json())?;
            } else {
                described
                    .to_lines()
                    .iter()
                    .try_for_each(|line| output.line(line))?;
            }
            Ok(())
        });
        output.finish()?;
        result
    }
}

async fn describe(client: &Client, topic: Arc<TopicMetadata>) -> Result<TopicDetails, ClientError> {
    let admin = client.admin();
    let resource = ConfigResource::Topic(topic.name.to_string());
    let ask = |spec| {
        let led = (0..)
            .zip(&topic.partitions)
            .filter(|(_, partition)| partition.leader.is_some());
        let questions =
            led.map(|(number, _)| (TopicPartition::new(topic.name.clone(), number), spec));
        admin.list_offsets(questions.collect(), IsolationLevel::ReadUncommitted)
    };
    let configs = admin.describe_configs(&resource, false);
    let growth = admin.growth_status(&topic.name);
    let (configs, growth, starts, ends) = tokio::join!(
        configs,
        growth,
        ask(OffsetSpec::Earliest),
        ask(OffsetSpec::Latest)
    );
    let partitions = (0..).zip(&topic.partitions).map(|(number, partition)| {
        let name = TopicPartition::new(topic.name.clone(), number);
        let offset = |found: &BTreeMap<_, Result<ottla_client::admin::ListedOffset, _>>| {
            found.get(&name)?.as_ref().ok().map(|found| found.offset)
        };
        DescribedPartition {
            partition: partition.clone(),
            offsets: offset(&starts).zip(offset(&ends)),
            details: None,
        }
    });
    let (partitions, configs) = (
        partitions.collect(),
        Vec::from_iter(configs?.into_iter().filter(differs_from_default)),
    );
    let may_have_index = configs
        .iter()
        .any(|it| [KEY_INDEX, EXPECTED_OFFSETS].contains(&&*it.name));
    Ok(TopicDetails {
        partitions,
        key_index: if may_have_index {
            key_index(client, &topic).await
        } else {
            None
        },
        configs,
        growth: growth?,
        topic,
    })
}

async fn key_index(client: &Client, topic: &TopicMetadata) -> Option<IndexStatus> {
    let mut all = IndexStatus::default();
    for number in (0..).take(topic.partitions.len()) {
        let one = client
            .key_index_status(&TopicPartition::new(topic.name.clone(), number))
            .await
            .ok()?;
        all.size_bytes += one.size_bytes;
        all.offsets += one.offsets;
        all.pending_offsets += one.pending_offsets;
    }
    Some(all)
}

async fn add_details(client: &Client, topics: Vec<&mut TopicDetails>) {
    let led = LedPartitions::of(topics.iter().map(|it| &*it.topic));
    let (sizes, starts) = tokio::join!(
        led.sizes_bytes(client),
        led.offsets(client, OffsetSpec::EarliestLocal)
    );
    for described in topics {
        for (number, it) in (0..).zip(&mut described.partitions) {
            let name = TopicPartition::new(described.topic.name.clone(), number);
            it.details = Some((sizes.get(&name).copied(), starts.get(&name).copied()));
        }
    }
}

fn differs_from_default(config: &ConfigEntry) -> bool {
    config.source != ConfigSource::Default
}

fn source_name(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Topic => "topic",
        ConfigSource::DynamicBroker
        | ConfigSource::DynamicBrokerDefault
        | ConfigSource::StaticBroker => "broker",
        ConfigSource::Default => "default",
        ConfigSource::BrokerLogger
        | ConfigSource::Group
        | ConfigSource::ClientMetrics
        | ConfigSource::Other(_) => "elsewhere",
    }
}

impl TopicDetails {
    fn to_json(&self) -> Value {
        let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.0).collect::<Vec<i32>>();
        let partitions = self
            .partitions
            .iter()
            .enumerate()
            .map(|(number, described)| {
                let partition = &described.partition;
                let mut object = json!({
                    "partition": number,
                    "leader": partition.leader.map(|leader| leader.0),
                    "leader_epoch": partition.leader_epoch,
                    "replicas": ids(&partition.replicas),
                    "in_sync": ids(&partition.in_sync),
                    "offline": ids(&partition.offline),
                    "start_offset": described.offsets.map(|(start, _)| start.0),
                    "end_offset": described.offsets.map(|(_, end)| end.0),
                });
                if let Some((size_bytes, local_start)) = described.details {
                    (object["size_bytes"], object["local_start_offset"]) =
                        (json!(size_bytes), json!(local_start));
                }
                object
            });
        let configs = self.configs.iter().map(|config| {
            json!({
                "name": config.name,
                "value": config.value,
                "source": source_name(config.source),
            })
        });
        let mut object = json!({
            "name": self.topic.name.as_ref(),
            "id": self.topic.id.to_string(),
            "internal": self.topic.is_internal,
            "configs": configs.collect::<Vec<Value>>(),
            "partitions": partitions.collect::<Vec<Value>>(),
        });
        if let Some(growth) = &self.growth {
            object["growth"] = json!(growth);
        }
        if let Some(index) = &self.key_index {
            object["key_index"] =
                json!({"size_bytes": index.size_bytes, "percent": index.percent()});
        }
        object
    }

    fn to_lines(&self) -> Vec<String> {
        let topic = &self.topic;
        let mut lines = vec![format!(
            "{} (id {}, {})",
            topic.name,
            topic.id,
            counted(topic.partitions.len(), "partition")
        )];
        for config in &self.configs {
            let value = config.value.as_deref().unwrap_or("(hidden)");
            lines.push(format!(
                "  {}={value} ({})",
                config.name,
                source_name(config.source)
            ));
        }
        lines.extend(self.growth.iter().map(|it| format!("  growth: {it}")));
        lines.extend(self.key_index.map(|it| {
            format!(
                "  key index: {} on the leaders, {}% built",
                format_bytes(it.size_bytes as f64),
                it.percent()
            )
        }));
        let mut heads = vec![
            ">PARTITION",
            ">LEADER",
            "REPLICAS",
            "IN SYNC",
            ">START",
            ">END",
            ">RECORDS AT MOST",
        ];
        if self.partitions.iter().any(|it| it.details.is_some()) {
            heads.extend([">SIZE", ">LOCAL START"]);
        }
        let rows: Vec<Vec<String>> = self
            .partitions
            .iter()
            .enumerate()
            .map(|(number, described)| row(number, described))
            .collect();
        lines.extend(
            table::lines(&heads, &rows)
                .into_iter()
                .map(|line| format!("  {line}")),
        );
        lines
    }
}

fn row(number: usize, described: &DescribedPartition) -> Vec<String> {
    let partition = &described.partition;
    let ids = |nodes: &[NodeId]| {
        let ids: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
        ids.join(",")
    };
    let number_or =
        |number: Option<i64>| number.map_or("?".to_owned(), |number| number.to_string());
    let mut cells = vec![
        number.to_string(),
        partition
            .leader
            .map_or("none".to_owned(), |leader| leader.to_string()),
        ids(&partition.replicas),
        ids(&partition.in_sync),
        number_or(described.offsets.map(|(start, _)| start.0)),
        number_or(described.offsets.map(|(_, end)| end.0)),
        number_or(
            described
                .offsets
                .map(|(start, end)| end.saturating_sub(start)),
        ),
    ];
    if let Some((size_bytes, local_start)) = described.details {
        cells.extend([
            size_bytes.map_or("?".to_owned(), |it| format_bytes(it as f64)),
            number_or(local_start),
        ]);
    }
    cells
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;

    use super::*;

    fn described() -> TopicDetails {
        let partition = |leader: Option<i32>| PartitionMetadata {
            leader: leader.map(NodeId),
            leader_epoch: LeaderEpoch(4),
            replicas: vec![NodeId(1), NodeId(2)],
            in_sync: vec![NodeId(1)],
            offline: vec![],
        };
        let topic = TopicMetadata {
            name: "orders".into(),
            id: ottla_protocol::TopicId::ZERO,
            is_internal: false,
            partitions: vec![partition(Some(1)), partition(None)],
        };
        let config = ConfigEntry {
            name: "retention.ms".to_owned(),
            value: Some("1000".to_owned()),
            source: ConfigSource::Topic,
            is_read_only: false,
            is_sensitive: false,
            synonyms: vec![],
            documentation: None,
        };
        let offsets = [Some((Offset(5), Offset(12))), None];
        let partitions = topic.partitions.iter().cloned().zip(offsets);
        TopicDetails {
            partitions: partitions
                .map(|(partition, offsets)| DescribedPartition {
                    details: None,
                    partition,
                    offsets,
                })
                .collect(),
            configs: vec![config],
            growth: None,
            key_index: None,
            topic: Arc::new(topic),
        }
    }

    #[test]
    fn a_topic_is_described_in_columns() {
        let expected = "\
orders (id AAAAAAAAAAAAAAAAAAAAAA, 2 partitions)
  retention.ms=1000 (topic)
  PARTITION  LEADER  REPLICAS  IN SYNC  START  END  RECORDS AT MOST
          0       1  1,2       1            5   12                7
          1    none  1,2       1            ?    ?                ?";
        assert_eq!(described().to_lines().join("\n"), expected);
    }

    #[test]
    fn json_says_the_same() {
        let json = described().to_json();
        assert_eq!(json["configs"][0]["value"], "1000");
        assert_eq!(json["partitions"][0]["end_offset"], 12);
        assert_eq!(json["partitions"][1]["leader"], Value::Null);
    }
}
