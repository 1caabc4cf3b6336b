//! The subcommands of `ottla transaction`, and those that list, describe and abort transactions by their IDs.

use clap::{Args, Subcommand};
use futures::StreamExt;
use ottla_client::admin::TransactionDescription;
use ottla_client::{Client, ClientError};
use ottla_platform::clock;
use ottla_protocol::ErrorCode;
use serde_json::{Value, json};

use super::producers;
use crate::confirm::ConfirmOrDryRunArgs;
use crate::connect::ConnectArgs;
use crate::durations::format_seconds;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::outcomes::report_each;
use crate::output::Output;

const REQUESTS_IN_FLIGHT_MAX: usize = 16;

/// List, describe and abort transactions
#[derive(Debug, Subcommand)]
pub(crate) enum TransactionCommand {
    List(ListTransactionsArgs),
    Describe(DescribeTransactionArgs),
    Abort(AbortTransactionArgs),
    Producers(producers::ListProducersArgs),
    FindHanging(producers::FindHangingArgs),
    AbortHanging(producers::AbortHangingArgs),
}

/// List transactional IDs, with the state of each one's latest transaction
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla transaction list --open")]
pub(crate) struct ListTransactionsArgs {
    /// List only transactions that have begun and not ended
    #[arg(long)]
    open: bool,

    /// Print one JSON object per transactional ID
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Describe the latest transaction of a transactional ID, with its partitions
#[derive(Args, Debug)]
pub(crate) struct DescribeTransactionArgs {
    /// The transactional ID
    #[arg(value_name = "ID")]
    id: String,

    /// Print a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// Abort the open transaction of a transactional ID
///
/// The transaction's records are discarded, and its producer is fenced. If an application such as a Flink job is
/// going to commit the transaction when it restarts, aborting it loses those records.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla transaction abort payments-sink-3")]
pub(crate) struct AbortTransactionArgs {
    /// The transactional ID
    #[arg(value_name = "ID")]
    id: String,

    #[command(flatten)]
    confirm: ConfirmOrDryRunArgs,

    #[command(flatten)]
    connect: ConnectArgs,
}

impl TransactionCommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            TransactionCommand::List(command) => command.run().await,
            TransactionCommand::Describe(command) => command.run().await,
            TransactionCommand::Abort(command) => command.run().await,
            TransactionCommand::Producers(command) => command.run().await,
            TransactionCommand::FindHanging(command) => command.run().await,
            TransactionCommand::AbortHanging(command) => command.run().await,
        }
    }
}

impl ListTransactionsArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (mut output, mut rows) = (Output::new(), Vec::new());
        let result = report_each(describe_all(&client, self.open).await?, |it| {
            if self.json {
                return Ok(output.json(&to_json(&it))?);
            }
            let listing = &it.listing;
            let open_for = open_seconds(&it).map_or("-".to_owned(), format_seconds);
            let numbers =
                [listing.producer_id, listing.coordinator.0.into()].map(|it| it.to_string());
            rows.push(
                [
                    [listing.id.clone(), listing.state.clone()],
                    [open_for, it.partitions.len().to_string()],
                    numbers,
                ]
                .concat(),
            );
            Ok(())
        });
        output.table(
            &[
                "ID",
                "STATE",
                ">OPEN FOR",
                ">PARTITIONS",
                ">PRODUCER ID",
                ">COORDINATOR",
            ],
            &rows,
        )?;
        output.finish()?;
        result
    }
}

impl DescribeTransactionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let (found, mut output) = (
            client.admin().describe_transaction(&self.id).await?,
            Output::new(),
        );
        if self.json {
            output.json(&to_json(&found))?;
        } else {
            output.lines(&to_lines(&found))?;
        }
        Ok(output.finish()?)
    }
}

impl AbortTransactionArgs {
    async fn run(self) -> Result<(), CommandError> {
        let (client, id) = (
            self.connect.client_without_settings().await?,
            escaped(&self.id),
        );
        let found = client.admin().describe_transaction(&self.id).await?;
        if found.listing.state != "Ongoing" {
            return Err(CommandError::Failed(format!(
                "{id} has no transaction to abort: its state is {}",
                found.listing.state
            )));
        }
        to_lines(&found).iter().for_each(|line| message!("{line}"));
        self.confirm.ask_on_cluster(
            &client,
            &format!("abort the transaction of {id} and fence its producer"),
        )?;
        client.admin().fence_producer(&found).await?;
        message!(
            "the producer of {id} is fenced, and a transaction that was still open is aborted"
        );
        Ok(())
    }
}

/// An ID that expires meanwhile is left out.
pub(super) async fn describe_all(
    client: &Client,
    only_open: bool,
) -> Result<Vec<Result<TransactionDescription, ClientError>>, ClientError> {
    let (admin, mut listed) = (client.admin(), client.admin().list_transactions().await?);
    listed.retain(|it| !only_open || is_open(&it.state));
    let described = futures::stream::iter(&listed).map(|it| admin.describe_transaction(&it.id));
    let mut described: Vec<_> = described.buffered(REQUESTS_IN_FLIGHT_MAX).collect().await;
    described.retain(|it| {
        !it.as_ref()
            .is_err_and(|it| it.code() == Some(ErrorCode::TransactionalIdNotFound))
    });
    Ok(described)
}

fn is_open(state: &str) -> bool {
    state == "Ongoing" || state.starts_with("Prepare")
}

fn open_seconds(transaction: &TransactionDescription) -> Option<f64> {
    let started_ms = transaction
        .started_ms
        .filter(|_| is_open(&transaction.listing.state))?;
    Some((clock::system().now_ms() - started_ms).max(0) as f64 / 1000.0)
}

fn to_json(transaction: &TransactionDescription) -> Value {
    let partitions = transaction
        .partitions
        .iter()
        .map(|it| json!({"topic": &*it.topic, "partition": it.partition}));
    json!({
        "id": transaction.listing.id,
        "state": transaction.listing.state,
        "coordinator": transaction.listing.coordinator,
        "producer_id": transaction.listing.producer_id,
        "producer_epoch": transaction.producer_epoch,
        "timeout_ms": transaction.timeout_ms,
        "start_timestamp": transaction.started_ms,
        "partitions": Value::from_iter(partitions),
    })
}

fn to_lines(transaction: &TransactionDescription) -> Vec<String> {
    let listing = &transaction.listing;
    let open_for = open_seconds(transaction)
        .map_or(String::new(), |it| format!(" for {}", format_seconds(it)));
    let partitions = Vec::from_iter(transaction.partitions.iter().map(ToString::to_string));
    vec![
        format!("{} ({}{open_for})", escaped(&listing.id), listing.state),
        format!(
            "  producer ID {}, epoch {}",
            listing.producer_id, transaction.producer_epoch
        ),
        format!("  coordinator: broker {}", listing.coordinator),
        format!(
            "  timeout: {}",
            format_seconds(f64::from(transaction.timeout_ms) / 1000.0)
        ),
        format!(
            "  partitions: {}",
            if partitions.is_empty() {
                "none".to_owned()
            } else {
                partitions.join(", ")
            }
        ),
    ]
}
