//! `ottla topic create`.

use clap::Args;
use ottla_client::admin::{CreateTopicResult, NewTopic};
use ottla_protocol::{ErrorCode, NodeId};
use serde_json::json;

use super::two_replicas;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::properties::{Property, parse_config, suggest_topic_configs};

/// Create topics
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla topic create orders
  ottla topic create orders payments --partitions 6 --replication-factor 3
  ottla topic create audit --config cleanup.policy=compact --config retention.ms=-1
  ottla topic create placed --replica-assignment 1:2,2:3    two partitions on brokers 1,2 and 2,3")]
pub(crate) struct CreateTopicArgs {
    /// The topic names
    #[arg(required = true, value_name = "TOPIC")]
    names: Vec<String>,

    /// The number of partitions of each topic [default: the broker's num.partitions]
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,

    /// The number of replicas of each partition [default: chosen by the broker]
    #[arg(short, long, visible_alias = "replicas", value_name = "COUNT", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,

    /// The replicas of each partition, preferred leader first; separate broker IDs with ':' and partitions with
    /// ','
    #[arg(long, value_name = "ID:ID,…", value_parser = parse_assignment, conflicts_with_all = ["partitions", "replication_factor"])]
    replica_assignment: Option<ReplicaAssignmentArg>,

    /// A topic config that overrides the broker's default, such as retention.ms=7d; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = parse_config)]
    config: Vec<Property>,

    /// Skip topics that already exist
    #[arg(long)]
    if_not_exists: bool,

    /// Only check whether the topics could be created
    #[arg(long = "dry-run")]
    validate_only: bool,

    /// Print one JSON object per topic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// The replicas of each partition. A type of its own, because clap lets a flag with a `Vec` be repeated.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct ReplicaAssignmentArg(pub(crate) Vec<Vec<NodeId>>);

pub(crate) fn parse_assignment(text: &str) -> Result<ReplicaAssignmentArg, String> {
    let broker = |id: &str| {
        let id = id.trim().parse::<i32>().ok().filter(|&id| id >= 0);
        id.map(NodeId)
            .ok_or_else(|| format!("\"{text}\" is not a valid replica assignment, such as 1:2,2:3"))
    };
    let partition = |ids: &str| ids.split(':').map(broker).collect();
    text.split(',')
        .map(partition)
        .collect::<Result<_, String>>()
        .map(ReplicaAssignmentArg)
}

impl CreateTopicArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let topics: Vec<NewTopic> = self.names.iter().map(|name| self.topic(name)).collect();
        let outcomes = client
            .admin()
            .create_topics(&topics, self.validate_only)
            .await?;
        let mut factors = outcomes.iter().flatten().map(|it| it.replication_factor);
        // A controller node can be a witness too, and is not listed as a broker.
        let placement = if factors.any(|it| it == Some(2)) {
            client.admin().describe_placement().await.ok().flatten()
        } else {
            None
        };
        let mut output = Output::new();
        let outcomes =
            self.names
                .iter()
                .zip(outcomes)
                .filter_map(|(name, outcome)| match outcome {
                    Err(error)
                        if self.if_not_exists
                            && error.code() == Some(ErrorCode::TopicAlreadyExists) =>
                    {
                        message!("topic {name} already exists");
                        None
                    }
                    outcome => Some(outcome),
                });
        let has_room_for_witness = client.view().brokers.len() > 2;
        report_each(outcomes, |created| {
            let witness = placement
                .as_ref()
                .and_then(|it| it.witness(&created.name, 0));
            match created.replication_factor {
                Some(2) if has_room_for_witness || witness.is_some() => {
                    two_replicas::note_one_disk(&created.name);
                }
                Some(2) => two_replicas::warn(&created.name),
                _ => {}
            }
            self.print(&created, &mut output)
        })
        .inspect_err(|_| suggest_topic_configs(self.config.iter().map(|it| &it.0)))?;
        Ok(output.finish()?)
    }

    fn topic(&self, name: &str) -> NewTopic {
        let assignments = self.replica_assignment.clone().unwrap_or_default();
        NewTopic {
            name: name.to_owned(),
            partitions: self.partitions,
            replication_factor: self.replication_factor,
            assignments: assignments.0,
            configs: self.config.clone(),
        }
    }

    fn print(&self, created: &CreateTopicResult, output: &mut Output) -> Result<(), CommandError> {
        if self.json {
            output.json(&json!({
                "name": created.name,
                "id": created.id.to_string(),
                "partitions": created.partitions,
                "replication_factor": created.replication_factor,
                "validate_only": self.validate_only,
            }))?;
            return Ok(());
        }
        let count =
            |count: Option<i32>| count.map_or("unknown".to_owned(), |count| count.to_string());
        message!(
            "{} topic {} (partitions: {}, replication factor: {})",
            if self.validate_only {
                "would create"
            } else {
                "created"
            },
            created.name,
            count(created.partitions),
            count(created.replication_factor.map(i32::from)),
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct CreateTopicLine {
        #[command(flatten)]
        create: CreateTopicArgs,
    }

    fn parse(line: &str) -> Result<CreateTopicArgs, clap::Error> {
        CreateTopicLine::try_parse_from(format!("create {line}").split_whitespace())
            .map(|line| line.create)
    }

    #[test]
    fn names_counts_and_configs_are_parsed() {
        let create = parse("a b -p 3 -r 2 -c retention.ms=5 --config x=y=z").unwrap();
        let topic = create.topic("a");
        assert_eq!(create.names, ["a", "b"]);
        assert_eq!(
            (topic.partitions, topic.replication_factor),
            (Some(3), Some(2))
        );
        assert_eq!(topic.configs[1], ("x".to_owned(), "y=z".to_owned()));
    }

    #[test]
    fn an_assignment_excludes_counts() {
        let create = parse("a --replica-assignment 1:2,2:3").unwrap();
        assert_eq!(
            create.topic("a").assignments,
            [[NodeId(1), NodeId(2)], [NodeId(2), NodeId(3)]]
        );
        assert!(parse("a --replica-assignment 1:2 -p 3").is_err());
    }

    #[test]
    fn invalid_options_are_errors() {
        for line in [
            "",
            "a -p 0",
            "a -r 0",
            "a -p x",
            "a -c retention.ms",
            "a --replica-assignment 1:x",
            "a --replica-assignment -1",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
