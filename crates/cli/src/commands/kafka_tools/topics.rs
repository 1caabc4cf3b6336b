//! `kafka-topics`.

use std::sync::Arc;

use clap::{ArgGroup, Parser};
use ottla_client::Client;
use ottla_client::admin::{ConfigResource, ConfigSource, NewPartitions, NewTopic};
use ottla_client::cluster::{PartitionMetadata, TopicMetadata};
use ottla_protocol::{ErrorCode, NodeId};
use regex::Regex;

use super::connection::ToolConnection;
use crate::commands::topic::{ReplicaAssignmentArg, parse_assignment};
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::properties::{Property, parse_property};

/// Create, list, describe, alter or delete topics
#[derive(Debug, Parser)]
#[command(name = "kafka-topics", group = ArgGroup::new("action").required(true))]
pub(super) struct TopicsTool {
    /// Create a topic
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    /// List topics
    #[arg(long, group = "action")]
    list: bool,
    /// Describe topics
    #[arg(long, group = "action")]
    describe: bool,
    /// Add partitions to topics
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    alter: bool,
    /// Delete topics
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,

    /// The topic; except with --create, this is a regular expression
    #[arg(long)]
    topic: Option<String>,
    /// The number of partitions
    #[arg(long, conflicts_with_all = ["list", "describe", "delete"], value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// The number of replicas of each partition
    #[arg(long, conflicts_with_all = NOT_CREATE, value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// The replicas of each partition, such as 1:2,2:3
    #[arg(long, conflicts_with_all = NOT_CREATE, conflicts_with_all = ["partitions", "replication_factor"], value_parser = parse_assignment)]
    replica_assignment: Option<ReplicaAssignmentArg>,
    /// A config of the new topic; may be repeated
    #[arg(long, conflicts_with_all = NOT_CREATE, value_name = "NAME=VALUE", value_parser = parse_property)]
    config: Vec<Property>,
    /// Do not fail if the topic to create already exists
    #[arg(long, conflicts_with_all = NOT_CREATE)]
    if_not_exists: bool,
    /// Do not fail if the topic does not exist
    #[arg(long, conflicts_with = "create")]
    if_exists: bool,
    /// Leave out internal topics
    #[arg(long, conflicts_with = "create")]
    exclude_internal: bool,
    /// Describe only partitions with replicas that are not in sync
    #[arg(long, conflicts_with_all = NOT_DESCRIBE)]
    under_replicated_partitions: bool,
    /// Describe only partitions without a leader
    #[arg(long, conflicts_with_all = NOT_DESCRIBE)]
    unavailable_partitions: bool,

    #[command(flatten)]
    connection: ToolConnection,
}

const NOT_CREATE: [&str; 4] = ["list", "describe", "alter", "delete"];
const NOT_DESCRIBE: [&str; 4] = ["create", "list", "alter", "delete"];

impl TopicsTool {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connection.args()?.client_without_settings().await?;
        let mut output = Output::new();
        if self.create {
            self.create_topic(&client, &mut output).await?;
            return Ok(output.finish()?);
        }
        let topics = self.matching_topics(&client).await?;
        let names = Vec::from_iter(topics.iter().map(|it| &*it.name));
        if self.list {
            output.line(&names.join("\n"))?;
        } else if names.is_empty() {
            if let Some(topic) = self.topic.as_ref().filter(|_| !self.if_exists) {
                return Err(CommandError::Failed(format!(
                    "Topic '{topic}' does not exist as expected"
                )));
            }
        } else if self.describe {
            for topic in &topics {
                self.describe_topic(&client, topic, &mut output).await?;
            }
        } else if let Some(total) = self.partitions {
            let wanted = names.iter().map(|it| NewPartitions {
                topic: (*it).to_owned(),
                total,
                assignments: Vec::new(),
            });
            let wanted = Vec::from_iter(wanted);
            report_each(client.admin().create_partitions(&wanted, false).await?, Ok)?;
        } else {
            assert!(self.delete, "the parser requires one action");
            report_each(client.admin().delete_topics(&names).await?, Ok)?;
        }
        Ok(output.finish()?)
    }

    async fn create_topic(&self, client: &Client, output: &mut Output) -> Result<(), CommandError> {
        let topic = NewTopic {
            name: self.topic.clone().unwrap_or_default(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            assignments: self.replica_assignment.clone().unwrap_or_default().0,
            configs: self.config.clone(),
        };
        for outcome in client.admin().create_topics(&[topic], false).await? {
            match outcome {
                Err(error)
                    if self.if_not_exists
                        && error.code() == Some(ErrorCode::TopicAlreadyExists) => {}
                created => output.line(&format!("Created topic {}.", created?.name))?,
            }
        }
        Ok(())
    }

    async fn matching_topics(
        &self,
        client: &Client,
    ) -> Result<Vec<Arc<TopicMetadata>>, CommandError> {
        let pattern = topic_pattern(self.topic.as_deref().unwrap_or(".*"))?;
        let mut topics = client.admin().list_topics().await?;
        topics
            .retain(|it| pattern.is_match(&it.name) && !(self.exclude_internal && it.is_internal));
        Ok(topics)
    }

    async fn describe_topic(
        &self,
        client: &Client,
        topic: &TopicMetadata,
        output: &mut Output,
    ) -> Result<(), CommandError> {
        let is_filtered = self.under_replicated_partitions || self.unavailable_partitions;
        let name = &topic.name;
        if !is_filtered {
            let resource = ConfigResource::Topic(name.to_string());
            let entries = client.admin().describe_configs(&resource, false).await?;
            let set = entries
                .iter()
                .filter(|it| it.source != ConfigSource::Default);
            let set =
                set.map(|it| format!("{}={}", it.name, it.value.as_deref().unwrap_or("null")));
            output.line(&format!(
                "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}",
                topic.id,
                topic.partitions.len(),
                topic.partitions.first().map_or(0, |it| it.replicas.len()),
                Vec::from_iter(set).join(","),
            ))?;
        }
        let is_selected = |it: &PartitionMetadata| {
            self.under_replicated_partitions && it.in_sync.len() < it.replicas.len()
                || self.unavailable_partitions && it.leader.is_none()
        };
        let ids = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(",");
        for (number, partition) in topic.partitions.iter().enumerate() {
            if !is_filtered || is_selected(partition) {
                output.line(&format!(
                    "\tTopic: {name}\tPartition: {number}\tLeader: {}\tReplicas: {}\tIsr: {}\tElr: \tLastKnownElr: ",
                    partition.leader.map_or("none".to_owned(), |it| it.to_string()),
                    ids(&partition.replicas),
                    ids(&partition.in_sync),
                ))?;
            }
        }
        Ok(())
    }
}

/// As in Kafka, commas separate alternatives, spaces and surrounding quotes do not count, and the whole name must match.
pub(super) fn topic_pattern(text: &str) -> Result<Regex, CommandError> {
    let pattern = text.replace(',', "|").replace(' ', "");
    let pattern = pattern.trim_matches(['"', '\'']);
    // The first check keeps an unbalanced parenthesis from escaping the anchors.
    let anchored = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
    anchored.map_err(|error| {
        CommandError::Usage(format!("{text} is not a valid regular expression: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_matches_whole_names() {
        let pattern = topic_pattern("'a.*, b'").unwrap();
        assert_eq!(
            ["a", "ab", "b", "ba"].map(|it| pattern.is_match(it)),
            [true, true, true, false]
        );
        assert!(topic_pattern("a)|(b").is_err());
    }
}
