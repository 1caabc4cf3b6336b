//! Starts reassignments and waits for them.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::{OngoingReassignment, PartitionReassignment};
use ottla_client::{Client, TopicPartition};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::placement::ReplicaChoice;
use serde_json::json;
use tokio::time::sleep;

use super::progress::MoveWatch;
use super::throttle::Throttle;
use crate::failure::CommandError;
use crate::interruption::unless_interrupted;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::quantities::{counted, parse_quantity};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long the brokers may take to show the new replicas.
const METADATA_POLLS_MAX: usize = 20;

#[derive(Args, Debug)]
pub(in crate::commands) struct MoveOptions {
    /// Limit each broker's traffic for the new replicas to this many bytes per second, such as 50M, until the moves
    /// are complete
    #[arg(long, value_name = "BYTES", value_parser = parse_quantity, conflicts_with = "no_wait")]
    throttle: Option<f64>,

    /// Start the moves and exit, without waiting for them
    #[arg(long)]
    no_wait: bool,
}

impl MoveOptions {
    pub(in crate::commands) fn print(
        moves: &[PartitionReassignment],
        is_json: bool,
    ) -> Result<(), CommandError> {
        let print = || {
            let (mut output, mut rows) = (Output::new(), Vec::new());
            for PartitionReassignment {
                topic,
                partition,
                replicas,
            } in moves
            {
                if is_json {
                    output.json(
                        &json!({"topic": topic, "partition": partition, "replicas": replicas}),
                    )?;
                } else {
                    rows.push(vec![
                        topic.clone(),
                        partition.to_string(),
                        node_list(replicas),
                    ]);
                }
            }
            output.table(&["TOPIC", ">PARTITION", "NEW REPLICAS"], &rows)?;
            output.finish()
        };
        // A closed output must not end the command as a success.
        print().map_err(|why| {
            CommandError::Failed(format!(
                "cannot print the moves, so none was started: {why}"
            ))
        })
    }

    pub(in crate::commands) async fn execute(
        &self,
        client: &Client,
        moves: &[PartitionReassignment],
        choice: ReplicaChoice,
    ) -> Result<(), CommandError> {
        let count = counted(moves.len(), "partition");
        if self.no_wait {
            reassign(client, moves, choice).await?;
            message!("started to move {count}; `ottla partition moves` shows what is left");
            return Ok(());
        }
        let throttle = self.throttle.map(|_| Throttle::of(&client.view(), moves));
        let wanted = BTreeSet::from_iter(moves.iter().map(|it| (&*it.topic, it.partition)));
        let moving = async {
            if let Some((throttle, rate)) = throttle.as_ref().zip(self.throttle) {
                throttle.set(client, (rate as u64).max(1)).await?;
            }
            // If some moves are rejected, the others still run.
            let started = reassign(client, moves, choice).await;
            wait_for_moves(client, |it| wanted.contains(&(&*it.topic, it.partition))).await?;
            if let Some(throttle) = &throttle {
                throttle.remove(client).await?;
            }
            Ok(started)
        };
        let started = Box::pin(unless_interrupted(moving)).await.inspect_err(|_| {
            let option = if throttle.is_some() { " --remove-throttles" } else { "" };
            message!("moves that have started go on: run `ottla partition wait{option}`, after `ottla partition cancel` if you want to stop them");
        })?;
        started?;
        check_replicas(client, moves).await?;
        message!("moved {count}");
        Ok(())
    }
}

pub(in crate::commands) async fn reassign(
    client: &Client,
    moves: &[PartitionReassignment],
    choice: ReplicaChoice,
) -> Result<(), CommandError> {
    if moves.is_empty() {
        return Ok(());
    }
    report_each(
        client.admin().reassign_as(moves, choice).await?,
        |()| Ok(()),
    )
}

pub(super) async fn wait_for_moves(
    client: &Client,
    is_awaited: impl Fn(&OngoingReassignment) -> bool,
) -> Result<(), CommandError> {
    let mut watch = MoveWatch::start();
    loop {
        let ongoing = client.admin().list_reassignments().await?;
        let awaited = ongoing.iter().filter(|it| is_awaited(it));
        let left =
            BTreeSet::from_iter(awaited.map(|it| TopicPartition::new(&*it.topic, it.partition)));
        if left.is_empty() {
            return Ok(());
        }
        watch.show(client, &left, &[]).await;
        sleep(POLL_INTERVAL).await;
    }
}

/// A move also ends when somebody cancels it.
async fn check_replicas(
    client: &Client,
    moves: &[PartitionReassignment],
) -> Result<(), CommandError> {
    let mut polls = 0;
    loop {
        let topics = client.admin().list_topics().await?;
        let replicas_of = |it: &PartitionReassignment| {
            let topic = &topics[topics
                .binary_search_by(|topic| (*topic.name).cmp(&it.topic))
                .ok()?];
            Some(
                &topic
                    .partitions
                    .get(usize::try_from(it.partition).ok()?)?
                    .replicas,
            )
        };
        match moves
            .iter()
            .find(|it| replicas_of(it) != Some(&it.replicas))
        {
            None => return Ok(()),
            Some(it) if polls == METADATA_POLLS_MAX => {
                return Err(CommandError::Failed(format!(
                    "the move of {}-{} was canceled or replaced by another one",
                    it.topic, it.partition
                )));
            }
            Some(_) => polls += 1,
        }
        sleep(POLL_INTERVAL).await;
    }
}

pub(super) fn node_list(nodes: &[NodeId]) -> String {
    Vec::from_iter(nodes.iter().map(NodeId::to_string)).join(",")
}
