//! The producers that partitions know, and hanging transactions: those that are open in a partition, although no
//! coordinator is going to end them there.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use ottla_client::admin::ActiveProducer;
use ottla_client::{Client, TopicPartition};
use ottla_platform::clock;
use serde_json::json;

use super::run::describe_all;
use crate::confirm::ConfirmOrDryRunArgs;
use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;
use crate::scan::partitions_of;
use crate::selection::{self, TopicSelection, parse_selection};
use crate::timestamps::format_timestamp;

/// List the idempotent and transactional producers of partitions, with the first offsets of their open transactions
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla transaction producers orders:2")]
pub(crate) struct ListProducersArgs {
    /// Topics, or some of their partitions
    #[arg(value_name = "TOPIC[:0,1…]", required = true, value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// Print one JSON object per producer and partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Find transactions that are open in a partition, but that no coordinator is going to end
///
/// Such a transaction blocks consumers that use read_committed. You need permission to describe all transactional
/// IDs, because a transaction that you cannot see looks as if it were hanging.
#[derive(Args, Debug)]
pub(crate) struct FindHangingArgs {
    /// Topics, or some of their partitions; if omitted, all topics are searched
    #[arg(value_name = "TOPIC[:0,1…]", value_parser = parse_selection)]
    partitions: Vec<TopicSelection>,

    /// Leave out transactions that have written a record within this time
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration)]
    idle_for: Duration,

    /// Print one JSON object per transaction and partition
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Abort a hanging transaction in one partition
///
/// The command writes an abort marker to the partition, which requires CLUSTER_ACTION or ALTER permission on the
/// cluster. It fails if a coordinator still manages the transaction.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla transaction abort-hanging orders:2 --start-offset 118")]
pub(crate) struct AbortHangingArgs {
    /// The partition
    #[arg(value_name = "TOPIC:PARTITION", value_parser = parse_selection)]
    partition: TopicSelection,

    /// The transaction's first offset, as find-hanging shows it
    #[arg(long, value_name = "OFFSET")]
    start_offset: i64,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

type PartitionProducers = Vec<(TopicPartition, ActiveProducer)>;

impl ListProducersArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (producers, result) = producers_of(
            &client,
            &selection::partitions(&client, &self.partitions).await?,
        )
        .await;
        print(&producers, self.json).and(result)
    }
}

impl FindHangingArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let mut partitions = selection::partitions(&client, &self.partitions).await?;
        if partitions.is_empty() {
            for topic in client.admin().list_topics().await? {
                partitions.extend(partitions_of(&topic.name, topic.partitions.len() as i32));
            }
        }
        let (mut producers, mut result) = producers_of(&client, &partitions).await;
        let before_ms = clock::system()
            .now_ms()
            .saturating_sub(self.idle_for.as_millis().try_into().unwrap_or(i64::MAX));
        producers
            .retain(|(_, it)| it.transaction_start.is_some() && it.last_timestamp <= before_ms);
        keep_unmanaged(&client, &mut producers).await?;
        // A transaction may have ended before its coordinator was asked.
        let (again, second) =
            producers_of(&client, &producers.iter().map(|it| it.0.clone()).collect()).await;
        producers.retain(|it| again.contains(it));
        result = result.and(second);
        if producers.is_empty() && result.is_ok() {
            message!("no hanging transaction was found");
        }
        print(&producers, self.json).and(result)
    }
}

impl AbortHangingArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let partitions =
            selection::partitions(&client, std::slice::from_ref(&self.partition)).await?;
        let (Some(partition), 1) = (partitions.first(), partitions.len()) else {
            return Err(CommandError::Usage(
                "name one partition, as in orders:2".to_owned(),
            ));
        };
        let (mut producers, result) = producers_of(&client, &partitions).await;
        result?;
        let what = format!("transaction at offset {} of {partition}", self.start_offset);
        producers.retain(|(_, it)| {
            it.transaction_start
                .is_some_and(|it| it.0 == self.start_offset)
        });
        if producers.is_empty() {
            return Err(CommandError::Failed(format!("there is no open {what}")));
        }
        keep_unmanaged(&client, &mut producers).await?;
        let Some((_, producer)) = producers.pop() else {
            return Err(CommandError::Failed(format!(
                "the {what} is not hanging: find its ID with `ottla transaction list --open`, and run `ottla transaction abort`"
            )));
        };
        self.confirm
            .ask_on_cluster(&client, &format!("abort the {what}"))?;
        client
            .admin()
            .write_abort_marker(partition, producer)
            .await?;
        message!("aborted the {what}");
        Ok(())
    }
}

/// Prints the errors of single partitions, and returns a failure for them beside the producers of the others.
async fn producers_of(
    client: &Client,
    partitions: &BTreeSet<TopicPartition>,
) -> (PartitionProducers, Result<(), CommandError>) {
    let described = client
        .admin()
        .describe_producers(partitions)
        .await
        .into_iter();
    let mut producers = Vec::new();
    let result = report_each(
        described.map(|(partition, it)| Ok((partition, it?))),
        |(partition, found)| {
            producers.extend(found.into_iter().map(|it| (partition.clone(), it)));
            Ok(())
        },
    );
    (producers, result)
}

/// Removes the producers whose coordinator has an open transaction with that partition.
async fn keep_unmanaged(
    client: &Client,
    producers: &mut PartitionProducers,
) -> Result<(), CommandError> {
    if producers.is_empty() {
        return Ok(());
    }
    for transaction in describe_all(client, true).await? {
        let transaction = transaction?;
        producers.retain(|(partition, it)| {
            it.id != transaction.listing.producer_id || !transaction.partitions.contains(partition)
        });
    }
    Ok(())
}

fn print(producers: &PartitionProducers, is_json: bool) -> Result<(), CommandError> {
    let (mut output, mut rows) = (Output::new(), Vec::new());
    for (TopicPartition { topic, partition }, it) in producers {
        if is_json {
            output.json(&json!({
                "topic": &**topic,
                "partition": partition,
                "producer_id": it.id,
                "producer_epoch": it.epoch,
                "last_sequence": it.last_sequence,
                "last_timestamp": it.last_timestamp,
                "transaction_start_offset": it.transaction_start,
            }))?;
        } else {
            let start = it
                .transaction_start
                .map_or("-".to_owned(), |it| it.to_string());
            let last = format_timestamp(it.last_timestamp);
            rows.push(vec![
                topic.to_string(),
                partition.to_string(),
                it.id.to_string(),
                it.epoch.to_string(),
                last,
                start,
            ]);
        }
    }
    output.table(
        &[
            "TOPIC",
            ">PARTITION",
            ">PRODUCER ID",
            ">EPOCH",
            "LAST WRITE",
            ">TRANSACTION START",
        ],
        &rows,
    )?;
    Ok(output.finish()?)
}
